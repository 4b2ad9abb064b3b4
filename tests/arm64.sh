#!/usr/bin/env bash
# tests/arm64.sh PACKAGE...: for make test-arm64. Builds the unit tests of formats and queries for
# arm64, and runs them under qemu. The packages are Debian's libraries. They are unpacked in
# build-arm64/root once, with lists of their own: the machine's apt learns of no other architecture.
set -eu
cd "$(dirname "$0")/.."
. tests/roots.sh
export BUILD=$PWD/build-arm64
root=$BUILD/root

FORMATS='base|batch|codec|csv.*|entry|exact|golden|influx_wal|input|line.*|manifest|memtable|meta_db'
FORMATS+='|num|numbers|series_key|summary|tag_index|time|tombstone|tsm_.*|values|vector|wal|zone'
FORMATS+='|dense_.*'
QUERIES='aggregate_state|answers|lexer|math|parser|print|regex|result_writer|rows_stream|select|show'
QUERIES+='|intervals|shortcuts|transform|value_sort'

apt_arm64() {
    apt-get -qq -oAPT::Architecture=arm64 -oAPT::Architectures=arm64 -oAPT::Sandbox::User="$(id -un)" \
        -oDir::Etc::sourcelist="$apt/sources.list" -oDir::Etc::sourceparts=/dev/null \
        -oDir::State="$apt" -oDir::State::status="$apt/status" -oDir::Cache="$apt" \
        -oDebug::NoLocking=1 "$@"
}

unpack_libraries() {
    local apt=$BUILD/apt release mirror package link
    release=$(. /etc/os-release && echo "$VERSION_CODENAME")
    mirror=$(find_mirror)
    rm -rf "$apt" "$root"
    mkdir -p "$apt"/{lists,archives}/partial "$root/usr/lib"
    touch "$apt/status"
    echo "deb $mirror $release main" >"$apt/sources.list"
    apt_arm64 update
    apt_arm64 install --download-only --no-install-recommends -y "$@"
    ln -s usr/lib "$root/lib"
    for package in "$apt"/archives/*.deb; do
        dpkg-deb --fsys-tarfile "$package" | tar -x --keep-directory-symlink -C "$root"
    done
    # Absolute links would lead into this machine's own libraries.
    find "$root/usr/lib" -lname '/*' | while read -r link; do
        ln -sfn "$root$(readlink "$link")" "$link"
    done
    FOREIGN=arm64 sh scripts/fetch-library.sh raft "$root/raft"
    FOREIGN=arm64 sh scripts/fetch-library.sh llhttp "$root/llhttp"
    rm -rf "$apt"
    echo "$*" >"$root/packages"
}

if ! command -v apt-get >/dev/null; then
    echo "skipped: the libraries for arm64 come from Debian, and there is no apt-get"
    echo "0 passed, 0 failed, 1 skipped"
    exit
fi
set -- "$@" "libstdc++-$(/usr/bin/gcc -dumpversion)-dev"
[ "$(cat "$root/packages" 2>/dev/null)" = "$*" ] || unpack_libraries "$@"

mapfile -t tests < <(cd tests && printf '%s\n' unit/test_*.c | sed 's/\.c$//' |
    grep -E "/test_($FORMATS|$QUERIES)$")
PKG_CONFIG_SYSROOT_DIR=$root \
    PKG_CONFIG_LIBDIR=$root/usr/lib/aarch64-linux-gnu/pkgconfig:$root/usr/share/pkgconfig \
    make --no-print-directory -j"$(nproc)" BUILD=build-arm64 SANITIZER= \
    CC="clang-22 --target=aarch64-linux-gnu --sysroot=$root" AR=aarch64-linux-gnu-ar \
    LIBRAFT="$root/raft" LLHTTP="$root/llhttp" "${tests[@]/#/build-arm64/}"
# qemu's default CPU authenticates pointers, which makes it many times slower.
EMULATOR=qemu-aarch64 QEMU_CPU=cortex-a72 QEMU_LD_PREFIX=$root SANITIZER='' bash tests/run.sh "${tests[@]}"
