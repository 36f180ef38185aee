"""Admission of Pods that workload controllers create."""

import time

from api import poll
from fixture import Case
from manifests import LOCK, SEMAPHORE, cron_job, hook_annotations, job, workload


class Workloads(Case):
    def job_pods(self, name, count=1):
        return self.pods(f"job-name={name}", count)

    def wait_for_condition(self, plural, name, condition):
        poll(lambda: any((found["type"], found["status"]) == (condition, "True")
                         for found in self.api.read(plural, self.namespace_a, name)["status"].get("conditions", [])),
             f"{name} is {condition}")

    def test_of_two_deployments_with_one_key_the_second_comes_next(self):
        annotations = hook_annotations(LOCK, self.unique("key"))
        blue, green = self.unique("blue"), self.unique("green")
        self.create(workload("Deployment", blue, annotations))
        running = self.run_pod(self.pods(f"app={blue}")[0])
        self.wait_for_condition("deployments", blue, "Available")
        self.create(workload("Deployment", green, annotations))
        self.wait_for_condition("deployments", green, "ReplicaFailure")
        owner = self.api.items("replicasets", self.namespace_a, labelSelector=f"app={green}")[0]
        text = self.event(owner["metadata"]["name"], "lock already taken")
        self.assertIn(f'Error creating: admission webhook "{LOCK}.kaidotio.github.io" denied the request:', text)
        self.assertIn(running.name, text)

        self.cluster.kubectl("scale", f"deployment/{blue}", "--replicas=0", namespace=self.namespace_a)
        # Until then the ReplicaSet would replace the Pod, and the replacement would take the lock.
        poll(lambda: "deletionTimestamp" in self.api.read("pods", self.namespace_a, running.name)["metadata"],
             "the first Pod is deleted")
        running.end()
        self.run_pod(self.pods(f"app={green}")[0])
        self.assertEqual(self.api.items("pods", self.namespace_a, labelSelector=f"app={blue}"), [])

    def test_a_deployment_that_recreates_its_pod_rolls_out(self):
        name = self.unique("web")
        content = workload("Deployment", name, hook_annotations(LOCK, self.unique("key")), strategy={"type": "Recreate"})
        self.create(content)
        old = self.run_pod(self.pods(f"app={name}")[0])
        self.cluster.kubectl("set", "image", f"deployment/{name}", "app=example.test/app:2", namespace=self.namespace_a)
        poll(lambda: "deletionTimestamp" in self.api.read("pods", self.namespace_a, old.name)["metadata"],
              "the old Pod is deleted")
        old.end()
        found = self.pods(f"app={name}")[0]
        self.assertEqual(found["spec"]["containers"][0]["image"], "example.test/app:2")
        self.run_pod(found)

    def test_the_next_job_starts_when_one_is_done(self):
        annotations = hook_annotations(LOCK, self.unique("key"))
        names = [self.unique("import"), self.unique("export")]
        self.create(job(names[0], annotations))
        running = self.run_pod(self.job_pods(names[0])[0])
        self.create(job(names[1], annotations))
        self.event(names[1], "lock already taken")
        running.finish()
        self.wait_for_condition("jobs", names[0], "Complete")
        self.run_pod(self.job_pods(names[1])[0]).finish()
        self.wait_for_condition("jobs", names[1], "Complete")

    def test_a_cron_job_overlaps_neither_with_itself_nor_with_a_manual_run(self):
        name, now = self.unique("backup"), time.time()
        self.create(cron_job(name, hook_annotations(LOCK, self.unique("key"))))
        # The controller catches up on a missed run at once, so the test need not wait for a full minute.
        self.api.patch("cronjobs", self.namespace_a, name, {"status": {
            "lastScheduleTime": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(now - 3600))}}, "status")

        def run_missed(minutes_ago):
            """Returns the name of the Job, which the controller derives from the scheduled minute."""
            minute = int(now // 60) - minutes_ago
            schedule = time.strftime("%M %H * * *", time.gmtime(minute * 60))
            # A new schedule alone does not make the controller look for missed runs.
            for spec in ({"suspend": True, "schedule": schedule}, {"suspend": False}):
                self.api.patch("cronjobs", self.namespace_a, name, {"spec": spec})
            return f"{name}-{minute}"

        running = self.run_pod(self.job_pods(run_missed(20))[0])
        waiting = [run_missed(10), f"{name}-manual"]
        self.cluster.kubectl("create", "job", waiting[1], f"--from=cronjob/{name}", namespace=self.namespace_a)
        for each in waiting:
            self.event(each, "lock already taken")
        selector = f"job-name in ({','.join(waiting)})"
        self.assertEqual(self.api.items("pods", self.namespace_a, labelSelector=selector), [])
        running.finish()
        self.pods(selector, 1)

    def test_a_stateful_set_takes_as_many_permits_as_there_are(self):
        name = self.unique("shard")
        self.create(workload("StatefulSet", name, hook_annotations(SEMAPHORE, self.unique("key"), length="2"), replicas=3,
                             serviceName=name, podManagementPolicy="Parallel"))
        pods = self.pods(f"app={name}", 2)
        self.assertLess({found["metadata"]["name"] for found in pods}, {f"{name}-{number}" for number in range(3)})
        self.assertIn("failed error: admission webhook", self.event(name, "no semaphore available"))
        running = [self.run_pod(found) for found in pods]
        self.api.delete("pods", self.namespace_a, running[0].name)
        running[0].end()
        # The replacement is Pod 0 or Pod 2, whichever is created first.
        self.pods(f"app={name}", 2)
