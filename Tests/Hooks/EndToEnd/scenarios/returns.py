"""A Pod that gets its lock back never runs on what it prepared before another Pod had it."""

import contextlib
import sqlite3
import time

import images
from case import container_status, has_condition, require, scenario
from workloads import (
    EXPIRATION,
    FOLDER,
    LOCK_SIDECAR,
    PORT,
    application,
    beat_script,
    container,
    deployment,
    job,
    lock,
    shell,
    stateful_set,
)

DATA = {"name": "data", "emptyDir": {}}
RESTORE = (f"if [ ! -e /data/db ]; then cp {FOLDER}/copy /data/db || sqlite3 /data/db 'create table rows (name text)'; fi")
# A row counts once the copy has it. The last command ends the container if the scenario asks for that.
WORK = f"""{beat_script("app")} &
    trap 'exit 0' TERM
    while [ ! -e {FOLDER}/$POD.crash ]; do
      row=$POD-$(cat /proc/sys/kernel/random/uuid)
      sqlite3 /data/db "insert into rows values ('$row')" ".backup {FOLDER}/$POD.copy" &&
        mv {FOLDER}/$POD.copy {FOLDER}/copy && echo $row >>{FOLDER}/copied
      sleep 0.3
    done
    exit 1"""


def with_data(each):
    return each | {"volumeMounts": [*each["volumeMounts"], {"name": "data", "mountPath": "/data"}]}


def keeping(case, app=None, **fields):
    """Returns a Pod template whose application has an emptyDir."""
    return case.template(with_data(app or application()), volumes=[DATA], **fields)


def wait_for_successor(case, name):
    """Returns the name of the next Pod that runs after this one."""
    def successor():
        last = case.history().runs[-1]
        return last.pod != name and last.seconds > 2 and last.pod
    return case.wait(f"a successor of {name}", successor, timeout=120, interval=0.2)


def wait_for_standby(case, holder):
    case.wait("a standby", lambda: any(
        "WaitingForLock" in case.events(name) for name in (each["metadata"]["name"] for each in case.list("pods"))
        if name != holder and name not in case.history().pods), timeout=120)


def expect_no_lost_row(case, template):
    """The holder is cut off, deleted, crashes and is deleted, so that each former holder could return."""
    case.apply(deployment(template, 2))
    first = case.wait_for_heartbeat().pod
    wait_for_standby(case, first)
    with case.partitioned(first):
        second = wait_for_successor(case, first)
    case.sleep(5)
    case.delete(second)
    third = wait_for_successor(case, second)
    crash = case.folder / f"{third}.crash"
    crash.touch()
    fourth = wait_for_successor(case, third)
    crash.unlink()
    case.delete(fourth)
    wait_for_successor(case, fourth)
    copied = (case.folder / "copied").read_text().split()
    with contextlib.closing(sqlite3.connect(":memory:")) as database:
        database.deserialize((case.folder / "copy").read_bytes())
        lost = set(copied) - {name for (name,) in database.execute("select name from rows")}
    require(not lost, f"{len(lost)} of {len(copied)} rows that were copied out are lost")
    case.history().require_no_overlap(pods=5)
    return f"0 of {len(copied)} rows lost in 4 handovers, overlap 0"


@scenario(limit=420)
def sqlite_restored_by_an_init_container(case):
    restore, work = (with_data(container(name, image=images.SQLITE, command=shell(script)))
                     for name, script in (("restore", RESTORE), ("app", WORK)))
    return expect_no_lost_row(case, case.template(work, volumes=[DATA], initContainers=[restore]))


@scenario(limit=420)
def sqlite_restored_by_the_command(case):
    return expect_no_lost_row(case, keeping(case, container(image=images.SQLITE, command=shell(f"{RESTORE}; {WORK}"))))


def expect_resumption(case, outage, annotations):
    case.apply(deployment(keeping(case, annotations=annotations), 1))
    name = case.wait_for_heartbeat().pod
    with outage(name):
        case.wait_for_stop(name)
        case.sleep(EXPIRATION)
    ended = time.time()
    run = case.wait_for_heartbeat(timeout=90)
    require(run.pod == name and [each["metadata"]["name"] for each in case.list("pods")] == [name], "the Pod was replaced")
    return f"the same Pod ran again after {run.start - ended:.1f} s"


@scenario()
def single_pod_resumes_after_a_cut(case):
    return expect_resumption(case, case.partitioned, lock())


@scenario(alone=True, store="leases", limit=360)
def single_pod_resumes_after_an_outage(case):
    figures = expect_resumption(case, lambda _: case.api_server_killed(), lock(outage_tolerance=0))
    case.cluster.hooks.wait_for_routing()
    return figures


def take_over_briefly(case, name):
    """Cuts a holder off, and lets another Pod have the lock and end before the holder can see that."""
    case.start_standby("other")
    with case.partitioned(name):
        case.wait_for_heartbeat("other")
        case.delete("other")
        case.wait("the other Pod to end", lambda: not case.get("pod", "other"))
    return time.time()


@scenario()
def stateful_set_gets_a_new_pod(case):
    case.apply(stateful_set(keeping(case), 1))
    old = case.pod(case.wait_for_heartbeat().pod)["metadata"]
    reconnected = take_over_briefly(case, old["name"])
    seconds = case.wait_for_heartbeat(old["name"], timeout=90).start - reconnected
    require(case.pod(old["name"])["metadata"]["uid"] != old["uid"], "the old Pod runs again")
    case.wait_for_event(old["name"], "PodOutdated")
    case.history().require_no_overlap(pods=2)
    return f"a new Pod ran after {seconds:.0f} s, overlap 0"


@scenario(limit=240)
def pod_of_a_job_fails(case):
    template = keeping(case, application(f"--lifetime {EXPIRATION + 15}"), restartPolicy="OnFailure",
                       annotations=lock(policy="deny"))
    case.apply(job(template))
    name = case.wait_for_heartbeat().pod
    take_over_briefly(case, name)
    require(case.wait_for_end(name)["status"]["phase"] == "Failed", "the Pod did not fail")
    case.wait("the Job to complete", lambda: has_condition(case.get("job", "workload"), "Complete"), timeout=120)
    require(len(case.history().of(name)) == 1, "the old Pod ran again")
    case.history().require_no_overlap(pods=3)
    return "the Pod failed, and the next one completed the Job; overlap 0"


@scenario()
def bare_pod_stays_stopped(case):
    case.create("holder", with_data(application()), volumes=[DATA])
    case.wait_for_heartbeat("holder")
    take_over_briefly(case, "holder")
    require("Delete the Pod" in case.wait_for_event("holder", "PodOutdated"), "the Event gives no advice")
    case.create("next", annotations=lock(policy="deny"))
    case.wait_for_heartbeat("next")
    case.delete("next")
    case.sleep(20)
    require(len(case.history().of("holder")) == 1, "the old Pod ran again")
    ended = container_status(case.pod("holder"), LOCK_SIDECAR)["lastState"]["terminated"]
    require(ended["message"].startswith("outdated: "), f"the sidecar's last state does not say why: {ended}")
    return "it stayed stopped, and kept no other Pod from the lock"


def last_crash(case):
    """Returns the latest run that has crashed, or is about to."""
    return next((run for run in reversed(case.history().runs) if run.seconds > 1.5), None)


@scenario(limit=600)
def two_pods_that_keep_crashing(case):
    """An unguarded Pod shows how often the kubelet restarts."""
    script = shell(f"echo the reason; {beat_script('app', '--lifetime 2')}; exit 1")
    case.create("unguarded", container(command=shell("sleep 2; exit 1")), annotations={})
    template = keeping(case, container(command=script))
    template["metadata"]["labels"] = labels = template["metadata"]["labels"] | {"guarded": "true"}
    workload = deployment(template, 2)
    workload["spec"]["selector"] = {"matchLabels": labels}
    case.apply(workload)
    case.wait_for_heartbeat()
    seen, end = set(), time.time() + 420
    while time.time() < end:
        case.sleep(5)
        seen |= {each["metadata"]["name"] for each in case.list("pods", "guarded=true")}
        if not (crash := last_crash(case)):
            continue
        # A run can end between the two requests, so the older log comes last.
        logs = [case.kubectl("logs", crash.pod, "--container=app", *options, check=False).stdout
                for options in ([], ["--previous"])]
        require("the reason" in "".join(logs) or last_crash(case) != crash, f"the log of {crash.pod} is gone")
    replaced, restarts = len(seen) - 2, container_status(case.pod("unguarded"), "app")["restartCount"]
    require(0 < replaced <= restarts, f"{replaced} Pods were replaced, and the unguarded one restarted {restarts} times")
    case.history().require_no_overlap(pods=3)
    return f"{replaced} replacements beside {restarts} restarts of an unguarded Pod, overlap 0"


@scenario()
def one_restart_after_a_fence(case):
    """A wait uses up the initial delay of the liveness probe, so the container has to restart when it has the lock."""
    liveness = {"httpGet": {"port": PORT}, "initialDelaySeconds": 30, "periodSeconds": 1, "timeoutSeconds": 10}
    case.start_pair(container(command=shell(f"echo run $(date +%s); exec {beat_script('app', f'--listen {PORT}')}"),
                              livenessProbe=liveness))
    first = case.logs("holder").strip()
    case.expect_fencing(watch=25)
    case.wait_for_event("holder", "LockLost")
    again = case.wait_for_heartbeat("holder", since=case.delete("standby"))
    seconds = again.start - case.history().of("standby")[-1].end
    status = container_status(case.wait_for_restart("holder", "app"), "app")
    ended = status["lastState"]["terminated"]
    require((status["restartCount"], ended["exitCode"]) == (1, 42), f"the fence is not the only restart: {status}")
    previous = case.kubectl("logs", "holder", "--container=app", "--previous").stdout
    require(first in previous and "fenced: " in previous, f"the fenced run's log is gone: {previous}")
    case.history().require_no_overlap(pods=2)
    case.measure(seconds)
    return f"ran {seconds:.1f} s after the other Pod had stopped, with one restart and exit code 42"
