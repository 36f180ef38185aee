"""Requests that get no answer: which of them the provider gets once more."""

import unittest

import shapes
from servers import Case, ours
from steps import CLOSE, RESET
from test_errors import ASK, CHAT


@ours
class Repeating(Case):
    def used(self):
        """A client whose requests meet a connection that has served before."""
        self.provider.reset()
        wire = self.wire()
        self.assertEqual(wire.post(CHAT, ASK).answer()[0], 200)
        self.provider.reset()
        return wire

    def test_what_the_provider_has_worked_on_it_does_not_get_again(self):
        for path, body in ((CHAT, ASK), ("/v1/messages", {**ASK, "max_tokens": 5}),
                           ("/v1/responses", {"model": "gpt-4.1", "input": "Hi"}),
                           ("/v1/embeddings", {"model": "e", "input": "Hi"})):
            for end in (CLOSE, RESET):
                with self.subTest(path, end=end):
                    wire = self.used()
                    self.provider.answer([end], [end], [end])
                    self.assertEqual(wire.post(path, body).answer()[0], 502)
                    self.assertEqual(len(self.provider.requests), 1)

    def test_nor_after_a_long_time(self):
        wire, gate = self.used(), self.gate()
        self.provider.answer([gate, RESET], [RESET])
        wire.post(CHAT, ASK)
        gate.wait()
        gate.open()
        self.refused(wire, 502, code="upstream_error")
        self.assertEqual(len(self.provider.requests), 1)

    def test_nor_what_it_has_answered_with_anything(self):
        for begun in (b"H", b"garbage\r\n\r\n", b"HTTP/1.1 100 Continue\r\n\r\n"):
            for end in (CLOSE, RESET):
                with self.subTest(begun, end=end):
                    wire = self.used()
                    self.provider.answer([begun, end], [end], [end])
                    self.refused(wire.ask("GET", "/v1/models"), 502)
                    self.assertEqual(len(self.provider.requests), 1)

    def test_what_changes_nothing_is_asked_once_more(self):
        for end in (CLOSE, RESET):
            with self.subTest(end):
                wire = self.used()
                self.provider.answer([end])
                self.assertEqual(wire.ask("GET", "/v1/models").answer()[0], 200)
                self.assertEqual(len(self.provider.requests), 2)
                wire = self.used()
                self.provider.answer([end], [end], [end])
                self.refused(wire.ask("GET", "/v1/models"), 502)
                self.assertEqual(len(self.provider.requests), 2)


if __name__ == "__main__":
    unittest.main()
