"""Keep-alives, comments and heartbeats must not disturb the OpenAI and Anthropic SDKs."""

import json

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

AGENT = {"Cortex-Mode": "true"}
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
    variables = {"SSE_KEEP_ALIVE_INTERVAL": "20ms", "RATE_LIMIT_PER_INTERVAL": "1000000"}

    def setUp(self):
        super().setUp()
        self.pause = self.gate()
        self.http = http = httpx2.Client(event_hooks={"response": [self.tap]})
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

    def chat(self, headers):
        with self.create(stream=True, extra_headers=headers) as stream:
            return "".join(chunk.choices[0].delta.content or "" for chunk in stream)

    def chat_helper(self, headers):
        with self.client.chat.completions.stream(model="gpt-4.1", messages=PROMPT,
                                                 extra_headers=headers) as stream:
            return stream.get_final_completion().choices[0].message.content

    def responses(self, headers):
        events = list(self.client.responses.create(model="gpt-4.1", input="Begin.", stream=True,
                                                   extra_headers=headers))
        self.assertEqual({event.type.split(".")[0] for event in events}, {"response"})
        return "".join(event.delta for event in events if event.type.endswith(".delta"))

    def responses_helper(self, headers):
        with self.client.responses.stream(model="gpt-4.1", input="Begin.",
                                          extra_headers=headers) as stream:
            return stream.get_final_response().output_text

    def messages(self, headers):
        events = self.anthropic.messages.create(model="gpt-4.1", max_tokens=99, messages=PROMPT,
                                                stream=True, extra_headers=headers)
        return "".join(event.delta.text for event in events if event.type == "content_block_delta")

    def messages_helper(self, headers):
        with self.anthropic.messages.stream(model="gpt-4.1", max_tokens=99, messages=PROMPT,
                                            extra_headers=headers) as stream:
            return stream.get_final_text()

    @property
    def readers(self):
        return (self.chat, self.chat_helper, self.responses, self.responses_helper, self.messages,
                self.messages_helper)

    def check_all_streams(self, steps):
        for read in self.readers:
            for headers in ({}, AGENT):
                with self.subTest(read.__name__, headers=headers):
                    self.pause = self.gate()
                    self.insert(steps)
                    self.assertEqual(read(headers), TEXT)

    def test_a_pause_between_events(self):
        self.check_all_streams(lambda event: [self.pause, event])

    def test_a_pause_inside_an_event(self):
        self.check_all_streams(lambda event: [event[:40], self.pause, event[40:]])

    def test_heartbeats_of_the_provider(self):
        self.check_all_streams(lambda event: [*HEARTBEATS, event])

    def test_codex_gets_events_that_reset_its_idle_timer(self):
        self.insert(lambda event: [self.pause, event])
        response = self.http.post(
            f"{self.gateway.url}/responses",
            headers={"originator": "codex_exec"},
            json={"model": "gpt-4.1", "input": "Begin.", "stream": True})
        self.assertIn('event: keepalive\ndata: {"type":"keepalive"}\n\n', response.text)

    def test_progress_of_an_agent_after_its_first_words(self):
        def speak_and_call(request):
            call = ("open_url", json.dumps({"url": self.site.url}))
            chunks = [shapes.chunk(request.json, {"role": "assistant", "content": "Reading. "}),
                      *shapes.chunks(request.json, None, [call])]
            return shapes.stream(*map(shapes.event, chunks))

        self.site.pages["/"] = "text/plain", "Nine."
        for read in self.readers:
            with self.subTest(read.__name__):
                self.provider.enqueue(speak_and_call, shapes.chat("At nine."))
                self.assertRegex(read(AGENT), r"^Reading\.\s+At nine\.$")
                self.assertIn(b"\n: reading 127.0.0.1", self.body.received)
