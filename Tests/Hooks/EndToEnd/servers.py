"""Processes on this machine: Redis, the hooks as they are deployed, and the scripted API server."""

import contextlib
import ctypes
import os
import pathlib
import random
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
import urllib.request

# The webhooks and the API server are beside us, whatever proxy there is.
os.environ["NO_PROXY"] = os.environ["no_proxy"] = "*"
ROOT = pathlib.Path(__file__).resolve().parents[3]
sys.path.insert(1, str(ROOT / "scripts"))
PROGRAMS = pathlib.Path(os.environ.get("HOOK_EXECUTABLES") or ROOT / ".build/release")
REDIS = os.environ.get("REDIS_SERVER", "redis-server")
INSTALL = {"kubectl": "install 1.27 or later, https://kubernetes.io/docs/tasks/tools",
           "etcd-3.5": "run scripts/install-test-dependencies, or set ETCD_3_5_SERVER to its path",
           REDIS: "run scripts/install-test-dependencies"}
LIBC = ctypes.CDLL(None)
PATIENCE = 60


def until(condition, what, limit=PATIENCE, pause=0.05):
    """Waits for a condition that raises or is false until it holds, and returns what it says."""
    end = time.monotonic() + limit
    while True:
        fault = None
        try:
            if result := condition():
                return result
        except (OSError, AssertionError) as error:
            fault = error
        if time.monotonic() > end:
            raise AssertionError(f"not within {limit} s: {what}" + (f": {fault}" if fault else ""))
        time.sleep(pause)


# Each once, and none that suites beside this one use: a port is chosen long before it is bound.
PORTS = random.sample(range(30_000, 32_000), 2000)


def free_port():
    """Below those that the system gives to outgoing connections: none of them takes it meanwhile."""
    while True:
        with contextlib.suppress(OSError), socket.socket() as listener:
            port = PORTS.pop()
            listener.bind(("", port))
            return port


class Process:
    """A process whose log is a file; it ends with this one."""

    def __init__(self, *command, environment=None):
        if not shutil.which(command[0]):
            hint = INSTALL.get(command[0], "`make e2e` builds it, or set HOOK_EXECUTABLES to its folder")
            raise SystemExit(f"there is no {command[0]}: {hint}")
        self.directory = pathlib.Path(tempfile.mkdtemp(prefix="end-to-end-"))
        self.log = self.directory / "log"
        with open(self.log, "wb") as log:
            self.process = subprocess.Popen(
                [str(word) for word in command], stdout=log, stderr=log, stdin=subprocess.DEVNULL,
                env={**os.environ, **(environment or {})}, start_new_session=True,
                preexec_fn=lambda: LIBC.prctl(1, signal.SIGKILL))

    def await_ready(self, condition, what):
        def ready():
            if self.process.poll() is not None:
                raise SystemExit(f"{what}: it ended with {self.process.returncode}\n{self.log.read_text()}")
            return condition()

        until(ready, f"{what}\n{self.log.read_text()}")

    def end(self, limit=PATIENCE):
        """As a kubelet does; returns the exit code."""
        self.process.terminate()
        return self.process.wait(limit)

    def stop(self):
        if self.process.poll() is None:
            self.process.kill()
        self.process.wait()
        shutil.rmtree(self.directory, ignore_errors=True)


class Redis(Process):
    def __init__(self):
        self.port = free_port()
        super().__init__(REDIS, "--port", self.port, "--bind", "127.0.0.1", "--save", "", "--appendonly", "no")
        self.await_ready(lambda: socket.create_connection(("127.0.0.1", self.port)).close() or True, "redis answers")


class Hook(Process):
    def __init__(self, name, arguments, environment):
        self.probes, self.metrics = free_port(), free_port()
        super().__init__(
            PROGRAMS / name, *arguments, "--metrics-bind-address", f"127.0.0.1:{self.metrics}",
            "--health-probe-bind-address", f"127.0.0.1:{self.probes}", environment=environment)
        self.await_ready(self._is_ready, f"{name} is ready")

    def _is_ready(self):
        with urllib.request.urlopen(f"http://127.0.0.1:{self.probes}/readyz", timeout=5) as answer:
            return answer.status == 200

    def metric(self, name):
        """The value of a metric without labels; None if there is none."""
        with urllib.request.urlopen(f"http://127.0.0.1:{self.metrics}/metrics", timeout=5) as answer:
            lines = answer.read().decode().splitlines()
        return next((float(line.split()[1]) for line in lines if line.startswith(f"{name} ")), None)


class ScriptedServer(Process):
    def __init__(self, *arguments):
        self.kubeconfig = pathlib.Path(tempfile.mkdtemp(prefix="end-to-end-")) / "kubeconfig"
        super().__init__(sys.executable, "-B", ROOT / "scripts/kubernetes_server", "--with-parent",
                         "--kubeconfig", self.kubeconfig, *arguments)
        self.await_ready(lambda: "ready" in self.log.read_text(), "the scripted API server is ready")

    def stop(self):
        super().stop()
        shutil.rmtree(self.kubeconfig.parent, ignore_errors=True)
