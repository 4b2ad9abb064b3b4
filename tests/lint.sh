#!/usr/bin/env bash
# tests/lint.sh: form, static analysis, and the rules of the house that a compiler does not know. Prints TAP;
# runs every check, whatever the ones before it found.
# Arguments: the functions of the checks to run, or the tier quick or slow (default: all).
set -u
cd "$(dirname "$0")/.." || exit 1
number=0 failed=0 wanted=" $* "
: "${BUILD:=build}"
BASELINE=f4489fb7 # release 0.3.0
# A source archive may also be unpacked inside another project's repository.
if in_git=$(git ls-files --error-unmatch tests/lint.sh 2>/dev/null); then
    mapfile -t c_files < <(git ls-files '*.c' '*.cc' '*.h')
    mapfile -t shell_files < <(git ls-files '*.sh' '*.bats' .ci/run completions scripts)
    mapfile -t man_pages < <(git ls-files 'docs/man/*')
fi
WITHOUT_GIT=' analysis no_globals tour time_budget lifecycle_scripts '
SLOW=' analysis c_lint cxx_lint no_circles no_globals ' # these take minutes, or need the build

# check NAME COMMAND…: the command passes when it exits 0; what it prints is shown when it does not.
# With status 77 it is skipped, and its last line says why. Status 78: it applies to no file.
check() {
    local name=$1 tier=quick out status
    shift
    [[ $SLOW != *" $1 "* ]] || tier=slow
    [[ $wanted == '  ' || $wanted == *" $1 "* || $wanted == *" $tier "* ]] || return 0
    number=$((number + 1))
    if [[ -n $in_git || $WITHOUT_GIT == *" $1 "* ]]; then
        out=$("$@" 2>&1)
        status=$?
    else
        out='git lists the files to check, and this is not a git checkout' status=77
    fi
    if [ $status -eq 0 ]; then
        echo "ok $number - $name"
    elif [[ $status -eq 78 && -z $out ]]; then
        echo "ok $number - $name (there are no such files)"
    elif [ $status -eq 77 ]; then
        echo "ok $number - $name # SKIP ${out##*$'\n'}"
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
    mapfile -t files < <(find lib cmd tests/bench -name '*.c')
    each_c_file tests/cppcheck.txt cppcheck --quiet --std=c11 --language=c --error-exitcode=1 \
        --inline-suppr -Ilib -Icmd -D_GNU_SOURCE -DTSM_VERSION_TEXT='""' --library=posix,gnu \
        --enable=warning,performance,portability --suppressions-list=tests/cppcheck.txt {}
}

scripts() {
    printf '%s\0' "${shell_files[@]}" | xargs -0 -n 8 -P "$(nproc)" shellcheck -x -e SC1091
}

# new_files LANGUAGE [PATHSPEC…]: sets `files` to those that the baseline had neither there nor in
# another place. A script counts by its #! line, too. Ends the calling check if there are none.
new_files() {
    local language=$1 added file
    shift
    if ! git cat-file -e "$BASELINE^{commit}" 2>/dev/null; then
        echo "this clone does not have the commit $BASELINE, which tells new files from old"
        exit 77
    fi
    # Over the whole tree, since a pathspec would hide where a moved file came from.
    added=$(git diff-index -z -M50% -l0 --diff-filter=A --name-only $BASELINE -- | tr '\0' '\n'
        exit "${PIPESTATUS[0]}") || exit 1
    # A file that changed much before it moved resembles the baseline too little for that. So the
    # moves since release 0.5.0 are also followed commit by commit.
    added=$(git log --reverse --format= -M80% --diff-filter=R --name-status a6e2c9bc.. |
        awk -F '\t' 'NF == 1 { old[$1] } $2 in old { old[$3]; print $3 }' \
            <(git ls-tree -r --name-only $BASELINE) - | grep -vFxf - <(echo "$added"))
    files=()
    while IFS= read -r file; do
        case $language:$file in
        c:*.[ch] | c++:*.cc | python:*.py | node:*.js | node:*.[cm]js) files+=("$file") ;;
        *) head -n 1 "$file" | grep -qE "^#!.*\b${language}3?\b" && files+=("$file") ;;
        esac
    done < <(git ls-files -z -- "$@" | tr '\0' '\n' | grep -Fx -- "$added")
    [ ${#files[@]} -gt 0 ] || exit 78
}

# make_words TEXT: the words that TEXT stands for in a recipe of the Makefile, one a line.
make_words() {
    MAKEFLAGS='' make -s --no-print-directory SANITIZER= --eval "words: ; @printf '%s\n' $1" words
}

preprocessor_flags() {
    make_words "-std=c23 \$(CPPFLAGS) -Itests/unit -Itests/torture -Itests/fuzz"
}

# each_c_file CONFIGURATION LINTER ARGUMENT…: runs it for each of `files`, in the place of {},
# through tests/lint_cache.sh. CONFIGURATION is a file that the linter reads.
each_c_file() {
    local -x LINT_SETTINGS LINT_COMPILER
    LINT_COMPILER=$(make_words "\$(CC)" && preprocessor_flags) || return
    LINT_SETTINGS=$("$2" --version | grep -v 'Host CPU' && b2sum "$1" - <"$(command -v "$2")" &&
        find lib cmd tests -name "${1##*/}" -exec b2sum {} +) || return
    printf '%s\0' "${files[@]}" | xargs -0 -P "$(nproc)" -I{} bash tests/lint_cache.sh {} "${@:2}"
}

# npm_tool PROGRAM ARGUMENT…: runs one of tests/package.json, which is installed in $BUILD first.
# Debian's packages of these tools can conflict with a Node.js from elsewhere.
npm_tool() {
    local folder=$BUILD/linters
    mkdir -p "$folder" || return
    # shellcheck disable=SC2094 # The file is only read.
    (flock 9 && { cmp -s tests/package.json "$folder/installed" ||
        { cp tests/package.json "$folder" &&
            npm install --no-audit --no-fund --ignore-scripts --loglevel error --prefix "$folder" &&
            cp tests/package.json "$folder/installed"; }; }) >/dev/null 9<tests/package.json ||
        return 1
    NODE_PATH=$folder/node_modules "$folder/node_modules/.bin/$1" "${@:2}"
}

c_lint() {
    local flags
    new_files c
    mapfile -t flags < <(preprocessor_flags)
    each_c_file .clang-tidy clang-tidy-22 --quiet {} -- -fno-caret-diagnostics "${flags[@]}"
}

# Without the cache, which reads only C.
cxx_lint() {
    local flags
    new_files c++
    mapfile -t flags < <(make_words "-std=c++23 -fno-exceptions \$(CPPFLAGS)")
    clang-tidy-22 --quiet "${files[@]}" -- -fno-caret-diagnostics "${flags[@]}"
}

python_lint() {
    local ruff
    new_files python
    if ruff=$(bash tests/find_tool.sh ruff ruff); then
        "$ruff" check --no-cache "${files[@]}"
    else
        pyflakes3 "${files[@]}"
    fi
}

workflows() {
    local actionlint
    actionlint=$(bash tests/find_tool.sh actionlint actionlint) ||
        { echo "there is no actionlint, and no micromamba to install it" && return 77; }
    "$actionlint" .github/workflows/*.yml
}

python_types() {
    new_files python ':!tests'
    mypy --strict --scripts-are-modules --follow-imports=silent --cache-dir=/dev/null "${files[@]}"
}

javascript_lint() {
    new_files node
    sh scripts/check-node.sh || return 77
    npm_tool eslint -c tests/eslint.config.cjs --max-warnings 0 "${files[@]}"
}

# tsc also reports on the older modules that a new one imports; those findings do not count.
javascript_types() {
    local out old
    new_files node ':!tests'
    sh scripts/check-node.sh || return 77
    out=$(npm_tool tsc --allowJs --checkJs --noEmit --strict --skipLibCheck \
        --target esnext --module esnext --moduleResolution bundler "${files[@]}" 2>&1) && return
    old=$(git ls-files '*js' | grep -vFx "${files[@]/#/-e}" | sed 's/$/(/')
    grep -v '^ ' <<<"${out:-tsc failed}" | grep -vFf <(printf %s "$old") | none
}

# Includes run one way: from a folder to itself and to those before it in this list. A folder that has sub-folders stands
# after them: its own files are their front door. http stands early, as it knows nothing of what it serves.
# Some sub-folders only group the files of one layer by subject: folder() names them.
layers() {
    git grep -nE '^#include "[a-z_/]+/[a-z0-9_]+\.h"' -- 'lib/*.c' 'lib/*.h' | awk -F'[:"]' '
        function folder(path) {
            sub("/[^/]*$", "", path)
            if (path ~ "^(table/|query/exec/|http/|cluster/(inventory|recovery|health|cardinality)$)")
                sub("/[^/]*$", "", path)
            return path
        }
        BEGIN {
            n = split("base sys pool raft http page codec format table meta influxql " \
                "store/memory store/inventory store/disk store/read store/compact " \
                "store/engine store/inspect backup " \
                "query/context query/expr query/plan query/exec query/show query/change query " \
                "result api client objects backup_port proxy proxy/mirror inlet " \
                "cluster/state cluster/transfer cluster/sharding cluster cluster/routes ship move edit cli", order, " ")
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
    [ -d "$BUILD/lib" ] || { echo "nothing is built in $BUILD" && return 1; }
    for folder in lib/{base,codec,table,backup,result,http,api,client,objects,backup_port,inlet,proxy,cluster,ship,move,cli,query} \
        cmd/*; do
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
        grep -vE '^lib/base/(job|wait|metric)\.c:' | none || return
    # Only lib/client and its ping interpret a server's error statuses; pools have their own.
    git grep -nE 'status (/ 100|[=!<>]=? [345][0-9]{2}\b)' -- 'lib/*.c' 'cmd/*.c' |
        grep -vE '^lib/((client|api|http)/|pool/|sys/liveness)' | none || return
    # These callbacks of a sink may be NULL.
    git grep -nE '(->|\.)(statement|series)_(begin|end)\(' -- 'lib/*.c' 'cmd/*.c' | none
}

# A message is recognised by the name of its variable, or by the phrase that is sought.
message_searches() {
    local search='\b(str(case)?str|memmem|strn(case)?cmp|tsm_str_starts|fnmatch|sscanf)\('
    local message='[^,]*\b(msg|message|cause|warnings?|fault|why|error|trouble|hints)\b'
    local phrase='[^;"]*("[^"]*[a-z] [a-zA-Z]|TSM_(INCOMPLETE|LEFT_OUT|UNREADABLE|\w+_CURE)\b)'
    local allowed=(
        -e '^lib/(sys/(curl_library|liveness)|http/gzip)\.c:.*\(why, ' # of libcurl and zlib
        -e 'DENSE_MARK|, MARK, |" adoption begin:"|"at s3://"|"verify repair '      # not messages
        -e 'cause.msg, (g->work|"csv: ")|cause, " --"|message, path, n'    # to reword a message
    )
    git grep -nE "$search($message|$phrase)" -- {lib,cmd}'/*.[ch]' ':!lib/format/reason.c' |
        grep -vE "${allowed[@]}" | none
}

# The inventory, verify and repair may list any folder. So may the layers that know no shards.
listings() {
    git grep -E '\b(tsm_(fs|tail)_list|(fd)?opendir|scandir|n?ftw|glob)\(|(fs|posix)(->|\.)list\b' \
        -- 'lib/*.c' 'cmd/*.c' ':!lib/'{sys,pool,raft,proxy,store/inventory} \
        ':!lib/store/inspect/'{verify,repair}'*' | awk -F'[: ]' '
        NR == FNR { allowed[$1] = $2; next }
        { calls[$1]++ }
        END {
            for (file in calls)
                if (calls[file] != allowed[file] + 0) print file ": see tests/listings.txt"
            for (file in allowed)
                if (file != "#" && !(file in calls)) print file ": stale in tests/listings.txt"
        }' tests/listings.txt - | none
}

# Two types of one name cannot meet in one file, and mislead a search.
unique_types() {
    git grep -oE '^(typedef )?(struct|union|enum) tsm_\w+ \{' -- lib cmd | awk -F'[: ]' '
        { name = $(NF - 1) }
        name in home { print $1 ": " name " is also defined in " home[name] }
        { home[name] = $1 }' | none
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
    [ -d "$BUILD/lib" ] || { echo "nothing is built in $BUILD" && return 1; }
    # A signal handler has no argument for its state, and mappings are limited per process.
    # Hidden files must be absent for every user of tsm_fs_posix.
    find "$BUILD/lib" -name '*.o' ! -name bus_error.o ! -name hidden.o \
        ! -name map_budget.o | while read -r object; do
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

# CI must fit into its time on two cores. A program that tests/times.txt lacks counts as 10 s.
time_budget() {
    SANITIZER='' bash tests/programs.sh all lint | awk -v budget=85 '
        NR == FNR { cpu[$1] = $3; next }
        { minutes += ($1 in cpu ? cpu[$1] : 10) / 60 }
        END {
            printf "%.1f CPU minutes of %d: move repetitions to make explore\n", minutes, budget
            exit !minutes || minutes > budget
        }' tests/times.txt -
}

lifecycle_scripts() {
    python3 tests/lifecycle/run.py --check-scripts
}

check "clang-format has nothing to change" form
check "cppcheck finds nothing" analysis
check "shellcheck finds nothing" scripts
check "actionlint finds nothing" workflows
check "clang-tidy finds nothing in new C" c_lint
check "clang-tidy finds nothing in C++" cxx_lint
check "ruff or pyflakes finds nothing in new Python" python_lint
check "mypy finds nothing in new Python source" python_types
check "eslint finds nothing in new JavaScript" javascript_lint
check "tsc finds nothing in new JavaScript source" javascript_types
check "includes run one way through the layers" layers
check "calls between files run one way" no_circles
check "threads, sleeps and metrics go through lib/base" one_mechanism
check "a shard's files are listed by the inventory" listings
check "only format/reason.c searches messages" message_searches
check "no type name is defined twice" unique_types
check "base/banned.h is included last" banned_last
check "every C file opens with what it holds" opening_comment
check "files are short" short_files
check "the library has no global mutable state" no_globals
check "manual pages render without warnings" manual
check "links between documents lead somewhere" links
check "what docs/design/tour.md names exists" tour
check "the tests fit into their budget of CPU time" time_budget
check "each lifecycle operation is in a replayed script" lifecycle_scripts
echo "1..$number"
[ $number -gt 0 ] && [ $failed -eq 0 ]
