#!/usr/bin/env bats
# tests/tools/ship.bats: tsm-ship: backups in a bucket and in a folder; kills, bad networks, wrong keys and clocks. What happens to
# evicted files is in evict.bats.
# shellcheck disable=SC2030,SC2031,SC2154 # each test has its own environment; bats sets stderr
bats_require_minimum_version 1.5.0
load both_ways

load ../lib/s3_store

setup() {
    prepare
}

has_files() {
    [ "$(objects | grep -c 'tsm$')" -ge "$1" ]
}

# Everything that a pool can do; $1 is s3 or folder.
whole_life() {
    local pool=$1
    rows 0 20000
    printf 'm v=1 1\n' | tsm-ingest -q -d data -b 'odd + näme'
    run --separate-stderr "$pool" -d data --backup 'first one' --summary json
    echo "$stderr"
    [ "$status" -eq 0 ]
    [ "$(json 'files > 2 and .files == .moved_files')" = true ]
    cp -r data old

    # Only what is new is uploaded: a file and a tombstone for each deleted one.
    rows 20000 100
    tsm-query -d data -b db "DELETE FROM m WHERE host = 'h1' AND time < '2020-09-14'"
    run -5 "$pool" -d data --check
    [[ $output == *$'missing\tdb/autogen/'*.tombstone* ]]
    run --separate-stderr "$pool" -d data --backup second --summary json
    [ "$status" -eq 0 ]
    [ "$(json moved_files)" -gt 0 ]
    [ "$(json moved_bytes)" -lt 50000 ]
    run --separate-stderr "$pool" -d data --backup second --summary json
    [ "$(json moved_files)" -eq 0 ]
    "$pool" -d data --check --read

    run "$pool" --list
    echo "$output"
    [ "${#lines[@]}" -eq 2 ]
    [[ ${lines[0]} == $'first one\t20'*Z$'\t'* ]]
    "$pool" --restore 'first one' -d new
    same "old" new
    "$pool" --restore second -d newer
    same data newer
    tsm-inspect verify -q newer
    run -1 "$pool" --restore second -d newer
    [[ $output == *"newer: has data already"* ]]

    # What the other backup needs stays.
    "$pool" --forget 'first one'
    "$pool" -d data --check --read
    run --separate-stderr "$pool" --forget second --summary json
    [ "$(json deleted)" -gt 2 ]
    run -1 "$pool" --forget second
    [[ $output == *"has no backup 'second'"* ]]
    [ -z "$("$pool" --list)" ]
}

# bats test_tags=quick
@test "a folder: backups are made, listed, restored and forgotten" {
    whole_life folder
    [ "$(find pool -type f)" = 'pool/~id' ]
}

@test "a bucket: backups are made, listed, restored and forgotten" {
    start_store
    whole_life s3
    [ "$(objects)" = '/plant/~id' ]
}

# bats test_tags=quick
@test "a folder that is not there is not made: the disk may not be mounted" {
    rows 0 10
    run -1 tsm-ship --to "file://$PWD/nosuch" -d data --backup a
    [[ $output == *nosuch*"No such file"* ]]
    [ ! -e nosuch ]
}

@test "killed again and again, each run goes on where the last one ended" {
    in_files
    start_store
    for i in 0 1 2 3 4 5; do rows $((i * 15000)) 15000; done
    for i in 1 2 3 4; do
        tsm-ship --path-style --to s3://pool/plant -d data --backup a --io-limit 100K 3>&- &
        local pid=$!
        wait_until has_files "$i"
        kill -9 $pid
        wait $pid || true
        [ -z "$(s3 --list)" ]
    done
    # What the killed ones uploaded and no backup needs is deleted.
    tsm-compact -q -d data --cold 0
    run --separate-stderr s3 -d data --backup a --summary json
    [ "$status" -eq 0 ]
    [ "$(json deleted)" -gt 0 ]
    [ "$(objects | grep -c 'tsm$')" -eq "$(json files)" ]
    run -1 grep -E '~(loose|user)/' <(objects)
    # A restore goes on, too.
    tsm-ship --path-style --to s3://pool/plant --restore a -d new --io-limit 100K 3>&- &
    pid=$!
    wait_until test -e new/data/db/autogen
    kill -9 $pid
    wait $pid || true
    [ ! -e new/meta/meta.db ]
    s3 --restore a -d new
    same data new
}

@test "a second run beside the first one changes nothing, and says so" {
    rows 0 30000
    tsm-ship --to "file://$PWD/pool" -d data --backup a --io-limit 1K 3>&- &
    local pid=$!
    wait_until test -d pool/db # the first run uploads, so it has locked the pool
    run -75 folder --forget b
    [[ $output == *"another tsm-ship"* ]]
    run -75 folder -d data --backup b
    kill $pid
    local status=0
    wait $pid || status=$?
    [ "$status" -eq 1 ]
    folder -d data --backup b
    [ "$(folder --list | wc -l)" -eq 1 ]
}

@test "answers that are cut, 503 and lost connections are survived" {
    start_store
    rows 0 20000
    start_relay busy gone gone
    s3 -d data --backup a
    kill "${pids[-1]}"
    wait "${pids[-1]}" || true
    start_relay cut busy cut gone cut
    s3 --restore a -d new
    same data new
}

@test "a byte that changes on its way, or in the store, is noticed" {
    start_store
    rows 0 20000
    for kind in old new; do # such a store verifies another checksum
        start_relay $kind flip
        run -1 s3 -d data --backup a
        [[ $output == *"the store has got other bytes than were sent"* ]]
        [ -z "$(s3 --list)" ]
        s3 -d data --backup a
        s3 --check --read
        s3 --forget a
        kill "${pids[-1]}"
        wait "${pids[-1]}" || true
    done
    export AWS_ENDPOINT_URL=http://127.0.0.1:$port
    s3 -d data --backup a
    local object
    object=$(objects | grep 'tsm$' | head -n 1)
    store_request "$object" -o copy
    printf 'x' | dd of=copy bs=1 seek=5000 conv=notrunc status=none
    store_request "$object" -T copy
    s3 -d data --check
    run -5 s3 --check --read
    [[ $output == $'damaged\tdb/autogen/'*.tsm ]]
    run -5 s3 --restore a -d new
    [[ $output == *"its bytes are not those that were uploaded"* ]]
    [ ! -e new/meta/meta.db ]
    store_request "$object" -X DELETE
    run -5 s3 --check
    [[ $output == $'missing\tdb/autogen/'*.tsm ]]
    # The next backup repairs that.
    s3 -d data --backup a
    s3 --check --read
}

@test "keys: from a profile, wrong ones, none; the secret is never shown" {
    start_store
    rows 0 10
    AWS_SECRET_ACCESS_KEY=hidden run -1 s3 -d data --backup a
    [[ $output == *"the secret key does not belong to the access key 'plantkey'"* ]]
    [[ $output != *hidden* ]]
    AWS_ACCESS_KEY_ID=nobody run -1 s3 -d data --backup a
    [[ $output == *"does not know the access key 'nobody'"* ]]
    unset AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY
    run -2 s3 -d data --backup a
    [[ $output == *"set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"* ]]
    mkdir .aws
    printf '[default]\naws_access_key_id = a\naws_secret_access_key = b\n\n[plant]\naws_access_key_id=plantkey\naws_secret_access_key = plantsecret\n' \
        >.aws/credentials
    run -1 s3 -d data --backup a
    s3 --profile plant -d data --backup a
    AWS_PROFILE=plant s3 --list | grep '^a'
}

@test "a wrong clock is named" {
    [ -z "${SANITIZER:-}" ] || skip "a sanitizer wants to be loaded first"
    start_store
    cc -shared -fPIC -o clock.so "$root/tests/tools/clock.c" || skip "no compiler"
    echo 7200 >offset
    CLOCK_OFFSET=$PWD/offset run -1 env LD_PRELOAD="$PWD/clock.so" tsm-ship --path-style --to s3://pool --list
    echo "$output"
    [[ $output == *"clock is "*"ahead of the store's"* ]]
}

@test "a store that does not answer: exit status 75, soon" {
    rows 0 10
    AWS_ENDPOINT_URL=http://127.0.0.1:$relay run -75 timeout 30 tsm-ship --path-style --to s3://pool -d data --backup a
}

@test "a daemon that runs writes its newest points to files first" {
    tsm-raftd -d data --bind "127.0.0.1:$http" 2>log 3>&- &
    pids+=($!)
    wait_until curl -sf "http://127.0.0.1:$http/ping"
    curl -sf "http://127.0.0.1:$http/query" --data-urlencode 'q=CREATE DATABASE db' >/dev/null
    curl -sf "http://127.0.0.1:$http/write?db=db" --data-binary $'m v=1 1\nm v=2 2'
    folder -d data --backup a
    curl -sf "http://127.0.0.1:$http/write?db=db" --data-binary 'm v=3 3'
    folder --restore a -d new
    [ "$(tsm-query -d new -b db -f csv --no-header 'SELECT count(v) FROM m')" = 1970-01-01T00:00:00Z,2 ]
}

@test "wrong usage" {
    run -2 tsm-ship --list
    run -2 folder
    run -2 folder --list --check
    run -2 folder --restore a
    run -2 folder --list --read
    run -2 tsm-ship --to ftp://x --list
    run -2 tsm-ship --to 's3://a b' --list
}
