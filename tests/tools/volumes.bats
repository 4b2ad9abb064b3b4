#!/usr/bin/env bats
# tests/tools/volumes.bats: folders that are volumes with lost+found, or links to another disk.
# shellcheck disable=SC2030,SC2031,SC2034,SC2154 # each test has its own environment
bats_require_minimum_version 1.5.0
load group

setup_file() {
    OTHER_DISK=$(mktemp -d -p /dev/shm 2>/dev/null || mktemp -d)
    export OTHER_DISK
}

teardown_file() {
    rm -rf "$OTHER_DISK"
}

# fill DATABASE: one point in each of three shards of node 0.
fill() {
    printf 'm value=1i %s\n' 1 900000 1800000 | tsm-ingest -q -d node0 -b "$1" --precision s
}

# link FOLDER: moves it to the other disk.
link() {
    local to
    to=$(mktemp -d -p "$OTHER_DISK" "$BATS_TEST_NUMBER.XXXX")
    mkdir -p "$1"
    mv "$1" "$to/folder"
    mkdir "$to/folder/lost+found"
    ln -s "$to/folder" "$1"
}

files_on_other_disk() {
    find "$OTHER_DISK/$BATS_TEST_NUMBER".* -name '*.tsm' | wc -l
}

# Root reads everything, unless it gives that up.
plain_user() {
    if [ "$(id -u)" -eq 0 ]; then
        exec setpriv --bounding-set -dac_override,-dac_read_search "$@"
    fi
    exec "$@"
}

@test "an unreadable lost+found at every level stops nothing, and stays" {
    mkdir -p node0/data
    mkdir -m 0 node0/lost+found node0/data/lost+found
    run plain_user true
    [ "$status" -eq 0 ] || skip "root cannot give up its rights here"
    run ! plain_user ls node0/lost+found
    fill x
    fill y
    mkdir -p node0/wal/x/autogen/1
    mkdir -m 0 node0/{meta,wal,{data,wal}/x{,/autogen{,/1}},data/y{,/autogen{,/4}}}/lost+found
    find node0 -name lost+found -prune | sort >before
    for command in verify repair report dump 'export -b x'; do
        # shellcheck disable=SC2086
        run -0 plain_user tsm-inspect $command node0
    done
    [ "$(grep -c value= <<<"$output")" -eq 3 ]
    run -0 plain_user tsm-inspect verify node0/data/x
    run -0 plain_user tsm-inspect report node0/data/x
    run -0 plain_user tsm-query -d node0 'DROP SHARD 4; DROP SHARD 99; DROP DATABASE y'
    run -0 plain_user tsm-compact -d node0
    plain_user tsm-raftd -d node0 --bind "127.0.0.1:${ports[0]}" 2>log0 3>&- &
    pids[0]=$!
    wait_until counts 0 3
    ask_all 0 'DROP DATABASE x' | grep -v error
    [ -z "$(find node0 -name lost+found -prune -o -name '*.tsm' -print)" ]
    find node0 -name lost+found -prune | sort | diff before -
    run ! grep lost+found log0
}

@test "a store lists its objects beside an unreadable lost+found" {
    run plain_user true
    [ "$status" -eq 0 ] || skip "root cannot give up its rights here"
    mkdir -p store/objects
    mkdir -m 0 store{,/objects}/lost+found
    plain_user tsm-raftd --role store -d store --bind "127.0.0.1:${ports[1]}" 2>log1 3>&- &
    pids[1]=$!
    wait_until curl -s "$(url 1)/ping"
    fill x
    tsm-ship -d node0 --to "$(url 1)" --replicas 1 --backup nightly
    tsm-ship --to "$(url 1)" --replicas 1 --check
    [ "$(curl -sf "$(url 1)/objects" | grep -c '\.tsm')" -eq 3 ]
}

@test "a database that is called lost+found is one" {
    fill lost+found
    [ "$(tsm-inspect export node0 | wc -l)" -eq 3 ]
    tsm-query -d node0 'DROP DATABASE "lost+found"'
    [ -z "$(find node0 -name '*.tsm')" ]
}

@test "DROP and retention free the other disk, and leave what else is there" {
    for served in false true; do
        rm -rf node0
        fill x
        fill y
        fill z
        for folder in x/autogen/{1,2,3} y z/autogen; do
            link "node0/data/$folder"
        done
        echo mine >node0/data/z/autogen/readme
        [ "$(files_on_other_disk)" -eq 9 ]
        if $served; then
            spawn_member 0
            wait_until counts 0 3
        fi
        tsm-query -d node0 'DROP SHARD 1; DROP DATABASE y; DROP DATABASE z'
        [ "$(files_on_other_disk)" -eq 2 ]
        [ ! -L node0/data/x/autogen/1 ]
        [ -L node0/data/y ]
        [ -e node0/data/z/autogen/readme ]
        if $served; then
            tsm-query -d node0 'DROP DATABASE x'
        else
            tsm-query -d node0 'ALTER RETENTION POLICY autogen ON x DURATION 8d'
            tsm-compact -d node0
        fi
        [ "$(files_on_other_disk)" -eq 0 ]
    done
}

@test "a snapshot and an exchange put files where the links point" {
    fill x
    fill y
    tsm-query -d node0 -b x 'DELETE FROM m WHERE time = 1800000000000000'
    link node1/data/x/autogen/1
    link node1/data/y
    mkdir node1/data/lost+found
    spawn_member 0
    spawn_member 1 --join "$(raft 0)" --scrub-interval 1s
    wait_until counts 1 2
    [ "$(files_on_other_disk)" -eq 4 ]
    [ -d node1/data/x/autogen/3 ]
    [ -d node1/data/lost+found ]
    file=$(cd node1 && echo data/x/autogen/1/*.tsm)
    printf xx | dd of="node1/$file" bs=1 seek=10 conv=notrunc status=none
    wait_until cmp -s "node0/$file" "node1/$file"
    [ "$(files_on_other_disk)" -eq 4 ]
    wait_until counts 1 2
}
