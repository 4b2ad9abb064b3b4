#!/usr/bin/env bash
# tests/bare-root.sh [DIRECTORY]: do `make demo` and `make test` work on a bare Debian? Makes one with
# debootstrap (nothing but git and make in it), clones this repository's HEAD into it, and runs both
# there. RELEASE is bookworm (Debian 12, the default) or trixie (13). Needs root, debootstrap and a
# network, and as long as `make test`. Everything is removed in the end; with DIRECTORY the logs
# (demo.log, test.log) are kept there. Exit status 0 when both commands succeed.
set -eu
cd "$(dirname "$0")/.."
logs=${1:-}
. tests/roots.sh
need_root

work=$(mktemp -d "${TMPDIR:-/var/tmp}/tsmkit-bare.XXXXXX")
root=$work/root
# The mounts below are made in a namespace of their own and end with it, so this never follows one.
trap 'rm -rf --one-file-system "$work"' EXIT
trap 'exit 1' INT TERM HUP

echo "making a bare root"
make_root "${RELEASE:-bookworm}" "$root" git,make,ca-certificates
if registry=$(npm config get registry 2>/dev/null) && [ -n "$registry" ]; then
    echo "registry=$registry" >"$root/root/.npmrc"
fi
git clone -q --no-hardlinks . "$root/root/tsmkit"
before=$(chroot "$root" dpkg-query -W | wc -l)

status=0
for command in demo test; do
    echo "make $command"
    start=$SECONDS
    if ! inside "$root" "cd tsmkit && make $command" >"$work/$command.log" 2>&1 </dev/null; then
        echo "make $command failed:"
        status=1
    fi
    tail -n 25 "$work/$command.log" | sed 's/^/    /'
    echo "make $command: $((SECONDS - start)) s"
done
echo "packages: $before before, $(chroot "$root" dpkg-query -W | wc -l) after"
[ -z "$logs" ] || { mkdir -p "$logs" && cp "$work"/*.log "$logs"; }
exit $status
