"""A holder without a witness survives an outage of its store that is shorter than its tolerated pause, and no other."""

import contextlib
import signal
import time

from case import require, scenario
from workloads import EXPIRATION, KEY, application, lock, permit

LONG_EXPIRATION = 60
RENEWAL_INTERVAL = 10
# The expiration, less the renewal interval and the margin.
LIMIT = LONG_EXPIRATION - RENEWAL_INTERVAL - 3
PHASES = 5
# Longer than EXPIRATION, and too short for etcd's liveness probe to fail three times.
ETCD_PAUSE = 20


def guard(case, key=KEY, expiration=LONG_EXPIRATION):
    return lock(key, expiration=expiration, outage_tolerance=0 if case.cluster.hooks.store == "leases" else None)


def start_holders(case):
    """Starts holders whose renewals are spread over the interval, a permit holder, and a pair with a short lock."""
    keys = [f"phase-{number}" for number in range(PHASES)]
    for number, key in enumerate(keys):
        case.create(key, application(key=key), annotations=guard(case, key), node=case.cluster.nodes[number % 2])
        case.sleep(RENEWAL_INTERVAL / PHASES)
    case.create("permit", application(key="permit"), annotations=permit(length=1))
    case.start_pair(application("--ignore-term"), annotations=guard(case, expiration=EXPIRATION))
    case.start_standby("waiter", application(key=keys[0]), annotations=guard(case, keys[0]))
    for key in [*keys, "permit"]:
        case.wait_for_heartbeat(key, key=key)
    return [*keys, "permit"]


def expect_outcome(case, survivors, start):
    """Checks the holders after an outage that has just ended."""
    seconds = time.time() - start
    if seconds >= LIMIT:
        case.note(f"the outage took {seconds:.1f} s, more than the {LIMIT} s that holders must survive; use an idle machine")
    stopped = case.history().of("holder")[0].end - start
    require(0 < stopped < EXPIRATION, f"the holder with an expiration of {EXPIRATION} s ran until {stopped:.1f} s")
    recovered = case.wait_for_heartbeat().start - start
    # By then, every grant from before the outage has ended.
    case.sleep(max(0, start + LONG_EXPIRATION + 2 - time.time()))
    for name in survivors:
        case.require_undisturbed(name, key=name)
    case.history().require_no_overlap(pods=1)
    # The kubelet sees the deletion only when its watch has resumed.
    case.wait_for_heartbeat("waiter", key=survivors[0], since=case.delete(survivors[0]), timeout=180)
    case.cluster.hooks.wait_for_routing()
    case.cluster.hooks.wait_until_ready()
    for name in survivors[1:]:
        case.require_undisturbed(name, key=name)
    case.history(survivors[0]).require_no_overlap(pods=2)
    return (f"{seconds:.1f} s stopped 0 of {PHASES} holders with {LONG_EXPIRATION} s locks; one with {EXPIRATION} s"
            f" stopped after {stopped:.1f} s, overlap 0, and its key ran again after {recovered:.1f} s")


@scenario(alone=True, store="leases", limit=600)
def api_server_killed(case):
    """The outage lasts until the new server is ready, so a first restart measures how long that takes."""
    with case.api_server_killed() as killed:
        pass
    startup = time.time() - killed
    survivors = start_holders(case)
    with case.api_server_killed() as killed:
        # The time that it takes varies.
        case.sleep(max(0, LIMIT - 2 - startup))
    return expect_outcome(case, survivors, killed)


@scenario(alone=True, store="leases", limit=600)
def api_server_paused(case):
    survivors = start_holders(case)
    with case.api_server_paused() as paused:
        case.sleep(LIMIT - 1.5)
    return expect_outcome(case, survivors, paused)


@scenario(alone=True, store="etcd", limit=600)
def etcd_majority_paused(case):
    """The leader is among the paused members. Otherwise it would grant renewals until it steps down."""
    survivors = start_holders(case)
    majority = [case.cluster.processes(pod, "etcd")[0] for pod in case.cluster.hooks.members()[:2]]
    with contextlib.ExitStack() as stack:
        for member in majority:
            stack.callback(member.signal, signal.SIGCONT)
            member.signal(signal.SIGSTOP)
        paused = case.note("two members are paused")
        case.sleep(ETCD_PAUSE)
    case.note("the members run again")
    return expect_outcome(case, survivors, paused)


@scenario(alone=True, store="etcd", limit=300)
def etcd_leader_killed(case):
    """An election stops no holder, and the standby still gets its turn."""
    case.create("permit", application(key="permit"), annotations=permit(length=1))
    case.start_pair()
    case.wait_for_heartbeat("permit", key="permit")
    leader = case.cluster.hooks.members()[0]
    case.note(f"kill {leader['metadata']['name']}")
    case.cluster.processes(leader, "etcd")[0].signal()
    case.sleep(2 * EXPIRATION)
    case.require_undisturbed("holder")
    case.require_undisturbed("permit", key="permit")
    case.delete("holder")
    figures = case.expect_handover()
    case.cluster.hooks.members()
    return f"0 restarts; then {figures}"


@scenario(alone=True, store="etcd", limit=600)
def etcd_members_move(case):
    """Each member crashes and comes back at another address. The sidecars follow."""
    case.start_pair()
    for member in case.cluster.hooks.members():
        name, namespace = member["metadata"]["name"], member["metadata"]["namespace"]
        case.note(f"kill and delete {name}")
        case.cluster.processes(member, "etcd")[0].signal()
        case.cluster.kubectl("delete", "pod", name, f"--namespace={namespace}")
        addresses = [pod["status"]["podIP"] for pod in case.cluster.hooks.members()]
        require(member["status"]["podIP"] not in addresses, f"{name} kept its address")
        case.sleep(EXPIRATION)
    case.require_undisturbed("holder")
    case.delete("holder")
    return f"0 restarts; then {case.expect_handover()}"
