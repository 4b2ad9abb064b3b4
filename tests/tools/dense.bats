#!/usr/bin/env bats
# tests/tools/dense.bats: dense files in one directory: there and back, the tools, pools, backups,
# and the guard against programs that do not know them.
# shellcheck disable=SC2030,SC2031,SC2154 # each test has its own environment; bats sets stderr
bats_require_minimum_version 1.5.0
load ../lib/s3_store
load ../lib/influxd
load dense

setup() {
    prepare
}

put() {
    tsm-ingest -q -d data -b db "$@"
}

ask() {
    tsm-query -d "${dir:-data}" -b db -f csv --no-header "$@"
}

compact() {
    tsm-compact -q -d data "$@"
}

convert() {
    compact --cold 0 --dense "$@"
}

age() {
    find "$@" -name '*.tsm' -exec touch -d '3 days ago' {} +
}

bytes() {
    find data -name '*.tsm' -exec cat {} + | wc -c
}

# points [DIR]: an export, and answers from summaries, from blocks and from the index.
points() {
    local dir=${1:-data} exported
    exported=$(tsm-inspect export -b db "$dir") || return
    sort <<<"$exported"
    ask 'SELECT count(*), min(f), max(g), sum(i), last(s) FROM m GROUP BY host' &&
        ask "SELECT * FROM m WHERE i > 490 AND host != 'h2' ORDER BY time DESC" &&
        ask 'SHOW SERIES; SHOW FIELD KEYS; SHOW TAG VALUES WITH KEY = host'
}

remember() {
    points "$@" >expected
    [ "$(wc -l <expected)" -gt 1000 ]
}

unchanged() {
    points "$@" >got && cmp expected got
}

# Two shards with a dense file in each.
dense() {
    rows 0 7000 | put
    convert "${1:-all}"
    has_formats data '2 0'
}

# A tombstone in each shard, and a late file in the first one.
disturb() {
    ask "DELETE FROM m WHERE host = 'h1' AND time > '2020-09-16' AND time < '2020-09-21T12:00:00Z'"
    rows 300 30 | sed 's/ f=/ f=1/' | put
    [ "$(find "${dir:-data}" -name '*.tombstone' | wc -l)" -eq 2 ]
}

# Each shard has a dense file with a tombstone. Shard 1 has a late TSM file, shard 3 only TSM.
mixed() {
    dense cold
    disturb
    rows 13000 30 | put
    has_formats data '2 2'
    remember
}

first_file() {
    find data -name '*.tsm' | sort | head -n 1
}

# The smallest TSM files stay.
evict() {
    age data
    folder -q -d data --evict
    has_formats data '0 *'
    [ "$(find data -name '*.tail' | wc -l)" -ge 2 ]
}

# ---- there and back ----

# bats test_tags=quick
@test "all five types with their extremes are the same as dense files, and as TSM again" {
    unsigned=1 rows 0 7000 | put
    put <<'END'
e,k=a\ b\,c\=d f=-0,i=-9223372036854775808i,u=18446744073709551615u,s="" -9223372036854775806
e,k=a\ b\,c\=d f=5e-324,i=9223372036854775807i,u=0u,s="é\"\\" -9223372036854775805
e,k=a\ b\,c\=d f=1.7976931348623157e308,i=0i,b=true -9223372036854775000
e f=0.30000000000000004,odd\ name=1 9223372036854775806
END
    disturb
    remember
    before=$(bytes)
    unguarded data
    convert all
    only_dense data
    guarded data
    unchanged
    tsm-inspect verify data
    [ "$(bytes)" -lt $((before / 2)) ]
    [ -z "$(find data -name '*.tombstone')" ]
    compact --dense none
    only_tsm data
    unguarded data
    unchanged
    tsm-inspect verify data
}

@test "a shard with both formats has the points that it has with TSM, also after each conversion" {
    rows 0 7000 | put
    disturb
    rows 13000 30 | put
    points >as_tsm
    rm -r data
    mixed
    cmp expected as_tsm
    cp -a data both
    for choice in cold all none; do
        rm -r data
        cp -a both data
        convert "$choice"
        if [ "$choice" = none ]; then only_tsm data; else only_dense data; fi
        unchanged
    done
}

@test "cold makes only cold shards dense, all also flushes; the tools remember the choice" {
    rows 0 7000 | put
    age data/data/db/autogen/1
    compact --dense cold
    has_formats data '1 1'
    rows 7000 10 | put
    has_formats data '1 2'
    compact --cold 0
    has_formats data '2 0'
    rows 7010 10 | put --dense all
    has_formats data '3 0'
    ask 'CREATE DATABASE other'
    rows 7020 10 | put
    has_formats data '4 0'
    rows 7030 10 | put --dense none
    has_formats data '4 1'
    guarded data
    compact
    only_tsm data
    unguarded data
    [ "$(ask 'SELECT count(f) FROM m' | cut -d , -f 2)" -eq 7040 ]
}

@test "tsm-raftd follows the choice of the directory, and its own choice stays" {
    rows 0 10 | put --dense all
    start_raftd --backup-bind none --flush-interval 100ms --compact-interval 0s
    send 'm,host=h0 f=1 1600050000'
    wait_until has_formats data '2 0'
    stop_server
    start_raftd --backup-bind none --dense none --compact-interval 100ms
    wait_until unguarded data
    only_tsm data
    stop_server
    start_raftd --backup-bind none --dense all
    guarded data
    stop_server
    rows 13000 10 | put
    has_formats data '1 [12]'
    [ "$(ask 'SELECT count(f) FROM m' | cut -d , -f 2)" -eq 21 ]
}

@test "tsm-raftd lifts the guard soon when the last dense file goes without a compaction" {
    rows 0 10 | put --dense all
    start_raftd --backup-bind none --dense none --compact-interval 0s
    sleep 2 # it searches, and finds the file
    guarded data
    ask 'DROP DATABASE db'
    wait_until unguarded data
}

# estimates CHOICE: -n changes nothing, and is within a tenth of what the conversion makes.
estimates() {
    sums data >before
    run -0 compact --cold 0 --dense "$1" -n
    echo "$output"
    sums data | diff before -
    [[ ${lines[0]} == *'about 0 blocks to copy, 45 to join'* ]]
    [[ ${lines[-1]} =~ would\ become\ about\ ([0-9.]+)kB ]]
    convert "$1"
    jq -en "${BASH_REMATCH[1]} * 1000 / $(bytes) | debug | . > 0.9 and . < 1.1"
}

@test "-n estimates the sizes in both directions, and changes nothing" {
    rows 0 12000 | put
    estimates all
    estimates none
    sums data >before
    rows 0 10 | put --dense all -n
    sums data | diff before -
}

@test "a plan converts, but makes no dense file before the choice or after --dense none" {
    rows 0 7000 | put
    remember
    sums data >before
    convert all --plan >plan
    [ "$(grep -c 'dense=1$' plan)" -eq 2 ]
    run -75 tsm-compact -d data --run plan
    [[ $output == *'takes no dense files'* ]]
    sums data | diff before -
    head -n 1 plan | compact --dense cold --run -
    has_formats data '1 1'
    guarded data
    compact --dense none
    run -75 tsm-compact -d data --run <(tail -n 1 plan)
    [[ $output == *'takes no dense files'* ]]
    has_formats data '0 2'
    unguarded data
    compact --dense cold
    compact --cold 0 --plan | compact --run -
    has_formats data '2 0'
    compact --dense none --plan >plan
    compact --dense none --run plan
    has_formats data '0 2'
    unguarded data
    unchanged
}

# killed CHOICE: while the file of the second shard is being written.
killed() {
    writes() { compgen -G 'data/data/db/autogen/2/*.tsm.tmp'; }
    convert "$1" --shard 1 || [ "$1 $?" = 'none 75' ] # the other shard is still dense
    tsm-compact -q -d data --cold 0 --dense "$1" --io-limit 1K 3>&- &
    pids=($!)
    wait_until writes
    kill -9 "${pids[0]}"
    wait "${pids[0]}" || true
    pids=()
    has_formats data '1 1'
    guarded data
    unchanged
    compact --cold 0
    [ -z "$(find data -name '*.tmp')" ]
    unchanged
    tsm-inspect verify data
}

@test "a conversion in either direction may be killed, and the next run finishes it" {
    rows 0 12000 | put
    remember
    killed all
    only_dense data
    killed none
    only_tsm data
    unguarded data
}

@test "--dense none without room changes nothing" {
    dense
    sums data >before
    run -75 compact --dense none --reserve 100%
    [[ $output == *'TSM files need about'*'Nothing has changed'* ]]
    sums data | diff before -
    rows 7000 10 | put
    has_formats data '3 0'
}

@test "blocks are copied between dense files" {
    for from in 0 3000; do
        rows $from 3000 | put --dense all
    done
    has_formats data '2 0'
    remember
    run -0 --separate-stderr compact --cold 0 --summary json
    echo "$stderr"
    [ "$(json 'copied_blocks == 30 and .joined_blocks + .merged_blocks == 0')" = true ]
    has_formats data '1 0'
    unchanged
    tsm-inspect verify data
}

@test "deletes and drops do to dense files what they do to TSM" {
    { rows 0 13000 && rows 0 100 | sed 's/^m/n/'; } | put
    cp -a data tsm
    convert all
    for statement in "DELETE FROM m WHERE time > '2020-09-15' AND time < '2020-09-15T07:00:00Z'" \
        "DELETE WHERE host =~ /2/ AND time < '2020-09-18'" "DROP SERIES FROM m WHERE host = 'h0'" \
        'DROP MEASUREMENT n' 'DROP SHARD 2'; do
        ask "$statement"
        run ! unchanged
        dir=tsm ask "$statement"
        remember tsm
        unchanged
    done
    compact --cold 0
    [ -z "$(find data -name '*.tombstone')" ]
    only_dense data
    unchanged
    ask 'DROP DATABASE db'
    has_formats data '0 0'
    guarded data
    compact --dense none
    unguarded data
}

# ---- tsm-inspect ----

@test "dump and report say of dense files what they say of TSM, but for the bytes" {
    unsigned=1 rows 0 7000 | put
    compact --cold 0
    facts() {
        tsm-inspect dump -f jsonl "$(first_file)" | jq -c 'del(.name, .bytes)'
        tsm-inspect dump --blocks -f jsonl "$(first_file)" | jq -c '[.key, .values, .first, .last]'
        tsm-inspect dump --summaries -f jsonl "$(first_file)" | jq -c 'del(.name)'
        tsm-inspect dump --series "$(first_file)"
        tsm-inspect report -f json data |
            jq 'del(.encodings, (.. | .bytes?, .bytes_per_value?, .percent?)) |
                (.largest_measurements, .largest_fields) |= sort'
    }
    facts >before
    [ "$(grep -c 'm,host=h1#!~#u' before)" -ge 7 ]
    convert all
    only_dense data
    facts | diff before -
    tsm-inspect report -f json data |
        jq -e ".total.bytes == $(bytes) and any(.encodings[]; .value_encoding == \"decimal\")"
}

# Two equal fields with irregular times, a constant, and many series that are mostly index.
uneven() {
    awk 'BEGIN {
        srand(1)
        for (i = 0; i < 20000; i++) {
            v = int(rand() * 100)
            printf "mains a=%d,b=%d %d%06d\n", v, v, i + 1, rand() * 999999
            printf "flat v=1 %d\n", i
        }
        for (i = 0; i < 50; i++) printf "switch,id=%d v=1 1\n", i }'
}

@test "report ranks measurements and fields by their part of the disk" {
    # shellcheck disable=SC2016 # a variable of jq
    adds_up='.total.bytes as $all | all(.largest_measurements, .largest_fields;
        (map(.bytes) | add - $all | fabs) < 3 and (map(.percent) | add | round) == 100)'
    for format in none all; do
        rm -rf data
        uneven | put --dense $format
        tsm-inspect report --top 1 -f json data |
            jq -e '[.measurements, .largest_measurements, .largest_fields | .[].measurement] ==
                ["switch", "mains", "mains"]'
        tsm-inspect report -f json data >here
        jq -e "$adds_up" here
        jq -e '.largest_fields[:2] | .[0].bytes == .[1].bytes and
            map(.field, .values, .evicted_bytes) == ["a", 20000, 0, "b", 20000, 0]' here
    done
    folder -q -d data --evict
    tsm-inspect report -f json data >away
    jq -e "$adds_up" away
    jq -es '(.[0].measurements | map(.bytes) | add) ==
        (.[1].largest_measurements | map(.evicted_bytes) | add)' here away
}

@test "valueBytes is the size of the files for each value" {
    for format in none all; do
        for names in mains flat switch .; do
            rm -rf data
            uneven | grep "^$names" | put --dense $format
            true_figure=$(tsm-inspect report -f json data | jq .total.bytes_per_value)
            tsm-query -d data -f jsonl "SHOW STATS FOR 'shard'" |
                jq -e ".valueBytes / $true_figure | debug | . > 0.95 and . < 1.05"
        done
    done
}

@test "a damaged block is found, and repair loses only that one" {
    dense
    remember
    file=$(first_file)
    offset=$(tsm-inspect dump --blocks -f jsonl "$file" | jq -s 'map(select(.key == "m,host=h1#!~#g"))[0].offset')
    flip "$file" $((offset + 50))
    run -5 tsm-inspect verify data
    [[ $output == *"$file: offset $offset"* ]]
    run -5 ask 'SELECT g FROM m'
    run -5 compact --dense none
    guarded data
    run -5 --separate-stderr tsm-inspect repair -f jsonl data
    jq -e '.lost_blocks == 1' <<<"$output"
    [ -e "$file.bad" ]
    tsm-inspect verify data
    [ "$(ask 'SELECT count(f), count(g) FROM m' | cut -d , -f 2,3)" = 7000,6000 ]
    compact
    unguarded data
}

@test "a damaged index, header or footer is found, and repair loses nothing" {
    dense
    ask "DELETE FROM m WHERE host = 'h1' AND time < '2020-09-16'"
    remember
    file=$(first_file)
    size=$(stat -c %s "$file")
    index=$((16#$(tail -c 8 "$file" | od -An -tx1 | tr -d ' ')))
    cp -a data sound
    for at in 1 "$index" $((index + 20)) $(((index + size) / 2)) -2; do
        echo "byte $at"
        rm -r data
        cp -a sound data
        flip "$file" "$at"
        run -5 tsm-inspect verify data
        [[ $output == *"$file"* ]]
        tsm-inspect repair data
        tsm-inspect verify data
        guarded data
        unchanged
    done
}

# ---- pools and backups ----

@test "evicted dense files answer, and the way back asks to fetch them" {
    mixed
    evict
    unchanged
    run -75 compact --dense none
    [[ $output == *'tsm-ship --fetch'* ]]
    guarded data
    unchanged
    tsm-ship -q -d data --fetch
    compact
    only_tsm data
    unguarded data
    unchanged
}

@test "a dense file that was just flushed is evicted, as a TSM file is" {
    rows 0 7000 | put --dense all
    remember
    folder -q -d data --evict
    [ "$(find data -name '*.tail' | wc -l)" -eq 2 ]
    unchanged
}

@test "evicted files stay dense when tsm-ship rewrites them for their deleted points" {
    mixed
    evict
    [ -z "$(find data -name '*.tombstone' -o -name '*.deletes')" ]
    tsm-ship -q -d data --fetch
    has_formats data '2 1'
    unchanged
}

@test "times that fields share cost few more requests to a bucket than TSM needs" {
    start_store
    python3 "$root/tests/tools/s3/distance.py" "$relay" "$port" 0 >relay.log 2>&1 3>&- &
    pids+=($!)
    export AWS_ENDPOINT_URL=http://127.0.0.1:$relay
    counts() { curl -sf "$AWS_ENDPOINT_URL/~counts"; }
    wait_until counts
    rows 0 60000 | awk '{$NF = 1600041600 + NR * 10 substr($NF, 11)} 1' | put
    compact --cold 0
    cp -a data tsm
    convert all
    cp -a data here
    age data tsm
    for name in data tsm; do
        tsm-ship -q --path-style --to "s3://pool/$name" -d $name --evict
        has_formats $name '0 0'
    done
    for query in 'SELECT * FROM m' "SELECT median(i) FROM m WHERE host = 'h1'" \
        'SELECT s FROM m ORDER BY time DESC LIMIT 1' \
        "SELECT g, s FROM m WHERE time > '2020-09-16' AND time < '2020-09-16T01:00:00Z'"; do
        dir=here ask -e "$query" >expected
        counts
        for name in tsm data; do
            rm -rf $name/cache
            dir=$name ask "$query" | cmp expected -
            counts | tee -a "$name.counts"
        done
    done
    jq -en --slurpfile tsm tsm.counts --slurpfile dense data.counts \
        '[$tsm, $dense] | transpose | map(map(.requests)) |
         all(.[1] > 0 and .[1] <= 2 * .[0]) and .[0][1] <= .[0][0] + 2'
}

@test "backups keep dense files, and what is restored has the guard and the choice" {
    mixed
    folder -q -d data --backup b
    folder -q --restore b -d shipped
    tsm-cluster -q -d data backup backup
    tsm-cluster -q restore backup restored
    tsm-inspect verify backup
    for name in shipped restored; do
        guarded $name
        has_formats $name '2 2'
        unchanged $name
        tsm-compact -q -d $name --cold 0
        only_dense $name
    done
}

@test "a backup that is renewed after --dense none has no guard" {
    dense
    tsm-cluster -q -d data backup backup
    guarded backup
    compact --dense none
    tsm-cluster -q -d data backup backup
    unguarded backup
    tsm-cluster -q restore backup restored
    unguarded restored
    has_formats restored '0 2'
}

@test "one database of a backup with dense files comes as TSM into a directory without them" {
    mixed
    tsm-cluster -q -d data backup backup
    rm -r data
    start_raftd --backup-bind none --compact-interval 0s
    tsm-cluster -q -d data restore backup db db
    stop_server
    only_tsm data
    unguarded data
    unchanged
}

served() {
    influx -port "$http" -database "$1" -format csv -execute "SELECT * FROM m WHERE ${2:-true}"
}

# influxd ignores tombstones when it restores, but not in a directory. Only h1 has some.
@test "influxd restores its backup of dense files: with tombstones, of a time range, evicted" {
    command -v influxd >/dev/null || skip "no influxd"
    mixed
    from=2020-09-14T06:00:00Z to=2020-09-15T23:00:00Z
    range="time >= '$from' AND time <= '$to'"
    start_raftd --backup-bind "127.0.0.1:$relay" --compact-interval 0s
    served db "host != 'h1'" >others
    served db "$range" >part
    [ "$(wc -l <part)" -gt 1000 ]
    for name in whole evicted; do
        if [ $name = evicted ]; then
            evict
            statement "DELETE FROM m WHERE host = 'h1' AND time > '2020-09-21T20:00:00Z'"
        fi
        served db >$name.csv
        influxd backup -host "127.0.0.1:$relay" -portable $name
        influxd backup -host "127.0.0.1:$relay" -portable -start $from -end $to ${name}_range
    done
    stop_server
    rm -r data
    start_influxd
    has() { served "$2" "$3" | cmp "$1" -; }
    for name in whole evicted; do
        influxd restore -host "127.0.0.1:$port" -portable -db db -newdb $name $name
        influxd restore -host "127.0.0.1:$port" -portable -db db -newdb ${name}_range ${name}_range
        wait_until has others $name "host != 'h1'"
        wait_until has part ${name}_range "$range"
        [ "$(served ${name}_range | wc -l)" -lt 4000 ]
    done
    for name in whole evicted; do
        stop_server
        rm -r data
        tsm-inspect restore $name data
        unguarded data
        only_tsm data
        start_influxd
        has $name.csv db
    done
}

# ---- the guard ----

# refused PROGRAM ARGUMENT…: it ends with a message about the guard, shows no point and changes
# nothing. The file `before` has the sums.
refused() {
    local status=0
    timeout 30 "$@" >out 2>err </dev/null 3>&- || status=$?
    echo "$*: $status: $(head -c 300 err)"
    case $status in 1 | 5) ;; *) return 1 ;; esac
    grep -qE 'meta\.db|proto:' out err || return
    ! grep -E 'host=|h[012]\b' out err || return
    sums data | diff before -
}

@test "no choice is made under influxd" {
    command -v influxd >/dev/null || skip "no influxd"
    rows 0 7000 | put
    start_influxd
    run ! convert all
    [[ $output == *influxd* ]]
    unguarded data
    only_tsm data
}

@test "--flush makes dense files of the log of a killed daemon, and warns of them" {
    dense
    start_raftd --backup-bind none
    send 'm,host=h0 f=1 1600050000'
    end_all
    wait "${pids[0]}" || true
    pids=()
    cp -a data copy
    tsm-raftd -d copy --flush
    remember copy
    run -0 tsm-raftd -d data --flush
    [[ $output == *'before tsm-compact --dense none'* ]]
    only_dense data
    unchanged
}

influxd_is_refused() {
    INFLUXDB_REPORTING_DISABLED=true INFLUXDB_BIND_ADDRESS=127.0.0.1:$port \
        INFLUXDB_HTTP_BIND_ADDRESS=127.0.0.1:$http INFLUXDB_META_DIR=$PWD/data/meta \
        INFLUXDB_DATA_DIR=$PWD/data/data INFLUXDB_DATA_WAL_DIR=$PWD/data/wal \
        refused influxd -config /dev/null
}

@test "influxd fails on a dense directory, and serves all after --dense none" {
    command -v influxd >/dev/null || skip "no influxd"
    mixed
    start_raftd --backup-bind none --compact-interval 0s
    served db >all
    stop_server
    [ "$(wc -l <all)" -gt 5000 ]
    sums data >before
    influxd_is_refused
    compact --dense none
    unguarded data
    start_influxd
    served db | cmp all -
}

@test "the link that releases up to 0.7.0 made is skipped by readers, and removed by writers" {
    local link=data/data/dense-files-need-a-newer-tsmkit
    dense
    [ ! -L $link ]
    for command in 'rows 7000 1 | put' "ask 'CREATE DATABASE other'" \
        'start_raftd --backup-bind none'; do
        echo "$command"
        ln -s "${link##*/}" $link
        tsm-inspect verify data
        eval "$command"
        [ ! -L $link ]
        guarded data
    done
    only_dense data
}

@test "the guard stays while a file that may be dense has a damaged header" {
    rows 0 1000 | put --dense all
    ask 'SELECT * FROM m' >before
    printf X | dd of="$(find data/data -name '*.tsm')" conv=notrunc status=none
    run compact --dense none
    [ "$status" -ne 0 ]
    [[ $output == *'is damaged, and may be dense'* ]]
    guarded data
    tsm-inspect repair data
    guarded data
    compact --dense none
    unguarded data
    only_tsm data
    ask 'SELECT * FROM m' | cmp - before
}

@test "a database or policy with the name of a NAS's folder is not skipped" {
    for names in '#recycle autogen' 'db .recycle'; do
        read -r db rp <<<"$names"
        rm -rf data
        mkdir data
        tsm-query -d data "CREATE DATABASE \"$db\" WITH NAME \"$rp\""
        rows 0 7000 | tsm-ingest -q -d data -b "$db"
        convert all
        [ "$(tsm-inspect export data/data | grep -c ' f=\|,f=')" -eq 7000 ]
        evict
        run ! convert none
        guarded data
        mv data/meta/meta.db .
        run ! put <<<'m v=1 1'
        mv meta.db data/meta
        tsm-query -d data "DROP DATABASE \"$db\""
        [ ! -e "data/data/$db" ]
        rm -rf pool/* pool/.[a-z]*
    done
}
