"""Reads go on when a replica or the primary is lost."""

import contextlib
import unittest

import redis
import redis.backoff
import redis.retry

from redis_topologies import Server, replicated
from servers import REPLICA_CONNECTIONS, Proxy, RawClient, address_list, run_once
from testbed import TIMEOUT, eventually

OK = b"+OK\r\n"
RETRIED = "redis_reads_retried_total"


def bulk(text):
    return b"$%d\r\n%s\r\n" % (len(str(text)), str(text).encode())


class Reads(unittest.TestCase):
    def start_servers(self, count):
        """Key N has the value N, for N below 20."""
        primary, replicas = self.enterContext(replicated(count))
        primary("MSET", *(number for number in range(20) for _ in range(2)))
        primary.wait_for_replicas(count)
        return primary, replicas

    def send(self, proxy, commands):
        """Sends a pipeline on a new connection, and returns once the proxy has forwarded it."""
        def forwarded(metrics):
            return sum(count for name, count in metrics.items()
                       if name.startswith("redis_commands_total"))
        expected = forwarded(proxy.metrics()) + len(commands)
        client = self.enterContext(RawClient(proxy.port))
        client.send(b"".join(RawClient.encode(*command) for command in commands))
        proxy.wait_for_metrics(lambda metrics: forwarded(metrics) == expected, "they are forwarded")
        return client

    def test_reads_in_flight_move_to_another_server(self):
        for count in (1, 2):
            with self.subTest(replicas=count):
                primary, replicas = self.start_servers(count)
                proxy = self.enterContext(Proxy(primary, reader=address_list(*replicas)))
                proxy.wait_for_metric(REPLICA_CONNECTIONS, count)
                replicas[0].freeze()
                pipeline = [("SET", "a", 1), *(("GET", key) for key in range(20)), ("PING",)]
                clients = [self.send(proxy, pipeline) for _ in range(2)]
                replicas[0].kill()
                for client in clients:
                    self.assertEqual([client.reply() for _ in pipeline],
                                     [OK, *map(bulk, range(20)), b"+PONG\r\n"])
                    self.assertEqual(client("GET", 7), bulk(7))
                self.assertEqual(proxy.metrics()["redis_commands_lost_total"], 0)

    def test_reads_leave_a_frozen_replica_but_never_see_a_later_write(self):
        primary, (replica,) = self.start_servers(1)
        proxy = self.enterContext(Proxy(primary, reader=replica))
        proxy.wait_for_metric(REPLICA_CONNECTIONS, 1)
        replica.freeze()
        with RawClient(proxy.port) as deleting, RawClient(proxy.port) as reading:
            deleting.send(RawClient.encode("GET", 1) + RawClient.encode("DEL", 1))
            self.assertEqual(reading("GET", 2), bulk(2))
            self.assertRaises(ConnectionError, deleting.reply)
        self.assertEqual(proxy.metrics()[RETRIED], 1)

    def assert_new_clients_read(self, proxy):
        for protocol in (2, 3):
            with redis.Redis(port=proxy.port, protocol=protocol, username="app", password="pw", db=1,
                             client_name="reader", socket_timeout=TIMEOUT,
                             retry=redis.retry.Retry(redis.backoff.NoBackoff(), 0)) as client:
                self.assertTrue(client.ping())
                self.assertEqual(client.get("a"), b"one")
        self.assertTrue(proxy.is_ready())

    def start_with_user(self):
        primary, (replica,) = self.enterContext(replicated(1, "--user", "app", "on", ">pw", "~*", "+@all"))
        with RawClient(primary.port) as raw:
            raw("SELECT", 1)
            raw("SET", "a", "one")
        primary.wait_for_replicas(1)
        return primary, replica

    def test_replicas_serve_reads_while_writes_wait_for_the_primary(self):
        for names_reader in (True, False):
            with self.subTest(names_reader=names_reader):
                primary, replica = self.start_with_user()
                def start():
                    return self.enterContext(Proxy(primary, reader=replica) if names_reader
                                             else Proxy(address_list(primary, replica), "--reader-routing"))
                proxy = start()
                reader, writer = (self.enterContext(RawClient(proxy.port)) for _ in range(2))
                self.assertEqual(reader("SELECT", 1), OK)
                self.assertEqual(reader("GET", "a"), bulk("one"))
                primary.kill()
                proxy.wait_for_log("The primary is unavailable")
                eventually(lambda: "connected" not in replica("ROLE"), "the replica has noticed")
                writer.send_command("SET", "b", 2)
                self.assertEqual(reader("GET", "a"), bulk("one"))
                self.assert_new_clients_read(proxy)
                self.assert_new_clients_read(start())
                primary.start()
                self.assertEqual(writer.reply(), OK)
                self.assertEqual(primary("GET", "b"), "2")

    def test_without_reader_routing_no_replica_answers_while_the_primary_is_down(self):
        primary, replica = self.start_with_user()
        proxy = self.enterContext(Proxy(address_list(primary, replica), "--connect-timeout", "1s"))
        client = self.enterContext(RawClient(proxy.port))
        self.assertEqual(client("SELECT", 1), OK)
        self.assertEqual(client("GET", "a"), bulk("one"))
        primary.kill()
        proxy.wait_for_log("The primary is unavailable")
        with contextlib.suppress(ConnectionError):
            self.assertRegex(client("GET", "a"), b"^-")
        self.assertNotIn("cmdstat_get", replica("INFO", "commandstats"))
        eventually(lambda: not proxy.is_ready(), "the proxy is not ready")

    def test_new_clients_read_while_the_primary_is_frozen(self):
        primary, replica = self.start_with_user()
        proxy = self.enterContext(Proxy(primary, reader=replica))
        self.assertEqual(run_once(proxy, "SET", "b", 1), OK)
        primary.freeze()
        proxy.wait_for_log("The primary is unavailable")
        self.assert_new_clients_read(proxy)
        primary.resume()
        proxy.wait_for_log("The primary is available again")

    def test_a_replica_that_never_had_the_data_serves_no_reads(self):
        primary = self.enterContext(Server())
        primary.kill()
        replica = self.enterContext(Server("--replicaof", "127.0.0.1", primary.port))
        proxy = self.enterContext(Proxy(primary, "--connect-timeout", "1s", reader=replica))
        proxy.wait_for_log("has not synchronized")
        self.assertRaises(ConnectionError, run_once, proxy, "GET", "a")
        self.assertFalse(proxy.is_ready())
