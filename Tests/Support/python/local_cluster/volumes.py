"""A Pod's volumes and the values that it takes from the API."""

import base64
import re


class Missing(Exception):
    """An object or a key that a Pod needs does not exist yet."""


def field(pod, reference):
    """Returns the value of a `fieldRef`. A missing label or annotation is empty."""
    if found := re.fullmatch(r"metadata\.(\w+)\['(.+)'\]", reference["fieldPath"]):
        return pod.object["metadata"].get(found[1], {}).get(found[2], "")
    part, name = reference["fieldPath"].split(".")
    return pod.network.route_to(pod) if part == "status" else pod.object[part][name]


def data(pod, kind, reference):
    """Returns the entries of a "secret" or a "configMap", as bytes."""
    name = reference.get("secretName") or reference["name"]
    status, found = pod.api.request("GET", f"/api/v1/namespaces/{pod.namespace}/{kind.lower()}s/{name}")
    if status != 200 and not reference.get("optional"):
        raise Missing(f"there is no {kind} {name}")
    decode = base64.b64decode if kind == "secret" else str.encode
    return {key: decode(value) for key, value in found.get("data", {}).items()}


def variable(pod, entry):
    """Returns the value of an entry in `env`, or None if it is optional and missing."""
    if "valueFrom" not in entry:
        return entry.get("value", "")
    ((kind, reference),) = entry["valueFrom"].items()
    if kind == "fieldRef":
        return field(pod, reference)
    value = data(pod, kind.removesuffix("KeyRef"), reference).get(reference["key"])
    if value is None and not reference.get("optional"):
        raise Missing(f"{entry['name']}: {reference['name']} has no {reference['key']}")
    return value and value.decode()


def write(pod, volume):
    """Creates or updates a volume's folder. Each file changes atomically, and only if its content does."""
    folder = pod.folder / "volumes" / volume["name"]
    folder.mkdir(parents=True, exist_ok=True)
    (settings,) = (value for key, value in volume.items() if key != "name")
    for source in volume.get("projected", {}).get("sources") or [volume]:
        for path, content in files(pod, source):
            # Replacing a file makes a concurrent bind mount of it fail with ENOENT.
            if (folder / path).exists() and (folder / path).read_bytes() == content:
                continue
            (folder / ".new").write_bytes(content)
            (folder / ".new").chmod(settings["defaultMode"])
            (folder / ".new").rename(folder / path)


def files(pod, source):
    """Yields the name and the content of each file in a volume, or in one source of a projected volume."""
    for item in source.get("downwardAPI", {}).get("items", []):
        yield item["path"], field(pod, item["fieldRef"]).encode()
    if token := source.get("serviceAccountToken"):
        account = f"/api/v1/namespaces/{pod.namespace}/serviceaccounts/{pod.object['spec']['serviceAccountName']}"
        status, found = pod.api.request("POST", f"{account}/token", {"spec": {
            "audiences": [token["audience"]] if "audience" in token else [], "expirationSeconds": token["expirationSeconds"],
            "boundObjectRef": {"apiVersion": "v1", "kind": "Pod", "name": pod.name, "uid": pod.uid}}})
        if status != 201:
            raise Missing(found["message"])
        yield token["path"], found["status"]["token"].encode()
    for kind in source.keys() & {"secret", "configMap"}:
        entries = data(pod, kind, source[kind])
        for item in source[kind].get("items") or [{"key": key, "path": key} for key in entries]:
            if item["key"] in entries:
                yield item["path"], entries[item["key"]]
            elif not source[kind].get("optional"):
                raise Missing(f"the {kind} has no {item['key']}")
