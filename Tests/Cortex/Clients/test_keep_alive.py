"""Keep-alives, comments and heartbeats must not disturb the OpenAI and Anthropic SDKs."""

import anthropic
import httpx2
import openai
import shapes
from agents import AgentCase
from servers import CLIENT_KEY
from shapes import TEXT
from steps import Gate
from test_openai import PROMPT
from testbed import TIMEOUT

HEARTBEATS = [
    b": OPENROUTER PROCESSING\n\n", b":\n\n", b"\n\n", b"id: 7\n\n", b"retry: 3000\n\n",
    b"data:\n\n", b"data: \r\n\r\n", b"data\n\n", b"data: {}\n\n", b"data: ping\n\n",
    b"data: : keep-alive\n\n", b"event: ping\n\n", b"event: ping\ndata: 2026-01-01 12:00:00\n\n",
    b'event: ping\ndata: {"type": "ping"}\n\n', b'data: {"type":"ping"}\n\n',
    b'event: keepalive\ndata: {"type":"keepalive","sequence_number":3}\n\n']


class Tap(httpx2.SyncByteStream):
    """A response body that opens a gate once a keep-alive has followed the first event."""

    def __init__(self, stream, gate):
        self.stream, self.gate, self.received = stream, gate, b""

    def __iter__(self):
        for data in self.stream:
            self.received += data
            if b": keep-alive" in self.received.partition(b"data:")[2]:
                self.gate.open()
            yield data

    def close(self):
        self.stream.close()


class KeepAlive(AgentCase):
    variables = {"SSE_KEEP_ALIVE_INTERVAL": "20ms"}

    def setUp(self):
        super().setUp()
        self.pause = self.gate()
        http = httpx2.Client(event_hooks={"response": [self.tap]})
        self.addCleanup(http.close)
        self.client = self.connect(openai.OpenAI, http_client=http)
        self.anthropic = anthropic.Anthropic(
            base_url=f"http://{self.gateway.address}", api_key=CLIENT_KEY, max_retries=0,
            timeout=TIMEOUT, http_client=http)

    def tap(self, response):
        response.stream = self.body = Tap(response.stream, self.pause)

    def insert(self, steps):
        """Scripts the usual stream, with its sixth event replaced by `steps(event)`."""
        def script(request):
            head, *events = shapes.default_response(request)
            event = events[5].partition(b"\r\n")[2][:-2]
            events[5:6] = [step if isinstance(step, Gate) else shapes.http_chunk(step)
                           for step in steps(event)]
            return [head, *events]

        self.provider.enqueue(script)

    # Each reader returns the text of one streamed response.

    def chat(self, **headers):
        with self.create(stream=True, extra_headers=headers) as stream:
            return "".join(chunk.choices[0].delta.content or "" for chunk in stream)

    def chat_without_ids(self):
        return self.chat(**{"Cortex-Resumable": "false"})

    def agent_chat(self):
        return self.chat(**{"Cortex-Mode": "true"})

    def responses(self):
        with self.client.responses.stream(model="gpt-4.1", input="Begin.") as stream:
            events = list(stream)
        self.assertEqual({event.type.split(".")[0] for event in events}, {"response"})
        return "".join(event.delta for event in events if event.type.endswith(".delta"))

    def messages(self):
        with self.anthropic.messages.stream(model="gpt-4.1", max_tokens=99,
                                            messages=PROMPT) as stream:
            return stream.get_final_text()

    def check_all_streams(self, steps):
        for read in (self.chat, self.chat_without_ids, self.agent_chat, self.responses,
                     self.messages):
            with self.subTest(read.__name__):
                self.pause = self.gate()
                self.insert(steps)
                self.assertEqual(read(), TEXT)

    def test_a_pause_between_events(self):
        self.check_all_streams(lambda event: [self.pause, event])

    def test_a_pause_inside_an_event(self):
        self.check_all_streams(lambda event: [event[:40], self.pause, event[40:]])

    def test_heartbeats_of_the_provider(self):
        self.check_all_streams(lambda event: [*HEARTBEATS, event])

    def test_a_pause_in_a_resumed_stream(self):
        self.insert(lambda event: [self.pause, event])
        wire = self.wire().post(
            "/v1/chat/completions", {"model": "gpt-4.1", "messages": PROMPT, "stream": True})
        self.assertEqual(wire.head(), 200)
        first = next(wire.events())
        wire.close()
        self.assertEqual(self.chat(**{"Last-Event-ID": first.id}), TEXT)

    def test_progress_of_an_agent_after_its_first_words(self):
        def speak_and_call(request):
            call = ("open_url", f'{{"url": "{self.site.url}"}}')
            chunks = [shapes.chunk(request.json, {"role": "assistant", "content": "Reading. "}),
                      *shapes.chunks(request.json, None, [call])]
            return shapes.stream(*map(shapes.event, chunks))

        self.site.pages["/"] = "text/plain", "Nine."
        self.provider.enqueue(speak_and_call, shapes.chat("At nine."))
        self.assertRegex(self.agent_chat(), r"^Reading\.\s+At nine\.$")
        self.assertIn(b"\n: reading 127.0.0.1", self.body.received)
