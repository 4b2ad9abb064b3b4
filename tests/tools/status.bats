#!/usr/bin/env bats
# tests/tools/status.bats: when tsm-cluster calls a group healthy.
# shellcheck disable=SC2154 # group.bash sets ports
bats_require_minimum_version 1.5.0

load group

# shows STATUS PATTERN
shows() {
    local status=0
    tsm-cluster -H "$(url 0)" status >table || status=$?
    [ "$status" = "$1" ] && grep -q "$2" table
}

@test "a fourth member leaves the group healthy, unless its disk is full" {
    start_group
    start 3 --join "$(raft 0)"
    wait_until shows 0 ' learner '
    run ! grep -F -e '-0.0 s' table
    crash 3
    start 3 --reserve 100%
    wait_until shows 3 ' learner .*its disk is full'
}

@test "a change exits with 75 if the server is busy or does not know the outcome" {
    python3 "$BATS_TEST_DIRNAME/subscriber.py" "${ports[0]}" server 3>&- &
    pids+=($!)
    wait_until test -e server
    for pair in 500:1 503:75 504:75; do
        echo "${pair%:*}" >server.does
        run "-${pair#*:}" tsm-cluster -H "$(url 0)" store remove "$(url 1)"
    done
}
