"""Playwright, unchanged, over connect_over_cdp."""

import pathlib
import tempfile
import threading
import unittest

from playwright.sync_api import Error, sync_playwright

from servers import DIRECT, Site, Stack, start


class Playwright(unittest.TestCase):
    options = ("--allow-private-networks",)
    # Chromium itself would want compressed messages, and takes minutes to unpack large ones.
    large = 5 << 20 if DIRECT else 50 << 20

    @classmethod
    def setUpClass(cls):
        cls.stack = Stack()
        cls.addClassCleanup(cls.stack.close)
        cls.site = cls.stack.start(Site())
        cls.site.pages.update({
            "/popup": "<a target=_blank href='/?popup'>open</a>",
            "/frames": "<iframe src='/?inner'></iframe>",
            "/links": "<a id=file href='/file'>file</a>",
            "/upload": "<input type=file>",
        })
        cls.shared = pathlib.Path(cls.stack.enter_context(tempfile.TemporaryDirectory()))
        (cls.shared / "downloads").mkdir()
        cls.server = start(cls.stack, "--shared-dir", cls.shared, *cls.options)
        cls.playwright = cls.stack.enter_context(sync_playwright())

    def connect(self, url=None, **options):
        browser = self.playwright.chromium.connect_over_cdp(url or self.server.url, **options)
        self.addCleanup(browser.close)
        return browser

    def page(self):
        return self.connect().new_page()

    def test_connects_by_both_kinds_of_address(self):
        for url in (self.server.url, self.server.url + "/", self.server.browser_url):
            with self.subTest(url=url):
                browser = self.connect(url)
                self.assertRegex(browser.version, r"^\d+\.")
                # The page that a browser has from its start.
                page = browser.contexts[0].pages[0]
                page.goto(self.site.url)
                self.assertEqual(page.title(), "home")
                page.goto("about:blank")

    def test_pages_popups_and_frames(self):
        browser = self.connect()
        context = browser.contexts[0]
        page = context.new_page()
        page.goto(self.site.url)
        self.assertEqual(page.locator("h1").inner_text(), "Welcome")
        page.goto(self.site.url + "/popup")
        with page.expect_popup() as popup:
            page.click("a")
        popup.value.wait_for_load_state()
        self.assertEqual(popup.value.title(), "home")
        page.goto(self.site.url + "/frames")
        self.assertEqual(page.frames[1].locator("h1").inner_text(), "Welcome")
        self.assertIn(page, context.pages)
        page.close()
        popup.value.close()
        self.assertNotIn(page, context.pages)

    def test_contexts_share_nothing(self):
        browser = self.connect()
        first, second = browser.new_context(), browser.new_context()
        for context in (first, second):
            context.new_page().goto(self.site.url)
        first.add_cookies([{"name": "a", "value": "1", "url": self.site.url}])
        first.pages[0].evaluate("localStorage.setItem('b', '2')")
        self.assertEqual(first.pages[0].evaluate("document.cookie"), "a=1")
        self.assertEqual(first.cookies()[0]["value"], "1")
        self.assertEqual(second.cookies(), [])
        self.assertIsNone(second.pages[0].evaluate("localStorage.getItem('b')"))
        state = first.storage_state()
        self.assertEqual(state["origins"][0]["localStorage"][0]["name"], "b")
        first.close()
        self.assertNotIn(first, browser.contexts)

    def test_evaluate(self):
        page = self.page()
        value = {"a": [1, None, True, "ä\n\u2028😀"], "n": -0.5}
        self.assertEqual(page.evaluate("x => x", value), value)
        self.assertEqual(page.evaluate("async () => await Promise.resolve(3)"), 3)
        handle = page.evaluate_handle("() => ({answer: 42})")
        self.assertEqual(handle.evaluate("x => x.answer"), 42)
        with self.assertRaisesRegex(Error, "wrong"):
            page.evaluate("() => { throw new Error('wrong') }")
        page.expose_function("twice", lambda x: 2 * x)
        self.assertEqual(page.evaluate("twice(21)"), 42)
        with page.expect_console_message() as message:
            page.evaluate("console.log('said', 1)")
        self.assertEqual(message.value.text, "said 1")

    def test_screenshots_and_pdf(self):
        page = self.page()
        page.set_content("<div style='height: 3000px; background: red'>tall</div>")
        for options in ({}, {"full_page": True}, {"type": "jpeg"}):
            image = page.screenshot(**options)
            self.assertTrue(image.startswith((b"\x89PNG", b"\xff\xd8")))
        full = page.screenshot(full_page=True)
        self.assertGreater(int.from_bytes(full[20:24], "big"), 3000)
        self.assertTrue(page.locator("div").screenshot().startswith(b"\x89PNG"))
        self.assertTrue(page.pdf(format="A4").startswith(b"%PDF-"))

    def test_input(self):
        page = self.page()
        page.set_content("<input><button onclick='document.title = document.querySelector"
                         "(\"input\").value'>ok</button>")
        page.fill("input", "typed")
        page.keyboard.press("End")
        page.locator("input").press_sequentially(" more")
        page.get_by_role("button", name="ok").click()
        self.assertEqual(page.title(), "typed more")

    def test_uploads_of_the_clients_files(self):
        page = self.page()
        page.goto(self.site.url + "/upload")
        with tempfile.NamedTemporaryFile(suffix=".bin") as file:
            file.write(b"\0\1mine")
            file.flush()
            page.set_input_files("input", file.name)
        self.assertEqual(
            page.evaluate("document.querySelector('input').files[0].text()"), "\0\1mine")

    def test_interception(self):
        page = self.page()
        page.route("**/made-up", lambda route: route.fulfill(
            status=201, headers={"x-a": "b"}, content_type="text/plain", body="made up"))
        page.route("**/never", lambda route: route.abort())
        page.route(f"{self.site.url}/?asked", lambda route: route.continue_(
            url=f"{self.site.url}/?answered", headers={**route.request.headers, "x-c": "d"}))

        def change(route):
            answer = route.fetch()
            route.fulfill(response=answer, body=answer.text().replace("Welcome", "Changed"))

        page.route(f"{self.site.url}/", change)
        page.goto(self.site.url + "/")
        self.assertEqual(page.locator("h1").inner_text(), "Changed")
        self.assertEqual(page.goto(self.site.url + "/made-up").status, 201)
        self.assertEqual(page.locator("body").inner_text(), "made up")
        self.assertEqual(page.evaluate("fetch('/never').catch(error => error.name)"), "TypeError")
        self.assertEqual(page.goto(self.site.url + "/?asked").status, 200)
        self.assertIn("/?answered", self.site.seen)
        self.assertNotIn("/?asked", self.site.seen)

    def test_large_messages_each_way(self):
        page = self.page()
        self.assertEqual(len(page.evaluate("size => 'y'.repeat(size)", self.large)), self.large)
        # A file goes to the page as one command, in base64.
        size = self.large * 3 // 4
        page.goto(self.site.url + "/upload")
        with tempfile.NamedTemporaryFile() as file:
            file.truncate(size)
            page.set_input_files("input", file.name)
        self.assertEqual(page.evaluate("document.querySelector('input').files[0].size"), size)

    def test_four_clients_at_once(self):
        titles, together = {}, threading.Barrier(4, timeout=60)

        def work(number):
            with sync_playwright() as playwright:
                browser = playwright.chromium.connect_over_cdp(self.server.url)
                context = browser.new_context()
                page = context.new_page()
                together.wait()
                for step in range(5):
                    page.goto(f"data:text/html,<title>{number}.{step}</title>")
                    page.screenshot()
                titles[number] = page.title()
                together.wait()
                browser.close()

        threads = [threading.Thread(target=work, args=(number,)) for number in range(4)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join(120)
        self.assertEqual(titles, {number: f"{number}.4" for number in range(4)})

    def test_sessions_of_the_protocol(self):
        browser = self.connect()
        page = browser.new_page()
        session = page.context.new_cdp_session(page)
        answer = session.send("Runtime.evaluate", {"expression": "6*7"})
        self.assertEqual(answer["result"]["value"], 42)
        session = browser.new_browser_cdp_session()
        self.assertIn("Chrome/", session.send("Browser.getVersion")["product"])

    def test_traces(self):
        browser = self.connect()
        page = browser.new_page()
        browser.start_tracing(page=page)
        page.goto(self.site.url)
        self.assertIn(b"traceEvents", browser.stop_tracing()[:1000])

    def download(self, **options):
        page = self.connect(**options).new_page()
        page.goto(self.site.url + "/links")
        with page.expect_download() as download:
            page.click("#file")
        self.assertEqual(download.value.suggested_filename, "report.txt")
        self.assertEqual(download.value.url, self.site.url + "/file")
        return page, download.value

    def test_downloads(self):
        page, download = self.download()
        if not DIRECT:
            # Playwright looks for the file on its own machine: it is not there.
            with self.assertRaises(Error):
                download.save_as(self.shared / "saved")
        # What works from any distance: the client asks for it, with the page's cookies.
        answer = page.context.request.get(self.site.url + "/file")
        self.assertEqual(answer.body(), b"content of a file")

    def test_downloads_to_a_folder_that_both_see(self):
        _, download = self.download(artifacts_dir=self.shared / "downloads")
        self.assertIsNone(download.failure())
        self.assertEqual(pathlib.Path(download.path()).read_bytes(), b"content of a file")
        download.save_as(self.shared / "saved")
        self.assertEqual((self.shared / "saved").read_bytes(), b"content of a file")

    def test_uploads_from_a_folder_that_both_see(self):
        page = self.connect(is_local=True).new_page()
        page.goto(self.site.url + "/upload")
        (self.shared / "upload").write_text("seen by both")
        page.set_input_files("input", self.shared / "upload")
        self.assertEqual(
            page.evaluate("document.querySelector('input').files[0].text()"), "seen by both")
        if not DIRECT:
            with self.assertRaises(Error):
                page.set_input_files("input", "/etc/hostname", timeout=1000)


class PlaywrightInContexts(Playwright):
    options = ("--allow-private-networks", "--isolation", "context")
    large = 5 << 20

    @classmethod
    def setUpClass(cls):
        if DIRECT:
            raise unittest.SkipTest("Chromium itself knows no such option")
        super().setUpClass()

    def test_traces(self):
        # They would show the neighbours' pages.
        with self.assertRaisesRegex(Error, "share"):
            self.connect().start_tracing()


if __name__ == "__main__":
    unittest.main()
