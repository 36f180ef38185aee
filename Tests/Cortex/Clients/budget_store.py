"""The Redis that gateways share. It is not in servers.py, because the coding clients' environment lacks redis-py."""

from redis_topologies import Server


class Redis(Server):
    """Debian's Redis. Its data survives a restart of the process, which needs no fsync."""

    def __init__(self):
        super().__init__("--appendonly", "yes", "--appendfsync", "no", program="redis-server")

    def restart(self):
        self.kill()
        self.start()
        self.wait_for_log("Ready to accept")

    def used_tokens(self):
        """Returns the tokens that count against the only user's limit."""
        keys = self("KEYS", "cortex:tokens:*:used")
        return int(self("HGET", keys[0], "used") or 0) if keys else 0
