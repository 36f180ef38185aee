"""Installs the hooks from cluster/manifests, changing only what a local run requires."""

import functools
import pathlib
import re
import subprocess
import tempfile

import yaml

from control_plane import ca_bundle, self_signed_certificate
from servers import Hook, Redis
from testbed import ROOT, TIMEOUT

HOST = "127.0.0.1"
SERVER = re.compile(r"[\w.-]+\.svc\.cluster\.local:6379")
KINDS = ("ValidatingAdmissionPolicy", "ValidatingAdmissionPolicyBinding", "MutatingWebhookConfiguration")


@functools.cache
def rendered(name):
    """Objects by kind and name."""
    done = subprocess.run(["kubectl", "kustomize", ROOT / f"cluster/manifests/{name}/overlays/dev"],
                          capture_output=True, text=True, timeout=TIMEOUT, check=False)
    if done.returncode != 0:
        raise SystemExit(f"kubectl kustomize: {done.stderr}")
    return {(item["kind"], item["metadata"]["name"]): item for item in yaml.safe_load_all(done.stdout)}


class Installation:
    """One hook: its Redis, its process, and its objects in the cluster."""

    def __init__(self, name, port):
        self.name = name
        self.port = port
        self.webhook = f"{name}.kaidotio.github.io"
        self.sidecar = name.removesuffix("-hook") + "-sidecar"
        self.certificates = tempfile.TemporaryDirectory(prefix="end-to-end-")
        self.hook = None
        # Local servers, by the in-cluster address that each replaces.
        self.redis = {}

    def start(self, cluster):
        self.cluster = cluster
        self.certificate = self_signed_certificate(pathlib.Path(self.certificates.name), HOST)
        self.kubeconfig = cluster.service_account(self.name)
        self.apply("ClusterRole", "ClusterRoleBinding")
        self.serve()
        self.apply()

    def serve(self, redis_timeout="30s", variables=None):
        """Starts or restarts the webhook, by default with the longest timeouts that it allows."""
        if self.hook:
            self.hook.stop()
        deployment = rendered(self.name)["Deployment", self.name]
        container = deployment["spec"]["template"]["spec"]["containers"][0]
        environment = {entry["name"]: SERVER.sub(self._redis, entry["value"]) for entry in container["env"]}
        # Replaces the volume that a kubelet would mount.
        environment["KUBECONFIG"] = str(self.kubeconfig)
        environment |= {"REDIS_TIMEOUT": redis_timeout, "CLAIM_SECONDS": "3600", **(variables or {})}
        # The API server calls a URL here, and only a Service gets the secret path. Tests/Install covers that.
        environment["ENABLE_SECRET_PATH"] = "false"
        self.hook = Hook(self.name, [
            *container["args"], "--host", HOST, "--port", self.port, "--certDir", self.certificates.name],
            environment)

    def _redis(self, address):
        if address[0] not in self.redis:
            self.redis[address[0]] = Redis()
        return f"127.0.0.1:{self.redis[address[0]].port}"

    def apply(self, *kinds):
        self.cluster.kubectl("apply", "--server-side", "--validate=false", "-f", "-", content=self._list(kinds or KINDS))

    def remove(self, *kinds):
        self.cluster.kubectl("delete", "-f", "-", content=self._list(kinds))

    def _list(self, kinds):
        return {"apiVersion": "v1", "kind": "List", "items": [
            self._adapted(item) for kind in kinds for item in rendered(self.name).values() if item["kind"] == kind]}

    def _adapted(self, item):
        item = yaml.safe_load(yaml.safe_dump(item))
        item["metadata"].pop("annotations", None)
        for subject in item.get("subjects") or []:
            subject["namespace"] = self.cluster.namespaces[0]
        for webhook in item.get("webhooks") or []:
            # What cert-manager would do.
            webhook["clientConfig"]["caBundle"] = ca_bundle(self.certificate)
            del webhook["clientConfig"]["service"]
            webhook["clientConfig"]["url"] = f"https://{HOST}:{self.port}/mutate"
            # The maximum that Kubernetes allows.
            webhook["timeoutSeconds"] = 30
        return item

    def stop(self):
        for process in filter(None, (self.hook, *self.redis.values())):
            process.stop()
        self.certificates.cleanup()
