"""Locks in Leases survive a deleted Lease and a dead waiter, and only a Pod of their namespace can use them."""

import json

from case import require, scenario
from installation import LOCK
from workloads import EXPIRATION, KEY, LOCK_SIDECAR, application, lock, pod

SERVER_NAME = f"{LOCK}.{LOCK}.svc"
STORE_TOKEN = "var/run/secrets/hippocampus-store/token"
API_TOKEN = "var/run/secrets/kubernetes.io/serviceaccount/token"


def lease_of(case):
    return next((lease for lease in case.cluster.list("leases", LOCK) if lease["metadata"].get("annotations", {}).get(
        "hippocampus.kaidotio.github.io/key", "").endswith(f"{case.namespace}/{KEY}")), None)


@scenario(store="leases")
def deleted_lease(case):
    """A Lease that is being deleted is honoured until its holder releases it."""
    case.start_pair()
    deleted = lease_of(case)["metadata"]
    case.note("delete the Lease")
    case.cluster.kubectl("delete", "lease", deleted["name"], f"--namespace={LOCK}", "--wait=false")
    case.sleep(EXPIRATION + 2)
    case.require_undisturbed("holder")
    case.delete("holder")
    figures = case.expect_handover()
    require(lease_of(case)["metadata"]["uid"] != deleted["uid"], "the deleted Lease still exists")
    before, after = (run.fencing_token for run in case.history().runs)
    require(before < after, f"the fencing token went from {before} to {after}")
    return f"0 restarts; then {figures}, tokens {before} and {after}"


@scenario(store="leases", limit=240)
def waiters(case):
    """Waiting Pods cost no regular writes, and a dead one at the head of the wait queue delays a handover only briefly."""
    seconds, renewal_interval, delay_limit = 40, 8, 15
    annotations = lock(expiration=60, outage_tolerance=0)
    case.create("holder", annotations=annotations)
    case.wait_for_heartbeat("holder")
    for name in ("dead", "standby"):
        case.start_standby(name, annotations=annotations)
        case.wait(f"{name} to wait", lambda: "waiting for the lock" in case.logs(name, LOCK_SIDECAR))
    writes = len(case.cluster.kubectl("get", "lease", lease_of(case)["metadata"]["name"], f"--namespace={LOCK}",
                                      "--watch-only", "--output=name", f"--request-timeout={seconds}s").stdout.split())
    renewals = seconds // renewal_interval
    require(renewals - 1 <= writes <= renewals + 1, f"{writes} writes in {seconds} s, for {renewals} renewals")
    with case.partitioned("dead"):
        case.delete("holder")
        case.expect_handover()
        delay = case.history().handover("holder", "standby")
    require(delay <= delay_limit, f"the dead waiter delayed the handover by {delay:.1f} s")
    return f"{writes} writes in {seconds} s with two waiters; a dead one delayed the handover by {delay:.1f} s"


@scenario(store="leases")
def tokens(case):
    """The store token is only in the sidecar, and is good only for its own Pod's use of its own key."""
    other = f"{case.namespace}-b"
    case.cluster.kubectl("create", "namespace", other)
    case.cleanup.callback(case.cluster.kubectl, "delete", "namespace", other, "--wait=false")
    case.wait("the other ServiceAccount", lambda: case.cluster.get("serviceaccount", "default", other))
    case.cluster.apply(pod("intruder", case.template(schedulerName="none")), namespace=other)
    intruder = case.cluster.kubectl("create", "token", "default", f"--namespace={other}", f"--audience={SERVER_NAME}",
                                    "--bound-object-kind=Pod", "--bound-object-name=intruder").stdout.strip()
    case.start_pair()
    holder = case.pod("holder")
    own = case.cluster.processes(holder, LOCK_SIDECAR)[0].read(f"root/{STORE_TOKEN}")
    address = case.cluster.get("service", LOCK, LOCK)["spec"]["clusterIP"]

    def expect(status, bearer, operation, **fields):
        found = case.cluster.on_node(
            case.holder_node, "curl", "--silent", "--show-error", "--insecure", "--write-out", " %{http_code}",
            "--oauth2-bearer", bearer, "--data", json.dumps({"key": f"{case.namespace}/{KEY}", **fields}),
            f"https://{address}:{case.cluster.hooks.store_port}/v1/locks/{operation}").stdout
        require(found.endswith(f" {status}"), f"{operation} with {fields} returned {found} instead of {status}")

    expect(200, own, "inspect")
    expect(200, intruder, "inspect", key=f"{other}/{KEY}")
    for operation in ("inspect", "acquire", "extend", "release", "watch"):
        expect(403, intruder, operation, token="any")
    for key in (f"{other}/{KEY}", f"{case.namespace}/other"):
        expect(403, own, "inspect", key=key)
    expect(403, own, "release", token="any", podUID=case.pod("standby")["metadata"]["uid"])
    expect(401, case.execute("holder", f"cat /{API_TOKEN}"), "inspect")

    search = "find / -path /proc -prune -o -path /sys -prune -o -name token -type l -print -o -name credentials -print"
    files = case.execute("holder", search).split()
    require(files == [f"/{API_TOKEN}"], f"the application can see the tokens {files}")
    refusal = case.cluster.kubectl("get", "--raw=/api", f"--token={own}", check=False).stderr
    require("logged in" in refusal, f"the API server accepts the store token: {refusal}")
    for namespace in (case.namespace, LOCK):
        rights = case.cluster.kubectl("auth", "can-i", "--list", "--no-headers", f"--namespace={namespace}",
                                      f"--as=system:serviceaccount:{case.namespace}:default").stdout.splitlines()
        added = [line for line in rights if not line.startswith((" ", "selfsubject"))]
        require(not added, f"the application's service account has rights in {namespace}: {added}")
    case.require_undisturbed("holder")
    return "403 across namespaces; the application has no store token and no rights"


@scenario(alone=True, store="leases")
def force_delete_without_kubelet(case):
    """The Pod object is gone, but its containers run. Its token works only while a webhook has it cached."""
    case.start_pair(application("--ignore-term"))
    case.note("stop the kubelet")
    case.cluster.stop_kubelet(case.holder_node)
    try:
        deleted = case.delete("holder", "--force", "--grace-period=0")
        case.sleep(EXPIRATION + 2)
        case.history().require_no_overlap(pods=1)
        case.cluster.hooks.restart(LOCK)
        figures = case.expect_handover()
    finally:
        case.cluster.start_kubelet(case.holder_node)
    stopped = case.history().of("holder")[-1].end - deleted
    case.cluster.kubectl("wait", "node", case.holder_node, "--for=condition=Ready", "--timeout=60s")
    return f"{figures}, stopped {stopped:.0f} s after the deletion"
