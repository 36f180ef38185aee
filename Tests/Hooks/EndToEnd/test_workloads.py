"""Pods that controllers make: who is admitted, who waits, who comes next."""

from manifests import LOCK, SEMAPHORE, cron_job, guards, job, workload
from servers import until
from stage import Case


class Workloads(Case):
    needs_controllers = True

    def job_pods(self, name, count=1):
        return self.pods(f"job-name={name}", count)

    def test_of_two_deployments_with_one_key_the_second_comes_next(self):
        annotations = guards(LOCK, self.unique("key"))
        blue, green = self.unique("blue"), self.unique("green")
        self.create(workload("Deployment", blue, annotations))
        running = self.run_pod(self.pods(f"app={blue}")[0])
        self.cluster.kubectl("wait", "--for=condition=Available", f"deployment/{blue}", "--timeout=60s",
                             namespace=self.home)
        self.create(workload("Deployment", green, annotations))
        self.cluster.kubectl("wait", "--for=condition=ReplicaFailure", f"deployment/{green}", "--timeout=60s",
                             namespace=self.home)
        owner = self.api.items("replicasets", self.home, labelSelector=f"app={green}")[0]
        text = self.event(owner["metadata"]["name"], "lock already taken")
        self.assertIn(f'Error creating: admission webhook "{LOCK}.kaidotio.github.io" denied the request:', text)
        self.assertIn(running.name, text)

        self.cluster.kubectl("scale", f"deployment/{blue}", "--replicas=0", namespace=self.home)
        running.end()
        self.run_pod(self.pods(f"app={green}")[0])
        self.assertEqual(self.api.items("pods", self.home, labelSelector=f"app={blue}"), [])

    def test_a_deployment_that_recreates_its_pod_rolls_out(self):
        name = self.unique("web")
        content = workload("Deployment", name, guards(LOCK, self.unique("key")), strategy={"type": "Recreate"})
        self.create(content)
        old = self.run_pod(self.pods(f"app={name}")[0])
        self.cluster.kubectl("set", "image", f"deployment/{name}", "app=example.test/app:2", namespace=self.home)
        until(lambda: "deletionTimestamp" in self.api.read("pods", self.home, old.name)["metadata"],
              "the old Pod is deleted")
        old.end()
        found = self.pods(f"app={name}")[0]
        self.assertEqual(found["spec"]["containers"][0]["image"], "example.test/app:2")
        self.run_pod(found)

    def test_a_rolling_update_is_told_what_to_do(self):
        name = self.unique("web")
        self.create(workload("Deployment", name, guards(LOCK, self.unique("key"))))
        old = self.run_pod(self.pods(f"app={name}")[0])
        self.cluster.kubectl("set", "image", f"deployment/{name}", "app=example.test/app:2", namespace=self.home)
        new = until(lambda: next((found["metadata"]["name"] for found in self.api.items(
            "replicasets", self.home, labelSelector=f"app={name}")
            if found["metadata"]["name"] not in old.name), None), "there is a second ReplicaSet")
        self.assertIn("lock already taken", self.event(new, "denied the request"))

    def test_the_next_job_starts_when_one_is_done(self):
        annotations = guards(LOCK, self.unique("key"))
        names = [self.unique("import"), self.unique("export")]
        self.create(job(names[0], annotations))
        running = self.run_pod(self.job_pods(names[0])[0])
        self.create(job(names[1], annotations))
        self.event(names[1], "lock already taken")
        running.finish()
        self.cluster.kubectl("wait", "--for=condition=Complete", f"job/{names[0]}", "--timeout=60s",
                             namespace=self.home)
        self.run_pod(self.job_pods(names[1])[0]).finish()
        self.cluster.kubectl("wait", "--for=condition=Complete", f"job/{names[1]}", "--timeout=60s",
                             namespace=self.home)

    def test_a_cron_job_does_not_overlap_with_itself(self):
        name = self.unique("tick")
        annotations = guards(LOCK, self.unique("key"))
        content = cron_job(name, annotations)
        # Its first Pod has to stay for a minute, which none does on a node that is not there.
        content["spec"]["jobTemplate"]["spec"]["template"]["spec"].update(nodeName="", schedulerName="nobody")
        self.create(content)

        def jobs():
            names = [item["metadata"]["name"] for item in self.api.items("jobs", self.home)]
            return sum(each.startswith(f"{name}-") for each in names) > 1

        # Time goes as fast as ever in clusters that are not scripted.
        until(jobs, "there are two Jobs", 150)
        self.event(f"{name}-", "lock already taken")
        found = [item for item in self.api.items("pods", self.home)
                 if annotations.items() <= item["metadata"].get("annotations", {}).items()]
        self.assertEqual(len(found), 1)

    def test_a_job_by_hand_does_not_overlap_with_another(self):
        name = self.unique("backup")
        self.create(cron_job(name, guards(LOCK, self.unique("key")), suspend=True))
        jobs = [f"{name}-{number}" for number in (1, 2)]
        for each in jobs:
            self.cluster.kubectl("create", "job", each, f"--from=cronjob/{name}", namespace=self.home)
            if each == jobs[0]:
                running = self.run_pod(self.job_pods(each)[0])
        self.event(jobs[1], "lock already taken")
        running.finish()
        self.job_pods(jobs[1])

    def test_a_stateful_set_takes_as_many_permits_as_there_are(self):
        name = self.unique("shard")
        self.create(workload("StatefulSet", name, guards(SEMAPHORE, self.unique("key"), length="2"), replicas=3,
                             serviceName=name, podManagementPolicy="Parallel"))
        pods = self.pods(f"app={name}", 2)
        self.assertLess({found["metadata"]["name"] for found in pods}, {f"{name}-{number}" for number in range(3)})
        self.assertIn("failed error: admission webhook", self.event(name, "no semaphore available"))
        running = [self.run_pod(found) for found in pods]
        self.cluster.kubectl("delete", "pod", running[0].name, "--wait=false", namespace=self.home)
        running[0].end()
        # Whoever asks first: number 0 again, or number 2.
        self.pods(f"app={name}", 2)
