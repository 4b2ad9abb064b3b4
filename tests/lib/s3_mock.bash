# tests/lib/s3_mock.bash: mock.py, certificates and daemons; needs s3_store.bash.
# shellcheck shell=bash
# shellcheck disable=SC2154 # prepare sets root and the ports

setup() {
    prepare
    unset SSL_CERT_FILE AWS_CA_BUNDLE AWS_SHARED_CREDENTIALS_FILE {http,https,all,no}_proxy NO_PROXY
    export AWS_ENDPOINT_URL=http://127.0.0.1:$relay
    seq 30000 | awk 'BEGIN {srand(1)} {printf "pump v=%d,noise=%.16f %d\n", $1, rand(), $1}' |
        tsm-ingest -q -d data -b x
}

# certificate NAME: NAME.pem, its own authority, and NAME.key.
certificate() {
    command -v openssl >/dev/null || skip "there is no openssl"
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj "/CN=$1" \
        -addext subjectAltName=IP:127.0.0.1 -keyout "$1.key" -out "$1.pem" 2>/dev/null
}

# start_mock [CERTIFICATE KEY]
start_mock() {
    touch rules
    python3 "$root/tests/tools/s3/mock.py" "$relay" "$@" >mock.log 2>mock.err 3>&- &
    pids+=($!)
    wait_until grep -q ready mock.log
    export AWS_ENDPOINT_URL=http${1:+s}://127.0.0.1:$relay
}

# rules MEMBERS…: each is the inside of an object in jq's language.
rules() {
    local rule
    for rule; do
        jq -nc "{$rule}"
    done >rules
}

# daemon DIR PORT OPTION…
daemon() {
    tsm-raftd -d "$1" --bind "127.0.0.1:$2" --backup-bind none --memory 64M --pool-cache 0 \
        "${@:3}" 2>"$1.log" 3>&- &
    pids+=($!)
    wait_until grep -q ready "$1.log"
}

# evict COMMAND…: by this tsm-ship.
evict() {
    find data -type f -exec touch -d '1 week ago' {} +
    "$@" -d data --evict
    [ -z "$(find data -name '*.tsm')" ]
}

# reads OPTION…: a query that needs the blocks has the right result.
reads() {
    local got
    got=$(tsm-query -b x --pool-cache 0 "$@" 'SELECT sum(v) FROM pump WHERE v <= 100') || return
    [[ $got == *,5050 ]]
}
