"""Builds the Pods and workloads of the scenarios. Keyword arguments are fields of the Kubernetes API."""

import shlex

import images

LOCK_DOMAIN = "exactly-one-pod-hook.kaidotio.github.io"
SEMAPHORE_DOMAIN = "at-least-semaphore-pod-hook.kaidotio.github.io"
LOCK_SIDECAR = "exactly-one-pod-sidecar"
EXPIRATION = 15
# The key of a scenario that needs only one. Keys are scoped by namespace.
KEY = "key"
# The mount path of the scenario's folder. It has one heartbeat file for each key.
FOLDER = "/heartbeats"
PORT = 8080
LABELS = {"app": "scenario"}
SELECTOR = "app=scenario"
KINDS = "deployments,statefulsets,cronjobs,jobs,services,pods"


def lock(key=KEY, policy="wait", expiration=EXPIRATION, **annotations):
    """Returns the annotations of exactly-one-pod-hook. `policy=None` leaves the default."""
    return _annotations(LOCK_DOMAIN, exactly_one_pod="true", key=key, expiration=expiration, policy=policy,
                        **annotations)


def permit(length, key=KEY, policy="wait", **annotations):
    """Returns the annotations of at-least-semaphore-pod-hook."""
    return _annotations(SEMAPHORE_DOMAIN, at_least_semaphore_pod="true", key=key, length=length, expiration=10,
                        policy=policy, **annotations)


def _annotations(domain, **values):
    return {f"{domain}/{name.replace('_', '-')}": str(value) for name, value in values.items() if value is not None}


def beat_arguments(source, options="", key=KEY):
    """Returns the arguments of /beat for a container's `command` or `args`. The kubelet expands the Pod's name."""
    return ["--file", f"{FOLDER}/{key}", "--name", f"$(POD)/{source}", *shlex.split(options)]


def beat_script(source, options=""):
    """Returns a shell command that writes heartbeats."""
    return f"/beat --file {FOLDER}/{KEY} --name $POD/{source} {options}"


def shell(script):
    """Returns a command that runs a script. It escapes the `$$` and `$(NAME)` that the kubelet would expand."""
    return ["sh", "-c", script.replace("$$", "$$$$").replace("$(", "$$(")]


def exec_action(script):
    return {"exec": {"command": ["sh", "-c", script]}}


def probe(action, **fields):
    """Returns a probe that runs often, and that does not time out on a busy machine."""
    return {**action, "periodSeconds": 2, "timeoutSeconds": 10, **fields}


def container(name="app", env=(), **fields):
    """Returns a container that has the scenario's folder, and its Pod's name in $POD."""
    return {"name": name, "image": images.BUSYBOX, "volumeMounts": [{"name": "heartbeats", "mountPath": FOLDER}],
            "env": [{"name": "POD", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}}, *env], **fields}


def application(options="", name="app", key=KEY, **fields):
    """Returns a container that writes heartbeats. `options` are those of /beat."""
    return container(name, command=["/beat", *beat_arguments(name, options, key)], **fields)


def mounting(app):
    """Returns the container with a mount for the volume of `Case.create_disk`."""
    return app | {"volumeMounts": [*app["volumeMounts"], {"name": "data", "mountPath": "/data"}]}


def deployment(template, replicas, **fields):
    return _replicated("Deployment", template, replicas, fields)


def stateful_set(template, replicas):
    return _replicated("StatefulSet", template, replicas, {"serviceName": "workload"})


def _replicated(kind, template, replicas, fields):
    return _object("apps/v1", kind, replicas=replicas, selector={"matchLabels": LABELS}, template=template, **fields)


def job(template, **fields):
    return _object("batch/v1", "Job", template=template, **fields)


def cron_job(template, **fields):
    return _object("batch/v1", "CronJob", schedule="* * * * *", jobTemplate={"spec": {"template": template}}, **fields)


def service(selector):
    return _object("v1", "Service", selector=selector, ports=[{"port": PORT}])


def disruption_budget(**fields):
    return _object("policy/v1", "PodDisruptionBudget", selector={"matchLabels": LABELS}, **fields)


def pod(name, template):
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, **template["metadata"]},
            "spec": template["spec"]}


def _object(api_version, kind, **spec):
    return {"apiVersion": api_version, "kind": kind, "metadata": {"name": "workload", "labels": LABELS}, "spec": spec}
