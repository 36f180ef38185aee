"""Tests the fixed interface of at-least-semaphore-pod-hook: its flags, their defaults, and its layout in Redis."""

import os
import subprocess
import time
import unittest

import redis

from local_process import Process
from testbed import PROGRAMS, TIMEOUT, eventually, free_port
from webhook_process import Hook

PROGRAM = PROGRAMS / "at-least-semaphore-pod-hook"
QUEUE, IN_FLIGHT = "queue/team-a/licence", "heartbeat/team-a/licence"


class Semaphore(unittest.TestCase):
    def start(self, *command, **options):
        process = Process(*command, **options)
        self.addCleanup(process.stop)
        return process

    def start_redis(self):
        port = free_port()
        self.start("redis-server", "--port", port, "--save", "")
        client = redis.Redis(port=port, decode_responses=True)
        eventually(client.ping, "Redis responds", ignoring=(redis.ConnectionError,))
        return client, f"127.0.0.1:{port}"

    def test_defaults(self):
        text = " ".join(subprocess.check_output([PROGRAM, "webhook", "--help"], text=True).split())
        for flag, default in (("heartbeat-interval-seconds", 30), ("stale-threshold-seconds", 120), ("port", 9443)):
            self.assertRegex(text, rf"--{flag} <[^(]*\(default: {default}\)")

    def test_permits_with_redlock(self):
        addresses = ",".join(self.start_redis()[1] for _ in range(3))
        self.check_permits("--lock-mode", "redlock", "--redis-addresses", addresses)

    def test_permits_with_etcd(self):
        address = f"127.0.0.1:{free_port()}"
        self.start("etcd-3.5", "--unsafe-no-fsync", "--listen-client-urls", f"http://{address}",
                   "--advertise-client-urls", f"http://{address}",
                   "--listen-peer-urls", f"http://127.0.0.1:{free_port()}")
        self.check_permits("--lock-mode", "etcd", "--etcd-addresses", address, "--etcd-timeout", "30s")

    def test_etcd_needs_a_queue_in_redis(self):
        for command in (["webhook"], ["sidecar", "team-a/licence", "token"], ["status"]):
            done = subprocess.run([PROGRAM, *command, "--lock-mode", "etcd"], capture_output=True, text=True, timeout=TIMEOUT)
            self.assertEqual(done.returncode, 64)
            self.assertRegex(done.stderr, "--queue-redis-address.*--lock-mode etcd stores only locks")

    def check_permits(self, *lock):
        queue, address = self.start_redis()
        flags = [*lock, "--queue-redis-address", address, "--redis-timeout", "30s",
                 "--heartbeat-interval-seconds", "1", "--stale-threshold-seconds", "3600"]
        # Hook adds --host, --port and --certDir.
        hook = Hook("at-least-semaphore-pod", *flags, "--sidecar-image", "example.test/hook:1",
                    "--enable-sidecar-containers", "--claim-seconds", "3600")
        self.addCleanup(hook.stop)

        def admit(pod):
            """Returns the decision, and the numbers of free and in-flight tokens after it."""
            return hook.admit(pod, "licence", length="2"), queue.llen(QUEUE), queue.zcard(IN_FLIGHT)

        self.assertEqual([admit("a"), admit("b"), admit("c")], [(True, 1, 1), (True, 0, 2), (False, 0, 2)])
        live, stale = queue.zrange(IN_FLIGHT, 0, -1)

        sidecar = self.start(
            PROGRAM, "sidecar", "team-a/licence", live, *flags, "--length", "2",
            "--termination-grace-period-seconds", "30",
            "--shared-directory", hook.folder.name, "--probe-address", f"127.0.0.1:{free_port()}",
            environment=os.environ | {"POD_UID": "a", "POD_NAME": "a", "POD_NAMESPACE": "team-a"})
        later = time.time() + 1
        sidecar.wait_until(lambda: queue.zscore(IN_FLIGHT, live) > later, "a heartbeat raises the token's score")

        queue.zadd(IN_FLIGHT, {stale: int(time.time()) - 7200})
        self.assertEqual(admit("d"), (True, 0, 2))
        self.assertIsNone(queue.zscore(IN_FLIGHT, stale))

        self.assertEqual(sidecar.terminate(), 0)
        self.assertEqual((queue.llen(QUEUE), queue.zcard(IN_FLIGHT), queue.zscore(IN_FLIGHT, live)), (1, 1, None))
