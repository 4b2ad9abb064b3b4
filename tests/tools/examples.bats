#!/usr/bin/env bats
# tests/tools/examples.bats: the examples of docs/querying.md and examples/ do what they say.
# shellcheck disable=SC2030,SC2031,SC2154 # each test has its own PATH; testbed.bash sets root
bats_require_minimum_version 1.5.0
load both_ways
load ../lib/testbed

setup() {
    enter_test
    PATH=$BUILD:$root/examples:$PATH
}

# Ten minutes of two boilers in directory data, database plant.
some_data() {
    awk 'BEGIN {for (i = 0; i < 600; i++) for (u = 1; u <= 2; u++)
        printf "boiler,site=north,unit=%d temperature=%d.5,pressure=%di,state=\"on\" %d\n", u, 50 + i % 60 + u, u, 1600000200 + i}' |
        tsm-ingest -q -d data -b plant --precision s
}

# run_blocks DOCUMENT: its shell blocks, one after the other; a command that fails ends them.
run_blocks() {
    awk '/^```sh$/ {on = 1; next} /^```$/ {on = 0} on' "$root/$1" >blocks.sh
    [ "$(wc -l <blocks.sh)" -gt 10 ]
    run bash -eu -o pipefail blocks.sh
    echo "$output"
    [ "$status" -eq 0 ]
}

@test "the shell block of docs/querying.md runs" {
    run_blocks docs/querying.md
    [[ $output == *"feedpump"* ]]
}

@test "demo.sh runs, finds its three bad lines and the same answers after the round trip" {
    [ -x "$BUILD/bench/generate" ] || skip "bench/generate is not built"
    DEVICES=50 ROWS=200 DEMO_DATA=$PWD/demo run demo.sh
    echo "$output"
    [ "$status" -eq 0 ]
    [[ $output == *"exit status 3"* ]]
    [[ $output == *"the answers are the same, byte for byte"* ]]
    [[ $output == *"10000 rows (20000 values)"* ]]
    [ "$(grep -c '^devices,' <<<"$output")" -eq 3 ]
    [ -z "$(find "${TMPDIR:-/tmp}" -maxdepth 1 -name 'tsm-demo.*' -newer "$BATS_TEST_TMPDIR" 2>/dev/null)" ]
}

@test "cluster.sh: a whole cluster is there within seconds, answers, and ends" {
    read -ra ports < <(free_ports 1 50)
    cluster.sh dir "${ports[0]}" >out 2>&1 3>&- &
    pid=$!
    wait_until eval "grep -q 'is ready' out || ! kill -0 $pid"
    cat out
    url=http://127.0.0.1:${ports[0]}
    curl -fsS "$url/query" -d 'q=CREATE DATABASE home'
    curl -fsS "$url/write?db=home" --data-binary $'a v=1 1\nb v=2 2'
    [[ $(curl -fsS "$url/query" -d db=home -d 'q=SELECT v FROM a, b') == *'1]'*'2]'* ]]
    kill -TERM "$pid"
    wait "$pid"
    grep -q "all of it has ended" out
}

@test "last-values.sh gives the newest value of every series" {
    some_data
    run last-values.sh data plant boiler temperature
    echo "$output"
    [ "$status" -eq 0 ]
    [ "${#lines[@]}" -eq 3 ]
    [[ ${lines[1]} == *north* ]]
    [[ ${lines[1]} == *2020-09-13T12:39:59Z* ]]
}

@test "nightly-check.sh is silent about a sound directory and names a damaged file" {
    some_data
    run nightly-check.sh data
    echo "$output"
    [ "$status" -eq 0 ]
    [ -z "$output" ]
    file=$(find data -name '*.tsm' | head -n 1)
    printf '\377' | dd of="$file" bs=1 seek=20 conv=notrunc status=none
    run nightly-check.sh data
    echo "$output"
    [ "$status" -eq 5 ]
    [[ $output == *"$(basename "$file")"* ]]
}

@test "copy-database.sh copies every point, also under another name" {
    some_data
    copy-database.sh data plant other
    copy-database.sh data plant other renamed
    question='SELECT count(*), sum(temperature), sum(pressure) FROM boiler GROUP BY *'
    tsm-query -d data -b plant -f json "$question" >expected
    tsm-query -d other -b plant -f json "$question" | cmp - expected
    tsm-query -d other -b renamed -f json "$question" | cmp - expected
}

@test "copy-database.sh copies all policies, and again" {
    some_data
    tsm-query -d data -b plant 'CREATE RETENTION POLICY weeks ON plant DURATION 2000w REPLICATION 1 SHARD DURATION 4w DEFAULT'
    echo 'boiler,unit=1 temperature=1 1600000000000000000' | tsm-ingest -d data -b plant -p weeks
    tsm-ingest -d data -b unrelated <<<'m v=1 1'
    for _ in 1 2; do
        copy-database.sh data plant other renamed
        diff <(tsm-query -d data -b plant 'SHOW RETENTION POLICIES' | sort) <(tsm-query -d other -b renamed 'SHOW RETENTION POLICIES' | sort)
        for rp in autogen weeks; do
            diff <(tsm-inspect export -b plant -p $rp data) <(tsm-inspect export -b renamed -p $rp other)
        done
        [ "$(tsm-query -d other --no-header 'SHOW DATABASES')" = renamed ]
    done
}

@test "forget.sh deletes every series with a tag value, and names them" {
    some_data
    echo "pump,unit=it's\\ 2 flow=1 1600000200" | tsm-ingest -q -d data -b plant --precision s
    run forget.sh data plant unit 2
    echo "$output"
    [ "$status" -eq 0 ]
    [ "$output" = '"boiler,site=north,unit=2"' ]
    run forget.sh data plant unit "it's 2"
    [ "$output" = '"pump,unit=it'"'"'s\ 2"' ]
    run tsm-query -d data -b plant --no-header 'SHOW SERIES; SELECT count(pressure) FROM boiler'
    [ "${lines[0]}" = '"boiler,site=north,unit=1"' ]
    [[ ${lines[1]} == *,600 ]]
}

@test "cardinality.sh counts the values of every tag, most first" {
    some_data
    run cardinality.sh data plant
    echo "$output"
    [ "$status" -eq 0 ]
    [ "${lines[0]}" = "$(printf '2\tboiler\tunit')" ]
    [ "${lines[1]}" = "$(printf '1\tboiler\tsite')" ]
}

@test "compact-now.sh compacts everything to its end and prints figures" {
    in_files
    some_data
    some_data
    run compact-now.sh data plant
    echo "$output"
    [ "$status" -eq 0 ]
    [[ $output == "2 files became 1; write amplification "[12].* ]]
    run compact-now.sh data
    [[ $output == "1 files became 1; write amplification 1"* ]]
    run compact-now.sh data nosuch
    [ "$status" -eq 1 ]
}

@test "every example says how it is used" {
    for script in "$root"/examples/*.sh; do
        [ "$(basename "$script")" = demo.sh ] && continue
        echo "$script"
        run "$script"
        [ "$status" -eq 2 ]
        [[ $output == usage:* ]]
    done
}

@test "daemon.sh asks a daemon in every way, and its directory after it has stopped" {
    port=$(python3 -c 'import socket; s = socket.socket(); s.bind(("127.0.0.1", 0)); print(s.getsockname()[1])')
    run daemon.sh data "$port"
    echo "$output"
    [ "$status" -eq 0 ]
    [[ $output == *'air,,1970-01-01T00:00:00Z,24'* || $output == *'air,,0,24'* ]]
    [[ $output == *'1970-01-01T00:00:00Z,3'* ]]
    [[ $output == *'"values":[["weather"]]'* ]]
    [[ ${lines[-1]} == 'rome,2020-09-13T12:26:40Z,24' ]]
    [ -e data/raft/flushed ]
}

# Makes the folder "failing". Of all calls of its programs, number FAIL_AT fails after its work.
failing_programs() {
    local name
    mkdir failing
    cat >failing/program <<'END'
#!/bin/sh
n=1
until (set -C && : >"call.$n") 2>/dev/null; do n=$((n + 1)); done
PATH=${PATH#*:}
"${0##*/}" "$@" && [ $n -ne "$FAIL_AT" ]
END
    chmod +x failing/program
    for name in tsm-{query,ingest,inspect,compact,edit} awk sed sort find jq; do
        ln -s program "failing/$name"
    done
}

@test "a script fails when any one of its steps fails" {
    PATH=${REAL_BUILD:-$BUILD}:${PATH//"$BUILD:"/} # no daemon for each try
    tsm-ingest -q -d start -b d <<<'m,t=a v=1 1'
    failing_programs
    for command in 'cardinality.sh data d' 'compact-now.sh data' 'copy-database.sh data d to' \
        'forget.sh data d t a' 'last-values.sh data d m v' 'nightly-check.sh data'; do
        for n in {1..30}; do
            rm -rf data to call.*
            cp -a start data
            status=0
            PATH=$PWD/failing:$PATH FAIL_AT=$n $command || status=$?
            echo "$command, call $n: $status"
            [ -e "call.$n" ] || break
            [ $status -ne 0 ]
        done
        [[ $status -eq 0 && $n -gt 1 ]]
    done
}

@test "scripts take odd names, and fields that have had several types" {
    tsm-ingest -q -d data -b d --precision ms <<'END'
o"\,m,a"b=x\,y a"b=1i,u=4u 0
o"\,m,a"b=x\,y a"b=2.5 1600000000500
o"\,m,a"b=y a"b=3 1600000000000
o"\,m,a"b=a a"b=5 1600000000000
o"\,m,a"b=a a"b="two\\
lines" 1700000000000
END
    run -0 cardinality.sh data d
    [ "$output" = $'3\to",m\ta"b' ]
    last-values.sh data d 'o",m' 'a"b' >newest
    diff - newest <<'END'
"a""b",time,last
y,2020-09-13T12:26:40Z,3
"x,y",2020-09-13T12:26:40.5Z,2.5
a,2023-11-14T22:13:20Z,"two\
lines"
END
    run -2 forget.sh data d other ''
    forget.sh data d 'a"b' x,y
    [ "$(tsm-query -d data -b d --no-header 'SHOW SERIES' | wc -l)" -eq 2 ]
}

@test "copy-database.sh copies empty policies, odd names and write limits" {
    tsm-query -d data 'CREATE DATABASE d'
    tsm-ingest -q -d data -b d -p 'a,"b' <<<$'m s="\n# CONTEXT-DATABASE:d\n" 1'
    tsm-query -d data 'ALTER RETENTION POLICY "a,\"b" ON d PAST LIMIT 1d'
    contents() {
        tsm-query -d "$1" -b "$2" --influxdb-version 1.12 'SHOW RETENTION POLICIES'
        tsm-inspect export -b "$2" "$1"
    }
    for _ in 1 2; do
        copy-database.sh data d other 'n"ew'
        diff <(contents data d) <(contents other 'n"ew')
    done
    run -1 copy-database.sh data nosuch other
}

@test "daemon.sh and cluster.sh fail if their port is taken, and leave its server alone" {
    read -r port < <(free_ports 1 50)
    tsm-raftd -q -d first --bind "127.0.0.1:$port" --backup-bind none 3>&- &
    pid=$!
    wait_until curl -sf "http://127.0.0.1:$port/ping"
    statuses=
    for script in daemon cluster; do
        timeout 60 $script.sh $script "$port" 3>&- || statuses+=$?
    done
    run tsm-query -d first --no-header 'SHOW DATABASES'
    kill $pid
    wait $pid
    [[ $statuses == 11 && -z $output ]]
}
