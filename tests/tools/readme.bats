#!/usr/bin/env bats
# tests/tools/readme.bats: the README, followed from its top to its bottom.
# shellcheck disable=SC2154 # prepare sets root and http
load both_ways
load s3/store

teardown() {
    [ ! -s daemon ] || kill -9 "$(cat daemon)" 2>/dev/null || true
}

@test "the shell blocks of README.md run, with the daemon that they start" {
    prepare
    # A reader sees that the daemon is ready before typing the next line.
    awk -v port="$http" '/^```sh$/ {on = 1; next} /^```$/ {on = 0} !on {next}
        /^tsm-raftd/ {
            sub(/&.*/, "--bind 127.0.0.1:" port " --backup-bind none >log 2>\\&1 3>\\&- \\&")
            $0 = $0 "\necho $! >daemon; wait_until grep -qs ready log"
        }
        {gsub(/8086/, port); print}' "$root/README.md" >steps
    run bash -eu -o pipefail steps
    echo "$output"
    [ "$status" -eq 0 ]
    [[ $output == *north*81.5*'"count"'*',2]]'* ]]
    [ "$(zcat boiler.lp.gz | wc -l)" -eq 2 ]
    [[ $(tsm-query -d saved -b copy -f csv 'SELECT count(temperature) FROM boiler') == *,2 ]]
}
