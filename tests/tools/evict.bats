#!/usr/bin/env bats
# tests/tools/evict.bats: files that have left the directory for a pool still answer: without a request where that is possible,
# beside deletes and late points, after kills, and with a bad network.
# shellcheck disable=SC2030,SC2031,SC2154 # each test has its own environment; bats sets stderr
bats_require_minimum_version 1.5.0
load both_ways
load ../lib/s3_store

setup() {
    prepare
}

# rows FIRST N: points of five hosts, in files that look as if they had been there for days.
rows() {
    awk -v from="$1" -v n="$2" 'BEGIN {srand(from); for (i = from; i < from + n; i++)
        printf "m,host=h%d x=%.16f,y=%di %d000000000\n", i % 5, rand(), i, 1600000000 + i * 6}' | tsm-ingest -q -d data -b db
    age
}

age() {
    find data -name '*.tsm' -exec touch -d '3 days ago' {} +
}

ask() {
    tsm-query -d "${directory:-data}" -b db -f csv --no-header "$@"
}

# What tails can answer.
easy() {
    ask 'SELECT count(x), mean(y), max(x) FROM m GROUP BY host'
    ask 'SHOW SERIES; SHOW FIELD KEYS; SHOW TAG VALUES WITH KEY = host'
}

# What needs blocks.
hard() {
    ask 'SELECT percentile(x, 90) FROM m GROUP BY host'
    ask "SELECT * FROM m WHERE time >= '2020-09-14T01:00:00Z' AND time < '2020-09-14T02:00:00Z'"
    ask "SELECT count(x), sum(y) FROM m WHERE time >= '2020-09-14T01:00:00Z' GROUP BY time(1d)"
    ask 'SELECT * FROM m' | md5sum
}

tails() {
    find "${1:-data}/data" -name '*.tail' | wc -l
}

evicted_life() {
    local pool=$1
    rows 0 100000
    easy >easy.csv
    hard >hard.csv
    run --separate-stderr "$pool" -d data --evict --summary json
    echo "$stderr"
    [ "$status" -eq 0 ]
    [ "$(json 'evicted_files == .files and .freed > 500000')" = true ]
    [ "$(find data/data -name '*.tsm' | wc -l)" -eq 0 ]
    [ "$(tails)" -ge 2 ]
    easy | diff easy.csv -
    [ ! -e data/cache ]
    hard | diff hard.csv -
    [ -e data/cache ]
    rm -r data/cache
    hard | diff hard.csv -
    hard | AWS_SECRET_ACCESS_KEY=wrong diff hard.csv - # all is in the cache now
    run -0 tsm-inspect verify data
    [[ $output == *'evicted files were not checked: run "tsm-ship -d DIR --check --read"'* ]]
    tsm-inspect export data | sort | md5sum >all
    "$pool" -d data --check --read

    # Deletes and late points stay here.
    ask "DELETE FROM m WHERE host = 'h1' AND time < '2020-09-15'"
    printf 'm,host=h0 x=7,y=7i 1600000000000000000\nm,host=h9 x=9 1600000003000000000\n' | tsm-ingest -q -d data -b db
    easy >easy.csv
    hard >hard.csv
    tsm-compact -q -d data --cold 0
    easy | diff easy.csv -
    hard | diff hard.csv -
    "$pool" -d data --evict
    hard | diff hard.csv -

    # A dead disk.
    "$pool" --restore finished -d new
    [ "$(tails new)" -eq 0 ]
    directory=new ask 'SELECT count(x) FROM m' | grep -E '^1970.*,[0-9]{5}'

    "$pool" -d data --fetch
    [ "$(tails)" -eq 0 ]
    hard | diff hard.csv -
    "$pool" -d data --forget finished
}

# bats test_tags=quick
@test "a folder: evicted files answer, are changed, fetched and restored" {
    evicted_life folder
}

@test "a bucket: evicted files answer, are changed, fetched and restored" {
    start_store
    evicted_life s3
}

@test "a plan can be filtered; --older-than and --newer-than choose" {
    rows 0 200000
    folder -d data --evict --plan >plan
    cat plan
    [ "$(grep -c ^upload plan)" -eq 3 ]
    grep '/2/' plan | folder -d data --run -
    [ "$(folder --list | cut -f 3)" -eq 1 ]
    [ "$(tails)" -eq 0 ]
    folder -d data --evict --plan | grep '/2/' | folder -d data --run -
    [ "$(tails)" -eq 1 ]
    folder -d data --evict --older-than 30000d
    [ "$(tails)" -eq 1 ]
    folder -d data --evict
    [ "$(tails)" -ge 2 ]
    tsm-ship -d data --fetch --newer-than 2020-09-22
    [ "$(find data/data -name '*.tsm' | grep -c /3/)" -eq 1 ]
    [ "$(find data/data -name '*.tail' | grep -c /2/)" -eq 1 ]
}

@test "killed at any time: nothing is lost, and the next run goes on" {
    rows 0 50000
    hard >hard.csv
    for ((i = 0; i < 12; i++)); do
        rm -rf data/cache
        if ((i % 2)); then
            set -- folder -d data --evict
        else
            set -- folder -d data --fetch
        fi
        "$@" 3>&- &
        local pid=$!
        sleep "0.0$((i * 7 % 10))"
        pkill -9 -P $pid || true
        wait $pid || true
        hard | diff hard.csv -
    done
    folder -d data --evict
    hard | diff hard.csv -
    folder -d data --check --read
    folder -d data --fetch
    hard | diff hard.csv -
    tsm-inspect verify data
}

@test "a pool that is gone: who needs it fails soon, the others go on, or go without" {
    start_store
    rows 0 50000
    easy >easy.csv
    s3 -d data --evict
    kill "${pids[-1]}"
    wait "${pids[-1]}" || true
    easy | diff easy.csv -
    SECONDS=0
    run -75 ask 'SELECT percentile(x, 90) FROM m'
    echo "$output"
    [[ $output == *'.tsm: '*'cannot be read from s3://pool/plant'* ]]
    [ $SECONDS -lt 40 ]
    run -5 --separate-stderr ask --skip-missing 'SELECT x FROM m'
    [ -z "$output" ]
    [[ $stderr == *'skipped: '*'s3://pool/plant'* ]]

    tsm-raftd -d data --bind "127.0.0.1:$http" 2>log 3>&- &
    pids+=($!)
    wait_until curl -sf "http://127.0.0.1:$http/ping"
    curl -sG "http://127.0.0.1:$http/query?db=db" --data-urlencode 'q=SELECT x FROM m' | grep 'cannot be read from'
    curl -sG "http://127.0.0.1:$http/query?db=db&skip_missing=true" --data-urlencode 'q=SELECT x FROM m' >answer
    cat answer
    [[ $(jq -r '.results[0].messages[0].text' answer) == 'left out: '*'s3://pool/plant'* ]]
    [ "$(jq -r '.results[0].error' answer)" = null ]
}

@test "a bad network, a refusal, and a bucket that lies about a byte" {
    start_store
    start_relay
    rows 0 50000
    hard >hard.csv
    s3 -d data --evict
    kill "${pids[-1]}"
    wait "${pids[-1]}" || true
    start_relay busy cut gone cut busy
    hard | diff hard.csv -
    rm -r data/cache
    kill "${pids[-1]}"
    wait "${pids[-1]}" || true
    start_relay deny
    run -75 ask 'SELECT percentile(x, 90) FROM m'
    [[ $output == *'cannot be read from'*403* ]]
    kill "${pids[-1]}"
    wait "${pids[-1]}" || true
    start_relay lie # a range is read once more
    ask 'SELECT percentile(x, 90) FROM m' >/dev/null
    rm -r data/cache
    kill "${pids[-1]}"
    wait "${pids[-1]}" || true
    mapfile -t lies < <(yes lie | head -n 1000) # one for each piece that comes
    start_relay "${lies[@]}"
    run -5 ask 'SELECT percentile(x, 90) FROM m'
    [[ $output == *'other bytes than were uploaded'* ]]
    kill "${pids[-1]}"
    wait "${pids[-1]}" || true
    start_relay
    hard | diff hard.csv -
}

@test "a copy of the directory and a missing disk take nothing from the pool" {
    rows 0 100000
    hard >hard.csv
    folder -d data --evict
    cp -r data copy
    folder -d data --evict
    run -75 folder -d copy --evict
    [[ $output == *'belongs to'*data*'its own prefix'*'--take-over'* ]]
    mv data/data/db/autogen away
    mkdir data/data/db/autogen
    run folder -d data --evict
    echo "$output"
    [[ $output == *'is a disk not mounted?'* ]]
    rmdir data/data/db/autogen
    mv away data/data/db/autogen
    rm -rf data/cache
    hard | diff hard.csv -
    folder -d copy --evict --take-over
    rm -rf data/cache
    hard | diff hard.csv -
    run -75 folder -d data --evict
}

@test "beside a daemon: files are evicted and fetched while it answers" {
    rows 0 50000
    tsm-raftd -d data --bind "127.0.0.1:$http" 2>log 3>&- &
    local daemon=$!
    pids+=("$daemon")
    wait_until curl -sf "http://127.0.0.1:$http/ping"
    easy >easy.csv
    hard >hard.csv
    folder -d data --evict
    [ "$(tails)" -ge 2 ]
    easy | diff easy.csv -
    hard | diff hard.csv -
    curl -sf "http://127.0.0.1:$http/write?db=db" --data-binary 'm,host=h0 x=1 1600000001000000000'
    kill "$daemon"
    wait "$daemon" || true
    ask 'SELECT count(x) FROM m' | grep ,50001
    tsm-raftd -d data --bind "127.0.0.1:$http" 2>log 3>&- &
    pids+=($!)
    wait_until curl -sf "http://127.0.0.1:$http/ping"
    ask 'SELECT count(x) FROM m' | grep ,50001
    folder -d data --fetch
    ask 'SELECT count(x) FROM m' | grep ,50001
}
