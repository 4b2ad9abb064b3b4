#!/usr/bin/env bats
# tests/tools/placement.bats: new measurements, the types of split ones, their list, and the status.
# shellcheck disable=SC2034,SC2154 # nodes.bash uses pids, and sets old
bats_require_minimum_version 1.5.0

load nodes

# health N TEXT
health() {
    gives 200 "$1" health && grep -q "$2" body
}

# listed FILTER: applies it to the array of all rows.
listed() {
    cluster measurements -f json | jq -sc "$1"
}

# hosts FIELDS TIME: a point of x.s for each of 12 hosts, which both groups share.
hosts() {
    seq -f "s,host=h%.0f $1 $2" 12
}

split() {
    two_groups
    must 1 'SHOW RETENTION POLICIES'
    [ -z "$(cluster place x.s --by host 2>&1)" ]
    put 204 2 '' "$(hosts other=1 1)"
    [ "$(listed 'map(select(.bytes + .unflushed > 0).group)')" = '[1,2]' ]
}

@test "a dead group gets no new measurements, and status, health and the list name it" {
    two_groups
    put 204 2 '' 'm v=1 1'
    wait_until cluster status
    stop 1 KILL
    wait_until health 0 '"group 2 is not ready'
    wait_until health 2 'group 2 is not ready'
    run -3 cluster status
    [[ $output == *"group 2 is not ready"*degraded ]]
    put 204 2 '' "$(seq -f 'new%.0f v=1 1' 8)"
    run -3 cluster measurements
    [[ $output == *"no sizes of group 2"* && $output == *"-  x.m"* ]]
    start_node 1 --map "$(url 0)"
    wait_until cluster status
    wait_until health 2 'ready for queries and writes'
    wait_until tsm-cluster -H "$(url 2)" status
}

@test "a point reaches its group however its line is written" {
    split
    local n
    for n in 0 1 2; do
        put 204 "$n" '' "$(seq -f "s,host=h%.0f,arch=x v=1 $n" 12)" "a\\=b v=$n $n"
    done
    must 2 'SELECT count(v) FROM s'
    grep -F ',36]' body
    holds 2 '"a=b"' '0 1 2'
}

@test "OFFSET without LIMIT gives all other rows of a split measurement" {
    split
    must 2 'SELECT other FROM s OFFSET 1'
    [ "$(jq '.results[0].series[0].values | length' body)" = 11 ]
}

@test "LIMIT keeps the order of a split measurement's rows that tie in value and time" {
    local all='SELECT a, host FROM s ORDER BY a DESC' limit
    split
    for time in 1 2 3 4 5 6; do
        put 204 2 '' "$(seq 12 | awk -v t="$time" '{print "s,host=h" $1, "a=" $1 * t % 7 % 3, t}')"
    done
    must 2 "$all"
    jq -c '.results[0].series[0].values[]' body >whole
    for limit in 1 2 3 5 8 13 21 34; do
        must 2 "$all LIMIT $limit"
        jq -c '.results[0].series[0].values[]' body | diff - <(head -n "$limit" whole)
    done
}

@test "a full disk shows in the status of each group" {
    two_groups
    stop 1
    start_node 1 --map "$(url 0)" --reserve 100%
    health 1 'no room on the disk'
    run -3 tsm-cluster -H "$(url 1)" status
    wait_until health 0 '"group 2 is not ready.*no room'
    wait_until health 2 'group 2 is not ready.*no room'
    run -3 cluster status
    put 204 2 '' "$(seq -f 'new%.0f v=1 1' 8)"
}

@test "a group with a database of its own blocks nothing, and the list shows its points" {
    start_node 1
    must 1 'CREATE DATABASE older'
    db=older put 204 1 '' 'a\ b v=1 1'
    stop 1
    two_groups
    put 204 2 '' 'm v=1,w=1 1'
    put 204 2 '' 'fresh v=1 1'
    [ "$(listed 'map(select(.database == "older") | [.group, .measurement, .parts, .bytes > 0])')" \
        = '[[2,"a b",0,true]]' ]
    [ "$(listed 'map(select(.measurement == "m") | [.group, .parts, .bytes + .unflushed > 0])')" \
        = '[[2,64,true]]' ]
}

@test "a large map has its new placements at every node, and after a kill" {
    two_groups
    put 204 2 '' "$(seq -f 'a%.0f v=1 1' 2000)"
    for i in 1 2 3 4 5 6; do
        put 204 $((i % 3)) '' "b$i v=$i 1"
        holds $(((i + 1) % 3)) "b$i" "$i"
    done
    listed 'map([.group, .measurement])' >before
    [ "$(jq length before)" = 2007 ]
    crash 0 1 2
    start_node 0 --map "$(url 0)"
    start_node 1 --map "$(url 0)"
    start_proxy 2
    wait_until holds 2 /^b/ '1 2 3 4 5 6'
    listed 'map([.group, .measurement])' | cmp - before
}

@test "a split measurement refuses a conflicting type as one server does" {
    split
    start_node 3
    must 3 'CREATE DATABASE x'
    put 204 3 '' "$(hosts other=1 1)"
    both() {
        put "$1" 3 '' "${@:2}"
        mv body expected
        put "$1" 2 '' "${@:2}"
        cmp body expected
    }
    both 204 's,host=h1 v=1.5 1'
    both 400 "$(hosts 'v="x"' 2)"
    both 400 "$(hosts 'a=1,v=1i' 2)"
    both 204 "$(hosts 'a=true' 2)"
    both 204 "$(hosts 'v="next week"' 700000)"
    for i in 1 2 3 4 5 6; do
        both 400 "s,host=h$i w$i=1i 3" "$(hosts "w$i=true" 4)"
    done
    must 3 'SELECT * FROM s GROUP BY *'
    mv body expected
    must 2 'SELECT * FROM s GROUP BY *'
    cmp body expected
    must 3 'DROP MEASUREMENT s'
    must 0 'DROP MEASUREMENT s'
    both 204 's,host=h2 v=true,other=true 1'
    both 400 "$(hosts other=1 1)"
    gives 400 0 cluster/types --data-binary $'\x7fcut'
}

@test "of two types that come at the same time, one wins" {
    split
    local writers=() values=(1 true)
    for i in {1..12}; do
        curl -sS -o /dev/null -w '%{http_code}\n' "$(url 2)/write?db=x" \
            -d "s,host=h$i v=${values[i % 2]} 1" >"code$i" 3>&- &
        writers+=($!)
    done
    wait "${writers[@]}"
    [ "$(sort code* | uniq -c | xargs)" = '6 204 6 400' ]
    must 2 'SELECT count(v) FROM s'
    grep -F ',6]' body
}

@test "a type that was stored outside of the cluster fails the query" {
    split
    put 204 2 '' "$(hosts v=1 -700000)"
    stop 1 KILL
    put 504 2 '' "$(hosts v=1 1)" || grep -F 'group 2' body
    run ! grep -F 'no points were stored' body
    for i in {1..12}; do
        put 204 2 '' "s,host=h$i v=1 1" || other=h$i
    done
    start_node 1 --map none
    put 204 1 '' "s,host=$other v=\"x\" 2"
    stop 1
    start_node 1 --map "$(url 0)"
    wait_until fails 2 'SELECT * FROM s' 'type float in one group and type string in another'
    fails 2 'SELECT count(v) FROM (SELECT v FROM s)' 'field type conflict'
    fails 0 'SELECT count(v) FROM s' 'field type conflict'
    must 2 'SELECT other FROM s; SELECT v::string FROM s'
    grep -F '"x"]' body
}

@test "the list shows a move until it is finished" {
    two_groups
    put 204 2 '' "$(awk 'BEGIN {srand(1); for (i = 0; i < 50000; i++) print "m v=" rand(), i}')"
    moves() {
        [ "$(listed 'map([.group, .parts, .to])')" = "$1" ]
    }
    tsm-cluster -H "$(url 0)" move x.m 1 --io-limit 1K 3>&- &
    pids[3]=$!
    wait_until moves '[[1,0,1],[2,64,1]]'
    stop 3 KILL
    cluster measurements | grep -F 'x.m  (unfinished move to group 1)'
    cluster move x.m 1
    wait_until moves '[[1,64,null]]'
}

@test "the list of measurements sends no control characters to a terminal" {
    two_groups
    put 204 2 '' $'a\033[5m v=1 1'
    shown() {
        script -qec "tsm-cluster -H $(url 0) measurements" /dev/null </dev/null |
            grep -F 'x.a\x1b[5m'
    }
    wait_until shown
}

@test "both groups compute expressions in aggregates" {
    split
    put 204 2 '' "$(hosts v=-1 2)" "$(hosts v=3 4)"
    holds 2 "(SELECT sum(least(v, 2) * (host != 'h1')) AS v FROM s WHERE greatest(v, 0) < 9)" 11
    holds 2 '(SELECT time_weighted_mean(v > 0) AS v FROM s WHERE time >= 3s AND time < 7s)' 0.75
    put 204 2 '' "$(hosts u=1u 6)"
    holds 2 '(SELECT mean((u - 4) / 4) AS v FROM s)' -0.75
}

@test "round() with digits chooses rows in both groups" {
    split
    put 204 2 '' "$(hosts v=1.26 2)" "$(hosts v=1.24 3)"
    must 2 'SELECT count(v) FROM s WHERE round(v, 1) IN (1.3, 7)'
    grep -F ',12]' body
}

@test "a proxy passes /health while a spooled new field waits for a dead group" {
    split
    stop 1 KILL
    wait_until health 2 'group 2 is not ready'
    put 204 2 consistency=any "$(hosts added=1 2)"
    wait_until grep -q 'does not answer.*cannot agree on a field type' log2
    wait_until grep -q "${ports[1]}/ does not answer" log2
    health 2 'group 2 is not ready'
}

@test "an idle proxy fails /health when all groups are dead" {
    two_groups
    crash 0 1
    wait_until gives 503 2 health
    run -75 tsm-cluster -H "$(url 2)" status
    start_node 1 --map "$(url 0)"
    wait_until gives 200 2 health
}
