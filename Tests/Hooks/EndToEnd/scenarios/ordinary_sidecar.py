"""With --enable-sidecar-containers=false, a Pod has the same guarantees, or is refused with advice."""

from case import require, scenario
from workloads import LOCK_SIDECAR, application, job, lock

from . import lifecycle

ordinary_scenario = scenario(webhook={"ENABLE_SIDECAR_CONTAINERS": "false"})


@ordinary_scenario
def cut_off(case):
    case.start_pair(application("--ignore-term"))
    names = [each["name"] for each in case.pod("holder")["spec"]["containers"]]
    require(names == ["app", LOCK_SIDECAR], f"the sidecar is not an ordinary container: {names}")
    return case.expect_fencing()


@ordinary_scenario
def deletion(case):
    """The lock is released, so the standby does not wait for it to expire."""
    case.start_pair(annotations=lock(expiration=120))
    case.delete("holder")
    return case.expect_handover(timeout=30)


@ordinary_scenario
def slow_shutdown(case):
    """The sidecar gets SIGTERM together with the application, and must outlast it."""
    return lifecycle.slow_shutdown(case)


@ordinary_scenario
def sidecar_crash(case):
    return lifecycle.sidecar_crash(case)


@ordinary_scenario
def init_container_is_refused(case):
    """It would wait for the sidecar, which starts only after it."""
    case.expect_refusal(initContainers=[application(name="migration")], words=["migration", "unguarded-containers"])
    return "refused with advice"


@ordinary_scenario
def job_is_refused(case):
    """The sidecar would keep it from completing."""
    case.apply(job(case.template(restartPolicy="Never")))
    refusal = case.wait("the refusal of the Job's Pod", lambda: next(
        (event["message"] for event in case.list("events") if event["reason"] == "FailedCreate"), None))
    require("restartPolicy" in refusal and "--enable-sidecar-containers" in refusal,
            f"the refusal does not say what to change: {refusal}")
    require(not case.list("pods"), "the Job has a Pod")
    return "refused with advice"
