"""Takes the screenshot of the operator's page in docs/images. Run it with `make screenshots`."""

import unittest

import shapes
import test_browser
from testbed import ROOT, free_port

# Owner, key, team, model and number of requests.
TRAFFIC = [("ada", "laptop", "search", "claude-sonnet-4-5", 140), ("ada", "ci", "search", "gpt-4.1", 60),
           ("grace", "codex", "search", "gpt-4.1", 85), ("linus", "support-bot", "support", "gpt-4.1", 45)]


class Screenshot(test_browser.BrowserCase):
    def test_take(self):
        self.keys("team", "search", "--budget=50")
        self.keys("team", "support", "--budget=20")
        gateway = self.serve("--upstreams", self.write("upstreams", [
            {"name": "azure", "base_url": f"http://127.0.0.1:{free_port()}/v1", "models": ["gpt-*"]},
            *({"name": name, "base_url": self.provider.url, "models": [models]}
              for name, models in (("openai", "gpt-*"), ("anthropic", "claude-*"))),
            {"name": "local", "base_url": self.provider.url, "max_concurrent": 4}]), "--budget=40",
            prices=[{"model": "gpt-*", "input": 2, "output": 8}, {"model": "claude-*", "input": 3, "output": 15}],
            redis=self.redis())
        for owner, name, team, model, count in TRAFFIC:
            secret = self.create(owner, "--name", name, "--team", team)
            self.provider.script_model(model, shapes.chat(usage={"prompt_tokens": 52_347, "completion_tokens": 1_183}))
            for _ in range(count):
                self.assertEqual(self.status(gateway, secret, {"model": model, "messages": []}), 200)
        page = self.page()
        page.goto(f"http://{gateway.monitor}/")
        page.screenshot(path=ROOT / "docs/images/cortex-api.png", full_page=True)


if __name__ == "__main__":
    unittest.main()
