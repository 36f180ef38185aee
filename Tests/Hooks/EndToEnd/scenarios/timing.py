"""How long handovers and starts take. Random delays keep the samples out of step with the kubelet's 1 s cycle."""

import random
import statistics

from case import is_running, require, scenario
from workloads import application, exec_action, lock, pod, probe

ROUNDS = 7
# The kubelet starts the application at its first cycle after the sidecar's start, so single starts differ by a second.
# The median of only seven would vary by 0.17 s.
START_ROUNDS = 25
# The standbys that wait at once.
BATCH = 10
GUARANTEED = {"limits": {"cpu": "100m", "memory": "32Mi"}}


def describe(samples):
    return f"{statistics.median(samples):.2f} s ({min(samples):.2f} to {max(samples):.2f})"


def measure_handovers(case, *containers):
    generator = random.Random(case.seed)
    case.create("pod-0", *containers, node=case.cluster.nodes[0])
    case.wait_for_heartbeat("pod-0")
    gaps = []
    for number in range(1, ROUNDS + 1):
        old, new = f"pod-{number - 1}", f"pod-{number}"
        case.start_standby(new, *containers, node=case.cluster.nodes[number % 2])
        case.sleep(generator.uniform(1.5, 2.5))
        case.delete(old)
        case.wait_for_heartbeat(new)
        gaps.append(case.history().handover(old, new))
    case.history().require_no_overlap(pods=ROUNDS + 1)
    case.measure(statistics.median(gaps))
    return f"median {describe(gaps)}"


@scenario(alone=True)
def handover(case):
    return measure_handovers(case)


@scenario(alone=True)
def handover_at_the_startup_gate(case):
    """With a startup probe, a standby waits at the sidecar's startup probe instead of in its supervisor."""
    return measure_handovers(case, application(startupProbe=probe(exec_action("true"))))


@scenario(alone=True, store="leases", limit=1800)
def three_hundred_handovers(case):
    """A standby's watch and its requests reach either replica. If it misses a wakeup, the next comes a second later."""
    names = [f"pod-{number}" for number in range(301)]
    case.create(names[0])
    case.wait_for_heartbeat(names[0])
    for first in range(1, len(names), BATCH):
        waiting = set(names[first:first + BATCH])
        case.apply(*(pod(name, case.template()) for name in waiting))
        for name in waiting:
            case.wait_for_pod(name, "to wait", lambda each: is_running(each, "app"))
        case.sleep(1)
        for _ in waiting:
            holder = case.history().runs[-1].pod
            case.delete(holder)
            case.wait("the next holder", lambda: case.history().runs[-1].pod != holder, interval=0.1)
            case.sleep(0.3)
    case.history().require_no_overlap(pods=len(names))
    gaps = case.history().gaps()
    case.measure(max(gaps))
    return f"{len(gaps)} handovers took {describe(gaps)}; {sum(gap >= 1 for gap in gaps)} took a second or more"


def compare_starts(case, resources):
    """Measures from creation to the first heartbeat, with guarded and unguarded Pods in turn."""
    generator = random.Random(case.seed)

    def measure(name, annotations):
        case.sleep(generator.uniform(1, 2))
        created = case.note(f"measure {name}")
        case.create(name, application(key=name, resources=resources), annotations=annotations, node=case.holder_node)
        seconds = case.wait_for_heartbeat(name, key=name, since=created).start - created
        quality = case.pod(name)["status"]["qosClass"]
        require(not resources or quality == "Guaranteed", f"{name} is {quality} instead of Guaranteed")
        case.delete(name)
        return seconds

    measure("image-pull", lock("image-pull", policy=None))
    unguarded, guarded = [], []
    for number in range(START_ROUNDS):
        unguarded.append(measure(f"unguarded-{number}", {}))
        guarded.append(measure(f"guarded-{number}", lock(f"guarded-{number}", policy=None)))
    overhead = statistics.median(guarded) - statistics.median(unguarded)
    case.measure(overhead)
    return f"guarding adds {overhead:.2f} s: median {describe(guarded)}, unguarded {describe(unguarded)}"


@scenario(alone=True, limit=480)
def start(case):
    return compare_starts(case, resources={})


@scenario(alone=True, limit=600)
def start_guaranteed(case):
    return compare_starts(case, GUARANTEED)
