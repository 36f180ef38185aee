"""The one cluster that all tests share, and their base classes.

At first the cluster has no hooks. The first `ChartCase` installs the chart, and the first `OverlayCase`
replaces that by the dev overlays.
"""

import atexit
import contextlib
import functools
import itertools
import signal
import unittest

from cluster import Cluster, Refused, poll
from control_plane import ADMISSION
from installation import install_chart, install_overlays, remove_chart
from local_cluster import HOOKS
from manifests import workload

NAMESPACES = ("hippocampus-one", "hippocampus-two")
_numbers = itertools.count(1000)


def once(function):
    """Caches the result. A failure ends the run, because every test class would otherwise try again."""
    @functools.cache
    def cached():
        try:
            return function()
        except (AssertionError, Refused) as error:
            raise SystemExit(str(error)) from error

    return cached


@once
def shared_cluster():
    # Clean up on SIGTERM, as on Ctrl-C. SIGINT is set too, because background processes ignore it.
    for number in (signal.SIGTERM, signal.SIGINT):
        signal.signal(number, signal.default_int_handler)
    cluster = Cluster()
    atexit.register(cluster.close)
    for name in (*NAMESPACES, *HOOKS):
        cluster.add_namespace(name)
    return cluster


@once
def chart():
    return install_chart(shared_cluster())


@once
def overlays():
    if chart.cache_info().currsize:
        remove_chart(shared_cluster(), chart())
    return install_overlays(shared_cluster())


def sidecar_of(running):
    """Returns the first sidecar container of a Pod that the kubelet runs."""
    return next(container for container in running.containers if container.is_sidecar)


def wait_for_log(running, text):
    running.wait_until(lambda: text in sidecar_of(running).output, f"the sidecar logs: {text}")


def finish(running):
    """Lets the application of a Pod that never restarts exit, and waits until the Pod has ended."""
    running.container("app").process.process.terminate()
    running.wait_until_ended()


class Case(unittest.TestCase):
    """Each test uses unique names and keys, so that all can share the cluster."""

    namespace_a, namespace_b = NAMESPACES

    @classmethod
    def setUpClass(cls):
        cls.cluster = shared_cluster()
        cls.api = cls.cluster.api

    def unique(self, name):
        return f"{name}-{next(_numbers)}"

    def new_namespace(self, labels=None):
        """Creates a namespace that can have Pods. It stays, because deleting one is slow."""
        return self.cluster.add_namespace(self.unique("namespace"), labels)

    def create(self, content, namespace=None, dry_run=False):
        """Creates an object for the duration of the test, and returns it as stored."""
        namespace, plural = namespace or self.namespace_a, f"{content['kind'].lower()}s"
        found = self.cluster.create(content, namespace, dry_run)
        if not dry_run:
            self.addCleanup(self.cluster.delete, plural, namespace, found["metadata"]["name"], force=plural == "pods")
        return found

    def create_global(self, collection, name, **fields):
        """Creates an object without a namespace for the duration of the test."""
        self.api.create(collection, {"metadata": {"name": name}, **fields})
        self.addCleanup(self.api.request, "DELETE", f"{collection}/{name}")

    def remove_global(self, path):
        """Deletes an object without a namespace, and returns a function that restores it."""
        found = self.api.request("GET", path)[1]
        self.api.request("DELETE", path)
        collection, _, name = path.rpartition("/")
        return functools.partial(self.api.create, collection, found | {"metadata": {
            "name": name, **{field: found["metadata"].get(field) for field in ("labels", "annotations")}}})

    @contextlib.contextmanager
    def without_opt_in_policy(self, hook):
        """Lets a `with` block create what an earlier version of the hook has admitted."""
        def wait(kind):
            content = workload("Deployment", "trial", {f"{hook}.kaidotio.github.io/key": "key"})
            poll(lambda: self.cluster.dry_run(content, self.namespace_b)[0]["kind"] == kind, "the API server has noticed")

        restore = self.remove_global(f"{ADMISSION}/validatingadmissionpolicybindings/{hook}-opt-in")
        try:
            wait("Deployment")
            yield
        finally:
            restore()
            wait("Status")

    def refusal(self, content, dry_run=False):
        """Asserts that the API server rejects an object, and returns "REASON: MESSAGE"."""
        with self.assertRaises(Refused) as caught:
            self.create(content, dry_run=dry_run)
        return str(caught.exception)

    def start_pod(self, found):
        """Has the kubelet run a stored Pod for the duration of the test, and returns the kubelet's `Pod`."""
        running = self.cluster.kubelet.run(found)
        self.addCleanup(running.fail_node)
        return running

    def run_pod(self, found):
        """Starts a stored Pod, and waits until it holds its locks and permits and its application runs."""
        running = self.start_pod(found)
        running.wait_until(lambda: running.is_ready and running.container("app").runs_application, "the application runs")
        return running

    def pods(self, selector, count=1, namespace=None):
        """Waits for `count` matching Pods, none of them terminating, and returns them oldest first."""
        def found():
            items = self.cluster.items("pods", namespace or self.namespace_a, labelSelector=selector)
            if len(items) != count or any("deletionTimestamp" in item["metadata"] for item in items):
                return None
            return sorted(items, key=lambda item: item["metadata"]["creationTimestamp"])

        return poll(found, f"{count} Pods with {selector}")

    def event(self, about, text):
        """Waits for an Event that contains `text` on the object with the name `about`, and returns its message."""
        def found():
            events = self.cluster.items("events", self.namespace_a, fieldSelector=f"involvedObject.name={about}")
            return next((item["message"] for item in events if text in item["message"]), None)

        return poll(found, f"an event of {about} says: {text}")


class ChartCase(Case):
    """Tests of the default installation: the chart, with Leases. `hooks` has each `Webhook` by name."""

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.hooks = chart()


class OverlayCase(Case):
    """Tests of the dev overlays, and of what differs with Redis and etcd. They run last."""

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.hooks = overlays()
