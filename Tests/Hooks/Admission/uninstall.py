"""The `uninstall` command, with the arguments and the rights that the chart gives its Jobs."""

import functools
import subprocess

import yaml

from cluster import poll
from fixture import Case, ChartCase
from manifests import LOCK, SEMAPHORE, cron_job, hook_annotations, job, pod, workload
from testbed import PROGRAMS, TIMEOUT

PREFIX = "hippocampus.kaidotio.github.io"
HELD, FOREIGN = f"{PREFIX}/held", "example.test/foreign"


@functools.cache
def job_pods(cluster):
    """Grants the Jobs' own rights, and returns the spec of each Job's Pod by name."""
    rendered = cluster.run("helm", "template", "cluster/charts/hippocampus", "--kube-version=1.30.0",
                           "--api-versions=hippocampus/uninstall", "--show-only=templates/uninstall.yaml").stdout
    objects = list(filter(None, yaml.safe_load_all(rendered)))
    cluster.kubectl("create", "--validate=false", "--filename=-", content={
        "apiVersion": "v1", "kind": "List", "items": [item for item in objects if item["kind"] != "Job"]})
    return {item["metadata"]["name"]: item["spec"]["template"]["spec"] for item in objects if item["kind"] == "Job"}


class UninstallCase(Case):
    def command(self, hook, event):
        """Returns a Job's command line, with its service account's token."""
        spec = job_pods(self.cluster)[f"{hook}-{event}"]
        kubeconfig = self.cluster.kubeconfig(hook, spec["serviceAccountName"])
        return [PROGRAMS / hook, *spec["containers"][0]["args"], "--kubeconfig", kubeconfig]

    def run_job(self, hook, event):
        return subprocess.run(self.command(hook, event), capture_output=True, text=True,
                              timeout=TIMEOUT, check=False)

    def wait_for_success(self, hook, event):
        poll(lambda: self.run_job(hook, event).returncode == 0, f"the {event} Job of {hook} succeeds")


class Check(UninstallCase, ChartCase):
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
        self.create(job("queued", {name: value for name, value in annotations.items() if not name.endswith("/policy")}))
        # The Pod still has its sidecar.
        self.cluster.patch("pods", self.namespace_a, "running", {"metadata": {"annotations": dict.fromkeys(annotations)}})
        poll(lambda: self.cluster.items("replicasets", self.namespace_a, labelSelector="app=scaled-down"),
             "the Deployment has a ReplicaSet")

        refused = self.run_job(LOCK, "pre-delete")
        self.assertEqual(refused.returncode, 1, refused.stderr)
        self.assertEqual([line.strip() for line in refused.stderr.splitlines() if f" {self.namespace_a}/" in line], [
            f"{kind} {self.namespace_a}/{name}" for kind, name in (
                ("Deployment", "scaled-down"), ("StatefulSet", "scaled-down"), ("CronJob", "yearly"),
                ("Job", "queued"), ("Job", "suspended"), ("Pod", "running"))])
        self.assertIn(f"kubectl label deployment {LOCK} --namespace {LOCK} {PREFIX}/force-uninstall=true",
                      refused.stderr)
        self.assertEqual(self.run_job(SEMAPHORE, "pre-delete").returncode, 0)

        self.cluster.patch("deployments", LOCK, LOCK, {"metadata": {"labels": {f"{PREFIX}/force-uninstall": "true"}}})
        self.addCleanup(self.cluster.patch, "deployments", LOCK, LOCK,
                        {"metadata": {"labels": {f"{PREFIX}/force-uninstall": None}}})
        forced = self.run_job(LOCK, "pre-delete")
        self.assertEqual((forced.returncode, [line for line in forced.stdout.splitlines() if f" {self.namespace_a}/" in line]),
                         (0, [f"Job {self.namespace_a}/queued stays queued, and will not start without the hook."]))

    def test_the_check_refuses_while_a_disk_is_fenced(self):
        self.create_global("/api/v1/nodes", "lost")
        self.api.request("PATCH", "/api/v1/nodes/lost", {"metadata": {"labels": {f"{PREFIX}/fenced-disks": "true"}}})
        refused = self.run_job(LOCK, "pre-delete")
        self.assertEqual(refused.returncode, 1, refused.stderr)
        self.assertIn("Node lost, which may have the stale mount", refused.stderr)
        self.wait_for_success(SEMAPHORE, "pre-delete")

    def test_the_check_fails_if_it_cannot_list_workloads(self):
        command = [word for word in self.command(LOCK, "post-delete") if word != "--remove-finalizers"]
        done = subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT, check=False)
        self.assertEqual(done.returncode, 1, done.stderr)
        self.assertIn("403", done.stderr)


class Finalizers(UninstallCase):
    def test_only_the_hooks_finalizer_is_removed(self):
        self.wait_for_success(LOCK, "post-delete")
        leases = f"/apis/coordination.k8s.io/v1/namespaces/{LOCK}/leases"
        for name, more in (("held", []), ("deleted", []), ("shared", [FOREIGN])):
            self.api.create(leases, {"metadata": {
                "name": name, "labels": {f"{PREFIX}/store": "lock"}, "finalizers": [HELD, *more]}})
            self.addCleanup(self.api.request, "DELETE", f"{leases}/{name}")
        self.addCleanup(self.api.request, "PATCH", f"{leases}/shared", {"metadata": {"finalizers": None}})
        self.api.request("DELETE", f"{leases}/deleted")

        def finalizers():
            done = self.run_job(LOCK, "post-delete")
            self.assertEqual(done.returncode, 0, done.stderr)
            return {item["metadata"]["name"]: item["metadata"].get("finalizers", [])
                    for item in self.api.request("GET", leases)[1]["items"]}

        variant = workload("Deployment", "variant", {}, replicas=0)
        variant["metadata"]["labels"] = {"app.kubernetes.io/component": "webhook"}
        self.create(variant, LOCK)
        self.assertEqual(finalizers(), {"held": [HELD], "deleted": [HELD], "shared": [HELD, FOREIGN]})
        self.cluster.delete("deployments", LOCK, "variant")
        self.assertEqual(finalizers(), {"held": [], "shared": [FOREIGN]})

    def test_the_job_ends_only_when_the_replicas_have(self):
        self.wait_for_success(LOCK, "post-delete")
        leases = f"/apis/coordination.k8s.io/v1/namespaces/{LOCK}/leases"
        self.api.create(leases, {"metadata": {"name": "last", "labels": {f"{PREFIX}/store": "lock"}, "finalizers": [HELD]}})
        self.api.request("DELETE", f"{leases}/last")
        spec = job_pods(self.cluster)[f"{LOCK}-post-delete"] | {"schedulerName": "none"}
        self.api.create(f"/api/v1/namespaces/{LOCK}/pods", {
            "metadata": {"name": "replica", "labels": {"app.kubernetes.io/component": "webhook"}}, "spec": spec})
        with subprocess.Popen(self.command(LOCK, "post-delete")) as process:
            poll(lambda: self.api.request("GET", f"{leases}/last")[0] == 404, "the finalizer is removed")
            self.assertRaises(subprocess.TimeoutExpired, process.wait, 2)
            self.api.request("DELETE", f"/api/v1/namespaces/{LOCK}/pods/replica?gracePeriodSeconds=0")
            self.assertEqual(process.wait(TIMEOUT), 0)
