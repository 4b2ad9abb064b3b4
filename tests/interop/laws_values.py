"""tests/interop/laws_values.py: the laws of laws.py that compute the expected values from the
points, by laws_model.py.
"""

import collections
import functools
from fractions import Fraction

import laws_generator as g
import laws_model as model
from harness import Failure
from laws_case import Row, close, column, valued

TYPES = {float: "float", int: "integer", bool: "boolean", str: "string"}


def through_subqueries(k, s, conditions):
    """Puts up to two subqueries that pass the points on below s, and spreads the conditions."""
    places = [[] for _ in range(k.choice([1, 1, 2, 3]))]
    for condition in conditions:
        k.choice(places).append(condition.text)
    source = "m"
    for where in places[1:]:
        source = (f"(SELECT {k.choice(['*', 'v, n, big, up, s'])} FROM {source}"
                  + " WHERE " * bool(where) + " AND ".join(where) + k.choice([")", " GROUP BY *)"]))
    return s.but(sources=(source,), where=places[0])


def groups_of(k, s, term, conditions, source="m"):
    groups = collections.defaultdict(lambda: collections.defaultdict(list))
    for p in k.world.points[source]:
        if all(c(p) for c in conditions) and (x := term.of(p)) is not None:
            tags = tuple((tag, getattr(p, tag)) for tag in s.tags)
            groups[tags][p.h, p.r].append((p.t, x))
    return {tags: list(series.values()) for tags, series in groups.items()}


def ranges(k, stored, days):
    """A shown range whose ends have counterparts, and the stored range."""
    while True:
        times = k.range(stored.shown, days)
        if None not in (earlier := [stored.move(t, -1) for t in times]):
            return times, earlier


def moved(stored, rows):
    move = functools.cache(stored.move)
    return [r._replace(t=t) for r in rows if (t := move(r.t, 1))]


def modelled(k, name, fields, carry=False, form=None):
    """form: the one of g.FORMS that the statement must have."""
    def has(other):
        return other == form or k.uses(other, 0.3)

    field, plain = k.choice(fields), name in model.PLAIN
    term = k.term() if has("expression") else g.field_term(field)
    limit = name == "time_weighted_mean" and has("hold") and k.choice(list(g.HOLDS))
    function = (functools.partial(model.plain, name, carry=carry) if plain
                else functools.partial(model.held_at_most, g.HOLDS[limit]) if limit
                else getattr(model, name))
    s = g.Select((), (), tags=k.tags(), zone=k.choice(g.ZONES), fill="carry" * carry,
                 interval=k.choice(g.INTERVALS + [None] * 3 * (not carry)),
                 part=k.choice(list(g.PARTS)) * (not carry and k.chance(0.25)))
    s = k.shifted(s) if has("shift") else s
    if name == "count" and s.interval and not carry:
        s = s.but(fill="none")
    on_points = k.some(g.ON_TAGS, 0.3) + k.some(g.ON_FIELDS, 0.3)
    if name == "integral" and k.chance(0.8):
        on_points += [c for c in g.ONE_SERIES if c.text[0] not in s.tags]
    on_clocks = k.some(g.ON_CLOCKS, 0.4)
    stored = model.Stored(s)
    times, (start, end) = ranges(k, stored, (1, 10 if s.part == "hour" else 60))
    steps = (s.interval and name != "integral" and s.part != "hour" and field != "big"
             and k.chance(0.2))
    since = g.FIRST - 70 * g.DAY if steps else start
    passes = [c.holds for c in on_points]
    if plain and carry:
        passes.append(lambda p: all(c.holds(g.clock(p.t, s.zone)) for c in on_clocks))
    if name == "integral":
        passes.append(lambda p: start <= p.t < end)
    spans = model.spans_of(stored.select, on_clocks * (not (plain and carry)), since, end)
    wanted, groups = [], groups_of(k, s, term, passes)
    refused = name == "integral" and any(map(model.interleaved, groups.values()))
    for tags, group in groups.items() if not refused else ():
        rows = function(group, spans)
        if carry and name == "increase":
            rows = {key: rows[key] for key in model.plain(
                "count", group, model.spans_of(stored.select, [], since, end), carry=True)}
        wanted += [Row(tags, t, part, [float(value)])
                   for (t, part), value in (model.differences(rows) if steps else rows).items()
                   if not steps or t >= stored.select.interval.around(start, s.zone)[0]]
    wanted = moved(stored, wanted)

    argument = k.choice([field] * 6 + [g.all_fields(name)] * (not steps) + [f"/^{field}$/"])
    if term.text != field:
        argument = field = term.text
    call = f"{name}({argument}, {limit})" if limit else f"{name}({argument})"
    s = through_subqueries(k, s, on_points + on_clocks)
    s = s.but(columns=(("difference(%s)" if steps else "%s") % call, *k.some([k.call(s)], 0.3)),
              tail="ORDER BY time DESC" * (not steps and k.chance(0.2)))
    got = k.ask(s, times, k.store())
    if refused:
        raise Failure("the series alternate, but integral() is not refused")
    shown = "c0" if argument == field else f"c0_{field}"
    got = column(got, k.columns.index(shown)) if got and shown in k.columns else []
    if name in ("min", "max", "last", "integral") and not s.interval:  # their times differ if alone
        got = [r._replace(t=times[0]) for r in got]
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


def any_function(k, **how):
    name = k.choice([*model.PLAIN, *["increase", "time_weighted_mean", "integral"] * 2])
    modelled(k, name, ["v", "n"], name != "integral" and k.chance(0.4), **how)


def expression(k):
    """a function of an expression equals the model"""
    any_function(k, form="expression")


def hold(k):
    """time_weighted_mean() with a duration equals the model"""
    modelled(k, "time_weighted_mean", ["v", "n", "big", "up"], k.chance(0.2), form="hold")


def shift(k):
    """a function under shift() equals the model"""
    any_function(k, form="shift")


def moves(k):
    """shifts move points and short intervals in turn, also where an hour or a day is missing"""
    zone, short = k.choice(g.ZONES), k.choice([None, g.Interval("15m", 0, 0.25, 0)])
    shifts = k.choices([*g.SHIFTS, g.Shift("1y", 12, 0), g.Shift("-1y", -12, 0)], k=k.randint(1, 2))
    s = g.Select(("sum(n)" if short else "n",), ("ticks",), interval=short, shift=shifts[0])
    for outer in shifts[1:] + [None] * k.chance(0.3):
        s = g.Select(("c0",), (s,), shift=outer)

    def shown(t):
        return functools.reduce(lambda t, x: t and x.instant(t, zone, 1), shifts, t)

    month = g.INTERVALS[0].around(k.randrange(g.FIRST, g.END), zone)[1]
    edge = k.choice([month, *model.changes(zone)])
    about = sum(x.months * 730 + x.hours for x in shifts) * g.HOUR
    if k.chance(0.5) or not g.FIRST < edge - about < g.END:  # the edge is in the stored range
        edge = shown(edge) or edge + about
    start, end = (edge + sign * k.randrange(k.choice([6, 300])) * g.HOUR // 4 for sign in (-1, 1))
    near = range(start - about - 5 * g.DAY, end - about + 5 * g.DAY)
    k.equal([Row((), t, None, [p.n]) for p in k.world.points["ticks"]
             if p.t in near and (t := shown(p.t)) and start <= t < end],
            valued(k.ask(s.but(zone=zone), (start, end), k.store())))


def cells(series):
    """A row for each value. Its tags begin with the names of the measurement and the column."""
    return [Row((s["name"], field, *sorted(s.get("tags", {}).items())), t, None, [value])
            for s in series for t, *values in s["values"]
            for field, value in zip(s["columns"][1:], values, strict=True)]


def kept(name, kind, s):
    """The function that AS * applies to a field of this Python type, and the type of its result."""
    kind = float if kind is Fraction else kind
    takes = {str: ["count"], bool: ["count", "min", "max", "time_weighted_mean"]}
    name = name if name in takes.get(kind, [name]) else "last"
    if name not in model.PLAIN:
        return getattr(model, name), float
    return (functools.partial(model.plain, name, carry=s.fill == "carry"),
            {"count": int, "mean": float, "median": float}.get(name, kind))


def names(k):
    """AS * equals the model, and keeps the names and types of each measurement"""
    name = k.choice([*model.PLAIN, "mean", "increase", "time_weighted_mean"])
    fields = k.sample(["v", "n", "up", "s"], 3) if name == "sum" or k.chance(0.3) else g.FIELDS
    argument = "*" if fields == g.FIELDS else "/^(%s)$/" % "|".join(fields)
    on_tags = k.some(g.ON_TAGS, 0.3)
    s = g.Select((f"{name}({argument})",), k.choice([("m", "odd")] * 3 + [("m",), ("odd",)]),
                 keeps_names=True, where=[c.text for c in on_tags], tags=k.tags(),
                 interval=k.choice(g.INTERVALS), zone=k.choice(g.ZONES),
                 fill="carry" if name in model.PLAIN and k.chance(0.3) else "none")
    s = k.shifted(s) if k.uses("shift", 0.2) else s
    times, earlier = ranges(k, stored := model.Stored(s), (1, 20))
    spans, wanted, types = model.spans_of(stored.select, [], *earlier), [], {}
    for source in s.sources:
        for field in fields:
            term = g.field_term(field)
            for tags, group in groups_of(k, s, term, [c.holds for c in on_tags], source).items():
                function, kind = kept(name, type(group[0][0][1]), s)
                for (t, _), value in function(group, spans).items():
                    wanted.append(Row((source, field, *tags), t, None, [kind(value)]))
                    types[source, field] = TYPES[kind]
    wanted = moved(stored, wanted)
    k.alike(wanted, cells(k.series(s.between(*times), k.store())))
    if k.chance(0.2):
        policy = f"p{k.getrandbits(64)}"
        k.series(f"CREATE RETENTION POLICY {policy} ON target DURATION INF REPLICATION 1 "
                 "SHARD DURATION 1000d")
        k.series(s.but(into=f"target.{policy}.:MEASUREMENT").between(*times))
        k.alike(wanted, [cell for source in s.sources for cell in cells(
            k.series(f"SELECT * FROM target.{policy}.{source} GROUP BY *"))])
        types = {(*r.tags[:2], types[r.tags[:2]]) for r in wanted}
        found = {(keys["name"], *key) for keys in k.series(
            f"SHOW FIELD KEYS ON target FROM {policy}././") for key in keys["values"]}
        if found != types:
            raise Failure(f"wanted the fields {types - found}, got {found - types}")


LAWS = increase, held, integral, carry
OF_FORMS = expression, hold, shift, moves, names
