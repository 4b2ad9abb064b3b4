#!/usr/bin/env bats
# tests/tools/give_way.bats: a member with a damaged file leaves the answer to another one.
# shellcheck disable=SC2034,SC2154

load group

# gives STATUS N OPTION…: a query that reads the block.
gives() {
    [ "$(curl -s -o body -w '%{http_code}' "$(url "$2")/query?db=x" -d 'q=SELECT+value+FROM+m' "${@:3}")" = "$1" ]
}

answers() {
    gives 200 "$1" && grep ',7]]' body
}

@test "a member that meets damage answers 503, and a proxy asks the next one" {
    start 0 --map "$(url 0)"
    start 1 --join "$(raft 0)" --map "$(url 0)"
    start 2 --join "$(raft 0)" --map "$(url 0)"
    wait_until status_is 0 0
    ask_all 0 'CREATE DATABASE x'
    wait_until write_point 0 7
    tsm-proxy -d proxy --bind "127.0.0.1:${ports[3]}" --cluster "$(url 0)" 2>>log3 3>&- &
    pids[3]=$!
    wait_until answers 3
    for n in 0 1; do
        wait_until answers "$n"
        wait_until test -e "node$n/raft/replicated"
        tsm-inspect verify "node$n" # which has the daemon flush
    done
    for n in 0 1; do
        files=("node$n"/data/x/autogen/*/*.tsm)
        # The lock keeps the member from healing.
        exec {lock}>>"${files[0]%/*}/lock"
        python3 -c 'import fcntl, struct, sys
fcntl.fcntl(int(sys.argv[1]), fcntl.F_OFD_SETLKW, struct.pack("hhqqi4x", fcntl.F_WRLCK, 0, 0, 0, 0))' "$lock"
        printf XY | dd of="${files[0]}" bs=1 seek=12 conv=notrunc status=none
    done
    answers 3
    gives 503 0 -d local=true -d chunked=true
    gives 503 1 -d local=true -H 'Accept: application/x-tsm-rows'
    gives 503 1 -d local=true
}

# lose_everywhere: the only data file of the shard goes, on all members while they are stopped.
lose_everywhere() {
    crash 0 1 2
    rm node?/data/x/autogen/*/*.tsm
    for n in 0 1 2; do
        start "$n"
    done
    wait_until names_damage 1
}

names_damage() {
    gives 503 "$1" && grep damaged body
}

@test "a repair beside one member ends a loss that all members have" {
    start_group
    ask_all 0 'CREATE DATABASE x'
    write_point 0 7
    for n in 0 1 2; do
        wait_until answers "$n"
        wait_until test -e "node$n/raft/replicated"
        tsm-inspect verify "node$n"
    done
    tsm-cluster -q -d node1 backup saved
    lose_everywhere
    tsm-inspect repair --from saved node1
    for n in 0 1 2; do
        wait_until answers "$n"
    done
    lose_everywhere
    run tsm-inspect repair --accept-loss node1
    [ "$status" = 5 ]
    for n in 0 1 2; do
        wait_until gives 200 "$n"
    done
}
