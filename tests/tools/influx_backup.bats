#!/usr/bin/env bats
# tests/tools/influx_backup.bats: tsm-inspect verify and restore on the backups of influxd.
# shellcheck disable=SC2030,SC2031,SC2154 # each test has its own environment; bats sets stderr
bats_require_minimum_version 1.5.0
load ../lib/s3_store
load ../lib/influxd

# A backup is named after its second, and -since counts in seconds.
backup() {
    sleep 1.1
    influxd backup -host "127.0.0.1:$port" "$@" >>backup.log
}

# Shard 1 has the values 1 and 2, shard 2 has 4. Later shard 1 gets 8.
setup_file() {
    command -v influxd >/dev/null || return 0
    BATS_TEST_TMPDIR=$BATS_FILE_TMPDIR prepare
    start_influxd inmem
    statement 'CREATE DATABASE db'
    send_to_file 'm v=1 1' 'm,k=a v=2 90000' 'm v=4 900000'
    backup -portable portable
    backup -database db legacy
    since=$(date -u +%FT%TZ)
    send_to_file 'm v=8 2'
    cp -r portable since
    cp -r portable twice
    backup -portable -since "$since" since
    backup -database db -since "$since" legacy
    statement 'DELETE FROM m WHERE time > 800000000000000'
    backup -portable twice
    backup -portable -start 1970-01-01T00:00:00Z -end 1970-01-01T01:00:00Z ranges
    backup -portable -start 1970-01-01T01:00:00Z -end 1970-01-03T00:00:00Z ranges
    stop_server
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

take() {
    rm -rf backup
    cp -r "$BATS_FILE_TMPDIR/$1" backup
}

# both STATUS WORDS OPTION…: verify and restore end alike, and say these words.
both() {
    rm -rf new
    run "-$1" tsm-inspect verify backup "${@:3}"
    [[ $output == *"$2"* ]]
    [ -z "$(ls scratch)" ]
    mkdir -p new/lost+found
    run "-$1" tsm-inspect restore backup new "${@:3}"
    [[ $output == *"$2"* ]]
    [ ! -e new/restore.tmp ]
}

sum_is() {
    [[ $(tsm-query -d new -b db -f csv 'SELECT sum(v) FROM m') == *",$1" ]]
}

@test "sound backups are restored; of two full ones the newer counts" {
    take portable
    both 0 '2 '
    sum_is 7
    take legacy
    both 0 '3 '
    sum_is 15
    take twice
    both 0 file
    sum_is 11
}

@test "each missing part of a portable backup is named, and the rest is restored" {
    take portable
    rm backup/*.s1.tar.gz
    both 5 's1.tar.gz: is missing'
    sum_is 4
    rm backup/*.s2.tar.gz backup/*.meta
    both 5 's2.tar.gz: is missing'
    [[ $output == *'.meta: is missing'*'s1.tar.gz: is missing'* ]]
    take portable
    rm backup/*.manifest
    both 5 'no manifest lists it'
}

@test "a damaged archive or manifest is named" {
    for at in 0 100 -6; do # -6: gzip's checksum
        take portable
        flip backup/*.s2.tar.gz "$at"
        both 5 s2.tar.gz
    done
    for size in 0 100 -1; do
        take portable
        truncate -s "$size" backup/*.s2.tar.gz
        both 5 s2.tar.gz
    done
    cp backup/*.s1.tar.gz backup/*.s2.tar.gz
    both 5 'is no file of shard 2'
    for word in files fileName shardID '}'; do
        take portable
        sed -i "s/$word/x/" backup/*.manifest
        both 5 .manifest:
    done
}

@test "a legacy backup: gaps, damaged blocks and cut archives are named" {
    take legacy
    rm backup/db.autogen.00001.00
    both 5 'db.autogen.00001.00: is missing'
    take legacy
    flip backup/db.autogen.00002.00 530
    both 5 'db.autogen.00002.00: db/autogen/2/000000001-000000001.tsm: offset 5'
    take legacy
    truncate -s 1024 backup/db.autogen.00002.00
    both 5 'is cut short'
    rm backup/db.autogen.00002.*
    both 0 'shard 2 has no archive'
    rm backup/meta.*
    both 5 meta.db
}

@test "a portable backup that has failed at a shard is refused, although it has a manifest" {
    take portable
    touch backup/db.autogen.00003.00.pending
    both 5 'influxd backup did not finish'
}

@test "more than 100 legacy backups in one folder all count" {
    take legacy
    mv backup/db.autogen.00001.01 backup/db.autogen.00001.100
    for n in {01..99}; do
        head -c 1024 /dev/zero >"backup/db.autogen.00001.$n"
    done
    both 0 file
    sum_is 15
}

@test "portable backups with -since or of ranges are not taken for full ones" {
    take since
    both 5 'use --incremental'
    both 0 file --incremental
    sum_is 15
    take ranges
    both 5 'a folder of its own'
}

@test "a stop of tsm-raftd stores the shards that influxd restore has sent" {
    seq 0 10 2999999 | sed 's/^/m v=1 /' | tsm-ingest -q -d data -b db --precision s
    start_raftd --backup-bind "127.0.0.1:$port"
    influxd backup -portable -host "127.0.0.1:$port" backup
    influxd restore -portable -host "127.0.0.1:$port" -db db -newdb copy backup
    stop_server
    [ "$(tsm-query -d data -b copy -f line 'SELECT count(v) FROM m')" = 'm count=300000i 0' ]
}

@test "a stop of tsm-raftd fails if such a shard cannot be stored" {
    start_raftd --backup-bind "127.0.0.1:$port"
    exec 7<>"/dev/tcp/127.0.0.1/$port" # an idle client keeps the next one waiting
    printf '\3\7%s' '12345678 no archive' >"/dev/tcp/127.0.0.1/$port"
    kill "${pids[-1]}"
    wait "${pids[-1]}" || echo $? >status
    [ "$(cat status)" = 1 ]
    grep 'restore: not complete' server.log
}

@test "influxd opens a directory whose policy is marked as restored" {
    tsm-query -d old 'CREATE DATABASE db WITH DURATION 30d'
    tsm-ingest -q -d old -b db <<<'m v=7'
    tsm-cluster -d old backup saved
    run -0 tsm-cluster restore saved data
    [[ $output == *"do not expire before"* ]]
    start_influxd
    [[ $(statement 'SELECT v FROM m') == *,7 ]]
}
