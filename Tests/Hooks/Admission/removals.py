"""An update that removes the guard is refused if its rollout would overlap."""

import json
import pathlib
import re
import tempfile

from cluster import Refused, path, poll
from manifests import LOCK, SEMAPHORE, cron_job, guards, pod, workload
from rollouts import WorkloadCase
from testbed import ROOT

REFUSAL = "may still run"
REMOVAL = {"template": {"metadata": {"annotations": None}}}
RECREATE = {"strategy": {"type": "Recreate", "rollingUpdate": None}}
ROLLING = {"strategy": {"type": "RollingUpdate"}}
READY = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}


def commands_in(message):
    return re.findall("`(.*?)`", message)


class Removals(WorkloadCase):
    def setUp(self):
        self.namespace_a = self.new_namespace()

    def deployment(self, hook=LOCK, name=None, replicas=1, **annotations):
        return workload("Deployment", name or self.unique("web"), guards([hook], self.unique("key"), **annotations), replicas)

    def update(self, content, spec, dry_run=True):
        target = path(f"{content['kind'].lower()}s", self.namespace_a, content["metadata"]["name"])
        return self.api.send("PATCH", target + "?dryRun=All" * dry_run, {"spec": spec})

    def wait_for_refusal(self, content, spec=REMOVAL):
        """Returns the message. The API server learns of Pods through a watch."""
        return poll(lambda: REFUSAL in (response := self.update(content, spec)).text and response.json()["message"],
                    "the update is refused")

    def wait_for_consent(self, content, spec=REMOVAL):
        poll(lambda: self.update(content, spec).status == 200, "the update passes")

    def start(self, content):
        """Creates a Deployment, and returns the name of its first Pod once that keeps the guard in place."""
        self.apply(content, "--server-side")
        self.wait_for_refusal(content)
        return self.pods("", content["spec"]["replicas"])[0]["metadata"]["name"]

    def shell(self, command):
        done = self.cluster.run("sh", "-c", command)
        self.assertEqual(done.returncode, 0, done.stdout)

    def test_every_form_of_removal_is_refused_also_without_the_webhook(self):
        for hook in (LOCK, SEMAPHORE):
            self.setUp()
            content = self.deployment(hook)
            name = self.start(content)
            opt_out = {"template": {"metadata": {"annotations": {f"{hook}.kaidotio.github.io/{hook[:-5]}": "false"}}}}
            no_surge = {"strategy": {"rollingUpdate": {"maxSurge": 0, "maxUnavailable": 1}}}
            self.hooks[hook].stop()
            try:
                for spec in (REMOVAL, opt_out, REMOVAL | {"paused": True}, REMOVAL | {"replicas": 0}, REMOVAL | no_surge):
                    with self.subTest(hook, spec=spec):
                        response = self.update(content, spec)
                        self.assertEqual(response.status, 403)
                        self.assertIn(f"{hook} while the guarded Pod {name} {REFUSAL}", response.text)
                for spec in (REMOVAL | RECREATE, {"minReadySeconds": 1}, {"replicas": 0}):
                    self.assertEqual(self.update(content, spec).status, 200, spec)
                with self.assertRaisesRegex(Refused, REFUSAL):
                    self.apply(workload("Deployment", content["metadata"]["name"], {}), "--server-side")
            finally:
                self.hooks[hook].restart()

    def test_only_the_pods_of_the_workload_count_whatever_its_selector(self):
        content = self.deployment(name="web")
        content["spec"]["selector"] = {"matchExpressions": [{"key": "app", "operator": "In", "values": ["web"]}]}
        self.start(content)
        for name in ("we", "web-2"):
            other = self.deployment(name=name, replicas=0)
            other["spec"]["selector"]["matchLabels"] = other["spec"]["template"]["metadata"]["labels"] = {"app": "web"}
            self.apply(other)
            self.assertEqual(self.update(other, REMOVAL).status, 200)

    def test_a_pod_counts_although_its_template_has_the_queue_label(self):
        content = self.deployment()
        content["spec"]["template"]["metadata"]["labels"] = {
            **content["spec"]["selector"]["matchLabels"], f"{LOCK}.kaidotio.github.io/queue": "waiting"}
        self.start(content)

    def test_a_pod_counts_although_kubernetes_has_shortened_the_name_of_its_replica_set(self):
        content = self.deployment()
        content["metadata"]["name"] = "w" * 250
        self.start(content)

    def test_a_pod_counts_before_it_has_a_node(self):
        content = self.deployment()
        content["spec"]["template"]["spec"] |= {"nodeName": "", "schedulerName": "none"}
        self.start(content)

    def test_a_terminating_pod_counts_until_its_lock_has_expired(self):
        content = self.deployment()
        name = self.start(content)
        self.patch(content, {"spec": {"replicas": 0}})
        poll(lambda: "deletionTimestamp" in self.cluster.read("pods", self.namespace_a, name)["metadata"], "it terminates")
        self.wait_for_refusal(content)
        self.cluster.patch("pods", self.namespace_a, name, {"metadata": {"ownerReferences": None}})
        self.wait_for_refusal(content)
        self.hooks[LOCK].stop()
        self.addCleanup(self.hooks[LOCK].restart)
        label = {"metadata": {"labels": {f"{LOCK}.kaidotio.github.io/condition": "unreachable"}}}
        self.api.send("PATCH", path("pods", self.namespace_a, name), label, self.cluster.token(LOCK, LOCK))
        self.wait_for_consent(content)

    def test_the_strategy_cannot_change_back_until_the_guarded_pod_has_ended(self):
        content = self.deployment()
        name = self.start(content)
        self.assertEqual(self.update(content, REMOVAL | RECREATE, dry_run=False).status, 200)
        self.wait_for_refusal(content, ROLLING)
        self.cluster.report(name, self.namespace_a, {"phase": "Succeeded"})
        self.wait_for_consent(content, ROLLING)

    def test_hot_standbys_count_and_get_a_warning_with_recreate(self):
        content = self.deployment(replicas=2, standby="ready")
        self.start(content)
        self.assertIn("all replicas run", self.patch(content, {"spec": REMOVAL | RECREATE}))

    def test_a_stateful_set_passes_and_a_cron_job_gets_a_warning(self):
        content = workload("StatefulSet", "ledger", guards([LOCK], "ledger"))
        self.create(content)
        self.pods("app=ledger")
        self.assertEqual(self.cluster.patch("statefulsets", self.namespace_a, "ledger", {"spec": REMOVAL}), "")
        self.create(cron_job("backup", guards([LOCK], "backup")))
        self.assertIn("the next Job can overlap", self.cluster.patch(
            "cronjobs", self.namespace_a, "backup", {"spec": {"jobTemplate": {"spec": REMOVAL}}}))

    def test_a_daemon_set_is_refused_only_with_a_surge(self):
        def surge(value):
            return {"updateStrategy": {"rollingUpdate": {"maxSurge": value, "maxUnavailable": int(value in (0, "0%"))}}}

        content = workload("DaemonSet", "agent", guards([LOCK], "agent"), **surge(1))
        del content["spec"]["replicas"]
        # This cluster has no DaemonSet controller.
        own = pod("agent-a", guards([LOCK], "agent"))
        own["metadata"] |= {"labels": {"app": "agent", "controller-revision-hash": "1"}, "ownerReferences": [{
            "apiVersion": "apps/v1", "kind": "DaemonSet", "name": "agent", "controller": True,
            "uid": self.create(content)["metadata"]["uid"]}]}
        self.create(own)
        message = self.wait_for_refusal(content)
        for spec, status in ((surge("10%"), 403), (surge(0), 200), (surge("0%"), 200),
                             ({"updateStrategy": {"type": "OnDelete"}}, 200)):
            self.assertEqual(self.update(content, REMOVAL | spec).status, status, spec)
        self.shell(*commands_in(message))
        self.assertEqual(self.update(content, REMOVAL).status, 200)

    def adopt(self, hook, **annotations):
        """Guards a Deployment whose Pod is Ready, and returns it with that Pod's name once it has a guarded one too."""
        content = workload("Deployment", "web", {})
        self.apply(content)
        old = self.pods("app=web")[0]["metadata"]["name"]
        self.cluster.report(old, self.namespace_a, READY)
        self.patch(content, {"spec": {"template": {"metadata": {"annotations": guards([hook], "key") | {
            f"{hook}.kaidotio.github.io/{name}": value for name, value in annotations.items()}}}}})
        self.pods("app=web", 2)
        poll(lambda: (status := self.stored(content)["status"]).get("replicas") == 2 and status.get("readyReplicas"),
             "the controller has seen both Pods")
        return content, old

    def test_an_adoption_can_be_undone_while_its_old_pod_runs(self):
        for hook, annotations in ((LOCK, {}), (LOCK, {"standby": "ready"}), (SEMAPHORE, {}), (SEMAPHORE, {"length": "3"})):
            with self.subTest(hook, **annotations):
                self.setUp()
                _, old = self.adopt(hook, **annotations)
                if "length" in annotations:
                    self.pods(f"{hook}.kaidotio.github.io/managed,!{hook}.kaidotio.github.io/condition")
                self.kubectl("rollout", "undo", "deployment/web")
                self.assertNotIn("deletionTimestamp", self.cluster.read("pods", self.namespace_a, old)["metadata"])

    def finish_adoption(self, content):
        """Ends the unguarded Pod, and returns the guarded one once it runs."""
        self.patch(content, {"spec": {"replicas": 0}})
        for each in self.cluster.items("pods", self.namespace_a):
            poll(lambda: "deletionTimestamp" in self.cluster.read("pods", self.namespace_a, each["metadata"]["name"])["metadata"],
                 "it terminates")
            self.cluster.delete("pods", self.namespace_a, each["metadata"]["name"], force=True)
        self.patch(content, {"spec": {"replicas": 1}})
        return self.run_pod(self.pods(f"app=web,!{LOCK}.kaidotio.github.io/condition")[0])

    def test_rollout_undo_passes_after_either_command_of_the_message(self):
        for choice in (0, 1):
            with self.subTest(choice):
                self.setUp()
                self.finish_adoption(self.adopt(LOCK)[0])
                with self.assertRaisesRegex(Refused, REFUSAL) as caught:
                    self.kubectl("rollout", "undo", "deployment/web")
                self.shell(commands_in(str(caught.exception))[choice])
                self.kubectl("rollout", "undo", "deployment/web")

    def test_helm_can_neither_roll_back_past_the_guard_nor_drop_it(self):
        chart = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (chart / "Chart.yaml").write_text("apiVersion: v2\nname: web\nversion: 1.0.0\n")
        (chart / "templates").mkdir()
        text = json.dumps(workload("Deployment", "web", "ANNOTATIONS"))
        (chart / "templates/web.yaml").write_text(text.replace('"ANNOTATIONS"', "{{ toJson .Values.annotations }} "))
        for program, options in (("helm-3", ()), ("helm", ("--force-conflicts",))):
            with self.subTest(program):
                self.setUp()
                self.addCleanup(self.cluster.delete, "deployments", self.namespace_a, "web")

                def helm(*words):
                    return self.cluster.run(ROOT / ".build/tools" / program, *words, f"--namespace={self.namespace_a}")

                self.assertEqual(helm("install", "web", chart).returncode, 0)
                old = self.pods("app=web")[0]["metadata"]["name"]
                self.cluster.report(old, self.namespace_a, {"phase": "Running"})
                done = helm("upgrade", "web", chart, f"--set-json=annotations={json.dumps(guards([LOCK], 'key'))}")
                self.assertEqual(done.returncode, 0, done.stdout)
                self.pods("app=web", 2)
                content = workload("Deployment", "web", {})
                self.finish_adoption(content)
                self.assertIn(REFUSAL, helm("upgrade", "web", chart, "--set=tag=2").stdout)
                message = helm("rollback", "web", "1").stdout
                self.assertIn(REFUSAL, message)
                self.shell(commands_in(message)[1])
                done = helm("rollback", "web", "1", *options)
                self.assertEqual(done.returncode, 0, done.stdout)
