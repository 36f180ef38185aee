"""In front of a cluster, the proxy looks like one server to an ordinary client."""

import itertools
import socket
import unittest

import redis

from redis_topologies import Cluster, Server
from servers import Proxy, RawClient
from test_differential import SEED, Run, Script
from testbed import TIMEOUT, eventually

# These keys are in the slots of the first, the second and the third shard.
KEYS = ("b", "c", "a")


class ClusterScript(Script):
    """The differential test's commands. Those with several keys, and transactions, stay in one slot."""

    tag = "a"

    def key(self):
        return f"{{{self.tag}}}{self.random.randrange(4)}"

    def in_slot(self):
        """Returns a command that one node can run."""
        while True:
            command = tuple(f"{{{self.tag}}}{word}" if word in ("nothing", "lsorted") else word
                            for word in super().plain())
            if command[0] not in ("SCAN", "DBSIZE", "WAIT", "SELECT", "CLIENT", "HELLO", "SCRIPT", "FUNCTION",
                                  "FLUSHALL", "EXEC", "DISCARD"):
                return command

    def anywhere(self):
        r = self.random
        self.tag = r.choice("abcdef")
        keys = [f"{{{r.choice('abcdef')}}}{r.randrange(4)}" for _ in range(r.randrange(7))]
        return self.in_slot() if r.random() < 0.7 else r.choice([
            ("MGET", *keys), ("MGET", *keys), ("DEL", *keys), ("UNLINK", *keys), ("EXISTS", *keys), ("TOUCH", *keys),
            ("MSET", *keys), ("MSET", *(word for key in keys for word in (key, self.value()))), ("DBSIZE",),
            ("KEYS", self.key()), ("EXEC",), ("DISCARD",), ("SCRIPT", "KILL"), ("FLUSHALL", "x"), ("SCAN", "x"),
            ("SCRIPT", "LOAD", "return 1"), ("SCRIPT", "EXISTS", "e0e1f9fabfc9d4800c877a703b823ac0578ff8db", "0"),
            ("EVALSHA", "e0e1f9fabfc9d4800c877a703b823ac0578ff8db", 1, self.key()), ("CLUSTER", "SLOTS"),
            ("PUBLISH", "nobody", "hello"), ("SELECT", 0), ("CLIENT", "GETNAME"), ("HELLO", self.protocol),
            ("ZUNIONSTORE", "z" + self.key(), 2, "z" + self.key(), "z" + self.key()), ("INFO", "cluster"),
        ])

    def step(self, client):
        r = self.random
        commands = [self.anywhere() for _ in range(r.choice([1, 2, 5, 30]))]
        watch = [("WATCH", self.key()), self.in_slot()] * r.randrange(3)
        commands += r.choice([
            [], [], [*watch, ("MULTI",), *(self.in_slot() for _ in range(r.randrange(4))), ("EXEC",)],
            [*watch, ("MULTI",), self.in_slot(), r.choice([("MULTI",), ("WATCH", self.key()), ("PING",)]),
             r.choice([("DISCARD",), ("EXEC",)])],
            [("SUBSCRIBE", "c1", "c2"), ("PSUBSCRIBE", "c*"), ("PING",), ("GET", self.key()),
             ("UNSUBSCRIBE", "c1", "c3"), ("UNSUBSCRIBE",), ("PUNSUBSCRIBE",), ("UNSUBSCRIBE",)],
            [("SSUBSCRIBE", self.key()), ("RESET",), ("HELLO", self.protocol)],
            [("CLIENT", "REPLY", "SKIP"), ("SET", self.key(), 1), b"GET {a}1\r\n"],
        ])
        self.add(client, commands + [self.anywhere()])


class Redis8(unittest.TestCase):
    program = "redis-8-server"

    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(program=cls.program))
        cls.proxy = cls.enterClassContext(Proxy(cls.cluster.primaries[1]))

    def setUp(self):
        self.client = self.connect()
        self.client.flushall()

    def connect(self, **options):
        return self.enterContext(redis.Redis(
            "127.0.0.1", self.proxy.port, socket_timeout=TIMEOUT, decode_responses=True, **options))

    def raw(self, proxy=None):
        return self.enterContext(RawClient((proxy or self.proxy).port))

    def test_random_commands_get_the_replies_of_a_single_server(self):
        single = self.enterContext(Server(program=self.program))
        self.client.script_flush()
        for protocol in (2, 3):
            direct, through = (Run(self.enterContext, None, port) for port in (single.port, self.proxy.port))
            for step in ClusterScript(SEED + protocol, protocol, has_events=False).steps:
                replies = itertools.zip_longest(direct.perform(step), through.perform(step))
                for index, (expected, actual) in enumerate(replies):
                    if actual != expected:
                        self.fail(f"seed {SEED}: {str(step)[:2000]}\nreply {index}"
                                  f"\ndirect: {str(expected)[:200]}\nproxy:  {str(actual)[:200]}")
        self.assertEqual(sorted(self.client.keys()), sorted(single("KEYS", "*")))

    def test_keys_go_straight_to_their_node_and_scan_finds_each_once(self):
        for node in self.cluster.primaries:
            node("CONFIG", "RESETSTAT")
        keys = [*map(str, range(500)), "", "{}", "{}{a}", "{{a}}", "a{b}{c}", "}{", "{a", "é"]
        self.client.mset(dict.fromkeys(keys, 1))
        self.assertEqual(sorted(self.client.scan_iter(count=40)), sorted(keys))
        self.assertIn(self.client.randomkey(), keys)
        for node in self.cluster.primaries:
            self.assertGreater(node("DBSIZE"), 100)
            self.assertNotIn("MOVED", node("INFO", "errorstats"))
        self.assertTrue(self.proxy.is_ready())

    def test_all_nodes_may_be_listed(self):
        proxy = self.enterContext(Proxy(",".join(node.address for node in self.cluster.nodes), "--threads", 2))
        self.assertEqual([self.raw(proxy)("INCR", key) for key in KEYS], [b":1\r\n"] * 3)

    def test_what_cannot_work_across_slots_says_so(self):
        raw = self.raw()
        for command in ("RENAME a b", "MSETNX a 1 b 2", "BLPOP a b 0", "EVAL x 2 a b", "WAIT 1 0", "MONITOR",
                        "CONFIG SET hz 20", "CLIENT TRACKING ON", "PSUBSCRIBE __keyspace@0__:*",
                        "SUBSCRIBE __subkeyspace@0__:a", "PSUBSCRIBE news:* *:hset"):
            self.assertRegex(raw(*command.split()), rb"^-.*(same slot|across the slots)", command)
        self.assertRegex(raw("CLIENT", "TRACKING", "ON", "OPTIN"), rb"CLIENT TRACKING cannot.*local cache")
        self.assertIn(b"CLIENT NO-TOUCH cannot", raw("CLIENT", "NO-TOUCH", "ON"))
        self.assertEqual([raw("CLIENT", "x\r\n+OK")[:1], raw("PING")], [b"-", b"+PONG\r\n"])
        for transaction in ("MULTI,SET a 1,SET b 1", "WATCH b,MULTI,SET a 1", "WATCH a b,MULTI,SET a 1",
                            "MULTI,SET a 1,FLUSHALL"):
            self.assertIn(b" slot", b"".join(raw(*command.split()) for command in transaction.split(",")))
            self.assertIn(b"-EXECABORT", raw("EXEC"))
        self.assertEqual(self.client.dbsize(), 0)

    def test_a_script_that_looks_for_keys_is_refused_unless_it_stays_in_one_slot(self):
        raw = self.raw()
        self.client.mset(dict.fromkeys([*KEYS, "{a}1"], 1))
        search = "return redis.call('keys', ARGV[1])"
        sha = self.client.script_load("return redis.call('keys', KEYS[1])")
        self.assertEqual(self.client.evalsha(sha, 1, "{a}*"), ["{a}1"])
        for command in (("EVALSHA", sha.upper(), 1, "*"), ("EVALSHA", self.client.script_load(search), 0, "*"),
                        ("EVALSHA", sha, 1, "*{a}*"), ("EVAL", search, 1, "{a}", "?{a}*"),
                        ("EVAL", 'return redis.call"dbsize"', 0), ("EVAL", "return redis.call([[keys]], '*')", 0),
                        ("EVAL", search, 0, "*"), ("EVAL_RO", search, 1, "a", "*"), ("EVAL", search, 1, "{a}", "*"),
                        ("EVAL", 'local call = redis.pcall return call( "Scan", 0)', 0),
                        ("EVAL", "return redis.call('FLUSHDB')", 1, "{a}"), ("EVAL", search, 1, "{a}", "k?"),
                        ("EVAL", "return redis.call('keys', 'k*')", 1, "{a}"),
                        ("FUNCTION", "LOAD", "#!lua name=a\nredis.register_function('a', function() redis.call('dbsize') end)")):
            self.assertRegex(raw(*command), rb"^-ERR redis-proxy: a script that calls [A-Z]+ cannot", command)
        self.assertEqual(self.client.eval(search, 1, "{a}", "{a}*"), ["{a}1"])
        scan = self.client.register_script("return redis.call('scan', 0, 'match', ARGV[1], 'count', 99)[2]")
        self.assertEqual(scan(["{a}"], ["{a}*"]), ["{a}1"])
        self.assertRegex(raw("MULTI") + raw("EVAL", search, 0, "*") + raw("EXEC"), rb"(?s)calls KEYS.*EXECABORT")
        self.assertEqual(self.client.eval("return redis.call('hkeys', KEYS[1])", 1, "keys"), [])
        self.assertEqual(self.client.eval("-- redis.call('keys')\nreturn redis.status_reply('scan')", 0), "scan")
        self.assertEqual(self.client.dbsize(), 4)

    def test_a_script_has_the_same_result_through_a_proxy_that_has_not_loaded_it(self):
        self.client.mset(dict.fromkeys(KEYS, 1))
        delete = self.client.register_script("for _, key in ipairs(redis.call('keys', KEYS[1])) do redis.call('del', key) end")
        read = self.client.register_script("return redis.call('get', KEYS[1])")
        for script in delete, read:
            self.client.script_load(script.script)
        proxies = [self.enterContext(Proxy(self.cluster.primaries[0])) for _ in range(2)]
        siblings = [self.enterContext(redis.Redis(port=proxy.port)) for proxy in proxies]
        for client in self.client, siblings[0]:
            with self.assertRaisesRegex(redis.ResponseError, "a script that calls KEYS"):
                delete(["*"], client=client)
            self.assertEqual(int(read(["a"], client=client)), 1)
        self.assertEqual(read(["a"], client=siblings[1].pipeline()).execute(), [b"1"])
        self.assertEqual(self.client.dbsize(), len(KEYS))

    def test_the_primaries_of_its_shards_are_no_conflict(self):
        with Proxy(",".join(node.address for node in self.cluster.primaries)) as proxy, redis.Redis(port=proxy.port) as client:
            self.assertTrue(client.mset(dict.fromkeys(KEYS, 1)))
            self.assertNotIn("Several servers", proxy.output)

    def test_a_count_covers_all_shards_or_is_absent(self):
        for seconds, key in zip((100, 200, None), KEYS, strict=True):
            self.client.set(key, 1, ex=seconds)
        counts = self.client.info("keyspace")["db0"]
        self.assertEqual((counts["keys"], counts["expires"]), (3, 2))
        self.assertEqual([name for name in self.client.info() if name.startswith("db0")], [])
        self.assertIn("redis_version", self.client.info("server", "keyspace"))
        self.assertIn(b"MEMORY STATS cannot work across", self.raw()("MEMORY", "STATS"))
        self.assertTrue(self.client.slowlog_reset())
        for node in self.cluster.primaries:
            node("CONFIG", "SET", "slowlog-log-slower-than", 0, "slowlog-max-len", 1)
        self.assertEqual((self.client.slowlog_len(), len(self.client.slowlog_get())), (3, 3))

    def test_subscriptions_follow_slot_0_without_a_lost_or_repeated_message(self):
        subscriber, (source, target, _) = self.raw(), self.cluster.primaries
        subscriber("SUBSCRIBE", "news")
        subscriber("PSUBSCRIBE", "n*")
        numbers = itertools.count()

        def publish():
            number = next(numbers)
            receivers = self.client.publish("news", number)
            self.assertEqual([subscriber.reply(), subscriber.reply()], [
                RawClient.encode("message", "news", number), RawClient.encode("pmessage", "n*", "news", number)])
            return receivers

        for old, new in (source, target), (target, source):
            with self.cluster.migration(0, old, new):
                publish()
            eventually(lambda: publish() == 2 and old("PUBSUB", "NUMPAT") == 0, "the subscriptions have moved")
            self.assertEqual(publish(), 2)
            self.assertEqual((self.client.pubsub_numsub("news"), self.client.pubsub_channels()), ([("news", 1)], ["news"]))

    def test_a_blocked_client_delays_no_other_and_takes_nothing_after_it_has_left(self):
        leaving, staying = self.raw(), self.raw()
        for count, raw in enumerate((leaving, staying), 1):
            raw.send_command("BLPOP", "a", 0)
            self.cluster.primaries[2].wait_for_blocked_clients(count)
        leaving.close()
        self.cluster.primaries[2].wait_for_blocked_clients(1)
        self.client.rpush("a", "x", "y")
        self.assertEqual(staying.reply(), RawClient.encode("a", "x"))
        self.assertEqual(self.client.lrange("a", 0, -1), ["y"])

    def test_publish_counts_and_reaches_its_subscribers(self):
        for protocol, channel in itertools.product((2, 3), KEYS):
            channel = f"{{{channel}}}{protocol}"
            subscriptions = [self.enterContext(self.connect(protocol=protocol).pubsub()) for _ in range(2)]
            subscriptions[0].subscribe(channel)
            subscriptions[1].ssubscribe(channel)
            for subscription, publish in zip(subscriptions, (self.client.publish, self.client.spublish), strict=True):
                subscription.get_message(timeout=TIMEOUT)
                self.assertEqual(publish(channel, "hello"), 1)
                self.assertEqual(subscription.get_message(timeout=TIMEOUT)["data"], "hello")

    def test_commands_and_transactions_follow_their_keys_to_a_new_node(self):
        self.client.mset({"{z}moved": 1, "{z}left": 2})
        source, target = self.cluster.primaries[1], self.cluster.add_node()
        target("CONFIG", "SET", "cluster-allow-replica-migration", "no")
        self.cluster.wait_until_joined()
        both, watching = self.raw(), self.raw()
        watching("WATCH", "{z}left")
        with self.cluster.migration(self.cluster.slot("z"), source, target) as move:
            move("{z}moved")
            self.assertEqual([self.client.incr(f"{{z}}{key}") for key in ("moved", "new")], [2, 1])
            self.assertEqual(self.client.transaction(lambda it: (it.multi(), it.incr("{z}moved")), "{z}moved"), [3])
            both.send(RawClient.encode("MGET", "{z}moved", "{z}left") + RawClient.encode("INCR", "{z}left"))
            eventually(lambda: "TRYAGAIN" in source("INFO", "errorstats"), "the keys are on two nodes")
        self.assertEqual([both.reply(), both.reply()], [RawClient.encode(3, 2), b":3\r\n"])
        self.assertEqual([watching("MULTI"), watching("DEL", "{z}left"), watching("EXEC")][2], b"*-1\r\n")
        self.assertEqual(target("DBSIZE"), 3)
        with self.cluster.migration(self.cluster.slot("z"), target, source):
            pass
        self.assertEqual(self.client.get("{z}left"), "3")

    def test_a_script_runs_once_whatever_error_it_returns(self):
        script = "redis.call('INCR', KEYS[1]) return redis.error_reply(ARGV[1])"
        for error in ("TRYAGAIN later", f"MOVED 1 {self.cluster.primaries[0].address}"):
            self.assertEqual(self.raw()("EVAL", script, 1, "a", error), f"-{error}\r\n".encode())
        self.assertEqual(self.client.get("a"), "2")

    def test_memory_for_replies_is_bounded(self):
        proxy = self.enterContext(Proxy(self.cluster.primaries[0], "--max-reply-buffer-bytes", "2MiB"))
        self.client.mset({"a": "x" * (3 << 20), "b": "x" * (1 << 19), "c": "x" * (1 << 19)})
        raw, slow = self.raw(proxy), self.raw(proxy)
        self.assertIn(b"--max-reply-buffer-bytes", raw("GET", "a"))
        raw.send(RawClient.encode("GET", "b") * 50)
        self.assertEqual({len(raw.reply()) for _ in range(50)}, {(1 << 19) + 11})
        slow.send_command("MGET", *["b"] * 3, *["c"] * 3)
        proxy.wait_for_metric("redis_slow_clients_total", 1)
        self.assertEqual(len(raw("GET", "b")), (1 << 19) + 11)

    def test_a_half_closed_client_gets_its_replies(self):
        raw = self.raw()
        raw.send(b"INCR a\r\nINCR b\r\nDBSIZE\r\n")
        raw.socket.shutdown(socket.SHUT_WR)
        self.assertEqual(raw.read_to_end(), b":1\r\n:1\r\n:2\r\n")


class Valkey9(Redis8):
    program = "valkey-server"


class Logins(unittest.TestCase):
    def test_each_client_has_its_own_rights_on_every_node(self):
        cluster = self.enterContext(Cluster("--user", "reader", "on", ">read", "~*", "+get", password="secret"))
        proxy = self.enterContext(Proxy(cluster.primaries[0]))
        admin, reader, stranger = (self.enterContext(RawClient(proxy.port)) for _ in range(3))
        self.assertEqual([admin("AUTH", "secret"), reader("AUTH", "reader", "read")], [b"+OK\r\n"] * 2)
        for key in KEYS:
            self.assertEqual([admin("SET", key, 1), reader("GET", key)], [b"+OK\r\n", b"$1\r\n1\r\n"])
            self.assertIn(b"-NOPERM", reader("DEL", key))
            self.assertIn(b"-NOAUTH", stranger("GET", key))
        victim = int(admin("CLIENT", "ID")[1:])
        self.assertIn(b"-NOAUTH", stranger("CLIENT", "TRACKING", "ON", "REDIRECT", victim))
        stranger("AUTH", "secret")
        for client in admin, stranger:
            self.assertEqual(client("EXISTS", *KEYS), b":3\r\n")
        for command in ("WATCH a", "AUTH reader read", "MULTI", "DEL a", "EXEC"):
            admin(*command.split())
        self.assertEqual(reader("GET", "a"), b"$1\r\n1\r\n")

    def test_a_refusal_says_what_has_run_and_which_node_lacks_the_user(self):
        cluster = self.enterContext(Cluster("--user", "app", "on", ">secret", "~a", "~c", "+@all"))
        proxy = self.enterContext(Proxy(cluster.primaries[0]))
        app = self.enterContext(RawClient(proxy.port))
        self.assertEqual(app("AUTH", "app", "secret"), b"+OK\r\n")
        for command in "MGET a b", "MSET b 1 d 1":
            self.assertNotIn(b"redis-proxy", reply := app(*command.split()))
            self.assertIn(b"-NOPERM", reply)
        self.assertRegex(app("MSET", "a", 1, "b", 1), rb"^-NOPERM.*part of the command has run")
        lacking = cluster.primaries[1]
        lacking("ACL", "DELUSER", "app")
        self.assertRegex(app("SET", "c", 1).decode(), f"^-WRONGPASS.*{lacking.address}.*has not run")
        self.assertRegex(proxy.output, f"A node refuses a login.*{lacking.address}.*app")

    def test_commands_keep_to_their_slots_if_the_proxy_may_not_read_the_command_table(self):
        cluster = self.enterContext(Cluster("--user", "app", "on", ">secret", "~*", "+@all", "-command", program="valkey-server"))
        raw = self.enterContext(RawClient(self.enterContext(Proxy(f"redis://app:secret@{cluster.primaries[0].address}")).port))
        self.assertEqual(raw("MSET", "a", 1, "b", 2), b"+OK\r\n")
        self.assertIn(b"-CROSSSLOT", raw("MSETEX", 2, "a", 3, "b", 4))
        self.assertEqual([raw("DELIFEQ", "a", 1), raw("MGET", "a", "b")], [b":1\r\n", b"*2\r\n$-1\r\n$1\r\n2\r\n"])

    def test_a_proxy_that_cannot_learn_the_slots_is_not_ready_and_says_why(self):
        cluster = self.enterContext(Cluster("--user", "app", "on", ">secret", "~*", "+@all", "-cluster"))
        proxy = self.enterContext(Proxy(f"redis://app:secret@{cluster.primaries[0].address}"))
        eventually(lambda: "to run CLUSTER SLOTS" in proxy.readiness(), "the proxy names the command")
        for node in cluster.nodes:
            node("ACL", "SETUSER", "app", "+cluster|slots", "+cluster|nodes")
        eventually(proxy.is_ready, "the proxy is ready")
