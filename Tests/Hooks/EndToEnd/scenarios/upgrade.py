"""Guarded Pods live through an upgrade from release 0.1.0, or from the revision that `make e2e FROM=REVISION` selects."""

import copy
import json
import pathlib
import time
from concurrent.futures import ThreadPoolExecutor

from case import require, scenario
from commands import ROOT, run
from installation import HOOKS
from workloads import KEY, application, deployment, lock, permit, shell

from .evictions import EXPIRATION, start
from .fallback import failures, revision_of
from .migrations import wait_until_serving
from .queueing import finish, job_of, lasting_job, named_job, wait_for_completion
from .witness import wait_for_witnesses

# Longer than a lock without a witness could last.
OUTAGE = 2.5 * EXPIRATION
LIMIT = 1500


def earlier_installation(case):
    """Returns an installation with the chart, the installer and the programs of the earlier revision."""
    earlier = copy.copy(case.cluster.hooks)
    earlier.checkout = pathlib.Path(run(ROOT / "scripts/build/revision").stdout.strip())
    earlier.programs = earlier.checkout / ".build/unoptimised"
    return earlier


def with_make(case, installation, tag):
    installation.make("install", f"TAG={tag}", f"VALUES={installation.values()}")


def with_helm(case, installation, tag):
    cluster = case.cluster
    case.cleanup.callback(cluster.client, "helm", "uninstall", "hippocampus", "--no-hooks", "--ignore-not-found")
    installation.make("images", "PUSH=1", f"TAG={tag}", f"ONLY={' '.join(HOOKS)}")
    cluster.client("helm", "upgrade", "--install", "hippocampus", installation.checkout / "cluster/charts/hippocampus",
                   "--wait", f"--values={installation.values()}", f"--set=image.registry={cluster.registry}/hippocampus:{tag}")


def webhook_images(case):
    return {pod["spec"]["containers"][0]["image"] for hook in HOOKS for pod in case.cluster.hooks.webhooks(hook)}


def pods_with_images(case, images):
    return {pod["metadata"]["name"] for pod in case.list("pods")
            if any(each["image"] in images for each in pod["spec"]["initContainers"])}


def queue(case, prefix, count, seconds, annotations, key):
    """Submits Jobs whose names are not in the order of submission, and returns those names."""
    names = [f"{prefix}{number}" for number in range(count, 0, -1)]
    case.apply(*(named_job(case, name, seconds, annotations, key=key) for name in names))
    return names


def require_jobs_in_order(case, key, names):
    history = case.history(key)
    history.require_no_overlap(pods=len(names))
    ran = [job_of(each.pod) for each in history.runs]
    require(ran == names, f"the Jobs should have run once each, as {names}, but ran as {ran}")


def require_first_runs(case, holders):
    """Fails unless the first runs of these Pods, given by key, go on, and no other Pod of their keys has run."""
    now = time.time()
    for key, names in holders.items():
        for name in names:
            case.wait_for_heartbeat(name, key=key, since=now, timeout=10)
        ran = sorted(each.pod for each in case.history(key).runs)
        require(ran == sorted(names), f"only the first runs of {names} should exist, found runs of {ran}")


def require_fallback(case, name):
    """Releases a version that crashes, and fails unless a fresh Pod of the old revision runs."""
    old, = case.history(name).pods
    case.kubectl("patch", f"deployment/{name}", "--type=json", "--patch=" + json.dumps(
        [{"op": "add", "path": "/spec/template/spec/containers/0/command", "value": shell("exit 1")}]))
    case.wait("the old revision to run again", lambda: [
        pod for pod in case.history(name).pods if pod != old and revision_of(pod) == revision_of(old)], timeout=120)
    case.wait("the Event", lambda: failures(case))
    case.history(name).require_no_overlap(pods=2)


def upgrade(case, install):
    hooks = case.cluster.hooks

    def install_and_wait(installation, tag):
        case.note(f"install the images with the tag {tag}")
        with hooks.on_first_node():
            install(case, installation, tag)
            hooks.wait_until_ready()

    case.cleanup.callback(hooks.install)
    hooks.make("uninstall")
    install_and_wait(earlier_installation(case), "earlier")
    old_images = webhook_images(case)
    case.cleanup.callback(case.kubectl, "delete", "deployments,jobs,pods", "--all", "--cascade=foreground")

    def guard(key, policy=None):
        return lock(key, policy, EXPIRATION)

    start(case, {"writer": (deployment, guard("writer")), "ledger": (None, guard("ledger")),
                 "shop": (deployment, guard("shop"))})
    case.start_standby("standby", application(key="ledger"), annotations=guard("ledger", "wait"))
    for name in ("permit-a", "permit-b"):
        case.create(name, application(key="permits"), annotations=permit(2, "permits"))
        case.wait_for_heartbeat(name, key="permits")
    case.start_standby("permit-c", application(key="permits"), annotations=permit(2, "permits"))
    # One queue stands still until the end. The other moves during the upgrade, with the replicas of both versions.
    lasting = lasting_job(case, "lasting", guard(KEY))
    # The replicas are on the other node, and a witness cannot share its holder's.
    lasting["spec"]["template"]["spec"]["nodeSelector"] = {"kubernetes.io/hostname": case.holder_node}
    case.apply(lasting)
    case.wait_for_heartbeat()
    standing = queue(case, "standing", 4, 2, guard(KEY), KEY)
    holders = {key: case.history(key).pods for key in ("writer", "ledger", "shop", "permits", KEY)}
    wait_for_witnesses(case, ["writer", "ledger", "shop", KEY])
    moving = []

    def refill():
        if len(moving) - len(case.history("moving").pods) < 3:
            moving.extend(queue(case, f"moving{len(moving)}x", 4, 5, permit(1, "moving", None), "moving"))

    def replace_replicas():
        install_and_wait(hooks, "later")
        case.wait("the old replicas to end", lambda: not old_images & webhook_images(case), timeout=180)

    refill()
    case.wait_for_heartbeat(key="moving")
    old_pods = pods_with_images(case, old_images)
    require(old_pods >= {name for names in holders.values() for name in names}, f"only {old_pods} have old sidecars")

    with ThreadPoolExecutor(1) as executor:
        upgrading = executor.submit(replace_replicas)
        case.wait("the upgrade", lambda: refill() or upgrading.done(), timeout=LIMIT)
        upgrading.result()
    case.wait("the moving queue to end", lambda: len(case.history("moving").pods) == len(moving), timeout=300)
    moved = {job_of(name) for name in pods_with_images(case, old_images)} & set(moving)
    require(moved != set(moving), "the queue was empty before the new replicas could admit one of its Pods")
    require_first_runs(case, holders)

    wait_for_witnesses(case, ["writer", "ledger", "shop", KEY])
    with case.api_server_killed():
        case.sleep(OUTAGE)
    hooks.wait_for_routing()
    require_first_runs(case, holders)

    require_fallback(case, "shop")
    # Old sidecars hand over to old and to new ones.
    finish(case)
    case.delete("ledger")
    case.delete("permit-a")
    case.kubectl("rollout", "restart", "deployment/writer")
    case.kubectl("rollout", "status", "deployment/writer", "--timeout=3m", timeout=200)
    case.wait_for_heartbeat("standby", key="ledger")
    case.wait_for_heartbeat("permit-c", key="permits")
    wait_for_completion(case, timeout=180)
    for key in ("writer", "ledger"):
        case.history(key).require_no_overlap(pods=2)
    case.history("permits").require_no_overlap(pods=3, limit=2)
    require_jobs_in_order(case, KEY, ["lasting", *standing])
    require_jobs_in_order(case, "moving", moving)
    return (f"the upgrade and {OUTAGE:.0f} s without the API server stopped no holder, overlap 0; "
            f"{len(standing) + len(moving)} Jobs ran in order, {len(moved)} of them with old sidecars; "
            "a release that crashed fell back")


@scenario(alone=True, store="leases", limit=LIMIT)
def replicas_that_migrate(case):
    """The earlier release lets one of them keep the lock. A restart hands it over, and then all run."""
    hooks = case.cluster.hooks
    case.cleanup.callback(hooks.install)
    hooks.make("uninstall")
    with hooks.on_first_node():
        with_make(case, earlier_installation(case), "earlier")
        hooks.wait_until_ready()
    case.apply(deployment(case.template(application(key="serving"), annotations=lock(unguarded_containers="app"),
                                        initContainers=[application("--lifetime 2", name="migrate")]), replicas=3))
    first = case.wait_for_heartbeat(key="serving", timeout=120).pod
    with hooks.on_first_node():
        with_make(case, hooks, "later")
        hooks.wait_until_ready()
    case.require_undisturbed(first, key="serving")
    restarted = case.note("restart")
    case.kubectl("rollout", "restart", "deployment/workload")
    wait_until_serving(case, 3, timeout=400)
    case.history().require_no_overlap(pods=4)
    return f"all three ran {time.time() - restarted:.0f} s after the restart, overlap 0"


@scenario(alone=True, store="leases", limit=LIMIT)
def by_helm(case):
    return upgrade(case, with_helm)


@scenario(alone=True, store="leases", limit=LIMIT)
def by_make_install(case):
    return upgrade(case, with_make)
