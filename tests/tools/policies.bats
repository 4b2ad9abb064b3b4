#!/usr/bin/env bats
# tests/tools/policies.bats: shard groups, write limits and DELETE in one retention policy.
# shellcheck disable=SC2030,SC2031,SC2034,SC2154 # variables are shared with nodes.bash
bats_require_minimum_version 1.5.0

load nodes

ALTER='ALTER RETENTION POLICY autogen ON x'
LIMITS='FUTURE LIMIT 1h PAST LIMIT 3h'
DAY=86400

has_limits() {
    put 400 "$1" "$2" "m v=-1 $((now - 4 * 3600))" "m v=-2 $((now + 2 * 3600))" &&
        grep -q 'partial write: points outside write window.* dropped=2' body
}

# Days 4 to 10 of 1970 are a week. Day 6 has a shard before the others get one.
grow_shards() {
    must 0 'CREATE DATABASE x WITH SHARD DURATION 1d'
    put 204 0 '' "m v=1 $((6 * DAY))"
    must 0 "$ALTER SHARD DURATION 7d"
    put 204 0 '' "m v=2 $((9 * DAY))" "m v=0 $((5 * DAY))"
}

shard_days() {
    must "$1" 'SHOW SHARD GROUPS' &&
        [ "$(jq -r '[.results[0].series[0].values[] | select(.[1] == "x") |
            .[3:5] | map(fromdate / 86400) | join("-")] | join(" ")' body)" = "$2" ]
}

corrections_replace() {
    put 204 0 '' "m v=3 $((9 * DAY))" "m v=4 $((6 * DAY))" "m v=5 $((5 * DAY))" "m v=6 $((6 * DAY))"
    holds 0 m '5 6 3'
}

@test "a new shard group is cut at its neighbours" {
    start_node 0
    grow_shards
    shard_days 0 '4-6 6-7 7-11'
    corrections_replace
}

@test "a log of level 2 makes its overlapping groups again, and corrections find their shard" {
    unpack_stored 0.3.0-grown-shards # killed after grow_shards
    start_node 0
    shard_days 0 '6-7 4-11'
    corrections_replace
}

@test "limits hold for HTTP, UDP and INTO, until they are removed" {
    start_node 0 --udp-bind "127.0.0.1:${ports[3]}" --udp-database x
    must 0 "CREATE DATABASE x; $ALTER $LIMITS"
    has_limits 0
    put 400 0 '' "m v=1 $((now - 7200))" 'm v=9 5' 'm v=2' "m v=3 $((now + 1800))"
    holds 0 m '1 2 3'
    printf 'u v=1 5\nu v=2\n' >"/dev/udp/127.0.0.1/${ports[3]}"
    wait_until holds 0 u 2
    must 0 'CREATE RETENTION POLICY near ON x DURATION INF REPLICATION 1 PAST LIMIT 1h'
    fails 0 'CREATE RETENTION POLICY near ON x DURATION INF REPLICATION 1 PAST LIMIT 2h' exists
    fails 0 'SELECT v INTO near.m FROM m' 'PAST LIMIT.* dropped=1'
    holds 0 near.m '2 3'
    must 0 "$ALTER PAST LIMIT 0s"
    put 400 0 '' 'm v=0 5' "m v=9 $((now + DAY))"
    holds 0 m '0 1 2 3'
}

@test "a replay judges each write by the limits of its time" {
    start_node 0
    must 0 'CREATE DATABASE x WITH FUTURE LIMIT 1h'
    put 400 0 '' 'm v=1 5' "m v=2 $((now + DAY))"
    must 0 "$ALTER FUTURE LIMIT 0s PAST LIMIT 1h"
    stop 0 KILL
    start_node 0
    holds 0 m 1
}

@test "tsm-ingest heeds the limits of a directory and of a file, unless told not to" {
    printf '# DDL\nCREATE DATABASE x WITH %s\n# DML\n# CONTEXT-DATABASE:x\n' "$LIMITS" >input
    printf 'm v=1 5\nm v=2 %s000000000\n' "$now" >>input
    for wal in on off; do
        run ! tsm-ingest -d node0 --wal $wal input
        [[ $output == *'PAST LIMIT'* ]]
    done
    echo 'm v=3 6' | tsm-ingest -d node0 -b x --ignore-limits
    start_node 0
    echo 'm v=4 7' | tsm-ingest -d node0 -b x --ignore-limits
    holds 0 m '3 4 2'
}

@test "only an administrator passes the limits" {
    tsm-query -d node0 "CREATE DATABASE x WITH $LIMITS; CREATE USER w WITH PASSWORD 'w';
        GRANT ALL ON x TO w; CREATE USER a WITH PASSWORD 'a' WITH ALL PRIVILEGES"
    start_node 0 --auth
    login=w:w has_limits 0 limits=ignore
    login=a:a has_limits 0
    login=a:a put 204 0 limits=ignore 'm v=1 5'
}

@test "each kind of restore brings the limits, and the points beyond them" {
    start_node 0 --backup-bind "127.0.0.1:${ports[3]}"
    must 0 'CREATE DATABASE x'
    put 204 0 '' 'm v=1 5'
    must 0 "$ALTER $LIMITS"
    tsm-cluster -d node0 backup saved
    tsm-cluster restore saved node1
    start_node 1
    holds 1 m 1
    has_limits 1
    tsm-cluster -d node0 restore saved x one
    influxd backup -portable -host "127.0.0.1:${ports[3]}" portable
    influxd restore -portable -host "127.0.0.1:${ports[3]}" -db x -newdb two portable
    for db in one two; do
        wait_until holds 0 m 1
        has_limits 0
    done
}

@test "limits reach other groups, and neither a spool nor a move loses points to them" {
    two_groups
    stop 1
    put 204 2 consistency=any 'm v=1 5'
    stop 2
    start_node 1 --map "$(url 0)"
    ready 1
    must 1 "$ALTER $LIMITS"
    has_limits 1
    start_proxy 2
    wait_until holds 2 m 1
    must 2 "$ALTER $LIMITS"
    has_limits 2
    has_limits 2 consistency=any
    cluster move x.m 1
    holds 0 m 1
}

@test "a proxy reads default policy and limits from the columns of 1.12" {
    start_node 0 --influxdb-version 1.12
    must 0 "CREATE DATABASE x;
        CREATE RETENTION POLICY near ON x DURATION INF REPLICATION 1 $LIMITS DEFAULT"
    launch 2 tsm-proxy -d node2 --backend "$(url 0)"
    wait_until has_limits 2
    stop 0
    has_limits 2 consistency=any
}

@test "each source of DELETE has its own policy, also at a replay" {
    tsm-query -d node0 'CREATE DATABASE x;
        CREATE RETENTION POLICY long ON x DURATION INF REPLICATION 1'
    start_node 0
    for rp in autogen long; do
        put 204 0 rp=$rp 'a v=1 1' 'b v=2 2' 'c v=3 3' 'd v=4 4'
    done
    run -0 tsm-query -d node0 -b x -f json --dry-run 'DELETE FROM long.a, c'
    [ "$(jq -c '[.results[0].series[].values[][1]]' <<<"$output")" = '[1,2]' ]
    fails 0 'DELETE FROM d, lnog.d' 'retention policy not found: lnog'
    must 0 'DELETE FROM long.a, autogen./b/, c'
    holds 0 'autogen././' '1 4'
    holds 0 'long././' '2 4'
    must 0 'DROP RETENTION POLICY long ON x;
        CREATE RETENTION POLICY lnog ON x DURATION INF REPLICATION 1'
    stop 0 KILL
    start_node 0
    holds 0 'autogen././' '1 4'
}

@test "a delete by fields reaches a group of the last release" {
    need_last_release
    two_groups "$old"
    put 204 2 '' 'm v=1 1' 'm v=2,s="ok" 2' 'm v=3,s="bad" 3'
    must 2 "DELETE FROM m WHERE s != 'ok'"
    holds 2 m '1 2'
}

@test "a string above 1 MiB is rejected only as version 1.12" {
    local most
    most=$(head -c 1048576 /dev/zero | tr '\0' s)
    start_node 0
    start_node 1 --influxdb-version 1.12
    must 0 'CREATE DATABASE x'
    must 1 'CREATE DATABASE x'
    put 204 0 '' "m v=2,s=\"s$most\" 2"
    put 400 1 '' "m v=2,s=\"s$most\" 2"
    put 400 1 '' "m v=1,s=\"$most\" 1" "m v=2,s=\"s$most\" 2" 'm v=3 3'
    grep -q 'partial write: .* is too long, 1048577 .* dropped=1' body
    holds 1 m '1 3'
    run ! tsm-ingest -d node2 -b x --influxdb-version 1.12 lines
    start_node 2
    holds 2 m '1 3'
}
