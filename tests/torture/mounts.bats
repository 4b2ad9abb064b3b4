#!/usr/bin/env bats
# Data directories, a group and a proxy's spool on real mounts: bindfs, with and without direct I/O,
# and exfat-fuse. Run it as root, under `unshare -m`.
# shellcheck disable=SC2154
bats_require_minimum_version 1.5.0
load ../lib/cluster

setup() {
    enter_test 4
    PATH=$PATH:/usr/sbin:/sbin
    mkdir below disk
}

teardown() {
    end_all
    tail -n 5 log* || true
    umount -l disk
    [ -z "${loop-}" ] || losetup -d "$loop"
}

mount_exfat() {
    truncate -s 2G image
    mkfs.exfat image
    loop=$(losetup --find --show image)
    mount.exfat-fuse "$loop" disk 3>&-
}

# ask PLACE STATEMENT: the last column
ask() {
    local rows
    rows=$(tsm-query "$1" -b a -f csv --no-header "$2") && echo "${rows##*,}"
}

has_sum() {
    [ "$(ask "$1" 'SELECT sum(v) FROM m')" = "$2" ]
}

tools() {
    for v in 1 2 4; do tsm-ingest -q -d disk/t -b a <<<"m,t=$v v=$v $v"; done
    ask -ddisk/t "DELETE FROM m WHERE t = '2'"
    tsm-compact -q -d disk/t --cold 0s
    ask -ddisk/t 'DROP DATABASE A'
    has_sum -ddisk/t 5
    tsm-inspect verify disk/t
    ask -ddisk/t 'DROP SHARD 1'
    tsm-compact -q -d disk/t
    [ ! -e disk/t/data/a/autogen/1 ]
}

servers() {
    local proxy=(-d disk/spool --cluster "$(url 1)")
    RUNTIME_DIRECTORY=$PWD spawn_member 0 -d disk/n0
    ready 0
    tsm-ingest -q -H "$(url 0)" -b a <<<'m v=1 1'
    tsm-cluster -d disk/n0 backup saved
    has_sum -dsaved 1
    stop 0
    RUNTIME_DIRECTORY=$PWD spawn_member 0 -d disk/n0
    ready 0
    RUNTIME_DIRECTORY=$PWD spawn_member 1 -d disk/n1 --join "$(raft 0)"
    start_proxy 3 "${proxy[@]}"
    ready 1 3
    crash 0 1
    curl -sSf "$(url 3)/write?db=a&consistency=any" -d 'm v=2 2'
    crash 3
    RUNTIME_DIRECTORY=$PWD spawn_member 0 -d disk/n0
    RUNTIME_DIRECTORY=$PWD spawn_member 1 -d disk/n1
    start_proxy 3 "${proxy[@]}"
    wait_until has_sum "-H$(url 1)" 3
    ask "-H$(url 0)" 'DROP DATABASE A'
    has_sum "-H$(url 0)" 3

    local files=(disk/n0/data/a/autogen/1/*.tsm)
    exec 8<"${files[0]}"
    ask "-H$(url 0)" 'DROP DATABASE a'
    stop 0
    RUNTIME_DIRECTORY=$PWD spawn_member 0 -d disk/n0 8<&-
    ready 0
    exec 8<&-
    wait_until test ! -e disk/n0/data/a -a ! -e disk/n1/data/a
    for n in 3 1 0; do stop $n; done
}

@test "bindfs" {
    bindfs below disk 3>&-
    tools
    servers
}

@test "bindfs with direct I/O, and without chown and chmod" {
    bindfs -o direct_io --chown-deny --chmod-deny below disk 3>&-
    tools
    servers
}

@test "exFAT" {
    mount_exfat
    tools
    run ! ask -ddisk/t 'CREATE DATABASE A'
    [[ $output == *"cannot tell 'A' from 'a'"* ]]
    run ! tsm-ingest -d disk/t -b b:c <<<'m v=1'
    [[ $output == *"does not allow the name 'b:c'"* ]]
    tsm-compact -d disk/t --dense all
    servers
}
