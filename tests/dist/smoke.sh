#!/bin/bash
# tests/dist/smoke.sh ROOT BIN BUNDLE [SERVER...]: uses the programs in the folder BIN of that root,
# as a user without privileges. Only they run in the root, so it needs no shell. BUNDLE is the file
# of certificate authorities that they must find there. SERVER replaces the daemon's command.
# tests/dist/run.sh gives it namespaces for mounts, processes and the network, and sets MINIO.
set -euxo pipefail
root=$1 bin=$2 bundle=$1$3 data=/var/lib/influxdb url=http://127.0.0.1:8086
shift 3
[ $# -gt 0 ] || set -- "$bin/tsm-raftd" -d $data
ip link set lo up
mkdir -p "$root"/{proc,dev,tmp} "$root$data"
mount -t proc proc "$root/proc"
mount --rbind /dev "$root/dev"
mount -t tmpfs tmpfs "$root/tmp"
mount -t tmpfs -o uid=1500,gid=1500,mode=755 tmpfs "$root$data"
cd "$root/tmp"
as_user=(env -i PATH=/usr/sbin:/usr/bin "QEMU_CPU=$QEMU_CPU" TSM_DB=plant AWS_ACCESS_KEY_ID=plantkey
    AWS_SECRET_ACCESS_KEY=plantsecret AWS_ENDPOINT_URL=https://127.0.0.1:9000
    chroot --userspec=1500:1500 "$root")

tsm() {
    "${as_user[@]}" "$bin/tsm-$1" "${@:2}"
}

# answers URL [OPTION...]: waits for a server.
answers() {
    curl -fs --noproxy '*' --retry 120 --retry-delay 1 --retry-all-errors -o /dev/null "$@"
}

# has_sum SUM OPTION...
has_sum() {
    [[ $(tsm query "${@:2}" 'SELECT sum(v) FROM m') == *,"$1" ]]
}

for program in cluster compact edit ingest inspect proxy query raftd ship; do
    [[ $(tsm $program --version) == *" $VERSION"* ]]
    # The dynamic linker complains about each library of dlopen() that it cannot preload.
    file=$(realpath "$root$bin/tsm-$program")
    libraries=$(readelf -p .note.dlopen "$file" | grep -oP '"soname":\["\K[^"]*' | xargs)
    linker=$(readelf -p .interp "$file" | grep -o '/.*')
    "${as_user[@]}" "$linker" --preload "$libraries" "${file#"$root"}" --version >/dev/null 2>errors
    diff /dev/null errors
done

# These need libarchive, a module of iconv, and the time zones.
echo 'm v=1 1600000000000000000' | xz >points.xz
printf 'time,unit,v\n2020-09-14T00:00:00Z,\244,2\n' >m.csv
tsm ingest -d $data /tmp/points.xz
tsm ingest -d $data --encoding ISO-8859-15 --tags unit /tmp/m.csv
tsm query -d $data -f json "SELECT * FROM m tz('Asia/Kolkata')" | grep -F 'T05:30:00+05:30","€",2'

"${as_user[@]}" "$@" &
answers $url/health
echo 'm v=4' | tsm ingest -H $url
kill -KILL $!
wait $! || [ $? = 137 ]
"${as_user[@]}" "$@" &
answers $url/health
has_sum 7 -H $url
# The second request uses the connection of the first.
[ "$(curl -s --noproxy '*' -w '%{num_connects}' $url/ping $url/ping)" = 10 ]
tsm query -H $url "CREATE USER reader WITH PASSWORD 'secret'" # needs libcrypt
tsm cluster -d $data backup /tmp/backup
kill $!
wait $!
tsm cluster restore /tmp/backup /tmp/restored
tsm inspect verify /tmp/restored
has_sum 7 -d /tmp/restored

mkdir certs
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=minio \
    -addext subjectAltName=IP:127.0.0.1 -keyout certs/private.key -out certs/public.crt
HOME=$PWD MINIO_ROOT_USER=plantkey MINIO_ROOT_PASSWORD=plantsecret MINIO_BROWSER=off MINIO_UPDATE=off \
    "$MINIO" server --quiet --certs-dir certs --address 127.0.0.1:9000 objects &
answers https://127.0.0.1:9000/pool -X PUT --cacert certs/public.crt \
    --aws-sigv4 aws:amz:us-east-1:s3 --user plantkey:plantsecret
pool=(--path-style --to s3://pool/plant)
if tsm ship "${pool[@]}" --list 2>errors; then exit 1; fi
grep 'self-signed certificate' errors
[ "$(grep -c 'BEGIN CERTIFICATE' "$bundle")" -gt 100 ]
cat "$bundle" certs/public.crt >trusted
mount --bind trusted "$bundle"
tsm ship "${pool[@]}" -d $data --backup monday
tsm ship "${pool[@]}" --restore monday -d /tmp/monday
has_sum 7 -d /tmp/monday

# These need libzstd and OpenSSL.
tsm compact -d /tmp/monday --cold 0 --dense all
chmod a+r certs/private.key
tsm raftd -d /tmp/monday --tls-certificate /tmp/certs/public.crt --tls-key /tmp/certs/private.key &
answers ${url/http/https}/health --cacert certs/public.crt
has_sum 7 -H ${url/http/https}
