"""What would lose the guard by accident is refused, and the holder runs on."""

import json
import re

from case import require, scenario
from installation import HOOKS, LOCK
from workloads import LOCK_DOMAIN, application, deployment, lock, permit, pod

from .availability import without_webhooks
from .charts import expect_version, helm, image
from .documents import run_command
from .releases import annotations, expect_successor, replace, web
from .rollouts import start

OVERLAP, UNGUARDED = "may still run", "would not be guarded"
# The application takes this long to stop.
SLOW = "--linger 5"


def require_refusal(done, text):
    require(done.returncode and text in done.stderr, f"expected a refusal with `{text}`: {done.stdout}{done.stderr}")
    return done.stderr


def paste(case, message, index):
    """Runs one of the commands in a refusal."""
    command = re.findall("`(.*?)`", message)[index]
    case.note(command)
    case.cluster.client("sh", "-c", command)


def adopt(case):
    """Guards a running Deployment, and returns the name of its holder."""
    start(case, deployment(case.template(application(SLOW), annotations={}), replicas=1))
    expect_successor(case, replace(case, web(case, application(SLOW)), "add the guard"))
    case.wait("the other Pods to go", lambda: len(case.list("pods")) == 1)
    return case.wait_for_heartbeat().pod


def require_runs_on(case, holder, key="key"):
    case.sleep(3)
    require(case.wait_for_heartbeat(key=key).pod == holder and len(case.history(key).of(holder)) == 1, "the holder was stopped")
    require(len(case.list("pods")) == 1, "another Pod was created")


def undo(case):
    return case.kubectl("rollout", "undo", "deployment/workload", check=False)


@scenario(limit=300)
def rollout_undo(case):
    holder = adopt(case)
    message = require_refusal(undo(case), OVERLAP)
    require_runs_on(case, holder)
    paste(case, message, 0)
    changed = case.note("undo")
    require(undo(case).returncode == 0, "the advice did not help")
    gap = expect_successor(case, changed)
    return f"refused; with its advice overlap 0, gap {gap:.1f} s"


@scenario(alone=True, limit=420)
def rollout_undo_without_the_webhook(case):
    """A scale to zero is not enough while the Pod terminates."""
    holder = adopt(case)
    with without_webhooks(case):
        message = require_refusal(undo(case), OVERLAP)
        require_runs_on(case, holder)
        case.kubectl("scale", "deployment/workload", "--replicas=0")
        require_refusal(undo(case), OVERLAP)
        paste(case, message, 1)
        changed = case.note("undo, and scale up")
        require(undo(case).returncode == 0, "the advice did not help")
        case.kubectl("scale", "deployment/workload", "--replicas=1")
        expect_successor(case, changed)
    return "refused; with its advice overlap 0"


@scenario(limit=300)
def helm_forgets_the_guard(case):
    values = {"image": image(case, "v1")}
    since = case.note("install")
    expect_version(case, helm(case, "install", "chart", "--wait", values=values), "v1", since)
    since = case.note("add the guard")
    expect_version(case, helm(case, "upgrade", "chart", values=values | {"podAnnotations": annotations()}), "v1", since)
    case.wait("the other Pods to go", lambda: len(case.list("pods")) == 1)
    holder = case.wait_for_heartbeat(key="web").pod
    require_refusal(helm(case, "upgrade", "chart", values=values), OVERLAP)
    message = require_refusal(helm(case, "rollback", "chart", "1"), OVERLAP)
    require_runs_on(case, holder, "web")
    paste(case, message, 1)
    since = case.note("roll back")
    expect_version(case, helm(case, "rollback", "chart", "1", "--force-conflicts"), "v1", since)
    case.history("web").require_no_overlap(pods=3)
    return "an upgrade and a rollback were refused; with the advice overlap 0"


@scenario(limit=300)
def guide_removes_the_guard(case):
    workload = web(case, application(SLOW))
    workload["metadata"]["name"] = "worker"
    case.apply(workload)
    holder = case.wait_for_heartbeat().pod
    done = run_command(case, "docs/guide.md#Remove the guard", "kubectl patch", {})
    require(done.returncode == 0 and not done.stderr, f"the guide's commands have failed or warned: {done.stderr}")
    successor = case.wait_for_heartbeat().pod
    require(f"{LOCK_DOMAIN}/managed" not in case.pod(successor)["metadata"]["labels"], f"{successor} is guarded")
    case.history().require_no_overlap(pods=2)
    return f"overlap 0, gap {case.history().handover(holder, successor):.1f} s"


@scenario()
def guard_is_asked_for_wrongly(case):
    def create(item, namespace=case.namespace):
        return case.cluster.kubectl("create", f"--namespace={namespace}", "--filename=-", stdin=json.dumps(item), check=False)

    for terms in (annotations(), permit(length=1)):
        opt_in = next(name for name, value in terms.items() if value == "true")
        misplaced = deployment(case.template(annotations={}), replicas=2)
        misplaced["metadata"]["annotations"] = terms
        misspelled = {name.removesuffix("-pod"): value for name, value in terms.items()}
        for item in (deployment(case.template(annotations=terms | {opt_in: "True"}), replicas=2), misplaced,
                     pod("bare", case.template(annotations=misspelled))):
            require_refusal(create(item), UNGUARDED)
        require_refusal(create(pod(case.namespace, case.template(annotations=terms)), "kube-system"), "cannot be guarded")
    require(not case.list("pods"), "a Pod was created")
    case.create("opted-out", annotations=annotations() | {f"{LOCK_DOMAIN}/exactly-one-pod": "false"})
    case.wait_for_heartbeat("opted-out")
    return "four mistakes were refused for each hook"


@scenario(alone=True, store="leases", limit=600)
def store_is_changed(case):
    """As Argo CD does it: everything but the Deployments is applied. The holder then outlasts its expiration."""
    cluster, hooks = case.cluster, case.cluster.hooks
    terms = lock(expiration=30, outage_tolerance=0) | permit(length=1)
    case.start_pair(annotations=terms)
    settings = [f"--values={hooks.values()}", f"--set=image.registry={cluster.registry}/hippocampus:dev",
                "--set=store.type=redis,store.addresses={redis.example:6379}"]
    chart = ["hippocampus", hooks.checkout / "cluster/charts/hippocampus", *settings]
    require_refusal(cluster.client("helm", "upgrade", *chart, check=False), "would change from")
    case.note("apply another store")
    done = cluster.kubectl("apply", "--server-side", "--force-conflicts", "--filename=-", check=False,
                           stdin=cluster.client("helm", "template", *chart).stdout)
    for hook in HOOKS:
        require_refusal(done, f"this changes the store of {hook}")
    hooks.restart(LOCK)
    case.sleep(45)
    case.require_undisturbed("holder")
    case.delete("holder")
    return f"refused, and the holder ran on; then {case.expect_handover()}"
