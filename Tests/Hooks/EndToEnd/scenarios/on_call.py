"""In a broken namespace, one alert names the key, and its command shows the cause to a user with the role `view`."""

import json
import re
import time

from case import require, scenario
from installation import LOCK
from workloads import KEY, application, container, deployment, lock, permit

from .documents import run_command

# The alert's five minutes, and the time until the webhook reports the key.
DELAY = 420


def as_viewer(case):
    case.kubectl("create", "rolebinding", "viewer", "--clusterrole=view", "--user=viewer")
    return "--as=viewer"


def command_of(case, name, namespace):
    """Returns the arguments of the kubectl command that an alert recommends."""
    return re.search(r"kubectl (.*)", case.cluster.prometheus.annotations(name, namespace)["description"])[1]


def expect_page(case, name, cause):
    case.expect_alert(name, DELAY, namespace=case.namespace, key=KEY)
    command = command_of(case, name, case.namespace)
    output = case.cluster.kubectl(as_viewer(case), *command.split()).stdout
    require(cause in output, f"kubectl {command} does not say {cause!r}:\n{output}")
    return f"`kubectl {command.replace(case.namespace, 'NAMESPACE')}` says {cause!r}"


@scenario(limit=DELAY + 120)
def refused_pods(case):
    missing = container(image="registry.example.com/missing:1")
    case.apply(deployment(case.template(missing, annotations=lock(policy=None)), replicas=1))
    return expect_page(case, "ExactlyOneNothingRuns", "the command of container app is unknown")


@scenario(limit=DELAY + 120)
def exceeded_quota(case):
    case.kubectl("create", "quota", "none", "--hard=pods=0")
    case.apply(deployment(case.template(annotations=permit(length=2)), replicas=1))
    return expect_page(case, "AtLeastSemaphoreNothingRuns", "exceeded quota")


@scenario(limit=DELAY + 120)
def blocked_egress(case):
    case.apply(deployment(case.template(), replicas=1))
    with case.partitioned(case.wait_for_heartbeat().pod):
        figures = expect_page(case, "ExactlyOneNothingRuns", "Allow egress from this Pod")
        case.expect_alert("ExactlyOnePodsCutOff", DELAY - 300)
    return figures


@scenario(limit=DELAY + 120)
def healthy_keys_page_nobody(case):
    """A second replica is refused and a standby waits for longer than any alert's delay. A user sees who holds the key."""
    case.apply(deployment(case.template(annotations=lock(policy=None)), replicas=2))
    holder = case.wait_for_heartbeat().pod
    case.start_standby("standby")
    case.create("small", application(key="small", resources={"limits": {"cpu": "100m", "memory": "32Mi"}}),
                annotations=lock("small"))
    case.sleep(DELAY - 40)
    done = run_command(case, "docs/how-to/inspect.md", "kubectl get locks", {"kubectl": f"kubectl {as_viewer(case)}"})
    rows = {line.split()[0]: line.split()[1:4] for line in done.stdout.splitlines()}
    require(rows.get(KEY) == ["Running", holder, "2"], f"it printed {done.stdout}{done.stderr}")
    done = run_command(case, "docs/how-to/inspect.md", "kubectl events", {"kubectl": "kubectl --as=viewer"})
    for text in (f"held by Pod {holder}", f"lock already taken by Pod {holder}"):
        require(text in done.stdout, f"no Event says {text!r}: {done.stdout}{done.stderr}")
    for name, key in ((holder, KEY), ("small", "small")):
        case.require_undisturbed(name, key)
    return "the holder is named to a user with the role view"


@scenario(alone=True, store="leases", limit=900)
def unreachable_webhook(case):
    """The Service leads to the wrong port for so long that the application's team would be paged too."""
    def route(port):
        case.cluster.kubectl("patch", "service", LOCK, f"--namespace={LOCK}",
                             f"--patch={json.dumps({'spec': {'ports': [{'port': 443, 'targetPort': port}]}})}")

    case.apply(deployment(case.template(), replicas=1))
    holder = case.wait_for_heartbeat().pod
    case.cleanup.callback(route, "webhook")
    route(1)
    # The API server would keep its connections.
    case.cluster.kubectl("delete", "pods", f"--namespace={LOCK}", "--all")
    case.cluster.kubectl("rollout", "status", f"deployment/{LOCK}", f"--namespace={LOCK}")
    deleted = case.delete(holder)
    case.expect_alert("ExactlyOneWebhookUnreachable", DELAY)
    case.sleep(max(0, deleted + DELAY - time.time()))
    command = command_of(case, "ExactlyOneWebhookUnreachable", LOCK)
    require("failed calling webhook" in case.cluster.kubectl(*command.split()).stdout, f"kubectl {command} shows no cause")
    route("webhook")
    case.wait_for_heartbeat(timeout=90)
    case.cluster.hooks.restart(LOCK)
    return f"`kubectl {command}` says 'failed calling webhook'"


@scenario(alone=True, store="leases", limit=600)
def restored_cluster(case):
    """The Pods start while the hook's webhook configuration and policy are missing."""
    case.cleanup.callback(case.cluster.hooks.install)
    case.cluster.kubectl("delete", "mutatingwebhookconfigurations,validatingadmissionpolicybindings", LOCK)
    case.apply(deployment(case.template(annotations=lock(policy=None, standby="ready")), replicas=2))
    case.wait("both Pods to run", lambda: len(case.history().pods) == 2)
    case.cluster.hooks.install()
    case.cluster.hooks.restart(LOCK)
    figures = expect_page(case, "ExactlyOnePodsUnguarded", "but no sidecar")
    restarted = case.note("restart the Deployment")
    case.kubectl("rollout", "restart", "deployment/workload")
    run = case.wait("a guarded Pod to run", lambda: next((run for run in case.history().runs if run.start > restarted), None))
    require(len(case.history().since(run.start)) == 1, "it ran beside an unguarded Pod")
    return f"{figures}; a restart ended the overlap"
