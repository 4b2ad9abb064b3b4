# tests/lib/influxd.bash: influxd or tsm-raftd on the directory `data`, after s3_store's prepare.
# shellcheck shell=bash disable=SC2154

answers() {
    curl -sf "http://127.0.0.1:$http/ping"
}

# start_influxd [INDEX [COLD]]: it writes its cache to a file when no point has come for COLD.
start_influxd() {
    command -v influxd >/dev/null || skip "no influxd"
    cat >influxd.conf <<EOF
reporting-disabled = true
bind-address = "127.0.0.1:$port"
[meta]
dir = "$PWD/data/meta"
[data]
dir = "$PWD/data/data"
wal-dir = "$PWD/data/wal"
index-version = "${1:-inmem}"
cache-snapshot-write-cold-duration = "${2:-200ms}"
[monitor]
store-enabled = false
[http]
bind-address = "127.0.0.1:$http"
EOF
    influxd -config influxd.conf >>server.log 2>&1 3>&- &
    pids+=($!)
    wait_until answers
}

start_raftd() {
    tsm-raftd -d data --bind "127.0.0.1:$http" "$@" 2>>server.log 3>&- &
    pids+=($!)
    wait_until answers
}

stop_server() {
    kill "${pids[-1]}"
    wait "${pids[-1]}"
    unset 'pids[-1]'
}

# send LINE…: with times in seconds.
send() {
    printf '%s\n' "$@" | curl -sSf --data-binary @- "http://127.0.0.1:$http/write?db=db&precision=s"
}

statement() {
    curl -sSf -H 'Accept: application/csv' "http://127.0.0.1:$http/query?db=db" \
        --data-urlencode "q=$1"
}

log_is_empty() {
    [ -z "$(find data/wal -name '*.wal' -size +0)" ]
}

# send_to_file LINE…: returns when influxd has them in a new TSM file.
send_to_file() {
    send "$@"
    wait_until log_is_empty
}

# flip FILE OFFSET: changes one bit. A negative offset counts from the end.
flip() {
    python3 -c 'import sys
data = bytearray(open(sys.argv[1], "rb").read())
data[int(sys.argv[2])] ^= 1
open(sys.argv[1], "wb").write(data)' "$@"
}
