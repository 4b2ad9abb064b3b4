#!/usr/bin/env bats
# tests/tools/delete_rows.bats: DELETE with a condition on fields, and DROP FIELD: names, errors,
# counts and limits. tests/interop/delete_rows.test compares their results with a model.
# shellcheck disable=SC2030,SC2031,SC2034,SC2154 # each test has its own pids
bats_require_minimum_version 1.5.0

load ../lib/testbed

WEEK=604800

setup() {
    enter_test 1
}

put() {
    tsm-ingest -q -d data -b x --precision s
}

daemon() {
    launch 0 tsm-raftd -d data --backup-bind none
}

# gives QUERY ROWS [OPTION]…: ROWS is CSV on one line.
gives() {
    diff <(tsm-query -d data -b x -f csv --no-header --precision s "${@:3}" "$1" 2>&1 |
        paste -sd ' ') - <<<"$2"
}

# refuses QUERY WORDS [OPTION]…
refuses() {
    run ! tsm-query -d data -b x "${@:3}" "$1"
    echo "$output"
    [[ $output == *"$2"* ]]
}

counts_first() {
    put <<END
m,host=a v=1,s="ok" 1
m,host=a v=200,s="bad" 2
m,host=b v=300 $WEEK
END
    "${1-true}"
    gives 'DELETE FROM m WHERE v > 100' 0,1,2 -n
    gives "DELETE FROM m WHERE s != 'ok'" 0,1,1 -n
    gives "DELETE FROM m WHERE s != 'ok' AND time >= '1970-01-08'" '' -n
    gives "DELETE FROM m WHERE (s::field != 'ok' OR s != host) AND time >= '1970-01-08'" '' -n
    gives 'DELETE WHERE v > 100' m,0,1,2 -n
    gives 'DROP FIELD s FROM m' 0,2 -n
    gives "DELETE FROM m WHERE s != 'ok' AND time >= '1970-01-08'; SELECT count(v) FROM m" 0,3
}

# bats test_tags=quick
@test "--dry-run counts the values of the rows, on a directory" {
    counts_first
}

@test "--dry-run counts the values of the rows, beside a daemon" {
    counts_first daemon
}

@test "whole rows go, whether or not one field finds them all" {
    local case
    for case in 'v > 1:1 3 4' 'v != 1:1 3 4' "s = 'x' AND h = 'a':1 3 4" "w = 3 AND v < 9:1 2 3 4" \
        "v > 1 OR h = 'b':1 3" "(v > 1 OR w = 3) AND h = 'a':1 4"; do
        put <<END
m,h=a v=1,w=1 1
m,h=a v=2,w=2,s="x" 2
m,h=a w=3 3
m,h=b w=4,s="x" 4
END
        gives "DELETE FROM m WHERE ${case%:*}; SELECT w FROM m" \
            "$(sed -E 's/[0-9]/&,&/g' <<<"${case#*:}")"
    done
}

@test "a tag stays a tag where another measurement has the field" {
    put <<END
one s="bad",v=1 1
one s="ok",v=2 2
two,s=bad v=3 1
two,s=ok v=4 1
none v=5 1
END
    gives "DELETE WHERE s != 'ok'; SELECT v FROM /./" 'none,1,5 one,2,2 two,1,4'
}

@test "a name of a field and a tag needs its type" {
    put <<END
m,s=a v=1 1
m,s=b v=2,s="a" 1
m,_name=odd,s=b v=3,s="c" 1
m,s=b v=4,s="c" 2
n,s=a v=5 1
END
    for option in -q -n; do
        refuses "DELETE WHERE s = 'a'" 'a field and a tag of m: write s::tag, or' "$option"
        refuses "DROP SERIES FROM m WHERE s != 'a'" 's::tag' "$option"
    done
    gives "DELETE FROM n WHERE s = 'a'; SELECT sum(v) FROM m, n" m,0,10
    gives "DELETE FROM m WHERE s::field = 'a'; SELECT sum(v) FROM m" 0,8
    put <<<'m,s=b v=2 1'
    gives 'DELETE FROM m WHERE v = 3; SELECT sum(v) FROM m' 0,7
    gives "DELETE FROM m WHERE s::tag = 'b'; SELECT v FROM m" 1,1
}

@test "a delete that has taken a field's last value is repeated with ::field" {
    put <<<$'m v=1 1\nm v=2,s="bad",n=9 2'
    gives "DELETE FROM m WHERE s != 'ok'" ''
    tsm-compact -d data --cold 0
    for start in true daemon; do
        "$start"
        refuses "DELETE FROM m WHERE s != 'ok'" 's::field to keep them'
        refuses 'DELETE FROM m WHERE n > 5' 'write n::field'
        gives "DELETE FROM m WHERE s::field != 'ok' OR n::field > 5; SELECT v FROM m" 1,1
    done
}

# bats test_tags=quick
@test "a name that the measurement lacks does not widen a delete" {
    put <<<$'m,host=host1,größe=xl v=1,status="ok" 1\nm,host=b v=2,status="bad" 2'
    while IFS='|' read -r condition words; do
        refuses "DELETE FROM m WHERE $condition" "$words"
        refuses "DELETE WHERE v > 1 OR ($condition)" "$words" -n
        refuses "DROP SERIES WHERE $condition" "$words"
    done <<'END'
hostname != 'a'|m has no tag or field hostname,
STATUS !~ /ok/|write STATUS::tag
w = ''|write w::tag
'b' <> (hosts)|write hosts::tag
rack =~ /.*/|write rack::tag
rack NOT IN ('a', 'b')|write rack::tag
"große" != 'xl'|write "große"::tag
host != "host1"|write host1::tag
host = 'b' OR rack != 'x'|write rack::tag
host = 'host1' AND rack != 'x'|write rack::tag
'host' != 'b'|a name takes double quotes
'status' !~ /ok/|a name takes double quotes
'v' > 100|a name takes double quotes
END
    refuses "DELETE FROM m WHERE v = 1 AND rack != 'x'" 'write rack::tag'
    gives 'SELECT v FROM m' '1,1 2,2'
    gives "DELETE FROM m WHERE \"host\" != 'b'; SELECT v FROM m" 2,2
    gives "DELETE FROM m WHERE hostname::field != 'a'; SELECT v FROM m" 2,2
    gives "DROP SERIES FROM m WHERE hostname::tag != 'a'; SELECT v FROM m" ''
}

@test "a delete passes if no point goes for a name that its measurement lacks" {
    local fill=$'cpu,host=a v=1 10\nair,room=k v=2 1\nair,room=l v=3 1\nair v=4 1'
    for start in true daemon; do
        put <<<"$fill"
        "$start"
        refuses "DELETE WHERE room != 'k'" 'cpu has no tag or field room'
        while IFS='|' read -r text left; do
            put <<<"$fill"
            gives "$text; SELECT sum(v) FROM air, cpu" "$left"
        done <<'END'
DELETE WHERE room = 'k'|air,0,7 cpu,0,1
DELETE FROM air WHERE room != 'k'|air,0,2 cpu,0,1
DELETE WHERE room != 'k' AND time < 5s|air,0,2 cpu,0,1
DELETE WHERE room != 'k' AND v > 1|air,0,2 cpu,0,1
DELETE WHERE room::tag != 'k'|air,0,2
DELETE WHERE room != 'k' OR host::tag = 'a'|air,0,2
DROP SERIES FROM cpu WHERE host = 'b' AND room != 'k'|air,0,9 cpu,0,1
DELETE FROM absent WHERE room != 'k'|air,0,9 cpu,0,1
DELETE FROM cpu; DELETE FROM cpu WHERE room != 'k'|air,0,9
DELETE FROM cpu WHERE 'all' = 'all'|air,0,9
END
    done
}

@test "a tag of the raw points does not empty a rollup that lacks it" {
    for start in true daemon; do
        put <<<$'m,host=a v=1 1\nm,host=b v=2 2'
        "$start"
        gives 'CREATE RETENTION POLICY hours ON x DURATION INF REPLICATION 1' ''
        gives 'SELECT sum(v) AS v INTO hours.m FROM m' 0,1
        refuses "DELETE FROM m WHERE host != 'a'" 'hours.m has no tag or field host'
        refuses "DROP SERIES FROM m WHERE host != 'a'" 'hours.m has no tag or field host'
        gives "DELETE FROM autogen.m WHERE host != 'a'; SELECT v FROM m; SELECT v FROM hours.m" '1,1 0,3'
    done
}

@test "a lacking name is noticed in a shard where the field has another type" {
    put <<<$'m,host=a v=1 1\nm,host=b v="text" '$WEEK
    refuses "DELETE FROM m WHERE host = 'b' AND rack != 'x'" 'write rack::tag'
}

# bats test_tags=quick
@test "-p limits DELETE and DROP FIELD, unlike a policy in the configuration file" {
    gives 'CREATE DATABASE x; CREATE RETENTION POLICY "a b" ON x DURATION INF REPLICATION 1' ''
    echo 'rp: autogen' >config
    for start in true daemon; do
        "$start"
        tsm-ingest -q -d data -b x -p 'a b' --precision s <<<$'m v=7 1\nn v=8 1'
        for text in 'DELETE FROM m' 'delete where time < now()' 'DELETE FROM /m/ WHERE v > 0' \
            'DROP FIELD v FROM m'; do
            put <<<'m v=1 1'
            [[ $(tsm-query -d data -b x -p autogen -n --no-header "$text") =~ ^[^Z]*Z,1$ ]]
            gives "$text; SELECT v FROM m; SELECT v FROM \"a b\".m" 1,7 -p autogen
        done
        refuses 'DELETE FROM m' 'retention policy not found: nowhere' -p nowhere
        gives 'DELETE FROM m, "a b".n; SELECT v FROM "a b"././' m,1,7 -p autogen
        gives 'DELETE FROM m; SELECT v FROM "a b".m' '' --config config
    done
}

@test "--dry-run counts all types of a field that is to be dropped" {
    printf 'm v=%s %d\n' 1 1 2i $WEEK '"a"' $((2 * WEEK)) true $((3 * WEEK)) | put
    gives 'DROP FIELD v FROM m' 0,4 -n
}

@test "a wrong use gets the right form, and deletes nothing" {
    put <<<'m,host=a v=1,s="ok" 1'
    refuses 'DROP FIELD' 'the form is DROP FIELD name FROM measurement'
    refuses 'DROP FIELD v' 'the form is DROP FIELD name FROM measurement'
    refuses 'DROP FIELD v, s FROM m' 'the form is DROP FIELD name FROM measurement'
    refuses 'DROP FIELD "" FROM m' 'the form is DROP FIELD name FROM measurement'
    refuses 'DROP FIELD v FROM m WHERE time < now()' 'DROP FIELD takes no condition'
    refuses 'DROP FIELD v FROM nowhere.m' 'retention policy not found: nowhere'
    refuses 'DROP FIELDS v FROM m' 'expected CONTINUOUS, DATABASE, MEASUREMENT, RETENTION'
    refuses 'DELETE FROM m WHERE v - 100' 'a DELETE takes comparisons'
    refuses 'DELETE FROM m WHERE v > 0 AND v' 'a DELETE takes comparisons' -n
    refuses 'DELETE FROM m WHERE vv > 0' 'no field is named vv'
    refuses 'DELETE FROM m WHERE v > 0 AND time > 7d' 'counts from 1970'
    refuses 'DELETE FROM nowhere.m WHERE v > 0' 'retention policy not found: nowhere'
    refuses "DROP SERIES FROM m WHERE s != 'x'" 'fields not supported'
    refuses "DROP SERIES FROM m WHERE s = 'ok'" 'fields not supported' -n
    gives 'SELECT * FROM m' 1,a,ok,1
}

@test "a dropped field has no type any more, and a series without another field goes" {
    put <<<$'m,host=a v=1,w=2 1\nm,host=b v=3 1'
    gives 'DROP FIELD v FROM m; SHOW FIELD KEYS' m,w,float
    gives 'SHOW SERIES' '"m,host=a"'
    put <<<'m,host=a v="text" 1'
    gives 'SELECT v, w FROM m' 1,text,2
}

@test "rows in the log of a running writer go, and what it writes later stays" {
    mkfifo pipe
    tsm-ingest -d data -b x --precision s <pipe 3>&- &
    writer=$!
    exec 5>pipe
    printf 'm v=%d,w=1 %d\n' 200 1 5 2 300 3 >&5
    wait_until gives 'SELECT count(v) FROM m' 0,3
    printf 'n s="%s" %d\n' ok 1 bad 2 >&5
    wait_until gives 'SELECT count(s) FROM n' 0,2
    gives "DELETE FROM n WHERE s != 'ok'; DELETE FROM m WHERE v > 250" ''
    gives 'SELECT s FROM n' 1,ok
    gives 'SELECT v FROM m' '1,200 2,5'
    gives 'DELETE FROM m WHERE v::field > 100; DROP FIELD w FROM m; SELECT * FROM m' 2,5
    echo 'm v=400 3' >&5
    exec 5>&-
    wait "$writer"
    gives 'SELECT * FROM m' '2,5 3,400'
}

# Holds up a delete on the directory after it has found its rows, until the file `release` exists.
hold_deletes() {
    python3 -c '
import fcntl, os, sys, time
with open(sys.argv[1], "a") as file:
    fcntl.lockf(file, fcntl.LOCK_EX)
    open("held", "w").close()
    for _ in range(9000):
        time.sleep(0 if os.path.exists("release") else 0.01)' "$1/delete.lock" 3>&- 5>&- &
    wait_until test -e held
}

@test "a row that a running writer corrects after the delete has found it stays" {
    mkfifo pipe
    printf 'm v=-999,w=1 %d\n' 1 2 3 | put
    tsm-ingest -d data -b x --precision s <pipe 3>&- &
    writer=$!
    exec 5>pipe
    echo 'm v=-999,w=1 4' >&5
    wait_until gives 'SELECT count(v) FROM m' 0,4
    hold_deletes data/data/x/autogen/1
    tsm-query -d data -b x 'DELETE FROM m WHERE v::field = -999' 3>&- 5>&- &
    deleter=$!
    waits() { [ -n "$(find "/proc/$deleter/fd" -lname '*/1/lock')" ]; }
    wait_until waits
    printf '%s\n' 'm v=20 2' 'm w=7 3' 'm v=40 4' >&5
    wait_until gives 'SELECT v FROM m WHERE v > 0' '2,20 4,40'
    touch release
    wait "$deleter"
    exec 5>&-
    wait "$writer"
    gives 'SELECT v, w FROM m' '2,20,1 4,40,1'
}

@test "a damaged shard of another time stops only a delete that it could widen" {
    put <<END
m,host=a s="ok" 1
m,host=a v=1 $((2 * WEEK))
m,host=b v=2 $((2 * WEEK))
END
    truncate -s 20 data/data/x/autogen/1/*.tsm
    refuses "DELETE FROM m WHERE s != 'ok' AND time > '1970-01-10'" .tsm
    refuses "DELETE FROM m WHERE s != 'ok' AND time > '1970-01-10'" .tsm --skip-corrupt
    refuses "DELETE FROM m WHERE v > 1 AND time > '1970-01-10'" .tsm
    gives "DELETE FROM m WHERE host = 'a' AND time > '1970-01-10'" ''
    gives "SELECT v FROM m WHERE time > '1970-01-10'" $((2 * WEEK)),2
}

@test "too many values of one shard are refused before any goes" {
    awk 'BEGIN { for (f = 0; f < 100; f++) row = row ",f" f "=1i"
                 for (t = 0; t < 100000; t++) print "m v=" t row, t }' | put
    refuses 'DELETE FROM m WHERE v >= 0' 'more than 10000000 values of one shard match'
    gives 'DELETE FROM m WHERE v % 1000 = 0; SELECT count(v), count(f99) FROM m' 0,99900,99900
}

@test "a DELETE with time beside OR removes the rows that it names, or is refused" {
    printf 'o,h=%s v=1 %s\n' a 1 a $WEEK b 1 b $WEEK c 1 c $WEEK | put
    local early="time < '1970-01-02'" where option
    for where in "h = 'a' OR $early" "v > 5 OR $early" "$early OR time > '1970-01-02'" \
        "h = 'a' AND $early OR h = 'b'" "$early OR h = 'a' AND $early" \
        "h = 'a' AND $early OR h = 'b' AND time < now()"; do
        for option in -q -n; do
            run -1 tsm-query $option -d data -b x "DELETE FROM o WHERE $where"
            [[ $output == *'write two statements'* ]]
        done
    done
    gives 'SELECT count(v) FROM o' 0,6
    tsm-query -d data -b x "DELETE FROM o WHERE (h = 'a' AND $early) OR (h = 'b' AND $early)"
    gives 'SELECT count(v) FROM o' 0,4
    tsm-query -d data -b x "DELETE FROM o WHERE $early AND (h = 'x' OR h = 'c' AND time < now())"
    gives 'SELECT count(v) FROM o' 0,3
    tsm-query -d data -b x "DELETE FROM o WHERE (h = 'a' OR h = 'b') AND time > '1970-01-02'"
    gives 'SELECT h, v FROM o' "$WEEK,c,1"
}
