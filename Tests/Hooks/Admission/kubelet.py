"""A minimal kubelet: runs a stored Pod's sidecars, but no applications, and updates its status."""

import json
import tempfile
import urllib.request

from local_process import Process
from testbed import PROGRAMS, TIMEOUT, free_port

FIELDS = {
    "metadata.name": lambda pod: pod["metadata"]["name"],
    "metadata.namespace": lambda pod: pod["metadata"]["namespace"],
    "metadata.uid": lambda pod: pod["metadata"]["uid"],
    "spec.nodeName": lambda pod: pod["spec"].get("nodeName", ""),
}


def store_access(cluster, hook, pod):
    """Returns the local port of the store API of the chart's webhook, and a token of the Pod for it."""
    metadata, arguments = pod["metadata"], cluster.chart.webhook(hook).process.args
    token = cluster.control_plane.create(
        cluster.api.path("serviceaccounts", metadata["namespace"], "default", "token"), {"spec": {
            "audiences": [f"{hook}.{hook}.svc"], "boundObjectRef": {
                "apiVersion": "v1", "kind": "Pod", "name": metadata["name"], "uid": metadata["uid"]}}})["status"]["token"]
    return int(arguments[arguments.index("--store-port") + 1]), token


class Sidecar(Process):
    def __init__(self, pod, container, earlier=(), overrides=()):
        self.port = free_port()
        environment = {
            entry["name"]: entry["value"] if "value" in entry
            else FIELDS[entry["valueFrom"]["fieldRef"]["fieldPath"]](pod) for entry in container["env"]}
        # In place of the Pod's volume. All Pods share the network of this machine. The last option wins.
        self.shared = tempfile.TemporaryDirectory(prefix="end-to-end-")
        self.mount_path = f"/.hippocampus/{container['name']}"
        folders = {sidecar.mount_path: sidecar.shared.name for sidecar in earlier}
        arguments = [folders.get(argument, argument) for argument in container["args"]]
        super().__init__(PROGRAMS / f"{container['name'].partition('-sidecar')[0]}-hook", *arguments, *overrides,
                         "--probe-address", f"127.0.0.1:{self.port}", "--shared-directory", self.shared.name,
                         environment=environment)

    def stop(self):
        super().stop()
        self.shared.cleanup()

    def is_holder(self):
        """Returns whether the sidecar holds its lock or permit."""
        with urllib.request.urlopen(f"http://127.0.0.1:{self.port}/lock", timeout=TIMEOUT) as response:
            return json.load(response)["held"]


class RunningPod:
    def __init__(self, cluster, pod, overrides=lambda hook: ()):
        """`overrides` returns further arguments for a hook's sidecar."""
        self.cluster, self.spec = cluster, pod["spec"]
        self.name, self.namespace = pod["metadata"]["name"], pod["metadata"]["namespace"]
        self.sidecars = []
        for container in pod["spec"].get("initContainers", []):
            if container["name"].endswith("-sidecar"):
                sidecar = Sidecar(pod, container, earlier=self.sidecars,
                                  overrides=overrides(f"{container['name'].partition('-sidecar')[0]}-hook"))
                self.sidecars.append(sidecar)
                sidecar.wait_until(sidecar.is_holder, f"{self.name}: {container['name']} holds its lock or permit")
        self.report("Running", True)

    def report(self, phase, ready, **more):
        self.cluster.report(self.name, self.namespace, {
            "phase": phase, "conditions": [{"type": "Ready", "status": str(ready)}], **more})

    def finish(self):
        """Completes the Pod, as when a Job's application exits."""
        self._release()
        self.report("Succeeded", False)

    def end(self):
        """Stops the containers of a deleted Pod, then removes it from the API server."""
        self._release()
        self.remove()

    def die(self):
        """Kills all containers, including sidecars, and reports that in the Pod's status."""
        self.stop()
        end = {"restartCount": 0, "ready": False, "image": "", "imageID": "", "containerID": "containerd://1",
               "state": {"terminated": {"exitCode": 137}}}
        self.report("Failed", False, **{
            f"{kind}Statuses": [{"name": container["name"], **end} for container in self.spec.get(f"{kind}s", [])]
            for kind in ("initContainer", "container")})

    def remove(self):
        """Deletes the Pod immediately, as the kubelet does after termination or a user with
        --force.
        """
        self.cluster.api.delete("pods", self.namespace, self.name, force=True)

    def _release(self):
        for sidecar in reversed(self.sidecars):
            code = sidecar.terminate()
            assert code == 0, f"{self.name}: its sidecar ended with {code}\n{sidecar.output}"

    def stop(self):
        """Kills the sidecars without updating the Pod's status."""
        for sidecar in self.sidecars:
            sidecar.stop()
