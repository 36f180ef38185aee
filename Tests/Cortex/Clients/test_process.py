"""Shutdown, logs and metrics, and Azure's request format."""

import re
import signal

import shapes
from budget_store import Redis
from raw import text
from servers import CLIENT_KEY, SERVER_KEY, Case, Gateway
from test_errors import CHAT, OPEN, PROMPT, STREAM
from testbed import TIMEOUT, eventually, size

SECRET = "a-zebra-that-nobody-may-read"


class ProcessCase(Case):
    def start_gateway(self, *options, **variables):
        gateway = Gateway(self.provider, *options, **variables)
        self.addCleanup(gateway.stop)
        return gateway


class Shutdown(ProcessCase):
    def with_grace_period(self, **variables):
        """Starts a gateway with the shortest grace period that leaves it the full 3 s to exit."""
        return self.start_gateway(TERMINATION_GRACE_PERIOD="9s", **variables)

    def end(self, gateway):
        gateway.process.send_signal(signal.SIGTERM)

    def test_requests_in_flight_complete(self):
        gateway = self.start_gateway()
        gates = self.gate(), self.gate()
        sent = [shapes.event(shapes.chunk(STREAM, {"content": word})) for word in ("So", " on")]
        self.provider.enqueue(shapes.stream(sent[0], gates[0], sent[1]),
                             [gates[1], *shapes.buffered(shapes.completion(PROMPT, []))])
        stream = self.wire(gateway).post(CHAT, STREAM)
        gates[0].wait()
        plain = self.wire(gateway).post(CHAT, PROMPT)
        gates[1].wait()
        self.end(gateway)
        eventually(lambda: gateway.monitor_page("/readyz").status != 200,
                   "it says that it ends")
        for gate in gates:
            gate.open()
        stream.head()
        self.assertEqual(text(stream.events()), "So on")
        self.assertEqual(plain.response()[0], 200)
        self.assertEqual(gateway.process.wait(TIMEOUT), 0)

    def test_slow_requests_get_gateway_stopping(self):
        gateway = self.with_grace_period()
        self.provider.enqueue([OPEN, self.gate()], [self.gate()])
        stream = self.wire(gateway).post(CHAT, STREAM)
        self.assertEqual(stream.head(), 200)
        events = stream.events()
        next(events)
        plain = self.wire(gateway).post(CHAT, PROMPT)
        self.assertTrue(eventually(lambda: len(self.provider.requests) == 2, "it is asked"))
        self.end(gateway)
        self.assertEqual(list(events)[-1].json["error"]["code"], "gateway_stopping")
        self.assert_error(plain, 503, code="gateway_stopping")
        self.assertEqual(gateway.process.wait(TIMEOUT), 0)
        for request in self.provider.requests:
            self.assertTrue(request.disconnected.wait(TIMEOUT))

    def test_client_that_does_not_read_does_not_delay_exit(self):
        gateway = self.with_grace_period()
        words = shapes.http_chunk(shapes.event(shapes.chunk(STREAM, {"content": "x" * 100_000})))
        self.provider.enqueue([OPEN, *[words] * 200, self.gate()])
        self.wire(gateway).post(CHAT, STREAM).head()
        self.end(gateway)
        self.assertEqual(gateway.process.wait(TIMEOUT), 0)

    def test_usage_of_aborted_streams_is_counted(self):
        redis = self.enterContext(Redis())
        limits = {"RATE_LIMIT_PER_INTERVAL": "1000000", "redis": redis}
        gateway = self.with_grace_period(**limits)
        words = shapes.http_chunk(shapes.event(shapes.chunk(STREAM, {"content": "spent " * 4_000})))
        self.provider.script_model("gpt-4.1", [OPEN, words, self.gate()])
        attended, left = (self.wire(gateway).post(CHAT, STREAM) for _ in range(2))
        for wire in (left, attended):
            wire.head()
            events = wire.events()
            next(events), next(events)
        left.reset()
        self.end(gateway)
        self.assertIn(b"gateway_stopping", list(events)[-1].data)
        self.assertEqual(gateway.process.wait(TIMEOUT), 0)
        # Each stream is estimated at about 6,000 tokens, so one is not enough.
        self.assertGreater(redis.used_tokens(), 2 * 5_000)

    def test_idle_gateway_exits_at_once(self):
        gateway = self.start_gateway()
        idle = self.wire(gateway)
        idle.post(CHAT, PROMPT).response()
        self.end(gateway)
        self.assertEqual(gateway.process.wait(TIMEOUT), 0)
        self.assertEqual(idle.read_to_end(), b"")


class Observability(ProcessCase):
    def test_logs_and_metrics_contain_no_prompts_or_keys(self):
        gateway = self.start_gateway(LOG_LEVEL="trace")
        messages = [{"role": "user", "content": SECRET}]
        self.provider.enqueue(
            shapes.chat(SECRET), shapes.chat(SECRET), shapes.error(500, SECRET),
            shapes.stream(shapes.event(SECRET.encode())), shapes.buffered(SECRET.encode()))
        for stream in (False, True, False, True, False):
            self.wire(gateway).post(CHAT, {**PROMPT, "messages": messages, "stream": stream},
                                    Authorization=f"Bearer {CLIENT_KEY}").response()
        self.wire(gateway).post(CHAT, f'{{"model": "{SECRET}'.encode()).response()
        output = gateway.output + gateway.monitor_page("/metrics").text
        for secret in (SECRET, CLIENT_KEY, SERVER_KEY):
            self.assertNotIn(secret, output)

    def test_tokens_are_counted_by_model_user_and_kind(self):
        gateway = self.start_gateway("--trust-user-header", "--metrics-user-names")
        for body in (PROMPT, STREAM, {**STREAM, "stream_options": {"include_usage": True}}):
            wire = self.wire(gateway).post(CHAT, body, X_Auth_Request_User="ada")
            self.assertEqual(wire.response()[0], 200)

        def counted():
            found = {}
            for name, value in gateway.metrics().items():
                labels = dict(re.findall(r'(\w+)="([^"]*)"', name))
                if name.startswith("processed_tokens_total{"):
                    found[labels["model"], labels["user"], labels["usage"]] = value
            return sum(found.values()) >= 3 * 42 and found

        found = eventually(counted, "all is counted")
        self.assertEqual({names[:2] for names in found}, {("gpt-4.1", "ada")})
        self.assertIn(3 * 19.0, found.values())
        self.assertIn(3 * 23.0, found.values())

    def test_each_user_has_its_own_series(self):
        gateway = self.start_gateway("--trust-user-header", "--metrics-user-names")
        for number in range(300):
            self.wire(gateway).post(CHAT, PROMPT, X_Auth_Request_User=f"u{number}").response()

        def has_all_users():
            names = " ".join(name for name in gateway.metrics() if name.startswith("processed_tokens_total{"))
            self.assertNotIn("overflow", names)
            return len(set(re.findall('user="(u[0-9]+)"', names))) == 300

        eventually(has_all_users, "each has series")

    def test_metrics_that_dashboards_use(self):
        self.wire().post(CHAT, STREAM).response()

        def there():
            names = {re.split(r"[{ ]", name)[0] for name in self.gateway.metrics()}
            return not [wanted for wanted in (
                "gen_ai_client_token_usage", "gen_ai_server_request_duration",
                "gen_ai_server_time_to_first_token", "cortex_open_streams")
                if not any(name.startswith(wanted) for name in names)]

        eventually(there, "the metrics are there")

    def test_metric_cardinality_is_bounded(self):
        for number in range(size(520, 1_000)):
            self.provider.script_model(f"m{number}", shapes.chat())
            self.assertEqual(self.wire().post(CHAT, {**PROMPT, "model": f"m{number}"}).response()[0], 200)
        models = {labels for name in self.gateway.metrics()
                  for labels in re.findall(r'model="([^"]*)"', name)}
        self.assertIn("m0", models)
        self.assertLess(len(models), 500)


class Azure(ProcessCase):
    def test_deployments_and_a_key_in_its_own_header(self):
        base = self.provider.url.removesuffix("/v1")
        gateway = self.start_gateway(OPENAI_API_TYPE="azure", OPENAI_BASE_URL=base,
                               OPENAI_API_VERSION="2024-12-01-preview")
        self.provider.enqueue(shapes.chat())
        self.assertEqual(self.wire(gateway).post(
            CHAT, PROMPT, Authorization=f"Bearer {CLIENT_KEY}").response()[0], 200)
        request = self.provider.request()
        self.assertEqual(request.target, "/openai/deployments/gpt-4.1/chat/completions"
                                         "?api-version=2024-12-01-preview")
        self.assertEqual((request.values("api-key"), request.values("authorization")),
                         ([SERVER_KEY], []))
