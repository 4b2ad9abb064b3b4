#!/usr/bin/env bash
# tests/lint.sh: form, static analysis, and the rules of the house that a compiler does not know. Prints TAP;
# runs every check, whatever the ones before it found.
set -u
cd "$(dirname "$0")/.." || exit 1
number=0 failed=0
mapfile -t c_files < <(git ls-files '*.c' '*.h')
mapfile -t shell_files < <(git ls-files '*.sh' '*.bats' .ci/run completions)
mapfile -t man_pages < <(git ls-files 'docs/man/*')

# check NAME COMMAND…: the command passes when it exits 0; what it prints is shown when it does not.
check() {
    local name=$1 out
    shift
    number=$((number + 1))
    if out=$("$@" 2>&1); then
        echo "ok $number - $name"
    else
        failed=$((failed + 1))
        echo "not ok $number - $name"
        head -60 <<<"$out" | sed 's/^/#   /'
    fi
}

# Fails when stdin has a line, and prints it.
none() {
    local found
    found=$(cat)
    [ -z "$found" ] || { echo "$found" && return 1; }
}

form() {
    clang-format --dry-run -Werror "${c_files[@]}"
}

analysis() {
    cppcheck --quiet --std=c11 --language=c --error-exitcode=1 --inline-suppr -j 2 -Ilib -Icmd -D_GNU_SOURCE \
        -DTSM_VERSION_TEXT='""' --enable=warning,performance,portability --library=posix,gnu \
        --suppressions-list=tests/cppcheck.txt lib cmd tests/bench
}

scripts() {
    shellcheck -x -e SC1091 "${shell_files[@]}"
}

# Python files that release 0.3.0 did not have; in a clone without its commit, the lifecycle test.
python_scripts() {
    local ruff files
    mapfile -t files < <(git diff --name-only --diff-filter=A f4489fb7 -- '*.py' ||
        git ls-files 'tests/lifecycle/*.py')
    if ruff=$(bash tests/find_tool.sh ruff ruff); then
        "$ruff" check --no-cache "${files[@]}"
    else
        pyflakes3 "${files[@]}"
    fi
}

# Includes run one way: from a folder to itself and to those before it in this list. A folder that has sub-folders stands
# after them: its own files are their front door. net/http stands early, as it knows nothing of what it serves.
layers() {
    git grep -nE '^#include "[a-z/]+/[a-z0-9_]+\.h"' -- 'lib/*.c' 'lib/*.h' | awk -F'[:"]' '
        function folder(path) { sub("/[^/]*$", "", path); return path }
        BEGIN {
            n = split("base sys pool raft net/http net/page codec format meta influxql " \
                "store/memory store/disk store/read store/compact store/engine store/inspect backup " \
                "query/context query/expr query/plan query/exec query/show query/change query " \
                "result net/api net/client net/objects net/backup net/inlet proxy " \
                "cluster/state cluster/transfer cluster cluster/routes ship move cli", order, " ")
            for (i = 1; i <= n; i++) rank[order[i]] = i
        }
        {
            from = folder(substr($1, 5)); to = folder($4)
            if (!(from in rank) || !(to in rank)) print $1 ":" $2 ": a folder without a place in the order: " from ", " to
            else if (rank[to] > rank[from]) print $1 ":" $2 ": " from " includes " to
        }' | none
}

# Calls between the files of these folders go one way, too: no file calls one that calls it back.
no_circles() {
    local folder source
    [ -d "${BUILD:=build}/lib" ] || { echo "nothing is built in $BUILD" && return 1; }
    for folder in lib/{base,codec,backup,result,net,proxy,cluster,ship,move,cli,query} cmd/*; do
        for source in $(git ls-files "$folder/*.c"); do
            nm "$BUILD/${source%.c}.o" | awk -v file="$source" 'NF > 1 {print file, $(NF - 1), $NF}'
        done | awk '
            $2 ~ /^[TDRB]$/ {home[$3] = $1}
            $2 == "U" {user[++n] = $1; name[n] = $3}
            END {for (i = 1; i <= n; i++) if (name[i] in home) print user[i], home[name[i]]}' | tsort 2>&1 >/dev/null
    done | none
}

one_mechanism() {
    git grep -nE 'pthread_(create|join)\(|\b(nano|u)?sleep\(|# TYPE' -- 'lib/*.c' 'cmd/*.c' |
        grep -vE '^lib/base/(job|wait|metric)\.c:' | none
}

banned_last() {
    local file last
    for file in $(git ls-files 'lib/*.c' 'cmd/*.c'); do
        last=$(grep '^#include' "$file" | tail -n 1)
        [ "$last" = '#include "base/banned.h"' ] || echo "$file: base/banned.h is not the last include"
    done | none
}

opening_comment() {
    local file
    for file in "${c_files[@]}"; do
        [ "$(head -c 2 "$file")" = '/*' ] || echo "$file: does not say at its top what it holds"
    done | none
}

short_files() {
    wc -l "${c_files[@]}" | awk '$2 != "total" && $1 > 850 {print $2 ": " $1 " lines"}' | none
}

# Objects of the build in .data or .bss are variables; constant tables of pointers are in .data.rel.ro.
no_globals() {
    local object
    [ -d "${BUILD:=build}/lib" ] || { echo "nothing is built in $BUILD" && return 1; }
    find "$BUILD/lib" -name '*.o' | while read -r object; do
        objdump -t "$object" | awk -v o="$object" '/ O \.(data|bss)/ && !/ \.data\.rel\.ro/ {print o ": " $NF}'
    done | none
}

manual() {
    local page
    [ ${#man_pages[@]} -gt 0 ] || { echo "no manual pages" && return 1; }
    for page in "${man_pages[@]}"; do
        groff -man -Tutf8 -ww -z "$page" 2>&1
    done | none
}

links() {
    local page target
    for page in $(git ls-files '*.md'); do
        grep -oE '\]\([^)#]+\)' "$page" | sed 's/^](//; s/)$//' | while read -r target; do
            case $target in *://*) continue ;; esac
            [ -e "$(dirname "$page")/$target" ] || echo "$page: no file $target"
        done
    done | none
}

# docs/design/tour.md names files and functions in `…`. The files exist, and a function() is in the last file named before it.
tour() {
    local name place=lib
    awk 'BEGIN {RS = "`"} NR % 2 == 0' docs/design/tour.md | while read -r name; do
        case $name in
        cmd/* | docs/* | lib/* | tests/*)
            place=$name
            [ -e "$place" ] || echo "docs/design/tour.md: no file $place"
            ;;
        *'()')
            grep -qrE "^[a-z].*\b${name%??}\(" "$place" 2>/dev/null || echo "docs/design/tour.md: no $name in $place"
            ;;
        esac
    done | none
}

check "clang-format has nothing to change" form
check "cppcheck finds nothing" analysis
check "shellcheck finds nothing" scripts
check "the Python linter finds nothing" python_scripts
check "includes run one way through the layers" layers
check "calls between files run one way" no_circles
check "threads, sleeps and metrics go through lib/base" one_mechanism
check "base/banned.h is included last" banned_last
check "every C file opens with what it holds" opening_comment
check "files are short" short_files
check "the library has no global mutable state" no_globals
check "manual pages render without warnings" manual
check "links between documents lead somewhere" links
check "what docs/design/tour.md names exists" tour
echo "1..$number"
[ $failed -eq 0 ]
