# tests/tools/statements.bash: servers and a set clock, for tests of docs/extensions.md.
# shellcheck shell=bash disable=SC2154

load group
load rows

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

# cluster [PROGRAMS]: servers 0 and 1 are two groups, and 2 is their proxy. PROGRAMS are those of 1.
cluster() {
    local options=(--backup-bind none --continuous-interval 100ms --map "$(url 0)")
    launch 0 tsm-raftd -d node0 "${options[@]}"
    ready 0
    launch 1 "${1:-$BUILD}/tsm-raftd" -d node1 "${options[@]}"
    launch 2 tsm-proxy -d spool --cluster "$(url 0)"
    ready 0 1 2 --groups 2
}
