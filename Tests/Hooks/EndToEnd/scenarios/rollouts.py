"""Rollouts, Services and drains work, or the workload gets a warning when it is applied."""

import json
import time

from case import container_status, is_ready, require, scenario
from workloads import (
    LABELS,
    LOCK_DOMAIN,
    PORT,
    SELECTOR,
    application,
    beat_script,
    deployment,
    disruption_budget,
    exec_action,
    lock,
    probe,
    service,
    stateful_set,
)

HOLDER_LABEL = f"{LOCK_DOMAIN}/holder"


def wait_for_rollout(case, kind):
    done = case.kubectl("rollout", "status", f"{kind}/workload", "--timeout=75s", check=False)
    require(done.returncode == 0, f"the rollout did not finish in 75 s: {done.stdout.splitlines()[-1:]} {done.stderr}")


def start(case, workload):
    """Applies a workload and returns the Pod that runs."""
    case.apply(workload)
    wait_for_rollout(case, workload["kind"])
    return case.wait_for_heartbeat(source="app").pod


def expect_rollout(case, workload):
    """Applies a workload with a changed template, and checks that its new revision takes over."""
    workload["spec"]["template"]["metadata"]["annotations"]["revision"] = "2"
    changed = case.note("change the template")
    case.apply(workload)
    wait_for_rollout(case, workload["kind"])
    seconds = time.time() - changed

    def new_revision_runs():
        pods = {pod["metadata"]["name"] for pod in case.list("pods") if "revision" in pod["metadata"]["annotations"]}
        return any(run.pod in pods and run.start > changed for run in case.history().since(time.time() - 1, "app"))

    case.wait("the new revision to run", new_revision_runs)
    history = case.history()
    # The Pods of a StatefulSet keep their names.
    history.require_no_overlap(pods=1 if workload["kind"] == "StatefulSet" else 2)
    return f"rolled in {seconds:.1f} s, overlap 0, longest gap {max(history.gaps()):.2f} s"


def roll(case, workload):
    start(case, workload)
    return expect_rollout(case, workload)


def helm(case, workload, *words):
    chart = case.folder / "chart"
    (chart / "templates").mkdir(parents=True, exist_ok=True)
    (chart / "Chart.yaml").write_text("apiVersion: v2\nname: web\nversion: 1.0.0\n")
    (chart / "templates/web.yaml").write_text(json.dumps(workload))
    case.note(f"helm {' '.join(words)}")
    return case.cluster.client("helm", *words, "web", chart, f"--namespace={case.namespace}", check=False)


def standby_template(case, *containers):
    return case.template(*containers, annotations=lock(policy=None, standby="ready"))


@scenario()
def default_deployment(case):
    return roll(case, deployment(case.template(application("--linger 1"), annotations=lock(policy=None)), replicas=1))


@scenario()
def deployment_that_may_not_wait(case):
    template = case.template(application("--linger 1"), annotations=lock(policy="deny"))
    return roll(case, deployment(template, replicas=1, strategy={"type": "Recreate"}))


@scenario()
def default_deployment_under_wait(case):
    return roll(case, deployment(case.template(application("--linger 1")), replicas=1))


@scenario()
def stateful_set_of_one(case):
    return roll(case, stateful_set(case.template(annotations=lock(policy=None)), replicas=1))


@scenario()
def stateful_set_with_ready_standby(case):
    return roll(case, stateful_set(standby_template(case), replicas=2))


@scenario(limit=240)
def deployment_with_ready_standby(case):
    """The standby passes probes of every kind, although its application does not run."""
    http, tcp = {"httpGet": {"port": "http", "path": "/health"}}, {"tcpSocket": {"port": PORT}}
    command = exec_action(beat_script("probe", "--lifetime 0.1"))
    workload = deployment(standby_template(
        case,
        application(f"--listen {PORT}", ports=[{"name": "http", "containerPort": PORT}],
                    startupProbe=probe(http), readinessProbe=probe(http), livenessProbe=probe(tcp)),
        application(name="worker", livenessProbe=probe(command), readinessProbe=probe(command))), replicas=2)
    start(case, workload)
    case.sleep(8)
    for pod in case.list("pods"):
        restarts = sum(container_status(pod, name)["restartCount"] for name in ("app", "worker"))
        require(is_ready(pod) and not restarts, f"{pod['metadata']['name']} is not Ready, or has {restarts} restarts")
    return expect_rollout(case, workload)


@scenario()
def service_follows_the_holder(case):
    def expect_endpoint(name):
        def endpoints():
            return [endpoint["targetRef"]["name"] for part in case.list("endpointslices")
                    for endpoint in part["endpoints"] or [] if endpoint["conditions"]["ready"]]
        case.wait(f"{name} to be the only endpoint", lambda: endpoints() == [name], timeout=30)
        address = case.get("service", "workload")["spec"]["clusterIP"]
        request = f"timeout 3 wget -q -O - http://{address}:{PORT}/ || true"
        case.wait(f"a response from {name}", lambda: name in case.execute(name, request), timeout=30)

    case.apply(service(LABELS | {HOLDER_LABEL: "true"}))
    app = application(f"--listen {PORT}", readinessProbe=probe({"httpGet": {"port": PORT}}))
    first = start(case, deployment(standby_template(case, app), replicas=2))
    expect_endpoint(first)
    # A fenced Pod stays Ready, so only the label takes it out of the Service.
    with case.partitioned(first):
        case.wait("another Pod to run", lambda: len(case.history().pods) == 2)
        second = case.history().pods[1]
        expect_endpoint(second)
    deleted = case.delete(second)
    case.wait_for_stop(second)
    expect_endpoint(case.wait_for_heartbeat().pod)
    case.history().require_no_overlap(pods=2)
    return f"followed a fencing and a deletion (within {time.time() - deleted:.0f} s), overlap 0"


@scenario(alone=True)
def drain_with_disruption_budget(case):
    case.apply(disruption_budget(maxUnavailable=1))
    holder = start(case, deployment(standby_template(case), replicas=2))
    node = case.pod(holder)["spec"]["nodeName"]
    case.cleanup.callback(case.cluster.kubectl, "uncordon", node)
    started = case.note(f"drain {node}")
    case.cluster.kubectl("drain", node, f"--pod-selector={SELECTOR}", "--delete-emptydir-data", "--timeout=60s")
    seconds = time.time() - started
    wait_for_rollout(case, "deployment")
    case.wait_for_heartbeat()
    case.history().require_no_overlap(pods=2)
    return f"drained in {seconds:.1f} s, overlap 0, longest gap {max(case.history().gaps()):.2f} s"


@scenario()
def warnings(case):
    def warnings_for(workload):
        return case.kubectl("create", "--dry-run=server", "--filename=-", stdin=json.dumps(workload)).stderr

    without_surge = {"rollingUpdate": {"maxSurge": 0, "maxUnavailable": 1}}
    never_rolling = [deployment(case.template(), replicas=2), stateful_set(case.template(), replicas=2),
                     deployment(case.template(), replicas=2, strategy=without_surge)]
    for workload in never_rolling:
        found = warnings_for(workload)
        require("standby" in found, f"a {workload['kind']} that can never roll got no advice: {found!r}")
    found = warnings_for(deployment(case.template(annotations=lock(policy="deny")), replicas=1))
    require("Recreate" in found, f"no warning says to set Recreate: {found!r}")
    # With Leases, a shorter expiration can cause a warning of its own.
    waiting, ready = lock(expiration=60), lock(policy=None, expiration=60, standby="ready")
    for workload in [deployment(case.template(annotations=waiting), replicas=1),
                     deployment(case.template(annotations=ready), replicas=2)]:
        found = warnings_for(workload)
        require(not found, f"a Deployment that rolls got a warning: {found!r}")
    return "4 workloads with a warning, 2 without"
