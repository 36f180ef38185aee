"""Checks single objects against repository conventions that schemas cannot express."""

import re

from . import documents

LABELS = ("app.kubernetes.io/name", "app.kubernetes.io/part-of")
COMPONENT = "app.kubernetes.io/component"
# These Pods run as their image's user, 65532, unless the cluster assigns another.
HOOK_COMPONENTS = ("webhook", "uninstall")
SPREAD = {"kubernetes.io/hostname", "topology.kubernetes.io/zone"}
LONG_RUNNING = ("Deployment", "StatefulSet", "DaemonSet")
SCRAPED = ("metrics", "monitor")
# The only Secret allowed: the public credentials of http-kvs's dev overlay, in Base64.
DEVELOPMENT_CREDENTIALS = {"access-key-id": "bWluaW8=", "secret-access-key": "bWluaW9taW5pbw=="}
ORDER = {
    "object": ["apiVersion", "kind", "metadata", "automountServiceAccountToken", "spec", "webhooks"],
    "metadata": ["name", "namespace", "labels", "annotations"],
    "pod": ["restartPolicy", "serviceAccountName", "automountServiceAccountToken", "enableServiceLinks",
            "terminationGracePeriodSeconds", "securityContext", "topologySpreadConstraints",
            "initContainers", "containers", "volumes"],
    "container": ["name", "image", "imagePullPolicy", "restartPolicy", "command", "args", "env", "ports",
                  "resources", "startupProbe", "livenessProbe", "readinessProbe", "lifecycle",
                  "securityContext", "volumeMounts"],
}


def problems(item: dict) -> list:
    template = documents.pod_template(item)
    if template is None:
        is_secret = item.get("kind") == "Secret" and (item.get("data") != DEVELOPMENT_CREDENTIALS or "stringData" in item)
        return ["secrets do not belong in the repository"] if is_secret else []
    found = []
    for container in documents.containers(template[1]):
        name = f"container {container['name']}"
        if not re.search(r"(@sha256:[0-9a-f]{64}|:[\w][\w.-]*)$", container.get("image", "")) \
                or container["image"].endswith(":latest"):
            found.append(f"{name}: the image {container.get('image')!r} has neither tag nor digest")
        if not (container.get("securityContext") or {}).get("readOnlyRootFilesystem"):
            found.append(f"{name}: readOnlyRootFilesystem is not true")
        resources = container.get("resources") or {}
        for kind, resource in (("requests", "cpu"), ("requests", "memory"), ("limits", "memory")):
            if resource not in (resources.get(kind) or {}):
                found.append(f"{name}: resources.{kind}.{resource} is missing")
    return found


def installed_problems(item: dict) -> list:
    """Applies the additional rules for manifests that users install."""
    found = [f"label {label} is missing" for label in LABELS if label not in item["metadata"].get("labels", {})]
    template = documents.pod_template(item)
    if template is None:
        return found
    pod, spec = template
    found += [f"the Pod's label {label} is missing" for label in (*LABELS, COMPONENT)
              if label not in pod.get("labels", {})]
    security = spec.get("securityContext") or {}
    if pod.get("labels", {}).get(COMPONENT) in HOOK_COMPONENTS:
        found += [f"the Pod sets {key}, which OpenShift assigns" for key in ("runAsUser", "runAsGroup", "fsGroup")
                  if key in security]
    else:
        found += [f"the Pod does not run as {name} 65532" for key, name in
                  (("runAsUser", "user"), ("runAsGroup", "group")) if security.get(key) != 65532]
    if (security.get("seccompProfile") or {}).get("type") != "RuntimeDefault":
        found.append("the Pod's seccompProfile is not RuntimeDefault")
    found += [f"the Pod's {field} is not false" for field in ("automountServiceAccountToken", "enableServiceLinks")
              if spec.get(field) is not False]
    for container in documents.containers(spec):
        if "runAsUser" in (container.get("securityContext") or {}):
            found.append(f"container {container['name']}: overrides runAsUser")
        if "cpu" not in (container.get("resources") or {}).get("limits", {}):
            found.append(f"container {container['name']}: resources.limits.cpu is missing")
    return found + (_long_running(item, pod, spec) if item["kind"] in LONG_RUNNING else [])


def placement(item: dict) -> list:
    """Checks the namespace of an object in an overlay or in directly applied manifests."""
    named = "namespace" in item["metadata"]
    if documents.cluster_wide(item) != named:
        return []
    return ["names a namespace but is cluster-wide" if named else "names no namespace"]


def _long_running(item: dict, pod: dict, spec: dict) -> list:
    spread = {entry["topologyKey"] for entry in spec.get("topologySpreadConstraints") or []}
    found = []
    if item["spec"].get("replicas") != 1:
        found += [f"no topology spread over {key}" for key in sorted(SPREAD - spread)]
    for container in documents.long_running_containers(spec):
        name = f"container {container['name']}"
        found += [f"{name}: {probe} is missing" for probe in ("livenessProbe", "readinessProbe")
                  if probe not in container]
        stop = (container.get("lifecycle") or {}).get("preStop")
        if item["kind"] == "Deployment" and container.get("ports") and not stop and container in spec["containers"]:
            found.append(f"{name}: lifecycle.preStop is missing")
    ports = {port.get("name"): str(port["containerPort"]) for container in documents.long_running_containers(spec)
             for port in container.get("ports") or []}
    annotations = pod.get("annotations") or {}
    if set(SCRAPED) & set(ports) and (annotations.get("prometheus.io/scrape") != "true"
                                      or annotations.get("prometheus.io/port") not in
                                      [ports[name] for name in SCRAPED if name in ports]):
        found.append("prometheus.io annotations do not name the port of its metrics")
    return found


def key_order(document: dict) -> list:
    """Checks that keys follow the conventional order: apiVersion, kind, metadata, and so on."""
    found = _order(document, "object", "the object")
    found += _order(document.get("metadata") or {}, "metadata", "metadata")
    template = documents.pod_template(document)
    if template:
        found += _order(template[1], "pod", "the Pod")
        for container in documents.containers(template[1]):
            found += _order(container, "container", f"container {container.get('name')}")
    return found


def _order(mapping: dict, kind: str, place: str) -> list:
    keys = [key for key in mapping if key in ORDER[kind]]
    wanted = sorted(keys, key=ORDER[kind].index)
    return [] if keys == wanted else [f"{place}: keys must be in the order {', '.join(wanted)}"]
