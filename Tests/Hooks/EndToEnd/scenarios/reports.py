"""One `kubectl describe` by a user with the role `view` names what is wrong, soon after it has happened."""

import json
import time

from case import require, scenario
from workloads import KEY, application, container, deployment, job, permit, shell

from .adoption import unguarded
from .fallback import EXITS, release, wait_for_fallback
from .releases import MISSING_IMAGE, annotations, replace
from .rollouts import start

# The longest time in seconds until a change shows.
DELAY = 5


def viewer(case):
    """Returns a function that runs kubectl as a user with the role `view`."""
    case.kubectl("create", "rolebinding", "viewer", "--clusterrole=view", "--user=viewer")
    return lambda *words: case.kubectl("--as=viewer", *words, check=False)


def expect(case, view, *texts, kind="lock", timeout=60):
    """Waits until the description has all texts, and returns how many seconds that took."""
    began, last = time.time(), [""]

    def is_described():
        last[0] = " ".join(view("describe", kind, KEY).stdout.split())
        return all(text in last[0] for text in texts)
    try:
        case.wait(f"the description to have {texts}", is_described, timeout=timeout, interval=0.3)
    finally:
        case.note(last[0])
    return time.time() - began


def require_no_write(case, seconds):
    before = case.get("lock", KEY)
    case.sleep(seconds)
    require(case.get("lock", KEY) == before, f"it was written without a change: {before}, {case.get('lock', KEY)}")


def set_quota(case, pods):
    case.kubectl("create", "quota", "pods", f"--hard=pods={pods}")
    case.wait("the quota's status", lambda: case.get("quota", "pods")["status"])


def named(name, workload):
    workload["metadata"]["name"] = name
    return workload


@scenario(limit=300)
def quota_refuses_the_pod(case):
    view = viewer(case)
    set_quota(case, 0)
    # On the webhooks' node, the holder would have no witness.
    case.apply(release(case, node=case.holder_node))
    seconds = expect(case, view, "State: Down", "Deployment/workload", "exceeded quota")
    require(seconds <= DELAY, f"it took {seconds:.1f} s")
    table = view("get", "locks").stdout
    require("exceeded quota" in table, f"the table does not show the problem: {table}")
    require_no_write(case, 40)
    require(view("delete", "lock", KEY).returncode, "the role view can delete it")
    case.kubectl("delete", "quota", "pods")
    done = view("wait", f"lock/{KEY}", "--for=condition=Ready", "--timeout=90s")
    require(done.returncode == 0 and case.wait_for_heartbeat(timeout=2), f"kubectl wait has failed: {done.stderr}")
    pod, = case.list("pods")
    expect(case, view, f"Name: {pod['metadata']['name']} Node: {pod['spec']['nodeName']}", "Witness: exactly-one-pod-hook-")
    case.kubectl("delete", "deployment/workload", "--cascade=foreground")
    case.wait("the object to go", lambda: not case.get("lock", KEY), timeout=DELAY)
    return f"Down with the reason after {seconds:.1f} s, and no write while that lasted"


@scenario(limit=300)
def quota_refuses_the_adoption(case):
    view = viewer(case)
    start(case, deployment(unguarded(case), replicas=1))
    set_quota(case, 1)
    replace(case, release(case), "adopt")
    return f"after {expect(case, view, 'State: Unguarded', 'Deployment/workload', 'exceeded quota'):.1f} s"


@scenario(limit=300)
def other_deployments_want_the_key(case):
    """One is new, and one runs without the guard."""
    view = viewer(case)

    def other(name, terms):
        workload = named(name, deployment(case.template(application(key=name), annotations=terms), replicas=1))
        workload["spec"]["selector"] = {"matchLabels": {"component": name}}
        workload["spec"]["template"]["metadata"]["labels"] = {"component": name}
        return workload

    holder = start(case, release(case))
    case.apply(other("streaming", {}))
    case.wait_for_heartbeat(key="streaming")
    case.apply(other("streaming", annotations()), other("sidekiq", annotations()))
    seconds = expect(case, view, "State: Running", "Deployment workload has the key", "Object: Deployment/streaming",
                     f"Name: {holder}", "run without it, from Deployment streaming", "Object: Pod/sidekiq-")
    require_no_write(case, 40)
    return f"both were named after {seconds:.1f} s, and no write while that lasted"


@scenario(limit=300)
def four_jobs(case):
    view = viewer(case)
    names = [f"report-{number}" for number in (4, 2, 3, 1)]
    run = container(command=shell("sleep 300"))
    for name in names:
        case.apply(named(name, job(case.template(run, annotations=permit(1), restartPolicy="Never"))))
    queue = " ".join(f"Job/{name}" for name in names[1:])
    expect(case, view, "State: Running", f"Name: {names[0]}-", f"Queue: {queue}", "Waiting: 3", kind="semaphore")
    case.kubectl("delete", "job", names[2])
    seconds = expect(case, view, f"Queue: Job/{names[1]} Job/{names[3]}", "Waiting: 2", kind="semaphore", timeout=DELAY)
    table = view("get", "semaphores").stdout.split()
    header = ["NAME", "STATE", "HELD", "LIMIT", "WAITING", "SINCE", "PROBLEM"]
    require(table[:12] == [*header, KEY, "Running", "1", "1", "2"], f"{table}")
    return f"the queue is in order, and a change showed after {seconds:.1f} s"


@scenario(limit=300)
def job_cannot_start(case):
    view = viewer(case)
    case.apply(job(case.template(application(image=MISSING_IMAGE), annotations=annotations(), restartPolicy="Never")))
    case.wait("the pull to fail", lambda: "ImagePull" in json.dumps([pod["status"] for pod in case.list("pods")]), interval=0.2)
    seconds = expect(case, view, "State: Down", "Object:", "ImagePull")
    require(seconds <= DELAY, f"it took {seconds:.1f} s")
    return f"{seconds:.1f} s after the Pod's status"


@scenario(limit=360)
def bad_releases(case):
    view = viewer(case)
    old = start(case, release(case))
    replace(case, release(case, application(image=MISSING_IMAGE)), "release a wrong image")
    expect(case, view, "State: Running", f"Name: {old}", "Object: Pod/workload-", "Image")
    replace(case, release(case, EXITS), "release a crash")
    expect(case, view, "State: Down")
    fresh = wait_for_fallback(case, {old})
    seconds = expect(case, view, "State: Running", f"Name: {fresh}", "Revision 3 crashed", "kubectl logs --previous",
                     "Waiting: 0")
    require_no_write(case, 30)
    case.kubectl("rollout", "undo", "deployment/workload", "--to-revision=1")
    case.wait("the problem to go", lambda: not json.loads(view("get", "lock", KEY, "-o=json").stdout)["status"]["problems"])
    return f"the fallback showed {seconds:.1f} s after the old revision ran again"
