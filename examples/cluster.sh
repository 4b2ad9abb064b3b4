#!/bin/sh
# cluster.sh DIR [PORT]: a whole cluster on this machine, to try things out: a first group that keeps the map, two groups
# with points, nine stores for finished files, and tsm-proxy on PORT (7076). All of it listens on 127.0.0.1,
# keeps its data in DIR, and ends with Ctrl-C. On real machines each line `node` and `store` is one machine's command.
# NODE_OPTIONS in the environment: more options for the nodes, as '--memory 512M'.
# CLUSTER_PASSWORD in the environment: all servers use TLS, with a certificate of the new authority
# DIR/ca.pem, and clients must log in. The administrator "root" gets this password.
# shellcheck disable=SC2086 # they are words
set -eu
{ [ $# -ge 1 ] && [ $# -le 2 ]; } || { echo "usage: $0 DIR [PORT]" >&2 && exit 2; }
mkdir -p "$1"
cd "$1"
port=${2:-7076} scheme=http tls="" auth="" pids=""
url() { echo "$scheme://127.0.0.1:$((port + $1))"; }
[ -s key ] || head -c 32 /dev/urandom | base64 >key
if [ -n "${CLUSTER_PASSWORD-}" ]; then
    case $CLUSTER_PASSWORD in *[\'\\]*) echo "$0: the password has ' or \\" >&2 && exit 2 ;; esac
    new="openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 365"
    [ -e ca.pem ] || $new -subj /CN=authority -keyout ca.key -out ca.pem
    $new -subj /CN=server -keyout tls.key -out tls.pem -CA ca.pem -CAkey ca.key \
        -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE
    scheme=https tls="--tls-certificate tls.pem --tls-key tls.key" auth=--auth
    export SSL_CERT_FILE="$PWD/ca.pem" TSM_USER=root TSM_PASSWORD="$CLUSTER_PASSWORD"
fi

trap 'trap "" INT TERM; kill $pids 2>/dev/null || :; wait; echo "all of it has ended"' EXIT
trap 'exit 0' INT TERM

# node N ROLE [FIRST]: one tsm-raftd. FIRST is the node whose group it joins.
node() {
    tsm-raftd -q -d "node$1" --role "$2" --bind "127.0.0.1:$((port + $1))" --raft-address "127.0.0.1:$((port + 20 + $1))" \
        ${3:+--join "127.0.0.1:$((port + 20 + $3))"} --cluster-key key --map "$first" --memory 128M --backup-bind none \
        $tls $auth ${NODE_OPTIONS-} 2>>"node$1.log" &
    pids="$pids $!"
}
store() {
    tsm-raftd -q -d "store$1" --role store --bind "127.0.0.1:$((port + 40 + $1))" --cluster-key key \
        $tls 2>>"store$1.log" &
    pids="$pids $!"
}

first=$(url 1),$(url 2),$(url 3)
node 1 meta && node 2 meta 1 && node 3 meta 1
node 4 data && node 5 data 4 && node 6 data 4
node 7 data && node 8 data 7 && node 9 data 7
for i in 1 2 3 4 5 6 7 8 9; do store "$i"; done
tsm-proxy -q -d spool --bind "127.0.0.1:$port" --cluster "$first" $tls $auth 2>>proxy.log &
pids="$pids $!"

give_up() { echo "$1; see $PWD/*.log" >&2 && exit 1; }
all_run() { for pid in $pids; do kill -0 "$pid" 2>/dev/null || return; done; }

# until_done COMMAND…: for at most 30 seconds.
until_done() {
    tries=0
    until "$@" 2>/dev/null; do
        tries=$((tries + 1))
        { [ "$tries" -lt 300 ] && all_run; } || give_up "the cluster does not start"
        sleep 0.1
    done
}

create_admin() {
    echo "CREATE USER root WITH PASSWORD '$CLUSTER_PASSWORD' WITH ALL PRIVILEGES" |
        tsm-query -H unix:node1/raftd.sock -
}
[ -z "$auth" ] || until_done create_admin

# Both groups have told the first one all their members.
all_known() { [ "$(tsm-cluster -H "$(url 1)" groups | grep -o $scheme: | wc -l)" -eq 6 ]; }
until_done all_known
# A group survives the loss of a node only when all three have their votes.
for i in 1 2 3 4 5 6 7 8 9; do
    until_done tsm-cluster -q -H "$(url "$i")" wait --voters 3 --timeout 1s
done
for group in 4 7; do
    for i in 1 2 3 4 5 6 7 8 9; do
        until_done tsm-cluster -q -H "$(url "$group")" store add "$(url $((40 + i)))"
    done
done
until_done tsm-cluster -q -H "$(url 0)" wait --timeout 1s
all_run || give_up "the cluster does not start"

cat <<END
The cluster is ready. Try in another terminal:
${auth:+
  export SSL_CERT_FILE=$PWD/ca.pem TSM_USER=root TSM_PASSWORD=...    # curl also needs -u root}
  curl $(url 0)/query -d 'q=CREATE DATABASE home'
  curl '$(url 0)/write?db=home' --data-binary 'room,name=kitchen temperature=21.5'
  tsm-query -H $(url 0) -b home 'SELECT * FROM room'
  tsm-cluster -H $(url 1) groups
  tsm-cluster -H $(url 4) status
  kill -9 $(echo "$pids" | cut -d ' ' -f 6)    # one of three: nothing is lost, and nobody waits long

Ctrl-C ends all of it.
END
wait
give_up "all servers have ended"
