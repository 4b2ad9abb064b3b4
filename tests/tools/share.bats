#!/usr/bin/env bats
# A data directory on the share of share.c. tests/unit/test_quirks.c has the other quirks.
# shellcheck disable=SC2154
bats_require_minimum_version 1.5.0
load ../lib/testbed

setup() {
    enter_test 1
    cc -shared -fPIC -o share.so "$root/tests/tools/share.c"
    export ASAN_OPTIONS=${ASAN_OPTIONS-}:verify_asan_link_order=0
    share=$PWD/share.so
    tsm-ingest -q -d data -b db <<<'m v=1 1'
}

@test "files are read without shared mappings" {
    LD_PRELOAD=$share run -0 tsm-query -d data -b db -f line 'SELECT v FROM m'
    [ "$output" = 'm v=1 1' ]
}

@test "a refused lease is not taken for an influxd, and an open series file is" {
    mkdir -p data/data/db/_series/00/@eaDir
    touch data/data/db/_series/00/{0000,index}
    LD_PRELOAD=$share tsm-ingest -q -d data -b db <<<'m v=2 2'
    exec 8>>data/data/db/_series/00/0000
    LD_PRELOAD=$share run ! tsm-ingest -q -d data -b db <<<'m v=3 3'
    [[ $output == *"in use by"* ]]
}

@test "tools find a socket that is elsewhere, but not from a copy of the directory" {
    RUNTIME_DIRECTORY='' LD_PRELOAD=$share spawn 0 tsm-raftd -d data --backup-bind none
    ready 0
    folder=$(dirname "$(cat data/raftd.sock.path)")
    [ "$(stat -c %a "$folder")" = 700 ]
    tsm-ingest -q -d data -b db <<<'m v=2 2'
    tsm-cluster -d data status
    tsm-cluster -d data backup saved
    run -0 tsm-query -d saved -b db -f line 'SELECT sum(v) FROM m'
    [ "$output" = 'm sum=3 0' ]
    cp data/raftd.sock.path saved
    run -1 tsm-cluster -d saved status
    [[ $output == *"no daemon works"* ]]
    stop 0
    [[ ! -e $folder && ! -e data/raftd.sock.path ]]
}

@test "a daemon does without its socket, unless it has no port" {
    export RUNTIME_DIRECTORY=$PWD/missing
    LD_PRELOAD=$share run -1 tsm-raftd -d data --bind none --backup-bind none
    [[ $output == *"no socket at data/raftd.sock"*"/missing"* ]]
    LD_PRELOAD=$share spawn 0 tsm-raftd -d data --backup-bind none
    ready 0
    tsm-ingest -q -H "$(url 0)" -b db <<<'m v=2 2'
    grep 'warning: tools need --host' log0
    [ ! -e data/raftd.sock ]
    run ! tsm-query -d data -b db 'SELECT v FROM m'
    [[ $output == *"ask that one over HTTP"* ]]
    run -1 tsm-cluster -d data status
    [[ $output == *"no socket leads to tsm-raftd"* ]]
    run -75 tsm-cluster -d data backup saved
    [[ $output == *"a backup needs its socket"* ]]
    stop 0
    run -0 tsm-query -d data -b db -f line 'SELECT sum(v) FROM m'
    [ "$output" = 'm sum=3 0' ]
}

@test "what a NAS and desktops leave in the folders is no data" {
    find data -depth -type d -execdir sh -c 'cd "$1" && mkdir -p @eaDir/autogen/7 "#recycle/1" &&
        echo junk | tee .DS_Store ._000000001-000000001.tsm .nfs000000000000000100000001 \
            @eaDir/autogen/7/000000001-000000001.tsm' sh {} \; >/dev/null
    tsm-ingest -q -d data -b db <<<'m v=2 2'
    tsm-inspect verify data
    tsm-compact -q -d data
    [ ! -e data/data/db/autogen/1/.nfs000000000000000100000001 ]
    run -0 tsm-query -d data -b db -f line 'SELECT sum(v) FROM m'
    [ "$output" = 'm sum=3 0' ]
    tsm-query -d data 'DROP DATABASE db'
    tsm-inspect verify data
}
