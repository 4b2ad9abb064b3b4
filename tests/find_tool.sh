#!/usr/bin/env bash
# tests/find_tool.sh PROGRAM PACKAGE [FILE]: prints the path of a program that Debian lacks, or exits 1.
# It is the installed one, or comes from conda-forge into $BUILD/PROGRAM where there is micromamba.
# FILE: the name of the program in that package, if it is another one.
set -u
command -v "$1" && exit
to=${BUILD:-$(cd "$(dirname "$0")/.." && pwd)/build}/$1
exec 9<"$0" && flock 9 # tests side by side install it once
if [ ! -x "$to/bin/${3:-$1}" ] && command -v micromamba >/dev/null; then
    timeout 300 micromamba create -q -y -p "$to" -c conda-forge "$2" </dev/null >&2
fi
[ -x "$to/bin/${3:-$1}" ] && echo "$to/bin/${3:-$1}"
