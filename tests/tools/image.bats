#!/usr/bin/env bats
# tests/tools/image.bats: builds the container image, and runs it by its own entry point, user and
# environment. Also the settings of the Compose files in examples/.
# shellcheck disable=SC2016,SC2030,SC2031,SC2034,SC2154 # image.bash reads and sets variables
bats_require_minimum_version 1.5.0
load ../lib/testbed
load image

INFLUXDB=(/usr/libexec/influxdb/influxd -config /etc/influxdb/influxdb.conf)

obstacle() {
    if [ -n "${SANITIZER-}" ]; then
        echo "the image is not built with sanitizers"
    elif ! type buildah umoci bwrap docker-compose ip influxd influx &>/dev/null; then
        echo "programs are missing: make deps-test"
    elif [ $EUID != 0 ] || ! bwrap --unshare-pid --unshare-net --bind / / --proc /proc true; then
        echo "it takes root, and the right to create namespaces"
    fi
}

setup_file() {
    export bundle=$BATS_FILE_TMPDIR/bundle no_image
    no_image=$(obstacle)
    [ -z "$no_image" ] || return 0
    cd "$BATS_FILE_TMPDIR" || return
    unshare -n bash "$root/container/image.sh" "$BUILD" oci:oci:test
    umoci raw unpack --image oci:test rootfs
    mkdir bundle
    mv rootfs bundle
    local manifest
    manifest=oci/blobs/$(jq -r '.manifests[0].digest' oci/index.json | tr : /)
    cp "oci/blobs/$(jq -r .config.digest "$manifest" | tr : /)" bundle/image.json
}

setup() {
    enter_test
    [ -z "$no_image" ] || skip "$no_image"
    mkdir init
    variables=(INFLUXDB_REPORTING_DISABLED=true)
    mounts=(--ro-bind init /docker-entrypoint-initdb.d)
}

teardown() {
    remove_containers
    end_all
    tail -n 12 ./*.log 2>/dev/null || true
}

# rows STATEMENT [OPTION…]: asks db by `influx`, and prints the rows in one line.
rows() {
    inside db influx -database "${database-plant}" -format csv -execute "$@" |
        sed 1d | paste -sd ' '
}

has_rows() {
    diff <(echo "$1") <(rows "${@:2}")
}

# rights USER:PASSWORD: prints the statuses of a write and of a query.
rights() {
    local curl=(inside "${at:-db}" curl -so /dev/null -w '%{http_code}' -u "$1"
        --url-query "db=${database-plant}")
    echo "$("${curl[@]}" localhost:8086/write -d 'probe v=1 1')" \
        "$("${curl[@]}" localhost:8086/query -d 'q=SELECT v FROM probe')"
}

with_admin() {
    variables+=(INFLUXDB_HTTP_AUTH_ENABLED=TRUE INFLUXDB_ADMIN_USER=admin INFLUXDB_DB=plant)
}

invented() {
    sed -n "s/^INFLUXDB_$1_PASSWORD://p" db.log
}

# read_compose EXAMPLE: validates it, and writes compose.json.
read_compose() {
    cp "$root/examples/compose-$1"/* .
    docker-compose -f compose.yaml config >resolved.yaml
    /usr/bin/python3 -c 'import json, sys, yaml; json.dump(yaml.safe_load(sys.stdin), sys.stdout)' \
        <resolved.yaml >compose.json
}

# use_service NAME: sets `variables` and `health`.
use_service() {
    eval "$(jq -r ".services.$1"' | @sh "health=\(.healthcheck.test)
        variables=(\(.environment | to_entries | map(.key + "=" + .value)))"' compose.json)"
}

@test "first start, restart, kill, backup, restore and the way back, as a uid without a name" {
    uid=4321 variables+=(INFLUXDB_DB=plant)
    printf '%s\n' 'CREATE RETENTION POLICY long ON plant DURATION INF REPLICATION 1 DEFAULT;' '' \
        'CREATE DATABASE office' >init/1.iql
    echo 'influx -database "$INFLUXDB_DB" -execute "INSERT m v=1 1"; exit' >'init/2 b.sh'
    echo 'echo ran >>/var/lib/influxdb/runs; return' >init/3.sh
    start db
    has_rows m,1,1 'SELECT v FROM long.m'
    [[ $(rows 'SHOW DATABASES') == *office* ]]
    [ "$(inside db pgrep influxd)" = 1 ]
    run -1 grep INFLUXDB_DB db.log
    stop db INT

    start db
    [ "$(cat db/runs)" = ran ]
    rows 'INSERT m v=2 2'
    stop db KILL 137
    start db
    seq 200000 | sed 's/^/many v=1 /' | inside db tsm-ingest -q -b plant
    inside db influxd backup -portable -db plant /tmp/backup
    rows 'INSERT m v=3 3'
    inside db influxd restore -portable -db plant -newdb copy /tmp/backup
    stop db KILL 137
    create db --flush
    ends db 0
    create db "${INFLUXDB[@]}"
    wait_until has_rows 'm,1,1 m,2,2 m,3,3' 'SELECT v FROM m'
    has_rows m,0,3 'SELECT sum(v) FROM copy.long.m'
    has_rows many,0,200000 'SELECT sum(v) FROM copy.long.many'
}

@test "a volume of InfluxDB works and goes back, whoever owns it and its files" {
    local owners
    for owners in 0:0 1000:0 1500:1500 0:1500; do
        rm -rf db init/*
        install -d -m 777 -o "${owners%:*}" db
        touch db/notes.sql
        uid=${owners#*:} create db "${INFLUXDB[@]}"
        wait_until inside db influx -execute 'SHOW DATABASES'
        inside db influx -execute 'CREATE DATABASE plant'
        rows 'INSERT m v=1 1'
        stop db
        echo false >init/never.sh
        start db
        inside db tsm-ingest -q -b plant <<<$'m v=2 2\nm v=4 1000000000000000'
        has_rows m,0,7 'SELECT sum(v) FROM m'
        stop db
        [ "$(stat -c %u db/notes.sql)" = 0 ]
        uid=${owners#*:} create db "${INFLUXDB[@]}"
        wait_until inside db influx -execute 'SHOW DATABASES'
        inside db influx -database plant -execute 'INSERT m v=8 1000000000000001'
        has_rows m,0,15 'SELECT sum(v) FROM m'
        stop db
    done
}

@test "users get their rights, with any characters in names and passwords" {
    local odd=$'a\'b"c\\n $x `y` & *;\n--\\' database='my "db"-1'
    with_admin
    variables+=("INFLUXDB_DB=$database" "INFLUXDB_ADMIN_PASSWORD=$odd" 'INFLUXDB_USER=a "b"'
        "INFLUXDB_USER_PASSWORD=$odd" INFLUXDB_WRITE_USER=select INFLUXDB_READ_USER=r)
    echo 'CREATE DATABASE office' >init/1.iql
    start db
    [ "$(rights "admin:$odd")" = '204 200' ]
    [ "$(rights "a \"b\":$odd")" = '204 200' ]
    [ "$(rights "select:$(invented WRITE_USER)")" = '204 403' ]
    [ "$(rights "r:$(invented READ_USER)")" = '403 200' ]
    [ "$(rights admin:)" = '401 401' ]
    run -1 grep -F '$x' db.log "/proc/$(pid_of db)/environ"
}

@test "/init-influxdb.sh sets up and exits, and its scripts share the official variables" {
    with_admin
    variables+=('INFLUXDB_ADMIN_PASSWORD=a b *' INFLUXDB_READ_USER=r
        'INFLUXDB_DB="my-db" with duration 30d name month; CREATE DATABASE second')
    echo 'name=third; make() { $INFLUX_CMD "CREATE DATABASE $1"; }; cd /tmp' >init/1.sh
    echo 'make "$name"; echo "$# $f $INFLUXDB_INIT_PORT $AUTH_ENABLED $INIT_USERS"' >init/2.sh
    echo 'INSERT m v=7' >init/3.iql
    create db /init-influxdb.sh
    ends db 0
    grep -x '0 /docker-entrypoint-initdb.d/2.sh 8086 true 1' db.log
    [ "$(tsm-query -d db -f csv 'SHOW DATABASES' | grep -cE '(my-db|second|third)$')" = 3 ]
    tsm-query -d db -f csv 'SHOW GRANTS FOR r' | grep my-db,READ
    tsm-inspect export -b my-db -p month db | grep '^m v=7 '
    create db /init-influxdb.sh
    ends db 0
    [ ! -s db.log ]
}

@test "a set-up that is stopped, killed or fails serves nobody, and is resumed" {
    with_admin
    variables+=(INFLUXDB_{UDP,GRAPHITE,COLLECTD,OPENTSDB}_ENABLED=true
        INFLUXDB_COLLECTD_TYPESDB=/docker-entrypoint-initdb.d/types.db)
    echo 'one value:GAUGE:U:U' >init/types.db
    echo 'echo ran >>/var/lib/influxdb/runs' >init/1.sh
    echo 'echo waiting; sleep 1000' >init/2.sh
    local end
    for end in KILL:137 TERM:143; do
        create db
        wait_until grep -q ^waiting db.log
        [ "$(on_network db ss -Hlntu | awk '{print $5}' | sort | xargs)" = \
            '127.0.0.1:8086 127.0.0.1:8088' ]
        [ "$(rights nobody:x)" = '401 401' ]
        stop db "${end%:*}" "${end#*:}"
    done
    echo 'false; true' >init/2.sh
    create db
    ends db 1
    grep '2.sh failed' db.log
    rm init/2.sh
    echo 'CREATE DATABASE office; GRANT READ ON office TO absent' >init/3.iql
    create db
    ends db 1
    grep '3.iql failed' db.log
    rm init/3.iql
    start db
    [ "$(rights "admin:$(invented ADMIN)")" = '204 200' ]
    [ "$(cat db/runs)" = ran ]
    [ ! -e db/meta/setup-unfinished ]
}

@test "folders that are moved aside give a new set-up, and a killed server's log is kept" {
    variables+=(INFLUXDB_DB=plant INFLUXDB_USER=u)
    start db
    grep 'nobody needs a password' db.log
    rows 'INSERT m v=1 1'
    stop db
    mkdir aside
    mv db/{meta,data,wal} aside
    start db
    rows 'INSERT m v=2 2'
    has_rows m,2,2 'SELECT v FROM m'
    stop db KILL 137
    rm -r aside/*
    mv db/{meta,data,wal} aside
    start db
    grep 'without the last writes' db.log
    has_rows '' 'SELECT v FROM m'
    inside db tsm-raftd --flush -d /var/lib/influxdb/set-aside-1
    [ "$(inside db tsm-inspect export -b plant /var/lib/influxdb/set-aside-1)" = 'm v=2 2' ]
}

@test "settings that are refused leave the volume empty" {
    local case
    for case in '2 bind-socket INFLUXDB_HTTP_UNIX_SOCKET_ENABLED=true' \
        '1 same.user INFLUXDB_USER=admin' \
        '1 its.group TSM_RAFTD_JOIN=a:1 TSM_RAFTD_CLUSTER_KEY=/key TSM_RAFTD_RAFT_BIND=:1'; do
        read -ra words <<<"$case"
        variables=("${words[@]:2}")
        with_admin
        create db
        ends db "${words[0]}"
        grep -i "${words[1]}" db.log
        [ -z "$(ls -A db)" ]
    done
}

@test "the Kubernetes manifest: late names, rolling restart, lost volume, restart of all" {
    load kubernetes
    local pod password="it's \\ \$(POD) &" n=0
    mkdir secret
    openssl rand -hex 32 >secret/cluster.key
    echo "$password" >secret/admin-password
    read_manifest
    pod_takes() {
        acknowledged "$(pod_request "$1" '8086/write?db=plant' -u "admin:$password" -d "m v=$n $n")"
    }
    pod_sums() {
        acknowledged "$(pod_request "$1" '8086/query?db=plant&consistency=strong' \
            -u "admin:$password" -d 'q=SELECT sum(v) FROM m')" 200
    }

    schedule "${pods[@]}"
    for pod in "${pods[@]}"; do
        wait_until grep -q 'no answer from' "$pod.log"
        probe "$pod" liveness 000 # a new volume joins without an HTTP port
    done
    publish_names
    pods_ready "${pods[@]}"
    [ "$(pod_request tsmkit-1 8086/query -d 'q=SHOW USERS')" = 401 ]
    retry inside tsmkit-0 tsm-query 'CREATE DATABASE plant'

    for pod in tsmkit-{2,1,0}; do
        stop "$pod"
        ((++n))
        retry pod_takes "tsmkit-$(((${pod#*-} + 1) % 3))"
        new_address "$pod"
        schedule "$pod"
        wait_until all_initialized
        wait_until probe "$pod" startup 204
        publish_names
        pods_ready "$pod"
    done

    new_volume tsmkit-0.tmp/backup
    retry inside tsmkit-0 env TSM_PASSWORD="$password" tsm-cluster -u admin \
        -H "http://tsmkit-1.$domain:8086" backup --keep-daily 7 /tmp/backup/nightly
    [ "$(tsm-inspect export -b plant tsmkit-0.tmp/backup/nightly/*Z | wc -l)" = $n ]

    # The pod on a new volume must not bring back the Secret's password.
    password=changed
    retry inside tsmkit-1 tsm-query "SET PASSWORD FOR admin = '$password'"
    stop tsmkit-0 KILL 137
    new_volume tsmkit-0
    new_address tsmkit-0
    publish_names
    schedule tsmkit-0
    wait_until grep -qF "tsm-cluster remove tsmkit-0.$domain:8090" tsmkit-0.log
    retry inside tsmkit-1 tsm-cluster remove "tsmkit-0.$domain:8090"
    pods_ready tsmkit-0

    for pod in "${pods[@]}"; do
        stop "$pod" KILL 137
        new_address "$pod"
    done
    schedule tsmkit-0
    wait_until all_initialized
    wait_until probe tsmkit-0 startup 204
    probe tsmkit-0 liveness 204
    probe tsmkit-0 readiness 503
    schedule tsmkit-{1,2}
    publish_names
    pods_ready "${pods[@]}"
    for pod in "${pods[@]}"; do
        retry pod_sums "$pod"
        jq -e '.results[0].series[0].values[0][1] == 6' response
    done
}

@test "the set-up follows -config, with other folders, authentication and root's TLS key" {
    mkdir conf
    install -d -o 1000 db db/'my "db"'
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost \
        -keyout conf/key -out conf/cert 2>/dev/null
    sed -E "s|\"(/var/lib/influxdb)(.*)\"|'\1/my \"db\"\2'|" \
        "$root/container/influxdb.conf" >conf/my
    printf '%s\n' '[http]' 'auth-enabled = true' 'https-enabled = true' \
        'https-certificate = "/etc/influxdb/cert"' \
        'https-private-key = "/etc/influxdb/key"' >>conf/my
    mounts+=(--ro-bind conf /etc/influxdb)
    variables+=(INFLUXDB_ADMIN_USER=admin INFLUXDB_ADMIN_PASSWORD=secret)
    echo 'CREATE DATABASE office' >init/1.iql
    scheme=https start db -config=/etc/influxdb/my -pidfile /tmp/pid
    inside db env TSM_PASSWORD=secret tsm-query -H https://localhost:8086 -u admin \
        --ca-file /etc/influxdb/cert 'SHOW DATABASES' | grep office
    [ "$(inside db cat /tmp/pid)" = 1 ]
    [ "$(ls db)" = 'my "db"' ]
}

@test "the tools work inside, with their libraries, time zones, authorities and copyright files" {
    start db
    inside db bash -eo pipefail <<'END'
echo 'm v=1 0' | gzip | tsm-ingest -q -b plant
tsm-query -b plant "SELECT v FROM m tz('Asia/Tokyo')" | grep -F 09:00:00+09:00
tsm-edit -b plant --save /tmp/old.lp rename-field m v w
influx_inspect export -datadir $TSM_DATA/data -waldir $TSM_DATA/wal -out - | grep -x 'm w=1 0'
influx_inspect verify -dir $TSM_DATA | grep '^Broken Blocks: 0 '
influxd backup -portable /tmp/backup
tsm-inspect restore /tmp/backup /tmp/restored
tsm-inspect verify /tmp/restored
mkdir /tmp/pool
tsm-ship --to file:///tmp/pool
tsm-cluster status
version=$(curl -sI localhost:8086/ping | tr -d '\r' | awk '/^X-Influxdb-Version/ {print $2}')
influxd version | grep -F "InfluxDB v$version "
influxd config >/tmp/conf
influxd -config /tmp/conf --print-config | grep /var/lib/influxdb
wget -q --spider localhost:8086/ping
iconv -t UTF-16 /tmp/conf >/tmp/wide
influxd -config /tmp/wide --print-config | grep /var/lib/influxdb
for encoding in CP1252 EUC-JP; do
    printf 'time,unit,v\n2024-05-01,°C,1\n' | iconv -t $encoding >/tmp/m.csv
    tsm-ingest -q -b $encoding --encoding $encoding /tmp/m.csv
    tsm-inspect export -b $encoding | grep °C
done
openssl req -x509 -newkey ed25519 -nodes -subj /CN=db -keyout /tmp/key | openssl x509 -noout
openssl list -providers -provider legacy
[ "$(tput -T xterm-256color colors) $(id -u influxdb) $(pidof influxd)" = '256 1500 1' ]
which diff flock
ls /usr/lib/*/libedit.so.2 /usr/share/doc/{tsmkit,influxdb,libc6,libedit2,bash}/copyright
END
    [ "$(inside db grep -c BEGIN /usr/lib/ssl/cert.pem)" = \
        "$(find /usr/share/ca-certificates/mozilla -name '*.crt' | wc -l)" ]
    run -2 inside db influxd bakup
    run -2 inside db influxd -config
    run -2 inside db influxd -cpuprofile x
}

@test "the Compose file for one node" {
    printf '%s\n' ADMIN_PASSWORD=a WRITE_PASSWORD=w READ_PASSWORD=r >.env
    read_compose node
    use_service influxdb
    connect influxdb
    create influxdb
    wait_until inside influxdb sh -c "$health"
    local at=influxdb database=telegraf
    [ "$(rights telegraf:w) $(rights grafana:r)" = '204 403 403 200' ]
}

@test "the Compose file for a group of three, which outlives a member" {
    (umask 077 && head -c 32 /dev/urandom | base64 >cluster.key)
    chown 1000 cluster.key
    read_compose group
    mounts+=(--ro-bind cluster.key /run/secrets/cluster.key)
    connect a b c
    local name
    for name in a b c; do
        use_service $name
        create "$(jq -r ".services.$name.hostname" compose.json)"
    done
    wait_until inside a sh -c "$health"
    inside a tsm-cluster wait --voters 3 --timeout "${TEST_PATIENCE}s"
    local first="CREATE USER admin WITH PASSWORD 'secret' WITH ALL PRIVILEGES"
    inside b curl -s a:8086/query --data-urlencode "q=$first" | grep -e --remote-first-admin
    inside a tsm-query "$first"
    inside a tsm-ingest -q -b plant <<<'m v=1 1'
    stop a KILL 137
    written() {
        acknowledged "$(inside b curl -s -o /dev/null -w '%{http_code}' -u admin:secret \
            'c:8086/write?db=plant' -d 'm v=2 2')"
    }
    retry written
    [ "$(at=b rights admin:wrong)" = '401 401' ]
    start a
    [ "$(inside a tsm-query -b plant -f line 'SELECT sum(v) FROM m')" = 'm sum=3 0' ]
}
