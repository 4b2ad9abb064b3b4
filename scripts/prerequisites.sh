#!/bin/sh
# scripts/prerequisites.sh MODULE...: can this machine build tsmkit? If not, it names all that is
# missing, and exits with 1. The modules are pkg-config's.
# Environment, from the Makefile: COMPILE (the compiler with its flags), PKG_CONFIG, LIBRAFT_A,
# LLHTTP_A, DYGRAPHS.
set -u
failed=0

complain() {
    echo "$*" >&2
    failed=1
}

# expand MACRO [FLAG...]: what the preprocessor makes of it.
expand() {
    macro=$1
    shift
    echo "$macro" | eval "$COMPILE"' "$@" -E -P -x c -' 2>/dev/null | tail -n 1
}

# Prints the command that installs the compiler and all modules on Fedora or Arch.
suggest_packages() {
    if command -v apt-get >/dev/null; then
        return
    elif command -v dnf >/dev/null; then
        complain "to install: sudo dnf install gcc gcc-c++ pkgconf-pkg-config$(
            printf " 'pkgconfig(%s)'" "$@" | sed "s/'pkgconfig(msgpack[-c]*)'/msgpack-devel/")"
    elif command -v pacman >/dev/null; then
        complain "to install: sudo pacman -S --needed gcc pkgconf $(echo "$*" | sed -E '
            s/lib(lz4|zstd|xxhash|curl)/\1/g; s/yaml-0.1/libyaml/
            s/libcrypt/libxcrypt/; s/msgpack(-c)?/msgpack-c/')"
    fi
}

# First of all, as an older compiler does not know the flags.
compiler=${COMPILE%% -std=*} advice='name another by make CC=...'
case $(echo __clang_major__ __GNUC__ | eval "$compiler -E -P -x c -" 2>/dev/null | tail -n 1) in
'' | '__clang_major__ 1'[6-9] | '__clang_major__ '[2-9][0-9] | 2[2-9]\ * | [3-9][0-9]\ *) ;;
*)
    echo "tsmkit needs GCC 16 or clang 22, but '$compiler' is older: $advice" >&2
    exit 1
    ;;
esac

case $(expand __SIZEOF_POINTER__) in
8) ;;
'')
    complain "tsmkit needs GCC 16 or clang 22, but '$compiler' does not work: $advice"
    suggest_packages "$@"
    ;;
*) complain "tsmkit needs a 64-bit system: '$compiler' builds 32-bit programs" ;;
esac
[ $failed = 0 ] || exit 1

if ! eval "$compiler" -std=c++23 -include string_view -E -x c++ /dev/null \
    >/dev/null 2>&1; then
    complain "tsmkit needs g++ for RE2: '$compiler' cannot compile C++23"
    suggest_packages "$@"
fi

if command -v "$PKG_CONFIG" >/dev/null; then
    missing=
    for module; do
        "$PKG_CONFIG" --cflags "$module" >/dev/null 2>&1 || missing="$missing $module"
    done
    [ -z "$missing" ] || complain "missing libraries, by their names in pkg-config:$missing"
    [ -z "$missing" ] || suggest_packages "$@"
    # Version 3 has another API.
    if version=$("$PKG_CONFIG" --modversion libjwt 2>/dev/null) &&
        ! "$PKG_CONFIG" --exists 'libjwt >= 1.10' 'libjwt < 3'; then
        complain "libjwt $version is not supported: tsmkit needs 1.10 or later, but not 3"
    fi
else
    complain "missing: $PKG_CONFIG, which finds these libraries: $*"
    suggest_packages "$@"
fi

[ -f "$DYGRAPHS" ] ||
    complain "missing: $DYGRAPHS; make DYGRAPHS=FILE takes another copy, as from npm's dygraphs"

# Versions before 9.2 lack checks against request smuggling.
advice='make LLHTTP=FOLDER takes llhttp.h and libllhttp.a from there'
version=$(expand LLHTTP_VERSION_MAJOR.LLHTTP_VERSION_MINOR -imacros llhttp.h | tr -d ' ')
case $version in
'') complain "missing: llhttp; $advice" ;;
[0-8].* | 9.[01]) complain "llhttp $version is too old: tsmkit needs 9.2 or later; $advice" ;;
*) [ "$LLHTTP_A" = -lllhttp ] || [ -f "$LLHTTP_A" ] || complain "missing: libllhttp.a; $advice" ;;
esac

# lib/raft/workarounds.c writes into the state of this very version.
advice='make LIBRAFT=FOLDER takes raft.h and libraft.a of the tag v0.22.1 from there'
version=$(expand RAFT_VERSION_MAJOR.RAFT_VERSION_MINOR.RAFT_VERSION_RELEASE -imacros raft.h | tr -d ' ')
case $version in
0.22.1)
    # Later commits have the same number, but other rules for who frees the memory of an event.
    # Their header got this typedef before the first of those changes.
    header=$(eval "$COMPILE -imacros raft.h -E -x c /dev/null" |
        sed -n 's|^# 1 "\(.*/raft\.h\)".*|\1|p' | head -n 1)
    if grep -q 'typedef OLD_FIELDS' "$header"; then
        complain "this libraft is newer than the tag v0.22.1, and would crash the daemon; $advice"
    elif [ ! -f "$LIBRAFT_A" ]; then
        complain "missing: libraft.a; $advice"
    fi
    ;;
'') complain "missing: libraft; $advice" ;;
RAFT* | 0.?.* | 0.1?.* | 0.2[01].* | 0.22.0)
    version=${version##RAFT*} # the oldest ones do not tell theirs
    complain "libraft ${version:+$version }is too old to be safe; $advice"
    ;;
*) complain "libraft $version is not the version that tsmkit is written for; $advice" ;;
esac
exit $failed
