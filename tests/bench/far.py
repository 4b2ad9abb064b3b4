"""tests/bench/far.py: queries on 50 evicted shards in a MinIO, behind a relay that delays each
request by 40 ms. The cache is empty before each query.

BESIDE: a second folder of programs to measure in the same run. RUNS: times are the median of so
many, 5 unless given."""

import contextlib
import json
import os
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
import urllib.parse
import urllib.request
from pathlib import Path

from testbed import free_ports

TESTS = Path(__file__).resolve().parent.parent
BUILD = os.environ["BUILD"]
FOLDERS = [os.path.abspath(f) for f in (BUILD, os.environ.get("BESIDE")) if f]
RUNS = int(os.environ.get("RUNS", "5"))
STORE, RELAY, HTTP = map(str, free_ports(3))
POINTS = r"""awk 'BEGIN {srand(1); for (i = 0; i < 50 * 2016; i++) for (h = 0; h < 20; h++)
    printf "m,host=h%d v=%.4f %d000000000\n", h, rand(), 1578268800 + i * 300}'"""
MEAN = "SELECT mean(v) FROM m WHERE time >= '2020-01-06' AND time < '2020-12-21'"
ONE_HOST = f"{MEAN} AND host = 'h7' GROUP BY time(1d)"
BY_HOST = f"{MEAN} GROUP BY time(1d), host"
QUERIES = [  # name, statement, options of tsm-query
    ("daily mean of one host", ONE_HOST, []),
    ("rows of one host", "SELECT v FROM m WHERE host = 'h7'", []),
    ("the same, `LIMIT 10`", "SELECT v FROM m WHERE host = 'h7' LIMIT 10", []),
    ("daily mean by host", BY_HOST, []),
    ("the same, cache of 2 MB", BY_HOST, ["--pool-cache", "2M"]),
    ("the same, no cache", BY_HOST, ["--pool-cache", "0"]),
]


@contextlib.contextmanager
def server(command, *probe):
    """Runs a command. It is ready when curl succeeds with the arguments `probe`."""
    with subprocess.Popen(command, stdout=subprocess.DEVNULL) as process:
        try:
            subprocess.run(["curl", "-sf", "--retry", "60", "--retry-delay", "1",
                            "--retry-all-errors", *probe], check=True, stdout=subprocess.DEVNULL)
            yield
        finally:
            process.terminate()


def get(port, path):
    with urllib.request.urlopen(f"http://127.0.0.1:{port}{path}") as response:
        return response.read()


def by_program(folder, directory, text, options):
    """Seconds, and the answer."""
    start = time.monotonic()
    answer = subprocess.check_output(
        [f"{folder}/tsm-query", "-d", directory, "-b", "db", *options, text])
    return time.monotonic() - start, answer


def by_daemon(folder, directory, text, options):
    """The same as the first query of a daemon, which has no connection to the bucket yet."""
    shutil.rmtree(f"{directory}/raft", ignore_errors=True)  # older programs refuse a newer log
    with server([f"{folder}/tsm-raftd", "-q", "-d", directory, "--bind", f"127.0.0.1:{HTTP}",
                 *options], f"http://127.0.0.1:{HTTP}/ping"):
        start = time.monotonic()
        answer = get(HTTP, "/query?" + urllib.parse.urlencode({"db": "db", "q": text}))
        return time.monotonic() - start, answer


def compare(ask, name, text, options):
    size = sum(file.stat().st_size for file in Path("local").rglob("*.tsm"))
    for folder in FOLDERS:
        local, far = [], []
        for _ in range(RUNS):
            shutil.rmtree("far/cache", ignore_errors=True)
            get(RELAY, "/~counts")
            local.append(ask(folder, "local", text, options))
            far.append(ask(folder, "far", text, options))
        if len({answer for _, answer in local + far}) != 1:
            sys.exit(f"far: {name}: the answers of {folder} differ")
        counts = json.loads(get(RELAY, "/~counts"))
        here, there = (statistics.median(t for t, _ in runs) * 1e3 for runs in (local, far))
        print(f"| {name} | {Path(folder).name} | {here:.0f} | {there:.0f} | {counts['requests']} "
              f"| {counts['at_once']} | {counts['bytes'] / size:.3f} |", flush=True)


def measure():
    writer = FOLDERS[-1]  # newer programs read what older ones wrote
    subprocess.run(f"{POINTS} | {writer}/tsm-ingest -q -d local -b db && "
                   f"{writer}/tsm-compact -q -d local --cold 0", shell=True, check=True)
    for file in Path("local").rglob("*.tsm"):
        os.utime(file, (0, 0))  # old: finished
    shutil.copytree("local", "far")
    subprocess.run([f"{writer}/tsm-ship", "-q", "-d", "far", "--path-style", "--to",
                    "s3://pool/plant", "--evict"], check=True)
    print("\n| query | programs | local, ms | bucket, ms | requests | at once | fetched / files |")
    print("|---|---|---:|---:|---:|---:|---:|")
    for query in QUERIES:
        compare(by_program, *query)
    compare(by_daemon, "daily mean of one host, daemon", ONE_HOST, [])


def main():
    minio = shutil.which("minio", path=f"{os.environ['PATH']}:{BUILD}/minio/bin")
    if not minio:
        sys.exit("far: there is no MinIO; tests/tools/far.bats installs one")
    os.environ.update(AWS_ACCESS_KEY_ID="plantkey", AWS_SECRET_ACCESS_KEY="plantsecret",
                      MINIO_ROOT_USER="plantkey", MINIO_ROOT_PASSWORD="plantsecret",
                      MINIO_BROWSER="off", MINIO_UPDATE="off",
                      AWS_ENDPOINT_URL=f"http://127.0.0.1:{RELAY}")
    with (
        tempfile.TemporaryDirectory() as work,
        contextlib.chdir(work),
        server([minio, "server", "--quiet", "--address", f"127.0.0.1:{STORE}", "objects"],
               "--aws-sigv4", "aws:amz:us-east-1:s3", "--user", "plantkey:plantsecret",
               "-X", "PUT", f"http://127.0.0.1:{STORE}/pool"),
        server([sys.executable, TESTS / "tools/s3/distance.py", RELAY, STORE, "40"],
               f"http://127.0.0.1:{RELAY}/~counts"),
    ):
        measure()


if __name__ == "__main__":
    main()
