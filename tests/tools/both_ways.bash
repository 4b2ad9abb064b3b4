# tests/tools/both_ways.bash: a file of tests that loads this runs twice in tests/run.sh: as
# tools/NAME.bats, and as daemon/NAME.bats, which sets BESIDE_DAEMON. Then each tool finds a
# tsm-raftd on its data directory (with_daemon.sh), and new points are only in that one's log.
# shellcheck shell=bash

# in_files: the shell itself looks for files. From here on daemons write all points to files at once.
in_files() {
    [ -n "${BESIDE_DAEMON:-}" ] || return 0
    export DAEMONS_FLUSH=1
    "$BUILD/flush"
}

# no_daemon REASON: the test is about something that is not there beside a daemon.
no_daemon() {
    [ -z "${BESIDE_DAEMON:-}" ] || skip "$1"
}

# Makes a folder like $BUILD, in which with_daemon.sh stands for the tools.
replace_tools() {
    local name
    mkdir -p "$DAEMONS/build"
    for name in flush cp find mv rm tsm-{ingest,query,compact,inspect,ship,raftd}; do
        ln -s "$BATS_TEST_DIRNAME/with_daemon.sh" "$DAEMONS/build/$name"
    done
    for name in "$REAL_BUILD"/*; do
        [ -e "$DAEMONS/build/${name##*/}" ] || ln -s "$name" "$DAEMONS/build"
    done
}

if [ -n "${BESIDE_DAEMON:-}" ]; then
    export REAL_BUILD=${REAL_BUILD:-${BUILD:-$BATS_TEST_DIRNAME/../../build}}
    export DAEMONS=$BATS_RUN_TMPDIR/daemons
    export TEST_PID=$$ TEST_FILE_PID=${TEST_FILE_PID:-$$} # bats loads this for the file first
    export BUILD=$DAEMONS/build
    [ -d "$BUILD" ] || replace_tools
fi
