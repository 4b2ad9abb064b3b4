#!/usr/bin/env bats
# tests/tools/units.bats: the systemd units allow what the daemon does. No systemd has to run.
# shellcheck disable=SC2154 # prepare sets root and the ports
bats_require_minimum_version 1.5.0

load ../lib/s3_store
load ../lib/s3_mock
load ../lib/influxdb_package

# setting UNIT NAME: its values, one on a line.
setting() {
    sed -n "s/^$2=//p" "$root/share/systemd/$1.service"
}

need() {
    command -v "$1" >/dev/null || skip "there is no $1"
}

# calls NAME…: system calls, with groups like @resources replaced by their members.
calls() {
    local name members
    for name; do
        if [[ $name == @* ]]; then
            members=$(systemd-analyze syscall-filter "$name" | sed '1d; /#/d')
            # shellcheck disable=SC2086 # words
            calls $members
        else
            echo "$name"
        fi
    done
}

@test "the units hide no folder of the user's, and the daemon may write to other disks" {
    for unit in tsm-raftd tsm-proxy tsm-verify tsm-backup; do
        [ "$(setting $unit ProtectHome)" = read-only ]
    done
    [ "$(setting tsm-raftd ProtectSystem)" = full ]
    [ -n "$(setting tsm-raftd RuntimeDirectory)" ] # a socket in its private /tmp would be hidden
    file=$(setting tsm-raftd EnvironmentFile)
    [[ $file == -/* ]] # it need not exist
    sed 's/\\-/-/g' "$root/docs/man/tsm-raftd.1" | grep -F "${file#-}"
}

@test "the filter of system calls lets a daemon read a bucket, write, compact and be backed up" {
    need systemd-analyze
    strace -o /dev/null true || skip "strace does not work here"
    while read -ra names; do
        if [[ ${names[0]} == '~'* ]]; then
            grep -vxFf <(calls "${names[@]#'~'}") allowed >rest
            mv rest allowed
        else
            calls "${names[@]}" >>allowed
        fi
    done < <(setting tsm-raftd SystemCallFilter)
    certificate own
    start_mock own.pem own.key
    evict s3 --ca-file own.pem
    echo '{"Version": 1, "AccessKeyId": "k", "SecretAccessKey": "s"}' >keys
    printf '%s\n' '[default]' 'credential_process = cat keys' >config
    export AWS_ACCESS_KEY_ID='' AWS_CONFIG_FILE=config
    strace -Df -o trace tsm-raftd -d data --bind none --backup-bind none --memory 64M \
        --ca-file own.pem 2>data.log 3>&- &
    pids+=($!)
    wait_until grep -q ready data.log
    reads -d data
    tsm-ingest -q -d data -b x <<<'pump v=1'
    tsm-compact -q -d data
    tsm-cluster -d data --ca-file own.pem backup copy
    sed -nE 's/^[0-9]+ +([a-z0-9_]+)\(.*/\1/p' trace | sort -u >used
    grep -x connect used
    grep -x setsid used
    run -1 grep -vxFf allowed used
}

@test "the weekly check needs neither keys nor the network for evicted files" {
    start_mock
    evict s3
    read -ra words < <(setting tsm-verify ExecStart)
    env -u AWS_ACCESS_KEY_ID -u AWS_SECRET_ACCESS_KEY TSM_DATA=data "${words[@]##*/}"
}

# Installs the units for the stand-in for systemd, with the test's folders.
install_units() {
    local here="s|/var/lib/|$PWD/lib/|; s|/etc/tsmkit|$PWD|; s|/usr/local|$PWD|" unit
    for unit in tsm-{raftd,backup}.service; do
        sed "$here" "$root/share/systemd/$unit" >"$unit"
    done
    install_service "$http" "$port"
    sed -i "$here" bin/tsm-switch
    grep -v ^data: "$root/share/tsm-raftd.yaml" >tsm-raftd.yaml
    tsm-ingest -q -d lib/tsmkit -b trial <<<'m v=1 1'
}

# saves DATABASE FOLDER
saves() {
    systemctl start tsm-backup.service
    [[ $(tsm-query -d "lib/$2"/*Z 'SHOW DATABASES') == *"$1" ]]
    rm -r "lib/${2:?}"
}

@test "the nightly backup follows tsm-switch, and no other unit starts it" {
    run -1 grep -l tsm-backup "$root"/share/systemd/tsm-{raftd,proxy,verify}.*
    need influxd
    install_units
    saves trial tsmkit-backup
    [ -z "$(ls units)" ]
    tsm-ingest -q -d lib/influxdb -b served <<<'m v=1 1'
    tsm-switch --no-start on
    [ "$(grep ^User= backup.loaded | tail -n 1)" = User=influxdb ]
    saves served tsmkit-backup-influxdb
    touch tsm-raftd.service.active tsm-backup.timer.active
    saves trial tsmkit-backup 2>said
    grep 'not those of influxdb.service' said
    rm tsm-raftd.service.active
    saves served tsmkit-backup-influxdb
    tsm-switch --no-start off 2>&1 | grep 'does not save the data of influxd'
    [ -z "$(ls units)" ]
}

@test "the services take their settings from other users, and can still read them" {
    install_units
    SERVICE_GROUP=$((UID ? $(id -g) : 4001))
    export SERVICE_GROUP
    for unit in tsm-raftd tsm-proxy; do
        sed "s|/etc/tsmkit|$PWD|" "$root/share/systemd/$unit.service" >$unit.service
        read -ra words < <(sed -n 's|^ExecStartPre=-+/usr/local/bin/||p' $unit.service)
        rm -f $unit.yaml
        "${words[@]}"
        (umask 022 && touch $unit.{yaml,env})
        "${words[@]}"
        [ "$(stat -c %a:%g $unit.yaml) $(stat -c %a $unit.env)" = "640:$SERVICE_GROUP 640" ]
        chmod 600 $unit.yaml
        "${words[@]}"
        [ "$(stat -c %a $unit.yaml)" = 600 ]
    done
}

@test "the nightly backup takes directory, keys and authorities from the daemon's settings" {
    install_units
    certificate own
    start_mock own.pem own.key
    evict s3 --ca-file own.pem
    unset AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY AWS_SHARED_CREDENTIALS_FILE
    mkdir units/tsm-raftd.service.d
    printf '%s\n' "Environment=TSM_DATA=$PWD/data" ExecStart= \
        'ExecStart=tsm-raftd -c tsm-raftd.yaml --ca-file own.pem' >units/tsm-raftd.service.d/my.conf
    run -2 systemctl start tsm-backup.service
    [[ $output == *AWS_SHARED_CREDENTIALS_FILE* ]]
    printf '%s\n' '[default]' aws_access_key_id=k aws_secret_access_key=s >keys
    echo "pool-keys: $PWD/keys" >tsm-raftd.yaml
    systemctl start tsm-backup.service
    reads -d lib/tsmkit-backup/*Z
    printf 'Environment=%s\n' TSM_DATA=lib/tsmkit BACKUP=lib/my >units/tsm-backup.service.d/my.conf
    systemctl daemon-reload
    saves trial my
}
