"""Runs commands and waits for conditions, always with a deadline."""

import pathlib
import shlex
import subprocess
import time

ROOT = pathlib.Path(__file__).resolve().parents[3]


class CommandError(Exception):
    """A command exited with a status other than 0."""

    def __init__(self, done):
        super().__init__(f"{shlex.join(done.args)} exited with status {done.returncode}: {done.stderr.strip()}")
        self.stderr = done.stderr


def run(*command, stdin=None, check=True, timeout=120):
    """Runs a command and returns the `subprocess.CompletedProcess`, with its output as text."""
    done = subprocess.run([str(word) for word in command], input=stdin or "", capture_output=True, text=True,
                          errors="replace", timeout=timeout, check=False)
    if check and done.returncode != 0:
        raise CommandError(done)
    return done


def wait_until(what, condition, timeout=180, interval=0.25):
    """Returns the first true value of `condition()`. `OSError` and `CommandError` count as false."""
    deadline = time.monotonic() + timeout
    while True:
        failure = None
        try:
            if value := condition():
                return value
        except (OSError, CommandError) as error:
            failure = error
        if time.monotonic() > deadline:
            raise TimeoutError(f"waited {timeout} s for {what}") from failure
        time.sleep(interval)
