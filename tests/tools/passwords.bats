#!/usr/bin/env bats
# tests/tools/passwords.bats: no message shows a part of a password, whatever characters it has.
# shellcheck disable=SC2016,SC2030,SC2031,SC2154 # the rows of the tables are evaluated
bats_require_minimum_version 1.5.0
load ../lib/servers
load ../lib/http
load ../lib/influxd

setup() {
    enter_test 3
    passwords=(4711/sesame '4711#sesame' '4711?sesame' '4711,sesame' '4711 sesame' /sesame)
    for c in '' @ / : '#' '?' % '&' ',' "'" '"' ' ' $'\n' $'\r' "\\" = ';' :// ': ' "';" \
        @/ '@x y'; do
        passwords+=("sesame${c}sesame")
    done
}

# hidden ROW…: each is a command that fails with the password $p, and does not show it.
hidden() {
    local row
    for row; do
        "${inside[@]}" bash -c 'for p; do { eval "$0"; } </dev/null 2>&1; done' \
            "$row" "${passwords[@]}" >said || :
        [ -s said ]
        grep -E 'sesame|\b4711\b|command not found' said | sed "s|^|${row%% *}: |" >>leaks
    done
    cat leaks
    [ ! -s leaks ]
}

@test "URLs in options, operands, the environment and configuration files" {
    # A part of a password may be taken for a host.
    inside=(unshare -rn)
    "${inside[@]}" true || skip "no network namespaces"
    hidden 'tsm-query -H "http://me:$p@127.0.0.1:1" "SHOW USERS"' \
        'tsm-query -H "http://127.0.0.1:1?u=me&p=$p" "SHOW USERS"' \
        'tsm-query -H "ftp://127.0.0.1:1?u=me&p=$p" "SHOW USERS"' \
        'TSM_HOST="me:$p@127.0.0.1:1" tsm-cluster status' \
        'TSM_PASSWORD=$p tsm-query -u me -H 127.0.0.1:1 "SHOW USERS"' \
        'jq -n --arg h "ftp://me:$p@localhost:1" "{host: \$h}" >c; tsm-query --config c x' \
        'tsm-query "--password=$p"; tsm-query "-password=$p"' \
        "bash '$root/container/influxd.sh' \"-password=\$p\"" \
        'tsm-inspect verify "http://me:$p@127.0.0.1:1"' \
        'tsm-inspect export -b x "http://me:$p@127.0.0.1:1"' \
        'tsm-ship --list "http://me:$p@localhost"' \
        'tsm-ship --list --to "me:$p@127.0.0.1:1"' \
        'tsm-cluster -H "http://127.0.0.1:2,http://me:$p@127.0.0.1:1" groups' \
        'tsm-raftd -d node --bind "me:$p@127.0.0.1:1"' \
        'timeout 60 tsm-proxy -d spool --backend "127.0.0.1:1,ftp://me:$p@127.0.0.1:2"'
}

@test "URLs with an @ that need no encoding are accepted" {
    for url in http://h:1/a@b https://me:p@h/a@b a:1,me:p@b:2 http://me:p@a,http://me:p@b \
        'http://h?u=a@b&p=c' 'unix:/a b/c@d' 'http://me:a%2Fb@[::1]:1/' http://a:1,http://me@b:2 \
        a:1,me@b a,me@b:2 me@a,me@b me:p@a:1,me@b a:1,me@b,http://c; do
        tsm-raftd -d node --map "$url" --print-config
    done
}

# statements OPTIONS: mistakes, for tsm-query with these options.
statements() {
    local text create='CREATE USER u WITH PASSWORD'
    for text in "$create \$p" "$create \\\"\$p\\\"" "$create '\$p" "$create '\$p' WITH" \
        "CREATE USER \\\"u WITH PASSWORD '\$p'" "CREATE USER u '\$p'" "SET PASSWORD '\$p'" \
        "CREATE SUBSCRIPTION s ON d.r DESTINATIONS ALL 'http://me:\$p@localhost:1',"; do
        hidden "tsm-query $1 \"$text\""
    done
}

@test "statements that do not parse, in responses and logs" {
    start_node 0 --log-requests
    ready 0
    statements "-H $(url 0)"
    request 0 ping --referer http://me:sesame@localhost/
    stop 0
    grep -q REDACTED log0
    run ! grep sesame log0
}

@test "statements that influxd cannot parse" {
    # shellcheck disable=SC2034 # for start_influxd
    port=${ports[1]} http=${ports[2]} passwords=(sesame "sesame'sesame")
    start_influxd
    statements "-H $(url 2)"
}

@test "statements in place of a file, or among points" {
    hidden "tsm-query 'SHOW USERS' \"SET PASSWORD FOR u = '\$p'\"" \
        "echo \"CREATE USER u WITH PASSWORD '\${p//[[:cntrl:]]/}'\" | tsm-ingest -d data -b x"
}

@test "URLs with a login where no server is meant" {
    inside=(unshare -rn)
    "${inside[@]}" true || skip "no network namespaces"
    passwords=(sesame 4711/sesame)
    hidden 'tsm-query -d "http://me:$p@localhost:1" "SHOW USERS"' \
        'tsm-query -f "http://me:$p@localhost:1"; tsm-query "--quiet=http://me:$p@localhost:1"' \
        'tsm-query "SHOW USERS" "http://me:$p@localhost:1"' \
        'tsm-ingest -d data -b x "http://me:$p@localhost:1"' \
        'tsm-proxy "http://me:$p@localhost:1"; tsm-inspect "http://me:$p@localhost:1"' \
        'tsm-cluster -d data store add "http://me:$p@localhost:1"' \
        'tsm-raftd -d node --url "http://me:$p@localhost:1" --print-config' \
        'no_proxy=- http_proxy="http://me:$p@localhost:x" tsm-query -H a.invalid "SHOW USERS"' \
        'tsm-ship --list --to "s3://b/c?endpoint=http://me:$p@localhost:1"'
    tsm-raftd -d 'a@b' --url http://localhost:1 --print-config
}

@test "the request log hides a password, and keeps the rest of the line" {
    start_node 0 --log-requests
    ready 0
    must 0 'CREATE DATABASE x'
    put 400 0 'u=me&p=sesame' 'm v='
    gives 200 0 'query?q=SHOW+USERS&password=sesame' -d Password=sesame
    must 0 "CREATE USER me WITH PASSWORD 'sesame'"
    stop 0
    grep -E 'POST /write.*REDACTED.*&u=me HTTP/1.1 " 400 [0-9]+ "-" "curl/\S+" \S+ [0-9]+$' log0
    grep -E 'PASSWORD \[REDACTED\].*" 200 [0-9]+ "-" "curl/\S+" \S+ [0-9]+$' log0
    run ! grep sesame log0
}

@test "a subscriber's token is in no figure or log, even if its error page repeats it" {
    python3 -c 'import sys, http.server as s
class Echo(s.BaseHTTPRequestHandler):
    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        self.send_error(404, explain=self.path)
s.HTTPServer(("127.0.0.1", int(sys.argv[1])), Echo).serve_forever()' "${ports[1]}" 2>got 3>&- &
    # shellcheck disable=SC2034 # for the teardown
    pids[1]=$!
    wait_until listens 1
    start_node 0 --log-requests
    ready 0
    must 0 "CREATE DATABASE x; CREATE SUBSCRIPTION s ON x.autogen DESTINATIONS ALL
        '$(url 1)/in?token=sesame', '$(login=sesame url 2)'"
    logged() { put 204 0 '' 'm v=1' && [ "$(grep -c 'subscription to' log0)" -ge 2 ]; }
    wait_until logged
    grep token=sesame got
    curl -s "$(url 0)"/{metrics,debug/vars,health,'query?q=SHOW+STATS'} >shown
    grep -F '/in?[REDACTED]' shown
    run ! grep sesame log0 shown
}

@test "--print-config hides secrets, and its output does not run without them" {
    for option in --jwt-secret=sesame --map=http://me:sesame@a:1 '--map=a:1?u=me&p=sesame'; do
        tsm-raftd -d node --auth "$option" --print-config >printed 2>said
        run ! grep sesame printed said
        run -2 tsm-raftd -c printed --print-config
        [[ $output == *'put the secret in place of [REDACTED]'* ]]
        sed 's/\[REDACTED]/u=sesame/' printed >filled
        tsm-raftd -c filled --print-config | diff printed -
    done
}
