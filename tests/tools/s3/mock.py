"""tests/tools/s3/mock.py PORT [CERTIFICATE KEY]: a bucket in memory that misbehaves on demand.

Requests are logged as "METHOD TARGET KEY REGION". Signatures are not checked. The file `rules` has
a JSON object on each line, and is read for each request. The first rule that fits is applied:

  match                  a regular expression for the logged line
  times                  how often the rule is applied; default: always
  status, headers, body  the response; {} in a header stands for the target
  edit                   [pattern, replacement] for the regular response
  cut                    the connection ends in the middle of the regular response
  rename                 [from, to]: a file is renamed before the response
  provider               its checksum rules hold (providers.py); a refusal is logged
  flip                   a bit of an upload changes "before" or "after" the provider's check
"""

import collections
import http.server
import json
import pathlib
import re
import ssl
import sys
import urllib.parse

from providers import judge

PAGE = 2  # objects in a response
objects = {}
applied = collections.Counter()


def rule_for(line):
    for text in pathlib.Path("rules").read_text().splitlines():
        rule = json.loads(text)
        if re.search(rule["match"], line) and applied[text] != rule.get("times"):
            applied[text] += 1
            return rule
    return {}


def listing(query):
    prefix, after = query.get("prefix", ""), query.get("continuation-token", "")
    names = sorted(name for name in objects if name.startswith(prefix) and name > after)
    page, more = names[:PAGE], len(names) > PAGE
    text = f"<KeyCount>{len(page)}</KeyCount><IsTruncated>{json.dumps(more)}</IsTruncated>"
    if more:
        text += f"<NextContinuationToken>{page[-1]}</NextContinuationToken>"
    for name in page:
        text += (f"<Contents><Key>{name}</Key><Size>{len(objects[name])}</Size>"
                 "<LastModified>2024-01-01T00:00:00Z</LastModified></Contents>")
    return f"<ListBucketResult>{text}</ListBucketResult>".encode()


def flipped(content, rule, when):
    return content[:-1] + bytes([content[-1] ^ 1]) if rule.get("flip") == when else content


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def regular(self, content):
        url = urllib.parse.urlsplit(self.path)
        name = url.path[1:].partition("/")[2]
        if "list-type" in url.query:
            return 200, listing(dict(urllib.parse.parse_qsl(url.query)))
        if self.command == "PUT":
            objects[name] = content
            return 200, b""
        if name not in objects:
            return 404, b""
        if self.command == "DELETE":
            del objects[name]
            return 204, b""
        if part := re.match(r"bytes=(\d+)-(\d*)", self.headers.get("Range", "")):
            return 206, objects[name][int(part[1]):int(part[2]) + 1 if part[2] else None]
        return 200, objects[name]

    def respond(self):
        content = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        signer = re.search(r"Credential=(.*?)/\d+/(.*?)/", self.headers.get("Authorization", ""))
        line = " ".join([self.command, self.path, *(signer.groups() if signer else ())])
        print(line, flush=True)
        rule = rule_for(line)
        if "rename" in rule:
            pathlib.Path(rule["rename"][0]).rename(rule["rename"][1])
        headers, refusal = rule.get("headers", {}), None
        if "provider" in rule:
            content = flipped(content, rule, "before")
            headers, refusal = judge(rule["provider"], self.command, self.headers, content)
            content = flipped(content, rule, "after")
        if refusal:
            print("refused:", *refusal, flush=True)
            status, body = refusal[0], f"<Error><Code>{refusal[1]}</Code></Error>".encode()
        elif "status" in rule:
            status, body = rule["status"], rule.get("body", "").encode()
        else:
            status, body = self.regular(content)
        if "edit" in rule:
            body = re.sub(*rule["edit"], body.decode()).encode()
        self.send_response_only(status)
        for name, value in headers.items():
            self.send_header(name, value.format(self.path))
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.close_connection = "cut" in rule
        if self.command != "HEAD":
            self.wfile.write(body[:len(body) // 2] if "cut" in rule else body)

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = respond


server = http.server.ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Handler)
if sys.argv[2:]:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(*sys.argv[2:])
    server.socket = context.wrap_socket(server.socket, server_side=True)
print("ready", flush=True)
server.serve_forever()
