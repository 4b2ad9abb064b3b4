#!/bin/sh
# copy-database.sh FROM DATABASE TO [NEW NAME]: a database with all its retention policies and
# points into another directory, or under another name. Running it again writes the same points
# again, which changes nothing. Users, continuous queries and subscriptions are not copied.
# A downsampled policy needs DURATION INF before, and its DOWNSAMPLE statement again afterwards.
set -eu
{ [ $# -ge 3 ] && [ $# -le 4 ]; } || { echo "usage: $0 FROM DATABASE TO [NEW NAME]" >&2 && exit 2; }
from=$1 old=$2 to=$3 new=${4:-$2} tab=$(printf '\t')
quote() { printf %s "$1" | sed 's/[\\"]/\\&/g; s/.*/"&"/'; }
points() { tsm-inspect export -b "$old" -p "$rp" "$@" "$from"; }

copy_points() {
    said=$(points --start 0 --end 1 2>&1) || case $said in
    *': no shards of '*) return 0 ;;
    *) printf '%s\n' "$said" >&2 && exit 1 ;;
    esac
    # tsm-ingest rejects these words. So the pipe fails, and a line that was cut is not stored.
    { points || echo ' the export is incomplete'; } |
        tsm-ingest -q -d "$to" -b "$new" -p "$rp" --wal off
}

database=$(quote "$new")
policies=$(tsm-query -d "$from" -b "$old" -f tsv --no-header --influxdb-version 1.12 \
    'SHOW RETENTION POLICIES')
[ -n "$policies" ] || exec tsm-query -d "$to" "CREATE DATABASE $database"
policies=$(printf '%s\n' "$policies" | sort -t "$tab" -k7,7r) # the default one first
printf '%s\n' "$policies" | while IFS=$tab read -r name duration shard copies future past _; do
    rp=$(printf %b "$name")
    policy=$(quote "$rp")
    printf '# DDL\nCREATE DATABASE %s WITH DURATION %s REPLICATION %s SHARD DURATION %s NAME %s\n' \
        "$database" "$duration" "$copies" "$shard" "$policy" | tsm-ingest -q -d "$to"
    if [ "$future $past" = '0s 0s' ]; then
        copy_points
    else # write limits would reject old points
        alter="ALTER RETENTION POLICY $policy ON $database"
        tsm-query -d "$to" "$alter FUTURE LIMIT 0s PAST LIMIT 0s"
        copy_points
        tsm-query -d "$to" "$alter FUTURE LIMIT $future PAST LIMIT $past"
    fi
done
