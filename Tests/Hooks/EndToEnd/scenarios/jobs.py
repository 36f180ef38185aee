"""A Job is Complete only if its work ran to the end. The application exits with 0 on SIGTERM, as many do."""

from case import has_condition, require, scenario
from workloads import EXPIRATION, application, job, lock

# Longer than a holder that is cut off can run.
WORK_SECONDS = EXPIRATION + 5


def start_job(case, restart_policy):
    """Starts a Job and returns the name of its Pod."""
    case.apply(job(case.template(application(f"--lifetime {WORK_SECONDS}"), restartPolicy=restart_policy)))
    return case.wait_for_heartbeat().pod


def wait_for_outcome(case):
    def outcome():
        workload = case.get("job", "workload")
        return next((kind for kind in ("Complete", "Failed") if has_condition(workload, kind)), None)
    return case.wait("the Job to end", outcome, timeout=120)


def expect_fenced_job_to_run_again(case, restart_policy):
    pod = start_job(case, restart_policy)
    with case.partitioned(pod):
        first = case.wait_for_stop(pod)
    require(first.seconds < WORK_SECONDS - 1, "the Job's Pod was not fenced")
    outcome = wait_for_outcome(case)
    history = case.history()
    history.require_no_overlap(pods=1)
    require(outcome == "Failed" or history.runs[-1].seconds > WORK_SECONDS - 0.1,
            f"the Job is Complete after {history.runs[-1].seconds:.1f} s of {WORK_SECONDS} s of work")
    return f"fenced after {first.seconds:.1f} s, {outcome} after {len(history.runs)} runs"


@scenario(limit=240)
def fenced_never_restarting(case):
    return expect_fenced_job_to_run_again(case, "Never")


@scenario(limit=240)
def fenced_restarting_on_failure(case):
    return expect_fenced_job_to_run_again(case, "OnFailure")


@scenario()
def sidecar_crash(case):
    case.kill_sidecar(start_job(case, "Never"))
    outcome = wait_for_outcome(case)
    seconds = [round(run.seconds, 1) for run in case.history().runs]
    require(outcome == "Complete" and len(seconds) == 1 and seconds[0] >= WORK_SECONDS - 0.1,
            f"expected one run of {WORK_SECONDS} s; the Job is {outcome} after runs of {seconds} s")
    return f"Complete after one run of {seconds[0]} s"


def expect_pods_to_take_turns(case, policy):
    template = case.template(application("--lifetime 2"), annotations=lock(policy=policy), restartPolicy="Never")
    case.apply(job(template, completions=2, parallelism=2, backoffLimit=0))
    require(wait_for_outcome(case) == "Complete", "the Job failed")
    history = case.history()
    history.require_no_overlap(pods=2)
    return f"Complete, overlap 0, gap {history.handover(*history.pods):.2f} s"


@scenario()
def completes_under_wait(case):
    return expect_pods_to_take_turns(case, "wait")


@scenario()
def completes_under_deny(case):
    return expect_pods_to_take_turns(case, "deny")
