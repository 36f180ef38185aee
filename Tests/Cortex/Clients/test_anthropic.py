"""The official Anthropic SDK against a provider that speaks OpenAI's protocol."""

import asyncio
import json
import random

import anthropic

import messages
import shapes
from servers import CLIENT_KEY, SERVER_KEY, Case
from testbed import TIMEOUT, size

PROMPT = [{"role": "user", "content": "How does it begin?"}]
TOOLS = [{"name": name, "description": "Says it.", "input_schema": {
    "type": "object", "properties": {"city": {"type": "string"}}}}
    for name in ("get_weather", "get_time")]


class AnthropicCase(Case):
    def setUp(self):
        super().setUp()
        self.client = self.connect(anthropic.Anthropic)
        self.addCleanup(self.client.close)

    def connect(self, kind, **options):
        return kind(base_url=f"http://{self.gateway.address}", api_key=CLIENT_KEY,
                    **{"max_retries": 0, "timeout": TIMEOUT, **options})

    def create(self, **more):
        return self.client.messages.create(
            **{"model": "gpt-4.1", "max_tokens": 100, "messages": PROMPT, **more})

    def stream(self, **more):
        return self.client.messages.stream(
            **{"model": "gpt-4.1", "max_tokens": 100, "messages": PROMPT, **more})

    def params(self, index=0):
        """The JSON body that the provider received."""
        request = self.provider.request(index)
        self.assertEqual(request.target, "/v1/chat/completions")
        self.assertEqual(request.values("authorization"), [f"Bearer {SERVER_KEY}"])
        self.assertNotIn(CLIENT_KEY.encode(), request.head + request.body)
        return request.json


class Messages(AnthropicCase):
    def blocks(self, message):
        return [(block.type, block.text) if block.type == "text" else
                (block.type, block.name, block.input) for block in message.content]

    def test_plain(self):
        message = self.create(extra_body={"temperature": 0.5, "top_p": 0.9})
        self.assertEqual(self.blocks(message), [("text", shapes.TEXT)])
        self.assertEqual((message.role, message.stop_reason), ("assistant", "end_turn"))
        self.assertEqual(message.model, "gpt-4.1")
        self.assertEqual((message.usage.input_tokens, message.usage.output_tokens), (19, 23))
        params = self.params()
        self.assertEqual(params["messages"], PROMPT)
        self.assertEqual(params.get("max_completion_tokens", params.get("max_tokens")), 100)
        self.assertEqual((params["temperature"], params["top_p"]), (0.5, 0.9))

    def test_providers_success_status_is_kept(self):
        choice = {"index": 0, "message": {"role": "assistant", "content": "Hi"},
                  "finish_reason": "stop"}
        completion = shapes.completion({"model": "gpt-4.1"}, [choice])
        self.provider.enqueue(shapes.buffered(completion, 203))
        body = {"model": "gpt-4.1", "max_tokens": 100, "messages": PROMPT}
        self.assertEqual(self.wire().post("/v1/messages", body).response()[0], 203)

    def test_response_has_a_request_id(self):
        # The SDK reads Anthropic's own header.
        self.assertTrue(self.create()._request_id)

    def test_each_word_comes_before_the_provider_sends_the_next(self):
        gates, steps = [self.gate() for _ in range(10)], []
        for number, gate in enumerate(gates):
            steps += [shapes.event(shapes.chunk({"model": "m"}, {"content": f"{number} "})), gate]
        self.provider.enqueue(shapes.stream(*steps))
        with self.stream() as stream:
            for number, word in enumerate(stream.text_stream):
                self.assertEqual(word, f"{number} ")
                gates[number].open()

    def test_tool_results(self):
        conversation = [
            *PROMPT,
            {"role": "assistant", "content": [
                {"type": "text", "text": "I look."},
                {"type": "tool_use", "id": "toolu_1", "name": "get_weather",
                 "input": {"city": "a"}},
                {"type": "tool_use", "id": "toolu_2", "name": "get_time", "input": {}}]},
            {"role": "user", "content": [
                {"type": "tool_result", "tool_use_id": "toolu_1", "content": "sunny"},
                {"type": "tool_result", "tool_use_id": "toolu_2", "is_error": True,
                 "content": [{"type": "text", "text": "no clock"}]},
                {"type": "text", "text": "And now?"}]}]
        self.create(messages=conversation, tools=TOOLS)
        first, assistant, one, two, last = self.params()["messages"]
        self.assertEqual(assistant["content"], "I look.")
        self.assertEqual([(call["id"], call["function"]["name"],
                           json.loads(call["function"]["arguments"]))
                          for call in assistant["tool_calls"]],
                         [("toolu_1", "get_weather", {"city": "a"}), ("toolu_2", "get_time", {})])
        self.assertEqual((one["role"], one["tool_call_id"], one["content"]),
                         ("tool", "toolu_1", "sunny"))
        self.assertEqual((two["role"], two["tool_call_id"]), ("tool", "toolu_2"))
        self.assertIn("no clock", json.dumps(two["content"]))
        self.assertEqual((last["role"], last["content"]), ("user", "And now?"))

    def test_system_prompts(self):
        self.create(system="Be brief.")
        self.create(system=[{"type": "text", "text": "Be brief.",
                             "cache_control": {"type": "ephemeral"}},
                            {"type": "text", "text": "Be kind."}])
        system, user = self.params()["messages"]
        self.assertIn(system["role"], ("system", "developer"))
        self.assertEqual((system["content"], user), ("Be brief.", PROMPT[0]))
        self.assertIn("Be kind.", json.dumps(self.params(1)["messages"][:-1]))
        self.assertNotIn("cache_control", json.dumps(self.params(1)))

    def test_stop_sequences(self):
        self.create(stop_sequences=["\n\n", "END"])
        self.assertEqual(self.params()["stop"], ["\n\n", "END"])

    def test_many_at_once(self):
        count = size(10, 50)

        async def one(client, number):
            async with client.messages.stream(
                    model=f"model-{number}", max_tokens=9, messages=PROMPT) as stream:
                return await stream.get_final_text()

        async def all_of_them():
            async with self.connect(anthropic.AsyncAnthropic) as client:
                return await asyncio.gather(*(one(client, number) for number in range(count)))

        for number in range(count):
            self.provider.script_model(f"model-{number}", shapes.chat(f"I am number {number}."))
        self.assertEqual(asyncio.run(all_of_them()),
                         [f"I am number {number}." for number in range(count)])


class Models(AnthropicCase):
    def list(self, *names):
        self.provider.enqueue(shapes.buffered({"object": "list", "data": [
            {**shapes.named_model(name), "created": 1_700_000_000 + number}
            for number, name in enumerate(names)]}))

    def test_all(self):
        page = self.client.models.list()
        self.assertEqual({model.id for model in page.data}, {"gpt-4.1", "o3"})
        self.assertFalse(page.has_more)
        model = page.data[0]
        self.assertEqual((model.type, model.display_name, model.lifecycle),
                         ("model", model.id, "active"))
        self.assertEqual(int(model.created_at.timestamp()), shapes.CREATED)
        self.assertEqual({model.id for model in self.client.beta.models.list()}, {"gpt-4.1", "o3"})

    def test_pages(self):
        names = [f"m{number}" for number in range(7)]
        for _ in range(4):
            self.list(*names)
        models = self.client.models.list(limit=2)
        self.assertEqual([model.id for model in models], names[::-1])
        # Each page is cut from the provider's full list.
        self.assertEqual({request.target for request in self.provider.requests}, {"/v1/models"})
        for _ in range(3):
            self.list(*names)
        models = self.client.models.list(limit=3, before_id="m0")
        self.assertEqual([model.id for model in models],
                         ["m3", "m2", "m1", "m6", "m5", "m4"])

    def test_one(self):
        model = self.client.models.retrieve("ft:gpt-4.1:acme::a1")
        self.assertEqual((model.type, model.id), ("model", "ft:gpt-4.1:acme::a1"))

    def test_errors(self):
        self.provider.enqueue(shapes.error(404, "No such model."))
        with self.assertRaises(anthropic.NotFoundError) as raised:
            self.client.models.retrieve("none")
        self.assertEqual(raised.exception.body["error"],
                         {"type": "not_found_error", "message": "No such model."})
        with self.assertRaises(anthropic.BadRequestError) as raised:
            self.client.models.list(after_id="none")
        self.assertEqual(raised.exception.body["error"]["type"], "invalid_request_error")
        self.provider.enqueue(shapes.buffered([]))
        self.assertEqual(self.client.models.list().data, [])
        self.provider.enqueue(shapes.buffered(b"no"))
        with self.assertRaises(anthropic.InternalServerError) as raised:
            self.client.models.list()
        self.assertEqual(raised.exception.body["error"]["type"], "api_error")


class Errors(AnthropicCase):
    KINDS = {
        400: (anthropic.BadRequestError, "invalid_request_error"),
        403: (anthropic.PermissionDeniedError, "permission_error"),
        404: (anthropic.NotFoundError, "not_found_error"),
        422: (anthropic.UnprocessableEntityError, "invalid_request_error"),
        429: (anthropic.RateLimitError, "rate_limit_error"),
        500: (anthropic.InternalServerError, "api_error"),
        503: (anthropic.ServiceUnavailableError, "overloaded_error")}

    def test_each_status_is_its_exception(self):
        for stream in (False, True):
            for status, (kind, name) in self.KINDS.items():
                with self.subTest(status=status, stream=stream):
                    self.provider.script_model(f"m{status}", shapes.error(
                        status, "That is why."))
                    with self.assertRaises(kind) as raised:
                        self.create(model=f"m{status}", stream=stream)
                    self.assertEqual((raised.exception.status_code, raised.exception.type),
                                     (status, name))
                    self.assertIn("That is why.", raised.exception.api_message)
                    self.assertEqual(raised.exception.body["type"], "error")

    def test_exhausted_budget_is_a_rate_limit_error(self):
        gateway = self.start(RATE_LIMIT_PER_INTERVAL=str(shapes.USAGE["total_tokens"]))
        self.client = self.client.with_options(base_url=f"http://{gateway.address}")
        self.create()
        with self.assertRaises(anthropic.RateLimitError) as raised:
            self.create()
        self.assertEqual(raised.exception.type, "rate_limit_error")

    def test_invalid_requests(self):
        for name, value in (("max_tokens", anthropic.omit), ("max_tokens", 0), ("messages", []),
                            ("messages", [{"role": "robot", "content": "x"}]), ("model", 7)):
            with self.subTest(name, value=value):
                with self.assertRaises(anthropic.BadRequestError) as raised:
                    self.create(**{name: value})
                self.assertEqual(raised.exception.type, "invalid_request_error")
                self.assertIn(name, raised.exception.api_message)
        self.assertEqual(self.provider.requests, [])

    def test_malformed_json_error_has_the_position(self):
        status, body = self.wire().post("/v1/messages", b'{"model":\n}').response()
        error = json.loads(body)
        self.assertEqual((status, error["type"], error["error"]["type"]),
                         (400, "error", "invalid_request_error"))
        self.assertRegex(error["error"]["message"], r"\d")


class Grammar(AnthropicCase):
    """Generated streams: text, interleaved tools, empty deltas, refusals, length stops."""

    def generate(self, rng):
        """Returns random deltas and the content that they add up to."""
        deltas, said = [{"role": "assistant", "content": ""}], ""
        for _ in range(rng.randrange(6)):
            word = rng.choice(["", "a ", "ü", "🎉", "\\n\"", "   "])
            said += word
            deltas.append({rng.choice(["content", "content", "refusal"]): word})
        tools = [[f"tool_{number}", json.dumps({"x": ["é\\u0000"] * rng.randrange(9)})]
                 for number in range(rng.randrange(5))]
        for number, (name, _) in enumerate(tools):
            deltas.append({"tool_calls": [{"index": number, **shapes.call(number, name, "")}]})
        rest = {number: arguments for number, (_, arguments) in enumerate(tools)}
        while rest:
            number = rng.choice(list(rest))
            size = rng.randrange(12)
            deltas.append({"tool_calls": [
                {"index": number, "function": {"arguments": rest[number][:size]}}]})
            rest[number] = rest[number][size:]
            if not rest[number]:
                del rest[number]
        return deltas, said, [("tool_use", name, json.loads(text)) for name, text in tools]

    def test_generated_streams(self):
        for seed in range(size(25, 300)):
            rng = random.Random(seed)
            deltas, said, tools = self.generate(rng)
            finish = rng.choice(["stop", "length", "content_filter", "tool_calls"])
            params = {"model": "m", "stream_options": {"include_usage": True}}
            steps = [shapes.chunk(params, delta) for delta in deltas]
            steps += [shapes.chunk(params, {}, finish=finish), shapes.usage_chunk(params)]
            with self.subTest(seed=seed):
                self.provider.enqueue(shapes.stream(*map(shapes.event, steps)))
                wire = self.wire().post("/v1/messages", {
                    "model": "m", "max_tokens": 9, "messages": PROMPT, "stream": True})
                self.assertEqual(wire.head(), 200)
                blocks, reason, usage = messages.parse(wire.events())
                text = "".join(block[1] for block in blocks if block[0] == "text")
                self.assertEqual(text, said)
                self.assertEqual([block for block in blocks if block[0] == "tool_use"], tools)
                self.assertEqual(usage["output_tokens"], 23)
                if finish == "length":
                    self.assertEqual(reason, "max_tokens")
                wire.close()
