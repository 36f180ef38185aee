"""Admissions on real Redis servers: under contention, without a majority, and while the webhook stops."""

import concurrent.futures
import contextlib
import http.client
import itertools
import json
import signal
import time
import unittest

import http_client
from background_load import Load
from commands import run, status
from hook_on_redis import HookOnRedis
from redis_topologies import Server
from testbed import SOAK, TIMEOUT, eventually, size
from webhook_process import LOCKS, PERMITS, Hook, admission_review, client_tls, request_head


def concurrently(request, count):
    with concurrent.futures.ThreadPoolExecutor(count) as pool:
        return list(pool.map(request, range(count)))


class Contention(unittest.TestCase):
    def test_one_of_many_pods_gets_the_lock_with_a_higher_fencing_token_each_time(self):
        locks = self.enterContext(HookOnRedis(LOCKS))
        pods, last_token = size(32, 200), 0
        for turn in range(size(2, 5)):
            responses = concurrently(lambda number: locks.hook.review(f"pod-{turn}-{number}", "crowd"), pods)
            refusals = [response["status"] for response in responses if not response["allowed"]]
            self.assertEqual([refusal["code"] for refusal in refusals], [403] * (pods - 1), refusals)
            lock = status(LOCKS, "crowd", *locks.store)
            self.assertTrue(lock["held"])
            self.assertGreater(lock["fencingToken"], last_token)
            last_token = lock["fencingToken"]
            self.assertEqual(run(LOCKS, "release", "team-a/crowd", "--force", *locks.store)[0], 0)

    def test_two_replicas_admit_as_many_pods_as_there_are_permits_at_the_first_try(self):
        semaphore = self.enterContext(HookOnRedis(PERMITS))
        replicas, length = [semaphore.hook, semaphore.start_replica()], size(24, 100)
        responses = concurrently(lambda number: replicas[number % 2].review(
            f"pod-{number}", "crowd", timeout=size("30s", "10s"), length=str(length)), length)
        self.assertEqual([response for response in responses if not response["allowed"]], [])
        self.assertEqual(semaphore.permits("crowd"), (0, length))
        for replica in replicas:
            refusal = replica.review("late", "crowd", length=str(length))["status"]
            self.assertEqual(refusal["code"], 403)
            self.assertIn(f"no semaphore available: {length} of {length} permits are in use", refusal["message"])

    def test_both_hooks_on_one_store_without_a_prefix_are_reported_as_misconfigured(self):
        semaphore = self.enterContext(HookOnRedis(PERMITS, servers=1))
        locks = self.enterContext(Hook(LOCKS, "--redis-addresses", semaphore.queue.address, "--redis-timeout", "30s"))
        self.assertTrue(locks.admit("writer", "same"))
        refusal = semaphore.hook.review("permit", "same", length="2")["status"]
        self.assertEqual(refusal["code"], 500)
        for phrase in ("a lock of exactly-one-pod-hook under this name", "--key-prefix", "Pod writer"):
            self.assertIn(phrase, refusal["message"])


class Connections(unittest.TestCase):
    def test_a_connection_stays_open_that_the_api_server_has_not_needed_yet(self):
        """An API server keeps it in its pool, and fails the admission that meets its closing."""
        hook = self.enterContext(Hook(LOCKS, "--lock-mode", "memory"))
        connection = self.enterContext(contextlib.closing(
            http.client.HTTPSConnection("127.0.0.1", hook.port, timeout=TIMEOUT, context=client_tls())))
        connection.connect()
        time.sleep(size(12, 91))
        connection.request("POST", "/mutate", json.dumps(hook.guarded("late", "key")), {"Content-Type": "application/json"})
        self.assertTrue(json.load(connection.getresponse())["response"]["allowed"])


class FrozenMajority(unittest.TestCase):
    """The first and the last of three servers are frozen. A claim that is left behind outlasts the test."""

    def setUp(self):
        locks = self.enterContext(HookOnRedis(LOCKS, "--claim-seconds", "3600"))
        self.hook, self.servers = locks.hook, locks.servers
        for server in self.servers[::2]:
            server.freeze()

    def resume(self):
        for server in self.servers:
            server.resume()

    def wait_for_attempt(self, key):
        # The fencing counter outlives the attempt.
        eventually(lambda: self.servers[1]("EXISTS", f"_fence/team-a/{key}"), "the webhook has asked for the lock")

    def test_the_refusal_names_the_frozen_servers_and_leaves_no_claim(self):
        start = time.monotonic()
        refusal = self.hook.review("first", "key", timeout="8s")["status"]
        if SOAK:
            self.assertLess(time.monotonic() - start, 8)
        self.assertEqual(refusal["code"], 500)
        self.assertEqual([server.address in refusal["message"] for server in self.servers], [True, False, True], refusal)
        self.assertTrue(self.hook.post(admission_review("needs-no-store")).json()["response"]["allowed"])
        self.resume()
        eventually(lambda: not any(server("EXISTS", "team-a/key") for server in self.servers), "the lock is free")
        eventually(lambda: self.hook.admit("second", "key"), "another Pod is admitted")

    def test_each_request_ends_at_its_own_deadline(self):
        # A webhook that ignored `timeout` would refuse the earlier request first.
        with concurrent.futures.ThreadPoolExecutor() as pool:
            earlier = pool.submit(self.hook.review, "long", "long", timeout="30s")
            self.wait_for_attempt("long")
            self.assertNotIn('"allowed":true', self.hook.post(self.hook.guarded("short", "short"), timeout="1s").text)
            self.resume()
            self.assertTrue(earlier.result()["allowed"], earlier.result())

    def test_a_caller_that_disconnects_leaves_no_claim(self):
        body = json.dumps(self.hook.guarded("gone", "key"))
        with http_client.RawConnection(self.hook.port, tls=client_tls()) as connection:
            connection.send(request_head(len(body)) + body)
            self.wait_for_attempt("key")
            # This waits for the webhook's close_notify, so it has seen the hang-up.
            connection.socket.unwrap()
        self.resume()
        eventually(lambda: self.hook.admit("next", "key"), "another Pod is admitted")


class Readiness(unittest.TestCase):
    def test_the_webhook_is_ready_while_a_majority_of_the_servers_responds(self):
        servers = [self.enterContext(Server(program="redis-server")) for _ in range(3)]
        addresses = [server.address for server in servers]
        for server in servers:
            server.kill()
        hook = self.enterContext(Hook(LOCKS, "--redis-addresses", ",".join(addresses), ready=False))
        hook.wait_until_unready(*addresses)
        self.assertEqual(hook.get("/healthz").status, 200)
        servers[0].start()
        servers[1].start()
        hook.wait_until_ready()
        servers[1].kill()
        hook.wait_until_unready(*addresses[1:])
        servers[2].start()
        hook.wait_until_ready()

    def test_after_sigterm_the_webhook_is_unready_but_loses_no_request(self):
        def admit_two():
            self.assertTrue(hook.admit("guarded", next(keys)))
            self.assertTrue(hook.post(admission_review("plain")).json()["response"]["allowed"])
            return True

        # Longer than the clients need. A second signal then stops the webhook.
        hook = self.enterContext(HookOnRedis(LOCKS, "--lameduck", "300s", servers=1)).hook
        keys = map(str, itertools.count())
        with Load([admit_two] * size(4, 16)) as load:
            load.wait_for_progress()
            hook.process.terminate()
            hook.wait_until_unready()
            load.wait_for_progress()
        hook.process.send_signal(signal.SIGINT)
        self.assertEqual(hook.process.wait(TIMEOUT), 0)
