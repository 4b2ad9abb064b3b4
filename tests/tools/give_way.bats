#!/usr/bin/env bats
# tests/tools/give_way.bats: a member with a damaged file leaves the answer to another one.
# shellcheck disable=SC2154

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
    # The lock keeps the member from healing.
    for n in 0 1; do
        wait_until answers "$n"
        tsm-inspect verify "node$n" # which has the daemon flush
        files=("node$n"/data/x/autogen/*/*.tsm)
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
