"""Large, oversized and refused commands, in flat and non-flat sessions."""

import itertools
import json
import unittest

from http_client import RawConnection
from servers import Client, NestedSession, Refused, Server, Site
from testbed import size

LARGE = 1_100_000
LIMIT = 2 << 20


class Commands(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.site = cls.enterClassContext(Site())
        cls.server = cls.enterClassContext(Server("--allow-private-networks", "--max-command-bytes", LIMIT))
        cls.client = cls.enterClassContext(Client(cls.server.browser_url))
        cls.target = cls.client("Target.createTarget", url="about:blank")["targetId"]
        cls.page = cls.client("Target.attachToTarget", targetId=cls.target, flatten=True)["sessionId"]

    def nested(self, depth):
        session = self.client
        for _ in range(depth):
            session = NestedSession(session, self.target)
        return session

    def test_large_commands_pass(self):
        self.assertIn("frameId", self.client("Page.navigate", self.page, url="about:blank", padding="x" * LARGE))
        self.assertIn("product", self.client("Browser.getVersion", padding="x" * LARGE))
        self.assertEqual(self.nested(size(1, 3)).evaluate(None, f"'{'x' * LARGE}'.length"), LARGE)

    def test_large_commands_are_checked(self):
        for session, page in ((self.client, self.page), (self.nested(1), None)):
            with self.assertRaisesRegex(Refused, "ftp: URLs are not allowed"):
                session("Page.navigate", page, referrer="x" * LARGE, url="ftp://example.org")

    def test_an_oversized_command_fails_alone(self):
        members = {"id": 4711, "sessionId": self.page, "method": "Runtime.evaluate",
                   "params": {"id": 1, "sessionId": "other", "expression": '"id":2,' + " " * LIMIT}}
        for index, order in enumerate(list(itertools.permutations(members))[::size(5, 1)]):
            text = json.dumps({name: members[name] for name in order})
            with self.subTest(order=order):
                self.client.socket.send(iter([text[:LIMIT // 2], text[LIMIT // 2:]]) if index % 2 else text)
                self.assertEqual(self.client.answer(4711), {"id": 4711, "sessionId": self.page, "error": {
                    "code": -32000,
                    "message": "Runtime.evaluate: the command is larger than 2 MiB (--max-command-bytes)"}})
        self.assertEqual(self.client.evaluate(self.page, "6*7"), 42)

    def test_the_limit_is_exact(self):
        text = '{"id":4712,"method":"Browser.getVersion","params":{"padding":"%s"}}'
        for length, expected in ((LIMIT, "result"), (LIMIT + 1, "error"), (LIMIT, "result")):
            self.client.socket.send(text % ("x" * (length - len(text % ""))))
            self.assertIn(expected, self.client.answer(4712))

    def test_an_oversized_command_is_not_buffered(self):
        before = self.server.memory("RssAnon")

        def fragments():
            yield '{"method":"Page.navigate","params":{"url":"data:,'
            yield from itertools.repeat("x" * (1 << 20), size(32, 600))
            self.assertLess(self.server.memory("RssAnon") - before, 16 << 10, "KiB more than before")
            yield '"},"id":4713}'

        self.client.socket.send(fragments())
        self.assertIn("larger than", self.client.answer(4713)["error"]["message"])

    def test_a_command_that_cannot_be_parsed_gets_its_id(self):
        self.client.socket.send('{"method":"Browser.getVersion","params":{"a":NaN},"id":4714}')
        self.assertEqual(self.client.answer(4714)["error"]["code"], -32700)

    def test_nested_errors_have_the_inner_id(self):
        for depth in (1, size(2, 4)):
            with self.subTest(depth=depth):
                session = self.nested(depth)
                before = self.server.metrics()["chromium_refused_commands_total"]
                with self.assertRaisesRegex(Refused, "ftp: URLs are not allowed"):
                    session("Page.navigate", url="ftp://example.org")
                with self.assertRaisesRegex(Refused, "Runtime.evaluate: the command is larger"):
                    session("Runtime.evaluate", expression=" " * LIMIT)
                self.assertEqual(session.evaluate(None, "6*7"), 42)
                self.assertEqual(self.server.metrics()["chromium_refused_commands_total"], before + 2)

    def test_nested_errors_look_like_chromiums(self):
        session = self.nested(1).session

        def outcome(method, recipient):
            reply = self.client.answer(self.client.send(
                "Target.sendMessageToTarget", sessionId=recipient,
                message=json.dumps({"method": method, "id": 9})))
            del reply["id"]
            if "error" in reply:
                return reply
            event = self.client.event("Target.receivedMessageFromTarget", sessionId=recipient)
            inner = json.loads(event["params"].pop("message"))
            return reply, event, inner["id"], list(inner), list(inner["error"])

        # Chromium rejects the unknown method, and the server rejects the other one.
        for recipient in (session, "unknown"):
            self.assertEqual(outcome("Target.openDevTools", recipient), outcome("No.such", recipient))

    def test_a_non_flat_session_gets_events_and_large_results(self):
        session = self.nested(1)
        self.assertIsNone(session.navigate(None, self.site.url))
        self.assertEqual(session.evaluate(None, "document.title"), "home")
        self.assertEqual(len(session.evaluate(None, "'\"'.repeat(100_000)")), 100_000)

    def test_methods_in_any_case(self):
        for method, path, status in (
            ("get", "/json/version", 200), ("gEt", "/json/list", 200),
            ("get", "/json/new", 405), ("put", "/json/new?ftp://example.org", 400), ("get", "/JSON", 404),
        ):
            self.assertEqual(self.server.get(path, method).status, status, (method, path))
        # Every request of a connection, however its bytes are split.
        request = b"get /json/version HTTP/1.1\r\nhost: name\r\n\r\n"
        with RawConnection(self.server.port) as connection:
            for part, count in ((request * 2 + request[:2], 2), (request[2:] + request[:8], 1), (request[8:], 1)):
                connection.send(part)
                for _ in range(count):
                    response = connection.read_response()
                    self.assertEqual(response.status, 200)
                    self.assertIn("ws://name/", response.text)


if __name__ == "__main__":
    unittest.main()
