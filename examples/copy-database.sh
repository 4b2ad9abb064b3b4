#!/bin/sh
# copy-database.sh FROM DATABASE TO [NEW NAME]: a database with all its retention policies and points into another directory,
# or under another name. Running it again writes the same points again, which changes nothing.
set -eu
[ $# -ge 3 ] || { echo "usage: $0 FROM DATABASE TO [NEW NAME]" >&2 && exit 2; }
from=$1 old=$2 to=$3 new=${4:-$2}
{
    # The policies, the default one first, as statements that tsm-ingest runs.
    echo '# DDL'
    tsm-query -d "$from" -b "$old" -f csv --no-header 'SHOW RETENTION POLICIES' | sort -t, -k5,5r |
        awk -F, -v db="$new" '{printf "CREATE DATABASE \"%s\" WITH DURATION %s REPLICATION %s SHARD DURATION %s NAME \"%s\"\n", db, $2, $4, $3, $1}'
    tsm-inspect export --header -b "$old" "$from" |
        awk -v old="$old" -v new="$new" -v head='# CONTEXT-DATABASE:' -v quote='\\"' \
            '$0 == head old || $0 == head quote old quote {$0 = head quote new quote} {print}'
} | tsm-ingest -q -d "$to" --wal off
