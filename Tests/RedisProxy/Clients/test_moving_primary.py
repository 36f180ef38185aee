"""The proxy follows a primary that moves behind one address."""

import pathlib
import tempfile
import time
import unittest

from background_load import Load
from redis_topologies import Failover, Server
from servers import Proxy, RawClient, run_once
from testbed import SOAK, eventually, free_port

FAILURES = "redis_connect_failures_total"


class MovingPrimary(unittest.TestCase):
    def test_clients_with_a_timeout_work_again(self):
        def write():
            try:
                with RawClient(proxy.port) as raw:
                    raw.socket.settimeout(0.5)
                    return all(raw("INCR", "count").startswith(b":") for _ in range(20))
            except OSError:
                return False

        for kind in Failover.KINDS:
            with self.subTest(kind), Failover() as service, Proxy(service) as proxy:
                with Load([write] * 3) as load:
                    load.wait_for_progress()
                    service.fail_over(kind)
                    start = time.monotonic()
                    load.wait_for_progress()
                    if SOAK:
                        self.assertLess(time.monotonic() - start, 5)
                self.assertTrue(proxy.is_ready())

    def test_no_connection_stays_with_the_old_server(self):
        without_info = "--user", "default", "on", "nopass", "~*", "&*", "+@all", "-info"
        for kind, options in [("frozen", ()), ("demoted", ()), ("running", ()), ("frozen", without_info)]:
            with self.subTest(kind, options=options), Failover(*options) as service, Proxy(service) as proxy:
                subscriber, blocked, *others = (self.enterContext(RawClient(proxy.port)) for _ in range(8))
                self.assertIn(b"subscribe", subscriber("SUBSCRIBE", "news"))
                blocked.send_command("BLPOP", "never", 0)
                for words, reply in (["MULTI"], b"+OK\r\n"), (["EXEC"], b"*0\r\n"):
                    self.assertEqual({client(*words) for client in others}, {reply})
                service.fail_over(kind)
                self.assertTrue(subscriber.is_closed())
                # A demoted server ends blocking commands itself.
                self.assertTrue(kind == "demoted" or blocked.is_closed())
                for client in others:
                    self.assertEqual([client(*words) for words in (["MULTI"], ["INCR", "count"])], [b"+OK\r\n", b"+QUEUED\r\n"])
                for client in others:
                    self.assertRegex(client("EXEC"), rb"^\*1")
                self.assertEqual(run_once(proxy, "INCR", "count"), b":7\r\n")
                self.assertEqual(service.primary("GET", "count"), "7")

    def test_a_subscriber_stays_with_a_server_that_has_only_paused(self):
        with Failover() as service, Proxy(service) as proxy, RawClient(proxy.port) as subscriber:
            self.assertIn(b"subscribe", subscriber("SUBSCRIBE", "news"))
            service.primary.freeze()
            proxy.wait_for_log("The primary does not respond")
            service.primary.resume()
            self.assertEqual(run_once(proxy, "PUBLISH", "news", "back"), b":1\r\n")
            self.assertIn(b"back", subscriber.reply())

    def test_a_replica_is_not_ready_until_it_is_promoted(self):
        with Failover() as service, Proxy(service.replica) as proxy:
            eventually(lambda: "set --remote-address to the primary" in proxy.readiness(), "the proxy says why")
            service.fail_over("killed")
            eventually(proxy.is_ready, "the proxy is ready")

    def test_a_replica_serves_reads_only_with_reader_routing(self):
        with Failover() as service:
            with Proxy(service.replica, "--connect-timeout", "1s") as proxy, RawClient(proxy.port) as raw:
                raw.send_command("GET", "key")
                self.assertTrue(raw.is_closed())
            self.assertNotIn("cmdstat_get", service.replica("INFO", "commandstats"))
            with Proxy(service.replica, "--reader-routing") as proxy:
                self.assertEqual(run_once(proxy, "GET", "key"), b"$-1\r\n")

    def test_reads_wait_while_the_only_server_is_demoted(self):
        with Server() as server, Proxy(server) as proxy, RawClient(proxy.port) as raw:
            self.assertEqual(raw("SET", "key", "old"), b"+OK\r\n")
            server("REPLICAOF", "127.0.0.1", free_port())
            eventually(lambda: "it is a replica" in proxy.readiness(), "the proxy has noticed")
            raw.send_command("GET", "key")
            eventually(lambda: proxy.metrics()[FAILURES] >= 3, "the proxy has tried again")
            self.assertNotIn("cmdstat_get", server("INFO", "commandstats"))
            server("REPLICAOF", "NO", "ONE")
            self.assertEqual(raw.reply(), b"$3\r\nold\r\n")

    def test_a_url_names_the_user_and_a_password_file_that_may_change(self):
        with tempfile.TemporaryDirectory() as directory:
            server = self.enterContext(Server("--user", "app", "on", ">right", "+@all", password="other"))
            password = pathlib.Path(directory, "password")
            password.write_text("wrong\n")
            proxy = self.enterContext(Proxy(f"redis://app@{server.address}?password-file={password}"))
            eventually(lambda: "refuses the proxy's credentials" in proxy.readiness(), "the proxy says why")
            password.write_text("right\n")
            eventually(proxy.is_ready, "the proxy is ready")
            self.assertEqual(run_once(proxy, "ACL", "WHOAMI"), b"$3\r\napp\r\n")
