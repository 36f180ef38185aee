"""The steps of docs/how-to/upgrade.md, certificates.md and control-plane.md, with holders running."""

import base64

import certificates
from case import require, scenario
from installation import HOOKS, LOCK, STALE_SECONDS
from workloads import deployment, lock, permit

from .documents import pages, run_command
from .evictions import EXPIRATION, deploy
from .install import helm_install
from .maintenance import add_node

# Without a witness, each renewal of the lock needs a valid token.
WORKLOADS = {"lock": (deployment, lock("lock", None, EXPIRATION, outage_tolerance=0)),
             "permit": (deployment, permit(1, "permit"))}
CONTROL_PLANE = "docs/how-to/control-plane.md"


def follow(case, page, start):
    """Runs a command of a page. The release is in the namespace `default`, whereas the scenario has its own."""
    done = run_command(case, page, start, {"helm ": "helm --namespace=default "})
    require(done.returncode == 0, f"{start} failed: {done.stdout}{done.stderr}")


def running(case):
    """Returns when each application that runs now has started."""
    return {key: case.wait_for_heartbeat(key=key).start for key in WORKLOADS}


def require_same_holders(case, starts, seconds=0):
    """Fails if an application was stopped, or a waiting Pod is given the permit, within that time."""
    case.kubectl("scale", "deployment/permit", "--replicas=2")
    case.sleep(max(seconds, STALE_SECONDS + 5))
    require(running(case) == starts, "a holder was stopped")
    for key in WORKLOADS:
        case.history(key).require_no_overlap(pods=len(case.history(key).pods))
    case.kubectl("scale", "deployment/permit", "--replicas=1")


def recreate_guarded_pods(case):
    case.note("recreate the guarded Pods")
    case.kubectl("delete", "pods", "--all")


@scenario(alone=True, store="leases", limit=720)
def helm_rollback(case):
    cluster = case.cluster
    case.cleanup.callback(cluster.hooks.install)
    cluster.hooks.make("uninstall")
    helm_install(case)
    case.cleanup.callback(case.kubectl, "delete", "deployments", "--all", "--cascade=foreground")
    deploy(case, WORKLOADS)
    starts = running(case)
    upgrade = ["helm", "upgrade", "hippocampus", cluster.hooks.checkout / "cluster/charts/hippocampus", "--reuse-values"]
    case.note("upgrade to an image that does not exist, roll back, and upgrade again")
    cluster.client(*upgrade, f"--set=image.registry={cluster.registry}/hippocampus:missing")
    follow(case, "docs/how-to/upgrade.md", "helm rollback")
    cluster.client(*upgrade, "--set=podLabels.release=fixed", "--wait")
    cluster.hooks.wait_until_ready()
    require_same_holders(case, starts)
    return "an upgrade after the rollback had no conflict, and no holder was stopped"


@scenario(alone=True, store="leases", limit=600)
def leaked_ca(case):
    def authorities(hook):
        bundle = base64.b64decode(case.cluster.get("secret", f"{hook}-certificates", hook)["data"]["ca.crt"]).decode()
        return set(bundle.split("-----BEGIN CERTIFICATE-----")[1:])

    deploy(case, WORKLOADS)
    starts, leaked = running(case), {hook: authorities(hook) for hook in HOOKS}
    for hook in HOOKS:
        case.cluster.kubectl("annotate", "secret", f"{hook}-certificates", f"--namespace={hook}",
                             f"{hook}.kaidotio.github.io/rotate=revoke")
    case.wait("the revocation", lambda: not any(authorities(hook) & leaked[hook] for hook in HOOKS), timeout=150)
    case.cluster.hooks.restart(*HOOKS)
    require_same_holders(case, starts)
    recreate_guarded_pods(case)
    running(case)
    trusted = "".join(variable.get("value", "") for pod in case.list("pods") for sidecar in pod["spec"]["initContainers"]
                      for variable in sidecar.get("env", []) if variable["name"] == "STORE_CA")
    require(trusted and not any(each in trusted for hook in HOOKS for each in leaked[hook]), "a new Pod trusts a leaked CA")
    return "the revocation stopped no holder, and new Pods do not trust the leaked CA"


@scenario(alone=True, store="leases", limit=900)
def service_account_key_is_replaced(case):
    def restart_api_server(signing_key, *other_keys):
        with case.api_server_killed():
            signing.write_bytes(signing_key)
            accepted.write_bytes(b"".join([signing_key, *other_keys]))
        case.cluster.hooks.wait_for_routing()

    require(case.cluster.spare_nodes, "only the cluster without Docker can change its keys")
    signing, accepted = case.cluster.service_account_keys()
    old, new = signing.read_bytes(), certificates.self_signed(case.folder / "keys", "DNS:unused.test")[1].read_bytes()
    # Prometheus has a token of the old key.
    case.cleanup.callback(restart_api_server, new, old)
    deploy(case, WORKLOADS)
    starts = running(case)
    restart_api_server(new, old)
    with case.cluster.hooks.on_first_node():
        follow(case, CONTROL_PLANE, "for hook in")
    require_same_holders(case, starts)
    recreate_guarded_pods(case)
    starts = running(case)
    restart_api_server(new)
    require_same_holders(case, starts, EXPIRATION + 10)
    return "no holder was stopped, before or after the old key was removed"


@scenario(alone=True, store="leases", limit=900)
def etcd_is_restored(case):
    cluster, backup = case.cluster, case.folder / "backup.db"
    require(cluster.spare_nodes, "only the cluster without Docker can restore its etcd")
    deploy(case, {"lock": (deployment, lock("lock", None))})
    cluster.back_up_etcd(backup)
    for _ in range(2):
        recreate_guarded_pods(case)
        before = case.wait_for_heartbeat(key="lock").fencing_token
    for node in cluster.nodes:
        cluster.kill_node(node)
    with case.api_server_killed():
        (restore,) = pages.commands(f"{CONTROL_PLANE}#Restore etcd")
        cluster.restore_etcd(restore.text.replace("backup.db", str(backup)))
    for node in cluster.nodes:
        add_node(case, node)
    after = case.wait_for_heartbeat(key="lock", timeout=300).fencing_token
    require(after > before, f"the fencing token went from {before} to {after}")
    cluster.hooks.wait_for_routing()
    cluster.hooks.restart(LOCK)
    return f"the fencing token rose from {before} to {after}"
