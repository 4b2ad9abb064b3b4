"""tests/bench/in_place.py: queries of CSV and JSON lines by tsm-query and by DuckDB's own shell.

Neither program gets options for reading. Each figure is of the whole process, from the median of
REPEAT runs (default 5). Each file has MEGABYTES (default 100). The answers must agree."""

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
FORMATS = [  # name, suffix, header, row, and the goal as a multiple of DuckDB's time
    ("CSV", "csv", "time,sensor,temperature,humidity,pressure,co2\n",
     "%s,room-%02d,%.2f,%.1f,%.1f,%.0f\n", 1),
    ("JSON lines", "jsonl", "", '{"time":"%s","sensor":"room-%02d","temperature":%.2f,'
     '"humidity":%.1f,"pressure":%.1f,"co2":%.0f}\n', 2.5),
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


def main():
    start, results, wrong = time.monotonic(), Results(), []
    folder = fresh("in-place")
    duckdb = run(["bash", HERE + "/../find_tool.sh", "duckdb", "duckdb-cli"]).out.decode().strip()
    version = run([duckdb, "--version"]).out.decode().split()[0]
    for kind, suffix, header, row, goal in FORMATS:
        path = f"{folder}/air.{suffix}"
        write_table(path, header, row)
        results.table(f"{MEGABYTES} MB of {kind}",
                      ["", "tsm-query", "CPU", "memory", "DuckDB " + version, "CPU", "memory"])
        for query, influxql, sql in QUERIES:
            name = f"{kind}, {query}"
            ours = median_run([BUILD + "/tsm-query", influxql, path], REPEAT)
            theirs = median_run([duckdb, "-csv", "-c", sql % path], REPEAT)
            a, b = last_column(ours), last_column(theirs)
            if not a or len(a) != len(b) or not all(map(math.isclose, a, b)):
                wrong.append(name)
            results.row(query, [cell for c in (ours, theirs)
                                for cell in (seconds(c.wall), seconds(c.cpu), megabytes(c.memory))])
            results.figures[name] = {"tsmkit": ours.wall, "duckdb": theirs.wall}
            results.goal(f"{name}: our time / DuckDB's ≤ {goal}", f"{ours.wall / theirs.wall:.2f}",
                         ours.wall <= goal * theirs.wall)
    shutil.rmtree(folder)
    return results.finish("in_place", wrong, time.monotonic() - start)


if __name__ == "__main__":
    sys.exit(main())
