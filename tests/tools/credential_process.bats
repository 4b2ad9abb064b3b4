#!/usr/bin/env bats
# tests/tools/credential_process.bats: temporary keys of a bucket, from a command of the profile.
# shellcheck disable=SC2016,SC2030,SC2031,SC2154 # each test is a process; prepare sets the ports
bats_require_minimum_version 1.5.0

load ../lib/s3_store
load ../lib/s3_mock

# use_command LINE: `./issue NAME` prints the key NAME1, then NAME2, each valid for an hour.
use_command() {
    unset AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY
    mkdir -p .aws
    printf '%s\n' '[default]' "credential_process = $1" >.aws/config
    : >runs
    install /dev/stdin issue <<'END'
#!/bin/sh
echo >>runs
echo hidden >&2
printf '{"Version": 1, "AccessKeyId": "%s", "SecretAccessKey": "hidden", "Expiration": "%s"}' \
    "$1$(wc -l <runs)" "$(date -Is -d '1 hour')"
[ ! -e broken ]
END
}

# shifted COMMAND…: its clock is ahead by the seconds in the file `offset`.
shifted() {
    cc -shared -fPIC -o clock.so "$root/tests/tools/clock.c"
    CLOCK_OFFSET=$PWD/offset LD_PRELOAD=$PWD/clock.so \
        ASAN_OPTIONS=${ASAN_OPTIONS-}:verify_asan_link_order=0 "$@"
}

# signs 'KEY… REGION' COMMAND…: the command succeeds, with these keys in this order.
signs() {
    local before
    before=$(wc -l <mock.log)
    "${@:2}"
    diff <(echo "$1") <(sed "1,${before}d" mock.log |
        awk '$3 != key {printf "%s ", key = $3} END {print $4}')
}

@test "session keys from MinIO's STS serve tsm-ship and the daemon, with one run for each" {
    start_store
    use_command 'bash assume'
    cat >assume <<'END'
echo >>runs
curl -sSf --aws-sigv4 aws:amz:us-east-1:sts --user plantkey:plantsecret "$AWS_ENDPOINT_URL/" \
    -d 'Action=AssumeRole&Version=2011-06-15&DurationSeconds=3600' |
    jq -Rs '[scan("<(\\w+)>([^<]+)</") | {(.[0]): .[1]}] | add + {Version: 1}' | tee issued
END
    daemon data "$http"
    evict s3
    local readers=() reader
    for reader in 1 2 3 4; do
        reads -d data &
        readers+=($!)
    done
    for reader in "${readers[@]}"; do wait "$reader"; done
    [ "$(wc -l <runs)" = 2 ]
    jq 'del(.SessionToken)' issued >tokenless
    use_command 'cat tokenless'
    run -1 s3 --list
}

@test "tsm-ship renews keys before they expire, and once after a refusal" {
    start_mock
    use_command './issue k'
    echo 3000 >later
    rules 'match: "^PUT", times: 1, rename: ["later", "offset"]'
    signs 'k1 k2 us-east-1' shifted s3 -d data --backup a
    rules 'match: " k3 ", status: 400'
    signs 'k3 k4 us-east-1' s3 --list
    rules 'match: "", status: 403'
    signs 'k5 k6 us-east-1' run -1 s3 --list
}

@test "the daemon keeps valid keys while the command fails, and recovers after they expire" {
    start_mock
    evict s3
    use_command './issue k'
    shifted daemon data "$http"
    signs 'k1 us-east-1' reads -d data
    echo 2800 >offset
    signs 'k2 us-east-1' reads -d data
    touch broken
    echo 5600 >offset
    signs 'k2 us-east-1' reads -d data
    grep 'credential_process: exit status 1; the old keys stay' data.log
    echo 9000 >offset
    run ! reads -d data
    [[ $output == *'credential_process: exit status 1'* ]]
    rm broken
    wait_until reads -d data
    run -1 grep hidden data.log
}

@test "the order of the sources, and a URL chooses none" {
    start_mock
    s3 -d data --backup a
    use_command './issue config'
    printf '%s\n' aws_access_key_id=last aws_secret_access_key=s region=north '[profile  p]' \
        'credential_process="./issue" "p" # why' '[p]' credential_process=false >>.aws/config
    signs 'config1 north' tsm-ship --list --to 's3://pool/plant?path-style&profile=p'
    signs 'p2 us-east-1' s3 --list --profile p
    AWS_ACCESS_KEY_ID=variable AWS_SECRET_ACCESS_KEY=s signs 'variable north' s3 --list
    grep -v credential_process .aws/config >other
    AWS_CONFIG_FILE=other signs 'last north' s3 --list
    printf '%s\n' '[default]' 'credential_process=./issue shared' >.aws/credentials
    signs 'shared3 north' s3 --list
    printf '%s\n' aws_access_key_id=first aws_secret_access_key=s >>.aws/credentials
    signs 'first north' s3 --list
}

@test "no command runs from a home that is a data directory, or in place of a role" {
    start_mock
    use_command './issue k'
    cp -r .aws data
    HOME=$PWD/data run -2 s3 --list
    [[ $output == *'not run from a data directory'*AWS_CONFIG_FILE* && ! -s runs ]]
    HOME=$PWD/data AWS_CONFIG_FILE=.aws/config s3 -d data --backup a
    echo role_arn=reader >>.aws/config
    run -2 s3 --list
    [[ $output == *'role_arn is not supported'* ]]
}

@test "a faulty command is explained without its arguments and output" {
    start_mock
    local cause line
    use_command true
    ./issue k >good
    while IFS='|' read -r cause line; do
        use_command "$line"
        run -1 s3 -d data --backup a
        [[ $output == *"credential_process: "*"$cause"* && $output != *hidden* ]]
    done <<'END'
cannot be started|./missing hidden
quote|echo "hidden
signal 9|sh -c 'cat good; kill -9 $$'
more than 65536|yes hidden
no JSON|echo hidden
Version|jq .Version=2 good
SecretAccessKey|jq del(.SecretAccessKey) good
SessionToken|jq '.SessionToken="hidden\nb: c"' good
RFC 3339|jq .Expiration=1900000000 good
RFC 3339|jq '.Expiration="hidden"' good
have expired|jq '.Expiration="2001-01-01T00:00:00Z"' good
END
    [ "$(cat mock.log)" = ready ]
}
