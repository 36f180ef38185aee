"""The official OpenAI SDK as a client."""

import asyncio
import base64
import io
import json

import openai
from pydantic import BaseModel
from websockets.exceptions import ConnectionClosed, InvalidStatus
from websockets.sync.client import connect

import shapes
from servers import CLIENT_KEY, SERVER_KEY, Case
from shapes import CALLS
from testbed import TIMEOUT, size

PROMPT = [{"role": "user", "content": "How does it begin?"}]
WEATHER = [{"type": "function", "function": {
    "name": name, "description": "Says it.", "parameters": {
        "type": "object", "properties": {"city": {"type": "string"}}, "required": ["city"]}}}
    for name in ("get_weather", "get_time")]


class SDK(Case):
    def setUp(self):
        super().setUp()
        self.client = self.connect(openai.OpenAI)
        self.addCleanup(self.client.close)

    def connect(self, kind, **options):
        return kind(base_url=self.gateway.url, api_key=CLIENT_KEY,
                    **{"max_retries": 0, "timeout": TIMEOUT, **options})

    def create(self, **more):
        return self.client.chat.completions.create(
            **{"model": "gpt-4.1", "messages": PROMPT, **more})


class Chat(SDK):
    def test_plain(self):
        response = self.create()
        self.assertEqual(response.choices[0].message.content, shapes.TEXT)
        self.assertEqual(response.choices[0].finish_reason, "stop")
        self.assertEqual(response.usage.total_tokens, 42)
        self.assertEqual(response.model, "gpt-4.1")
        self.assertTrue(response._request_id)

    def test_streamed(self):
        with self.create(stream=True) as stream:
            chunks = list(stream)
        self.assertEqual("".join(chunk.choices[0].delta.content or "" for chunk in chunks),
                         shapes.TEXT)
        self.assertEqual(chunks[0].choices[0].delta.role, "assistant")
        self.assertEqual(chunks[-1].choices[0].finish_reason, "stop")
        for field in ("id", "created", "model"):
            self.assertEqual(len({getattr(chunk, field) for chunk in chunks}), 1, field)
        # Usage was not requested, so no chunk has usage or lacks a choice.
        self.assertEqual([chunk.usage for chunk in chunks if chunk.usage], [])

    def test_usage_of_a_stream_that_asks_for_it(self):
        chunks = list(self.create(stream=True, stream_options={"include_usage": True}))
        self.assertEqual([chunk.usage.total_tokens for chunk in chunks if chunk.usage], [42])
        self.assertEqual(chunks[-1].choices, [])
        self.assertEqual(chunks[-1].usage.completion_tokens, 23)

    def test_several_choices(self):
        response = self.create(n=2)
        self.assertEqual([choice.index for choice in response.choices], [0, 1])
        texts = ["", ""]
        for chunk in self.create(n=2, stream=True):
            for choice in chunk.choices:
                texts[choice.index] += choice.delta.content or ""
        self.assertEqual(texts, [shapes.TEXT] * 2)

    def test_parallel_tool_calls(self):
        self.provider.enqueue(shapes.chat(tools=CALLS))
        response = self.create(tools=WEATHER)
        self.assertEqual(response.choices[0].finish_reason, "tool_calls")
        self.assertEqual([(call.function.name, call.function.arguments)
                          for call in response.choices[0].message.tool_calls], CALLS)

    def test_parallel_tool_calls_in_a_stream(self):
        self.provider.enqueue(shapes.chat(tools=CALLS))
        with self.client.chat.completions.stream(
                model="gpt-4.1", messages=PROMPT, tools=WEATHER) as stream:
            done = [event for event in stream if event.type == "tool_calls.function.arguments.done"]
            message = stream.get_final_completion().choices[0].message
        self.assertEqual([(call.function.name, call.function.arguments)
                          for call in message.tool_calls], CALLS)
        self.assertEqual(sorted(event.index for event in done), [0, 1, 2])

    def test_tool_results_are_forwarded(self):
        conversation = [
            *PROMPT, {"role": "assistant", "content": None, "tool_calls": [
                shapes.call(number, *call) for number, call in enumerate(CALLS)]},
            *({"role": "tool", "tool_call_id": f"call_{number}", "content": "fine"}
              for number in range(3))]
        response = self.create(messages=conversation, tools=WEATHER)
        self.assertEqual(response.choices[0].finish_reason, "stop")
        self.assertEqual(self.provider.request().json["messages"], conversation)

    def test_structured_output(self):
        class Person(BaseModel):
            name: str
            age: int

        self.provider.enqueue(*[shapes.chat('{"name":"Ada","age":36}')] * 2)
        response = self.client.chat.completions.parse(
            model="gpt-4.1", messages=PROMPT, response_format=Person)
        self.assertEqual(response.choices[0].message.parsed, Person(name="Ada", age=36))
        params = self.provider.request().json["response_format"]
        self.assertEqual((params["type"], params["json_schema"]["strict"]), ("json_schema", True))
        with self.client.chat.completions.stream(
                model="gpt-4.1", messages=PROMPT, response_format=Person) as stream:
            parsed = stream.get_final_completion().choices[0].message.parsed
        self.assertEqual(parsed, Person(name="Ada", age=36))

    def test_refusals_and_length_stops(self):
        self.provider.enqueue(*[shapes.chat(refusal="I cannot help with that.")] * 2,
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

    def test_unknown_fields_are_forwarded(self):
        self.provider.enqueue(lambda request: shapes.buffered({
            **shapes.completion(request.json, []), "citations": ["https://example.org"]}))
        response = self.create(reasoning_effort="high", verbosity="low", service_tier="priority",
                             extra_body={"safe_prompt": True})
        self.assertEqual(response.citations, ["https://example.org"])
        params = self.provider.request().json
        self.assertEqual((params["verbosity"], params["safe_prompt"]), ("low", True))

    def test_cancelling_a_stream(self):
        gate = self.gate()
        self.provider.enqueue(lambda request: shapes.stream(
            shapes.event(shapes.chunk(request.json, {"role": "assistant", "content": "So"})), gate))
        stream = self.create(stream=True)
        self.assertEqual(next(stream).choices[0].delta.content, "So")
        gate.wait()
        stream.close()
        request = self.provider.request()
        self.assertTrue(request.disconnected.wait(TIMEOUT))
        self.assertEqual(request.disconnected_phase, "responding")

    def test_many_at_once(self):
        count = size(10, 50)

        async def one(client, number):
            name = f"model-{number}"
            if number % 2:
                response = await client.chat.completions.create(model=name, messages=PROMPT)
                return response.choices[0].message.content, response.model
            stream = await client.chat.completions.create(model=name, messages=PROMPT, stream=True)
            chunks = [chunk async for chunk in stream]
            text = "".join(chunk.choices[0].delta.content or "" for chunk in chunks)
            return text, chunks[0].model

        async def all_of_them():
            async with self.connect(openai.AsyncOpenAI) as client:
                return await asyncio.gather(*(one(client, number) for number in range(count)))

        for number in range(count):
            self.provider.script_model(f"model-{number}", shapes.chat(f"I am number {number}."))
        self.assertEqual(asyncio.run(all_of_them()), [
            (f"I am number {number}.", f"model-{number}") for number in range(count)])


class Errors(SDK):
    KINDS = {
        400: openai.BadRequestError,
        403: openai.PermissionDeniedError, 404: openai.NotFoundError, 409: openai.ConflictError,
        422: openai.UnprocessableEntityError, 429: openai.RateLimitError,
        500: openai.InternalServerError, 503: openai.InternalServerError}

    def test_each_status_raises_its_exception(self):
        for stream in (False, True):
            for status, kind in self.KINDS.items():
                with self.subTest(status=status, stream=stream):
                    # Retries get the same response.
                    self.provider.script_model(f"m{status}", shapes.error(
                        status, "That is why.", "some_type", "messages[0].content", "some_code"))
                    with self.assertRaises(kind) as raised:
                        self.create(model=f"m{status}", stream=stream)
                    error = raised.exception
                    self.assertEqual(error.status_code, status)
                    self.assertIn("That is why.", error.message)
                    self.assertEqual((error.type, error.param, error.code), (
                        "some_type", "messages[0].content", "some_code"))
                    self.assertTrue(error.request_id)

    def test_retry_after(self):
        self.provider.script_model("busy", shapes.error(
            429, "Rate limit reached.", "tokens", code="rate_limit_exceeded", Retry_After="7",
            x_ratelimit_remaining_tokens="0", x_ratelimit_reset_tokens="7s"))
        with self.assertRaises(openai.RateLimitError) as raised:
            self.create(model="busy")
        self.assertEqual(raised.exception.response.headers["retry-after"], "7")

    def test_exhausted_budget_is_a_rate_limit_error(self):
        gateway = self.start(RATE_LIMIT_PER_INTERVAL=str(shapes.USAGE["total_tokens"]))
        self.client = self.client.with_options(base_url=gateway.url)
        self.create()
        with self.assertRaises(openai.RateLimitError) as raised:
            self.create()
        self.assertEqual(raised.exception.code, "rate_limit_exceeded")

    def test_an_unknown_key_is_an_authentication_error(self):
        keys = self.gateway.directory / "keys.json"
        keys.write_text(json.dumps({"keys": [{"owner": "ada", "sha256": "0" * 64}]}))
        gateway = self.start("--api-keys-file", keys)
        with self.assertRaises(openai.AuthenticationError):
            self.client.with_options(base_url=gateway.url).models.list()

    def test_sdk_retries_transient_errors(self):
        self.provider.enqueue(shapes.error(429, Retry_After="0.01"))
        client = self.connect(openai.OpenAI, max_retries=2)
        self.assertTrue(client.chat.completions.create(model="gpt-4.1", messages=PROMPT).choices)

    def test_an_error_in_the_middle_of_a_stream(self):
        failure = {"error": {"message": "The server had an error.", "type": "server_error",
                             "param": None, "code": None}}
        self.provider.enqueue(lambda request: shapes.stream(
            shapes.event(shapes.chunk(request.json, {"content": "So"})), shapes.event(failure)))
        with self.assertRaises(openai.APIError) as raised:
            list(self.create(stream=True))
        self.assertEqual(raised.exception.message, "The server had an error.")

    def test_truncated_stream_is_an_error(self):
        self.provider.enqueue(lambda request: [*shapes.stream(
            shapes.event(shapes.chunk(request.json, {"content": "So"})))[:2], "close"])
        stream = self.create(stream=True)
        self.assertEqual(next(stream).choices[0].delta.content, "So")
        with self.assertRaises(openai.APIError) as raised:
            list(stream)
        self.assertTrue(json.dumps(raised.exception.body), "an event said it")
        self.assertNotIsInstance(raised.exception, openai.APIConnectionError)


class Endpoints(SDK):
    def test_models(self):
        self.assertEqual({model.id for model in self.client.models.list()}, {"gpt-4.1", "o3"})
        self.assertEqual(self.client.models.retrieve("ft:gpt-4.1:acme::a1").id,
                         "ft:gpt-4.1:acme::a1")

    def test_embeddings(self):
        # The SDK requests base64 by default.
        response = self.client.embeddings.create(model="text-embedding-3-small", input=["a", "bc"])
        self.assertEqual([list(one.embedding[:2]) for one in response.data], [[0.5, -0.25]] * 2)
        plain = self.client.embeddings.create(
            model="text-embedding-3-small", input="a", encoding_format="float")
        self.assertEqual(plain.data[0].embedding, [0.5, -0.25, 1 / 1024])

    def test_responses(self):
        response = self.client.responses.create(model="gpt-4.1", input="How does it begin?")
        self.assertEqual(response.output_text, shapes.TEXT)
        self.assertEqual(response.usage.total_tokens, 42)

    def test_responses_in_a_stream(self):
        events = list(self.client.responses.create(
            model="gpt-4.1", input="How does it begin?", stream=True))
        self.assertEqual(events[0].type, "response.created")
        self.assertEqual(events[-1].type, "response.completed")
        self.assertEqual("".join(event.delta for event in events
                                 if event.type == "response.output_text.delta"), shapes.TEXT)
        self.assertEqual(events[-1].response.usage.output_tokens, 23)
        with self.client.responses.stream(model="gpt-4.1", input="Again?") as stream:
            self.assertEqual(stream.get_final_response().output_text, shapes.TEXT)

    def test_images(self):
        response = self.client.images.generate(model="gpt-image-1", prompt="A dot.")
        self.assertEqual(base64.b64decode(response.data[0].b64_json), shapes.PNG)
        self.assertEqual(response.usage.total_tokens, 100)

    def test_transcriptions(self):
        audio = bytes(range(256)) * size(400, 2000)
        file = io.BytesIO(audio)
        file.name = "said.wav"
        response = self.client.audio.transcriptions.create(model="gpt-4o-transcribe", file=file)
        self.assertEqual(response.text, "What was said.")
        request = self.provider.request()
        self.assertTrue(request.value("content-type").startswith("multipart/form-data; boundary="))
        self.assertIn(b"\r\n\r\n" + audio + b"\r\n--", request.body)

    def test_speech(self):
        with self.client.audio.speech.with_streaming_response.create(
                model="gpt-4o-mini-tts", voice="coral", input="Hello") as response:
            self.assertEqual(response.headers["content-type"], "audio/mpeg")
            self.assertEqual(b"".join(response.iter_bytes()), shapes.SPEECH)

    def test_unknown_endpoint(self):
        with self.assertRaises(openai.NotFoundError) as raised:
            self.client.get("/no/such/thing", cast_to=object)
        self.assertIn("Unknown request", raised.exception.message)
        self.assertEqual(self.provider.requests, [])
        self.provider.enqueue(shapes.buffered({"object": "list", "data": [], "has_more": False}))
        self.assertEqual(self.client.files.list(purpose="batch", limit=3).data, [])
        self.assertEqual(self.provider.request().target, "/v1/files?limit=3&purpose=batch")
        self.provider.enqueue(shapes.buffered({"id": "file-1", "object": "file", "deleted": True}))
        self.assertTrue(self.client.files.delete("file-1").deleted)

    def test_unsupported_methods(self):
        for method in ("TRACE", "OPTIONS", "LINK", "PURGE"):
            for path, allowed in (("/v1/models", "GET, HEAD"), ("/v1/chat/completions", "POST"),
                                  ("/v1/files", "GET, HEAD, POST, DELETE")):
                wire = self.wire().request(method, path)
                self.assert_error(wire, 405, code="method_not_allowed")
                self.assertEqual(wire.headers["allow"], allowed)
        self.assertEqual(self.provider.requests, [])

    def test_client_key_is_not_forwarded(self):
        self.client.models.list()
        self.client.chat.completions.create(model="gpt-4.1", messages=PROMPT)
        self.assertEqual(len(self.provider.requests), 2)
        for request in self.provider.requests:
            self.assertEqual(request.values("authorization"), [f"Bearer {SERVER_KEY}"])
            self.assertNotIn(CLIENT_KEY.encode(), request.head + request.body)


class Realtime(SDK):
    def test_with_the_sdk(self):
        with self.client.realtime.connect(
                model="gpt-realtime",
                websocket_connection_options={"open_timeout": TIMEOUT}) as connection:
            self.assertEqual(connection.recv().type, "session.created")
            connection.session.update(session={"type": "realtime", "instructions": "Be brief."})
            self.assertEqual(connection.recv().session.instructions, "Be brief.")
            connection.response.create()
            events = []
            while not events or events[-1].type != "response.done":
                events.append(connection.recv())
        self.assertEqual("".join(event.delta for event in events
                                 if event.type == "response.output_text.delta"), "Hello there.")
        self.assertEqual(events[-1].response.usage.total_tokens, 37)

    def connect(self, *arguments, **options):
        if arguments:
            return super().connect(*arguments, **options)
        return connect(f"ws://{self.gateway.address}/v1/realtime?model=gpt-realtime", proxy=None,
                       max_size=None, open_timeout=TIMEOUT, **options)

    def test_ephemeral_keys_are_not_issued(self):
        def key_requests(client):
            return [lambda: client.realtime.client_secrets.create(),
                    *(lambda path=path: client.post(f"/{path}", body={}, cast_to=object)
                      for path in ("realtime/sessions", "realtime/transcription_sessions",
                                   "realtime/calls", "chatkit/sessions"))]

        for request in key_requests(self.client):
            with self.assertRaises(openai.PermissionDeniedError) as raised:
                request()
            self.assertIn("--allow-uncounted", raised.exception.message)
        self.assertEqual(self.provider.requests, [])
        gateway = self.start("--allow-uncounted")
        with openai.OpenAI(base_url=gateway.url, api_key=CLIENT_KEY, max_retries=0) as client:
            for request in key_requests(client):
                self.provider.enqueue(shapes.buffered({"value": "ek_1", "expires_at": 1}))
                request()
        self.assertEqual(len(self.provider.requests), 5)

    def test_key_in_a_subprotocol(self):
        with self.connect(subprotocols=[
                "realtime", f"openai-insecure-api-key.{CLIENT_KEY}"]) as socket:
            self.assertEqual(socket.subprotocol, "realtime")
            self.assertEqual(json.loads(socket.recv(TIMEOUT))["type"], "session.created")
        request = self.provider.request()
        self.assertEqual(request.target, "/v1/realtime?model=gpt-realtime")
        self.assertNotIn(CLIENT_KEY.encode(), request.head)
        self.assertEqual(request.values("authorization"), [f"Bearer {SERVER_KEY}"])

    def test_messages_of_all_sizes_in_both_directions(self):
        with self.connect() as socket:
            socket.recv(TIMEOUT)
            for length in (0, 1, 125, 126, 65_535, 65_536, size(300_000, 3 << 20)):
                data = bytes(range(256)) * (length // 256) + bytes(length % 256)
                socket.send(data)
                self.assertEqual(socket.recv(TIMEOUT), data)
            # A fragmented message.
            socket.send([b"a", b"b", b"c"])
            self.assertEqual(socket.recv(TIMEOUT), b"abc")

    def test_close_code_is_forwarded(self):
        with self.connect() as socket:
            socket.recv(TIMEOUT)
            socket.send("close 4001")
            with self.assertRaises(ConnectionClosed) as raised:
                socket.recv(TIMEOUT)
        self.assertEqual((raised.exception.rcvd.code, raised.exception.rcvd.reason),
                         (4001, "as you say"))

    def test_provider_rejection_is_forwarded(self):
        self.provider.enqueue(shapes.error(404, "No such model.", code="model_not_found"))
        with self.assertRaises(InvalidStatus) as raised:
            self.connect()
        self.assertEqual(raised.exception.response.status_code, 404)
        error = json.loads(raised.exception.response.body)["error"]
        self.assertEqual(error["code"], "model_not_found")
