#!/usr/bin/env bats
# tests/tools/wrong_clocks.bats: what is stored, deleted and answered while a server's clock is off.
# shellcheck disable=SC2034,SC2154,SC2317
bats_require_minimum_version 1.5.0

load group
load ../lib/influxd

YEAR=31536000

# set_clock N SECONDS: the clock of server N is so far ahead.
set_clock() {
    echo "$2" >next
    mv next "offset$1"
}

# clocked N COMMAND…: starts server N with a clock that can be set.
clocked() {
    [ -z "${SANITIZER-}" ] || skip "a sanitizer wants to be loaded first"
    [ -e clock.so ] || cc -shared -fPIC -o clock.so "$root/tests/tools/clock.c"
    CLOCK_OFFSET=$PWD/offset$1 LD_PRELOAD=$PWD/clock.so "${@:2}"
}

make_database() {
    must "$1" 'CREATE DATABASE x WITH DURATION 7d FUTURE LIMIT 1h PAST LIMIT 2d'
}

# A group of three, in which member 0 leads.
clocked_group() {
    local n join=()
    for n in 0 1 2; do
        clocked $n spawn_member $n "$FIXED_LEADER" "${join[@]}"
        join=(--join "$(raft 0)")
    done
    formed
    make_database 0
}

# untimed N PARAMETERS MEASUREMENT VALUE…: a write for each value, without a timestamp.
untimed() {
    local v
    for v in "${@:4}"; do
        retry gives 204 "$1" "write?db=x&$2" --data-binary "$3 v=$v" || return
    done
}

# recent N MEASUREMENT VALUES: these are the last five minutes, for that server and really.
recent() {
    holds "$1" "$2 WHERE time > now() - 5m AND time <= now()" "$3" &&
        holds "$1" "$2 WHERE time > $((EPOCHSECONDS - 300))s AND time < $((EPOCHSECONDS + 1))s" "$3"
}

@test "from the moment at which the leader's clock jumps, a group goes by the majority's" {
    clocked_group
    for jump in $YEAR -$YEAR 259200; do
        retry cluster lead "$(raft 0)"
        set_clock 0 "$jump"
        for n in 0 1; do
            retry put 204 $n '' "m v=$n $((EPOCHSECONDS - 10 + n * 5))"
            untimed $n '' u $n
            retry put 400 $n '' 'm v=9 1'
            retry put 400 $n '' "m v=9 $((EPOCHSECONDS + YEAR))"
        done
        retry must 1 'DELETE FROM m WHERE time < now() - 1h'
        retry must 1 'SELECT v INTO c FROM m'
        for n in 0 1; do
            for m in m u c; do
                retry recent $n $m '0 1'
            done
        done
        retry must 0 'DELETE WHERE time > now() - 1h'
        holds 1 m,u,c ''
        set_clock 0 0
        wait_until status_is 1 0
    done
}

@test "a listener of a member with a wrong clock gives points the majority's time" {
    clocked_group
    stop 2
    set_clock 2 -$YEAR
    clocked 2 spawn_member 2 "$FIXED_LEADER" --graphite-bind "127.0.0.1:${ports[5]}" \
        --graphite-database x
    wait_until must 2 'SHOW MEASUREMENTS'
    echo 'g 1' >"/dev/tcp/127.0.0.1/${ports[5]}"
    stored() { must 0 'SELECT value FROM g WHERE time > now() - 5m' && grep values body; }
    wait_until stored
}

@test "the last report of a stopped member confirms a clock, and else the time is disputed" {
    clocked_group
    stop 2
    set_clock 0 $YEAR
    untimed 0 '' u 1
    recent 0 u 1
    set_clock 1 -$YEAR
    for n in 0 1; do
        is_refused() { gives 503 "$n" 'write?db=x' --data-binary 'probe v=1' || return 1; }
        wait_until is_refused
        gives 503 $n 'write?db=x' --data-binary 'u v=2'
        grep 'give each point a timestamp' body
        put 204 $n '' "m v=$n $((EPOCHSECONDS - 10 + n * 5))"
        put 400 $n '' 'm v=9 1'
        put 400 $n '' "m v=9 $((EPOCHSECONDS + 2 * YEAR))"
        gives 503 $n 'query?db=x' --data-urlencode 'q=DELETE WHERE time < now() - 1h'
        must $n "DELETE FROM m WHERE time < $((EPOCHSECONDS - 3600))s"
    done
    set_clock 0 0
    set_clock 1 0
    spawn_member 2 "$FIXED_LEADER" # it decides alike from the log
    wait_until recent 2 m '0 1'
    recent 2 u 1
}

@test "a proxy's spool is delivered to a leader whose clock has jumped" {
    clocked_group
    start_proxy 3
    ready 3
    set_clock 0 $YEAR
    put 204 3 consistency=any "m v=1 $((EPOCHSECONDS - 1))"
    wait_until recent 3 m 1
    run ! grep -r . node3 --include rejects.lp
}

@test "after a jump ahead a single node takes points of both times, and deletes nothing by now()" {
    clocked 0 start_node 0 --map "$(url 0)"
    ready 0 --groups 1
    start_proxy 1
    make_database 0
    wait_until test -e node0/clock
    set_clock 0 $YEAR
    put 204 0 '' "m v=1 $EPOCHSECONDS" "m v=2 $((EPOCHSECONDS + YEAR - 10))"
    put 400 0 '' 'm v=9 1'
    put 400 0 '' "m v=9 $((EPOCHSECONDS + YEAR + 7200))"
    untimed 0 '' m 3
    holds 0 'm WHERE time > now() - 5m AND time <= now()' '2 3'
    crash 0 # the log is replayed
    clocked 0 start_node 0 --map "$(url 0)"
    ready 0 1
    put 204 0 '' "m v=0 $((EPOCHSECONDS - 600))"
    for end in 'now() - 1h' "date_trunc('day', now())"; do
        gives 503 0 'query?db=x' --data-urlencode "q=DELETE FROM m WHERE time < $end"
        grep 'write a date in the place of now()' body
    done
    run ! must 1 'DELETE FROM m WHERE time < now() - 1h'
    holds 0 m '0 1 2 3'
    must 0 "DELETE FROM m WHERE time < $((EPOCHSECONDS - 500))s"
    holds 0 m '1 2 3'
    rm node0/clock
    wait_until must 0 'DELETE FROM m WHERE time < now() - 1h'
    holds 0 m '2 3'
    put 400 0 '' "m v=9 $EPOCHSECONDS"
}

# The proxy is number 2.
proxy_keeps_time() {
    untimed 2 '' "$1" 1 2 3
    put 204 2 consistency=any "$1 v=0 $((EPOCHSECONDS - 100))"
    must 2 "DELETE FROM $1 WHERE time < now() - 1h"
    must 2 "SELECT v INTO copy_$1 FROM $1 WHERE time > now() - 5m"
    recent 2 "$1" '0 1 2 3'
    recent 2 "copy_$1" '0 1 2 3'
}

@test "a proxy has the cluster's time from its start, after a jump, and while it is cut off" {
    start_cluster
    make_database 0
    cluster place x.b 2
    ready 2
    wait_until test -e node2/clock
    stop 2
    rm node2/clock # as after a restart of the machine
    set_clock 2 $YEAR
    clocked 2 start_proxy 2
    proxy_keeps_time a
    put 400 2 consistency=any "a v=9 $((EPOCHSECONDS + YEAR))"
    set_clock 2 -$YEAR
    proxy_keeps_time b
    for v in {1..10}; do
        untimed $((v % 2 * 2)) '' c "$v"
        recent $((2 - v % 2 * 2)) c "$(seq -s ' ' "$v")"
    done
    stop 1
    stop 0
    untimed 2 consistency=any a 4
    crash 2
    set_clock 2 600
    clocked 2 start_proxy 2
    untimed 2 consistency=any a 5
    stop 2
    rm node2/clock
    set_clock 2 $YEAR
    clocked 2 start_proxy 2
    put 503 2 consistency=any "a v=9 $EPOCHSECONDS"
    grep "needs its servers' time" body
    start_node 0 --map "$(url 0)"
    start_node 1 --map "$(url 0)"
    wait_until recent 2 a '0 1 2 3 4 5'
}

@test "a proxy of mirrors has their time, but does not follow one that differs from the others" {
    clocked 0 start_node 0
    start_node 1
    set_clock 2 $YEAR
    clocked 2 launch 2 tsm-proxy -d node2 --backend "$(url 0)" --backend "$(url 1)"
    make_database 2
    proxy_keeps_time a
    set_clock 2 0
    set_clock 0 -600
    must 2 'CREATE DATABASE y' # both tell their time
    untimed 2 '' b 1
    wait_until recent 1 b 1
}

@test "a proxy takes the time of an influxd from its Date" {
    port=${ports[1]} http=${ports[0]}
    start_influxd
    set_clock 2 -$YEAR
    clocked 2 launch 2 tsm-proxy -d node2 --backend "$(url 0)"
    must 2 'CREATE DATABASE x WITH DURATION 7d'
    proxy_keeps_time a
}

# blames N TEXT: the status of server N finds fault with this clock, and with no other.
blames() {
    tsm-cluster -H "$(url "$1")" status >table 2>&1 && return 1
    [ "$(grep -o 'the clock of [a-z]* [a-z0-9]*' table | sort -u)" = "the clock of $2" ]
}

# Groups 1 and 2 are nodes 0 and 1, whose clocks can be set. Group 2 has x.m. The proxy is number 2.
clocked_cluster() {
    node_options=(--retention-interval 1s)
    clocked 0 start_node 0 --map "$(url 0)"
    ready 0
    clocked 1 start_node 1 --map "$(url 0)"
    start_proxy 2
    ready 1 0 2 --groups 2
    make_database 0
    cluster place x.m 2
}

@test "a data group with a wrong clock rejects, deletes and expires nothing by it" {
    set_clock 1 $YEAR
    clocked_cluster
    put 204 2 '' "m v=1 $((EPOCHSECONDS - 100))"
    untimed 2 '' m 2
    gives 503 1 'write?db=x' --data-binary 'm v=9'
    run ! must 2 'DELETE FROM m WHERE time < now() - 1h'
    grep 'write a date in the place of now()' body
    for n in 0 1 2; do
        wait_until blames $n 'group 2'
        recent $n m '1 2'
    done
    stop 0
    stop 1
    clocked 1 start_node 1 --map "$(url 0)" # nobody tells it the time
    retry put 204 2 '' "m v=3 $((EPOCHSECONDS + 30))"
    start_node 0 --map "$(url 0)"
    ready 0 1
    put 204 1 '' "m v=4 $((EPOCHSECONDS + 60))"
    sleep 3 # for the check of retention
    holds 2 m '1 2 3 4'
    set_clock 1 -$YEAR
    wait_until blames 2 'group 2'
    put 204 2 '' "m v=5 $((EPOCHSECONDS + 120))"
    set_clock 1 0
    wait_until cluster status
    rm node1/clock
    wait_until must 2 'DELETE FROM m WHERE time < now() - 1m'
    holds 2 m '2 3 4 5'
    put 400 1 '' "m v=9 $((EPOCHSECONDS - 3 * 86400))"
}

@test "a metadata group with a wrong clock is named, and lets nothing expire in other groups" {
    set_clock 0 $YEAR
    clocked_cluster
    put 204 1 '' "m v=1 $EPOCHSECONDS"
    run ! must 2 'DELETE FROM m WHERE time < now() - 1h'
    wait_until blames 2 'group 1'
    sleep 2 # for the check of retention
    holds 1 m 1
}
