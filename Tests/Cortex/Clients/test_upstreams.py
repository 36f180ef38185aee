"""Several providers: which is asked for what, and when the next one is."""

import json
import pathlib
import tempfile

import shapes
from provider import Provider
from raw import text
from servers import CLIENT_KEY, Case, Gateway
from steps import RESET
from test_errors import ASK, CHAT, OPEN, STREAM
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
        self.assertEqual(self.second.faults, [])

    def behind(self, *entries):
        """A gateway with a file of providers."""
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

    def ask(self, gateway, body=ASK):
        wire = self.wire(gateway).post(CHAT, body, Authorization=f"Bearer {CLIENT_KEY}")
        return wire.answer()

    def test_each_gets_its_own_key(self):
        self.provider.answer(BUSY)
        self.assertEqual(self.ask(self.both())[0], 200)
        for provider, key in ((self.provider, "FIRST_KEY"), (self.second, "SECOND_KEY")):
            request = provider.request()
            self.assertEqual(request.values("authorization"), [f"Bearer {KEYS[key]}"])
            others = {CLIENT_KEY, *KEYS.values()} - {KEYS[key]}
            self.assertFalse([other for other in others if other.encode() in request.head])

    def test_the_next_is_asked_when_one_has_no_room(self):
        gateway = self.both()
        for status in (429, 500, 502, 503, 529):
            for body in (ASK, STREAM):
                with self.subTest(status=status, stream=body is STREAM):
                    self.second.reset()
                    self.provider.answer(shapes.error(status))
                    self.assertEqual(self.ask(gateway, body)[0], 200)
                    self.assertEqual(self.second.request().path, CHAT)

    def test_what_is_wrong_here_is_wrong_there(self):
        gateway = self.both()
        for status in (400, 403, 404, 413, 422):
            self.provider.answer(shapes.error(status, "Because."))
            found, body = self.ask(gateway)
            self.assertEqual((found, json.loads(body)["error"]["message"]), (status, "Because."))
        self.assertEqual(self.second.requests, [])

    def test_one_that_is_not_there(self):
        gateway = self.behind(
            {"name": "first", "base_url": f"http://127.0.0.1:{free_port()}/v1"},
            {"name": "second", "base_url": self.second.url})
        for body in (ASK, STREAM):
            self.assertEqual(self.ask(gateway, body)[0], 200)

    def test_what_has_begun_is_not_begun_again_elsewhere(self):
        gateway = self.both()
        self.provider.answer([OPEN, RESET])
        self.assertIn(b'"error"', self.ask(gateway, STREAM)[1])
        self.assertEqual(self.second.requests, [])

    def test_the_last_one_says_why(self):
        self.provider.answer_model("gpt-4.1", shapes.error(429, "First."))
        self.second.answer_model("gpt-4.1", shapes.error(429, "Second."))
        status, body = self.ask(self.both())
        self.assertEqual((status, json.loads(body)["error"]["message"]), (429, "Second."))

    def test_who_says_when_to_come_again_is_heard(self):
        self.provider.answer_model("gpt-4.1", shapes.error(429, "First.", Retry_After="7"))
        second = {"name": "second", "base_url": self.second.url}
        away = {"name": "second", "base_url": f"http://127.0.0.1:{free_port()}/v1"}
        for entry, answer in ((second, shapes.error(500, "Second.")), (second, [RESET]), (away, None)):
            self.second.reset()
            if answer:
                self.second.answer_model("gpt-4.1", answer)
            gateway = self.behind({"name": "first", "base_url": self.provider.url}, entry)
            wire = self.wire(gateway).post(CHAT, ASK)
            self.refused(wire, 429, message="First.")
            self.assertEqual(wire.fields["retry-after"], "7")

    def test_a_key_that_is_refused_there_is_no_fault_of_the_client(self):
        gateway = self.both()
        self.provider.answer(shapes.error(401, "Incorrect API key provided: sk-of-…"))
        self.assertEqual(self.ask(gateway)[0], 200)
        for provider in (self.provider, self.second):
            provider.answer(shapes.error(401, "Incorrect API key provided: sk-of-…"))
        error = self.refused(self.wire(gateway).post(CHAT, ASK), 502, code="upstream_error")
        self.assertNotIn("sk-of", error["message"])
        self.assertIn("rejected the gateway's API key", gateway.text)

    def test_models_go_where_they_are_served(self):
        gateway = self.behind(
            {"name": "first", "base_url": self.provider.url, "models": ["gpt-*", "o3"]},
            {"name": "second", "base_url": self.second.url, "models": ["llama*"]})
        for model, provider in (("gpt-4.1", self.provider), ("o3", self.provider),
                                ("llama-4", self.second)):
            self.assertEqual(self.ask(gateway, {**ASK, "model": model})[0], 200)
            self.assertEqual(provider.requests[-1].json["model"], model)
        status, body = self.ask(gateway, {**ASK, "model": "o3-mini"})
        self.assertEqual((status, json.loads(body)["error"]["code"]), (404, "model_not_found"))
        self.assertEqual(len(self.provider.requests + self.second.requests), 3)

    def test_models_with_another_name_there(self):
        gateway = self.both(names={"gpt-4.1": "meta/llama-4"})
        for stream in (False, True):
            self.second.reset()
            self.provider.answer(BUSY)
            status, body = self.ask(gateway, {**ASK, "stream": stream})
            self.assertEqual(status, 200)
            self.assertEqual(self.second.request().json["model"], "meta/llama-4")
            # The client never hears of it.
            self.assertNotIn(b"llama", body)
            self.assertIn(b'"gpt-4.1"', body)

    def test_answers_that_are_not_read_hold_no_connections(self):
        gateway = self.both()
        page = shapes.whole(b"x" * 1_000_000, 503, kind="text/html")
        self.provider.answer_model("gpt-4.1", page)
        before = gateway.memory()
        for _ in range(size(10, 50)):
            self.assertEqual(self.ask(gateway)[0], 200)
        eventually(lambda: len(self.provider.open) <= 2, "they are given back")
        self.assertLess(gateway.memory() - before, 32 << 10, "KiB more than before")

    def test_a_resumable_stream_of_the_second(self):
        self.provider.answer(BUSY)
        wire = self.wire(self.both()).post(CHAT, STREAM)
        wire.head()
        self.assertEqual(text(wire.events()), shapes.TEXT)
