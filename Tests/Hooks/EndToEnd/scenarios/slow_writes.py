"""No holder is stopped while each write of a Lease is slow, as behind another vendor's admission webhook that hangs."""

import contextlib
import signal
import time

from case import require, scenario
from installation import HOOKS, LOCK
from workloads import PORT, application, lock, permit

from .witness import wait_for_witnesses

EXPIRATION = 60
# Longer than a permit lasts without a heartbeat.
SECONDS = 150
NAME = "hanging-webhook"
WITH_STANDBYS = ("lock-0", "permit", "witnessed-0")


@contextlib.contextmanager
def slow_writes(case, seconds):
    """Delays the writes in the hooks' namespaces and all token reviews, by a webhook that accepts connections only."""
    case.create(NAME, application(f"--listen {PORT}", key=NAME), annotations={}, node=case.standby_node)
    case.wait_for_heartbeat(NAME, key=NAME)
    server = case.wait_for_pod(NAME, "to have an address", lambda pod: pod["status"].get("podIP"))
    for process in case.cluster.processes(server, "app"):
        process.signal(signal.SIGSTOP)
    case.cluster.apply({
        "apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingWebhookConfiguration", "metadata": {"name": NAME},
        "webhooks": [{
            "name": "hanging.example.test", "clientConfig": {"url": f"https://{server['status']['podIP']}:{PORT}/"},
            "rules": [{"apiGroups": ["*"], "apiVersions": ["*"], "operations": ["*"],
                       "resources": ["leases", "tokenreviews", "serviceaccounts/token"]}],
            "namespaceSelector": {"matchExpressions": [
                {"key": "kubernetes.io/metadata.name", "operator": "In", "values": list(HOOKS)}]},
            "failurePolicy": "Ignore", "timeoutSeconds": seconds, "sideEffects": "None", "admissionReviewVersions": ["v1"]}]})
    try:
        case.wait(f"a write to take {seconds} s", lambda: time_of_a_write(case) >= seconds)
        case.note(f"writes take {seconds} s")
        yield
        require(time_of_a_write(case) >= seconds, "the writes did not stay slow")
    finally:
        case.cluster.kubectl("delete", "validatingwebhookconfiguration", NAME)
    case.note("writes are fast again")


def time_of_a_write(case):
    start = time.time()
    case.cluster.kubectl("create", "--dry-run=server", "--validate=false", f"--namespace={LOCK}", "--filename=-",
                         stdin='{"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": {"name": "timed"}}')
    return time.time() - start


def guard(key):
    if key.startswith("permit"):
        return permit(1, key)
    return lock(key, expiration=EXPIRATION, outage_tolerance=None if key.startswith("witnessed") else 0)


def start_holders(case):
    """Starts holders whose renewals are spread over the interval. Some have standbys."""
    keys = ["lock-0", "lock-1", "lock-2", "lock-3", "permit", "witnessed-0", "witnessed-1"]
    for number, key in enumerate(keys):
        node = case.holder_node if key.startswith("witnessed") else case.cluster.nodes[number % 2]
        case.create(key, application(key=key), annotations=guard(key), node=node)
        case.sleep(2)
    for key in keys:
        case.wait_for_heartbeat(key, key=key)
    wait_for_witnesses(case, keys[-2:])
    for key in WITH_STANDBYS:
        case.start_standby(f"{key}-standby", application(key=key), annotations=guard(key))
    case.sleep(3)
    return keys


def outlast(case, seconds):
    """A Pod joins a wait queue meanwhile, and the holders then hand over while writes are still slow."""
    keys = start_holders(case)
    with slow_writes(case, seconds):
        if seconds < 10:
            case.create("late", application(key="lock-1"), annotations=guard("lock-1"))
        case.sleep(SECONDS)
        for key in keys:
            case.require_undisturbed(key, key=key)
        successors = {key: f"{key}-standby" for key in WITH_STANDBYS} | ({"lock-1": "late"} if seconds < 10 else {})
        deleted = {key: case.delete(key) for key in successors}
        gaps = {key: case.wait_for_heartbeat(name, key=key, since=deleted[key], timeout=180).start - deleted[key]
                for key, name in successors.items()}
    case.sleep(15)
    for key in keys:
        if key in successors:
            case.history(key).require_no_overlap(pods=2)
            require(len(case.history(key).runs) == 2, f"the successor of {key} was stopped")
        else:
            case.require_undisturbed(key, key=key)
    return f"0 of {len(keys)} holders stopped, overlap 0; handovers: " + ", ".join(
        f"{key} {gap:.0f} s" for key, gap in gaps.items())


@scenario(alone=True, store="leases", limit=600)
def four_seconds(case):
    return outlast(case, 4)


@scenario(alone=True, store="leases", limit=720)
def twenty_seconds(case):
    """Admission cannot wait that long, so no Pod is created."""
    return outlast(case, 20)
