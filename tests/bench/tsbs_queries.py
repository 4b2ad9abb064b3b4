"""tests/bench/tsbs_queries.py: the queries on the data of tsbs.c and house.c, for the benchmark
(tsbs.py) and for the test of their answers (tests/interop/tsbs.test)."""

import os
import random
from typing import NamedTuple

MINUTE, HOUR, DAY = 60, 3600, 86400
FIELDS = ["usage_" + name for name in
          "user system idle nice iowait irq softirq steal guest guest_nice".split()]
TAGS = "hostname region datacenter rack os arch team service service_version service_environment"
CLICKHOUSE_TABLE = (
    f"CREATE TABLE cpu ({' String, '.join(TAGS.split())} String, {' Int64, '.join(FIELDS)} Int64, "
    "time Int64, at MATERIALIZED toDateTime(intDiv(time, 1000000000))) "
    "ENGINE = MergeTree ORDER BY (hostname, at)")


class Data(NamedTuple):
    """shape: cpu, devops or iot with steps of 10 s, house with days as its steps, devices
    (generate.c) with steps of a second, or sample: the file that SAMPLE names."""
    shape: str
    devices: int
    steps: int

    def command(self, folder):
        if self.shape == "sample":
            return ["xz", "-dcf", os.environ["SAMPLE"]]
        if self.shape == "devices":
            return [f"{folder}/generate", "--devices", str(self.devices), "--rows", str(self.steps),
                    "--order", "time"]
        if self.shape == "house":
            return [f"{folder}/house", str(self.steps)]
        return [f"{folder}/tsbs", self.shape, str(self.devices), str(self.steps)]

    def queries(self, seed):
        """Queries by name. Hosts and windows depend on the seed, the names do not."""
        make = {"cpu": cpu, "devops": devops, "iot": iot, "house": house, "devices": devices,
                "sample": sample}[self.shape]
        return make(self, random.Random(seed))

    def window(self, rng, length):
        """From any second on, or all of the data if that is shorter."""
        start, step = (1577836800, DAY) if self.shape == "house" else (1451606400, 10)
        length = min(length, self.steps * step)
        start += rng.randint(0, self.steps * step - length)
        return Window(start, start + length)


class Window(NamedTuple):
    start: int
    end: int

    def __str__(self):
        return f"time >= {self.start}s AND time < {self.end}s"

    def sql(self):
        return f"time >= epoch_ms({self.start}000) AND time < epoch_ms({self.end}000)"

    def clickhouse(self):
        return f"at >= toDateTime({self.start}) AND at < toDateTime({self.end})"


class Query(NamedTuple):
    """sql is for DuckDB. ranged holds the parameters of a range query of VictoriaMetrics, and
    labels the name and parameters of its request for a label's values."""
    influxql: str
    sql: str | None = None
    ranged: dict | None = None
    labels: tuple[str, dict] | None = None
    clickhouse: str | None = None


def cpu_table(path):
    """The SQL that loads a file of the shape cpu-csv."""
    types = {name: "BIGINT" for name in [*FIELDS, "time"]}
    return ("CREATE TABLE cpu AS SELECT * REPLACE (make_timestamp(time // 1000) AS time) "
            f"FROM read_csv('{path}', all_varchar = true, types = {types}); CHECKPOINT")


def any_of(tag, values):
    return "(" + " OR ".join(f"{tag} = '{value}'" for value in values) + ")"


def some_hosts(data, rng, n):
    return [f"host_{i}" for i in rng.sample(range(data.devices), min(n, data.devices))]


def by_interval(fields, hosts, window, interval):
    """The maxima over some hosts, or without any the means of each host."""
    ours, theirs = ("max", "max") if hosts else ("mean", "avg")
    names = FIELDS[:fields]
    where, each = (any_of("hostname", hosts) + " AND ", "") if hosts else ("", ", hostname")
    unit = "minute" if interval == MINUTE else "hour"
    metrics = f'__name__=~"cpu_({"|".join(names)})"'
    if hosts:
        metrics += f',hostname=~"{"|".join(hosts)}"'
    return Query(
        f"SELECT {', '.join(f'{ours}({name})' for name in names)} FROM cpu "
        f"WHERE {where}{window} GROUP BY time({interval}s){each}",
        f"SELECT date_trunc('{unit}', time) AS t{each}, "
        f"{', '.join(f'{theirs}({name})' for name in names)} FROM cpu "
        f"WHERE {where}{window.sql()} GROUP BY ALL ORDER BY {'t' if hosts else 'hostname, t'}",
        {"query": f"{theirs}({theirs}_over_time({{{metrics}}}[{interval}s])) by (__name__{each})",
         "start": min(window.start + interval, window.end), "end": window.end, "step": interval},
        clickhouse=f"SELECT toStartOf{unit.title()}(at) AS t{each}, "
        f"{', '.join(f'{theirs}({name})' for name in names)} FROM cpu WHERE {where}"
        f"{window.clickhouse()} GROUP BY t{each} ORDER BY {'t' if hosts else 'hostname, t'}")


def cpu(data, rng):
    found = {}
    for fields, hosts, hours in (1, 1, 1), (1, 1, 12), (1, 8, 1), (5, 1, 1), (5, 1, 12), (5, 8, 1):
        found[f"single-groupby-{fields}-{hosts}-{hours}"] = by_interval(
            fields, some_hosts(data, rng, hosts), data.window(rng, hours * HOUR), MINUTE)
    for hosts in 1, 8:
        found[f"cpu-max-all-{hosts}"] = by_interval(
            len(FIELDS), some_hosts(data, rng, hosts), data.window(rng, 8 * HOUR), HOUR)
    for name, fields in ("1", 1), ("5", 5), ("all", len(FIELDS)):
        found["double-groupby-" + name] = by_interval(fields, [], data.window(rng, 12 * HOUR), HOUR)
    for name, hosts in ("1", any_of("hostname", some_hosts(data, rng, 1)) + " AND "), ("all", ""):
        high = "SELECT * FROM cpu WHERE usage_user > 90.0 AND " + hosts
        window = data.window(rng, 12 * HOUR)
        found["high-cpu-" + name] = Query(high + str(window), f"{high}{window.sql()} ORDER BY time",
                                          clickhouse=f"{high}{window.clickhouse()} ORDER BY at")
    found["lastpoint"] = Query(
        "SELECT * FROM cpu GROUP BY hostname ORDER BY time DESC LIMIT 1",
        "SELECT * FROM cpu JOIN (SELECT hostname, max(time) AS time FROM cpu GROUP BY hostname) "
        "USING (hostname, time) ORDER BY hostname",
        clickhouse="SELECT * FROM cpu WHERE (hostname, at) IN "
        "(SELECT hostname, max(at) FROM cpu GROUP BY hostname) ORDER BY hostname")
    end = data.window(rng, HOUR).end
    found["groupby-orderby-limit"] = Query(
        f"SELECT max(usage_user) FROM cpu WHERE time < {end}s GROUP BY time(1m) LIMIT 5",
        "SELECT date_trunc('minute', time) AS t, max(usage_user) FROM cpu "
        f"WHERE time < epoch_ms({end}000) GROUP BY t ORDER BY t DESC LIMIT 5",
        clickhouse="SELECT toStartOfMinute(at) AS t, max(usage_user) FROM cpu "
        f"WHERE at < toDateTime({end}) GROUP BY t ORDER BY t DESC LIMIT 5")
    found["sum-of-rates"] = Query(  # not of TSBS, but common in dashboards
        "SELECT sum(d) FROM (SELECT non_negative_derivative(max(usage_user), 1s) AS d FROM cpu "
        f"GROUP BY time(1m), hostname) WHERE {data.window(rng, 12 * HOUR)} GROUP BY time(1m)")
    return found


def only_influxql(texts):
    return {name: Query(text) for name, text in texts.items()}


def devops(data, rng):
    """TSBS asks only for cpu here. The others are what a dashboard for Telegraf asks."""
    of_cpu = cpu(data, rng)
    one, eight = (any_of("hostname", some_hosts(data, rng, n)) for n in (1, 8))
    hour = data.window(rng, HOUR)
    kept = "single-groupby-5-8-1", "double-groupby-1", "lastpoint"
    return {name: of_cpu[name] for name in kept} | only_influxql({
        "net-rate": "SELECT non_negative_derivative(max(bytes_recv), 1s) FROM net "
                    f"WHERE {eight} AND {hour} GROUP BY time(1m), hostname, interface",
        "redis-all-fields": f"SELECT mean(*) FROM redis WHERE {one} AND {hour} GROUP BY time(1m)",
        "mem-by-region": f"SELECT mean(used_percent) FROM mem WHERE {hour} "
                         "GROUP BY time(10m), region",
        "disk-last": "SELECT last(used_percent) FROM disk GROUP BY hostname, path",
        "top-writers": f"SELECT top(write_bytes, hostname, 5) FROM diskio WHERE {hour}",
    })


def iot(data, rng):
    fleet = f"fleet = '{rng.choice(['East', 'West', 'North', 'South'])}'"
    truck = any_of('"name"', [f"truck_{rng.randrange(data.devices)}"])
    each, health = '"name", driver', '"diagnostics"'  # both are keywords
    newest = f"GROUP BY {each} ORDER BY time DESC LIMIT 1"
    whole = data.window(rng, 10 * data.steps)

    def speeds(where):
        return (f"SELECT mean(velocity) AS speed FROM readings WHERE {where} "
                f"GROUP BY time(10m), {each}, fleet, model")

    def driving(length, share):
        """The trucks that move in more than this share of the intervals."""
        window = data.window(rng, length)
        least = int(share * (window.end - window.start) / (10 * MINUTE))
        return (f"SELECT n FROM (SELECT count(speed) AS n FROM ({speeds(f'{fleet} AND {window}')}) "
                f"WHERE speed > 1 GROUP BY {each}) WHERE n > {least} GROUP BY {each}")

    return only_influxql({
        "single-last-location": f"SELECT latitude, longitude FROM readings WHERE {truck} {newest}",
        "last-location": f"SELECT latitude, longitude FROM readings WHERE {fleet} {newest}",
        "low-fuel": f"SELECT fuel_state FROM {health} WHERE fuel_state <= 0.1 AND {fleet} {newest}",
        "high-load": f"SELECT * FROM (SELECT current_load, load_capacity FROM {health} "
                     f"WHERE {fleet} {newest}) WHERE current_load >= 0.9 * load_capacity "
                     f"GROUP BY {each} ORDER BY time DESC",
        "slow-trucks": f"SELECT speed FROM ({speeds(f'{fleet} AND {data.window(rng, 600)}')}) "
                       f"WHERE speed < 20 GROUP BY {each}",
        "long-driving-sessions": driving(4 * HOUR, 11 / 12),
        "long-daily-sessions": driving(DAY, 5 / 12),
        "fuel-against-nominal": "SELECT mean(fuel_consumption), mean(nominal_fuel_consumption) "
                                "FROM readings WHERE velocity > 1 GROUP BY fleet",
        "daily-driving-hours": f"SELECT count(speed) / 6 FROM ({speeds(whole)}) "
                               f"WHERE speed > 1 AND {whole} GROUP BY time(1d), {each}, fleet",
        "driving-session-length":
            "SELECT mean(minutes) FROM (SELECT elapsed(change, 1m) AS minutes FROM "
            "(SELECT difference(fast) AS change FROM (SELECT floor(mean(velocity) / 50) AS fast "
            f"FROM readings WHERE {whole} GROUP BY time(10m), {each} fill(none)) GROUP BY {each}) "
            f"WHERE change != 0 GROUP BY {each}) WHERE {whole} GROUP BY time(1d), {each}",
        "mean-load": "SELECT mean(part) FROM (SELECT current_load / load_capacity AS part "
                     f"FROM {health} GROUP BY \"name\", fleet, model) GROUP BY fleet, model",
        "daily-activity": "SELECT count(state) / 144 FROM (SELECT mean(status) AS state FROM "
                          f"{health} WHERE {whole} GROUP BY time(10m), \"name\", fleet, model) "
                          f"WHERE state < 1 AND {whole} GROUP BY time(1d), fleet, model",
        "breakdown-frequency":
            "SELECT count(change) FROM (SELECT difference(broken) AS change FROM "
            f"(SELECT floor(mean(status) / 3) AS broken FROM {health} "
            f"WHERE {whole} GROUP BY time(10m), \"name\", model fill(none)) "
            "GROUP BY \"name\", model) WHERE change = 1 GROUP BY model",
    })


def devices(data, rng):
    """The intervals are shorter than a block, so no summary answers and all floats are read."""
    whole = Window(1577836800, 1577836800 + data.steps)
    return only_influxql({
        "float-means": f"SELECT mean(humidity) FROM devices WHERE {whole} GROUP BY time(1m)",
        "float-maxima": f"SELECT max(humidity) FROM devices WHERE {whole} GROUP BY time(5m)",
        "float-filter": "SELECT count(humidity) FROM devices "
                        f"WHERE humidity > {rng.randint(60, 70)}",
        "summaries": "SELECT mean(humidity) FROM devices GROUP BY devgroup",
    })


def sample(data, rng):
    return only_influxql({"count": "SELECT count(*) FROM /./"})


def house(data, rng):
    sensor = f"sensor = 's{rng.randrange(10)}'"
    day, year, whole = (data.window(rng, days * DAY) for days in (1, 365, data.steps))
    return only_influxql({
        "last-values": "SELECT last(value) FROM temperature, power, meter GROUP BY sensor",
        "rows-of-a-day": f"SELECT value FROM temperature WHERE {sensor} AND {day}",
        "year-by-hour": f"SELECT mean(value) FROM temperature WHERE {sensor} AND {year} "
                        "GROUP BY time(1h)",
        "use-by-day": f"SELECT difference(last(value)) FROM meter WHERE {year} "
                      "GROUP BY time(1d), sensor",
        "all-by-day": f"SELECT mean(value) FROM power WHERE {whole} GROUP BY time(1d)",
        "warmest": "SELECT top(value, 10) FROM temperature",
    })
