"""A holder whose application cannot run gives way, and only an admitted Pod that reaches the store waits its turn."""

import itertools

from case import is_running, require, scenario
from workloads import LOCK_SIDECAR, application, beat_script, container, deployment, lock, shell

# How long no guarded container must have run, and how long a Pod first stays out of the queue.
FAILURE_TIMEOUT, BACKOFF = 15, 30


def crashing(name="app"):
    return container(name, command=shell(f"timeout 0.3 {beat_script(name)}; exit 1"))


def expect_takeover(case, broken, limit):
    annotations = lock(policy=None, standby="ready")
    case.start_standby("holder", broken, annotations=annotations, node=case.holder_node)
    case.wait_for_event("holder", "LockAcquired")
    case.start_standby("standby", annotations=annotations, node=case.standby_node)
    queued = case.note("the standby waits")
    seconds = case.wait_for_heartbeat("standby", timeout=limit).start - queued
    case.wait_for_event("holder", "LockGivenUp")
    case.sleep(BACKOFF + 5)
    case.history().require_no_overlap(pods=1)
    require(len(case.history().of("standby")) == 1, "the standby was stopped")
    case.wait_for_heartbeat("standby", timeout=5)
    return f"the standby ran after {seconds:.0f} s, overlap 0"


@scenario(limit=240)
def crash_loop(case):
    return expect_takeover(case, crashing(), limit=60)


@scenario(limit=240)
def missing_image(case):
    return expect_takeover(case, application(image="images.test/missing:1"), limit=45)


@scenario(limit=240)
def missing_secret(case):
    return expect_takeover(case, application(envFrom=[{"secretRef": {"name": "missing"}}]), limit=45)


@scenario()
def crashing_secondary_container(case):
    case.start_pair(application(), crashing("second"))
    case.sleep(4 * FAILURE_TIMEOUT)
    case.require_undisturbed("holder")
    return "the holder kept its lock"


@scenario()
def running_init_container(case):
    """It is unguarded, so no supervisor runs anything."""
    case.start_standby("holder", annotations=lock(unguarded_containers="prepare"),
                       initContainers=[container("prepare", command=["sleep", str(3 * FAILURE_TIMEOUT)])])
    case.start_standby("standby")
    case.wait_for_heartbeat(timeout=6 * FAILURE_TIMEOUT)
    case.require_undisturbed("holder")
    return "the holder kept its lock"


@scenario(limit=300)
def two_broken_pods(case):
    case.start_pair(crashing())
    case.sleep(180)
    history = case.history()
    history.require_no_overlap(pods=2)
    turns = [pod for pod, _ in itertools.groupby(run.pod for run in history.runs)]
    require(len(turns) <= 6, f"the lock moved {len(turns) - 1} times")
    return f"the lock moved {len(turns) - 1} times in 3 minutes, overlap 0"


@scenario()
def debugging_copy(case):
    case.apply(deployment(case.template(), replicas=1))
    first = case.wait_for_heartbeat().pod
    for options in (["--profile=legacy"], ["--profile=general", "--keep-annotations", "--keep-labels"]):
        done = case.kubectl("debug", first, "--copy-to=copy", *options, "--container=app", "--", "sleep", "999", check=False)
        require("a copy of a guarded Pod" in done.stderr, f"the copy with {options} was not refused: {done.stderr}")
    case.kubectl("debug", first, "--copy-to=copy", "--profile=general", "--container=app", "--", "sleep", "999")
    case.wait_for_pod("copy", "to run", lambda pod: is_running(pod, LOCK_SIDECAR) and is_running(pod, "app"))
    case.sleep(3)
    case.kubectl("rollout", "restart", "deployment/workload")
    case.wait("the Deployment to run again", lambda: len(case.history().pods) == 2, timeout=30)
    case.history().require_no_overlap(pods=2)
    require("lacks the hook's annotations" in case.logs("copy", LOCK_SIDECAR), "the copy's sidecar gives no reason")
    return "the Deployment ran again beside the copy"


@scenario()
def unreachable_store(case):
    case.start_pair()
    case.wait_for_event("standby", "WaitingForLock")
    require("StoreUnreachable" not in case.events("standby"), "a waiting Pod was reported as cut off")
    with case.partitioned("holder"):
        message = case.wait_for_event("holder", "StoreUnreachable")
        require("WaitingForLock" not in case.events("holder"), "a Pod that is cut off was reported as waiting")
    require(f"port {case.cluster.hooks.store_port}" in message, f"the event does not name the port: {message}")
    case.wait_for_event("holder", "WaitingForLock")
    return message
