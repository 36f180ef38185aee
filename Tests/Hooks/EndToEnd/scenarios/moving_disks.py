"""A disk follows its Pod from a dead node if its driver's detach revokes access, and no Pod gets a revoked mount."""

import contextlib
import datetime
import functools
import itertools
import json
import time

from case import is_ready, require, scenario
from commands import ROOT
from csi.devices import UNATTACHED, UNLISTED
from csi.storage import Storage
from installation import LOCK
from workloads import FOLDER, LABELS, container, deployment, lock, shell, stateful_set

from .disks import check_disk, pods_by_workload
from .evictions import EXPIRATION, LIMIT, deploy, fault, without_writable_host_path
from .off_switch import guard

# Writes a file a second to each disk, and lists it in the scenario's folder once it is on the disk.
WRITER = """
    trap 'exit 0' TERM
    while sleep 1; do
      for disk in $(ls /data); do
        file=$POD-$(date +%s)-$RANDOM
        echo $file | dd of=/data/$disk/$file conv=fsync 2>/dev/null && echo $file >>{folder}/$disk.flushed
      done
    done"""
START_SECONDS = 300
# Kubernetes detaches a disk by itself six minutes after its Pod is gone.
LONG_OUTAGE = 480
FENCES = "hippocampus.kaidotio.github.io/fenced-disks"


def writer(name, disks, key=None):
    """Returns a container. With a key, it also writes heartbeats."""
    beat = f"/beat --file {FOLDER}/{key} --name $POD/app &" if key else ""
    app = container(name, command=shell(beat + WRITER.format(folder=FOLDER)))
    app["volumeMounts"] += [{"name": disk["name"], "mountPath": f"/data/{disk['name']}"} for disk in disks]
    return app


def workload(case, name, build, *disks, annotations=None, replicas=1, containers=(), **spec):
    """Returns a workload that has the three annotations, unless others are given."""
    annotations = lock(name, None, EXPIRATION) if annotations is None else annotations
    template = case.template(writer("app", disks, name), *containers, annotations=annotations, volumes=disks, **spec)
    template["metadata"]["labels"] = labels = LABELS | {"workload": name}
    built = build(template, replicas)
    built["metadata"]["name"], built["spec"]["selector"] = name, {"matchLabels": labels}
    return built


@contextlib.contextmanager
def cordoned(case, node):
    case.cluster.kubectl("cordon", node)
    try:
        yield
    finally:
        case.cluster.kubectl("uncordon", node)


def start_on_holder_node(case, *workloads):
    with cordoned(case, case.standby_node):
        case.apply(*workloads)
        for each in workloads:
            case.wait_for_heartbeat(key=each["metadata"]["name"], timeout=START_SECONDS)
    case.sleep(15)


def uids(case):
    return {name: {pod["metadata"]["uid"] for pod in pods} for name, pods in pods_by_workload(case).items()}


def problems(case):
    return json.dumps([report["status"].get("problems") for report in case.list("locks")])


def wait_for_new_run(case, name, since, timeout):
    """Returns when the first process of a key began that did so after an instant."""
    return case.wait(f"a new run of {name}", lambda: next(
        (run.start for run in case.history(name).runs if run.start > since), None), timeout, 0.5)


def require_one_run_at_a_time(case, *names):
    """A StatefulSet's Pods have the same name, so this compares processes."""
    for name in names:
        runs = case.history(name).runs
        require(all(old.end < new.start for old, new in itertools.pairwise(runs)), f"{name} has run twice at once: {runs}")


def fences(case):
    metadata = case.cluster.get("node", case.holder_node)["metadata"]
    return [fields[FENCES] for fields in (metadata["labels"], metadata.get("annotations", {})) if FENCES in fields]


def wait_for_refused_attachment(case):
    case.wait("an Event that says why the backup waits", lambda: any(
        "may still have its stale mount" in event.get("message", "") for event in case.list("events")), START_SECONDS)


def check_disks(case, storage, spared=()):
    """Ends the workloads, and returns the figures."""
    case.sleep(10)
    storage.remove_workloads()
    reused = storage.reused_mounts() - set(spared)
    require(not reused, f"Pods have started on the revoked mounts of {sorted(reused)}")
    case.wait("the fences to be lifted", lambda: not fences(case), START_SECONDS)
    names = {image.stem for image in case.folder.glob("*.img")} - set(spared)
    flushed = sum(check_disk(case, name) for name in sorted(names))
    return f"none of {flushed} flushed files was lost, and {len(names)} file systems are clean"


def steps_of_failover(case, failed, names):
    """Describes when Kubernetes tainted the node, and when the workloads had their new Pods."""
    def since_failure(timestamp):
        return f"{datetime.datetime.fromisoformat(timestamp).timestamp() - failed:.0f}"

    taints = case.cluster.get("node", case.holder_node)["spec"]["taints"]
    tainted = next(taint["timeAdded"] for taint in taints if taint["effect"] == "NoExecute")
    pods = pods_by_workload(case)
    created = sorted(pod["metadata"]["creationTimestamp"] for name in names for pod in pods[name])
    return f"taint after {since_failure(tainted)} s, new Pods after {since_failure(created[0])} to {since_failure(created[-1])} s"


def fail_over(case, storage, text, begin, end):
    logged, shared = storage.disk("logged"), storage.disk("shared")
    moving = [
        workload(case, "deployment", deployment, storage.disk("deployment")),
        workload(case, "stateful", stateful_set, storage.disk("stateful")),
        workload(case, "two-disks", stateful_set, storage.disk("first"), storage.disk("second")),
        workload(case, "one-pod", deployment, storage.disk("one-pod", mode="ReadWriteOncePod"), terminationGracePeriodSeconds=0),
        workload(case, "logged", stateful_set, logged, containers=[writer("logger", [logged])],
                 annotations=lock("logged", None, EXPIRATION, unguarded_containers="logger"))]
    staying = [
        workload(case, "unlisted", deployment, storage.disk("unlisted", UNLISTED)),
        workload(case, "no-grace", deployment, storage.disk("no-grace", UNLISTED), terminationGracePeriodSeconds=0),
        workload(case, "unlisted-set", stateful_set, storage.disk("unlisted-set", UNLISTED)),
        workload(case, "unattached", deployment, storage.disk("unattached", UNATTACHED)),
        workload(case, "shared", stateful_set, shared),
        workload(case, "neighbour", deployment, shared, annotations={}),
        workload(case, "twin", stateful_set, storage.disk("twin"), annotations={})]
    moved, stayed = ([each["metadata"]["name"] for each in group] for group in (moving, staying))
    with cordoned(case, case.standby_node):
        deploy(case, {"diskless": (without_writable_host_path(case, "diskless"), lock("diskless", None, EXPIRATION))})
    start_on_holder_node(case, *moving, *staying)
    before = uids(case)
    with fault(case, text, begin, end) as failed:
        seconds = {name: wait_for_new_run(case, name, failed, 2 * LIMIT) - failed for name in (*moved, "diskless")}
        case.sleep(max(failed + 130 - time.time(), 0))
        during, reported = uids(case), problems(case)
        steps = steps_of_failover(case, failed, seconds)
        early = [name for name in stayed if case.history(name).runs[-1].start > failed]
        in_use = json.dumps(case.cluster.get("node", case.holder_node)["status"]["volumesInUse"])
    for name in stayed:
        case.wait_for_heartbeat(key=name, timeout=START_SECONDS)
    figures = ", ".join(f"{name} {value:.0f} s" for name, value in seconds.items()) + f" ({steps}); " + check_disks(case, storage)

    require(not early, f"{early} started again while their node was gone")
    require(all(before[name] <= during[name] for name in stayed), f"Pods were removed: {before} {during}")
    require(all(before[name] == during[name] for name in ("neighbour", "twin")), "an unguarded Pod was replaced")
    require(all(f"/{name}.img" in in_use for name in ("unlisted", "unlisted-set", "shared", "twin")), f"released: {in_use}")
    for words in (f"claim unlisted has the driver {UNLISTED}", f"claim unlisted-set has the driver {UNLISTED}",
                  f"claim unattached has the driver {UNATTACHED}", "also uses its claim shared",
                  "would detach its claim no-grace"):
        require(words in reported, f"no Lock says {words!r}: {reported}")
    require_one_run_at_a_time(case, *seconds, *stayed)
    require(max(seconds.values()) <= LIMIT, f"a failover took more than {LIMIT} s: {figures}")
    return f"ran again after: {figures}"


@scenario(alone=True, limit=1200)
def power_loss(case):
    storage = Storage(case)
    return fail_over(case, storage, "cut the node's power", storage.power_off, storage.power_on)


@scenario(alone=True, limit=1200)
def cut_off_node(case):
    return fail_over(case, Storage(case), "cut the node off", case.cluster.cut_off, case.cluster.reconnect)


class Fit:
    """Decides with labels on which nodes each workload fits. At first that is only the holder's."""

    def __init__(self, case):
        self._case = case

    def selector(self, name):
        self._case.cluster.kubectl("label", "node", self._case.holder_node, f"fits.test/{name}=yes")
        self._case.cleanup.callback(self._case.cluster.kubectl, "label", "nodes", "--all", f"fits.test/{name}-")
        return {"nodeSelector": {f"fits.test/{name}": "yes"}}

    def allow_other_node(self, *names):
        self._case.cluster.kubectl("label", "node", self._case.standby_node, *(f"fits.test/{name}=yes" for name in names))

    def forbid_other_node(self, name):
        self._case.cluster.kubectl("label", "node", self._case.standby_node, f"fits.test/{name}-")


def wait_for_deletion(case, before):
    gone = set().union(*before.values())
    case.wait("the forced deletions", lambda: gone.isdisjoint(set().union(*uids(case).values())), timeout=2 * LIMIT)


def refuse_patches(case, *conditions):
    """Refuses the hook's patches of Nodes for which a CEL condition holds. Returns a function that ends that."""
    common = {"apiVersion": "admissionregistration.k8s.io/v1", "metadata": {"name": case.namespace}}
    rule = {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["UPDATE"], "resources": ["nodes/status"]}
    remove = functools.partial(case.cluster.kubectl, "delete", "validatingadmissionpolicies,validatingadmissionpolicybindings",
                               case.namespace, "--ignore-not-found")
    case.cleanup.callback(remove)
    case.cluster.apply(
        common | {"kind": "ValidatingAdmissionPolicy", "spec": {"matchConstraints": {"resourceRules": [rule]}, "validations": [{
            "expression": f"!request.userInfo.username.endsWith(':{LOCK}') || !({' || '.join(conditions)})",
            "message": "the provider manages this node"}]}},
        common | {"kind": "ValidatingAdmissionPolicyBinding",
                  "spec": {"policyName": case.namespace, "validationActions": ["Deny"]}})
    return remove


def cel_for_release(claim):
    return " != ".join(f"{each}.status.?volumesInUse.orValue([]).exists(name, name.endsWith('/{claim}.img'))"
                       for each in ("object", "oldObject"))


def cel_for_fence(claim):
    return f"object.metadata.?annotations[?'{FENCES}'].orValue('').contains('/{claim}.img')"


def attached_claims(case):
    """Returns the claims whose disks are attached to the holder's node."""
    volumes = {each["spec"]["source"]["persistentVolumeName"] for each in case.cluster.list("volumeattachments")
               if each["spec"]["nodeName"] == case.holder_node}
    return {claim["metadata"]["name"] for claim in case.list("pvc") if claim["spec"]["volumeName"] in volumes}


@scenario(alone=True, limit=1500)
def long_outage(case):
    """The node is cut off until Kubernetes has detached what it can, and then is the only one where most Pods fit."""
    storage, fit = Storage(case), Fit(case)
    kinds = {"deployment": deployment, "stateful": stateful_set, "leaderless": stateful_set, "refused": stateful_set,
             "back-again": deployment}
    unfenced = {"unfenced": deployment, "unfenced-set": stateful_set}
    late = storage.disk("late")
    refuse_patches(case, cel_for_release("refused"), *map(cel_for_fence, unfenced))
    start_on_holder_node(
        case, *(workload(case, name, build, storage.disk(name), **fit.selector(name))
                for name, build in (kinds | unfenced).items()),
        # Its second Pod waits for a node from before the outage.
        workload(case, "spare", deployment, storage.disk("spare", mode="ReadWriteOncePod"), replicas=2,
                 annotations=lock("spare", "wait", EXPIRATION), **fit.selector("spare")),
        # Kubernetes detaches its disk, and an unguarded Pod wants that on the old node.
        workload(case, "late", stateful_set, late, **fit.selector("late")),
        # Shows what happens without the hook's placement.
        workload(case, "control", stateful_set, storage.disk("control"), annotations={}, **fit.selector("control")))
    before = uids(case)
    with fault(case, "cut the node off", case.cluster.cut_off, case.cluster.reconnect) as cut:
        wait_for_deletion(case, {name: before[name] for name in (*kinds, "spare", "late")})
        case.delete("control-0", "--force", "--grace-period=0")
        case.wait("the successors", lambda: set(kinds) <= uids(case).keys())
        case.note("kill the leader and the other replica")
        for replica in case.cluster.hooks.webhooks():
            require(case.cluster.processes(replica, "webhook")[0].signal(), "a webhook was not running")
        fit.allow_other_node("leaderless", "refused", "back-again", *unfenced)
        allowed = time.time()
        leaderless = wait_for_new_run(case, "leaderless", cut, 2 * LIMIT) - allowed
        # The old node no longer lists this disk, and still has its mount.
        wait_for_new_run(case, "back-again", cut, LIMIT)
        case.sleep(10)
        fit.forbid_other_node("back-again")
        case.kubectl("delete", "pods", "--selector=workload=back-again")
        for words in ("may not release it", "cannot fence it", "the provider manages this node",
                      f"is kept off node {case.holder_node}"):
            case.wait(f"a Lock that says {words!r}", lambda words=words: words in problems(case))
        case.expect_alert("ExactlyOneNothingRuns", key="stateful", timeout=LONG_OUTAGE)
        refused = wait_for_new_run(case, "refused", cut, LONG_OUTAGE) - cut
        case.wait("the detach of the other disks", lambda: attached_claims(case) <= unfenced.keys(), timeout=LIMIT)
        case.kubectl("delete", "statefulset", "late")
        case.apply(workload(case, "backup", deployment, late, annotations={}, nodeName=case.holder_node))
        case.sleep(max(cut + LONG_OUTAGE - time.time(), 0))
        require(all(before[name] <= uids(case)[name] for name in unfenced), "a Pod was deleted without a fence")
        require(attached_claims(case) == unfenced.keys(), f"the old node has the disks {attached_claims(case)}")
        returned = time.time()
    back = {name: wait_for_new_run(case, name, returned, START_SECONDS) - returned
            for name in ("deployment", "stateful", "back-again", "spare", *unfenced)}
    wait_for_refused_attachment(case)
    require(not case.history("backup").runs, "an unguarded Pod has started on the disk of a guarded one")
    figures = check_disks(case, storage, spared=["control"])
    require(refused > 360, f"the disk whose release was refused moved after {refused:.0f} s")
    require_one_run_at_a_time(case, *kinds, *unfenced, "spare")
    control = "a revoked" if "control" in storage.reused_mounts() else "a fresh"
    return (f"a new leader moved a disk in {leaderless:.0f} s, and Kubernetes the refused one after {refused:.0f} s; all ran "
            f"{max(back.values()):.0f} s after the node's return; {figures}; "
            f"a Pod that was force-deleted by hand got {control} mount")


@scenario(alone=True, limit=900)
def refusal_ends(case):
    """The cluster refuses every patch of the Node, until an administrator does what the Lock says."""
    storage = Storage(case)
    kinds = {"deployment": deployment, "stateful": stateful_set}
    allow_patches = refuse_patches(case, "true")
    start_on_holder_node(case, *(workload(case, name, build, storage.disk(name)) for name, build in kinds.items()))
    before = uids(case)
    with fault(case, "cut the node off", case.cluster.cut_off, case.cluster.reconnect) as cut:
        case.wait("both Locks to quote the refusal", lambda: problems(case).count("the provider manages this node") == 2,
                  timeout=2 * LIMIT)
        case.sleep(15)
        require(uids(case) == before, f"Pods were replaced without a fence: {before} {uids(case)}")
        allowed = case.note("allow the patches")
        allow_patches()
        seconds = max(wait_for_new_run(case, name, cut, LIMIT) for name in kinds) - allowed
        case.wait("the Locks to forget the refusal", lambda: "provider" not in problems(case))
    require_one_run_at_a_time(case, *kinds)
    return f"both stayed, and ran {seconds:.0f} s after the refusal had ended; {check_disks(case, storage)}"


@scenario(alone=True, limit=1500)
def backup_on_the_old_node(case):
    """An unguarded Pod reaches the old node before that has unmounted, and the webhook restarts after the return."""
    storage, fit = Storage(case), Fit(case)
    disk, selector = storage.disk("data"), fit.selector("workload")
    start_on_holder_node(case, workload(case, "workload", stateful_set, disk, **selector))
    backup = workload(case, "backup", deployment, disk, annotations={}, **selector)
    with fault(case, "cut the node off", case.cluster.cut_off, case.cluster.reconnect) as cut:
        fit.allow_other_node("workload")
        wait_for_new_run(case, "workload", cut, 2 * LIMIT)
        case.sleep(5)
        fit.forbid_other_node("workload")
        case.delete("workload-0")
        case.wait("a Lock that names the old node", lambda: f"is kept off node {case.holder_node}" in problems(case))
        guard(case, "off", "statefulset", refusal=f"kubectl cordon {case.holder_node}")
        # Bound at once, so that its kubelet sees it together with the old Pod's deletion.
        backup["spec"]["template"]["spec"]["nodeName"] = case.holder_node
        case.apply(backup)
        returned = time.time()
    wait_for_refused_attachment(case)
    case.cluster.hooks.restart(LOCK)
    case.sleep(170)
    require(not storage.reused_mounts() and not case.history("backup").runs, "the backup has started on the revoked mount")
    require(case.history("workload").runs[-1].start < returned, "the application has started beside the backup")
    case.kubectl("delete", "deployment", "backup")
    ended = time.time()
    seconds = wait_for_new_run(case, "workload", returned, START_SECONDS) - ended
    require(not fences(case), f"the node still has the fences {fences(case)}")
    case.apply(backup)
    case.wait_for_heartbeat(key="backup", timeout=START_SECONDS)
    require_one_run_at_a_time(case, "workload")
    return f"the backup waited, and the application ran {seconds:.0f} s after its deletion; {check_disks(case, storage)}"


def finds_mount(case, claim):
    """Runs the check of the page on the holder's node."""
    check, = (line for line in (ROOT / "docs/concepts/failover.md").read_text().splitlines() if line.startswith("findmnt"))
    volume = case.get("pvc", claim)["spec"]["volumeName"]
    check = check.replace("HANDLE", str(case.folder / f"{claim}.img")).replace("VOLUME", volume)
    return bool(case.cluster.on_node(case.holder_node, "sh", "-c", check, check=False).stdout)


@scenario(alone=True, limit=1500)
def kubelet_restart(case):
    """The old node fails to unmount, and its kubelet restarts, after which it no longer lists the disk."""
    storage, fit = Storage(case), Fit(case)
    start_on_holder_node(case, workload(case, "workload", stateful_set, storage.disk("data"), **fit.selector("workload")))

    def is_listed():
        return "/data.img" in json.dumps(case.cluster.get("node", case.holder_node)["status"].get("volumesInUse"))

    with storage.busy("data", case.holder_node):
        with fault(case, "cut the node off", case.cluster.cut_off, case.cluster.reconnect) as cut:
            fit.allow_other_node("workload")
            wait_for_new_run(case, "workload", cut, 2 * LIMIT)
        case.wait("the old node to list the disk again", is_listed, START_SECONDS)
        restarted = case.note("restart the kubelet")
        case.cluster.stop_kubelet(case.holder_node)
        case.cluster.start_kubelet(case.holder_node)
        case.wait("the kubelet to forget the disk", lambda: not is_listed(), START_SECONDS)
        fit.forbid_other_node("workload")
        case.delete("workload-0")
        case.sleep(30)
        case.cluster.hooks.restart(LOCK)
        case.sleep(170)
        require(not storage.reused_mounts(), "the application has started on the revoked mount")
        require(fences(case) and case.history("workload").runs[-1].start < restarted, "the fence has ended without a reboot")
        require("Reboot the node" in problems(case), f"the Lock does not ask for a reboot: {problems(case)}")
        require(finds_mount(case, "data"), "the page's check misses the stale mount")
        storage.power_off(case.holder_node)
    rebooted = time.time()
    storage.power_on(case.holder_node)
    seconds = wait_for_new_run(case, "workload", rebooted, START_SECONDS) - rebooted
    require_one_run_at_a_time(case, "workload")
    return f"the application waited for the reboot, and ran {seconds:.0f} s after it; {check_disks(case, storage)}"


@scenario(alone=True, limit=900)
def early_return(case):
    """The node returns after the deletion, and before the release."""
    storage, fit = Storage(case), Fit(case)
    kinds = {"stays": deployment, "set-stays": stateful_set, "moves": deployment, "set-moves": stateful_set}
    start_on_holder_node(
        case, *(workload(case, name, build, storage.disk(name), **fit.selector(name)) for name, build in kinds.items()))
    before = uids(case)

    def reconnect(node):
        case.cluster.reconnect(node)
        # Its kubelet now races with the scheduler and the release.
        fit.allow_other_node("moves", "set-moves")

    with fault(case, "cut the node off", case.cluster.cut_off, reconnect):
        wait_for_deletion(case, before)
        returned = time.time()
    seconds = max(wait_for_new_run(case, name, returned, START_SECONDS) - returned for name in kinds)
    figures = check_disks(case, storage)
    require_one_run_at_a_time(case, *kinds)
    return f"all ran {seconds:.0f} s after the node's return; {figures}"


@scenario(alone=True, limit=900)
def return_to_a_free_lock(case):
    """The old Pod's sidecar can be quicker than its kubelet, which has yet to learn of the deletion."""
    storage = Storage(case)
    kinds = {"deployment": deployment, "statefulset": stateful_set}
    start_on_holder_node(case, *(workload(case, name, build, storage.disk(name)) for name, build in kinds.items()))
    with fault(case, "cut the node off", case.cluster.cut_off, case.cluster.reconnect) as failed:
        for name in kinds:
            wait_for_new_run(case, name, failed, 2 * LIMIT)
            case.kubectl("scale", f"{name}/{name}", "--replicas=0")
        case.wait("the successors to end", lambda: not case.list("pods"), timeout=LIMIT)
        returned = time.time()
    case.sleep(45)
    late = [run for name in kinds for run in case.history(name).runs if run.end > returned]
    require(not late, f"a deleted Pod has run on its revoked mount: {late}")
    return f"no deleted Pod ran again; {check_disks(case, storage)}"


MEMBERS = [f"workload-{number}" for number in range(3)]


def etcd_cluster(case, annotations):
    """Returns a headless Service, and a StatefulSet of three etcd members with a claim each."""
    def url(name, port):
        return f"http://{name}.workload.{case.namespace}.svc.cluster.local:{port}"

    script = f"""
        /beat --file {FOLDER}/$POD --name $POD/app &
        exec etcd-3.5 --name $POD --data-dir /data/etcd --listen-peer-urls http://0.0.0.0:2380 \\
          --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls {url("$POD", 2379)} \\
          --initial-advertise-peer-urls {url("$POD", 2380)} --election-timeout 3000 --heartbeat-interval 300 \\
          --initial-cluster {",".join(f"{name}={url(name, 2380)}" for name in MEMBERS)}"""
    app = container(image=case.cluster.images.publish_programs("etcd-member", "etcd-3.5", "etcdctl"), command=shell(script),
                    readinessProbe={"httpGet": {"path": "/health", "port": 2379}, "periodSeconds": 2, "timeoutSeconds": 10})
    app["volumeMounts"].append({"name": "data", "mountPath": "/data"})
    members = stateful_set(case.template(app, annotations=annotations), len(MEMBERS))
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}}
    members["spec"] |= {"podManagementPolicy": "Parallel",
                        "volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": claim}]}
    service = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "workload"},
               "spec": {"clusterIP": "None", "selector": LABELS, "publishNotReadyAddresses": True, "ports": [{"port": 2380}]}}
    return service, members


@scenario(alone=True, limit=1500)
def etcd_members(case):
    """Real etcd gets a key for each member, is updated and scaled, and loses the node of one member."""
    storage = Storage(case)
    for name in MEMBERS:
        storage.disk(f"data-{name}", size="400M")

    def wait_for_rollout():
        case.kubectl("rollout", "status", "statefulset/workload", f"--timeout={START_SECONDS}s", timeout=START_SECONDS + 30)
        case.wait("all members to be ready", lambda: sum(map(is_ready, case.list("pods"))) == len(MEMBERS), START_SECONDS)

    def etcdctl(member, arguments):
        return case.execute(member, f"etcdctl --command-timeout=30s {arguments}")

    with cordoned(case, case.holder_node):
        case.apply(*etcd_cluster(case, {}))
        wait_for_rollout()
        changed = case.note("add the annotations")
        warnings = case.apply(*etcd_cluster(case, lock("etcd-$(POD_NAME)", None, EXPIRATION)))
        require(not warnings, f"the annotations got warnings: {warnings}")
        wait_for_rollout()
        case.kubectl("rollout", "restart", "statefulset/workload")
        wait_for_rollout()
        downtimes = sorted((old.end, new.start) for name in MEMBERS
                           for old, new in itertools.pairwise(case.history(name).since(changed)))
        require(len(downtimes) == 2 * len(MEMBERS) and all(one[1] < other[0] for one, other in itertools.pairwise(downtimes)),
                f"two updates did not restart each member in turn: {downtimes}")
        case.kubectl("scale", "statefulset/workload", "--replicas=2")
        case.wait("the last member to end", lambda: not case.get("pod", MEMBERS[2]), timeout=120)
    with cordoned(case, case.standby_node):
        case.kubectl("scale", "statefulset/workload", "--replicas=3")
        wait_for_rollout()
    case.wait("a running Lock for each member", lambda: {
        report["status"]["key"]: report["status"]["state"] for report in case.list("locks")} == {
        f"etcd-{name}": "Running" for name in MEMBERS})
    etcdctl(MEMBERS[2], "put before 1")
    with fault(case, "cut the node off", case.cluster.cut_off, case.cluster.reconnect) as cut:
        case.sleep(20)
        etcdctl(MEMBERS[0], "put during 2")
        seconds = wait_for_new_run(case, MEMBERS[2], cut, 2 * LIMIT) - cut
        wait_for_rollout()
        values = etcdctl(MEMBERS[2], "get '' --prefix --print-value-only").split()
        require(values == ["1", "2"], f"the member that moved has the values {values}")
    case.sleep(20)
    restarted = [name for name in MEMBERS for run in case.history(name).runs if run.start > cut]
    require(restarted == MEMBERS[2:], f"these members have started since the cut: {restarted}")
    require_one_run_at_a_time(case, *MEMBERS)
    require(not storage.reused_mounts(), "a member has started on a revoked mount")
    require(seconds <= LIMIT, f"the failover took {seconds:.0f} s")
    return f"two updates restarted one member at a time; only the lost member moved, in {seconds:.0f} s; overlap 0"
