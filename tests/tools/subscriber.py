"""A destination of subscriptions: subscriber.py PORT NAME.

It appends each body that it takes to the file NAME, and a line for each request to NAME.requests.
The file NAME.does changes its answer: it holds a status, or the word "hang". A body with the
value 400 or 413 gets that status instead of 204.
"""

import sys
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

PORT, NAME = int(sys.argv[1]), sys.argv[2]


class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        try:
            does = Path(f"{NAME}.does").read_text().strip() or "204"
        except FileNotFoundError:
            does = "204"
        if does == "204":
            does = next((s for s in ("400", "413") if f" v={s} ".encode() in body), does)
        with open(f"{NAME}.requests", "a") as requests:
            print(self.path, self.headers["Authorization"], file=requests)
        if does == "hang":
            time.sleep(120)
            return
        if does == "204":
            with open(NAME, "ab") as taken:
                taken.write(body)
        self.send_response(int(does))
        self.end_headers()

    def log_message(self, *_):
        pass


server = ThreadingHTTPServer(("127.0.0.1", PORT), Handler)
Path(f"{NAME}.requests").touch()
Path(NAME).touch()
server.serve_forever()
