"""Starts the namespace cluster, and reaches into it with nsenter."""

import contextlib
import os
import sys

from cluster import Cluster
from commands import run, wait_until

from . import isolation
from .control_plane import ACCEPTED_KEYS, ETCD, ETCD_DATA, SIGNING_KEY
from .daemons import Switch
from .network import CONTROL_PLANE, NODES, REGISTRY_PORT, SPARE_NODES

# A volume is used only once, and a cluster that is kept runs scenarios repeatedly.
VOLUMES = 40


class NamespaceCluster(Cluster):
    """A control plane and two nodes, each in its own namespaces."""

    nodes = tuple(name for name in NODES if name not in SPARE_NODES)
    spare_nodes = SPARE_NODES
    registry = f"{CONTROL_PLANE}:{REGISTRY_PORT}"
    disk = {"flexVolume": {"driver": "test/disk"}}

    @contextlib.contextmanager
    def running(self):
        if os.geteuid() != 0:
            sys.exit("Docker is not running, and a cluster without it needs root: start Docker, or run as root")
        if not all((isolation.CGROUPS / name).is_dir() for name in ("memory", "unified")):
            sys.exit("Docker is not running, and a cluster without it needs cgroup v1 in hybrid mode: start Docker")
        log = self.state / "cluster.log"
        sandbox = isolation.Sandbox(f"real-kubelet-{os.getpid()}", "control_plane", [self.state], log)
        try:
            (self.state / "cluster.pid").write_text(str(sandbox.first_pid()))
            wait_until("the nodes to be ready", lambda: sandbox.has_exited() or self._is_ready(), interval=1)
            if sandbox.has_exited():
                sys.exit(f"the cluster did not start:\n{log.read_text()}")
            self.apply(*map(self._volume, range(VOLUMES)))
            yield
        finally:
            sandbox.stop()
            (self.state / "cluster.pid").unlink(missing_ok=True)

    def _is_ready(self):
        # A node is tainted until it is ready. The kubeconfig is written after the namespaces are set up.
        return (self.kubeconfig.exists() and self.get("serviceaccount", "default")
                and sum(not node["spec"].get("taints") for node in self.list("nodes")) == len(self.nodes))

    def _volume(self, number):
        """Returns a PersistentVolume on the first node."""
        folder = self.state / "volumes" / str(number)
        folder.mkdir(parents=True)
        folder.chmod(0o777)
        first_node = {"key": "kubernetes.io/hostname", "operator": "In", "values": self.nodes[:1]}
        return {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": f"volume-{number}"}, "spec": {
            "capacity": {"storage": "10Gi"}, "accessModes": ["ReadWriteOnce"], "hostPath": {"path": str(folder)},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [first_node]}]}}}}

    def _enter_control_plane(self, *namespaces):
        return ["nsenter", f"--target={(self.state / 'cluster.pid').read_text()}", *namespaces]

    def client_command(self):
        return self._enter_control_plane("--net")

    def pod_network_command(self):
        return self.client_command()

    def node_command(self, node):
        return [*self._enter_control_plane("--pid", "--mount"),
                "nsenter", f"--target={Switch(self.state, node).pid()}", *isolation.NAMESPACES]

    def stop_kubelet(self, node):
        Switch(self.state / node, "kubelet").turn_off()

    def start_kubelet(self, node):
        Switch(self.state / node, "kubelet").turn_on()

    def kill_node(self, node):
        Switch(self.state, node).turn_off()

    def start_node(self, node):
        Switch(self.state, node).turn_on()

    def kill_api_server(self):
        Switch(self.state, "kube-apiserver").turn_off()

    def start_api_server(self):
        Switch(self.state, "kube-apiserver").turn_on()

    def signal_api_server(self, number):
        pid = Switch(self.state, "kube-apiserver").pid()
        run(*self._enter_control_plane("--pid"), "sh", "-c", f"kill -{int(number)} {pid}")

    def back_up_etcd(self, path):
        run(*self.client_command(), "env", "ETCDCTL_API=3", "etcdctl", f"--endpoints={ETCD}", "snapshot", "save", path)

    def restore_etcd(self, script):
        """Replaces etcd's data while the API server is down. The script must write the new data to DIRECTORY."""
        Switch(self.state, "etcd").turn_off()
        inside = self._enter_control_plane("--mount")
        run(*inside, "rm", "--recursive", ETCD_DATA)
        run(*inside, "sh", "-ec", script.replace("DIRECTORY", ETCD_DATA))
        Switch(self.state, "etcd").turn_on()

    def service_account_keys(self):
        """Returns the files with the signing key and with the accepted keys, which the API server reads at its start."""
        return self.state / "control-plane" / SIGNING_KEY, self.state / "control-plane" / ACCEPTED_KEYS

    def node_log(self, node):
        logs = (self.state / node / f"{program}.log" for program in ("kubelet", "containerd"))
        return "".join(log.read_text(errors="replace") for log in logs)
