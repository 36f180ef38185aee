"""Tests the documentation of services that need no cluster."""

import unittest

from pages import run_pages

# Serves with the page's tokens file, and checks that it covers only the prefix that it names.
TOKENS = """
grep '^{"tokens"' cluster/applications/http-kvs/README.md >"$SCRATCH/tokens.json"
serve http-kvs --tokens-file "$SCRATCH/tokens.json"
curl -f -u tofu:TOKEN -d '{}' http://127.0.0.1:8080/state/production
curl -u tofu:TOKEN http://127.0.0.1:8080/owner | grep 'no read permission'
"""
# A provider, and API keys for two users. The second has a small token budget.
PROVIDER = """
python Tests/Documents/model.py &
await curl -f http://127.0.0.1:11434/v1/models
hash() { printf %s "$1" | sha256sum | cut -d ' ' -f 1; }
printf '{"keys": [{"sha256": "%s", "owner": "ada"}, {"sha256": "%s", "owner": "ci", "token_limit": 20}]}' \\
  "$(hash sk-cortex-ada)" "$(hash sk-cortex-ci)" >"$SCRATCH/keys.json"
export OPENAI_BASE_URL=http://127.0.0.1:11434/v1 API_KEYS_FILE=$SCRATCH/keys.json ALLOW_ANONYMOUS=true
cortex-api() { CORTEX_API_KEY=sk-cortex-ada command cortex-api "$@"; }
# Like `curl --max-time`, but disconnects at a fixed point in the stream instead of after a fixed time.
interrupted_curl() {
  touch "$SCRATCH/hold"
  curl "$@" &
  await grep '" two"' first
  kill $!
  wait $! 2>/dev/null
  rm "$SCRATCH/hold"
}
"""
# `client` is defined on the previous page.
AGENT = """
serve cortex-api
python() {
  { printf 'import openai\\nclient = openai.OpenAI(base_url="http://127.0.0.1:8080/v1", api_key="sk-cortex-ada")\\n'
    cat; } | command python -
}
"""


class Services(unittest.TestCase):
    def test_http_kvs(self):
        run_pages(self, "cluster/applications/http-kvs/README.md", 'export STORE="$SCRATCH/data"', after=TOKENS)

    def test_build_cache(self):
        # ccache counts a slow response as an error, so a busy machine needs longer timeouts.
        run_pages(self, "docs/tutorials/build-cache.md", substitutions={
            "/tmp/": "$SCRATCH/", ":8080/ccache": ":8080/ccache'|connect-timeout=60000|operation-timeout=60000'"})

    def test_cortex_api(self):
        run_pages(self, "cluster/applications/cortex-api/README.md", PROVIDER + 'cd "$SCRATCH"', substitutions={
            "scripts/install ": '"$OLDPWD"/scripts/install ',
            "curl -sN --max-time 1 ": "interrupted_curl -sN ",
        }, skipped={
            "make demo-cortex": "it downloads a model; `make test-models` runs the demo",
        }, placeholders={r"id: [\w-]{60,}": "id: <id>", r'"msg_[^"]*"': '"<id>"'})

    def test_cortex_translation(self):
        run_pages(self, "cluster/applications/cortex-api/translation.md", PROVIDER, substitutions={
            "cortex-api --upstream-apis": "serve cortex-api --upstream-apis"})

    def test_cortex_cost(self):
        run_pages(self, "cluster/applications/cortex-api/cost.md", PROVIDER + 'cd "$SCRATCH"', substitutions={
            "cortex-api --prices": "serve cortex-api --prices",
        }, placeholders={r'"20[\d-]+"': '"<date>"', r'(resets_at":|resets on )[^}"]*': r"\1<time>"})

    def test_cortex_local_models(self):
        run_pages(self, "cluster/applications/cortex-api/local-models.md", skipped={
            "make demo-cortex": "it downloads a model; `make test-models` runs the demo",
            "ANTHROPIC_BASE_URL=": "it is interactive; Tests/Cortex/Clients runs Claude Code",
        })

    def test_cortex_agent(self):
        run_pages(self, "cluster/applications/cortex-api/agent.md", PROVIDER + AGENT)

    def test_exporter_merger(self):
        run_pages(self, "cluster/applications/exporter-merger/README.md",
                  "READY=http://127.0.0.1:8080/healthz; export TIMEOUT=60s", substitutions={"/tmp/": "$SCRATCH/"},
                  placeholders={r"/[\w/.-]*/documents-\w+": "/tmp"})
