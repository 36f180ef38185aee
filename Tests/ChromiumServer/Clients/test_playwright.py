"""Playwright, unchanged, over connect_over_cdp."""

import asyncio
import concurrent.futures
import pathlib
import tempfile
import unittest

from playwright.async_api import async_playwright
from playwright.sync_api import Error, sync_playwright

from servers import DIRECT, Site, start, until
from testbed import TIMEOUT, size


def setUpModule():
    global playwright
    playwright = unittest.enterModuleContext(sync_playwright())


def new_context(browser):
    context = browser.new_context()
    context.set_default_timeout(TIMEOUT * 1000)
    return context


class Playwright(unittest.TestCase):
    """The tests share one connection, and one page where they can."""

    # Chromium itself would want compressed messages, and takes minutes to unpack large ones.
    large = size(2 << 20, 5 << 20 if DIRECT else 50 << 20)

    @classmethod
    def setUpClass(cls):
        cls.site = cls.enterClassContext(Site())
        cls.site.pages.update({
            "/popup": "<a target=_blank href='/?popup'>open</a>",
            "/frames": "<iframe src='/?inner'></iframe>",
            "/links": "<a id=file href='/file'>file</a>",
            "/upload": "<input type=file>",
        })
        cls.shared = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        (cls.shared / "downloads").mkdir()
        cls.server = cls.enterClassContext(start("--shared-dir", cls.shared, "--allow-private-networks"))
        cls.browser = cls.enterClassContext(cls.connect(cls.server.url))
        cls.page = new_context(cls.browser).new_page()

    @staticmethod
    def connect(url, **options):
        browser = playwright.chromium.connect_over_cdp(url, timeout=TIMEOUT * 1000, **options)
        browser.contexts[0].set_default_timeout(TIMEOUT * 1000)
        return browser

    def test_the_browser_starts_with_a_page(self):
        self.assertRegex(self.browser.version, r"^\d+\.")
        page = self.browser.contexts[0].pages[0]
        page.goto(self.site.url)
        self.assertEqual(page.title(), "home")

    def test_pages_popups_and_frames(self):
        context = self.browser.contexts[0]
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
        first, second = new_context(self.browser), self.page.context
        for page in (first.new_page(), self.page):
            page.goto(self.site.url)
        first.add_cookies([{"name": "a", "value": "1", "url": self.site.url}])
        first.pages[0].evaluate("localStorage.setItem('b', '2')")
        self.assertEqual(first.pages[0].evaluate("document.cookie"), "a=1")
        self.assertEqual(first.cookies()[0]["value"], "1")
        self.assertEqual(second.cookies(), [])
        self.assertIsNone(second.pages[0].evaluate("localStorage.getItem('b')"))
        state = first.storage_state()
        self.assertEqual(state["origins"][0]["localStorage"][0]["name"], "b")
        first.close()
        self.assertNotIn(first, self.browser.contexts)

    def test_evaluate(self):
        page = self.page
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
        page = self.page
        page.set_content("<div style='height: 3000px; background: red'>tall</div>")
        for options in ({}, {"type": "jpeg"}):
            image = page.screenshot(**options)
            self.assertTrue(image.startswith((b"\x89PNG", b"\xff\xd8")))
        full = page.screenshot(full_page=True)
        self.assertGreater(int.from_bytes(full[20:24], "big"), 3000)
        self.assertTrue(page.locator("div").screenshot().startswith(b"\x89PNG"))
        self.assertTrue(page.pdf(format="A4").startswith(b"%PDF-"))

    def test_input(self):
        page = self.page
        page.set_content("<input><button onclick='document.title = document.querySelector"
                         "(\"input\").value'>ok</button>")
        page.fill("input", "typed")
        page.keyboard.press("End")
        page.locator("input").press_sequentially(" more")
        page.get_by_role("button", name="ok").click()
        self.assertEqual(page.title(), "typed more")

    def test_uploads_of_the_clients_files(self):
        page = self.page
        page.goto(self.site.url + "/upload")
        with tempfile.NamedTemporaryFile(suffix=".bin") as file:
            file.write(b"\0\1mine")
            file.flush()
            page.set_input_files("input", file.name)
        self.assertEqual(
            page.evaluate("document.querySelector('input').files[0].text()"), "\0\1mine")

    def test_interception(self):
        page = self.page
        self.addCleanup(page.unroute_all)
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
        page = self.page
        self.assertEqual(len(page.evaluate("size => 'y'.repeat(size)", self.large)), self.large)
        # A file goes to the page as one command, in base64.
        length = self.large * 3 // 4
        page.goto(self.site.url + "/upload")
        with tempfile.NamedTemporaryFile() as file:
            file.truncate(length)
            page.set_input_files("input", file.name)
        self.assertEqual(page.evaluate("document.querySelector('input').files[0].size"), length)

    def test_large_request_bodies(self):
        page = self.page
        self.addCleanup(page.unroute_all)
        page.goto(self.site.url)
        page.route("**/?posted", lambda route: route.continue_(post_data="x" * 1_200_000))
        self.assertEqual(page.evaluate("fetch('/?posted', {method: 'POST'}).then(x => x.status)"), 200)
        self.assertEqual(self.site.posted, [1_200_000])

    def test_cdp_sessions(self):
        browser, page = self.browser, self.page
        session = page.context.new_cdp_session(page)
        answer = session.send("Runtime.evaluate", {"expression": "6*7"})
        self.assertEqual(answer["result"]["value"], 42)
        session = browser.new_browser_cdp_session()
        self.assertIn("Chrome/", session.send("Browser.getVersion")["product"])

    def test_traces(self):
        browser, page = self.browser, self.page
        browser.start_tracing(page=page)
        page.goto(self.site.url)
        self.assertIn(b"traceEvents", browser.stop_tracing()[:1000])

    def download(self, page):
        page.goto(self.site.url + "/links")
        with page.expect_download() as download:
            page.click("#file")
        self.assertEqual(download.value.suggested_filename, "report.txt")
        self.assertEqual(download.value.url, self.site.url + "/file")
        return download.value

    def test_downloads(self):
        download = self.download(self.page)
        if not DIRECT:
            # Playwright looks for the file on its own machine, and does not find it.
            with self.assertRaises(Error):
                download.save_as(self.shared / "saved")
        # This works for remote clients too: the client requests the file with the page's cookies.
        answer = self.page.context.request.get(self.site.url + "/file")
        self.assertEqual(answer.body(), b"content of a file")

    def test_downloads_and_uploads_through_a_shared_folder(self):
        browser = self.enterContext(
            self.connect(self.server.browser_url, is_local=True, artifacts_dir=self.shared / "downloads"))
        page = new_context(browser).new_page()
        download = self.download(page)
        self.assertIsNone(download.failure())
        self.assertEqual(pathlib.Path(download.path()).read_bytes(), b"content of a file")
        download.save_as(self.shared / "saved")
        self.assertEqual((self.shared / "saved").read_bytes(), b"content of a file")
        page.goto(self.site.url + "/upload")
        (self.shared / "upload").write_text("seen by both")
        page.set_input_files("input", self.shared / "upload")
        self.assertEqual(
            page.evaluate("document.querySelector('input').files[0].text()"), "seen by both")
        if not DIRECT:
            refused = self.server.metrics()["chromium_refused_commands_total"]

            def is_refused():
                # Playwright repeats a refused upload until its timeout, and does not report the cause.
                self.assertRaises(Error, page.set_input_files, "input", "/etc/hostname", timeout=500)
                return self.server.metrics()["chromium_refused_commands_total"] > refused

            until(is_refused, "a file outside the folder is refused")

    def test_large_urls(self):
        # In a frame, because Chromium takes seconds to format such a URL for a page's address bar.
        self.page.goto(self.site.url + "/frames")
        self.addCleanup(self.page.goto, "about:blank")
        frame = self.page.frames[1]
        frame.goto("data:text/html,<!--" + "x" * 1_100_000 + "--><title>large</title>")
        self.assertEqual(frame.title(), "large")

    def test_several_clients_at_once(self):
        clients, steps = size(2, 4), size(2, 5)

        async def work(driver, number, together):
            browser = await driver.chromium.connect_over_cdp(self.server.url, timeout=TIMEOUT * 1000)
            page = await browser.new_page()
            page.set_default_timeout(TIMEOUT * 1000)
            await together.wait()
            for step in range(steps):
                await page.goto(f"data:text/html,<title>{number}.{step}</title>")
                await page.screenshot()
            await together.wait()
            title = await page.title()
            await browser.close()
            return title

        async def run():
            together = asyncio.Barrier(clients)
            async with async_playwright() as driver:
                return await asyncio.gather(*(work(driver, n, together) for n in range(clients)))

        # The synchronous API occupies this thread's event loop.
        with concurrent.futures.ThreadPoolExecutor() as pool:
            titles = pool.submit(asyncio.run, run()).result()
        self.assertEqual(titles, [f"{number}.{steps - 1}" for number in range(clients)])


if __name__ == "__main__":
    unittest.main()
