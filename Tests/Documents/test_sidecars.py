"""Tests the quick starts of redis-proxy and chrome-devtools-protocol-server."""

import unittest

from pages import run_pages


class Sidecars(unittest.TestCase):
    def test_redis_proxy(self):
        run_pages(self, "cluster/applications/redis-proxy/README.md",
                  placeholders={r"(?m)(?<=total_connections_received:)\d$": "<fewer than 10>"})

    def test_browsers(self):
        # The default data directory is shared by the machine, and its path can be too long for sockets.
        run_pages(self, "cluster/applications/chrome-devtools-protocol-server/README.md", "export DATA_DIR=$SCRATCH/b")
