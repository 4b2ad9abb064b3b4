#!/usr/bin/env bats
# tests/tools/file_tag.bats: files of one run that share series and times.
# shellcheck disable=SC2154 # bats sets $stderr
bats_require_minimum_version 1.5.0
load ../lib/testbed
load choices

setup() { enter_test; }

# rain PATH VALUE...: writes a row for each value, a day apart, as CSV or JSON lines.
rain() {
    local path=$1 day=10 value form='{"date":"2024-03-%d","rain":%s}\n'
    mkdir -p "$(dirname "$path")"
    {
        [[ $path != *.csv ]] || { echo date,rain && form='2024-03-%d,%s\n'; }
        # shellcheck disable=SC2059
        for value in "${@:2}"; do printf "$form" $((day++)) "$value"; done
    } >"$path"
}

SUMS='SELECT sum(rain) FROM m GROUP BY *'
sums() { tsm-query -f line --measurement m "$SUMS" "$@"; }
ingest() { tsm-ingest -q -d data -b db --measurement m "$@"; }
stored() { tsm-query -d data -b db -f line "$SUMS"; }

@test "a file that changes values of another is refused" {
    rain a.csv 1 2 3 && rain b.csv 1 5 6 && rain a.jsonl 1 2 3 && rain b.jsonl 1 5 6
    local words
    for words in 'a.csv b.csv' 'a.jsonl b.csv' 'a.csv b.jsonl' '--fields rain a.csv b.csv'; do
        # shellcheck disable=SC2086
        run -2 sums -q $words
        [[ $output == *' of a.'*", but another 'rain'"* ]]
        [ "$(eval "$(choice 1)" | xargs)" = 'm,file=a sum=6 0 m,file=b sum=12 0' ]
        [ "$(eval "$(choice 3)")" = 'm sum=12 0' ]
    done
    run -2 ingest a.csv b.csv
    [[ $output == *'b.csv:3: '*'line 3 of a.csv'*'rain=2'* ]]
    [ "$(stored)" = 'm sum=6 0' ]
    eval "$(choice 1)"
    [ "$(stored)" = 'm sum=6 0' ]
    [ "$(SUMS='SELECT sum(rain) FROM m_by_file' stored)" = 'm_by_file sum=18 0' ]
}

@test "equal overlaps, further columns, --duplicates last and line protocol get no report" {
    rain a.csv 1 2 && rain b.csv 1 2 3 && rain c.csv 7
    printf 'date,wind,rain\n2024-03-10,9,1.0\n2024-03-11,8,\n' >wide.csv
    run -0 sums a.csv b.csv wide.csv a.csv
    [ "$output" = 'm sum=6 0' ]
    run -0 sums --duplicates last a.csv c.csv
    [ "$output" = 'm sum=9 0' ]
    echo 'm rain=1 1' >a.lp && echo 'm rain=2 1' >b.lp
    run -0 sums --file-tag file a.lp b.lp c.csv
    [ "$output" = $'m sum=2 0\nm,file=c sum=7 0' ]
    printf 'date,rain\n2024-04-01,1\n2024-04-01,2\n' >twice.csv
    run -0 sums --fields rain a.csv twice.csv
    [ "$output" = $'m sum=4 0\nm,duplicate=2 sum=2 0' ]
}

@test "the advised --file-tag keeps all rows, also of files with one name" {
    local x files want
    for x in csv jsonl; do
        files=("a/data.$x" "b/data.$x" "a/x, y.$x")
        rain "${files[0]}" 1 2 && rain "${files[1]}" 3 4 && rain "${files[2]}" 5 6
        want=$(printf 'm,file=%s 0\n' "a/data.$x sum=3" "b/data.$x sum=7" 'x\,\ y sum=11')
        run sums "${files[@]}"
        [[ $output == *'--file-tag file'* ]]
        run -0 sums --file-tag file "${files[@]}"
        [ "$output" = "$want" ]
        ingest --file-tag file "${files[@]}"
        ingest --file-tag file "${files[@]}"
        [ "$(stored)" = "$want" ]
        rm -r data
    done
}

@test "--file-tag goes with labels, tags and numbered duplicates" {
    printf 'date,site,rain\n2024-03-10,n,1\n2024-03-11,n,2\n' >a.csv
    printf 'date,site,rain\n2024-03-10,s,3\n2024-03-11,s,4\n' >b.csv
    run -0 tsm-query -f line --measurement m --file-tag f "${SUMS%\*}f" a.csv b.csv
    [ "$output" = $'m,f=a sum=3 0\nm,f=b sum=7 0' ]
    ingest a.csv
    ingest --file-tag f b.csv
    [ "$(stored)" = $'m sum=3 0\nm,f=b sum=7 0' ]
    echo 2024-03-11,s,5 >>b.csv
    run -0 sums --file-tag f --tags site --duplicates keep b.csv
    [ "$output" = $'m,f=b,site=s sum=7 0\nm,duplicate=2,f=b,site=s sum=5 0' ]
}

@test "--file-tag needs a free name, and the advice has one" {
    printf 'date,file,rain\n2024-03-10,1,1\n' >a.csv
    rain b.csv 2 && rain c.jsonl 2
    run -2 ingest --file-tag file a.csv
    [[ $output == *'a column or field has this name'* ]]
    run -2 ingest --file-tag file --tags file a.csv
    run -2 ingest --file-tag rain c.jsonl
    run -2 ingest --file-tag time a.csv
    run -2 ingest a.csv b.csv
    [[ $output == *'--file-tag file_ '* ]]
}

@test "files that outgrow the memory are still compared" {
    { echo time,rain && seq -f %.0f,1 1700000000 1700200000; } >a.csv
    sed '100000s/,1$/,2/' a.csv >b.csv
    sed 's/^17/16/' a.csv >older.csv
    run -2 sums --memory 32M a.csv b.csv
    [[ $output == *'b.csv:100000: '*'line 100000 of a.csv'* ]]
    run -0 sums --memory 32M a.csv a.csv
    [ "$output" = 'm sum=200001 0' ]
    run -0 sums --memory 32M a.csv older.csv
    [ "$output" = 'm sum=400002 0' ]
}
