"""tests/bench/far.py: queries on 50 evicted shards in a MinIO, behind a relay that delays each
request by 40 ms. The cache is empty before each query.

BESIDE: a second folder of programs to measure in the same run. RUNS: times are the median of so
many, 5 unless given.

WEEKS: measure instead so many weeks of 10 sensors at 10 s, in both file formats. Each folder of
programs loads and compacts its own files, whose pages are dropped before each cold query."""

import contextlib
import json
import os
import resource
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
SENSORS = r"""BEGIN {srand(1); for (i = 0; i < rows; i++) for (s = 0; s < 10; s++) {
    v[s] += (rand() - 0.5) / 10
    printf "m,s=s%d v=%.2f %d000000000\n", s, 50 + v[s], 1578268800 + i * 10}}"""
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


def from_disk(folder, text):
    """Seconds and bytes of a query on local files that are not in the page cache."""
    for path in Path("local").rglob("*.tsm"):
        with path.open("rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    before = resource.getrusage(resource.RUSAGE_CHILDREN).ru_inblock
    seconds, _ = by_program(folder, "local", text, [])
    return seconds, 512 * (resource.getrusage(resource.RUSAGE_CHILDREN).ru_inblock - before)


def sensor_row(folder, text):
    """The cells of one query, and its answers."""
    cold, read = statistics.median_low(from_disk(folder, text) for _ in range(RUNS))
    warm, here = statistics.median_low(by_program(folder, "local", text, []) for _ in range(RUNS))
    get(RELAY, "/~counts")
    _, there = by_program(folder, "far", text, ["--pool-cache", "0"])
    counts = json.loads(get(RELAY, "/~counts"))
    return (f"{read / 1e6:.1f} | {cold * 1e3:.0f} | {warm * 1e3:.0f} | "
            f"{counts['bytes'] / 1e6:.1f} | {counts['requests']}"), {here, there}


def measure_sensors(weeks):
    daily = (f"SELECT mean(v) FROM m WHERE time >= '2020-01-06' AND time < '2020-01-06' + {weeks}w "
             "GROUP BY time(1d), s")
    queries = {"daily means": daily, "in Berlin": f"{daily} tz('Europe/Berlin')",
               "in Kolkata": f"{daily} tz('Asia/Kolkata')", "full scan": "SELECT stddev(v) FROM m"}
    answers = {}
    subprocess.run(f"awk -v rows={weeks * 60480} '{SENSORS}' >points", shell=True, check=True)
    print("\n| query | programs | dense | files, MB | from disk, MB | cold, ms | warm, ms "
          "| from bucket, MB | requests |\n|---|---|---|" + "---:|" * 6)
    for number, folder in enumerate(FOLDERS):
        for dense in ("none", "cold"):
            subprocess.run(
                f"rm -rf local far && {folder}/tsm-ingest -q -d local -b db points && "
                f"{folder}/tsm-compact -q -d local --cold 0 --dense {dense} && cp -a local far && "
                f"{folder}/tsm-ship -q -d far --path-style --to s3://pool/{dense}{number} --evict",
                shell=True, check=True)
            size = sum(file.stat().st_size for file in Path("local").rglob("*.tsm"))
            for name, text in queries.items():
                cells, got = sensor_row(folder, text)
                if len(answers.setdefault(name, got) | got) != 1:
                    sys.exit(f"far: {name}: the answers of {folder} differ")
                print(f"| {name} | {'beside' if number else 'these'} | {dense} | {size / 1e6:.2f} "
                      f"| {cells} |", flush=True)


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
        if "WEEKS" in os.environ:
            measure_sensors(int(os.environ["WEEKS"]))
        else:
            measure()


if __name__ == "__main__":
    main()
