"""Starts http-kvs for the tests of this folder, and sends requests to it."""

import base64
import dataclasses
import http.client
import json
import pathlib
import subprocess
import tempfile
import unittest

from local_process import Process
from testbed import PROGRAMS, TIMEOUT, free_port

TOKENS = [
    {"token": "owner", "rights": ["read", "write", "list"]},
    {"token": "team", "prefix": "team/", "rights": ["read", "write", "list"]},
    {"token": "builder", "prefix": "team/", "rights": ["read", "write"]},
    {"token": "reader", "rights": ["read"]},
]


def basic(token, user="ci"):
    return {"Authorization": "Basic " + base64.b64encode(f"{user}:{token}".encode()).decode()}


@dataclasses.dataclass
class Response:
    status: int
    headers: http.client.HTTPMessage
    body: bytes

    def json(self):
        return json.loads(self.body)


class Server(Process):
    """An http-kvs that is ready."""

    def __init__(self, *options, environment=None, wrapper=()):
        self.port, self.monitor_port = free_port(), free_port()
        self.url = f"http://127.0.0.1:{self.port}"
        super().__init__(
            *wrapper, PROGRAMS / "http-kvs", "--address", f"127.0.0.1:{self.port}", "--lameduck", "0s",
            "--monitor-address", f"127.0.0.1:{self.monitor_port}", *options, environment=environment or {})
        self.wait_until(lambda: self.request("GET", "/readyz").status == 200, "http-kvs is ready")

    def request(self, method, path, body=None, headers=None, port=None):
        connection = http.client.HTTPConnection("127.0.0.1", port or self.port, timeout=TIMEOUT)
        try:
            connection.request(method, path, body, headers or {})
            response = connection.getresponse()
            return Response(response.status, response.headers, response.read())
        finally:
            connection.close()

    def status(self, method, path, body=None, headers=None):
        return self.request(method, path, body, headers).status

    def keys(self, prefix="", headers=None):
        page = self.request("GET", f"/?prefix={prefix}&limit=1000", headers=headers).json()
        return [entry["key"] for entry in page["keys"]]

    def metric(self, name):
        lines = self.request("GET", "/metrics", port=self.monitor_port).body.decode().splitlines()
        return sum(float(line.split()[-1]) for line in lines if line.startswith(name))


class ServerTest(unittest.TestCase):
    """A test whose servers and folders are removed at its end."""

    def folder(self):
        return pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def start(self, *options, **settings):
        server = Server(*options, **settings)
        self.addCleanup(server.stop)
        return server

    def start_with_tokens(self, *options, **settings):
        path = self.folder() / "tokens.json"
        path.write_text(json.dumps({"tokens": TOKENS}))
        return self.start("--tokens-file", path, *options, **settings)

    def run_client(self, *command, status=0, **options):
        """Runs a command, checks its exit status, and returns its output."""
        done = subprocess.run(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              text=True, timeout=TIMEOUT, **options)
        self.assertEqual(done.returncode, status, done.stdout)
        return done.stdout
