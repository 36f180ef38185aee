"""One Pod on its own node: the order of its containers, its status, and the faults of that node."""

import contextlib
import http.client
import threading
import time

from testbed import eventually

from . import volumes
from .container import TICK, Container, timestamp

FINAL_PHASES = ("Succeeded", "Failed")


class Pod:
    """A Pod that the kubelet runs. `object` is its latest version in the API server."""

    def __init__(self, kubelet, stored):
        self.api, self.runtime, self.variables = kubelet.api, kubelet.runtime, kubelet.variables
        self.object, self._latest, self.network = stored, stored, kubelet.network
        self.name, self.namespace, self.uid = (stored["metadata"][key] for key in ("name", "namespace", "uid"))
        self.path = f"/api/v1/namespaces/{self.namespace}/pods/{self.name}"
        self.node, self.ip = stored["spec"]["nodeName"], next(kubelet.network.pod_addresses)
        self.folder = kubelet.folder / self.uid
        self.folder.mkdir()
        self.containers = [Container(self, spec, kind == "initContainers")
                           for kind in ("initContainers", "containers") for spec in stored["spec"].get(kind, [])]
        # Seconds before a container's second and later restarts.
        self.backoff = 1
        self.is_ending, self.is_dead, self.is_cut_off = threading.Event(), threading.Event(), False
        self._has_kubelet = True
        self._start_time, self._deadline, self._reported, self._conditions = timestamp(), None, None, {}
        self.thread = threading.Thread(target=self._run, daemon=True)

    # What a test can see.

    @property
    def labels(self):
        return self.object["metadata"].get("labels", {})

    @property
    def is_ready(self):
        return not self.is_ending.is_set() and all(container.is_ready or container.is_init for container in self.containers)

    @property
    def phase(self):
        results = [container for container in self.containers if not container.is_sidecar]
        if self.is_ending.is_set() and not any(container.thread.is_alive() for container in self.containers):
            return "Succeeded" if all(each.has_succeeded for each in results) else "Failed"
        return "Running" if all(container.starts for container in self.containers) else "Pending"

    @property
    def output(self):
        return "".join(f"--- {self.name}/{container.name}\n{container.output[-3000:]}" for container in self.containers)

    def container(self, name):
        return next(container for container in self.containers if container.name == name)

    def port(self, port):
        """Resolves the name or the number of a port to a number."""
        return next((entry["containerPort"] for container in self.containers
                     for entry in container.spec.get("ports", []) if entry.get("name") == port), port)

    def wait_until(self, condition, description):
        """Polls like `eventually`, and shows the containers' output if that fails."""
        try:
            return eventually(condition, f"{self.name}: {description}")
        except AssertionError as error:
            raise AssertionError(f"{error}\n{self.output}") from None

    def wait_until_ended(self):
        """Returns once all containers have ended, and the API server knows."""
        self.wait_until(lambda: self._reported and self._reported["phase"] in FINAL_PHASES, "it has ended")

    def delete(self):
        """Deletes the Pod gracefully, and returns once the kubelet has removed it."""
        self.api.request("DELETE", self.path)
        self.wait_until(lambda: not self.thread.is_alive(), "it is gone")

    # Faults.

    def fail_node(self):
        """Kills all processes, and reports nothing ever again."""
        self.is_dead.set()
        self.is_ending.set()
        self.thread.join()

    def stop_kubelet(self):
        """Leaves the processes and the network alone, but never follows or reports the Pod again."""
        self._has_kubelet = False
        taint = {"key": "node.kubernetes.io/unreachable", "effect": "NoSchedule"}
        self.api.request("PATCH", f"/api/v1/nodes/{self.node}", {"spec": {"taints": [taint]}})

    def partition(self):
        """Cuts the node off from the API server, all Services and the stores."""
        self.is_cut_off = True
        self.network.partition(self.ip)

    def heal(self):
        self.is_cut_off = False
        self.network.heal(self.ip)

    # The kubelet's part.

    @property
    def has_time_left(self):
        return not self.is_dead.is_set() and time.monotonic() < self._deadline

    def update(self, stored):
        """Takes note of a new version, or of None if the Pod is gone from the API server."""
        self._latest = stored

    def _run(self):
        pending, has_volumes = list(self.containers), False
        while not self.is_dead.is_set():
            # The API server may be down.
            with contextlib.suppress(OSError, http.client.HTTPException, volumes.Missing):
                if self._has_kubelet and not self.is_cut_off:
                    if self._synchronize():
                        break
                    has_volumes = has_volumes or self._write_volumes(lambda _: True)
            if has_volumes and not self.is_ending.is_set():
                self._start_next(pending)
            if self._has_kubelet and self._has_finished():
                self._end(self.object["spec"]["terminationGracePeriodSeconds"])
            self.is_dead.wait(TICK)
        for container in self.containers:
            if container.thread.is_alive():
                container.thread.join()

    def _has_finished(self):
        """Whether an init container has failed for good, or all ordinary containers have ended."""
        results = [container for container in self.containers if not container.is_sidecar]
        return all(each.is_done for each in results) or any(
            each.is_init and each.is_done and not each.has_succeeded for each in results)

    def _start_next(self, pending):
        """Starts the next container once the init containers have succeeded and the sidecars have started."""
        for previous in self.containers[:len(self.containers) - len(pending)][-1:]:
            if (previous.is_init and not previous.has_succeeded) or (previous.is_sidecar and not previous.is_started):
                return
        if pending:
            pending.pop(0).thread.start()

    def _write_volumes(self, is_selected):
        for volume in filter(is_selected, self.object["spec"].get("volumes", [])):
            volumes.write(self, volume)
        return True

    def _end(self, grace_period):
        # The kubelet allows at least two seconds.
        self._deadline = min(self._deadline or float("inf"), time.monotonic() + max(grace_period, 2))
        self.is_ending.set()

    def _synchronize(self):
        """Follows the stored Pod and reports the status. Returns whether there is nothing left to do."""
        if (latest := self._latest) is None:
            self._end(0)
            return self.phase in FINAL_PHASES
        if latest is not self.object:
            self.object = latest
            self._write_volumes(lambda volume: "downwardAPI" in volume)
        if is_deleted := "deletionTimestamp" in latest["metadata"]:
            self._end(latest["metadata"]["deletionGracePeriodSeconds"])
        if (status := self._status()) != self._reported:
            others = [each for each in latest["status"].get("conditions", []) if each["type"] not in self._conditions]
            code, _ = self.api.request("PATCH", f"{self.path}/status", {
                "metadata": {"uid": self.uid}, "status": status | {"conditions": status["conditions"] + others}})
            if code != 200:
                return False
            self._reported = status
        if is_deleted and status["phase"] in FINAL_PHASES:
            code, _ = self.api.request("DELETE", self.path, {"gracePeriodSeconds": 0, "preconditions": {"uid": self.uid}})
            return code == 200
        return False

    def _status(self):
        # First, so that a final phase never comes with the status of a running container.
        phase = self.phase
        count = len(self.object["spec"].get("initContainers", []))
        for kind, is_true in (("Initialized", self.containers[count].thread.ident is not None),
                              ("ContainersReady", self.is_ready), ("Ready", self.is_ready)):
            if self._conditions.get(kind, {}).get("status") != str(is_true):
                self._conditions[kind] = {"type": kind, "status": str(is_true), "lastTransitionTime": timestamp()}
        if phase in FINAL_PHASES:
            self._conditions["ContainersReady"] = self._conditions["ContainersReady"] | {
                "reason": "PodCompleted" if phase == "Succeeded" else "PodFailed"}
        statuses = [container.status for container in self.containers]
        return {"phase": phase, "podIP": self.ip, "startTime": self._start_time, "conditions": [*self._conditions.values()],
                "initContainerStatuses": statuses[:count], "containerStatuses": statuses[count:]}
