"""All that is not a chat, with OpenAI's own SDK; with CORTEX_DIRECT=1 by the provider itself."""

import base64
import io
import json
import unittest

import openai
from websockets.exceptions import ConnectionClosed, InvalidStatus
from websockets.sync.client import connect

import shapes
from servers import CLIENT_KEY, DIRECT, SERVER_KEY, ours
from test_openai import ASK, SDK


class Endpoints(SDK):
    def test_models(self):
        self.assertEqual({model.id for model in self.client.models.list()}, {"gpt-4.1", "o3"})
        self.assertEqual(self.client.models.retrieve("ft:gpt-4.1:acme::a1").id,
                         "ft:gpt-4.1:acme::a1")

    def test_embeddings(self):
        # The SDK asks for base64 by itself.
        answer = self.client.embeddings.create(model="text-embedding-3-small", input=["a", "bc"])
        self.assertEqual([list(one.embedding[:2]) for one in answer.data], [[0.5, -0.25]] * 2)
        plain = self.client.embeddings.create(
            model="text-embedding-3-small", input="a", encoding_format="float")
        self.assertEqual(plain.data[0].embedding, [0.5, -0.25, 1 / 1024])

    def test_responses(self):
        answer = self.client.responses.create(model="gpt-4.1", input="How does it begin?")
        self.assertEqual(answer.output_text, shapes.TEXT)
        self.assertEqual(answer.usage.total_tokens, 42)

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
        answer = self.client.images.generate(model="gpt-image-1", prompt="A dot.")
        self.assertEqual(base64.b64decode(answer.data[0].b64_json), shapes.PNG)
        self.assertEqual(answer.usage.total_tokens, 100)

    def test_images_are_cancelled(self):
        self.provider.answer([self.gate()])
        with self.assertRaises(openai.APITimeoutError):
            self.client.images.generate(model="gpt-image-1", prompt="A dot.", timeout=0.5)
        self.assertTrue(self.provider.request().gone.wait(30))

    def test_transcriptions(self):
        sound = bytes(range(256)) * 2000
        file = io.BytesIO(sound)
        file.name = "said.wav"
        answer = self.client.audio.transcriptions.create(model="gpt-4o-transcribe", file=file)
        self.assertEqual(answer.text, "What was said.")
        request = self.provider.request()
        self.assertTrue(request.value("content-type").startswith("multipart/form-data; boundary="))
        self.assertIn(b"\r\n\r\n" + sound + b"\r\n--", request.body)

    def test_speech(self):
        with self.client.audio.speech.with_streaming_response.create(
                model="gpt-4o-mini-tts", voice="coral", input="Hello") as answer:
            self.assertEqual(answer.headers["content-type"], "audio/mpeg")
            self.assertEqual(b"".join(answer.iter_bytes()), shapes.SPEECH)

    def test_what_nobody_knows(self):
        with self.assertRaises(openai.NotFoundError) as raised:
            self.client.get("/no/such/thing", cast_to=object)
        self.assertIn("Invalid URL", raised.exception.message)
        self.provider.answer(shapes.whole({"object": "list", "data": [], "has_more": False}))
        self.assertEqual(self.client.files.list(purpose="batch", limit=3).data, [])
        self.assertEqual(self.provider.request(1).target, "/v1/files?limit=3&purpose=batch")
        self.provider.answer(shapes.whole({"id": "file-1", "object": "file", "deleted": True}))
        self.assertTrue(self.client.files.delete("file-1").deleted)

    @ours
    def test_methods_that_could_tell_the_key_or_mean_nothing(self):
        for method in ("TRACE", "OPTIONS", "LINK", "PURGE"):
            for path in ("/v1/models", "/v1/chat/completions", "/v1/no/such/thing"):
                wire = self.wire().ask(method, path)
                self.refused(wire, 405, code="method_not_allowed")
                self.assertIn("POST", wire.fields["allow"])
        self.assertEqual(self.provider.requests, [])

    @ours
    def test_the_key_of_the_client_stays_here(self):
        self.client.models.list()
        self.client.chat.completions.create(model="gpt-4.1", messages=ASK)
        for request in self.provider.requests:
            self.assertEqual(request.values("authorization"), [f"Bearer {SERVER_KEY}"])
            self.assertNotIn(CLIENT_KEY.encode(), request.head + request.body)


class Realtime(SDK):
    def test_with_the_sdk(self):
        with self.client.realtime.connect(model="gpt-realtime") as connection:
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
                       max_size=None, **options)

    @ours
    def test_keys_of_the_providers_are_not_given_out(self):
        def ask(client):
            return [lambda: client.realtime.client_secrets.create(),
                    *(lambda path=path: client.post(f"/{path}", body={}, cast_to=object)
                      for path in ("realtime/sessions", "realtime/transcription_sessions",
                                   "realtime/calls", "chatkit/sessions"))]

        for request in ask(self.client):
            with self.assertRaises(openai.PermissionDeniedError) as raised:
                request()
            self.assertIn("--allow-uncounted", raised.exception.message)
        self.assertEqual(self.provider.requests, [])
        gateway = self.start("--allow-uncounted")
        with openai.OpenAI(base_url=gateway.url, api_key=CLIENT_KEY, max_retries=0) as client:
            for request in ask(client):
                self.provider.answer(shapes.whole({"value": "ek_1", "expires_at": 1}))
                request()
        self.assertEqual(len(self.provider.requests), 5)

    def test_as_browsers_do_with_the_key_in_a_subprotocol(self):
        with self.connect(subprotocols=[
                "realtime", f"openai-insecure-api-key.{CLIENT_KEY}"]) as socket:
            self.assertEqual(socket.subprotocol, "realtime")
            self.assertEqual(json.loads(socket.recv(30))["type"], "session.created")
        request = self.provider.request()
        self.assertEqual(request.target, "/v1/realtime?model=gpt-realtime")
        if not DIRECT:
            self.assertNotIn(CLIENT_KEY.encode(), request.head)
            self.assertEqual(request.values("authorization"), [f"Bearer {SERVER_KEY}"])

    def test_messages_of_all_sizes_in_both_directions(self):
        with self.connect() as socket:
            socket.recv(30)
            for size in (0, 1, 125, 126, 65_535, 65_536, 3 << 20):
                data = bytes(range(256)) * (size // 256) + bytes(size % 256)
                socket.send(data)
                self.assertEqual(socket.recv(30), data)
            # In fragments.
            socket.send([b"a", b"b", b"c"])
            self.assertEqual(socket.recv(30), b"abc")

    def test_how_the_provider_ends_it_is_how_it_ends(self):
        with self.connect() as socket:
            socket.recv(30)
            socket.send("close 4001")
            with self.assertRaises(ConnectionClosed) as raised:
                socket.recv(30)
        self.assertEqual((raised.exception.rcvd.code, raised.exception.rcvd.reason),
                         (4001, "as you say"))

    def test_who_leaves_ends_it_there_too(self):
        socket = self.connect()
        socket.recv(30)
        socket.socket.shutdown(2)
        self.assertTrue(self.provider.request().gone.wait(30))

    def test_what_is_refused_there_is_refused_here(self):
        self.provider.answer(shapes.error(404, "No such model.", code="model_not_found"))
        with self.assertRaises(InvalidStatus) as raised:
            self.connect()
        self.assertEqual(raised.exception.response.status_code, 404)
        error = json.loads(raised.exception.response.body)["error"]
        self.assertEqual(error["code"], "model_not_found")


if __name__ == "__main__":
    unittest.main()
