# tests/tools/node.bash: node 0 of group.bash as a single node, for stalls.bats and folders.bats.
# shellcheck shell=bash disable=SC2034,SC2154
load group

answers() {
    curl -sf "$(url "$1")/ping" || ! kill -0 "${pids[$1]}"
}

# serve OPTION…: with $grouped as a group of one.
serve() {
    if [ -n "${grouped-}" ]; then
        spawn_member 0 "$@"
    else
        spawn_node 0 "$@"
    fi
    wait_until answers 0
    cat log0
    kill -0 "${pids[0]}"
}

# ingest DATABASE TIME [VALUE]
ingest() {
    echo "m value=${3:-$2}i $2" | tsm-ingest -q -d node0 -b "$1"
}

# values DATABASE: as 1,2,3
values() {
    tsm-query -d node0 -b "$1" -f csv --no-header 'SELECT value FROM m' | sed 's/.*,//' | paste -sd,
}

health_has() {
    curl -s "$(url "$1")/health" | grep "$2"
}

health_lacks() {
    curl -sf "$(url "$1")/health" | grep -v "$2"
}

# spoil FILE OFFSET
spoil() {
    printf '\377\376' | dd of="$1" bs=1 seek="$2" conv=notrunc status=none
}
