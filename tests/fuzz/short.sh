#!/usr/bin/env bash
# tests/fuzz/short.sh: every fuzzer for a few seconds, with a fixed seed; part of `make test-all`.
set -u
cd "$(dirname "$0")/../.." || exit 1
names=()
for f in tests/fuzz/fuzz_*.c; do
    names+=("$(basename "$f" .c)")
done
FUZZ_SEED=${FUZZ_SEED:-1} exec bash tests/fuzz/run.sh "${FUZZ_SHORT_SECONDS:-8}" "${names[@]}"
