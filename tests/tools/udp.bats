#!/usr/bin/env bats
# tests/tools/udp.bats: the UDP and Graphite listeners of tsm-raftd.
# shellcheck disable=SC2030,SC2031,SC2034,SC2154 # variables are shared with tests/lib

bats_require_minimum_version 1.5.0
load ../lib/cluster

setup() {
    enter_test 5
    one=${ports[3]} two=${ports[4]}
    A=127.0.0.1:$one B=127.0.0.1:$two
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
    tsm-query -H "$(url 0)" -f line "$1"
}

# metric NAME ADDRESS
metric() {
    curl -fsS "$(url 0)/metrics" |
        sed -n "s/^tsmkit_udp_$1_total{bind=\"$2\"} //p"
}

# is NAME ADDRESS VALUE
is() {
    [ "$(metric "$1" "$2")" = "$3" ]
}

# The second listener has another database, policy and precision.
check_two() {
    tsm-query -H "$(url 0)" \
        'CREATE DATABASE e; CREATE RETENTION POLICY long ON e DURATION INF REPLICATION 1'
    send "$one" 'm v=1 1'
    send "$two" 'm v=2 2'
    wait_until is points_written "$A" 1
    wait_until is points_written "$B" 1
    [ "$(lines 'SELECT * FROM d.autogen.m')" = 'm v=1 1' ]
    [ "$(lines 'SELECT * FROM e.long.m')" = 'm v=2 2000000000' ]
}

@test "seconds are rejected unless the precision is named" {
    start_node 0 --udp-bind "$A,$B" --udp-database d,e --udp-precision ,ns
    now=$(date +%s)
    send "$one" "m v=1 $now"$'\nm v=2 2'
    send "$two" "m v=1 $now"
    wait_until is points_written "$A" 1
    wait_until is points_written "$B" 1
    is points_rejected "$A" 1
    wait_until grep -q -- '--udp-precision s,' log0
    [ "$(lines 'SELECT * FROM d.autogen.m')" = 'm v=2 2' ]
    [ "$(lines 'SELECT * FROM e.autogen.m')" = "m v=1 $now" ]
}

@test "several listeners by arguments" {
    start_node 0 --udp-bind "$A" --udp-database d --udp-retention-policy '' --udp-precision n \
        --udp-bind "$B" --udp-database e --udp-retention-policy long --udp-precision s
    check_two
}

@test "several listeners by the configuration" {
    printf '%s\n' "udp-bind: ['$A', '$B']" 'udp-database: [d, e]' \
        'udp-retention-policy: ["", long]' 'udp-precision: [ns, s]' >conf.yaml
    start_node 0 -c conf.yaml
    check_two
}

@test "several listeners by the environment" {
    TSM_RAFTD_UDP_BIND=$A,$B TSM_RAFTD_UDP_DATABASE=d,e TSM_RAFTD_UDP_RETENTION_POLICY=,long \
        TSM_RAFTD_UDP_PRECISION=ns,s start_node 0
    check_two
}

@test "one listener takes the last name as it is; a stop writes what has come" {
    start_node 0 --udp-bind "$A" --udp-database x --udp-database a,b
    send "$one" 'm v=1 1'
    stop 0
    [ "$(tsm-query -d node0 -b a,b -f line 'SELECT * FROM m')" = 'm v=1 1' ]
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
    start_node 0 --udp-bind "$A" --udp-bind "$B" --udp-retention-policy ,missing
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
    stop 0
    grep -F "udp: unable to parse 'm s=\"open'" log0
    grep -F "points rejected at $A so far: 4" log0
    grep -F "udp: retention policy not found: missing; points lost at $B so far: 1" log0
}

@test "what the kernel drops is counted" {
    start_node 0 --udp-bind "$A"
    kill -STOP "${pids[0]}"
    python3 -c '
import socket, sys
sender = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
for _ in range(500):
    sender.sendto(b"#" * 60000, ("127.0.0.1", int(sys.argv[1])))' "$one"
    kill -CONT "${pids[0]}"
    all_counted() { [ $(($(metric datagrams "$A") + $(metric datagrams_dropped "$A"))) = 500 ]; }
    wait_until all_counted
    wait_until grep -F "datagrams dropped at $A" log0
}

@test "points wait while the group has no majority" {
    spawn_member 0 --udp-bind "$A"
    for n in 1 2; do spawn_member $n --join "$(raft 0)"; done
    formed
    send "$one" 'm v=1 1'
    wait_until is points_written "$A" 1
    crash 1 2
    wait_until gives 503 0 'write?db=udp' -d 'x v=1'
    send "$one" 'm v=2 2' 'wrong'
    wait_until is points_rejected "$A" 1 # the first try has begun
    gives 503 0 'write?db=udp' -d 'x v=1'
    spawn_member 1
    wait_until is points_written "$A" 2
    is points_failed "$A" 0
    is points_rejected "$A" 1
}

# Group 1 listens and has udp.up. Group 2 has udp.down. Each has a half of udp.split.
two_groups() {
    start_node 0 --udp-bind "$A" --map "$(url 0)" "$@"
    start_node 1 --map "$(url 0)"
    ready 1 0 --groups 2
    lines 'CREATE DATABASE udp'
    cluster place udp.down 2
    cluster place udp.up 1
    cluster place udp.split --by h
    send "$one" 'down v=0 0' 'up v=0 0' 'split,h='{1..20}' v=0 0'
    wait_until is points_written "$A" 22
}

# own QUERY: the number of rows that group 1 has.
own() {
    curl -fsS "$(url 0)/query?local=true" --data-urlencode "q=$1" |
        jq '[.results[0].series[]?.values[]] | length'
}

@test "a group that is down or hangs holds up only its own points, which keep their order" {
    two_groups
    half=$(own 'SELECT * FROM udp..split')
    ((half > 0 && half < 20))
    kill -STOP "${pids[1]}"
    for v in 1 2 3; do
        send "$one" "down v=$v 1"$'\n'"up v=$v 1" 'split,h='{1..20}" v=$v 1"
        wait_until is points_written "$A" $((22 + v * (1 + half)))
        [ "$v" != 1 ] || crash 1
    done
    start_node 1 --map "$(url 0)"
    wait_until is points_written "$A" 88
    is points_failed "$A" 0
    [ "$(lines 'SELECT v FROM udp..down, udp..split, udp..up WHERE time = 1' | grep -c v=3)" = 22 ]
}

@test "points for a group that is down take bounded room, and all that are lost are counted" {
    two_groups
    stop 1
    # 10 MB, in steps that fit the smallest buffer of a kernel.
    python3 -c '
import re, socket, sys, urllib.request
sender = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
for sent in range(23, 203):
    sender.sendto(b"down s=\"%060000d\"" % 0, ("127.0.0.1", int(sys.argv[1])))
    for _ in range(10000):
        text = urllib.request.urlopen(sys.argv[2]).read().decode()
        if re.search(f"udp_datagrams_total.* {sent}\n", text):
            break' "$one" "$(url 0)/metrics"
    send "$one" 'up v=1 1'
    wait_until is points_written "$A" 23
    wait_until grep -F 'udp: too many points wait for a group' log0
    stop 0
    grep -F "points lost at $A so far: 180" log0
}

@test "_internal gets the figures of a group that is up while another is down" {
    two_groups --monitor-interval 1s
    wait_until cluster --dry-run move _internal.httpd 2
    retry cluster move _internal.httpd 2
    wait_until cluster --dry-run move _internal.runtime 1
    retry cluster move _internal.runtime 1
    stop 1
    since=$(date +%s%N)
    goes_on() { (($(own "SELECT * FROM _internal..runtime WHERE time > $since") > 1)); }
    wait_until goes_on
    wait_until grep '_internal: .* points lost' log0
}

# ---- Graphite; interop/graphite.test has the templates ----

# counts NAME VALUE [PROTOCOL]: of the Graphite listener at $B.
counts() {
    curl -fsS "$(url 0)/metrics" |
        grep -Fx "tsmkit_graphite_$1{bind=\"$B\",protocol=\"${3:-tcp}\"} $2"
}

# stream: the input goes to $B on one connection.
stream() {
    cat >"/dev/tcp/127.0.0.1/$two"
}

@test "Graphite: a bad line costs only itself, and each line without a time has its own" {
    start_node 0 --graphite-bind "$B,$B" --graphite-protocol tcp,udp --graphite-retention-policy p,q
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
    stop 0
    grep -F 'graphite udp: "wrong": a line is PATH VALUE [SECONDS]' log0
    grep "graphite tcp: .*points rejected at $B so far: 5" log0
}

@test "Graphite: connections beyond the limit wait, and a stop stores what they have sent" {
    start_node 0 --graphite-bind "$B" --graphite-max-connections 1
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
    stop 0
    exec {next}>&-
    [ "$(tsm-query -d node0 -b graphite -f line 'SELECT sum(value) FROM m')" = 'm sum=100015 0' ]
    grep -F 'the limit of 1 connections is reached' log0
}

@test "Graphite: TCP loses nothing while a group is down" {
    two_groups --graphite-bind "$B" --graphite-database udp --graphite-template measurement.t
    stop 1
    stream <<<'down 1 0'
    for v in 1 2 3; do # a round of the writer each, after which the group counts as stuck
        stream <<<"up 1 $v"
        wait_until counts points_written_total "$v"
    done
    { seq -f "down.$(printf %01000d 0) 1 %g" 40000 | stream && : >sent; } 3>&- &
    pids[9]=$!
    send "$one" 'up v=1 1'
    wait_until is points_written "$A" 23
    [ ! -e sent ]
    start_node 1 --map "$(url 0)"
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
