"""Tests the fixed interface of at-least-semaphore-pod-hook: its flags, their defaults, and its layout in Redis."""

import os
import subprocess
import time
import unittest

from etcd_server import EtcdServer
from local_process import Process
from redis_topologies import Server
from testbed import PROGRAMS, TIMEOUT, free_port
from webhook_process import PERMITS, Hook

PROGRAM = PROGRAMS / "at-least-semaphore-pod-hook"
QUEUE, IN_FLIGHT = "queue/team-a/licence", "heartbeat/team-a/licence"


class Semaphore(unittest.TestCase):
    def start_redis(self):
        return self.enterContext(Server(program="redis-server"))

    def test_defaults(self):
        text = " ".join(subprocess.check_output([PROGRAM, "webhook", "--help"], text=True).split())
        for flag, default in (("heartbeat-interval-seconds", 30), ("stale-threshold-seconds", 120), ("port", 9443)):
            self.assertRegex(text, rf"--{flag} <[^(]*\(default: {default}\)")

    def test_permits_with_redlock(self):
        addresses = ",".join(self.start_redis().address for _ in range(3))
        self.check_permits("--lock-mode", "redlock", "--redis-addresses", addresses)

    def test_permits_with_etcd(self):
        address = self.enterContext(EtcdServer()).address
        self.check_permits("--lock-mode", "etcd", "--etcd-addresses", address, "--etcd-timeout", "30s")

    def test_etcd_needs_a_queue_in_redis(self):
        for command in (["webhook"], ["sidecar", "team-a/licence", "token"], ["status"]):
            done = subprocess.run([PROGRAM, *command, "--lock-mode", "etcd"], capture_output=True, text=True, timeout=TIMEOUT)
            self.assertEqual(done.returncode, 64)
            self.assertRegex(done.stderr, "--queue-redis-address.*--lock-mode etcd stores only locks")

    def check_permits(self, *lock):
        queue = self.start_redis()
        flags = [*lock, "--queue-redis-address", queue.address, "--redis-timeout", "30s",
                 "--heartbeat-interval-seconds", "1", "--stale-threshold-seconds", "3600"]
        # Hook adds --host, --port and --certDir.
        hook = self.enterContext(Hook(PERMITS, *flags, "--sidecar-image", "example.test/hook:1",
                                      "--enable-sidecar-containers", "--claim-seconds", "3600"))

        def admit(pod):
            """Returns the decision, and the numbers of free and in-flight tokens after it."""
            return hook.admit(pod, "licence", length="2"), queue("LLEN", QUEUE), queue("ZCARD", IN_FLIGHT)

        self.assertEqual([admit("a"), admit("b"), admit("c")], [(True, 1, 1), (True, 0, 2), (False, 0, 2)])
        live, stale = queue("ZRANGE", IN_FLIGHT, 0, -1)

        sidecar = self.enterContext(Process(
            PROGRAM, "sidecar", "team-a/licence", live, *flags, "--length", "2",
            "--termination-grace-period-seconds", "30",
            "--shared-directory", hook.directory, "--probe-address", f"127.0.0.1:{free_port()}",
            environment=os.environ | {"POD_UID": "a", "POD_NAME": "a", "POD_NAMESPACE": "team-a"}))
        later = time.time() + 1
        sidecar.wait_until(lambda: float(queue("ZSCORE", IN_FLIGHT, live)) > later, "a heartbeat raises the token's score")

        queue("ZADD", IN_FLIGHT, int(time.time()) - 7200, stale)
        self.assertEqual(admit("d"), (True, 0, 2))
        self.assertIsNone(queue("ZSCORE", IN_FLIGHT, stale))

        self.assertEqual(sidecar.terminate(), 0)
        self.assertEqual((queue("LLEN", QUEUE), queue("ZCARD", IN_FLIGHT), queue("ZSCORE", IN_FLIGHT, live)), (1, 1, None))
