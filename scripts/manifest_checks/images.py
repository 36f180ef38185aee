"""Checks that the images and listen addresses in manifests match docker-bake.hcl and the
Dockerfile.

The Dockerfile has one stage per component, which sets that image's environment variables.
"""

import pathlib
import re

from . import documents, programs

# Environment variables that hold a listen address.
LISTEN_VARIABLES = ("ADDRESS", "MONITOR_ADDRESS")
_LOOPBACK = re.compile(r"(127\.|localhost:|\[::1\]:|unix:)")


def problems(root: pathlib.Path, groups: dict, sources: programs.Sources) -> list:
    """`groups` maps each kustomization or standalone file to its objects."""
    made = bake_targets((root / "docker-bake.hcl").read_text(encoding="utf-8"))
    stages = variables((root / "Dockerfile").read_text(encoding="utf-8"))
    named = {image[1] for _, objects in groups.values() for item in objects
             if (template := documents.pod_template(item)) for container in documents.containers(template[1])
             if (image := programs.IMAGE.match(container.get("image", "")))}
    found = [f"docker-bake.hcl: does not build {name}, which manifests use" for name in sorted(named - made)]
    found += [f"docker-bake.hcl: no manifest uses the image {name}" for name in sorted(made - named)]
    found += [f"Dockerfile: has no stage {name}" for name in sorted(made - set(stages))]
    for name in sorted(made & set(stages) & sources.programs):
        page = (root / f"cluster/applications/{name}/README.md").read_text(encoding="utf-8")
        found += (f"Dockerfile: stage {name}: {text}"
                  for text in _stage(stages[name], page, sources.options(name, None)[1]))
    return found


def bake_targets(text: str) -> set:
    """The components in the matrix."""
    matrix = re.search(r"\bcomponent = \[(.*?)\]", text, re.DOTALL)
    return set(re.findall(r'"([\w-]+)"', matrix[1])) if matrix else set()


def variables(text: str) -> dict:
    """Returns the variables that each named Dockerfile stage sets: {stage: {variable: value}}."""
    parts = re.split(r"^FROM \S+ AS (\S+)$", text, flags=re.MULTILINE)[1:]
    return {name: dict(re.findall(r"^ENV (\w+)=(\S+)$", body.partition("\nFROM ")[0], re.MULTILINE))
            for name, body in zip(parts[::2], parts[1::2])}


def port_problems(item: dict) -> list:
    """Checks that each of our containers declares the non-loopback ports it listens on."""
    template = documents.pod_template(item)
    found = []
    for container in documents.containers(template[1]) if template else []:
        if not programs.IMAGE.match(container.get("image", "")):
            continue
        ports = {str(port["containerPort"]) for port in container.get("ports") or []}
        found += [f"container {container['name']}: {entry['name']} is {entry['value']}, but that port is not declared"
                  for entry in container.get("env") or [] if entry["name"] in LISTEN_VARIABLES
                  and not _LOOPBACK.match(entry.get("value", "")) and entry["value"].rpartition(":")[2] not in ports]
    return found


def _stage(own: dict, page: str, known: set) -> list:
    found = [f"the program does not support the variable {name}" for name in own if name not in known]
    for name, value in own.items():
        option = name.lower().replace("_", "-")
        row = re.search(rf"^\| `--{option}`.*$", page, re.MULTILINE)
        if not row or f"in the image `{value}`" not in row[0]:
            found.append(f"sets {name} to {value}, and the component's page does not document it under --{option}")
    return found
