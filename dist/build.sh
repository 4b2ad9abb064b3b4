#!/bin/bash
# dist/build.sh BUILD-PACKAGES IMAGE-PACKAGES: for make dist, which gives it a mount namespace and
# sets VERSION, ROOTS and ARCHITECTURES. docs/design/releases.md describes the steps.
set -euo pipefail
shopt -s inherit_errexit
umask 022
cd "$(dirname "$0")/.."
. tests/roots.sh
need_root
build_packages=$1 image_packages=$2
name=tsmkit-$VERSION work=$PWD/build-dist/work builder=$ROOTS/builder
files=$work/files notices=share/doc/tsmkit/licences

# step ROOT COMMAND: runs it there, with the work folder as /root. Only a failure shows its output.
step() {
    mountpoint -q "$1/root" || mount --bind "$work" "$1/root"
    inside "$1" "$2" >>"$work/log" 2>&1 || { tail -n 40 "$work/log" >&2 && return 1; }
}

pack() {
    tar -c --sort=name --owner=0 --group=0 --numeric-owner --mtime="@$(git log -1 --format=%ct)" "$@"
}

# check_glibc MINOR FILE...: fails if one needs more than glibc 2.MINOR. Scripts are passed over.
check_glibc() {
    local file
    for file in "${@:2}"; do
        [ "$(head -c 2 "$file")" = '#!' ] || readelf -V "$file" | awk -v most="$1" -v file="$file" '
            $2 == "Name:" && $3 ~ /^GLIBC_/ && (split($3, part, ".") < 2 || part[2] > most) {
                print file " needs " $3 ", but the limit is 2." most; failed = 1
            } END {exit failed}' >&2
    done
}

make_packages() {
    local package
    rm -rf "$work/$name"/{.libraft,.llhttp}
    step "$builder" "PATH=/usr/lib/ccache:\$PATH CCACHE_DIR=/srv CCACHE_COMPILERCHECK=content \
        DEB_BUILD_OPTIONS='${DEB_BUILD_OPTIONS-}' FOREIGN=${1#amd64} PORTABLE=yes make -C $name deb"
    for package in tsmkit tsm-raftd; do
        # GitHub would rename a file with the ~ of Debian's version.
        mv "$work/$name/build-deb/$package"_*.deb "$files/${package}_${VERSION}_$1.deb"
        dpkg-deb -x "$files/${package}_${VERSION}_$1.deb" "$work/$1/packages"
    done
    check_glibc 35 "$work/$1"/packages/usr/{bin,lib/tsmkit}/*
}

make_rootfs() {
    # shellcheck disable=SC2016 # The hook's shell expands it.
    cached_root bookworm "$ROOTS/files-$1" "$image_packages mount" --include='?essential' \
        --architectures="$1" --variant=extract --extract-hook='bash dist/register.sh "$1"'
    step "$ROOTS/files-$1" "bash $name/container/rootfs.sh $1/packages/usr/bin $1/rootfs"
    cp -a "$work/$1/packages/usr/$notices" "$work/$1/rootfs/usr/$notices"
    step "$builder" "bash $name/dist/notices.sh $1/rootfs $1/rootfs/usr/$notices \
        $(dpkg-query --admindir="$work/$1/rootfs/var/lib/dpkg" -W -f '${Package} ')"
}

make_tarball() {
    local folder=$name-linux-$1
    cp -a "$ROOTS/files-$1/var/lib/dpkg" "$work/$1"
    step "$builder" "cd $1 && DPKG_ADMINDIR=dpkg bash ../$name/dist/tarball.sh packages rootfs $folder"
    check_glibc 34 "$work/$1/$folder"/{bin,lib}/*
    pack -zf "$files/$folder.tar.gz" -C "$work/$1" "$folder"
}

add_licences() {
    local to=$work/$name-licences
    mkdir -p "$to"
    cp -a "$work/$1/$name-linux-$1/$notices" "$to/tarball-$1"
    cp -a "$work/$1/packages/usr/$notices" "$to/packages-$1"
    cp -a "$work/$1/rootfs/usr/$notices" "$to/image-$1"
    cp -a "$work/$1/rootfs/usr/share/common-licenses" "$to/packages-$1"
    cp -a "$work/$1/rootfs/usr/share/common-licenses" "$to/image-$1"
    cp LICENSE "$to"
}

[ "$(dpkg --print-architecture)" = amd64 ] || { echo "$0: needs an amd64 machine" >&2 && exit 2; }
git diff --quiet HEAD || { echo "$0: needs a git checkout with all changes committed" >&2 && exit 2; }
rm -rf "$work" build-dist/files
mkdir -p "$files" "$ROOTS/ccache"
git archive --prefix="$name/" -o "$files/$name-source.tar.gz" HEAD
tar -xf "$files/$name-source.tar.gz" -C "$work"

emulate_arm64
cached_root bookworm "$builder" "$build_packages" --architectures=amd64,arm64 --skip=cleanup/apt/lists
mount --bind "$ROOTS/ccache" "$builder/srv"
stages=()
for architecture in $ARCHITECTURES; do
    mkdir "$work/$architecture"
    for part in make_packages make_rootfs make_tarball add_licences; do
        echo "$architecture: ${part/_/ }"
        $part "$architecture"
    done
    stages+=("$work/$architecture")
done
bash "$work/$name/container/image.sh" --index \
    "oci-archive:$files/$name-image.tar:localhost/tsmkit:latest" "${stages[@]}"
pack -zf "$files/$name-licences.tar.gz" -C "$work" "$name-licences"
(cd "$files" && sha256sum tsm* >SHA256SUMS)
mv "$files" build-dist/files
stat -c '%s %n' build-dist/files/* | awk '{printf "%6.1f MB  %s\n", $1 / 1e6, $2}'
