# tests/lib/s3_store.bash: for the tests of pools: a real object store (MinIO), a bad network before it, processes that end.
# shellcheck shell=bash
# shellcheck disable=SC2034,SC2154 # the tests use http; bats sets stderr
load ../lib/testbed

prepare() {
    enter_test
    real_home=${real_home:-$HOME}
    unset AWS_PROFILE AWS_SESSION_TOKEN AWS_REGION AWS_DEFAULT_REGION AWS_ENDPOINT_URL
    unset AWS_CONFIG_FILE AWS_ENDPOINT_URL_S3 AWS_IGNORE_CONFIGURED_ENDPOINT_URLS
    export HOME=$PWD AWS_ACCESS_KEY_ID=plantkey AWS_SECRET_ACCESS_KEY=plantsecret
    read -r port relay http < <(free_ports 3)
    mkdir pool
}

# store_request NAME OPTION…: curl for an object, or for the bucket when NAME is empty.
store_request() {
    local name=$1
    shift
    curl -sSf --aws-sigv4 aws:amz:us-east-1:s3 --user plantkey:plantsecret "http://127.0.0.1:$port/pool$name" "$@"
}

make_bucket() {
    acknowledged "$(store_request '' -X PUT -o /dev/null -w '%{http_code}')" 200
}

# MinIO is the one that is installed, or comes from conda-forge at its first use in a build.
start_store() {
    local minio
    minio=$(HOME=$real_home bash "$root/tests/find_tool.sh" minio minio-server) ||
        skip "there is no MinIO, and no micromamba to install it"
    mkdir -p objects
    MINIO_ROOT_USER=plantkey MINIO_ROOT_PASSWORD=plantsecret MINIO_BROWSER=off \
        "$minio" server --quiet --address "127.0.0.1:$port" objects >store.log 2>&1 3>&- &
    pids+=($!)
    wait_until curl -sf -o /dev/null "http://127.0.0.1:$port/minio/health/ready"
    retry make_bucket
    export AWS_ENDPOINT_URL=http://127.0.0.1:$port
}

# start_relay FAULT…: between tsm-ship and the store.
start_relay() {
    : >relay.log # an earlier relay has said "ready" there
    python3 "$root/tests/tools/s3/relay.py" "$relay" "$port" "$@" >relay.log 2>&1 3>&- &
    pids+=($!)
    wait_until grep -q ready relay.log
    export AWS_ENDPOINT_URL=http://127.0.0.1:$relay
}

s3() {
    tsm-ship --path-style --to s3://pool/plant "$@"
}

folder() {
    tsm-ship --to "file://$PWD/pool" "$@"
}

# The names of all objects, as /plant/….
objects() {
    find objects/pool -name xl.meta -printf '/%P\n' | sed 's|/xl.meta$||' | sort
}

# rows FIRST N: points that do not compress, as a file of each shard.
rows() {
    awk -v from="$1" -v n="$2" 'BEGIN {srand(from); for (i = from; i < from + n; i++)
        printf "m,host=h%d x=%.16f %d000000000\n", i % 5, rand(), 1600000000 + i * 60}' |
        tsm-ingest -q -d data -b db
}

same() {
    run tsm-inspect diff --header "$1" "$2"
    echo "$output"
    [ "$status" -eq 0 ]
}

start_counting() {
    python3 "$root/tests/tools/s3/distance.py" "$relay" "$port" 0 >relay.log 2>&1 3>&- &
    counter=$!
    pids+=("$counter")
    export AWS_ENDPOINT_URL=http://127.0.0.1:$relay
    wait_until curl -sf "$AWS_ENDPOINT_URL/~counts"
}
