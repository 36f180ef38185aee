"""Requests with service_tier flex go around a provider that has no room for them."""

import concurrent.futures
import itertools
import json
import unittest

import shapes
from servers import Case, Gateway, Redis, ours, until
from test_errors import ASK, CHAT

FLEX = json.dumps({**ASK, "service_tier": "flex"}).encode()


@ours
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

    def another(self, **more):
        gateway = Gateway(self.provider, FLEX_CIRCUIT_BREAKER_FAILURE_THRESHOLD="3",
                          FLEX_CIRCUIT_BREAKER_OPEN_SECONDS="2", **more)
        self.addCleanup(gateway.stop)
        return gateway

    def ask(self, gateway, body=FLEX):
        return self.wire(gateway).post(CHAT, body).answer()[0]

    def tiers(self):
        return [request.json.get("service_tier") for request in self.provider.requests]

    def open(self, gateway):
        """Asks until the breaker goes around; on one connection, so that it has heard of each failure."""
        wire = self.wire(gateway)
        until(lambda: wire.post(CHAT, FLEX).answer()[0] == 200, "it goes around")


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
        gateway = self.another()
        self.open(gateway)
        self.full = False

        def closed():
            self.assertEqual(self.ask(gateway), 200)
            return self.tiers()[-2:] == ["flex", "flex"]

        until(closed, "flex is asked again", limit=90, pause=0.1)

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
        gateway = self.another()
        self.open(gateway)
        failure = shapes.event({"error": {"message": "No room.", "type": "server_error"}})
        self.provider.answer_model("gpt-4.1", lambda _: shapes.stream(failure, done=False))

        def probe():
            self.wire(gateway).post(CHAT, {**ASK, "service_tier": "flex", "stream": True}).answer()
            return self.tiers()[-1] == "flex"

        until(probe, "a probe was made", limit=90, pause=0.5)
        self.assertNotEqual(gateway.metrics()["cortex_flex_breaker_state"], 0)

    def test_a_probe_decides_with_its_first_part(self):
        gateway = self.another()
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

        wire = until(probe, "a probe is under way", limit=90, pause=0.5)
        self.assertEqual(wire.head(), 200)
        next(wire.events())
        until(lambda: gateway.metrics()["cortex_flex_breaker_state"] == 0,
              "it is closed, though the probe's stream goes on")
        gate.open()


class Replicas(BreakerCase):
    """One breaker for all that share a Redis."""

    def start_two(self):
        redis = Redis()
        self.addCleanup(redis.stop)
        return self.another(redis=redis), self.another(redis=redis)

    def test_what_one_has_seen_the_other_knows(self):
        one, two = self.start_two()
        self.open(one)
        self.provider.reset()
        self.provider.answer_model("gpt-4.1", self.answer)
        until(lambda: self.ask(two) == 200, "the other goes around")
        # It may have asked once while the news was on its way.
        self.assertLessEqual(self.tiers().count("flex"), 1)

    def test_one_probe_of_all(self):
        one, two = self.start_two()
        self.open(one)
        gate, self.full = self.gate(), False
        # Flex is held until all are decided; whoever goes around is answered at once.
        self.provider.answer_model("gpt-4.1", lambda request: [
            *([gate] if request.json["service_tier"] == "flex" else []),
            *shapes.chat()(request)])
        failed = self.tiers().count("flex")
        until(lambda: self.ask_once(one) > failed, "the probe is under way", limit=90,
              pause=0.5)
        with concurrent.futures.ThreadPoolExecutor(20) as pool:
            answers = list(pool.map(self.ask, [one, two] * 10))
        self.assertEqual(answers, [200] * 20)
        self.assertEqual(self.tiers().count("flex"), failed + 1, "all others go around")
        gate.open()

    def ask_once(self, gateway):
        """Asks without waiting for the answer, which a probe's lacks: how many were flex."""
        before = len(self.provider.requests)
        self.wire(gateway).post(CHAT, FLEX)
        self.provider.request(before)
        return self.tiers().count("flex")


if __name__ == "__main__":
    unittest.main()
