#!/usr/bin/env python3
"""tests/bench/runs.py: five runs of a whole cluster (examples/cluster.sh) behind its proxy, after which all counts must be exact.

    runs.py [--rows N] [--run NUMBER]... [--stores N] [--compact INTERVAL] [--dir DIR]
            [--secure] [--beside PROGRAMS]

Eight writers send N rows (default 1,000,000) to each of two databases, 1,000 in a request, while all files that are old enough
go to the stores. Meanwhile machines are killed with kill -9, and stay dead: stores one after the other, each as soon as no copy of
any file is missing. No request may fail. Prints a line for each run. --stores: kill at most so many. Environment: BUILD. Exit
status 1: something is wrong.

--secure: with TLS on all servers, and authentication. --beside: each run is first made with the
programs in this folder, without either, and the ratio of the rates is printed.
"""

import argparse
import base64
import itertools
import json
import os
import shutil
import signal
import ssl
import subprocess
import sys
import tempfile
import threading
import time
import urllib.parse
import urllib.request

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, HERE)
sys.dont_write_bytecode = True

from measure import peak_memory_of  # noqa: E402
from testbed import BUILD, Late, free_ports, wait_until  # noqa: E402

ROOT = os.path.dirname(os.path.dirname(HERE))
PATH = BUILD + ":" + os.environ["PATH"]
DATABASES = ("one", "two")
GROUPS = {4: "group-2", 7: "group-3"}  # the first node of each, and where its files are in the stores
STORES = 9
PASSWORD = "of-the-benchmark"
WRITERS = 8
START = 1577836800 * 10**9  # time of the first rows
STEP = 600  # seconds between two rows of a device: so there are several shards
PAUSE = 10  # seconds between two calls of tsm-ship: as often as there are new files
SECONDS = 120  # after which whatever was waited for counts as broken

# What is killed: a number of stores, and nodes.
RUNS = {
    1: ("nothing", 0, ()),
    2: ("four stores", 4, ()),
    3: ("six stores", 6, ()),
    4: ("six stores, all files compacted at once", 6, ()),
    5: ("six stores, a node of each group", 6, (1, 4, 7)),
}


class Wrong(Exception):
    pass


def tool(*command, env=None):
    """The exit status and the output of a tool."""
    done = subprocess.run(command, env=env or dict(os.environ, PATH=PATH), capture_output=True, text=True, check=False)
    return done.returncode, done.stdout, done.stderr


class Cluster:
    """examples/cluster.sh in a directory. Processes have the names of their directories: node4, store1, spool."""

    def __init__(self, directory, compact, programs=BUILD, secure=False):
        self.directory, self.port, self.trouble = directory, free_ports(1, 50)[0], ""
        self.secure, self.env = secure, dict(os.environ, PATH=programs + ":" + os.environ["PATH"])
        if secure:
            self.env.update(CLUSTER_PASSWORD=PASSWORD, TSM_USER="root", TSM_PASSWORD=PASSWORD,
                            SSL_CERT_FILE=os.path.abspath(directory + "/ca.pem"))
        environment = dict(self.env, NODE_OPTIONS="--store-timeout 3s --flush-interval 10s --compact-interval " + compact)
        with open(directory + ".log", "w") as log:
            self.shell = subprocess.Popen(["setpriv", "--pdeathsig", "TERM", os.path.join(ROOT, "examples/cluster.sh"), directory,
                                           str(self.port)], env=environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        self.pids = {}

    def wait(self):
        """Until it is ready."""
        wait_until(lambda: self.shell.poll() is not None or "is ready" in self.log(), "ready", SECONDS)
        if self.shell.poll() is None:
            self.pids = dict(self.processes())
        if len(self.pids) != 9 + STORES + 1:
            raise Wrong("the cluster does not start: " + self.log())

    def log(self):
        with open(self.directory + ".log") as f:
            return f.read()

    def processes(self):
        with open("/proc/%d/task/%d/children" % (self.shell.pid, self.shell.pid)) as f:
            pids = [int(pid) for pid in f.read().split()]
        for pid in pids:
            try:
                with open("/proc/%d/cmdline" % pid) as f:
                    words = f.read().split("\0")
            except FileNotFoundError:
                continue  # the shell's own `cat`
            if "-d" in words:
                yield words[words.index("-d") + 1], pid

    def url(self, n=0):
        return "%s://127.0.0.1:%d" % ("https" if self.secure else "http", self.port + n)

    def tool(self, *command):
        return tool(*command, env=self.env)

    def post(self, path, body):
        request, tls = urllib.request.Request(self.url() + path, body), None
        if self.secure:
            login = base64.b64encode(b"root:" + PASSWORD.encode())
            request.add_header("Authorization", b"Basic " + login)
            tls = ssl.create_default_context(cafile=self.env["SSL_CERT_FILE"])
        return urllib.request.urlopen(request, timeout=SECONDS, context=tls)

    def kill(self, name):
        os.kill(self.pids.pop(name), signal.SIGKILL)

    def ask(self, query, db=""):
        body = urllib.parse.urlencode({"q": query, "db": db}).encode()
        with self.post("/query", body) as response:
            return json.load(response)["results"][0]

    def write(self, db, line):
        with self.post("/write?db=" + db, line.encode()):
            pass

    def members_of(self, group):
        """Those that live."""
        return [n for n in range(group, group + 3) if "node%d" % n in self.pids]

    def copies_are_there(self, replaced):
        """Whether so many stores are replaced, and no copy is missing. The leader of each group knows."""
        for group in GROUPS:
            answers = [self.tool("tsm-cluster", "-f", "json", "-H", self.url(n), "status")[1] for n in self.members_of(group)]
            known = [json.loads(a) for a in answers if "missing_copies" in a]
            if not known or known[0]["missing_copies"] or sum(s["trouble"] == "silent, replaced" for s in known[0]["stores"]) != replaced:
                return False
        return True

    def evicted(self, group):
        """How many files of a group are in the stores alone."""
        data = os.path.join(self.directory, "node%d/data" % self.members_of(group)[0])
        return sum(name.endswith(".tail") for _, _, names in os.walk(data) for name in names)

    def ship(self, group, compact):
        """Sends the files of a group to the stores. The leader does it; next to the others the tool exits with 75."""
        stores = ",".join(self.url(40 + i) for i in range(1, STORES + 1))
        for n in range(group, group + 3):
            data = os.path.join(self.directory, "node%d" % n)
            if compact:
                self.tool("tsm-compact", "-q", "-d", data, "--cold", "0")
            status, _, error = self.tool("tsm-ship", "-q", "-d", data, "--to", stores + "/" + GROUPS[group], "--evict",
                                         "--cluster-key", os.path.join(self.directory, "key"))
            if status not in (0, 75):
                raise Wrong("tsm-ship: " + error)
            if "leads the group" not in error:
                self.trouble = error

    def memory(self):
        """Peak of the proxy, and of the largest node, in MB."""
        peaks = {name: peak_memory_of(pid) / 1e6 for name, pid in self.pids.items()}
        return peaks["spool"], max(peak for name, peak in peaks.items() if name.startswith("node"))

    def end(self):
        self.shell.terminate()
        self.shell.wait(SECONDS)


class Background(threading.Thread):
    """Work beside the load. finish() waits for its end, and raises what has gone wrong in it."""

    def __init__(self, work):
        super().__init__(daemon=True)
        self.work, self.wrong = work, None
        self.start()

    def run(self):
        try:
            self.work()
        except Exception as e:  # pylint: disable=broad-except # it goes to finish()
            self.wrong = e

    def finish(self):
        self.join()
        if self.wrong:
            raise self.wrong


def load(cluster, db, lines):
    """Starts the writers of a database."""
    url = cluster.url().replace("https://", "https://root:%s@" % PASSWORD)
    return subprocess.Popen([os.path.join(BUILD, "bench/load"), "--clients", str(WRITERS // 2), "--batch", "1000",
                             "%s/write?db=%s" % (url, db), lines], env=cluster.env,
                            stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)


def finish_load(writers):
    out, error = writers.communicate()
    if writers.returncode != 0:
        raise Wrong("%s requests failed: %s" % (json.loads(out or "{}").get("failures"), error))
    return json.loads(out)


def do_run(number, cluster, lines, rows, most_stores):
    _, stores, nodes = RUNS[number]
    stores = min(stores, most_stores)
    loaded = threading.Event()
    for group, db in enumerate(DATABASES, 1):  # one that has no leader would be passed over
        cluster.ask("CREATE DATABASE " + db)
        status, _, error = cluster.tool(
            "tsm-cluster", "-H", cluster.url(1), "place", db + ".", str(group))
        if status:
            raise Wrong("place: " + error)

    def kill():
        for node in nodes:
            cluster.kill("node%d" % node)
        for i in range(1, stores + 1):
            wait_until(lambda k=i - 1: cluster.copies_are_there(k), "all copies in the stores", SECONDS)
            cluster.kill("store%d" % i)
        wait_until(lambda: cluster.copies_are_there(stores), "all copies in the stores", SECONDS)

    def ship_once():
        if loaded.is_set():  # only files that were merged are sent: there has to be a second one
            for db in DATABASES:
                cluster.write(db, "devices more=%d %d" % (time.monotonic(), START))
        for group in GROUPS:
            cluster.ship(group, number == 4 or loaded.is_set())
        return all(cluster.evicted(group) for group in GROUPS)

    def ship():
        while not loaded.wait(PAUSE):
            ship_once()
        try:
            wait_until(ship_once, "files of both groups in the stores", SECONDS)
        except (Wrong, Late) as e:
            raise Wrong("%s: %s" % (e, cluster.trouble)) from e

    start = time.monotonic()
    writers = [load(cluster, db, lines) for db in DATABASES]
    beside = [Background(kill), Background(ship)]
    done = [finish_load(w) for w in writers]
    seconds = time.monotonic() - start
    loaded.set()
    for work in beside:
        work.finish()
    memory, slowest = cluster.memory(), max(d["writes"]["max"] for d in done)
    evicted = sum(cluster.evicted(group) for group in GROUPS)
    answers = [cluster.ask("SELECT count(humidity), count(temperature), sum(temperature) FROM devices", db) for db in DATABASES]
    counts = [a["series"][0]["values"][0][1:] if "series" in a else a for a in answers]
    if counts[0] != counts[1] or counts[0][:2] != [rows, rows]:
        raise Wrong("counts are %s, not %d" % (counts, rows))
    print("%d  %-40s %9d rows/s  slowest write %6.0f ms  %4d files evicted  proxy %4.0f MB  largest node %4.0f MB" %
          (number, RUNS[number][0], 2 * rows / seconds, slowest, evicted, *memory), flush=True)
    return 2 * rows / seconds


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--rows", type=int, default=1000000)
    parser.add_argument("--run", type=int, choices=RUNS, action="append")
    parser.add_argument("--stores", type=int, default=STORES)
    parser.add_argument("--compact", default="1s")
    parser.add_argument("--dir")
    parser.add_argument("--secure", action="store_true")
    parser.add_argument("--beside", type=os.path.abspath, metavar="PROGRAMS")
    options = parser.parse_args()
    if options.beside and not os.path.exists(options.beside + "/tsm-raftd"):
        parser.error("there is no tsm-raftd in " + options.beside)
    sides = [(options.beside, False)] * bool(options.beside) + [(BUILD, options.secure)]
    work, status = tempfile.mkdtemp(prefix="tsm-runs.", dir=options.dir), 0
    lines, devices = os.path.join(work, "lines"), min(10000, options.rows // 1000)
    with open(lines, "wb") as f:
        subprocess.run([os.path.join(BUILD, "bench/generate"), "--order", "time", "--devices", str(devices), "--rows",
                        str(options.rows // devices), "--step", str(STEP)], stdout=f, check=True)
    rates = []
    for number, side in itertools.product(options.run or RUNS, sides):
        cluster = None
        try:
            cluster = Cluster(os.path.join(work, "run%d" % number), options.compact, *side)
            cluster.wait()
            rates.append(do_run(number, cluster, lines, options.rows // devices * devices, options.stores))
        except (Wrong, Late) as e:
            print("%d  %s: WRONG: %s; see %s" % (number, RUNS[number][0], e, work), flush=True)
            status = 1
        finally:
            if cluster:
                cluster.end()
        if status:
            return status
        shutil.rmtree(os.path.join(work, "run%d" % number))
        if options.beside and len(rates) % 2 == 0:
            print("   %s%s has %.2f times the rate of %s" %
                  (BUILD, " (secure)" * options.secure, rates[-1] / rates[-2], options.beside), flush=True)
    shutil.rmtree(work)
    return 0


if __name__ == "__main__":
    sys.exit(main())
