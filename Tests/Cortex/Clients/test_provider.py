"""The provider itself: what the other tests rely on when it is to behave badly."""

import json
import socket
import unittest

import shapes
from provider import Provider
from raw import Lost, Wire, text
from steps import CLOSE, RESET, Endless, Gate, Slowly

CHAT = "/v1/chat/completions"
ASK = {"model": "gpt-4.1", "messages": [], "stream": True}
OPEN = shapes.head(kind="text/event-stream")


class ScriptedProvider(unittest.TestCase):
    def setUp(self):
        self.provider = Provider()
        self.addCleanup(self.provider.stop)
        self.address = f"127.0.0.1:{self.provider.port}"

    def tearDown(self):
        self.assertEqual(self.provider.faults, [])

    def wire(self):
        wire = Wire(self.address)
        self.addCleanup(wire.close)
        return wire

    def test_requests_are_kept_byte_for_byte(self):
        body = b'{ "model" : "m\\u00e4" }'
        self.wire().post(CHAT + "?a=%20", body, "x-Odd:  two  ", X_Same="1").answer()
        request = self.provider.request()
        self.assertTrue(request.ended.wait(30))
        self.assertEqual((request.method, request.target, request.body),
                         ("POST", CHAT + "?a=%20", body))
        self.assertEqual((request.value("X-ODD"), request.phase), ("two", "done"))
        self.assertTrue(request.head.startswith(b"POST /v1/chat/completions?a=%20 HTTP/1.1\r\n"))

    def test_a_gate_holds_what_stands_behind_it(self):
        gate = Gate()
        self.provider.answer(shapes.stream(shapes.event({"a": 1}), gate, shapes.event({"b": 2})))
        wire = self.wire().post(CHAT, ASK)
        self.assertEqual(wire.head(), 200)
        events = wire.events()
        self.assertEqual(next(events).json, {"a": 1})
        gate.wait()
        wire.socket.settimeout(0.05)
        with self.assertRaises(TimeoutError):
            wire.receive()
        wire.socket.settimeout(30)
        gate.open()
        self.assertEqual([event.data for event in events], [b'{"b":2}', b"[DONE]"])

    def test_who_leaves_is_seen_in_its_phase(self):
        for script, phase in (([], "waiting"), ([OPEN], "answering")):
            for leave in (Wire.close, Wire.reset, lambda wire: wire.socket.shutdown(1)):
                self.provider.reset()
                gate = Gate()
                self.provider.answer([*script, gate])
                wire = self.wire().post(CHAT, ASK)
                gate.wait()
                leave(wire)
                self.assertTrue(self.provider.request().gone.wait(30))
                self.assertEqual(self.provider.request().gone_phase, phase)
                gate.open()

    def test_who_leaves_after_the_answer_is_not_gone(self):
        wire = self.wire().post(CHAT, ASK)
        wire.answer()
        request = self.provider.request()
        self.assertTrue(request.ended.wait(30))
        wire.reset()
        self.wire().ask("GET", "/v1/models").answer()
        self.assertFalse(request.gone.is_set())

    def test_ends(self):
        for begun in ([], [OPEN], [OPEN, b"5\r\nda"]):
            for end, error in ((CLOSE, Lost), (RESET, ConnectionResetError)):
                self.provider.answer([*begun, end])
                wire = self.wire().post(CHAT, ASK)
                with self.assertRaises(error):
                    wire.head()
                    wire.piece()

    def test_single_bytes_arrive(self):
        whole = shapes.whole({"a": "ü"})[0]
        self.provider.answer([Slowly(whole)])
        self.assertEqual(self.wire().post(CHAT, ASK).answer(), (200, '{"a":"ü"}'.encode()))

    def test_without_an_end_it_goes_on_until_the_other_side_leaves(self):
        self.provider.answer([OPEN, Endless(shapes.piece(b"x" * 1000))])
        wire = self.wire().post(CHAT, ASK)
        wire.head()
        for _ in range(5000):
            self.assertEqual(len(wire.piece()), 1000)
        wire.close()
        self.assertTrue(self.provider.request().gone.wait(30))

    def test_several_tool_calls_take_turns(self):
        tools = [("a", '{"x":"1234567890"}'), ("b", '{"y":"1234567890"}')]
        self.provider.answer(shapes.chat(tools=tools))
        wire = self.wire().post(CHAT, ASK)
        wire.head()
        calls = [call for event in wire.events() if event.data != b"[DONE]"
                 for choice in event.json["choices"]
                 for call in choice["delta"].get("tool_calls", ())]
        self.assertEqual([call["index"] for call in calls], [0, 1] * 5)
        for number, (_, arguments) in enumerate(tools):
            self.assertEqual("".join(call["function"]["arguments"] for call in calls
                                     if call["index"] == number), arguments)

    def test_usage_as_the_real_one_has_it(self):
        for options, counted in (({}, False), ({"stream_options": {"include_usage": True}}, True)):
            wire = self.wire().post(CHAT, {**ASK, **options})
            wire.head()
            events = list(wire.events())
            self.assertEqual(text(events), shapes.TEXT)
            chunks = [event.json for event in events[:-1]]
            self.assertEqual([chunk["usage"]["total_tokens"] for chunk in chunks
                              if chunk.get("usage")], [42] if counted else [])
            self.assertEqual(all("usage" in chunk for chunk in chunks), counted)

    def test_ambiguous_requests_are_faults(self):
        with socket.create_connection(("127.0.0.1", self.provider.port)) as client:
            client.sendall(b"POST / HTTP/1.1\r\nContent-Length: 1\r\nTransfer-Encoding: chunked"
                           b"\r\n\r\n")
            self.assertEqual(client.recv(1), b"")
        self.assertIn("ambiguous", str(self.provider.faults.pop()))

    def test_errors_have_the_shape_of_the_real_ones(self):
        self.provider.answer(shapes.error(429, "Slow down.", "tokens", code="rate_limit_exceeded",
                                          Retry_After="7"))
        wire = self.wire().post(CHAT, ASK)
        status, body = wire.answer()
        self.assertEqual((status, wire.fields["retry-after"]), (429, "7"))
        self.assertEqual(json.loads(body)["error"]["code"], "rate_limit_exceeded")


if __name__ == "__main__":
    unittest.main()
