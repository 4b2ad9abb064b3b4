#!/usr/bin/env bats
# tsm-proxy --backend (server 2) in front of two daemons: the rights of users, and warnings.
# shellcheck disable=SC2154,SC2034

bats_require_minimum_version 1.5.0
load ../lib/testbed

setup() {
    enter_test 5
    login=boss:b
    for n in 0 1; do
        first_admin $n
        tsm-query -d data$n "CREATE DATABASE d; CREATE DATABASE hidden; CREATE DATABASE lent;
            CREATE USER u WITH PASSWORD 'open-sesame'; GRANT ALL ON d TO u; GRANT READ ON lent TO u"
        echo 'm v=1 1' | tsm-ingest -q -d data$n -b d
        backend $n
    done
    launch 2 tsm-proxy -d spool --auth --backend "$(url 0),$(url 1)"
}

first_admin() {
    tsm-query -d "data$1" "CREATE USER boss WITH PASSWORD 'b' WITH ALL PRIVILEGES"
}

backend() {
    spawn "$1" tsm-raftd -d "data$1" --auth --backup-bind none --reserve 1M --continuous-interval 100ms
    ready "$1"
}

# ask N QUERY [CURL OPTION…]
ask() {
    curl -s "$(url "$1")/query" "${@:3}" -d db=d --data-urlencode "q=$2"
}

as_user() {
    login=u:open-sesame ask "$@"
}

continuous() {
    echo "CREATE CONTINUOUS QUERY $1 ON d BEGIN
        SELECT max(v) INTO d.autogen.$1 FROM lent.autogen.m GROUP BY time(1s) END"
}

is_even() {
    [ "$(curl -s "$(url 2)/proxy/status")" = '{"behind":[],"lagging":[]}' ]
}

@test "a request with a change has the current rights of its user" {
    run -0 as_user 2 'DELETE FROM none; SHOW DATABASES'
    [[ $output == *'"lent"'* && $output != *hidden* ]]
    run -0 as_user 2 "$(continuous c)" -d db=d%00
    [[ $output == *"zero byte"* ]]

    # one server refuses the password, as after a fill
    ask 0 "SET PASSWORD FOR u = 'other'"
    run -0 as_user 2 'DELETE FROM m; SHOW DATABASES'
    [[ $output == *'"lent"'* && $output != *hidden* ]]
    [ "$(ask 0 'SELECT v FROM m')" = '{"results":[{"statement_id":0}]}' ]
    curl -s "$(url 2)/metrics" | grep -x 'tsmkit_proxy_differences_total 0'

    for n in 0 1; do ask $n 'REVOKE ALL ON d FROM u'; done
    run -0 as_user 2 'DELETE FROM m'
    [[ $output == *"not authorized"* ]]
}

@test "a continuous query keeps its owner through the spool and a fill" {
    stop 1
    as_user 2 "$(continuous late)"
    as_user 0 "$(continuous own)" -d owner=boss
    grep -rq 'QUERY late' spool
    run ! grep -rq -e open-sesame -e "$(printf u:open-sesam | base64)" spool
    ask 2 'REVOKE READ ON lent FROM u'
    backend 1
    wait_until grep -q 'u not authorized.*late' log0
    wait_until grep -q 'u not authorized.*own' log0
    wait_until grep -q 'u not authorized.*late' log1
    wait_until is_even

    stop 1
    rm -r data1 log1
    first_admin 1
    backend 1
    curl -sS --fail-with-body -X POST "$(url 2)/proxy/fill?server=127.0.0.1:${ports[1]}"
    wait_until grep -q 'u not authorized.*late' log1
}

@test "a continuous query keeps its owner in a fill from one proxy to another" {
    stop 2
    as_user 0 "$(continuous own)"
    ask 0 'REVOKE READ ON lent FROM u'
    ask 1 'REVOKE READ ON lent FROM u'
    TSM_PASSWORD=b launch 3 tsm-proxy -d spool3 --auth --cluster "$(login='' url 0)" -u boss
    launch 4 tsm-proxy -d spool4 --auth --backend "$(url 1)"
    ready 3 4
    launch 2 tsm-proxy -d spool2 --auth --backend "$(url 3),$(url 4)"
    curl -sS --fail-with-body -X POST "$(url 2)/proxy/fill?server=127.0.0.1:${ports[4]}"
    wait_until grep -q 'u not authorized.*own' log1
    curl -sf "$(url 4)/proxy/databases" | grep -a 'QUERY own' >/dev/null
    run -22 curl -sf "$(login=u:open-sesame url 4)/proxy/databases"
}

@test "a sheet fails at an incomplete shard of a server" {
    stop 2
    stop 0
    rm data0/data/d/autogen/*/*.tsm
    launch 0 tsm-raftd -d data0 --auth --backup-bind none --reserve 1M
    ready 0
    launch 2 tsm-proxy -d spool2 --auth --backend "$(url 0)"
    run -0 ask 2 'SELECT v FROM m' -H 'Accept: application/x-tsm-sheet' -w '%{http_code}'
    [[ $output == *"incomplete shard: "*400 ]]
}
