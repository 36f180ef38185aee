"""Uninstalls the Helm release, and removes what its webhooks have created."""

import contextlib
import json

from . import cluster, release
from .chart import HOOKS, LABEL
from .tools import Failure, bullets, describe, get, kubectl, switch

STORE_LABEL = "hippocampus.kaidotio.github.io/store"
FINALIZER = "hippocampus.kaidotio.github.io/held"
# The webhook or cert-manager creates these, each after the name of the hook.
SECRETS = ("certificates", "tokens", "ca", "serving-cert")
# Kubernetes creates these in every namespace.
AUTOMATIC = (("ServiceAccount", "default"), ("ConfigMap", "kube-root-ca.crt"))


def run():
    context = cluster.connect()
    cluster.require_administrator()
    installed, hooks = release.find(), []
    for hook in HOOKS:
        if cluster.foreign(hook):
            print(f"{hook} stays: it was installed in another way, such as Kustomize.")
        elif hook in installed.hooks or _has_namespace(hook) or _leases(hook):
            hooks.append(hook)
    if not hooks:
        print(f"There is nothing to remove in the kubectl context {context}.")
        return
    check(hooks)
    print(f"Removing {' and '.join(hooks)} from the kubectl context {context}.")
    if installed.hooks:
        release.adopt(installed, namespaces=[])
    # The chart's Jobs need a working image, and a refusal by them would leave the release unable to upgrade.
    installed.helm("uninstall", "--no-hooks", "--ignore-not-found")
    clean_up(hooks)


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
                      "Delete the workloads or remove their annotations, and reboot such a Node. Or continue with FORCE=1.")


def clean_up(hooks: list):
    """Removes what is left of hooks that Helm has removed. If it is interrupted, it can be repeated."""
    namespaces = []
    for hook in hooks:
        # Without its rights, a webhook that is still stopping cannot recreate Leases or its Secret.
        _delete_leases(hook)
        _delete_saved_images(hook)
        kubectl("delete", "secrets", *(f"{hook}-{name}" for name in SECRETS), f"--namespace={hook}", "--ignore-not-found")
        print(f"{hook} is removed.")
        if _has_namespace(hook) and _is_empty(hook):
            namespaces.append(hook)
    _delete_pods(hooks)
    if namespaces:
        # Wait, because nothing can be installed into a namespace that is terminating.
        kubectl("delete", "namespaces", *namespaces, "--ignore-not-found", "--timeout=120s")


def _has_namespace(hook: str) -> bool:
    """Returns whether the chart has created the hook's namespace, which Helm keeps."""
    return bool(get("namespaces", f"--selector={LABEL}={hook}"))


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
