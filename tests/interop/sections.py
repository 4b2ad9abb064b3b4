"""tests/interop/sections.py: gives influxd and tsm-raftd the same sections for listeners."""

import contextlib
import json
import re

import influxd
from raftd import Raftd
from testbed import becomes, free_port, wait_until


def toml(kind, sections, ports):
    rows = []
    for s, port in zip(sections, ports, strict=True):
        keys = s | {"enabled": True, "bind-address": f"127.0.0.1:{port}", "batch-timeout": "50ms"}
        rows += [f"[[{kind}]]", *(f"{k} = {json.dumps(v)}" for k, v in keys.items())]
    return "\n".join(rows)


@contextlib.contextmanager
def both(work, kind, sections):
    """Yields influxd and a node. `inlets` of each has the port for each section's database."""
    ports = [[free_port() for _ in sections] for _ in range(2)]
    with open(work + "/conf", "w") as f:
        f.write(toml(kind, sections, ports[1]))
    options = "--backup-bind=none", "--monitor-interval=0", "--influxdb-config", f.name
    with (influxd.Influxd(work + "/theirs", http=toml(kind, sections, ports[0])) as theirs,
          Raftd(work + "/ours", *options) as ours):
        wait_until(lambda: "Listening for signals" in theirs.log())
        for server, own in zip((theirs, ours), ports, strict=True):
            server.inlets = {s["database"]: port for s, port in zip(sections, own, strict=True)}
        yield theirs, ours


def contents(server, db):
    """Policies, series and values, as a set."""
    text = "SHOW RETENTION POLICIES; SHOW SERIES; SELECT * FROM /.*/ GROUP BY *"
    results = json.loads(server.query(text, db, epoch="ns")[1])["results"]
    return {
        str((s.get("name"), s.get("tags"),
             [c for c in zip(s["columns"], row, strict=True) if c[1] is not None]))
        for result in results for s in result.get("series", []) for row in s["values"]
    }


def rows(server, db, text):
    result = json.loads(server.query(text, db, epoch="ns")[1])["results"][0]
    return [row for s in result.get("series", []) for row in s["values"]]


def counter(server, kind, name, db):
    """A metric of the listener for that database."""
    text = server.request("GET", "/metrics")[1].decode()
    label = re.escape(f'{{bind="127.0.0.1:{server.inlets[db]}"}}')
    return int(re.search(rf"^tsmkit_{kind}_{name}_total{label} (\d+)$", text, re.M)[1])


def equal(got, wanted):
    if got != wanted:
        raise AssertionError(f"{got!r:.900}, not {wanted!r:.900}")


def same_contents(theirs, ours, db):
    """Waits until both have the same points, and at least one."""
    becomes(lambda: contents(theirs, db) == contents(ours, db) != set())
    mine, other = contents(ours, db), contents(theirs, db)
    equal(sorted(mine - other), sorted(other - mine))


def outcomes(tests, *arguments):
    """Runs the tests, which their docstrings name. Returns a list for harness.report()."""
    results = []
    for test in tests:
        try:
            test(*arguments)
            results.append((test.__doc__, None))
        except Exception as e:  # a test may fail in any way
            results.append((test.__doc__, [f"{type(e).__name__}: {e}"]))
    return results
