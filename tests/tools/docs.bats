#!/usr/bin/env bats
# tests/tools/docs.bats: the metrics, options and units that the docs name exist, and the commands
# of the guides to replication, sharding, security and monitoring work.
# shellcheck disable=SC2030,SC2031,SC2154 # each test has its own pids; prepare sets root and ports
# shellcheck disable=SC2016 # backquotes are Markdown's
bats_require_minimum_version 1.5.0
load s3/store

setup() {
    prepare
    unset TSM_USER TSM_PASSWORD
    export no_proxy='*'
    mapfile -t pages < <(find "$root/README.md" "$root/docs" -name '*.md')
}

teardown() {
    end_all
    wait 2>/dev/null || true
    tail -n 5 ./*.log 2>/dev/null || true
}

# All pages, manual pages and alert rules.
all_text() {
    sed 's/\\-/-/g' "${pages[@]}" "$root"/docs/man/* "$root"/examples/*.yaml
}

# on HOST: the next commands are for this machine. It has a loopback address and its own folders.
on() {
    host=$1
    printf -v number %d "'$1"
    address=127.0.0.$number
}

# stop HOST [SIGNAL]: ends the server of this machine, if it has one.
stop() {
    local n
    printf -v n %d "'$1"
    [ -n "${pids[n]-}" ] || return 0
    kill "-${2:-TERM}" "${pids[n]}"
    wait "${pids[n]}" || [ "${2-}" = KILL ]
    unset "pids[n]"
}

# start PORT PROGRAM OPTION…: replaces the server of this machine, and waits until it is healthy.
start() {
    local health=("http://$address:$1/health")
    [[ $* != *--tls-key* ]] || health=(--cacert ca.pem "https://$address:$1/health")
    stop "$host"
    "$BUILD/$2" --threads 2 --memory 64M "${@:3}" 2>>"$host.log" 3>&- &
    pids[number]=$!
    wait_until curl -sf -m 5 -o /dev/null "${health[@]}"
}

# The programs, as the pages call them. No server gets a default port.
tsm-raftd() {
    start "$http" tsm-raftd --bind "$address:$http" --backup-bind none "$@"
}

tsm-proxy() {
    start "$relay" tsm-proxy --bind "$address:$relay" "$@"
}

# Retries, since a reader is slower than a new member or group.
tsm-cluster() {
    local until=$((SECONDS + 30))
    until "$BUILD/tsm-cluster" "$@"; do
        [ $SECONDS -lt $until ] || return 1
        sleep 0.2
    done
}

# Runs the commands on standard input, with hosts, ports and folders of this test.
as_written() {
    local h hosts=
    for h in a b c d e p; do
        hosts+=$(printf 's/\\b%s(:[78]0[0-9]{2})/127.0.0.%d\\1/g;' $h "'$h")
    done
    sed -E -e "$hosts" -e 's/^# (on .)$/\1/; s/--bind :/--bind $address:/' \
        -e "s/:8086\b/:$http/g; s/:8090\b/:$port/g; s/:7076\b/:$relay/g; s,/mnt/,," \
        -e 's/ (data|spool)( |$)/ $host-\1\2/; s/DNS:\$name/IP:$(on $name; echo $address)/' >steps
    cat steps
    # shellcheck disable=SC1091 # written above
    source ./steps </dev/null
}

# open_page PAGE: follow starts at its top.
open_page() {
    rm -f block.*
    awk '/^```$/ {out = ""} out {print >out} /^```sh$/ {out = sprintf("block.%02d", ++n)}' \
        "$root/docs/$1"
}

# follow [TEXT]: runs the page's next sh blocks: those before the one with TEXT, or all.
follow() {
    local block
    for block in block.*; do
        if [ $# -eq 1 ] && grep -qF -- "$1" "$block"; then return; fi
        as_written <"$block"
        rm "$block"
    done
    [ $# -eq 0 ]
}

# shows TEXT COMMAND: the output of the command, written as in a page, has the text.
shows() {
    as_written <<<"$2 >shown" && grep -- "$1" shown
}

three_voters() {
    shows 3 "tsm-cluster -H http://a:8086 status | grep -cE 'leader|voter'"
}

start_group() {
    open_page replication.md
    follow status
    wait_until three_voters
}

@test "docs/replication.md: start, failover, replace, remove, recover" {
    start_group
    follow 'raft-address d'
    stop b KILL # the leader
    as_written <<'END'
curl -f 'http://p:7076/write?db=home' -d 'room,name=hall temperature=18'
# on b
tsm-raftd -d data --raft-address b:8090 --cluster-key cluster.key
END
    follow recover
    for h in p b c d a; do stop $h KILL; done
    follow
    as_written <<<'tsm-raftd -d data --raft-address a:8090 --cluster-key cluster.key --join b:8090'
    shows ',39.5$' "tsm-query -H http://a:8086 -b home 'SELECT sum(temperature) FROM room'"
}

@test "docs/sharding.md: add a group, place, move, restore a group" {
    start_group
    open_page sharding.md
    for h in b c; do sed "s/on a/on $h/; s/address a/address $h/" block.01 >"block.00$h"; done
    follow groups
    on d
    wait_until shows "$address" 'tsm-cluster -H http://a:8086 groups'
    follow move
    seq -f 'power,room=r%g watts=1' 100 >rooms
    as_written <<<"curl -f 'http://p:7076/write?db=home' --data-binary @rooms"
    follow restore
    stop d KILL
    follow
    wait_until shows ',330$' "tsm-query -H http://p:7076 -b home 'SELECT sum(watts) FROM power'"
    shows ',[1-9]' "tsm-query -H http://e:8086 -b home 'SELECT count(watts) FROM power'"
}

@test "docs/security.md: two groups and a proxy with TLS and users; keys" {
    open_page security.md
    follow new.key
    local curl="curl -s --cacert ca.pem -w '%{http_code}'"
    local write="'https://p:7076/write?db=home' -d 'm v=4711'"
    as_written <<<'TSM_PASSWORD=secret tsm-cluster -H https://a:8086 --ca-file ca.pem -u root \
        place home.m 2'
    shows 401 "$curl $write"
    shows 403 "$curl -u grafana:another $write"
    wait_until shows 204 "$curl -u root:secret $write"
    shows ',4711]' "$curl -u grafana:another https://d:8086/query -d 'q=SELECT v FROM home..m'"
    openssl rand -hex 32 >cluster.key
    cp ca.pem group-ca.pem
    cp a.pem member.pem
    cp a.key member.key
    follow
}

@test "docs/monitoring.md has each metric with its type and label; no page names another" {
    start_group
    follow lead
    open_page monitoring.md
    follow >scraped
    # Lines of NAME TYPE [LABEL]. A section of the page names the label of its metrics.
    awk -F '[ {=]' '/^# TYPE/ {type[$3] = $4} $1 in type {print $1, type[$1], /[{]/ ? $2 : ""}' \
        scraped | sort -u >served
    awk -F '[ |`]+' '/^#/ {label = ""} sub(/.*The label `/, "") {label = $1}
        /^\| `[a-z]/ {print $2, $3, label}' "$root/docs/monitoring.md" | sort | diff served -
    [ "$(wc -l <served)" -ge 75 ]
    # Functions begin with tsm_, too: there the ending tells a metric.
    all_text |
        grep -oP '\b(tsmkit_[a-z]+_\w+|(tsm|process)_\w+_(total|bytes|seconds|active))\b(?!\()' |
        sort -u | diff <(cut -d ' ' -f 1 served | sort) -
}

@test "docs/monitoring.md has each alert" {
    diff <(sed -n 's/.*- alert: //p' "$root"/examples/prometheus-alerts*.yaml | sort) \
        <(grep -oP '^\| `\KTsm\w+' "$root/docs/monitoring.md" | sort)
}

# options_in FILE…: prints PROGRAM --OPTION for the command lines in code blocks and backquotes.
options_in() {
    python3 - "$@" <<'END'
import re, sys
for path in sys.argv[1:]:
    parts = open(path, encoding="utf-8").read().replace("\\\n", " ").split("```")
    code = parts[1::2]
    for prose in parts[::2]:
        code += [span.replace("\n", " ") for span in re.findall(r"`([^`]*)`", prose)]
        code += re.findall(r"(?m)^    ([^`\n]*)$", prose)
    text = re.sub(r"""'[^'\n]*'|"[^"\n]*"|(?<!\S)#.*""", "", "\n".join(code))
    for program, rest in re.findall(r"\b(tsm-[a-z]+)( [^|;&)\n]*)", text):
        for option in re.findall(r"[ \[](-(?:-\w+)+)(?![\w-])", rest):  # no --arrow-->
            print(program, option)
END
}

@test "each option that a page gives to a program exists" {
    printf '%s\n' 'Run `tsm-ship' '--one`, not `--no`.' '```sh' "tsm-query 'a; b' \\" \
        '  --two=2 | sort --no' '```' >sample
    [ "$(options_in sample | xargs)" = 'tsm-query --two tsm-ship --one' ]
    options_in "${pages[@]}" >named
    cut -d ' ' -f 1 named | sort -u | while read -r program; do
        "$BUILD/$program" --help-options | awk -v p="$program" '{print p, "--" $1}'
        echo "$program --help-options"
    done >known
    [ "$(wc -l <named)" -gt 50 ]
    grep -vxFf known named | diff /dev/null -
}

@test "each systemd unit that a page names exists" {
    all_text | grep -oP '\btsm[\w-]+\.(service|timer|socket|target)\b' >named
    all_text | grep -oP '(systemctl|journalctl)( [a-z-]+)*? \Ktsm[\w-]++(?!\.\w)' |
        sed 's/$/.service/' >>named
    ls "$root/share/systemd" >known
    grep -vxFf known named | diff /dev/null -
}
