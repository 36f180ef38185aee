"""A holder keeps its lock in a Lease as long as it has a route to either the webhook or the API server."""

import contextlib
import json
import signal
import subprocess

from case import require, scenario
from installation import API_PORT, HOOKS, LOCK
from workloads import EXPIRATION, LOCK_SIDECAR, application, lock, permit

CREDENTIALS = "var/run/secrets/hippocampus-state/credentials"
# The shortest that Kubernetes allows. The default is a day.
TOKEN_SECONDS = 600
WEBHOOK_ALERTS = ("ExactlyOneWebhookGone", "AtLeastSemaphoreWebhookGone")


def expect_either_route(case):
    for port in (case.cluster.hooks.store_port, API_PORT):
        with case.partitioned("holder", [port]):
            case.sleep(2 * EXPIRATION)
        case.sleep(EXPIRATION / 3)
        case.require_undisturbed("holder")


def expect_orderly_handover(case):
    case.require_undisturbed("holder")
    case.delete("holder")
    return f"0 restarts; then {case.expect_handover()}"


def start_permit_pair(case):
    for name in ("permit", "permit-standby"):
        case.start_standby(name, application(key="permit"), annotations=permit(length=1), node=case.holder_node)
        case.wait_for_heartbeat("permit", key="permit")


@scenario(store="leases")
def one_route(case):
    case.start_pair()
    expect_either_route(case)
    return expect_orderly_handover(case)


@scenario(alone=True, store="leases")
def replicas_are_spread(case):
    """The nodes have no zone labels."""
    case.cleanup.callback(case.cluster.hooks.restart, *HOOKS)
    for _ in range(2):
        for hook in HOOKS:
            case.cluster.kubectl("rollout", "restart", f"deployment/{hook}", f"--namespace={hook}")
        case.cluster.hooks.wait_until_ready()
        for hook in HOOKS:
            nodes = sorted(pod["spec"]["nodeName"] for pod in case.cluster.hooks.webhooks(hook))
            require(nodes == sorted(case.cluster.nodes), f"the replicas of {hook} are on {nodes}")
    return "on different nodes after 4 of 4 rollouts"


@contextlib.contextmanager
def without_webhooks(case):
    def scale(replicas):
        with case.cluster.hooks.on_first_node():
            for hook in HOOKS:
                case.cluster.kubectl("scale", f"deployment/{hook}", f"--namespace={hook}", f"--replicas={replicas}")
            case.wait("the webhooks", lambda: all(len(case.cluster.hooks.webhooks(hook)) == replicas for hook in HOOKS))
            if replicas:
                case.cluster.hooks.wait_until_ready()

    wait_for_webhook_alerts_to_resolve(case)
    try:
        scale(0)
        yield
    finally:
        scale(2)


def wait_for_webhook_alerts_to_resolve(case):
    """Waits until no WebhookGone alert fires. To Prometheus, two outages with no scrape between them are one."""
    case.wait("the alerts of an earlier outage to resolve",
              lambda: not any(map(case.cluster.prometheus.is_firing, WEBHOOK_ALERTS)), timeout=90, interval=2)


def expect_webhook_alerts(case, timeout=60):
    for name in WEBHOOK_ALERTS:
        case.expect_alert(name, timeout)


@scenario(alone=True, store="leases", limit=540)
def webhooks_gone(case):
    """The sidecar of one holder also crashes in that time."""
    case.start_pair()
    start_permit_pair(case)
    case.create("crashed", application(key="crashed"), annotations=lock("crashed", expiration=60))
    case.wait_for_heartbeat("crashed", key="crashed")
    with without_webhooks(case):
        case.sleep(100)
        case.kill_sidecar("crashed")
        case.sleep(200)
    expect_webhook_alerts(case)
    case.sleep(2 * EXPIRATION)
    for name in ("crashed", "permit"):
        case.require_undisturbed(name, key=name)
    return f"300 s cost no lock and no permit: {expect_orderly_handover(case)}"


@scenario(alone=True, store="leases", limit=300)
def late_kube_proxy(case):
    """The holder's node keeps routing to webhook Pods that are gone."""
    def send(number):
        case.cluster.on_node(case.holder_node, "pkill", f"-{int(number)}", "--exact", "kube-proxy")

    case.start_pair()
    send(signal.SIGSTOP)
    try:
        case.cluster.hooks.restart(LOCK)
        case.sleep(3 * EXPIRATION)
    finally:
        send(signal.SIGCONT)
    case.cluster.hooks.wait_for_routing()
    return expect_orderly_handover(case)


@scenario(alone=True, store="leases")
def flooding_holder(case):
    """Another tenant uses its token as fast as it can."""
    case.start_pair()
    case.create("flooder", application(key="flooder"), annotations=lock("flooder"), node=case.holder_node)
    case.wait_for_heartbeat("flooder", key="flooder")
    saved = json.loads(case.cluster.processes(case.pod("flooder"), LOCK_SIDECAR)[0].read(f"root/{CREDENTIALS}"))
    address = case.cluster.get("service", "kubernetes", "default")["spec"]["clusterIP"]
    url = f"https://{address}/apis/coordination.k8s.io/v1/namespaces/{LOCK}/leases/{saved['lease']['name']}"
    flood = subprocess.run([
        *case.cluster.node_command(case.holder_node), "timeout", str(2 * EXPIRATION), "curl", "--silent", "--insecure",
        "--no-progress-meter", "--parallel", "--parallel-max", "100",
        "--request", "PATCH", "--oauth2-bearer", saved["token"],
        "--header", "Content-Type: application/merge-patch+json", "--data", "{}", f"{url}?n=[1-1000000]"],
        stdout=subprocess.PIPE, text=True, check=False)
    requests = flood.stdout.count("may only move renewTime forward")
    require(requests > 1000, f"only {requests} requests reached the policy: {flood.stdout[-300:]}")
    return f"{requests} requests; {expect_orderly_handover(case)}"


@scenario(store="leases", limit=TOKEN_SECONDS + 420, webhook={"SIDECAR_TOKEN_LIFETIME": f"{TOKEN_SECONDS}s"})
def service_account_recreated(case):
    """It lasts until the first tokens have expired. Restarts of the webhooks empty their caches."""
    case.start_pair()
    start_permit_pair(case)
    account = case.get("serviceaccount", "default")["metadata"]["uid"]
    case.kubectl("delete", "serviceaccount", "default")
    case.wait("a new ServiceAccount", lambda: (case.get("serviceaccount", "default") or {"metadata": {"uid": account}})
              ["metadata"]["uid"] != account)
    case.cluster.hooks.restart(*HOOKS)
    # The API server accepts a token for one more minute.
    case.sleep(TOKEN_SECONDS + 60)
    case.cluster.hooks.restart(*HOOKS)
    expect_either_route(case)
    case.require_undisturbed("permit", key="permit")
    return expect_orderly_handover(case)
