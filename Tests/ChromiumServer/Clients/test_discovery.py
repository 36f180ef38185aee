"""Discovery: addresses, host names, path prefixes and tokens."""

import contextlib
import json
import os
import select
import socket
import tempfile
import threading
import unittest
import urllib.parse

from playwright.sync_api import Error, sync_playwright
from websockets.exceptions import InvalidStatus

from servers import Client, Server, Site, Stack, request, until
from testbed import TIMEOUT


def setUpModule():
    global playwright
    playwright = unittest.enterModuleContext(sync_playwright())


def connect(url, **options):
    return playwright.chromium.connect_over_cdp(url, timeout=TIMEOUT * 1000, **options)


class Prefixed:
    """A reverse proxy that serves the server under a path prefix and sets the forwarding headers."""

    def __init__(self, server, prefix, host):
        self.server, self.prefix, self.host = server, prefix, host
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        threading.Thread(target=self.accept, daemon=True).start()

    def stop(self):
        self.listener.close()

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                connection = self.listener.accept()[0]
                threading.Thread(target=self.serve, args=(connection,), daemon=True).start()

    def serve(self, client):
        with client, contextlib.suppress(OSError), self.server.socket() as upstream:
            head = b""
            while b"\r\n\r\n" not in head:
                head += client.recv(1 << 16)
            first, rest = head.split(b"\r\n", 1)
            method, path, version = first.split(b" ")
            assert path.startswith(self.prefix.encode()), path
            forwarded = (f"X-Forwarded-Host: {self.host or f'127.0.0.1:{self.port}'}\r\n"
                         f"X-Forwarded-Proto: http\r\nX-Forwarded-Prefix: {self.prefix}\r\n")
            upstream.sendall(b" ".join((method, path[len(self.prefix):], version)) + b"\r\n"
                             + forwarded.encode() + rest)
            while True:
                for source in select.select([client, upstream], [], [])[0]:
                    data = source.recv(1 << 16)
                    if not data:
                        return
                    (upstream if source is client else client).sendall(data)


class Discovery(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.stack = Stack()
        cls.addClassCleanup(cls.stack.close)
        cls.site = cls.stack.start(Site())
        cls.server = cls.stack.start(Server("--allow-private-networks"))
        cls.public = cls.stack.start(Server(
            "--allow-private-networks", "--trust-forwarded", "--allow-anonymous", host="0.0.0.0"))
        # Another address of this machine stands in for a remote one.
        cls.public.address = f"127.0.0.2:{cls.public.port}"

    def check_playwright(self, url):
        with contextlib.closing(connect(url)) as browser:
            page = browser.contexts[0].pages[0]
            page.goto(self.site.url, timeout=TIMEOUT * 1000)
            self.assertEqual(page.title(), "home")

    def client(self, url=None, **options):
        client = Client(url or self.server.browser_url, **options)
        self.addCleanup(client.close)
        return client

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
            status, _, body = self.server.get("/json/version", Host=host)
            if status == 200:
                self.assertNotIn(host, json.loads(body)["webSocketDebuggerUrl"])
            else:
                self.assertEqual(status, 400)

    def test_forwarded_headers_apply_only_if_trusted(self):
        answer = self.server.discover(X_Forwarded_Host="evil.example", X_Forwarded_Prefix="/x",
                                      Forwarded="host=evil.example;proto=https")
        self.assertNotIn("evil.example", answer["webSocketDebuggerUrl"])
        server = self.public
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
        proxy = Prefixed(self.public, "/team/browsers", None)
        self.addCleanup(proxy.stop)
        url = f"http://127.0.0.1:{proxy.port}/team/browsers"
        self.check_playwright(url)
        client = self.client(json.loads(request(url + "/json/list")[2])[0]["webSocketDebuggerUrl"])
        self.assertEqual(client.evaluate(None, "1+1"), 2)

    def test_from_another_address(self):
        self.check_playwright(self.public.url + "/")
        client = self.client("ws://browsers.example:1234/", sock=self.public.socket())
        self.assertIn("Chrome/", client("Browser.getVersion")["product"])

    def test_every_browser_path_connects(self):
        for path in ("/", "/devtools/browser", "/devtools/browser/", "/devtools/browser/anything",
                     "/?launch=1"):
            with self.subTest(path=path):
                client = self.client(f"ws://{self.server.address}{path}")
                self.assertIn("Chrome/", client("Browser.getVersion")["product"])
                client.close()

    def test_unknown_requests_are_rejected(self):
        for method, path, expected in (
            ("GET", "/nothing", 404), ("GET", "/json/nothing", 404), ("GET", "/jsonx", 404),
            ("POST", "/json/version", 405), ("DELETE", "/json/list", 405),
            ("GET", "/devtools/page/unknown", 404), ("GET", "/%2e%2e/etc/passwd", 404),
        ):
            with self.subTest(path=path, method=method):
                self.assertIn(self.server.get(path, method)[0], (expected, 400, 426))
        for path in ("/devtools/page/unknown", "/nothing", "/json/version"):
            with self.assertRaises(InvalidStatus) as raised:
                self.client(f"ws://{self.server.address}{path}")
            self.assertEqual(raised.exception.response.status_code, 404, path)


class Tokens(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.stack = Stack()
        cls.addClassCleanup(cls.stack.close)
        cls.file = cls.stack.enter_context(tempfile.TemporaryDirectory()) + "/tokens"
        cls.write("s3cret+/=token\n")
        cls.server = cls.stack.start(Server("--token-file", cls.file, host="0.0.0.0"))
        cls.server.address = f"127.0.0.1:{cls.server.address.rsplit(':', 1)[1]}"
        cls.token = "s3cret+/=token"
        cls.query = "token=" + urllib.parse.quote(cls.token, safe="")

    def test_a_token_is_required(self):
        for path in ("/json/version", "/json", "/json/list", "/json/protocol", "/json/close/x",
                     "/json/version?token=wrong", "/json/version?token=", "/nothing"):
            status, fields, body = self.server.get(path)
            self.assertEqual(status, 401, path)
            self.assertIn("Bearer", fields["WWW-Authenticate"])
            self.assertNotIn(self.token.encode(), body)
        self.assertEqual(self.server.get("/json/new", "PUT")[0], 401)
        for authorization in ("Bearer wrong", "Bearer", "Basic czNjcmV0", self.token):
            self.assertEqual(
                self.server.get("/json/version", Authorization=authorization)[0], 401)
        for path in ("/", "/devtools/browser/x", "/?token=wrong"):
            with self.assertRaises(InvalidStatus) as raised:
                Client(f"ws://{self.server.address}{path}")
            self.assertEqual(raised.exception.response.status_code, 401)

    def test_the_token_in_a_header_or_the_query(self):
        bearer = {"Authorization": f"Bearer {self.token}"}
        self.assertEqual(self.server.get("/json/version", **bearer)[0], 200)
        self.assertEqual(self.server.get(f"/json/version?{self.query}")[0], 200)
        for client in (
            Client(f"ws://{self.server.address}/", headers=bearer),
            Client(f"ws://{self.server.address}/?{self.query}"),
            Client(self.server.discover(**bearer)["webSocketDebuggerUrl"], headers=bearer),
            # A request with the token gets a URL that contains it.
            Client(self.server.discover(f"/json/version?{self.query}")["webSocketDebuggerUrl"]),
            Client(self.server.discover(f"/json/list?{self.query}")[0]["webSocketDebuggerUrl"]),
        ):
            with client:
                self.assertTrue(client("Target.getTargetInfo")["targetInfo"]["targetId"])

    def test_playwright_with_a_token(self):
        for url, headers in (
            (self.server.url, {"Authorization": f"Bearer {self.token}"}),
            (f"{self.server.url}?{self.query}", None),
            (f"ws://{self.server.address}/?{self.query}", None),
        ):
            with self.subTest(url=url), contextlib.closing(connect(url, headers=headers)) as browser:
                self.assertEqual(browser.contexts[0].pages[0].evaluate("1+1"), 2)
        self.assertRaisesRegex(Error, "401", connect, self.server.url)

    def test_a_new_token_needs_no_restart(self):
        def asks(token):
            return self.server.get("/json/version", Authorization=f"Bearer {token}")[0]

        try:
            self.write("another-one\n")
            until(lambda: asks("another-one") == 200, "the new one counts")
            self.assertEqual(asks(self.token), 401)
            # An invalid file changes nothing.
            self.write("")
            until(lambda: self.server.logged("File is invalid"), "the file is rejected")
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
        with Client(f"ws://{self.server.address}/?{self.query}"):
            self.server.get("/json/version?token=wr0ngtoken")
            metrics = request(f"http://{self.server.monitor}/metrics")[2].decode()
        for text in (metrics, self.server.text):
            self.assertNotIn("s3cret", text)
            self.assertNotIn("wr0ngtoken", text)
        for _, command in self.server.commands():
            self.assertNotIn(b"s3cret", command)


class Start(unittest.TestCase):
    def test_anonymous_access_needs_a_flag(self):
        with Stack() as stack:
            with self.assertRaisesRegex(AssertionError, "ended with"):
                stack.start(Server(host="0.0.0.0"))


if __name__ == "__main__":
    unittest.main()
