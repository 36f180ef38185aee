"""Starts http-kvs for the tests of this folder, and sends requests to it."""

import base64
import json
import pathlib
import subprocess
import tempfile
import unittest

import http_client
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


def bearer(token):
    return {"Authorization": f"Bearer {token}"}


class Server(Process):
    """An http-kvs whose `probe` has succeeded. Without `--store`, it keeps its values in a new directory."""

    def __init__(self, *options, environment=None, wrapper=(), probe="/readyz", program=PROGRAMS / "http-kvs"):
        self.port, monitor_address = free_port(), f"127.0.0.1:{free_port()}"
        self.url, self.metrics_url = f"http://127.0.0.1:{self.port}", f"http://{monitor_address}/metrics"
        super().__init__(
            *wrapper, program, "--address", f"127.0.0.1:{self.port}", "--lameduck", "0s",
            "--monitor-address", monitor_address, *options, environment=environment or {})
        self.wait_until(lambda: self.status("GET", probe) == 200, f"{probe} of http-kvs succeeds")

    def request(self, method, path, body=None, headers=None):
        return http_client.request(method, self.url + path, body, headers)

    def status(self, method, path, body=None, headers=None):
        return self.request(method, path, body, headers).status

    def keys(self, prefix="", headers=None):
        page = self.request("GET", f"/?prefix={prefix}&limit=1000", headers=headers).json()
        return [entry["key"] for entry in page["keys"]]

    def metric(self, name):
        return sum(value for sample, value in http_client.metrics(self.metrics_url).items() if sample.startswith(name))

    def wait_for_requests_in_flight(self, count):
        self.wait_until(lambda: self.metric("kvs_requests_in_flight") == count, f"{count} requests are in flight")


class ServerTest(unittest.TestCase):
    """A test whose servers and folders are removed at its end."""

    def folder(self):
        return pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def start(self, *options, **settings):
        return self.enterContext(Server(*options, **settings))

    def start_with_tokens(self, *options, tokens=TOKENS, **settings):
        self.tokens_file = self.folder() / "tokens.json"
        self.tokens_file.write_text(json.dumps({"tokens": tokens}))
        return self.start("--tokens-file", self.tokens_file, *options, **settings)

    def run_client(self, *command, status=0, timeout=TIMEOUT, **options):
        """Runs a command, checks its exit status, and returns its output."""
        done = subprocess.run(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              text=True, timeout=timeout, **options)
        self.assertEqual(done.returncode, status, done.stdout)
        return done.stdout
