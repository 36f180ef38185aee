"""Derives and checks the connections that a kustomization's NetworkPolicies allow."""

import pathlib

from . import addresses, documents

PAGE = pathlib.Path("docs/reference/network.md")
INTRODUCTION = """# Network connections

This page is generated from the NetworkPolicies in `cluster/manifests` by `make reference`. Do not edit it.

The [Kustomize overlays](../../cluster/manifests/README.md#check-the-network-policies) allow these connections and \
deny all others. The Helm chart has [its own policies](../how-to/install.md#allow-network-traffic).

- A name is a workload, or one of the namespaces `istio-system`, `kube-system` and `monitoring`.
- `…/client=true` selects namespaces with that label, in `dev-plain` only. The ingress gateway applies to `dev` only.
- Public addresses exclude the private, link-local and metadata ranges of IPv4 and IPv6.
- Port 15012 is Istio's control plane. Port 15020 serves the metrics of a Pod in the mesh.

| From | To | Ports |
| --- | --- | --- |
"""
ANYWHERE = "anywhere"
UNRESTRICTED = (ANYWHERE, "every namespace")


def problems(group: list, non_public_ranges: list) -> list:
    """Checks for default deny, matching ingress and egress rules, and internet egress that excludes
    the non-public ranges in `non_public_ranges`.
    """
    found = []
    policies = [item for item in group if item["kind"] == "NetworkPolicy"]
    for item in group:
        name = item["metadata"]["name"]
        if item["kind"] == "Namespace" and not any(
                policy["metadata"]["namespace"] == name and _denies_all(policy["spec"]) for policy in policies):
            found.append(f"Namespace/{name}: no NetworkPolicy denies everything by default")
    graph = _ConnectionGraph(group)
    found += [f"NetworkPolicy/{policy['metadata']['name']}: selects no Pod in this kustomization"
              for policy in policies if policy["spec"]["podSelector"] and not graph.selected(policy)]
    found += [f"NetworkPolicy/{policy['metadata']['name']}: {block['cidr']} also opens {opened}, which is not public"
              for policy in policies for block in _blocks(policy["spec"])
              for opened in addresses.opened(block, non_public_ranges)]
    for source, target, port, side in sorted(graph.named):
        if (source, target, port) not in graph.connections():
            other, way = (target, "Ingress") if side == "egress" else (source, "Egress")
            found.append(f"{source} may talk to {target} on {port}, but no NetworkPolicy"
                         f" of {other} has that {way}")
    return found


def restricts_ingress(pod: str, group: list) -> bool:
    """Returns whether ingress to the Pod is restricted to named peers."""
    graph = _ConnectionGraph(group)
    return any(item["kind"] == "NetworkPolicy" and "Ingress" in item["spec"]["policyTypes"]
               and pod in graph.selected(item) for item in group) \
        and not any(target == pod and source in UNRESTRICTED for source, target, _ in graph.allowed["ingress"])


def table(groups: list) -> list:
    """Returns the | from | to | ports | rows for all kustomizations."""
    targets = {}
    for group in groups:
        for source, target, port in _ConnectionGraph(group).connections():
            targets.setdefault((source, target), set()).add(port)
    sources = {}
    for (source, target), ports in targets.items():
        numbers = sorted(ports, key=lambda port: (isinstance(port, str), port))
        sources.setdefault((target, ", ".join(map(str, numbers))), set()).add(source)
    rows = ((", ".join(sorted(names)), target, ports) for (target, ports), names in sources.items())
    return [f"| {source} | {target} | {ports} |" for source, target, ports in sorted(rows, key=lambda r: r[1:])]


def page(groups: list) -> str:
    """Returns the text of the reference page for the rendered overlays."""
    return INTRODUCTION + "".join(f"{row}\n" for row in table(groups))


def page_problems(text: str, groups: list) -> list:
    """Compares the reference page `text` with the policies."""
    return [] if text == page(groups) else [f"{PAGE}: out of date; run `make reference`"]


class _ConnectionGraph:
    """The allowed ingress and egress. A connection between two rendered Pods requires both."""

    def __init__(self, group: list):
        self.pods = {}
        for item in group:
            template = documents.pod_template(item)
            if template:
                self.pods[item["metadata"]["name"]] = (
                    item["metadata"].get("namespace"), template[0].get("labels") or {})
        self.allowed = {"ingress": set(), "egress": set()}
        self.named = set()
        for policy in group:
            if policy["kind"] == "NetworkPolicy":
                for direction, field in (("ingress", "from"), ("egress", "to")):
                    for rule in policy["spec"].get(direction) or []:
                        self._add(policy, direction, rule.get(field), rule.get("ports"))

    def connections(self) -> set:
        inner = {(source, target, port) for source, target, port in self.allowed["egress"]
                 if target in self.pods and self._admits(source, target, port)}
        outer = {(source, target, port) for graph in self.allowed.values() for source, target, port in graph
                 if not (source in self.pods and target in self.pods)}
        return inner | outer

    def selected(self, policy: dict) -> list:
        return [name for name, (namespace, labels) in self.pods.items()
                if namespace == policy["metadata"].get("namespace")
                and _selects(policy["spec"]["podSelector"], labels)]

    def _admits(self, source: str, target: str, port) -> bool:
        return any((other, target, port) in self.allowed["ingress"]
                   for other in (source, *UNRESTRICTED))

    def _add(self, policy: dict, direction: str, peers, ports):
        own = self.selected(policy)
        for peer in peers or [None]:
            others = self._peer(peer, policy["metadata"].get("namespace"))
            for port in [entry["port"] for entry in ports or []] or ["every port"]:
                for name in own:
                    for other in others:
                        end = (other, name, port) if direction == "ingress" else (name, other, port)
                        self.allowed[direction].add(end)
                        if other in self.pods:
                            self.named.add((*end, direction))

    def _peer(self, peer, namespace: str) -> list:
        if peer is None:
            return [ANYWHERE]
        if "ipBlock" in peer:
            block = peer["ipBlock"]
            return ["public addresses" if addresses.covers_internet(block) and block.get("except") else block["cidr"]]
        if "namespaceSelector" not in peer:
            return [name for name, (place, labels) in self.pods.items()
                    if place == namespace and _selects(peer["podSelector"], labels)]
        labels = peer["namespaceSelector"].get("matchLabels") or {}
        place = labels.get("kubernetes.io/metadata.name") or _format_labels(labels) or "every namespace"
        pods = _format_labels((peer.get("podSelector") or {}).get("matchLabels") or {})
        return [f"{place} ({pods})" if pods else place]


def _blocks(spec: dict) -> list:
    """Returns the ipBlocks of a policy's egress rules."""
    return [peer["ipBlock"] for rule in spec.get("egress") or [] for peer in rule.get("to") or []
            if "ipBlock" in peer]


def _denies_all(spec: dict) -> bool:
    return spec["podSelector"] == {} and set(spec["policyTypes"]) == {"Ingress", "Egress"} \
        and not spec.get("ingress") and not spec.get("egress")


def _selects(selector: dict, labels: dict) -> bool:
    def evaluate(expression: dict) -> bool:
        value = labels.get(expression["key"])
        return {"In": value in expression.get("values", []), "NotIn": value not in expression.get("values", []),
                "Exists": value is not None, "DoesNotExist": value is None}[expression["operator"]]

    return all(labels.get(key) == value for key, value in (selector.get("matchLabels") or {}).items()) \
        and all(evaluate(expression) for expression in selector.get("matchExpressions") or [])


def _format_labels(labels: dict) -> str:
    return ", ".join(f"{key}={value}" for key, value in labels.items())
