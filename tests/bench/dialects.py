#!/usr/bin/env python3
"""tests/bench/dialects.py [TABLES]: how many drawn CSV files load rightly without options, beside
DuckDB's read_csv(); and the CPU time for clean files, beside the last release. Only printed."""

import json
import os
import random
import resource
import shutil
import subprocess
import sys
import tempfile

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, HERE + "/../interop")
sys.dont_write_bytecode = True

import tables  # noqa: E402
from harness import BUILD  # noqa: E402

TABLES = int(sys.argv[1]) if len(sys.argv) > 1 else 1000
ROWS = 2_000_000
SHAPES = {
    "seconds, a tag, two floats": (
        "time,host,a,b",
        lambda i: f"{1600000000 + i // 100},h{i % 100},{i % 977 / 8},{i % 101 / 10}",
        ["--tags", "host", "--precision", "s"],
    ),
    "RFC 3339, a string, four floats": (
        "time,s,a,b,c,d",
        lambda i: (
            f"2024-03-{i // 86400 + 1:02}T{i // 3600 % 24:02}:{i // 60 % 60:02}:{i % 60:02}Z,"
            f'"a, {i % 7}",{i / 7},{i % 977 / 8},{i % 101},{i % 13 / 10}'
        ),
        [],
    ),
}


def duckdb_reads(duckdb, path, table, d):
    """Its reader need not join a date and a clock, nor take numbers for times."""
    query = f"SET TimeZone = 'UTC'; FROM (DESCRIBE FROM '{path}'); FROM '{path}'"
    done = subprocess.run([duckdb, "-json", "-c", query], capture_output=True, check=False)
    if done.returncode:
        return False
    text = done.stdout.decode(errors="replace")
    columns, end = json.JSONDecoder().raw_decode(text)
    text = text[end:].replace(":nan", ":null").replace(":NaN", ":null").strip()
    rows = [] if text in ("", "[{]") else json.loads(text)  # the second: how it prints no rows
    types = {c["column_name"]: c["column_type"] for c in columns}
    form = tables.TIMES[d["time"]]
    name = "Date" if isinstance(form, tuple) else d["name"]
    numeric = isinstance(form, int) or d["time"] == "compact"
    if len(rows) != len(table.rows) or types.get(name, "VARCHAR") == "VARCHAR":
        return False
    for row, (time, values) in zip(rows, table.rows, strict=True):
        wanted = time.strftime("%Y-%m-%d" if isinstance(form, tuple) else "%Y-%m-%d %H:%M:%S")
        got = [row.get(n, "missing") for n in table.names]
        got = [{"true": True, "false": False, "nan": None}.get(v, v) for v in got]
        if got != values or not (numeric or str(row[name]).startswith(wanted)):
            return False
    return True


def shares(work):
    find = ["bash", HERE + "/../find_tool.sh", "duckdb", "duckdb-cli"]
    duckdb = subprocess.run(find, capture_output=True, text=True, check=False).stdout.strip()
    path, ours, theirs = work + "/table.csv", 0, 0
    for seed in range(1, TABLES + 1):
        rng = random.Random(seed)
        table, d = tables.draw_table(rng), tables.draw_dialect(rng)
        with open(path, "wb") as f:
            f.write(tables.write(table, d))
        status, _, points = tables.load(work + "/data", path)
        ours += status == 0 and points == table.points()
        theirs += bool(duckdb) and duckdb_reads(duckdb, path, table, d)
    print(f"of {TABLES} tables: tsm-ingest {ours}, DuckDB {theirs if duckdb else 'is missing'}")


def cpu_seconds(programs, work, options):
    def used():
        return sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])

    shutil.rmtree(work + "/data", ignore_errors=True)
    before = used()
    command = [programs + "/tsm-ingest", "-d", work + "/data", "-b", "db", "-f", "csv"]
    subprocess.run([*command, "--measurement", "m", *options, work + "/a.csv"], check=True)
    return used() - before


def speeds(work):
    for name, (header, row, options) in SHAPES.items():
        with open(work + "/a.csv", "w") as f:
            f.write(header + "\n")
            f.writelines(row(i) + "\n" for i in range(ROWS))
        both = (BUILD, BUILD + "/torture/last")
        runs = [[cpu_seconds(p, work, options) for p in both] for _ in range(7)]
        now, last = (sorted(times)[3] for times in zip(*runs, strict=True))
        print(f"{ROWS} rows of {name}: {now:.2f} CPU s, the last release {last:.2f}")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as folder:
        shares(folder)
        speeds(folder)
