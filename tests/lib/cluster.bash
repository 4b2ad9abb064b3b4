# tests/lib/cluster.bash: how tests in bats start a sharded cluster, from the nodes of servers.bash.
# shellcheck shell=bash disable=SC2034,SC2154
load ../lib/servers
load ../lib/http

# start_proxy N OPTION…: for the cluster whose map is at node 0.
start_proxy() {
    launch "$1" tsm-proxy -d "node$1" --cluster "$(url 0)" "${@:2}"
}

# start_cluster OPTION…: groups 1 and 2 are nodes 0 and 1, and number 2 is their proxy.
# Node 1 runs the programs in the folder $second_release, and announces $second_url, if set.
start_cluster() {
    start_node 0 --map "$(url 0)" "$@"
    ready 0
    PATH=${second_release:+$second_release:}$PATH \
        start_node 1 --map "$(url 0)" ${second_url:+--url "$second_url"} "$@"
    ready 1 0 --groups 2
    start_proxy 2
    ready 2 --groups 2
}

# cluster COMMAND…: tsm-cluster at node 0.
cluster() {
    tsm-cluster -H "$(url 0)" "$@"
}
