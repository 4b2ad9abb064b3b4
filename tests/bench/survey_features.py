"""tests/bench/survey_features.py: what survey.py measures, over the data of vans.py."""

from dataclasses import dataclass

from vans import INTEGERS, RANGE, START, TAGS

WAYS = "tool", "beside", "HTTP", "proxy"
LOCAL = WAYS[:2]


@dataclass
class Feature:
    """A statement or a command, and the same work for the peers.

    In a command, {at} is the options that name the directory or server, {source} is the same as an
    operand, {input} is the folder of vans.write(), and {scratch} is an empty folder."""

    name: str
    influxql: str = None
    sql: str = None  # for DuckDB; a SELECT must give as many rows as we do
    influxd: bool = True  # whether it has the feature, with the same meaning
    command: tuple = None
    ways: tuple = WAYS
    headers: dict = None  # of the HTTP request
    check: str = None  # makes it a change: it runs once, and this query's answer is compared
    load: str = None  # the file that it loads into the empty database `copy`
    same: bool = True  # whether the answers can be compared


def extension(name, influxql, sql=None, **more):
    return Feature(name, influxql, sql, influxd=False, **more)


def command(name, *words, **more):
    return Feature(name, command=words, **{"influxd": False} | more)


def by(interval, *tags):
    return f"FROM trip WHERE {RANGE} GROUP BY " + ", ".join([f"time({interval})", *tags])


def grouped(columns, *keys, source="trip"):
    keys = ", ".join(keys)
    return f"SELECT {keys}, {columns} FROM {source} GROUP BY ALL ORDER BY {keys}"


def per_van(column, field, window=""):
    """The rows in which a window function over each van's values of a field has a result."""
    return (f"SELECT * FROM (SELECT van, time, {column} AS x FROM trip WHERE {field} IS NOT NULL "
            f"WINDOW w AS (PARTITION BY van ORDER BY time {window})) "
            "WHERE x IS NOT NULL ORDER BY van, time")


def rows(columns, condition="true", rest="time"):
    return f"SELECT time, {columns} FROM trip WHERE {condition} ORDER BY {rest}"


HOUR, DAY = "date_trunc('hour', time)", "date_trunc('day', time)"
WEEK = f"time >= {START + 7 * 86400}s AND time < {START + 14 * 86400}s"
IN_WEEK = f"epoch(time) >= {START + 7 * 86400} AND epoch(time) < {START + 14 * 86400}"
SOME = ", ".join(f"'V{n * 7919 % 100003:06}'" for n in range(0, 200, 4))
DAILY = "(SELECT sum({}) FROM {} GROUP BY time(1d) fill(none))"
SUMS = "(SELECT {1}, {2} AS day, sum({0}) AS s FROM {3} WHERE {0} IS NOT NULL GROUP BY ALL)"

# The least that a statement and a command cost. These always run.
STARTS = [Feature("the start of a statement", "SHOW RETENTION POLICIES"),
          command("the start of a command", "tsm-query", "{at}", "SHOW RETENTION POLICIES")]

ROWS = [
    Feature("all rows of a week", f"SELECT * FROM trip WHERE {WEEK}",
            rows("* EXCLUDE time", IN_WEEK)),
    Feature("one field", "SELECT speed FROM trip", rows("speed")),
    Feature("rows by series", "SELECT speed, fuel FROM trip GROUP BY *",
            rows("van, depot, model, speed, fuel", rest="depot, model, van, time")),
    Feature("a rare field", "SELECT fault_03, van FROM trip",
            rows("fault_03, van", "fault_03 >= 0")),
    Feature("a rare condition", "SELECT * FROM trip WHERE speed > 119.9",
            rows("* EXCLUDE time", "speed > 119.9")),
    Feature("OR of fields", "SELECT speed FROM trip WHERE fuel < 6 OR parcels > 195",
            rows("speed", "fuel < 6 OR parcels > 195")),
    Feature("a pattern on text", "SELECT street FROM trip WHERE street =~ /^7 .*wick/",
            rows("street", "regexp_matches(street, '^7 .*wick')")),
    Feature("the newest rows", "SELECT * FROM trip ORDER BY time DESC LIMIT 100",
            rows("* EXCLUDE time", rest="time DESC LIMIT 100")),
    Feature("OFFSET", "SELECT speed FROM trip LIMIT 100 OFFSET 20000",
            rows("speed", rest="time LIMIT 100 OFFSET 20000")),
    Feature("the newest row of each series",
            "SELECT * FROM trip GROUP BY van ORDER BY time DESC LIMIT 1",
            "SELECT DISTINCT ON (van) * FROM trip ORDER BY van, time DESC"),
    Feature("SLIMIT", "SELECT speed FROM trip GROUP BY van SLIMIT 10 SOFFSET 20", influxd=False),
    Feature("mathematics", f"SELECT sqrt(speed) * ln(fuel), round(fuel) FROM trip WHERE {WEEK}",
            rows("sqrt(speed) * ln(fuel), round(fuel)", IN_WEEK)),
]

FUNCTIONS = [
    Feature("count(*)", "SELECT count(*) FROM trip", "SELECT count(COLUMNS(*)) FROM trip"),
    Feature("means by hour", f"SELECT mean(speed) {by('1h')} fill(none)",
            grouped("avg(speed)", HOUR)),
    Feature("means by day and series", f"SELECT mean(speed) {by('1d', 'van')} fill(none)",
            grouped("avg(speed)", "van", DAY)),
    Feature("mean(*) by tag", "SELECT mean(*) FROM trip GROUP BY depot",
            grouped("avg(COLUMNS('speed|fuel|odometer|parcels|fault'))", "depot")),
    Feature("spread, stddev", "SELECT spread(speed), stddev(speed) FROM trip GROUP BY depot",
            grouped("max(speed) - min(speed), stddev(speed)", "depot")),
    Feature("first, last", "SELECT first(fuel), last(street) FROM trip GROUP BY van",
            grouped("arg_min(fuel, time), arg_max(street, time)", "van",
                    source="trip WHERE fuel IS NOT NULL OR street IS NOT NULL")),
    Feature("a selector with its row", "SELECT max(speed), street, van FROM trip GROUP BY depot",
            grouped("max(speed), arg_max_null((time, street, van), speed)", "depot"), same=False),
    Feature("median", f"SELECT median(speed) {by('1d')}", grouped("median(speed)", DAY)),
    Feature("percentile", "SELECT percentile(speed, 95) FROM trip GROUP BY van",
            grouped("quantile_disc(speed, 0.95)", "van")),
    Feature("mode", "SELECT mode(parcels) FROM trip GROUP BY model",
            grouped("mode(parcels)", "model"), influxd=False),
    Feature("distinct text", "SELECT distinct(street) FROM trip",
            "SELECT street FROM trip WHERE street IS NOT NULL GROUP BY ALL ORDER BY min(time)"),
    Feature("count(distinct) of text", f"SELECT count(distinct(street)) {by('1d')}",
            grouped("count(DISTINCT street)", DAY)),
    extension("count_hll", "SELECT count_hll(sum_hll(street)) FROM trip",
              "SELECT approx_count_distinct(street) FROM trip"),
    Feature("top", "SELECT top(odometer, 10) FROM trip",
            rows("odometer", rest="odometer DESC LIMIT 10")),
    Feature("top by a tag", "SELECT top(odometer, van, 10) FROM trip",
            "SELECT van, max(odometer) AS m, arg_max(time, odometer) FROM trip GROUP BY van "
            "ORDER BY m DESC LIMIT 10"),
    Feature("sample", "SELECT sample(speed, 100) FROM trip",
            "SELECT time, speed FROM trip USING SAMPLE 100 ORDER BY time", same=False),
    Feature("integral", "SELECT integral(speed, 1h) FROM trip GROUP BY van", influxd=False),
    extension("corr", "SELECT corr(speed, fuel) FROM trip", "SELECT corr(speed, fuel) FROM trip"),
    extension("increase", f"SELECT increase(odometer) {by('1d', 'depot')}"),
    extension("time_weighted_mean", f"SELECT time_weighted_mean(fuel) {by('1d', 'depot')}"),
    extension("expressions in aggregates", "SELECT mean(speed * fuel), sum(speed > 100) FROM trip",
              "SELECT avg(speed * fuel), count_if(speed > 100) FROM trip"),
]

TRANSFORMS = [
    Feature("derivative", "SELECT derivative(fuel, 1h) FROM trip GROUP BY van",
            per_van("(fuel - lag(fuel) OVER w) / epoch(time - lag(time) OVER w) * 3600", "fuel")),
    Feature("elapsed", "SELECT elapsed(status, 1s) FROM trip GROUP BY van",
            per_van("epoch(time - lag(time) OVER w)::BIGINT", "status")),
    Feature("cumulative_sum", "SELECT cumulative_sum(parcels) FROM trip",
            rows("sum(parcels) OVER (ORDER BY time)", "parcels IS NOT NULL")),
    Feature("moving_average", "SELECT moving_average(parcels, 3) FROM trip GROUP BY van",
            per_van("CASE WHEN count(*) OVER w = 3 THEN avg(parcels) OVER w END", "parcels",
                    "ROWS 2 PRECEDING")),
    Feature("a difference of maxima",
            f"SELECT non_negative_difference(max(odometer)) {by('1h', 'van')}"),
    Feature("technical analysis",
            f"SELECT exponential_moving_average(mean(speed), 5) {by('1h', 'model')} fill(none)"),
    Feature("holt_winters", f"SELECT holt_winters(mean(speed), 3, 0) {by('1d', 'model')}",
            same=False),
    extension("lag", "SELECT status, lag(status) AS before FROM trip HAVING status != before",
              "SELECT time, status, lag(status) OVER (PARTITION BY van ORDER BY time) AS before "
              "FROM trip WHERE status IS NOT NULL QUALIFY status != before ORDER BY time"),
    *(Feature(f"fill({how})", f"SELECT last(fuel) {by('1d', 'van')} fill({how})")
      for how in ("null", "previous", "linear")),
    extension("fill(carry)",
              f"SELECT last(fuel) FROM trip WHERE {WEEK} GROUP BY time(1d), van fill(carry)"),
    Feature("days of a time zone", f"SELECT max(speed) {by('1d', 'depot')} tz('America/Chicago')"),
    extension("months", f"SELECT sum(parcels) {by('1mo', 'van')}"),
    extension("shift", f"SELECT mean(speed) FROM trip WHERE {WEEK} GROUP BY time(1h) shift(1w)"),
]

SUBQUERIES = [
    Feature("a sum of maxima",
            "SELECT sum(m) FROM (SELECT max(odometer) AS m FROM trip GROUP BY van)",
            "SELECT sum(m) FROM (SELECT max(odometer) AS m FROM trip GROUP BY van)"),
    Feature("active series by hour",
            f"SELECT count(m) FROM (SELECT mean(speed) AS m {by('1h', 'van')} fill(none)) "
            f"WHERE {RANGE} GROUP BY time(1h) fill(none)", grouped("count(DISTINCT van)", HOUR)),
    Feature("a percentile of differences", "SELECT percentile(d, 90) FROM "
            f"(SELECT difference(odometer) AS d FROM trip GROUP BY van) WHERE {RANGE} "
            "GROUP BY time(1d)",
            grouped("quantile_disc(d, 0.9)", DAY, source="(SELECT time, odometer - lag(odometer) "
                    "OVER (PARTITION BY van ORDER BY time) AS d FROM trip)"), influxd=False),
    Feature("a condition on a subquery",
            "SELECT x FROM (SELECT speed * 2 AS x FROM trip) WHERE x > 239",
            rows("speed * 2 AS x", "x > 239")),
    Feature("several measurements", "SELECT count(speed), count(kwh) FROM /./ GROUP BY depot"),
    extension("JOIN", f"SELECT a.sum / b.sum FROM {DAILY.format('kwh', 'charge')} AS a JOIN "
              f"{DAILY.format('parcels', 'trip')} AS b WHERE {RANGE} GROUP BY van",
              f"SELECT van, day, a.s / b.s FROM {SUMS.format('kwh', 'van', DAY, 'charge')} a JOIN "
              f"{SUMS.format('parcels', 'van', DAY, 'trip')} b USING (van, day) ORDER BY van, day"),
    extension("JOIN of rows", "SELECT a.kwh * b.speed FROM (SELECT kwh FROM charge) AS a "
              "JOIN (SELECT speed FROM trip) AS b GROUP BY van",
              "SELECT van, time, kwh * speed FROM charge JOIN trip USING (van, time) "
              "ORDER BY van, time"),
    extension("USING", f"SELECT a.sum / b.sum FROM {DAILY.format('parcels', 'trip')} AS a JOIN "
              f"{DAILY.format('parcels', 'trip')} AS b USING (time) WHERE {RANGE} GROUP BY van",
              "SELECT van, day, s / sum(s) OVER (PARTITION BY day) FROM "
              f"{SUMS.format('parcels', 'van', DAY, 'trip')} ORDER BY van, day"),
]

FROM_SQL = [
    extension("GROUP BY a word", "SELECT mean(speed) FROM trip GROUP BY status",
              grouped("avg(speed)", "status")),
    extension("GROUP BY text", f"SELECT count(speed) FROM trip WHERE {WEEK} GROUP BY street",
              grouped("count(speed)", "street", source=f"trip WHERE {IN_WEEK}")),
    extension("a histogram", "SELECT count(speed) FROM trip GROUP BY floor(speed / 10) AS bin",
              grouped("count(speed)", "floor(speed / 10)")),
    extension("date_part", "SELECT mean(speed) FROM trip GROUP BY date_part('hour', time)",
              grouped("avg(speed)", "hour(time)")),
    extension("CASE", "SELECT sum(CASE WHEN status = 'towed' THEN speed ELSE 0 END) FROM trip",
              "SELECT sum(CASE WHEN status = 'towed' THEN speed ELSE 0 END) FROM trip"),
    extension("IS NULL", "SELECT count(speed) FROM trip WHERE fuel IS NULL",
              "SELECT count(speed) FROM trip WHERE fuel IS NULL"),
    extension("IN", f"SELECT mean(speed) FROM trip WHERE van IN ({SOME})",
              f"SELECT avg(speed) FROM trip WHERE van IN ({SOME})"),
    extension("HAVING", "SELECT mean(speed) AS m FROM trip GROUP BY van HAVING m > 70",
              "SELECT van, avg(speed) AS m FROM trip GROUP BY van HAVING m > 70 ORDER BY van"),
    extension("ORDER BY a field", "SELECT parcels FROM trip ORDER BY parcels",
              rows("parcels", "parcels IS NOT NULL", "parcels, time")),
    extension("ORDER BY with LIMIT", "SELECT * FROM trip ORDER BY speed DESC LIMIT 10",
              rows("* EXCLUDE time", rest="speed DESC, time LIMIT 10")),
    extension("the top series",
              "SELECT sum(speed) FROM trip GROUP BY van ORDER BY sum DESC LIMIT 5",
              "SELECT van, sum(speed) AS s FROM trip GROUP BY van ORDER BY s DESC LIMIT 5"),
]

SCHEMA = [
    Feature("SHOW MEASUREMENTS", "SHOW MEASUREMENTS WHERE depot = 'D3'"),
    Feature("SHOW SERIES", "SHOW SERIES"),
    Feature("SHOW TAG KEYS", "SHOW TAG KEYS"),
    Feature("SHOW TAG VALUES", "SHOW TAG VALUES FROM trip WITH KEY = van WHERE model = 'box'",
            "SELECT DISTINCT van FROM trip WHERE model = 'box' ORDER BY van"),
    Feature("SHOW FIELD KEYS", "SHOW FIELD KEYS"),
    Feature("SHOW SERIES CARDINALITY", "SHOW SERIES EXACT CARDINALITY",
            influxd=False),  # it counts a series once in each shard
    Feature("SHOW TAG VALUES CARDINALITY", "SHOW TAG VALUES EXACT CARDINALITY WITH KEY = van"),
]

EXPORT = f"SELECT speed, fuel, street, van FROM trip WHERE {WEEK}"
EXPORT_SQL = rows("speed, fuel, street, van", IN_WEEK)
TABLE = "--tags", ",".join(TAGS), "--time", "time"
TYPES = "--types", ",".join(f"{name}:integer" for name in INTEGERS)
READ = {"csv": "read_csv('{input}/trip.csv')", "jsonl": "read_json('{input}/trip.jsonl')"}

FORMATS = [
    *(command(f"output as {form}", "tsm-query", "{at}", "-f", form, EXPORT,
              sql=EXPORT_SQL if form == "csv" else None)
      for form in ("csv", "sheet", "tsv", "table", "jsonl", "line")),
    command("output as chart", "tsm-query", "{at}", "-f", "chart", "SELECT speed FROM trip"),
    *(Feature(f"HTTP with {value}", EXPORT, headers={header: value}, ways=WAYS[2:], same=False)
      for header, value in (("Accept", "text/csv"), ("Accept", "application/x-msgpack"),
                            ("Accept-Encoding", "gzip"))),
    command("export", "tsm-inspect", "export", "-b", "bench", "{source}"),
    *(command(f"a query of {form}", "tsm-query", *TABLE, "--input-precision", "ms",
              "SELECT mean(speed) FROM trip GROUP BY depot", "{input}/trip." + form, ways=WAYS[:1],
              sql=grouped("avg(speed)", "depot", source=source)) for form, source in READ.items()),
]


def load(name, file, *options, **more):
    return command(f"a load of {name}", "tsm-ingest", "-q", "{at}", *options, "{input}/" + file,
                   load=file, check="SELECT count(*), sum(odometer) FROM trip", **more)


def edit(name, *words, check):
    return command(f"tsm-edit {name}", "tsm-edit", "-q", "{at}", "--save", "{scratch}/old",
                   name, *words, check=check)


LOADS = [
    load("lines", "all.lp", influxd=True),
    load("gzip", "all.lp.gz"),
    *(load(form, "trip." + form, *TABLE, *TYPES, "--precision", "ms",
           sql=f"CREATE OR REPLACE TABLE copy AS FROM {source}") for form, source in READ.items()),
]

COUNTS = "SELECT count(*) FROM trip"

FILES = [
    command("verify", "tsm-inspect", "verify", "{source}", ways=LOCAL, same=False),
    command("report", "tsm-inspect", "report", "{source}", ways=LOCAL, same=False),
    command("diff", "tsm-inspect", "diff", "-b", "bench", "--measurement", "charge", "{source}",
            "{source}"),
    command("backup", "tsm-cluster", "{place}", "backup", "{scratch}/new", same=False),
    command("backup to a pool", "tsm-ship", "{place}", "--to", "file://{scratch}", "--backup", "b",
            ways=LOCAL, check=COUNTS),
]

# Each finds the data as those before it have left it.
CHANGES = [
    Feature("INTO of means",
            f"SELECT mean(speed), max(fuel) INTO hourly {by('1h', '*')} fill(none)",
            "CREATE TABLE hourly AS " + grouped("avg(speed), max(fuel)", *TAGS, HOUR),
            check="SELECT count(*), sum(max) FROM hourly"),
    Feature("INTO of rows", f"SELECT * INTO week FROM trip WHERE {WEEK} GROUP BY *",
            f"CREATE TABLE week AS FROM trip WHERE {IN_WEEK}", check="SELECT count(*) FROM week"),
    Feature("DELETE of a day", f"DELETE FROM trip WHERE time >= {START + 9 * 86400}s AND "
            f"time < {START + 10 * 86400}s", "DELETE FROM trip WHERE day(time) = 15", check=COUNTS),
    Feature("DROP SERIES", "DROP SERIES FROM trip WHERE depot = 'D3'",
            "DELETE FROM trip WHERE depot = 'D3'", check=COUNTS),
    Feature("means after deletes", f"SELECT mean(speed) {by('1h')} fill(none)",
            grouped("avg(speed)", HOUR)),
    extension("DELETE by value", "DELETE FROM trip WHERE speed > 119",
              "DELETE FROM trip WHERE speed > 119", check=COUNTS),
    extension("DROP FIELD", "DROP FIELD door FROM trip", check=COUNTS),
    edit("rename-field", "trip", "parcels", "boxes", check=COUNTS),
    edit("convert", "trip", "fault_01", "float", check="SELECT sum(fault_01::float) FROM trip"),
    edit("set-field", "charge", "kwh = kwh * 1000", check="SELECT max(kwh) FROM charge"),
    edit("set-tag", "--where", "depot = 'D1'", "trip", "depot=D2",
         check="SELECT count(speed) FROM trip GROUP BY depot"),
    edit("rename-measurement", "charge", "plug", check="SELECT count(kwh) FROM charge, plug"),
    command("compaction", "tsm-compact", "-q", "{place}", "--cold", "0", ways=WAYS[:1],
            check=COUNTS),
    command("compaction to dense files", "tsm-compact", "-q", "{place}", "--cold", "0", "--dense",
            "all", ways=WAYS[:1], check=COUNTS),
]

FEATURES = (ROWS + FUNCTIONS + TRANSFORMS + SUBQUERIES + FROM_SQL + SCHEMA + FORMATS + LOADS + FILES
            + CHANGES)
