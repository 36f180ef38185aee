"""Puts a real model server, or a recording of it, behind the gateway.

The tests replay recordings/CLASS.jsonl. `make test-models` sets MODELS=real, and the provider
relays to a real server instead. With MODELS=record, it also rewrites the recordings.

A recording holds each response, and an outline of its request without any prompt text. A replay
fails if the gateway sends a request with another outline, because no real server has accepted that.
"""

import contextlib
import http.client
import json
import os
import pathlib
import re
import unittest
import urllib.parse

import shapes
from provider import Provider
from servers import AGENTS, Gateway
from testbed import TIMEOUT

MODE = os.environ.get("MODELS", "replay")
FOLDER = pathlib.Path(__file__).with_name("recordings")
# Request fields that hold prompts, or differ between runs.
OPAQUE = {"system", "instructions", "metadata", "client_metadata", "user", "safety_identifier",
          "prompt_cache_key"}


def outline(request):
    """Returns the path and parameters of a request, and the structure of its messages and tools."""
    def item(value):
        extras = sorted(name for name in value if name.startswith("reasoning") or name == "tools")
        return "+".join([value.get("role") or value["type"], *extras])

    result = {"path": request.path}
    for name, value in sorted(request.json.items()):
        if name in ("messages", "input") and isinstance(value, list):
            value = " ".join(map(item, value))
        elif name == "tools":
            value = sorted({tool.get("type", "function") for tool in value})
        result[name] = "…" if name in OPAQUE else value
    return result


def without_prompts(line):
    """Returns a line of a response. If it echoes the request's tools, only a stub of the first is kept."""
    if not line.startswith(b"data: {") or not (event := json.loads(line[6:])).get("response", {}).get("tools"):
        return line.decode()
    event["response"]["tools"] = [tool | {"description": "…", "parameters": {}} for tool in event["response"]["tools"][:1]]
    return f"data: {shapes.dump(event).decode()}\n"


class RecordedCase(unittest.TestCase):
    """Tests of one model server. `real_server` returns a context manager that yields its base URL."""

    maxDiff = None
    # The paths that exist, or None for all that the server has.
    paths = None

    @classmethod
    def setUpClass(cls):
        cls.provider = Provider()
        cls.addClassCleanup(cls.provider.stop)
        cls.file = FOLDER / f"{cls.__name__}.jsonl"
        lines = cls.file.read_text(encoding="utf-8").splitlines() if cls.file.exists() else []
        cls.recording = [json.loads(line) for line in lines]
        if MODE != "replay":
            cls.address = urllib.parse.urlsplit(cls.enterClassContext(cls.real_server())).netloc

    def setUp(self):
        self.provider.reset()
        self.provider.script = self.respond
        self.test = self._testMethodName
        self.recorded = [each for each in self.recording if each["test"] == self.test]
        self.exchanges = []

    def tearDown(self):
        self.assertEqual(self.provider.errors, [])
        if MODE == "replay":
            self.assertEqual([each["request"] for each in self.exchanges],
                             [each["request"] for each in self.recorded],
                             "the gateway's requests have changed: run `make test-models RECORD=1`")
        elif MODE == "record":
            others = [each for each in self.recording
                      if each["test"] != self.test and hasattr(self, each["test"])]
            self.recording[:] = sorted(others + self.exchanges, key=lambda each: each["test"])
            self.file.write_bytes(b"".join(shapes.dump(each) + b"\n" for each in self.recording))

    @contextlib.contextmanager
    def gateway(self, **variables):
        """Runs a subtest with a new gateway, which has agents and otherwise defaults, except for `variables`."""
        with self.subTest(**variables):
            gateway = Gateway(self.provider, **AGENTS, **variables)
            try:
                yield gateway
                gateway.assert_running()
            finally:
                gateway.stop()

    def respond(self, request):
        if self.paths and request.path not in self.paths:
            return shapes.buffered(b"404 page not found", 404, kind="text/plain")
        exchange = {"test": self.test, "request": outline(request)}
        self.exchanges.append(exchange)
        if MODE != "replay":
            return self.relay(request, exchange)
        if len(self.exchanges) > len(self.recorded):
            return shapes.error(400, "The recording has no further response.")
        recorded = self.recorded[len(self.exchanges) - 1]
        pieces = filter(None, re.split(r"(?<=\n\n)", recorded["body"]))
        return [shapes.head(recorded["status"], kind=recorded["type"], Server=recorded["server"]),
                *(shapes.http_chunk(piece.encode()) for piece in pieces), shapes.LAST]

    def relay(self, request, exchange):
        """Yields the real server's response as it arrives, and stores it in `exchange`."""
        with contextlib.closing(http.client.HTTPConnection(self.address, timeout=TIMEOUT)) as server:
            headers = {name: value for name, value in request.headers if name.lower() != "host"}
            server.request(request.method, request.target, request.body, headers)
            response = server.getresponse()
            exchange |= {"status": response.status, "type": response.getheader("content-type"),
                         "server": response.getheader("server", ""), "body": ""}
            yield shapes.head(response.status, kind=exchange["type"], Server=exchange["server"])
            while line := response.readline():
                exchange["body"] += without_prompts(line)
                yield shapes.http_chunk(line)
            yield shapes.LAST
