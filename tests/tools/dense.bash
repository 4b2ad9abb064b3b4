# tests/tools/dense.bash: points, formats and the guard, for dense.bats and dense_group.bats.
# shellcheck shell=bash disable=SC2034

# rows FIRST N: of three hosts, at irregular times. A shard has 6,048 rows. Only `unsigned` adds
# the fifth type, which influxd does not have.
rows() {
    awk -v from="$1" -v n="$2" -v unsigned="${unsigned:-}" 'BEGIN {
        for (i = from; i < from + n; i++)
            printf "m,host=h%d f=%.2f,g=%.17g,i=%di,b=%s,s=\"s %d\"%s %d%09d\n", i % 3,
                20 + 5 * sin(i / 50), sin(i * i), i * 7 % 1000 - 500, i % 5 ? "true" : "false",
                i % 9, unsigned ? ",u=" i "u" : "", 1600041600 + i * 100, i * i % 997 * 1000003
    }'
}

# formats DIR: the number of dense files, and that of TSM files.
formats() {
    local file dense=0 tsm=0
    while read -r file; do
        case $(od -An -N4 -tx1 "$file") in
        ' 54 53 4d 44') dense=$((dense + 1)) ;;
        ' 16 d1 16 d1') tsm=$((tsm + 1)) ;;
        *) echo "$file has neither format" ;;
        esac
    done < <(find "$1/data" -name '*.tsm')
    echo "$dense $tsm"
}

# has_formats DIR PATTERN
has_formats() {
    local got
    got=$(formats "$1")
    echo "$1: dense and TSM files: $got"
    # shellcheck disable=SC2053
    [[ $got == $2 ]]
}

only_dense() {
    has_formats "$1" '[1-9]* 0'
}

only_tsm() {
    has_formats "$1" '0 [1-9]*'
}

guarded() {
    grep -qa 'tsmkit dense files' "$1/meta/meta.db"
}

unguarded() {
    [ -s "$1/meta/meta.db" ] && ! grep -qa 'dense files' "$1/meta/meta.db"
}

# sums DIR: the names and contents in data/ and meta/. Locks only say who had them last.
sums() {
    (cd "$1" && find data meta ! -name '*lock' -printf '%p %y %l\n' -type f -exec md5sum {} + | sort)
}
