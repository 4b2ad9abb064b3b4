#!/bin/sh
# downsample.sh DATA DATABASE MEASUREMENT INTERVAL RP [N]: means of every numeric field over
# INTERVAL, for every series, from the default retention policy into the policy RP: of the last N
# intervals, or of all of the past. Only whole intervals are computed: the mean of a part would take
# the place of the right one. For cron: running it again changes nothing.
set -eu
{ [ $# -ge 5 ] && [ $# -le 6 ]; } ||
    { echo "usage: $0 DATA DATABASE MEASUREMENT INTERVAL RP [N]" >&2 && exit 2; }
data=$1 db=$2 interval=$4 rp=$5 n=${6:-}
quote() { printf %s "$1" | sed 's/[\\"]/\\&/g; s/.*/"&"/'; }
ask() { tsm-query -d "$data" -b "$db" -f tsv --no-header --precision s "$1"; }
refuse() { echo "$0: $1" >&2 && exit 2; }

case $interval in
[!1-9]* | *[!0-9]?* | *[!smhdw] | '') refuse "'$interval' is no interval such as 10m" ;;
*s) seconds=${interval%s} ;;
*m) seconds=$((${interval%m} * 60)) ;;
*h) seconds=$((${interval%h} * 3600)) ;;
*d) seconds=$((${interval%d} * 86400)) ;;
*w) seconds=$((${interval%w} * 604800)) ;;
esac
case $n in 0?* | *[!0-9]*) refuse "'$n' is no number of intervals" ;; esac
measurement=$(quote "$3")
target=$(quote "$rp")
now=$(date +%s)
end=$((now / seconds * seconds))
range="time < ${end}s${n:+ AND time >= $((end - n * seconds))s}"

# RP's column "default" (empty for a new policy), and the seconds that the default policy keeps.
policies=$(ask 'SHOW RETENTION POLICIES')
default=$(printf %s "$policies" | rp=$rp awk -F '\t' '$1 "" == ENVIRON["rp"] {print $NF}')
kept=$(printf %s "$policies" | awk -F '\t' '$NF == "true" {
    split($2, part, /[hms]/); printf "%.0f", part[1] * 3600 + part[2] * 60 + part[3]}')
{ [ -n "$rp" ] && [ "$default" != true ]; } ||
    refuse "'$rp' is the default policy: the means would overwrite points"
# An interval that has begun to expire keeps its mean.
if [ -n "$default" ] && [ "${kept:-0}" -gt 0 ]; then
    row=$(ask "SELECT * FROM $target.$measurement WHERE time < $((now - kept))s
        ORDER BY time DESC LIMIT 1")
    [ -z "$row" ] || range="$range AND time >= $(((${row%%[!0-9-]*} / seconds + 1) * seconds))s"
fi

# A field may have several types, and the name of a tag.
keys=$(ask "SHOW FIELD KEYS FROM $measurement")
fields=$(printf %s "$keys" | awk -F '\t' '$2 ~ /float|integer|unsigned/ && !seen[$1]++ {
    gsub(/"/, "\\\"", $1); printf "%smean(\"%s\"::float) AS \"%s\"", comma, $1, $1; comma = ", "}')
[ -n "$fields" ] || { echo "$0: $measurement has no numeric field" >&2 && exit 1; }

# A file instead of a pipe, which would hide a query that fails.
means=$(mktemp)
trap 'rm -f "$means"' EXIT
trap 'exit 1' INT TERM HUP
tsm-query -d "$data" -b "$db" -f line \
    "SELECT $fields FROM $measurement WHERE $range GROUP BY time($interval), * fill(none)" >"$means"
tsm-ingest -q -d "$data" -b "$db" -p "$rp" <"$means"
