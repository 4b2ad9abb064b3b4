#!/usr/bin/env bats
# tests/tools/slow_requests.bats: requests outlast narrow links, firewalls, name servers and pools.
# shellcheck disable=SC2154,SC2030,SC2031 # nodes.bash sets them; each test has its own
bats_require_minimum_version 1.5.0
load nodes

# isolated FUNCTION: runs it in a network of its own, with a node at port 8086 and its proxy at 7076.
# The proxy knows the node by two names, and so treats it like a group.
isolated() {
    unshare -rn true || skip "no network namespace"
    export -f "${1?}" end_all stop node_and_proxy serve link writes counts
    LINKS=$BATS_TEST_DIRNAME/../lib/links.py no_proxy='*' \
        unshare -rn bash -exc "node_and_proxy; $1" 3>&-
}

serve() {
    tsm-raftd -d node0 --bind "$1:8086" --backup-bind none 2>>log0 &
    pids[0]=$!
    wait_until curl -sf "$1:8086/query" -d 'q=CREATE DATABASE x'
}

node_and_proxy() {
    trap end_all EXIT
    pids=()
    ip link set lo up
    serve 127.0.0.1
    mkdir names
    for name in a b; do ln -s 127.0.0.1 names/$name.test; done
    ASAN_OPTIONS=${ASAN_OPTIONS-}:verify_asan_link_order=0 NAMES=$PWD/names \
        HANG_NAMES=$PWD/lookups LD_PRELOAD=$BUILD/torture/hang.so \
        tsm-proxy -d node1 --bind 127.0.0.1:7076 --cluster a.test:8086,b.test:8086 2>log1 &
    pids[1]=$!
    wait_until writes 'm v=1 1'
    counts 1
}

link() {
    python3 "$LINKS" "$@" >linked &
    pids[2]=$!
    wait_until grep -q ready linked
}

writes() {
    curl -sSf -m 100 '127.0.0.1:7076/write?db=x' --data-binary "$1"
}

counts() {
    curl -sS -m 100 '127.0.0.1:7076/query?db=x&q=SELECT+count(v)+FROM+m' | grep ",$1]]"
}

# The kernel takes the body at once, and needs longer than the proxy's timeout to send it.
narrow_link() {
    ip link set lo mtu 1500
    link slow 32 0 '-p tcp --dport 8086 -m length --length 1000:'
    writes "m v=1,s=\"$(openssl rand -hex 14000)\" 2"
    counts 2
}

@test "a write takes as long as its link needs" {
    isolated narrow_link
}

forgotten_connections() {
    mkfifo input
    tsm-ingest -H 127.0.0.1:8086 -b x -j 1 --patience 0s <input &
    pids[3]=$!
    exec 5>input
    echo 'm v=1 2' >&5
    wait_until counts 2
    link forgotten 'dport 8086' 5>&-
    echo 'm v=1 3' >&5
    exec 5>&-
    wait_until counts 3
    wait "${pids[3]}"
}

@test "requests get past connections that a firewall has forgotten" {
    isolated forgotten_connections
}

failing_lookups() {
    rm names/*
    stop 0
    serve 127.0.0.1
    wait_until writes 'm v=1 2'
    counts 2
    echo 5500 >lookups
    for name in a b; do ln -s 127.0.0.2 names/$name.test; done
    stop 0
    serve 127.0.0.2
    wait_until counts 2
}

@test "a member keeps its address while lookups fail, and gets a new one from a slow lookup" {
    isolated failing_lookups
}

evict() {
    awk 'BEGIN {for (i = 1; i <= 3000; i++) print "m v=" rand(), i}' | tsm-ingest -q -d node0 -b x
    mkdir -p pool
    tsm-ship -q -d node0 --to "file://$PWD/pool" --evict
    node_options+=(--pool-cache 0)
}

@test "a proxy asks another member if one cannot read the pool" {
    unshare -rm true || skip "no mount namespace"
    evict
    node_options+=(--map "$(url 0),$(url 1),$(url 2)")
    mkdir private
    printf '#!/bin/sh\nexec unshare -rm "%s" "$@"\n' "$BUILD/tsm-raftd" >private/tsm-raftd
    chmod +x private/tsm-raftd
    PATH=$PWD/private:$PATH start_group
    launch 3 tsm-proxy -d node3 --cluster "$(url 0),$(url 1),$(url 2)"
    ready 3 --groups 1
    on_pool() { nsenter -U -m --preserve-credentials -t "${pids[$1]}" "${@:2}" "$PWD/pool"; }
    for n in 0 1 2; do
        on_pool $n mount -t tmpfs empty
        gives 503 $n 'query?db=x&local=true&q=SELECT+median(v)+FROM+m'
        must 3 'SELECT median(v) FROM m'
        grep '"values"' body
        on_pool $n umount
    done
    for n in 0 1 2; do on_pool $n mount -t tmpfs empty; done
    gives 503 3 'query?db=x&q=SELECT+median(v)+FROM+m'
    grep 'cannot be read from' body
}

@test "queries that wait for a pool let others pass, and do not take all threads" {
    evict
    start_node 0
    ready 0
    put 204 0 '' 'recent v=1'
    object=$(find pool -type f -size +8k)
    rm "$object"
    mkfifo "$object" # opening it hangs, as on a dead network share
    curl -s -Z --parallel-max 200 --parallel-immediate -o 'got#1' \
        "$(url 0)/query?db=x&q=SELECT+median(v)+FROM+m&n=[1-200]" 3>&- &
    pids[1]=$!
    all_begun() {
        must 0 'SHOW QUERIES' && [ "$(cat body got* | grep -oE 'median|too many' | wc -l)" -ge 200 ]
    }
    wait_until all_begun
    holds 0 recent 1
}
