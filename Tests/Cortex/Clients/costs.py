"""The base class of the tests that need prices and API keys.

Importing an SDK takes seconds, so each is imported when a test first uses it.
"""

import hashlib
import json
import pathlib
import sysconfig
import tempfile

from servers import AGENTS, Case, Gateway
from testbed import TIMEOUT

MESSAGES = [{"role": "user", "content": "Hello."}]
# The scripted provider reports 19 input and 23 output tokens, which cost 0.249.
PRICE = {"model": "gpt-*", "input": 1000, "output": 10_000}
# Only the environments of test_catalog.py and test_coding_clients.py have this file.
CATALOG = pathlib.Path(sysconfig.get_path("purelib"), "litellm/model_prices_and_context_window_backup.json")


def key(secret, owner=None, **fields):
    return {"sha256": hashlib.sha256(secret.encode()).hexdigest(), "owner": owner or secret, "tools": ["web"], **fields}


KEYS = (key("ada"), key("bob"))


class CostCase(Case):
    variables = AGENTS

    def setUp(self):
        super().setUp()
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def write(self, name, entries):
        (self.directory / "new").write_text(json.dumps({name: entries}))
        return (self.directory / "new").replace(self.directory / f"{name}.json")

    def priced(self, *options, prices=(PRICE,), keys=KEYS, **more):
        gateway = Gateway(self.provider, "--prices", self.write("prices", prices),
                          "--api-keys-file", self.write("keys", keys), *options, **{**self.variables, **more})
        self.addCleanup(gateway.stop)
        return gateway

    def with_catalog(self, *options, catalog=CATALOG, **more):
        gateway = Gateway(self.provider, "--model-catalog", catalog, *options, **{**self.variables, **more})
        self.addCleanup(gateway.stop)
        return gateway

    def redis(self):
        from budget_store import Redis
        return self.enterContext(Redis())

    def openai(self, gateway, user="ada", **options):
        import openai
        return self.enterContext(openai.OpenAI(
            base_url=gateway.url, api_key=user, timeout=TIMEOUT, **{"max_retries": 0, **options}))

    def anthropic(self, gateway, **options):
        import anthropic
        return self.enterContext(anthropic.Anthropic(
            base_url=f"http://{gateway.address}", api_key="ada", timeout=TIMEOUT, **options))

    def chat(self, gateway, user="ada", model="gpt-4.1", **more):
        return self.openai(gateway, user).chat.completions.create(
            model=model, messages=MESSAGES, **more)

    def spend(self, gateway, user="ada", query=""):
        status, body = self.wire(gateway).request(
            "GET", f"/v1/spend{query}", Authorization=f"Bearer {user}").response()
        return json.loads(body) if status == 200 else {"status": status}
