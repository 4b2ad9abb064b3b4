"""tests/lib/packets.py: packets of collectd's network plugin, also wrong ones."""

import hashlib
import hmac
import struct
import subprocess

COUNTER, GAUGE, DERIVE, ABSOLUTE = range(4)
NAMES = {"host": 0, "plugin": 2, "instance": 3, "type": 4, "type_instance": 5}


def part(kind, content):
    return struct.pack(">HH", kind, 4 + len(content)) + content


def names(**given):
    return b"".join(part(NAMES[key], name.encode() + b"\0") for key, name in given.items())


def time(seconds):
    return part(1, struct.pack(">Q", seconds))


def fine_time(number):
    return part(8, struct.pack(">Q", number))


def values(*numbers, kind=GAUGE):
    form = {GAUGE: "<d", DERIVE: ">q"}.get(kind, ">Q")
    return part(6, struct.pack(">H", len(numbers)) + bytes([kind] * len(numbers))
                + b"".join(struct.pack(form, n) for n in numbers))


def signed(packet, user, password):
    digest = hmac.digest(password.encode(), user.encode() + packet, "sha256")
    return part(0x200, digest + user.encode()) + packet


def encrypted(packet, user, password):
    iv, key = bytes(range(16)), hashlib.sha256(password.encode()).hexdigest()
    secret = subprocess.check_output(["openssl", "enc", "-aes-256-ofb", "-K", key, "-iv", iv.hex()],
                                     input=hashlib.sha1(packet).digest() + packet)
    return part(0x210, struct.pack(">H", len(user)) + user.encode() + iv + secret)
