"""Bodies of requests: what all of them together may take, and for how long."""

import json

import shapes
from servers import Case
from test_errors import ASK, CHAT, OPEN, STREAM
from testbed import eventually, size

MIB = 1 << 20
# The request that holds part of the 32 MiB, and one that does not fit beside it.
HELD = size(MIB // 4, 20 * MIB)
TOO_MUCH = 32 * MIB - HELD // 2
HEAD = shapes.head(kind="text/event-stream")


def filled(body, length):
    return shapes.dump({**body, "user": "x" * length})


class Room(Case):
    variables = {"MAX_BODY_BYTES_IN_FLIGHT": str(32 * MIB)}

    def refused_for_room(self, wire):
        error = self.refused(wire, 503, code="server_overloaded")
        self.assertIn("--max-body-bytes-in-flight", error["message"])
        self.assertGreater(int(wire.fields["retry-after"]), 0)

    def announce(self, path, length):
        return self.wire().send(
            f"POST {path} HTTP/1.1\r\nHost: a\r\nContent-Type: application/json\r\n"
            f"Content-Length: {length}\r\n\r\n".encode())

    def held(self):
        return self.gateway.metrics()["cortex_request_body_bytes"]

    def test_beyond_it_requests_are_refused_until_there_is_room(self):
        before, after = self.gate(), self.gate()
        self.provider.answer([before, OPEN, after])
        first = self.wire().post(CHAT, filled(STREAM, HELD))
        before.wait()
        self.assertGreater(self.held(), HELD)
        # Before it is sent.
        self.refused_for_room(self.announce(CHAT, TOO_MUCH))
        self.assertFalse(self.wire().would_accept(CHAT, TOO_MUCH))
        for path in ("/v1/messages", "/v1/responses", "/v1/embeddings"):
            wire = self.announce(path, TOO_MUCH)
            self.assertEqual(wire.answer()[0], 503)
        self.assertEqual(self.wire().post(CHAT, filled(ASK, size(1000, 8 * MIB))).answer()[0], 200)
        before.open()
        # Its answer has begun: nobody else will have to get the request.
        self.assertEqual(first.head(), 200)
        eventually(lambda: self.held() == 0, "all room is given back")
        self.assertTrue(self.wire().would_accept(CHAT, TOO_MUCH))
        eventually(lambda: self.held() == 0, "no room is left reserved")

    def test_a_body_that_grows_beyond_it(self):
        gate = self.gate()
        self.provider.answer([gate, *shapes.whole(shapes.completion(ASK, []))])
        first = self.wire().post(CHAT, filled(ASK, HELD))
        gate.wait()
        wire = self.wire().send(f"POST {CHAT} HTTP/1.1\r\nHost: a\r\n"
                                "Transfer-Encoding: chunked\r\n\r\n".encode())
        try:
            for _ in range(16):
                wire.send(shapes.piece(b" " * (TOO_MUCH // 16)))
        except ConnectionError:
            pass
        self.refused_for_room(wire)
        gate.open()
        self.assertEqual(first.answer()[0], 200)
        eventually(lambda: self.held() == 0, "all room is given back")

    def test_who_leaves_gives_its_room_back(self):
        gate = self.gate()
        self.provider.answer([gate])
        wire = self.wire().post(CHAT, filled(ASK, HELD))
        gate.wait()
        wire.close()
        eventually(lambda: self.held() == 0, "all room is given back")

    def test_prompts_are_gone_while_their_answers_come(self):
        created = shapes.event({"type": "response.created", "response": {}}, "response.created")
        before, wires, prompt = self.gateway.memory(), [], size(100_000, 4 * MIB)
        for resumable in ("true", "false"):
            for path, body in ((CHAT, STREAM), ("/v1/messages", {**STREAM, "max_tokens": 5}),
                               ("/v1/responses", {"model": "gpt-4.1", "input": "Hi",
                                                  "stream": True})):
                for _ in range(size(1, 4)):
                    gate = self.gate()
                    begun = [OPEN] if "messages" in body else [HEAD, shapes.piece(created)]
                    self.provider.answer([*begun, gate])
                    wire = self.wire().post(path, filled_field(path, body, prompt),
                                            Cortex_Resumable=resumable)
                    self.assertEqual(wire.head(), 200)
                    gate.wait()
                    wires.append(wire)
        eventually(lambda: self.held() == 0, "no prompt is held")
        # Under soak, the prompts are 96 MiB.
        eventually(lambda: self.gateway.memory() - before < 48 << 10, "KiB more than before")

    def test_long_answers_are_looked_into_one_after_the_other(self):
        numbers = shapes.dump([{"embedding": [0.015625] * 1000}] * size(40, 400))
        usage = b'"usage":{"prompt_tokens":1,"total_tokens":1}}'
        answer = b'{"object":"list","model":"e","data":' + numbers + b"," + usage
        self.provider.answer_model("e", [shapes.head(length=len(answer)), answer])
        before, wires = self.gateway.memory(), []
        for _ in range(size(4, 24)):
            wires.append(self.wire().post("/v1/embeddings", {"model": "e", "input": "x"}))
        for wire in wires:
            self.assertEqual(wire.answer(), (200, answer))
        # Under soak, 24 answers of 4 MiB, whose values take more than their text.
        self.assertLess(self.gateway.memory("VmHWM") - before, 96 << 10, "KiB more than before")


def filled_field(path, body, length):
    name = "metadata" if path == "/v1/messages" else "user"
    value = {"user_id": "x" * length} if name == "metadata" else "x" * length
    return json.dumps({**body, name: value}).encode()


class Options(Case):
    def test_it_is_no_less_than_one_body(self):
        with self.assertRaisesRegex(AssertionError, "max-body-bytes-in-flight"):
            self.start(MAX_BODY_BYTES_IN_FLIGHT="1000")
