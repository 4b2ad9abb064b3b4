"""tests/bench/ship.py: backups of 1 GB: to a bucket of a MinIO on this machine beside `curl -T`, to stores, and back. Then six of
nine stores are killed, one after the other. SHIPPED: megabytes, 1000 unless given. DATA: a directory that has them already."""

import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import time
import urllib.request

from testbed import wait_until

BUILD = os.environ["BUILD"]
MEGABYTES = int(os.environ.get("SHIPPED", 1000))
PORT = 29140  # MinIO; then the daemon and the stores
STORES = 9
# Text that does not compress, of five hosts.
POINTS = ("""head -c %d /dev/urandom | base64 -w 1000 | awk '{printf "m,host=h%%d s=\\"%%s\\" %%d000000000\\n", """
          """NR %% 5, $0, 1600000000 + NR * 2}'""")


def url(n):
    return f"http://127.0.0.1:{PORT + n}"


def get(address):
    try:
        with urllib.request.urlopen(address, timeout=10) as answer:
            return answer.read().decode()
    except OSError:
        return None


def timed(*command):
    """Seconds, and the most memory in MB."""
    start = time.monotonic()
    process = subprocess.Popen(command, stdout=subprocess.DEVNULL)  # pylint: disable=consider-using-with
    _, status, usage = os.wait4(process.pid, 0)
    process.returncode = os.waitstatus_to_exitcode(status)
    if process.returncode:
        sys.exit(f"{command[0]}: exit status {process.returncode}")
    return time.monotonic() - start, usage.ru_maxrss / 1024


def requests():
    """All that MinIO has answered so far."""
    time.sleep(11)  # it counts for ten seconds before it tells
    text = get(url(0) + "/minio/v2/metrics/cluster") or ""
    return sum(float(n) for n in re.findall(r"^minio_s3_requests_total\{.*\} (\S+)", text, re.M))


def ship(to, *options):
    return [f"{BUILD}/tsm-ship", "-q", "--path-style", "--to", to, *options]


def restore(to):
    """Seconds until the first answer, and until all files are there."""
    start = time.monotonic()
    with subprocess.Popen(ship(to, "--restore", "a", "-d", "new")) as process:
        wait_until(lambda: os.path.exists("new/meta/meta.db") or process.poll() is not None)
        subprocess.run([f"{BUILD}/tsm-query", "-d", "new", "-b", "db", "SELECT count(s) FROM m"], check=True, stdout=subprocess.DEVNULL)
        first = time.monotonic() - start
    shutil.rmtree("new")
    return f"first answer after {first:.2f} s, all files after {time.monotonic() - start:.1f} s"


def bucket(data, files, size):
    curl = ["curl", "-sSf", "--aws-sigv4", "aws:amz:us-east-1:s3", "--user", "plantkey:plantsecret"]
    wait_until(lambda: subprocess.run([*curl, "-X", "PUT", url(0) + "/pool"], capture_output=True, check=False).returncode == 0)
    by_curl = sum(timed(*curl, "-T", file, f"{url(0)}/pool/curl/{i}")[0] for i, file in enumerate(files))
    before = requests()
    seconds, memory = timed(*ship("s3://pool/a", "-d", data, "--backup", "a"))
    count = requests() - before
    print(f"\n{len(files)} files, {size:.0f} MB. `curl -T`: {size / by_curl:.0f} MB/s; tsm-ship to the same bucket: {size / seconds:.0f} "
          f"MB/s ({by_curl / seconds:.0%}), {memory:.0f} MB of memory, {count:.0f} requests. Restore: {restore('s3://pool/a')}.")


def stores(data, size, processes):
    def start(n, *options):
        command = [f"{BUILD}/tsm-raftd", "-q", "--bind", f"127.0.0.1:{PORT + n}", *options]
        processes[n] = subprocess.Popen(command, stderr=subprocess.DEVNULL)  # pylint: disable=consider-using-with
        wait_until(lambda: get(url(n) + "/ping") is not None)

    def tsm_cluster(*words):
        done = subprocess.run([f"{BUILD}/tsm-cluster", "-H", url(1), "-f", "json", *words], capture_output=True, text=True, check=False)
        return done.stdout

    def is_whole(dead):
        status = json.loads(tsm_cluster("status") or "{}")
        replaced = sum(store["trouble"] == "silent, replaced" for store in status.get("stores", []))
        return status.get("missing_copies") == 0 and replaced == dead

    names = range(2, 2 + STORES)
    for n in names:
        start(n, "--role", "store", "-d", f"s{n}")
    pool = ",".join(map(url, names))
    seconds, memory = timed(*ship(pool, "-d", data, "--backup", "a"))
    print(f"Two copies in {STORES} stores: {size / seconds:.0f} MB/s, {memory:.0f} MB of memory. Restore: {restore(pool)}.")
    start(1, "-d", "live", "--backup-bind", "none", "--store-timeout", "1s")
    wait_until(lambda: tsm_cluster("store", "add", url(2)) is not None and "stores" in tsm_cluster("status"))
    for n in names[1:]:
        tsm_cluster("store", "add", url(n))
    wait_until(lambda: is_whole(0))
    times = []
    subprocess.run(["curl", "-sf", url(1) + "/query", "-d", "q=CREATE DATABASE db"], check=True, stdout=subprocess.DEVNULL)
    for dead, n in enumerate(names[:6], 1):
        processes[n].kill()
        processes[n].wait()
        began = time.monotonic()
        points = "\n".join(f"m x={i} {dead * 1000 + i}" for i in range(1000))
        urllib.request.urlopen(url(1) + "/write?db=db", points.encode()).close()
        wait_until(lambda dead=dead: is_whole(dead), seconds=200)
        times.append(time.monotonic() - began)
    count = json.loads(get(url(1) + "/query?db=db&q=SELECT%20count(x)%20FROM%20m"))["results"][0]["series"][0]["values"][0][1]
    subprocess.run(ship(pool, "--check", "--read"), check=True)
    print(f"Six of {STORES} stores killed, one after the other: all copies are there again after {min(times):.1f} to {max(times):.1f} s "
          f"each; {count} of 6000 points that came meanwhile; all files are sound.")


def main():
    minio = shutil.which("minio", path=f"{os.environ['PATH']}:{BUILD}/minio/bin")
    os.environ.update(AWS_ACCESS_KEY_ID="plantkey", AWS_SECRET_ACCESS_KEY="plantsecret", AWS_ENDPOINT_URL=url(0))
    data = os.path.abspath(os.environ.get("DATA", "")) if "DATA" in os.environ else "data"
    processes = {}
    with tempfile.TemporaryDirectory() as work:
        os.chdir(work)
        try:
            if data == "data":
                subprocess.run(f"{POINTS % (MEGABYTES * 750_000)} | {BUILD}/tsm-ingest -q -d data -b db", shell=True, check=True)
            files = [os.path.join(where, name) for where, _, names in os.walk(data + "/data") for name in names if name.endswith(".tsm")]
            size = sum(map(os.path.getsize, files)) / 1e6
            if minio:
                keys = {**os.environ, "MINIO_ROOT_USER": "plantkey", "MINIO_ROOT_PASSWORD": "plantsecret", "MINIO_BROWSER": "off",
                        "MINIO_PROMETHEUS_AUTH_TYPE": "public", "MINIO_UPDATE": "off"}
                processes[0] = subprocess.Popen([minio, "server", "--quiet", "--address", f"127.0.0.1:{PORT}", "objects"], env=keys)
                bucket(data, files, size)
                processes[0].kill()
                shutil.rmtree("objects", ignore_errors=True)
            else:
                print("ship: there is no MinIO; tests/tools/evict.bats installs one", file=sys.stderr)
            stores(data, size, processes)
        finally:
            for process in processes.values():
                process.kill()
            os.chdir("/")


if __name__ == "__main__":
    main()
