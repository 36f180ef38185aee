"""The launcher of every program that keeps running beside a test."""

import contextlib
import ctypes
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile

from testbed import TIMEOUT, eventually

_LIBC = ctypes.CDLL(None)
_PR_SET_PDEATHSIG = 1
_PROGRAMS = {"at-least-semaphore-pod-hook", "chrome-devtools-protocol-server", "cortex-api", "exactly-one-pod-hook",
             "exporter-merger", "http-kvs", "redis-proxy"}
# Their options that collect a value from each use.
_REPEATABLE = {"--url", "--bearer-token-file", "--ca-file", "--certificate-file", "--key-file",
               "--prerequisite-directory", "--helper-container"}


def _without_overridden_options(command):
    """Keeps only the last use of each option, if one of our programs is named by its path.

    The programs refuse an option with two values, but tests override the defaults of their launchers that way.
    """
    words = [str(word) for word in command]
    start = next((index for index, word in enumerate(command)
                  if isinstance(word, pathlib.Path) and word.name in _PROGRAMS), len(words))
    end = words.index("--", start) if "--" in words[start:] else len(words)
    names = [word.partition("=")[0] for word in words[:end]]
    for index in reversed(range(start, end)):
        name = names[index]
        if name.startswith("--") and name not in _REPEATABLE and name in names[index + 1:]:
            has_value = "=" not in words[index] and not names[index + 1].startswith("--")
            del words[index:index + 1 + has_value]
    return words


class Process:
    """A child process that is killed when the thread that started it ends, or at the end of a `with` block.

    It runs in its own session, so Ctrl-C reaches only the parent, which can still use it to clean up.
    `directory` is its temporary working directory. `environment` replaces the inherited variables.
    `options` are those of `subprocess.Popen`, and replace the defaults: no input, and output in a file.
    """

    def __init__(self, *command, environment=None, **options):
        if not shutil.which(command[0]):
            raise RuntimeError(f"{command[0]} is missing: list it in needs.toml, and use `make test` or `make test-all`")
        self.directory = pathlib.Path(tempfile.mkdtemp(prefix="process-"))
        self._command, self._options = _without_overridden_options(command), {"env": environment, **options}
        self.start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.stop()

    def start(self):
        """Starts the command. After it has exited, this starts it again, with its directory and a new log."""
        with open(self.directory / "log", "wb") as log:
            defaults = {"stdin": subprocess.DEVNULL, "stdout": log, "stderr": log, "cwd": self.directory}
            self.process = subprocess.Popen(
                self._command, start_new_session=True, **defaults | self._options,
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

    def wait_for_log(self, text):
        self.wait_until(lambda: text in self.output, f"the log has {text!r}")

    def memory(self, field="VmRSS"):
        """Returns a field of /proc/PID/status, in KiB."""
        return int(pathlib.Path(f"/proc/{self.process.pid}/status").read_text().partition(f"\n{field}:")[2].split()[0])

    def freeze(self):
        """Sends SIGSTOP, and returns once all threads have stopped."""
        self.process.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, self.process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)

    def resume(self):
        self.process.send_signal(signal.SIGCONT)

    def terminate(self):
        """Sends SIGTERM and returns the exit status."""
        self.process.terminate()
        return self.process.wait(TIMEOUT)

    def kill(self):
        """Kills the process but not its children, as a crash would."""
        self.process.kill()
        self.process.wait()

    def stop(self):
        """Kills the process with its process group, and removes its directory."""
        if self.process.returncode is None:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(self.process.pid, signal.SIGKILL)
        self.kill()
        shutil.rmtree(self.directory, ignore_errors=True)
