"""tests/bench/sensors.py: queries that read every value, beside DuckDB on its own file.

The data is READINGS rows (default 2 million) of 200 devices, a minute apart with jitter. Of its two
strings, `state` changes twice an hour and `level` at random. Each figure is the median CPU time of
REPEAT runs (default 5): of a whole tsm-query, and of the query alone in an open DuckDB shell. The
answers must agree. BESIDE=FOLDER adds the programs there, on files that they have made."""

import csv
import math
import os
import re
import shutil
import statistics
import subprocess
import sys
import time

sys.dont_write_bytecode = True

from measure import run  # noqa: E402
from results import BUILD, HERE, Results, fresh, seconds  # noqa: E402

READINGS = int(os.environ.get("READINGS", "2000000"))
REPEAT = int(os.environ.get("REPEAT", "5"))
GOAL, DENSE_GOAL = 0.5, 1.2
START = 1704067200
TABLE = f"""CREATE TABLE iot AS SELECT
    make_timestamp({START}000000 + i // 200 * 60000000 + (hash(i) % 2000)::INT * 1000) AS time,
    'd' || (i % 200) AS device,
    round(20 + 5 * sin(i / 45000 + i % 200) + (hash(i, 1) % 100) / 100, 2) AS temp,
    (hash(i, 2) % 1000) / 10 AS hum, (hash(i, 3) % 5000)::BIGINT AS rssi,
    ['idle', 'running', 'charging', 'fault'][1 + (hash(i // 6000, i % 200) % 4)::INT] AS state,
    ['debug', 'info', 'warning', 'error'][1 + (hash(i, 5) % 4)::INT] AS level
    FROM range({READINGS}) t(i)"""
LINES = """SELECT format('iot,device={} temp={},hum={},rssi={}i,state="{}",level="{}" {}',
    device, temp, hum, rssi, state, level, epoch_ns(time)) FROM iot"""
BY = f"FROM iot WHERE time >= {START}s AND time < {START + READINGS // 200 * 60}s GROUP BY time"


def means_by(interval, unit):
    sql = f"SELECT avg(temp) FROM iot GROUP BY date_trunc('{unit}', time) ORDER BY min(time)"
    return f"SELECT mean(temp) {BY}({interval})", sql


def matches(field):
    count = f"SELECT count({field}) FROM iot WHERE "
    return f"{count}{field} =~ /fau|err/", f"{count}regexp_matches({field}, 'fau|err')"


# InfluxQL, and SQL if that differs. The last columns of their answers are compared.
QUERIES = {
    "= on runs of words": ("SELECT count(state) FROM iot WHERE state = 'fault'",),
    "= on random words": ("SELECT count(level) FROM iot WHERE level = 'error'",),
    "a pattern on runs of words": matches("state"),
    "a pattern on random words": matches("level"),
    "distinct words": ("SELECT distinct(state) FROM iot",),
    "count(distinct) of integers": ("SELECT count(distinct(rssi)) FROM iot",),
    "three percentiles by hour": (
        f"SELECT percentile(temp, 99), percentile(temp, 90), percentile(temp, 50) {BY}(1h)",
        "SELECT quantile_disc(temp, [0.99, 0.9, 0.5])[3] FROM iot "
        "GROUP BY date_trunc('hour', time) ORDER BY min(time)",
    ),
    "ORDER BY an expression": ("SELECT temp * hum AS x FROM iot ORDER BY x DESC LIMIT 10",),
    "ORDER BY a string": ("SELECT temp, state FROM iot ORDER BY state DESC LIMIT 10",),
    "a mean with a condition": ("SELECT mean(temp) FROM iot WHERE hum > 50",),
    "means by minute": means_by("1m", "minute"),
    "means by day": means_by("1d", "day"),
}


def last_column(text):
    cells = [row[-1] for row in csv.reader(text.splitlines()[1:])]
    return sorted(cell if cell.isalpha() else float(cell) for cell in cells)


def agree(ours, theirs):
    def same(x, y):
        return x == y or (isinstance(x, float) and math.isclose(x, y))

    return len(ours) == len(theirs) > 0 and all(map(same, ours, theirs))


def in_shell(duck, sql):
    script = ".timer on\n" + f"{sql};\n" * REPEAT
    out = subprocess.run(duck, input=script, capture_output=True, text=True, check=True).stdout
    times = [float(u) + float(s) for u, s in re.findall(r"user ([\d.]+) sys ([\d.]+)", out)]
    return statistics.median(times), last_column(out.partition("Run Time")[0])


def load(programs, data, lines, dense):
    run([programs + "/tsm-ingest", "-q", "-d", data, "-b", "bench", "--dense", dense, lines])
    run([programs + "/tsm-compact", "-q", "-d", data, "--cold", "0"])
    return [programs + "/tsm-query", "-d", data, "-b", "bench"]


def main():
    start, results, wrong = time.monotonic(), Results(), []
    folder = fresh("sensors")
    duckdb = run(["bash", HERE + "/../find_tool.sh", "duckdb", "duckdb-cli"]).out.decode().strip()
    duck, lines = [duckdb, "-csv", f"{folder}/iot.duckdb"], f"{folder}/iot.lp"
    run([*duck, "-c", TABLE])
    run([*duck, "-list", "-noheader", "-c", LINES], out_path=lines)
    tools = {}
    for prefix, programs in ("", BUILD), ("beside, ", os.environ.get("BESIDE")):
        for name, dense in (("TSM", "none"), ("dense", "all")) if programs else ():
            tools[prefix + name] = load(programs, f"{folder}/{len(tools)}", lines, dense)
    version = run([duckdb, "--version"]).out.decode().split()[0]
    results.table(f"{READINGS:,} rows, CPU time", ["", *tools, "DuckDB " + version])
    for name, forms in QUERIES.items():
        theirs, answer = in_shell(duck, forms[-1])
        cpu = {}
        for tool, command in tools.items():
            costs = [run([*command, forms[0]]) for _ in range(REPEAT)]
            cpu[tool] = statistics.median(cost.cpu for cost in costs)
            wrong += [f"{name}, {tool}"] * (not agree(last_column(costs[0].out.decode()), answer))
        results.row(name, [seconds(x) for x in (*cpu.values(), theirs)])
        results.figures[name] = {**cpu, "duckdb": theirs}
        ratio = cpu["TSM"] / theirs
        results.goal(f"{name}: our time / DuckDB's ≤ {GOAL}", f"{ratio:.2f}", ratio <= GOAL)
    ratio = results.figures["means by day"]["dense"] / results.figures["means by day"]["TSM"]
    results.goal(f"means by day: dense / TSM ≤ {DENSE_GOAL}", f"{ratio:.2f}", ratio <= DENSE_GOAL)
    if not os.environ.get("KEEP"):
        shutil.rmtree(folder)
    return results.finish("sensors", wrong, time.monotonic() - start)


if __name__ == "__main__":
    sys.exit(main())
