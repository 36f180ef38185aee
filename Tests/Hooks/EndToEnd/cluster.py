"""What a scenario can do with a cluster of real kubelets, whichever backend provides it."""

import abc
import contextlib
import dataclasses
import json
import pathlib
import signal
import threading

import diagnostics
import images
from commands import run, wait_until

TASKS = "/run/containerd/io.containerd.runtime.v2.task/k8s.io"


@dataclasses.dataclass(frozen=True)
class Process:
    """A process in a container. `pid` is its ID in the node's PID namespace."""

    cluster: "Cluster"
    node: str
    pid: int

    def signal(self, number=signal.SIGKILL):
        """Sends a signal. Returns False if the process has already exited."""
        return self.cluster.shell(self.node, f"kill -{int(number)} {self.pid}", check=False).returncode == 0

    def read(self, name):
        """Returns the text of /proc/PID/NAME."""
        return self.cluster.on_node(self.node, "cat", f"/proc/{self.pid}/{name}").stdout

    def status(self):
        """Returns /proc/PID/status, for example {"Name": "beat", "VmRSS": "812 kB", …}."""
        fields = (line.partition(":") for line in self.read("status").splitlines())
        return {name: value.strip() for name, _, value in fields}


class Cluster(abc.ABC):
    """A Kubernetes cluster with two nodes. Methods may be called from several threads.

    A `pod` parameter is a Pod as `get` returns it, after it was scheduled. Failed commands raise
    `commands.CommandError`, which includes their error output.
    """

    #: The names of the nodes that run Pods.
    nodes: tuple[str, ...]
    #: The names of further nodes, which join the cluster with `start_node`.
    spare_nodes: tuple[str, ...] = ()
    #: The source of a PersistentVolume that every node can mount. It is attached to a node if the backend has a driver.
    disk = {"hostPath": {"path": "/var/lib/disk", "type": "DirectoryOrCreate"}}
    #: The host:port of the registry, which nodes and webhooks use as a mirror of all others. It has no TLS.
    registry: str
    #: The `installation.Installation` of both hooks.
    hooks = None
    #: The `monitoring.Prometheus` that scrapes them.
    prometheus = None

    def __init__(self, state):
        #: The folder that holds everything about this cluster.
        self.state = pathlib.Path(state)
        #: A folder that everyone may write to. It has this path here and on all nodes, for hostPath volumes.
        self.heartbeats = self.state / "heartbeats"
        self.kubeconfig = self.state / "kubeconfig"
        self.images = images.Images(self.state / "images")
        # An outage of the API server holds this lock, and begins only while no kubectl is running.
        self._api = threading.Condition()
        self._running_commands = 0

    # What a backend provides

    @abc.abstractmethod
    def running(self):
        """Returns a context manager that starts the cluster, and removes it on exit."""

    @abc.abstractmethod
    def node_command(self, node):
        """Returns the words that make the command after them run as root on a node."""

    def client_command(self):
        """Returns the words that let the command after them reach the API server."""
        return []

    @abc.abstractmethod
    def pod_network_command(self):
        """Returns the words that let the command after them reach Pod addresses."""

    @abc.abstractmethod
    def stop_kubelet(self, node):
        """Stops a kubelet. Its containers keep running."""

    @abc.abstractmethod
    def start_kubelet(self, node):
        """Starts a kubelet again, without waiting for it to be ready."""

    @abc.abstractmethod
    def kill_node(self, node):
        """Kills all processes of a node at once, like a power failure."""

    @abc.abstractmethod
    def start_node(self, node):
        """Boots a killed node with its old disk, without waiting for it to be ready."""

    @abc.abstractmethod
    def kill_api_server(self):
        """Kills the API server, which stays down until `start_api_server`. Use it within `api_outage`."""

    @abc.abstractmethod
    def start_api_server(self):
        """Starts a killed API server, without waiting for it to be ready."""

    @abc.abstractmethod
    def signal_api_server(self, number):
        """Sends SIGSTOP or SIGCONT to the API server. Use it within `api_outage`."""

    # The Kubernetes API

    def kubectl(self, *arguments, stdin=None, check=True, timeout=120):
        """Runs kubectl and returns the `subprocess.CompletedProcess`, with text in `stdout` and `stderr`."""
        with self._api:
            self._running_commands += 1
        try:
            return run(*self.kubectl_command(), *arguments, stdin=stdin, check=check, timeout=timeout)
        finally:
            with self._api:
                self._running_commands -= 1
                self._api.notify_all()

    @contextlib.contextmanager
    def api_outage(self):
        """Delays the kubectl commands of other threads for a `with` block, which ends when the API server is ready."""
        with self._api:
            self._api.wait_for(lambda: not self._running_commands)
            yield
            wait_until("the API server", lambda: self.kubectl("get", "--raw=/readyz"))

    def client(self, *command, check=True):
        """Runs a command that uses the current kubectl context, which is this cluster."""
        return run(*self.client_command(), "env", f"KUBECONFIG={self.kubeconfig}",
                   f"KUBECACHEDIR={self.state / 'kubectl'}", *command, check=check, timeout=600)

    def kubectl_command(self):
        """Returns the words that start kubectl, for callers that need a terminal or a stream."""
        return [*self.client_command(), "kubectl", f"--kubeconfig={self.kubeconfig}",
                f"--cache-dir={self.state / 'kubectl'}"]

    def apply(self, *objects, namespace=None):
        """Applies objects and returns the API server's warnings. A refusal raises `CommandError`."""
        content = json.dumps({"apiVersion": "v1", "kind": "List", "items": objects})
        done = self.kubectl("apply", "--validate=false", "--filename=-", *_scope(namespace), stdin=content)
        return [line.removeprefix("Warning: ") for line in done.stderr.splitlines() if line.startswith("Warning: ")]

    def get(self, kind, name, namespace=None):
        """Returns an object, or None if it does not exist."""
        output = self.kubectl("get", kind, name, "--ignore-not-found", "--output=json", *_scope(namespace)).stdout
        return json.loads(output) if output else None

    def list(self, kind, namespace=None, selector=""):
        """Returns the objects that match a label selector."""
        done = self.kubectl("get", kind, f"--selector={selector}", "--output=json", *_scope(namespace))
        return json.loads(done.stdout)["items"]

    def collect_diagnostics(self, folder, namespaces=None):
        """Writes the objects, events and container logs of `namespaces` into a folder.

        The default is all namespaces, and the logs of the nodes.
        """
        diagnostics.collect(self, pathlib.Path(folder), namespaces)

    @abc.abstractmethod
    def node_log(self, node):
        """Returns the log of a node's kubelet and containerd."""

    # Nodes and processes. These work while the kubelet is stopped.

    def on_node(self, node, *command, check=True):
        """Runs a command as root on a node and returns the `subprocess.CompletedProcess`."""
        return run(*self.node_command(node), *command, check=check)

    def shell(self, node, script, check=True):
        """Runs a shell script as root on a node."""
        return self.on_node(node, "sh", "-c", script, check=check)

    def processes(self, pod, container):
        """Returns the processes of a container, its PID 1 first, or [] if it is not running."""
        return self._processes(pod, f'labels."io.kubernetes.container.name"=={container}')

    def _processes(self, pod, condition):
        # Asks containerd, because the container IDs in a Pod's status lag behind restarts.
        node, uid = pod["spec"]["nodeName"], pod["metadata"]["uid"]
        script = f"""
            for id in $(ctr -n k8s.io containers list -q 'labels."io.kubernetes.pod.uid"=={uid},{condition}'); do
              first=$(cat {TASKS}/$id/init.pid) && grep -qs $id /proc/$first/cgroup || continue
              echo $first
              grep -ls $id /proc/[0-9]*/cgroup | cut -d / -f 3
            done"""
        pids = dict.fromkeys(self.shell(node, script).stdout.split())
        return [Process(self, node, int(pid)) for pid in pids]

    # Network faults

    @contextlib.contextmanager
    def partitioned(self, pod, ports=None, but=None, but_group=None):
        """Drops the packets that a Pod sends to `ports` for a `with` block. Container restarts do not end it.

        The default is all routes to the store. It waits for the Pod's sandbox. A hostNetwork Pod is cut off with all
        other hostNetwork Pods of its node. `but` is an address that the Pod still reaches, and `but_group` the ID
        of a group whose processes are not cut off.
        """
        exception = [*(["!", "--destination", but] if but else []),
                     *(["--match", "owner", "!", "--gid-owner", but_group] if but_group else [])]
        ports = ports or (self.hooks.store_port, *self.hooks.fallback_ports, *self.hooks.queue_ports)
        sandbox = wait_until(f"the sandbox of {pod['metadata']['name']}", lambda: self._sandbox(pod))
        try:
            for port in ports:
                self._drop_rule("--insert", pod, sandbox, port, exception)
            yield
        finally:
            # The Pod may be gone.
            sandbox = self._sandbox(pod)
            for port in ports:
                self._drop_rule("--delete", pod, sandbox, port, exception, check=False)

    def cut_off(self, node, action="--insert"):
        """Drops all packets to and from a node. It keeps its processes and its disks."""
        for chain, interface in (("PREROUTING", "--in-interface"), ("POSTROUTING", "--out-interface")):
            self.on_node(node, "iptables", "--wait", "--table=mangle", action, chain, interface, "eth0", "--jump", "DROP")

    def reconnect(self, node):
        self.cut_off(node, "--delete")

    def _sandbox(self, pod):
        return next(iter(self._processes(pod, 'labels."io.cri-containerd.kind"==sandbox')), None)

    def _drop_rule(self, action, pod, sandbox, port, exception, check=True):
        # The rule of a hostNetwork Pod is in the node's namespace, after kube-proxy's, and outlives the sandbox.
        if pod["spec"].get("hostNetwork"):
            enter, match = [], ["--match", "conntrack", "--ctdir", "ORIGINAL", "--ctorigdstport"]
        elif sandbox:
            enter, match = ["nsenter", "--target", sandbox.pid, "--net"], ["--dport"]
        else:
            return
        self.on_node(pod["spec"]["nodeName"], *enter, "iptables", "--wait", action, "OUTPUT", "--protocol", "tcp",
                     *exception, *match, port, "--jump", "DROP", check=check)


def _scope(namespace):
    return [f"--namespace={namespace}"] if namespace else []
