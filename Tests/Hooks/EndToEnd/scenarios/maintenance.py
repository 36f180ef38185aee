"""Routine work on nodes: a cloud replaces them, an upgrade drains them, and a new zone joins."""

import json
import re
import time

import monitoring
from case import has_condition, require, scenario
from commands import CommandError
from heartbeats import Failure
from installation import HOOKS, LOCK
from workloads import application, deployment, job, lock, stateful_set

from .evictions import EXPIRATION, deploy, start
from .witness import status, wait_for_witnesses

CONTROL_PLANE = "node-role.kubernetes.io/control-plane:NoSchedule"
ZONE = "topology.kubernetes.io/zone"
UNGUARDED = {"unguarded": (deployment, {})}
GUARDED = {"deny": (deployment, lock("deny", None, EXPIRATION)), "wait": (deployment, lock("wait", "wait", EXPIRATION)),
           "stateful": (stateful_set, lock("stateful", None, EXPIRATION))}
# Longer than a holder without a witness lasts.
OUTAGE = EXPIRATION + 20


def end_machines(case, *nodes):
    """Does what a cloud does, and returns the time."""
    for node in nodes:
        case.cluster.kill_node(node)
    case.cluster.kubectl("delete", "node", *nodes, "--ignore-not-found")
    return case.note(f"end and delete {', '.join(nodes)}")


def add_node(case, node):
    case.note(f"start {node}")
    case.cluster.start_node(node)
    case.wait(f"{node} to be ready", lambda: has_condition(case.cluster.get("node", node) or {"status": {}}, "Ready"), 120)


def spare_nodes(case):
    """Returns them. After the scenario, the cluster has its first two nodes again."""
    cluster = case.cluster
    require(cluster.spare_nodes, "only the cluster without Docker can add nodes")

    def restore():
        end_machines(case, *cluster.spare_nodes)
        for node in cluster.nodes:
            add_node(case, node)
        cluster.hooks.restart(*HOOKS)

    case.cleanup.callback(restore)
    return cluster.spare_nodes


def expect_return(case, keys, ended):
    """Waits until all applications run again, and returns how long the last one took after the unguarded one."""
    unguarded, *guarded = (case.wait_for_heartbeat(key=key, since=ended, timeout=240).start for key in (*UNGUARDED, *keys))
    for key in keys:
        case.history(key).require_no_overlap(pods=len(case.history(key).pods))
    require(max(guarded) - unguarded < 2 * EXPIRATION, f"the guarded applications ran {max(guarded) - unguarded:.0f} s later")
    return max(guarded) - unguarded


def replace_only_node(case, workloads, absence):
    new, _ = spare_nodes(case)
    case.cluster.kubectl("taint", "node", case.holder_node, CONTROL_PLANE)
    case.cleanup.callback(case.cluster.kubectl, "taint", "node", case.holder_node, f"{CONTROL_PLANE}-")
    deploy(case, workloads | UNGUARDED)
    wait_for_witnesses(case, workloads)
    ended = end_machines(case, case.standby_node)
    case.sleep(absence)
    add_node(case, new)
    case.wait("a new replica", lambda: any(has_condition(each, "Ready") and each["spec"]["nodeName"] == new
                                           for each in case.cluster.hooks.webhooks()), timeout=180)
    listed = status(case)
    require(all(f"{case.namespace}/{key} " in listed for key in workloads), f"status leaves out a held lock: {listed}")
    seconds = expect_return(case, workloads, ended)
    case.measure(seconds)
    return f"{len(workloads)} applications ran at most {seconds:.0f} s after an unguarded one, overlap 0"


@scenario(alone=True, store="leases", limit=720)
def only_node_is_replaced(case):
    """The other node is reserved for the control plane, so each witness shares the node of its holder."""
    return replace_only_node(case, GUARDED, absence=30)


@scenario(alone=True, store="leases", limit=900)
def new_node_comes_much_later(case):
    """By the time of day, the outage tolerance of one workload is over by then. The new replicas cannot know that."""
    short = {"short": (deployment, lock("short", None, EXPIRATION, outage_tolerance=180))}
    # The alerts need three minutes, and a scrape, its timeout and two evaluations come on top.
    figures = replace_only_node(case, GUARDED | short, absence=180 + 4 * monitoring.INTERVAL)
    for name in ("ExactlyOneWebhookGone", "AtLeastSemaphoreWebhookGone"):
        case.expect_alert(name)
    return figures


@scenario(alone=True, store="leases", limit=720)
def nodes_of_holder_and_witness_vanish(case):
    survivor, _ = spare_nodes(case)
    start(case, GUARDED | UNGUARDED)
    wait_for_witnesses(case, GUARDED)
    add_node(case, survivor)
    seconds = expect_return(case, GUARDED, end_machines(case, *case.cluster.nodes))
    case.measure(seconds)
    return f"{len(GUARDED)} applications ran at most {seconds:.0f} s after an unguarded one, overlap 0"


def minutes_left(case, key):
    """Returns how long a lock stays held according to a refusal, and according to `status`."""
    try:
        case.create("refused", annotations=lock(key, None, EXPIRATION))
    except CommandError as refusal:
        number, unit = re.search(r"expires in (\d+) (s|min)", refusal.stderr).groups()
    else:
        raise Failure("a second Pod was admitted")
    (shown,) = (each for each in json.loads(status(case, "--output=json")) if each["key"] == f"{case.namespace}/{key}")
    return int(number) / (60 if unit == "s" else 1), shown["timeLeftMilliseconds"] / 60_000


@scenario(alone=True, store="leases", limit=900)
def power_cut(case):
    """All nodes are off until their Pods have been deleted, and then boot again.

    The kubelets confirm the end of those Pods before a replica runs, which would otherwise free the locks at once.
    """
    def scale(count):
        case.cluster.kubectl("scale", f"deployment/{LOCK}", f"--namespace={LOCK}", f"--replicas={count}")

    start(case, GUARDED | UNGUARDED)
    wait_for_witnesses(case, GUARDED)
    for node in case.cluster.nodes:
        case.cluster.kill_node(node)
    ended = case.note("cut the power")
    scale(0)
    for namespace in (case.namespace, *HOOKS):
        case.cluster.kubectl("delete", "pods", "--all", f"--namespace={namespace}", "--wait=false")
    # By the time of day, this is missing from the tolerance. The new replicas cannot know that.
    case.sleep(130)
    for node in case.cluster.nodes:
        case.cluster.start_node(node)
    case.note("restore the power")
    case.cleanup.callback(case.cluster.hooks.restart, *HOOKS)
    try:
        case.wait("the old Pods to be gone", lambda: not any(
            "deletionTimestamp" in each["metadata"] for each in (*case.list("pods"), *case.cluster.hooks.webhooks())))
    finally:
        scale(2)
    case.wait("a new replica", lambda: any(
        has_condition(each, "Ready") and "deletionTimestamp" not in each["metadata"]
        for each in case.cluster.hooks.webhooks()), timeout=180)
    case.sleep(15)
    refused, shown = minutes_left(case, "deny")
    require(abs(refused - shown) < 0.25 and shown < 1.1,
            f"{refused:.1f} minutes are left in a refusal, and {shown:.1f} in status")
    seconds = expect_return(case, GUARDED, ended)
    case.measure(seconds)
    return f"{len(GUARDED)} applications ran at most {seconds:.0f} s after an unguarded one, overlap 0"


@scenario(alone=True, store="leases", limit=600)
def only_node_is_drained(case):
    cluster = case.cluster
    cluster.kubectl("taint", "node", case.holder_node, CONTROL_PLANE)
    case.cleanup.callback(cluster.kubectl, "taint", "node", case.holder_node, f"{CONTROL_PLANE}-")
    deploy(case, GUARDED | UNGUARDED)
    began = case.note("drain the only node")
    try:
        cluster.kubectl("drain", case.standby_node, "--delete-emptydir-data", "--timeout=180s", timeout=190)
    finally:
        cluster.kubectl("uncordon", case.standby_node)
    drained = case.note("the drain is over")
    seconds = expect_return(case, GUARDED, drained)
    cluster.hooks.wait_until_ready()
    return f"drained in {drained - began:.0f} s; the applications ran at most {seconds:.0f} s after an unguarded one"


@scenario(alone=True, store="leases", limit=720)
def move_ends_no_pod(case):
    """A Job has nearly all the CPU of the other node, so a replica fits there only once it is done."""
    cluster, counts = case.cluster, []

    def has_spread():
        counts.append(sum(has_condition(each, "Ready") and "deletionTimestamp" not in each["metadata"]
                          for each in cluster.hooks.webhooks()))
        return len(replica_nodes(case)) == 2

    cpu = cluster.get("node", case.holder_node)["status"]["allocatable"]["cpu"]
    work = application("--lifetime 60", resources={"requests": {"cpu": f"{int(cpu) * 1000 - 1}m"}})
    case.apply(job(case.template(work, annotations={}, node=case.holder_node, restartPolicy="Never"), backoffLimit=0))
    case.wait_for_heartbeat()
    with cluster.hooks.spreading():
        case.wait("the replicas to spread", has_spread, timeout=180, interval=0.5)
        case.wait("the Job to complete", lambda: has_condition(case.get("job", "workload"), "Complete"))
    require(min(counts) >= 2, f"only {min(counts)} replicas were Ready")
    require(case.history().runs[0].seconds > 59, "the Job was interrupted")
    return f"the Job completed, and at least 2 replicas were Ready in {len(counts)} looks"


def replica_nodes(case):
    """Returns the nodes of the lock webhook's ready replicas."""
    return {each["spec"]["nodeName"] for each in case.cluster.hooks.webhooks()
            if has_condition(each, "Ready") and "deletionTimestamp" not in each["metadata"]}


def outlast_outage(case, keys):
    starts = {key: case.wait_for_heartbeat(key=key).start for key in keys}
    with case.api_server_killed():
        case.sleep(OUTAGE)
    for key in keys:
        require(case.wait_for_heartbeat(key=key).start == starts[key], f"the outage stopped the holder of {key}")
        case.history(key).require_no_overlap(pods=len(case.history(key).pods))
    case.cluster.hooks.wait_for_routing()


@scenario(alone=True, store="leases", limit=1200)
def rolling_drain(case):
    """It leaves all replicas and all holders on the first node."""
    with case.cluster.hooks.spreading():
        case.wait("the replicas to spread", lambda: len(replica_nodes(case)) == 2, timeout=120)
        deploy(case, GUARDED)
        for node in case.cluster.nodes:
            case.note(f"drain {node}")
            try:
                case.cluster.kubectl("drain", node, "--delete-emptydir-data", "--timeout=240s", timeout=250)
            finally:
                case.cluster.kubectl("uncordon", node)
        drained = case.note("the drains are over")
        for key in GUARDED:
            case.wait_for_heartbeat(key=key)
        case.wait("each holder to have a witness on the other node", lambda: {case.holder_node} == {
            each["spec"]["nodeName"] for each in wait_for_witnesses(case, GUARDED, timeout=240)}, timeout=240)
        seconds = time.time() - drained
        case.measure(seconds)
        case.cluster.hooks.wait_until_ready()
        replicas = {each["metadata"]["uid"] for each in wait_for_witnesses(case, GUARDED)}
        outlast_outage(case, GUARDED)
        require(replicas <= {each["metadata"]["uid"] for each in case.cluster.hooks.webhooks()}, "a replica moved again")
    return f"each holder had a witness {seconds:.0f} s after the drains, and outlasted an outage of {OUTAGE} s"


@scenario(alone=True, store="leases", limit=720)
def new_zone(case):
    """A witness in its holder's zone is no longer good enough once another zone could take over."""
    cluster, (new, _) = case.cluster, spare_nodes(case)
    cluster.kubectl("label", "node", *cluster.nodes, f"{ZONE}=old")
    case.cleanup.callback(cluster.kubectl, "label", "node", *cluster.nodes, f"{ZONE}-")
    start(case, GUARDED)
    with cluster.hooks.spreading():
        case.wait("the replicas to spread", lambda: len(replica_nodes(case)) == 2, timeout=120)
        add_node(case, new)
        cluster.kubectl("label", "node", new, f"{ZONE}=new")
        added = case.note("the new zone is there")
        case.wait("each holder to have a witness in the new zone", lambda: {new} == {
            each["spec"]["nodeName"] for each in wait_for_witnesses(case, GUARDED, timeout=240)}, timeout=240)
        seconds = time.time() - added
        for key in GUARDED:
            case.require_undisturbed(case.history(key).pods[0], key=key)
        cluster.kubectl("cordon", new)
    return f"each holder had a witness in the new zone after {seconds:.0f} s"


@scenario(alone=True, store="leases", limit=720)
def outage_while_a_replica_terminates(case):
    """Without an outage, the holders move first, and are never without a witness for long."""
    def delete_witnesses():
        names = {each["metadata"]["name"] for each in wait_for_witnesses(case, GUARDED)}
        case.note(f"delete {', '.join(names)}")
        case.cluster.kubectl("delete", "pod", *names, f"--namespace={LOCK}", "--wait=false")

    start(case, GUARDED)
    with case.cluster.hooks.on_first_node():
        began = time.time()
        delete_witnesses()
        case.cluster.hooks.wait_until_ready()
        seconds = time.time() - began
        delete_witnesses()
        case.sleep(2)
        outlast_outage(case, GUARDED)
        case.cluster.hooks.wait_until_ready()
    wait_for_witnesses(case, GUARDED)
    for key in GUARDED:
        case.require_undisturbed(case.history(key).pods[0], key=key)
    return f"replicas with holders were replaced in {seconds:.0f} s; an outage of {OUTAGE} s during that stopped no holder"
