"""A dead node's Pods are replaced as soon as their locks allow, and no others are."""

import contextlib
import os
import subprocess
import time

from case import require, scenario
from installation import LOCK
from workloads import KEY, LABELS, application, deployment, job, lock, mounting, permit, pod, stateful_set

EXPIRATION = 60
# A dead node's Pods are replaced after about one expiration. The rest is time for a slow machine to start them.
LIMIT = 90
# When Kubernetes evicts the Pods of a dead node, and how long it then waits for the volume of a Pod that is gone.
EVICTION, DETACH = 350, 360
OUT_OF_SERVICE = "node.kubernetes.io/out-of-service=nodeshutdown:NoExecute"


def deploy(case, workloads):
    """Starts workloads, given as {name: (builder, annotations)}, and waits until they run."""
    for name, (build, annotations) in workloads.items():
        template = case.template(application(key=name), annotations=annotations)
        template["metadata"]["labels"] = labels = LABELS | {"workload": name}
        workload = build(template, 1) if build else pod(name, template)
        workload["metadata"]["name"] = name
        if build:
            workload["spec"]["selector"] = {"matchLabels": labels}
        case.apply(workload)
    for name in workloads:
        case.wait_for_heartbeat(key=name)


def without_writable_host_path(case, key):
    """Returns a builder of a StatefulSet whose heartbeats go through a named pipe, which a read-only mount allows."""
    # The scenario's own folder is copied after a failure, which a pipe cannot be.
    pipe = case.folder.with_name(f"{case.namespace}-{key}") / "pipe"
    pipe.parent.mkdir()
    os.mkfifo(pipe)
    # Opened for writing too, so that it has no end between two Pods.
    with open(pipe, "r+b", buffering=0) as source, open(case.folder / key, "ab") as target:
        relay = case.cleanup.enter_context(subprocess.Popen(["cat"], stdin=source, stdout=target))
    case.cleanup.callback(relay.kill)

    def build(template, replicas):
        app = application(key=pipe.name)
        app["volumeMounts"][0]["readOnly"] = True
        template["spec"]["containers"] = [app]
        template["spec"]["volumes"][0]["hostPath"]["path"] = str(pipe.parent)
        return stateful_set(template, replicas)
    return build


def start(case, workloads):
    """Like `deploy`, on the holder's node. Returns their Pods' UIDs."""
    case.cluster.kubectl("cordon", case.standby_node)
    try:
        deploy(case, workloads)
    finally:
        case.cluster.kubectl("uncordon", case.standby_node)
    return remaining(case)


def remaining(case):
    return {each["metadata"]["labels"]["workload"]: each["metadata"]["uid"] for each in case.list("pods")
            if "deletionTimestamp" not in each["metadata"]}


@contextlib.contextmanager
def fault(case, text, begin, end):
    """Provides the time at which a fault of the holder's node began, and waits until that node is usable again."""
    began = case.note(text)
    begin(case.holder_node)
    try:
        yield began
    finally:
        end(case.holder_node)
        case.wait("the node to recover", lambda: not case.cluster.get("node", case.holder_node)["spec"].get("taints"))


def move_leader_to_holder_node(case):
    """Gives each node a webhook replica, as the scheduler does. The one that evicts Pods is on the holder's node."""
    hooks = case.cluster.hooks
    case.cleanup.callback(hooks.restart, LOCK)
    first, second = (replica["metadata"]["name"] for replica in hooks.webhooks())
    case.cluster.kubectl("cordon", case.standby_node)
    try:
        case.cluster.kubectl("delete", "pod", first, f"--namespace={LOCK}")
        hooks.wait_until_ready()
        leader = next(replica["metadata"]["name"] for replica in hooks.webhooks()
                      if replica["spec"]["nodeName"] == case.holder_node)
        # The next replica stays pending, so that it cannot win the election.
        case.cluster.kubectl("cordon", case.holder_node)
        case.cluster.kubectl("delete", "pod", second, f"--namespace={LOCK}")
        case.wait("the election", lambda: "elected as the controller's leader" in case.cluster.kubectl(
            "logs", leader, f"--namespace={LOCK}").stdout)
    finally:
        case.cluster.kubectl("uncordon", case.standby_node, case.holder_node)
    hooks.wait_until_ready()
    nodes = sorted(replica["spec"]["nodeName"] for replica in hooks.webhooks())
    require(nodes == sorted(case.cluster.nodes), f"the webhook's replicas are on {nodes}")


@scenario(alone=True, limit=720)
def dead_node(case):
    move_leader_to_holder_node(case)
    replaced = {"wait": (deployment, lock("wait", "wait", EXPIRATION)),
                "deny": (deployment, lock("deny", None, EXPIRATION)),
                "member": (without_writable_host_path(case, "member"), lock("member", None, EXPIRATION))}
    # The folder of the heartbeats is a writable hostPath.
    left = {"stateful": (stateful_set, lock("stateful", None, EXPIRATION)), "bare": (None, lock("bare")),
            "permit": (deployment, permit(length=1)), "unguarded": (deployment, {}),
            "stateful-permit": (stateful_set, permit(length=1, key="stateful-permit"))}
    before = start(case, replaced | left)
    with fault(case, "kill the node", case.cluster.kill_node, case.cluster.start_node) as killed:
        def seconds(name, timeout):
            return case.wait_for_heartbeat(key=name, since=killed + 5, timeout=timeout).start - killed

        guarded = {name: seconds(name, 2 * LIMIT) for name in replaced}
        case.sleep(20)
        after = remaining(case)
        require(all(after.get(name) == before[name] for name in left), f"Pods were evicted too early: {before} {after}")
        stranded = {before[name] for name in replaced} & {each["metadata"]["uid"] for each in case.list("pods")}
        require(not stranded, f"the Pods {stranded} are still terminating, and would block an update")
        unguarded = seconds("unguarded", 400)
        # Nothing replaces these StatefulSets' Pods on a dead node, so an operator has to act.
        case.expect_alert("ExactlyOneNothingRuns", timeout=120, key="stateful")
        case.expect_alert("AtLeastSemaphoreNothingRuns", timeout=120, key="stateful-permit")
    case.sleep(10)
    paged = {alert.get("key") for alert in case.cluster.prometheus.fired(case.started, case.namespace)
             if alert["severity"] == "critical"}
    # The Pods "bare" and "permit" are evicted after five minutes, just as their alerts are due, so those may fire.
    require(paged <= {"stateful", "stateful-permit", "bare", KEY}, f"critical alerts fired for the keys {paged}")
    for name in replaced:
        runs = case.history(name).runs
        require(len(runs) == 2 and runs[0].end < runs[1].start, f"{name} has the runs {runs}")
    figures = ", ".join(f"{name} {value:.0f} s" for name, value in (guarded | {"unguarded": unguarded}).items())
    require(max(guarded.values()) <= min(LIMIT, unguarded / 3), f"the failover took far longer than the expiration: {figures}")
    return f"ran again after: {figures}; overlap 0"


@scenario(alone=True, limit=1080)
def attached_volume(case):
    """Kubernetes detaches a volume from a dead node only once its Pod is gone. The hook forces that only for its drivers."""
    def with_disk(claim):
        def build(template, replicas):
            spec = template["spec"]
            spec["containers"] = list(map(mounting, spec["containers"]))
            spec["volumes"].append(case.create_disk(claim=claim))
            return deployment(template, replicas)
        return build

    guards = {"guarded": lock("guarded", None, EXPIRATION), "unguarded": {}}
    start(case, {name: (with_disk(name), annotations) for name, annotations in guards.items()})
    with fault(case, "kill the node", case.cluster.kill_node, case.cluster.start_node) as killed:
        case.expect_alert("ExactlyOneNothingRuns", key="guarded", timeout=DETACH + 2 * LIMIT)
        case.sleep(killed + EVICTION + DETACH + 45 - time.time())
        tainted = case.note("mark the node as out of service")
        case.cluster.kubectl("taint", "node", case.holder_node, OUT_OF_SERVICE)
        try:
            delays = {name: case.wait_for_heartbeat(key=name, since=killed + 5, timeout=180).start - tainted
                      for name in guards}
        finally:
            case.cluster.kubectl("taint", "node", case.holder_node, f"{OUT_OF_SERVICE}-")
    figures = ", ".join(f"{name} {delay:.0f} s" for name, delay in delays.items())
    require(min(delays.values()) > 0, f"the README says that all wait for the taint, but they ran after: {figures}")
    return f"all waited {tainted - killed:.0f} s for the taint, and then: {figures}"


@scenario(alone=True, limit=420)
def returning_node(case):
    """The eviction counts as a disruption for a Job, and a Pod with a long toleration waits for its node."""
    def patient(template, replicas):
        template["spec"]["tolerations"] = [{"key": "node.kubernetes.io/unreachable", "operator": "Exists",
                                            "effect": "NoExecute", "tolerationSeconds": 3600}]
        return deployment(template, replicas)

    def strict_job(template, _):
        template["spec"]["restartPolicy"] = "Never"
        return job(template, backoffLimit=0, manualSelector=True, podFailurePolicy={
            "rules": [{"action": "Ignore", "onPodConditions": [{"type": "DisruptionTarget"}]}]})

    before = start(case, {"patient": (patient, lock("patient")), "job": (strict_job, lock("job"))})
    with fault(case, "kill the node", case.cluster.kill_node, case.cluster.start_node) as killed:
        case.wait("the eviction of the Job's Pod", lambda: "job" not in remaining(case), timeout=2 * LIMIT)
        case.sleep(10)
    for name in before:
        case.wait_for_heartbeat(key=name, since=killed + 5, timeout=120)
    require(remaining(case)["patient"] == before["patient"], "the Pod with a long toleration was evicted")
    return "the Job ran again, and the other Pod stayed on its node"


@scenario(alone=True, limit=300)
def kubelet_outage(case):
    """Its node is unreachable, but the holder still renews its lock."""
    before = start(case, {"holder": (deployment, lock("holder"))})
    with fault(case, "stop the kubelet", case.cluster.stop_kubelet, case.cluster.start_kubelet):
        case.sleep(120)
        taints = case.cluster.get("node", case.holder_node)["spec"].get("taints", [])
        require(any(taint["effect"] == "NoExecute" for taint in taints), f"the node has only the taints {taints}")
    require(remaining(case) == before, "the holder was evicted")
    case.require_undisturbed(case.history("holder").pods[0], key="holder")
    return "the holder kept running for 120 s"


@scenario(alone=True, store="leases", limit=600)
def control_plane_outage(case):
    """Without witnesses all locks expire, and Kubernetes hears from no node for longer than its grace period."""
    names = [f"holder-{number}" for number in range(3)]
    before = start(case, {name: (deployment, lock(name, outage_tolerance=0)) for name in names})
    with case.api_server_killed():
        case.sleep(75)
    back = time.time()
    for name in names:
        case.wait_for_heartbeat(key=name, timeout=120)
    seconds = time.time() - back
    case.cluster.hooks.wait_for_routing()
    case.sleep(30)
    require(remaining(case) == before, "Pods were evicted")
    return f"no eviction; all ran again {seconds:.0f} s after the outage"
