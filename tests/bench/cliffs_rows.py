"""tests/bench/cliffs_rows.py: the rows of cliffs.py. Each is a function of a server's name and a
scale that yields Lines. The cached functions make the data that rows share."""

import contextlib
import functools
import itertools
import json
import os
import shlex
import shutil
import statistics
import struct
import time
from typing import NamedTuple

from aged_queries import METRICS, ROUND, START, WEEK, History, panel, variable
from drivers import BESIDE, CORES, SERVERS, Server, Tsmkit
from measure import (Failed, bytes_below, exact_cpu_of, files_below, run, wait_idle, watch,
                     written_by)
from peers import Duck
from results import BENCH, BUILD, WORK, fresh
from tsbs_queries import DAY, Data, Query, Window, cpu_table

PROGRAMS = {"tsmkit": BUILD, "beside": BESIDE}
LOAD_SECONDS = int(os.environ.get("LOAD_SECONDS", 600))


class Line(NamedTuple):
    """goals: the most that our figure may be, divided by that of a server, or by "itself"."""
    title: str
    figure: float
    answer: bytes | list | None = None
    goals: dict = {}


# ---- answers ----

def in_order(rows):
    """The order of rows and columns, and the quotes around numbers, differ between languages."""
    def cells(row):
        texts = list(map(str, row))
        return (sorted(text for text in texts if not text[0].isdigit())
                + sorted(float(text) for text in texts if text[0].isdigit()))
    return sorted(map(cells, rows))


def cells_of(answer):
    """The rows of a response, with tags and without times."""
    return in_order([*series.get("tags", {}).values(), *row[1:]]
                    for series in json.loads(answer)["results"][0].get("series", [])
                    for row in series["values"] if row[1] is not None)


def expect(answer, value):
    if cells_of(answer) != [[value]]:
        raise AssertionError(f"expected {value}, got {answer[:300]}")


def answer_to(driver, query):
    body = Server.ask(driver, query, True)[1]
    if not body.startswith(b'{"status"'):
        if b'"values"' not in body:
            raise AssertionError("no rows for " + query.influxql)
        return body
    data = json.loads(body)["data"]  # of VictoriaMetrics
    return in_order([[value] for value in data] if query.labels else
                    [row[1:] for series in data["result"] for row in series["values"]])


def ask(driver, text):
    return answer_to(driver, Query(text))


def duck_answer(duck, sql):
    rows = json.loads(run(duck.command(sql)).out)
    return in_order([cell for cell in row if ":" not in str(cell)] for row in rows)  # no times


# ---- costs ----

def cpu_ms(pid, work, *arguments):
    before = exact_cpu_of(pid)
    work(*arguments)
    time.sleep(0.005)  # a server tidies up after its response
    return 1000 * (exact_cpu_of(pid) - before)


def typical(measure, *arguments):
    """The median of three to nine results in ms, as many as fit into half a second."""
    times = []
    while len(times) < (9 if sum(times) < 500 else 3):
        times.append(measure(*arguments))
    return statistics.median(times)


def query_cpu(driver, query):
    return cpu_ms(driver.pid, driver.ask, query, False)


# ---- servers and data ----

def scaled(number, scale, unit=1):
    return max(1, round(number * scale / unit)) * unit


@contextlib.contextmanager
def serving(who, directory=None, options=()):
    """Without a directory it starts empty."""
    directory = directory or fresh("server")
    driver = Tsmkit(directory, PROGRAMS[who], *options) if options else SERVERS[who](directory)
    os.sync()
    with driver.running():
        wait_idle(driver.pid)
        yield driver


def post(driver, path, body):
    status, text = driver.server.request("POST", path, body)
    if status != 204:
        raise Failed(f"{path}: {status} {text}")


def tool(who, name, directory, *options):
    return [f"{PROGRAMS[who]}/tsm-{name}", "-q", "-d", directory, *options]


def ingest(who, directory):
    return tool(who, "ingest", directory, "-b", "bench", "--wal", "off")


def pipe(source, sink):
    run(["bash", "-o", "pipefail", "-c", f"{shlex.join(source)} | {shlex.join(sink)}"])


def clone(directory):
    def copy(source, target):
        (os.link if source.endswith(".tsm") else shutil.copy)(source, target)
    return shutil.copytree(directory, fresh(os.path.basename(directory) + "-clone"),
                           copy_function=copy, dirs_exist_ok=True,
                           ignore=shutil.ignore_patterns("*.sock"))


def name_of(*parts):
    return "-".join(map(str, parts))


@functools.cache
def text_of(*command):
    path = os.path.join(WORK, name_of("text", *command[1:]))
    run(command, path)
    return path


@functools.cache
def stored(who, history):
    """A compacted directory. Each build writes its own, and influxd gets ours."""
    if who == "influxd":
        return clone(stored("tsmkit", history))
    directory = fresh(name_of(who, *history))
    pipe(history.command(), ingest(who, directory))
    run(tool(who, "compact", directory, "--cold", "0"))
    return directory


@functools.cache
def duck_after(sql, name):
    duck = Duck(fresh(name))
    run(duck.command(sql))
    return duck


@functools.cache
def unmerged(hosts, flushes):
    """Flushes of ten values a key. The earlier build writes them, so that both can read them."""
    directory = fresh(name_of("unmerged", hosts))
    each = shlex.join(ingest("beside" if BESIDE else "tsmkit", directory))
    pipe(Data("cpu", hosts, 10 * flushes).command(BENCH),
         ["split", "-l", str(10 * hosts), "--filter", each])
    return directory


@functools.cache
def loaded(who, data):
    """The directory of a server that took the data, and its first query's ms and answer."""
    path, query = text_of(*data.command(BENCH)), data.queries(0)["single-groupby-1-1-1"]
    with serving(who, fresh(name_of(who, *data))) as driver:
        driver.load(path)
        driver.loaded()
        took, answer = driver.ask(query, True)
        if who in PROGRAMS:
            driver.compact()
            if answer != answer_to(driver, query):
                raise AssertionError("the compaction changes the answer to " + query.influxql)
    return driver.server.directory, 1000 * took, answer


def fleet(series, scale, rounds, step=ROUND):
    return History("fleet", scaled(series, scale, METRICS), rounds, step, step)


def house(scale):
    return History("home", 300, scaled(520, scale), WEEK, DAY)


def hosts(scale):
    return Data("cpu", scaled(100000, scale), 10)


def one_pod(history):
    pod, window = "pod='service-7'", Window(START, START + history.rounds * history.period)
    return panel(f"max(value) FROM container_metric_1 WHERE {pod} AND", window, 0, [],
                 f"max_over_time(container_metric_1_value{{{pod}}}[])")


# ---- the rows ----

def files(who, scale):
    history, costs = fleet(100000, scale, 25), []
    query = one_pod(history)
    with serving(who, options=("--dense", "all", "--compact-interval", "0s")) as driver:
        for number in range(history.rounds):
            driver.flush()
            history.send(driver, number)
            answer = answer_to(driver, query)
            costs.append(typical(query_cpu, driver, query))
            if len(files_below(driver.server.directory, ".tsm")) != number:
                raise Failed(f"{number} flushes did not leave as many files")
            if number in (1, 14, 15, 24):
                yield Line(f"one series, dense files: {number}, CPU ms", costs[-1], answer)
    yield Line("largest factor for one more file",
               max(b / a for a, b in itertools.pairwise(costs[1:])), goals={"itself": 2})


def cold(who, scale):
    count, flushes = hosts(scale).devices, 40
    directory = clone(unmerged(count, flushes))
    if who in PROGRAMS:
        limit = "--max-file", str(int(min(scale, 1) * (2 << 30)))
        run(tool(who, "compact", directory, *limit))
        run(tool(who, "compact", directory, *limit, "--cold", "0"))
    with serving(who, directory, ("--compact-interval", "0s") * (who in PROGRAMS)) as driver:
        size = bytes_below(directory, ".tsm") if who in PROGRAMS else driver.compact()
        expect(ask(driver, "SELECT count(usage_user) FROM cpu"), 10 * count * flushes)
        yield Line("shard with many keys, MB", size / 1e6,
                   ask(driver, "SELECT sum(usage_idle) FROM cpu GROUP BY region"), {"influxd": 1})


def new_series(who, scale):
    history, numbers = fleet(200000, scale, 1), itertools.count()
    values = variable("TAG VALUES WITH KEY = namespace", "namespace", Window(START, START + ROUND))

    def after_a_new_one(query):
        post(driver, "/write?db=bench&precision=s",
             f"container_metric_4,namespace=team-0,pod=new-{next(numbers)} value=1 {START + 1}")
        driver.loaded()
        wait_idle(driver.pid)
        return query_cpu(driver, query)

    with serving(who) as driver:
        history.send(driver, 0)
        for title, query in ("one series", one_pod(history)), ("tag values", values):
            cost, answer = typical(after_a_new_one, query), answer_to(driver, query)
            if who == "victoria" and query.labels:  # InfluxQL lists them for each measurement
                answer = sorted(answer * METRICS)
            yield Line(title + ", CPU ms", cost, answer, {"victoria": 1})


def first_query(who, scale):
    yield Line("after the load of TSBS, ms", *loaded(who, hosts(scale))[1:], {"victoria": 1})


def one_field(who, scale):
    costs = {}
    with serving(who) as driver:
        for width in 2, 35:
            rest = "".join(f",f{field}={field}i" for field in range(1, width))
            for step in range(4):
                post(driver, "/write?db=bench&precision=s", "".join(
                    f"m{width},host=h{host} used={host % 100}i{rest} {START + 30 * step}\n"
                    for host in range(scaled(5000, scale))))
            query = Query(f"SELECT mean(used) FROM m{width} WHERE time >= {START}s "
                          f"AND time < {START + 120}s GROUP BY time(1m)")
            answer, costs[width] = answer_to(driver, query), typical(query_cpu, driver, query)
            if files_below(driver.server.directory, ".tsm"):
                raise Failed("the points were flushed")
            yield Line(f"of {width} in memory, CPU ms", costs[width], answer)
    yield Line("factor for 35 fields over 2", costs[35] / costs[2], goals={"itself": 1.5})


def after_load(who, scale):
    data, name = hosts(scale), "groupby-orderby-limit"
    query = data.queries(0)[name]
    with serving(who) as driver:
        driver.load(text_of(*data.command(BENCH)))
        wait_idle(driver.pid)
        answer = answer_to(driver, query)
        yield Line(name + ", ms", typical(lambda: 1000 * driver.ask(query, False)[0]), answer,
                   {"beside": 1 / 3})
        yield Line(name + ", CPU ms", typical(query_cpu, driver, query))


def over_shards(text, goals, memory_goals, who, scale):
    with serving(who, stored(who, house(scale))) as driver:
        first, _, peaks = watch(driver.pid, lambda: query_cpu(driver, Query(text)))
        yield Line("first after a start, CPU ms", first)
        yield Line("peak memory, MB", peaks[0] / 1e6, goals=memory_goals)
        yield Line("… with mapped files, MB", peaks[1] / 1e6, goals=memory_goals)
        again = []
        cost = cpu_ms(driver.pid, lambda: again.append(ask(driver, text)))
        yield Line("repeated, CPU ms", cost if cost > 1000 else
                   typical(query_cpu, driver, Query(text)), again[0], goals)


def written(who, scale):
    history, options = fleet(1000000, scale, 40, 15), ()
    if who not in PROGRAMS:
        who, options = "tsmkit", who.split()
    with serving(who, options=options) as driver:
        deadline, samples = time.monotonic() + LOAD_SECONDS, 0
        for number in range(history.rounds):
            samples += history.send(driver, number)["rows"]
            if who == "beside" and time.monotonic() > deadline:
                break
        yield Line("scrapes", samples // history.series)
        yield Line("bytes a sample, at the last response", written_by(driver.pid) / samples)
        driver.flush()
        wait_idle(driver.pid)
        if not (total := written_by(driver.pid)):
            raise Failed("this file system does not count written bytes")
        expect(ask(driver, "SELECT count(value) FROM container_metric_9"), samples // METRICS)
        yield Line("bytes a sample, after a flush", total / samples, goals={"itself": 50})


def varint(n):
    return bytes([n]) if n < 128 else bytes([n & 127 | 128]) + varint(n >> 7)


def member(number, data):
    """Of a protobuf message."""
    return bytes([number << 3 | 2]) + varint(len(data)) + data


def both_protocols(history):
    """For each scrape, the same samples as remote write and as line protocol."""
    keys, labels = [], []
    for line in run(history.command(0, 1)).out.splitlines():
        name, *tags = line.split()[0].split(b",")
        tags.insert(0, b"__name__=" + name)
        keys.append(b",".join([name, *tags]))
        labels.append(b"".join(member(1, member(1, key) + member(2, value))
                               for key, value in (tag.split(b"=") for tag in tags)))
    for n in range(history.rounds):
        second = START + n * history.step
        sample = member(2, struct.pack("<BdB", 9, n, 16) + varint(1000 * second))
        body = b"".join(member(1, series + sample) for series in labels)
        yield (varint(len(body)) + struct.pack("<BI", 0xfc, len(body) - 1) + body,  # Snappy
               b"".join(b"%s value=%d %d000000000\n" % (key, n, second) for key in keys))


def remote_write(who, scale):
    history, remote, lines = fleet(5000, scale, 41, 15), [], []
    with serving(who) as driver:
        def write(path, body):
            post(driver, path, body)
            time.sleep(0.02)

        driver.server.execute("CREATE DATABASE lines")
        for message, text in both_protocols(history):
            remote.append(cpu_ms(driver.pid, write, "/api/v1/prom/write?db=bench", message))
            lines.append(cpu_ms(driver.pid, write, "/write?db=lines", text))
        sums = "SELECT count(value), sum(value) FROM /./ GROUP BY *"
        if (answer := ask(driver, sums)) != driver.server.execute(sums, "lines"):
            raise AssertionError("the protocols store different points")
    remote, lines = (1000 * statistics.median(ms) / history.series for ms in (remote, lines))
    yield Line("a sample, CPU µs", remote, answer)
    yield Line("… as line protocol", lines)
    yield Line("ratio", remote / lines, goals={"itself": 1.5})


def delete(who, scale):
    names, seconds, costs = ["bench"], itertools.count(START, 2), []

    def drop(second):
        driver.server.execute(f"DELETE FROM price WHERE time = {second}s", "bench")

    def after_writes():
        second = next(seconds)
        for name in names:
            post(driver, f"/write?db={name}&precision=s",
                 f"price v=1 {second}\nprice v=2 {second + 1}")
        cost = cpu_ms(driver.pid, drop, second)
        expect(ask(driver, f"SELECT sum(v) FROM price WHERE time >= {second}s"), 2)
        if len(names) > 1:
            expect(ask(driver, f"SELECT sum(v) FROM db1..price WHERE time >= {second}s"), 3)
        return cost

    with serving(who) as driver:
        for count in sorted({1, scaled(50, scale), scaled(500, scale)}):
            while len(names) < count:
                names.append(f"db{len(names)}")
                driver.server.execute("CREATE DATABASE " + names[-1])
            costs.append(typical(after_writes))
            yield Line(f"databases: {count}, CPU ms", costs[-1])
        yield Line("most databases / one", costs[-1] / costs[0], goals={"itself": 2})
        paths = files_below(driver.server.directory + "/data", ".tsm")
        yield Line("files in the other databases", sum("/data/bench/autogen/" not in path
                                                       for path in paths), goals={"itself": 0})


def pods(first, end, second):
    return "".join(f"metric_{i % 10},node=n{i // 10 % 300},pod=app-{i // 10 * 2654435761 % 2**32:x}"
                   f" value=1 {second}\n" for i in range(first, end))


def churn(who, scale):
    """All series are replaced each minute, for an hour."""
    live, count = scaled(50000, scale, 100), "SHOW SERIES CARDINALITY"

    def write(first, end, minute):
        post(driver, "/write?db=bench&precision=s", pods(first, end, START + 60 * minute))

    def counted(series):
        answer = []
        cost = cpu_ms(driver.pid, lambda: answer.append(ask(driver, count)))
        if b"[[%d]]" % series not in answer[0]:
            raise AssertionError(f"expected {series}, got {answer[0]}")
        return cost

    with serving(who) as driver:
        for first in range(0, 60 * live, live // 5):
            write(first, first + live // 5, first // live)
        yield Line("the load, CPU ms", 1000 * exact_cpu_of(driver.pid))
        time.sleep(2)  # The flush waits for a pause.
        wait_idle(driver.pid)
        yield Line("… until the server is idle", 1000 * exact_cpu_of(driver.pid))
        yield Line("first tag values, CPU ms",
                   query_cpu(driver, Query("SHOW TAG VALUES WITH KEY = node")),
                   goals={"itself": 20})
        yield Line("first cardinality, CPU ms", counted(60 * live))
        yield Line("… repeated", counted(60 * live), goals={"itself": 5})
        for more, title in (100, "… after 100 new series"), (200, "… and 100 more"):
            write(60 * live + more - 100, 60 * live + more, 59)
            yield Line(title, counted(60 * live + more), goals={"itself": 5})
        driver.server.kill()
        began = time.monotonic()
        driver.server.start()
        expect(ask(driver, "SELECT count(value) FROM metric_1 WHERE pod = 'app-0'"), 1)
        yield Line("first answer after a kill, s", time.monotonic() - began, goals={"itself": 0.5})


def drop_series(who, scale):
    history, hosts_left = History("pairs", scaled(1000000, scale, 20), 1, 60, 60), itertools.count()

    def drop():
        return cpu_ms(driver.pid, driver.server.execute,
                      f"DROP SERIES FROM m WHERE h = '{next(hosts_left)}'", "bench")

    with serving(who, clone(stored(who, history))) as driver:
        cost = typical(drop)
        expect(ask(driver, "SELECT count(v) FROM m"), history.series - next(hosts_left))
        yield Line(f"one of {history.series:,}, CPU ms", cost, goals={"itself": 5})


def beside_daemon(who, scale):
    """tsm-ingest with and without a daemon, and then an answer of about 5 MB."""
    path = text_of(*History("pairs", 200, scaled(10000, scale), 60, 60).command())

    def load(directory):
        before = sum(os.times()[2:4])
        run([*tool(who, "ingest", directory, "-b", "bench"), path])
        return 1000 * (sum(os.times()[2:4]) - before)

    def fetch(headers):
        driver.server.request("GET", driver.path_of(Query("SELECT * FROM m LIMIT 120000")), None,
                              headers)

    yield Line("tsm-ingest alone, CPU ms", load(fresh("alone")))
    with serving(who) as driver:
        own = []
        daemon = cpu_ms(driver.pid, lambda: own.append(load(driver.server.directory)))
        yield Line("tsm-ingest and the daemon, CPU ms", own[0] + daemon,
                   ask(driver, "SELECT count(v), max(w) FROM m"))
        for title, headers in ("plain", {}), ("gzip", {"Accept-Encoding": "gzip"}):
            yield Line(f"a {title} answer, CPU ms", typical(cpu_ms, driver.pid, fetch, headers))


FOLDS = {
    "date_part": Query("SELECT mean(v) FROM m GROUP BY date_part('hour', time)",
                       "SELECT avg(v), hour(time) AS h FROM m GROUP BY hour(time) ORDER BY 2"),
    "stddev": Query("SELECT stddev(v) FROM m", "SELECT stddev_samp(v) FROM m"),
    "mean of v * w": Query("SELECT mean(x) FROM (SELECT v * w AS x FROM m)",
                           "SELECT avg(v * w) FROM m"),
    "percentile": Query("SELECT percentile(v, 95) FROM m", "SELECT quantile_disc(v, 0.95) FROM m"),
    "ORDER BY with LIMIT": Query(*["SELECT v, w FROM m ORDER BY v DESC, w DESC LIMIT 10"] * 2),
}


def duck_lines(duck, queries, cost):
    answers = {title: duck_answer(duck, query.sql) for title, query in queries.items()}
    with duck.session(CORES) as (pid, execute):
        for title, query in queries.items():
            execute(query.sql)
            yield Line(title, typical(cost, pid, execute, query.sql), answers[title])


def folds(who, scale):
    history = History("pairs", 100, scaled(50000, scale), 60, 60)
    queries = {name + ", CPU ms": query for name, query in FOLDS.items()}
    if who == "duckdb":
        sql = ("CREATE TABLE m AS SELECT key[5:] AS h, split_part(f, ',', 1)[3:]::DOUBLE AS v, "
               "split_part(f, '=', 3)::DOUBLE AS w, make_timestamp(t // 1000) AS time "
               f"FROM read_csv('{text_of(*history.command())}', delim = ' ', header = false, "
               "columns = {key: VARCHAR, f: VARCHAR, t: BIGINT}); CHECKPOINT")
        yield from duck_lines(duck_after(sql, name_of(who, *history)), queries, cpu_ms)
        return
    with serving(who, stored(who, history)) as driver:
        for title, query in queries.items():
            answer = answer_to(driver, query)
            yield Line(title, typical(query_cpu, driver, query), answer,
                       {"duckdb": 1, "beside": 1 / 3})


def tsbs(who, scale):
    data, shares = hosts(scale), {"double-groupby-1": 0.5, "lastpoint": 0.5,
                                  "groupby-orderby-limit": 0.2}
    queries = {name + ", ms": data.queries(0)[name] for name in shares}
    if who == "duckdb":
        sql = cpu_table(text_of(*data._replace(shape="cpu-csv").command(BENCH)))
        yield from duck_lines(duck_after(sql, name_of(who, *data)), queries,
                              lambda _, execute, text: 1000 * execute(text)[0])
        return
    with serving(who, loaded(who, data)[0]) as driver:
        for (title, query), share in zip(queries.items(), shares.values(), strict=True):
            answer = answer_to(driver, query)
            yield Line(title, typical(lambda q: 1000 * driver.ask(q, False)[0], query), answer,
                       {"beside": share})


def percentile(who, scale):
    history = History("ranks", 100, scaled(1000000, scale), 10, 10)
    with serving(who, clone(stored("beside" if BESIDE else who, history))) as driver:
        def work():
            answer = ask(driver, "SELECT percentile(v, 95) FROM m")
            expect(answer, (95 * history.rounds - 1) / 100)

        cost, _, peaks = watch(driver.pid, lambda: cpu_ms(driver.pid, work))
    yield Line(f"of {100 * history.rounds:,} values, CPU ms", cost)
    yield Line("peak memory, MiB", peaks[0] / 2**20, goals={"itself": 512})


TWENTIETH = {"beside": 0.05}
ROWS = {  # name: function, peer
    "files": (files, None),
    "cold": (cold, "influxd"),
    "new-series": (new_series, "victoria"),
    "first-query": (first_query, "victoria"),
    "one-field": (one_field, None),
    "after-load": (after_load, None),
    "tag-values": (functools.partial(over_shards, "SHOW TAG VALUES WITH KEY = entity",
                                     {"influxd": 1}, {}), "influxd"),
    "last": (functools.partial(over_shards, "SELECT last(*) FROM /.*/", TWENTIETH, TWENTIETH),
             "influxd"),
    "written": (written, "--memory 2G"),
    "remote-write": (remote_write, None),
    "delete": (delete, "influxd"),
    "churn": (churn, None),
    "drop-series": (drop_series, None),
    "beside-daemon": (beside_daemon, None),
    "folds": (folds, "duckdb"),
    "tsbs": (tsbs, "duckdb"),
    "percentile": (percentile, None),
}
