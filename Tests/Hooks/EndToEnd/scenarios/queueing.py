"""Jobs wait suspended, and so take nothing from the cluster."""

import json
import time

from case import has_condition, require, scenario
from installation import SEMAPHORE
from workloads import SEMAPHORE_DOMAIN, application, job, pod

GPU = "example.com/gpu"


def readme_annotations(length):
    return {f"{SEMAPHORE_DOMAIN}/{name}": value
            for name, value in {"at-least-semaphore-pod": "true", "key": "key", "length": str(length)}.items()}


def named_job(case, name, seconds, annotations, fields=None, **container):
    template = case.template(application(f"--lifetime {seconds}", **container), annotations=annotations, restartPolicy="Never")
    found = job(template, backoffLimit=0, **(fields or {}))
    found["metadata"]["name"] = name
    return found


def wait_for_completion(case, timeout):
    def is_complete():
        jobs = case.list("jobs")
        require(not any(has_condition(each, "Failed") for each in jobs), "a Job failed")
        return all(has_condition(each, "Complete") for each in jobs)
    case.wait("all Jobs to complete", is_complete, timeout, interval=5)


def resumed_jobs(case, *other_namespaces):
    """Returns their names in the order in which they were resumed.

    The Job controller's workers write their Events in any order, but each Event has the version of its resumed Job.
    """
    events = [event for namespace in (case.namespace, *other_namespaces) for event in case.cluster.list("events", namespace)]
    jobs = [event["involvedObject"] for event in events if event["reason"] == "Resumed"]
    return [each["name"] for each in sorted(jobs, key=lambda each: int(each["resourceVersion"]))]


@scenario(limit=900, alone=True)
def thirty_jobs(case):
    # The names are not in the order of submission.
    names = [f"job-{number * 7 % 30}" for number in range(30)]
    started = case.note("submit")
    case.apply(*(named_job(case, name, 8, readme_annotations(3)) for name in names))
    wait_for_completion(case, timeout=850)
    history = case.history()
    history.require_no_overlap(pods=30, limit=3)
    seconds = max(run.end for run in history.runs) - started
    resumed = resumed_jobs(case)
    require(resumed == names, f"after {seconds:.0f} s, the Jobs were resumed in this order: {resumed}")
    return f"{seconds:.0f} s for 80 s of work, in order, never more than 3"


@scenario(limit=240, alone=True)
def order_survives_the_loss_of_all_replicas(case):
    names = [f"job-{number}" for number in range(8, 0, -1)]
    case.apply(*(named_job(case, name, 4, readme_annotations(2)) for name in names))
    case.wait("three Jobs to have run", lambda: len(case.history().pods) >= 3)
    case.note("delete all webhook Pods")
    case.cluster.kubectl("delete", "pods", "--namespace=at-least-semaphore-pod-hook", "--force", "--grace-period=0",
                         "--selector=app.kubernetes.io/component=webhook")
    wait_for_completion(case, timeout=180)
    history, resumed = case.history(), resumed_jobs(case)
    history.require_no_overlap(pods=8, limit=2)
    require(resumed == names, f"the Jobs were resumed in this order: {resumed}")
    return f"all 8 Complete in order, longest gap {max(history.gaps(), default=0):.0f} s"


@scenario(limit=480, alone=True, store="leases")
def namespaces_share_a_limit_and_take_turns(case):
    lab, hooks = f"{case.namespace}-l", case.cluster.hooks
    case.cluster.kubectl("create", "namespace", lab)
    case.cleanup.callback(case.cluster.kubectl, "delete", "namespace", lab, "--wait=false")
    replicas = [each["metadata"]["uid"] for each in hooks.webhooks(SEMAPHORE)]
    limit = {"namespace": case.namespace, "key": "key", "length": 1, "sharedWith[0]": lab}
    hooks.make("install", f"VALUES={hooks.values()}",
               "SET=" + " ".join(f"semaphore.limits[0].{name}={value}" for name, value in limit.items()))
    require(replicas == [each["metadata"]["uid"] for each in hooks.webhooks(SEMAPHORE)], "the webhook was restarted")
    case.sleep(6)  # Each replica reads the limits every five seconds.
    annotations = {name: value for name, value in readme_annotations(1).items() if not name.endswith("/length")}
    case.create("holder", annotations=annotations)
    case.wait_for_heartbeat("holder")
    jobs = [named_job(case, f"{team}-{number}", 2, annotations) for team in ("own", "lab") for number in range(3)]
    for each in jobs:
        each["metadata"]["namespace"] = lab if "lab" in each["metadata"]["name"] else case.namespace
    case.cluster.apply(*jobs)
    case.wait("the other namespace to be told", lambda: "held in other namespaces" in str(case.cluster.list("events", lab)))
    case.delete("holder")
    case.wait("the last Job", lambda: all(has_condition(each, "Complete") for each in case.cluster.list("jobs", lab)), 120)
    case.history().require_no_overlap(pods=7)
    resumed = resumed_jobs(case, lab)
    require(resumed == [f"{team}-{number}" for number in range(3) for team in ("own", "lab")], f"the order was {resumed}")
    return "6 Jobs of 2 namespaces in turn, on one permit that was set without a restart"


def add_gpus(case, node, count):
    def set_count(value):
        case.cluster.kubectl("patch", "node", node, "--subresource=status", "--type=merge", "--patch",
                             json.dumps({"status": {"capacity": {GPU: value}, "allocatable": {GPU: value}}}))
    case.cleanup.callback(set_count, None)
    set_count(str(count))


@scenario(limit=300, alone=True)
def waiting_jobs_survive_a_drain_and_leave_their_gpus_free(case):
    add_gpus(case, case.holder_node, 1)
    case.create("holder", annotations=readme_annotations(1), node=case.standby_node)
    case.wait_for_heartbeat("holder")
    gpu = {"resources": {"limits": {GPU: 1}}}
    case.apply(*(named_job(case, f"job-{number}", 2, readme_annotations(1), {"activeDeadlineSeconds": 30}, **gpu)
                 for number in range(3)))
    submitted = time.time()
    require("Pod holder" in case.wait_for_event("job-2", "WaitingForPermit"), "the Event does not name the holder")
    case.apply(pod("unguarded", case.template(application(key="other", **gpu), annotations={})))
    case.wait_for_heartbeat("unguarded", key="other")
    case.cleanup.callback(case.cluster.kubectl, "uncordon", case.holder_node)
    case.cluster.kubectl("drain", case.holder_node, "--pod-selector=app=scenario", "--force", "--delete-emptydir-data")
    case.cluster.kubectl("uncordon", case.holder_node)
    case.sleep(max(submitted + 45 - time.time(), 0))
    require([each["metadata"]["name"] for each in case.list("pods")] == ["holder"], "a waiting Job has a Pod")
    case.delete("holder")
    wait_for_completion(case, timeout=120)
    case.history().require_no_overlap(pods=4)
    return "no Pods while they waited for longer than their deadlines; all 3 Complete"


@scenario(limit=180)
def unschedulable_job_lets_the_next_go_first(case):
    started = case.note("submit")
    case.apply(named_job(case, "huge", 1, readme_annotations(1), resources={"requests": {"cpu": 6400}}),
               named_job(case, "ordinary", 1, readme_annotations(1)))
    return f"the next Job started after {case.wait_for_heartbeat(since=started).start - started:.0f} s"
