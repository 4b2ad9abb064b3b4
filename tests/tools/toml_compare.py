"""toml_compare.py TOML_JSON SEED COUNT: our reader and tomllib agree on random documents."""
import json
import random
import subprocess
import sys

import tomllib

SCALARS = """true false 0 -0 +17 1_000 0xdead_BEEF 0o17 0b101 9223372036854775807
-9223372036854775808 0x7fffffffffffffff 0.5 -1e06 1_0.0_1E+2 inf -nan 2024-02-29 23:59:59.25
2001-12-31T00:10:20Z 1999-01-30t01:02:03.4-07:30""".split() + ["2020-10-10 10:10:10"]
PIECES = ["a", " ", "é", "😀", "#", "\t", "\\n", "\\\\", '\\"', "\\u0000", "\\uD7ff", "\\U0010FFFF"]
NOISE = "\"'\\[]{}=,.#_-+:0189abeExoTZu \t\n\r\0\x7fé"
rng = random.Random(int(sys.argv[2]))


def some(make, most, least=0):
    return [make() for _ in range(rng.randint(least, most))]


def key():
    names = rng.choices(["a", "a", "b", "b", '"a"', "'b'", '""', "1-_"], k=rng.randint(1, 3))
    return rng.choice([".", " . "]).join(names)


def pair(depth=0):
    return key() + rng.choice(["=", " = "]) + value(depth)


def value(depth):
    kind = rng.randrange(6 if depth < 2 else 4)
    if kind < 3:
        return rng.choice(SCALARS)
    if kind == 3:
        quote = rng.choice("'\"") * rng.choice([1, 3])
        pieces = PIECES + ["\n", "\r\n", "\\ \n\n ", "'", '"'] * (len(quote) - 1)
        return quote + "".join(some(lambda: rng.choice(pieces), 5)) + quote
    if kind == 4:
        items = rng.choice([",", " , # c\n"]).join(some(lambda: value(depth + 1), 3))
        return "[" + items + rng.choice(["]", "\n]", ",]"])
    return "{" + ", ".join(some(lambda: pair(depth + 1), 3)) + "}"


def line():
    form = rng.choice(["", "", "", "[%s]", " [ %s ] # c", "[[%s]]"])
    return form % key() if form else pair()


def document():
    text = rng.choice(["\n", "\r\n"]).join(some(line, rng.choice([1, 7]), 1))
    for _ in range(rng.choice([0, 0, 1, 2])):
        at = rng.randint(0, len(text))
        text = text[:at] + rng.choice(NOISE) * rng.randrange(2) + text[at + rng.randrange(2):]
    return text


def typed(v):
    if isinstance(v, dict):
        return {name: typed(item) for name, item in v.items()}
    if isinstance(v, list):
        return [typed(item) for item in v]
    if isinstance(v, bool):
        return "b" + str(v).lower()
    if isinstance(v, int):
        v.to_bytes(8, "big", signed=True)  # ours have 64 bits
        return f"i{v}"
    if isinstance(v, bytes):
        return "f" + v.decode()
    return "s" + v if isinstance(v, str) else "t"


def expected(text):
    try:
        return typed(tomllib.loads(text, parse_float=str.encode))
    except (tomllib.TOMLDecodeError, OverflowError):
        return None


texts = [document() for _ in range(int(sys.argv[3]))]
output = subprocess.check_output(sys.argv[1], input=b"".join(t.encode() + b"\xff" for t in texts))
trees = [json.loads(row) for row in output.splitlines()]
for source, tree in zip(texts, trees, strict=True):
    assert tree == expected(source), (source, tree, expected(source))
print(f"{len(texts)} documents, {trees.count(None)} refused")
assert 0.2 < trees.count(None) / len(texts) < 0.8
