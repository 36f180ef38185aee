"""Pages and clients may reach the internet, but no private network."""

import base64
import contextlib
import functools
import socket
import time
import unittest

from playwright.sync_api import sync_playwright

from namespaces import OWN, OWN6, PRIVATE, PRIVATE6, PUBLIC, PUBLIC6, DNSServer, Network
from servers import Client, Refused, Server, Site, until
from testbed import TIMEOUT, size


def setUpModule():
    global names
    Network()
    names = DNSServer()
    unittest.addModuleCleanup(names.stop)


class PasswordProxy(Site):
    """An HTTP proxy that requires a password, and serves its own pages for every host."""

    def answer(self, request):
        if request.headers["Proxy-Authorization"] == "Basic " + base64.b64encode(b"me:secret").decode():
            return super().answer(request)
        return 407, {"Proxy-Authenticate": 'Basic realm="proxy"'}, ""


# A private address that is allowed for proxies, but not for pages.
PROXY = "192.168.7.7"


class Networks(unittest.TestCase):
    options = ("--allow-proxy-networks", PROXY)

    @classmethod
    def setUpClass(cls):
        # One site serves all addresses. Its request log shows which requests got through.
        cls.site = cls.enterClassContext(Site("::"))
        cls.port = cls.site.port
        names.answers.update({
            "public.example": [PUBLIC], "both.example": [PUBLIC6, PUBLIC],
            "home.example": ["127.0.0.1"], "home6.example": ["::1"],
            "inside.example": ["10.1.2.3"],
            "mapped.example": ["::ffff:127.0.0.1"], "metadata.example": ["169.254.169.254"],
        })
        names.asked.clear()
        cls.server = cls.enterClassContext(Server(*cls.options))
        cls.client = cls.enterClassContext(Client(f"ws://{cls.server.address}/"))

    def setUp(self):
        self.site.seen.clear()
        self.site.addresses.clear()
        self.client.events.clear()

    @functools.cached_property
    def page(self):
        """The test's own page, in the session that the class shares."""
        return self.new_page()

    def new_page(self, **options):
        target = self.client("Target.createTarget", url="about:blank", **options)["targetId"]
        # The response is ignored, because a page that starts a download closes by itself.
        self.addCleanup(
            lambda: self.client.answer(self.client.send("Target.closeTarget", targetId=target)))
        return self.client("Target.attachToTarget", targetId=target, flatten=True)["sessionId"]

    def page_in_new_context(self, **options):
        context = self.client("Target.createBrowserContext", **options)["browserContextId"]
        return self.new_page(browserContextId=context)

    def check_no_lookups_of_its_own(self):
        """By default, Chromium contacts Google at startup, and for a dictionary when a user types."""
        self.open("data:text/html,<textarea autofocus></textarea>")
        for letter in "helo wrold ":
            self.client("Input.dispatchKeyEvent", self.page, type="char", text=letter)
        # There is no event to wait for: nothing is to happen.
        time.sleep(2)
        self.assertEqual([name for name, _ in names.asked
                          if not name.endswith((".example", "localhost"))], [])

    def url(self, host, path="/"):
        return f"http://{host}:{self.port}{path}"

    def open(self, url):
        return self.client.navigate(self.page, url)

    def evaluate(self, expression):
        return self.client.evaluate(self.page, expression)

    def fetch(self, url):
        """Returns whether the page can fetch `url`. A navigation to another site would cost a process."""
        return self.evaluate(f"fetch('{url}', {{mode: 'no-cors'}}).then(() => true, () => false)")

    def check_reachable(self, first, *others):
        self.assertIsNone(self.open(self.url(first)))
        self.assertEqual(self.evaluate("document.title"), "home")
        for number, host in enumerate(others):
            with self.subTest(host=host):
                self.assertTrue(self.fetch(self.url(host, f"/?{number}")))
                self.assertIn(f"/?{number}", self.site.seen)

    def private_hosts(self):
        return [
            "127.0.0.1", "localhost", "localhost.", "any.localhost", "127.1", "127.9.9.9", "0",
            "0.0.0.0", "2130706433", "0x7f.1", "017700000001", "0x7f000001", "[::1]", "[::]",
            "[::ffff:127.0.0.1]", "[::ffff:7f00:1]", "[::127.0.0.1]", "①②⑦.⓪.⓪.①",
            "home.example", "home6.example", "inside.example", "mapped.example",
            "metadata.example", "HOME.example.", OWN, f"[{OWN6}]", *PRIVATE,
            *(f"[{address}]" for address in PRIVATE6),
        ]


class Blocked(Networks):
    def check_unseen(self):
        self.assertEqual([path for path in self.site.seen if path.startswith("/secret")], [])

    def test_navigations(self):
        # Each error page costs a process. The next test tries every host.
        for number, host in enumerate(size(["127.0.0.1", "inside.example"], self.private_hosts())):
            with self.subTest(host=host):
                self.assertTrue(self.open(self.url(host, f"/secret{number}")))
        self.check_unseen()

    def test_the_proxy_refuses_every_spelling_of_a_private_address(self):
        self.open(self.url(PUBLIC))
        for number, host in enumerate(self.private_hosts()):
            with self.subTest(host=host):
                refused = self.server.metrics()["chromium_refused_connections_total"]
                self.assertIs(self.fetch(self.url(host, f"/secret{number}")), False)
                # Chromium's own checks must not be what stopped it. A name may have no address.
                if "localhost" not in host:
                    self.assertGreater(self.server.metrics()["chromium_refused_connections_total"], refused)
        self.check_unseen()

    def test_subresources(self):
        self.open(self.url(PUBLIC))
        attempts = {
            "image": "new Promise(done => { const i = new Image();"
                     " i.onload = () => done('loaded'); i.onerror = () => done('no');"
                     " i.src = URL; })",
            "fetch": "fetch(URL, {mode: 'no-cors'}).then(() => 'loaded', () => 'no')",
            "post": "fetch(URL, {mode: 'no-cors', method: 'POST', body: 'x'})"
                    ".then(() => 'loaded', () => 'no')",
            "script": "new Promise(done => { const s = document.createElement('script');"
                      " s.onload = () => done('loaded'); s.onerror = () => done('no'); s.src = URL;"
                      " document.body.append(s); })",
            "frame": "new Promise(done => { const f = document.createElement('iframe');"
                     " f.onload = () => done('no'); f.src = URL; document.body.append(f); })",
            "socket": "new Promise(done => { const s = new WebSocket(URL.replace('http', 'ws'));"
                      " s.onopen = () => done('loaded'); s.onerror = () => done('no'); })",
            "events": "new Promise(done => { const s = new EventSource(URL);"
                      " s.onopen = () => done('loaded');"
                      " s.onerror = () => { s.close(); done('no') }; })",
            "beacon": "(navigator.sendBeacon(URL, 'x'), 'no')",
            "worker": "new Promise(done => { const w = new Worker(URL_.createObjectURL(new Blob(["
                      "`fetch('${URL}', {mode: 'no-cors'}).then(() => postMessage('loaded'),"
                      " () => postMessage('no'))`]))); w.onmessage = m => done(m.data); })",
            "prefetch": "(() => { for (const rel of ['prefetch', 'preconnect', 'prerender', 'icon',"
                        " 'stylesheet', 'manifest']) { const l = document.createElement('link');"
                        " l.rel = rel; l.href = URL; document.head.append(l); } return 'no' })()",
        }
        for host in ("127.0.0.1", "[::1]", "home.example", "169.254.169.254"):
            for kind, script in attempts.items():
                with self.subTest(host=host, kind=kind):
                    url = self.url(host, f"/secret-{kind}")
                    self.assertEqual(self.evaluate(
                        f"((URL, URL_) => {script})({url!r}, globalThis.URL)"), "no")
        # Beacons and links report nothing. One to a public address shows that they have been sent.
        self.evaluate("navigator.sendBeacon('/last', 'x')")
        until(lambda: "/last" in self.site.seen, "the last beacon has arrived")
        self.check_unseen()

    def test_unsafe_proxy_settings_are_refused(self):
        public = f"http://{PUBLIC}:{self.port}"
        for server, bypass, reason in (
            (f"http://127.0.0.1:{self.port}", "", "127.0.0.1 is this host"),
            (f"socks5://10.1.2.3:{self.port}", "", "the proxy cannot be used"),
            ("direct://", "", "proxyServer must be"), (f"{public},direct://", "", "proxyServer must be"),
            (f"https={public}", "", "proxyServer must be"), (public, "127.0.0.1", "proxyBypassList must be"),
        ):
            with self.subTest(server=server, bypass=bypass), self.assertRaisesRegex(Refused, reason):
                self.client("Target.createBrowserContext", proxyServer=server, proxyBypassList=bypass)

    def test_a_context_sends_everything_to_its_proxy(self):
        proxy = self.enterContext(Site("::"))
        page = self.page_in_new_context(proxyServer=f"{PROXY}:{proxy.port}")
        # By default, Chromium bypasses a proxy for these addresses.
        for host in ("127.0.0.1", "169.254.169.254"):
            self.client.navigate(page, self.url(host, "/?direct"))
            self.assertIn(self.url(host, "/?direct"), proxy.seen)
        self.assertNotIn("/?direct", self.site.seen)

    def test_other_contexts(self):
        page = self.page_in_new_context()
        self.assertTrue(self.client.navigate(page, self.url("127.0.0.1", "/secret")))
        self.assertIsNone(self.client.navigate(page, self.url(PUBLIC)))
        self.check_unseen()

    def test_requests_that_the_client_changes(self):
        self.client("Fetch.enable", self.page, patterns=[{"urlPattern": "*"}])
        number = self.client.send("Page.navigate", self.page, url=self.url(PUBLIC))
        paused = self.client.event("Fetch.requestPaused")["params"]["requestId"]
        self.client("Fetch.continueRequest", self.page, requestId=paused,
                    url=self.url("127.0.0.1", "/secret"))
        self.assertTrue(self.client.answer(number)["result"].get("errorText"))
        self.check_unseen()

    def test_loads_by_the_browser_itself(self):
        self.open(self.url(PUBLIC))
        frame = self.client("Page.getFrameTree", self.page)["frameTree"]["frame"]["id"]
        for url in (self.url("127.0.0.1", "/secret"), "file:///etc/hostname"):
            try:
                resource = self.client(
                    "Network.loadNetworkResource", self.page, frameId=frame, url=url,
                    options={"disableCache": True, "includeCredentials": False})["resource"]
                self.assertFalse(resource["success"])
            except Refused:
                pass
        self.check_unseen()

    def test_datagrams(self):
        listener = self.enterContext(socket.socket(socket.AF_INET6, socket.SOCK_DGRAM))
        listener.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 0)
        listener.bind(("::", self.port))
        listener.settimeout(TIMEOUT)
        self.open(self.url(PUBLIC))
        for host in ("127.0.0.1", PUBLIC, "10.1.2.3"):
            self.evaluate("""(async url => {
              const peer = new RTCPeerConnection({iceServers: [{urls: 'stun:' + url}]})
              peer.createDataChannel('x')
              await peer.setLocalDescription(await peer.createOffer())
              await Promise.race([new Promise(done => peer.onicecandidate =
                event => event.candidate || done()), new Promise(done => setTimeout(done, 700))])
              globalThis.found = peer.localDescription.sdp
            })('%s:%d')""" % (host, self.port))
            self.assertNotRegex(self.evaluate("found"), r"candidate.* udp .*(typ host|typ srflx)")
            self.evaluate("""(url => { try { new WebTransport('https://' + url) } catch {} })
              ('%s:%d')""" % (host, self.port))
        # There is no event to wait for: nothing is to happen. Then the test's own datagram must be the first.
        time.sleep(0.5)
        listener.sendto(b"first", (f"::ffff:{PUBLIC}", self.port))
        self.assertEqual(listener.recv(4096), b"first")

    def test_files_and_pages_of_the_browser(self):
        for url in (
            "file:///etc/hostname", "FILE:///etc/hostname", " file:///etc/hostname",
            "fi\nle:///etc/hostname", "view-source:file:///etc/hostname", "chrome://version",
            "chrome://settings", "chrome-untrusted://print", "devtools://devtools/bundled/x.html",
            "about:version", "filesystem:file:///x", "view-source:view-source:chrome://version",
            "chrome-extension://a/b", "brave://x", "googlechrome://x", "isolated-app://x",
        ):
            with self.subTest(url=url):
                self.assertRaises(Refused, self.client, "Page.navigate", self.page, url=url)
                self.assertRaises(Refused, self.client, "Target.createTarget", url=url)
        self.open("data:text/html,<a href='file:///etc/hostname'>x</a>")
        for script in ("location = 'file:///etc/hostname'", "open('file:///etc/hostname')",
                       "document.querySelector('a').click()", "location = 'chrome://version'",
                       "open('view-source:file:///etc/hostname')"):
            self.client("Runtime.evaluate", self.page, expression=script, userGesture=True)
            time.sleep(0.1)
        for target in self.client("Target.getTargets")["targetInfos"]:
            self.assertFalse(target["url"].startswith(("file:", "chrome://ver")), target)
        # Pages like these stay web pages.
        for url in ("about:blank", "data:text/html,x", "javascript:1", "blob:null/x"):
            self.client("Page.navigate", self.page, url=url)

    def test_files_of_the_servers_machine(self):
        self.open("data:text/html,<input type=file id=f><div ondragover='return false'>x</div>")
        file = self.client("Runtime.evaluate", self.page,
                           expression="document.querySelector('#f')")["result"]["objectId"]
        for method, parameters in (
            ("DOM.setFileInputFiles", {"objectId": file, "files": ["/etc/hostname"]}),
            ("DOM.setFileInputFiles", {"objectId": file, "files": ["/proc/self/environ"]}),
            ("Input.dispatchDragEvent", {"type": "dragEnter", "x": 9, "y": 9, "data": {
                "items": [], "files": ["/etc/hostname"], "dragOperationsMask": 1}}),
        ):
            self.assertRaises(Refused, self.client, method, self.page, **parameters)
        for method, parameters in (
            ("Extensions.loadUnpacked", {"path": "/usr/share"}),
            ("Browser.executeBrowserCommand", {"commandId": "openTabSearch"}),
            ("Target.setRemoteLocations", {"locations": [{"host": "127.0.0.1", "port": self.port}]}),
            ("Target.exposeDevToolsProtocol", {"targetId": "x"}),
        ):
            self.assertRaises(Refused, self.client, method, **parameters)
        self.assertEqual(self.evaluate("document.querySelector('#f').files.length"), 0)

    def test_privileged_targets(self):
        target = self.client("Target.getTargetInfo", self.page)["targetInfo"]["targetId"]
        with self.assertRaises(Refused):
            self.client("Target.openDevTools", targetId=target)
        for info in self.client("Target.getTargets")["targetInfos"]:
            if info["url"].startswith(("chrome", "devtools")) or info["type"] == "browser_ui":
                with self.assertRaises(Refused):
                    session = self.client("Target.attachToTarget", targetId=info["targetId"],
                                          flatten=True)["sessionId"]
                    self.client("Runtime.evaluate", session, expression="chrome.send")
        self.client("Target.setAutoAttach", autoAttach=True, waitForDebuggerOnStart=False,
                    flatten=True, filter=[{"type": "tab", "exclude": True}, {}])
        self.addCleanup(self.client, "Target.setAutoAttach", autoAttach=False,
                        waitForDebuggerOnStart=False, flatten=True)
        # The existing targets are attached first, and the new page before it responds.
        self.client.evaluate(self.new_page(), "1")
        for event in self.client.events:
            if event.get("method") == "Target.attachedToTarget":
                info = event["params"]["targetInfo"]
                self.assertFalse(info["url"].startswith(("chrome:", "devtools:")), info)

    def test_pdfs_open_no_privileged_pages(self):
        """Chromium's PDF viewer is an extension that may open any URL."""
        pdf = "data:application/pdf;base64," + base64.b64encode(
            b"%PDF-1.4\n1 0 obj<</Type/Catalog/Pages 2 0 R>>endobj "
            b"2 0 obj<</Type/Pages/Kids[3 0 R]/Count 1>>endobj "
            b"3 0 obj<</Type/Page/Parent 2 0 R/MediaBox[0 0 200 200]>>endobj\n"
            b"trailer<</Root 1 0 R>>\n%%EOF").decode()
        self.client("Target.setAutoAttach", self.page, autoAttach=True,
                    waitForDebuggerOnStart=False, flatten=True)
        with contextlib.suppress(Refused):
            self.client("Page.navigate", self.page, url=pdf)
        # A page that was opened for a download closes with it, at any moment.
        with contextlib.suppress(Refused):
            target = self.client("Target.createTarget", url=pdf)["targetId"]
            session = self.client("Target.attachToTarget", targetId=target,
                                  flatten=True)["sessionId"]
            self.client("Target.setAutoAttach", session, autoAttach=True,
                        waitForDebuggerOnStart=False, flatten=True)
        time.sleep(1)
        self.client("Browser.getVersion")
        opened = [target["url"] for target in self.client("Target.getTargets")["targetInfos"]]
        opened += [event["params"]["targetInfo"]["url"] for event in self.client.events
                   if event.get("method") == "Target.attachedToTarget"]
        self.assertFalse([url for url in opened if url.startswith("chrome")])

    def test_shortcuts_open_no_privileged_pages(self):
        self.open("data:text/html,x")
        known = {target["targetId"] for target in self.client("Target.getTargets")["targetInfos"]}
        for key, code, number, modifiers in (
            ("t", "KeyT", 84, 2), ("n", "KeyN", 78, 2), ("h", "KeyH", 72, 2), ("j", "KeyJ", 74, 2),
            ("u", "KeyU", 85, 2), ("I", "KeyI", 73, 10), ("o", "KeyO", 79, 2),
        ):
            for kind in ("rawKeyDown", "keyUp"):
                self.client("Input.dispatchKeyEvent", self.page, type=kind, key=key, code=code,
                            windowsVirtualKeyCode=number, nativeVirtualKeyCode=number,
                            modifiers=modifiers)
        time.sleep(1)
        for target in self.client("Target.getTargets")["targetInfos"]:
            if target["targetId"] in known:
                continue
            session = self.client("Target.attachToTarget", targetId=target["targetId"],
                                  flatten=True)["sessionId"]
            rights = self.client("Runtime.evaluate", session,
                                 expression="typeof chrome != 'undefined' && !!chrome.send")
            self.assertIsNot(rights["result"].get("value"), True, target)

    def test_a_browser_makes_no_lookups_of_its_own(self):
        self.check_no_lookups_of_its_own()

    def test_public_addresses_are_reachable(self):
        self.check_reachable("public.example", PUBLIC, f"[{PUBLIC6}]", "both.example", "PUBLIC.example.")

    def test_redirects(self):
        self.site.pages["/script"] = (
            "<script>location = new URLSearchParams(location.search).get('url')</script>")
        self.site.pages["/refresh"] = (
            "<script>document.write('<meta http-equiv=refresh content=\"0; url=' +"
            " new URLSearchParams(location.search).get('url') + '\">')</script>")
        self.client("Page.enable", self.page)
        self.client("Page.setLifecycleEventsEnabled", self.page, enabled=True)
        hosts = ["127.0.0.1", "home.example", "[::1]", "10.1.2.3"]
        for number, path in enumerate(("/to", "/script", "/refresh")):
            for host in size([hosts[number]], hosts):
                with self.subTest(path=path, host=host):
                    secret = self.url(host, f"/secret{number}")
                    self.client("Page.navigate", self.page, url=self.url(PUBLIC, f"{path}?url={secret}"))
                    while True:
                        frame = self.client.event("Page.frameNavigated")["params"]["frame"]
                        if secret in (frame["url"], frame.get("unreachableUrl")):
                            break
                    self.client.event("Page.lifecycleEvent", name="load", loaderId=frame["loaderId"])
                    self.check_unseen()

    def test_dns_rebinding(self):
        self.site.pages["/rebind"] = "<title>rebind</title>"
        names.answers["rebind.example"] = [PUBLIC]
        self.assertIsNone(self.open(self.url("rebind.example", "/rebind")))
        names.answers["rebind.example"] = ["127.0.0.1"]
        # It uses the connection that is open, or none.
        self.evaluate("fetch('/rebound').catch(() => {})")
        # A new context has no connections yet.
        self.assertTrue(
            self.client.navigate(self.page_in_new_context(), self.url("rebind.example", "/secret")))
        self.assertNotIn("127.0.0.1", self.site.addresses)

    def test_the_address_of_a_proxy_is_checked_for_each_connection(self):
        proxy = self.enterContext(Site("::"))
        names.answers["proxy.example"] = [PUBLIC]
        first, second = (self.page_in_new_context(proxyServer=f"proxy.example:{proxy.port}") for _ in range(2))
        self.assertIsNone(self.client.navigate(first, "http://elsewhere.example/"))
        names.answers["proxy.example"] = ["127.0.0.1"]
        self.assertTrue(self.client.navigate(second, "http://elsewhere.example/"))
        self.assertEqual(proxy.addresses, {PUBLIC})

    def test_playwright_authenticates_to_a_proxy_whose_port_closes_with_the_session(self):
        def listeners():
            with open(f"/proc/{self.server.process.pid}/net/tcp") as table:
                return {row[1] for row in map(str.split, table) if row[3] == "0A"}

        proxy = self.enterContext(PasswordProxy("::"))
        before = listeners()
        with sync_playwright() as playwright:
            browser = playwright.chromium.connect_over_cdp(self.server.url, timeout=TIMEOUT * 1000)
            page = browser.new_context(proxy={
                "server": f"http://public.example:{proxy.port}", "username": "me", "password": "secret",
            }).new_page()
            page.goto("http://elsewhere.example/", timeout=TIMEOUT * 1000)
            self.assertEqual(page.title(), "home")
        until(lambda: listeners() <= before, "the session's ports are closed")

    def test_alternating_dns_records(self):
        state = {"count": 0}

        def alternate(kind):
            state["count"] += 1
            if kind == 28:
                return ["::1"] if state["count"] % 3 else []
            return [PUBLIC, "127.0.0.1"][state["count"] % 2:] if state["count"] % 4 else [
                "127.0.0.1", PUBLIC]

        self.open(self.url(PUBLIC))
        for number in range(15):
            name = f"n{number}.flux.example"
            names.answers[name] = alternate
            self.fetch(self.url(name))
        self.assertLessEqual(self.site.addresses, {PUBLIC, PUBLIC6})
        self.assertGreater(state["count"], 0)

    def test_its_own_ports(self):
        for url in (f"{self.server.url}/json/version", f"{self.server.monitor}/healthz"):
            self.assertEqual(self.open(url), "net::ERR_SOCKS_CONNECTION_FAILED")


class Allowed(Networks):
    options = ("--allow-private-networks",)

    def test_a_browser_makes_no_lookups_of_its_own(self):
        self.check_no_lookups_of_its_own()

    def test_all_networks_are_reachable(self):
        self.check_reachable(
            "127.0.0.1", "localhost", "[::1]", "10.1.2.3", "[fd00::1]", "home.example", "inside.example",
            "public.example", PUBLIC)

    def test_file_urls_stay_blocked(self):
        self.assertRaises(
            Refused, self.client, "Page.navigate", self.page, url="file:///etc/hostname")

    def test_a_proxy_of_the_clients_own(self):
        page = self.page_in_new_context(proxyServer=f"http://127.0.0.1:{self.port}")
        self.client.navigate(page, "http://elsewhere.example/through")
        self.assertIn("http://elsewhere.example/through", self.site.seen)


class BehindAProxy(Networks):
    @classmethod
    def setUpClass(cls):
        cls.proxy = cls.enterClassContext(Site("::"))
        cls.options = ("--allow-private-networks", "--proxy-server",
                       f"http://127.0.0.1:{cls.proxy.port}")
        super().setUpClass()

    def test_all_traffic_uses_the_proxy(self):
        for url in ("http://elsewhere.example/x", self.url("127.0.0.1", "/y")):
            self.open(url)
            self.assertIn(url, self.proxy.seen)
        self.assertEqual(self.site.seen, [])


if __name__ == "__main__":
    unittest.main()
