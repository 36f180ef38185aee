"""The official SDKs, through the gateway, on llama-server and Ollama. See recordings.py."""

import json
import pathlib
import subprocess
import types
import unittest

import anthropic
import openai

import local_models
from recordings import MODE, RecordedCase
from servers import CLIENT_KEY, Gateway
from testbed import ROOT, TIMEOUT

MODEL = "smollm2"
SCHEMA = {"type": "object", "properties": {"city": {"type": "string"}}, "required": ["city"]}
STORY = [{"role": "user", "content": "Tell a long story."}]
AGENT = {"Cortex-Mode": "true"}
# Creating a client loads the CA certificates, which is slow.
OPENAI = openai.OpenAI(api_key=CLIENT_KEY, max_retries=0, timeout=TIMEOUT)
ANTHROPIC = anthropic.Anthropic(api_key=CLIENT_KEY, max_retries=0, timeout=TIMEOUT)


def user(content):
    return {"role": "user", "content": content}


class Chat:
    """A client of one API. `send` returns the final response, from the stream helper if it streams."""

    api, path, effort = "chat", "/v1/chat/completions", {"reasoning_effort": "high"}
    tool = {"type": "function", "function": {"name": "get_weather", "parameters": SCHEMA}}

    def __init__(self, gateway):
        self.sdk = OPENAI.with_options(base_url=gateway.url)

    def send(self, messages, limit=40, stream=False, **more):
        request = {"model": MODEL, "messages": messages, "max_tokens": limit, "temperature": 0, **more}
        if not stream:
            return self.sdk.chat.completions.create(**request)
        with self.sdk.chat.completions.stream(**request, stream_options={"include_usage": True}) as events:
            return events.until_done().current_completion_snapshot

    def call(self, id, arguments):
        return {"role": "assistant", "tool_calls": [{"id": id, "type": "function", "function": {
            "name": "get_weather", "arguments": json.dumps(arguments)}}]}

    def result(self, id, text):
        return {"role": "tool", "tool_call_id": id, "content": text}

    def history(self, response):
        return [response.choices[0].message]

    def calls(self, response):
        return [(call.id, call.function.name, json.loads(call.function.arguments))
                for call in response.choices[0].message.tool_calls or []]

    def text(self, response):
        return response.choices[0].message.content

    def reasoning(self, response):
        return response.choices[0].message.reasoning_content

    def output_tokens(self, response):
        return response.usage.completion_tokens


class Responses(Chat):
    api, path, effort = "responses", "/v1/responses", {"reasoning": {"effort": "high"}}
    tool = {"type": "function", "name": "get_weather", "parameters": SCHEMA}

    def send(self, messages, limit=40, stream=False, **more):
        request = {"model": MODEL, "input": messages, "max_output_tokens": limit, "temperature": 0, **more}
        if not stream:
            return self.sdk.responses.create(**request)
        with self.sdk.responses.stream(**request) as events:
            return list(events)[-1].response

    def call(self, id, arguments):
        return {"type": "function_call", "call_id": id, "name": "get_weather", "arguments": json.dumps(arguments)}

    def result(self, id, text):
        return {"type": "function_call_output", "call_id": id, "output": text}

    def history(self, response):
        return response.output

    def calls(self, response):
        return [(item.call_id, item.name, json.loads(item.arguments))
                for item in response.output if item.type == "function_call"]

    def text(self, response):
        return response.output_text

    def reasoning(self, response):
        item = response.output[0]
        return "".join(part.text for part in item.summary or item.content)

    def output_tokens(self, response):
        return response.usage.output_tokens


class Messages:
    api, path, effort = "messages", "/v1/messages", {"output_config": {"effort": "high"}}
    tool = {"name": "get_weather", "input_schema": SCHEMA}

    def __init__(self, gateway):
        self.sdk = ANTHROPIC.with_options(base_url=f"http://{gateway.address}")

    def send(self, messages, limit=40, stream=False, **more):
        request = {"model": MODEL, "messages": messages, "max_tokens": limit,
                   "extra_body": {"temperature": 0}, **more}
        if not stream:
            return self.sdk.messages.create(**request)
        with self.sdk.messages.stream(**request) as events:
            return events.get_final_message()

    def call(self, id, arguments):
        return {"role": "assistant", "content": [
            {"type": "tool_use", "id": id, "name": "get_weather", "input": arguments}]}

    def result(self, id, text):
        return user([{"type": "tool_result", "tool_use_id": id, "content": text}])

    def history(self, response):
        return [{"role": "assistant", "content": response.content}]

    def calls(self, response):
        return [(block.id, block.name, block.input) for block in response.content if block.type == "tool_use"]

    def text(self, response):
        return "".join(block.text for block in response.content if block.type == "text")

    def reasoning(self, response):
        return response.content[0].thinking

    def output_tokens(self, response):
        return response.usage.output_tokens


CLIENTS = Chat, Responses, Messages


class ServerCase(RecordedCase):
    def for_default_and_profile(self, check, clients=CLIENTS):
        """Calls `check` with each client, first with default settings and then with the server's profile."""
        self.for_each(check, clients)
        self.for_each(check, clients, UPSTREAM_PROFILE=self.profile)

    def for_each(self, check, clients=CLIENTS, **variables):
        with self.gateway(**variables) as gateway:
            for kind in clients:
                with self.subTest(client=kind.api):
                    check(kind(gateway))


class CommonTests:
    def call_tool(self, client, stream):
        # The model was not trained for tools, but it imitates earlier rounds.
        messages = []
        for city, weather in ("Rome", "sunny"), ("Oslo", "cold"), ("Lima", "cloudy"):
            messages += [user(f"What is the weather in {city}?"), client.call(f"call_{city}", {"city": city}),
                         client.result(f"call_{city}", weather), {"role": "assistant", "content": f"It is {weather}."}]
        messages.append(user("What is the weather in Paris?"))
        first = client.send(messages, 60, stream, tools=[client.tool])
        [(id, *call)] = client.calls(first)
        self.assertEqual(call, ["get_weather", {"city": "Paris"}])
        messages += [*client.history(first), client.result(id, "rainy")]
        second = client.send(messages, 60, stream, tools=[client.tool])
        self.assertIn("rain", client.text(second))
        self.assertGreater(client.output_tokens(second), 0)

    def test_tool_call(self):
        self.for_default_and_profile(lambda client: self.call_tool(client, stream=True))

    def test_tool_call_in_nine_combinations(self):
        for upstream in CLIENTS:
            self.provider.requests.clear()
            for stream in True, False:
                self.for_each(lambda client: self.call_tool(client, stream), UPSTREAM_APIS=upstream.api)
            self.assertEqual({request.path for request in self.provider.requests}, {upstream.path})

    def test_a_named_tool_is_called(self):
        choices = {"chat": {"type": "function", "function": {"name": "get_weather"}},
                   "responses": {"type": "function", "name": "get_weather"}, "messages": {"type": "tool", "name": "get_weather"}}

        def check(client):
            for stream in False, True:
                response = client.send([user("Paris is nice.")], 60, stream, tools=[client.tool], tool_choice=choices[client.api])
                [(_, name, arguments)] = client.calls(response)
                self.assertEqual(name, "get_weather")
                self.assertIn("city", arguments)

        self.for_each(check, UPSTREAM_PROFILE=self.profile)
        # Ollama's chat completions do not show what has sent them.
        if self.profile != "ollama":
            self.for_each(check)

    def test_output_limit(self):
        def check(client):
            self.assertEqual(client.output_tokens(client.send(STORY, 3)), 3)

        self.for_default_and_profile(check)

    def test_truncated_response_is_incomplete(self):
        for stream in False, True:
            self.for_default_and_profile(
                lambda client: self.assertEqual(client.send(STORY, 3, stream).status, "incomplete"), [Responses])

    def test_structured_output(self):
        def check(client):
            text = {"format": {"type": "json_schema", "name": "city", "schema": SCHEMA | {"additionalProperties": False}}}
            response = client.send([user("What is the capital of France?")], text=text)
            self.assertEqual(list(json.loads(client.text(response))), ["city"])

        self.for_default_and_profile(check, [Responses])

    def test_json_mode(self):
        def check(client):
            mode = {"type": "json_object"}
            options = {"response_format": mode} if client.api == "chat" else {"text": {"format": mode}}
            self.assertRegex(client.text(client.send([user("What is the capital of France?")], 12, **options)), r"^\s*\{")

        self.for_default_and_profile(check, [Chat, Responses])

    def test_stored_conversation_is_refused(self):
        def check(client):
            for state in {"previous_response_id": "resp_1"}, {"conversation": "conv_1"}:
                with self.assertRaisesRegex(openai.BadRequestError, "Send the whole conversation"):
                    client.send(STORY, 3, **state)

        self.for_default_and_profile(check, [Responses])

    def test_max_completion_tokens(self):
        def check(client):
            response = client.send(STORY, openai.omit, max_completion_tokens=3)
            self.assertEqual(client.output_tokens(response), 3)

        self.for_each(check, [Chat], UPSTREAM_PROFILE=self.profile)

    def test_effort_for_a_model_that_does_not_think(self):
        self.for_default_and_profile(
            lambda client: self.assertTrue(client.text(client.send(STORY, 3, **client.effort))))

    def test_top_k(self):
        def check(client):
            greedy = client.send(STORY, 12)
            sampled = client.send(STORY, 12, extra_body={"temperature": 1, "top_k": 1})
            self.assertEqual(client.text(sampled), client.text(greedy))

        self.for_each(check, [Messages], UPSTREAM_PROFILE=self.profile)
        # Ollama ignores `top_k` in Chat Completions without an error, so it needs its profile.
        if self.profile != "ollama":
            self.for_each(check, [Messages])


class EmbeddingTests:
    def test_embeddings(self):
        def check(client):
            response = client.sdk.embeddings.create(model=MODEL, input="Hello.")
            self.assertEqual(len(response.data[0].embedding), 576)

        self.for_each(check, [Chat])


class Ollama(CommonTests, EmbeddingTests, ServerCase):
    profile = "ollama"
    real_server = staticmethod(local_models.ollama)


class LlamaServer(CommonTests, ServerCase):
    profile = "llama.cpp"

    @staticmethod
    def real_server():
        template = (local_models.TEMPLATES / "qwen2_5.jinja").read_text()
        return local_models.llama_server(template)

    def test_timings_arrive_without_the_usage_chunk(self):
        def check(client):
            chunks = list(client.sdk.chat.completions.create(model=MODEL, messages=STORY, max_tokens=2, stream=True))
            self.assertEqual(chunks[-1].timings["predicted_n"], 2)

        self.for_default_and_profile(check, [Chat])

    def test_context_overflow_reports_the_context_size(self):
        def check(client):
            with self.assertRaises((openai.BadRequestError, anthropic.BadRequestError)) as caught:
                client.send([user("word " * 1100)])
            error = caught.exception.response.json()["error"]
            self.assertIn("1024", error["message"])
            if client.api != "messages":
                self.assertEqual(error["n_ctx"], 1024)

        self.for_default_and_profile(check)

    def test_billing_header_does_not_defeat_the_prompt_cache(self):
        def check(client):
            for conversation in "123", "abc":
                texts = f"x-anthropic-billing-header: cc_version=2.1.358.{conversation};", "Be brief. " * 30
                usage = client.send(STORY, 1, system=[{"type": "text", "text": text} for text in texts]).usage
            self.assertEqual(usage.input_tokens, 1)
            self.assertGreater(usage.cache_read_input_tokens, 90)

        self.for_default_and_profile(check, [Messages])

    def test_agent_summarizes_a_history_beyond_the_context(self):
        def check(client):
            turn = [user("It was a bright cold day in April. " * 12), {"role": "assistant", "content": "Yes."}]
            self.assertTrue(client.text(client.send(turn * 7 + STORY, 3, extra_headers=AGENT)))

        self.for_each(check, [Chat])


class LlamaServerWithEmbeddings(EmbeddingTests, ServerCase):
    @staticmethod
    def real_server():
        return local_models.llama_server("chatml", "--embeddings", "--pooling", "mean")


class LlamaServerWithReasoning(ServerCase):
    """Qwen3.6's template starts each response with reasoning, and allows only one system message."""

    profile = "llama.cpp"

    @staticmethod
    def real_server():
        template = (local_models.TEMPLATES / "qwen3_6.jinja").read_text()
        return local_models.llama_server(template, "--reasoning-budget", 3)

    def test_reasoning_in_nine_combinations(self):
        def check(client):
            thinking = {"thinking": {"type": "adaptive"}} if client.api == "messages" else {}
            response = client.send([user("What is the capital of France?")], 20, stream=True, **thinking)
            self.assertTrue(client.reasoning(response).strip())
            self.assertTrue(client.text(response))

        for upstream in CLIENTS:
            self.for_each(check, UPSTREAM_APIS=upstream.api)

    def test_reasoning_before_a_tool_call_reaches_the_prompt(self):
        def prompt_tokens(client, *thinking):
            call = client.call("call_1", {"city": "Paris"})
            call["content"][:0] = thinking
            usage = client.send([user("Weather?"), call, client.result("call_1", "rainy")], 1).usage
            return usage.input_tokens + usage.cache_read_input_tokens

        def check(client):
            thinking = {"type": "thinking", "thinking": "word " * 20, "signature": ""}
            self.assertGreaterEqual(prompt_tokens(client, thinking), prompt_tokens(client) + 20)

        self.for_default_and_profile(check, [Messages])

    def test_agent_with_a_system_message(self):
        def check(client):
            response = client.send([{"role": "system", "content": "Be brief."}, *STORY], 3, extra_headers=AGENT)
            self.assertTrue(client.reasoning(response))
            self.assertIn("Be brief.", str(self.provider.requests[-1].json["messages"][0]))

        self.for_default_and_profile(check, [Chat])


# The frameworks take long to install and to import, so they are not replayed.
if MODE != "replay":
    class Frameworks(unittest.TestCase):
        """openai-agents, pydantic-ai and LangChain, each with Chat Completions and Responses."""

        def assert_typed_output(self, case):
            script = pathlib.Path(__file__).resolve().with_name("frameworks.py")
            python = subprocess.check_output(
                [ROOT / "scripts/setup/python-environment", script.with_suffix(".txt")], text=True).strip()
            server = types.SimpleNamespace(url=self.enterContext(case.real_server()))
            for variables in {}, {"UPSTREAM_PROFILE": case.profile}:
                with self.subTest(**variables):
                    gateway = Gateway(server, **variables)
                    self.addCleanup(gateway.stop)
                    result = subprocess.run(
                        [python, "-I", script], env={"OPENAI_BASE_URL": gateway.url, "OPENAI_API_KEY": CLIENT_KEY},
                        capture_output=True, text=True, timeout=6 * TIMEOUT)
                    self.assertEqual(result.returncode, 0, result.stderr)
                    self.assertEqual(list(json.loads(result.stdout).values()), ["City"] * 6, result.stdout)

        def test_typed_output_from_ollama(self):
            self.assert_typed_output(Ollama)

        def test_typed_output_from_llama_server(self):
            self.assert_typed_output(LlamaServer)
