"""The operator's commands, the operator's view and the controller work in the installed webhooks."""

import json

from case import require, scenario
from installation import LOCK, SEMAPHORE
from workloads import KEY, lock, permit


def command(case, hook, name, *arguments):
    """Runs a subcommand for the scenario's key in a webhook's Pod, and returns its output."""
    return case.cluster.kubectl("exec", f"--namespace={hook}", f"deployment/{hook}", "--", f"/{hook}", name,
                                f"{case.namespace}/{KEY}", *arguments).stdout


def expect_holder_and_standby(case, hook, path, names):
    """`names(report)` returns the Pods that hold and the Pods that wait, in `status` and in each replica's view."""
    def is_complete(text):
        return [names(report) for report in json.loads(text)] == [(["holder"], ["standby"])]

    case.wait("status to show both Pods", lambda: is_complete(command(case, hook, "status", "--output=json")))
    for pod in case.cluster.hooks.webhooks(hook):
        process = case.cluster.processes(pod, "webhook")[0]
        case.wait("the operator's view to show both Pods", lambda: is_complete(case.cluster.on_node(
            process.node, "nsenter", f"--target={process.pid}", "--net", "curl", "--silent", "--show-error", "--fail",
            f"http://127.0.0.1:8081/api/v1/{path}?key={case.namespace}/{KEY}").stdout))


def pods(entries):
    return [entry["pod"] for entry in entries]


@scenario()
def lock_commands(case):
    case.start_pair()
    expect_holder_and_standby(case, LOCK, "locks", lambda report: (pods([report["holder"]]), pods(report["waiting"])))
    command(case, LOCK, "release", "--force")
    released = case.note("released")
    successor = case.wait_for_heartbeat("standby")
    holder = case.wait_for_stop("holder", timeout=15)
    require(holder.fencing_token < successor.fencing_token, f"the token did not grow from {holder} to {successor}")
    return f"status and view agree; the holder stopped {holder.end - released:.1f} s after release"


@scenario()
def semaphore_commands(case):
    case.start_pair(annotations=permit(length=1))
    expect_holder_and_standby(case, SEMAPHORE, "semaphores",
                              lambda report: (pods(report["holders"]), pods(report["waiting"])))
    # Otherwise the holder's next heartbeat could take the free permit again.
    with case.partitioned("holder"):
        command(case, SEMAPHORE, "release", "--pod=holder")
        holders = pods(json.loads(command(case, SEMAPHORE, "status", "--output=json"))[0]["holders"])
        require("holder" not in holders, "the holder still has its permit")
        case.wait_for_heartbeat("standby")
    case.wait_for_stop("holder", timeout=20)
    return "status and view agree; release stopped the holder"


@scenario()
def deleted_pods_claim(case):
    """A Pod that no scheduler looks at has no sidecar, and its claim would last for two minutes."""
    case.create("unscheduled", annotations=lock(policy="deny"), schedulerName="none")
    case.start_standby("standby")
    case.sleep(3)
    require(not case.history().runs, "the standby ran although another Pod had claimed the lock")
    deleted = case.delete("unscheduled")
    seconds = case.wait_for_heartbeat("standby", timeout=30).start - deleted
    case.wait_for_event("unscheduled", "LockReleased")
    return f"the standby ran {seconds:.1f} s after the deletion"
