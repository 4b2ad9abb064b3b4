#!/usr/bin/env bash
# tests/run.sh [--stress] [NAME...]: runs test programs side by side, and counts. tests/programs.sh
# explains the names; the default is all. --stress pauses daemons now and then (tests/stress.py).
# Wall and CPU time of each program go to $BUILD/times.txt.
# tests/run.sh [--stress] --for SECONDS: starts the programs that stdin names, for that long.
# Each program speaks TAP. One that dies, gives fewer results than it planned, or skips without a
# reason counts as failed. The reports of those that failed are repeated in short at the end. The
# last line is "N passed, N failed, N skipped". A sanitizer's report or a failed TSM_ASSERT is a
# failure too, also if it comes from a process whose exit status the test ignores. So tests add to
# ASAN_OPTIONS, and never replace it.
# Environment: BUILD (absolute), SANITIZER, LINT (not empty: lint is among all), TEST_JOBS (a fixed
# number of programs at a time), EMULATOR (a program that runs the unit tests), TEST_SKIPS (a file
# like tests/skips.txt: a skip that it does not list fails).
set -u
cd "$(dirname "$0")/.." || exit 1
: "${BUILD:=$PWD/build}" "${SANITIZER:=}"
stress=()
[ "${1-}" != --stress ] || { stress=(python3 tests/stress.py) && shift; }
cpus=$(($(nproc) < 8 ? $(nproc) : 8))
least_jobs=${TEST_JOBS:-$cpus} most_jobs=${TEST_JOBS:-$((cpus + 4))}
if [[ ! $least_jobs =~ ^[1-9][0-9]*$ ]]; then
    echo "tests/run.sh: TEST_JOBS must be a positive number, not '$TEST_JOBS'" >&2
    exit 2
fi
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
if [[ $BUILD == *[\ :]* ]]; then # LD_PRELOAD would split such a path
    mkdir -p "$BUILD" && ln -s "$BUILD" "$work/build" && BUILD=$work/build
    chmod go+x "$work" # some tests run the programs as another user
fi
[ ! -d .fetched/bats ] || PATH=$PWD/.fetched/bats/usr/bin:$PATH
export BUILD SANITIZER TEST_PORTS=${TEST_PORTS:-$work/ports}
# Tests count characters, sort and read messages, so the user's locale must not reach them.
unset "${!LC_@}" LANGUAGE
export LANG=C.UTF-8
export PYTHONHASHSEED=0 # the order of a set must not change what a seed draws
# Tests start Python thousands of times, and a version manager's wrapper takes longer than they do.
if [ -x /usr/bin/python3 ]; then
    mkdir "$work/bin" && ln -s /usr/bin/python3 "$work/bin" && PATH=$work/bin:$PATH
fi

start() {
    local limit=1200 file=${1%%:*} part=${1#*:} # the limit is in seconds
    local bats=(bats --tap --print-output-on-failure)
    case $1 in
    cpus64/*)
        TSM_TEST_CPUS=64 start "${1#*/}"
        return
        ;;
    daemon/*) set -- BESIDE_DAEMON=1 "${bats[@]}" "tests/tools/${1#*/}" ;;
    unit/test_world:*) set -- ${EMULATOR:+"$EMULATOR"} "$BUILD/$file" "$part" ;;
    unit/*) set -- CMOCKA_MESSAGE_OUTPUT=TAP ${EMULATOR:+"$EMULATOR"} "$BUILD/$1" ;;
    sanitized/*) set -- CMOCKA_MESSAGE_OUTPUT=TAP "build-fuzz/unit/${1#*/}" ;;
    *.bats) set -- "${bats[@]}" "tests/$1" ;;
    *.bats:quick) set -- "${bats[@]}" --filter-tags quick "tests/$file" ;;
    *.bats:slow) set -- "${bats[@]}" --filter-tags '!quick' "tests/$file" ;;
    *.test) set -- "tests/$1" ;;
    *.test:*) set -- "tests/$file" "$part" ;;
    lifecycle/upgrade) set -- python3 tests/lifecycle/upgrade.py --order 'all parts in turns' ;;
    lifecycle/*) set -- python3 tests/lifecycle/run.py --scripts "tests/${1/\///scripts/}.txt" ;;
    lint:*) limit=3600 && set -- bash tests/lint.sh "$part" ;;
    search/*) set -- bash tests/search.sh --tap "${1#*/}" ;;
    growth) set -- build-fuzz/growth ;;
    fuzz) set -- bash tests/fuzz/short.sh ;;
    esac
    # A shell's background jobs ignore these two signals, but tests send them.
    TEST_SKIPS='' timeout $((limit * ${TEST_SLOWDOWN:-1})) "${stress[@]}" \
        env --default-signal=INT,QUIT "$@"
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

# Runs one program, prints its report in one piece, and notes its counts and times.
run() {
    local log=$work/${1//[\/:]/-} status report TIMEFORMAT='%2R %2U %2S'
    trap : HUP INT TERM # interrupt() finds the program as a child of this process
    if [[ -n $SANITIZER || $1 == sanitized/* ]]; then
        export ASAN_OPTIONS=${ASAN_OPTIONS-}:log_path=$log.report
        export TSAN_OPTIONS=${TSAN_OPTIONS-}:log_path=$log.report
        # Beside AddressSanitizer, gcc's runtime writes only the summary to the file.
        export UBSAN_OPTIONS=${UBSAN_OPTIONS-}:print_summary=1:report_error_type=1:log_path=$log.report
    fi
    export TSM_TEST_ASSERTIONS=$log.assertions
    { time start "$1" >"$log.out" 2>"$log.err" </dev/null; } 2>"$log.time"
    status=$?
    for report in "$log".report.*; do
        grep -qs '^SUMMARY: ' "$report" || continue
        { echo "not ok - a sanitizer's report" && sed 's/^/# /' "$report"; } >>"$log.out"
    done
    if [ -s "$log.assertions" ]; then
        { echo "not ok - an assertion" && sed 's/^/# /' "$log.assertions"; } >>"$log.out"
    fi
    # cmocka has no place for a reason, so its tests print "# skip REASON" before they skip.
    LC_ALL=C awk -v name="$1" -v file="${1%%:*}" -v status=$status -v counts="$work/counts" \
        -v times="$(tail -n 1 "$log.time")" -v list="${TEST_SKIPS-}" '
        BEGIN { sub(/^cpus64\//, "", file); sub(/^sanitized/, "unit", file); split(times, time) }
        BEGIN { while (list != "" && (getline line <list) > 0) listed[line] }
        /^1\.\.[0-9]+/ { planned += substr($1, 4) }
        /^# skip / { reason = ":" substr($0, 7) }
        tolower($0) ~ /^(ok .* |not ok [0-9]+ )# skip/ {
            if (file ~ /^unit/ && $0 ~ /ok [0-9]+ #/) why = substr(reason, 3)
            else why = match(tolower($0), /# skip +/) ? substr($0, RSTART + RLENGTH) : ""
            if (why == "") { bad++; reason = ": a skip needs a reason" }
            else if (list == "" || (file ": " why) in listed) skipped++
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
                notes = notes sprintf("not ok - %s: exit status %d after %d of %d results\n",
                    name, status, n, planned)
            }
            printf "%-37s %4d passed %2d failed %5.1f s, CPU %5.1f s\n%s",
                name, ok, bad, time[1], time[2] + time[3], notes
            printf "%d %d %d %s %.1f %.1f\n", ok, bad, skipped, name, time[1], time[2] + time[3] >>counts
            exit bad > 0
        }' "$log.out" >"$log" || {
        # A traceback has its cause last, so the end of stderr gets a share.
        { cat "$log" && failures "$log.out" | head -60 && tail -12 "$log.err"; } >"$log.again"
        { failures "$log.out" | head -200 && tail -40 "$log.err"; } >>"$log"
    }
    {
        flock 9 && echo >>"$work/printed"
        printf '[%*d%s] ' ${#total} "$(wc -l <"$work/printed")" "${total:+/$total}" && cat "$log"
    } 9<"$work/counts"
}

# Prints the programs by their wall time in tests/times.txt. A new one counts as ten seconds.
longest_first() {
    awk 'BEGIN { while ((getline <"tests/times.txt") > 0) wall[$1] = $2 }
        { print ($1 in wall) ? wall[$1] : 10, $1 }' "$work/list" | LC_ALL=C sort -srn | cut -d ' ' -f 2
}

# Sets `idle` to the time that the CPUs have been idle, in hundredths of a second.
read_idle_time() {
    local waiting
    read -r _ _ _ _ idle waiting _ </proc/stat
    idle=$((idle + waiting))
}

# Returns when another program may start: one for each CPU, and more after each half second in which
# half a CPU was idle. Many tests mostly wait, but an overload would start elections in their groups.
wait_for_room() {
    local ticks=0 idle before pid
    read_idle_time
    while :; do
        for pid in "${!running[@]}"; do
            kill -0 "$pid" 2>/dev/null || unset 'running[pid]'
        done
        ((${#running[@]} >= least_jobs)) || return 0
        sleep 0.05 # not read -t, whose timeout would abort a trap that is running
        ((++ticks % 10 == 0)) || continue
        before=$idle
        read_idle_time
        ((idle - before < 25 || ${#running[@]} >= most_jobs)) || return 0
    done
}

# Each program has a process group of its own, to which timeout passes the signal on.
interrupt() {
    local pid
    for pid in $(jobs -p); do pkill -P "$pid"; done
    wait
    exit "$1"
}
trap 'interrupt 129' HUP
trap 'interrupt 130' INT
trap 'interrupt 143' TERM

# run_all [SECONDS]: runs the programs that stdin names, but starts none after that time.
run_all() {
    local program
    while read -r program && wait_for_room && (($# == 0 || SECONDS < ${1:-0})); do
        run "$program" &
        running[$!]=$program started=$((started + 1))
    done
    wait
}

: >"$work/counts"
running=() started=0 total= # running: by process id
if [ "${1-}" = --for ]; then
    echo "starting test programs for ${2:?--for needs a number of seconds} s"
    run_all "$2"
else
    [ $# -gt 0 ] || set -- all ${LINT:+lint}
    bash tests/programs.sh "$@" >"$work/list" || exit
    total=$(wc -l <"$work/list")
    echo "running $total test programs, the longest first"
    run_all < <(longest_first)
    mkdir -p "$BUILD" && touch "$BUILD/times.txt"
    cut -d ' ' -f 4- "$work/counts" |
        LC_ALL=C sort -su -k 1,1 -o "$BUILD/times.txt" - "$BUILD/times.txt"
fi
for report in "$work"/*.again; do
    [ ! -e "$report" ] || { echo '---- failed ----' && cut -b -1000 "$report"; }
done
awk -v programs="${total:-$started}" '
    { passed += $1; failed += $2; skipped += $3 }
    END {
        failed += programs - NR
        printf "%d passed, %d failed, %d skipped\n", passed, failed, skipped
        exit failed > 0
    }' "$work/counts"
