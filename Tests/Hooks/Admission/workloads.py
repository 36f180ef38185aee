"""Admission of Pods that workload controllers create."""

import time

from fixture import ChartCase, finish
from manifests import LOCK, SEMAPHORE, cron_job, hook_annotations, workload


class Workloads(ChartCase):
    def job_pods(self, name, count=1):
        return self.pods(f"job-name={name}", count)

    def test_a_deployment_that_recreates_its_pod_rolls_out(self):
        name = self.unique("web")
        content = workload("Deployment", name, hook_annotations(LOCK, self.unique("key")), strategy={"type": "Recreate"})
        self.create(content)
        old = self.run_pod(self.pods(f"app={name}")[0])
        self.cluster.patch("deployments", self.namespace_a, name, [
            {"op": "replace", "path": "/spec/template/spec/containers/0/image", "value": "example.test/app:2"}])
        old.wait_until_ended()
        found = self.pods(f"app={name}")[0]
        self.assertEqual(found["spec"]["containers"][0]["image"], "example.test/app:2")
        self.run_pod(found)

    def test_a_cron_job_overlaps_neither_with_itself_nor_with_a_manual_run(self):
        name, now = self.unique("backup"), time.time()
        self.create(cron_job(name, hook_annotations(LOCK, self.unique("key"))))
        # The controller catches up on a missed run at once, so the test need not wait for a full minute.
        self.cluster.patch("cronjobs", self.namespace_a, name, {"status": {
            "lastScheduleTime": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(now - 3600))}}, "status")

        def run_missed(minutes_ago):
            """Returns the name of the Job, which the controller derives from the scheduled minute."""
            minute = int(now // 60) - minutes_ago
            schedule = time.strftime("%M %H * * *", time.gmtime(minute * 60))
            # A new schedule alone does not make the controller look for missed runs.
            for spec in ({"suspend": True, "schedule": schedule}, {"suspend": False}):
                self.cluster.patch("cronjobs", self.namespace_a, name, {"spec": spec})
            return f"{name}-{minute}"

        running = self.run_pod(self.job_pods(run_missed(20))[0])
        waiting = [run_missed(10), f"{name}-manual"]
        self.cluster.kubectl("create", "job", waiting[1], f"--from=cronjob/{name}", "--namespace", self.namespace_a)
        for each in waiting:
            self.event(each, "Queued for a lock")
        selector = f"job-name in ({','.join(waiting)})"
        self.assertEqual(self.cluster.items("pods", self.namespace_a, labelSelector=selector), [])
        finish(running)
        self.pods(selector, 1)

    def test_the_first_guarded_run_waits_for_an_unguarded_job_that_was_started_by_hand(self):
        name = self.unique("backup")
        self.create(cron_job(name, {}))
        self.cluster.kubectl("create", "job", f"{name}-early", f"--from=cronjob/{name}", "--namespace", self.namespace_a)
        unguarded = self.job_pods(f"{name}-early")[0]["metadata"]["name"]
        self.cluster.patch("cronjobs", self.namespace_a, name, {
            "spec": {"jobTemplate": cron_job(name, hook_annotations(LOCK, self.unique("key")))["spec"]["jobTemplate"]}})
        self.cluster.kubectl("create", "job", f"{name}-late", f"--from=cronjob/{name}", "--namespace", self.namespace_a)
        guarded = self.job_pods(f"{name}-late")[0]["metadata"]
        self.assertEqual(guarded["labels"][f"{LOCK}.kaidotio.github.io/condition"], "deferred")
        self.event(guarded["name"], unguarded)

    def test_a_stateful_set_takes_as_many_permits_as_there_are(self):
        name = self.unique("shard")
        self.create(workload("StatefulSet", name, hook_annotations(SEMAPHORE, self.unique("key"), length="2"), replicas=3,
                             serviceName=name, podManagementPolicy="Parallel"))
        pods = self.pods(f"app={name}", 2)
        self.assertLess({found["metadata"]["name"] for found in pods}, {f"{name}-{number}" for number in range(3)})
        self.assertIn("failed error: admission webhook", self.event(name, "no semaphore available"))
        self.run_pod(pods[0]).delete()
        # The replacement is Pod 0 or Pod 2, whichever is created first.
        self.pods(f"app={name}", 2)
