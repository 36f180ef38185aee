"""A Redis server with its default settings forgets a lock in a restart, and must not give it to a second Pod at once."""

import time
import unittest

from redis_topologies import Server
from sidecar_process import Sidecar
from webhook_process import LOCKS, Hook

EXPIRATION = 6


class Restart(unittest.TestCase):
    def setUp(self):
        self.server = self.enterContext(Server(program="redis-server"))

    def sidecar(self, pod):
        return self.enterContext(Sidecar(LOCKS, ["sidecar", "ns/key", f"token-{pod}", "--expiration-seconds", EXPIRATION,
                                                 "--redis-addresses", self.server.address], pod))

    def test_a_waiter_gets_the_lock_only_once_the_holders_grant_has_ended(self):
        holder = self.sidecar("holder")
        holder.wait_for_grant()
        waiter = self.sidecar("waiter")
        waiter.wait_for_log("waiting for the lock")
        self.server.kill()
        killed_at = int(holder.grant.split()[-1]) / 1000
        holder.stop()
        self.server.start()
        waiter.wait_for_log("may have lost the lock in a restart")
        waiter.wait_for_grant()
        self.assertGreater(time.clock_gettime(time.CLOCK_BOOTTIME), killed_at)

    def test_a_refusal_says_how_long_the_server_waits(self):
        hook = self.enterContext(Hook(LOCKS, "--redis-addresses", self.server.address, "--redis-timeout", "30s"))
        message = hook.review("pod", "key", expiration="3600")["status"]["message"]
        self.assertIn(f"{self.server.address} may have lost the lock", message)
        self.assertIn("until it has been up for 3600 s", message)
