"""On a cluster, a command with several keys gives the result of a single server, or an error that changed nothing."""

import itertools
import unittest

import redis

from redis_topologies import Cluster, Server
from servers import Proxy, RawClient

# A key's letter is its type, and its digit decides its slot. `new` is a missing key.
FILL = ("SET s{0} {0}", "RPUSH l{0} {0} 9", "SADD t{0} {0} 9", "ZADD z{0} {0} m 9 n", "GEOADD g{0} 1 {0} place", "PFADD h{0} {0}",
        "XADD x{0} {0}-1 field value", "XGROUP CREATE x{0} group 0")
SCRIPT = "return{redis.call('GET',KEYS[1]),redis.call('GET',KEYS[2])}"
LIBRARY = f"""#!lua name=pair
redis.register_function{{function_name='pair', flags={{'no-writes'}}, callback=function(KEYS) {SCRIPT} end}}"""
CALLS = f"""
BITOP OR new1 s2 s3, BITOP OR new2 s2 s3, BLMOVE l1 l2 LEFT LEFT 1, BLMPOP 1 2 new1 l2 LEFT, BLPOP new1 l2 1, BRPOP new1 l2 1,
BRPOPLPUSH l1 l2 1, BZMPOP 1 2 new1 z2 MIN, BZPOPMAX new1 z2 1, BZPOPMIN new1 z2 1, COPY s1 new2, DEL s1 s2 new3 s1,
EVAL {SCRIPT} 2 s1 s2, EVAL_RO {SCRIPT} 2 s1 s2, EVALSHA sha 2 s1 s2, EVALSHA_RO sha 2 s1 s2, EXISTS s1 s2 new3 s1,
FCALL pair 2 s1 s2, FCALL_RO pair 2 s1 s2, GEORADIUS g1 1 1 9 km STORE new2,
GEORADIUSBYMEMBER g1 place 9 km STOREDIST new2, GEOSEARCHSTORE new2 g1 FROMMEMBER place BYRADIUS 9 km, LCS s1 s2,
LMOVE l1 l2 LEFT LEFT, LMPOP 2 new1 l2 LEFT, MGET s1 s2 l3 s1, MSET s1 a s2 b s3 c s1 d, MSETEX 3 s1 a s2 b s3 c EX 900,
MSETEX 2 new1 a s2 b NX, MSETNX new1 a new2 b, PFCOUNT h1 h2, PFMERGE h1 h2, RENAME s1 s2, RENAMENX s1 new2, RPOPLPUSH l1 l2,
SDIFF t1 t2, SDIFFSTORE new1 t2 t3, SINTER t1 t2, SINTERCARD 2 t1 t2, SINTERSTORE new1 t1 t2, SMOVE t1 t2 1,
SORT l1 STORE new2, SORT l1 GET s*, SORT_RO l1 BY s* DESC, SUNION t1 t2, SUNIONSTORE t1 t1 t2, TOUCH s1 s2 new3, UNLINK s1 s2,
XREAD STREAMS x1 x2 0 0, XREADGROUP GROUP group streams STREAMS x1 x2 > >, ZDIFF 2 z1 z2, ZDIFFSTORE new1 2 z1 z2, ZINTER 2 z1 z2,
ZINTERCARD 2 z1 z2, ZINTERSTORE new1 2 z2 z2, ZMPOP 2 new1 z2 MIN, ZRANGESTORE new1 z2 0 -1, ZUNION 2 z1 z2,
ZUNIONSTORE new1 2 z1 z2"""
# They have no result in the data, and test_cluster.py covers them.
OTHERS = {"migrate", "ssubscribe", "sunsubscribe", "watch"}
SPLIT = {"DEL", "EXISTS", "MGET", "MSET", "TOUCH", "UNLINK"}


def has_several_keys(command):
    specs = [dict(zip(spec[::2], spec[1::2], strict=True)) for spec in command[8]]
    return len(specs) > 1 or any(spec["find_keys"][3][:2] != ["lastkey", 0] for spec in specs)


class Redis8(unittest.TestCase):
    program = "redis-8-server"

    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(program=cls.program))
        cls.single = cls.enterClassContext(Server(program=cls.program))
        cls.proxy = cls.enterClassContext(Proxy(cls.cluster.primaries[0]))
        cls.calls = [call.split() for call in CALLS.replace("\n", " ").split(", ")]
        for port in cls.single.port, cls.proxy.port:
            with redis.Redis(port=port) as client:
                client.function_load(LIBRARY)
                cls.sha = client.script_load(SCRIPT)

    def run_call(self, port, servers, call, tags, in_transaction=False):
        """Returns the reply to a call on fresh data, and what the servers hold before and after it."""
        def name(word):
            is_key = word[:-1] in ("s", "l", "t", "z", "g", "h", "x", "new") and word[-1] in "123"
            return f"{{{tags[int(word[-1]) - 1]}}}{word}" if is_key else self.sha if word == "sha" else word

        def contents():
            read = {"s": ["GET"], "l": ["LRANGE", 0, -1], "t": ["SMEMBERS"], "z": ["ZRANGE", 0, -1, "WITHSCORES"],
                    "x": ["XPENDING", "group"]}
            kinds = {b"+string\r\n": "s", b"+list\r\n": "l", b"+set\r\n": "t", b"+zset\r\n": "z", b"+stream\r\n": "x"}
            # A key on the wrong node would appear twice, or be unreadable.
            keys = sorted(key for server in servers for key in server("KEYS", "*"))
            types = pipeline([("TYPE", key) for key in keys])
            queries = [(key, read[kinds[kind]]) for key, kind in zip(keys, types, strict=True)]
            return keys, pipeline([(command, key, *rest) for key, (command, *rest) in queries])

        def pipeline(commands):
            raw.send(b"".join(RawClient.encode(*command) for command in commands))
            return [raw.reply() for _ in commands]

        with RawClient(port) as raw:
            pipeline([["FLUSHALL"]] + [[*map(name, line.format(number).split())] for line in FILL for number in (1, 2, 3)])
            before, command = contents(), [*map(name, call)]
            reply = pipeline([["MULTI"], command, ["EXEC"]] if in_transaction else [command])[-1]
            return reply, before, contents()

    def test_the_calls_cover_every_command_with_several_keys(self):
        commands = [command for parent in self.single("COMMAND") for command in (parent, *parent[9])]
        listed = {command[0] for command in commands if has_several_keys(command)}
        self.assertEqual(listed - OTHERS, {call[0].lower() for call in self.calls})

    def test_keys_on_three_shards_in_three_slots_of_one_shard_and_in_one_slot(self):
        for call, tags, in_transaction in itertools.product(self.calls, ("bca", "ade", "aaa"), (False, True)):
            with self.subTest(call=" ".join(call), tags=tags, in_transaction=in_transaction):
                expected = self.run_call(self.single.port, [self.single], call, tags, in_transaction)
                self.assertNotIn(b"-ERR", expected[0])
                reply, before, after = self.run_call(self.proxy.port, self.cluster.primaries, call, tags, in_transaction)
                must_work = (tags == "aaa" and "s*" not in call) or (call[0] in SPLIT and not in_transaction)
                if must_work or not reply.removeprefix(b"*1\r\n").startswith(b"-"):
                    self.assertEqual((reply, before, after), expected)
                else:
                    self.assertEqual(after, before)


class Valkey9(Redis8):
    program = "valkey-server"
