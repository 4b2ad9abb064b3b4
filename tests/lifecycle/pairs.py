"""Coverage of pairs of operations, and the draw that steers toward uncovered ones.

(A, B) is covered when both had their effect in one run, B at most WINDOW steps after A. The steps
between them leave room for what B needs, such as a write and an eviction after a DROP.
"""

from collections import Counter

from cluster import CLUSTERS
from registry import OPERATIONS, REPLICATED

WINDOW = 3


def impossible(first, second, scenes):
    """Returns why no run can have this pair, or None."""
    if not any(first.fits(scene) and second.fits(scene) for scene in scenes):
        return "no site has both"
    if second.name == "upgrade" and first is second:
        return "a run upgrades once"
    if second.name == "upgrade" and not first.early:
        return "the last release lacks the first, or gets it wrong"
    return None


def classify(operations, scenes):
    """Maps each pair of names to the reason why it is impossible, or to None."""
    return {(a.name, b.name): impossible(a, b, scenes) for a in operations for b in operations}


def covered(effects):
    """`effects` has a name for each step, or None where the step had no effect."""
    return {
        (first, second)
        for n, second in enumerate(effects)
        for first in effects[max(0, n - WINDOW) : n]
        if first and second
    }


def draw(world, rng, names, uncovered, effects, length, first):
    """Yields `length` steps, or more to reach all of `first`. The caller appends to `effects`."""
    goal, first, in_vain = None, list(first), Counter()
    upgrade_at = min(rng.randint(3, 8), length // 3)
    while len(effects) < length or first:
        allowed = {name for name in names if OPERATIONS[name].allowed(world)}
        wanted = {pair for pair in uncovered - covered(effects) if pair[1] in allowed}
        if world.outdated and (first[0] not in allowed if first else len(effects) >= upgrade_at):
            goal = "upgrade"
        elif first:
            goal = first[0]
        elif not goal:
            harmful = {name for name in allowed if OPERATIONS[name].harmful}
            if harmful:  # they take turns with the others, unsteered: pairs far outnumber runs
                turn = allowed - harmful if harmful.intersection(effects[-1:]) else harmful
                allowed = {rng.choice(sorted(turn))}
            goal = best(rng, sorted(allowed - {"upgrade"}), wanted, effects[-WINDOW:], in_vain)
        step = OPERATIONS[goal]
        while provider := step.lacks(world):
            step = provider
        yield step.name, rng.randrange(1000)
        if not effects[-1]:
            in_vain[goal] += 1
        if goal in first[:1] and (effects[-1] == goal or in_vain[goal] > 2):
            del first[0]
        if step.name == goal or not effects[-1]:
            goal = None


def best(rng, names, wanted, recent, in_vain):
    """Prefers what completes wanted pairs, then what begins some. Rare scenes count more."""
    begins = Counter(first for first, _ in wanted)

    def score(name):
        op = OPERATIONS[name]
        gain = sum((first, name) in wanted for first in set(recent))
        gain += 2 * ((name, "upgrade") in wanted and name not in recent)
        if begins[name] and name not in recent:
            gain += 0.5 + begins[name] / len(names)
        sites = CLUSTERS if op.sites is REPLICATED else op.sites  # those take long
        rarity = 1 + 1 / (len(sites) * len(op.pools))
        return gain * rarity / (1 + in_vain[name]) + rng.random() / 2

    return max(names, key=score)
