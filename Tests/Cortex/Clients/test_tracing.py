"""The exported spans, decoded with OpenTelemetry's own message definitions."""

import base64
import itertools
import json
import types

from google.protobuf import json_format
from opentelemetry.proto.collector.trace.v1.trace_service_pb2 import ExportTraceServiceRequest
from opentelemetry.proto.trace.v1.trace_pb2 import Span, Status

import hosted
import shapes
from agents import Site
from provider import Provider
from servers import AGENTS, SERVER_KEY, Case
from testbed import eventually, free_port

SECRET = "confidential"
PROMPT = [{"role": "user", "content": SECRET}]
REPLY = hosted.Reply([("text", SECRET)])
BODIES = {
    "chat": {"messages": PROMPT, "max_tokens": 50},
    "responses": {"input": PROMPT, "max_output_tokens": 50, "store": False},
    "messages": {"messages": PROMPT, "max_tokens": 50},
}
CHAT = {"model": "gpt-4.1", **BODIES["chat"]}
TRACES = itertools.count(1)


class Collector(Provider):
    def script(self, request):
        return shapes.buffered({})

    def spans(self, trace):
        for request in list(self.requests):
            if request.complete.is_set():
                message = json_format.Parse(request.body, ExportTraceServiceRequest())
                for span in message.resource_spans[0].scope_spans[0].spans:
                    if identifier(span.trace_id) == trace:
                        yield types.SimpleNamespace(
                            name=span.name, kind=span.kind, id=identifier(span.span_id),
                            parent=identifier(span.parent_span_id), status=span.status.code,
                            attributes={one.key: plain(one.value) for one in span.attributes})


def identifier(decoded):
    """OTLP's JSON has IDs in hexadecimal, which the Protobuf library reads as base64."""
    return base64.b64encode(decoded).decode()


def plain(value):
    content = getattr(value, value.WhichOneof("value"))
    return [*map(plain, content.values)] if value.HasField("array_value") else content


class Tracing(Case):
    @classmethod
    def setUpClass(cls):
        cls.collector = Collector()
        cls.addClassCleanup(cls.collector.stop)
        cls.variables = {"OTEL_EXPORTER_OTLP_ENDPOINT": f"http://127.0.0.1:{cls.collector.port}"}
        super().setUpClass()

    def tearDown(self):
        super().tearDown()
        for request in self.collector.requests:
            self.assertNotIn(SECRET.encode(), request.body)
            self.assertNotIn(SERVER_KEY.encode(), request.body)

    def send(self, body, path="/v1/chat/completions", gateway=None, flags="01", **headers):
        """Sends a request in a new trace, and returns the connection and the trace's ID."""
        trace = f"{next(TRACES):032x}"
        wire = self.wire(gateway).request(
            "POST", path, json.dumps(body).encode(), traceparent=f"00-{trace}-{'1' * 16}-{flags}",
            **headers)
        return wire, trace

    def span(self, trace, name):
        return eventually(
            lambda: next((span for span in self.collector.spans(trace) if span.name == name), None),
            f"the span {name} is exported")

    def assert_attributes(self, span, expected):
        self.assertEqual({name: span.attributes.get(name) for name in expected}, expected)

    def test_every_client_and_provider_api(self):
        calls = []
        for api in hosted.APIS:
            gateway = self.start("--upstream-apis", api.name)
            self.provider.script_model("gpt-4.1", api.script(REPLY))
            for client in hosted.APIS:
                for stream in (False, True):
                    body = {"model": "gpt-4.1", "stream": stream, "temperature": 0.5,
                            **BODIES[client.name]}
                    wire, trace = self.send(body, client.path, gateway)
                    self.assertEqual(wire.response()[0], 200)
                    calls.append((api, client, stream, trace, self.provider.requests[-1]))
        for api, client, stream, trace, request in calls:
            with self.subTest(provider=api.name, client=client.name, stream=stream):
                span, anthropic = self.span(trace, "chat gpt-4.1"), api is hosted.MESSAGES
                self.assertEqual((span.kind, span.status), (Span.SPAN_KIND_CLIENT, 0))
                self.assertEqual(span.parent, self.span(trace, "POST").id)
                self.assertEqual(request.values("traceparent"), [f"00-{trace}-{span.id}-01"])
                self.assert_attributes(span, {
                    "gen_ai.operation.name": "chat",
                    "gen_ai.provider.name": "anthropic" if anthropic else "openai",
                    "gen_ai.request.model": "gpt-4.1", "gen_ai.response.model": "gpt-4.1",
                    "gen_ai.request.max_tokens": 50, "gen_ai.request.temperature": 0.5,
                    "gen_ai.request.stream": stream or None,
                    "gen_ai.response.id": {"chat": "chatcmpl-provider", "messages": "msg_provider",
                                           "responses": "resp_provider"}[api.name],
                    "gen_ai.response.finish_reasons": ["end_turn" if anthropic else "stop"],
                    "gen_ai.usage.input_tokens": 100, "gen_ai.usage.output_tokens": 30,
                    "gen_ai.usage.cache_read.input_tokens": 60,
                    "gen_ai.usage.cache_write.input_tokens": 10 if anthropic else None,
                    "gen_ai.usage.reasoning.output_tokens": 12,
                    "server.address": "127.0.0.1", "server.port": self.provider.port,
                    "error.type": None})

    def test_failover_is_one_span_that_names_the_last_provider(self):
        path = self.gateway.directory / "upstreams.json"
        path.write_text(json.dumps({"upstreams": [
            {"name": "down", "base_url": f"http://127.0.0.1:{free_port()}/v1"},
            {"name": "local", "base_url": self.provider.url, "profile": "vllm",
             "names": {"gpt-4.1": "qwen"}}]}))
        wire, trace = self.send({**CHAT, "n": 2}, gateway=self.start("--upstreams", path))
        self.assertEqual(wire.response()[0], 200)
        self.assert_attributes(self.span(trace, "chat qwen"), {
            "gen_ai.provider.name": "vllm", "cortex.upstream.name": "local", "error.type": None,
            "gen_ai.request.choice.count": 2, "gen_ai.response.finish_reasons": ["stop", "stop"]})

    def test_failures(self):
        first = shapes.event(shapes.chunk(CHAT, {"content": SECRET}))
        calls = []
        for script, expected in [
            (shapes.error(403, SECRET), {"error.type": "403", "gen_ai.response.id": None}),
            (shapes.stream(first, done=False),
             {"error.type": "502", "gen_ai.response.finish_reasons": ["error"]}),
            (shapes.stream(first, *hosted.CHAT.failures(SECRET)), {"error.type": "502"}),
        ]:
            self.provider.enqueue(script)
            wire, trace = self.send({**CHAT, "stream": True})
            wire.response()
            calls.append((trace, expected))
        for trace, expected in calls:
            span = self.span(trace, "chat gpt-4.1")
            self.assertEqual(span.status, Status.STATUS_CODE_ERROR)
            # Estimated usage is not reported.
            self.assert_attributes(span, {**expected, "gen_ai.usage.input_tokens": None})

    def test_stream_whose_client_disconnects(self):
        self.provider.enqueue(shapes.stream(shapes.event(shapes.chunk(CHAT, {"content": "So"})), self.gate()))
        wire, trace = self.send({**CHAT, "stream": True})
        wire.until(b"data: ")
        wire.close()
        self.span(trace, "POST")
        self.assert_attributes(self.span(trace, "chat gpt-4.1"), {"error.type": "cancelled"})

    def test_embeddings_and_an_unsampled_trace(self):
        wire, unsampled = self.send(CHAT, flags="00")
        wire.response()
        wire, trace = self.send({"model": "small", "input": SECRET}, "/v1/embeddings")
        wire.response()
        self.assert_attributes(self.span(trace, "embeddings small"), {
            "gen_ai.operation.name": "embeddings", "gen_ai.usage.input_tokens": 8})
        self.assertEqual([*self.collector.spans(unsampled)], [])

    def test_agent(self):
        site = self.enterContext(Site())
        site.pages[f"/{SECRET}"] = ("text/plain", SECRET)
        gateway = self.start("--agent-networks", "127.0.0.1/32", "--upstream-apis", "chat", **AGENTS)
        for api, stream in [(hosted.CHAT, False), (hosted.RESPONSES, True), (hosted.MESSAGES, True)]:
            call = ("open_url", json.dumps({"url": f"{site.url}/{SECRET}"}))
            self.provider.enqueue(shapes.chat(tools=[call]), shapes.chat(SECRET))
            body = {"model": "gpt-4.1", "stream": stream, **BODIES[api.name]}
            wire, trace = self.send(body, api.path, gateway, Cortex_Mode="true")
            self.assertEqual(wire.response()[0], 200)
            agent = self.span(trace, "invoke_agent")
            self.assertEqual(agent.attributes["gen_ai.usage.output_tokens"], 46)
            self.assertEqual(
                [(span.name, span.status, span.attributes.get("gen_ai.response.finish_reasons"),
                  span.attributes.get("gen_ai.usage.output_tokens"))
                 for span in self.collector.spans(trace) if span.parent == agent.id],
                [("chat gpt-4.1", 0, ["tool_calls"], 23), ("execute_tool open_url", 0, None, None),
                 ("chat gpt-4.1", 0, ["stop"], 23)])
