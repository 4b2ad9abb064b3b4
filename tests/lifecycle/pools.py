"""The three kinds of pool, as an administrator reaches them without tsmkit.

A pool object keeps its identity when it moves; only url() changes.
"""

import contextlib
import re
from urllib.parse import quote

import s3
from machine import request
from model import expect


def body(response):
    expect(response.status < 300, "the pool refuses the test", response.body)
    return response.body


class Pool:
    """A kind of pool adds url(), names(), get(), put() and delete()."""

    def __init__(self, world):
        self.machine = world.machine
        self.place = self.new_place()
        self.used = False  # by an upload run
        self.moved = False

    def new_place(self):
        return f"{self.machine.root.name}-{self.machine.path('pool').name}"

    def upgrade(self):
        """Restarts the programs of tsmkit that serve the pool."""

    def objects(self):
        return sorted(name for name in self.names() if name.endswith(".tsm"))

    def take(self, names):
        taken = {name: self.get(name) for name in names}
        for name in taken:
            self.delete(name)
        return taken

    def give(self, objects):
        for name, content in objects.items():
            self.put(name, content)

    def move(self):
        objects = self.take(self.names())
        self.place, self.moved = self.new_place(), True
        self.give(objects)

    @contextlib.contextmanager
    def unmounted(self):
        """The pool looks empty. What is written meanwhile is hidden afterwards."""
        objects = self.take(self.names())
        yield
        self.take(self.names())
        self.give(objects)

    @contextlib.contextmanager
    def short_listing(self, names):
        """Listings lack at least these objects, as when somebody is still copying them back."""
        objects = self.take(names)
        yield
        self.give(objects)


class Folder(Pool):
    def new_place(self):
        path = self.machine.backup_disk / self.machine.path("pool").name
        path.mkdir()
        return path

    def url(self):
        return f"file://{self.place}"

    def names(self):
        return [str(p.relative_to(self.place)) for p in self.place.rglob("*") if p.is_file()]

    def get(self, name):
        return (self.place / name).read_bytes()

    def put(self, name, content):
        (self.place / name).parent.mkdir(parents=True, exist_ok=True)
        (self.place / name).write_bytes(content)

    def delete(self, name):
        path = self.place / name
        path.unlink()
        while (path := path.parent) != self.place and not any(path.iterdir()):
            path.rmdir()


class Bucket(Pool):
    def __init__(self, world):
        super().__init__(world)
        self.minio = world.setup.minio
        self.endpoint = s3.Endpoint(self.machine, self.minio, lambda: world.key)

    def url(self):
        return f"s3://{s3.BUCKET}/{self.place}?endpoint={self.endpoint.url}&path-style"

    def ask(self, method, name, content=b""):
        target = quote(f"/{s3.BUCKET}/{self.place}/{name}")
        return body(s3.signed(self.minio, method, target, content))

    def names(self):
        target = f"/{s3.BUCKET}?list-type=2&prefix={self.place}%2F"
        return re.findall("<Key>[^/]*/([^<]*)", body(s3.signed(self.minio, "GET", target)).decode())

    def get(self, name):
        return self.ask("GET", name)

    def put(self, name, content):
        self.ask("PUT", name, content)

    def delete(self, name):
        self.ask("DELETE", name)

    def change_address(self):
        self.endpoint.behaviour = lambda *_: s3.refusal(404, "NoSuchBucket")
        self.endpoint = s3.Endpoint(self.machine, self.minio, self.endpoint.key)
        self.moved = True

    def short_listing(self, _names):
        return self.endpoint.behaving(s3.short_listing)


class Stores(Pool):
    """Two stores, so each has every object."""

    def __init__(self, world):
        super().__init__(world)
        self.servers = {self.machine.port(): None for _ in range(2)}
        self.start()

    def start(self):
        for port in self.servers:
            options = ["-d", f"store{port}", "--bind", f"127.0.0.1:{port}", "--reserve", "1M"]
            self.servers[port] = self.machine.serve(port, "tsm-raftd", "--role", "store", *options)

    def upgrade(self):
        for server in self.servers.values():
            server.terminate()
            self.machine.finish(server)
        self.start()

    def url(self):
        return ",".join(f"http://127.0.0.1:{port}" for port in self.servers) + f"/{self.place}"

    def ask(self, method, target, content=None):
        return [request(port, method, f"/objects{target}", content) for port in self.servers]

    def names(self):
        newest = {}
        listing = b"".join(map(body, self.ask("GET", f"?prefix={self.place}/"))).decode()
        for digest, _, _, name in sorted(map(str.split, listing.splitlines()), key=lambda r: r[2]):
            newest[name.split("/", 1)[1]] = digest
        return [name for name, digest in newest.items() if digest != "gone"]

    def get(self, name):
        copies = [r for r in self.ask("GET", f"/{self.place}/{name}") if r.status != 404]
        return body(max(copies, key=lambda r: r.getheader("X-Tsm-Version", "")))

    def put(self, name, content):
        for response in self.ask("PUT", f"/{self.place}/{name}", content):
            body(response)

    def delete(self, name):
        for response in self.ask("DELETE", f"/{self.place}/{name}?forget={'f' * 16}"):
            body(response)


POOLS = {"folder": Folder, "bucket": Bucket, "stores": Stores}
