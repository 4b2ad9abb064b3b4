#!/usr/bin/env bats
# tests/tools/udp.bats: the UDP and Graphite listeners of tsm-raftd.
# shellcheck disable=SC2030,SC2031 # each test has its own variables

bats_require_minimum_version 1.5.0
load ../lib/testbed

setup() {
    enter_test
    read -r http one two raft0 raft1 raft2 < <(free_ports 6)
    A=127.0.0.1:$one B=127.0.0.1:$two
    daemons=()
}

teardown() {
    local pid
    for pid in "${daemons[@]}"; do
        kill -KILL "$pid" 2>/dev/null || :
        wait "$pid" || :
    done
    cat log 2>/dev/null || :
}

start() {
    tsm-raftd -d data --bind "127.0.0.1:$http" --backup-bind none "$@" 2>>log 3>&- &
    daemons+=($!)
    wait_until curl -fsS "http://127.0.0.1:$http/ping"
}

stop() {
    kill "${daemons[-1]}"
    wait "${daemons[-1]}"
    unset 'daemons[-1]'
}

# send PORT DATAGRAM…
send() {
    python3 -c '
import socket, sys
sender = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
for text in sys.argv[2:]:
    sender.sendto(text.encode(), ("127.0.0.1", int(sys.argv[1])))' "$@"
}

lines() {
    tsm-query -H "http://127.0.0.1:$http" -f line "$1"
}

# metric NAME ADDRESS
metric() {
    curl -fsS "http://127.0.0.1:$http/metrics" |
        sed -n "s/^tsmkit_udp_$1_total{bind=\"$2\"} //p"
}

# is NAME ADDRESS VALUE
is() {
    [ "$(metric "$1" "$2")" = "$3" ]
}

# The second listener has another database, policy and precision.
check_two() {
    tsm-query -H "http://127.0.0.1:$http" \
        'CREATE DATABASE e; CREATE RETENTION POLICY long ON e DURATION INF REPLICATION 1'
    send "$one" 'm v=1 1'
    send "$two" 'm v=2 2'
    wait_until is points_written "$A" 1
    wait_until is points_written "$B" 1
    [ "$(lines 'SELECT * FROM d.autogen.m')" = 'm v=1 1' ]
    [ "$(lines 'SELECT * FROM e.long.m')" = 'm v=2 2000000000' ]
}

@test "several listeners by arguments" {
    start --udp-bind "$A" --udp-database d --udp-retention-policy '' --udp-precision n \
        --udp-bind "$B" --udp-database e --udp-retention-policy long --udp-precision s
    check_two
}

@test "several listeners by the configuration" {
    printf '%s\n' "udp-bind: ['$A', '$B']" 'udp-database: [d, e]' \
        'udp-retention-policy: ["", long]' 'udp-precision: [ns, s]' >conf.yaml
    start -c conf.yaml
    check_two
}

@test "several listeners by the environment" {
    TSM_RAFTD_UDP_BIND=$A,$B TSM_RAFTD_UDP_DATABASE=d,e TSM_RAFTD_UDP_RETENTION_POLICY=,long \
        TSM_RAFTD_UDP_PRECISION=ns,s start
    check_two
}

@test "one listener takes the last name as it is; a stop writes what has come" {
    start --udp-bind "$A" --udp-database x --udp-database a,b
    send "$one" 'm v=1 1'
    stop
    [ "$(tsm-query -d data -b a,b -f line 'SELECT * FROM m')" = 'm v=1 1' ]
}

@test "options that do not match, and a port that is taken, end the start" {
    refused() { timeout 20 tsm-raftd -d data --bind none --backup-bind none --udp-bind "$A" "$@"; }
    run -2 refused --udp-bind "$B" --udp-database a,b,c
    [[ $output == *'--udp-database: give one value, or one for each of the 2 addresses'* ]]
    run -2 refused --udp-precision d
    [[ $output == *"'d' is not one of"* ]]
    run -2 refused --udp-bind nowhere
    [[ $output == *"'nowhere' is not an address"* ]]
    run -1 refused --udp-bind "$A"
    [[ $output == *"udp $A: Address already in use"* ]]
}

@test "each datagram has the time of its arrival, and a bad one costs only itself" {
    start --udp-bind "$A" --udp-bind "$B" --udp-retention-policy ,missing
    before=$(date +%s%N)
    send "$one" 'm s="open' 'm v='{1..50} 'm s="x"' "m\\" '' 'm v='{51..100} 'm,t v=1' 'm v="text"'
    after=$(date +%s%N)
    wait_until is points_written "$A" 101
    range="time >= $before AND time <= $after"
    diff <(lines "SELECT v FROM udp..m WHERE $range" | cut -d ' ' -f 2) <(printf 'v=%s\n' {1..100})
    is datagrams "$A" 106
    wait_until is points_rejected "$A" 4
    send "$two" 'm v=1'
    wait_until is points_failed "$B" 1
    stop
    grep -F "udp: unable to parse 'm s=\"open'" log
    grep -F "points rejected at $A so far: 4" log
    grep -F "udp: retention policy not found: missing; points lost at $B so far: 1" log
}

@test "what the kernel drops is counted" {
    start --udp-bind "$A"
    kill -STOP "${daemons[0]}"
    python3 -c '
import socket, sys
sender = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
for _ in range(500):
    sender.sendto(b"#" * 60000, ("127.0.0.1", int(sys.argv[1])))' "$one"
    kill -CONT "${daemons[0]}"
    all_counted() { [ $(($(metric datagrams "$A") + $(metric datagrams_dropped "$A"))) = 500 ]; }
    wait_until all_counted
    wait_until grep -F "datagrams dropped at $A" log
}

@test "points wait while the group has no majority" {
    head -c 32 /dev/urandom | base64 >key
    addresses=("127.0.0.1:$raft0" "127.0.0.1:$raft1" "127.0.0.1:$raft2")
    group=(--cluster-key key --bootstrap-expect 3 "${addresses[@]/#/--join=}")
    member() {
        tsm-raftd -d "member$1" --bind none --backup-bind none --raft-address "${addresses[$1]}" \
            "${group[@]}" 2>>log 3>&- &
        daemons+=($!)
    }
    all_vote() {
        curl -fsS "http://127.0.0.1:$http/cluster/status" | grep -o '"voter"' | grep -c . | grep 3
    }
    refuses() { acknowledged "$(curl -s -o body -w '%{http_code}' -d 'x v=1' "$1")" 503; }
    start --udp-bind "$A" --raft-address "${addresses[0]}" "${group[@]}"
    member 1
    member 2
    wait_until all_vote
    send "$one" 'm v=1 1'
    wait_until is points_written "$A" 1
    kill -KILL "${daemons[@]:1}"
    write="http://127.0.0.1:$http/write?db=udp"
    wait_until refuses "$write"
    send "$one" 'm v=2 2' 'wrong'
    wait_until is points_rejected "$A" 1 # the first try has begun
    refuses "$write"
    member 1
    wait_until is points_written "$A" 2
    is points_failed "$A" 0
    is points_rejected "$A" 1
}

cluster() {
    tsm-cluster -H "http://127.0.0.1:$http" "$@"
}

second() {
    tsm-raftd -d second --bind "127.0.0.1:$raft0" --backup-bind none \
        --map "http://127.0.0.1:$http" 2>>log 3>&- &
    daemons+=($!)
}

# Group 1 listens and has udp.up. Group 2 has udp.down. Each has a half of udp.split.
two_groups() {
    start --udp-bind "$A" --map "http://127.0.0.1:$http" "$@"
    second
    ready -d second --groups 2
    ready -d data
    lines 'CREATE DATABASE udp'
    cluster place udp.down 2
    cluster place udp.up 1
    cluster place udp.split --by h
    send "$one" 'down v=0 0' 'up v=0 0' 'split,h='{1..20}' v=0 0'
    wait_until is points_written "$A" 22
}

# own QUERY: the number of rows that group 1 has.
own() {
    curl -fsS "http://127.0.0.1:$http/query?local=true" --data-urlencode "q=$1" |
        jq '[.results[0].series[]?.values[]] | length'
}

@test "a group that is down or hangs holds up only its own points, which keep their order" {
    two_groups
    half=$(own 'SELECT * FROM udp..split')
    ((half > 0 && half < 20))
    kill -STOP "${daemons[1]}"
    for v in 1 2 3; do
        send "$one" "down v=$v 1"$'\n'"up v=$v 1" 'split,h='{1..20}" v=$v 1"
        wait_until is points_written "$A" $((22 + v * (1 + half)))
        [ "$v" != 1 ] || kill -KILL "${daemons[1]}"
    done
    second
    wait_until is points_written "$A" 88
    is points_failed "$A" 0
    [ "$(lines 'SELECT v FROM udp..down, udp..split, udp..up WHERE time = 1' | grep -c v=3)" = 22 ]
}

@test "points for a group that is down take bounded room, and all that are lost are counted" {
    two_groups
    stop
    # 10 MB, in steps that fit the smallest buffer of a kernel.
    python3 -c '
import re, socket, sys, urllib.request
sender = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
for sent in range(23, 203):
    sender.sendto(b"down s=\"%060000d\"" % 0, ("127.0.0.1", int(sys.argv[1])))
    for _ in range(10000):
        text = urllib.request.urlopen(sys.argv[2]).read().decode()
        if re.search(f"udp_datagrams_total.* {sent}\n", text):
            break' "$one" "http://127.0.0.1:$http/metrics"
    send "$one" 'up v=1 1'
    wait_until is points_written "$A" 23
    wait_until grep -F 'udp: too many points wait for a group' log
    stop
    grep -F "points lost at $A so far: 180" log
}

@test "_internal gets the figures of a group that is up while another is down" {
    two_groups --monitor-interval 1s
    wait_until cluster --dry-run move _internal.httpd 2
    retry cluster move _internal.httpd 2
    wait_until cluster --dry-run move _internal.runtime 1
    retry cluster move _internal.runtime 1
    stop
    since=$(date +%s%N)
    goes_on() { (($(own "SELECT * FROM _internal..runtime WHERE time > $since") > 1)); }
    wait_until goes_on
    wait_until grep '_internal: .* points lost' log
}

# ---- Graphite; interop/graphite.test has the templates ----

# counts NAME VALUE [PROTOCOL]: of the Graphite listener at $B.
counts() {
    curl -fsS "http://127.0.0.1:$http/metrics" |
        grep -Fx "tsmkit_graphite_$1{bind=\"$B\",protocol=\"${3:-tcp}\"} $2"
}

# stream: the input goes to $B on one connection.
stream() {
    cat >"/dev/tcp/127.0.0.1/$two"
}

@test "Graphite: a bad line costs only itself, and each line without a time has its own" {
    start --graphite-bind "$B,$B" --graphite-protocol tcp,udp --graphite-retention-policy p,q
    before=$(date +%s%N)
    send "$two" $'m 1\nm 2 -1\nwrong\nm 3'
    {
        printf 'm %0200000d\nm %065535d\nm %065534d\n' 8 9 1
        printf '%s\n' 'm 2 -1' '' 'm nan' '#m 1' 'm\ 1' 'm '{3..50}
        printf 'm 51 17'
    } | stream
    wait_until counts points_written_total 50
    wait_until counts points_written_total 3 udp
    wait_until counts points_rejected_total 5
    counts points_rejected_total 1 udp
    counts points_nan_total 1
    range="time >= $before AND time <= now()"
    diff <(lines "SELECT * FROM graphite.p.m WHERE $range" | cut -d ' ' -f 2) <(seq -f value=%g 50)
    [ "$(lines "SELECT * FROM graphite.q.m WHERE $range" | wc -l)" = 3 ]
    stop
    grep -F 'graphite udp: "wrong": a line is PATH VALUE [SECONDS]' log
    grep "graphite tcp: .*points rejected at $B so far: 5" log
}

@test "Graphite: connections beyond the limit wait, and a stop stores what they have sent" {
    start --graphite-bind "$B" --graphite-max-connections 1
    exec {first}>"/dev/tcp/127.0.0.1/$two" {next}>"/dev/tcp/127.0.0.1/$two"
    printf 'm 1' >&"$first"
    echo 'm 2 2' >&"$next"
    wait_until counts connection_waits_total 1
    counts connections 1
    echo '0 1' >&"$first"
    wait_until counts points_written_total 1
    exec {first}>&-
    wait_until counts points_written_total 2
    stream <<<'m 3 3'
    seq -f 'm 1 %g' 4 100003 >&"$next"
    stop
    exec {next}>&-
    [ "$(tsm-query -d data -b graphite -f line 'SELECT sum(value) FROM m')" = 'm sum=100015 0' ]
    grep -F 'the limit of 1 connections is reached' log
}

@test "Graphite: TCP loses nothing while a group is down" {
    two_groups --graphite-bind "$B" --graphite-database udp --graphite-template measurement.t
    stop
    stream <<<'down 1 0'
    for v in 1 2 3; do # a round of the writer each, after which the group counts as stuck
        stream <<<"up 1 $v"
        wait_until counts points_written_total "$v"
    done
    { seq -f "down.$(printf %01000d 0) 1 %g" 40000 | stream && : >sent; } 3>&- &
    daemons+=($!)
    send "$one" 'up v=1 1'
    wait_until is points_written "$A" 23
    [ ! -e sent ]
    second
    wait_until counts points_written_total 40004
    counts points_failed_total 0
    [ "$(lines 'SELECT count(value) FROM udp..down')" = 'down count=40001i 0' ]
}

@test "Graphite: wrong options end the start" {
    while IFS='|' read -r option value cause; do
        run -2 timeout 20 tsm-raftd -d data --bind none --backup-bind none --graphite-bind "$B" \
            --graphite-template 'a measurement' "--graphite-$option" "$value"
        [[ $output == *"--graphite-$option: "*"$cause"* ]]
    done <<'END'
protocol|http|is not one of
tag|a=b=c|NAME=VALUE
template|b measurement t=|NAME=VALUE
template|host.field|no measurement
template|b* measurement|a name or *
template|b..c measurement|a name or *
template|a .measurement|has this filter
template|b measurement t=1 u=2|[FILTER] PATTERN [TAGS]
template|[2] measurement|the listeners are 1 to 1
END
    [ ! -e data ]
}
