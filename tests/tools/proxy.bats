#!/usr/bin/env bats
# tests/tools/proxy.bats: tsm-proxy as a service: its configuration, its folder, and what it says about itself.
# tests/interop/proxy.test has what it is there for.
# shellcheck disable=SC2030,SC2031,SC2154 # each test starts its own proxy
bats_require_minimum_version 1.5.0
load ../lib/testbed
load ../lib/proxy

@test "the example configuration has every option with its default" {
    keys=$(sed -n 's/^#\?\([a-z-]*\):.*/\1/p' "$root/share/tsm-proxy.yaml" | sort)
    options=$(tsm-proxy --help-options | cut -f 1 | grep -vx -e config -e help -e version | sort)
    diff <(echo "$keys") <(echo "$options")
    run -2 tsm-proxy -c "$root/share/tsm-proxy.yaml"
    [[ $output == *"one of --cluster and --backend is needed"* ]]
}

@test "servers may be a list in the configuration, and options given again" {
    start_group
    printf 'cluster:\n  - 127.0.0.1:1\n  - %s\n' "$group" >config.yaml
    start_proxy -c config.yaml
    curl -sS "$url/query" --data-urlencode 'q=CREATE DATABASE d'
    [ "$(curl -sS -o answer -w '%{http_code}' "$url/write?db=d" --data-binary 'm v=1 1')" = 204 ]
    grep -q "in front of 127.0.0.1:1,$group" log
    kill -TERM "$proxy"
    wait "$proxy"
    start_proxy --cluster 127.0.0.1:1 --cluster "$group"
    [ "$(curl -sS -o answer -w '%{http_code}' "$url/write?db=d" --data-binary 'm v=1 2')" = 204 ]
}

@test "SIGHUP reads the configuration again; a fault in it changes nothing" {
    start_group
    printf 'cluster: %s\nlog-requests: false\n' "$group" >config.yaml
    start_proxy -c config.yaml
    printf 'cluster: %s\nlog-requests: true\nspool-size: 1G\n' "$group" >config.yaml
    kill -HUP "$proxy"
    wait_until grep -q 'changed: --log-requests' log
    grep -q 'option --spool-size has changed: that needs a restart' log
    printf 'cluster: ""\n' >config.yaml
    kill -HUP "$proxy"
    wait_until grep -q 'going on with the configuration as it was' log
    curl -sSf "$url/ping"
}

@test "a browser gets the page, unless it is turned off" {
    start_proxy --cluster 127.0.0.1:1
    [[ $(curl -sSf -H 'Accept: text/html' "$url/") == *"page/page.js"* ]]
    kill -TERM "$proxy"
    wait "$proxy"
    start_proxy --cluster 127.0.0.1:1 --page no
    [ "$(curl -sS -o answer -w '%{http_code}' -H 'Accept: text/html' "$url/")" = 404 ]
}

@test "one proxy at a time has a spool" {
    start_proxy --cluster 127.0.0.1:1
    run -75 tsm-proxy -d spool --bind 127.0.0.1:0 --cluster 127.0.0.1:1
    [[ $output == *tsm-proxy* ]]
}

@test "TLS on both sides: the authority of the servers is known, or nobody is trusted" {
    openssl req -x509 -newkey rsa:2048 -nodes -days 2 -subj /CN=localhost -addext subjectAltName=DNS:localhost \
        -keyout key.pem -out cert.pem 2>openssl.log
    start_group --tls-certificate cert.pem --tls-key key.pem
    server=https://localhost:${group#*:}
    start_proxy --cluster "$server" --ca-file cert.pem --tls-certificate cert.pem --tls-key key.pem
    url=https://localhost:${url##*:}
    curl -sS --cacert cert.pem "$url/query" --data-urlencode 'q=CREATE DATABASE d'
    [ "$(curl -sS --cacert cert.pem -o answer -w '%{http_code}' "$url/write?db=d" --data-binary 'm v=1 1')" = 204 ]
    distrusts() {
        kill -9 "$proxy"
        wait "$proxy" || true
        start_proxy --cluster "$server" --no-tls "$@"
        run curl -sS -o answer -w '%{http_code}' "$url/write?db=d" --data-binary 'm v=1 1'
        echo "$output" && cat answer log
        [ "$output" = 503 ]
        grep -qi certificate answer log
    }
    openssl req -x509 -newkey rsa:2048 -nodes -days 2 -subj /CN=other -keyout other.key -out other.pem 2>openssl.log
    distrusts --ca-file other.pem
    # ThreadSanitizer needs longer to read the system's authorities than a connection may take.
    if [ "${SANITIZER:-}" != thread ]; then
        distrusts
    fi
}

# bats test_tags=quick
@test "tsm-query and tsm-ingest work through it" {
    start_group
    start_proxy --cluster "$group"
    printf 'm,t=a v=1.5,i=2i 1\nm,t=b v=2 2\n' | tsm-ingest -q -H "$url" -b d
    [ "$(tsm-query -H "$url" -b d -f line 'SELECT * FROM m GROUP BY *')" = "$(printf 'm,t=a i=2i,v=1.5 1\nm,t=b v=2 2')" ]
    curl -sSf "$url/metrics" | grep -q '^tsmkit_proxy_up{.*} 1'
}

@test "the alarms for Prometheus come when they should, and their figures are there" {
    cp "$root/examples/prometheus-alerts-proxy.yaml" "$root/tests/tools/alerts_proxy.yaml" .
    promtool test rules alerts_proxy.yaml
    start_proxy --cluster 127.0.0.1:1
    curl -sSf -o metrics "$url/metrics"
    grep -o 'tsmkit_[a-z_]*' prometheus-alerts-proxy.yaml | sort -u >names
    [ "$(wc -l <names)" -eq 8 ]
    while read -r name; do
        grep -q "^${name}[ {]" metrics
    done <names
}

@test "a whole cluster: nodes and stores are killed under load, no request fails, and all counts are exact" {
    [ -z "${SANITIZER:-}" ] || skip "twenty processes are too slow with it"
    run "$root/tests/bench/runs.py" --rows 50000 --run 5 --stores 2 --dir .
    echo "$output"
    [ "$status" -eq 0 ]
}

@test "a whole cluster: a group is away while its points come in, and then has all of them" {
    [ -z "${SANITIZER:-}" ] || skip "twenty processes are too slow with it"
    run "$root/tests/bench/away.py" --seconds 4 --dir .
    echo "$output"
    [ "$status" -eq 0 ]
}
