#!/usr/bin/env bats
# tests/tools/inherited.bats: the daemon gives influxd's files their summaries.
# shellcheck disable=SC2154 # the testbed sets root
bats_require_minimum_version 1.5.0
load group
load ../lib/influxd

# No test waits as long as the interval, so only the early round can have done the work.
EARLY=(--compact-interval 100s)

# inherit DB…: each gets a shard with one file of influxd's. The daemon visits them in this order.
inherit() {
    local db file=$root/tests/unit/golden/influxd-types.tsm
    for db; do
        tsm-inspect export "$file" | tsm-ingest -q -d node0 -b "$db"
        cp "$file" node0/data/"$db"/autogen/*/*.tsm
        rm -r "node0/meta/inventory/$db"
    done
}

# summarized N DB
summarized() {
    tsm-inspect report -f json "node$1/data/$2" |
        jq -e '.total | .files == 1 and .indexed == 1 and .summaries > 0'
}

# files N DB…
files() {
    (cd "node$1/data" && find "${@:2}" -name '0*' -exec sha256sum {} + | sort)
}

@test "inherited files are rewritten early and once; evicted, damaged and own files stay" {
    inherit evicted
    mkdir pool
    touch -d 2020-01-01 node0/data/evicted/autogen/*/*.tsm
    tsm-ship -d node0 --to "file://$PWD/pool" --evict --older-than 1d
    [ -n "$(tsm-ship -d node0 --fetch --plan)" ]
    for time in 1 2 3 4; do tsm-ingest -q -d node0 -b own <<<"m v=1 $time"; done
    inherit damaged whole
    flip node0/data/damaged/autogen/*/*.tsm 12
    before=$(files 0 evicted damaged own)
    tsm-inspect export -b whole node0 >points
    run -1 summarized 0 whole
    start_node 0 "${EARLY[@]}"
    wait_until summarized 0 whole
    stop 0
    [ "$(files 0 evicted damaged own)" = "$before" ]
    tsm-inspect export -b whole node0 | cmp - points

    before=$(files 0 evicted damaged whole)
    inherit younger
    start_node 0 --compact-interval 100ms
    wait_until summarized 0 younger
    stop 0 # each try on the damaged file has a temporary output
    [ "$(files 0 evicted damaged whole)" = "$before" ]
}

@test "a new leader has all members rewrite them alike" {
    inherit db
    spawn_member 0 --compact-interval 0s
    for n in 1 2; do spawn_member $n "${EARLY[@]}" --join "$(raft 0)"; done
    formed
    retry cluster lead "$(raft 1)"
    for n in 0 1 2; do
        wait_until summarized $n db
        [ "$(files $n db)" = "$(files 0 db)" ]
    done
}
