#!/usr/bin/env bats
# tests/tools/dependencies.bats: how the build gets its packages. apt and sudo are
# stand-ins; Debian's tools for services are the real ones, and work below DPKG_ROOT.
# shellcheck disable=SC2016 # for the stand-ins
# shellcheck disable=SC2154 # testbed.bash sets root
bats_require_minimum_version 1.5.0
load ../lib/testbed

# stand_in NAME LINE...: a program that also notes its arguments in the file calls.
stand_in() {
    printf '%s\n' '#!/bin/sh' "echo \"$1 \$*\" >>'$PWD/calls'" "${@:2}" >"bin/$1"
    chmod +x "bin/$1"
}

setup() {
    command -v apt-get >/dev/null || skip "there is no apt"
    enter_test
    mkdir bin cache
    cp -r "$root/scripts" .
    PATH=$PWD/bin:$PATH
    stand_in id 'echo 1000'
    stand_in sudo 'exec "$@"'
    stand_in apt-get
    stand_in apt-config "echo archives=$PWD/cache"
    stand_in apt-cache 'printf "%s:\n  Candidate: %s\n" tsm-sample 1.0 tsm-virtual "(none)"'
    export DEBIAN_MIRROR=copy:$PWD/mirror
}

@test "only missing packages that apt offers are installed, through sudo" {
    sh scripts/install-packages.sh dpkg
    [ ! -e calls ]
    run -0 sh scripts/install-packages.sh dpkg tsm-virtual tsm-sample
    [[ $output == *"not installing tsm-virtual"* ]]
    grep '^sudo .*apt-get install .*--no-remove .*:/bin tsm-sample$' calls
    stand_in apt-get '[ "$1" = update ] || { echo a conflict; exit 100; }'
    run -1 sh scripts/install-packages.sh tsm-sample
    [ "${lines[-1]}" = 'a conflict' ]
}

# system FOLDER: a root with the files of a service.
system() {
    mkdir -p "$1"/{lib/systemd/system,etc/{init.d,rc{0..6}.d}}
    printf '%s\n' '[Service]' ExecStart=/bin/true '[Install]' WantedBy=multi-user.target \
        >"$1/lib/systemd/system/tsm-sample.service"
    printf '%s\n' '#!/bin/sh' '### BEGIN INIT INFO' '# Provides: tsm-sample' \
        '# Default-Start: 2 3 4 5' '# Default-Stop: 0 1 6' '### END INIT INFO' \
        >"$1/etc/init.d/tsm-sample"
    chmod +x "$1/etc/init.d/tsm-sample"
    export DPKG_ROOT=$PWD/$1 DPKG_MAINTSCRIPT_PACKAGE=tsm-sample
}

enabled() {
    find "$DPKG_ROOT/etc" -type l ! -name 'K*' | wc -l
}

@test "a new service stays disabled, also after an upgrade; an enabled one stays enabled" {
    PATH+=:/usr/sbin
    cat >postinst <<'END'
update-rc.d tsm-sample defaults
if deb-systemd-helper --quiet was-enabled tsm-sample.service; then
    deb-systemd-helper enable tsm-sample.service
fi
for starter in invoke-rc.d deb-systemd-invoke; do command -v $starter; done >starters
END
    stand_in apt-get 'for a; do case $a in DPkg::Path=*) PATH=${a#*=} exec sh -e postinst; esac; done'
    system new
    sh scripts/install-packages.sh tsm-sample
    [ "$(grep -c /no-services/ starters)" -eq 2 ]
    [ "$(enabled)" -eq 0 ]
    sh -e postinst
    [ "$(enabled)" -eq 0 ]

    system old
    sh -e postinst
    [ "$(enabled)" -eq 5 ]
    sh scripts/install-packages.sh tsm-sample
    [ "$(enabled)" -eq 5 ]
}

@test "nothing is installed if services could start" {
    chmod -x scripts/no-services/invoke-rc.d
    run -1 sh scripts/install-packages.sh tsm-sample
    [[ $output == *"services would start" ]]
    run -1 grep 'apt-get install' calls
}

# real_apt: apt-get is the real one, on an empty system in the folder apt, and dpkg is a stand-in.
real_apt() {
    mkdir -p apt/{etc/apt,var/{lib/{apt/lists,dpkg},cache/apt/archives,log/apt}} mirror
    touch apt/var/lib/dpkg/status
    echo x >mirror/a.deb
    printf '%s\n' 'Package: tsm-sample' 'Version: 1' 'Architecture: all' 'Filename: a.deb' 'Size: 2' \
        "SHA256: $(sha256sum <mirror/a.deb | cut -b -64)" >mirror/Packages
    echo "deb [trusted=yes] file:$PWD/mirror ./" >apt/etc/apt/sources.list
    printf '%s "%s";\n' Dir "$PWD/apt" Dir::State::status "$PWD/apt/var/lib/dpkg/status" \
        Dir::Bin::dpkg "$PWD/bin/dpkg" APT::Sandbox::User root >apt.conf
    export APT_CONFIG=$PWD/apt.conf
    rm bin/apt-*
    stand_in dpkg
}

@test "the installation waits for each of apt's locks, says so, and gives up at its limit" {
    real_apt
    for lock in lib/apt/lists/lock lib/dpkg/lock{-frontend,} cache/apt/archives/lock; do
        rm -f held calls log
        python3 -c 'import fcntl, signal, sys
fcntl.lockf(lock := open(sys.argv[1], "w"), fcntl.LOCK_EX)
open("held", "w")
signal.pause()' "apt/var/$lock" 3>&- &
        pids=($!)
        wait_until test -e held
        APT_LOCK_SECONDS=0 run -1 sh scripts/install-packages.sh tsm-sample
        [[ $output == *"Could not get lock $PWD/apt/var/$lock"* ]]
        sh scripts/install-packages.sh tsm-sample 2>log 3>&- &
        pids+=($!)
        wait_until grep "waiting up to 1800 s for apt's lock .*/$lock. .* process ${pids[0]}" log
        run -1 grep -e --unpack calls
        kill "${pids[0]}"
        wait "${pids[1]}"
        grep -e '--unpack.*a.deb' calls
    done
}

# dry_make ARGUMENT...: sets `output` to the commands of this make alone.
dry_make() {
    MAKEFLAGS='' SANITIZER='' run -0 make -n -C "$root" LIBRAFT=none LLHTTP=none MAKE=: "$@"
}

@test "make test needs no server but influxd, no second compiler and no older release" {
    dry_make deps-check
    [[ $output == *" influxdb "* ]]
    [[ ! $output =~ postgresql|prometheus|nginx|chromium|libclang|npm ]]
    for target in test check; do
        dry_make $target
        [[ $output == *deps-check*'run.sh quick'* && ! $output =~ deps-test|build-fuzz|\ releases ]]
    done
}

@test "make installs and builds what the tests in TESTS need" {
    dry_make test TESTS=tools/upgrade.bats
    [[ $output == *deps-test*' releases'*'run.sh tools/upgrade.bats'* && $output != *fuzz-* ]]
    dry_make test-all LINT=yes
    [[ $output == *deps-lint*build-fuzz/unit/test_line*fuzz-programs*'run.sh all lint'* ]]
}

@test "a Node.js that is too old is named, and Debian's is not installed" {
    stand_in npm
    stand_in node 'echo v26.0.0'
    run -0 sh scripts/check-node.sh
    [ -z "$output" ]
    stand_in node 'echo v18.19.0'
    run -1 sh scripts/check-node.sh
    [[ $output == 'Node.js 26 or later is needed, but node is v18.19.0'* ]]
    PATH=/none run -1 /bin/sh scripts/check-node.sh
    [[ $output == *'there is no node'* ]]
    dry_make deps-test deps-lint
    [[ $output == *check-node.sh* && ! $output =~ nodejs|npm ]]
}

@test "Debian's clang is installed where gcc is too old, but not in the image" {
    stand_in gcc 'echo 16'
    unset CC
    dry_make deps-build
    [[ $output != *clang* ]]
    dry_make deps-deb
    [[ $output == *' clang-22 '* ]]
    stand_in gcc 'echo 14'
    dry_make deps-build
    [[ $output == *' clang-22 '* ]]
    dry_make dist
    [[ $output == *"build.sh '"*' clang-22 '*"' '"* && ! ${output##*"' '"} =~ clang|gcc|g\+\+ ]]
}

# pack FILE: makes a package of the folder "package".
pack() {
    mkdir -p package/DEBIAN "$(dirname "$1")" && chmod 755 package package/DEBIAN
    printf '%s\n' 'Package: sample' 'Version: 1' 'Architecture: all' >package/DEBIAN/control
    dpkg-deb -Znone -b package "$1"
}

pack_libraft() {
    mkdir -p package/usr/{include,lib/cpu}
    touch package/usr/{include/raft.h,lib/cpu/libraft.a}
    pack "$1_$(dpkg --print-architecture).deb"
}

# pin FILE: the copy of the script expects its checksum.
pin() {
    sed -Ei "s/sum=\w{64}/sum=$(sha256sum <"$1" | cut -b -64)/" scripts/fetch-debian.sh
}

@test "libraft comes from Debian by its checksum if apt's sources have another version" {
    stand_in apt-cache 'echo "libraft-dev | 0.18.1-1 | mirror"'
    pack_libraft mirror/pool/main/r/raft/libraft-dev_0.22.1-1+b1
    LC_ALL=C run -1 sh scripts/fetch-library.sh raft raft
    [[ $output == *"Hash Sum mismatch"*LIBRAFT=FOLDER* ]]
    run -1 compgen -G 'raft*'
    pin mirror/pool/main/r/raft/*
    sh scripts/fetch-library.sh raft raft
    [ "$(echo raft*/*)" = 'raft/libraft.a raft/raft.h' ]
    run -1 grep -E '^sudo|download|://' calls
}

@test "llhttp comes in the same way, also for another architecture" {
    stand_in apt-cache 'echo "libllhttp-dev | 9.1.3-1 | mirror"'
    mkdir -p package/usr/{include,lib/cpu}
    touch package/usr/{include/llhttp.h,lib/cpu/libllhttp.a}
    pack mirror/pool/main/n/node-undici/libllhttp-dev_9.2.1~7.3.0+dfsg1+~cs24.12.11-1_arm64.deb
    FOREIGN=arm64 run -1 sh scripts/fetch-library.sh llhttp llhttp
    [[ $output == *LLHTTP=FOLDER* ]]
    pin mirror/pool/main/n/node-undici/*
    FOREIGN=arm64 sh scripts/fetch-library.sh llhttp llhttp
    [ "$(echo llhttp*/*)" = 'llhttp/libllhttp.a llhttp/llhttp.h' ]
}

@test "make test fetches dygraphs and a newer bats once, and runs in a path with a space" {
    mkdir -p package/usr/{bin,share/javascript/dygraphs} 'my src'/{lib,tests/tools}
    touch package/usr/share/javascript/dygraphs/dygraph.min.js 'my src/tests/tools/query.bats'
    stand_in bats 'case $BUILD in *" "*) ;; *) echo ok 1 ;; esac'
    mv bin/bats package/usr/bin
    stand_in bats 'echo Bats 1.2.1'
    pack a.deb && pin a.deb
    install -D a.deb mirror/pool/main/b/bats/bats_1.11.1-1_all.deb
    install -D a.deb mirror/pool/main/d/dygraphs/libjs-dygraphs_2.2.1-4_all.deb
    cp -r scripts "$root"/{Makefile,CHANGELOG.md,dist} 'my src'
    cp "$root"/tests/{run,programs}.sh 'my src/tests'
    for _ in first second; do
        MAKEFLAGS='' run -0 make -s -C 'my src' BUILD=build LIBRAFT=none LLHTTP=none MAKE=: \
            DYGRAPHS_ROOT=none deps-check test TESTS=tools/query.bats
        [ "${lines[-1]}" = '1 passed, 0 failed, 0 skipped' ]
        rm -rf mirror
    done
    ls 'my src/.fetched/libjs-dygraphs'
}

@test "an installed pkg-config stays, and msgpack-c is installed also by its virtual name" {
    dry_make deps-build
    [[ $output != *pkgconf* ]]
    dry_make deps-build PKG_CONFIG=none
    [[ $output == *pkgconf*libmsgpack-dev* ]]
    stand_in dpkg-query
    sh scripts/install-packages.sh libmsgpack-dev
    grep 'apt-get install .* libmsgpack-dev$' calls
}

@test "on Fedora and Arch, the build prints the command that installs what it needs" {
    rm bin/apt-get
    ln -s "$(command -v sed)" "$(command -v tail)" bin
    check=(env PATH="$PWD/bin" COMPILE=cc /bin/sh scripts/prerequisites.sh libzstd re2 msgpack-c)
    stand_in pacman
    run -1 "${check[@]}"
    [[ $output == *"sudo pacman -S --needed gcc pkgconf zstd re2 msgpack-c" ]]
    stand_in dnf
    run -1 "${check[@]}"
    [[ $output == *"sudo dnf install gcc "*" 'pkgconfig(re2)' msgpack-devel" ]]
}

@test "libraft comes from apt's sources if they have the version, and then from apt's cache" {
    pack_libraft libraft-dev_0.22.1-1
    stand_in apt-cache 'printf "libraft-dev | %s | mirror\n" 0.23.0-1 0.22.1-1'
    stand_in apt-get "cp '$PWD'/*.deb ."
    sh scripts/fetch-library.sh raft first
    sh scripts/fetch-library.sh raft second
    ls {first,second}/libraft.a
    [ "$(grep -c 'download libraft-dev=0.22.1-1' calls)" -eq 1 ]
}
