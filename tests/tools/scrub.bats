#!/usr/bin/env bats
# tests/tools/scrub.bats: tsm-cluster scrub, and the repairs that backups and verify start.
# shellcheck disable=SC2030,SC2031,SC2034,SC2154,SC2317 # each test has its own pids
bats_require_minimum_version 1.5.0

load group

node_options=(--compact-interval 0s --scrub-interval 0s)

# one_file N…: these nodes have the data file $file, of which `intact` is a copy.
one_file() {
    local n
    tsm-query -d node0 'CREATE DATABASE x'
    seq 9000 | awk 'BEGIN {srand(1)} {print "m value=" rand(), $1}' |
        tsm-ingest -q -d "node$1" -b x
    flush "$1"
    file=$(cd "node$1" && ls data/x/autogen/*/*.tsm)
    cp "node$1/$file" intact
    for n; do
        wait_until is_intact "$n"
    done
}

is_intact() {
    cmp -s intact "node$1/$file"
}

# rot N…: size and time stay, so only reading the file reveals the damage.
rot() {
    local n
    for n; do
        cp intact rotten
        printf rotten | dd of=rotten bs=1 seek=100 conv=notrunc status=none
        touch -d '1 hour ago' rotten
        mv rotten "node$n/$file"
    done
}

# Prints the node that a backup of the cluster reads.
backup_source() {
    local n text
    text=$(cluster -n backup whole)
    for n in 0 1 2; do
        [[ $text != *"from $(url $n)/"* ]] || echo $n
    done
}

@test "scrub repairs every member, and its status tells of damage and of absent members" {
    start_group
    one_file 0 1 2
    rot 0 2
    run -0 tsm-cluster -d node1 -n scrub
    run ! is_intact 2
    run -0 tsm-cluster -d node1 scrub
    [[ $output == *"$(raft 0): files checked: 1, damaged: 1, repaired: 1"* ]]
    [[ $output == *"$(raft 1): files checked: 1, damaged: 0, repaired: 0"* ]]
    is_intact 0
    is_intact 2
    stop 2
    run -75 tsm-cluster -H "$(url 1)" scrub
    [[ $output == *"$(raft 2): not checked"* ]]
    rot 0 1
    run -5 tsm-cluster -H "$(url 1)" scrub
    [[ $output == *"$(raft 0): files checked: 1, damaged: 1, repaired: 0"* ]]
}

@test "on a single daemon, scrub names the damage and a remedy that works" {
    start_node 0
    one_file 0
    tsm-cluster -d node0 backup saved
    rot 0
    run -5 tsm-cluster -d node0 scrub
    [[ $output == *"$file"*"tsm-inspect repair"*--from* ]]
    tsm-inspect repair --from saved node0
    run -0 cluster scrub
    [ "$output" = 'the daemon: files checked: 1, damaged: 0, repaired: 0' ]
    curl -s -X POST "$(url 0)/cluster/scrub?shard=7" | grep 'no shard 7'
    curl -s -X POST "$(url 0)/cluster/scrub?shard=x" | grep 'must be a number'
    curl -s -X POST "$(url 0)/cluster/scrub?round=0&member=$(raft 1)" | grep 'not in the group'
}

@test "scrub covers all groups, over TLS and only for an administrator" {
    local first=https://127.0.0.1:${ports[0]} n
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=test \
        -addext subjectAltName=IP:127.0.0.1 -keyout tls.key -out tls.pem
    export TSM_PASSWORD=secret
    for n in 0 1; do
        spawn_member $n --auth --tls-certificate tls.pem --tls-key tls.key --ca-file tls.pem \
            --map "$first" -u root
    done
    wait_until tsm-cluster -d node0 -n scrub
    retry tsm-query -d node0 "CREATE USER root WITH PASSWORD 'secret' WITH ALL PRIVILEGES"
    tsm-query -d node0 "CREATE USER guest WITH PASSWORD 'secret'"
    ready -d node1 --groups 2
    run -0 tsm-cluster -H "$first" --ca-file tls.pem -u root scrub
    [[ $output == "$(raft 0): files checked"*"$(raft 1): files checked"* ]]
    run -1 tsm-cluster -H "$first" --ca-file tls.pem -u guest scrub
    [[ $output != *'files checked'* ]]
    stop 1
    run -75 tsm-cluster -H "$first" --ca-file tls.pem -u root scrub
    [[ $output == *'group 2: not checked'* ]]
}

@test "verify and each kind of backup start the repair of what they find" {
    spawn_member 0 --map "$(url 0)" --backup-bind "127.0.0.1:${ports[3]}"
    spawn_member 1 --map "$(url 0)" --join "$(raft 0)"
    spawn_member 2 --map "$(url 0)" --join "$(raft 0)"
    formed
    one_file 0 1 2
    for operand in node1 "node1/$file"; do
        rot 1
        run -5 tsm-inspect verify "$operand"
        [[ $output == *'the daemon has checked shard 1'* ]]
        is_intact 1
    done
    rot 1
    tsm-cluster -d node1 backup local
    cmp intact "local/$file"
    tsm-inspect verify local
    rot "$(backup_source)"
    run -0 cluster backup whole
    [[ $output == *'has checked shard 1'* ]]
    tsm-inspect verify whole
    mkdir pool
    retry tsm-cluster -d node2 lead "$(raft 2)"
    rot 2
    run -5 tsm-ship -d node2 --to "file://$PWD/pool" --backup nightly
    [[ $output == *'run the command again'* ]]
    tsm-ship -d node2 --to "file://$PWD/pool" --backup nightly
    tsm-ship --to "file://$PWD/pool" --check
    rot 0
    exec 5<>"/dev/tcp/127.0.0.1/${ports[3]}"
    printf '\3\0{"ShardID":1}\n' >&5 # as influxd backup asks
    wait_until is_intact 0
}

@test "the backup of a cluster passes over a frozen member" {
    start_group --map "$(url 0),$(url 1),$(url 2)"
    one_file 0 1 2
    frozen=$(backup_source)
    other=$(((frozen + 1) % 3))
    retry tsm-cluster -d node$other lead "$(raft $other)"
    kill -STOP "${pids[frozen]}"
    tsm-cluster -H "$(url $other)" backup whole
    cmp intact "whole/group-1/$file"
}

@test "a member that has lost a file does not acknowledge a point that the others reject" {
    start_group
    one_file 0 1 2
    stop 2
    spawn_member 2
    formed
    rm "node2/$file"
    run curl -s -w '%{http_code}' -d 'm value="text" 1' "$(url 2)/write?db=x"
    [[ $output == *'is damaged here'*503 || $output == *conflict*400 ]]
    tsm-cluster -d node2 scrub
    curl -s -d 'm value="text" 1' "$(url 2)/write?db=x" | grep conflict
}

@test "a tail that all members have lost comes back by the command that scrub names" {
    start_group
    one_file 0 1 2
    mkdir pool
    retry tsm-cluster -d node0 lead "$(raft 0)"
    tsm-ship -d node0 --to "file://$PWD/pool" --evict --older-than 0s
    evicted() { ! compgen -G 'node?/data/x/autogen/1/*.tsm'; }
    wait_until evicted
    for n in 1 2 0; do stop $n; done
    rm node?/data/x/autogen/1/*.tail
    for n in 0 1 2; do spawn_member $n; done
    wait_until status_is 1 3
    run -5 tsm-cluster -d node1 scrub
    [[ $output == *'repair --from URL DIR'*pool* && $output != *accept-loss* ]]
    tsm-inspect repair --from "file://$PWD/pool" node1
    formed
    [ "$(count 2)" = 9000 ]
}
