"""tests/torture/stores.py: nine stores, of which six are killed one after the other, while points come in and files are shipped and
evicted. Afterwards every point must be there, and so must all copies.

Called by run.sh. Environment: BUILD.
"""

import json
import os
import shutil
import subprocess
import sys
import tempfile
import threading
import time
import urllib.parse
import urllib.request

from testbed import BUILD, end_all, free_ports, retry, spawn, wait_until

STORES, DIE, BATCH = 9, 6, 20000


def program(name, *args, **more):
    return subprocess.run([os.path.join(BUILD, name), *args], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, **more)


def daemon(*args):
    return spawn([os.path.join(BUILD, "tsm-raftd"), "-q", *args])


class Run:
    def __init__(self, work):
        self.urls = ["http://127.0.0.1:%d" % p for p in free_ports(STORES + 1)]
        self.url, self.data = self.urls.pop(), os.path.join(work, "data")
        self.stores = [daemon("--role", "store", "-d", os.path.join(work, "s%d" % i), "--bind", u[7:]) for i, u in enumerate(self.urls)]
        self.node = daemon("-d", self.data, "--bind", self.url[7:], "--backup-bind", "none", "--store-timeout", "2s",
                           "--flush-interval", "1s")
        self.batches, self.shipped, self.over = 0, 0, False
        self.failure = None

    def status(self):
        return json.loads(program("tsm-cluster", "-H", self.url, "-f", "json", "status").stdout or "{}")

    def add_stores(self):
        for url in self.urls:
            wait_until(lambda u=url: urllib.request.urlopen(u + "/ping"), url, ignore=OSError)
            command = "tsm-cluster", "-H", self.url, "store", "add", url
            done = retry(lambda c=command: program(*c), "the list of stores")
            if done.returncode:
                sys.exit("tsm-cluster: %d %s" % (done.returncode, done.stderr))

    def write(self):
        while not self.over:
            first = 1500000000 + self.batches * BATCH * 60
            lines = "".join("m,host=h%d x=%r %d\n" % (i % 5, (i * 7919 % BATCH) / 7, (first + i * 60) * 10**9) for i in range(BATCH))
            done = program("tsm-ingest", "-q", "-H", self.url, "-b", "db", input=lines)
            self.batches += done.returncode == 0
            if done.returncode not in (0, 75):
                self.failure = "tsm-ingest: %d %s" % (done.returncode, done.stderr)
                return

    def ship(self):
        while not self.over:
            program("tsm-compact", "-q", "-d", self.data, "--cold", "0")
            done = program("tsm-ship", "-q", "-d", self.data, "--to", self.urls[0] + "," + self.urls[-1], "--evict")
            self.shipped += done.returncode == 0
            if done.returncode not in (0, 75):  # 75: too many stores were silent just then
                self.failure = "tsm-ship: %d %s" % (done.returncode, done.stderr)
                return

    def has_all_copies(self, replaced):
        s = self.status()
        return s.get("missing_copies") == 0 and sum(t["trouble"] == "silent, replaced" for t in s["stores"]) == replaced

    def count(self):
        q = urllib.parse.urlencode({"db": "db", "q": "SELECT count(x), median(x) FROM m"})
        with urllib.request.urlopen(self.url + "/query?" + q) as answer:
            return json.load(answer)["results"][0]["series"][0]["values"][0][1]


def main():
    work = tempfile.mkdtemp(prefix="stores.")
    run = Run(work)
    try:
        run.add_stores()
        threads = [threading.Thread(target=t) for t in (run.write, run.ship)]
        for t in threads:
            t.start()
        wait_until(lambda: run.shipped > 0 or run.failure, "a shipment")
        for i in range(DIE):
            began = time.monotonic()
            run.stores[i].kill()
            wait_until(lambda: run.has_all_copies(i + 1), "all copies")
            print("store %d killed: all copies again after %.1f s" % (i + 1, time.monotonic() - began))
        run.over = True
        for t in threads:
            t.join()
        count, evicted = run.count(), sum(f.endswith(".tail") for _, _, files in os.walk(run.data) for f in files)
        print("%d points written, %d counted, %d files evicted, %d shipments" % (run.batches * BATCH, count, evicted, run.shipped))
        return run.failure or count != run.batches * BATCH or not evicted
    finally:
        run.over = True
        end_all()
        shutil.rmtree(work, ignore_errors=True)


sys.exit(main())
