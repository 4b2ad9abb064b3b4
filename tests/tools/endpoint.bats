#!/usr/bin/env bats
# tests/tools/endpoint.bats: where a bucket is sought. Each test has a network with only loopback.
# shellcheck disable=SC2030,SC2031,SC2154 # each test is a process; prepare sets root
bats_require_minimum_version 1.5.0
load ../lib/s3_store

A=http://127.0.0.1:9001 B=http://127.0.0.1:9002

setup() {
    prepare
    unset "${!AWS_@}" {http,https,all,no}_proxy NO_PROXY
    unshare -rn true || skip "no network namespaces"
    unshare -rn sh -c 'ip link set lo up && : >made && exec sleep 600' 3>&- &
    pids+=($!)
    inside=(nsenter -t $! -U -n --preserve-credentials)
    wait_until test -e made
    touch rules
    for port in 9001 9002; do
        "${inside[@]}" python3 "$root/tests/tools/s3/mock.py" $port >>$port.log 2>&1 3>&- &
        pids+=($!)
        wait_until grep -q ready $port.log
    done
    mkdir .aws
    printf '[%s]\naws_access_key_id = k\naws_secret_access_key = s\n' default two >.aws/credentials
    config "endpoint_url = $A" '[profile two]' "endpoint_url = $B"
    rows 0 9000
}

config() {
    printf '%s\n' '[default]' "$@" >.aws/config
}

# asks ENDPOINT COMMAND…: it succeeds, and asks no other one.
asks() {
    truncate -s 0 900?.log
    "${inside[@]}" "${@:2}"
    [ "$(find 900?.log -size +0)" = "${1##*:}.log" ]
}

ships() {
    asks "$1" tsm-ship --path-style --to s3://pool "${@:2}"
}

@test "the profile gives the endpoint, unless the URL, an option or the environment does" {
    ships $A -d data --backup one
    ships $A -d data --backup two
    ships $A -d copy --restore two
    same data copy
    asks $A tsm-inspect verify 's3://pool?path-style'
    ships $B --list --profile two
    ships $B --list --endpoint $B
    ships $B --list --to "s3://pool?endpoint=$B"
    AWS_ENDPOINT_URL=$B ships $B --list
    AWS_ENDPOINT_URL_S3=$B AWS_ENDPOINT_URL=$A ships $B --list
    AWS_ENDPOINT_URL_S3=$B AWS_ENDPOINT_URL=$A ships $A --list --endpoint $A
    AWS_ACCESS_KEY_ID=k AWS_SECRET_ACCESS_KEY=s ships $A --list
    config "endpoint_url = $A" 'sqs =' "  endpoint_url = $B" 'role_arn = unused'
    ships $A --list
    config 'sqs =' "  endpoint_url = $A" 's3 =' "  endpoint_url = $B"
    ships $B --list
    sed -i "1a endpoint_url = $A" .aws/credentials
    ships $A --list
}

@test "a private store needs no --path-style" {
    config 'endpoint_url = http://localhost:9001'
    ships $A -d data --backup one
    asks $A tsm-ship --to s3://pool --list | grep one
    asks $A tsm-ship --to s3://pool --list --endpoint http://localhost:9001 | grep one
}

@test "a pool stays where it is when the profile changes" {
    ships $A -d data --backup one
    config "endpoint_url = $B"
    ships $A -d data --backup two
    AWS_ENDPOINT_URL_S3=$B ships $A -d data --backup two
    ships $B -d data --backup one --to s3://pool/new
    find data -type f -exec touch -d '1 week ago' {} +
    ships $A -d data --evict
    asks $A tsm-query -d data -b db 'SELECT sum(x) FROM m WHERE x < 0.5'
    rm data/ship/pools # as on another member
    ships $A -d data --backup three
}

@test "a pool without an endpoint stays so" {
    # In this network the mock has the default endpoint's name.
    name=s3.us-east-1.amazonaws.com
    echo "127.0.0.1 $name" >hosts
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=mock \
        -addext subjectAltName=DNS:$name -keyout key -out pem
    "${inside[@]}" python3 "$root/tests/tools/s3/mock.py" 443 pem key >>9003.log 2>&1 3>&- &
    pids+=($!)
    wait_until grep -q ready 9003.log
    inside+=(unshare -m sh -c 'mount --bind hosts /etc/hosts && exec "$@"' -)
    export SSL_CERT_FILE=pem
    AWS_IGNORE_CONFIGURED_ENDPOINT_URLS=true ships 9003 -d data --backup one
    find data -type f -exec touch -d '1 week ago' {} +
    ships 9003 -d data --evict
    asks 9003 tsm-query -d data -b db 'SELECT sum(x) FROM m WHERE x < 0.5'
}
