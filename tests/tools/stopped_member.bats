#!/usr/bin/env bats
# tests/tools/stopped_member.bats: only its group changes the data of a member.

bats_require_minimum_version 1.5.0
load group

refused() {
    run -75 "$@"
    [[ $output == *'member of a group'*-H* ]]
}

# has DIR POINTS
has() {
    [ "$(tsm-query -d "$1" -b x -f line 'SELECT value FROM m' | wc -l)" = "$2" ]
}

filled_group() {
    start_group "$@"
    retry tsm-query -d node2 'CREATE DATABASE x'
    retry write_point 2 1
    echo 'm value=2i 2' >point
}

@test "no tool changes a stopped member, and -H reaches its group" {
    filled_group --retention-interval 0 --dense all
    retry tsm-query -d node2 'CREATE DATABASE old'
    retry tsm-ingest -d node2 -b old point
    retry tsm-compact -d node2 --cold 0
    retry tsm-query -d node2 'ALTER RETENTION POLICY autogen ON old DURATION 30d'
    stop 2
    cp -a node2 before
    refused tsm-ingest -d node2 -b x point
    refused tsm-edit -d node2 -b x rename-measurement m n
    for statement in 'DELETE FROM m' 'DROP MEASUREMENT m' 'DROP SERIES FROM m' 'DROP SHARD 1' \
        'DROP DATABASE x' 'CREATE DATABASE y' "CREATE USER u WITH PASSWORD 'p'" \
        'SELECT * INTO n FROM m'; do
        refused tsm-query -d node2 -b x "$statement"
    done
    refused tsm-compact -d node2 -b old
    diff -r --no-dereference before/data node2/data
    diff -r --no-dereference before/meta node2/meta
    has node2 1
    tsm-inspect repair node2
    tsm-compact -d node2 --dense none
    rm before/raft/peers # Release 0.5.0 leaves the directory so.
    touch before/raft/replicated
    refused tsm-ingest -d before -b x point
    rm -f node2/raft/{flushed,peers,replicated} # A kill just after the join leaves it so.
    tsm-raftd --flush -d node2
    refused tsm-ingest -d node2 -b x point
    retry tsm-ingest -H "$(url 0)" -b x point
    spawn_member 2
    wait_until has node2 2
}

# The steps in docs/replication.md.
@test "a copy of a member, a removed member and the last member work on their own" {
    filled_group
    stop 2
    cp -a node2 copy
    spawn_member 2
    formed
    retry tsm-cluster -d node1 remove "$(raft 0)"
    stop 0
    for dir in copy node0; do
        tsm-cluster -d $dir recover
        for points in 1 2; do
            spawn 3 tsm-raftd -d $dir --bind none --backup-bind none
            ready -d $dir
            has $dir $points
            stop 3
            tsm-ingest -d $dir -b x point
        done
    done
    retry tsm-cluster -d node1 remove "$(raft 2)"
    wait_until test ! -e node1/raft/replicated
    stop 1
    has node1 1
    tsm-ingest -d node1 -b x point
    spawn_member 1
    ready 1
    has node1 2
}

@test "a member without a majority is no source for influx_inspect, and no target for a restore" {
    filled_group
    export_points() {
        "$BATS_TEST_DIRNAME/../../scripts/influx_inspect" export -datadir node2/data \
            -waldir node2/wal -lponly -out points
    }
    export_points
    tsm-ingest -q -d backup -b x point
    stop 0
    stop 1
    run -1 export_points
    [[ $output == *'may lack the newest writes'* && $(wc -l <points) == 1 ]]
    run -75 tsm-inspect diff --missing-only node2 backup
}
