"""Prices, spend and budgets in money."""

import json

import anthropic
import openai
from websockets.exceptions import ConnectionClosed
from websockets.sync.client import connect

import shapes
from costs import MESSAGES, PRICE, CostCase, key
from test_errors import CHAT
from testbed import TIMEOUT, eventually, free_port


class Cost(CostCase):
    def test_every_api_is_charged_once_before_its_response_ends(self):
        gateway = self.priced()
        client, claude = self.openai(gateway), self.anthropic(gateway)
        count = 0
        for stream in (False, True):
            for create in (
                    lambda **more: client.chat.completions.create(messages=MESSAGES, **more),
                    lambda **more: client.responses.create(input="Hello.", **more),
                    lambda **more: claude.messages.create(messages=MESSAGES, max_tokens=99, **more)):
                list(create(model="gpt-4.1", stream=stream))
                count += 1
                self.assertEqual(self.spend(gateway)["models"], [{
                    "model": "gpt-4.1", "cost": count * 249 / 1000, "requests": count,
                    "input_tokens": count * 19, "cached_input_tokens": 0, "output_tokens": count * 23}])
        self.provider.enqueue(shapes.error(400))
        with self.assertRaises(openai.BadRequestError):
            self.chat(gateway)
        self.assertEqual(self.spend(gateway, query="?period=day")["cost"], 1.494)
        self.assertAlmostEqual(
            gateway.metrics()['cortex_spend_total{model="gpt-4.1"}'], 1.494)
        self.assertEqual(self.spend(gateway, "bob")["models"], [])
        self.assertEqual(self.spend(gateway, query="?period=2020-01")["cost"], 0)
        self.assertEqual(self.spend(gateway, query="?period=2027-02-30"), {"status": 400})

    def test_free_models_are_reported_and_stay_open(self):
        for redis in None, self.redis():
            gateway = self.priced("--budget", "0.1", prices=[PRICE, {"model": "local", "input": 0, "output": 0}], redis=redis)
            self.chat(gateway)
            with self.assertRaisesRegex(openai.APIStatusError, "is spent"):
                self.chat(gateway)
            for stream in False, True:
                list(self.chat(gateway, model="local", stream=stream, service_tier="priority"))
            self.assertEqual(self.spend(gateway)["models"][1],
                             {"model": "local", "cost": 0, "requests": 2, "input_tokens": 38, "cached_input_tokens": 0,
                              "output_tokens": 46})
            self.assertEqual(self.spend(gateway)["budget"]["spent"], 0.249)

    def test_usage_is_reported_without_prices(self):
        for redis in None, self.redis():
            gateway = self.start(redis=redis)
            self.chat(gateway)
            report = gateway.monitor_page("/spend").json()
            self.assertIsNone(report["currency"])
            self.assertEqual(report["data"][0]["models"],
                             [{"model": "gpt-4.1", "cost": 0, "requests": 1, "input_tokens": 19, "cached_input_tokens": 0,
                               "output_tokens": 23}])
            self.assertIn("gpt-4.1", gateway.monitor_page("/").text)

    def test_anthropic_cache_tokens_are_priced_for_any_client(self):
        gateway = self.priced("--upstream-profile", "anthropic", prices=[
            {**PRICE, "cached_input": 100, "cache_write": 1250, "cache_write_1h": 2000}])
        message = {
            "id": "msg_1", "type": "message", "role": "assistant", "model": "gpt-4.1", "content": [],
            "usage": {"input_tokens": 1, "cache_read_input_tokens": 100, "output_tokens": 1,
                      "cache_creation_input_tokens": 6,
                      "cache_creation": {"ephemeral_1h_input_tokens": 2}}}
        events = [{"type": "message_start", "message": message},
                  {"type": "message_delta", "delta": {"stop_reason": "end_turn"},
                   "usage": {"output_tokens": 8}},
                  {"type": "message_stop"}]
        script = shapes.stream(*(shapes.event(one, one["type"]) for one in events), done=False)
        self.provider.enqueue(script, script)
        list(self.chat(gateway, stream=True))
        self.assertEqual(self.spend(gateway)["cost"], 0.1)
        list(self.anthropic(gateway).messages.create(
            model="gpt-4.1", max_tokens=9, messages=MESSAGES, stream=True))
        self.assertEqual(self.spend(gateway)["cost"], 0.2)

    def test_uploads_are_priced_by_the_model_in_their_form(self):
        gateway = self.priced("--budget", "5")
        self.openai(gateway).audio.transcriptions.create(
            model="gpt-4o-transcribe", file=("a.wav", b"RIFF"))
        self.assertEqual(self.spend(gateway)["models"][0]["model"], "gpt-4o-transcribe")

    def test_price_is_that_of_the_upstream_that_served(self):
        upstreams = self.write("upstreams", [
            {"name": "down", "base_url": f"http://127.0.0.1:{free_port()}/v1"},
            {"name": "up", "base_url": self.provider.url, "names": {"gpt-4.1": "small"}}])
        gateway = self.priced("--upstreams", upstreams, prices=[
            PRICE, {"model": "small", "upstream": "up", "input": 1, "output": 0}])
        self.chat(gateway)
        # An agent's two rounds: the first calls a tool that does not exist.
        self.provider.enqueue(shapes.chat(None, tools=[("nothing", "{}")]))
        self.chat(gateway, extra_headers={"Cortex-Mode": "true"})
        self.assertEqual(self.spend(gateway)["cost"], 0.000057)

    def test_flex_costs_less(self):
        gateway = self.priced(
            prices=[{**PRICE, "service_tiers": {"flex": {"input": 0, "output": 1000}}}])
        self.provider.enqueue(shapes.buffered(shapes.completion({"model": "gpt-4.1"}, []) | {"service_tier": "flex"}))
        self.chat(gateway, service_tier="flex")
        self.assertEqual(self.spend(gateway)["cost"], 0.023)
        self.chat(gateway, service_tier="auto")
        self.assertEqual(self.spend(gateway)["cost"], 0.272)

    def test_a_tier_that_was_not_sent_gives_no_discount(self):
        gateway = self.priced(prices=[{**PRICE, "service_tiers": {"flex": {"input": 0, "output": 0}}}])
        self.provider.enqueue(shapes.error(400, "Unrecognized request argument supplied: service_tier"))
        for mode in ("false", "true"):
            self.chat(gateway, service_tier="flex", extra_headers={"Cortex-Mode": mode})
        self.assertEqual(self.spend(gateway)["cost"], 0.498)

    def test_sdks_show_a_spent_budget_and_do_not_retry(self):
        gateway = self.priced("--budget", "0.3", "--budget-period", "day",
                              keys=[key("ada"), key("own", "ada", budget=9, budget_period="month")])
        self.chat(gateway)
        self.chat(gateway)
        with self.assertRaises(openai.APIStatusError) as first:
            self.openai(gateway, max_retries=5).responses.create(model="gpt-4.1", input="Hello.")
        with self.assertRaises(anthropic.APIStatusError) as second:
            self.anthropic(gateway, max_retries=5).messages.create(
                model="gpt-4.1", max_tokens=9, messages=MESSAGES)
        for error, kind in ((first.exception, "insufficient_quota"),
                            (second.exception, "billing_error")):
            self.assertEqual((error.status_code, error.type), (402, kind))
            self.assertIn("Your budget of 0.3 USD per day is spent. It resets on", str(error))
        self.assertEqual(gateway.metrics()['cortex_budget_refusals_total{reason="spent"}'], 2)
        self.assertEqual(len(self.provider.requests), 2)
        self.assertRaisesRegex(openai.APIStatusError, "Your budget of 0.3 USD", self.chat, gateway, "own")
        spend = self.spend(gateway, "own")
        self.assertEqual((spend["cost"], spend["key_budget"]["remaining"]), (0.498, 9))

    def test_model_without_a_price_is_counted_or_refused_until_it_has_one(self):
        gateway = self.priced(keys=[key("ada", budget=5), key("bob")])
        self.chat(gateway, "bob", "o3")
        self.assertEqual(
            gateway.metrics()['cortex_unpriced_requests_total{model="o3"}'], 1)
        self.write("prices", [{"model": "o3"}])
        eventually(lambda: "File is invalid" in gateway.output, "the file is rejected")
        self.chat(gateway)
        with self.assertRaises(openai.PermissionDeniedError) as raised:
            self.chat(gateway, model="o3")
        self.assertEqual(raised.exception.code, "model_not_priced")
        self.write("prices", [{**PRICE, "model": "o3"}])
        eventually(lambda: "File reloaded" in gateway.output, "the file is reloaded")
        self.chat(gateway, model="o3")
        self.assertEqual(self.spend(gateway)["cost"], 0.498)

    def test_realtime_session_ends_with_the_budget(self):
        gateway = self.priced("--budget", "0.1")
        with connect(f"ws://{gateway.address}/v1/realtime?model=gpt-realtime", proxy=None,
                     additional_headers={"Authorization": "Bearer ada"}) as socket:
            socket.send(json.dumps({"type": "response.create"}))
            with self.assertRaises(ConnectionClosed):
                while True:
                    last = json.loads(socket.recv(TIMEOUT))
        self.assertEqual(last["error"]["code"], "insufficient_quota")
        self.assertEqual(self.spend(gateway)["cost"], 0.145)

    def replicas(self, redis, count):
        gateways = [self.priced("--budget", "2.5", redis=redis) for _ in range(count)]
        for gateway in gateways:
            eventually(lambda: "cost" in self.spend(gateway), "Redis is connected")
        return gateways

    def test_replicas_share_reservations_and_spend(self):
        gateways, gate, wires = self.replicas(self.redis(), 2), self.gate(), []
        # Each request reserves a little more than 1.
        body = {"model": "gpt-4.1", "messages": MESSAGES, "max_tokens": 100}
        for index in range(3):
            self.provider.enqueue(lambda request: [gate, *shapes.chat()(request)])
            wires.append(self.wire(gateways[index % 2]).post(CHAT, body, X_Api_Key="ada"))
            self.provider.request(index)
        refused = self.wire(gateways[1]).post(CHAT, body, X_Api_Key="ada")
        self.assertIn("in flight", self.assert_error(refused, 429)["message"])
        gate.open()
        self.assertEqual([wire.response()[0] for wire in wires], [200] * 3)
        self.chat(gateways[0], "bob")
        self.assertEqual(self.spend(gateways[1])["budget"]["remaining"], 1.753)
        users = gateways[1].monitor_page("/spend").json()["data"]
        self.assertEqual([(user["user"], user["cost"]) for user in users],
                         [("ada", 0.747), ("bob", 0.249)])

    def test_charges_outlast_an_outage_of_redis(self):
        redis = self.redis()
        [gateway] = self.replicas(redis, 1)

        def is_charged(cost):
            spend = self.spend(gateway)
            return spend.get("cost") == cost == spend["budget"]["spent"]

        redis.freeze()
        self.chat(gateway)
        self.chat(gateway)
        redis.resume()
        eventually(lambda: is_charged(0.498), "the requests during the stall are charged once")
        redis.kill()
        self.chat(gateway)
        self.assertEqual(self.spend(gateway), {"status": 503})
        redis.restart()
        eventually(lambda: is_charged(0.747), "the request during the outage is charged")
