#!/usr/bin/env bats
# tests/tools/runner.bats: tests/run.sh counts truly, and tests get ports of their own.
# shellcheck disable=SC2030,SC2031 # reported() runs in the test that calls it

setup() {
    cd "$BATS_TEST_TMPDIR" || exit 1
    mkdir -p tests/interop unit
    cp "$BATS_TEST_DIRNAME/../run.sh" tests
    export BUILD=$PWD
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
    again=${output#*interop/b.test}
    [[ $again == *interop/a.test*'# seed 7'*'# the cause'*$'\n100\n'*300$'\n1 passed, 1 failed, 0 skipped' ]]
    [ "$(wc -l <<<"$again")" -le 45 ]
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
