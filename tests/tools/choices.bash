# tests/tools/choices.bash: follows the commands that the refusal of a table offers.
# shellcheck shell=bash

# choice N [MESSAGE]: prints the Nth command of a refusal, by default that in $output.
choice() {
    # shellcheck disable=SC2154 # bats sets it
    sed -n 's/^    //p' <<<"${2-$output}" | sed -n "$1p" | grep .
}
