"""A namespace cannot use up the Leases or the store requests that others need, and its permits end with its Pods."""

import contextlib
import socket
import threading
from concurrent.futures import ThreadPoolExecutor

from cluster import KEY, Refused, path, poll
from control_plane import ADMISSION
from fixture import ChartCase
from manifests import LOCK, SEMAPHORE, guards, pod
from store_client import StoreClient


class Tenants(ChartCase):
    def guarded(self, hook, key=None, **spec):
        return pod(self.unique("tenant"), guards([hook], key or self.unique("key")), **spec)

    def holder(self, hook, namespace):
        """Creates a Pod with a new key, binds its claim, and returns its client."""
        client = StoreClient(self.hooks[hook], self.create(self.guarded(hook), namespace))
        self.assertTrue(client.renew())
        return client

    def try_to_create(self, content, namespace):
        """Returns why a Pod is refused, or an empty string."""
        try:
            self.create(content, namespace)
            return ""
        except Refused as refusal:
            return str(refusal)

    def annotate(self, hook, lease, annotations):
        """Returns the status of the request."""
        return self.api.request("PATCH", path("leases", hook, lease["metadata"]["name"]),
                                {"metadata": {"annotations": annotations}})[0]

    @contextlib.contextmanager
    def stalled_writes(self, namespace):
        """Makes the updates of a namespace's locks wait for a webhook that never responds."""
        configurations = f"{ADMISSION}/validatingwebhookconfigurations"
        lease = self.cluster.leases(LOCK, namespace)[0]
        with socket.socket() as silent:
            silent.bind(("127.0.0.1", 0))
            self.api.create(configurations, {"metadata": {"name": "silent"}, "webhooks": [{
                "name": "silent.example.test", "admissionReviewVersions": ["v1"], "sideEffects": "None", "timeoutSeconds": 30,
                "rules": [{"apiGroups": ["coordination.k8s.io"], "apiVersions": ["v1"], "operations": ["UPDATE"],
                           "resources": ["leases"]}],
                "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": LOCK}},
                "matchConditions": [{"name": "tenant",
                                     "expression": f"object.metadata.annotations['{KEY}'].startsWith('{namespace}/')"}],
                "clientConfig": {"url": f"https://127.0.0.1:{silent.getsockname()[1]}"}}]})
            try:
                # Calls fail at once until the socket listens.
                poll(lambda: self.annotate(LOCK, lease, {"canary": ""}) == 500, "the API server calls the webhook")
                silent.listen()
                yield
            finally:
                self.api.request("DELETE", f"{configurations}/silent")

    def test_a_namespace_at_its_limit_gets_no_further_lease_and_others_do(self):
        """33 padded Leases exceed 8 MiB and 32 do not. They stand for 4,096 ordinary ones."""
        full = self.new_namespace()
        holder = self.holder(LOCK, full)
        for _ in range(32):
            self.create(self.guarded(LOCK), full)
        leases = self.cluster.leases(LOCK, full)
        for lease in leases:
            self.addCleanup(self.annotate, LOCK, lease, {"padding": None})
            self.assertEqual(self.annotate(LOCK, lease, {"padding": "x" * 255_000}), 200)

        # The webhook learns of the padding through a watch.
        self.assertIn("the namespace has reached its limit of 4096 Leases or 8192 KiB",
                      poll(lambda: self.try_to_create(self.guarded(LOCK), full), "a new key is refused"))
        self.assertTrue(holder.renew())
        self.holder(LOCK, self.namespace_b)

        self.annotate(LOCK, leases[0], {"padding": None})
        poll(lambda: not self.try_to_create(self.guarded(LOCK), full), "the namespace has room again")

    def test_a_namespace_that_fills_its_share_of_store_requests_is_throttled_and_others_are_served(self):
        noisy = self.new_namespace()
        neighbour, *flooders = [self.holder(LOCK, noisy) for _ in range(4)]
        # The chart's timeout ends an admission's wait for a slot.
        self.hooks[LOCK].configure("timeoutSeconds", 5)
        self.addCleanup(self.hooks[LOCK].configure, "timeoutSeconds", 30)
        has_ended = threading.Event()
        throttled = f"{noisy} has too many store requests in progress"

        def flood(client):
            while not has_ended.wait(0.05):
                client.renew()

        # A namespace has 32 slots, and a Pod has 16 connections.
        with ThreadPoolExecutor(36) as pool, self.stalled_writes(noisy):
            try:
                pool.map(flood, flooders * 12)
                poll(lambda: throttled in neighbour.call("locks/inspect", timeout=1000).get("message", ""),
                     "the namespace's sidecars are throttled")
                self.holder(LOCK, self.namespace_b)
                poll(lambda: throttled in self.cluster.dry_run(self.guarded(LOCK), noisy)[0].get("message", ""),
                     "the namespace's admissions are throttled")
            finally:
                has_ended.set()
        poll(neighbour.renew, "the namespace is served again")

    def test_the_permit_of_a_pod_that_was_never_created_goes_to_the_next_pod(self):
        namespace = self.new_namespace()
        self.assertIn("Unsupported value", self.try_to_create(self.guarded(SEMAPHORE, "key", restartPolicy="Soon"), namespace))
        self.assertIn("holderIdentity", self.cluster.leases(SEMAPHORE, namespace)[0]["spec"])
        self.assert_the_only_permit_goes_to_a_new_pod(namespace)

    def test_the_permit_of_a_deleted_unscheduled_pod_is_removed(self):
        namespace = self.new_namespace()
        found = self.create(self.guarded(SEMAPHORE, nodeName="", schedulerName="none"), namespace)
        self.assertIn("finalizers", self.cluster.leases(SEMAPHORE, namespace)[0]["metadata"])
        self.cluster.delete("pods", namespace, found["metadata"]["name"])
        poll(lambda: "finalizers" not in self.cluster.leases(SEMAPHORE, namespace)[0]["metadata"], "the Lease is not held")

    def test_the_permit_of_a_force_deleted_pod_expires_after_two_minutes_at_most(self):
        namespace = self.new_namespace()
        found = self.create(self.guarded(SEMAPHORE, "key"), namespace)
        client = StoreClient(self.hooks[SEMAPHORE], found)
        self.assertTrue(client.renew())
        permit = {}
        for requested, granted in ((86_400, 120), (1, 1)):
            self.assertTrue(client.call("permits/release", **permit)["done"])
            permit = {"token": client.call("permits/pop", length=1, ttl=requested * 1000)["token"]}
            self.assertEqual(self.cluster.leases(SEMAPHORE, namespace)[0]["spec"]["leaseDurationSeconds"], granted)
        self.cluster.delete("pods", namespace, found["metadata"]["name"], force=True)
        poll(lambda: self.cluster.dry_run(self.guarded(SEMAPHORE, "key"), namespace)[0]["kind"] == "Pod", "the permit expires")
        self.assert_the_only_permit_goes_to_a_new_pod(namespace)

    def assert_the_only_permit_goes_to_a_new_pod(self, namespace):
        name = self.create(self.guarded(SEMAPHORE, "key"), namespace)["metadata"]["name"]
        self.assertEqual([lease["spec"]["holderIdentity"] for lease in self.cluster.leases(SEMAPHORE, namespace)],
                         [f"{namespace}/{name}"])
