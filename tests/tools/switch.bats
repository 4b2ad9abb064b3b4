#!/usr/bin/env bats
# tests/tools/switch.bats: tsm-switch with the real servers and a stand-in for systemd.
# tests/packages.sh has a real systemd.
# shellcheck disable=SC2016,SC2154 # scripts are written; the testbed sets ports
bats_require_minimum_version 1.5.0
load ../lib/testbed
load ../lib/influxdb_package

setup() {
    enter_test 6
    command -v influxd >/dev/null || skip "no influxd"
    install_service "${ports[0]}" "${ports[1]}"
    dir=$PWD/lib/influxdb
    tsm-ingest -q -d "$dir" -b db <<<'m v=1 1'
}

teardown() {
    kill_service
    end_all
}

add() {
    curl -sSf -d "m v=$1 $1" "$(url 0)/write?db=db"
}

# serves PROGRAM SUM
serves() {
    [ "$(<"/proc/$(<pid)/comm")" = "$1" ]
    curl -sSf "$(url 0)/query?db=db&q=SELECT+sum(v)+FROM+m" | grep -F ",$2]]"
    [ "$1" = tsm-raftd ] || [ ! -e units/influxdb.service.d/zz-tsmkit.conf ]
}

# refused COMMAND WORDS: alike with -n, and the server is not disturbed.
refused() {
    local option before
    before=$(cat pid && find units)
    for option in -n ''; do
        run -1 tsm-switch $option "$1"
        [[ $output == *"$2"* ]]
    done
    [ "$(systemctl show -p MainPID influxdb && find units)" = "$before" ]
}

@test "on and off keep all points, also after a crash, and a repetition restarts nothing" {
    start_service
    add 2
    echo 'flux-enabled = true' >>influxdb.conf
    install -D /bin/true theirs/influx_inspect
    PATH=$PWD/theirs:$PATH run -0 tsm-switch -n on
    [[ $output == *flux-enabled*'theirs/influx_inspect will not see'* && ! -e $dir/raft ]]
    serves influxd 3
    tsm-switch on
    add 4
    before=$(<pid)
    tsm-switch on
    tsm-switch -n off
    serves tsm-raftd 7
    [ "$(<pid)" = "$before" ]
    kill_service
    tsm-switch off
    before=$(<pid)
    tsm-switch off
    serves influxd 7
    [[ $(<pid) == "$before" && -z $(ls units) ]]
}

@test "the environment, INFLUXD_OPTS, other drop-ins and a WAL elsewhere carry over" {
    mv influxdb.conf other.conf
    echo "INFLUXD_OPTS='--config=$PWD/other.conf -pidfile $PWD/run/pid'" >default
    mkdir units/influxdb.service.d
    printf '[Service]\nEnvironment = A=1 \\\n INFLUXDB_HTTP_UNIX_SOCKET_ENABLED=true\n' \
        >units/influxdb.service.d/override.conf
    run -1 tsm-switch -n on
    [[ ${output,,} == *bind-socket* ]]
    printf '[Service]\nEnvironment=INFLUXDB_DATA_WAL_DIR=%s\n' "$PWD/fast" \
        >units/influxdb.service.d/override.conf
    rm -rf "$dir/wal"
    start_service
    add 2
    tsm-switch on
    add 4
    serves tsm-raftd 7
    [ "$(<run/pid)" = "$(<pid)" ]
    kill_service
    tsm-switch off
    serves influxd 7
    [ "$(ls units/*)" = override.conf ]
}

@test "InfluxData's forking unit, with the configuration named as in 1.8 and 1.11" {
    script=$PWD/influxd-systemd-start.sh
    printf '%s\n' ExecStart={,"$script"} Type=forking "PIDFile=$PWD/forked" >>influxdb.service
    for line in "influxd -config $PWD/influxdb.conf" \
        "CONFIG=$PWD/influxdb.conf"$'\n''influxd -config "${CONFIG}"'; do
        printf '%s\n' '#!/bin/sh' "$line \$INFLUXD_OPTS &" 'echo $! >forked' >"$script"
        chmod +x "$script"
        start_service
        tsm-switch on
        serves tsm-raftd 1
        tsm-switch off
        serves influxd 1
    done
    sed -i '1a export INFLUXDB_HTTP_AUTH_ENABLED=true' "$script"
    refused on 'may set variables'
    echo 'influxd &' >"$script"
    refused on 'not the start script of InfluxDB 1.x'
}

@test "on has no input to refuse" {
    start_service
    printf '[[%s]]\nenabled = true\n' udp graphite collectd opentsdb >>influxdb.conf
    tsm-switch -n on
}

@test "on refuses what would not work, before it stops influxd" {
    start_service
    echo INFLUXD_OPTS=-odd >default
    refused on "'-odd' is not a flag"
    : >default
    chmod 0 "$dir/meta/meta.db"
    refused on "lacks access to $dir/meta/meta.db"
    printf '[[collectd]]\nenabled = true\nsecurity-level = "odd"\n' >>influxdb.conf
    refused on collectd-security-level
    echo ExecStart=/opt/wrapper >>influxdb.service
    refused on /opt/wrapper
    run -75 flock units tsm-switch on
    run -2 tsm-switch on off
}

@test "a failed start returns to influxd" {
    start_service
    add 2
    echo nonsense >bad.pem
    printf 'TSM_RAFTD_TLS_%s\n' {KEY,CERTIFICATE}="$PWD/bad.pem" >default
    run -1 tsm-switch on
    [[ $output == *bad.pem*'going back to influxd'* ]]
    serves influxd 3
}

@test "off warns that raw points will expire without their rollup, and influxd takes the cure" {
    tsm-switch on
    tsm-query -H "$(url 0)" -b db 'CREATE RETENTION POLICY "r p" ON db DURATION 30d REPLICATION 1;
        CREATE CONTINUOUS QUERY c ON db BEGIN
        SELECT mean(*) AS * INTO autogen.:MEASUREMENT FROM "r p"./.*/ GROUP BY time(1h), * END'
    run -0 tsm-switch off
    [[ $output =~ will\ expire.*(ALTER.*INF) ]]
    curl -sSf "$(url 0)/query" --data-urlencode "q=${BASH_REMATCH[1]}"
    tsm-switch on
    run -0 tsm-switch off
    [[ $output == *'cannot run'* && $output != *expire* ]]
}

@test "off stops the expiry of a downsampled policy, and names the statement that resumes it" {
    policies() { tsm-query -H "$(url 0)" -b db -f csv 'SHOW RETENTION POLICIES' | grep '^r p,'; }
    tsm-switch on
    tsm-query -H "$(url 0)" 'CREATE RETENTION POLICY "r p" ON db DURATION INF REPLICATION 1;
        ALTER RETENTION POLICY "r p" ON db DOWNSAMPLE 1h AFTER 30d'
    run -0 tsm-switch -n off
    [[ $output == *'db."r p" would no longer expire'* && $(policies) == 'r p,720h'* ]]
    run -0 tsm-switch off
    [[ $(policies) == 'r p,0s,'* && $output =~ run:\ (ALTER.*0s) ]]
    resume=${BASH_REMATCH[1]}
    tsm-switch on
    tsm-query -H "$(url 0)" "$resume"
    [[ $(policies) == 'r p,720h'* ]]
    tsm-query -H "$(url 0)" 'SHOW CONTINUOUS QUERIES' | grep -F 'downsample(*)'
}

@test "off reports an influxd that does not start" {
    tsm-switch on
    echo '[' >>influxdb.conf
    run -1 tsm-switch off
    [[ $output == *'influxd does not answer'* ]]
}

@test "both directions can be repeated after a kill" {
    start_service
    for step in daemon-reload start; do
        KILL_AT=$step run ! tsm-switch on
        tsm-switch on
        serves tsm-raftd 1
        KILL_AT=$step run -137 tsm-switch off
        tsm-switch off
        serves influxd 1
    done
}

@test "off refuses dense and evicted files, until its advice is followed" {
    awk 'BEGIN {srand(1); for (i = 0; i < 5000; i++) print "bulk v=" rand(), i}' |
        tsm-ingest -q -d "$dir" -b db
    tsm-switch on
    tsm-compact -q -d "$dir" --dense all --cold 0
    refused off "tsm-compact -d $dir --dense none"
    tsm-compact -q -d "$dir" --dense none
    mkdir pool
    tsm-ship -d "$dir" --to "file://$PWD/pool" --evict --older-than 1d
    TSM_DB=other refused off "tsm-ship -d $dir --fetch"
    tsm-ship -d "$dir" --fetch
    tsm-switch off
    serves influxd 1
}

@test "off refuses a member of a group, until it is alone" {
    head -c 32 /dev/urandom | base64 >key
    printf 'TSM_RAFTD_%s\n' "CLUSTER_KEY=$PWD/key" "RAFT_ADDRESS=127.0.0.1:${ports[3]}" >default
    tsm-switch on
    refused off 'belongs to a group'
    spawn 2 tsm-raftd -d second --backup-bind none --cluster-key key \
        --raft-address "127.0.0.1:${ports[4]}" --join "127.0.0.1:${ports[3]}"
    ready 2
    wait_until test -e "$dir/raft/replicated"
    add 2
    : >default
    refused off 'belongs to a group'
    tsm-cluster -d "$dir" remove "127.0.0.1:${ports[4]}"
    wait_until test ! -e "$dir/raft/replicated"
    systemctl stop influxdb
    start_service
    tsm-switch off
    serves influxd 3
}

@test "removing the package goes back, and starts only a service that was running" {
    relocate debian/tsm-raftd.prerm
    tsm-switch on
    tsm-raftd.prerm upgrade 0.5.1
    serves tsm-raftd 1
    tsm-raftd.prerm remove
    serves influxd 1
    tsm-switch on
    add 2
    kill_service
    mv influxdb.service removed
    tsm-raftd.prerm upgrade 0.4.0
    run -1 systemctl is-active influxdb
    mv removed influxdb.service
    start_service
    serves influxd 3
}

@test "on takes influxdb.conf from other users if it has a secret" {
    chmod 644 influxdb.conf default
    tsm-switch --no-start on
    [ "$(stat -c %a influxdb.conf default | xargs)" = '644 644' ]
    echo 'shared-secret = "sesame"' >>influxdb.conf
    tsm-switch on
    [ "$(stat -c %a influxdb.conf default | xargs)" = '640 640' ]
    serves tsm-raftd 1
}
