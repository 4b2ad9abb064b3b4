#!/usr/bin/env bats
# tests/tools/memory.bats: the largest resident memory of tsm-query and tsm-raftd against their limits.
# shellcheck disable=SC2030,SC2031,SC2154 # each test starts its own daemon
bats_require_minimum_version 1.5.0
load ../lib/testbed
load ../lib/any_port

program=24 # MB that a program takes besides: its code, its threads, what the system reads ahead

setup() {
    enter_test
    [ -z "$SANITIZER" ] || skip "sanitizers take memory of their own"
    pid=
}

teardown() {
    if [ -n "$pid" ]; then
        kill -9 "$pid" 2>/dev/null || true
    fi
}

# peak COMMAND…: runs it; its largest resident memory in MB goes to the file peak.
peak() {
    python3 -c '
import resource, subprocess, sys
status = subprocess.run(sys.argv[1:]).returncode
with open("peak", "w") as f:
    print(resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss // 1024, file=f)
sys.exit(status)' "$@"
}

# repeat HEAD EACH TAIL: a query of 4 MB.
repeat() {
    python3 -c '
import sys
head, each, tail = sys.argv[1:]
print(head + each * (4000000 // len(each)) + tail)' "$@"
}

points() {
    awk -v n="$1" 'BEGIN { for (i = 0; i < n; i++) printf "m,k=%d a=%d,b=%d %d\n", i % 10, i % 7, i % 3, i * 1000 }'
}

@test "tsm-query: a text that takes more than --memory is refused" {
    points 10 | tsm-ingest -q -d data -b db
    for each in +1 ,v ',"a"'; do
        repeat 'SELECT v' "$each" ' FROM m' >text
        run peak tsm-query -d data -b db --memory 64M --file text
        [ "$status" -eq 1 ]
        [[ $output == *"more than its memory limit of 67108864 bytes"* ]]
        [ "$(cat peak)" -le $((64 + program)) ]
    done
}

@test "tsm-query: SELECT INTO keeps --memory" {
    points 1500000 | tsm-ingest -q -d data -b db
    run -0 peak tsm-query -d data -b db --memory 32M 'SELECT * INTO copy FROM m GROUP BY *'
    [[ $output == *,1500000 ]]
    [ "$(cat peak)" -le $((32 + program)) ]
    run -0 tsm-query -d data -b db --no-header 'SELECT count(a) FROM copy'
    [[ $output == *,1500000 ]]
}

daemon_peak() {
    awk '/^VmHWM/ { print int($2 / 1024) }' "/proc/$pid/status"
}

@test "tsm-raftd: many large texts at a time stay within --request-memory" {
    start_daemon --query-memory 32M --request-memory 64M --memory 64M
    before=$(daemon_peak)
    repeat 'SELECT v' +1 ' FROM m' >text
    for i in 1 2 3 4 5 6 7 8; do
        curl -sS -o "answer$i" "$url/query?db=db" --data-urlencode q@text &
        clients[i]=$!
    done
    wait "${clients[@]}"
    for i in 1 2 3 4 5 6 7 8; do
        grep -q 'memory limit of' "answer$i"
    done
    echo "before $before, largest $(daemon_peak) MB"
    # As much again: queries that are failing, and have not given it back. Without a limit it is over 1 GB.
    [ "$(daemon_peak)" -le $((before + 64 * 2 + program)) ]
    [[ $(curl -sS "$url/query" --data-urlencode 'q=SHOW DATABASES') == *'"databases"'* ]]
}

@test "tsm-raftd: there are only as many connections as the memory of requests has room for" {
    start_daemon --query-memory 1M --request-memory 4M --memory 64M
    grep -q 'at most 16 connections at a time, as the limit on the memory of requests is low' log
}

@test "a CSV line of millions of cells is refused within --memory" {
    python3 -c 'print("time" + ",1" * 3000000 + "\n2024-03-16,1")' >header.csv
    printf 'time,a\n2024-03-15,1\n' | cat - header.csv >row.csv
    run -2 peak tsm-ingest -d data -b db --memory 64M header.csv
    [[ $output == *'more than 32768 cells'* && $(cat peak) -le 64 ]]
    run -3 peak tsm-ingest -d data -b db --memory 64M row.csv
    [[ $output == *'1 line was rejected'* && $(cat peak) -le 64 ]]
}
