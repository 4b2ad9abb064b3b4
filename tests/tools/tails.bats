#!/usr/bin/env bats
# tests/tools/tails.bats: the tail of an evicted file outlasts influxd, deletes and damage.
# shellcheck disable=SC2030,SC2031,SC2154 # each test has its own environment; bats sets stderr
bats_require_minimum_version 1.5.0
load ../lib/s3_store
load ../lib/influxd

setup() {
    prepare
    shard=data/data/db/autogen/1
    first=$shard/000000001-000000001
}

# points FROM VALUE: 2000 points from second FROM on. The noise makes them worth an eviction.
points() {
    awk -v from="$1" -v v="$2" 'BEGIN {srand(1); for (i = from; i < from + 2000; i++)
        printf "m v=%d,noise=%.16f %d\n", v, rand(), i}'
}

ingest() {
    tsm-ingest -q -d data -b db --precision s
}

evict() {
    find data -name '*.tsm' -exec touch -d '3 days ago' {} +
    folder -q -d data --evict
    [ -z "$(find data/data -name '*.tsm')" ]
}

# Release 0.3.0 noted nothing beside its tails.
forget_notes() {
    rm -f "$shard"/evicted.note "$shard"/*.deletes
}

ask() {
    tsm-query -d data -b db -f csv --no-header "$@"
}

total_is() {
    diff <(echo "$1") <(ask 'SELECT count(v), sum(v) FROM m' | grep -oE '[^,]+,[^,]+$')
}

is_refused() {
    run -5 ask 'SELECT count(v) FROM m'
    [[ $output == *"tsm-inspect repair"* ]]
    run -5 tsm-inspect verify data
    [[ $output == *evicted* ]]
}

@test "influxd takes the name of a tail: every program that writes keeps both files" {
    points 0 1 | ingest
    evict
    start_influxd
    send_to_file 'm v=101 5' 'm v=7 9000'
    stop_server
    [ -e "$first".tsm ]
    is_refused
    run -5 tsm-inspect repair --dry-run data
    mv data visited
    for cure in repair compact delete ingest daemon; do
        rm -rf data
        cp -r visited data
        case $cure in
        repair) tsm-inspect repair data ;;
        compact) tsm-compact -d data ;;
        delete) ask 'DELETE FROM m WHERE time = 3000000000000' ;;
        ingest) ingest <<<'other v=1 1' ;;
        daemon) start_raftd && stop_server ;;
        esac
        total_is 2001,2107
        tsm-inspect verify data
        cmp "$first".tsm.tail visited/"${first#data/}".tsm.tail
    done
}

@test "influxd's files with lower generations win, in their order, with and without notes" {
    for notes in true forget_notes; do
        rm -rf data pool/* pool/.[a-z]*
        points 0 1 | ingest
        points 2000 1 | ingest
        tsm-compact -d data --cold 0
        points 0 2 | ingest
        evict
        [ ! -e "$first".tsm.tail ]
        $notes
        start_influxd
        send_to_file 'm v=12 5' 'm v=12 6'
        send_to_file 'm v=102 6'
        stop_server
        touch -d 2020-01-01 "$shard"/* data/wal/db/autogen/1/*
        is_refused
        if [ $notes = forget_notes ]; then
            run -5 tsm-compact -d data
            run -5 tsm-inspect repair data
            [[ $output == *"create NAME.added"*"then run tsm-inspect repair"* ]]
            touch "$first".added
        fi
        tsm-compact -d data
        [ ! -e "$first".added ]
        total_is 4000,6110
        tsm-ship -d data --fetch
        tsm-compact -d data --cold 0
        total_is 4000,6110
    done
}

@test "an older file of influxd stays behind an evicted one, also when influxd rewrites it" {
    start_influxd
    statement 'CREATE DATABASE db'
    send_to_file 'm v=500,noise=0 1999' 'gone v=1 5'
    stop_server
    points 0 1 | ingest
    touch -d '3 days ago' "$shard"/*.tsm
    mv "$first".tsm aside # release 0.3.0 also evicted a file that overlaps an older one
    rm -r data/meta/inventory
    folder -q -d data --evict
    mv aside "$first".tsm
    forget_notes
    folder -q -d data
    [ -e "$shard"/500000001-000000001.tsm.tail ]
    touch "$first".tsm
    total_is 2000,2000
    start_influxd
    statement 'DROP MEASUREMENT gone'
    send_to_file 'm v=11 6'
    stop_server
    tsm-inspect repair data
    total_is 2000,2010
}

@test "deletes in an evicted file stay when influxd removes its tombstones" {
    points 0 1 | ingest
    evict
    ask 'DELETE FROM m WHERE time < 500s'
    start_influxd
    send_to_file 'm v=7 9000'
    wait_until test ! -e "$first".tombstone
    stop_server
    is_refused
    tsm-inspect repair data
    total_is 1501,1507
}

@test "deletes in an evicted file do not hit influxd's file of the same name" {
    points 0 1 | ingest
    evict
    ask 'DELETE FROM m WHERE time < 500s'
    mv "$first".tombstone . # as if influxd had ended before it compacted
    start_influxd
    send_to_file 'm v=7 5'
    stop_server
    mv ./*.tombstone "$shard"
    mv data visited
    for notes in true forget_notes; do
        rm -rf data
        cp -a visited data
        $notes
        touch -d 2020-01-01 "$first".tsm
        [ $notes = true ] || run -5 tsm-compact -d data
        run -0 tsm-inspect repair data
        [[ $notes == true || $output == *"repeat the deletes"* ]]
        total_is 1501,1507
    done
}

@test "points in influxd's log win over evicted ones" {
    points 0 1 | ingest
    evict
    start_influxd inmem 1h
    send 'm v=101 5'
    stop_server
    total_is 2000,2100
    ingest <<<'other v=1 1'
    log_is_empty
    total_is 2000,2100
}

@test "influxd with tsi1 sees fetched files, although it has run without them" {
    points 0 1 | ingest
    evict
    start_influxd tsi1
    send_to_file 'other w=1 5'
    stop_server
    tsm-inspect repair data
    tsm-ship -d data --fetch
    start_influxd tsi1
    [[ $(statement 'SELECT count(v) FROM m') == *,2000 ]]
    [[ $(statement 'SELECT count(w) FROM other') == *,1 ]]
    stop_server
}

@test "a field that influxd gave another type is reported, and both values are kept" {
    points 0 1 | ingest
    evict
    start_influxd
    send_to_file 'm v="text" 9000'
    stop_server
    tsm-compact -d data
    run -5 tsm-inspect verify data
    [[ $output == *"type string in a newer file"* ]]
    run -5 ask 'SELECT count(v) FROM m'
    run -5 tsm-inspect repair data
    tsm-inspect export "$shard"/*.tsm | grep 'v="text"'
    rm "$shard"/*.tsm
    run -5 tsm-inspect repair --accept-loss data
    total_is 2000,2000
}

@test "another type in influxd's log is reported, and the daemon keeps the segment" {
    points 0 1 | ingest
    evict
    start_influxd inmem 1h
    send 'm v="text" 9000'
    stop_server
    run -5 tsm-inspect verify data
    start_raftd
    total_is 2000,2000
    stop_server
    grep "field 'v' of series 'm' is type string" server.log
    [ -s data/wal/db/autogen/1/_00001.wal.bad ]
}

@test "after a killed eviction the tail goes only if the whole file is sound" {
    points 0 1 | ingest
    cp "$first".tsm whole
    evict
    cp whole "$first".tsm
    flip "$first".tsm 100
    tsm-compact -d data
    [ -e "$first".tsm.tail ]
    [ ! -e "$first".tsm ]
    total_is 2000,2000
    cp whole "$first".tsm
    total_is 2000,2000
    tsm-compact -d data
    [ ! -e "$first".tsm.tail ]
    total_is 2000,2000
}

@test "a wholly deleted evicted file keeps its tail, and shows nothing" {
    points 0 1 | ingest
    evict
    mv data evicted
    mv pool away # none of this needs a block
    for delete in 'DROP MEASUREMENT m' 'DROP SERIES FROM m' \
        'DELETE FROM m WHERE time < 700s; DELETE FROM m WHERE time >= 700000000000'; do
        for served in false true; do
            rm -rf data
            cp -a evicted data
            if $served; then start_raftd; fi
            ask "$delete"
            run -0 --separate-stderr ask \
                'SHOW MEASUREMENTS; SHOW SERIES; SHOW FIELD KEYS; SELECT * FROM m'
            [ -z "$output" ]
            ingest <<<'m v=3i 5'
            [[ $(ask 'SHOW FIELD KEYS') == *v,integer ]]
            if $served; then stop_server; fi
            tsm-compact -d data --cold 0
            total_is 1,3
            tsm-inspect verify data
            [ -e "$first".tsm.tail ]
        done
    done
}

# Every STEPth byte of the tail is damaged in turn.
sweep() {
    local tail=$first.tsm.tail size head
    cp "$tail" sound
    size=$(stat -c %s sound)
    head=$((size - 0x$(od -An -j8 -N8 -tx8 --endian=big sound | tr -d ' ') +
        0x$(od -An -j24 -N8 -tx8 --endian=big sound | tr -d ' ')))
    for ((at = 0; at < size; at += $1)); do
        echo "byte $at"
        cp sound "$tail"
        flip "$tail" $at
        run -5 tsm-inspect verify data
        if ((at < head)); then
            run -5 tsm-inspect repair data
            [[ $output == *"tsm-ship -d DIR --to URL"* ]]
            flip "$tail" $at
        else
            tsm-inspect repair data >repaired 2>&1
        fi
        cmp sound "$tail"
    done
}

@test "verify finds damage anywhere in a tail, and repair makes the tail again" {
    points 0 1 | ingest
    evict
    sweep 23
    truncate -s -9 "$first".tsm.tail
    mv pool away
    run -5 tsm-inspect repair data
    mv away pool
    tsm-inspect repair data
    cmp sound "$first".tsm.tail
}

@test "the tail of a file of influxd has no seal: it is compared with its object" {
    start_influxd
    statement 'CREATE DATABASE db'
    send_to_file "$(points 0 1)"
    stop_server
    evict
    sweep 11
    rm -rf data/cache .cache
    flip "$(find pool -name '*.tsm')" -21
    run -5 tsm-inspect repair data
    [[ $output == *"the object is damaged"* ]]
    cmp sound "$first".tsm.tail
}

@test "a daemon that finds a damaged tail names the cure, which works beside it" {
    points 0 1 | ingest
    evict
    flip "$first".tsm.tail -30
    start_raftd --scrub-interval 1s
    wait_until grep -q 'damage: .*tail.*tsm-inspect repair' server.log
    tsm-inspect repair data
    total_is 2000,2000
    stop_server
}

@test "influxd compacts beside a tail, and nothing is renamed while it runs" {
    points 0 1 | ingest
    points 0 2 | ingest
    evict
    start_influxd
    for v in {3..11}; do
        send_to_file "m v=$v 5"
    done
    wait_until test ! -e "$first".tsm
    run -75 tsm-ship -d data --fetch
    [[ $output == *"in use by influxd"* ]]
    stop_server
    tsm-ship -d data --fetch
    total_is 2000,4009
    [ ! -e "$shard"/evicted.note ]
}
