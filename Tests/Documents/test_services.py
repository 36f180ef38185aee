"""Tests the documentation of services that need no cluster."""

import unittest

from pages import SERVE, run_pages

# Serves with the page's tokens file, and checks that it covers only the prefix that it names.
TOKENS = """
grep '^{"tokens"' docs/how-to/http-kvs.md >"$SCRATCH/tokens.json"
serve http-kvs --tokens-file "$SCRATCH/tokens.json"
curl -f -u tofu:TOKEN -d '{}' http://127.0.0.1:8080/state/production
curl -u tofu:TOKEN http://127.0.0.1:8080/owner | grep 'no read permission'
"""


class Services(unittest.TestCase):
    def test_http_kvs(self):
        run_pages(self, "cluster/applications/http-kvs/README.md", 'export STORE="$SCRATCH/data"', after=TOKENS,
                  substitutions=SERVE)

    def test_build_cache(self):
        # ccache counts a slow response as an error, so a busy machine needs longer timeouts.
        run_pages(self, "docs/tutorials/build-cache.md", substitutions=SERVE | {
            "/tmp/": "$SCRATCH/", ":8080/ccache": ":8080/ccache'|connect-timeout=60000|operation-timeout=60000'"})

    def test_exporter_merger(self):
        run_pages(self, "cluster/applications/exporter-merger/README.md",
                  "READY=http://127.0.0.1:8080/healthz; export TIMEOUT=60s",
                  substitutions=SERVE | {"/tmp/": "$SCRATCH/"}, placeholders={r"/[\w/.-]*/documents-\w+": "/tmp"})
