"""Admission of the workloads themselves: the change of strategy, and warnings."""

import json
import pathlib
import subprocess
import tempfile

from cluster import path, poll
from fixture import ChartCase
from manifests import LOCK, SEMAPHORE, cron_job, guards, hook_annotations, job, pod, workload
from testbed import ROOT, TIMEOUT

STOP_FIRST = {"maxSurge": 0, "maxUnavailable": 1}
RECREATE = {"type": "Recreate"}
CHANGED = "changed spec.strategy to type: Recreate"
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
    def test_a_single_replica_that_cannot_wait_rolls_out_and_back(self):
        content = self.guarded(annotations=DENY)
        name = content["metadata"]["name"]
        self.assertIn(CHANGED, self.apply(content))
        running = self.run_pod(self.pods(f"app={name}")[0])
        for command, image in ((("set", "image", f"deployment/{name}", "app=example.test/app:2"), "example.test/app:2"),
                               (("rollout", "undo", f"deployment/{name}"), "example.test/app:1"),
                               (("rollout", "restart", f"deployment/{name}"), "example.test/app:1")):
            self.assertNotIn(CHANGED, self.kubectl(*command))
            running.wait_until_ended()
            found = self.pods(f"app={name}")[0]
            self.assertEqual(found["spec"]["containers"][0]["image"], image)
            running = self.run_pod(found)
            poll(lambda: self.stored(content)["status"].get("availableReplicas"), "the rollout is complete")

    def test_applying_again_changes_nothing(self):
        explicit = {"strategy": {"rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0}}}
        for flags in ((), ("--server-side",)):
            for spec in ({}, explicit):
                with self.subTest(flags=flags, spec=spec):
                    content = self.guarded(annotations=DENY, **spec)
                    self.assertIn(CHANGED, self.apply(content, *flags))
                    first = poll(lambda: (found := self.stored(content))["status"].get("observedGeneration") and found,
                                 "the controller has seen the Deployment")
                    self.assertEqual(first["spec"]["strategy"], RECREATE)
                    self.assertEqual(CHANGED in self.apply(content, *flags), spec is explicit)
                    self.assertEqual(self.stored(content)["metadata"]["generation"], first["metadata"]["generation"])
                    # It fails if there is a difference.
                    self.kubectl("diff", *flags, "-f", "-", content=content)

    def test_a_deployment_that_was_scaled_up_is_changed_when_its_rollout_begins(self):
        content = self.guarded(replicas=0, annotations=DENY)
        self.assertEqual(self.dry_run(content)[1], "")
        self.create(content)
        self.patch(content, {"spec": {"replicas": 1}}, "scale")
        # An update of the metadata starts no rollout.
        self.assertEqual(self.patch(content, {"metadata": {"labels": {"team": "a"}}}), "")
        self.assertEqual(self.stored(content)["spec"]["strategy"]["rollingUpdate"]["maxSurge"], "25%")
        self.assertIn(CHANGED, self.kubectl("rollout", "restart", "deployment", content["metadata"]["name"]))
        self.assertEqual(self.stored(content)["spec"]["strategy"], RECREATE)

    def test_a_semaphore_needs_the_change_only_if_all_permits_are_in_use(self):
        for replicas, length, is_changed in ((2, 3, False), (3, 3, True), (4, 4, False)):
            with self.subTest(replicas=replicas, length=length):
                found, warnings = self.dry_run(
                    self.guarded(hook=SEMAPHORE, replicas=replicas, annotations={"length": str(length)} | DENY))
                self.assertEqual(found["spec"]["strategy"]["rollingUpdate"] == STOP_FIRST, is_changed)
                self.assertEqual(bool(warnings), is_changed, warnings)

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

    def test_annotations_that_guard_nothing_get_a_warning(self):
        annotations = hook_annotations(LOCK, "key")
        misspelled = {name.replace("kaidotio", "kaidoto"): value for name, value in annotations.items()}
        misplaced = workload("Deployment", "web", {})
        misplaced["metadata"]["annotations"] = annotations
        for content in (misplaced, workload("Deployment", "web", misspelled), cron_job("backup", misspelled)):
            with self.subTest(content["kind"]):
                self.assertIn("the Pods will not be guarded", self.dry_run(content)[1])

    def test_guarding_a_deployment_that_has_pods_gets_no_warning_about_them(self):
        guarded = self.guarded()
        content = workload("Deployment", guarded["metadata"]["name"], {})
        self.assertEqual(self.apply(content), "")
        poll(lambda: self.stored(content)["status"].get("replicas"), "the Deployment has a Pod")
        warnings = self.kubectl("apply", "--dry-run=server", "-f", "-", content=guarded)
        self.assertNotIn("existing Pods", warnings)
        self.assertIn("move the annotations", self.patch(content, {"metadata": {"annotations": hook_annotations(LOCK, "key")}}))

    def test_removing_the_guard_from_several_replicas_gets_a_warning(self):
        for kind in ("Deployment", "StatefulSet"):
            name = self.unique("unguarded")
            self.apply(workload(kind, name, hook_annotations(LOCK, name, standby="ready"), replicas=2))
            warnings = self.kubectl("apply", "--dry-run=server", "-f", "-", content=workload(kind, name, {}, replicas=2))
            self.assertIn("without the guard, all replicas run", warnings)

    def test_a_removal_of_the_lock_stops_the_holder_first_even_without_the_webhook(self):
        content = self.guarded()
        self.assertEqual(self.apply(content), "")
        poll(lambda: self.stored(content)["status"].get("replicas"), "the Deployment has a Pod")
        target = path("deployments", self.namespace_a, content["metadata"]["name"]) + "?dryRun=All"
        removal = {"template": {"metadata": {"annotations": None}}}
        self.assertEqual(self.api.request("PATCH", target, {"spec": removal})[1]["spec"]["strategy"], RECREATE)
        self.hooks[LOCK].stop()
        self.addCleanup(self.hooks[LOCK].restart)
        self.assertIn("would start beside the holder", self.api.request("PATCH", target, {"spec": removal})[1]["message"])
        for spec in (removal | {"strategy": RECREATE | {"rollingUpdate": None}}, {"minReadySeconds": 1}):
            self.assertEqual(self.api.request("PATCH", target, {"spec": spec})[0], 200)

    def test_a_paused_adoption_cannot_add_unguarded_pods_later(self):
        guarded = self.guarded(annotations={"standby": "ready"}, paused=True)
        content = workload("Deployment", guarded["metadata"]["name"], {})
        self.apply(content)
        poll(lambda: self.stored(content)["status"].get("replicas"), "the Deployment has a Pod")
        self.apply(guarded)
        _, refusal = self.api.request("PATCH", path("deployments", self.namespace_a, content["metadata"]["name"]),
                                      {"spec": {"replicas": 2}})
        self.assertIn("would scale the unguarded Pods from 1 to 2", refusal["message"])

    def test_an_invalid_strategy_is_still_rejected(self):
        content = self.guarded(strategy={"rollingUpdate": {"maxSurge": 0, "maxUnavailable": 0}})
        self.assertIn("maxUnavailable", self.refusal(content, dry_run=True))


class Releases(WorkloadCase):
    def apply_on_the_server(self, content):
        name = content["metadata"]["name"]
        self.addCleanup(self.cluster.delete, "deployments", self.namespace_a, name)
        response = self.api.send("PATCH", f"{path('deployments', self.namespace_a, name)}?fieldManager=test", content,
                                 content_type="application/apply-patch+yaml")
        self.assertIn(response.status, (200, 201), response.text)

    def test_server_side_apply_changes_the_strategy_of_an_existing_deployment(self):
        limits = {"maxSurge": 1, "maxUnavailable": 0}
        for before, after in (({}, {}), ({}, {"strategy": RECREATE}), ({"strategy": {"rollingUpdate": limits}},) * 2):
            with self.subTest(before=before, after=after):
                guarded = self.guarded(**after)
                content = workload("Deployment", guarded["metadata"]["name"], {}, **before)
                self.apply_on_the_server(content)
                old = self.pods(f"app={content['metadata']['name']}")[0]["metadata"]["name"]
                self.apply_on_the_server(guarded)
                self.assertEqual(self.stored(content)["spec"]["strategy"], RECREATE)
                poll(lambda: "deletionTimestamp" in self.cluster.read("pods", self.namespace_a, old)["metadata"],
                     "the old Pod ends")
                self.cluster.delete("pods", self.namespace_a, old, force=True)
                poll(lambda: self.has_rolled_out(content), "the rollout has replaced all Pods")
                guarded["spec"]["template"]["metadata"]["annotations"]["revision"] = "2"
                self.apply_on_the_server(guarded)
                own = after.get("strategy", {"rollingUpdate": {"maxSurge": "25%", "maxUnavailable": "25%"}})
                self.assertEqual(self.stored(content)["spec"]["strategy"], {"type": "RollingUpdate"} | own)

    def has_rolled_out(self, content):
        found = self.stored(content)
        status = found["status"]
        return (status.get("observedGeneration"), status.get("replicas"), status.get("updatedReplicas")) == (
            found["metadata"]["generation"], 1, 1)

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
