#!/usr/bin/env bats
# tests/tools/testbed.bats: when the tests repeat a command that changes something.
# shellcheck disable=SC2154 # testbed.bash sets root
# bats file_tags=quick
bats_require_minimum_version 1.5.0
load ../lib/testbed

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
