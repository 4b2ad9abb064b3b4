#!/usr/bin/env bash
# tests/fuzz/short.sh: gives every fuzzer its seeds and some mutations, the same ones in each run.
# Speaks TAP. SEED chooses other mutations. TEST_FULL=1 searches for 8 s with each fuzzer instead.
set -u
shopt -s nullglob
cd "$(dirname "$0")/../.." || exit 1
: "${FUZZ_BUILD:=build-fuzz}"
export LC_ALL=C SEED=${SEED:-1}
mapfile -t names < <(basename -s .c tests/fuzz/fuzz_*.c)
[ "${TEST_FULL-}" != 1 ] || exec bash tests/fuzz/run.sh 8 "${names[@]}"
work=$(mktemp -d /tmp/tsmkit-fuzz-XXXXXX)
trap 'rm -rf "$work"' EXIT
mkdir -p "$FUZZ_BUILD/findings"

# The depth of the stack guides libFuzzer, too, and depends on the address at which it begins.
steady=(setarch -R env -i PATH=/usr/bin)
"${steady[@]}" true || { steady=() && echo '# addresses stay random here, so inputs may vary'; }

# mutate COUNT FILE...: mutations that no coverage guides, in $work.
mutate() {
    python3 - "$SEED" "$work" "$@" <<'PYTHON'
import pathlib, random, sys
seed, work, count, *files = sys.argv[1:]
rng = random.Random(seed)
for i in range(int(count)):
    data, other = (pathlib.Path(rng.choice(files)).read_bytes() for _ in range(2))
    at = rng.randint(0, len(data))
    new = rng.choice([rng.randbytes(4), other[rng.randint(0, len(other)):]])[:rng.randint(1, 4)]
    pathlib.Path(work, f"input-{i}").write_bytes(data[:at] + new + data[at + len(new):])
PYTHON
}

echo "1..${#names[@]}"
number=0 status=0
for name in "${names[@]}"; do
    seeds=("tests/fuzz/seeds/${name#fuzz_}"/*) log=$FUZZ_BUILD/$name.log
    rm -f "$work"/*
    case ${name#fuzz_} in
    # These have threads, so that one input does not always have the same coverage.
    portion | request | select) runs=0 && mutate 200 "${seeds[@]}" ;;
    repair) runs=200 ;;
    csv) runs=600 ;;
    *) runs=2000 ;;
    esac
    # A list, because the order in a folder varies. -use_cmp would copy temporary names into inputs.
    seeds+=("$work"/*)
    (IFS=, && printf %s "${seeds[*]}") >"$work/list"
    if "${steady[@]}" "$FUZZ_BUILD/$name" -seed="$SEED" -runs=$runs -use_cmp=0 -detect_leaks=0 \
        -timeout=60 -max_len=65536 -artifact_prefix="$FUZZ_BUILD/findings/$name-" \
        ${seeds[0]:+"-seed_inputs=@$work/list"} >"$log" 2>&1; then
        echo "ok $((++number)) - $name: $(grep -o '^Done [0-9]* runs' "$log")"
    else
        echo "not ok $((++number)) - $name, SEED=$SEED" && tail -30 "$log" | sed 's/^/# /'
        status=1
    fi
done
exit $status
