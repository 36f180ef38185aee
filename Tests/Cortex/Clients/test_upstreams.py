"""Routing, failover, load balancing and reloading with several providers."""

import hashlib
import json

import anthropic
import openai

import shapes
from raw import text
from servers import AGENTS, CLIENT_KEY
from steps import RESET
from test_errors import CHAT, OPEN, PROMPT, STREAM
from testbed import eventually, free_port, size
from upstreams import BOTH_KEYS, KEYS, UpstreamsCase

BUSY = shapes.error(503, "No room.", "server_error")
BUSY_FOR_LONG = shapes.error(429, Retry_After="300")


class Upstreams(UpstreamsCase):
    def test_each_gets_its_own_key(self):
        self.provider.enqueue(BUSY)
        self.assertEqual(self.call_api(self.both())[0], 200)
        for provider, key in ((self.provider, "FIRST_KEY"), (self.second, "SECOND_KEY")):
            request = provider.request()
            self.assertEqual(request.values("authorization"), [f"Bearer {KEYS[key]}"])
            others = {CLIENT_KEY, *KEYS.values()} - {KEYS[key]}
            self.assertFalse([other for other in others if other.encode() in request.head])

    def test_failover_on_overload(self):
        for status in (402, 403, 408, 429, 500, 502, 503, 520, 524, 529):
            gateway = self.both()
            for body in (PROMPT, STREAM):
                with self.subTest(status=status, stream=body is STREAM):
                    self.second.reset()
                    self.provider.enqueue(shapes.error(status, Retry_After="0"))
                    self.assertEqual(self.call_api(gateway, body)[0], 200)
                    self.assertEqual(self.second.request().path, CHAT)

    def test_no_failover_on_client_errors(self):
        gateway = self.both()
        for status in (400, 409, 413, 422):
            self.provider.enqueue(shapes.error(status, "Because."))
            found, body = self.call_api(gateway)
            self.assertEqual((found, json.loads(body)["error"]["message"]), (status, "Because."))
        self.assertEqual(self.second.requests, [])

    def test_failover_when_unreachable(self):
        gateway = self.behind(
            {"name": "first", "base_url": f"http://127.0.0.1:{free_port()}/v1"},
            {"name": "second", "base_url": self.second.url})
        for body in (PROMPT, STREAM):
            self.assertEqual(self.call_api(gateway, body)[0], 200)

    def test_no_failover_after_the_stream_began(self):
        gateway = self.both()
        self.provider.enqueue([OPEN, RESET])
        self.assertIn(b'"error"', self.call_api(gateway, STREAM)[1])
        self.assertEqual(self.second.requests, [])

    def test_last_providers_error_is_returned(self):
        self.provider.script_model("gpt-4.1", shapes.error(429, "First."))
        self.second.script_model("gpt-4.1", shapes.error(429, "Second."))
        status, body = self.call_api(self.both())
        self.assertEqual((status, json.loads(body)["error"]["message"]), (429, "Second."))

    def test_response_with_retry_after_is_preferred(self):
        self.provider.script_model("gpt-4.1", shapes.error(429, "First.", Retry_After="7"))
        second = {"name": "second", "base_url": self.second.url}
        away = {"name": "second", "base_url": f"http://127.0.0.1:{free_port()}/v1"}
        for entry, response in ((second, shapes.error(500, "Second.")), (second, [RESET]),
                                (away, None)):
            self.second.reset()
            if response:
                self.second.script_model("gpt-4.1", response)
            gateway = self.behind({"name": "first", "base_url": self.provider.url}, entry)
            wire = self.wire(gateway).post(CHAT, PROMPT)
            self.assert_error(wire, 429, message="First.")
            self.assertEqual(wire.headers["retry-after"], "7")

    def test_rejected_provider_key_becomes_502(self):
        gateway = self.both()
        self.provider.enqueue(shapes.error(401, "Incorrect API key provided: sk-of-…"))
        self.assertEqual(self.call_api(gateway)[0], 200)
        for provider in (self.provider, self.second):
            provider.enqueue(shapes.error(401, "Incorrect API key provided: sk-of-…"))
        error = self.assert_error(self.wire(gateway).post(CHAT, PROMPT), 502, code="upstream_error")
        self.assertNotIn("sk-of", error["message"])
        self.assertIn("rejected the gateway's API key", gateway.output)

    def test_routing_by_model(self):
        gateway = self.behind(
            {"name": "first", "base_url": self.provider.url, "models": ["gpt-*", "o3"]},
            {"name": "second", "base_url": self.second.url, "models": ["llama*"]})
        for model, provider in (("gpt-4.1", self.provider), ("o3", self.provider),
                                ("llama-4", self.second)):
            self.assertEqual(self.call_api(gateway, {**PROMPT, "model": model})[0], 200)
            self.assertEqual(provider.requests[-1].json["model"], model)
        status, body = self.call_api(gateway, {**PROMPT, "model": "o3-mini"})
        self.assertEqual((status, json.loads(body)["error"]["code"]), (404, "model_not_found"))
        self.assertEqual(len(self.provider.requests + self.second.requests), 3)

    def test_model_aliases(self):
        gateway = self.both(names={"gpt-4.1": "meta/llama-4"})
        for stream in (False, True):
            self.second.reset()
            self.provider.enqueue(BUSY)
            status, body = self.call_api(gateway, {**PROMPT, "stream": stream})
            self.assertEqual(status, 200)
            self.assertEqual(self.second.request().json["model"], "meta/llama-4")
            self.assertIn(b'"model":"meta/llama-4"', body)
            self.assertNotIn(b"gpt-4.1", body)

    def test_discarded_responses_release_their_connections(self):
        gateway = self.both()
        page = shapes.buffered(b"x" * 1_000_000, 503, kind="text/html")
        self.provider.script_model("gpt-4.1", page)
        before = gateway.memory()
        for _ in range(size(10, 50)):
            self.assertEqual(self.call_api(gateway)[0], 200)
        eventually(lambda: len(self.provider.open) <= 2, "the connections are released")
        self.assertLess(gateway.memory() - before, 32 << 10, "KiB more than before")

    def test_upstream_that_may_have_generated_is_not_tried_again(self):
        first, second = self.entries()
        gateway = self.behind({**first, "keys": BOTH_KEYS}, second)
        self.provider.enqueue([RESET])
        self.second.enqueue(BUSY)
        self.assertEqual(self.call_api(gateway)[0], 200)
        self.assertEqual((len(self.provider.requests), len(self.second.requests)), (1, 2))
        eventually(lambda: gateway.metrics()["cortex_requests_in_flight"] == 0, "it is over")
        tokens = [value for name, value in gateway.metrics().items()
                  if name.startswith("processed_tokens_total") and '"input"' in name]
        self.assertEqual(tokens, [shapes.USAGE["prompt_tokens"]])


class Balancing(UpstreamsCase):
    variables = AGENTS

    def route(self, gateway, path, body, **headers):
        """Returns the provider and the key that got all model calls of a request."""
        self.provider.reset()
        self.second.reset()
        self.assertEqual(self.wire(gateway).post(path, body, **headers).response()[0], 200)
        [route] = {(request.value("host"), request.value("authorization"))
                   for request in self.provider.requests + self.second.requests}
        return route

    def test_replicas_keep_a_conversation_on_one_upstream_and_key(self):
        one, other = (self.behind(*self.entries(weight=1, keys=BOTH_KEYS)) for _ in range(2))
        routes = set()
        for number in range(24):
            first = [{"role": "user", "content": f"Topic {number}"}]
            later = [*first, {"role": "assistant", "content": "Yes."},
                     {"role": "user", "content": "Go on."}]
            route = self.route(one, CHAT, {**PROMPT, "messages": first})
            routes.add(route)
            for path, body, headers in (
                    (CHAT, {"messages": later}, {"Cortex_Mode": "true"}),
                    ("/v1/messages", {"messages": later, "max_tokens": 9}, {}),
                    ("/v1/responses", {"input": later}, {})):
                self.assertEqual(
                    self.route(other, path, {"model": "gpt-4.1", **body}, **headers), route, path)
        self.assertEqual(len(routes), 4)

    def test_cooldown(self):
        gateway = self.both()
        self.provider.enqueue(shapes.error(429, Retry_After="200"))
        for model in ("gpt-4.1", "gpt-4.1", "o3"):
            self.assertEqual(self.call_api(gateway, {**PROMPT, "model": model})[0], 200)
        self.assertEqual([one.json["model"] for one in self.provider.requests], ["gpt-4.1", "o3"])
        self.assertEqual(gateway.metrics()['cortex_provider_cooldowns_total{provider="first"}'], 1)
        # As the last resort, the first is tried in spite of its cooldown.
        self.second.enqueue(shapes.error(429, Retry_After="300"))
        self.assertEqual(self.call_api(gateway)[0], 200)
        self.assertEqual(len(self.provider.requests), 3)

    def test_flex_is_forwarded_unchanged_and_not_retried(self):
        self.provider.script_model("gpt-4.1", BUSY)
        body = shapes.dump({**PROMPT, "service_tier": "flex"})
        for _ in range(5):
            self.assertEqual(self.call_api(self.gateway, body)[0], 503)
        self.assertEqual([request.body for request in self.provider.requests], [body] * 5)

    def test_flex_fails_over_without_a_cooldown(self):
        gateway = self.both()
        for mode in ("false", "true"):
            self.provider.enqueue(BUSY_FOR_LONG)
            wire = self.wire(gateway).post(CHAT, {**PROMPT, "service_tier": "flex"}, Cortex_Mode=mode)
            self.assertEqual(wire.response()[0], 200)
        for provider in (self.provider, self.second):
            self.assertEqual([one.json["service_tier"] for one in provider.requests], ["flex"] * 2)
        self.assertEqual(gateway.metrics()['cortex_provider_cooldowns_total{provider="first"}'], 0)

    def test_a_forged_refusal_affects_only_its_user(self):
        gateway = self.behind(self.entries()[0], TRUST_USER_HEADER="true")
        field = "model chat completions"
        self.provider.enqueue(shapes.error(400, f"Unrecognized request argument supplied: {field}"))
        for user, body in (("eve", {**PROMPT, field: 1}), ("ada", PROMPT)):
            wire = self.wire(gateway).post(CHAT, body, X_Auth_Request_User=user)
            self.assertEqual(wire.response()[0], 200)
        self.assertEqual(self.provider.requests[-1].path, CHAT)

    def test_one_attempt_while_all_are_cooling_down(self):
        gateway = self.both()
        self.provider.script_model("gpt-4.1", shapes.error(429, Retry_After="100"))
        self.second.script_model("gpt-4.1", shapes.error(429, Retry_After="300"))
        for _ in range(3):
            wire = self.wire(gateway).post(CHAT, PROMPT)
            self.assert_error(wire, 429)
            self.assertEqual(wire.headers["retry-after"], "100")
        self.assertEqual((len(self.provider.requests), len(self.second.requests)), (3, 1))

    def test_failover_to_the_next_key(self):
        gateway = self.behind(self.entries(keys=BOTH_KEYS)[0])
        for status in (401, 429):
            self.provider.reset()
            self.provider.enqueue(shapes.error(status, Retry_After="300"))
            self.assertEqual(self.call_api(gateway)[0], 200)
            self.assertEqual(len({one.value("authorization") for one in self.provider.requests}), 2)
        working = self.provider.requests[1].value("authorization")
        self.assertEqual(self.route(gateway, CHAT, PROMPT)[1], working)

    def test_stored_state_is_found(self):
        first, second = self.entries()
        gateway = self.behind({**first, "weight": 0}, second)
        self.provider.enqueue(shapes.buffered({"id": "file-1"}))
        self.assertEqual(self.wire(gateway).post("/v1/files", {}).response()[0], 200)
        content = [{"type": "input_file", "file_id": "file-1"}]
        body = {"model": "gpt-4.1", "input": [{"role": "user", "content": content}]}
        self.assertEqual(self.wire(gateway).post("/v1/responses", body).response()[0], 200)
        self.assertEqual(self.second.requests, [])

        body = {"model": "gpt-4.1", "input": "Go on.", "previous_response_id": "resp_1"}
        unknown = shapes.error(400, "Previous response with id 'resp_1' not found.",
                               param="previous_response_id", code="previous_response_not_found")
        self.provider.enqueue(unknown, unknown)
        self.second.enqueue(shapes.response, BUSY_FOR_LONG, shapes.buffered({"id": "resp_1"}))
        for status in (200, 429):
            self.assertEqual(self.wire(gateway).post("/v1/responses", body).response()[0], status)
        for status in (200, 404):
            wire = self.wire(gateway).request("GET", "/v1/responses/resp_1")
            self.assertEqual(wire.response()[0], status)


class Reloading(UpstreamsCase):
    def reloaded(self, gateway, count):
        eventually(lambda: gateway.output.count("File reloaded") == count, "the file is reloaded")

    def test_stream_outlives_its_upstream(self):
        first, second = self.entries()
        gateway = self.behind(first)
        gate = self.gate()

        def paused(request):
            steps = shapes.chat()(request)
            return [*steps[:2], gate, *steps[2:]]

        self.provider.enqueue(paused)
        wire = self.wire(gateway).post(CHAT, STREAM)
        wire.head()
        self.publish(second)
        self.reloaded(gateway, 1)
        self.assertEqual(self.call_api(gateway)[0], 200)
        self.assertEqual(len(self.second.requests), 1)
        gate.open()
        self.assertEqual(text(wire.events()), shapes.TEXT)
        self.provider.wait_until_closed(self.provider.request())

    def test_unchanged_upstreams_keep_connections_and_cooldowns(self):
        first, second = self.entries()
        gateway = self.behind(first, second)
        self.provider.enqueue(BUSY_FOR_LONG)
        wire = self.wire(gateway)
        self.assertEqual(wire.post(CHAT, PROMPT).response()[0], 200)
        self.publish(first, {**second, "weight": 0})
        self.reloaded(gateway, 1)
        self.assertEqual(wire.post(CHAT, PROMPT).response()[0], 200)
        self.assertEqual(len(self.provider.requests), 1)
        self.assertEqual(self.second.request(0).connection, self.second.request(1).connection)

    def test_learned_repairs_are_kept_until_the_names_change(self):
        first, second = self.entries()
        gateway = self.behind(first)
        refusal = shapes.error(400, "Unrecognized request argument supplied: user")
        self.provider.script_model(
            "gpt-4.1", lambda request: refusal if "user" in request.json else shapes.chat()(request))

        def attempts():
            self.provider.requests.clear()
            self.assertEqual(self.call_api(gateway, {**PROMPT, "user": "ada"})[0], 200)
            return len(self.provider.requests)

        self.assertEqual(attempts(), 2)
        self.publish({**first, "key_env": "FIRST_KEY"}, second)
        self.reloaded(gateway, 1)
        self.assertEqual(attempts(), 1)
        self.publish({**first, "names": {"fast": "o3"}})
        self.reloaded(gateway, 2)
        self.assertEqual(attempts(), 2)

    def test_invalid_versions_change_nothing(self):
        first, second = self.entries()
        gateway = self.behind(first)
        key = self.mount / "key"
        not_pem = {"base_url": "https://localhost/v1", "ca_file": __file__}
        versions = ({"weight": "1"}, {"ca_file": "/no"}, not_pem, {"names": ["a"]},
                    {"key_file": str(self.mount / "utf-16")}, {"key_file": str(key)})
        (self.mount / "utf-16").write_text("sk-one", "utf-16")
        for count, more in enumerate(versions, 1):
            self.publish({**second, **more})
            eventually(lambda: gateway.output.count("File is invalid") == count, "it is logged")
            self.assertEqual(gateway.metrics()["cortex_upstreams_reload_failures_total"], count)
            self.assertEqual(self.call_api(gateway)[0], 200)
        self.assertEqual(self.second.requests, [])
        # The key file appears, and is then rotated.
        for count, secret in enumerate(("sk-one", "sk-two"), 1):
            (self.mount / "new").write_text(secret)
            (self.mount / "new").replace(key)
            self.reloaded(gateway, count)
            self.assertEqual(self.call_api(gateway)[0], 200)
            self.assertEqual(self.second.requests[-1].value("authorization"), f"Bearer {secret}")


class Models(UpstreamsCase):
    def clients(self, gateway):
        options = {"api_key": CLIENT_KEY, "max_retries": 0}
        return (self.enterContext(openai.OpenAI(base_url=gateway.url, **options)),
                self.enterContext(anthropic.Anthropic(base_url=gateway.url[:-3], **options)))

    @staticmethod
    def anthropic_models(request):
        """Anthropic's list, with one model on each page."""
        if not (request.value("x-api-key") and request.value("anthropic-version")):
            return shapes.error(401)
        if request.path != "/v1/models":
            return shapes.error(404)
        name = "claude-b" if "after_id=claude-a" in request.query else "claude-a"
        return shapes.buffered({"has_more": name == "claude-a", "last_id": name, "data": [
            {"type": "model", "id": name, "display_name": "Claude",
             "created_at": "2025-02-19T00:00:00Z"}]})

    def test_all_upstreams_by_the_clients_names(self):
        first, second = self.entries(key_env="FIRST_KEY")
        gateway = self.behind(
            {**first, "models": ["gpt-*", "fast"], "names": {"fast": "o3", "unserved": "o3"}},
            {**second, "models": ["claude-*", "smart"], "names": {"smart": "claude-b"}})
        self.second.script_model(None, self.anthropic_models)
        names = {"gpt-4.1", "fast", "claude-a", "claude-b", "smart"}
        chat, messages = self.clients(gateway)
        for client in (chat, messages):
            self.assertCountEqual([model.id for model in client.models.list()], names)
            self.assertEqual({client.models.retrieve(name).id for name in names}, names)
            with self.assertRaises((openai.NotFoundError, anthropic.NotFoundError)):
                client.models.retrieve("o3")
        model = chat.models.retrieve("smart")
        self.assertEqual((model.object, model.created), ("model", 1739923200))
        self.assertEqual(messages.models.retrieve("claude-a").display_name, "Claude")

    def test_failing_and_slow_upstreams_and_the_callers_rights(self):
        keys = self.gateway.directory / "keys.json"
        keys.write_text(json.dumps({"keys": [{
            "owner": "ada", "sha256": hashlib.sha256(CLIENT_KEY.encode()).hexdigest(),
            "models": ["gpt-*", "slow"]}]}))
        first, second = self.entries()
        gateway = self.behind(
            {"name": "unreachable", "base_url": f"http://127.0.0.1:{free_port()}/v1"},
            {**second, "models": ["slow"]}, first, API_KEYS_FILE=str(keys))
        self.second.enqueue([self.gate()])
        client = self.clients(gateway)[0]
        self.assertEqual([model.id for model in client.models.list()], ["slow", "gpt-4.1"])
        with self.assertRaises(openai.NotFoundError):
            client.models.retrieve("o3")
