#!/usr/bin/env bats
# tests/tools/election.bats: tsm-raftd --election-timeout.
# shellcheck disable=SC2154 # testbed.bash sets pids
bats_require_minimum_version 1.5.0
load ../lib/servers
load ../lib/http

@test "with a long election timeout a leader outlasts a pause, and is replaced when it dies" {
    take_ports 3
    start_group --election-timeout 10s
    must 0 'CREATE DATABASE x'
    term=$(group_status 1 .term)
    kill -STOP "${pids[0]}"
    sleep 3 # by default an election begins within 2 s
    kill -CONT "${pids[0]}"
    retry put 204 1 '' 'm v=1 1'
    [[ $(leader 1) == 0 && $(group_status 1 .term) == "$term" ]]
    crash 0
    retry put 204 1 '' 'm v=2 2'
    wait_until holds 2 m '1 2'
}

@test "an election timeout outside its range is refused" {
    for time in 0s 999ms 11s; do
        run -2 timeout 90 tsm-raftd -d data --bind none --election-timeout $time
        [[ $output == *election-timeout*1s*10s* && ! -e data ]]
    done
}
