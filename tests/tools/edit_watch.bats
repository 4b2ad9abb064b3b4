#!/usr/bin/env bats
# tests/tools/edit_watch.bats: POST /edit refuses a step if others have written since the read.
# shellcheck disable=SC2154,SC2030,SC2031,SC2034 # nodes.bash sets and uses them
bats_require_minimum_version 1.5.0
load nodes

byte() {
    printf '%b' "\\0$(printf %o "$1")"
}

texts() {
    local text
    for text; do
        byte ${#text} && printf %s "$text"
    done
}

# step STATUS N STEP: sends the file `request`.
step() {
    number=$((${number:-0} + 1))
    gives "$1" "$2" "edit?db=x&step=$3&watch=${token:-}&number=$number&limits=ignore" \
        --data-binary @request
}

# watch N MEASUREMENT…
watch() {
    texts "${@:2}" >request
    step 200 "$1" watch && token=$(<body)
}

# edit STATUS N LINE…
edit() {
    printf '%s\n' "${@:3}" >request
    step "$1" "$2" write
}

# remove STATUS N FIRST LAST SERIES…: times are below 128.
remove() {
    local series
    texts autogen "${5%%,*}" '' >request
    for series in "${@:5}"; do
        texts "$series" && byte "$3" && byte $(($4 - $3))
    done >>request
    step "$1" "$2" remove
}

# other N LINE…: another client writes.
other() {
    gives 204 "$1" 'write?db=x' --data-binary "$(printf '%s\n' "${@:2}")"
}

# race EDITOR WRITER: leaves the values 2 and 30.
race() {
    other "$2" 'm v=1 1' 'm v=3 3'
    watch "$1" m
    other "$2" 'm v=2 2'
    remove 409 "$1" 1 3 m
    edit 409 "$1" 'm v=10 1' 'm v=20 2'
    holds "$2" m '1 2 3'
    remove 204 "$1" 1 1 m
    edit 204 "$1" 'm v=30 3'
    holds "$2" m '2 30'
}

@test "a daemon refuses disturbed, late and repeated steps, and a replay does not apply them" {
    start_node 0 --udp-bind "127.0.0.1:${ports[1]}" --udp-database x
    must 0 'CREATE DATABASE x'
    race 0 0
    number=$((number - 1))
    edit 409 0 'm v=31 3'
    other 0 'source v=4 4'
    must 0 'SELECT v INTO m FROM source'
    remove 409 0 4 4 m
    echo 'm v=5 5' >"/dev/udp/127.0.0.1/${ports[1]}"
    wait_until holds 0 m '2 30 4 5'
    edit 409 0 'm v=50 5'
    local before=$token
    watch 0 m
    token=$before edit 409 0 'm v=6 6'
    for line in 'm v="text" 6' 'm v=6' 'm,a v=6 6' m ''; do
        edit 400 0 "$line"
    done
    step 400 0 remove
    step 400 0 watch
    step 400 0 other
    crash 0
    start_node 0
    ready 0
    edit 409 0 'm v=6 6'
    holds 0 m '2 30 4 5'
}

@test "subscribers get no point of an edit, also through a proxy; one with --backend refuses" {
    python3 "$root/tests/tools/subscriber.py" "${ports[3]}" got 3>&- &
    pids[3]=$!
    wait_until test -e got
    start_node 0
    must 0 "CREATE DATABASE x; CREATE SUBSCRIPTION s ON x.autogen DESTINATIONS ALL '$(url 3)'"
    start_proxy 1
    ready 1
    race 1 0
    other 0 'm v=9 9'
    wait_until grep -q v=9 got
    [ "$(grep -o 'v=[0-9]*' got | xargs)" = 'v=1 v=3 v=2 v=9' ]
    launch 2 tsm-proxy -d node2 --backend "$(url 0)"
    edit 400 2 'm v=1 1'
    grep -q -e --backend body
}

@test "an edit needs ALL, and only an administrator passes write limits" {
    start_node 0 --auth
    must 0 "CREATE USER admin WITH PASSWORD 'a' WITH ALL PRIVILEGES"
    texts m >request
    step 401 0 watch
    login=admin:a must 0 "CREATE DATABASE x; CREATE USER u WITH PASSWORD 'u'"
    login=u:u
    for right in READ WRITE; do
        login=admin:a must 0 "GRANT $right ON x TO u"
        step 403 0 watch
        grep 'requires ALL PRIVILEGES on x' body
    done
    login=admin:a must 0 'GRANT ALL ON x TO u'
    race 0 0
    login=admin:a must 0 'ALTER RETENTION POLICY autogen ON x PAST LIMIT 1h'
    remove 403 0 3 3 m
    edit 403 0 'm v=4 4'
    login=admin:a edit 204 0 'm v=4 4'
    holds 0 m '2 30 4'
}

@test "any member takes an edit, and a watch ends with its leader's term, but not its claim" {
    start_group "$FIXED_LEADER"
    must 0 'CREATE DATABASE x'
    race 1 2
    cluster lead "$(raft 1)"
    edit 409 2 'm v=40 4'
    other 1 'm v=4 4'
    cluster lead "$(raft 0)"
    remove 409 0 4 4 m
    watch 2 m
    edit 204 0 'm v=5 5'
    for n in 0 1 2; do
        holds $n m '2 30 4 5'
    done
    gives 200 0 'edit?db=x&step=watch&edit=7&claim=2&canary=1' --data-binary $'\1m'
    cluster lead "$(raft 2)"
    run -1 tsm-query -H "$(url 1)" -b x 'DELETE FROM m'
    [[ $output == *'is converting'* ]]
    gives 200 1 'edit?db=x&step=watch&edit=7&claim=2&canary=2' --data-binary $'\1m'
    must 0 'DROP SHARD 1'
    gives 400 2 'edit?db=x&step=watch&edit=7&claim=2&canary=2' --data-binary $'\1m'
}

@test "a proxy and a node divide an edit among groups; a move or a drop disturbs it" {
    local n series=('s,host='{a..h})
    two_groups
    cluster place x.s --by host
    race 2 1
    for n in 2 0; do
        other 2 "${series[@]/%/ v=1 1}"
        watch $n s new$n
        edit 204 $n "${series[@]/%/ v=2 2}" "new$n v=7 7"
        holds 1 new$n 7
        remove 204 $n 1 1 "${series[@]}"
        holds 1 s '2 2 2 2 2 2 2 2'
        other 1 "${series[@]/%/ v=3 2}"
        for one in "${series[@]}"; do
            remove 409 $n 2 2 "$one"
        done
    done
    for n in 0 1; do
        gives 200 $n 'query?db=x&local=true&q=SELECT+v+FROM+s'
        grep -q values body
    done
    watch 2 m s
    cluster move x.m 1
    remove 409 2 1 9 m
    holds 2 m '2 30'
    watch 2 m s
    must 0 'DROP DATABASE x; CREATE DATABASE x'
    cluster place x.m 2
    edit 409 2 'm v=1 1'
}

@test "a late placement keeps the first writer's group, and a dropped policy takes the canary" {
    two_groups
    other 2 'm v=1 1'
    # This is the edit of "place x.m 1" by a client that has seen no placement.
    gives 400 0 cluster/map --data-binary $'\x08\4\x3a\1x\x42\1m\x50\1\x68\1'
    grep 'placed meanwhile' body
    holds 2 m 1

    local route='edit?db=x&step=watch&edit=7&canary' policy='RETENTION POLICY p ON x'
    gives 200 2 "$route=1" --data-binary $'\1m'
    touch node1/canaries/notes
    must 1 "CREATE $policy DURATION INF REPLICATION 1"
    gives 200 2 "$route=2" --data-binary $'\1m'
    crash 1
    ask 0 "DROP $policy" || true # The second group cannot confirm it.
    start_node 1 --map "$(url 0)"
    ready 1
    retry must 1 "CREATE $policy DURATION INF REPLICATION 1"
    [ "$(ls node1/canaries)" = notes ]
    gives 400 1 "$route=2" --data-binary $'\1m'
}

@test "tsm-edit fits its requests to --max-body-size" {
    start_node 0 --max-body-size 4K
    must 0 'CREATE DATABASE x'
    for n in {1..6}; do
        other 0 "m,host=number-$n-"{1..100}' v=1 1'
    done
    tsm-edit -H "$(url 0)" -b x convert m v integer
    [ "$(tsm-query -H "$(url 0)" -b x -f line 'SELECT sum(v) FROM m')" = 'm sum=600i 0' ]
}

@test "a proxy does not confirm the end of a watch that a silent group has missed" {
    two_groups
    put 204 2 '' 'm v=1 1'
    watch 2 m
    kill -STOP "${pids[1]}"
    : >request
    run -75 step 204 2 watch # 503 or 504
    kill -CONT "${pids[1]}"
    retry step 204 2 watch
}
