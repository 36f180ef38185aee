"""Objects with guarded Pods."""

from local_cluster import LOCK, SEMAPHORE

HOOK_SETS = ((LOCK,), (SEMAPHORE,), (LOCK, SEMAPHORE))


def hook_annotations(hook, key, **more):
    """Annotations; `length` says how many permits a semaphore has. No lock expires during a test."""
    settings = {hook.removesuffix("-hook"): "true", "key": key, "expiration": "3600", **more}
    return {f"{hook}.kaidotio.github.io/{name}": value for name, value in settings.items()}


def guards(hooks, key, **more):
    """The annotations of several hooks. The semaphore has one permit."""
    return {name: value for hook in hooks for name, value in hook_annotations(
        hook, key, **more, **({"length": "1"} if hook == SEMAPHORE else {})).items()}


def template(annotations, **spec):
    """A Pod template that names its node, so that the kubelet runs only the Pods that a test starts."""
    return {"metadata": {"annotations": annotations}, "spec": {
        "nodeName": "manual", "terminationGracePeriodSeconds": 60,
        "containers": [{"name": "app", "image": "example.test/app:1", "command": ["/app"]}], **spec}}


def pod(name, annotations, **spec):
    found = template(annotations, **spec)
    return {"apiVersion": "v1", "kind": "Pod", **found, "metadata": {**found["metadata"], "name": name}}


def workload(kind, name, annotations, replicas=1, **spec):
    """A Deployment or StatefulSet."""
    found, labels = template(annotations), {"app": name}
    found["metadata"]["labels"] = labels
    return {"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": name}, "spec": {
        "replicas": replicas, "selector": {"matchLabels": labels}, "template": found, **spec}}


def job(name, annotations):
    return {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": name},
            "spec": {"template": template(annotations, restartPolicy="Never")}}


def cron_job(name, annotations):
    """A suspended CronJob."""
    return {"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": name}, "spec": {
        "schedule": "@yearly", "timeZone": "Etc/UTC", "suspend": True,
        "jobTemplate": {"spec": job(name, annotations)["spec"]}}}
