#!/usr/bin/env bats
# tests/tools/drops.bats: a drop has reached all groups when its client gets the answer.
bats_require_minimum_version 1.5.0
load nodes

@test "a write just after a database was dropped and created elsewhere is not dropped with it" {
    start_cluster
    must 0 'CREATE DATABASE x'
    for turn in 0 2 4 6; do
        cluster place "x.m$turn" 2
        put 204 1 '' "m$turn v=1 1"
        must $((turn % 4)) 'DROP DATABASE x; CREATE DATABASE x'
        put 204 1 '' "m$turn v=2 2"
        holds 0 /m/ 2
    done
}
