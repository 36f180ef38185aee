"""A cluster is resharded and loses primaries, while clients write through the proxy."""

import itertools
import time
import unittest

from background_load import Load
from redis_topologies import Cluster, Server
from servers import Proxy, RawClient, run_once
from testbed import TIMEOUT, eventually, size

TAGS = "abcdef"


class Writer:
    """Appends increasing numbers to one list per tag, in pipelines that also read constant keys."""

    def __init__(self, name, raw):
        self.raw = raw
        self.numbers = itertools.count()
        # By list and number: the length that RPUSH returned, or its error.
        self.replies = {f"{{{tag}}}{name}": {} for tag in TAGS}

    def __call__(self):
        writes = [(key, next(self.numbers)) for key in list(self.replies) * 3]
        self.raw.send(b"".join(
            RawClient.encode("RPUSH", key, number) + RawClient.encode("MGET", *TAGS) for key, number in writes))
        for key, number in writes:
            reply = self.raw.reply()
            self.replies[key][number] = int(reply[1:]) if reply[:1] == b":" else reply
            assert (constants := self.raw.reply()) == RawClient.encode(*TAGS), constants
        return all(isinstance(self.replies[key][number], int) for key, number in writes)


class Redis8(unittest.TestCase):
    program = "redis-8-server"
    # What happens to the primary whose address the proxy was given, and then to another one.
    faults = (Server.kill, Server.freeze)

    def start(self, *options):
        self.cluster = self.enterContext(Cluster(replicated=True, node_timeout=2000, program=self.program))
        self.proxy = self.enterContext(Proxy(self.cluster.primaries[0], *options))
        run_once(self.proxy, "MSET", *(word for tag in TAGS for word in (tag, tag)))
        for primary in self.cluster.primaries:
            primary.wait_for_replica()

    def test_no_write_is_lost_or_repeated_by_resharding_or_by_killed_and_frozen_primaries(self):
        self.start()
        cluster = self.cluster
        writers = [Writer(name, self.enterContext(RawClient(self.proxy.port))) for name in range(3)]
        owners = {tag: cluster.slot(tag) * 3 // 16384 for tag in TAGS}
        with Load(writers) as load:
            for tag in TAGS * size(1, 10):
                source = cluster.primaries[owners[tag]]
                owners[tag] = (owners[tag] + 1) % 3
                load.wait_for_progress()
                with cluster.migration(cluster.slot(tag), source, cluster.primaries[owners[tag]]) as move:
                    move(f"{{{tag}}}0", tag)
                    load.wait_for_progress()
            before_the_fault = [next(writer.numbers) for writer in writers]
            load.wait_for_progress()
            for lost, fault in zip(cluster.primaries, self.faults, strict=False):
                # Asynchronous replication would lose writes of any client. With writes held in the primary,
                # the replica has all that were acknowledged, so that any loss is the proxy's.
                lost("CLIENT", "PAUSE", 600_000, "WRITE")
                lost.wait_for_replica()
                fault(lost)
                load.wait_for_progress()
        for writer, boundary in zip(writers, before_the_fault, strict=True):
            for key, replies in writer.replies.items():
                stored = [int(word) for word in run_once(self.proxy, "LRANGE", key, 0, -1).split()[2::2]]
                self.assertEqual(stored, sorted(set(stored)), f"{key} has repeated or reordered writes")
                for number, reply in replies.items():
                    if isinstance(reply, int):
                        self.assertEqual(stored[reply - 1], number)
                        continue
                    self.assertGreater(number, boundary, f"resharding has caused {reply}")
                    if b"may have run" not in reply:
                        self.assertIn(b"has not run", reply)
                        self.assertNotIn(number, stored)
        self.assertIn(b"standalone", run_once(self.proxy, "HELLO", 3), "logins outlive the configured node")
        self.assertTrue(self.proxy.is_ready())

    def test_a_shard_that_stays_down_fails_only_its_own_keys(self):
        cluster = self.enterContext(Cluster(program=self.program))
        proxy = self.enterContext(Proxy(cluster.primaries[0], "--connect-timeout", "2s"))
        eventually(proxy.is_ready, "the proxy is ready")
        cluster.primaries[2].kill()
        with RawClient(proxy.port) as raw:
            # Waiting for the timeout each time would take ten minutes.
            deadline = time.monotonic() + TIMEOUT
            for count in range(1, 301):
                self.assertIn(b"-CLUSTERDOWN", raw("GET", "a"))
                self.assertEqual(raw("INCR", "b"), b":%d\r\n" % count)
                self.assertLess(time.monotonic(), deadline)
            self.assertIn(b"part of the command has run", raw("MSET", "a", 1, "b", 1))
            replies = [raw(*command.split()) for command in ("WATCH a", "MULTI", "DEL b", "EXEC")]
            self.assertIn(b"-EXECABORT", replies[-1])
        self.assertTrue(proxy.is_ready())

    def test_reads_use_replicas_while_they_are_available(self):
        self.start("--reader-routing")
        for replica in self.cluster.replicas:
            eventually(lambda: run_once(self.proxy, "MGET", *TAGS) and "cmdstat_mget" in replica("INFO", "all"),
                       "the replica serves reads")
        self.cluster.replicas[0].kill()
        self.cluster.replicas[1].freeze()
        self.assertEqual(run_once(self.proxy, "MGET", *TAGS), RawClient.encode(*TAGS))


class Valkey9(Redis8):
    program = "valkey-server"
    faults = (Server.freeze, Server.kill)
