#!/usr/bin/env bats
# tests/tools/connections.bats: private certificate authorities and web proxies.
# shellcheck disable=SC2030,SC2031,SC2154 # each test is a process; prepare sets the ports
bats_require_minimum_version 1.5.0

load ../lib/s3_store
load ../lib/s3_mock

tls=(--tls-certificate own.pem --tls-key own.key)

@test "the authority of a bucket: the option, then AWS_CA_BUNDLE, then SSL_CERT_FILE" {
    certificate own
    certificate other
    start_mock own.pem own.key
    run -1 s3 -d data --backup monday
    [[ $output == *certificate* ]]
    SSL_CERT_FILE=own.pem AWS_CA_BUNDLE='' s3 -d data --backup monday
    SSL_CERT_FILE=other.pem AWS_CA_BUNDLE=own.pem s3 --list
    SSL_CERT_FILE=other.pem AWS_CA_BUNDLE=other.pem s3 --list --ca-file own.pem
    SSL_CERT_FILE=own.pem run -1 s3 --list --ca-file other.pem
    run -1 s3 --list --ca-file absent.pem
    [[ $output == *absent.pem* ]]
}

@test "evicted files are read with the authority, also after its file was renewed" {
    certificate own
    certificate other
    start_mock own.pem own.key
    evict s3 --ca-file own.pem
    run ! reads -d data
    reads -d data --ca-file own.pem
    [ "$(tsm-inspect export --pool-cache 0 --ca-file own.pem data | grep -c v=)" = 30000 ]
    daemon data "$http" --ca-file other.pem
    run ! reads -d data
    cat own.pem >>other.pem
    wait_until reads -d data
}

@test "stores with a private authority" {
    certificate own
    (umask 077 && openssl rand -hex 32 >key)
    daemon store "$port" --role store --cluster-key key "${tls[@]}"
    evict tsm-ship --to "https://127.0.0.1:$port" --replicas 1 --cluster-key key --ca-file own.pem
    AWS_CA_BUNDLE=own.pem run ! reads -d data
    daemon data "$http" --ca-file own.pem --cluster-key key --raft-address "127.0.0.1:$relay"
    wait_until reads -d data
    ready -d data
    tsm-cluster -d data store add "https://127.0.0.1:$port"
}

@test "the map, a move and a subscription with a private authority" {
    certificate own
    start_mock own.pem own.key
    local first=https://127.0.0.1:$http second=https://127.0.0.1:$port
    daemon data "$http" "${tls[@]}" --map "$first" --ca-file own.pem
    SSL_CERT_FILE=own.pem daemon second "$port" "${tls[@]}" --map "$first"
    ready -H "$first" --ca-file own.pem --groups 2
    tsm-cluster -H "$first" --ca-file own.pem move x.pump 2
    reads -H "$second" --ca-file own.pem
    tsm-query -d second "CREATE SUBSCRIPTION s ON x.autogen DESTINATIONS ALL '$AWS_ENDPOINT_URL'"
    tsm-ingest -q -H "$second" --ca-file own.pem -b x <<<'pump v=1 200'
    wait_until grep '^POST /write?db=x' mock.log
}

@test "a web proxy gets the requests for other machines, and none for this one" {
    start_mock
    rules 'match: "^POST|ping", status: 403, body: "the web proxy answers"'
    export http_proxy=$AWS_ENDPOINT_URL all_proxy=$AWS_ENDPOINT_URL
    daemon data "$http" --map "127.0.0.1:$http"
    ready -d data
    tsm-query -d data 'CREATE DATABASE y'
    for host in 127.0.0.1 u:p@127.0.0.1 localhost LocalHost db.localhost 0.0.0.0; do
        reads -H "http://$host:$http"
    done
    s3 -d data --backup monday
    run -1 grep ' http://' mock.log
    for host in localhost.invalid 127.0.0.1.invalid localhost@db.invalid; do
        run ! reads -H "http://$host:$http"
        [[ $output == *"the web proxy answers"* ]]
    done
}

@test "the system's authorities count in its folder and in its bundle" {
    unshare -m true || skip "no mount namespaces"
    certificate own
    start_mock own.pem own.key
    mkdir certs
    list() {
        unshare -m sh -c 'mount --bind certs /etc/ssl/certs &&
            tsm-ship --path-style --to s3://pool/plant --list'
    }
    run -1 list
    cp own.pem certs/ca-certificates.crt
    list
    mv certs/ca-certificates.crt "certs/$(openssl x509 -hash -noout -in own.pem).0"
    list
}

@test "without Debian's bundle of authorities, another system's counts, or else the tarball's" {
    unshare -m true || skip "no mount namespaces"
    certificate own
    certificate other
    start_mock own.pem own.key
    mkdir -p bin share/tsmkit ssl
    cp "$BUILD/tsm-ship" bin
    list() {
        unshare -m sh -c 'mount --bind ssl /etc/ssl &&
            bin/tsm-ship --path-style --to s3://pool/plant --list'
    }
    run -1 list
    cp own.pem share/tsmkit/ca-certificates.crt
    list
    cp other.pem ssl/ca-bundle.pem
    run -1 list
    cp own.pem ssl/ca-bundle.pem
    list
}

@test "a connection that breaks in the TLS handshake is a temporary failure" {
    python3 -c '
import socket, sys
server = socket.create_server(("127.0.0.1", int(sys.argv[1])))
open("listens", "w").close()
for _ in range(100):
    with server.accept()[0] as client:
        client.recv(1)' "$port" 3>&- &
    pids+=($!)
    wait_until test -e listens
    run -75 tsm-query -H "https://127.0.0.1:$port" 'SHOW DATABASES'
    [[ $output == *'reset by peer'* ]]
}
