"""Jobs wait suspended and run in order. One that cannot start gives way after its start timeout."""

import datetime
import itertools
import json
import re
import time

from case import has_condition, require, scenario
from installation import HOOKS, SEMAPHORE
from workloads import (
    FOLDER,
    KEY,
    LABELS,
    LOCK_DOMAIN,
    SEMAPHORE_DOMAIN,
    application,
    beat_script,
    container,
    cron_job,
    deployment,
    job,
    lock,
    permit,
    pod,
    shell,
    stateful_set,
)

from .evictions import fault

GPU = "example.com/gpu"
MISSING_IMAGE = "images.test/missing:1"
REQUEUED_AT = "hippocampus.kaidotio.github.io/requeued-at"
# Start timeouts in seconds. The short one still lets a Pod start on a busy machine.
DEFAULT_TIMEOUT, TIMEOUT = 300, 20
# The seconds from the end of a start timeout until the next Job is resumed, at most.
SLACK = 10


def readme_annotations(length):
    return {f"{SEMAPHORE_DOMAIN}/{name}": value
            for name, value in {"at-least-semaphore-pod": "true", "key": "key", "length": str(length)}.items()}


def job_with(case, name, app, annotations, fields=None, **spec):
    """Returns a Job with one container. `fields` are the Job's, and `spec` is the Pod's."""
    template = case.template(app, annotations=annotations, restartPolicy="Never", **spec)
    found = job(template, **{"backoffLimit": 0, **(fields or {})})
    found["metadata"]["name"] = name
    return found


def named_job(case, name, seconds, annotations, fields=None, **options):
    return job_with(case, name, application(f"--lifetime {seconds}", **options), annotations, fields)


def lasting_job(case, name, annotations, fields=None, **options):
    """Returns a Job whose Pods run until `finish` is called."""
    script = f"{beat_script('app')} & until [ -e {FOLDER}/finished ]; do sleep 0.5; done; kill $!; wait"
    return job_with(case, name, container(command=shell(script), **options), annotations, fields)


def finish(case):
    case.note("let the lasting Job finish")
    (case.folder / "finished").touch()


def job_of(pod_name):
    """Returns the name of a Pod's Job, which must have no hyphen."""
    return pod_name.partition("-")[0]


def jobs_that_ran(case):
    """Returns the Job of each Pod that has run, in the order of their starts."""
    return [job_of(name) for name in case.history().pods]


def jobs_with_pods(case):
    return {job_of(each["metadata"]["name"]) for each in case.list("pods")
            if each["status"]["phase"] not in ("Succeeded", "Failed")}


def is_only_active_job(case, name):
    """Returns whether all other Jobs are complete, or suspended and without Pods."""
    resumed = {each["metadata"]["name"] for each in case.list("jobs")
               if not each["spec"]["suspend"] and not has_condition(each, "Complete")}
    return resumed | jobs_with_pods(case) == {name}


def instant(text):
    return datetime.datetime.fromisoformat(text).timestamp()


def annotation(case, name, key):
    return case.get("job", name)["metadata"].get("annotations", {}).get(key)


def resumed_at(case, name):
    """Waits until a Job is resumed, and returns the time of that, rounded down to a second."""
    def start_time():
        found = case.get("job", name)
        return not found["spec"]["suspend"] and found["status"].get("startTime")
    return instant(case.wait(f"{name} to be resumed", start_time))


def suspend_changes(case):
    """Returns how often each Job was resumed or suspended after its creation. Nothing else changes their specs."""
    return {each["metadata"]["name"]: each["metadata"]["generation"] - 1 for each in case.list("jobs")}


def require_none_suspended_again(case):
    again = [name for name, changes in suspend_changes(case).items() if changes > 1]
    require(not again, f"{again} were suspended again")


def wait_for_job(case, name, timeout=60):
    """Returns the first run of a Job."""
    return case.wait(f"{name} to run", lambda: next(
        (run for run in case.history().runs if job_of(run.pod) == name), None), timeout, interval=0.5)


class BusyKey:
    """Keeps two ordinary Jobs waiting for the lock. Their names are `ordinary0`, `ordinary1` and so on."""

    def __init__(self, case):
        self._case, self._submitted = case, 0

    def wait(self, what, condition, timeout=60):
        """Like `Case.wait`, but replaces each ordinary Job that has run meanwhile."""
        def refill_and_check():
            while self._submitted < 2 + sum(name.startswith("ordinary") for name in jobs_that_ran(self._case)):
                self._case.apply(named_job(self._case, f"ordinary{self._submitted}", 3, lock()))
                self._submitted += 1
            return condition()
        return self._case.wait(what, refill_and_check, timeout)


def needing_secret(options="--lifetime 1"):
    """Returns a container that cannot start until `create_secret` is called."""
    return application(options, envFrom=[{"secretRef": {"name": "late"}}])


def create_secret(case):
    case.note("create the Secret")
    case.kubectl("create", "secret", "generic", "late")


def evict(case, name):
    case.note(f"evict {name}")
    case.cluster.kubectl("create", f"--raw=/api/v1/namespaces/{case.namespace}/pods/{name}/eviction", "--filename=-",
                         stdin=json.dumps({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}}))


def wait_for_warnings(case, reason, texts):
    """Waits until each Job in `texts` has a Warning Event that contains its text, in lower case."""
    def are_recorded():
        events = [each for each in case.list("events") if (each["type"], each["reason"]) == ("Warning", reason)]
        return all(any(each["involvedObject"]["name"] == name and text in each["message"].lower() for each in events)
                   for name, text in texts.items())
    case.wait(f"the warnings {reason} with {texts}", are_recorded)


def wait_for_completion(case, timeout):
    def is_complete():
        jobs = case.list("jobs")
        require(not any(has_condition(each, "Failed") for each in jobs), "a Job failed")
        return all(has_condition(each, "Complete") for each in jobs)
    case.wait("all Jobs to complete", is_complete, timeout, interval=5)


def resumed_jobs(case, *other_namespaces):
    """Returns their names in the order in which they were resumed.

    The Job controller's workers write their Events in any order, but each Event has the version of its resumed Job.
    It sends no `Resumed` for a Job whose suspension it has not stored yet, so this reads the creation of each Job's only Pod.
    """
    events = [event for namespace in (case.namespace, *other_namespaces) for event in case.cluster.list("events", namespace)]
    jobs = [event["involvedObject"] for event in events if event["reason"] == "SuccessfulCreate"]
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
def order_and_timeouts_survive_the_loss_of_all_replicas(case):
    idle_since = f"{SEMAPHORE_DOMAIN}/idle-since"
    case.apply(job_with(case, "broken", application(), permit(1, "other"), serviceAccountName="missing"))
    before = case.wait("the broken Job's timeout to begin", lambda: annotation(case, "broken", idle_since))
    names = [f"job-{number}" for number in range(8, 0, -1)]
    case.apply(*(named_job(case, name, 4, readme_annotations(2)) for name in names))
    case.wait("three Jobs to have run", lambda: len(case.history().pods) >= 3)
    case.note("delete all webhook Pods")
    case.cluster.kubectl("delete", "pods", "--namespace=at-least-semaphore-pod-hook", "--force", "--grace-period=0",
                         "--selector=app.kubernetes.io/component=webhook")
    case.wait("all Jobs to have run", lambda: len(case.history().pods) == len(names), timeout=150)
    require(annotation(case, "broken", idle_since) == before, "the new leader restarted the broken Job's timeout")
    case.kubectl("delete", "job", "broken")
    wait_for_completion(case, timeout=60)
    history, resumed = case.history(), resumed_jobs(case)
    history.require_no_overlap(pods=8, limit=2)
    require(resumed == names, f"the Jobs were resumed in this order: {resumed}")
    return f"all 8 Complete in order, longest gap {max(history.gaps(), default=0):.0f} s"


@scenario(alone=True)
def killed_webhooks_keep_no_job_from_its_key(case):
    """An invalid Pod leaves what an interrupted admission would: a claim without a Pod."""
    hooks = case.cluster.hooks
    # The kubelet restarts a container at once only after its first crash.
    hooks.restart(*HOOKS)
    replicas = [case.cluster.processes(each, "webhook")[0] for hook in HOOKS for each in hooks.webhooks(hook)]
    for annotations in lock("a"), permit(1, "b"):
        case.expect_refusal(annotations=annotations, restartPolicy="Always", dnsPolicy="Unknown", words=["dnsPolicy"])
    case.apply(named_job(case, "lock", 2, lock("a"), key="a"), named_job(case, "permit", 2, permit(1, "b"), key="b"))
    for process in replicas:
        process.signal()
    killed = case.note("kill all replicas")
    require(all(each["spec"]["suspend"] for each in case.list("jobs")), "no claim was in the way")
    case.wait("both Jobs to be resumed", lambda: not any(each["spec"]["suspend"] for each in case.list("jobs")), timeout=10)
    waited = time.time() - killed
    wait_for_completion(case, timeout=60)
    hooks.wait_until_ready()
    return f"resumed {waited:.1f} s after the kill"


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


def add_gpus(case, node, count, resource=GPU):
    def set_count(value):
        case.cluster.kubectl("patch", "node", node, "--subresource=status", "--type=merge", "--patch",
                             json.dumps({"status": {"capacity": {resource: value}, "allocatable": {resource: value}}}))
    case.cleanup.callback(set_count, None)
    set_count(str(count))


def own_gpu(case):
    """Returns the name of a resource that no other scenario uses, and the fields of a container that needs one unit."""
    resource = f"example.com/{case.namespace}"
    return resource, {"resources": {"limits": {resource: 1}}}


@scenario(limit=300, alone=True)
def waiting_jobs_survive_a_drain_and_leave_their_gpus_free(case):
    add_gpus(case, case.holder_node, 1)
    case.create("holder", annotations=readme_annotations(1), node=case.standby_node)
    case.wait_for_heartbeat("holder")
    gpu = {"resources": {"limits": {GPU: 1}}}
    case.apply(*(named_job(case, f"job-{number}", 2, readme_annotations(1), {"activeDeadlineSeconds": 20}, **gpu)
                 for number in range(3)))
    submitted = time.time()
    require("Pod holder" in case.wait_for_event("job-2", "HolderNeverEnds"), "the Event does not name the holder")
    case.apply(pod("unguarded", case.template(application(key="other", **gpu), annotations={})))
    case.wait_for_heartbeat("unguarded", key="other")
    case.cleanup.callback(case.cluster.kubectl, "uncordon", case.holder_node)
    case.cluster.kubectl("drain", case.holder_node, "--pod-selector=app=scenario", "--force", "--delete-emptydir-data")
    case.cluster.kubectl("uncordon", case.holder_node)
    case.sleep(max(submitted + 25 - time.time(), 0))
    require([each["metadata"]["name"] for each in case.list("pods")] == ["holder"], "a waiting Job has a Pod")
    case.delete("holder")
    wait_for_completion(case, timeout=120)
    case.history().require_no_overlap(pods=4)
    return "no Pods while they waited for longer than their deadlines; all 3 Complete"


@scenario(limit=180)
def paused_job_is_skipped(case):
    started = case.note("submit")
    case.apply(named_job(case, "paused", 1, readme_annotations(3), {"parallelism": 0, "completions": 1}),
               named_job(case, "ordinary", 1, readme_annotations(3)))
    seconds = case.wait_for_heartbeat(since=started).start - started
    wait_for_warnings(case, "Paused", {"paused": ""})
    case.kubectl("patch", "job", "paused", "--type=merge", "--patch", json.dumps({"spec": {"parallelism": 1}}))
    wait_for_completion(case, timeout=60)
    require(jobs_that_ran(case) == ["ordinary", "paused"], f"the order was {jobs_that_ran(case)}")
    return f"the next Job started after {seconds:.0f} s, and the paused one once its parallelism was raised"


@scenario(limit=300, alone=True)
def jobs_keep_their_order_while_the_hook_is_unreachable(case):
    """Its Service has no endpoints, as when the nodes count as unready after an outage of the API server."""
    def select(value):
        case.cluster.kubectl("patch", "service", SEMAPHORE, f"--namespace={SEMAPHORE}",
                             f"--patch={json.dumps({'spec': {'selector': {'example.com/missing': value}}})}")

    case.apply(lasting_job(case, "lasting", readme_annotations(1)))
    case.wait_for_heartbeat()
    names = ["first", "second", "third"]
    # The first Job is resumed during the outage, so a deadline of its own would run.
    case.apply(named_job(case, "first", 1, readme_annotations(1)),
               *(named_job(case, name, 1, readme_annotations(1), {"activeDeadlineSeconds": 20}) for name in names[1:]))
    case.cleanup.callback(select, None)
    select("true")
    # The API server would keep its connections.
    with case.cluster.hooks.on_first_node():
        case.cluster.kubectl("delete", "pods", f"--namespace={SEMAPHORE}", "--selector=app.kubernetes.io/component=webhook")
        case.cluster.kubectl("rollout", "status", f"deployment/{SEMAPHORE}", f"--namespace={SEMAPHORE}")
    finish(case)
    wait_for_warnings(case, "CannotStart", {"first": "failed calling webhook"})
    case.sleep(10)
    require(is_only_active_job(case, "first"), "the first Job lost its turn")
    select(None)
    wait_for_completion(case, timeout=120)
    require(jobs_that_ran(case) == ["lasting", *names], f"the order was {jobs_that_ran(case)}")
    require_none_suspended_again(case)
    return "all 3 Complete in order, after an outage that was shorter than the start timeout"


@scenario(limit=360, alone=True)
def job_that_has_not_started_survives_a_kubelet_outage(case):
    nodes = {"first": case.holder_node, "second": case.standby_node}
    with fault(case, "stop the kubelet", case.cluster.stop_kubelet, case.cluster.start_kubelet) as stopped:
        case.apply(*(job_with(case, name, application("--lifetime 1"), lock(start_timeout=TIMEOUT),
                              nodeSelector={"kubernetes.io/hostname": node}) for name, node in nodes.items()))
        case.wait("the second Job to go first", lambda: jobs_that_ran(case) == ["second"], timeout=90)
        # The webhook would have evicted a Pod of the first Job by then.
        case.sleep(max(stopped + 90 - time.time(), 0))
    wait_for_completion(case, timeout=120)
    require(jobs_that_ran(case) == ["second", "first"], f"the order was {jobs_that_ran(case)}")
    return "the next Job went first, and both are Complete without a retry"


@scenario(limit=240, alone=True)
def jobs_complete_on_a_healthy_node_that_counts_as_unreachable(case):
    """The node controller sets this taint if its watches resume late after an outage of the API server."""
    names = ["first", "second", "third", "fourth"]
    for name in names:
        lasting = lasting_job(case, name, lock(name))
        lasting["spec"]["template"]["spec"]["nodeSelector"] = {"kubernetes.io/hostname": case.holder_node}
        case.apply(lasting)
    case.wait("the Jobs to run", lambda: len(jobs_that_ran(case)) == len(names))
    case.sleep(15)  # A new leader evicts nothing.

    def taint(node):
        # This can conflict with the node controller, which removes the taint every five seconds.
        case.cluster.kubectl("taint", "node", node, "node.kubernetes.io/unreachable:NoExecute", "--overwrite", check=False)

    def have_ended():
        taint(case.holder_node)
        return all(has_condition(each, "Complete") or has_condition(each, "Failed") for each in case.list("jobs"))

    with fault(case, "taint the node", taint, lambda _: None):
        finish(case)
        case.wait("the Jobs to end", have_ended, interval=0.2)
    wait_for_completion(case, timeout=10)
    return "all 4 Complete"


def require_team_on_updates(case, message):
    """Adds an admission policy that refuses to update the namespace's Jobs that lack the label `team`."""
    common = {"apiVersion": "admissionregistration.k8s.io/v1", "metadata": {"name": case.namespace}}
    constraints = {
        "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": case.namespace}},
        "resourceRules": [{"apiGroups": ["batch"], "apiVersions": ["v1"], "operations": ["UPDATE"], "resources": ["jobs"]}]}
    case.cleanup.callback(case.cluster.kubectl, "delete", "validatingadmissionpolicybindings,validatingadmissionpolicies",
                          case.namespace, "--ignore-not-found")
    case.cluster.apply(
        common | {"kind": "ValidatingAdmissionPolicy", "spec": {"matchConstraints": constraints, "validations": [
            {"expression": "'team' in object.metadata.labels", "message": message}]}},
        common | {"kind": "ValidatingAdmissionPolicyBinding",
                  "spec": {"policyName": case.namespace, "validationActions": ["Deny"]}})


@scenario(limit=240)
def jobs_that_cannot_be_updated_starve_nobody(case):
    message, refused = "each job needs the label team", [f"refused{number}" for number in range(12)]
    holder, last = lasting_job(case, "holder", lock()), named_job(case, "last", 1, lock())
    for each in (holder, last):
        each["metadata"]["labels"] = LABELS | {"team": "a"}
    case.apply(holder)
    case.wait_for_heartbeat()
    case.apply(*(named_job(case, name, 1, lock()) for name in refused), last)
    require_team_on_updates(case, message)
    case.wait("the policy to be enforced", lambda: message in case.kubectl(
        "annotate", "job", refused[0], "trial=true", "--dry-run=server", check=False).stderr)
    finish(case)
    case.wait("the last Job to run", lambda: "last" in jobs_that_ran(case))
    wait_for_warnings(case, "CannotUpdate", dict.fromkeys(refused, message))
    history = case.history()
    history.require_no_overlap(pods=2)
    return f"the last Job started {history.handover(*history.pods):.0f} s after the holder, behind {len(refused)} refused ones"


@scenario(limit=300)
def indexed_job_keeps_its_permits_through_evictions(case):
    def indexed(count):
        return {"completionMode": "Indexed", "parallelism": count, "completions": count, "backoffLimit": 6}

    case.apply(lasting_job(case, "first", readme_annotations(3), indexed(3)),
               named_job(case, "second", 2, readme_annotations(3), indexed(2)))
    case.wait("three Pods to run", lambda: len(case.history().pods) >= 3, timeout=90)
    # That leaves exactly the permits that the second Job needs.
    for name in case.history().pods[:2]:
        evict(case, name)
    # The Job controller waits for 20 seconds after two failures.
    case.wait("two more Pods to run", lambda: len(case.history().pods) >= 5, timeout=90)
    require(jobs_that_ran(case) == ["first"] * 5, f"the order was {jobs_that_ran(case)}")
    require(is_only_active_job(case, "first"), "the second Job was resumed before the first had ended")
    finish(case)
    wait_for_completion(case, timeout=90)
    case.history().require_no_overlap(pods=7, limit=3)
    return "the evicted Pods were replaced before the next Job began; both Complete"


@scenario(limit=180)
def job_keeps_its_turn_between_two_pods(case):
    case.apply(named_job(case, "twice", 3, lock(), {"completions": 2}), named_job(case, "later", 1, lock()))
    wait_for_completion(case, timeout=120)
    case.history().require_no_overlap(pods=3)
    require(jobs_that_ran(case) == ["twice", "twice", "later"], f"the order was {jobs_that_ran(case)}")
    return "both completions ran before the next Job"


# Jobs that start within their timeout


@scenario(limit=240)
def late_secret_keeps_the_order(case):
    case.apply(job_with(case, "first", needing_secret(), lock()),
               *(named_job(case, name, 1, lock()) for name in ("second", "third")))
    case.wait("the first Job's Pod to lack its Secret", lambda: 'secret \\"late\\" not found' in json.dumps(case.list("pods")))
    case.sleep(25)
    create_secret(case)
    wait_for_completion(case, timeout=120)
    require(jobs_that_ran(case) == ["first", "second", "third"], f"the order was {jobs_that_ran(case)}")
    require_none_suspended_again(case)
    return "all 3 Complete in order"


def expect_to_go_first(case, busy, name):
    """Waits until a Job and then an ordinary one have run."""
    busy.wait("two Jobs to run", lambda: len(case.history().pods) >= 2, timeout=120)
    require(jobs_that_ran(case)[:2] == [name, "ordinary0"], f"the order was {jobs_that_ran(case)}")
    require_none_suspended_again(case)
    case.history().require_no_overlap(pods=2)


@scenario(limit=300)
def job_waits_for_a_preemption_on_a_busy_key(case):
    resource, gpu = own_gpu(case)
    add_gpus(case, case.holder_node, 1, resource)
    case.cluster.kubectl("create", "priorityclass", case.namespace, "--value=1000")
    case.cleanup.callback(case.cluster.kubectl, "delete", "priorityclass", case.namespace)
    case.apply(deployment(case.template(application("--linger 28", key="other", **gpu), annotations={}), replicas=1))
    case.wait_for_heartbeat(key="other")
    submitted = case.note("submit")
    case.apply(job_with(case, "urgent", application("--lifetime 1", **gpu), lock(), priorityClassName=case.namespace))
    expect_to_go_first(case, BusyKey(case), "urgent")
    preempted = [each["involvedObject"]["name"] for each in case.list("events") if each["reason"] == "Preempted"]
    require(len(preempted) == 1, f"these Pods were preempted: {preempted}")
    seconds = case.history().runs[0].start - submitted
    require(seconds >= 28, f"the Job ran after {seconds:.0f} s, so it did not wait for the preemption")
    return f"the Job ran first, after {seconds:.0f} s and one preemption"


@scenario(limit=300)
def job_waits_for_a_new_node_on_a_busy_key(case):
    """Cluster Autoscaler ignores a Pod that needs a GPU for its first 30 seconds."""
    (resource, gpu), busy = own_gpu(case), BusyKey(case)
    case.apply(named_job(case, "training", 1, lock(), **gpu))
    due = resumed_at(case, "training") + 45
    busy.wait("the time for a new node", lambda: time.time() > due)
    require(not jobs_that_ran(case), f"{jobs_that_ran(case)} went first")
    wait_for_warnings(case, "CannotStart", {"training": f"insufficient {resource}"})
    labels = f'{{exported_namespace="{case.namespace}",key="{KEY}"}}'
    case.wait("the gauges of the queue", lambda: case.cluster.prometheus.has_series(
        f"key_waiting_entries{labels} >= 2 and key_oldest_waiting_seconds{labels} >= 10"))
    case.note("add the GPU")
    add_gpus(case, case.holder_node, 1, resource)
    expect_to_go_first(case, busy, "training")
    return "the Job ran first, with the Pod that had waited for 45 s"


@scenario(limit=300)
def broken_jobs_fail_by_their_deadlines_on_a_busy_key(case):
    names, busy = ["broken0", "broken1", "broken2"], BusyKey(case)
    submitted = case.note("submit")
    case.apply(*(job_with(case, name, application(), lock(), {"activeDeadlineSeconds": 30}, serviceAccountName="missing")
                 for name in names))
    busy.wait("an ordinary Job to run", lambda: jobs_that_ran(case), timeout=180)
    for name in names:
        reasons = {each["type"]: each.get("reason") for each in case.get("job", name)["status"]["conditions"]}
        require(reasons.get("Failed") == "DeadlineExceeded", f"{name} has not failed by its deadline: {reasons}")
    require_none_suspended_again(case)
    told = [each["message"] for each in case.list("events") if each["reason"] == "WaitingForLock"]
    require(any("The key is held by Job broken" in each for each in told), f"no Event names the holder: {told}")
    return f"all 3 Failed, and the next Job ran after {case.history().runs[0].start - submitted:.0f} s"


@scenario(limit=240)
def warnings_give_the_reason_and_the_time(case):
    """Each Job has a key of its own."""
    mounting = application(volumeMounts=[{"name": "settings", "mountPath": "/settings"}])
    case.apply(
        job_with(case, "account", application(), lock("account"), serviceAccountName="missing"),
        job_with(case, "volume", mounting, lock("volume"), volumes=[{"name": "settings", "configMap": {"name": "missing"}}]),
        job_with(case, "image", application(image=MISSING_IMAGE), permit(1, "image")),
        job_with(case, "secret", needing_secret(), lock("secret")),
        job_with(case, "huge", application(resources={"requests": {"cpu": 6400}}), lock("huge", start_timeout=0)))
    reasons = {"account": 'serviceaccount "missing" not found', "volume": 'configmap "missing" not found', "image": "pull",
               "secret": 'secret "late" not found', "huge": "insufficient cpu"}
    wait_for_warnings(case, "CannotStart", reasons)
    warnings = sorted((each for each in case.list("events") if each["type"] == "Warning"), key=first_seen)
    delays = []
    for name in reasons:
        own = [each for each in warnings if job_of(each["involvedObject"]["name"]) == name]
        ours = next(each for each in own if each["reason"] == "CannotStart")
        delays.append(first_seen(ours) - first_seen(own[0]))
        require(delays[-1] <= 30, f"the Event of {name} came {delays[-1]:.0f} s after {own[0]['reason']}")
        if name == "huge":
            require("It never gives way" in ours["message"], f"the Event of {name} says: {ours['message']}")
        else:
            due = re.search(r"It gives way at (\S+Z) if others wait\.", ours["message"])
            require(due and abs(instant(due[1]) - resumed_at(case, name) - DEFAULT_TIMEOUT) <= SLACK,
                    f"the Event of {name} lacks the end of its timeout: {ours['message']}")
    return f"all {len(reasons)} were warned, at most {max(delays):.0f} s after Kubernetes' first warning"


def first_seen(event):
    return instant(event.get("firstTimestamp") or event["eventTime"])


# Jobs that give way


def expect_quota_to_be_freed(case, guard, **spec):
    """The namespace may use one GPU. A Job with a wrong image has it, and a good Job needs it."""
    resource, gpu = own_gpu(case)
    add_gpus(case, case.holder_node, 2, resource)
    case.kubectl("create", "quota", "gpu", f"--hard=requests.{resource}=1")
    case.wait("the quota to be enforced", lambda: case.get("quota", "gpu")["status"].get("used"))
    case.apply(job_with(case, "broken", application(image=MISSING_IMAGE, **gpu), guard(start_timeout=TIMEOUT), **spec))
    resumed = resumed_at(case, "broken")
    case.wait("the broken Job to take the quota", lambda: jobs_with_pods(case))
    case.apply(lasting_job(case, "good", guard(), **gpu))
    # The Job controller waits for up to a minute after the quota has refused a Pod.
    run = wait_for_job(case, "good", timeout=TIMEOUT + 90)
    require(run.start >= resumed + TIMEOUT, "the broken Job gave way before its timeout")
    wait_for_warnings(case, "Requeued", {"broken": ""})
    require(annotation(case, "broken", REQUEUED_AT), f"the broken Job lacks {REQUEUED_AT}")
    require(not has_condition(case.get("job", "broken"), "Failed"), "the broken Job failed")
    require(suspend_changes(case)["good"] == 1, "the good Job was suspended again")
    case.require_undisturbed(run.pod)
    return f"the good Job ran {run.start - resumed:.0f} s after the broken one was resumed"


@scenario(limit=240)
def broken_job_frees_its_quota(case):
    return expect_quota_to_be_freed(case, lock)


@scenario(limit=240)
def broken_job_with_a_native_sidecar_and_an_init_container_frees_its_quota(case):
    proxy = container(command=shell("exec sleep 9999")) | {"name": "proxy", "restartPolicy": "Always"}
    setup = container(command=shell("sleep 3")) | {"name": "setup"}
    figures = expect_quota_to_be_freed(case, lock, initContainers=[proxy, setup])
    wait_for_warnings(case, "CannotStart", {"broken": "gives way"})
    return figures


@scenario(limit=240)
def broken_job_frees_its_quota_beside_a_spare_permit(case):
    return expect_quota_to_be_freed(case, lambda **settings: permit(2, **settings))


@scenario(limit=400)
def broken_jobs_cost_one_timeout_each_and_then_one_together(case):
    broken = ["broken0", "broken1", "broken2"]
    case.apply(*(job_with(case, name, needing_secret(), lock(start_timeout=TIMEOUT)) for name in broken),
               lasting_job(case, "good", lock()))
    began = resumed_at(case, "broken0")
    wait_for_job(case, "good", timeout=len(broken) * (TIMEOUT + SLACK) + 60)
    first = resumed_at(case, "good") - began
    require(TIMEOUT - 1 <= first / len(broken) <= TIMEOUT + SLACK, f"{len(broken)} broken Jobs cost {first:.0f} s")
    case.wait("the broken Jobs to be suspended, without Pods", lambda: is_only_active_job(case, "good"))
    require(suspend_changes(case) == dict.fromkeys(broken, 2) | {"good": 1}, f"`suspend` changed: {suspend_changes(case)}")

    finish(case)
    case.wait("another try on the idle key", lambda: any(suspend_changes(case)[name] > 2 for name in broken))
    case.apply(named_job(case, "new", 1, lock()))
    submitted = case.note("a new Job waits")
    wait_for_job(case, "new", timeout=TIMEOUT + 60)
    second = resumed_at(case, "new") - submitted
    require(second <= TIMEOUT + SLACK, f"the requeued Jobs cost the new one {second:.0f} s")

    create_secret(case)
    wait_for_completion(case, timeout=150)
    require(not any(annotation(case, name, REQUEUED_AT) for name in broken), f"a Job that has run still has {REQUEUED_AT}")
    case.history().require_no_overlap(pods=5)
    return f"3 broken Jobs cost {first:.0f} s, and a later Job {second:.0f} s; all Complete after the repair"


@scenario(limit=240)
def requeued_job_goes_last_unless_its_owner_restores_it(case):
    case.apply(*(job_with(case, name, needing_secret(), lock(start_timeout=TIMEOUT)) for name in ("left", "restored")),
               lasting_job(case, "holder", lock()), named_job(case, "later", 1, lock()))
    wait_for_job(case, "holder", timeout=2 * (TIMEOUT + SLACK) + 60)
    create_secret(case)
    case.kubectl("annotate", "job", "restored", f"{REQUEUED_AT}-")
    finish(case)
    wait_for_completion(case, timeout=120)
    require(jobs_that_ran(case) == ["holder", "restored", "later", "left"], f"the order was {jobs_that_ran(case)}")
    return "all 4 Complete, and only the restored Job had its old place"


@scenario(limit=180)
def broken_job_keeps_its_pod_until_another_waits(case):
    case.apply(job_with(case, "broken", application(image=MISSING_IMAGE), lock(start_timeout=5)))
    resumed_at(case, "broken")
    case.sleep(5 + 2 * SLACK)
    require(jobs_with_pods(case) == {"broken"}, "the broken Job has no Pod")
    require_none_suspended_again(case)
    case.apply(named_job(case, "good", 1, lock()))
    submitted = case.note("another Job waits")
    seconds = resumed_at(case, "good") - submitted
    require(seconds <= SLACK, f"the next Job was resumed after {seconds:.0f} s")
    wait_for_job(case, "good")
    return f"the next Job was resumed after {seconds:.0f} s"


@scenario(limit=180)
def gated_pod_gives_way(case):
    case.create("broken", needing_secret(), annotations=lock(start_timeout=TIMEOUT), restartPolicy="Never")
    case.wait_for_pod("broken", "to get a node", lambda found: "nodeName" in found["spec"])
    case.apply(lasting_job(case, "good", lock()))
    run = wait_for_job(case, "good", timeout=TIMEOUT + 60)
    wait_for_warnings(case, "Requeued", {"broken": ""})
    metadata = case.pod("broken")["metadata"]
    require(run.start >= instant(metadata["creationTimestamp"]) + TIMEOUT, "the Pod gave way before its timeout")
    require(metadata["labels"].get(f"{LOCK_DOMAIN}/condition") == "withdrawn", f"the Pod has the labels {metadata['labels']}")
    require(REQUEUED_AT in metadata["annotations"], f"the Pod lacks {REQUEUED_AT}")
    create_secret(case)
    finish(case)
    case.wait_for_heartbeat("broken", since=case.started, timeout=90)
    case.history().require_no_overlap(pods=2)
    return "the Job went first, and the repaired Pod ran after it"


@scenario(limit=180)
def job_gives_up_its_lock_and_its_permit_together(case):
    """The longer of its two timeouts applies."""
    timeout = 40
    case.apply(job_with(case, "broken", application(image=MISSING_IMAGE),
                        lock(start_timeout=1) | permit(1, start_timeout=timeout)))
    began = resumed_at(case, "broken")
    guards = {"lock": lock(), "permit": permit(1)}
    case.apply(*(job_with(case, name, application(key=name), annotations) for name, annotations in guards.items()))
    for name in guards:
        case.wait_for_heartbeat(key=name, timeout=timeout + 60)
    seconds = [round(resumed_at(case, name) - began) for name in guards]
    require(all(timeout - 1 <= each <= timeout + SLACK for each in seconds), f"the next Jobs were resumed after {seconds} s")
    case.wait("the broken Job's Pod to go", lambda: jobs_with_pods(case) == set(guards))
    require(suspend_changes(case)["broken"] == 2, "the broken Job was not suspended exactly once")
    return f"the next Jobs were resumed after {seconds} s"


@scenario(limit=480)
def crashing_job_keeps_its_turn_between_tries(case):
    """The Job controller waits for 10, 20, 40 and 80 seconds between them. Only the last delay exceeds the timeout."""
    timeout = 60
    case.apply(job_with(case, "crashing", application("--lifetime 1 --exit-code 1"), lock(start_timeout=timeout),
                        {"backoffLimit": 6}),
               lasting_job(case, "healthy", lock()), named_job(case, "last", 1, lock()))
    healthy = wait_for_job(case, "healthy", timeout=300)
    require(jobs_that_ran(case) == ["crashing"] * 4 + ["healthy"], f"the order was {jobs_that_ran(case)}")
    crashed = case.history().runs[3].end
    idle = resumed_at(case, "healthy") - crashed
    # The timeout begins when the kubelet reports the crash.
    require(timeout - 1 <= idle <= timeout + 2 * SLACK, f"the next Job was resumed {idle:.0f} s after the last crash")
    wait_for_warnings(case, "Requeued", {"crashing": ""})
    wait_for_warnings(case, "FailedCreate", {"crashing": "denied the request"})
    require(jobs_with_pods(case) == {"healthy"}, "the crashing Job has a Pod without its turn")
    case.wait_for_heartbeat(healthy.pod, timeout=5)
    finish(case)
    case.wait("the next try", lambda: len(case.history().pods) >= 7, timeout=120)
    require(jobs_that_ran(case)[4:7] == ["healthy", "last", "crashing"], f"the order was {jobs_that_ran(case)}")
    require_none_suspended_again(case)
    case.history().require_no_overlap(pods=7)
    return f"4 tries in one turn, which ended {idle:.0f} s after the last; the fifth came after the other Jobs"


# Other controllers


@scenario(limit=300)
def cron_job_is_warned_of_a_backlog(case):
    def apply(**fields):
        template = case.template(application("--lifetime 1"), restartPolicy="Never")
        warnings = case.apply(cron_job(template, startingDeadlineSeconds=30, **fields))
        return any("concurrencyPolicy: Forbid" in each for each in warnings)

    case.create("holder")
    case.wait_for_heartbeat("holder")
    require(apply(suspend=True), "a CronJob with the default concurrencyPolicy got no warning")
    require(not apply(concurrencyPolicy="Forbid"), "a CronJob that follows the warning still gets it")
    metadata = case.wait("the first run", lambda: case.list("jobs"), timeout=90)[0]["metadata"]
    told = case.wait_for_event(metadata["name"], "HolderNeverEnds")
    require("Pod holder" in told, f"the Event does not name the holder: {told}")
    case.sleep(max(instant(metadata["creationTimestamp"]) + 70 - time.time(), 0))
    require(len(case.list("jobs")) == 1, "the runs pile up")
    return "warned; with Forbid, one run waits"


def job_versions(case, since):
    """Returns each version of a Job that was stored after a resource version."""
    watch = f"/apis/batch/v1/namespaces/{case.namespace}/jobs?watch=true&timeoutSeconds=2&resourceVersion={since}"
    events = [json.loads(line) for line in case.cluster.kubectl("get", f"--raw={watch}").stdout.splitlines()]
    require(all(each["type"] != "ERROR" for each in events), f"the watch failed: {events}")
    return [each["object"] for each in events]


@scenario(limit=240)
def jobs_that_get_the_label_of_kueue_are_left_to_it(case):
    """Replays Kueue: it labels Jobs that the hook has queued, and resumes those that it admits whenever they are suspended."""
    label, admitted, resumes = f"{SEMAPHORE_DOMAIN}/queue", ["first", "second"], []

    def act_as_kueue(seconds):
        end = time.time() + seconds
        while time.time() < end:
            for each in case.list("jobs"):
                if (name := each["metadata"]["name"]) in admitted and each["spec"]["suspend"]:
                    resumes.append(name)
                    case.kubectl("patch", "job", name, '--patch={"spec": {"suspend": false}}')
            case.sleep(1)

    case.apply(lasting_job(case, "holder", permit(1)))
    wait_for_job(case, "holder")
    case.apply(*(named_job(case, name, 1, permit(1)) for name in [*admitted, "pending"]))
    since = case.get("job", "pending")["metadata"]["resourceVersion"]
    case.kubectl("label", "jobs", *admitted, "pending", "kueue.x-k8s.io/queue-name=default")
    act_as_kueue(15)
    require(resumes == admitted, f"Kueue had to resume {resumes}")
    require([each["metadata"]["name"] for each in case.list("jobs", label)] == ["holder"], "Kueue's Jobs are still queued")
    gated = sorted(job_of(each["metadata"]["name"]) for each in case.list("pods") if each["spec"].get("schedulingGates"))
    require(gated == admitted, f"the Pods of {gated} are gated")
    versions = [each for each in job_versions(case, since) if each["metadata"]["name"] != "holder"]
    # Each Job gets Kueue's label, loses the hook's, is resumed, and gets a few statuses.
    require(len(versions) <= 3 * 8, f"3 Jobs were written {len(versions)} times")
    act_as_kueue(15)
    later = [each for each in job_versions(case, since) if each["metadata"]["name"] != "holder"][len(versions):]
    require(not later, f"the waiting Jobs were written {len(later)} times in 15 s")

    finish(case)
    case.wait("Kueue's Jobs to complete", lambda: all(has_condition(case.get("job", name), "Complete") for name in admitted), 90)
    changes = suspend_changes(case)
    require(changes == {"holder": 1, "first": 1, "second": 1, "pending": 0}, f"`suspend` changed: {changes}")
    case.history().require_no_overlap(pods=3)
    return f"{len(versions)} writes for 3 Jobs, and none while they waited"


def expect_replacements_to_go_first(case, workload):
    """Replaces the holder in three ways while Jobs wait, and then scales its workload to zero."""
    target, names = f"{workload['kind']}/workload", ["first", "second"]
    case.apply(workload)
    case.wait_for_heartbeat()
    guard = {name: value for name, value in workload["spec"]["template"]["metadata"]["annotations"].items()
             if not name.endswith("/policy")}
    case.apply(*(named_job(case, name, 1, guard) for name in names))
    case.wait_for_event(names[-1], "HolderNeverEnds")
    steps = {"rollout": lambda _: case.kubectl("rollout", "restart", target), "deletion": case.delete,
             "eviction": lambda name: evict(case, name)}
    # This counts runs, because a StatefulSet reuses the Pod's name.
    for count, (step, replace) in enumerate(steps.items(), start=1):
        case.note(step)
        replace(case.history().runs[-1].pod)
        case.wait(f"the next run after the {step}", lambda: len(case.history().runs) > count, timeout=90, interval=0.5)
        require(not any(suspend_changes(case).values()), f"a Job was resumed during the {step}")
    case.note("scale to 0")
    case.kubectl("scale", target, "--replicas=0")
    wait_for_completion(case, timeout=90)
    runs = case.history().runs
    require([job_of(run.pod) for run in runs] == ["workload"] * 4 + names, f"the order was {[run.pod for run in runs]}")
    require(all(earlier.end < later.start for earlier, later in itertools.pairwise(runs)), "two runs overlapped")
    seconds = resumed_at(case, names[0]) - runs[3].end
    require(seconds <= SLACK, f"the first Job was resumed {seconds:.0f} s after the last holder had stopped")
    return f"3 replacements went first; a Job was resumed {max(seconds, 0):.0f} s after the last holder"


@scenario(limit=300)
def replacement_in_a_deployment_goes_first(case):
    return expect_replacements_to_go_first(case, deployment(case.template(annotations=lock(policy=None)), replicas=1))


@scenario(limit=300)
def replacement_in_a_stateful_set_goes_first(case):
    return expect_replacements_to_go_first(case, stateful_set(case.template(annotations=lock(policy=None)), replicas=1))


@scenario(limit=300)
def replacement_that_waits_for_a_permit_goes_first(case):
    return expect_replacements_to_go_first(case, deployment(case.template(annotations=permit(1)), replicas=1))
