"""Renders the Helm chart."""

import pathlib
import subprocess

from . import documents
from .render import RenderError

DIRECTORY = pathlib.Path("cluster/charts/hippocampus")
VARIANTS = ("replicas=2", "certificates=cert-manager,store.type=redis,store.addresses={redis.example:6379}",
            "store.type=etcd,store.addresses={etcd.example:2379},store.queueAddress=redis.example:6379,"
            "readPullSecrets=true,ports.webhook=10250,"
            "networkPolicy.enabled=true,registries.caConfigMap=ca,commonAnnotations.a=b,"
            "podMonitor.enabled=true,prometheusRule.enabled=true,prometheusRule.runbookURL=https://docs.example/")


def variants() -> dict:
    """Returns the objects for several sets of values.

    Namespaces are left out: the chart's NetworkPolicies restrict only its own Pods, and not the user's, such as Redis.
    """
    found = {}
    for values in VARIANTS:
        done = subprocess.run(["helm", "template", DIRECTORY, "--kube-version=1.30.0", f"--set={values}",
                               "--api-versions=hippocampus/uninstall"],
                              capture_output=True, text=True, timeout=60, check=False)
        if done.returncode != 0:
            raise RenderError(f"helm template: {done.stderr.strip()}")
        found[f"{DIRECTORY} with {values}"] = [
            item for item in documents.parse(done.stdout) if item["kind"] != "Namespace"]
    return found
