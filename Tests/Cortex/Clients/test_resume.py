"""A stream that is interrupted anywhere and resumed delivers every event exactly once."""

import itertools
import json
import socket
import time

import shapes
from raw import ConnectionLost, Event, text
from servers import Case, Gateway, Redis, get
from test_errors import CHAT, PROMPT, STREAM
from testbed import SOAK, TIMEOUT, eventually, size

WORDS = shapes.words(shapes.TEXT)
SECRET = "a-zebra-that-nobody-may-read"


def events_of(*contents, usage=False):
    params = {**STREAM, "stream_options": {"include_usage": usage}}
    return [*(shapes.event(shapes.chunk(params, {"content": word})) for word in contents),
            shapes.event(shapes.chunk(params, {}, finish="stop"))]


class NotResumable(AssertionError):
    """The gateway does not find the stream."""


class ResumeCase(Case):
    variables = {"RATE_LIMIT_PER_INTERVAL": "1000000000"}

    def connect(self, gateway, receive_buffer):
        wire = self.wire(gateway)
        if receive_buffer:
            wire.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, receive_buffer)
        return wire

    def begin(self, gateway=None, body=STREAM, receive_buffer=None, **headers):
        wire = self.connect(gateway, receive_buffer)
        self.assertEqual(wire.post(CHAT, body, Cortex_Resumable="true", **headers).head(), 200)
        return wire, wire.events()

    def again(self, last, gateway=None, body=STREAM, **headers):
        return self.wire(gateway).post(CHAT, body, Last_Event_ID=last, **headers)

    def resume(self, last, gateway=None, receive_buffer=None, body=STREAM, **headers):
        """Returns a connection on which the resumed stream has begun."""
        wire = self.connect(gateway, receive_buffer)
        if wire.post(CHAT, body, Last_Event_ID=last, **headers).head() in (410, 503):
            raise NotResumable(wire.status)
        self.assertEqual(wire.status, 200)
        return wire

    def rest(self, last, gateway=None, **headers):
        return list(self.resume(last, gateway, **headers).events())

    def cut(self, at, first, second):
        """Reads `at` events from `first`, disconnects, resumes on `second`, and returns all events.
        """
        gate = self.gate()
        sent = events_of(*WORDS)
        self.provider.reset()
        # The remaining events are generated only after the client has disconnected.
        self.provider.enqueue(shapes.stream(*sent[:at], gate, *sent[at:]))
        wire, events = self.begin(first)
        head = [next(events) for _ in range(at)]
        wire.reset()
        gate.open()
        rest = self.rest(head[-1].id, second)
        self.assertEqual(len(self.provider.requests), 1, "nothing is generated twice")
        return head + rest

    def resume_slowly(self, first, second, disconnects=True):
        """Resumes a stream larger than the buffer and the sockets, and reads slower than the
        provider. Unless the client `disconnects`, its first connection stays open and unread, as
        after a change of network.
        """
        words = [f"{number:06d} " + "x" * 20_000 for number in range(size(150, 400))]
        start, *rest = (shapes.event(shapes.chunk(STREAM, {"content": word})) for word in words)
        gate = self.gate()
        self.provider.enqueue(shapes.stream(start, gate, b"".join(rest)))
        old, events = self.begin(first, receive_buffer=1 << 16)
        received = [next(events)]
        if disconnects:
            old.reset()
            eventually(lambda: first.metrics()["cortex_unattended_streams"] > 0,
                       "the disconnect is noticed")
        gate.open()
        # The limit is shorter than the gateway's timeout for the old connection.
        wire = self.resume(received[0].id, second, receive_buffer=1 << 16).limit(TIMEOUT)
        for event in wire.events():
            received.append(event)
            time.sleep(0.02)
        self.assertTrue(text(received) == "".join(words), "every event arrives once")
        if not disconnects:
            self.assertRaises((ConnectionLost, ConnectionError), list, events)

    def assert_complete(self, events):
        """Asserts that these are all events of the stream, each once."""
        self.assertEqual(text(events), shapes.TEXT)
        self.assertEqual(len(events), len(WORDS) + 2)
        self.assertEqual(events[-1].data, b"[DONE]")
        ids = [event.id for event in events]
        self.assertTrue(all(ids), ids)
        self.assertEqual(len(set(ids)), len(ids))


class Resuming(ResumeCase):
    def test_cut_at_every_event(self):
        for at in range(1, len(WORDS) + 2):
            with self.subTest(at=at):
                self.assert_complete(self.cut(at, self.gateway, self.gateway))

    def test_cut_in_the_middle_of_an_event(self):
        gate = self.gate()
        sent = events_of(*WORDS)
        self.provider.enqueue(shapes.stream(*sent[:5], gate, *sent[5:]))
        wire, events = self.begin()
        head = [next(events) for _ in range(3)]
        # Discard whatever arrived of the fourth and fifth events.
        wire.reset()
        gate.open()
        self.assert_complete(head + self.rest(head[-1].id))

    def test_cut_repeatedly(self):
        gates, steps = [], []
        for event in events_of(*WORDS):
            gates.append(self.gate())
            steps += [event, gates[-1]]
        self.provider.enqueue(shapes.stream(*steps))
        wire, events = self.begin()
        received = [next(events)]
        for gate in gates:
            wire.reset()
            gate.open()
            wire = self.again(received[-1].id)
            self.assertEqual(wire.head(), 200)
            received.append(next(wire.events()))
        self.assert_complete(received)

    def test_after_the_end(self):
        _, events = self.begin()
        events = list(events)
        for at, event in enumerate(events):
            self.assertEqual([later.data for later in self.rest(event.id)],
                             [later.data for later in events[at + 1:]])
        self.assertEqual(len(self.provider.requests), 1)

    def test_several_readers_at_once(self):
        gate = self.gate()
        sent = events_of(*WORDS)
        self.provider.enqueue(shapes.stream(sent[0], gate, *sent[1:]))
        _, events = self.begin()
        first = next(events)
        wires = [self.again(first.id) for _ in range(10)]
        gate.open()
        self.assert_complete([first, *events])
        for wire in wires:
            self.assertEqual(wire.head(), 200)
            self.assert_complete([first, *wire.events()])

    def test_generation_continues_without_a_client(self):
        gate = self.gate()
        self.provider.enqueue(shapes.stream(*events_of("a", "b"), gate))
        wire, events = self.begin()
        last = next(events)
        wire.reset()
        gate.wait()
        request = self.provider.request()
        eventually(lambda: self.gateway.metrics()["cortex_unattended_streams"],
                   "the disconnect is noticed")
        self.assertFalse(request.disconnected.is_set())
        gate.open()
        self.assertTrue(request.ended.wait(TIMEOUT))
        self.assertEqual(text(self.rest(last.id)), "b")

    def test_usage_only_if_requested(self):
        for usage in (False, True):
            body = {**STREAM, "stream_options": {"include_usage": usage}}
            _, events = self.begin(body=body)
            events = list(events)
            rest = self.rest(events[3].id, body=body)
            self.assertEqual([event.data for event in rest], [event.data for event in events[4:]])
            self.assertEqual(any(b'"total_tokens"' in event.data for event in rest), usage)

    def test_errors_are_replayed(self):
        failure = {"error": {"message": "It broke.", "type": "server_error", "param": None,
                             "code": None}}
        self.provider.enqueue(shapes.stream(*events_of("a")[:1], shapes.event(failure), done=False))
        _, events = self.begin()
        first = next(events)
        errors = [event.json["error"]["message"] for event in events if b"error" in event.data]
        self.assertEqual(errors, ["It broke."])
        self.assertIn(b"It broke.", self.rest(first.id)[0].data)

    def test_responses_api_is_resumable(self):
        body = {"model": "gpt-4.1", "input": "Hi", "stream": True}
        wire = self.wire().post("/v1/responses", body, Cortex_Resumable="true")
        wire.head()
        events = list(wire.events())
        wire = self.wire().post("/v1/responses", body, Last_Event_ID=events[5].id)
        self.assertEqual(wire.head(), 200)
        self.assertEqual([(event.name, event.data) for event in wire.events()],
                         [(event.name, event.data) for event in events[6:]])


class OptIn(ResumeCase):
    BODIES = {CHAT: STREAM, "/v1/messages": {**STREAM, "max_tokens": 9},
              "/v1/responses": {"model": "gpt-4.1", "input": "Hi", "stream": True}}

    def test_header_overrides_the_default(self):
        for gateway, default in ((self.gateway, False), (self.start("--resume-by-default"), True)):
            values = {None: default, "true": True, "TRUE": True, "false": False, "False": False}
            for path, value in itertools.product(self.BODIES, values):
                with self.subTest(path, default=default, value=value):
                    headers = {"Cortex_Resumable": value} if value else {}
                    wire = self.wire(gateway).post(path, self.BODIES[path], **headers)
                    self.assertEqual(wire.head(), 200)
                    self.assertEqual({bool(event.id) for event in wire.events()}, {values[value]})

    def test_with_resume_by_default_only_an_opt_out_is_cancelled(self):
        gateway = self.start(RESUME_BY_DEFAULT="true")
        gate = self.gate()
        sent = events_of(*WORDS)
        self.provider.script_model("gpt-4.1", shapes.stream(sent[0], gate, *sent[1:]))

        def read_one_event(**headers):
            with self.wire(gateway).post(CHAT, STREAM, **headers) as wire:
                self.assertEqual(wire.head(), 200)
                return next(wire.events())

        first = read_one_event()
        read_one_event(Cortex_Resumable="false")
        self.assertTrue(self.provider.request(1).disconnected.wait(TIMEOUT))
        gate.open()
        self.assert_complete([first, *self.rest(first.id, gateway)])

    def test_default_stream_is_not_buffered(self):
        gateway = self.start()
        self.assertEqual(self.wire(gateway).post(CHAT, STREAM).response()[0], 200)
        self.assertEqual(gateway.metrics()["cortex_buffer_bytes"], 0)

    def test_invalid_value_is_rejected_before_the_provider_is_called(self):
        for path, value, stream in itertools.product(self.BODIES, ("yes", "1"), (True, False)):
            with self.subTest(path, value=value, stream=stream):
                body = {**self.BODIES[path], "stream": stream}
                status, response = self.wire().post(path, body, Cortex_Resumable=value).response()
                self.assertEqual(status, 400)
                self.assertEqual(json.loads(response)["error"]["message"],
                                 "Cortex-Resumable must be true or false.")
        self.assertEqual(self.provider.requests, [])


class Slow(ResumeCase):
    def wait_for_backpressure(self, gateway):
        """Waits until the buffer of a gateway with a single stream stops growing."""
        sizes = []

        def is_stalled():
            time.sleep(0.1)
            sizes.append(gateway.metrics()["cortex_buffer_bytes"])
            # The connection queues 256 KiB before it stops being writable.
            return sizes[-1] > 250_000 and len(set(sizes[-10:])) == 1 and len(sizes) > 10

        eventually(is_stalled, "the gateway stops reading")

    def test_default_stream_applies_backpressure_to_the_provider(self):
        # More than the socket buffers of both connections hold.
        words = [f"{number:06d} " + "x" * 100_000 for number in range(400)]
        self.provider.enqueue(shapes.stream(*events_of(*words)))
        wire = self.wire()
        wire.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 16)
        self.assertEqual(wire.post(CHAT, STREAM).head(), 200)
        self.assertFalse(self.provider.request().ended.wait(1), "the gateway stops reading")
        self.assertTrue(text(wire.events()) == "".join(words), "every event arrives once")

    def test_slow_client_gets_every_event(self):
        words = [f"{number:06d} " + "x" * size(20_000, 2_000)
                 for number in range(size(250, 5_000))]
        sent = [shapes.event(shapes.chunk(STREAM, {"content": word})) for word in words]
        self.provider.enqueue(shapes.stream(
            *(b"".join(sent[at:at + 100]) for at in range(0, len(sent), 100))))
        # A new gateway, so that its buffer holds no streams of other tests.
        gateway = self.start()
        wire = self.wire(gateway)
        wire.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 16)
        wire.post(CHAT, STREAM, Cortex_Resumable="true")
        self.assertEqual(wire.head(), 200)
        self.wait_for_backpressure(gateway)
        self.assertFalse(self.provider.request().disconnected.is_set())
        self.assertTrue(text(wire.events()) == "".join(words), "every event arrives once")

    def test_slow_client_does_not_depend_on_redis(self):
        faults = {"killed": lambda redis: redis.kill(),
                  "full": lambda redis: redis("CONFIG", "SET", "maxmemory", "1"),
                  "emptied": lambda redis: redis("FLUSHALL")}
        # More than the socket buffers of both connections hold.
        words = [f"{number:06d} " + "x" * 100_000 for number in range(400)]
        first, *rest = events_of(*words)
        for name, fault in faults.items():
            with self.subTest(name):
                redis = Redis()
                self.addCleanup(redis.stop)
                gateway, gate = self.start(redis=redis), self.gate()
                self.provider.reset()
                self.provider.enqueue(shapes.stream(first, gate, *rest))
                _, events = self.begin(gateway, receive_buffer=1 << 16)
                gate.open()
                # Long enough for the connection to count as stalled, which must not close it.
                self.assertFalse(self.provider.request().ended.wait(2), "the gateway stops reading")
                fault(redis)
                events = list(events)
                self.assertEqual(events[-1].data, b"[DONE]")
                self.assertTrue(text(events) == "".join(words), "every event arrives once")

    def test_slow_client_gets_events_that_exceed_the_buffer(self):
        for resumable in ("false", "true"):
            with self.subTest(resumable=resumable):
                words = [f"{number} " + "x" * 1_200_000 for number in range(10)]
                self.provider.enqueue(shapes.stream(
                    *(shapes.event(shapes.chunk(STREAM, {"content": word})) for word in words)))
                wire = self.wire(self.gateway)
                wire.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 16)
                wire.post(CHAT, STREAM, Cortex_Resumable=resumable)
                self.assertEqual(wire.head(), 200)
                self.assertTrue(text(wire.events()) == "".join(words), "every event arrives once")

    def test_resumed_client_reads_more_than_the_buffer_holds(self):
        self.resume_slowly(self.gateway, self.gateway)

    def test_slow_client_can_resume(self):
        words = [f"{number:06d} " + "x" * 100_000 for number in range(400)]
        self.provider.enqueue(shapes.stream(*events_of(*words)))
        gateway = self.start()
        wire, events = self.begin(gateway, receive_buffer=1 << 16)
        first = next(events)
        self.wait_for_backpressure(gateway)
        wire.reset()
        rest = list(itertools.islice(self.resume(first.id, gateway).events(), 20))
        self.assertTrue(text([first, *rest]) == "".join(words[:21]), "no event is missing")

    def test_resumed_client_replaces_a_stalled_connection(self):
        self.resume_slowly(self.gateway, self.gateway, disconnects=False)


class InvalidIDs(ResumeCase):
    """Event IDs that are malformed, unknown, expired or another user's."""

    options = ("--trust-user-header",)

    def test_invalid_id(self):
        for last in ("nonsense", "0", "-1", "x" * 5000, "../..", "ü", "a b", "%00"):
            with self.subTest(last[:10]):
                self.assert_error(self.again(last, X_Auth_Request_User="ada"), 400)
        self.assertEqual(self.provider.requests, [])

    def test_id_from_a_server_without_shared_redis(self):
        other = self.start()
        _, events = self.begin(other, X_Auth_Request_User="ada")
        self.assert_error(self.again(next(events).id, X_Auth_Request_User="ada"), 410)

    def test_expired(self):
        gateway = self.start(SSE_BUFFER_TTL_SECONDS="1")
        _, events = self.begin(gateway, X_Auth_Request_User="ada")
        last = list(events)[0].id

        def is_expired():
            # Each read may extend the time to live.
            time.sleep(1.2)
            return self.again(last, gateway, X_Auth_Request_User="ada").response()[0] == 410

        eventually(is_expired, "it has expired")
        self.assert_error(self.again(last, gateway, X_Auth_Request_User="ada"), 410)

    def test_provider_request_is_cancelled_if_no_client_resumes(self):
        self.provider.enqueue(shapes.stream(events_of("a")[0], self.gate()))
        wire, events = self.begin(self.start(SSE_BUFFER_TTL_SECONDS="1"), X_Auth_Request_User="ada")
        next(events)
        request, left = self.provider.request(), time.monotonic()
        wire.reset()
        self.assertTrue(request.disconnected.wait(TIMEOUT))
        self.assertGreaterEqual(request.disconnected_at - left, 1)

    def test_id_of_another_user(self):
        _, events = self.begin(X_Auth_Request_User="ada")
        last = next(events).id
        self.assert_error(self.again(last, X_Auth_Request_User="bob"), 403)
        self.assert_error(self.again(last), 401)
        self.assertTrue(self.rest(last, X_Auth_Request_User="ada"))

    def test_forged(self):
        _, events = self.begin(X_Auth_Request_User="ada")
        last = next(events).id
        for at in range(len(last)):
            forged = last[:at] + ("A" if last[at] != "A" else "B") + last[at + 1:]
            wire = self.again(forged, X_Auth_Request_User="ada")
            status, body = wire.response()
            # A changed sequence number may name another event; a changed secret must not work.
            self.assertIn(status, (200, 400, 403, 410), forged)
            events = [event for event in map(Event, body.split(b"\n\n")) if event.data]
            self.assertTrue(status != 200 or not text(events).startswith(WORDS[0]))

    def test_evicted_events(self):
        big = ["x" * 100_000 for _ in range(15)]
        self.provider.enqueue(shapes.stream(*events_of(*big)))
        _, events = self.begin(X_Auth_Request_User="ada")
        events = list(events)
        self.assertEqual(len(text(events)), 1_500_000)
        self.assert_error(self.again(events[0].id, X_Auth_Request_User="ada"), 410)


class Unattended(ResumeCase):
    def disconnect(self, gateway, user):
        gate = self.gate()
        sent = events_of(*WORDS)
        self.provider.enqueue(shapes.stream(sent[0], gate, *sent[1:]))
        wire, events = self.begin(gateway, X_Auth_Request_User=user)
        last = next(events).id
        wire.reset()
        return gate, last, self.provider.requests[-1]

    def unattended(self, gateway):
        return gateway.metrics()["cortex_unattended_streams"]

    def test_unattended_streams_are_limited(self):
        gateway = Gateway(
            self.provider, "--trust-user-header", MAX_UNATTENDED_STREAMS="3",
            MAX_UNATTENDED_STREAMS_PER_USER="2", **self.variables)
        self.addCleanup(gateway.stop)
        left = []
        for number, user in enumerate(("ada", "ada", "bob"), 1):
            left.append((user, *self.disconnect(gateway, user)))
            eventually(lambda: self.unattended(gateway) == number, "it is counted")
        for user in ("ada", "cyd"):
            _, last, request = self.disconnect(gateway, user)
            self.assertTrue(request.disconnected.wait(TIMEOUT), "the stream is cancelled")
            self.assert_error(self.again(last, gateway, X_Auth_Request_User=user), 410)
        broken = 'cortex_broken_streams_total{cause="client_left"}'
        eventually(lambda: gateway.metrics()[broken] == 2, "both are counted")
        for user, gate, last, _ in left:
            gate.open()
            self.assertEqual(len(self.rest(last, gateway, X_Auth_Request_User=user)),
                             len(WORDS) + 1)
        eventually(lambda: self.unattended(gateway) == 0, "the streams have ended")
        # The slots are free again.
        gate, last, _ = self.disconnect(gateway, "ada")
        gate.open()
        self.assertTrue(self.rest(last, gateway, X_Auth_Request_User="ada"))


class Replicas(ResumeCase):
    """Two gateways and one Redis."""

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.redis = Redis()
        cls.addClassCleanup(cls.redis.stop)
        cls.one, cls.two = (cls.start(redis=cls.redis) for _ in "12")

    def resume(self, *arguments, **options):
        """Polls, because the response is 410 or 503 while the stream is slow to reach Redis.

        On the idle machine of `make soak` the first attempt must succeed.
        """
        resume = super().resume
        return eventually(lambda: resume(*arguments, **options), "the stream is resumed",
                          ignoring=() if SOAK else (NotResumable,))

    def whole(self, gateway):
        """Returns all events of a finished stream."""
        self.provider.enqueue(shapes.stream(*events_of(*WORDS)))
        return list(self.begin(gateway)[1])

    def test_resume_on_another_replica(self):
        for at in range(1, len(WORDS) + 2, size(4, 1)):
            with self.subTest(at=at):
                self.assert_complete(self.cut(at, self.one, self.two))

    def test_backpressure_from_another_replica(self):
        self.resume_slowly(self.one, self.two)

    def test_client_on_another_replica_replaces_a_stalled_connection(self):
        self.resume_slowly(self.one, self.two, disconnects=False)

    def test_generating_replica_stops_after_the_end(self):
        gateway = Gateway(self.provider, redis=self.redis, **self.variables)
        self.addCleanup(gateway.stop)
        events = self.whole(gateway)
        # The other replica can only have read these events from Redis.
        self.assert_complete(events[:1] + self.rest(events[0].id, self.two))
        gateway.kill()
        self.assert_complete(events[:4] + self.rest(events[3].id, self.two))

    def test_generating_replica_dies(self):
        gateway = Gateway(self.provider, redis=self.redis, **self.variables)
        self.addCleanup(gateway.stop)
        sent = events_of(*WORDS)
        self.provider.enqueue(shapes.stream(*sent[:3], self.gate(), *sent[3:]))
        _, events = self.begin(gateway)
        first = next(events)
        gateway.kill()

        def reports_failure():
            """Expects the stored events and then an error event, or else a 410."""
            wire = self.again(first.id, self.two)
            if wire.head() == 200:
                rest = list(wire.events())
                self.assertNotIn(b"[DONE]", [event.data for event in rest])
                return b'"error"' in rest[-1].data
            return wire.status == 410

        eventually(reports_failure, "the client gets an error")

    def test_redis_restarts_in_between(self):
        events = self.whole(self.one)
        self.assert_complete(events[:1] + self.rest(events[0].id, self.two))
        self.redis.restart()
        eventually(lambda: get(f"http://{self.two.monitor}/readyz")[0] == 200, "it is ready")
        self.assert_complete(events[:4] + self.rest(events[3].id, self.two))

    def test_streams_are_encrypted_in_redis(self):
        self.provider.enqueue(shapes.stream(*events_of(SECRET)))
        body = {**STREAM, "messages": [{"role": "user", "content": SECRET}]}
        _, events = self.begin(self.one, body=body)
        events = list(events)
        self.assertEqual(text(self.rest(events[0].id, self.two)), "")
        kept = b"".join(path.read_bytes() for path in self.redis.directory.rglob("*")
                        if path.is_file())
        self.assertGreater(len(kept), 500)
        for secret in (SECRET.encode(), events[0].id.encode(), b'"content"'):
            self.assertNotIn(secret, kept)
        # The logs do not contain it either.
        for gateway in (self.one, self.two):
            self.assertNotIn(SECRET, gateway.text)

    def test_every_key_has_a_ttl(self):
        list(self.begin(self.one)[1])
        script = ("local n = 0 for _, k in ipairs(redis.call('KEYS', '*')) do "
                  "if redis.call('TTL', k) < 0 or string.sub(k, 1, 7) ~= 'cortex:' "
                  "then n = n + 1 end end return n")
        self.assertEqual(self.redis("EVAL", script, "0"), b":0")

    def test_redis_is_unavailable(self):
        redis = Redis()
        self.addCleanup(redis.stop)
        gateway = Gateway(self.provider, redis=redis)
        self.addCleanup(gateway.stop)
        redis.kill()
        for body in (PROMPT, STREAM):
            wire = self.wire(gateway).post(CHAT, body, Cortex_Resumable="true")
            status, response = wire.response()
            self.assertIn(status, (200, 503), response)
        gateway.check()
        redis.launch()
        redis.wait()
        eventually(lambda: self.wire(gateway).post(CHAT, PROMPT).response()[0] == 200,
                   "it serves again")
