"""Assertions about what a webhook logs and reports about its store."""

import json
import subprocess
import unittest

from local_process import Process
from testbed import eventually, free_port
from webhook_process import Hook

LOCKS, PERMITS = "exactly-one-pod", "at-least-semaphore-pod"
UNSAFE, UNUSABLE = "store is not set up safely", "store cannot be used"
UNCHECKED = "store could not be checked"
DURABLE = ("--appendonly", "yes", "--appendfsync", "always")


def start_etcd(*options):
    """Returns the process of a one-member cluster that serves requests at its `address`."""
    address, peer = f"127.0.0.1:{free_port()}", f"http://127.0.0.1:{free_port()}"
    server = Process(
        "etcd", "--listen-client-urls", f"http://{address}", "--advertise-client-urls", f"http://{address}",
        "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
        "--initial-cluster", f"default={peer}", *options)
    server.address = address
    read = ["etcdctl", "--endpoints", address, "get", "x"]
    server.wait_until(lambda: subprocess.run(read, capture_output=True).returncode == 0, "etcd starts")
    return server


def events(hook):
    return [json.loads(line) for line in hook.log.read_text().split("\n")[:-1]]


def findings(hook, message):
    return [event["finding"] for event in events(hook) if event["message"] == message]


def is_checked(hook):
    return any(event["message"] == "store checked" for event in events(hook))


class Case(unittest.TestCase):
    def start(self, name, *options, **variables):
        hook = Hook(name, *options, ready=False, **variables)
        self.addCleanup(hook.stop)
        return hook

    def admit(self, hook, key="key"):
        return hook.admit("pod", key, **({"length": "1"} if hook.name == PERMITS else {}))

    def expect(self, hook, message, address, *phrases):
        """Waits for a finding that names the server and contains all phrases."""
        def find():
            return [finding for finding in findings(hook, message)
                    if all(phrase in finding for phrase in (address, *phrases))]

        try:
            eventually(find, f"{message}: {phrases}")
        except AssertionError as error:
            self.fail(f"{error}\n{hook.log.read_text()}")

    def expect_unusable(self, hooks, address, *phrases):
        for hook in hooks:
            self.expect(hook, UNUSABLE, address, *phrases)
            eventually(lambda: all(part in hook.get("/readyz")[2] for part in (address, *phrases)),
                       f"/readyz says {phrases}")
            self.assertEqual(hook.get("/readyz")[0], 503)
            self.assertEqual(hook.get("/healthz")[0], 200)

    def expect_working(self, hooks):
        for hook in hooks:
            hook.wait_until_ready()
            self.assertTrue(self.admit(hook, key=hook.name))

    def expect_no_findings(self, hooks):
        for hook in hooks:
            eventually(lambda: is_checked(hook), "the store is checked")
            self.assertEqual(findings(hook, UNSAFE) + findings(hook, UNUSABLE), [])
            hook.wait_until_ready()
