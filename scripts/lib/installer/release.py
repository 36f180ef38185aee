"""The Helm release of the chart in the current kubectl context."""

import contextlib
import json
import pathlib
import tempfile
from typing import NamedTuple

from .chart import HOOKS, LABEL
from .tools import Failure, get, kubectl, output

NAME, NAMESPACE = "meta.helm.sh/release-name", "meta.helm.sh/release-namespace"
APPLIED = "kubectl.kubernetes.io/last-applied-configuration"
# What install.yaml can contain, apart from namespaces. A cluster may lack the kinds of the later entries.
RESOURCES = ("mutatingwebhookconfigurations,validatingadmissionpolicies,validatingadmissionpolicybindings,"
             "customresourcedefinitions,priorityclasses,prioritylevelconfigurations,flowschemas,serviceaccounts,"
             "clusterroles,clusterrolebindings,roles,rolebindings,services,poddisruptionbudgets,"
             "networkpolicies.networking.k8s.io,configmaps,deployments.apps",
             "issuers.cert-manager.io,certificates.cert-manager.io", "podmonitors.monitoring.coreos.com",
             "prometheusrules.monitoring.coreos.com")


class Release(NamedTuple):
    name: str
    namespace: str
    # The hooks that are installed, whether or not Helm knows them.
    hooks: list
    is_known_to_helm: bool

    def helm(self, command: str, *arguments, stdin: str = "") -> str:
        return output("helm", *command.split(), self.name, *arguments, f"--namespace={self.namespace}", stdin=stdin)

    def upgrade(self, chart: pathlib.Path, *options, stdin: str = "") -> dict:
        """Installs or upgrades the release, and returns Helm's record of it."""
        # Helm 4's server-side apply would refuse to change a field that kubectl has set, and would never remove one.
        method = ["--server-side=false"] if "--server-side" in output("helm", "upgrade", "--help") else []
        return json.loads(self.helm("upgrade --install", chart, *options, *method, "--output=json", stdin=stdin))


def find() -> Release:
    """Returns the release that is installed, whatever its name, or else the one that would be."""
    found = [item["metadata"] for item in get("mutatingwebhookconfigurations,clusterroles", f"--selector={LABEL}")]
    hooks = [hook for hook in HOOKS if any(item["labels"][LABEL] == hook for item in found)]
    if owner := next((item["annotations"] for item in found if NAME in item.get("annotations", {})), None):
        # A takeover may have been interrupted before its first revision.
        revisions = get("secrets", f"--namespace={owner[NAMESPACE]}", f"--selector=owner=helm,name={owner[NAME]}")
        return Release(owner[NAME], owner[NAMESPACE], hooks, bool(revisions))
    namespace = kubectl("config", "view", "--minify", "--output=jsonpath={..namespace}")
    return Release("hippocampus", namespace or "default", hooks, False)


def adopt(release: Release, namespaces: list):
    """Hands Helm those of the namespaces that exist, and what was installed without Helm.

    Those objects become the release's first revision. The next one then removes what the chart no longer has.
    """
    objects = [item for name in namespaces for item in get("namespaces", f"--field-selector=metadata.name={name}")]
    takes_over = release.hooks and not release.is_known_to_helm
    if takes_over:
        print(f"Helm takes over the installation, as the release {release.name} in the namespace {release.namespace}.")
        objects += get(RESOURCES[0], "--all-namespaces", f"--selector={LABEL}")
        for resources in RESOURCES[1:]:
            with contextlib.suppress(Failure):
                objects += get(resources, "--all-namespaces", f"--selector={LABEL}")
    if objects:
        kubectl("patch", "--type=merge", "--patch=" + json.dumps({"metadata": {
            "labels": {"app.kubernetes.io/managed-by": "Helm"},
            "annotations": {NAME: release.name, NAMESPACE: release.namespace}}}), objects=objects)
    if takes_over:
        with tempfile.TemporaryDirectory() as name:
            folder = pathlib.Path(name)
            (folder / "templates").mkdir()
            (folder / "Chart.yaml").write_text("apiVersion: v2\nname: hippocampus\nversion: 0.0.0-applied\n")
            (folder / "templates/objects.yaml").write_text('{{ .Files.Get "objects" }}')
            (folder / "objects").write_text("\n---\n".join(
                json.dumps(_first_revision(item)) for item in objects if item["kind"] != "Namespace"))
            release.upgrade(folder, "--disable-openapi-validation")


def _first_revision(item: dict) -> dict:
    """Returns the part of an object that Helm owns after a takeover: what was applied, or else only the name."""
    metadata = item["metadata"]
    owned = json.loads(metadata.get("annotations", {}).get(APPLIED, "{}")) or {
        "apiVersion": item["apiVersion"], "kind": item["kind"],
        "metadata": {field: metadata[field] for field in ("name", "namespace") if field in metadata}}
    # Helm writes this back, which must not undo a rollback or a change of the store.
    return owned | {"spec": item["spec"]} if item["kind"] == "Deployment" else owned
