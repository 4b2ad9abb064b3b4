"""tests/bench/in_place.py: queries of CSV and JSON lines by tsm-query and by DuckDB's own shell.

Neither program gets options for reading. Each figure is of the whole process, from the median of
REPEAT runs (default 5). Each generated file has MEGABYTES (default 100). REAL names a folder with
the public files that README.md describes. The answers must agree."""

import csv
import datetime
import math
import os
import random
import shutil
import sys
import time

sys.dont_write_bytecode = True

from measure import median_run, run  # noqa: E402
from results import BUILD, HERE, Results, fresh, megabytes, seconds  # noqa: E402

MEGABYTES = int(os.environ.get("MEGABYTES", "100"))
SENSORS = 100
REPEAT = int(os.environ.get("REPEAT", "5"))
GOAL = 0.5  # as a multiple of DuckDB's time
FORMATS = [  # name, suffix, header, row
    ("CSV", "csv", "time,sensor,temperature,humidity,pressure,co2\n",
     "%s,room-%02d,%.2f,%.1f,%.1f,%.0f\n"),
    ("JSON lines", "jsonl", "", '{"time":"%s","sensor":"room-%02d","temperature":%.2f,'
     '"humidity":%.1f,"pressure":%.1f,"co2":%.0f}\n'),
]
QUERIES = [  # The last column of the answers is compared.
    ("mean by sensor", "SELECT mean(temperature) FROM air GROUP BY sensor",
     "SELECT sensor, avg(temperature) FROM '%s' GROUP BY 1 ORDER BY 1"),
    ("all means by hour", "SELECT mean(*) FROM air GROUP BY time(1h) fill(none)",
     "SELECT date_trunc('hour', time), avg(co2), avg(humidity), avg(pressure), avg(temperature) "
     "FROM '%s' GROUP BY 1 ORDER BY 1"),
    ("count with a filter", "SELECT count(co2) FROM air WHERE humidity > 60",
     "SELECT count(co2) FROM '%s' WHERE humidity > 60"),
]
REAL_QUERIES = {
    "covid.csv": (
        "sums by day", "SELECT sum(Confirmed), sum(Deaths) FROM covid GROUP BY time(1d) fill(none)",
        "SELECT date_trunc('day', Last_Update), sum(Confirmed), sum(Deaths) FROM '%s' "
        "GROUP BY 1 ORDER BY 1"),
    "tennis.csv": (
        "finals by winner", "SELECT count(winner_name) FROM tennis "
        "WHERE tourney_level = 'G' AND round = 'F' GROUP BY winner_name",
        "SELECT winner_name, count(*) FROM '%s' WHERE tourney_level = 'G' AND round = 'F' "
        "GROUP BY 1 ORDER BY 1"),
    "zeek.jsonl": (
        "lines by minute", "SELECT count(_path) FROM zeek GROUP BY time(1m) fill(none)",
        "SELECT date_trunc('minute', ts::TIMESTAMP), count(*) FROM '%s' GROUP BY 1 ORDER BY 1"),
}


def write_table(path, header, row):
    """Each sensor has a row in each minute."""
    between = random.Random(1).uniform
    minute = datetime.datetime(2024, 1, 1)
    with open(path, "w") as out:
        size = out.write(header)
        while size < MEGABYTES * 10**6:
            stamp = minute.isoformat(" ")
            size += out.write("".join(
                row % (stamp, n, between(15, 30), between(30, 70), between(980, 1040),
                       between(400, 2000)) for n in range(SENSORS)))
            minute += datetime.timedelta(minutes=1)


def last_column(cost):
    return [float(row[-1]) for row in csv.reader(cost.out.decode().splitlines()[1:])]


def files(folder):
    """Yields the title, the path and the queries of each file."""
    for kind, suffix, header, row in FORMATS:
        write_table(f"{folder}/air.{suffix}", header, row)
        yield f"{MEGABYTES} MB of {kind}", f"{folder}/air.{suffix}", QUERIES
    if "REAL" in os.environ:
        for name, query in REAL_QUERIES.items():
            yield name, f"{os.environ['REAL']}/{name}", [query]


def main():
    start, results, wrong = time.monotonic(), Results(), []
    folder = fresh("in-place")
    duckdb = run(["bash", HERE + "/../find_tool.sh", "duckdb", "duckdb-cli"]).out.decode().strip()
    version = run([duckdb, "--version"]).out.decode().split()[0]
    for kind, path, queries in files(folder):
        results.table(kind,
                      ["", "tsm-query", "CPU", "memory", "DuckDB " + version, "CPU", "memory"])
        for query, influxql, sql in queries:
            name = f"{kind}, {query}"
            ours = median_run([BUILD + "/tsm-query", influxql, path], REPEAT)
            theirs = median_run([duckdb, "-csv", "-c", sql % path], REPEAT)
            a, b = last_column(ours), last_column(theirs)
            if not a or len(a) != len(b) or not all(map(math.isclose, a, b)):
                wrong.append(name)
            results.row(query, [cell for c in (ours, theirs)
                                for cell in (seconds(c.wall), seconds(c.cpu), megabytes(c.memory))])
            results.figures[name] = {"tsmkit": ours.wall, "duckdb": theirs.wall}
            results.goal(f"{name}: our time / DuckDB's ≤ {GOAL}", f"{ours.wall / theirs.wall:.2f}",
                         ours.wall <= GOAL * theirs.wall)
    shutil.rmtree(folder)
    return results.finish("in_place", wrong, time.monotonic() - start)


if __name__ == "__main__":
    sys.exit(main())
