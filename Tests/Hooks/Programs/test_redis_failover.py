"""When a Redis primary moves behind its address, permits follow it and locks do not."""

import itertools
import time

from background_load import Load
from local_process import Process
from redis_topologies import Failover
from store_checks import DURABLE, Case
from testbed import PROGRAMS, SOAK, eventually, free_port
from webhook_process import LOCKS, PERMITS


class MovingPrimary(Case):
    def test_the_semaphore_follows_and_keeps_its_permits(self):
        keys = map(str, itertools.count())
        for kind in Failover.KINDS:
            with self.subTest(kind), Failover() as service:
                hook = self.start(PERMITS, "--redis-addresses", service.address, "--redis-timeout", "2s",
                                  "--queue-redis-address", f"redis://{service.address}/1")
                hook.wait_until_ready()
                self.assertTrue(hook.admit("holder", "held"))
                service.primary.wait_for_replica()
                with Load([lambda: hook.admit("pod", next(keys))] * 2) as load:
                    load.wait_for_progress()
                    service.fail_over(kind)
                    start = time.monotonic()
                    load.wait_for_progress()
                    if SOAK:
                        self.assertLess(time.monotonic() - start, 5)
                self.assertFalse(hook.admit("second", "held"))

    def lose_a_lock(self, service, address=None):
        """Returns a hook that has granted a lock which the replica does not have."""
        hook = self.start(LOCKS, "--redis-addresses", address or service.address, "--redis-timeout", "2s")
        hook.wait_until_ready()
        service.replica("REPLICAOF", "127.0.0.1", 1)
        self.assertTrue(hook.admit("holder", "held"))
        self.assertEqual(service.replica("DBSIZE"), 0)
        return hook

    def expect_refusals(self, hook):
        [is_admitted] = eventually(lambda: [hook.admit("second", "held")], "the hook listens")
        self.assertFalse(is_admitted)
        with Load([lambda: self.assertFalse(hook.admit("second", "held")) or True]) as load:
            eventually(lambda: "use independent servers" in hook.get("/readyz").text, "the hook says what to change")
            load.wait_for_progress()

    def test_neither_a_running_nor_a_new_hook_grants_a_lost_lock_again(self):
        for kind in Failover.KINDS:
            with self.subTest(kind), Failover(*DURABLE) as service:
                running = self.lose_a_lock(service)
                service.fail_over(kind)
                self.expect_refusals(running)
                self.expect_refusals(self.start(LOCKS, "--redis-addresses", service.address))

    def test_a_proxy_that_keeps_the_connection_hides_no_promotion(self):
        with Failover(*DURABLE) as service:
            address = f"127.0.0.1:{free_port()}"
            proxy = Process(PROGRAMS / "redis-proxy", "--address", address, "--monitor-address", "127.0.0.1:0",
                            "--remote-address", f"{service.primary.address},{service.replica.address}")
            self.addCleanup(proxy.stop)
            hook = self.lose_a_lock(service, address)
            service.fail_over("killed")
            eventually(lambda: proxy.output.count("Found the primary") == 2, "the proxy has followed")
            self.expect_refusals(hook)

    def test_without_info_a_hook_remembers_that_its_server_was_demoted(self):
        with Failover(*DURABLE, "--rename-command", "INFO", "") as service:
            hook = self.lose_a_lock(service)
            service.fail_over("demoted")
            self.expect_refusals(hook)
