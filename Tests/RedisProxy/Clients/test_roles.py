"""Finding the primary among several addresses, without sentinels."""

import pathlib
import tempfile
import unittest

from redis_topologies import Server, replicated
from servers import REDIS, VALKEY, Proxy, RawClient, address_list, run_once
from testbed import eventually

OK = b"+OK\r\n"
CHANGES = "redis_primary_changes_total"


class Roles(unittest.TestCase):
    def assert_writes_reach(self, server, proxy, login=()):
        """Checks shared connections and new dedicated ones."""
        server("DEL", "count")
        clients = [self.enterContext(RawClient(proxy.port)) for _ in range(5)]
        for client in clients:
            if login:
                self.assertEqual(client("AUTH", *login), OK)
            self.assertRegex(client("INCR", "count"), rb"^:")
            self.assertEqual(client("MULTI"), OK)
            self.assertEqual(client("INCR", "count"), b"+QUEUED\r\n")
        for client in clients:
            self.assertRegex(client("EXEC"), rb"^\*1")
        self.assertEqual(server("GET", "count"), "10")

    def test_a_user_without_role_and_info_finds_and_follows_the_primary(self):
        for program in (REDIS, VALKEY):
            with self.subTest(program):
                primary, replicas = self.enterContext(replicated(2, program=program))
                for server in (primary, *replicas):
                    server("ACL", "SETUSER", "app", "on", ">pw", "~*", "+@all", "-@dangerous")
                password = pathlib.Path(tempfile.mktemp())
                password.write_text("pw")
                proxy = self.enterContext(Proxy(
                    address_list(*replicas, primary), "--remote-username", "app",
                    "--remote-password-file", password))
                self.assert_writes_reach(primary, proxy)
                proxy.wait_for_log("may not run INFO")
                proxy.wait_for_log("may not run ROLE")
                replicas[1]("REPLICAOF", "NO", "ONE")
                primary("REPLICAOF", "127.0.0.1", replicas[1].port)
                proxy.wait_for_metric(CHANGES, 1)
                self.assert_writes_reach(replicas[1], proxy)

    def test_the_primary_is_followed_when_only_clients_have_a_password(self):
        primary, (replica,) = self.enterContext(replicated(1))
        for server in (primary, replica):
            # The test's own connection stays logged in.
            server("CONFIG", "SET", "requirepass", "pw")
        proxy = self.enterContext(Proxy(address_list(replica, primary)))
        self.assert_writes_reach(primary, proxy, login=["pw"])
        proxy.wait_for_log("Found the primary")
        proxy.wait_for_log(f'"server":"127.0.0.1:{primary.port}"')
        replica("REPLICAOF", "NO", "ONE")
        proxy.wait_for_metric(CHANGES, 1)
        self.assert_writes_reach(replica, proxy, login=["pw"])

    def test_a_promoted_replica_replaces_a_primary_that_is_still_running(self):
        for program in (REDIS, VALKEY):
            with self.subTest(program):
                old, (new, other) = self.enterContext(replicated(2, program=program))
                proxy = self.enterContext(Proxy(address_list(old, new, other)))
                idle, blocked = (self.enterContext(RawClient(proxy.port)) for _ in range(2))
                self.assertEqual(idle("SET", "a", "before"), OK)
                blocked.send_command("BLPOP", "q", 0)
                old.wait_for_blocked_clients(1)
                new("REPLICAOF", "NO", "ONE")
                self.assertTrue(blocked.is_closed())
                self.assertEqual(idle("SET", "a", "after"), OK)
                self.assertEqual(new("GET", "a"), "after")
                self.assert_writes_reach(new, proxy)
                # A proxy that starts now has not seen the promotion.
                self.assert_writes_reach(new, self.enterContext(Proxy(address_list(old, new, other))))
                self.assertEqual(old("EXISTS", "count"), 0)

    def test_a_replica_that_restarts_as_a_primary_gets_no_commands(self):
        primary, replicas = self.enterContext(replicated(2))
        addresses = address_list(*replicas, primary)
        proxy = self.enterContext(Proxy(addresses, reader=addresses))
        self.assertEqual(run_once(proxy, "SET", "a", "old"), OK)
        primary.wait_for_replicas(2)
        # One comes back from a snapshot, with the primary's replication ID; the other one empty.
        replicas[0]("SAVE")
        for replica in replicas:
            replica.kill()
        self.assertEqual(run_once(proxy, "SET", "a", "new"), OK)
        restarted = [self.enterContext(Server("--dir", replicas[0].directory, port=replicas[0].port)),
                     self.enterContext(Server(port=replicas[1].port))]
        self.assertEqual(restarted[0]("GET", "a"), "old")
        def ignores_both():
            lines = proxy.output.splitlines()
            return any(all(f":{server.port}" in line for server in restarted) for line in lines
                       if "Several servers" in line)
        eventually(ignores_both, "the proxy has seen both")
        self.assert_writes_reach(primary, proxy)
        eventually(lambda: all(run_once(proxy, "GET", "a") == b"$3\r\nnew\r\n" for _ in range(6)),
                   "reads come from the primary")
        self.assertEqual(proxy.metrics()[CHANGES], 0)

    def test_a_frozen_primary_is_left_for_its_successor(self):
        old, (new,) = self.enterContext(replicated(1))
        proxy = self.enterContext(Proxy(address_list(old, new)))
        with RawClient(proxy.port) as raw:
            self.assertEqual(raw("SET", "a", 1), OK)
            old.freeze()
            raw.send_command("SET", "a", 2)
            proxy.wait_for_log("The primary is unavailable")
            new("REPLICAOF", "NO", "ONE")
            self.assertTrue(raw.is_closed())
        self.assert_writes_reach(new, proxy)
        old.resume()
        proxy.wait_for_log("Several servers")
        self.assert_writes_reach(new, proxy)
