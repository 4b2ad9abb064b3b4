#!/usr/bin/env bats
# tests/tools/doors.bats: what a server gives to web pages, and to clients without a login.
# shellcheck disable=SC2154,SC2030,SC2031 # tests/lib has the variables
bats_require_minimum_version 1.5.0
load ../lib/cluster
load ../lib/influxd

USERS="CREATE USER boss WITH PASSWORD 'p' WITH ALL PRIVILEGES; CREATE USER guest WITH PASSWORD 'p'"
READ='query?q=SHOW+DATABASES'
BROWSER='User-Agent: Mozilla/5.0'

setup() {
    enter_test 5
}

# page_sees ORIGIN N PATH CURL_OPTION…: whether a browser would hand the answer to that page.
page_sees() {
    gives 200 "${@:2}" -D head -H "Origin: $1" || return 2
    grep -i '^access-control-' head
}

@test "only listed pages see answers, and others' servers can still read" {
    start_three --allow-origins http://ours:3000
    page_sees http://other 4 "$READ"
    for n in 0 1; do
        for path in "$READ" metrics debug/vars health; do
            run -1 page_sees http://other $n "$path" -H "$BROWSER" -H 'Sec-Fetch-Site: cross-site'
            page_sees http://ours:3000 $n "$path" | grep -i 'allow-origin: http://ours:3000'
        done
        run -1 page_sees http://other $n query -X OPTIONS
        run -1 page_sees null $n "$READ"
        page_sees http://ours:3000 $n query -X OPTIONS
    done
    run -1 page_sees http://other 0 cluster/meta
    run -1 page_sees http://other 2 objects
}

@test "a browser cannot read under a name that was led to loopback" {
    start_three --allow-origins http://mine:1
    for at in "0/$READ" "1/$READ" 2/objects; do
        set -- "${at%%/*}" "${at#*/}"
        gives 403 "$@" -H 'Host: other:1' -H "$BROWSER"
        grep -F 'add http://other:1 to --allow-origins' body
        gives 403 "$@" -H 'Host: other:1' -H 'Referer: http://other:1/page'
        gives 403 "$@" -H 'Host: other:1' -H 'Accept-Language: en' -H 'Connection: keep-alive'
        for host in mine:1 localhost:1 '[::1]:1'; do
            gives 200 "$@" -H "Host: $host" -H "$BROWSER"
        done
        gives 200 "$@" -H 'Host: other:1'
        gives 200 "$@" -H 'Host: other:1' -H 'Accept-Language: en' -A Grafana/9 \
            -H 'Sec-Fetch-Site: same-origin' -H 'Origin: http://grafana:3000'
    done
    must 0 "$USERS"
    stop 0
    start_node 0 --auth
    retry gives 200 0 "$READ" -u boss:p -H 'Host: other:1' -H "$BROWSER"
}

@test "figures have names only for a user who may read all databases" {
    # shellcheck disable=SC2034 # for spawn_node
    node_options=(--auth --max-series-per-database 10 --udp-bind 127.0.0.1:0)
    spawn_member 0
    for n in 1 2; do spawn_member $n --join "$(raft 0)"; done
    ready -d node0 --voters 3
    tsm-query -d node0 "$USERS; CREATE DATABASE payroll; CREATE SUBSCRIPTION feed ON
        payroll.autogen DESTINATIONS ALL '$(url 4)/in'"
    all_applied
    launch 3 tsm-proxy -d node3 --auth --backend "$(login=boss:p url 0)"
    has() { gives 200 "${@:2}" >/dev/null && grep -q "$1" body; }
    wait_until has 'database_series{database="payroll"' 0 metrics -u boss:p
    wait_until has 'subscriber:payroll' 0 debug/vars -u boss:p
    wait_until has 'proxy_up{server="http' 3 metrics -u boss:p
    for n in 0 3; do
        for path in metrics debug/vars; do
            for as in -s -uguest:p; do
                has 'http' $n $path $as
                run -1 grep -E 'payroll|autogen|feed|127\.0\.0\.1|node[03]|boss' body
            done
            gives 401 $n $path -u boss:wrong
        done
    done
    has 'tsmkit_proxy_up{server="1"}' 3 metrics
    has 'tsmkit_subscriber_up{number="1"}' 0 metrics
    # The alerts compare what the members say of each other.
    place=$(group_status 0 "[.members[].address] | index(\"$(raft 2)\") + 1")
    stop 2
    for n in 0 1; do wait_until has "tsmkit_member_up{member=\"$place\"} 0" $n metrics; done
}

@test "with --auth the backup port serves only root and the daemon's user" {
    command -v influxd || skip "no influxd"
    as() { setpriv --reuid "$1" --regid "$1" --clear-groups "${@:2}"; }
    as 4001 true || skip "only root can be other users"
    chmod 777 .
    for week in $(seq 20); do echo "m v=$week $((week * 604800))"; done |
        tsm-ingest -q -d node0 -b x --precision s
    chown -R 4001:4001 node0
    echo 'auth: false' >config.yaml
    start_node 0 -c config.yaml --backup-bind "127.0.0.1:${ports[1]}"
    retry must 0 "$USERS"
    # fetch UID: asks for meta.db. influxd would repeat a refused request for a long time.
    fetch() {
        # shellcheck disable=SC2016 # for the other shell
        as "$1" bash -c 'exec 4<>"/dev/tcp/127.0.0.1/$0"; printf "\3\1{}\n" >&4; cat <&4' \
            "${ports[1]}" | grep -ac boss
    }
    fetch 4002
    echo 'auth: true' >config.yaml
    kill -HUP "${pids[0]}"
    wait_until gives 401 0 "$READ"
    for _ in 1 2 3; do run ! fetch 4002; done
    [ "$(grep -c 'backup port: refused uid 4002' log0)" = 1 ]
    fetch 0
    host=(-portable -host "127.0.0.1:${ports[1]}")
    as 4001 influxd backup "${host[@]}" -db x taken
    TSM_PASSWORD=p tsm-cluster -H "$(url 0)" -u boss backup advised
    # A closed socket looks like root's. This one asks for a new database.
    kill -STOP "${pids[0]}"
    python3 - "${ports[1]}" node0/meta/meta.db <<'END'
import json, os, socket, sys
meta = open(sys.argv[2], "rb").read()
os.setuid(4002)
ask = {"BackupDatabase": "x", "RestoreDatabase": "planted", "UploadSize": len(meta)}
with socket.socket() as s:
    s.connect((b"127.0.0.1", int(sys.argv[1])))
    s.sendall(b"\3\6" + json.dumps(ask).encode() + b"\n" + meta)
END
    kill -CONT "${pids[0]}"
    influxd restore "${host[@]}" -db x -newdb again taken
    login=boss:p db=again wait_until holds 0 m "$(seq -s ' ' 20)"
    login=boss:p must 0 'SHOW DATABASES'
    run -1 grep planted body
    # send DATABASE NUMBER: a shard with m.v=99, from a socket that is closed before its turn.
    send() {
        tsm-ingest -q -d "forged$1" -b "$1" <<<'m v=99 1'
        { printf '\3\7\0\0\0\0\0\0\0%b' "\\$2" &&
            (cd "forged$1/data" && tar c "$1"/*/*/*.tsm); } >request
        kill -STOP "${pids[0]}"
        cat request >"/dev/tcp/127.0.0.1/${ports[1]}"
        kill -CONT "${pids[0]}"
    }
    refused() { [ "$(grep -c 'no restore awaits it' log0)" = "$1" ]; }
    send x 1
    wait_until refused 1
    send again 1
    wait_until refused 2
    for name in x again; do login=boss:p db=$name holds 0 m "$(seq -s ' ' 20)"; done
    # Each small increment of a shard comes from a closed socket.
    as 4001 influxd backup -host "127.0.0.1:${ports[1]}" -database x legacy
    login=boss:p put 204 0 '' 'm v=21 12096001'
    as 4001 influxd backup -host "127.0.0.1:${ports[1]}" -database x legacy
    influxd restore -online -host "127.0.0.1:${ports[1]}" -db x -newdb increments legacy
    login=boss:p db=increments wait_until holds 0 m "$(seq -s ' ' 21)"
    refused 2
}

@test "the log names an HTTP port beyond loopback that asks for no login" {
    unshare -cn true || skip "no network namespace keeps the open port private"
    # says TEXT COMMAND…
    says() {
        : >log0
        unshare -cn "${@:2}" 2>log0 3>&- &
        pids[0]=$!
        wait_until grep 'ready on' log0
        stop 0
        said=$(sed -n 's/.*the HTTP port \(.*\) asks for no login: .* can \(\w*\).*/\1 \2/p' log0)
        [ "$said" = "$1" ]
    }
    node=(tsm-raftd -d node0 --backup-bind none)
    says ':8086 read' "${node[@]}" --influxdb-config /dev/null
    says '' "${node[@]}" --bind :8086 --auth
    says ':8086 create' "${node[@]}" --bind :8086 --auth --remote-first-admin
    tsm-query -d node0 "$USERS"
    says '' "${node[@]}" --bind :8086 --auth --remote-first-admin
    says ':7076 read' tsm-proxy -d node1 --bind :7076 --backend 127.0.0.1:1
    start_node 2
    stop 2
    run -1 grep 'no login' log2
}

@test "a tool refuses a server before TLS 1.2, also where the system's OpenSSL allows it" {
    printf '%s\n' 'openssl_conf = a' '[a]' 'ssl_conf = b' '[b]' 'system_default = c' '[c]' \
        'MinProtocol = TLSv1' 'CipherString = DEFAULT:@SECLEVEL=0' >lenient.cnf
    export OPENSSL_CONF=$PWD/lenient.cnf
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=x \
        -keyout key -out cert
    for n in 1 2; do
        openssl s_server -accept "127.0.0.1:${ports[n]}" -key key -cert cert -tls1_$n \
            -rev &>"heard$n" 3>&- &
        pids[n]=$!
        wait_until grep ACCEPT "heard$n"
        run ! tsm-query -H "https://127.0.0.1:${ports[n]}" --insecure --timeout 2s 'SHOW DATABASES'
    done
    grep 'CONNECTION ESTABLISHED' heard2
    grep 'CONNECTION FAILURE' heard1
}
