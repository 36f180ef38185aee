"""Installs a hook from its dev overlay, without the mesh and the network policies.

The manifests change in three ways: a Secret and a `caBundle` replace cert-manager, the image is pinned to its digest
as the README advises, and the webhook gets the registry mirror and the caller's variables.
"""

import base64
import contextlib
import json
import pathlib

import yaml

import certificates
from commands import run, wait_until

ROOT = pathlib.Path(__file__).resolve().parents[3]
LOCK, SEMAPHORE = HOOKS = ("exactly-one-pod-hook", "at-least-semaphore-pod-hook")


def install(cluster, hook, environment, checkout):
    """See `Cluster.install`."""
    objects = [item for item in _rendered(checkout / "cluster/manifests" / hook / "overlays/dev")
               if item["kind"] not in ("Namespace", "NetworkPolicy") and ".istio.io/" not in item["apiVersion"]]
    objects = _without_cert_manager(objects, cluster.state / "certificates" / hook, hook)
    deployment = next(item for item in objects if item["kind"] == "Deployment")
    _configure(deployment["spec"]["template"]["spec"]["containers"][0], cluster, environment)
    namespace = {"apiVersion": "v1", "kind": "Namespace",
                 "metadata": {"name": hook, "labels": {"pod-security.kubernetes.io/enforce": "restricted"}}}
    with _only_on_first_node(cluster):
        cluster.apply(namespace, *objects)
        wait_until(f"the Pods of {hook} to be ready", lambda: _is_rolled_out(cluster, hook), timeout=300, interval=1)
    wait_until(f"{hook} to admit Pods", lambda: _injects_sidecar(cluster, hook))


def _rendered(folder):
    return list(yaml.safe_load_all(run("kubectl", "kustomize", folder).stdout))


def _without_cert_manager(objects, folder, hook):
    """Does what cert-manager would do for the serving certificate, and leaves out its objects."""
    wanted = next(item["spec"] for item in objects if item["kind"] == "Certificate" and "dnsNames" in item["spec"])
    paths = certificates.self_signed(folder, *(f"DNS:{name}" for name in wanted["dnsNames"]))
    certificate, key = (base64.b64encode(path.read_bytes()).decode() for path in paths)
    for item in objects:
        for webhook in item.get("webhooks", []):
            webhook["clientConfig"]["caBundle"] = certificate
    secret = {"apiVersion": "v1", "kind": "Secret", "type": "kubernetes.io/tls",
              "metadata": {"name": wanted["secretName"], "namespace": hook},
              "data": {"ca.crt": certificate, "tls.crt": certificate, "tls.key": key}}
    return [secret, *(item for item in objects if not item["apiVersion"].startswith("cert-manager.io/"))]


def _configure(container, cluster, environment):
    container["image"] += f"@{cluster.images.digest(container['image'])}"
    values = {"SIDECAR_IMAGE": container["image"], "REGISTRY_MIRRORS": f"*={cluster.registry_url}", **environment}
    container["env"] = [entry for entry in container["env"] if entry["name"] not in values]
    container["env"] += [{"name": name, "value": value} for name, value in values.items()]


@contextlib.contextmanager
def _only_on_first_node(cluster):
    """Keeps Redis and the webhooks off the other node, so that scenarios can kill or drain it."""
    cluster.kubectl("cordon", *cluster.nodes[1:])
    try:
        yield
    finally:
        cluster.kubectl("uncordon", *cluster.nodes[1:])


def _is_rolled_out(cluster, hook):
    """Returns whether all Pods are up to date and ready, and the previous ones are gone."""
    workloads, pods = cluster.list("deployments,statefulsets", hook), cluster.list("pods", hook)
    return len(pods) == sum(workload["spec"]["replicas"] for workload in workloads) and all(
        workload["status"].get("observedGeneration") == workload["metadata"]["generation"]
        and workload["status"].get("updatedReplicas") == workload["spec"]["replicas"]
        and workload["status"].get("readyReplicas") == workload["spec"]["replicas"]
        for workload in workloads)


def _injects_sidecar(cluster, hook):
    settings = {hook.removesuffix("-hook"): "true", "key": "installation", "expiration": "15", "length": "1"}
    annotations = {f"{hook}.kaidotio.github.io/{name}": value for name, value in settings.items()}
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "installation", "annotations": annotations},
           "spec": {"containers": [{"name": "app", "image": "images.test/beat:1", "command": ["/beat"]}]}}
    done = cluster.kubectl("create", "--dry-run=server", "--validate=false", "--filename=-", "--output=json",
                           stdin=json.dumps(pod))
    spec = json.loads(done.stdout)["spec"]
    return len(spec["containers"] + spec.get("initContainers", [])) > 1
