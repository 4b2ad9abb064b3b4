#!/usr/bin/env bats
# tests/tools/install.bats: make install and make uninstall. tests/packages.sh tries the packages.

setup() {
    root=$(cd "$BATS_TEST_DIRNAME/../.." && pwd)
    cd "$root" || exit 1
    there=$BATS_TEST_TMPDIR/there
}

# Takes the programs as they are, and builds nothing.
run_make() {
    make -s -o all BUILD="${BUILD:-build}" DESTDIR="$there" "$@"
}

@test "make uninstall removes what make install made" {
    run_make install PREFIX=/usr
    [ -x "$there/usr/bin/tsm-query" ]
    for page in docs/man/*; do cmp "$page" "$there/usr/share/man/man${page##*.}/${page##*/}"; done
    [ "$(stat -c %a "$there"/etc/tsmkit/tsm-{raftd,proxy}.yaml | xargs)" = '640 640' ]
    run_make uninstall PREFIX=/usr
    [ -z "$(find "$there" -type f)" ]
    [ -z "$(find "$there" -name '*tsm*')" ]
}

# dead_links FOLDER: prints the links of the documents in it that lead to no file in it.
dead_links() {
    local page target file
    find "$1" -name '*.md' | while read -r page; do
        grep -oP '\]\(\K(?!\w+://)[^)#]+' "$page" | sort -u | while read -r target; do
            file=$(realpath -qe "${page%/*}/$target") && [[ $file/ == "$(realpath "$1")"/* ]] ||
                echo "${page#"$1"/}: $target"
        done
    done
}

@test "the installed manual is whole, and its links lead to installed files" {
    local doc=$there/usr/share/doc/tsmkit page
    run_make install PREFIX=/usr
    for page in README.md CHANGELOG.md $(find docs -name '*.md'); do
        [ "$(wc -l <"$page")" -eq "$(wc -l <"$doc/$page")" ]
    done
    dead_links "$doc" | diff /dev/null -
    rm "$doc/docs/backup.md"
    dead_links "$doc" | grep -x 'docs/README.md: backup.md'
}

@test "the Compose examples are installed with the files that they mount" {
    local examples=$there/usr/share/doc/tsmkit/examples file
    run_make install PREFIX=/usr
    cmp {examples,"$examples"}/compose-group/compose.yaml
    for file in compose.yaml $(grep -oP '\./\K[\w.]+(?=:)' examples/compose-node/compose.yaml); do
        cmp {examples,"$examples"}/compose-node/"$file"
    done
    [ "$file" != compose.yaml ]
}

@test "make uninstall refuses while influxdb.service needs tsm-switch" {
    run_make install PREFIX=/usr
    local folder=$there/etc/systemd/system/influxdb.service.d
    mkdir -p "$folder"
    echo 'ExecStart=/usr/bin/tsm-switch service-run' >"$folder/zz-tsmkit.conf"
    run run_make uninstall PREFIX=/usr
    [[ $status != 0 && $output == *'tsm-switch off'* && -x $there/usr/bin/tsm-switch ]]
}

@test "a configuration that was changed is neither replaced nor removed" {
    run_make install
    echo 'bind: :8086' >"$there/etc/tsmkit/tsm-raftd.yaml"
    run_make install
    run_make uninstall
    [ "$(cat "$there/etc/tsmkit/tsm-raftd.yaml")" = 'bind: :8086' ]
}

@test "units name installed programs and the installed configuration" {
    run_make install PREFIX=/opt/tsm
    cat "$there"/opt/tsm/lib/systemd/system/*.service | sed -n 's/^ExecStart=//p' >"$BATS_TEST_TMPDIR/commands"
    [ "$(wc -l <"$BATS_TEST_TMPDIR/commands")" -ge 2 ]
    while read -r program arguments; do
        echo "$program $arguments"
        [ -x "$there$program" ]
        [[ $arguments != backup-raftd* ]] || program=tsm-raftd # whose settings the backup takes
        [[ $arguments != *-c* || $arguments == *"-c /opt/tsm/etc/tsmkit/$(basename "$program").yaml"* ]]
    done <"$BATS_TEST_TMPDIR/commands"
    [ -e "$there/opt/tsm/etc/tsmkit/tsm-raftd.yaml" ]
    [ -e "$there/opt/tsm/etc/tsmkit/tsm-proxy.yaml" ]
}

@test "the package has the version of the Makefile" {
    grep -q "^tsmkit ($(sed -n 's/^VERSION = //p' Makefile | tr - '~'))" debian/changelog
}

@test "the package depends on all that the programs load at run time" {
    local depends libraries name
    depends=$(awk '/^Package:/ {ours = $2 == "tsmkit"} /^[^ ]/ {on = /^Depends:/} ours && on' debian/control)
    libraries=$(grep -rhoP '"\Klib[\w-]+\.so\.\d+' lib cmd | sed 's/\.so\.//; s/libcrypto/libssl/')
    [[ $libraries == *libarchive13* ]]
    for name in $libraries ca-certificates tzdata; do grep -w "$name" <<<"$depends"; done
}
