# tests/tools/image.bash: a small container runtime for the image that umoci unpacked in $bundle.
# Container NAME has the folder NAME as its volume, writes NAME.log, and has a read-only root and a
# network of its own. It takes `variables`, `mounts` (bwrap's options) and `uid` as they are then.
# shellcheck shell=bash disable=SC2034,SC2154
declare -gA network_of sandbox_of

# add_network NAME: a namespace with only loopback, which outlives restarts.
add_network() {
    [ -z "${network_of[$1]-}" ] || return 0
    unshare -n sh -c "ip link set lo up && touch $1.network && exec sleep 1200" 3>&- &
    pids+=($!)
    network_of[$1]=$!
    wait_until test -e "$1.network"
}

# on_network NAME COMMAND…: runs a program of this machine.
on_network() {
    nsenter -n -t "${network_of[$1]}" "${@:2}"
}

# connect NAME…: joins their networks by a bridge, and lets them find each other by name.
connect() {
    local name n=0
    add_network hub
    on_network hub ip link add name hub0 up type bridge
    echo 127.0.0.1 localhost >hosts
    for name; do
        add_network "$name"
        echo "192.0.2.$((++n)) $name" >>hosts
        on_network hub ip link add name "port$n" up master hub0 type veth \
            peer name eth0 netns "${network_of[$name]}"
        on_network "$name" ip address add "192.0.2.$n/24" dev eth0
        on_network "$name" ip link set eth0 up
    done
    mounts+=(--ro-bind hosts /etc/hosts)
}

# create NAME [ARGUMENT…]: as `docker run -d`.
create() {
    local name=$1 entry command image_variables user volume process capability options=()
    eval "$(jq -r '.config | @sh "entry=(\(.Entrypoint)) command=(\(.Cmd)) user=\(.User // 0)
        image_variables=(\(.Env)) volume=\(.Volumes | keys[0])"' "$bundle/image.json")"
    [ $# = 1 ] || command=("${@:2}")
    add_network "$name"
    [ -e "$name" ] || cp -a "$bundle/rootfs$volume" "$name"
    process=(/usr/bin/setpriv --reuid "${uid:-$user}" --regid "${uid:-$user}" --clear-groups
        --inh-caps -all /usr/bin/env -i "${image_variables[@]}" "${variables[@]}")
    printf '%s\0' "${process[@]}" >"$name.process"
    for capability in CHOWN DAC_OVERRIDE FOWNER KILL SETGID SETUID; do # among Docker's defaults
        options+=(--cap-add "CAP_$capability")
    done
    rm -f "$name.json"
    nsenter -n -t "${network_of[$name]}" bwrap --unshare-pid --as-pid-1 --unshare-uts \
        --hostname "$name" --cap-drop ALL "${options[@]}" --ro-bind "$bundle/rootfs" / --chdir / \
        --proc /proc --dev /dev --tmpfs /run --perms 1777 --tmpfs /tmp --bind "$name" "$volume" \
        "${mounts[@]}" --info-fd 3 "${process[@]}" "${entry[@]}" "${command[@]}" \
        >"$name.log" 2>&1 3>"$name.json" &
    sandbox_of[$name]=$!
    wait_until grep -qs child-pid "$name.json"
}

pid_of() {
    grep -oP '"child-pid": \K\d+' "$1.json"
}

# inside NAME COMMAND…: as `docker exec`.
inside() {
    local process
    mapfile -d '' process <"$1.process"
    [ "/proc/$(pid_of "$1")/root" -ef "$bundle/rootfs" ] || return # bwrap is still mounting
    nsenter -t "$(pid_of "$1")" -m -n -p -u -r -w "${process[@]}" "${@:2}"
}

# serves NAME: the server of the set-up does not listen on this address.
serves() {
    kill -0 "${sandbox_of[$1]}" || return 98
    on_network "$1" curl -sfk --noproxy '*' -o /dev/null "${scheme:-http}://127.0.0.2:8086/health"
}

start() {
    create "$@"
    wait_until serves "$1"
}

has_ended() {
    ! kill -0 "${sandbox_of[$1]}" 2>/dev/null
}

# ends NAME STATUS
ends() {
    local status=0
    wait_until has_ended "$1"
    wait "${sandbox_of[$1]}" || status=$?
    unset "sandbox_of[$1]"
    [ "$status" = "$2" ]
}

# stop NAME [SIGNAL STATUS]
stop() {
    kill "-${2:-TERM}" "$(pid_of "$1")"
    ends "$1" "${3:-0}"
}

remove_containers() {
    local name
    for name in "${!sandbox_of[@]}"; do
        has_ended "$name" || stop "$name" KILL 137 || true
    done
}
