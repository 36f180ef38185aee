"""Runs the cluster for documentation tests until SIGTERM. Writes $SCRATCH/kubeconfig when ready.

The control plane is real. This script adds the CRDs that the manifests need, marks every Pod ready,
and points the webhook configurations to the hooks that shell_helpers.sh starts.
"""

import contextlib
import os
import pathlib
import signal
import threading

from control_plane import ADMISSION, ControlPlane, ca_bundle, self_signed_certificate
from custom_resources import define_kinds

SCRATCH = pathlib.Path(os.environ["SCRATCH"])
HOOK_PORTS = {"exactly-one-pod-hook": 9443, "at-least-semaphore-pod-hook": 9444}
WEBHOOKS = f"{ADMISSION}/mutatingwebhookconfigurations"
CONTROLLERS = ("deployment", "job", "replicaset", "statefulset")


def report_pods_ready(cluster):
    for event in cluster.watch("/api/v1/pods"):
        if event["type"] == "ADDED":
            path = "/api/v1/namespaces/{namespace}/pods/{name}/status".format(**event["object"]["metadata"])
            # Ready for a long time, so that no rollout waits for minReadySeconds.
            cluster.request("PATCH", path, {"status": {"phase": "Running", "conditions": [
                {"type": "Ready", "status": "True", "lastTransitionTime": "2020-01-01T00:00:00Z"}]}})


def redirect_webhooks(cluster, certificate):
    for event in cluster.watch(WEBHOOKS):
        configuration = event["object"]
        webhooks = [webhook for webhook in configuration["webhooks"] if "service" in webhook["clientConfig"]]
        for webhook in webhooks:
            service = webhook["clientConfig"]["service"]
            webhook["timeoutSeconds"] = 30
            webhook["clientConfig"] = {"url": f"https://127.0.0.1:{HOOK_PORTS[service['name']]}/mutate",
                                       "caBundle": ca_bundle(certificate)}
        if webhooks:
            cluster.request("PUT", f"{WEBHOOKS}/{configuration['metadata']['name']}", configuration)


def main():
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with contextlib.suppress(KeyboardInterrupt), ControlPlane(CONTROLLERS) as cluster:
        define_kinds(cluster)
        cluster.create("/api/v1/nodes", {"metadata": {"name": "node-1"}})
        cluster.create("/apis/storage.k8s.io/v1/storageclasses", {
            "metadata": {"name": "standard"}, "provisioner": "example.test/a"})
        certificate = self_signed_certificate(SCRATCH, "127.0.0.1")
        threading.Thread(target=report_pods_ready, args=[cluster], daemon=True).start()
        threading.Thread(target=redirect_webhooks, args=[cluster, certificate], daemon=True).start()
        cluster.write_kubeconfig(SCRATCH / "kubeconfig")
        signal.pause()


if __name__ == "__main__":
    main()
