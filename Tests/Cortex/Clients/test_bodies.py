"""The byte budget of request bodies, and how long a body stays in memory."""

import json

import shapes
from servers import Case
from test_errors import CHAT, OPEN, PROMPT, STREAM
from testbed import SOAK, eventually, size

MIB = 1 << 20
# The sizes of a body that holds part of the 32 MiB budget, and of one that then exceeds it.
HELD = size(MIB // 4, 20 * MIB)
TOO_MUCH = 32 * MIB - HELD // 2
HEAD = shapes.head(kind="text/event-stream")


def filled(body, length):
    return shapes.dump({**body, "user": "x" * length})


class BodyBudget(Case):
    variables = {"MAX_BODY_BYTES_IN_FLIGHT": str(32 * MIB)}

    def assert_overloaded(self, wire):
        error = self.assert_error(wire, 503, code="server_overloaded")
        self.assertIn("--max-body-bytes-in-flight", error["message"])
        self.assertGreater(int(wire.headers["retry-after"]), 0)

    def announce(self, path, length):
        return self.wire().send(
            f"POST {path} HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n"
            f"Content-Length: {length}\r\n\r\n".encode())

    def held(self):
        return self.gateway.metrics()["cortex_request_body_bytes"]

    def test_requests_are_rejected_while_the_budget_is_full(self):
        before, after = self.gate(), self.gate()
        self.provider.enqueue([before, OPEN, after])
        first = self.wire().post(CHAT, filled(STREAM, HELD))
        before.wait()
        self.assertGreater(self.held(), HELD)
        # Rejected before the body is sent.
        self.assert_overloaded(self.announce(CHAT, TOO_MUCH))
        self.assertFalse(self.wire().would_accept(CHAT, TOO_MUCH))
        for path in ("/v1/messages", "/v1/responses", "/v1/embeddings"):
            wire = self.announce(path, TOO_MUCH)
            self.assertEqual(wire.response()[0], 503)
        self.assertEqual(self.wire().post(CHAT, filled(PROMPT, size(1000, 8 * MIB))).response()[0],
                         200)
        before.open()
        # Once the response has begun, the body is no longer needed for failover.
        self.assertEqual(first.head(), 200)
        eventually(lambda: self.held() == 0, "all bytes are released")
        self.assertTrue(self.wire().would_accept(CHAT, TOO_MUCH))
        eventually(lambda: self.held() == 0, "no bytes stay reserved")

    def test_chunked_body_that_exceeds_the_budget(self):
        gate = self.gate()
        self.provider.enqueue([gate, *shapes.buffered(shapes.completion(PROMPT, []))])
        first = self.wire().post(CHAT, filled(PROMPT, HELD))
        gate.wait()
        wire = self.wire().send(f"POST {CHAT} HTTP/1.1\r\nHost: localhost\r\n"
                                "Transfer-Encoding: chunked\r\n\r\n".encode())
        try:
            for _ in range(16):
                wire.send(shapes.http_chunk(b" " * (TOO_MUCH // 16)))
        except ConnectionError:
            pass
        self.assert_overloaded(wire)
        gate.open()
        self.assertEqual(first.response()[0], 200)
        eventually(lambda: self.held() == 0, "all bytes are released")

    def test_disconnect_releases_the_budget(self):
        gate = self.gate()
        self.provider.enqueue([gate])
        wire = self.wire().post(CHAT, filled(PROMPT, HELD))
        gate.wait()
        wire.close()
        eventually(lambda: self.held() == 0, "all bytes are released")

    def test_prompts_are_freed_while_responses_stream(self):
        created = shapes.event({"type": "response.created", "response": {}}, "response.created")
        # What other tests have left in a shared gateway would hide the growth.
        self.gateway = self.start()
        before, wires = self.gateway.memory(), []
        for path, body in ((CHAT, STREAM), ("/v1/messages", {**STREAM, "max_tokens": 5}),
                           ("/v1/responses", {"model": "gpt-4.1", "input": "Hi",
                                              "stream": True})):
            for _ in range(8):
                gate = self.gate()
                begun = [OPEN] if "messages" in body else [HEAD, shapes.http_chunk(created)]
                self.provider.enqueue([*begun, gate])
                wire = self.wire().post(path, filled_field(path, body, 4 * MIB))
                self.assertEqual(wire.head(), 200)
                gate.wait()
                wires.append(wire)
        eventually(lambda: self.held() == 0, "no prompt is held")
        # The prompts are 96 MiB.
        eventually(lambda: self.gateway.memory() - before < 48 << 10, "KiB more than before")

    def test_large_responses_are_read_one_at_a_time(self):
        # More than the kernel buffers, so the provider reaches a gate only if the gateway reads.
        start, gates, wires = [b" " * MIB] * 48, [self.gate(), self.gate()], []
        for gate in gates:
            self.provider.enqueue([shapes.head(length=49 * MIB), *start, gate])
            wires.append(self.wire().post("/v1/embeddings", {"model": "e", "input": "x"}))
            gates[0].wait()
        self.provider.request(1)
        # Small responses do not wait.
        self.assertEqual(self.wire().post(CHAT, PROMPT).response()[0], 200)
        self.assertFalse(gates[1].reached.wait(2))
        wires[0].close()
        gates[1].wait()

    def test_concurrent_embeddings_arrive_intact(self):
        numbers = shapes.dump([{"embedding": [0.015625] * 1000}] * size(40, 400))
        usage = b'"usage":{"prompt_tokens":1,"total_tokens":1}}'
        response = b'{"object":"list","model":"e","data":' + numbers + b"," + usage
        self.provider.script_model("e", [shapes.head(length=len(response)), response])
        before, wires = self.gateway.memory(), []
        for _ in range(size(4, 24)):
            wires.append(self.wire().post("/v1/embeddings", {"model": "e", "input": "x"}))
        for wire in wires:
            self.assertEqual(wire.response(), (200, response))
        if SOAK:
            # 24 responses of 4 MiB, which take more memory parsed than as text.
            self.assertLess(self.gateway.memory("VmHWM") - before, 96 << 10, "KiB more than before")


def filled_field(path, body, length):
    name = "metadata" if path == "/v1/messages" else "user"
    value = {"user_id": "x" * length} if name == "metadata" else "x" * length
    return json.dumps({**body, name: value}).encode()


class Options(Case):
    def test_budget_must_fit_one_body(self):
        with self.assertRaisesRegex(AssertionError, "max-body-bytes-in-flight"):
            self.start(MAX_BODY_BYTES_IN_FLIGHT="1000")
