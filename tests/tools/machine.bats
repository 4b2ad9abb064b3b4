#!/usr/bin/env bats
# tests/tools/machine.bats: other machines: the defaults under limits, and what the build says is missing.
# shellcheck disable=SC2030,SC2031 # each test sets its own limits
# shellcheck disable=SC2154 # testbed.bash sets root
bats_require_minimum_version 1.5.0
load ../lib/testbed

setup() {
    enter_test
    pid='' limited=()
}

teardown() {
    [ -z "$pid" ] || kill -9 "$pid" 2>/dev/null || true
}

# cgroup CPU.MAX MEMORY.MAX: "${limited[@]}" COMMAND runs it with a /proc that names a folder with
# these files as its cgroup. Nothing is enforced.
cgroup() {
    mkdir -p cg/own
    echo "$1" >cg/own/cpu.max
    echo "$2" >cg/memory.max
    echo 0::/own >cgroup
    echo "30 22 0:26 / $PWD/cg rw - cgroup2 cgroup2 rw" >mountinfo
    # shellcheck disable=SC2016 # for the inner shell
    limited=(unshare -m sh -c 'mount --bind cgroup /proc/$$/cgroup &&
        mount --bind mountinfo /proc/$$/mountinfo && exec "$@"' -)
    "${limited[@]}" true || skip "no mount namespaces"
}

# threads OPTION...: how many a query has.
threads() {
    "${limited[@]}" tsm-query -d data -b db "$@" 'EXPLAIN ANALYZE SELECT v FROM m' |
        sed -n 's/.*threads: \([0-9]*\).*/\1/p'
}

# logs TEXT: waits for it.
logs() {
    wait_until grep -qF -- "$1" log
}

# serve PROGRAM OPTION...: ends the one before.
serve() {
    teardown
    [ -z "$pid" ] || wait "$pid" || true
    : >log
    "${limited[@]}" "$@" --bind 127.0.0.1:0 2>>log 3>&- &
    pid=$!
    logs 'ready on'
}

@test "threads follow taskset, unless --jobs is given" {
    tsm-ingest -q -d data -b db <<<'m v=1 1'
    limited=(taskset -c "$(taskset -cp $$ | grep -o '[0-9]*$')")
    [ "$(threads)" = 1 ]
    [ "$(threads --jobs 3)" = 3 ]
}

@test "threads follow the quota of a cgroup, and are no more than the CPUs" {
    tsm-ingest -q -d data -b db <<<'m v=1 1'
    cgroup '50000 100000' max
    [ "$(threads)" = 1 ]
    cgroup '1000000000 1000' max
    [ "$(threads)" = "$(python3 -c 'import os; print(len(os.sched_getaffinity(0)))')" ]
}

@test "a tool takes half of the cgroup's memory, unless --memory is given" {
    tsm-ingest -q -d data -b db <<<'m v=1 1'
    python3 -c 'print("SELECT v" + ",v" * 2000000 + " FROM m")' >text
    cgroup max $((80 << 20))
    run -1 "${limited[@]}" tsm-query -d data -b db --file text
    [[ $output == *"memory limit of $((40 << 20)) bytes"*"a tool's --memory"* ]]
    run -1 "${limited[@]}" tsm-query -d data -b db --file text --memory 60M
    [[ $output == *"memory limit of $((60 << 20)) bytes"* ]]
    cgroup max $((8 << 20))
    "${limited[@]}" tsm-ingest -q -d data -b db <<<'m v=2 2'
    "${limited[@]}" tsm-compact -q -d data --cold 0
}

@test "the daemon fits its defaults to the cgroup, also with the installed configuration" {
    cgroup max $((600 << 20))
    cp "$root/share/tsm-raftd.yaml" config.yaml
    serve tsm-raftd -c config.yaml --backup-bind none
    logs 'the cgroup allows 600M: --memory is 150M, --query-memory 100M'
    kill -HUP "$pid"
    logs 'changed: nothing'
    run -1 grep 'needs a restart' log
    serve tsm-raftd --backup-bind none --memory 512M
    logs '--memory is 512M, --query-memory 100M'
    cgroup max $((2400 << 20))
    serve tsm-raftd --backup-bind none
    logs '--memory is 600M, --query-memory 400M'
    cgroup max $((3 << 30))
    serve tsm-raftd --backup-bind none
    run -1 grep cgroup log
}

@test "the defaults follow physical memory if the cgroup allows more" {
    cgroup max $((8 << 30))
    gcc -shared -fPIC -o small.so -x c - <<'END'
#include <unistd.h>
long __sysconf(int name);
long sysconf(int name) { return name == _SC_PHYS_PAGES ? (600L << 20) / getpagesize() : __sysconf(name); }
END
    limited+=(env LD_PRELOAD="$PWD/small.so" ASAN_OPTIONS="${ASAN_OPTIONS-}:verify_asan_link_order=0")
    serve tsm-raftd --backup-bind none
    logs 'the machine has 600M: --memory is 150M, --query-memory 100M'
    serve tsm-proxy --backend "http://127.0.0.1:$(free_ports 1)"
    logs 'the machine has 600M: --memory is 300M, --query-memory 75M'
}

@test "the log of a single daemon does not speak of members" {
    serve tsm-raftd -d data --backup-bind none
    tsm-query -d data 'CREATE DATABASE db'
    kill "$pid" && wait "$pid"
    run -1 grep members log
}

@test "the proxy fits its defaults to the cgroup" {
    cgroup max $((256 << 20))
    serve tsm-proxy -c "$root/share/tsm-proxy.yaml" \
        --backend "http://127.0.0.1:$(free_ports 1)"
    logs 'the cgroup allows 256M: --memory is 128M, --query-memory 32M'
}

# build ARGUMENT...: into an empty folder; make's own line about the failure is left out.
build() {
    MAKEFLAGS='' make -j4 --no-print-directory -C "$root" BUILD="$PWD/build" SANITIZER= "$@" 2>&1 |
        grep -vE '^make(\[[0-9]+\])?: '
    return "${PIPESTATUS[0]}"
}

# libraft FOLDER MINOR RELEASE: a header that has only its version.
libraft() {
    mkdir -p "$1"
    printf '#define RAFT_VERSION_%s %s\n' MAJOR 0 MINOR "$2" RELEASE "$3" >"$1/raft.h"
}

@test "a 32-bit build stops with one line" {
    case $(uname -m) in x86_64) ;; *) skip "only the compiler of amd64 has -m32" ;; esac
    narrow="$(compiler) -m32"
    run -2 build CC="$narrow" all test-programs
    [ "$output" = "tsmkit needs a 64-bit system: '$narrow' builds 32-bit programs" ]
}

@test "an old or missing compiler stops the build" {
    printf '%s\n' '#!/bin/sh' 'exec gcc -w -U__GNUC__ -D__GNUC__=15 "$@"' >old-gcc
    chmod +x old-gcc
    run -2 build CC="$PWD/old-gcc"
    [[ $output == "tsmkit needs GCC 16 or clang 22, but '$PWD/old-gcc' is older"* ]]
    run -2 build CC=no-such-cc
    [[ $output == "tsmkit needs GCC 16 or clang 22, but 'no-such-cc' does not work"* ]]
}

@test "a compiler without C++ stops the build" {
    printf '%s\n' '#!/bin/sh' 'case $* in *c++*) exit 1 ;; esac' \
        "exec $(compiler) \"\$@\"" >only-c
    chmod +x only-c
    run -2 build CC="$PWD/only-c" APT=
    [[ ${lines[0]} == "tsmkit needs g++ for RE2"* ]]
}

@test "without apt, the build names all that is missing at once" {
    mkdir modules
    for folder in $(pkg-config --variable pc_path pkg-config | tr : ' '); do
        [ ! -d "$folder" ] || find "$folder/" -name '*.pc' -exec ln -sf -t modules {} +
    done
    rm modules/{libjwt,snappy}.pc
    PKG_CONFIG_LIBDIR=$PWD/modules PKG_CONFIG_PATH='' run -2 build APT= DYGRAPHS=none.js \
        LIBRAFT="$PWD/none" LLHTTP="$PWD/none" demo
    [[ ${lines[1]} == *"pkg-config: snappy libjwt" ]]
    [[ ${lines[2]} == "missing: none.js"* ]]
    [[ ${lines[3]} == "missing: "*llhttp*LLHTTP=FOLDER* ]]
    [[ ${lines[4]} == "missing: libraft"*LIBRAFT=FOLDER* ]]
    [ ${#lines[@]} -eq 5 ]
    [ ! -e build ]
}

@test "libraft comes from a given folder, and only in the version that is safe" {
    libraft old 18 1
    run -2 build LIBRAFT="$PWD/old"
    [[ $output == "libraft 0.18.1 is too old to be safe"* ]]
    : >old/raft.h
    run -2 build LIBRAFT="$PWD/old"
    [[ $output == "libraft is too old to be safe"* ]]
    libraft new 23 0
    run -2 build LIBRAFT="$PWD/new"
    [[ $output == "libraft 0.23.0 is not the version"* ]]

    libraft prefix/include 22 1
    run -2 build LIBRAFT="$PWD/prefix"
    [[ $output == "missing: libraft.a"* ]]
    mkdir prefix/lib64 && touch prefix/lib64/libraft.a
    run -0 build LIBRAFT="$PWD/prefix" "$PWD/build/prerequisites"
    run -0 build LIBRAFT="$PWD/prefix" -n "$PWD/build/tsm-raftd"
    [[ $output == *"-isystem $PWD/prefix/include "*" $PWD/prefix/lib64/libraft.a "* ]]
}

@test "a libraft from after the tag is refused, although it has the same number" {
    libraft head 22 1
    touch head/libraft.a
    printf '%s\n' '#if 0' 'typedef OLD_FIELDS old;' '#endif' >>head/raft.h
    run -2 build LIBRAFT="$PWD/head" "$PWD/build/prerequisites"
    [[ $output == "this libraft is newer than the tag v0.22.1"* ]]
}

@test "llhttp comes from a given folder, from version 9.2 on" {
    mkdir own && touch own/libllhttp.a
    printf '#define LLHTTP_VERSION_%s %s\n' MAJOR 9 MINOR 1 >own/llhttp.h
    run -2 build LLHTTP="$PWD/own" "$PWD/build/prerequisites"
    [[ $output == "llhttp 9.1 is too old"* ]]
    sed -i 's/ 1$/ 10/' own/llhttp.h
    run -0 build LLHTTP="$PWD/own" "$PWD/build/prerequisites"
    run -0 build LLHTTP="$PWD/own" -n "$PWD/build/tsm-raftd"
    [[ $output == *"-isystem $PWD/own "*" $PWD/own/libllhttp.a "* ]]
}

@test "libjwt must have the API of its versions 1 and 2" {
    export PKG_CONFIG_PATH=$PWD:${PKG_CONFIG_PATH-}
    libraft raft 22 1
    touch raft/libraft.a
    for version in 1.9.0 3.0.0; do
        printf '%s\n' 'Name: libjwt' 'Description: tokens' "Version: $version" >libjwt.pc
        run -2 build LIBRAFT="$PWD/raft" "$PWD/build/prerequisites"
        [[ $output == "libjwt $version is not supported"* ]]
    done
    sed -i s/3.0.0/2.1.0/ libjwt.pc
    run -0 build LIBRAFT="$PWD/raft" "$PWD/build/prerequisites"
}
