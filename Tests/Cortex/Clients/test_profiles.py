"""The official SDKs against scripted providers that refuse requests as users have reported.

The gateway has default settings unless a test names a profile. Each test uses its own model,
because the gateway remembers what it learns for each model.
"""

import itertools

import anthropic
import openai

import shapes
from servers import AGENTS, CLIENT_KEY, Case
from testbed import TIMEOUT, eventually

PROMPT = [{"role": "user", "content": "How does it begin?"}]
TOOLS = [{"name": "get_time", "input_schema": {"type": "object"}}]
EFFORT = {"output_config": {"effort": "high"}}
# A tool call that another model made: it has no reasoning and no signature.
HISTORY = PROMPT + [
    {"role": "assistant", "content": [
        {"type": "tool_use", "id": "call_1", "name": "get_time", "input": {}}]},
    {"role": "user", "content": [
        {"type": "tool_result", "tool_use_id": "call_1", "content": "13:00"}]}]
CHAT, RESPONSES = "/v1/chat/completions", "/v1/responses"
OVERFLOW = {"error": {
    "code": 400, "type": "exceed_context_size_error", "n_prompt_tokens": 3033, "n_ctx": 2048,
    "message": "request (3033 tokens) exceeds the available context size (2048 tokens)"}}


class Profiles(Case):
    variables = AGENTS

    def setUp(self):
        super().setUp()
        self.model = self.id().rsplit(".test_")[-1]
        self.connect(self.gateway)

    def connect(self, gateway):
        options = {"api_key": CLIENT_KEY, "max_retries": 0, "timeout": TIMEOUT}
        self.openai = self.enterContext(openai.OpenAI(base_url=gateway.url, **options))
        self.anthropic = self.enterContext(
            anthropic.Anthropic(base_url=f"http://{gateway.address}", **options))

    def chat(self, messages=PROMPT, **more):
        completion = self.openai.chat.completions.create(
            model=self.model, messages=messages, **more)
        return completion.choices[0].message.content

    def chat_stream(self):
        return list(self.openai.chat.completions.create(
            model=self.model, messages=PROMPT, stream=True))

    def responses(self, **more):
        with self.openai.responses.stream(model=self.model, input=PROMPT, **more) as stream:
            return stream.get_final_response().output_text

    def messages(self, messages=PROMPT, max_tokens=100, **more):
        with self.anthropic.messages.stream(model=self.model, messages=messages,
                                            max_tokens=max_tokens, extra_body=more) as stream:
            return stream.get_final_text()

    def refuse(self, *rules):
        """Scripts a provider from pairs of a condition on the request and an error response."""
        self.provider.script_model(self.model, lambda request: next(
            (error for applies, error in rules if applies(request)), None)
            or shapes.default_response(request))

    def output_tokens(self):
        return sum(value for name, value in self.gateway.metrics().items()
                   if name.startswith("processed_tokens_total{")
                   and 'usage="output"' in name and f'model="{self.model}"' in name)

    def assert_adapts(self, call, first=2, second=1):
        """Asserts the number of provider requests for two calls, and returns the last request."""
        for requests in (first, second):
            self.provider.requests.clear()
            self.assertEqual(call(), shapes.TEXT)
            self.assertEqual(len(self.provider.requests), requests)
        tokens = 2 * shapes.USAGE["completion_tokens"]
        eventually(lambda: self.output_tokens() >= tokens, "both calls are counted")
        self.assertEqual(self.output_tokens(), tokens)
        return self.provider.requests[-1]

    def test_a_model_that_does_not_think(self):
        self.refuse((lambda request: "reasoning_effort" in request.json,
                     shapes.error(400, f'"{self.model}" does not support thinking')))
        self.assert_adapts(lambda: self.messages(**EFFORT))
        self.model = "another"
        self.messages(**EFFORT)
        self.assertEqual(self.provider.requests[-1].json["reasoning_effort"], "high")

    def test_every_effort_is_refused_in_the_same_words(self):
        self.refuse((lambda request: "reasoning_effort" in request.json,
                     shapes.error(400, "Invalid reasoning_effort: high")))
        self.assert_adapts(lambda: self.messages(**EFFORT))

    def test_a_model_that_only_responses_serves(self):
        self.refuse((lambda request: request.path != RESPONSES,
                     shapes.error(404, "This model is only supported in v1/responses.")))
        self.assert_adapts(self.messages)

    def test_an_agent_repairs_a_translated_request(self):
        self.refuse((lambda request: "top_k" in request.json,
                     shapes.error(400, "Unrecognized request argument supplied: top_k")))
        self.anthropic = self.anthropic.with_options(default_headers={"Cortex-Mode": "true"})
        self.assert_adapts(lambda: self.messages(top_k=5))

    def test_an_error_with_status_200_keeps_its_message(self):
        error = {"error": {"code": 429, "message": "No quota."}}
        choice = {"choices": [{"delta": {}, "finish_reason": "error", **error}]}
        for script, calls in [
            (shapes.stream(shapes.event([error])), [self.chat_stream, self.responses, self.messages]),
            (shapes.stream(shapes.event(choice)), [self.messages]),
            (shapes.buffered(error), [self.messages]),
        ]:
            self.provider.script_model(self.model, script)
            for call in calls:
                with self.assertRaisesRegex((openai.APIError, anthropic.APIError), "No quota"):
                    call()

    def test_irregular_tool_call_deltas(self):
        def call(name="", arguments="", signature=""):
            return {"tool_calls": [{
                "id": "", "function": {"name": name, "arguments": arguments},
                "extra_content": {"google": {"thought_signature": signature}}}]}

        def script(request):
            chunks = [{**shapes.chunk(request.json, {"reasoning_details": [], **delta}), "error": ""}
                      for delta in deltas]
            return shapes.stream(*map(shapes.event, chunks))

        self.provider.script_model(self.model, script)
        for agent, pieces in itertools.product(("false", "true"), (
                ["sig", "", ""], ["", "sig", ""], ["s", "i", "g"], ["sig", "sig", "sig"])):
            deltas = [{"content": "a", **call()}, {"content": "b", **call()},
                      call("get_time", "{", pieces[0]), call("", "}", pieces[1]),
                      call("", "", pieces[2]), call("get_time", "{}")]
            options = {"model": self.model, "max_tokens": 9, "tools": TOOLS,
                       "extra_headers": {"Cortex-Mode": agent}}
            with self.subTest(agent=agent, pieces=pieces):
                with self.anthropic.messages.stream(messages=PROMPT, **options) as stream:
                    blocks = [block.to_dict() for block in stream.get_final_message().content]
                results = [{"type": "tool_result", "tool_use_id": block["id"]}
                           for block in blocks if block["type"] == "tool_use"]
                with self.anthropic.messages.stream(**options, messages=PROMPT + [
                        {"role": "assistant", "content": blocks},
                        {"role": "user", "content": results}]) as stream:
                    stream.until_done()
                sent = self.provider.requests[-1].json["messages"][-3]
                self.assertEqual((sent["content"], len(sent["tool_calls"])), ("ab", 2))
                self.assertEqual(sent["tool_calls"][0]["extra_content"],
                                 {"google": {"thought_signature": "sig"}})

    def test_a_field_that_a_repair_leaves_out_is_named(self):
        self.refuse(
            (lambda request: "temperature" in request.json,
             shapes.error(400, "Unsupported parameter: 'temperature' is not supported with this model.")),
            (lambda request: "max_tokens" in request.json,
             shapes.error(400, "Unsupported parameter: 'max_tokens'. Use 'max_completion_tokens' instead.")))
        response = self.anthropic.messages.with_raw_response.create(
            model=self.model, messages=PROMPT, max_tokens=9, extra_body={"temperature": 0.5})
        self.assertEqual(response.headers["cortex-ignored-fields"], "temperature")

    def test_several_refusals_in_a_row(self):
        self.refuse(
            (lambda request: "max_tokens" in request.json, shapes.error(
                400, "Unsupported parameter: 'max_tokens' is not supported with this model. Use "
                "'max_completion_tokens' instead.", param="max_tokens")),
            (lambda request: request.json["max_completion_tokens"] > 16384, shapes.error(
                400, "max_tokens is too large: 32000. This model supports at most 16384 "
                "completion tokens, whereas you provided 32000.", param="max_tokens")),
            (lambda request: "top_k" in request.json, shapes.buffered([{"error": {
                "code": 400, "message": 'Unknown name "top_k": Cannot find field.'}}], 400)))
        sent = self.assert_adapts(lambda: self.messages(max_tokens=32000, top_k=5), first=4)
        self.assertEqual(sent.json["max_completion_tokens"], 16384)

    def test_only_tools_with_reasoning_move_to_responses(self):
        self.refuse((
            lambda request: "tools" in request.json and "reasoning_effort" in request.json,
            shapes.error(400, "Function tools with reasoning_effort are not supported for gpt-5.4 "
                         "in /v1/chat/completions. Please use /v1/responses instead.",
                         param="reasoning_effort")))
        sent = self.assert_adapts(lambda: self.messages(tools=TOOLS, **EFFORT))
        self.assertEqual((sent.path, sent.json["reasoning"]["effort"]), (RESPONSES, "high"))
        for more in ({"tools": TOOLS}, EFFORT):
            self.messages(**more)
            self.assertEqual(self.provider.requests[-1].path, CHAT)

    def test_tools_go_without_reasoning_if_responses_is_missing(self):
        self.refuse(
            (lambda request: request.path != CHAT, shapes.buffered({"detail": "Not Found"}, 404)),
            (lambda request: request.json.get("reasoning_effort") != "none", shapes.error(
                400, "To use function tools, use /v1/responses or set reasoning_effort to 'none'.")))
        self.assert_adapts(lambda: self.messages(tools=TOOLS), first=3)

    def test_a_provider_with_only_chat_and_one_system_message(self):
        self.refuse(
            (lambda request: request.path != CHAT, shapes.buffered(b"404 page not found", 404)),
            (lambda request: request.json["messages"][-1]["role"] == "system",
             shapes.error(500, "Jinja Exception: System message must be at the beginning.")))
        history = PROMPT + [{"role": "developer", "content": "Be brief."}]
        sent = self.assert_adapts(lambda: self.responses(extra_body={"input": history}), first=3)
        self.assertEqual(sent.json["messages"],
                         [{"role": "user", "content": "How does it begin?\n\nBe brief."}])

    def test_reasoning_is_required_with_tool_calls(self):
        self.refuse((lambda request: not request.json["messages"][1].get("reasoning_content"),
                     shapes.error(400, "Missing `reasoning_content` field in the assistant "
                                  "message at message index 1.")))
        self.assert_adapts(lambda: self.messages(HISTORY, tools=TOOLS))

    def test_a_limit_that_does_not_fit_is_left_out_for_one_request(self):
        self.refuse((lambda request: "max_tokens" in request.json, shapes.error(
            400, "'max_tokens' is too large: 32000. This model's maximum context length is 40960 "
            "tokens and your request has 24235 input tokens (32000 > 40960 - 24235).")))
        self.assert_adapts(lambda: self.chat(max_tokens=32000), second=2)

    def test_an_invalid_value_teaches_nothing(self):
        message = 'invalid reasoning value: "huge" (must be "high", "medium", or "low")'
        self.provider.enqueue(shapes.error(400, message))
        with self.assertRaises(openai.BadRequestError) as raised:
            self.chat(reasoning_effort="huge")
        self.assertEqual(raised.exception.body["message"], message)
        self.chat(reasoning_effort="high")
        self.assertEqual([request.json["reasoning_effort"] for request in self.provider.requests],
                         ["huge", "high"])

    def test_each_client_recognizes_an_overflow(self):
        self.provider.script_model(self.model, shapes.buffered(OVERFLOW, 400))
        for call in (self.chat, self.responses):
            with self.assertRaises(openai.BadRequestError) as raised:
                call()
            self.assertEqual((raised.exception.code, raised.exception.body["n_ctx"]),
                             ("context_length_exceeded", 2048))
        with self.assertRaisesRegex(anthropic.BadRequestError,
                                    "prompt is too long: 3033 tokens > 2048 maximum"):
            self.messages()
        self.assertEqual(len(self.provider.requests), 3)

    def test_profiles_repair_the_first_request(self):
        thought = {"type": "thinking", "thinking": "Ask.", "signature": ""}
        history = [PROMPT[0], {**HISTORY[1], "content": [thought, *HISTORY[1]["content"]]},
                   HISTORY[2]]
        for profile, present, absent in [
            ("openai", b'"max_completion_tokens":100', b"top_k"),
            ("azure", b'"max_tokens":100', b"top_k"),
            ("gemini", b"skip_thought_signature_validator", b"top_k"),
            ("deepseek", b'"reasoning_content":"Ask."', b"max_completion_tokens"),
            ("vllm", b'"reasoning":"Ask."', b"max_completion_tokens"),
            ("anthropic", b'"tool_use"', b"Ask."),
        ]:
            with self.subTest(profile):
                self.provider.reset()
                self.provider.enqueue(shapes.error(409))
                self.connect(self.start(UPSTREAM_PROFILE=profile))
                with self.assertRaises(anthropic.ConflictError):
                    self.messages(history, tools=TOOLS, top_k=5)
                self.assertIn(present, self.provider.request().body)
                self.assertNotIn(absent, self.provider.request().body)
