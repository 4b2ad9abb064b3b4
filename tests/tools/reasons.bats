#!/usr/bin/env bats
# tests/tools/reasons.bats: errors that our own clients act on are named in X-Tsm-Reason.
bats_require_minimum_version 1.5.0
load nodes

# because REASON STATUS N PATH [CURL OPTION…]
because() {
    gives "${@:2}" -D headers && grep -q "^X-Tsm-Reason: $1" headers
}

@test "a node and its proxy name the reason, whatever the message quotes" {
    start_node 0
    must 0 'CREATE DATABASE x WITH DURATION 1d'
    put 204 0 '' 'm points\ beyond\ retention\ policy=1'
    start_proxy 1
    for n in 0 1; do
        because no-database 404 "$n" 'write?db=none' -d 'm v=1'
        because no-policy 500 "$n" 'write?db=x&rp=none' -d 'm v=1'
        because expired 400 "$n" 'write?db=x' -d 'm v=1 1'
        because other 400 "$n" 'write?db=x' -d 'm points\ beyond\ retention\ policy=true'
        grep -q 'points beyond retention policy' body
    done
}

@test "a node without users says that it has no administrator" {
    start_node 0 --auth
    because no-admin 403 0 query -d 'q=SHOW DATABASES'
}
