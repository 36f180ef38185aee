"""Sessions that outlive their connection, and second connections that find their session."""

import concurrent.futures
import contextlib
import pathlib
import tempfile
import threading
import time
import unittest
import uuid

from playwright.sync_api import sync_playwright
from websockets.exceptions import InvalidStatus

from scripted_server import ScriptedServer
from servers import Client, Server, until
from testbed import TIMEOUT, size


def targets(client):
    return {target["targetId"] for target in client("Target.getTargets")["targetInfos"]
            if target["type"] == "page"}


class ReconnectCase(unittest.TestCase):
    def start(self, *options):
        self.server = self.enterContext(Server(*options))
        return self.server

    def client(self, url, **options):
        url = f"ws://{self.server.address}{url}" if url.startswith("/") else url
        return self.enterContext(Client(url, **options))

    def status(self, url, **options):
        with self.assertRaises(InvalidStatus) as raised:
            self.client(url, **options)
        return raised.exception.response.status_code


class Reconnect(ReconnectCase):
    def test_a_client_returns_to_its_pages(self):
        server = self.start("--reconnect-timeout", "1h",
                            "--concurrency", "1", "--queue", "0", "--termination-grace-period", "1h")
        url = server.browser_url
        client = self.client(url)
        context = client("Target.createBrowserContext")["browserContextId"]
        target = client("Target.createTarget", url="about:blank", browserContextId=context)["targetId"]
        with Client(f"ws://{server.address}/devtools/page/{target}") as page:
            page.evaluate(None, "globalThis.kept = 42")
        for disconnect in (Client.close, Client.reset):
            disconnect(client)
            # The session still takes its slot.
            self.assertEqual(self.status("/"), 429)
            client = self.client(url)
            page = client("Target.attachToTarget", targetId=target, flatten=True)["sessionId"]
            self.assertEqual(client.evaluate(page, "kept"), 42)
        self.assertEqual(client("Target.getBrowserContexts")["browserContextIds"], [context])

        # Shutdown does not wait for a session that has no client.
        client.close()
        self.assertEqual(server.terminate(), 0)
        self.assertEqual((server.processes(), server.files()), ([], []))

    def test_the_session_ends_after_the_timeout(self):
        server = self.start("--reconnect-timeout", "1s", "--allow-private-networks")
        request_ended = threading.Event()

        def hold(request):
            with contextlib.suppress(ConnectionError):
                request.rfile.read()
            request_ended.set()

        site = self.enterContext(ScriptedServer(hold))
        url = server.browser_url
        with Client(url) as client:
            page = client.page(browserContextId=client("Target.createBrowserContext")["browserContextId"])
            # The page holds a request open for as long as it exists.
            client.send("Page.navigate", page, url=site.url)
            until(lambda: site.requests, "the request has arrived")
            old = targets(client)
            left = time.monotonic()
        until(lambda: server.sessions == 0, "the session has ended")
        self.assertGreaterEqual(time.monotonic() - left, 1)
        self.assertTrue(request_ended.wait(TIMEOUT))
        self.assertFalse(old & targets(self.client(url)))

    def test_without_the_timeout_an_immediate_reconnect_is_not_refused(self):
        server = self.start("--concurrency", "1", "--queue", "0")
        url = server.browser_url
        for _ in range(size(4, 50)):
            with Client(url) as client:
                self.assertTrue(targets(client))


class SecondConnections(ReconnectCase):
    @classmethod
    def setUpClass(cls):
        tokens = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()), "tokens")
        tokens.write_text("first\nsecond\n")
        cls.server = cls.enterClassContext(Server(
            "--token-file", tokens, "--reconnect-timeout", "1h", "--concurrency", "20"))

    def setUp(self):
        self.query = f"?session={uuid.uuid4()}&token=first"

    def test_only_the_same_token_reaches_a_session(self):
        url = self.server.discover(Authorization="Bearer first")["webSocketDebuggerUrl"]
        with Client(url, token="first") as client:
            [page] = targets(client)
        for address in (url, f"/devtools/page/{page}"):
            self.assertEqual(self.status(address), 401)
            self.assertEqual(self.status(address, token="second"), 404)
        self.assertEqual(self.server.get(f"/json/close/{page}?token=second").status, 404)
        self.assertEqual(targets(self.client(url, token="first")), {page})

    def test_a_name_selects_the_session_on_every_path(self):
        with concurrent.futures.ThreadPoolExecutor() as pool:
            clients = list(pool.map(self.client, [
                "/" + self.query, "/devtools/browser" + self.query,
                self.server.discover("/json/version" + self.query)["webSocketDebuggerUrl"]]))
        new = self.server.get(f"/json/new{self.query}&about:blank", "PUT").json()
        listed = {page["id"] for page in self.server.discover("/json/list" + self.query)}
        self.assertEqual(len(listed), 2)
        self.assertIn(new["id"], listed)
        for client in clients:
            self.assertEqual(targets(client), listed)
        self.assertEqual(self.client(new["webSocketDebuggerUrl"]).evaluate(None, "6*7"), 42)

        for other in (self.query.replace("first", "second"), "?token=first"):
            self.assertFalse(targets(self.client("/" + other)) & listed)
        self.assertEqual(self.status("/?session=short&token=first"), 400)

        # Closing the browser does not wait for the reconnect timeout.
        clients[0]("Browser.close")
        self.assertEqual(clients[1].closed()[0], 1000)
        self.assertFalse(targets(self.client("/" + self.query)) & listed)

    def test_playwright_returns_to_its_page(self):
        with sync_playwright() as playwright:
            for visit in (1, 2):
                browser = playwright.chromium.connect_over_cdp(self.server.url + self.query, timeout=TIMEOUT * 1000)
                [page] = browser.contexts[0].pages
                self.assertEqual(page.evaluate("globalThis.visits = (globalThis.visits ?? 0) + 1"), visit)
                browser.close()


if __name__ == "__main__":
    unittest.main()
