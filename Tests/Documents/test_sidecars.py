"""What stands in Pods of others."""

import unittest

from pages import follow

SOURCES = """
exporter-merger() { READY=http://127.0.0.1:8080/healthz serve exporter-merger "$@"; }
printf 'backup_last_success_timestamp_seconds{job="nightly"} 1.7637e+09\\n' >"$SCRATCH/jobs.prom"
mkdir "$SCRATCH/node"
printf '# HELP node_load1 1m load average.\\n# TYPE node_load1 gauge\\nnode_load1 9.46\\n' >"$SCRATCH/node/metrics"
python -m http.server --bind 127.0.0.1 --directory "$SCRATCH/node" 9100 >"$SCRATCH/pages" 2>&1 &
await curl -f http://127.0.0.1:9100/metrics
"""
SERVERS = """
redis-proxy() { serve redis-proxy "$@"; }
redis-server --port 6379 --save '' --dir "$SCRATCH" >"$SCRATCH/redis" &
redis-server --port 6380 --save '' --dir "$SCRATCH" --replicaof 127.0.0.1 6379 >"$SCRATCH/replica" &
await redis-cli -p 6380 ping
"""
SITE = """
export ALLOW_PRIVATE_NETWORKS=true
# Chromium refuses to sandbox what root runs.
if [ "$(id -u)" = 0 ]; then export SANDBOX=false; fi
mkdir "$SCRATCH/site"
echo '<title>Example Domain</title>' >"$SCRATCH/site/index.html"
python -m http.server --bind 127.0.0.1 --directory "$SCRATCH/site" 8000 >"$SCRATCH/pages" 2>&1 &
await curl -f http://127.0.0.1:8000
"""


class Sidecars(unittest.TestCase):
    def test_exporter_merger(self):
        follow(self, "cluster/applications/exporter-merger/README.md", SOURCES, replaced={
            "/tmp/live": "$SCRATCH"}, changing={r"/tmp/documents-\w+": "/tmp/live"})

    def test_redis_proxy(self):
        follow(self, "cluster/applications/redis-proxy/README.md", SERVERS, after="redis-cli -p 16379 set a b", replaced={
            "redis-primary:6379": "127.0.0.1:6379", "redis-replicas:6379": "127.0.0.1:6380"})

    def test_browsers(self):
        follow(self, "cluster/applications/chrome-devtools-protocol-server/README.md", SITE, replaced={
            "//browsers:": "//127.0.0.1:", "https://example.com": "http://127.0.0.1:8000"
        }, left_out={
            "js": "no Puppeteer is packaged; Tests/ChromiumServer/Clients has its sequence of commands",
            "python <<'END'\nbrowser =": "lines of a program that Tests/ChromiumServer/Clients has as a whole",
        }, changing={r"[\d.]+\d": "<version>"})


if __name__ == "__main__":
    unittest.main()
