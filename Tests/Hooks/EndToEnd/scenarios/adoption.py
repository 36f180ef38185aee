"""Adding the annotations to a running workload, with the commands of the page, never exceeds its limit."""

import json
import time

from case import is_running, require, scenario
from workloads import (
    LOCK_DOMAIN,
    LOCK_SIDECAR,
    application,
    beat_arguments,
    beat_script,
    container,
    cron_job,
    deployment,
    lock,
    permit,
    shell,
    stateful_set,
)

from .documents import run_command
from .releases import MISSING_IMAGE, MISSING_SECRET, expect_successor, replace, wait_until_blocked
from .rollouts import start, wait_for_rollout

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
    require("would be refused" in done.stderr, f"it was not refused: {done.stderr}")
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


def guarded(case, *containers, terms=None, replicas=1, **spec):
    terms = terms or lock(policy=None, expiration=60)
    return deployment(case.template(*containers, annotations=terms, **spec), replicas=replicas)


@scenario(limit=420)
def obstacles(case):
    """Each leaves the unguarded Pod running, with an Event."""
    old = start(case, deployment(unguarded(case), replicas=1))
    case.create("other", application(key="other"))
    case.wait_for_heartbeat(key="other")
    replace(case, guarded(case, application(image=MISSING_IMAGE)), "adopt with a wrong image")
    wait_until_blocked(case, "held by pod other")
    case.delete("other")
    wait_until_blocked(case, "pull")
    case.kubectl("create", "quota", "pods", "--hard=pods=1")
    case.wait("the quota's status", lambda: case.get("quota", "pods")["status"])
    changed = replace(case, guarded(case, initContainers=[application("--lifetime 1", name="init")]), "correct it")
    wait_until_blocked(case, "exceeded quota")
    case.require_undisturbed(old)
    case.kubectl("delete", "quota", "pods")
    gap = expect_successor(case, changed)
    return f"the old Pod outlasted a taken key, a wrong image and a quota; then overlap 0, gap {gap:.1f} s"


@scenario(limit=300)
def policy_refuses_the_sidecar(case):
    name = case.namespace
    common = {"apiVersion": "admissionregistration.k8s.io/v1", "metadata": {"name": name}}
    case.cleanup.callback(case.cluster.kubectl, "delete", "validatingadmissionpolicy,validatingadmissionpolicybinding", name)
    case.apply(
        common | {"kind": "ValidatingAdmissionPolicy", "spec": {
            "matchConstraints": {"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": name}}, "resourceRules": [
                {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}]},
            "validations": [{"message": "only our registry", "expression":
                             "object.spec.?initContainers.orValue([]).all(each, each.image.startsWith('images.test/'))"}]}},
        common | {"kind": "ValidatingAdmissionPolicyBinding", "spec": {"policyName": name, "validationActions": ["Deny"]}})
    old = start(case, deployment(unguarded(case), replicas=1))
    replace(case, guarded(case), "adopt")
    wait_until_blocked(case, "only our registry")
    case.require_undisturbed(old)
    return "the old Pod ran on, and an Event said why"


def adopt_without_egress(case, terms):
    """A missing Secret keeps the new Pod from being prepared until it is cut off."""
    old = start(case, deployment(unguarded(case), replicas=1))
    changed = replace(case, guarded(case, application(env=MISSING_SECRET), terms=terms), "adopt")
    new, = case.wait("the sidecar to run", lambda: [pod for pod in case.list("pods") if is_running(pod, LOCK_SIDECAR)])
    with case.partitioned(new["metadata"]["name"]):
        case.kill_sidecar(new["metadata"]["name"])
        case.wait_for_restart(new["metadata"]["name"], LOCK_SIDECAR)
        case.kubectl("create", "secret", "generic", "missing", "--from-literal=token=1")
        wait_until_blocked(case, "cannot reach the store")
        case.require_undisturbed(old)
    return f"the old Pod ran on, and an Event said why; then overlap 0, gap {expect_successor(case, changed):.1f} s"


@scenario(limit=360)
def blocked_egress(case):
    return adopt_without_egress(case, lock(policy=None, expiration=60))


@scenario(limit=360)
def blocked_egress_of_a_standby(case):
    return adopt_without_egress(case, lock(policy=None, expiration=60, standby="ready"))


@scenario(limit=300)
def key_is_changed(case):
    start(case, guarded(case, application(f"--linger {LINGER}")))
    old = case.wait_for_heartbeat().pod
    terms = lock("other", policy=None, expiration=60)
    replace(case, guarded(case, application(image=MISSING_IMAGE), terms=terms), "change the key, with a wrong image")
    wait_until_blocked(case, "pull")
    case.require_undisturbed(old)
    expect_successor(case, replace(case, guarded(case, application(f"--linger {LINGER}"), terms=terms), "correct it"))
    changed = case.note("undo")
    case.kubectl("rollout", "undo", "deployment/workload", "--to-revision=1")
    return f"there and back, overlap 0, longest gap {expect_successor(case, changed):.1f} s"


@scenario(limit=360)
def both_hooks_at_once(case):
    start(case, deployment(unguarded(case), replicas=1))
    init = [application("--lifetime 1", name="init")]
    changed = replace(case, guarded(case, terms=lock(expiration=60) | permit(1), initContainers=init), "adopt")
    return f"overlap 0, gap {expect_successor(case, changed):.1f} s"


@scenario(limit=360)
def second_hook_is_added(case):
    start(case, guarded(case, application(f"--linger {LINGER}")))
    changed = replace(case, guarded(case, terms=lock(expiration=60) | permit(1)), "add a permit")
    return f"overlap 0, gap {expect_successor(case, changed):.1f} s"


def add_a_hook_whose_key_is_taken(case, first, second, **spec):
    start(case, guarded(case, terms=first))
    case.create("other", application(key="other"), annotations=second, **spec)
    case.wait_for_heartbeat(key="other")
    replace(case, guarded(case, terms=first | second), "add the other hook")
    case.wait("an Event", lambda: case.events("workload").keys() & {"RolloutBlocked", "RevisionFailed"})
    pod = case.wait_for_heartbeat().pod
    case.sleep(30)
    require(case.wait_for_heartbeat().pod == pod, "the application did not stay")
    if not spec:
        case.require_undisturbed(pod)
    return f"the old revision runs, after a gap of {max(case.history().gaps(), default=0):.0f} s"


@scenario(limit=360)
def permit_is_added_and_taken_by_a_long_job(case):
    return add_a_hook_whose_key_is_taken(case, lock(policy=None, expiration=60), permit(1, policy=None), restartPolicy="Never")


@scenario(limit=360)
def permit_is_added_and_taken(case):
    return add_a_hook_whose_key_is_taken(case, lock(policy=None, expiration=60), permit(1, policy=None))


@scenario(limit=360)
def lock_is_added_and_taken(case):
    return add_a_hook_whose_key_is_taken(case, permit(1, policy=None), lock(policy=None, expiration=60))


@scenario(limit=360)
def refused_deployment_gets_its_own_key(case):
    case.create("other", application(key="other"))
    case.wait_for_heartbeat(key="other")
    case.apply(guarded(case))
    case.wait("a refusal", lambda: any(event["reason"] == "FailedCreate" for event in case.list("events")))
    changed = replace(case, guarded(case, terms=lock("own", policy=None, expiration=60)), "change the key")
    return f"it ran after {case.wait_for_heartbeat().start - changed:.0f} s"


@scenario(limit=360)
def more_replicas_than_permits(case):
    case.apply(deployment(unguarded(case), replicas=3))
    case.wait("all replicas to run", lambda: len(case.history().pods) == 3)
    replace(case, guarded(case, terms=permit(2, policy=None), replicas=3), "adopt")
    wait_until_blocked(case, "only 2 of 3 replicas")
    require(len(case.history().since(time.time() - 1)) == len(case.history().runs) == 3, "the application was disturbed")
    case.kubectl("scale", "deployment/workload", "--replicas=2")
    case.kubectl("rollout", "status", "deployment/workload", "--timeout=110s")
    return "an Event said to lower replicas, and the adoption then finished"
