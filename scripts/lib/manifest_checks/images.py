"""Checks that every image is ours or its makers' own, and that manifests match the Dockerfile.

The Dockerfile has one stage per image, which sets that image's environment variables.
"""

import pathlib
import re

from . import documents, programs

# Environment variables that hold a listen address.
LISTEN_VARIABLES = ("ADDRESS", "MONITOR_ADDRESS")
_LOOPBACK = re.compile(r"(127\.|localhost:|\[::1\]:|unix:)")
# Linux's default `net.ipv4.ip_local_port_range`. A port that an outgoing connection has taken cannot be bound.
_EPHEMERAL_PORTS = range(32768, 61000)
# The repositories of other projects. Add one only if the project's own makers publish it.
UPSTREAM = {
    "docker.io/library/busybox", "docker.io/library/redis", "docker.io/chrislusf/seaweedfs",
    "docker.io/oliver006/redis_exporter", "gcr.io/etcd-development/etcd", "registry.k8s.io/pause",
}
# The repository in `image: …` or `newName: …`, in YAML or JSON. Templates and variables do not match.
_REFERENCE = re.compile(r"""(?:^|[-{,])\s*"?(?:image|newName)"?: +["']?([a-z][\w./-]*)(?=[:@"',}]|$)""", re.MULTILINE)
_PLACEHOLDER = re.compile(r"[\w.-]*\bexample(\.com)?/")


def problems(root: pathlib.Path, sources: programs.Sources) -> list:
    stages = variables((root / "Dockerfile").read_text(encoding="utf-8"))
    ours = {f"localhost/hippocampus/{name}" for name in stages}
    found, used = [], set()
    for path in sorted([root / "README.md", *(root / "cluster").rglob("*"), *(root / "docs").rglob("*")]):
        if path.suffix in (".md", ".yaml"):
            named = set(_REFERENCE.findall(path.read_text(encoding="utf-8")))
            used |= named
            found += (f"{path.relative_to(root)}: the Dockerfile does not build {name}, and it is not in UPSTREAM"
                      for name in sorted(named - ours - UPSTREAM) if not _PLACEHOLDER.match(name))
    found += (f"Dockerfile: no manifest uses the image {name}" for name in sorted(ours - used))
    for name in sorted(set(stages) & sources.programs):
        found += (f"Dockerfile: stage {name}: the program does not support the variable {variable}"
                  for variable in stages[name] if variable not in sources.options(name, None)[1])
    return found


def variables(text: str) -> dict:
    """Returns the variables that the Dockerfile sets in each image: {image: {variable: value}}."""
    stages = re.findall(r"^FROM image AS (\S+)\n((?:ENV .*\n)*)", text, re.MULTILINE)
    return {name: dict(re.findall(r"ENV (\w+)=(\S+)", lines)) for name, lines in stages}


def port_problems(item: dict, image_variables: dict) -> list:
    """Checks that our containers listen on no ephemeral port, and declare their non-loopback ports.

    `image_variables` is the result of `variables`.
    """
    template = documents.pod_template(item)
    found = []
    for container in documents.containers(template[1]) if template else []:
        if not (image := programs.IMAGE.match(container.get("image", ""))):
            continue
        declared = {str(port["containerPort"]) for port in container.get("ports") or []}
        for name, address in _listen_addresses(container, image_variables.get(image[1], {})).items():
            port, setting = address.rpartition(":")[2], f"container {container['name']}: {name} is {address}"
            if not _LOOPBACK.match(address) and port not in declared:
                found.append(f"{setting}, but that port is not declared")
            if port.isdigit() and int(port) in _EPHEMERAL_PORTS:
                found.append(f"{setting}, but an outgoing connection can take that port: use one below {_EPHEMERAL_PORTS.start}")
    return found


def _listen_addresses(container: dict, defaults: dict) -> dict:
    """Returns {variable: address}. An argument overrides the container's variable, which overrides the image's."""
    settings = defaults | {entry["name"]: entry.get("value", "") for entry in container.get("env") or []}
    for argument in container.get("args") or []:
        if option := re.fullmatch(r"--([\w-]+)=(.*)", str(argument)):
            settings[programs.environment_variable(option[1])] = option[2]
    return {name: address for name, address in settings.items() if name in LISTEN_VARIABLES}
