"""Routing by model and failover between several providers."""

import json
import pathlib
import tempfile

import shapes
from provider import Provider
from raw import text
from servers import CLIENT_KEY, Case, Gateway
from steps import RESET
from test_errors import PROMPT, CHAT, OPEN, STREAM
from testbed import eventually, free_port, size

KEYS = {"FIRST_KEY": "sk-of-the-first", "SECOND_KEY": "sk-of-the-second"}
BUSY = shapes.error(503, "No room.", "server_error")


class Upstreams(Case):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.second = Provider()
        cls.addClassCleanup(cls.second.stop)

    def setUp(self):
        super().setUp()
        self.second.reset()

    def tearDown(self):
        super().tearDown()
        self.assertEqual(self.second.errors, [])

    def behind(self, *entries):
        """Starts a gateway with an `--upstreams` file."""
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        path = pathlib.Path(directory.name) / "upstreams.json"
        path.write_text(json.dumps({"upstreams": entries}))
        gateway = Gateway(self.provider, "--upstreams", path, **KEYS)
        self.addCleanup(gateway.stop)
        return gateway

    def both(self, **more):
        return self.behind(
            {"name": "first", "base_url": self.provider.url, "key_env": "FIRST_KEY"},
            {"name": "second", "base_url": self.second.url, "key_env": "SECOND_KEY", **more})

    def call_api(self, gateway, body=PROMPT):
        wire = self.wire(gateway).post(CHAT, body, Authorization=f"Bearer {CLIENT_KEY}")
        return wire.response()

    def test_each_gets_its_own_key(self):
        self.provider.enqueue(BUSY)
        self.assertEqual(self.call_api(self.both())[0], 200)
        for provider, key in ((self.provider, "FIRST_KEY"), (self.second, "SECOND_KEY")):
            request = provider.request()
            self.assertEqual(request.values("authorization"), [f"Bearer {KEYS[key]}"])
            others = {CLIENT_KEY, *KEYS.values()} - {KEYS[key]}
            self.assertFalse([other for other in others if other.encode() in request.head])

    def test_failover_on_overload(self):
        gateway = self.both()
        for status in (429, 500, 502, 503, 529):
            for body in (PROMPT, STREAM):
                with self.subTest(status=status, stream=body is STREAM):
                    self.second.reset()
                    self.provider.enqueue(shapes.error(status))
                    self.assertEqual(self.call_api(gateway, body)[0], 200)
                    self.assertEqual(self.second.request().path, CHAT)

    def test_no_failover_on_client_errors(self):
        gateway = self.both()
        for status in (400, 403, 404, 413, 422):
            self.provider.enqueue(shapes.error(status, "Because."))
            found, body = self.call_api(gateway)
            self.assertEqual((found, json.loads(body)["error"]["message"]), (status, "Because."))
        self.assertEqual(self.second.requests, [])

    def test_failover_when_unreachable(self):
        gateway = self.behind(
            {"name": "first", "base_url": f"http://127.0.0.1:{free_port()}/v1"},
            {"name": "second", "base_url": self.second.url})
        for body in (PROMPT, STREAM):
            self.assertEqual(self.call_api(gateway, body)[0], 200)

    def test_no_failover_after_the_stream_began(self):
        gateway = self.both()
        self.provider.enqueue([OPEN, RESET])
        self.assertIn(b'"error"', self.call_api(gateway, STREAM)[1])
        self.assertEqual(self.second.requests, [])

    def test_last_providers_error_is_returned(self):
        self.provider.script_model("gpt-4.1", shapes.error(429, "First."))
        self.second.script_model("gpt-4.1", shapes.error(429, "Second."))
        status, body = self.call_api(self.both())
        self.assertEqual((status, json.loads(body)["error"]["message"]), (429, "Second."))

    def test_response_with_retry_after_is_preferred(self):
        self.provider.script_model("gpt-4.1", shapes.error(429, "First.", Retry_After="7"))
        second = {"name": "second", "base_url": self.second.url}
        away = {"name": "second", "base_url": f"http://127.0.0.1:{free_port()}/v1"}
        for entry, response in ((second, shapes.error(500, "Second.")), (second, [RESET]),
                                (away, None)):
            self.second.reset()
            if response:
                self.second.script_model("gpt-4.1", response)
            gateway = self.behind({"name": "first", "base_url": self.provider.url}, entry)
            wire = self.wire(gateway).post(CHAT, PROMPT)
            self.assert_error(wire, 429, message="First.")
            self.assertEqual(wire.headers["retry-after"], "7")

    def test_rejected_provider_key_becomes_502(self):
        gateway = self.both()
        self.provider.enqueue(shapes.error(401, "Incorrect API key provided: sk-of-…"))
        self.assertEqual(self.call_api(gateway)[0], 200)
        for provider in (self.provider, self.second):
            provider.enqueue(shapes.error(401, "Incorrect API key provided: sk-of-…"))
        error = self.assert_error(self.wire(gateway).post(CHAT, PROMPT), 502, code="upstream_error")
        self.assertNotIn("sk-of", error["message"])
        self.assertIn("rejected the gateway's API key", gateway.text)

    def test_routing_by_model(self):
        gateway = self.behind(
            {"name": "first", "base_url": self.provider.url, "models": ["gpt-*", "o3"]},
            {"name": "second", "base_url": self.second.url, "models": ["llama*"]})
        for model, provider in (("gpt-4.1", self.provider), ("o3", self.provider),
                                ("llama-4", self.second)):
            self.assertEqual(self.call_api(gateway, {**PROMPT, "model": model})[0], 200)
            self.assertEqual(provider.requests[-1].json["model"], model)
        status, body = self.call_api(gateway, {**PROMPT, "model": "o3-mini"})
        self.assertEqual((status, json.loads(body)["error"]["code"]), (404, "model_not_found"))
        self.assertEqual(len(self.provider.requests + self.second.requests), 3)

    def test_model_aliases(self):
        gateway = self.both(names={"gpt-4.1": "meta/llama-4"})
        for stream in (False, True):
            self.second.reset()
            self.provider.enqueue(BUSY)
            status, body = self.call_api(gateway, {**PROMPT, "stream": stream})
            self.assertEqual(status, 200)
            self.assertEqual(self.second.request().json["model"], "meta/llama-4")
            # The client never sees the provider's name for the model.
            self.assertNotIn(b"llama", body)
            self.assertIn(b'"gpt-4.1"', body)

    def test_discarded_responses_release_their_connections(self):
        gateway = self.both()
        page = shapes.buffered(b"x" * 1_000_000, 503, kind="text/html")
        self.provider.script_model("gpt-4.1", page)
        before = gateway.memory()
        for _ in range(size(10, 50)):
            self.assertEqual(self.call_api(gateway)[0], 200)
        eventually(lambda: len(self.provider.open) <= 2, "the connections are released")
        self.assertLess(gateway.memory() - before, 32 << 10, "KiB more than before")

    def test_resumable_stream_after_failover(self):
        self.provider.enqueue(BUSY)
        wire = self.wire(self.both()).post(CHAT, STREAM)
        wire.head()
        self.assertEqual(text(wire.events()), shapes.TEXT)
