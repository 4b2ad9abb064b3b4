"""Messages of Prometheus' remote write and of OpenTelemetry, made by hand.

Each suite that needs them has a link to this file.
"""

import struct

FIRST = "application/x-protobuf"
SECOND = FIRST + ";proto=io.prometheus.write.v2.Request"
GAUGE, SUM, HISTOGRAM, EXPONENTIAL, SUMMARY = 5, 7, 9, 10, 11
DELTA, CUMULATIVE, MONOTONIC = b"\x10\x01", b"\x10\x02", b"\x18\x01"


def varint(n):
    return bytes([n]) if n < 128 else bytes([n & 127 | 128]) + varint(n >> 7)


def part(number, body):
    body = body.encode() if isinstance(body, str) else body
    return varint(number << 3 | 2) + varint(len(body)) + body


def fixed(number, value):
    return varint(number << 3 | 1) + struct.pack("<d" if isinstance(value, float) else "<q", value)


def snappy(body):
    """As one literal."""
    return varint(len(body)) + (b"\xfc" + struct.pack("<I", len(body) - 1) + body if body else b"")


def sample(value, ms=1):
    return part(2, fixed(1, float(value)) + b"\x10" + varint(ms))


def message(kind, series):
    """Of remote write. series: (labels, the other fields)"""
    if kind == FIRST:
        return b"".join(
            part(1, b"".join(part(1, part(1, k) + part(2, v)) for k, v in labels.items()) + rest)
            for labels, rest in series
        )
    symbols = {"": 0}

    def references(labels):
        texts = (text for pair in labels.items() for text in pair)
        return b"".join(varint(symbols.setdefault(text, len(symbols))) for text in texts)

    body = b"".join(part(5, part(1, references(labels)) + rest) for labels, rest in series)
    return b"".join(part(4, s) for s in symbols) + body


def any_value(v):
    if isinstance(v, int):
        return (b"\x10" if isinstance(v, bool) else b"\x18") + varint(v % 2**64)
    if isinstance(v, float):
        return fixed(4, v)
    if isinstance(v, list):
        return part(5, b"".join(part(1, any_value(item)) for item in v))
    if isinstance(v, dict):
        return part(6, attributes(1, v))
    return b"" if v is None else part(1 if isinstance(v, str) else 7, v)


def attributes(number, pairs):
    return b"".join(part(number, part(1, k) + part(2, any_value(v))) for k, v in pairs.items())


def number_point(value, time, tags=None):
    number = 4 if isinstance(value, float) else 6
    return attributes(7, tags or {}) + fixed(3, time) + fixed(number, value)


def metric(name, kind, points, settings=b""):
    data = b"".join(part(1, point) for point in points) + settings
    return part(2, part(1, name) + part(kind, data))


def export(metrics, resource=None, scope=b""):
    """An ExportMetricsServiceRequest. Requests can be joined."""
    return part(1, part(1, attributes(1, resource or {})) + part(2, part(1, scope) + metrics))
