#!/bin/sh
# For scripts/install-packages.sh: starts and stops nothing. A service's status is "unknown".
case " $* " in *" status "*) exit 4 ;; esac
