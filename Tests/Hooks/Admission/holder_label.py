"""The label that marks the holders among Pods with `standby: ready`, and the policy that limits
the service account to it.
"""

import json

from api import poll
from cluster import Refused
from fixture import Case
from kubelet import Sidecar
from manifests import LOCK, SEMAPHORE, hook_annotations, pod


class HolderLabel(Case):
    def standby(self, hook, key, **more):
        """Creates a Pod and starts its sidecar. Returns the Pod's name and the sidecar."""
        found = self.create(pod(self.unique("standby"), hook_annotations(hook, key, standby="ready", **more)))
        sidecar = Sidecar(found, found["spec"]["initContainers"][0])
        self.addCleanup(sidecar.stop)
        return found["metadata"]["name"], sidecar

    def wait_for_holders(self, hook, *names):
        def labeled():
            found = self.api.items("pods", self.namespace_a, labelSelector=f"{hook}.kaidotio.github.io/holder=true")
            self.assertLessEqual(len(found), len(names), "more Pods have the label than can be holders")
            return {item["metadata"]["name"] for item in found}

        poll(lambda: labeled() == set(names), f"only {names} have the holder label")

    def test_the_label_follows_the_lock(self):
        key = self.unique("key")
        (first, sidecar), (second, _) = self.standby(LOCK, key), self.standby(LOCK, key)
        self.wait_for_holders(LOCK, first)
        self.assertEqual(sidecar.terminate(), 0)
        self.wait_for_holders(LOCK, second)
        self.event(second, "Acquired the lock")

    def test_the_label_follows_the_permits(self):
        key = self.unique("key")
        (first, sidecar), (second, _), (third, _) = (self.standby(SEMAPHORE, key, length="2") for _ in range(3))
        self.wait_for_holders(SEMAPHORE, first, second)
        self.assertEqual(sidecar.terminate(), 0)
        self.wait_for_holders(SEMAPHORE, second, third)

    def test_a_new_leader_corrects_the_label(self):
        key, hook = self.unique("key"), self.fixture.hooks[LOCK]
        (first, sidecar), (second, _) = self.standby(LOCK, key), self.standby(LOCK, key)
        self.wait_for_holders(LOCK, first)
        self.assertEqual(hook.hook.terminate(), 0)
        try:
            self.assertEqual(sidecar.terminate(), 0)
        finally:
            hook.serve()
            self.fixture.wait_for(hook)
        self.wait_for_holders(LOCK, second)

    def test_the_service_account_can_change_nothing_else(self):
        plain = self.create(pod(self.unique("plain"), {}))["metadata"]["name"]
        for hook in self.fixture.hooks.values():
            guarded = self.create(pod(self.unique("guarded"), hook_annotations(hook.name, self.unique("key"), length="1")))
            name, holder = guarded["metadata"]["name"], {"labels": {f"{hook.webhook}/holder": "true"}}

            def patch(target, change):
                return self.cluster.kubectl("--kubeconfig", hook.kubeconfig, "patch", "pod", target, "--dry-run=server",
                                            "--patch", json.dumps(change), namespace=self.namespace_a)

            self.assertIn("patched", patch(name, {"metadata": holder}))
            with self.assertRaisesRegex(Refused, "may change only Pods that have its sidecar"):
                patch(plain, {"metadata": holder})
            for change in ({"spec": {"containers": [{"name": "app", "image": "example.test/other:1"}]}},
                           {"spec": {"activeDeadlineSeconds": 1}},
                           {"metadata": {"labels": {**holder["labels"], "team": "a"}}},
                           {"metadata": {"labels": {f"{hook.webhook}/lock-id": "other"}}},
                           {"metadata": {"labels": {f"{hook.webhook}/lock-id": None}}},
                           {"metadata": {"annotations": {f"{hook.webhook}/expiration": "77"}}},
                           {"metadata": {"annotations": None}},
                           {"metadata": {"finalizers": ["example.test/keep"]}},
                           {"metadata": {"ownerReferences": [
                               {"apiVersion": "v1", "kind": "ConfigMap", "name": "a", "uid": "a"}]}}):
                with self.subTest(hook=hook.name, change=change), \
                        self.assertRaisesRegex(Refused, "may change only the label"):
                    patch(name, change)
