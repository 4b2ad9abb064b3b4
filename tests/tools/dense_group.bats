#!/usr/bin/env bats
# tests/tools/dense_group.bats: a group chooses dense files together, and goes back together.
# shellcheck disable=SC2034,SC2030,SC2031,SC2154 # each test has its own environment; bats sets stderr
bats_require_minimum_version 1.5.0
load group
load dense

node_options=(--memory 64M --flush-interval 100ms --compact-interval 200ms)

# put_rows N FIRST COUNT OPTION…
put_rows() {
    rows "$2" "$3" | tsm-ingest -q -H "$(url "$1")" -b x "${@:4}"
}

# choose STATUS N FILES OPTION…: the response is in the file `body`.
choose() {
    gives "$1" "$2" "cluster/dense?files=$3" -X POST "${@:4}"
}

# each CHECK N…: of the directories of these members.
each() {
    local n
    for n in "${@:2}"; do
        "$1" "node$n" || return
    done
}

files() {
    (cd "node$1" && find data -name '*.tsm' -exec md5sum {} + | sort)
}

same_files() {
    local n first
    first=$(files "$1")
    for n in "${@:2}"; do
        [ -n "$first" ] && [ "$(files "$n")" = "$first" ] || return
    done
}

# has_rows N COUNT: the member answers with the first rows.
has_rows() {
    [ -e "rows$2" ] || {
        rows 0 "$2" | tsm-ingest -q -d "tsm$2" -b x
        tsm-query -d "tsm$2" -b x -e -f line 'SELECT * FROM m' >"rows$2"
    }
    tsm-query -H "$(url "$1")" -b x -f line 'SELECT * FROM m' | cmp "rows$2" -
}

dense_three() {
    start_group
    choose 204 0 all
    put_rows 0 0 7000
    wait_until each only_dense 0 1 2
    wait_until compgen -G 'node2/data/x/autogen/2/*.tsm'
}

@test "the choice at one member holds for all, and their files are equal" {
    start_group
    put_rows 0 0 7000
    wait_until each only_tsm 0 1 2
    each unguarded 0 1 2
    tsm-compact -q -d node1 --cold 0 --dense all
    wait_until each guarded 0 1 2
    put_rows 2 7000 6000
    settled() {
        retry tsm-compact -q -d node2 --cold 0 || return 98
        only_dense node0 && same_files 0 1 2
    }
    wait_until settled
    crash 0 1 2
    for n in 0 1 2; do spawn_member $n; done
    wait_until status_is 0 0
    put_rows 1 13000 6000
    wait_until compgen -G 'node1/data/x/autogen/4/*.tsm'
    wait_until only_dense node1
    wait_until same_files 0 1 2
    for n in 0 1 2; do wait_until has_rows $n 19000; done
}

@test "a stopped member does not choose dense files alone" {
    start_group
    put_rows 0 0 100
    wait_until only_tsm node2
    stop 2
    sums node2 >before
    run -75 tsm-compact -d node2 --cold 0 --dense all
    [[ $output == *'belongs to a group'* ]]
    run ! tsm-ingest -d node2 -b x --dense all <(rows 100 1)
    [[ $output == *group* ]]
    sums node2 | diff before -
}

@test "a new member gets dense files, the guard and the choice by a snapshot" {
    spawn_member 0 --dense all
    wait_until guarded node0
    put_rows 0 0 7000
    stop 0
    spawn_member 0
    spawn_member 1 --join "$(raft 0)"
    wait_until same_files 0 1
    wait_until grep 'has the files of another member' log1
    wait_until only_dense node1
    guarded node1
    wait_until has_rows 1 7000
    put_rows 1 7000 6000
    wait_until compgen -G 'node1/data/x/autogen/3/*.tsm'
    wait_until only_dense node1
    wait_until same_files 0 1
}

@test "the way back lifts the guard of all members, also of one that was down" {
    dense_three
    crash 2
    retry tsm-compact -q -d node1 --dense none
    wait_until each unguarded 0 1
    wait_until each only_tsm 0 1
    guarded node2
    spawn_member 2
    wait_until unguarded node2
    wait_until only_tsm node2
    wait_until same_files 0 1 2
    for n in 0 1 2; do wait_until has_rows $n 7000; done
}

@test "a measurement moves from a group with dense files to one without, and back" {
    for n in 0 1; do start_node $n --map "$(url 0)"; done
    ready 0 1 --groups 2
    tsm-query -H "$(url 0)" 'CREATE DATABASE x'
    cluster place x.other 2
    cluster place x.m 1
    choose 204 0 all
    put_rows 0 0 7000
    wait_until only_dense node0
    cluster move x.m 2
    wait_until has_rows 1 7000
    wait_until only_tsm node1
    unguarded node1
    cluster move x.m 1
    wait_until has_rows 0 7000
    guarded node0
}

@test "only an administrator chooses, by POST, and the guard stays while files are dense" {
    spawn_member 0 --auth
    as() { curl -sSf -u "$1:secret" "$(url 0)/query" --data-urlencode "q=$2"; }
    ready -d node0
    as '' "CREATE USER root WITH PASSWORD 'secret' WITH ALL PRIVILEGES"
    as root "CREATE DATABASE x; CREATE USER ann WITH PASSWORD 'secret'; GRANT ALL ON x TO ann"
    choose 401 0 all
    choose 403 0 all -u ann:secret
    choose 405 0 all -u root:secret -X GET
    choose 400 0 some -u root:secret
    TSM_PASSWORD=secret run -1 put_rows 0 0 1 -u ann --dense all
    unguarded node0
    login=root:secret ready 0
    choose 204 0 all -u root:secret
    guarded node0
    TSM_PASSWORD=secret put_rows 0 0 100 -u ann
    wait_until only_dense node0
    choose 403 0 none -u ann:secret
    choose 204 0 off -u root:secret
    guarded node0
}
