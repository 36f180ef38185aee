"""A `tool_choice` on a local server that ignores it. test_real_models.py has the real servers."""

import shapes
from servers import Case

TOOLS = [{"type": "function", "function": {"name": name, "parameters": {"type": "object", "title": name}}} for name in "ab"]


def named(name):
    return {"type": "function", "function": {"name": name}}


class ToolChoice(Case):
    options = ("--upstream-profile", "llama.cpp")

    def post(self, choice, **more):
        return self.wire().post("/v1/chat/completions", {
            "model": "m", "messages": [{"role": "user", "content": "Hi."}], "tools": TOOLS, "tool_choice": choice, **more})

    def test_a_named_tool_becomes_a_schema_and_other_fields_stay(self):
        self.provider.enqueue(shapes.chat('{"x": 1}'))
        wire = self.post(named("b"), seed=7, chat_template_kwargs={"enable_thinking": False})
        self.assertRegex(wire.response()[1], rb'"name":"b","arguments":"\{\\"x\\": 1\}".*"finish_reason":"tool_calls"')
        self.assertNotIn("cortex-ignored-fields", wire.headers)
        sent = self.provider.request().json
        self.assertEqual(sent["response_format"]["json_schema"]["schema"]["title"], "b")
        self.assertEqual((sent["seed"], sent["chat_template_kwargs"]), (7, {"enable_thinking": False}))

    def test_a_response_without_the_call_is_an_error(self):
        for choice, text in (named("a"), "Prose."), (named("a"), ""), ("required", "Prose."):
            for stream in False, True:
                with self.subTest(choice=choice, text=text, stream=stream):
                    self.provider.enqueue(shapes.chat(text))
                    body = self.post(choice, stream=stream).response()[1]
                    self.assertIn(b"did not call a tool", body)
                    self.assertNotIn(b'"finish_reason":"', body)

    def test_a_choice_among_several_tools_stays_the_models(self):
        self.provider.enqueue(shapes.chat(None, tools=[("b", "{}")]))
        self.assertIn(b'"finish_reason":"tool_calls"', self.post("required").response()[1])
        self.assertEqual(self.provider.request().json["tools"], TOOLS)

    def test_a_call_that_is_cut_off_says_so(self):
        self.provider.enqueue(shapes.chat('{"x":', finish="length"))
        self.assertIn(b'"finish_reason":"length"', self.post(named("a")).response()[1])

    def test_an_unknown_tool_is_refused(self):
        self.assert_error(self.post(named("c")), 400, param="tool_choice")
