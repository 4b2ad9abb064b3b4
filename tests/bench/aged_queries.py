"""tests/bench/aged_queries.py: the histories of aging.c, and their dashboards."""

import contextlib
import os
import random
import subprocess
from typing import NamedTuple

from results import BENCH
from tsbs_queries import DAY, HOUR, Query, Window

START, METRICS, NAMESPACES, ROUND, LIFE = 1262563200, 10, 37, 600, 100  # as in aging.c
WEEK = 7 * DAY


class History(NamedTuple):
    """So many rounds of `period` seconds. A series reports every `step` seconds."""
    shape: str
    series: int
    rounds: int
    period: int
    step: int

    def command(self, first=0, end=None):
        numbers = self.series, first * self.period, (end or self.rounds) * self.period, self.step
        return [BENCH + "/aging", self.shape, *map(str, numbers)]

    @contextlib.contextmanager
    def text(self, number):
        """The path of one round's lines. They are in memory, to leave the disk to the server."""
        with open(os.memfd_create("round"), "wb") as file:
            subprocess.run(self.command(number, number + 1), stdout=file, check=True)
            yield f"/proc/{os.getpid()}/fd/{file.fileno()}"

    def send(self, driver, number):
        with self.text(number) as path:
            return driver.load(path)

    def queries(self, rounds, seed):
        """The dashboard after so many rounds, by name."""
        now = START + rounds * self.period
        make = {"fleet": fleet, "home": home}[self.shape]
        return make(self, random.Random(seed), lambda span=now: Window(max(START, now - span), now))


def panel(select, window, interval, tags, promql):
    """`select` ends with WHERE or AND. Without an interval, the window gives one value."""
    groups = ", ".join([f"time({interval}s)"] * bool(interval) + tags)
    step = interval or window.end - window.start
    return Query(f"SELECT {select} {window}" + (groups and " GROUP BY " + groups),
                 ranged={"query": promql.replace("[]", f"[{step}s]"), "step": step,
                         "start": min(window.start + step, window.end) - 1, "end": window.end - 1})


def variable(show, label, window, match=None):
    parameters = window._asdict() | ({"match[]": match} if match else {})
    return Query("SHOW " + show, labels=(label, parameters))


def fleet(history, rng, last):
    pods = history.series // METRICS
    slot = rng.randrange(pods)
    generation = ((last().end - 1 - START) // ROUND + slot % LIFE) // LIFE
    # These conditions are valid in both languages.
    pod, first_pod = f"pod='service-{generation * pods + slot}'", f"pod='service-{slot}'"
    team, node = f"namespace='team-{slot % NAMESPACES}'", f"instance='worker-{slot // 50}:10250'"
    counter, gauge = "container_metric_0", "container_metric_1"
    return {
        "metrics": variable("MEASUREMENTS", "__name__", last()),
        "namespaces": variable("TAG VALUES WITH KEY = namespace", "namespace", last()),
        "pods of a namespace": variable(f"TAG VALUES FROM {gauge} WITH KEY = pod WHERE {team}",
                                        "pod", last(), f"{gauge}_value{{{team}}}"),
        "one pod, 6 hours": panel(f"mean(value) FROM {gauge} WHERE {pod} AND", last(6 * HOUR),
                                  ROUND, [], f"avg_over_time({gauge}_value{{{pod}}}[])"),
        "an early pod, all time": panel(
            f"max(value) FROM {gauge} WHERE {first_pod} AND", last(), HOUR, [],
            f"max_over_time({gauge}_value{{{first_pod}}}[])"),
        "rates of a namespace, 1 hour": panel(
            f"non_negative_derivative(max(value), 1s) FROM {counter} WHERE {team} AND",
            last(HOUR), ROUND, ["pod"], f"sum(rate({counter}_value{{{team}}}[])) by (pod)"),
        "a node, 1 day": panel(f"max(value) FROM {gauge} WHERE {node} AND", last(DAY), HOUR, [],
                               f"max(max_over_time({gauge}_value{{{node}}}[]))"),
        "all by namespace, 1 hour": panel(
            f"mean(value) FROM {gauge} WHERE", last(HOUR), ROUND, ["namespace"],
            f"avg(avg_over_time({gauge}_value[])) by (namespace)"),
        "last values of a namespace": panel(
            f"last(value) FROM {gauge} WHERE {team} AND", last(ROUND), 0, ["pod"],
            f"max(last_over_time({gauge}_value{{{team}}}[])) by (pod)"),
    }


def home(history, rng, last):
    sensor, room = f"sensor_{rng.randrange(history.series)}", "room='r0'"

    def means(window, interval):
        return panel(f"mean(value) FROM {sensor} WHERE", window, interval, [],
                     f"avg_over_time({sensor}_value[])")

    def newest(select, metrics):
        query = panel("", last(), 0, [], f"last_over_time({metrics}[])")
        return query._replace(influxql="SELECT " + select)

    return {
        "measurements": variable("MEASUREMENTS", "__name__", last()),
        "entities": variable("TAG VALUES WITH KEY = entity", "entity", last()),
        "entities of a room": variable(f"TAG VALUES WITH KEY = entity WHERE {room}", "entity",
                                       last(), f"{{{room}}}"),
        "fields of a sensor": Query(f"SHOW FIELD KEYS FROM {sensor}"),
        "one sensor, 1 day": means(last(DAY), HOUR),
        "one sensor, 1 year": means(last(365 * DAY), DAY),
        "one sensor, all time": means(last(), WEEK),
        "a room, 1 week": panel(f"max(value) FROM /.*/ WHERE {room} AND", last(WEEK), 6 * HOUR, [],
                                f"max_over_time({{__name__=~'.*_value',{room}}}[])"),
        "last value of a sensor": newest(f"last(value) FROM {sensor}", sensor + "_value"),
        "last values of all": newest("last(*) FROM /.*/", "{db='bench'}"),
    }
