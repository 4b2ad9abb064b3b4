#!/usr/bin/env bats
# tests/tools/catalog.bats: an acknowledged change of the catalog holds for every later request.
# shellcheck disable=SC2154 # nodes.bash has the variables
bats_require_minimum_version 1.5.0
load nodes

# shows N QUERY TEXT: at the default consistency.
shows() {
    gives 200 "$1" 'query?db=x' --data-urlencode "q=$2" && grep -q "$3" body
}

is_not_free() {
    gives 503 "$1" query --data-urlencode "q=$2" && grep -q 'group 2 has not confirmed' body
}

@test "a write after DROP and CREATE is stored, by any way" {
    two_groups
    for way in '2 any' '2 one' '1 one' '2 any'; do
        read -r n consistency <<<"$way"
        put 204 "$n" '' 'm v=1 1'
        must 0 'DROP DATABASE x; CREATE DATABASE x'
        put 204 "$n" "consistency=$consistency" 'm v=2 2'
        wait_until holds 0 m 2
    done
    must 0 'DROP DATABASE x'
    put 404 2 consistency=any 'm v=3 3'
    put 404 1 '' 'm v=3 3'
}

@test "a new default policy holds at once, also at the proxy of a single node" {
    two_groups
    start_node 3
    must 3 'CREATE DATABASE x'
    launch 4 tsm-proxy -d node4 --cluster "$(url 3)"
    for way in '0 1 a' '0 2 b' '1 2 c' '2 1 d' '3 4 e' '3 4 f'; do
        read -r changer n rp <<<"$way"
        shows "$n" 'SHOW RETENTION POLICIES' autogen
        must "$changer" "CREATE RETENTION POLICY $rp ON x DURATION INF REPLICATION 1 DEFAULT"
        put 204 "$n" consistency=any 'm v=1 1'
        shows "$n" 'SHOW RETENTION POLICIES' "\"$rp\""
        wait_until holds "$changer" "$rp.m" 1
    done
}

@test "a changed password and a revoked right hold at once" {
    export TSM_PASSWORD=secret TSM_USER=root
    echo 'm v=1 1' | tsm-ingest -q -d node0 -b x
    tsm-query -d node0 "CREATE USER root WITH PASSWORD 'secret' WITH ALL PRIVILEGES;
        CREATE USER u WITH PASSWORD 'p1'"
    start_node 0 --auth --map "$(url 0)" -u root
    start_node 1 --auth --map "$(url 0)" -u root
    start_proxy 2 --auth -u root
    ready 0 1 2 --groups 2
    cluster place x.n 2
    for n in 1 2; do
        login=root:secret must 0 'GRANT ALL ON x TO u'
        login=u:p$n put 204 $n '' 'n v=1 1'
        login=root:secret must 0 'REVOKE WRITE ON x FROM u'
        login=u:p$n put 403 $n '' 'n v=1 1'
        login=root:secret must 0 "SET PASSWORD FOR u = 'p$((n + 1))'"
        login=u:p$n gives 401 $n 'query?q=SHOW+DATABASES'
    done
}

@test "a dropped name is free when the group that held it is back, or forgotten" {
    two_groups
    must 0 'CREATE DATABASE y; CREATE RETENTION POLICY r ON x DURATION INF REPLICATION 1'
    put 204 1 '' 'm v=1 1'
    stop 1
    must 0 'DROP DATABASE y; CREATE DATABASE y; DROP RETENTION POLICY r ON x'
    is_not_free 0 'CREATE RETENTION POLICY r ON x DURATION INF REPLICATION 1'
    start_node 3 --map "$(url 0)"
    ready 3
    must 3 'SHOW RETENTION POLICIES'
    is_not_free 3 'CREATE RETENTION POLICY r ON x DURATION INF REPLICATION 1'
    run ! grep 'does not answer' body
    must 2 'CREATE DATABASE x; DROP DATABASE x'
    is_not_free 2 'CREATE DATABASE x'
    stop 0 KILL
    start_node 0 --map "$(url 0)"
    is_not_free 0 'CREATE DATABASE x'
    start_node 1 --map "$(url 0)"
    retry must 2 'CREATE DATABASE x' # 503 until the group has confirmed the drop
    cluster place x.m 2
    put 204 1 '' 'm v=2 2'
    holds 0 m 2

    stop 1
    must 0 'DROP DATABASE x'
    is_not_free 0 'CREATE DATABASE x'
    cluster forget 2
    must 0 'CREATE DATABASE x'
}

@test "while the metadata group hangs or is down, known names are served and others get 503" {
    two_groups
    put 204 1 '' 'm v=1 1'
    put 204 2 '' 'm v=2 2'
    kill -STOP "${pids[0]}"
    sleep 0.1 # the lease
    put 204 1 '' 'm v=3 3'
    put 204 2 '' 'm v=4 4'
    stop 0 KILL
    shows 2 'SELECT count(v) FROM m' ',4]]'
    db=unknown put 503 1 '' 'm v=1 1'
    db=unknown put 503 2 consistency=any 'm v=1 1'
}

# cut_off_proxy SECONDS: the proxy's clock is so far ahead. The groups move to other ports meanwhile.
cut_off_proxy() {
    two_groups
    stop 2
    echo "$1" >offset
    [ -n "${SANITIZER-}" ] || cc -shared -fPIC -o clock.so "$root/tests/tools/clock.c"
    LD_PRELOAD=$(find "$PWD" -name clock.so) CLOCK_OFFSET=$PWD/offset start_proxy 2
    ready 2
    put 204 2 '' 'm v=0 0' 'n v=0 0'
    swap_ports
    put 204 2 consistency=any 'm v=1 1' 'n v=1 1'
}

swap_ports() {
    stop 1
    stop 0
    ports=("${ports[@]:3:2}" "${ports[2]}" "${ports[@]:0:2}")
    start_node 0 --map "$(url 0)"
    start_node 1 --map "$(url 0)"
    ready 0 1 --groups 2
}

rejects_are_the_first_write() {
    [ "$(grep -hv '^#' node2/*/rejects.lp | sort)" = $'m v=1 1000000000\nn v=1 1000000000' ]
}

@test "a proxy that has missed DROP and CREATE gives the new database only later writes, in order" {
    cut_off_proxy 3600
    must 0 'DROP DATABASE x; CREATE DATABASE x WITH NAME other'
    cluster place x.m 1
    put 204 2 consistency=any 'm v=2 2' 'm v=0 3' 'n v=2 2'
    swap_ports
    ready 2
    put 204 2 consistency=any 'm v=3 3'
    wait_until holds 0 m '2 3'
    wait_until holds 0 n 2
    wait_until rejects_are_the_first_write
}

@test "the same holds for a policy, and after a kill of the proxy" {
    cut_off_proxy -3600
    must 0 'DROP RETENTION POLICY autogen ON x;
        CREATE RETENTION POLICY autogen ON x DURATION INF REPLICATION 1 DEFAULT'
    put 204 2 'consistency=any&rp=autogen' 'n v=2 2'
    put 204 2 consistency=any 'm v=2 2'
    crash 2
    swap_ports
    start_proxy 2
    wait_until holds 0 m 2
    wait_until holds 0 n 2
    wait_until rejects_are_the_first_write
}

@test "no shard expires by a policy that has become longer" {
    two_groups
    stop 1
    start_node 1 --map "$(url 0)" --retention-interval 0
    ready 1
    put 204 1 '' 'm v=1 1' "m v=2 $((now - 30 * 86400))"
    must 1 'ALTER RETENTION POLICY autogen ON x DURATION 7d'
    stop 1
    must 0 'ALTER RETENTION POLICY autogen ON x DURATION 100d'
    stop 0
    tsm-compact -d node1
    start_node 1 --map "$(url 0)" --retention-interval 100ms
    wait_until grep -q 'has expired' log1
    start_node 0 --map "$(url 0)"
    ready 0 1 --groups 2
    wait_until holds 0 m 2
}
