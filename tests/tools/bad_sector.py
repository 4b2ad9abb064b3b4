"""A page of a file fails at any moment: each program gives the right result, or names the file.

bad_sector.py LIBRARY DENSE FIRST_SEED RUNS
"""

import os
import random
import shutil
import subprocess
import sys
from pathlib import Path

QUERIES = [
    "SELECT * FROM m GROUP BY *",
    "SELECT * FROM m ORDER BY time DESC LIMIT 900",
    "SELECT count(f), max(i), last(s) FROM m",
    "SELECT mean(f), median(i) FROM m WHERE time < 3000 GROUP BY time(500ns), rack",
    "SELECT last(f) FROM m WHERE host =~ /7/ AND rack != 'r1' GROUP BY host",
    "SHOW SERIES; SHOW FIELD KEYS; SHOW MEASUREMENTS",
    "SHOW TAG VALUES WITH KEY = host; SHOW TAG KEYS; SHOW SERIES EXACT CARDINALITY",
]
QUERY = ["tsm-query", "-d", "work", "-b", "db", "-j1", "-f", "csv"]
COMPACT = ["tsm-compact", "-q", "-d", "work", "-j1", "--cold", "0"]
EXPORT = ["tsm-inspect", "export", "-j1", "work"]
READS = [[*QUERY, f"{q}; {q}"] for q in QUERIES]
READS += [["tsm-inspect", verb, "-j1", "work"] for verb in ("export", "report", "verify")]
CHANGES = [COMPACT, [*QUERY, "DELETE WHERE rack = 'r2' AND time > 1"]]


def run(command, env=None, text=None):
    return subprocess.run(
        command, env=env, input=text, capture_output=True, timeout=60, check=env is None
    )


def load(dense, hosts):
    lines = [
        f'm,host=h{h},rack=r{h % 9} f={h * t / 7},i={h + len(hosts)}i,s="{t}" {t}\n'
        for h in hosts
        for t in range(h % 3, 2500 if h == 77 else 6)
    ]
    run(["tsm-ingest", "-d", "intact", "-b", "db", "--dense", dense], text="".join(lines).encode())


def renew():
    shutil.rmtree("work", ignore_errors=True)
    shutil.copytree("intact", "work", symlinks=True)


def result(command, done):
    return run(EXPORT).stdout if command in CHANGES else done.stdout


def attempt(library, seed, command, right):
    """Whether the program met the page."""
    rng = random.Random(seed)
    renew()
    file = rng.choice(sorted(Path("work").glob("data/db/*/*/*.tsm")))
    bad = {
        "BAD_INODE": str(file.stat().st_ino),
        "BAD_OFFSET": str(rng.randrange(file.stat().st_size)),
        "BAD_AFTER": str(rng.randrange(rng.choice([1, 100, 3000, 10000, 40000]))),
    }
    done = run(command, {**os.environ, **bad, "LD_PRELOAD": library})
    what = (seed, command, file.name, bad, done.returncode, done.stderr[-300:])
    if done.returncode:
        assert done.returncode == 5, what
        assert file.name.encode() in done.stderr + done.stdout, what
    if done.returncode == 0 or command == COMPACT:
        assert result(command, done) == right, what
    return done.returncode != 0


def main(library, dense, first, runs):
    shutil.rmtree("intact", ignore_errors=True)
    met = 0
    for hosts in range(400), range(0, 500, 7):
        load(dense, hosts)
        for i, command in enumerate(READS + CHANGES):
            renew()
            right = result(command, run(command))
            for seed in range(int(first), int(first) + int(runs)):
                met += attempt(library, seed * 100 + i, command, right)
    print(met, "runs met the page")
    assert met >= int(runs)


if __name__ == "__main__":
    main(*sys.argv[1:])
