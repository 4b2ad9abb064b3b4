#!/usr/bin/env bats
# tests/tools/owners.bats: a measurement keeps its group when groups come and go.
bats_require_minimum_version 1.5.0
load nodes

@test "a first group with a key and no snapshot is killed after a drain" {
    spawn_member 0 --map "$(url 0)"
    ready 0
    must 0 'CREATE DATABASE x'
    for n in 1 2; do
        start_node $n --map "$(url 0)"
        ready $n
        cluster place x.m$n $((n + 1))
    done
    cluster place x.a 1
    put 204 0 '' 'a v=7 1'
    cluster move x.a 2
    cluster move x.a 3
    cluster drain 2
    stop 0 KILL
    spawn_member 0 --map "$(url 0)"
    wait_until holds 0 a 7
}

@test "what the only group under --role meta has just got stays its own when a second one comes" {
    start_node 0 --map "$(url 0)" --role meta
    start_node 1 --map "$(url 0)"
    ready 1 0 --groups 1
    must 1 'CREATE DATABASE x'
    cluster place x.a 1
    put 204 0 '' 'told v=1 1'
    put 204 1 '' m{1..4}' v=1 1'
    start_node 2 --map "$(url 0)"
    ready 2 0 --groups 2
    cluster place x.b 2
    put 204 0 '' m{1..4}' v=2 2'
    holds 0 /^m/ '1 2 1 2 1 2 1 2'
}
