#!/usr/bin/env bats
# tests/tools/runner.bats: tests/run.sh counts truly, and tests get ports of their own.
# shellcheck disable=SC2030,SC2031 # reported() runs in the test that calls it

setup() {
    cd "$BATS_TEST_TMPDIR" || exit 1
    mkdir -p tests/{interop,unit} unit
    touch tests/unit/test_{a,missing}.c
    cp "$BATS_TEST_DIRNAME"/../{run,programs,explore,search}.sh tests
    export BUILD=$PWD
    unset TEST_JOBS
}

# program FILE STATUS OUTPUT
program() {
    printf '#!/bin/sh\nprintf "%s\\n"\nexit %s\n' "$3" "$2" >"$1"
    chmod +x "$1"
}

@test "skips are counted, and shown with their reasons" {
    program tests/interop/a.test 0 '1..2\nok 1 a\nok 2 b # SKIP no moon'
    program unit/test_a 0 '1..1\n# skip no sun\nnot ok 1 # SKIP c'
    run bash tests/run.sh interop unit/test_a
    [ "$status" -eq 0 ]
    [ "${lines[-1]}" = "1 passed, 0 failed, 2 skipped" ]
    [[ $output == *"no moon"* && $output == *"no sun"* ]]
}

@test "with a list of skips, each other skip fails" {
    program tests/interop/a.test 0 '1..2\nok 1 a # skip no moon\nok 2 b # SKIP no sun'
    program unit/test_a 0 '1..2\n# skip no sun\nnot ok 1 # SKIP c\n# skip no moon\nok 2 # SKIP d'
    printf '%s\n' 'interop/a.test: no moon' 'unit/test_a: no sun' >skips
    TEST_SKIPS=skips run bash tests/run.sh interop unit/test_a
    [ "$status" -eq 1 ]
    [ "${lines[-1]}" = "0 passed, 2 failed, 2 skipped" ]
    [[ $output == *"b # SKIP no sun: this skip is not listed in skips"* ]]
    [[ $output == *"d: no moon: this skip is not listed in skips"* ]]
}

@test "the list of skips has exactly the reasons given to no_daemon" {
    cd "$BATS_TEST_DIRNAME"
    grep '^ *no_daemon ' -- *.bats | sed -E 's|(.*): *no_daemon .(.*).$|daemon/\1: \2|' | sort -u |
        diff - <(grep ^daemon/ ../skips.txt | sort)
}

@test "outside a git checkout, lint says what it cannot check" {
    cp "$BATS_TEST_DIRNAME/../lint.sh" tests
    run bash tests/lint.sh form layers links </dev/null
    [ "$status" -eq 0 ]
    [ "$(grep -c '# SKIP .*not a git checkout' <<<"$output")" -eq 3 ]
}

@test "lint refuses a search in a message, except in reason.c" {
    local code
    cp "$BATS_TEST_DIRNAME/../lint.sh" tests
    mkdir -p lib/format
    echo 'strstr(message, "not found")' >lib/format/reason.c
    echo 'strstr(url, "://")' >lib/a.c
    git init -q . && git add .
    bash tests/lint.sh message_searches
    for code in 'strstr(err->msg, x)' 'memmem(s.p, s.n, "not found", 9)' \
        'tsm_str_starts(text, TSM_STR(TSM_INCOMPLETE))'; do
        echo "$code" >lib/a.c
        run bash tests/lint.sh message_searches
        [[ $status = 1 && $output == *lib/a.c:1:* ]]
    done
}

@test "each way to fail is counted" {
    program tests/interop/wrong.test 0 '1..1\nnot ok 1 a'
    program tests/interop/short.test 0 '1..2\nok 1 a'
    program tests/interop/status.test 3 '1..1\nok 1 a'
    program tests/interop/silent.test 0 ''
    program tests/interop/skip.test 0 '1..1\nok 1 a # skip'
    program unit/test_a 0 '1..1\nnot ok 1 # SKIP c'
    run bash tests/run.sh interop unit/test_a unit/test_missing
    [ "$status" -eq 1 ]
    [ "${lines[-1]}" = "2 passed, 7 failed, 0 skipped" ]
    run bash tests/run.sh nothing
    [ "$status" -eq 2 ]
}

@test "the reports of failed programs are repeated at the end, in short" {
    program tests/interop/a.test 1 '1..1\n# seed 7\nnot ok 1 a\n# the cause'
    sed -i '$i seq 100; seq 200 300 >&2' tests/interop/a.test
    program tests/interop/b.test 0 '1..1\nok 1 b'
    TEST_JOBS=1 run bash tests/run.sh interop
    [[ $output == *'[1/2] interop/a.test '*'[2/2] interop/b.test '* ]]
    again=${output#*interop/b.test}
    [[ $again == *interop/a.test*'# seed 7'*'# the cause'*$'\n100\n'*300$'\n1 passed, 1 failed, 0 skipped' ]]
    [ "$(wc -l <<<"$again")" -le 45 ]
}

# script NAME COMMANDS: a test program that passes if the commands do.
script() {
    printf '#!/bin/bash -e\n%s\necho 1..1; echo ok 1\n' "$2" >"tests/interop/$1.test"
    chmod +x "tests/interop/$1.test"
}

# one_cpu IDLE: the runner sees one CPU, whose idle time is this arithmetic expression.
one_cpu() {
    export OMP_NUM_THREADS=1 # for nproc
    sed -i "s|</proc/stat|<<<\"cpu 0 0 0 \$(($1)) 0 0\"|" tests/run.sh
}

@test "the longest program starts first, and a busy CPU gets no second one" {
    one_cpu 0
    script a 'echo a >>order'
    script b 'sleep 0.8; echo b >>order'
    script c 'echo c >>order'
    printf 'interop/%s.test %s 1\n' a 1.5 b 30 c 4 >tests/times.txt
    bash tests/run.sh interop
    [ "$(paste -sd ' ' order)" = 'b c a' ]
}

@test "an idle CPU gets more programs" {
    one_cpu 'SECONDS * 100'
    for name in a b; do
        script $name "touch $name; timeout 60 sh -c 'until ls a b; do sleep 0.05; done'"
    done
    bash tests/run.sh interop
}

@test "wall and CPU time are recorded, and those of other programs stay" {
    script waits 'sleep 0.5'
    script works "python3 -c 'import time"$'\n'"while time.process_time() < 0.3: pass'"
    printf '%s 0.0 0.0\n' interop/waits.test other >times.txt
    bash tests/run.sh interop
    [ "$(awk '/waits/ && $2 >= 0.5 && $3 < 0.3 || /works/ && $3 >= 0.3 || /other/' times.txt)" = \
        "$(<times.txt)" ]
    [ "$(wc -l <times.txt)" -eq 3 ]
}

@test "a runner that is terminated ends its programs, and starts no more" {
    mkfifo started
    script a "echo \$\$ >started; exec sleep 60"
    script b 'touch b'
    TEST_JOBS=1 timeout 90 bash tests/run.sh interop 3>&- & # signals its whole process group
    pid=$(<started)
    kill $!
    wait $! || status=$?
    [[ $status -eq 143 && ! -e /proc/$pid && ! -e b ]]
}

@test "the parts of a file are programs, and together run each test once" {
    mkdir tests/tools
    script a "# Parts: x y"$'\n'"echo \$1 >>ran"
    { echo "# bats test_tags=quick" && printf '@test %s { echo %s >>ran; }\n' q q s s; } >tests/tools/b.bats
    PATH=${PATH#"$BATS_LIBEXEC:"} # which has an inner program named bats
    bash tests/run.sh interop/a.test:y tools/b.bats:quick
    [ "$(sort ran | paste -sd ' ')" = 'q y' ]
    rm ran
    bash tests/run.sh interop/a.test interop tools/b.bats tools/b.bats:slow
    [ "$(sort ran | paste -sd ' ')" = 'q s x y' ]
    for wrong in interop/a.test:z unit/test_z tools/z.bats; do
        run bash tests/run.sh $wrong
        [ "$status" -eq 2 ]
    done
    sed -i '1s/quick/tls,quick/; $d' tests/tools/b.bats
    [ "$(bash tests/programs.sh tests/tools/b.bats)" = tools/b.bats:quick ]
}

@test "each test program is in exactly one tier" {
    cd "$BATS_TEST_DIRNAME/.."
    diff <({ bash programs.sh quick && bash programs.sh slow; } | sort) <(bash programs.sh all | sort)
    diff <(bash programs.sh all | grep -oE '^[a-z]*/.*\.test|^tools.*\.bats' | sort -u) \
        <(printf '%s\n' {interop,page}/*.test tools/*.bats | sort)
}

@test "CI adds up its steps, counts one that fails without a count, and ends after failed lint" {
    mkdir .ci bin
    cp "$BATS_TEST_DIRNAME/../../.ci/run" .ci
    program bin/make 0 '5 passed, 0 failed, 1 skipped'
    program tests/lint.sh 0 '1..1\nok 1'
    PATH=$PWD/bin:$PATH run bash .ci/run
    [[ $status -eq 0 && ${lines[-1]} == '16 passed, 0 failed, 3 skipped' ]]
    sed -i "2i [ \$1 != test ] || exit 2" bin/make
    PATH=$PWD/bin:$PATH run bash .ci/run
    [[ $status -eq 1 && ${lines[-1]} == '11 passed, 1 failed, 2 skipped' ]]
    program tests/lint.sh 1 '1..1\nnot ok 1'
    PATH=$PWD/bin:$PATH run bash .ci/run
    [[ $status -eq 1 && ${lines[-1]} == '5 passed, 1 failed, 1 skipped' ]]
}

@test "the jobs on GitHub together run every test program" {
    cd "$BATS_TEST_DIRNAME/.."
    sed -n 's/^ *suites://p' ../.github/workflows/test.yml | tr -d '[],' |
        xargs bash programs.sh lint:quick | sort | diff - <(bash programs.sh all lint | sort)
}

# shellcheck disable=SC2016
@test "explore gives each kind its turn and new seeds, and prints how to repeat a finding" {
    printf '%s\n' a/{x,y}' 1 echo a $SEED >>ran' 'b/z 7 echo b $SEED $N | tee -a ran; false' \
        >tests/searches.txt
    sed -i 's|< <(rounds|& \| head -n 4|' tests/explore.sh
    TEST_JOBS=1 run bash tests/explore.sh 10
    [[ $status -eq 1 && ${lines[-1]} == '2 passed, 2 failed, 0 skipped' ]]
    [[ $output == *search/a/x:* && $output == *search/a/y:* ]]
    [[ $(cut -c 1 ran | xargs) == 'a b a b' ]]
    found=$(sed -n 2p ran)
    grep -x "$found" findings/*.log
    grep -om 1 'search/b/z:.*:7' <<<"$output" >tests/findings.txt
    run bash tests/run.sh findings
    [[ $status -eq 1 && $(tail -n 1 ran) == "$found" ]]
    bash tests/explore.sh 10 a
    [ "$(sort -u ran | wc -l)" -eq 8 ]
    run bash tests/explore.sh 10 a c
    [[ $status -eq 2 && $output == *"no search 'c'"* ]]
    seq -f search/a/x:%.0f inf | timeout 90 bash tests/run.sh --for 1
}

# shellcheck disable=SC2016
@test "--stress pauses a test's daemon, and does not wake one that the test has stopped" {
    cp "$BATS_TEST_DIRNAME/../stress.py" tests
    cp /bin/bash tsm-raftd
    mkfifo never
    script a './tsm-raftd -c "read -t 200 <>never" &
        is() { timeout 90 sh -c "until grep -qP \"^$1\" /proc/$!/status; do sleep 0.05; done"; }
        is State:.t; kill -STOP $!; is TracerPid:.0; is State:.T; kill -9 $!'
    bash tests/run.sh --stress interop
}

# linter_runs COUNT [OPTION]: after one more request, the linter has run so often.
linter_runs() {
    bash "$BATS_TEST_DIRNAME/../lint_cache.sh" a.c sh -c 'echo >>runs; ! grep fault a.c' "${@:2}" &&
        [ "$(wc -l <runs)" -eq "$1" ]
}

@test "lint's cache knows the file, all headers, options and settings, and keeps no finding" {
    export XDG_CACHE_HOME=$PWD/cache LINT_SETTINGS=1 LINT_COMPILER=$'cc\n-isystem\nunit'
    echo '#include "a.h"' >a.c
    echo '#include <b.h>' >a.h
    touch unit/b.h
    linter_runs 1
    linter_runs 1
    echo '/* NOLINT */' >>unit/b.h
    linter_runs 2
    linter_runs 3 option
    LINT_SETTINGS=2 linter_runs 4
    echo fault >>a.c
    for count in 5 6; do
        run linter_runs $count
        [[ $status -eq 1 && $output == fault ]]
    done
}

@test "a broken precondition aborts, and fails a program that ignores the exit status" {
    local lib=$BATS_TEST_DIRNAME/../../lib
    printf '%s\n' '#include "store/memory/slab.h"' \
        'int main(void) { struct tsm_slab s = {0}; tsm_slab_unhold(&s, 0); }' >faulty.c
    $(load ../lib/testbed && compiler) -std=c23 -D_GNU_SOURCE -I"$lib" -ffunction-sections \
        -Wl,--gc-sections -o faulty faulty.c "$lib"/{store/memory/slab,base/assert}.c
    ulimit -c 0
    run env -u TSM_TEST_ASSERTIONS ./faulty
    [[ $status -eq 134 && $output == *'slab.c:'*'assertion failed: '*'holders > 0' ]]
    program tests/interop/a.test 0 '1..1\nok 1 a'
    sed -i '$i ./faulty 2>/dev/null' tests/interop/a.test
    run bash tests/run.sh interop
    [[ $status -eq 1 && $output == *'holders > 0'* ]]
    [ "${lines[-1]}" = "1 passed, 1 failed, 0 skipped" ]
}

# reported WORDS: faulty.c fails a program that ignores its exit status, with these words.
reported() {
    cc -w -g -fsanitize=address,undefined -fno-sanitize-recover=all -o faulty faulty.c ||
        skip "the compiler has no sanitizers"
    program tests/interop/a.test 0 '1..1\nok 1 a'
    sed -i '$i ./faulty 2>/dev/null' tests/interop/a.test
    SANITIZER=address,undefined run bash tests/run.sh interop
    [ "$status" -eq 1 ]
    [ "${lines[-1]}" = "1 passed, 1 failed, 0 skipped" ]
    [[ $output == *"$1"* ]]
}

@test "a use after free fails a program that ignores the exit status" {
    printf '%s\n' '#include <stdlib.h>' \
        'int main(void) { char *volatile p = malloc(1); free(p); return *p; }' >faulty.c
    reported heap-use-after-free
}

@test "undefined behaviour fails a program that ignores the exit status" {
    echo 'int main(void) { volatile int x = __INT_MAX__; x = x + 1; return 0; }' >faulty.c
    reported 'signed-integer-overflow faulty.c:1'
}

@test "no port is given twice in a run" {
    printf '%s\n' 150 150 150 |
        TEST_PORTS=${TEST_PORTS:-ports} xargs -n 1 -P 3 python3 "$BATS_TEST_DIRNAME/../lib/testbed.py" >given
    [ "$(tr ' ' '\n' <given | sort -u | wc -l)" -eq 450 ]
}
