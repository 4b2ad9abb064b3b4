"""The state of one run: a site, its pools and backups, and the model."""

import json
from collections import namedtuple

from cluster import CLUSTERS
from machine import expect, retry
from model import Model
from network import Network
from pools import POOLS
from remote_pools import REMOTE_POOLS
from sites import SITES, age_files, files

# What all runs share: folders of programs, pause.so, MinIO's port. `last` and `minio` may be None.
# Runs that damage disks have bad_disk.so. Runs whose network fails have source_address.so, and
# start their own MinIO: `minio` is then the program.
Setup = namedtuple(
    "Setup", "programs last pause minio bad_disk source_address", defaults=[None, None]
)


class World:
    def __init__(self, setup, scene, machine):
        self.setup, self.scene, self.machine = setup, scene, machine
        self.outdated = scene.release == "last"
        machine.programs = setup.last if self.outdated else setup.programs
        self.model = Model()
        self.backups = {}  # by name
        self.went_back, self.renewed = False, set()  # names of the backups made since
        self.waiting = []
        self.edits = []  # that can be undone, oldest first
        self.released_elsewhere = set()  # objects whose tails another member took away on purpose
        self.had_dense = False  # the site, or a backup of it, may be closed to influxd
        self.had_influxd = False  # influxd has run on the directory of the site
        self.damaged = False  # daemons have had a reason for an alarm
        if setup.bad_disk:
            machine.env |= machine.preloading(setup.bad_disk)
            machine.env["FULL_DISK"] = str(machine.root / "full")
        if setup.source_address:
            machine.network = Network(machine, setup.source_address)
        self.focus = None  # a key that operations take instead of drawing one
        machine.env["AWS_SHARED_CREDENTIALS_FILE"] = str(machine.root / "credentials")
        machine.env["AWS_CONFIG_FILE"] = str(machine.root / "aws-config")
        self.runs_commands, self.key_by_command = machine.programs != setup.last, False
        self.change_key()
        self.pools = []
        self.pool, self.second_pool = self.new_pool(), None
        self.open_site(machine.path("site"))

    @property
    def up_to_date(self):
        """No program of the last release answers."""
        return self.machine.programs != self.setup.last and getattr(self.site, "upgraded", True)

    def open_site(self, directory):
        self.site = (SITES | CLUSTERS)[self.scene.site](self.machine, directory)
        self.steady_leader()
        self.site.start()

    def steady_leader(self):
        """Tools run on the directory of a group's leader, so a pause must not cost it the lead."""
        if self.scene.site == "group":
            for node in self.site.nodes:
                node.options += ["--election-timeout", "3s"]

    def new_pool(self, kind=None):
        kinds = POOLS | REMOTE_POOLS if self.setup.source_address else POOLS
        self.pools.append(kinds[kind or self.scene.pool](self))
        return self.pools[-1]

    def change_key(self):
        """Every other key comes from a command, unless the run began with the last release."""
        self.key = self.machine.path("key").name
        self.key_by_command = self.runs_commands and not self.key_by_command
        self.write_profile(self.key, "secret")

    def write_profile(self, key, secret):
        lines = f"aws_access_key_id={key}\naws_secret_access_key={secret}"
        if self.key_by_command:
            output = json.dumps({"Version": 1, "AccessKeyId": key, "SecretAccessKey": secret})
            lines = f"credential_process=echo '{output}'"
        path = self.machine.root / "credentials.new"
        path.write_text(f"[default]\n{lines}\n")
        path.rename(self.machine.env["AWS_SHARED_CREDENTIALS_FILE"])

    def tails(self, directory=None):
        """A killed command may leave a tail beside its file. That file is not evicted."""
        directory = directory or self.site.dir
        local = files(directory, "*.tsm")
        return {t for t in files(directory, "*.tsm.tail") if t.with_suffix("") not in local}

    def local_files(self):
        return files(self.site.dir, "*.tsm")

    def kept(self, kind=object):
        return [backup for backup in self.backups.values() if isinstance(backup, kind)]

    def ship_command(self, *options, directory=None):
        return "tsm-ship", "-d", directory or self.site.dir, "--to", self.pool.url(), *options

    def ship(self, *options, directory=None, ok=(0,)):
        if self.scene.site == "group" and not directory and 75 not in ok:
            for note in self.machine.root.glob("*/ship/released"):
                if note.parents[1].name != self.site.dir.name:
                    self.released_elsewhere.update(note.read_text().split()[::2])
            # The lead may have moved: a leader that has noticed damage hands it over.
            done = self.machine.run(*self.ship_command(*options), ok=(*ok, 75))
            if done.returncode != 75:
                return done
            expect("leads the group" in done.err, "tsm-ship exits with 75", done.err)
            self.site.settle()
        return self.machine.run(*self.ship_command(*options, directory=directory), ok=ok)

    def compact(self, *options, directory=None):
        """A daemon that compacts by itself makes the command skip a shard (75)."""
        command = "tsm-compact", "-d", directory or self.site.dir, *options
        ok = (0,) if self.scene.site == "directory" else (0, 75)
        if self.machine.run(*command, ok=ok).returncode:
            retry("a compaction", lambda: self.machine.run(*command))

    def table(self, option):
        """Returns the rows of --list or --waiting."""
        text = self.machine.run("tsm-ship", "--to", self.pool.url(), option).out
        return [line.split("\t") for line in text.splitlines()]

    def age(self):
        """Days pass: all points are in files, and these count as finished."""
        if self.scene.site != "directory" or not self.pool.used:
            self.ship()  # makes a daemon write its files
        self.pool.used = True
        age_files(self.site.dir)

    def no_grace(self):
        """Returns the options of an upload run that frees all that waits."""
        self.waiting = [waiting for waiting in self.waiting if waiting.pool is not self.pool]
        return ["--grace", "0"]
