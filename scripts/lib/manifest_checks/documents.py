"""Loads YAML files as lists of documents, and rejects duplicate keys."""

import pathlib
import re

import yaml

_CLUSTER_WIDE = re.compile(
    r"^(Namespace|ClusterRole(Binding)?|CustomResourceDefinition|PriorityClass|ClusterIssuer"
    r"|FlowSchema|PriorityLevelConfiguration"
    r"|(Mutating|Validating)WebhookConfiguration|(Mutating|Validating)AdmissionPolicy(Binding)?)$")


class ParseError(Exception):
    pass


class _StrictLoader(yaml.CSafeLoader):
    def construct_mapping(self, node, deep=False):
        seen = set()
        for key, _ in node.value:
            if key.value in seen:
                raise ParseError(f"line {key.start_mark.line + 1}: {key.value!r} is a duplicate key")
            seen.add(key.value)
        return super().construct_mapping(node, deep)


# Like PyYAML, Kubernetes accepts YAML 1.1 octal numbers (0440), but it keeps dates as strings.
_StrictLoader.yaml_implicit_resolvers = {
    first: [(tag, pattern) for tag, pattern in resolvers if tag != "tag:yaml.org,2002:timestamp"]
    for first, resolvers in yaml.SafeLoader.yaml_implicit_resolvers.items()
}


def parse(text: str) -> list:
    try:
        return [item for item in yaml.load_all(text, _StrictLoader) if item is not None]
    except yaml.YAMLError as error:
        raise ParseError(str(error).replace("\n", " ")) from error


def load(path: pathlib.Path) -> list:
    return parse(path.read_text(encoding="utf-8"))


def cluster_wide(item: dict) -> bool:
    return bool(_CLUSTER_WIDE.match(item.get("kind", "")))


def pod_template(item: dict):
    """Returns the (metadata, spec) of the Pods that an object creates, or None."""
    spec = item.get("spec") or {}
    match item.get("kind"):
        case "Pod":
            return item.get("metadata", {}), spec
        case "Deployment" | "StatefulSet" | "DaemonSet" | "ReplicaSet" | "Job":
            template = spec.get("template", {})
        case "CronJob":
            template = spec.get("jobTemplate", {}).get("spec", {}).get("template", {})
        case _:
            return None
    return template.get("metadata", {}), template.get("spec", {})


def containers(spec: dict) -> list:
    return [c for kind in ("initContainers", "containers") for c in spec.get(kind) or []]


def long_running_containers(spec: dict) -> list:
    """Returns the containers that run for the Pod's lifetime, including native sidecars."""
    return [c for c in spec.get("initContainers") or [] if c.get("restartPolicy") == "Always"] \
        + (spec.get("containers") or [])
