#!/bin/sh
# For scripts/install-packages.sh: registers a new init script as disabled. Existing links stay.
[ "${2-}" != defaults ] || set -- "$1" defaults-disabled
exec /usr/sbin/update-rc.d "$@"
