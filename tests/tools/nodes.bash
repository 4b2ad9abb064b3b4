# tests/tools/nodes.bash: the set-up of tests with several small nodes, and their usual cluster.
# shellcheck shell=bash disable=SC2034,SC2154

load ../lib/s3_store
load ../lib/cluster

setup() {
    prepare
    take_ports 6
    node_options=(--memory 64M)
    now=$(date +%s)
    login=
}

# two_groups [FOLDER]: start_cluster, with x.m in group 2, which runs the programs in that folder.
two_groups() {
    second_release=${1-} start_cluster
    must 0 'CREATE DATABASE x'
    cluster place x.m 2
    ready 2
}
