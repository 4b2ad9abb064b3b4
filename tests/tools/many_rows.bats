#!/usr/bin/env bats
# tests/tools/many_rows.bats: merges, samples and copies of more rows than a batch has.
# shellcheck disable=SC2154 # variables are shared with nodes.bash
bats_require_minimum_version 1.5.0

load nodes

# Rows of eight hosts, which take turns. v is the time, and the other fields are sparse.
fill() {
    awk 'BEGIN { for (t = 1; t <= 20000; t++)
        printf "s,half=%d,host=h%d v=%di%s%s%s%s %d\n", t % 2, t % 8, t, t % 3 ? "" : ",f=" t / 4,
            t % 5 ? "" : ",text=\"a \\\"" t "\"", t % 7 ? "" : ",ok=" (t % 3 ? "t" : "f"),
            t % 9999 ? "" : ",rare\\ one=" t "u", t }' >lines
    tsm-ingest -q -d data -b x lines
}

fill_cluster() {
    fill
    two_groups
    cluster place x.s --by host
    tsm-ingest -q -H "$(url 2)" -b x lines
}

csv_of() {
    tsm-query -b x -f csv --no-header --precision ns "$@"
}

@test "the rows of subqueries that take turns are those of the measurement" {
    fill
    local halves="(SELECT * FROM s WHERE half = '0'), (SELECT * FROM s WHERE half = '1')"
    for rest in '' 'ORDER BY time DESC' 'LIMIT 5000 OFFSET 3' 'WHERE f > 100'; do
        csv_of -d data "SELECT v, f, text, ok, host FROM s $rest" >expected
        [ "$(wc -l <expected)" -ge 5000 ]
        csv_of -d data "SELECT v, f, text, ok, host FROM $halves $rest" | cut -d, -f2- |
            cmp expected -
    done
}

@test "a split measurement gives the rows and the export of a directory" {
    fill_cluster
    for query in '* FROM s' '* FROM s GROUP BY half' '* FROM s GROUP BY * ORDER BY time DESC' \
        'x FROM (SELECT f * 2 AS x FROM s) WHERE x > 100' 'cumulative_sum(f) FROM s' \
        'elapsed(text) FROM s'; do
        csv_of -d data "SELECT $query" >expected
        csv_of -H "$(url 2)" "SELECT $query" | cmp expected -
    done
    tsm-inspect export data >expected
    [ "$(wc -l <expected)" -eq 20000 ]
    tsm-inspect export "$(url 2)" | cmp expected -
}

@test "sample() draws from all series and times, and keeps each value with its row" {
    fill_cluster
    for place in -ddata "-H$(url 2)"; do
        for order in ASC:-n DESC:-nr; do
            csv_of "$place" "SELECT sample(v, 1000), host FROM s ORDER BY time ${order%:*}" >drawn
            awk -F, '{ t = $(NF - 2) } t == $(NF - 1) && $NF == "h" t % 8 { print t }' drawn >right
            [ "$(wc -l <right)" -eq 1000 ]
            sort -cu "${order#*:}" right
            # Chance leaves out one of these 16 parts less than once in 10^26 runs.
            [ "$(awk '{ print $1 % 8, ($1 > 10000) }' right | sort -u | wc -l)" -eq 16 ]
        done
    done
}
