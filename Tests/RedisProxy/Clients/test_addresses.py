"""Several servers with the same role, as behind a name with several addresses."""

import unittest

from redis_topologies import Server
from servers import REPLICA_CONNECTIONS, Proxy, RawClient, address_list
from testbed import eventually


class Addresses(unittest.TestCase):
    def pair(self, primary):
        replicas = [self.enterContext(Server("--replicaof", "127.0.0.1", primary.port, host=host))
                    for host in ("127.0.0.1", "127.0.0.2")]
        eventually(lambda: all("connected" in replica("ROLE") for replica in replicas), "they follow")
        return replicas

    def test_reads_are_spread_over_the_replicas_that_live(self):
        primary = self.enterContext(Server())
        replicas = self.pair(primary)
        proxy = self.enterContext(Proxy(primary, reader=address_list(*replicas)))
        proxy.wait_for_metric(REPLICA_CONNECTIONS, 2)
        def both_serve_reads():
            for _ in range(10):
                with RawClient(proxy.port) as raw:
                    self.assertEqual(raw("STRLEN", "a"), b":0\r\n")
            return all(replica.calls("strlen") >= 20 for replica in replicas)
        eventually(both_serve_reads, "both replicas serve reads")
        replicas[0].kill()
        proxy.wait_for_metric(REPLICA_CONNECTIONS, 1)
        before = replicas[1].calls("strlen")
        def the_other_serves_reads():
            with RawClient(proxy.port) as raw:
                self.assertEqual(raw("STRLEN", "a"), b":0\r\n")
            return replicas[1].calls("strlen") > before + 20
        eventually(the_other_serves_reads, "the other replica serves reads")
        if not proxy.has_abandoned_a_stalled_server():
            self.assertEqual(primary.calls("strlen"), 0)
        replicas[0].start()
        proxy.wait_for_metric(REPLICA_CONNECTIONS, 2)
        def returned():
            with RawClient(proxy.port) as raw:
                raw("STRLEN", "a")
            return replicas[0].calls("strlen") > 0
        eventually(returned, "the restarted replica serves reads")

    def test_near_replicas_are_preferred(self):
        primary = self.enterContext(Server())
        replicas = self.pair(primary)
        proxy = self.enterContext(Proxy(
            primary, "--topology-aware-routing", "--topologies", "here=127.0.0.2/32,here=10.0.0.0/8",
            "--own-ip", "10.1.2.3", reader=address_list(*replicas)))
        proxy.wait_for_metric(REPLICA_CONNECTIONS, 1)
        for _ in range(30):
            with RawClient(proxy.port) as raw:
                raw("STRLEN", "a")
        if not proxy.has_abandoned_a_stalled_server():
            self.assertEqual([replica.calls("strlen") for replica in replicas], [0, 30])
