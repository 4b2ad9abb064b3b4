#!/usr/bin/env python3
"""Lays the shards of a data directory out as InfluxDB 2 does, after its source of 2.7.

    influx2.py DIR HOME [--backup] [--plain] [--stamp TIME] [--bucket DB/RP=ORG:NAME]...
               [--map DB/RP=NAME/POLICY[!]]... [--filler N]

Each policy becomes a bucket "DB/RP" of the organization "acme", unless --bucket says otherwise.
--map adds a mapping, with ! a default one. --backup writes what `influx backup` would instead.
"""

import argparse
import gzip
import hashlib
import io
import json
import shutil
import struct
import tarfile
from datetime import datetime, timedelta
from pathlib import Path

PAGE = 4096
TOKEN = b"not-a-real-token-0123456789"


class Bolt:
    """Small tables are inside their value. Larger ones get leaves, and branches of four."""

    def __init__(self, tables):
        self.pages = bytearray(2 * PAGE) + self.page(2, 0x10, 0, b"").ljust(PAGE, b"\0")
        root = self.tree([(name, self.table(rows), 1) for name, rows in sorted(tables.items())])
        empty = self.add(2, 0, b"")
        for number, (top, transaction) in enumerate(((empty, 6), (root, 7))):
            count = len(self.pages) // PAGE
            head = struct.pack("<4I5Q", 0xED0CDAED, 2, PAGE, 0, top, 0, 2, count, transaction)
            digest = 0xCBF29CE484222325
            for byte in head:
                digest = (digest ^ byte) * 0x100000001B3 % 2**64
            page = self.page(number, 4, 0, head + struct.pack("<Q", digest))
            self.pages[number * PAGE : number * PAGE + len(page)] = page

    @staticmethod
    def page(number, kind, count, body):
        return struct.pack("<QHHI", number, kind, count, (15 + len(body)) // PAGE) + body

    def add(self, kind, count, body):
        number = len(self.pages) // PAGE
        self.pages += self.page(number, kind, count, body)
        self.pages += bytes(-len(self.pages) % PAGE)
        return number

    @staticmethod
    def leaf(rows):
        entries = texts = b""
        for i, (key, value, flags) in enumerate(rows):
            offset = 16 * (len(rows) - i) + len(texts)
            entries += struct.pack("<4I", flags, offset, len(key), len(value))
            texts += key + value
        return entries + texts

    def branch(self, children):
        entries = texts = b""
        for i, (key, child) in enumerate(children):
            entries += struct.pack("<IIQ", 16 * (len(children) - i) + len(texts), len(key), child)
            texts += key
        return self.add(1, len(children), entries + texts)

    def tree(self, rows):
        level = [(part[0][0], self.add(2, len(part), self.leaf(part))) for part in fours(rows)]
        while len(level) > 1:
            level = [(part[0][0], self.branch(part)) for part in fours(level)]
        return level[0][1]

    def table(self, rows):
        rows = [(key, value, 0) for key, value in sorted(rows.items())]
        if len(self.leaf(rows)) < PAGE // 4:
            return bytes(16) + self.page(0, 2, len(rows), self.leaf(rows))
        return struct.pack("<QQ", self.tree(rows), 0)


def fours(items):
    return [items[i : i + 4] for i in range(0, len(items), 4)]


def fields(message):
    """The (number, value) of a protobuf message."""
    stream, found = io.BytesIO(message), []

    def varint():
        value = shift = 0
        while (byte := stream.read(1)[0]) & 128:
            value, shift = value | (byte & 127) << shift, shift + 7
        return value | byte << shift

    while stream.tell() < len(message):
        number, wire = divmod(varint(), 8)
        found.append((number, varint() if wire == 0 else stream.read(8 if wire == 1 else varint())))
    return found


def encode(*pairs):
    def varint(n):
        return bytes([n]) if n < 128 else bytes([n & 127 | 128]) + varint(n >> 7)

    return b"".join(
        varint(8 * n) + varint(v) if isinstance(v, int) else varint(8 * n + 2) + varint(len(v)) + v
        for n, v in pairs
    )


def each(message, number):
    return [value for n, value in fields(message) if n == number]


def id_of(text):
    return hashlib.sha256(text.encode()).hexdigest()[:16]


def instant(nanoseconds):
    signed = nanoseconds - (nanoseconds >> 63 << 64)
    return (datetime(1970, 1, 1) + timedelta(microseconds=signed // 1000)).isoformat() + "Z"


class Bucket:
    def __init__(self, source, db, policy, names):
        self.source, self.policy = source, policy
        self.place = f"{db}/{each(policy, 1)[0].decode()}"
        self.org, self.name = names.get(self.place, f"acme:{self.place}").split(":", 1)
        self.id = id_of(self.place)

    def database(self):
        policy = encode((1, b"autogen"), *fields(self.policy)[1:])
        return encode((1, self.id.encode()), (2, b"autogen"), (3, policy))

    def copy(self, engine):
        for top in ("data", "wal"):
            (engine / top / self.id).mkdir(parents=True)
            if (folder := self.source / top / self.place).exists():
                shutil.copytree(folder, engine / top / self.id / "autogen")

    def archive(self, shard, path):
        with tarfile.open(path, "w:gz" if path.suffix == ".gz" else "w") as tar:
            for file in sorted((self.source / "data" / self.place / str(shard)).glob("*.t[so]m*")):
                tar.add(file, f"{self.id}/autogen/{shard}/{file.name}")
        return {"id": shard, "shardOwners": [], **entry(path)}

    def group(self, message, stem, suffix):
        values, shards = dict(fields(message)), [each(s, 1)[0] for s in each(message, 5)]
        group = {"id": values[1], "startTime": instant(values[2]), "endTime": instant(values[3])}
        if values[4]:
            return {**group, "deletedAt": instant(values[4]), "shards": []}
        files = [self.archive(n, Path(f"{stem}.{n}.tar{suffix}")) for n in shards]
        return {**group, "shards": files}

    def back_up(self, stem, suffix):
        policy = {
            "name": "autogen",
            "replicaN": 1,
            "duration": each(self.policy, 2)[0],
            "shardGroupDuration": each(self.policy, 3)[0],
            "shardGroups": [self.group(g, stem, suffix) for g in each(self.policy, 5)],
            "subscriptions": [],
        }
        return {
            "organizationID": id_of(self.org),
            "organizationName": self.org,
            "bucketID": self.id,
            "bucketName": self.name,
            "defaultRetentionPolicy": "autogen",
            "retentionPolicies": [policy],
        }


def entry(path):
    size, packed = path.stat().st_size, path.suffix == ".gz"
    return {"fileName": path.name, "size": size, "compression": int(packed)}


def rows(*objects):
    return {o["id"].encode(): json.dumps(o, separators=(",", ":")).encode() for o in objects}


def tables(meta, buckets, maps, filler):
    mappings, defaults = [], {}
    for number, text in enumerate(maps):
        place, name = text.split("=")
        bucket = next(b for b in buckets if b.place == place)
        db, rp = name.rstrip("!").split("/")
        names = {"id": f"{number + 1:016x}", "database": db, "retention_policy": rp}
        # influxd leaves "default" as it was when the mapping was made.
        mappings.append(
            {**names, "default": True, "orgID": id_of(bucket.org), "bucketID": bucket.id}
        )
        key = (id_of(bucket.org) + db).encode()
        if name.endswith("!") or key not in defaults:
            defaults[key] = names["id"].encode()
    counters = [(n, v) for n, v in fields(meta) if n in (1, 2, 3, 7, 8, 9)]
    databases = [(5, b.database()) for b in buckets]
    listed = [{"id": b.id, "orgID": id_of(b.org), "name": b.name} for b in buckets]
    listed += [
        {"id": id_of(str(i)), "orgID": id_of("acme"), "name": f"b{i}"} for i in range(filler)
    ]
    return {
        b"authorizationsv1": rows({"id": id_of("token"), "token": TOKEN.decode()}),
        b"bucketsv1": rows(*listed),
        b"dbrpdefaultv1": defaults,
        b"dbrpv1": rows(*mappings),
        b"organizationsv1": rows(*({"id": id_of(b.org), "name": b.org} for b in buckets)),
        b"v1_tsm1_metadata": {b"meta.db": encode(*counters[:3], *databases, *counters[3:])},
    }


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("source", type=Path)
    add("home", type=Path)
    add("--backup", action="store_true")
    add("--plain", action="store_true", help="the backup is not compressed")
    add("--stamp", default="20240501T120000Z")
    add("--bucket", action="append", default=[])
    add("--map", action="append", default=[])
    add("--filler", type=int, default=0, help="further buckets, which have no shards")
    args = parser.parse_args()
    meta = (args.source / "meta/meta.db").read_bytes()
    names = dict(text.split("=", 1) for text in args.bucket)
    buckets = [
        Bucket(args.source, each(db, 1)[0].decode(), policy, names)
        for db in each(meta, 5)
        for policy in each(db, 3)
    ]
    bolt = Bolt(tables(meta, buckets, args.map, args.filler)).pages
    args.home.mkdir(exist_ok=True)
    if not args.backup:
        (args.home / "influxd.bolt").write_bytes(bolt)
        for bucket in buckets:
            bucket.copy(args.home / "engine")
        return
    stem, suffix = args.home / args.stamp, "" if args.plain else ".gz"
    kv = Path(f"{stem}.bolt{suffix}")
    kv.write_bytes(bolt if args.plain else gzip.compress(bolt))
    listed = [bucket.back_up(stem, suffix) for bucket in buckets]
    manifest = {"manifestVersion": 2, "kv": entry(kv), "buckets": listed}
    Path(f"{stem}.manifest").write_text(json.dumps(manifest, indent=2))


if __name__ == "__main__":
    main()
