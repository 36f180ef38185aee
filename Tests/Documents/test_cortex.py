"""Tests the first page, the budget tutorial and the how-to guides of cortex-api, with their example files."""

import os
import unittest

from pages import SERVE, run_pages

HELPERS = ". Tests/Documents/cortex.sh\n"
# The guides ask for the gateway and a provider in their text.
PROVIDER = HELPERS + "make cortex-api\nprovider\nexport OPENAI_BASE_URL=http://127.0.0.1:11434/v1\n"
CATALOG_URL = "https://raw.githubusercontent.com/BerriAI/litellm/main/model_prices_and_context_window.json"
# The tests have no internet, so this stands for that URL. Cortex/Clients/test_catalog.py has the real table.
CATALOG = """
export UPSTREAM_PROFILE=openai
echo '{"gpt-6.1-sol": {"mode": "chat", "input_cost_per_token": 2e-6, "output_cost_per_token": 8e-6}}' >"$SCRATCH/catalog.json"
"""
# 19 input tokens at 2 USD per million, and 23 output tokens at 8.
CHARGED = """
OPENAI_API_KEY=$key python <<'END'
import openai
client = openai.OpenAI(base_url="http://127.0.0.1:8080/v1")
client.chat.completions.create(model="gpt-6.1-sol", messages=[{"role": "user", "content": "Hello"}])
END
curl -f http://127.0.0.1:8081/spend | grep '"user":"ada","cost":0.000222,'
"""
# An issuer's keys, and the token of a member of the team.
TOKEN = """
export JWT_KEYS=$SCRATCH/issuer.json
CORTEX_TOKEN=$(PYTHONPATH=Tests/Cortex/Clients python -B <<'END'
import json, os, pathlib
from issuer import Issuer
with Issuer() as issuer:
    pathlib.Path(os.environ["JWT_KEYS"]).write_text(json.dumps({"keys": issuer.keys}))
    print(issuer.token(iss="https://login.example.com/realms/staff", email="ada@example.com", groups=["eng"]))
END
)
export CORTEX_TOKEN
"""


class Cortex(unittest.TestCase):
    def test_first_page(self):
        run_pages(self, "cluster/applications/cortex-api/README.md", HELPERS, substitutions=SERVE | {
            "make demo-cortex": "demo", "make cortex-api": "stop_demo; make cortex-api"})

    def test_local_budget(self):
        model = {".build/tools/ollama serve": "python Tests/Documents/demo_model.py"}
        if os.environ.get("MODELS") == "real":
            model = {"</dev/null": "&& python -B Demo/cortex_api.py </dev/null"}
        run_pages(self, "docs/tutorials/local-budget.md", 'export TMPDIR="$SCRATCH"', substitutions=model)

    def test_providers(self):
        # The proxy does not exist, so the hosted upstreams are never called and the standby responds.
        run_pages(self, "docs/how-to/llm-providers.md",
                  PROVIDER + "export HTTPS_PROXY=http://127.0.0.1:1 NO_PROXY=127.0.0.1 no_proxy=127.0.0.1",
                  after="""curl -f http://127.0.0.1:8081/metrics | grep 'provider="local"' | grep 'outcome="200"'""",
                  substitutions=SERVE)

    def test_budgets(self):
        run_pages(self, "docs/how-to/llm-budgets.md", PROVIDER + CATALOG, after=CHARGED, substitutions={
            ".build/unoptimised/cortex-api --budget": "serve .build/unoptimised/cortex-api --budget",
            f"{CATALOG_URL} &": '"$SCRATCH/catalog.json"'})

    def test_sign_in(self):
        run_pages(self, "docs/how-to/llm-sign-in.md", PROVIDER + CATALOG, substitutions={
            ".build/unoptimised/cortex-api --api-keys-file": "serve .build/unoptimised/cortex-api --api-keys-file",
            CATALOG_URL: '"$SCRATCH/catalog.json"', "groups &": "groups"})

    def test_personal_keys(self):
        run_pages(self, "docs/how-to/llm-personal-keys.md", PROVIDER + TOKEN, substitutions={
            ".build/unoptimised/cortex-api --api-keys-file": "serve .build/unoptimised/cortex-api --api-keys-file",
            "groups &": "groups"})

    def test_agents(self):
        run_pages(self, "docs/how-to/llm-agents.md", PROVIDER, substitutions={
            ".build/unoptimised/cortex-api --agent-models": "serve .build/unoptimised/cortex-api --agent-models",
            "curl -s ": "curl -sf "})

    def test_chat_front_end(self):
        # A request like Open WebUI's stands for it here. Cortex/Clients/open_webui.py runs the real one.
        request = """curl -sf "$OPENAI_API_BASE_URL/chat/completions" -H "Authorization: Bearer $key" \\
            -H 'X-OpenWebUI-User-Email: ada@example.com' -d '{"model": "agent/gpt-6.1-sol", "messages": []}'"""
        run_pages(self, "docs/tutorials/chat-front-end.md", PROVIDER + CATALOG + "export OPENAI_API_KEY=sk-ours\n",
                  after="""curl -f http://127.0.0.1:8081/spend | grep '"user":"ada@example.com","cost":0.000222,'""",
                  substitutions={
                      ".build/unoptimised/cortex-api --api-keys-file": "serve .build/unoptimised/cortex-api --api-keys-file",
                      f"{CATALOG_URL} &": '"$SCRATCH/catalog.json"',
                      "open-webui serve --host 127.0.0.1 --port 3000": request})
