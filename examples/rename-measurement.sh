#!/bin/sh
# rename-measurement.sh DATA DATABASE OLD NEW: gives a measurement another name, in all retention
# policies. Unlike tsm-edit itself, it refuses a name that is taken. After an interruption, run it
# again. Until it is done, the old points are also in a folder DATA/rename-NUMBER.
set -eu
[ $# -eq 4 ] || { echo "usage: $0 DATA DATABASE OLD NEW" >&2 && exit 2; }
sum=$(printf '%s\n' "$2" "$3" "$4" | cksum)
saved=$1/rename-${sum%% *}

if [ ! -s "$saved/points" ]; then
    new=$(printf %s "$4" | sed 's/[\\"]/\\&/g')
    taken=$(tsm-query -d "$1" -b "$2" -f csv "SHOW MEASUREMENTS WITH MEASUREMENT = \"$new\"")
    [ -z "$taken" ] || { echo "$0: there is a measurement $4" >&2 && exit 1; }
fi
mkdir -p -- "$saved"
trap '[ -s "$saved/points" ] || rm -rf -- "$saved"' EXIT
tsm-edit -q -d "$1" -b "$2" --save "$saved/points" -- rename-measurement "$3" "$4"
rm -r -- "$saved"
