#!/usr/bin/env bats
# tests/tools/bucket.bats: passing errors, redirects, and keys that change.
# shellcheck disable=SC2030,SC2031,SC2154 # each test is a process; prepare sets the ports
bats_require_minimum_version 1.5.0

load ../lib/s3_store
load ../lib/s3_mock

# refusal STATUS CODE: a part of a rule.
refusal() {
    echo "status: $1, body: \"<Error><Code>$2</Code></Error>\""
}

# redirect STATUS LOCATION
redirect() {
    echo "status: $1, headers: {Location: \"$2\"}"
}

round_trip() {
    s3 -d data --backup "$1"
    s3 -d "$1" --restore "$1"
    reads -d "$1"
}

# requests_of COMMAND…: how many the mock gets.
requests_of() {
    local before
    before=$(wc -l <mock.log)
    "$@" >/dev/null && echo $(($(wc -l <mock.log) - before))
}

# keys FILE KEY
keys() {
    unset AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY
    export AWS_SHARED_CREDENTIALS_FILE=$PWD/keys
    printf '%s\n' '[default]' "aws_access_key_id=$2" aws_secret_access_key=word >"$1"
}

@test "passing errors are tried again, whatever their status" {
    start_mock
    for error in 200:InternalError 400:{RequestTimeout,IncompleteBody} 409:OperationAborted \
        503:SlowDown; do
        once="times: 1, $(refusal "${error%:*}" "${error#*:}")"
        rules "match: \"^PUT .*${error#*:}\", $once" "match: \"list-type\", $once"
        round_trip "${error#*:}"
    done
    rules "match: \"\", $(refusal 400 RequestTimeout)"
    run -75 s3 --list
    rules "match: \"\", $(refusal 400 InvalidArgument)"
    run -1 s3 --list
}

@test "a part of a listing never counts as the whole" {
    start_mock
    for day in monday tuesday wednesday; do
        s3 -d data --backup $day
    done
    whole=$(s3 --list)
    [[ $whole == *wednesday* ]]
    for fault in 'cut: true' 'edit: [".*", ""]' 'edit: ["<Contents>.*</Contents>", ""]' \
        'edit: ["<Contents>.*", ""]'; do
        rules "match: \"continuation\", times: 1, $fault"
        run -0 s3 --list
        [ "$output" = "$whole" ]
    done
    rules 'match: "continuation", edit: ["<Contents>.*", ""]'
    run -75 s3 --list
    [[ $output == *"incomplete list"* ]]
    for edit in '"<IsTruncated>.*Token>", ""' '"Token>[^<]+", "Token>again"'; do
        rules "match: \"list-type\", edit: [$edit]"
        run -5 s3 --list
    done
}

# at PROVIDER FLIP OPTION…: tsm-ship with a directory and a pool for this provider.
at() {
    [ -d "$1" ] || cp -a data "$1"
    rules "match: \"^PUT .*tsm \", provider: \"$1\", flip: \"$2\"" "match: \"\", provider: \"$1\""
    tsm-ship --path-style --to "s3://pool/$1" -d "$1" "${@:3}"
}

@test "checksums: no provider has to refuse a request, and AWS is spared the MD5" {
    start_mock
    for provider in r2 b2 google google-kms aws-lock; do
        at $provider never --backup a
    done
    run ! grep -E '^refused|^checksums:$|^GET .*tsm ' mock.log
    grep '^checksums: x-amz-checksum-crc32' mock.log
}

@test "checksums: a store that declines the CRC is asked once" {
    start_mock
    at needs-md5 never --backup a
    at lookalike never --backup a
    [ "$(grep -c ^refused mock.log)" -eq 2 ]
}

@test "checksums: at each provider a file is evicted only when its object is intact" {
    start_mock
    find data -type f -exec touch -d '1 week ago' {} +
    for provider in r2 b2 google google-kms aws-lock unchecked; do
        run -1 at $provider before --evict
        [[ $output == *"the store has got other bytes than were sent"* ]]
        run -5 at $provider after --evict
        [ -n "$(find $provider -name '*.tsm')" ]
        at $provider never --evict
        [ -z "$(find $provider -name '*.tsm')" ]
        reads -d $provider
    done
}

@test "an archived object is called so" {
    start_mock
    evict s3
    rules "match: \"^GET .*tsm\", $(refusal 403 InvalidObjectState)"
    run ! reads -d data
    [[ $output == *"archive storage class"* ]]
}

@test "redirected requests are signed again, and a permanent redirect is remembered" {
    start_store
    start_mock
    rules "match: \"\", $(redirect 307 "http://127.0.0.1:$port{}")"
    round_trip monday
    [ "$(requests_of s3 --list)" -gt 1 ]
    rules "match: \"\", $(redirect 301 "http://127.0.0.1:$port{}")"
    round_trip tuesday
    [ "$(requests_of s3 --list)" -eq 1 ]
}

@test "the region is that which the store names" {
    start_mock
    rules 'match: "us-east-1$", status: 301, headers: {"x-amz-bucket-region": "north"}'
    round_trip monday
    grep '^PUT .* north$' mock.log
    rules 'match: "us-east-1$", status: 400, body: "<Error><Region>south</Region></Error>"'
    round_trip tuesday
    grep '^PUT .* south$' mock.log
}

@test "redirects are not followed to http, to another object, or for ever" {
    certificate own
    start_mock own.pem own.key
    export SSL_CERT_FILE=own.pem
    rules "match: \"\", $(redirect 307 "http://127.0.0.1:$relay{}")"
    run -1 s3 --list
    [[ $output == *"is not https"* ]]
    rules "match: \"^PUT /pool\", $(redirect 307 /login)"
    run -1 s3 -d data --backup monday
    [[ $output == *"/login', which is not what was asked for"* ]]
    rules "match: \"\", $(redirect 307 '/on{}')"
    run -1 s3 --list
    [[ $output == *"more than 5 times"* ]]
    rules 'match: "", status: 301, body: "<Error><Endpoint>far</Endpoint></Error>"'
    run -1 s3 --list
    [[ $output == *"another endpoint: 'far'"* ]]
}

@test "keys that expire during a backup are read again" {
    start_mock
    keys keys early
    keys next late
    rules "match: \"^PUT .*tsm early\", rename: [\"next\", \"keys\"], $(refusal 400 ExpiredToken)"
    round_trip monday
    grep '^PUT .*tsm late' mock.log
}

@test "a daemon takes new keys, and keeps them while their file is empty" {
    start_mock
    evict s3
    keys keys first
    daemon data "$http"
    reads -d data
    keys keys second
    wait_until eval 'reads -d data && grep second mock.log'
    keys keys third
    rules "match: \"first|second\", $(refusal 403 InvalidAccessKeyId)"
    reads -d data
    : >keys
    reads -d data
    reads -d data
}

@test "the file of the keys, as editors and people write it" {
    start_store
    s3 -d data --backup monday
    keys keys none
    local id=aws_access_key_id secret=aws_secret_access_key
    for text in "\xef\xbb\xbf[default]\r\n$id = plantkey\r\n$secret = plantsecret" \
        "[default]\r${id^^}=plantkey\r${secret^^}=plantsecret\raws_session_token=\rregion=\r" \
        "[default] # ours\n\t$id = \"plantkey\" ; new\n$secret =\xc2\xa0plantsecret # new\n"; do
        printf %b "$text" >keys
        [[ $(s3 --list) == *monday* ]]
    done
    printf %b "$text" | iconv -f UTF-8 -t UTF-16 >keys
    run -2 s3 --list
    [[ $output == *"save it as UTF-8"* ]]
}

@test "the key of stores is found from any folder, and read again through its link" {
    umask 077
    for key in old new; do
        head -c 32 /dev/urandom | base64 >$key
    done
    ln -s old key
    daemon store "$port" --role store --cluster-key key
    evict tsm-ship --to "http://127.0.0.1:$port" --replicas 1 --cluster-key key
    (cd pool && reads -d ../data)
    daemon data "$http"
    reads -d data
    ln -sf new key
    reads -d data
}

@test "a file whose object is archived is not evicted; one that was evicted before is reported" {
    start_mock
    local cold='match: "list-type",
        edit: ["tsm</Key>", "tsm</Key><StorageClass>DEEP_ARCHIVE</StorageClass>"]'
    s3 -d data --backup a
    rules "$cold"
    run -1 s3 -q -d data --evict
    [[ $output == *"not evicted"*"archive storage class"* ]]
    [ -z "$(find data -name '*.tail')" ]
    s3 --check
    rules
    evict s3
    rules "$cold"
    run -5 s3 -d data
    run -5 s3 --check
    [[ $output == $'archived\tx/'* ]]
}

@test "keys that may not delete make and renew backups" {
    start_mock
    rules "match: \"^DELETE\", $(refusal 403 AccessDenied)"
    s3 -d data --backup a
    round_trip a
    run -1 s3 --forget a
    [ "$(s3 --list | cut -f 1)" = a ]
}
