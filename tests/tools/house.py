"""Simulates the house of docs/meters.md for two years, for recipes.bats.

Prints what its faulty meters report, as line protocol. Writes a CSV file for each heading of the
page, with the true answer. That is summed from the loads, never from the readings.
"""

import random
from collections import Counter, defaultdict
from datetime import datetime
from pathlib import Path
from zoneinfo import ZoneInfo

ZONE = ZoneInfo("Europe/Berlin")
HOUR = 3600
SLOT = 1200  # a meter is read in the last second of each
CONSUMERS = ("car", "heat", "rooms")
rng = random.Random(1)


def epoch(*date):
    return int(datetime(*date, tzinfo=ZONE).timestamp())


BEGIN, END = epoch(2023, 1, 1), epoch(2025, 1, 1)
# No consumer's meter is read. As the page says, that use counts when the readings resume.
OUTAGE = range(epoch(2024, 4, 29, 15), epoch(2024, 5, 3, 9))
# The heating runs through the days with 23 and 25 hours, and reports nothing on them.
FROSTS = [range(t, t + 60 * HOUR) for t in (epoch(2024, 3, 30), epoch(2024, 10, 26))]


class Meter:
    def __init__(self, series, reading):
        self.series, self.reading, self.resets = series, reading, 0
        print(f"{series} kwh={reading} {BEGIN - 1}")

    def run(self, hour, loads, silent=False):
        """Any reading has noise. Those inside the hour may be lost, or 0."""
        for n, kwh in enumerate(loads, 1):
            self.reading += kwh
            luck = rng.random() if n < len(loads) else 1
            noise = rng.uniform(-0.001, 0.001) if self.reading > 1 else 0
            if luck > 0.1 and not silent:
                shown = self.reading + noise if luck > 0.12 else 0
                print(f"{self.series} kwh={shown:.5f} {hour + n * SLOT - 1}")


class Heating:
    running = None

    def run(self, start, month):
        """Returns the hours for which it runs in the slot."""
        before, at = self.running, 0
        if before is None or any(start in frost for frost in FROSTS):
            self.running = True
        elif rng.random() < 0.1:
            self.running, at = month not in (6, 7, 8) and not before, rng.randrange(SLOT)
        if self.running != before:
            print(f"heating running={self.running} {start + at}")
        return (bool(before) * at + self.running * (SLOT - at)) / HOUR


def simulate():
    """Yields for each hour: its local time, use by meter, yield, price, hours of heating."""
    meters = {name: Meter(f"energy,meter={name}", rng.randrange(900, 9000)) for name in CONSUMERS}
    solar, heating, price, used = Meter("solar", 9), Heating(), None, Counter()
    for hour in range(BEGIN, END, HOUR):
        local, slots = datetime.fromtimestamp(hour, ZONE), range(hour, hour + HOUR, SLOT)
        if price is None or (local.month not in (12, 1) and rng.random() < 0.3):
            price = rng.randrange(-5, 60) / 100
            print(f"price eur={price} {hour}")
        heated = [heating.run(start, local.month) for start in slots]
        loads = {
            "car": [3.5 * (local.day % 3 == 1 and local.hour in (0, 5, 22)) for _ in slots],
            "heat": [2.5 * hours for hours in heated],
            "rooms": [rng.uniform(0.1, 0.4) for _ in slots],
        }
        for name, meter in meters.items():
            if loads[name][0] and not used[name] and meter.reading > 100 and rng.random() < 0.005:
                meter.reading, meter.resets = 0, meter.resets + 1
            meter.run(hour, loads[name], hour in OUTAGE)
            used[name] += sum(loads[name])
        sunny = 8 <= local.hour < 17 and (local.month, local.day) != (1, 17)  # snow
        made = [rng.uniform(0.2, 1) * sunny for _ in slots]
        if local.hour == 0:
            solar.reading = 0
        solar.run(hour, made)
        yield local, {} if hour in OUTAGE else used, sum(made), price, sum(heated)
        if hour not in OUTAGE:
            used = Counter()
    assert all(meter.resets > 1 for meter in meters.values())


def main():
    answers = defaultdict(dict)  # by heading, and by a row with {} for each sum

    def add(heading, row, *values):
        sums = answers[heading].setdefault(row, [0] * len(values))
        for i, value in enumerate(values):
            sums[i] += value

    for local, used, made, price, heated in simulate():
        day, month = epoch(local.year, local.month, local.day), epoch(local.year, local.month, 1)
        total, by_day = sum(used.values()), 6 <= local.hour < 22
        add("Year beside year", (BEGIN, "{}", local.month, local.year), total)
        for name, kwh in used.items():
            add("Storing months", (name, month, "{}"), kwh)
        if local.year == 2024:
            for name in CONSUMERS:
                add("Use by day", (name, day, "{}"), used.get(name, 0))
            add("Use by month", (month, "{}"), total)
            add("Day and night tariff", (month, "{},{}"), total * by_day, total * (not by_day))
            add("Cost at a changing price", (month, "{}"), total * price)
            add("Production minus consumption", (day, "{}"), made - total)
            add("Hours in a state", (day, "{}"), heated)
    for heading, rows in answers.items():
        lines = (",".join(map(str, row)).format(*rows[row]) + "\n" for row in sorted(rows))
        Path(heading).write_text("".join(lines))


main()
