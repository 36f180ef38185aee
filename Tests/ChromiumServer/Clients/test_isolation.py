"""A session must see nothing of earlier or concurrent sessions."""

import json
import unittest

from servers import Client, Refused, Server, Site, until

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
    @classmethod
    def setUpClass(cls):
        cls.site = cls.enterClassContext(Site())
        cls.server = cls.enterClassContext(Server("--allow-private-networks"))
        # Two sessions that all tests share, each a client and its page. The first is the victim.
        cls.urls = [cls.server.browser_url for _ in range(2)]
        cls.first, cls.second = (cls.visit(cls.enterClassContext(Client(url))) for url in cls.urls)

    def setUp(self):
        self.wait_for_other_sessions_to_end()

    def wait_for_other_sessions_to_end(self):
        until(lambda: self.server.sessions == 2, "only the two shared sessions are left")

    @classmethod
    def visit(cls, client):
        page = client.page()
        if error := client.navigate(page, cls.site.url):
            raise AssertionError(error)
        return client, page

    def visitor(self):
        return self.visit(self.enterContext(Client(f"ws://{self.server.address}/")))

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
        target = first("Target.getTargetInfo", first_page)["targetInfo"]["targetId"]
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
        # A further connection to the first session, so that its settings end with this test.
        watcher = self.enterContext(Client(self.urls[0]))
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


if __name__ == "__main__":
    unittest.main()
