# tests/tools/nodes.bash: daemons and a proxy by number, for policies.bats and api_v2.bats.
# shellcheck shell=bash disable=SC2034,SC2154

load s3/store

setup() {
    prepare
    read -ra ports < <(free_ports 6)
    now=$(date +%s)
    login=
}

at() {
    url "$1"
}

# serve N PROGRAM OPTION…
serve() {
    launch "$1" "$2" -d "dir$1" "${@:3}"
}

node() {
    serve "$1" tsm-raftd --backup-bind none --memory 64M "${@:2}"
}

# gives STATUS N PATH OPTION…: the response is in the file `body`.
gives() {
    local got status=0
    got=$(curl -sS -m 60 -o body -w '%{http_code}' "$(at "$2")/$3" "${@:4}")
    echo "$3: $got $(head -c 400 body)"
    acknowledged "$got" "$1" || status=$?
    [[ $status != 98 || $3 == *write* ]] || status=1 # a read may be repeated after any response
    return "$status"
}

ask() {
    gives 200 "$1" "query?db=${db:-x}&consistency=strong" --data-urlencode "q=$2"
}

must() {
    ask "$@" && ! grep -q '"error"' body
}

# fails N QUERY TEXT
fails() {
    ask "$1" "$2" && grep -q "\"error\":.*$3" body
}

# put STATUS N PARAMETERS LINE…: times are in seconds.
put() {
    printf '%s\n' "${@:4}" >lines
    gives "$1" "$2" "write?db=${db:-x}&precision=s&$3" --data-binary @lines
}

# holds N SOURCE VALUES: of the field v, in the order of time.
holds() {
    must "$1" "SELECT v FROM $2" &&
        [ "$(jq -r '[.results[0].series[]?.values[][1]] | join(" ")' body)" = "$3" ]
}

# Groups 1 and 2 are nodes 0 and 1, and number 2 is their proxy. Group 2 has x.m.
two_groups() {
    node 0 --map "$(at 0)"
    ready 0
    PATH=${1:+$1:}$PATH node 1 --map "$(at 0)"
    ready 1 0 --groups 2
    must 0 'CREATE DATABASE x'
    tsm-cluster -H "$(at 0)" place x.m 2
    serve 2 tsm-proxy --cluster "$(at 0)"
    ready 2
}
