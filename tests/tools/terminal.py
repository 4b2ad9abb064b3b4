"""tests/tools/terminal.py PROGRAM ARGUMENT… <KEYS: runs a program on a terminal of 100 x 30, types each line of standard input, and
prints everything that the program wrote, without the codes that move the cursor, and without colours unless COLOURS is set.

A key after ^ is with Ctrl: ^C. A line that ends in \\ is typed without Enter. Before each line it waits for a prompt, or for the
program to be quiet; a line that begins with ^C does not wait for long."""

import os
import pty
import re
import select
import struct
import sys
import termios
import fcntl
import time

QUIET, AFTER_PROMPT, LONGEST = 1.2, 0.1, 60


def main():
    pid, fd = pty.fork()
    if pid == 0:
        os.environ.update(TERM="xterm", COLUMNS="100", LINES="30")
        fcntl.ioctl(0, termios.TIOCSWINSZ, struct.pack("HHHH", 30, 100, 0, 0))
        os.execvp(sys.argv[1], sys.argv[1:])
    end = time.monotonic() + LONGEST
    text = b""

    def read_until_quiet(end=end):
        """False: the program has ended."""
        nonlocal text
        while time.monotonic() < end and select.select([fd], [], [], AFTER_PROMPT if text.endswith(b"> ") else QUIET)[0]:
            try:
                piece = os.read(fd, 65536)
            except OSError:
                return False
            if not piece:
                return False
            text += piece
        return True

    for line in sys.stdin.read().splitlines():
        if not read_until_quiet(time.monotonic() + QUIET if line.startswith("^C") else end):
            break
        line = re.sub(r"\^([A-Z])", lambda m: chr(ord(m[1]) - 64), line)
        os.write(fd, (line[:-1] if line.endswith("\\") else line + "\r").encode())
    while read_until_quiet() and time.monotonic() < end:
        pass
    _, status = os.waitpid(pid, 0) if time.monotonic() < end else (0, 256)
    last = b"a-ln-zA-Z@" if os.environ.get("COLOURS") else b"a-zA-Z@"  # m is the code for colours
    plain = re.sub(rb"\x1b(\[[0-9;?]*[" + last + rb"]|[()][A-Z0-9]|[=>])", b"", text).replace(b"\r\n", b"\n")
    sys.stdout.buffer.write(plain)
    sys.exit(os.waitstatus_to_exitcode(status))


main()
