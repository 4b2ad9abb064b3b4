"""SELECT ... AS * INTO: names, tags and types arrive as they are in the source. And rollups."""

import json
import time
from collections import defaultdict

from checks import check_groups, check_site
from cluster import CLUSTERS
from model import expect
from points import DAY, WEEKS
from registry import POINTS, SERVERS, operation
from testbed import wait_until

from . import data

TARGET = "down sampled"  # a database of its own, which has no subscribers


def selected(function, texts):
    """`texts` are in order of time. min() and max() take no strings, so those get last()."""
    if function == "first":
        return texts[0]
    if texts[0].startswith('"'):
        return texts[-1]
    return {"min": min, "max": max}[function](texts, key=lambda t: json.loads(t.rstrip("iu")))


@operation(POINTS, cluster=True)
def downsample(w, rng):
    """One week by day. The field `changing` has other types in the weeks around it."""
    if not w.up_to_date:
        return False
    key, function = data.some_key(w, rng), rng.choice(("first", "min", "max"))
    begin = max(week for week in WEEKS if week <= key.time)
    end, days = begin + 7 * DAY, defaultdict(list)
    for k, text in sorted(w.model.points.items()):
        if k[:2] == key[:2] and begin <= k.time < end:
            days[k._replace(db=TARGET, rp="autogen", time=k.time - k.time % DAY)].append(text)
    data.ensure(w, TARGET, "autogen")
    w.site.query(
        f'SELECT {function}(*) AS * INTO "{TARGET}".autogen.:MEASUREMENT FROM "{key.rp}"./.*/ '
        f"WHERE time >= {begin} AND time < {end} GROUP BY time(1d), *",
        key.db,
    )
    w.model.points |= {k: selected(function, texts) for k, texts in days.items()}
    if w.scene.site in CLUSTERS:
        check_groups(w)
    else:
        check_site(w, rng, [rng.choice(w.site.dirs)])
    w.site.query(f'DROP DATABASE "{TARGET}"')
    w.model.policies.remove((TARGET, "autogen"))
    return w.model.remove(lambda k: k.db == TARGET)


@operation(sites=SERVERS, cluster=True)
def roll_up_before_expiry(w, rng):
    """Points that no run of the rollup has seen expire. Their days must have their sums by then."""
    if not w.up_to_date:
        return False
    today = time.time_ns() // DAY * DAY
    sums = {today - day * DAY: rng.randrange(1, 9) for day in rng.sample(range(20, 40), 4)}

    def stored(rp):
        series = w.site.query(f"SELECT v FROM {rp}.m", TARGET)[0]
        return dict(row for s in series for row in s["values"])

    data.ensure(w, TARGET, "autogen")
    w.site.query(f'CREATE RETENTION POLICY raw ON "{TARGET}" DURATION INF REPLICATION 1')
    w.site.query(
        f'CREATE CONTINUOUS QUERY r ON "{TARGET}" BEGIN SELECT sum(*) AS * INTO '
        "autogen.:MEASUREMENT FROM raw./.*/ GROUP BY time(1d), * END"
    )
    lines = "".join(f"m v=1 {day + i}\n" for day, count in sums.items() for i in range(count))
    w.site.write(TARGET, "raw", lines)
    w.site.query(f'ALTER RETENTION POLICY raw ON "{TARGET}" DURATION 7d')
    wait_until(lambda: not stored("raw"), "raw points to expire")
    expect(stored("autogen") == sums, "a rollup lacks expired points", stored("autogen"))
    w.site.query(f'DROP DATABASE "{TARGET}"')
    w.site.query("DROP DATABASE _internal")
    w.model.policies.remove((TARGET, "autogen"))
    return True
