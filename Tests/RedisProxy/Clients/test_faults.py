"""Paused, killed, demoted and partitioned servers cause delays and disconnects, never a wrong
effect.
"""

import ctypes
import signal
import socket
import struct
import threading
import time
import unittest

from servers import REPLICA_CONNECTIONS, Proxy, RawClient, Redis, Stack, address_list, run_once
from testbed import TIMEOUT, eventually, free_port, size


class CountingClient(threading.Thread):
    """A client that increments a counter and counts the acknowledgements."""

    def __init__(self, port, key="counter"):
        super().__init__(daemon=True)
        self.port, self.key = port, key
        self.acknowledged = self.unknown = self.refused = 0
        self.answers = []
        self.going = True
        self.start()

    def run(self):
        raw = None
        while self.going:
            try:
                raw = raw or RawClient(self.port)
                reply = raw("INCR", self.key)
            except OSError:
                self.unknown += 1
                raw = None
                time.sleep(0.01)
                continue
            if reply.startswith(b":"):
                self.acknowledged += 1
                self.answers.append(int(reply[1:-2]))
            else:
                self.refused += 1
                time.sleep(0.01)

    def finish(self):
        self.going = False
        self.join()


def wait_for_progress(counters):
    """Returns once each client has had more increments acknowledged."""
    targets = [counter.acknowledged + size(10, 100) for counter in counters]
    eventually(lambda: all(c.acknowledged >= n for c, n in zip(counters, targets, strict=True)), "clients count")


class Faults(unittest.TestCase):
    def setUp(self):
        self.stack = Stack()
        self.addCleanup(self.stack.close)

    def start_counting(self, proxy):
        counters = [CountingClient(proxy.port) for _ in range(size(4, 8))]
        for counter in counters:
            self.addCleanup(setattr, counter, "going", False)
        return counters

    def check(self, counters, redis):
        for counter in counters:
            counter.finish()
        acknowledged = sum(c.acknowledged for c in counters)
        unknown = sum(c.unknown for c in counters)
        value = int(redis("GET", "counter").split(b"\r\n")[1])
        self.assertGreaterEqual(value, acknowledged)
        self.assertLessEqual(value, acknowledged + unknown)
        seen = [n for c in counters for n in c.answers]
        self.assertEqual(len(seen), len(set(seen)), "an effect was acknowledged twice")

    def test_the_primary_is_paused(self):
        redis = self.stack.start(Redis())
        proxy = self.stack.start(Proxy(redis))
        counters = self.start_counting(proxy)
        for _ in range(3):
            wait_for_progress(counters)
            redis.pause()
            time.sleep(0.3)
            redis.resume()
        self.check(counters, redis)
        self.assertEqual(sum(c.unknown + c.refused for c in counters), 0)

    def test_the_primary_is_killed_and_comes_back(self):
        redis = self.stack.start(Redis("--appendonly", "yes", "--appendfsync", "always"))
        proxy = self.stack.start(Proxy(redis))
        counters = self.start_counting(proxy)
        for _ in range(3):
            wait_for_progress(counters)
            redis.stop()
            redis = self.stack.start(
                Redis(*redis.arguments, port=redis.port, directory=redis.directory))
        wait_for_progress(counters)
        self.check(counters, redis)

    def test_roles_change(self):
        # The primary's address lists both servers, as a Service name would.
        first, others = self.stack.replicated(1)
        second = others[0]
        relay = TCPRelay(first.port)
        self.addCleanup(relay.close)
        proxy = self.stack.start(Proxy(f"127.0.0.1:{relay.port}"))
        counters = self.start_counting(proxy)
        wait_for_progress(counters)
        first("CLIENT", "PAUSE", 3_600_000, "WRITE")
        eventually(lambda: first("DEBUG", "DIGEST") == second("DEBUG", "DIGEST"), "the replica has all")
        second("REPLICAOF", "NO", "ONE")
        relay.target = second.port
        first("REPLICAOF", "127.0.0.1", second.port)
        first("CLIENT", "UNPAUSE")
        wait_for_progress(counters)
        self.check(counters, second)
        self.assertGreaterEqual(proxy.metrics()["redis_role_lookups_total"], 1)

    def test_a_replica_dies(self):
        primary, replicas = self.stack.replicated(1)
        proxy = self.stack.start(Proxy(primary, reader=replicas[0]))
        primary("SET", "a", 1)
        eventually(lambda: replicas[0]("GET", "a") == b"$1\r\n1\r\n", "the replica has it")
        proxy.wait_for_metric(REPLICA_CONNECTIONS, 1)
        raw = RawClient(proxy.port)
        self.assertEqual(raw("GET", "a"), b"$1\r\n1\r\n")
        replicas[0].stop()
        def reads():
            reply = raw("GET", "a")
            self.assertEqual(reply, b"$1\r\n1\r\n")
            return proxy.metrics()["redis_replica_fallbacks_total"] > 0
        eventually(reads, "reads go to the primary")
        self.stack.start(Redis("--replicaof", "127.0.0.1", primary.port, port=replicas[0].port))
        name = 'redis_commands_total{cmd="get",upstream="replica"}'
        before = proxy.metrics().get(name, 0)
        def returns(metrics):
            raw("GET", "a")
            return metrics.get(name, 0) > before
        proxy.wait_for_metrics(returns, "reads go to the replica again")

    def test_a_transaction_is_cut_in_half(self):
        redis = self.stack.start(Redis("--appendonly", "yes", "--appendfsync", "always"))
        proxy = self.stack.start(Proxy(redis))
        raw = RawClient(proxy.port)
        raw("MULTI")
        raw("SET", "a", "in a transaction")
        redis.stop()
        redis = self.stack.start(Redis(*redis.arguments, port=redis.port, directory=redis.directory))
        # What follows must not run outside of the transaction.
        with self.assertRaises(ConnectionError):
            raw.send("SET", "b", "outside")
            raw.send("EXEC")
            while True:
                raw.reply()
        self.assertEqual(redis("MGET", "a", "b"), b"*2\r\n$-1\r\n$-1\r\n")

    def test_the_primary_is_unavailable_for_too_long(self):
        redis = self.stack.start(Redis())
        proxy = self.stack.start(Proxy(redis, "--connect-timeout", "1s"))
        eventually(lambda: run_once(proxy, "PING") == b"+PONG\r\n", "the proxy has connected")
        redis.stop()
        self.assertRaises(ConnectionError, run_once, proxy, "SET", "a", 1)
        self.assertFalse(proxy.is_ready())
        self.stack.start(Redis(port=redis.port))
        eventually(lambda: run_once(proxy, "GET", "a") == b"$-1\r\n", "it responds again")

    def test_blocking_and_transactions_follow_a_failover(self):
        first, (second,) = self.stack.replicated(1)
        proxy = self.stack.start(Proxy(address_list(first, second)))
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
            raw.socket.sendall(b"MULTI\r\nSET a 1\r\nEXEC\r\n")
            self.assertEqual([raw.reply() for _ in range(3)][2], b"*1\r\n+OK\r\n")
        self.assertEqual(second("GET", "a"), b"$1\r\n1\r\n")

    def test_a_script_error_does_not_trigger_a_failover(self):
        redis = self.stack.start(Redis())
        proxy = self.stack.start(Proxy(redis))
        raw = RawClient(proxy.port)
        for code in ("READONLY", "LOADING", "MASTERDOWN"):
            self.assertIn(code.encode(), raw("EVAL", f"return redis.error_reply('{code} x')", 0))
        self.assertEqual(raw("PING"), b"+PONG\r\n")
        self.assertEqual(proxy.metrics()["redis_role_lookups_total"], 0)

    def test_a_replica_that_lost_its_primary_is_avoided(self):
        primary, replicas = self.stack.replicated(1)
        proxy = self.stack.start(Proxy(primary, reader=replicas[0]))
        raw = RawClient(proxy.port)
        proxy.wait_for_metric(REPLICA_CONNECTIONS, 1)
        # It keeps serving stale data.
        replicas[0]("REPLICAOF", "127.0.0.1", free_port())
        primary("SET", "a", "new")
        eventually(lambda: raw("GET", "a") == b"$3\r\nnew\r\n", "reads go to the primary")

    def test_a_half_open_connection_is_detected(self):
        """A half-open connection: nothing comes back, not even an acknowledgement."""
        redis = self.stack.start(Redis())
        relay = TCPRelay(redis.port)
        self.addCleanup(relay.close)
        proxy = self.stack.start(Proxy(f"127.0.0.1:{relay.port}"))
        raw, blocked = RawClient(proxy.port), RawClient(proxy.port)
        self.assertEqual(raw("SET", "a", 1), b"+OK\r\n")
        blocked.send("BLPOP", "q", 0)
        redis.wait_for_blocked_clients(1)
        begin = time.monotonic()
        relay.drop_packets()
        self.assertRaises(ConnectionError, raw, "SET", "a", 2)
        # Not at once, as it would be if the connection had been closed.
        self.assertGreater(time.monotonic() - begin, 5)
        self.assertEqual(run_once(proxy, "GET", "a"), b"$1\r\n1\r\n")
        self.assertTrue(blocked.is_closed())
        self.assertEqual(run_once(proxy, "BLPOP", "none", "0.01"), b"*-1\r\n")

    def test_cut_connections(self):
        redis = self.stack.start(Redis())
        relay = TCPRelay(redis.port)
        self.addCleanup(relay.close)
        proxy = self.stack.start(Proxy(f"127.0.0.1:{relay.port}"))
        counters = self.start_counting(proxy)
        wait_for_progress(counters)
        relay.cut()
        wait_for_progress(counters)
        self.check(counters, redis)

    def test_the_proxy_stops(self):
        redis = self.stack.start(Redis())
        proxy = self.stack.start(Proxy(redis))
        counters = self.start_counting(proxy)
        wait_for_progress(counters)
        idle = RawClient(proxy.port)
        idle("PING")
        proxy.signal(signal.SIGTERM)
        self.assertEqual(proxy.process.wait(TIMEOUT), 0)
        self.assertTrue(idle.is_closed())
        self.check(counters, redis)


class TCPRelay:
    """Forwards TCP connections to a server that can be changed at any time."""

    def __init__(self, target):
        self.target = target
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        self.pairs = []
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while True:
            try:
                client, _ = self.listener.accept()
                server = socket.create_connection(("127.0.0.1", self.target))
            except OSError:
                return
            self.pairs.append((client, server))
            for one, other in ((client, server), (server, client)):
                threading.Thread(target=self.copy, args=(one, other), daemon=True).start()

    def copy(self, one, other):
        try:
            while data := one.recv(1 << 16):
                other.sendall(data)
        except OSError:
            pass
        for side in (one, other):
            try:
                side.shutdown(socket.SHUT_RDWR)
            except OSError:
                pass

    def cut(self):
        """Ends all connections."""
        for client, server in self.pairs:
            for side in (client, server):
                try:
                    side.shutdown(socket.SHUT_RDWR)
                except OSError:
                    pass

    def drop_packets(self):
        """Makes the kernel silently drop everything that clients send."""
        # A classic BPF program of one instruction: keep no byte of any packet.
        program = ctypes.create_string_buffer(struct.pack("HBBI", 0x06, 0, 0, 0))
        filter = struct.pack("HL", 1, ctypes.addressof(program))
        for client, _ in self.pairs:
            client.setsockopt(socket.SOL_SOCKET, 26, filter)  # SO_ATTACH_FILTER

    def close(self):
        self.listener.close()
        self.cut()
