"""An image whose /init must be PID 1, and which runs Debian's s6, needs only the three annotations."""

import functools
import json

import images
from case import require, scenario
from workloads import FOLDER, KEY, beat_script, container, deployment, lock, probe

from .releases import expect_successor, replace, web
from .rollouts import start

# Like s6-overlay, this refuses to be another process, and gives files to the user of a service. Its daemon
# listens on a port that needs a capability.
INIT = f"""#!/bin/sh
[ $$ = 1 ] || {{ echo "can only run as pid 1"; exit 100; }}
set -e
mkdir /config && chown 911:911 /config
touch {FOLDER}/{KEY} && chmod 666 {FOLDER}/{KEY}
grep CapBnd /proc/self/status > {FOLDER}/$POD.capabilities
setsid {beat_script("daemon", "--ignore-term --listen 80")} &
exec s6-svscan /etc/services
"""
SERVICE = f"#!/bin/sh\nexec s6-applyuidgid -u 911 -g 911 {beat_script('app')}\n"
FINISH = f"#!/bin/sh\necho $1 >> {FOLDER}/$POD.exits\n"
CLONE_NEWUSER = 0x1000_0000


@functools.cache
def image(cluster):
    scripts = {"/init": INIT, "/etc/services/app/run": SERVICE, "/etc/services/app/finish": FINISH}
    programs = images.copies(*(f"/usr/bin/s6-{name}" for name in ("svscan", "supervise", "applyuidgid")))
    return cluster.images.publish(
        "s6", entrypoint=["/init"], files=programs | {path: text.encode() for path, text in scripts.items()})


def app(case, **fields):
    return container(image=image(case.cluster), readinessProbe=probe({"httpGet": {"port": 80}}), **fields)


def without_user_namespaces(case):
    """Returns a security context with a profile of the nodes, whose content admission cannot see."""
    profile = {"defaultAction": "SCMP_ACT_ALLOW", "syscalls": [{"names": ["clone"], "action": "SCMP_ACT_ERRNO", "args": [
        {"index": 0, "value": CLONE_NEWUSER, "valueTwo": CLONE_NEWUSER, "op": "SCMP_CMP_MASKED_EQ"}]}]}
    for node in case.cluster.nodes:
        case.cluster.shell(node, f"mkdir -p /var/lib/kubelet/seccomp && echo '{json.dumps(profile)}'"
                                 " > /var/lib/kubelet/seccomp/no-user-namespaces.json")
    return {"seccompProfile": {"type": "Localhost", "localhostProfile": "no-user-namespaces.json"}}


def expect_old_pod_to_stay(case, old, text):
    replace(case, web(case, app(case, securityContext=without_user_namespaces(case))), text)
    case.wait("a try of the namespace to fail", lambda: any(
        "cannot create a user namespace" in json.dumps(pod["status"]) and "deletionTimestamp" not in pod["metadata"]
        for pod in case.list("pods")), timeout=120)
    case.sleep(15)
    case.wait_for_heartbeat(old, "app", timeout=5)
    require("deletionTimestamp" not in case.pod(old)["metadata"], f"{old} was ended")


@scenario(limit=600)
def adopted_and_released(case):
    first = start(case, deployment(case.template(app(case), annotations={}), replicas=1))
    expect_old_pod_to_stay(case, first, "adopt where no user namespace is allowed")
    expect_successor(case, replace(case, web(case, app(case)), "adopt"))
    second = case.wait_for_heartbeat(source="app").pod
    expect_old_pod_to_stay(case, second, "release where no user namespace is allowed")
    expect_successor(case, replace(case, web(case, app(case, env=[{"name": "VERSION", "value": "2"}])), "release"))
    for suffix in ("capabilities", "exits"):
        unguarded, guarded = ((case.folder / f"{pod}.{suffix}").read_text() for pod in (first, second))
        require(guarded == unguarded, f"the {suffix} were {guarded!r} instead of {unguarded!r}")
    return "overlap 0, the old Pod outlasted both refusals, and s6 stopped its service as without the guard"


@scenario(limit=300)
def fenced(case):
    sources = ("app", "daemon")
    case.start_pair(app(case), sources=sources, annotations=lock(expiration=30), terminationGracePeriodSeconds=5)
    figures = case.expect_fencing(sources)
    left = [process.status()["Name"] for process in case.cluster.processes(case.pod("holder"), "app")]
    require(set(left) <= {"pod-supervisor"}, f"these processes outlived the fence: {left}")
    return figures
