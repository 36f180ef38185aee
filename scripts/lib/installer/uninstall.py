"""Removes what the chart and its webhooks have created, and nothing else."""

import contextlib
import json

from . import cluster
from .chart import KINDS, LABEL
from .tools import Failure, bullets, describe, get, kubectl, switch

STORE_LABEL = "hippocampus.kaidotio.github.io/store"
FINALIZER = "hippocampus.kaidotio.github.io/held"
# Kubernetes creates these in every namespace.
AUTOMATIC = (("ServiceAccount", "default"), ("ConfigMap", "kube-root-ca.crt"))


def run():
    context = cluster.connect()
    cluster.require_rights([("list", name, "") for name in cluster.resources()])
    installed = {}
    for hook, objects in cluster.installed().items():
        if cluster.foreign(hook):
            print(f"{hook} stays: it was installed in another way, such as Kustomize.")
        elif objects or _leases(hook):
            installed[hook] = objects
    if not installed:
        print(f"There is nothing to remove in the kubectl context {context}.")
        return
    check(list(installed))
    objects = [item for group in installed.values() for item in group]
    cluster.refuse_helm_release(objects, "run `helm uninstall {release}`, then `make uninstall` for what it leaves")
    cluster.require_rights(
        [("delete", cluster.resource(item["kind"]), item["metadata"].get("namespace", "")) for item in objects]
        + [(verb, "leases.coordination.k8s.io", hook) for hook in installed for verb in ("list", "patch", "delete")]
        + [(verb, "pods", hook) for hook in installed for verb in ("list", "delete")]
        + [(verb, "configmaps", hook) for hook in installed for verb in ("list", "delete")]
        + [("delete", "secrets", hook) for hook in installed])
    print(f"Removing {' and '.join(installed)} from the kubectl context {context}.")
    remove(installed)


def check(hooks: list):
    """Raises a Failure if Pods or workloads rely on the hooks, or if that is unknown."""
    if switch("FORCE"):
        # A forced removal must not depend on this list.
        with contextlib.suppress(Failure):
            if queued := [describe(item) for item in get("jobs,pods", "--all-namespaces") if cluster.is_queued(item, hooks)]:
                print(f"These stay queued, and will not start without the hooks:{bullets(queued, len(queued))}")
        return
    try:
        found = cluster.guarded(hooks)
    except Failure as failure:
        raise Failure(f"cannot list guarded Pods and workloads, so nothing was removed: {failure}") from None
    if found:
        raise Failure(f"nothing was removed, because these rely on {' or '.join(hooks)}:{bullets(found, 100)}\n"
                      "Without the hooks, lock holders can be stopped, and new Pods start unguarded.\n"
                      "Delete them or remove their annotations, or continue anyway with FORCE=1.")


def delete(objects: list):
    """Deletes objects in the reverse order of their creation."""
    if objects:
        kubectl("delete", "--ignore-not-found", "--wait=false",
                objects=sorted(objects, key=lambda item: -KINDS.index(item["kind"])))


def remove(installed: dict):
    """Removes hooks, given their objects. If it is interrupted, labelled objects remain, so it can be repeated."""
    namespaces = []
    for hook, objects in installed.items():
        admission = [item for item in objects if item["kind"] in KINDS[:3]]
        # Without its rights, a webhook that is still stopping cannot recreate Leases or its Secret.
        delete([item for item in objects if item not in admission and item["kind"] != "Namespace"])
        _delete_leases(hook)
        _delete_saved_images(hook)
        issued = [item["spec"]["secretName"] for item in objects if item["kind"] == "Certificate"]
        kubectl("delete", "secrets", f"{hook}-certificates", f"{hook}-tokens", *issued, f"--namespace={hook}",
                "--ignore-not-found")
        delete(admission)
        print(f"{hook} is removed.")
        if any(item["kind"] == "Namespace" for item in objects) and _is_empty(hook):
            namespaces.append(hook)
    _delete_pods(list(installed))
    if namespaces:
        # Wait, because nothing can be installed into a namespace that is terminating.
        kubectl("delete", "namespaces", *namespaces, "--ignore-not-found", "--timeout=120s")


def _delete_pods(hooks: list):
    """Deletes the hooks' own Pods. One on a dead node would otherwise stay, and keep its namespace from going."""
    def pods():
        return [pod for hook in hooks for pod in get("pods", f"--namespace={hook}", f"--selector={LABEL}={hook}")]

    if running := pods():
        with contextlib.suppress(Failure):
            kubectl("delete", "--ignore-not-found", "--grace-period=1", "--timeout=5s", objects=running)
        # This is safe even if the process still runs, because it has lost its rights.
        if stuck := pods():
            kubectl("delete", "--ignore-not-found", "--force", "--grace-period=0", objects=stuck)


def _leases(hook: str) -> list:
    """Returns the hook's Leases, or none if another installation in its namespace, a variant, may be using them."""
    if get("deployments.apps", f"--namespace={hook}", f"--selector=app.kubernetes.io/component=webhook,!{LABEL}"):
        return []
    return get("leases.coordination.k8s.io", f"--namespace={hook}", f"--selector={STORE_LABEL}")


def _delete_leases(hook: str):
    release = json.dumps({"metadata": {"$deleteFromPrimitiveList/finalizers": [FINALIZER]}})
    # A write that was in flight can add a Lease or a finalizer, so repeat until none is left.
    for _ in range(5):
        if not (leases := _leases(hook)):
            return
        if held := [lease for lease in leases if FINALIZER in lease["metadata"].get("finalizers", [])]:
            kubectl("patch", "--type=strategic", f"--patch={release}", objects=held)
        kubectl("delete", "--ignore-not-found", "--wait=false", objects=leases)
    if leases := _leases(hook):
        raise Failure(f"these Leases could not be deleted:{bullets(list(map(describe, leases)))}")


def _delete_saved_images(hook: str):
    """Deletes the ConfigMaps in which the webhook has saved the commands of images."""
    saved = [item for item in get("configmaps", f"--namespace={hook}") if item["metadata"]["name"].startswith(f"{hook}-images.")]
    if saved:
        kubectl("delete", "--ignore-not-found", "--wait=false", objects=saved)


def _is_empty(namespace: str) -> bool:
    """Returns whether nothing else is in the namespace, such as a pull Secret or a Redis server. Prints why not."""
    try:
        names = kubectl("api-resources", "--namespaced", "--verbs=list,delete", "--output=name").split()
        contents = get(",".join(name for name in names if name.partition(".")[0] != "events"), "--namespace", namespace)
    except Failure as failure:
        print(f"The namespace {namespace} stays, because its contents cannot be listed: {failure}")
        return False
    others = [describe(item) for item in contents if LABEL not in item["metadata"].get("labels", {})
              and (item["kind"], item["metadata"]["name"]) not in AUTOMATIC]
    if others:
        print(f"The namespace {namespace} stays, because it contains other objects:{bullets(others)}")
    return not others
