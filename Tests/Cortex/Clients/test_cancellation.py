"""A client disconnect cancels the provider request in every phase, once the gateway has read on for its usage."""

import itertools
import statistics
import threading
import time

import hosted
import shapes
from costs import PRICE, CostCase
from servers import Case
from test_errors import CHAT, OPEN, PROMPT, STREAM
from testbed import SOAK, TIMEOUT, eventually, size

# The median time until the provider sees the end, in seconds. Asserted only under soak.
MAX_SECONDS = 0.1
READ_ON_SECONDS = 2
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
            self.assertLess(statistics.median(taken), MAX_SECONDS + READ_ON_SECONDS)

    def test_before_the_first_token_of_a_stream(self):
        self.disconnect([], STREAM, "waiting")

    def test_between_head_and_first_token(self):
        self.disconnect([shapes.head(kind="text/event-stream")], STREAM, "responding")

    def test_in_the_middle_of_a_stream(self):
        def read(wire):
            wire.head()
            next(wire.events())

        self.disconnect([OPEN], STREAM, "responding", read=read)

    def test_without_a_stream(self):
        self.disconnect([], PROMPT, "waiting")

    def test_without_a_stream_in_the_body(self):
        self.disconnect([shapes.head() + shapes.http_chunk(b"{")], PROMPT, "responding")

    def test_responses(self):
        self.disconnect([], {"model": "gpt-4.1", "input": "Hi"}, "waiting", "/v1/responses")
        self.provider.reset()
        self.disconnect([OPEN], {"model": "gpt-4.1", "input": "Hi", "stream": True}, "responding",
                   "/v1/responses")

    def test_images(self):
        self.disconnect([], {"model": "gpt-image-1", "prompt": "A dot."}, "waiting",
                   "/v1/images/generations")

    def test_messages(self):
        body = {**PROMPT, "max_tokens": 100}
        self.disconnect([], body, "waiting", "/v1/messages", anthropic_version="2023-06-01")
        self.provider.reset()
        self.disconnect([OPEN], {**body, "stream": True}, "responding", "/v1/messages",
                   anthropic_version="2023-06-01")

    def test_disconnect_during_the_upload(self):
        wire = self.wire().send(f"POST {CHAT} HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1000\r\n\r\n"
                                "{".encode())
        wire.reset()
        self.assertEqual(self.wire().post(CHAT, PROMPT).response()[0], 200)

    def test_many_at_once(self):
        gates = [self.gate() for _ in range(size(20, 100))]
        self.provider.enqueue(*([OPEN, gate] for gate in gates))
        wires = [self.wire().post(CHAT, STREAM) for _ in gates]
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
        first.post(CHAT, STREAM).head()
        second.post(CHAT, STREAM).head()
        first.reset()
        self.assertTrue(self.provider.request(0).disconnected.wait(TIMEOUT))
        gate.open()
        self.assertEqual(list(second.events())[-1].data, b"[DONE]")
        self.assertFalse(self.provider.request(1).disconnected.is_set())


class ClosingAnSDKStream(CostCase):
    """A stop button cancels the provider request, and the text so far is charged exactly once."""

    def four_words(self, request):
        """A script that sends "It was a bright" and then stays silent."""
        words = shapes.words(shapes.TEXT)
        if request.path == "/v1/completions":
            steps = shapes.stream(*(shapes.event({"choices": [{"text": word}]}) for word in words))
        elif request.path == "/v1/messages":
            message = {"id": "msg_1", "role": "assistant", "content": [], "usage": {"input_tokens": 19}}
            steps = shapes.stream(*hosted.MESSAGES.encode([
                {"type": "message_start", "message": message},
                {"type": "content_block_start", "index": 0, "content_block": {"type": "text", "text": ""}},
                *({"type": "content_block_delta", "index": 0, "delta": {"type": "text_delta", "text": word}}
                  for word in words)]))
        else:
            steps = shapes.default_response(request)
        for step in steps:
            yield step
            if b"bright" in step:
                yield self.gate()

    def tokens(self, gateway, usage):
        name = f'processed_tokens_total{{model="gpt-4.1",usage="{usage}"}}'
        return eventually(lambda: gateway.metrics().get(name), f"the {usage} is counted")

    def remaining(self, gateway):
        """Reads the token budget with a request that fails, which is free."""
        self.provider.enqueue(shapes.error(400))
        with self.wire(gateway).post(CHAT, PROMPT, X_Api_Key="ada") as wire:
            wire.response()
            return int(wire.headers["x-ratelimit-remaining-tokens"])

    def check(self, resource, upstreams=hosted.APIS, modes=("false", "true"), **params):
        """Closes a stream of `resource(gateway)` for each API of the provider, also as an agent."""
        for upstream, agent in itertools.product(upstreams, modes):
            with self.subTest(upstream=upstream.name, agent=agent):
                gateway = self.priced(
                    "--upstream-apis", upstream.name, "--budget", "100",
                    RATE_LIMIT_PER_INTERVAL="1000000", RATE_LIMIT_INTERVAL_SECONDS="3600",
                    # The gateway must notice the disconnect without a failed write.
                    SSE_KEEP_ALIVE_INTERVAL="10m")
                before = self.remaining(gateway)
                self.provider.reset()
                self.provider.enqueue(self.four_words)
                with resource(gateway).create(**params, stream=True, extra_headers={"Cortex-Mode": agent}) as stream:
                    while "bright" not in repr(next(stream)):
                        pass
                    request = self.provider.request()
                    self.assertFalse(request.disconnected.is_set())
                self.assertTrue(request.disconnected.wait(TIMEOUT), "the request is cancelled")
                eventually(lambda: gateway.metrics()["cortex_requests_in_flight"] == 0, "it is over")
                self.assertEqual(len(self.provider.requests), 1)
                self.assertEqual(gateway.metrics()['cortex_broken_streams_total{cause="client_left"}'], 1)
                self.assert_charged_once(gateway, before)

    def assert_charged_once(self, gateway, before):
        prompt = self.tokens(gateway, "input")
        cost = (prompt * PRICE["input"] + 4 * PRICE["output"]) / 1e6
        eventually(lambda: before - self.remaining(gateway) == prompt + 4,
                   "the rest of the reservation is released")
        spend = eventually(lambda: (found := self.spend(gateway))["models"] and found, "it is charged")
        self.assertEqual(spend["models"], [
            {"model": "gpt-4.1", "cost": cost, "requests": 1, "input_tokens": prompt, "cached_input_tokens": 0,
             "output_tokens": 4, "estimated_requests": 1}])
        self.assertEqual(spend["budget"]["spent"], cost)
        self.assertEqual(self.tokens(gateway, "output"), 4)

    def test_cancels_a_chat_completion(self):
        self.check(lambda gateway: self.openai(gateway).chat.completions, **PROMPT, max_tokens=1000)

    def test_cancels_a_response(self):
        self.check(lambda gateway: self.openai(gateway).responses, model="gpt-4.1", input="Hi", max_output_tokens=1000)

    def test_cancels_a_message(self):
        self.check(lambda gateway: self.anthropic(gateway).messages, **PROMPT, max_tokens=1000)

    def test_cancels_a_stream_that_is_passed_through(self):
        self.check(lambda gateway: self.openai(gateway).completions, [hosted.CHAT], ["false"],
                   model="gpt-4.1", prompt="Hi", max_tokens=1000)
