"""Authentication, model permissions and token budgets."""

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
from budget_store import Redis
from servers import AGENTS, Case, Gateway
from test_errors import CHAT, PROMPT, STREAM
from testbed import TIMEOUT, eventually, size

TOKENS = shapes.USAGE["total_tokens"]
# Seconds without a reply after which the gateway goes on without Redis (fail open).
REDIS_TIMEOUT = 0.4
COMPLETIONS = "/v1/completions"
FORBIDDEN = {"model": "o3", "prompt": "x"}


def form(*headers):
    parts = [f'--x\r\nContent-Disposition: form-data; name="{name}"\r\n\r\n{value}\r\n'
             for name, value in headers]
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

    def call_api(self, gateway, user="ada", body=PROMPT, path=CHAT, **headers):
        """Returns the connection with the response's status, headers and text."""
        wire = self.wire(gateway).post(path, body, X_Auth_Request_User=user, **headers)
        wire.text = wire.response()[1].decode()
        return wire

    def exhaust(self, gateway, user, times, **more):
        """Sends `times` successful requests and returns the response to one more.

        Usage is counted by the time a response is complete.
        """
        for _ in range(times):
            self.assertEqual(self.call_api(gateway, user, **more).status, 200)
        return self.call_api(gateway, user, **more)

    def assert_rate_limited(self, wire, left="0"):
        self.assertEqual(wire.status, 429, wire.text)
        self.assertGreaterEqual(int(wire.headers["retry-after"]), 1)
        self.assertEqual(wire.headers["x-ratelimit-remaining-tokens"], left)
        self.assertEqual(json.loads(wire.text)["error"]["code"], "rate_limit_exceeded")


class Budgets(LimitCase):
    def test_headers(self):
        with self.limited(1000) as gateway:
            remaining = []
            for body in (PROMPT, STREAM, PROMPT):
                headers = self.call_api(gateway, body=body).headers
                self.assertEqual(headers["x-ratelimit-limit-tokens"], "1000")
                self.assertRegex(headers["x-ratelimit-reset"],
                                 r"^(?=.)(\d+h)?(\d+m)?(\d+(\.\d+)?m?s)?$")
                remaining.append(int(headers["x-ratelimit-remaining-tokens"]))
            self.assertEqual(remaining, sorted(remaining, reverse=True))
            # The usage between the first response and the last.
            self.assertEqual(remaining[0] - remaining[2], 2 * TOKENS)
            for name in ("x-ratelimit-limit-requests", "x-ratelimit-remaining-requests"):
                self.assertNotIn(name, headers, "of the server's key, not of the client's")

    def test_exhausted_budget(self):
        with self.limited(2 * TOKENS) as gateway:
            self.assertEqual(self.call_api(gateway, body=STREAM).status, 200)
            self.assert_rate_limited(self.exhaust(gateway, "ada", 1))
            before = len(self.provider.requests)
            for body in (PROMPT, STREAM):
                self.assert_rate_limited(self.call_api(gateway, body=body))
            self.assert_rate_limited(self.call_api(gateway, path="/v1/embeddings",
                                   body={"model": "e", "input": "x"}))
            self.assertEqual(len(self.provider.requests), before)
            # Another user has a separate budget.
            self.assertEqual(self.call_api(gateway, "bob").status, 200)

    def test_the_interval_slides(self):
        with self.limited(TOKENS, seconds=2) as gateway:
            refused = eventually(lambda: (wire := self.call_api(gateway)).status != 200 and wire,
                                 "the budget is spent")
            self.assert_rate_limited(refused)
            self.assertLessEqual(int(refused.headers["retry-after"]), 4)
            eventually(lambda: self.call_api(gateway).status == 200, "the budget has recovered")

    def test_every_endpoint_counts(self):
        requests = {
            "/v1/embeddings": (8, {"model": "e", "input": "x"}),
            "/v1/responses": (TOKENS, {"model": "gpt-4.1", "input": "x"}),
            "/v1/images/generations": (100, {"model": "gpt-image-1", "prompt": "x"}),
            "/v1/messages": (TOKENS, {**PROMPT, "max_tokens": 9})}
        with self.limited(80) as gateway:
            for path, (tokens, body) in requests.items():
                with self.subTest(path):
                    refused = self.exhaust(gateway, path, -(-80 // tokens), body=body, path=path)
                    self.assertEqual(refused.status, 429)

    def test_responses_without_usage_are_estimated(self):
        image = b'{"model":"dall-e-3","prompt":"x"}'
        speech = b'{"model":"tts-1","voice":"alloy","input":"%b"}' % (b"x" * 3000)
        audio = b"".join([
            b'--x\r\nContent-Disposition: form-data; name="model"\r\n\r\nwhisper-1\r\n',
            b'--x\r\nContent-Disposition: form-data; name="file"; filename="a"\r\n\r\n',
            bytes(100 << 10), b"\r\n--x--\r\n"])
        form = "multipart/form-data; boundary=x"
        # Two images, 200 seconds of speech, and transcriptions of 100 KiB and of 30 seconds.
        params = [
            ("images/generations", image, "application/json",
             shapes.buffered({"data": [{"url": "a"}] * 2}), 2112),
            ("audio/speech", speech, "application/json", None, 4000),
            ("audio/transcriptions", audio, form,
             [shapes.head(kind="text/plain", length=4) + b"One."], 100),
            ("audio/transcriptions", audio, form, shapes.buffered({"text": "", "duration": 30}),
             300)]
        with self.limited(1_000_000) as gateway:
            def left():
                wire = self.call_api(gateway, path="/v1/embeddings",
                                     body={"model": "e", "input": "x"})
                return int(wire.headers["x-ratelimit-remaining-tokens"])

            for path, body, kind, script, wanted in params:
                with self.subTest(path):
                    before = left()
                    if script:
                        self.provider.enqueue(script)
                    wire = self.wire(gateway).send(
                        f"POST /v1/{path} HTTP/1.1\r\nHost: localhost\r\nX-Auth-Request-User: ada\r\n"
                        f"Content-Type: {kind}\r\nContent-Length: {len(body)}\r\n\r\n".encode()
                        + body)
                    self.assertEqual(wire.response()[0], 200)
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
            eventually(lambda: self.call_api(gateway).status == 429, "it has been counted")
            with self.assertRaises(InvalidStatus) as raised:
                session()
            self.assertEqual(raised.exception.response.status_code, 429)

    def test_disconnect_before_a_retry_costs_nothing(self):
        def remaining(gateway, user):
            """Reads the budget with a request that fails, which is free."""
            self.provider.enqueue(shapes.error(400))
            return self.call_api(gateway, user).headers["x-ratelimit-remaining-tokens"]

        def disconnect():
            """Returns false if the retry may have begun before the client had left."""
            self.provider.reset()
            self.provider.enqueue(shapes.error(503, Retry_After="2"))
            with self.limited(10 * TOKENS) as gateway:
                retry_at = time.monotonic() + 2
                wire = self.wire(gateway).post(CHAT, PROMPT, X_Auth_Request_User="ada")
                eventually(lambda: gateway.metrics()["cortex_retries_total"] == 1, "a retry is due")
                wire.reset()
                eventually(lambda: gateway.metrics()["cortex_requests_in_flight"] == 0,
                           "it is over")
                if time.monotonic() >= retry_at:
                    return False
                self.assertEqual(len(self.provider.requests), 1)
                # The reservation of a cancelled request is released in the background.
                eventually(lambda: remaining(gateway, "ada") == remaining(gateway, "bob"),
                           "the budget is as full as an unused one")
                first, second = (int(self.call_api(gateway).headers["x-ratelimit-remaining-tokens"])
                                 for _ in range(2))
                self.assertEqual(first - second, TOKENS)
                self.assertGreater(first, 9 * TOKENS - 1)
                return True

        eventually(disconnect, "the client leaves before the retry")

    def test_usage_is_in_redis_before_the_response_ends(self):
        redis = self.enterContext(Redis())
        params = [(CHAT, PROMPT), (CHAT, STREAM), ("/v1/messages", {**PROMPT, "max_tokens": 9}),
                  ("/v1/messages", {**STREAM, "max_tokens": 9})]
        spent = 0
        with self.limited(1_000_000, redis=redis) as gateway:
            def is_counted_at_its_end(path, body):
                """May be false only if the gateway had reason to stop waiting for Redis."""
                nonlocal spent
                began = time.monotonic()
                wire = self.call_api(gateway, path=path, body=body)
                was_slow = time.monotonic() - began >= REDIS_TIMEOUT
                self.assertEqual(wire.status, 200)
                spent += TOKENS
                if redis.used_tokens() == spent:
                    return True
                self.assertTrue(was_slow or "x-ratelimit-remaining-tokens" not in wire.headers)
                eventually(lambda: redis.used_tokens() == spent, "it is counted late")

            for request in params * size(2, 5):
                eventually(lambda: is_counted_at_its_end(*request), f"{request} is counted")


class BudgetBoundary(LimitCase):
    """Concurrent requests at the end of a budget."""

    def burst(self, gateway, count=size(16, 64)):
        """Sends requests that are all in flight together, and returns how many were admitted."""
        gate = self.gate()
        before = len(self.provider.requests)
        script = [gate, *shapes.buffered(shapes.completion(PROMPT, []))]
        self.provider.script_model("held", script)
        with concurrent.futures.ThreadPoolExecutor(count) as pool:
            responses = [pool.submit(self.call_api, gateway, body={**PROMPT, "model": "held"})
                       for _ in range(count)]
            eventually(lambda: len(self.provider.requests) - before
                  + sum(response.done() for response in responses) == count, "each is decided")
            gate.open()
            responses = [response.result() for response in responses]
        accepted = [response for response in responses if response.status == 200]
        for response in responses:
            if response.status != 200:
                # The remaining tokens do not cover another request.
                self.assert_rate_limited(response, response.headers["x-ratelimit-remaining-tokens"])
        return len(accepted)

    def check(self, gateway):
        for _ in range(8):
            self.assertEqual(self.call_api(gateway).status, 200)
        accepted = self.burst(gateway)
        self.assertGreaterEqual(accepted, 2, "there was room for two")
        eventually(lambda: self.call_api(gateway).status == 429, "those have used it up")
        # No further request is admitted.
        before = len(self.provider.requests)
        self.assertEqual(self.burst(gateway), 0)
        self.assertEqual(len(self.provider.requests), before)

    def test_in_memory(self):
        with self.limited(10 * TOKENS) as gateway:
            self.check(gateway)

    def test_two_replicas_share_one_budget(self):
        redis = self.enterContext(Redis())

        def limited_response(gateway):
            """Skips responses for which Redis was too slow: those have no rate limit headers."""
            wire = self.call_api(gateway)
            return "x-ratelimit-remaining-tokens" in wire.headers and wire

        with self.limited(2 * TOKENS, redis=redis) as one:
            with self.limited(2 * TOKENS, redis=redis) as two:
                eventually(lambda: (wire := self.call_api(one)).status == 429
                           and wire.headers["x-ratelimit-remaining-tokens"] == "0", "it is spent")
                self.assert_rate_limited(eventually(lambda: limited_response(two),
                                                    "Redis responds"))


class Keys(LimitCase):
    """API keys, from a file of their hashes."""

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
            for headers in ({}, {"Authorization": "Bearer sk-nobody"},
                           {"Authorization": f"Basic {self.ADA}"}, {"Authorization": "Bearer"},
                           {"X_Auth_Request_User": "ada"}):
                with self.subTest(**headers):
                    self.assert_error(self.wire(gateway).post(CHAT, PROMPT, **headers), 401)
            self.assertEqual(self.provider.requests, [])
            for headers in ({"Authorization": f"Bearer {self.ADA}"}, {"x_api_key": self.ADA}):
                self.assertEqual(self.wire(gateway).post(CHAT, PROMPT, **headers).response()[0],
                                 200)
            self.assertFalse(re.search(f"{self.ADA}|{self.BOB}|sk-nobody", gateway.output))

    def post_with_key(self, gateway, path, body, kind, key):
        body = body if isinstance(body, bytes) else json.dumps(body).encode()
        headers = f"Content-Type: {kind}\r\n" if kind else ""
        return self.wire(gateway).send(
            f"POST {path} HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {key}\r\n{headers}"
            f"Content-Length: {len(body)}\r\n\r\n".encode() + body)

    def test_models_that_a_key_may_use(self):
        json_type, form_type = "application/json", "multipart/form-data; boundary=x"
        audio = "/v1/audio/transcriptions"
        with self.keyed() as gateway:
            for path, body, kind in (
                (CHAT, FORBIDDEN | PROMPT | {"model": "o3"}, json_type),
                *((COMPLETIONS, FORBIDDEN, kind) for kind in (
                    json_type, "", "text/plain", "text/json", "application/octet-stream",
                    "application/x-www-form-urlencoded", "image/png", "x; boundary=json")),
                (COMPLETIONS, {"prompt": "x"}, json_type),
                (COMPLETIONS, b'{"model":"gpt-4.1","Model":"o3"}', json_type),
                (CHAT, b'{"model":"gpt-4.1","MODEL":"o3","messages":[]}', json_type),
                (CHAT, PROMPT | {"model": "gpt-4.1", "models": ["o3"]}, json_type),
                (COMPLETIONS, b'{"model":"gpt-4.1","model":"o3"}', json_type),
                ("/v1/engines/o3/completions", {"prompt": "x"}, json_type),
                ("/v1/deployments/o3/chat/completions", PROMPT | {"model": "gpt-4.1"}, json_type),
                ("/v1/chat%2Fcompletions", FORBIDDEN, json_type),
                ("/v1/batches", {"input_file_id": "f", "endpoint": CHAT}, json_type),
                (audio, form(("model", "gpt-4.1"), ("model", "o3")), form_type),
                (audio, form(("model", "o3")), form_type),
                (audio, form(("file", "x")), form_type),
            ):
                with self.subTest(path=path, body=body, kind=kind):
                    status, response = self.post_with_key(gateway, path, body, kind,
                                                          self.ADA).response()
                    self.assertIn(status, (400, 403, 404), response)
            self.assertEqual(self.provider.requests, [])

    def test_per_key_limit(self):
        with self.keyed() as gateway:
            def call_api(key):
                return self.wire(gateway).post(CHAT, PROMPT,
                                               Authorization=f"Bearer {key}").response()[0]

            self.assertEqual(call_api(self.BOB), 200)
            eventually(lambda: call_api(self.BOB) == 429, "it is used up")
            self.assertEqual([call_api(self.ADA) for _ in range(5)], [200] * 5)

    def test_public_address_needs_allow_anonymous(self):
        with self.assertRaises(AssertionError) as raised:
            Gateway(self.provider, ADDRESS="0.0.0.0:0").stop()
        self.assertIn("--allow-anonymous", str(raised.exception))
        Gateway(self.provider, "--allow-anonymous", ADDRESS="0.0.0.0:0").stop()


class Costs(LimitCase):
    """Every request that uses tokens is charged."""

    def test_asynchronous_jobs_need_allow_uncounted(self):
        later = (("/v1/batches", {"input_file_id": "f"}), ("/v1/fine_tuning/jobs", {"model": "m"}),
                 ("/v1/threads/t/runs", {"assistant_id": "a"}),
                 ("/v1/responses", {"model": "gpt-4.1", "input": "x", "background": True}))
        with self.limited(1000) as gateway:
            for path, body in later:
                wire = self.call_api(gateway, path=path, body=body)
                self.assertEqual(wire.status, 403)
                self.assertIn("--allow-uncounted", wire.text)
            self.assertEqual(self.provider.requests, [])
        # With several users, jobs are closed for another reason: all of them could read the results.
        single = self.start("--allow-uncounted")
        with self.limited(1000, "--allow-uncounted") as gateway:
            for path, body in later:
                self.provider.enqueue(shapes.buffered({"id": "b"}))
                self.assertEqual(self.call_api(single, path=path, body=body).status, 200)
            self.assertEqual([self.call_api(gateway, path=path, body=body).status for path, body in later], [403, 403, 403, 200])

    def left(self, gateway):
        wire = self.call_api(gateway, path="/v1/embeddings", body={"model": "e", "input": "x"})
        return int(wire.headers["x-ratelimit-remaining-tokens"])

    def test_completions_that_name_no_model(self):
        response = shapes.buffered({"choices": [{"text": "word"}], "usage": shapes.USAGE})
        with self.limited(1_000_000) as gateway:
            for kind, body in (("application/json", b'{"prompt":"x"}'),
                               ("application/octet-stream", b'{"model":"m","prompt":"x"}'),
                               ("multipart/form-data; boundary=x", b'{"model":"m","prompt":"x"}')):
                with self.subTest(kind):
                    before = self.left(gateway)
                    self.provider.enqueue(response)
                    wire = self.wire(gateway).send(
                        f"POST {COMPLETIONS} HTTP/1.1\r\nHost: localhost\r\nX-Auth-Request-User: ada\r\n"
                        f"Content-Type: {kind}\r\nContent-Length: {len(body)}\r\n\r\n".encode()
                        + body)
                    self.assertEqual(wire.response()[0], 200)
                    self.assertGreaterEqual(before - self.left(gateway), TOKENS)

    def test_text_without_usage_is_estimated(self):
        pieces = [shapes.event({"choices": [{"text": "word "}]}) for _ in range(200)]
        said = {"message": {"role": "assistant", "content": "word " * 200}, "index": 0,
                "finish_reason": "stop"}
        response = {"id": "c", "object": "chat.completion", "created": 1, "model": "m",
                  "choices": [said]}
        with self.limited(1_000_000) as gateway:
            for path, body, script in (
                (COMPLETIONS, {"model": "m", "prompt": "x", "stream": True},
                 shapes.stream(*pieces)),
                (CHAT, PROMPT, shapes.buffered(response)),
                ("/v1/messages", {**PROMPT, "max_tokens": 9}, shapes.buffered(response)),
                (COMPLETIONS, {"model": "m", "prompt": "x"},
                 shapes.buffered({"choices": [{"text": "word " * 200}]})),
            ):
                with self.subTest(path, stream="stream" in body):
                    before = self.left(gateway)
                    self.provider.enqueue(script)
                    self.assertEqual(self.call_api(gateway, path=path, body=body).status, 200)
                    spent = before - self.left(gateway)
                    self.assertGreaterEqual(spent, 200)
                    self.assertLessEqual(spent, 400)

    def test_disconnect_before_the_response_costs_the_prompt(self):
        long = {"model": "m", "messages": [{"role": "user", "content": "x" * 40_000}]}
        with self.limited(1_000_000, **AGENTS) as gateway:
            for headers in ({}, {"Cortex_Mode": "true"}):
                with self.subTest(**headers):
                    before, gate = self.left(gateway), self.gate()
                    self.provider.enqueue([gate])
                    wire = self.wire(gateway).post(CHAT, long, X_Auth_Request_User="ada", **headers)
                    gate.wait()
                    wire.close()
                    # Until then the prompt's estimate is held in any case.
                    eventually(lambda: gateway.metrics()["cortex_requests_in_flight"] == 0,
                               "it is over")
                    self.assertGreater(before - self.left(gateway), 10_000)

    def test_disconnect_after_a_partial_image_costs_an_image(self):
        partial_image = shapes.event({"type": "image_generation.partial_image", "b64_json": "AAAA"})
        counted = 'processed_tokens_total{model="i",usage="output"}'
        with self.limited(1_000_000) as gateway:
            self.provider.enqueue(
                [shapes.head(kind="text/event-stream") + shapes.http_chunk(partial_image),
                 self.gate()])
            wire = self.wire(gateway).post(
                "/v1/images/generations", {"model": "i", "prompt": "x", "stream": True},
                X_Auth_Request_User="ada")
            wire.head()
            next(wire.events())
            wire.close()
            tokens = eventually(lambda: gateway.metrics().get(counted),
                                "what was generated is counted")
            self.assertGreater(tokens, 1000)

    def test_free_endpoints_cost_nothing(self):
        image = "data:image/png;base64," + "A" * size(100_000, 1_000_000)
        body = {"model": "omni-moderation-latest",
                "input": [{"type": "image_url", "image_url": {"url": image}}]}
        with self.limited(1000) as gateway:
            for path in ("/v1/moderations", "/v1/responses/input_tokens"):
                self.provider.enqueue(shapes.buffered({"id": "m", "results": []}))
                self.assertEqual(self.call_api(gateway, path=path, body=body).status, 200)
            self.assertGreater(self.left(gateway), 900)


class Isolation(LimitCase):
    """One client's large or unusual requests do not affect other clients."""

    def test_long_unicode_tool_name(self):
        # Each letter is two Unicode scalars, and together they form one unbroken run.
        tool = {"name": "\U0001F1E6" * 200_000, "input_schema": {"type": "object"}}
        with self.limited(10_000_000) as gateway:
            before = gateway.cpu_seconds()
            wire = self.call_api(gateway, path="/v1/messages",
                            body={**PROMPT, "max_tokens": 9, "tools": [tool]})
            self.assertEqual(wire.status, 200, wire.text)
            # A quadratic algorithm takes minutes.
            self.assertLess(gateway.cpu_seconds() - before, 10)
            name = self.provider.request().json["tools"][0]["function"]["name"]
            self.assertLessEqual(len(name.encode()), 64)

    def test_one_user_gets_only_half_of_the_body_budget(self):
        with self.limited(10_000_000, "--max-body-bytes-in-flight", str(64 << 20)) as gateway:
            gate = self.gate()
            self.provider.enqueue([gate])
            self.wire(gateway).post(CHAT, {**PROMPT, "user": "x" * (1 << 20)}, X_Auth_Request_User="eve")
            gate.wait()
            # With the body that she holds, this one would exceed her half.
            self.assertFalse(self.wire(gateway).would_accept(CHAT, 31 << 20, "X-Auth-Request-User: eve"))
            self.assertTrue(self.wire(gateway).would_accept(CHAT, 31 << 20, "X-Auth-Request-User: ada"))
