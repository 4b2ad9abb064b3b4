"""balancer.py MODE PORT MEMBER_PORT...: takes the next member for each request or connection."""

import http.client
import http.server
import itertools
import sys

mode, port, *members = sys.argv[1:]
turns = itertools.cycle(members)


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    member = ""

    def do_POST(self) -> None:
        if mode == "request" or not self.member:
            self.member = next(turns)
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        link = http.client.HTTPConnection("127.0.0.1", int(self.member))
        link.request(self.command, self.path, body, dict(self.headers))
        response = link.getresponse()
        self.send_response_only(response.status)
        for name, value in response.getheaders():
            self.send_header(name, value)
        if mode == "connection" and response.status == http.HTTPStatus.OK:
            self.send_header("Connection", "close")
        self.end_headers()
        self.wfile.write(response.read())
        link.close()

    def do_GET(self) -> None:
        self.do_POST()


http.server.ThreadingHTTPServer(("127.0.0.1", int(port)), Handler).serve_forever()
