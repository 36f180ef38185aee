"""Permits in Redis: with wrong clocks, after an outage, and beside another implementation of the same key layout."""

import concurrent.futures
import datetime
import json
import pathlib
import re
import subprocess
import tempfile
import time
import unittest

import http_client
from commands import status
from hook_on_redis import HookOnRedis
from testbed import TIMEOUT, eventually
from webhook_process import PERMITS

HEARTBEATS = "heartbeat/team-a/key"


class Heartbeats(unittest.TestCase):
    def start(self, stale_seconds):
        # A shorter claim would be backdated, and look stale to a command with the default threshold.
        self.semaphore = self.enterContext(HookOnRedis(
            PERMITS, "--heartbeat-interval-seconds", 1, "--stale-threshold-seconds", stale_seconds,
            "--claim-seconds", stale_seconds, servers=1))
        return self.semaphore

    def last_heartbeat(self, sidecar):
        return float(self.semaphore.queue("ZSCORE", HEARTBEATS, sidecar.token))

    def wait_for_heartbeat(self, sidecar):
        last = self.last_heartbeat(sidecar)
        sidecar.wait_until(lambda: self.last_heartbeat(sidecar) != last, "it sends a heartbeat")

    def assert_permits_kept(self, grants):
        """`grants` has the first grant of each sidecar. An application is stopped if that changes."""
        self.assertEqual({sidecar: sidecar.grant for sidecar in grants}, grants)
        report = status(PERMITS, "key", *self.semaphore.store)
        self.assertEqual((report["inFlight"], report["reclaimed"], report["lost"]), (len(grants), 0, 0))

    def test_sidecars_whose_clocks_are_an_hour_off_keep_their_permits(self):
        library = f"{self.enterContext(tempfile.TemporaryDirectory())}/wrong_clock.so"
        subprocess.run(["clang", "-shared", "-fPIC", "-o", library, pathlib.Path(__file__).with_name("wrong_clock.c")],
                       check=True)
        semaphore, start, grants = self.start(stale_seconds=600), int(time.time()), {}
        for pod, offset in (("ahead", 3600), ("behind", -3600)):
            sidecar = semaphore.run_pod(pod, "key", length="2", variables={"LD_PRELOAD": library, "CLOCK_OFFSET": str(offset)})
            grants[sidecar] = sidecar.wait_for_grant()
            # Its log confirms that its clock is wrong.
            logged = datetime.datetime.fromisoformat(json.loads(sidecar.output.partition("\n")[0])["time"]).timestamp()
            self.assertTrue(start <= logged - offset <= time.time(), sidecar.output)
        # Heartbeats carry the store's time. By its own clock, one of the two would be stale, and the other
        # would outlive its node by an hour.
        for sidecar in grants:
            self.wait_for_heartbeat(sidecar)
            self.assertTrue(start <= self.last_heartbeat(sidecar) <= time.time() + 1)
        self.assertIn("2 of 2 permits are in use", semaphore.hook.review("third", "key", length="2")["status"]["message"])
        self.assert_permits_kept(grants)
        self.assertEqual([sidecar.terminate() for sidecar in grants], [0, 0])
        self.assertEqual(semaphore.permits("key"), (2, 0))

    def test_the_first_admission_after_an_outage_reclaims_no_permit(self):
        def decision():
            code = semaphore.hook.review("other", "key").get("status", {}).get("code", 200)
            return code != 500 and code

        # After an outage of a quarter of this time, holders have an eighth of it to come back.
        stale_seconds = 80
        semaphore = self.start(stale_seconds)
        sidecar = semaphore.run_pod("holder", "key")
        grant = sidecar.wait_for_grant()
        sidecar.freeze()
        # One write carries both commands, so the webhook cannot see the stale heartbeat before the outage.
        with http_client.RawConnection(semaphore.queue.port) as connection:
            connection.send(f"ZINCRBY {HEARTBEATS} -{stale_seconds} {sidecar.token}\r\nSHUTDOWN SAVE\r\n")
            semaphore.queue.process.wait(TIMEOUT)
        semaphore.hook.wait_until_unready()
        time.sleep(stale_seconds / 4 + 1)
        semaphore.queue.start()

        self.assertEqual(eventually(decision, "the webhook reaches Redis"), 403)
        self.assertLess(self.last_heartbeat(sidecar), time.time() - stale_seconds)
        self.assertEqual(semaphore.queue("ZRANGE", HEARTBEATS, 0, -1), [sidecar.token])
        sidecar.resume()
        self.wait_for_heartbeat(sidecar)
        self.assert_permits_kept({sidecar: grant})


class OtherImplementation(unittest.TestCase):
    """The test plays the other implementation, as in a rolling migration.

    That uses whole seconds, returns the same value that it popped, and stores a lock as a bare token.
    """

    @classmethod
    def setUpClass(cls):
        cls.semaphore = cls.enterClassContext(HookOnRedis(PERMITS))
        cls.hook, cls.servers, cls.queue = cls.semaphore.hook, cls.semaphore.servers, cls.semaphore.queue

    def lock(self, key, servers):
        """Returns on how many servers it got the lock."""
        return sum(bool(server("SET", f"team-a/{key}", "bare-token", "NX", "EX", 600)) for server in servers)

    def unlock(self, key):
        for server in self.servers:
            self.assertEqual(server("GETDEL", f"team-a/{key}"), "bare-token")

    def test_a_waiting_sidecar_gets_its_permit_once_it_has_released_the_permit_and_the_lock(self):
        self.queue("ZADD", "heartbeat/team-a/returned", int(time.time()), "value")
        message = self.hook.review("refused", "returned")["status"]["message"]
        self.assertIn("1 of 1 permit is in use", message)
        self.assertIn("an unknown holder", message)
        sidecar = self.semaphore.run_pod("waiting", "returned", policy="wait")
        sidecar.wait_for_log("waiting for a permit")

        for server in self.servers:
            eventually(lambda: self.lock("returned", [server]), "the sidecar is between two attempts")
        self.queue("ZREM", "heartbeat/team-a/returned", "value")
        self.queue("RPUSH", "queue/team-a/returned", "value")
        failures = sidecar.output.count("permit could not be requested")
        sidecar.wait_until(lambda: sidecar.output.count("permit could not be requested") > failures, "the lock stops it")
        self.assertEqual((self.semaphore.permits("returned"), sidecar.grant), ((1, 0), None))

        self.unlock("returned")
        sidecar.wait_for_grant()
        self.assertEqual(self.semaphore.permits("returned"), (0, 1))
        self.assertIsNone(self.queue("ZSCORE", "heartbeat/team-a/returned", "value"))

    def test_its_lock_is_named_at_the_deadline(self):
        self.assertEqual(self.lock("named", self.servers), 3)
        refusal = self.hook.review("early", "named", timeout="8s")["status"]
        self.assertEqual(refusal["code"], 500)
        self.assertIn("another implementation holds the lock around the semaphore", refusal["message"])
        self.assertNotIn("bare-token", refusal["message"])
        self.assertEqual(self.semaphore.permits("named"), (0, 0))

    def test_an_admission_waits_for_its_lock(self):
        self.assertEqual(self.lock("awaited", self.servers), 3)
        with concurrent.futures.ThreadPoolExecutor() as pool, self.servers[1].client.monitor() as monitor:
            admission = pool.submit(self.hook.admit, "patient", "awaited")
            attempts = 0
            while attempts < 2:
                self.assertFalse(admission.done())
                attempts += bool(re.match("EVALSHA .* _fence/team-a/awaited", monitor.next_command()["command"]))
            self.unlock("awaited")
            self.assertTrue(admission.result())
        self.assertEqual(self.semaphore.permits("awaited"), (0, 1))

    def test_our_lock_excludes_it_and_is_released(self):
        def is_locked(server):
            return server("EXISTS", "team-a/ours")

        # An admission proves that the webhook is connected to the queue. While that is frozen, it keeps the lock.
        # A Pod that could be refused would wait for the counts instead, before it takes the lock.
        self.assertTrue(self.hook.admit("first", "connected"))
        self.queue.freeze()
        self.addCleanup(self.queue.resume)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            admission = pool.submit(self.hook.admit, "slow", "ours", policy="wait")
            eventually(lambda: all(map(is_locked, self.servers[1:])), "the webhook has the lock")
            self.assertEqual(self.lock("ours", self.servers[1:]), 0)
            self.queue.resume()
            self.assertTrue(admission.result())
        self.assertEqual(self.semaphore.permits("ours"), (0, 1))
        eventually(lambda: not any(map(is_locked, self.servers)), "no server has the lock")
        self.assertEqual(self.lock("ours", self.servers), 3)
