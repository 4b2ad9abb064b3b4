#!/usr/bin/env bats
# tests/tools/first_admin.bats: who may create the first administrator. Each test has its own
# network, in which a client of 192.0.2.1 is not on loopback.
# shellcheck disable=SC2030,SC2031,SC2154 # each test has its own variables
bats_require_minimum_version 1.5.0
load ../lib/testbed

CREATE="CREATE USER boss WITH PASSWORD 'b' WITH ALL PRIVILEGES"
AFAR=192.0.2.1

setup() {
    enter_test
    unshare -rn true || skip "no network namespaces"
    unshare -rn sh -c "ip link set lo up && ip address add $AFAR dev lo && : >made &&
        exec sleep 600" 3>&- &
    pids+=($!)
    inside=(nsenter -t $! -U -n --preserve-credentials)
    wait_until test -e made
}

teardown() {
    end_all
    cat log 2>/dev/null || :
}

# start PORT PROGRAM OPTION…
start() {
    "${inside[@]}" "${@:2}" --bind ":$1" 2>>log 3>&- &
    pids+=($!)
    wait_until "${inside[@]}" curl -fso /dev/null --noproxy '*' "127.0.0.1:$1/health"
}

node() {
    start 8086 tsm-raftd -d data --backup-bind none --auth "$@"
}

# creation STATUS HOST:PORT CURL_OPTION…
creation() {
    output=$("${inside[@]}" curl -gsS --noproxy '*' -w '%{http_code}' "$2/query" \
        --data-urlencode "q=$CREATE" "${@:3}")
    echo "$output"
    [[ $output == *"$1" ]]
}

# refused HOST:PORT CURL_OPTION…
refused() {
    creation 403 "$@"
    [[ $output == *'tsm-query -d DIR'*127.0.0.1*--remote-first-admin* ]]
}

has_users() {
    [ "$(tsm-query -d data -f csv --no-header 'SHOW USERS' | grep -c true)" = "$1" ]
}

@test "a node takes its first administrator only from its machine" {
    node
    refused $AFAR:8086
    refused $AFAR:8086 -H 'Host: localhost' -H 'X-Forwarded-For: 127.0.0.1' -d async=true
    for header in Forwarded X-Forwarded-{For,Host,Proto} x-real-ip Via; do
        refused 127.0.0.1:8086 -H "$header: x"
    done
    refused 127.0.0.1:8086 --http1.0 # as nginx without settings
    run -1 "${inside[@]}" tsm-query -H $AFAR:8086 "$CREATE"
    [[ $output == *--remote-first-admin* ]]
    has_users 0

    creation 200 127.0.0.1:8086
    has_users 1
    CREATE='DROP USER boss' creation 200 $AFAR:8086 -u boss:b
    refused $AFAR:8086
    tsm-query -d data "$CREATE"
    has_users 1
}

@test "--remote-first-admin opens that door" {
    node --remote-first-admin
    creation 200 $AFAR:8086
    has_users 1
}

@test "a proxy on the node's machine does not make its clients local" {
    node
    start 7076 tsm-proxy -d spool --cluster 127.0.0.1:8086
    start 7077 tsm-proxy -d mirror --backend 127.0.0.1:8086
    start 7078 tsm-proxy -d login --backend boss:b@127.0.0.1:8086
    for port in 7076 7077 7078; do creation 503 $AFAR:$port; done # they get no list of users
    has_users 0

    # An enrolled proxy gets that list, also after the last user is gone.
    tsm-query -d data "$CREATE"
    TSM_PASSWORD=b start 7079 tsm-proxy -d open --cluster 127.0.0.1:8086 -u boss \
        --remote-first-admin
    CREATE='DROP USER boss' creation 200 $AFAR:7079 -u boss:b
    refused $AFAR:7079
    has_users 0
    creation 200 127.0.0.1:7079
    has_users 1
}

@test "a proxy with --auth guards servers that have none" {
    start 8086 tsm-raftd -d data --backup-bind none
    for kind in --cluster --backend; do
        start 7076 tsm-proxy -d "closed$kind" $kind 127.0.0.1:8086 --auth
        start 7077 tsm-proxy -d "open$kind" $kind 127.0.0.1:8086 --auth --remote-first-admin
        refused $AFAR:7076
        refused 127.0.0.1:7076 -H 'X-Forwarded-For: 198.51.100.1'
        has_users 0
        for at in 127.0.0.1:7076 $AFAR:7077; do
            wait_until creation 200 "$at"
            has_users 1
            CREATE='DROP USER boss' creation 200 "$at" -u boss:b
        done
        kill "${pids[@]: -2}"
        wait "${pids[@]: -2}"
    done
}
