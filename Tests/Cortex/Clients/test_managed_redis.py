"""Budgets on the Redis that people run: with TLS and users, failing over, sharded, or down."""

import itertools
import json
import pathlib
import subprocess
import tempfile
import time

import shapes
from background_load import Load
from budget_store import Redis
from costs import MESSAGES, PRICE
from local_process import Process
from raw import Wire
from redis_topologies import Cluster, Failover, Server
from servers import Case, Gateway
from test_errors import CHAT, STREAM
from testbed import PROGRAMS, SOAK, eventually, free_port

# Each request costs 0.249, and reserves a little more.
COST = 0.249
BODY = {"model": "gpt-4.1", "messages": MESSAGES, "max_tokens": 25}


class ManagedRedis(Case):
    def setUp(self):
        super().setUp()
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.directory / "prices").write_text(json.dumps({"prices": [PRICE]}))

    def replica(self, address, *options, requests=2, **more):
        """Starts a gateway with a budget that each user spends with that many requests."""
        return self.enterContext(Gateway(
            self.provider, "--prices", self.directory / "prices", "--budget", f"{requests * COST:.3f}",
            "--trust-user-header", "--redis-address", address, *options, **more))

    def proxy(self, server):
        address = f"127.0.0.1:{free_port()}"
        self.enterContext(Process(PROGRAMS / "redis-proxy", "--address", address, "--remote-address", server.address,
                                  "--monitor-address", "127.0.0.1:0"))
        return address

    @staticmethod
    def chat(gateway, user):
        """Returns the status, and whether Redis has admitted the request."""
        with Wire(gateway.address) as wire:
            status, _ = wire.post(CHAT, BODY, X_Auth_Request_User=user).response()
            return status, status == 200 and "x-ratelimit-remaining-tokens" in wire.headers

    def statuses(self, gateways, user):
        return [self.chat(gateway, user)[0] for gateway in gateways]

    @staticmethod
    def costs(gateway):
        users = gateway.monitor_page("/spend").json().get("data", [])
        return {user["user"]: user["cost"] for user in users}

    def expect_unready(self, gateway, advice):
        eventually(lambda: advice in gateway.monitor_page("/readyz").text and advice in gateway.output, advice)
        self.assertEqual(gateway.metrics()["cortex_budgets_shared"], 0)

    def test_a_url_names_tls_the_user_the_password_and_the_database(self):
        key, certificate, password = (self.directory / name for name in ("key", "certificate", "password"))
        subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=redis", "-addext",
                        "subjectAltName=IP:127.0.0.1", "-keyout", key, "-out", certificate],
                       check=True, capture_output=True)
        port = free_port()
        server = self.enterContext(Server(
            "--tls-port", port, "--tls-cert-file", certificate, "--tls-key-file", key, "--tls-auth-clients", "no",
            "--user", "app", "on", ">right", "~cortex:*", "+@all", "-@dangerous", program="redis-server",
            password="other"))
        password.write_text("mistyped\n")
        url = f"rediss://app@127.0.0.1:{port}/3?password-file={password}"
        self.expect_unready(self.replica(f"127.0.0.1:{port}", ready=False), "needs rediss://")
        self.expect_unready(self.replica(url, ready=False), "ca-file")
        gateway = self.replica(f"{url}&ca-file={certificate}", ready=False)
        self.expect_unready(gateway, "correct the user and password")
        self.assertNotIn("mistyped", gateway.output)
        password.write_text("right\n")
        gateway.wait_until_ready()
        self.assertEqual(self.statuses([gateway] * 3, "ada"), [200, 200, 402])
        eventually(lambda: "db3:" in server("INFO", "keyspace"), "the charges are in the database")

    def test_a_replica_a_cluster_node_or_a_narrow_acl_is_never_ready(self):
        for options, advice in ((("--replicaof", "127.0.0.1", free_port()), "to the primary"),
                                (("--user", "default", "on", "nopass", "~*", "+@all", "-time"), "+time"),
                                (("--cluster-enabled", "yes", "--cluster-port", free_port()), "put redis-proxy")):
            self.expect_unready(self.replica(self.enterContext(Server(*options)).address, ready=False), advice)

    def test_an_outage_continues_from_the_known_totals(self):
        redis = self.enterContext(Redis())
        gateway = self.replica(redis.address)
        self.assertEqual(self.statuses([gateway] * 2, "spent") + self.statuses([gateway], "half"), [200] * 3)
        redis.kill()
        for user, expected in (("spent", [402]), ("half", [200, 402]), ("new", [200, 200, 402])):
            self.assertEqual(self.statuses([gateway] * len(expected), user), expected, user)
        eventually(lambda: gateway.metrics()["cortex_budgets_shared"] == 0, "the gauge shows the outage")
        self.assertEqual(gateway.monitor_page("/readyz").status, 200)
        redis.restart()
        with Load([lambda: self.assertEqual(self.chat(gateway, "new")[0], 402)]):
            eventually(lambda: self.costs(gateway) == dict.fromkeys(("spent", "half", "new"), 2 * COST), "all is charged")

    def test_a_full_server_stops_no_stream_and_loses_no_charge(self):
        redis = self.enterContext(Server())
        gateway = self.replica(redis.address)
        redis("CONFIG", "SET", "maxmemory", "1")
        wire = self.wire(gateway).post(CHAT, STREAM, X_Auth_Request_User="reader")
        self.assertEqual(wire.head(), 200)
        self.assertEqual(list(wire.events())[-1].data, b"[DONE]")
        self.assertEqual(self.statuses([gateway] * 3, "ada"), [200, 200, 402])
        self.assertEqual(gateway.monitor_page("/readyz").status, 200)
        redis("CONFIG", "SET", "maxmemory", "0")
        with Load([lambda: self.assertEqual(self.chat(gateway, "ada")[0], 402)]):
            eventually(lambda: self.costs(gateway).get("ada") == 2 * COST, "all is charged")

    def test_every_key_has_the_prefix_and_expires(self):
        redis = self.enterContext(Server())
        gateway = self.replica(redis.address)
        self.chat(gateway, "ada")
        eventually(lambda: self.costs(gateway) == {"ada": COST}, "it is charged")
        for key in redis("KEYS", "*"):
            self.assertRegex(key, "^cortex:")
            self.assertNotEqual(redis("TTL", key), -1, key)

    def test_a_token_limit_holds_during_an_outage(self):
        redis = self.enterContext(Server())
        gateway = self.replica(redis.address, "--rate-limit-per-interval", 2 * shapes.USAGE["total_tokens"], requests=9)
        self.assertEqual(self.statuses([gateway], "ada"), [200])
        redis.kill()
        self.assertEqual(self.statuses([gateway] * 2, "ada"), [200, 429])

    def test_a_shutdown_during_an_outage_logs_the_charges_that_it_loses(self):
        redis = self.enterContext(Server())
        gateway = self.replica(redis.address)
        redis.kill()
        self.chat(gateway, "ada")
        # The wait for the exit is shorter than the grace period.
        self.assertEqual(gateway.terminate(), 0)
        [line] = [json.loads(line) for line in gateway.output.splitlines() if "A charge could not" in line]
        self.assertEqual((line["account"], line["cost"]), ("user:ada", "0.249"))

    def test_budgets_hold_when_the_primary_moves_under_load(self):
        new_users = map("user{}".format, itertools.count())
        for kind in Failover.KINDS:
            with self.subTest(kind), Failover() as service:
                gateways = [self.replica(address, requests=4) for address in (service.address, self.proxy(service))]
                self.assertEqual(self.statuses(gateways * 3, "spent"), [200] * 4 + [402] * 2)
                self.assertEqual(self.statuses(gateways, "half"), [200] * 2)
                service.primary.wait_for_replica()

                def step(gateway):
                    self.assertEqual(self.chat(gateway, "spent")[0], 402)
                    status, is_shared = self.chat(gateway, next(new_users))
                    self.assertEqual(status, 200)
                    return is_shared

                with Load([lambda gateway=gateway: step(gateway) for gateway in gateways]) as load:
                    load.wait_for_progress()
                    service.fail_over(kind)
                    start = time.monotonic()
                    statuses = self.statuses(gateways * 5, "half")
                    load.wait_for_progress()
                    if SOAK:
                        self.assertLess(time.monotonic() - start, 5)
                self.assertEqual(statuses.count(200), 2, statuses)
                eventually(lambda: self.statuses(gateways * 3, next(new_users)) == [200] * 4 + [402] * 2,
                           "the replicas share budgets again")
                for gateway in gateways:
                    gateway.kill()

    def test_state_spreads_over_a_cluster_through_the_proxy(self):
        cluster = self.enterContext(Cluster())
        gateways = [self.replica(self.proxy(node)) for node in cluster.primaries[:2]]
        users = [f"user{number}" for number in range(12)]
        for user in users:
            self.assertEqual(self.statuses(gateways * 2, user), [200, 200, 402, 402], user)
        self.assertEqual(self.costs(gateways[0]), dict.fromkeys(users, 2 * COST))
        for node in cluster.primaries:
            self.assertTrue(node("KEYS", "cortex:tokens:*") and node("KEYS", "cortex:spend:tokens:*"))
            self.assertNotIn("CROSSSLOT", node("INFO", "errorstats"))
