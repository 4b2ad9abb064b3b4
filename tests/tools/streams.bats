#!/usr/bin/env bats
# tests/tools/streams.bats: what comes into tsm-raftd by UDP, and what goes out to subscriptions.
# shellcheck disable=SC2016 # wait_until expands it, again and again
load ../lib/testbed
load ../lib/receiver

setup() {
    enter_test
    read -r http udp sink < <(free_ports 3)
    tsm-raftd -d data --bind "127.0.0.1:$http" --backup-bind none --udp-bind "127.0.0.1:$udp" 2>log 3>&- &
    daemon=$!
    wait_until curl -fsS "http://127.0.0.1:$http/ping"
}

teardown() {
    kill "$daemon" ${receiver:+"$receiver"} 2>/dev/null || :
    wait "$daemon" || :
    cat log
}

query() {
    tsm-query -H "http://127.0.0.1:$http" --no-header "$@"
}

@test "UDP: points are stored, and wrong ones are told" {
    printf 'm,t=a v=1 1\nm,t=b v=2 2' >"/dev/udp/127.0.0.1/$udp"
    printf 'no point\n' >"/dev/udp/127.0.0.1/$udp"
    wait_until eval '[ "$(query -b udp "SELECT count(v) FROM m")" = 1970-01-01T00:00:00Z,2 ]'
    wait_until grep -q "udp: unable to parse 'no point'" log
}

@test "subscriptions get every write, in order, with times in nanoseconds" {
    query 'CREATE DATABASE db'
    query "CREATE SUBSCRIPTION s ON db.autogen DESTINATIONS ALL 'http://127.0.0.1:$sink'"
    for i in {1..50}; do
        [ "$i" -ne 20 ] || start_receiver # the first ones wait for it
        curl -fsS "http://127.0.0.1:$http/write?db=db&precision=s" --data-binary "m,t=a\\ b v=$i,s=\"x y\" $i"
    done
    wait_until eval '[ "$(grep -c ^m received)" -eq 50 ]'
    diff <(grep ^m received) <(for i in {1..50}; do echo "m,t=a\\ b v=$i,s=\"x y\" ${i}000000000"; done)
    [ "$(grep -v ^m received | sort -u)" = '/write?db=db&rp=autogen&precision=ns' ]
    : >broken
    curl -fsS "http://127.0.0.1:$http/write?db=db" --data-binary 'm v=1 1'
    wait_until grep -q "subscription to http://127.0.0.1:$sink: .*1 write lost" log
}

@test "_internal gets the daemon's figures, as dashboards for influxd want them" {
    kill "$daemon"
    wait "$daemon"
    tsm-raftd -d data --bind "127.0.0.1:$http" --backup-bind none --monitor-interval 1s 2>>log 3>&- &
    daemon=$!
    wait_until eval '[[ $(query -b _internal "SELECT last(writeReq) FROM httpd") == *,0 ]]'
    [[ $(query 'SHOW RETENTION POLICIES ON _internal') == monitor,168h0m0s,24h0m0s,1,true ]]
    [[ $(query -b _internal 'SELECT last(HeapAlloc) FROM runtime') == *,[0-9]* ]]
}
