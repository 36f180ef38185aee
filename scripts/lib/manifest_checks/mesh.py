"""Finds mistakes that Istio accepts silently: selectors that match nothing, and dangling names."""

from . import documents, network

POLICY_KINDS = ("AuthorizationPolicy", "PeerAuthentication", "RequestAuthentication")
# These variables make our programs delegate authentication to the mesh.
TRUST_VARIABLES = ("ALLOW_ANONYMOUS", "TRUST_USER_HEADER", "TRUST_HEADER")


def problems(group: list) -> list:
    pods = {item["metadata"]["name"]: (item, *template) for item in group
            if (template := documents.pod_template(item))}
    found = []
    for item in group:
        name = f"{item['kind']}/{item['metadata']['name']}"
        if item["kind"] in POLICY_KINDS and not _selected(item, pods):
            found.append(f"{name}: selects no Pod in this kustomization")
        if item["kind"] == "AuthorizationPolicy":
            found += (f"{name}: {text}" for text in _ports(item, pods))
        if item["kind"] in ("VirtualService", "DestinationRule"):
            found += (f"{name}: {text}" for text in _destinations(item, group))
        if item["kind"] == "VirtualService":
            found += (f"{name}: no DestinationRule sets ISTIO_MUTUAL for {host}, so a Pod without a proxy gets its requests"
                      for host, _ in _routes(item) if not _requires_proxy(host, group))
    for name, (item, _, spec) in pods.items():
        variables = {entry["name"] for container in spec["containers"] for entry in container.get("env") or []}
        found += (f"{item['kind']}/{name}: {variable} is set, and {reason}"
                  for variable in TRUST_VARIABLES if variable in variables
                  for reason in _unguarded(variable, name, group, pods))
        found += (f"{item['kind']}/{name}: no RequestAuthentication overwrites {entry['value']}, so clients can choose a team"
                  for container in spec["containers"] for entry in container.get("env") or []
                  if entry["name"] == "TEAM_HEADER" and not _overwritten(entry["value"], name, group, pods))
    return found


def _selected(policy: dict, pods: dict) -> list:
    wanted = (policy["spec"].get("selector") or {}).get("matchLabels") or {}
    return [name for name, (item, metadata, _) in pods.items()
            if item["metadata"].get("namespace") == policy["metadata"].get("namespace")
            and wanted.items() <= (metadata.get("labels") or {}).items()]


def _ports(policy: dict, pods: dict) -> list:
    available = {str(port["containerPort"]) for name in _selected(policy, pods)
             for container in documents.long_running_containers(pods[name][2]) for port in container.get("ports") or []}
    return [f"no container has the port {port}" for rule in policy["spec"].get("rules") or []
            for target in rule.get("to") or [] for port in target["operation"].get("ports") or []
            if port not in available]


def _routes(item: dict) -> list:
    return [(route["destination"]["host"], (route["destination"].get("port") or {}).get("number"))
            for rule in item["spec"].get("http") or [] for route in rule.get("route") or []]


def _requires_proxy(host: str, group: list) -> bool:
    """Returns whether all clients in the mesh use mutual TLS for a host. A port's own settings replace the host's."""
    rules = [item["spec"] for item in group if item["kind"] == "DestinationRule" and item["spec"]["host"] == host]
    policies = [rule.get("trafficPolicy") or {} for rule in rules]
    policies += [port for policy in policies for port in policy.get("portLevelSettings") or []]
    return (bool(rules) and all((policy.get("tls") or {}).get("mode") == "ISTIO_MUTUAL" for policy in policies)
            and all("*" in rule.get("exportTo", ["*"]) and "workloadSelector" not in rule for rule in rules))


def _destinations(item: dict, group: list) -> list:
    services = {f"{service['metadata']['name']}.{service['metadata'].get('namespace')}.svc.cluster.local":
                {port["port"] for port in service["spec"]["ports"]}
                for service in group if service["kind"] == "Service"}
    found = [f"there is no Gateway {gateway}" for gateway in item["spec"].get("gateways") or []
             if gateway != "mesh" and not any(other["kind"] == "Gateway" and other["metadata"]["name"] == gateway
                                              for other in group)]
    wanted = _routes(item)
    if item["kind"] == "DestinationRule":
        wanted.append((item["spec"]["host"], None))
    for host, port in wanted:
        if host not in services:
            found.append(f"there is no Service {host}")
        elif port and port not in services[host]:
            found.append(f"the Service {host} has no port {port}")
    return found


def _unguarded(variable: str, pod: str, group: list, pods: dict) -> list:
    """Without a mesh, a NetworkPolicy can protect anonymous access, but not a forgeable header."""
    if variable == "ALLOW_ANONYMOUS" and not any("istio.io/" in item["apiVersion"] for item in group):
        return [] if network.restricts_ingress(pod, group) else ["no NetworkPolicy restricts ingress"]
    return [] if _guarded(pod, group, pods) else ["no AuthorizationPolicy requires a token"]


def _overwritten(header: str, pod: str, group: list, pods: dict) -> bool:
    """Returns whether the mesh writes a claim into the header, whichever issuer a token has."""
    rules = [rule for item in group if item["kind"] == "RequestAuthentication" and pod in _selected(item, pods)
             for rule in item["spec"].get("jwtRules") or []]
    return bool(rules) and all(
        header.lower() in (output["header"].lower() for output in rule.get("outputClaimToHeaders") or []) for rule in rules)


def _guarded(pod: str, group: list, pods: dict) -> bool:
    """Returns whether a policy admits only clients with a token. One without rules denies all."""
    return any(item["kind"] == "AuthorizationPolicy" and item["spec"].get("action", "ALLOW") == "ALLOW"
               and pod in _selected(item, pods)
               and all(rule.get("from") for rule in item["spec"].get("rules") or [])
               for item in group)
