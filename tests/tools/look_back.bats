#!/usr/bin/env bats
# tests/tools/look_back.bats: what a statement takes from before its range: values that hold for a
# limited time, and the types of names.
# shellcheck disable=SC2030,SC2031,SC2154 # each test has its own pids
bats_require_minimum_version 1.5.0

load statements

RANGE="time >= '2024-02-05' AND time < '2024-02-08'" # a shard begins with it
DAILY="$RANGE GROUP BY time(1d)"
HELD='time_weighted_mean(w, 12h)'

# On the 5th, a holds 10 for 6 hours, and b holds 40 for 12.
# On the 7th, b holds 8 for 4 and 0 for 12.
readings() {
    cat <<END
m,h=c w=1000 2023-01-01
m,h=a w=10 2024-02-04 18:00
m,h=b w=40 2024-02-05 12:00
m,h=b w=8 2024-02-07 00:00
m,h=b w=0 2024-02-07 04:00
END
}

# days QUERY A B C: the query gives these values for the days of RANGE.
days() {
    gives "$1" "2024-02-05,$2 2024-02-06,$3 2024-02-07,$4"
}

check_holding() {
    local from
    for from in m '(SELECT w FROM m)' '(SELECT max(w) AS w FROM m GROUP BY time(1h), h)'; do
        days "SELECT $HELD FROM $from WHERE $DAILY" 30 '' 2
        gives "SELECT $HELD FROM $from WHERE $DAILY fill(none) ORDER BY time DESC" \
            '2024-02-07,2 2024-02-05,30'
    done
    days "SELECT $HELD FROM m WHERE $DAILY fill(carry)" 30 '' 2
    days "SELECT $HELD FROM m WHERE $DAILY fill(linear)" 30 16 2
    days "SELECT $HELD, time_weighted_mean(*, 6h), max(w) FROM m WHERE $DAILY" 30,40,40 ,, 2,3.2,8
    days "SELECT time_weighted_mean(w > 5, 12h) FROM m WHERE $DAILY" 1 '' 0.25
    days "SELECT $HELD FROM m WHERE date_part('hour', time) < 8 AND $DAILY" 10 '' 4
    days "SELECT $HELD FROM m WHERE $DAILY shift(1d)" 10 30 ''
    days "SELECT time_weighted_mean(w, 15000w) FROM m WHERE h = 'c' AND $DAILY" 1000 1000 1000
    gives "SELECT $HELD FROM m WHERE $RANGE GROUP BY date_part('day', time)" \
        '2024-02-05,30,5 2024-02-05,2,7'
    gives "SELECT difference($HELD) FROM m WHERE time >= '2024-02-07' AND $DAILY" 2024-02-07,-28
    gives "SELECT $HELD FROM m WHERE time >= '2024-02-04' AND time < '2024-02-06'" 2024-02-04,25
    gives "SELECT $HELD FROM m WHERE time >= '2024-02-06' AND time < '2024-02-07'" ''
}

# After the first line, state, n and up change their types, and room becomes a tag.
changed_types() {
    cat <<END
d,h=a state=1,room="hall",t=5,n=0.5,up=0.25,gone=7 2024-01-22
d,h=b,room=hall state="ajar",t=18 2024-01-30
d,h=b,room=hall state="open",t=20 2024-02-06
d,h=b,room=hall state="shut",t=23 2024-02-07
d,h=a n=3i,up=true 2024-02-06
e,h=a state=2,up=0.5 2024-01-22
e,h=a t=1 2024-02-06
END
}

check_types() {
    local from hall="WHERE room = 'hall' AND $DAILY"
    for from in d '(SELECT * FROM d)' '(SELECT state, t, n, gone FROM d)'; do
        days "SELECT last(state), last(gone) FROM $from WHERE $DAILY fill(carry)" \
            ajar,7 open,7 shut,7
        days "SELECT last(/state/) FROM $from WHERE $DAILY fill(carry)" ajar open shut
        days "SELECT last(t) FROM $from WHERE state = 'open' AND $DAILY fill(carry)" '' 20 20
        days "SELECT last(t) FROM $from $hall fill(carry)" 18 20 23
        days "SELECT increase(t), time_weighted_mean(t) FROM $from $hall" ,18 2,20 3,23
        days "SELECT difference(last(t)), increase(t) FROM $from $hall" , 2,2 3,3
        days "SELECT time_weighted_mean(state = 'ajar') FROM $from WHERE $DAILY" 1 0 0
        days "SELECT last(n) & 1 FROM $from WHERE $DAILY fill(carry)" 0 1 1
        days "SELECT mean(/^n/) FROM $from WHERE $DAILY fill(carry)" 0.5 3 3
        gives "SELECT last(state) FROM $from WHERE time >= '2024-03-01' AND time < '2024-03-02'
            GROUP BY time(1d) fill(carry)" 2024-03-01,shut
    done
    days "SELECT time_weighted_mean(up), last(up) FROM d WHERE $DAILY" 0.25, 1,true 1,
    days "SELECT mean(/^n|state/) AS * FROM d WHERE $DAILY fill(carry)" 0.5,ajar 3,open 3,shut
    days "SELECT last(n), mean(n) FROM d WHERE $DAILY fill(carry)" 0.5,0.5 3,3 3,3
    days "SELECT last(n), mean(n), increase(n) FROM d WHERE $DAILY fill(carry)" \
        0.5,0.5,0 3,3,2.5 3,3,0
    days "SELECT increase(n) FROM d WHERE $DAILY" '' 2.5 ''
    days "SELECT increase(n::integer) FROM d WHERE $DAILY" '' 3 ''
    days "SELECT last(state::float) FROM d WHERE $DAILY fill(carry)" 1 1 1
    days "SELECT last(room::field) FROM d WHERE $DAILY fill(carry)" hall hall hall
    days "SELECT last(state) FROM d WHERE $DAILY fill(carry) shift(2w)" 1 1 1
    check_old_source
}

# Only a shard before the range has e's `state` and `up`, so their types do not hide those of d.
# An old field keeps its type if the range has no other, or a subquery carries it into the range.
check_old_source() {
    local e d
    for e in e '(SELECT * FROM e)' '(SELECT s AS state, up FROM (SELECT state AS s, up FROM e))' \
        '(SELECT a.state AS state FROM (SELECT state FROM e) AS a
            FULL JOIN (SELECT t FROM e) AS b)'; do
        for d in d '(SELECT state, up FROM d)'; do
            run -0 ask "SELECT last(state) FROM $e, $d WHERE $DAILY fill(carry)"
            [[ $output == *05,ajar\ *06,open\ *07,shut* ]]
            run -0 ask "SELECT time_weighted_mean(up) FROM $e, $d WHERE $DAILY"
            [[ $output == *06,1\ *07,1* ]]
        done
    done
    for e in '(SELECT gone FROM d GROUP BY gone), (SELECT gone FROM d)' \
        '(SELECT last(gone) AS gone FROM d GROUP BY time(1d) fill(carry)),
            (SELECT state AS gone FROM d)'; do
        run -0 ask "SELECT mean(gone) FROM $e WHERE $DAILY fill(carry)"
        [[ $output == *05,7\ *06,7\ *07,7 ]]
    done
}

# split_cluster: both data sets are split over two groups, and `ask` goes to their proxy.
split_cluster() {
    local key fields date
    start_cluster
    ask() {
        tsm-query -H "$(url 2)" -b x -f csv --no-header --precision rfc3339 "$1" >rows || return
        sed 's/T00:00:00Z//' rows | paste -sd ' '
    }
    ask 'CREATE DATABASE x'
    cluster place x.m --by h
    cluster place x.d --by h
    { readings && changed_types; } | while read -r key fields date; do
        echo "$key $fields $(date -ud "$date" +%s)"
    done | curl -fsS "$(url 2)/write?db=x&precision=s" --data-binary @-
    for key in 0 1; do
        [[ $(tsm-query -H "$(url "$key")" -b x 'SHOW SERIES') == *d,h=*m,h=* ]]
    done
}

# bats test_tags=quick
@test "a value holds for the duration, and series are weighted by their held time" {
    readings | put
    check_holding
    refuses <<END
SELECT time_weighted_mean(w, 0s) FROM m # must be positive
SELECT time_weighted_mean(w, 15) FROM m # must be a duration
SELECT time_weighted_mean(w, 1m, 1m) FROM m # invalid number of arguments
END
}

@test "descending fill(carry) reaches the first point of a percentile" {
    printf 'm w=%s\n' '1 2024-02-01' '5 2024-02-04' '6 2024-02-04 12:00' | put
    local select='SELECT percentile(w, 30) FROM m WHERE' down='fill(carry) ORDER BY time DESC'
    gives "$select time < '2024-02-06' GROUP BY time(1d) $down" \
        '2024-02-05,6 2024-02-04,5 2024-02-03,1 2024-02-02,1 2024-02-01,1'
    gives "$select time < '2024-02-04' GROUP BY time(1d) $down" \
        '2024-02-03,1 2024-02-02,1 2024-02-01,1'
}

@test "a function looks back to the top() of a subquery's whole interval" {
    printf 'm w=%s\n' '8 2024-01-02' '9 2024-01-03' '1 2024-01-31' '20 2024-02-05' | put
    local from="FROM (SELECT top(w, 2) AS w FROM m GROUP BY time(1mo))
        WHERE time >= '2024-02-01' AND time < '2024-03-01'"
    gives "SELECT difference(w) $from" 2024-02-05,11
    gives "SELECT increase(w) $from GROUP BY time(1mo)" 2024-02-01,11
}

@test "a function looks back to an interval that a subquery's bound cuts" {
    printf 'm w=%s\n' '4 2024-01-16' '9 2024-02-08' | put
    gives "SELECT difference(w) FROM (
            SELECT w FROM (SELECT max(w) AS w FROM m GROUP BY time(1mo)) WHERE time >= '2024-01-10')
        WHERE time >= '2024-02-01' AND time < '2024-03-01'" 2024-02-01,5
}

@test "a transform ignores the earlier rows of its neighbour, also below a subquery's bound" {
    printf 'm w=%s\n' '4 2024-02-16' | put
    local beside from="FROM (SELECT max(w) AS w FROM m WHERE time >= '2024-02-15' GROUP BY time(1mo))
        WHERE time >= '2024-02-05' AND time < '2024-03-01' GROUP BY time(1d) fill(carry) LIMIT 1"
    for beside in 'median(w) * 0' 'derivative(percentile(w, 30))'; do
        gives "SELECT elapsed(median(w), 1h), $beside $from" 2024-02-05,24,0
    done
}

@test "the order of several subqueries' rows does not decide a tie of mode()" {
    printf 'm,h=%s\n' 'a w=1 2024-02-01' 'a w=1 2024-02-02' 'a w=2 2024-02-03' \
        'b w=2 2024-02-01' 'b w=3 2024-02-02' | put
    local daily='SELECT max(w) AS w FROM m WHERE h =' from order
    local a="($daily 'a' GROUP BY time(1d))" b="($daily 'b' GROUP BY time(1d))"
    for from in "$a, $b" "$b, $a"; do
        for order in ASC DESC; do
            gives "SELECT mode(w) FROM $from WHERE time >= '2024-02-01' AND time < '2024-03-01'
                GROUP BY time(1mo) ORDER BY time $order" m,2024-02-01,2
        done
    done
}

@test "shards before the duration are not opened" {
    readings | put
    local files=(data/data/x/autogen/1/*.tsm)
    echo damaged >"${files[0]}"
    run ! ask "SELECT time_weighted_mean(w) FROM m WHERE $DAILY"
    days "SELECT $HELD, time_weighted_mean(w * 2, 12h) FROM m WHERE $DAILY" 30,60 , 2,4
}

@test "the shards of the range decide the types of names" {
    changed_types | put
    check_types
}

@test "a proxy over split measurements gives the same answers" {
    split_cluster
    check_holding
    check_types
}
