"""tests/bench/vans.py: the data of survey.py, three weeks of delivery vans in four shards.

`trip` has about 100 rows for each van: most vans have a few dozen, some have thousands. A van
reports in bursts, and only during a part of the weeks. No two rows have the same time, so the order
of an answer does not depend on the server. Only two fields are in every row. `charge` is a small
second measurement."""

import csv
import gzip
import json
import random

START, DAYS = 1709683200, 21  # Wednesday, 6 March 2024
RANGE = f"time >= {START}s AND time < {START + DAYS * 86400}s"
TAGS = "van", "depot", "model"
FAULTS = [f"fault_{n:02}" for n in range(12)]
INTEGERS = "odometer", "parcels", *FAULTS
COLUMNS = "time", *TAGS, "speed", "fuel", "door", "status", "street", *INTEGERS
STATES = "driving", "parked", "loading", "delivering", "break", "towed"
SYLLABLES = "ber lin ton ash wood mill oak field ham brook stone gate wick ford dale ley".split()


def moments(draw, count, taken):
    """Milliseconds that are not taken yet, in order."""
    span = DAYS * 86400_000 - 4 * 3600_000
    first, last = sorted(draw.randrange(span) for _ in range(2))
    found = []
    while len(found) < count:
        time = START * 1000 + draw.randint(first, last)
        for _ in range(min(draw.randint(1, 40), count - len(found))):
            time += draw.randint(1000, 300_000)
            while time in taken:
                time += 1
            taken.add(time)
            found.append(time)
    return sorted(found)


def rows_of(vans):
    """Those of `trip` and of `charge`, in order of time."""
    draw, taken, trips, charges = random.Random(107), set(), [], []
    streets = ["".join(draw.choices(SYLLABLES, k=3)).title() for _ in range(vans)]
    weights = [min(draw.lognormvariate(0, 1.3), 60) for _ in range(vans)]
    each = 100 * vans / sum(weights)
    for number, weight in enumerate(weights):
        tags = {"van": f"V{number * 7919 % 100003:06}", "depot": f"D{int(draw.expovariate(0.1))}",
                "model": draw.choice(("box", "chiller", "flatbed", "mini"))}
        odometer, fuel = draw.randrange(10**8), 80.0
        for time in moments(draw, 1 + int(weight * each), taken):
            odometer += draw.randrange(3000)
            fuel = fuel - draw.random() if fuel > 5 else 80.0
            row = {"time": time, **tags, "speed": round(draw.uniform(0, 120), 3),
                   "odometer": odometer}
            if draw.random() < 0.6:
                row["fuel"] = round(fuel, 2)
            if draw.random() < 0.5:
                row["street"] = f"{draw.randint(1, 99)} {draw.choice(streets)} Road"
            if draw.random() < 0.3:
                row["status"] = draw.choice(STATES)
            if draw.random() < 0.15:
                row["parcels"] = draw.randrange(200)
            if draw.random() < 0.1:
                row["door"] = draw.random() < 0.5
            if draw.random() < 0.02:
                row[draw.choice(FAULTS)] = draw.randrange(9000)
            trips.append(row)
            if draw.random() < 0.05:
                charges.append({"time": time, **tags, "kwh": round(draw.uniform(1, 60), 2)})
    return [sorted(rows, key=lambda row: row["time"]) for rows in (trips, charges)]


def line_of(name, row):
    def text(value):
        kind = type(value)
        return f'"{value}"' if kind is str else f"{value}i" if kind is int else value

    (_, time), *cells = row.items()
    tags = ",".join([f"{key}={value}" for key, value in cells[:len(TAGS)]])
    fields = ",".join([f"{key}={text(value)}" for key, value in cells[len(TAGS):]])
    return f"{name},{tags} {fields} {time}000000\n"


def write(folder, vans):
    """Makes all.lp, all.lp.gz, trip.csv, trip.jsonl and charge.csv. Returns the rows of `trip`."""
    trips, charges = rows_of(vans)
    lines = "".join([line_of("trip", row) for row in trips]
                    + [line_of("charge", row) for row in charges])
    with open(f"{folder}/all.lp", "w") as plain, gzip.open(f"{folder}/all.lp.gz", "wt", 1) as small:
        plain.write(lines)
        small.write(lines)
    with open(f"{folder}/trip.jsonl", "w") as file:
        file.writelines(json.dumps(row) + "\n" for row in trips)
    for name, rows, columns in ("trip", trips, COLUMNS), ("charge", charges, list(charges[0])):
        with open(f"{folder}/{name}.csv", "w") as file:
            writer = csv.writer(file, lineterminator="\n")
            writer.writerow(columns)
            writer.writerows(map(row.get, columns) for row in rows)
    return len(trips)
