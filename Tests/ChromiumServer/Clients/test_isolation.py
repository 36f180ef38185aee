"""What a session sees of the one before it and of the one beside it: nothing."""

import json
import struct
import time
import unittest

from servers import Client, Refused, Server, Site, Stack, until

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

    def client(self, path="/"):
        client = Client(f"ws://{self.server.address}{path}")
        self.addCleanup(client.close)
        return client

    def visitor(self):
        client = self.client()
        page = client.page()
        self.assertIsNone(client.navigate(page, self.site.url))
        return client, page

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

    def test_nothing_of_the_session_before(self):
        client, page = self.visitor()
        self.leave_traces(client, page)
        client.close()
        until(lambda: self.server.sessions == 0, "it has ended")
        for _ in range(2):
            client, page = self.visitor()
            self.check_no_traces(client, page)
            client.close()

    def test_nothing_of_the_session_beside(self):
        first, first_page = self.visitor()
        second, second_page = self.visitor()
        self.leave_traces(first, first_page)
        self.check_no_traces(second, second_page)
        # Nor is there a way between pages of the same site.
        first.evaluate(first_page, """(() => {
          globalThis.heard = []
          new BroadcastChannel('x').onmessage = event => heard.push(event.data)
          addEventListener('storage', event => heard.push(event.key))
        })()""")
        second.evaluate(second_page, """(() => {
          new BroadcastChannel('x').postMessage('hello')
          localStorage.setItem('b', '2')
          return new Promise(done => setTimeout(done, 300))
        })()""")
        self.assertEqual(first.evaluate(first_page, "heard"), [])
        self.assertIn("a=1", first.evaluate(first_page, "document.cookie"))

    def test_what_one_sets_for_its_browser_is_its_own(self):
        first, first_page = self.visitor()
        second, second_page = self.visitor()
        second("Storage.setCookies", cookies=[
            {"name": "kept", "value": "1", "url": self.site.url}])
        first("Storage.clearCookies")
        first("Browser.grantPermissions", permissions=["geolocation"], origin=self.site.url)
        first("Browser.setDownloadBehavior", behavior="deny")
        self.assertEqual([cookie["name"] for cookie in second("Storage.getCookies")["cookies"]],
                         ["kept"])
        state = "navigator.permissions.query({name: 'geolocation'}).then(x => x.state)"
        self.assertEqual(first.evaluate(first_page, state), "granted")
        self.assertNotEqual(second.evaluate(second_page, state), "granted")

    def test_one_that_closes_its_browser_closes_only_its_own(self):
        first, _ = self.visitor()
        second, page = self.visitor()
        with self.assertRaises(Exception):
            first("Browser.close")
            first.closed()
            first("Browser.getVersion")
        self.assertEqual(second.evaluate(page, "6*7"), 42)

    def ids(self, client):
        return {target["targetId"] for target in client("Target.getTargets")["targetInfos"]}

    def test_targets_of_others_are_not_there(self):
        first, first_page = self.visitor()
        context = first("Target.createBrowserContext")["browserContextId"]
        first("Target.createTarget", url="about:blank", browserContextId=context)
        second, second_page = self.visitor()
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
        for session in (None, second_page):
            with self.assertRaises(Refused):
                second("Runtime.evaluate", first_page, expression="1")
        self.assertEqual(self.ids(first), ids)
        self.assertEqual(first.evaluate(first_page, "6*7"), 42)

    def test_events_of_others_are_not_heard(self):
        watcher = self.client()
        watcher("Target.setDiscoverTargets", discover=True)
        watcher("Target.setAutoAttach", autoAttach=True, waitForDebuggerOnStart=True, flatten=True)
        for _ in range(2):
            client, page = self.visitor()
            self.assertEqual(client.evaluate(page, "6*7"), 42)
            client.evaluate(page, f"window.open('{self.site.url}/?opened')")
            client.close()
        own = self.ids(watcher)
        with self.assertRaises(TimeoutError):
            while True:
                watcher.events.append(watcher.receive(0.5))
        for event in watcher.events:
            info = event["params"].get("targetInfo", event["params"])
            self.assertIn(info["targetId"], own, event)


class IsolationInContexts(Isolation):
    """One browser for all."""

    mode = "context"

    def test_there_is_one_browser(self):
        clients = [self.visitor() for _ in range(3)]
        self.assertLessEqual(len(self.server.browsers()), 1 + 1)
        for client, page in clients:
            self.assertEqual(client.evaluate(page, "6*7"), 42)

    def test_what_is_of_the_whole_browser_is_refused(self):
        client, page = self.visitor()
        other, other_page = self.visitor()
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
        client, page = self.visitor()
        other, _ = self.visitor()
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
        with self.subTest("a command within a command"), self.assertRaises(Refused):
            # What is within messages would be seen by nobody on its way.
            target = next(iter(self.ids(client)))
            nested = client("Target.attachToTarget", targetId=target, flatten=False)["sessionId"]
            client("Target.sendMessageToTarget", sessionId=nested, message=json.dumps(
                {"id": 1, "method": "Target.getTargets"}))

    def test_no_answers_within_other_messages(self):
        """A session that is not flat would bring lists of targets that nobody has looked through."""
        client, _ = self.visitor()
        target = next(iter(self.ids(client)))
        for extra in ({}, {"autoAttach": False}):
            with self.subTest(extra=extra), self.assertRaises(Refused):
                client("Target.attachToTarget", targetId=target, **extra)
        with self.assertRaises(Refused):
            client("Target.sendMessageToTarget", targetId=target,
                   message=json.dumps({"id": 1, "method": "Target.getTargets"}))

    def test_who_waits_for_pages_holds_up_nobody_elses(self):
        watcher = self.client()
        root = watcher("Target.attachToBrowserTarget")["sessionId"]
        watcher("Target.setAutoAttach", root, autoAttach=True, waitForDebuggerOnStart=True,
                flatten=True)
        client, page = self.visitor()
        self.assertEqual(client.evaluate(page, "6*7"), 42)

    def test_screens_are_everybodys(self):
        client, page = self.visitor()
        other, other_page = self.visitor()
        before = other.evaluate(other_page, "screen.width")
        with self.assertRaises(Refused):
            client("Emulation.updateScreen", page, screenId="1", width=301, height=201)
        with self.assertRaises(Refused):
            client("Memory.simulatePressureNotification", page, level="critical")
        self.assertEqual(other.evaluate(other_page, "screen.width"), before)

    def test_words_that_readers_could_take_in_two_ways(self):
        client, _ = self.visitor()
        other, _ = self.visitor()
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
        other, other_page = self.visitor()
        client.evaluate(page, "setInterval(() => fetch('/still-there'), 20), 1")
        until(lambda: "/still-there" in self.site.seen, "the page works")
        client.close()
        until(lambda: self.server.sessions == 1, "it has ended")
        self.quiet()
        self.assertEqual(other.evaluate(other_page, "6*7"), 42)

    def watcher(self):
        """A client that every new page waits for, be it another client's."""
        client, page = self.visitor()
        client("Target.setAutoAttach", autoAttach=True, waitForDebuggerOnStart=True, flatten=True)
        return client, page

    def check_others_go_on(self):
        other, page = self.visitor()
        self.assertEqual(other.evaluate(page, "6*7"), 42)

    def test_who_does_not_read_holds_up_nobody_for_long(self):
        client, page = self.watcher()
        # More than is on its way at once, and more messages than the library keeps.
        for _ in range(64):
            client.send("Runtime.evaluate", page, expression="'x'.repeat(1 << 20)",
                        returnByValue=True)
        self.check_others_go_on()
        until(lambda: self.server.sessions == 1, "that client's session has ended")
        self.assertIn(client.closed()[0], (1006, 1008))

    def test_who_leaves_a_message_unfinished_holds_up_nobody_for_long(self):
        client, page = self.watcher()
        raw = client.socket.socket
        start = b'{"id":1,"method":"Runtime.evaluate","sessionId":"%s","params":{"expression":"' \
            % page.encode()
        raw.sendall(b"\x81\xff" + struct.pack(">Q", 4 << 20) + bytes(4) + start + bytes(2 << 20))
        self.check_others_go_on()
        code, reason = client.closed()
        self.assertEqual(code, 1008)
        self.assertIn("end of this one's message", reason)

    def quiet(self):
        def still():
            count = self.site.seen.count("/still-there")
            time.sleep(0.3)
            return self.site.seen.count("/still-there") == count

        until(still, "the page is gone")


if __name__ == "__main__":
    unittest.main()
