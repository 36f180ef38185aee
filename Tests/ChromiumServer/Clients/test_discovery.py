"""Discovery: addresses, host names, path prefixes and tokens."""

import contextlib
import os
import tempfile
import unittest
import urllib.parse
import uuid

from playwright.sync_api import Error, sync_playwright
from websockets.exceptions import InvalidStatus

import http_client
from fault_proxy import FaultProxy
from servers import Client, Server, Site, until
from testbed import TIMEOUT


def setUpModule():
    global playwright
    playwright = unittest.enterModuleContext(sync_playwright())


def connect(url, **options):
    return playwright.chromium.connect_over_cdp(url, timeout=TIMEOUT * 1000, **options)


class Discovery(unittest.TestCase):
    """The server listens on all addresses, and trusts a reverse proxy."""

    @classmethod
    def setUpClass(cls):
        cls.site = cls.enterClassContext(Site())
        cls.server = cls.enterClassContext(Server(
            "--allow-private-networks", "--trust-forwarded", "--allow-anonymous", host="0.0.0.0"))
        # Another address of this machine stands in for a remote one.
        cls.server.address = f"127.0.0.2:{cls.server.port}"
        # A connection with this query joins a running session, which saves starting a browser.
        cls.join = f"session={uuid.uuid4()}"
        cls.enterClassContext(Client(f"ws://{cls.server.address}/?{cls.join}"))

    def check_playwright(self, url):
        with contextlib.closing(connect(url)) as browser:
            page = browser.contexts[0].pages[0]
            page.goto(self.site.url, timeout=TIMEOUT * 1000)
            self.assertEqual(page.title(), "home")

    def test_urls_use_the_host_header(self):
        for host in ("browsers.example:1234", "browsers.example", "10.1.2.3", "[::1]:9222"):
            answer = self.server.discover(Host=host)
            self.assertTrue(answer["webSocketDebuggerUrl"].startswith(f"ws://{host}/devtools/"))
            for page in self.server.discover("/json/list", Host=host):
                self.assertTrue(page["webSocketDebuggerUrl"].startswith(f"ws://{host}/devtools/"))
                self.assertIn(f"ws={host}/devtools/page/",
                              urllib.parse.unquote(page["devtoolsFrontendUrl"]))

    def test_the_host_header_cannot_inject_into_responses(self):
        for host in ('a"b', "a/b", "a b", "a\\b", "<b>", "a?b", "user@host"):
            response = self.server.get("/json/version", Host=host)
            if response.status == 200:
                self.assertNotIn(host, response.json()["webSocketDebuggerUrl"])
            else:
                self.assertEqual(response.status, 400)

    def test_trusted_forwarded_headers_apply(self):
        server = self.server
        for fields, url in (
            ({"X_Forwarded_Host": "a.example", "X_Forwarded_Proto": "https"},
             "wss://a.example/devtools/"),
            ({"X_Forwarded_Host": "a.example:81", "X_Forwarded_Prefix": "/p/q/"},
             "ws://a.example:81/p/q/devtools/"),
            ({"Forwarded": 'for=1.2.3.4;host="b.example:8443";proto=https'},
             "wss://b.example:8443/devtools/"),
            ({"Forwarded": "host=first.example, host=second.example"},
             "ws://first.example/devtools/"),
            ({"X_Forwarded_Host": "first.example, second.example"},
             "ws://first.example/devtools/"),
            ({"X_Forwarded_Host": 'a"b'}, f"ws://{server.address}/devtools/"),
        ):
            with self.subTest(fields=fields):
                self.assertTrue(server.discover(**fields)["webSocketDebuggerUrl"].startswith(url),
                                server.discover(**fields))

    def test_through_a_prefix(self):
        proxy = self.enterContext(FaultProxy(self.server.port))

        def act_as_a_reverse_proxy(direction, data):
            if direction == "download" or not data.startswith(b"GET "):
                return data
            if not data.startswith(b"GET /team/browsers/"):
                raise ConnectionError("the request lacks the prefix")
            headers = (f"\r\nX-Forwarded-Host: {proxy.address}\r\nX-Forwarded-Proto: http\r\n"
                       "X-Forwarded-Prefix: /team/browsers\r\n")
            return data.replace(b"/team/browsers", b"", 1).replace(b"\r\n", headers.encode(), 1)

        proxy.edit = act_as_a_reverse_proxy
        url = f"http://{proxy.address}/team/browsers"
        self.check_playwright(f"{url}?{self.join}")
        [page] = http_client.get(f"{url}/json/list?{self.join}").json()
        self.assertTrue(page["webSocketDebuggerUrl"].startswith(f"ws://{proxy.address}/team/browsers/"), page)
        with Client(page["webSocketDebuggerUrl"]) as client:
            self.assertEqual(client.evaluate(None, "1+1"), 2)

    def test_from_another_address(self):
        self.check_playwright(f"{self.server.url}/?{self.join}")
        with (http_client.RawConnection(self.server.port) as connection,
              Client(f"ws://browsers.example:1234/?{self.join}", sock=connection.socket) as client):
            self.assertIn("Chrome/", client("Browser.getVersion")["product"])

    def test_every_browser_path_connects(self):
        paths = ["/?", "/devtools/browser?", "/devtools/browser/?", "/?launch=1&"]
        # An ID that the client has invented starts a session.
        for path in (*(path + self.join for path in paths), "/devtools/browser/anything"):
            with self.subTest(path=path), Client(f"ws://{self.server.address}{path}") as client:
                self.assertIn("Chrome/", client("Browser.getVersion")["product"])

    def test_unknown_requests_are_rejected(self):
        for method, path, expected in (
            ("GET", "/nothing", 404), ("GET", "/json/nothing", 404), ("GET", "/jsonx", 404),
            ("POST", "/json/version", 405), ("DELETE", "/json/list", 405),
            ("GET", "/devtools/page/unknown", 404), ("GET", "/%2e%2e/etc/passwd", 404),
        ):
            with self.subTest(path=path, method=method):
                self.assertEqual(self.server.get(path, method).status, expected)
        for path in ("/devtools/page/unknown", "/nothing", "/json/version"):
            with self.assertRaises(InvalidStatus) as raised:
                Client(f"ws://{self.server.address}{path}")
            self.assertEqual(raised.exception.response.status_code, 404, path)


class Tokens(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.file = cls.enterClassContext(tempfile.TemporaryDirectory()) + "/tokens"
        cls.write("s3cret+/=token\n")
        cls.server = cls.enterClassContext(Server("--token-file", cls.file, host="0.0.0.0"))
        cls.server.address = f"127.0.0.1:{cls.server.port}"
        cls.token = "s3cret+/=token"
        cls.query = "token=" + urllib.parse.quote(cls.token, safe="")
        # A connection with this query joins a running session, which saves starting a browser.
        cls.join = f"session={uuid.uuid4()}"
        cls.enterClassContext(Client(f"ws://{cls.server.address}/?{cls.query}&{cls.join}"))

    def test_forwarded_headers_are_ignored_by_default(self):
        answer = self.server.discover(f"/json/version?{self.query}", X_Forwarded_Host="evil.example",
                                      X_Forwarded_Prefix="/x", Forwarded="host=evil.example;proto=https")
        self.assertTrue(answer["webSocketDebuggerUrl"].startswith(f"ws://{self.server.address}/devtools/"), answer)

    def test_a_token_is_required(self):
        for path in ("/json/version", "/json", "/json/list", "/json/protocol", "/json/close/x",
                     "/json/version?token=wrong", "/json/version?token=", "/nothing"):
            response = self.server.get(path)
            self.assertEqual(response.status, 401, path)
            self.assertIn("Bearer", response.headers["WWW-Authenticate"])
            self.assertNotIn(self.token, response.text)
        self.assertEqual(self.server.get("/json/new", "PUT").status, 401)
        for authorization in ("Bearer wrong", "Bearer", "Basic czNjcmV0", self.token):
            self.assertEqual(
                self.server.get("/json/version", Authorization=authorization).status, 401)
        for path in ("/", "/devtools/browser/x", "/?token=wrong"):
            with self.assertRaises(InvalidStatus) as raised:
                Client(f"ws://{self.server.address}{path}")
            self.assertEqual(raised.exception.response.status_code, 401)

    def test_the_token_in_a_header_or_the_query(self):
        bearer = {"Authorization": f"Bearer {self.token}"}
        both = f"{self.query}&{self.join}"
        for url, headers in (
            (f"ws://{self.server.address}/?{self.join}", bearer),
            (f"ws://{self.server.address}/?{both}", {}),
            (self.server.discover(f"/json/version?{self.join}", **bearer)["webSocketDebuggerUrl"], bearer),
            # A request with the token gets a URL that contains it.
            (self.server.discover(f"/json/version?{both}")["webSocketDebuggerUrl"], {}),
            (self.server.discover(f"/json/list?{both}")[0]["webSocketDebuggerUrl"], {}),
        ):
            with self.subTest(url=url), Client(url, headers=headers) as client:
                self.assertTrue(client("Target.getTargetInfo")["targetInfo"]["targetId"])
        for page in (self.server.discover(f"/json/version?{self.query}"), *self.server.discover(f"/json/list?{self.query}")):
            self.assertTrue(page["webSocketDebuggerUrl"].endswith(f"?{self.query}"), page)

    def test_playwright_with_a_token(self):
        for url, headers in (
            (f"{self.server.url}?{self.join}", {"Authorization": f"Bearer {self.token}"}),
            (f"{self.server.url}?{self.query}&{self.join}", None),
            (f"ws://{self.server.address}/?{self.query}&{self.join}", None),
        ):
            with self.subTest(url=url), contextlib.closing(connect(url, headers=headers)) as browser:
                self.assertEqual(browser.contexts[0].pages[0].evaluate("1+1"), 2)
        self.assertRaisesRegex(Error, "401", connect, self.server.url)

    def test_a_new_token_needs_no_restart(self):
        def asks(token):
            return self.server.get("/json/version", Authorization=f"Bearer {token}").status

        try:
            self.write("another-one\n")
            until(lambda: asks("another-one") == 200, "the new one counts")
            self.assertEqual(asks(self.token), 401)
            # An invalid file changes nothing.
            self.write("")
            self.server.wait_for_log("File is invalid")
            self.assertEqual(asks("another-one"), 200)
        finally:
            self.write(self.token + "\n")
        until(lambda: asks(self.token) == 200, "the old one counts again")

    @classmethod
    def write(cls, text):
        with open(cls.file + ".new", "w") as file:
            file.write(text)
        os.replace(cls.file + ".new", cls.file)

    def test_the_token_is_never_disclosed(self):
        # The class's session was started with the token.
        self.server.get("/json/version?token=wr0ngtoken")
        for text in (self.server.probe("/metrics").text, self.server.output):
            self.assertNotIn("s3cret", text)
            self.assertNotIn("wr0ngtoken", text)
        commands = b" ".join(command for _, command in self.server.commands())
        self.assertIn(b"--user-data-dir", commands)
        self.assertNotIn(b"s3cret", commands)


class Start(unittest.TestCase):
    def test_anonymous_access_needs_a_flag(self):
        with self.assertRaisesRegex(AssertionError, "(?s)exit status.*--allow-anonymous"):
            self.enterContext(Server(host="0.0.0.0"))


if __name__ == "__main__":
    unittest.main()
