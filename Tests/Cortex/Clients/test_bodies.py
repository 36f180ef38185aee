"""Bodies of requests: what all of them together may take, and for how long."""

import json
import unittest

import shapes
from servers import Case, ours, until
from test_errors import ASK, CHAT, OPEN, STREAM

MIB = 1 << 20
HEAD = shapes.head(kind="text/event-stream")


def filled(body, size):
    return shapes.dump({**body, "user": "x" * size})


@ours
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
        first = self.wire().post(CHAT, filled(STREAM, 20 * MIB))
        before.wait()
        self.assertGreater(self.held(), 20 * MIB)
        # Before it is sent.
        self.refused_for_room(self.announce(CHAT, 13 * MIB))
        for path in ("/v1/messages", "/v1/responses", "/v1/embeddings"):
            wire = self.announce(path, 13 * MIB)
            self.assertEqual(wire.answer()[0], 503)
        self.assertEqual(self.wire().post(CHAT, filled(ASK, 8 * MIB)).answer()[0], 200)
        before.open()
        # Its answer has begun: nobody else will have to get the request.
        self.assertEqual(first.head(), 200)
        self.assertEqual(self.wire().post(CHAT, filled(ASK, 31 * MIB)).answer()[0], 200)
        until(lambda: self.held() == 0, "all room is given back")

    def test_a_body_that_grows_beyond_it(self):
        gate = self.gate()
        self.provider.answer([gate, *shapes.whole(shapes.completion(ASK, []))])
        first = self.wire().post(CHAT, filled(ASK, 20 * MIB))
        gate.wait()
        wire = self.wire().send(f"POST {CHAT} HTTP/1.1\r\nHost: a\r\n"
                                "Transfer-Encoding: chunked\r\n\r\n".encode())
        try:
            for _ in range(20):
                wire.send(shapes.piece(b" " * MIB))
        except ConnectionError:
            pass
        self.refused_for_room(wire)
        gate.open()
        self.assertEqual(first.answer()[0], 200)
        until(lambda: self.held() == 0, "all room is given back")

    def test_who_leaves_gives_its_room_back(self):
        gate = self.gate()
        self.provider.answer([gate])
        wire = self.wire().post(CHAT, filled(ASK, 20 * MIB))
        gate.wait()
        wire.close()
        until(lambda: self.held() == 0, "all room is given back")

    def test_prompts_are_gone_while_their_answers_come(self):
        created = shapes.event({"type": "response.created", "response": {}}, "response.created")
        before, wires = self.gateway.memory(), []
        for resumable in ("true", "false"):
            for path, body in ((CHAT, STREAM), ("/v1/messages", {**STREAM, "max_tokens": 5}),
                               ("/v1/responses", {"model": "gpt-4.1", "input": "Hi",
                                                  "stream": True})):
                for _ in range(4):
                    gate = self.gate()
                    begun = [OPEN] if "messages" in body else [HEAD, shapes.piece(created)]
                    self.provider.answer([*begun, gate])
                    wire = self.wire().post(path, filled_field(path, body, 4 * MIB),
                                            Cortex_Resumable=resumable)
                    self.assertEqual(wire.head(), 200)
                    gate.wait()
                    wires.append(wire)
        self.assertEqual(len(wires), 24)
        # 96 MiB of prompts.
        until(lambda: self.gateway.memory() - before < 48 << 10, "KiB more than before")

    def test_long_answers_are_looked_into_one_after_the_other(self):
        numbers = shapes.dump([{"embedding": [0.015625] * 1000}] * 400)
        usage = b'"usage":{"prompt_tokens":1,"total_tokens":1}}'
        answer = b'{"object":"list","model":"e","data":' + numbers + b"," + usage
        self.provider.answer_model("e", [shapes.head(length=len(answer)), answer])
        before, wires = self.gateway.memory(), []
        for _ in range(24):
            wires.append(self.wire().post("/v1/embeddings", {"model": "e", "input": "x"}))
        for wire in wires:
            self.assertEqual(wire.answer(), (200, answer))
        # 24 answers of 4 MiB, whose values take more than their text.
        self.assertLess(self.gateway.memory("VmHWM") - before, 96 << 10, "KiB more than before")


def filled_field(path, body, size):
    name = "metadata" if path == "/v1/messages" else "user"
    value = {"user_id": "x" * size} if name == "metadata" else "x" * size
    return json.dumps({**body, name: value}).encode()


@ours
class Options(Case):
    def test_it_is_no_less_than_one_body(self):
        with self.assertRaisesRegex(AssertionError, "max-body-bytes-in-flight"):
            self.start(MAX_BODY_BYTES_IN_FLIGHT="1000")


if __name__ == "__main__":
    unittest.main()
