"""A cluster made by kind. It needs a Docker daemon on this machine that runs as root."""

import contextlib
import hashlib
import json
import os

import registry
from cluster import Cluster
from commands import run

NODE_IMAGE = "kindest/node:v1.34.0@sha256:7416a61b42b1662ca6ca89f02028ac133a309a2a30ba309614e8ec94d976dc5a"
HOSTS = "/etc/containerd/certs.d"
API_SERVER_MANIFEST = "/etc/kubernetes/manifests/kube-apiserver.yaml"


class KindCluster(Cluster):
    """A control plane node and two workers, each a Docker container."""

    def __init__(self, state):
        super().__init__(state)
        self.name = f"hippocampus-{hashlib.sha256(bytes(self.state)).hexdigest()[:8]}"
        self.nodes = (f"{self.name}-worker", f"{self.name}-worker2")

    @property
    def registry(self):
        return (self.state / "registry").read_text()

    @contextlib.contextmanager
    def running(self):
        identity = [f"--name={self.name}", f"--kubeconfig={self.kubeconfig}"]
        try:
            run("kind", "create", "cluster", *identity, f"--image={NODE_IMAGE}", "--config=-",
                stdin=json.dumps(self._configuration()), timeout=900)
            with registry.serving(self.images.folder, _gateway()) as address:
                (self.state / "registry").write_text(address)
                for node in self.nodes:
                    self._use_mirror(node, f"http://{address}")
                self.kubectl("wait", "nodes", "--all", "--for=condition=Ready", "--timeout=100s")
                yield
        finally:
            run("kind", "delete", "cluster", *identity)

    def _configuration(self):
        mount = {"hostPath": str(self.heartbeats), "containerPath": str(self.heartbeats)}
        return {
            "apiVersion": "kind.x-k8s.io/v1alpha4", "kind": "Cluster",
            "containerdConfigPatches": [f'[plugins."io.containerd.grpc.v1.cri".registry]\nconfig_path = "{HOSTS}"'],
            "nodes": [{"role": "control-plane"}, *({"role": "worker", "extraMounts": [mount]} for _ in self.nodes)]}

    def _use_mirror(self, node, url):
        hosts = f'[host."{url}"]\ncapabilities = ["pull", "resolve"]'
        self.shell(node, f"mkdir -p {HOSTS}/_default && echo '{hosts}' >{HOSTS}/_default/hosts.toml")

    def node_command(self, node):
        return ["docker", "exec", node]

    def pod_network_command(self):
        pid = run("docker", "inspect", "--format={{.State.Pid}}", f"{self.name}-control-plane").stdout.strip()
        return ["sudo", "nsenter", f"--target={pid}", "--net", f"--setuid={os.getuid()}"]

    def stop_kubelet(self, node):
        self.on_node(node, "systemctl", "stop", "kubelet")

    def start_kubelet(self, node):
        self.on_node(node, "systemctl", "start", "kubelet")

    def kill_node(self, node):
        run("docker", "kill", node)

    def start_node(self, node):
        run("docker", "start", node)

    def kill_api_server(self):
        self.shell(f"{self.name}-control-plane", f"mv {API_SERVER_MANIFEST} /var/ && pkill -KILL -x kube-apiserver")

    def start_api_server(self):
        self.shell(f"{self.name}-control-plane", f"mv /var/kube-apiserver.yaml {API_SERVER_MANIFEST}")

    def signal_api_server(self, number):
        self.shell(f"{self.name}-control-plane", f"pkill -{int(number)} -x kube-apiserver")

    def node_log(self, node):
        return self.on_node(node, "journalctl", "--unit=kubelet", "--unit=containerd", check=False).stdout


def _gateway():
    """Returns this machine's IPv4 address in kind's network."""
    subnets = json.loads(run("docker", "network", "inspect", "kind").stdout)[0]["IPAM"]["Config"]
    return next(subnet["Gateway"] for subnet in subnets if "." in subnet.get("Gateway", ""))
