"""Requests with service_tier flex go around a provider that has no room for them."""

import itertools
import json

import shapes
from servers import Case, Gateway, Redis
from test_errors import ASK, CHAT
from testbed import eventually

FLEX = json.dumps({**ASK, "service_tier": "flex"}).encode()


class BreakerCase(Case):
    def setUp(self):
        super().setUp()
        self.full = True
        self.provider.answer_model("gpt-4.1", self.answer)

    def answer(self, request):
        """There is no room for flex as long as the test says so."""
        if request.json.get("service_tier") == "flex" and self.full:
            return shapes.error(503, "No room.", "server_error", code="resource_unavailable")
        return shapes.chat()(request)

    def another(self, open_seconds=3600, **more):
        gateway = Gateway(self.provider, FLEX_CIRCUIT_BREAKER_FAILURE_THRESHOLD="3",
                          FLEX_CIRCUIT_BREAKER_WINDOW_SECONDS="3600",
                          FLEX_CIRCUIT_BREAKER_OPEN_SECONDS=str(open_seconds), **more)
        self.addCleanup(gateway.stop)
        return gateway

    def ask(self, gateway, body=FLEX):
        return self.wire(gateway).post(CHAT, body).answer()[0]

    def tiers(self):
        return [request.json.get("service_tier") for request in self.provider.requests]

    def open(self, gateway):
        """Asks until the breaker goes around; on one connection, so that it has heard of each failure."""
        wire = self.wire(gateway)
        eventually(lambda: wire.post(CHAT, FLEX).answer()[0] == 200, "it goes around")


class Breaker(BreakerCase):
    def test_after_three_failures_it_goes_around(self):
        gateway = self.another()
        self.open(gateway)
        self.assertEqual(self.tiers(), ["flex"] * 3 + ["auto"])
        # Nothing else is changed.
        self.assertEqual(self.provider.requests[-1].body, FLEX.replace(b'"flex"', b'"auto"'))

    def test_other_tiers_are_not_concerned(self):
        gateway = self.another()
        self.open(gateway)
        self.provider.reset()
        for tier in (b'"priority"', b'"default"', b"null"):
            self.assertEqual(self.ask(gateway, FLEX.replace(b'"flex"', tier)), 200)
        self.assertEqual(self.tiers(), ["priority", "default", None])

    def test_while_all_is_well_flex_stays_flex(self):
        gateway = self.another()
        self.full = False
        for _ in range(10):
            self.assertEqual(self.ask(gateway), 200)
        self.assertEqual(self.tiers(), ["flex"] * 10)
        self.assertEqual(self.provider.requests[-1].body, FLEX)

    def test_it_closes_when_there_is_room_again(self):
        gateway = self.another(open_seconds=1)
        self.open(gateway)
        self.full = False

        def closed():
            self.assertEqual(self.ask(gateway), 200)
            return self.tiers()[-2:] == ["flex", "flex"]

        eventually(closed, "flex is asked again")

    def ask_thrice(self, body, **fields):
        """Through a new gateway: the tier in which the next request goes out."""
        gateway = self.another()
        wire = self.wire(gateway)
        for _ in range(3):
            wire.post(CHAT, {**ASK, "service_tier": "flex", **body}, **fields).answer()
        wire.post(CHAT, FLEX).answer()
        return self.tiers()[-1]

    def test_bad_requests_say_nothing_of_the_provider(self):
        self.provider.answer_model("gpt-4.1", lambda _: shapes.error(400, "Too long."))
        for agent, stream in itertools.product(("false", "true"), (False, True)):
            with self.subTest(agent=agent, stream=stream):
                self.assertEqual(self.ask_thrice({"stream": stream}, Cortex_Mode=agent), "flex")

    def test_errors_inside_a_stream_count_unless_the_request_is_to_blame(self):
        for (kind, tier), agent in itertools.product(
                [("invalid_request_error", "flex"), ("server_error", "auto")], ("false", "true")):
            error = shapes.event({"error": {"message": "No.", "type": kind}})
            self.provider.answer_model("gpt-4.1", lambda _: shapes.stream(error, done=False))
            with self.subTest(kind=kind, agent=agent):
                self.assertEqual(self.ask_thrice({"stream": True}, Cortex_Mode=agent), tier)

    def test_streams_that_end_before_their_first_event_are_failures(self):
        self.provider.answer_model("gpt-4.1", lambda _: shapes.stream(done=False))
        self.assertEqual(self.ask_thrice({"stream": True}, Cortex_Resumable="false"), "auto")

    def test_a_probe_whose_first_event_is_an_error_has_failed(self):
        gateway = self.another(open_seconds=1)
        self.open(gateway)
        failure = shapes.event({"error": {"message": "No room.", "type": "server_error"}})
        self.provider.answer_model("gpt-4.1", lambda _: shapes.stream(failure, done=False))

        def probe():
            self.wire(gateway).post(CHAT, {**ASK, "service_tier": "flex", "stream": True}).answer()
            return self.tiers()[-1] == "flex"

        eventually(probe, "a probe was made")
        self.assertNotEqual(gateway.metrics()["cortex_flex_breaker_state"], 0)

    def test_a_probe_decides_with_its_first_part(self):
        gateway = self.another(open_seconds=1)
        self.open(gateway)
        gate, self.full = self.gate(), False
        events = [shapes.event(chunk) for chunk in shapes.chunks(ASK)]
        self.provider.answer_model("gpt-4.1", lambda request: shapes.stream(
            events[0], *([gate] if request.json["service_tier"] == "flex" else []), *events[1:]))
        failed = self.tiers().count("flex")

        def probe():
            before = len(self.provider.requests)
            wire = self.wire(gateway).post(
                CHAT, {**ASK, "service_tier": "flex", "stream": True})
            self.provider.request(before)
            if self.tiers().count("flex") > failed:
                return wire
            wire.answer()

        wire = eventually(probe, "a probe is under way")
        self.assertEqual(wire.head(), 200)
        next(wire.events())
        eventually(lambda: gateway.metrics()["cortex_flex_breaker_state"] == 0,
              "it is closed, though the probe's stream goes on")
        gate.open()


class Replicas(BreakerCase):
    """One breaker for all that share a Redis."""

    def test_what_one_has_seen_the_other_knows(self):
        redis = Redis()
        self.addCleanup(redis.stop)
        one, two = self.another(redis=redis), self.another(redis=redis)

        def is_open_at_the_other():
            # A failure that does not reach Redis within 100 ms is not shared, so keep failing.
            self.ask(one)
            return two.metrics()["cortex_flex_breaker_state"] != 0

        eventually(is_open_at_the_other, "the other replica's breaker is open")
        self.provider.reset()
        self.assertEqual(self.ask(two), 200)
        self.assertEqual(self.tiers(), ["auto"])
