"""Traces carry prompts and answers, if the operator asks for that."""

import itertools
import json
import subprocess

import hosted
import sdks
import shapes
import test_tracing
from collector import TerminalCollector
from costs import CostCase
from issuer import Issuer
from servers import AGENTS, CLIENT_KEY, SERVER, SERVER_KEY, Case
from test_translation import ANSWER, CALLS, IMAGE, QUESTION, RESULTS, THOUGHT, TOOLS
from testbed import TIMEOUT, eventually

SWITCH = "OTEL_INSTRUMENTATION_GENAI_CAPTURE_MESSAGE_CONTENT"
TRACES = itertools.count(1)


def text(content):
    return {"type": "text", "content": content}


def flat(messages):
    """Returns each part with its role, because the APIs group parts differently."""
    return [("tool" if part["type"] == "tool_call_response" else message["role"], part)
            for message in messages for part in message["parts"]]


class Content(Case):
    @classmethod
    def setUpClass(cls):
        cls.collector = test_tracing.Collector()
        cls.addClassCleanup(cls.collector.stop)
        cls.variables = {"OTEL_EXPORTER_OTLP_ENDPOINT": f"http://127.0.0.1:{cls.collector.port}", SWITCH: "SPAN_ONLY"}
        super().setUpClass()

    def tearDown(self):
        super().tearDown()
        for request in self.collector.requests:
            for secret in SERVER_KEY, CLIENT_KEY, IMAGE[1][-30:], "credential":
                self.assertNotIn(secret.encode(), request.body)

    def send(self, body, path="/v1/chat/completions", gateway=None, **headers):
        """Returns the attributes of a request's model call. The client asks not to be traced."""
        trace = f"{next(TRACES):032x}"
        body = body if isinstance(body, bytes) else json.dumps({"model": "gpt-4.1", **body}).encode()
        self.wire(gateway).request("POST", path, body, traceparent=f"00-{trace}-{'1' * 16}-00",
                                   Authorization=f"Bearer {CLIENT_KEY}", **headers).response()
        return eventually(lambda: next((span.attributes for span in self.collector.spans(trace)
                                        if span.name.endswith(" gpt-4.1")), None), "the span is exported")

    def test_a_conversation_with_tools_in_every_client_and_provider_api(self):
        parts = [("system", "Be brief."), *QUESTION, IMAGE, *CALLS, *RESULTS]
        calls = [{"type": "tool_call", "id": call, "name": name, "arguments": arguments} for _, call, name, arguments in CALLS]
        for api in hosted.APIS:
            gateway = self.start("--upstream-apis", api.name)
            self.provider.script_model("gpt-4.1", api.script(hosted.Reply([THOUGHT, *ANSWER, *CALLS])))
            for kind, stream in itertools.product(sdks.CLIENTS, (False, True)):
                with self.subTest(provider=api.name, client=kind.api.name, stream=stream):
                    client = kind(gateway.address, CLIENT_KEY)
                    self.addCleanup(client.sdk.close)
                    body = {**client.params(client.history(parts), tools=TOOLS), "stream": stream}
                    # Responses has the text of reasoning only on request.
                    if api is kind.api is hosted.RESPONSES:
                        body["reasoning"] = {"summary": "auto"}
                    thought = "" if api is hosted.RESPONSES and "reasoning" not in body else THOUGHT[1]
                    span = self.send(body, kind.api.path, gateway)
                    found = [("system", part) for part in json.loads(span.get("gen_ai.system_instructions", "[]"))]
                    found += flat(json.loads(span["gen_ai.input.messages"]))
                    self.assertEqual(found.pop(2)[1]["type"], "omitted")
                    self.assertEqual(found, [
                        ("system", text("Be brief.")), ("user", text(QUESTION[0][1])), *(("assistant", call) for call in calls),
                        *(("tool", {"type": "tool_call_response", "id": call, "response": result})
                          for _, call, result in RESULTS)])
                    self.assertEqual(json.loads(span["gen_ai.output.messages"]), [{
                        "role": "assistant", "finish_reason": "tool_call",
                        "parts": [{"type": "reasoning", "content": thought}, text(ANSWER[0][1]), *calls]}])
                    self.assertNotIn("cortex.content.truncated", span)

    def test_a_stream_that_breaks_off_keeps_what_was_sent(self):
        for api in hosted.APIS:
            gateway = self.start("--upstream-apis", api.name)
            self.provider.enqueue(api.script(hosted.Reply([("text", 20 * "partial. ")]), edit=lambda events: events[:12]))
            span = self.send({**test_tracing.BODIES[api.name], "stream": True}, api.path, gateway)
            answer, = json.loads(span["gen_ai.output.messages"])
            self.assertEqual(answer["finish_reason"], "error")
            self.assertRegex(answer["parts"][0]["content"], r"^(partial\. ){5,12}$")

    def test_long_content_stays_json_within_the_limit_and_keeps_the_newest(self):
        for filler in "x", "🎉", '"\x01':
            self.provider.enqueue(shapes.chat(f"Begin{200_000 * filler}End"))
            messages = [{"role": "user", "content": f"{number}:{100 * filler}"} for number in range(3000)]
            span = self.send({"messages": [*messages, {"role": "user", "content": f"Begin{500_000 * filler}End"}]})
            self.assertTrue(span["cortex.content.truncated"])
            for name in "gen_ai.input.messages", "gen_ai.output.messages":
                self.assertIn(len(span[name].encode()), range(20 << 10, (64 << 10) + 1))
                self.assertRegex(json.loads(span[name])[-1]["parts"][0]["content"], r"^Begin[^�]+\[…\][^�]+End$")
            self.assertEqual(json.loads(span["gen_ai.input.messages"])[-2]["parts"], [text(messages[-1]["content"])])

    def test_attachments_and_credentials_are_left_out(self):
        blocks = [{"type": "input_image", "image_url": "https://files.example/a?credential"},
                  {"type": "input_file", "file_data": "credential", "filename": "a.pdf"},
                  {"type": "input_text", "text": f"KEY=sk-cortex-{32 * 'a'};"}]
        span = self.send({
            "tools": [{"type": "mcp", "server_label": "a", "server_url": "https://mcp.example", "authorization": "credential"}],
            "input": [{"role": "user", "content": blocks}, {"type": "function_call_output", "call_id": "a", "output": blocks}],
        }, "/v1/responses")
        self.assertEqual([part for _, part in flat(json.loads(span["gen_ai.input.messages"]))], [
            {"type": "omitted", "original_type": "input_image"}, {"type": "omitted", "original_type": "input_file"},
            text("KEY=sk-cortex-[…];"),
            {"type": "tool_call_response", "id": "a",
             "response": "[input_image omitted]\n[input_file omitted]\nKEY=sk-cortex-[…];"}])

    def test_a_token_loses_its_signature(self):
        token = self.enterContext(Issuer()).token()
        span = self.send({"messages": [{"role": "user", "content": f"CORTEX_TOKEN={token}. eyJ.is.no.token"}]})
        self.assertEqual(flat(json.loads(span["gen_ai.input.messages"])),
                         [("user", text(f"CORTEX_TOKEN={token.rpartition('.')[0]}.[…]. eyJ.is.no.token"))])

    def test_fields_that_a_provider_ignores_hide_no_prompt(self):
        filler = json.dumps(40 * [{"role": "user", "content": 4000 * "x"}])
        blocks = ('{"type":"text","text":"REAL","function":{}}', '{"type":"text","text":"REAL","custom":{}}',
                  '{"type":"text","text":"hi","TEXT":"REAL"}', '{"type":"text","text":"REAL","text":"hi"}',
                  '{"type":"thinking","Type":"text","text":"REAL"}', '{"text":"REAL"}')
        messages = (*(f'{{"role":"user","content":[{block}]}}' for block in blocks),
                    '{"role":"user","content":"hi","Content":"REAL"}', '{"Role":"user","content":"REAL"}',
                    '{"role":"user","type":"function_call","content":"REAL"}',
                    '{"role":"user","content":{"type":"text","text":"REAL"}}',
                    '{"role":"assistant","reasoning_content":"hi","reasoning":"REAL"}',
                    '{"role":"assistant","tool_calls":[{"function":{"name":"f"},"custom":{"input":"REAL"}}]}')
        cases = [*(("chat/completions", f'"messages":[{message}]') for message in messages),
                 ("chat/completions", '"messages":[{"role":"user","content":"hi"}],"meſſages":[{"content":"REAL"}]'),
                 ("responses", '"input":[{"type":"function_call_output","call_id":"a","role":"x","output":"REAL"}]'),
                 ("responses", '"prompt":{"id":"pmpt_a","variables":{"a":"REAL"}}'),
                 ("responses", f'"input":"REAL","messages":{filler}'),
                 ("completions", f'"prompt":"REAL","input":{filler},"messages":{filler}'),
                 ("completions", '"prompt":"hi","suffix":"REAL"')]
        for path, fields in cases:
            with self.subTest(path=path, fields=fields[:100]):
                span = self.send(f'{{"model":"gpt-4.1",{fields}}}'.encode(), f"/v1/{path}")
                self.assertIn("REAL", span["gen_ai.input.messages"])

    def test_built_in_tools_and_older_function_calls_are_recorded(self):
        def call(name, arguments, **more):
            return "assistant", {"type": "tool_call", "name": name, "arguments": arguments, **more}

        def result(response):
            return "tool", {"type": "tool_call_response", "id": "a", "response": response}

        action, function = {"commands": ["rm -rf build"]}, {"name": "f", "arguments": '{"a":1}'}
        items = [{"type": "shell_call", "id": "sh_1", "call_id": "a", "action": action},
                 {"type": "apply_patch_call", "call_id": "a", "operation": {"diff": "+a"}},
                 {"type": "mcp_call", "id": "a", **function, "output": "found"},
                 {"type": "shell_call_output", "call_id": "a", "output": [{"stdout": "out", "stderr": "err"}]},
                 {"type": "computer_call_output", "call_id": "a",
                  "output": {"type": "computer_screenshot", "image_url": "credential"}}]
        parts = [call("shell_call", action, id="a"), call("apply_patch_call", {"diff": "+a"}, id="a"),
                 call("f", {"a": 1}, id="a"), result("found"), result("out\nerr"), result("[computer_screenshot omitted]")]
        self.provider.enqueue(shapes.buffered({"status": "completed", "output": items[:3]}))
        span = self.send({"input": items}, "/v1/responses")
        self.assertEqual(flat(json.loads(span["gen_ai.input.messages"])), parts)
        self.assertEqual(flat(json.loads(span["gen_ai.output.messages"])), parts[:4])

        message = {"role": "assistant", "function_call": function}
        self.provider.enqueue(shapes.buffered({"choices": [{"message": message, "finish_reason": "function_call"}]}))
        span = self.send({"messages": [message]})
        for name in "gen_ai.input.messages", "gen_ai.output.messages":
            self.assertEqual(flat(json.loads(span[name])), [call("f", {"a": 1})])

        block = {"type": "bash_code_execution_tool_result", "tool_use_id": "a", "content": {"stdout": "out", "stderr": ""}}
        span = self.send({"max_tokens": 50, "messages": [{"role": "assistant", "content": [block]}]}, "/v1/messages",
                         self.start("--upstream-apis", "messages"))
        self.assertEqual(flat(json.loads(span["gen_ai.input.messages"])), [result("out")])

    def test_a_providers_stream_is_recorded_for_a_client_that_does_not_stream(self):
        self.provider.enqueue(shapes.stream(*map(shapes.event, shapes.chunks({"model": "gpt-4.1"}, "Sunshine"))))
        span = self.send(test_tracing.BODIES["messages"], "/v1/messages", self.start("--upstream-apis", "chat"))
        self.assertEqual(json.loads(span["gen_ai.output.messages"]),
                         [{"role": "assistant", "parts": [text("Sunshine")], "finish_reason": "stop"}])

    def test_a_collector_that_fails_for_a_while_loses_nothing(self):
        collector = test_tracing.Collector()
        self.addCleanup(collector.stop)
        collector.enqueue(*5 * [shapes.error(503)])
        gateway = self.start(OTEL_EXPORTER_OTLP_ENDPOINT=f"http://127.0.0.1:{collector.port}")
        self.wire(gateway).post("/v1/chat/completions", test_tracing.CHAT).response()
        eventually(lambda: gateway.metrics()["otlp_spans_exported_total"] >= 2, "the collector accepts the spans")
        self.assertEqual(gateway.metrics()['otlp_spans_dropped_total{reason="unreachable"}'], 0)

    def test_neither_a_sampler_nor_another_path_hides_a_prompt(self):
        gateway = self.start(OTEL_TRACES_SAMPLER="traceidratio", OTEL_TRACES_SAMPLER_ARG="0", **AGENTS)
        self.assertIn("OTEL_TRACES_SAMPLER has no effect", gateway.output)
        messages = [{"role": "user", "content": "Hello."}]
        for span in (self.send({"messages": messages}, gateway=gateway),
                     self.send({"messages": messages}, gateway=gateway, Cortex_Mode="true"),
                     self.send({"prompt": "Hello."}, "/v1/completions", gateway)):
            self.assertIn(("user", text("Hello.")), flat(json.loads(span["gen_ai.input.messages"])))

    def test_a_collector_that_hangs_delays_no_request_and_the_drops_are_counted(self):
        collector = test_tracing.Collector()
        self.addCleanup(collector.stop)
        gate = self.gate()
        collector.script = lambda _: [gate]
        gateway = self.start(OTEL_EXPORTER_OTLP_ENDPOINT=f"http://127.0.0.1:{collector.port}",
                             OTEL_EXPORTER_OTLP_TIMEOUT="600000")
        wire = self.wire(gateway)
        self.assertEqual({wire.post("/v1/chat/completions", test_tracing.CHAT).response()[0] for _ in range(600)}, {200})
        self.assertEqual(len(collector.requests), 1)
        self.assertGreater(gateway.metrics()['otlp_spans_dropped_total{reason="queue_full"}'], 0)

    def test_a_value_that_cannot_be_honoured_stops_the_start(self):
        for value in "EVENT_ONLY", "yes":
            done = subprocess.run([SERVER, "--address=127.0.0.1:0", "--monitor-address=127.0.0.1:0"], text=True, timeout=TIMEOUT,
                                  env={**self.variables, SWITCH: value, "OPENAI_BASE_URL": self.provider.url},
                                  capture_output=True)
            self.assertEqual(done.returncode, 64)
            self.assertIn("SPAN_ONLY", done.stderr)


class RealCollector(CostCase):
    def shown(self, **variables):
        """Returns what the collector shows of a conversation with a tool call."""
        collector = self.enterContext(TerminalCollector())
        gateway = self.priced(OTEL_EXPORTER_OTLP_ENDPOINT=collector.url, **variables)
        self.provider.enqueue(shapes.chat("Sunshine"))
        call = {"id": "call_a", "type": "function", "function": {"name": "get_weather", "arguments": '{"city":"Bern"}'}}
        list(self.openai(gateway).chat.completions.create(model="gpt-4.1", stream=True, messages=[
            {"role": "user", "content": "Umbrella?"}, {"role": "assistant", "tool_calls": [call]},
            {"role": "tool", "tool_call_id": "call_a", "content": "cloudless"}]))
        eventually(lambda: gateway.metrics()["otlp_spans_exported_total"] == 2, "the collector accepts the spans")
        collector.press(b"", until="spancount:2")
        collector.press(b"\r", until="kind:Server")
        collector.press(b"\x1b[B", until="server.port")
        return collector.text

    def test_it_receives_the_conversation(self):
        shown = self.shown(**{SWITCH: "true"})
        for content in ('"content":"Umbrella?"', '"name":"get_weather","arguments":{"city":"Bern"}', '"response":"cloudless"',
                        '"content":"Sunshine"', "user.id:ada"):
            self.assertIn(content, shown)

    def test_it_receives_none_of_that_without_the_switch(self):
        self.assertNotRegex(self.shown(), "Umbrella|get_weather|Bern|cloudless|Sunshine|user.id|messages")
