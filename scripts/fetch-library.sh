#!/bin/sh
# scripts/fetch-library.sh NAME FOLDER: creates it with the header and the static library of raft
# or llhttp, from Debian's package. The package is only unpacked, and the machine's settings of apt
# are only read. Environment: FOREIGN (another architecture, for a cross-compiler).
set -eu
# The package's version begins with `wanted`. Debian 12's mirrors have it only in `suite`.
case $1 in
raft) wanted=0.22.1- suite=bookworm-backports setting=LIBRAFT ;;
llhttp) wanted=9.2. suite=trixie setting=LLHTTP ;;
*) echo "$0: $1 is neither raft nor llhttp" >&2 && exit 2 ;;
esac
scripts=$(cd "$(dirname "$0")" && pwd)
architecture=${FOREIGN:-$(dpkg --print-architecture)}
base=lib$1-dev
name=$base${FOREIGN:+:$FOREIGN}
package="${base}_$wanted*_$architecture.deb"
archives=
eval "$(apt-config shell archives Dir::Cache::archives/d)"

# unpack FOLDER: fails if the package is not there.
unpack() {
    for file in "$1"/$package; do
        [ -f "$file" ] && dpkg -x "$file" files && return
    done
    return 1
}

# download [APT-OPTION...]: root also leaves the package in apt's cache, for the next source tree.
download() {
    version=$(apt-cache "$@" madison "$name" |
        awk -v wanted="$wanted" 'index($3, wanted) == 1 {print $3; exit}')
    [ -n "$version" ] || return 1
    echo "fetching $base $version"
    apt-get -qq -oAPT::Sandbox::User="$(id -un)" "$@" download "$name=$version" || return
    [ ! -w "$archives" ] || cp ./*.deb "$archives"
    unpack .
}

# Asks the mirror that a Debian 12 already uses.
from_suite() {
    # shellcheck disable=SC2016 # apt-get expands them
    site=$(apt-get indextargets --format '$(SITE)' 'Origin: Debian' 'Codename: bookworm' | sed 1q)
    [ -n "$site" ] || return 1
    echo "deb [target=Packages] $site $suite main" >sources.list
    mkdir -p lists/partial
    set -- -oDir::Etc::sourcelist="$PWD/sources.list" -oDir::Etc::sourceparts=/dev/null \
        -oDir::State::Lists="$PWD/lists" -oDir::Cache="$PWD" -oAPT::Architectures="$architecture"
    apt-get -qq -oAPT::Sandbox::User="$(id -un)" "$@" update && download "$@"
}

from_debian() {
    rm -rf files && sh "$scripts/fetch-debian.sh" "$base:$architecture" files
}

work=$(mktemp -d "$2.XXXXXX")
trap 'rm -rf "$work"' EXIT
trap 'exit 1' HUP INT TERM
if ! (cd "$work" && { unpack "$archives" || download || from_suite || from_debian; }); then
    echo "cannot fetch $base; make $setting=FOLDER takes your own: see docs/install.md" >&2
    exit 1
fi
mkdir "$work/done"
mv "$work/files/usr/include/$1.h" "$work"/files/usr/lib/*/"lib$1.a" "$work/done"
mv -T "$work/done" "$2"
