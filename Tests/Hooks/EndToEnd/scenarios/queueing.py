"""Jobs wait suspended, and so take nothing from the cluster."""

import json
import time

from case import has_condition, require, scenario
from installation import HOOKS, SEMAPHORE
from workloads import (
    FOLDER,
    KEY,
    LABELS,
    PORT,
    SEMAPHORE_DOMAIN,
    application,
    beat_script,
    container,
    job,
    lock,
    pod,
    service,
    shell,
)

from .evictions import fault

GPU = "example.com/gpu"
# The longest time for which a Job that cannot start may delay those behind it.
BROKEN_SECONDS = 15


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


def add_gpus(case, node, count, resource=GPU):
    def set_count(value):
        case.cluster.kubectl("patch", "node", node, "--subresource=status", "--type=merge", "--patch",
                             json.dumps({"status": {"capacity": {resource: value}, "allocatable": {resource: value}}}))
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
    require("Pod holder" in case.wait_for_event("job-2", "HolderNeverEnds"), "the Event does not name the holder")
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


# It runs alone because of its time bound.
@scenario(limit=300, alone=True)
def broken_jobs_delay_the_next_briefly_and_are_suspended_again(case):
    annotations = lock()
    broken = [
        job_with(case, "account", application(), annotations, serviceAccountName="missing"),
        job_with(case, "volume", application(volumeMounts=[{"name": "settings", "mountPath": "/settings"}]), annotations,
                 volumes=[{"name": "settings", "configMap": {"name": "missing"}}]),
        job_with(case, "image", application(image="images.test/missing:1"), annotations),
        job_with(case, "huge", application(resources={"requests": {"cpu": 6400}}), annotations)]
    run, figures = expect_brief_delay(case, broken, annotations)
    wait_for_warnings(case, "CannotStart", {"account": 'serviceaccount "missing" not found', "image": "pull",
                                            "volume": 'configmap "missing" not found', "huge": "insufficient cpu"})
    case.wait("the broken Jobs to be suspended, without Pods", lambda: is_only_active_job(case, "good"))
    case.sleep(12)  # A broken Job's first delay is 10 seconds.
    require(is_only_active_job(case, "good"), "a broken Job tried again while the key was held")
    require(not any(has_condition(each, "Failed") for each in case.list("jobs")), "a Job failed")
    case.require_undisturbed(run.pod)
    return figures


def expect_brief_delay(case, broken, annotations):
    """Submits a good Job behind broken ones. It gets the same time for its own start as each of them."""
    started = case.note("submit")
    case.apply(*broken, lasting_job(case, "good", annotations))
    run = case.wait_for_heartbeat(since=started, timeout=150)
    bound, seconds = (len(broken) + 1) * BROKEN_SECONDS, run.start - started
    require(seconds <= bound, f"the good Job started after {seconds:.0f} s, instead of at most {bound} s")
    return run, f"the good Job started after {seconds:.0f} s, behind {len(broken)} broken ones"


@scenario(limit=240, alone=True)
def broken_jobs_with_both_hooks_delay_the_next_briefly(case):
    annotations, huge = lock() | readme_annotations(1), application(resources={"requests": {"cpu": 6400}})
    return expect_brief_delay(case, [job_with(case, f"huge{number}", huge, annotations) for number in range(5)], annotations)[1]


@scenario(limit=240, alone=True)
def jobs_without_their_node_or_secret_delay_the_next_briefly(case):
    secret = [{"name": "TOKEN", "valueFrom": {"secretKeyRef": {"name": "missing", "key": "token"}}}]
    broken = [job_with(case, "node", application(), lock(), nodeName="missing"),
              job_with(case, "secret", application(env=secret), lock())]
    return expect_brief_delay(case, broken, lock())[1]


@scenario(limit=240, alone=True)
def jobs_keep_their_order_while_a_kubelet_lags(case):
    """The node stays ready, as it does while its kubelet's watch backs off after an outage of the API server."""
    on_node = {"kubernetes.io/hostname": case.holder_node}
    names = ["first", "second", "third"]
    with fault(case, "stop the kubelet", case.cluster.stop_kubelet, case.cluster.start_kubelet):
        case.apply(*(job_with(case, name, application("--lifetime 1"), lock(), nodeSelector=on_node) for name in names))
        case.sleep(25)
    wait_for_completion(case, timeout=120)
    require(jobs_that_ran(case) == names, f"the order was {jobs_that_ran(case)}")
    blamed = [each["involvedObject"]["name"] for each in case.list("events") if each["reason"] == "CannotStart"]
    require(not blamed, f"{blamed} lost their turns")
    return "all 3 Complete in order, after 25 s without their kubelet"


@scenario(limit=300, alone=True)
def jobs_keep_their_order_while_the_hook_is_unreachable(case):
    """Its Service has no endpoints, as when the nodes count as unready after an outage of the API server."""
    def select(value):
        case.cluster.kubectl("patch", "service", SEMAPHORE, f"--namespace={SEMAPHORE}",
                             f"--patch={json.dumps({'spec': {'selector': {'example.com/missing': value}}})}")

    case.apply(lasting_job(case, "lasting", readme_annotations(1)))
    case.wait_for_heartbeat()
    names = ["first", "second", "third", "fourth", "fifth"]
    case.apply(*(named_job(case, name, 1, readme_annotations(1), {"activeDeadlineSeconds": 30}) for name in names))
    case.cleanup.callback(select, None)
    select("true")
    # The API server would keep its connections.
    with case.cluster.hooks.on_first_node():
        case.cluster.kubectl("delete", "pods", f"--namespace={SEMAPHORE}", "--selector=app.kubernetes.io/component=webhook")
        case.cluster.kubectl("rollout", "status", f"deployment/{SEMAPHORE}", f"--namespace={SEMAPHORE}")
    finish(case)
    wait_for_warnings(case, "CannotStart", dict.fromkeys(names, "until the api server can call"))
    case.sleep(35)
    metric = f'apiserver_admission_webhook_fail_open_count{{name="workloads.{SEMAPHORE}.'
    require(metric in case.cluster.kubectl("get", "--raw=/metrics").stdout, "the alert cannot see the failed dry runs")
    select(None)
    wait_for_completion(case, timeout=120)
    require(jobs_that_ran(case) == ["lasting", *names], f"the order was {jobs_that_ran(case)}")
    return "all 5 Complete in order, after an outage that was longer than their deadlines"


@scenario(limit=360, alone=True)
def jobs_with_both_hooks_keep_their_order_while_both_calls_hang(case):
    """As behind a firewall that drops packets. Each update of a Job then waits for two timeouts."""
    def call(hook, **target):
        entries = case.cluster.get("mutatingwebhookconfiguration", hook)["webhooks"]
        patch = {"webhooks": [{"name": entry["name"], "clientConfig": {"service": target}} for entry in entries]}
        case.cluster.kubectl("patch", "mutatingwebhookconfiguration", hook, f"--patch={json.dumps(patch)}")

    def repair():
        for hook in HOOKS:
            call(hook, name=hook, namespace=hook, port=443)

    silent = pod("silent", case.template(container(command=shell(f"exec nc -ll -p {PORT} -e sleep 100")), annotations={},
                                         terminationGracePeriodSeconds=1))
    silent["metadata"]["labels"] = LABELS | {"role": "silent"}
    annotations, names = lock() | readme_annotations(1), ["first", "second", "third"]
    case.apply(silent, service({"role": "silent"}), lasting_job(case, "lasting", annotations))
    case.wait_for_heartbeat()
    case.apply(*(named_job(case, name, 1, annotations, {"activeDeadlineSeconds": 30}) for name in names))
    case.cleanup.callback(repair)
    for hook in HOOKS:
        call(hook, name="workload", namespace=case.namespace, port=PORT)

    def calls_hang():
        start = time.monotonic()
        case.kubectl("patch", "job", "third", "--dry-run=server", '--patch={"spec": {"suspend": false}}')
        return time.monotonic() - start > 9

    case.wait("both calls to hang", calls_hang)
    finish(case)
    wait_for_warnings(case, "CannotStart", dict.fromkeys(names, "until the api server can call"))
    case.sleep(45)
    repair()
    wait_for_completion(case, timeout=120)
    require(jobs_that_ran(case) == ["lasting", *names], f"the order was {jobs_that_ran(case)}")
    return "all 3 Complete in order, after an outage that was longer than their deadlines"


@scenario(limit=360, alone=True)
def job_that_has_not_started_survives_a_kubelet_outage(case):
    nodes = {"first": case.holder_node, "second": case.standby_node}
    with fault(case, "stop the kubelet", case.cluster.stop_kubelet, case.cluster.start_kubelet):
        case.apply(*(job_with(case, name, application("--lifetime 1"), lock(), nodeSelector={"kubernetes.io/hostname": node})
                     for name, node in nodes.items()))
        case.wait("the second Job to go first", lambda: jobs_that_ran(case) == ["second"], timeout=90)
        case.sleep(40)  # The webhook would have evicted the first Job's Pod by then.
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


@scenario(limit=300)
def jobs_wait_in_order_for_a_late_node(case):
    resource, annotations = "example.com/late-gpu", readme_annotations(1)
    gpu, names = {"resources": {"limits": {resource: 1}}}, ["first", "second", "third", "fourth"]
    case.note("submit")
    # The first Job keeps its pending Pod, so a deadline of its own would run meanwhile.
    case.apply(lasting_job(case, "first", annotations, **gpu),
               *(named_job(case, name, 1, annotations, {"activeDeadlineSeconds": 40}, **gpu) for name in names[1:]))
    for name in names[:3]:
        wait_for_warnings(case, "CannotStart", {name: f"insufficient {resource}"})
    labels = f'{{exported_namespace="{case.namespace}",key="{KEY}"}}'
    case.wait("the gauges of the queue", lambda: case.cluster.prometheus.has_series(
        f"key_waiting_entries{labels} >= 2 and key_oldest_waiting_seconds{labels} >= 10"))
    require("first" in jobs_with_pods(case), "the first Job has no pending Pod for an autoscaler to see")

    case.note("add the GPUs")
    add_gpus(case, case.holder_node, len(names), resource)
    # A Job that has its turn just now can be scheduled before the first.
    trying = (jobs_with_pods(case) | set(jobs_that_ran(case))) - {"first"}
    require(trying != set(names[1:]), f"the queue has emptied onto the node: {sorted(trying)}")
    case.wait("the first Job to run", lambda: "first" in jobs_that_ran(case))
    case.wait("the other Jobs to be suspended, without Pods", lambda: is_only_active_job(case, "first"))
    # By then every deadline would have passed, had it run since an earlier attempt.
    case.sleep(41)
    require(is_only_active_job(case, "first"), "another Job was resumed while the key was held")
    finish(case)
    wait_for_completion(case, timeout=120)
    case.history().require_no_overlap(pods=len(names))
    order = jobs_that_ran(case)
    require([name for name in order if name not in trying] == [name for name in names if name not in trying],
            f"the order was {order}")
    return f"all {len(names)} Complete within their deadlines, in the order {', '.join(order)}"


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
        case.note(f"evict {name}")
        case.cluster.kubectl("create", f"--raw=/api/v1/namespaces/{case.namespace}/pods/{name}/eviction", "--filename=-",
                             stdin=json.dumps({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}}))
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
