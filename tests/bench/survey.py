"""tests/bench/survey.py: every feature through each interface, at two sizes, beside the peers.

FEATURES  a regular expression: only features with a match in their name run (default: all)
SCALE     so many times the 300 and 3,000 vans of vans.py (default 1)
PEERS     some of: influxd duckdb (default: both; empty: none)
REPEAT    the most runs of a feature that changes nothing; the cheapest counts (default 3)
KEEP      if set, the data stays

The interfaces are a tool on a directory, a tool beside a daemon, HTTP, and a proxy before two
groups that split the large measurement. A command reaches the last two with -H. CPU time is that of
the tool and all its servers. It prints the ten worst ratios of CPU time, and fails on a wrong
answer."""

import contextlib
import json
import math
import os
import re
import shutil
import sys
import time
from urllib.parse import urlencode

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../interop"))

import vans  # noqa: E402
from daemons import Cluster, request, share_map  # noqa: E402
from drivers import CORES, why_missing  # noqa: E402
from influxd import Influxd  # noqa: E402
from measure import Cost, Failed, exact_cpu_of, run, wait_idle  # noqa: E402
from peers import Duck  # noqa: E402
from raftd import Raftd  # noqa: E402
from results import BUILD, WORK, Results, fresh, rounded, say  # noqa: E402
from survey_features import FEATURES, STARTS, WAYS  # noqa: E402

SCALE = float(os.environ.get("SCALE", 1))
REPEAT = int(os.environ.get("REPEAT", 3))
PEERS = os.environ.get("PEERS", "influxd duckdb").split()
GROWTH = 10
SLACK = 0.002  # seconds that are added to each divisor, so that tiny differences do not rank
ENOUGH = 0.1  # seconds of CPU after which a feature is not repeated
NODE = "--backup-bind", "none"


class Way:
    """An interface, or influxd, with its own copy of the data. `door` is None without a server."""

    def __init__(self, name, folder, door=None):
        self.name, self.input, self.door = name, folder, door
        self.servers = [door, *getattr(door, "servers", ())] if door else []
        self.local = name in ("tool", "beside")
        self.source = f"{folder}/{name}" if self.local else door.url
        self.place = ["-d" if self.local else "-H", self.source]

    def cost_of(self, work):
        """Adds the CPU time of the servers to the Cost that work() returns."""
        before = sum(exact_cpu_of(server.process.pid) for server in self.servers)
        cost = work()
        cost.cpu += sum(exact_cpu_of(server.process.pid) for server in self.servers) - before
        return cost

    def command(self, words, database):
        scratch = fresh("survey/scratch")
        lists = {"{place}": self.place, "{at}": [*self.place, "-b", database]}
        program, *words = (x.format(input=self.input, source=self.source, scratch=scratch)
                           for word in words for x in lists.get(word, [word]))
        return run([f"{BUILD}/{program}", *words])

    def ask(self, text, database="bench", headers=None):
        if self.local:
            return run([f"{BUILD}/tsm-query", *self.place, "-b", database, "-f", "json", text])
        start = time.monotonic()
        path = "/query?" + urlencode({"db": database, "q": text})
        response = request(self.door.port, "POST", path, headers=headers)
        cost = Cost(time.monotonic() - start, 0, 0, response.body)
        if response.status != 200 or b'"error"' in response.body:
            raise Failed(f"{self.name}: {text}: {response.status} {response.body[-300:]}")
        return cost

    def create(self, database):
        self.ask(f"CREATE DATABASE {database}")
        if self.name == "proxy":
            self.door.cluster("place", database + ".trip", "--by", "van")

    def settle(self):
        """Returns when all points are in files, and no server works."""
        for server in self.servers:
            if isinstance(server, Raftd):
                server.flush()
            elif isinstance(server, Influxd):
                server.wait_flushed()
            wait_idle(server.process.pid)

    def has(self, feature):
        return feature.influxd if self.name == "influxd" else self.name in feature.ways

    def measure(self, feature):
        """The Cost, whose `out` is the answer to compare."""
        database = "copy" if feature.load else "bench"

        def work():
            if feature.command:
                return self.command(feature.command, database)
            return self.ask(feature.influxql, database, feature.headers)

        if not feature.check:
            return cheapest(lambda: self.cost_of(work))
        if feature.load:
            self.create(database)
        cost = self.cost_of(work)
        cost.out = self.ask(feature.check, database).out
        if feature.load:
            self.ask(f"DROP DATABASE {database}")
        self.settle()
        return cost


class DuckWay:
    """DuckDB with the same rows in its own file. Its answer is the number of rows."""

    name = "duckdb"

    def __init__(self, folder, stack):
        self.input = folder
        self.pid, self.execute = stack.enter_context(Duck(folder).session(CORES))
        for table in "trip", "charge":
            self.execute(f"CREATE TABLE {table} AS SELECT * REPLACE (epoch_ms(time) AS time) "
                         f"FROM read_csv('{folder}/{table}.csv', sample_size = -1)")
        self.execute("CHECKPOINT")

    def has(self, feature):
        return feature.sql

    def measure(self, feature):
        def work():
            before = exact_cpu_of(self.pid)
            sql = feature.sql.format(input=self.input) + "; CHECKPOINT" * bool(feature.load)
            wall, rows = self.execute(sql)
            return Cost(wall, exact_cpu_of(self.pid) - before, 0, rows)

        return work() if feature.check else cheapest(work)


def cheapest(work):
    costs = [work()]
    while len(costs) < REPEAT and sum(cost.cpu for cost in costs) < ENOUGH:
        costs.append(work())
    return min(costs, key=lambda cost: cost.cpu)


def start_ways(folder, peers, stack):
    groups = share_map([Raftd(f"{folder}/group{i}", *NODE) for i in range(2)])
    doors = {"beside": Raftd(f"{folder}/beside", *NODE), "HTTP": Raftd(f"{folder}/HTTP", *NODE),
             "proxy": Cluster(f"{folder}/proxy", servers=groups)}
    if "influxd" in peers:
        doors["influxd"] = Influxd(f"{folder}/influxd", cold="1s")
    ways = [Way("tool", folder)]
    ways += [Way(name, folder, stack.enter_context(door)) for name, door in doors.items()]
    for way in ways:
        way.create("bench")
        way.command(["tsm-ingest", "-q", "{at}", "{input}/all.lp"], "bench")
    for way in ways:
        way.settle()
    return ways + ([DuckWay(folder, stack)] if "duckdb" in peers else [])


def alike(a, b):
    """Whether two values of JSON are equal, but for the rounding of influxd's sums."""
    if a == b:
        return True
    if isinstance(a, dict) and isinstance(b, dict):
        keys = (a.keys() | b.keys()) - {"partial"}  # influxd 1.6 leaves it in a whole answer
        return all(alike(a.get(key), b.get(key)) for key in keys)
    if isinstance(a, list) and isinstance(b, list):
        return len(a) == len(b) and all(map(alike, a, b))
    return {type(a), type(b)} <= {int, float} and math.isclose(a, b, rel_tol=1e-9, abs_tol=1e-9)


def rows_in(answer):
    return sum(len(one["values"]) for one in json.loads(answer)["results"][0].get("series", ()))


def disagreeing(feature, costs):
    """A message for each answer that differs from the first one."""
    (_, ours), *others = ((name, cost.out) for name, cost in costs.items())
    is_json = feature.check or not (feature.command or feature.headers)
    if is_json and b'"values"' not in ours:
        yield "an empty answer"
    for name, answer in others:
        if name == "duckdb":
            right = feature.check or not is_json or answer == rows_in(ours)
        elif not feature.same:
            right = not is_json or rows_in(answer) == rows_in(ours)
        else:
            right = answer == ours or is_json and alike(json.loads(answer), json.loads(ours))
        if not right:
            yield f"{name} gives {str(answer)[:200]}, not {str(ours)[:200]}"


def survey(results, features, peers, count, wrong):
    """The CPU seconds of each feature and way, with so many vans."""
    folder, found = fresh(f"survey/{count}"), {}
    rows = vans.write(folder, count)
    with contextlib.ExitStack() as stack:
        ways = start_ways(folder, peers, stack)
        results.table(f"{count:,} vans, {rows:,} rows: milliseconds of CPU; of wall time",
                      ["", *(way.name for way in ways)])
        for feature in features:
            costs = {way.name: way.measure(feature) for way in ways if way.has(feature)}
            for name in disagreeing(feature, costs):
                wrong.append(f"{feature.name}, {count} vans: {name}")
                say("wrong: " + wrong[-1])
            cells = {name: rounded(c.cpu * 1000, c.wall * 1000) for name, c in costs.items()}
            results.row(feature.name, [cells.get(way.name) for way in ways])
            results.figures.setdefault(feature.name, {})[count] = {
                name: {"cpu": cost.cpu, "wall": cost.wall} for name, cost in costs.items()}
            found[feature.name] = {name: cost.cpu for name, cost in costs.items()}
    return found


def ratios(feature, small, large):
    """Each ratio of a feature, what it compares, and its two CPU times. What one interface needs
    more than another for any work counts only in the rows of STARTS."""
    costs, start = large[feature.name], large[STARTS[bool(feature.command)].name]
    ours = {name: cpu for name, cpu in costs.items() if name in WAYS}
    best = min(ours, key=ours.get)
    pairs = [(f"{best} / {peer}", ours[best], costs[peer]) for peer in costs.keys() - WAYS]
    for name, cpu in ours.items():
        extra = 0 if feature in STARTS else max(start[name] - start[best], 0)
        pairs += [(f"{name} / {best}", cpu - extra, ours[best])] * (name != best)
        pairs += [(f"{name}, large / {GROWTH} × small", cpu, GROWTH * small[feature.name][name])]
    return [(a / (b + SLACK), what, a, b, feature.name) for what, a, b in pairs]


def main():
    start, results, wrong = time.monotonic(), Results(), []
    features = STARTS + [f for f in FEATURES if re.search(os.environ.get("FEATURES", ""), f.name)]
    peers = [peer for peer in PEERS if not why_missing(peer)]
    for peer in set(PEERS) - set(peers):
        print(f"Not measured: {why_missing(peer)}")
    count = round(300 * SCALE)
    small, large = (survey(results, features, peers, n, wrong) for n in (count, GROWTH * count))
    worst = sorted((max(ratios(feature, small, large)) for feature in features), reverse=True)
    results.table("The ten worst ratios of CPU time", ["", "compares", "ratio", "milliseconds"])
    for ratio, what, a, b, name in worst[:10]:
        results.row(name, [what, f"{ratio:.1f}", rounded(a * 1000, b * 1000)])
    if not os.environ.get("KEEP"):
        shutil.rmtree(f"{WORK}/survey")
    return results.finish("survey", wrong, time.monotonic() - start)


if __name__ == "__main__":
    sys.exit(main())
