"""Compares a site with the model: an export of each directory, and a few queries."""

import json
import shutil
from collections import Counter

from model import compare, expect, parse, split_series


def export(machine, directory):
    shutil.rmtree(directory / "cache", ignore_errors=True)  # it would hide a lost object
    return parse(machine.run("tsm-inspect", "export", "--header", directory).out)


def identity(name, tags):
    return name, tuple(sorted((key, value) for key, value in tags.items() if value))


def cells(answer):
    return {
        (identity(series["name"], series["tags"]), column, row[0]): value
        for series in answer
        for row in series["values"]
        for column, value in zip(series["columns"][1:], row[1:], strict=True)
        if value is not None
    }


def check_queries(query, model, db, rp):
    """Rows need the blocks of evicted files. Aggregates come from their tails."""
    rows, counts, sums = {}, Counter(), Counter()
    for key, text in model.points.items():
        if key[:2] == (db, rp) and key.field in ("f", "i", "b"):
            series, value = identity(*split_series(key.series)), json.loads(text.rstrip("i"))
            rows[series, key.field, key.time] = value
            if key.field == "i":
                counts[series, "count", 0] += 1
                sums[series, "sum", 0] += value
    source = f'FROM "{db}"."{rp}"./.*/ GROUP BY *'
    raw, aggregates, databases = query(
        f"SELECT f::float, i, b {source}; SELECT count(i), sum(i) {source}; SHOW DATABASES", db
    )
    compare("SELECT", cells(raw), rows)
    compare("an aggregate", cells(aggregates), {**counts, **sums})
    for series in raw:
        times = [row[0] for row in series["values"]]
        expect(times == sorted(set(times)), "rows are out of order", times)
    names = {row[0] for row in databases[0]["values"]}
    expect(names == {db for db, _ in model.policies}, "SHOW DATABASES differs", names)


def check_site(world, rng, directories):
    world.site.settle()
    if world.model.policies:
        check_queries(world.site.query, world.model, *rng.choice(sorted(world.model.policies)))
    for directory in directories:
        compare("the export", export(world.machine, directory), world.model.points)
