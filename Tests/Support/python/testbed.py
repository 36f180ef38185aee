"""Paths, ports and polling shared by all Python tests.

`scripts/test/run` puts this folder on PYTHONPATH.
"""

import contextlib
import os
import pathlib
import socket
import socketserver
import time

ROOT = pathlib.Path(__file__).resolve().parents[3]
# The folder with the built executables.
PROGRAMS = pathlib.Path(os.environ.get("PROGRAMS") or ROOT / ".build/unoptimised")
# The folder with the programs of scripts/setup/tools that Debian lacks.
TOOLS = pathlib.Path(os.environ.get("TEST_TOOLS") or ROOT / ".build/tools")
# True under `make soak`.
SOAK = "SOAK" in os.environ
# Seconds after which a wait counts as a hang. It is not a speed limit.
TIMEOUT = 120

# Test servers are local, whatever proxy the machine uses.
os.environ["NO_PROXY"] = os.environ["no_proxy"] = "*"
# Python's servers queue only five connections. Further ones are delayed, or refused on a Unix socket.
socketserver.TCPServer.request_queue_size = socket.SOMAXCONN

# The runner gives concurrent jobs disjoint ranges, all below the kernel's ephemeral ports.
_first, _last = map(int, os.environ.get("TEST_PORTS", "24000-31999").split("-"))
_ports = iter(range(_first, _last + 1))


def size(normal, soak):
    """Returns the number of rounds, clients or bytes to use in this run."""
    return soak if SOAK else normal


def free_port():
    """Returns a TCP port that is unused and that this process has not returned before."""
    for port in _ports:
        with contextlib.suppress(OSError), socket.socket() as listener:
            listener.bind(("", port))
            return port
    raise RuntimeError(f"all ports from {_first} to {_last} have been used")


def eventually(condition, description, ignoring=(OSError,), timeout=TIMEOUT):
    """Polls `condition` until it returns a true value, and returns that value.

    Exceptions of the types in `ignoring` count as false. Raises AssertionError after `timeout` seconds.
    """
    started = time.monotonic()
    while True:
        try:
            if last := condition():
                return last
        except ignoring as error:
            last = error
        if (waited := time.monotonic() - started) > timeout:
            raise AssertionError(f"timed out after {timeout} s: {description} (last result: {last!r})")
        # A long wait polls less often, because polling takes CPU time from the process that is awaited.
        time.sleep(min(0.02 + waited / 10, 0.25))
