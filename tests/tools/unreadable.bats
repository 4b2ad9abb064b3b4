#!/usr/bin/env bats
# tests/tools/unreadable.bats: a bad sector, or a file that is cut while it is mapped, is damage.
# shellcheck disable=SC2030,SC2031,SC2154 # each test has its own environment; group.bash sets names
bats_require_minimum_version 1.5.0
load group
load dense

need_bad_sector() {
    [ -z "${SANITIZER:-}" ] || skip 'a sanitizer replaces the same functions'
    cc -O1 -fno-builtin -shared -fPIC -o bad.so "$root/tests/tools/bad_sector.c"
}

# bad FILE OFFSET COMMAND…
bad() {
    BAD_INODE=$(stat -c %i "$1") BAD_OFFSET=$2 LD_PRELOAD=$PWD/bad.so "${@:3}"
}

# one_file DENSE
one_file() {
    rm -rf node0
    rows 0 6000 | tsm-ingest -q -d node0 -b x --dense "$1"
    file=$(echo node0/data/x/autogen/1/*.tsm)
}

@test "a page fails at any moment: the right result, or status 5 and the name of the file" {
    need_bad_sector
    for dense in none all; do
        python3 "$root/tests/tools/bad_sector.py" "$PWD/bad.so" $dense 0 3
    done
}

@test "no backup takes a bad sector for zeros, and repair saves the other blocks" {
    need_bad_sector
    for dense in none all; do
        one_file $dense
        mkdir "pool-$dense"
        run -5 bad "$file" 9000 tsm-ship -d node0 --to "file://$PWD/pool-$dense" --backup a
        [[ $output == *"${file##*/}"* && -z $(find "pool-$dense" -name '*.tsm') ]]
        run ! bad "$file" 9000 tsm-cluster -d node0 backup "backup-$dense"
        [[ $output == *"${file##*/}"* ]]
        run -5 bad "$file" 9000 tsm-inspect verify node0
        [[ $output == *"$file: offset "*": input/output error"* ]]
        run -5 bad "$file" 9000 tsm-inspect repair node0
        tsm-inspect verify node0
        [ "$(tsm-inspect export node0 | grep -c ',g=')" -ge 4000 ]
    done
}

@test "a bad sector in a tombstone file is damage" {
    need_bad_sector
    one_file none
    tsm-query -d node0 -b x "DELETE WHERE host = 'h1'"
    file=${file%.tsm}.tombstone
    run -5 bad "$file" 0 tsm-query -d node0 -b x 'SELECT count(f) FROM m'
    [[ $output == *"$file: offset 0: input/output error"* ]]
    run -5 bad "$file" 0 tsm-inspect repair node0
    [[ $output == *'may come back'* ]]
}

@test "a daemon whose scrub meets a bad sector names the file, and goes on" {
    need_bad_sector
    one_file none
    bad "$file" 9000 spawn_member 0 --scrub-interval 1s --compact-interval 0s
    wait_until grep -q "damage.*${file##*/}" log0
    ready 0
    write_point 0 1
}

@test "a daemon names a file that is cut under it, and reads it again when it is restored" {
    answers() { ask_all 0 'SELECT count(*), median(g) FROM m GROUP BY host' | tee answer | grep -q "$1"; }
    restored() { answers h2 && cmp right answer; }
    for dense in none all; do
        one_file $dense
        cp -p "$file" intact
        spawn_member 0 --compact-interval 0s
        wait_until answers h2
        mv answer right
        for size in -200 8192 0; do # the first one may raise no signal
            truncate -s "$size" "$file"
            answers "${file##*/}"
            cp -p intact "$file"
            wait_until restored
        done
        crash 0
    done
}
