"""tests/interop/known.py: the deliberate differences from influxd 1.6.7, by their names in
docs/compatibility.md.

A rule derives the right result from influxd's answers to other queries. It never sees our answer,
which must equal the derived one in all values, times, tags and in their order. Where no rule
applies, known.txt names the query and its one right answer.
"""

import collections
import copy
import datetime
import hashlib
import itertools
import json
import math
import os
import re
import urllib.parse
import zoneinfo

import msgpack
from generator import SELECTORS, TAG_VALUES, TRANSFORMS, escape, literal, name, quote, time_of
from harness import Failure, same
from influxd import Influxd
from statement import UNITS, Select, items, masked, nanoseconds

EQUAL = "equal"
ORDER_FREE = {"count", "sum", "mean", "median", "spread", "stddev"}
CHANGING_ZONES = {"America/New_York", "Europe/Berlin", "Australia/Lord_Howe"}
FIELD = re.compile(r'(?<!\\)([ ,]\w)=("(\\.|[^"])*"|[^, ]+)')
NEGATIVE_ZERO = re.compile(rb"(?<=,)-0(?=[,\]])")
ROUNDED_ZERO = re.compile(rb"(?<=,)-?\d(\.\d+)?e-1[5-9](?=[,\]])")
with open(os.path.join(os.path.dirname(__file__), "known.txt"), encoding="utf-8") as listed:
    NAMED = {(line[13:-1], line[:12]) for line in listed if line[0] not in "#\n"}


def digest(body):
    return hashlib.sha256(body).hexdigest()[:12]


class Number(float):
    """A float that keeps its spelling."""

    def __init__(self, text):
        self.text = text


def load(body):
    return json.loads(body, parse_float=Number,
                      parse_int=lambda text: Number(text) if text == "-0" else int(text))


def spelled(value):
    if isinstance(value, dict):
        return "{%s}" % ",".join(spelled(k) + ":" + spelled(v) for k, v in value.items())
    if isinstance(value, list):
        return "[%s]" % ",".join(map(spelled, value))
    if isinstance(value, str):
        text = json.dumps(value, ensure_ascii=False)
        return re.sub("[<>&]", lambda m: "\\u%04x" % ord(m[0]), text)
    return value.text if isinstance(value, Number) else json.dumps(value)


def dump(answer):
    """The inverse of load(), byte for byte."""
    return spelled(answer).encode() + b"\n"


def equal(a, b):
    """harness.same() for parsed answers."""
    if isinstance(a, dict) and isinstance(b, dict):
        return a.keys() == b.keys() and all(equal(a[k], b[k]) for k in a)
    if isinstance(a, list) and isinstance(b, list):
        return len(a) == len(b) and all(map(equal, a, b))
    if {type(a), type(b)} in ({float}, {float, int}):
        return math.isclose(a, b, rel_tol=1e-12)
    return type(a) is type(b) and a == b


def zero_signs(result):
    """What equal() overlooks: whether each zero of a result is 0 or -0."""
    return [math.copysign(1, value) for series in result.get("series", [])
            for row in series.get("values", []) for value in row if value == 0]


def apply(server, step, slot=2**63):
    """influxd 1.6.7 drops or misplaces points of a batch for overlapping shards. So a request only
    has the points of one slot of time, in which no shard begins or ends."""
    if step[0] == "run":
        server.execute(step[1], "d")
        return
    batches = collections.defaultdict(list)
    for line in step[2]:
        batches[time_of(line) // slot].append(line)
    for lines in batches.values():
        status, body = server.write("d", "\n".join(lines) + "\n", rp=step[1])
        if status != 204:
            raise Failure("influxd refuses points: %d %r" % (status, body))


class Reference:
    """An influxd with the database d. split: ours has each measurement in several groups."""

    def __init__(self, server, world=None, split=False):
        self.server, self.world, self.split = server, world, split
        self.steps, self.twins = [], {}

    def __enter__(self):
        return self

    def __exit__(self, *exc):
        for twin in self.twins.values():
            twin.kill()

    def take(self, step):
        apply(self.server, step, self.world.slot)
        self.steps.append(step)

    def twin(self, flat):
        """Another influxd, which never had the deleted points. Its index is tsi1, which knows the
        series of each shard. flat: instead, a policy is one shard, and all fields are floats."""
        if flat not in self.twins:
            twin = self.twins[flat] = Influxd("%s-%d" % (self.server.directory, flat), processors=1,
                                              data="" if flat else 'index-version = "tsi1"').start()
            for step, kept in zip(self.steps, self.world.survivors(self.steps), strict=True):
                if step[0] == "run":
                    if step[1] not in self.world.deletes:
                        apply(twin, step)
                elif flat:
                    twin.execute("ALTER RETENTION POLICY %s ON d SHARD DURATION 5000w"
                                 % (step[1] or "autogen"))
                    apply(twin, (*step[:2], [FIELD.sub(r"\1=1", p) for p in kept]))
                else:  # a deleted point has made a shard, and that decides where later points go
                    gone = ["gone v=1 %d" % time_of(p) for p in sorted({*step[2]} - {*kept})]
                    apply(twin, (*step[:2], [*kept, *gone]), self.world.slot)
            twin.execute("DROP MEASUREMENT gone", "d")
        return self.twins[flat]


def ask(server, text):
    """The result of one statement, with times in ns. MessagePack keeps types and infinities."""
    form = urllib.parse.urlencode({"q": str(text), "db": "d", "epoch": "ns"})
    server.connection.request("POST", "/query?" + form, None, {"Accept": "application/x-msgpack"})
    answer = msgpack.unpackb(server.connection.getresponse().read())
    result = (answer.get("results") or [answer])[0]
    return {"error": result["error"]} if "error" in result else result_of(result.get("series"))


def result_of(series):
    return {"series": series} if series else {}


def time_text(ns, zone):
    time = datetime.datetime.fromtimestamp(ns // 10**9, zoneinfo.ZoneInfo(zone)).isoformat()
    fraction = (".%09d" % (ns % 10**9)).rstrip("0").rstrip(".")
    return time[:19] + fraction + time[19:25].replace("+00:00", "Z")


def finite(value):
    return None if isinstance(value, float) and not math.isfinite(value) else value


def shown(result, text, epoch):
    """A result of ask() as it would be in JSON."""
    zone = text.startswith("SELECT") and Select(text).zone[2:-2] or "UTC"
    result = copy.deepcopy(result)
    for series in result.get("series", []):
        for row in series["values"]:
            row[:] = map(finite, row)
            if series["columns"][0] == "time":
                row[0] = (abs(row[0]) // UNITS[epoch] * (-1 if row[0] < 0 else 1) if epoch
                          else time_text(row[0], zone))
        if not series["values"]:
            del series["values"]
    return result


def key_of(series):
    return series.get("name"), tuple(sorted(series.get("tags", {}).items()))


def arranged(parts, select):
    """Parts of series as a result: joined, in order, and cut by LIMIT and OFFSET."""
    descending, first, found = select.order == "DESC", int(select.offset or 0), []
    for _, group in itertools.groupby(sorted(parts, key=key_of, reverse=descending), key_of):
        group = list(group)
        rows = sorted((r for s in group for r in s["values"]), key=lambda r: r[0],
                      reverse=descending)[first:][:int(select.limit or 0) or None]
        if rows:
            found.append(dict(group[0], values=rows))
    return result_of(found)


def overlaid(parts):
    """One row for each series and time, with the values of all such rows."""
    found = {}
    for s in parts:
        for row in s["values"]:
            kept = found.setdefault((key_of(s), row[0]), dict(s, values=[row]))["values"][0]
            kept[:] = [b if a is None else a for a, b in zip(kept, row, strict=True)]
    return found.values()


def only_column(parts, at):
    """The rows that have a value in that column, with null in the others."""
    return [dict(s, values=[[v if i in (0, at) else None for i, v in enumerate(row)]
                            for row in s["values"] if row[at] is not None]) for s in parts]


def named_like(result, model):
    if "series" in model:
        for series in result.get("series", []):
            series["columns"] = model["series"][0]["columns"]
    return result


def from_start(result, select):
    """Gives aggregates without a lower bound the time that they have with the statement's."""
    own_time = len(select.calls) == 1 and select.calls[0] in [
        *SELECTORS, "percentile", "top", "bottom"]
    for series in result.get("series", []) if select.calls and not own_time else []:
        for row in series["values"]:
            row[0] = row[0] or select.start
    return result


def joined(separator, *parts):
    return separator.join(dict.fromkeys(filter(None, parts)))


def field_text(value):
    if isinstance(value, str):
        return quote(value)
    return "%di" % value if type(value) is int else repr(value)


class Derivation:
    """Takes a SELECT apart until influxd answers the parts rightly. A rule returns None if it is
    not about the statement. stepwise: how many levels of subqueries are run by themselves."""

    def __init__(self, server, stepwise):
        self.server, self.stepwise, self.used = server, stepwise, set()

    def result(self, select):
        plain = ask(self.server, select)
        rules = {} if "error" in plain else {
            "abs": self.absolute, "subqueries": self.subquery,
            "a first interval that begins earlier": self.first_interval,
            "integral-order": self.series_by_series, "descending": self.descending,
            "means of large integers": self.large_mean, "fill in a raw subquery": self.raw_fill}
        for title, rule in rules.items():
            found = rule(select, plain)
            if found is not None:
                self.used.add(title)
                return found
        return plain

    def series(self, select):
        return self.result(select).get("series", [])

    def absolute(self, select, plain):
        """(x | 1) % 2 is the sign of an integer x. ABS marks a call that has been dealt with."""
        before, found, after = str(select).rpartition("abs(")
        if not found:
            return None
        end = re.match("_+", masked("(" + after)).end() - 1
        x, after = "(" + after[:end], after[end:]
        text = "%sABS(%s * 1.0)%s" % (before, x, after)
        signed = "%s(%s * ((%s | 1) %% 2))%s" % (before, x, x, after)
        bound = re.match(r" ([<>]=?) (\d[\d.]*)(?=$|\)| [A-Z])", after)
        if x in ("(f)", "(g)") and bound and before.rstrip("(").endswith(("WHERE ", "AND ", "OR ")):
            op, limit = bound.groups()  # f and g are integers in some shards
            sides = "%s %s %s" % (x[1], op, limit), "-%s %s %s" % (limit, op, x[1])
            return self.result(Select("%s(%s)%s" % (
                before, (" OR " if ">" in op else " AND ").join(sides), after[bound.end():])))
        if x in ("(i)", "(n)", "(f)", "(g)") and after.startswith((" <", " >", " =", " !")):
            unchanged = "%sABS%s%s" % (before, x, after)  # a product would be math in a condition
            return self.result(Select(signed if x in ("(i)", "(n)") else unchanged))
        as_integer = ask(self.server, "%sABS(%s | 0)%s" % (before, x, after))
        if not re.search(r"(min|max|first|last|percentile)\(", x) and equal(as_integer, plain):
            text = signed if "series" in plain else text
        return named_like(self.result(Select(text)), plain)

    def descending(self, select, plain):
        if select.order != "DESC" or select.calls not in (["top"], ["bottom"], ["distinct"]):
            return None
        whole = select.but(limit="", offset="")
        if select.limit and not select.interval and select.calls != ["distinct"]:
            whole.limit = str(int(select.limit) + int(select.offset or 0))  # also limits the input
        parts = ask(self.server, whole).get("series", [])
        if select.calls == ["distinct"]:  # a value has the place of its last point in the interval
            raw = whole.but(columns=select.columns[len("distinct"):], fill="",
                            group=", ".join(select.tags))
            width = nanoseconds(select.interval.split(",")[0]) or 2**63
            points = self.series(raw)
            for s in parts:
                rows = [r for p in points if key_of(p) == key_of(s) for r in p["values"]]
                s["values"].sort(key=lambda r, rows=rows: -max(
                    (t for t, v in rows if v == r[1] and t < r[0] + width), default=0))
        return arranged(parts, select)

    def series_by_series(self, select, plain):
        if "integral" not in select.calls:
            return None
        whole = select.but(limit="", offset="")
        parts = ask(self.server, whole).get("series", [])
        if len(select.calls) == 1:  # a wildcard makes several columns of it, which may come apart
            width = len(parts[0]["columns"]) if parts else 0
            if width <= 2:
                return arranged(parts, select)
            cut = [s for at in range(1, width)  # LIMIT counts each column's rows
                   for s in arranged(only_column(parts, at), select).get("series", [])]
            return arranged(overlaid(cut), whole)
        apart = len(select.calls) == len(items(select.columns)) and not select.fill
        if apart and int(select.slimit or 0):
            return arranged(overlaid(parts), select)  # SLIMIT chooses anew in each shard
        pieces, parts = parts, []
        for key in set(map(key_of, pieces)):
            tags = key[1] if select.inner else (("_name", key[0]), *key[1])
            where = ["%s = %s" % (quote(k), literal(v)) for k, v in tags]
            one = select.but(where=joined(" AND ", select.where, *where), slimit="", soffset="")
            found = [s for s in ask(self.server, one).get("series", []) if key_of(s) == key]
            if not found:  # over a subquery, tag = '' does not select a missing tag
                own = overlaid([s for s in pieces if key_of(s) == key])
                found = arranged(own, select).get("series", [])
            if select.inner and len(found) > 1:  # other measurements have come between
                found = overlaid(found)
            parts += found
        return arranged(parts, whole)

    def large_mean(self, select, plain):
        if select.source != "uns" or "mean(u)" not in select.columns:
            return None
        return ask(self.server, str(select).replace("mean(u)", "mean(u::float)"))

    def raw_fill(self, select, plain):
        """The number of fill() does not enter a tag, the boolean field b or the string field s."""
        inner = select.inner
        if not inner or inner.calls or not re.search(r"\d", inner.fill):
            return None
        found = copy.deepcopy(plain)
        for s in found.get("series", []):
            for row in s["values"]:
                row[:] = [None if column in ("b", "s", *TAG_VALUES) and type(value) in (int, float)
                          else value
                          for column, value in zip(s["columns"], row, strict=True)]
        return found

    def store(self, parts):
        """Writes series to a new database, and returns them as a source. The tag ~ keeps rows of
        the same time apart."""
        lines, seen = [], collections.Counter()
        for s in parts:
            key = escape(s["name"], ", ") + "".join(
                ",%s=%s" % (escape(k, ",= "), escape(v, ",= ")) for k, v in key_of(s)[1] if v)
            for time, *values in s["values"]:
                fields = ",".join(escape(c, ",= ") + "=" + field_text(v)
                                  for c, v in zip(s["columns"][1:], values, strict=True)
                                  if finite(v) is not None and c not in s.get("tags", {}))
                if fields:
                    extra = ",~=%04d" % seen[key, time] if seen[key, time] else ""
                    lines.append("%s%s %s %d" % (key, extra, fields, time))
                    seen[key, time] += 1
        self.server.execute("DROP DATABASE step; CREATE DATABASE step WITH SHARD DURATION 5000w")
        self.server.write("step", "\n".join(lines))
        return "step.autogen././"

    def subquery(self, select, plain):
        """The subquery as a query, with what it inherits. Then the outer query over its rows."""
        inner = select.inner
        if not inner or not self.stepwise:
            return None
        self.stepwise -= 1
        tags = select.tags
        if "series" in plain:
            tags = [name(t) for t in plain["series"][0].get("tags", {})]
        interval = inner.interval or (select.interval if {*inner.calls} - {*TRANSFORMS} else "")
        if select.interval and not interval:  # the outer interval is the unit of derivative()
            unit = nanoseconds(select.interval.split(",")[0])
            inner = inner.but(columns=re.sub(r"(derivative\([\w:]+)\)", r"\1, %dns)" % unit,
                                             inner.columns))
        inner = inner.but(
            where=joined(" AND ", inner.where, *select.range_read),
            group=joined(", ", interval, *(["*"] if {"*", "/./"} & {*inner.tags}
                                           else inner.tags + tags)),
            fill="(none)" if interval and inner.fill in ("", "(null)") else inner.fill,
            order=select.order,
            slimit=str(int(inner.slimit or 0) + int(select.slimit or 0)),
            soffset=str(int(inner.soffset or 0) + int(select.soffset or 0)))
        if inner.inner or select.interval or {"integral", "top", "bottom"} & {*inner.calls}:
            rows = self.series(inner)
        else:  # with the types of a subquery, and only from the time range of the outer query
            self.stepwise = 0
            rows = self.series(Select("SELECT * FROM (%s) GROUP BY *" % inner).but(
                where=joined(" AND ", *select.range_read), order=select.order))
        outer = select.but(source=self.store(rows), slimit="", soffset="",
                           group=joined(", ", select.interval, *tags))
        # The first interval of the subquery may begin before the lower bound.
        where = select.conditions(on_time=False)
        if select.interval:
            width, offset = map(nanoseconds, (select.interval + ",").split(",")[:2])
            where += [c for c in select.conditions(on_time=True) if "<" in c]
            where.append("time >= %d" % (select.start - (select.start - offset) % width))
        found = self.result(outer.but(where=" AND ".join(where)))
        for s in found.get("series", []):
            for row in s["values"]:
                for at, column in enumerate(s["columns"]):
                    if column in rows[0].get("tags", {}) and column not in rows[0]["columns"]:
                        row[at] = (row[at] or "") if select.inner.groups_by(column) else None
        self.server.execute("DROP DATABASE step")
        return from_start(found, select)

    def first_interval(self, select, plain):
        """The time range moves into the subquery. Unlike subquery(), this keeps NaN."""
        if plain or self.stepwise or not select.inner or select.interval or not select.start:
            return None
        inner = select.inner.but(where=joined(" AND ", select.inner.where, *select.range_read))
        outer = select.but(source="(%s)" % inner,
                           where=joined(" AND ", *select.conditions(on_time=False)))
        return from_start(self.result(outer), select)


def for_select(reference, text):
    select = Select(text)
    if reference.split and select.offset and not select.limit:
        select = select.but(limit="1000000")
    if reference.split and int(select.slimit or 0) and not select.inner:
        whole = Derivation(reference.server, 0).series(select.but(slimit="", soffset=""))
        yield "SLIMIT", result_of(whole[int(select.soffset or 0):][:int(select.slimit)])
    for _ in range(200):  # influxd reports one of several wrong types, at random
        result = ask(reference.server, select)
        if "iterator type" not in result.get("error", ""):
            break
        yield "types", result
    if select.inner and "iterator type" in result.get("error", "") and not ask(
            reference.server, text.replace("integral(", "spread(")):
        yield "invalid columns", {}
    if select.inner and not result and int(select.soffset or 0):
        unlimited = ask(reference.server, select.but(slimit="", soffset=""))
        if "iterator type" in unlimited.get("error", ""):
            yield "invalid columns", unlimited
    for twin in [False, True] if reference.world else [False]:
        server = reference.twin(flat=False) if twin else reference.server
        for stepwise in range(text.count("(SELECT ") + 1):
            derivation = Derivation(server, stepwise)
            result = derivation.result(select)
            yield (" + ".join(sorted(derivation.used)) or
                   ("deleted-fields, tags of other shards" if twin else
                    "infinite" if str(select) == text else "OFFSET without LIMIT")), result


def for_show(reference, text):
    if not reference.world or not re.match("SHOW (SERIES|MEASUREMENT|TAG|FIELD)", text):
        return
    anywhere = re.sub(r"^(SHOW SERIES( ON d)?) FROM /[^/]*/", r"\1", text)
    anywhere = anywhere.replace("log(", "pow(")  # of two mistakes, influxd names the call first
    if "comparison operator" in (result := ask(reference.server, anywhere)).get("error", ""):
        yield "invalid conditions", result
    counted = re.sub(r"^SHOW TAG VALUES (EXACT )?CARDINALITY.*? WHERE",
                     "SHOW SERIES CARDINALITY FROM /./ WHERE", text)
    if "invalid" in (result := ask(reference.server, counted)).get("error", ""):
        yield "invalid conditions", result
    twin = reference.twin(flat=not text.startswith("SHOW FIELD"))
    estimate = re.fullmatch(r"SHOW (SERIES|MEASUREMENT) CARDINALITY( ON d)?", text)
    if estimate:
        listed = ask(twin, "SHOW SERIES" if estimate[1] == "SERIES" else "SHOW MEASUREMENTS")
        count = sum(len(s["values"]) for s in listed.get("series", []))
        yield "estimates", result_of([{"columns": ["cardinality estimation"], "values": [[count]]}])
    else:
        yield "deleted-series, series-cardinality, fields of the last shard", ask(twin, text)


def shows_order(select):
    alone = all(Select("SELECT " + c).calls for c in items(select.columns))
    free = ORDER_FREE | {"min", "max", *(TRANSFORMS if select.interval else [])}
    return not alone or not {*select.calls} <= free


def is_arbitrary(world, text):
    """Whether a query shows the order of rows of the same time, where influxd's order is an
    accident or has changed since 1.6.7: among a subquery's groups, or shards that overlap."""
    for statement in text.split("; ") if text.startswith("SELECT") else []:
        select = outermost = Select(statement)
        shows, tags, apart = shows_order(select), set(), {*select.tags}
        while select.inner:
            select = select.inner
            if "*" in apart:  # it stands for the tags of the subquery below it
                apart = apart - {"*"} | {*select.tags}
            tags |= {*select.tags} - apart
            steady = (len(select.calls) == 1 and select.calls[0] in ORDER_FREE
                      and select.fill in ("", "(none)", "(null)") and outermost.order != "DESC")
            if shows and tags and select.calls and not steady:
                return True
            several = tags or outermost.tags or re.search("[,/]", select.source)
            if "integral" in select.calls and several:  # the last intervals come in random order
                return True
            shows = shows or shows_order(select)
        if shows_order(select) and any(m.tied and (m.title in select.source or "/" in select.source)
                                       for m in world.measurements):
            return True
    return False


def underivable(text, split, sharded):
    """A documented difference that the query may show, and that no rule above always derives."""
    for statement in text.split("; "):
        if sharded and re.search(r"^SHOW .*CARDINALITY.* WHERE.*[ (][fginsb] [!=<>]", statement):
            return "field conditions"
        if re.search(r"^SHOW TAG .* WHERE.*[ (]value ", statement):
            return "value"
        levels = [Select(statement)] if statement.startswith("SELECT") else []
        while levels and levels[-1].inner:
            levels.append(levels[-1].inner)
        changes = any(s.zone[2:-2] in CHANGING_ZONES for s in levels)
        grouped = any(s.tags or re.search(r"(top|bottom)\([^()]*,[^()]*,", s.columns)
                      for s in levels)
        descends = any(s.order == "DESC" for s in levels)
        for depth, s in enumerate(levels):
            if depth and (s.offset or s.limit and grouped):
                return "LIMIT or OFFSET in a subquery"
            if depth and re.search(r"\b(stddev|sqrt|asin|acos|ln|log\d*|pow)\(", s.columns):
                return "undefined values"
            if depth and re.search(r"% \(*([fg]\b|\w+\()", s.columns) and any(
                    {*outer.calls} & {"median", "percentile", "mode"} for outer in levels[:depth]):
                return "undefined values"  # the remainder of a division by 0
            if changes and s.interval and any(30 * UNITS["m"] % (nanoseconds(part) or 1)
                                              for part in s.interval.split(",")):
                return "overlap, offset in a time zone"
            if s.start and not s.interval and s.inner and s.inner.interval and (
                    depth or s.slimit or "integral" in s.calls):
                return "a first interval that begins earlier"
            if depth and grouped and s.fill not in ("", "(none)", "(null)"):
                return "fill in a grouped subquery"
            if depth and grouped and {*s.calls} & {"first", "last"} and any(
                    {*outer.calls} & {"top", "bottom"} for outer in levels[:depth]):
                return "first() and last() of equal times"
            if split and (s.slimit or s.offset and not s.limit and re.search("[,/]", s.source)):
                return "OFFSET and SLIMIT"
            picks = {*s.calls} & {"top", "bottom"}
            if picks and depth and grouped and s.interval and levels[depth - 1].interval not in (
                    "", s.interval):
                return "order of groups"
            if picks and (s.limit or s.offset) and (split or descends):
                return "top() and bottom() with LIMIT"
            if picks and descends and (depth or s.fill == "(previous)"):
                return "descending"
            if descends and "distinct" in s.calls and {*s.calls} & {*TRANSFORMS}:
                return "descending"
            if s.inner and re.search(r"[a-z]\d*\(", s.where):
                return "math over a subquery"
            several = s.tags or not s.inner and re.search("[,/]", s.source)
            if "integral" in s.calls and (s.slimit or several and s.fill):
                return "integral-order"
            if "stddev" in s.calls and re.search(
                    "%|pow|exp|sin|cos|tan|floor|ceil|difference|derivative", s.columns):
                return "stddev"  # its last digits are magnified
            if re.search(r"% \(*(mean|sum)\(", s.columns):
                return "sums"  # a remainder magnifies the last digits of its divisor
            if depth and s.tags and "mean" in s.calls and "," in levels[depth - 1].columns and (
                    levels[depth - 1].calls in ([call] for call in SELECTORS)):
                return "sums"  # influxd's last digits choose between groups with equal means
            if "percentile" in s.calls and (s.interval and len(s.calls) > 1 or (
                    s.interval or s.tags) and re.search(r"\([*/]", s.columns)):
                return "percentile"
    return None


class Question:
    """A query, influxd's answer to it, and the results that the rules derive."""

    def __init__(self, reference, text, epoch=""):
        self.reference, self.epoch, self.statements = reference, epoch, text.split("; ")
        self.theirs = reference.server.query(text, "d", epoch=epoch, method="POST")
        self.text, self.derived = text, {}

    def results(self, text):
        """(name of a rule, its result) for one statement. influxd is only asked once."""
        if text not in self.derived:
            rules = for_select if text.startswith("SELECT") else for_show
            self.derived[text] = ((rule, shown(result, text, self.epoch)) for rule, result
                                  in rules(self.reference, text) if result is not None)
        self.derived[text], results = itertools.tee(self.derived[text])
        return results

    def ends_earlier(self, ours):
        """Whether influxd has only our first series, as percentile() by time can end an answer."""
        if not re.match(r"SELECT percentile\(.* GROUP BY .*time\(", self.text):
            return False
        first, series = (json.loads(body)["results"][0].get("series", [])
                         for _, body in (self.theirs, ours))
        return 0 < len(first) < len(series) and equal(first, series[:len(first)])

    def judge(self, ours):
        """EQUAL or the name of a known difference if (status, body) is right, else None."""
        if ours[0] == self.theirs[0] and same(self.theirs[1], ours[1]):
            return EQUAL
        if ours[0] != 200 or self.theirs[0] != 200:
            return None
        if same(self.theirs[1].replace(b']],"partial":true', b"]]"), ours[1]):
            return "long series"
        if (self.text, digest(ours[1])) in NAMED:
            return "named"
        if re.search(r"(percentile|median|mode)\(", self.text) and same(
                *(NEGATIVE_ZERO.sub(b"0", body) for _, body in (self.theirs, ours))):
            return "zeros"
        if "mean(" in self.text and same(ROUNDED_ZERO.sub(b"0", self.theirs[1]), ours[1]):
            return "sums"  # no relative tolerance covers influxd's rounding of an exact 0
        results = json.loads(ours[1])["results"]
        if len(self.statements) == 1 and same(
                *(NEGATIVE_ZERO.sub(b"0", body) for _, body in (self.theirs, ours))):
            signs = zero_signs(load(ours[1])["results"][0])
            return next((rule for rule, r in self.results(self.text) if zero_signs(r) == signs
                         and equal(results, [dict(r, statement_id=0)])), None)
        theirs = json.loads(self.theirs[1])["results"] if self.theirs[1].startswith(b"{") else []
        if len(results) != len(self.statements):
            return None
        reason, failed = None, False
        for number, (text, result) in enumerate(zip(self.statements, results, strict=True)):
            if not equal([result], theirs[number:number + 1]):
                right = [("failed statement", {"error": "not executed"})] if failed \
                    else self.results(text)
                reason = next((rule for rule, r in right
                               if equal(result, dict(r, statement_id=number))), None)
                if not reason:
                    return None
            failed = failed or "error" in result
        return reason
