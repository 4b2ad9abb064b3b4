#!/usr/bin/env bats
# tests/tools/torture.bats: short versions of what `make torture` does at length with the real programs.
# shellcheck disable=SC2154 # testbed.bash sets root
bats_require_minimum_version 1.5.0
load ../lib/testbed

setup() {
    enter_test
    export ALLOCFAIL=$BUILD/torture/allocfail.so
}

@test "no memory: a program whose allocation fails ends with status 1, and nothing is lost" {
    [ -z "${SANITIZER:-}" ] || skip "a sanitizer has an allocator of its own"
    python3 "$root/tests/torture/alloc.py" 67
}

@test "kill -9 of a live pipe, compactions and deletes: every answer to a reader is right" {
    python3 "$root/tests/torture/kill.py"
}

@test "loss of power: the long test itself works" {
    "$BUILD/torture/cuts" --jobs 1 50
    "$BUILD/torture/cuts" --jobs 1 --faults 50
    "$BUILD/torture/cuts" --jobs 1 --every 37 1
}

@test "random requests: the daemon still answers, within its memory" {
    python3 "$root/tests/torture/requests.py" 3000
}

@test "no memory for the buffers of liblz4 is not reported as a damaged file" {
    [ -z "${SANITIZER:-}" ] || skip "a sanitizer has an allocator of its own"
    local n status ingest=(tsm-ingest -q -j 1 -d data -b db in.lz4)
    echo 'm v=1 1' | lz4 >in.lz4
    LD_PRELOAD=$ALLOCFAIL ALLOC_COUNT=count "${ingest[@]}"
    for n in $(seq "$(<count)"); do
        rm -rf data
        status=0
        LD_PRELOAD=$ALLOCFAIL ALLOC_FAIL_AT=$n "${ingest[@]}" 2>log || status=$?
        [ "$status" -le 1 ] || { cat log && false; }
        ! grep -q 'lz4: out of memory' log || break
    done
    grep 'lz4: out of memory' log
    [ "$status" -eq 1 ]
}
