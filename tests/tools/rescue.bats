#!/usr/bin/env bats
# tests/tools/rescue.bats: a restore with --skip-corrupt loses only what its messages name.
# shellcheck disable=SC2030,SC2031,SC2154 # each test has its own environment; pool.bash sets names
bats_require_minimum_version 1.5.0
load pool

# Shard 1 is plain, 2 has a tombstone, and 3 is in another database.
fill() {
    weeks 0 2
    weeks 0 1 n other
    tsm-query -d data -b db "DELETE FROM m WHERE host = 'h1' AND time >= 1600700000s"
    tsm-query -d data "CREATE USER reader WITH PASSWORD 'secret'"
}

ask() {
    tsm-query -H "http://127.0.0.1:$http" "$@"
}

# served FILE: all points, from a daemon on ./data, which is then removed.
served() {
    serve
    ask -f csv 'SHOW DATABASES' | sed '1d; s/.*,//' | while read -r db; do
        ask -b "$db" -f line 'SELECT * FROM /./ GROUP BY *'
    done | sort >"$1"
    ask 'SHOW USERS' >users
    stop_daemon
    rm -r data
}

# rescues MOST COMMAND…: no point is wrong, at most so many are lost, and these are named.
rescues() {
    run "${@:2}"
    if ((status)); then
        [[ $status == 5 && $output == *--skip-corrupt* ]]
        rm -rf data
        run -5 "${@:2}" --skip-corrupt
    fi
    echo "$output"
    tsm-inspect verify data
    served got
    [ -z "$(comm -13 all got)" ]
    comm -23 all got >lost
    (($(wc -l <lost) <= $1))
    while read -r db from to; do
        awk -v db="$db" -v from="$(date -d "$from" +%s%N)" -v to="$(date -d "$to" +%s%N)" \
            '(/^n/ ? "other" : "db") != db || $3 < from || $3 >= to' lost >rest
        mv rest lost
    done < <(sed -nE "s/.*database '(\w+)'.* from (\S+) to (\S+): .*/\1 \2 \3/p" <<<"$output")
    [ ! -s lost ]
}

# each_file FOLDER COMMAND…: damages one file after the other.
each_file() {
    local file most
    cp -a "$1" sound
    for file in $(find "$1" -type f -size +0 | sort); do
        echo "damaged: $file"
        flip "$file" $(($(stat -c %s "$file") / 2))
        case $file in
        *.tsm) most=1000 ;; # one block
        *.tombstone) most=6000 ;;
        *.log) most=1 ;;
        *) most=0 ;;
        esac
        rescues $most "${@:2}"
        grep -q reader users || [[ $output == *'infinite retention: users'*missing* ]]
        cp -a --remove-destination "sound/${file#*/}" "$file"
    done
}

has_logged() {
    tsm-query -d data -b db -f line 'SELECT x FROM logged' | grep -q "x=$1"
}

# Shard 4 gets two records in a log, and no file.
leave_log() {
    mkfifo lines
    tsm-ingest -q -d data -b db --wal on --sync always <lines 3>&- &
    local writer=$!
    pids+=("$writer")
    exec 7>lines
    for x in 1 2; do
        echo "logged x=$x 170000000${x}000000000" >&7
        wait_until has_logged $x
    done
    kill -KILL "$writer"
    wait "$writer" || true
    exec 7>&-
}

@test "a bad byte in any file of a backup folder costs only what is named" {
    fill
    leave_log
    tsm-cluster -d data backup saved
    ls saved/wal/db/autogen/4/*.log saved/data/db/autogen/2/*.tombstone
    served all
    each_file saved tsm-cluster restore saved data
    tsm-cluster restore saved whole --skip-corrupt
    run -0 tsm-cluster -n restore saved dry --skip-corrupt
    [ ! -e dry ]
    flip saved/backup 50
    flip saved/meta/meta.db 50
    rescues 0 tsm-cluster restore saved data
    [[ $output == *'catalog is lost'* ]]
    cp sound/meta/meta.db saved/meta
    LC_ALL=C sed -i 's/host=h2#/host=h9#/' saved/data/db/autogen/2/*.tsm
    rescues 6000 tsm-cluster restore saved data
    [[ $output == *'key may be wrong'* ]]
    cp sound/data/db/autogen/2/*.tsm saved/data/db/autogen/2
    rm saved/data/db/autogen/2/*.tombstone
    rescues 6000 tsm-cluster restore saved data
    [[ $output == *'.tsm.bad: set aside'* ]]
    rm saved/backup
    run -1 tsm-cluster restore saved data
    [[ $output == *--skip-corrupt* ]]
}

@test "a bad byte in any object of a pool costs only what is named" {
    fill
    leave_log
    second -d data --backup a
    served all
    each_file second second --restore a -d data
    second --restore a -d whole --skip-corrupt
    mv second/~list/a list
    rescues 0 second --restore a -d data
    mv list second/~list/a
    rm second/other/autogen/3/*
    rescues 6000 second --restore a -d data
    object=$(cd sound && echo other/autogen/3/*)
    mkdir "second/$object" # It opens, but cannot be read.
    run -5 second --restore a -d data --skip-corrupt
    [[ $output == *"database 'other'"*'has all that is intact' ]]
}

@test "a pool's damaged manifest gets its dense files, but none of other backups" {
    fill
    tsm-compact -q -d data --dense all --cold 0
    second -d data --backup old
    tsm-query -d data 'DROP DATABASE other'
    second -d data --backup a
    served all
    flip second/~list/a 50
    rescues 0 second --restore a -d data
}

@test "a large object, whose damage shows only after the directory answers" {
    awk 'BEGIN { for (i = 0; i < 50000; i++) printf "m x=%.16f %d\n", sin(i * i), i }' |
        tsm-ingest -q -d data -b db
    second -d data --backup a
    served all
    flip second/db/autogen/1/*.tsm 100
    rescues 1000 second --restore a -d data
}

@test "a backup with references: damaged tails and objects" {
    evicted
    tsm-cluster -d data backup --references saved
    served all
    flip saved/data/db/autogen/1/*.tail -20
    rescues 0 tsm-cluster restore saved data
    flip pool/db/autogen/2/*.tsm 100
    rescues 1000 tsm-cluster restore saved data
    flip saved/data/db/autogen/1/*.tail 20
    rescues 7000 tsm-cluster restore saved data
}

@test "the backups of influxd: damaged archives, manifest and catalog" {
    command -v influxd >/dev/null || skip "no influxd"
    fill
    serve
    influxd backup -host "127.0.0.1:$relay" -portable saved
    stop_daemon
    served all
    flip saved/*.manifest 0
    rescues 0 tsm-inspect restore saved data
    flip saved/*.manifest 0
    flip saved/*.meta 0
    rescues 0 tsm-inspect restore saved data
    flip saved/*.meta 0
    flip saved/*.s1.tar.gz 20000
    rm saved/*.s3.tar.gz
    rescues 12000 tsm-inspect restore saved data
}

@test "a backup and a directory of InfluxDB 2" {
    fill
    python3 "$root/tests/tools/influx2.py" data saved --backup
    python3 "$root/tests/tools/influx2.py" data old
    served all
    flip saved/*.manifest 0
    rescues 0 tsm-inspect restore saved data
    flip old/engine/data/*/autogen/1/*.tsm 100
    flip old/engine/data/*/autogen/2/*.tombstone 30
    rescues 7000 tsm-inspect restore old data
}
