# tests/lib/servers.bash: how tests in bats start a node and a group.
# Server N has the folder nodeN. Each node gets the options in the array `node_options`.
# To start an older release, put its folder first: `PATH=$old:$PATH start_node 0`.
# shellcheck shell=bash disable=SC2034,SC2154
load ../lib/testbed

# An option for a group whose leader must not change when a member pauses. A failover, or a restart
# of all members, then takes up to twice this time.
FIXED_LEADER=--election-timeout=10s

# ---- nodes --------------------------------------------------------------------------------------

# spawn_node N OPTION…: returns at once.
spawn_node() {
    spawn "$1" tsm-raftd -d "node$1" --backup-bind none "${node_options[@]}" "${@:2}"
}

# start_node N OPTION…: returns when the node answers, even if it cannot get ready.
start_node() {
    spawn_node "$@"
    wait_until listens "$1"
}

# ---- groups -------------------------------------------------------------------------------------

# raft N: the address at which other members reach node N.
raft() {
    echo "127.0.0.1:$((ports[$1] + 1))"
}

# spawn_member N OPTION…: a node with a raft address and the cluster key in the file `key`.
spawn_member() {
    [ -e key ] || head -c 32 /dev/urandom | base64 >key
    spawn_node "$1" --raft-address "$(raft "$1")" --cluster-key key "${@:2}"
}

# start_group OPTION…: of the nodes in $members (default "0 1 2"). The first one founds the group.
start_group() {
    local _n _join=()
    for _n in ${members:-0 1 2}; do
        spawn_member "$_n" "$@" "${_join[@]}"
        [ ${#_join[@]} -gt 0 ] || _join=(--join "$(raft "$_n")")
    done
    formed
}

# formed: waits until the nodes in $members are ready, all of them vote, and the group is healthy.
formed() {
    local _nodes
    read -ra _nodes <<<"${members:-0 1 2}"
    ready "${_nodes[@]}" --voters ${#_nodes[@]} || return
    wait_until group_status "${_nodes[0]}" \
        ".state == \"healthy\" and (.members | length) == ${#_nodes[@]}" >/dev/null
}

# group_status N FILTER: the status at node N, through jq. Fails if the result is empty or false.
group_status() {
    "$BUILD/tsm-cluster" -d "node$1" -f json status 2>/dev/null | jq -r "($2) // empty" | grep .
}

# leader [N]: waits until node N (default 0) knows a leader that confirms it, and prints its number.
leader() {
    wait_until confirmed_leader "${1:-0}"
}

confirmed_leader() {
    local _n _address
    _address=$(group_status "$1" '.members[] | select(.leader).address') || return
    for _n in "${!ports[@]}"; do
        [ "$(raft "$_n")" = "$_address" ] || continue
        group_status "$_n" 'any(.members[]; .self and .leader)' >/dev/null && echo "$_n" && return
    done
    return 1
}

# all_applied [N…]: waits until these nodes (default $members) have applied every entry that any of
# them knows to be committed. With the leader among them, that includes each acknowledged change.
all_applied() {
    local _n _known _index=0 _list=${*:-${members:-0 1 2}}
    for _n in $_list; do
        _known=$(wait_until group_status "$_n" .committed) || return
        ((_known <= _index)) || _index=$_known
    done
    for _n in $_list; do
        wait_until group_status "$_n" "any(.members[]; .self and .applied >= $_index)" \
            >/dev/null || return
    done
}

# start_scrubbing: each member finds its damage before it meets the others.
start_scrubbing() {
    local n
    for n in 0 1 2; do
        spawn_member $n --compact-interval 0s --scrub-interval 1s
        wait_until grep -q 'damage: ' "log$n"
        kill -STOP "${pids[n]}"
    done
    kill -CONT "${pids[@]}"
}

start_certified() {
    spawn_member "$1" --raft-tls-certificate "m$1.pem" --raft-tls-key "m$1.key" \
        --raft-tls-ca ca.pem "${@:2}"
}
