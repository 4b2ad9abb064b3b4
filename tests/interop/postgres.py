"""tests/interop/postgres.py: a PostgreSQL cluster in a folder of its own, on a Unix socket only."""

import ctypes
import glob
import os
import shutil
import signal
import subprocess
import tempfile

from harness import Failure
from testbed import wait_until

NOBODY = 65534
PR_SET_PDEATHSIG = 1
SETTINGS = ["listen_addresses=", "fsync=off", "jit=off", "autovacuum=off", "work_mem=32MB",
            "max_parallel_workers_per_gather=0", "dynamic_shared_memory_type=mmap"]


def programs():
    """The folder with the newest server, or None."""
    found = glob.glob("/usr/lib/postgresql/*/bin/initdb")
    return os.path.dirname(max(found)) if found else None


def _quit_with_parent():
    ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGQUIT)


class Postgres:
    def __enter__(self):
        self.folder, self.process = tempfile.mkdtemp(), None
        try:
            self._start()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *exc):
        if self.process:
            self.process.send_signal(signal.SIGINT)
            self.process.wait()
        shutil.rmtree(self.folder, ignore_errors=True)

    def _start(self):
        self.how = {"cwd": self.folder, "env": {"LC_ALL": "C", "PGHOST": self.folder,
                                                "PGUSER": "test", "PGDATABASE": "postgres"}}
        if os.getuid() == 0:  # the server refuses to be root
            os.chown(self.folder, NOBODY, NOBODY)
            self.how.update(user=NOBODY, group=NOBODY, extra_groups=[])
        self._run("initdb", "-D", "data", "-U", "test", "-A", "trust", "--no-sync")
        with open(os.path.join(self.folder, "log"), "w+") as log:
            self.process = subprocess.Popen(
                [programs() + "/postgres", "-D", "data", "-k", self.folder,
                 *("--" + setting for setting in SETTINGS)], stdin=subprocess.DEVNULL, stdout=log,
                stderr=log, preexec_fn=_quit_with_parent, **self.how)
            probe, status = [programs() + "/pg_isready", "-q"], self.process.poll
            wait_until(lambda: status() is not None or subprocess.call(probe, **self.how) == 0)
            if status() is None:
                return
            log.seek(0)
            raise Failure("PostgreSQL does not start: " + log.read()[-2000:])

    def _run(self, name, *arguments, text=""):
        done = subprocess.run([os.path.join(programs(), name), *arguments], input=text, text=True,
                              capture_output=True, **self.how)
        if done.returncode:
            raise Failure("%s: %s" % (name, done.stderr[-2000:]))
        return done.stdout

    def run(self, script):
        """The lines that psql prints."""
        return self._run("psql", "-XqAt", "-v", "ON_ERROR_STOP=1", text=script).splitlines()
