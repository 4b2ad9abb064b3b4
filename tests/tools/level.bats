#!/usr/bin/env bats
# tests/tools/level.bats: a daemon keeps nothing for each shard or series that it once had.
# shellcheck disable=SC2030,SC2031,SC2034,SC2154 # each test has its own environment
bats_require_minimum_version 1.5.0
load group

node_options=(--memory 64M --retention-interval 100ms)

has_live_shards() {
    [ "$(tsm-query -H "$(url "$1")" -f csv 'SHOW SHARDS' | grep -c raw)" -eq "$2" ]
}

# expire_shards: makes 20 old shards and the current one, and lets the old ones expire.
expire_shards() {
    local hour
    retry must 0 'ALTER RETENTION POLICY raw ON x DURATION 100d'
    for hour in {48..67} 0; do echo "m v=1 $((now - hour * 3600))"; done |
        tsm-ingest -q -H "$(url 0)" -b x --precision s
    retry must 0 'ALTER RETENTION POLICY raw ON x DURATION 1d'
    wait_until has_live_shards 0 1
}

create() {
    now=$(date +%s)
    retry must 0 'CREATE DATABASE x WITH SHARD DURATION 1h NAME raw'
}

# have_groups COUNT MEMBER…: their catalogs have so many shard groups, with the deleted ones.
have_groups() {
    local n
    for n in "${@:2}"; do
        tsm-inspect dump "node$n/meta/meta.db" | grep raw >"groups$n" || return
        [ "$(wc -l <"groups$n")" -eq "$1" ] || return
    done
}

@test "expired shards leave the catalog of all members, and their ids are not given again" {
    start_group
    create
    expire_shards
    wait_until have_groups 2 0 1 2
    crash 2
    expire_shards
    wait_until have_groups 2 0 1
    crash 0 1
    for n in 0 1 2; do spawn_member $n; done
    formed
    retry must 0 "SELECT v INTO n FROM m"
    tsm-ingest -q -H "$(url 0)" -b x --precision s <<<"m v=1 $((now - 7200))"
    for n in 0 1 2; do
        wait_until has_live_shards $n 2
        tsm-query -H "$(url $n)" -f csv 'SHOW SHARDS' | grep ',42,x,raw,42,'
    done
}

@test "a member of the last release forgets the same shard groups" {
    need_last_release
    start_mixed_group
    create
    expire_shards
    wait_until have_groups 2 0 1 2
    cmp groups0 groups2
}

# churn FROM TO: each round writes 20,000 new series, and drops them.
churn() {
    local round
    for round in $(seq "$1" "$2"); do
        seq -f "m,pod=$round-%.0f v=1 1" 20000 | tsm-ingest -q -H "$(url 0)" -b x
        must 0 'DROP DATABASE x'
        must 0 'CREATE DATABASE x'
        flush 0
    done
}

# has_allocated_below BYTES
has_allocated_below() {
    allocated=$(curl -sSf "$(url 0)/debug/vars" | grep -o '"Alloc": *[0-9]*' | head -1 | tr -dc 0-9)
    [ "$allocated" -lt "$1" ]
}

@test "series that are gone take no memory, but are counted" {
    [ -z "$SANITIZER" ] || skip "sanitizers have an allocator of their own"
    node_options=(--memory 512M)
    spawn_member 0
    ready 0
    must 0 'CREATE DATABASE x'
    churn 1 2
    has_allocated_below $((1 << 30))
    before=$allocated
    churn 3 21
    wait_until has_allocated_below $((before + (3 << 20)))
    series=$(curl -sSf "$(url 0)/metrics" | sed -n 's/^tsmkit_engine_series //p')
    ((series > 400000 && series < 440000))
}
