#!/usr/bin/env bats
# tests/tools/backup_limits.bats: backups on poor file systems, and with few descriptors.
# shellcheck disable=SC2030,SC2031,SC2154 # each test has its own environment; pool.bash sets names
bats_require_minimum_version 1.5.0
load pool

usb() {
    "${odd[@]}" NO_LINKS=1 NO_SYMLINKS=1 NO_COLONS=1 "$@"
}

serve_cluster() {
    serve --map "127.0.0.1:$http" --compact-interval 0s
    tsm-cluster -d data wait
}

# Two shards with 150 files each; their points are in the file `all`.
many_files() {
    printf 'm v=1 1\nm v=2 999999999999999\n' | tsm-ingest -q -d data -b db
    for shard in data/data/db/autogen/*; do
        # shellcheck disable=SC2046 # the names have no blanks
        tee $(seq -f "$shard/5%08g-000000001.tsm" 2 150) <"$shard"/000000001-*.tsm >/dev/null
    done
    points data >all
}

@test "dense and evicted files are backed up without links" {
    need_odd_disk
    evicted
    usb tsm-cluster -d data backup saved
    [ -d saved/data/db ]
    tsm-compact -d data --dense all
    weeks 2 1
    points data >all
    mv pool gone
    usb tsm-cluster -d data backup saved
    run -0 usb tsm-cluster -d data backup saved
    [[ $output == *"0 copies"* ]]
    has_all saved
    usb tsm-inspect verify saved
    usb tsm-cluster restore saved one
    has_all one
    grep -qa 'tsmkit dense files' one/meta/meta.db
}

@test "a name that the disk refuses comes back by restore and repair, also from a remote backup" {
    need_odd_disk
    weeks 0 1 m a:b
    points data >all
    usb tsm-cluster -d data backup saved
    run -1 usb tsm-cluster restore saved one
    [[ $output == *"refuses the name 'a:b'"* ]]
    tsm-inspect export --header -b a:b saved | diff <(tsm-inspect export --header data) -
    run -1 tsm-inspect report saved
    [[ $output == *"read its folder 'content'"* ]]
    run -1 tsm-cluster restore saved/content one
    [[ $output == *"name the folder above it"* ]]
    run -1 tsm-cluster -d data backup saved/content
    [[ $output == *"name the folder above it"* ]]
    rm data/data/a:b/autogen/1/*.tsm
    tsm-inspect repair --from saved data
    has_all data
    serve_cluster
    usb tsm-cluster -H "http://127.0.0.1:$http" backup far
    tsm-inspect verify saved far
    tsm-cluster -d data restore far a:b again
    run -0 tsm-query -d data -b again -f line 'SELECT count(x) FROM m'
    [ "$output" = "m count=6000i 0" ]
}

@test "a restore that the disk cannot hold leaves nothing behind" {
    need_odd_disk
    tsm-ingest -q -d data -b a:b <<<'m v=1 1'
    mkdir disk second
    tsm-cluster -d data backup saved
    tsm-ship -d data --to "file://$PWD/second" --backup a
    serve_cluster
    tsm-cluster -H "http://127.0.0.1:$http" backup far
    refused() {
        run -1 usb "$@" "$to"
        [[ $output == *"$to: "*"refuses the name 'a:b'"*"restore to another"* ]]
        [ "$(find disk)" = disk ]
    }
    for to in disk disk/new/er/; do
        refused tsm-cluster restore saved
        refused tsm-cluster restore far
        refused tsm-ship --to "file://$PWD/second" --restore a -d
    done
}

@test "a folder pool takes long names, and keeps those that fit as they are" {
    fits=$(printf 'Ж%.0s' {1..42})abc
    for name in "$fits" "${fits}d" "$fits$fits${fits:3}"; do
        tsm-ingest -q -d data -b "$name" -p "$name" <<<'m v=1 1'
    done
    points data >all
    mkdir second
    ship_long() { tsm-ship --to "file://$PWD/second" "$@"; }
    ship_long -d data --backup "$fits"
    [ -d "second/${fits//Ж/\~D0\~96}" ]
    tsm-inspect verify second
    ship_long --restore "$fits" -d one
    has_all one
    find second -path '*^*' -type f -exec sh -c 'touch "$1~tmp"' sh {} \;
    ship_long -d data --backup "$fits"
    ship_long --forget "$fits"
    [ -z "$(find second -name '^*')" ]
}

@test "a renewal that changes the layout may be killed at any step" {
    need_odd_disk
    tsm-ingest -q -d data -b db <<<'m v=1 1'
    points data >earlier
    usb tsm-cluster -d data backup first
    tsm-ingest -q -d data -b a:b <<<'m v=2 2'
    points data >all
    for ((step = 1; step < 100; step++)); do
        rm -rf saved one
        cp -r first saved
        usb KILL_AT=$step tsm-cluster -d data backup saved && break
        tsm-cluster restore saved one
        has_all one || has_all one earlier
        usb tsm-cluster -d data backup saved
        tsm-inspect verify saved
    done
    ((step > 10 && step < 100))
}

each_kind_with_few_descriptors() {
    many_files
    mkdir -p second
    ulimit -n 140
    tsm-cluster -d data backup cold
    serve_cluster
    tsm-cluster -d data backup warm
    tsm-cluster -H "http://127.0.0.1:$http" backup far
    tsm-ship --to "file://$PWD/second" -d data --backup a
    LD_PRELOAD='' timeout 60 influxd backup -portable -host "127.0.0.1:$relay" portable
    tsm-inspect verify cold warm far second
    for backup in cold warm far; do tsm-cluster restore $backup from-$backup; done
    tsm-ship --to "file://$PWD/second" --restore a -d from-pool
    tsm-inspect restore portable from-portable
    for restored in from-*; do [ "$(whole_files "$restored")" -eq 300 ]; done
    has_all from-warm
    [ -z "$(find data/pinned -mindepth 2)" ]
}

@test "each kind of backup takes more files than there are descriptors" {
    each_kind_with_few_descriptors
}

@test "the same without hard links" {
    need_odd_disk
    LD_PRELOAD=$PWD/odd_disk.so NO_LINKS=1 each_kind_with_few_descriptors
}
