"""stress.py COMMAND...: runs a test, and now and then pauses one of its daemons for 1.5 s.

A busy machine does the same, only more rarely. Each pause is reported on stderr. STRESS_SEED
repeats the intervals of an earlier run. The exit status is the command's.

The pause uses ptrace, because a SIGCONT would also wake a daemon that the test itself has stopped.
"""

import contextlib
import ctypes
import errno
import os
import random
import subprocess
import sys
import threading
import time
from pathlib import Path

PAUSE, BETWEEN_PAUSES = 1.5, (1, 5)  # seconds
PTRACE_SEIZE, PTRACE_INTERRUPT = 0x4206, 0x4207
ptrace = ctypes.CDLL(None, use_errno=True).ptrace
ptrace.argtypes = [ctypes.c_long] * 4


def daemons():
    """Yields the test's daemons. Their environment identifies them, also as orphans."""
    mark = f"TEST_STRESS_OWNER={os.getpid()}".encode()
    for process in sorted(Path("/proc").glob("[0-9]*")):
        with contextlib.suppress(OSError):  # it has ended, or belongs to another user
            is_daemon = (process / "comm").read_bytes().endswith((b"-raftd\n", b"tsm-proxy\n"))
            if is_daemon and mark in (process / "environ").read_bytes().split(b"\0"):
                yield process


def pause(process, results):
    """Linux resumes the daemon when the calling thread ends."""
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        name = " ".join((process / "cmdline").read_text(errors="replace").split("\0")[:5])
        for thread in map(int, os.listdir(process / "task")):
            if ptrace(PTRACE_SEIZE, thread, 0, 0) == 0:
                ptrace(PTRACE_INTERRUPT, thread, 0, 0)
            elif str(thread) == process.name:
                if ctypes.get_errno() != errno.ESRCH:
                    results.append(False)
                return
        results.append(True)
        print(f"stress: {time.strftime('%T')} pausing {name}", file=sys.stderr, flush=True)
        time.sleep(PAUSE)


def main():
    if len(sys.argv) < 2:
        return __doc__
    seed = int(os.environ.get("STRESS_SEED") or random.randrange(10**9))
    rng, results = random.Random(seed), []
    test = subprocess.Popen(sys.argv[1:], env=os.environ | {"TEST_STRESS_OWNER": str(os.getpid())})
    while test.returncode is None:
        try:
            test.wait(rng.uniform(*BETWEEN_PAUSES))
        except subprocess.TimeoutExpired:
            choice = rng.random()
            if found := list(daemons()):
                victim = found[int(choice * len(found))]
                tracer = threading.Thread(target=pause, args=(victim, results))
                tracer.start()
                tracer.join()
    refused = results.count(False)
    print(f"stress: STRESS_SEED={seed}, {sum(results)} pauses, {refused} refused", file=sys.stderr)
    # A single daemon may be exiting, or already traced by its test.
    if refused > 2 and not any(results):
        return "stress: no daemon could be paused, as ptrace is not permitted"
    return test.returncode if test.returncode >= 0 else 128 - test.returncode


if __name__ == "__main__":
    sys.exit(main())
