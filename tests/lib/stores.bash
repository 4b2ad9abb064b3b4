# tests/lib/stores.bash: how tests in bats start stores, and the node that looks after them.
# shellcheck shell=bash disable=SC2034,SC2154

# start_small N SIZE: store N on a disk of this size.
start_small() {
    local how
    mkdir -p "s$1"
    for how in "unshare -m --propagation private" "unshare -rm --propagation private"; do
        if $how mount -t tmpfs none "s$1" 2>/dev/null; then
            $how bash -c "mount -t tmpfs -o size=$2 none s$1 &&
                exec tsm-raftd --role store -d s$1 --reserve 0 --bind 127.0.0.1:${ports[$1]}" >>"s$1.log" 2>&1 3>&- &
            pids[$1]=$!
            wait_until curl -sf -o /dev/null "$(url "$1")/ping"
            return
        fi
    done
    skip "mounting is not allowed here"
}

# start_daemon: a group of one, which looks after the stores.
start_daemon() {
    tsm-raftd -d data --bind "127.0.0.1:${ports[10]}" --backup-bind none --store-timeout 1s >>daemon.log 2>&1 3>&- &
    pids[10]=$!
    wait_until curl -sf -o /dev/null "$(url 10)/ping"
}
