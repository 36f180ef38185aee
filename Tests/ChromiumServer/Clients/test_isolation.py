"""A session must see nothing of earlier or concurrent sessions."""

import contextlib
import json
import socket
import struct
import unittest

from servers import Client, NestedSession, Refused, Server, Site, Stack, until
from testbed import TIMEOUT, size

STATE = """(async () => ({
  cookies: document.cookie,
  local: localStorage.getItem('a'),
  databases: (await indexedDB.databases()).length,
  caches: (await caches.keys()).length,
  files: await (await navigator.storage.getDirectory()).entries().next().then(x => !x.done),
}))()"""
LEAVE = """(async () => {
  document.cookie = 'a=1; max-age=1000'
  localStorage.setItem('a', '1')
  await new Promise(done => indexedDB.open('a').onsuccess = done)
  await (await caches.open('a')).put('/x', new Response('y'))
  await (await navigator.storage.getDirectory()).getFileHandle('a', {create: true})
  return document.cookie
})()"""
NOTHING = {"cookies": "", "local": None, "databases": 0, "caches": 0, "files": False}


class Isolation(unittest.TestCase):
    """A browser for each session."""

    mode = "browser"

    @classmethod
    def setUpClass(cls):
        cls.stack = Stack()
        cls.addClassCleanup(cls.stack.close)
        cls.site = cls.stack.start(Site())
        cls.server = cls.stack.start(Server(
            "--isolation", cls.mode, "--allow-private-networks"))
        # Two sessions that all tests share, each a client and its page. The first is the victim.
        cls.first, cls.second = (
            cls.visit(cls.stack.enter_context(Client(f"ws://{cls.server.address}/"))) for _ in range(2))

    def setUp(self):
        self.wait_for_other_sessions_to_end()

    def wait_for_other_sessions_to_end(self):
        until(lambda: self.server.sessions == 2, "only the two shared sessions are left")

    def client(self, **options):
        client = Client(f"ws://{self.server.address}/", **options)
        self.addCleanup(client.close)
        return client

    @classmethod
    def visit(cls, client):
        page = client.page()
        if error := client.navigate(page, cls.site.url):
            raise AssertionError(error)
        return client, page

    def visitor(self, **options):
        return self.visit(self.client(**options))

    def leave_traces(self, client, page):
        self.assertIn("a=1", client.evaluate(page, LEAVE))
        self.assertEqual(client.evaluate(page, "fetch('/set').then(x => x.status)"), 200)
        self.assertEqual(client.evaluate(page, "fetch('/cached').then(x => x.text())"),
                         "stored for long")
        before = self.site.seen.count("/cached")
        client.evaluate(page, "fetch('/cached').then(x => x.text())")
        self.assertEqual(self.site.seen.count("/cached"), before, "it has a cache")
        self.assertNotEqual(client.evaluate(page, STATE), NOTHING)

    def check_no_traces(self, client, page):
        self.assertEqual(client.evaluate(page, STATE), NOTHING)
        self.assertEqual(client("Storage.getCookies")["cookies"], [])
        self.assertEqual(client("Network.getCookies", page)["cookies"], [])
        before = self.site.seen.count("/cached")
        client.evaluate(page, "fetch('/cached').then(x => x.text())")
        self.assertEqual(self.site.seen.count("/cached"), before + 1)

    def test_a_session_leaves_nothing_to_its_neighbour_or_its_successor(self):
        first, first_page = self.visitor()
        second, second_page = self.second
        self.leave_traces(first, first_page)
        self.check_no_traces(second, second_page)
        # Pages of the same site cannot communicate either.
        first.evaluate(first_page, """(() => {
          globalThis.heard = []
          new BroadcastChannel('x').onmessage = event => heard.push(event.data)
          addEventListener('storage', event => heard.push(event.key))
        })()""")
        second.evaluate(second_page, """(() => {
          localStorage.setItem('b', '2')
          return new Promise(done => {
            (globalThis.channel = new BroadcastChannel('x')).onmessage = () => done()
            new BroadcastChannel('x').postMessage('hello')
          })
        })()""")
        self.assertEqual(first.evaluate(first_page, "heard"), [])
        self.assertIn("a=1", first.evaluate(first_page, "document.cookie"))

        # Browser-wide settings apply to one session only.
        second("Storage.setCookies", cookies=[
            {"name": "kept", "value": "1", "url": self.site.url}])
        first("Storage.clearCookies")
        first.evaluate(first_page, "document.cookie = 'a=1; max-age=1000'")
        first("Browser.grantPermissions", permissions=["geolocation"], origin=self.site.url)
        first("Browser.setDownloadBehavior", behavior="deny")
        self.assertEqual([cookie["name"] for cookie in second("Storage.getCookies")["cookies"]],
                         ["kept"])
        state = "navigator.permissions.query({name: 'geolocation'}).then(x => x.state)"
        self.assertEqual(first.evaluate(first_page, state), "granted")
        self.assertNotEqual(second.evaluate(second_page, state), "granted")

        # So does closing the browser.
        first("Browser.close")
        first.closed()
        self.wait_for_other_sessions_to_end()
        self.assertEqual(second.evaluate(second_page, "6*7"), 42)
        self.check_no_traces(*self.visitor())

    def ids(self, client):
        return {target["targetId"] for target in client("Target.getTargets")["targetInfos"]}

    def test_foreign_targets_are_hidden(self):
        first, first_page = self.first
        context = first("Target.createBrowserContext")["browserContextId"]
        first("Target.createTarget", url="about:blank", browserContextId=context)
        second, second_page = self.second
        ids = self.ids(first)
        self.assertGreaterEqual(len(ids), 2)
        self.assertFalse(ids & self.ids(second))
        self.assertNotIn(context, second("Target.getBrowserContexts")["browserContextIds"])
        target = next(iter(ids))
        for method, parameters in (
            ("Target.attachToTarget", {"targetId": target, "flatten": True}),
            ("Target.attachToTarget", {"targetId": target}),
            ("Target.getTargetInfo", {"targetId": target}),
            ("Target.closeTarget", {"targetId": target}),
            ("Target.activateTarget", {"targetId": target}),
            ("Target.exposeDevToolsProtocol", {"targetId": target}),
            ("Target.openDevTools", {"targetId": target}),
            ("Target.autoAttachRelated", {"targetId": target, "waitForDebuggerOnStart": False}),
            ("Browser.getWindowForTarget", {"targetId": target}),
            ("Target.createTarget", {"url": "about:blank", "browserContextId": context}),
            ("Target.disposeBrowserContext", {"browserContextId": context}),
            ("Storage.getCookies", {"browserContextId": context}),
            ("Storage.setCookies", {"cookies": [], "browserContextId": context}),
            ("Storage.clearCookies", {"browserContextId": context}),
            ("Browser.setDownloadBehavior", {"behavior": "deny", "browserContextId": context}),
            ("Browser.grantPermissions", {"permissions": [], "browserContextId": context}),
            ("Browser.resetPermissions", {"browserContextId": context}),
        ):
            for session in (None, second_page):
                with self.subTest(method=method, session=bool(session)):
                    self.assertRaises(Refused, second, method, session, **parameters)
        self.assertRaises(Refused, second, "Runtime.evaluate", first_page, expression="1")
        self.assertEqual(self.ids(first), ids)
        self.assertEqual(first.evaluate(first_page, "6*7"), 42)

    def test_foreign_events_are_hidden(self):
        watcher = self.client()
        watcher("Target.setDiscoverTargets", discover=True)
        watcher("Target.setAutoAttach", autoAttach=True, waitForDebuggerOnStart=True, flatten=True)
        client, page = self.visit(self.second[0])
        self.assertEqual(client.evaluate(page, "6*7"), 42)
        target = client("Target.getTargetInfo", page)["targetInfo"]["targetId"]
        client("Target.closeTarget", targetId=target)
        # Events arrive in order: any about that page would come before this one.
        last = watcher("Target.createTarget", url="about:blank")["targetId"]
        while last not in json.dumps(watcher.events):
            watcher.events.append(watcher.receive())
        own = self.ids(watcher)
        for event in watcher.events:
            info = event["params"].get("targetInfo", event["params"])
            self.assertIn(info["targetId"], own, event)


class IsolationInContexts(Isolation):
    """One browser for all."""

    mode = "context"

    def test_a_new_context_takes_only_known_parameters(self):
        first, _ = self.first
        with self.assertRaisesRegex(Refused, "originsWithUniversalNetworkAccess takes only ASCII strings"):
            first("Target.createBrowserContext", originsWithUniversalNetworkAccess=[7])
        context = first("Target.createBrowserContext", unknown=7)["browserContextId"]
        self.assertIn(context, first("Target.getBrowserContexts")["browserContextIds"])
        first("Target.disposeBrowserContext", browserContextId=context)
        self.assertNotIn(context, first("Target.getBrowserContexts")["browserContextIds"])

    def test_there_is_one_browser(self):
        self.assertEqual(len(self.server.browsers()), 1)

    def test_browser_wide_commands_are_rejected(self):
        client, page = self.second
        other, other_page = self.first
        for method, parameters in (
            ("Browser.crash", {}), ("Browser.crashGpuProcess", {}),
            ("Target.setRemoteLocations", {"locations": []}),
            ("Tracing.start", {}), ("SystemInfo.getProcessInfo", {}),
        ):
            for session in (None, page):
                with self.subTest(method=method, session=bool(session)):
                    with self.assertRaises(Refused):
                        client(method, session, **parameters)
        self.assertEqual(other.evaluate(other_page, "6*7"), 42)

    def test_no_other_way_to_the_root(self):
        client, page = self.second
        other, _ = self.first
        ids = self.ids(other)
        with self.subTest("a session of the browser"):
            try:
                root = client("Target.attachToBrowserTarget")["sessionId"]
                seen = {target["targetId"] for target
                        in client("Target.getTargets", root)["targetInfos"]}
            except Refused:
                seen = set()
            self.assertFalse(seen & ids)
        with self.subTest("by way of a page"):
            try:
                seen = {target["targetId"] for target
                        in client("Target.getTargets", page)["targetInfos"]}
            except Refused:
                seen = set()
            self.assertFalse(seen & ids)
        with self.subTest("an empty session ID"):
            client.write('{"id":-5,"method":"Fetch.disable","sessionId":""}')
            self.assertIn("--isolation context", client.answer(-5)["error"]["message"])

    def test_non_flat_sessions_are_isolated_too(self):
        client, page = self.visitor()
        other, _ = self.first
        target = client("Target.getTargetInfo", page)["targetInfo"]["targetId"]
        foreign = next(iter(self.ids(other)))
        session = client
        for depth in (1, 2):
            with self.subTest(depth=depth):
                session = NestedSession(session, target)
                self.assertEqual(self.ids(session), self.ids(client))
                for method in ("Target.attachToTarget", "Target.getTargetInfo", "Target.closeTarget"):
                    self.assertRaisesRegex(Refused, "No target", session, method, targetId=foreign)
                self.assertRaisesRegex(Refused, "No target", session, "Target.sendMessageToTarget",
                                       targetId=foreign, message='{"id":1,"method":"Browser.getVersion"}')
                self.assertRaisesRegex(Refused, "share one browser", session, "Tracing.getCategories")
                session("Target.setDiscoverTargets", discover=True)
                theirs = other("Target.createTarget", url="about:blank")["targetId"]
                other("Target.closeTarget", targetId=theirs)
                until(lambda theirs=theirs: theirs not in self.ids(other), "the other client's page has closed")
                last = session("Target.createTarget", url="about:blank")["targetId"]
                self.assertIn(last, self.ids(session))
                self.assertIn(last, json.dumps(session.events))
                for hidden in self.ids(other) | {theirs}:
                    self.assertNotIn(hidden, json.dumps(session.events))

    def test_a_popup_waits_for_its_own_client_only(self):
        self.watcher()
        client, page = self.visitor()
        opening = {"expression": "!!window.open()", "userGesture": True}
        self.assertTrue(client("Runtime.evaluate", page, **opening)["result"]["value"])

        client("Target.setAutoAttach", autoAttach=True, waitForDebuggerOnStart=True, flatten=True)
        opened = client.send("Runtime.evaluate", page, userGesture=True, expression="window.open().prepared")
        popup = client.event("Target.attachedToTarget", waitingForDebugger=True)["params"]["sessionId"]
        client("Runtime.evaluate", popup, expression="globalThis.prepared = true")
        self.assertNotIn(opened, [message.get("id") for message in client.events])
        client.send("Runtime.runIfWaitingForDebugger", popup)
        self.assertIs(client.answer(opened)["result"]["result"].get("value"), True)

    def test_pausing_new_pages_does_not_block_other_clients(self):
        watcher = self.client()
        root = watcher("Target.attachToBrowserTarget")["sessionId"]
        watcher("Target.setAutoAttach", root, autoAttach=True, waitForDebuggerOnStart=True,
                flatten=True)
        client, page = self.visitor()
        self.assertEqual(client.evaluate(page, "6*7"), 42)

    def test_screens_cannot_be_changed(self):
        client, page = self.second
        other, other_page = self.first
        before = other.evaluate(other_page, "screen.width")
        with self.assertRaises(Refused):
            client("Emulation.updateScreen", page, screenId="1", width=301, height=201)
        with self.assertRaises(Refused):
            client("Memory.simulatePressureNotification", page, level="critical")
        self.assertEqual(other.evaluate(other_page, "screen.width"), before)

    def test_ambiguous_json_is_rejected(self):
        client, _ = self.second
        other, _ = self.first
        target = next(iter(self.ids(other)))
        for text in (
            '{"id":1,"method":"Browser.getVersion","method":"Target.closeTarget",'
            '"params":{"targetId":"%s"}}',
            '{"id":1,"method":"Target.closeTarget","params":{},"params":{"targetId":"%s"}}',
            '{"id":1,"method":"Target.closeTarget","params":{"targetId":"x","targetId":"%s"}}',
            '{"id":1,"\\u006dethod":"Target.closeTarget","params":{"targetId":"%s"}}',
            '{"id":1,"method":"Target.\\u0063loseTarget","params":{"targetId":"%s"}}',
            ' \n{"params":{"targetId":"%s"},"method":"Target.closeTarget","id":1}',
            '{"id":1,"method":"Target.closeTarget","params":{"targetId":"%s"}}garbage',
            '\ufeff{"id":1,"method":"Target.closeTarget","params":{"targetId":"%s"}}',
        ):
            with self.subTest(text=text):
                client.socket.send(text % target)
                message = client.receive()
                while "method" in message:
                    message = client.receive()
                self.assertIn("error", message)
        self.assertIn(target, self.ids(other))

    def test_pages_of_a_session_end_with_it(self):
        client, page = self.visitor()
        other, other_page = self.first
        # The page holds a request open for as long as it exists.
        listener = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        listener.settimeout(TIMEOUT)
        client.evaluate(page, f"void fetch('http://127.0.0.1:{listener.getsockname()[1]}/')")
        connection = self.enterContext(listener.accept()[0])
        connection.settimeout(TIMEOUT)
        self.assertTrue(connection.recv(1 << 16))
        client.close()
        with contextlib.suppress(ConnectionError):
            while connection.recv(1 << 16):
                pass
        self.assertEqual(other.evaluate(other_page, "6*7"), 42)

    def watcher(self, **options):
        """Returns a client that pauses every new page, including other clients' pages."""
        client, page = self.visitor(**options)
        client("Target.setAutoAttach", autoAttach=True, waitForDebuggerOnStart=True, flatten=True)
        return client, page

    def check_others_go_on_until_it_is_closed(self):
        def is_closed():
            # This page waits for the watcher once the watcher is stuck.
            other, page = self.visit(self.second[0])
            self.assertEqual(other.evaluate(page, "6*7"), 42)
            other("Page.close", page)
            return self.server.sessions == 2

        until(is_closed, "the watcher's session has ended", ignoring=())

    def test_a_stalled_client_blocks_others_only_briefly(self):
        client, page = self.watcher(max_queue=1)
        client.socket.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 16)
        # Exceed both the socket buffers and the client library's message queue.
        for _ in range(size(16, 64)):
            client.send("Runtime.evaluate", page, expression="'x'.repeat(1 << 20)",
                        returnByValue=True)
        self.check_others_go_on_until_it_is_closed()
        client.socket.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 22)
        self.assertIn(client.closed()[0], (1006, 1008))

    def test_an_unfinished_message_does_not_block_others(self):
        client, page = self.watcher()
        raw = client.socket.socket
        start = b'{"id":1,"method":"Runtime.evaluate","sessionId":"%s","params":{"expression":"' \
            % page.encode()
        raw.sendall(b"\x81\xff" + struct.pack(">Q", 4 << 20) + bytes(4) + start + bytes(2 << 20))
        other, other_page = self.visit(self.second[0])
        self.assertEqual(other.evaluate(other_page, "6*7"), 42)
        client.reset()


if __name__ == "__main__":
    unittest.main()
