"""Reads the state of the cluster in the current kubectl context."""

import json
import re

from .chart import LABEL
from .tools import Failure, describe, get, kubectl

WORKLOADS = ("deployments.apps", "statefulsets.apps", "daemonsets.apps", "replicasets.apps", "jobs.batch",
             "cronjobs.batch", "replicationcontrollers")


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


def require_administrator():
    try:
        kubectl("auth", "can-i", "*", "*", "--all-namespaces", "--quiet")
    except Failure:
        raise Failure("your Kubernetes user is no cluster administrator, so nothing was changed") from None


def foreign(hook: str) -> list:
    """Returns the hook's webhook configuration and Deployment if they are not from the chart."""
    return get("mutatingwebhookconfigurations,deployments.apps", f"--namespace={hook}", f"--selector=!{LABEL}",
               f"--field-selector=metadata.name={hook}")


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
    """Returns the names of the Pods, workloads and Nodes that rely on any of the hooks.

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
    if "exactly-one-pod-hook" in hooks:
        found += [f"{describe(node)}, which may have the stale mount of a moved disk"
                  for node in get("nodes", "--selector=hippocampus.kaidotio.github.io/fenced-disks")]
    return found
