#!/usr/bin/env bats
# tests/tools/stores.bats: machines of one's own that keep finished files: tsm-raftd --role store.
# shellcheck disable=SC2030,SC2031,SC2034,SC2154 # variables are shared with bats and tests/lib
bats_require_minimum_version 1.5.0
load ../lib/s3_store
load ../lib/servers
load ../lib/stores

setup() {
    enter_test 12
}

# start N [OPTION]…: store N with its directory sN.
start() {
    local n=$1
    shift
    tsm-raftd --role store -d "s$n" --bind "127.0.0.1:${ports[n]}" "$@" >>"s$n.log" 2>&1 3>&- &
    pids[n]=$!
    wait_until curl -sf -o /dev/null "$(url "$n")/ping"
}

# pool N: the pool of the first N stores.
pool() {
    local text
    text=$(url 0)
    for ((n = 1; n < $1; n++)); do text+=,$(url "$n"); done
    echo "$text"
}

# bats test_tags=quick
@test "a store takes objects, gives them back whole and in parts, and forgets them" {
    start 0
    u=$(url 0)/objects
    printf 0123456789 >a
    curl -sfT a "$u/x/y.tsm"
    [ "$(curl -sf "$u/x/y.tsm")" = 0123456789 ]
    [ "$(curl -sf -r 2-4 "$u/x/y.tsm")" = 234 ]
    [ "$(curl -sf -r 7- "$u/x/y.tsm")" = 789 ]
    [ "$(curl -sf -r -2 "$u/x/y.tsm")" = 89 ]
    status() { curl -s -o /dev/null -w '%{http_code}' "$@"; }
    [ "$(status -r 10- "$u/x/y.tsm")" = 416 ]
    [ "$(status "$u/x")" = 404 ]
    [ "$(status --path-as-is "$u/../lock")" = 400 ]
    [ "$(status -T a -H 'X-Tsm-Digest: 1' "$u/x/z")" = 422 ]
    [ "$(status -T a -H 'X-Tsm-Version: 1' "$u/x/y.tsm")" = 201 ] # the same bytes: nothing to do
    echo other >b
    [ "$(status -T b -H 'X-Tsm-Version: 1' "$u/x/y.tsm")" = 409 ]
    [[ $(curl -sf "$u?prefix=x/") =~ ^[0-9a-f]{16}\ 10\ [0-9a-f]{16}\ x/y.tsm$ ]]
    curl -sf -X DELETE "$u/x/y.tsm"
    [ "$(status "$u/x/y.tsm")" = 404 ]
    [ "$(status -T a -H 'X-Tsm-Version: 1' "$u/x/y.tsm")" = 409 ] # somebody who has missed the delete
    crash 0
    start 0
    [[ $(curl -sf "$u") == "gone 0 "*" x/y.tsm" ]]
    curl -sf -X DELETE "$u/x/y.tsm?forget=ffffffffffffffff"
    [ -z "$(find s0/objects s0/incoming -mindepth 1)" ]
}

# bats test_tags=quick
@test "a store with a key serves nobody else" {
    head -c 40 /dev/urandom | base64 -w 0 >key
    start 0 --cluster-key key
    start 1 --cluster-key key
    rows 0 100
    [ "$(curl -s -o /dev/null -w '%{http_code}' "$(url 0)/objects")" = 403 ]
    run -1 tsm-ship --to "$(pool 2)" -d data --backup a
    echo "$output"
    [[ $output == *"the store serves those alone who have its key"* ]]
    tsm-ship --to "$(pool 2)" -d data --backup a --cluster-key key
    # The key changes: a new one in front of the old one, then the new one alone.
    { head -c 40 /dev/urandom | base64 -w 0 && echo && cat key; } >both
    tsm-ship --to "$(pool 2)" -d data --check --cluster-key both
    head -n 1 both >key
    tsm-ship --to "$(pool 2)" -d data --check --cluster-key both
}

@test "backups in three stores, with two copies of each file: any store may fail" {
    for n in 0 1 2; do start "$n"; done
    rows 0 20000
    tsm-ship --to "$(pool 3)" -d data --backup a
    [ "$(find s? -name '=*' | grep -c 'tsm/=')" -eq "$((2 * $(find data -name '*.tsm' | wc -l)))" ]
    for n in 0 1 2; do
        crash "$n"
        tsm-ship --to "$(pool 3)" --restore a -d "new$n"
        same data "new$n"
        start "$n"
    done
    # A new backup while one is away; that one then has an old list, which nobody takes for the new one.
    crash 1
    rows 20000 20000
    tsm-ship --to "$(pool 3)" -d data --backup a
    start 1
    tsm-ship --to "$(pool 3)" --restore a -d newer
    same data newer
    tsm-ship --to "$(pool 3)" -d data --check --read
    tsm-ship --to "$(pool 3)" --forget a
    [ -z "$(tsm-ship --to "$(pool 3)" --list)" ]
    [ -z "$(find s? -name '=*-????????????????' ! -path '*/~id/*')" ]
}

# figure NAME: the sum over the stores that are alive.
figure() {
    for n in 0 1 2; do curl -sf "$(url "$n")/status" || true; done | jq -s "map(.$1) | add"
}

@test "stores read evicted files for queries: few bytes move, also when one is dead" {
    for n in 0 1 2; do start "$n"; done
    awk 'BEGIN {srand(1); for (i = 0; i < 200000; i++)
        printf "m,host=h%d x=%.16f,y=%di %d000000000\n", i % 20, rand(), rand() * 1000, 1600000000 + i * 10}' | tsm-ingest -q -d data -b db
    find data -name '*.tsm' -exec touch -d '3 days ago' {} +
    ask() {
        tsm-query -d data -b db -f csv 'SELECT mean(x), count(x) FROM m WHERE y > 500 GROUP BY host'
        tsm-query -d data -b db -f csv 'SELECT percentile(x, 90), median(y) FROM m GROUP BY time(1d), host fill(none)'
        tsm-query -d data -b db -f csv 'SELECT * FROM m WHERE y = 7'
        tsm-query -d data -b db -f csv "SELECT last(x * y) FROM m GROUP BY host;
            SELECT mean(x * y) FROM m WHERE time >= '2020-10-01' AND time < '2020-10-09'
            GROUP BY time(1d), host fill(carry)"
    }
    ask >before
    tsm-ship -q --to "$(pool 3)" -d data --evict
    sent=$(figure sent)
    ask | diff before -
    [ "$(figure scans)" -ge 9 ]
    [ $(($(figure sent) - sent)) -lt 400000 ] # of files with 2 MB, which would be read three times
    local q='SELECT * FROM m WHERE y = 7'
    run -0 tsm-query -d data -b db "EXPLAIN ANALYZE $q"
    [[ $output == *'optimizations: '*store_pushdown* ]]
    scans=$(figure scans)
    TSM_TEST_DISABLE=store_pushdown ask | diff before -
    [ "$(figure scans)" = "$scans" ]
    crash 1
    ask | diff before -

    # What a store does not know: deletes, and late points.
    tsm-query -d data -b db "DELETE FROM m WHERE host = 'h1' AND time < '2020-09-20'"
    echo 'm,host=h2 x=5,y=900i 1600000000000000000' | tsm-ingest -q -d data -b db
    ask >after
    run ! cmp before after
    tsm-ship -q -d data --fetch
    ask | diff after -
}

@test "stores read evicted files for the queries of a proxy, also of a split measurement" {
    for n in 0 1; do start "$n"; done
    for n in 3 4; do start_node $n --map "$(url 3)" --pool-cache 0; done
    launch 5 tsm-proxy -d spool --cluster "$(url 3)"
    ready 3 4 5 --groups 2
    curl -sf "$(url 5)/query" -d 'q=CREATE DATABASE db'
    tsm-cluster -H "$(url 3)" place db.m 2
    tsm-cluster -H "$(url 3)" place db.s --by host
    awk 'BEGIN {srand(1); for (i = 0; i < 200000; i++) for (k = 0; k < 2; k++)
        printf "%s,host=h%d x=%.16f,y=%di %d000000000\n", k ? "s" : "m", i % 20, rand(), rand() * 1000, 1600000000 + i * 10}' |
        tsm-ingest -q -H "$(url 5)" -b db
    ask() { # PARAMETERS STATEMENT…
        for q in "${@:2}"; do curl -sSf "$(url 5)/query?db=db&$1" --data-urlencode "q=$q"; done
    }
    local pushed=('SELECT percentile(x, 90), median(y) FROM m GROUP BY time(1d), host fill(none)')
    for m in m s; do
        pushed+=("SELECT mean(x), count(x), spread(y), first(x) FROM $m WHERE y > 500 GROUP BY host"
            "SELECT sum(x), min(y) FROM $m WHERE y > 500 GROUP BY time(5d) fill(none) ORDER BY time DESC"
            "SELECT max(x), host FROM $m WHERE y > 500" "SELECT * FROM $m WHERE y = 7" "SELECT x FROM $m WHERE y = 7 GROUP BY host"
            "SELECT stddev(x), count(distinct(y)) FROM $m WHERE y < 200" "SELECT top(x, 5) FROM $m"
            "SELECT sum(x) FROM (SELECT x FROM $m WHERE y = 7 GROUP BY host)"
            "SELECT mean(p), max(x) FROM (SELECT x * y AS p, x FROM $m)
             GROUP BY date_part('hour', time)"
            "SELECT max(c) FROM (SELECT count(x) AS c FROM $m WHERE y > 500 GROUP BY host)")
    done
    local fetched='SELECT median(x) FROM s WHERE y > 500 GROUP BY time(1d) fill(none)' # no store has all values of a day
    ask '' "${pushed[@]}" "$fetched" >before
    [ "$(grep -c '"values"' before)" -eq 22 ]
    for n in 3 4; do
        curl -sf -X POST --unix-socket "node$n/raftd.sock" http://localhost/flush
        find "node$n" -name '*.tsm' -exec touch -d '3 days ago' {} +
        tsm-ship -q --to "$(pool 2)/$n" -d "node$n" --evict
    done
    for q in "${pushed[@]}"; do
        scans=$(figure scans) sent=$(figure sent)
        ask '' "$q" >>after
        echo "$(($(figure scans) - scans)) scans, $(($(figure sent) - sent)) bytes: $q"
        [ "$(figure scans)" -gt "$scans" ]
        [ $(($(figure sent) - sent)) -lt 300000 ] # of 2 MB
    done
    ask '' "$fetched" >>after
    cmp before after

    crash 0
    crash 1
    run -22 ask '' 'SELECT stddev(x) FROM m'
    [[ $output == *503 ]]
    [[ $(ask skip_missing=true 'SELECT stddev(x) FROM m') == *'"level":"warning","text":"left out: '* ]]
}

@test "answers of stores that do not fit into memory together: the blocks are read instead" {
    for n in 0 1; do start "$n"; done
    rows 0 400000
    find data -name '*.tsm' -exec touch -d '3 days ago' {} +
    local statement='SELECT count(distinct(x)) FROM m WHERE x < 0.1 GROUP BY time(1d) fill(none)'
    tsm-query -d data -b db "$statement" >before
    tsm-ship -q --to "$(pool 2)" -d data --evict
    tsm-query -d data -b db --jobs 2 --memory 4M "$statement" >after
    cmp before after
    [ "$(figure scans)" -gt 0 ]
    [ "$(figure sent)" -gt 2500000 ]
}

@test "a byte that the disk has changed is found by scrubbing, and the other copy counts" {
    start 0 --scrub-interval 1s
    start 1 --scrub-interval 1s
    rows 0 5000
    tsm-ship --to "$(pool 2)" -d data --backup a
    file=$(find s0 -path '*tsm/=*' | head -n 1)
    printf '\x55' | dd of="$file" bs=1 seek=2000 conv=notrunc status=none
    wait_until test ! -e "$file"
    [ "$(find s0/damaged -type f | wc -l)" -eq 1 ]
    wait_until grep -q 'does not fit its digest' s0.log
    [ "$(curl -sf "$(url 0)/status" | jq .damaged)" -eq 1 ]
    tsm-ship --to "$(pool 2)" --restore a -d new
    same data new
}

@test "a block that one store has damaged is read from the other one, and reported" {
    for n in 0 1; do start "$n"; done
    rows 0 20000
    rows 10000 20000
    tsm-compact -q -d data --cold 0
    middle() { tsm-query -d data -b db -f csv 'SELECT percentile(x, 50) FROM m'; }
    middle >right
    tsm-ship --to "$(pool 2)" -d data --evict
    damaged() { curl -sf "$(url "$1")/status" | jq .damaged; }
    for n in 0 1; do # the first one is asked, or the second one
        file=$(find "s$n" -path '*tsm/=*' -printf '%s %p\n' | sort -n | tail -n 1 | cut -d ' ' -f 2)
        cp "$file" sound
        printf '\x55' | dd of="$file" bs=1 seek=2000 conv=notrunc status=none
        rm -rf data/cache
        middle | diff right -
        for ((i = 0; i < 50 && $(damaged "$n") == 0; i++)); do sleep 0.1; done
        cp sound "$file"
    done
    [ "$(($(damaged 0) + $(damaged 1)))" -eq 1 ]
    [ "$(cat s0.log s1.log | grep -c 'does not fit its digest')" -eq 1 ]
}

@test "a full store refuses before the bytes are sent" {
    start 0 --reserve 100%
    start 1
    start 2
    head -c 3000000 /dev/urandom >a
    run curl -s -o /dev/null -w '%{http_code} %{size_upload}' -T a "$(url 0)/objects/a"
    [ "$output" = "507 0" ]
    rows 0 1000
    tsm-ship --to "$(pool 3)" -d data --backup a
    run -75 tsm-ship --to "$(pool 2)" -d data --backup b
    [[ $output == *"the store is full"* ]]
}

@test "the disk of a store becomes full while files come in: others take them, and nothing is lost" {
    start_small 0 300k
    start 1
    for ((i = 0; i < 8; i++)); do
        rows $((i * 10000)) 10000
        rows $((i * 10000 + 5000)) 5001
    done
    tsm-compact -q -d data --cold 0
    middle() { tsm-query -d data -b db -f csv 'SELECT percentile(x, 50), count(x) FROM m GROUP BY host'; }
    middle >right
    cp -r data same

    # With two copies of each file there have to be two stores with room. Until then the files stay.
    run -75 tsm-ship --to "$(pool 2)" -d data --evict
    [[ $output == *"the store is full"* ]]
    [ "$(curl -sf "$(url 0)/objects" | grep -c 'tsm$')" -ge 1 ] # some came before
    [ -z "$(find data -name '*.tail')" ]
    middle | diff right -

    start 2
    tsm-ship --to "$(pool 3)" -d data --evict
    [ "$(find data -name '*.tail' | wc -l)" -ge 3 ]
    middle | diff right -
    tsm-ship --to "$(pool 3)" --check --read
    crash 1
    rm -rf data/cache
    middle | diff right -
    tsm-ship --to "$(pool 3)" -d data --fetch
    same same data
}

@test "a bad network: bytes that change, cut answers, 503" {
    start 0
    start 1
    python3 "$root/tests/tools/s3/relay.py" "${ports[2]}" "${ports[0]}" busy flip gone busy cut cut cut >relay.log 2>&1 3>&- &
    pids[2]=$!
    wait_until grep -q ready relay.log
    rows 0 20000
    tsm-ship --to "$(url 2),$(url 1)" -d data --backup a
    tsm-ship --to "$(url 2),$(url 1)" --restore a -d new
    same data new
    tsm-ship --to "$(url 0),$(url 1)" -d data --check --read
}

cluster() {
    tsm-cluster -H "$(url 10)" "$@"
}

# all_there N: no copy is missing, and N stores were replaced.
all_there() {
    [ "$(cluster -f json status | jq -r '[.missing_copies, ([.stores[] | select(.trouble == "silent, replaced")] | length)] |
        join(" ")')" = "0 $1" ]
}

@test "stores die one after the other: others get their files, while points come in" {
    for n in 0 1 2 3 4; do
        start "$n"
    done
    rows 0 20000
    cp -r data old
    start_daemon
    for n in 0 1 2 3 4; do cluster store add "$(url "$n")"; done
    run -75 cluster store add "$(url 9)"
    run -1 cluster store remove nonsense
    tsm-ship --to "$(pool 5)" -d data --backup a
    for n in 0 1 2; do
        crash "$n"
        rows $((20000 + n)) 1 # a point goes through the daemon meanwhile
        wait_until all_there $((n + 1))
    done
    [ "$(tsm-query -H "$(url 10)" -b db -f csv 'SELECT count(x) FROM m' | tail -n 1 | cut -d, -f2)" -eq 20003 ]
    run -3 cluster status
    [[ $output == *"silent, replaced"* ]]
    tsm-ship --to "$(url 3),$(url 4)" --check --read
    tsm-ship --to "$(url 3),$(url 4)" --restore a -d new
    same old new

    # They come back with what they had, and what is too much goes.
    for n in 0 1 2; do start "$n"; done
    wait_until all_there 0
    copies() { find s? -name '=*' ! -path '*~stores*'; }
    one_pair() { [ "$(copies | wc -l)" -eq $((2 * $(copies | sed 's/^s.//' | sort -u | wc -l))) ]; }
    wait_until one_pair
    tsm-ship --to "$(pool 5)" --check --read

    # One is taken out: others get its files first.
    cluster store remove "$(url 3)"
    gone() { ! cluster -f json status | grep -q "$(url 3)"; }
    wait_until gone
    tsm-ship --to "$(url 0),$(url 1),$(url 2),$(url 4)" --check --read
}

@test "each file has its copies, also while the list of stores is being made" {
    for n in 0 1 2; do start "$n"; done
    rows 0 20000
    start_daemon
    cluster store add "$(url 0)"
    wait_until compgen -G 's0/objects/~stores/=*'
    tsm-ship --to "$(pool 3)" -d data --backup a 3>&- &
    pids[11]=$!
    sleep 0.5
    [ -z "$(find s? -path '*list/a/=*')" ] # one copy would not be safe
    cluster store add "$(url 1)"
    wait "${pids[11]}"
    [ "$(find s? -path '*list/a/=*' | wc -l)" -eq 2 ]
}

@test "what was removed while a store was away does not come back with it" {
    for n in 0 1 2; do start "$n"; done
    rows 0 20000
    start_daemon
    for n in 0 1 2; do cluster store add "$(url "$n")"; done
    wait_until all_there 0
    tsm-ship --to "$(pool 3)" -d data --backup a
    away=$(find s? -path '*list/a/=*' | head -c 2 | tail -c 1)
    crash "$away"
    wait_until all_there 1
    cluster store remove "$(url "$away")"
    tsm-ship --to "$(pool 3)" --forget a
    crash 10
    start_daemon # which has the marks forgotten
    no_marks() { [ -z "$(find s[!"$away"] -name '*-gone')" ]; }
    wait_until no_marks
    start "$away"
    run -1 cluster store add "$(url "$away")"
    [[ $output == *"was on the list before"*"empty directory"* ]]
    [ -z "$(tsm-ship --to "$(pool 3)" --list)" ]
    crash "$away"
    rm -r "s$away"
    start "$away"
    cluster store add "$(url "$away")"
    wait_until all_there 0
    [ -z "$(tsm-ship --to "$(pool 3)" --list)" ]
}

@test "when several stores fall silent at once the network is at fault, and nothing is copied" {
    for n in 0 1 2 3; do start "$n"; done
    start_daemon
    for n in 0 1 2 3; do cluster store add "$(url "$n")"; done
    wait_until all_there 0
    for ((i = 0; i < 10; i++)); do rows $((i * 20000)) 100; done # in files of their own, which are everywhere
    tsm-ship --to "$(pool 4)" -d data --backup a
    kill -STOP "${pids[0]}" "${pids[1]}"
    crash 0
    crash 1
    wait_until grep -q '2 of 4 stores are silent at the same time' daemon.log
    some_missing() { [ "$(cluster -f json status | jq .missing_copies)" -gt 0 ]; } # nobody may count on them
    wait_until some_missing
    sleep 1
    run ! grep 'others get its files' daemon.log
    start 0
    wait_until grep -q "store $(url 1) is silent: others get its files" daemon.log
}

# files_of N: the files that a member has, and the tails of those that it has evicted.
files_of() {
    (cd "node$1/data" && find . -name '*.tsm*' | sort)
}

# all_follow COUNT: whether all members have the same files, and COUNT of them (0, or "some") are evicted.
all_follow() {
    [ "$(files_of 2)" = "$(files_of 3)" ] && [ "$(files_of 2)" = "$(files_of 4)" ] &&
        [ "$(files_of 2 | grep -q 'tail$' && echo some || echo 0)" = "$1" ]
}

answers() {
    for n in 2 3 4; do
        tsm-query -H "$(url "$n")" -b db -f csv 'SELECT count(x), percentile(x, 50), count(y) FROM m'
    done | sort | uniq -c
}

@test "two directories evict to the same stores, each with a prefix" {
    for n in 0 1 2; do start "$n"; done
    rows 0 10000
    rows 10000 10000
    for name in a b; do
        cp -r data "$name"
        tsm-compact -q -d "$name" --cold 0
        tsm-ship -q -d "$name" --to "$(pool 3)/$name" --evict
        [ -n "$(find "$name" -name '*.tail')" ]
        [ "$(tsm-ship --to "$(pool 3)/$name" --list | cut -f 1)" = finished ]
    done
    tsm-query -d b 'DROP DATABASE db'
    tsm-ship -q -d b --to "$(pool 3)/b"
    same data a
    tsm-ship --to "$(pool 3)/a" -d a --check --read
    [ -z "$(tsm-ship --to "$(pool 3)" --list)" ]
}

@test "a group evicts as one: the leader uploads, and all members follow" {
    head -c 32 /dev/urandom | base64 >key
    for n in 0 1; do start "$n" --cluster-key key; done
    members='2 3 4' start_group --flush-interval 500ms "$FIXED_LEADER"
    has_files() { [ "$(find node2/data -name '*.tsm' 2>/dev/null | wc -l)" -ge "$1" ]; }
    for field in x y; do # two files for each of three weeks, which are merged then
        awk -v f=$field 'BEGIN {srand(1); for (i = 0; i < 20000; i++)
            printf "m %s=%.16f %d000000000\n", f, rand(), 1600000000 + i * 60}' | tsm-ingest -q -H "$(url 2)" -b db
        wait_until has_files "$([ $field = x ] && echo 3 || echo 6)"
    done
    tsm-compact -q -d node2 --cold 0
    ready 2 3 4 --voters 3
    all_applied 2 3 4
    before=$(answers)
    run -75 tsm-ship -d node3 --to "$(pool 2)" --cluster-key key --evict
    [[ $output == *"leads the group"* ]]
    retry tsm-ship -q -d node2 --cluster-key key --to "$(pool 2)" --evict
    wait_until all_follow some
    [ "$(answers)" = "$before" ]
    retry tsm-ship -q -d node2 --cluster-key key --fetch
    wait_until all_follow 0
    [ "$(answers)" = "$before" ]

    # The others go on without a member that is stopped: its files are old.
    crash 2
    run -75 tsm-ship -d node2 --to "$(pool 2)" --cluster-key key --evict
    [[ $output == *"is stopped"* ]]
}

@test "a group evicts nothing while one member cannot read the pool" {
    head -c 32 /dev/urandom | base64 >key
    TSM_JWT_SECRET=$(cat key)
    for n in 0 1; do start "$n" --cluster-key key; done
    export TSM_JWT_SECRET
    rows 0 10000
    mv data node2
    node_options=(--flush-interval 500ms "$FIXED_LEADER")
    spawn_member 2
    TSM_JWT_SECRET=another spawn_member 3 --join "$(raft 2)"
    spawn_member 4 --join "$(raft 2)"
    for n in 2 3 4; do ready -d node$n --voters 3; done
    run -1 tsm-ship -d node2 --to "$(pool 2)" --evict
    [[ $output == *"member $(raft 3) cannot read the pool"* ]]
    [ -z "$(find node2 -name '*.tail')" ]
}
