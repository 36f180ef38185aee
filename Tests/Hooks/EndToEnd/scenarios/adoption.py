"""Adding the annotations to a running workload, with the commands of the page, never exceeds its limit."""

import json
import time

from case import require, scenario
from workloads import (
    LOCK_DOMAIN,
    application,
    beat_arguments,
    beat_script,
    container,
    cron_job,
    deployment,
    lock,
    shell,
    stateful_set,
)

from .documents import run_command
from .rollouts import wait_for_rollout

PAGE = "docs/how-to/adopt.md"
# Seconds that an unguarded application needs to stop.
LINGER = 8


def unguarded(case):
    return case.template(application(f"--linger {LINGER}"), annotations={})


def adopt(case, workload, example, limit):
    """Starts an unguarded workload, and runs the page's command for the Deployment `example` on it."""
    kind, replicas = workload["kind"].lower(), workload["spec"]["replicas"]
    case.apply(workload)
    wait_for_rollout(case, kind)
    case.wait("all replicas to run", lambda: len(case.history().pods) == replicas)
    changed = time.time()
    done = run_command(case, PAGE, f"kubectl patch deployment/{example}", {f"deployment/{example}": f"{kind}/workload"})
    require(done.returncode == 0 and "overlap" not in done.stderr, f"the patch failed or warned: {done.stderr}")

    def guarded_runs():
        return [run for run in case.history().runs if run.start > changed]

    case.wait("the guarded Pods to run", lambda: len(guarded_runs()) >= limit, timeout=150)
    wait_for_rollout(case, kind)
    case.sleep(5)
    history, guarded = case.history(), guarded_runs()
    for run in guarded:
        running = [other for other in history.runs if other.start <= run.start < other.end]
        require(len(running) <= limit, f"{len(running)} applications ran at once: {running}")
    require(len(guarded) == limit and all(run.end > time.time() - 2 for run in guarded), f"a holder was stopped: {guarded}")
    # The first guarded Pod has room once all but `limit - 1` of the others have stopped.
    stopped = sorted(run.end for run in history.runs if run.start <= changed)[-limit]
    return (f"all guarded after {max(run.start for run in guarded) - changed:.0f} s, never more than {limit}, "
            f"gap {min(run.start for run in guarded) - stopped:.1f} s")


@scenario(limit=300)
def one_replica(case):
    return adopt(case, deployment(unguarded(case), replicas=1), "writer", limit=1)


@scenario(limit=300)
def standbys(case):
    figures = adopt(case, deployment(unguarded(case), replicas=2), "ledger", limit=1)
    require(any(event["reason"] == "WaitingForUnguardedPods" for event in case.list("events")), "no Event explained the wait")
    return figures


@scenario(limit=300)
def stateful_set_with_standbys(case):
    return adopt(case, stateful_set(unguarded(case), replicas=2), "ledger", limit=1)


@scenario(limit=300)
def three_permits(case):
    strategy = {"rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0}}
    return adopt(case, deployment(unguarded(case), replicas=3, strategy=strategy), "solver", limit=3)


@scenario(limit=300)
def more_replicas_at_once(case):
    """Kubernetes would give them to the unguarded ReplicaSet."""
    workload = deployment(unguarded(case), replicas=1)
    case.apply(workload)
    first = case.wait_for_heartbeat().pod
    workload["spec"]["template"]["metadata"]["annotations"] = lock(policy=None, standby="ready")
    workload["spec"]["replicas"] = 2
    done = case.kubectl("apply", "--filename=-", stdin=json.dumps(workload), check=False)
    require("would scale the unguarded Pods from 1 to 2" in done.stderr, f"it was not refused: {done.stderr}")
    case.require_undisturbed(first)
    return "refused"


@scenario()
def command_that_cannot_be_looked_up(case):
    """The image is only on the node."""
    case.create("puller", application(key="other"), annotations={}, node=case.holder_node)
    case.wait_for_heartbeat(key="other")
    app = container(args=["/beat", *beat_arguments("app")], imagePullPolicy="Never")
    case.apply(deployment(case.template(app, annotations={}, node=case.holder_node), replicas=1))
    first = case.wait_for_heartbeat().pod
    done = run_command(case, PAGE, "kubectl patch deployment/writer", {"deployment/writer": "deployment/workload"})
    require("would stop the application" in done.stderr, f"it was not refused: {done.stderr}")
    case.require_undisturbed(first)
    return "refused"


@scenario(limit=360)
def running_cron_job(case):
    """The unguarded Job runs until after the next one is due."""
    run = container(command=shell(f"timeout 80 {beat_script('app')}; exit 0"))
    workload = cron_job(case.template(run, annotations={}, restartPolicy="Never"))
    case.apply(workload)
    case.wait_for_heartbeat(timeout=90)
    workload["spec"]["jobTemplate"]["spec"]["template"]["metadata"]["annotations"] = lock(policy=None)
    case.apply(workload)
    case.wait("the next Job to run", lambda: len(case.history().pods) == 2, timeout=150)
    require(f"{LOCK_DOMAIN}/managed" in case.pod(case.history().pods[1])["metadata"]["labels"], "the next Job is not guarded")
    case.history().require_no_overlap(pods=2)
    return f"overlap 0, gap {max(case.history().gaps()):.1f} s"
