#!/usr/bin/env bats
# tests/tools/testbed.bats: when the tests repeat a command, and what they wait for.
# shellcheck disable=SC2034,SC2154 # testbed.bash sets root
# bats file_tags=quick
bats_require_minimum_version 1.5.0
load ../lib/servers

# in_turn WORD…: the n-th call prints the n-th word.
in_turn() {
    echo >>calls
    echo "${@:$(wc -l <calls):1}"
}

exits() {
    return "$(in_turn "$@")"
}

responds() {
    acknowledged "$(in_turn "$@")"
}

was_called() {
    [ "$(wc -l <calls)" = "$1" ] && rm calls
}

@test "retry repeats only after status 75, and returns the next other status" {
    for last in 0 1 2 3 5 137; do
        run "-$last" retry exits 75 75 "$last" 0
        was_called 3
    done
}

@test "retry gives up at the deadline" {
    TEST_PATIENCE=0 run -1 retry exits 75 0
    [ "$output" = 'waited in vain for: exits 75 0' ]
    was_called 1
}

@test "a write is repeated only after 503, 504 or a lost connection" {
    for repeat in retry wait_until; do
        "$repeat" responds 000 503 504 204
        was_called 4
        for code in 200 400 409 500 502; do
            run ! "$repeat" responds "$code" 204
            was_called 1
        done
    done
}

@test "retry() in Python repeats only after status 75" {
    PYTHONPATH=$root/tests/lib python3 -B -c '
from testbed import retry
for last in 0, 1, -9:
    assert retry(iter((75, 75, last, 2)).__next__, "a command", status=int) == last'
}

@test "leader follows a handover, and all_applied waits for a member that lags" {
    take_ports 4
    node_options=("$FIXED_LEADER")
    start_group
    [ "$(leader 2)" = 0 ]
    retry tsm-cluster -d node0 lead "$(raft 1)"
    [ "$(leader 2)" = 1 ]
    stop 2
    retry tsm-query -d node1 'CREATE DATABASE late'
    spawn_member 2 --raft-bind "$(raft 3)" # no entry reaches it there
    wait_until group_status 2 .committed
    all_applied 0 1
    TEST_PATIENCE=1 run -1 all_applied
    stop 2
    spawn_member 2
    all_applied
    curl -s "$(url 2)/query?q=SHOW+DATABASES" | grep '"late"'
    crash 1
    TEST_PATIENCE=0 run -1 leader 2
}
