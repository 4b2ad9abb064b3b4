#!/usr/bin/env bats
# tests/tools/influxdb_conf.bats: tsm-raftd --influxdb-config and --print-config.
# shellcheck disable=SC2030,SC2031,SC2154 # each test has its own environment; bats sets stderr
bats_require_minimum_version 1.5.0
load ../lib/testbed

setup() {
    enter_test 2
    export INFLUXDB_META_DIR=$PWD/v/meta INFLUXDB_DATA_DIR=$PWD/v/data \
        INFLUXDB_DATA_WAL_DIR=$PWD/v/wal
}

conf() {
    printf '%s\n' "$@" >conf
}

# check STATUS OPTION…: what is printed must also read back as the same options.
check() {
    run "-$1" --separate-stderr tsm-raftd --influxdb-config conf --print-config "${@:2}"
    printf '%s\n' "$output" "$stderr"
    [[ $output$stderr != *SECRET1* && ! -e v ]]
    if [ "$1" = 0 ]; then
        echo "$output" >printed
        sed 's/\[REDACTED]/filled/' printed >filled
        tsm-raftd -c filled --print-config 2>/dev/null | diff printed -
    else
        [ -z "$output" ]
    fi
}

has() {
    local line
    for line; do grep -qxF -- "$line" printed || { echo "lacks $line" && return 1; }; done
}

says() {
    local words
    for words; do [[ $stderr == *"$words"* ]] || { echo "lacks $words" && return 1; }; done
}

# serve LINE…: server 0 on loopback, with these lines in [http].
serve() {
    conf '[http]' "$@"
    INFLUXDB_HTTP_BIND_ADDRESS=127.0.0.1:${ports[0]} INFLUXDB_BIND_ADDRESS=127.0.0.1:${ports[1]} \
        tsm-raftd --influxdb-config conf 2>log0 3>&- &
    pids[0]=$!
    wait_until grep -q 'ready on' log0
}

status_of() {
    curl -s -o /dev/null -w '%{http_code}' "$(url 0)$1" "${@:2}"
}

# reload WORDS: until the log has them.
reload() {
    kill -HUP "${pids[0]}"
    wait_until grep -q -- "$1" log0
}

# as_influxd VARIABLE=VALUE…: both refuse, or influxd's merged file gives the same options.
as_influxd() {
    echo "$* with $(cat conf)"
    if env "${@/#/INFLUXDB_}" influxd config -config conf >merged; then
        env "${@/#/INFLUXDB_}" tsm-raftd --influxdb-config conf --print-config >ours
        tsm-raftd --influxdb-config merged --print-config | diff ours -
    else
        run -2 env "${@/#/INFLUXDB_}" tsm-raftd --influxdb-config conf --print-config
    fi
}

@test "the reader of TOML agrees with tomllib" {
    python3 "$root/tests/tools/toml_compare.py" "$BUILD/interop/toml_json" 1 20000
}

@test "an empty file has InfluxDB's defaults, and their dump passes silently" {
    conf
    check 0
    has "data: \"$PWD/v\"" 'bind: ":8086"' 'monitor-interval: 10s' 'log-requests: true' \
        'subscriber-timeout: 30s' 'max-series-per-database: 1000000'
    command -v influxd >/dev/null || skip "no influxd"
    mv printed defaults
    influxd config -config /dev/null >conf
    check 0
    [ -z "$stderr" ]
    diff defaults printed
}

# bats test_tags=quick
@test "each mapped key reaches its option" {
    conf 'bind-address = "localhost:1"' '[data]' 'max-series-per-database = 2' \
        '[coordinator]' 'max-concurrent-queries = 3' 'query-timeout = "1m0.5s"' \
        "log-queries-after = '1.5µs'" 'max-select-point = 4' 'max-select-series = 5' \
        'max-select-buckets = 6_000' '[retention]' 'check-interval = "1h0m0s"' \
        '[monitor]' 'store-interval = "7s"' '[continuous_queries]' 'run-interval = "0.1s"' \
        '[subscriber]' 'http-timeout = "8s"' '[tls]' 'min-version = "TLS1.2"' \
        '[http]' 'bind-address = "[::1]:9"' 'auth-enabled = true' 'ping-auth-enabled = true' \
        'shared-secret = "SECRET1"' 'https-enabled = true' 'https-certificate = "c"' \
        'https-private-key = "k"' 'log-enabled = false' 'max-body-size = -1' \
        'max-row-limit = 10' 'max-connection-limit = 20' 'enqueued-write-timeout = 30000000000'
    check 0
    [ -z "$stderr" ]
    has 'backup-bind: "localhost:1"' 'max-series-per-database: 2' 'max-concurrent-queries: 3' \
        'query-timeout: 60500ms' 'log-queries-after: 1500ns' 'max-select-points: 4' \
        'max-select-series: 5' 'max-select-buckets: 6000' 'retention-interval: 1h' \
        'monitor-interval: 7s' 'continuous-interval: 100ms' 'subscriber-timeout: 8s' \
        'tls-min-version: "1.2"' 'bind: "[::1]:9"' {,ping-,metrics-}'auth: true' \
        'jwt-secret: "[REDACTED]"' 'tls-certificate: "c"' 'tls-key: "k"' 'log-requests: false' \
        'max-body-size: 0' 'max-row-limit: 10' 'max-connections: 20'
    conf {retention,continuous_queries,http,subscriber}.enabled=false monitor.store-enabled=false \
        'data.index-version="tsi1"' http.pprof-auth-enabled=true
    check 0
    has {retention,continuous,monitor}'-interval: 0s' 'bind: "none"' 'subscriptions: "no"' \
        'max-series-per-database: 0' 'metrics-auth: true' 'ping-auth: false'
}

@test "enabled [[udp]] sections become listeners" {
    conf '[[udp]]' enabled=true 'bind-address=":1"' 'database="a,b"' 'precision="s"' \
        '[[udp]]' 'database="off"' \
        '[[udp]]' enabled=true 'bind-address=":2"' 'retention-policy="week"' 'precision="us"'
    INFLUXDB_UDP_3_ENABLED=true check 0
    has 'udp-bind: [":1", ":2"]' 'udp-database: ["a,b", "udp"]' 'udp-precision: ["s", "ns"]' \
        'udp-retention-policy: ["", "week"]'
    says 'means nanoseconds' 'UDP_3_ENABLED is ignored: the file has no section'
    check 0 --udp-bind :3
    says 'replaces all these sections'
    [[ $output != *udp-database* ]]
    INFLUXDB_UDP_0_DATABASE=$'a\nb' check 2
    INFLUXDB_UDP_2_BIND_ADDRESS=none check 2
}

@test "variables and values mean what they mean to influxd" {
    command -v influxd >/dev/null || skip "no influxd"
    conf
    for v in HTTP_AUTH_ENABLED={TRUE,True,t,1,F,tRUE,yes,,' true'} UDP_{,0_,1_,00_}ENABLED=true \
        HTTP_MAX_ROW_LIMIT={010,0x1F,0b11,0o17,1_0,1__0,_1,+5,-5,08,1k,9223372036854775808} \
        RETENTION_CHECK_INTERVAL={1h1.5m,.5h,1.s,+9000000us,1d,5,0,-1s,s,1u,9999999h}; do
        as_influxd "$v"
    done
    conf '[[udp]]' 'bind-address=":1"' '[[udp]]' 'bind-address=":2"' 'database="file"'
    as_influxd UDP_ENABLED=1 UDP_DATABASE=all UDP_0_DATABASE=first
    as_influxd UDP_ENABLED=1 UDP_0_ENABLED=0
    conf '[[graphite]]' enabled=true
    as_influxd 'GRAPHITE_0_TEMPLATES=a.* .measurement,measurement*' GRAPHITE_TAGS=a=1,b=2
    conf '[[graphite]]' enabled=true 'tags=["a=1", "b=2"]'
    as_influxd GRAPHITE_0_TAGS=c=3 GRAPHITE_0_TAGS_1=d=4 GRAPHITE_0_TAGS_2=e=5
    for v in '[udp]' '[[http]]' udp=[] HTTP.Auth-Enabled=true http.auth_enabled=true \
        'http.auth-enabled="true"' http.max-row-limit={1.0,\"1\"} \
        coordinator.query-timeout={0,5,\"\"} $'[cluster]\nmax-select-point=3' \
        'tls.min-version="tls9"'; do
        conf "$v"
        as_influxd
    done
}

@test "our YAML, variables and arguments win, and say so if they switch a protection off" {
    conf '[http]' max-row-limit=1 auth-enabled=true https-enabled=true '[retention]' enabled=false
    export INFLUXDB_HTTP_MAX_ROW_LIMIT=2 INFLUXDB_HTTP_SHARED_SECRET=SECRET1
    echo 'max-row-limit: null' >yaml
    check 0 -c yaml
    has 'max-row-limit: 2'
    printf '%s\n' 'max-row-limit: 0' 'influxdb-config: conf' >yaml
    tsm-raftd -c yaml --print-config >printed
    has 'max-row-limit: 0' 'auth: true'
    TSM_JWT_SECRET=ours TSM_RAFTD_MAX_ROW_LIMIT=4 check 0
    has 'max-row-limit: 4' 'jwt-secret: "[REDACTED]"'
    check 0 --max-row-limit 5 -d other
    has 'max-row-limit: 5' 'data: "other"'
    [[ $output != *-dir:* ]]
    says 'INFLUXDB_DATA_WAL_DIR is overridden by option --data'
    check 0 -q -c "$root/share/tsm-raftd.yaml"
    says 'is overridden by option --'{auth,tls-certificate,retention-interval,data}
}

@test "settings whose loss drops data or opens access stop the start, and each way out works" {
    conf '[http]' unix-socket-enabled=true \
        https-enabled=true '[tls]' 'ciphers=["x"]' '[subscriber]' insecure-skip-verify=true \
        '[data]' skip-field-size-validation=true
    check 2 -q --influxdb-version 1.12
    says 'conf:2: [http] unix-socket-enabled: ' raftd.sock '[tls] ciphers: ' ca-certs 'long strings'
    run -2 tsm-raftd --influxdb-config conf --bind 127.0.0.1:0 --backup-bind none
    openssl req -x509 -newkey ed25519 -nodes -subj /CN=a -keyout key -out ca.pem
    INFLUXDB_HTTP_UNIX_SOCKET_ENABLED=false \
        INFLUXDB_TLS_MIN_VERSION=tls1.3 INFLUXDB_SUBSCRIBER_CA_CERTS=ca.pem check 0
    has 'ca-file: "ca.pem"'
    conf '[data]' 'wal_dir="w"'
    INFLUXDB_DATA_WAL_DIR='' check 2
    says 'name all three folders' "did you mean 'wal-dir'"
}

@test "a min-version before TLS 1.2 stops a server that has TLS" {
    for version in ssl3.0 TLS1.0 tls1.1; do
        conf '[tls]' "min-version=\"$version\""
        check 0
        INFLUXDB_HTTP_HTTPS_ENABLED=true check 2
        says 'conf:2: [tls] min-version: ' 'set this to tls1.2'
    done
    INFLUXDB_HTTP_HTTPS_ENABLED=true check 0 --tls-min-version 1.2
    INFLUXDB_HTTP_HTTPS_ENABLED=true INFLUXDB_TLS_MIN_VERSION=tls1.2 check 0
    run -2 tsm-raftd --print-config --tls-min-version 1.1
}

@test "collectd and OpenTSDB carry over, and their protection is not lost in silence" {
    conf '[[collectd]]' 'security-level="sign"' '[[opentsdb]]' enabled=true 'private-key="unused"' \
        '[[opentsdb]]' enabled=true 'bind-address=":4243"' tls-enabled=true 'private-key="key"'
    INFLUXDB_COLLECTD_ENABLED=true INFLUXDB_COLLECTD_0_TYPESDB=types check 0
    has 'collectd-bind: ":25826"' 'collectd-typesdb: "types"' 'collectd-security-level: "sign"' \
        'opentsdb-tls-certificate: ["", "/etc/ssl/influxdb.pem"]' 'opentsdb-tls-key: ["", "key"]'
    [ -z "$stderr" ]
    INFLUXDB_COLLECTD_ENABLED=true check 0 -c "$root/share/tsm-raftd.yaml" --collectd-bind :1
    says 'security-level is overridden by option --collectd-security-level'
    check 0 --opentsdb-tls-certificate '' --opentsdb-tls-key ''
    says 'tls-enabled is overridden by option --opentsdb-tls-certificate'
    INFLUXDB_TLS_CIPHERS=x check 2
    says 'other ciphers'
}

@test "other settings that do not carry over get a warning, without their values" {
    conf auth-enabled=true '[admin]' '[http]' flux-enabled=true 'shared_secret="SECRET1"' \
        max-connection-limit=3 '[http.headers]' 'Key="SECRET1"' '[data]' max-values-per-tag=5
    INFLUXDB_HTTP_SECRET=SECRET1 INFLUXDB_ADMIN_PASSWORD=SECRET1 INFLUXDB_URL=x check 0
    says 'belongs in the section http' 'conf:2: admin is unknown' 'use InfluxQL' \
        "did you mean 'shared-secret'" '--max-connections is 16' 'reverse proxy' \
        max-values-per-tag 'INFLUXDB_HTTP_SECRET is ignored' 'CREATE USER'
    [ "${#stderr_lines[@]}" = 9 ]
    has 'auth: false' 'max-connections: 16'
}

@test "a bad file is refused with its line, without its text" {
    for v in SECRET1 '"SECRET1' '"a"SECRET1"' '"\SECRET1"' '["SECRET1"]' '"SECRET1\u0000"' \
        $'"SECRET1\xe9"' "$(printf '[%.0s' {1..9999})"; do
        conf '[http]' "shared-secret = $v"
        check 2
        says conf:2:
    done
    for v in HTTP.realm http.Realm; do
        conf 'http.realm=""' "$v=''"
        check 2
        says twice
    done
    for v in missing . /dev/zero; do check 2 --influxdb-config $v; done
}

@test "files from Windows, and comments in Latin-1" {
    for encoding in UTF-8 UTF-16LE UTF-16BE; do
        printf '\xef\xbb\xbf[http]\r\nauth-enabled = true' | iconv -f UTF-8 -t $encoding >conf
        check 0
        has 'auth: true'
    done
    conf $'# f\xfcr alle'
    check 0
}

@test "--print-config keeps any value, and fails if it cannot" {
    conf 'http.https-enabled = true' 'http.https-certificate = " #:\"\\\n\u0085\u2028\uffffé😀"'
    check 0 --reserve 10% --memory 1G --allow-origins a,b --udp-database null
    has 'tls-certificate: " #:\"\\\u000a\u0085\u2028\uffffé😀"' 'reserve: 10%' 'memory: 1024M' \
        'allow-origins: "a,b"' 'udp-database: "null"'
    check 0 -d a --wal-dir b/wal
    has "meta-dir: \"$PWD/a/meta\"" "data-dir: \"$PWD/a/data\""
    check 2 --udp-database $'\xff'
    run -1 bash -c 'tsm-raftd --print-config >/dev/full'
}

@test "newer options leave abbreviations as they were" {
    tsm-raftd --print-config --i 1.8 --influxdb 1.12 --dat x --met --subscri 5s >printed
    has 'influxdb-version: "1.12"' 'data: "x"' 'metrics-auth: true' 'subscriber-timeout: 5s'
    run -2 tsm-raftd --print-config --me
}

@test "HUP reads influxdb.conf again, and --flush finds its folders" {
    serve max-body-size=50
    [ "$(status_of /query -d 'q=CREATE DATABASE d')" = 200 ]
    point="m,k=$(printf %060d 0) v=7"
    [ "$(status_of '/write?db=d' -d "$point")" = 413 ]
    conf '[http]'
    reload 'changed: --max-body-size$'
    [ "$(status_of '/write?db=d' -d "$point")" = 204 ]
    conf http.auth-enabled=true
    reload 'changed: --auth$'
    conf
    reload 'has no settings; going on'
    conf '[http]'
    reload 'takes a restart to switch it off'
    conf http.unix-socket-enabled=true
    reload 'cannot serve with these settings; going on'
    [[ $(status_of '/write?db=d' -d "$point") == 40[13] ]]
    run -1 grep 'needs a restart' log0
    crash 0
    tsm-raftd --influxdb-config conf --flush
    [[ $(tsm-query -d v -b d -f csv 'SELECT sum(v) FROM m') == *,7 ]]
    [ -n "$(find v/data/d -name '*.tsm')" ]
}

@test "HTTPS with the key in the certificate's file" {
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=a \
        -addext subjectAltName=IP:127.0.0.1 -keyout key -out ca.pem
    cat key ca.pem >both.pem
    serve https-enabled=true 'https-certificate="both.pem"'
    curl -sSf --noproxy '*' --cacert ca.pem "https://127.0.0.1:${ports[0]}/ping"
    stop 0
}

@test "the guide's command works, and the guide names each key that does more than tune" {
    page=section.md
    sed -n '/^## Settings in influxdb.conf/,/^## /p' "$root/docs/migration.md" >"$page"
    conf
    sed -n '/^tsm-raftd /s,/etc/influxdb/influxdb.conf,conf,p' "$page" | bash -e
    grep -q '^bind: ' tsm-raftd.yaml
    grep -oP '^ *(MAPS|RULE|WARNS)\("\K[^"]*' "$root/lib/cli/influx_keys.c" >keys
    while read -r key; do grep -q "[ \`]$key\`" "$page" || echo "$key"; done <keys |
        diff /dev/null -
}
