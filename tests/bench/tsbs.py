"""tests/bench/tsbs.py: tsm-raftd and its peers on the shapes of TSBS, and on a house.

PARTS         some of: cpu writers hosts hosts10 devops iot house devices sample (default: all)
QUERIES       a regular expression: only queries whose whole name matches are timed (default: all)
SAMPLE        a file of line protocol for the part "sample", which has one shard; may be .xz
PEERS         some of: dense beside duckdb clickhouse victoria influxd (default: all; empty: none)
BESIDE        the folder with the programs of another release, for the peer "beside"
SCALE         so many times the devices, or the days of the house (default 1)
LOAD_SECONDS  a peer's load ends after so long; it then gets no queries (default 600)
INPUT         a folder for the generated text, up to 6 GB, as /dev/shm (default: with the data)

A peer that is missing or fails is named. A failure of ours, or a wrong answer, fails the run.
docs/benchmarks.md has the method."""

import json
import os
import re
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from functools import partial

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../interop"))

import influxd  # noqa: E402
from drivers import CORES, FAILURES, OURS, SERVERS, Tsmkit, why_missing  # noqa: E402
from harness import same  # noqa: E402
from measure import Failed, bytes_below, cpu_of, run, serial_share, watch, written_by  # noqa: E402
from peers import Duck  # noqa: E402
from results import BENCH, MEMORY_LIMIT, WORK, Results, fresh, say  # noqa: E402
from tsbs_queries import Data, cpu_table  # noqa: E402

SCALE = float(os.environ.get("SCALE", 1))
LOAD_SECONDS = int(os.environ.get("LOAD_SECONDS", 600))
QUERIES = re.compile(os.environ.get("QUERIES", ".*"))
OUR_LOAD_SECONDS = 3600
SAMPLE_SECONDS = 0.05
FRESH, COMPACTED = "after the load", "compacted"


def scaled(n):
    return max(8, round(n * SCALE))


# name: data, writers, whether queries follow the load
PARTS = {
    "cpu": (Data("cpu", scaled(4000), 4380), CORES, True),
    "writers": (Data("cpu", scaled(4000), 720), 16, False),
    "hosts": (Data("cpu", scaled(100000), 10), CORES, True),
    "hosts10": (Data("cpu", scaled(100000), 100), CORES, True),
    "devops": (Data("devops", scaled(1000), 540), CORES, True),
    "iot": (Data("iot", scaled(1000), 4380), CORES, True),
    "house": (Data("house", 30, scaled(1826)), CORES, True),
    "devices": (Data("devices", scaled(10000), 1000), CORES, True),
}
if "SAMPLE" in os.environ:
    PARTS["sample"] = (Data("sample", 1, 1), 1, True)
# The largest share of a query's CPU time that may be outside parallel steps
SERIAL_GOALS = {"lastpoint": 0.2, "double-groupby-1": 0.2, "high-cpu-all": 0.2, "sum-of-rates": 0.3}
# The rows of the table of a load: key, title, divisor, decimals
LOAD_ROWS = [
    ("rows", "rows taken", 1, 0),
    ("rate", "rows per second", 1, 0),
    ("batches", "batches", 1, 0),
    ("refused", "… that got a 503", 1, 0),
    ("slowest", "… the slowest, ms", 1, 0),
    ("cpu", "server CPU, s", 1, 1),
    ("memory", "peak memory, MB", 1e6, 0),
    ("mapped", "… with mapped files, MB", 1e6, 0),
    ("written", "written, MB", 1e6, 0),
    ("all written", "… until all is flushed, MB", 1e6, 0),
    ("files", "files, MB", 1e6, 0),
    ("compacted files", "… compacted, MB", 1e6, 0),
    ("per value", "… bytes per value", 1, 3),
    ("start", "first answer after a kill, s", 1, 2),
    ("memory " + FRESH, "peak memory of the queries, MB", 1e6, 0),
    ("memory " + COMPACTED, "… compacted, MB", 1e6, 0),
    *(("serial " + name, "serial share of " + name, 1, 2) for name in SERIAL_GOALS),
]
# These take at most half the time of the best peer, and after the load 1.3 times that on files.
WIDE = "double-groupby-1", "double-groupby-5", "double-groupby-all", "high-cpu-all", "lastpoint"
PEERS = "duckdb", "clickhouse", "victoria", "influxd"
FIRST_TWO_ROWS = re.compile(rb'(?<="values":\[)(\[.*?\],){2}')
# The most bytes per value of dense files; VictoriaMetrics in the same run is a bound, too
DENSE_GOALS = {"sample": 1.6, "house": 3.5, "devices": 1.75, "cpu": 0.39, "devops": 1.23,
               "iot": 1.14, "hosts": 5}


# ---- one part ----

def rows_in(answer):
    """Of an answer to InfluxQL, without the empty intervals."""
    return answer.count(b"[[") + answer.count(b"],[") - answer.count(b",null]")


class Part:
    def __init__(self, name, notes, wrong):
        self.name, self.notes, self.wrong = name, notes, wrong
        self.data, self.writers, self.has_queries = PARTS[name]
        self.draws = [self.data.queries(seed) for seed in range(21)]
        self.answers = {}  # our first one to each query
        self.figures = {}  # by server
        self.values = 0

    def note(self, who, text):
        (self.wrong if who in OURS else self.notes).append(f"{self.name}, {who}: {text}")
        say(f"   {who}: {text}")

    def record(self, who, figures):
        self.figures.setdefault(who, {}).update(figures)
        say(f"   {who}: " + "; ".join(f"{key} {round(n, 3):,}" for key, n in figures.items()))

    def check(self, who, name, state, answer):
        """The answer is bytes, a number of rows, or None if it cannot be compared."""
        ours = self.answers.setdefault(name, answer) if who == "tsmkit" else self.answers.get(name)
        if answer is None or ours is None:
            return
        if name == "sum-of-rates" and who not in OURS:  # their first interval is only a part
            answer, ours = (FIRST_TWO_ROWS.sub(b"", bytes(a)) for a in (answer, ours))
        if not (rows_in(ours) == answer if isinstance(answer, int) else same(answer, ours)):
            self.wrong.append(f"{self.name}, {name}: {who} {state} and tsmkit {FRESH} differ")
            say("   " + self.wrong[-1])

    def time_queries(self, who, state, ask, knows):
        """Each query with up to 21 draws: for a second, and three times unless that takes 10 s."""
        for name, query in self.draws[0].items():
            if not knows(query) or not QUERIES.fullmatch(name):
                continue
            times = []
            try:
                for draw in self.draws:
                    took, answer = ask(draw[name], not times)
                    if not times:
                        self.check(who, name, state, answer)
                    times.append(took)
                    if sum(times) > (1 if len(times) >= 3 else 10):
                        break
                self.record(who, {f"{name}, {state}": 1000 * statistics.median(times)})
            except FAILURES as e:
                self.note(who, f"{name}, {state}: {e}")

    def query(self, who, state, pid, ask, knows):
        peaks = watch(pid, lambda: self.time_queries(who, state, ask, knows), SAMPLE_SECONDS)[2]
        self.record(who, {"memory " + state: peaks[0]})

    def measure_serial_share(self, who, driver, name):
        if f"{name}, {COMPACTED}" in self.figures[who]:
            shares = [serial_share(driver.pid, CORES, partial(driver.ask, draw[name], False))
                      for draw in self.draws[:7]]
            self.record(who, {"serial " + name: statistics.median(shares)})

    def load(self, who, driver, path):
        """Whether all rows were taken."""
        server = driver.server
        pid, limit = server.process.pid, OUR_LOAD_SECONDS if who in OURS else LOAD_SECONDS
        command = [BENCH + "/load", "--clients", str(self.writers), "--batch", "10000", "--again",
                   "--seconds", str(limit), f"http://127.0.0.1:{server.port}{driver.write_path}",
                   path]
        before = cpu_of(pid)
        ended, _, peaks = watch(pid, lambda: subprocess.run(command, stdout=subprocess.PIPE),
                                SAMPLE_SECONDS)
        if not ended.stdout:
            raise Failed(f"load: exit status {ended.returncode}")
        done = json.loads(ended.stdout)
        self.record(who, {
            "rows": done["rows"], "rate": done["rows"] / max(done["seconds"], 0.001),
            "batches": done["requests"], "refused": done["refused"],
            "slowest": done["writes"]["max"], "cpu": cpu_of(pid) - before, "memory": peaks[0],
            "mapped": peaks[1], "written": written_by(pid), "files": bytes_below(server.directory)})
        if not done["complete"]:
            self.note(who, f"the load is incomplete after {done['seconds']:.0f} s, "
                           f"{done['failures']} batches failed")
        return done["complete"]

    def restart(self, who, driver):
        server = driver.server
        written = written_by(server.process.pid)
        server.kill()
        start = time.monotonic()
        server.start_again()
        driver.ask(next(iter(self.draws[0].values())), False)
        self.record(who, {"start": time.monotonic() - start})
        if isinstance(driver, Tsmkit):
            server.flush()
            self.record(who, {"all written": written + written_by(server.process.pid)})

    def on_server(self, who, directory, path):
        driver = SERVERS[who](directory)
        server = driver.server.start()
        try:
            driver.create(" WITH SHARD DURATION 5200w" if self.name == "sample" else "")
            if not self.load(who, driver, path) or not self.has_queries:
                return
            driver.loaded()
            self.query(who, FRESH, server.process.pid, driver.ask, driver.path_of)
            if who not in {"victoria", "clickhouse"}:  # they have no log, and a kill may lose rows
                self.restart(who, driver)
            size = driver.compact()
            if who == "tsmkit":
                self.values = driver.count_values()
            self.record(who, {"compacted files": size})
            if self.values:
                self.record(who, {"per value": size / self.values})
            self.query(who, COMPACTED, server.process.pid, driver.ask, driver.path_of)
            if isinstance(driver, Tsmkit) and CORES > 1:
                for name in SERIAL_GOALS:
                    self.measure_serial_share(who, driver, name)
        finally:
            server.kill()

    def on_duck(self, who, directory, path):
        """It reads a file of CSV, in its own process."""
        with Duck(directory).session(CORES) as (pid, execute):
            rows = self.data.devices * self.data.steps
            (took, _), _, peaks = watch(pid, lambda: execute(cpu_table(path)), SAMPLE_SECONDS)
            self.record(who, {"rows": rows, "rate": rows / took, "cpu": cpu_of(pid),
                              "memory": peaks[0], "mapped": peaks[1], "written": written_by(pid),
                              "compacted files": bytes_below(directory)})
            self.query(who, COMPACTED, pid, lambda query, _: execute(query.sql), lambda q: q.sql)

    def measure(self, command, names, how):
        with tempfile.NamedTemporaryFile(dir=os.environ.get("INPUT", WORK)) as text:
            run(command, text.name)
            os.fsync(text.fileno())  # or the disk is busy with it during the load
            for who in names:
                directory = fresh(f"{self.name}-{who}")
                try:
                    how(who, directory, text.name)
                except FAILURES as e:
                    self.note(who, str(e))
                shutil.rmtree(directory)

    def run(self, peers):
        start = time.monotonic()
        say(f"== {self.title()}; queries in ms")
        servers = ["tsmkit", *(p for p in peers if p in SERVERS and p != "clickhouse")]
        self.measure(self.data.command(BENCH), servers, self.on_server)
        if self.data.shape == "cpu" and self.has_queries:
            csv = self.data._replace(shape="cpu-csv").command(BENCH)
            if "duckdb" in peers:
                self.measure(csv, ["duckdb"], self.on_duck)
            if "clickhouse" in peers:
                rows = ["sh", "-c", '"$@" | tail -n +2', "sh", *csv]
                self.measure(rows, ["clickhouse"], self.on_server)
        self.answers.clear()
        say(f"   {self.name} took {time.monotonic() - start:.0f} s")

    def title(self):
        unit = "days" if self.data.shape == "house" else "steps"
        return f"{self.name}: {self.data.devices:,} devices × {self.data.steps:,} {unit}"

    def report(self, results):
        results.figures[self.name] = self.figures
        results.table(f"{self.title()}, {self.writers} writers", ["", *self.figures])
        for key, title, divisor, decimals in LOAD_ROWS:
            cells = [f"{f[key] / divisor:,.{decimals}f}" if key in f else None
                     for f in self.figures.values()]
            if any(cells):
                results.row(title, cells)
        columns = [(who, state) for who, f in self.figures.items() for state in (FRESH, COMPACTED)
                   if any(f"{name}, {state}" in f for name in self.draws[0])]
        if columns:
            results.table(f"{self.name}: queries, ms", ["", *(", ".join(c) for c in columns)])
            for name in self.draws[0]:
                times = [self.figures[who].get(f"{name}, {state}") for who, state in columns]
                results.row(name, [t and f"{t:,.{2 if t < 10 else 0}f}" for t in times])

    def judge_dense(self, goal, tsm, dense):
        if "per value" in dense and self.name in DENSE_GOALS:
            goal("dense, bytes per value", dense["per value"], "≤", DENSE_GOALS[self.name])
        if "per value" in dense and "per value" in self.figures.get("victoria", {}):
            goal("bytes, dense / victoria",
                 dense["per value"] / self.figures["victoria"]["per value"], "≤", 1)
        if "cpu" in dense and "cpu" in tsm:
            goal("CPU of the load, dense / tsmkit", dense["cpu"] / max(tsm["cpu"], 0.01), "≤", 1.2)
        ratios = {name: dense[key] / tsm[key] for name in self.draws[0]
                  if (key := f"{name}, {COMPACTED}") in dense and key in tsm}
        if ratios:
            worst = max(ratios, key=ratios.get)
            goal(f"dense / tsmkit, at worst ({worst})", ratios[worst], "≤", 1.1)
        for name in (name for name in ratios if name.startswith("float-")):
            goal(f"{name}, dense / tsmkit", ratios[name], "≤", 0.5)
        duck = self.figures.get("duckdb", {}) if self.name == "hosts" else {}
        for key in f"double-groupby-1, {COMPACTED}", f"lastpoint, {COMPACTED}":
            if key in dense and key in duck:
                goal(f"{key}, dense / duckdb", dense[key] / duck[key], "≤", 1)

    def judge(self, results):
        """The goals whose figures this run has."""
        def goal(text, value, sign, bound):
            results.goal(f"{self.name}: {text} {sign} {bound:g}", f"{round(value, 2):g}",
                         value <= bound if sign == "≤" else value >= bound)

        ours = self.figures.get("tsmkit", {})
        peers = [self.figures[peer] for peer in PEERS if peer in self.figures]
        for name, bound in (dict.fromkeys(WIDE, 0.5) | {"groupby-orderby-limit": 1}).items():
            key = f"{name}, {COMPACTED}"
            if key in ours and (times := [peer[key] for peer in peers if key in peer]):
                goal(f"{key}, tsmkit / the best peer", ours[key] / min(times), "≤", bound)
        if "rate" in ours and (rates := [peer["rate"] for peer in peers if "rate" in peer]):
            goal("rows per second, tsmkit / the best peer", ours["rate"] / max(rates), "≥", 2)
        self.judge_dense(goal, ours, self.figures.get("dense", {}))
        for name, bound in SERIAL_GOALS.items():
            if self.name == "hosts" and "serial " + name in ours:
                goal("serial share of " + name, ours["serial " + name], "≤", bound)
        if self.name == "writers" and "refused" in ours:
            goal("batches that got a 503", ours["refused"], "≤", 0)
        if self.name == "hosts" and "all written" in ours:
            goal("GB written", ours["all written"] / 1e9, "≤", 0.7 * SCALE)
            goal("peak memory, MiB", ours["memory"] >> 20, "≤", MEMORY_LIMIT >> 20)
        ratios = [(ours[f"{name}, {FRESH}"] / ours[f"{name}, {COMPACTED}"], name)
                  for name in WIDE
                  if f"{name}, {FRESH}" in ours and f"{name}, {COMPACTED}" in ours]
        if ratios:
            worst, name = max(ratios)
            goal(f"{FRESH} / {COMPACTED}, at worst ({name})", worst, "≤", 1.3)


def chosen(variable, known):
    names = os.environ.get(variable, " ".join(known)).replace(",", " ").split()
    if unknown := set(names) - set(known):
        sys.exit(f"tsbs: {variable}: '{min(unknown)}' is none of: {' '.join(known)}")
    return names


def main():
    start, results, notes, wrong = time.monotonic(), Results(), [], []
    influxd.Service.patience = 600  # a start after a kill reads the log
    parts, peers = chosen("PARTS", PARTS), []
    for peer in chosen("PEERS", ["dense", "beside", *PEERS]):
        if why := why_missing(peer):
            notes.append(f"{peer}: {why}")
            say("NOT MEASURED: " + notes[-1])
        else:
            peers.append(peer)
    os.makedirs(WORK, exist_ok=True)
    try:
        for name in parts:
            part = Part(name, notes, wrong)
            part.run(peers)
            part.report(results)
            part.judge(results)
    finally:
        shutil.rmtree(WORK, ignore_errors=True)
    if notes:
        results.table("Not measured", ["what, and why"])
        for note in notes:
            results.row(note, [])
    return results.finish("tsbs", wrong, time.monotonic() - start)


if __name__ == "__main__":
    sys.exit(main())
