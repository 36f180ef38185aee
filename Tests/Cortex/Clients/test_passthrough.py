"""Requests and responses are forwarded byte for byte, without delay."""

import json
import os
import pathlib
import socket

import shapes
from raw import text
from servers import CLIENT_KEY, SERVER_KEY, Case

BODIES = pathlib.Path(__file__).parent / "bodies"
PATHS = {"chat": "/v1/chat/completions", "responses": "/v1/responses",
         "embeddings": "/v1/embeddings"}
CHAT = PATHS["chat"]
PROMPT = {"model": "gpt-4.1", "messages": [{"role": "user", "content": "Hi"}]}


def insertions(before, after):
    """Yields each string whose insertion turns `before` into `after`."""
    size = len(after) - len(before)
    common = len(os.path.commonprefix([before, after]))
    for at in range(max(0, common - size), common + 1):
        if size > 0 and after[:at] + after[at + size:] == before:
            yield after[at:at + size]


class Traces(Case):
    def test_the_provider_is_part_of_the_clients_trace(self):
        trace = "4bf92f3577b34da6a3ce929d0e0e4736"
        self.wire().post(CHAT, PROMPT, traceparent=f"00-{trace}-00f067aa0ba902b7-01").response()
        self.assertRegex(self.provider.request().value("traceparent"),
                         f"^00-{trace}-[0-9a-f]{{16}}-0[01]$")


class Requests(Case):
    def send(self, body, path=CHAT, **headers):
        wire = self.wire().post(path, body, **headers)
        status, response = wire.response()
        self.assertEqual(status, 200, response)
        return self.provider.request(len(self.provider.requests) - 1), wire, response

    def test_recorded_bodies(self):
        files = sorted(BODIES.iterdir())
        self.assertGreaterEqual(len(files), 10)
        for file in files:
            with self.subTest(file.name):
                kind = file.name.split("-")[0]
                body = file.read_bytes()
                request, _, _ = self.send(body, PATHS[kind])
                params = json.loads(body)
                if kind != "chat" or not params.get("stream") or shapes.counted(params):
                    self.assertEqual(request.body, body)
                else:
                    self.assert_asks_for_usage_and_nothing_else(body, request.body)

    def assert_asks_for_usage_and_nothing_else(self, body, sent):
        params, wanted = json.loads(body), json.loads(sent)
        options = {**(params.get("stream_options") or {}), "include_usage": True}
        self.assertEqual(wanted, {**params, "stream_options": options})
        if b'"include_usage" : false' in body:
            # Somewhere between is the one word that differs.
            start = len(os.path.commonprefix([body, sent]))
            end = len(os.path.commonprefix([body[::-1], sent[::-1]]))
            self.assertLess(len(body) - start - end, len(b'{ "include_usage" : false }'))
            return
        pieces = [b"".join(piece.split()).strip(b",") for piece in insertions(body, sent)]
        self.assertTrue(pieces, f"more than one change: {sent}")
        member = b'"include_usage":true'
        self.assertTrue({member, b'"stream_options":{' + member + b"}"} & set(pieces), pieces)

    def test_model_names_in_odd_places(self):
        # Neither a string that looks like the field nor a nested field is mistaken for it.
        body = (b'{"metadata":{"model":"no","stream":true},"messages":[{"role":"user","content":"'
                b'\\"model\\":\\"x\\",\\"stream\\":true"}],"mod\\u0065l":"gpt-4.1",'
                b'"stream":false}')
        request, _, response = self.send(body)
        self.assertEqual(request.body, body)
        self.assertEqual(json.loads(response)["model"], "gpt-4.1")

    def test_bodies_in_chunks(self):
        body = json.dumps(PROMPT).encode()
        wire = self.wire().send(
            f"POST {CHAT} HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n"
            "Content-Type: application/json\r\n\r\n".encode()
            + b"".join(shapes.http_chunk(bytes([byte])) for byte in body) + shapes.LAST)
        self.assertEqual(wire.response()[0], 200)
        self.assertEqual(self.provider.request().body, body)

    def test_queries_and_escaped_paths(self):
        target = "/v1/models/ft%3Agpt-4.1%2Fa?limit=3&after=a%20b+c&x"
        self.assertEqual(self.wire().request("GET", target).response()[0], 200)
        self.assertEqual(self.provider.request().target, target)

    def test_methods(self):
        for method, status in (("GET", 200), ("DELETE", 200), ("PUT", 405), ("PATCH", 405)):
            self.provider.enqueue(shapes.buffered({"ok": True}))
            self.assertEqual(self.wire().request(method, "/v1/files/f1", b"{}").response()[0], status)
        self.assertEqual([request.method for request in self.provider.requests], ["GET", "DELETE"])

    def test_headers_of_the_client(self):
        request, _, _ = self.send(
            PROMPT, Authorization=f"Bearer {CLIENT_KEY}", api_key=CLIENT_KEY, X_Api_Key=CLIENT_KEY,
            Proxy_Authorization=f"Basic {CLIENT_KEY}", Cookie=f"session={CLIENT_KEY}",
            Connection="keep-alive, X-Hop", X_Hop="1", Keep_Alive="timeout=5", TE="trailers",
            X_Auth_Request_User="ada", X_Forwarded_For="10.0.0.1", Cortex_Mode="false",
            OpenAI_Beta="assistants=v2", Idempotency_Key="k-1", X_Custom="kept")
        self.assertEqual(request.values("authorization"), [f"Bearer {SERVER_KEY}"])
        self.assertNotIn(CLIENT_KEY.encode(), request.head)
        for name in ("connection", "x-hop", "keep-alive", "te", "proxy-authorization", "cookie",
                     "x-auth-request-user", "x-forwarded-for", "cortex-mode"):
            self.assertIn(request.value(name), (None, "keep-alive"), name)
        self.assertEqual(request.values("host"), [f"127.0.0.1:{self.provider.port}"])
        for name, value in (("openai-beta", "assistants=v2"), ("idempotency-key", "k-1"),
                            ("x-custom", "kept"), ("content-type", "application/json")):
            self.assertEqual(request.values(name), [value])

    def test_headers_of_the_provider(self):
        _, wire, _ = self.send(PROMPT)
        self.assertEqual(wire.headers["content-type"], "application/json")
        self.assertEqual(wire.headers["openai-processing-ms"], "187")
        self.assertNotIn("set-cookie", wire.headers)

    def test_every_response_has_a_unique_request_id(self):
        found = []
        for body in (PROMPT, {**PROMPT, "stream": True}, b"{"):
            wire = self.wire().post(CHAT, body)
            wire.response()
            found.append(wire.headers.get("x-request-id"))
        for target in ("/v1/models", "/v1/no/such/thing", "/no/such/thing", "/healthz"):
            wire = self.wire().request("GET", target)
            wire.response()
            found.append(wire.headers.get("x-request-id"))
        self.assertTrue(all(found), found)
        self.assertEqual(len(set(found)), len(found))


class Responses(Case):
    def stream(self, *steps, **more):
        self.provider.enqueue(shapes.stream(*steps, **more))
        wire = self.wire().post(CHAT, {**PROMPT, "stream": True})
        self.assertEqual(wire.head(), 200)
        return wire

    def test_whitespace_is_preserved(self):
        body = b'\n {"id" : "a",\r\n"choices":[ ], "x":1.0e0,"u":"\\u00fc\\/", "usage":null } \n'
        self.provider.enqueue(shapes.buffered(body))
        self.assertEqual(self.wire().post(CHAT, PROMPT).response(), (200, body))

    def test_each_event_comes_before_the_provider_sends_the_next(self):
        gates, steps = [self.gate() for _ in range(20)], []
        sent = [shapes.dump(shapes.chunk(PROMPT, {"content": str(word)})) for word in range(20)]
        for data, gate in zip(sent, gates, strict=True):
            steps += [shapes.event(data), gate]
        received = []
        for event in self.stream(*steps).events():
            received.append(event.data)
            if gates:
                # The provider waits here, so the event was not held back for the next one.
                gates.pop(0).open()
        self.assertEqual(received, sent + [b"[DONE]"])

    def test_events_are_unchanged(self):
        odd = [b'{ "id":"x" , "choices":[ {"index":0,"delta":{"content":"\\u00e4\\ud83d"} } ] }',
               '{"choices":[{"index":0,"delta":{"content":"ü 🎉 \u2028"}}],"new":[1e5]}'.encode(),
               b'{"id":"x","choices":[{"index":0,"delta":{}}],"obfuscation":"aX3"}']
        wire = self.stream(*map(shapes.event, odd))
        self.assertEqual([event.data for event in wire.events()], [*odd, b"[DONE]"])

    def test_one_id_for_all_of_a_stream(self):
        chunks = [{**shapes.chunk(PROMPT, {"content": word}), "id": word, "created": number}
                  for number, word in enumerate("abc")]
        events = list(self.stream(*map(shapes.event, chunks)).events())[:-1]
        self.assertEqual([event.json for event in events],
                         [{**chunk, "id": "a", "created": 0} for chunk in chunks])

    def test_line_ending_variants(self):
        odd = b'{"choices":[{"index":0,"delta":{"content":"a"}}]}'
        for form in (b"data: %b\r\n\r\n", b"data:%b\n\n", b": hello\n\ndata: %b\n\n",
                     b"event: x\r\ndata: %b\r\n\r\n", b"\xef\xbb\xbfdata: %b\n\n"):
            with self.subTest(form):
                wire = self.stream(form % odd)
                text = b"".join(iter(wire.read_chunk, b"")).replace(b"\r\n", b"\n")
                self.assertEqual(text.count(odd), 1, text)
                self.assertEqual(text.count(b"data: [DONE]\n\n"), 1, text)

    def test_a_stream_in_single_bytes(self):
        sent = [shapes.event(shapes.chunk(PROMPT, {"content": word})) for word in ("ä", "🎉", "c")]
        self.provider.enqueue([shapes.head(kind="text/event-stream"),
                              *[shapes.http_chunk(bytes([byte])) for byte in b"".join(sent)],
                              shapes.http_chunk(b"data: [DONE]\n\n"), shapes.LAST])
        wire = self.wire().post(CHAT, {**PROMPT, "stream": True})
        wire.head()
        self.assertEqual([event.data for event in wire.events()],
                         [data[6:-2] for data in sent] + [b"[DONE]"])

    def test_stream_headers(self):
        wire = self.stream(shapes.event(shapes.chunk(PROMPT, {"content": "a"})))
        self.assertTrue(wire.headers["content-type"].startswith("text/event-stream"))
        self.assertEqual(wire.headers["x-accel-buffering"], "no")
        self.assertEqual(wire.headers["cache-control"], "no-cache")
        self.assertEqual(list(wire.events())[-1].data, b"[DONE]")

    def test_client_connection_is_reused(self):
        wire = self.wire()
        for stream in (False, True, False, True):
            status, response = wire.post(CHAT, {**PROMPT, "stream": stream}).response()
            self.assertEqual(status, 200)
            self.assertIn(b"choices", response)

    def test_provider_connections_are_reused(self):
        before = self.provider.connections
        wire = self.wire()
        for number in range(20):
            wire.post(CHAT, {**PROMPT, "stream": bool(number % 2)}).response()
        self.assertLessEqual(self.provider.connections - before, 2)

    def test_a_background_response_is_streamed_from_where_the_client_asks(self):
        events = [shapes.dump({"type": "response.output_text.delta", "sequence_number": number})
                  for number in (4, 5)]
        self.provider.enqueue(shapes.stream(*map(shapes.event, events), done=False))
        target = "/v1/responses/resp_1?stream=true&starting_after=3"
        wire = self.wire().request("GET", target)
        self.assertEqual(wire.head(), 200)
        self.assertEqual([event.data for event in wire.events()], events)
        self.assertEqual(self.provider.request().target, target)


class SlowClients(Case):
    def stream(self, words):
        """Starts a stream of these words for a client with a small receive buffer."""
        self.provider.enqueue(shapes.stream(
            *(shapes.event(shapes.chunk(PROMPT, {"content": word})) for word in words)))
        wire = self.wire()
        wire.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 16)
        self.assertEqual(wire.post(CHAT, {**PROMPT, "stream": True}).head(), 200)
        return wire

    def test_backpressure_reaches_the_provider(self):
        # More than the socket buffers of both connections hold.
        words = [f"{number:06d} " + "x" * 100_000 for number in range(400)]
        wire = self.stream(words)
        self.assertFalse(self.provider.request().ended.wait(1), "the gateway stops reading")
        self.assertTrue(text(wire.events()) == "".join(words), "every event arrives once")

    def test_events_may_exceed_the_write_buffer(self):
        words = [f"{number} " + "x" * 1_200_000 for number in range(10)]
        self.assertTrue(text(self.stream(words).events()) == "".join(words), "every event arrives once")
