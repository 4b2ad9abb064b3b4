#!/usr/bin/python3
"""tests/interop/laws.py: the rules of strict statements (docs/extensions.md), as properties of
random statements up to three deep. Most laws compare two answers that must agree. The meter
functions and fill(carry) are compared with laws_model.py.

    laws.py [--only LAW]... [--without REGEX] [--points FILE] [CASES [SEED]]

Prints TAP, one result for each law. A law also fails if too few of its cases compare any values.
--without skips statements, such as those that an older release lacks. --points saves the data.
"""

import argparse
import collections
import contextlib
import itertools
import json
import math
import os
import re
import sys
import tempfile
from fractions import Fraction

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
sys.dont_write_bytecode = True

import cluster  # noqa: E402
import laws_generator as g  # noqa: E402
import laws_model as model  # noqa: E402
from harness import Failure, must, report  # noqa: E402
from raftd import Raftd  # noqa: E402

CREATE = "CREATE DATABASE d WITH SHARD DURATION %dd"
# The documented limits that a random statement can meet.
REFUSALS = re.compile(b"needs one row after the other|needs one condition on date_part|"
                      b"each side of a join reads one measurement")
SHOWN = 3  # failures of a law
Row = collections.namedtuple("Row", "tags t part values")


class Skipped(Exception):
    pass


def close(a, b):
    return a == b or (None not in (a, b) and not isinstance(a, str)
                      and math.isclose(a, b, rel_tol=1e-11, abs_tol=1e-7))


def ordered(rows):
    return sorted(rows, key=lambda r: (r[:3], [(v is None, v or 0) for v in r.values]))


def valued(rows):
    return [r for r in rows if r.values.count(None) < len(r.values)]


def by_series(rows):
    return [list(same) for _, same in itertools.groupby(rows, lambda r: r.tags)]


class Case(g.Draw):
    def __init__(self, seed, world):
        super().__init__(seed)
        self.world, self.asked, self.compared = world, [], 0

    def rows(self, text, store="files"):
        if self.world.without and re.search(self.world.without, text):
            raise Skipped
        self.asked.append(text if store == "files" else f"{store}: {text}")
        status, body = self.world.stores[store].query(text, "d", epoch="s", method="POST")
        if status == 200 and REFUSALS.search(body[:200]):
            raise Skipped
        if status != 200 or b'"error"' in body:
            raise Failure(body.decode(errors="replace").strip())
        rows = []
        for s in json.loads(body)["results"][0].get("series", []):
            self.columns, tags = s["columns"][1:], tuple(sorted(s.get("tags", {}).items()))
            rows += [Row(tags, t, values.pop() if self.columns[-1] in g.PARTS else None, values)
                     for t, *values in s["values"]]
        return rows

    def ask(self, s, times, store="files"):
        return self.rows(s.between(*times), store)

    def equal(self, wanted, got):
        for a, b in itertools.zip_longest(wanted, got):
            if a != b and not (a and b and a[:3] == b[:3] and len(a.values) == len(b.values)
                               and all(map(close, a.values, b.values))):
                raise Failure("wanted %s of %d rows, got %s of %d" % (
                    a and (a.tags, g.stamp(a.t), *a[2:]), len(wanted),
                    b and (b.tags, g.stamp(b.t), *b[2:]), len(got)))
        self.compared += len(valued(wanted))

    def shuffled(self, wanted, got):
        self.equal(*((wanted, got) if wanted == got else (ordered(wanted), ordered(got))))

    def alike(self, wanted, got):
        """Apart from the order, and from rows without values."""
        self.shuffled(valued(wanted), valued(got))


def zone(k):
    """a statement has one zone, unless a subquery names its own"""
    s = k.statement(least=2)
    rows = k.ask(s, times := k.range(s))
    k.equal(rows, k.ask(s.everywhere(lambda x: x.but(zone=x.zone or s.zone)), times))
    if not s.part and s.interval and s.fill:
        outer = g.Select((), (s,), tags=s.tags, zone=k.choice(g.ZONES))
        inside = k.ask(outer.but(columns=outer.fields()), times)
        k.alike(*([r for r in side if r.t >= times[0]] for side in (rows, inside)))


def before(k):
    """no row from before the range is shown or counted"""
    s = k.statement().but(part="")
    start, end = times = k.range(s)
    first = min([start] + [grain.around(start, s.zone)[0] for grain in s.grains()])
    outer = g.Select(("c0",), (s,), zone=s.zone)
    for rows in k.ask(s, times), k.ask(outer, times):
        k.equal([r for r in rows if first <= r.t < end], rows)
    counted = sum(r.values[0] for r in k.ask(outer.but(columns=("count(c0)",)), times))
    if counted != len(valued(rows)):
        raise Failure(f"{len(valued(rows))} rows are shown, but {counted} are counted")


def whole(k):
    """a whole interval does not depend on the start and end of the range"""
    k.steady = True
    s = k.statement()
    everything = k.ask(s, (k.choice([None, g.FIRST - 150 * g.DAY]), g.END + 200 * g.DAY))
    for start, end in k.range(s), k.range(s, (1, 40)):
        low = max([start] + [grain.around(start - 1, s.zone)[1] for grain in s.grains()])
        high = min([end] + [grain.around(end, s.zone)[0] for grain in s.grains()])
        k.alike(*([r for r in rows if low <= r.t < high]
                  for rows in (everything, k.ask(s, (start, end)))))


def into(k):
    """INTO stores interval by interval what one query gives"""
    k.steady = True
    s = k.statement("intervals")
    cuts, name = [k.range(s)[0]], f"target..t{k.getrandbits(64)}"
    for _ in range(4):
        cuts.append(s.interval.around(cuts[-1], s.zone)[1])
    wanted = k.ask(s, (cuts[1], cuts[-1]))
    for times in itertools.pairwise(cuts[1:]):
        k.ask(s.but(into=name), times)
    fields = ", ".join(g.Select((), (s,)).fields())
    k.alike(wanted, k.rows(f"SELECT {fields} FROM {name} GROUP BY *"))


def limits(k):
    """LIMIT, OFFSET, SLIMIT and SOFFSET only choose rows"""
    s = k.statement().but(tail="ORDER BY time DESC" * k.chance(0.2))
    series = by_series(k.ask(s, times := k.range(s)))
    n, skip = k.choice([1, 2, 5]), k.choice([0, 0, 1, 3])
    k.equal([r for rows in series for r in rows[skip:skip + n]],
            k.ask(s.but(tail=f"{s.tail} LIMIT {n} OFFSET {skip}"), times))
    k.equal([r for rows in series[skip:skip + n] for r in rows],
            k.ask(s.but(tail=f"{s.tail} SLIMIT {n} SOFFSET {skip}"), times))


def storage(k):
    """no value depends on how the points are stored"""
    k.ties = False
    s = k.statement().but(tail="ORDER BY time DESC" * k.chance(0.1))
    rows = k.ask(s, times := k.range(s))
    for store in list(k.world.stores)[1:]:
        k.shuffled(rows, k.ask(s, times, store))
        k.asked.pop()


def column(rows, i):
    return valued(r._replace(values=[r.values[i]]) for r in rows)


def fills(k):
    """a fill changes no interval that has points"""
    s = k.statement("intervals")
    s = s.but(columns=[k.call(s.but(interval=None)) for _ in s.columns])
    bare = k.ask(s.but(fill="none"), times := k.range(s))
    for fill in "carry", k.choice(["null", *g.OLD_FILLS]):
        filled = k.ask(s.but(fill=fill), times)
        for i in range(len(s.columns)):
            keys = {r[:3] for r in column(bare, i)}
            k.equal(column(bare, i), [r for r in column(filled, i) if r[:3] in keys])


def neighbours(k):
    """a function does not depend on those beside it"""
    k.steady = True
    s = k.statement("intervals").but(fill=k.choice(["none", "carry"]))
    if k.chance(0.4):  # they look back, but not equally far
        calls = [k.choice(g.AGGREGATES), "percentile(%s, 30)"]
        s = s.but(columns=[k.transform(call % k.choice(s.fields())) for call in calls])
    rows = k.ask(s.but(columns=(k.call(s), *s.columns)), times := k.range(s))
    k.alike(k.ask(s.but(columns=s.columns[:1]), times), column(rows, 1))


def nested(k):
    """an outer query gets the values that its subquery shows"""
    s = k.statement("intervals")
    s = s.but(fill=s.fill or "none")
    outer, times = g.Select((), (s,), tags=s.tags, zone=s.zone), k.range(s)
    k.alike(k.ask(s, times), k.ask(outer.but(columns=outer.fields()), times))


def joined(k, kinds):
    tags, interval = k.tags(), k.choice(g.INTERVALS)
    sides = [k.select(k.choice([1, 1, 2]), tags, kind, interval) for kind in kinds]
    return g.Select(("a.c0", "b.c0"), sides, k.choice(g.JOINS), tags=tags,
                    zone=k.choice(g.ZONES))


def conditions(k):
    """a condition behind a join takes effect, or is refused"""
    k.steady = True
    s, on_tags, on_clock = joined(k, ["intervals"] * 2), k.choice(g.ON_TAGS), k.choice(g.ON_CLOCKS)
    inside = s.everywhere(lambda x: x if x.subqueries() else x.but(where=(*x.where, on_tags.text)))
    rows = k.ask(inside, times := k.range(s))
    k.equal(rows, k.ask(s.but(where=(on_tags.text,)), times))
    k.equal([r for r in rows if (r.values[1] or 0) > 0.3 and on_clock.holds(g.clock(r.t, s.zone))],
            k.ask(s.but(where=("b.c0 > 0.3", on_tags.text, on_clock.text)), times))
    never = k.choice(["v > 1000", "a.v > 1000", "nothing = 'x'", "b.h = 'z'", "s = 'z'"])
    try:
        rows = k.ask(s.but(where=(never,)), times)
    except Failure:
        return
    k.equal([], rows)


def totals(k):
    """sides with one row for each group pair by their tags"""
    s = joined(k, ["total"] * 2)
    times = k.range(s)
    a, b = ({r.tags: r.values[0] for r in k.ask(side.but(zone=s.zone), times)}
            for side in s.sources)
    groups = {"INNER": a.keys() & b, "LEFT": a, "FULL": a | b}[s.join]
    k.alike([Row(tags, times[0], None, [a.get(tags), b.get(tags)]) for tags in groups],
            k.ask(s, times))


def clauses(k):
    """HAVING and ORDER BY change no value"""
    s = k.statement()
    rows = k.ask(s, times := k.range(s))
    k.equal([r for r in rows if (r.values[0] or 0) > 0.3],
            k.ask(s.but(tail="HAVING c0 > 0.3"), times))
    k.shuffled(rows, k.ask(s.but(tail="ORDER BY c0 DESC, time DESC"), times))
    if s.fill:  # a function that is not shown may add groups
        groups, more = {(r.tags, r.part) for r in rows}, s.but(tail=f"ORDER BY {k.call(s)}")
        k.alike(rows, [r for r in k.ask(more, times) if (r.tags, r.part) in groups])


def descending(k):
    """ORDER BY time DESC reverses the rows"""
    k.forward = k.ties = False
    s = k.statement()
    rows = k.ask(s, times := k.range(s))
    back = k.ask(s.but(tail="ORDER BY time DESC"), times)
    k.shuffled(rows, back[::-1])
    k.equal(sorted(back, key=lambda r: r[:2], reverse=True), back)


def through_subqueries(k, s, conditions):
    """Puts up to two subqueries that pass the points on below s, and spreads the conditions."""
    places = [[] for _ in range(k.choice([1, 1, 2, 3]))]
    for condition in conditions:
        k.choice(places).append(condition.text)
    source = "m"
    for where in places[1:]:
        source = (f"(SELECT {k.choice(['*', 'v, n, big, up'])} FROM {source}"
                  + " WHERE " * bool(where) + " AND ".join(where) + k.choice([")", " GROUP BY *)"]))
    return s.but(sources=(source,), where=places[0])


def groups_of(k, s, field, conditions):
    groups = collections.defaultdict(lambda: collections.defaultdict(list))
    for p in k.world.points:
        if p.name == "m" and (x := getattr(p, field)) is not None and all(c(p) for c in conditions):
            tags = tuple((tag, getattr(p, tag)) for tag in s.tags)
            groups[tags][p.h, p.r].append((p.t, Fraction(x) if field == "v" else int(x)))
    return {tags: list(series.values()) for tags, series in groups.items()}


def modelled(k, name, fields, carry=False):
    field, plain = k.choice(fields), name in model.PLAIN
    s = g.Select((), (), tags=k.tags(), zone=k.choice(g.ZONES), fill="carry" * carry,
                 interval=k.choice(g.INTERVALS + [None] * 3 * (not carry)),
                 part=k.choice(list(g.PARTS)) * (not carry and k.chance(0.25)))
    on_points = k.some(g.ON_TAGS, 0.3) + k.some(g.ON_FIELDS, 0.3)
    on_clocks = k.some(g.ON_CLOCKS, 0.4)
    start, end = k.range(s, (1, 10 if s.part == "hour" else 60))
    steps = (s.interval and name != "integral" and s.part != "hour" and field != "big"
             and k.chance(0.2))
    since = g.FIRST - 70 * g.DAY if steps else start
    passes = [c.holds for c in on_points]
    if plain:
        passes.append(lambda p: all(c.holds(g.clock(p.t, s.zone)) for c in on_clocks))
    if name == "integral":
        passes.append(lambda p: start <= p.t < end)
    spans, wanted = model.spans_of(s, on_clocks * (not plain), since, end), []
    for tags, group in groups_of(k, s, field, passes).items():
        rows = model.carried(name, group, spans) if plain else getattr(model, name)(group, spans)
        if carry and name == "increase":
            rows = {key: rows[key]
                    for key in model.carried("count", group, model.spans_of(s, [], since, end))}
        wanted += [Row(tags, t, part, [float(value)])
                   for (t, part), value in (model.differences(rows) if steps else rows).items()
                   if not steps or t >= s.interval.around(start, s.zone)[0]]

    argument = k.choice([field] * 6 + ["*"] * (not steps) + [f"/^{field}$/"])
    s = through_subqueries(k, s, on_points + on_clocks)
    s = s.but(columns=(("difference(%s)" if steps else "%s") % f"{name}({argument})",
                       *k.some([k.call(s)], 0.3)),
              tail="ORDER BY time DESC" * (not steps and k.chance(0.2)))
    got = k.ask(s, (start, end), k.choice(list(k.world.stores)))
    shown = "c0" if argument == field else f"c0_{field}"
    got = column(got, k.columns.index(shown)) if got and shown in k.columns else []
    k.alike(*([r for r in rows if name != "integral" or not close(r.values[0], 0)]
              for rows in (wanted, got)))


def increase(k):
    """increase() equals the model"""
    modelled(k, "increase", ["n", "n", "big", "v"], k.chance(0.3))


def held(k):
    """time_weighted_mean() equals the model"""
    modelled(k, "time_weighted_mean", ["v", "n", "big", "up"], k.chance(0.2))


def integral(k):
    """integral() equals the model, and counts no time that a condition leaves out"""
    modelled(k, "integral", ["v", "n"])


def carry(k):
    """fill(carry) equals the model, and continues the last point"""
    modelled(k, k.choice(list(model.PLAIN)), ["v", "n"], True)


LAWS = {law.__name__: law for law in (
    zone, before, whole, into, limits, storage, fills, neighbours, nested, conditions, totals,
    clauses, descending, increase, held, integral, carry)}


def start_stores(stack, points):
    """The same points, stored in four ways."""
    work = stack.enter_context(tempfile.TemporaryDirectory())

    def load(where, days, rows, *options):
        must("tsm-query", *where, CREATE % days)
        must("tsm-ingest", "-q", *where, "-b", "d", *options, stdin=g.lines(rows).encode())

    def url(name):
        return "-H", f"http://127.0.0.1:{stores[name].port}"

    load(("-d", work + "/files"), 45, points)
    load(("-d", work + "/dense"), 7, points[::2], "--dense", "all")
    stores = {name: stack.enter_context(server) for name, server in {
        "files": Raftd(work + "/files", "--jobs", "1"),
        "memory": Raftd(work + "/memory", "--query-memory", "4M"),
        "dense": Raftd(work + "/dense", "--jobs", "3"),
        "split": cluster.Proxy(work + "/split")}.items()}
    stores["files"].execute("CREATE DATABASE target WITH SHARD DURATION 1000d")
    stores["split"].execute(CREATE % 100)
    stores["split"].cluster("place", "d.m", "--by", "h")
    load(url("memory"), 1000, points[::-1])
    load(url("dense"), 7, points[1::2] + points[::10])
    load(url("split"), 100, points)
    for group in stores["split"].groups:
        if b"values" not in group.query("SELECT count(v) FROM m", "d")[1]:
            raise Failure("a group has no part of the measurement")
    return stores


def check(world, name):
    failures, telling = [], 0
    for i in range(world.cases):
        case = Case(f"{world.seed} {name} {i}", world)
        try:
            LAWS[name](case)
            telling += case.compared > 0
        except Skipped:
            pass
        except Failure as e:
            failures.append([*dict.fromkeys(case.asked[:1] + case.asked[-1:]), f"  {e}"])
        except OSError as e:
            raise Failure(f"no answer to {case.asked[-1]}") from e
    found = [line for lines in sorted(failures, key=lambda f: len(f[0]))[:SHOWN] for line in lines]
    found += [f"{len(failures)} cases fail"] * bool(failures)
    found += ["too few cases compare values"] * (telling * 2 < world.cases and not world.without)
    return f"{name}: {LAWS[name].__doc__} ({telling} of {world.cases} cases have values)", found


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--only", choices=LAWS, action="append")
    parser.add_argument("--without")
    parser.add_argument("--points", type=argparse.FileType("w"), dest="file")
    parser.add_argument("cases", type=int, nargs="?", default=80)
    parser.add_argument("seed", type=int, nargs="?", default=1)
    world = parser.parse_args()
    world.points = list(g.points(world.seed))
    if world.file:
        print(g.lines(world.points), end="", file=world.file, flush=True)
    with contextlib.ExitStack() as stack:
        world.stores = start_stores(stack, world.points)
        return report([check(world, name) for name in world.only or LAWS])


if __name__ == "__main__":
    sys.exit(main())
