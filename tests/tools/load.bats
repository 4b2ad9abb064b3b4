#!/usr/bin/env bats
# tests/tools/load.bats: tsm-raftd with many writers and many series.
# shellcheck disable=SC2030,SC2031,SC2154,SC2317 # each test has its own pids; group.bash has the rest
bats_require_minimum_version 1.5.0

load group

alone() {
    tsm-raftd -d node0 --bind "127.0.0.1:${ports[0]}" --backup-bind none "$@" 2>>log0 3>&- &
    pids[0]=$!
    wait_until curl -sf "$(url 0)/ping"
    ask_all 0 'CREATE DATABASE x'
}

# fleet HOSTS STEPS: rows with ten fields, in the files batch-*, 10,000 each.
fleet() {
    awk -v hosts="$1" -v steps="$2" 'BEGIN {
        for (i = 0; i < hosts * steps; i++) {
            printf "cpu,host=h%d,place=%0150d", i % hosts, i % hosts % 7
            for (f = 0; f < 10; f++) printf "%sf%d=%di", f ? "," : " ", f, (i + f) % 100
            print " " int(i / hosts)
        }
    }' | split -l 10000 - batch-
}

# send WRITERS: prints how often each status came.
send() {
    printf '@%s\n' batch-* |
        xargs -P "$1" -n 1 curl -s -o /dev/null -w '%{http_code}\n' "$(url 0)/write?db=x" --data-binary |
        sort | uniq -c | xargs
}

value() {
    curl -sG -H 'Accept: application/csv' "$(url 0)/query?db=x" --data-urlencode "q=$1" | awk -F, 'NR == 2 { print $4 }'
}

has_file() {
    [ -n "$(find node0/data -name "$1")" ]
}

@test "writers wait for their turn, and batches that overtake each other lose nothing" {
    alone --memory 64M
    fleet 4000 80
    [ "$(send 16)" = "32 204" ]
    [ "$(value 'SELECT count(f9) FROM cpu')" = 320000 ]
    [ "$(value 'SELECT sum(f3) FROM cpu')" = $((3200 * 4950)) ]
    run ! grep 'do not fit' log0
}

@test "when the series do not fit the log names the option, and the files are soon compacted" {
    alone --memory 64M
    fleet 60000 1
    [ "$(send 1)" = "6 204" ]
    [ "$(grep -c 'the series do not fit into memory.*--memory' log0)" = 1 ]
    wait_until has_file '*-000000002.tsm*'
    [ "$(value 'SELECT count(f0) FROM cpu')" = 60000 ]
}

@test "the log grows with the number of series before a flush" {
    # strings SERIES: 80 MB that do not compress.
    strings() {
        head -c 60000000 /dev/urandom | base64 -w 2000 |
            awk -v series="$1" '{ printf "m,n=%060d s=\"%s\" %d\n", NR % series, $0, NR }' | split -l 2000 - batch-
    }
    alone
    strings 40000
    [ "$(send 1)" = "20 204" ]
    run ! has_file '*.tsm*'
    kill -KILL "${pids[0]}"
    wait "${pids[0]}" || true
    alone
    [ "$(value 'SELECT count(s) FROM m')" = 40000 ]
    kill "${pids[0]}"
    wait "${pids[0]}"
    rm -r node0
    alone
    strings 10
    [ "$(send 1)" = "20 204" ]
    wait_until has_file '*.tsm'
}

@test "queries have the priority of other programs" {
    alone
    fleet 100 1000
    send 1
    # ticks TEST: the CPU time of the threads whose nice value is == or != that of the process.
    ticks() {
        awk -v own="$(awk '{ print $19 }' "/proc/${pids[0]}/stat")" \
            "\$19 $1 own { n += \$14 + \$15 } END { print n + 0 }" <(cat "/proc/${pids[0]}"/task/*/stat)
    }
    local before
    before=$(ticks '==')
    has_worked() { value 'SELECT median(*) FROM cpu' && [ "$(ticks '==')" -gt $((before + 20)) ]; }
    wait_until has_worked
    [ "$(ticks '!=')" -lt 5 ]
}
