"""What all tests of a process share: a cluster with both hooks installed, set up once and removed at the end."""

import atexit
import functools
import json
import os
import random
import signal
import unittest

from cluster import Cluster, Refused
from installation import Installation
from kubelet import RunningPod
from manifests import LOCK, SEMAPHORE, guards, pod
from servers import free_port, until

# Set by run.py only: a KUBECONFIG that happens to be there is nobody's wish to test in that cluster.
KUBECONFIG = os.environ.get("END_TO_END_KUBECONFIG")


class Stage:
    def __init__(self):
        self.hooks = {name: Installation(name, free_port()) for name in (LOCK, SEMAPHORE)}
        self.cluster = Cluster(KUBECONFIG) if KUBECONFIG else Cluster.scripted(
            {hook.service: hook.port for hook in self.hooks.values()})
        # Who is told to end, as by the deadline of a test, cleans up like after Ctrl-C. A shell that starts this in
        # the background has SIGINT ignored.
        for number in (signal.SIGTERM, signal.SIGINT):
            signal.signal(number, signal.default_int_handler)
        atexit.register(self.stop)
        self.refusal = "it admits Pods without asking"
        print(f"In {self.cluster.description}", flush=True)
        self.cluster.refuse_installed(list(self.hooks))
        self.cluster.prepare()
        host = self.cluster.webhook_host()
        for hook in self.hooks.values():
            hook.start(self.cluster, host)
            try:
                until(lambda: self.asks(hook), f"the API server asks {hook.name}")
            except AssertionError as fault:
                raise SystemExit(f"{fault}: {self.refusal}\nDoes it reach this machine as {host}? Else set WEBHOOK_HOST"
                                 " to an address at which it does.") from fault

    def asks(self, hook):
        """Whether the API server does, which takes a moment after a change. A dry run takes nothing."""
        content = pod("first", guards(hook.name, "first", length="1"))
        try:
            return hook.sidecar in self.cluster.kubectl(
                "create", "--dry-run=server", "--output=json", "-f", "-", content=content,
                namespace=self.cluster.namespaces[0])
        except Refused as refusal:
            self.refusal = str(refusal)
            return False

    def stop(self):
        atexit.unregister(self.stop)
        try:
            if not self.cluster.is_scripted:
                self.cluster.clean()
        finally:
            for each in [*self.hooks.values(), self.cluster]:
                each.stop()


@functools.cache
def shared():
    return Stage()


class Case(unittest.TestCase):
    """Tests have names and keys of their own, so that they can share the rest."""

    # Whether somebody has to make Pods from Deployments and the like.
    needs_controllers = False

    @classmethod
    def setUpClass(cls):
        cls.stage = shared()
        cls.cluster, cls.api = cls.stage.cluster, cls.stage.cluster.api
        cls.home, cls.elsewhere = cls.cluster.namespaces
        if cls.needs_controllers and not cls.cluster.has_controllers:
            raise unittest.SkipTest("this cluster has no controllers that make Pods")

    def unique(self, name):
        return f"{name}-{''.join(random.choices('bcdfghjklmnpqrstvwxz', k=5))}"

    def create(self, content, *words, namespace=None):
        """Creates it as `kubectl create` does, and returns it as it is stored. It goes with the test."""
        namespace, kind = namespace or self.home, content["kind"].lower()
        found = self.cluster.kubectl("create", "--output=json", "-f", "-", *words, content=content, namespace=namespace)
        found = json.loads(found)
        self.addCleanup(self.cluster.kubectl, "delete", kind, found["metadata"]["name"], "--ignore-not-found",
                        "--wait=false", *(("--force", "--grace-period=0") if kind == "pod" else ()),
                        namespace=namespace)
        return found

    def refusal(self, content, *words, namespace=None):
        """The words with which kubectl says no."""
        with self.assertRaises(Refused) as caught:
            self.create(content, *words, namespace=namespace)
        return str(caught.exception)

    def run_pod(self, found):
        """Plays the kubelet of a Pod, until its gates are open."""
        running = RunningPod(self.cluster, found)
        self.addCleanup(running.stop)
        return running

    def pods(self, selector, count=1, namespace=None):
        """Waits for as many Pods with these labels, none of them on its way out; oldest first."""
        def found():
            items = self.api.items("pods", namespace or self.home, labelSelector=selector)
            if len(items) != count or any("deletionTimestamp" in item["metadata"] for item in items):
                return None
            return sorted(items, key=lambda item: item["metadata"]["creationTimestamp"])

        return until(found, f"{count} Pods with {selector}")

    def event(self, about, text):
        """Waits for an event of an object whose name begins so, with the text in it, and returns what it says."""
        def found():
            return next((item["message"] for item in self.api.items("events", self.home)
                         if item["involvedObject"]["name"].startswith(about) and text in item["message"]), None)

        return until(found, f"an event of {about} says: {text}")
