"""Deletes that must not reach further than they were meant to."""

from cluster import CLUSTERS
from model import Difference, expect, split_series
from points import POLICIES
from registry import POINTS, operation

from .data import ensure, some_key, store


def refusal(w, text, db):
    try:
        w.site.query(text, db)
    except Difference as failure:
        return str(failure)
    return ""


def misspell(w, rng, key):
    name, tags = split_series(key.series)
    condition = rng.choice(
        ("hostname != 'a'", "HOST !~ /a/", f'host != "{tags["host"]}"', "'host' != 'a'")
    )
    if tags["host"] in ("b", "f"):  # also the names of fields
        condition = "hos = ''"
    text = f'{rng.choice(("DELETE", "DROP SERIES"))} FROM "{name}" WHERE {condition}'
    found = refusal(w, text, key.db)
    expect("quotes" in found, "a slip is not refused", f"{text}: {found}")


def repeat(w, rng, key):
    """The first delete takes the only value of the field. Servers take turns."""
    field = f"flag{rng.randrange(3)}"
    w.site.write(key.db, key.rp, f'{key.series} {field}="bad" {key.time}\n')
    w.model.remove(lambda k: k._replace(field=key.field) == key)
    text = f"DELETE FROM \"{split_series(key.series)[0]}\" WHERE {field} != 'ok'"
    w.site.query(text, key.db)
    found = refusal(w, text, key.db)  # it passes if the field is still listed, or no point is left
    expect(not found or f"{field}::field" in found, "a statement fails", found)
    w.site.query(text.replace(" !=", "::field !="), key.db)


def name_policy(w, key):
    other = next(rp for rp in POLICIES if rp != key.rp)
    ensure(w, key.db, other)
    store(w, key.db, other, f'{key.series} s="stays" {key.time}\n')
    place = "-d", w.site.dir, "-b", key.db, "-p", key.rp
    w.site.run("tsm-query", *place, f"DELETE WHERE time = {key.time}")
    w.model.remove(lambda k: k[:2] == key[:2] and k.time == key.time)


@operation(POINTS, cluster=True)
def delete_with_slips(w, rng):
    key = some_key(w, rng)
    store(w, key.db, key.rp, f'{key.series} s="goes" {key.time}\n')
    misspell(w, rng, key)
    repeat(w, rng, key)
    if w.scene.site not in CLUSTERS:
        name_policy(w, key)
    return True
