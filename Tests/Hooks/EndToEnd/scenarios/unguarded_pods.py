"""No Job or new workload starts beside a live Pod that should have its key, and no running workload is stopped for one."""

import json
import time

from case import require, scenario
from installation import LOCK
from workloads import (
    KEY,
    LABELS,
    SELECTOR,
    application,
    cron_job,
    deployment,
    lock,
    permit,
    pod,
    stateful_set,
)

from .queueing import named_job, wait_for_completion
from .releases import MISSING_IMAGE

# For how long nothing may start, in seconds.
WATCH = 12
LINGER = "--linger 5"


def named(name, workload):
    labels = LABELS | {"workload": name}
    workload["metadata"]["name"], workload["spec"]["selector"] = name, {"matchLabels": labels}
    workload["spec"]["template"]["metadata"]["labels"] = labels
    return workload


def annotate(case, workload, annotations):
    case.note(f"annotate {workload}")
    case.kubectl("patch", workload, "--patch", json.dumps({"spec": {"template": {"metadata": {"annotations": annotations}}}}))


def expect_wait(case, name, culprit):
    """Waits for the Event of an object whose name starts with `name`."""
    case.wait(f"an Event that {name} waits for {culprit}", lambda: any(
        event["reason"] == "WaitingForUnguardedPods" and event["involvedObject"]["name"].startswith(name)
        and culprit in event["message"] for event in case.list("events")))


def on_delete(case, kind, replicas=1):
    workload = named("old", stateful_set(case.template(application(LINGER), annotations={}, node=case.holder_node), replicas))
    workload["kind"], workload["spec"]["updateStrategy"] = kind, {"type": "OnDelete"}
    if kind == "DaemonSet":
        del workload["spec"]["replicas"], workload["spec"]["serviceName"]
    if kind == "ReplicaSet":
        del workload["spec"]["updateStrategy"], workload["spec"]["serviceName"]
    case.apply(workload)
    case.wait("all old Pods to run", lambda: len(case.history().pods) == replicas)


def job_waits(case, kind, terms):
    on_delete(case, kind)
    annotate(case, f"{kind}/old", terms)
    case.apply(*(named_job(case, name, 2, terms) for name in ("first", "second")))
    expect_wait(case, "first", f"{kind} old")
    case.sleep(WATCH)
    case.require_undisturbed(case.history().pods[0])
    case.kubectl("delete", kind, "old")
    wait_for_completion(case, timeout=90)
    case.history().require_no_overlap(pods=3)
    order = [name.split("-")[0] for name in case.history().pods]
    require(order == ["old", "first", "second"], f"the Pods ran in the order {order}")
    return "two Jobs waited, and then ran in order; overlap 0"


@scenario(limit=240)
def job_beside_on_delete_stateful_set(case):
    return job_waits(case, "StatefulSet", lock(policy=None))


@scenario(limit=240)
def replacement_goes_before_the_jobs(case):
    terms = lock(policy=None)
    on_delete(case, "StatefulSet")
    annotate(case, "statefulset/old", terms)
    case.apply(named_job(case, "job", 2, terms))
    expect_wait(case, "job", "StatefulSet old")
    case.kubectl("delete", "pod", "old-0")
    case.wait("the guarded Pod to hold the lock", lambda: any(
        one["metadata"]["name"] == "old-0" and any(
            condition["type"] == "Ready" and condition["status"] == "True" for condition in one["status"].get("conditions", []))
        for one in case.list("pods")))
    case.sleep(WATCH)
    require(case.get("job", "job")["spec"]["suspend"], "the Job has left the queue")
    require(not any(name.startswith("job") for name in case.history().pods), "the Job ran first")
    return "the Job still waits"


@scenario(limit=240)
def job_beside_on_delete_daemon_set(case):
    return job_waits(case, "DaemonSet", permit(1, policy=None))


@scenario(limit=240)
def job_beside_replica_set(case):
    return job_waits(case, "ReplicaSet", lock(policy=None))


@scenario(limit=240)
def new_workloads_and_bare_pods_wait(case):
    on_delete(case, "StatefulSet")
    annotate(case, "statefulset/old", lock(policy=None))
    case.create("bare", annotations=lock(policy=None))
    case.apply(named("new", deployment(case.template(annotations=lock(policy=None)), 1)))
    for name in ("bare", "new"):
        expect_wait(case, name, "StatefulSet old")
    case.sleep(WATCH)
    case.require_undisturbed("old-0")
    problems = json.dumps(case.get("lock", KEY)["status"]["problems"])
    require("StatefulSet old" in problems, f"the Lock does not name the StatefulSet: {problems}")
    case.kubectl("delete", "statefulset", "old")
    case.wait("another Pod to run", lambda: len(case.history().pods) == 2)
    case.history().require_no_overlap(pods=2)
    return "both waited; overlap 0"


@scenario(limit=240)
def each_pod_takes_a_permit(case):
    on_delete(case, "StatefulSet", replicas=2)
    annotate(case, "statefulset/old", permit(3, policy=None))
    case.apply(*(named_job(case, f"job-{number}", 3, permit(3, policy=None)) for number in range(3)))
    wait_for_completion(case, timeout=150)
    case.kubectl("delete", "jobs", "--all")
    case.apply(named("new", deployment(case.template(annotations=permit(3, policy=None)), 3)))
    case.wait("one Pod of the Deployment to run", lambda: len(case.history().pods) == 6)
    case.sleep(WATCH)
    case.history().require_no_overlap(pods=6, limit=3)
    return "three Jobs and a Deployment had the third permit; never more than 3"


@scenario(limit=300)
def job_beside_adoption(case):
    """The Job must not keep the key from the adoption for which it waits."""
    case.apply(named("old", deployment(case.template(application(LINGER), annotations={}), 1)))
    old = case.wait_for_heartbeat().pod
    terms = lock(policy=None)
    case.apply(named("old", deployment(case.template(application(LINGER, image=MISSING_IMAGE), annotations=terms), 1)))
    case.apply(named_job(case, "job", 2, terms))
    expect_wait(case, "job", "Deployment old")
    case.sleep(WATCH)
    case.require_undisturbed(old)
    case.apply(named("old", deployment(case.template(application(LINGER), annotations=terms), 1)))
    case.wait("the adopted Pod to run", lambda: any(name != old and name.startswith("old") for name in case.history().pods), 120)
    case.history().require_no_overlap(pods=2)
    return "the Job waited, and the adoption finished; overlap 0"


@scenario(limit=300)
def job_beside_adopted_cron_job(case):
    workload = cron_job(case.template(application("--lifetime 40"), annotations={}, restartPolicy="Never"))
    case.apply(workload)
    case.wait_for_heartbeat(timeout=90)
    workload["spec"]["suspend"] = True
    workload["spec"]["jobTemplate"]["spec"]["template"]["metadata"]["annotations"] = lock(policy=None)
    case.apply(workload, named_job(case, "job", 2, lock(policy=None)))
    expect_wait(case, "job", "CronJob workload")
    wait_for_completion(case, timeout=120)
    case.history().require_no_overlap(pods=2)
    return "overlap 0"


@scenario(alone=True, limit=420)
def holder_outlasts_a_key_that_is_shared_by_mistake(case):
    """No replica of the webhook has seen the holder's old Pod when its successor comes."""
    terms = lock(policy=None)
    case.apply(named("holder", stateful_set(case.template(application(key="holder"), annotations=terms), 1)),
               named("other", deployment(case.template(application(key="other"), annotations={}), 1)))
    for name in ("holder", "other"):
        case.wait_for_heartbeat(key=name)
    annotate(case, "deployment/other", terms)
    case.wait_for_event("other", "RolloutBlocked")
    for node in case.cluster.nodes:
        case.note(f"drain {node}")
        try:
            case.cluster.kubectl("drain", node, f"--pod-selector={SELECTOR}", "--delete-emptydir-data", "--timeout=60s")
        finally:
            case.cluster.kubectl("uncordon", node)
        for name in ("holder", "other"):
            case.wait_for_heartbeat(key=name)
    # Otherwise the Deployment would get the key as soon as the StatefulSet wants no Pod.
    case.kubectl("rollout", "pause", "deployment/other")
    case.kubectl("scale", "statefulset/holder", "--replicas=0")
    case.wait("the holder to be gone", lambda: not case.get("pod", "holder-0"))
    case.cluster.hooks.restart(LOCK)
    case.kubectl("scale", "statefulset/holder", "--replicas=1")
    for name in ("holder", "other"):
        case.wait_for_heartbeat(key=name)
    return "both ran after two drains, and after a change of all replicas"


@scenario(alone=True, store="leases", limit=480)
def pods_from_before_the_installation(case):
    hooks = case.cluster.hooks
    terms, counted = lock(policy=None), permit(1, "counted", policy=None)
    misplaced = named("misplaced", deployment(case.template(application(key="misplaced"), annotations={}), 1))
    misplaced["metadata"]["annotations"] = lock("misplaced")
    typo = lock("typo") | dict.fromkeys(list(terms)[:1], "True")
    hooks.make("uninstall", "FORCE=1")
    try:
        case.apply(named("restored", deployment(case.template(application(LINGER), annotations=terms), 1)), misplaced,
                   named("typo", deployment(case.template(application(key="typo"), annotations=typo), 1)),
                   pod("bare", case.template(application(key="counted"), annotations=counted)))
        old = case.wait_for_heartbeat().pod
    finally:
        hooks.install()
    case.apply(named_job(case, "job", 2, terms), named_job(case, "counted", 2, counted, key="counted"))
    expect_wait(case, "job", "Deployment restored")
    expect_wait(case, "counted", "Pod bare")
    case.wait_for_event("misplaced", "NotGuarded")
    # Its ReplicaSet may still create Pods.
    case.kubectl("delete", "pods", "--selector=workload=typo")
    case.wait_for_event(case.wait_for_heartbeat(key="typo").pod, "NotGuarded")
    case.sleep(WATCH)
    case.require_undisturbed(old)
    case.require_undisturbed("bare", key="counted")
    restarted = time.time()
    case.kubectl("rollout", "restart", "deployment/restored")
    case.delete("bare")
    case.wait("a guarded Pod of the Deployment", lambda: any(
        run.fencing_token and run.pod.startswith("restored") for run in case.history().since(restarted)), timeout=120)
    case.wait("the second Job", lambda: len(case.history("counted").pods) == 2)
    for key in (KEY, "counted"):
        case.history(key).require_no_overlap(pods=2)
    return "Jobs waited for a Deployment and a bare Pod; overlap 0"
