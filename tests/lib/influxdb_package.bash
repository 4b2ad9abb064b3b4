# tests/lib/influxdb_package.bash: InfluxDB's service and tsm-switch, all in the test's own folder.
# shellcheck shell=bash disable=SC2154

# relocate FILE: copies a script of the source to bin, with the test's folder for units.
relocate() {
    sed "s|/etc/systemd/system|$PWD/units|" "$root/$1" >"bin/${1##*/}"
    chmod +x "bin/${1##*/}"
}

# install_service HTTP_PORT BACKUP_PORT: in the manner of Debian's package. It is not started.
install_service() {
    local name
    mkdir -p bin units lib/influxdb
    export SYSTEM=$PWD PATH=$PWD/bin:$PATH
    for name in systemctl systemd-run journalctl; do
        ln -s "$root/tests/lib/systemd.sh" bin/$name
    done
    relocate scripts/tsm-switch
    : >default
    cat >influxdb.conf <<END
reporting-disabled = true
bind-address = "127.0.0.1:$2"
[meta]
dir = "$PWD/lib/influxdb/meta"
[data]
dir = "$PWD/lib/influxdb/data"
wal-dir = "$PWD/lib/influxdb/wal"
[monitor]
store-enabled = false
[http]
bind-address = "127.0.0.1:$1"
END
    cat >influxdb.service <<END
[Service]
User=influxdb
EnvironmentFile=-$PWD/default
ExecStart=$(command -v influxd) -config $PWD/influxdb.conf \$INFLUXD_OPTS
END
    systemctl daemon-reload
}

kill_service() {
    [ -e pid ] && systemctl is-active influxdb || return 0
    kill -9 "$(<pid)"
    wait_until eval '! systemctl is-active influxdb'
}

start_service() {
    systemctl daemon-reload
    systemctl start influxdb
    wait_until curl -sf "$(url 0)/ping"
}
