#!/usr/bin/env bash
# setup-downsampling.sh: keeps the raw points of a database for a while, and hourly values for ever.
# The retention is shortened last, and only if every raw value has its downsampled one. The script
# keeps no state, so it can be killed and repeated. See docs/downsampling.md.
set -euo pipefail
export LC_ALL=C TSM_QUERY_QUIET=false TSM_QUERY_VERBOSE=false

usage() {
    cat >&2 <<END
usage: $0 [OPTION]... DATABASE KEEP
Downsamples the default retention policy, and then sets its duration to KEEP, such as 30d.
  -n           dry run: show the plan and the shards that would expire
  -c COLUMNS   columns after mean(*) AS *, such as 'last(/_total\$/) AS *, max(w) AS w_max'
  -i INTERVAL  of the downsampled values (1h)
  -l DURATION  RESAMPLE FOR: how far back late points are included (6 intervals)
  -p POLICY    for the downsampled values (hourly)
  -k, -r       keep, or replace, stored values that differ from what the raw points give
  -w DURATION  how long to wait for the server to run a continuous query (70s)
Environment: TSM_HOST or TSM_DATA; TSM_USER and TSM_PASSWORD of an administrator; SSL_CERT_FILE.
END
    exit 2
}
refuse() { echo "${0##*/}: $*" >&2 && exit 2; }
fail() { echo "${0##*/}: $*" >&2 && exit 1; }
quote() { printf '"%s"' "$(printf %s "$1" | sed -z 's/[\\"]/\\&/g; s/\n/\\n/g')"; }
unescape() { for _name; do printf -v "$_name" %b "${!_name}"; done; } # variables with cells of TSV

# seconds DURATION: such as 30d or 168h0m0s.
seconds() {
    local rest=$1 sum=0
    local -A unit=([s]=1 [m]=60 [h]=3600 [d]=86400 [w]=604800)
    while [[ $rest =~ ^([0-9]{1,9})([smhdw])(.*) ]]; do
        sum=$((sum + 10#${BASH_REMATCH[1]} * ${unit[${BASH_REMATCH[2]}]})) rest=${BASH_REMATCH[3]}
    done
    [[ -z $rest && $sum -gt 0 ]] || refuse "'$1' is no duration such as 30d or 365d"
    echo "$sum"
}

# ask STATEMENTS [OPTION]...: a warning is an error here, as the answer may lack data.
ask() {
    tsm-query -b "$db" --precision rfc3339 "${@:2}" - <<<"$1" 2>"$tmp/errors" ||
        echo "exit status $?" >>"$tmp/errors"
    [ ! -s "$tmp/errors" ] || fail "$(<"$tmp/errors")"$'\n'"in: ${1:0:300}"
}
list() { ask "$1" -f tsv --no-header >"$tmp/list"; }
server_time() {
    list "SHOW DIAGNOSTICS FOR 'system'"
    now=$(grep -oE '[0-9-]{10}T[0-9:]{8}' "$tmp/list" | sort | tail -n 1) # the other is its start
    now=$(date -ud "$now" +%s)
}

check_policies() {
    local name duration shard rest
    list 'SHOW RETENTION POLICIES'
    while IFS=$'\t' read -r name duration shard rest; do
        unescape name
        if [[ $rest == *true ]]; then
            raw=$name shard_s=$(seconds "$shard")
        elif [ "$name" = "$policy" ]; then
            [ "$duration" = 0s ] || refuse "policy '$policy' exists, and keeps only $duration"
            target_shard_s=$(seconds "$shard")
        fi
    done <"$tmp/list"
    [ -n "$raw" ] || refuse "'$db' has no default policy"
    [ "$raw" != "$policy" ] || refuse "'$policy' is the default policy, which has the raw points"
    ((keep_s >= shard_s && shard_s % 86400 == 0)) ||
        refuse "the shards of '$raw' must hold whole days, and be no longer than $keep." \
            "For days: ALTER RETENTION POLICY $(quote "$raw") ON $(quote "$db") SHARD DURATION 1d"
    ((shard_s % ${target_shard_s:-1} == 0)) ||
        refuse "'$policy' needs SHARD DURATION ${shard_s}s, so that fields can change their types"
}

writes_into() { [[ $1 == *" INTO "@("$db"|"$database").@("$2"|"$(quote "$2")").* ]]; }
check_queries() {
    local on name text
    list 'SHOW CONTINUOUS QUERIES'
    while IFS=$'\t' read -r on name text; do
        unescape on name text
        if [[ $on == "$db" && $name == "$query_name" ]]; then
            query_exists=1
        elif writes_into "$text" "$policy"; then
            refuse "a continuous query with other settings writes into '$policy': $text"
        elif writes_into "$text" "$raw"; then
            refuse "the results of this query would expire; give it another policy: $text"
        elif [ "$on" = "$db" ]; then
            echo "Note: continuous query '$name' will find only $keep of raw points."
        fi
    done <"$tmp/list"
}

# Writes the raw shards' spans to $tmp/shards. As they hold whole intervals, expiry never cuts one.
check_shards() {
    local on name from to
    list 'SHOW SHARDS'
    while IFS=$'\t' read -r _ _ on name _ from to _; do
        unescape on name
        [[ $on != "$db" || $name != "$policy" || -n $query_exists$differing ]] ||
            refuse "'$policy' has other data. Choose another with -p, or use it with -k or -r"
        [[ $on == "$db" && $name == "$raw" ]] || continue
        from=$(date -ud "$from" +%s)
        to=$(date -ud "$to" +%s)
        ((from % step == 0 && to % step == 0)) || refuse "a shard of '$raw' splits an interval"
        echo "$from $to"
    done <"$tmp/list" >"$tmp/shards"
    sort -u -k 1,1n -k 2,2n -o "$tmp/shards" "$tmp/shards"
}

# No statement tells whether continuous queries run, so this tries one in a scratch database.
check_server() {
    local db=_setup_downsampling deadline=$((SECONDS + wait_s))
    list "DROP DATABASE $db; CREATE DATABASE $db WITH NAME probe"
    tsm-ingest -q -b $db -p probe --precision s <<<"probe v=1 $((now - 60))"
    list "CREATE CONTINUOUS QUERY probe ON $db RESAMPLE EVERY 1s FOR 1h BEGIN
        SELECT count(v) INTO ran FROM probe GROUP BY time(1m) fill(none) END"
    until [ -s "$tmp/list" ] || ((SECONDS > deadline)); do
        sleep 0.3
        list 'SELECT * FROM probe./ran/'
    done
    ask "DROP DATABASE $db"
    [ -s "$tmp/list" ] || fail "no continuous query ran in $wait; see --continuous-interval"
}

# Prints the spans that can have values. A held value also fills the time without a raw shard.
spans() {
    local from stop reached=
    while read -r from stop; do
        [[ -z $reached || ${columns,,} != *time_weighted_mean* ]] || echo "$reached $from"
        echo "$from $stop"
        reached=$stop
    done < <(cat "$tmp/shards" && echo "$end $end")
}

# each_slice COMMAND: sets $from and $slice. A slice lies in one shard, so a field has one type.
each_slice() {
    local to stop limit
    check_shards
    while read -r -u 4 from stop; do
        for (( ; from < stop && from < end; from = to)); do
            to=$((from - (from % 86400 + 86400) % 86400 + 86400))
            for limit in $((from + 100 * step)) "$stop" "$recent" "$end"; do
                ((limit <= from || limit >= to)) || to=$limit
            done
            slice="WHERE time >= ${from}s AND time < ${to}s $group"
            "$1"
        done
    done 4< <(spans)
}

# Values are read as CSV, because TSV shows an empty string like a null. Cells keep their quotes.
commas_to_tabs() {
    awk -F '"' -v OFS='"' '{
        while (NF && NF % 2 == 0 && (getline more) > 0) $0 = $0 "\\n" more
        gsub(/\t/, "\\t"); for (i = 1; i <= NF; i += 2) gsub(/,/, "\t", $i); print }'
}

# fetch KIND STATEMENTS: writes $tmp/KIND, with a line "MEASUREMENT TAG… FIELD TIME KIND VALUE" for
# each value. In the answer, the columns before "time" are the measurement and its tags.
fetch() {
    ask "$2" -f csv | commas_to_tabs | awk -F '\t' -v OFS='\t' -v kind="$1" '
        !NF { time = 0; next }
        !time { for (i = split($0, name, FS); i; i--) if ($i == "time") time = i
                if (time < 2) exit 1; next }
        { series = $1
          for (i = 2; i < time; i++) if ($i != "") series = series OFS name[i] "=" $i
          for (i = time + 1; i <= NF; i++)
              if ($i != "" && (kind != "counted" || $i > 0)) print series, name[i], $time, kind, $i
        }' >"$tmp/$1"
}
fetch_stored() { fetch stored "SELECT last(*) AS * FROM $target./.*/ $slice"; }
fetch_wanted() { fetch wanted "SELECT $columns FROM $source./.*/ $slice"; }
store() { list "$select_into $slice"; }

# match FILE…: lists their values that are not stored in $tmp/missing, and the unequal ones in
# $tmp/unequal. The last digits of a mean depend on the order of its sum.
match() {
    (cd "$tmp" && : >missing && : >unequal && sort stored "$@" | awk -F '\t' '
        function near(a, b) { return a == a + 0 && b == b + 0 && (a b) ~ /[.e]/ &&
            (a - b) ^ 2 <= 1e-22 * a ^ 2 + 1e-30 }
        function finish() { if (key != "" && stored == "") print key >"missing" }
        { kind = $(NF - 1); this = substr($0, 1, length($0) - length(kind $NF) - 2) }
        this != key { finish(); key = this; stored = "" }
        kind == "stored" { stored = $NF }
        kind == "wanted" && stored != "" && stored "" != $NF "" && !near(stored, $NF) {
            print key "\tstored: " stored "\tfrom raw points: " $NF >"unequal" }
        END { finish() }')
}

# A stored value that differs may be the only whole one, so its slice is not written without -r.
backfill() {
    ((from < recent)) || return 0
    fetch_stored
    if [[ -s $tmp/stored && $differing != r ]]; then
        fetch_wanted
        match wanted
        [[ -s $tmp/missing && ! -s $tmp/unequal ]] || return 0
    fi
    store
}

# The counts name each field with each of its types, so they show what a wildcard leaves out.
# A second source, which matches nothing, makes tsm-query print the measurement.
plan_counts() {
    local name field type
    list "SHOW FIELD KEYS FROM $source./.*/"
    while IFS=$'\t' read -r name field type; do
        unescape name field
        field=$(quote "$field") name="$type $source.$(quote "$name"), $source./^\$/"
        counts[$name]+=", count($field::$type) AS $field"
    done <"$tmp/list"
}

# Recent intervals still get points. They are stored after they are counted, and need only exist.
compare() {
    local key all=
    for key in "${!counts[@]}"; do all+="SELECT${counts[$key]#,} FROM ${key#* } $slice;"; done
    [ -n "$all" ] || return 0
    fetch counted "$all"
    if ((from < recent)); then fetch_wanted; else : >"$tmp/wanted" && store; fi
    fetch_stored
    match counted wanted
    [[ ! -s $tmp/unequal || $differing == k ]] ||
        fail $'values differ, such as:\n'"$(head -n 5 "$tmp/unequal")"$'\n'"If raw points were" \
            "removed, -k keeps the stored values. If points came late, -r overwrites them for good."
    [ ! -s "$tmp/missing" ] || fail $'values are missing, such as:\n'"$(head -n 5 "$tmp/missing")"
    compared=$((compared + $(wc -l <"$tmp/stored")))
}

# Beside AS *, the server ignores a column that suits no measurement, so each is tried alone.
# A comma ends a column if the text before it is valid.
try_column() { [ -s "$tmp/tried" ] || fetch tried "$alone $slice"; }
check_columns() {
    local part alone column='' end=$((now + step)) recent=0
    while IFS= read -r -d , -u 5 part; do
        column+=,$part alone="SELECT count(/^\$/) AS *$column FROM $source./.*/"
        (list "$alone WHERE time > now() - 1s $group") 2>/dev/null || continue
        : >"$tmp/tried" && each_slice try_column
        [ -s "$tmp/tried" ] || refuse "no measurement gives a value for${column#,}"
        [[ ${column,,} =~ [[:space:]\)]as[[:space:]\"*]|\(\ *[*/] ]] ||
            refuse "give${column#,} the name of a field with AS"
        column=
    done 5< <([[ $columns != *,* ]] || echo "${columns#*,},")
    [ -z "$column" ] || fail "$(<"$tmp/errors")"
}

dry='' columns='mean(*) AS *' interval=1h late='' policy=hourly differing='' wait=70s
while getopts nc:i:l:p:krw: option; do
    case $option in
    n) dry=1 ;;
    c) columns+=", $OPTARG" ;;
    i) interval=$OPTARG ;;
    l) late=$OPTARG ;;
    p) policy=$OPTARG ;;
    k | r) differing+=$option ;;
    w) wait=$OPTARG ;;
    *) usage ;;
    esac
done
shift $((OPTIND - 1))
[[ $# -eq 2 && -n $1 && -n $policy && ${#differing} -le 1 ]] || usage
db=$1 keep=$2 raw='' target_shard_s='' query_exists='' compared=0
declare -A counts=()
step=$(seconds "$interval")
late_s=$(seconds "${late:-$((6 * step))s}")
keep_s=$(seconds "$keep")
wait_s=$(seconds "$wait")
((86400 % step == 0)) || refuse "the interval must divide a day"
((late_s % step == 0 && late_s > step)) || refuse "-l must be two or more whole intervals"
((keep_s > late_s)) || refuse "raw points must be kept longer than RESAMPLE FOR (-l ${late_s}s)"
tmp=$(mktemp -d)
trap 'rm -rf "$tmp"; echo "The retention of the raw points is unchanged." >&2' EXIT

check_policies
database=$(quote "$db") source=$(quote "$raw") target=$(quote "$policy")
select_into="SELECT $columns INTO $target.:MEASUREMENT FROM $source./.*/"
group="GROUP BY time(${step}s), * fill(none)"
query="RESAMPLE FOR ${late_s}s BEGIN $select_into $group END"
query_name=downsample_$(cksum <<<"$query" | cut -d ' ' -f 1) # tells other settings from these
shorten="ALTER RETENTION POLICY $source ON $database DURATION $keep"
check_queries
check_shards
server_time
list "SELECT $columns FROM $source./.*/ WHERE time > now() - 1s $group" # checks the syntax
check_columns
[ -n "$dry" ] || check_server

change() { echo "$1" && { [ -n "$dry" ] || ask "$1"; }; }
# With the same shards, a field can change its type where it does in the raw points.
shards="SHARD DURATION ${shard_s}s"
[ -n "$target_shard_s" ] ||
    change "CREATE RETENTION POLICY $target ON $database DURATION INF REPLICATION 1 $shards"
change "CREATE CONTINUOUS QUERY $query_name ON $database $query"
echo "Backfill and comparison; raw shards: $(wc -l <"$tmp/shards")"
if [ -z "$dry" ]; then
    # The time is read after the query exists, so the query computes all that ends later.
    server_time
    query_exists=1 end=$((now / step * step))
    recent=$((end - late_s))
    each_slice backfill
    plan_counts
    each_slice compare
    echo "Nothing is missing; downsampled values: $compared"
    trap 'rm -rf "$tmp"' EXIT
fi
echo "$shorten"
tsm-query -b "$db" -f table ${dry:+-n} "$shorten"
