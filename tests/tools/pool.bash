# tests/tools/pool.bash: for the tests of backups and of evicted files: data, a daemon, comparisons.
# shellcheck shell=bash
# shellcheck disable=SC2034,SC2154 # the tests use odd; prepare sets http, relay and root

load ../lib/s3_store

setup() {
    prepare
    elsewhere=
}

teardown() {
    end_all
    rm -rf "$elsewhere"
}

# weeks FIRST N [MEASUREMENT] [DATABASE]: a shard with 6,000 points for each week.
weeks() {
    awk -v from="$1" -v n="$2" -v name="${3:-m}" 'BEGIN {
        for (w = from; w < from + n; w++) for (i = 0; i < 6000; i++)
            printf "%s,host=h%d x=%.16f %d000000000\n", name, i % 3, sin(w + i * i),
                1600041600 + w * 604800 + i * 100
    }' | tsm-ingest -q -d data -b "${4:-db}"
}

# All points of a directory, as read without a cache.
points() {
    rm -rf "$1/cache" .cache tsm-data
    tsm-inspect export --header "$1" >exported || echo "export failed"
    grep -v '^#' exported | sort
}

# Two weeks in the folder pool; their points are in the file `all`.
evicted() {
    weeks 0 2
    points data >all
    [ "$(wc -l <all)" -eq 12000 ]
    "${1:-folder}" -d data --evict
    [ "$(tails data)" -eq 2 ]
}

has_all() {
    points "$1" | cmp - "${2:-all}"
}

tails() {
    find -L "$1" -name '*.tail' | wc -l
}

whole_files() {
    find "$1" -name '*.tsm' | wc -l
}

# flip FILE OFFSET: changes one bit; a negative offset counts from the end. Other hard links stay.
flip() {
    python3 - "$@" <<'END'
import os, sys
data = bytearray(open(sys.argv[1], "rb").read())
data[int(sys.argv[2])] ^= 1
os.unlink(sys.argv[1])
open(sys.argv[1], "wb").write(data)
END
}

# serve OPTION…: a daemon on ./data. influxd backup reaches it at the port $relay.
serve() {
    "$BUILD/tsm-raftd" -d data --bind "127.0.0.1:$http" \
        --backup-bind "127.0.0.1:$relay" "$@" 2>>log 3>&- &
    daemon=$!
    pids+=("$daemon")
    wait_until curl -sf --unix-socket data/raftd.sock http://localhost/ping
}

stop_daemon() {
    kill "$daemon"
    wait "$daemon"
}

# Builds odd_disk.so, with the disks of odd_disk.c.
need_odd_disk() {
    cc -shared -fPIC -o odd_disk.so "$root/tests/tools/odd_disk.c"
    export ASAN_OPTIONS=${ASAN_OPTIONS-}:verify_asan_link_order=0
    odd=(env "LD_PRELOAD=$PWD/odd_disk.so")
}

# on TIME COMMAND…: runs the command with the clock at that time, in UTC or as @SECONDS.
on() {
    [ -e clock.so ] || cc -shared -fPIC -o clock.so "$root/tests/tools/clock.c"
    local seconds=${1#@}
    [[ $1 == @* ]] || seconds=$(date -ud "$1" +%s)
    echo $((seconds - EPOCHSECONDS)) >offset
    ASAN_OPTIONS=${ASAN_OPTIONS-}:verify_asan_link_order=0 CLOCK_OFFSET=$PWD/offset \
        LD_PRELOAD=$PWD/clock.so "${@:2}"
}

second() {
    mkdir -p second
    tsm-ship --to "file://$PWD/second" "$@"
}
