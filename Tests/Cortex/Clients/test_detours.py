"""Ways around a key's models and a user's budget, all of them closed."""

import json
import threading
import time
import unittest

import openai

import shapes
from servers import Gateway, ours, until
from test_errors import ASK, CHAT
from test_limits import Keys, LimitCase, TOKENS
from test_passing import ASK as PLAIN

COMPLETIONS = "/v1/completions"
FORBIDDEN = {"model": "o3", "prompt": "x"}


def form(*fields):
    parts = [f'--x\r\nContent-Disposition: form-data; name="{name}"\r\n\r\n{value}\r\n'
             for name, value in fields]
    return "".join(parts).encode() + b"--x--\r\n"


@ours
class Models(Keys):
    """A key for some models gets no answer of another one."""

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


@ours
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
                    until(lambda: gateway.metrics()["cortex_requests_in_flight"] == 0, "it is over")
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
            tokens = until(lambda: gateway.metrics().get(counted), "what was generated is counted")
            self.assertGreater(tokens, 1000)

    def test_what_costs_nothing_costs_nothing(self):
        picture = "data:image/png;base64," + "A" * 1_000_000
        body = {"model": "omni-moderation-latest",
                "input": [{"type": "image_url", "image_url": {"url": picture}}]}
        with self.limited(1000) as gateway:
            for path in ("/v1/moderations", "/v1/responses/input_tokens"):
                self.provider.answer(shapes.whole({"id": "m", "results": []}))
                self.assertEqual(self.ask(gateway, path=path, body=body).status, 200)
            self.assertGreater(self.left(gateway), 900)


@ours
class Others(LimitCase):
    """One client's large or strange requests are no business of the others."""

    def test_names_of_any_letters(self):
        # Each of these letters is two scalars, and all of them together are one run.
        tool = {"name": "\U0001F1E6" * 100_000, "input_schema": {"type": "object"}}
        with self.limited(10_000_000) as gateway:
            started = time.monotonic()
            wire = self.ask(gateway, path="/v1/messages",
                            body={**ASK, "max_tokens": 9, "tools": [tool]})
            self.assertEqual(wire.status, 200, wire.text)
            # It took minutes.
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


del Keys, LimitCase

if __name__ == "__main__":
    unittest.main()
