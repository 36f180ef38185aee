"""Each endpoint, tested with a raw CDP client."""

import json
import unittest
import urllib.parse

from websockets.exceptions import InvalidStatus

from servers import DIRECT, Client, Refused, Site, ours, start, until
from testbed import TIMEOUT, size


class Protocol(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.site = cls.enterClassContext(Site())
        cls.server = cls.enterClassContext(start("--allow-private-networks"))
        # Keeps one session open, so that a test can join it without starting a browser.
        cls.session = cls.server.browser_url
        cls.enterClassContext(Client(cls.session))

    def client(self, url=None, **options):
        client = Client(url or self.session, **options)
        self.addCleanup(client.close)
        return client

    def test_version_matches_chromium(self):
        for path in ("/json/version", "/json/version/", "/json/version?t=1"):
            response = self.server.get(path)
            self.assertEqual(response.status, 200, path)
            self.assertTrue(response.headers["Content-Type"].startswith("application/json"))
            version = response.json()
            self.assertRegex(version["Browser"], r"Chrome/\d+")
            self.assertEqual(version["Protocol-Version"], "1.3")
            self.assertIn("V8-Version", version)
            self.assertIn("WebKit-Version", version)
            self.assertIn("Mozilla/5.0", version["User-Agent"])
            self.assertTrue(version["webSocketDebuggerUrl"].startswith(
                f"ws://{self.server.address}/devtools/browser/"))
        if not DIRECT:
            self.assertNotEqual(self.server.browser_url, self.server.browser_url)

    @ours
    def test_pages_are_listed_attached_and_made(self):
        for path in ("/json", "/json/list", "/json/list/"):
            pages = self.server.discover(path)
            self.assertEqual([page["type"] for page in pages], ["page"], path)
            self.assertEqual(pages[0]["url"], "about:blank")
        client = self.client(pages[0]["webSocketDebuggerUrl"])
        self.assertEqual(client("Runtime.evaluate", expression="6*7")["result"]["value"], 42)
        self.assertIsNone(client.navigate(None, self.site.url))
        self.assertEqual(
            client("Runtime.evaluate", expression="document.title")["result"]["value"], "home")
        client.close()

    def test_new_pages(self):
        self.assertEqual(self.server.get("/json/new?about:blank").status, 405)
        response = self.server.get("/json/new?" + urllib.parse.quote(self.site.url + "/?new", safe=""), "PUT")
        self.assertEqual(response.status, 200)
        page = response.json()
        self.assertEqual(page["type"], "page")
        until(lambda: "/?new" in self.site.seen, "the page is loaded")
        self.assertEqual(self.server.get(f"/json/activate/{page['id']}").status, 200)
        client = self.client(page["webSocketDebuggerUrl"])
        until(lambda: client.evaluate(None, "location.search") == "?new", "the page is shown", Refused)
        self.assertEqual(self.server.get(f"/json/close/{page['id']}").status, 200)
        client.closed()
        until(lambda: self.server.get(f"/json/activate/{page['id']}").status == 404, "it is gone")
        for path in ("/json/close/unknown", "/json/activate/unknown", "/json/close/"):
            self.assertEqual(self.server.get(path).status, 404, path)
        for url in () if DIRECT else ("file:///etc/hostname", "chrome://version"):
            self.assertIn(self.server.get("/json/new?" + url, "PUT").status, (400, 403), url)

    def test_the_protocol_describes_itself(self):
        protocol = self.server.discover("/json/protocol")
        self.assertIn("Target", [domain["domain"] for domain in protocol["domains"]])

    def test_a_second_connection_to_an_active_session(self):
        url = self.server.browser_url
        first, second = self.client(url), self.client(url)
        page = first.page("data:text/html,<title>shared</title>")
        until(lambda: first.evaluate(page, "document.title") == "shared", "the page is loaded", Refused)
        until(lambda: "shared" in [target["title"] for target in second("Target.getTargets")["targetInfos"]],
              "the other sees it")
        first.close()
        # The session lasts while any connection is open.
        self.assertIn("shared", [target["title"] for target
                                 in second("Target.getTargets")["targetInfos"]])
        target = next(target for target in second("Target.getTargets")["targetInfos"]
                      if target["title"] == "shared")
        third = self.client(f"ws://{self.server.address}/devtools/page/{target['targetId']}")
        self.assertEqual(third("Runtime.evaluate", expression="document.title")
                         ["result"]["value"], "shared")

    def test_puppeteer_command_sequence(self):
        # The commands of Puppeteer's connect({browserURL}), in its order.
        client = self.client()
        self.assertEqual(client("Target.getBrowserContexts")["browserContextIds"], [])
        client("Target.setDiscoverTargets", discover=True, filter=[{}])
        client.event("Target.targetCreated")
        client("Target.setAutoAttach", waitForDebuggerOnStart=True, flatten=True, autoAttach=True,
               filter=[{"type": "page", "exclude": True}, {}])
        context = client("Target.createBrowserContext")["browserContextId"]
        target = client("Target.createTarget", url="about:blank",
                        browserContextId=context)["targetId"]
        session = None
        while not session:
            attached = client.event("Target.attachedToTarget")["params"]
            if attached["targetInfo"]["type"] == "tab":
                client("Target.setAutoAttach", attached["sessionId"], waitForDebuggerOnStart=True,
                       flatten=True, autoAttach=True, filter=[{}])
            client("Runtime.runIfWaitingForDebugger", attached["sessionId"])
            if attached["targetInfo"]["targetId"] == target:
                session = attached["sessionId"]
        client("Page.enable", session)
        client("Network.enable", session)
        client("Runtime.enable", session)
        self.assertIsNone(client.navigate(session, self.site.url))
        self.assertEqual(client.evaluate(session, "document.title"), "home")
        client("Page.captureScreenshot", session)
        client("Target.closeTarget", targetId=target)
        client("Target.disposeBrowserContext", browserContextId=context)

    def test_frames_pass_as_they_are(self):
        client = self.client()
        command = json.dumps({"id": 77, "method": "Browser.getVersion"})
        # Send the command in fragments, with a ping in between.
        client.socket.send(iter([command[:5], command[5:6], command[6:]]))
        self.assertIn("product", client.answer(77)["result"])
        self.assertTrue(client.socket.ping(b"are you there").wait(TIMEOUT))
        for nonsense in ("no JSON", "[]", "{}", '{"id":"x","method":1}'):
            client.socket.send(nonsense)
            message = client.receive()
            self.assertIn("error", message, nonsense)
        with self.assertRaisesRegex(Refused, "wasn't found"):
            client("No.such")
        client.socket.close(1000, "done")

    def test_large_messages_each_way(self):
        length = size(2 << 20, 50 << 20)
        client = self.client()
        page = client.page()
        self.assertEqual(len(client.evaluate(page, f"'y'.repeat({length})")), length)
        anything = client("Runtime.evaluate", page, expression="globalThis")["result"]["objectId"]
        result = client("Runtime.callFunctionOn", page, objectId=anything, returnByValue=True,
                        functionDeclaration="function(text) { return text.length }",
                        arguments=[{"value": "x" * length}])
        self.assertEqual(result["result"]["value"], length)

    def test_pages_of_the_web_may_not_connect(self):
        # Any web page can open a WebSocket to a loopback address, but it sends an Origin header.
        for origin in ("http://evil.example", "https://127.0.0.1.evil.example", "null"):
            with self.assertRaises(InvalidStatus) as raised:
                self.client(f"ws://{self.server.address}/", origin=origin)
            self.assertEqual(raised.exception.response.status_code, 403)


if __name__ == "__main__":
    unittest.main()
