# tests/lib/proxy.bash: how tests in bats start a proxy in front of one node, without numbers.
# shellcheck shell=bash disable=SC2034,SC2154
load ../lib/any_port

# start_group OPTION…: one tsm-raftd; sets group to its address.
start_group() {
    local url
    start_logged group.log tsm-raftd -d group --backup-bind none "$@"
    group=${url#http://}
}

# start_proxy OPTION…: sets proxy to its process and url.
start_proxy() {
    start_logged log tsm-proxy -d spool "$@"
    proxy=$pid
}
