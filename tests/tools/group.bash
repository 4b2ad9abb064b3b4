# tests/tools/group.bash: the set-up of tests with a group, and their points in x.m.
# shellcheck shell=bash disable=SC2034,SC2154
load ../lib/cluster

setup() {
    enter_test 8
    head -c 32 /dev/urandom | base64 >key
    # An election fails the requests under way, so a short pause of the leader must not start one.
    # Tests of the failover itself unset this.
    export TSM_RAFTD_ELECTION_TIMEOUT=3s
}

# status_is N STATUS: node N says that its group of three is so.
status_is() {
    local status=0
    tsm-cluster -H "$(url "$1")" status >table 2>&1 || status=$?
    [ "$status" -eq "$2" ] && [ "$(grep -v 'handed over' table | grep -c '127.0.0.1:')" -eq 3 ]
}

# is_marked N MEMBER TEXT: node N calls its group degraded, and says this of the member.
is_marked() {
    status_is "$1" 3 && grep "$(raft "$2") .*$3" table
}

# responds STATUS N PATH PATTERN CURL_OPTION…
responds() {
    gives "${@:1:3}" "${@:5}" && grep -q "$4" body
}

# write_point N VALUE CURL_OPTION…: the value is also the time. The file `code` gets the status.
write_point() {
    request "$1" 'write?db=x' --data-binary "m value=$2i $2" "${@:3}" >code || return 75
    acknowledged "$(<code)"
}

count() {
    ask "$1" 'SELECT count(value) FROM m' >/dev/null || return 0
    grep -o '[0-9]*]]' body | tr -d ']'
}

# counts N POINTS
counts() {
    [ "$(count "$1")" = "$2" ]
}

# ask_all N QUERY: prints the response at the default consistency, whatever its status.
ask_all() {
    request "$1" 'query?db=x' --data-urlencode "q=$2" >/dev/null && cat body
}

# flush N
flush() {
    curl -sf -X POST --unix-socket "node$1/raftd.sock" http://localhost/flush
}

# has_metric N LINE
has_metric() {
    curl -s "$(url "$1")/metrics" | grep -qx "$2"
}
