"""Discovers the hooks in cluster/applications and checks their conventions.

A hook's folder is named <guard>-hook, such as exactly-one-pod-hook, and its other names derive from
that. Its supported annotations are read from docs/reference/data.
"""

import dataclasses
import pathlib
import re

from reference import data

from . import documents

KINDS = {"Certificate", "CustomResourceDefinition", "Deployment", "Issuer", "MutatingWebhookConfiguration", "PodDisruptionBudget",
         "Service", "ServiceAccount", "ValidatingAdmissionPolicy", "ValidatingAdmissionPolicyBinding"}
# Only a webhook that ignores failures gets the secret path.
WEBHOOK = {"failurePolicy": "Ignore", "matchPolicy": "Equivalent", "reinvocationPolicy": "IfNeeded",
           "sideEffects": "NoneOnDryRun", "timeoutSeconds": 5}
WORKLOAD_WEBHOOK = {**WEBHOOK, "reinvocationPolicy": "Never", "sideEffects": "None"}
FAIL_CLOSED_WEBHOOK = {**WORKLOAD_WEBHOOK, "failurePolicy": "Fail"}
COMMON_ANNOTATIONS = ("key", "expiration")
NUMERIC_LIMITS = {"length": 100_000, "expiration": 31_536_000}
STORES = ("REDIS_ADDRESSES", "QUEUE_REDIS_ADDRESS", "ETCD_ADDRESSES")


@dataclasses.dataclass(frozen=True)
class Hook:
    directory: pathlib.Path

    @property
    def name(self) -> str:
        return self.directory.name

    @property
    def guard(self) -> str:
        return self.name.removesuffix("-hook")

    @property
    def domain(self) -> str:
        return f"{self.name}.kaidotio.github.io"

    @property
    def workload_webhook(self) -> str:
        return f"workloads.{self.domain}"

    @property
    def fail_closed_webhook(self) -> str:
        return f"fail-closed.{self.domain}"

    @property
    def label_policy(self) -> str:
        """The admission policy that limits the service account to the holder label."""
        return f"{self.name}-holder-label"

    @property
    def guard_annotation(self) -> str:
        return f"{self.domain}/{self.guard}"

    @property
    def sidecar(self) -> str:
        return f"{self.guard}-sidecar"

    @property
    def image(self) -> str:
        return f"localhost/hippocampus/{self.name}"

    @property
    def annotations(self) -> set:
        """The annotation names without their prefix."""
        return set(data.read(self.name).tables["Annotations"]["rows"])

    def guards(self, annotations: dict) -> bool:
        return annotations.get(self.guard_annotation) == "true"


def find(cluster: pathlib.Path) -> list:
    return [Hook(path) for path in sorted((cluster / "applications").glob("*-pod-hook")) if path.is_dir()]


def problems(hooks: list, groups: dict) -> list:
    """`groups` maps each kustomization or standalone file to its objects."""
    found = []
    stores = {}
    for hook in hooks:
        if not {hook.guard, *COMMON_ANNOTATIONS} <= hook.annotations:
            found.append(f"docs/reference/data/{hook.name}.yaml: the table Annotations is incomplete")
        installed = groups.get(str(hook.directory / "manifests"), (True, []))[1]
        texts = _installed(hook, installed)
        overlay = hook.directory.parent.parent / "manifests" / hook.name / "overlays/dev"
        servers, prefix = _store(hook, groups.get(str(overlay), (True, []))[1])
        found += (f"{hook.directory}/manifests: {text}" for text in texts)
        texts = [f"{server} is not provided by any StatefulSet" for server in sorted(servers)
                  if not _has_stateful_set(server, groups)]
        texts += [f"its keys in {server} would collide with those of {other}: give one a KEY_PREFIX"
                  for server in sorted(servers) if (other := stores.get((server, prefix)))]
        stores.update({(server, prefix): hook.name for server in servers})
        found += (f"{overlay}: {text}" for text in texts)
    for source, (_, group) in groups.items():
        for item in group:
            for text in _guarded(hooks, item):
                found.append(f"{source}: {item.get('kind')}/{item.get('metadata', {}).get('name')}: {text}")
    return found


def _installed(hook: Hook, group: list) -> list:
    found = [f"there is no {kind}" for kind in sorted(KINDS - {item["kind"] for item in group})]
    for item in group:
        name = f"{item['kind']}/{item['metadata']['name']}"
        # Kubernetes prescribes the name of a definition.
        is_definition = item["kind"] == "CustomResourceDefinition"
        if not is_definition and not re.match(rf"{re.escape(hook.name)}(-|$)", item["metadata"]["name"]):
            found.append(f"{name}: the name is not {hook.name}")
        if not documents.cluster_wide(item) and item["metadata"].get("namespace") != hook.name:
            found.append(f"{name}: the namespace is not {hook.name}")
        if item["metadata"].get("labels", {}).get("app.kubernetes.io/name") != hook.name:
            found.append(f"{name}: app.kubernetes.io/name is not {hook.name}")
    webhooks = [w for item in group for w in item.get("webhooks") or []]
    expected = {hook.domain: WEBHOOK, hook.workload_webhook: WORKLOAD_WEBHOOK,
                hook.fail_closed_webhook: FAIL_CLOSED_WEBHOOK}
    if [w["name"] for w in webhooks] != list(expected):
        found.append(f"expected the webhooks {' and '.join(expected)}")
    policies = {item["metadata"]["name"]: item["spec"] for item in group if item["kind"] == "ValidatingAdmissionPolicy"}
    bound = {item["spec"]["policyName"] for item in group if item["kind"] == "ValidatingAdmissionPolicyBinding"}
    required = (hook.name, hook.label_policy, *(
        f"{hook.name}-{name}" for name in ("client-config", "config-map", "marks", "opt-in", "overlap", "store")))
    found += [f"there is no bound policy {name}" for name in required if name not in bound & set(policies)]
    for webhook in webhooks:
        found += [f"webhook {webhook['name']}: {key} is not {value}"
                  for key, value in expected.get(webhook["name"], {}).items() if webhook.get(key) != value]
        if webhook["name"] != hook.fail_closed_webhook and "path" in webhook["clientConfig"].get("service", {}):
            found.append(f"webhook {webhook['name']}: has a path, which would replace the secret one")
        if webhook["name"] != hook.workload_webhook and (policy := policies.get(hook.name)):
            conditions = [each for each in webhook.get("matchConditions") or [] if each["name"] != "not-reviewed"]
            # The first entry also gets the unguarded Pods that have the hook's labels.
            if webhook["name"] == hook.fail_closed_webhook and policy.get("matchConditions") != conditions:
                found.append("webhook and policy have different matchConditions")
            constraints = policy["matchConstraints"]
            # The policy also checks image changes.
            rules = [{**rule, "operations": [*rule["operations"], "UPDATE"]} for rule in webhook.get("rules") or []]
            if constraints.get("namespaceSelector") != webhook.get("namespaceSelector") \
                    or constraints.get("resourceRules") != rules:
                found.append("webhook and policy match different objects")
    for container in _containers(group):
        images = {container["image"], _environment(container).get("SIDECAR_IMAGE")}
        if len(images) != 1 or not re.match(rf"{re.escape(hook.image)}[:@]", container["image"]):
            found.append(f"container {container['name']}: image and SIDECAR_IMAGE must be the same {hook.image}")
    return found


def _store(hook: Hook, group: list) -> tuple:
    """Returns a hook's store servers, including any non-zero database, and its key prefix."""
    values = {}
    for container in _containers(group):
        values.update(_environment(container))
    servers = {address.strip().removeprefix("redis://").removesuffix("/0")
               for name in STORES for address in values.get(name, "").split(",") if address.strip()}
    return servers, values.get("KEY_PREFIX", "")


def _has_stateful_set(server: str, groups: dict) -> bool:
    """Returns whether a StatefulSet provides the Pod <name>-<n>.<service>.<namespace>.svc…:port."""
    host = server.partition("/")[0].rpartition(":")[0]
    return any(
        host == f"{item['metadata']['name']}-{number}.{item['spec']['serviceName']}"
                f".{item['metadata'].get('namespace')}.svc.cluster.local"
        for _, group in groups.values() for item in group if item.get("kind") == "StatefulSet"
        for number in range(item["spec"].get("replicas", 1)))


def _guarded(hooks: list, item: dict) -> list:
    """Checks a workload's hook annotations, and that a rolling update can finish."""
    template = documents.pod_template(item)
    if template is None:
        return []
    annotations = template[0].get("annotations") or {}
    found = []
    for hook in hooks:
        # The schema check reports values that are not strings.
        own = {key.partition("/")[2]: str(value) for key, value in annotations.items()
               if key.startswith(f"{hook.domain}/")}
        found += [f"{hook.name} has no annotation /{key}" for key in sorted(set(own) - hook.annotations)]
        if not hook.guards(annotations):
            found += [f"annotations of {hook.name} without /{hook.guard}: \"true\""] if own else []
            continue
        # A semaphore has a length, and a default for its expiration.
        required = ("key", "length" if "length" in hook.annotations else "expiration")
        found += [f"{hook.name}: /{key} is missing" for key in required if not own.get(key)]
        found += [f"{hook.name}: /{key} is not a whole number from 1 to {most}"
                  for key, most in NUMERIC_LIMITS.items() if key in own
                  and not (re.fullmatch("[0-9]{1,9}", own[key]) and 1 <= int(own[key]) <= most)]
        length = own.get("length", "1")
        if item["kind"] == "Deployment" and length.isdigit() and own.get("standby") != "ready" \
                and _keeps_key(item["spec"]["template"]["spec"], own.get("unguarded-containers", "")) \
                and not _can_roll_out(item["spec"], int(length)):
            found.append(f"{hook.name}: with {length} at a time a rolling update would never finish")
    return found


def _keeps_key(pod: dict, unguarded: str) -> bool:
    """Whether a guarded container runs on. Otherwise the Pod holds its key only for its init containers."""
    sidecars = [each for each in pod.get("initContainers", []) if each.get("restartPolicy") == "Always"]
    return any(each["name"] not in re.split(r"[,\s]+", unguarded) for each in pod["containers"] + sidecars)


def _can_roll_out(spec: dict, length: int) -> bool:
    """Returns whether a rollout can progress: enough old Pods may stop to free a permit.

    Unless there are more replicas than permits, the webhook ends old Pods for their successors.
    """
    strategy, replicas = spec.get("strategy") or {}, spec.get("replicas", 1)
    if strategy.get("type") == "Recreate" or replicas <= length:
        return True
    value = str((strategy.get("rollingUpdate") or {}).get("maxUnavailable", "25%"))
    unavailable = int(value[:-1]) * replicas // 100 if value.endswith("%") else int(value)
    return unavailable > replicas - length


def _containers(group: list) -> list:
    return [container for item in group
            if item["kind"] == "Deployment" and (template := documents.pod_template(item))
            for container in template[1]["containers"]]


def _environment(container: dict) -> dict:
    return {entry["name"]: entry.get("value", "") for entry in container.get("env") or []}
