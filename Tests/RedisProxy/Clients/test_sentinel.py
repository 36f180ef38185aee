"""Discovery of the primary and its replicas through real sentinels."""

import time
import unittest

from redis_topologies import Server, replicated
from servers import REDIS, REPLICA_CONNECTIONS, VALKEY, Proxy, RawClient, Sentinel, address_list, run_once
from testbed import eventually

OK = b"+OK\r\n"
ONE = b"$1\r\n1\r\n"
CHANGES = "redis_primary_changes_total"


def epoch(number):
    return f"sentinel config-epoch main {number}", f"sentinel current-epoch {number}"


class Discovery(unittest.TestCase):
    def start_proxy(self, sentinels, *arguments, name="main"):
        return self.enterContext(Proxy(
            None, "--sentinel-address", address_list(*sentinels), "--sentinel-master-name", name, *arguments))

    def test_all_connections_leave_the_old_primary_after_a_failover(self):
        for program in (REDIS, VALKEY):
            with self.subTest(program):
                old, (new,) = self.enterContext(replicated(1, program=program))
                sentinel = self.enterContext(Sentinel(old, program=program))
                proxy = self.start_proxy([sentinel], "--threads", "2")
                idle, blocked, subscriber, transaction = (
                    self.enterContext(RawClient(proxy.port)) for _ in range(4))
                self.assertEqual(idle("SET", "a", 0), OK)
                blocked.send_command("BLPOP", "q", 0)
                old.wait_for_blocked_clients(1)
                subscriber("SUBSCRIBE", "news")
                transaction("MULTI")
                sentinel.fail_over()
                for client in (blocked, subscriber, transaction):
                    self.assertTrue(client.is_closed())
                proxy.wait_for_metric(CHANGES, 2)
                self.assertEqual(idle("SET", "a", 1), OK)
                self.assertEqual(run_once(proxy, "SET", "b", 1), OK)
                self.assertEqual([new("GET", key) for key in "ab"], ["1", "1"])

    def test_writes_wait_while_a_replica_is_being_promoted(self):
        old, (new,) = self.enterContext(replicated(1))
        sentinel = self.enterContext(Sentinel(old))
        proxy = self.start_proxy([sentinel])
        with RawClient(proxy.port) as raw:
            self.assertEqual(raw("SET", "a", 0), OK)
            # The sentinel cannot promote the replica, so the test decides when that happens.
            new("ACL", "SETUSER", "default", "-slaveof", "-replicaof")
            new("ACL", "SETUSER", "admin", "on", "nopass", "+@all")
            start = time.monotonic()
            sentinel.fail_over()
            proxy.wait_for_log("A failover has started")
            raw.send_command("SET", "a", 1)
            with RawClient(new.port) as admin:
                admin("AUTH", "admin", "any")
                self.assertEqual(admin("REPLICAOF", "NO", "ONE"), OK)
            self.assertEqual(raw.reply(), OK)
        # The proxy waits for at most five seconds.
        self.assertTrue(new("GET", "a") == "1" or time.monotonic() - start > 5)

    def test_discovered_replicas_serve_reads_until_a_dead_primary_is_replaced(self):
        old, replicas = self.enterContext(replicated(2))
        old("SET", "a", 1)
        old.wait_for_replicas(2)
        sentinel = self.enterContext(Sentinel(old))
        proxy = self.start_proxy([sentinel], "--reader-routing")
        proxy.wait_for_metric(REPLICA_CONNECTIONS, 2)
        old.kill()
        proxy.wait_for_log("The primary is unavailable")
        with RawClient(proxy.port) as writer:
            writer.send_command("SET", "b", 1)
            self.assertEqual(run_once(proxy, "GET", "a"), ONE)
            self.assertTrue(proxy.is_ready())
            sentinel.fail_over()
            self.assertEqual(writer.reply(), OK)
        eventually(lambda: all(replica("GET", "b") == "1" for replica in replicas), "both have it")
        self.assertEqual(run_once(proxy, "GET", "a"), ONE)

    def test_stale_frozen_and_lost_sentinels_do_not_move_writes(self):
        old, new, newest = (self.enterContext(Server()) for _ in range(3))
        stale, frozen = (self.enterContext(Sentinel(old, *epoch(1))) for _ in range(2))
        current = self.enterContext(Sentinel(new, *epoch(2)))
        frozen.freeze()
        proxy = self.start_proxy([stale, frozen, current])
        self.assertEqual(run_once(proxy, "INCR", "count"), b":1\r\n")
        current.kill()
        proxy.wait_for_log(f'127.0.0.1:{current.port}')
        self.assertEqual(run_once(proxy, "INCR", "count"), b":2\r\n")
        stale.kill()
        proxy.wait_for_log(f'127.0.0.1:{stale.port}')
        # This needs a new connection to the server.
        self.assertEqual(run_once(proxy, "BLPOP", "q", "0.01"), b"*-1\r\n")
        self.assertTrue(proxy.is_ready())
        self.assertEqual((old("EXISTS", "count"), new("GET", "count")), (0, "2"))
        # A sentinel returns, with news of a failover that the proxy has missed.
        self.enterContext(Sentinel(newest, *epoch(3), port=stale.port))
        proxy.wait_for_metric(CHANGES, 1)
        self.assertEqual(run_once(proxy, "SET", "a", 1), OK)
        self.assertEqual(newest("GET", "a"), "1")

    def test_polling_follows_a_sentinel_that_announces_host_names_and_allows_no_events(self):
        old, (new,) = self.enterContext(replicated(1))
        sentinel = self.enterContext(Sentinel(
            old, "sentinel announce-hostnames yes", "user default on nopass +@all -subscribe",
            host="localhost"))
        proxy = self.start_proxy([sentinel])
        self.assertEqual(run_once(proxy, "SET", "a", 0), OK)
        proxy.wait_for_log(f"localhost:{old.port}")
        proxy.wait_for_log("may not run SUBSCRIBE")
        sentinel.fail_over()
        proxy.wait_for_metric(CHANGES, 1)
        self.assertEqual(run_once(proxy, "SET", "a", 1), OK)
        self.assertEqual(new("GET", "a"), "1")

    def test_an_unknown_master_name_is_reported(self):
        sentinel = self.enterContext(Sentinel(self.enterContext(Server())))
        proxy = self.start_proxy([sentinel], "--connect-timeout", "1s", name="other")
        proxy.wait_for_log("check --sentinel-master-name")
        self.assertRaises(ConnectionError, run_once, proxy, "GET", "a")
        self.assertFalse(proxy.is_ready())
