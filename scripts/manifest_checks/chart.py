"""Renders the Helm chart, and checks that it agrees with the hooks' Kustomize bases."""

import copy
import pathlib
import subprocess

from . import documents
from .render import RenderError

DIRECTORY = pathlib.Path("cluster/charts/hippocampus")
# With these values, the chart must give the objects of the bases.
LIKE_THE_BASES = "certificates=cert-manager,store.type=redis,store.addresses={redis.example:6379}"
VARIANTS = ("replicas=2", LIKE_THE_BASES, "store.type=etcd,store.addresses={etcd.example:2379},readPullSecrets=true")
LABEL = "hippocampus.kaidotio.github.io/installation"
# Variables that the chart derives from its values. Kustomize overlays set them, or leave the defaults.
VARIABLES = {"CERTIFICATE_MODE", "KEY_PREFIX", "LOCK_MODE", "POD_NAMESPACE", "QUEUE_MODE", "QUEUE_REDIS_ADDRESS",
             "REDIS_ADDRESSES", "SIDECAR_IMAGE_PULL_POLICY"}


def variants() -> dict:
    """Returns the objects for several sets of values.

    Namespaces are left out: the chart has no NetworkPolicies, because it cannot know the cluster's addresses.
    """
    found = {}
    for values in VARIANTS:
        done = subprocess.run(["helm", "template", DIRECTORY, "--kube-version=1.30.0", f"--set={values}"],
                              capture_output=True, text=True, timeout=60, check=False)
        if done.returncode != 0:
            raise RenderError(f"helm template: {done.stderr.strip()}")
        found[f"{DIRECTORY} with {values}"] = [
            item for item in documents.parse(done.stdout) if item["kind"] != "Namespace"]
    return found


def differences(hooks: list, groups: dict) -> list:
    """`groups` maps each kustomization and each variant of the chart to its objects."""
    def objects(source) -> list:
        return groups.get(str(source), (True, []))[1]

    chart = _shared(objects(f"{DIRECTORY} with {LIKE_THE_BASES}"))
    bases = _shared([item for hook in hooks for item in objects(hook.directory / "manifests")])
    return [f"{DIRECTORY}: {place} differs from the Kustomize base" for place in _unequal(chart, bases, "")]


def _shared(objects: list) -> dict:
    """Returns the objects by name, without what the chart adds or tunes for Leases."""
    found = {}
    for item in copy.deepcopy(objects):
        item["metadata"]["labels"].pop(LABEL, None)
        if template := documents.pod_template(item):
            metadata, pod = template
            metadata["labels"].pop(LABEL, None)
            for field in ("priorityClassName", "tolerations"):
                pod.pop(field, None)
            container = pod["containers"][0]
            container["env"] = {entry["name"]: entry for entry in container["env"] if entry["name"] not in VARIABLES}
            del container["readinessProbe"]["periodSeconds"], container["readinessProbe"]["failureThreshold"]
            del container["resources"]["requests"]["memory"], container["resources"]["limits"]["memory"]
        if item["kind"] != "PriorityClass":
            found[f"{item['kind']}/{item['metadata']['name']}"] = item
    return found


def _unequal(first, second, place: str):
    """Yields the paths at which two values differ."""
    if isinstance(first, list) and isinstance(second, list):
        first, second = dict(enumerate(first)), dict(enumerate(second))
    if isinstance(first, dict) and isinstance(second, dict):
        for key in first.keys() | second.keys():
            yield from _unequal(first.get(key), second.get(key), f"{place}.{key}".lstrip("."))
    elif first != second:
        yield place
