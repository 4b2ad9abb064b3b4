"""tests/bench/files.py: 100,000 files, with the kernel's default limit on descriptors.

Called by run.sh. Environment: BUILD; SHARDS, FILES (per shard), VALUES (per series and file).
"""

import glob
import os
import resource
import shutil
import struct
import time
import zlib
from concurrent.futures import ThreadPoolExecutor

from measure import Failed, run
from release import ask, daemon
from results import BUILD, WORK, fresh

SHARDS = int(os.environ.get("SHARDS", "100"))
FILES = int(os.environ.get("FILES", "1000"))
VALUES = int(os.environ.get("VALUES", "1"))
HOUR = 3600 * 10**9
PER_SERIES = SHARDS * FILES * VALUES


def tsm_file(start):
    """Two series with VALUES times the integer 1, not compressed."""
    times = struct.pack(">Bq", 0, start) + struct.pack(">q", 1) * (VALUES - 1)
    n = len(times)
    length = bytes([n] if n < 128 else [n & 127 | 128, n >> 7])
    block = b"\1" + length + times + struct.pack(">Bq", 0, 2) + bytes(8 * (VALUES - 1))
    block = struct.pack(">I", zlib.crc32(block)) + block
    data, index = b"\x16\xd1\x16\xd1\1", b""
    for key in (b"m,h=a#!~#v", b"m,h=b#!~#v"):
        index += struct.pack(">H", len(key)) + key
        index += struct.pack(">BHqqQI", 1, 1, start, start + VALUES - 1, len(data), len(block))
        data += block
    return data + index + struct.pack(">Q", len(data))


def fill(directory):
    lines = os.path.join(WORK, "hours.lp")
    with open(lines, "w") as f:
        f.writelines(f"other v=1i {i * HOUR}\n" for i in range(SHARDS))
    run([BUILD + "/tsm-query", "-d", directory, "CREATE DATABASE bench WITH SHARD DURATION 1h"])
    run([BUILD + "/tsm-ingest", "-q", "-d", directory, "-b", "bench", lines])
    for folder in glob.glob(directory + "/data/bench/autogen/*"):
        start = (int(os.path.basename(folder)) - 1) * HOUR
        for i in range(FILES):
            with open(f"{folder}/{i + 2:09}-000000001.tsm", "wb") as f:
                f.write(tsm_file(start + i * VALUES))


def step(name, program, *arguments):
    cost = run([f"{BUILD}/{program}", *arguments])
    print(f"{name:36} {cost.cpu:6.1f} s of CPU {cost.memory / 1e6:6.0f} MB", flush=True)
    return cost.out


def query(directory, text):
    return step(text, "tsm-query", "-d", directory, "-b", "bench", text)


def expect(found, expected):
    if found != expected:
        raise Failed(f"{found} instead of {expected}")


def serve(directory):
    before, began = os.times(), time.monotonic()
    with daemon(BUILD, directory) as url, ThreadPoolExecutor(4) as pool:
        ready = time.monotonic() - began
        for answer in pool.map(lambda _: ask(url, "SELECT sum(v) FROM m"), range(4)):
            expect(answer.get("error") or answer["series"][0]["values"][0][1], 2 * PER_SERIES)
    cpu = sum(os.times()[2:4]) - sum(before[2:4])
    print(f"{'daemon, four sums at once':36} {cpu:6.1f} s of CPU, ready after {ready:.1f} s")


def main():
    resource.setrlimit(resource.RLIMIT_NOFILE, (1024, 4096))
    os.makedirs(WORK, exist_ok=True)
    directory = fresh("files")
    fill(directory)
    expect(query(directory, "SELECT * FROM m").count(b"\n"), 2 * PER_SERIES + 1)
    expect(query(directory, "SHOW SERIES").count(b"m,h="), 2)
    serve(directory)
    expect(step("export", "tsm-inspect", "export", directory).count(b"m,h="), 2 * PER_SERIES)
    step("report", "tsm-inspect", "report", directory)
    query(directory, "DELETE FROM m WHERE h = 'a'")
    expect(int(query(directory, "SELECT sum(v) FROM m").split(b",")[-1]), PER_SERIES)
    step("verify", "tsm-inspect", "verify", directory)
    step("compaction", "tsm-compact", "-d", directory)
    expect(int(query(directory, "SELECT sum(v) FROM m").split(b",")[-1]), PER_SERIES)
    shutil.rmtree(directory)


if __name__ == "__main__":
    main()
