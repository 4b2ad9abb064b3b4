"""What a site must hold: a map from (database, policy, series, field, time) to a typed value.

Names and values are kept as line protocol writes them, so `4`, `4i` and `"4"` differ.
"""

import re
from collections import namedtuple

Key = namedtuple("Key", "db rp series field time")
LINE = re.compile(r"((?:[^\\ ]|\\.)+) (.*) (-?\d+)")
FIELD = re.compile(r'((?:[^\\=]|\\.)+)=("[^"\\]*(?:\\.[^"\\]*)*"|[^,]+),?')


class Difference(Exception):
    """The programs did not do what the model expects. Shrinking preserves `kind`."""

    def __init__(self, kind, detail=""):
        super().__init__(f"{kind}: {detail}" if detail else kind)
        self.kind = kind


def expect(condition, kind, detail=""):
    if not condition:
        raise Difference(kind, detail)


class Model:
    def __init__(self, policies=(), points=()):
        self.policies = set(policies)  # of (database, policy)
        self.points = dict(points)

    def copy(self):
        return Model(self.policies, self.points)

    def remove(self, matches):
        """Removes the points whose key matches. Returns whether there were any."""
        before = len(self.points)
        self.points = {key: value for key, value in self.points.items() if not matches(key)}
        return len(self.points) < before


def split_series(series):
    """Returns the measurement and the tags, without escapes."""
    name, *tags = (part.replace("\\", "") for part in re.split(r"(?<!\\),", series))
    return name, dict(tag.split("=", 1) for tag in tags)


def parse(text, db=None, rp=None):
    """Returns the points of line protocol, with or without the comments of `export --header`."""
    points = {}
    for line in text.splitlines():
        if line.startswith("# CONTEXT-DATABASE:"):
            db = line.split(":", 1)[1]
        elif line.startswith("# CONTEXT-RETENTION-POLICY:"):
            rp = line.split(":", 1)[1]
        elif not line.startswith("#"):
            series, fields, time = LINE.fullmatch(line).groups()
            for field, value in FIELD.findall(fields):
                key = Key(db, rp, series, field, int(time))
                expect(key not in points, "two values at one time", key)
                points[key] = value
    return points


def compare(what, found, least, most=None):
    """`found` has all of `least`, and no item outside `most` (default: the items of `least`)."""
    missing = least.items() - found.items()
    extra = found.items() - (least.items() if most is None else most)
    if missing or extra:
        raise Difference(
            f"{what} differs",
            f"{len(missing)} of {len(least)} values are missing, {len(extra)} are unexpected; "
            f"first: {min(missing or extra)!s:.200}",
        )
