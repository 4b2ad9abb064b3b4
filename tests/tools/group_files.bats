#!/usr/bin/env bats
# tests/tools/group_files.bats: a group restores lost files, and no loss spreads.
# shellcheck disable=SC2030,SC2031,SC2154,SC2317 # each test has its own pids; group.bash has the rest
bats_require_minimum_version 1.5.0

load group

SHARD=data/x/autogen/1

up() {
    local n
    for n; do
        spawn_member "$n" --flush-interval 100ms --compact-interval 0s --bootstrap-expect 3 \
            --scrub-interval "${scrub:-1s}" --join "$(raft 0),$(raft 1),$(raft 2)"
    done
}

stop_group() {
    stop 1 && stop 2 && stop 0
}

sums() {
    (cd "node$1" && find data -name '*.tsm' -o -name '*.tombstone' | sort | xargs -r md5sum)
}

all_have() { # so many data files, and the same
    [[ $(sums 0 | grep -c 'tsm$') =~ ^$1$ ]] && [ "$(sums 0)" = "$(sums 1)" ] && [ "$(sums 0)" = "$(sums 2)" ]
}

# Three files with the points 1, 2 and 3, whose names are in $file. Node 0 leads.
three_files() {
    local k
    up 0 1 2
    formed
    retry cluster lead "$(raft 0)"
    retry must 0 'CREATE DATABASE x'
    for k in 1 2 3; do
        retry write_point 0 $k
        wait_until all_have $k
    done
    mapfile -t file < <(cd node0 && ls $SHARD/*.tsm)
}

# settles_at COUNT: all members come to answer so. Before, they may only decline.
settles_at() {
    local n
    answers() { got=$(count "$1") && [ -n "$got" ]; }
    for n in 0 1 2; do
        wait_until answers $n
        [ "$got" = "$1" ]
    done
    wait_until status_is 0 0
}

# The first file is gone on all members, and they know it.
lose_all_copies() {
    stop_group
    rm node?/"${file[0]}"
    up 0 1 2
    wait_until status_is 0 3
    wait_until has_metric 1 'tsmkit_files_damaged 1'
}

@test "leader and followers get back a file, a shard's folder and all of data, unasked" {
    three_files
    sums 0 >intact
    rm "node0/${file[0]}"
    wait_until all_have 3
    wait_until has_metric 0 'tsmkit_files_healed_total 1'
    mv node1/$SHARD lost1
    mv node2/data lost2
    wait_until all_have 3
    settles_at 3
    sums 0 | diff intact -
    grep "damage: node0/${file[0]}" log0
    run ! ls -d node?/raft/found
}

@test "each member has lost another file, and a delete comes before the last one is back" {
    three_files
    stop_group
    rm node{0,1}/"${file[0]}" "node1/${file[1]}" "node2/${file[2]}"
    up 0 1
    wait_until write_point 0 4
    ask_all 0 'DELETE FROM m WHERE time = 1' | grep -v error
    responds 503 0 'query?db=x&q=SELECT+*+FROM+m' 'is damaged here'
    up 2
    settles_at 3
}

# many_deletes COUNT OPTION…: each flushes a point of x. The options are those of the leader.
many_deletes() {
    local k all=(--scrub-interval 1s --join "$(raft 0),$(raft 1),$(raft 2)" --bootstrap-expect 3)
    spawn_member 0 "${all[@]}" "${@:2}"
    spawn_member 1 "${all[@]}"
    spawn_member 2 "${all[@]}"
    formed
    retry cluster lead "$(raft 0)"
    ask_all 0 'CREATE DATABASE x; CREATE DATABASE y; DROP FIELD none FROM m'
    echo 'm value=1 1' | tsm-ingest -q -d node0 -b y
    write_point 0 1
    settles_at 1
    for k in $(seq "$1"); do
        write_point 0 "$k"
        ask_all 0 'DELETE FROM m WHERE time = 0'
    done
    settles_at "$1"
}

@test "members flush and compact only the shard of many deletes, and get the same files" {
    many_deletes 16
    wait_until all_have 1
    [ -z "$(find node?/data -name y)" ]
}

@test "a follower compacts after many deletes if the leader's plans do not help it" {
    has_few() { [ "$(sums 1 | wc -l)" -lt 16 ]; }
    many_deletes 32 --compact-interval 0s
    wait_until has_few
    settles_at 32
}

# bats test_tags=quick
@test "lost tombstones bring no point back" {
    three_files
    curl -sf --data-binary $'m value=4i 4\nm value=5i 5' "$(url 0)/write?db=x"
    wait_until all_have 4
    ask_all 0 'DELETE FROM m WHERE time = 5' | grep -v error
    settles_at 4
    stop_group
    rm node0/$SHARD/*.tombstone
    truncate -s 4 node1/$SHARD/*.tombstone
    up 0 1 2
    settles_at 4
}

@test "without any copy the group is degraded, until one member gets the file from a backup" {
    three_files
    tsm-cluster -d node0 backup backup
    lose_all_copies
    wait_until has_metric 1 'tsmkit_files_unavailable 1'
    has_metric 0 "tsmkit_member_damaged_files{.*$(raft 1).*} 1"
    wait_until status_is 0 3
    [ "$(grep -c 'has damaged files' table)" = 3 ]
    curl -s "$(url 1)/health" | grep "${file[0]}.*--from"
    wait_until write_point 0 4
    tsm-inspect repair --from backup node1
    settles_at 4
    has_metric 1 'tsmkit_files_unavailable 0'
}

@test "a file that all members have lost comes from the pool of their evicted files" {
    three_files
    ask_all 0 'CREATE DATABASE old'
    seq 20000 | awk 'BEGIN {srand(1)} {print "m v=" rand(), $1}' |
        curl -sf --data-binary @- "$(url 0)/write?db=old"
    wait_until all_have 4
    tsm-compact -d node0 --cold 0s
    mkdir pool
    tsm-ship -d node0 --to "file://$PWD/pool" --backup all
    tsm-ship -d node0 --to "file://$PWD/pool" --evict --older-than 0s # the small file stays
    wait_until all_have 1
    stop_group
    rm node?/$SHARD/*.tsm
    up 0 1 2
    settles_at 3
}

@test "with a shard lost on all members, a backup saves all else" {
    three_files
    tsm-cluster -d node1 backup saved
    stop_group
    rm -r node?/$SHARD
    up 0 1 2
    wait_until has_metric 1 'tsmkit_files_unavailable 3'
    retry tsm-query -d node0 'CREATE DATABASE other'
    curl -sf -d 'm v=7 1' "$(url 0)/write?db=other"
    run -5 tsm-cluster -d node1 backup saved
    run -5 tsm-cluster -d node1 backup fresh
    tsm-inspect verify saved
    [ -e "saved/${file[0]}" ]
    tsm-query -d fresh -b other -f csv 'SELECT v FROM m' | grep ',7$'
}

@test "a loss that is accepted on one member holds for all" {
    three_files
    lose_all_copies
    run -5 tsm-inspect repair --accept-loss node2
    settles_at 2
}

@test "an accepted loss does not count while an absent member has the file" {
    three_files
    stop_group
    rm node{0,1}/"${file[0]}"
    run -5 tsm-inspect repair --accept-loss node0
    up 0 1
    wait_until write_point 0 4
    wait_until has_metric 1 'tsmkit_files_unavailable 1'
    up 2
    settles_at 4
}

@test "a file that is copied to the leader is kept aside, and not served" {
    three_files
    echo 'm value=9i 9' | tsm-ingest -d other -b x
    cp other/$SHARD/*.tsm stranger
    mv stranger node0/$SHARD/000000009-000000001.tsm
    wait_until grep 'are kept in' log0
    settles_at 3
    tsm-inspect export node0/raft/found/*/*.tsm | grep -x 'm value=9i 9'
}

@test "another valid file in the place of the leader's spreads by no compaction or delete" {
    scrub=0s three_files
    swap() { # unnoticed: size and time stay
        touch -r "node0/$2" before
        cp "node0/$1" "node0/$2"
        touch -r before "node0/$2"
    }
    swap "${file[2]}" "${file[1]}"
    ask_all 0 'DELETE FROM m WHERE time = 3' | grep -v error
    wait_until all_have 2
    settles_at 2
    cp "node0/${file[0]}" "node0/${file[1]}"
    stop 0
    scrub=0s up 0
    settles_at 2
    retry cluster lead "$(raft 0)"
    swap "${file[0]}" "${file[1]}"
    run tsm-compact -d node0 --cold 0s
    wait_until all_have '[12]'
    settles_at 2
}

@test "two members that have lost a file and their inventory do not outvote the third" {
    three_files
    stop_group
    rm -r node{0,1}/{"${file[0]}",meta/inventory}
    up 0 1
    wait_until write_point 0 4
    up 2
    settles_at 4
}

@test "with the inventory cut on all members, one repair takes a folder as it is" {
    three_files
    ask_all 0 'DELETE FROM m WHERE time = 1'
    settles_at 2
    stop_group
    sed -i '3,$d' node?/meta/inventory/x/autogen/1
    up 0 1 2
    wait_until status_is 0 3
    wait_until grep -q lost:1 node1/meta/inventory/x/autogen/1
    retry write_point 0 4
    tsm-inspect repair --accept-loss node1
    settles_at 3
}

@test "a journal that was set back stays distrusted when new lines have made up for its age" {
    local journal=node1/meta/inventory/x/autogen/1
    three_files
    stop_group
    sed -i '4,$d' $journal
    rm "node1/${file[1]}" "node1/${file[2]}"
    line=$(tail -n 1 $journal)
    up 1
    wait_until listens 1
    crash 1
    for _ in {1..20}; do echo "$line"; done >>$journal
    up 0 1 2
    settles_at 3
}

@test "a file that is lost with its line of the journal comes back, though later lines follow" {
    local journal=node0/meta/inventory/x/autogen/1
    three_files
    stop_group
    line=$(tail -n 1 $journal)
    sed -i "/flushed:${file[0]##*/}/s/^./#/" $journal
    echo "$line" >>$journal
    rm "node0/${file[0]}"
    up 0 1 2
    settles_at 3
    wait_until all_have 3
}

@test "with the inventory removed on all members, one repair takes a folder as it is" {
    three_files
    stop_group
    rm -r node?/meta/inventory node?/"${file[0]}"
    up 0 1 2
    wait_until responds 503 0 'query?db=x&q=SELECT+*+FROM+m' 'is damaged here'
    request 0 health
    grep 'damaged file' body # as soon as it refuses
    wait_until status_is 0 3
    wait_until grep -q lost:1 node1/meta/inventory/x/autogen/1
    retry write_point 0 4
    tsm-inspect repair --accept-loss node1
    settles_at 3
}

@test "a member starts although an interrupted exchange of files cannot be completed" {
    three_files
    crash 1
    mkdir -p node1/raft/exchange
    echo damaged >node1/raft/exchange/list
    rm node1/$SHARD/*.tsm
    up 1
    settles_at 3
    grep 'exchange of files is given up' log1
}

@test "members that are killed and compact raise no alarm" {
    three_files
    for n in 0 1 2; do
        wait_until write_point $n $((4 + n))
        crash $n
        up $n
        settles_at $((4 + n))
    done
    tsm-compact -d node0 --cold 0s
    settles_at 6
    run ! grep -E 'damage|are kept in' log?
}

@test "a conversion lasts although a replay has given the new leader other files" {
    all_dense() { [[ $(head -qc4 node?/$SHARD/*.tsm | tr -c 'TSMD' .) =~ ^(TSMD)+$ ]]; }
    start_group --compact-interval 0s
    must 0 'CREATE DATABASE x'
    for k in 1 2 3 4 5; do
        write_point 0 $k
        ((k > 3)) || flush 0
    done
    ask_all 0 'DELETE FROM m WHERE time = 5' | grep -v error
    write_point 0 6
    settles_at 5
    crash 2
    spawn_member 2 --compact-interval 0s
    ready 2
    retry tsm-cluster -d node2 lead "$(raft 2)"
    retry tsm-compact -d node2 --dense all --cold 0
    wait_until all_dense
    settles_at 5
}
