#!/bin/bash
# container/image.sh BUILD DESTINATION: builds the Containerfile's last stage from the programs in
# BUILD, without a daemon or a registry. DESTINATION is as for `buildah push`, e.g. oci:FOLDER:TAG.
set -euo pipefail
build=${1:?usage: image.sh BUILD DESTINATION} destination=${2:?usage: image.sh BUILD DESTINATION}
here=$(dirname "$0")
work=$(mktemp -d)
trap 'chmod -R u+w "$work"; rm -rf "$work"' EXIT
buildah=(buildah --root "$work/storage" --runroot "$work/run" --storage-driver vfs)

mkdir "$work"/{build,context}
bash "$here/rootfs.sh" "$build" "$work/build/rootfs"
sed -n '/^FROM scratch$/,$p' "$here/../Containerfile" >"$work/context/Containerfile"
"${buildah[@]}" build --quiet --pull-never --isolation chroot --build-context "build=$work/build" \
    --tag localhost/tsmkit "$work/context" >/dev/null
"${buildah[@]}" push --quiet localhost/tsmkit "$destination"
