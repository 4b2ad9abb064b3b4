"""The field types of a split measurement."""

import signal

from checks import check_groups
from cluster import CLUSTERS
from model import expect, parse, split_series
from points import WEEKS
from registry import operation

from . import cluster_moves, data


@operation(sites=CLUSTERS)
def second_type(w, rng):
    """Only a group that is down has the field. After DROP FIELD it may get another type."""
    name = cluster_moves.place_new(w, rng, "--by", "host")
    down, up = rng.sample(w.site.groups, 2)
    series = {
        group: min(key.series for key in keys if split_series(key.series)[0] == name)
        for group, keys in check_groups(w).items()
    }
    data.store(w, "plant", "autogen", f"{series[down]} typed=1i {WEEKS[0]}\n")
    at = rng.choice(up.nodes)
    at.query(f"SELECT typed FROM autogen.{name}", "plant")
    down.stop(signal.SIGKILL)
    text = f'{series[up]} typed="" {WEEKS[0]}\n'
    response = w.site.try_write("plant", "autogen", text, at=at)
    expect(response.status == 503, "a second type is not refused", response.body)
    known = f"{series[up]} typed=2i {rng.choice(WEEKS)}\n"
    w.site.write("plant", "autogen", known, at=at)
    w.model.points |= parse(known, "plant", "autogen")
    down.start()
    w.site.settle()
    w.site.query(f"DROP FIELD typed FROM {name}", "plant")
    w.model.remove(lambda key: key.field == "typed" and key.series in series.values())
    return data.store(w, "plant", "autogen", text)
