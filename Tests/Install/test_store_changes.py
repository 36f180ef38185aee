"""No tool changes the store by accident, and a refused change stops no holder."""

import json
import unittest

import yaml

from local_cluster import HOOKS, LOCK, SEMAPHORE, LocalCluster
from safe_defaults import check_policies
from test_gitops import PODS, SERVER_SIDE, guarded, identity
from testbed import ROOT, eventually

CHART = "cluster/charts/hippocampus"
REDIS = "--set=store.type=redis,store.addresses={a:1,b:2}"
ALLOW = "--set=store.allowChange=true"
LABEL = "hippocampus.kaidotio.github.io/allow-store-change"
BY_POLICY, BY_HELM, USED = "this changes the store", "would change from", "is used up"


def prefix(text):
    return f"--set=exactlyOne.env.KEY_PREFIX={text}"


class StoreChanges(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(LocalCluster(["deployment", "replicaset", "job", "namespace", "garbagecollector"]))
        cls.cluster.kubelet.variables["LAMEDUCK"] = "0s"
        cls.api = cls.cluster.api

    def setUp(self):
        self.addCleanup(lambda: self.succeed(self.cluster.run("make", "uninstall", "FORCE=1")))

    def succeed(self, done):
        self.assertEqual(done.returncode, 0, done.stdout)
        return done.stdout

    def refuse(self, done, *texts):
        self.assertNotEqual(done.returncode, 0, done.stdout)
        for text in texts:
            self.assertIn(text, done.stdout)

    def render(self, *options):
        text = self.succeed(self.cluster.run("helm", "template", "hooks", CHART, "--set=replicas=1", *options))
        return sorted(filter(None, yaml.load_all(text, yaml.CSafeLoader)), key=lambda item: item["kind"] != "Namespace")

    def kubectl(self, objects, *arguments):
        return self.cluster.run("kubectl", *arguments, "--filename=-",
                                stdin=json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))

    def change(self, patch):
        """Tries a JSON patch of the lock webhook's container, and returns the response's text."""
        return self.api.send("PATCH", f"/apis/apps/v1/namespaces/{LOCK}/deployments/{LOCK}?dryRun=All", [
            {"op": "add", "path": f"/spec/template/spec/containers/0/{path}", "value": value} for path, value in patch]).text

    def wait_for_policy(self):
        eventually(lambda: BY_POLICY in self.change([("args/-", "--key-prefix=other")]), "the policy is enforced")

    def test_helm_permits_one_change_and_no_rollback_past_it(self):
        for program in ("helm-3", "helm"):
            def helm(*words):
                return self.cluster.run(ROOT / ".build/tools" / program, *words)

            def upgrade(*options):
                return helm("upgrade", "--install", "hooks", CHART, "--set=replicas=1,semaphore.enabled=false", *options)

            with self.subTest(program):
                self.succeed(upgrade())
                self.wait_for_policy()
                self.refuse(upgrade(prefix("b")), BY_HELM)
                self.succeed(upgrade(prefix("b"), ALLOW))
                self.refuse(upgrade(prefix("c"), ALLOW), BY_HELM, USED)
                self.refuse(helm("rollback", "hooks", "1"), BY_POLICY)
                self.succeed(upgrade(prefix("b"), ALLOW))
                self.refuse(upgrade(prefix("c"), "--reuse-values"), BY_HELM, USED)
                self.succeed(upgrade(prefix("b")))
                # A permission that comes without a change is not saved for a later one.
                self.succeed(upgrade(prefix("b"), ALLOW))
                self.assertIn(BY_POLICY, self.change([("args/-", "--key-prefix=other")]))
                self.succeed(upgrade(prefix("b")))
                self.succeed(upgrade(prefix("c"), ALLOW))
                self.succeed(upgrade(prefix("c")))
                # That revision had a permission of its own.
                self.refuse(helm("rollback", "hooks", "2"), BY_POLICY)
                bare = (REDIS, "--set=store.dropLeaseRights=true")
                self.refuse(upgrade(*bare, ALLOW), "first change the store")
                self.succeed(upgrade(REDIS, ALLOW))
                self.succeed(upgrade(*bare))
                self.succeed(self.cluster.run("make", "uninstall"))

    def test_apply_permits_one_change(self):
        def apply(*values):
            return self.kubectl([item for item in self.render(*values) if item["kind"] == "Deployment"], "apply", *options)

        for options in (("--force",), SERVER_SIDE):
            with self.subTest(options):
                self.succeed(self.kubectl(self.render(), "apply", *options))
                self.wait_for_policy()
                for values in (REDIS, prefix("b"), "--set=certificates=cert-manager"):
                    self.refuse(apply(values), BY_POLICY)
                self.succeed(apply(REDIS, ALLOW))
                self.succeed(apply(REDIS, ALLOW, "--set=image.tag=2"))
                self.refuse(apply(ALLOW), BY_POLICY, USED)
                self.refuse(apply(), BY_POLICY)
                # None of these is a change.
                self.succeed(apply("--set=store.type=redis,store.addresses={b:2,a:1},store.queueAddress=redis://a:1/1",
                                   prefix(""), "--set=certificates=cert-manager"))
                self.refuse(apply("--set=store.type=redis,store.addresses={b:2,a:1}"), "QUEUE_REDIS_ADDRESS")
                self.succeed(apply(ALLOW))
                self.succeed(apply())
                undone = self.cluster.run("kubectl", "rollout", "undo", f"deployment/{LOCK}", f"--namespace={LOCK}")
                self.refuse(undone, BY_POLICY)
                self.succeed(self.cluster.run("make", "uninstall"))

    def test_a_refused_change_stops_no_holder(self):
        network = "--set=networkPolicy.enabled=true"
        installed = self.render(network)
        self.succeed(self.kubectl(installed, "apply", *SERVER_SIDE))
        for hook in HOOKS:
            self.cluster.wait_for_webhook(hook)
        pods = {LOCK: guarded(LOCK), SEMAPHORE: guarded(SEMAPHORE, length="1")}
        holders = [self.cluster.kubelet.pod(self.api.create(PODS, pod | {"metadata": pod["metadata"] | {"name": hook}}))
                   for hook, pod in pods.items()]
        for holder in holders:
            self.addCleanup(holder.delete)
            holder.wait_until(lambda: "started" in holder.container("app").output, "it runs")

        bare = self.render(network, REDIS, "--set=store.dropLeaseRights=true")
        done = self.kubectl([item for item in bare if item["kind"] in ("ClusterRole", "Role", "Service")], "apply", *SERVER_SIDE)
        self.assertEqual(done.stdout.count("would stop their holders"), 6, done.stdout)
        for values in (REDIS, "--set=store.type=etcd,store.addresses={a:1},store.queueAddress=b:2"):
            changed = self.render(network, values)
            # So a prune finds nothing.
            self.assertCountEqual(map(identity, changed), map(identity, installed))
            self.refuse(self.kubectl(changed, "apply", *SERVER_SIDE), *(f"the store of {hook}" for hook in HOOKS))
        # New replicas need every right again.
        for hook, pod in pods.items():
            self.succeed(self.cluster.run("kubectl", "delete", "pods", "--all", "--now", f"--namespace={hook}"))
            self.cluster.wait_for_webhook(hook)
            _, refusal = self.api.request("POST", PODS, pod | {"metadata": pod["metadata"] | {"name": "second"}})
            self.assertRegex(refusal["message"], "lock already taken|1 of 1 permit is in use")
        for holder in holders:
            self.assertEqual(holder.container("app").exits, [])

    def test_only_the_deployments_lose_anything_to_another_store(self):
        def parts(*options):
            objects = self.render("--set=networkPolicy.enabled=true", *options)
            for item in objects:
                item["metadata"]["labels"].pop("hippocampus.kaidotio.github.io/uses-leases", None)
            return {identity(item): item["spec"]["ingress"] if item["kind"] == "NetworkPolicy" else item
                    for item in objects if item["kind"] != "Deployment"}

        self.assertEqual(parts(REDIS), parts())
        others = parts("--set=certificates=cert-manager")
        self.assertEqual({kind for (kind, *name), item in parts().items() if others.get((kind, *name)) != item},
                         {"MutatingWebhookConfiguration", "ValidatingAdmissionPolicy"})

    def test_kustomize_needs_a_label(self):
        text = self.succeed(self.cluster.run("kubectl", "kustomize", f"cluster/manifests/{LOCK}/overlays/dev"))
        objects = [item for item in yaml.load_all(text, yaml.CSafeLoader)
                   if item["kind"] in ("Namespace", "Deployment") or item["metadata"]["name"] == f"{LOCK}-store"]
        self.succeed(self.kubectl(objects, "apply"))
        self.addCleanup(lambda: self.succeed(self.kubectl(objects, "delete")))
        self.wait_for_policy()
        self.succeed(self.kubectl(objects, "apply"))
        source = {"name": "REDIS_ADDRESSES", "valueFrom": {"secretKeyRef": {"name": "redis", "key": "url"}}}
        for patch, is_change in (
                ([("env/-", {"name": "LOCK_MODE", "value": "redlock"})], False), ([("args/-", "--lock-mode=redlock")], False),
                ([("args/-", "--lock-mode"), ("args/-", "etcd")], True), ([("args/-", "--redis-addresses=a:1")], True),
                ([("env/-", source)], True)):
            self.assertEqual(BY_POLICY in self.change(patch), is_change, patch)

        deployment = next(item for item in objects if item["kind"] == "Deployment")
        arguments = deployment["spec"]["template"]["spec"]["containers"][0]["args"]
        arguments.append("--key-prefix=b")
        self.refuse(self.kubectl(objects, "apply"), BY_POLICY, LABEL)
        deployment["metadata"]["labels"][LABEL] = "true"
        self.succeed(self.kubectl(objects, "apply"))
        arguments.pop()
        self.refuse(self.kubectl(objects, "apply"), USED)

    def test_the_policies_work_again_after_an_uninstall(self):
        for _ in range(2):
            self.cluster.install_chart("--set=replicas=1")
            check_policies(self.api)
            self.succeed(self.cluster.run("make", "uninstall"))
