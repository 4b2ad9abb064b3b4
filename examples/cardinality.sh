#!/bin/sh
# cardinality.sh DATA DATABASE: the number of values of every tag, most first: which tag made the
# series explode?
set -eu
[ $# -eq 2 ] || { echo "usage: $0 DATA DATABASE" >&2 && exit 2; }
# Variables instead of one pipe, which would have only the status of its last command.
values=$(tsm-query -d "$1" -b "$2" -f tsv --no-header 'SHOW TAG VALUES WITH KEY =~ /./')
counts=$(printf %s "$values" | awk -F '\t' '{n[$1 FS $2]++} END {for (k in n) print n[k] FS k}')
printf %s "$counts" | sort -rn
