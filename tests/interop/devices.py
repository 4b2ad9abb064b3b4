"""tests/interop/devices.py: many clients that each keep a connection open, with or without TLS."""

import http.client
import re
import resource
import socket
import ssl
import subprocess
import warnings
from pathlib import Path

from testbed import PATIENCE, SLOWDOWN, Server

resource.setrlimit(resource.RLIMIT_NOFILE, resource.getrlimit(resource.RLIMIT_NOFILE)[1:] * 2)


def certificate(folder):
    """The paths of a new certificate and its key."""
    pem, key = f"{folder}/tls.pem", f"{folder}/tls.key"
    command = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=x"
    subprocess.run([*command.split(), "-out", pem, "-keyout", key], capture_output=True, check=True)
    return pem, key


def client_of(minor=3):
    """Speaks only TLS 1.minor, and trusts any server."""
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    tls.check_hostname, tls.verify_mode = False, ssl.CERT_NONE
    tls.set_ciphers("ALL:@SECLEVEL=0")
    with warnings.catch_warnings():
        warnings.simplefilter("ignore", DeprecationWarning)
        tls.minimum_version = tls.maximum_version = ssl.TLSVersion.TLSv1 + minor
    return tls


def listening(server):
    """Lets a server count as started when it listens, as it may not speak plain HTTP."""
    server.answers = lambda: Server.answers(server)
    return server


def connect(port, tls=None, host="127.0.0.1"):
    s = socket.create_connection((host, port), PATIENCE * SLOWDOWN)
    s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return tls.wrap_socket(s) if tls else s


def post(path, body=""):
    return f"POST {path} HTTP/1.1\r\nHost: x\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode()


def answer(s):
    """The status and the body."""
    with http.client.HTTPResponse(s) as response:
        response.begin()
        return response.status, response.read()


def ask(s, request):
    s.sendall(request)
    return answer(s)


def memory_of(server):
    """Bytes in resident anonymous pages."""
    status = Path(f"/proc/{server.process.pid}/status").read_text()
    return int(re.search(r"RssAnon:\s+(\d+)", status)[1]) << 10
