"""Declares scenarios, and gives each a namespace, a folder for heartbeats and a time limit."""

import contextlib
import dataclasses
import json
import os
import secrets
import signal
import time
import typing

import workloads
from commands import CommandError
from heartbeats import Failure, HeartbeatFile
from workloads import KEY, LOCK_SIDECAR

# Seconds between two reads of a heartbeat file, and between two runs of kubectl, which costs far more.
FILE_INTERVAL = 0.1
API_INTERVAL = 1.5


@dataclasses.dataclass(frozen=True)
class Scenario:
    """A function that takes a `Case`, raises `Failure` or returns the figures that it measured."""

    function: typing.Callable
    # The time limit in seconds.
    limit: float
    # Whether it needs a cluster to itself, because it disturbs other scenarios or is disturbed by them.
    alone: bool
    # The environment variables that it needs on the webhook of exactly-one-pod-hook.
    webhook: dict
    # The only store with which it runs, or None.
    store: str | None

    @property
    def group(self):
        return self.function.__module__.rpartition(".")[2].replace("_", "-")

    @property
    def name(self):
        return f"{self.group}/{self.function.__name__.replace('_', '-')}"


SCENARIOS = []


def scenario(limit=180, alone=False, webhook=None, store=None):
    """Registers a function as a scenario. Its module is its group."""
    def register(function):
        SCENARIOS.append(Scenario(function, limit, alone or bool(webhook), webhook or {}, store))
        return function
    return register


def require(condition, message):
    if not condition:
        raise Failure(message)


def container_status(pod, name):
    """Returns the status of a container or init container, or {} if there is none yet."""
    statuses = pod["status"].get("initContainerStatuses", []) + pod["status"].get("containerStatuses", [])
    return next((status for status in statuses if status["name"] == name), {})


def is_running(pod, name, restarts=0):
    """Returns whether a container runs, after at least that many restarts."""
    status = container_status(pod, name)
    return "running" in status.get("state", {}) and status["restartCount"] >= restarts


def has_condition(resource, kind):
    conditions = resource["status"].get("conditions", [])
    return any(condition["type"] == kind and condition["status"] == "True" for condition in conditions)


def is_ready(pod):
    return has_condition(pod, "Ready")


class Case:
    """One run of a scenario. Methods take the names of Pods."""

    def __init__(self, cluster, scenario, seed):
        self.cluster = cluster
        self.seed = seed
        self._name = scenario.name
        self.namespace = f"{scenario.name.replace('/', '-')[:55]}-{secrets.token_hex(2)}"
        # The namespaces whose diagnostics are saved after a failure.
        self.diagnosed = [self.namespace]
        self.folder = cluster.heartbeats / self.namespace
        # The store runs on the first node, so faults aim at the second.
        self.standby_node, self.holder_node = cluster.nodes
        # Undoes faults when the scenario ends.
        self.cleanup = contextlib.ExitStack()
        self.started = time.time()
        self._deadline = self.started + scenario.limit
        self._files = {}
        self._notes = []
        self._expected_alerts = set()

    def set_up(self):
        self.folder.mkdir()
        self.folder.chmod(0o777)
        self.cluster.kubectl("create", "namespace", self.namespace)
        self.wait("the default ServiceAccount", lambda: self.get("serviceaccount", "default"), interval=0.3)

    def tear_down(self):
        self.cleanup.close()
        self.kubectl("delete", workloads.KINDS, "--all", "--now", "--wait=false")

    # Time

    def note(self, text):
        """Adds a line to the timeline, and returns the current time."""
        now = time.time()
        self._notes.append((now, text))
        return now

    def timeline(self):
        """Returns the steps of the scenario and the runs of its applications as lines, in order."""
        entries = list(self._notes)
        for key in list(self._files):
            with contextlib.suppress(Failure):  # A malformed file is the failure that is being reported.
                entries += self.history(key).timeline(self.started)
        return [f"{instant - self.started:7.2f}  {text}" for instant, text in sorted(entries)]

    def wait(self, what, condition, timeout=60, interval=API_INTERVAL):
        """Returns the first true value of `condition()`."""
        start = time.time()
        while not (value := condition()):
            require(time.time() < start + timeout, f"waited {timeout} s for {what}")
            self.sleep(interval)
        return value

    def sleep(self, seconds):
        """Lets time pass: between polls, or to see that something does not happen."""
        require(time.time() + seconds < self._deadline, "the scenario's time limit is over")
        time.sleep(seconds)

    def measure(self, seconds):
        """Records the scenario's speed for Benchmarks/kubelets, which has the limit. A slow machine fails no scenario."""
        if path := os.environ.get("E2E_MEASUREMENTS"):
            with open(path, "a", encoding="utf-8") as file:
                file.write(json.dumps([self._name, seconds]) + "\n")

    # Objects

    def template(self, *containers, annotations=None, node=None, volumes=(), **spec):
        """Returns a Pod template. By default it has one application, and waits for the lock."""
        folder = {"name": "heartbeats", "hostPath": {"path": str(self.folder), "type": "Directory"}}
        spec |= {"containers": containers or [workloads.application()], "volumes": [folder, *volumes]}
        if node:
            spec["nodeSelector"] = {"kubernetes.io/hostname": node}
        annotations = workloads.lock() if annotations is None else annotations
        return {"metadata": {"labels": workloads.LABELS, "annotations": annotations}, "spec": spec}

    def create(self, name, *containers, **fields):
        """Creates a Pod from the arguments of `template`, and returns the admission warnings."""
        self.note(f"create {name}")
        return self.apply(workloads.pod(name, self.template(*containers, **fields)))

    def create_disk(self, mode="ReadWriteOnce", claim="data", source=None):
        """Creates a claim, by default for a volume that Kubernetes attaches, and returns it as a Pod's volume."""
        name, size = f"{self.namespace}-{claim}", {"storage": "1Mi"}
        self.cleanup.callback(self.cluster.kubectl, "delete", "persistentvolume", name, "--wait=false")
        self.apply(
            {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": name},
             "spec": {"accessModes": [mode], "capacity": size, **(source or self.cluster.disk)}},
            {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": claim}, "spec": {
                "accessModes": [mode], "resources": {"requests": size}, "volumeName": name, "storageClassName": ""}})
        return {"name": "data", "persistentVolumeClaim": {"claimName": claim}}

    def apply(self, *objects):
        return self.cluster.apply(*objects, namespace=self.namespace)

    def kubectl(self, *arguments, **options):
        return self.cluster.kubectl(f"--namespace={self.namespace}", *arguments, **options)

    def get(self, kind, name):
        return self.cluster.get(kind, name, self.namespace)

    def list(self, kind, selector=""):
        return self.cluster.list(kind, self.namespace, selector)

    def pod(self, name):
        pod = self.get("pod", name)
        require(pod, f"Pod {name} does not exist")
        return pod

    def wait_for_pod(self, name, what, condition, timeout=60):
        """Returns the Pod as soon as it meets a condition."""
        def matching_pod():
            pod = self.pod(name)
            return pod if condition(pod) else None
        return self.wait(f"{name} {what}", matching_pod, timeout)

    def wait_for_restart(self, name, container, restarts=1):
        return self.wait_for_pod(name, f"to restart {container}", lambda pod: is_running(pod, container, restarts))

    def wait_for_end(self, name):
        return self.wait_for_pod(name, "to end", lambda pod: pod["status"]["phase"] in ("Succeeded", "Failed"))

    def wait_for_event(self, name, reason):
        """Returns the event's message."""
        return self.wait(f"the event {reason} of {name}", lambda: self.events(name).get(reason))

    def events(self, name):
        """Returns the message of each event of an object, by reason."""
        return {event["reason"]: event["message"] for event in self.list("events")
                if event["involvedObject"]["name"] == name}

    def logs(self, name, container="app"):
        return self.kubectl("logs", name, f"--container={container}").stdout

    def execute(self, name, script):
        return self.kubectl("exec", name, "--container=app", "--", "sh", "-c", script).stdout

    # Heartbeats

    def history(self, key=KEY):
        return self._files.setdefault(key, HeartbeatFile(self.folder / key)).history()

    def wait_for_heartbeat(self, name=None, source=None, key=KEY, since=None, timeout=60):
        """Returns the first run with a heartbeat after `since` (default: now), of one Pod or of any."""
        since = time.time() if since is None else since

        def first_run():
            return next((run for run in self.history(key).since(since, source) if name in (None, run.pod)), None)
        return self.wait(f"a heartbeat of {name or 'any Pod'}/{source or '*'}", first_run, timeout, FILE_INTERVAL)

    def wait_for_stop(self, name, timeout=60):
        """Returns a Pod's first run once that has been silent for 2 s."""
        self.wait(f"{name} to stop", lambda: self.history().of(name)[0].end < time.time() - 2, timeout, FILE_INTERVAL)
        return self.history().of(name)[0]

    def require_undisturbed(self, name, key=KEY):
        """Fails unless the first run of a Pod's application is still running, and no other Pod ever ran."""
        now = time.time()
        self.wait("another heartbeat", lambda: self.history(key).since(now) or time.time() > now + 5,
                  interval=FILE_INTERVAL)
        history = self.history(key)
        runs = history.of(name, "app")
        require(len(runs) == 1 and runs[0].end > now, f"the healthy application was stopped ({len(runs)} runs)")
        require(history.pods == [name], f"expected only {name} to run, found {history.pods}")

    # Alerts

    def expect_alert(self, name, timeout=60, **labels):
        """Waits until an alert with these labels has fired in this scenario."""
        wanted = {"alertname": name, **labels}.items()
        self._expected_alerts.add(name)
        self.wait(f"the alert {name}", lambda: any(
            wanted <= alert.items() for alert in self.cluster.prometheus.fired(self.started, self.namespace)), timeout, 5)
        self.note(f"{name} has fired")

    def check_alerts(self):
        """Fails if a critical alert has fired that was not expected. Returns the figures."""
        fired = self.cluster.prometheus.fired(self.started, self.namespace)
        wrong = [alert for alert in fired if alert["severity"] == "critical" and alert["alertname"] not in self._expected_alerts]
        require(not wrong, f"unexpected critical alerts: {wrong}")
        return f"; alerts: {', '.join(sorted({alert['alertname'] for alert in fired}))}" if fired else ""

    # Steps that many scenarios share

    def start_pair(self, *containers, sources=("app",), **fields):
        """Starts the Pod `holder`, and on the other node `standby`. Waits until the holder's `sources` have run."""
        self.create("holder", *containers, node=self.holder_node, **fields)
        for source in sources:
            self.wait_for_heartbeat("holder", source, since=self.started)
        self.start_standby("standby", *containers, node=self.standby_node, **fields)

    def start_standby(self, name, *containers, **fields):
        self.create(name, *containers, **fields)
        self.wait_for_pod(name, "to start its sidecars", lambda pod: any(
            is_running(pod, each["name"]) for each in pod["spec"]["initContainers"] + pod["spec"]["containers"]
            if "-pod-sidecar" in each["name"]))

    def expect_refusal(self, *containers, words, **fields):
        """Tries to `create` a Pod, and returns the message with which it is refused. That must have all `words`."""
        try:
            self.create("refused", *containers, **fields)
        except CommandError as refusal:
            require(all(word in refusal.stderr for word in words), f"the refusal lacks {words}: {refusal.stderr}")
            return refusal.stderr.strip()
        raise Failure("a guarded Pod was admitted")

    def expect_handover(self, sources=("app",), timeout=60):
        """Waits for `standby` to run, checks that it never ran beside `holder`, and returns the figures."""
        for source in sources:
            self.wait_for_heartbeat("standby", source, since=self.started, timeout=timeout)
        self.sleep(1)
        history = self.history()
        history.require_no_overlap(pods=2)
        return f"overlap 0, gap {history.handover('holder', 'standby'):.2f} s"

    def expect_fencing(self, sources=("app",), watch=8):
        """Cuts `holder` off, and checks that it stays stopped beside `standby`, also once the store is back."""
        self.wait_for_heartbeat("holder")
        with self.partitioned("holder") as cut:
            self.expect_handover(sources)
            self.sleep(watch)
        self.sleep(4)
        figures = self.expect_handover(sources)
        self.wait_for_heartbeat("standby", timeout=5)
        stopped = max(run.end for run in self.history().of("holder"))
        return f"{figures}, stopped {stopped - cut:.1f} s after the cut"

    # Faults

    @contextlib.contextmanager
    def partitioned(self, name, ports=None):
        """Cuts a Pod off from the store for a `with` block, which receives the time of the cut."""
        with self.cluster.partitioned(self.pod(name), ports):
            yield self.note(f"cut {name} off")
        self.note(f"reconnect {name}")

    @contextlib.contextmanager
    def api_server_killed(self):
        """Kills the API server for a `with` block, which receives the time. It ends when a new one is ready."""
        with self.cluster.api_outage():
            killed = self.note("kill the API server")
            self.cluster.kill_api_server()
            try:
                yield killed
            finally:
                self.cluster.start_api_server()
        self.note("the API server is ready")

    @contextlib.contextmanager
    def api_server_paused(self):
        """Like `api_server_killed`, but connections stay open and requests get no response."""
        with self.cluster.api_outage():
            paused = self.note("pause the API server")
            self.cluster.signal_api_server(signal.SIGSTOP)
            try:
                yield paused
            finally:
                self.cluster.signal_api_server(signal.SIGCONT)
        self.note("the API server is ready")

    def delete(self, name, *options):
        instant = self.note(" ".join(["delete", name, *options]))
        self.kubectl("delete", "pod", name, "--wait=false", *options)
        return instant

    def kill_sidecar(self, name):
        """Kills the sidecar as soon as it runs."""
        pod = self.pod(name)
        self.wait(f"the sidecar of {name}", lambda: any(
            process.signal() for process in self.cluster.processes(pod, LOCK_SIDECAR)[:1]))
        self.note(f"kill the sidecar of {name}")
