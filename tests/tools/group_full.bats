#!/usr/bin/env bats
# tests/tools/group_full.bats: members of a group whose disks are full.
# shellcheck disable=SC2016,SC2030,SC2031,SC2154,SC2317 # each test has its own pids; group.bash has the rest
bats_require_minimum_version 1.5.0

load group

# on_disks FUNCTION MB MB MB: runs it beside a group on disks of these sizes, which nobody else sees.
# Node 0 leads. The database x has one point, and the database bulk none.
on_disks() {
    local how
    mkdir node{0,1,2}
    { declare -p ports && declare -f; } >functions
    for how in -m -rm; do
        if unshare "$how" mount -t tmpfs none node0 2>/dev/null; then
            unshare "$how" bash -ec '. ./functions; trap finish EXIT; begin "$@"; $0' "$@"
            return
        fi
    done
    skip "mounting is not allowed here"
}

begin() {
    local n=0 size
    for size; do
        mount -t tmpfs -o "size=${size}M" none "node$((n++))"
    done
    export TSM_RAFTD_RESERVE=4M TSM_RAFTD_RETENTION_INTERVAL=500ms
    start_group
    ask_all 0 'CREATE DATABASE x; CREATE DATABASE bulk'
    write_point 0 1
}

finish() {
    echo "the last command: $BASH_COMMAND"
    teardown
    tail -n 30 log?
}

# A megabyte that cannot be compressed, for this day of 1970.
write_day() {
    head -c 750000 /dev/urandom | base64 -w 1000 |
        awk -v day="$1" '{ printf "m s=\"%s\" %d\n", $0, day * 86400 + NR }' >rows
    # A small leader refuses it until it has shortened its log.
    wait_until gives 204 0 'write?db=bulk&precision=s' --data-binary @rows
}

keeps_reserve() { [ $(($(stat -f -c '%a * %S' "node$1"))) -gt 3500000 ]; }
is_paused() { [[ $(ask_all "$1" 'SELECT * FROM m') == *'cannot follow its group'* ]]; }
has_bulk() { [ "$(du -sk node2/data/bulk | cut -f1)" -ge "$1" ]; }

# Node 2 lacks more than it has room for, and the second point of x.
overfill() {
    local day
    for ((day = 0; day < 18; day++)); do
        write_day "$day"
        ((day % 3 != 2)) || flush 0
    done
    write_point 0 2
    wait_until is_paused 2
    wait_until has_bulk 500
    keeps_reserve 2
}

catches_up() {
    wait_until counts 2 2
    wait_until status_is 0 0
    keeps_reserve 2
    [[ $(curl -s "$(url 2)/query?db=bulk&q=SELECT+count(s)+FROM+m") != *series* ]]
}

drop_and_restart() {
    overfill
    wait_until has_bulk 10000 # enough that the drop frees the reserve, and room for an entry
    crash 2
    cat /dev/zero >node2/ballast || true # others take the rest
    ask_all 0 'DROP DATABASE bulk; CREATE DATABASE bulk'
    spawn_member 2
    catches_up
}

@test "a full member keeps its reserve, and a drop far ahead frees it after a restart" {
    on_disks drop_and_restart 1000 1000 20
}

expire() {
    overfill
    wait_until grep -q 'a snapshot of the leader: no room' log2
    keeps_reserve 2
    ask_all 0 'ALTER RETENTION POLICY autogen ON bulk DURATION 7d'
    catches_up
}

@test "an expiry frees a member that has no room for the leader's snapshot" {
    on_disks expire 36 1000 12
}

# take_room N [BYTES]: leaves so much free.
take_room() { fallocate -l $(($(stat -f -c '%a * %S' "node$1") - ${2:-3000000})) "node$1/ballast"; }

fill_majority() {
    is_refused() {
        write_point 2 2 && return 1
        [ $? = 75 ] || return 98
        grep -q 'disks of a majority' body
    }
    take_room 0
    wait_until is_marked 1 0 ' voter .*its disk is full'
    write_point 2 2
    wait_until is_paused 0
    take_room 1
    wait_until is_refused
    [[ $(ask_all 2 'DROP DATABASE bulk') != *error* ]]
    wait_until counts 0 2
    rm node{0,1}/ballast
    wait_until write_point 2 3
}

@test "a full leader hands over, and a full majority takes drops but no points" {
    on_disks fill_majority 16 16 1000
}

spool_for_full() {
    launch 3 tsm-proxy -d node3 --cluster "$(url 0),$(url 1),$(url 2)"
    ready 3
    for n in 0 1 2; do take_room $n; done
    for n in 0 1 2; do wait_until grep -q 'writes are refused' log$n; done
    wait_until gives 503 0 'write?db=x' -d 'm value=1i 1'
    gives 204 3 'write?db=x&consistency=any' -d 'm value=2i 2'
    wait_until grep -q 'does not answer' log3
    sleep 3
    [ "$(grep -c 'does not answer' log3)" -lt 5 ]
    rm node{0,1,2}/ballast
    wait_until counts 0 2
}

@test "a proxy pauses between the tries of its spool while all disks are full" {
    on_disks spool_for_full 16 16 16
}

# Writes each of eight shards anew, and leaves one file in it.
write_weeks() {
    local week
    for week in {0..7}; do
        write_day $((week * 7))
        flush 0
    done
    retry tsm-compact -q -d node0 --cold 0
}

bulk_of() { curl -sf "$(url "$1")/query?db=bulk&consistency=strong&q=SELECT+s+FROM+m" -o "bulk$1"; }
health_says() { curl -s "$(url 2)/health" | grep -q "$1"; }
status_names_space() { cluster status | grep "^$(raft 2) needs [0-9]* MiB free"; }
old_files() { find node2/data -name '*.tsm' | sort; }
has_removed_files() { ! old_files | cmp -s - before; }

refuses_mixed() {
    if "$@" 2>refusal; then return 1; fi
    grep 'the data is incomplete' refusal
}

tools_refuse() {
    refuses_mixed tsm-cluster -d node2 recover
    refuses_mixed tsm-raftd -d node2 --flush
    refuses_mixed tsm-inspect repair --accept-loss node2
    refuses_mixed tsm-inspect verify node2
    refuses_mixed tsm-inspect export -b x node2
    refuses_mixed tsm-inspect export node2/data/bulk
    refuses_mixed tsm-query -d node2 -b x 'SELECT * FROM m'
    refuses_mixed tsm-compact -d node2
    mkdir -p backup
    refuses_mixed tsm-ship -d node2 --to "file://$PWD/backup"
    refuses_mixed tsm-ship -d node2 --to "file://$PWD/backup" --backup b
}

replace_by_shard() {
    write_weeks
    wait_until bulk_of 2
    stop 2
    write_weeks
    write_point 0 2
    touch node2/raft/offer # as an interrupted installation leaves it
    tools_refuse
    rm node2/raft/offer

    old_files >before
    take_room 2 4800000
    spawn_member 2
    wait_until health_says 'needs [0-9]* MiB free.*free space'
    grep 'needs [0-9]* MiB free' log2
    wait_until status_names_space
    old_files | cmp - before
    [ ! -e node2/raft/mixed ]

    # These links keep the space of the old files, so the replacement stops halfway.
    cp -al node2/data node2/links
    truncate -s -3M node2/ballast
    wait_until has_removed_files
    crash 2
    tools_refuse
    refuses_mixed timeout "$TEST_PATIENCE" tsm-raftd -d node2 --bind "127.0.0.1:${ports[2]}"

    # The large disk of node 1 still has all entries, which must not go on top of the mixed state.
    retry cluster lead "$(raft 1)"
    spawn_member 2
    wait_until health_says 'needs [0-9]* MiB free'
    is_paused 2
    refuses_mixed tsm-inspect export -b x node2
    stop 2
    tools_refuse

    rm -r node2/links
    spawn_member 2
    wait_until counts 2 2
    wait_until status_is 0 0
    wait_until bulk_of 1
    wait_until bulk_of 2
    cmp bulk1 bulk2
    [ "$(stat -c %s bulk2)" -gt 8000000 ]
    [ "$(grep -c 'damage' log2)" = 0 ]
    stop 2
    tsm-inspect verify node2
}

@test "a member without space for a second copy catches up shard by shard, also after a kill" {
    on_disks replace_by_shard 36 1000 60
}
