"""A holder that cannot reach the store stops before its successor starts, whatever its Pod is doing."""

from case import container_status, is_ready, require, scenario
from workloads import FOLDER, PORT, application, beat_script, container, exec_action, lock, permit, probe, shell

# An application with a child that leaves its session and its parent. Both ignore SIGTERM.
DAEMONIZING = container(command=shell(
    f"(setsid {beat_script('daemon', '--ignore-term')} &); exec {beat_script('app', '--ignore-term')}"))


@scenario()
def plain(case):
    """Watches for longer than the others, to see further restarts after the kubelet's back-off."""
    case.start_pair()
    return case.expect_fencing(watch=25)


@scenario()
def ignores_sigterm(case):
    case.start_pair(application("--ignore-term"))
    return case.expect_fencing()


@scenario()
def failing_liveness_probe(case):
    """The kubelet is busy stopping the container, with a long grace period."""
    liveness = probe(exec_action(f"test ! -e {FOLDER}/$POD.sick"), failureThreshold=1)
    case.start_pair(application("--ignore-term", livenessProbe=liveness), terminationGracePeriodSeconds=45)
    (case.folder / "holder.sick").touch()
    case.wait_for_event("holder", "Killing")
    return case.expect_fencing()


@scenario()
def terminating(case):
    case.start_pair(application("--linger 50"), terminationGracePeriodSeconds=60)
    case.delete("holder")
    case.wait_for_event("holder", "Killing")
    return case.expect_fencing()


@scenario()
def pre_stop_hook(case):
    hook = exec_action(beat_script("pre-stop", "--lifetime 50 --ignore-term"))
    case.start_pair(application(lifecycle={"preStop": hook}), terminationGracePeriodSeconds=60)
    case.delete("holder")
    case.wait_for_heartbeat("holder", "pre-stop")
    return case.expect_fencing()


@scenario(limit=240)
def exec_probes_and_post_start(case):
    """Probes and hooks are user code too. They must not run while the fenced container waits, or a restarted one."""
    def action(source):
        return exec_action(beat_script(source, "--lifetime 0.1"))

    sources = ["app", "post-start", "startup", "liveness", "readiness"]
    case.start_pair(application(lifecycle={"postStart": action("post-start")}, startupProbe=probe(action("startup")),
                                livenessProbe=probe(action("liveness")), readinessProbe=probe(action("readiness"))),
                    sources=sources)
    figures = case.expect_fencing(sources)
    for process in case.cluster.processes(case.pod("holder"), "app"):
        process.signal()
    case.wait_for_restart("holder", "app")
    case.sleep(8)
    deleted = case.delete("standby")
    for source in sources:
        case.wait_for_heartbeat("holder", source, since=deleted)
    case.history().require_no_overlap(pods=2)
    return f"{figures}; all ran again with the lock"


@scenario()
def init_container(case):
    case.start_pair(initContainers=[application(name="migration")], sources=["migration"])
    figures = case.expect_fencing(["migration"])
    require(not case.history().of("holder", "app"), "the application started after an unfinished init container")
    return figures


@scenario()
def several_containers(case):
    names = ["first", "second", "third"]
    sources = [*names, "native-sidecar"]
    case.start_pair(*[application("--ignore-term", name) for name in names], sources=sources,
                    initContainers=[application("--ignore-term", "native-sidecar", restartPolicy="Always")])
    return case.expect_fencing(sources)


@scenario()
def sidecar_crashes_twice(case):
    case.start_pair(application("--ignore-term"))
    with case.partitioned("holder"):
        case.kill_sidecar("holder")
        case.sleep(5)
        case.kill_sidecar("holder")
        case.expect_handover()
        case.sleep(10)
    return case.expect_handover()


@scenario()
def shared_process_namespace(case):
    case.start_pair(DAEMONIZING, sources=["app", "daemon"], shareProcessNamespace=True)
    return case.expect_fencing(["app", "daemon"])


@scenario()
def host_pid(case):
    case.start_pair(DAEMONIZING, sources=["app", "daemon"], hostPID=True)
    return case.expect_fencing(["app", "daemon"])


@scenario()
def both_hooks(case):
    case.start_pair(application("--ignore-term"), annotations=lock() | permit(length=2))
    return case.expect_fencing()


@scenario(limit=240)
def recovery(case):
    """A fenced Pod says why it stopped, waits without restarts, and runs again when the lock is free."""
    liveness = probe({"httpGet": {"port": PORT}}, periodSeconds=1)
    case.start_pair(application(f"--listen {PORT}", livenessProbe=liveness))
    case.wait_for_pod("holder", "to be Ready", is_ready)
    figures = case.expect_fencing()

    pod = case.wait_for_restart("holder", "app")
    status = container_status(pod, "app")
    ended = status["lastState"]["terminated"]
    require(status["restartCount"] == 1, f"the waiting container was restarted {status['restartCount']} times")
    require(ended["exitCode"] == 42 and ended.get("message", "").startswith("fenced: "),
            f"the container's last state does not say that it was fenced: {ended}")
    require(not is_ready(pod), "the fenced Pod is Ready")
    case.wait_for_event("holder", "LockLost")

    case.wait_for_heartbeat("holder", since=case.delete("standby"))
    case.wait_for_pod("holder", "to be Ready again", is_ready)
    history = case.history()
    history.require_no_overlap(pods=2)
    tokens = [run.fencing_token for run in history.runs]
    require(len(tokens) == 3 and None not in tokens and tokens[0] < tokens[1] < tokens[2],
            f"expected three growing fencing tokens, found {tokens}")
    return f"{figures}; ran again, tokens {tokens}"
