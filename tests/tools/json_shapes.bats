#!/usr/bin/env bats
# tests/tools/json_shapes.bats: how the rows of JSON documents are found.
bats_require_minimum_version 1.5.0
load both_ways
load ../lib/testbed

setup() {
    enter_test
    A=1700000000 B=1700000060
}

# points ARGUMENT...: prints the points of files, with the times $A and $B as A and B.
points() {
    tsm-query -f line 'SELECT * FROM /./ GROUP BY *' "$@" >points || return
    sed "s/${A}000000000$/A/; s/${B}000000000$/B/" points
}

# document JSON: writes m.json, with the times for A and B.
document() {
    sed "s/\bA\b/$A/g; s/\bB\b/$B/g" <<<"$1" >m.json
}

# gives JSON POINT...: checks the document as it is, and indented on a pipe.
gives() {
    document "$1"
    points m.json >compact
    printf '%s\n' "${@:2}" | diff - compact
    jq . m.json | points --measurement m - >indented
    diff compact indented
}

@test "the usual shapes of one table give the same points" {
    local shape
    for shape in '[{"ts":A,"value":1},{"ts":B,"value":2}]' '{"ts":A,"value":1}{"ts":B,"value":2}' \
        '{"ok":true,"a":{"b":[{"dt":A,"value":1},{"dt":B,"value":2}]},"links":[{"to":"x"}]}' \
        '{"updated":"2024-01-01","data":[{"ts":A,"value":1},{"ts":B,"value":2}]}' \
        '[[A,"1"],[B,2]]' '{"datapoints":[[1,A],[2,B]]}' '[["time","value"],[A,1],[B,2]]' \
        '{"A":1,"B":2}' '{"A":{"value":1},"B":{"value":2}}' '{"value":{"A":1,"B":2}}' \
        '{"date":{"0":A,"1":B},"value":{"0":1,"1":2}}' '{"value":[1,2],"timestamps":[A,B]}' \
        '{"0":{"ts":A,"value":1},"1":{"ts":B,"value":2}}' \
        '{"columns":["value"],"index":[A,B],"data":[[1],[2]]}' \
        '{"columns":["ts","value"],"index":[0,1],"data":[[A,1],[B,2]]}' \
        $'\xef\xbb\xbf[{"ts":A,"value":1,"x":NaN},{"ts":B,"value":2}]'; do
        echo "$shape"
        gives "$shape" 'm value=1 A' 'm value=2 B'
    done
    gives '[{"ts":A,"s":"NaN \"}\\\/\u00e4"}]' 'm s="NaN \"}\\/ä" A'
}

@test "rows keep what tells their series apart" {
    gives '[{"rows":[[A,1]],"id":7},{"rows":[[A,2]],"id":8}]' 'm,id=7 value=1 A' 'm,id=8 value=2 A'
    gives '{"x":[{"ts":A,"v":1}],"y":[{"ts":B,"v":2}]}' 'm,key=x v=1 A' 'm,key=y v=2 B'
    gives '{"list":[{"ts":A,"id":1}],"id":"x"}' 'm id=1,id_="x" A'
    gives '[{"name":"x","time":A}]' 'm name="x" A'
    gives '[{"meta":{"id":"x","updated":B},"time":[A],"q":[{"v":[1]}]}]' 'm,meta_id=x q_v=1 A'
    gives '[{"type":"Feature","properties":{"time":A,"updated":B},"id":1}]' \
        "m id=1,type=\"Feature\",updated=$B A"
}

@test "local times take the document's offset, and a named zone is not ignored" {
    local rows='"hourly":{"time":["2023-11-14T23:13:20"],"v":[1]}}'
    gives '{"utc_offset_seconds":3600,"hourly_units":{"time":"iso8601"},'"$rows" 'm v=1 A'
    document '{"timezone":"Europe/Berlin",'"$rows"
    run -2 points m.json
    [ "$(points --time-zone Europe/Berlin m.json)" = 'm v=1 A' ]
}

@test "a chunked answer of /query loads, unless a chunk is missing" {
    local head='{"results":[{"statement_id":0,"series":[{"name":"k","tags":{"h":"x"},'
    head+='"columns":["time","name"],"values":'
    document "$head"$'[[A,1]]}],"partial":true}]}\n'"$head"'[[B,2]]}]}]}'
    [ "$(points m.json)" = $'k,h=x name=1 A\nk,h=x name=2 B' ]
    sed -i 2d m.json
    run ! points m.json
    [[ $output == *'cut off'* ]]
}

@test "a line with its own time is one point, unless --rows is given" {
    document '{"ts":A,"r":[{"ts":A,"v":1},{"ts":B,"v":2}]}'
    mv m.json m.jsonl
    run -0 points m.jsonl
    [[ $output == *'--rows r'*'r_1_v=2 A' ]]
    [[ $(points --time r_1_ts m.jsonl) == *"r_1_v=2,ts=$A B" ]]
    [ "$(points --rows r m.jsonl)" = $'m v=1 A\nm v=2 B' ]
    run -2 points --rows typo m.jsonl
}

@test "other shapes are refused with commands that work" {
    document '{"a":[{"ts":A,"v":1},{"ts":B,"v":2}],"b.c":[{"ts":A,"w":3}]}'
    run -2 tsm-ingest -d data m.json
    [[ $output == *"--rows a or --rows '\"b.c\"'"* ]]
    [ "$(points --rows '"b.c"' m.json)" = 'm w=3 A' ]
    eval "$(grep -o 'jq .*' <<<"$output") m.json" >m.jsonl
    [ "$(points m.jsonl)" = $'m v=1 A\nm v=2 B' ]
    document '{"notes":[{"ts":A,"v":1}],"data":[{"v":1},{"v":2},{"v":3},{"v":4}]}'
    run -2 points m.json
    document '{"time":[A,B],"v":[1,2],"w":[1]}'
    run -2 points m.json
    document '{"start":A,"values":['"$(seq -s, 24)]}"
    run -2 points m.json
}

@test "a document that is cut off anywhere fails, and a broken line costs only itself" {
    document $'{"a":[\n{"ts":A,"v":1}\n]}'
    for size in 1 6 7 15 30 31 32; do
        head -c "$size" m.json >cut.json
        run ! tsm-ingest -d data cut.json
    done
    document $'{"ts":\n[[A,1]]\n[[A,\n[[B,2]]\n[[B,2]]'
    run -3 tsm-ingest -d data --rejects bad m.json
    sed -n '1p;3p' m.json | diff - bad
}

@test "a large document goes through TMPDIR, and a checkpoint knows it" {
    echo "{\"time\":[$(seq -s, "$A" $((A + 99999)))],\"v\":[$(seq -s, 100000)]}" >m.json
    TMPDIR=missing run -1 tsm-ingest -d data m.json
    tsm-ingest -d data --checkpoint place m.json
    tsm-ingest -d data -b m --precision s <<<"m v=2 $A"
    tsm-ingest -d data --checkpoint place m.json
    [ "$(tsm-query -d data -b m -f line 'SELECT sum(v) FROM m')" = 'm sum=5000050001 0' ]
}

is_stored() {
    tsm-query -d data -b db -f line 'SELECT * FROM m' | grep -q value=1
}

@test "a live pipe stores each document when it ends" {
    { echo "[[$A,1]]" && wait_until is_stored >&2 && touch seen; } |
        tsm-ingest -d data -b db --measurement m
    [ -e seen ]
}
