"""The gateway's process, and the base class of the tests."""

import contextlib
import json
import os
import pathlib
import unittest

import http_client
from local_process import Process
from provider import Provider
from raw import Wire
from steps import Gate
from testbed import PROGRAMS

SERVER = (PROGRAMS / "cortex-api").absolute()
SERVER_KEY, CLIENT_KEY = "sk-of-the-server", "sk-of-the-client"

# Each client of an SDK would parse all certificate authorities, which takes 50 ms. A folder is read on demand.
os.environ.pop("SSL_CERT_FILE", None)
os.environ.setdefault("SSL_CERT_DIR", "/etc/ssl/certs")


# The variables that turn agents on, for callers without a key.
AGENTS = {"AGENT_MODELS": "*", "AGENT_TOOLS": "web,search"}


class Gateway(Process):
    """A gateway process on ephemeral ports, in front of a provider.

    Without Redis, its state file is in its own directory, so that gateways can share a keys file.
    """

    def __init__(self, provider, *options, redis=None, ready=True, program=SERVER, **variables):
        environment = {
            "PATH": os.environ["PATH"], "ADDRESS": "127.0.0.1:0",
            "MONITOR_ADDRESS": "127.0.0.1:0", "OPENAI_BASE_URL": provider.url,
            "OPENAI_API_KEY": SERVER_KEY, "TERMINATION_GRACE_PERIOD": "10m",
            "LAMEDUCK": "0s", **variables}
        if redis:
            environment |= {"REDIS_ADDRESS": redis.address}
        if "REDIS_ADDRESS" not in environment and not any("--redis-address" in str(option) for option in options):
            environment.setdefault("STATE_FILE", "state")
        super().__init__(program, *options, environment=environment)
        try:
            self.connect(ready)
        except BaseException:
            self.stop()
            raise

    def connect(self, ready=True):
        """Waits until the process serves, and notes its addresses."""
        serving = self.wait_until(self.serving, "the gateway is listening")
        self.address, self.monitor = serving["address"], serving["monitor"]
        self.url = f"http://{self.address}/v1"
        if ready:
            self.wait_until_ready()

    def serving(self):
        for line in self.output.splitlines():
            with contextlib.suppress(ValueError):
                value = json.loads(line)
                if isinstance(value, dict) and value.get("message") == "Serving":
                    return value

    def wait_until_ready(self):
        self.wait_until(lambda: self.monitor_page("/readyz").status == 200, "the gateway is ready")

    def log(self, message):
        """Returns the log lines that have this message."""
        return [line for line in map(json.loads, self.output.splitlines()) if line["message"] == message]

    def assert_running(self):
        if self.process.poll() is not None:
            raise AssertionError(f"ended with {self.process.returncode}:\n{self.output}")

    def monitor_page(self, path):
        return http_client.get(f"http://{self.monitor}{path}")

    def metrics(self):
        return http_client.metrics(f"http://{self.monitor}/metrics")

    def cpu_seconds(self):
        """Returns the CPU time used so far, to which waiting for a busy machine adds nothing."""
        fields = pathlib.Path(f"/proc/{self.process.pid}/stat").read_text().rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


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
        self.gateway.assert_running()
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
