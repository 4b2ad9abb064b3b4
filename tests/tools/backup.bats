#!/usr/bin/env bats
# tests/tools/backup.bats: a backup is complete or fails: by tsm-cluster, tsm-ship and influxd backup.
# shellcheck disable=SC2030,SC2031,SC2154 # each test has its own environment; pool.bash sets names
bats_require_minimum_version 1.5.0
load pool
load ../lib/servers

# Makes each kind of backup beside the daemon, and restores it when the pool has gone.
all_kinds() {
    "$@" tsm-cluster -d data backup saved
    mkdir -p second
    "$@" tsm-ship --to "file://$PWD/second" -d data --backup a
    influxd backup -portable -host "127.0.0.1:$relay" portable
    mv pool gone
    "$@" tsm-cluster restore saved one
    second --restore a -d two
    tsm-inspect restore portable three
    for restored in one two three; do has_all $restored; done
    tsm-inspect verify saved second "file://$PWD/second"
    mv gone pool
}

# bats test_tags=quick
@test "each kind of backup has evicted files, their deletes, and the newest points" {
    evicted
    serve
    weeks 1 2 late
    tsm-query -d data -b db "DELETE FROM m WHERE host = 'h1'"
    points data >all
    [ "$(wc -l <all)" -eq 20000 ]
    all_kinds
    mv pool gone # a renewal needs nothing that the backup has
    run -0 tsm-cluster -d data backup saved
    [[ $output == *"0 copies"* ]]
}

@test "without hard links, and with lost+found" {
    need_odd_disk
    evicted
    weeks 2 1
    points data >all
    mkdir -p {saved,one,two,second}/lost+found
    LD_PRELOAD=$PWD/odd_disk.so NO_LINKS=1 serve
    all_kinds "${odd[@]}" NO_LINKS=1
    [ -z "$(find saved one -type f -links +1)" ]
    [ -d saved/lost+found ]
}

@test "a database on another disk is backed up and fetched, and missed when that is not mounted" {
    evicted
    weeks 2 1
    points data >all
    elsewhere=$(mktemp -d -p /dev/shm)
    mv data/data/db "$elsewhere"
    ln -s "$elsewhere/db" data/data/db
    serve
    all_kinds
    tsm-ship -d data --fetch
    has_all data
    stop_daemon
    mv "$elsewhere/db" "$elsewhere/away"
    run -75 tsm-cluster -d data backup fresh
    [[ $output == *"is a disk not mounted?"* ]]
    mkdir "$elsewhere/db"
    run -75 tsm-cluster -d data backup saved
    run -75 second -d data --backup b
    has_all saved
}

@test "a backup that cannot get an evicted file fails, and the earlier one stays" {
    weeks 5 1
    points data >earlier
    tsm-cluster -d data backup saved
    second -d data --backup a
    weeks 0 2
    folder -d data --evict
    flip pool/db/autogen/2/*.tsm 100
    rm pool/db/autogen/3/*.tsm
    serve
    run -5 tsm-cluster -d data backup saved
    [[ $output == *db/autogen/2/*db/autogen/3/* ]]
    run -5 second -d data --backup a
    run -5 folder -d data --backup a
    influxd backup -portable -host "127.0.0.1:$relay" portable >said 2>&1 3>&- &
    pids+=($!)
    wait_until grep -q 'shard 2 failed.*n=0' said # it tries for minutes, then exits with 1
    grep 'backup: db/autogen/' log
    tsm-cluster restore saved one
    second --restore a -d two
    has_all one earlier
    has_all two earlier
}

@test "influxd backup -start cuts evicted files" {
    evicted
    serve
    influxd backup -portable -start 2020-09-26T00:00:00Z -host "127.0.0.1:$relay" portable
    tsm-inspect restore portable new
    awk '$3 >= 1600946400e9' all >later # the second half of the second week: whole blocks
    [ "$(wc -l <later)" -eq 3000 ]
    has_all new later
}

# bats test_tags=quick
@test "points that are only in a write-ahead log are in the backup" {
    weeks 0 1
    mkfifo pipe
    tsm-ingest -q -d data -b db <pipe 3>&- &
    pids+=($!)
    exec 8>pipe
    echo 'live v=1 1600041600000000000' >&8
    wait_until tsm-query -e -d data -b db 'SELECT v FROM live'
    points data >all
    tsm-cluster -d data backup saved
    folder -d data --backup a
    [ -n "$(find saved/wal -name '*.log')" ]
    tsm-cluster restore saved one
    folder --restore a -d two
    has_all one
    has_all two
    exec 8>&-
    wait "${pids[-1]}"
    tsm-cluster -d data backup saved
    [ -z "$(find saved/wal -type f)" ]
}

@test "--references pins the objects until the backup is renewed; each restore reads them" {
    evicted
    serve
    tsm-cluster -d data backup --references saved
    tsm-cluster -d data backup --references saved
    [ "$(tails saved) $(whole_files saved) $(folder --list | grep -c '^pin/.*/saved')" = '2 0 1' ]
    tsm-query -d data 'DROP DATABASE db'
    folder -d data --grace 0
    tsm-cluster restore --references saved thin
    [ "$(tails thin)" -eq 2 ]
    has_all thin
    mv pool moved
    run -5 tsm-inspect verify saved
    run -5 tsm-cluster restore saved new
    [ ! -e new/meta/meta.db ]
    run -5 tsm-cluster -d data restore saved db again
    tsm-inspect verify --pool "file://$PWD/moved" saved
    tsm-cluster restore --pool "file://$PWD/moved" saved new
    tsm-cluster -d data restore --pool "file://$PWD/moved" saved db again
    has_all new
    has_all data
    mv moved pool
    tsm-cluster -d data backup saved
    [ "$(folder --list | grep -c '^pin/.*/saved')" -eq 1 ] # for the state from before the DROP
    for day in {1..7}; do
        on "@$((EPOCHSECONDS + day * 90000))" tsm-cluster -d data backup saved
    done
    [ "$(folder --list | cut -f 1)" = finished ]
    [ "$(folder --waiting | cut -f 2 | xargs)" = 'forget forget' ]
}

@test "the renewal of a copy leaves the original's pin; verify misses a pin" {
    evicted
    tsm-cluster -d data backup --references monday
    cp -a monday tuesday
    tsm-cluster -d data backup --references tuesday
    [ -z "$(tsm-inspect verify -q monday tuesday 2>&1)" ]
    folder --forget "$(folder --list | cut -f 1 | grep monday)"
    [[ $(tsm-inspect verify -q monday 2>&1) == *"nothing pins them"* ]]
}

@test "a member that is stopped, or has lost its group, gives no backup" {
    weeks 0 1
    mv data node0
    take_ports 3
    spawn_member 0 --backup-bind "127.0.0.1:$relay"
    for n in 1 2; do spawn_member $n --join "$(raft 0)"; done
    formed
    for n in 0 1 2; do retry tsm-cluster -d node$n backup saved; done
    stop 1
    stop 2
    run -75 tsm-cluster -d node1 backup saved
    run -75 folder -d node1 --backup a
    influxd backup -portable -host "127.0.0.1:$relay" portable >said 2>&1 3>&- &
    pids+=($!)
    wait_until grep -q 'shard 0 failed' said
}

@test "a restore by points keeps the types of shards from before the duration was raised" {
    tsm-query -d data 'CREATE DATABASE db WITH SHARD DURATION 1d'
    printf 'm v=1i 432000\nm v="text" 518400\n' | tsm-ingest -q -d data -b db --precision s
    tsm-query -d data 'ALTER RETENTION POLICY autogen ON db SHARD DURATION 7d'
    printf 'm v=t 345600\nm v=2.5 777600\n' | tsm-ingest -q -d data -b db --precision s
    points data >all
    [ "$(wc -l <all)" -eq 4 ]
    serve
    tsm-cluster -d data backup saved
    influxd backup -portable -host "127.0.0.1:$relay" -db db portable
    tsm-query -d data 'CREATE DATABASE one WITH NAME unfinished_restore;
        CREATE RETENTION POLICY autogen ON one DURATION INF REPLICATION 1 SHARD DURATION 1d'
    tsm-cluster -d data restore saved db one # goes on after an interruption
    influxd restore -portable -host "127.0.0.1:$relay" -db db -newdb two portable
    wait_until grep 'restore: two: finished' log
    for name in one two; do
        tsm-inspect export -b $name data | sort | cmp - all
        tsm-query -d data "SHOW RETENTION POLICIES ON $name" | grep 168h
    done
}

@test "a statement that the server refuses fails the load of an export" {
    serve
    printf '%s\n' '# DDL' 'CREATE DATABASE db WITH DURATION 1s' >bad
    run ! tsm-ingest -d data -b db bad
    [[ $output == *"duration must be at least"* ]]
    tsm-query -d data 'DROP DATABASE db; CREATE DATABASE db WITH DURATION 9d' # -b has made it
    printf '%s\n' '# DDL' 'CREATE DATABASE db WITH NAME autogen' '# DML' 'm v=1' |
        tsm-ingest -d data -b db
}

@test "the endpoint in a URL wins over that of the environment" {
    start_store
    weeks 0 1
    run -1 s3 --check
    AWS_ENDPOINT_URL=http://127.0.0.1:$relay tsm-ship -d data --backup a \
        --to "s3://pool/plant?path-style&endpoint=http://127.0.0.1:$port"
    s3 --check
}

@test "a renewal that is killed at any step leaves the earlier backup or the new one" {
    need_odd_disk
    evicted
    weeks 0 1 m other
    tsm-query -d data -b db "DELETE FROM m WHERE host = 'h0'"
    points data >earlier
    tsm-cluster -d data backup first
    tsm-query -d data -b db "DELETE FROM m WHERE host = 'h1'; DROP DATABASE other"
    weeks 2 1
    points data >all
    local seen='' step
    for ((step = 1; step < 100; step++)); do
        rm -rf saved new
        cp -a first saved
        ! "${odd[@]}" KILL_AT=$step tsm-cluster -d data backup saved || break
        tsm-inspect verify -q saved
        tsm-cluster restore saved new
        if has_all new; then seen+=n; else has_all new earlier && seen+=e || return 1; fi
        tsm-cluster -d data backup saved
        has_all saved
    done
    [[ $seen =~ ^e+n+$ ]]
    for ((step = 1; step < 100; step++)); do
        rm -rf new
        ! "${odd[@]}" KILL_AT=$step tsm-cluster restore saved new || break
        tsm-cluster restore saved new
        has_all new
    done
    [ $step -gt 3 ]
}

# bats test_tags=quick
@test "a damaged manifest or file is named, and a renewal cures it" {
    evicted
    tsm-cluster -d data backup saved
    flip saved/backup 30
    run -5 tsm-inspect verify saved
    [[ $output == *saved/backup:*"cannot be restored"* ]]
    run -5 tsm-cluster restore saved new
    tsm-cluster -d data backup saved
    flip saved/data/db/autogen/1/*.tsm 100
    rm saved/data/db/autogen/2/*.tsm
    run -5 tsm-cluster restore saved new
    [[ $output == *"2 files are missing or damaged"* ]]
    tsm-cluster -d data backup saved
    tsm-cluster restore saved new
    has_all new
}

# bats test_tags=quick
@test "what is no backup is not overwritten" {
    weeks 0 1
    mkdir -p mine/data
    echo text | tee mine/backup >mine/data/notes
    run -1 tsm-cluster -d data backup mine
    run -1 tsm-cluster -d data backup data
    folder -d data --backup a
    run -1 folder --restore a -d mine
    tsm-cluster -d data backup saved
    run -2 folder -d saved --evict
    tsm-query -d fresh 'CREATE DATABASE db'
    run -1 tsm-cluster -d fresh backup saved
    run -1 folder -d fresh --backup a
    [ "$(whole_files saved) $(whole_files pool)" = '1 1' ]
    [ "$(cat mine/backup mine/data/notes | xargs)" = 'text text' ]
}

@test "--read uploads a damaged object of a backup again" {
    weeks 0 1
    folder -d data --backup a.tmp
    flip pool/db/autogen/1/*.tsm 100
    run -5 tsm-inspect verify pool
    [[ $output == *"backup 'a.tmp': cannot be restored"* ]]
    folder -d data --backup a.tmp --read
    tsm-inspect verify pool
}

@test "a wrong name in a manifest of release 0.3.0, which has no checksum, is found" {
    tar -xf "$root/tests/interop/releases/0.3.0.tar.xz" --no-same-owner backup
    tsm-inspect verify backup
    local at
    at=$(grep -abo autogen backup/backup | head -n 1 | cut -d: -f1)
    flip backup/backup $((at + 4))
    run -5 tsm-cluster restore backup restored
    run -5 tsm-inspect verify backup
}

# follow PAGE: runs its commands in this folder and beside a daemon. docs.bats runs the sections on
# stores, mistakes and clusters.
follow() {
    start_store
    mkdir -p mnt/nas
    weeks 0 2 m plant
    points data >all
    serve
    # shellcheck disable=SC2016 # the fences of Markdown
    sed '/^## Stores/q; /^## Undo a mistake/,/^## On a USB disk/d' "$root/docs/$1" |
        sed -n '/^```sh/,/^```$/{/^```/!p}' |
        sed -E "s,/mnt,$PWD/mnt,; s,s3://([a-z/]*),s3://pool/\1?path-style," >steps
    [ "$(wc -l <steps)" -gt 8 ]
    bash -ex -o pipefail steps
}

@test "the commands of docs/backup.md" {
    follow backup.md
    has_all data-new
    [ "$(points data-monday | wc -l) $(points data-full | wc -l)" = '24000 24000' ]
}

@test "the commands of docs/tiering.md" {
    follow tiering.md
    has_all data
}
