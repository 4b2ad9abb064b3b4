#!/usr/bin/env bash
# tests/run.sh [NAME...]: runs test programs side by side, and counts. A name is a suite (unit,
# tools, daemon, interop, page, fuzz, lifecycle, lint), a program as it is printed, or check: the
# quick part. The suite daemon is tests of tools once more, beside daemons (tools/both_ways.bash).
# Each program speaks TAP. One that dies, gives fewer results than it planned, or skips without a
# reason counts as failed. The reports of those that failed are repeated in short at the end. The
# last line is "N passed, N failed, N skipped". A sanitizer's report is a failure too, also if it
# comes from a process whose exit status the test ignores. So tests add to ASAN_OPTIONS, and never
# replace it.
# Environment: BUILD (absolute), SANITIZER, LINT (not empty: lint is among all), TEST_JOBS,
# EMULATOR (a program that runs the unit tests), TEST_SKIPS (a file like tests/skips.txt: a skip
# that it does not list fails).
set -u
cd "$(dirname "$0")/.." || exit 1
# Two programs for each CPU, as many tests wait more than they work.
: "${BUILD:=$PWD/build}" "${SANITIZER:=}" "${TEST_JOBS:=$(($(nproc) < 4 ? 2 * $(nproc) : 8))}"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
export BUILD SANITIZER TEST_PORTS=$work/ports TEST_RESULTS=$work

SLOW_UNITS='damage|engine_wal|numbers|query_memory|raft_(group|legacy|members|peers)|repair|world.*'

# Prints the programs that the names stand for.
programs() {
    local name
    for name; do
        case $name in
        unit) (cd tests && printf '%s\n' unit/test_world:{groups,clusters,disks,sabotage} unit/test_*.c | sed 's/\.c$//') ;;
        tools) (cd tests && printf '%s\n' tools/*.bats) ;;
        daemon) (cd tests/tools && grep -l '^load both_ways' -- *.bats | sed 's|^|daemon/|') ;;
        interop | page) (cd tests && printf '%s\n' "$name"/*.test) ;;
        fuzz) [ -n "$SANITIZER" ] || printf '%s\n' fuzz growth ;;
        check)
            printf '%s\n' tools/{ingest,query,inspect,compact,wal,readme}.bats \
                interop/{http,ddl,access,releases}.test
            programs unit | grep -vE "/test_($SLOW_UNITS)$"
            ;;
        lifecycle) printf '%s\n' lifecycle/{sites,clusters,disks,cluster-disks,upgrade,upgrade-before-last} ;;
        lifecycle/sites | lifecycle/clusters | lifecycle/upgrade | lifecycle/upgrade-before-last) echo "$name" ;;
        lifecycle/disks | lifecycle/cluster-disks) echo "$name" ;;
        lint | growth | unit/test_* | */*.bats | */*.test) echo "$name" ;;
        *) echo "tests/run.sh: no suite named '$name'" >&2 && return 2 ;;
        esac
    done
}

start() {
    local limit=1200 # seconds
    case $1 in
    daemon/*) set -- env BESIDE_DAEMON=1 bats --tap "tests/tools/${1#*/}" ;;
    unit/test_world:*) set -- ${EMULATOR:+"$EMULATOR"} "$BUILD/${1%:*}" "${1#*:}" ;;
    unit/*) set -- env CMOCKA_MESSAGE_OUTPUT=TAP ${EMULATOR:+"$EMULATOR"} "$BUILD/$1" ;;
    *.bats) set -- bats --tap "tests/$1" ;;
    *.test) set -- "tests/$1" ;;
    lifecycle/sites) set -- python3 tests/lifecycle/run.py ;;
    lifecycle/clusters) set -- python3 tests/lifecycle/run.py --clusters --each-once ;;
    lifecycle/disks) set -- python3 tests/lifecycle/run.py --disks --each-once --pools folder ;;
    lifecycle/cluster-disks) set -- python3 tests/lifecycle/run.py --disks --each-once --clusters ;;
    lifecycle/upgrade) set -- python3 tests/lifecycle/upgrade.py --order 'all parts in turns' ;;
    lifecycle/upgrade-before-last)
        set -- python3 tests/lifecycle/upgrade.py --order 'all parts in turns' --last "$BUILD/torture/before-last"
        ;;
    lint) limit=2400 && set -- bash tests/lint.sh ;;
    growth) set -- build-fuzz/growth ;;
    fuzz) set -- bash tests/fuzz/short.sh ;;
    esac
    TEST_SKIPS='' timeout "$limit" "$@"
}

# Prints each "not ok" of a report with the last comments before it, where a seed may be, and with
# the first and last lines after it, where bats has the failed command and its output.
failures() {
    awk 'function show(last,  i) {
            for (i = 1; i <= n; i++)
                if (failed ? i <= 10 || i > n - 16 : i > n - last) print kept[i]
                else if (failed && i == 11) print "# ..."
            n = 0
        }
        /^not ok / { show(10); failed = 1; print; next }
        /^ok / { show(0); failed = 0; next }
        failed || /^#/ { kept[++n] = $0 }
        END { show(10) }' "$1"
}

# Runs one program, prints its report in one piece, and notes its counts.
run() {
    local log=$TEST_RESULTS/${1//\//-} status report
    if [ -n "$SANITIZER" ]; then
        export ASAN_OPTIONS=${ASAN_OPTIONS-}:log_path=$log.report
        export TSAN_OPTIONS=${TSAN_OPTIONS-}:log_path=$log.report
        # Beside AddressSanitizer, gcc's runtime writes only the summary to the file.
        export UBSAN_OPTIONS=${UBSAN_OPTIONS-}:print_summary=1:report_error_type=1:log_path=$log.report
    fi
    start "$1" >"$log.out" 2>"$log.err" </dev/null
    status=$?
    for report in "$log".report.*; do
        grep -qs '^SUMMARY: ' "$report" || continue
        { echo "not ok - a sanitizer's report" && sed 's/^/# /' "$report"; } >>"$log.out"
    done
    # cmocka has no place for a reason, so its tests print "# skip REASON" before they skip.
    awk -v name="$1" -v status=$status -v seconds=$SECONDS -v counts="$TEST_RESULTS/counts" \
        -v list="${TEST_SKIPS-}" '
        BEGIN { while (list != "" && (getline line <list) > 0) listed[line] }
        /^1\.\.[0-9]+/ { planned += substr($1, 4) }
        /^# skip / { reason = ":" substr($0, 7) }
        tolower($0) ~ /^(ok .* |not ok [0-9]+ )# skip/ {
            if (name ~ /^unit/ && $0 ~ /ok [0-9]+ #/) why = substr(reason, 3)
            else why = match(tolower($0), /# skip +/) ? substr($0, RSTART + RLENGTH) : ""
            if (why == "") { bad++; reason = ": a skip needs a reason" }
            else if (list == "" || (name ": " why) in listed) skipped++
            else { bad++; reason = reason ": this skip is not listed in " list }
            sub(/^(not )?ok /, "")
            notes = notes "    " $0 reason "\n"; reason = ""
            next
        }
        /^ok / { ok++ }
        /^not ok / { bad++ }
        END {
            n = ok + bad + skipped
            if (n < planned || (status && !bad) || !n) {
                bad++
                printf "not ok - %s: exit status %d after %d of %d results\n", name, status, n, planned
            }
            printf "%-40s %5d passed %3d failed  %4ds\n%s", name, ok, bad, seconds, notes
            print ok + 0, bad + 0, skipped + 0 >>counts
            exit bad > 0
        }' "$log.out" >"$log" || {
        # A traceback has its cause last, so the end of stderr gets a share.
        { cat "$log" && failures "$log.out" | head -60 && tail -12 "$log.err"; } >"$log.again"
        { failures "$log.out" | head -200 && tail -40 "$log.err"; } >>"$log"
    }
    flock "$TEST_RESULTS" cat "$log"
}
export -f start failures run

if [ $# -gt 0 ]; then
    programs "$@" >"$work/named" || exit
else
    # Tests of tools mostly wait, and the others mostly compute: they take turns.
    paste -d '\n' <(programs tools/{group,tasks}.bats tools daemon) \
        <(programs fuzz page interop lifecycle ${LINT:+lint} unit) >"$work/named"
fi
awk 'NF && !seen[$0]++' "$work/named" >"$work/list"
: >"$work/counts"
# shellcheck disable=SC2016 # for the inner shell
xargs -r -n 1 -P "$TEST_JOBS" bash -c 'run "$1"' - <"$work/list"
for report in "$work"/*.again; do
    [ ! -e "$report" ] || { echo '---- failed ----' && cut -b -1000 "$report"; }
done
awk -v programs="$(wc -l <"$work/list")" '
    { passed += $1; failed += $2; skipped += $3 }
    END {
        failed += programs - NR
        printf "%d passed, %d failed, %d skipped\n", passed, failed, skipped
        exit failed > 0
    }' "$work/counts"
