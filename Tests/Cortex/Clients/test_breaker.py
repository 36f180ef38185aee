"""Requests with service_tier flex fall back to another tier while flex is overloaded."""

import itertools
import json

import shapes
from servers import Case, Gateway, Redis
from test_errors import PROMPT, CHAT
from testbed import eventually

FLEX = json.dumps({**PROMPT, "service_tier": "flex"}).encode()


class BreakerCase(Case):
    def setUp(self):
        super().setUp()
        self.full = True
        self.provider.script_model("gpt-4.1", self.script)

    def script(self, request):
        """Rejects flex requests while `self.full` is set."""
        if request.json.get("service_tier") == "flex" and self.full:
            return shapes.error(503, "No room.", "server_error", code="resource_unavailable")
        return shapes.chat()(request)

    def start_gateway(self, open_seconds=3600, **more):
        gateway = Gateway(self.provider, FLEX_CIRCUIT_BREAKER_FAILURE_THRESHOLD="3",
                          FLEX_CIRCUIT_BREAKER_WINDOW_SECONDS="3600",
                          FLEX_CIRCUIT_BREAKER_OPEN_SECONDS=str(open_seconds), **more)
        self.addCleanup(gateway.stop)
        return gateway

    def call_api(self, gateway, body=FLEX):
        return self.wire(gateway).post(CHAT, body).response()[0]

    def tiers(self):
        return [request.json.get("service_tier") for request in self.provider.requests]

    def open(self, gateway):
        """Sends requests until the breaker opens. One connection ensures that it sees each failure
        first.
        """
        wire = self.wire(gateway)
        eventually(lambda: wire.post(CHAT, FLEX).response()[0] == 200, "it falls back")


class Breaker(BreakerCase):
    def test_falls_back_after_three_failures(self):
        gateway = self.start_gateway()
        self.open(gateway)
        self.assertEqual(self.tiers(), ["flex"] * 3 + ["auto"])
        # Nothing else is changed.
        self.assertEqual(self.provider.requests[-1].body, FLEX.replace(b'"flex"', b'"auto"'))

    def test_other_tiers_are_unaffected(self):
        gateway = self.start_gateway()
        self.open(gateway)
        self.provider.reset()
        for tier in (b'"priority"', b'"default"', b"null"):
            self.assertEqual(self.call_api(gateway, FLEX.replace(b'"flex"', tier)), 200)
        self.assertEqual(self.tiers(), ["priority", "default", None])

    def test_flex_is_kept_while_healthy(self):
        gateway = self.start_gateway()
        self.full = False
        for _ in range(10):
            self.assertEqual(self.call_api(gateway), 200)
        self.assertEqual(self.tiers(), ["flex"] * 10)
        self.assertEqual(self.provider.requests[-1].body, FLEX)

    def test_closes_when_the_provider_recovers(self):
        gateway = self.start_gateway(open_seconds=1)
        self.open(gateway)
        self.full = False

        def closed():
            self.assertEqual(self.call_api(gateway), 200)
            return self.tiers()[-2:] == ["flex", "flex"]

        eventually(closed, "flex is asked again")

    def tier_after_three(self, body, **headers):
        """Sends three requests to a new gateway, and returns the tier of the fourth."""
        gateway = self.start_gateway()
        wire = self.wire(gateway)
        for _ in range(3):
            wire.post(CHAT, {**PROMPT, "service_tier": "flex", **body}, **headers).response()
        wire.post(CHAT, FLEX).response()
        return self.tiers()[-1]

    def test_client_errors_do_not_count(self):
        self.provider.script_model("gpt-4.1", lambda _: shapes.error(400, "Too long."))
        for agent, stream in itertools.product(("false", "true"), (False, True)):
            with self.subTest(agent=agent, stream=stream):
                self.assertEqual(self.tier_after_three({"stream": stream}, Cortex_Mode=agent),
                                 "flex")

    def test_errors_inside_a_stream_count_unless_the_request_is_to_blame(self):
        for (kind, tier), agent in itertools.product(
                [("invalid_request_error", "flex"), ("server_error", "auto")], ("false", "true")):
            error = shapes.event({"error": {"message": "No.", "type": kind}})
            self.provider.script_model("gpt-4.1", lambda _: shapes.stream(error, done=False))
            with self.subTest(kind=kind, agent=agent):
                self.assertEqual(self.tier_after_three({"stream": True}, Cortex_Mode=agent), tier)

    def test_streams_that_end_before_their_first_event_are_failures(self):
        self.provider.script_model("gpt-4.1", lambda _: shapes.stream(done=False))
        self.assertEqual(self.tier_after_three({"stream": True}, Cortex_Resumable="false"), "auto")

    def test_a_probe_whose_first_event_is_an_error_has_failed(self):
        gateway = self.start_gateway(open_seconds=1)
        self.open(gateway)
        failure = shapes.event({"error": {"message": "No room.", "type": "server_error"}})
        self.provider.script_model("gpt-4.1", lambda _: shapes.stream(failure, done=False))

        def probe():
            self.wire(gateway).post(CHAT,
                                    {**PROMPT, "service_tier": "flex", "stream": True}).response()
            return self.tiers()[-1] == "flex"

        eventually(probe, "a probe was made")
        self.assertNotEqual(gateway.metrics()["cortex_flex_breaker_state"], 0)

    def test_probe_succeeds_at_its_first_event(self):
        gateway = self.start_gateway(open_seconds=1)
        self.open(gateway)
        gate, self.full = self.gate(), False
        events = [shapes.event(chunk) for chunk in shapes.chunks(PROMPT)]
        self.provider.script_model("gpt-4.1", lambda request: shapes.stream(
            events[0], *([gate] if request.json["service_tier"] == "flex" else []), *events[1:]))
        failed = self.tiers().count("flex")

        def probe():
            before = len(self.provider.requests)
            wire = self.wire(gateway).post(
                CHAT, {**PROMPT, "service_tier": "flex", "stream": True})
            self.provider.request(before)
            if self.tiers().count("flex") > failed:
                return wire
            wire.response()

        wire = eventually(probe, "a probe is under way")
        self.assertEqual(wire.head(), 200)
        next(wire.events())
        eventually(lambda: gateway.metrics()["cortex_flex_breaker_state"] == 0,
              "it is closed, though the probe's stream goes on")
        gate.open()


class Replicas(BreakerCase):
    """Replicas that share a Redis server share one breaker."""

    def test_replicas_share_the_state(self):
        redis = Redis()
        self.addCleanup(redis.stop)
        one, two = self.start_gateway(redis=redis), self.start_gateway(redis=redis)

        def is_open_at_the_other():
            # A failure that does not reach Redis within 100 ms is not shared, so keep failing.
            self.call_api(one)
            return two.metrics()["cortex_flex_breaker_state"] != 0

        eventually(is_open_at_the_other, "the other replica's breaker is open")
        self.provider.reset()
        self.assertEqual(self.call_api(two), 200)
        self.assertEqual(self.tiers(), ["auto"])
