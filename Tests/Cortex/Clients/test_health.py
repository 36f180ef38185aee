"""Failover by health: failures before the first output, probes, and concurrency limits."""

import itertools

import openai

import shapes
from raw import text
from servers import AGENTS
from steps import RESET, Slowly
from test_errors import CHAT, OPEN, PROMPT, STREAM
from testbed import eventually
from upstreams import BOTH_KEYS, UpstreamsCase

ROLE = shapes.event(shapes.chunk(PROMPT, {"role": "assistant", "content": ""}))
OVERLOADED = {"type": "error", "error": {"type": "overloaded_error", "message": "Overloaded"}}


def is_probe(request):
    return request.value("user-agent") == "cortex-api-probe"


class HealthCase(UpstreamsCase):
    def clients_at_first(self):
        return [request for request in self.provider.requests if not is_probe(request)]


class Health(HealthCase):
    def test_a_hanging_upstream_is_avoided_until_it_recovers(self):
        gateway, gate = self.behind(*self.entries(), UPSTREAM_TIMEOUT="2s"), self.gate()
        self.provider.script_model("gpt-4.1", lambda request: [gate, *shapes.chat()(request)])
        self.assertEqual([self.call_api(gateway)[0] for _ in range(100)], [200] * 100)
        eventually(lambda: "is tried last" in gateway.output, "a probe has failed")
        self.assertEqual(self.call_api(gateway)[0], 200)
        self.assertEqual(len(self.clients_at_first()), 1)
        self.assertEqual(gateway.metrics()["cortex_failing_providers"], 1)
        gate.open()
        eventually(lambda: "has recovered" in gateway.output, "a probe has succeeded")
        self.assertEqual(self.call_api(gateway)[0], 200)
        self.assertEqual(len(self.clients_at_first()), 2)

    def test_clients_that_give_up_before_the_default_timeout_reveal_a_hang(self):
        gateway = self.both()
        self.provider.script_model("gpt-4.1", [self.gate()])
        for index in range(3):
            with self.wire(gateway).post(CHAT, PROMPT):
                self.provider.request(index)
            eventually(lambda: gateway.metrics()["cortex_requests_in_flight"] == 0, "it is over")
        self.assertEqual([self.call_api(gateway)[0] for _ in range(97)], [200] * 97)
        self.assertEqual(len(self.clients_at_first()), 3)

    def test_a_stall_after_the_first_token_counts_and_fails_the_probe(self):
        gateway = self.behind(*self.entries(), UPSTREAM_IDLE_TIMEOUT="1s")
        self.provider.script_model("gpt-4.1", [OPEN, self.gate()])
        self.assertIn(b"stalled", self.call_api(gateway, STREAM)[1])
        eventually(lambda: "is tried last" in gateway.output, "a probe has failed")
        self.assertEqual(self.call_api(gateway)[0], 200)
        self.assertEqual(len(self.clients_at_first()), 1)

    def test_requests_that_break_a_provider_do_not_move_other_users(self):
        gateway = self.behind(*self.entries(), TRUST_USER_HEADER="true")
        self.provider.script_model("gpt-4.1", lambda request: (
            shapes.error(500) if "user" in request.json else shapes.chat()(request)))
        for _ in range(10):
            self.wire(gateway).post(CHAT, {**PROMPT, "user": "x"}, X_Auth_Request_User="eve").response()
        self.second.reset()
        self.assertEqual(self.wire(gateway).post(CHAT, PROMPT, X_Auth_Request_User="ada").response()[0], 200)
        self.assertEqual(self.second.requests, [])


class BeforeTheFirstOutput(HealthCase):
    variables = AGENTS

    def test_failures_of_the_provider_fail_over(self):
        gateway = self.both()
        start = shapes.event({"type": "message_start", "message": {}}, "message_start")
        failed = {"type": "response.failed", "response": {"error": {"code": "server_error", "message": "No."}}}
        scripts = [
            shapes.stream(start, shapes.event(OVERLOADED, "error"), done=False),
            shapes.stream(shapes.event({"type": "response.created"}), shapes.event(failed)),
            shapes.stream(b": wait\n\n", ROLE, shapes.event({"error": {"code": 402, "message": "Pay."}})),
            shapes.stream(), shapes.stream(done=False), shapes.stream(ROLE, RESET),
            shapes.buffered(OVERLOADED), shapes.buffered(b"<html>"), shapes.buffered(b""),
            shapes.error(400, "Your credit balance is too low to access the Anthropic API.")]
        requests = [(CHAT, PROMPT, "false"), (CHAT, STREAM, "false"), (CHAT, STREAM, "true"),
                    ("/v1/messages", {**STREAM, "max_tokens": 9}, "false")]
        for script, (path, body, mode) in itertools.product(scripts, requests):
            with self.subTest(script=script, path=path, body=body, mode=mode):
                self.second.reset()
                self.provider.enqueue(script)
                status, response = self.wire(gateway).post(path, body, Cortex_Mode=mode).response()
                self.assertEqual(status, 200)
                self.assertNotIn(b'"error"', response)
                # The first is preferred again, and its success ends the series of failures.
                self.assertEqual(self.call_api(gateway)[0], 200)
                self.assertEqual(len(self.second.requests), 1)

    def test_limits_of_one_key_fail_over_to_the_next(self):
        streams = [shapes.stream(shapes.event({"error": {"code": code, "message": "No."}}))
                   for code in ("rate_limit_exceeded", "insufficient_quota")]
        for script in (*streams, [shapes.head(429), self.gate()]):
            self.provider.reset()
            self.provider.enqueue(script)
            self.assertEqual(self.call_api(self.behind(self.entries(keys=BOTH_KEYS)[0]), STREAM)[0], 200)
            self.assertEqual(len({one.value("authorization") for one in self.provider.requests}), 2)

    def test_mistakes_of_the_client_neither_fail_over_nor_move_later_requests(self):
        gateway = self.both()
        invalid = {"error": {"type": "invalid_request_error", "message": "No."}}
        for script in 3 * (shapes.stream(ROLE, shapes.event(invalid)), shapes.buffered(invalid),
                           shapes.error(500, "The request exceeds the context size."),
                           shapes.stream(shapes.event({"error": {"code": "content_policy_violation"}})),
                           shapes.error(403, "Your input was flagged."),
                           shapes.error(429, "Request too large for gpt-4.1 on tokens per min.")):
            self.provider.enqueue(script)
            self.assertIn(b'"error"', self.call_api(gateway, STREAM)[1])
        self.assertEqual(self.second.requests, [])

    def test_without_an_alternative_the_status_blames_the_provider(self):
        for script in (shapes.error(402, "Insufficient Balance"), shapes.buffered(OVERLOADED)):
            self.provider.enqueue(script)
            self.assert_error(self.wire().post(CHAT, PROMPT), 502)

    def test_a_client_is_kept_alive_while_failover_is_possible(self):
        gateway = self.behind(*self.entries(), SSE_KEEP_ALIVE_INTERVAL="20ms")
        for second in (None, shapes.error(400, "No.")):
            gate = self.gate()
            self.provider.enqueue(shapes.stream(ROLE, gate, shapes.event(OVERLOADED)))
            self.second.enqueue(second or shapes.chat())
            wire = self.wire(gateway).post(CHAT, STREAM)
            self.assertEqual(wire.head(), 200)
            self.assertIn(b": keep-alive", wire.read_chunk())
            gate.open()
            events = [event for event in wire.events() if event.data]
            if second:
                self.assertEqual([event.json["error"]["message"] for event in events], ["No."])
            else:
                self.assertEqual(text(events), shapes.TEXT)

    def test_the_idle_timeout_begins_with_the_body(self):
        def slow(request):
            head, *events = shapes.chat()(request)
            return [Slowly(head, len(head), pause=1.5), b"".join(events)]

        self.provider.enqueue(slow)
        wire = self.wire(self.start(UPSTREAM_IDLE_TIMEOUT="100ms")).post(CHAT, STREAM)
        self.assertEqual(wire.head(), 200)
        self.assertEqual(text(wire.events()), shapes.TEXT)


class Routing(HealthCase):
    def test_requests_without_a_model_find_the_upstream_that_has_the_path(self):
        client = self.enterContext(openai.OpenAI(base_url=self.both().url, api_key="x", max_retries=0))
        self.second.script_model(None, shapes.buffered({"id": "found"}))
        self.assertEqual(client.conversations.create().id, "found")
        self.assertEqual(client.moderations.create(input="Hi").id, "found")
        for size in (10, 40 << 20):
            self.assertEqual(client.files.create(file=b"x" * size, purpose="batch").id, "found")
            self.assertGreater(len(self.second.requests[-1].body), size)

    def test_a_concurrency_limit_queues_in_order_and_then_overflows(self):
        first, second = self.entries()
        for others, status in (([second], 200), ([], 503)):
            self.provider.reset()
            gateway = self.behind({**first, "max_concurrent": 1, "max_queued": 3}, *others)
            self.provider.enqueue([OPEN, self.gate()])
            running, waiting = self.wire(gateway).post(CHAT, STREAM), []
            running.head()

            def queued(count):
                eventually(lambda: gateway.metrics()["cortex_queued_requests"] == count, f"{count} wait")

            for user in "abc":
                waiting.append(self.wire(gateway).post(CHAT, {**PROMPT, "user": user}))
                queued(len(waiting))
            self.assertEqual(self.call_api(gateway)[0], status)
            waiting.pop(1).close()
            queued(2)
            self.assertEqual(len(self.provider.requests), 1)
            self.assertEqual(self.wire(gateway).request("GET", "/v1/files").response()[0], 404)
            running.close()
            self.assertEqual([wire.response()[0] for wire in waiting], [200, 200])
            self.assertEqual([one.json["user"] for one in self.provider.requests[2:]], ["a", "c"])

    def test_every_kind_of_failure_frees_its_slot(self):
        gateway = self.behind({**self.entries()[0], "max_concurrent": 1, "max_queued": 0})
        for script in ([RESET], [OPEN, RESET], shapes.error(503), shapes.error(429),
                       shapes.error(400, "Unrecognized request argument supplied: user")):
            self.provider.enqueue(script)
            self.call_api(gateway, {**STREAM, "user": "a"})
            self.assertEqual(self.call_api(gateway)[0], 200)
