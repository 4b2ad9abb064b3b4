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

from daemons import Node
from testbed import BUILD, end_all, wait_until

STORES, DIE, BATCH = 9, 6, 20000


def program(name, *args, **more):
    return subprocess.run([os.path.join(BUILD, name), *args], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, **more)


class Run:
    def __init__(self, work):
        self.stores = [Node(f"{work}/s{i}", "--role", "store").start() for i in range(STORES)]
        self.node = Node(f"{work}/data", "--backup-bind", "none", "--store-timeout", "2s",
                         "--flush-interval", "1s").start()
        self.urls = [store.url for store in self.stores]
        self.url, self.data = self.node.url, self.node.directory
        self.batches, self.shipped, self.over = 0, 0, False
        self.failure = None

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
        s = self.node.status()
        return s.get("missing_copies") == 0 and sum(t["trouble"] == "silent, replaced" for t in s["stores"]) == replaced

    def count(self):
        self.node.connection.close()  # it has been idle for long
        answer = self.node.execute("SELECT count(x), median(x) FROM m", "db")
        return json.loads(answer)["results"][0]["series"][0]["values"][0][1]


def main():
    work = tempfile.mkdtemp(prefix="stores.")
    run = Run(work)
    try:
        for url in run.urls:
            run.node.order("store", "add", url)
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
