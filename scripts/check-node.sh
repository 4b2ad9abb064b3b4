#!/bin/sh
# scripts/check-node.sh: are Node.js 26 or later and npm there? If not, it prints one line that says
# what is wrong, and exits with 1.
version=$(node --version 2>/dev/null)
case $version in
v2[6-9].* | v[3-9][0-9].*) command -v npm >/dev/null && exit || found='there is no npm' ;;
'') found='there is no node' ;;
*) found="node is $version" ;;
esac
echo "Node.js 26 or later is needed, but $found: see docs/install.md"
exit 1
