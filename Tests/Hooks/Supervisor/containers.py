"""Runs the supervisor as a container runtime does, with the test in the role of the sidecar."""

import contextlib
import fcntl
import os
import pathlib
import select
import shutil
import signal
import struct
import subprocess
import sys
import tempfile
import time
import unittest

from testbed import PROGRAMS, TIMEOUT, eventually

PROGRAM = PROGRAMS / "pod-supervisor"
IS_ROOT = os.geteuid() == 0
USER_NAMESPACE = [] if IS_ROOT else ["--user", "--map-root-user"]
FENCED = 42
HOUR = 3600
# Reports its stop signal and keeps running.
STUBBORN = "trap 'echo stop' TERM; echo started; while :; do sleep 1000 & wait; done"


def now():
    return time.clock_gettime(time.CLOCK_BOOTTIME)


def shell(script):
    return ["sh", "-c", script]


def python(script):
    return [sys.executable, "-uSc", "import os, signal, sys\n" + script]


def children(pid):
    return [int(word) for word in pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split()]


def status(pid, field):
    """The first word of a line in /proc/PID/status."""
    return pathlib.Path(f"/proc/{pid}/status").read_text().partition(f"\n{field}:")[2].split()[0]


class Volume:
    """The directory that a sidecar shares, in memory as in a Pod."""

    def __init__(self):
        self.path = pathlib.Path(tempfile.mkdtemp(prefix="grant-", dir="/dev/shm"))
        self.path.chmod(0o755)
        self.program = self.path / "pod-supervisor"
        subprocess.run([PROGRAM, "install", self.path], check=True)

    def write(self, text):
        (self.path / "grant.new").write_text(text)
        (self.path / "grant.new").chmod(0o644)
        (self.path / "grant.new").rename(self.path / "grant")

    def grant(self, term=1, token="-", stop=HOUR, kill=HOUR):
        """Writes a grant with deadlines in seconds from now, and returns them as instants."""
        instants = [int((now() + seconds) * 1000) for seconds in (stop, kill)]
        self.write(f"v1 {term} {token} {instants[0]} {instants[1]}\n")
        return [instant / 1000 for instant in instants]

    def revoke(self):
        (self.path / "grant").unlink()

    def reports(self, state):
        """Whether any supervisor reports that it is `running` or `waiting`."""
        length = 1 << 60
        start = ["running", "waiting"].index(state) * length
        with open(self.path / "state", "rb") as file:
            request = struct.pack("hhqqi4x", fcntl.F_WRLCK, os.SEEK_SET, start, length, 0)
            return struct.unpack_from("h", fcntl.fcntl(file, fcntl.F_OFD_GETLK, request))[0] != fcntl.F_UNLCK

    def await_waiting(self):
        eventually(lambda: self.reports("waiting"), "the supervisor waits")

    def wrap(self, mode, command, *options, container="app"):
        return [self.program, mode, "--directory", self.path, "--container", container, *options, "--", *command]


class Container:
    """A command in a session of its own. All of its processes inherit the pipe that `line` reads."""

    def __init__(self, command, is_pid_1, terminal=None, **options):
        self.is_pid_1 = is_pid_1
        namespace = ["unshare", *USER_NAMESPACE, "--pid", "--fork", "--mount-proc", "--kill-child"]
        streams = dict(stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        if terminal:
            streams["stdin"] = terminal
        self.process = subprocess.Popen(
            [*(namespace if is_pid_1 else []), "setsid", *(["--ctty"] if terminal else []), *command],
            bufsize=0, **streams | options)

    @property
    def supervisor(self):
        return children(self.process.pid)[0] if self.is_pid_1 else self.process.pid

    @property
    def watchdog(self):
        return children(self.supervisor)[0]

    def signal(self, number):
        os.kill(self.supervisor, number)

    def line(self, stream="stdout"):
        """The next line, or an empty string once every process has exited."""
        pipe, line = getattr(self.process, stream), b""
        while not line.endswith(b"\n"):
            if not select.select([pipe], [], [], TIMEOUT)[0]:
                raise AssertionError(f"no line on {stream} after {line!r}")
            if not (byte := pipe.read(1)):
                break
            line += byte
        return line.decode().rstrip("\n")

    def finish(self):
        """Waits until every process has exited. Returns the exit code and the unread output."""
        output, errors = self.process.communicate(timeout=TIMEOUT)
        self.errors = (errors or b"").decode()
        return self.process.returncode, output.decode(errors="surrogateescape")

    def stop(self):
        with contextlib.suppress(ProcessLookupError):
            self.process.send_signal(signal.SIGKILL)
        self.process.__exit__(None, None, None)


class SupervisorTest(unittest.TestCase):
    """Provides a volume without a grant."""

    is_pid_1 = True

    def setUp(self):
        self.volume = self.new_volume()
        self.termination_log = self.volume.path / "termination-log"

    def new_volume(self):
        volume = Volume()
        self.addCleanup(shutil.rmtree, volume.path)
        return volume

    def start(self, command, *options, prefix=(), **settings):
        command = self.volume.wrap("run", command, "--termination-log", self.termination_log, *options)
        container = Container([*prefix, *command], self.is_pid_1, **settings)
        self.addCleanup(container.stop)
        return container

    def start_holding(self, command, *options, **settings):
        """Starts an application under a valid grant, and waits until it prints `started`."""
        self.volume.grant()
        container = self.start(command, *options, **settings)
        self.assertEqual(container.line(), "started")
        return container

    def assert_fenced(self, container, reason, output=""):
        self.assertEqual(container.finish(), (FENCED, output))
        self.assertRegex(self.termination_log.read_text(), f"^fenced: .*{reason}")
        self.assertFalse(self.volume.reports("running"))
