"""The points that runs write. There are few series and times, so that operations meet."""

SECOND = 10**9
DAY = 86400 * SECOND
DATABASES = ("plant", "odd d.b-é")
LIVE = "live"  # the database of continuous queries; the model does not have its points
POLICIES = ("autogen", "long term")
SERIES = ("m,host=a", "m,host=b", "m,f=tag,host=c", r"o\ d\,é,host=a", r"o\ d\,é,host=x\=\ y")
# Mondays, four weeks apart. No shard has two of them.
WEEKS = tuple(1578268800 * SECOND + n * 28 * DAY for n in range(3))
# Days of those weeks. After ALTER ... SHARD DURATION a new shard is cut at that of the other day.
DAYS = (0, 2)
SECONDS = 8
# A file is only evicted if its blocks are much larger than its index.
BALLAST = 1000


def line(rng, series, week, time):
    fields = {
        "f": rng.randrange(-999, 999) + 0.125,
        "i": f"{rng.randrange(-(2**40), 2**40)}i",
        "u": f"{rng.randrange(2**64)}u",
        "b": rng.choice(("true", "false")),
        r"odd\ field": r'"a \"b\", c=\\"',
        "changing": ("1.5", "2i", '"three"')[WEEKS.index(week)],
    }
    chosen = ",".join(f"{name}={fields[name]}" for name in rng.sample(sorted(fields), 3))
    return f'{series} s="{rng.randbytes(BALLAST).hex()}",{chosen} {time}\n'


def batch(rng, days):
    """Returns line protocol for one or two weeks, out of order."""
    return "".join(
        line(rng, series, week, week + rng.choice(days) * DAY + second * SECOND)
        for week in rng.sample(WEEKS, rng.randint(1, 2))
        for series in rng.sample(SERIES, 3)
        for second in rng.sample(range(SECONDS), 3)
    )
