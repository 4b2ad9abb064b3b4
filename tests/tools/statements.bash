# tests/tools/statements.bash: servers and a set clock, for tests of docs/extensions.md.
# shellcheck shell=bash disable=SC2154

load ../lib/cluster
load rows

setup() {
    enter_test 3
}

# at DATE COMMAND…: its clock begins at that date.
at() {
    echo $(($(date -ud "$1" +%s) - EPOCHSECONDS)) >offset
    CLOCK_OFFSET=$PWD/offset LD_PRELOAD=$PWD/clock.so "${@:2}"
}

need_clock() {
    [ -z "${SANITIZER-}" ] || skip "the clock is preloaded"
    cc -shared -fPIC -o clock.so "$root/tests/tools/clock.c" || skip "no compiler"
}

cron() {
    at "$1" tsm-query -d data --run-continuous-queries
}

daemon() {
    launch 0 tsm-raftd -d data --backup-bind none "$@"
}
