#!/bin/sh
# compact-now.sh DATA [DATABASE]: compacts everything to its end, and prints how many files there
# were and are, and how often each byte of them was written.
set -eu
{ [ $# -ge 1 ] && [ $# -le 2 ]; } || { echo "usage: $0 DATA [DATABASE]" >&2 && exit 2; }
files() {
    marks=$(find "$1/data/${2:+$2/}" -ignore_readdir_race -name '*.tsm' -printf .) && echo ${#marks}
}
before=$(files "$@")
said=$(tsm-compact -q -d "$1" ${2:+-b "$2"} --cold 0 --summary json 2>&1 >/dev/null) || {
    status=$?
    printf '%s\n' "$said" >&2
    exit $status
}
printf '%s\n' "$said" | sed '/^{/d' >&2 # warnings
after=$(files "$@")
written=$(printf '%s\n' "$said" | jq -eR 'fromjson? | .write_amplification')
printf '%d files became %d; write amplification %s\n' "$before" "$after" "$written"
