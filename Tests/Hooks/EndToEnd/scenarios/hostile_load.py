"""A Pod without credentials and a tenant with a valid token cannot disturb other tenants."""

import concurrent.futures
import contextlib
import http.client
import json
import os
import shutil
import signal
import socket
import subprocess
import time

from case import container_status, require, scenario
from commands import ROOT, run
from installation import HOOKS, LOCK
from workloads import application, container, lock, permit, pod

SECONDS = int(os.environ.get("LOAD_SECONDS", 300))
# Per second: each hostile Pod's TLS connections of each kind, of which the tenant has ten and the other Pod six.
CONNECTION_RATE = 8
# Per second: the tenant's requests to the store API, its large Pods, and the other tenant's admissions.
REQUEST_RATE, LARGE_POD_RATE, ADMISSION_RATE = 200, 1, 2
# The silent connections that the Pod without credentials opens on each port every ten seconds. No port keeps as many.
BURST = 600
# The key that the hostile Pods try to take, and that nobody else uses.
FREE_KEY = "free"


class APIConnection(http.client.HTTPConnection):
    """A connection to `kubectl proxy`. Starting kubectl for each request would take longer than the admission."""

    def __init__(self, path):
        super().__init__("localhost")
        self._path = path

    def connect(self):
        self.sock = socket.socket(socket.AF_UNIX)
        self.sock.settimeout(60)
        self.sock.connect(str(self._path))


def start_proxy(case):
    """Returns a function that sends a request to the API server, and returns the status and the body."""
    path = case.cluster.heartbeats / "proxy"
    path.unlink(missing_ok=True)
    proxy = subprocess.Popen([*map(str, case.cluster.kubectl_command()), "proxy", f"--unix-socket={path}"],
                             stdout=subprocess.DEVNULL, start_new_session=True)
    case.cleanup.callback(proxy.wait)
    # The command may run kubectl as its child.
    case.cleanup.callback(os.killpg, proxy.pid, signal.SIGTERM)
    case.wait("kubectl proxy", path.exists, interval=0.2)

    def send(method, target, content=None):
        with contextlib.closing(APIConnection(path)) as connection:
            connection.request(method, target, content and json.dumps(content), {"Content-Type": "application/json"})
            response = connection.getresponse()
            return response.status, response.read().decode()
    return send


def create_namespace(case, suffix):
    name = f"{case.namespace}-{suffix}"
    case.cluster.kubectl("create", "namespace", name)
    case.cleanup.callback(case.cluster.kubectl, "delete", "namespace", name, "--wait=false")
    case.wait(f"the ServiceAccount of {name}", lambda: case.cluster.get("serviceaccount", "default", name))
    return name


def start_hostile_pod(case, namespace, name, annotations):
    template = case.template(container(command=["sleep", "3600"]), annotations=annotations,
                             automountServiceAccountToken=False, terminationGracePeriodSeconds=1)
    case.cluster.apply(pod(name, template), namespace=namespace)
    case.cluster.kubectl("wait", "pod", name, f"--namespace={namespace}", "--for=condition=Ready", "--timeout=90s")
    return case.cluster.get("pod", name, namespace)


def webhooks(case, *hooks):
    return [found for hook in hooks for found in case.cluster.list("pods", hook, "app.kubernetes.io/component=webhook")
            if found["status"]["phase"] == "Running" and "deletionTimestamp" not in found["metadata"]]


def load(case, source, targets, **settings):
    """Runs hostile_client.py in the network namespace of a Pod, and returns its outcomes."""
    def addresses(name):
        return [[target["status"]["podIP"], port["containerPort"]] for target in targets
                for port in target["spec"]["containers"][0]["ports"] if port["name"] == name]

    settings |= {"admission": addresses("webhook"), "store": addresses("store"), "seconds": SECONDS,
                 "victim": [case.namespace, FREE_KEY], "rate": CONNECTION_RATE}
    process = case.cluster.processes(source, "app")[0]
    return json.loads(run(*case.cluster.node_command(process.node), "nsenter", "--target", process.pid, "--net",
                          "python3", case.folder / "hostile_client.py", json.dumps(settings),
                          timeout=SECONDS + 60).stdout)


def at_rate(rate, action):
    """Calls `action` with a number at a fixed rate, without waiting for earlier calls. Returns the results."""
    start, calls = time.monotonic(), []
    with concurrent.futures.ThreadPoolExecutor(32) as pool:
        for number in range(SECONDS * rate):
            time.sleep(max(0, start + number / rate - time.monotonic()))
            calls.append(pool.submit(action, number))
    return [call.result() for call in calls]


def keys_with_leases(case):
    return {lease["metadata"].get("annotations", {}).get("hippocampus.kaidotio.github.io/key", "")
            for lease in case.cluster.list("leases", LOCK)}


@scenario(limit=SECONDS + 300, alone=True, store="leases")
def five_minutes(case):
    """Holders keep running, a new Pod gets its lock, and 99 % of the admissions take less than a second."""
    hostile, busy = create_namespace(case, "hostile"), create_namespace(case, "busy")
    shutil.copy(ROOT / "Tests/Support/python/hostile_client.py", case.folder)
    anonymous = start_hostile_pod(case, hostile, "anonymous", {})
    tenant = start_hostile_pod(case, hostile, "tenant", lock("own"))
    token = case.cluster.kubectl(
        "create", "token", "default", f"--namespace={hostile}", f"--audience={LOCK}.{LOCK}.svc",
        "--bound-object-kind=Pod", "--bound-object-name=tenant").stdout.strip()
    case.start_pair()
    # A permit has no route to the API server but the webhook.
    case.create("permitted", application(key="permit"), annotations=permit(1))
    case.wait_for_heartbeat("permitted", key="permit")
    send, before = start_proxy(case), webhooks(case, *HOOKS)

    def admit(number):
        """Returns how long it takes to create a guarded Pod. Its key has been free for 20 s."""
        template = case.template(annotations=lock(f"key-{number % (20 * ADMISSION_RATE)}"), schedulerName="none")
        start = time.monotonic()
        status, text = send("POST", f"/api/v1/namespaces/{busy}/pods", pod(f"pod-{number}", template))
        seconds = time.monotonic() - start
        require(status == 201, f"another tenant's Pod was refused after {seconds:.1f} s: {text}")
        send("DELETE", f"/api/v1/namespaces/{busy}/pods/pod-{number}")
        return seconds

    def send_large_pod(_):
        large = container(command=["true"], args=["x" * 500_000])
        send("POST", f"/api/v1/namespaces/{hostile}/pods?dryRun=All", pod("large", case.template(large)))

    case.note("start the load")
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        loads = [pool.submit(load, case, anonymous, before, burst=BURST),
                 pool.submit(load, case, tenant, webhooks(case, LOCK), burst=0, token=token, key=f"{hostile}/own",
                             uid=tenant["metadata"]["uid"], flood=REQUEST_RATE)]
        large_pods = pool.submit(at_rate, LARGE_POD_RATE, send_large_pod)
        admissions = pool.submit(at_rate, ADMISSION_RATE, admit)
        case.sleep(SECONDS / 3)
        # Its token has not been reviewed before.
        case.create("late", application(key="late"), annotations=lock("late"))
        case.wait_for_heartbeat("late", key="late")
    case.note("the load has ended")
    large_pods.result()
    times, outcomes = sorted(admissions.result()), [each.result() for each in loads]

    case.require_undisturbed("holder")
    case.require_undisturbed("permitted", key="permit")
    case.require_undisturbed("late", key="late")
    for found in outcomes:
        case.note(json.dumps(found))
        require(found["forged review"].get("403"), f"the load did not reach the admission port: {found}")
        for kind in ("forged review", "guessed path", "invalid token", "another key", "the victim's key"):
            require("200" not in found.get(kind, {}), f"a hostile request succeeded: {kind}: {found}")
    for kind in ("another key", "the victim's key"):
        require(outcomes[1][kind].get("403"), f"no request for {kind} reached the check of its key: {outcomes[1]}")
    require(outcomes[1]["flood"].get("200"), f"the tenant's token was not accepted: {outcomes[1]}")
    taken = [key for key in keys_with_leases(case)
             if key.endswith(f"{case.namespace}/{FREE_KEY}") or f"{hostile}/own-" in key]
    require(not taken, f"the hostile Pods took {taken}")

    def restarts(pods):
        return {each["metadata"]["uid"]: container_status(each, "webhook")["restartCount"] for each in pods}

    require(restarts(webhooks(case, *HOOKS)) == restarts(before), "a webhook was restarted")
    peak = max(int(case.cluster.processes(each, "webhook")[0].status()["VmHWM"].split()[0]) for each in before)
    connections = sum(counts.get("opened", 0) for found in outcomes for counts in found.values())
    p99 = times[len(times) * 99 // 100]
    figures = (f"{connections / SECONDS:.0f} connections/s and {sum(outcomes[1]['flood'].values()) / SECONDS:.0f} "
               f"requests/s; {len(times)} admissions, p50 {times[len(times) // 2] * 1000:.0f} ms, "
               f"p99 {p99 * 1000:.0f} ms; webhook memory at most {peak // 1024} MiB")
    case.measure(p99)
    return f"0 restarts; {figures}"
