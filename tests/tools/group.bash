# tests/tools/group.bash: groups of tsm-raftd for group.bats and group_faults.bats.
# shellcheck shell=bash disable=SC2034,SC2154
load ../lib/testbed

setup() {
    enter_test 8
    head -c 32 /dev/urandom | base64 >key
}

raft() {
    echo "127.0.0.1:${ports[$1 + 4]}"
}

# start N OPTION…: node N, from 0.
start() {
    spawn "$1" tsm-raftd -d "node$1" --raft-address "$(raft "$1")" --cluster-key key "${@:2}"
}

# formed: nodes 0 to 2 are ready, and their group is healthy.
formed() {
    ready 0 1 2 --voters 3
    wait_until status_is 0 0
}

# start_group OPTION…
start_group() {
    start 0 "$@"
    start 1 "$@" --join "$(raft 0)"
    start 2 "$@" --join "$(raft 0)"
    formed
}

# start_mixed_group STARTER OPTION…: node 2 runs the release in $old, and node 0 leads. The old node
# must found the group: new ones would raise the feature version, and then it could not join.
start_mixed_group() {
    PATH=$old:$PATH "$1" 2 "${@:2}"
    "$1" 0 "${@:2}" --join "$(raft 2)"
    "$1" 1 "${@:2}" --join "$(raft 2)"
    formed
    retry tsm-cluster -H "$(url 0)" lead "$(raft 0)"
    formed
}

# status_is N STATUS: node N says that its group of three is so.
status_is() {
    local status=0
    tsm-cluster -H "$(url "$1")" status >table 2>&1 || status=$?
    [ "$status" -eq "$2" ] && [ "$(grep -c '127.0.0.1:' table)" -eq 3 ]
}

write_point() {
    curl -s -o body -w '%{http_code}' --data-binary "m value=$2i $2" "$(url "$1")/write?db=x" >code
    acknowledged "$(<code)"
}

count() {
    curl -s "$(url "$1")/query?db=x&consistency=strong&q=SELECT+count(value)+FROM+m" | grep -o '[0-9]*\]\]' | tr -d ']'
}

ask_all() {
    curl -s "$(url "$1")/query" --data-urlencode db=x --data-urlencode "q=$2"
}
