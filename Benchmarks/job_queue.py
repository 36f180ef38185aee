"""A queue of Jobs for one lock, in a cluster of lease_cluster.py with the real Job controller."""

import collections
import fcntl
import time

from lease_cluster import HOOK, Cluster
from sidecar_fleet import RUNNING, Fleet, is_write
from testbed import eventually

JOBS, PODS = "/apis/batch/v1/namespaces/default/jobs", "/api/v1/namespaces/default/pods"
NODE = "worker"
TEMPLATE = {
    "metadata": {"annotations": {f"{HOOK}.kaidotio.github.io/{name}": value for name, value in {
        "exactly-one-pod": "true", "key": "queue", "expiration": "60"}.items()}},
    "spec": {"restartPolicy": "Never", "containers": [{"name": "app", "image": "app", "command": ["/app"]}]}}


def timestamp():
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())


class JobQueue:
    """One Job always holds the lock, with a real sidecar. This class acts as the scheduler and the kubelet."""

    def __init__(self, stack, binaries, revision=None):
        self._cluster = Cluster(stack, binaries, ["job"], revision=revision)
        self._api, self._fleet = self._cluster.api, Fleet(stack, self._cluster, binaries)
        self._webhooks = [self._cluster.processes[f"webhook {number}"] for number in (1, 2)]
        self._submitted = self._turn = 0
        self._api.create("/api/v1/nodes", {
            "metadata": {"name": NODE}, "status": {"conditions": [{"type": "Ready", "status": "True"}]}})
        # The API server taints a new node as not ready, and no node controller runs here.
        self._api.request("PATCH", f"/api/v1/nodes/{NODE}", {"spec": {"taints": None}})
        self.fill(0)
        self._start(self._admitted_pod())

    @property
    def cpu(self):
        """The CPU seconds of both webhook replicas."""
        return sum(webhook.cpu for webhook in self._webhooks)

    @property
    def memory(self):
        """The resident MiB of the larger replica."""
        return max(webhook.memory("VmRSS")[0] for webhook in self._webhooks)

    def writes(self):
        """Returns a Counter of all writes so far, by verb, resource and status."""
        return collections.Counter({name: count for name, count in self._cluster.counters()[0].items() if is_write(name)})

    def fill(self, waiting):
        """Submits Jobs until that many wait."""
        while self._submitted <= self._turn + waiting:
            self._api.create(JOBS, {"metadata": {"name": f"job-{self._submitted}"}, "spec": {"template": TEMPLATE}})
            self._submitted += 1

    def hand_over(self):
        """Ends the holder and runs the next Job. Returns the milliseconds until that Job's Pod had no gate."""
        if not self._api.request("GET", f"{JOBS}/job-{self._turn + 1}")[1]["spec"]["suspend"]:
            raise SystemExit(f"invalid run: job-{self._turn + 1} was resumed before its turn")
        self._turn, start = self._turn + 1, time.monotonic()
        self._fleet.supervisors[-1].close()
        self._report("Running", sidecar="running", app="terminated")
        self._sidecar.process.terminate()
        self._sidecar.process.wait(60)
        self._report("Succeeded", sidecar="terminated", app="terminated")
        pod = self._admitted_pod()
        milliseconds = 1000 * (time.monotonic() - start)
        self._start(pod)
        return milliseconds

    def _admitted_pod(self):
        def find():
            pods = self._api.request("GET", f"{PODS}?labelSelector=job-name=job-{self._turn}")[1]["items"]
            return next((pod for pod in pods if not pod["spec"].get("schedulingGates")), None)
        return eventually(find, f"job-{self._turn} is next")

    def _start(self, pod):
        name = pod["metadata"]["name"]
        self._api.create(f"{PODS}/{name}/binding", {"metadata": {"name": name}, "target": {"name": NODE}})
        self._pod, self._started = self._api.request("GET", f"{PODS}/{name}")[1], timestamp()
        self._report("Pending", sidecar="waiting", app="waiting")
        self._sidecar = self._fleet.start(self._pod, self._cluster.pod_token(self._pod))
        self._report("Pending", sidecar="running", app="waiting")
        self._sidecar.wait_until(lambda: "lock acquired" in self._sidecar.output, "the Job's Pod acquires the lock")
        fcntl.lockf(self._fleet.supervisors[-1], fcntl.LOCK_SH, 1, RUNNING)
        self._report("Running", sidecar="running", app="running")

    def _report(self, phase, sidecar, app):
        """Writes the holder's status as a kubelet does. `sidecar` and `app` are the states of these containers."""
        states = {"waiting": {"reason": "PodInitializing"}, "running": {"startedAt": self._started},
                  "terminated": {"exitCode": 0, "reason": "Completed", "startedAt": self._started, "finishedAt": timestamp()}}

        def status(container, state):
            is_up = state == "running" and phase == "Running"
            return {"name": container["name"], "image": container["image"], "imageID": "", "restartCount": 0,
                    "started": is_up, "ready": is_up, "state": {state: states[state]}}

        spec, other = self._pod["spec"], "waiting" if sidecar == "waiting" else "terminated"
        conditions = {"PodScheduled": True, "PodReadyToStartContainers": sidecar == "running", "Initialized": app != "waiting",
                      "ContainersReady": app == "running", "Ready": app == "running"}
        code, answer = self._api.request("PATCH", f"{PODS}/{self._pod['metadata']['name']}/status", {"status": {
            "phase": phase, "startTime": self._started,
            "conditions": [{"type": kind, "status": str(value), "lastTransitionTime": timestamp()}
                           for kind, value in conditions.items()],
            "initContainerStatuses": [status(each, sidecar if "restartPolicy" in each else other)
                                      for each in spec["initContainers"]],
            "containerStatuses": [status(each, app) for each in spec["containers"]]}})
        if code != 200:
            raise SystemExit(f"invalid run: the Pod's status was refused: {answer}")
