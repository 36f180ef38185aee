"""The operator's view in a real browser."""

import re
import unittest

from playwright.sync_api import expect, sync_playwright

from browser import launch_chromium
from hook_on_redis import HookOnRedis
from testbed import TIMEOUT, eventually
from webhook_process import LOCKS, PERMITS, Hook

VIEWPORTS = [{"width": 1280, "height": 800}, {"width": 375, "height": 700}]
EVIL = "</script><script>document.title='taken'</script><img src=x onerror=document.title='taken'>"


def scans(server):
    """Returns the number of SCAN commands that a Redis server has received."""
    found = re.search(r"cmdstat_scan:calls=(\d+)", server("INFO", "commandstats"))
    return int(found[1]) if found else 0


class View(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        expect.set_options(timeout=TIMEOUT * 1000)
        cls.playwright = cls.enterClassContext(sync_playwright())
        cls.browser = launch_chromium(cls.playwright)
        cls.addClassCleanup(cls.browser.close)

    def start(self, name=LOCKS, *options):
        return self.enterContext(Hook(name, "--lock-mode", "memory", *options))

    def open(self, hook, path="/", **options):
        context = self.browser.new_context(**options)
        self.addCleanup(context.close)
        context.set_default_timeout(TIMEOUT * 1000)
        page = context.new_page()
        page.console_errors = []
        page.on("console", lambda message: page.console_errors.append(message.text))
        page.on("pageerror", lambda error: page.console_errors.append(str(error)))
        page.goto(hook.url + path)
        return page

    def test_without_scripts_it_shows_the_holder(self):
        hook = self.start()
        self.assertTrue(hook.admit("writer-0", "writer"))
        self.assertFalse(hook.admit("writer-1", "writer"))
        page = self.open(hook, java_script_enabled=False)
        held = page.get_by_role("row").filter(has_text="Reserved")
        expect(held).to_contain_text("writer-0")
        events = page.get_by_role("region", name="Recent events")
        expect(page.get_by_role("columnheader")).to_have_text(
            ["Pod", "Status", "Node", "Duration", "Time left", "Last 1 h"])
        message = events.get_by_text("lock already taken by Pod writer-0")
        expect(message).to_be_hidden()
        events.locator("summary", has_text="Refused writer-1 · team-a/writer · lock is held").click()
        expect(message).to_be_visible()
        page.get_by_role("link", name="24 h").click()
        expect(page.locator(".axis text")).to_have_text(["−24h", "−18h", "−12h", "−6h", "now"])
        page.get_by_label("Filter keys").fill("nothing")
        page.get_by_role("button", name="Filter").click()
        expect(page.locator("#count")).to_have_text("None of 1 lock matches.")
        page.get_by_role("link", name="Show all").click()
        page.get_by_role("link", name="team-a/writer").click()
        expect(held).to_contain_text("writer-0")

    def test_live_updates_preserve_focus_and_input(self):
        hook = self.start()
        hook.admit("first", "b")
        page = self.open(hook)
        page.evaluate("window.isTheSame = true")
        page.locator("summary").click()
        page.get_by_label("Filter keys").press_sequentially("half a wo")
        hook.admit("second", "a")
        expect(page.get_by_role("link", name="team-a/a")).to_be_visible()
        expect(page.locator("#live")).to_have_text(" · live")
        self.assertTrue(page.evaluate("window.isTheSame"))
        expect(page.get_by_label("Filter keys")).to_be_focused()
        expect(page.get_by_label("Filter keys")).to_have_value("half a wo")
        expect(page.locator("details[open]")).to_contain_text("first")
        # The focus stays on a key when another key is added.
        link = page.get_by_role("link", name="team-a/b")
        link.focus()
        hook.admit("third", "c")
        expect(page.get_by_role("link", name="team-a/c")).to_be_visible()
        expect(link).to_be_focused()
        self.assertEqual(page.console_errors, [])

    def test_markup_in_a_key_does_no_harm(self):
        hook = self.start()
        self.assertTrue(hook.admit("evil", EVIL))
        page = self.open(hook)
        expect(page.get_by_role("link", name=EVIL)).to_be_visible()
        hook.admit("later", "later")
        expect(page.get_by_role("link", name="team-a/later")).to_be_visible()
        self.assertEqual(page.title(), "exactly-one-pod-hook")
        self.assertEqual(page.locator("img").count(), 0)
        self.assertEqual(page.console_errors, [])
        self.assertEqual(hook.get("/api/v1/locks").json()[0]["key"], f"team-a/{EVIL}")

    def test_it_shows_the_permits_in_use(self):
        hook = self.start(PERMITS)
        for number in range(2):
            self.assertTrue(hook.admit(f"worker-{number}", "gpu", length="3"))
        expect(self.open(hook).get_by_role("table", name="Semaphores")).to_contain_text("2 of 3 permits in use")
        self.assertEqual(hook.get("/api/v1/semaphores").json()[0]["inFlight"], 2)

    def test_long_names_fit_on_desktop_and_phone(self):
        for name in LOCKS, PERMITS:
            installation = self.enterContext(HookOnRedis(name))
            for number in range(2):
                installation.run_pod("p" * 250 + str(number), "k" * 150, "node" * 15, namespace="n" * 63, policy="wait")
            for viewport in VIEWPORTS:
                with self.subTest(hook=name, **viewport):
                    page = self.open(installation.hook, viewport=viewport)
                    expect(page.get_by_text("Waiting #1")).to_be_visible()
                    expect(page.locator(".axis")).to_be_visible()
                    line = page.locator("summary").first
                    self.assertLess(line.bounding_box()["height"], 30)
                    line.click()
                    self.assertLessEqual(page.evaluate("document.documentElement.scrollWidth"), viewport["width"])
                    self.assertEqual(page.console_errors, [])

    def test_a_failover_before_the_page_is_opened_is_shown(self):
        installation = self.enterContext(HookOnRedis(LOCKS))
        first = installation.run_pod("first", "writer", "node-1")
        installation.run_pod("second", "writer", "node-2", policy="wait")
        # Only the status page's reads scan the keys. The second background read proves that the first has ended.
        eventually(lambda: scans(installation.servers[0]) >= 3, "the webhook reads the store in the background")
        first.terminate()
        for viewport in VIEWPORTS:
            page = self.open(installation.hook, viewport=viewport)
            expect(page.get_by_role("row").filter(has_text="Holding")).to_contain_text("second")
            expect(page.locator(".previous")).to_contain_text("first")
            expect(page.locator(".previous .bar.pale")).to_be_visible()

    def test_banner_follows_the_health_of_the_store(self):
        for name in LOCKS, PERMITS:
            installation = self.enterContext(HookOnRedis(name))
            banners = [self.open(installation.hook, viewport=viewport).get_by_role("status") for viewport in VIEWPORTS]
            for banner in banners:
                expect(banner).to_be_empty()
            installation.servers[2].stop()
            for banner in banners:
                expect(banner).to_contain_text("The store is degraded")
                expect(banner).to_contain_text(installation.servers[2].address)
                expect(banner).to_be_in_viewport()
            installation.servers[1].stop()
            for banner in banners:
                expect(banner).to_contain_text("The store is unavailable")

    def test_it_can_be_switched_off(self):
        hook = self.start(LOCKS, "--operator-view", "off")
        self.assertEqual([hook.get(path).status for path in ("/", "/api/v1/locks", "/healthz")],
                         [404, 404, 200])
