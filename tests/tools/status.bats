#!/usr/bin/env bats
# tests/tools/status.bats: when tsm-cluster calls a group healthy.
# shellcheck disable=SC2030,SC2031,SC2154 # run sets output, and group.bash sets ports
bats_require_minimum_version 1.5.0

load group

# shows STATUS PATTERN
shows() {
    local status=0
    cluster status >table || status=$?
    [ "$status" = "$1" ] && grep -q "$2" table
}

@test "a fourth member leaves the group healthy, unless its disk is full" {
    start_group
    spawn_member 3 --join "$(raft 0)"
    wait_until shows 0 ' learner '
    run ! grep -F -e '-0.0 s' table
    crash 3
    spawn_member 3 --reserve 100%
    wait_until shows 3 ' learner .*its disk is full'
}

@test "a change exits with 75 if the server is busy or does not know the outcome" {
    python3 "$BATS_TEST_DIRNAME/subscriber.py" "${ports[0]}" server 3>&- &
    pids+=($!)
    wait_until test -e server
    for pair in 500:1 503:75 504:75; do
        echo "${pair%:*}" >server.does
        run "-${pair#*:}" cluster store remove "$(url 1)"
    done
}

# behind_gate N OPTION…: the others reach member N through a relay, which is process 7.
behind_gate() {
    python3 "$BATS_TEST_DIRNAME/gate.py" "$((ports[$1] + 1))" "${ports[7]}" 3>&- &
    pids[7]=$!
    spawn_member "$@" --raft-bind "127.0.0.1:${ports[7]}"
}

# waits N TEXT OPTION…
waits() {
    run -75 tsm-cluster -H "$(url "$1")" wait --timeout 1s "${@:3}" || return 98
    [[ $output == *"$2"* ]]
}

@test "a member of an idle group that can only send is cut off, and stops a rolling restart" {
    spawn_member 0
    spawn_member 1 --join "$(raft 0)"
    behind_gate 2 --join "$(raft 0)"
    formed
    kill -STOP "${pids[7]}"
    wait_until responds 503 2 health 'lost its group'
    gives 204 2 ping
    for n in 0 1; do
        wait_until is_marked $n 2 'cut off'
        wait_until waits $n "2 of 3 voters are ready: member $(raft 2): cut off" --voters 3
        has_metric $n "tsmkit_member_ready{member=\"$(raft 2)\"} 0"
        wait_until gives 200 $n health
    done
    run -75 cluster remove "$(raft 1)"
    retry tsm-query -H "$(url 0)" 'CREATE DATABASE x'
    for n in 0 1; do
        wait_until has_metric $n "tsmkit_member_behind_seconds{member=\"$(raft 2)\"} [1-9].*"
    done
    kill -CONT "${pids[7]}"
    formed
    stop 1
    wait_until write_point 2 1
}

@test "a member that joins or repairs is not ready, and the status shows its progress" {
    head -c 3000000 /dev/urandom | base64 -w 1000 | awk '{print "m value=\"" $0 "\"", NR}' |
        tsm-ingest -q -d node0 -b x
    touch gate
    behind_gate 0
    ready 0
    spawn_member 1 --join "$(raft 0)"
    wait_until shows 3 "$(raft 1) .*joining ([1-3]\.. of [34]\.. MB)"
    wait_until responds 503 1 health 'joining: it has fetched [1-3]\.. of '
    wait_until waits 1 joining
    wait_until tells 3 '.state == "degraded"' -H "$(url 1)"
    rm gate
    ready 1
    [ "$(count 1)" = 4000 ]

    stop 1
    rm node1/data/x/autogen/*/*.tsm
    touch gate
    spawn_member 1
    wait_until shows 3 "$(raft 1) .*has damaged files ([1-3]\.. of [34]\.. MB; files to repair: 1)"
    wait_until waits 1 'has damaged files'
    wait_until responds 200 1 health 'damaged file'
    rm gate
    ready 1
    [ "$(count 1)" = 4000 ]
}

# tells STATUS FILTER OPTION…
tells() {
    local status=0
    tsm-cluster "${@:3}" status -f json >told || status=$?
    [ "$status" = "$1" ] && jq -e "$2" told >/dev/null
}

@test "the status at a node and at a proxy covers all groups, with logins and TLS" {
    take_ports 10
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=node \
        -addext subjectAltName=IP:127.0.0.1 -keyout key.pem -out cert.pem 2>/dev/null
    url() { echo "https://127.0.0.1:${ports[$1]}"; }
    tsm-query -d node3 "CREATE USER a WITH PASSWORD 'p' WITH ALL PRIVILEGES"
    export SSL_CERT_FILE=$PWD/cert.pem TSM_USER=a TSM_PASSWORD=p
    secure=(--auth --tls-certificate cert.pem --tls-key key.pem)
    spawn_node 3 "${secure[@]}" --map "$(url 3)"
    ready 3
    start_group "${secure[@]}" --map "$(url 3)"
    spawn_node 8 "${secure[@]}" --map "$(url 3)"
    spawn 9 tsm-proxy -d spool "${secure[@]}" --cluster "$(url 3)"
    places=(--data=node3 "--host=$(url 3)" "--host=$(url 9)")
    for place in "${places[@]}"; do
        wait_until tells 0 '[.groups[-2:][] | .number, (.members | length)] == [2, 3, 3, 0]' \
            "$place"
    done
    kill -STOP "${pids[0]}"
    silent='[.groups[-2].members[].trouble] == ["silent", null, null]'
    wait_until tells 3 "$silent" -d node3
    kill -STOP "${pids[8]}"
    for place in "${places[@]}"; do
        wait_until tells 3 "$silent"' and .groups[-1].state == "unreachable"' "$place"
    done
    run -3 tsm-cluster -H "$(url 9)" status
    [[ $output == *"group 2: "*"group 3: unreachable"*"the cluster: degraded" ]]
    kill -CONT "${pids[0]}" "${pids[8]}"
    wait_until tells 0 '.state == "healthy"' -d node3
}
