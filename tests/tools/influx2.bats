#!/usr/bin/env bats
# tests/tools/influx2.bats: directories and backups of InfluxDB 2, and influxd's variables.
# The shards are those of a real influxd 1.x; influx2.py puts the rest of 2.x around them.
# shellcheck disable=SC2030,SC2031,SC2154 # each test has its own environment; bats sets stderr
bats_require_minimum_version 1.5.0
load ../lib/s3_store
load ../lib/influxd

# db has 1 and 2 in files, and 4, which has a tombstone. In `logged` it also has 8, the deleted 16
# and a shard with 32, all only in the WAL.
setup_file() {
    command -v influxd >/dev/null || return 0
    BATS_TEST_TMPDIR=$BATS_FILE_TMPDIR prepare
    start_influxd tsi1
    statement 'CREATE DATABASE db'
    send_to_file 'm v=1 1' 'm v=4 2' 'm,k=a v=2 900000'
    stop_server
    start_influxd tsi1 1h
    statement 'DELETE FROM m WHERE time = 2s'
    stop_server
    cp -r data filed
    start_influxd tsi1 1h
    send 'm v=8 3' 'm v=16 4' 'm v=32 9000000'
    statement 'DELETE FROM m WHERE time = 4s'
    stop_server
    mv data logged
    local db value=10
    for db in a b c d e; do
        tsm-ingest -q -d five -b "$db" <<<"m v=$value 1"
        value=$((value * 10))
    done
}

teardown_file() {
    end_all
}

setup() {
    command -v influxd >/dev/null || skip "no influxd"
    prepare
    export TMPDIR=$PWD/scratch
    mkdir scratch
}

# two SOURCE OPTION…: makes `old`.
two() {
    python3 "$root/tests/tools/influx2.py" "$BATS_FILE_TMPDIR/$1" old "${@:2}"
}

# Names, times of the last change, links and content.
state() {
    find old -printf '%p %C@ %n\n' | sort
    find old -type f -exec sha256sum {} + | sort
}

# sum_is DB SUM [POLICY]
sum_is() {
    [[ $(tsm-query -d new -b "$1" ${3:+-p "$3"} -f csv 'SELECT sum(v) FROM m') == *",$2" ]]
}

databases() {
    tsm-query -d new -f csv --no-header 'SHOW DATABASES' | cut -d, -f3 | sort | xargs
}

# both STATUS WORDS OPTION…: with and without -n it ends alike, and says these words.
both() {
    rm -rf new
    run "-$1" tsm-inspect restore -n old new "${@:3}"
    [[ $output == *"$2"* ]]
    [ ! -e new ]
    [ -z "$(ls scratch)" ]
    run "-$1" tsm-inspect restore old new "${@:3}"
    [[ $output == *"$2"* ]]
}

@test "a directory: files, tombstones and WAL arrive, and the source stays as it is" {
    two logged --bucket db/autogen=acme:plant --filler 70
    [ -n "$(find old -name '*.tombstone')" ]
    [ -n "$(find old -name '*.wal' -size +0)" ]
    before=$(state)
    both 0 "database 'plant', default policy 'autogen': 3 shards"
    [[ $output == *"not carried over: tokens"* && $output != *warning* ]]
    sum_is plant 43
    [ "$(databases | wc -w)" = 71 ]
    run -1 grep -r not-a-real-token new
    tsm-inspect verify new
    tsm-query -d new -b plant 'DELETE FROM m WHERE time = 3s'
    echo 'm v=64 99000000000000000' | tsm-ingest -q -d new -b plant
    tsm-compact -q -d new
    sum_is plant 99
    tsm-inspect verify new
    rm -r new
    tsm-inspect restore old/engine new
    sum_is plant 43
    run -2 tsm-inspect restore old old/engine/data/x/y
    run -1 tsm-inspect restore old old
    [ "$(state)" = "$before" ]
}

@test "the layout of the Helm chart: data and wal beside influxd.bolt" {
    two logged --bucket db/autogen=acme:plant
    mv old/engine/* old
    rmdir old/engine
    before=$(state)
    for from in old old/data; do
        tsm-inspect restore $from new
        sum_is plant 43
        rm -r new
    done
    tsm-inspect verify old
    run -1 tsm-ingest -d old -b db <<<'m v=1'
    [[ $output == *"InfluxDB 2"* ]]
    [ "$(state)" = "$before" ]
}

@test "tsm-raftd and influxd 1.x serve the new directory" {
    two logged --bucket db/autogen=acme:db
    tsm-inspect restore old data
    start_influxd inmem 1h
    [[ $(statement 'SELECT sum(v) FROM m') == *,43 ]]
    stop_server
    start_raftd --backup-bind none
    curl -sSf "http://127.0.0.1:$http/api/v2/write?org=acme&bucket=db" --data-binary 'm v=64 5'
    [[ $(statement 'SELECT sum(v) FROM m') == *,107 ]]
    stop_server
}

@test "a backup, compressed or not; of several the newest of each bucket" {
    for plain in '' --plain; do
        rm -rf old
        two filed --backup ${plain:+"$plain"} --map db/autogen=plant/raw
        before=$(state)
        both 0 "database 'plant', default policy 'raw': 2 shards"
        sum_is plant 3
        tsm-inspect verify new
        run -0 tsm-inspect verify old
        [[ $output == *"2 TSM files"*sound* ]]
        [ "$(state)" = "$before" ]
    done
    cp -r "$BATS_FILE_TMPDIR/filed" later
    tsm-query -d later 'DROP SHARD 1'
    python3 "$root/tests/tools/influx2.py" later old --backup --stamp 20240502T120000Z
    both 0 '1 shard'
    sum_is db 2
    two five --backup --stamp 20240503T120000Z
    both 2 'are the same shard'
}

@test "docs/migration.md: the commands for InfluxDB 2" {
    printf 'boiler t=1 %s\n' 1 2 3 | tsm-ingest -q -d one -b plant
    python3 "$root/tests/tools/influx2.py" one influxdb --bucket plant/autogen=acme:plant
    python3 "$root/tests/tools/influx2.py" one backup --bucket plant/autogen=acme:plant --backup
    sed -n '/^## From InfluxDB 2/,/^## /p' "$root/docs/migration.md" |
        awk '/^```$/ {on = 0} on {print} /^```sh$/ {on = 1}' |
        sed -E 's,/var/(lib|tmp)/,,g' >page.sh
    run -0 bash -e page.sh
    [ "$(grep -c 'Z,3$' <<<"$output")" = 2 ]
}

@test "names: a/b, mappings, and which policy is the default" {
    for kind in '' --backup; do
        rm -rf old
        two five ${kind:+"$kind"} --bucket a/autogen=acme:x/week --bucket b/autogen=acme:x \
            --map c/autogen=y/one --map 'd/autogen=y/two!' --map d/autogen=alias/z \
            --bucket e/autogen=acme:y/one
        both 0 "clients of the mapping 'alias/z' of 'acme' have to use 'y/two'"
        [[ $output == *"clients of bucket 'c/autogen' of 'acme' have to use 'y/one'"* ]]
        [[ $output != *"clients of bucket 'x"* ]]
        sum_is x 10 week
        sum_is x 100
        sum_is y 1000 one
        sum_is y 10000
        # A mapping hides the bucket of that name.
        sum_is "$(databases | grep -oE '[0-9a-f]{16}')" 100000
    done
}

@test "names: two organizations, the server's own buckets, and what no folder can be called" {
    for kind in '' --backup; do
        rm -rf old
        two five ${kind:+"$kind"} --bucket a/autogen=north:x --bucket b/autogen=south:x \
            --bucket c/autogen=north:_monitoring --bucket 'd/autogen=north:grün/b/c' \
            --bucket e/autogen=north:../..
        both 0 "clients of bucket 'x' of 'south' have to use 'south_x/autogen'" -q
        both 0 "bucket '_monitoring' of 'north' ("
        [[ $output == *"left out as the server's own"* ]]
        id=$(grep -oP "bucket '\.\./\.\.' of 'north' \(\K\w+" <<<"$output")
        south=$(grep -oP "bucket 'x' of 'south' \(\K\w+" <<<"$output")
        [ "$(databases)" = "$(printf '%s\n' "$id" grün north_x south_x | sort | xargs)" ]
        sum_is north_x 10
        sum_is south_x 100
        sum_is grün 10000 b_c
        sum_is "$id" 100000
        both 0 '' -b _monitoring
        [ "$(databases)" = _monitoring ]
        sum_is _monitoring 1000
        both 0 '' -p b_c
        [ "$(databases)" = grün ]
        TSM_DB=north_x both 0 '' --rename "$south=y/r" --rename _monitoring=y
        sum_is x 10
        sum_is y 100 r
        sum_is y 1000
        both 1 'no bucket gets' -b x
        both 2 'several organizations' --rename x=y
        both 2 'no such bucket' --rename z=y
        both 2 'is not BUCKET=' --rename "$id"
        both 2 'invalid name' --rename "$id=.."
        both 2 'renamed twice' --rename "$id=y" --rename ../..=z
        both 2 'another bucket has this name' --rename "$id=y" --rename "$south=y"
        [ ! -e new ]
    done
}

@test "expired shards are restored, and stay" {
    cp -r "$BATS_FILE_TMPDIR/filed" short
    tsm-query -d short 'ALTER RETENTION POLICY autogen ON db DURATION 30d'
    for kind in '' --backup; do
        rm -rf old new
        python3 "$root/tests/tools/influx2.py" short old ${kind:+"$kind"} --bucket "db/autogen=o:it's"
        run -0 tsm-inspect restore old new
        [[ $output == *"the restored points of \"it's\".autogen do not expire before"* ]]
        tsm-compact -q -d new
        sum_is "it's" 3
    done
}

@test "a directory: what is damaged, lost or unknown is named" {
    two logged
    cp -r old sound
    again() {
        rm -r old
        cp -r sound old
    }
    flip old/engine/data/*/autogen/2/*.tsm 12
    both 5 'checksum'
    [[ $output == *"old/engine/data/"*"/autogen/2/"* ]]
    again
    cp -r old/engine/data/*/autogen/2 "$(echo old/engine/data/*/autogen)/9"
    both 5 'influxd.bolt does not know this shard'
    sum_is db 43
    again
    rm -r old/engine/*/*/autogen/2
    both 0 'shard 2 has no folder'
    sum_is db 41
    rm -r old/engine/wal
    both 0 'wal: is missing'
    rm -r old/engine/data/*
    both 5 "is missing, with the shards of bucket 'db/autogen'"
    rm -r old/engine
    both 1 'old/engine: is missing; if bolt-path'
    ln -s ../sound/engine old
    both 0 ''
    truncate -s 12288 old/influxd.bolt
    both 5 'old/influxd.bolt: table v1_tsm1_metadata: page'
    : >old/influxd.bolt
    both 5 'is no Bolt file'
    again
    sed -i 's/"orgID"/"orgIE"/' old/influxd.bolt
    both 5 "is no JSON object with 'orgID'"
    [ ! -e new ]
    rm old/influxd.bolt
    run -1 tsm-inspect restore old/engine new
    [[ $output == *'influxd.bolt: is missing'* ]]
}

@test "a backup: what is damaged or lost is named" {
    two five --backup --map a/autogen=y/one
    cp -r old sound
    again() {
        rm -r old
        cp -r sound old
    }
    rm old/*.2.tar.gz
    both 5 '2.tar.gz: is missing'
    sum_is y 10
    both 0 '' -b c
    truncate -s -9 old/*.3.tar.gz
    both 5 '3.tar.gz' -b c
    again
    flip old/*.bolt.gz -6
    both 5 'bolt.gz: incorrect data check'
    rm old/*.bolt.gz
    both 0 'mappings to databases are not known'
    sum_is a 10
    cp old/*.1.tar.gz old/20240502T120000Z.1.tar.gz
    both 5 'no manifest lists it'
    again
    sed -i '0,/"endTime": "1/s//"endTime": "x/' old/*.manifest
    both 5 "bucket 'a/autogen' has no valid list of shards"
    sum_is b 100
    sed -i '/manifestVersion/d' old/*.manifest
    both 1 'is no manifest of version 2'
    truncate -s 100 old/*.manifest
    both 5 'has no manifest with a bucket'
    [ ! -e new ]
}

@test "a directory whose influxd runs is refused" {
    two logged
    sleep 60 4<>old/influxd.bolt 3>&- &
    pids+=($!)
    wait_until test -e "/proc/$!/fd/4"
    both 75 'influxd.bolt: in use by'
    [ ! -e new ]
}

@test "a killed restore is no data directory, and can be repeated" {
    ${CC:-cc} -shared -fPIC -o odd_disk.so "$root/tests/tools/odd_disk.c" -ldl
    for kind in '' --backup; do
        rm -rf old
        if [ "$kind" ]; then two filed --backup && sum=3; else two logged && sum=43; fi
        refused=0
        for ((step = 1; step < 100; step++)); do
            rm -rf new
            run env LD_PRELOAD="$PWD/odd_disk.so" ASAN_OPTIONS="${ASAN_OPTIONS-}:verify_asan_link_order=0" \
                KILL_AT=$step tsm-inspect restore old new
            [ "$status" = 137 ] || break
            if [ ! -e new/meta/meta.db ]; then
                run -5 tsm-query -d new 'SHOW DATABASES'
                [[ $output == *'a restore has not finished'* ]]
                run -5 timeout 20 tsm-raftd -d new --bind none --backup-bind none
                tsm-inspect restore -q old new
                refused=$((refused + 1))
            fi
            sum_is db "$sum"
        done
        [ "$status" = 0 ]
        [ "$refused" -ge 4 ]
    done
}

@test "every program says what the directory is, and writes nothing there" {
    two logged
    before=$(state)
    for dir in old old/engine old/engine/data; do
        while read -r -a command; do
            run -1 timeout 20 "${command[@]}" -d "$dir" </dev/null
            [[ $output == *"of InfluxDB 2"*"'tsm-inspect restore $dir NEW_DIR'"* ]]
        done <<EOF
tsm-query SHOW
tsm-ingest -b db
tsm-compact
tsm-inspect repair
tsm-ship --to $PWD/pool
tsm-query SHOW $dir
tsm-cluster status
tsm-cluster -H http://127.0.0.1:$http restore $dir new
tsm-raftd --bind none --backup-bind none
tsm-raftd --flush
tsm-proxy --backend http://127.0.0.1:$http --bind 127.0.0.1:$port
EOF
        run -0 tsm-inspect verify "$dir"
        [[ $output == *"of InfluxDB 2"*"2 TSM files"*sound* ]]
        run -0 --separate-stderr tsm-inspect export "$dir"
        [[ $output == *'m,k=a v=2 900000000000000'* && $stderr == *'of InfluxDB 2'* ]]
    done
    [ "$(state)" = "$before" ]
    mv old/engine apart
    run -1 tsm-query -d apart 'SHOW DATABASES'
    [[ $output == *'is the engine folder of InfluxDB 2'* ]]
}

@test "a data directory beside or with InfluxDB 2, or with a name like an id, is served" {
    two logged --bucket db/autogen=acme:plant
    run -0 tsm-ingest -q -d old/mine -b 0123456789abcdef <<<'m v=1 1'
    run -0 tsm-query -d old/mine 'SHOW DATABASES'
    [[ $output == *0123456789abcdef* && $output != *'InfluxDB 2'* ]]
    cp -r "$BATS_FILE_TMPDIR"/filed/* old # as after influxd upgrade
    run -0 tsm-query -d old -b db -f csv 'SELECT sum(v) FROM m'
    [[ $output == *'has an InfluxDB 2 as well'*,3 ]]
    tsm-inspect restore old new
    sum_is plant 43
}

@test "variables of influxd get a warning with our option, and no value is printed" {
    export INFLUXDB_HTTP_AUTH_ENABLED=true INFLUXDB_ADMIN_USER=secret1 INFLUXDB_ADMIN_PASSWORD=secret2 \
        INFLUXDB_HTTP_SHARED_SECRET=secret3 INFLUXDB_HTTP_HTTPS_ENABLED=1 INFLUXDB_DATA_DIR=secret4 \
        INFLUXDB_UDP_0_DATABASE=secret5 INFLUXDB_COLLECTD_ENABLED=true INFLUXDB_HTTP_LOG_ENABLED=false \
        INFLUXDB_META_DIR='' INFLUXDB_URL=x INFLUXDB_VERSION=1.8 INFLUXDB_SERVICE_HOST=x \
        INFLUXDB_COLLECTD_BATCH_SIZE=1
    mkdir data
    run -0 tsm-raftd -q --flush -d data
    [ "${#lines[@]}" = 9 ]
    [[ $output != *secret[0-9]* ]]
    for words in 'HTTP_AUTH_ENABLED is ignored, and nobody needs a password: use option --auth' \
        'ADMIN_USER is ignored: run CREATE USER' 'SHARED_SECRET is ignored: use option --jwt-secret' \
        'HTTPS_ENABLED is ignored: use option --tls-certificate' 'use option --udp-database' \
        'use option --data-dir' 'COLLECTD_ENABLED is ignored: use option --collectd-bind' \
        'COLLECTD_BATCH_SIZE is ignored: there is no such setting'; do
        [[ $output == *"$words"* ]]
    done
    run -0 tsm-raftd -q --flush -d data --auth --log-requests
    [[ $output != *AUTH_ENABLED* && $output == *'LOG_ENABLED is ignored: option --log-requests is set'* ]]
    tsm-proxy -d spool --backend "http://127.0.0.1:$port" --bind "127.0.0.1:$http" 2>proxy.log 3>&- &
    pids+=($!)
    wait_until grep -q 'use option --udp-database of tsm-raftd' proxy.log
    wait_until grep -q 'nobody needs a password: use option --auth$' proxy.log
}

@test "each option that such a warning names is one of tsm-raftd" {
    mapfile -t variables < <(awk -F'"' '
        /^static const/ {split($0, words, /[ []/); section = words[5] == "top" ? "" : words[5] "_"}
        /^ *(MAPS|RULE|TUNES_LIKE)\(/ && !/NULL/ {print toupper("INFLUXDB_" section $2) "=true"}
        ' "$root/lib/cli/influx_keys.c" | tr - _)
    [ "${#variables[@]}" -gt 30 ]
    mkdir data
    run -0 env "${variables[@]}" tsm-raftd -q --flush -d data
    [ "$(grep -c 'use option --[a-z-]*$' <<<"$output")" = "${#variables[@]}" ]
}
