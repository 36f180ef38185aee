"""Errors use OpenAI's format: as a status, or as an event once the stream has begun."""

import json
import types

import shapes
from provider import Provider
from raw import ConnectionLost, text
from servers import Case, Gateway
from steps import CLOSE, RESET
from testbed import TIMEOUT, eventually, free_port, size

CHAT = "/v1/chat/completions"
PROMPT = {"model": "gpt-4.1", "messages": [{"role": "user", "content": "Hi"}]}
STREAM = {**PROMPT, "stream": True}
FIRST = shapes.event(shapes.chunk(PROMPT, {"role": "assistant", "content": "So"}))
OPEN = shapes.head(kind="text/event-stream") + shapes.http_chunk(FIRST)


class ErrorCase(Case):
    def error_in_stream(self, wire):
        """Asserts that the stream has its first chunk, then an error event, and then ends cleanly.
        """
        self.assertEqual(wire.head(), 200)
        events = [event for event in wire.events() if event.data != b"[DONE]"]
        self.assertEqual(events[0].json["choices"][0]["delta"]["content"], "So")
        error = events[-1].json["error"]
        self.assertEqual(set(error), {"message", "type", "param", "code"})
        self.assertTrue(error["message"] and error["type"])
        return error


class InvalidRequests(ErrorCase):
    def test_malformed_json_error_has_the_position(self):
        cases = {
            b'{"model":"gpt-4.1",\n "messages":[}': None, b"": None, b"{": None, b"nonsense": None,
            b'{"model":"gpt-4.1"} {}': None, b'{"a":01}': None, b'{"a":"\n"}': None,
            b'{"a":"\\x"}': None, b"{'a':1}": None, b'{"a":1,}': None, b'{"a":NaN}': None}
        for body in cases:
            with self.subTest(body):
                error = self.assert_error(self.wire().post(CHAT, body), 400,
                                     type="invalid_request_error")
                self.assertRegex(error["message"], r"\d", "the place")
        self.assertEqual(self.provider.requests, [])

    def test_not_an_object(self):
        for body in (b"[]", b'"x"', b"null", b"7"):
            with self.subTest(body):
                self.assert_error(self.wire().post(CHAT, body), 400, type="invalid_request_error")

    def test_fields_of_the_wrong_type(self):
        for name, value in (("model", 7), ("stream", "yes"), ("stream_options", 1)):
            with self.subTest(name):
                self.assert_error(self.wire().post(CHAT, {**STREAM, name: value}), 400, param=name)

    def test_unknown_paths(self):
        for target in ("/", "/v2/models", "/chat/completions", "/v1"):
            with self.subTest(target):
                self.assert_error(self.wire().request("GET", target), 404)
        self.assertEqual(self.provider.requests, [])

    def test_provider_errors_in_other_formats(self):
        page = b"<html><h1>502 Bad Gateway</h1>cloudflare</html>"
        for status in size((400, 520), (400, 429, 500, 502, 520)):
            for body in (page, b"", b"{}", b'{"error":"text"}', b'{"detail":"Not here"}', b"\xff"):
                with self.subTest(status=status, body=body):
                    name = f"odd-{status}"
                    self.provider.script_model(name, shapes.buffered(body, status))
                    for stream in (False, True):
                        self.assert_error(self.wire().post(
                            CHAT, {**PROMPT, "model": name, "stream": stream}), status)


class ProviderFailures(ErrorCase):
    """A truncated provider response is never passed on as complete."""

    def fails(self, script, body):
        self.provider.script_model("gpt-4.1", script)
        self.assert_error(self.wire().post(CHAT, body), 502)

    def test_before_the_head(self):
        for end in (CLOSE, RESET):
            for body in (PROMPT, STREAM):
                for begun in ([], [b"HTTP/1.1 200 OK\r\nContent-Ty"]):
                    with self.subTest(end=end, stream=body is STREAM, begun=begun):
                        self.fails([*begun, end], body)

    def test_closed_idle_connection_is_not_reused(self):
        # The pooled connection is closed by then, which must not fail the next request.
        whole = shapes.buffered(shapes.completion(PROMPT, []))
        for end in (CLOSE, RESET):
            for _ in range(size(3, 10)):
                self.provider.reset()
                self.provider.enqueue([*whole, end])
                wire = self.wire()
                self.assertEqual(wire.post(CHAT, PROMPT).response()[0], 200)
                self.provider.wait_until_closed(self.provider.request())
                status, body = wire.post(CHAT, PROMPT).response()
                self.assertEqual(status, 200, body)

    def test_brief_overload_is_retried(self):
        for body in (PROMPT, STREAM):
            self.provider.reset()
            self.provider.enqueue(shapes.error(503, "No room.", "server_error"))
            self.assertEqual(self.wire().post(CHAT, body).response()[0], 200)
            self.assertEqual(len(self.provider.requests), 2)

    def test_request_with_side_effects_is_not_retried(self):
        bodies = {"/v1/images/generations": {"model": "gpt-image-1", "prompt": "A dot."},
                  "/v1/files": {"purpose": "batch"}, CHAT: PROMPT}
        for path, body in bodies.items():
            for begun in ([], [shapes.head() + shapes.http_chunk(b"{")]):
                with self.subTest(path, begun=begun):
                    self.provider.reset()
                    self.provider.enqueue([*begun, RESET], [*begun, RESET])
                    wire = self.wire().post(path, body)
                    try:
                        self.assertEqual(wire.response()[0], 502)
                    except (ConnectionLost, ConnectionError):
                        pass
                    self.assertEqual(len(self.provider.requests), 1)

    def test_malformed_response(self):
        for garbage in (b"\x16\x03\x01\x00\x00", b"HTTP/2.0 nonsense\r\n\r\n", b"220 smtp\r\n\r\n",
                        b"HTTP/1.1 200 OK\r\nContent-Length: x\r\n\r\n",
                        b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n"):
            for body in (PROMPT, STREAM):
                with self.subTest(garbage=garbage, stream=body is STREAM):
                    self.fails([garbage, CLOSE], body)

    def test_in_the_body(self):
        whole = shapes.buffered(shapes.completion(PROMPT, []))[0]
        half = [shapes.head() + shapes.http_chunk(b'{"id":"chatcmpl-1",')]
        for begun in ([whole[:-10]], half):
            for end in (CLOSE, RESET):
                with self.subTest(begun=begun, end=end):
                    self.provider.script_model("gpt-4.1", [*begun, end])
                    wire = self.wire().post(CHAT, PROMPT)
                    try:
                        status, body = wire.response()
                    except (ConnectionLost, ConnectionError):
                        continue
                    self.assertEqual(status, 502, body)
                    self.assertIn("error", json.loads(body))

    def test_in_the_middle_of_a_stream(self):
        half = shapes.http_chunk(FIRST[:20])
        rests = {
            "FIN": [CLOSE], "RST": [RESET], "half an event and FIN": [half, CLOSE],
            "half a chunk": [half[:8], CLOSE], "end without [DONE]": [shapes.LAST],
            "half an event and the end": [half, shapes.LAST],
            "bytes that are no chunk": [b"zz\r\n", CLOSE]}
        broken = 'cortex_broken_streams_total{cause="provider_broke_off"}'
        before = self.gateway.metrics()[broken]
        for name, rest in rests.items():
            with self.subTest(name):
                self.provider.enqueue([OPEN, *rest])
                self.error_in_stream(self.wire().post(CHAT, STREAM))
        eventually(lambda: self.gateway.metrics()[broken] == before + len(rests), "all are counted")

    def test_in_the_middle_of_a_message(self):
        broken = 'cortex_broken_streams_total{cause="provider_broke_off"}'
        before = self.gateway.metrics()[broken]
        for rest in ([CLOSE], [shapes.LAST]):
            self.provider.enqueue([OPEN, *rest])
            wire = self.wire().post("/v1/messages", {**STREAM, "max_tokens": 9})
            wire.head()
            self.assertEqual([event.name for event in wire.events()][-1], "error")
        eventually(lambda: self.gateway.metrics()[broken] == before + 2, "all are counted")

    def test_missing_done_is_added(self):
        self.provider.enqueue(shapes.stream(
            *map(shapes.event, shapes.chunks(STREAM)), done=False))
        wire = self.wire().post(CHAT, STREAM)
        wire.head()
        events = list(wire.events())
        self.assertEqual(text(events), shapes.TEXT)
        self.assertEqual(events[-1].data, b"[DONE]")

    def test_json_response_to_a_stream_request(self):
        # A non-streamed response to a streaming request is forwarded unchanged.
        self.provider.enqueue(shapes.buffered(shapes.completion(PROMPT, [])))
        status, body = self.wire().post(CHAT, STREAM).response()
        self.assertEqual((status, json.loads(body)["object"]), (200, "chat.completion"))


class Unavailable(ErrorCase):
    """The provider is unreachable or times out."""

    def test_connection_refused(self):
        nobody = types.SimpleNamespace(url=f"http://127.0.0.1:{free_port()}/v1")
        gateway = Gateway(nobody)
        self.addCleanup(gateway.stop)
        for body in (PROMPT, STREAM):
            self.assert_error(self.wire(gateway).post(CHAT, body), 502)
        self.assert_error(self.wire(gateway).request("GET", "/v1/models"), 502)

    def test_unknown_host(self):
        gateway = Gateway(types.SimpleNamespace(url="http://no-such-host.invalid/v1"))
        self.addCleanup(gateway.stop)
        self.assert_error(self.wire(gateway).post(CHAT, PROMPT), 502)

    def test_response_head_timeout(self):
        # Use a separate provider, because a request may arrive after its timeout has fired.
        provider = Provider()
        self.addCleanup(provider.stop)
        provider.script_model("gpt-4.1", [self.gate()])
        gateway = self.start(OPENAI_BASE_URL=provider.url, UPSTREAM_TIMEOUT="500ms")
        for body in (PROMPT, STREAM):
            self.assert_error(self.wire(gateway).post(CHAT, body), 504)
        eventually(lambda: all(request.disconnected.is_set() for request in provider.requests),
                   "the requests are cancelled")

    def test_response_body_timeout(self):
        self.provider.script_model("gpt-4.1",
                                   [shapes.head() + shapes.http_chunk(b"{"), self.gate()])
        wire = self.wire(self.start(UPSTREAM_IDLE_TIMEOUT="500ms")).post(CHAT, PROMPT)
        try:
            self.assertEqual(wire.response()[0], 504)
        except (ConnectionLost, ConnectionError):
            pass
        self.assertTrue(self.provider.request().disconnected.wait(TIMEOUT))

    def test_stalled_stream(self):
        self.provider.enqueue([OPEN, self.gate()])
        gateway = self.start(UPSTREAM_IDLE_TIMEOUT="500ms")
        wire = self.wire(gateway).post(CHAT, STREAM)
        self.error_in_stream(wire)
        self.assertTrue(self.provider.request().disconnected.wait(TIMEOUT))


class Resending(Case):
    """Which requests are sent again after they got no response."""

    def used(self):
        """Returns a client whose next request uses a pooled provider connection."""
        self.provider.reset()
        wire = self.wire()
        self.assertEqual(wire.post(CHAT, PROMPT).response()[0], 200)
        self.provider.reset()
        return wire

    def test_post_is_not_sent_again(self):
        for path, body in ((CHAT, PROMPT), ("/v1/messages", {**PROMPT, "max_tokens": 5}),
                           ("/v1/responses", {"model": "gpt-4.1", "input": "Hi"}),
                           ("/v1/embeddings", {"model": "e", "input": "Hi"})):
            for end in (CLOSE, RESET):
                with self.subTest(path, end=end):
                    wire = self.used()
                    self.provider.enqueue([end], [end], [end])
                    self.assertEqual(wire.post(path, body).response()[0], 502)
                    self.assertEqual(len(self.provider.requests), 1)

    def test_get_is_not_sent_again_after_any_response_bytes(self):
        for begun in (b"H", b"garbage\r\n\r\n", b"HTTP/1.1 100 Continue\r\n\r\n"):
            for end in (CLOSE, RESET):
                with self.subTest(begun, end=end):
                    wire = self.used()
                    self.provider.enqueue([begun, end], [end], [end])
                    self.assert_error(wire.request("GET", "/v1/models"), 502)
                    self.assertEqual(len(self.provider.requests), 1)

    def test_get_is_sent_again_once(self):
        for end in (CLOSE, RESET):
            with self.subTest(end):
                wire = self.used()
                self.provider.enqueue([end])
                self.assertEqual(wire.request("GET", "/v1/models").response()[0], 200)
                self.assertEqual(len(self.provider.requests), 2)
                wire = self.used()
                self.provider.enqueue([end], [end], [end])
                self.assert_error(wire.request("GET", "/v1/models"), 502)
                self.assertEqual(len(self.provider.requests), 2)
