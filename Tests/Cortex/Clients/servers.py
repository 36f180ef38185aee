"""Process fixtures for the gateway and Redis, and the base class of the tests."""

import contextlib
import ctypes
import json
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile
import unittest
import urllib.error
import urllib.request

from provider import Provider
from raw import Wire
from steps import Gate
from testbed import PROGRAMS, TIMEOUT, eventually, free_port

SERVER = str(PROGRAMS / "cortex-api")
REDIS = os.environ.get("REDIS_SERVER", "redis-server")
SERVER_KEY, CLIENT_KEY = "sk-of-the-server", "sk-of-the-client"
LIBC = ctypes.CDLL(None)


def get(url):
    """Returns the status and body, without raising for an error status."""
    try:
        with urllib.request.urlopen(url, timeout=TIMEOUT) as response:
            return response.status, response.read().decode()
    except urllib.error.HTTPError as error:
        with error:
            return error.code, error.read().decode()


def end_with_parent():
    """Ends the child when the test process dies, so that no server is left behind."""
    LIBC.prctl(1, signal.SIGTERM)


class Process:
    """A child process that logs to a file in a temporary directory."""

    def __init__(self, *command, environment=None):
        self.directory = pathlib.Path(tempfile.mkdtemp(prefix="cortex-"))
        self.command = [str(word) for word in command]
        self.environment = environment
        self.launch()

    def launch(self):
        with open(self.directory / "log", "wb") as log:
            self.process = subprocess.Popen(
                self.command, stdout=log, stderr=log, cwd=self.directory, env=self.environment,
                start_new_session=True, preexec_fn=end_with_parent)

    @property
    def text(self):
        return (self.directory / "log").read_text(errors="replace")

    def check(self):
        if self.process.poll() is not None:
            raise AssertionError(f"ended with {self.process.returncode}:\n{self.text}")

    def kill(self):
        if self.process.poll() is None:
            self.process.kill()
        self.process.wait()

    def stop(self):
        self.kill()
        shutil.rmtree(self.directory, ignore_errors=True)

    def cpu_seconds(self):
        """Returns the CPU time used so far, to which waiting for a busy machine adds nothing."""
        fields = pathlib.Path(f"/proc/{self.process.pid}/stat").read_text().rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def memory(self, what="VmRSS"):
        """Returns a memory figure from /proc, in KiB."""
        with open(f"/proc/{self.process.pid}/status") as status:
            return next(int(line.split()[1]) for line in status if line.startswith(what))


class Redis(Process):
    """A real Redis whose data survives a restart of the process, which needs no fsync."""

    def __init__(self):
        self.port = free_port()
        super().__init__(REDIS, "--port", self.port, "--bind", "127.0.0.1", "--save", "",
                         "--appendonly", "yes", "--appendfsync", "no")
        self.wait()

    def wait(self):
        eventually(lambda: self("PING") == b"+PONG", "Redis replies")

    def restart(self):
        self.kill()
        self.launch()
        self.wait()

    def __call__(self, *words):
        """Sends a command and returns the first line of its reply."""
        with Wire(f"127.0.0.1:{self.port}") as wire:
            wire.send(b"*%d\r\n" % len(words) + b"".join(
                b"$%d\r\n%b\r\n" % (len(word), word.encode()) for word in words))
            return wire.until(b"\r\n")[:-2]


class Gateway(Process):
    """A gateway process on ephemeral ports, in front of a provider."""

    def __init__(self, provider, *options, redis=None, ready=True, **variables):
        environment = {
            "PATH": os.environ["PATH"], "ADDRESS": "127.0.0.1:0",
            "MONITOR_ADDRESS": "127.0.0.1:0", "OPENAI_BASE_URL": provider.url,
            "OPENAI_API_KEY": SERVER_KEY, "TERMINATION_GRACE_PERIOD": "10m",
            "LAMEDUCK": "0s", **variables}
        if redis:
            environment |= {"REDIS_ADDRESS": f"127.0.0.1:{redis.port}"}
        super().__init__(SERVER, *options, environment=environment)
        try:
            serving = eventually(self.serving, "the gateway is listening")
            self.address, self.monitor = serving["address"], serving["monitor"]
            if ready:
                self.wait_until_ready()
        except BaseException:
            print(self.text)
            self.stop()
            raise
        self.url = f"http://{self.address}/v1"

    def wait_until_ready(self):
        eventually(lambda: get(f"http://{self.monitor}/readyz")[0] == 200, "it is ready")

    def serving(self):
        self.check()
        for line in self.text.splitlines():
            with contextlib.suppress(ValueError):
                value = json.loads(line)
                if isinstance(value, dict) and value.get("message") == "Serving":
                    return value

    def metrics(self):
        lines = get(f"http://{self.monitor}/metrics")[1].splitlines()
        return {line.rsplit(" ", 1)[0]: float(line.rsplit(" ", 1)[1])
                for line in lines if line and not line.startswith("#")}


class Case(unittest.TestCase):
    """Shares a provider and a gateway within a test class, and resets the provider for each test.
    """

    options, variables = (), {}

    @classmethod
    def setUpClass(cls):
        cls.provider = Provider()
        cls.addClassCleanup(cls.provider.stop)
        cls.gateway = cls.start()

    @classmethod
    def start(cls, *options, **variables):
        """Starts another gateway, which runs until the end of the class."""
        gateway = Gateway(cls.provider, *cls.options, *options, **{**cls.variables, **variables})
        cls.addClassCleanup(gateway.stop)
        return gateway

    def setUp(self):
        self.provider.reset()

    def tearDown(self):
        self.gateway.check()
        self.assertEqual(self.provider.errors, [])

    def gate(self):
        """Returns a gate that is opened during cleanup."""
        gate = Gate()
        self.addCleanup(gate.open)
        return gate

    def wire(self, gateway=None):
        wire = Wire((gateway or self.gateway).address)
        self.addCleanup(wire.close)
        return wire

    def assert_error(self, wire, status, **wanted):
        """Asserts that the response is an error in OpenAI's format with the given fields."""
        found, body = wire.response()
        self.assertEqual(found, status, body)
        error = json.loads(body)["error"]
        self.assertEqual(set(error), {"message", "type", "param", "code"}, body)
        self.assertTrue(error["message"] and error["type"], body)
        for name, value in wanted.items():
            self.assertEqual(error[name], value, body)
        self.assertTrue(wire.headers.get("x-request-id"), wire.headers)
        return error
