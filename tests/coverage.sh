#!/usr/bin/env bash
# tests/coverage.sh NAME...: for make coverage. Runs these tests with the instrumented programs in
# $BUILD, and prints the line coverage of each folder. The exit status is that of the tests.
set -eu -o pipefail
cd "$(dirname "$0")/.."
profiles=$BUILD/profiles
rm -rf "$profiles" "$BUILD/lines"
mkdir "$profiles"

# All processes of a program count in one mapped file (%m, %c), so a killed process loses nothing.
status=0
LLVM_PROFILE_FILE=$profiles/%m%c.profraw bash tests/run.sh "$@" || status=$?
llvm-profdata-22 merge -sparse -o "$profiles/all" "$profiles"/*.profraw

sources=(-instr-profile="$profiles/all" -compilation-dir="$PWD" "$BUILD/tsm-raftd")
for program in "$BUILD"/tsm-*; do
    sources+=(-object "$program")
done
llvm-cov-22 show -output-dir="$BUILD/lines" "${sources[@]}"
printf '\n%-24s %7s %8s %8s\n' folder lines 'not run' covered
llvm-cov-22 export -format=lcov -summary-only "${sources[@]}" | awk -v root="SF:$PWD/" '
    /^SF:/ { folder = index($0, root) == 1 ? substr($0, length(root) + 1) : ""
        sub("/[^/]*$", "", folder) }
    folder !~ /^(lib|cmd)\// { next }
    /^LF:/ { lines[folder] += substr($0, 4); lines["total"] += substr($0, 4) }
    /^LH:/ { run[folder] += substr($0, 4); run["total"] += substr($0, 4) }
    END {
        for (f in lines)
            printf "%-24s %7d %8d %6.1f %%\n", f, lines[f], lines[f] - run[f], 100 * run[f] / lines[f]
    }' | LC_ALL=C sort
echo "The source with a count for each line is in $BUILD/lines."
exit $status
