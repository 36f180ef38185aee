"""Who may ask, for how many tokens, and what is said to those who may not."""

import concurrent.futures
import contextlib
import hashlib
import json
import pathlib
import re
import tempfile
import time

from websockets.exceptions import InvalidStatus
from websockets.sync.client import connect

import shapes
from servers import Case, Gateway, Redis
from test_errors import ASK, CHAT, STREAM
from testbed import SOAK, TIMEOUT, eventually, size

TOKENS = shapes.USAGE["total_tokens"]
# Seconds without a reply after which the gateway goes on without Redis (fail open).
REDIS_TIMEOUT = 0.4
COMPLETIONS = "/v1/completions"
FORBIDDEN = {"model": "o3", "prompt": "x"}


def form(*fields):
    parts = [f'--x\r\nContent-Disposition: form-data; name="{name}"\r\n\r\n{value}\r\n'
             for name, value in fields]
    return "".join(parts).encode() + b"--x--\r\n"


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
        with self.limited(TOKENS, seconds=2) as gateway:
            refused = eventually(lambda: (wire := self.ask(gateway)).status != 200 and wire,
                                 "the budget is spent")
            self.too_many(refused)
            self.assertLessEqual(int(refused.fields["retry-after"]), 4)
            eventually(lambda: self.ask(gateway).status == 200, "there is room again")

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
                               additional_headers={"X-Auth-Request-User": "ada"},
                               open_timeout=TIMEOUT)

            with session() as socket:
                socket.send('{"type":"response.create"}')
                while json.loads(socket.recv(TIMEOUT))["type"] != "response.done":
                    pass
            eventually(lambda: self.ask(gateway).status == 429, "it has been counted")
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
            self.assertTrue(self.provider.request().ended.wait(TIMEOUT))
            eventually(lambda: self.ask(gateway).status == 429, "it has been counted")

    def test_who_leaves_before_another_attempt_pays_nothing(self):
        def leave():
            """Returns false if the retry may have begun before the client had left."""
            self.provider.reset()
            self.provider.answer(shapes.error(503, Retry_After="2"))
            with self.limited(10 * TOKENS) as gateway:
                retry_at = time.monotonic() + 2
                wire = self.wire(gateway).post(CHAT, ASK, X_Auth_Request_User="ada")
                eventually(lambda: gateway.metrics()["cortex_retries_total"] == 1, "a retry is due")
                wire.reset()
                eventually(lambda: gateway.metrics()["cortex_requests_in_flight"] == 0, "it is over")
                if time.monotonic() >= retry_at:
                    return False
                self.assertEqual(len(self.provider.requests), 1)
                first, second = (int(self.ask(gateway).fields["x-ratelimit-remaining-tokens"])
                                 for _ in range(2))
                self.assertEqual(first - second, TOKENS)
                self.assertGreater(first, 9 * TOKENS - 1)
                return True

        eventually(leave, "the client leaves before the retry")

    def test_redis_has_counted_an_answer_when_its_end_is_there(self):
        used = ("local keys = redis.call('KEYS', 'cortex:tokens:*:used') "
                "return keys[1] and tonumber(redis.call('HGET', keys[1], 'used'))")
        redis = Redis()
        self.addCleanup(redis.stop)
        asked = [(CHAT, ASK, {}), (CHAT, STREAM, {}), (CHAT, STREAM, {"Cortex-Resumable": "false"}),
                 ("/v1/messages", {**ASK, "max_tokens": 9}, {}),
                 ("/v1/messages", {**STREAM, "max_tokens": 9}, {})]
        spent = 0
        with self.limited(1_000_000, redis=redis) as gateway:
            def is_counted_at_its_end(path, body, fields):
                """May be false only if the gateway had reason to stop waiting for Redis."""
                nonlocal spent
                began = time.monotonic()
                wire = self.ask(gateway, path=path, body=body, **fields)
                was_slow = time.monotonic() - began >= REDIS_TIMEOUT
                self.assertEqual(wire.status, 200)
                spent += TOKENS
                if redis("EVAL", used, "0") == b":%d" % spent:
                    return True
                self.assertTrue(was_slow or "x-ratelimit-remaining-tokens" not in wire.fields)
                eventually(lambda: redis("EVAL", used, "0") == b":%d" % spent, "it is counted late")

            for request in asked * size(2, 5):
                eventually(lambda: is_counted_at_its_end(*request), f"{request} is counted")


class Edge(LimitCase):
    """Many at once where the budget ends."""

    def crowd(self, gateway, count=size(16, 64)):
        """All are in flight before the first ends; who is refused is refused at once."""
        gate = self.gate()
        before = len(self.provider.requests)
        script = [gate, *shapes.whole(shapes.completion(ASK, []))]
        self.provider.answer_model("held", script)
        with concurrent.futures.ThreadPoolExecutor(count) as pool:
            answers = [pool.submit(self.ask, gateway, body={**ASK, "model": "held"})
                       for _ in range(count)]
            eventually(lambda: len(self.provider.requests) - before
                  + sum(answer.done() for answer in answers) == count, "each is decided")
            gate.open()
            answers = [answer.result() for answer in answers]
        accepted = [answer for answer in answers if answer.status == 200]
        for answer in answers:
            if answer.status != 200:
                # Too few are left for one more.
                self.too_many(answer, answer.fields["x-ratelimit-remaining-tokens"])
        return len(accepted)

    def check(self, gateway):
        for _ in range(8):
            self.assertEqual(self.ask(gateway).status, 200)
        accepted = self.crowd(gateway)
        self.assertGreaterEqual(accepted, 2, "there was room for two")
        eventually(lambda: self.ask(gateway).status == 429, "those have used it up")
        # Nobody else comes in, however many ask.
        before = len(self.provider.requests)
        self.assertEqual(self.crowd(gateway), 0)
        self.assertEqual(len(self.provider.requests), before)

    def test_in_memory(self):
        with self.limited(10 * TOKENS) as gateway:
            self.check(gateway)

    def test_two_replicas_share_one_budget(self):
        redis = Redis()
        self.addCleanup(redis.stop)

        def limited_response(gateway):
            """Skips responses for which Redis was too slow: those have no rate limit headers."""
            wire = self.ask(gateway)
            return "x-ratelimit-remaining-tokens" in wire.fields and wire

        with self.limited(2 * TOKENS, redis=redis) as one:
            with self.limited(2 * TOKENS, redis=redis) as two:
                eventually(lambda: (wire := self.ask(one)).status == 429
                           and wire.fields["x-ratelimit-remaining-tokens"] == "0", "it is spent")
                self.too_many(eventually(lambda: limited_response(two), "Redis responds"))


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
            self.assertFalse(re.search(f"{self.ADA}|{self.BOB}|sk-nobody", gateway.text))

    def ask_for(self, gateway, path, body, kind, key):
        body = body if isinstance(body, bytes) else json.dumps(body).encode()
        fields = f"Content-Type: {kind}\r\n" if kind else ""
        return self.wire(gateway).send(
            f"POST {path} HTTP/1.1\r\nHost: here\r\nAuthorization: Bearer {key}\r\n{fields}"
            f"Content-Length: {len(body)}\r\n\r\n".encode() + body)

    def test_models_that_a_key_may_use(self):
        json_type, form_type = "application/json", "multipart/form-data; boundary=x"
        audio = "/v1/audio/transcriptions"
        with self.keyed() as gateway:
            for path, body, kind in (
                (CHAT, FORBIDDEN | ASK | {"model": "o3"}, json_type),
                *((COMPLETIONS, FORBIDDEN, kind) for kind in (
                    json_type, "", "text/plain", "text/json", "application/octet-stream",
                    "application/x-www-form-urlencoded", "image/png", "x; boundary=json")),
                (COMPLETIONS, {"prompt": "x"}, json_type),
                (COMPLETIONS, b'{"model":"gpt-4.1","Model":"o3"}', json_type),
                (CHAT, b'{"model":"gpt-4.1","MODEL":"o3","messages":[]}', json_type),
                (COMPLETIONS, b'{"model":"gpt-4.1","model":"o3"}', json_type),
                ("/v1/engines/o3/completions", {"prompt": "x"}, json_type),
                ("/v1/deployments/o3/chat/completions", ASK | {"model": "gpt-4.1"}, json_type),
                ("/v1/chat%2Fcompletions", FORBIDDEN, json_type),
                ("/v1/batches", {"input_file_id": "f", "endpoint": CHAT}, json_type),
                ("/v1/files", form(("purpose", "batch")), form_type),
                (audio, form(("model", "gpt-4.1"), ("model", "o3")), form_type),
                (audio, form(("model", "o3")), form_type),
                (audio, form(("file", "x")), form_type),
            ):
                with self.subTest(path=path, body=body, kind=kind):
                    status, answer = self.ask_for(gateway, path, body, kind, self.ADA).answer()
                    self.assertIn(status, (400, 403, 404), answer)
            self.assertEqual(self.provider.requests, [])
            # What names no model since there is none to name.
            for path in ("/v1/responses/r/cancel", "/v1/batches/b/cancel"):
                self.provider.answer(shapes.whole({"id": "r"}))
                wire = self.ask_for(gateway, path, b"", json_type, self.ADA)
                self.assertEqual(wire.answer()[0], 200)

    def test_a_limit_of_its_own(self):
        with self.keyed() as gateway:
            def ask(key):
                return self.wire(gateway).post(CHAT, ASK, Authorization=f"Bearer {key}").answer()[0]

            self.assertEqual(ask(self.BOB), 200)
            eventually(lambda: ask(self.BOB) == 429, "it is used up")
            self.assertEqual([ask(self.ADA) for _ in range(5)], [200] * 5)

    def test_an_open_door_is_meant(self):
        with self.assertRaises(AssertionError) as raised, contextlib.redirect_stdout(None):
            Gateway(self.provider, HOST="0.0.0.0").stop()
        self.assertIn("--allow-anonymous", str(raised.exception))
        Gateway(self.provider, "--allow-anonymous", HOST="0.0.0.0").stop()


class Costs(LimitCase):
    """Nothing that costs tokens is free."""

    def test_work_for_later(self):
        later = (("/v1/batches", {"input_file_id": "f"}), ("/v1/fine_tuning/jobs", {"model": "m"}),
                 ("/v1/threads/t/runs", {"assistant_id": "a"}),
                 ("/v1/responses", {"model": "gpt-4.1", "input": "x", "background": True}))
        with self.limited(1000) as gateway:
            for path, body in later:
                wire = self.ask(gateway, path=path, body=body)
                self.assertEqual(wire.status, 403)
                self.assertIn("--allow-uncounted", wire.text)
            self.assertEqual(self.provider.requests, [])
            self.provider.answer(shapes.whole({"object": "list", "data": []}))
            self.assertEqual(self.wire(gateway).ask(
                "GET", "/v1/batches", X_Auth_Request_User="ada").answer()[0], 200)
        with self.limited(1000, "--allow-uncounted") as gateway:
            for path, body in later:
                self.provider.answer(shapes.whole({"id": "b"}))
                self.assertEqual(self.ask(gateway, path=path, body=body).status, 200)

    def left(self, gateway):
        wire = self.ask(gateway, path="/v1/embeddings", body={"model": "e", "input": "x"})
        return int(wire.fields["x-ratelimit-remaining-tokens"])

    def test_completions_that_name_no_model(self):
        answer = shapes.whole({"choices": [{"text": "word"}], "usage": shapes.USAGE})
        with self.limited(1_000_000) as gateway:
            for kind, body in (("application/json", b'{"prompt":"x"}'),
                               ("application/octet-stream", b'{"model":"m","prompt":"x"}'),
                               ("multipart/form-data; boundary=x", b'{"model":"m","prompt":"x"}')):
                with self.subTest(kind):
                    before = self.left(gateway)
                    self.provider.answer(answer)
                    wire = self.wire(gateway).send(
                        f"POST {COMPLETIONS} HTTP/1.1\r\nHost: here\r\nX-Auth-Request-User: ada\r\n"
                        f"Content-Type: {kind}\r\nContent-Length: {len(body)}\r\n\r\n".encode()
                        + body)
                    self.assertEqual(wire.answer()[0], 200)
                    self.assertGreaterEqual(before - self.left(gateway), TOKENS)

    def test_streams_and_answers_that_do_not_say_it(self):
        pieces = [shapes.event({"choices": [{"text": "word "}]}) for _ in range(200)]
        said = {"message": {"role": "assistant", "content": "word " * 200}, "index": 0,
                "finish_reason": "stop"}
        answer = {"id": "c", "object": "chat.completion", "created": 1, "model": "m",
                  "choices": [said]}
        with self.limited(1_000_000) as gateway:
            for path, body, script in (
                (COMPLETIONS, {"model": "m", "prompt": "x", "stream": True},
                 shapes.stream(*pieces)),
                (CHAT, ASK, shapes.whole(answer)),
                ("/v1/messages", {**ASK, "max_tokens": 9}, shapes.whole(answer)),
                (COMPLETIONS, {"model": "m", "prompt": "x"},
                 shapes.whole({"choices": [{"text": "word " * 200}]})),
            ):
                with self.subTest(path, stream="stream" in body):
                    before = self.left(gateway)
                    self.provider.answer(script)
                    self.assertEqual(self.ask(gateway, path=path, body=body).status, 200)
                    spent = before - self.left(gateway)
                    self.assertGreaterEqual(spent, 200)
                    self.assertLessEqual(spent, 400)

    def test_who_leaves_before_the_answer_begins_has_spent_the_prompt(self):
        long = {"model": "m", "messages": [{"role": "user", "content": "x" * 40_000}]}
        with self.limited(1_000_000) as gateway:
            for fields in ({}, {"Cortex_Mode": "true"}):
                with self.subTest(**fields):
                    before, gate = self.left(gateway), self.gate()
                    self.provider.answer([gate])
                    wire = self.wire(gateway).post(CHAT, long, X_Auth_Request_User="ada", **fields)
                    gate.wait()
                    wire.close()
                    # Until then the prompt's estimate is held in any case.
                    eventually(lambda: gateway.metrics()["cortex_requests_in_flight"] == 0, "it is over")
                    self.assertGreater(before - self.left(gateway), 10_000)

    def test_who_leaves_with_the_sketch_of_a_picture(self):
        sketch = shapes.event({"type": "image_generation.partial_image", "b64_json": "AAAA"})
        counted = 'processed_tokens_total{model="i",usage="output",user="ada"}'
        with self.limited(1_000_000) as gateway:
            self.provider.answer(
                [shapes.head(kind="text/event-stream") + shapes.piece(sketch), self.gate()])
            wire = self.wire(gateway).post(
                "/v1/images/generations", {"model": "i", "prompt": "x", "stream": True},
                X_Auth_Request_User="ada")
            wire.head()
            next(wire.events())
            wire.close()
            tokens = eventually(lambda: gateway.metrics().get(counted), "what was generated is counted")
            self.assertGreater(tokens, 1000)

    def test_what_costs_nothing_costs_nothing(self):
        picture = "data:image/png;base64," + "A" * size(100_000, 1_000_000)
        body = {"model": "omni-moderation-latest",
                "input": [{"type": "image_url", "image_url": {"url": picture}}]}
        with self.limited(1000) as gateway:
            for path in ("/v1/moderations", "/v1/responses/input_tokens"):
                self.provider.answer(shapes.whole({"id": "m", "results": []}))
                self.assertEqual(self.ask(gateway, path=path, body=body).status, 200)
            self.assertGreater(self.left(gateway), 900)


class Others(LimitCase):
    """One client's large or strange requests are no business of the others."""

    def test_names_of_any_letters(self):
        # Each of these letters is two scalars, and all of them together are one run.
        tool = {"name": "\U0001F1E6" * size(10_000, 100_000), "input_schema": {"type": "object"}}
        with self.limited(10_000_000) as gateway:
            started = time.monotonic()
            wire = self.ask(gateway, path="/v1/messages",
                            body={**ASK, "max_tokens": 9, "tools": [tool]})
            self.assertEqual(wire.status, 200, wire.text)
            if SOAK:
                # A quadratic algorithm takes minutes.
                self.assertLess(time.monotonic() - started, 20)
            name = self.provider.request().json["tools"][0]["function"]["name"]
            self.assertLessEqual(len(name.encode()), 64)

    def test_nobody_takes_all_the_room_for_bodies(self):
        with self.limited(10_000_000, "--max-body-bytes-in-flight", str(64 << 20)) as gateway:
            head = ("POST /v1/chat/completions HTTP/1.1\r\nHost: here\r\n"
                    "X-Auth-Request-User: {}\r\nContent-Length: {}\r\n\r\n")
            held = []
            for _ in range(3):
                wire = self.wire(gateway).send(head.format("eve", 30 << 20).encode())
                wire.send(b" " * (15 << 20))
                held.append(wire)
            self.assertEqual(self.ask(gateway, "ada").status, 200)
