"""Paused, killed, demoted and partitioned servers cause delays and disconnects, never a wrong
effect.
"""

import contextlib
import ctypes
import socket
import struct
import time
import unittest

from background_load import Load
from fault_proxy import FaultProxy
from redis_topologies import Server, replicated
from servers import DEBUG, DURABLE, REPLICA_CONNECTIONS, Proxy, RawClient, address_list, run_once
from testbed import eventually, free_port, size

SO_ATTACH_FILTER = 26


class CountingClient:
    """A step of a `Load` that increments a counter, and reconnects when it has to."""

    def __init__(self, port):
        self.port, self.raw = port, None
        # The acknowledged values, and the increments that got no reply or an error.
        self.values, self.unknown, self.refused = [], 0, 0

    def __call__(self):
        if all(self.increment() for _ in range(size(5, 50))):
            return True
        time.sleep(0.01)
        return False

    def increment(self):
        try:
            self.raw = self.raw or RawClient(self.port)
            reply = self.raw("INCR", "counter")
        except ConnectionError:
            self.unknown += 1
            self.raw = None
            return False
        if not reply.startswith(b":"):
            self.refused += 1
            return False
        self.values.append(int(reply[1:]))
        return True


def drop_packets(connection):
    """Makes the kernel drop all that arrives. Unlike in `FaultProxy.partition`, it acknowledges nothing."""
    # A classic BPF program of one instruction: keep no byte of any packet.
    program = ctypes.create_string_buffer(struct.pack("HBBI", 0x06, 0, 0, 0))
    connection.setsockopt(socket.SOL_SOCKET, SO_ATTACH_FILTER, struct.pack("HL", 1, ctypes.addressof(program)))


class Faults(unittest.TestCase):
    @contextlib.contextmanager
    def counting(self, proxy, redis):
        """Increments a counter during the block. Then `redis` must have each acknowledged increment once."""
        clients = [CountingClient(proxy.port) for _ in range(size(4, 8))]
        with Load(clients) as load:
            load.wait_for_progress()
            yield load
        values = [value for client in clients for value in client.values]
        stored = int(redis("GET", "counter"))
        self.assertGreaterEqual(stored, len(values))
        self.assertLessEqual(stored, len(values) + sum(client.unknown for client in clients))
        self.assertEqual(len(values), len(set(values)), "an effect was acknowledged twice")

    def test_the_primary_is_paused(self):
        redis = self.enterContext(Server())
        with self.counting(self.enterContext(Proxy(redis)), redis) as load:
            for _ in range(3):
                redis.freeze()
                time.sleep(0.3)  # The length of the pause.
                redis.resume()
                load.wait_for_progress()
        self.assertEqual(sum(client.unknown + client.refused for client in load.steps), 0)

    def test_the_primary_is_killed_and_comes_back(self):
        redis = self.enterContext(Server(*DURABLE))
        with self.counting(self.enterContext(Proxy(redis)), redis) as load:
            for _ in range(3):
                redis.kill()
                redis.start()
                load.wait_for_progress()

    def test_roles_change(self):
        first, (second,) = self.enterContext(replicated(1, *DEBUG))
        # One address leads to the current primary, as a Service's would.
        service = self.enterContext(FaultProxy(first.port))
        proxy = self.enterContext(Proxy(service))
        with self.counting(proxy, second) as load:
            first("CLIENT", "PAUSE", 3_600_000, "WRITE")
            eventually(lambda: first("DEBUG", "DIGEST") == second("DEBUG", "DIGEST"), "the replica has all")
            second("REPLICAOF", "NO", "ONE")
            service.target = second.port
            first("REPLICAOF", "127.0.0.1", second.port)
            first("CLIENT", "UNPAUSE")
            load.wait_for_progress()
        self.assertGreaterEqual(proxy.metrics()["redis_role_lookups_total"], 1)

    def test_a_replica_dies(self):
        primary, replicas = self.enterContext(replicated(1))
        proxy = self.enterContext(Proxy(primary, reader=replicas[0]))
        primary("SET", "a", 1)
        primary.wait_for_replicas(1)
        proxy.wait_for_metric(REPLICA_CONNECTIONS, 1)
        raw = RawClient(proxy.port)
        self.assertEqual(raw("GET", "a"), b"$1\r\n1\r\n")
        replicas[0].kill()
        def reads():
            reply = raw("GET", "a")
            self.assertEqual(reply, b"$1\r\n1\r\n")
            return proxy.metrics()["redis_replica_fallbacks_total"] > 0
        eventually(reads, "reads go to the primary")
        replicas[0].start()
        name = 'redis_commands_total{cmd="get",upstream="replica"}'
        before = proxy.metrics().get(name, 0)
        def returns(metrics):
            raw("GET", "a")
            return metrics.get(name, 0) > before
        proxy.wait_for_metrics(returns, "reads go to the replica again")

    def test_a_transaction_is_cut_in_half(self):
        redis = self.enterContext(Server(*DURABLE))
        proxy = self.enterContext(Proxy(redis))
        raw = RawClient(proxy.port)
        raw("MULTI")
        raw("SET", "a", "in a transaction")
        redis.kill()
        redis.start()
        # What follows must not run outside of the transaction.
        with self.assertRaises(ConnectionError):
            raw.send_command("SET", "b", "outside")
            raw.send_command("EXEC")
            while True:
                raw.reply()
        self.assertEqual(redis("MGET", "a", "b"), [None, None])

    def test_the_primary_is_unavailable_for_too_long(self):
        redis = self.enterContext(Server())
        proxy = self.enterContext(Proxy(redis, "--connect-timeout", "1s"))
        eventually(lambda: run_once(proxy, "PING") == b"+PONG\r\n", "the proxy has connected")
        redis.kill()
        self.assertRaises(ConnectionError, run_once, proxy, "SET", "a", 1)
        self.assertFalse(proxy.is_ready())
        redis.start()
        eventually(lambda: run_once(proxy, "GET", "a") == b"$-1\r\n", "it responds again")

    def test_blocking_and_transactions_follow_a_failover(self):
        first, (second,) = self.enterContext(replicated(1))
        proxy = self.enterContext(Proxy(address_list(first, second)))
        raw, other = RawClient(proxy.port), RawClient(proxy.port)
        self.assertEqual(raw("BLPOP", "none", "0.01"), b"*-1\r\n")
        other("MULTI")
        second("REPLICAOF", "NO", "ONE")
        first("REPLICAOF", "127.0.0.1", second.port)
        # The transaction was open on the former primary.
        self.assertTrue(other.is_closed())
        # No connection to the former primary is used again.
        for _ in range(20):
            self.assertEqual(raw("BLPOP", "none", "0.01"), b"*-1\r\n")
            raw.send(b"MULTI\r\nSET a 1\r\nEXEC\r\n")
            self.assertEqual([raw.reply() for _ in range(3)][2], b"*1\r\n+OK\r\n")
        self.assertEqual(second("GET", "a"), "1")

    def test_a_script_error_does_not_trigger_a_failover(self):
        redis = self.enterContext(Server())
        proxy = self.enterContext(Proxy(redis))
        raw = RawClient(proxy.port)
        for code in ("READONLY", "LOADING", "MASTERDOWN"):
            self.assertIn(code.encode(), raw("EVAL", f"return redis.error_reply('{code} x')", 0))
        self.assertEqual(raw("PING"), b"+PONG\r\n")
        self.assertEqual(proxy.metrics()["redis_role_lookups_total"], 0)

    def test_a_replica_that_lost_its_primary_is_avoided(self):
        primary, replicas = self.enterContext(replicated(1))
        proxy = self.enterContext(Proxy(primary, reader=replicas[0]))
        raw = RawClient(proxy.port)
        proxy.wait_for_metric(REPLICA_CONNECTIONS, 1)
        # It keeps serving stale data.
        replicas[0]("REPLICAOF", "127.0.0.1", free_port())
        primary("SET", "a", "new")
        eventually(lambda: raw("GET", "a") == b"$3\r\nnew\r\n", "reads go to the primary")

    def test_a_half_open_connection_is_detected(self):
        """A half-open connection: nothing comes back, not even an acknowledgement."""
        redis = self.enterContext(Server())
        connections = []

        def route(connection):
            connections.append(connection)
            return redis.port

        proxy = self.enterContext(Proxy(self.enterContext(FaultProxy(route))))
        raw, blocked = RawClient(proxy.port), RawClient(proxy.port)
        self.assertEqual(raw("SET", "a", 1), b"+OK\r\n")
        blocked.send_command("BLPOP", "q", 0)
        redis.wait_for_blocked_clients(1)
        begin = time.monotonic()
        for connection in connections:
            # The connection for the command table may be closed.
            with contextlib.suppress(OSError):
                drop_packets(connection)
        self.assertRaises(ConnectionError, raw, "SET", "a", 2)
        # Not at once, as it would be if the connection had been closed.
        self.assertGreater(time.monotonic() - begin, 5)
        self.assertEqual(run_once(proxy, "GET", "a"), b"$1\r\n1\r\n")
        self.assertTrue(blocked.is_closed())
        self.assertEqual(run_once(proxy, "BLPOP", "none", "0.01"), b"*-1\r\n")

    def test_cut_connections(self):
        redis = self.enterContext(Server())
        network = self.enterContext(FaultProxy(redis.port))
        with self.counting(self.enterContext(Proxy(network)), redis) as load:
            network.disconnect()
            load.wait_for_progress()

    def test_the_proxy_stops(self):
        redis = self.enterContext(Server())
        proxy = self.enterContext(Proxy(redis))
        with self.counting(proxy, redis), RawClient(proxy.port) as idle:
            idle("PING")
            self.assertEqual(proxy.terminate(), 0)
            self.assertTrue(idle.is_closed())
