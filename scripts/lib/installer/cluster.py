"""Reads the state of the cluster in the current kubectl context."""

import functools
import json
import re

from .chart import HOOKS, KINDS, LABEL
from .tools import Failure, bullets, describe, get, kubectl, parse

WORKLOADS = ("deployments.apps", "statefulsets.apps", "daemonsets.apps", "replicasets.apps", "jobs.batch",
             "cronjobs.batch", "replicationcontrollers")
GROUPS = {
    "admissionregistration.k8s.io": KINDS[:3],
    "apiextensions.k8s.io": ("CustomResourceDefinition",),
    "apps": ("Deployment",),
    "cert-manager.io": ("Issuer", "Certificate"),
    "flowcontrol.apiserver.k8s.io": ("PriorityLevelConfiguration", "FlowSchema"),
    "monitoring.coreos.com": ("PodMonitor", "PrometheusRule"),
    "networking.k8s.io": ("NetworkPolicy",),
    "policy": ("PodDisruptionBudget",),
    "rbac.authorization.k8s.io": ("ClusterRole", "ClusterRoleBinding", "Role", "RoleBinding"),
    "scheduling.k8s.io": ("PriorityClass",),
}
# The API groups that a cluster may lack, with the software that provides them and how to do without.
ADD_ONS = {"cert-manager.io": ("cert-manager", "certificates to self-managed"),
           "monitoring.coreos.com": ("the Prometheus Operator",
                                     "podMonitor.enabled and prometheusRule.enabled to false")}


def connect() -> str:
    """Checks the connection and the version, and returns the context's name."""
    try:
        context = kubectl("config", "current-context").strip()
    except Failure as failure:
        raise Failure(
            f"kubectl has no cluster: {failure}. Set KUBECONFIG, or run `kubectl config use-context`.") from None
    try:
        version = json.loads(kubectl("get", "--raw=/version", "--request-timeout=15s"))["gitVersion"]
    except Failure as failure:
        raise Failure(f"cannot reach the API server of the kubectl context {context}: {failure}") from None
    except (ValueError, KeyError, TypeError):
        raise Failure(f"the server of the kubectl context {context} is not a Kubernetes API server") from None
    if tuple(map(int, re.findall(r"\d+", version)[:2])) < (1, 30):
        raise Failure(f"the context {context} runs Kubernetes {version}, but the hooks need 1.30 or later")
    return context


@functools.cache
def _missing_kinds() -> dict:
    """Returns the add-ons' kinds that the cluster lacks, each with its group. Some clusters have part of a group."""
    served = {group["name"] for group in json.loads(kubectl("get", "--raw=/apis"))["groups"]}
    kinds = {entry["kind"] for group in served & ADD_ONS.keys()
             for entry in json.loads(kubectl("get", f"--raw=/apis/{group}/v1"))["resources"]}
    return {kind: group for group in ADD_ONS for kind in GROUPS[group] if kind not in kinds}


def require_kinds(objects: list):
    """Raises a Failure if the cluster lacks the kind of an object."""
    for item in objects:
        if group := _missing_kinds().get(item["kind"]):
            software, alternative = ADD_ONS[group]
            raise Failure(f"the cluster has no kind {item['kind']}, because {software} is not installed: "
                          f"install it, or set {alternative}")


def resource(kind: str) -> str:
    """Returns a kind's resource with its group, such as deployments.apps."""
    plural = re.sub("ys$", "ies", kind.lower() + ("es" if kind.endswith("s") else "s"))
    return ".".join([plural, *(group for group, kinds in GROUPS.items() if kind in kinds)])


def resources() -> list:
    """Returns the resources that the chart can create in this cluster."""
    return [resource(kind) for kind in KINDS if kind not in _missing_kinds()]


def missing_rights(rights: list) -> list:
    """Returns those of the (verb, resource, namespace) that the user lacks. "" stands for all namespaces."""
    return [] if _is_administrator() else _denied(sorted(set(rights)))


@functools.cache
def _is_administrator() -> bool:
    return not _denied([("*", "*.*", "")])


def _denied(rights: list) -> list:
    reviews = [{"apiVersion": "authorization.k8s.io/v1", "kind": "SelfSubjectAccessReview", "spec": {
        "resourceAttributes": {"verb": verb, "resource": name.partition(".")[0], "group": name.partition(".")[2],
                               "namespace": namespace}}} for verb, name, namespace in rights]
    results = parse(kubectl("create", "--validate=false", "--output=json", objects=reviews))
    return [right for right, result in zip(rights, results, strict=True) if not result["status"]["allowed"]]


def require_rights(rights: list):
    """Raises a Failure that names all rights that the user lacks."""
    verbs = {}
    for verb, name, namespace in missing_rights(rights):
        verbs.setdefault(f"{name} in the namespace {namespace}" if namespace else name, []).append(verb)
    if verbs:
        raise Failure("your Kubernetes user lacks these rights, so nothing was changed:"
                      + bullets([f"{', '.join(names)} {target}" for target, names in sorted(verbs.items())], len(verbs)))


def installed() -> dict:
    """Returns the objects that the chart has created for each hook."""
    found = get(",".join(resources()), "--all-namespaces", f"--selector={LABEL}")
    return {hook: [item for item in found if item["metadata"]["labels"][LABEL] == hook
                   and item["metadata"].get("namespace", hook) == hook] for hook in HOOKS}


def foreign(hook: str) -> list:
    """Returns the hook's webhook configuration and Deployment if they are not from the chart."""
    return get("mutatingwebhookconfigurations,deployments.apps", f"--namespace={hook}", f"--selector=!{LABEL}",
               f"--field-selector=metadata.name={hook}")


def refuse_helm_release(objects: list, advice: str):
    """Raises a Failure if Helm manages the objects. `advice` can contain {release}."""
    for item in objects:
        annotations = item["metadata"].get("annotations", {})
        # Namespaces outlive their release.
        if item["kind"] != "Namespace" and (name := annotations.get("meta.helm.sh/release-name")):
            release = f"{name} --namespace {annotations['meta.helm.sh/release-namespace']}"
            raise Failure(f"{describe(item)} belongs to a Helm release: {advice.format(release=release)}")


def has_ended(item: dict) -> bool:
    """Returns whether a Pod or a Job will run no more containers."""
    status = item.get("status", {})
    return status.get("phase") in ("Succeeded", "Failed") or item["kind"] == "Job" and any(
        condition["type"] in ("Complete", "Failed") and condition["status"] == "True"
        for condition in status.get("conditions", []))


def pods_with_sidecar(hook: str) -> list:
    pods = get("pods", "--all-namespaces", f"--selector={hook}.kaidotio.github.io/managed")
    return [describe(pod) for pod in pods if not has_ended(pod)]


def is_queued(item: dict, hooks: list) -> bool:
    """Returns whether one of the hooks keeps a Job suspended or a Pod gated."""
    labels = item["metadata"].get("labels", {})
    return any(labels.get(f"{hook}.kaidotio.github.io/queue") == "waiting" for hook in hooks)


def guarded(hooks: list) -> list:
    """Returns the names of the Pods and workloads that rely on any of the hooks.

    The hooks' `uninstall` command and templates/checks.yaml have the same rules for Helm.
    """
    found = []
    for item in get(",".join(("pods", *WORKLOADS)), "--all-namespaces"):
        spec = item["spec"].get("jobTemplate", item)["spec"]
        metadata = spec.get("template", item).get("metadata", {})
        # A Deployment's ReplicaSets and a CronJob's Jobs are reported through their owner, unless they are queued.
        if has_ended(item) or item["kind"] != "Pod" and not is_queued(item, hooks) and any(
                owner["kind"] in ("Deployment", "CronJob") for owner in item["metadata"].get("ownerReferences", [])):
            continue
        if any(metadata.get("annotations", {}).get(f"{hook}.kaidotio.github.io/{hook.removesuffix('-hook')}") == "true"
               or f"{hook}.kaidotio.github.io/managed" in metadata.get("labels", {}) for hook in hooks):
            found.append(describe(item))
    return found
