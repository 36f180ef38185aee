"""Unmodified real Redis clients."""

import socket
import subprocess
import threading
import time
import unittest

import redis

from redis_topologies import Server, replicated
from servers import CONNECTS, DEBUG, REPLICA_CONNECTIONS, Proxy, RawClient
from testbed import TIMEOUT, eventually, size


class RedisPyTests:
    """Tests with redis-py. A subclass provides `primary`, `replicas` and `proxy`."""

    def setUp(self):
        self.primary("FLUSHALL")

    def connect(self, protocol, **options):
        client = redis.Redis(port=self.proxy.port, protocol=protocol, socket_timeout=TIMEOUT, **options)
        self.addCleanup(client.close)
        return client

    def each(self, **options):
        for protocol in (2, 3):
            with self.subTest(protocol=protocol):
                self.primary("FLUSHALL")
                yield self.connect(protocol, **options)

    def test_values(self):
        for client in self.each(decode_responses=True):
            self.assertTrue(client.set("a", "ä", ex=100))
            self.assertEqual(client.get("a"), "ä")
            client.hset("h", mapping={"x": 1, "y": 2})
            self.assertEqual(client.hgetall("h"), {"x": "1", "y": "2"})
            client.zadd("z", {"m": 1.5})
            self.assertEqual(client.zscore("z", "m"), 1.5)
            self.assertEqual(client.lrange("none", 0, -1), [])
            client.sadd("s", *range(1000))
            self.assertEqual(len(set(client.sscan_iter("s"))), 1000)
            self.assertEqual(client.object("encoding", "a"), "embstr")

    def test_pipelines_and_transactions(self):
        count = size(500, 5000)
        for client in self.each(decode_responses=True):
            with client.pipeline(transaction=False) as pipe:
                for number in range(count):
                    pipe.set(f"k{number}", number).get(f"k{number}")
                replies = pipe.execute()
            self.assertEqual(replies[1::2], [str(n) for n in range(count)])
            with client.pipeline() as pipe:
                pipe.incr("n").incr("n")
                self.assertEqual(pipe.execute(), [1, 2])
            with client.pipeline() as pipe:
                pipe.watch("n")
                self.connect(2).incr("n")
                pipe.multi()
                pipe.incr("n")
                self.assertRaises(redis.WatchError, pipe.execute)
            self.assertEqual(client.transaction(lambda p: (p.multi(), p.incr("n")), "n"), [4])
            with client.pipeline(transaction=False) as pipe:
                pipe.set("x", 1).lpush("x", 2).get("x")
                replies = pipe.execute(raise_on_error=False)
            self.assertIsInstance(replies[1], redis.ResponseError)
            self.assertEqual(replies[2], "1")

    def test_publish_and_subscribe(self):
        for client in self.each(decode_responses=True):
            with client.pubsub() as pubsub:
                pubsub.subscribe("c")
                pubsub.psubscribe("p*")
                self.assertEqual(pubsub.get_message(timeout=TIMEOUT)["type"], "subscribe")
                self.assertEqual(pubsub.get_message(timeout=TIMEOUT)["type"], "psubscribe")
                self.assertEqual(client.publish("c", "one"), 1)
                self.assertEqual(pubsub.get_message(timeout=TIMEOUT)["data"], "one")
                client.publish("p1", "two")
                self.assertEqual(pubsub.get_message(timeout=TIMEOUT)["channel"], "p1")
                pubsub.unsubscribe("c")
                self.assertEqual(pubsub.get_message(timeout=TIMEOUT)["type"], "unsubscribe")
                self.assertTrue(client.ping())

    def test_blocking(self):
        for client in self.each(decode_responses=True):
            self.assertIsNone(client.blpop("q", timeout=0.05))
            popped = []
            waiter = threading.Thread(target=lambda: popped.append(self.connect(2).blpop("q", 0)))
            waiter.start()
            self.primary.wait_for_blocked_clients(1)
            # Other clients are served meanwhile.
            self.assertTrue(client.set("other", 1))
            client.rpush("q", "x")
            waiter.join()
            self.assertEqual([tuple(pair) for pair in popped], [(b"q", b"x")])
            client.xadd("x", {"a": 1}, id="1-1")
            self.assertTrue(client.xread({"x": "0"}, block=1000))
            self.assertEqual(client.wait(len(self.replicas), 0), len(self.replicas))

    def test_scripts(self):
        for client in self.each(decode_responses=True):
            script = client.register_script("return redis.call('incrby', KEYS[1], ARGV[1])")
            self.assertEqual(script(keys=["n"], args=[5]), 5)
            self.assertEqual(client.eval("return {1, 'a'}", 0), [1, "a"])
            with self.assertRaises(redis.exceptions.NoScriptError):
                client.evalsha("0" * 40, 0)

    def test_databases_and_names(self):
        for client in self.each(decode_responses=True, db=3, client_name="me"):
            client.set("only-here", 1)
            # Other connections may read from a replica.
            self.assertEqual(client.wait(len(self.replicas), 0), len(self.replicas))
            self.assertEqual(client.client_getname(), "me")
            self.assertIsNone(self.connect(2).get("only-here"))
            self.assertEqual(self.connect(2, db=3).get("only-here"), b"1")
            self.assertEqual(client.client_info()["db"], 3)
            self.assertGreater(client.client_id(), 0)

    def test_invalidation_messages(self):
        client = self.connect(3)
        raw = RawClient(self.proxy.port)
        raw("HELLO", 3)
        self.assertEqual(raw("CLIENT", "TRACKING", "ON"), b"+OK\r\n")
        raw("GET", "tracked")
        client.set("tracked", 1)
        self.assertEqual(raw.reply(), b">2\r\n$10\r\ninvalidate\r\n*1\r\n$7\r\ntracked\r\n")


class Clients(RedisPyTests, unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.primary, cls.replicas = cls.enterClassContext(replicated(1, *DEBUG))
        cls.proxy = cls.enterClassContext(
            Proxy(cls.primary, "--read-your-writes", "1h", reader=cls.replicas[0]))

    def test_command_line(self):
        def cli(*words, stdin=None):
            return subprocess.run(
                ["redis-cli", "-p", str(self.proxy.port), *words], input=stdin, text=True,
                capture_output=True, timeout=TIMEOUT, check=True).stdout
        self.assertEqual(cli("SET", "a", "1"), "OK\n")
        self.assertEqual(cli("-3", "HELLO").splitlines()[0], "server redis")
        self.assertEqual(cli(stdin="MULTI\nINCR a\nEXEC\n"), "OK\nQUEUED\n2\n")
        self.assertIn("PONG", cli("--raw", "PING"))
        count = size(2000, 20000)
        mass = "".join(f"*3\r\n$3\r\nSET\r\n$6\r\nm{n:05}\r\n$1\r\n1\r\n" for n in range(count))
        self.assertIn(f"replies: {count}", cli("--pipe", "--pipe-timeout", "0", stdin=mass))
        self.assertIn("master", cli("INFO", "replication"))

    def test_benchmark(self):
        output = subprocess.run(
            ["redis-benchmark", "-p", str(self.proxy.port), "-n", size("64", "2000"),
             "-c", size("4", "50"), "-P", "16", "-q"],
            capture_output=True, text=True, timeout=TIMEOUT, check=True)
        self.assertNotIn("ERR", output.stdout + output.stderr)
        self.assertIn("MSET", output.stdout)

    def test_protocol_errors_are_reported(self):
        for data, error in [
            (b"*1\r\n+x\r\n", b"-ERR Protocol error: expected '$', got '+'\r\n"),
            (b"*x\r\n", b"-ERR Protocol error: invalid multibulk length\r\n"),
            (b"*1\r\n$-5\r\n", b"-ERR Protocol error: invalid bulk length\r\n"),
            (b"*9999999\r\n", b"-ERR Protocol error: invalid multibulk length\r\n"),
            (b'SET "a\r\n', b"-ERR Protocol error: unbalanced quotes in request\r\n"),
            (b"x" * 70000, b"-ERR Protocol error: too big inline request\r\n"),
        ]:
            raw = RawClient(self.proxy.port)
            raw.send(RawClient.encode("SET", "a", 1) + data)
            self.assertEqual(raw.reply(), b"+OK\r\n")
            self.assertEqual(raw.reply(), error)
            self.assertTrue(raw.is_closed())

    def test_quit_and_half_closed_connections(self):
        raw = RawClient(self.proxy.port)
        raw.send(RawClient.encode("SET", "a", 1) + RawClient.encode("QUIT") + RawClient.encode("SET", "a", 2))
        self.assertEqual((raw.reply(), raw.reply()), (b"+OK\r\n", b"+OK\r\n"))
        self.assertTrue(raw.is_closed())
        self.assertEqual(self.primary("GET", "a"), "1")
        raw = RawClient(self.proxy.port)
        raw.send(b"MULTI\r\nINCR a\r\nEXEC\r\nPING\r\n")
        raw.socket.shutdown(socket.SHUT_WR)
        self.assertEqual([raw.reply() for _ in range(4)],
                         [b"+OK\r\n", b"+QUEUED\r\n", b"*1\r\n:2\r\n", b"+PONG\r\n"])
        self.assertTrue(raw.is_closed())

    def test_a_half_closed_connection_gets_all_its_replies(self):
        raw = RawClient(self.proxy.port)
        raw.send(
            RawClient.encode("INCR", "n") + RawClient.encode("SELECT", 0) + RawClient.encode("INCR", "n") * 4000)
        raw.socket.shutdown(socket.SHUT_WR)
        self.assertEqual([raw.reply() for _ in range(2)], [b":1\r\n", b"+OK\r\n"])
        for number in range(2, 4002):
            self.assertEqual(raw.reply(), b":%d\r\n" % number)
        self.assertTrue(raw.is_closed())

    def test_a_slow_reader_gets_all_before_its_connection_ends(self):
        self.primary("SET", "large", b"x" * 6_000_000)
        self.primary.wait_for_replicas(1)
        for end, rest in ((lambda raw: raw.send_command("QUIT"), b"+OK\r\n"),
                          (lambda raw: raw.socket.shutdown(socket.SHUT_WR), b"")):
            raw = RawClient(self.proxy.port)
            raw.send_command("GET", "large")
            end(raw)
            time.sleep(0.5)  # Makes this client a slow reader.
            self.assertEqual(len(raw.reply()), 6_000_012)
            self.assertEqual(raw.read_to_end(), rest)

    def test_early_replies_do_not_block_other_clients(self):
        self.primary("SET", "seven", b"x" * 700_000)
        self.primary.wait_for_replicas(1)
        proxy = self.enterContext(Proxy(self.primary, reader=self.replicas[0]))
        proxy.wait_for_metric(REPLICA_CONNECTIONS, 1)
        raw = RawClient(proxy.port)
        read, slow = RawClient.encode("GET", "seven"), RawClient.encode("DEBUG", "SLEEP", "0.3")
        raw.send(slow + read + slow + read * 3)
        for length in (5, 700_011, 5, 700_011, 700_011, 700_011):
            self.assertEqual(len(raw.reply()), length)
        raw.close()

    def test_reads_go_to_replicas(self):
        raw = RawClient(self.proxy.port)
        name = 'redis_commands_total{cmd="strlen",upstream="%s"}'
        before = self.proxy.metrics().get(name % "replica", 0)
        # Reads go to the primary until the proxy has a connection to the replica.
        eventually(lambda: raw("STRLEN", "a") and self.proxy.metrics().get(name % "replica") == before + 1,
                   "a read goes to the replica")
        raw("SET", "a", "x")
        primary = self.proxy.metrics().get(name % "primary", 0)
        self.assertEqual(raw("STRLEN", "a"), b":1\r\n")
        self.assertEqual(self.proxy.metrics()[name % "primary"], primary + 1)


class Isolation(unittest.TestCase):
    """One client costs little memory and does not affect others. Each test has a new proxy."""

    @classmethod
    def setUpClass(cls):
        cls.primary = cls.enterClassContext(Server())

    def setUp(self):
        self.primary("FLUSHALL")
        self.proxy = self.enterContext(Proxy(self.primary))
        self.proxy.wait_until_idle()
        self.initial_memory = self.proxy.memory("VmHWM")

    def assert_little_memory_was_used(self):
        self.assertLess(self.proxy.memory("VmHWM"), self.initial_memory + (20 << 10))

    def test_big_values(self):
        length = size(40, 100) << 20
        raw = RawClient(self.proxy.port)
        self.assertEqual(raw("SET", "big", bytes(length)), b"+OK\r\n")
        self.assertEqual(raw("STRLEN", "big"), b":%d\r\n" % length)
        self.assertEqual(len(raw("GET", "big")), len(b"$%d\r\n" % length) + length + 2)
        self.assert_little_memory_was_used()

    def test_a_long_pipeline_needs_no_memory(self):
        raw = RawClient(self.proxy.port)
        one = RawClient.encode("SET", "k", b"v" * 9000)
        sender = threading.Thread(target=lambda: raw.send(one * 3000))
        sender.start()
        for _ in range(3000):
            self.assertEqual(raw.reply(), b"+OK\r\n")
        sender.join()
        self.assert_little_memory_was_used()

    def test_a_client_that_does_not_read_blocks_no_other(self):
        length = size(10, 30) << 20
        self.primary("SET", "large", b"x" * length)
        connects = self.proxy.metrics()[CONNECTS]
        slow = RawClient(self.proxy.port)
        slow.send(RawClient.encode("GET", "large") * 5)
        self.proxy.wait_for_metrics(
            lambda metrics: metrics[CONNECTS] > connects, "the proxy replaces the stalled connection")
        self.assertEqual(RawClient(self.proxy.port)("PING"), b"+PONG\r\n")
        for _ in range(5):
            self.assertEqual(len(slow.reply()), length + 13)
        self.assertEqual(slow("PING"), b"+PONG\r\n")
        self.assert_little_memory_was_used()

    def test_clients_behind_one_that_does_not_read_are_served_and_it_keeps_its_replies(self):
        length = size(4, 30) << 20
        self.primary("SET", "large", b"x" * length)
        slow = RawClient(self.proxy.port)
        others = [RawClient(self.proxy.port) for _ in range(20)]
        pending = 'redis_pending_commands{upstream="primary"}'
        self.primary.freeze()
        self.addCleanup(self.primary.resume)
        slow.send(RawClient.encode("GET", "large") * 5)
        self.proxy.wait_for_metric(pending, 5)
        for other in others:
            other.send_command("INCR", "n")
        self.proxy.wait_for_metric(pending, 25)
        self.primary.resume()
        for other in others:
            self.assertTrue(other.reply().startswith(b":"))
        for _ in range(5):
            self.assertEqual(len(slow.reply()), len(b"$%d\r\n" % length) + length + 2)

    def test_a_pipeline_that_is_written_before_any_reply_is_read(self):
        values = [b"%10000d" % number for number in range(size(2500, 15000))]
        with redis.Redis(port=self.proxy.port, socket_timeout=TIMEOUT) as client:
            pipe = client.pipeline(transaction=False)
            for value in values:
                pipe.set("k", value).get("k")
            self.assertTrue(pipe.execute()[1::2] == values)

    def test_a_client_beyond_the_reply_buffer_limit_is_closed(self):
        proxy = self.enterContext(
            Proxy(self.primary, "--max-reply-buffer-bytes", 1 << 20))
        with RawClient(proxy.port) as raw, self.assertRaises(ConnectionError):
            while True:
                raw.send_command("ECHO", bytes(10_000))
        proxy.wait_for_log("--max-reply-buffer-bytes")
        self.assertEqual(proxy.metrics()["redis_slow_clients_total"], 1)
        with RawClient(proxy.port) as raw:
            self.assertEqual(raw("PING"), b"+PONG\r\n")

    def test_connection_state_does_not_leak_to_other_clients(self):
        other = RawClient(self.proxy.port)
        other("PING")
        before = self.proxy.metrics()[CONNECTS]
        with RawClient(self.proxy.port) as raw:
            raw.send(b"POST / HTTP/1.1\r\nHost: x\r\n\r\n")
            self.assertTrue(raw.is_closed())
        self.assertEqual(self.proxy.metrics()[CONNECTS], before)
        with RawClient(self.proxy.port) as raw:
            raw.send_command("XREAD", *["COUNT", 1] * 4, "BLOCK", 0, "STREAMS", "s", "$")
            self.assertEqual(other("SET", "b", 1), b"+OK\r\n")
        with RawClient(self.proxy.port) as raw:
            raw("SCRIPT", "DEBUG", "YES")
            self.assertEqual(other("EVAL", "return 1", 0), b":1\r\n")
        with RawClient(self.proxy.port) as raw:
            for words in [("MULTI",), ("WAIT", 0, 0)]:
                raw(*words)
            self.assertEqual(raw("EXEC")[:4], b"*1\r\n")
