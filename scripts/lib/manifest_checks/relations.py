"""Checks references between rendered objects: selectors, ports, names and certificates."""

from . import documents


def problems(group: list) -> list:
    pods = {}
    for item in group:
        template = documents.pod_template(item)
        if template:
            pods[item["metadata"]["name"]] = (item, *template)
    named = {(i["kind"], i["metadata"].get("namespace"), i["metadata"]["name"]) for i in group}
    found = []

    for name, (item, metadata, spec) in pods.items():
        labels = metadata.get("labels") or {}
        if "selector" in item["spec"] and not _selects(item["spec"]["selector"].get("matchLabels"), labels):
            found.append(f"{item['kind']}/{name}: its selector does not select its own Pods")
        if item["kind"] in ("Deployment", "StatefulSet") and not any(
                i["kind"] == "PodDisruptionBudget"
                and _selects(i["spec"]["selector"].get("matchLabels"), labels) for i in group):
            found.append(f"{item['kind']}/{name}: no PodDisruptionBudget selects its Pods")
        account = spec.get("serviceAccountName")
        if account and ("ServiceAccount", item["metadata"].get("namespace"), account) not in named:
            found.append(f"{item['kind']}/{name}: ServiceAccount {account} is missing")

    for item in group:
        name = f"{item['kind']}/{item['metadata']['name']}"
        if item["kind"] == "Service" and item["spec"].get("selector"):
            found += (f"{name}: {text}" for text in _service(item, pods))
        if item["kind"] == "HorizontalPodAutoscaler":
            found += (f"{name}: {text}" for text in _autoscaler(item, pods))
        for webhook in item.get("webhooks") or []:
            found += (f"{name}: {text}" for text in _webhook(webhook, item, group))
        if item["kind"].endswith("AdmissionPolicyBinding") and (
                item["kind"].removesuffix("Binding"), None, item["spec"]["policyName"]) not in named:
            found.append(f"{name}: its policy is missing")
    return found


def secret_problems(group: list, page: str) -> list:
    """Checks that each required Secret is in the group or comes from a Certificate or an
    ExternalSecret, or that `page` tells users to create it.
    """
    made = {item["spec"]["secretName"] for item in group if item["kind"] == "Certificate"} \
        | {item["spec"]["target"]["name"] for item in group if item["kind"] == "ExternalSecret"} \
        | {item["metadata"]["name"] for item in group if item["kind"] == "Secret"}
    found = []
    for item in group:
        template = documents.pod_template(item)
        spec = template[1] if template else {}
        references = [volume.get("secret") or {} for volume in spec.get("volumes") or []]
        references += [(entry.get("valueFrom") or {}).get("secretKeyRef") or {}
                       for container in documents.containers(spec) for entry in container.get("env") or []]
        used = [reference.get("secretName") or reference.get("name") for reference in references
                if not reference.get("optional")]
        found += [f"{item['kind']}/{item['metadata']['name']}: nothing creates the Secret {name}, and"
                  " cluster/manifests/README.md does not document it" for name in sorted(set(filter(None, used)) - made)
                  if f"Secret `{name}`" not in page]
    return found


def _service(service: dict, pods: dict) -> list:
    selector = service["spec"]["selector"]
    chosen = [spec for _, metadata, spec in pods.values() if _selects(selector, metadata.get("labels") or {})]
    if not chosen:
        return ["selects no Pod in this kustomization"]
    ports = {p for spec in chosen for c in documents.long_running_containers(spec) for port in c.get("ports") or []
             for p in (port.get("name"), port["containerPort"])}
    # A hook's Service keeps this port with Redis and etcd, so that a refused change of the store cuts off no sidecar.
    if selector.get("app.kubernetes.io/component") == "webhook":
        ports.add("store")
    return [f"no container has the port {port.get('targetPort', port['port'])}"
            for port in service["spec"]["ports"] if port.get("targetPort", port["port"]) not in ports]


def _autoscaler(autoscaler: dict, pods: dict) -> list:
    target = autoscaler["spec"]["scaleTargetRef"]
    if target["name"] not in pods:
        return [f"{target['kind']}/{target['name']} is missing"]
    item, _, spec = pods[target["name"]]
    found = ["its target has replicas, too: each apply would undo the scaling"] \
        if "replicas" in item["spec"] else []
    metrics = [metric.get("containerResource") or metric.get("resource") or {}
               for metric in autoscaler["spec"].get("metrics") or []]
    found += [f"does not scale on {name}" for name in ("cpu", "memory")
              if name not in {metric.get("name") for metric in metrics}]
    names = {container["name"] for container in spec["containers"]}
    return found + [f"there is no container {metric['container']}" for metric in metrics
                    if metric.get("container", spec["containers"][0]["name"]) not in names]


def _webhook(webhook: dict, configuration: dict, group: list) -> list:
    target = webhook["clientConfig"].get("service")
    if not target:
        return []
    services = [i for i in group if i["kind"] == "Service" and i["metadata"]["name"] == target["name"]
                and i["metadata"].get("namespace") == target["namespace"]]
    if not services:
        return [f"the service {target['namespace']}/{target['name']} is missing"]
    found = []
    if target.get("port", 443) not in {p["port"] for p in services[0]["spec"]["ports"]}:
        found.append(f"the service has no port {target.get('port', 443)}")
    source = (configuration["metadata"].get("annotations") or {}).get("cert-manager.io/inject-ca-from", "")
    certificates = [i for i in group if i["kind"] == "Certificate"
                    and f"{i['metadata'].get('namespace')}/{i['metadata']['name']}" == source]
    host = f"{target['name']}.{target['namespace']}.svc"
    if any(entry == {"name": "CERTIFICATE_MODE", "value": "self-managed"}
           for item in group if (template := documents.pod_template(item))
           for container in template[1]["containers"] for entry in container.get("env") or []):
        found += ["both the webhook and cert-manager would write caBundle"] if source else []
    elif not certificates:
        found.append(f"cert-manager.io/inject-ca-from names no Certificate: {source!r}")
    elif host not in certificates[0]["spec"]["dnsNames"]:
        found.append(f"the certificate is not for {host}")
    elif not any((volume.get("secret") or {}).get("secretName") == certificates[0]["spec"]["secretName"]
                 for item in group if (template := documents.pod_template(item))
                 for volume in template[1].get("volumes") or []):
        found.append("no Pod mounts the certificate's secret")
    if "namespaceSelector" in webhook:
        found.append("has a namespaceSelector, which AKS edits: use matchConditions")
    return found


def _selects(wanted, labels: dict) -> bool:
    return bool(wanted) and all(labels.get(key) == value for key, value in wanted.items())
