#!/usr/bin/env bats
# tests/tools/shift.bats: shift(), with days and hours that only one of the two ranges has.
# shellcheck disable=SC2030,SC2031,SC2034,SC2154 # each test has its own pids
bats_require_minimum_version 1.5.0

load statements

SUM='SELECT sum(v) FROM m'
BERLIN="tz('Europe/Berlin')"

within() {
    echo "WHERE time >= '$1' AND time < '$2'"
}

put_days() {
    put <<END
m v=1 2024-01-31
m v=2 2024-02-01
m v=4 2024-02-28
m v=32 2024-02-29
m v=8 2024-03-01
m v=16 2024-03-31
END
}

# hours QUERY ROWS: in Berlin, with times as HOUR+OFFSET.
hours() {
    diff <(ask "$1 $BERLIN" 2>&1 | sed -E 's/[0-9-]+T(..):00:00\+0(.):00/\1+\2/g') - <<<"$2"
}

@test "points, totals and intervals move onto the grid of the range" {
    put_days
    local range
    range=$(within 2024-02-29 2024-03-03)
    gives "SELECT v FROM m $range shift(1d)" '2024-02-29,4 2024-03-01,32 2024-03-02,8'
    gives "SELECT v FROM m $range shift(-1d)" 2024-02-29,8
    gives "$SUM $range shift(1d)" 2024-02-29,44
    gives "$SUM shift(1d)" 1970-01-01,63
    gives 'SELECT max(v) FROM m shift(90m)' 2024-02-29T01:30:00Z,32
    gives "$SUM $range GROUP BY time(1w) shift(1d)" 2024-02-29,44
    gives "$SUM $(within 2024-02-01 2024-04-01) GROUP BY time(1mo) shift(1d)" \
        '2024-02-01,7 2024-03-01,40'
    gives "$SUM $(within 2024-01-01 2024-07-01) GROUP BY time(3mo) shift(1mo)" \
        '2024-01-01,39 2024-04-01,24'
    gives "SELECT * FROM ($SUM $range GROUP BY time(1w)) shift(1d)" 2024-02-29,44
}

@test "a day of only the earlier range has no row, but counts in months and totals" {
    put_days
    local days month
    days=$(within 2025-02-28 2025-03-02) month=$(within 2025-02-01 2025-03-01)
    gives "SELECT v FROM m $days LIMIT 2 shift(1y)" '2025-02-28,4 2025-03-01,8'
    gives "SELECT v FROM m $days ORDER BY v DESC LIMIT 1 shift(1y)" 2025-03-01,8
    gives "$SUM $days GROUP BY time(1d) ORDER BY time DESC LIMIT 2 shift(1y)" \
        '2025-03-01,8 2025-02-28,4'
    gives "$SUM $month shift(1y)" 2025-02-01,38
    gives "$SUM $month GROUP BY time(1mo) shift(1y)" 2025-02-01,38
    gives "$SUM WHERE time >= '2024-04-01' AND time <= '2024-04-30T23:59:59.999Z' shift(1mo)" \
        2024-04-01,24
    gives "SELECT max(v) FROM m $month shift(1y)" 2025-02-28T23:59:59.999999999Z,32
}

@test "a bound in a day's last second ends that day for months and totals" {
    put_days
    local by end from="WHERE time >= '2024-04-01' AND time"
    for by in '' 'GROUP BY time(1mo)'; do
        for end in "<= '2024-04-30 23:59:59"{,.5,.999,.999999}\' \
            "< '2024-04-30 23:59:59"{,.999}\'; do
            gives "$SUM $from $end $by shift(1mo)" 2024-04-01,24
            hours "SELECT * FROM ($SUM $by shift(1mo)) $from $end" 00+2,24
            gives "SELECT max(max) FROM (SELECT max(v) FROM m shift(1mo)) $from $end
                GROUP BY time(1mo)" 2024-04-01,16
        done
        for end in "<= '2024-04-"{'30 23:59:58.999','29 23:59:59'}\' "< '2024-04-30'"; do
            hours "$SUM $from $end $by shift(1mo)" 00+2,8
        done
    done
}

@test "a day of only the shown range has no row" {
    put_days
    gives "$SUM $(within 2024-03-29 2024-04-03) GROUP BY time(1d) fill(0) shift(1mo)" \
        '2024-03-29,32 2024-04-01,8 2024-04-02,0'
    gives "$SUM $(within 2024-03-31 2024-04-03) shift(1mo)" 2024-03-31,8
    gives "$SUM $(within 2024-03-30 2024-04-01) GROUP BY time(1d) shift(1mo)" ''
}

@test "a range ends with its month, also if the next one lacks its first hour" {
    printf 'm v=%s\n' '1 2023-11-15' '2 2023-12-01 03:30' | put # 00:30 in Paraguay
    local zone="tz('America/Asuncion')"
    run -0 ask "$SUM $(within 2023-09-01 2023-10-01) GROUP BY time(1mo) shift(-2mo) $zone"
    [ "$output" = 2023-09-01T00:00:00-04:00,1 ]
}

@test "whole days keep the local time where the clocks change" {
    put <<END
m v=1 2024-10-26 23:00
m v=2 2024-10-27 00:00
m v=4 2024-10-27 01:00
m v=8 2024-10-27 02:00
m v=16 2024-03-30 01:00
m v=32 2024-03-30 02:00
END
    local after spring hourly='GROUP BY time(1h) fill(none)'
    after=$(within 2024-10-28 2024-10-29) spring=$(within '2024-03-31 03:00:00' 2024-04-01)
    hours "$SUM $after $hourly shift(1d)" '01+1,1 02+1,2 03+1,8'
    hours "$SUM $after GROUP BY time(1d) shift(1d)" 00+1,15
    hours "$SUM $(within 2025-10-26 2025-10-27) $hourly shift(52w)" '01+2,1 02+2,2 02+1,4 03+1,8'
    hours "SELECT v FROM m WHERE v < 16 shift(1h)" '02+2,1 02+1,2 03+1,4 04+1,8'
    hours "$SUM $spring $hourly shift(1d)" 03+2,32
    hours "$SUM $spring GROUP BY time(2h) fill(none) shift(1d)" 03+2,48
}

@test "outer queries join, nest and look back in shown times" {
    put_days
    local day moved='(SELECT v FROM m shift(1d))'
    day=$(within 2024-03-01 2024-03-02)
    gives "SELECT a.v, b.v FROM (SELECT v FROM m) AS a JOIN $moved AS b $day" 2024-03-01,8,32
    gives "SELECT * FROM ($SUM shift(1d)) AS a JOIN ($SUM) AS b $day" 2024-03-01,32,8
    gives "SELECT sum(v) FROM $moved $day GROUP BY time(1d)" 2024-03-01,32
    gives "SELECT v FROM $moved $day shift(1mo)" 2024-03-01,1
    gives "SELECT difference(v) FROM $moved $day" 2024-03-01,28
    gives "SELECT increase(v), time_weighted_mean(v) FROM $moved $day" 2024-03-01,28,32
    gives "SELECT increase(v), time_weighted_mean(v) FROM m $day shift(1d)" 2024-03-01,28,32
    gives "SELECT time_weighted_mean(v) FROM (SELECT v FROM m $day shift(1d))" 1970-01-01,32
    gives "SELECT last(v) FROM m $day GROUP BY time(1d) fill(carry) shift(1w)" 2024-03-01,2
}

@test "date_part() sees stored times inside, and shown times outside" {
    put_days
    local day="date_part('day', time)"
    gives "SELECT v, $day FROM m WHERE $day = 28 HAVING $day = 28 shift(1d)" 2024-02-29,4,28
    gives "SELECT v FROM (SELECT v FROM m shift(1d)) WHERE $day = 29" 2024-02-29,4
    gives "$SUM $(within 2024-04-01 2024-05-01) GROUP BY $day shift(1mo)" \
        '2024-04-01,8,1 2024-04-01,16,31'
}

@test "an open range ends now, and a continuous query writes shown times" {
    need_clock
    put_days
    at '2024-03-01 12:00' gives "$SUM WHERE time >= '2024-02-29' shift(1d)" 2024-02-29,36
    local create='CREATE CONTINUOUS QUERY c ON x BEGIN SELECT sum(v) INTO x.autogen.n'
    create+=' FROM x.autogen.m GROUP BY time(1d)'
    ask "$create tz('UTC') SHIFT(-1mo) END"
    gives 'SHOW CONTINUOUS QUERIES' "x,c,$create shift(-1mo) TZ('UTC') END"
    cron '2024-01-29 12:00'
    gives 'SELECT * FROM n' 2024-01-28,4
}

@test "shift is still a name, and wrong uses get a hint" {
    put <<<'shift,case=a shift=1 2024-01-01'
    gives 'SELECT shift FROM shift GROUP BY case shift(1d)' a,2024-01-02,1
    put_days
    refuses <<END
$SUM shift(1) # as in shift(1w)
$SUM shift(1mo + 1d) # takes one duration
$SUM shift(1d) shift(1d) # found shift
$SUM shift(1d) LIMIT 1 # only tz() may follow
$SUM GROUP BY time(1w) shift(1y) # shift(52w)
$SUM GROUP BY time(7m) shift(1d) $BERLIN # as in time(5m)
$SUM $(within 2024-04-01 2024-05-01) GROUP BY time(1h) shift(90m) tz('Australia/Lord_Howe') # 30m
SELECT v FROM (SELECT v FROM m $BERLIN) shift(1d) # one time zone
SELECT increase(v) FROM (SELECT v FROM m WHERE date_part('dow', time) = 1 shift(1d)) # move shift()
END
}

@test "a proxy shifts a split measurement" {
    start_cluster
    ask() { tsm-query -H "$(url 2)" -b x -f csv --no-header --precision s "$1"; }
    ask 'CREATE DATABASE x'
    cluster place x.m --by h
    printf '%s v=1 1709164800\n' m,h={a..l} | # 29 February 2024
        curl -fsS "$(url 2)/write?db=x&precision=s" --data-binary @-
    local march
    march=$(within 2024-03-01 2024-04-01)
    wait_until gives "$SUM" 0,12
    gives "$SUM $march GROUP BY time(1mo) shift(1d)" 1709251200,12
    gives "$SUM $march GROUP BY time(1d) fill(none) shift(1mo) $BERLIN" 1711666800,12
    gives "SELECT sum(v) FROM (SELECT v FROM m shift(1w)) $march" 1709251200,12
    gives "SELECT time_weighted_mean(v) FROM m $march shift(-1y)" 1709251200,1
}
