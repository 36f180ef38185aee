"""Two people use the agent in real Open WebUI, with the settings of its tutorial and a scripted model.

`make test-models` runs this. With RECORD=1, it also takes the tutorial's screenshot.
"""

import json
import os
import re
import shlex
import unittest

from playwright.sync_api import expect

import http_client
import shapes
import test_browser
from agents import Site
from local_process import Process
from testbed import ROOT, free_port

TUTORIAL = (ROOT / "docs/tutorials/chat-front-end.md").read_text()
PASSWORD = "correct horse battery"
ANSWER = "The bakery opens at nine, and is closed on Sundays."


class OpenWebUI(test_browser.BrowserCase):
    def setUp(self):
        super().setUp()
        self.site = self.enterContext(Site())
        self.site.pages["/hours"] = "text/html", "<h1>Bakery</h1><p>Open from nine, except on Sundays."
        self.provider.script_model("gpt-4.1", self.respond)
        options = re.search(r"keys create ([^)]*)\)", TUTORIAL)[1].replace("\\\n", "")
        secret = self.keys("create", *shlex.split(options))
        # An answer takes two rounds, which together cost more than a person's budget.
        self.gateway = self.serve("--agent-networks=127.0.0.1/32", prices=[{"model": "*", "input": 0, "output": 150_000}])
        settings = dict(re.findall(r"(?m)^export (\w+)=(\S+)$", TUTORIAL))
        port = free_port()
        self.url = f"http://127.0.0.1:{port}"
        server = self.enterContext(Process(
            ROOT / ".build/venv-open_webui/bin/open-webui", "serve", "--host", "127.0.0.1", "--port", port, environment={
                **settings, "PATH": os.environ["PATH"], "HOME": str(self.directory), "DATA_DIR": str(self.directory),
                "OPENAI_API_BASE_URL": self.gateway.url, "OPENAI_API_KEY": secret, "OFFLINE_MODE": "true",
                "WEBUI_SECRET_KEY": 32 * "s"}))
        server.wait_until(lambda: http_client.get(f"{self.url}/health").status == 200, "Open WebUI is healthy")

    def respond(self, request):
        tools = [tool["function"]["name"] for tool in request.json.get("tools", [])]
        if "open_url" not in tools:
            return shapes.chat('{"title": "Opening hours"}', usage={"prompt_tokens": 1, "completion_tokens": 1})(request)
        if request.json["messages"][-1]["role"] == "tool":
            return shapes.chat(ANSWER)(request)
        return shapes.chat(None, tools=[("open_url", json.dumps({"url": f"{self.site.url}/hours"}))])(request)

    def sign_in(self, browser, name):
        page = browser.new_page(viewport={"width": 1100, "height": 520})
        page.goto(f"{self.url}/auth")
        page.locator("input[type=email]").fill(f"{name}@example.com")
        page.locator("input[type=password]").fill(PASSWORD)
        page.get_by_role("button", name="Sign in").click()
        expect(page.locator("#chat-input")).to_be_visible()
        return page

    def ask(self, page):
        page.goto(self.url)
        page.locator("button[id^=model-selector]").first.click()
        page.get_by_text("agent/gpt-4.1", exact=True).last.click()
        page.locator("#chat-input").fill(f"When does the bakery open? See {self.site.url}/hours")
        page.locator("#send-message-button").click()

    def expect_answer(self, page):
        expect(page.get_by_text(ANSWER)).to_be_visible()
        page.get_by_text("1 Source").click()
        expect(page.get_by_role("button", name="/hours")).to_be_visible()

    def test_one_person_spends_a_budget_and_the_other_goes_on(self):
        def post(path, name, **headers):
            body = {"name": name.title(), "email": f"{name}@example.com", "password": PASSWORD, "role": "user"}
            reply = http_client.request("POST", f"{self.url}/api/v1/auths/{path}", json.dumps(body).encode(),
                                        headers={"Content-Type": "application/json", **headers})
            self.assertEqual(reply.status, 200, reply.body)
            return reply.json()["token"]

        administrator = post("signup", "admin")
        for name in "ada", "bob":
            post("add", name, Authorization=f"Bearer {administrator}")
        browser = self.page().context.browser
        ada, bob = (self.sign_in(browser, name) for name in ("ada", "bob"))
        self.ask(ada)
        self.expect_answer(ada)
        if os.environ.get("MODELS") == "record":
            ada.screenshot(path=ROOT / "docs/images/open-webui.png", animations="disabled")
        self.ask(ada)
        expect(ada.get_by_text("Your budget of 5 USD per month is spent").first).to_be_visible()
        self.ask(bob)
        self.expect_answer(bob)
        users = {user["user"]: user["cost"] for user in self.gateway.monitor_page("/spend").json()["data"]}
        self.assertEqual(users.keys(), {"chat/ada@example.com", "chat/bob@example.com"})
        self.assertGreater(min(users.values()), 5)


if __name__ == "__main__":
    unittest.main()
