"""The chart with Redis and with etcd, installed with the commands of docs/how-to/stores.md."""

import re
import shlex

from case import is_ready, require, scenario
from installation import ETCD, HOOKS, LOCK, QUEUE, EtcdInstallation, etcd_example, redis_servers
from scenarios.documents import pages
from workloads import KEY, application, lock, permit

PAGE = "docs/how-to/stores.md"
SECRET = "store-login"
LOGINS = f"store.credentialsSecret={SECRET} exactlyOne.env.SIDECAR_SECRET={SECRET} semaphore.env.SIDECAR_SECRET={SECRET}"


def page_command(case, start):
    """Returns the page's code block that starts with these words, for the scenario's namespace."""
    [text] = (command.text for command in pages.commands(PAGE) if command.text.startswith(start))
    return text.replace("team-a", case.namespace)


def bash(case, script):
    return case.cluster.client("bash", "-euo", "pipefail", "-c", script).stdout


def start_servers(case, namespace, objects, count=3):
    case.cleanup.callback(case.cluster.kubectl, "delete", "namespace", namespace, timeout=300)
    case.diagnosed.append(namespace)
    case.cluster.apply(*objects)
    case.wait(f"the servers in {namespace}", lambda: sum(map(is_ready, case.cluster.list("pods", namespace))) == count, 240)


def on_redis(case, namespace, number, script):
    """Runs a script in which `redis-cli` talks to one Redis server."""
    pod = f"{LOCK}-redis-{number}"
    return bash(case, f'redis-cli() {{ kubectl -n {namespace} exec -i {pod} -- redis-cli "$@"; }}\n{script}')


def require_redis_logins(case, namespace, number):
    tenant = page_command(case, "echo ACL")
    webhooks = tenant.replace(case.namespace, "webhooks", 1).replace("| redis-cli", "'~*' +scan '+config|get' | redis-cli")
    # The readiness probe needs PING.
    output = on_redis(case, namespace, number, f"{tenant}\n{webhooks}\nredis-cli ACL SETUSER default resetkeys -@all +ping")
    require(output.split() == ["OK"] * 3, f"Redis refused the users: {output}")


def redis_keys(case, namespace, needs_login):
    """Returns the keys of the first Redis server."""
    login = "--user webhooks --pass PASSWORD" if needs_login else ""
    return on_redis(case, namespace, 0, f"for n in 0 1; do redis-cli {login} -n $n --scan; done").split()


def hand_over(case, list_keys):
    """Hands a lock and a permit to waiting Pods. `list_keys` returns the keys in the store."""
    figures = []
    for key, annotations, expected in (("lock", lock("lock"), f"{case.namespace}/lock(/.*)?"),
                                       ("permit", permit(length=1), f"_semaphore/.*{case.namespace}/{KEY}.*")):
        # Each installation has its own heartbeats.
        name = f"{key}-{len(list(case.folder.iterdir()))}"
        holder, standby = f"{name}-holder", f"{name}-standby"
        case.create(holder, application(key=name), annotations=annotations, node=case.holder_node)
        case.wait_for_heartbeat(holder, key=name)
        case.start_standby(standby, application(key=name), annotations=annotations, node=case.standby_node)
        case.sleep(5)
        case.require_undisturbed(holder, key=name)
        keys = list_keys()
        require(any(re.fullmatch(expected, found) for found in keys), f"the store has no key {expected}: {keys}")
        case.wait_for_heartbeat(standby, key=name, since=case.delete(holder))
        case.history(name).require_no_overlap(pods=2)
        figures.append(f"{key} {case.history(name).handover(holder, standby):.2f} s")
    case.kubectl("delete", "pods", "--all")
    return ", ".join(figures)


def install_both_ways(case, store, addresses, require_logins, list_keys, queue=None):
    """Installs with `make install` while the store is open, and then with Helm and one user for each tenant.

    `require_logins` creates the users `webhooks` and NAMESPACE, whose password is PASSWORD, and shuts out all others.
    `list_keys` is told whether that has happened. `queue` is the address of a separate Redis server for the permits.
    """
    cluster, hooks = case.cluster, case.cluster.hooks
    case.cleanup.callback(hooks.install)
    case.cleanup.callback(cluster.kubectl, "delete", "namespaces", *HOOKS, "--ignore-not-found")
    case.cleanup.callback(hooks.make, "uninstall", "FORCE=1")
    case.cleanup.callback(cluster.client, "helm", "uninstall", "hippocampus", "--no-hooks", "--ignore-not-found")
    case.cleanup.callback(case.kubectl, "delete", "pods", "--all", "--now")
    case.diagnosed += HOOKS
    hooks.make("uninstall")

    settings = shlex.split(page_command(case, "make install"))[-1].replace("type=redis", f"type={store}")
    settings = re.sub(r"{.*}", "{" + ",".join(addresses) + "}", settings)
    if queue:
        settings += f" store.queueAddress={queue}"
    case.note(f"make install {settings}")
    hooks.make("install", settings)
    plain = hand_over(case, lambda: list_keys(needs_login=False))
    hooks.make("uninstall")

    require_logins()
    for hook in HOOKS:
        cluster.kubectl("create", "namespace", hook)
    for namespace, user in (dict.fromkeys(HOOKS, "webhooks") | {case.namespace: case.namespace}).items():
        cluster.kubectl("create", "secret", "generic", SECRET, f"--namespace={namespace}",
                        f"--from-literal=username={user}", "--from-literal=password=PASSWORD")
    values = f"image.registry={cluster.registry}/hippocampus:dev createNamespaces=false {settings[4:]} {LOGINS}"
    case.note(f"helm install {values}")
    cluster.client("helm", "install", "hippocampus", hooks.checkout / "cluster/charts/hippocampus", "--wait",
                   *(f"--set={value}" for value in values.split()))
    with_logins = hand_over(case, lambda: list_keys(needs_login=True))
    cluster.client("helm", "uninstall", "hippocampus", "--wait")
    return f"overlap 0; gaps with make install: {plain}; with Helm and logins: {with_logins}"


@scenario(alone=True, store="leases", limit=900)
def redis(case):
    name, namespace = f"{LOCK}-redis", "redis"
    start_servers(case, namespace, redis_servers(case.cluster.hooks.checkout, namespace))

    def require_logins():
        for number in range(3):
            require_redis_logins(case, namespace, number)

    return install_both_ways(
        case, "redis", [f"{name}-{number}.{name}.{namespace}.svc.cluster.local:6379" for number in range(3)],
        require_logins, lambda needs_login: redis_keys(case, namespace, needs_login))


@scenario(alone=True, store="leases", limit=900)
def etcd(case):
    start_servers(case, ETCD, etcd_example(case.cluster.hooks.checkout))
    start_servers(case, QUEUE, redis_servers(case.cluster.hooks.checkout, QUEUE, count=1), count=1)

    def on_member(script):
        return bash(case, f'etcdctl() {{ kubectl -n {ETCD} exec {ETCD}-0 -- etcdctl "$@"; }}\n{script}')

    def require_logins():
        on_member(f"""
            {page_command(case, "etcdctl role add")}
            etcdctl role add webhooks
            etcdctl role grant-permission webhooks readwrite --prefix=true ''
            for user in root webhooks {case.namespace}; do
              etcdctl user add $user:PASSWORD
              etcdctl user grant-role $user $user
            done
            etcdctl auth enable""")
        require_redis_logins(case, QUEUE, 0)

    def list_keys(needs_login):
        login = "--user root:PASSWORD" if needs_login else ""
        return on_member(f"etcdctl {login} get --prefix '' --keys-only").split() + redis_keys(case, QUEUE, needs_login)

    values = EtcdInstallation.store_values
    return install_both_ways(case, "etcd", values["addresses"], require_logins, list_keys, queue=values["queueAddress"])
