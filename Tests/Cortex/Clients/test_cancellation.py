"""A client disconnect cancels the provider request at once, in every phase."""

import statistics
import threading
import time

import shapes
from servers import Case
from test_errors import PROMPT, CHAT, OPEN, STREAM
from testbed import SOAK, TIMEOUT, eventually, size

# The median time until the provider sees the end, in seconds. Asserted only under soak.
MAX_SECONDS = 0.1
TIMES = size(2, 20)


class Cancellation(Case):
    def disconnect(self, script, body, phase, path=CHAT, read=lambda wire: None, **headers):
        """Disconnects in `phase` several times, and checks that the provider sees each disconnect.
        """
        taken = []
        for number in range(TIMES):
            gate = self.gate()
            self.provider.enqueue([*script, gate])
            wire = self.wire().post(path, body, **headers)
            gate.wait()
            read(wire)
            request = self.provider.request(number)
            # Alternate between FIN and RST.
            end = time.monotonic()
            wire.reset() if number % 2 else wire.close()
            self.assertTrue(request.disconnected.wait(TIMEOUT), "the provider did not see the end")
            self.assertEqual(request.disconnected_phase, phase)
            taken.append(request.disconnected_at - end)
        if SOAK:
            self.assertLess(statistics.median(taken), MAX_SECONDS)

    def test_before_the_first_token_of_a_stream(self):
        self.disconnect([], STREAM, "waiting", Cortex_Resumable="false")

    def test_between_head_and_first_token(self):
        self.disconnect([shapes.head(kind="text/event-stream")], STREAM, "responding",
                   Cortex_Resumable="false")

    def test_in_the_middle_of_a_stream(self):
        def read(wire):
            wire.head()
            next(wire.events())

        self.disconnect([OPEN], STREAM, "responding", read=read, Cortex_Resumable="false")

    def test_without_a_stream(self):
        self.disconnect([], PROMPT, "waiting")

    def test_without_a_stream_in_the_body(self):
        self.disconnect([shapes.head() + shapes.http_chunk(b"{")], PROMPT, "responding")

    def test_responses(self):
        self.disconnect([], {"model": "gpt-4.1", "input": "Hi"}, "waiting", "/v1/responses")
        self.provider.reset()
        self.disconnect([OPEN], {"model": "gpt-4.1", "input": "Hi", "stream": True}, "responding",
                   "/v1/responses", Cortex_Resumable="false")

    def test_images(self):
        self.disconnect([], {"model": "gpt-image-1", "prompt": "A dot."}, "waiting",
                   "/v1/images/generations")

    def test_messages(self):
        body = {**PROMPT, "max_tokens": 100}
        self.disconnect([], body, "waiting", "/v1/messages", anthropic_version="2023-06-01")
        self.provider.reset()
        self.disconnect([OPEN], {**body, "stream": True}, "responding", "/v1/messages",
                   anthropic_version="2023-06-01", Cortex_Resumable="false")

    def test_disconnect_during_the_upload(self):
        wire = self.wire().send(f"POST {CHAT} HTTP/1.1\r\nHost: a\r\nContent-Length: 1000\r\n\r\n"
                                "{".encode())
        wire.reset()
        self.assertEqual(self.wire().post(CHAT, PROMPT).response()[0], 200)

    def test_many_at_once(self):
        gates = [self.gate() for _ in range(size(20, 100))]
        self.provider.enqueue(*([OPEN, gate] for gate in gates))
        wires = [self.wire().post(CHAT, STREAM, Cortex_Resumable="false") for _ in gates]
        for gate in gates:
            gate.wait()
        requests = [self.provider.request(number) for number in range(len(gates))]
        threads = [threading.Thread(target=wire.reset) for wire in wires]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        eventually(lambda: all(request.disconnected.is_set() for request in requests),
                   "all have ended")

    def test_other_streams_continue(self):
        gate = self.gate()
        rest = shapes.stream(shapes.event(shapes.chunk(PROMPT, {"content": " on"})))[1:]
        self.provider.enqueue([OPEN, self.gate()], [OPEN, gate, *rest])
        first, second = self.wire(), self.wire()
        first.post(CHAT, STREAM, Cortex_Resumable="false").head()
        second.post(CHAT, STREAM, Cortex_Resumable="false").head()
        first.reset()
        self.assertTrue(self.provider.request(0).disconnected.wait(TIMEOUT))
        gate.open()
        self.assertEqual(list(second.events())[-1].data, b"[DONE]")
        self.assertFalse(self.provider.request(1).disconnected.is_set())
