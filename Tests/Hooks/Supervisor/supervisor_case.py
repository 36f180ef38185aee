"""The base of the supervisor's tests: a grant volume, and the supervisor in a PID namespace or without one."""

import os
import pathlib
import select
import shutil
import subprocess
import sys
import unittest

from grant_volume import GrantVolume
from local_process import Process
from testbed import TIMEOUT

IS_ROOT = os.geteuid() == 0
USER_NAMESPACE = [] if IS_ROOT else ["--user", "--map-root-user"]
# The command after this prefix is PID 1 of a new PID namespace.
PID_NAMESPACE = ["unshare", *USER_NAMESPACE, "--pid", "--fork", "--mount-proc", "--kill-child"]
FENCED = 42
# Reports its stop signal and keeps running.
STUBBORN = "trap 'echo stop' TERM; echo started; while :; do sleep 1000 & wait; done"


def shell(script):
    return ["sh", "-c", script]


def python(script):
    return [sys.executable, "-uSc", "import os, signal, sys\n" + script]


def children(pid):
    return [int(word) for word in pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split()]


def status(pid, field):
    """The first word of a line in /proc/PID/status."""
    return pathlib.Path(f"/proc/{pid}/status").read_text().partition(f"\n{field}:")[2].split()[0]


class Container(Process):
    """A supervisor that leads a session, as in a container. All of its processes inherit the pipe that `line` reads."""

    def __init__(self, command, is_pid_1, terminal=None, **options):
        self.is_pid_1 = is_pid_1
        prefix = [*PID_NAMESPACE, "setsid", *(["--ctty"] if terminal else [])] if is_pid_1 else []
        if terminal and not is_pid_1:
            # A session leader acquires the first terminal that it opens.
            prefix = shell(f'exec "$0" "$@" <>{os.ttyname(terminal)}')
        streams = {"stdin": terminal or subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
        super().__init__(*prefix, *command, bufsize=0, **streams | options)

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
        super().stop()
        self.process.__exit__(None, None, None)


class SupervisorTest(unittest.TestCase):
    """Provides a volume without a grant."""

    is_pid_1 = True

    def setUp(self):
        self.volume = self.new_volume()
        self.termination_log = self.volume.path / "termination-log"

    def new_volume(self):
        volume = GrantVolume()
        self.addCleanup(shutil.rmtree, volume.path)
        return volume

    def start(self, command, *options, prefix=(), **settings):
        command = self.volume.wrap("run", command, "--termination-log", self.termination_log, *options)
        return self.enterContext(Container([*prefix, *command], self.is_pid_1, **settings))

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
        self.assertFalse(self.volume.reports("settled"))
