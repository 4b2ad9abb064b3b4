#!/bin/sh
# scripts/fetch-debian.sh PACKAGE FOLDER: creates it with the files of a package of Debian 13, for
# systems that lack it. A pinned checksum replaces Debian's keys, which are too old on Ubuntu.
# Nothing is installed. Environment: DEBIAN_MIRROR (the URL of the folder that contains "pool").
set -eu
case $1 in
bats) sum=71a097a2fb7e9303c9859f301bdb56fc0b41034e5a1ba90f85c8c1381cdab981 ;;
libjs-dygraphs) sum=13859279fa10533aaf74acdcb5a2ade4c0c6101dc8f57abf52906940f58274ed ;;
libllhttp-dev:amd64) sum=c018069b22f5d53ac630bdc360d6c8bc7df78626cfb22276cbfb280aa64ac4b6 ;;
libllhttp-dev:arm64) sum=7415055a32bf90e71b63782876792a7ac10c0163b14625d2e735ed151d970361 ;;
libllhttp-dev:ppc64el) sum=9bdaa42d8d96bd9c4abe9d3bfadb296a0c0a18715d0efbd0b1dad32927fa02fd ;;
libllhttp-dev:riscv64) sum=1257ade8d786bd9c2cb9e33bba66a48c2f524fc0de901a66d41eb3d4117dabfd ;;
libllhttp-dev:s390x) sum=7e76e20ee450cde3a41d176db53d0664fa746511972eb85aac235cf28be6ae64 ;;
libraft-dev:amd64) sum=4f8e634ae8a32967fc5e8d53b33606be9b3cf2677de6871dc6f2e1a91213b900 ;;
libraft-dev:arm64) sum=b1839b811ed225e06f6a688cb8b762c5c390f72e067fe757e6b388363153812c ;;
libraft-dev:ppc64el) sum=68af377d3c1a6175cfa5b3706fd5a7829701d6d3e8da1fddf675007aa6437a2b ;;
libraft-dev:riscv64) sum=6f72164c2f1e652dd44313e9906cc3bf3e2894a26fd997c04f0870a097086ed4 ;;
libraft-dev:s390x) sum=ad75cfedae23b4ad21c713aac1542f129daac8099f5d275e078a3bcc2a0a872c ;;
*) echo "no checksum is known for $1" >&2 && exit 1 ;;
esac
case $1 in
bats) file=b/bats/bats_1.11.1-1_all.deb ;;
libjs-dygraphs) file=d/dygraphs/libjs-dygraphs_2.2.1-4_all.deb ;;
libllhttp*) file=n/node-undici/libllhttp-dev_9.2.1~7.3.0+dfsg1+~cs24.12.11-1_${1#*:}.deb ;;
*) file=r/raft/libraft-dev_0.22.1-1+b1_${1#*:}.deb ;;
esac

# Ubuntu's apt does not know Debian's archive, but its package of mmdebstrap has the address.
default_mirror() (
    cd "$work" && apt-get -qq "$as_caller" download mmdebstrap >&2 && dpkg -x ./*.deb tool &&
        grep -m 1 -oE 'https?://[a-z.]+/debian\>' tool/usr/bin/mmdebstrap
)

mkdir -p "$(dirname "$2")"
work=$(mktemp -d "$2.XXXXXX") as_caller=-oAPT::Sandbox::User=$(id -un)
trap 'rm -rf "$work"' EXIT
trap 'exit 1' HUP INT TERM
echo "fetching ${file##*/} from Debian 13"
if ! mirror=${DEBIAN_MIRROR:-$(default_mirror)} || ! /usr/lib/apt/apt-helper -qq "$as_caller" \
    download-file "${mirror%/}/pool/main/$file" "$work/package" "SHA256:$sum"; then
    echo "cannot fetch $1; DEBIAN_MIRROR=URL names another mirror of Debian" >&2
    exit 1
fi
dpkg -x "$work/package" "$work/files"
mv -T "$work/files" "$2"
