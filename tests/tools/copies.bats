#!/usr/bin/env bats
# tests/tools/copies.bats: a copy of a data directory that is renewed without removing old files.
# shellcheck disable=SC2030,SC2031,SC2034,SC2154
bats_require_minimum_version 1.5.0
load node

SHARD=data/x/autogen/1

night() {
    serve
    "$@"
    stop 0
    cp -aT node0 copy
}

two_points() {
    ingest x 1
    night write_point 0 2
}

evicted_points() {
    awk 'BEGIN { srand(1); while (i++ < 5000) print "n v=" rand(), i }' | tsm-ingest -d node0 -b x
    two_points
    mkdir pool
    tsm-compact -d node0 --cold 0
    tsm-ship -d node0 --to "file://$PWD/pool" --evict --older-than 1d
    ls node0/$SHARD/*.tail
}

data_files() {
    (cd "$1" && find . -path ./raft/found -prune -o -type f \
        \( -name '0*' -o -name '5*' -o -name '*.wal' -o -name 'reached-*' \) -print | sort)
}

same_points() {
    tsm-inspect export -q --header node0 >expected
    tsm-inspect export -q --header "$1" >actual
    diff expected actual
    tsm-inspect verify "$1"
}

# opens_rightly: for readers, and after repair or a start has set the leftovers aside.
opens_rightly() {
    data_files copy >before
    same_points copy
    data_files copy | diff before -
    rm -rf repaired node1
    cp -a copy repaired
    tsm-inspect repair repaired
    diff <(data_files node0) <(data_files repaired)
    cp -a copy node1
    start_node 1
    stop 1
    same_points node1
}

# is_refused: follows the advice of the refusal. The status of repair is 5 if files are lost.
is_refused() {
    run -5 tsm-query -d copy -b x 'SELECT * FROM m'
    advice=$(cut -d'"' -f2 <<<"$output")
    run -5 tsm-inspect export copy/data/x
    $advice || [ $? = 5 ]
    tsm-inspect verify copy
}

@test "leftovers of compactions, drops and deletes are never read, and are kept aside" {
    ingest y 7
    SHARD=data/x/autogen/2
    two_points
    night ask_all 0 'DELETE FROM m WHERE time = 1; DROP DATABASE y'
    night write_point 0 3
    tsm-compact -d node0 --cold 0
    cp -aT node0 copy
    opens_rightly
    grep 'other copies are now in node1/raft/found/leftovers-' log1
    ls node1/raft/found/leftovers-*/{data/y/autogen/1/*.tsm,$SHARD/*.tsm,raft/segment-*}
    [ "$(tsm-inspect export copy/$SHARD | wc -l)" = 2 ]
    tsm-query -d copy -b x 'SELECT * INTO n FROM m'
    [ "$(tsm-query -d copy -b x -f line 'SELECT sum(value) FROM n')" = 'n sum=5i 0' ]
}

@test "an old tombstone does not delete from a newer file of the same name" {
    printf 'm value=1i 1\nm value=2i 2\n' | tsm-ingest -q -d node0 -b x
    night ask_all 0 'DELETE FROM m WHERE time = 1'
    tombstone=$(cd copy && ls $SHARD/*.tombstone)
    tsm-query -d node0 -b x 'DELETE FROM m'
    ingest x 1 5
    [[ -e node0/${tombstone%.*}.tsm && ! -e node0/$tombstone ]]
    cp -rT node0 copy # without the times of files
    opens_rightly
    grep 'value=5i' actual
}

@test "a WAL segment that the daemon has consumed does not come back; a later one is kept" {
    two_points
    for value in 8 9; do
        mkfifo "in$value"
        tsm-ingest -q -d node0 -b x --wal on <"in$value" 3>&- &
        pids[2]=$!
        exec 5>"in$value"
        echo "m value=${value}i $value" >&5
        wait_until eval "values x | grep $value"
        crash 2
        cp -aT node0 copy
        [ $value = 8 ] || break
        night ask_all 0 'DELETE FROM m WHERE time = 8'
        opens_rightly
        cp -r copy timeless # Nothing shows the segment's age there.
        run -5 tsm-inspect export timeless
        tsm-inspect repair --accept-loss timeless
        same_points timeless
        night ask_all 0 'DELETE FROM m WHERE time = 1'
        tsm-compact -d node0 --cold 0
    done
    is_refused
    same_points copy
    grep value=9i actual
}

@test "a shard whose id another database has got is a leftover" {
    two_points
    cp -a node0 first
    ingest y 7
    cp -aT node0 copy
    rm -r node0
    mv first node0
    ingest z 8
    night write_point 0 3
    opens_rightly
}

@test "evicted and fetched files open in a renewed copy" {
    evicted_points
    night ask_all 0 'DELETE FROM n WHERE time = 1'
    opens_rightly
    tsm-ship -d node0 --to "file://$PWD/pool" --fetch
    cp -aT node0 copy
    opens_rightly
}

# later_delete_is_undone: puts node0 as it is now over a copy in which one more point was deleted.
later_delete_is_undone() {
    rm -rf copy older
    cp -a node0 older
    night ask_all 0 'DELETE FROM n WHERE time = 2'
    ls copy/$SHARD/*.deletes
    rm -r node0
    mv older node0
    cp -aT node0 copy
    is_refused
    ls copy/raft/found/leftovers-*/$SHARD/*.deletes
    same_points copy
    grep '^n .* 2$' actual
}

@test "the repair of an older copy does not repeat later deletes in an evicted file" {
    evicted_points
    serve
    stop 0
    later_delete_is_undone
    night ask_all 0 'DELETE FROM n WHERE time = 1'
    rm node0/$SHARD/*.deletes # as after a delete on a full disk
    later_delete_is_undone
    run -1 grep '^n .* 1$' actual
}

@test "the copy of a killed daemon is not taken for flushed" {
    two_points
    night write_point 0 3
    serve
    write_point 0 4
    crash 0
    cp -aT node0 copy
    run -75 tsm-inspect export copy
    tsm-raftd --flush -d copy
    tsm-raftd --flush -d node0
    same_points copy
}

@test "an interrupted renewal is refused, whichever part is old" {
    two_points
    mv copy first
    night eval "write_point 0 3; ask_all 0 'CREATE DATABASE y'"
    tsm-compact -d node0 --cold 0
    for old in 'raft/checkpoint raft/mark' meta/meta.db meta/inventory data \
        'data meta/inventory'; do
        rm -r copy
        cp -a first copy
        tar -c -C node0 -X <(tr ' ' '\n' <<<"$old") . | tar -x -C copy
        run --separate-stderr tsm-inspect export --skip-corrupt copy
        [[ $status != 0 && $stderr == *'another time'* && $output == *'value=2i'* ]]
        is_refused
        tsm-inspect export copy | grep 'value=2i'
    done
}

@test "a copy of the last release opens after each of many nights" {
    need_last_release
    RANDOM=${SEED:-1}
    ingest x 1
    for ((i = 0; i < 8; i++)); do
        for served in 1 ''; do
            [ -z "$served" ] || PATH=$old:$PATH serve
            for _ in 1 2 3; do
                time=$((RANDOM % 2 * 10 ** 15 + RANDOM % 3))
                case $((RANDOM % 8)) in
                0 | 1) "$old/tsm-query" -d node0 -b x "DELETE FROM m WHERE time = $time" ;;
                2 | 3) "$old/tsm-compact" -q -d node0 --cold 0 ;;
                4) "$old/tsm-query" -d node0 'DROP DATABASE x; CREATE DATABASE x' ;;
                *) PATH=$old:$PATH ingest x $time $i ;;
                esac
            done
            [ -z "$served" ] || stop 0
        done
        cp -aT node0 copy
        same_points copy
    done
    opens_rightly
}

@test "a DELETE that names a copy does not reach the server in TSM_HOST" {
    two_points
    serve
    TSM_HOST=$(url 0) tsm-query -d copy -b x 'DELETE FROM m WHERE time = 1'
    [[ $(values x) == 1,2 && $(tsm-inspect export copy) == 'm value=2i 2' ]]
    TSM_HOST=$(url 0) tsm-ingest -d absent -b x <<<'m value=3i 3' 2>&1 | grep warning
    TSM_DATA=copy TSM_HOST=$(url 0) tsm-ingest -b x <<<'m value=4i 4'
    tsm-ingest -d copy -H "$(url 0)" -b x <<<'m value=5i 5'
    [ "$(values x)" = 1,2,3,4,5 ]
}
