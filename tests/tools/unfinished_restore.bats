#!/usr/bin/env bats
# tests/tools/unfinished_restore.bats: a database is not served until its restore has finished.
# shellcheck disable=SC2030,SC2031,SC2154 # each test has its own environment
bats_require_minimum_version 1.5.0
load nodes

UNFINISHED='the restore of side has not finished.*DROP RETENTION POLICY unfinished_restore ON side'

# serve N OPTION…: starts node N with a backup port.
serve() {
    command -v influxd >/dev/null || skip "no influxd"
    host=(-host "127.0.0.1:${ports[3]}")
    start_node "$@" --backup-bind "${host[1]}"
}

# save N: the folder `saved` gets a backup of x from node N, with three shards.
save() {
    must "$1" 'CREATE DATABASE x'
    put 204 "$1" '' 'm v=1 1' 'm v=2 1000000' 'm v=3 2000000'
    influxd backup -portable "${host[@]}" -db x saved
}

restore() {
    influxd restore -portable "${host[@]}" -db x -newdb side "$@" saved
}

# Begins a restore whose client stops within shard 2, until `go_on`.
begin_restore() {
    local archive=(saved/*.s2.tar.gz)
    mv "${archive[0]}" archive
    mkfifo "${archive[0]}"
    exec 7<>"${archive[0]}"
    head -c 60 archive >&7
    influxd restore -portable "${host[@]}" -db x -newdb side saved >said 3>&- 7>&- &
    client=$!
    wait_until grep -q 'Restoring shard 2' said
    wait_until grep -q "0100007F:$(printf %04X "${ports[3]}") 01 " /proc/net/tcp # connected
}

go_on() {
    tail -c +61 archive >&7
    exec 7>&-
    wait "$client"
}

@test "queries and deletes at nodes and proxies wait for influxd restore" {
    start_node 0 --map "$(url 0)"
    ready 0
    serve 1 --map "$(url 0)"
    ready 1 0 --groups 2
    start_proxy 2
    ready 2 --groups 2
    must 0 'CREATE DATABASE x; CREATE DATABASE y'
    cluster place x.m 2
    save 1
    begin_restore
    db=side put 204 2 '' 'other v=4 4' 'gone v=5 5'
    must 2 'SHOW RETENTION POLICIES ON side'
    grep unfinished_restore body
    holds 2 m '1 2 3'
    later() { tsm-query -H "$(url "$1")" -b side -f csv --no-header "$3" >"$2" 3>&- 7>&- & asked+=($!); }
    for n in 0 1 2; do later $n "sum$n" 'SELECT sum(v) FROM (SELECT v FROM side..m)'; done
    later 2 names 'SHOW MEASUREMENTS WITH MEASUREMENT = m'
    later 2 copied 'SELECT * INTO y..:MEASUREMENT FROM /^(m|other)$/ GROUP BY *'
    later 0 deleted 'DELETE FROM gone'
    tsm-inspect export -b side --measurement m "$(url 2)" >exported 3>&- 7>&- &
    asked+=($!)
    sleep 1
    for pid in "${asked[@]}"; do kill -0 "$pid"; done
    go_on
    for pid in "${asked[@]}"; do wait "$pid"; done
    [ "$(cat sum? | grep -c ',6$')" = 3 ]
    grep -w m names
    [ "$(wc -l <exported)" = 3 ]
    db=y holds 2 m '1 2 3'
    db=y holds 2 other 4
    db=side holds 2 gone ''
    must 2 'SHOW RETENTION POLICIES ON side; DROP DATABASE side'
    run -1 grep unfinished_restore body
}

@test "after a kill in mid-restore, nothing reads the database until it is accepted" {
    serve 0
    save 0
    begin_restore
    db=side put 204 0 '' 'other v=4 4'
    stop 0 KILL
    serve 0 --query-timeout 2s --continuous-interval 100ms
    ready 0
    go_on || true # The client may notice nothing.
    must 0 'CREATE CONTINUOUS QUERY c ON x BEGIN
        SELECT count(v) INTO counts FROM side..m GROUP BY time(1s) END'
    db=side fails 0 'SELECT v FROM m' "$UNFINISHED"
    fails 0 'SHOW MEASUREMENTS ON *.*' "$UNFINISHED"
    wait_until grep "$UNFINISHED.*will be repeated" log0
    holds 0 m '1 2 3'
    run -1 influxd backup -portable "${host[@]}" -db side one
    # A backup of everything has the mark.
    influxd backup -portable "${host[@]}" all
    influxd restore -portable "${host[@]}" -db side -newdb again all
    wait_until grep 'restore: again: not complete' log0
    tsm-cluster -d node0 backup own
    run -1 tsm-cluster -d node0 restore own side third
    [[ $output == *"half restored"* ]]
    stop 0
    for directory in node0 own; do
        for statement in 'SELECT v FROM m' 'SHOW SERIES' 'SHOW FIELD KEYS'; do
            run -1 tsm-query -d $directory -b side "$statement"
            [[ $output =~ $UNFINISHED ]]
        done
        run -1 tsm-inspect export -b side $directory
        [[ $output =~ $UNFINISHED ]]
        tsm-inspect export -b x $directory
    done
    start_node 0
    ready 0
    must 0 'DROP RETENTION POLICY unfinished_restore ON side'
    db=side holds 0 other 4
}

@test "a killed client or a rejected point leaves a restore unfinished" {
    serve 0 --query-timeout 2s
    save 0
    begin_restore
    db=side put 204 0 '' 'other v=4 4'
    kill "$client"
    wait "$client" || true # else it may read the pipe's end, and close its archive in good order
    exec 7>&-
    wait_until grep 'restore: side: not complete' log0
    db=side fails 0 'SELECT v FROM m' "$UNFINISHED"
    must 0 'DROP DATABASE side'
    # The archive of shard 2 now has a string at the time of shard 1.
    tsm-ingest -q -d text -b x <<<'m v="a" 2'
    archive=(saved/*.s2.tar.gz)
    rm "${archive[0]}"
    (cd text/data && tar cz x/*/*/*.tsm) >"${archive[0]}"
    : >log0
    restore
    wait_until grep -a 'restore: side: not complete' log0
    grep -a '1 lines are rejected: field type conflict' log0
    db=side fails 0 'SELECT v FROM m' "$UNFINISHED"
}

@test "a restore of some shards finishes, and the log has the continuous queries that it lacks" {
    serve 0
    query='SELECT mean(v) INTO x.autogen.means FROM x.autogen.m GROUP BY time(1w)'
    must 0 "CREATE DATABASE x; CREATE CONTINUOUS QUERY c ON x BEGIN $query END;
        CREATE RETENTION POLICY raw ON x DURATION INF REPLICATION 1;
        ALTER RETENTION POLICY raw ON x DOWNSAMPLE 1h AFTER 30d"
    save 0
    restore -rp autogen -shard 2
    influxd backup -portable "${host[@]}" -db side again # waits for the end
    grep 'restore: side: finished, without 2 shards' log0
    db=side holds 0 m 2
    grep -F "side: a continuous query is left out: CREATE CONTINUOUS QUERY c ON x BEGIN $query" log0
    grep 'side: a continuous query is left out: .* FROM x.raw\.' log0
    influxd restore -portable "${host[@]}" -db x -newdb whole saved
    db=whole holds 0 m '1 2 3'
    [ "$(grep -c 'whole: a continuous query is left out' log0)" = 1 ]
}

@test "a shard that comes after a long silence marks its database again" {
    serve 0
    save 0
    archive=(saved/*.s2.tar.gz)
    mv "${archive[0]}" archive
    mkfifo "${archive[0]}"
    restore 3>&- &
    client=$!
    wait_until grep 'restore: side: finished, without' log0
    exec 7<>"${archive[0]}"
    head -c 60 archive >&7
    marked() { must 0 'SHOW RETENTION POLICIES ON side' && grep unfinished_restore body; }
    wait_until marked
    go_on
    db=side holds 0 m '1 2 3'
}

@test "tsm-cluster restore leaves a database unfinished whose points are rejected" {
    start_node 0 --query-timeout 2s
    must 0 'CREATE DATABASE x'
    put 204 0 '' 'm v=1 1'
    tsm-cluster -d node0 backup saved
    must 0 'CREATE DATABASE side; CREATE RETENTION POLICY unfinished_restore ON side
        DURATION INF REPLICATION 1'
    db=side put 204 0 '' 'm v="text" 2'
    run -3 tsm-cluster -d node0 restore saved x side
    [[ $output == *"side is not served"* ]]
    db=side fails 0 'SELECT v FROM m' "$UNFINISHED"
    gives 400 0 'api/v2/delete?bucket=side/autogen' \
        -d '{"start": "1970-01-01T00:00:00Z", "stop": "1970-01-02T00:00:00Z"}'
    grep "$UNFINISHED" body
    # A remote read of the metric m, packed by snappy as one literal.
    printf '\x15\x50\x0a\x13\x08\0\x10\x01\x1a\x0d\x12\x08__name__\x1a\x01m' >question
    gives 400 0 'api/v1/prom/read?db=side' --data-binary @question
    grep "$UNFINISHED" body
    gives 200 0 'api/v1/prom/read?db=x' --data-binary @question
}
