"""Replays what Argo CD and Flux do with the output of `helm template`, and turns a guard off under their syncs."""

import json
import re
import unittest

import yaml

import http_client
from local_cluster import HOOKS, LOCK, SEMAPHORE, LocalCluster
from testbed import ROOT, eventually

PAGE = (ROOT / "docs/how-to/gitops.md").read_text(encoding="utf-8")
SERVER_SIDE = ("--server-side", "--force-conflicts", "--field-manager=gitops")
PODS = "/api/v1/namespaces/default/pods"


def guarded(hook, **settings):
    """Returns a Pod template whose key is the hook's name."""
    settings = {hook.removesuffix("-hook"): "true", "key": hook, "expiration": "60", **settings}
    container = {"name": "app", "image": "example.test/app:1", "command": ["sh", "-c", "echo started; exec sleep infinity"]}
    return {"metadata": {"labels": {"app": hook},
                         "annotations": {f"{hook}.kaidotio.github.io/{name}": value for name, value in settings.items()}},
            "spec": {"containers": [container]}}


def identity(item):
    return item["kind"], item["metadata"].get("namespace"), item["metadata"]["name"]


def is_kept(item):
    """Returns whether both tools leave an object out of a prune."""
    annotations = item["metadata"].get("annotations", {})
    return ("Prune=false" in annotations.get("argocd.argoproj.io/sync-options", "").split(",")
            and annotations.get("kustomize.toolkit.fluxcd.io/prune") == "disabled")


class GitOps(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(LocalCluster(["deployment", "replicaset", "job", "namespace", "garbagecollector"]))
        cls.cluster.kubelet.variables["LAMEDUCK"] = "0s"
        cls.api = cls.cluster.api

    def setUp(self):
        self.objects = self.render()
        self.sync(self.objects)

    def render(self, *options):
        """Returns the objects for the values of the page, namespaces first, as both tools order them."""
        application, release = (yaml.safe_load(text) for text in re.findall(r"```yaml\n(.*?)```", PAGE, re.DOTALL))
        values = application["spec"]["source"]["helm"]["valuesObject"]
        self.assertEqual(values, release["spec"]["values"])
        text = self.succeed("helm", "template", "hooks", application["spec"]["source"]["path"], "--values=-", *options,
                            "--set=replicas=1,semaphore.env.HEARTBEAT_INTERVAL_SECONDS=1", stdin=json.dumps(values))
        return sorted(filter(None, yaml.load_all(text, yaml.CSafeLoader)), key=lambda item: item["kind"] != "Namespace")

    def succeed(self, *command, stdin=""):
        done = self.cluster.run(*command, stdin=stdin)
        self.assertEqual(done.returncode, 0, done.stdout)
        return done.stdout

    def kubectl(self, objects, *arguments):
        return self.cluster.run("kubectl", *arguments, "--filename=-",
                                stdin=json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))

    def sync(self, objects):
        done = self.kubectl(objects, "apply", *SERVER_SIDE)
        self.assertEqual(done.returncode, 0, done.stdout)
        for hook in HOOKS:
            self.cluster.wait_for_webhook(hook)

    def test_a_sync_starts_no_job_and_leaves_no_drift(self):
        self.assertEqual([identity(item) for item in self.objects
                          if item["kind"] == "Job" or "helm.sh/hook" in item["metadata"].get("annotations", {})], [])
        for options in (SERVER_SIDE, ()):
            self.assertEqual(self.kubectl(self.objects, "apply", *options).returncode, 0)
            done = self.kubectl(self.objects, "diff", *options)
            self.assertEqual((done.returncode, done.stdout), (0, ""))

    def test_a_prune_is_reverted_under_a_running_holder(self):
        pod = guarded(SEMAPHORE, length="1")
        holder = self.cluster.kubelet.pod(self.api.create(PODS, pod | {"metadata": pod["metadata"] | {"name": "holder"}}))
        self.addCleanup(holder.delete)
        holder.wait_until(lambda: "started" in holder.container("app").output, "it runs")
        (webhook,) = self.cluster.webhooks(SEMAPHORE)

        wanted = set(map(identity, self.render("--set=semaphore.enabled=false")))
        pruned = [item for item in self.objects if identity(item) not in wanted and not is_kept(item)]
        self.assertEqual(self.kubectl(pruned, "delete").returncode, 0)
        webhook.wait_until_ended()
        self.sync(self.objects)

        def heartbeats():
            return http_client.metrics(f"http://{holder.ip}:65530/metrics")["permit_renewed_total"]

        before = heartbeats()
        holder.wait_until(lambda: heartbeats() > before, "its heartbeats reach the new webhook")
        _, refusal = self.api.request("POST", PODS, pod | {"metadata": pod["metadata"] | {"name": "second"}})
        self.assertIn("1 of 1 permit is in use", refusal["message"])
        self.assertEqual(holder.container("app").exits, [])

    def test_a_sync_cannot_undo_the_off_switch(self):
        deployment = {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "ledger", "namespace": "default"},
                      "spec": {"replicas": 2, "selector": {"matchLabels": {"app": LOCK}},
                               "template": guarded(LOCK, standby="ready")}}

        def wait_for_pods(expected):
            """`expected` says for each Pod, in order, whether it has a sidecar and whether it has the holder label."""
            eventually(lambda: expected == sorted(
                tuple(f"{LOCK}.kaidotio.github.io/{name}" in pod["metadata"]["labels"] for name in ("managed", "holder"))
                for pod in self.api.request("GET", f"{PODS}?labelSelector=app={LOCK}")[1]["items"]), f"the Pods are {expected}")

        self.sync([deployment])
        self.addCleanup(self.kubectl, [deployment], "delete")
        wait_for_pods([(True, False), (True, True)])

        def stored():
            found = self.api.request("GET", "/apis/apps/v1/namespaces/default/deployments/ledger")[1]
            return found["spec"], [entry for entry in found["metadata"]["managedFields"] if "subresource" not in entry]

        before = stored()
        # The command is killed after its first line.
        self.succeed("bash", "-c", "coproc scripts/deploy/guard off deployment/ledger; read -ru $COPROC; pkill -P $COPROC_PID; "
                                   "kill $COPROC_PID; wait")
        for _ in range(2):
            self.succeed("scripts/deploy/guard", "off", "deployment/ledger")
            wait_for_pods([(False, True)])
        self.sync([deployment])
        _, refusal = self.api.request("POST", PODS, {
            "metadata": guarded(LOCK, standby="ready")["metadata"] | {"name": "other"}, "spec": guarded(LOCK)["spec"]})
        self.assertIn("is turned off", refusal["message"])
        wait_for_pods([(False, True)])
        self.succeed("bash", "-c", "coproc scripts/deploy/guard on deployment/ledger; read -ru $COPROC; pkill -P $COPROC_PID; "
                                   "kill $COPROC_PID; wait; scripts/deploy/guard off deployment/ledger 2>&1 | grep 'has begun'")
        self.succeed("scripts/deploy/guard", "on", "deployment/ledger")
        wait_for_pods([(True, False), (True, True)])
        self.assertEqual(stored(), before)
