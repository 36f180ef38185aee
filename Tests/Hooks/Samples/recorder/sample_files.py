"""Reduces what was recorded to the files that ../README.md describes."""

import base64
import datetime
import json
import re

KEY, STATE, RENEWERS = (f"hippocampus.kaidotio.github.io/{name}" for name in ("key", "state", "renewers"))
RELEASED = "released.hippocampus.kaidotio.github.io/"
NOTICES = {"refused": ("isRefused", "wanted key"), "overdue": ("isOverdue", "overdue Pod"),
           "stranded": ("isStranded", "stranded Pod")}
# The fields whose values differ in a replay.
VARYING = {"at", "renewalID", "message", "ticket", "host", "time", "timeLeft", "heartbeatAge", "overLength"}
READS = ("inspect", "read", "counts", "get", "list", "promise", "watch")


def write(path, value):
    """Writes JSON with one line for each value on the fourth level."""
    def text(value, depth):
        if depth == 3 or not value or not isinstance(value, (dict, list)):
            return json.dumps(value)
        indent = "\n" + "  " * depth
        if isinstance(value, list):
            return "[" + ",".join(f"{indent}  {text(each, depth + 1)}" for each in value) + indent + "]"
        return "{" + ",".join(f"{indent}  {json.dumps(name)}: {text(each, depth + 1)}"
                              for name, each in value.items()) + indent + "}"

    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text(value, 0) + "\n")


def without_noise(stored):
    """Returns a Kubernetes object without managed fields, certificates and the recorder's temporary folders."""
    stored = stored | {"metadata": {name: value for name, value in stored["metadata"].items() if name != "managedFields"}}
    text = re.sub(r"-----BEGIN CERTIFICATE-----[^\"]*", "<certificate>", json.dumps(stored))
    return json.loads(re.sub(r"/tmp/[\w.-]+", "/scratch", text))


def claims(token):
    return json.loads(base64.urlsafe_b64decode(token.split(".")[1] + "=="))


def state_of(lease):
    return json.loads(lease["metadata"]["annotations"][STATE]) if lease else {}


def grants_of(lease):
    """Returns a Lease's owner or permits, without those that their holders have marked as released."""
    state, annotations = state_of(lease), lease["metadata"]["annotations"] if lease else {}
    return [grant for grant in ([state["owner"]] if "owner" in state else state.get("inFlight", []))
            if not any(RELEASED + each in annotations for each in grant.get("credentialIDs", []))]


def notice_leases(exchange, leases):
    """Returns the Leases of the notices that are posted for a request's Pod, by kind."""
    subjects = dict.fromkeys(NOTICES, exchange.pod["metadata"]["uid"]) | {"refused": exchange.key.partition("/")[2]}
    found = {kind: leases.get(f"_notice.default/{kind}/{subject}") for kind, subject in subjects.items()}
    # The Lease of an expired notice stays for a while, and a replay would count its time anew.
    return {kind: lease for kind, lease in found.items()
            if grants_of(lease) and (exchange.response or {}).get(NOTICES[kind][0], True)}


def is_replayable(exchange):
    """Whether the result follows from the Leases alone, and not from an expiration or from a concurrent write."""
    before, after = exchange.before.get(exchange.key), exchange.after.get(exchange.key)
    notices, response = notice_leases(exchange, exchange.before), exchange.response or {}
    operation = exchange.path.rpartition("/")[2]
    if notices.keys() != notice_leases(exchange, exchange.after).keys():
        return False
    if any(response.get(flag, kind in notices) != (kind in notices) for kind, (flag, _) in NOTICES.items()):
        return False
    if exchange.status != 200:
        return exchange.status == 403 and "overdue" in notices
    if response.get("counts", {}).get("stale") or response.get("promise", "given") != "given":
        return False
    if operation in READS:
        return before == after
    # A sidecar's request changes only its claim and its own grant.
    own = (None, exchange.pod["metadata"]["uid"])

    def others(lease):
        return [grant for grant in grants_of(lease) if grant["holder"].get("podUID") not in own]

    return others(before) == others(after)


def outcome(operation, request, response):
    match operation:
        case "acquire" | "extend" | "pop":
            if response.get("isLastHolder") is False:
                return "outdated"
            result = "granted" if "token" in response else "taken" if "owner" in response else "not held"
            return result + (", as the last holder" if "firstGrantID" in request else "")
        case "heartbeat":
            return "alive" if response.get("done") else "lost"
        case "release":
            return ("bound, " if "podUID" in request else "claim, ") + ("done" if response["done"] else "not held")
        case "inspect":
            return "with a waiter" if "firstWaiter" in response else "held" if "owner" in response else "free"
        case "bind":
            return None if "witness" in response else "no witness"
        case "get" | "list":
            return "found" if response["permits"] else "none"
        case "read":
            return f"{request['notice']}, {'posted' if response['done'] else 'not posted'}"
        case "promise":
            return response["promise"]


def store_api_name(exchange):
    """Returns the operation and the outcome of a store API request, or None if the request cannot be a sample."""
    if exchange.method != "POST" or not is_replayable(exchange):
        return None
    parts, operation = [exchange.path.removeprefix("/v1/")], exchange.path.rpartition("/")[2]
    if exchange.status != 200:
        return f"{parts[0]}, refused with {exchange.status}"
    request, response = exchange.request or {}, exchange.response or {}
    parts.append(outcome(operation, request, response))
    if operation not in ("read", "release", "leave"):
        parts += [words for flag, words in NOTICES.values() if response.get(flag)]
    if operation != "watch" and request.get("waiter", {}).get("wasWoken"):
        parts.append("after a wakeup")
    if "token" in response.get("credentials", {}):
        parts.append("with the Pod's own token" if "pod" in claims(exchange.bearer)["kubernetes.io"] else "with a new token")
    return ", ".join(filter(None, parts))


def placeholder(value):
    return "<integer>" if isinstance(value, int) else "<string>"


def masked(value, new_token):
    if isinstance(value, dict):
        return {name: placeholder(each) if name in VARYING else masked(each, new_token) for name, each in value.items()}
    if isinstance(value, list):
        return [masked(each, new_token) for each in value]
    return placeholder(value) if new_token and value == new_token else value


def store_api_sample(name, exchange):
    before, after = exchange.before.get(exchange.key), exchange.after.get(exchange.key)
    sample = {"name": name, "time": exchange.time, "pod": pod_name(exchange.pod)}
    if not exchange.path.endswith("/promise"):
        sample["token"] = claims(exchange.bearer)
    sample |= {"path": exchange.path, **({"request": exchange.request} if exchange.request else {}),
               "leases": [*filter(None, [before]), *notice_leases(exchange, exchange.before).values()], "status": exchange.status}
    if exchange.pieces is not None:
        return sample | {"pieces": exchange.pieces[:4]}
    new_token = exchange.response.get("token") if exchange.path.endswith(("/acquire", "/pop")) else None
    response = masked(exchange.response, new_token)
    if issued := response.get("credentials", {}).get("token"):
        sample["issuedToken"], response["credentials"]["token"] = claims(issued), "<string>"
    if not response.get("credentials"):
        response.pop("credentials", None)
    sample["response"], state = response, masked(state_of(after), new_token)
    if new_token and "fencingToken" in response:
        response["fencingToken"] = state["fencingToken"] = "<integer>"
        if "firstGrantID" not in exchange.request:
            state["lastHolderID"] = "<string>"
    if "witness" in response:
        witness = state["owner"]["witness"]
        witness |= dict.fromkeys(witness.keys() & {"id", "node", "replica"}, "<string>")
    if after and after != before:
        renewers = {name: value for name, value in after["metadata"]["annotations"].items() if name == RENEWERS}
        sample["written"] = {"metadata": {"name": after["metadata"]["name"], "annotations": {STATE: state} | renewers}}
    return sample


def pod_name(pod):
    return f"{pod['metadata']['name']}-{pod['metadata']['uid'][:4]}"


def authenticated_parts(pod):
    sidecar = next(each for each in pod["spec"]["initContainers"] if each.get("args", [""])[0] == "sidecar")
    return {"metadata": {name: pod["metadata"][name] for name in ("name", "namespace", "uid", "labels", "annotations")},
            "spec": {"initContainers": [{"name": sidecar["name"], "args": sidecar["args"]}]}}


def requests(exchanges):
    """Returns requests.json, with the first request for each operation and outcome. Of the watches, it has the longest."""
    kept, direct, too_early = {}, {}, {}
    for exchange in sorted(exchanges, key=lambda each: -len(each.pieces or [])):
        if name := store_api_name(exchange):
            kept.setdefault(name, exchange)
        elif exchange.method == "PATCH" and exchange.status == 200:
            name = "renewal" if exchange.too_early else "release"
            direct.setdefault(name, {
                "name": name, "time": exchange.time, "method": exchange.method, "path": exchange.path,
                "request": exchange.request, "leases": [exchange.before[exchange.key]],
                "response": without_noise(exchange.response)})
            too_early |= {"tooEarly": exchange.too_early} if exchange.too_early else {}
    return {"pods": {pod_name(each.pod): authenticated_parts(each.pod) for each in kept.values()},
            "storeAPI": [store_api_sample(*item) for item in sorted(kept.items())], "direct": list(direct.values()), **too_early}


def field_paths(value, path=""):
    if isinstance(value, dict):
        return {found for name, each in value.items() for found in field_paths(each, f"{path}.{name}")}
    return {found for each in value for found in field_paths(each, path)} if isinstance(value, list) else {path}


def direct_write(lease):
    """Returns what a holder has written at the API server since the webhook wrote the state, or None."""
    if any(name.startswith(RELEASED) for name in lease["metadata"]["annotations"]):
        return "release"
    if owner := state_of(lease).get("owner"):
        renewed = round(datetime.datetime.fromisoformat(lease["spec"]["renewTime"]).timestamp() * 1000)
        return "renewal" if renewed > int(owner["renewal"]["at"].partition("-")[0]) else None


def stored_leases(leases):
    """Returns leases.json, with the first Lease of each kind of key and each combination of fields."""
    kept = {}
    for lease in leases:
        key, state, grants = lease["metadata"]["annotations"][KEY], state_of(lease), grants_of(lease)
        kind = key.split("/")[1] if key.startswith("_notice.") else key.partition("/")[0]
        kept.setdefault((kind, direct_write(lease), frozenset(field_paths(state))), {
            "key": key, "tokens": [grant["token"] for grant in grants],
            "waiters": [entry["id"] for entry in state["waitQueue"]["entries"]],
            "directWrite": direct_write(lease), "lease": lease})
    return {"leases": sorted(kept.values(), key=lambda each: each["key"])}
