"""tests/bench/release.py: loading, starting and small queries beside another release, in turns.

Called by run.sh. Environment: BUILD; BESIDE, a folder with the programs of that release, built with
the same optimization; DEVICES, ROWS (per device), REPEAT. ONLY=queries runs just the small queries.
"""

import contextlib
import json
import os
import shutil
import statistics
import subprocess
import sys
import time
import urllib.request

from measure import Failed, run
from results import BENCH, BUILD, DEVICES, ROWS, WORK, Results, fresh, seconds
from testbed import free_port

REPEAT = int(os.environ.get("REPEAT", "5"))
ONLY_QUERIES = os.environ.get("ONLY") == "queries"
SHARDS = 1000
POINTS, WEEKS = os.path.join(WORK, "time.lp"), os.path.join(WORK, "weeks.lp")


def ask(url, query):
    with urllib.request.urlopen(url + "/query?db=bench", b"q=" + query.encode()) as answer:
        return json.load(answer)["results"][0]


@contextlib.contextmanager
def daemon(programs, directory):
    """Its URL. It is polled often, as a start takes only milliseconds."""
    address = f"127.0.0.1:{free_port()}"
    options = ["-q", "-d", directory, "--bind", address, "--backup-bind", "none"]
    with subprocess.Popen([programs + "/tsm-raftd", *options]) as process:
        try:
            for _ in range(30000):
                with contextlib.suppress(OSError), urllib.request.urlopen(f"http://{address}/ping"):
                    break
                time.sleep(0.001)
            yield "http://" + address
        finally:
            process.terminate()
    if process.returncode:
        raise Failed(f"tsm-raftd exits with {process.returncode}")


def ingest(programs, directory, path):
    os.sync()  # else it pays for what the last step has written
    return run([programs + "/tsm-ingest", "-q", "-d", directory, "-b", "bench", path]).wall


def load(programs):
    with daemon(programs, fresh("http")) as url:
        ask(url, "CREATE DATABASE bench")
        began = time.monotonic()
        run([BENCH + "/load", "--clients", "8", "--batch", "1000", url + "/write?db=bench", POINTS])
    return time.monotonic() - began


def start(programs, directory):
    """The seconds until it is ready, and until it has counted all shards."""
    began = time.monotonic()
    with daemon(programs, directory) as url:
        ready = time.monotonic() - began
        answer = ask(url, "SELECT count(v) FROM m")
        counted = time.monotonic() - began
    if answer["series"][0]["values"][0][1] != SHARDS:
        raise Failed(f"a wrong answer after the start: {answer}")
    return ready, counted


def small_queries(programs):
    """Returns the median seconds of a query that reads one point from the file of each shard."""
    directory, figures = fresh("queries"), {}
    path = os.path.join(WORK, "year.lp")
    with open(WEEKS) as weeks, open(path, "w") as out:
        out.writelines(weeks.readlines()[:50])
    ingest(programs, directory, path)
    with daemon(programs, directory) as url:
        time.sleep(2)  # Shards that have just changed are checked in full.
        for shards in 1, 10, 50:
            times = []
            for _ in range(300):
                began = time.monotonic()
                answer = ask(url, f"SELECT count(v) FROM m WHERE time <= {shards - 1}w")
                times.append(time.monotonic() - began)
                if answer["series"][0]["values"][0][1] != shards:
                    raise Failed(f"a wrong answer to a small query: {answer}")
            figures[f"a small query on {shards} of 50 shards"] = statistics.median(times)
    return figures


def measure(programs):
    if ONLY_QUERIES:
        return small_queries(programs)
    shards = fresh("shards")
    figures = {
        "tsm-ingest": ingest(programs, fresh("file"), POINTS),
        "tsm-raftd, 8 clients, until it has stopped": load(programs),
        "tsm-ingest, one point into each of 1,000 new shards": ingest(programs, shards, WEEKS),
    }
    ready, counted = zip(*(start(programs, shards) for _ in range(7)), strict=True)
    figures["start with 1,000 shards"] = statistics.median(ready)
    figures["… and a count over all of them"] = statistics.median(counted)
    return figures | small_queries(programs)


def main():
    began, results = time.monotonic(), Results()
    os.makedirs(WORK, exist_ok=True)
    size = ["--devices", str(DEVICES), "--rows", str(ROWS)]
    if not ONLY_QUERIES:
        run([BENCH + "/generate", *size, "--order", "time"], out_path=POINTS)
    with open(WEEKS, "w") as out:
        out.writelines(f"m v={i} {i * 7 * 86400 * 10**9}\n" for i in range(SHARDS))
    try:
        rounds = [(measure(BUILD), measure(os.environ["BESIDE"])) for _ in range(REPEAT)]
    finally:
        shutil.rmtree(WORK)
    results.table("Beside another release", ["", "this one", "the other"])
    for name in rounds[0][0]:
        new, old = (statistics.median(pair[i][name] for pair in rounds) for i in (0, 1))
        results.row(name, [seconds(s) if s >= 0.01 else f"{s * 1000:.2f} ms" for s in (new, old)])
        results.goal(name + ": at most a tenth more", f"{new / old - 1:+.0%}", new <= 1.1 * old)
    return results.finish("release", [], time.monotonic() - began)


if __name__ == "__main__":
    sys.exit(main())
