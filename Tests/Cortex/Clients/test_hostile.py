"""Hostile clients and a hostile provider: an error at most, bounded memory, others are served."""

import shapes
from raw import Lost, Wire, text
from servers import Case
from steps import CLOSE, RESET, Endless, Slowly
from test_errors import ASK, CHAT, FIRST, OPEN, STREAM
from testbed import TIMEOUT, size

MIB = 1 << 20


class HostileCase(Case):
    # KiB that one hostile peer may cost.
    ROOM = 96 << 10

    def setUp(self):
        super().setUp()
        self.before = self.gateway.memory()

    def tearDown(self):
        self.provider.reset()
        self.assertEqual(self.wire().post(CHAT, ASK).answer()[0], 200)
        super().tearDown()
        self.assertLess(self.gateway.memory() - self.before, self.ROOM, "KiB more than before")

    def send(self, wire, data, times=1):
        """As much as is taken: who has heard enough closes."""
        try:
            for _ in range(times):
                wire.send(data)
        except (ConnectionError, TimeoutError):
            pass

    def status(self, wire):
        """Of the answer, or nothing if there is none."""
        try:
            return wire.head()
        except (Lost, ConnectionError):
            return None


class Clients(HostileCase):
    def test_a_body_that_is_too_large_by_its_length(self):
        wire = self.wire().send(
            f"POST {CHAT} HTTP/1.1\r\nHost: a\r\nContent-Length: {100 * MIB}\r\n\r\n".encode())
        # Before it is sent.
        self.refused(wire, 413)

    def test_a_body_that_grows_too_large(self):
        for path in (CHAT, "/v1/responses", "/v1/messages"):
            with self.subTest(path):
                wire = self.wire().send(f"POST {path} HTTP/1.1\r\nHost: a\r\n"
                                        "Transfer-Encoding: chunked\r\n\r\n".encode())
                self.send(wire, shapes.piece(b" " * MIB), 100)
                self.assertIn(self.status(wire), (413, None))
        self.assertEqual(self.provider.requests, [])

    def test_a_body_that_is_just_small_enough(self):
        self.assertTrue(self.wire().would_accept(CHAT, 31 * MIB))
        self.assertFalse(self.wire().would_accept(CHAT, 33 * MIB))
        body = shapes.dump({**ASK, "user": "x" * size(MIB, 31 * MIB)})
        self.assertEqual(self.wire().post(CHAT, body).answer()[0], 200)
        self.assertEqual(self.provider.request().body, body)

    def test_deep_nesting(self):
        for depth in (10_000, size(50_000, 200_000)):
            for left, right in ((b"[", b"]"), (b'{"a":', b"}")):
                with self.subTest(depth=depth, left=left):
                    inner = left * depth + b"1" + right * depth
                    body = b'{"model":"gpt-4.1","messages":[],"x":' + inner + b"}"
                    self.refused(self.wire().post(CHAT, body), 400)
                    self.refused(self.wire().post(CHAT, left * depth), 400)

    def test_invalid_utf8(self):
        for bad in (b"\xff", b"\xc3", b"\xc0\xaf", b"\xed\xa0\x80", b"\xf4\x90\x80\x80", b"\x80"):
            with self.subTest(bad):
                body = b'{"model":"gpt-4.1","messages":[{"role":"user","content":"' + bad + b'"}]}'
                error = self.refused(self.wire().post(CHAT, body), 400)
                self.assertRegex(error["message"], r"\d", "the place")

    def test_floods_of_headers(self):
        for flood in ((b"X-%06d: " % 7) + b"x" * 100 + b"\r\n", b"x" * 64_000):
            wire = self.wire().send(f"POST {CHAT} HTTP/1.1\r\nHost: a\r\nX: ".encode())
            self.send(wire, flood, 2_000)
            self.assertIn(self.status(wire), (431, 400, None))
            self.assertTrue(wire.is_closed())

    def test_ambiguous_framing(self):
        body = b"0\r\n\r\n"
        for fields in (b"Content-Length: 5\r\nTransfer-Encoding: chunked\r\n",
                       b"Content-Length: 5\r\nContent-Length: 6\r\n", b"Content-Length: -5\r\n",
                       b"Transfer-Encoding: chunked, identity\r\n", b"Content-Length: 5 5\r\n"):
            with self.subTest(fields):
                wire = self.wire().send(b"POST " + CHAT.encode() + b" HTTP/1.1\r\nHost: a\r\n"
                                        + fields + b"\r\n" + body)
                self.assertIn(self.status(wire), (400, 411, 501, None))
        self.assertEqual(self.provider.requests, [])

    def test_lines_in_header_values_do_not_become_headers_upstream(self):
        wire = self.wire().send(b"GET /v1/models HTTP/1.1\r\nHost: a\r\nX-A: b\rX-Evil: 1\r\n\r\n")
        self.status(wire)
        self.wire().ask("GET", "/v1/models%0d%0aX-Evil:%201").answer()
        for request in self.provider.requests:
            self.assertIsNone(request.value("x-evil"))

    def test_other_hosts_are_not_asked(self):
        for target in ("http://evil.example/v1/models", "//evil.example/v1/models",
                       "/v1/../admin", "/v1/%2e%2e/admin", "/v1//models"):
            self.status(self.wire().ask("GET", target))
        for request in self.provider.requests:
            self.assertTrue(request.path.startswith("/v1/"), request.target)
            self.assertNotIn("..", request.path)

    def test_whole_addresses_are_served_as_their_paths(self):
        # RFC 9112, section 3.2.2: a server has to take them.
        for target, status in (
                ("http://gateway/v1/models", 200), ("HTTPS://other:1/v1/models", 200),
                ("http://gateway/healthz", 200), ("http://gateway/v1/../a", 404),
                ("ftp://gateway/v1/models", 400), ("http:///v1/models", 400),
                ("http://a@gateway/v1/models", 400)):
            with self.subTest(target):
                wire = self.wire().ask("GET", target)
                self.assertEqual(wire.head(), status)
        self.assertEqual({request.target for request in self.provider.requests}, {"/v1/models"})
        self.assertEqual({request.value("host") for request in self.provider.requests},
                         {f"127.0.0.1:{self.provider.port}"})

    def test_many_that_say_nothing(self):
        silent = [Wire(self.gateway.address) for _ in range(size(100, 500))]
        self.assertEqual(self.wire().post(CHAT, ASK).answer()[0], 200)
        for wire in silent:
            wire.close()

    def test_a_listener_that_does_not_read(self):
        for resumable in ("true", "false"):
            self.provider.answer([OPEN, Endless(shapes.piece(FIRST) * 100)])
            wire = self.wire().post(CHAT, STREAM, Cortex_Resumable=resumable)
            wire.head()
            for _ in range(size(5, 20)):
                # Others are served meanwhile, each while more is pressed in.
                self.assertEqual(self.wire().post(CHAT, ASK).answer()[0], 200)
            self.assertLess(self.gateway.memory() - self.before, self.ROOM)
            wire.reset()


class Providers(HostileCase):
    def start_over(self, *script, stream=False, **fields):
        self.provider.answer_model("gpt-4.1", [*script])
        return self.wire().post(CHAT, STREAM if stream else ASK, **fields).limit(TIMEOUT)

    def tearDown(self):
        self.provider.models.clear()
        super().tearDown()

    def test_single_bytes(self):
        whole = shapes.whole(shapes.completion(ASK, []))[0]
        status, body = self.start_over(Slowly(whole)).answer()
        self.assertEqual((status, body), (200, whole.partition(b"\r\n\r\n")[2]))
        script = b"".join(shapes.stream(*map(shapes.event, shapes.chunks(ASK))))
        for fields in ({}, {"Cortex_Resumable": "false"}):
            self.provider.answer([Slowly(script)])
            wire = self.wire().post(CHAT, STREAM, **fields)
            wire.head()
            self.assertEqual(text(wire.events()), shapes.TEXT)

    def test_a_head_without_an_end(self):
        for endless in (b"X-A: b\r\n", b"x" * 1000):
            wire = self.start_over(b"HTTP/1.1 200 OK\r\nX: ", Endless(endless * 100))
            self.refused(wire, 502)
            self.assertTrue(self.provider.request().gone.wait(TIMEOUT))

    def test_an_event_without_an_end(self):
        for begun, more in ((b"data: ", b"x" * 1000),
                            (b"", b"data: " + b"x" * size(2000, 100) + b"\n"),
                            (b"event: ", b"x" * 1000)):
            with self.subTest(begun=begun):
                self.provider.reset()
                wire = self.start_over(OPEN, shapes.piece(begun or more),
                                       Endless(shapes.piece(more * 20)), stream=True)
                self.assertEqual(wire.head(), 200)
                # It ends by an error: nobody can say it whole.
                last = [event for event in wire.events() if event.data != b"[DONE]"][-1]
                self.assertIn("error", last.json)
                self.assertTrue(self.provider.request().gone.wait(TIMEOUT))

    def test_a_comment_without_an_end(self):
        # It costs nothing, and is over when the client has enough.
        wire = self.start_over(OPEN, shapes.piece(b": "), Endless(shapes.piece(b"x" * 20_000)),
                               stream=True, Cortex_Resumable="false")
        self.assertEqual(wire.head(), 200)
        next(wire.events())
        for _ in range(size(5, 20)):
            self.assertEqual(self.wire().post(CHAT, {**ASK, "model": "other"}).answer()[0], 200)
        wire.reset()
        self.assertTrue(self.provider.request().gone.wait(TIMEOUT))

    def test_a_body_without_an_end(self):
        wire = self.start_over(shapes.head(), Endless(shapes.piece(b" " * 100_000)))
        try:
            if wire.head() == 200:
                for _ in range(3_000):
                    wire.piece()
                wire.close()
            else:
                self.assertEqual(wire.status, 502)
        except (Lost, ConnectionError):
            pass
        self.assertTrue(self.provider.request().gone.wait(TIMEOUT))

    def test_events_that_are_nonsense(self):
        for data in (b"nonsense", b"[]", b"7", b'{"choices":7}', b'{"choices":[7]}', b"\xff\xfe",
                     b'{"choices":[{"delta":"x"}]}', b'{"usage":"much"}', b"null", b"",
                     b'{"usage":{"total_tokens":-1}}', b'{"usage":{"total_tokens":1e300}}',
                     b'{"a":' * 20_000):
            for fields in ({}, {"Cortex_Resumable": "false"}):
                with self.subTest(data[:40], **fields):
                    self.provider.answer(shapes.stream(FIRST, shapes.event(data)))
                    wire = self.wire().post(CHAT, STREAM, **fields)
                    self.assertEqual(wire.head(), 200)
                    self.assertTrue(list(wire.events()))

    def test_answers_that_are_nonsense(self):
        for body in (b"", b"nonsense", b"[]", b'{"usage":[]}', b'{"a":' * 20_000, b"\xff"):
            with self.subTest(body[:40]):
                self.assertIn(self.start_over(*shapes.whole(body)).answer()[0], (200, 502))

    def test_answers_that_are_cut(self):
        head = b"HTTP/1.1 200 OK\r\nContent-Type: application/json\r\n\r\n"
        whole, half = b'{"id":"a"}', b'{"id":"chatcmpl-1","choi'
        # Without a length, only an orderly end is one; and that may come from who dies.
        for body, end in ((half, RESET), (half, CLOSE), (whole, RESET), (b"", CLOSE)):
            for path in (CHAT, "/v1/responses", "/v1/messages", "/v1/embeddings"):
                with self.subTest(path, body=body, end=end):
                    self.provider.answer([head, body, end])
                    asked = {**ASK, "input": "Hi", "max_tokens": 5}
                    self.assertEqual(self.wire().post(path, asked).answer()[0], 502)
        self.provider.answer([head, whole, CLOSE])
        self.assertEqual(self.wire().post("/v1/embeddings", ASK).answer(), (200, whole))

    def test_lines_of_json_are_no_json(self):
        lines = b'{"a":1}\n{"a":2}\n'
        for kind in ("application/jsonl", "application/x-ndjson", "text/plain"):
            self.provider.answer(shapes.whole(lines, kind=kind))
            self.assertEqual(self.wire().ask("GET", "/v1/files/f/content").answer(), (200, lines))

    def test_usage_that_is_absurd(self):
        for total in (-5, 2 ** 63, 10 ** 40, 1.5, "7", None):
            usage = {**shapes.USAGE, "total_tokens": total, "prompt_tokens": total}
            self.provider.answer(shapes.chat(usage=usage))
            self.assertEqual(self.wire().post(CHAT, ASK).answer()[0], 200)

    def test_more_after_the_end(self):
        # The connection is not used again, and the next client does not get the rest.
        whole = shapes.whole(shapes.completion(ASK, []))[0]
        self.provider.answer([whole + b"HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\nevil"])
        self.assertEqual(self.wire().post(CHAT, ASK).answer()[0], 200)
        for _ in range(3):
            self.assertNotIn(b"evil", self.wire().post(CHAT, ASK).answer()[1])

    def test_informational_answers(self):
        whole = shapes.whole(shapes.completion(ASK, []))[0]
        hints = b"HTTP/1.1 103 Early Hints\r\nLink: </x>\r\n\r\n"
        self.assertEqual(self.start_over(hints * 3 + whole).answer()[0], 200)

    def test_answers_until_the_end_of_the_connection(self):
        head = b"HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nConnection: close\r\n\r\n"
        self.assertEqual(self.start_over(head, b'{"id":"a"}', CLOSE).answer(),
                         (200, b'{"id":"a"}'))
