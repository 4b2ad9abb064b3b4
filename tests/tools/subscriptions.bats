#!/usr/bin/env bats
# tests/tools/subscriptions.bats: what subscribers get when they or the nodes fail, and what logs
# show of their passwords.
# shellcheck disable=SC2154,SC2030,SC2031 # nodes.bash sets them; each test has its own
bats_require_minimum_version 1.5.0
load nodes

# sink N: a destination at port number N, with the files of subscriber.py under the name sN.
sink() {
    python3 "$root/tests/tools/subscriber.py" "${ports[$1]}" "s$1" 3>&- &
    pids[$1]=$!
    wait_until test -e "s$1"
}

# subscribe MODE N…
subscribe() {
    local n urls=
    for n in "${@:2}"; do
        urls+="${urls:+, }'$(url "$n")'"
    done
    must 0 "CREATE SUBSCRIPTION s ON x.autogen DESTINATIONS $1 $urls"
}

# alone OPTION…
alone() {
    start_node 0 "$@"
    must 0 'CREATE DATABASE x'
}

# send N VALUE…: a write for each.
send() {
    local v
    for v in "${@:2}"; do
        put 204 "$1" '' "m v=$v $v"
    done
}

# got N VALUE…: exactly these, in this order.
got() {
    [ "$(sed 's/.* v=//; s/ .*//' "s$1" | xargs)" = "${*:2}" ]
}

# metric N NAME: the values of its series.
metric() {
    curl -s "$(url "$1")/metrics" | awk -v name="tsmkit_subscriber_$2{" \
        'index($0, name) == 1 {print $NF}' | xargs
}

metric_is() {
    [ "$(metric "$1" "$2")" = "${*:3}" ]
}

# settled N…: the logs of these nodes say that the subscribers have everything.
settled() {
    local n
    for n; do
        wait_until metric_is "$n" queue_bytes 0
        wait_until metric_is "$n" unlogged_queues 0
    done
}

@test "ANY takes turns, and passes over a destination that is dead, refuses or hangs" {
    alone
    sink 1
    sink 2
    subscribe ANY 1 2
    for v in 1 2 3 4; do
        send 0 $v
        wait_until metric_is 0 queue_bytes 0
    done
    got 1 1 3
    got 2 2 4
    echo 500 >s1.does
    send 0 5 6
    wait_until eval 'got 2 2 4 5 6 || got 2 2 4 6 5'
    : >s2
    must 0 'DROP SUBSCRIPTION s ON x.autogen'
    stop 0
    start_node 0 --subscriber-timeout 3s
    echo hang >s1.does
    : >s1.requests
    subscribe ANY 1 3 2
    send 0 7
    wait_until test -s s1.requests
    send 0 8
    wait_until got 2 8 7
    send 0 9
    wait_until got 2 8 7 9
    [ "$(wc -l <s1.requests)" = 1 ]
    metric_is 0 up 0 0 1
    metric_is 0 lost_points_total 0
    grep "subscription to $(url 3): s on x.autogen: .*trying the next destination" log0
}

@test "ANY loses a write that all refuse, and does not repeat a partial write" {
    alone
    sink 1
    sink 2
    subscribe ANY 1 2
    echo 404 | tee s1.does >s2.does
    put 204 0 '' 'm v=1 1' 'm v=2 2'
    wait_until metric_is 0 lost_points_total 2
    metric_is 0 failures_total 1 1
    grep 'status 404.*1 write lost so far, with 2 points' log0
    echo 400 | tee s1.does >s2.does
    send 0 3
    wait_until metric_is 0 lost_writes_total 2
    [ "$(cat s?.requests | wc -l)" = 3 ]
}

@test "ALL: a destination that hangs or is busy holds up nobody, and gets its writes later" {
    alone --subscriber-timeout 1s
    sink 1
    sink 2
    sink 3
    echo hang >s1.does
    echo 503 >s2.does
    subscribe ALL 1 2 3
    send 0 1 2 3
    wait_until got 3 1 2 3
    wait_until metric_is 0 up 0 0 1
    rm s?.does
    wait_until got 1 1 2 3
    wait_until got 2 1 2 3
    wait_until metric_is 0 points_total 3 3 3
}

@test "writes that have waited share a request, and a refused one costs no other" {
    alone
    subscribe ALL 1
    send 0 {1..20}
    sink 1
    wait_until got 1 {1..20}
    [ "$(wc -l <s1.requests)" = 1 ]
    for refused in 400 413; do
        : >s1
        echo 503 >s1.does
        send 0 1 $refused 2
        rm s1.does
        wait_until got 1 1 2
    done
    wait_until metric_is 0 points_total 24
    metric_is 0 lost_writes_total 2
}

# overfill N: 120 points in 10 writes, which are more than a snapshot or a queue of 4 MiB keeps.
overfill() {
    for _ in {1..12}; do
        echo "m s=\"$(head -c 45000 /dev/urandom | base64 -w 0)\""
    done >large
    for _ in {1..10}; do
        gives 204 "$1" 'write?db=x' --data-binary @large
    done
}

# accounted N SINK: the sink has the points of overfill, but those that node N counts as lost.
accounted() {
    [ $(($(metric "$1" lost_points_total) + $(wc -l <"s$2"))) = 120 ]
}

@test "a full queue loses writes, and log and metrics count them all" {
    alone
    subscribe ALL 1
    overfill 0
    grep 'its queue is full; 1 write lost' log0
    [ "$(metric 0 lost_points_total)" -ge 48 ]
    [ "$(metric 0 queue_bytes)" -le $((4 << 20)) ]
    sink 1
    wait_until accounted 0 1
}

@test "rejected points are not sent, at once or by a replay" {
    alone
    must 0 'ALTER RETENTION POLICY autogen ON x DURATION 7d'
    sink 1
    subscribe ALL 1 2
    put 400 0 '' "m v=1 $now" "n v=2 $now" "m,t=a v=\"text\" $now" 'm v=9 9' "m,t=b v=3 $now" \
        "n v=true $now" "m,t=a v=4 $now"
    put 400 0 '' "m v=false $now"
    put 204 0 '' "m v=5 $now"
    wait_until got 1 1 2 3 4 5
    wait_until metric_is 0 points_total 5 0
    crash 0
    sink 2
    start_node 0
    wait_until got 2 1 2 3 4 5
}

# bats test_tags=quick
@test "after a kill or a stop each destination gets what it lacks, and nothing older" {
    alone
    send 0 1
    sink 1
    subscribe ALL 1 2
    send 0 2
    wait_until got 1 2
    stop 0
    start_node 0
    send 0 3
    wait_until got 1 2 3
    sink 2
    wait_until got 2 2 3
    stop 0
    echo 503 | tee s1.does >s2.does
    start_node 0
    send 0 4
    must 0 'DROP SUBSCRIPTION s ON x.autogen'
    subscribe ALL 1 2
    send 0 5
    crash 0
    rm s?.does
    tsm-raftd -d node0 --flush
    got 1 2 3
    start_node 0
    wait_until got 1 2 3 5
    wait_until got 2 2 3 5
    settled 0
    crash 0
    start_node 0
    send 0 6
    wait_until got 1 2 3 5 6
    wait_until got 2 2 3 5 6
    metric_is 0 lost_writes_total 0
}

@test "what a snapshot cannot keep is a gap, which is logged and counted" {
    # shellcheck disable=SC2034 # for spawn_node
    node_options=(--memory 256M)
    alone
    subscribe ALL 1
    overfill 0
    metric_is 0 lost_points_total 0
    stop 0
    start_node 0
    grep 's on x.autogen: a gap.* writes lost' log0
    sink 1
    wait_until accounted 0 1
    [ -s s1 ]
}

@test "the next leader goes on where a killed one was, and counts what it could not keep" {
    start_group --election-timeout 3s
    must 0 'CREATE DATABASE x'
    sink 3
    subscribe ALL 3
    for n in 0 1 2; do send $n $n; done
    wait_until got 3 0 1 2
    settled 0 1 2
    echo 503 >s3.does
    lead=$(leader) other=$(((lead + 1) % 3))
    send "$lead" 3
    send $other 4
    crash "$lead"
    rm s3.does
    wait_until got 3 0 1 2 3 4
    spawn_member "$lead" --election-timeout 3s
    formed
    send "$lead" 5
    wait_until got 3 0 1 2 3 4 5
    settled 0 1 2

    : >s3
    echo 503 >s3.does
    lead=$(leader) other=$(((lead + 1) % 3))
    overfill "$lead"
    metric_is $other lost_points_total 0
    stop "$lead"
    wait_until grep 'a gap' log0 log1 log2
    rm s3.does
    wait_until accounted "$(leader $other)" 3
}

@test "a member that joins gets the waiting writes with its snapshot" {
    members=0 start_group
    must 0 'CREATE DATABASE x'
    subscribe ALL 3
    send 0 1 2
    stop 0
    start_group
    retry cluster lead "$(raft 1)"
    crash 0
    sink 3
    wait_until got 3 1 2
}

@test "each group of a cluster resumes its own writes, and a move adds none" {
    two_groups
    cluster place x.n 1
    subscribe ALL 3
    put 204 2 '' 'm v=1 1' 'n v=2 2'
    put 400 2 '' 'm v=true 3' 'n v=3 3'
    cluster move x.n 2
    crash 0 1
    sink 3
    start_node 0 --map "$(url 0)"
    wait_until got 3 2 3
    start_node 1 --map "$(url 0)"
    wait_until got 3 2 3 1
    retry put 204 2 '' 'n v=4 4'
    wait_until got 3 2 3 1 4
}

@test "beside a member of the last release a write is sent once, also across the upgrade" {
    need_last_release
    start_mixed_group
    must 0 'CREATE DATABASE x'
    sink 3
    subscribe ALL 3
    for n in 0 1 2; do
        send $n $n
        wait_until grep "v=$n" s3
    done
    echo 503 >s3.does
    send 1 3
    stop 2
    spawn_member 2
    wait_until eval "curl -s $(url 1)/metrics | grep -x 'tsmkit_raft_level 8'"
    rm s3.does
    wait_until got 3 0 1 2 3
    send 2 4
    wait_until got 3 0 1 2 3 4
}

@test "a drop ends the requests, and the same subscription made again starts empty" {
    alone
    sink 1
    echo hang >s1.does
    for drop in 'DROP SUBSCRIPTION s ON x.autogen' 'DROP DATABASE x' \
        'DROP RETENTION POLICY autogen ON x'; do
        subscribe ALL 1 2
        : >s1.requests
        send 0 1 2
        wait_until test -s s1.requests
        : >log0
        must 0 "$drop"
        wait_until eval "[ \$(grep -c 'it was dropped; 2 writes lost' log0) = 2 ]"
        [ "$(wc -l <s1.requests)" = 1 ]
        must 0 'CREATE DATABASE x'
    done
    must 0 'CREATE RETENTION POLICY autogen ON x DURATION INF REPLICATION 1 DEFAULT'
    rm s1.does
    sink 2
    subscribe ALL 1 2
    send 0 3
    wait_until got 1 3
    wait_until got 2 3
}

@test "another group knows of CREATE and DROP at once, or before it sends again" {
    two_groups
    sink 3
    subscribe ALL 3
    send 1 1
    wait_until got 3 1
    must 0 'DROP SUBSCRIPTION s ON x.autogen'
    send 1 2
    subscribe ALL 3
    send 1 3
    wait_until got 3 1 3
    echo 503 >s3.does
    send 1 4
    wait_until metric_is 1 up 0
    kill -STOP "${pids[1]}"
    must 0 'DROP SUBSCRIPTION s ON x.autogen'
    subscribe ALL 3
    rm s3.does
    kill -CONT "${pids[1]}"
    wait_until grep 'it was dropped; 1 write lost' log1
    send 1 5
    wait_until got 3 1 3 5
}

# bats test_tags=quick
@test "a repeated write is sent once, and a restart sends nothing again" {
    start_group "$FIXED_LEADER"
    must 0 'CREATE DATABASE x'
    sink 3
    subscribe ALL 3
    for first in 0 1 2; do
        for n in $first 0 1 2; do
            put 204 "$n" "id=7.$((first + 1)).1" "m v=$first $first"
        done
        wait_until grep "v=$first" s3
    done
    settled 0 1 2
    stop 1 KILL
    spawn_member 1 "$FIXED_LEADER"
    ready 1
    put 204 1 id=7.2.1 'm v=1 1'
    send 1 3
    wait_until got 3 0 1 2 3
}

@test "a write that is committed after its 504 is sent, and its repetition is not" {
    start_group "$FIXED_LEADER"
    must 0 'CREATE DATABASE x'
    sink 3
    subscribe ALL 3
    lead=$(leader) slow=$(((lead + 1) % 3))
    stop $(((lead + 2) % 3)) KILL
    kill -STOP "${pids[slow]}"
    put 504 "$lead" id=7.1.1 'm v=1 1'
    kill -CONT "${pids[slow]}"
    wait_until got 3 1
    wait_until put 204 $slow id=7.1.1 'm v=1 1'
    send $slow 2
    wait_until got 3 1 2
}

@test "points of SELECT INTO, continuous queries and those without a time arrive as stored" {
    alone
    sink 1
    subscribe ALL 1
    put 204 0 '' "m v=1 $((now - 5))"
    gives 204 0 'write?db=x' -d 'open v=2'
    put 204 0 '' "signs v=5i $now" "signs v=6u $now"
    must 0 'SELECT v INTO copy FROM m'
    must 0 'CREATE CONTINUOUS QUERY c ON x RESAMPLE EVERY 1s FOR 1m BEGIN
        SELECT sum(v) AS v INTO sums FROM m GROUP BY time(1s) END'
    wait_until grep -x "sums v=1 $((now - 5))000000000" s1
    grep -x "signs v=6i ${now}000000000" s1
    grep -x "copy v=1 $((now - 5))000000000" s1
    gives 200 0 'query?db=x&epoch=ns&q=SELECT+v+FROM+open'
    grep -F "[[$(sed -n 's/^open v=2 //p' s1),2]]" body
}

@test "datagrams end with a line, not inside a string" {
    alone
    python3 -c '
import socket, sys
s = socket.socket(type=socket.SOCK_DGRAM)
s.bind(("127.0.0.1", int(sys.argv[1])))
s.settimeout(60)
for name in "12":
    with open("datagram" + name, "wb") as f:
        f.write(s.recv(65536))' "${ports[1]}" 3>&- &
    pids[1]=$!
    wait_until test -e datagram1
    must 0 "CREATE SUBSCRIPTION s ON x.autogen DESTINATIONS ALL 'udp://127.0.0.1:${ports[1]}'"
    text=$(yes line | head -c 39999)
    put 204 0 '' "m s=\"$text\" 1" "m s=\"$text\" 2"
    wait_until eval "echo 'm s=\"$text\" 2000000000' | cmp -s - datagram2"
}

@test "credentials reach the destination, and no log, error or figure" {
    start_node 0 --log-requests --log-queries-after 1ms
    must 0 'CREATE DATABASE x'
    sink 1
    echo 401 >s1.does
    create='CREATE SUBSCRIPTION s ON x.autogen DESTINATIONS ALL' host=127.0.0.1:${ports[1]}
    for wrong in "'http://me:sesame@127.0.0.1'" "'http://me:a/b sesame@$host'" \
        "\"http://me:sesame@$host\"" "http://me:sesame@$host"; do
        curl -si -G -X POST "$(url 0)/query" --data-urlencode "q=$create $wrong" | tee -a shown |
            grep '"error"'
    done
    must 0 "$create 'http://me:sesame@$host/in?u=me&p=sesame', 'http://me:a sesame@$host',
        'http://me:sesame@127.0.0.1:${ports[2]}', 'udp://me:sesame@$host'; SHOW QUERIES"
    grep -F "'http://[REDACTED]@$host/in?[REDACTED]'" body >>shown
    send 0 1
    wait_until metric_is 0 up 0 0 0 1
    grep -xF "/in/write?db=x&rp=autogen&precision=ns&u=me&p=sesame Basic bWU6c2VzYW1l" s1.requests
    curl -s "$(url 0)"/{metrics,debug/vars,'query?q=SHOW+STATS'} >>shown
    stop 0
    [ "$(grep -c 'subscription to .*REDACTED' log0)" -ge 3 ]
    run ! grep sesame log0 shown
}

@test "the URLs in options of nodes and proxies are logged without their passwords" {
    host=127.0.0.1:${ports[5]}
    for url in "http://me:sesame@$host" "me:sesame@$host" "http://$host?u=me&p=sesame"; do
        launch 0 tsm-proxy -d node0 --backend "$url" --peer "$url"
        launch 1 tsm-proxy -d node1 --cluster "$url"
        start_node 2 --map "$url"
        for n in 0 1 2; do
            curl -s -m 1 -d '' "$(url $n)/query?q=CREATE+DATABASE+x" >>shown || :
            curl -s "$(url $n)"/{metrics,health,debug/vars} >>shown
            stop $n KILL
        done
        find node? >>shown
        rm -r node?
    done
    for url in "ftp://me:sesame@$host" "http://me:a/b sesame@$host" "me:sesame@127.0.0.1:port"; do
        for options in 'tsm-proxy --backend' 'tsm-proxy --cluster' \
            "tsm-proxy --backend $(url 5) --peer" 'tsm-raftd --backup-bind none --map'; do
            # shellcheck disable=SC2086 # several words
            run ! timeout 10 $options "$url" -d bad --bind "127.0.0.1:${ports[0]}"
            [[ $output = *REDACTED* ]]
            echo "$output" >>shown
            rm -rf bad
        done
    done
    grep -q "$host" log0
    run ! grep sesame log? shown
}

@test "with --subscriptions no a subscription stays, and gets no points" {
    sink 3
    alone --subscriptions no
    subscribe ALL 3
    send 0 1
    [ -z "$(curl -s "$(url 0)/metrics" | sed -n '/^tsmkit_subscriber_.*{/p')" ]
    stop 0
    start_node 0
    send 0 2
    wait_until got 3 2
}
