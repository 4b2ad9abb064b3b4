#!/bin/bash
# tests/dist/notices.sh TREE SYSTEM ARCHIVED: checks that the licence notices in an unpacked file of
# a release cover what it contains. SYSTEM is the Debian root that its files came from, and ARCHIVED
# its folder in the archive of licences.
set -euo pipefail
tree=$1 system=$2 archived=$3
notices=$(find "$tree" -path '*/share/doc/tsmkit/licences')
export DPKG_ADMINDIR=$system/var/lib/dpkg
fail() { echo "$*" && exit 1; }
has_source() { grep -qF $'\t'"$1" "$notices/VERSIONS" || fail "no source is named for $1"; }

diff -r -x common-licenses "$notices" "$archived"
grep -q MPL "$notices/SOURCES"
while read -r name _; do
    [ -s "$notices/$name" ] || fail "no notice for $name"
done <"$notices/VERSIONS"
for text in GPL-2 GPL-3 LGPL-2.1 LGPL-3 MPL-2.0 Apache-2.0; do
    [ -s "$archived/common-licenses/$text" ] || fail "no text of $text"
done
for compiled_in in dygraphs gcc-12 raft re2 snappy xxhash; do has_source "$compiled_in "; done

# Each program and library is tsmkit's own, or has the name of a file in a Debian package.
files=$(find "$tree" -type f \( -name '*.so*' -o -perm -u+x \) -printf '%f\n' |
    grep -vE '^(lib)?tsm-|\.sh$|^influx_inspect$')
owners=$(grep -E '^(/usr)?/(s?bin|lib)/' "$DPKG_ADMINDIR"/info/*.list |
    sed -E 's|.*/(.*)\.list:.*/|\1 |' |
    awk 'NR == FNR {wanted[$0]; next} $2 in wanted {print $1; found[$2]}
        END {for (file in wanted) if (!(file in found)) print "owner-of-" file}' <(echo "$files") -)
# shellcheck disable=SC2016 # dpkg-query expands them.
sort -u <<<"$owners" |
    xargs dpkg-query -W -f '${source:Package} ${source:Version},${Built-Using},' |
    sed 's/(= //g; s/)//g; s/,/\n/g' | while read -r source; do has_source "$source"; done
