"""What all tests of a process share: a cluster with both hooks installed, set up once and removed at the end."""

import atexit
import functools
import os
import random
import signal
import time
import unittest

from api import poll
from cluster import Cluster, Refused
from installation import Installation
from kubelet import RunningPod
from manifests import LOCK, SEMAPHORE, hook_annotations, pod
from testbed import eventually, free_port

# Set by run.py only: a KUBECONFIG that happens to be there is nobody's wish to test in that cluster.
KUBECONFIG = os.environ.get("END_TO_END_KUBECONFIG")


class ClusterFixture:
    def __init__(self):
        self.hooks = {name: Installation(name, free_port()) for name in (LOCK, SEMAPHORE)}
        self.cluster = Cluster(KUBECONFIG)
        # Who is told to end, as by the deadline of a test, cleans up like after Ctrl-C. A shell that starts this in
        # the background has SIGINT ignored.
        for number in (signal.SIGTERM, signal.SIGINT):
            signal.signal(number, signal.default_int_handler)
        atexit.register(self.stop)
        print(f"In {self.cluster.description}", flush=True)
        self.cluster.refuse_installed(list(self.hooks))
        self.cluster.prepare()
        host = self.cluster.webhook_host()
        for hook in self.hooks.values():
            hook.start(self.cluster, host)
        for hook in self.hooks.values():
            try:
                self.wait_for(hook)
            except AssertionError as error:
                raise SystemExit(f"{error}\nDoes the API server reach this machine as {host}? If not, set WEBHOOK_HOST"
                                 " to an address at which it does.") from error

    def wait_for(self, hook):
        """Waits until the API server calls the webhook successfully. A dry run claims nothing."""
        content = pod("first", hook_annotations(hook.name, "first", length="1"))
        eventually(lambda: time.sleep(0.05) or hook.sidecar in str(
            self.cluster.create(content, self.cluster.namespaces[0], dry_run=True)),
            f"the API server calls {hook.name}", ignoring=Refused)

    def stop(self):
        atexit.unregister(self.stop)
        try:
            if not self.cluster.control_plane:
                self.cluster.clean()
        finally:
            for each in [*self.hooks.values(), self.cluster]:
                each.stop()


@functools.cache
def shared():
    try:
        return ClusterFixture()
    except AssertionError as error:
        # Ends the run; otherwise every test class would start another cluster.
        raise SystemExit(str(error)) from error


class Case(unittest.TestCase):
    """Tests have names and keys of their own, so that they can share the rest."""

    # Whether somebody has to make Pods from Deployments and the like.
    needs_controllers = False

    @classmethod
    def setUpClass(cls):
        cls.fixture = shared()
        cls.cluster, cls.api = cls.fixture.cluster, cls.fixture.cluster.api
        cls.namespace_a, cls.namespace_b = cls.cluster.namespaces
        if cls.needs_controllers and not cls.cluster.has_controllers:
            raise unittest.SkipTest("this cluster has no controllers that make Pods")

    def unique(self, name):
        return f"{name}-{''.join(random.choices('bcdfghjklmnpqrstvwxz', k=5))}"

    def create(self, content, namespace=None, dry_run=False):
        """Creates an object for the duration of the test, and returns it as stored."""
        namespace, plural = namespace or self.namespace_a, f"{content['kind'].lower()}s"
        found = self.cluster.create(content, namespace, dry_run)
        if not dry_run:
            self.addCleanup(self.api.delete, plural, namespace, found["metadata"]["name"], force=plural == "pods")
        return found

    def refusal(self, content, dry_run=False):
        """Asserts that the API server rejects an object, and returns "REASON: MESSAGE"."""
        with self.assertRaises(Refused) as caught:
            self.create(content, dry_run=dry_run)
        return str(caught.exception)

    def run_pod(self, found):
        """Plays the kubelet of a Pod, until its gates are open."""
        running = RunningPod(self.cluster, found)
        self.addCleanup(running.stop)
        return running

    def pods(self, selector, count=1, namespace=None):
        """Waits for as many Pods with these labels, none of them on its way out; oldest first."""
        def found():
            items = self.api.items("pods", namespace or self.namespace_a, labelSelector=selector)
            if len(items) != count or any("deletionTimestamp" in item["metadata"] for item in items):
                return None
            return sorted(items, key=lambda item: item["metadata"]["creationTimestamp"])

        return poll(found, f"{count} Pods with {selector}")

    def event(self, about, text):
        """Waits for an event of an object whose name begins so, with the text in it, and returns what it says."""
        def found():
            return next((item["message"] for item in self.api.items("events", self.namespace_a)
                         if item["involvedObject"]["name"].startswith(about) and text in item["message"]), None)

        return poll(found, f"an event of {about} says: {text}")
