"""Runs the hooks' commands to their end."""

import json
import os
import re
import subprocess

from testbed import PROGRAMS, TIMEOUT, eventually

# Connecting to Redis and `sidecar check` have a timeout of one second that no option changes.
FIXED_TIMEOUT = re.compile(r" within 1(s|\.0 seconds)\b")


def run(name, *arguments, **variables):
    """Returns the exit status, and standard output with standard error. `name` is LOCKS or PERMITS.

    A command that a stall of the machine has made hit a fixed timeout has changed nothing, and runs again.
    """
    def attempt():
        done = subprocess.run(
            [PROGRAMS / f"{name}-hook", *arguments], env=os.environ | {"REDIS_TIMEOUT": "30s"} | variables,
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=TIMEOUT)
        return None if done.returncode == 1 and FIXED_TIMEOUT.search(done.stdout) else (done.returncode, done.stdout)

    return eventually(attempt, f"{arguments} ends", ignoring=())


def status(name, key, *options):
    """Returns what `status` reports about a key of the namespace team-a."""
    code, output = run(name, "status", f"team-a/{key}", "--output", "json", *options)
    assert code == 0, output
    return json.loads(output)[0]
