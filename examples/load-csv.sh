#!/bin/sh
# load-csv.sh DATA DATABASE MEASUREMENT TAGS FILE...: CSV with a header and a column "time"
# (nanoseconds) into a measurement; TAGS are the names of the columns that are tags. Rejected
# records go to FILE.rejects; those of earlier runs are kept as FILE.rejects.old and its backups.
set -eu
[ $# -ge 5 ] || { echo "usage: $0 DATA DATABASE MEASUREMENT TAGS FILE..." >&2 && exit 2; }
data=$1 db=$2 measurement=$3 tags=$4
shift 4
status=0
for file; do
    [ ! -s "$file.rejects" ] || mv --backup=numbered -- "$file.rejects" "$file.rejects.old"
    tsm-ingest -q -d "$data" -b "$db" --format csv --measurement "$measurement" --tags "$tags" \
        --rejects "$file.rejects" -- "$file" || {
        failed=$?
        # 3 says that all else is stored, so it must not hide a file that has failed.
        case $status in 0 | 3) status=$failed ;; esac
    }
    [ -s "$file.rejects" ] || rm -f -- "$file.rejects"
done
exit $status
