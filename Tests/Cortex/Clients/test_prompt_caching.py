"""Prompt caching for clients of OpenAI's APIs, on a strict provider of Anthropic's API."""

import itertools
import json
import pathlib
import tempfile

import openai

import shapes
from hosted import MESSAGES, Reply
from servers import AGENTS, CLIENT_KEY, Case
from testbed import TIMEOUT

SHORT, LONG = {"type": "ephemeral"}, {"type": "ephemeral", "ttl": "1h"}
PROMPT = [{"role": "system", "content": "Be brief."}, {"role": "user", "content": "Hello."}]
REPLY = Reply([("text", "Hi.")])
# The model calls for each value of Cortex-Mode. The agent keeps the system message from its first.
CALLS = {"false": 1, "true": 2}


class PromptCaching(Case):
    variables = {"UPSTREAM_PROFILE": "anthropic", **AGENTS}

    def setUp(self):
        super().setUp()
        self.provider.script_model("claude", MESSAGES.script(REPLY))
        self.sdk = self.enterContext(openai.OpenAI(
            base_url=self.gateway.url, api_key=CLIENT_KEY, max_retries=0, timeout=TIMEOUT))

    def markers(self):
        """Returns the markers at the end of the last request's system prompt and of its messages."""
        sent = self.provider.requests[-1].json
        return [blocks[-1].get("cache_control") for blocks in (sent["system"], sent["messages"][-1]["content"])]

    def chat(self, stream, **more):
        if not stream:
            return self.sdk.chat.completions.create(model="claude", messages=PROMPT, **more).usage.prompt_tokens_details
        *_, last = self.sdk.chat.completions.create(
            model="claude", messages=PROMPT, stream=True, stream_options={"include_usage": True}, **more)
        return last.usage.prompt_tokens_details

    def responses(self, stream, **more):
        result = self.sdk.responses.create(model="claude", input=PROMPT, stream=stream, **more)
        return (list(result)[-1].response if stream else result).usage.input_tokens_details

    def test_caching_is_requested_and_reported(self):
        for send, stream, agent in itertools.product((self.chat, self.responses), (False, True), ("false", "true")):
            with self.subTest(api=send.__name__, stream=stream, agent=agent):
                details = send(stream, extra_headers={"Cortex-Mode": agent})
                self.assertEqual(self.markers(), [SHORT, SHORT])
                self.assertEqual((details.cached_tokens, details.cache_write_tokens), (60 * CALLS[agent], 10 * CALLS[agent]))

    def test_a_marker_of_the_client_is_forwarded(self):
        system = {"role": "system", "content": [{"type": "text", "text": "Be brief.", "cache_control": LONG}]}
        response = self.sdk.chat.completions.with_raw_response.create(model="claude", messages=[system, PROMPT[1]])
        self.assertEqual(self.markers(), [LONG, None])
        self.assertNotIn("cortex-ignored-fields", response.headers)

    def test_markers_that_the_provider_refuses_are_dropped_and_named(self):
        refusal = MESSAGES.error(400, "system.0.cache_control: Extra inputs are not permitted")
        self.provider.script_model("other", lambda request: (
            refusal if b"cache_control" in request.body else MESSAGES.script(REPLY)(request)))
        response = self.sdk.chat.completions.with_raw_response.create(model="other", messages=PROMPT)
        self.assertEqual(response.headers["cortex-ignored-fields"], "cache_control")

    def test_reads_and_writes_have_their_own_prices(self):
        def script(request):
            body, events = MESSAGES.write(request.json, REPLY)
            for usage in body["usage"], events[0]["message"]["usage"]:
                usage["cache_creation"] = {"ephemeral_5m_input_tokens": 6, "ephemeral_1h_input_tokens": 4}
            if request.json.get("stream"):
                return shapes.stream(*MESSAGES.encode(events), done=False)
            return shapes.buffered(body)

        self.provider.script_model("claude", script)
        prices = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / "prices.json"
        prices.write_text(json.dumps({"prices": [{
            "model": "claude", "input": 1000, "output": 0, "cached_input": 100, "cache_write": 1250,
            "cache_write_1h": 2000}]}))
        gateway = self.start("--prices", prices)
        self.sdk = self.sdk.with_options(base_url=gateway.url)
        cost = (30 * 1000 + 60 * 100 + 6 * 1250 + 4 * 2000) / 1e6
        routes = itertools.product((self.chat, self.responses), (False, True), ("false", "true"))
        count = 0
        for send, stream, agent in routes:
            count += CALLS[agent]
            send(stream, extra_headers={"Cortex-Mode": agent})
            self.assertAlmostEqual(self.sdk.get("/spend", cast_to=object)["cost"], count * cost)
