#!/usr/bin/env bats
# tests/tools/audit.bats: destructive statements are logged, warn, and have a dry run.
# shellcheck disable=SC2154,SC2034 # nodes.bash has the variables
bats_require_minimum_version 1.5.0
load nodes

# logged N COUNT PATTERN
logged() {
    grep audit: "log$1"
    [ "$(grep -c "audit:.*$3" "log$1")" = "$2" ]
}

SHORTEN='ALTER RETENTION POLICY autogen ON x DURATION 14d'
# The shards of these points end on 1970-01-05 and 2100-01-04.
POINTS=('m v=1 1' 'm v=2 4102444800')
WARNING='1 shard with the points before 1970-01-05T00:00:00Z .*1 shard will expire from 2100-01-18T'

# foresees OPTION…: of tsm-query.
foresees() {
    [ "$(tsm-query "$@" -n --no-header "$SHORTEN" | cut -d, -f2,3,5-)" = \
        $'x,autogen,1970-01-05T00:00:00Z,now\nx,autogen,2100-01-04T00:00:00Z,2100-01-18T00:00:00Z' ]
    id=$(tsm-query "$@" -n -f jsonl "$SHORTEN" | jq -s '.[0].id')
    [ "$(tsm-query "$@" -n "DROP DATABASE x; DROP RETENTION POLICY autogen ON x; DROP SHARD $id" |
        grep -c ,now)" = 5 ]
    run -4 tsm-query "$@" -en "${SHORTEN/14d/INF}; DROP DATABASE other"
    run -1 tsm-query "$@" -n "${SHORTEN/autogen/typo}"
    run -2 tsm-query "$@" -b x -n 'DELETE FROM m; DROP DATABASE x'
    [[ $(tsm-query "$@" -b x 'SHOW RETENTION POLICIES; SELECT sum(v) FROM m') == *autogen,0s*,3 ]]
}

@test "each route that deletes logs who did it, and a replay logs nothing" {
    start_node 0 --auth
    tsm-query -d node0 "CREATE USER ann WITH PASSWORD 'secret' WITH ALL PRIVILEGES;
        CREATE USER bob WITH PASSWORD 'secret'; CREATE DATABASE x; DROP SHARD 99"
    logged 0 1 'user="" client="socket".*DROP SHARD 99'
    login=bob:secret gives 403 0 query -d 'q=DROP DATABASE x'
    logged 0 1 'user="bob".*database="x" outcome="failed"'
    login=ann:secret
    must 0 'DELETE FROM m; SHOW USERS; DROP USER bob'
    logged 0 2 'user="ann" client="127.0.0.1" route="/query" database="x" outcome="ok"'
    gives 204 0 'query?db=x&async=true' -d 'q=DROP MEASUREMENT later'
    wait_until logged 0 1 'client="127.0.0.1".*later'
    db='a%22+outcome=%22ok%0Aforged' ask 0 'DROP SERIES FROM m; DROP DATABASE x'
    grep -F 'database="a\" outcome=\"ok\nforged" outcome="failed"' log0
    gives 200 0 'api/v2/delete?bucket=x/autogen' \
        -d '{"start":"1970-01-01T00:00:00Z","stop":"1971-01-01T00:00:00Z"}'
    gives 200 0 api/v2/buckets/x/autogen -X PATCH -d '{"retentionRules":[{"everySeconds":86400}]}'
    gives 200 0 api/v2/buckets/x/autogen -X DELETE
    logged 0 3 'user="ann".*/api/v2.*outcome="ok"'
    logged 0 9 ''
    run ! grep secret log0
    crash 0
    rm log0
    start_node 0 --auth
    must 0 'SHOW DATABASES'
    run ! grep audit: log0
}

@test "an edit of many shards logs few lines" {
    start_node 0
    seq -f 'm v=1 %.0f000000000000000' 20 | tsm-ingest -q -d node0 -b x
    tsm-edit -d node0 -b x rename-measurement m n
    stop 0
    grep 'database="x" outcome="ok" statement="edit: remove values"' log0
    [ "$(grep -c audit: log0)" -lt 20 ]
}

@test "a shorter retention warns of the shards that the dry run lists, and their expiry is logged" {
    printf '%s\n' "${POINTS[@]}" | tsm-ingest -q -d node0 -b x --precision s
    foresees -d node0
    start_node 0 --retention-interval 100ms
    start_proxy 1
    foresees -H "$(url 1)"
    must 1 "$SHORTEN"
    grep "\"level\":\"warning\".*$WARNING" body
    logged 1 1 'outcome="ok" statement="ALTER'
    fails 1 'DROP USER nobody' 'not found'
    logged 1 1 'outcome="failed".*error="user not found"'
    wait_until grep 'shard 1 of database x, policy autogen has expired and was removed' log0
    holds 0 m 2
    must 0 "$SHORTEN; ${SHORTEN/14d/15d}"
    run ! grep warning body
}

@test "a cluster warns of the shards of its groups, and logs forwarded statements" {
    two_groups
    put 204 2 '' "${POINTS[@]}"
    foresees -H "$(url 2)"
    must 2 "$SHORTEN"
    grep "$WARNING" body
    logged 2 1 'route="/query".*outcome="ok" statement="ALTER'
    grep 'route="/cluster/change".*statement="ALTER' log0
}

@test "the dry run changes nothing on influxd" {
    load ../lib/influxd
    http=${ports[0]} port=${ports[1]}
    start_influxd
    must 0 'CREATE DATABASE x'
    put 204 0 '' "${POINTS[@]}"
    foresees -H "$(url 0)"
}

@test "nodes and proxies log failed logins at a bounded rate, without passwords" {
    start_node 0 --auth
    tsm-query -d node0 "CREATE USER ann WITH PASSWORD 'sesame' WITH ALL PRIVILEGES"
    login=ann:sesame start_proxy 1 --auth
    login=ann:sesame ready 1
    for n in 0 1; do
        began=$SECONDS
        gives 401 $n query
        run ! grep 'login failed' log$n
        for _ in 1 2 3; do login=ann:sesame2 gives 401 $n query; done
        gives 401 $n 'query?u=sesame&p=ann'
        for i in {2..41}; do
            gives 401 $n query --interface "127.0.0.$i" -H 'Authorization: Bearer sesame'
        done
        wait_until grep 'no more are logged' log$n
        minutes=$(((SECONDS - began + 1) / 60 + 2))
        count=$(grep -c 'failed: user="ann" client="127.0.0.1" error="authorization failed"' log$n)
        ((count <= minutes && $(grep -c 'login failed' log$n) <= 16 * minutes))
        run ! grep sesame log$n
    done
}
