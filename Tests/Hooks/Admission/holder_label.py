"""The label that marks the holders among Pods with `standby: ready`, and the policy that limits
the service account to it.
"""

from cluster import path, poll
from fixture import ChartCase, OverlayCase, wait_for_log
from manifests import LOCK, guards, job, pod, workload


class HolderLabel(OverlayCase):
    """With Redis, a lock can change hands while no webhook runs."""

    def wait_for_holders(self, hook, *names):
        def labeled():
            found = self.cluster.items("pods", self.namespace_a, labelSelector=f"{hook}.kaidotio.github.io/holder=true")
            self.assertLessEqual(len(found), len(names), "more Pods have the label than can be holders")
            return {item["metadata"]["name"] for item in found}

        poll(lambda: labeled() == set(names), f"only {names} have the holder label")

    def test_a_new_leader_corrects_the_label(self):
        annotations, hook = guards([LOCK], self.unique("key"), standby="ready"), self.hooks[LOCK]
        first, second = (self.start_pod(self.create(pod(self.unique("standby"), annotations))) for _ in range(2))
        self.wait_for_holders(LOCK, first.name)
        hook.stop()
        try:
            first.delete()
            wait_for_log(second, "lock acquired")
        finally:
            hook.restart()
        self.wait_for_holders(LOCK, second.name)


class LabelPolicy(ChartCase):
    def test_the_service_account_can_change_nothing_else(self):
        plain = self.create(pod(self.unique("plain"), {}))["metadata"]["name"]
        for hook in self.hooks.values():
            name = self.create(pod(self.unique("guarded"), guards([hook.name], self.unique("key"))))["metadata"]["name"]
            holder, token = {"labels": {f"{hook.domain}/holder": "true"}}, self.cluster.token(hook.name, hook.name)

            def patch(target, change):
                return self.api.send("PATCH", f"{path('pods', self.namespace_a, target)}?dryRun=All", change, token)

            self.assertEqual(patch(name, {"metadata": holder}).status, 200)
            self.assertIn("may change only Pods that have its sidecar", patch(plain, {"metadata": holder}).text)
            containers = self.cluster.read("pods", self.namespace_a, name)["spec"]["containers"]
            for change in ({"spec": {"containers": [containers[0] | {"image": "example.test/other:1"}]}},
                           {"spec": {"activeDeadlineSeconds": 1}},
                           {"metadata": {"labels": {**holder["labels"], "team": "a"}}},
                           {"metadata": {"labels": {f"{hook.domain}/lock-id": "other"}}},
                           {"metadata": {"labels": {f"{hook.domain}/lock-id": None}}},
                           {"metadata": {"annotations": {f"{hook.domain}/expiration": "77"}}},
                           {"metadata": {"annotations": None}},
                           {"metadata": {"finalizers": ["example.test/keep"]}},
                           {"metadata": {"ownerReferences": [
                               {"apiVersion": "v1", "kind": "ConfigMap", "name": "a", "uid": "a"}]}}):
                with self.subTest(hook=hook.name, change=change):
                    self.assertIn("may change only the label", patch(name, change).text)

    def test_only_a_terminating_pod_of_a_replica_set_can_lose_its_owner(self):
        for hook in self.hooks.values():
            for kind, is_deleted, status in (("ReplicaSet", True, 200), ("ReplicaSet", False, 403), ("Job", True, 403)):
                content = pod(self.unique("owned"), guards([hook.name], self.unique("key")))
                # The garbage collector would delete a Pod whose missing owner is of a kind that it knows.
                content["metadata"]["ownerReferences"] = [
                    {"apiVersion": "example.test/v1", "kind": kind, "name": "app", "uid": "1", "controller": True}]
                name = self.create(content)["metadata"]["name"]
                if is_deleted:
                    self.cluster.delete("pods", self.namespace_a, name)
                response = self.api.send("PATCH", path("pods", self.namespace_a, name), {"metadata": {"ownerReferences": None}},
                                         self.cluster.token(hook.name, hook.name))
                self.assertEqual(response.status, status, f"{kind}, deleted: {is_deleted}: {response.text}")

    def test_it_can_change_only_one_annotation_of_guarded_controllers(self):
        wake = {"annotations": {"hippocampus.kaidotio.github.io/woken-at": "now"}}
        for hook in self.hooks.values():
            def patch(annotations, change):
                content = job(self.unique("job"), annotations)
                content["spec"]["suspend"] = True
                target = path("jobs", self.namespace_a, self.create(content)["metadata"]["name"])
                return self.api.send("PATCH", target, change, self.cluster.token(hook.name, hook.name))

            guarded = guards([hook.name], self.unique("key"))
            self.assertEqual(patch(guarded, {"metadata": wake}).status, 200)
            self.assertIn("only the controllers of guarded Pods", patch({}, {"metadata": wake}).text)
            for change in ({"spec": {"suspend": False}}, {"metadata": {"annotations": {"a": "b"}}},
                           {"metadata": {"labels": {"a": "b"}}}, {"metadata": {"finalizers": ["example.test/keep"]}}):
                self.assertIn("may change only the annotation", patch(guarded, change).text, change)

    def test_it_can_set_only_one_label_of_a_replica_set(self):
        for hook in self.hooks.values():
            content = workload("ReplicaSet", self.unique("web"), guards([hook.name], self.unique("key")), replicas=0)
            target = path("replicasets", self.namespace_a, self.create(content)["metadata"]["name"])
            for name, status in (("hippocampus.kaidotio.github.io/available-revision", 200), ("other", 403)):
                response = self.api.send("PATCH", target, {"metadata": {"labels": {name: "1"}}},
                                         self.cluster.token(hook.name, hook.name))
                self.assertEqual(response.status, status, response.text)

    def test_it_cannot_scale_a_replica_set(self):
        for hook in self.hooks.values():
            content = workload("ReplicaSet", self.unique("web"), guards([hook.name], self.unique("key")), replicas=2)
            content["metadata"]["ownerReferences"] = [
                {"apiVersion": "example.test/v1", "kind": "Deployment", "name": "web", "uid": "1"}]
            target = path("replicasets", self.namespace_a, self.create(content)["metadata"]["name"])
            for suffix in ("", "/scale"):
                for count in (0, 1, 3):
                    response = self.api.send("PATCH", target + suffix, {"spec": {"replicas": count}},
                                             self.cluster.token(hook.name, hook.name))
                    self.assertEqual(response.status, 403)
