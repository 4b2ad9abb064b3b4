#!/usr/bin/env bats
# tests/tools/give_way.bats: a member with a damaged file leaves the answer to another one.
# shellcheck disable=SC2034,SC2154

load group

# reads STATUS N OPTION…: a query that reads the block.
reads() {
    gives "$1" "$2" 'query?db=x' -d 'q=SELECT+value+FROM+m' "${@:3}"
}

answers() {
    reads 200 "$1" && grep ',7]]' body
}

# spoil N…: the block of the only data file.
spoil() {
    local n files
    for n in "$@"; do
        files=("node$n"/data/x/autogen/*/*.tsm)
        printf XY | dd of="${files[0]}" bs=1 seek=12 conv=notrunc status=none
    done
}

all_answer() {
    answers 0 && answers 1 && answers 2
}

@test "damage gets 503, a proxy asks the next member, and a repair beside one serves all" {
    start_group --map "$(url 0)"
    must 0 'CREATE DATABASE x'
    write_point 0 7
    ready 0 --groups 1 --voters 3
    start_proxy 3
    wait_until answers 3
    wait_until all_answer
    for n in 0 1 2; do
        wait_until test -e "node$n/raft/replicated"
        tsm-inspect verify "node$n" # which has the daemon flush
    done
    tsm-cluster -q -d node1 backup linked
    cp -r linked saved
    spoil 0 1
    answers 3
    wait_until all_answer

    spoil 0 1 2
    reads 503 0 -d chunked=true
    reads 503 1 -H 'Accept: application/x-tsm-rows'
    reads 503 2
    tsm-inspect repair --from saved node1
    wait_until all_answer

    kill -STOP "${pids[@]}" # so that no member fetches the file in between
    rm node?/data/x/autogen/*/*.tsm
    kill -CONT "${pids[@]}"
    wait_until reads 503 1
    run tsm-inspect repair --accept-loss node1
    [ "$status" = 5 ]
    for n in 0 1 2; do
        wait_until reads 200 "$n"
    done
}
