"""OpenAI's own SDK as a client; with CORTEX_DIRECT=1 in front of the provider itself."""

import asyncio
import base64
import json
import unittest

import openai
from pydantic import BaseModel

import shapes
from servers import CLIENT_KEY, Case, ours

ASK = [{"role": "user", "content": "How does it begin?"}]
WEATHER = [{"type": "function", "function": {
    "name": name, "description": "Says it.", "parameters": {
        "type": "object", "properties": {"city": {"type": "string"}}, "required": ["city"]}}}
    for name in ("get_weather", "get_time")]
CALLS = [("get_weather", '{"city":"Zürich"}'), ("get_time", '{"city": "São Paulo"}'),
         ("get_weather", '{"city":"東京"}')]


class SDK(Case):
    def setUp(self):
        super().setUp()
        self.client = self.connect(openai.OpenAI)
        self.addCleanup(self.client.close)

    def connect(self, kind, **options):
        return kind(base_url=self.gateway.url, api_key=CLIENT_KEY,
                    **{"max_retries": 0, "timeout": 30, **options})

    def create(self, **more):
        return self.client.chat.completions.create(
            **{"model": "gpt-4.1", "messages": ASK, **more})


class Chat(SDK):
    def test_plain(self):
        answer = self.create()
        self.assertEqual(answer.choices[0].message.content, shapes.TEXT)
        self.assertEqual(answer.choices[0].finish_reason, "stop")
        self.assertEqual(answer.usage.total_tokens, 42)
        self.assertEqual(answer.model, "gpt-4.1")
        self.assertTrue(answer._request_id)

    def test_streamed(self):
        with self.create(stream=True) as stream:
            chunks = list(stream)
        self.assertEqual("".join(chunk.choices[0].delta.content or "" for chunk in chunks),
                         shapes.TEXT)
        self.assertEqual(chunks[0].choices[0].delta.role, "assistant")
        self.assertEqual(chunks[-1].choices[0].finish_reason, "stop")
        for same in ("id", "created", "model"):
            self.assertEqual(len({getattr(chunk, same) for chunk in chunks}), 1, same)
        # It was not asked for, so it is not there, and no chunk without a choice either.
        self.assertEqual([chunk.usage for chunk in chunks if chunk.usage], [])

    def test_usage_of_a_stream_that_asks_for_it(self):
        chunks = list(self.create(stream=True, stream_options={"include_usage": True}))
        self.assertEqual([chunk.usage.total_tokens for chunk in chunks if chunk.usage], [42])
        self.assertEqual(chunks[-1].choices, [])
        self.assertEqual(chunks[-1].usage.completion_tokens, 23)

    def test_several_choices(self):
        answer = self.create(n=2)
        self.assertEqual([choice.index for choice in answer.choices], [0, 1])
        texts = ["", ""]
        for chunk in self.create(n=2, stream=True):
            for choice in chunk.choices:
                texts[choice.index] += choice.delta.content or ""
        self.assertEqual(texts, [shapes.TEXT] * 2)

    def test_parallel_tool_calls(self):
        self.provider.answer(shapes.chat(tools=CALLS))
        answer = self.create(tools=WEATHER)
        self.assertEqual(answer.choices[0].finish_reason, "tool_calls")
        self.assertEqual([(call.function.name, call.function.arguments)
                          for call in answer.choices[0].message.tool_calls], CALLS)

    def test_parallel_tool_calls_in_a_stream(self):
        self.provider.answer(shapes.chat(tools=CALLS))
        with self.client.chat.completions.stream(
                model="gpt-4.1", messages=ASK, tools=WEATHER) as stream:
            done = [event for event in stream if event.type == "tool_calls.function.arguments.done"]
            message = stream.get_final_completion().choices[0].message
        self.assertEqual([(call.function.name, call.function.arguments)
                          for call in message.tool_calls], CALLS)
        self.assertEqual(sorted(event.index for event in done), [0, 1, 2])

    def test_answers_of_tools_go_back(self):
        conversation = [
            *ASK, {"role": "assistant", "content": None, "tool_calls": [
                shapes.call(number, *call) for number, call in enumerate(CALLS)]},
            *({"role": "tool", "tool_call_id": f"call_{number}", "content": "fine"}
              for number in range(3))]
        answer = self.create(messages=conversation, tools=WEATHER)
        self.assertEqual(answer.choices[0].finish_reason, "stop")
        self.assertEqual(self.provider.request().json["messages"], conversation)

    def test_structured_output(self):
        class Person(BaseModel):
            name: str
            age: int

        self.provider.answer(*[shapes.chat('{"name":"Ada","age":36}')] * 2)
        answer = self.client.chat.completions.parse(
            model="gpt-4.1", messages=ASK, response_format=Person)
        self.assertEqual(answer.choices[0].message.parsed, Person(name="Ada", age=36))
        asked = self.provider.request().json["response_format"]
        self.assertEqual((asked["type"], asked["json_schema"]["strict"]), ("json_schema", True))
        with self.client.chat.completions.stream(
                model="gpt-4.1", messages=ASK, response_format=Person) as stream:
            parsed = stream.get_final_completion().choices[0].message.parsed
        self.assertEqual(parsed, Person(name="Ada", age=36))

    def test_refusals_and_length_stops(self):
        self.provider.answer(*[shapes.chat(refusal="I cannot help with that.")] * 2,
                             shapes.chat("So", finish="length"))
        self.assertEqual(self.create().choices[0].message.refusal, "I cannot help with that.")
        said = [chunk.choices[0].delta.refusal or "" for chunk in self.create(stream=True)]
        self.assertEqual("".join(said), "I cannot help with that.")
        self.assertEqual(self.create(max_completion_tokens=1).choices[0].finish_reason, "length")

    def test_images_in_messages(self):
        image = "data:image/png;base64," + base64.b64encode(shapes.PNG).decode()
        messages = [{"role": "user", "content": [
            {"type": "text", "text": "What is this?"},
            {"type": "image_url", "image_url": {"url": image, "detail": "low"}}]}]
        self.create(messages=messages)
        self.assertEqual(self.provider.request().json["messages"], messages)

    def test_unknown_fields_go_up_and_come_back(self):
        self.provider.answer(lambda request: shapes.whole({
            **shapes.completion(request.json, []), "citations": ["https://example.org"]}))
        answer = self.create(reasoning_effort="high", verbosity="low", service_tier="priority",
                             extra_body={"safe_prompt": True})
        self.assertEqual(answer.citations, ["https://example.org"])
        asked = self.provider.request().json
        self.assertEqual((asked["verbosity"], asked["safe_prompt"]), ("low", True))

    def test_cancelling_a_stream(self):
        gate = self.gate()
        self.provider.answer(lambda request: shapes.stream(
            shapes.event(shapes.chunk(request.json, {"role": "assistant", "content": "So"})), gate))
        stream = self.create(stream=True, extra_headers={"Cortex-Resumable": "false"})
        self.assertEqual(next(stream).choices[0].delta.content, "So")
        gate.wait()
        stream.close()
        request = self.provider.request()
        self.assertTrue(request.gone.wait(30))
        self.assertEqual(request.gone_phase, "answering")

    def test_fifty_at_once(self):
        async def one(client, number):
            name = f"model-{number}"
            if number % 2:
                answer = await client.chat.completions.create(model=name, messages=ASK)
                return answer.choices[0].message.content, answer.model
            stream = await client.chat.completions.create(model=name, messages=ASK, stream=True)
            chunks = [chunk async for chunk in stream]
            text = "".join(chunk.choices[0].delta.content or "" for chunk in chunks)
            return text, chunks[0].model

        async def all_of_them():
            async with self.connect(openai.AsyncOpenAI) as client:
                return await asyncio.gather(*(one(client, number) for number in range(50)))

        for number in range(50):
            self.provider.answer_model(f"model-{number}", shapes.chat(f"I am number {number}."))
        self.assertEqual(asyncio.run(all_of_them()), [
            (f"I am number {number}.", f"model-{number}") for number in range(50)])


class Errors(SDK):
    KINDS = {
        400: openai.BadRequestError,
        403: openai.PermissionDeniedError, 404: openai.NotFoundError, 409: openai.ConflictError,
        422: openai.UnprocessableEntityError, 429: openai.RateLimitError,
        500: openai.InternalServerError, 503: openai.InternalServerError}

    def test_each_status_is_the_exception_that_it_was(self):
        for stream in (False, True):
            for status, kind in self.KINDS.items():
                with self.subTest(status=status, stream=stream):
                    # Whatever is retried gets the same.
                    self.provider.answer_model(f"m{status}", shapes.error(
                        status, "That is why.", "some_type", "messages[0].content", "some_code"))
                    with self.assertRaises(kind) as raised:
                        self.create(model=f"m{status}", stream=stream)
                    error = raised.exception
                    self.assertEqual(error.status_code, status)
                    self.assertIn("That is why.", error.message)
                    self.assertEqual((error.type, error.param, error.code), (
                        "some_type", "messages[0].content", "some_code"))
                    self.assertTrue(error.request_id)

    def test_when_to_come_again(self):
        self.provider.answer_model("busy", shapes.error(
            429, "Rate limit reached.", "tokens", code="rate_limit_exceeded", Retry_After="7",
            x_ratelimit_remaining_tokens="0", x_ratelimit_reset_tokens="7s"))
        with self.assertRaises(openai.RateLimitError) as raised:
            self.create(model="busy")
        self.assertEqual(raised.exception.response.headers["retry-after"], "7")

    def test_the_sdk_retries_what_it_may(self):
        self.provider.answer(shapes.error(429, Retry_After="0.01"))
        client = self.connect(openai.OpenAI, max_retries=2)
        self.assertTrue(client.chat.completions.create(model="gpt-4.1", messages=ASK).choices)

    def test_a_client_with_little_patience(self):
        gate = self.gate()
        self.provider.answer([gate])
        with self.assertRaises(openai.APITimeoutError):
            self.connect(openai.OpenAI, timeout=0.5).chat.completions.create(
                model="gpt-4.1", messages=ASK)
        self.assertTrue(self.provider.request().gone.wait(30))

    def test_an_error_in_the_middle_of_a_stream(self):
        failure = {"error": {"message": "The server had an error.", "type": "server_error",
                             "param": None, "code": None}}
        self.provider.answer(lambda request: shapes.stream(
            shapes.event(shapes.chunk(request.json, {"content": "So"})), shapes.event(failure)))
        with self.assertRaises(openai.APIError) as raised:
            list(self.create(stream=True))
        self.assertEqual(raised.exception.message, "The server had an error.")

    @ours
    def test_a_stream_that_breaks_off_is_an_error(self):
        self.provider.answer(lambda request: [*shapes.stream(
            shapes.event(shapes.chunk(request.json, {"content": "So"})))[:2], "close"])
        stream = self.create(stream=True)
        self.assertEqual(next(stream).choices[0].delta.content, "So")
        with self.assertRaises(openai.APIError) as raised:
            list(stream)
        self.assertTrue(json.dumps(raised.exception.body), "an event said it")
        self.assertNotIsInstance(raised.exception, openai.APIConnectionError)


if __name__ == "__main__":
    unittest.main()
