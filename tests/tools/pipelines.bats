#!/usr/bin/env bats
# tests/tools/pipelines.bats: the blocks of docs/loading.md run with the real programs, and keep
# every value exact.
# shellcheck disable=SC2016,SC2030,SC2031,SC2154 # Markdown; each test has its own environment
bats_require_minimum_version 1.5.0
load ../lib/testbed

# blocks HEADING [KIND]: prints the blocks of that section, by default its commands.
blocks() {
    awk -v heading="$1" -v kind="${2:-sh}" '
        sub(/^```/, "") { fence = $0; next }
        !fence && sub(/^#+ /, "") { section = $0 }
        fence == kind && index(section, heading) == 1' "$root/docs/loading.md"
}

setup() {
    enter_test 1
    export TZ=Asia/Kolkata # no recipe may depend on the local zone
    eval "$(blocks Pipelines)"
}

teardown() {
    [ -z "${pipeline-}" ] || kill -9 -- "-$pipeline"
    end_all
}

# Adds the limits of each type, and text that other programs take for something else.
add_hard_points() {
    tsm-ingest <<'END'
meter,id=1e3 volts=0.30000000000000004,pulses=-9223372036854775808i,flags=0u,note="" 1
meter,id=NA volts=1.7976931348623157e308,pulses=9223372036854775807i,note="null" -1
meter,id=a\ b\,é volts=5e-324,flags=9007199254740993u,note="NaN" 1700000000123456790
meter,id=007 volts=1e23,note=" two \"lines\",
a \\ and 🌡 " 1700000000123456790
meter,id=true note="2024-03-05" 4102444800000000000
meter ok=false 1700000000000000000
meter volts=1.2345678901234567e19 1700000001000000000
END
}

# is_copy DATABASE: it has the points of the database home, with their types.
is_copy() {
    tsm-inspect export -b home | sort >original
    [ "$(grep -c ^meter original)" -eq 9 ]
    tsm-inspect export -b "$1" | sort | diff original -
}

# publish TOPIC PAYLOAD [OPTION]
publish() {
    mosquitto_pub -h 127.0.0.1 -p "${ports[0]}" -q 1 -t "sensors/$1" -m "${@:2}"
}

@test "MQTT: messages are visible while the pipeline runs, and bad ones are saved" {
    PATH=$PATH:/usr/sbin
    printf '%s\n' "listener ${ports[0]} 127.0.0.1" 'allow_anonymous true' 'log_type all' >broker
    mosquitto -c broker 2>broker.log 3>&- &
    pids+=($!)
    wait_until publish old 1 --retain
    local began=$EPOCHSECONDS code=0
    blocks MQTT | sed "s/-p 1883/-p ${ports[0]}/" >steps
    grep -e "-p ${ports[0]}" steps
    setsid bash -o pipefail steps 2>pipeline.log 3>&- &
    pipeline=$!
    wait_until grep -q SUBACK broker.log

    publish hall '{"temperature":21,"battery":{"low":false}}'
    wait_until tsm-query -e 'SELECT * FROM sensors'
    publish hall online
    publish hall $'{\n"temperature":5\n}'
    publish hall '{"temperature":0.30000000000000004}'
    publish 'shed 007' 21.5
    wait_until tsm-query -e 'SELECT payload FROM sensors'

    kill "$(pgrep -P "$pipeline" mosquitto_sub)"
    wait "$pipeline" || code=$?
    pipeline=
    [ "$code" -eq 3 ]
    tsm-query -f line "SELECT * FROM sensors WHERE time >= ${began}s AND time <= now() GROUP BY *" |
        sed 's/ [0-9]*$//' >stored
    diff - stored <<'END'
sensors,topic=sensors/hall payload_battery_low=false,payload_temperature=21
sensors,topic=sensors/hall payload_temperature=0.30000000000000004
sensors,topic=sensors/shed\ 007 payload=21.5
END
    [ "$(sed 's/.*"payload"://' rejected.jsonl)" = $'online}\n{\n"temperature":5\n}}' ]
}

@test "Parquet: the file has exact types, and loads to the same points" {
    duckdb=$(bash "$root/tests/find_tool.sh" duckdb duckdb-cli) || skip 'needs DuckDB or micromamba'
    PATH=$PATH:${duckdb%/*}
    add_hard_points
    eval "$(blocks Parquet)"
    is_copy copy
    run -0 duckdb -csv -noheader -c "SELECT DISTINCT typeof(COLUMNS(*)) FROM 'meter.parquet';
        FROM 'meter.parquet' WHERE ok"
    [ "${lines[0]}" = TIMESTAMP_NS,VARCHAR,DOUBLE,BIGINT,UBIGINT,BOOLEAN,VARCHAR ]
    [ "${lines[1]//\"/}" = \
        '2023-11-14 22:13:20.123456789,007,230.0,9007199254740993,NULL,true,0042' ]
    duckdb -c "COPY (SELECT TIMESTAMP '2024-03-05' AS time, 1.5 AS v) TO 'it''s.parquet'"
    run -2 tsm-ingest -b offered -f csv "it's.parquet"
    eval "$(grep '^    duckdb' <<<"$output")"
    [ "$(tsm-query -b offered -f line 'SELECT * FROM /./')" = "it's v=1.5 1709596800000000000" ]
    run -2 tsm-query -f line 'SELECT * FROM /./' "it's.parquet"
    [ "$(eval "${lines[1]}")" = "it's v=1.5 1709596800000000000" ]
}

@test "pandas: the frame loads to the same points" {
    PATH=$BUILD:/usr/bin:$PATH # Debian's Python has pandas
    add_hard_points
    eval "$(blocks pandas)"
    is_copy frame
}

@test "jq: each pipeline gives the output below it" {
    eval "$(blocks jq)" >printed
    [ -s printed ]
    blocks jq text | diff - printed
}
