#!/usr/bin/env bats
# tests/tools/wait.bats: tsm-cluster wait.
# shellcheck disable=SC2034,SC2154 # the helpers use login, and set ports
bats_require_minimum_version 1.5.0
load ../lib/cluster

setup() {
    enter_test 4
}

times_out() {
    run -75 tsm-cluster -H "$(url "$2")" --timeout 1s wait "${@:3}" || return 98
    echo "$output"
    [[ $output == *"not ready in time: "*"$1"* ]]
}

# misses TEXT N OPTION…: on a busy machine the first message may be about a slow response.
misses() {
    wait_until times_out "$@"
}

@test "a group: a leader, the voters and the feature version" {
    misses "${ports[0]}" 0
    spawn_member 0
    ready 0
    misses '1 of 3 voters answer' 0 --voters 3
    for n in 1 2; do spawn_member $n --join "$(raft 0)"; done
    ready 2 --voters 3
    curl -s "$(url 2)/metrics" >metrics
    [ "$(grep -c '^tsmkit_member_voter.* 1$' metrics)" = 3 ]
    grep -x 'tsmkit_raft_level [89]' metrics
    crash 0 1 2
    spawn_member 2
    misses 'no leader' 2
}

@test "a cluster with logins: the map at nodes and at a proxy" {
    tsm-query -d node0 "CREATE DATABASE x; CREATE USER a WITH PASSWORD 'p' WITH ALL PRIVILEGES"
    login=a:p
    start_node 1 --map "$(url 0)"
    misses 'no map with this group' 1
    start_node 0 --auth --map "$(url 0)"
    TSM_PASSWORD=p launch 2 tsm-proxy -d spool --auth -u a --cluster "127.0.0.1:${ports[0]}"
    ready 2 --groups 2
    cluster place x.m 2
    curl -sSf "$(url 2)/write?db=x" -d $'m v=1\nnew v=1'
    misses '2 of 3 groups' 2 --groups 3
    misses '1 of 3 members of group 1' 2 --groups 2 --voters 3
    login=a:wrong misses 'authorization failed' 0
    run -2 tsm-cluster -H "$(url 2)" wait --voters 3
}

@test "before the first administrator, only servers that can create one are ready" {
    start_node 3 --auth
    ready 3
    stop 3
    start_group --auth --map "$(url 0),$(url 1),$(url 2)"
    ready -d node1 --voters 3
    misses '3 of 4 voters' 0 --voters 4
    misses 'the first administrator has not been created' 0 --groups 1
    TSM_PASSWORD=p launch 3 tsm-raftd -d other --backup-bind none --auth -u a --map "$(url 0)"
    misses 'the first administrator has not been created' 3
    run -75 tsm-cluster -d other --timeout 1s wait
    must 1 "CREATE USER a WITH PASSWORD 'p' WITH ALL PRIVILEGES"
    login=a:p ready 0 1 2 3 --groups 2
}
