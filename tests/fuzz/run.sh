#!/usr/bin/env bash
# tests/fuzz/run.sh SECONDS FUZZER...: runs each fuzzer that long, two at a time. Speaks TAP. A finding is
# kept in $FUZZ_BUILD/findings/. The corpus grows in $FUZZ_BUILD/corpus/NAME, from the seeds in
# tests/fuzz/seeds/NAME. FUZZ_SEED or SEED chooses the mutations; otherwise each run draws its own.
set -u
cd "$(dirname "$0")/../.." || exit 1
: "${FUZZ_BUILD:=build-fuzz}"
seconds=$1 seed=${FUZZ_SEED:-${SEED:-$((RANDOM * 32768 + RANDOM + 1))}}
shift
echo "1..$#"
mkdir -p "$FUZZ_BUILD/findings"

fuzz_one() {
    local name=$1 number=$2 seeds=tests/fuzz/seeds/${1#fuzz_}
    local corpus=("$FUZZ_BUILD/corpus/$name") log=$FUZZ_BUILD/$name.log
    mkdir -p "${corpus[0]}"
    [ -d "$seeds" ] && corpus+=("$seeds")
    if "$FUZZ_BUILD/$name" -max_total_time="$seconds" -timeout=10 -max_len=65536 -seed="$seed" \
        -artifact_prefix="$FUZZ_BUILD/findings/$name-" "${corpus[@]}" >"$log" 2>&1; then
        echo "ok $number - $name, SEED=$seed: $(grep -o 'Done.*' "$log" | tail -1)"
    else
        echo "not ok $number - $name, SEED=$seed"
        tail -30 "$log" | sed 's/^/# /'
        sed -n "s|.*Test unit written to \(.*\)|# For CI to replay it, copy \1 to $seeds/|p" "$log"
        return 1
    fi
}

number=0 status=0 pids=()
for name in "$@"; do
    fuzz_one "$name" $((number + 1)) &
    pids+=($!)
    ((++number % 2 == 0 || number == $#)) || continue
    for pid in "${pids[@]}"; do wait "$pid" || status=1; done
    pids=()
done
exit $status
