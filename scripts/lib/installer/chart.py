"""Renders the chart with the user's values."""

import json
import os
import re
import shlex

from .tools import ROOT, Failure, find, output, parse

CHART = ROOT / "cluster/charts/hippocampus"
# Each hook's name, and its key in the values.
HOOKS = {"exactly-one-pod-hook": "exactlyOne", "at-least-semaphore-pod-hook": "semaphore"}
# The label on all objects of the chart. Its value is the hook's name.
LABEL = "hippocampus.kaidotio.github.io/installation"
# The order of install.yaml, which differs from Helm's. From the first object on, guarded Pods are refused
# until the webhook responds. The policies that limit the webhook's rights precede those rights.
KINDS = ("MutatingWebhookConfiguration", "ValidatingAdmissionPolicy", "ValidatingAdmissionPolicyBinding",
         "Namespace", "CustomResourceDefinition", "PriorityClass", "PriorityLevelConfiguration", "FlowSchema",
         "ServiceAccount", "ClusterRole", "ClusterRoleBinding", "Role", "RoleBinding", "Issuer", "Certificate", "Service",
         "PodDisruptionBudget", "NetworkPolicy", "PodMonitor", "PrometheusRule", "ConfigMap", "Deployment")


def values(registry: str, overrides: list = ()) -> tuple:
    """Returns Helm's options and its input. VALUES overrides `registry` and TAG, then come SET and `overrides`."""
    try:
        settings = shlex.split(os.environ.get("SET", ""))
    except ValueError as error:
        raise Failure(f"SET must be 'key=value key=value': {error}") from None
    options = [f"--values={file}" for file in ("-", os.environ.get("VALUES")) if file]
    return options + [f"--set={setting}" for setting in (*settings, *overrides)], json.dumps({"image": _image(registry)})


def reason(failure: Failure) -> str:
    """Returns an error of Helm without its location in the chart."""
    text = re.sub(r"execution error at \(.*?\): |\nUse --debug.*|values don't meet .*\nhippocampus:", "", str(failure))
    return re.sub(r"(?<=/image/registry': )(\S+) does not match pattern .*",
                  r"\1 must be host[:port][/path][:tag], such as registry.example.com/hippocampus", text)


def render(registry: str, overrides: list = (), folder: os.PathLike = CHART) -> str:
    """Returns install.yaml."""
    options, image = values(registry, overrides)
    find("helm")  # A missing program is not an error in the values.
    try:
        text = output("helm", "template", "hippocampus", folder, "--kube-version=1.30.0", "--no-hooks", *options, stdin=image)
    except Failure as failure:
        raise Failure(f"invalid values (see {CHART.relative_to(ROOT)}/values.yaml): {reason(failure)}") from None
    documents = [(KINDS.index(kind[1]), document.strip()) for document in re.split(r"(?m)^---$", text)
                 if (kind := re.search(r"(?m)^kind: (\w+)$", document))]
    return "".join(f"---\n{document}\n" for _, document in sorted(documents, key=lambda entry: entry[0]))


def _image(registry: str) -> dict:
    """Returns the values for REGISTRY and TAG. The tag is separate, so it stays if SET names another registry."""
    match = re.fullmatch(r"([^/:]+(?::\d+)?(?:/[^:]*?)?)/?(?::([^/:]+))?", registry)
    registry, suffix = match.groups() if match else (registry, None)
    tag = os.environ.get("TAG") or suffix or ""
    if suffix not in (None, tag):
        raise Failure(f"REGISTRY ends in the tag {suffix}, but TAG is {tag}; set only one")
    return {"registry": registry, "tag": tag}


def objects(registry: str, overrides: list = (), folder: os.PathLike = CHART) -> list:
    """Returns the objects of install.yaml. kubectl only converts them to JSON."""
    return parse(output("kubectl", "patch", "--local", "--filename=-", "--type=merge", "--patch={}", "--output=json",
                        stdin=render(registry, overrides, folder)))
