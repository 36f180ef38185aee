"""A permit holder is stopped only when the store says that its permit is lost."""

import time

from case import require, scenario
from installation import STALE_SECONDS
from workloads import application, deployment, lock, permit


@scenario()
def length_is_respected(case):
    case.apply(deployment(case.template(annotations=permit(length=2)), replicas=3))
    case.wait("two Pods to run", lambda: len(case.history().pods) >= 2)
    case.sleep(5)
    case.delete(case.history().pods[0])
    case.wait("a third Pod to run", lambda: len(case.history().pods) >= 3)
    case.sleep(3)
    case.history().require_no_overlap(pods=3, limit=2)
    running = case.history().since(time.time() - 2)
    require(len(running) == 2, f"{len(running)} Pods run instead of 2")
    return "2 of 3 Pods run"


@scenario()
def unavailable_store_stops_nothing(case):
    case.create("holder", annotations=permit(length=1))
    case.wait_for_heartbeat("holder")
    with case.partitioned("holder"):
        case.sleep(2 * STALE_SECONDS)
    case.sleep(6)
    case.require_undisturbed("holder")
    return f"0 restarts in an outage of {2 * STALE_SECONDS} s"


@scenario()
def lost_permit_stops_the_holder(case):
    case.start_pair(application("--ignore-term"), annotations=permit(length=1))
    with case.partitioned("holder"):
        case.wait_for_heartbeat("standby")
        case.wait_for_heartbeat("holder", timeout=5)
    reconnected = time.time()
    stopped = case.wait_for_stop("holder", timeout=20).end
    case.sleep(12)
    history = case.history()
    require(len(history.of("holder")) == 1, "the holder ran again without a permit")
    require(len(history.of("standby")) == 1, "the new holder was restarted")
    case.wait_for_heartbeat("holder", since=case.delete("standby", "--now"))
    return f"stopped {stopped - reconnected:.1f} s after the store was back; ran again with a permit"


@scenario(limit=240)
def both_hooks_do_not_deadlock(case):
    """The holder loses only its lock. It must not keep the only permit from the Pod that now has the lock."""
    case.start_pair(annotations=lock() | permit(length=1))
    for _ in range(3):
        case.kill_sidecar("holder")
        case.sleep(1)
    case.wait_for_event("standby", "LockAcquired")
    acquired = case.note("standby has the lock")
    run = case.wait_for_heartbeat(timeout=75)
    case.sleep(3)
    case.history().require_no_overlap(pods=1)
    return f"{run.pod} ran after {run.start - acquired:.1f} s, overlap 0"
