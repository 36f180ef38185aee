"""Upstreams that must not serve a request: those without its model, without a price, or with another model."""

import itertools
import json

import hosted
import shapes
from costs import MESSAGES, PRICE, CostCase
from test_errors import CHAT, PROMPT
from upstreams import UpstreamsCase

SKIPS = 'cortex_provider_skips_total{provider="%s",reason="%s"}'
MISSING = {
    "OpenAI": shapes.error(404, "The model `gpt-4.1` does not exist or you do not have access to it.", code="model_not_found"),
    "Azure": shapes.error(404, "The API deployment for this resource does not exist.", code="DeploymentNotFound"),
    "Anthropic": shapes.buffered({"type": "error", "error": {"type": "not_found_error", "message": "model: gpt-4.1"}}, 404),
    "Ollama": shapes.error(404, "model 'gpt-4.1' not found"),
    "Gemini": shapes.error(404, "models/gpt-4.1 is not found for API version v1main."),
    "a retired model": shapes.error(410, "The model has been retired."),
    "DeepSeek": shapes.error(400, "Model Not Exist"),
    "OpenRouter": shapes.error(400, "gpt-4.1 is not a valid model ID"),
}


class Skips(UpstreamsCase, CostCase):
    def with_prices(self, prices, *options, first=None, second=None):
        entries = [entry | (more or {}) for entry, more in zip(self.entries(), (first, second), strict=True)]
        return self.priced("--upstreams", self.write("upstreams", entries), *options, prices=prices)

    def post(self, gateway, body=PROMPT, path=CHAT):
        wire = self.wire(gateway).post(path, body, X_Api_Key="ada")
        status, text = wire.response()
        return status, wire.headers.get("cortex-upstream"), text

    def test_an_upstream_without_the_model_is_skipped(self):
        gateway = self.both()
        for count, ((name, script), stream) in enumerate(itertools.product(MISSING.items(), (False, True)), 1):
            with self.subTest(name, stream=stream):
                self.provider.script_model(f"m{count}", script)
                self.assertEqual(self.post(gateway, {**PROMPT, "model": f"m{count}", "stream": stream})[:2], (200, "second"))
                self.assertEqual(gateway.metrics()[SKIPS % ("first", "missing_model")], count)

    def test_it_is_then_tried_last_for_that_model_and_is_not_failing(self):
        gateway = self.both()
        self.provider.script_model("a", MISSING["OpenAI"])
        self.assertEqual([self.post(gateway, {**PROMPT, "model": model})[1] for model in "aaaba"],
                         ["second"] * 3 + ["first", "second"])
        self.assertEqual(gateway.metrics()[SKIPS % ("first", "missing_model")], 3)
        self.assertEqual(gateway.metrics()["cortex_failing_providers"], 0)

    def test_that_holds_for_embeddings_too(self):
        gateway = self.both()
        self.provider.enqueue(MISSING["DeepSeek"])
        self.assertEqual(self.post(gateway, {"model": "e", "input": "Hi."}, "/v1/embeddings")[:2], (200, "second"))

    def test_the_client_learns_what_matters_most_if_nobody_serves(self):
        gateway = self.both()
        for script, status in (MISSING["Azure"], 404), (shapes.error(429, Retry_After="30"), 429):
            self.provider.enqueue(MISSING["OpenAI"])
            self.second.enqueue(script)
            self.assertEqual(self.post(gateway, {**PROMPT, "model": f"m{status}"})[0], status)

    def test_a_response_names_the_model_that_gave_it(self):
        for upstream in hosted.APIS:
            gateway = self.both(names={"gpt-4.1": "llama3.2"}, apis=[upstream.name])
            self.provider.script_model("gpt-4.1", shapes.error(429))
            for client, stream in itertools.product(hosted.APIS, (False, True)):
                with self.subTest(upstream=upstream.name, client=client.name, stream=stream):
                    body, events = upstream.write({"model": "llama3.2"}, hosted.Reply([("text", "Hi.")]))
                    self.second.enqueue(shapes.stream(*upstream.encode(events), done=False) if stream else shapes.buffered(body))
                    fields = {"input": "Hi."} if client is hosted.RESPONSES else {"messages": MESSAGES, "max_tokens": 99}
                    status, name, text = self.post(gateway, {"model": "gpt-4.1", "stream": stream, **fields}, client.path)
                    self.assertEqual((status, name), (200, "second"))
                    self.assertIn(b'"model":"llama3.2"', text)
                    self.assertNotIn(b"gpt-4.1", text)

    def test_an_upstream_without_a_price_is_skipped_for_a_budget(self):
        tier = {"service_tiers": {"priority": {"input": 1, "output": 1}}}
        for prices, fields in (([{**PRICE, "upstream": "second"}], {}),
                               ([PRICE, {**PRICE, "upstream": "second", **tier}], {"service_tier": "priority"})):
            gateway = self.with_prices(prices, "--budget", 100)
            self.assertEqual(self.post(gateway, PROMPT | fields)[:2], (200, "second"))
            self.assertEqual(gateway.metrics()[SKIPS % ("first", "unpriced")], 1)
            self.assertEqual(self.post(gateway, PROMPT | fields | {"model": "agent/gpt-4.1"})[0], 200)
            self.second.enqueue(shapes.error(429))
            self.assertEqual(self.post(gateway, PROMPT | fields)[0], 429)
            self.assertEqual(self.post(gateway, {**PROMPT, "model": "other"})[0], 403)
            self.assertEqual(self.provider.requests, [])
        self.assertEqual(self.post(self.with_prices([{**PRICE, "upstream": "second"}]))[:2], (200, "first"))

    def test_an_embedding_never_comes_from_another_model(self):
        body, prices = {"model": "e", "input": "Hi."}, [{**PRICE, "model": "*"}]
        self.provider.script_model("e", shapes.error(429))
        for second, status in (({"names": {"e": "nomic"}}, 429), ({}, 200), ({"names": {"e": "openai/e"}}, 200),
                               ({"names": {"e": "deployment"}, "type": "azure"}, 200)):
            with self.subTest(**second):
                self.second.reset()
                self.second.enqueue(shapes.buffered({"data": [{"embedding": [1]}]}))
                self.assertEqual(self.post(self.with_prices(prices, second=second), body, "/v1/embeddings")[0], status)
        gateway = self.with_prices([{**prices[0], "upstream": "second"}], "--budget", 9, second={"names": {"e": "nomic"}})
        self.assertEqual(json.loads(self.post(gateway, body, "/v1/embeddings")[2])["error"]["code"], "model_not_priced")
