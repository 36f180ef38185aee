"""Installs or upgrades the hooks with Helm. Everything that can be checked is checked before the build."""

import contextlib
import json
import os
import platform
import re
import subprocess
import sys

from . import chart, cluster, readiness, release, uninstall
from .tools import ROOT, Failure, bullets, describe, get, kubectl, switch

# The kinds that a cluster may lack, with the software that provides them and how to do without.
ADD_ONS = {"cert-manager.io": ("cert-manager", "certificates to self-managed"),
           "monitoring.coreos.com": ("the Prometheus Operator", "podMonitor.enabled and prometheusRule.enabled to false")}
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
    manifest = chart.render(registry)
    hooks = [hook for hook in chart.HOOKS if f"{chart.LABEL}: {hook}" in manifest]
    context = cluster.connect()
    cluster.require_administrator()
    overrides = _check_architecture() if builds else []
    forced = ["store.allowChange=true"] if switch("FORCE") else []
    _check_cluster(manifest, hooks)
    installed = release.find()
    removed = [hook for hook in installed.hooks if hook not in hooks]
    _check_upgrade(installed, hooks, removed)
    release.adopt(installed, namespaces=hooks if "\nkind: Namespace\n" in manifest else [])
    with _allowing_removal(removed if forced else []):
        planned = _upgrade(installed, registry, overrides + forced, "--dry-run=server")

    if installed.is_known_to_helm:
        _report_dropped_values(json.loads(installed.helm("get values", "--output=json")) or {}, planned["config"])
    elif installed.hooks:
        _report_dropped_variables(chart.objects(registry))

    print(f"Installing {' and '.join(hooks)} into the kubectl context {context}.")
    if builds:
        overrides += _build(hooks)
        # The build can take minutes.
        if cluster.connect() != context:
            raise Failure(f"the kubectl context is no longer {context}, so nothing was installed")
    # `uninstall` does the work of the chart's Jobs, and needs no image for that.
    if forced:
        with _allowing_removal(removed):
            _upgrade(installed, registry, overrides + forced, "--no-hooks")
    # The release must not keep the permission to change the store, or `--reuse-values` would skip that check.
    _upgrade(installed, registry, overrides, "--no-hooks")
    uninstall.clean_up(removed)
    readiness.wait(hooks)

    if "imagePullSecrets:" in manifest:
        print("Guarded Pods need their own imagePullSecrets for the sidecar's image. See docs/how-to/install.md.")
    hook = next(hook for hook in TUTORIALS if hook in hooks)
    print(NEXT_STEPS.format(tutorial=TUTORIALS[hook], annotations="\n".join(
        f'  {name}: "{value}"' for name, value in readiness.annotations(hook, "writer").items())))


def _images(*arguments) -> str:
    done = subprocess.run([ROOT / "scripts/release/images", *arguments], env=os.environ | {"PUSH": "1"},
                          stdout=subprocess.PIPE, text=True)
    if done.returncode:
        # The script has printed the reason.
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


def _upgrade(installed: release.Release, registry: str, overrides: list, option: str) -> dict:
    options, image = chart.values(registry, overrides)
    try:
        return installed.upgrade(chart.CHART, *options, option, stdin=image)
    except Failure as failure:
        raise Failure(chart.reason(failure)) from None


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


def _check_cluster(manifest: str, hooks: list):
    served = kubectl("api-versions").split()
    for group, (software, alternative) in ADD_ONS.items():
        if re.search(f"(?m)^apiVersion: {group}/", manifest) and f"{group}/v1" not in served:
            raise Failure(f"{software} is not installed: install it, or set {alternative}")
    for hook in hooks:
        if any("deletionTimestamp" in item["metadata"] for item in get("namespaces", f"--field-selector=metadata.name={hook}")):
            raise Failure(f"the namespace {hook} is being deleted: run `make uninstall` to finish that")
        if others := cluster.foreign(hook):
            raise Failure(f"{describe(others[0])} was installed in another way, such as Kustomize, and may use another "
                          "store. Upgrade it the same way, or stop all guarded Pods and remove it first.")


def _check_upgrade(installed: release.Release, hooks: list, removed: list):
    """Refuses to add or remove a hook while Pods rely on it. The chart itself refuses a change of the store."""
    if removed:
        uninstall.check(removed)
    for hook in set(hooks) - set(installed.hooks):
        if not switch("FORCE") and (pods := cluster.pods_with_sidecar(hook)):
            raise Failure(f"guarded Pods of {hook} exist:{bullets(pods)}\n"
                          "They are left from an earlier installation with an unknown store, so a second Pod could take "
                          "their keys. Stop them first. FORCE=1 accepts the risk.")


@contextlib.contextmanager
def _allowing_removal(hooks: list):
    """Turns off the chart's check that no Pod relies on these hooks, during a `with` block."""
    def label(change: str):
        for hook in hooks:
            kubectl("label", "deployments.apps", f"--namespace={hook}", f"--selector={chart.LABEL}={hook}", "--overwrite",
                    f"hippocampus.kaidotio.github.io/force-uninstall{change}")

    try:
        label("=true")
        yield
    finally:
        label("-")


def _report_dropped_variables(planned: list):
    """An installation that Helm did not make has no values, so its Deployments are compared."""
    def variables(deployment: dict) -> set:
        return {entry["name"] for entry in deployment["spec"]["template"]["spec"]["containers"][0]["env"]}

    wanted = {describe(item): variables(item) for item in planned if item["kind"] == "Deployment"}
    for item in get("deployments.apps", "--all-namespaces", f"--selector={chart.LABEL}"):
        if describe(item) in wanted and (dropped := sorted(variables(item) - wanted[describe(item)])):
            print(f"warning: removing {', '.join(dropped)} from {item['metadata']['name']}; to keep a variable, "
                  "pass it in SET or VALUES", file=sys.stderr)


def _report_dropped_values(old: dict, new: dict, prefix: str = ""):
    for name, value in old.items():
        if isinstance(value, dict):
            _report_dropped_values(value, new.get(name) or {}, f"{prefix}{name}.")
        elif name not in new and name not in ("digest", "allowChange"):
            print(f"warning: {prefix}{name} returns to its default; to keep it, pass it in SET or VALUES", file=sys.stderr)
