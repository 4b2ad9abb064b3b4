"""tests/bench/evict.py: what it costs that old files are in a bucket, or in stores: upload, queries, a restore. The bucket is a MinIO
on this machine, and so are the three stores. EVICTED: the number of rows, 10 million unless given.

Needed are the bytes of the blocks that have something for the query (EXPLAIN), moved are those that came from the pool."""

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
ROWS = int(os.environ.get("EVICTED", 10_000_000))
PORT = 29127
STORES = [f"127.0.0.1:{PORT + 1 + i}" for i in range(3)]
HOUR = "time >= '2020-09-15T01:00:00Z' AND time < '2020-09-15T02:00:00Z'"
DAY = "time >= '2020-09-16' AND time < '2020-09-17'"
QUERIES = {
    "count, mean, max by devgroup": "SELECT count(x), mean(x), max(x) FROM m GROUP BY devgroup",
    "percentile of an hour": f"SELECT percentile(x, 90) FROM m WHERE {HOUR}",
    "SELECT * of an hour": f"SELECT * FROM m WHERE {HOUR}",
    "percentile of a tenth of all": "SELECT percentile(x, 90) FROM m WHERE devgroup = 'g3'",
    "percentile of a day, by hour": f"SELECT percentile(x, 90) FROM m WHERE {DAY} GROUP BY time(1h)",
    "mean where x > 0.5, by devgroup": "SELECT mean(x) FROM m WHERE x > 0.5 GROUP BY devgroup",
    "SELECT * where x > 0.99999": "SELECT * FROM m WHERE x > 0.99999",
    "first, last": "SELECT first(x), last(x) FROM m",
}
POINTS = ("""awk -v n=%d 'BEGIN {srand(1); for (i = 0; i < n; i++) printf "m,devgroup=g%%d,dev=d%%d x=%%.16f %%d000000000\\n", """
          """i %% 10, i %% 100, rand(), 1600000000 + int(i / 100) * 10}'""")


def timed(*command):
    """Seconds, and what the command has said on stderr."""
    start = time.monotonic()
    done = subprocess.run(command, check=True, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)
    return time.monotonic() - start, done.stderr


def query(directory, text):
    return timed(f"{BUILD}/tsm-query", "-d", directory, "-b", "db", text)[0]


def size(directory):
    """Bytes on the disk."""
    return sum(os.stat(os.path.join(where, name)).st_blocks * 512 for where, _, names in os.walk(directory) for name in names)


def needed(text):
    """Bytes. EXPLAIN counts a block for each mention of its field, so only one is left."""
    text = "SELECT count(x) FROM m" + re.sub(r" WHERE x > \S+", "", text.partition(" FROM m")[2])
    plan = subprocess.check_output([f"{BUILD}/tsm-query", "-d", "data", "-b", "db", "-f", "csv", "EXPLAIN " + text], text=True)
    return sum(int(n) for n in re.findall(r"SIZE OF BLOCKS: (\d+)", plan))


def sent():
    """Bytes that have left the stores."""
    return sum(json.load(urllib.request.urlopen(f"http://{s}/status"))["sent"] for s in STORES)


def ask(directory, text, moved):
    """Milliseconds and megabytes, with an empty cache."""
    shutil.rmtree(f"{directory}/cache", ignore_errors=True)
    before = moved()
    seconds = query(directory, text)
    return f"{seconds * 1e3:.0f} | {(moved() - before) / 1e6:.2f}"


def measure():
    subprocess.run(f"{POINTS % ROWS} | {BUILD}/tsm-ingest -q -d data -b db && {BUILD}/tsm-compact -q -d data --cold 0", shell=True, check=True)
    files = [os.path.join(where, name) for where, _, names in os.walk("data/data") for name in names if name.endswith(".tsm")]
    for file in files:
        os.utime(file, (0, 0))  # old: finished
    here = {name: query("data", text) for name, text in QUERIES.items()}
    curl = ["curl", "-sSf", "--aws-sigv4", "aws:amz:us-east-1:s3", "--user", "plantkey:plantsecret"]
    wait_until(lambda: subprocess.run([*curl, "-X", "PUT", f"http://127.0.0.1:{PORT}/pool"], capture_output=True, check=False).returncode == 0)
    by_curl = sum(timed(*curl, "-T", file, f"http://127.0.0.1:{PORT}/pool/curl/{i}")[0] for i, file in enumerate(files))
    ship = [f"{BUILD}/tsm-ship", "--path-style", "--to", "s3://pool/plant", "-q"]
    upload = timed(*ship, "-d", "data")[0]
    print(f"\n{ROWS:,} rows, {size('data/data') / 1e6:.0f} MB. Upload: {upload:.2f} s; by `curl -T`: {by_curl:.2f} s\n")
    blocks = {name: needed(text) for name, text in QUERIES.items()}
    shutil.copytree("data", "stored", copy_function=shutil.copy2)
    timed(*ship, "-d", "data", "--evict")
    timed(f"{BUILD}/tsm-ship", "-q", "-d", "stored", "--to", ",".join(f"http://{s}" for s in STORES), "--evict")
    print("| query | needed, MB | local disk, ms | bucket, ms | moved, MB | stores, ms | moved, MB |\n|---|---:|---:|---:|---:|---:|---:|")
    for name, text in QUERIES.items():
        print(f"| {name} | {blocks[name] / 1e6:.2f} | {here[name] * 1e3:.0f} | {ask('data', text, lambda: size('data/cache'))} | "
              f"{ask('stored', text, sent)} |")
    start = time.monotonic()
    with subprocess.Popen([*ship, "--restore", "finished", "-d", "new"]) as restore:
        while not os.path.exists("new/meta/meta.db") and restore.poll() is None:
            time.sleep(0.01)
        query("new", QUERIES["count, mean, max by devgroup"])
        first = time.monotonic() - start
    print(f"\nRestore: the first answer after {first:.2f} s, all files after {time.monotonic() - start:.2f} s")


def main():
    minio = shutil.which("minio", path=f"{os.environ['PATH']}:{BUILD}/minio/bin")
    if not minio:
        print("evict: there is no MinIO; tests/tools/evict.bats installs one", file=sys.stderr)
        return
    os.environ.update(AWS_ACCESS_KEY_ID="plantkey", AWS_SECRET_ACCESS_KEY="plantsecret", AWS_ENDPOINT_URL=f"http://127.0.0.1:{PORT}")
    with tempfile.TemporaryDirectory() as work:
        os.chdir(work)
        keys = {**os.environ, "MINIO_ROOT_USER": "plantkey", "MINIO_ROOT_PASSWORD": "plantsecret",
                "MINIO_BROWSER": "off", "MINIO_UPDATE": "off"}
        with subprocess.Popen([minio, "server", "--quiet", "--address", f"127.0.0.1:{PORT}", "objects"], env=keys) as server:
            stores = [subprocess.Popen([f"{BUILD}/tsm-raftd", "-q", "--role", "store", "-d", f"s{i}", "--bind", s]) for i, s in enumerate(STORES)]
            try:
                measure()
            finally:
                for process in [server, *stores]:
                    process.kill()
                    process.wait()
        os.chdir("/")


if __name__ == "__main__":
    main()
