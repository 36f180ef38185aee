"""The shared test fixture: a cluster with both hooks installed, set up once and removed at exit.

The hooks come from the dev overlays, until the first `ChartCase` replaces them by the chart.
"""

import atexit
import functools
import random
import signal
import tempfile
import time
import unittest

from api import poll
from cluster import Cluster, Refused
from installation import KINDS, Installation
from kubelet import RunningPod, store_access
from manifests import LOCK, SEMAPHORE, hook_annotations, pod
from testbed import ROOT, eventually, free_port


class ClusterFixture:
    def __init__(self):
        self.hooks = {name: Installation(name, free_port()) for name in (LOCK, SEMAPHORE)}
        self.cluster = Cluster()
        # Clean up on SIGTERM, as on Ctrl-C. SIGINT is set too, because background processes ignore
        # it.
        for number in (signal.SIGTERM, signal.SIGINT):
            signal.signal(number, signal.default_int_handler)
        atexit.register(self.stop)
        self.cluster.prepare()
        for hook in self.hooks.values():
            hook.start(self.cluster)
        for hook in self.hooks.values():
            self.wait_for(hook)

    def wait_for(self, hook):
        """Waits until the API server calls the webhook successfully. A dry run claims nothing."""
        content = pod("first", hook_annotations(hook.name, "first", length="1"))
        eventually(lambda: time.sleep(0.05) or hook.sidecar in str(
            self.cluster.create(content, self.cluster.namespaces[0], dry_run=True)),
            f"the API server calls {hook.name}", ignoring=Refused)

    @functools.cache  # noqa: B019 (the fixture lives as long as the process)
    def install_chart(self):
        for hook in self.hooks.values():
            hook.remove(*KINDS, "ClusterRoleBinding", "ClusterRole")
            hook.stop()
        poll(lambda: not any(self.cluster.kubectl("get", "namespace", name, "--ignore-not-found") for name in self.hooks),
             "the hooks' namespaces from earlier tests are gone")
        done = self.cluster.chart.run("helm", "install", "hooks", ROOT / "cluster/charts/hippocampus", "--set=replicas=1")
        assert done.returncode == 0, done.stdout
        for hook in self.hooks.values():
            self.wait_for(hook)

    def stop(self):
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
    """The base class of the tests. Each test uses unique names and keys, so that all can share one
    cluster.
    """

    @classmethod
    def setUpClass(cls):
        cls.fixture = shared()
        cls.cluster, cls.api = cls.fixture.cluster, cls.fixture.cluster.api
        cls.namespace_a, cls.namespace_b = cls.cluster.namespaces

    def unique(self, name):
        return f"{name}-{''.join(random.choices('bcdfghjklmnpqrstvwxz', k=5))}"

    def new_namespace(self, labels=None):
        """Creates a namespace that can have Pods. It stays, because deleting one is slow."""
        name = self.unique("namespace")
        status, found = self.api.request("POST", "/api/v1/namespaces", {"metadata": {"name": name, "labels": labels}})
        self.assertEqual(status, 201, found)
        eventually(lambda: self.api.read("serviceaccounts", name, "default"), "the default service account exists")
        return name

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

    def sidecar_overrides(self, found, hook):
        return ()

    def run_pod(self, found):
        """Runs a Pod's sidecars and waits until they hold their locks and permits."""
        running = RunningPod(self.cluster, found, functools.partial(self.sidecar_overrides, found))
        self.addCleanup(running.stop)
        return running

    def pods(self, selector, count=1, namespace=None):
        """Waits for `count` matching Pods, none of them terminating, and returns them oldest first.
        """
        def found():
            items = self.api.items("pods", namespace or self.namespace_a, labelSelector=selector)
            if len(items) != count or any("deletionTimestamp" in item["metadata"] for item in items):
                return None
            return sorted(items, key=lambda item: item["metadata"]["creationTimestamp"])

        return poll(found, f"{count} Pods with {selector}")

    def event(self, about, text):
        """Waits for an Event that contains `text` on an object with the prefix `about`; returns its
        message.
        """
        def found():
            return next((item["message"] for item in self.api.items("events", self.namespace_a)
                         if item["involvedObject"]["name"].startswith(about) and text in item["message"]), None)

        return poll(found, f"an event of {about} says: {text}")


class ChartCase(Case):
    """The base class of the tests with the unchanged chart, and so with Leases. They run last."""

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.fixture.install_chart()

    def sidecar_overrides(self, found, hook):
        """Nothing routes the ClusterIP or mounts the token here."""
        port, token = store_access(self.cluster, hook, found)
        file = self.enterContext(tempfile.NamedTemporaryFile("w"))
        print(token, end="", file=file, flush=True)
        return "--store-address", f"127.0.0.1:{port}", "--store-token-file", file.name
