# tests/lib/loads.bash: how tests in bats start a tsm-ingest that keeps running.
# shellcheck shell=bash disable=SC2034,SC2154

# Starts an ingest that reads the pipe open as descriptor 7, and waits until it has the lock. Sets held.
start_held() {
    mkfifo pipe
    tsm-ingest -b db "$@" <pipe >out 2>err 7>&- &
    held=$!
    exec 7>pipe
    wait_until test -s data/lock
}

# start_load: tsm-ingest reads descriptor 5.
start_load() {
    mkfifo pipe
    tsm-ingest -q -d node0 -b x <pipe 2>log0 3>&- &
    pids[0]=$!
    exec 5>pipe
}
