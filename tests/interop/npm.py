"""tests/interop/npm.py: the client libraries of clients/package.json."""

import fcntl
import os
import pathlib
import subprocess

from testbed import BUILD

CLIENTS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "clients")
CHECK_NODE = pathlib.Path(CLIENTS).parents[2] / "scripts/check-node.sh"


def node_modules():
    """(Their folder, None), installed once for each build, or (None, why there is none)."""
    node = subprocess.run(["sh", CHECK_NODE], stdout=subprocess.PIPE, text=True)
    if node.returncode:
        return None, node.stdout.strip()
    folder = pathlib.Path(BUILD, "clients")
    folder.mkdir(exist_ok=True)
    wanted = pathlib.Path(CLIENTS, "package.json").read_text()
    with open(folder / "installed", "a+") as mark:
        fcntl.flock(mark, fcntl.LOCK_EX)  # tests run side by side
        mark.seek(0)
        if mark.read() != wanted:
            (folder / "package.json").write_text(wanted)
            command = "npm install --no-audit --no-fund --silent --fetch-retries 1 --prefix".split()
            quiet = {"stdin": subprocess.DEVNULL, "stdout": subprocess.DEVNULL}
            if subprocess.run([*command, folder], timeout=300, **quiet).returncode:
                return None, "npm cannot install them"
            mark.truncate(0)
            mark.write(wanted)
    return str(folder), None
