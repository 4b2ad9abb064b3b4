#!/bin/sh
# scripts/prerequisites.sh MODULE...: can this machine build tsmkit? If not, it names all that is
# missing, and exits with 1. The modules are pkg-config's.
# Environment, from the Makefile: COMPILE (the compiler with its flags), PKG_CONFIG, LIBRAFT_A,
# DYGRAPHS.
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

case $(expand __SIZEOF_POINTER__) in
8) ;;
'') complain "tsmkit needs a C compiler: '${COMPILE%% -std=*}' does not work" ;;
*) complain "tsmkit needs a 64-bit system: '${COMPILE%% -std=*}' builds 32-bit programs" ;;
esac
[ $failed = 0 ] || exit 1

if command -v "$PKG_CONFIG" >/dev/null; then
    missing=
    for module; do
        "$PKG_CONFIG" --cflags "$module" >/dev/null 2>&1 || missing="$missing $module"
    done
    [ -z "$missing" ] || complain "missing libraries, by their names in pkg-config:$missing"
else
    complain "missing: $PKG_CONFIG, which finds these libraries: $*"
fi

[ -f "$DYGRAPHS" ] || complain "missing: $DYGRAPHS; make DYGRAPHS=FILE takes another copy"

# lib/raft/workarounds.c writes into the state of this very version.
advice='make LIBRAFT=FOLDER takes raft.h and libraft.a of 0.22.1 from there'
version=$(expand RAFT_VERSION_MAJOR.RAFT_VERSION_MINOR.RAFT_VERSION_RELEASE -imacros raft.h | tr -d ' ')
case $version in
0.22.1) [ -f "$LIBRAFT_A" ] || complain "missing: libraft.a; $advice" ;;
'') complain "missing: libraft; $advice" ;;
RAFT* | 0.?.* | 0.1?.* | 0.2[01].* | 0.22.0)
    version=${version##RAFT*} # the oldest ones do not tell theirs
    complain "libraft ${version:+$version }is too old to be safe; $advice"
    ;;
*) complain "libraft $version is not the version that tsmkit is written for; $advice" ;;
esac
exit $failed
