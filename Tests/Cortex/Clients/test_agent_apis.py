"""The agent and the web search in the Messages and Responses APIs."""

import json

import anthropic

import shapes
from agents import PROMPT, AccountCase, Site
from servers import CLIENT_KEY
from testbed import TIMEOUT

AGENT = {"Cortex-Mode": "true"}
SCHEMA = {"type": "object", "properties": {}}


class APIs(AccountCase):
    variables = AccountCase.variables | {"AGENT_TOOLS": "web,search,github"}

    def setUp(self):
        super().setUp()
        self.messages = self.anthropic(self.gateway)

    def anthropic(self, gateway):
        client = anthropic.Anthropic(base_url=f"http://{gateway.address}", api_key=CLIENT_KEY,
                                     max_retries=0, timeout=TIMEOUT)
        self.addCleanup(client.close)
        return client.messages

    def read_then_call_the_client(self):
        self.site.pages["/"] = "text/plain", "Bring bread."
        self.call(("open_url", {"url": self.site.url}))
        self.call(("note", {}))
        self.provider.enqueue(shapes.chat("Noted."))

    def check_restored_turn(self):
        page, note = self.results(2)
        self.assertIn("Bring bread.", page)
        self.assertEqual(note, "ok")

    def test_a_turn_with_client_tools_in_the_messages_api(self):
        self.read_then_call_the_client()
        options = {**self.selection, "max_tokens": 99, "tools": [{"name": "note", "input_schema": SCHEMA}]}
        first = self.messages.create(messages=PROMPT, **options)
        self.assertEqual((first.stop_reason, first.usage.output_tokens), ("tool_use", 46))
        result = {"type": "tool_result", "tool_use_id": first.content[-1].id, "content": "ok"}
        with self.messages.stream(messages=[*PROMPT, {"role": "assistant", "content": first.content},
                                            {"role": "user", "content": [result]}], **options) as stream:
            self.assertEqual(stream.get_final_text(), "\n\nNoted.")
            self.assertEqual(stream.get_final_message().usage.output_tokens, 23)
        self.check_restored_turn()

    def test_a_turn_with_client_tools_in_the_responses_api(self):
        self.read_then_call_the_client()
        options = {**self.selection, "tools": [{"type": "function", "name": "note", "parameters": SCHEMA}]}
        call = self.client.responses.create(input=PROMPT, **options).output[-1]
        result = {"type": "function_call_output", "call_id": call.call_id, "output": "ok"}
        second = self.client.responses.create(input=[*PROMPT, call, result], **options)
        self.assertEqual(second.output_text, "\n\nNoted.")
        self.check_restored_turn()

    def test_a_failure_after_progress_has_the_format_of_the_clients_api(self):
        self.call(("open_url", {"url": self.site.url}))
        self.provider.enqueue(shapes.error(400, "No more."))
        with self.assertRaisesRegex(anthropic.APIStatusError, "No more."):
            list(self.messages.create(model="gpt-4.1", max_tokens=99, messages=PROMPT, stream=True,
                                      extra_headers=AGENT))

    def test_web_search_needs_a_search_server_if_the_provider_has_none(self):
        request = {
            "model": "gpt-4.1", "max_tokens": 99,
            "messages": [{"role": "user", "content": "Perform a web search for the query: rye"}],
            "tools": [{"type": "web_search_20250305", "name": "web_search",
                       "blocked_domains": ["spam.test"]}]}
        with self.assertRaisesRegex(anthropic.BadRequestError, "--search-url"):
            self.messages.create(**request)
        search = self.enterContext(Site())
        messages = self.anthropic(self.start("--search-url", search.url))
        with self.assertRaisesRegex(anthropic.InternalServerError, "search failed"):
            messages.create(**request)
        search.pages["/search?q=rye&format=json&pageno=1"] = "application/json", json.dumps({
            "results": [{"title": "Bread", "url": url, "content": "Knead it."}
                        for url in ("https://www.spam.test/", "https://nospam.test/")]})
        with messages.stream(**request) as stream:
            for message in (stream.get_final_message(), messages.create(**request)):
                call, found, text = message.content
                self.assertEqual((call.input, call.id), ({"query": "rye"}, found.tool_use_id))
                self.assertEqual([hit.url for hit in found.content], ["https://nospam.test/"])
                self.assertIn("Knead it.", text.text)
                self.assertEqual(message.usage.server_tool_use.web_search_requests, 1)
        self.assertRaises(anthropic.BadRequestError, messages.create, **request, extra_body={"inference_geo": "eu"})
        self.assertEqual(self.provider.requests, [])
