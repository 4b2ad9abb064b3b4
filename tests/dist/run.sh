#!/bin/bash
# tests/dist/run.sh: for make test-dist, which gives it a mount namespace and sets VERSION, ROOTS and
# ARCHITECTURES. It tests the files of make dist in bare roots, and prints TAP.
# shellcheck disable=SC2317 # check calls the functions.
set -uo pipefail
umask 022
cd "$(dirname "$0")/../.." || exit 1
. tests/roots.sh
need_root
number=0 failed=0 files=$PWD/build-dist/files prefix=tsmkit-$VERSION
SYSTEM_BUNDLE=/etc/ssl/certs/ca-certificates.crt
[ -d "$files" ] || { echo "$0: run make dist first" >&2 && exit 2; }
MINIO=$(bash tests/find_tool.sh minio minio-server) ||
    { echo "$0: needs minio, or micromamba to install it" >&2 && exit 2; }
export MINIO
emulate_arm64 || exit
work=$(realpath "$(mktemp -d "${TMPDIR:-/var/tmp}/tsmkit-dist.XXXXXX")") || exit
root=$work/root
trap 'rm -rf --one-file-system "$work"' EXIT
trap 'exit 1' INT TERM HUP

isolated() {
    timeout -s KILL 900 unshare --mount-proc --net --pid --fork --kill-child "$@" </dev/null
}

smoke() {
    isolated bash tests/dist/smoke.sh "$root" "$@"
}

bare_root() {
    cached_root "$1" "$ROOTS/$1-$arch" apt --architectures="$arch" --skip=cleanup/apt/lists &&
        rm -rf "$root" && cp -a "$ROOTS/$1-$arch" "$root"
}

glibc_root() {
    local system=$ROOTS/bookworm-$arch
    bare_root bookworm && rm -rf "$root" && mkdir "$root" &&
        sed -n '\,^/\(usr/\)\?lib.*\(\.so\|gconv-modules\),s,^/,,p' \
            "$system/var/lib/dpkg/info/libc6:$arch.list" |
        tar -c -C "$system" --no-recursion -T - | tar -x -C "$root"
}

# from_conda NAME PACKAGE...: installs old versions from conda-forge into $ROOTS/NAME.
from_conda() {
    [ -d "$ROOTS/$1/conda-meta" ] ||
        micromamba create -q -y -p "$(realpath "$ROOTS")/$1" -c conda-forge "${@:2}" </dev/null
}

old_glibc_root() {
    from_conda glibc-2.34 sysroot_linux-64=2.34 && rm -rf "$root" &&
        cp -a "$ROOTS"/glibc-2.34/x86_64-conda-linux-gnu/sysroot "$root" &&
        chroot "$root" /lib64/libc.so.6 | grep -F 'version 2.34'
}

# The libraries of which Ubuntu 22.04 has versions that lack something.
use_old_libraries() {
    from_conda old-libraries libcurl=7.81 openssl=3.0 zstd=1.4.8 &&
        cp -a "$ROOTS"/old-libraries/lib/*.so.* "$root/usr/lib/tsmkit" &&
        ln -s $SYSTEM_BUNDLE "$root/etc/ssl/cert.pem" # This libcurl does not know /etc/ssl/certs.
}

# packages RELEASE [COMMAND]: the command changes the root after the installation.
packages() {
    bare_root "$1" && cp "$files"/*_"$arch".deb "$root/root" &&
        inside "$root" 'apt-get install -y --no-install-recommends ./*.deb systemd-standalone-sysusers' &&
        inside "$root" 'ldd /usr/bin/tsm-raftd' | grep -F /usr/lib/tsmkit/libjwt &&
        "${2-true}" && smoke /usr/bin $SYSTEM_BUNDLE
}

# fits_ubuntu COLUMN: apt must find all dependencies among the packages in ubuntu.txt. One whose
# name ends in t64 also provides the name without it.
fits_ubuntu() {
    awk -v column="$1" -v arch="$arch" '!/^#/ && $column != "-" {
        printf "Package: %s\nVersion: %s\nArchitecture: %s\n", $1, $column, arch
        if (sub(/t64$/, "", $1)) printf "Provides: %s (= %s)\n", $1, $column
        print "Status: install ok installed\n"
    }' tests/dist/ubuntu.txt >"$work/status" &&
        apt-get install --simulate -oDir::State::status="$work/status" -oDir::Cache="$work" \
            -oDir::Etc::source{list,parts}=/dev/null -oAPT::Architecture{,s}="$arch" \
            "$files"/*_"$arch".deb
}

# has_notices KIND TREE
has_notices() {
    tar -xf "$files/$prefix-licences.tar.gz" -C "$work" &&
        bash tests/dist/notices.sh "$2" "$ROOTS/files-$arch" "$work/$prefix-licences/$1-$arch"
}

notices() {
    rm -rf "$root" && mkdir "$root" && tar -xf "$files/$prefix-linux-$arch.tar.gz" -C "$root" &&
        has_notices tarball "$root" && rm -r "$root" &&
        printf '%s\n' "$files"/*_"$arch".deb | xargs -I {} dpkg-deb -x {} "$root" &&
        has_notices packages "$root"
}

# tarball COMMAND...: the command makes the root. The programs are called through symbolic links.
tarball() {
    local folder="/my programs/$prefix-linux-$arch"
    "$@" && mkdir "$root"/{'my programs',links} &&
        tar -xf "$files/$prefix-linux-$arch.tar.gz" -C "$root/my programs" &&
        ln -sr "$root$folder"/bin/* "$root/links" &&
        smoke /links "$folder/share/tsmkit/ca-certificates.crt"
}

image() {
    local buildah=(buildah --root "$work/$arch" --runroot "$work/run" --storage-driver vfs) root
    "${buildah[@]}" from --quiet --name test --arch "$arch" "oci-archive:$files/$prefix-image.tar" &&
        root=$("${buildah[@]}" mount test) &&
        dpkg-query --admindir="$root/var/lib/dpkg" -W "libc6:$arch" &&
        has_notices image "$root" &&
        smoke /usr/bin $SYSTEM_BUNDLE /entrypoint.sh influxd
}

# Each segment must be aligned to 64 KiB, and share no such page with the one before it.
fits_large_pages() {
    local file type offset address size align end page=65536
    tar -xf "$files/$prefix-linux-arm64.tar.gz" -C "$work" || return
    for file in "$work/$prefix-linux-arm64"/{bin,lib}/*; do
        echo "$file" && end=0
        while read -r type offset address _ _ size align; do
            [ "$type" = LOAD ] || continue
            ((${align##* } % page == 0 && (address - offset) % page == 0)) || return
            ((address / page * page >= end)) || return
            end=$((address + size))
        done < <(readelf -lW "$file")
        ((end > 0)) || return
    done
}

# The block's last command is the daemon. The requests are for the page and the data of a chart.
first_chart() {
    bare_root bookworm && install -D -t "$root/home/user" "$files/$prefix-linux-$arch.tar.gz" &&
        chown 1500 "$root/home/user" || return
    # shellcheck disable=SC2016 # The inner shell expands it.
    isolated bash -exc 'ip link set lo up; mount -t proc proc "$0/proc"
        chroot --userspec=1500:1500 "$0" env -i -C /home/user bash -ec "$1" &
        get() { curl -fsG --noproxy "*" --compressed "http://127.0.0.1:8086/$1" "${@:2}"; }
        get health --retry 120 --retry-delay 1 --retry-all-errors
        get "" -H "Accept: text/html" | grep -i "<html"
        get query -d db=home -d "q=SELECT+count(temperature)+FROM+room+WHERE+time>now()-1h" |
            grep -F ",50]"' "$root" "$(sed -n '/^    tar /,/^$/p' docs/install.md)"
}

checksums() {
    cd "$files" && sha256sum tsm* | diff SHA256SUMS -
}

check "the checksums" checksums
for arch in $ARCHITECTURES; do
    check "$arch: the tarball with nothing but glibc" tarball glibc_root
    check "$arch: the image, and its licence notices" image
    check "$arch: the licence notices of the tarball and the packages" notices
    check "$arch: Ubuntu 22.04 has what the packages depend on" fits_ubuntu 2
    check "$arch: Ubuntu 24.04 has what the packages depend on" fits_ubuntu 3
    check "$arch: the packages on Debian 12" packages bookworm
    if [ "$arch" = arm64 ]; then
        check "$arch: the tarball fits pages of 16 and 64 KiB" fits_large_pages
    else
        check "$arch: the packages on Debian 13" packages trixie
        check "$arch: the tarball on Debian 13" tarball bare_root trixie
        check "$arch: the commands of docs/install.md" first_chart
        if command -v micromamba >/dev/null; then
            check "$arch: the tarball with glibc 2.34" tarball old_glibc_root
            check "$arch: the packages with old libraries" packages bookworm use_old_libraries
        else
            echo "ok $((++number)) - $arch: old glibc and libraries # SKIP there is no micromamba"
        fi
    fi
done
echo "1..$number"
[ $failed -eq 0 ]
