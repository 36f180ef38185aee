"""A hostile client or provider gets at most an error, uses bounded memory, and affects no other."""

import contextlib

import shapes
from raw import ConnectionLost, Wire, text
from servers import Case
from steps import CLOSE, RESET, Endless, Slowly
from test_errors import CHAT, FIRST, OPEN, PROMPT, STREAM
from testbed import TIMEOUT, size

MIB = 1 << 20


class HostileCase(Case):
    # The memory growth allowed per hostile peer, in KiB.
    MAX_GROWTH = 96 << 10

    def setUp(self):
        super().setUp()
        self.before = self.gateway.memory()

    def tearDown(self):
        self.provider.reset()
        self.assertEqual(self.wire().post(CHAT, PROMPT).response()[0], 200)
        super().tearDown()
        self.assertLess(self.gateway.memory() - self.before, self.MAX_GROWTH,
                        "KiB more than before")

    def send(self, wire, data, times=1):
        """Sends until the server closes the connection."""
        with contextlib.suppress(ConnectionError):
            for _ in range(times):
                wire.send(data)

    def status(self, wire):
        """Returns the response status, or None if there is no response."""
        try:
            return wire.head()
        except (ConnectionLost, ConnectionError):
            return None


class Clients(HostileCase):
    def test_a_body_that_is_too_large_by_its_length(self):
        wire = self.wire().send(
            f"POST {CHAT} HTTP/1.1\r\nHost: localhost\r\nContent-Length: {100 * MIB}\r\n\r\n".encode())
        # Rejected before the body is sent.
        self.assert_error(wire, 413)

    def test_a_body_that_grows_too_large(self):
        for path in (CHAT, "/v1/responses", "/v1/messages"):
            with self.subTest(path):
                wire = self.wire().send(f"POST {path} HTTP/1.1\r\nHost: localhost\r\n"
                                        "Transfer-Encoding: chunked\r\n\r\n".encode())
                self.send(wire, shapes.http_chunk(b" " * MIB), 100)
                self.assertIn(self.status(wire), (413, None))
        self.assertEqual(self.provider.requests, [])

    def test_a_body_that_is_just_small_enough(self):
        self.assertTrue(self.wire().would_accept(CHAT, 31 * MIB))
        self.assertFalse(self.wire().would_accept(CHAT, 33 * MIB))
        body = shapes.dump({**PROMPT, "user": "x" * size(MIB, 31 * MIB)})
        self.assertEqual(self.wire().post(CHAT, body).response()[0], 200)
        self.assertEqual(self.provider.request().body, body)

    def test_deep_nesting(self):
        for depth in (10_000, size(50_000, 200_000)):
            for left, right in ((b"[", b"]"), (b'{"a":', b"}")):
                with self.subTest(depth=depth, left=left):
                    inner = left * depth + b"1" + right * depth
                    body = b'{"model":"gpt-4.1","messages":[],"x":' + inner + b"}"
                    self.assert_error(self.wire().post(CHAT, body), 400)
                    self.assert_error(self.wire().post(CHAT, left * depth), 400)

    def test_invalid_utf8(self):
        for bad in (b"\xff", b"\xc3", b"\xc0\xaf", b"\xed\xa0\x80", b"\xf4\x90\x80\x80", b"\x80"):
            with self.subTest(bad):
                body = b'{"model":"gpt-4.1","messages":[{"role":"user","content":"' + bad + b'"}]}'
                error = self.assert_error(self.wire().post(CHAT, body), 400)
                self.assertRegex(error["message"], r"\d", "the place")

    def test_floods_of_headers(self):
        for flood in ((b"X-%06d: " % 7) + b"x" * 100 + b"\r\n", b"x" * 64_000):
            wire = self.wire().send(f"POST {CHAT} HTTP/1.1\r\nHost: localhost\r\nX: ".encode())
            self.send(wire, flood, 2_000)
            self.assertIn(self.status(wire), (431, 400, None))
            # This times out unless the gateway closes the connection.
            wire.read_to_end()

    def test_ambiguous_framing(self):
        body = b"0\r\n\r\n"
        for headers in (b"Content-Length: 5\r\nTransfer-Encoding: chunked\r\n",
                       b"Content-Length: 5\r\nContent-Length: 6\r\n", b"Content-Length: -5\r\n",
                       b"Transfer-Encoding: chunked, identity\r\n", b"Content-Length: 5 5\r\n"):
            with self.subTest(headers):
                wire = self.wire().send(b"POST " + CHAT.encode() + b" HTTP/1.1\r\nHost: localhost\r\n"
                                        + headers + b"\r\n" + body)
                self.assertIn(self.status(wire), (400, 411, 501, None))
        self.assertEqual(self.provider.requests, [])

    def test_lines_in_header_values_do_not_become_headers_upstream(self):
        wire = self.wire().send(b"GET /v1/models HTTP/1.1\r\nHost: localhost\r\nX-A: b\rX-Evil: 1\r\n\r\n")
        self.status(wire)
        self.wire().request("GET", "/v1/models/a%0d%0aX-Evil:%201").response()
        self.wire().request("GET", "/v1/models%0d%0aX-Evil:%201").response()
        self.wire().request("GET", "/v1/models?a=%0d%0aX-Evil:%201").response()
        self.assertTrue(self.provider.requests)
        for request in self.provider.requests:
            self.assertIsNone(request.value("x-evil"))

    def test_other_hosts_are_not_contacted(self):
        for target in ("http://evil.example/v1/models", "//evil.example/v1/models",
                       "/v1/../admin", "/v1/%2e%2e/admin", "/v1//models"):
            self.status(self.wire().request("GET", target))
        for request in self.provider.requests:
            self.assertTrue(request.path.startswith("/v1/"), request.target)
            self.assertNotIn("..", request.path)

    def test_absolute_form_targets(self):
        # A server must accept absolute-form targets (RFC 9112, section 3.2.2).
        for target, status in (
                ("http://localhost/v1/models", 200), ("HTTPS://127.0.0.1:1/v1/models", 200), ("http://other/v1/models", 403),
                ("http://gateway/healthz", 200), ("http://gateway/v1/../a", 404),
                ("ftp://gateway/v1/models", 400), ("http:///v1/models", 400),
                ("http://a@gateway/v1/models", 400)):
            with self.subTest(target):
                wire = self.wire().request("GET", target)
                self.assertEqual(wire.head(), status)
        self.assertEqual({request.target for request in self.provider.requests}, {"/v1/models"})
        self.assertEqual({request.value("host") for request in self.provider.requests},
                         {f"127.0.0.1:{self.provider.port}"})

    def test_many_idle_connections(self):
        silent = [Wire(self.gateway.address) for _ in range(size(100, 500))]
        self.assertEqual(self.wire().post(CHAT, PROMPT).response()[0], 200)
        for wire in silent:
            wire.close()

    def test_client_that_does_not_read(self):
        def check():
            self.assertEqual(self.wire().post(CHAT, PROMPT).response()[0], 200)
            self.assertLess(self.gateway.memory() - self.before, self.MAX_GROWTH)

        # Large events fill the buffers at little cost.
        event = shapes.event({"choices": [{"index": 0, "delta": {"content": "x" * 50_000}}]})
        endless = Endless(shapes.http_chunk(event))
        self.provider.enqueue([OPEN, endless])
        wire = self.wire().post(CHAT, STREAM)
        self.assertEqual(wire.head(), 200)
        endless.wait_for_backpressure(check)
        wire.reset()


class Providers(HostileCase):
    def post_with_script(self, *script, stream=False):
        self.provider.script_model("gpt-4.1", [*script])
        return self.wire().post(CHAT, STREAM if stream else PROMPT)

    def tearDown(self):
        self.provider.models.clear()
        super().tearDown()

    def test_single_bytes(self):
        whole = shapes.buffered(shapes.completion(PROMPT, []))[0]
        status, body = self.post_with_script(Slowly(whole)).response()
        self.assertEqual((status, body), (200, whole.partition(b"\r\n\r\n")[2]))
        script = b"".join(shapes.stream(*map(shapes.event, shapes.chunks(PROMPT))))
        self.provider.enqueue([Slowly(script)])
        wire = self.wire().post(CHAT, STREAM)
        wire.head()
        self.assertEqual(text(wire.events()), shapes.TEXT)

    def test_endless_head(self):
        for endless in (b"X-A: b\r\n", b"x" * 1000):
            wire = self.post_with_script(b"HTTP/1.1 200 OK\r\nX: ", Endless(endless * 100))
            self.assert_error(wire, 502)
            self.assertTrue(self.provider.request().disconnected.wait(TIMEOUT))

    def test_endless_event(self):
        events = ((b"data: ", b"x" * 1000), (b"", b"data: " + b"x" * size(2000, 100) + b"\n"),
                  (b"event: ", b"x" * 1000))
        for begun, more in events:
            with self.subTest(begun=begun):
                self.provider.reset()
                wire = self.post_with_script(OPEN, shapes.http_chunk(begun or more),
                                             Endless(shapes.http_chunk(more * 20)), stream=True)
                self.assertEqual(wire.head(), 200)
                # The event can never be completed, so the stream ends with an error.
                last = [event for event in wire.events() if event.data != b"[DONE]"][-1]
                self.assertIn("error", last.json)
                self.assertTrue(self.provider.request().disconnected.wait(TIMEOUT))

    def test_endless_comment(self):
        # It takes no memory, and ends when the client disconnects.
        wire = self.post_with_script(OPEN, shapes.http_chunk(b": "),
                                     Endless(shapes.http_chunk(b"x" * 20_000)),
                               stream=True)
        self.assertEqual(wire.head(), 200)
        next(wire.events())
        for _ in range(size(5, 20)):
            self.assertEqual(self.wire().post(CHAT, {**PROMPT, "model": "other"}).response()[0],
                             200)
        wire.reset()
        self.assertTrue(self.provider.request().disconnected.wait(TIMEOUT))

    def test_endless_body(self):
        wire = self.post_with_script(shapes.head(), Endless(shapes.http_chunk(b" " * 100_000)))
        try:
            if wire.head() == 200:
                for _ in range(3_000):
                    wire.read_chunk()
                wire.close()
            else:
                self.assertEqual(wire.status, 502)
        except (ConnectionLost, ConnectionError):
            pass
        self.assertTrue(self.provider.request().disconnected.wait(TIMEOUT))

    def test_malformed_events(self):
        for data in (b"nonsense", b"[]", b"7", b'{"choices":7}', b'{"choices":[7]}', b"\xff\xfe",
                     b'{"choices":[{"delta":"x"}]}', b'{"usage":"much"}', b"null", b"",
                     b'{"usage":{"total_tokens":-1}}', b'{"usage":{"total_tokens":1e300}}',
                     b'{"a":' * 20_000):
            with self.subTest(data[:40]):
                self.provider.enqueue(shapes.stream(FIRST, shapes.event(data)))
                wire = self.wire().post(CHAT, STREAM)
                self.assertEqual(wire.head(), 200)
                self.assertTrue(list(wire.events()))

    def test_malformed_responses(self):
        for body in (b"", b"nonsense", b"[]", b'{"usage":[]}', b'{"a":' * 20_000, b"\xff"):
            with self.subTest(body[:40]):
                self.assertIn(self.post_with_script(*shapes.buffered(body)).response()[0],
                              (200, 502))

    def test_truncated_responses(self):
        head = b"HTTP/1.1 200 OK\r\nContent-Type: application/json\r\n\r\n"
        whole, half = b'{"id":"a"}', b'{"id":"chatcmpl-1","choi'
        # Without a length, only a FIN ends the body, and a crashed provider sends one too.
        for body, end in ((half, RESET), (half, CLOSE), (whole, RESET), (b"", CLOSE)):
            for path in (CHAT, "/v1/responses", "/v1/messages", "/v1/embeddings"):
                with self.subTest(path, body=body, end=end):
                    self.provider.enqueue([head, body, end])
                    params = {**PROMPT, "input": "Hi", "max_tokens": 5}
                    self.assertEqual(self.wire().post(path, params).response()[0], 502)
        self.provider.enqueue([head, whole, CLOSE])
        self.assertEqual(self.wire().post("/v1/embeddings", PROMPT).response(), (200, whole))

    def test_json_lines_are_not_parsed(self):
        lines = b'{"a":1}\n{"a":2}\n'
        for kind in ("application/jsonl", "application/x-ndjson", "text/plain"):
            self.provider.enqueue(shapes.buffered(lines, kind=kind))
            self.assertEqual(self.wire().request("GET", "/v1/files/f/content").response(),
                             (200, lines))

    def test_invalid_usage(self):
        for total in (-5, 2 ** 63, 10 ** 40, 1.5, "7", None):
            usage = {**shapes.USAGE, "total_tokens": total, "prompt_tokens": total}
            self.provider.enqueue(shapes.chat(usage=usage))
            self.assertEqual(self.wire().post(CHAT, PROMPT).response()[0], 200)

    def test_extra_bytes_after_the_response(self):
        # The connection is not used again, and the next client does not get the rest.
        whole = shapes.buffered(shapes.completion(PROMPT, []))[0]
        self.provider.enqueue([whole + b"HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\nevil"])
        self.assertEqual(self.wire().post(CHAT, PROMPT).response()[0], 200)
        for _ in range(3):
            self.assertNotIn(b"evil", self.wire().post(CHAT, PROMPT).response()[1])

    def test_informational_responses(self):
        whole = shapes.buffered(shapes.completion(PROMPT, []))[0]
        hints = b"HTTP/1.1 103 Early Hints\r\nLink: </x>\r\n\r\n"
        self.assertEqual(self.post_with_script(hints * 3 + whole).response()[0], 200)

    def test_close_delimited_response(self):
        head = b"HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nConnection: close\r\n\r\n"
        self.assertEqual(self.post_with_script(head, b'{"id":"a"}', CLOSE).response(),
                         (200, b'{"id":"a"}'))
