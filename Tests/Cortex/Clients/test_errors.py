"""What goes wrong is said in OpenAI's shape: as a status, or in the stream once that has begun."""

import json
import types

import shapes
from provider import Provider
from raw import Lost, text
from servers import Case, Gateway
from steps import CLOSE, RESET
from testbed import TIMEOUT, eventually, free_port, size

CHAT = "/v1/chat/completions"
ASK = {"model": "gpt-4.1", "messages": [{"role": "user", "content": "Hi"}]}
STREAM = {**ASK, "stream": True}
FIRST = shapes.event(shapes.chunk(ASK, {"role": "assistant", "content": "So"}))
OPEN = shapes.head(kind="text/event-stream") + shapes.piece(FIRST)


class ErrorCase(Case):
    def error_in_stream(self, wire):
        """The stream has its first words, then says that it failed, then is complete."""
        self.assertEqual(wire.head(), 200)
        events = [event for event in wire.events() if event.data != b"[DONE]"]
        self.assertEqual(events[0].json["choices"][0]["delta"]["content"], "So")
        error = events[-1].json["error"]
        self.assertEqual(set(error), {"message", "type", "param", "code"})
        self.assertTrue(error["message"] and error["type"])
        return error


class Refusals(ErrorCase):
    def test_malformed_json_says_where(self):
        cases = {
            b'{"model":"gpt-4.1",\n "messages":[}': None, b"": None, b"{": None, b"nonsense": None,
            b'{"model":"gpt-4.1"} {}': None, b'{"a":01}': None, b'{"a":"\n"}': None,
            b'{"a":"\\x"}': None, b"{'a':1}": None, b'{"a":1,}': None, b'{"a":NaN}': None}
        for body in cases:
            with self.subTest(body):
                error = self.refused(self.wire().post(CHAT, body), 400,
                                     type="invalid_request_error")
                self.assertRegex(error["message"], r"\d", "the place")
        self.assertEqual(self.provider.requests, [])

    def test_not_an_object(self):
        for body in (b"[]", b'"x"', b"null", b"7"):
            with self.subTest(body):
                self.refused(self.wire().post(CHAT, body), 400, type="invalid_request_error")

    def test_members_of_the_wrong_kind(self):
        for name, value in (("model", 7), ("stream", "yes"), ("stream_options", 1)):
            with self.subTest(name):
                self.refused(self.wire().post(CHAT, {**STREAM, name: value}), 400, param=name)

    def test_paths_that_are_not_there(self):
        for target in ("/", "/v2/models", "/chat/completions", "/v1"):
            with self.subTest(target):
                self.refused(self.wire().ask("GET", target), 404)
        self.assertEqual(self.provider.requests, [])

    def test_errors_of_the_provider_that_are_not_in_its_shape(self):
        page = b"<html><h1>502 Bad Gateway</h1>cloudflare</html>"
        for status in size((400, 520), (400, 429, 500, 502, 520)):
            for body in (page, b"", b"{}", b'{"error":"text"}', b'{"detail":"Not here"}', b"\xff"):
                with self.subTest(status=status, body=body):
                    name = f"odd-{status}"
                    self.provider.answer_model(name, shapes.whole(body, status))
                    for stream in (False, True):
                        self.refused(self.wire().post(
                            CHAT, {**ASK, "model": name, "stream": stream}), status)


class Broken(ErrorCase):
    """The provider breaks off; what it broke off is never taken for an answer."""

    def fails(self, script, body):
        self.provider.answer_model("gpt-4.1", script)
        wire = self.wire().post(CHAT, body)
        self.refused(wire, 502)

    def test_before_the_head(self):
        for end in (CLOSE, RESET):
            for body in (ASK, STREAM):
                for begun in ([], [b"HTTP/1.1 200 OK\r\nContent-Ty"]):
                    with self.subTest(end=end, stream=body is STREAM, begun=begun):
                        self.fails([*begun, end], body)

    def test_connections_that_ended_after_an_answer(self):
        # What was kept for the next request is gone by then: that is nobody's fault but ours.
        whole = shapes.whole(shapes.completion(ASK, []))
        for end in (CLOSE, RESET):
            for _ in range(size(3, 10)):
                self.provider.reset()
                self.provider.answer([*whole, end])
                wire = self.wire()
                self.assertEqual(wire.post(CHAT, ASK).answer()[0], 200)
                self.provider.wait_until_closed(self.provider.request())
                status, body = wire.post(CHAT, ASK).answer()
                self.assertEqual(status, 200, body)

    def test_no_room_for_a_moment(self):
        for body in (ASK, STREAM):
            self.provider.reset()
            self.provider.answer(shapes.error(503, "No room.", "server_error"))
            self.assertEqual(self.wire().post(CHAT, body).answer()[0], 200)
            self.assertEqual(len(self.provider.requests), 2)

    def test_what_may_have_been_done_is_not_done_again(self):
        bodies = {"/v1/images/generations": {"model": "gpt-image-1", "prompt": "A dot."},
                  "/v1/files": {"purpose": "batch"}, CHAT: ASK}
        for path, body in bodies.items():
            for begun in ([], [shapes.head() + shapes.piece(b"{")]):
                with self.subTest(path, begun=begun):
                    self.provider.reset()
                    self.provider.answer([*begun, RESET], [*begun, RESET])
                    wire = self.wire().post(path, body)
                    try:
                        self.assertEqual(wire.answer()[0], 502)
                    except (Lost, ConnectionError):
                        pass
                    most = 3 if path == CHAT and not begun else 1
                    self.assertLessEqual(len(self.provider.requests), most)

    def test_what_is_no_answer(self):
        for garbage in (b"\x16\x03\x01\x00\x00", b"HTTP/2.0 nonsense\r\n\r\n", b"220 smtp\r\n\r\n",
                        b"HTTP/1.1 200 OK\r\nContent-Length: x\r\n\r\n",
                        b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n"):
            for body in (ASK, STREAM):
                with self.subTest(garbage=garbage, stream=body is STREAM):
                    self.fails([garbage, CLOSE], body)

    def test_in_the_body(self):
        whole = shapes.whole(shapes.completion(ASK, []))[0]
        half = [shapes.head() + shapes.piece(b'{"id":"chatcmpl-1",')]
        for begun in ([whole[:-10]], half):
            for end in (CLOSE, RESET):
                with self.subTest(begun=begun, end=end):
                    self.provider.answer_model("gpt-4.1", [*begun, end])
                    wire = self.wire().post(CHAT, ASK)
                    try:
                        status, body = wire.answer()
                    except (Lost, ConnectionError):
                        continue
                    self.assertEqual(status, 502, body)
                    self.assertIn("error", json.loads(body))

    def test_in_the_middle_of_a_stream(self):
        half = shapes.piece(FIRST[:20])
        rests = {
            "FIN": [CLOSE], "RST": [RESET], "half an event and FIN": [half, CLOSE],
            "half a chunk": [half[:8], CLOSE], "end without [DONE]": [shapes.LAST],
            "half an event and the end": [half, shapes.LAST],
            "bytes that are no chunk": [b"zz\r\n", CLOSE]}
        broken = 'cortex_broken_streams_total{cause="provider_broke_off"}'
        before = self.gateway.metrics()[broken]
        for name, rest in rests.items():
            for fields in ({}, {"Cortex_Resumable": "false"}):
                with self.subTest(name, **fields):
                    self.provider.answer([OPEN, *rest])
                    self.error_in_stream(self.wire().post(CHAT, STREAM, **fields))
        eventually(lambda: self.gateway.metrics()[broken] == before + 2 * len(rests), "all are counted")

    def test_in_the_middle_of_a_message(self):
        broken = 'cortex_broken_streams_total{cause="provider_broke_off"}'
        before = self.gateway.metrics()[broken]
        for rest in ([CLOSE], [shapes.LAST]):
            self.provider.answer([OPEN, *rest])
            wire = self.wire().post("/v1/messages", {**STREAM, "max_tokens": 9})
            wire.head()
            self.assertEqual([event.name for event in wire.events()][-1], "error")
        eventually(lambda: self.gateway.metrics()[broken] == before + 2, "both are counted")

    def test_a_stream_that_ends_whole_but_for_its_last_word(self):
        for fields in ({}, {"Cortex_Resumable": "false"}):
            self.provider.answer(shapes.stream(
                *map(shapes.event, shapes.chunks(STREAM)), done=False))
            wire = self.wire().post(CHAT, STREAM, **fields)
            wire.head()
            events = list(wire.events())
            self.assertEqual(text(events), shapes.TEXT)
            self.assertEqual(events[-1].data, b"[DONE]")

    def test_a_stream_of_one_answer_that_is_none(self):
        # Asked for a stream, the provider says something whole: it goes out as it is.
        self.provider.answer(shapes.whole(shapes.completion(ASK, [])))
        status, body = self.wire().post(CHAT, STREAM).answer()
        self.assertEqual((status, json.loads(body)["object"]), (200, "chat.completion"))


class Away(ErrorCase):
    """The provider is not there, or does not answer in time."""

    def test_nobody_listens(self):
        nobody = types.SimpleNamespace(url=f"http://127.0.0.1:{free_port()}/v1")
        gateway = Gateway(nobody)
        self.addCleanup(gateway.stop)
        for body in (ASK, STREAM):
            self.refused(self.wire(gateway).post(CHAT, body), 502)
        self.refused(self.wire(gateway).ask("GET", "/v1/models"), 502)

    def test_a_name_that_nobody_knows(self):
        gateway = Gateway(types.SimpleNamespace(url="http://no-such-host.invalid/v1"))
        self.addCleanup(gateway.stop)
        self.refused(self.wire(gateway).post(CHAT, ASK), 502)

    def test_no_head_in_time(self):
        # A provider of its own, because a request may arrive after its timeout has fired.
        provider = Provider()
        self.addCleanup(provider.stop)
        provider.answer_model("gpt-4.1", [self.gate()])
        gateway = self.start(OPENAI_BASE_URL=provider.url, UPSTREAM_TIMEOUT="500ms")
        for body in (ASK, STREAM):
            self.refused(self.wire(gateway).post(CHAT, body), 504)
        eventually(lambda: all(
            request.gone.is_set() for request in provider.requests), "the requests are cancelled")

    def test_no_body_in_time(self):
        self.provider.answer_model("gpt-4.1", [shapes.head() + shapes.piece(b"{"), self.gate()])
        wire = self.wire(self.start(UPSTREAM_IDLE_TIMEOUT="500ms")).post(CHAT, ASK)
        try:
            self.assertEqual(wire.answer()[0], 504)
        except (Lost, ConnectionError):
            pass
        self.assertTrue(self.provider.request().gone.wait(TIMEOUT))

    def test_a_stream_that_stands_still(self):
        self.provider.answer([OPEN, self.gate()])
        gateway = self.start(UPSTREAM_IDLE_TIMEOUT="500ms")
        self.error_in_stream(self.wire(gateway).post(CHAT, STREAM))
        self.assertTrue(self.provider.request().gone.wait(TIMEOUT))


class Repeating(Case):
    """Which requests are sent again after they got no response."""

    def used(self):
        """A client whose requests meet a connection that has served before."""
        self.provider.reset()
        wire = self.wire()
        self.assertEqual(wire.post(CHAT, ASK).answer()[0], 200)
        self.provider.reset()
        return wire

    def test_what_the_provider_has_worked_on_it_does_not_get_again(self):
        for path, body in ((CHAT, ASK), ("/v1/messages", {**ASK, "max_tokens": 5}),
                           ("/v1/responses", {"model": "gpt-4.1", "input": "Hi"}),
                           ("/v1/embeddings", {"model": "e", "input": "Hi"})):
            for end in (CLOSE, RESET):
                with self.subTest(path, end=end):
                    wire = self.used()
                    self.provider.answer([end], [end], [end])
                    self.assertEqual(wire.post(path, body).answer()[0], 502)
                    self.assertEqual(len(self.provider.requests), 1)

    def test_nor_what_it_has_answered_with_anything(self):
        for begun in (b"H", b"garbage\r\n\r\n", b"HTTP/1.1 100 Continue\r\n\r\n"):
            for end in (CLOSE, RESET):
                with self.subTest(begun, end=end):
                    wire = self.used()
                    self.provider.answer([begun, end], [end], [end])
                    self.refused(wire.ask("GET", "/v1/models"), 502)
                    self.assertEqual(len(self.provider.requests), 1)

    def test_what_changes_nothing_is_asked_once_more(self):
        for end in (CLOSE, RESET):
            with self.subTest(end):
                wire = self.used()
                self.provider.answer([end])
                self.assertEqual(wire.ask("GET", "/v1/models").answer()[0], 200)
                self.assertEqual(len(self.provider.requests), 2)
                wire = self.used()
                self.provider.answer([end], [end], [end])
                self.refused(wire.ask("GET", "/v1/models"), 502)
                self.assertEqual(len(self.provider.requests), 2)
