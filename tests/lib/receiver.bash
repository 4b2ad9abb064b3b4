# tests/lib/receiver.bash: the destination of a subscription, on the port $sink.
# shellcheck shell=bash disable=SC2034,SC2154

# Writes the path and the body of each POST into the file received; answers 500 while the file broken exists.
start_receiver() {
    python3 -c '
import http.server, os, sys
class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"])).decode()
        broken = os.path.exists("broken")
        if not broken:
            open("received", "a").write(self.path + "\n" + body)
        self.send_response(500 if broken else 204)
        self.send_header("Content-Length", "0")
        self.end_headers()
    def log_message(self, *a): pass
http.server.HTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()' "$sink" 3>&- &
    receiver=$!
}
