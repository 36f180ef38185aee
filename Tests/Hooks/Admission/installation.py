"""The two ways to install the hooks, and control over an installed webhook."""

import json
import re
import signal

import yaml

import http_client
from control_plane import ADMISSION, ca_bundle, self_signed_certificate
from local_cluster import HOOKS
from redis_topologies import Server
from testbed import TIMEOUT, eventually

CONFIGURATIONS = f"{ADMISSION}/mutatingwebhookconfigurations"
ALLOW_STORE_CHANGE = "hippocampus.kaidotio.github.io/allow-store-change"
REDIS_POD = re.compile(r"[\w.-]+\.svc\.cluster\.local:6379")
# The overlays' other objects need Istio, cert-manager or persistent volumes.
OVERLAY_KINDS = ("ServiceAccount", "ClusterRole", "ClusterRoleBinding", "Role", "RoleBinding", "ValidatingAdmissionPolicy",
                 "ValidatingAdmissionPolicyBinding", "MutatingWebhookConfiguration", "Service", "Deployment")


class Webhook:
    """One hook's Deployment, with a single replica. `redis` has the servers that an overlay uses."""

    def __init__(self, cluster, name, redis=()):
        self.cluster, self.name, self.redis = cluster, name, list(redis)
        self.domain, self.sidecar = f"{name}.kaidotio.github.io", name.removesuffix("-hook") + "-sidecar"
        self.configuration = f"{CONFIGURATIONS}/{name}"
        self._variables = cluster.read("deployments", name, name)["spec"]["template"]["spec"]["containers"][0]["env"]
        # The most that Kubernetes allows, for a busy machine.
        self.configure("timeoutSeconds", 30)

    @property
    def pod(self):
        (pod,) = self.cluster.webhooks(self.name)
        return pod

    @property
    def output(self):
        return self.pod.container("webhook").output

    def metric(self, name):
        """Returns the value of a metric without labels, or None."""
        return http_client.metrics(f"http://{self.pod.ip}:{self.pod.port('metrics')}/metrics").get(name)

    def command(self, *words):
        """Runs the hook's program in its Pod, as `kubectl exec` would, and returns the output."""
        return self.pod.container("webhook").execute([f"/{self.name}", *words])[1]

    def configure(self, field, value):
        """Sets a field of all entries in the MutatingWebhookConfiguration."""
        count = len(self.cluster.api.request("GET", self.configuration)[1]["webhooks"])
        response = self.cluster.api.send("PATCH", self.configuration, [
            {"op": "add", "path": f"/webhooks/{index}/{field}", "value": value} for index in range(count)])
        assert response.status == 200, response.text

    def stop(self):
        """Scales the Deployment to zero, and returns once the process has exited."""
        pods = self.cluster.webhooks(self.name)
        self.cluster.patch("deployments", self.name, self.name, {"spec": {"replicas": 0}})
        for pod in pods:
            process = pod.container("webhook").process.process
            eventually(pod.is_ending.is_set, "the replica is deleted")
            # Without waiting for the preStop hook.
            process.send_signal(signal.SIGTERM)
            process.wait(TIMEOUT)

    def restart(self, **variables):
        """Replaces the replica, if there is one, by one with the installed variables and these."""
        self.stop()
        entries = [entry for entry in self._variables if entry["name"] not in variables]
        entries += [{"name": name, "value": value} for name, value in variables.items()]
        # The variables may name another store.
        self.cluster.patch("deployments", self.name, self.name, {"metadata": {"labels": {ALLOW_STORE_CHANGE: None}}})
        self.cluster.patch("deployments", self.name, self.name, [
            {"op": "add", "path": f"/metadata/labels/{ALLOW_STORE_CHANGE.replace('/', '~1')}", "value": "true"},
            {"op": "replace", "path": "/spec/replicas", "value": 1},
            {"op": "replace", "path": "/spec/template/spec/containers/0/env", "value": entries}])
        self.wait()

    def wait(self):
        self.cluster.wait_for_webhook(self.name)


def certificate_secret(cluster, namespace, name, service):
    """Does what cert-manager would do for a Service, and returns the CA bundle."""
    certificate = self_signed_certificate(cluster.folder, f"{service}.{namespace}.svc")
    cluster.create({"kind": "Secret", "metadata": {"name": name}, "stringData": {
        "tls.crt": certificate, "ca.crt": certificate, "tls.key": (cluster.folder / "tls.key").read_text()}}, namespace)
    return ca_bundle(certificate)


def install_chart(cluster):
    """Installs the default, with Leases, and returns the webhooks by name."""
    cluster.install_chart("--set=replicas=1", "--take-ownership")
    return {name: Webhook(cluster, name) for name in HOOKS}


def remove_chart(cluster, webhooks):
    for webhook in webhooks.values():
        webhook.stop()
    done = cluster.run("helm", "uninstall", "hooks", "--no-hooks")
    assert done.returncode == 0, done.stdout


def install_overlays(cluster):
    """Installs the dev overlays of cluster/manifests, with Redis, and returns the webhooks by name."""
    cluster.kubelet.variables["REDIS_TIMEOUT"] = "30s"
    webhooks = {name: _install_overlay(cluster, name) for name in HOOKS}
    for webhook in webhooks.values():
        webhook.wait()
    return webhooks


def _install_overlay(cluster, name):
    done = cluster.run("kubectl", "kustomize", f"cluster/manifests/{name}/overlays/dev")
    assert done.returncode == 0, done.stdout
    objects = {(item["kind"], item["metadata"]["name"]): item for item in yaml.load_all(done.stdout, yaml.CSafeLoader)}
    # Nothing resolves the names of the Redis Pods here, so local servers replace them.
    deployment = json.dumps(objects["Deployment", name])
    options = ("--hz", "1", "--appendonly", "yes", "--appendfsync", "always")
    redis = {address: cluster.enter_context(Server(*options)) for address in set(REDIS_POD.findall(deployment))}
    objects["Deployment", name] = json.loads(REDIS_POD.sub(lambda found: redis[found[0]].address, deployment))
    objects["Deployment", name]["spec"]["replicas"] = 1
    bundle = certificate_secret(cluster, name, f"{name}-serving-cert", name)
    for entry in objects["MutatingWebhookConfiguration", name]["webhooks"]:
        entry["clientConfig"]["caBundle"] = bundle
    cluster.kubectl("create", "--validate=false", "--filename=-", content={"apiVersion": "v1", "kind": "List", "items": [
        item for kind in OVERLAY_KINDS for item in objects.values() if item["kind"] == kind]})
    return Webhook(cluster, name, redis.values())
