"""A holder keeps running while it reaches either the API server or its witness, and what that costs."""

import contextlib
import json
import signal
import time

from case import has_condition, require, scenario
from installation import API_PORT, LOCK
from workloads import KEY, LOCK_SIDECAR, application, beat_script, container, deployment, job, lock, shell

from .evictions import EXPIRATION, LIMIT, OUT_OF_SERVICE, fault, move_leader_to_holder_node, start

OUTAGE = 600


def status(case, *options):
    replica = next(pod for pod in case.cluster.hooks.webhooks() if has_condition(pod, "Ready")
                   and "deletionTimestamp" not in pod["metadata"])
    return case.cluster.kubectl("exec", replica["metadata"]["name"], f"--namespace={LOCK}", "--", f"/{LOCK}", "status",
                                *options).stdout


def wait_for_witnesses(case, keys, timeout=90):
    """Waits until each lock has a running replica as its witness, and returns those Pods."""
    def witnesses():
        replicas = {pod["metadata"]["name"]: pod for pod in case.cluster.hooks.webhooks()}
        locks = {each["key"]: replicas.get(each.get("witness")) for each in json.loads(status(case, "--output=json"))}
        found = [locks.get(f"{case.namespace}/{key}") for key in keys]
        return all(found) and found
    return case.wait("the witnesses", witnesses, timeout)


def start_pairs(case, count):
    """Starts holders whose renewals are spread over the interval, and on the other node a standby for each."""
    keys = [f"key-{number}" for number in range(count)]
    for key in keys:
        case.create(key, application(key=key), annotations=lock(key, expiration=EXPIRATION), node=case.holder_node)
        case.sleep(8 / count)
    for key in keys:
        case.wait_for_heartbeat(key, key=key)
        case.start_standby(f"{key}-standby", application(key=key), annotations=lock(key, expiration=EXPIRATION),
                           node=case.standby_node)
    wait_for_witnesses(case, keys)
    return keys


def expect_failovers(case, keys, killed):
    seconds = [case.wait_for_heartbeat(f"{key}-standby", key=key, timeout=120).start - killed for key in keys]
    for key in keys:
        case.history(key).require_no_overlap(pods=2)
    text = f"standbys ran after {min(seconds):.0f} to {max(seconds):.0f} s, overlap 0"
    require(max(seconds) <= LIMIT, f"the failover took far longer than the expiration: {text}")
    case.measure(max(seconds))
    return text


@scenario(alone=True, store="leases", limit=OUTAGE + 600)
def api_server_down_for_ten_minutes(case):
    """Each node has a replica. A sidecar restarts meanwhile, and so do both replicas, in two ways."""
    def strict_job(template, _):
        run = container(command=shell(f"timeout {OUTAGE + 70} {beat_script('app')}; exit 0"))
        template["spec"] |= {"restartPolicy": "Never", "containers": [run]}
        return job(template, backoffLimit=0, manualSelector=True)

    move_leader_to_holder_node(case)
    guards = {key: lock(key, expiration=EXPIRATION) for key in ("deployment", KEY, "crashed", "other-node")}
    start(case, {"deployment": (deployment, guards["deployment"]), KEY: (strict_job, guards[KEY]),
                 "crashed": (None, guards["crashed"])})
    for name, key in (("other-node", "other-node"), ("standby", "crashed")):
        case.start_standby(name, application(key=key), annotations=guards[key], node=case.standby_node)
    wait_for_witnesses(case, guards)
    uids = {pod["metadata"]["uid"] for pod in case.list("pods")}
    crashed = case.pod("crashed")
    replicas = case.cluster.hooks.webhooks()
    with case.api_server_killed() as killed:
        for pods, name, number in ((replicas, "webhook", signal.SIGKILL), ([crashed], LOCK_SIDECAR, signal.SIGKILL),
                                   (replicas, "webhook", signal.SIGTERM)):
            case.sleep(OUTAGE / 4)
            for pod in pods:
                case.note(f"send {number.name} to {name} in {pod['metadata']['name']}")
                case.cluster.processes(pod, name)[0].signal(number)
        case.sleep(killed + OUTAGE - time.time())
    seconds = time.time() - killed
    for name in ("ExactlyOneStoreAway", "AtLeastSemaphoreStoreAway"):
        case.expect_alert(name)
    case.cluster.hooks.wait_for_routing()
    case.wait("the Job to complete", lambda: has_condition(case.get("job", KEY), "Complete"), timeout=180)
    case.sleep(30)
    require(len(case.history().runs) == 1, "the Job was interrupted")
    for key in guards.keys() - {KEY}:
        case.require_undisturbed(case.history(key).pods[0], key=key)
    after = {pod["metadata"]["uid"] for pod in case.list("pods") if "deletionTimestamp" not in pod["metadata"]}
    require(after == uids, "Pods were evicted")
    return f"{seconds:.0f} s stopped 0 of {len(guards)} holders; the Job completed, and nothing was evicted"


@scenario(alone=True, store="leases", limit=480)
def node_dies_with_a_replica(case):
    """The replica on the holders' node is also the controller's leader."""
    move_leader_to_holder_node(case)
    keys = start_pairs(case, 4)
    with fault(case, "kill the node", case.cluster.kill_node, case.cluster.start_node) as killed:
        return expect_failovers(case, keys, killed)


@scenario(alone=True, store="leases", limit=480)
def node_dies_while_the_witness_terminates(case):
    keys = start_pairs(case, 4)
    with case.cluster.hooks.on_first_node():
        names = {each["metadata"]["name"] for each in wait_for_witnesses(case, keys)}
        case.cluster.kubectl("delete", "pod", *names, f"--namespace={LOCK}", "--wait=false")
        # The preStop hook takes five seconds, and a holder moves after two more promises.
        case.sleep(8)
        case.cluster.kill_node(case.holder_node)
        killed = case.note("kill the node")
    with fault(case, "wait for the standbys", lambda _: None, case.cluster.start_node):
        return expect_failovers(case, keys, killed)


@scenario(alone=True, store="leases", limit=600)
def replicas_are_replaced(case):
    """By a rollout, and then by force. Afterwards a node's loss costs no more than before."""
    keys = start_pairs(case, 2)
    case.note("roll the webhook out")
    case.cluster.hooks.restart(LOCK)
    wait_for_witnesses(case, keys)
    kill_replicas(case, case.cluster.hooks.webhooks())
    wait_for_witnesses(case, keys)
    for key in keys:
        case.require_undisturbed(key, key=key)
    with fault(case, "kill the node", case.cluster.kill_node, case.cluster.start_node) as killed:
        return f"0 restarts; then {expect_failovers(case, keys, killed)}"


@contextlib.contextmanager
def killed_afterwards(case, replicas):
    """Freezes webhook Pods for the block and then removes them, so that they cannot hand their locks back."""
    processes = [case.cluster.processes(replica, "webhook")[0] for replica in replicas]
    for process in processes:
        process.signal(signal.SIGSTOP)
    try:
        yield
        for metadata in (replica["metadata"] for replica in replicas):
            case.note(f"kill and delete {metadata['name']}")
            case.cluster.kubectl("delete", "pod", metadata["name"], f"--namespace={metadata['namespace']}", "--force",
                                 "--grace-period=0", "--ignore-not-found")
    finally:
        for process in processes:
            process.signal()


def kill_replicas(case, replicas):
    """Replaces webhook Pods by force. The new ones run on the standby's node."""
    with case.cluster.hooks.on_first_node():
        with killed_afterwards(case, replicas):
            pass
        case.cluster.hooks.wait_until_ready()


@scenario(alone=True, store="leases", limit=480)
def holder_and_witness_die(case):
    """The lock stays held, `status` says why, and the taint that it recommends ends that."""
    keys = start_pairs(case, 1)
    (witness,) = wait_for_witnesses(case, keys)
    with fault(case, "kill the node", case.cluster.kill_node, case.cluster.start_node) as killed:
        kill_replicas(case, [witness])
        case.wait("status to report it", lambda: f"Failover is delayed: {case.namespace}/" in status(case), timeout=90)
        reported = time.time() - killed
        case.expect_alert("ExactlyOneFailoverDelayed", timeout=120)
        case.sleep(max(0, killed + EXPIRATION + 15 - time.time()))
        require(case.history(keys[0]).pods == keys, "the standby ran before the outage tolerance was over")
        tainted = case.note("mark the node as out of service")
        case.cluster.kubectl("taint", "node", case.holder_node, OUT_OF_SERVICE)
        try:
            seconds = case.wait_for_heartbeat(f"{keys[0]}-standby", key=keys[0], timeout=30).start - tainted
        finally:
            case.cluster.kubectl("taint", "node", case.holder_node, f"{OUT_OF_SERVICE}-")
    case.history(keys[0]).require_no_overlap(pods=2)
    return f"status reported it after {reported:.0f} s; the standby ran {seconds:.0f} s after the taint, overlap 0"


@scenario(alone=True, store="leases", limit=600)
def cut_off_with_its_witness(case):
    """The two reach only each other, for longer than a tolerance of three minutes. An alert reports the delay."""
    tolerance = 180
    move_leader_to_holder_node(case)
    case.start_pair(application("--ignore-term"), annotations=lock(expiration=EXPIRATION, outage_tolerance=tolerance))
    (witness,) = wait_for_witnesses(case, [KEY])
    with contextlib.ExitStack() as stack:
        stack.enter_context(case.cluster.partitioned(witness, [API_PORT]))
        stack.enter_context(case.cluster.partitioned(case.pod("holder"), but=witness["status"]["podIP"]))
        cut = case.note("cut the holder and its witness off")
        figures = case.expect_handover(timeout=tolerance + 60)
    case.expect_alert("ExactlyOneFailoverDelayed")
    stopped = case.history().of("holder")[-1].end - cut
    require(stopped > EXPIRATION, f"the witness kept the holder running for only {stopped:.0f} s")
    case.sleep(10)
    case.expect_handover()
    return f"the holder stopped {stopped:.0f} s after the cut; {figures}"
