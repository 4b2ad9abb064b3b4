#!/usr/bin/env bash
# tests/lint_cache.sh FILE COMMAND...: runs a linter's command for one C file, unless the command
# has already passed with the same inputs. These are its words, the file, every header that the file
# includes, and LINT_SETTINGS. Findings are never cached.
# Environment: LINT_SETTINGS (the linter's version and configuration), LINT_COMPILER (the compiler
# and its flags, one a line).
set -u -o pipefail
cache=${XDG_CACHE_HOME:-$HOME/.cache}/tsmkit/lint
file=$1
shift
mapfile -t compiler <<<"$LINT_COMPILER"

digest() {
    printf '%s\n' "$LINT_SETTINGS" "$@"
    "${compiler[@]}" -M -MT '' -x c "$file" | sed 's/^ *://; s/\\$//' | xargs b2sum
}

key=$(digest "$@" 2>/dev/null | b2sum -l 160) || exec "$@"
[ ! -e "$cache/${key%% *}" ] || exit 0
"$@" || exit
# A file that was edited meanwhile may not be the one that has passed.
[ "$(digest "$@" | b2sum -l 160)" = "$key" ] || exit 0
{ mkdir -p "$cache" && : >"$cache/${key%% *}"; } || echo "$0: '$file' passed, but is not cached" >&2
