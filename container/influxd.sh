#!/bin/bash
# The image's `influxd`: runs tsm-raftd as the server, and Debian's influxd for backup and restore.
set -euo pipefail
trap 'exit 143' TERM # process 1 ignores a signal that has no handler
trap 'exit 130' INT
DEBIAN=/usr/libexec/influxdb/influxd
SERVER=/usr/libexec/tsmkit/influxd # a link to tsm-raftd, so that `pgrep influxd` finds it
config=${INFLUXDB_CONFIG_PATH:-/etc/influxdb/influxdb.conf}

usage() {
    cat <<'END'
usage: influxd [run] [-config FILE] [-pidfile FILE] [--OPTION]...
       influxd backup|restore|config [ARGUMENT]...
       influxd version
Run tsm-raftd with InfluxDB's configuration. For --OPTION see tsm-raftd --help.
backup, restore and config are those of Debian's influxd; each takes -help.
END
}

refuse() {
    echo "influxd: $1" >&2
    usage >&2
    exit 2
}

# Debian's restore returns when it has sent the shards, and scripts then stop the container. The
# server answers another request only after the restore has ended.
wait_for_restore() {
    local address=localhost:8088 host online='' old='' new='' answer
    while [ $# -gt 0 ]; do
        case ${1/#--/-} in
        -host) address=$2 ;;
        -host=*) address=${1#*=} ;;
        -db) old=$2 ;;
        -db=*) old=${1#*=} ;;
        -newdb) new=$2 ;;
        -newdb=*) new=${1#*=} ;;
        -portable | -online | -portable=[1tT]* | -online=[1tT]*) online=yes ;;
        esac
        shift
    done
    [ -n "$online" ] || return 0
    host=${address%:*} host=${host//[][]/}
    exec 3<>"/dev/tcp/${host:-localhost}/${address##*:}"
    new=${old:+${new:-$old}} new=${new//\\/\\\\}
    # The list of shards (lib/backup_port/backup.h), which an unfinished database refuses.
    printf '\3\3{"Type":3,"BackupDatabase":"%s"}\n' "${new//\"/\\\"}" >&3
    read -r answer <&3 && [[ $answer == *Paths* ]] && return
    echo "influxd: the server has not confirmed the end of the restore: see its log" >&2
    return 1
}

case ${1-} in
backup | config) exec "$DEBIAN" "$@" ;;
restore)
    "$DEBIAN" "$@"
    wait_for_restore "$@"
    exit
    ;;
version) echo "InfluxDB v1.8.10 (compatible: $(tsm-raftd --version))" && exit ;;
help) usage && exit ;;
run) shift ;;
[!-]*) refuse "unknown command '$1'" ;;
esac

options=()
while [ $# -gt 0 ]; do
    case $1 in
    -config=* | --config=* | -pidfile=* | --pidfile=*)
        set -- "${1%%=*}" "${1#*=}" "${@:2}"
        continue
        ;;
    -config | --config | -pidfile | --pidfile)
        [ $# -gt 1 ] || refuse "option $1 needs a file"
        if [[ $1 == *config ]]; then config=$2; else echo $$ >"$2"; fi
        shift
        ;;
    -h | -help | --help) usage && exit ;;
    -[!-]?*) refuse "unknown option '${1%%=*}'" ;;
    *) options+=("$1") ;;
    esac
    shift
done

# TSM_DATA is for the tools, and would override the file's folders. The rest is for the entry point.
unset TSM_DATA INFLUXDB_{CONFIG_PATH,DB,ADMIN_USER,ADMIN_PASSWORD} \
    INFLUXDB_{,READ_,WRITE_}USER{,_PASSWORD}
exec "$SERVER" --influxdb-config "$config" "${options[@]}"
