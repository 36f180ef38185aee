"""The `uninstall` command, with the arguments and the rights that the chart gives its Jobs."""

import json
import pathlib
import subprocess

import yaml

from api import poll
from control_plane import write_kubeconfig
from fixture import Case
from manifests import LOCK, SEMAPHORE, cron_job, hook_annotations, job, pod, workload
from testbed import PROGRAMS, ROOT, TIMEOUT

PREFIX = "hippocampus.kaidotio.github.io"
HELD, FOREIGN = f"{PREFIX}/held", "example.test/foreign"


class Uninstall(Case):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        rendered = subprocess.run(
            ["helm", "template", ROOT / "cluster/charts/hippocampus", "--kube-version=1.30.0",
             "--show-only=templates/uninstall.yaml"], stdout=subprocess.PIPE, text=True, timeout=TIMEOUT, check=True)
        objects = list(filter(None, yaml.safe_load_all(rendered.stdout)))
        rights = {"apiVersion": "v1", "kind": "List", "items": [item for item in objects if item["kind"] != "Job"]}
        for hook in (LOCK, SEMAPHORE):
            cls.cluster.kubectl("create", "namespace", hook)
            cls.addClassCleanup(cls.cluster.kubectl, "delete", "namespace", hook, "--wait=false")
        cls.cluster.kubectl("create", "--validate=false", "--filename=-", content=rights)
        cls.addClassCleanup(cls.cluster.kubectl, "delete", "--filename=-", content=rights)
        cls.commands = {item["metadata"]["name"]: cls.command(item) for item in objects if item["kind"] == "Job"}

    @classmethod
    def command(cls, item):
        """Returns the command line of a Job, with its service account's token."""
        hook, spec = item["metadata"]["namespace"], item["spec"]["template"]["spec"]
        account = spec["serviceAccountName"]
        token = cls.cluster.kubectl("create", "token", account, namespace=hook).strip()
        server = json.loads(cls.cluster.kubectl("config", "view", "--minify", "--flatten", "--output=json"))
        path = pathlib.Path(cls.cluster.cache.name, account)
        write_kubeconfig(path, account, token, server["clusters"][0]["cluster"])
        return [PROGRAMS / hook, *spec["containers"][0]["args"], "--kubeconfig", path]

    def run_job(self, hook, event):
        return subprocess.run(self.commands[f"{hook}-{event}"], capture_output=True, text=True,
                              timeout=TIMEOUT, check=False)

    def wait_for_success(self, hook, event):
        poll(lambda: self.run_job(hook, event).returncode == 0, f"the {event} Job of {hook} succeeds")

    def add_webhook(self, name, labels):
        """Creates a Deployment without Pods in the lock hook's namespace."""
        content = workload("Deployment", name, {}, replicas=0)
        content["metadata"]["labels"] = labels
        self.create(content, LOCK)

    def test_the_check_names_what_relies_on_the_hook(self):
        for hook in (LOCK, SEMAPHORE):
            self.wait_for_success(hook, "pre-delete")
        annotations = hook_annotations(LOCK, self.unique("uninstall"))
        suspended = job("suspended", annotations)
        suspended["spec"]["suspend"] = True
        for content in (workload("Deployment", "scaled-down", annotations, replicas=0), suspended,
                        workload("StatefulSet", "scaled-down", annotations, replicas=0),
                        workload("Deployment", "unguarded", {}, replicas=0), cron_job("yearly", annotations),
                        pod("running", annotations), pod("ended", hook_annotations(LOCK, self.unique("ended")))):
            self.create(content)
        self.cluster.report("ended", self.namespace_a, {"phase": "Succeeded"})
        # The Pod still has its sidecar.
        self.api.patch("pods", self.namespace_a, "running", {"metadata": {"annotations": dict.fromkeys(annotations)}})
        poll(lambda: self.api.items("replicasets", self.namespace_a, labelSelector="app=scaled-down"),
             "the Deployment has a ReplicaSet")

        refused = self.run_job(LOCK, "pre-delete")
        self.assertEqual(refused.returncode, 1, refused.stderr)
        self.assertEqual([line.strip() for line in refused.stderr.splitlines() if f" {self.namespace_a}/" in line], [
            f"{kind} {self.namespace_a}/{name}" for kind, name in (
                ("Deployment", "scaled-down"), ("StatefulSet", "scaled-down"), ("CronJob", "yearly"),
                ("Job", "suspended"), ("Pod", "running"))])
        self.assertIn(f"kubectl label deployment {LOCK} --namespace {LOCK} {PREFIX}/force-uninstall=true",
                      refused.stderr)
        self.assertEqual(self.run_job(SEMAPHORE, "pre-delete").returncode, 0)

        self.add_webhook(LOCK, {f"{PREFIX}/force-uninstall": "true"})
        self.assertEqual(self.run_job(LOCK, "pre-delete").returncode, 0)

    def test_the_check_fails_if_it_cannot_list_workloads(self):
        command = [word for word in self.commands[f"{LOCK}-post-delete"] if word != "--remove-finalizers"]
        done = subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT, check=False)
        self.assertEqual(done.returncode, 1, done.stderr)
        self.assertIn("403", done.stderr)

    def test_only_the_hooks_finalizer_is_removed(self):
        self.wait_for_success(LOCK, "post-delete")
        leases = f"/apis/coordination.k8s.io/v1/namespaces/{LOCK}/leases"
        for name, more in (("held", []), ("deleted", []), ("shared", [FOREIGN])):
            self.cluster.control_plane.create(leases, {"metadata": {
                "name": name, "labels": {f"{PREFIX}/store": "lock"}, "finalizers": [HELD, *more]}})
        self.addCleanup(self.api.request, "PATCH", f"{leases}/shared", {"metadata": {"finalizers": None}})
        self.api.request("DELETE", f"{leases}/deleted")

        def finalizers():
            done = self.run_job(LOCK, "post-delete")
            self.assertEqual(done.returncode, 0, done.stderr)
            return {item["metadata"]["name"]: item["metadata"].get("finalizers", [])
                    for item in self.api.request("GET", leases)[1]["items"]}

        self.add_webhook("variant", {"app.kubernetes.io/component": "webhook"})
        self.assertEqual(finalizers(), {"held": [HELD], "deleted": [HELD], "shared": [HELD, FOREIGN]})
        self.api.delete("deployments", LOCK, "variant")
        self.assertEqual(finalizers(), {"held": [], "shared": [FOREIGN]})
