#!/bin/bash
# /init-influxdb.sh [ARGUMENT OF INFLUXD]...: sets up a new volume, and exits.
#
# The file $unfinished exists from before the set-up changes anything until all of it is on disk. It
# lists the init scripts that have succeeded. While it exists, each start resumes the set-up, and
# nothing listens beyond loopback. No data is ever deleted.
set -euo pipefail
shopt -s nullglob inherit_errexit
SCRIPTS=/docker-entrypoint-initdb.d
server='' made_meta=''

say() {
    echo "entrypoint: $*" >&2
}

die() {
    say "$@"
    exit 1
}

# The shell handles a signal during `wait`, but not during another command.
interruptible() {
    "$@" &
    wait $!
}

# given PATTERN: whether an argument of the command matches.
given() {
    local argument
    for argument in "${command[@]:1}"; do
        [[ ! $argument =~ ^($1)$ ]] || return 0
    done
    return 1
}

# setting NAME: prints the value that the server will use for this option.
setting() {
    sed -nE "/^$1: /{s///; s/^\"(.*)\"$/\1/; s/\\\\(.)/\1/g; p}" <<<"$settings"
}

read_settings() {
    # The server prints the warnings itself. Only a refusal is shown here.
    settings=$("${command[@]}" --print-config 2>/dev/null) ||
        settings=$("${command[@]}" --print-config)
    meta=$(setting meta-dir)
    directory=${meta:-$(setting data)} # the tools find the data directory from either
    meta=${meta:-$directory/meta}
    unfinished=$meta/setup-unfinished
}

# quoted MARK TEXT: prints an InfluxQL name or string.
quoted() {
    local text=${2//\\/\\\\}
    text=${text//"$1"/\\$1}
    printf %s "$1${text//$'\n'/\\n}$1"
}

# Sets `database` and `create_database`. The official image pastes INFLUXDB_DB into the statement,
# so the value may have quotes, a WITH clause or further statements. Any other value is a plain name.
read_database() {
    local name='([a-z0-9_.-]+)|"(([^"\]|\\["\])+)"' rest=''
    local more='\sWITH\s+(DURATION|REPLICATION|SHARD|NAME)\s.*|;\s*([a-z]+\s.*)?'
    local pattern="^\s*($name)\s*($more)?$"
    database=${INFLUXDB_DB-}
    shopt -s nocasematch
    if [[ $database =~ $pattern ]]; then
        database=${BASH_REMATCH[2]}$(sed -E 's/\\(.)/\1/g' <<<"${BASH_REMATCH[3]}")
        rest=${BASH_REMATCH[5]}
    fi
    shopt -u nocasematch
    create_database="CREATE DATABASE $(quoted \" "$database")$rest"
}

# By standard input, as `ps` shows arguments.
execute() {
    env -i /usr/bin/tsm-query -q -d "$directory" - <<<"$1"
}

# create_user NAME-VARIABLE PASSWORD-VARIABLE [CLAUSE]
create_user() {
    local name password error
    if [ -z "${!2-}" ]; then
        password=$(head -c 24 /dev/urandom | basenc --base64url)
        export "$2=$password"
        echo "$2:$password"
    fi
    name=$(quoted \" "${!1}") password=$(quoted \' "${!2}")
    error=$(execute "CREATE USER $name WITH PASSWORD $password ${3-}" 2>&1) && return
    [[ $error == *'user already exists'* ]] || die "cannot create $1: $error"
    execute "SET PASSWORD FOR $name = $password${3:+; GRANT ALL PRIVILEGES TO $name}"
}

# add_user VARIABLE PRIVILEGE
add_user() {
    [[ $users && ${!1-} ]] || return 0
    create_user "$1" "$1_PASSWORD"
    [ -z "$database" ] || execute "GRANT $2 ON $(quoted \" "$database") TO $(quoted \" "${!1}")"
}

# source_scripts RECORD DATABASE SCRIPT...: runs in a bash of its own, which the scripts share.
source_scripts() {
    local -r setup_record=$1 setup_database=$2 setup_scripts=("${@:3}")
    set --
    for setup_script in "${setup_scripts[@]}"; do
        echo "entrypoint: running $setup_script" >&2
        BASH_ARGV0=$setup_script f=$setup_script
        set -e
        # shellcheck disable=SC1090 # the user's file
        case $f in
        *.sh) . "$f" ;;
        *)
            setup_text=$(sed '/^\s*$/d' "$f") # influx fails at an empty line.
            [ -z "$setup_text" ] ||
                influx -host 127.0.0.1 -database "$setup_database" -execute "$setup_text"
            ;;
        esac
        setup_status=$? # The script may have turned -e off.
        [ "$setup_status" = 0 ] || exit "$setup_status"
        echo "$setup_script" >>"$setup_record" && /usr/bin/sync "$setup_record" || exit
    done
}

# Gives the scripts the official image's variables. The login is not part of INFLUX_CMD, where the
# shell would split a password into words.
start_scripts() {
    [ -z "$users" ] ||
        export INFLUX_USERNAME=$INFLUXDB_ADMIN_USER INFLUX_PASSWORD=$INFLUXDB_ADMIN_PASSWORD
    INFLUX_CMD='influx -host 127.0.0.1 -port 8086 -execute ' INFLUXDB_INIT_PORT=8086 \
        AUTH_ENABLED=$(setting auth | sed '/true/!d') INIT_USERS=${users:+1} META_DIR=$meta \
        CREATE_DB_QUERY=$create_database \
        exec bash -c "$(declare -f source_scripts)"'; source_scripts "$@"' bash \
        "$(realpath "$unfinished")" "$database" "$@"
}

# Sets `pending` to the scripts that have not succeeded yet, and fails if there are none.
find_pending() {
    local script
    pending=()
    for script in "${scripts[@]}"; do
        grep -qxF "$script" "$unfinished" || pending+=("$script")
    done
    [ ${#pending[@]} != 0 ]
}

# A script that calls exit or exec ends the shared shell. After a success the rest get a new one.
run_scripts() {
    local status=0
    while find_pending; do
        interruptible start_scripts "${pending[@]}" || status=$?
        find_pending || return $status
        [ $status = 0 ] || die "${pending[0]} failed with status $status"
        echo "${pending[0]}" >>"$unfinished"
        sync "$unfinished"
    done
}

# Only init scripts need a port. Without one, no health check takes this server for the real one.
start_server() {
    local ports=(--bind none --backup-bind none)
    [ ${#scripts[@]} = 0 ] || ports=(--bind 127.0.0.1:8086 --backup-bind 127.0.0.1:8088)
    "${command[@]}" "${ports[@]}" --quiet --socket yes --tls-certificate '' \
        --tls-key '' --no-tls --udp-bind none --graphite-bind none --collectd-bind none \
        --opentsdb-bind none &
    server=$!
    until env -i /usr/bin/tsm-cluster -d "$directory" --timeout 1s wait &>/dev/null; do
        kill -0 "$server" 2>/dev/null || die "the server did not start"
        sleep 0.1
    done
}

stop_server() {
    local pid=$server
    server=
    [ -n "$pid" ] || return 0
    kill "$pid" 2>/dev/null || true # if it has ended, wait has its status
    wait "$pid"
}

is_new() {
    local file
    for file in "$meta"/*; do
        [[ $file == "$unfinished" || $file == */lost+found ]] || return 1
    done
}

mark_unfinished() {
    if [ ! -e "$meta" ]; then
        mkdir -p "$meta"
        made_meta=yes
        # As tsm-raftd does with what it creates. Some file systems have no owners.
        [ $EUID != 0 ] || chown -f --reference="$meta/.." "$meta" || true
    fi
    touch "$unfinished"
    sync "$unfinished" "$meta"
}

give_up() {
    stop_server || true # the start fails anyway
    # The server may have refused because the real folder is missing: leave room for it.
    if [ -n "$made_meta" ] && is_new; then
        rm "$unfinished"
        rmdir --ignore-fail-on-non-empty "$meta"
    fi
    say "the set-up is unfinished; the next start resumes it"
}

# Sets `users` to the names to create, one a line, and `scripts`.
plan_set_up() {
    local file
    scripts=()
    for file in "$SCRIPTS"/*; do
        case $file in
        *.sh | *.iql) scripts+=("$file") ;;
        *) say "warning: $file is ignored: its name ends in neither .sh nor .iql" ;;
        esac
    done
    users=$(printf '%s\n' "${INFLUXDB_ADMIN_USER-}" "${INFLUXDB_USER-}" \
        "${INFLUXDB_WRITE_USER-}" "${INFLUXDB_READ_USER-}" | sed '/^$/d')
    if [[ $users && $(setting auth) != true ]]; then
        say "warning: no user is created, and nobody needs a password:" \
            "set INFLUXDB_HTTP_AUTH_ENABLED=true and INFLUXDB_ADMIN_USER"
        users=
    elif [[ $users && -z ${INFLUXDB_ADMIN_USER-} ]]; then
        say "warning: no user is created without INFLUXDB_ADMIN_USER"
        users=
    fi
    [ -z "$(sort <<<"$users" | uniq -d)" ] || die "two INFLUXDB_*USER variables name the same user"
}

set_up() {
    plan_set_up
    read_database
    [[ $database$users${scripts[*]} || -e $unfinished ]] || return 0
    # Each new or emptied member would repeat it on the group's data.
    [ -z "$(setting join)" ] ||
        die "a node with --join takes its databases and users from its group:" \
            "remove INFLUXDB_DB, INFLUXDB_*USER and the init scripts"
    mark_unfinished
    trap give_up EXIT
    start_server
    [ -z "$users" ] || create_user INFLUXDB_ADMIN_USER INFLUXDB_ADMIN_PASSWORD 'WITH ALL PRIVILEGES'
    [ -z "$database" ] || execute "$create_database"
    add_user INFLUXDB_USER ALL
    add_user INFLUXDB_WRITE_USER WRITE
    add_user INFLUXDB_READ_USER READ
    run_scripts
    stop_server
    rm "$unfinished"
    sync "$meta"
    trap - EXIT
    say "the set-up is complete"
}

trap 'exit 143' TERM # process 1 ignores a signal that has no handler
trap 'exit 130' INT
command=(influxd "$@")
if given '-h|--?help.*|-V|--version|--print-config|--flush'; then exit; fi
read_settings
if is_new || [ -e "$unfinished" ]; then set_up; fi
