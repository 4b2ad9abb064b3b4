"""tests/tools/s3/relay.py PORT SERVER_PORT FAULT…: a bad network between a client and an object store. Each FAULT happens once, in this
order:

  flip   a byte of a file changes on its way to the server
  lie    a byte of a file changes on its way back
  cut    the connection ends in the middle of an answer
  busy   the server says 503
  deny   the server says 403
  gone   the connection ends before the answer

A FAULT that is a path lets one POST to it pass, and answers later ones with 503 while the file
`refuse` exists.

With `old` among them, the server never tells the CRC-32 of what it got, as old ones do. `new` is any other server.
"""

import os
import socket
import sys
import threading

STATUSES = {"busy": b"503 Slow Down", "deny": b"403 Forbidden"}
LARGE = 4096  # bytes; what is smaller is no file

old = "old" in sys.argv
faults = [fault for fault in sys.argv[3:] if fault not in ("old", "new")]
paths = tuple(b"POST " + fault.encode() for fault in faults if fault.startswith("/"))
lock = threading.Lock()


def take(*names):
    """The next fault, if it is one of these."""
    with lock:
        return faults.pop(0) if faults and faults[0] in names else None


def upstream(client, server):
    """What the client sends. A body comes after the head, in pieces of its own."""
    while data := client.recv(1 << 16):
        refused = data.startswith(paths) and os.path.exists("refuse") and not take(*faults)
        if refused or data.startswith((b"GET ", b"PUT ")):
            fault = "busy" if refused else take("busy", "gone", "deny")
            if fault in STATUSES:
                client.sendall(b"HTTP/1.1 %s\r\nContent-Length: 0\r\nConnection: close\r\n\r\n" % STATUSES[fault])
            if fault:
                break
        elif len(data) > LARGE and take("flip"):
            data = data[:LARGE] + bytes([data[LARGE] ^ 1]) + data[LARGE + 1:]
        server.sendall(data)


def downstream(server, client):
    while data := server.recv(1 << 16):
        if old:
            data = data.replace(b"X-Amz-Checksum-Crc32", b"X-Something-Unknowns")
        if len(data) > LARGE and take("cut"):
            client.sendall(data[:LARGE])
            break
        at = LARGE // 2 if data.startswith(b"HTTP/1.1 206") else LARGE  # one block is small
        if len(data) > at and take("lie"):
            data = data[:at] + bytes([data[at] ^ 1]) + data[at + 1:]
        client.sendall(data)


def guard(function, source, target):
    try:
        function(source, target)
    except OSError:
        pass
    for s in (source, target):
        try:
            s.shutdown(socket.SHUT_RDWR)
        except OSError:
            pass


with socket.create_server(("127.0.0.1", int(sys.argv[1]))) as listener:
    print("ready", flush=True)
    while True:
        near = listener.accept()[0]
        try:
            far = socket.create_connection(("127.0.0.1", int(sys.argv[2])))
        except ConnectionError:
            near.close()
            continue
        threading.Thread(target=guard, args=(upstream, near, far), daemon=True).start()
        threading.Thread(target=guard, args=(downstream, far, near), daemon=True).start()
