# tests/lib/any_port.bash: how tests in bats start a server on a port that it chooses.
# shellcheck shell=bash disable=SC2034,SC2154

# start_logged LOG COMMAND…: sets pid and url when the server is ready.
start_logged() {
    : >"$1"
    "${@:2}" --bind 127.0.0.1:0 2>>"$1" 3>&- &
    pid=$!
    pids+=("$pid")
    wait_until ready_or_gone "$1"
    grep -q 'ready on' "$1" || { cat "$1"; return 1; }
    url=http://$(sed -n 's/.*ready on \([0-9.:]*\).*/\1/p' "$1")
}

ready_or_gone() {
    grep -q 'ready on' "${1:-log}" || ! kill -0 "$pid" 2>/dev/null
}

# start_daemon OPTION…: on the directory `data`.
start_daemon() {
    start_logged log tsm-raftd -d data "$@"
}

# A load has the directory until end_load, and a daemon waits for it.
start_beside_load() {
    mkfifo input
    tsm-ingest -q -d data -b db <input 3>&- &
    loader=$!
    exec 8>input
    echo 'm f=1 1000' >&8
    wait_until grep -qs tsm-ingest data/lock
    tsm-raftd -d data --bind 127.0.0.1:0 2>log 3>&- 8>&- &
    pid=$!
    wait_until grep -q "held by tsm-ingest, process $loader; waiting" log
}
