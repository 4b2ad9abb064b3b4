#!/bin/bash
# container/rootfs.sh BUILD FOLDER: creates the image's root file system from the programs in BUILD
# and from installed Debian packages (make deps-rootfs). Nothing comes from this machine's /etc.
set -euo pipefail
shopt -s inherit_errexit
export LC_ALL=C
umask 022
build=${1:?usage: rootfs.sh BUILD FOLDER} root=${2:?usage: rootfs.sh BUILD FOLDER}
here=$(dirname "$0")

# All commands of these packages, for health checks, init scripts and `docker exec`.
TOOL_PACKAGES=(coreutils curl dash diffutils findutils grep gzip hostname mawk sed tar wget)
TOOLS=(/usr/bin/{bash,clear,flock,free,getent,getopt,iconv,influx,kill,less,locale,mountpoint}
    /usr/bin/{openssl,pgrep,pkill,ps,rev,setpriv,setsid,top,tput,uptime,watch,which.debianutils}
    /usr/sbin/killall5)
ARCHITECTURE=$(dpkg --print-architecture)
LIBRARIES=$(ldd /usr/bin/bash | grep -oP '/\S*(?=/libc\.so)')
DATA_PACKAGES=(base-files libc-bin "libc6:$ARCHITECTURE" ncurses-base tzdata)
DATA='/(common-licenses|gconv|locale/C.utf8|lib/terminfo|share/terminfo|zoneinfo)/'
# Their code is compiled into tsmkit's programs.
BUILT_IN=(libjs-dygraphs {libre2-dev,libsnappy-dev,libstdc++6,libxxhash-dev}":$ARCHITECTURE")
if [[ $(dpkg-query -s "libre2-dev:$ARCHITECTURE") == *libabsl-dev* ]]; then
    BUILT_IN+=("libabsl-dev:$ARCHITECTURE")
fi

taken=()

# Copies the files named on standard input to the same paths. Links stay links.
take() {
    local file files=()
    while read -r file; do
        [[ -d $file && ! -L $file ]] || files+=("/usr${file#/usr}")
    done
    cp -P --parents -t "$root" "${files[@]}"
}

make_folders() {
    mkdir "$root"
    mkdir -p "$root"/{dev,docker-entrypoint-initdb.d,etc/ssl/certs,proc,root,run,sys,var/lib/dpkg} \
        "$root"/usr/{bin,lib/ssl,lib64,libexec/tsmkit,local/bin,sbin} \
        "$root"/{etc/ssl/private,home,media,mnt,opt,srv,var/backups,var/log}
    ln -s usr/{bin,lib,lib64,sbin} "$root"
    ln -s ../run ../run/lock "$root/var"
    mkdir -m 1777 "$root"/{run/lock,tmp,var/log/influxdb,var/tmp}
    mkdir -m 777 "$root/var/lib/influxdb" # a new volume gets this mode, and so suits any uid
}

add_programs() {
    local program
    for program in "$here"/../cmd/*; do
        install -s "$build/${program##*/}" "$root/usr/bin"
    done
    install "$here"/{entrypoint,init-influxdb}.sh "$root"
    install "$here/influxd.sh" "$root/usr/bin/influxd"
    install "$here/../scripts/influx_inspect" "$root/usr/bin"
    install -D /usr/bin/influxd "$root/usr/libexec/influxdb/influxd"
    ln -s ../../bin/tsm-raftd "$root/usr/libexec/tsmkit/influxd"
    dpkg -L "${TOOL_PACKAGES[@]}" | grep -E '^(/usr)?/bin/' | take
    printf '%s\n' "${TOOLS[@]}" | take
    ln -sf dash "$root/usr/bin/sh"
    ln -s mawk "$root/usr/bin/awk"
    ln -s which.debianutils "$root/usr/bin/which"
    ln -s ../sbin/killall5 "$root/usr/bin/pidof"
    taken+=(/usr/bin/influxd "${TOOLS[@]}")
}

# Prints the libraries that ldd cannot see: those of sys/dlopen_note.h, of glibc and of OpenSSL.
# glibc has the NSS services `files` and `dns` built in.
loaded_libraries() {
    readelf -p .note.dlopen "$root"/usr/bin/tsm-* 2>/dev/null | grep -oP '"soname":\["\K[^"]*' |
        sort -u | sed "s|^|$LIBRARIES/|"
    printf '%s\n' "$LIBRARIES"/{libgcc_s.so.1,ossl-modules/legacy.so}
}

add_libraries() {
    local cxx file magic loaded needed objects
    loaded=$(loaded_libraries)
    mapfile -t objects <<<"$loaded"
    for file in "$root"/usr/bin/* "$root/usr/libexec/influxdb/influxd"; do
        [ ! -L "$file" ] || continue
        read -rN 4 magic <"$file"
        [ "$magic" != $'\177ELF' ] || objects+=("$file")
    done
    # A newer GCC may have put its libraries before Debian's, or taken over the link libstdc++.so.6.
    cxx=$(dpkg -L "libstdc++6:$ARCHITECTURE" | grep -E '/libstdc\+\+\.so\.6\.[0-9.]+$')
    needed=$(LD_PRELOAD=$cxx LD_LIBRARY_PATH=$LIBRARIES ldd "${objects[@]}")
    if grep 'not found' <<<"$needed" >&2; then exit 1; fi
    for file in $({ echo "$loaded" && grep -oP '/\S*(?= \(0x)' <<<"$needed"; } | sort -u); do
        install -D "$file" "$root/usr${file#/usr}"
        taken+=("$(realpath "$file")")
    done
    ln -s "${cxx##*/}" "$root/usr${LIBRARIES#/usr}/libstdc++.so.6"
}

add_data() {
    dpkg -L "${DATA_PACKAGES[@]}" | grep -E "$DATA" | grep -vE '/zoneinfo/(posix|right)' | take
    ln -s ../usr/share/zoneinfo/Etc/UTC "$root/etc/localtime"
    # This machine's own bundle may also have private authorities.
    awk 1 /usr/share/ca-certificates/mozilla/*.crt >"$root/etc/ssl/certs/ca-certificates.crt"
    ln -s /etc/ssl/{certs,openssl.cnf,private} "$root/usr/lib/ssl"
    install -m 644 "$here/openssl.cnf" "$root/etc/ssl"
    ln -s certs/ca-certificates.crt "$root/usr/lib/ssl/cert.pem"
    install -D -m 644 -t "$root/etc/influxdb" "$here/influxdb.conf"
    install -m 644 /usr/lib/os-release "$root/etc"
    printf '%s\n' root:x:0:0::/root:/bin/bash influxdb:x:1500:1500::/var/lib/influxdb:/bin/sh \
        nobody:x:65534:65534::/nonexistent:/bin/false >"$root/etc/passwd"
    printf '%s\n' root:x:0: influxdb:x:1500: nogroup:x:65534: >"$root/etc/group"
    printf '%s\n' 'passwd: files' 'group: files' 'hosts: files dns' >"$root/etc/nsswitch.conf"
    printf '%s\n' '127.0.0.1 localhost' '::1 localhost' >"$root/etc/hosts"
}

# Prints the packages of the files in `taken`. dpkg knows each file either with /usr or without.
packages_taken() {
    local file owners
    owners=$(dpkg -S "${taken[@]}" "${taken[@]#/usr}" 2>/dev/null) || [ $? = 1 ]
    for file in "${taken[@]}"; do
        [[ $owners == *"${file#/usr}"* ]] || { echo "$0: no package has $file" >&2 && exit 1; }
    done
    grep -oP '^\S+(?=: /)' <<<"$owners"
}

# The list of packages tells scanners the versions, and people where to find the sources.
add_copyrights() {
    local package packages doc=usr/share/doc
    packages=$(packages_taken)
    packages=$(printf '%s\n' "$packages" ca-certificates "${TOOL_PACKAGES[@]}" \
        "${DATA_PACKAGES[@]}" "${BUILT_IN[@]}" | sort -u)
    for package in $packages; do
        install -D -m 644 -t "$root/$doc/${package%:*}" "/$doc/${package%:*}/copyright"
    done
    xargs dpkg-query -s <<<"$packages" >"$root/var/lib/dpkg/status"
    install -D -m 644 "$here/../LICENSE" "$root/$doc/tsmkit/copyright"
    install -D -m 644 "$here/libraft.copyright" "$root/$doc/libraft/copyright"
    install -D -m 644 "$here/llhttp.copyright" "$root/$doc/llhttp/copyright"
}

make_folders
add_programs
add_libraries
add_data
add_copyrights
