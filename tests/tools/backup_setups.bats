#!/usr/bin/env bats
# tests/tools/backup_setups.bats: backups through a load balancer, on full disks, and with a limit.
# shellcheck disable=SC2016,SC2030,SC2031,SC2154,SC2317 # each test has its own pids
bats_require_minimum_version 1.5.0

load group

# load_weeks N KB: N shards in node0 that cannot be compressed.
load_weeks() {
    head -c $(($1 * $2 * 750)) /dev/urandom | base64 -w 1000 |
        awk -v n="$1" '{ printf "m s=\"%s\" %d\n", $0, NR % n * 604800 + NR }' |
        tsm-ingest -q -d node0 -b x --precision s
}

# on_disk FUNCTION ARGUMENT…: node0 is on `disk`. `view` is a second mount, which forces copies.
on_disk() {
    mkdir disk view other
    { declare -p ports && declare -f; } >functions
    for how in -m -rm; do
        unshare "$how" mount -t tmpfs none disk 2>/dev/null || continue
        unshare "$how" bash -ec '. ./functions; trap "echo \$BASH_COMMAND; teardown" EXIT
            mount -t tmpfs -o size=100M none disk; mount --bind disk view
            mkdir disk/node0 disk/pool; ln -s disk/node0 .; $0 "$@"' "$@"
        return
    done
    skip "mounting is not allowed here"
}

leave_kb() {
    rm -f disk/ballast
    fallocate -l $(($(stat -f -c '%a * %S' disk) - $1 * 1024)) disk/ballast
}

# fails STATUS TEXT COMMAND…
fails() {
    local status=0
    "${@:3}" 2>said || status=$?
    cat said
    [ "$status" -eq "$1" ] && grep -q "$2" said
}

# In each try, the first file fits.
spare_the_reserve() {
    load_weeks 4 1000
    leave_kb 7500
    fails 1 'take the reserve' tsm-cluster -d node0 backup view/saved
    rm disk/ballast
    start_node 0 --reserve 16M "$@"
    tsm-cluster -d node0 backup first
    leave_kb 20000
    fails 1 'take the reserve' tsm-cluster -d node0 backup view/saved
    fails 1 'take the reserve' tsm-cluster -H "$(url 0)" backup disk/far
    fails 1 'take the reserve' tsm-cluster -H "$(url 0)" backup --keep-last 2 disk/new/nightly
    fails 1 'take the reserve' tsm-ship -d node0 --to "file://$PWD/disk/pool" --backup n
    [ -z "$(find disk/{saved,far,new,pool} -size +100k)" ]
    write_point 0 1
    leave_kb 9000
    tsm-cluster -d node0 backup disk/links
    mount -t tmpfs -o size=5M none other
    tsm-cluster -H "$(url 0)" backup other/fits
    fails 1 'No space left' tsm-cluster -H "$(url 0)" backup other/full
    rm disk/ballast
    tsm-cluster -d node0 backup view/saved
    tsm-cluster -H "$(url 0)" backup disk/far
    tsm-inspect verify disk/{saved,far,links} other/fits
}

@test "a backup leaves the reserve of the data's disk, and of no other" {
    on_disk spare_the_reserve
}

@test "the same for a cluster" {
    on_disk spare_the_reserve --map "$(url 0)"
}

fill_the_disk() {
    load_weeks 1 1
    start_node 0
    write_point 0 1
    cat /dev/zero >disk/ballast || true
    fails 75 'no room on the disk' tsm-cluster -d node0 --timeout 60s backup saved
    rm disk/ballast
    retry tsm-cluster -d node0 backup saved
    [ "$(tsm-inspect export saved | wc -l)" -eq 2 ]
    cat /dev/zero >disk/ballast || true
    fails 75 'no room on the disk' tsm-cluster -H "$(url 0)" --timeout 60s backup saved
    rm disk/ballast
}

@test "a backup ends with a message if the daemon has no room to flush" {
    on_disk fill_the_disk
}

@test "a backup works through a balancer of requests or connections, and releases its copy" {
    start_group
    ask_all 0 'CREATE DATABASE x'
    for time in 1 1000000000000000; do write_point 0 $time; done
    members=$(for n in 0 1 2; do echo "$(url $n) "; done | sed 's/.*://')
    n=3
    for mode in request connection; do
        front=$(url $((n++)))
        # shellcheck disable=SC2086 # three ports
        python3 "$BATS_TEST_DIRNAME/balancer.py" $mode "${front##*:}" $members 3>&- &
        pids+=($!)
        wait_until curl -sf "$front/ping"
        for _ in 1 2; do tsm-cluster -H "$front" backup $mode; done
        [ "$(tsm-inspect export $mode | wc -l)" -eq 2 ]
        [ -z "$(find node?/raft -name 'copy-*')" ]
    done
}

@test "--io-limit slows each kind of backup" {
    takes_a_second() {
        local began=${EPOCHREALTIME/[.,]/}
        "$@" --io-limit 80K 2>said
        ((${EPOCHREALTIME/[.,]/} - began > 1000000))
        run -1 grep io-limit said
    }
    load_weeks 1 100
    cc -shared -fPIC -o odd_disk.so "$BATS_TEST_DIRNAME/odd_disk.c"
    for _ in 1 2; do
        takes_a_second env LD_PRELOAD="$PWD/odd_disk.so" NO_LINKS=1 \
            ASAN_OPTIONS="${ASAN_OPTIONS-}:verify_asan_link_order=0" \
            tsm-cluster -d node0 backup --keep-last 1 nightly
    done
    cp -a node0 node1
    start_node 0
    start_node 1 --map "$(url 1)"
    for n in 0 1; do takes_a_second tsm-cluster -H "$(url $n)" backup far$n; done
    tsm-inspect verify nightly/* far?
}
