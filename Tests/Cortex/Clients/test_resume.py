"""A stream that is cut anywhere and taken up again is the same stream, exactly once."""

import socket
import time

import shapes
from raw import Event, text
from servers import Case, Gateway, Redis, get
from test_errors import ASK, CHAT, STREAM
from testbed import SOAK, TIMEOUT, eventually, size

WORDS = shapes.words(shapes.TEXT)
SECRET = "a-zebra-that-nobody-may-read"


def events_of(*contents, usage=False):
    asked = {**STREAM, "stream_options": {"include_usage": usage}}
    return [*(shapes.event(shapes.chunk(asked, {"content": word})) for word in contents),
            shapes.event(shapes.chunk(asked, {}, finish="stop"))]


class NotResumable(AssertionError):
    """The gateway does not find the stream."""


class ResumeCase(Case):
    variables = {"RATE_LIMIT_PER_INTERVAL": "1000000000"}

    def begin(self, gateway=None, body=STREAM, **fields):
        wire = self.wire(gateway).post(CHAT, body, **fields)
        self.assertEqual(wire.head(), 200)
        return wire, wire.events()

    def again(self, last, gateway=None, body=STREAM, **fields):
        return self.wire(gateway).post(CHAT, body, Last_Event_ID=last, **fields)

    def resume(self, last, gateway=None, receive_buffer=None, body=STREAM, **fields):
        """Returns a connection on which the resumed stream has begun."""
        wire = self.wire(gateway)
        if receive_buffer:
            wire.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, receive_buffer)
        if wire.post(CHAT, body, Last_Event_ID=last, **fields).head() in (410, 503):
            raise NotResumable(wire.status)
        self.assertEqual(wire.status, 200)
        return wire

    def rest(self, last, gateway=None, **fields):
        return list(self.resume(last, gateway, **fields).events())

    def cut(self, at, first, second):
        """Reads some events, leaves, and reads the rest elsewhere: all events."""
        gate = self.gate()
        sent = events_of(*WORDS)
        self.provider.reset()
        # What comes behind the cut does not exist yet when the client leaves.
        self.provider.answer(shapes.stream(*sent[:at], gate, *sent[at:]))
        wire, events = self.begin(first)
        head = [next(events) for _ in range(at)]
        wire.reset()
        gate.open()
        rest = self.rest(head[-1].id, second)
        self.assertEqual(len(self.provider.requests), 1, "nothing is generated twice")
        return head + rest

    def come_back_slowly(self, first, second):
        """For more than the buffer and all sockets hold, and slower than the provider."""
        words = [f"{number:06d} " + "x" * 20_000 for number in range(size(150, 400))]
        start, *rest = (shapes.event(shapes.chunk(STREAM, {"content": word})) for word in words)
        gate = self.gate()
        self.provider.answer(shapes.stream(start, gate, b"".join(rest)))
        wire, events = self.begin(first)
        received = [next(events)]
        wire.reset()
        eventually(lambda: first.metrics()["cortex_unattended_streams"] > 0, "the client is missed")
        gate.open()
        wire = self.resume(received[0].id, second, receive_buffer=1 << 16)
        for event in wire.events():
            received.append(event)
            time.sleep(0.02)
        self.assertTrue(text(received) == "".join(words), "nothing is lost, nothing twice")

    def same(self, events):
        """Those of the whole stream, each once."""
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
                self.same(self.cut(at, self.gateway, self.gateway))

    def test_cut_in_the_middle_of_an_event(self):
        gate = self.gate()
        sent = events_of(*WORDS)
        self.provider.answer(shapes.stream(*sent[:5], gate, *sent[5:]))
        wire, events = self.begin()
        head = [next(events) for _ in range(3)]
        # What came of the fourth and fifth is thrown away.
        wire.reset()
        gate.open()
        self.same(head + self.rest(head[-1].id))

    def test_cut_again_and_again(self):
        gates, steps = [], []
        for event in events_of(*WORDS):
            gates.append(self.gate())
            steps += [event, gates[-1]]
        self.provider.answer(shapes.stream(*steps))
        wire, events = self.begin()
        came = [next(events)]
        for gate in gates:
            wire.reset()
            gate.open()
            wire = self.again(came[-1].id)
            self.assertEqual(wire.head(), 200)
            came.append(next(wire.events()))
        self.same(came)

    def test_after_the_end(self):
        _, events = self.begin()
        events = list(events)
        for at, event in enumerate(events):
            self.assertEqual([later.data for later in self.rest(event.id)],
                             [later.data for later in events[at + 1:]])
        self.assertEqual(len(self.provider.requests), 1)

    def test_several_listeners_at_once(self):
        gate = self.gate()
        sent = events_of(*WORDS)
        self.provider.answer(shapes.stream(sent[0], gate, *sent[1:]))
        _, events = self.begin()
        first = next(events)
        wires = [self.again(first.id) for _ in range(10)]
        gate.open()
        self.same([first, *events])
        for wire in wires:
            self.assertEqual(wire.head(), 200)
            self.same([first, *wire.events()])

    def test_the_generation_goes_on_without_a_listener(self):
        gate = self.gate()
        self.provider.answer(shapes.stream(*events_of("a", "b"), gate))
        wire, events = self.begin()
        last = next(events)
        wire.reset()
        gate.wait()
        request = self.provider.request()
        eventually(lambda: self.gateway.metrics()["cortex_unattended_streams"], "the client is missed")
        self.assertFalse(request.gone.is_set())
        gate.open()
        self.assertTrue(request.ended.wait(TIMEOUT))
        self.assertEqual(text(self.rest(last.id)), "b")

    def test_usage_only_for_who_asked(self):
        for usage in (False, True):
            body = {**STREAM, "stream_options": {"include_usage": usage}}
            _, events = self.begin(body=body)
            events = list(events)
            rest = self.rest(events[3].id, body=body)
            self.assertEqual([event.data for event in rest], [event.data for event in events[4:]])
            self.assertEqual(any(b'"total_tokens"' in event.data for event in rest), usage)

    def test_errors_in_the_stream_are_kept_too(self):
        failure = {"error": {"message": "It broke.", "type": "server_error", "param": None,
                             "code": None}}
        self.provider.answer(shapes.stream(*events_of("a")[:1], shapes.event(failure), done=False))
        _, events = self.begin()
        first = next(events)
        errors = [event.json["error"]["message"] for event in events if b"error" in event.data]
        self.assertEqual(errors, ["It broke."])
        self.assertIn(b"It broke.", self.rest(first.id)[0].data)

    def test_responses_too(self):
        body = {"model": "gpt-4.1", "input": "Hi", "stream": True}
        wire = self.wire().post("/v1/responses", body)
        wire.head()
        events = list(wire.events())
        wire = self.wire().post("/v1/responses", body, Last_Event_ID=events[5].id)
        self.assertEqual(wire.head(), 200)
        self.assertEqual([(event.name, event.data) for event in wire.events()],
                         [(event.name, event.data) for event in events[6:]])

    def test_not_asked_for_it_leaves_nothing_behind(self):
        _, events = self.begin(Cortex_Resumable="false")
        self.assertEqual({event.id for event in events}, {None})


class Slow(ResumeCase):
    def test_a_client_that_stays_gets_all_however_slow_it_is(self):
        words = [f"{number:06d} " + "x" * size(20_000, 2_000)
                 for number in range(size(250, 5_000))]
        sent = [shapes.event(shapes.chunk(STREAM, {"content": word})) for word in words]
        self.provider.answer(shapes.stream(
            *(b"".join(sent[at:at + 100]) for at in range(0, len(sent), 100))))
        wire = self.wire()
        wire.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 16)
        wire.post(CHAT, STREAM)
        self.assertEqual(wire.head(), 200)
        # It takes nothing until the gateway has stopped for its sake.
        sizes = []

        def stands_still():
            time.sleep(0.1)
            sizes.append(self.gateway.metrics()["cortex_buffer_bytes"])
            return sizes[-1] > 400_000 and len(set(sizes[-10:])) == 1 and len(sizes) > 10

        eventually(stands_still, "the provider is read no more")
        self.assertFalse(self.provider.request().gone.is_set())
        self.assertTrue(text(wire.events()) == "".join(words), "nothing is lost, nothing twice")

    def test_a_client_that_has_left_may_come_back_for_more_than_the_buffer_holds(self):
        self.come_back_slowly(self.gateway, self.gateway)


class Answers(ResumeCase):
    """To ids that are none, unknown, expired, or another's."""

    options = ("--trust-user-header",)

    def test_not_an_id(self):
        for last in ("nonsense", "0", "-1", "x" * 5000, "../..", "ü", "a b", "%00"):
            with self.subTest(last[:10]):
                self.refused(self.again(last, X_Auth_Request_User="ada"), 400)
        self.assertEqual(self.provider.requests, [])

    def test_of_another_server_without_a_redis_in_common(self):
        other = self.start()
        _, events = self.begin(other, X_Auth_Request_User="ada")
        self.refused(self.again(next(events).id, X_Auth_Request_User="ada"), 410)

    def test_expired(self):
        gateway = self.start(SSE_BUFFER_TTL_SECONDS="1")
        _, events = self.begin(gateway, X_Auth_Request_User="ada")
        last = list(events)[0].id

        def gone():
            # Each read may extend the time to live.
            time.sleep(1.2)
            return self.again(last, gateway, X_Auth_Request_User="ada").answer()[0] == 410

        eventually(gone, "it has expired")
        self.refused(self.again(last, gateway, X_Auth_Request_User="ada"), 410)

    def test_the_provider_is_left_when_nobody_has_come_back_in_time(self):
        self.provider.answer(shapes.stream(events_of("a")[0], self.gate()))
        wire, events = self.begin(self.start(SSE_BUFFER_TTL_SECONDS="1"), X_Auth_Request_User="ada")
        next(events)
        request, left = self.provider.request(), time.monotonic()
        wire.reset()
        self.assertTrue(request.gone.wait(TIMEOUT))
        self.assertGreaterEqual(request.gone_at - left, 1)

    def test_of_another_user(self):
        _, events = self.begin(X_Auth_Request_User="ada")
        last = next(events).id
        self.refused(self.again(last, X_Auth_Request_User="bob"), 403)
        self.refused(self.again(last), 401)
        self.assertTrue(self.rest(last, X_Auth_Request_User="ada"))

    def test_forged(self):
        _, events = self.begin(X_Auth_Request_User="ada")
        last = next(events).id
        for at in range(len(last)):
            forged = last[:at] + ("A" if last[at] != "A" else "B") + last[at + 1:]
            wire = self.again(forged, X_Auth_Request_User="ada")
            status, body = wire.answer()
            # A number may be another event's; the secret parts may not.
            self.assertIn(status, (200, 400, 403, 410), forged)
            events = [event for event in map(Event, body.split(b"\n\n")) if event.data]
            self.assertTrue(status != 200 or not text(events).startswith(WORDS[0]))

    def test_more_than_one_stream_may_keep(self):
        big = ["x" * 100_000 for _ in range(15)]
        self.provider.answer(shapes.stream(*events_of(*big)))
        _, events = self.begin(X_Auth_Request_User="ada")
        events = list(events)
        self.assertEqual(len(text(events)), 1_500_000)
        self.refused(self.again(events[0].id, X_Auth_Request_User="ada"), 410)


class Unattended(ResumeCase):
    def leave(self, gateway, user):
        gate = self.gate()
        sent = events_of(*WORDS)
        self.provider.answer(shapes.stream(sent[0], gate, *sent[1:]))
        wire, events = self.begin(gateway, X_Auth_Request_User=user)
        last = next(events).id
        wire.reset()
        return gate, last, self.provider.requests[-1]

    def unattended(self, gateway):
        return gateway.metrics()["cortex_unattended_streams"]

    def test_no_more_go_on_than_allowed(self):
        gateway = Gateway(
            self.provider, "--trust-user-header", MAX_UNATTENDED_STREAMS="3",
            MAX_UNATTENDED_STREAMS_PER_USER="2", **self.variables)
        self.addCleanup(gateway.stop)
        left = []
        for number, user in enumerate(("ada", "ada", "bob"), 1):
            left.append((user, *self.leave(gateway, user)))
            eventually(lambda: self.unattended(gateway) == number, "it is counted")
        for user in ("ada", "cyd"):
            _, last, request = self.leave(gateway, user)
            self.assertTrue(request.gone.wait(TIMEOUT), "this one ends with its client")
            self.refused(self.again(last, gateway, X_Auth_Request_User=user), 410)
        broken = 'cortex_broken_streams_total{cause="client_left"}'
        eventually(lambda: gateway.metrics()[broken] == 2, "both are counted")
        for user, gate, last, _ in left:
            gate.open()
            self.assertEqual(len(self.rest(last, gateway, X_Auth_Request_User=user)), len(WORDS) + 1)
        eventually(lambda: self.unattended(gateway) == 0, "they are over")
        # There is room again.
        gate, last, _ = self.leave(gateway, "ada")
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
        """All events of a stream that has come to its end."""
        self.provider.answer(shapes.stream(*events_of(*WORDS)))
        return list(self.begin(gateway)[1])

    def test_cut_and_taken_up_at_the_other(self):
        for at in range(1, len(WORDS) + 2, size(4, 1)):
            with self.subTest(at=at):
                self.same(self.cut(at, self.one, self.two))

    def test_who_comes_back_to_the_other_is_waited_for(self):
        self.come_back_slowly(self.one, self.two)

    def test_the_replica_that_generated_is_gone_after_the_end(self):
        gateway = Gateway(self.provider, redis=self.redis)
        self.addCleanup(gateway.stop)
        events = self.whole(gateway)
        # All of it lies in Redis, since all of it comes from there.
        self.same(events[:1] + self.rest(events[0].id, self.two))
        gateway.kill()
        self.same(events[:4] + self.rest(events[3].id, self.two))

    def test_the_replica_that_generates_dies(self):
        gateway = Gateway(self.provider, redis=self.redis)
        self.addCleanup(gateway.stop)
        sent = events_of(*WORDS)
        self.provider.answer(shapes.stream(*sent[:3], self.gate(), *sent[3:]))
        _, events = self.begin(gateway)
        first = next(events)
        gateway.kill()

        def told():
            """What was kept comes, then that this was not all; or at once that it is gone."""
            wire = self.again(first.id, self.two)
            if wire.head() == 200:
                rest = list(wire.events())
                self.assertNotIn(b"[DONE]", [event.data for event in rest])
                return b'"error"' in rest[-1].data
            return wire.status == 410

        eventually(told, "the client is told")

    def test_redis_starts_again_in_between(self):
        events = self.whole(self.one)
        self.same(events[:1] + self.rest(events[0].id, self.two))
        self.redis.restart()
        eventually(lambda: get(f"http://{self.two.monitor}/readyz")[0] == 200, "it is ready")
        self.same(events[:4] + self.rest(events[3].id, self.two))

    def test_what_lies_in_redis_is_unreadable(self):
        self.provider.answer(shapes.stream(*events_of(SECRET)))
        body = {**STREAM, "messages": [{"role": "user", "content": SECRET}]}
        _, events = self.begin(self.one, body=body)
        events = list(events)
        self.assertEqual(text(self.rest(events[0].id, self.two)), "")
        kept = b"".join(path.read_bytes() for path in self.redis.directory.rglob("*")
                        if path.is_file())
        self.assertGreater(len(kept), 500)
        for secret in (SECRET.encode(), events[0].id.encode(), b'"content"'):
            self.assertNotIn(secret, kept)
        # Nor do logs say it.
        for gateway in (self.one, self.two):
            self.assertNotIn(SECRET, gateway.text)

    def test_every_key_has_a_time_to_live(self):
        list(self.begin(self.one)[1])
        script = ("local n = 0 for _, k in ipairs(redis.call('KEYS', '*')) do "
                  "if redis.call('TTL', k) < 0 or string.sub(k, 1, 7) ~= 'cortex:' "
                  "then n = n + 1 end end return n")
        self.assertEqual(self.redis("EVAL", script, "0"), b":0")

    def test_redis_is_away(self):
        redis = Redis()
        self.addCleanup(redis.stop)
        gateway = Gateway(self.provider, redis=redis)
        self.addCleanup(gateway.stop)
        redis.kill()
        for body in (ASK, STREAM):
            status, answer = self.wire(gateway).post(CHAT, body).answer()
            self.assertIn(status, (200, 503), answer)
        gateway.check()
        redis.launch()
        redis.wait()
        eventually(lambda: self.wire(gateway).post(CHAT, ASK).answer()[0] == 200, "it serves again")
