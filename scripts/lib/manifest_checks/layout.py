"""Checks the layout of cluster/manifests: <component>/{base,overlays/<environment>} and
utilities/<base>.

A base holds what all environments share. Network policies, mesh configuration and secret sources
depend on the environment, so they belong in overlays.
"""

import pathlib
import re

ENVIRONMENT = re.compile(r"(istio\.io|external-secrets\.io|gateway\.networking\.k8s\.io)/")
KINDS = ("Namespace", "NetworkPolicy")


def is_overlay(directory: pathlib.Path) -> bool:
    return directory.parent.name == "overlays"


def is_base(directory: pathlib.Path) -> bool:
    return directory.name == "base" or directory.parent.name == "utilities"


def is_development(directory: pathlib.Path) -> bool:
    """Returns whether only `make dev` installs the directory. The rules for examples then apply."""
    return directory.name == "development"


def is_part(directory: pathlib.Path) -> bool:
    """Returns whether the directory is only used by an overlay: a base or an overlay's subfolder.
    """
    return is_base(directory) or any(is_overlay(parent) for parent in directory.parents)


def problems(manifests: pathlib.Path) -> list:
    return [f"{component}: {needed} has no kustomization.yaml"
            for component in sorted(manifests.iterdir()) if component.is_dir() and component.name != "utilities"
            for needed in ("base", "overlays/dev") if not (component / needed / "kustomization.yaml").exists()]


def name_problems(kustomizations: dict, parsed: dict) -> list:
    """Checks that each file holds one kind and is named after it: pod_disruption_budget.yaml.

    The exception is redis.yaml, which holds a whole store.
    """
    found = []
    for directory, kustomization in kustomizations.items():
        for name in kustomization.get("resources") or []:
            kinds = {item.get("kind", "") for item in parsed.get(directory / name, [])}
            wanted = {re.sub(r"(?<!^)([A-Z])", r"_\1", kind).lower() + ".yaml" for kind in kinds}
            if kinds and wanted != {name} and name != "redis.yaml":
                found.append(f"{directory / name}: its objects belong in {', '.join(sorted(wanted))}")
    return found


def base_problems(item: dict) -> list:
    if item["kind"] in KINDS or ENVIRONMENT.search(item["apiVersion"]):
        return ["belongs in overlays: it differs between environments"]
    return []
