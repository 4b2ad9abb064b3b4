#!/usr/bin/env bats
# tests/tools/query_text.bats: tsm-query on the files and pipes that tsm-ingest reads.
# shellcheck disable=SC2030,SC2031,SC2154 # run sets output and stderr
bats_require_minimum_version 1.5.0
load ../lib/testbed

setup_file() {
    export PATH=${BUILD:-$BATS_TEST_DIRNAME/../../build}:$PATH
    unset TSM_DATA TSM_DB TSM_HOST
    # These 40 MB spill with --memory 32M. The last rows replace the first ones.
    export LARGE=$BATS_FILE_TMPDIR/large.lp
    python3 - >"$LARGE" <<'END'
import random
random.seed(1)
for i in range(40000):
    print(f'm,k={i % 5} v={i}i,s="{random.randbytes(500).hex()}" {i % 39000 * 60 * 10**9}')
END
}

setup() {
    mkdir -p "$BATS_TEST_TMPDIR/work/tmp"
    cd "$BATS_TEST_TMPDIR/work" || return
    SPILL=$PWD/tmp
    printf '%s\n' time,room,co2 '2024-03-05 08:00,hall,410' '2024-03-05 08:00,lab,620' \
        '2024-04-05 09:00,lab,790' >air.csv
}

teardown() {
    wait_until is_clean
}

query() { TMPDIR=$SPILL tsm-query --no-header --precision s "$@"; }
is_clean() { [ -z "$(ls -A "$SPILL")" ]; }
has_spilled() { [ -n "$(find "$SPILL" -name '*.tsm')" ]; }

@test "the answers equal those after tsm-ingest, also where they depend on shards" {
    printf '%s\n' 'm,k=b v=1i 1' 'm,k=b v=2i 1' 'm,k=a,j=x v=2.5 1700000000000000000' | gzip >m.gz
    echo '{"time":"2024-03-05T08:00:00Z","v":21}' >j.jsonl
    tsm-ingest -q -d data -b input air.csv j.jsonl m.gz
    for text in 'SELECT * FROM /./' 'SELECT * FROM m WHERE time < 1d' 'SHOW FIELD KEYS' \
        'SELECT v FROM m GROUP BY * SLIMIT 1' 'SELECT mean(co2) FROM air GROUP BY room' \
        'SHOW SERIES; SHOW TAG VALUES WITH KEY = room; SHOW DATABASES'; do
        query -e -f json -d data -b input "$text" >expected
        query -f json "$text" air.csv j.jsonl - <m.gz >got
        diff expected got
        is_clean
    done
}

@test "a large input spills, gives the same answers, and stays within --memory" {
    text='SELECT count(s), sum(v), first(s) FROM m GROUP BY k; SELECT v FROM m'
    tsm-ingest -q -d data -b db "$LARGE"
    query -d data -b db "$text" >expected
    query "$text" "$LARGE" | cmp - expected
    query --memory 32M "$text" "$LARGE" | cmp - expected
    TMPDIR=$SPILL python3 - <<'END'
import os, resource, subprocess
command = ["tsm-query", "-j2", "--memory=32M", "SELECT sum(v) FROM m", os.environ["LARGE"]]
subprocess.run(command, check=True)
peak = resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss
assert peak < 32 << 10 or os.environ.get("SANITIZER"), peak
END
    run -2 query --memory 1M 'SELECT v FROM m' "$LARGE"
}

@test "a spill that fails gives no answer, and enough memory needs no spill" {
    limited() (
        trap '' XFSZ
        ulimit -f 64
        query "$@" 'SELECT count(v) FROM m' "$LARGE"
    )
    run -1 --separate-stderr limited --memory 32M
    [[ -z $output && $stderr == *'neither into --memory nor into TMPDIR'* ]]
    run -0 limited --memory 512M
    [ "$output" = 0,39000 ]
}

@test "nothing is left after a closed pipe, or a signal for the process group" {
    [ "$(query --memory 32M 'SELECT v FROM m' "$LARGE" | head -c 4)" = 0,39 ]
    mkfifo pipe
    for signal in INT KILL; do
        wait_until is_clean
        TMPDIR=$SPILL setsid env --default-signal tsm-query --memory 32M 'SHOW SERIES' - <pipe 3>&- &
        {
            cat "$LARGE"
            wait_until has_spilled
            kill -s $signal -- -$!
            wait $! || [ $? -eq $((128 + $(kill -l $signal))) ]
        } >pipe
    done
}

@test "changes and syntax errors are refused before any input is read" {
    for text in 'DELETE FROM air' 'SHOW SERIES; DROP DATABASE input' 'SELECT * INTO b FROM air'; do
        run -1 query "$text" missing.csv
        [[ $output == *'input files cannot be changed'* ]]
    done
    run -2 query 'SELECT FROM' missing.csv
    [[ $output == *'error parsing query'* ]]
}

@test "rejected lines give status 3, and unreadable input gives no answer" {
    run -3 --separate-stderr query 'SELECT sum(v) FROM m' - <<<$'m v=1 1\nbad\nm v=2 2'
    [[ $output == 0,3 && $stderr == 'stdin:2: '*'1 line was rejected' ]]
    head -n 100 "$LARGE" | gzip | head -c 30000 >cut.gz
    run -5 --separate-stderr query 'SELECT sum(v) FROM m' cut.gz
    [ -z "$output" ]
    run -1 --separate-stderr query 'SELECT * FROM air' air.csv missing.csv
    [[ -z $output && $stderr == *missing.csv* ]]
}

@test "the advice for a piped table leads to its answer" {
    run -3 query 'SELECT sum(co2) FROM air' - <air.csv
    [[ $output == *--input-format* ]]
    run -0 query --input-format csv 'SELECT sum(co2) FROM air' - <air.csv
    [[ $output == *"no measurement 'air'"*'measurements in the input: stdin' ]]
    [ "$(query --input-format csv 'SELECT sum(co2) FROM stdin' <(cat air.csv))" = 0,1820 ]
    [ "$(query --measurement m --null 410 'SELECT sum(co2) FROM m' air.csv)" = 0,1410 ]
    run -1 query 'SELECT v FROM m' - <<<'m v=1 1700000000'
    [[ $output == *'give --input-precision s'* ]]
    [ "$(query --input-precision s 'SELECT v FROM m' - <<<'m v=1 1700000000')" = 1700000000,1 ]
}

@test "an export brings its databases and policies" {
    for db in 1 2; do
        printf '%s\n' '# DDL' "CREATE DATABASE d$db WITH NAME p" '# DML' \
            "# CONTEXT-DATABASE:d$db" '# CONTEXT-RETENTION-POLICY:p' "m v=$db 0" >$db.lp
    done
    [ "$(TSM_DB=other query 'SELECT v FROM m' 1.lp)" = 0,1 ]
    run -1 query 'SELECT v FROM m' 1.lp 2.lp
    [[ $output == *'for -b: d1, d2'* ]]
    [ "$(query -b d2 'SELECT v FROM m' 1.lp 2.lp)" = 0,2 ]
    run -1 query -b d2 'SELECT v FROM m' 1.lp
}

@test "older command lines keep their meaning, and files need no directory or server" {
    tsm-ingest -q -d data -b db <<<'m v=1 0'
    cp data/data/db/*/*/*.tsm copy.csv
    [ "$(query --me 1M --fi - --u me --co /dev/null copy.csv <<<'SELECT v FROM m')" = 0,1 ]
    echo 'm v=1 0' >damaged.tsm
    run -5 query 'SELECT v FROM m' damaged.tsm
    TSM_DATA=none TSM_HOST=unix:$PWD/none run -0 query -q - air.csv <<<'SELECT sum(co2) FROM air'
    [[ $output == 0,1820 && ! -e none ]]
    run -2 query - - <<<'SHOW SERIES'
}

@test "the shell reads files, and changes nothing" {
    echo leak:wcsdup >suppressions # libedit forgets the names that EL_ADDFN gets
    export LSAN_OPTIONS="suppressions=$PWD/suppressions:print_suppressions=0"
    # Each is a paste of its own, as a paste stops at its first error.
    for change in 'DELETE FROM air;' 'SELECT co2 INTO b FROM air;' 'INSERT air co2=1'; do
        printf '%s\n' 'SELECT sum(co2) FROM air;' "$change" exit >typed
        TMPDIR=$SPILL TSM_HISTORY='' PAGER=cat run -0 timeout 60 script -qec 'tsm-query air.csv' \
            /dev/null <typed
        [[ $output == *1820*@(cannot be changed|INSERT needs a data)* && ! -e tsm-data ]]
    done
}

@test "the shell sums rows of one time, and follows a series only if an option says what they are" {
    echo leak:wcsdup >suppressions # libedit forgets the names that EL_ADDFN gets
    export LSAN_OPTIONS="suppressions=$PWD/suppressions:print_suppressions=0"
    export TMPDIR=$SPILL TSM_HISTORY='' PAGER=cat
    printf '%s\n' date,v 2024-01-01,100{,} 2024-01-02,507{,} >m.csv
    printf '%s\n' 'SELECT sum(v) FROM m;' 'SELECT increase(v) FROM m;' exit >typed
    run -0 timeout 60 script -qec 'tsm-query m.csv' /dev/null <typed
    [[ $output == *1214*'--duplicates last'* && $output != *814* ]]
    run -0 timeout 60 script -qec 'tsm-query --duplicates last m.csv' /dev/null <typed
    [[ $output == *607*407* ]]
}

@test "an empty TSM file is damaged under a temporary name too" {
    for name in e.tsm.{tmp,bad}; do
        touch "$name"
        run -5 query 'SELECT v FROM m' "$name"
    done
}

@test "the retention and write limits of an export hide no points" {
    printf '%s\n' '# DDL' 'CREATE DATABASE d WITH DURATION 1d NAME p' \
        'CREATE RETENTION POLICY q ON d DURATION 1d REPLICATION 1 FUTURE LIMIT 1h PAST LIMIT 1h' \
        '# DML' '# CONTEXT-DATABASE:d' '# CONTEXT-RETENTION-POLICY:p' 'm v=1 0' \
        '# CONTEXT-RETENTION-POLICY:q' 'm v=2 0' 'm v=3 9000000000000000000' >old.lp
    run -0 query 'SELECT sum(v) FROM p.m, q.m' old.lp
    [ "$output" = m,0,6 ]
}

@test "a table is compared with the earlier files" {
    printf 'time,site,v\n2024-03-01,north,1\n2024-03-02,north,2\n' >a.csv
    printf 'time,site,v\n2024-03-02,south,7\n2024-03-03,south,8\n' >b.csv
    run -2 query --measurement m 'SELECT sum(v) FROM m' a.csv b.csv
    [[ $output == *'--tags site'* ]]
    [ "$(query --measurement m --tags site 'SELECT sum(v) FROM m' a.csv b.csv)" = 0,18 ]
}

@test "another station is noticed at the end of a long earlier file" {
    { echo time,site,v && seq -f '%.0f,north,1' 1700000001 1700100000; } >a.csv
    printf 'time,site,v\n1700099000,south,7\n' >b.csv
    run -2 query --memory 32M --measurement m 'SELECT sum(v) FROM m' a.csv b.csv
    [[ $output == *'--tags site'* ]]
    [ "$(query --measurement m --tags site 'SELECT sum(v) FROM m' a.csv b.csv)" = 0,100007 ]
}
