"""The stand-in for the scheduler and for the kubelets of all nodes."""

import contextlib
import http.client
import itertools
import threading

from testbed import eventually

from .pod import Pod


class Kubelet:
    """Gives each unscheduled Pod a node of its own, and runs it there.

    A Pod that names its node or another scheduler is left alone until a test calls `run`.
    `variables` are added to every container, as the kubelet adds the API server's address.
    """

    def __init__(self, api, network, folder, runtime):
        self.api, self.network, self.folder, self.runtime = api, network, folder, runtime
        self.variables = {
            "KUBERNETES_SERVICE_HOST": "127.0.0.1", "KUBERNETES_SERVICE_PORT": str(network.expose(api.port).port)}
        self._pods, self._stored, self._scheduled, self._nodes = {}, {}, set(), itertools.count(1)
        self._lock, self._is_stopped = threading.RLock(), threading.Event()
        for path, handle in (("/api/v1/pods", self._update_pods),
                             ("/api/v1/services", lambda services: network.update_services(services.values()))):
            threading.Thread(target=self._follow, args=[path, handle], daemon=True).start()

    @property
    def pods(self):
        """All Pods that it has run, oldest first."""
        return list(self._pods.values())

    def pod(self, stored):
        """Waits until it has taken up a stored Pod, and returns that."""
        return eventually(lambda: self._pods.get(stored["metadata"]["uid"]), f"{stored['metadata']['name']} has a node")

    def run(self, stored):
        """Starts a stored Pod that has a node, and returns it. The caller may have changed its containers."""
        uid = stored["metadata"]["uid"]
        eventually(lambda: uid in self._stored, "the kubelet sees the Pod")
        with self._lock:
            self._pods[uid] = pod = Pod(self, stored)
            pod.update(self._stored.get(uid))
            pod.thread.start()
        return pod

    def stop(self):
        with self._lock:
            self._is_stopped.set()
        for pod in self.pods:
            pod.fail_node()

    def _follow(self, path, handle):
        """Calls `handle` with all objects by UID after each change, also across restarts of the API server."""
        while not self._is_stopped.wait(0.1):
            with contextlib.suppress(OSError, http.client.HTTPException):
                status, listed = self.api.request("GET", path)
                if status != 200:
                    continue
                objects = {item["metadata"]["uid"]: item for item in listed["items"]}
                handle(dict(objects))
                for event in self.api.watch(path, since=listed["metadata"]["resourceVersion"]):
                    if event.get("type") not in ("ADDED", "MODIFIED", "DELETED"):
                        break
                    objects[uid := event["object"]["metadata"]["uid"]] = event["object"]
                    if event["type"] == "DELETED":
                        del objects[uid]
                    handle(dict(objects))

    def _update_pods(self, stored):
        with self._lock:
            if self._is_stopped.is_set():
                return
            self._stored = stored
            for uid, pod in self._pods.items():
                pod.update(stored.get(uid))
            for uid, pod in stored.items():
                spec = pod["spec"]
                if "nodeName" in spec:
                    if uid in self._scheduled and uid not in self._pods:
                        self.run(pod)
                elif uid not in self._scheduled and spec["schedulerName"] == "default-scheduler" \
                        and not spec.get("schedulingGates"):
                    self._schedule(pod["metadata"])

    def _schedule(self, metadata):
        node = f"node-{next(self._nodes)}"
        self.api.request("POST", "/api/v1/nodes", {
            "metadata": {"name": node}, "status": {"conditions": [{"type": "Ready", "status": "True"}]}})
        # The API server taints a new node as not ready, until the node controller has seen its status.
        self.api.request("PATCH", f"/api/v1/nodes/{node}", {"spec": {"taints": None}})
        status, reply = self.api.request("POST", "/api/v1/namespaces/{namespace}/pods/{name}/binding".format(**metadata), {
            "metadata": {"name": metadata["name"], "uid": metadata["uid"]}, "target": {"name": node}})
        if status == 429 or status >= 500:
            # `_follow` lists the Pods again.
            raise http.client.HTTPException(reply)
        self._scheduled.add(metadata["uid"])
