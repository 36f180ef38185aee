"""Checks consistency within a Pod. The API server rejects most of these errors, but schemas do not.
"""

import re

from . import documents, programs

# Our programs' default shutdown periods, in seconds.
LAMEDUCK, GRACE = 1, 10


def problems(item: dict) -> list:
    template = documents.pod_template(item)
    if template is None:
        return []
    claimed = {claim["metadata"]["name"] for claim in item["spec"].get("volumeClaimTemplates") or []}
    return _ports(template[1]) + _volumes(template[1], claimed) + _grace(template[1])


def _ports(spec: dict) -> list:
    """Checks that ports are unique within the Pod, and that probes use declared ports."""
    found, taken = [], {}
    for container in documents.long_running_containers(spec):
        own = set()
        for port in container.get("ports") or []:
            name, number = port.get("name"), port["containerPort"]
            if name and not re.fullmatch(r"(?=.{1,15}$)(?=.*[a-z])[a-z0-9]+(-[a-z0-9]+)*", name):
                found.append(f"container {container['name']}: invalid port name {name}")
            for key in filter(None, (name, (number, port.get("protocol", "TCP")))):
                if key in taken:
                    found.append(f"{taken[key]} and {container['name']} both have the port {number}")
                taken[key] = container["name"]
            own |= {name, number}
        for probe in ("startupProbe", "livenessProbe", "readinessProbe"):
            for way in ("httpGet", "tcpSocket"):
                probe_port = ((container.get(probe) or {}).get(way) or {}).get("port")
                if isinstance(probe_port, str) and probe_port not in own:
                    found.append(f"container {container['name']}: its {probe} uses the undeclared port {probe_port}")
    return found


def _volumes(spec: dict, claimed: set) -> list:
    available = claimed | {volume["name"] for volume in spec.get("volumes") or []}
    return [f"container {container['name']}: there is no volume {mount['name']}"
            for container in documents.containers(spec) for mount in container.get("volumeMounts") or []
            if mount["name"] not in available]


def _grace(spec: dict) -> list:
    """Checks that the termination grace period exceeds our programs' shutdown time."""
    found = []
    for container in spec.get("containers") or []:
        if not programs.IMAGE.match(container.get("image", "")):
            continue
        values = {entry["name"]: entry.get("value", "") for entry in container.get("env") or []}
        stop = (container.get("lifecycle") or {}).get("preStop") or {}
        needed = (stop.get("sleep") or {}).get("seconds", 0) + _seconds(values.get("LAMEDUCK"), LAMEDUCK) \
            + _seconds(values.get("TERMINATION_GRACE_PERIOD"), GRACE)
        if spec.get("terminationGracePeriodSeconds", 30) <= needed:
            found.append(f"container {container['name']}: takes {needed} s to shut down,"
                         " so terminationGracePeriodSeconds must be higher")
    return found


def _seconds(text: str | None, default: int) -> int:
    """Parses a duration such as 1m30s, or a number of seconds."""
    if not text:
        return default
    parts = re.findall(r"(\d+)(h|m(?!s)|s|)", text)
    return sum(int(number) * {"h": 3600, "m": 60}.get(unit, 1) for number, unit in parts)
