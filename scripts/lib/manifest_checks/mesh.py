"""Finds mistakes that Istio accepts silently: selectors that match nothing, dangling names, and open or shut doors."""

import yaml

from . import documents, network

POLICY_KINDS = ("AuthorizationPolicy", "PeerAuthentication", "RequestAuthentication")
# These variables make our programs delegate authentication to the mesh.
TRUST_VARIABLES = ("ALLOW_ANONYMOUS", "TRUST_USER_HEADER", "TRUST_HEADER")
# Clients send API keys in these. Envoy refuses anything but a JWT in a header that it reads.
KEY_HEADERS = {"authorization", "x-api-key", "api-key"}
POD_SECURITY = {"enforce": "privileged", "audit": "restricted", "warn": "restricted"}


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
        if item["kind"] == "Namespace":
            found += (f"{name}: {text}" for text in _pod_security(item))
        if item["kind"] == "MutatingWebhookConfiguration":
            found += (f"{name}: {text}" for text in _closed_to_api_server(item, group, pods))
    for name, (item, metadata, spec) in pods.items():
        if _has_proxy(item, metadata, group):
            found += (f"{item['kind']}/{name}: {text}" for text in _drain(metadata, spec) + _closed_to_keys(name, group, pods))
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


def _policies(kind: str, pod: str, group: list, pods: dict) -> list:
    return [item["spec"] for item in group if item["kind"] == kind and pod in _selected(item, pods)]


def _injects(namespace: dict) -> bool:
    return (namespace["metadata"].get("labels") or {}).get("istio-injection") == "enabled"


def _has_proxy(item: dict, metadata: dict, group: list) -> bool:
    return (metadata.get("labels") or {}).get("sidecar.istio.io/inject") != "false" and any(
        other["kind"] == "Namespace" and other["metadata"]["name"] == item["metadata"].get("namespace") and _injects(other)
        for other in group)


def _pod_security(namespace: dict) -> list:
    """Without its CNI plugin, Istio adds the container istio-init, which only `privileged` admits."""
    labels = namespace["metadata"].get("labels") or {}
    return [f"pod-security.kubernetes.io/{mode} must be {level}"
            for mode, level in (POD_SECURITY if _injects(namespace) else {"enforce": "restricted"}).items()
            if labels.get(f"pod-security.kubernetes.io/{mode}") != level]


def _drain(metadata: dict, spec: dict) -> list:
    settings = yaml.safe_load((metadata.get("annotations") or {}).get("proxy.istio.io/config", "{}"))
    wanted = f"{spec.get('terminationGracePeriodSeconds', 30)}s"
    if settings.get("terminationDrainDuration") == wanted:
        return []
    return [f"the proxy must outlive the application: set terminationDrainDuration: {wanted} in proxy.istio.io/config"]


def _closed_to_keys(pod: str, group: list, pods: dict) -> list:
    """A program with a keys file must get its clients' keys, and preflights, which have no credentials."""
    if not any(entry["name"] == "API_KEYS_FILE" for each in pods[pod][2]["containers"] for entry in each.get("env") or []):
        return []
    rules = [rule for spec in _policies("RequestAuthentication", pod, group, pods) for rule in spec.get("jwtRules") or []]
    read = {header["name"].lower() for rule in rules for header in rule.get("fromHeaders") or [{"name": "Authorization"}]}
    found = [f"a RequestAuthentication reads {header}, so API keys are refused" for header in sorted(read & KEY_HEADERS)]
    policies = _policies("AuthorizationPolicy", pod, group, pods)
    if policies and not any(
            not rule.get("from") and "/v1/*" in target["operation"].get("paths", []) and "methods" not in target["operation"]
            for spec in policies for rule in spec.get("rules") or [] for target in rule.get("to") or []):
        found.append("no AuthorizationPolicy admits /v1/* without a principal, so API keys and preflights are refused")
    return found


def _closed_to_api_server(configuration: dict, group: list, pods: dict) -> list:
    """The API server is outside the mesh."""
    found = set()
    for target in filter(None, (webhook["clientConfig"].get("service") for webhook in configuration["webhooks"])):
        targets = {port["targetPort"] for item in group if item["kind"] == "Service"
                   and item["metadata"]["name"] == target["name"]
                   for port in item["spec"]["ports"] if port["port"] == target.get("port", 443)}
        for pod, (_, _, spec) in pods.items():
            for number in (port["containerPort"] for container in spec["containers"] for port in container.get("ports") or []
                           if targets & {port.get("name"), port["containerPort"]}):
                modes = [(policy.get("portLevelMtls") or {}).get(str(number), policy.get("mtls") or {}).get("mode")
                         for policy in _policies("PeerAuthentication", pod, group, pods)]
                if "STRICT" in modes or _policies("AuthorizationPolicy", pod, group, pods):
                    found.add(f"the mesh keeps the API server from port {number}")
    return sorted(found)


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
    """Returns whether the policies admit only clients with a token, except to /metrics. One without rules denies all."""
    def is_safe(rule):
        has_token = rule.get("from") and all(each["source"].get("requestPrincipals") for each in rule["from"])
        return has_token or (rule.get("to") and all(each["operation"].get("paths") == ["/metrics"] for each in rule["to"]))

    policies = [spec for spec in _policies("AuthorizationPolicy", pod, group, pods) if spec.get("action", "ALLOW") == "ALLOW"]
    return bool(policies) and all(is_safe(rule) for spec in policies for rule in spec.get("rules") or [])
