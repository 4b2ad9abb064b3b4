#!/usr/bin/env python3
"""tests/bench/pieces.py CLONES BUILD...: loads the CSV files of pieces.tsv whole and in pieces.

CLONES is a pattern for the path of each git repository, such as 'clones/{owner}/{name}'.
A file is split by day (seven single days, and up to 1000 further rows) and by series (the first
eight, with up to 300 rows each). Each piece is a run of its own, without options. After a refusal,
the message's first command is run that has the date order and decimal mark of the whole.

  same      all runs have status 0, and the points are those of the whole
  cured     a piece was refused, and the remedy leads to the points of the whole
  refused   a piece has another status than 0, also after the remedies
  differs   each piece loads in the end, but the points differ; the first BUILD fails by that
"""

import collections
import csv
import os
import re
import shlex
import subprocess
import sys
import tempfile
from pathlib import Path

PIECES = 8
COMMAND = "tsm-ingest -v -j1 -d data -b db"


def run(build, folder, command):
    env = {"PATH": f"{build}:{os.environ['PATH']}"}
    return subprocess.run(
        command, shell=True, cwd=folder, env=env, capture_output=True, errors="replace", check=False
    )


def ingest(build, folder, text, options, answers=()):
    """Returns the last run, and whether a remedy was needed."""
    Path(folder, "m.csv").write_bytes(text)
    for attempt in range(4):
        remedied = attempt > 0
        done = run(build, folder, f"{COMMAND} {options} m.csv")
        commands = re.findall(r"(?m)^    (tsm-.*)", done.stderr)
        if done.returncode != 2 or not commands:
            break
        if commands[0].startswith("tsm-edit"):
            run(build, folder, commands[0])
        loads = [command for command in commands if command.startswith("tsm-ingest")]
        if not loads:
            continue
        chosen = max(loads, key=lambda load: sum(" ".join(a) in load for a in answers))
        options = chosen.removeprefix(COMMAND).removesuffix("m.csv")
    return done, remedied


def points(build, folder):
    return set(run(build, folder, "tsm-inspect export data").stdout.splitlines())


def splits(build, text):
    """Yields the name of each split, the header, and the rows of each piece."""
    with tempfile.TemporaryDirectory() as folder:
        said = ingest(build, folder, text, "-n")[0].stderr
    words = shlex.split("".join(re.findall(r"m.csv: (--format csv .*)", said)))
    if not words:
        return
    found = dict(zip(words[::2], words[1::2], strict=False))
    separator = {"tab": "\t", "blanks": " "}.get(found["--separator"], found["--separator"])

    def cells(line):
        line = line.decode(errors="replace").lstrip("\ufeff#")
        return [cell.strip() for cell in next(csv.reader([line], delimiter=separator))]

    lines = (text.rstrip() + b"\n").splitlines(keepends=True)
    start = int(found["--skip"]) + ("--columns" not in found)
    names = found["--columns"].split(",") if "--columns" in found else cells(lines[start - 1])
    days, series = collections.defaultdict(list), collections.defaultdict(list)
    for line in filter(bytes.strip, lines[start:]):
        row = dict(zip(names, cells(line), strict=False))
        time = " ".join(row.get(name, "") for name in found["--time"].split(","))
        time = re.sub(r"^(\d+\W\d+[./-]\d+) .*", r"\1", time)  # a column of hours
        days[re.sub(r"[ T]+(\d+:\d\d|\d{6}).*", "", time)].append(line)
        series[tuple(row.get(name) for name in found.get("--tags", "").split(","))].append(line)
    header, days = b"".join(lines[:start]), list(days.values())
    rest = [line for day in days[PIECES - 1 :] for line in day][:1000]
    if len(days) > 1:
        yield "day", header, days[: PIECES - 1] + ([rest] if rest else [])
    if len(series) > 1:
        yield "series", header, [rows[:300] for rows in series.values()][:PIECES]


def compare(build, header, pieces):
    """Returns the result, and a detail that explains it."""
    pieces = [b"".join(rows) for rows in pieces]
    with tempfile.TemporaryDirectory() as folder:
        said = ingest(build, folder, header + b"".join(pieces), "")[0].stderr
        decided = "".join(re.findall(r"--format csv .*", said))
        answers = re.findall(r"(--date-order|--decimal) (\S+)", decided)
        whole = points(build, folder)
    refused = False
    with tempfile.TemporaryDirectory() as folder:
        for piece in pieces:
            done, remedied = ingest(build, folder, header + piece, "", answers)
            refused |= remedied
            if done.returncode:
                return "refused", done.stderr[-500:]
        parts = points(build, folder)
    if parts == whole:
        return "cured" if refused else "same", ""
    detail = f"whole: {sorted(whole - parts)[:1]}\npieces: {sorted(parts - whole)[:1]}"
    return "differs", detail


def main():
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    builds = [os.path.abspath(build) for build in sys.argv[2:]]
    counts = {build: collections.Counter() for build in builds}
    for line in Path(__file__).with_suffix(".tsv").read_text().splitlines()[1:]:
        repository, commit, path = line.split("\t")
        owner, name = repository.split("/")
        clone = sys.argv[1].format(owner=owner, name=name)
        text = subprocess.check_output(["git", "-C", clone, "show", f"{commit}:{path}"])
        found = list(splits(builds[0], text))
        if not found:
            print(path, "cannot be split")
        for split, header, pieces in found:
            results = [compare(build, header, pieces) for build in builds]
            print(path, "by", split, *(result for result, _ in results), results[0][1], flush=True)
            for build, (result, _) in zip(builds, results, strict=True):
                counts[build][split, result] += 1
    for build in builds:
        print(build, *(f"by {s} {r}: {n};" for (s, r), n in sorted(counts[build].items())))
    return any(result == "differs" for _, result in counts[builds[0]])


if __name__ == "__main__":
    sys.exit(main())
