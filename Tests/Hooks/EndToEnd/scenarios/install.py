"""The quick install: installing, upgrading, rotating the CA, errors and removal."""

import shutil
import tempfile
import time

from case import container_status, require, scenario
from installation import HOOKS, LOCK, STALE_SECONDS
from workloads import EXPIRATION, LOCK_SIDECAR, application, deployment, lock, permit

from .availability import expect_webhook_alerts, wait_for_webhook_alerts_to_resolve

# The shortest expiration that is recommended with Leases, if a lock has no witness.
LEASE_EXPIRATION = 60


def start_deployment(case, key):
    """Starts a Deployment that both hooks guard, and returns the time at which its application started."""
    template = case.template(application(key=key), annotations=lock(key) | permit(length=1))
    case.apply(deployment(template, replicas=1))
    run = case.wait_for_heartbeat(key=key)
    sidecars = [container["name"] for container in case.pod(run.pod)["spec"]["initContainers"]]
    require(run.fencing_token and len(sidecars) == 2, f"the Pod is not guarded: {run}, sidecars {sidecars}")
    return run.start


def delete_deployment(case):
    case.kubectl("delete", "deployment", "workload", "--cascade=foreground")


def expect_error(case, arguments, *words):
    """Runs `make`, which must fail with one error that has all the words."""
    done = case.cluster.hooks.make(*arguments, check=False)
    errors = [line for line in done.stderr.splitlines() if line.startswith("error: ")]
    require(done.returncode and len(errors) == 1 and all(word in done.stderr for word in words),
            f"expected one error with {words} from make {' '.join(arguments)}, found: {done.stderr}")


def require_nothing_left(case):
    kinds = case.cluster.kubectl("api-resources", "--verbs=list", "--output=name").stdout.split()
    names = case.cluster.kubectl("get", ",".join(kind for kind in kinds if not kind.startswith("events")),
                                 "--all-namespaces", "--output=name").stdout.split()
    left = [name for name in names if any(word in name for word in (*HOOKS, "hippocampus"))]
    require(not left, f"these objects are left: {left}")


def helm_install(case):
    """Installs or upgrades the chart with Helm. A failed scenario leaves no release behind."""
    cluster = case.cluster
    case.cleanup.callback(cluster.client, "helm", "uninstall", "hippocampus", "--no-hooks", "--ignore-not-found")
    cluster.client("helm", "upgrade", "--install", "hippocampus", cluster.hooks.checkout / "cluster/charts/hippocampus",
                   "--wait", f"--set=image.registry={cluster.registry}/hippocampus:dev")
    cluster.hooks.wait_until_ready()


@scenario(alone=True, store="leases", limit=420)
def upgrade_and_ca_rotation(case):
    """Pods keep the sidecar image and the CA of their admission, and must work with every later webhook."""
    cluster, hooks = case.cluster, case.cluster.hooks
    case.create("permit-holder", application(key="permit"), annotations=permit(length=1))
    case.start_pair()
    case.wait_for_heartbeat("permit-holder", key="permit")
    case.start_standby("permit-standby", application(key="permit"), annotations=permit(length=1))

    def images():
        return {pod["spec"]["containers"][0]["image"] for hook in HOOKS for pod in hooks.webhooks(hook)}

    programs, before = case.cleanup.enter_context(tempfile.TemporaryDirectory()), images()
    for name in (*HOOKS, "pod-supervisor"):
        # A trailing byte changes the image's digest, but not the program.
        with open(shutil.copy(hooks.programs / name, programs), "ab") as program:
            program.write(b"\0")
    case.note("upgrade")
    with hooks.on_first_node():
        hooks.make("install", f"VALUES={hooks.values()}", f"PROGRAMS={programs}")
        hooks.wait_until_ready()
    require(not before & images(), f"the webhooks still run {before & images()}")

    def authorities(hook):
        return (cluster.get("secret", f"{hook}-certificates", hook) or {}).get("data", {}).get("ca.crt")

    for verb in ("annotate", "annotate", "delete"):
        for hook in HOOKS:
            old = authorities(hook)
            case.note(f"{verb} the Secret of {hook}")
            cluster.kubectl(verb, "secret", f"{hook}-certificates", f"--namespace={hook}",
                            *([f"{hook}.kaidotio.github.io/rotate=now"] if verb == "annotate" else []))
            case.wait("a new CA", lambda: authorities(hook) not in (old, None))
    # Open connections would hide a certificate that old sidecars do not trust.
    case.note("restart the webhooks")
    hooks.restart(*HOOKS)
    case.kill_sidecar("holder")
    case.wait_for_restart("holder", LOCK_SIDECAR)
    case.sleep(max(EXPIRATION, STALE_SECONDS) + 2)
    case.require_undisturbed("holder")
    case.require_undisturbed("permit-holder", key="permit")

    case.delete("holder")
    case.wait_for_heartbeat("permit-standby", key="permit", since=case.delete("permit-holder"))
    case.history("permit").require_no_overlap(pods=2)
    figures = case.expect_handover()
    case.create("new", application(key="new"), annotations=lock("new"))
    case.wait_for_heartbeat("new", key="new")
    return f"an upgrade and 3 rotations stopped no holder; old waiters took over, {figures}"


@scenario(alone=True, store="leases", limit=600)
def host_network_and_changed_ports(case):
    """Every node has a replica of each hook, so a rollout has no spare node."""
    cluster, hooks = case.cluster, case.cluster.hooks
    case.cleanup.callback(hooks.install)
    annotations = lock(expiration=LEASE_EXPIRATION)
    case.start_pair(annotations=annotations)

    for settings, first in (("", 9443), ("ports.webhook=9543 ports.store=9544", 9543)):
        case.note(f"install with hostNetwork {settings}")
        hooks.make("install", f"VALUES={hooks.values()}", f"SET=hostNetwork=true {settings}")
        hooks.wait_until_ready()
        for hook, port in zip(HOOKS, (first, first + 10), strict=True):
            found = {pod["spec"]["nodeName"]: pod["spec"]["containers"][0]["ports"][0].get("hostPort")
                     for pod in hooks.webhooks(hook)}
            require(found == dict.fromkeys(cluster.nodes, port), f"{hook} should use {port} on each node: {found}")
    case.note("restart the webhooks on the same ports")
    for hook in HOOKS:
        cluster.kubectl("rollout", "restart", f"deployment/{hook}", f"--namespace={hook}")
    hooks.wait_until_ready()
    case.require_undisturbed("holder")

    # The standby was admitted before the store's port changed.
    case.delete("holder")
    figures = case.expect_handover()
    start_deployment(case, "new")
    delete_deployment(case)
    return f"3 rollouts stopped no holder; the old waiter took over, {figures}"


@scenario(alone=True, store="leases")
def missing_right(case):
    """A running webhook refuses guarded Pods, and a new one says once why it is not ready."""
    cluster, hooks = case.cluster, case.cluster.hooks
    role = cluster.get("role", LOCK, LOCK)
    role["metadata"] = {name: role["metadata"][name] for name in ("name", "namespace", "labels")}
    old = [pod["metadata"]["name"] for pod in hooks.webhooks()]

    def errors():
        return [line for pod in hooks.webhooks() if pod["metadata"]["name"] not in old for line in cluster.kubectl(
            "logs", pod["metadata"]["name"], f"--namespace={LOCK}", check=False).stdout.splitlines()
            if '"error"' in line]

    with hooks.on_first_node():
        cluster.apply(role | {"rules": [rule for rule in role["rules"] if "leases" not in rule["resources"]]})
        try:
            cluster.kubectl("rollout", "restart", f"deployment/{LOCK}", f"--namespace={LOCK}")
            case.wait("an error in the log of the new webhook", errors)
            case.sleep(5)
            found = errors()
            require(len(found) == 1 and "leases" in found[0], f"expected one error about leases, found {found}")
            message = case.expect_refusal(words=["leases", "403"])
        finally:
            cluster.apply(role)
            hooks.wait_until_ready()
    start_deployment(case, "granted")
    return f"logged once, recovered; Pods get: {message.partition('denied the request: ')[2]}"


@scenario(alone=True, store="leases", limit=480)
def uninstall_and_install(case):
    cluster, hooks = case.cluster, case.cluster.hooks
    case.cleanup.callback(hooks.install)
    start_deployment(case, "before")
    wait_for_webhook_alerts_to_resolve(case)
    expect_error(case, ["uninstall"], f"Deployment {case.namespace}/workload", f"Pod {case.namespace}/workload-")
    case.require_undisturbed(case.history("before").pods[0], key="before")
    hooks.make("uninstall", "FORCE=1")
    require_nothing_left(case)
    delete_deployment(case)

    expect_error(case, ["install", "SET=replicas=many"], "replicas", "integer")
    require_nothing_left(case)
    # Only the webhook itself can reject this value.
    expect_error(case, ["install", "SET=exactlyOne.env.LOG_LEVEL=loud semaphore.enabled=false"], "loud", "debug")
    case.expect_refusal(words=[LOCK])
    # No webhook has been ready since the uninstallation. The alerts take three minutes.
    expect_webhook_alerts(case, timeout=240)
    hooks.make("uninstall")

    for node in cluster.nodes:
        # Nodes must pull the images again. Each has several names, which share a digest.
        cluster.shell(node, """
            for digest in $(ctr -n k8s.io images list | awk '/-pod-hook/ { print $3 }' | sort -u); do
              ctr -n k8s.io images remove --sync $(ctr -n k8s.io images list | awk "/$digest/ { print \\$1 }")
            done""")
    with hooks.on_first_node():
        started = case.note("make install")
        hooks.make("install", f"VALUES={hooks.values()}")
        installed = time.time() - started
    seconds = start_deployment(case, "after") - started
    figures = f"make install took {installed:.0f} s, and a guarded Deployment ran after {seconds:.0f} s"
    case.measure(seconds)
    return f"{figures}; uninstall refused, then left nothing; 2 bad values explained"


@scenario(alone=True, store="leases", limit=420)
def helm_and_install_yaml(case):
    cluster, hooks = case.cluster, case.cluster.hooks
    case.cleanup.callback(hooks.install)
    registry = f"{cluster.registry}/hippocampus:dev"
    hooks.make("uninstall")

    helm_install(case)
    start_deployment(case, "helm")
    delete_deployment(case)
    cluster.client("helm", "uninstall", "hippocampus", "--wait")
    hooks.make("uninstall")
    require_nothing_left(case)

    manifest = cluster.client("env", f"REGISTRY={registry}", hooks.checkout / "scripts/deploy/hooks", "render").stdout
    cluster.kubectl("apply", "--filename=-", stdin=manifest)
    hooks.wait_until_ready()
    start_deployment(case, "manifest")
    return "both run a guarded Deployment"


@scenario(alone=True, store="leases", limit=720)
def helm_uninstall(case):
    """Without the webhook, a refused replica would start beside the holder, and holders would be stopped."""
    cluster, hooks = case.cluster, case.cluster.hooks

    def delete_workloads():
        case.kubectl("delete", "deployments", "--all", "--cascade=foreground")

    def uninstall_and_delete_namespaces():
        cluster.client("helm", "uninstall", "hippocampus", "--wait")
        cluster.kubectl("delete", "namespaces", *HOOKS, "--timeout=100s")
        require_nothing_left(case)

    case.cleanup.callback(hooks.install)
    case.cleanup.callback(delete_workloads)
    hooks.make("uninstall")
    helm_install(case)
    holders = {}
    for name, replicas in (("pair", 2), ("single", 1)):
        template = case.template(application(key=name), annotations=lock(name, "deny", LEASE_EXPIRATION))
        template["metadata"]["labels"] = {"app": name}
        workload = deployment(template, replicas)
        workload["metadata"]["name"] = name
        workload["spec"]["selector"] = {"matchLabels": {"app": name}}
        case.apply(workload)
        holders[name] = case.wait_for_heartbeat(key=name).pod
    case.wait("the refusal of the second replica",
              lambda: any(event["reason"] == "FailedCreate" for event in case.list("events")))

    case.note("helm uninstall")
    done = cluster.client("helm", "uninstall", "hippocampus", check=False)
    require(done.returncode, "helm uninstall succeeded although guarded Pods exist")
    pods = cluster.list("pods", LOCK, "app.kubernetes.io/component=uninstall")
    message = container_status(pods[0], "uninstall")["state"]["terminated"]["message"]
    for text in (done.stdout + done.stderr, message):
        require(all(f"Deployment {case.namespace}/{name}" in text and pod in text for name, pod in holders.items()),
                f"the refusal does not name all workloads and Pods: {text}")
    case.sleep(LEASE_EXPIRATION + 5)
    # Helm leaves the release in the status `uninstalling`, in which it refuses upgrades.
    cluster.client("helm", "rollback", "hippocampus", "1")
    helm_install(case)
    for name, pod in holders.items():
        case.require_undisturbed(pod, key=name)
    require(len(case.list("pods")) == len(holders), "the refused replica was admitted")

    delete_workloads()
    uninstall_and_delete_namespaces()

    # Only a forced uninstall is certain to meet held Leases.
    helm_install(case)
    start_deployment(case, "forced")
    for hook in HOOKS:
        cluster.kubectl("label", "deployment", hook, f"--namespace={hook}",
                        "hippocampus.kaidotio.github.io/force-uninstall=true")
    uninstall_and_delete_namespaces()
    return "refused with no holder stopped; the namespaces were deleted after a normal and a forced uninstall"
