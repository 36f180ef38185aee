"""Installs or upgrades the hooks. Everything that can be checked is checked before the build."""

import os
import platform
import subprocess
import sys

from . import chart, cluster, readiness, uninstall
from .tools import ROOT, Failure, bullets, describe, get, kubectl, switch

# The variables that decide where a lock is. templates/checks.yaml has the same list for `helm upgrade`.
STORE_VARIABLES = ("LOCK_MODE", "KEY_PREFIX", "REDIS_ADDRESSES", "QUEUE_REDIS_ADDRESS", "ETCD_ADDRESSES")
NEXT_STEPS = """
To guard a workload, add these annotations to its Pod template:

{annotations}

Next, follow {tutorial}"""
TUTORIALS = {"exactly-one-pod-hook": "docs/guide.md",
             "at-least-semaphore-pod-hook": "docs/tutorials/licences.md"}


def run():
    registry, builds = os.environ.get("REGISTRY"), switch("BUILD", default=True)
    if not registry:
        raise Failure("REGISTRY is not set. Set it to a registry that you can push to and the nodes can pull from: "
                      "make install REGISTRY=registry.example.com/hippocampus")
    if builds:
        _images("--check")
    objects = chart.objects(registry)
    hooks = [item["metadata"]["name"] for item in objects if item["kind"] == "Deployment"]
    context = cluster.connect()
    cluster.require_kinds(objects)
    _check_rights(objects)
    overrides = _check_architecture() if builds else []
    installed = _check_upgrade(objects, hooks)

    print(f"Installing {' and '.join(hooks)} into the kubectl context {context}.")
    if builds:
        objects = chart.objects(registry, [*overrides, *_build(hooks)])
        # The build can take minutes.
        if cluster.connect() != context:
            raise Failure(f"the kubectl context is no longer {context}, so nothing was installed")
        installed = _check_upgrade(objects, hooks)
    _report_dropped_variables(objects, installed)
    kubectl("apply", objects=objects)
    readiness.wait(hooks)

    wanted = set(map(describe, objects))
    for hook, existing in installed.items():
        if hook in hooks:
            uninstall.delete([item for item in existing
                              if describe(item) not in wanted and item["kind"] != "Namespace"])
        elif existing:
            uninstall.remove({hook: existing})
    if any("imagePullSecrets" in item["spec"]["template"]["spec"] for item in objects if item["kind"] == "Deployment"):
        print("Guarded Pods need their own imagePullSecrets for the sidecar's image. See docs/how-to/install.md.")
    hook = next(hook for hook in TUTORIALS if hook in hooks)
    print(NEXT_STEPS.format(tutorial=TUTORIALS[hook], annotations="\n".join(
        f'  {name}: "{value}"' for name, value in readiness.annotations(hook, "writer").items())))


def _images(*arguments) -> str:
    done = subprocess.run([ROOT / "scripts/release/images", *arguments], env=os.environ | {"PUSH": "1"},
                          stdout=subprocess.PIPE, text=True)
    if done.returncode:
        # It has printed the reason.
        sys.exit(done.returncode)
    return done.stdout


def _build(hooks: list) -> list:
    """Builds and pushes the images, and returns the values that pin them."""
    if not (os.environ.get("PROGRAMS") or os.environ.get("PLATFORM")):
        if subprocess.run([ROOT / "scripts/build/dist", *hooks]).returncode:
            raise Failure("the build failed, so nothing was installed")
    print("Building and pushing the images.")
    references = dict(line.split() for line in _images(*hooks).splitlines())
    return [f"{chart.HOOKS[hook]}.digest={references[hook].partition('@')[2]}" for hook in hooks]


def _check_rights(objects: list):
    rights = [("list", name, "") for name in (*cluster.resources(), "pods", "nodes", "replicasets.apps")]
    rights.append(("create", "pods", readiness.check_namespace()))
    for item in objects:
        name, namespace = cluster.resource(item["kind"]), item["metadata"].get("namespace", "")
        rights += [(verb, name, namespace) for verb in ("get", "create", "patch")]
        # Kubernetes lets users grant only rights that they have, unless they may escalate and bind.
        if item["kind"].endswith("Role") and cluster.missing_rights(
                [(verb, name, namespace) for verb in ("escalate", "bind")]):
            rights += [(verb, f"{target}.{group}".rstrip("."), namespace) for rule in item["rules"]
                       for verb in rule["verbs"] for target in rule["resources"] for group in rule["apiGroups"]]
    cluster.require_rights(rights)


def _check_architecture() -> list:
    """Checks that nodes can run what this machine builds, and returns values that select those nodes."""
    built = os.environ.get("PLATFORM", "").removeprefix("linux/") or platform.machine()
    built = {"x86_64": "amd64", "aarch64": "arm64"}.get(built, built)
    found = {node["metadata"].get("labels", {}).get("kubernetes.io/arch", built) for node in get("nodes")}
    if not (others := ", ".join(sorted(found - {built}))):
        return []
    if built not in found:
        raise Failure(f"the images would be for {built}, but the nodes are {others}: build on a matching machine, "
                      "build in Docker with PLATFORM=linux/ARCHITECTURE, or install existing images with BUILD=0")
    print(f"warning: the images are for {built}, so guarded Pods cannot run on the {others} nodes", file=sys.stderr)
    return [rf"nodeSelector.kubernetes\.io/arch={built}"]


def _check_upgrade(objects: list, hooks: list) -> dict:
    """Refuses changes that would endanger guarded Pods, and returns what is installed."""
    installed = cluster.installed()
    for hook, existing in installed.items():
        cluster.refuse_helm_release(existing, "use `helm upgrade {release}`")
        if hook not in hooks:
            # A namespace that an earlier removal has kept does not count.
            if all(item["kind"] == "Namespace" for item in existing):
                existing.clear()
            else:
                uninstall.check([hook])
            continue
        if any(item["kind"] == "Namespace" and "deletionTimestamp" in item["metadata"] for item in existing):
            raise Failure(f"the namespace {hook} is being deleted: run `make uninstall` to finish that")
        if others := cluster.foreign(hook):
            raise Failure(f"{describe(others[0])} was installed in another way, such as Kustomize, and may use another "
                          "store. Upgrade it the same way, or stop all guarded Pods and remove it first.")
        old, new = _environment(existing, hook), _environment(objects, hook)
        # With Leases, a sidecar reaches its store through the webhook, and trusts only the CA of its admission.
        names = (*STORE_VARIABLES, *(["CERTIFICATE_MODE"] if new.get("LOCK_MODE") == "kubernetes" else []))
        changes = [f"{name} would change from {old.get(name, '')!r} to {new.get(name, '')!r}"
                   for name in names if old.get(name, "") != new.get(name, "")]
        if changes and not switch("FORCE") and (pods := cluster.pods_with_sidecar(hook)):
            reason = bullets(changes) if old else "\n  they are left from an earlier installation with an unknown store"
            raise Failure(f"guarded Pods of {hook} exist:{bullets(pods)}\n"
                          f"This installation could let a second Pod take their keys:{reason}\n"
                          "Pass the same SET and VALUES as before, or stop these Pods first. FORCE=1 accepts the risk.")
    return installed


def _report_dropped_variables(objects: list, installed: dict):
    for hook, existing in installed.items():
        if (new := _environment(objects, hook)) and (dropped := sorted(set(_environment(existing, hook)) - set(new))):
            print(f"warning: removing {', '.join(dropped)} from {hook}; to keep a variable, pass it in SET or VALUES",
                  file=sys.stderr)


def _environment(objects: list, hook: str) -> dict:
    return {entry["name"]: entry.get("value", "") for item in objects if describe(item) == f"Deployment {hook}/{hook}"
            for entry in item["spec"]["template"]["spec"]["containers"][0]["env"]}
