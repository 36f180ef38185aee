"""Charges and limits from the real model catalog, compared with those of LiteLLM's own calculator."""

import copy
import io
import json
import os
import random
import re
import wave

import shapes
from costs import CATALOG, MESSAGES, CostCase, key
from hosted import MESSAGES as CLAUDE
from hosted import RESPONSES as OPENAI
from hosted import Reply
from scripted_server import ScriptedServer
from testbed import eventually

os.environ["LITELLM_LOCAL_MODEL_COST_MAP"] = "True"
TABLE = json.loads(CATALOG.read_bytes())
CHAT, RESPONSES, ANTHROPIC = "/v1/chat/completions", "/v1/responses", "/v1/messages"
NAMED = r"^(claude|gpt-4\.1|gpt-5\.5|gpt-image-1|whisper|text-embedding-3)|opus-5-5|gpt-6\.2-sol"


# The exceptions. Both concern long prompts in the priority tier, for which these models' entries lack prices.
EXCEPTIONS = {
    "LiteLLM uses the standard tier's long price, even if that is below the priority tier's short one":
        {"gpt-5.4", "gpt-5.4-2026-03-05", "gpt-5.5", "gpt-5.5-2026-04-23"},
    "LiteLLM charges less for a twelve-hour cache write than it does in the standard tier":
        {"gpt-6.2-astra-healthcare", "gpt-6.2-sol-healthcare"},
}


def is_long_priority_prompt(body):
    usage = body["usage"]
    return body.get("service_tier") == "priority" and usage.get("input_tokens", usage.get("prompt_tokens")) > 272_000


def chat_models(provider):
    return {name: entry for name, entry in TABLE.items() if entry.get("litellm_provider") == provider
            and entry.get("mode") in ("chat", "responses") and "input_cost_per_token" in entry}


def claude_usage(input_tokens=100_000, output_tokens=2000, **more):
    return {"input_tokens": input_tokens, "output_tokens": output_tokens, "cache_read_input_tokens": 0,
            "cache_creation_input_tokens": 0, **more}


def message(model, usage, **more):
    return {"id": "msg_1", "type": "message", "role": "assistant", "model": model, "stop_reason": "end_turn",
            "content": [{"type": "text", "text": "Hi."}], "usage": usage, **more}


def response(model, input_tokens=100_000, output_tokens=2000, details=None, reasoning=0, **more):
    usage = {"input_tokens": input_tokens, "output_tokens": output_tokens, "total_tokens": input_tokens + output_tokens,
             "input_tokens_details": details or {"cached_tokens": 0}, "output_tokens_details": {"reasoning_tokens": reasoning}}
    return {"id": "resp_1", "object": "response", "created_at": 1, "status": "completed", "model": model, "output": [],
            "usage": usage, **more}


def completion(body):
    """Converts the result of `response` to Chat Completions."""
    usage = body["usage"]
    choice = {"index": 0, "finish_reason": "stop", "message": {"role": "assistant", "content": "Hi."}}
    return shapes.completion(body, [choice], {
        "prompt_tokens": usage["input_tokens"], "completion_tokens": usage["output_tokens"],
        "total_tokens": usage["total_tokens"], "prompt_tokens_details": usage["input_tokens_details"],
        "completion_tokens_details": usage["output_tokens_details"]}) | {"service_tier": body.get("service_tier")}


def prompt_sizes(entry, generator):
    """A short prompt, a long one, and those on both sides of each threshold."""
    thresholds = [size for size in (100_000, 200_000, 272_000) if f"input_cost_per_token_above_{size // 1000}k_tokens" in entry]
    return [generator.randrange(1000, 90_000), generator.randrange(280_000, 900_000),
            *thresholds, *(size + 1 for size in thresholds)]


def openai_responses(name, entry, generator):
    tiers = [tier for tier in ("flex", "priority", "ultrafast") if f"input_cost_per_token_{tier}" in entry]
    for tier in "default", *tiers:
        for size in prompt_sizes(entry, generator):
            details = {"cached_tokens": generator.randrange(size // 2)}
            output = generator.randrange(100, 20_000)
            if "cache_creation_input_token_cost" in entry:
                details["cache_write_tokens"] = generator.randrange(size // 2)
            if "cache_creation_input_token_cost_above_12hr" in entry:
                long = generator.randrange(details["cache_write_tokens"] + 1)
                details["cache_write_tokens_details"] = {
                    "ttl_12h_tokens": long, "ttl_30m_tokens": details["cache_write_tokens"] - long}
            body = response(name, size, output, details, generator.randrange(output), service_tier=tier)
            if "input_cost_per_audio_token" in entry:
                details["audio_tokens"] = generator.randrange(size // 2)
                body["usage"]["output_tokens_details"] = {"audio_tokens": generator.randrange(output)}
            elif "-search-" not in name:
                yield RESPONSES, body
            if "cache_write_tokens_details" not in details:
                body = completion(body)
                if "-search-" in name:
                    citation = {"url": "https://example.com", "title": "", "start_index": 0, "end_index": 1}
                    body["choices"][0]["message"]["annotations"] = [{"type": "url_citation", "url_citation": citation}]
                yield CHAT, body


def claude_responses(name, entry, generator):
    factors = entry.get("provider_specific_entry", {})
    for speed in ("standard", "fast") if "fast" in factors else ("standard",):
        for region in ("global", "us") if "us" in factors else ("global",):
            for size in prompt_sizes(entry, generator):
                read, short, long = (generator.randrange(size // 3) for _ in range(3))
                yield ANTHROPIC, message(name, claude_usage(
                    size - read - short - long, generator.randrange(1, 20_000), cache_read_input_tokens=read,
                    cache_creation_input_tokens=short + long, service_tier="standard", speed=speed, inference_geo=region,
                    cache_creation={"ephemeral_5m_input_tokens": short, "ephemeral_1h_input_tokens": long},
                    server_tool_use={"web_search_requests": generator.randrange(3), "web_fetch_requests": 1}))


def litellm_cost(path, body):
    import litellm
    body, provider = copy.deepcopy(body), "openai"
    if path == RESPONSES:
        parsed = litellm.ResponsesAPIResponse(**body)
    elif path == CHAT:
        parsed = litellm.ModelResponse(**body)
    else:
        provider = "anthropic"
        parsed = litellm.ModelResponse(model=body["model"], usage=litellm.AnthropicConfig().calculate_usage(body["usage"], None))
    return litellm.completion_cost(parsed, model=body["model"], custom_llm_provider=provider,
                                   service_tier=body.get("service_tier"))


def request(path, model, **more):
    return {"model": model, **({"input": "Hi."} if path == RESPONSES else {"messages": MESSAGES, "max_tokens": 2000}), **more}


class CatalogCase(CostCase):
    def with_catalog(self, *options, catalog=None, **more):
        """By default, the catalog has only the models that tests name: an unoptimised build reads it slowly."""
        if not catalog:
            catalog = self.directory / "excerpt.json"
            catalog.write_text(json.dumps({name: entry for name, entry in TABLE.items() if re.search(NAMED, name)}))
        return super().with_catalog(*options, catalog=catalog, **more)

    def send(self, gateway, path, model, **more):
        return self.wire(gateway).post(path, request(path, model, **more))

    def charge(self, gateway, path, body, script=None, **more):
        """Returns what the gateway charges for a request that gets the response `body`."""
        self.provider.enqueue(script or shapes.buffered(body))
        before = self.spend(gateway)["cost"]
        status, text = self.send(gateway, path, more.pop("model", None) or body["model"], **more).response()
        self.assertEqual(status, 200, text)
        return round(self.spend(gateway)["cost"] - before, 8)


class EveryModel(CatalogCase):
    def compare(self, provider, generate):
        """Returns the models whose charges are above LiteLLM's for long prompts in the priority tier."""
        gateway = self.with_catalog("--upstream-apis", "chat,responses,messages", "--trust-user-header", catalog=CATALOG)
        wire, differences, exceptions = self.wire(gateway), [], set()
        for name, entry in chat_models(provider).items():
            # A user for each model keeps the reports short.
            user, spent = {"X_Auth_Request_User": name}, 0
            for path, body in generate(name, entry, random.Random(name)):
                self.provider.enqueue(shapes.buffered(body))
                self.assertEqual(wire.post(path, request(path, name), **user).response()[0], 200)
                before, spent = spent, json.loads(wire.request("GET", "/v1/spend", **user).response()[1])["cost"]
                ours, theirs = spent - before, litellm_cost(path, body)
                self.assertGreater(theirs, 0)
                if ours > theirs + 1e-7 and is_long_priority_prompt(body):
                    exceptions.add(name)
                elif abs(ours - theirs) > 1e-7:
                    differences.append(f"{name} {path} {body.get('service_tier')} {body['usage']}: {ours}, not {theirs}")
        print(f"Compared {len(self.provider.requests)} charges of {len(chat_models(provider))} models")
        self.assertFalse(differences, "\n".join(differences))
        self.assertNotIn("cortex_estimated_charges_total", gateway.metrics())
        return exceptions

    def test_openai(self):
        self.assertEqual(self.compare("openai", openai_responses), set().union(*EXCEPTIONS.values()))

    def test_tiered_and_scheduled_prices(self):
        import litellm
        models = {name: entry for name, entry in TABLE.items()
                  if entry.get("mode") == "chat" and {"tiered_pricing", "scheduled_pricing"} & set(entry)
                  and "off_peak_pricing" not in entry and entry["litellm_provider"] in ("dashscope", "databricks", "meta")}
        self.assertGreater(len(models), 20)
        catalog = self.directory / "excerpt.json"
        catalog.write_text(json.dumps(models))
        gateway = self.with_catalog("--budget", 100_000, catalog=catalog)
        for name, entry in models.items():
            starts = [int(tier["range"][0]) for tier in entry.get("tiered_pricing", ())][1:]
            for size in 1000, *starts, *(start + 1 for start in starts):
                body = completion(response(name, size, 2000, {"cached_tokens": size // 2}))
                theirs = litellm.completion_cost(litellm.ModelResponse(**body), model=name)
                with self.subTest(name, size=size):
                    self.assertAlmostEqual(self.charge(gateway, CHAT, body), theirs, 7)

    def test_no_model_of_the_catalog_is_free(self):
        models = {name: entry for name, entry in TABLE.items() if entry.get("mode") in ("chat", "completion", "responses")
                  and 0 in (entry.get("input_cost_per_token"), entry.get("output_cost_per_token"))}
        self.assertIn("azure/model-router", models)
        catalog = self.directory / "excerpt.json"
        catalog.write_text(json.dumps(models | {"priced": TABLE["gpt-5.5"]}))
        gateway = self.with_catalog("--budget", 1, catalog=catalog)
        for name, entry in models.items():
            with self.subTest(name):
                if "scheduled_pricing" in entry:  # A free period that has ended.
                    self.assertGreater(self.charge(gateway, CHAT, completion(response(name, 1000, 1000))), 0)
                else:
                    self.assert_error(self.send(gateway, CHAT, name), 403, code="model_not_priced")

    def test_anthropic(self):
        self.assertEqual(self.compare("anthropic", claude_responses), set())


class Charges(CatalogCase):
    def claude(self, *options):
        return self.with_catalog("--upstream-profile", "anthropic", "--budget", 1000, *options)

    def test_the_response_decides_the_tier(self):
        gateway = self.with_catalog("--budget", 1000)
        for asked, served, cost in ((None, "priority", 0.44), ("fast", "priority", 0.44), ("priority", "fast", 0.44),
                                    ("priority", "default", 0.22), ("priority", None, 0.44), ("auto", None, 0.22)):
            with self.subTest(asked=asked, served=served):
                body = response("gpt-6.2-sol", service_tier=served)
                self.assertEqual(self.charge(gateway, RESPONSES, body, service_tier=asked), cost)

    def test_a_discount_needs_the_providers_word(self):
        gateway = self.with_catalog()
        for served, cost in ("flex", 0.28), (None, 0.56):
            self.assertEqual(self.charge(gateway, RESPONSES, response("gpt-5.5", service_tier=served), service_tier="flex"), cost)

    def test_the_tier_counts_in_streams_translations_and_agents(self):
        body = response("gpt-6.2-sol", service_tier="priority")
        chunks = [shapes.chunk(body, {"content": "Hi."}, finish="stop"), shapes.usage_chunk(body, completion(body)["usage"])]
        scripts = {"responses": shapes.stream(shapes.event({"type": "response.completed", "response": body}), done=False),
                   "chat": shapes.stream(*(shapes.event(chunk | {"service_tier": "priority"}) for chunk in chunks))}
        for api, script in scripts.items():
            gateway = self.with_catalog("--upstream-apis", api)
            for path in CHAT, RESPONSES, ANTHROPIC:
                with self.subTest(api=api, path=path):
                    self.assertEqual(self.charge(gateway, path, body, script, stream=True), 0.44)
            self.provider.enqueue(script)
            self.wire(gateway).post(CHAT, {"model": "gpt-6.2-sol", "messages": MESSAGES}, Cortex_Mode="true").response()
            self.assertEqual(self.spend(gateway)["cost"], 1.76)

    def test_fast_mode_and_compaction_count_in_a_stream(self):
        iterations = [claude_usage(180_000, 3500, type="compaction"), claude_usage(23_000, type="message")]
        for start, end, cost in (({"speed": "fast"}, {}, 0.88), ({}, claude_usage(23_000, iterations=iterations), 0.922)):
            body = message("claude-opus-5-5", claude_usage(output_tokens=1, **start), content=[], stop_reason=None)
            events = [{"type": "message_start", "message": body},
                      {"type": "message_delta", "delta": {"stop_reason": "end_turn"}, "usage": {"output_tokens": 2000, **end}},
                      {"type": "message_stop"}]
            script = shapes.stream(*CLAUDE.encode(events), done=False)
            self.assertEqual(self.charge(self.claude(), ANTHROPIC, body, script, stream=True), cost)

    def test_each_iteration_has_its_own_model_and_prompt_size(self):
        own = claude_usage(60_000, 1000, type="message")
        advice = claude_usage(type="advisor_message", model="claude-opus-5-5")
        body = message("claude-haiku-5-5", claude_usage(120_000, iterations=[own, advice, own]))
        tools = [{"type": "advisor_20260301", "name": "advisor", "model": "claude-opus-5-5"}]
        # Haiku costs five times as much beyond 100,000 tokens, which neither of its calls reaches.
        self.assertEqual(self.charge(self.claude(), ANTHROPIC, body, tools=tools), 0.453)

    def test_a_fallback_has_the_price_of_the_model_that_served(self):
        attempt = claude_usage(type="fallback_message", model="claude-opus-5-5")
        body = message("claude-opus-5-5", claude_usage(iterations=[attempt]))
        gateway = self.claude()
        for fallbacks in "default", [{"model": "claude-opus-5-5"}]:
            self.assertEqual(self.charge(gateway, ANTHROPIC, body, model="claude-fable-5", fallbacks=fallbacks), 0.44)
        self.assertEqual(self.send(gateway, ANTHROPIC, "claude-fable-5", fallbacks=[{"model": "unknown"}]).response()[0], 403)

    def test_only_some_refusals_are_charged(self):
        gateway = self.claude()
        for category, output, cost in ("cyber", 0, 0), (None, 0, 0), ("bio", 0, 0.4), ("new", 0, 0.4), ("cyber", 2000, 0.44):
            body = message("claude-opus-5-5", claude_usage(output_tokens=output), stop_reason="refusal",
                           stop_details={"category": category})
            self.assertEqual(self.charge(gateway, ANTHROPIC, body), cost)

    def test_hosted_tools_are_charged(self):
        gateway = self.with_catalog()
        calls = [{"type": "web_search_call", "action": {"type": kind}} for kind in ("search", "open_page", "search")]
        self.assertEqual(self.charge(gateway, RESPONSES, response("gpt-6.2-sol", output=calls)), 0.24)
        image = {"input_tokens": 300, "input_tokens_details": {"image_tokens": 100}, "output_tokens": 1000, "total_tokens": 1300}
        body = response("gpt-6.2-sol", output=calls, tool_usage={"web_search": {"num_requests": 1}, "image_gen": image})
        self.assertEqual(self.charge(gateway, RESPONSES, body), 0.22 + 0.01 + 0.042)

    def test_embeddings_images_and_audio_have_prices(self):
        gateway = self.with_catalog("--budget", 1000)
        image = {"input_tokens": 200, "output_tokens": 1000, "total_tokens": 1200}
        for path, model, body, cost in (
                ("embeddings", "text-embedding-3-small", {"usage": {"prompt_tokens": 10**6, "total_tokens": 10**6}}, 0.02),
                ("images/generations", "gpt-image-1", {"usage": image}, 0.041),
                ("audio/transcriptions", "whisper-1", {"text": "Hi.", "usage": {"type": "duration", "seconds": 60}}, 0.006)):
            self.assertEqual(self.charge(gateway, f"/v1/{path}", body, model=model), cost)

    def test_a_dearer_variant_without_a_price_is_refused(self):
        gateway = self.with_catalog("--budget", 1000)
        for path, model, field, value in ((RESPONSES, "gpt-5.5-pro", "service_tier", "priority"),
                                          (CHAT, "gpt-4.1", "service_tier", "ultrafast"),
                                          (ANTHROPIC, "claude-haiku-4-5", "speed", "fast"),
                                          (ANTHROPIC, "claude-opus-5-5", "inference_geo", "eu")):
            status, body = self.send(gateway, path, model, **{field: value}).response()
            self.assertEqual(status, 403)
            self.assertIn(f"Omit {field}, or ask the operator", body.decode())
        repeated = b'{"model":"gpt-4.1","input":"Hi.","service_tier":"ultrafast","service_tier":"ultrafast"}'
        self.assert_error(self.wire(gateway).post(RESPONSES, repeated), 400)
        self.assertEqual(self.provider.requests, [])

    def test_a_variant_that_is_not_sent_needs_no_price(self):
        body = message("claude-opus-5-5", claude_usage())
        self.assertEqual(self.charge(self.claude(), RESPONSES, body, service_tier="priority"), 0.44)

    def test_a_new_minor_version_of_claude_inherits_its_price(self):
        import genai_prices
        self.assertNotIn("claude-opus-5-6", TABLE)
        listed = genai_prices.calc_price(genai_prices.Usage(input_tokens=100_000, output_tokens=2000), "claude-opus-5-6")
        gateway = self.claude()
        self.assertEqual(self.charge(gateway, ANTHROPIC, message("claude-opus-5-6", claude_usage())), float(listed.total_price))
        self.assertEqual(gateway.metrics()["cortex_estimated_charges_total"], 1)
        for model in "claude-opus-6", "claude-opus-6-1", "claude-new-5-6", "gpt-5-6":
            self.assertEqual(self.send(gateway, ANTHROPIC, model).response()[0], 403)

    def test_no_minor_version_of_claude_has_cost_more_than_the_one_before(self):
        latest = {}
        for name, entry in sorted(chat_models("anthropic").items()):
            major, price = tuple(name.split("-")[:3]), entry["input_cost_per_token"]
            self.assertLessEqual(price, latest.get(major, price), name)
            latest[major] = price

    def test_the_operators_prices_lie_on_top(self):
        prices = self.write("prices", [
            {"model": "gpt-6.2-sol", "input": 1}, {"model": "gpt-4.1", "input": 0, "output": 0},
            {"model": "gpt-5.5-pro", "service_tiers": {"fast": {"input": 60, "output": 360}}},
            {"model": "own", "input": 1, "output": 0, "long_prompts": {"1000": {"input": 2, "output": 0}}}])
        gateway = self.with_catalog("--prices", prices, "--budget", 1000)
        for body, cost in ((response("gpt-6.2-sol", details={"cached_tokens": 50_000}), 0.075),
                           (response("gpt-4.1", details={"cached_tokens": 50_000}, service_tier="priority"), 0),
                           (response("own"), 0.2), (response("gpt-5.5"), 0.56)):
            self.assertEqual(self.charge(gateway, RESPONSES, body), cost)
        priority = response("gpt-5.5-pro", service_tier="priority")
        self.assertEqual(self.charge(gateway, RESPONSES, priority, service_tier="fast"), 6.72)

    def test_each_upstream_has_the_prices_of_its_provider(self):
        base = self.provider.url.removesuffix("/v1")
        vertex = base + "/v1/projects/p/locations/%s/publishers/anthropic"
        for upstream, cost in (
                ({"cloud": "aws", "base_url": f"{base}/anthropic/v1", "names": {"m": "anthropic.claude-opus-5-5"}}, 0.484),
                ({"cloud": "google", "base_url": vertex % "global", "names": {"m": "claude-opus-5-5"}}, 0.44),
                ({"cloud": "google", "base_url": vertex % "us-east5", "names": {"m": "claude-opus-5-5"}}, 0.484),
                ({"catalog_provider": "azure/eu", "base_url": base, "apis": ["messages"], "names": {"m": "gpt-6.2-sol"}},
                 round(10**5 * TABLE["azure/eu/gpt-6.2-sol"]["input_cost_per_token"]
                       + 2000 * TABLE["azure/eu/gpt-6.2-sol"]["output_cost_per_token"], 8))):
            upstreams = self.write("upstreams", [{"name": "cloud", "key_env": "OPENAI_API_KEY", **upstream}])
            gateway = self.with_catalog("--upstreams", upstreams)
            self.assertEqual(self.charge(gateway, ANTHROPIC, message("m", claude_usage())), cost)

    def test_a_local_model_never_gets_the_price_of_its_namesake(self):
        gateway = self.with_catalog("--upstream-profile", "llama.cpp", "--budget", 1)
        self.assert_error(self.send(gateway, CHAT, "gpt-4.1"), 403, code="model_not_priced")

    def test_eight_requests_of_a_coding_client_fit_five_dollars(self):
        prompt = "Be helpful. " * 10_000
        # Codex sets no limit, so Claude's own applies.
        for path, fields in (ANTHROPIC, {"max_tokens": 128_000, "system": prompt}), (RESPONSES, {"instructions": prompt}):
            gateway, gate = self.claude("--budget", 5, "--budget-period", "day"), self.gate()
            self.provider.reset()
            self.provider.script_model("claude-opus-5-5", [gate, *shapes.buffered(message("m", claude_usage(2000, 150)))])
            wires = [self.send(gateway, path, "claude-opus-5-5", **fields) for _ in range(8)]
            self.provider.request(7)
            self.assertEqual(self.send(gateway, path, "claude-opus-5-5", **fields).response()[0], 429)
            gate.open()
            self.assertEqual([wire.response()[0] for wire in wires], [200] * 8)

    def test_a_team_is_served_while_it_has_money(self):
        body = request(ANTHROPIC, "claude-opus-5-5", max_tokens=128_000, system="word" * 100_000)
        for left, people in (20, 20), (200, 60):
            keys = self.directory / "team.json"
            keys.write_text(json.dumps({"teams": {"t": {"budget": 200}},
                                        "keys": [key(f"p{number}", team="t") for number in range(people)]}))
            gateway, gate = self.with_catalog("--upstream-profile", "anthropic", "--api-keys-file", keys), self.gate()
            self.provider.reset()
            self.provider.enqueue(shapes.buffered(message("m", claude_usage(0, (200 - left) * 50_000))))
            self.wire(gateway).post(ANTHROPIC, request(ANTHROPIC, "claude-opus-5-5"), X_Api_Key="p0").response()
            self.assertEqual(self.spend(gateway, "p0")["team_budget"]["remaining"], left)
            self.provider.script_model("claude-opus-5-5", [gate, *shapes.buffered(message("m", claude_usage(2000, 150)))])
            wires = [self.wire(gateway).post(ANTHROPIC, body, X_Api_Key=f"p{number}") for number in range(people)]
            self.provider.request(people)
            gate.open()
            self.assertEqual([wire.response()[0] for wire in wires], [200] * people)

    def test_invented_people_share_a_limit(self):
        keys = self.write("keys", [key("chat", budget=20, user_header="X-Person")])
        gateway, gate = self.with_catalog("--upstream-profile", "anthropic", "--api-keys-file", keys), self.gate()
        self.provider.script_model("claude-opus-5-5", [gate])
        body = request(ANTHROPIC, "claude-opus-5-5", max_tokens=128_000)
        for number in range(64):
            self.wire(gateway).post(ANTHROPIC, body, X_Api_Key="chat", X_Person=number)
        self.provider.request(63)
        self.assertEqual(self.wire(gateway).post(ANTHROPIC, body, X_Api_Key="chat", X_Person="more").response()[0], 429)

    def test_the_holds_of_a_dead_replica_end_and_those_of_a_live_one_stay(self):
        redis, gate = self.redis(), self.gate()
        dead, live = (self.with_catalog("--upstream-profile", "anthropic", "--budget", 5, "--trust-user-header", redis=redis)
                      for _ in range(2))

        def post(gateway, user, **more):
            body = request(ANTHROPIC, "claude-opus-5-5", max_tokens=128_000, **more)
            return self.wire(gateway).post(ANTHROPIC, body, X_Auth_Request_User=user)

        self.provider.enqueue(*[shapes.stream(b": begun\n\n", gate)] * 16)
        self.provider.script_model("claude-opus-5-5", shapes.buffered(message("m", claude_usage(1, 1))))
        for index, (gateway, user) in enumerate([(live, "bob")] * 8 + [(dead, "ada")] * 8):
            post(gateway, user, stream=True)
            self.provider.request(index)
        dead.process.kill()
        self.assertEqual(post(live, "ada").response()[0], 429)

        def is_served():
            with post(live, "ada") as wire:
                return wire.response()[0] == 200

        eventually(is_served, "the dead replica's holds have ended", timeout=60)
        self.assertEqual(post(live, "bob").response()[0], 429)

    def test_a_wav_file_is_charged_by_its_length(self):
        gateway, audio = self.with_catalog(), io.BytesIO()
        with wave.open(audio, "wb") as file:
            file.setparams((2, 2, 44_100, 0, "NONE", ""))
            file.writeframes(bytes(120 * 44_100 * 4))
        self.provider.enqueue(shapes.buffered(b"Hello.", kind="text/plain"))
        self.openai(gateway).audio.transcriptions.create(model="whisper-1", file=("a.wav", audio), response_format="text")
        self.assertAlmostEqual(self.spend(gateway)["cost"], 0.012, 4)

    def test_a_web_search_goes_to_openais_responses(self):
        gateway = self.with_catalog("--upstream-profile", "openai")
        self.provider.enqueue(shapes.buffered(OPENAI.write({"model": "m"}, Reply([("text", "Found.")]))[0]))
        tools = [{"type": "web_search_20250305", "name": "web_search", "max_uses": 8}]
        self.assertEqual(self.send(gateway, ANTHROPIC, "gpt-6.2-sol", tools=tools).response()[0], 200)
        self.assertEqual((self.provider.request().path, self.provider.request().json["tools"]),
                         (RESPONSES, [{"type": "web_search"}]))

    def test_a_stream_that_breaks_off_is_charged_for_its_advisor_and_searches(self):
        body = message("claude-haiku-5-5", claude_usage(output_tokens=0), content=[], stop_reason=None)
        blocks = [{"type": "advisor_tool_result", "content": "x" * 39_957}, {"type": "web_search_tool_result"}]
        events = [{"type": "message_start", "message": body},
                  *({"type": "content_block_start", "index": 0, "content_block": block} for block in blocks)]
        tools = [{"type": "advisor_20260301", "name": "advisor", "model": "claude-opus-5-5"}]
        stream = shapes.stream(*CLAUDE.encode(events), done=False)
        cost = self.charge(self.claude(), ANTHROPIC, body, stream, stream=True, tools=tools)
        # Both models read the prompt, and the advice has 10,000 tokens.
        self.assertEqual(cost, 0.62)

    def test_a_free_model_opens_no_other_to_a_spent_budget(self):
        gateway = self.claude("--budget", 0.1, "--prices", self.write("prices", [{"model": "free", "input": 0, "output": 0}]))
        self.charge(gateway, ANTHROPIC, message("claude-opus-5-5", claude_usage()))
        self.assertEqual(self.charge(gateway, ANTHROPIC, message("free", claude_usage())), 0)
        for more in {"fallbacks": "default"}, {"tools": [{"type": "advisor_20260301", "model": "claude-opus-5-5"}]}:
            self.assertEqual(self.send(gateway, ANTHROPIC, "free", **more).response()[0], 402)


class Limits(CatalogCase):
    def limit_sent(self, gateway, model):
        self.provider.enqueue(shapes.buffered(message(model, claude_usage())))
        self.assertEqual(self.send(gateway, RESPONSES, model).response()[0], 200)
        return self.provider.requests[-1].json["max_tokens"]

    def test_claude_may_generate_as_much_as_it_can(self):
        gateway = self.with_catalog("--upstream-profile", "anthropic")
        self.assertEqual(self.limit_sent(gateway, "claude-opus-5-5"), 128_000)
        self.assertEqual(self.limit_sent(gateway, "claude-haiku-4-5"), 64_000)
        self.assertEqual(self.provider.lookups, [])
        self.provider.listed = [{"id": "claude-opus-5-6", "max_tokens": 96_000}, {"id": "small", "max_model_len": 8000}]
        self.assertEqual(self.limit_sent(gateway, "claude-opus-5-6"), 96_000)
        self.assertEqual(self.limit_sent(gateway, "small"), 2000)
        self.assertEqual(self.limit_sent(gateway, "unknown"), 32_000)
        self.assertEqual(len(self.provider.lookups), 1)

    def test_the_upstreams_file_overrides_all_other_limits(self):
        upstreams = self.write("upstreams", [{"name": "a", "base_url": self.provider.url, "key_env": "OPENAI_API_KEY",
                                              "profile": "anthropic", "max_output_tokens": 9000}])
        self.assertEqual(self.limit_sent(self.with_catalog("--upstreams", upstreams), "claude-opus-5-5"), 9000)

    def test_both_lists_of_models_have_the_limits(self):
        gateway = self.with_catalog()
        listed = [{"id": "gpt-6.2-sol"}, {"id": "local", "meta": {"n_ctx": 4096}}, {"id": "unknown"}]
        for headers, name in ({}, "max_output_tokens"), ({"anthropic_version": "2023-06-01"}, "max_tokens"):
            self.provider.enqueue(shapes.buffered({"data": listed}), shapes.buffered(listed[0]))
            models = json.loads(self.wire(gateway).request("GET", "/v1/models", **headers).response()[1])["data"]
            models = [model for model in models if not model["id"].startswith("agent/")]
            self.assertEqual([(model.get("max_input_tokens"), model.get(name)) for model in models],
                             [(922_000, 128_000), (4096, None), (None, None)])
            self.assertEqual(json.loads(self.wire(gateway).request("GET", "/v1/models/gpt-6.2-sol", **headers).response()[1]),
                             models[0])

    def test_an_agent_summarizes_for_the_context_of_its_model(self):
        gateway = self.with_catalog()
        self.provider.listed = [{"id": "model.gguf", "meta": {"n_ctx": 4096}}]
        for model, words, is_summarized in ("gpt-6.2-sol", 20_000, False), ("local", 1000, True):
            self.provider.requests.clear()
            history = [{"role": role, "content": "word " * words} for role in ("user", "assistant") * 3] + MESSAGES
            wire = self.wire(gateway).post(CHAT, {"model": model, "messages": history}, Cortex_Mode="true")
            self.assertEqual(wire.response()[0], 200)
            self.assertEqual(any(b"Sum up this part" in request.body for request in self.provider.requests), is_summarized)


class Refresh(CatalogCase):
    OUTDATED = 'cortex_prices_outdated{source="%s"}'

    def publish(self, text):
        (self.directory / "new").write_text(text)
        return (self.directory / "new").replace(self.directory / "catalog.json")

    def test_the_last_good_copy_outlasts_invalid_ones(self):
        good = json.dumps({"m": TABLE["gpt-6.2-sol"]})
        gateway = self.with_catalog("--budget", 1000, catalog=self.publish(good))
        for bad in good[:-1], "<html>", "{}", '{"error": "not found"}', "":
            for text, outdated in (bad, 1), (good, 0):
                self.publish(text)
                eventually(lambda: gateway.metrics()[self.OUTDATED % "catalog"] == outdated, "the metric follows the file")
                self.assertEqual("are not in use" in gateway.monitor_page("/").text, bool(outdated))
                self.assertEqual(self.charge(gateway, RESPONSES, response("m")), 0.22)
        self.publish(json.dumps({"m": TABLE["gpt-5.5"]}))
        eventually(lambda: self.charge(gateway, RESPONSES, response("m")) == 0.56, "the new price applies")

    def test_an_invalid_prices_file_shows_in_the_metric(self):
        gateway = self.with_catalog("--prices", self.write("prices", []))
        (self.directory / "prices.json").write_text('{"currency": "EUR", "prices": []}')
        eventually(lambda: "must be USD" in gateway.monitor_page("/").text, "the page has the reason")
        self.assertEqual(gateway.metrics()[self.OUTDATED % "file"], 1)

    def test_a_replica_is_not_ready_until_it_has_downloaded_the_catalog(self):
        pages = [(500, {}, "")]
        server = self.enterContext(ScriptedServer(lambda _: pages[-1]))
        gateway = self.with_catalog("--budget", 1000, catalog=f"{server.url}/prices.json", ready=False)
        eventually(lambda: "status 500" in gateway.monitor_page("/readyz").text, "readiness names the reason")
        self.assert_error(self.send(gateway, RESPONSES, "gpt-6.2-sol"), 503)
        pages.append((200, {}, CATALOG.read_bytes()))
        gateway.wait_until_ready()
        self.assertEqual(self.charge(gateway, RESPONSES, response("gpt-6.2-sol", 300_000)), 1.23)
