"""Sidecar restarts stop nothing, and no way of ending a Pod causes an overlap."""

import json

from case import container_status, is_ready, is_running, require, scenario
from workloads import EXPIRATION, LOCK_SIDECAR, PORT, application, beat_script, container, lock, probe, shell


def expect_harmless_sidecar_restart(case):
    case.wait_for_restart("holder", LOCK_SIDECAR)
    case.sleep(EXPIRATION + 2)
    case.require_undisturbed("holder")
    case.wait_for_pod("holder", "to be Ready", is_ready)
    case.delete("holder")
    return f"0 restarts; then {case.expect_handover()}"


@scenario()
def sidecar_crash(case):
    case.start_pair()
    case.kill_sidecar("holder")
    return expect_harmless_sidecar_restart(case)


@scenario()
def sidecar_image_change(case):
    """The kubelet sends the sidecar SIGTERM, although the application keeps running."""
    case.start_pair(terminationGracePeriodSeconds=10)
    pod = case.wait_for_pod("holder", "to be Ready", is_ready)
    same_image_by_digest = container_status(pod, LOCK_SIDECAR)["imageID"]
    case.note("change the sidecar's image")
    case.kubectl("set", "image", "pod/holder", f"{LOCK_SIDECAR}={same_image_by_digest}")
    return expect_harmless_sidecar_restart(case)


@scenario()
def sidecar_crash_loop(case):
    """The kubelet's back-off keeps the sidecar down for longer than the lock lasts."""
    case.start_pair(application("--ignore-term"))
    for _ in range(3):
        case.kill_sidecar("holder")
        case.sleep(1)
    case.expect_handover()
    case.wait_for_restart("holder", LOCK_SIDECAR, restarts=3)
    case.sleep(3)
    return case.expect_handover()


@scenario()
def slow_shutdown(case):
    """The lock is renewed for as long as the application uses its grace period."""
    shutdown = EXPIRATION + 5
    case.start_pair(application(f"--linger {shutdown}"), terminationGracePeriodSeconds=60)
    deleted = case.delete("holder")
    figures = case.expect_handover()
    seconds = case.history().of("holder")[0].end - deleted
    require(seconds >= shutdown, f"a shutdown of {shutdown} s was cut short after {seconds:.1f} s")
    return f"{figures}, shutdown {seconds:.1f} s"


@scenario()
def grace_period_runs_out(case):
    case.start_pair(application("--ignore-term"), terminationGracePeriodSeconds=5)
    case.delete("holder")
    return case.expect_handover()


@scenario()
def force_delete(case):
    case.start_pair(application("--ignore-term"))
    case.delete("holder", "--force", "--grace-period=0")
    return case.expect_handover()


@scenario()
def eviction(case):
    case.start_pair(application("--linger 3"))
    request = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "holder"}}
    case.note("evict holder")
    case.kubectl("create", f"--raw=/api/v1/namespaces/{case.namespace}/pods/holder/eviction", "--filename=-",
                 stdin=json.dumps(request))
    return case.expect_handover()


@scenario(limit=300)
def eviction_by_the_kubelet(case):
    """The holder exceeds the size limit of a volume. The kubelet measures volumes every one to two minutes."""
    app = container(command=shell(
        f"[ $POD = holder ] && head -c 2000000 /dev/zero > /scratch/file; exec {beat_script('app', '--ignore-term')}"))
    app["volumeMounts"].append({"name": "scratch", "mountPath": "/scratch"})
    case.start_pair(app, volumes=[{"name": "scratch", "emptyDir": {"sizeLimit": "1Mi"}}])
    figures = case.expect_handover(timeout=200)
    case.wait_for_event("holder", "Evicted")
    return figures


@scenario()
def unguarded_container(case):
    """A container that is declared as unguarded runs while the rest of its Pod waits."""
    case.start_pair(application(), application(name="proxy", key="unguarded"),
                    annotations=lock(unguarded_containers="proxy"))
    case.wait_for_heartbeat("standby", key="unguarded")
    case.require_undisturbed("holder")
    case.delete("holder")
    return case.expect_handover()


@scenario()
def terminating_standby(case):
    """A standby that is in its preStop hook leaves the lock to the next one."""
    slow_to_stop = application(lifecycle={"preStop": {"sleep": {"seconds": 20}}})
    case.create("holder")
    case.wait_for_heartbeat("holder")
    case.start_standby("leaving", slow_to_stop)
    case.wait_for_pod("leaving", "to start its supervisor", lambda pod: is_running(pod, "app"))
    case.start_standby("standby")
    case.delete("leaving")
    case.wait_for_event("leaving", "Killing")
    case.sleep(3)
    case.delete("holder")
    figures = case.expect_handover()
    require(not case.history().of("leaving"), "the terminating Pod started its application")
    return figures


def expect_unready_after_handover(case, **probes):
    """The standby's application never listens, so it must never be Ready."""
    case.create("holder")
    case.wait_for_heartbeat("holder")
    case.start_standby("standby", application(**probes))
    case.sleep(6)
    case.delete("holder")
    figures = case.expect_handover()
    for _ in range(8):
        require(not is_ready(case.pod("standby")), "the Pod is Ready, although its readiness probe never succeeded")
        case.sleep(1)
    return f"{figures}; never Ready"


TOLERANT_HTTP_PROBE = probe({"httpGet": {"port": PORT}}, failureThreshold=30)


@scenario()
def readiness_is_the_applications(case):
    return expect_unready_after_handover(case, readinessProbe=TOLERANT_HTTP_PROBE)


@scenario()
def readiness_on_the_liveness_port(case):
    return expect_unready_after_handover(case, readinessProbe=TOLERANT_HTTP_PROBE, livenessProbe=TOLERANT_HTTP_PROBE)
