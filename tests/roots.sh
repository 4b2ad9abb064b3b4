# tests/roots.sh: bare Debian systems in folders, for tests/bare-root.sh and tests/packages.sh. Needs root, debootstrap and a
# network. What is mounted ends with the command that it was mounted for.
# shellcheck shell=bash

need_root() {
    [ "$(id -u)" = 0 ] || { echo "$0: must be run by root" >&2 && exit 2; }
    command -v debootstrap >/dev/null || { echo "$0: needs debootstrap" >&2 && exit 2; }
}

# Prints the mirror of Debian that this machine itself uses.
find_mirror() {
    local mirror
    # shellcheck disable=SC2016 # $(…) is apt-get's
    mirror=$(apt-get indextargets --format '$(COMPONENT) $(REPO_URI)' 'Created-By: Packages' |
        awk '$1 == "main" && $2 !~ /security/ {print $2; exit}')
    echo "${mirror:?no sources in this machine\'s apt}"
}

# make_root RELEASE FOLDER PACKAGES: a minimal system with these packages (separated by commas), from the mirror that this machine
# itself uses. Its apt has this machine's proxy.
make_root() {
    local mirror setting value
    mirror=$(find_mirror) || return
    debootstrap --variant=minbase --include="$3" "$1" "$2" "$mirror" >"$2.log" 2>&1 || { tail -20 "$2.log" && return 1; }
    cp /etc/resolv.conf /etc/hosts "$2/etc/"
    for setting in Acquire::http::Proxy Acquire::https::Proxy; do
        value=$(apt-config dump --format '%v' "$setting")
        [ -z "$value" ] || echo "$setting \"$value\";" >>"$2/etc/apt/apt.conf.d/90proxy"
    done
}

# inside FOLDER COMMAND: runs it there in /root, with what a running system has: /proc, a /dev, and a first process that
# collects orphans. The folder is a true root, since a chroot would refuse the namespaces that tests make.
inside() {
    # shellcheck disable=SC2016 # the inner shell expands it
    unshare --mount --pid --fork --kill-child bash -c '
        mount --make-rprivate / && mount --bind "$0" "$0" &&
        mount -t proc proc "$0/proc" && mount --rbind /dev "$0/dev" && mount -t tmpfs tmpfs "$0/tmp" &&
        cd "$0" && pivot_root . mnt && cd / && umount -l /mnt &&
        exec /usr/bin/env -i HOME=/root PATH=/usr/sbin:/usr/bin:/sbin:/bin LANG=C.UTF-8 \
            DEBIAN_FRONTEND=noninteractive bash -c "cd /root && $1; exit"' "$1" "$2"
}

# boot FOLDER: starts the systemd that is there, with a network of its own that has no way out. `booted COMMAND` runs something in
# that system, `halt_system` ends it.
boot() {
    local group
    group=$(findmnt -t cgroup2 -no TARGET | head -n 1)/tsmkit-test-$$
    mkdir -p "$group"
    # shellcheck disable=SC2016 # the inner shells expand them
    sh -c 'echo $$ >"$0/cgroup.procs" && exec unshare --cgroup --mount --pid --uts --ipc --net --fork --kill-child bash -c "$1" "$2"' \
        "$group" '
        mount --make-rprivate / && ip link set lo up && mount --bind "$0" "$0" &&
        mount -t proc proc "$0/proc" && mount -t sysfs -o ro sysfs "$0/sys" && mount -t cgroup2 cgroup2 "$0/sys/fs/cgroup" &&
        mount -t tmpfs tmpfs "$0/run" && mount -t tmpfs tmpfs "$0/tmp" && mount -t tmpfs tmpfs "$0/dev" &&
        for device in null zero full random urandom tty; do
            touch "$0/dev/$device" && mount --bind "/dev/$device" "$0/dev/$device" || exit 1
        done &&
        mkdir "$0/dev/shm" "$0/dev/pts" && ln -s /proc/self/fd "$0/dev/fd" && ln -s pts/ptmx "$0/dev/ptmx" &&
        cd "$0" && pivot_root . mnt && cd / && umount -l /mnt &&
        exec /usr/bin/env -i container=test PATH=/usr/sbin:/usr/bin:/sbin:/bin /lib/systemd/systemd' \
        "$1" </dev/null >/dev/null 2>&1 &
    launcher=$!
    for _ in {1..100}; do
        sleep 0.3
        system=$(pgrep -P "$launcher") || continue
        case $(booted 'systemctl is-system-running') in running | degraded) return 0 ;; esac
    done
    echo "the system in $1 does not start" && return 1
}

booted() {
    nsenter --target "$system" --all --root --wd /usr/bin/env -i HOME=/root PATH=/usr/sbin:/usr/bin:/sbin:/bin LANG=C.UTF-8 \
        DEBIAN_FRONTEND=noninteractive bash -c "cd /root && $1" 2>&1
}

halt_system() {
    [ -z "${launcher:-}" ] || kill -KILL "$launcher" 2>/dev/null || :
    wait "${launcher:-}" 2>/dev/null || :
    launcher=
}
