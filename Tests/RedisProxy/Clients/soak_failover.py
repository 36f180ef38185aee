"""Counts the acknowledged writes that `SENTINEL FAILOVER` loses, with and without the proxy.

All clients write during the same failover. Without `min-replicas-to-write`, the old primary accepts
writes until the sentinels reconfigure it, about ten seconds later.
"""

import concurrent.futures
import threading
import unittest

import redis
import redis.backoff
import redis.retry

from redis_topologies import replicated
from servers import Proxy, Sentinel, address_list, run_once
from testbed import eventually

NO_RETRY = redis.retry.Retry(redis.backoff.NoBackoff(), 0)


def write(key, client, reconnects, stop):
    """Adds a number to a set every 20 ms, and returns those that were acknowledged."""
    acknowledged, number = set(), 0
    while not stop.wait(0.02):
        number += 1
        try:
            client.sadd(key, number)
            acknowledged.add(b"%d" % number)
        except redis.RedisError:
            pass
        if reconnects:
            client.connection_pool.disconnect()
    return acknowledged


class Failover(unittest.TestCase):
    def test_the_proxy_loses_a_fraction_of_what_an_open_sentinel_client_loses(self):
        old, replicas = self.enterContext(replicated(2))
        sentinels = [self.enterContext(Sentinel(old)) for _ in range(3)]
        eventually(lambda: all(run_once(s, "SENTINEL", "SENTINELS", "main").startswith(b"*2") for s in sentinels),
                   "the sentinels know each other")
        discovery = redis.Sentinel([("127.0.0.1", s.port) for s in sentinels])
        proxies = {
            "proxy with addresses": self.enterContext(Proxy(address_list(old, *replicas))),
            "proxy with sentinels": self.enterContext(
                Proxy(None, "--sentinel-address", address_list(*sentinels), "--sentinel-master-name", "main")),
        }
        clients = {}
        for reconnects in (False, True):
            clients["redis-py", reconnects] = discovery.master_for("main", retry=NO_RETRY)
            for name, proxy in proxies.items():
                clients[name, reconnects] = redis.Redis(port=proxy.port, retry=NO_RETRY)
        stop = threading.Event()
        with concurrent.futures.ThreadPoolExecutor(len(clients)) as pool:
            try:
                writers = {key: pool.submit(write, str(key), client, key[1], stop)
                           for key, client in clients.items()}
                eventually(lambda: old("DBSIZE") == len(clients), "all clients write")
                sentinels[0].fail_over()
                eventually(lambda: b"connected" in run_once(old, "ROLE"), "the old primary is a replica")
            finally:
                stop.set()
        lost = {}
        with discovery.master_for("main") as new:
            for key, writer in writers.items():
                lost[key] = len(writer.result() - new.smembers(str(key)))
                print(f"{key[0]}, {'new connections' if key[1] else 'one connection'}: "
                      f"{lost[key]} of {len(writer.result())} lost")
        for name in proxies:
            for reconnects in (False, True):
                self.assertLess(lost[name, reconnects], lost["redis-py", False] / 4)
