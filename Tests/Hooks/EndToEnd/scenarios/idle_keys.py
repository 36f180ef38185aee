"""A key is never left with nothing running: without a kubelet, after a webhook outage, or behind a broken Job."""

import contextlib
import datetime
import time

from case import require, scenario
from installation import HOOKS
from workloads import (
    PORT,
    application,
    beat_script,
    container,
    cron_job,
    deployment,
    job,
    lock,
    permit,
    probe,
    shell,
    stateful_set,
)

from .availability import expect_webhook_alerts, wait_for_webhook_alerts_to_resolve
from .evictions import EXPIRATION, LIMIT, fault, move_leader_to_holder_node, start
from .witness import kill_replicas, killed_afterwards, wait_for_witnesses

GUARDS = {"lock": lambda key, policy: lock(key, policy, EXPIRATION), "permit": lambda key, policy: permit(1, key, policy)}
POLICIES = ("deny", "wait")


def figures(seconds):
    return ", ".join(f"{name} {value:.0f} s" for name, value in seconds.items())


def second_start(case, key, timeout):
    """Returns when the second run of a key began. It compares runs, because a StatefulSet reuses the Pod's name."""
    case.wait(f"a second run of {key}", lambda: len(case.history(key).runs) > 1, timeout, interval=0.5)
    first, second = case.history(key).runs[:2]
    require(first.end < second.start, f"{key} has the overlapping runs {first} and {second}")
    return second.start


@scenario(alone=True, limit=900)
def dead_kubelet(case):
    return stop_kubelet(case, kills_witnesses=False)


@scenario(alone=True, store="leases", limit=900)
def dead_kubelet_and_killed_witnesses(case):
    return stop_kubelet(case, kills_witnesses=True)


def stop_kubelet(case, kills_witnesses):
    """Some applications exit and have a standby. The others stay healthy until Kubernetes deletes their Pods."""
    move_leader_to_holder_node(case)
    healthy = {f"{guard}-{policy}": (deployment, annotate(f"{guard}-{policy}", policy))
               for guard, annotate in GUARDS.items() for policy in POLICIES}
    start(case, healthy | {"unguarded": (deployment, {})})
    for guard, annotate in GUARDS.items():
        for name, node in ((guard, case.holder_node), (f"{guard}-standby", case.standby_node)):
            case.start_standby(name, application(key=guard), annotations=annotate(guard, "wait"), node=node)
            case.wait_for_heartbeat(guard, key=guard)
    # The first waiter for this lock needs its kubelet to start, and the holder is on the healthy node.
    probed = application(key="probed", startupProbe=probe({"tcpSocket": {"port": PORT}}))
    for name, content, node in (("first", application(key="probed"), case.standby_node), ("second", probed, case.holder_node),
                                ("third", application(key="probed"), case.standby_node)):
        case.start_standby(name, content, annotations=lock("probed", "wait", EXPIRATION), node=node)
        case.sleep(3)
    exiting = [process for guard in GUARDS for process in case.cluster.processes(case.pod(guard), "app")]
    witnesses = wait_for_witnesses(case, ["lock", "lock-deny", "lock-wait"])[:1] if kills_witnesses else []
    with fault(case, "stop the kubelet", case.cluster.stop_kubelet, case.cluster.start_kubelet) as stopped:
        for process in exiting:
            process.signal()
        case.delete("first")
        if witnesses:
            kill_replicas(case, witnesses)
        standbys = {key: second_start(case, key, 180) - stopped for key in (*GUARDS, "probed")}
        unguarded = case.wait("the unguarded replacement", lambda: case.history("unguarded").runs[1:], 420)[0].start
        for name in healthy:
            require(case.history(name).runs[0].end > unguarded - 10, f"{name} was stopped before Kubernetes deleted it")
        replacements = {name: second_start(case, name, 200) - unguarded for name in healthy}
    case.sleep(10)
    for key in (*standbys, *healthy):
        case.history(key).require_no_overlap(pods=2)
    text = f"standbys ran after: {figures(standbys)}; after the unguarded Pod: {figures(replacements)}"
    # A standby needs no deletion, and a deleted holder stops without its kubelet. Either takes about a minute.
    require(max(standbys.values()) <= LIMIT and max(replacements.values()) <= 100, f"a key stayed idle: {text}")
    return f"{text}; overlap 0"


@scenario(alone=True, limit=600)
def webhook_outage(case):
    return remove_webhooks(case, by_force=False)


@scenario(alone=True, store="leases", limit=600)
def webhook_outage_after_a_kill(case):
    return remove_webhooks(case, by_force=True)


def remove_webhooks(case, by_force):
    """The Pods of each kind of workload are deleted at the start of three minutes without webhooks."""
    def scale(replicas):
        for hook in HOOKS:
            case.cluster.kubectl("scale", f"deployment/{hook}", f"--namespace={hook}", f"--replicas={replicas}")

    def retried_job(template, _):
        template["spec"]["restartPolicy"] = "Never"
        return job(template, manualSelector=True)

    builders = {"deployment": deployment, "stateful": stateful_set, "job": retried_job}
    workloads = {(name := f"{guard}-{kind}-{policy}"): (build, annotate(name, policy))
                 for guard, annotate in GUARDS.items() for kind, build in builders.items() for policy in POLICIES}
    start(case, workloads)
    wait_for_webhook_alerts_to_resolve(case)
    if by_force:
        wait_for_witnesses(case, [name for name in workloads if name.startswith("lock-")])
    replicas = [pod for hook in HOOKS for pod in case.cluster.hooks.webhooks(hook)]
    try:
        with killed_afterwards(case, replicas) if by_force else contextlib.nullcontext():
            scale(0)
        case.wait("the webhooks to end", lambda: not any(map(case.cluster.hooks.webhooks, HOOKS)))
        case.kubectl("delete", "pods", "--all", "--wait=false")
        case.sleep(180)
        expect_webhook_alerts(case)
    finally:
        with case.cluster.hooks.on_first_node():
            scale(2)
            case.wait("the webhooks' nodes", lambda: all(
                sum("nodeName" in pod["spec"] for pod in case.cluster.hooks.webhooks(hook)) == 2 for hook in HOOKS), interval=0.2)
    starts = {name: second_start(case, name, 120) for name in workloads}
    case.cluster.hooks.wait_until_ready()
    # A hook is back when its first replica is ready. Kubernetes rounds that time down.
    returns = {guard: min(instant(condition["lastTransitionTime"]) for pod in case.cluster.hooks.webhooks(hook)
                          for condition in pod["status"]["conditions"] if condition["type"] == "Ready")
               for guard, hook in zip(GUARDS, HOOKS, strict=True)}
    seconds = {name: started - returns[name.partition("-")[0]] for name, started in starts.items()}
    # After three minutes of refusals, a controller that is not woken waits for over two more.
    require(max(seconds.values()) <= 60, f"a controller was not woken: {figures(seconds)}")
    case.measure(max(seconds.values()))
    return f"ran again after: {figures(seconds)}; overlap 0"


def instant(text):
    return datetime.datetime.fromisoformat(text).timestamp()


def correct_cron_job(case, annotations):
    """Three runs have a missing image. Together they may delay a later run by one start timeout."""
    def apply(**fields):
        run = container(command=shell(f"timeout 3 {beat_script('app')}; exit 0"), **fields)
        case.apply(cron_job(case.template(run, annotations=annotations, restartPolicy="Never")))

    apply(image="images.test/missing:1")
    case.wait("three broken Jobs", lambda: len(case.list("jobs")) == 3, timeout=200)
    apply()
    scheduled = (time.time() // 60 + 1) * 60
    seconds = [case.wait_for_heartbeat(since=due, timeout=180).start - due for due in (scheduled, scheduled + 60)]
    case.history().require_no_overlap(pods=2)
    require(max(seconds) <= 60, f"a run missed its minute: they were {seconds} s late")
    return f"the next two runs started {seconds[0]:.0f} s and {seconds[1]:.0f} s after their schedules"


@scenario(limit=480)
def cron_job_with_a_lock(case):
    return correct_cron_job(case, lock(policy=None, expiration=EXPIRATION, start_timeout=25))


@scenario(limit=480)
def cron_job_with_a_permit(case):
    return correct_cron_job(case, permit(1, policy=None, start_timeout=25))
