#!/usr/bin/env bats
# tests/tools/cluster.bats: two groups and a proxy: the map, databases, and what happens when a group is away.
# shellcheck disable=SC2016,SC2030,SC2031 # eval expands; each test has its own pids
bats_require_minimum_version 1.5.0
load ../lib/testbed

setup() {
    enter_test 3
    start 0
    start 1
    tsm-proxy -d spool --bind "127.0.0.1:${ports[2]}" --cluster "127.0.0.1:${ports[0]}" 2>proxy.log 3>&- &
    pids[2]=$!
    ready 0 1 2 --groups 2
    ask 2 "CREATE DATABASE x"
}

# start N: a group of one; number 0 is the first group.
start() {
    spawn "$1" tsm-raftd -d "node$1" --backup-bind none --memory 64M --map "127.0.0.1:${ports[0]}"
}

has_groups() {
    [ "$(tsm-cluster -H "http://127.0.0.1:${ports[0]}" groups 2>/dev/null | tail -n +2 | wc -l)" -eq "$1" ]
}

# ask N QUERY: of the own group of node N, or of the proxy (2).
ask() {
    local own=true
    [ "$1" != 2 ] || own=false
    curl -sS "127.0.0.1:${ports[$1]}/query?db=x&local=$own" --data-urlencode "q=$2"
}

# write LINES [PARAMETERS]: by the proxy; prints the status.
write() {
    curl -sS -o answer -w '%{http_code}' "127.0.0.1:${ports[2]}/write?db=x&${2-}" --data-binary "$1"
}

# The number of the group that is node N.
group_of() {
    tsm-cluster -H "http://127.0.0.1:${ports[0]}" groups | awk -v p=":${ports[$1]}(,|\$)" '$0 ~ p {print $1}'
}

place() {
    tsm-cluster -H "http://127.0.0.1:${ports[0]}" place "$@"
}

# bats test_tags=quick
@test "measurements go to their groups, and a query reads them all" {
    place x.a "$(group_of 0)"
    place x.b "$(group_of 1)"
    place x.big --by host
    local text
    text=$(for i in {1..50}; do echo "big,host=h$i v=$i $i"; done)
    [ "$(write $'a v=1 1\nb v=2 1\n'"$text")" = 204 ]
    [[ $(ask 0 "SELECT v FROM a, b") == *'"a"'* && $(ask 0 "SELECT v FROM a, b") != *'"b"'* ]]
    [[ $(ask 1 "SELECT v FROM a, b") == *'"b"'* && $(ask 1 "SELECT v FROM a, b") != *'"a"'* ]]
    [[ $(ask 0 "SELECT count(v) FROM big") != *'50]'* ]]
    [[ $(ask 2 "SELECT count(v), sum(v) FROM big") == *'50,1275]'* ]]
    [[ $(ask 2 "SHOW MEASUREMENTS") == *'["a"],["b"],["big"]]'* ]]
    [[ $(ask 2 "SELECT sum(v) INTO c FROM /^[ab]$/; SELECT count(sum) FROM c") == *'2]'*'1]'* ]]
    [[ $(ask 2 "EXPLAIN SELECT v FROM a, b") == *'SERIES: 1"]'*'SERIES: 1"]'* ]]
    [[ $(ask 2 "EXPLAIN SELECT v FROM (SELECT v FROM a)") == *'SERIES: 1"]'* ]]
    run -2 place x.a "$(group_of 1)"
    [[ $output == *"has points in group"* ]]
}

@test "daily values of a long range need little memory in the proxy, also if they are split" {
    kill "${pids[2]}"
    wait "${pids[2]}"
    tsm-proxy -d spool --bind "127.0.0.1:${ports[2]}" --cluster "127.0.0.1:${ports[0]}" \
        --query-memory 4M 2>proxy.log 3>&- &
    pids[2]=$!
    place x.split --by host
    ready 2
    [ "$(write "a v=1 1")" = 204 ]
    local range="WHERE time < 100d GROUP BY time(1d)"
    for m in whole split; do
        awk -v m=$m 'BEGIN {for (i = 0; i < 288000; i++)
            printf "%s,host=h%d v=%d %d\n", m, i % 8, i / 2880, i * 30}' >points
        [ "$(write @points precision=s)" = 204 ]
        run ask 2 "SELECT median(v), stddev(v) INTO daily_$m FROM $m $range;
            SELECT sum(median), max(stddev) FROM daily_$m;
            SELECT sum(mode) FROM (SELECT mode(v) FROM (SELECT v FROM $m) $range, host)"
        [[ $output == *',100]'*',4950,0]'*',39600]'* ]]
    done
}

@test "a group is away: the others answer, and it gets what it missed" {
    place x.a "$(group_of 0)"
    place x.b "$(group_of 1)"
    [ "$(write $'a v=1 1\nb v=1 1')" = 204 ]
    kill -9 "${pids[1]}"
    wait "${pids[1]}" || true
    [[ $(ask 2 "SELECT v FROM a") == *'1]'* ]]
    [[ $(ask 2 "SELECT v FROM b") == *"group $(group_of 1) does not answer"* ]]
    run -75 tsm-edit -H "$(url 2)" -b x -n rename-field b v w
    [[ $output == *"group $(group_of 1) does not answer"* ]]
    [ "$(write $'a v=4 4\nb,t=x v=4 4')" = 504 ] # a part of it is stored
    grep -E 'send it again: (no points were stored|points may be missing) of b: ' answer
    [ "$(write 'a v=2 2')" = 204 ]
    [ "$(write 'b v=2 2')" = 503 ]
    [ "$(write 'b v=3 3' consistency=any)" = 204 ]
    ask 2 "CREATE DATABASE y; CREATE USER u WITH PASSWORD 'p'"
    start 1
    wait_until eval '[[ $(ask 2 "SELECT v FROM b WHERE time = 3") == *"3]"* ]]'
    wait_until eval '[[ $(ask 1 "SHOW DATABASES; SHOW USERS") == *"y"*"\"u\""* ]]'
}

@test "a database is dropped while a group is away, and made again: no old point comes back" {
    place x.b "$(group_of 1)"
    [ "$(write 'b v=1 1')" = 204 ]
    kill -9 "${pids[1]}"
    wait "${pids[1]}" || true
    [ "$(write 'b v=2 2' consistency=any)" = 204 ]
    [[ $(ask 2 "DROP DATABASE x; CREATE DATABASE x") == *'not confirmed the drop'* ]]
    start 1
    ready 1
    ask 2 "CREATE DATABASE x"
    place x.b "$(group_of 1)"
    [ "$(write 'b v=3 3' consistency=any)" = 204 ]
    wait_until eval '[[ $(ask 2 "SELECT v FROM b") == *"3]"* ]]'
    [[ $(ask 2 "SELECT count(v) FROM b") == *',1]'* ]]
}

# bats test_tags=quick
@test "what a node of another group is told to change, the first group changes" {
    [[ $(ask 1 "CREATE DATABASE z; CREATE RETENTION POLICY week ON z DURATION 7d REPLICATION 1") != *error* ]]
    [[ $(ask 0 "SHOW RETENTION POLICIES ON z") == *'"week","168h0m0s"'* ]]
    [[ $(ask 1 "CREATE RETENTION POLICY week ON nosuch DURATION 7d REPLICATION 1") == *"database not found: nosuch"* ]]
    ask 0 "DROP DATABASE z"
    wait_until eval '[[ $(ask 1 "SHOW DATABASES") != *\"z\"* ]]'
}

@test "what a group had before there was a map is found" {
    kill -9 "${pids[@]}"
    wait 2>/dev/null || true
    rm -r node0 node1 spool
    echo 'old v=5 1' | tsm-ingest -q -d node0 -b x
    start 0
    start 1
    tsm-proxy -d spool --bind "127.0.0.1:${ports[2]}" --cluster "127.0.0.1:${ports[0]}" 2>proxy.log 3>&- &
    pids[2]=$!
    wait_until eval '[[ $(ask 2 "SELECT v FROM old") == *"5]"* ]]'
    [ "$(write 'old v=6 2')" = 204 ]
    [[ $(ask 0 "SELECT v FROM old") == *'6]'* ]]
}

@test "a running proxy finds nodes that are new, or have a new address" {
    place x.b "$(group_of 1)"
    [ "$(write 'b v=1 1')" = 204 ]
    read -ra more < <(free_ports 2)
    ports+=("${more[@]}")
    start 3
    wait_until has_groups 3
    [[ $(ask 2 "SELECT v FROM nosuch") != *error* ]]
    kill -9 "${pids[1]}"
    wait "${pids[1]}" || true
    ports[1]=${ports[4]}
    start 1
    wait_until written 'b v=2 2'
    [[ $(ask 2 "SELECT count(v) FROM b") == *',2]'* ]]
}

@test "a database that another proxy has just made is found" {
    read -ra more < <(free_ports 1)
    ports+=("${more[@]}")
    tsm-proxy -d spool2 --bind "127.0.0.1:${ports[3]}" --cluster "127.0.0.1:${ports[0]}" 2>>proxy.log 3>&- &
    pids[3]=$!
    wait_until knows 3 x
    for i in {1..5}; do
        ask 2 "CREATE DATABASE y$i"
        [[ $(curl -sS "127.0.0.1:${ports[3]}/query?db=y$i" --data-urlencode 'q=SELECT v FROM m') != *error* ]]
    done
}

# bats test_tags=quick
@test "a continuous query reads and writes in all groups" {
    place x.a "$(group_of 1)"
    place x.b "$(group_of 0)"
    ask 2 "CREATE CONTINUOUS QUERY q ON x BEGIN SELECT count(v) INTO b FROM a GROUP BY time(1s) END"
    is_computed() { written 'a v=1' && [[ $(ask 2 "SELECT count FROM b") == *values* ]]; }
    wait_until is_computed
    [[ $(ask 0 "SELECT count FROM b") == *values* ]]
}

@test "a delete in a database that was just made reaches all groups" {
    for _ in {1..5}; do
        ask 2 "DROP DATABASE x; CREATE DATABASE x"
        place x.m --by t
        [ "$(write 'm,t=a v=1 1')" = 204 ] # one of the groups has nothing yet
        [[ $(ask 2 "DELETE FROM m") != *error* ]]
        [[ $(ask 2 "SELECT v FROM m") != *series* ]]
    done
}

@test "a measurement moves to another group while it is written" {
    place x.a "$(group_of 0)"
    keep_writing() {
        for ((i = 1; i <= 400; i++)); do
            [ "$(write "a,n=$((i % 7)) v=$i $i")" = 204 ] || echo "write $i failed" >>failures
        done
    }
    keep_writing &
    writer=$!
    run tsm-cluster -H "http://127.0.0.1:${ports[0]}" move x.a "$(group_of 1)"
    echo "$output"
    [ "$status" -eq 0 ]
    wait "$writer"
    [ ! -e failures ]
    [[ $(ask 2 "SELECT count(v), sum(v) FROM a") == *',400,80200]'* ]]
    [[ $(ask 0 "SELECT count(v) FROM a") != *values* ]]
}

@test "a query that has begun to answer outlasts the move of another measurement" {
    place x.a "$(group_of 0)"
    place x.b "$(group_of 1)"
    place x.c "$(group_of 1)"
    for k in {1..30}; do # more than the sockets hold
        seq -f "a s=\"$(printf %020000d 0)\" %.0f" "${k}00" "${k}49" >points
        [ "$(write @points)" = 204 ]
    done
    [ "$(write $'b s="the end" 1\nc v=1 1')" = 204 ]
    exec 5< <(curl -sS "127.0.0.1:${ports[2]}/query?db=x&chunked=true&chunk_size=10" \
        -d "q=SELECT s FROM a, b")
    read -r _ <&5
    tsm-cluster -H "http://127.0.0.1:${ports[0]}" move x.c "$(group_of 0)"
    [[ $(ask 2 "SHOW QUERIES") == *"SELECT s FROM a, b"* ]]
    [[ $(tail -n 1 <&5) == *'"the end"'* ]]
}

@test "parts of a measurement that is split move while it is written and read" {
    place x.a --by n
    keep_writing() {
        for ((i = 1; i <= 300; i++)); do
            [ "$(write "a,n=$((i % 70)) v=$i $i")" = 204 ] || echo "write $i failed" >>failures
            echo $((i + 70)) >new && mv new written
        done
    }
    # A point that is in two groups counts once.
    keep_reading() {
        local least n most
        while kill -0 "$writer" 2>/dev/null; do
            least=$(cat written)
            n=$(ask 2 "SELECT $1 FROM $2" | grep -o ',[0-9]*\]' | tail -n 1 | tr -d ',]')
            most=$(($(cat written) + 1))
            if ! ((least <= n && n <= most)); then
                echo "$1: $n points, not $least to $most" >>failures
                return
            fi
        done
    }
    [ "$(write "$(for i in {1..70}; do echo "a,n=$i v=0 100$i"; done)")" = 204 ]
    echo 70 >written
    keep_writing &
    writer=$!
    keep_reading 'count(v)' a &
    local readers=($!)
    keep_reading 'sum(c)' '(SELECT count(v) AS c FROM /^a$/ GROUP BY n)' &
    readers+=($!)
    local parts=(20 40 10 64 30) i
    for ((i = 0; i < 5; i++)); do
        run tsm-cluster -H "http://127.0.0.1:${ports[0]}" move x.a "$(group_of $((i % 2)))" --parts "${parts[i % 5]}"
        echo "$output"
        [ "$status" -eq 0 ]
        [[ $(ask 2 "SHOW SERIES EXACT CARDINALITY FROM a") =~ \[7[01]\] ]]
    done
    run -2 place x.a "$(group_of 1)"
    run tsm-cluster -H "http://127.0.0.1:${ports[0]}" move x.a "$(group_of 1)"
    echo "$output"
    [ "$status" -eq 0 ]
    wait "$writer"
    wait "${readers[@]}"
    cat failures || true
    [ ! -e failures ]
    [[ $(ask 2 "SELECT count(v), sum(v) FROM a") == *',370,45150]'* ]]
    [[ $(ask 0 "SELECT count(v) FROM a") != *values* ]]
    run -2 tsm-cluster -H "http://127.0.0.1:${ports[0]}" move x.a "$(group_of 1)" --parts 65
}

@test "what an interrupted move has copied is never seen" {
    place x.a --by n
    [ "$(write "$(for i in {1..3000}; do echo "a,n=$i v=1 $i"; done)")" = 204 ]
    for delay in 0.02 0.05 0.1 0.2 0.4; do
        timeout -s KILL "$delay" tsm-cluster -H "http://127.0.0.1:${ports[0]}" move x.a "$(group_of 1)" || true
        [[ $(ask 2 "SELECT count(v) FROM a") == *',3000]'* ]]
        [[ $(ask 2 "SHOW SERIES EXACT CARDINALITY FROM a") == *'[3000]'* ]]
    done
    place x.barrier "$(group_of 0)" # waits for the killed move's last change of the map
    tsm-cluster -H "http://127.0.0.1:${ports[0]}" move x.a "$(group_of 0)"
    [[ $(ask 2 "SELECT count(v) FROM a") == *',3000]'* ]]
    [[ $(ask 0 "SELECT count(v) FROM a") == *',3000]'* ]]
    [[ $(ask 1 "SELECT count(v) FROM a") != *values* ]]
}

# The group that does not own x.old.
other_group() {
    tsm-cluster -H "http://127.0.0.1:${ports[0]}" groups | awk '$2 == "0" {print $1}'
}

@test "a move drops nothing that only the new group has" {
    kill -9 "${pids[@]}"
    wait 2>/dev/null || true
    rm -r node0 node1 spool
    echo 'old v=1 1' | tsm-ingest -q -d node0 -b x
    echo 'old v=2 2' | tsm-ingest -q -d node1 -b x
    start 0
    start 1
    tsm-proxy -d spool --bind "127.0.0.1:${ports[2]}" --cluster "127.0.0.1:${ports[0]}" 2>proxy.log 3>&- &
    pids[2]=$!
    wait_until has_groups 2
    wait_until eval '[ "$(other_group | wc -l)" = 1 ]'
    run -1 tsm-cluster -H "http://127.0.0.1:${ports[0]}" move x.old "$(other_group)"
    [[ $output == *"holds points of old that it does not own"* ]]
    local n
    for n in 0 1; do
        curl -fsS "127.0.0.1:${ports[n]}/query?db=x&local=true&q=SELECT+sum(v)+FROM+old" |
            grep ",$((n + 1))]"
    done
}

# Damages the log of a node, and repairs it.
repair_log() {
    kill -9 "${pids[$1]}"
    wait "${pids[$1]}" || true
    local segments=("node$1"/raft/segment-*)
    printf damaged | dd of="${segments[-1]}" bs=1 seek=60 conv=notrunc status=none
    run tsm-inspect repair "node$1"
    [[ $output == *"node$1/raft.bad"* ]]
    start "$1"
}

@test "a group whose log had to be repaired is the same group for the others" {
    place x.a "$(group_of 0)"
    place x.b "$(group_of 1)"
    [ "$(write $'a v=1 1\nb v=1 1')" = 204 ]
    for node in 0 1; do
        repair_log "$node"
        wait_until written "b v=$node 1$node"
        wait_until written "a v=$node 1$node"
        has_groups 2
    done
    [[ $(answer_to "SELECT count(v) FROM a, b") == *',3]'*',3]'* ]]
    create() {
        acknowledged "$(curl -sS -o answer -w '%{http_code}' "$(url 2)/query" \
            -d 'q=CREATE DATABASE later')" 200
    }
    retry create # after the new epoch
    run -1 grep error answer
    wait_until knows 1 later
}

@test "a node that the map has as two groups keeps its points" {
    local old
    old=$(group_of 1)
    place x.a "$old"
    [ "$(write 'a v=1 1')" = 204 ]
    kill -9 "${pids[1]}"
    wait "${pids[1]}" || true
    printf xxxx | dd of=node1/raft/member bs=1 seek=20 conv=notrunc status=none # it has the group's id
    tsm-inspect repair node1
    start 1
    wait_until has_groups 3
    run -2 tsm-cluster -H "http://127.0.0.1:${ports[0]}" move x.a 3
    [[ $output == *"groups $old and 3 are the same machine"* ]]
    [[ $(ask 1 "SELECT count(v) FROM a") == *',1]'* ]]
    tsm-cluster -H "http://127.0.0.1:${ports[0]}" forget "$old" 3
    has_groups 2
    wait_until written 'a v=2 2'
    [[ $(answer_to "SELECT count(v) FROM a") == *',2]'* ]]
    retry tsm-cluster -H "http://127.0.0.1:${ports[0]}" move x.a "$(group_of 0)"
    [[ $(ask 2 "SELECT count(v) FROM a") == *',2]'* ]]
}

written() {
    acknowledged "$(write "$1")"
}

answers() {
    ask 2 "$1" | grep -v '"error"'
}

# The proxy's first answer that is no error: a recovered first group takes writes before queries.
answer_to() {
    wait_until answers "$1"
}

knows() {
    [[ $(ask "$1" "SHOW DATABASES") == *"$2"* ]]
}

# member N [JOIN]: one of a group of three.
member() {
    tsm-raftd -d "member$1" --bind "127.0.0.1:${ports[$1]}" --raft-address "127.0.0.1:${ports[$(($1 + 3))]}" --cluster-key key \
        ${2:+--join "127.0.0.1:${ports[$(($2 + 3))]}"} --backup-bind none --memory 64M --map "127.0.0.1:${ports[0]}" 2>>"log$1" 3>&- &
    pids[$1]=$!
}

has_members() {
    [ "$(tsm-cluster -H "http://127.0.0.1:${ports[0]}" groups | grep -o http: | wc -l)" -eq "$1" ]
}

@test "a group that was recovered out of one member is the same group for the others" {
    read -ra more < <(free_ports 6)
    ports+=("${more[@]}")
    head -c 32 /dev/urandom | base64 >key
    member 3
    member 4 3
    member 5 3
    wait_until has_members 5
    ready 3 4 5 --voters 3
    place x.a "$(group_of 3)"
    [ "$(write 'a v=1 1')" = 204 ]
    [[ $(curl -sS "127.0.0.1:${ports[5]}/query?db=x&consistency=strong" --data-urlencode 'q=SELECT v FROM a') == *',1]'* ]]
    kill -9 "${pids[3]}" "${pids[4]}"
    kill "${pids[5]}"
    wait "${pids[@]:3}" || true
    tsm-cluster -d member5 recover
    member 5
    wait_until has_members 3
    has_groups 3
    wait_until written 'a v=2 2'
    [[ $(answer_to "SELECT count(v) FROM a") == *',2]'* ]]

    # Who was left behind does not come back with its data.
    member 3
    sleep 2
    has_members 3
    [[ $(ask 2 "SELECT count(v) FROM a") == *',2]'* ]]

    # The proxy does not write to such members either, also when they are a majority.
    member 4
    wait_until has_leader 3
    wait_until refuses_writes 3
    kill -9 "${pids[5]}"
    run -28 curl -m 2 -sS "127.0.0.1:${ports[2]}/write?db=x" --data-binary 'a v=3 3' # nobody takes it
}

has_leader() {
    [[ $(curl -sS "127.0.0.1:${ports[$1]}/cluster/status") == *'"leader":true'* ]]
}

refuses_writes() {
    acknowledged "$(curl -sS -o answer -w '%{http_code}' "$(url "$1")/write?db=x" -d 'a v=1 1')" ||
        [ $? = 75 ] || return 98
    grep -q 'refuses this node' answer
}

@test "a group that came back out of a backup takes the place of the old one" {
    local first="http://127.0.0.1:${ports[0]}" old
    old=$(group_of 1)
    place x.a "$old"
    place x.b "$(group_of 0)"
    [ "$(write $'a v=1 1\nb v=1 1')" = 204 ]
    tsm-cluster -q -d node1 backup saved
    run -2 tsm-cluster -H "$first" forget "$old"
    [[ $output == *"still answers"* ]]
    kill -9 "${pids[1]}"
    wait "${pids[1]}" || true
    run -1 tsm-cluster -H "$first" forget "$old"
    [[ $output == *"still has x.a"* ]]

    read -ra more < <(free_ports 4)
    ports+=("${more[@]}")
    tsm-cluster -q restore saved node3
    start 3
    wait_until has_groups 3
    tsm-cluster -H "$first" forget "$old" "$(group_of 3)"
    has_groups 2
    [ "$(group_of 3)" = "$old" ]
    wait_until written 'a v=2 2'
    [[ $(answer_to "SELECT count(v) FROM a, b") == *',2]'*',1]'* ]]

    # A group without measurements can go.
    start 4
    wait_until has_groups 3
    old=$(group_of 4)
    kill -9 "${pids[4]}"
    tsm-cluster -H "$first" forget "$old"
    has_groups 2
}
