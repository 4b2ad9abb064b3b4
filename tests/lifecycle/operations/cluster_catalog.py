"""A database is dropped and created again, beside a group that is down."""

from cluster import CLUSTERS
from model import expect
from points import WEEKS
from registry import operation

from .cluster_members import ENDS

NAME = "again"


@operation(sites=CLUSTERS)
def create_again_without_group(w, rng):
    site, proxy = w.site, rng.choice(w.site.proxies)
    first, other = site.groups
    old, new = (f"m,host=a i={value}i {WEEKS[0] + value}\n" for value in (1, 2))
    site.query(f"CREATE DATABASE {NAME}")
    site.order("place", f"{NAME}.m", other.number)
    site.write(NAME, "autogen", old, at=proxy)
    other.stop(rng.choice(ENDS))
    site.query(f"DROP DATABASE {NAME}", at=rng.choice(first.nodes))
    refusal = rng.choice([proxy, *first.nodes]).ask("POST", "/query", q=f"CREATE DATABASE {NAME}")
    expect(refusal.status == 503, "a name is free before its drop is confirmed", refusal.body)
    other.start()
    other.settle()
    site.query(f"CREATE DATABASE {NAME}")
    site.write(NAME, "autogen", new)
    answer = proxy.ask("GET", "/query", db=NAME, q="SELECT sum(i) FROM m").body
    expect(b",2]]" in answer, "the new database has other points than the new one", answer)
    site.query(f"DROP DATABASE {NAME}")
    return True
