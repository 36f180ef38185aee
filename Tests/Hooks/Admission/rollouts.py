"""Admission of the workloads themselves: refusals and warnings."""

import json
import pathlib
import subprocess
import tempfile

from cluster import path, poll
from fixture import ChartCase
from manifests import LOCK, SEMAPHORE, cron_job, guards, hook_annotations, job, pod, workload
from testbed import ROOT, TIMEOUT

RECREATE = {"type": "Recreate"}
# Such a Pod cannot wait beside the old one.
DENY = {"policy": "deny"}


class WorkloadCase(ChartCase):
    def guarded(self, kind="Deployment", hook=LOCK, replicas=1, annotations=None, **spec):
        annotations = hook_annotations(hook, self.unique("key"), **annotations or {})
        return workload(kind, self.unique("web"), annotations, replicas, **spec)

    def kubectl(self, *words, content=None):
        return self.cluster.kubectl("--namespace", self.namespace_a, *words, content=content)

    def apply(self, content, *flags):
        """Applies a Deployment for the duration of the test, and returns kubectl's warnings."""
        self.addCleanup(self.cluster.delete, "deployments", self.namespace_a, content["metadata"]["name"])
        return self.kubectl("apply", "--validate=false", *flags, "-f", "-", content=content)

    def dry_run(self, content):
        """Returns the object as it would be stored, and the warnings."""
        found, warnings = self.cluster.dry_run(content, self.namespace_a)
        self.assertEqual(found["kind"], content["kind"], found)
        return found, warnings

    def patch(self, content, patch, *subresource):
        """Changes a Deployment, and returns the warnings."""
        return self.cluster.patch("deployments", self.namespace_a, content["metadata"]["name"], patch, *subresource)

    def stored(self, content):
        return self.cluster.read("deployments", self.namespace_a, content["metadata"]["name"])


class Rollouts(WorkloadCase):
    def test_a_pod_that_cannot_wait_gets_a_warning_only_if_all_permits_are_in_use(self):
        for replicas, length, is_warned in ((2, 3, False), (3, 3, True), (4, 4, False)):
            with self.subTest(replicas=replicas, length=length):
                found, warnings = self.dry_run(
                    self.guarded(hook=SEMAPHORE, replicas=replicas, annotations={"length": str(length)} | DENY))
                self.assertEqual(found["spec"]["strategy"]["rollingUpdate"], {"maxSurge": "25%", "maxUnavailable": "25%"})
                self.assertEqual("type: Recreate" in warnings, is_warned, warnings)

    def test_an_update_that_would_leave_no_pod_is_refused_and_scaling_is_not(self):
        key = self.unique("key")
        first, second = (workload("Deployment", self.unique("web"), {}, strategy=RECREATE) for _ in range(2))
        for content in (first, second):
            self.apply(content)

        def update(content, spec):
            return self.api.send("PATCH", path("deployments", self.namespace_a, content["metadata"]["name"]), {"spec": spec})

        def annotated(**values):
            return {"template": {"metadata": {"annotations": hook_annotations(LOCK, key, **values)}}}

        self.assertEqual(update(first, annotated()).status, 200)
        self.assertIn("would be refused: valid expiration", update(first, annotated(expiration="soon")).text)
        self.assertIn(f"the key is taken by Deployment {first['metadata']['name']}", update(second, annotated()).text)
        self.assertEqual(update(second, annotated(policy="wait")).status, 200)
        self.assertEqual(update(second, {"replicas": 2}).status, 200)

    def test_a_surging_daemon_set_cannot_get_a_key_that_is_taken(self):
        annotations = hook_annotations(LOCK, self.unique("key"))
        self.apply(workload("Deployment", self.unique("web"), annotations))
        agent = workload("DaemonSet", self.unique("agent"), {},
                         updateStrategy={"rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0}})
        del agent["spec"]["replicas"]
        name = agent["metadata"]["name"]
        self.kubectl("apply", "--validate=false", "-f", "-", content=agent)
        self.addCleanup(self.cluster.delete, "daemonsets", self.namespace_a, name)
        response = self.api.send("PATCH", path("daemonsets", self.namespace_a, name),
                                 {"spec": {"template": {"metadata": {"annotations": annotations}}}})
        self.assertIn("would stop the application, because the key is taken", response.text)

    def test_what_can_never_roll_gets_a_warning_unless_standbys_are_ready(self):
        for kind in ("Deployment", "StatefulSet", "DaemonSet"):
            for standby in ("unready", "ready"):
                with self.subTest(kind=kind, standby=standby):
                    content = self.guarded(kind, replicas=2, annotations={"standby": standby})
                    if kind == "DaemonSet":
                        del content["spec"]["replicas"]
                    _, warnings = self.dry_run(content)
                    self.assertRegex(warnings, "^$" if standby == "ready" else "will never finish.*/standby: ready")

    def test_a_template_whose_pods_will_be_refused_gets_a_warning(self):
        annotations = hook_annotations(LOCK, "key", expiration="soon")
        for content in (workload("Deployment", "web", annotations), job("import", annotations),
                        cron_job("backup", annotations)):
            with self.subTest(content["kind"]):
                self.assertIn("will refuse the Pods: valid expiration is not set", self.dry_run(content)[1])

    def test_a_start_timeout_must_be_at_most_a_day(self):
        for hook in (LOCK, SEMAPHORE):
            for value, is_valid in (("0", True), ("86400", True), ("86401", False), ("-1", False), ("5m", False)):
                with self.subTest(hook=hook, value=value):
                    annotations = guards([hook], self.unique("key"), **{"start-timeout": value})
                    self.assertRegex(self.dry_run(job("import", annotations))[1],
                                     "^$" if is_valid else "will refuse the Pods: .*start-timeout")
                    if not is_valid:
                        self.assertIn("start-timeout", self.refusal(pod("import", annotations), dry_run=True))

    def test_a_guarded_cron_job_whose_runs_can_pile_up_gets_a_warning(self):
        for hook in (LOCK, SEMAPHORE):
            for policy, is_warned in ((None, True), ("Allow", True), ("Forbid", False), ("Replace", False)):
                with self.subTest(hook=hook, policy=policy):
                    content = cron_job("backup", guards([hook], "key"))
                    content["spec"]["concurrencyPolicy"] = policy
                    self.assertEqual("concurrencyPolicy: Forbid" in self.dry_run(content)[1], is_warned)
        self.assertEqual(self.dry_run(cron_job("backup", {}))[1], "")

    def test_guarding_a_deployment_that_has_pods_gets_no_warning_about_them(self):
        guarded = self.guarded()
        content = workload("Deployment", guarded["metadata"]["name"], {})
        self.assertEqual(self.apply(content), "")
        poll(lambda: self.stored(content)["status"].get("replicas"), "the Deployment has a Pod")
        warnings = self.kubectl("apply", "--dry-run=server", "-f", "-", content=guarded)
        self.assertNotIn("existing Pods", warnings)

    def test_removing_the_guard_from_several_replicas_gets_a_warning(self):
        for kind, spec in (("Deployment", {"strategy": RECREATE}), ("StatefulSet", {})):
            name = self.unique("unguarded")
            self.apply(workload(kind, name, hook_annotations(LOCK, name, standby="ready"), replicas=2, **spec))
            warnings = self.kubectl("apply", "--dry-run=server", "-f", "-", content=workload(kind, name, {}, replicas=2, **spec))
            self.assertIn("without the guard, all replicas run", warnings)

    def test_an_invalid_strategy_is_still_rejected(self):
        content = self.guarded(strategy={"rollingUpdate": {"maxSurge": 0, "maxUnavailable": 0}})
        self.assertIn("maxUnavailable", self.refusal(content, dry_run=True))


class Releases(WorkloadCase):
    def test_helm_rolls_back_a_release_whose_only_pod_does_not_run(self):
        chart = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (chart / "Chart.yaml").write_text("apiVersion: v2\nname: web\nversion: 1.0.0\n")
        (chart / "templates").mkdir()
        for program, atomic in (("helm-3", "--atomic"), ("helm", "--rollback-on-failure")):
            with self.subTest(program):
                content = self.guarded()
                name, container = content["metadata"]["name"], content["spec"]["template"]["spec"]["containers"][0]
                self.addCleanup(self.cluster.delete, "deployments", self.namespace_a, name)

                def helm(*words):
                    (chart / "templates/web.yaml").write_text(json.dumps(content))
                    return subprocess.run(
                        [ROOT / ".build/tools" / program, *words, name, chart, f"--namespace={self.namespace_a}",
                         f"--kubeconfig={self.api.kubeconfig}"], capture_output=True, text=True, timeout=TIMEOUT)

                installed = helm("install")
                self.assertEqual(installed.returncode, 0, installed.stderr)
                available = poll(lambda: [
                    each["status"] for each in self.stored(content)["status"].get("conditions", [])
                    if each["type"] == "Available"], "the controller has seen the Deployment")
                self.assertEqual(available, ["False"])
                container["image"] = "example.test/app:2"
                # No Pod ever becomes Ready. Helm 3 checks every 2 s.
                upgraded = helm("upgrade", atomic, f"--timeout={2.5 if program == 'helm-3' else 1}s")
                self.assertRegex(upgraded.stderr, "deadline exceeded|timed out")
                self.assertNotIn("conflict", upgraded.stderr)
                self.assertEqual(self.stored(content)["spec"]["template"]["spec"]["containers"][0]["image"],
                                 "example.test/app:1")
