#!/bin/bash
# dist/notices.sh SYSTEM FOLDER PACKAGE...: adds the licence notices and versions of these Debian
# packages to the folder, and those of the sources that Debian has compiled into them. SYSTEM is a
# root with the packages' copyright files and dpkg's database.
set -euo pipefail
shopt -s inherit_errexit
export LC_ALL=C
system=$1 to=$2 here=$(dirname "$0")
shift 2
query=(dpkg-query --admindir="$system/var/lib/dpkg" -W -f)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# fetch_notice SOURCE: takes it from the smallest package of that source that has one.
fetch_notice() {
    local package
    [ -e "$work/index" ] || apt-cache dumpavail | awk '/^Package: / {name = source = $2}
        /^Source: / {source = $2} /^Size: / {print $2, source, name}' | sort -n >"$work/index"
    while read -r package; do
        (cd "$work" && apt-get -qq -oAPT::Sandbox::User="$(id -un)" download "$package")
        dpkg-deb -x "$work/$package"_*.deb "$work/files"
        ! cp "$work/files/usr/share/doc/$package/copyright" "$to/$1" || return 0
    done < <(awk -v source="$1" '$2 == source {print $3}' "$work/index")
    echo "$0: apt has no copyright file for the source package $1" >&2 && exit 1
}

install -D -m 644 "$here/../container/libraft.copyright" "$to/libraft"
install -m 644 "$here/../container/llhttp.copyright" "$to/llhttp"
install -m 644 "$here/SOURCES" "$to"
printf 'libraft\t0.22.1\traft 0.22.1\nllhttp\t9.2.1\tnode-undici 7.3.0\n' >>"$to/VERSIONS"
for package; do
    cp "$system/usr/share/doc/${package%:*}/copyright" "$to/${package%:*}"
done
# shellcheck disable=SC2016 # dpkg-query expands them.
{
    "${query[@]}" '${Package}\t${Version}\t${source:Package} ${source:Version}\n' "$@"
    "${query[@]}" '${Built-Using},${Static-Built-Using},' "$@" | tr , '\n' |
        sed -nE 's/^ *(\S+) \(= (.*)\)/\1\t\2\t\1 \2/p'
} >>"$to/VERSIONS"
sort -u -o "$to/VERSIONS" "$to/VERSIONS"
while read -r name _; do
    [ -e "$to/$name" ] || fetch_notice "$name"
done <"$to/VERSIONS"
