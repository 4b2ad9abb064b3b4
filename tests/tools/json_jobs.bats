#!/usr/bin/env bats
# tests/tools/json_jobs.bats: JSON lines give the same points and messages with any number of jobs,
# and whether or not they follow the plan of an earlier line (lib/table/json/plan.h).
bats_require_minimum_version 1.5.0
load ../lib/testbed

setup() {
    enter_test
}

# write_lines KEY STEP: prints lines whose time is in KEY, with odd ones among the later ones. Each
# has a null, which is not stored. With STEP 1 its key changes, so that no line is like another.
write_lines() {
    awk -v key="$1" -v step="$2" 'BEGIN {
        n = split("v=1e999|v=9007199254740993|v=null|v=\"7\"|v=\"N/A\"|v=\"x\"|" \
            "v=true|v=-999|v=1,|" \
            "v=1.5|v=1700000999|s=5|s=\"\"|s=\"a\\n\\u00e9\"|s=\"2023-11-15T00:00:00Z\"|" \
            "s=\"\\ud800\"|h=\"\"|h=\"a b\"|h=\"a\\\\\"|m=\"\"|m=\"new\"|t=17|t=1e99|" \
            "v=1} \"x|v=1}{\"v\":2|v={\"a\":1|v=\"open|" \
            "t=1700000006|e=\"N/A\"|e=\"late\"|v=1,\"tags\":{\"s\":\"x\"}|v=1,\"fields\":{\"h\":2}",
            odd, "|")
        for (i = 0; i < 9000; i++) {
            x["t"] = 1700000000 + int(i / 2); x["m"] = i % 3 ? "\"a\"" : "\"b\""
            x["h"] = "\"h" i % 2 "\""; x["v"] = i; x["s"] = "\"on\""; x["e"] = "\"\""
            if (i >= 4000 && i % 80 < 4) {
                change = odd[int((i - 4000) / 80) % n + 1]
                x[substr(change, 1, 1)] = substr(change, 3)
            }
            printf "{\"k%04d\":null,\"%s\":%s,\"m\":%s,\"h\":%s,\"s\":%s,\"e\":%s,\"v\":%s}\n",
                i * step, key, x["t"], x["m"], x["h"], x["s"], x["e"], x["v"]
        }
    }'
}

# outcome JOBS OPTION...: prints the messages, status, rejected lines and points of a load.
outcome() {
    rm -rf data rejects
    {
        tsm-ingest -d data -b db --rejects rejects -j "$@" m.jsonl 2>messages || echo "status $?"
        # Warnings precede the rejections of their piece, whose size depends on jobs.
        sed 's/ -j [0-9]*//' messages | sort
        cat rejects
        tsm-query -d data -b db -f line 'SELECT * FROM /./ GROUP BY *'
    } | sed 's/"k[0-9]*"/"k"/'
}

# agrees KEY OPTION...
agrees() {
    write_lines "$1" 1 >m.jsonl
    outcome 1 "${@:2}" >expected
    grep -x 'status 3' expected
    [ "$(grep -c '000000000$' expected)" -gt 7000 ]
    write_lines "$1" 0 >m.jsonl
    for jobs in 1 2 5; do
        outcome "$jobs" "${@:2}" >actual
        diff expected actual
    done
}

@test "jobs and plans change nothing when the time and tags are guessed" {
    agrees created_at --memory 32M
}

@test "jobs and plans change nothing with a key for the measurement, types and nulls" {
    agrees ts --memory 32M --measurement-column m --tags h --types v:integer --null=-999
}

@test "jobs and plans change nothing when duplicates are allowed" {
    agrees ts --memory 32M --tags h --duplicates last
    agrees ts --memory 32M --tags h --duplicates keep
}
