"""An agent's requests as strict providers need them: system message, context size and reasoning."""

import json

import openai

import shapes
from agents import PROMPT, AccountCase, AgentCase

NOTE = {"type": "function", "function": {"name": "note", "parameters": {"type": "object"}}}
OVERFLOWS = {
    "OpenAI": {"message": "Too long.", "type": "invalid_request_error",
               "code": "context_length_exceeded"},
    "llama.cpp": {"code": 400, "type": "exceed_context_size_error", "n_ctx": 2048,
                  "message": "request (9000 tokens) exceeds the available context size (2048 tokens)"},
    "vLLM": {"code": 400, "type": "BadRequestError",
             "message": "This model's maximum context length is 2048 tokens. However, you requested "
                        "9000 tokens. Please reduce the length of the messages."}}


def message(role, content):
    return {"role": role, "content": content}


def deltas(*values, finish="tool_calls"):
    """A script for a stream whose chunks have an empty finish reason, except the last with one."""
    return lambda request: shapes.stream(*map(shapes.event, [
        *(shapes.chunk(request.json, value, finish="") for value in values),
        shapes.chunk(request.json, {}, finish=finish), shapes.chunk(request.json, {}, finish="")]))


class SystemMessage(AccountCase):
    def test_all_texts_are_in_one_leading_message_also_in_a_resumed_turn(self):
        parts = [{"type": "text", "text": "Two."}, {"type": "text", "text": "Three."}]
        messages = [message("system", "One."), message("developer", parts), *PROMPT,
                    message("system", "Four.")]
        self.call(("open_url", {"url": self.site.url}), ("note", {}))
        reply = self.agent(messages=messages, tools=[NOTE]).choices[0].message
        self.agent(tools=[NOTE], messages=[*messages, reply.to_dict(), {
            "role": "tool", "tool_call_id": reply.tool_calls[0].id, "content": "ok"}])
        for index, roles in enumerate([["user"], ["user", "assistant", "tool", "tool"]]):
            sent = self.provider.request(index).json["messages"]
            self.assertEqual([each["role"] for each in sent], ["system", *roles])
            self.assertTrue(sent[0]["content"].endswith("\n\nOne.\n\nTwo.\n\nThree.\n\nFour."))


class SmallContext(AgentCase):
    """The model reads 2,048 tokens, far fewer than the gateway assumes."""

    variables = {"RATE_LIMIT_PER_INTERVAL": "100000000"}
    HISTORY = [message("system", "Be kind."),
               *[message("user", "word " * 500), message("assistant", "Yes.")] * 40, *PROMPT]

    def small_model(self, error=OVERFLOWS["llama.cpp"], in_stream=False):
        def script(request):
            body = request.json
            if len(request.body) // 4 + body.get("max_tokens", 0) <= 2048:
                return shapes.chat("A summary." if "Sum up this part" in body["messages"][0]["content"] else "Done.")(request)
            if not in_stream:
                return shapes.buffered({"error": error}, 400)
            role = shapes.chunk(body, {"role": "assistant", "content": ""})
            return shapes.stream(shapes.event(role), shapes.event({"error": error}), done=False)

        self.provider.reset()
        self.provider.script_model("gpt-4.1", script)

    def last_messages(self):
        return self.provider.requests[-1].json["messages"]

    def test_every_providers_overflow_leads_to_a_summary_that_fits(self):
        for name, error in OVERFLOWS.items():
            for in_stream in (False, True):
                with self.subTest(name, in_stream=in_stream):
                    self.small_model(error, in_stream)
                    response = self.agent(messages=self.HISTORY)
                    self.assertEqual(response.choices[0].message.content, "Done.")
                    self.assertEqual(response.usage.total_tokens, 4 * 42, "each stage needs a summary, and rejections are free")
                    system, _, summary, question = self.last_messages()
                    self.assertTrue(system["content"].endswith("Be kind."))
                    self.assertEqual((summary["content"], question), ("A summary.", PROMPT[0]))
                    self.assertIn("max_tokens", self.provider.requests[-2].json)

    def test_other_shapes_of_a_long_history(self):
        def round(number):
            return [{"role": "assistant", "tool_calls": [shapes.call(number, "note", "{}")]},
                    {"role": "tool", "tool_call_id": f"call_{number}",
                     "content": [{"type": "text", "text": "word " * 3000}]}]

        for name, messages in {
                "one long exchange": [message("user", "word " * 9000), message("assistant", "Yes."),
                                      *PROMPT],
                "the client's tool rounds": PROMPT + sum(map(round, range(12)), [])}.items():
            with self.subTest(name):
                self.small_model()
                self.assertEqual(self.agent(messages=messages).choices[0].message.content.strip(), "Done.")
                self.assertIn(PROMPT[0], self.last_messages())

    def test_a_long_page_is_shortened_until_it_fits(self):
        self.site.pages["/"] = "text/plain", "word " * 50_000
        self.small_model()
        self.call(("open_url", {"url": self.site.url}))
        self.assertEqual(self.agent().choices[0].message.content, "Done.")
        self.assertIn("word word", self.last_messages()[-1]["content"])

    def test_a_question_that_cannot_fit_gets_the_providers_error(self):
        self.small_model()
        with self.assertRaisesRegex(openai.BadRequestError, "context size"):
            self.agent(messages=[message("user", "word " * 9000)])
        self.assertEqual(len(self.provider.requests), 1)

    def test_a_round_is_not_repeated_once_the_client_has_text_of_it(self):
        self.provider.enqueue(shapes.chat("Done."), lambda request: shapes.stream(
            shapes.event(shapes.chunk(request.json, {"content": "It\n"})),
            shapes.event({"error": OVERFLOWS["llama.cpp"]}), done=False))
        with self.assertRaisesRegex(openai.APIError, "context size"):
            list(self.agent(messages=self.HISTORY, stream=True))
        self.assertEqual(len(self.provider.requests), 2)


class Reasoning(AgentCase):
    SIGNATURE = {"google": {"thought_signature": "c2ln"}}

    def signed_call(self, name, **arguments):
        return {**shapes.call(0, name, json.dumps(arguments)), "extra_content": self.SIGNATURE}

    def test_reasoning_and_signatures_go_back_in_the_next_round(self):
        call = self.signed_call("open_url", url=self.site.url)
        summary = {"index": 0, "type": "reasoning.summary", "format": "v1"}
        encrypted = {"index": 0, "type": "reasoning.encrypted", "format": "v1", "data": "first"}
        last = {**encrypted, "data": "last"}
        self.provider.enqueue(
            deltas({"reasoning_content": "Let me ", "reasoning_details": [{**summary, "summary": "a"}]},
                   {"reasoning_content": "look.", "reasoning_details": [{**summary, "summary": "b"}]},
                   {"reasoning_details": [encrypted]}, {"tool_calls": [{"index": 0, **call}]}),
            deltas({"content": "Nine", "reasoning_details": [last]}, finish="length"))
        choice = self.agent().choices[0]
        sent = self.provider.request(1).json["messages"][2]
        self.assertEqual(sent["reasoning_content"], "Let me look.")
        self.assertEqual(sent["reasoning_details"], [{**summary, "summary": "ab"}, encrypted])
        self.assertEqual(sent["tool_calls"], [call])
        self.assertEqual(choice.message.reasoning_details, [last])
        self.assertEqual(choice.finish_reason, "length")

    def test_the_signature_of_a_clients_call_returns_to_the_model(self):
        self.provider.enqueue(shapes.chat("Done."), deltas({"tool_calls": [{"index": 0, **self.signed_call("note")}]}))
        reply = self.agent(tools=[NOTE]).choices[0].message
        self.agent(tools=[NOTE], messages=[*PROMPT, reply.to_dict(), {
            "role": "tool", "tool_call_id": reply.tool_calls[0].id, "content": "ok"}])
        [call] = self.provider.request(2).json["messages"][2]["tool_calls"]
        self.assertEqual(call["extra_content"], self.SIGNATURE)

    def test_signed_thinking_goes_back_to_a_messages_provider(self):
        thinking = {"type": "thinking", "thinking": "Let me look.", "signature": "c2ln"}

        def reply(reason, *blocks):
            events = [{"type": "message_start", "message": {"usage": {"input_tokens": 1}}}]
            for index, (block, *changes) in enumerate(blocks):
                events += [
                    {"type": "content_block_start", "index": index, "content_block": block},
                    *({"type": "content_block_delta", "index": index, "delta": delta}
                      for delta in changes),
                    {"type": "content_block_stop", "index": index}]
            events += [{"type": "message_delta", "delta": {"stop_reason": reason}},
                       {"type": "message_stop"}]
            return shapes.stream(*(shapes.event(each, each["type"]) for each in events), done=False)

        self.provider.enqueue(
            reply("tool_use",
                  [{"type": "thinking"}, {"type": "thinking_delta", "thinking": thinking["thinking"]},
                   {"type": "signature_delta", "signature": thinking["signature"]}],
                  [{"type": "tool_use", "id": "toolu_1", "name": "open_url", "input": {}}]),
            reply("end_turn", [{"type": "text"}, {"type": "text_delta", "text": "Nine."}]))
        self.client = self.client.with_options(base_url=self.start("--upstream-apis", "messages").url)
        self.assertEqual(self.agent().choices[0].message.content, "Nine.")
        self.assertEqual(self.provider.request(1).json["messages"][1]["content"][0], thinking)
