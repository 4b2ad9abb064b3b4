#!/usr/bin/env bats
# tests/tools/options.bats: every program's help, manual page and completion say what its option table says.
# shellcheck disable=SC2030,SC2031 # functions look at what run has set
bats_require_minimum_version 1.5.0

setup() {
    root=$(cd "$BATS_TEST_DIRNAME/../.." && pwd)
    BUILD=${BUILD:-$root/build}
    programs=()
    for source in "$root"/cmd/*; do
        programs+=("$(basename "$source")")
    done
}

# The table of a program: lines of name, letter, argument, choices, separated by tabs; "-" is none.
table() {
    "$BUILD/$1" --help-options
}

# The long options that a manual page names, each once.
manual_options() {
    sed 's/\\-/-/g; s/\\f[BIRP]//g; /^ *curl /d' "$root/docs/man/$1.1" | grep -oE -- '--[a-z][a-z-]+' | sort -u
}

@test "there are programs, each with a table, a manual page and a completion" {
    [ ${#programs[@]} -ge 3 ]
    for p in "${programs[@]}"; do
        echo "$p"
        [ "$(table "$p" | wc -l)" -ge 5 ]
        table "$p" | awk -F'\t' 'NF != 4 {print; bad = 1} END {exit bad}'
        [ -s "$root/docs/man/$p.1" ]
        grep -qw "$p" "$root/completions/tsmkit"
    done
}

@test "--help names every option with its letter, argument and choices" {
    for p in "${programs[@]}"; do
        help=$("$BUILD/$p" --help)
        while IFS=$'\t' read -r name letter argument choices; do
            echo "$p --$name"
            line=$(grep -E -- "^  (-.,|   ) --$name( |\$)" <<<"$help")
            [[ $line && $line != *$'\n'* ]]
            [ "$letter" = - ] || [[ $line == *"-$letter, --$name"* ]]
            [ "$argument" = - ] || [[ $line == *"--$name $argument"* ]]
            [ "$choices" = - ] || grep -qF "$choices" <<<"$help"
        done < <(table "$p")
    done
}

@test "--help fits a terminal of 80 columns" {
    for p in "${programs[@]}"; do
        run -1 grep -nE '.{81}' <("$BUILD/$p" --help)
    done
}

@test "the manual page has every option of the table" {
    for p in "${programs[@]}"; do
        missing=$(comm -23 <(table "$p" | awk -F'\t' '{print "--" $1}' | sort -u) <(manual_options "$p"))
        echo "$p: $missing"
        [ -z "$missing" ]
    done
}

@test "the manual page has no option that no table has" {
    for p in "${programs[@]}"; do
        known=$(for q in "${programs[@]}"; do table "$q"; done | awk -F'\t' '{print "--" $1}' | sort -u)
        invented=$(comm -13 <(echo "$known") <(manual_options "$p"))
        echo "$p: $invented"
        [ -z "$invented" ]
    done
}

@test "the manual page gives every letter beside its name" {
    for p in "${programs[@]}"; do
        page=$(sed 's/\\-/-/g; s/\\f[BIRP]//g; s/"//g' "$root/docs/man/$p.1")
        while IFS=$'\t' read -r name letter _ _; do
            [ "$letter" = - ] && continue
            echo "$p -$letter --$name"
            grep -qE -- "-$letter *,? *(--)?.*--$name" <<<"$page"
        done < <(table "$p")
    done
}

# complete PROGRAM WORD…: what the completion offers for the last word.
complete_words() {
    PATH=$BUILD:$PATH bash -c '
        source "$1/completions/tsmkit"
        shift
        COMP_WORDS=("$@") COMP_CWORD=$(($# - 1))
        _tsmkit "$1" "${COMP_WORDS[COMP_CWORD]}" "${COMP_WORDS[COMP_CWORD - 1]}"
        printf "%s\n" "${COMPREPLY[@]}"' - "$root" "$@"
}

@test "completion offers the commands of tsm-edit, its types, and files to undo" {
    diff <("$BUILD/tsm-edit" --help | sed -n '/^commands:/,/^$/ s/^  \([a-z-]\+\).*/\1/p') \
        <(complete_words tsm-edit -b db '')
    [ "$(complete_words tsm-edit convert m v in)" = integer ]
    [ -z "$(complete_words tsm-edit set-tag re)" ]
    [ "$(complete_words tsm-edit undo "$root/LIC")" = "$root/LICENSE" ]
}

@test "completion offers paths wherever one is expected" {
    cd "$BATS_TEST_TMPDIR"
    mkdir 'some folder'
    for p in "${programs[@]}"; do
        table "$p" | awk -v p="$p" '$3 ~ /^(DIR|FOLDER|FILE|BACKUP)$/ {print p, "--" $1}'
    done >lines
    printf 'tsm-%s\n' 'cluster -H http : //a : 1 backup' 'cluster restore' 'cluster restore a' \
        'edit undo -n' 'edit -qd' 'edit --data =' 'edit -H unix :' 'inspect -q verify' >>lines
    while read -ra words; do
        echo "${words[*]}"
        [ "$(complete_words "${words[@]}" so)" = 'some folder' ]
    done <lines
    [ "$(complete_words tsm-ship --to file : "//$PWD/so")" = "//$PWD/some folder" ]
    [ "$(complete_words tsm-inspect -d dump ver)" = verify ]
}

@test "completion offers every option" {
    for p in "${programs[@]}"; do
        missing=$(comm -23 <(table "$p" | awk -F'\t' '{print "--" $1}' | sort) <(complete_words "$p" -- | sort))
        echo "$p: $missing"
        [ -z "$missing" ]
    done
}

@test "completion offers the choices of an option, and only those that fit" {
    run complete_words tsm-query -f ""
    echo "$output"
    for format in table csv tsv json jsonl line; do
        grep -qx "$format" <<<"$output"
    done
    run complete_words tsm-query --format j
    [ "$(sort <<<"$output" | tr '\n' ' ')" = "json jsonl " ]
}

@test "completion knows the databases of the directory on the line" {
    "$BUILD/tsm-ingest" -q -d "$BATS_TEST_TMPDIR/d" -b plant <<<'m v=1 1'
    [[ $(complete_words tsm-query -d "$BATS_TEST_TMPDIR/d" -b pl) == *plant* ]]
}

@test "--version and --help go to stdout, exit 0, and fail when stdout does" {
    for p in "${programs[@]}"; do
        echo "$p"
        [[ $("$BUILD/$p" --version 2>/dev/null) == "$p (tsmkit) "* ]]
        [ -n "$("$BUILD/$p" -h 2>/dev/null)" ]
        run "$BUILD/$p" --help
        [ "$status" -eq 0 ]
        run bash -c '"$1" --help >/dev/full' - "$BUILD/$p"
        [ "$status" -eq 1 ]
    done
}

@test "a wrong option exits 2, says so on stderr and nothing on stdout" {
    for p in "${programs[@]}"; do
        echo "$p"
        for wrong in --nosuch -% --nosuch=1; do
            run bash -c '"$1" "$2" 2>/dev/null' - "$BUILD/$p" "$wrong"
            [ "$status" -eq 2 ]
            [ -z "$output" ]
            run bash -c '"$1" "$2" 2>&1 >/dev/null' - "$BUILD/$p" "$wrong"
            [[ $output == "$p: "* ]]
        done
    done
}

@test "an option with a table of choices refuses any other word" {
    for p in "${programs[@]}"; do
        while IFS=$'\t' read -r name _ argument choices; do
            [ "$argument" != - ] && [ "$choices" != - ] || continue
            echo "$p --$name"
            run "$BUILD/$p" "--$name" nosuchword
            [ "$status" -eq 2 ]
            [[ $output == *nosuchword* ]]
        done < <(table "$p")
    done
}

@test "a configuration file with a key that is no text is refused, at the top and in a section" {
    for text in '[a, b]: 1' $'tsm-query:\n  [a, b]: 1' $'tsm-query:\n  {a: b}: 1'; do
        echo "$text" >"$BATS_TEST_TMPDIR/c.yaml"
        run -2 "$BUILD/tsm-query" -c "$BATS_TEST_TMPDIR/c.yaml" 'SHOW DATABASES'
        [[ $output == *"c.yaml:"*"the key is not a scalar"* ]]
    done
}

@test "rejected lines go into a pipe as well, which stays where it is" {
    cd "$BATS_TEST_TMPDIR"
    mkfifo rejects
    timeout 20 cat rejects >saved &
    run -3 "$BUILD/tsm-ingest" -q -d data -b db --rejects rejects - <<<$'m f=1 1\nbad\n'
    wait $!
    [ -p rejects ]
    grep -qx bad saved
}

# refused PROGRAM OPTION VALUE: on the command line and in a configuration file, which names the line; nothing is touched.
refused() {
    echo "$*"
    run -2 timeout 20 "$BUILD/$1" -d none "--$2=$3"
    [[ $output == "$1: option --$2: '$3' is "* ]]
    printf '# a comment\n%s: "%s"\n' "$2" "$3" >c.yaml
    run -2 timeout 20 "$BUILD/$1" -d none -c c.yaml
    [[ $output == "$1: c.yaml:2: option --$2: '$3' is "* ]]
    [ ! -e none ]
}

@test "numbers and addresses have their range, wherever they come from" {
    cd "$BATS_TEST_TMPDIR"
    for p in "${programs[@]}"; do
        table "$p" | grep -q ^jobs || continue
        for value in -1 1025 4294967296 99999999999999999999 1.5 0x10 many; do
            refused "$p" jobs "$value"
        done
    done
    for value in 0 1M 31M -1G 9999999T 18446744073709551615; do
        refused tsm-raftd memory "$value"
        refused tsm-ingest memory "$value"
        refused tsm-compact memory "$value"
    done
    for option in threads max-connections max-concurrent-queries max-select-points max-select-series max-select-buckets \
        max-row-limit max-series-per-database; do
        refused tsm-raftd "$option" -1
        refused tsm-raftd "$option" 18446744073709551615
    done
    for option in query-timeout log-queries-after flush-interval retention-interval continuous-interval; do
        refused tsm-raftd "$option" -1s
        refused tsm-raftd "$option" 100000w
        refused tsm-raftd "$option" 5
    done
    refused tsm-raftd continuous-interval 1ns
    refused tsm-ingest sync never
    refused tsm-ingest patience 15000w
    refused tsm-compact level 1
    refused tsm-compact io-limit 1
    for program in tsm-raftd tsm-compact tsm-ingest; do
        refused "$program" reserve 101%
        refused "$program" reserve 1X
    done
    for value in localhost:99999 localhost:65536 localhost: localhost 127.0.0.1:http ::1:8086 :-1 '[::1]'; do
        refused tsm-raftd bind "$value"
        refused tsm-raftd raft-address "$value"
    done
}

# config_fault LINE CAUSE TEXT: a configuration file that is refused.
config_fault() {
    printf '%s\n' "$3" >c.yaml
    run -2 timeout 20 "$BUILD/tsm-raftd" -d none -c c.yaml
    echo "$output"
    [[ $output == "tsm-raftd: c.yaml:$1: "*"$2"* ]]
    [ ! -e none ]
}

@test "a configuration file: what is not understood is named with its line and its key" {
    cd "$BATS_TEST_TMPDIR"
    config_fault 2 "no option is named 'atuh'" $'quiet: true\natuh: true'
    config_fault 3 "no option is named 'verbose'" $'quiet: true\ntsm-raftd:\n  verbose: true'
    config_fault 1 "no option is named 'tsm-raft'" $'tsm-raft:\n  auth: true'
    config_fault 3 "'auth' is there twice, in line 1 too" $'auth: true\nquiet: true\nauth: false'
    config_fault 1 "option --auth: 'yse' is not true or false" 'auth: yse'
    config_fault 2 "with blanks, not tabs" $'tsm-raftd:\n\tauth: true'
    config_fault 1 "option --jobs: '1.5' is not a number" 'jobs: 1.5'
    config_fault 1 "option --jobs: '0o8' is not a number" 'jobs: 0o8'
    config_fault 1 "an item of the list has a comma" 'allow-origins: ["a,b"]'
    config_fault 1 "option --auth has no value" 'auth:'
    config_fault 1 "option --join has no value" 'join: [a, ~]'
    config_fault 1 "option --auth: a list or a mapping is not a value" 'auth: [true]'
    config_fault 2 "option --jobs: a list or a mapping is not a value" $'jobs:\n  most: 5'
    config_fault 1 "'tsm-raftd' has no options below it" 'tsm-raftd: true'
    config_fault 1 "option --data: there is a zero byte" 'data: "a\0b"'
    config_fault 1 "not a mapping of options" '- auth'
    config_fault 3 "a second document" $'quiet: true\n---\nauth: true'
}

# loads TEXT: the points of a small CSV file, loaded with this configuration.
loads() {
    rm -rf data
    printf '%b\n' "$1" >c.yaml
    printf 'time,a,b,v\n1,x,y,1\n' |
        "$BUILD/tsm-ingest" -c c.yaml -d data -b db -f csv --precision ns --measurement m 2>said
    "$BUILD/tsm-query" -d data -b db -f line 'SELECT * FROM m'
}

@test "a configuration file has YAML's ordinary forms" {
    cd "$BATS_TEST_TMPDIR"
    for text in 'tags: [a, b]' 'tags:\n- a\n- "b"' 'tags: a,b\nrp: ~\nfields: NULL' \
        '\xef\xbb\xbftags:\r\n  - a\r\n  - b\r\nwal: False\r' \
        '---\ntags: [a, b]\ntsm-ingest:\n  # tags: a\n---'; do
        [ "$(loads "$text")" = 'm,a=x,b=y v=1 1' ]
    done
    for text in '---\n# nothing' 'tags: null' 'tags: [a]\ntsm-ingest: {tags: []}'; do
        [ "$(loads "$text")" = "$(loads '')" ]
    done
    [ "$(loads 'tags: [a]\nfields: [b, "v:integer"]')" = 'm,a=x b="y",v=1i 1' ]
    for word in true True TRUE yes Yes YES on On ON false False FALSE no No NO off Off OFF; do
        echo "no-header: $word" >c.yaml
        run -0 "$BUILD/tsm-query" -c c.yaml -d data 'SHOW DATABASES'
        case ${word,,} in
        true | yes | on) [ "$output" = db ] ;;
        *) [ "$output" = $'name\ndb' ] ;;
        esac
    done
    for number in 2_000 +2000 2e3 2.0E+3 2000.0 0x7d0 0o3720 0b111_1101_0000; do
        config_fault 1 "option --jobs: '2000' is out of range" "jobs: $number"
    done
    config_fault 4 "no option is named 'end'" $'page: false\nsocket: ON\nallow-origins: [a, b]\nend: 1'
    echo 'database: 0x10' >c.yaml # a name is no number
    run -1 "$BUILD/tsm-query" -c c.yaml -d data 'SELECT * FROM m'
    [[ $output == *"database not found: 0x10"* ]]
}

@test "a configuration file may have a section for every program" {
    cd "$BATS_TEST_TMPDIR"
    for p in "${programs[@]}"; do
        printf '%s:\n  quiet: true\n' "$p" >>c.yaml
    done
    run -0 "$BUILD/tsm-inspect" -c c.yaml verify "$root/tests/unit/golden"
}

@test "a filter is not linked to the libraries of servers, and says so when one is missing" {
    for p in "${programs[@]}"; do
        [[ $p == tsm-@(raftd|proxy|ship|cluster) ]] ||
            run -1 grep -E 'curl|ssl|crypto|jwt' <(readelf -d "$BUILD/$p")
    done
    readelf -p .note.dlopen "$BUILD/tsm-query" | grep -F '"soname":["libcurl.so.4"]'
    mkdir "$BATS_TEST_TMPDIR/broken"
    : >"$BATS_TEST_TMPDIR/broken/libcurl.so.4"
    LD_LIBRARY_PATH=$BATS_TEST_TMPDIR/broken run -1 "$BUILD/tsm-query" -H 127.0.0.1:1 'SHOW DATABASES'
    [[ $output == "tsm-query: a server cannot be asked without libcurl: "*libcurl.so.4* ]]
}

@test "who misspells an option, or gives one of InfluxDB's programs, gets the right one" {
    while IFS='|' read -r arguments hint; do
        # shellcheck disable=SC2086 # several arguments
        run "$BUILD/tsm-query" $arguments
        echo "$arguments: $output"
        [ "$status" -eq 2 ]
        [[ $output == *"$hint"* ]]
    done <<'END'
-database plant|did you mean '--database'?
-precision rfc3339 x|did you mean '--precision'?
--databse=plant x|did you mean '--database'?
-execute x|give the query without an option
-import -path=x|use tsm-ingest FILE
--username x|use --user NAME
END
    run "$BUILD/tsm-query" -d nowhere -b -database x # it is the name of a database here
    [[ $output != *"unknown option"* ]]
}

@test "an option that the command does not use gets a warning, only on the command line" {
    PATH=$BUILD:$PATH
    cd "$BATS_TEST_TMPDIR"
    tsm-ingest -q -d used -b db <<<'m v=1 1'
    mkdir pool
    # unused OPTIONS COMMAND…: it succeeds, and warns of just these.
    unused() {
        "${@:2}" 2>said
        [ "$(sed -n 's/.*warning: option --\(.*\) has no effect.*/\1/p' said | xargs)" = "$1" ]
    }
    unused 'format parts' tsm-cluster -d used -f json --parts 2 --timeout 1m --references backup a
    unused take-over tsm-cluster --take-over --references restore a b
    unused 'timeout jobs' tsm-inspect -j 1 --timeout 1m dump used
    unused '' tsm-inspect -j 1 --timeout 1m diff used b
    unused older-than tsm-ship -d used --to "file://$PWD/pool" --older-than 1d --grace 1d
    unused '' tsm-ship -d used --to "file://$PWD/pool" --older-than 1d --evict --plan
    unused grace tsm-ship --to "file://$PWD/pool" --grace 1d --list
    unused cold tsm-compact -d used --cold 0 --level 2 --run /dev/null
    unused again tsm-edit -d used -b db -n --again --on-conflict source rename-field m v w
    echo 'parts: 2' >shared.yaml
    TSM_CLUSTER_VOTERS=3 unused '' tsm-cluster -c shared.yaml -d used backup a
    unused '' tsm-cluster -q --parts 2 -d used backup a
    run -2 tsm-inspect verify --header used
    [[ $output == *'--header is for export and diff, not for verify'* ]]
}
