#!/usr/bin/env bash
# tests/programs.sh NAME...: prints the test programs that the names stand for, each once. A name is
#   a tier:     quick (or check), slow, all
#   a suite:    unit, sanitized, tools, daemon, interop, page, fuzz, lifecycle, findings, cpus64, lint
#   a program:  as this script prints it. FILE:PART is a part of a file, and FILE alone is all of it.
#   cpus64/NAME: the same as NAME, with programs that see 64 CPUs
#   a search:   search/KIND/NAME:SEED[:SIZE], of tests/searches.txt
# A bats file with tests that are tagged "quick" has the parts quick and slow.
# Environment: SANITIZER (not empty: without the suites that bring their own sanitizers).
set -u -o pipefail
cd "$(dirname "$0")" || exit 1

# These unit test programs take several seconds each, and others test the same subjects.
SLOW_UNITS='calendar|crowd|damage|delete_reach|engine_(faults|wal)|evict|far_source|flush_batch'
SLOW_UNITS+='|live_model|long_range|many_(fields|shards)|model|numbers|query_memory|regex|repair'
SLOW_UNITS+='|http_(rights|source)|intervals|server|raft_(group|legacy|members)|world.*'

quick_units() {
    programs unit | grep -vE "/test_($SLOW_UNITS)$"
}

# The quick tier may use only the packages DEBIAN_CHECK of the Makefile, and no older release.
quick() {
    quick_units
    programs tools/{query,inspect,compact,wal,csv,readme}.bats
    programs tools | grep ':quick$'
    programs interop/{admin,graphite,ingest,inlets,inspect,releases,way_back}.test \
        interop/differential.test:{http-dense,aged-dense,split,servers}
}

# A script of the suite interop names its parts in a line "# Parts: A B".
interop_parts() {
    awk 'FNR == 1 { if (whole) print whole; whole = FILENAME }
        /^# Parts: / { for (i = 3; i <= NF; i++) print FILENAME ":" $i; whole = "" }
        END { if (whole) print whole }' "$@"
}

bats_parts() {
    awk '/^# *bats +test_tags=(.*[ ,])?quick([ ,]|$)/ { quick[FILENAME]++ }
        /^@test / { tests[FILENAME]++ }
        END {
            for (i = 1; i < ARGC; i++) {
                file = ARGV[i]
                print file (quick[file] ? ":quick" : "")
                if (quick[file] && quick[file] < tests[file]) print file ":slow"
            }
        }' "$@"
}

programs() {
    local name
    for name; do
        case $name in
        tests/*) programs "${name#tests/}" || return ;;
        quick | check) quick ;;
        slow) programs all | grep -vxFf <(quick) ;;
        all) programs unit sanitized tools daemon interop page fuzz lifecycle findings cpus64 ;;
        cpus64)
            programs cpus64/tools/{query,extensions,meters,recipes,memory}.bats \
                cpus64/interop/{tsbs.test,differential.test:{dense,http-dense,aged-dense,split}}
            ;;
        cpus64/*) programs "${name#*/}" | sed 's|^|cpus64/|' ;;
        unit)
            printf '%s\n' unit/test_*.c | sed 's/\.c$//'
            programs unit/test_world:{groups,clusters,disks,sabotage}
            ;;
        sanitized) [ -n "${SANITIZER-}" ] || quick_units | sed 's/^unit/sanitized/' ;;
        tools) bats_parts tools/*.bats ;;
        daemon) grep -l '^load both_ways' tools/*.bats | sed 's/^tools/daemon/' ;;
        interop | page) interop_parts "$name"/*.test ;;
        fuzz) [ -n "${SANITIZER-}" ] || printf '%s\n' fuzz growth ;;
        lifecycle)
            printf '%s\n' lifecycle/scripts/*.txt | sed 's|scripts/||; s/\.txt$//'
            printf '%s\n' lifecycle/upgrade
            ;;
        lifecycle/*) programs lifecycle | grep -xF "$name" ;;
        tools/*.bats) [ -f "$name" ] && bats_parts "$name" ;;
        daemon/*.bats) programs daemon | grep -xF "$name" ;;
        */*.test) [ -f "$name" ] && interop_parts "$name" ;;
        tools/*.bats:* | */*.test:*) programs "${name%%:*}" | grep -xF "$name" ;;
        findings) sed '/^#/d' findings.txt ;;
        search/*:*) echo "$name" ;;
        lint) programs lint:{quick,slow} ;;
        lint:quick | lint:slow | growth | unit/test_world | unit/test_world:*) echo "$name" ;;
        unit/* | sanitized/*) name=${name%.c} && [ -f "unit/${name#*/}.c" ] && echo "$name" ;;
        *) false ;;
        esac || { echo "tests/programs.sh: no test named '$name'; its argument 'all' lists them" >&2 &&
            return 2; }
    done
}

list=$(programs "$@") || exit
awk 'NF && !seen[$0]++' <<<"$list"
