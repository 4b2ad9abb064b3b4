#!/usr/bin/env bats
# tsm-raftd with --meta-dir, --data-dir and --wal-dir.
# shellcheck disable=SC2154,SC2030,SC2031
bats_require_minimum_version 1.5.0
load ../lib/testbed

setup() {
    enter_test 3
    use vol/meta vol/data vol/wal
}

use() {
    meta=$1 data=$2 wal=$3
    options=(--meta-dir "$1" --data-dir "$2" --wal-dir "$3" --backup-bind none)
}

answers() {
    curl -sf "$(url 0)/ping" || kill -0 "${pids[0]}" || return 98
    curl -sf "$(url 0)/ping"
}

serve() {
    spawn 0 tsm-raftd "${options[@]}" "$@"
    wait_until answers
}

# refused STATUS TEXT OPTION…
refused() {
    run "-$1" timeout "$TEST_PATIENCE" tsm-raftd --bind none "${options[@]}" "${@:3}"
    [[ $output == *"$2"* ]]
}

serve_by_influxd() {
    printf '%s\n' 'reporting-disabled = true' 'reporting-enabled = false' \
        "bind-address = '127.0.0.1:${ports[1]}'" '[meta]' "dir = '$PWD/$meta'" \
        '[data]' "dir = '$PWD/$data'" "wal-dir = '$PWD/$wal'" '[monitor]' 'store-enabled = false' \
        '[http]' "bind-address = '127.0.0.1:${ports[0]}'" >conf
    : >influxd.log
    influxd -config conf >>influxd.log 2>&1 3>&- &
    pids[0]=$!
    wait_until grep -q 'for signals' influxd.log
}

ask() {
    curl -sSf -H 'Accept: application/csv' "$(url 0)/query?db=db" --data-urlencode "q=$1"
}

# put TIME [VALUE]
put() {
    curl -sSf "$(url 0)/write?db=db" -d "m v=${2:-$1}i $1"
}

begin() {
    serve "$@"
    ask 'CREATE DATABASE db'
    put 1
}

served() {
    [ "$(ask 'SELECT v FROM m' | sed '1d;s/.*,//' | paste -sd,)" = "$1" ]
}

# holds PATH VALUES
holds() {
    [ "$(tsm-inspect export "$1" | sed 's/.*=//;s/i .*//' | paste -sd,)" = "$2" ]
}

@test "influxd's folders are served and given back: side by side, apart, and inside meta" {
    command -v influxd || skip "no influxd"
    for layout in 'vol/meta vol/data vol/wal vol' 'a/m b/d c/w a/m/tsmkit' \
        'top top/data top/wal top/tsmkit'; do
        read -r meta data wal home <<<"$layout"
        use "$meta" "$data" "$wal"
        serve_by_influxd
        ask 'CREATE DATABASE db'
        put 1
        refused 75 'in use by'
        stop 0
        serve
        put 2
        crash 0
        tsm-raftd --flush "${options[@]}"
        [ -e "$home/raft/flushed" ]
        serve_by_influxd
        served 1,2
        put 3
        stop 0
        serve
        served 1,2,3
        stop 0
        tsm-inspect verify "$home"
    done
    run -1 grep warning log0
    [ ! -e tsm-data ]
}

@test "tools follow from each folder and the parent, and there is one lock and one log" {
    use vol/meta vol/d w
    begin
    holds vol/d/db/autogen/1 1
    for path in vol vol/meta vol/d w; do
        tsm-ingest -q -d $path -b db <<<'m v=2i 2'
        run -0 tsm-query -d $path -b db -f line 'SELECT count(v) FROM m'
        [ "$output" = 'm count=2i 0' ]
        run -75 tsm-raftd -d $path --bind none --backup-bind none
    done
    refused 75 'another tsm-raftd'
    refused 2 'belongs to' -d other
    refused 2 'belongs to' --meta-dir m2 -d other
    refused 2 'correct --meta-dir' --meta-dir m2
    kill -HUP "${pids[0]}"
    wait_until grep 'read again' log0
    run -1 grep 'needs a restart' log0
    [ "$(find . -name raft)" = ./vol/meta/tsmkit/raft ]
    tsm-cluster -d vol backup copy
    holds copy 1,2
    stop 0
    tsm-inspect verify .
    cp -a vol/meta vol/meta.old
    run -1 tsm-ingest -d vol/meta.old -b db <<<'m v=3i 3'
    [[ $output == *'belongs to the data directory'* ]]
}

@test "the links follow a moved folder, but not a typing error" {
    use m d w
    begin -d own
    stop 0
    refused 2 'correct --data-dir' --data-dir typo
    [ ! -e typo ]
    serve
    put 2
    crash 0
    mv d moved
    serve --data-dir moved
    served 1,2
    [ "$(find . -name raft)" = ./own/raft ]
}

@test "a folder within data or wal is refused before anything is made" {
    refused 2 'within the data folder' --wal-dir vol/data/wal
    refused 2 'within the data folder' --data-dir vol
    refused 2 'within the wal folder' --wal-dir vol/./data/
    refused 2 'within the data folder' -d vol/data/own
    [ ! -e vol ]
}

@test "strangers stay as they are, and the choice outlasts them" {
    mkdir -p vol/{cache,pinned/0,raft,backups}
    echo mine | tee vol/{lock,clock,a.sql,{cache,pinned/0,raft,backups}/x}
    cp -a vol before
    begin
    crash 0
    diff -r -x meta -x data -x wal before vol
    rm -r vol/{cache,pinned,raft,lock,clock}
    serve
    served 1
    [ ! -e vol/lock ]
}

@test "strangers that come later outlast influxd backup and restore" {
    command -v influxd || skip "no influxd"
    begin --backup-bind "127.0.0.1:${ports[1]}"
    mkdir vol/{backup,restore}.tmp
    touch vol/{backup,restore}.tmp/x
    influxd backup -portable -host "127.0.0.1:${ports[1]}" copy
    influxd restore -portable -host "127.0.0.1:${ports[1]}" -db db -newdb new copy
    ls vol/{backup,restore}.tmp/x
}

# contain COMMAND: serves after the command has run in a mount namespace.
contain() {
    unshare -rm sh -ec "$1"'; exec "$@"' sh tsm-raftd --bind "127.0.0.1:${ports[0]}" \
        "${options[@]}" "${@:2}" 2>>log0 3>&- &
    pids[0]=$!
    wait_until answers
}

@test "with three volumes the log outlasts the container" {
    unshare -rm true || skip "no mount namespaces"
    mkdir -p m d w vol/{meta,data,wal}
    mounts='mount -B m vol/meta; mount -B d vol/data; mount -B w vol/wal'
    contain "$mounts"
    ask 'CREATE DATABASE db'
    put 1
    run -1 tsm-ingest -d d -b db <<<'m v=2i 2'
    crash 0
    run -1 tsm-query -d m -b db 'SELECT v FROM m'
    [[ $output == *'leads nowhere'* ]]
    rm -r vol
    mkdir -p vol/{meta,data,wal}
    contain "$mounts"
    served 1
}

@test "the reserve also holds on the disk of data" {
    unshare -rm true || skip "no mount namespaces"
    mkdir -p vol/data
    contain 'mount -t tmpfs -o size=4m none vol/data; head -c 3m /dev/zero >vol/data/x' --reserve 2M
    ask 'CREATE DATABASE db'
    run -0 curl -s "$(url 0)/write?db=db" -d 'm v=1i 1'
    [[ $output == *'no room on the disk'* ]]
    grep 'vol/data: the disk has' log0
}

@test "folders that were moved away after a kill leave a log that is set aside" {
    begin
    crash 0
    mkdir old
    mv vol/{meta,data,wal} old
    serve
    [[ $(ask 'SHOW DATABASES') != *,db* ]]
    grep 'flush -d .*/vol/set-aside-1' log0
    tsm-raftd --flush -d vol/set-aside-1
    holds vol/set-aside-1 1
}

@test "a start from scratch after a kill forgets the inventory" {
    begin
    holds vol 1
    crash 0
    rm -r vol/{meta/meta.db,data,wal}
    begin
    stop 0
    tsm-inspect verify vol
}

@test "a restore is not undone by the log, also if its copy is of the same run" {
    [ "$(stat -c %W .)" != 0 ] || skip "the disk knows no times of birth"
    begin
    holds vol 1
    mkdir copy
    cp -a vol/{meta,data,wal} copy
    ask 'DELETE FROM m'
    put 2
    crash 0
    cp -a vol whole
    rm -r vol/{meta,data,wal}
    mv copy/* vol
    serve
    served 1
    stop 0
    tsm-raftd --flush -d vol/set-aside-1
    holds vol/set-aside-1 2
    use whole/{meta,data,wal}
    serve
    served 2
}

@test "what influxd wrote after a kill wins, even if meta.db does not show it" {
    command -v influxd || skip "no influxd"
    begin
    holds vol 1
    ask 'DELETE FROM m WHERE time = 3'
    put 2
    crash 0
    serve_by_influxd
    put 2 20
    put 3
    stop 0
    serve
    served 1,20,3
    grep 'used by another server' log0
    put 4
    crash 0
    serve
    served 1,20,3,4
    tsm-raftd --flush -d vol/set-aside-1
    holds vol/set-aside-1 2
}

@test "a lost disk is refused" {
    unshare -rm true || skip "no mount namespaces"
    mkdir disk vol
    contain 'mount -B disk vol' -d own
    ask 'CREATE DATABASE db'
    put 1
    crash 0
    refused 5 'put back or mount' -d own
    contain 'mount -B disk vol' -d own
    served 1
    stop 0
    use m d w
    begin
    stop 0
    mv m unmounted
    refused 5 'missing, although there are databases'
}

@test "a member of a group keeps its log" {
    (umask 077 && head -c 32 /dev/urandom | base64 >key)
    options+=(--cluster-key key --raft-address "127.0.0.1:${ports[2]}")
    begin
    holds vol 1
    crash 0
    rm -r vol/{meta,data,wal}
    refused 5 'had not stopped cleanly'
}

@test "abbreviations of older options keep their meaning" {
    mkdir dir
    tsm-raftd --da dir --dat=dir --met --influxdb 1.8 --flush
}
