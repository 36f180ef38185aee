"""Who may ask, for how many tokens, and what is said to those who may not."""

import concurrent.futures
import contextlib
import hashlib
import json
import pathlib
import re
import tempfile
import unittest

import anthropic
import openai
from websockets.exceptions import InvalidStatus
from websockets.sync.client import connect

import shapes
from servers import Case, Gateway, Redis, ours, until
from test_errors import ASK, CHAT, STREAM

TOKENS = shapes.USAGE["total_tokens"]


@ours
class LimitCase(Case):
    @contextlib.contextmanager
    def limited(self, tokens, *options, seconds=3600, **more):
        gateway = Gateway(self.provider, "--trust-user-header", *options, **{
            "RATE_LIMIT_PER_INTERVAL": str(tokens),
            "RATE_LIMIT_INTERVAL_SECONDS": str(seconds), **more})
        try:
            yield gateway
        finally:
            gateway.stop()

    def ask(self, gateway, user="ada", body=ASK, path=CHAT, **fields):
        """The answered connection: its status, fields, and body as text."""
        wire = self.wire(gateway).post(path, body, X_Auth_Request_User=user, **fields)
        wire.text = wire.answer()[1].decode()
        return wire

    def use_up(self, gateway, user, times, **more):
        """Asks so often as there is room, then once more: the refusal.

        Who has an answer to its end finds it counted.
        """
        for _ in range(times):
            self.assertEqual(self.ask(gateway, user, **more).status, 200)
        return self.ask(gateway, user, **more)

    def too_many(self, wire, left="0"):
        self.assertEqual(wire.status, 429, wire.text)
        self.assertGreaterEqual(int(wire.fields["retry-after"]), 1)
        self.assertEqual(wire.fields["x-ratelimit-remaining-tokens"], left)
        self.assertEqual(json.loads(wire.text)["error"]["code"], "rate_limit_exceeded")


class Budgets(LimitCase):
    def test_headers(self):
        with self.limited(1000) as gateway:
            remaining = []
            for body in (ASK, ASK, STREAM, ASK):
                fields = self.ask(gateway, body=body).fields
                self.assertEqual(fields["x-ratelimit-limit-tokens"], "1000")
                self.assertRegex(fields["x-ratelimit-reset"],
                                 r"^(?=.)(\d+h)?(\d+m)?(\d+(\.\d+)?m?s)?$")
                remaining.append(int(fields["x-ratelimit-remaining-tokens"]))
            self.assertEqual(remaining, sorted(remaining, reverse=True))
            # What was used between the first answer and the last.
            self.assertEqual(remaining[0] - remaining[3], 3 * TOKENS)
            for name in ("x-ratelimit-limit-requests", "x-ratelimit-remaining-requests"):
                self.assertNotIn(name, fields, "of the server's key, not of the client's")

    def test_who_has_used_it_up(self):
        with self.limited(2 * TOKENS) as gateway:
            self.assertEqual(self.ask(gateway, body=STREAM).status, 200)
            self.too_many(self.use_up(gateway, "ada", 1))
            before = len(self.provider.requests)
            for body in (ASK, STREAM):
                self.too_many(self.ask(gateway, body=body))
            self.too_many(self.ask(gateway, path="/v1/embeddings",
                                   body={"model": "e", "input": "x"}))
            self.assertEqual(len(self.provider.requests), before)
            # Another has one of its own.
            self.assertEqual(self.ask(gateway, "bob").status, 200)

    def test_the_interval_slides(self):
        with self.limited(TOKENS, seconds=4) as gateway:
            refused = self.use_up(gateway, "ada", 1)
            self.too_many(refused)
            self.assertLessEqual(int(refused.fields["retry-after"]), 8)
            until(lambda: self.ask(gateway).status == 200, "there is room again", pause=0.1)

    def test_exceptions_of_the_clients(self):
        with self.limited(TOKENS) as gateway:
            user = {"X-Auth-Request-User": "ada"}
            self.use_up(gateway, "ada", 1)
            with openai.OpenAI(base_url=gateway.url, api_key="k", max_retries=0,
                               default_headers=user) as client:
                with self.assertRaises(openai.RateLimitError) as raised:
                    client.chat.completions.create(**ASK)
                self.assertEqual(raised.exception.code, "rate_limit_exceeded")
            with anthropic.Anthropic(base_url=f"http://{gateway.address}", api_key="k",
                                     max_retries=0, default_headers=user) as client:
                with self.assertRaises(anthropic.RateLimitError) as raised:
                    client.messages.create(**ASK, max_tokens=9)
                self.assertEqual(raised.exception.type, "rate_limit_error")

    def test_everything_counts(self):
        requests = {
            "/v1/embeddings": (8, {"model": "e", "input": "x"}),
            "/v1/responses": (TOKENS, {"model": "gpt-4.1", "input": "x"}),
            "/v1/images/generations": (100, {"model": "gpt-image-1", "prompt": "x"}),
            "/v1/messages": (TOKENS, {**ASK, "max_tokens": 9})}
        with self.limited(80) as gateway:
            for path, (tokens, body) in requests.items():
                with self.subTest(path):
                    refused = self.use_up(gateway, path, -(-80 // tokens), body=body, path=path)
                    self.assertEqual(refused.status, 429)

    def test_what_says_nothing_of_its_cost_counts_too(self):
        picture = b'{"model":"dall-e-3","prompt":"x"}'
        speech = b'{"model":"tts-1","voice":"alloy","input":"%b"}' % (b"x" * 3000)
        sound = b"".join([
            b'--x\r\nContent-Disposition: form-data; name="model"\r\n\r\nwhisper-1\r\n',
            b'--x\r\nContent-Disposition: form-data; name="file"; filename="a"\r\n\r\n',
            bytes(100 << 10), b"\r\n--x--\r\n"])
        form = "multipart/form-data; boundary=x"
        # Two pictures; 200 seconds read out; 100 KiB heard, and 30 seconds heard.
        asked = [
            ("images/generations", picture, "application/json", shapes.whole({"data": [{"url": "a"}] * 2}), 2112),
            ("audio/speech", speech, "application/json", None, 4000),
            ("audio/transcriptions", sound, form,
             [shapes.head(kind="text/plain", length=4) + b"One."], 100),
            ("audio/transcriptions", sound, form, shapes.whole({"text": "", "duration": 30}), 300)]
        with self.limited(1_000_000) as gateway:
            def left():
                wire = self.ask(gateway, path="/v1/embeddings", body={"model": "e", "input": "x"})
                return int(wire.fields["x-ratelimit-remaining-tokens"])

            for path, body, kind, script, wanted in asked:
                with self.subTest(path):
                    before = left()
                    if script:
                        self.provider.answer(script)
                    wire = self.wire(gateway).send(
                        f"POST /v1/{path} HTTP/1.1\r\nHost: here\r\nX-Auth-Request-User: ada\r\n"
                        f"Content-Type: {kind}\r\nContent-Length: {len(body)}\r\n\r\n".encode()
                        + body)
                    self.assertEqual(wire.answer()[0], 200)
                    spent = before - left()
                    self.assertGreaterEqual(spent, wanted)
                    self.assertLessEqual(spent, wanted * 1.3 + 20)

    def test_realtime_counts(self):
        with self.limited(37) as gateway:
            def session():
                return connect(f"ws://{gateway.address}/v1/realtime?model=gpt-realtime", proxy=None,
                               additional_headers={"X-Auth-Request-User": "ada"})

            with session() as socket:
                socket.send('{"type":"response.create"}')
                while json.loads(socket.recv(30))["type"] != "response.done":
                    pass
            until(lambda: self.ask(gateway).status == 429, "it has been counted")
            with self.assertRaises(InvalidStatus) as raised:
                session()
            self.assertEqual(raised.exception.response.status_code, 429)

    def test_a_stream_that_nobody_reads_to_its_end_counts(self):
        gate = self.gate()
        steps = [*map(shapes.event, shapes.chunks(
            {**STREAM, "stream_options": {"include_usage": True}}))]
        self.provider.answer(shapes.stream(steps[0], gate, *steps[1:]))
        with self.limited(TOKENS) as gateway:
            wire = self.wire(gateway).post(CHAT, STREAM, X_Auth_Request_User="ada")
            wire.head()
            next(wire.events())
            wire.reset()
            gate.open()
            self.assertTrue(self.provider.request().ended.wait(30))
            until(lambda: self.ask(gateway).status == 429, "it has been counted")

    def test_who_leaves_before_another_attempt_pays_nothing(self):
        self.provider.answer(shapes.error(503, Retry_After="2"))
        with self.limited(10 * TOKENS) as gateway:
            wire = self.wire(gateway).post(CHAT, ASK, X_Auth_Request_User="ada")
            until(lambda: gateway.metrics()["cortex_retries_total"] == 1, "it will be asked again")
            wire.reset()
            until(lambda: gateway.metrics()["cortex_requests_in_flight"] == 0, "it is over")
            self.assertEqual(len(self.provider.requests), 1)
            first, second = (int(self.ask(gateway).fields["x-ratelimit-remaining-tokens"])
                             for _ in range(2))
            self.assertEqual(first - second, TOKENS)
            self.assertGreater(first, 9 * TOKENS - 1)

    def test_redis_has_counted_an_answer_when_its_end_is_there(self):
        used = ("local keys = redis.call('KEYS', 'cortex:tokens:*:used') "
                "return tonumber(redis.call('HGET', keys[1], 'used'))")
        redis = Redis()
        self.addCleanup(redis.stop)
        asked = [(CHAT, ASK, {}), (CHAT, STREAM, {}), (CHAT, STREAM, {"Cortex-Resumable": "false"}),
                 ("/v1/messages", {**ASK, "max_tokens": 9}, {}),
                 ("/v1/messages", {**STREAM, "max_tokens": 9}, {})]
        spent = 0
        with self.limited(1_000_000, redis=redis) as gateway:
            for path, body, fields in asked * 5:
                with self.subTest(path, body=body, **fields):
                    self.assertEqual(self.ask(gateway, path=path, body=body, **fields).status, 200)
                    spent += TOKENS
                    self.assertEqual(redis("EVAL", used, "0"), b":%d" % spent)


class Edge(LimitCase):
    """Many at once where the budget ends."""

    def crowd(self, gateways, count=64):
        """All are in flight before the first ends; who is refused is refused at once."""
        gate = self.gate()
        before = len(self.provider.requests)
        script = [gate, *shapes.whole(shapes.completion(ASK, []))]
        self.provider.answer_model("held", script)
        with concurrent.futures.ThreadPoolExecutor(count) as pool:
            answers = [pool.submit(self.ask, gateways[number % len(gateways)],
                                   body={**ASK, "model": "held"}) for number in range(count)]
            until(lambda: len(self.provider.requests) - before
                  + sum(answer.done() for answer in answers) == count, "each is decided")
            gate.open()
            answers = [answer.result() for answer in answers]
        accepted = [answer for answer in answers if answer.status == 200]
        for answer in answers:
            if answer.status != 200:
                # Too few are left for one more.
                self.too_many(answer, answer.fields["x-ratelimit-remaining-tokens"])
        return len(accepted)

    def check(self, *gateways):
        for number in range(8):
            self.assertEqual(self.ask(gateways[number % len(gateways)]).status, 200)
        accepted = self.crowd(gateways)
        self.assertGreaterEqual(accepted, 2, "there was room for two")
        until(lambda: self.ask(gateways[0]).status == 429, "those have used it up")
        # Nobody else comes in, however many ask.
        before = len(self.provider.requests)
        self.assertEqual(self.crowd(gateways), 0)
        self.assertEqual(len(self.provider.requests), before)

    def test_in_memory(self):
        with self.limited(10 * TOKENS) as gateway:
            self.check(gateway)

    def test_two_replicas_share_one_budget(self):
        redis = Redis()
        self.addCleanup(redis.stop)
        with self.limited(10 * TOKENS, redis=redis) as one:
            with self.limited(10 * TOKENS, redis=redis) as two:
                self.check(one, two)


class Keys(LimitCase):
    """Bearer keys from a file that has only their hashes."""

    ADA, BOB = "sk-ada-0123456789", "sk-bob-0123456789"

    @contextlib.contextmanager
    def keyed(self):
        def entry(name, key, **more):
            return {"owner": name, "sha256": hashlib.sha256(key.encode()).hexdigest(), **more}

        with tempfile.TemporaryDirectory() as directory:
            path = pathlib.Path(directory) / "keys.json"
            path.write_text(json.dumps({"keys": [
                entry("ada", self.ADA, models=["gpt-4.1*"]),
                entry("bob", self.BOB, token_limit=TOKENS)]}))
            gateway = Gateway(self.provider, "--api-keys-file", path)
            try:
                yield gateway
            finally:
                gateway.stop()

    def test_keys(self):
        with self.keyed() as gateway:
            for fields in ({}, {"Authorization": "Bearer sk-nobody"},
                           {"Authorization": f"Basic {self.ADA}"}, {"Authorization": "Bearer"},
                           {"X_Auth_Request_User": "ada"}):
                with self.subTest(**fields):
                    self.refused(self.wire(gateway).post(CHAT, ASK, **fields), 401)
            self.assertEqual(self.provider.requests, [])
            for fields in ({"Authorization": f"Bearer {self.ADA}"}, {"x_api_key": self.ADA}):
                self.assertEqual(self.wire(gateway).post(CHAT, ASK, **fields).answer()[0], 200)
            with openai.OpenAI(base_url=gateway.url, api_key="sk-no", max_retries=0) as client:
                with self.assertRaises(openai.AuthenticationError):
                    client.models.list()
            self.assertFalse(re.search(f"{self.ADA}|{self.BOB}|sk-nobody", gateway.text))

    def test_models_that_a_key_may_use(self):
        with self.keyed() as gateway:
            wire = self.wire(gateway).post(CHAT, {**ASK, "model": "o3"},
                                           Authorization=f"Bearer {self.ADA}")
            self.assertIn(wire.answer()[0], (403, 404))
            self.assertEqual(self.provider.requests, [])

    def test_a_limit_of_its_own(self):
        with self.keyed() as gateway:
            def ask(key):
                return self.wire(gateway).post(CHAT, ASK, Authorization=f"Bearer {key}").answer()[0]

            self.assertEqual(ask(self.BOB), 200)
            until(lambda: ask(self.BOB) == 429, "it is used up")
            self.assertEqual([ask(self.ADA) for _ in range(5)], [200] * 5)

    def test_an_open_door_is_meant(self):
        with self.assertRaises(AssertionError) as raised, contextlib.redirect_stdout(None):
            Gateway(self.provider, HOST="0.0.0.0").stop()
        self.assertIn("--allow-anonymous", str(raised.exception))
        Gateway(self.provider, "--allow-anonymous", HOST="0.0.0.0").stop()


if __name__ == "__main__":
    unittest.main()
