"""The off switch and its way back, with the commands of the page."""

import json
import time
from concurrent.futures import ThreadPoolExecutor

from case import require, scenario
from commands import wait_until
from installation import LOCK
from workloads import (
    KEY,
    LABELS,
    PORT,
    application,
    beat_script,
    container,
    cron_job,
    deployment,
    lock,
    service,
    shell,
    stateful_set,
)

from .availability import expect_webhook_alerts, without_webhooks
from .documents import run_command
from .evictions import fault
from .rollouts import HOLDER_LABEL, helm, wait_for_rollout
from .witness import kill_replicas, wait_for_witnesses

PAGE = "docs/how-to/turn-off.md"


def guard(case, position, kind, refusal=None, options=""):
    if position == "off":
        case.cleanup.callback(remove_policies, case)
    options += "" if case.cluster.hooks.store == "leases" else " --yes"
    done = run_command(case, PAGE, f"scripts/deploy/guard {position}", {"deployment/ledger": f"{kind}/workload {options}"})
    require(refusal in done.stderr if refusal else done.returncode == 0, f"guard {position}: {done.stdout}{done.stderr}")


def remove_policies(case):
    """Deletes the policies of `guard off` for this scenario, and waits until the API server no longer enforces them."""
    for policy in case.cluster.list("validatingadmissionpolicies", case.namespace, "hippocampus.kaidotio.github.io/guard=off"):
        if case.namespace in json.dumps(policy):
            case.cluster.kubectl("delete", "validatingadmissionpolicybindings,validatingadmissionpolicies",
                                 policy["metadata"]["name"], "--ignore-not-found")
    wait_until("the policies to end", lambda: not case.kubectl(
        "delete", "deployments", "--all", "--dry-run=server", check=False).returncode)


def start_standbys(case, build):
    app = application(f"--listen {PORT} --linger 3")
    workload = build(case.template(app, annotations=lock(policy=None, expiration=60, standby="ready")), replicas=2)
    case.apply(workload, service(LABELS | {HOLDER_LABEL: "true"}))
    wait_for_rollout(case, workload["kind"])
    case.wait_for_heartbeat()
    return workload


def expect_service(case, is_guarded):
    """Waits until the Service's only endpoint is the Pod that runs, and returns when that started."""
    run = case.wait_for_heartbeat()

    def endpoints():
        return [endpoint["targetRef"]["name"] for part in case.list("endpointslices")
                for endpoint in part["endpoints"] or [] if endpoint["conditions"]["ready"]]

    # The copy of a StatefulSet shows its application the name of the first Pod.
    name = run.pod if is_guarded else case.list("pods")[0]["metadata"]["name"]
    case.wait(f"{name} to be the only endpoint", lambda: endpoints() == [name])
    require(("initContainers" in case.pod(name)["spec"]) == is_guarded, f"{name} has the wrong containers")
    return run.start


def turn_on(case, workload):
    kind = workload["kind"].lower()
    guard(case, "on", kind)
    wait_for_rollout(case, kind)
    expect_service(case, is_guarded=True)
    difference = case.kubectl("diff", "--filename=-", stdin=json.dumps(workload), check=False)
    require(difference.returncode == 0, f"the workload was not restored: {difference.stdout}{difference.stderr}")
    case.history().require_no_overlap(pods=1)


@scenario(alone=True, limit=600)
def without_the_webhook(case):
    """The operator is paged, and a GitOps tool tries to put the manifest back."""
    workload = start_standbys(case, deployment)
    with without_webhooks(case):
        expect_webhook_alerts(case, timeout=270)
        started = time.time()
        guard(case, "off", "deployment")
        seconds = expect_service(case, is_guarded=False) - started
        for options in ([], ["--server-side", "--force-conflicts"]):
            case.kubectl("apply", *options, "--filename=-", stdin=json.dumps(workload))
        guard(case, "on", "deployment", refusal="nothing was changed")
        require(len(case.list("pods")) == 1, "there is more than one Pod")
        expect_service(case, is_guarded=False)
    turn_on(case, workload)
    return f"one unguarded Pod after {seconds:.0f} s, and back; overlap 0"


@scenario(alone=True, limit=420)
def another_workload_returns(case):
    """A GitOps tool restores the replicas of a Deployment with the same key, and then the webhook returns."""
    workload = deployment(case.template(annotations=lock(expiration=60)), replicas=1)
    green = json.loads(json.dumps(workload).replace('"workload"', '"green"'))
    case.apply(workload)
    case.wait_for_heartbeat()
    case.apply(green)
    case.wait("green's Pod", lambda: len(case.list("pods")) == 2)
    with without_webhooks(case):
        guard(case, "off", "deployment", refusal="these have the same key")
        case.kubectl("scale", "deployment/green", "--replicas=0")
        guard(case, "off", "deployment")
        unguarded = case.wait_for_heartbeat().pod
        case.apply(green)
    case.expect_alert("ExactlyOneGuardOff", timeout=180, namespace=case.namespace)
    case.wait("green's refusal", lambda: any(
        event["involvedObject"]["name"].startswith("green") and "is turned off" in event["message"]
        for event in case.list("events")))
    require([each["metadata"]["name"] for each in case.list("pods")] == [unguarded], "there is another Pod")
    guard(case, "on", "deployment")
    case.wait("a guarded Pod to run", lambda: len(case.history().pods) == 3)
    case.history().require_no_overlap(pods=3)
    return "green was refused and the alert fired; overlap 0"


@scenario(limit=300)
def helm_release(case):
    """The release can later lose its annotations, and change its replicas."""
    workload = deployment(case.template(annotations=lock(policy=None, expiration=60)), replicas=1)
    require(helm(case, workload, "install", "--wait").returncode == 0, "the installation failed")
    for count, position in enumerate(("off", "on"), start=2):
        guard(case, position, "deployment")
        case.wait("the next Pod to run", lambda: len(case.history().pods) == count)
    run_command(case, "docs/troubleshooting.md", "kubectl patch deployment/NAME", {"deployment/NAME": "deployment/workload"})
    workload["spec"]["template"]["metadata"]["annotations"] = {}
    done = helm(case, workload, "upgrade", "--wait")
    require(done.returncode == 0, done.stderr)
    case.wait("the unguarded release to run", lambda: len(case.history().pods) == 4)
    workload["spec"]["replicas"] = 0
    done = helm(case, workload, "upgrade")
    require(done.returncode == 0, done.stderr)
    case.history().require_no_overlap(pods=4)
    return "off, on and two upgrades, overlap 0"


@scenario(limit=300)
def workload_changes_meanwhile(case):
    """Nothing that is meant to stop the application leaves it running in silence, and a wrong image does not stop it."""
    case.apply(deployment(case.template(annotations=lock(policy=None, expiration=60)), replicas=1))
    wait_for_rollout(case, "deployment")
    guard(case, "off", "deployment")
    case.wait("the copy to run", lambda: len(case.history().pods) == 2)
    for words in (["scale", "--replicas=0"], ["patch", '--patch={"spec": {"replicas": 0}}'], ["delete"]):
        done = case.kubectl(*words, "deployment/workload", check=False)
        require(done.returncode and "guard on" in done.stderr, f"{words[0]} was not refused: {done.stderr}")
    copy, = (each["metadata"]["name"] for each in case.list("deployments") if each["metadata"]["name"] != "workload")
    done = case.kubectl("set", "image", f"deployment/{copy}", "app=images.test/missing:1", check=False)
    require("a wrong image would stop" in done.stderr, f"the copy's image was changed: {done.stderr}")
    case.kubectl("set", "image", "deployment/workload", "app=images.test/missing:1")
    guard(case, "off", "deployment", refusal="cannot be pulled")
    require(case.wait_for_heartbeat().pod == case.history().pods[1], "the copy was stopped")
    case.kubectl("set", "image", "deployment/workload", f"app={case.cluster.images.publish(case.namespace)}")
    guard(case, "off", "deployment")
    case.wait("the copy to run the new image", lambda: len(case.history().pods) == 3)
    guard(case, "on", "deployment")
    case.kubectl("scale", "deployment/workload", "--replicas=0")
    case.history().require_no_overlap(pods=3)
    return "3 requests were refused, and the copy outlasted a wrong image; overlap 0"


@scenario(limit=300)
def daemon_set(case):
    workload = deployment(case.template(annotations=lock(policy=None, expiration=60, standby="ready")), replicas=1)
    del workload["spec"]["replicas"]
    case.apply(workload | {"kind": "DaemonSet"})
    case.cleanup.callback(case.kubectl, "delete", "daemonset/workload")
    case.wait_for_heartbeat()
    for position in ("off", "on"):
        guard(case, position, "daemonset")
        pod = case.pod(case.wait_for_heartbeat().pod)
        require(("initContainers" in pod["spec"]) == (position == "on"), "the wrong containers")
    case.history().require_no_overlap(pods=3)
    return "off and back, overlap 0"


@scenario(limit=300)
def stateful_set_with_standbys(case):
    workload = start_standbys(case, stateful_set)
    case.start_standby("other")
    guard(case, "off", "statefulset", refusal="these have the same key")
    case.kubectl("delete", "pod", "other")
    guard(case, "off", "statefulset")
    expect_service(case, is_guarded=False)
    require(case.wait_for_heartbeat().pod == "workload-0", "the copy has another name than the first Pod")
    turn_on(case, workload)
    return "off and back, overlap 0"


@scenario(limit=420)
def cron_job_between_runs(case):
    run = container(command=shell(f"timeout 15 {beat_script('app')}; exit 0"))
    case.apply(cron_job(case.template(run, annotations=lock(policy=None), restartPolicy="Never")))
    case.wait_for_heartbeat(timeout=90)
    for count, position in enumerate(("off", "on"), start=2):
        guard(case, position, "cronjob")
        case.wait("the next Job", lambda: len(case.history().pods) == count, timeout=120)
        require(("initContainers" in case.pod(case.history().pods[-1])["spec"]) == (position == "on"), "the wrong containers")
    case.history().require_no_overlap(pods=3)
    return "off and back, overlap 0"


@scenario(alone=True, store="leases", limit=420)
def unreachable_holder(case):
    """Its kubelet is dead and its Pod was force-deleted, so only the Lease shows that it still runs."""
    workload = deployment(case.template(annotations=lock(expiration=60), node=case.holder_node), replicas=1)
    case.apply(workload)
    holder = case.wait_for_heartbeat().pod
    with without_webhooks(case), fault(case, "stop the kubelet", case.cluster.stop_kubelet, case.cluster.start_kubelet):
        case.wait("the node's taint", lambda: case.cluster.get("node", case.holder_node)["spec"].get("taints"), timeout=90)
        guard(case, "off", "deployment", refusal=f"Pod {holder} may still run")
        case.delete(holder, "--force", "--grace-period=0")
        guard(case, "off", "deployment", refusal=f"Pod {holder} may still run")
        require(len(case.list("deployments")) == 1, "the refused command started a copy")
        case.require_undisturbed(holder)
    return "refused twice, and nothing was changed"


@scenario(alone=True, store="leases", limit=600)
def holder_that_writes_rarely(case):
    """Its kubelet has only just stopped, and its witness keeps it running long after its last write."""
    workload = deployment(case.template(annotations=lock(expiration=60)), replicas=1)
    case.apply(workload)
    holder = case.wait_for_heartbeat().pod
    node = case.pod(holder)["spec"]["nodeName"]
    case.sleep(70)
    case.note("stop the kubelet")
    case.cluster.stop_kubelet(node)
    case.cleanup.callback(case.cluster.start_kubelet, node)
    # A replacement would make the holder give way at once.
    case.kubectl("scale", "deployment/workload", "--replicas=0")
    case.cluster.kubectl("cordon", node)
    case.cleanup.callback(case.cluster.kubectl, "uncordon", node)
    case.cleanup.callback(remove_policies, case)
    case.delete(holder, "--force", "--grace-period=0")
    done = run_command(case, PAGE, "scripts/deploy/guard off", {"deployment/ledger": "deployment/workload"})
    require(f"Pod {holder} is gone, but the store names it" in done.stdout, f"it did not wait: {done.stdout}{done.stderr}")
    if done.returncode:
        require("may still run" in done.stderr and len(case.list("deployments")) == 1, f"it failed otherwise: {done.stderr}")
        return "it waited, and then refused because the node had become unreachable"
    case.wait("the unguarded Pod to run", lambda: len(case.history().pods) >= 2)
    case.history().require_no_overlap(pods=2)
    return "it waited until the holder had released, overlap 0"


@scenario(alone=True, limit=420)
def copy_is_force_deleted(case):
    """Its kubelet has stopped, and the operator force-deletes a Pod that stays terminating."""
    case.apply(deployment(case.template(annotations=lock(expiration=60), node=case.holder_node), replicas=1))
    case.wait_for_heartbeat()
    guard(case, "off", "deployment")
    case.wait("the unguarded Pod to run", lambda: len(case.history().pods) == 2)
    unguarded = case.history().pods[-1]
    with fault(case, "stop the kubelet", case.cluster.stop_kubelet, case.cluster.start_kubelet), ThreadPoolExecutor() as pool:
        command = pool.submit(guard, case, "on", "deployment", refusal="removed before its kubelet reported its end")
        case.wait_for_pod(unguarded, "to be deleted", lambda pod: "deletionTimestamp" in pod["metadata"])
        case.sleep(5)
        case.delete(unguarded, "--force", "--grace-period=0")
        command.result()
        require(not case.list("pods"), "a guarded Pod was admitted")
    case.wait("the unguarded Pod to end", lambda: not case.history().since(time.time() - 2))
    guard(case, "on", "deployment")
    case.wait("a guarded Pod to run", lambda: len(case.history().pods) == 3)
    case.history().require_no_overlap(pods=3)
    return "refused while the copy ran; overlap 0"


@scenario(alone=True, store="leases", limit=600)
def holder_is_known_to_have_stopped(case):
    """Its node and its witness have died, so its lock outlasts the off switch."""
    case.apply(deployment(case.template(annotations=lock(policy=None, expiration=60)), replicas=0))
    case.cluster.kubectl("cordon", case.standby_node)
    case.kubectl("scale", "deployment/workload", "--replicas=1")
    holder = case.wait_for_heartbeat().pod
    case.cluster.kubectl("uncordon", case.standby_node)
    (witness,) = wait_for_witnesses(case, [KEY])
    with fault(case, "kill the node", case.cluster.kill_node, case.cluster.start_node):
        kill_replicas(case, [witness])
        case.delete(holder, "--force", "--grace-period=0")
    guard(case, "off", "deployment", options=f"--stopped {holder}")
    case.wait("the unguarded Pod to run", lambda: len(case.history().pods) == 2)
    guard(case, "on", "deployment", refusal="an earlier Pod still has the lock")
    case.wait_for_heartbeat()
    case.cluster.kubectl("exec", f"deployment/{LOCK}", f"--namespace={LOCK}", "--", f"/{LOCK}", "release", "--force",
                         f"{case.namespace}/{KEY}")
    guard(case, "on", "deployment")
    case.wait("a guarded Pod to run", lambda: len(case.history().pods) == 3)
    case.history().require_no_overlap(pods=3)
    return "the copy ran on until the lock was released; overlap 0"
