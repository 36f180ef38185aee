"""What a stream costs that ends at any point, from either side, in any combination of APIs."""

import itertools
import json

import hosted
import shapes
from costs import MESSAGES, CostCase
from steps import CLOSE
from testbed import eventually

PRICES = [{"model": "*", "input": 2, "cached_input": 0.1, "output": 10}]
REPLY = hosted.Reply([("text", "Q" * 18)])
# The cost of `hosted.USAGE`.
REPORTED = (40 * 2 + 60 * 0.1 + 30 * 10) / 1e6


def request(client, model, messages=MESSAGES, **more):
    fields = {"input": messages} if client is hosted.RESPONSES else {"messages": messages, "max_tokens": 100_000}
    return {"model": model, "stream": True, **fields, **more}


def events_of(upstream):
    params = {"model": "m", "stream": True, "stream_options": {"include_usage": True}}
    return upstream.encode(upstream.write(params, REPLY)[1])


def expectation(events):
    """Returns how a stream is charged of which the provider has sent these events."""
    text = b"".join(events)
    if b'"output_tokens":30' in text or b'"completion_tokens":30' in text:
        return "reported"
    return "estimate" if b"QQQ" in text else "free"


class StreamCase(CostCase):
    def serve(self, upstream):
        # The first keep-alive tells a client that the gateway has begun to relay.
        return self.priced("--upstream-apis", upstream.name, "--budget", 1000, prices=PRICES, SSE_KEEP_ALIVE_INTERVAL="50ms")

    def post(self, gateway, client, body):
        return self.wire(gateway).post(client.path, body, X_Api_Key="ada")

    def charges(self, gateway, count):
        """Returns the log line and the line of the report for each model, once `count` requests have ended."""
        def logged():
            return [line for line in gateway.log("request") if "model" in line]

        def reported():
            rows = {row["model"]: row for row in self.spend(gateway)["models"]}
            return [rows] if all(line["model"] in rows for line in logged() if "cost" in line) else None

        eventually(lambda: len(logged()) == count, "all requests have ended")
        [rows] = eventually(reported, "the charges are recorded")
        return {line["model"]: (line, rows.get(line["model"])) for line in logged()}


class EveryEnd(StreamCase):
    def check(self, upstream):
        gateway, events, expected, staying = self.serve(upstream), events_of(upstream), {}, []
        failures = {f"error-{number}": [event] for number, event in enumerate(upstream.failures("Overloaded"))}
        failures |= {"close": [CLOSE], "end": [], "garbage": [b"data: <html>\n\n"]}
        for client, point in itertools.product(hosted.APIS, range(len(events) + 1)):
            sent, rest = [b": begun\n\n", *events[:point]], events[point:]
            for cause, steps in failures.items():
                model = f"{client.name}-{point}-{cause}"
                self.provider.script_model(model, shapes.stream(*sent, *steps, done=False))
                staying.append(self.post(gateway, client, request(client, model)))
                expected[model] = expectation(sent)
            for finishes in True, False:
                model, gate = f"{client.name}-{point}-left-{finishes}", self.gate()
                self.provider.script_model(model, shapes.stream(*sent, gate, *rest, done=False))
                with self.post(gateway, client, request(client, model)) as wire:
                    wire.head()
                if finishes:
                    gate.open()
                expected[model] = "reported" if finishes or expectation(sent) == "reported" else "estimate"
        for wire in staying:
            wire.response()

        charges = self.charges(gateway, len(expected))
        for model, (line, row) in charges.items():
            with self.subTest(model=model, expected=expected[model]):
                if expected[model] == "free":
                    self.assertEqual((line.get("cost"), row), (None, None))
                    continue
                is_estimate = expected[model] == "estimate"
                self.assertEqual((row["requests"], row["cost"]), (1, float(line["cost"])))
                self.assertEqual(("estimated" in line, "estimated_requests" in row), (is_estimate, is_estimate))
                self.assertTrue(0 < row["cost"] < REPORTED if is_estimate else abs(row["cost"] - REPORTED) < 1e-9, row)
        spend = self.spend(gateway)
        self.assertEqual(spend["budget"]["spent"], spend["cost"])
        self.assertEqual(gateway.metrics()["cortex_estimated_charges_total"], list(expected.values()).count("estimate"))
        self.assertEqual(len(self.provider.requests), len(expected))

    def test_from_chat_completions(self):
        self.check(hosted.CHAT)

    def test_from_responses(self):
        self.check(hosted.RESPONSES)

    def test_from_messages(self):
        self.check(hosted.MESSAGES)

    def test_an_error_alone_is_free_for_an_agent_and_for_other_paths(self):
        gateway = self.serve(hosted.CHAT)
        for path, model in ("/v1/chat/completions", "agent/m"), ("/v1/completions", "n"):
            self.provider.enqueue(shapes.stream(*hosted.CHAT.failures("Overloaded")))
            self.wire(gateway).post(path, request(hosted.CHAT, model), X_Api_Key="ada").response()
        self.assertEqual([row for _, row in self.charges(gateway, 2).values()], [None, None])

    def test_a_response_that_begins_after_the_client_has_left_decides(self):
        gateway = self.serve(hosted.CHAT)
        whole = shapes.buffered(hosted.CHAT.write({"model": "m"}, REPLY)[0])
        scripts = {"whole": whole, "failed": shapes.error(500), "busy": shapes.error(503), "empty": shapes.buffered({})}
        for model, script in scripts.items():
            gate = self.gate()
            self.provider.script_model(model, [gate, *script])
            with self.post(gateway, hosted.CHAT, request(hosted.CHAT, model, stream=False)):
                gate.wait()
            gate.open()
        costs = {model: row and row["cost"] for model, (_, row) in self.charges(gateway, 4).items()}
        self.assertEqual(costs, {"whole": round(REPORTED, 9), "failed": None, "busy": None, "empty": None})
        self.assertEqual(len(self.provider.requests), 4)

    def leave_before_the_stream(self, api, *models_by_upstream):
        upstreams = [{"name": f"upstream-{number}", "base_url": self.provider.url, "apis": [api.name], "models": [models]}
                     for number, models in enumerate(models_by_upstream)]
        gateway = self.priced("--upstreams", self.write("upstreams", upstreams), prices=PRICES)
        ends = {"whole": (events_of(api), round(REPORTED, 9)), "failed": (api.failures("Overloaded")[:1], None)}
        expected = {}
        for (end, (events, cost)), client in itertools.product(ends.items(), hosted.APIS):
            model, gate = f"late-{api.name}-{client.name}-{end}", self.gate()
            self.provider.script_model(model, [gate, *shapes.stream(*events, done=False)])
            with self.post(gateway, client, request(client, model)):
                gate.wait()
            eventually(lambda: gateway.metrics()["cortex_connections"] == 0, "the client has left")
            gate.open()
            expected[model] = cost
        costs = {model: row and row["cost"] for model, (_, row) in self.charges(gateway, len(expected)).items()}
        self.assertEqual(costs, expected)

    def test_a_stream_that_begins_after_the_client_has_left_decides(self):
        self.leave_before_the_stream(hosted.CHAT, "late-*")

    def test_a_stream_that_begins_late_beside_another_upstream(self):
        self.leave_before_the_stream(hosted.MESSAGES, "late-*", "other")

    def test_a_stream_that_begins_late_and_could_fail_over(self):
        self.leave_before_the_stream(hosted.RESPONSES, "late-*", "late-*")

    def test_a_running_total_before_any_output_is_not_final(self):
        gateway = self.serve(hosted.CHAT)
        first = shapes.chunk({"model": "m"}, {"role": "assistant"}) | {"usage": {"prompt_tokens": 9, "completion_tokens": 0}}
        self.provider.script_model("m", shapes.stream(shapes.event(first), *hosted.CHAT.failures("Overloaded")))
        for client in hosted.APIS:
            self.post(gateway, client, request(client, "m")).response()
        self.assertIsNone(self.charges(gateway, 3)["m"][1])

    def test_an_agent_reads_on_for_the_usage(self):
        gateway, gate, events = self.serve(hosted.CHAT), self.gate(), events_of(hosted.CHAT)
        self.provider.enqueue(shapes.stream(*events[:2], gate, *events[2:], done=False))
        with self.post(gateway, hosted.CHAT, request(hosted.CHAT, "agent/m")) as wire:
            wire.head()
            while b"QQQ" not in next(wire.events()).data:
                pass
        gate.open()
        self.assertAlmostEqual(self.charges(gateway, 1)["m"][1]["cost"], REPORTED, 9)


class Estimates(StreamCase):
    def leave_after_the_first_word(self, gateway, model, messages, **more):
        events = events_of(hosted.RESPONSES)
        count = next(index for index, event in enumerate(events) if b"QQQ" in event) + 1
        self.provider.script_model(model, shapes.stream(*events[:count], self.gate(), done=False))
        with self.post(gateway, hosted.RESPONSES, request(hosted.RESPONSES, model, messages, **more)) as wire:
            wire.head()

    def test_only_a_prompt_that_was_served_before_counts_as_cached(self):
        gateway = self.serve(hosted.RESPONSES)
        history = [{"role": "user", "content": "word" * 200_000}]
        self.provider.enqueue(shapes.stream(*events_of(hosted.RESPONSES), done=False))
        self.post(gateway, hosted.RESPONSES, request(hosted.RESPONSES, "known", history)).response()
        for model in "known", "new":
            self.leave_after_the_first_word(gateway, model, [*history, {"role": "assistant", "content": "Yes."}, *MESSAGES])
        charges = self.charges(gateway, 3)
        # 200,000 cached tokens cost 0.02. Up to 1,024 of them, at the end, count as new.
        self.assertTrue(0.02 < float(charges["known"][0]["cost"]) < 0.023, charges["known"])
        self.assertAlmostEqual(float(charges["new"][0]["cost"]), 0.4, delta=0.001)

    def test_a_client_that_keeps_timing_out_pays_for_its_prompt_once(self):
        gateway = self.serve(hosted.RESPONSES)
        for attempt in 1, 2:
            gate = self.gate()
            self.provider.enqueue([gate])
            with self.post(gateway, hosted.RESPONSES, request(hosted.RESPONSES, "m", "word" * 200_000)):
                gate.wait()
            self.charges(gateway, attempt)
        eventually(lambda: 0.42 < self.spend(gateway)["cost"] < 0.425, "the repetition has the price of the cache")

    def test_hidden_reasoning_is_charged_by_time_up_to_the_limit(self):
        gateway = self.serve(hosted.RESPONSES)
        for model, fields in {"high": {}, "limited": {"max_output_tokens": 50}, "none": {}}.items():
            self.leave_after_the_first_word(
                gateway, model, MESSAGES, reasoning={"effort": "none" if model == "none" else "high"}, **fields)
        tokens = {model: row["output_tokens"] for model, (_, row) in self.charges(gateway, 3).items()}
        # The gateway has read on for two seconds, at 100 tokens each.
        self.assertGreaterEqual(tokens.pop("high"), 200)
        self.assertEqual(tokens, {"limited": 50, "none": 3})
        self.assertIn(",1\r\n", gateway.monitor_page("/spend.csv").text)
        self.assertEqual(json.loads(gateway.monitor_page("/spend").text)["data"][0]["keys"][0]["estimated_requests"], 3)
