"""Plays a run, and shrinks one that fails.

A script is a scene and steps, each with its own seed: `daemon bucket present write:3 evict:41`.
In a file, a script may go on in indented lines, and `#` begins a comment.
"""

import random
import re
import textwrap
import time
import traceback
from collections import Counter
from dataclasses import dataclass, field

import disk
from checks import check_cluster, check_site
from cluster import CLUSTERS
from machine import Machine
from model import Difference, expect
from operations import data, ending
from registry import OPERATIONS, SCENES, Scene
from world import World


@dataclass
class Outcome:
    scene: Scene
    steps: list = field(default_factory=list)
    effects: list = field(default_factory=list)
    seconds: Counter = field(default_factory=Counter)
    failure: str = ""  # the step, and the kind of difference
    log: list = field(default_factory=list)
    last_lines: int = 0  # where the part of the log begins that explains the failure

    def script(self):
        return " ".join([*self.scene, *(f"{name}:{seed}" for name, seed in self.steps)])

    def lines(self):
        return textwrap.wrap(self.script(), 100, subsequent_indent="    ")


def read(text):
    words = text.split()
    scene, steps = tuple(words[:3]), [word.partition(":")[::2] for word in words[3:]]
    expect(scene in SCENES, "an unknown scene", " ".join(scene))
    scene = Scene(*scene)
    for name, seed in steps:
        expect(name in OPERATIONS, "an unknown operation", name)
        expect(seed.isdigit(), "a step without a seed", name)
        expect(OPERATIONS[name].fits(scene), f"{name} does not fit the scene", " ".join(scene))
    return scene, [(name, int(seed)) for name, seed in steps]


def read_file(path):
    texts = re.split(r"\n(?=\S)", re.sub("#.*", "", path.read_text()))
    return [read(text) for text in texts if text.strip()]


def step(world, name, seed):
    """Returns whether the step had its effect."""
    op, rng = OPERATIONS[name], random.Random(f"{name}{seed}")
    expect(op.allowed(world), "the step is not allowed here")
    if provider := op.lacks(world):
        raise Difference(f"the step needs {provider.name} first")
    if world.scene.site in CLUSTERS:
        world.site.rng = random.Random(seed)
        effect = op.run(world, rng)
        check_cluster(world, rng)
    else:
        effect = op.run(world, rng)
        check_site(world, rng, [rng.choice(world.site.dirs)])
    return effect


def check_alarms(world, excused):
    if not world.damaged:
        raised = disk.alarms(world.machine) - excused
        expect(not raised, "an alarm without damage", min(raised, default=None))


def play(setup, scene, steps):
    """Runs what steps(world, effects) yields, then the checks of the end."""
    outcome, name, excused = Outcome(scene), "the start", set()
    with Machine() as machine:
        try:
            world = World(setup, scene, machine)
            data.ensure(world, "plant", "autogen")
            for name, seed in steps(world, outcome.effects):
                machine.note(f"== {name}:{seed}")
                outcome.steps.append((name, seed))
                start = time.monotonic()
                outcome.effects.append(name if step(world, name, seed) else None)
                outcome.seconds[name] += time.monotonic() - start
                if world.outdated or name == "upgrade":  # release 0.4.0 raises false alarms
                    excused = disk.alarms(machine)
                check_alarms(world, excused)
            name = "the end"
            machine.note("== the end")
            (ending.end_cluster if scene.site in CLUSTERS else ending.end)(world)
            if not world.outdated:
                check_alarms(world, excused)
        except Difference as difference:
            outcome.failure = f"{name}: {difference.kind}"
            machine.note(f"FAILED: {difference}")
        except Exception as error:  # a dead server, say; it gets a script, too
            outcome.failure = f"{name}: {type(error).__name__}"
            machine.note(traceback.format_exc(-3))
        if outcome.failure:
            outcome.last_lines = max(0, len(machine.log) - 14)
            cause = machine.log[-3:]
            machine.note("\n".join(machine.server_logs()))
            machine.log += cause  # tests/run.sh prints only both ends of a long report
        outcome.log = machine.log
    return outcome


def replay(setup, scene, steps):
    """Skips no step. Where timing may have taken what a step needs, its providers come first."""

    def provided(world, _effects):
        exact = scene.site == "directory"
        for name, seed in steps:
            for turn in range(0 if exact else 4):
                if provider := OPERATIONS[name].lacks(world):
                    yield (provider.lacks(world) or provider).name, seed + turn
            yield name, seed
            exact &= not OPERATIONS[name].racy

    return play(setup, scene, provided)


def due_effects(scene, steps):
    """Returns the operations that must have an effect. Only a lone command pauses repeatably."""
    racy = [name for name, _ in steps if OPERATIONS[name].racy]
    repeatable = racy[:1] if scene[:2] == ("directory", "folder") else []
    return {name for name, _ in steps if name not in racy or name in repeatable}


def possible(world, steps):
    return (s for s in steps if (op := OPERATIONS[s[0]]).allowed(world) and not op.lacks(world))


def shrink(setup, outcome, seconds):
    """Returns a run that fails in the same way, in a simpler scene and with fewer steps."""
    deadline = time.monotonic() + seconds

    def attempt(scene, steps):
        nonlocal outcome
        if time.monotonic() > deadline or (scene, steps) == (outcome.scene, outcome.steps):
            return False
        other = play(setup, scene, lambda world, _: possible(world, steps))
        if other.failure == outcome.failure:
            outcome = other
        return outcome is other

    simplest = "cluster-1-1" if outcome.scene.site in CLUSTERS else "directory"
    for change in ({"release": "present"}, {"pool": "folder"}, {"site": simplest}):
        attempt(outcome.scene._replace(**change), outcome.steps)
    if outcome.scene.site == "group":
        attempt(outcome.scene._replace(site="daemon"), outcome.steps)
    size = len(outcome.steps)
    while size > 1:
        size = (size + 1) // 2
        for end in range(len(outcome.steps), 0, -size):
            attempt(outcome.scene, outcome.steps[: max(0, end - size)] + outcome.steps[end:])
    return outcome
