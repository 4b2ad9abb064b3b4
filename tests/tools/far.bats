#!/usr/bin/env bats
# tests/tools/far.bats: what queries on evicted files ask of a bucket: bytes, requests, and requests
# at a time. A relay counts them. All answers are compared with those of the same files on disk.
# shellcheck disable=SC2030,SC2031,SC2154 # each test has its own environment; see s3_store.bash
bats_require_minimum_version 1.5.0
load ../lib/s3_store
load ../lib/influxd

RANGE="time >= '2021-01-04' AND time < '2021-06-01'"

setup() {
    prepare
    start_store
    start_counting
}

# evict SHARDS HOSTS ROWS: so many rows of each host in each shard, in `here` and evicted in `far`.
evict() {
    awk -v shards="$1" -v hosts="$2" -v rows="$3" 'BEGIN {srand(1)
        for (i = 0; i < shards * rows; i++) for (h = 0; h < hosts; h++)
            printf "m,host=h%d,rack=r%d x=%.9f,y=%.9f %d000000000\n",
                h, h % 3, rand(), rand(), 1609718400 + i * 604800 / rows}' |
        tsm-ingest -q -d here -b db
    tsm-compact -q -d here --cold 0
    find here -name '*.tsm' -exec touch -d '3 days ago' {} +
    size=$(cat here/data/db/*/*/*.tsm | wc -c)
    cp -a here far
    s3 -q -d far --evict
    [ "$(find far -name '*.tail' | wc -l)" -eq "$1" ]
    counted true
}

# counted CONDITION: holds for the requests since the last call. Empties the cache.
counted() {
    curl -sf "$AWS_ENDPOINT_URL/~counts" >counts
    echo "files of $size bytes: $(cat counts)"
    rm -rf far/cache/* .cache
    jq -e "$1" counts >/dev/null
}

# same OPTION… STATEMENT
same() {
    echo "$*"
    tsm-query -d here -b db -f csv "$@" >expected
    tsm-query -d far -b db -f csv "$@" >got
    [ -s expected ]
    cmp expected got
}

has_no_spill() {
    [ -z "$(find "/proc/${pids[-1]}/fd" -lname '*/spill-*')" ]
}

@test "no query fetches a byte twice, whatever the cache and the jobs" {
    evict 4 24 2200
    [ "$size" -gt $((3 << 20)) ]
    local statements=(
        'SELECT * FROM m'
        'SELECT x, y FROM m ORDER BY time DESC'
        'SELECT x FROM m GROUP BY rack'
        'SELECT * FROM m GROUP BY host ORDER BY time DESC'
        'SELECT x FROM m WHERE y > 0.99'
        "SELECT mean(x), sum(y) FROM m WHERE $RANGE GROUP BY time(1d), host"
        "SELECT min(x) FROM m WHERE $RANGE GROUP BY time(1d), rack ORDER BY time DESC"
        "SELECT max(x), y FROM m WHERE $RANGE GROUP BY time(6h), host"
        'SELECT mean(x), count(y), last(x) FROM m WHERE y > 0.5 AND x > 0.1 GROUP BY rack'
        'SELECT percentile(x, 90), median(x), stddev(x), spread(y) FROM m GROUP BY host'
        'SELECT top(x, 3), y FROM m GROUP BY host'
        'SELECT derivative(x) FROM m GROUP BY host'
        "SELECT max(a) FROM (SELECT mean(x) AS a FROM m WHERE $RANGE GROUP BY time(1h), host)"
        "SELECT sum(a) FROM (SELECT x * y AS a FROM m) GROUP BY date_part('dow', time)"
        'SELECT count(a) FROM (SELECT x + y AS a FROM m), (SELECT x - y AS a FROM m)'
    )
    for cache in 0 1M 2M 1G; do
        for jobs in 1 8; do
            for statement in "${statements[@]}"; do
                same --pool-cache $cache --jobs $jobs "$statement"
                counted ".bytes > 0 and .bytes <= $size"
            done
            tsm-inspect export --pool-cache $cache --jobs $jobs far >got
            tsm-inspect export here | cmp - got
            counted ".bytes > 0 and .bytes <= $size"
        done
    done
}

@test "nor does one that reads blocks again for lack of memory; the cache keeps its size" {
    evict 1 150 1100
    mkdir -p far/cache
    echo mine >far/cache/stranger
    same --pool-cache 1M --jobs 2 --memory 8M 'SELECT x, y FROM m ORDER BY time DESC'
    [ "$(du -sk far/cache | cut -f 1)" -le 1100 ]
    [ "$(cat far/cache/stranger)" = mine ]
    counted ".bytes > 2e6 and .bytes <= $size"
    rmdir far/cache
    touch far/cache # nothing can be written to disk
    same --jobs 2 --memory 8M 'SELECT x, y FROM m ORDER BY time DESC'
    counted ".bytes > 2e6 and .bytes <= $size"
}

@test "all shards are asked at the same time, once each, also by one job and by a daemon" {
    evict 20 5 1100
    local mean="SELECT mean(x) FROM m WHERE $RANGE AND host = 'h2' GROUP BY time(1d)"
    for statement in "$mean" "SELECT x FROM m WHERE host = 'h2' ORDER BY time DESC"; do
        curl -sf "$AWS_ENDPOINT_URL/~gather/20"
        same --jobs 1 "$statement"
        counted ".requests == 20 and .at_once == 20 and .bytes < $size / 9"
    done
    start_raftd -d far --pool-cache 0
    for connections in 20 0; do
        curl -sf "$AWS_ENDPOINT_URL/~gather/20"
        same "$mean"
        counted ".requests == 20 and .at_once == 20 and .connections == $connections"
        wait_until has_no_spill
    done
}

@test "LIMIT, summaries and deletes spare requests" {
    evict 20 5 1100
    for order in ASC DESC; do
        same "SELECT x FROM m WHERE host = 'h2' ORDER BY time $order LIMIT 10"
        counted '.requests == 1'
        same "SELECT * FROM m GROUP BY host ORDER BY time $order LIMIT 2"
        counted '.objects == 1'
        same "SELECT * FROM m GROUP BY host ORDER BY time $order LIMIT 1"
        counted '.requests == 0'
        same "SELECT x FROM m WHERE host = 'h2' ORDER BY time $order LIMIT 10 OFFSET 2500"
        counted '.objects <= 4'
    done
    same "SELECT count(x), mean(x), last(y) FROM m WHERE $RANGE GROUP BY host"
    counted '.requests == 0'
    same "SELECT count(x) FROM m WHERE time >= '2021-01-05' GROUP BY host"
    counted '.requests == 1'
    for directory in here far; do
        tsm-query -d $directory -b db \
            "DELETE FROM m WHERE time >= '2021-01-08' AND time < '2021-01-11'"
    done
    same "SELECT median(x) FROM m WHERE time >= '2021-01-09' AND time < '2021-01-12'"
    counted '.objects == 1'
}

@test "a daemon answers the first query after the bucket is back" {
    evict 4 5 1100
    start_raftd -d far --pool-cache 0
    same 'SELECT median(x) FROM m'
    wait_until has_no_spill
    kill "$counter"
    wait "$counter" || true
    for _ in 1 2; do
        run ! tsm-query -d far -b db 'SELECT median(x) FROM m'
        [[ $output == *'cannot be read from s3://pool/plant'* ]]
    done
    start_counting
    same 'SELECT median(x) FROM m'
    counted '.objects == 4'
}
