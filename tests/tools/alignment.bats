#!/usr/bin/env bats
# tests/tools/alignment.bats: compactions end blocks at round times, where that costs little. The
# pool is removed after an eviction, so a query succeeds only if summaries answer it.
# shellcheck disable=SC2030,SC2031,SC2154 # each test has its own environment; see s3_store.bash
bats_require_minimum_version 1.5.0
load ../lib/s3_store
load ../lib/influxd

setup() {
    prepare
    monday=1609718400
}

# week STEP FIELDS [JITTER]: loads a week of one series into `before`, and copies it to `data`.
# FIELDS is a format for two random numbers. JITTER is in nanoseconds.
week() {
    rm -rf before data
    awk -v from="$monday" -v step="$1" -v format="m $2 %d%09d\n" -v jitter="${3:-0}" 'BEGIN {
        srand(1)
        for (t = 0; t < 604800; t += step)
            printf format, rand(), rand() * 2, from + t, rand() * jitter}' >points
    tsm-ingest -q -d before -b db ${dense:+--dense all} points
    cp -a before data
}

size() { cat "$1"/data/db/*/*/*.tsm | wc -c; }
stored() { tsm-query -d "$1" -b db 'SELECT * FROM m'; }
blocks() { tsm-query -d "$1" -b db 'EXPLAIN SELECT * FROM m' | grep 'NUMBER OF BLOCKS'; }

# rewrite LEVEL NEW: merges the only file, whatever the planner would do.
rewrite() {
    printf 'merge\tdb\tautogen\t1\t000000001-%09d\t000000001-%09d%s\n' "$1" "$2" \
        "${dense:+$'\t'dense=1}" | tsm-compact -q -d data --run -
}

is_settled() {
    echo "from $(size before) to $(size data) bytes"
    [ $(($(size data) * 10)) -lt $(($(size before) * 11)) ]
    cmp <(stored before) <(stored data)
    run -0 tsm-compact -d data --cold 0 --plan
    [ -z "$output" ]
}

lose_blocks() {
    mkdir -p pool
    tsm-ship -q -d data --to "file://$PWD/pool" --evict
    rm -rf pool data/cache
    run ! stored data
}

same_means() {
    local q="SELECT mean(x) FROM m WHERE time >= ${monday}s AND time < ${monday}s + 1w GROUP BY $1"
    tsm-query -d data -b db "$q" >got
    tsm-query -d before -b db "$q" | cmp - got
}

@test "summaries answer hours, and days in a time zone, also before 1970" {
    for monday in 1609718400 -1468800; do
        week 10 'x=%.4f,y=%di'
        [ -z "$(tsm-compact -d data --cold 1ns --plan)" ]
        [ -z "$(tsm-compact -d data --cold 0 --level 2 --plan)" ]
        tsm-compact -q -d data --cold 0
        is_settled
        rewrite 3 4 # does not join the short blocks
        lose_blocks
        same_means 'time(1h)'
        same_means "time(1d) tz('America/New_York')"
    done
}

@test "summaries of dense files answer hours and days, after a conversion or a load" {
    week 10 'x=%.6f,y="state %d"' 1000000000
    tsm-compact -q -d data --cold 0
    tsm-compact -q -d data --cold 0 --dense all
    lose_blocks
    same_means 'time(1h)'
    dense=1 week 30 'x=%.9f,y=%.9f'
    tsm-compact -q -d data --cold 0
    is_settled
    lose_blocks
    same_means 'time(1d)'
}

@test "aligned files that are converted to dense ones still share irregular times" {
    for step in 1 10; do
        dense=1 week $step 'x=%.4f,y="state %d"' 1000000000
        rm -r data
        tsm-ingest -q -d data -b db points
        tsm-compact -q -d data --cold 0
        tsm-compact -q -d data --cold 0 --dense all
        is_settled
    done
}

@test "files of various rates and types grow by less than a tenth" {
    for dense in '' 1; do
        for step in 10 30 240; do
            for fields in 'x=%.2f,y=%.9f' 'x=%di,y=%di' 'x=%d,y="state %d"'; do
                week $step "$fields"
                rewrite 1 3
                is_settled
            done
        done
    done
}

@test "a gap in a series does not add a tenth to a dense file" {
    awk -v from="$monday" 'BEGIN {for (t = 0; t < 360000; t += 3) if (t < 72000 || t >= 144000)
        printf "m x=1,y=true,z=%di %d000000000\n", t, from + t}' |
        tsm-ingest -q -d before -b db --dense all
    cp -a before data
    dense=1 rewrite 1 3
    is_settled
}

@test "fields of a fast series still share irregular times after a missing value" {
    for part in {0..23}; do
        awk -v from=$((monday + 86100)) -v part="$part" 'BEGIN {srand(part)
            for (t = part * 600; t < (part + 1) * 600; t++)
                printf "m x=1%s %d%09d\n", t == 700 ? "" : ",y=2", from + t, rand() * 1e9}' |
            tsm-ingest -q -d before -b db --dense all
    done
    tsm-compact -q -d before --cold 0 --level 2
    cp -a before data
    dense=1 rewrite 2 3
    is_settled
}

@test "a daemon aligns the files that it merges by itself" {
    week 10 'x=%.4f,y=%di'
    rm -r data
    split -n l/3 points part.
    for part in part.*; do tsm-ingest -q -d data -b db "$part"; done
    touch -d '5 hours ago' data/data/db/*/*/*.tsm
    tsm-raftd -d data --bind "127.0.0.1:$http" --compact-interval 100ms 2>log 3>&- &
    pids+=("$!")
    wait_until test ! -e data/data/db/autogen/1/000000003-000000001.tsm
    kill "${pids[-1]}"
    wait "${pids[-1]}"
    is_settled
    lose_blocks
    same_means 'time(1h)'
}

@test "influxd reads aligned files" {
    week 10 'x=%.4f,y=%di'
    tsm-compact -q -d data --cold 0
    start_influxd
    statement 'SELECT count(x), sum(y) FROM m' | grep -x "m,,0,60480,$(grep -c y=1i points)"
}

@test "a sparse series keeps its blocks" {
    for dense in '' 1; do
        week 300 'x=%.9f,y=%.9f'
        rewrite 1 3
        blocks before >expected
        blocks data | cmp - expected
    done
}
