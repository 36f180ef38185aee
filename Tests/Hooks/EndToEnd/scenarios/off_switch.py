"""The off switch and its way back, with the commands of the page."""

import json
import time

from case import require, scenario
from workloads import LABELS, PORT, application, beat_script, container, cron_job, deployment, lock, service, shell, stateful_set

from .availability import expect_webhook_alerts, without_webhooks
from .documents import run_command
from .evictions import fault
from .rollouts import HOLDER_LABEL, wait_for_rollout

PAGE = "docs/how-to/turn-off.md"


def guard(case, position, kind, refusal=None):
    done = run_command(case, PAGE, f"scripts/deploy/guard {position}", {"deployment/ledger": f"{kind}/workload"})
    require(refusal in done.stderr if refusal else done.returncode == 0, f"guard {position}: {done.stdout}{done.stderr}")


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

    case.wait(f"{run.pod} to be the only endpoint", lambda: endpoints() == [run.pod])
    require(("initContainers" in case.pod(run.pod)["spec"]) == is_guarded, f"{run.pod} has the wrong containers")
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
            done = case.kubectl("apply", *options, "--filename=-", stdin=json.dumps(workload), check=False)
            require("is turned off" in done.stderr, f"the manifest was applied: {done.stdout}{done.stderr}")
        guard(case, "on", "deployment", refusal="nothing was changed")
        require(len(case.list("pods")) == 1, "there is more than one Pod")
        expect_service(case, is_guarded=False)
    turn_on(case, workload)
    return f"one unguarded Pod after {seconds:.0f} s, and back; overlap 0"


@scenario(limit=300)
def stateful_set_with_standbys(case):
    workload = start_standbys(case, stateful_set)
    case.start_standby("other")
    guard(case, "off", "statefulset", refusal="these have the same key")
    case.kubectl("delete", "pod", "other")
    guard(case, "off", "statefulset")
    expect_service(case, is_guarded=False)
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
        require(case.get("deployment", "workload")["spec"]["replicas"] == 1, "the refused command changed the Deployment")
        case.require_undisturbed(holder)
    return "refused twice, and nothing was changed"
