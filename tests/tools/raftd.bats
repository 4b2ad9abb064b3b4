#!/usr/bin/env bats
# tests/tools/raftd.bats: tsm-raftd as a service: start, stop, kill -9, damage to its log, a full disk, its configuration.
# shellcheck disable=SC2030,SC2031,SC2154 # each test starts its own daemon
bats_require_minimum_version 1.5.0
load ../lib/testbed
load ../lib/any_port

setup() {
    enter_test
    pid=
}

teardown() {
    if [ -n "$pid" ]; then
        kill -9 "$pid" 2>/dev/null || true
    fi
}

# The exit status of the daemon when it has ended.
end_of_daemon() {
    local status=0
    wait "$pid" || status=$?
    pid=
    return "$status"
}

is_taken() {
    acknowledged "$(write "$1")"
}

stop_daemon() {
    kill -TERM "$pid"
    end_of_daemon
}

kill_daemon() {
    kill -9 "$pid"
    end_of_daemon || true
}

query() {
    curl -sS "$url/query?db=db" --data-urlencode "q=$1"
}

# The status of writing lines.
write() {
    curl -sS -o answer -w '%{http_code}' "$url/write?db=db" --data-binary "$1"
}

select_all='SELECT * FROM m'

# bats test_tags=quick
@test "what was written is answered at once, after a stop by the other tools, and after another start" {
    start_daemon
    [[ $(query 'CREATE DATABASE db') == '{"results":[{"statement_id":0}]}' ]]
    [ "$(write $'m,t=a f=1,g=2i 1000\nm,t=b s="text",b=true 2000')" = 204 ]
    live=$(query "$select_all")
    [[ $live == *'"text"'* ]]
    # The socket in the directory.
    tsm-query -d data -b db -f json "$select_all" >socket.json
    stop_daemon
    grep -q "everything is in files" log
    tsm-query -d data -b db -f json "$select_all" >files.json
    [ "$live" = "$(cat files.json)" ]
    cmp socket.json files.json
    [ ! -e data/raftd.sock ]
    [ -e data/raft/flushed ]
    start_daemon
    [ "$live" = "$(query "$select_all")" ]
    stop_daemon
}

# bats test_tags=quick
@test "after a clean stop influxd opens the directory, and gives the same answer" {
    command -v influxd >/dev/null || skip "no influxd"
    start_daemon
    query 'CREATE DATABASE db' >answer
    [ "$(write $'m,t=a f=1,g=2i 1000\nm,t=b f=2 2000\nm,t=b f=3 1600000000000000000')" = 204 ]
    query 'CREATE USER u WITH PASSWORD '\''secret'\''; DELETE FROM m WHERE time = 2000' >answer
    run -1 grep error answer
    live=$(query "$select_all")
    stop_daemon
    port=$(free_ports 1 2)
    cat >influxd.conf <<END
reporting-disabled = true
bind-address = "127.0.0.1:$((port + 1))"
[meta]
dir = "$PWD/data/meta"
[data]
dir = "$PWD/data/data"
wal-dir = "$PWD/data/wal"
[http]
bind-address = "127.0.0.1:$port"
[monitor]
store-enabled = false
END
    influxd -config influxd.conf >influxd.log 2>&1 3>&- &
    pid=$!
    url=http://127.0.0.1:$port
    wait_until curl -sf "$url/ping"
    [ "$live" = "$(query "$select_all")" ]
    [[ $(query 'SHOW USERS') == *'["u",false]'* ]]
    kill "$pid"
    end_of_daemon || true
    # And back.
    start_daemon
    [ "$live" = "$(query "$select_all")" ]
    stop_daemon
}

# bats test_tags=quick
@test "killed: other tools refuse the directory until its log is flushed, and nothing is lost" {
    start_daemon
    query 'CREATE DATABASE db' >answer
    [ "$(write $'m f=1 1000\nm f=2 2000')" = 204 ]
    live=$(query "$select_all")
    kill_daemon
    [ ! -e data/raft/flushed ]
    for tool in "tsm-query -d data -b db 'SELECT f FROM m'" "tsm-query -d data 'CREATE DATABASE x'" \
        "tsm-ingest -d data -b db </dev/null" "tsm-compact -d data" "tsm-compact -d data --plan"; do
        echo "$tool"
        run -75 bash -c "$tool"
        [[ $output == *"tsm-raftd --flush -d data"* ]]
    done
    run -0 tsm-raftd --flush -d data
    [ -e data/raft/flushed ]
    [ "$live" = "$(tsm-query -d data -b db -f json "$select_all")" ]
    tsm-compact -d data
    run -0 tsm-raftd --flush -d data
}

@test "tsm-inspect diff keeps the field types of each shard of a server" {
    start_daemon
    query 'CREATE DATABASE db' >answer
    # A shard group begins at 345600 seconds.
    printf '%s\n' 'm v=true 3000000000000000' 'm v=1.5 345599999999999' 'm v=2i 345600000000000' \
        'm v="s" -2000000000000000' 'n,a=x a=1 1' | sort >points
    [ "$(write @points)" = 204 ]
    mkdir empty empty/data
    tsm-inspect diff -q -b db empty "$url" | sort | diff points -
}

# bats test_tags=quick
@test "tsm-inspect has all that was acknowledged, or says why not" {
    start_daemon
    query 'CREATE DATABASE db' >answer
    for n in 1 2 3; do
        [ "$(write "m f=$n $n")" = 204 ]
        [ "$(tsm-inspect export data | wc -l)" -eq "$n" ]
    done
    mkdir empty empty/data
    [ "$(write 'm f=4 4')" = 204 ]
    [ "$(tsm-inspect diff -q empty data | wc -l)" -eq 4 ]
    [ "$(write 'm f=5 5')" = 204 ]
    kill_daemon
    for command in "export data" "diff empty data"; do
        run -75 --separate-stderr bash -c "tsm-inspect $command"
        [[ $stderr == *"tsm-raftd --flush -d data"* ]]
        [ -z "$output" ]
    done
    run -5 --separate-stderr tsm-inspect export --skip-corrupt data
    [ "${#lines[@]}" -eq 4 ]
    run -0 tsm-inspect report data
    start_daemon --socket no
    for command in "tsm-inspect export data" "tsm-query -d data -b db 'SELECT f FROM m'"; do
        run -75 bash -c "$command"
        [[ $output == *"tsm-raftd, process $pid: ask that one over HTTP"* ]]
    done
    tsm-compact -d data
    stop_daemon
    [ "$(tsm-inspect export data | wc -l)" -eq 5 ]
}

@test "killed again and again under eight writers, with flushes, deletes and compactions: nothing is lost or wrong" {
    python3 "$root/tests/torture/raftd.py" 12
}

@test "a second daemon, and tsm-ingest without its socket, are told who has the directory" {
    start_daemon --socket no
    run -75 tsm-raftd -d data --bind none
    [[ $output == *"tsm-raftd, process $pid"* ]]
    run -75 tsm-ingest -d data -b db /dev/null
    [[ $output == *"tsm-raftd, process $pid"* ]]
    run -75 tsm-query -d data -b db 'SELECT f FROM m'
    stop_daemon
}

end_load() {
    exec 8>&-
    wait "$loader"
}

@test "a daemon waits for a tool, and gets the lock before later tools and daemons" {
    start_beside_load
    kill -HUP "$pid"
    run -75 tsm-raftd -d data --bind none
    [[ $output == *"tsm-raftd, process $pid"* && $output != *waiting* ]]
    kill -STOP "$pid"
    end_load
    run -75 tsm-ingest -d data -b db <<<'m f=2 2000'
    [[ $output == *"reserved for tsm-raftd, process $pid"* ]]
    run -75 tsm-query -d data 'CREATE DATABASE other'
    kill -CONT "$pid"
    wait_until grep -q 'ready on' log
    [[ $(tsm-query -d data -b db -f csv "$select_all") == *"000001Z,1" ]]
    [ ! -e data/lock.next ]
    run -75 tsm-raftd -d data --bind none
    [[ $output != *waiting* ]]
    stop_daemon
}

@test "a daemon that waits for a tool can be stopped or killed, and leaves nothing in the way" {
    for end in stop_daemon kill_daemon; do
        start_beside_load
        $end
        end_load
        [ ! -e data/raft ]
        tsm-query -d data 'CREATE DATABASE other'
        rm -r data input
    done
}

@test "a daemon that waits for a tool gives up" {
    start_beside_load
    status=0
    end_of_daemon || status=$?
    [ "$status" -eq 75 ]
    [[ $(tail -n 1 log) == *"held by tsm-ingest, process $loader" ]]
    run ! grep 'reading the log' log
    end_load
}

@test "a directory with a path that is longer than the address of a socket" {
    long=$(printf 'a-folder-with-a-long-name/%.0s' {1..8})
    mkdir -p "$long"
    : >log
    tsm-raftd -d "$PWD/$long/data" --bind 127.0.0.1:0 2>>log 3>&- &
    pid=$!
    wait_until ready_or_gone
    tsm-query -d "$PWD/$long/data" 'CREATE DATABASE db'
    tsm-ingest -q -d "$PWD/$long/data" -b db <<<'m f=1 1000'
    [[ $(tsm-query -d "$long/data" -b db -f csv "$select_all") == *"000001Z,1" ]]
    stop_daemon
    [ ! -e "$long/data/raftd.sock" ]
}

@test "a daemon that is stopped in its tracks keeps nobody waiting who wants its directory" {
    start_daemon
    query 'CREATE DATABASE db' >answer
    kill -STOP "$pid"
    run -75 timeout 20 tsm-raftd -d data --bind none
    [[ $output == *"tsm-raftd, process $pid"* ]]
    run -75 timeout 20 tsm-raftd --flush -d data
    run -0 timeout 20 tsm-inspect verify data
    run -0 timeout 20 tsm-compact -d data
    kill -CONT "$pid"
    stop_daemon
}

@test "a socket that a killed daemon has left is replaced" {
    start_daemon
    kill_daemon
    [ -S data/raftd.sock ]
    start_daemon
    query 'CREATE DATABASE db' >answer
    [ "$(write 'm f=1 1000')" = 204 ]
    tsm-query -d data -b db -f csv "$select_all" | grep -q "000001Z,1"
    stop_daemon
}

# The segment that was written to last.
last_segment() {
    find data/raft -name 'segment-*' | sort | tail -n 1
}

# bats test_tags=quick
@test "an entry that was cut by a kill is left out, and what comes before it is there" {
    start_daemon
    query 'CREATE DATABASE db' >answer
    [ "$(write 'm f=1.1 1000')" = 204 ]
    kill_daemon
    segment=$(last_segment)
    # Where the zeros begin.
    end=$(python3 -c "import sys; print(len(open(sys.argv[1], 'rb').read().rstrip(b'\0')))" "$segment")
    cp -r data copy
    for cut in 1 8 16 40 100; do
        rm -rf data
        cp -r copy data
        at=$(((end + 7) / 8 * 8))
        python3 -c "import os, random; os.write(1, random.Random($cut).randbytes($cut))" |
            dd of="$segment" bs=1 seek="$at" conv=notrunc status=none
        start_daemon
        [[ $(query "$select_all") == *'[["1970-01-01T00:00:00.000001Z",1.1]]'* ]]
        [ "$(write 'm f=2 2000')" = 204 ]
        kill_daemon
        start_daemon
        [[ $(query 'SELECT count(f) FROM m') == *',2]'* ]]
        kill_daemon
    done
}

# tests/unit/test_raft_log.c has more damages, tests/unit/test_raft_legacy.c those of an older log.
@test "damage to the log: verify and the start name the file, status 5; repair saves what is sound" {
    start_daemon
    query 'CREATE DATABASE db' >answer
    [ "$(write 'm f=1 1')" = 204 ]
    stop_daemon
    for first in 2 5; do
        start_daemon
        for next in 0 1 2; do
            [ "$(write "m f=$first $((first + next))")" = 204 ]
        done
        kill_daemon
    done
    mv data whole
    # What is damaged, how, and how many of the 7 points are there after the repair.
    for damage in "segment-0000000003 cut 6" "segment-0000000003 gone 4" "segment-0000000004 cut 6" \
        "segment-0000000004 zero 4" "segment-0000000004 gone 4" "checkpoint cut 7" "checkpoint zero 7" \
        "member cut 7" "member gone 7"; do
        read -r name how left <<<"$damage"
        echo "$damage"
        rm -rf data
        cp -r whole data
        size=$(python3 -c "print(len(open('data/raft/$name', 'rb').read().rstrip(b'\0')))")
        case $how in
        cut) truncate -s $((size - 8)) "data/raft/$name" ;;
        zero) dd if=/dev/zero of="data/raft/$name" bs="$size" count=1 conv=notrunc status=none ;;
        gone) rm "data/raft/$name" ;;
        esac
        run -5 --separate-stderr timeout 60 tsm-inspect verify data
        [[ $output == *"data/raft/$name"* ]]
        fault=${output%%$'\n'*}
        run -5 timeout 60 tsm-raftd -d data --bind none
        [[ $output == *"$fault; \"tsm-inspect repair data\" saves"* ]]
        run -5 tsm-inspect repair -n data
        [ -d data/raft ]
        if [[ $name == segment* ]]; then # when the new log cannot be made, the old one stays
            : >data/raft.tmp
            run -1 tsm-inspect repair data
            rm data/raft.tmp
        fi
        run tsm-inspect repair data
        [ "$status" -eq $((left < 7 ? 5 : 0)) ]
        [[ $output == *"data/raft.bad"* ]]
        count=$(tsm-query -d data -b db -f csv --no-header 'SELECT count(f) FROM m')
        echo "$count of $left: $output"
        [ "${count#*,}" = "$left" ]
        tsm-inspect verify -q data
        start_daemon
        [ "$(write 'm f=8 8')" = 204 ]
        [[ $(query 'SELECT count(f) FROM m') == *",$((left + 1))]"* ]]
        kill_daemon
    done
}

@test "the example configuration has every option with its default" {
    keys=$(sed -n 's/^#\?\([a-z-]*\):.*/\1/p' "$root/share/tsm-raftd.yaml" | sort)
    options=$(tsm-raftd --help-options | cut -f 1 | grep -vx -e config -e help -e version | sort)
    diff <(echo "$keys") <(echo "$options")
    tsm-raftd --help | grep -oE -- '--[a-z-]+ .*\(default [^)]*\)' | while read -r name rest; do
        default=${rest##*(default }
        default=${default%%[ );]*}
        value=$(sed -n "s/^#\?${name#--}: *\"\{0,1\}\([^\"]*\)\"\{0,1\}\$/\1/p" "$root/share/tsm-raftd.yaml")
        echo "$name: $default: $value"
        case $name in
        --reserve | --meta-dir | --data-dir | --wal-dir) [ -z "$value" ] ;;
        *) [ "${value%s}" = "${default%s}" ] ;;
        esac
    done
    sed 's/127.0.0.1:8086/127.0.0.1:0/' "$root/share/tsm-raftd.yaml" >config.yaml
    : >log
    tsm-raftd -c config.yaml -d data 2>>log 3>&- &
    pid=$!
    wait_until ready_or_gone
    stop_daemon
}

@test "SIGHUP reads the configuration again; a fault in it changes nothing" {
    printf 'log-requests: false\nmemory: 64M\n' >config.yaml
    start_daemon -c config.yaml
    curl -sS "$url/ping?first"
    printf 'log-requests: true\nmemory: 65M\n' >config.yaml
    kill -HUP "$pid"
    wait_until grep -q "was read again" log
    grep -q -- "--memory has changed: that needs a restart" log
    curl -sS "$url/ping?second"
    wait_until grep -q "second" log
    run -1 grep -q "first" log
    printf 'log-requests: perhaps\n' >config.yaml
    kill -HUP "$pid"
    wait_until grep -q "as it was" log
    grep -q "config.yaml:1" log
    curl -sS "$url/ping?third"
    wait_until grep -q "third" log
    stop_daemon
}

@test "SIGHUP lets nobody in: an empty, cut or half written file changes nothing" {
    printf 'log-requests: true\nauth: true\nping-auth: true\nmetrics-auth: true\n' >config.yaml
    start_daemon -c config.yaml
    query "CREATE USER boss WITH PASSWORD 'b' WITH ALL PRIVILEGES"
    local n=0
    for text in '' '# nothing' 'log-requests: false' $'auth: true\nmetrics-auth: true' $'auth: true\nping-auth: true' $'auth: tru' \
        $'auth: true\nping-auth: true\nmetrics-auth: true\njobs: 2000' $'tsm-query:\n  quiet: true'; do
        n=$((n + 1))
        printf '%s' "$text" >config.yaml
        kill -HUP "$pid"
        wait_until eval "[ \$(grep -c 'going on with the configuration as it was' log) -eq $n ]"
        [[ $(query 'SHOW USERS') == *credentials* ]]
        [ "$(curl -s -o answer -w '%{http_code}' "$url/metrics")" = 401 ]
        [ "$(curl -s -o answer -w '%{http_code}' "$url/ping")" = 401 ]
    done
    rm config.yaml
    kill -HUP "$pid"
    wait_until eval "[ \$(grep -c 'going on with the configuration as it was' log) -eq $((n + 1)) ]"
    printf 'auth: true\nping-auth: true\nmetrics-auth: true\njobs: 3\n' >config.yaml
    kill -HUP "$pid"
    wait_until grep -q 'was read again; changed: --log-requests, --jobs' log
    stop_daemon
}

@test "a file that a disk has damaged is named in the log, also when nobody asks for it" {
    start_daemon --scrub-interval 1s
    query "CREATE DATABASE db"
    [ "$(write 'm f=1 1')" = 204 ]
    wait_until test -e data/raft/scrubbed
    stop_daemon
    tsm-inspect verify data
    file=$(find data/data -name '*.tsm')
    touch -r "$file" time
    printf '\377' | dd of="$file" bs=1 seek=12 conv=notrunc status=none
    touch -r time "$file"
    start_daemon --scrub-interval 1h # since the last round, which a restart does not forget
    sleep 2
    run -1 grep damage: log
    touch -d '2 hours ago' data/raft/scrubbed
    wait_until grep "damage: $file" log
    curl -s "$url/metrics" | grep -x 'tsmkit_scrub_damaged_total 1'
    stop_daemon
}

# bats test_tags=quick
@test "a certificate that was renewed is served without a restart or a signal" {
    local name
    make_certificate() {
        openssl req -x509 -newkey rsa:2048 -nodes -keyout key.pem -subj "/CN=$1" -days 2 -out certificate.pem 2>/dev/null
    }
    serves() {
        openssl s_client -connect "127.0.0.1:${url##*:}" </dev/null 2>/dev/null | grep -q "CN *= *$1"
    }
    make_certificate first
    start_daemon --tls-certificate certificate.pem --tls-key key.pem
    serves first
    make_certificate second
    wait_until serves second
    printf 'half' >key.pem
    wait_until grep -q 'going on with the certificate as it was' log
    serves second
    stop_daemon
}

@test "whoever starts the service is told when it is ready, and when it stops" {
    cat >listen.py <<'END'
import socket, sys
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
s.bind("notify")
s.settimeout(60)
for _ in range(2):
    print(s.recv(100).decode(), flush=True)
END
    python3 listen.py >told 3>&- &
    listener=$!
    wait_until test -S notify
    NOTIFY_SOCKET=$PWD/notify start_daemon
    stop_daemon
    wait "$listener"
    [ "$(tr '\n' ' ' <told)" = "READY=1 STOPPING=1 " ]
}

@test "a clean stop lets a request that runs end, and more signals do no harm" {
    start_daemon
    query 'CREATE DATABASE db' >answer
    for ((i = 0; i < 20; i++)); do
        write "m f=$i $((i + 1))" >>codes &
    done
    sleep 0.05
    kill -STOP "$pid" # so that the daemon cannot end before the second signal
    kill -TERM "$pid"
    kill -INT "$pid"
    kill -CONT "$pid"
    kill -TERM "$pid" || true
    end_of_daemon
    wait
    stored=$(tsm-query -d data -b db -f csv --no-header 'SELECT count(f) FROM m' | sed 's/.*,//')
    answered=$(grep -o 204 codes | wc -l)
    echo "stored $stored, answered $answered"
    [ "${stored:-0}" -ge "$answered" ]
}

# in_namespace FUNCTION: runs it where it may mount what nobody else sees.
in_namespace() {
    local how
    mkdir mnt
    for how in "unshare -m --propagation private" "unshare -rm --propagation private"; do
        if $how mount -t tmpfs none mnt 2>/dev/null; then
            export -f "${1?}" start_{daemon,logged} ready_or_gone {stop,end_of,kill}_daemon query write is_taken
            export select_all
            $how bash -euc "trap 'kill -9 \$pid 2>/dev/null || true' EXIT; $1; echo done" >out 2>&1 || true
            tail -30 out
            grep -qx "done" out
            return
        fi
    done
    skip "mounting is not allowed here"
}

fill_the_disk() {
    mount -t tmpfs -o size=96M none mnt
    ln -s mnt data
    start_daemon --memory 64M --reserve 8M
    query 'CREATE DATABASE db' >answer
    [ "$(write 'm f=1 1000')" = 204 ]
    # Others take it to below the reserve: writes are refused, queries go on, and a drop is possible.
    dd if=/dev/zero of=mnt/ballast bs=1M count=60 status=none || true
    free=$(($(stat -f -c '%a * %S / 1048576' mnt)))
    dd if=/dev/zero of=mnt/ballast2 bs=1M count=$((free - 4)) status=none || true
    sleep 0.3
    [ "$(write 'm f=2 2000')" = 503 ]
    grep -qi "reserve\|room" answer
    grep -q "writes are refused" log
    [[ $(query "$select_all") == *',1]'* ]]
    query 'CREATE DATABASE other; DROP DATABASE other' >answer
    if grep error answer; then
        exit 1
    fi
    # Nothing at all is left.
    dd if=/dev/zero of=mnt/ballast3 bs=64k status=none || true
    [ "$(write 'm f=3 3000')" = 503 ]
    # Room again: it goes on by itself.
    rm mnt/ballast*
    wait_until is_taken 'm f=4 4000'
    [[ $(query 'SELECT count(f) FROM m') == *',2]'* ]]
    kill_daemon
    start_daemon --memory 64M --reserve 8M
    [[ $(query 'SELECT count(f) FROM m') == *',2]'* ]]
    stop_daemon
    tsm-inspect verify -q data
}

# start_without_room HOW: a daemon that was ended by stop_daemon or kill_daemon starts again when the disk takes nothing more.
start_without_room() {
    mount -t tmpfs -o size=96M,nr_inodes=400 none mnt
    ln -sfn mnt data
    start_daemon --memory 64M --reserve 1M
    query 'CREATE DATABASE db' >answer
    [ "$(write 'm f=1 1000')" = 204 ]
    "$1"
    if [ "$2" = bytes ]; then
        dd if=/dev/zero of=mnt/ballast bs=4k status=none 2>/dev/null || true
        [ "$(stat -f -c %a mnt)" = 0 ]
    else
        mkdir mnt/ballast
        for ((k = 0; k < 400; k++)); do
            : 2>/dev/null >"mnt/ballast/$k" || break
        done
        [ "$(stat -f -c %d mnt)" = 0 ]
    fi
    start_daemon --memory 64M --reserve 1M
    [[ $(query "$select_all") == *',1]'* ]]
    if [ "$2" = bytes ]; then
        [ "$(write 'm f=2 2000')" = 503 ]
    fi
    rm -r mnt/ballast
    wait_until is_taken 'm f=3 3000'
    stop_daemon
    start_daemon --memory 64M --reserve 1M
    [[ $(query "$select_all") == *',1]'*',3]'* ]]
    stop_daemon
    umount mnt
}

start_without_room_each() {
    start_without_room stop_daemon bytes
    start_without_room kill_daemon bytes
    start_without_room stop_daemon inodes
    start_without_room kill_daemon inodes
}

@test "a start on a disk without a free byte, or without an inode: queries are answered, writes when there is room" {
    export -f start_without_room
    in_namespace start_without_room_each
}

@test "a full disk: writes are refused, nothing acknowledged is lost, and it goes on when there is room" {
    in_namespace fill_the_disk
}

@test "a log that cannot be written: the write fails, the daemon stays, and goes on when it can again" {
    start_daemon --flush-interval 0s
    query 'CREATE DATABASE db' >answer
    [ "$(write 'm f=0 1')" = 204 ]
    prlimit --pid "$pid" --fsize=16384:
    stored=1
    for ((i = 2; i <= 1000; i++)); do
        code=$(write "m f=$i,s=\"some text that is not that short, number $i\" $i")
        [ "$code" = 204 ] || break
        stored=$i
    done
    echo "stored $stored, then $code"
    [ "$code" = 504 ] # nobody can tell whether it is in the log
    grep -q "the log cannot be written: " answer
    [ "$stored" -gt 1 ]
    [ "$(write 'm f=5000 5000')" = 503 ]
    grep -q "writes are refused until it can" log
    [[ $(curl -sS "$url/health") == *"cannot be written"*fail* ]]
    [[ $(query 'SELECT count(f) FROM m') == *",$stored]"* ]]
    prlimit --pid "$pid" --fsize=unlimited:
    wait_until curl -sf "$url/health"
    grep -q "can be written again" log
    [ "$(write 'm f=1000 1000')" = 204 ]
    [[ $(curl -sS "$url/health") == *pass* ]]
    # What failed may have come to the disk, or not.
    live=$(query 'SELECT count(f) FROM m')
    [[ $live == *",$((stored + 1))]"* || $live == *",$((stored + 2))]"* ]]
    kill_daemon
    start_daemon
    [ "$live" = "$(query 'SELECT count(f) FROM m')" ]
    stop_daemon
}

files() {
    find data/data -name '*.tsm' | wc -l
}

more_files_than() {
    [ "$(files)" -gt "$1" ]
}

@test "a clock that is set back or ahead: flushes go on, and nothing young expires" {
    [ -z "${SANITIZER:-}" ] || skip "a sanitizer wants to be loaded first"
    cc -shared -fPIC -o clock.so "$root/tests/tools/clock.c" || skip "no compiler"
    export CLOCK_OFFSET=$PWD/offset
    local preload=$PWD/clock.so now year=31536000
    echo 0 >offset
    LD_PRELOAD=$preload start_daemon --flush-interval 1s --retention-interval 100ms
    query 'CREATE DATABASE db WITH DURATION 2h SHARD DURATION 1h' >answer
    now=$(date +%s)
    [ "$(write "m f=1 ${now}000000000")" = 204 ]
    wait_until more_files_than 0
    echo -3600 >offset
    [ "$(write "m f=2 ${now}000000001")" = 204 ]
    wait_until more_files_than 1
    echo $year >offset
    wait_until grep -q "the clock is 87[0-9hms.]* ahead" log
    sleep 0.5
    [[ $(query 'SELECT count(f) FROM m') == *',2]'* ]]
    # The next start finds it ahead as well, and so does tsm-compact.
    stop_daemon
    LD_PRELOAD=$preload start_daemon --retention-interval 100ms
    wait_until grep -q "ahead of the time that has passed" log
    sleep 0.5
    [[ $(query 'SELECT count(f) FROM m') == *',2]'* ]]
    LD_PRELOAD=$preload tsm-compact -d data 2>said
    grep "ahead of the time that has passed" said
    [[ $(query 'SELECT count(f) FROM m') == *',2]'* ]]
    stop_daemon
    # What is really old does expire.
    echo 0 >offset
    LD_PRELOAD=$preload start_daemon --retention-interval 100ms
    query 'ALTER RETENTION POLICY autogen ON db DURATION 0s' >answer
    [ "$(write "m f=3 1")" = 204 ]
    query 'ALTER RETENTION POLICY autogen ON db DURATION 2h' >answer
    wait_until grep -q "has expired and was removed" log
    [[ $(query 'SELECT count(f) FROM m') == *',2]'* ]]
    stop_daemon
}

@test "a start with a thousand shards" {
    start_daemon
    query 'CREATE DATABASE db WITH SHARD DURATION 1h' >answer
    for ((i = 0; i < 1000; i++)); do
        echo "m,t=a f=$i $((1500000000 + i * 3600))"
    done >lines
    [ "$(curl -sS -o answer -w '%{http_code}' "$url/write?db=db&precision=s" --data-binary @lines)" = 204 ]
    stop_daemon
    [ "$(find data/data/db -name '*.tsm' | wc -l)" -eq 1000 ]
    start_daemon
    grep -oE 'after [0-9.]+ s' log
    [[ $(query 'SELECT count(f) FROM m') == *',1000]'* ]]
    stop_daemon
}

@test "the log has one line for each message and request, and no passwords" {
    start_daemon --log-requests --log-queries-after 1ns
    secret=Tell-nobody
    curl -sS "$url/query?u=me&p=$secret&P=$secret&db=x%0Aforged" --data-urlencode "q=CREATE USER u WITH PASSWORD'$secret 1'"
    curl -sS -G "$url/query" --data-urlencode "q=SHOW DATABASES; SET PASSWORD FOR u='$secret'"
    curl -sS -G "$url/query" --data-urlencode "q=CREATE USER v WITH PASSWORD \$p" --data-urlencode "params={\"p\":\"$secret\"}"
    curl -sS -G "$url/query" --data-urlencode "q=CREATE USR v WITH PASWORD '$secret'"
    curl -sS "$url/write?p=$secret&db=no" --data-binary 'm v=1' -e "http://x/query?u=me&p=$secret" -A $'agent\e[2J'
    curl -sS "$url/ping?P=$secret" -H $'X-Forwarded-For: 1.2.3.4\e]0;title\a' -H $'X-Request-Id: \xc2\x9b2J'
    curl -sS "$url/query?async=true" --data-urlencode "q=DROP RETENTION POLICY \"a
forged\" ON x"
    [[ $(query 'SHOW USERS') == *'["u",false],["v",false]'* ]]
    stop_daemon
    cat log
    [ "$(grep -c '\[httpd\]' log)" -eq 8 ]
    [ "$(grep -vc '^20[^ ]* tsm-raftd: ' log)" -eq 0 ]
    run -1 grep -a "$secret" log
    run -1 grep -aP '[\x00-\x08\x0a-\x1f\x7f]|\xc2[\x80-\x9f]' log
}

@test "clients that connect and say nothing leave descriptors to files and to others" {
    ulimit -n 256
    start_daemon --flush-interval 1s
    grep -q "at most [0-9]* connections at a time" log
    query 'CREATE DATABASE db' >answer
    python3 - "${url##*:}" 3>&- <<'END' &
import socket, sys, time
held = []
for _ in range(240):
    held.append(socket.create_connection(("127.0.0.1", int(sys.argv[1]))))
print("held", file=open("held", "w"))
time.sleep(60)
END
    idle=$!
    wait_until test -s held
    for ((week = 0; week < 12; week++)); do
        [ "$(write "m f=1 $((week * 604800000000000 + 5))")" = 204 ]
    done
    sleep 1.5
    [ "$(write 'm f=2 7')" = 204 ]
    [[ $(curl -sS --unix-socket data/raftd.sock http://x/health) == *pass* ]]
    kill "$idle"
    [[ $(query 'SELECT count(f) FROM m') == *',13]'* ]]
    stop_daemon
}
