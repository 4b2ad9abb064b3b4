#!/usr/bin/env bash
# tests/torture/file_systems.sh bindfs|seconds [OPTION...]: the lifecycle test of a directory and a
# daemon on FUSE, or on ext4 with whole-second times. Backups and pools are on exFAT.
# The options are those of tests/lifecycle/run.py. Needs root. Nobody else sees the mounts.
set -eu
PATH=$PATH:/usr/sbin:/sbin

fail() {
    echo "$0: $1" >&2
    exit 1
}

[[ ${1-} == bindfs || ${1-} == seconds ]] || fail "the first operand is bindfs or seconds"
if [ -z "${OWN_MOUNTS-}" ]; then
    for program in bindfs mount.exfat-fuse mkfs.exfat mkfs.ext4 losetup unshare; do
        command -v $program >/dev/null || fail "$program is missing: run 'make deps-torture'"
    done
    if ! [[ -w /dev/fuse && -w /dev/loop-control ]] || ! unshare -m true; then
        fail "mounting needs root, /dev/fuse and loop devices"
    fi
    OWN_MOUNTS=1 exec unshare -m bash "$0" "$@"
fi

top=$(mktemp -d) loop='' mounts=()
clean_up() {
    [ ${#mounts[@]} -eq 0 ] || umount -l "${mounts[@]}"
    [ -z "$loop" ] || losetup -d "$loop"
    rm -rf "$top"
}
trap clean_up EXIT
trap 'exit 1' INT TERM
mkdir "$top"/{below,disk,usb}
truncate -s 4G "$top"/{ext4,exfat}.img

if [ "$1" = bindfs ]; then
    bindfs "$top/below" "$top/disk"
else
    mkfs.ext4 -q -I 128 "$top/ext4.img" >&2
    mount -o loop "$top/ext4.img" "$top/disk"
fi
mounts+=("$top/disk")
mkfs.exfat "$top/exfat.img" >/dev/null
loop=$(losetup --find --show "$top/exfat.img")
mount.exfat-fuse "$loop" "$top/usb" >/dev/null
mounts+=("$top/usb")

shift
tests=$(realpath "$(dirname "$0")/..")
LIFECYCLE_DISK=$top/disk LIFECYCLE_BACKUPS=$top/usb python3 "$tests/lifecycle/run.py" \
    --sites directory daemon --pools folder --no-upgrades "$@"
