"""Installs both hooks as the documentation says, with Leases, Redis or etcd as the store."""

import abc
import base64
import contextlib
import json
import uuid

import yaml

import certificates
import images
from commands import run, wait_until

LOCK, SEMAPHORE = HOOKS = ("exactly-one-pod-hook", "at-least-semaphore-pod-hook")
# The namespace, the StatefulSet and the Service of the etcd example.
ETCD = "hippocampus-etcd"
# The namespace and the Pod of the Redis server that stores the permits when the locks are in etcd.
QUEUE, QUEUE_POD = "hippocampus-queue", f"{LOCK}-redis-0"
# By default a permit is stale after two minutes.
STALE_SECONDS = 12
# Of the Service `kubernetes`.
API_PORT = 443
# The scenarios choose the webhooks' nodes, so a policy of this name refuses the evictions that would spread them.
PINNING = "scenarios-place-the-replicas"


class Installation(abc.ABC):
    """Both hooks in a cluster. `programs` is a folder of built programs, and `checkout` provides the manifests."""

    #: The value of `make e2e STORE=…`.
    store: str
    #: The TCP port at which sidecars reach the store.
    store_port: int
    #: The TCP ports of other routes on which a lock can be renewed.
    fallback_ports = ()
    #: The TCP ports at which sidecars reach the permits, if those are in another store.
    queue_ports = ()

    def __init__(self, cluster, programs, checkout):
        self.cluster = cluster
        self.programs = programs
        self.checkout = checkout
        self._references = cluster.images.build(programs, *HOOKS)

    def install(self, lock_variables=None):
        """Installs or updates the hooks, and waits until they admit Pods.

        `lock_variables` are environment variables for the webhook of exactly-one-pod-hook, until the next call.
        """
        self._pin_replicas()
        with self.on_first_node():
            self._apply(self._variables(lock_variables))
            self.wait_until_ready()

    def wait_until_ready(self):
        for hook in HOOKS:
            wait_until(f"the Pods of {hook} to be ready", lambda: _is_rolled_out(self.cluster, hook), 300, interval=1)
            wait_until(f"{hook} to admit Pods", lambda: _injects_sidecar(self.cluster, hook))

    def restart(self, *hooks):
        """Replaces the Pods of webhooks with a rollout."""
        with self.on_first_node():
            for hook in hooks:
                self.cluster.kubectl("rollout", "restart", f"deployment/{hook}", f"--namespace={hook}")
            self.wait_until_ready()

    def webhooks(self, hook=LOCK):
        """Returns the Pods of a webhook."""
        return self.cluster.list("pods", hook, "app.kubernetes.io/component=webhook")

    def wait_for_routing(self):
        """Waits until every node follows changes of the webhooks' endpoints again, after an API server outage.

        The watches of kube-proxy and the controllers back off, and have taken 90 s to resume.
        """
        name = f"canary-{uuid.uuid4().hex[:8]}"
        self.cluster.kubectl("expose", "service", LOCK, f"--namespace={LOCK}", f"--name={name}", "--port=9443")
        for node in self.cluster.nodes:
            wait_until(f"kube-proxy on {node} to route a new Service", lambda: (
                f"{LOCK}/{name} -> " in self.cluster.on_node(node, "iptables-save", "--table=nat").stdout), 240, interval=1)
        self.cluster.kubectl("delete", "service", name, f"--namespace={LOCK}")

    @contextlib.contextmanager
    def on_first_node(self):
        """Keeps new Pods off the other node for a `with` block, so that scenarios can later kill or drain it."""
        self.cluster.kubectl("cordon", *self.cluster.nodes[1:])
        try:
            yield
        finally:
            self.cluster.kubectl("uncordon", *self.cluster.nodes[1:])

    @contextlib.contextmanager
    def spreading(self):
        """Lets the webhooks move their replicas for a `with` block, as they do in any other cluster."""
        self.cluster.kubectl("delete", "validatingadmissionpolicybinding", PINNING)
        try:
            yield
        finally:
            self._pin_replicas()
            self.restart(*HOOKS)

    def _pin_replicas(self):
        common = {"apiVersion": "admissionregistration.k8s.io/v1", "metadata": {"name": PINNING}}
        # The webhook moves its replicas by restarting their Deployment.
        rules = [{"apiGroups": ["apps"], "apiVersions": ["v1"], "operations": ["UPDATE"], "resources": ["deployments"]}]
        self.cluster.apply(
            common | {"kind": "ValidatingAdmissionPolicy", "spec": {
                "matchConstraints": {"resourceRules": rules},
                "validations": [{"expression": f"!request.userInfo.username.startsWith('system:serviceaccount:{LOCK}:')"}]}},
            common | {"kind": "ValidatingAdmissionPolicyBinding", "spec": {"policyName": PINNING, "validationActions": ["Deny"]}})

    def _variables(self, lock_variables=None):
        mirror = {"REGISTRY_MIRRORS": f"*=http://{self.cluster.registry}"}
        return {LOCK: mirror | (lock_variables or {}),
                SEMAPHORE: mirror | {"STALE_THRESHOLD_SECONDS": str(STALE_SECONDS), "HEARTBEAT_INTERVAL_SECONDS": "2"}}

    @abc.abstractmethod
    def _apply(self, variables):
        """Creates or updates the objects. `variables` maps each hook to the environment of its webhook."""


class ChartInstallation(Installation):
    """The quick install: `make install`, and nothing else."""

    #: The chart's value `store`.
    store_values: dict

    def make(self, *arguments, check=True):
        """Runs `make` against the cluster. Later variables override earlier ones."""
        return self.cluster.client(
            "env", "--unset=MAKEFLAGS", "--unset=ONLY", "make", "--no-print-directory", f"--directory={self.checkout}",
            f"REGISTRY={self.cluster.registry}/hippocampus", "INSECURE=1", f"PROGRAMS={self.programs}", *arguments,
            check=check)

    def values(self, variables=None):
        """Writes the chart's values into a file, and returns its path."""
        variables, path = variables or self._variables(), self.cluster.state / "values.json"
        path.write_text(json.dumps({"store": self.store_values, "exactlyOne": {"env": variables[LOCK]},
                                    "semaphore": {"env": variables[SEMAPHORE]}}))
        return path

    def _apply(self, variables):
        self.make("install", f"VALUES={self.values(variables)}")


class LeaseInstallation(ChartInstallation):
    """The chart's default."""

    store = "leases"
    store_port = 9444
    fallback_ports = (API_PORT,)
    store_values = {"type": "kubernetes"}


class EtcdInstallation(ChartInstallation):
    """Both hooks share the three members of the example, without its network policy. The permits are in Redis."""

    store = "etcd"
    store_port = 2379
    queue_ports = (6379,)
    store_values = {
        "type": "etcd",
        "addresses": [f"{ETCD}-{number}.{ETCD}.{ETCD}.svc.cluster.local:2379" for number in range(3)],
        "queueAddress": f"{QUEUE_POD}.{LOCK}-redis.{QUEUE}.svc.cluster.local:6379"}

    def members(self):
        """Returns the Pods of etcd, the leader first. Waits until all are ready and one leads."""
        def leader_first():
            pods = self.cluster.list("pods", ETCD) if _is_rolled_out(self.cluster, ETCD) else []
            leaders = [pod for pod in pods if self._leads(pod)]
            return len(leaders) == 1 and leaders + [pod for pod in pods if pod not in leaders]
        return wait_until("etcd to have three members and a leader", leader_first, 300, interval=1)

    def _leads(self, pod):
        metrics = self.cluster.on_node(pod["spec"]["nodeName"], "curl", "--silent", "--show-error", "--max-time", "10",
                                       f"http://{pod['status']['podIP']}:2381/metrics").stdout
        return "etcd_server_is_leader 1" in metrics.splitlines()

    def _apply(self, variables):
        self.cluster.apply(*etcd_example(self.checkout), *redis_servers(self.checkout, QUEUE, count=1))
        self.members()
        wait_until("the Redis server of the permits to be ready", lambda: _is_rolled_out(self.cluster, QUEUE), 300, interval=1)
        super()._apply(variables)


class RedisInstallation(Installation):
    """The dev overlays, without the mesh and the network policies.

    A Secret and a `caBundle` replace cert-manager, and the image is pinned to its digest as the README advises.
    """

    store = "redis"
    store_port = 6379

    def _apply(self, variables):
        for hook in HOOKS:
            objects = [item for item in _rendered(self.checkout / "cluster/manifests" / hook / "overlays/dev")
                       if item["kind"] not in ("Namespace", "NetworkPolicy") and ".istio.io/" not in item["apiVersion"]]
            objects = _without_cert_manager(objects, self.cluster.state / "certificates" / hook, hook)
            _container(objects, "StatefulSet")["image"] = images.REDIS
            _configure(_container(objects, "Deployment"), self._references[hook], variables[hook])
            self.cluster.apply(_restricted_namespace(hook), *objects)


STORES = {kind.store: kind for kind in (LeaseInstallation, RedisInstallation, EtcdInstallation)}


def redis_servers(checkout, namespace, count=3):
    """Returns a namespace and, in it, `count` Redis servers of a dev overlay, with this machine's Redis."""
    manifest = checkout / "cluster/manifests" / LOCK / "overlays/dev/redis.yaml"
    objects = list(yaml.safe_load_all(manifest.read_text()))
    for item in objects:
        item["metadata"]["namespace"] = namespace
        if item["kind"] == "StatefulSet":
            item["spec"]["replicas"] = count
    _container(objects, "StatefulSet")["image"] = images.REDIS
    return [_restricted_namespace(namespace), *objects]


def etcd_example(checkout):
    """Returns the namespace `ETCD` and the objects of the example, with this machine's etcd."""
    objects = [item for item in _rendered(checkout / "cluster/applications" / SEMAPHORE / "examples/etcd")
               if item["kind"] != "NetworkPolicy"]
    _container(objects, "StatefulSet").update(image=images.ETCD, command=["/bin/etcd-3.5"])
    return [_restricted_namespace(ETCD), *objects]


def _restricted_namespace(name):
    return {"apiVersion": "v1", "kind": "Namespace",
            "metadata": {"name": name, "labels": {"pod-security.kubernetes.io/enforce": "restricted"}}}


def _rendered(folder):
    return list(yaml.safe_load_all(run("kubectl", "kustomize", folder).stdout))


def _without_cert_manager(objects, folder, hook):
    """Does what cert-manager would do for the serving certificate, and leaves out its objects."""
    wanted = next(item["spec"] for item in objects if item["kind"] == "Certificate" and "dnsNames" in item["spec"])
    paths = certificates.self_signed(folder, *(f"DNS:{name}" for name in wanted["dnsNames"]))
    certificate, key = (base64.b64encode(path.read_bytes()).decode() for path in paths)
    for item in objects:
        for webhook in item.get("webhooks", []):
            webhook["clientConfig"]["caBundle"] = certificate
    secret = {"apiVersion": "v1", "kind": "Secret", "type": "kubernetes.io/tls",
              "metadata": {"name": wanted["secretName"], "namespace": hook},
              "data": {"ca.crt": certificate, "tls.crt": certificate, "tls.key": key}}
    return [secret, *(item for item in objects if not item["apiVersion"].startswith("cert-manager.io/"))]


def _container(objects, kind):
    return next(item for item in objects if item["kind"] == kind)["spec"]["template"]["spec"]["containers"][0]


def _configure(container, image, variables):
    container["image"] = image
    values = {"SIDECAR_IMAGE": image, **variables}
    container["env"] = [entry for entry in container["env"] if entry["name"] not in values]
    container["env"] += [{"name": name, "value": value} for name, value in values.items()]


def _is_rolled_out(cluster, namespace):
    """Returns whether all Pods are up to date and ready, and the previous ones are gone."""
    workloads = cluster.list("deployments,statefulsets", namespace)
    # The Job of a refused `helm uninstall` is kept for its message.
    pods = cluster.list("pods", namespace, "!batch.kubernetes.io/job-name")
    return len(pods) == sum(workload["spec"]["replicas"] for workload in workloads) and all(
        workload["status"].get("observedGeneration") == workload["metadata"]["generation"]
        and workload["status"].get("updatedReplicas") == workload["spec"]["replicas"]
        and workload["status"].get("readyReplicas") == workload["spec"]["replicas"]
        for workload in workloads)


def _injects_sidecar(cluster, hook):
    settings = {hook.removesuffix("-hook"): "true", "key": "installation", "expiration": "15", "length": "1"}
    annotations = {f"{hook}.kaidotio.github.io/{name}": value for name, value in settings.items()}
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "installation", "annotations": annotations},
           "spec": {"containers": [{"name": "app", "image": images.BEAT, "command": ["/beat"]}]}}
    done = cluster.kubectl("create", "--dry-run=server", "--validate=false", "--filename=-", "--output=json",
                           stdin=json.dumps(pod))
    spec = json.loads(done.stdout)["spec"]
    return len(spec["containers"] + spec.get("initContainers", [])) > 1
