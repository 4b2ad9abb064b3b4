#!/usr/bin/env bats
# tests/tools/owner.bats: whose files they are: tools run by root or by another user than the directory's, who may read, links.
# shellcheck disable=SC2030,SC2031,SC2154 # each test starts its own daemon; functions look at what run has set
bats_require_minimum_version 1.5.0
load ../lib/testbed
load ../lib/any_port

setup() {
    enter_test
    # A folder that every user may enter.
    work=$(mktemp -d)
    chmod 755 "$work"
    cd "$work" || exit 1
    pid=
}

teardown() {
    [ -z "$pid" ] || kill -9 "$pid" 2>/dev/null || true
    [ -z "${mounted:-}" ] || umount "$mounted"
    cd /
    rm -rf "$work"
}

need_root() {
    [ "$(id -u)" -eq 0 ] || skip "only root can work for other users"
    command -v setpriv >/dev/null || skip "no setpriv"
}

# as USER COMMAND…
as() {
    local user=$1
    shift
    setpriv --reuid "$user" --regid "$(id -g "$user")" --clear-groups "$@"
}

# Everything in the directory that another user owns, or that others may read.
foreign() {
    find data ! -user nobody -o ! -group nogroup -o -perm /007 | sort
}

@test "what root makes in the directory of another user belongs to that one" {
    need_root
    install -d -o nobody -g nogroup -m 750 data
    umask 000
    echo 'm v=1 1600000000000000000' | tsm-ingest -b x -d data
    echo 'm v=2 1700000000000000000' | tsm-ingest -b x -d data --wal off
    echo 'm v=3 1500000000000000000' | tsm-ingest -b x -d data -p new
    tsm-query -d data -b x 'SELECT v INTO copy FROM m; DELETE FROM m WHERE time = 1600000000000000000; CREATE DATABASE y'
    tsm-compact -d data --cold 0
    [ -z "$(foreign)" ]
    echo 'm v=4 1600000000000000000' | as nobody tsm-ingest -b x -d data
    [ "$(as nobody tsm-query -d data -b x -f csv 'SELECT v FROM m' | wc -l)" -eq 3 ]
}

@test "a daemon that root starts works as the owner of its directory, who can start it again after a kill" {
    need_root
    install -d -o nobody -g nogroup -m 750 data
    start_daemon
    grep 'belongs to user nobody' log
    curl -sS "$url/query" -d 'q=CREATE DATABASE x'
    curl -sS "$url/write?db=x" -d 'm v=1 1600000000000000000'
    [ -S data/raftd.sock ]
    [ -z "$(foreign)" ]
    kill -9 "$pid"
    wait "$pid" || true
    # No function: the process that is ended has to be the daemon.
    start_logged log setpriv --reuid nobody --regid "$(id -g nobody)" --clear-groups tsm-raftd -d data
    [ "$(as nobody tsm-query -d data -b x -f csv 'SELECT v FROM m' | wc -l)" -eq 2 ]
}

@test "others can read nothing, whatever the umask is, and nobody is locked out who owns it" {
    for mask in 000 022 077; do
        (umask $mask && echo 'm v=1 1600000000000000000' | tsm-ingest -b x -d "data$mask")
        [ -z "$(find "data$mask" -perm /007)" ]
        [ -z "$(find "data$mask" -type f ! -perm -600)" ]
        [ "$(tsm-query -d "data$mask" -b x -f csv 'SELECT v FROM m' | wc -l)" -eq 2 ]
    done
}

@test "who may not open the directory, or its socket, is told so by every tool" {
    need_root
    mkdir -m 755 data
    start_daemon
    curl -sS "$url/query" -d 'q=CREATE DATABASE x'
    for stopped in no yes; do
        for command in "tsm-query -d data -b x 'SELECT v FROM m'" "tsm-query -d data 'CREATE DATABASE y'" \
            "tsm-ingest -d data -b x </dev/null" "tsm-compact -d data" "tsm-raftd -d data --flush" \
            "tsm-raftd -d data --bind 127.0.0.1:0" "tsm-inspect verify data" "tsm-inspect export data" \
            "tsm-inspect report data" "tsm-inspect repair data"; do
            echo "$command"
            run -1 as nobody timeout 20 bash -c "$command"
            [[ ${output,,} == *"permission denied"* && $output == *data/* ]]
            [[ $output != *start\ it* && $output != *"not a data directory"* && $output != *sound* ]]
        done
        [ $stopped = yes ] || kill "$pid"
        wait "$pid" || true
    done
    pid=
}

@test "on a disk that cannot be written, readers work and writers say why not" {
    need_root
    echo 'm v=1 1600000000000000000' | tsm-ingest -b x -d data
    mount --bind data data && mount -o remount,bind,ro data || skip "no mounts here"
    mounted=$work/data
    [ "$(tsm-query -d data -b x -f csv 'SELECT v FROM m' | wc -l)" -eq 2 ]
    [ "$(tsm-inspect export data | wc -l)" -eq 1 ]
    tsm-inspect verify data
    tsm-inspect report data
    tsm-inspect repair data
    tsm-compact -d data --plan
    for command in "tsm-query -d data 'CREATE DATABASE y'" "tsm-query -d data -b x 'DELETE FROM m'" \
        "tsm-query -d data -b x 'SELECT v INTO n FROM m'" "tsm-ingest -d data -b x <<<'m v=2 1'" \
        "tsm-raftd -d data --bind 127.0.0.1:0"; do
        echo "$command"
        run -1 timeout 20 bash -c "$command"
        [[ $output == *"Read-only file system"* ]]
    done
}

# Every file that the tools make anew, as a link to one that must not change.
@test "nothing is written through a symbolic link" {
    echo 'm v=1 1600000000000000000' | tsm-ingest -b x -d data
    echo precious >victim
    shard=data/data/x/autogen/1
    for link in data/lock data/meta/meta.db.tmp "$shard/lock" "$shard/000000002-000000001.tsm.tmp" \
        "$shard/000000001-000000001.tombstone.tmp"; do
        rm -f "$link"
        ln -s "$work/victim" "$link"
        echo 'm v=2 1600000000000000001' | tsm-ingest -b x -d data || true
        tsm-query -d data -b x 'DELETE FROM m WHERE time = 1600000000000000000; CREATE DATABASE y' || true
        tsm-compact -d data --cold 0 || true
        [ "$(cat victim)" = precious ]
        rm -f "$link"
    done
}

@test "a file that has the name of the socket is left alone, and said" {
    mkdir data
    echo precious >data/raftd.sock
    run -1 timeout 20 tsm-raftd -d data --bind 127.0.0.1:0
    [[ $output == *raftd.sock* ]]
    [ "$(cat data/raftd.sock)" = precious ]
}

@test "a data directory, a database and a shard may be links to another disk" {
    echo 'm v=1 1600000000000000000' | tsm-ingest -b x -d elsewhere
    ln -s elsewhere data
    mkdir disk
    mv elsewhere/data/x/autogen/1 disk/1
    ln -s "$work/disk/1" elsewhere/data/x/autogen/1
    mv elsewhere/data/x disk/x
    ln -s "$work/disk/x" elsewhere/data/x
    echo 'm v=2 1600000000000000001' | tsm-ingest -b x -d data
    tsm-compact -d data --cold 0
    tsm-query -d data -b x 'DELETE FROM m WHERE time = 1600000000000000000'
    [ "$(tsm-query -d data -b x -f csv 'SELECT v FROM m' | wc -l)" -eq 2 ]
    [ -n "$(find disk/1/ -name '*.tsm')" ]
    start_daemon
    curl -sS "$url/write?db=x" -d 'm v=3 1600000000000000002'
    [ "$(tsm-query -d data -b x -f csv 'SELECT v FROM m' | wc -l)" -eq 3 ]
}

@test "a port that is taken ends the daemon before it touches the directory" {
    mkdir data
    start_daemon
    run -1 timeout 20 tsm-raftd -d other --bind "${url#http://}"
    [[ $output == *"${url#http://}"* ]]
    [ ! -e other ]
}
