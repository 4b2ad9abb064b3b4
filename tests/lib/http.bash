# tests/lib/http.bash: the HTTP client of the tests in bats. Requests go to server N, as $login, for
# the database $db (default x). Each leaves its response in the file `body`.
# shellcheck shell=bash disable=SC2154
load ../lib/testbed

# request N PATH CURL_OPTION…: prints the HTTP status, which is 000 without a response.
request() {
    : >body
    curl -sS -m "$TEST_PATIENCE" -o body -w '%{http_code}' "$(url "$1")/$2" "${@:3}"
}

# gives STATUS N PATH CURL_OPTION…: `retry` repeats it only where a client would.
gives() {
    local got status=0
    got=$(request "${@:2}") || status=75
    echo "$3: $got $(head -c 400 body)"
    acknowledged "$got" "$1" || status=$?
    [[ $status != 98 || $3 == *write* ]] || status=1 # a read may be repeated after any response
    return "$status"
}

# ask N QUERY: at strong consistency. A statement may still have failed.
ask() {
    gives 200 "$1" "query?db=${db:-x}&consistency=strong" --data-urlencode "q=$2"
}

# must N QUERY
must() {
    ask "$@" && ! grep -q '"error"' body
}

# fails N QUERY TEXT
fails() {
    ask "$1" "$2" && grep -q "\"error\":.*$3" body
}

# put STATUS N PARAMETERS LINE…: times are in seconds.
put() {
    printf '%s\n' "${@:4}" >lines
    gives "$1" "$2" "write?db=${db:-x}&precision=s&$3" --data-binary @lines
}

# holds N SOURCE VALUES: of the field v, in the order of time.
holds() {
    must "$1" "SELECT v FROM $2" &&
        [ "$(jq -r '[.results[0].series[]?.values[][1]] | join(" ")' body)" = "$3" ]
}
