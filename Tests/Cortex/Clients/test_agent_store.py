"""What agents keep in Redis, for all replicas: results of tools, and turns that wait for a client."""

import json
import unittest

import shapes
from agents import ASK, AgentCase, Site
from servers import Redis
from test_agent import ADD


class Kept(AgentCase):
    @classmethod
    def setUpClass(cls):
        cls.redis, cls.search = Redis(), Site()
        cls.addClassCleanup(cls.redis.stop)
        cls.addClassCleanup(cls.search.stop)
        cls.options = ("--agent-networks", "127.0.0.1/32")
        cls.variables = {"redis": cls.redis, "SEARCH_URL": cls.search.url}
        super().setUpClass()

    def test_a_search_is_made_once(self):
        self.search.pages["/search?q=rye%20%26%20salt&format=json&pageno=1"] = "application/json", json.dumps(
            {"results": [{"title": "Bread", "url": "https://example.org/", "content": "Knead it."}]})
        for _ in range(2):
            self.provider.reset()
            self.call(("web_search", {"query": "rye & salt"}))
            self.agent()
            self.assertIn("1. Bread\nhttps://example.org/\nKnead it.", self.results(1)[0])
        self.assertEqual(len(self.search.seen), 1)

    def test_a_turn_comes_back_once_however_often_it_is_named(self):
        self.site.pages["/"] = "text/plain", "Bring bread."
        self.call(("open_url", {"url": self.site.url}), ("add_note", {"text": "bread"}))
        message = self.agent(tools=[ADD]).choices[0].message
        turn = [message.to_dict(), {"role": "tool", "tool_call_id": message.tool_calls[0].id, "content": "ok"}]
        self.provider.answer(shapes.chat("Noted."))
        self.agent(tools=[ADD], messages=ASK + 20 * turn)
        self.assertEqual(sum("Bring bread." in result for result in self.results(1)), 1)

    def test_what_is_old_goes_when_much_was_written_after_it(self):
        def read(*paths):
            for path in paths:
                self.site.pages[path] = "text/plain", "A page."
                self.open(self.site.url + path)
            return [path for path, _ in self.site.seen]

        self.assertEqual(read("/old", "/old"), ["/old"])
        # As if other replicas had written a gigabyte.
        self.redis("ZADD", "cortex:agent:written", str(1 << 30), "cortex:agent:other")
        self.assertEqual(read("/new", "/old", "/new"), ["/old", "/new", "/old"])


if __name__ == "__main__":
    unittest.main()
