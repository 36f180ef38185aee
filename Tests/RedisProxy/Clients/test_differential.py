"""The same random commands straight to Redis and through the proxy give the same replies."""

import concurrent.futures
import contextlib
import itertools
import os
import pathlib
import random
import tempfile
import unittest

from redis_topologies import Server, replicated
from servers import DEBUG, REDIS, REPLICA_CONNECTIONS, VALKEY, Proxy, RawClient, address_list, run_once
from testbed import size

# Fixed in a normal run and random under soak. A failure names its seed; set SEED to repeat it.
SEED = int(os.environ.get("SEED") or size(1, random.SystemRandom().randrange(1 << 32)))
ROUNDS = size(100, 300)

COUNT_ALL = """
for database = 0, 3 do
  redis.call('SELECT', database)
  for _, key in ipairs(redis.call('KEYS', 'pk*')) do redis.call('PFCOUNT', key) end
end
"""


# The ACL rules of the users that clients log in as.
USERS = {"admin": ("~*", "&*", "+@all"), "limited": ("~k1*", "~l*", "&c*", "+@all", "-@dangerous")}


class Script:
    """Random steps, each the name of a method of `Run` followed by its arguments."""

    def __init__(self, seed, protocol, has_events, clients=4, rounds=ROUNDS):
        self.random = random.Random(seed)
        self.protocol = protocol
        self.steps = []
        self.inside = [False] * clients
        self.subscribed = [False] * clients
        self.user = [None] * clients
        self.passwords = {}
        self.clients = range(clients)
        for client in self.clients:
            self.connect(client)
        if has_events:
            for user in USERS:
                self.set_password(user)
        events = [self.restart, self.change_password, self.delete_user] * 2 if has_events else []
        schedule = dict(zip(self.random.sample(range(rounds), len(events)), events, strict=True))
        for number in range(rounds):
            if number in schedule:
                schedule[number]()
            client = self.random.choice(self.clients)
            if has_events and self.random.random() < 0.2 and self.is_plain(client):
                self.log_in(client)
            self.step(client)

    def is_plain(self, client):
        return not self.inside[client] and not self.subscribed[client]

    def connect(self, client):
        self.inside[client] = self.subscribed[client] = False
        self.user[client] = None
        self.steps.append(("connect", client))
        self.add(client, [("HELLO", self.protocol)])

    def log_in(self, client, user=None, password=None):
        user = user or self.random.choice(list(USERS))
        password = password or self.random.choice([self.passwords[user]] * 3 + ["wrong"])
        if password == self.passwords[user]:
            self.user[client] = user
        prefix = self.random.choice([(), ("HELLO", self.protocol)])
        self.steps.append(("send_alone", client, (*prefix, "AUTH", user, password)))

    def set_password(self, user):
        self.passwords[user] = f"password{len(self.steps)}"
        self.steps.append(("administer", "SETUSER", user, "on", "resetpass",
                           ">" + self.passwords[user], *USERS[user]))

    def logged_in(self):
        """Logs one more client in, and returns its user and all clients of that user."""
        user, client = self.random.choice(list(USERS)), self.random.choice(self.clients)
        self.connect(client)
        self.log_in(client, user, self.passwords[user])
        return user, [client for client in self.clients if self.user[client] == user]

    def restart(self):
        self.steps.append(("restart",))
        for client in self.clients:
            self.steps.append(("expect_close", client))
        for client in self.clients:
            self.connect(client)

    def change_password(self):
        user, clients = self.logged_in()
        old = self.passwords[user]
        self.set_password(user)
        for client in clients:
            # The session outlives its password.
            self.add(client, [])
            self.connect(client)
            self.log_in(client, user, old)
            self.log_in(client, user, self.passwords[user])

    def delete_user(self):
        user, clients = self.logged_in()
        self.steps.append(("administer", "DELUSER", user))
        for client in clients:
            self.steps.append(("expect_close", client))
            self.connect(client)
            self.steps.append(("send_alone", client, ("AUTH", user, self.passwords[user])))
        self.set_password(user)

    def key(self):
        return f"k{self.random.randrange(12)}"

    def value(self):
        length = self.random.choice([0, 1, 5, 5, 5, 40, 3000, 3000, 70_000, 300_000]) \
            if self.random.random() < 0.3 else 6
        return bytes([self.random.choice(b"abc\r\n\x00$*")]) * length

    def plain(self):
        r, key, value = self.random, self.key(), self.value()
        number = r.randrange(-5, 20)
        return r.choice([
            ("SET", key, value), ("SET", key, number), ("GET", key), ("get", key), ("GeT", key),
            ("INCR", key), ("APPEND", key, value), ("STRLEN", key), ("DEL", key), ("EXISTS", key),
            ("TYPE", key), ("MGET", key, self.key(), "nothing"), ("GETRANGE", key, 0, 10),
            ("RPUSH", "l" + key, value, number), ("LPUSH", "l" + key, number),
            ("LRANGE", "l" + key, 0, -1), ("LLEN", "l" + key), ("LPOP", "l" + key),
            ("HSET", "h" + key, number, number), ("HGETALL", "h" + key), ("HGET", "h" + key, number),
            ("HLEN", "h" + key), ("ZADD", "z" + key, number, number),
            ("ZRANGE", "z" + key, 0, -1, "WITHSCORES"), ("ZSCORE", "z" + key, number),
            ("ZRANGEBYSCORE", "z" + key, "-inf", 5), ("SADD", "s" + key, number),
            ("SCARD", "s" + key), ("SISMEMBER", "s" + key, number), ("GETSET", key, number),
            ("LRANGE", "nothing", 0, -1), ("HGETALL", "nothing"), ("SMEMBERS", "nothing"),
            ("PING",), ("PING", value), ("ECHO", value), ("TTL", "nothing"), ("PERSIST", key),
            ("GETEX", key, "EX", 1000), ("SORT", "l" + key, "ALPHA", "STORE", "lsorted"),
            ("SORT", "l" + key, "ALPHA"), ("LRANGE", "lsorted", 0, -1), ("GETDEL", key),
            ("EVAL", "return redis.call('incr', KEYS[1])", 1, "n" + key),
            ("EVAL", "return {1, 'two', {3, {ok = 'four'}}, false}", 0),
            ("EVAL_RO", "return redis.call('get', KEYS[1])", 1, key),
            ("EVALSHA", "0" * 40, 0), ("XADD", "x" + key, "0-0", "a", "b"),
            ("XLEN", "x" + key), ("XRANGE", "x" + key, "-", "+"), ("XREAD", "STREAMS", "x" + key, "0"),
            ("XREAD", "COUNT", 2, "BLOCK", 1, "STREAMS", "x" + key, "$"),
            ("BLPOP", "l" + key, "0.01"), ("BLPOP", "nothing", "0.01"),
            ("BLMOVE", "l" + key, "l" + self.key(), "LEFT", "RIGHT", "0.01"),
            ("SCAN", 0, "MATCH", "nothing*", "COUNT", 1000), ("DBSIZE",), ("SETBIT", key, 7, 1),
            ("BITCOUNT", key), ("GETBIT", key, 7), ("RENAME", key, self.key()), ("COPY", key, self.key()),
            ("OBJECT", "ENCODING", key), ("DUMP", "n" + key), ("PFADD", "p" + key, number),
            ("PFCOUNT", "p" + key), ("GEOADD", "g" + key, 13, 38, "there"), ("GEOPOS", "g" + key, "there"),
            ("COMMAND", "COUNT"), ("COMMAND", "GETKEYS", "GET", key),
            # Commands that fail.
            ("GET",), ("SET", key), ("NOSUCH", "a", "b"), ("INCR", "l" + key), ("LPUSH", key, 1),
            ("EXEC",), ("DISCARD",), ("UNWATCH",), ("SETEX", key, -1, value), ("XADD", "x" + key, "0-0", "a", "b"),
            ("SELECT", "x"), ("SELECT", 99), ("SELECT", -1), ("SELECT",), ("CLIENT",), ("CLIENT", "NOSUCH"),
            ("CLIENT", "SETNAME", "with space"), ("CLIENT", "REPLY"), ("CLIENT", "REPLY", "x"),
            ("CLIENT", "SETINFO", "lib-name", "x"), ("WATCH",), ("MULTI", "x"), ("SELECT", 1 << 40),
            ("CLIENT", "KILL", "ID", 0), ("CLIENT", "KILL", "192.0.2.1:1"), ("CLIENT", "UNBLOCK", "x"),
            ("CLIENT", "LIST", "TYPE", "x"), ("SCRIPT", "KILL"), ("FUNCTION", "KILL"),
            ("HELLO", "x"), ("HELLO", 4), ("HELLO", 3, "NOSUCH"),
            ("CLIENT", "TRACKING", "OFF"), ("CLIENT", "CACHING", "YES"), ("CLIENT", "GETREDIR"),
            ("CLIENT", "NO-EVICT", "x"), ("CLIENT", "UNPAUSE"), ("FLUSHALL", "x"), ("WAIT", "x", 0),
        ])

    def step(self, client):
        r = self.random
        kind = r.random()
        if self.subscribed[client]:
            if kind < 0.5:
                commands = [("SUBSCRIBE", "c1"), ("PING",), ("UNSUBSCRIBE", "c2"), ("PSUBSCRIBE", "c*")]
                return self.add(client, r.choices(commands, k=r.randrange(1, 4)))
            self.subscribed[client] = False
            self.inside[client] = False
            return self.add(client, [("RESET",)])
        if self.inside[client]:
            if kind < 0.5:
                return self.add(client, [self.plain() for _ in range(r.randrange(1, 5))])
            if kind < 0.6:
                return self.add(client, [("SELECT", r.randrange(3)), ("GET", self.key())])
            self.inside[client] = False
            return self.add(client, [r.choice([("EXEC",), ("EXEC",), ("DISCARD",)]), self.plain()])
        if kind < 0.5:
            return self.add(client, [self.plain() for _ in range(r.choice([1, 1, 2, 5, 20, 60]))])
        if kind < 0.62:
            body = [self.plain() for _ in range(r.randrange(4))]
            body = [c for c in body if c[0] not in ("WATCH", "HELLO", "CLIENT", "SELECT")]
            end = r.choice([("EXEC",), ("EXEC",), ("DISCARD",)])
            front = [("WATCH", self.key())] if r.random() < 0.3 else []
            before = [self.plain()] if r.random() < 0.5 else []
            return self.add(client, before + front + [("MULTI",), *body, end, self.plain()])
        if kind < 0.67:
            self.inside[client] = True
            return self.add(client, [("MULTI",)] + [("GET", self.key())] * r.randrange(3))
        if kind < 0.72:
            return self.add(client, [r.choice([("EXEC",), ("DISCARD",)]), self.plain()])
        if kind < 0.76:
            return self.add(client, [("WATCH", self.key()), self.plain(), ("UNWATCH",), self.plain()])
        if kind < 0.80:
            return self.add(client, [("SELECT", r.randrange(4)), self.plain(), self.plain()])
        if kind < 0.84:
            return self.add(client, [("HELLO", r.choice([2, 3]))] + [self.plain() for _ in range(3)])
        if kind < 0.87:
            return self.add(client, [("CLIENT", "SETNAME", f"n{r.randrange(5)}"), ("CLIENT", "GETNAME"), self.plain()])
        if kind < 0.90:
            return self.add(client, [("RESET",), self.plain()])
        if kind < 0.94:
            line = r.choice([b"PING\r\n", b"\r\n", b'SET "k1" "a b"\r\n', b"GET k1\n", b"*0\r\n", b"*-1\r\n",
                             b"ECHO 'its'\r\n", b"   GET   k2  \r\n", b"EXISTS \"\\x6b1\"\r\n"])
            return self.add(client, [self.plain(), line, self.plain()])
        if kind < 0.97:
            return self.add(client, [
                ("CLIENT", "REPLY", "SKIP"), ("SET", self.key(), 1), ("CLIENT", "REPLY", "OFF"),
                ("SET", self.key(), 2), ("CLIENT", "REPLY", "ON"), self.plain()])
        if self.random.random() < 0.5:
            self.subscribed[client] = True
            return self.add(client, [("SUBSCRIBE", "c1", "c2"), ("PING", "x")])
        return self.add(client, [("PUBLISH", "nobody", "hello")])

    def add(self, client, commands):
        # Servers differ in how they resume a pipeline after blocking, so such pipelines stay small.
        if any(command[0] in ("BLPOP", "BLMOVE", "XREAD") for command in commands):
            commands = [
                command if isinstance(command, bytes)
                else tuple(word[:40] if isinstance(word, bytes) else word for word in command)
                for command in commands]
        if ("RESET",) in commands:
            self.user[client] = None
        self.steps.append(("pipeline", client, commands, self.inside[client]))


class Run:
    """Performs steps against one server, directly or through a proxy, and returns the replies.

    `enter` is a function like `ExitStack.enter_context`, whose owner closes the connections.
    """

    def __init__(self, enter, server, port, settle=lambda: None):
        self.enter, self.server, self.port, self.settle = enter, server, port, settle
        self.connections = {}
        self.marks = 0

    def perform(self, step):
        return [normal(reply) for reply in getattr(self, step[0])(*step[1:]) or []]

    def connect(self, client):
        if client in self.connections:
            self.connections[client].close()
        self.connections[client] = self.enter(RawClient(self.port))

    def send_alone(self, client, command):
        return [self.connections[client](*command)]

    def pipeline(self, client, commands, is_inside):
        """Sends the commands in one write; a marker command shows where their replies end."""
        raw = self.connections[client]
        self.marks += 1
        mark = b"mark%d" % self.marks
        data = b"".join(c if isinstance(c, bytes) else RawClient.encode(*c) for c in commands)
        raw.send(data + RawClient.encode("PING", mark))
        replies = []
        while not replies or not is_marker(replies[-1], mark):
            replies.append(raw.reply())
            if is_inside and len(replies) == len(commands) + 1:
                break
        self.settle()
        return replies

    def expect_close(self, client):
        return [self.connections[client].read_to_end()]

    def administer(self, *words):
        return [run_once(self.server, "ACL", *words), run_once(self.server, "ACL", "SAVE")]

    def restart(self):
        self.server("SAVE")
        self.server.kill()
        self.server.start()


def is_marker(reply, mark):
    return mark in reply and not reply.startswith(b"-") and len(reply) < 80


def normal(reply):
    """Removes the parts of a reply that legitimately differ."""
    if b"proto" in reply and b"server" in reply:
        head, tail = reply.split(b"$2\r\nid\r\n:", 1)
        return head + tail.split(b"\r\n", 1)[1]
    return reply


class Differential(unittest.TestCase):
    maxDiff = None

    def compare(self, seed, *arguments, program=REDIS, protocol=2, split=False):
        script = Script(seed, protocol, has_events=not split)
        with contextlib.ExitStack() as stack:
            def start():
                users = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()), "users.acl")
                users.touch()
                return stack.enter_context(Server(*DEBUG, "--aclfile", users, program=program))

            plain = start()
            primary, replicas = stack.enter_context(replicated(2, *DEBUG, program=program)) if split else (start(), [])
            proxy = stack.enter_context(Proxy(primary, *arguments, reader=address_list(*replicas)))
            proxy.wait_for_metric(REPLICA_CONNECTIONS, len(replicas))
            direct = Run(stack.enter_context, plain, plain.port)
            through = Run(stack.enter_context, primary, proxy.port)
            if split:
                through.settle = lambda: primary.wait_for_replicas(2)
            for number, step in enumerate(script.steps):
                replies = itertools.zip_longest(direct.perform(step), through.perform(step))
                for index, (expected, actual) in enumerate(replies):
                    if actual != expected:
                        self.fail(f"seed {seed}, step {number}: {str(step)[:2000]}\nreply {index}"
                                  f"\ndirect: {str(expected)[:200]}\nproxy:  {str(actual)[:200]}")
            # PFCOUNT caches its result in the value, on the server that ran it.
            for run in direct, through:
                run.server("EVAL", COUNT_ALL, 0)
            self.assertEqual(
                direct.server("DEBUG", "DIGEST"), through.server("DEBUG", "DIGEST"), f"seed {seed}")

    def test_redis_8(self):
        for protocol in (2, 3):
            self.compare(SEED + protocol, protocol=protocol)

    def test_valkey_9(self):
        for protocol in (2, 3):
            self.compare(SEED + 10 + protocol, program=VALKEY, protocol=protocol)

    def test_with_several_event_loops(self):
        self.compare(SEED + 20, "--threads", "2")

    def test_with_reads_from_replicas(self):
        for program, protocol in ((REDIS, 2), (VALKEY, 3)):
            self.compare(SEED + 30 + protocol, "--read-your-writes", "1h", program=program,
                         protocol=protocol, split=True)

    def test_order_across_primary_and_replicas(self):
        """Many clients mix writes with reads of constant keys. Every reply is
        known, and both replicas and the primary have served commands."""
        primary, replicas = self.enterContext(replicated(2))
        for number in range(50):
            primary("SET", f"fixed{number}", b"%d" % number * (1 + number * 40))
        primary.wait_for_replicas(2)
        proxy = self.enterContext(Proxy(primary, reader=address_list(*replicas)))
        proxy.wait_for_metric(REPLICA_CONNECTIONS, 2)
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            list(pool.map(self.mix_reads_and_writes, [proxy] * 8, range(8)))
        if not proxy.has_abandoned_a_stalled_server():
            for server in replicas:
                self.assertGreater(server.calls("get"), size(30, 200))
        self.assertGreater(primary.calls("incr"), size(30, 200))

    def mix_reads_and_writes(self, proxy, number):
        r, count = random.Random(SEED + number), 0
        with RawClient(proxy.port) as raw:
            for _ in range(size(15, 60)):
                data, expected = [], []
                for _ in range(r.choice([1, 2, 10, 40])):
                    kind = r.random()
                    if kind < 0.6:
                        key = r.randrange(50)
                        value = b"%d" % key * (1 + key * 40)
                        data.append(RawClient.encode("GET", f"fixed{key}"))
                        expected.append(b"$%d\r\n%s\r\n" % (len(value), value))
                    elif kind < 0.9:
                        count += 1
                        data.append(RawClient.encode("INCR", f"own{number}"))
                        expected.append(b":%d\r\n" % count)
                    elif kind < 0.95:
                        data.append(RawClient.encode("BLPOP", "empty", "0.001"))
                        expected.append(b"*-1\r\n")
                    else:
                        count += 1
                        data += [RawClient.encode("MULTI"), RawClient.encode("INCR", f"own{number}"),
                                 RawClient.encode("EXEC")]
                        expected += [b"+OK\r\n", b"+QUEUED\r\n", b"*1\r\n:%d\r\n" % count]
                raw.send(b"".join(data))
                for reply in expected:
                    self.assertEqual(raw.reply(), reply, f"seed {SEED}, client {number}")
