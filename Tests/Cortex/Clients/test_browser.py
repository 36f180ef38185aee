"""The operator's page, and calls from a web page, in Chromium."""

import json
import shutil

from playwright.sync_api import expect, sync_playwright

from test_errors import PROMPT
from test_teams import TeamCase
from testbed import TIMEOUT, free_port


class BrowserCase(TeamCase):
    def page(self):
        playwright = self.enterContext(sync_playwright())
        browser = playwright.chromium.launch(executable_path=shutil.which("chromium"))
        expect.set_options(timeout=TIMEOUT * 1000)
        return browser.new_page(viewport={"width": 1200, "height": 600})


class Browser(BrowserCase):
    def test_the_page_follows_spend_budgets_and_health(self):
        self.keys("team", "search", "--budget=1")
        secret = self.create("<b>ada</b>", "--team=search", "--name=laptop")
        gateway = self.serve("--upstreams", self.write("upstreams", [
            {"name": "down", "base_url": f"http://127.0.0.1:{free_port()}/v1"},
            {"name": "up", "base_url": self.provider.url}]), redis=(redis := self.redis()))
        page, messages = self.page(), []
        page.on("console", lambda message: messages.append(message.text))
        page.goto(f"http://{gateway.monitor}/")
        expect(page.get_by_text("No response yet")).to_have_count(2)
        for _ in range(3):
            self.chat(gateway, secret)
        for table, cells in (
                ("Upstreams", ["down", "–", "–", "Failing: gpt-4.1", "up", "–", "–", "Healthy"]),
                ("Budgets", ["Team search", "0.75", "1.00 per month", "74 %"]),
                *((table, [name, "3", "0", "57", "69", "0.75"]) for table, name in (
                    ("Teams", "search"), ("Users", "<b>ada</b>"), ("Keys", "<b>ada</b> · laptop"),
                    ("Models", "gpt-4.1")))):
            expect(page.get_by_label(table).locator("tbody tr > *")).to_have_text(cells)
        page.set_viewport_size({"width": 375, "height": 700})
        self.assertEqual(page.evaluate("document.documentElement.scrollWidth"), 375)
        redis.kill()
        expect(page.get_by_role("status")).to_contain_text("Redis is unavailable")
        expect(page.get_by_label("Upstreams")).to_contain_text("Healthy")
        self.assertEqual(messages, [])

    def test_a_web_page_can_call_the_api_only_with_a_key(self):
        gateway, page = self.priced(), self.page()
        page.goto(f"http://{gateway.monitor}/healthz")
        call = """([url, key, body]) => fetch(url + '/chat/completions', {method: 'POST', body,
            headers: {authorization: 'Bearer ' + key, 'x-stainless-lang': 'js'}}).then(r => r.status, () => 0)"""
        for one, secret, status in ((gateway, "ada", 200), (gateway, "no", 401), (self.gateway, "ada", 0)):
            self.assertEqual(page.evaluate(call, [one.url, secret, json.dumps(PROMPT)]), status)
