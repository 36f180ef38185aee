"""Waits until the hooks admit guarded Pods, and explains why if they do not."""

import contextlib
import datetime
import os
import time

from .tools import Failure, describe, get, kubectl, parse

REVISION = "deployment.kubernetes.io/revision"
# Seconds for which one state may last: an error, a webhook that runs but does not work, and anything else.
ERROR_TIMEOUT, START_TIMEOUT, TIMEOUT = 15, 45, 180
# Seconds after its deletion within which a replica has stopped. A witness first lets its holders move.
STOP_TIMEOUT = 60


def check_namespace() -> str:
    return os.environ.get("CHECK_NAMESPACE") or "default"


def annotations(hook: str, key: str) -> dict:
    """Returns the annotations of a Pod that the hook guards."""
    guard = hook.removesuffix("-hook")
    values = {guard: "true", "key": key, **({"length": "2"} if "semaphore" in hook else {}), "expiration": "60"}
    return {f"{hook}.kaidotio.github.io/{name}": value for name, value in values.items()}


def wait(hooks: list):
    for hook in hooks:
        first_seen, started = {}, time.monotonic()
        while obstacle := _obstacle(hook):
            subject, reason, timeout = obstacle
            now = time.monotonic()
            if (subject, timeout) not in first_seen:
                first_seen[subject, timeout] = now
                print(f"Waiting for {subject}: {reason}")
            if now - first_seen[subject, timeout] > timeout or now - started > 5 * TIMEOUT:
                raise Failure(f"{hook} is not ready. {subject}: {reason}{_log(hook, subject)}\n"
                              "Any older replicas keep serving. If there are none, guarded Pods are refused.\n"
                              "Fix the cause and run `make install` again, or run `make uninstall`.")
            time.sleep(0.5)
        print(f"{hook} admits guarded Pods.")


def _obstacle(hook: str):
    """Returns what is not ready, why, and how many seconds that may last. Returns None if all is ready."""
    found = get("deployments.apps,replicasets.apps,pods", f"--namespace={hook}",
                f"--selector=app.kubernetes.io/name={hook},app.kubernetes.io/component=webhook")
    deployment = next((item for item in found if describe(item) == f"Deployment {hook}/{hook}"), None)
    if not deployment:
        raise Failure(f"the Deployment {hook} was deleted during the installation")
    status, replicas = deployment["status"], deployment["spec"]["replicas"]
    if status.get("observedGeneration") != deployment["metadata"]["generation"]:
        return describe(deployment), "the rollout has not begun", TIMEOUT
    if all(status.get(count) == replicas for count in ("replicas", "updatedReplicas", "availableReplicas")):
        # The API server keeps its connections to a terminating replica, which responds with the old settings.
        if any(item["kind"] == "Pod" and _is_stopping(item["metadata"]) for item in found):
            return f"the old replicas of {hook}", "they are stopping", TIMEOUT
        return _dry_run(hook, deployment["spec"]["template"]["spec"]["containers"][0]["image"])

    # Only Pods of the newest revision count: those of a failed attempt are being replaced.
    revision = deployment["metadata"].get("annotations", {}).get(REVISION)
    newest = [item["metadata"]["labels"]["pod-template-hash"] for item in found
              if item["kind"] == "ReplicaSet" and item["metadata"]["annotations"].get(REVISION) == revision]
    obstacles = [obstacle for item in found if item["kind"] == "Pod" and "deletionTimestamp" not in item["metadata"]
                 and item["metadata"]["labels"].get("pod-template-hash") in newest and (obstacle := _pod(item))]
    obstacles += [(describe(deployment), condition["message"], START_TIMEOUT)
                  for condition in status.get("conditions", []) if condition["type"] == "ReplicaFailure"]
    return min(obstacles, key=lambda obstacle: obstacle[2],
               default=(describe(deployment), "the rollout is in progress", TIMEOUT))


def _is_stopping(metadata: dict) -> bool:
    """A replica on a dead node never goes away, so it counts only for as long as one needs to stop."""
    if not (end := metadata.get("deletionTimestamp")):
        return False
    deleted = datetime.datetime.fromisoformat(end).timestamp() - metadata["deletionGracePeriodSeconds"]
    return time.time() < deleted + STOP_TIMEOUT


def _pod(pod: dict):
    name = describe(pod)
    conditions = {condition["type"]: condition for condition in pod["status"].get("conditions", [])}
    if conditions.get("Ready", {}).get("status") == "True":
        return None
    if conditions.get("PodScheduled", {}).get("status") == "False":
        return name, conditions["PodScheduled"].get("message", "it cannot be scheduled"), TIMEOUT
    for container in pod["status"].get("containerStatuses", []):
        state = container["state"].get("waiting") or container["state"].get("terminated")
        if state and state.get("reason") not in ("ContainerCreating", "PodInitializing"):
            return name, ": ".join(filter(None, (state.get("reason"), state.get("message")))), ERROR_TIMEOUT
        if "running" in container["state"]:
            return name, "it is running but not ready", START_TIMEOUT
    return name, "it is starting", TIMEOUT


def _dry_run(hook: str, image: str):
    """Checks that the API server reaches the webhook, and that the webhook injects its sidecar."""
    resources = {"cpu": "10m", "memory": "16Mi"}
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {
        "generateName": "install-check-", "namespace": check_namespace(),
        "annotations": annotations(hook, "hippocampus-install-check"),
    }, "spec": {
        "securityContext": {"runAsNonRoot": True, "seccompProfile": {"type": "RuntimeDefault"}},
        "containers": [{
            "name": "check", "image": image, "command": ["/entrypoint"],
            "resources": {"requests": resources, "limits": resources},
            "securityContext": {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}}}]}}
    subject = f"A dry run of a guarded Pod in the namespace {check_namespace()} (CHECK_NAMESPACE)"
    try:
        admitted, = parse(kubectl("create", "--dry-run=server", "--output=json", objects=[pod]))
    except Failure as failure:
        return subject, str(failure), START_TIMEOUT
    if f"{hook}.kaidotio.github.io/managed" not in admitted["metadata"].get("labels", {}):
        return subject, "the Pod got no sidecar", ERROR_TIMEOUT
    return None


def _log(hook: str, subject: str) -> str:
    """Returns the latest warnings about a Pod, its readiness response and the end of its log, if available."""
    if not subject.startswith("Pod "):
        return ""
    name, lines = subject.rpartition("/")[2], []
    with contextlib.suppress(Failure):
        events = get("events", f"--namespace={hook}", f"--field-selector=involvedObject.name={name},type=Warning")
        lines += [event["message"] for event in events[-4:]]
    try:
        port = kubectl("get", "pod", name, f"--namespace={hook}",
                       "--output=jsonpath={.spec.containers[*].ports[?(@.name=='probes')].containerPort}")
        kubectl("get", f"--raw=/api/v1/namespaces/{hook}/pods/{name}:{port}/proxy/readyz", "--request-timeout=5s")
    except Failure as failure:
        lines += [f"/readyz: {failure}"] if "ServiceUnavailable" in str(failure) else []
    with contextlib.suppress(Failure):
        lines += kubectl("logs", f"--namespace={hook}", name, "--tail=8", "--request-timeout=10s").splitlines()
    return "".join(f"\n  {line}" for line in lines)
