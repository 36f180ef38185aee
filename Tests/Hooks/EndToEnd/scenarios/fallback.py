"""A release that fails after the handover gives the key back to the old revision, and gets no second try."""

from case import has_condition, require, scenario
from installation import LOCK
from workloads import PORT, application, beat_script, container, deployment, lock, mounting, permit, probe, shell

from .evictions import fault
from .releases import SPREAD, annotations, replace, running, wait_until_blocked
from .rollouts import helm, start, wait_for_rollout

# Longer than the kubelet's next restart delays, and than the pause of a Pod that has given way.
WATCH_SECONDS = 70
EXITS = container(command=shell("echo the reason; exit 1"))


def release(case, *containers, terms=None, replicas=1, **spec):
    return deployment(case.template(*containers, annotations=terms or annotations(), **spec), replicas=replicas)


def revision_of(name):
    return name.rpartition("-")[0]


def failures(case):
    return [event for event in case.list("events")
            if event["reason"] == "RevisionFailed" and event["involvedObject"]["kind"] == "Deployment"]


def wait_for_fallback(case, old):
    """Returns the fresh Pod of the old revision that runs in place of one of `old`."""
    revision = revision_of(min(old))
    fresh, = case.wait("the old revision to run again", lambda: [
        name for name in running(case) - old if revision_of(name) == revision], timeout=100, interval=0.2)
    case.wait("the Event", lambda: failures(case))
    return fresh


def require_it_stays(case, seconds=WATCH_SECONDS):
    runs = len(case.history().runs)
    # The last heartbeat of the failed Pod counts as running for a second.
    case.sleep(1)
    before = running(case)
    require(before, "nothing runs")
    case.sleep(seconds)
    require(running(case) == before and len(case.history().runs) == runs, f"{before} did not stay: {case.history().runs}")
    done = case.kubectl("rollout", "status", "deployment/workload", "--timeout=1s", check=False)
    require(done.returncode, "the rollout counts as finished")


def fall_back(case, good, bad, limit=1):
    """Returns the figures, and the Pod that has failed."""
    start(case, good)
    case.wait("all Pods to run", lambda: len(running(case)) == limit)
    old = running(case)
    replace(case, bad, "release")
    fresh = wait_for_fallback(case, old)
    lost, = old - running(case)
    require_it_stays(case)
    case.history().require_no_overlap(pods=limit + 1, limit=limit)
    failed = [pod for pod in case.list("pods") if revision_of(pod["metadata"]["name"]) != revision_of(lost)]
    require(len(failed) == 1, f"{len(failed)} Pods of the failed revision are left")
    seconds = case.history().handover(lost, fresh)
    case.measure(seconds)
    return f"it cost 1 Pod of {limit} for {seconds:.0f} s, once; overlap 0", failed[0]["metadata"]["name"]


@scenario(limit=300)
def missing_program(case):
    return fall_back(case, release(case), release(case, container(command=["/missing"])))[0]


@scenario(limit=420)
def command_exits(case):
    """The failed Pod keeps its log, and a restart is the next try."""
    figures, failed = fall_back(case, release(case), release(case, EXITS))
    log = case.kubectl("logs", "--previous", failed).stdout
    require("the reason" in log, f"the log of the crash is gone: {log}")
    old = running(case)
    case.kubectl("rollout", "restart", "deployment/workload")
    wait_for_fallback(case, old)
    replace(case, release(case, application(env=[{"name": "FIXED", "value": "1"}])), "correct it")
    wait_for_rollout(case, "deployment")
    case.history().require_no_overlap(pods=3)
    return f"{figures}; a restart fell back again, and a correction rolled out"


@scenario(limit=420)
def command_exits_in_a_starved_container(case):
    """A hundredth of a core stretches the moment until it exits to more than a second, as an overloaded node does."""
    return fall_back_from_starved(case, "i=0; while [ $i -lt 6000 ]; do i=$((i + 1)); done; exit 1")


@scenario(limit=420)
def script_exits_in_a_starved_container(case):
    """Its shell rests while each short command runs."""
    return fall_back_from_starved(case, "for i in $(seq 30); do /bin/true; done; exit 1")


def fall_back_from_starved(case, script):
    slow = container(command=shell(script), resources={"limits": {"cpu": "10m"}})
    return fall_back(case, release(case), release(case, slow))[0]


@scenario(limit=480)
def second_release_during_the_handover(case):
    """Kubernetes would make room for it by giving up the old revision, which has no available Pod then."""
    def settling(workload):
        """A Pod is then Ready for a while before it is available."""
        return workload | {"spec": workload["spec"] | {"minReadySeconds": 3}}

    start(case, settling(release(case)))
    for delay in (0, 8, 17):
        old, = running(case)
        replace(case, settling(release(case, container(command=["false", str(delay)]))), "release")
        case.wait("the handover", lambda: old not in running(case), interval=0.1)
        case.sleep(delay)
        case.kubectl("rollout", "restart", "deployment/workload")
        last = f"Revision {case.get('deployment', 'workload')['metadata']['annotations']['deployment.kubernetes.io/revision']} "
        case.wait("the restart to fail", lambda: any(last in event["message"] for event in failures(case)), timeout=120)
        fresh = wait_for_fallback(case, {old})
        case.wait_for_pod(fresh, "to be Ready", lambda pod: has_condition(pod, "Ready"))
    require_it_stays(case, 30)
    case.history().require_no_overlap(pods=4)
    times = case.history().gaps()
    require(max(times) < 60, f"it was down for longer than a fallback: {times}")
    return f"3 of 3 pairs of releases fell back, each within {max(times):.0f} s; overlap 0"


@scenario(limit=360)
def second_release_with_a_large_surge(case):
    """Kubernetes then has room for it at once, but the Pod that is starting may be migrating data."""
    good = release(case)
    good["spec"]["strategy"] = {"rollingUpdate": {"maxSurge": 2, "maxUnavailable": 0}}
    old = start(case, good)
    slow = application(readinessProbe=probe({"exec": {"command": ["true"]}}, initialDelaySeconds=25))
    replace(case, release(case, slow), "release")
    starting, = case.wait("the handover", lambda: running(case) - {old})
    replace(case, release(case, EXITS), "release again")
    wait_for_fallback(case, {starting})
    require(case.history().of(starting)[0].seconds > 15, f"it was stopped while it started: {case.history().runs}")
    case.history().require_no_overlap(pods=3)
    return "the first release became available, and the second fell back to it; overlap 0"


@scenario(limit=360)
def correction_of_a_pod_that_is_never_ready(case):
    """Nothing changes at the end of the wait, so the hook has to wake the Deployment controller."""
    old = start(case, release(case))
    replace(case, release(case, application(readinessProbe=probe({"httpGet": {"port": PORT}}))), "release")
    case.wait("the handover", lambda: running(case) - {old})
    replace(case, release(case, application(env=[{"name": "FIXED", "value": "1"}])), "correct it")
    wait_until_blocked(case, "goes on by itself")
    case.kubectl("rollout", "status", "deployment/workload", "--timeout=100s")
    case.history().require_no_overlap(pods=3)
    return "the correction waited with an Event, and rolled out; overlap 0"


@scenario(limit=300)
def init_container_fails(case):
    return fall_back(case, release(case), release(case, initContainers=[container("migrate", command=["false"])]))[0]


@scenario(limit=360)
def crash_after_a_slow_init_container(case):
    """Neither the init container nor a native sidecar that runs on makes the Pod Ready, or keeps the key."""
    before = [container("helper", command=["/beat", "--file", "/dev/null"], restartPolicy="Always"),
              container("migrate", command=["sleep", "4"])]
    return fall_back(case, release(case), release(case, EXITS, initContainers=before))[0]


@scenario(limit=360)
def crash_before_a_probe_passes(case):
    ready = probe({"httpGet": {"port": PORT}})
    good = application(f"--listen {PORT}", startupProbe=ready, readinessProbe=ready)
    bad = container(command=shell(f"{beat_script('app', '--lifetime 3')}; exit 1"), startupProbe=ready, readinessProbe=ready)
    return fall_back(case, release(case, good), release(case, bad))[0]


@scenario(limit=420)
def liveness_probe_fails(case):
    """The kubelet restarts such a container at once, so it is never seen down. Its first run outlasts 15 seconds."""
    never = probe({"httpGet": {"port": PORT}})
    bad = application(readinessProbe=never, livenessProbe=never | {"periodSeconds": 8})
    figures, failed = fall_back(case, release(case), release(case, bad))
    runs = [run for run in case.history().of(failed) if run.seconds > 1]
    require(len(runs) == 1, f"it did not fall back at its first failure: {runs}")
    return figures


@scenario(limit=360)
def three_permits_and_a_large_surge(case):
    terms = permit(3, policy=None)
    good, bad = (release(case, app, terms=terms, replicas=3) for app in (application(), application("--lifetime 0.1")))
    good["spec"]["strategy"] = {"rollingUpdate": {"maxSurge": 3, "maxUnavailable": 0}}
    start(case, good)
    case.wait("all Pods to run", lambda: len(running(case)) == 3)
    old = running(case)
    replace(case, bad, "release")
    wait_for_fallback(case, old)
    require_it_stays(case, 40)
    require(len(case.history().pods) == 5, f"more than one Pod had a try: {case.history().pods}")
    return "one of three new Pods had a try, and cost one old Pod"


@scenario(limit=360)
def three_permits(case):
    terms = permit(3, policy=None)
    return fall_back(case, release(case, terms=terms, replicas=3), release(case, EXITS, terms=terms, replicas=3), limit=3)[0]


@scenario(limit=360)
def both_hooks(case):
    terms = lock(expiration=60) | permit(1)
    return fall_back(case, release(case, terms=terms), release(case, EXITS, terms=terms))[0]


@scenario(limit=360)
def volume_for_one_node(case):
    spec = {"volumes": [case.create_disk()], "affinity": SPREAD}
    return fall_back(case, release(case, mounting(application()), **spec), release(case, mounting(EXITS), **spec))[0]


@scenario(limit=360)
def helm_rolls_back(case):
    """The old revision runs long before Helm's timeout, and the rollback leaves it alone."""
    require(helm(case, release(case), "install", "--wait").returncode == 0, "the installation failed")
    done = helm(case, release(case, EXITS), "upgrade", "--rollback-on-failure", "--timeout=75s")
    require(done.returncode and "rolled back" in done.stderr, f"the release was not rolled back: {done.stdout}{done.stderr}")
    wait_for_rollout(case, "deployment")
    case.wait_for_heartbeat()
    case.history().require_no_overlap(pods=2)
    require(len(case.history().runs) == 2, f"the rollback restarted the application: {case.history().runs}")
    return f"down for {max(case.history().gaps()):.0f} s, and Helm rolled back"


@scenario(limit=360)
def running_pod_is_never_stopped(case):
    workload = release(case)
    workload["spec"]["progressDeadlineSeconds"] = 40
    old = start(case, workload)
    replace(case, release(case, application(readinessProbe=probe({"httpGet": {"port": PORT}}))), "release")
    wait_until_blocked(case, "is not ready")
    require(running(case) != {old} and len(case.history().runs) == 2, f"it did not run on: {case.history().runs}")
    require(not failures(case), "it counts as failed")
    return "it ran on, and an Event said so"


@scenario(limit=300)
def crash_beside_a_container_that_runs(case):
    start(case, release(case))
    replace(case, release(case, application(), EXITS | {"name": "second"}), "release")
    wait_until_blocked(case, "no pod is available", "container second has crashed", "undo")
    case.sleep(20)
    require(running(case) and len(case.history().runs) == 2, f"it did not run on: {case.history().runs}")
    return "it ran on, and an Event named the container"


@scenario(limit=420, alone=True)
def new_leader_and_new_pod(case):
    """Only the store remembers the failure."""
    old = {start(case, release(case))}
    replace(case, release(case, EXITS), "release")
    fresh = wait_for_fallback(case, old)
    case.cluster.hooks.restart(LOCK)
    failed, = (pod["metadata"]["name"] for pod in case.list("pods") if pod["metadata"]["name"] != fresh)
    case.delete(failed)
    case.cluster.hooks.restart(LOCK)
    require_it_stays(case, 45)
    require(running(case) == {fresh}, "the revision got another try")
    return "no second try"


def lose_the_successor(case, terms):
    """The successor's node dies while the old application shuts down."""
    def preferring(node):
        term = {"matchFields": [{"key": "metadata.name", "operator": "In", "values": [node]}]}
        return {"nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 10, "preference": term}]}}

    case.cluster.kubectl("cordon", case.holder_node)
    try:
        old = start(case, release(case, application("--linger 8"), terms=terms, affinity=preferring(case.holder_node)))
    finally:
        case.cluster.kubectl("uncordon", case.holder_node)
    replace(case, release(case, terms=terms, node=case.holder_node), "release")
    case.wait_for_pod(old, "to terminate", lambda pod: "deletionTimestamp" in pod["metadata"])
    with fault(case, "kill the successor's node", case.cluster.kill_node, case.cluster.start_node):
        fresh = case.wait("the old revision to run again", lambda: running(case) - {old}, timeout=100, interval=0.2).pop()
        require(revision_of(fresh) == revision_of(old), f"{fresh} is not of the old revision")
        seconds = case.history().handover(old, fresh)
    case.kubectl("rollout", "status", "deployment/workload", "--timeout=110s")
    case.history().require_no_overlap(pods=2)
    return f"the old revision ran after {seconds:.0f} s, and the rollout finished when the node was back; overlap 0"


@scenario(limit=480, alone=True)
def node_dies_with_a_permit(case):
    return lose_the_successor(case, permit(1, policy=None))


@scenario(limit=480, alone=True)
def node_dies_with_a_lock(case):
    return lose_the_successor(case, annotations())


@scenario(limit=420)
def crash_never_counts_as_available(case):
    """Without a readiness probe, the kubelet counts each short run as ready."""
    start(case, release(case))
    for number in range(8):
        old = running(case)
        replace(case, release(case, container(command=["false", str(number)])), "release")
        fresh = wait_for_fallback(case, old)
        case.wait_for_pod(fresh, "to be Ready", lambda pod: has_condition(pod, "Ready"))
        case.sleep(1)
    return "8 of 8 releases fell back"
