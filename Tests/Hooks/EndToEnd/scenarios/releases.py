"""A release that cannot start leaves the old application running, with the README's annotations and no strategy."""

import contextlib
import itertools
import json
import secrets
import statistics
import time

from case import require, scenario
from commands import run
from workloads import (
    FOLDER,
    LABELS,
    PORT,
    SELECTOR,
    application,
    beat_script,
    container,
    deployment,
    exec_action,
    lock,
    mounting,
    probe,
    service,
    shell,
)

from .availability import without_webhooks
from .rollouts import start, wait_for_rollout

MISSING_IMAGE = "images.test/missing:1"
MISSING_SECRET = [{"name": "TOKEN", "valueFrom": {"secretKeyRef": {"name": "missing", "key": "token"}}}]
PULL_SECONDS = 20


def annotations():
    return lock(policy=None, expiration=60)


def web(case, *containers, **spec):
    return deployment(case.template(*containers, annotations=annotations(), **spec), replicas=1)


def replace(case, workload, text):
    """Releases a template."""
    changed = case.note(text)
    patch = [{"op": "replace", "path": "/spec/template", "value": workload["spec"]["template"]}]
    case.kubectl("patch", "deployment/workload", "--type=json", f"--patch={json.dumps(patch)}")
    return changed


def blockages(case):
    """Returns the message of each report. A repeat only raises its Event's count."""
    return {(event["message"].lower(), event.get("series", {}).get("count"))
            for event in case.list("events") if event["reason"] == "RolloutBlocked"}


def wait_until_blocked(case, *texts, known=frozenset()):
    case.wait(f"an Event with {texts}", lambda: any(
        all(text in message for text in texts) for message, _ in blockages(case) - known), timeout=90)


def expect_successor(case, changed):
    """Returns the seconds for which nothing ran."""
    wait_for_rollout(case, "deployment")
    case.wait("the new revision to run", lambda: any(
        each.start > changed for each in case.history().since(time.time() - 1, "app")))
    case.history().require_no_overlap(pods=2)
    return max(case.history().gaps())


def survive_bad_releases(case, fields=None, **spec):
    def release(*others, **changes):
        return web(case, application(**(fields or {}), **changes), *others, **spec)

    old = start(case, release())
    second = container("second", image="images.test/second:1", command=["sleep", "999"])
    for name, workload, reason in (
            ("a wrong image", release(image=MISSING_IMAGE), "pull"),
            ("a missing Secret", release(env=MISSING_SECRET), "not found"),
            ("no room", release(resources={"requests": {"cpu": 6400}}), "insufficient cpu"),
            ("a wrong second image", release(second), "pull")):
        known = blockages(case)
        replace(case, workload, f"release {name}")
        wait_until_blocked(case, reason, known=known)
        case.require_undisturbed(old)
    case.kubectl("rollout", "undo", "deployment/workload", "--to-revision=1")
    wait_for_rollout(case, "deployment")
    case.require_undisturbed(old)
    replace(case, release(image=MISSING_IMAGE), "release a wrong image again")
    gap = expect_successor(case, replace(case, release(env=[{"name": "FIXED", "value": "1"}]), "correct it"))
    return f"the old Pod outlasted 5 bad releases and an undo; then overlap 0, gap {gap:.2f} s"


@scenario(limit=300)
def plain_pod(case):
    return survive_bad_releases(case)


@scenario(limit=420)
def pod_with_a_startup_probe(case):
    return survive_bad_releases(case, {"startupProbe": probe(exec_action("true"))})


@scenario(limit=420)
def pod_with_an_init_container(case):
    return survive_bad_releases(case, initContainers=[container("migrate", command=["true"])])


@scenario(limit=300, alone=True)
def webhook_down(case):
    old = start(case, web(case))
    with without_webhooks(case):
        changed = replace(case, web(case, application(env=[{"name": "NEW", "value": "1"}])), "release")
        case.wait("a refusal", lambda: any(event["reason"] == "FailedCreate" for event in case.list("events")))
        case.sleep(10)
        case.require_undisturbed(old)
    returned = time.time()
    gap = expect_successor(case, changed)
    return f"the old Pod ran on; rolled out {time.time() - returned:.0f} s after the webhook's return, gap {gap:.2f} s"


@contextlib.contextmanager
def registry_paused(case):
    def send(signal):
        run("pkill", f"-{signal}", "--full", f"^docker-registry serve {case.cluster.images.folder}/")
    send("STOP")
    try:
        yield
    finally:
        send("CONT")


@scenario(limit=240, alone=True)
def slow_pull(case):
    image = case.cluster.images.publish(f"slow-{secrets.token_hex(4)}", files={"/new": secrets.token_bytes(16)})
    start(case, web(case))
    with registry_paused(case):
        changed = replace(case, web(case, application(image=image)), "release")
        case.sleep(PULL_SECONDS)
    gap = expect_successor(case, changed)
    started = case.history().runs[-1].start - changed
    require(started >= PULL_SECONDS, f"the pull was not slow: the new Pod ran after {started:.0f} s")
    case.measure(gap)
    return f"the new Pod ran after {started:.0f} s, and nothing ran for {gap:.2f} s"


def running(case):
    return {each.pod for each in case.history().since(time.time() - 1, "app")}


def expect_advice(case, workload, reason):
    """The release stands still until its owner does what the Event says."""
    old = start(case, workload)
    case.kubectl("rollout", "restart", "deployment/workload")
    wait_until_blocked(case, reason, "recreate")
    case.require_undisturbed(old)
    changed = case.note("set Recreate")
    case.kubectl("patch", "deployment/workload", "--type=merge", "--patch",
                 json.dumps({"spec": {"strategy": {"type": "Recreate", "rollingUpdate": None}}}))
    return f"an Event said what to set; then overlap 0, gap {expect_successor(case, changed):.1f} s"


@scenario(limit=240)
def quota_without_room(case):
    case.kubectl("create", "quota", "pods", "--hard=pods=1")
    case.wait("the quota's status", lambda: case.get("quota", "pods")["status"])
    return expect_advice(case, web(case), "exceeded quota")


def with_volume(case, mode, **spec):
    return web(case, mounting(application()), volumes=[case.create_disk(mode)], **spec)


# As in many charts, this sends a new Pod to the other node.
SPREAD = {"podAntiAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 100, "podAffinityTerm": {
    "labelSelector": {"matchLabels": LABELS}, "topologyKey": "kubernetes.io/hostname"}}]}}


@scenario(limit=240)
def volume_for_one_node(case):
    start(case, with_volume(case, "ReadWriteOnce", affinity=SPREAD))
    changed = case.note("restart")
    case.kubectl("rollout", "restart", "deployment/workload")
    return f"rolled out on the volume's node, overlap 0, gap {expect_successor(case, changed):.2f} s"


@scenario(limit=360)
def volume_without_the_guard(case):
    """This shows that the volume of the other scenarios is really attached."""
    workload = with_volume(case, "ReadWriteOnce", affinity=SPREAD)
    workload["spec"]["template"]["metadata"]["annotations"] = {}
    start(case, workload)
    case.kubectl("rollout", "restart", "deployment/workload")
    case.wait("a Multi-Attach error", lambda: any("Multi-Attach" in event["message"] for event in case.list("events")))
    return "an unguarded release hangs on it"


@scenario(limit=300, alone=True)
def volume_on_a_drained_node(case):
    """The new Pod cannot join the old one on a cordoned node, and follows the volume when that is free."""
    old = start(case, with_volume(case, "ReadWriteOnce"))
    node = case.pod(old)["spec"]["nodeName"]
    case.cleanup.callback(case.cluster.kubectl, "uncordon", node)
    case.cluster.kubectl("cordon", node)
    changed = case.note("restart")
    case.kubectl("rollout", "restart", "deployment/workload")
    wait_until_blocked(case, "unschedulable", "recreate")
    case.require_undisturbed(old)
    case.cluster.kubectl("drain", node, f"--pod-selector={SELECTOR}", "--delete-emptydir-data", "--timeout=60s")
    return f"an Event said what to set; after a drain overlap 0, gap {expect_successor(case, changed):.1f} s"


@scenario(limit=300, alone=True)
def volume_is_drained_during_a_bad_release(case):
    """The Pod that cannot start must not take the volume to another node than the old revision's."""
    workload = with_volume(case, "ReadWriteOnce", affinity=SPREAD)
    start(case, workload)
    workload["spec"]["template"]["spec"]["containers"][0]["image"] = MISSING_IMAGE
    replace(case, workload, "release a wrong image")
    wait_until_blocked(case, "pull")
    for _ in range(2):
        old = case.wait_for_heartbeat().pod
        node = case.pod(old)["spec"]["nodeName"]
        case.cleanup.callback(case.cluster.kubectl, "uncordon", node)
        case.cluster.kubectl("drain", node, f"--pod-selector={SELECTOR}", "--delete-emptydir-data", "--timeout=60s")
        case.wait_for_heartbeat()
        case.cluster.kubectl("uncordon", node)
    case.history().require_no_overlap(pods=3)
    return f"the old revision ran after each of two drains, longest gap {max(case.history().gaps()):.0f} s"


@scenario(limit=240)
def pod_that_may_not_wait(case):
    workload = deployment(case.template(annotations=lock(policy="deny", expiration=60)), replicas=1)
    return expect_advice(case, workload, "lock already taken")


@scenario(limit=240)
def volume_for_one_pod(case):
    return expect_advice(case, with_volume(case, "ReadWriteOncePod"), "readwriteoncepod")


@scenario(limit=240)
def guard_is_removed(case):
    """The refusal's advice avoids the overlap."""
    workload = web(case, application("--linger 5"))
    start(case, workload)
    workload["spec"]["template"]["metadata"]["annotations"] = {}
    done = case.kubectl("apply", "--filename=-", stdin=json.dumps(workload), check=False)
    require(done.returncode and "may still run" in done.stderr and "Recreate" in done.stderr, f"no refusal: {done.stderr}")
    workload["spec"]["strategy"] = {"type": "Recreate", "rollingUpdate": None}
    changed = case.note("remove the annotations")
    require(not (warnings := case.apply(workload)), f"it still warns: {warnings}")
    return f"refused; with its advice overlap 0, gap {expect_successor(case, changed):.1f} s"


@scenario(limit=420)
def ten_good_releases(case):
    """Each old Pod runs its preStop hook. A client of the Service notes the time of each response."""
    hook = {"preStop": exec_action(beat_script("stop", "--lifetime 0.2"))}
    workload = web(case, application(f"--listen {PORT}", lifecycle=hook))
    workload["spec"]["template"]["metadata"]["labels"] = labels = LABELS | {"role": "server"}
    pods = [start(case, workload)]
    case.apply(service(labels))
    request = f"timeout 1 wget -q -O /dev/null http://{case.get('service', 'workload')['spec']['clusterIP']}:{PORT}/"
    script = f"while true; do {request} && cat /proc/uptime >> {FOLDER}/responses; sleep 0.05; done"
    case.create("client", container(command=shell(script)), annotations={})
    responses, waits = case.folder / "responses", []

    def response_times():
        return [float(line.split()[0]) for line in responses.read_text().splitlines()] if responses.exists() else []

    for _ in range(10):
        first = len(case.wait("a response", response_times)) - 1
        case.kubectl("rollout", "restart", "deployment/workload")
        wait_for_rollout(case, "deployment")
        pods.append(case.wait_for_heartbeat(source="app").pod)
        count = len(response_times())
        case.wait("further responses", lambda: len(response_times()) > count + 5)
        waits.append(max(after - before for before, after in itertools.pairwise(response_times()[first:])))
    history = case.history()
    history.require_no_overlap(pods=11)
    require(all(history.of(pod, "stop") for pod in pods[:-1]), "a preStop hook did not run")
    gap = statistics.median(history.gaps())
    case.measure(gap)
    return (f"overlap 0, median gap {gap:.2f} s; a client got no response for a median of {statistics.median(waits):.2f} s, "
            f"a mean of {statistics.mean(waits):.2f} s, and at most {max(waits):.2f} s")
