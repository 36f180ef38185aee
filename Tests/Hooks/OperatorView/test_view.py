"""The operator's view in a real browser."""

import json
import os
import shutil
import unittest

from playwright.sync_api import expect, sync_playwright
from testbed import TIMEOUT
from webhook_process import Hook


CHROMIUM = os.environ.get("CHROMIUM") or shutil.which("chromium") or "/usr/bin/chromium"
EVIL = "</script><script>document.title='taken'</script><img src=x onerror=document.title='taken'>"


class View(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        expect.set_options(timeout=TIMEOUT * 1000)
        cls.playwright = cls.enterClassContext(sync_playwright())
        cls.browser = cls.playwright.chromium.launch(
            executable_path=CHROMIUM, args=["--no-sandbox"] if os.geteuid() == 0 else [])
        cls.addClassCleanup(cls.browser.close)

    def start(self, name="exactly-one-pod", *options):
        hook = Hook(name, "--lock-mode", "memory", *options)
        self.addCleanup(hook.stop)
        return hook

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
        held = page.get_by_role("list", name="Held by")
        expect(held).to_contain_text("writer-0")
        events = page.get_by_role("region", name="Recent events")
        expect(events).to_contain_text("lock already taken by Pod writer-0")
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
        page.get_by_label("Filter keys").press_sequentially("half a wo")
        hook.admit("second", "a")
        expect(page.get_by_role("link", name="team-a/a")).to_be_visible()
        expect(page.locator("#live")).to_have_text(" · live")
        self.assertTrue(page.evaluate("window.isTheSame"))
        expect(page.get_by_label("Filter keys")).to_be_focused()
        expect(page.get_by_label("Filter keys")).to_have_value("half a wo")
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
        self.assertEqual(json.loads(hook.get("/api/v1/locks")[2])[0]["key"], f"team-a/{EVIL}")

    def test_permits(self):
        hook = self.start("at-least-semaphore-pod", "--queue-mode", "memory")
        for number in range(2):
            self.assertTrue(hook.admit(f"worker-{number}", "gpu", length="3"))
        page = self.open(hook, color_scheme="dark", viewport={"width": 360, "height": 700})
        expect(page.get_by_role("listitem").filter(has_text="gpu").first).to_contain_text(
            "2 of 3 permits")
        # The page does not scroll horizontally on a phone.
        self.assertLessEqual(page.evaluate("document.documentElement.scrollWidth"), 360)
        self.assertEqual(json.loads(hook.get("/api/v1/semaphores")[2])[0]["inFlight"], 2)

    def test_it_can_be_switched_off(self):
        hook = self.start("exactly-one-pod", "--operator-view", "off")
        self.assertEqual([hook.get(path)[0] for path in ("/", "/api/v1/locks", "/healthz")],
                         [404, 404, 200])


if __name__ == "__main__":
    unittest.main()
