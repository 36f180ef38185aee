"""A client that dies leaves no state for the next one."""

import socket
import struct
import unittest

from redis_topologies import Server
from servers import CLIENTS, CONNECTS, PRIMARY_CONNECTIONS, Proxy, RawClient
from testbed import eventually, size


class Leaks(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.redis = cls.enterClassContext(Server())
        cls.proxy = cls.enterClassContext(Proxy(cls.redis))

    def setUp(self):
        self.proxy.wait_for_metric(CLIENTS, 0)
        self.redis("FLUSHALL")
        self.redis("ACL", "SETUSER", "alice", "on", "resetpass", ">secret", "~a*", "+@all")
        self.redis("ACL", "SETUSER", "bob", "on", ">other", "~b*", "+@all")

    def connect(self, proxy=None):
        return self.enterContext(RawClient((proxy or self.proxy).port))

    def die(self, raw):
        """Closes the connection with a TCP reset."""
        raw.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        raw.close()

    def others(self, count=size(5, 20)):
        """Checks what new clients see on shared and on dedicated connections."""
        for _ in range(count):
            raw = self.connect()
            self.assertEqual(raw("SET", "probe", 1), b"+OK\r\n")
            self.assertEqual(raw("GET", "probe"), b"$1\r\n1\r\n")
            self.assertEqual(raw("CLIENT", "GETNAME"), b"$-1\r\n")
            self.assertEqual(raw("ACL", "WHOAMI"), b"$7\r\ndefault\r\n")
            self.assertEqual(raw("EXEC"), b"-ERR EXEC without MULTI\r\n")
            raw.send_command("MULTI")
            raw.send_command("GET", "probe")
            raw.send_command("EXEC")
            self.assertEqual([raw.reply() for _ in range(3)],
                             [b"+OK\r\n", b"+QUEUED\r\n", b"*1\r\n$1\r\n1\r\n"])
            self.assertEqual(raw("BLPOP", "empty", "0.001"), b"*-1\r\n")
            raw.close()

    def test_in_the_middle_of_a_transaction(self):
        raw = self.connect()
        raw("MULTI")
        raw("SET", "probe", "leaked")
        self.die(raw)
        self.others()
        self.assertEqual(self.redis("GET", "probe"), "1")

    def test_watching(self):
        raw = self.connect()
        raw("WATCH", "probe")
        self.die(raw)
        self.redis("SET", "probe", 2)
        self.others()

    def test_subscribed(self):
        for version in (2, 3):
            raw = self.connect()
            raw("HELLO", version)
            raw("SUBSCRIBE", "c")
            raw("PSUBSCRIBE", "c*")
            self.die(raw)
        eventually(lambda: self.redis("PUBLISH", "c", "x") == 0, "the subscription is gone")
        self.others()

    def test_monitoring(self):
        raw = self.connect()
        raw("MONITOR")
        self.die(raw)
        self.others()

    def test_blocked(self):
        raw = self.connect()
        raw.send_command("BLPOP", "q", 0)
        self.redis.wait_for_blocked_clients(1)
        self.die(raw)
        self.redis.wait_for_blocked_clients(0)
        self.redis("RPUSH", "q", "kept")
        self.assertEqual(self.redis("LRANGE", "q", 0, -1), ["kept"])
        self.others()

    def test_in_another_database(self):
        raw = self.connect()
        raw("SELECT", 5)
        raw("SET", "probe", "of five")
        raw.send_command("MULTI")
        self.die(raw)
        self.others()
        self.assertEqual(self.redis("GET", "probe"), "1")

    def test_selecting_within_a_transaction(self):
        raw = self.connect()
        for words in [("MULTI",), ("SELECT", 6), ("EXEC",)]:
            raw(*words)
        raw("SET", "probe", "of six")
        self.assertEqual(raw("GET", "probe"), b"$6\r\nof six\r\n")
        self.die(raw)
        self.others()

    def test_logged_in(self):
        alice, bob = self.connect(), self.connect()
        self.assertEqual(alice("AUTH", "alice", "wrong"),
                         b"-WRONGPASS invalid username-password pair or user is disabled.\r\n")
        self.assertEqual(alice("AUTH", "alice", "secret"), b"+OK\r\n")
        self.assertTrue(bob("HELLO", 3, "AUTH", "bob", "other", "SETNAME", "bobby").startswith(b"%7"))
        self.assertEqual(alice("SET", "a1", 1), b"+OK\r\n")
        self.assertIn(b"NOPERM", alice("SET", "b1", 1))
        self.assertEqual(bob("SET", "b1", 1), b"+OK\r\n")
        self.assertIn(b"NOPERM", bob("SET", "a1", 1))
        self.assertEqual(alice("ACL", "WHOAMI"), b"$5\r\nalice\r\n")
        alice("MULTI")
        self.die(alice)
        self.die(bob)
        self.others()
        # The old password is refused after a change.
        self.redis("ACL", "SETUSER", "alice", "resetpass", ">new")
        self.assertIn(b"WRONGPASS", self.connect()("AUTH", "alice", "secret"))

    def test_replies_off(self):
        raw = self.connect()
        raw.send_command("CLIENT", "REPLY", "OFF")
        raw.send_command("SET", "probe", 1)
        self.die(raw)
        self.others()

    def test_in_the_middle_of_a_long_command(self):
        raw = self.connect()
        raw.send(b"*3\r\n$3\r\nSET\r\n$5\r\nprobe\r\n$1000000\r\n" + b"x" * 500_000)
        self.die(raw)
        self.others()

    def test_with_replies_in_flight(self):
        self.redis("SET", "large", b"x" * size(1_000_000, 5_000_000))
        for _ in range(size(2, 5)):
            raw = self.connect()
            for _ in range(20):
                raw.send_command("GET", "large")
            raw.send_command("INCR", "n")
            self.die(raw)
        self.others()

    def test_reset(self):
        raw = self.connect()
        raw("HELLO", 3, "AUTH", "alice", "secret", "SETNAME", "x")
        raw("SELECT", 4)
        raw("MULTI")
        self.assertEqual(raw("RESET"), b"+RESET\r\n")
        self.assertEqual(raw("CLIENT", "GETNAME"), b"$-1\r\n")
        self.assertEqual(raw("ACL", "WHOAMI"), b"$7\r\ndefault\r\n")
        self.assertEqual(raw("EXEC"), b"-ERR EXEC without MULTI\r\n")
        self.assertIn(b"db=0", raw("CLIENT", "INFO"))

    def test_dying_with_a_blocking_command_in_flight(self):
        for command in (("BLPOP", "q", 0), ("SUBSCRIBE", "c")):
            for _ in range(5):
                raw = self.connect()
                raw.send(RawClient.encode("INCR", "n") + RawClient.encode(*command))
                raw.close()
        self.others()
        self.proxy.wait_for_metric(CLIENTS, 0)
        self.redis.wait_for_blocked_clients(0)
        self.assertEqual(self.redis("RPUSH", "q", "kept"), 1)
        self.assertEqual(self.redis("LLEN", "q"), 1)
        eventually(lambda: self.redis("PUBLISH", "c", "x") == 0, "the subscription is gone")

    def test_dying_within_a_command_in_a_transaction(self):
        raw = self.connect()
        raw("MULTI")
        raw.send(b"*2\r\n$3\r\nGE")
        raw.close()
        self.proxy.wait_for_metric(CLIENTS, 0)
        self.assertEqual(self.proxy.metrics()["redis_pinned_clients"], 0)
        self.others()

    def test_an_unfinished_large_command_takes_no_other_replies(self):
        self.redis("SET", "secret", "of another")
        for name in ("EXEC", "DISCARD", "UNWATCH", "GET"):
            raw, other = self.connect(), self.connect()
            raw.send(
                b"*2\r\n$%d\r\n%s\r\n$200000\r\n" % (len(name), name.encode()) + b"x" * 70_000)
            for _ in range(20):
                self.assertEqual(other("GET", "secret"), b"$10\r\nof another\r\n")
            raw.socket.settimeout(0.1)
            with self.assertRaises(TimeoutError):
                raw.reply()
            self.die(raw)
        self.others()

    def test_reset_after_a_subscription(self):
        raw = self.connect()
        raw("SELECT", 3)
        raw("SUBSCRIBE", "c")
        raw.send_command("PING")
        raw.send_command("RESET")
        raw.send_command("GET", "probe")
        self.redis("SET", "probe", 1)
        self.assertEqual(raw.reply(), b"*2\r\n$4\r\npong\r\n$0\r\n\r\n")
        self.assertEqual(raw.reply(), b"+RESET\r\n")
        raw.reply()
        self.assertEqual(raw("GET", "probe"), b"$1\r\n1\r\n")
        eventually(lambda: self.redis("PUBLISH", "c", "x") == 0, "the subscription is gone")
        self.assertEqual(self.proxy.metrics()["redis_pinned_clients"], 0)
        self.others()

    def test_idle_connections_are_closed(self):
        proxy = self.enterContext(
            Proxy(self.redis, "--max-idle-time", "1s", "--min-idle-connections", "1"))
        clients = [RawClient(proxy.port) for _ in range(4)]
        for raw in clients:
            raw.send_command("BLPOP", "q", 0)
        self.redis.wait_for_blocked_clients(4)
        self.redis("RPUSH", "q", *"xxxx")
        for raw in clients:
            self.assertEqual(raw.reply(), b"*2\r\n$1\r\nq\r\n$1\r\nx\r\n")
        # The shared connection and one idle connection remain.
        idle = 'tcp_idle_connections{peer="primary"}'
        proxy.wait_for_metrics(
            lambda metrics: (metrics[PRIMARY_CONNECTIONS], metrics[idle]) == (2, 1), "three are closed")
        self.assertGreater(proxy.metrics()[CONNECTS], 4)
        for raw in clients:
            self.assertEqual(raw("BLPOP", "none", "0.01"), b"*-1\r\n")
            raw.close()
        self.assertIsNone(proxy.process.poll())

    def test_lifetimes(self):
        proxy = self.enterContext(Proxy(self.redis, "--max-lifetime", "1s"))
        raw = RawClient(proxy.port)
        raw("MULTI")
        def renewed(metrics):
            self.assertEqual(raw("INCR", "n"), b"+QUEUED\r\n")
            return metrics[CONNECTS] > 4
        proxy.wait_for_metrics(renewed, "connections are renewed")
        self.assertIn(b":1\r\n", raw("EXEC"))
        self.assertEqual(raw("PING"), b"+PONG\r\n")
        raw.close()

    def test_connections_are_used_again(self):
        self.proxy = self.enterContext(Proxy(self.redis))
        self.others(size(20, 50))
        self.assertLess(self.proxy.metrics()[PRIMARY_CONNECTIONS], 6)
        self.proxy.wait_for_metric(CLIENTS, 0)

    def test_a_server_that_requires_a_login(self):
        proxy = self.enterContext(Proxy(self.enterContext(Server("--requirepass", "key"))))
        with RawClient(proxy.port) as raw:
            self.assertIn(b"-NOAUTH", raw("GET", "a"))
            for words in [("HELLO", 3), ("SELECT", 0), ("CLIENT", "ID"), ("CLIENT", "LIST")]:
                self.assertIn(b"-NOAUTH", raw(*words))
            self.assertIn(b"-WRONGPASS", raw("AUTH", "wrong"))
            self.assertEqual(raw("AUTH", "key"), b"+OK\r\n")
            self.assertEqual(raw("GET", "a"), b"$-1\r\n")
        with RawClient(proxy.port) as raw:
            self.assertIn(b"-NOAUTH", raw("GET", "a"))

    def test_too_many_clients(self):
        proxy = self.enterContext(Proxy(self.redis, "--max-connections", "2", "--connect-timeout", "1s"))
        self.connect(proxy)
        self.connect(proxy)
        proxy.wait_for_metric(CLIENTS, 2)
        third = RawClient(proxy.port)
        self.assertEqual(third.reply(), b"-ERR max number of clients reached\r\n")
        self.assertTrue(third.is_closed())
        refused = proxy.metrics()['redis_clients_refused_total{reason="client_limit"}']
        self.assertEqual(refused, 1)

    def test_a_waiting_client_is_admitted_when_another_leaves(self):
        proxy = self.enterContext(Proxy(self.redis, "--max-connections", "1"))
        first = self.connect(proxy)
        self.assertEqual(first("PING"), b"+PONG\r\n")
        second = self.connect(proxy)
        second.send_command("PING")
        first.close()
        self.assertEqual(second.reply(), b"+PONG\r\n")

    def test_replication_is_refused(self):
        raw = self.connect()
        for words in [("SYNC",), ("PSYNC", "?", -1), ("REPLCONF", "ACK", 1)]:
            self.assertTrue(raw(*words).startswith(b"-ERR redis-proxy"))
        self.assertEqual(raw("PING"), b"+PONG\r\n")
