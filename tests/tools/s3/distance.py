"""tests/tools/s3/distance.py PORT SERVER_PORT MILLISECONDS: a relay before an object store. It
delays and counts each request for a range of bytes. It answers two requests itself:

  GET /~counts    JSON since the last call: `requests` for ranges, their `bytes`, the number of
                  `objects`, the most requests `at_once`, and new `connections` that asked for one
  GET /~gather/N  holds back the next requests until N are waiting, for 5 seconds at most
"""

import asyncio
import contextlib
import json
import re
import sys

PORT, SERVER_PORT, MILLISECONDS = map(int, sys.argv[1:])


class Relay:
    def __init__(self):
        self.ranges = []  # (object, bytes, requests at that time, first of its connection)
        self.waiting = 0
        self.quorum = 0
        self.gathered = asyncio.Event()

    def command(self, path):
        if path.startswith(b"/~gather/"):
            self.quorum = int(path.split(b"/")[2])
            self.gathered.clear()
            return {}
        ranges, self.ranges = self.ranges, []
        return {
            "requests": len(ranges),
            "objects": len({r[0] for r in ranges}),
            "bytes": sum(r[1] for r in ranges),
            "at_once": max((r[2] for r in ranges), default=0),
            "connections": sum(r[3] for r in ranges),
        }

    async def delay(self, path, size, first):
        self.waiting += 1
        self.ranges.append((path, size, self.waiting, first))
        if self.waiting < self.quorum:
            with contextlib.suppress(asyncio.TimeoutError):
                await asyncio.wait_for(self.gathered.wait(), 5)
        self.quorum = 0
        self.gathered.set()
        await asyncio.sleep(MILLISECONDS / 1000)
        self.waiting -= 1

    async def requests(self, reader, client, server):
        first = True
        while True:
            head = await reader.readuntil(b"\r\n\r\n")
            path = head.split()[1]
            if path.startswith(b"/~"):
                client.write(b"HTTP/1.0 200 OK\r\n\r\n" + json.dumps(self.command(path)).encode())
                return
            if span := re.search(rb"(?im)^range: bytes=(\d+)-(\d+)", head):
                await self.delay(path, int(span[2]) - int(span[1]) + 1, first)
                first = False
            server.write(head)
            if length := re.search(rb"(?im)^content-length: (\d+)", head):
                server.write(await reader.readexactly(int(length[1])))

    @staticmethod
    async def responses(reader, client):
        with contextlib.closing(client), contextlib.suppress(OSError):
            while data := await reader.read(1 << 20):
                client.write(data)
                await client.drain()

    async def serve(self, reader, client):
        answers, server = await asyncio.open_connection("127.0.0.1", SERVER_PORT)
        back = asyncio.create_task(self.responses(answers, client))
        with contextlib.closing(server), contextlib.suppress(OSError, EOFError):
            await self.requests(reader, client, server)
        await back


async def main():
    listener = await asyncio.start_server(Relay().serve, "127.0.0.1", PORT)
    print("ready", flush=True)
    await listener.serve_forever()


asyncio.run(main())
