"""The lifecycle test: real programs under operations and mistakes, against a model.

Prints TAP, with a result for each run. docs/design/tests.md describes the design.
"""

import argparse
import itertools
import os
import random
import subprocess
import sys
from collections import Counter, deque
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path

import network
import pairs
import s3
import script
from cluster import CLUSTERS
from machine import Machine
from model import Difference
from pools import POOLS
from registry import OPERATIONS, REPLICATED, Scene
from remote_pools import REMOTE_POOLS
from sites import SITES
from world import Setup

BUILD = Path(os.environ.get("BUILD", Path(__file__).parents[2] / "build")).resolve()
SCRIPTS = Path(os.path.relpath(Path(__file__).parent / "scripts"))
# A run is steered by the runs at least so far before it, so --jobs does not change the draw.
LAG = 16


def names_in(scripts):
    return {name for _, steps in scripts for name, _ in steps}


def arguments():
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("programs", type=Path, nargs="?", default=BUILD, help="folder of the programs to test")
    add("--last", type=Path, default=BUILD / "torture/last", help="those of the last release")
    add("--no-upgrades", action="store_true", help="no run begins with the last release")
    add("--runs", type=int, default=60)
    add("--steps", type=int, help="of each run (default 24; --clusters, --disks: 8; --networks: 5)")
    add("--seed", type=int, default=1)
    add("--jobs", type=int, default=min(LAG, 3 * os.cpu_count()), help="runs at a time")
    add("--sites", nargs="+", choices=SITES | CLUSTERS)
    add("--clusters", action="store_true", help="the sites of several groups")
    add("--disks", action="store_true", help="damage a disk in every other operation")
    add("--networks", action="store_true", help="clusters in which machines go silent or are slow")
    add("--pools", nargs="+", choices=POOLS, default=list(POOLS))
    add("--without", nargs="+", choices=OPERATIONS, default=[], metavar="OPERATION")
    add("--first", nargs="+", choices=OPERATIONS, default=[], metavar="OPERATION", help="in order")
    add("--shrink", type=int, default=60, metavar="SECONDS", help="for each kind of failure")
    add("--all-pairs", action="store_true", help="fail if a possible pair is not covered")
    add("--print-scripts", action="store_true", help="also those of the runs that pass")
    add("--replay", metavar="SCRIPT", help="play and shrink this script, and print its commands")
    add("--scripts", type=Path, metavar="FILE", help="play these, without drawing or shrinking")
    add("--check-scripts", action="store_true", help="fail unless scripts/ has each operation")
    args = parser.parse_args()
    args.given = [script.read(args.replay)] if args.replay else []
    args.given += script.read_file(args.scripts) if args.scripts else []
    named = [OPERATIONS[name] for name in (*args.first, *names_in(args.given))]
    args.disks |= any(op.disks for op in named)
    args.networks |= any(op.networks for op in named)
    if args.networks and args.disks:
        parser.error("--networks and --disks exclude each other")
    args.steps = args.steps or (5 if args.networks else 8 if args.clusters or args.disks else 24)
    if args.given:
        args.pools = list({scene.pool for scene, _ in args.given})
        args.no_upgrades = all(scene.release == "present" for scene, _ in args.given)
    elif args.networks:
        args.clusters, args.sites = True, args.sites or REPLICATED
        args.pools = [pool for pool in args.pools if pool in REMOTE_POOLS] or args.pools
    elif args.clusters:
        args.sites, args.pools = args.sites or (REPLICATED if args.disks else CLUSTERS), ["folder"]
    return args


class Tap:
    count = failed = 0

    def result(self, ok, text):
        self.count += 1
        self.failed += not ok
        print("ok" if ok else "not ok", self.count, "-", text, flush=True)

    def comment(self, *lines):
        for line in lines:
            print("#", line, flush=True)

    def outcome(self, run, prefix=""):
        self.result(not run.failure, f"{prefix}{' '.join(run.scene)} {run.failure}".strip())
        if run.failure:
            self.comment(f"--replay '{run.script()}'", *run.log[run.last_lines :])
        elif idle := [s for s, effect in zip(run.steps, run.effects, strict=True) if not effect]:
            self.comment("without effect: " + " ".join(f"{name}:{seed}" for name, seed in idle))


def find_minio():
    """Installs MinIO at its first use. Returns its path, or None."""
    find = ["bash", Path(__file__).parents[1] / "find_tool.sh", "minio", "minio-server"]
    found = subprocess.run(find, stdout=subprocess.PIPE, text=True, check=False).stdout
    return Path(found.strip()) if found else None


def prepare(args, machine, tap):
    last, minio = args.last.resolve(), None
    if args.clusters or args.no_upgrades:
        last = None
    elif not last.is_dir():
        last = None
        tap.result(True, "upgrades # SKIP the last release is not built")
    if "bucket" in args.pools:
        if program := find_minio():
            minio = program if args.networks else s3.start_minio(machine, program)
        else:
            args.pools.remove("bucket")
            tap.result(True, "buckets # SKIP there is no MinIO")
    pause = (BUILD / "torture/pause.so").resolve(strict=True)
    bad_disk = (BUILD / "torture/bad_disk.so").resolve(strict=True) if args.disks else None
    source = (BUILD / "torture/source_address.so").resolve(strict=True) if args.networks else None
    return Setup(args.programs.resolve(), last, pause, minio, bad_disk, source)


def drawn_run(setup, scene, seed, names, uncovered, length, first):
    def steps(world, effects):
        return pairs.draw(world, random.Random(seed), names, uncovered, effects, length, first)

    return script.play(setup, scene, steps)


def outcomes(args, setup, workers, scenes, uncovered):
    """Yields the runs in order, and removes what they cover from `uncovered`."""
    names = {first for first, _ in uncovered}
    running, failures = deque(), Counter()
    for number in range(args.runs + LAG):
        if number >= LAG:
            outcome = running.popleft().result()
            uncovered -= pairs.covered(outcome.effects)
            failures[outcome.failure.partition(":")[0]] += 1
            yield outcome
        if number < args.runs:
            # Pairs of an operation that keeps failing stay uncovered, and would attract all runs.
            wanted = {pair for pair in uncovered if all(failures[name] < 4 for name in pair)}
            if args.runs <= LAG:  # steering would give all of so few runs to the rare operations
                wanted = set()
            run = scenes[number % len(scenes)], f"{args.seed}/{number}", names, wanted
            running.append(workers.submit(drawn_run, setup, *run, args.steps, args.first))


def report(tap, done, reasons, uncovered):
    drawn = Counter(name for outcome in done for name, _ in outcome.steps)
    effects = Counter(name for outcome in done for name in outcome.effects)
    seconds = sum((outcome.seconds for outcome in done), Counter())
    for name in sorted(drawn):
        tap.comment(f"{name}: {effects[name]} of {drawn[name]} had effect, {seconds[name]:.0f} s")
    for first, group in itertools.groupby(sorted(uncovered), lambda pair: pair[0]):
        tap.comment(f"uncovered after {first}: " + " ".join(second for _, second in group))
    counts = Counter(reasons.values())
    tap.comment(*(f"impossible pairs, as {why}: {n}" for why, n in counts.items() if why))
    tap.comment(f"{len(uncovered)} of {counts[None]} possible pairs are uncovered")


def explore(args, setup, tap):
    releases = ("present", "last", "present") if setup.last else ("present",)
    scenes = [Scene(s, p, r) for r in releases for p in args.pools for s in args.sites or SITES]
    scenes = [s for s in scenes if s.site in SITES or s.release == "present"]
    scenes = [s for s in scenes if all(OPERATIONS[name].fits(s) for name in args.first)]
    if not scenes:
        sys.exit("no scene fits these options; an operation of clusters needs --clusters")
    random.Random(args.seed).shuffle(scenes)
    usable = [op for op in OPERATIONS.values() if any(map(op.fits, scenes))]
    usable = [op for op in usable if op.disks <= args.disks and op.networks <= args.networks]
    reasons = pairs.classify([op for op in usable if op.name not in args.without], scenes)
    if args.disks or args.networks:
        reasons = {p: why for p, why in reasons.items() if any(OPERATIONS[n].harmful for n in p)}
    uncovered = {pair for pair, reason in reasons.items() if not reason}
    done, shrinking = [], {}
    with ProcessPoolExecutor(args.jobs) as workers:
        for outcome in outcomes(args, setup, workers, scenes, uncovered):
            done.append(outcome)
            tap.outcome(outcome)
            if args.print_scripts:
                print(*outcome.lines(), sep="\n")
            if outcome.failure and args.shrink and outcome.failure not in shrinking:
                task = workers.submit(script.shrink, setup, outcome, args.shrink)
                shrinking[outcome.failure] = task
        for short in (task.result() for task in shrinking.values()):
            tap.outcome(short, "shrunk: ")
            file = SCRIPTS / ("network-failures.txt" if args.networks else "failures.txt")
            tap.comment(f"With the fix, add this script to {file}:", *short.lines())
    if args.runs > LAG or args.all_pairs:
        report(tap, done, reasons, uncovered)
    if args.all_pairs:
        tap.result(not uncovered, "all possible pairs are covered")


def replay_all(args, setup, tap):
    """prepare() has reported as skipped what this machine lacks."""
    given = [(s, steps) for s, steps in args.given if s.pool in args.pools]
    given = [(s, steps) for s, steps in given if setup.last or s.release == "present"]
    idle = set().union(*itertools.starmap(script.due_effects, given))
    with ProcessPoolExecutor(args.jobs) as workers:
        for task in [workers.submit(script.replay, setup, *one) for one in given]:
            tap.outcome(task.result())
            idle -= set(task.result().effects)
    if given == args.given and not tap.failed:
        tap.result(not idle, "each operation has had its effect")
        tap.comment(*(f"{name} has had none. {advice(name)}" for name in sorted(idle)))


def advice(name):
    clusters = " --clusters" * SITES.keys().isdisjoint(OPERATIONS[name].sites)
    options = f"--first {name}{clusters} --runs 3 --steps 3 --print-scripts"
    return f"Add a script to a file in {SCRIPTS}, from: python3 {sys.argv[0]} {options}"


def check_scripts():
    """Returns a text with the complaints, or None."""
    missing = set(OPERATIONS)
    for path in sorted(SCRIPTS.glob("*.txt")):
        try:
            missing -= names_in(script.read_file(path))
        except Difference as error:
            return f"{path}: {error}. Correct the script, or draw another with --print-scripts."
    return "\n".join(f"{name} is in no script. {advice(name)}" for name in sorted(missing)) or None


def main():
    args, tap = arguments(), Tap()
    if args.check_scripts:
        return check_scripts()
    if args.networks and "bucket" in args.pools:
        find_minio()  # The private network has no way to the packages.
    if args.networks and not network.become_root():
        print("ok 1 - networks # SKIP user namespaces are not allowed\n1..1")
        return False
    with Machine() as machine:
        setup = prepare(args, machine, tap)
        if args.replay:
            outcome = script.replay(setup, *args.given[0])
            if outcome.failure:
                outcome = script.shrink(setup, outcome, args.shrink)
            tap.comment(*outcome.log, f"--replay '{outcome.script()}'")
            tap.result(not outcome.failure, outcome.failure or args.replay)
        else:
            (replay_all if args.scripts else explore)(args, setup, tap)
    print(f"1..{tap.count}")
    return tap.failed > 0


if __name__ == "__main__":
    sys.exit(main())
