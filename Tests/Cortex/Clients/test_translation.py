"""The official SDKs in each of the three APIs, against a strict provider of each."""

import base64
import collections
import contextlib
import functools
import itertools
import json
import pathlib
import tempfile

import anthropic
import openai

import hosted
import sdks
import shapes
from hosted import APIS, CHAT, MESSAGES, RESPONSES, Reply
from servers import CLIENT_KEY, SERVER_KEY, Case
from steps import RESET
from testbed import eventually

QUESTION = [("user", "How is the weather in Zürich?")]
ANSWER = [("text", 'Sunny, "21 °C".\n\\ 🎉')]
THOUGHT = ("reasoning", 'They mean "Zürich".\nI need tools.')
SCHEMA = {"type": "object", "properties": {"city": {"type": "string"}}, "required": ["city"],
          "additionalProperties": False}
TOOLS = {"get_weather": SCHEMA, "get_time": {"type": "object", "properties": {}}}
CALLS = [("call", "call_a", "get_weather", {"city": "Zürich"}), ("call", "call_b", "get_time", {})]
RESULTS = [("result", "call_a", "sunny"), ("result", "call_b", "noon")]
IMAGE = ("image", "data:image/png;base64," + base64.b64encode(shapes.PNG).decode())
ERRORS = (openai.APIError, anthropic.APIError)


def only(parts, *kinds):
    return [part for part in parts if part[0] in kinds]


def combinations(clients=APIS, upstreams=APIS, streams=(False, True), translated=None):
    """Runs a test for each route. `translated` selects those with or without translation."""
    def decorate(test):
        @functools.wraps(test)
        def run(self):
            for client, upstream, stream in itertools.product(clients, upstreams, streams):
                if translated in (None, client is not upstream) and self.serves(client, upstream):
                    with self.subTest(client=client.name, upstream=upstream.name, stream=stream):
                        self.select(client, upstream, stream)
                        test(self)
        return run
    return decorate


class Routes(Case):
    """A gateway that serves the model `API-alias` through that API only."""

    @classmethod
    def setUpClass(cls):
        directory = tempfile.TemporaryDirectory()
        cls.addClassCleanup(directory.cleanup)
        cls.upstreams = pathlib.Path(directory.name) / "upstreams.json"
        super().setUpClass()
        cls.clients = {kind.api: kind(*cls.endpoint()) for kind in sdks.CLIENTS}
        for client in cls.clients.values():
            cls.addClassCleanup(client.sdk.close)

    @classmethod
    def start(cls):
        cls.upstreams.write_text(json.dumps({"upstreams": [
            {"name": api.name, "base_url": cls.provider.url, "key_env": "OPENAI_API_KEY",
             "apis": [api.name], "models": [f"{api.name}-*"],
             "names": {f"{api.name}-alias": "real"}} for api in APIS]}))
        return super().start("--upstreams", cls.upstreams)

    @classmethod
    def endpoint(cls):
        return cls.gateway.address, CLIENT_KEY

    def serves(self, client, upstream):
        return True

    def select(self, client, upstream, stream):
        self.client, self.upstream, self.stream = self.clients[client], upstream, stream
        # A test that checks charges, or teaches the gateway a quirk, adds a suffix.
        self.model = f"{upstream.name}-model"

    def send(self, script, parts=QUESTION, history=None, **options):
        """Sends a request. A list of parts or a `Reply` stands for the script that generates it."""
        if isinstance(script, list):
            script = Reply(script)
        if isinstance(script, Reply):
            script = self.upstream.script(script)
        self.provider.reset()
        self.provider.enqueue(*[script] * 6)
        return self.client.send(
            history or self.client.history(parts), self.model, self.stream, **options)

    def second_round(self, first, turn, **options):
        """Continues after `turn` with the results for the calls of the response `first`."""
        results = [("result", call[1], result[2])
                   for call, result in zip(only(first.parts, "call"), RESULTS, strict=True)]
        history = self.client.history(QUESTION) + turn + self.client.history(results)
        second = self.send(ANSWER, history=history, tools=TOOLS, **options)
        self.assertEqual((second.parts, second.reason), (ANSWER, "end"))

    @property
    def seen(self):
        """What the provider understood of the request that it accepted."""
        (request,) = [one for one in self.provider.requests if hasattr(one, "seen")]
        self.assertNotIn(CLIENT_KEY.encode(), request.head + request.body)
        return request.seen

    def charged(self):
        found = collections.Counter()
        for name, value in self.gateway.metrics().items():
            if name.startswith("processed_tokens_total{") and f'model="{self.model}"' in name:
                found[name.split('usage="')[1].split('"')[0]] += value
        return found

    @contextlib.contextmanager
    def assert_charged(self, requests):
        self.model += "-charged"
        wanted = self.charged()
        wanted.update({name: requests * count for name, count in hosted.USAGE.items()})
        yield
        eventually(lambda: self.charged() == wanted, f"{requests} requests are charged")


class Conversations:
    """What must work in the same way with and without the gateway."""

    @combinations()
    def test_text(self):
        parts = [("system", "Be brief."), ("user", "Hello."), ("text", "Hello!"), *QUESTION]
        result = self.send(ANSWER, parts, limit=77)
        self.assertEqual(self.seen, {"parts": parts, "limit": 77})
        self.assertEqual((result.parts, result.reason), (ANSWER, "end"))
        self.assertEqual(result.usage, hosted.USAGE)

    @combinations()
    def test_two_rounds_of_tools(self):
        reply = [("text", "I will look."), *CALLS]
        first = self.send(reply, tools=TOOLS)
        self.assertEqual(self.seen["tools"], TOOLS)
        self.assertEqual((first.parts, first.reason), (reply, "tools"))
        for turn in (first.appended, first.rebuilt):
            self.second_round(first, turn)
            self.assertEqual(self.seen["parts"], QUESTION + reply + RESULTS)

    @combinations()
    def test_reasoning_returns_to_the_provider(self):
        first = self.send([THOUGHT, *CALLS], tools=TOOLS, effort="high")
        self.assertIn("effort", self.seen)
        self.assertEqual(only(first.parts, "reasoning", "text"), [THOUGHT])
        for turn in (first.appended, first.rebuilt):
            self.second_round(first, turn, effort="high")
            # Chat Completions has no standard field for reasoning.
            if turn is first.appended or self.client.api is not CHAT:
                self.assertEqual(self.seen["parts"], [*QUESTION, THOUGHT, *CALLS, *RESULTS])
                self.assertIn("effort", self.seen)

    @combinations(streams=[False])
    def test_attachments(self):
        parts = [*QUESTION, IMAGE, ("image", "https://example.org/a.png"),
                 ("file", "data:application/pdf;base64,JVBERi0=")]
        self.send(ANSWER, parts)
        self.assertEqual(self.seen["parts"], parts)

    @combinations(clients=[RESPONSES, MESSAGES], streams=[False])
    def test_image_in_a_tool_result(self):
        self.send(ANSWER, [*QUESTION, *CALLS, RESULTS[0], IMAGE, RESULTS[1]], tools=TOOLS)
        self.assertEqual(only(self.seen["parts"], "image"), [IMAGE])
        for found, wanted in zip(only(self.seen["parts"], "result"), RESULTS, strict=True):
            self.assertIn(wanted[2], found[2])

    @combinations(streams=[False])
    def test_options(self):
        choices = [{"tools": TOOLS, "choice": one} for one in ("none", "required", "get_time")]
        for options in ({"schema": SCHEMA}, {"tools": TOOLS, "choice": "auto", "parallel": False},
                        *choices):
            self.send([("text", '{"city": "Bern"}')], limit=50, **options)
            self.assertEqual(self.seen, {"parts": QUESTION, "limit": 50, **options})

    @combinations()
    def test_stop_reasons(self):
        for reply in (Reply(ANSWER, "length"), Reply([THOUGHT], "length"), Reply([], "filter"),
                      Reply([])):
            result = self.send(reply, effort="low")
            self.assertEqual((result.parts, result.reason), (reply.parts, reply.stop))

    @combinations()
    def test_error_before_the_response(self):
        with self.assert_charged(0), self.assertRaisesRegex(ERRORS, "That is why.") as raised:
            self.send(lambda _: self.upstream.error(400, "That is why."))
        self.assertEqual((raised.exception.status_code, raised.exception.type),
                         (400, "invalid_request_error"))
        self.assertEqual("type" in self.client.response.json(), self.client.api is MESSAGES)
        self.assertEqual(len(self.provider.requests), 1)

    @combinations(streams=[True])
    def test_error_in_a_stream(self):
        for failure in self.upstream.failures("It broke."):
            with self.assertRaisesRegex(ERRORS, "It broke."):
                self.send(self.upstream.script(Reply(ANSWER), lambda sent: [*sent[:4], failure]))
            self.assertEqual(len(self.provider.requests), 1)


class WithoutGateway(Conversations, Routes):
    """Shows that the SDKs accept the stand-ins, and that the stand-ins enforce their rules."""

    @classmethod
    def endpoint(cls):
        return f"127.0.0.1:{cls.provider.port}", SERVER_KEY

    def serves(self, client, upstream):
        return client is upstream

    @combinations(streams=[False])
    def test_invalid_requests_are_refused(self):
        for request in ({"extra": {"unknown": 1}}, {"limit": "7"}, {"tools": {"a.b": SCHEMA}},
                        {"parts": [*QUESTION, *CALLS, *QUESTION, *RESULTS]}):
            with self.assertRaisesRegex(ERRORS, "Refused"):
                self.send(ANSWER, **request)


class ThroughGateway(Conversations, Routes):
    @combinations()
    def test_usage_is_charged_once(self):
        with self.assert_charged(1):
            self.send(ANSWER)

    @combinations()
    def test_model_alias(self):
        self.model = f"{self.upstream.name}-alias"
        self.assertEqual(self.send(ANSWER).model, "real")
        self.assertEqual(self.provider.request().json["model"], "real")

    @combinations(streams=[True])
    def test_truncated_stream_is_an_error(self):
        for end in ([], [RESET]):
            with self.assertRaises(ERRORS):
                self.send(self.upstream.script(
                    Reply(CALLS), lambda sent: [*sent[:4], *end]), tools=TOOLS)
            self.assertEqual(len(self.provider.requests), 1)

    @combinations(translated=True)
    def test_provider_ignores_the_stream_field(self):
        def script(request):
            params = {**request.json, "stream_options": {"include_usage": True}}
            body, events = self.upstream.write(params, Reply(ANSWER + CALLS))
            return (shapes.buffered(body) if self.stream else
                    shapes.stream(*self.upstream.encode(events), done=False))

        result = self.send(script, tools=TOOLS)
        self.assertEqual((result.parts, result.reason), (ANSWER + CALLS, "tools"))
        self.assertEqual(result.usage, hosted.USAGE)

    @combinations(translated=True, streams=[False])
    def test_requests_that_only_the_clients_api_allows(self):
        """Each is valid for some provider, and breaks a rule of another if it is copied."""
        self.model += "-adapted"
        long, foreign = "call_" + "x" * 70, "functions.get_time:0"
        rounds, sampling = [*QUESTION, *CALLS, *RESULTS], {"temperature": 0.2, "top_p": 0.5}
        for name, request in {
            "long IDs": {"parts": [
                *QUESTION, *(("call", long + end, "get_time", {}) for end in "ab"),
                *(("result", long + end, end) for end in "ab")]},
            "ID with punctuation": {"parts": [
                *QUESTION, ("call", foreign, "get_time", {}), ("result", foreign, "noon")]},
            "IDs that repeat in each round": {"parts": [*rounds, *CALLS, *RESULTS]},
            "empty result": {"parts": [*QUESTION, CALLS[0], ("result", "call_a", "")]},
            "blank text": {"parts": [*QUESTION, ("text", "\n\n"), *CALLS, *RESULTS]},
            "empty turn": {"parts": [*QUESTION, ("text", ""), *QUESTION]},
            "text after calls": {"parts": [*QUESTION, *CALLS, *ANSWER, *RESULTS]},
            "text after results": {"parts": [*rounds, *QUESTION]},
            "late system message": {"parts": [*rounds, ("system", "Be brief.")]},
            "system message before results": {
                "parts": [*QUESTION, *CALLS, ("system", "Be brief."), *RESULTS]},
            "only a system message": {"parts": [("system", "Say something.")]},
            "image/jpg": {"parts": [("image", "data:image/jpg;base64,AAAA")]},
            "prefill": {"parts": [*QUESTION, ("text", "It is ")]},
            "reasoning after a round without": {"parts": rounds, "effort": "high"},
            "reasoning with a small limit": {"effort": "high", "limit": 500},
            "reasoning with a forced tool": {"effort": "high", "choice": "required"},
            "reasoning with sampling": {"effort": "low", "extra": sampling},
            "sampling": {"extra": sampling},
            "tiny limit": {"limit": 1},
            "no tools": {"tools": None, "extra": {"tools": []}},
            "schema without a type": {"tools": {"get_time": {}}},
            "long tool name": {"tools": {"x" * 100: SCHEMA}},
        }.items():
            if name == "only a system message" and self.client.api is MESSAGES:
                continue
            with self.subTest(name):
                self.assertEqual(self.send(ANSWER, **{"tools": TOOLS, **request}).parts, ANSWER)
                self.assertEqual(len(only(self.seen["parts"], "result")),
                                 len(only(request.get("parts", ()), "result")))

    @combinations(translated=True, upstreams=[RESPONSES, MESSAGES])
    def test_several_reasoning_parts_keep_their_signatures(self):
        reply = [THOUGHT, ("reasoning", ""), ("reasoning", "More."), *CALLS]
        first = self.send(reply, tools=TOOLS, effort="high")
        self.second_round(first, first.appended, effort="high")
        self.assertEqual(self.seen["parts"], QUESTION + reply + RESULTS)

    @combinations(streams=[False])
    def test_conversation_moves_to_another_provider(self):
        """After a failover, a signature of one provider must not reach the next."""
        origin = self.upstream
        first = self.send([THOUGHT, *CALLS], tools=TOOLS, effort="high")
        for upstream in APIS:
            if upstream is not origin:
                with self.subTest(next=upstream.name):
                    self.select(self.client.api, upstream, False)
                    self.second_round(first, first.appended, effort="high")
                    self.assertEqual(len(only(self.seen["parts"], "call", "result")), 4)

    @combinations(translated=True, upstreams=[CHAT, RESPONSES])
    def test_refusal(self):
        result = self.send([("refusal", "I cannot.")])
        self.assertEqual((result.parts, result.reason),
                         ([("text", "I cannot.")], "filter") if self.client.api is MESSAGES else
                         ([("refusal", "I cannot.")], "end"))

    @combinations(translated=True, streams=[False])
    def test_untranslatable_fields(self):
        def user(part):
            return [{"role": "user", "content": [part]}]

        audio = {"type": "input_audio", "input_audio": {"data": "AAAA", "format": "wav"}}
        fields = {
            CHAT: [("n", 2), ("logprobs", True), ("logit_bias", {"1": 5}),
                   ("messages", user(audio)), ("modalities", ["text", "audio"])],
            RESPONSES: [("previous_response_id", "resp_1"), ("conversation", "conv_1"),
                        ("tools", [{"type": "file_search", "vector_store_ids": ["vs_1"]}]),
                        ("prompt", {"id": "pmpt_1"}),
                        ("input", [{"type": "item_reference", "id": "msg_1"}])],
            MESSAGES: [("tools", [{"type": "code_execution_20250825", "name": "code_execution"}]),
                       ("mcp_servers", [{"type": "url", "name": "a", "url": "https://a.example"}]),
                       ("messages", user({"type": "container_upload", "file_id": "file_1"}))]}
        with self.assert_charged(0):
            for name, value in *fields[self.client.api], ("inference_geo", "eu"):
                with self.assertRaisesRegex(ERRORS, rf"\b{name}\b[.:]", msg=name) as raised:
                    self.send(ANSWER, extra={name: value})
                self.assertEqual((raised.exception.status_code, self.provider.requests), (400, []))

    @combinations(clients=[CHAT], translated=True, streams=[False])
    def test_seed_and_penalties_are_dropped_and_named(self):
        fields = {"seed": 7, "frequency_penalty": 0.5, "presence_penalty": 0.5}
        self.assertEqual(self.send(ANSWER, extra=fields).parts, ANSWER)
        self.assertEqual(self.client.response.headers["cortex-ignored-fields"], ", ".join(fields))

    @combinations(translated=True, upstreams=[MESSAGES])
    def test_json_mode_becomes_an_instruction(self):
        mode = {"type": "json_object"}
        extra = {"response_format": mode} if self.client.api is CHAT else {"text": {"format": mode}}
        result = self.send([("text", 'Here:\n```json\n{"city": "Bern"}\n```')], extra=extra)
        self.assertEqual(json.loads(result.parts[0][1]), {"city": "Bern"})
        self.assertIn("JSON object", only(self.seen["parts"], "system")[-1][1])
        rest = '"cities": [{"name": "Bern"}]}'
        result = self.send([("text", rest)], [*QUESTION, ("text", "{")], extra=extra)
        self.assertEqual(result.parts[0][1], rest)

    def compact(self, reply, stop="end"):
        """Returns the output for a `compaction_trigger`. A stream must have the same items."""
        self.provider.reset()
        self.provider.enqueue(self.upstream.script(Reply(reply, stop)))
        history = [*self.client.history(QUESTION + CALLS + RESULTS), {"type": "compaction_trigger"}]
        response = self.client.resource.create(
            model=self.model, stream=self.stream, **self.client.params(history, tools=TOOLS))
        if self.stream:
            events = list(response)
            response = events[-1].response
            self.assertEqual([one.item for one in events if one.type == "response.output_item.done"],
                             response.output)
        return response.output

    @combinations(clients=[RESPONSES], translated=True)
    def test_every_provider_reads_a_compaction(self):
        (item,) = self.compact([THOUGHT, *ANSWER])
        self.assertEqual((item.type, self.seen["choice"]), ("compaction", "none"))
        self.assertIn("summarize", self.seen["parts"][-1][1])
        for upstream in APIS:
            self.select(RESPONSES, upstream, False)
            self.send(ANSWER, history=[item])
            ((role, text),) = self.seen["parts"]
            self.assertEqual((role, text.partition("\n\n")[2]), ("user", ANSWER[0][1]))

    @combinations(clients=[RESPONSES], translated=True)
    def test_compaction_without_a_summary_fails(self):
        for reply in ([THOUGHT], [("text", "I will look."), *CALLS]):
            with self.assertRaisesRegex(ERRORS, "no summary"):
                self.compact(reply)
        self.assertRaisesRegex(ERRORS, "cut off", self.compact, ANSWER, "length")

    @combinations(clients=[RESPONSES], streams=[False])
    def test_compact_endpoint(self):
        is_native = self.upstream is RESPONSES
        self.provider.reset()
        self.provider.enqueue(
            shapes.buffered({"object": "response.compaction", "output": [{"type": "compaction"}]})
            if is_native else self.upstream.script(Reply(ANSWER)))
        response = self.client.resource.compact(model=self.model, input="Hello.")
        self.assertEqual((response.object, [item.type for item in response.output]),
                         ("response.compaction", ["compaction"]))
        self.assertEqual(self.provider.request().path,
                         "/v1/responses/compact" if is_native else self.upstream.path)

    @combinations(translated=False)
    def test_same_api_forwards_the_bytes(self):
        api = self.upstream
        params = {"model": self.model, "stream": self.stream, "unknown": [1.50, "é"],
                  **self.client.params(self.client.history(QUESTION))}
        if api is MESSAGES:
            params["messages"][0]["content"][0]["cache_control"] = {"type": "ephemeral"}
            params["messages"].append({"role": "assistant", "content": [
                {"type": "thinking", "thinking": "So.", "signature": "abc"}, {"type": "unknown"}]})
        if api is CHAT and self.stream:
            params["stream_options"] = {"include_usage": True}
        body = json.dumps(params, indent=1).encode()
        response, events = api.write(params, Reply([THOUGHT, *ANSWER, *CALLS]))
        response = json.dumps({**response, "unknown": "é"}, indent=1).encode()
        events = api.encode([{**event, "unknown": "é"} for event in events
                             if event.get("type") != "ping"])
        self.provider.reset()
        self.provider.enqueue(shapes.stream(*events, done=False) if self.stream else
                              shapes.buffered(response))
        wire = self.wire().post(api.path + "?beta=true", body, anthropic_beta="a,b",
                                anthropic_version="2023-01-01")
        self.assertEqual(wire.head(), 200)
        if self.stream:
            self.assertEqual([shapes.event(one.data, one.name) for one in wire.events()], events)
        else:
            self.assertEqual(wire.body(), response)
        request = self.provider.request()
        self.assertEqual((request.body, request.query), (body, "beta=true"))
        if api is MESSAGES:
            self.assertEqual(request.values("anthropic-beta") + request.values("anthropic-version"),
                             ["a,b", "2023-01-01"])

    def test_tokens_are_counted_by_a_provider_that_can(self):
        count = functools.partial(self.clients[MESSAGES].sdk.messages.count_tokens,
                                  messages=[{"role": "user", "content": "Hello."}])
        self.provider.enqueue(shapes.buffered({"input_tokens": 4711}))
        self.assertLess(count(model="chat-alias").input_tokens, 20)
        self.assertEqual(count(model="messages-alias").input_tokens, 4711)
        request = self.provider.request()
        self.assertEqual((request.path, request.json["model"]),
                         ("/v1/messages/count_tokens", "real"))
        MESSAGES.check_headers(request)

    def test_a_count_is_the_providers_or_marked_as_an_estimate(self):
        for script, status, mark in ((shapes.buffered({"input_tokens": 1}), 200, None),
                                     (MESSAGES.error(400, "Wrong."), 400, None),
                                     (shapes.error(404, "The model does not exist."), 404, None),
                                     (shapes.buffered(b"404 page not found", 404), 200, "true")):
            self.provider.enqueue(script)
            wire = self.wire().post("/v1/messages/count_tokens", {"model": "messages-alias", "messages": []})
            self.assertEqual((wire.response()[0], wire.headers.get("cortex-estimated")), (status, mark))


class DefaultSettings(Routes):
    """Only OPENAI_BASE_URL is set, and the provider has only Chat Completions."""

    @classmethod
    def start(cls):
        return super(Routes, cls).start()

    def serves(self, client, upstream):
        return upstream is CHAT

    def send(self, reply, *arguments, edit=lambda choice, message: None, **options):
        """`edit` changes each choice of the response, and its message or delta."""
        def script(request):
            if request.path != CHAT.path:
                return shapes.buffered(b"404 page not found", 404, kind="text/plain")
            body, chunks = CHAT.write(request.json, Reply(reply))
            for value in (body, *chunks):
                for choice in value["choices"]:
                    edit(choice, choice.get("delta", choice.get("message")))
            return (shapes.stream(*CHAT.encode(chunks), done=False) if request.json.get("stream")
                    else shapes.buffered(body))

        return super().send(script, *arguments, **options)

    @property
    def sent(self):
        return self.provider.requests[-1].json

    @combinations(translated=True)
    def test_reasoning_returns_in_the_field_that_it_came_in(self):
        for field in ("reasoning_content", "reasoning"):
            def rename(_, message):
                if "reasoning_content" in message:
                    message[field] = message.pop("reasoning_content")

            with self.subTest(field):
                first = self.send([THOUGHT, *CALLS], tools=TOOLS, effort="high", edit=rename)
                self.second_round(first, first.rebuilt, effort="high")
                self.assertEqual(self.sent["messages"][1].get(field), THOUGHT[1])

    @combinations(clients=[MESSAGES], streams=[False])
    def test_thinking_from_elsewhere_becomes_reasoning_content(self):
        history = self.client.history(QUESTION + CALLS + RESULTS)
        history[1]["content"][:0] = [{"type": "redacted_thinking", "data": "abc"},
                                     {"type": "thinking", "thinking": "So.", "signature": "abc"}]
        self.send(ANSWER, history=history, tools=TOOLS)
        self.assertEqual(CHAT.read(self.sent)[0],
                         [*QUESTION, ("reasoning", "So."), *CALLS, *RESULTS])

    @combinations(translated=True)
    def test_thought_signature_returns_with_its_call(self):
        extra = {"google": {"thought_signature": hosted.sign("x" * 2000)}}
        for place in ("id", "last piece"):
            def attach(_, message):
                for call in message.get("tool_calls", ()):
                    is_last = call["function"]["arguments"].endswith('"}')
                    if call.get("id") == "call_a" if place == "id" else is_last:
                        call["extra_content"] = extra

            with self.subTest(place):
                first = self.send(CALLS, tools=TOOLS, edit=attach)
                self.second_round(first, first.rebuilt)
                _, assistant, *tools = self.sent["messages"]
                self.assertEqual([(call["id"], call.get("extra_content"))
                                  for call in assistant["tool_calls"]],
                                 [("call_a", extra), ("call_b", None)])
                self.assertEqual([tool["tool_call_id"] for tool in tools], ["call_a", "call_b"])

    @combinations(clients=[MESSAGES], streams=[False])
    def test_billing_header_is_left_out(self):
        header = "x-anthropic-billing-header: cc_version=2.1.358.a1b; cc_entrypoint=cli; cch=7f;"
        for system, wanted in (([header, "Be brief."], ["Be brief."]), ([header], []),
                               (f"{header}\nBe brief.", ["Be brief."]),
                               (["Be brief.", header], ["Be brief."]),
                               ([f"Explain {header}"], [f"Explain {header}"])):
            if isinstance(system, list):
                system = [{"type": "text", "text": text} for text in system]
            self.send(ANSWER, extra={"system": system})
            self.assertEqual(CHAT.read(self.sent)[0],
                             [("system", one) for one in wanted] + QUESTION)

    @combinations(clients=[MESSAGES], streams=[False])
    def test_tool_reference(self):
        history = self.client.history([*QUESTION, CALLS[0], ("result", "call_a", "")])
        history[2]["content"][0]["content"] = [{"type": "tool_reference", "tool_name": "get_time"}]
        tools = [{"name": name, "input_schema": schema, "defer_loading": name == "get_time"}
                 for name, schema in TOOLS.items()]
        self.send(ANSWER, history=history, extra={"tools": tools})
        parts, options = CHAT.read(self.sent)
        self.assertIn("get_time", parts[-1][2])
        self.assertEqual(options["tools"], TOOLS)

    @combinations(translated=True)
    def test_empty_values_count_as_missing(self):
        def fill(choice, message):
            choice["finish_reason"] = choice["finish_reason"] or ""
            for name, value in {"content": "", "refusal": "", "reasoning_content": "", "role": "",
                                "tool_calls": []}.items():
                message[name] = message.get(name) or value
            for call in message["tool_calls"]:
                call.setdefault("id", "")
                call["function"].setdefault("name", "")

        result = self.send(ANSWER + CALLS, tools=TOOLS, edit=fill)
        self.assertEqual((result.parts, result.reason), (ANSWER + CALLS, "tools"))

    @combinations(translated=True)
    def test_calls_without_index_id_or_finish_reason(self):
        for missing in (["index"], ["id"], ["index", "id"]):
            def remove(choice, message):
                choice["finish_reason"] = choice["finish_reason"] and "stop"
                for call, name in itertools.product(message.get("tool_calls", ()), missing):
                    call.pop(name, None)

            result = self.send(CALLS, tools=TOOLS, edit=remove)
            self.assertEqual([part[2:] for part in result.parts], [call[2:] for call in CALLS])
            self.assertEqual((len({part[1] for part in result.parts}), result.reason), (2, "tools"))

    @combinations(clients=[MESSAGES], streams=[False])
    def test_top_k(self):
        self.send(ANSWER, extra={"top_k": 3})
        self.assertEqual(self.sent["top_k"], 3)

    def test_timings_survive_without_the_usage(self):
        def script(request):
            chunks = CHAT.write(request.json, Reply(ANSWER))[1]
            chunks[-1]["timings"] = {"predicted_n": 30}
            return shapes.stream(*CHAT.encode(chunks), done=False)

        self.provider.enqueue(script)
        with self.clients[CHAT].resource.stream(
                model="m", messages=self.clients[CHAT].history(QUESTION)) as stream:
            chunks = [event.chunk for event in stream if event.type == "chunk"]
        self.assertEqual(chunks[-1].timings, {"predicted_n": 30})
        # A client that did not ask for the usage does not expect a chunk without choices.
        self.assertTrue(all(chunk.choices and not chunk.usage for chunk in chunks), chunks)

    @combinations(clients=[RESPONSES])
    def test_missing_responses_api_is_tried_once(self):
        with self.assert_charged(2):
            self.send(ANSWER)
            self.assertEqual(self.send(ANSWER).parts, ANSWER)
        self.assertEqual([request.path for request in self.provider.requests], [CHAT.path])
