"""A child process for tests, with its output in a file."""

import ctypes
import pathlib
import shutil
import signal
import subprocess
import tempfile

from testbed import TIMEOUT, eventually

_LIBC = ctypes.CDLL(None)
_PR_SET_PDEATHSIG = 1


class Process:
    """A child process that is killed when the thread that started it ends.

    It runs in its own session, so Ctrl-C reaches only the parent, which can still use it to clean up.
    `directory` is its temporary working directory. `environment` replaces the inherited variables.
    """

    def __init__(self, *command, environment=None):
        if not shutil.which(command[0]):
            raise RuntimeError(f"{command[0]} is missing: `make test` installs and builds what tests need")
        self.directory = pathlib.Path(tempfile.mkdtemp(prefix="process-"))
        with open(self.directory / "log", "wb") as log:
            self.process = subprocess.Popen(
                [str(word) for word in command], stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                cwd=self.directory, env=environment, start_new_session=True,
                preexec_fn=lambda: _LIBC.prctl(_PR_SET_PDEATHSIG, signal.SIGKILL))

    @property
    def output(self):
        """Standard output and standard error so far."""
        return (self.directory / "log").read_text(errors="replace")

    def wait_until(self, condition, description):
        """Polls `condition` like `eventually`, but fails at once if the process exits."""
        def check():
            if self.process.poll() is not None:
                raise AssertionError(f"{description}: exit status {self.process.returncode}")
            return condition()

        try:
            return eventually(check, description)
        except AssertionError as error:
            raise AssertionError(f"{error}\n{self.output[-4000:]}") from None

    def terminate(self):
        """Sends SIGTERM and returns the exit status."""
        self.process.terminate()
        return self.process.wait(TIMEOUT)

    def stop(self):
        """Kills the process and removes its directory."""
        self.process.kill()
        self.process.wait()
        shutil.rmtree(self.directory, ignore_errors=True)
