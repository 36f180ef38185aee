"""The cluster's first process: runs the control plane, DNS and the registry, and is the parent of the nodes."""

import json
import pathlib
import secrets
import ssl
import sys
import threading
import time
import urllib.request

import certificates
import registry
from commands import run, wait_until

from . import daemons, dns, isolation
from .network import API_SERVICE, CONTROL_PLANE, NODES, REGISTRY_PORT, SERVICE_RANGE, SPARE_NODES

ETCD, ETCD_DATA = "http://127.0.0.1:2379", "/run/etcd"
# In the control plane's folder: the key that signs service account tokens, and all keys that are accepted.
SIGNING_KEY, ACCEPTED_KEYS = "signing.key", "accepted.keys"
API_SERVER = f"https://{CONTROL_PLANE}:6443"


class ControlPlane:
    """All components share one certificate, whose key also signs service account tokens at first, and one administrator."""

    def __init__(self, state):
        self.folder, self.kubeconfig = state / "control-plane", state / "kubeconfig"
        self.certificate, self.key = certificates.self_signed(
            self.folder, f"IP:{CONTROL_PLANE}", f"IP:{API_SERVICE}", "DNS:kubernetes.default.svc")
        self._token = secrets.token_hex()
        self._tls = ssl.create_default_context(cafile=self.certificate)
        self._state = state

    def start(self):
        self._write_kubeconfig()
        tokens = self.folder / "tokens.csv"
        tokens.write_text(f"{self._token},administrator,1,system:masters\n")
        for name in (SIGNING_KEY, ACCEPTED_KEYS):
            (self.folder / name).write_bytes(self.key.read_bytes())
        for name, start in (("etcd", self._start_etcd), ("kube-apiserver", lambda: self._start_api_server(tokens))):
            threading.Thread(target=self._run_server, args=[daemons.Switch(self._state, name), start], daemon=True).start()
        wait_until("the API server", lambda: self.get("/api/v1/namespaces/default/services/kubernetes"))
        common = [f"--kubeconfig={self.kubeconfig}", "--leader-elect=false", "--secure-port=0"]
        daemons.start(self.folder, "kube-scheduler", *common)
        daemons.install_disk_driver(self.folder / "plugins")
        daemons.start(self.folder, "kube-controller-manager", *common, f"--root-ca-file={self.certificate}",
                      f"--service-account-private-key-file={self.key}", f"--flex-volume-plugin-dir={self.folder}/plugins")

    @staticmethod
    def _run_server(switch, start):
        """Starts and kills a server as its switch says."""
        while True:
            server = start()
            switch.report_started(server.pid)
            while switch.is_on():
                time.sleep(0.1)
            server.kill()
            server.wait()
            switch.report_stopped()
            while not switch.is_on():
                time.sleep(0.1)

    def _start_etcd(self):
        return daemons.start(self.folder, "etcd-3.5", f"--data-dir={ETCD_DATA}", f"--listen-client-urls={ETCD}",
                             f"--advertise-client-urls={ETCD}")

    def _start_api_server(self, tokens):
        return daemons.start(
            self.folder, "kube-apiserver", f"--etcd-servers={ETCD}", f"--advertise-address={CONTROL_PLANE}",
            f"--service-cluster-ip-range={SERVICE_RANGE}", f"--token-auth-file={tokens}", "--authorization-mode=RBAC",
            f"--tls-cert-file={self.certificate}", f"--tls-private-key-file={self.key}",
            f"--service-account-key-file={self.folder / ACCEPTED_KEYS}",
            f"--service-account-signing-key-file={self.folder / SIGNING_KEY}",
            "--service-account-issuer=https://kubernetes.default.svc", "--kubelet-preferred-address-types=InternalIP",
            # There is no kube-proxy in this namespace, so webhooks are called at the addresses of their Pods.
            "--enable-aggregator-routing")

    def get(self, path):
        request = urllib.request.Request(API_SERVER + path, headers={"Authorization": f"Bearer {self._token}"})
        with urllib.request.urlopen(request, context=self._tls, timeout=20) as response:
            return json.load(response)

    def _write_kubeconfig(self):
        cluster = {"server": API_SERVER, "certificate-authority": str(self.certificate)}
        self.kubeconfig.write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
            "clusters": [{"name": "test", "cluster": cluster}],
            "users": [{"name": "test", "user": {"token": self._token}}]}))


def create_bridge():
    # Without a fixed MAC address, a bridge changes its own whenever a node joins.
    run("ip", "link", "add", "nodes", "address", "02:00:00:00:00:01", "type", "bridge")
    run("ip", "address", "add", f"{CONTROL_PLANE}/24", "dev", "nodes")
    run("ip", "link", "set", "nodes", "up")
    for node in NODES.values():
        run("ip", "route", "add", node.pod_range, "via", node.address)


def boot_node(state, name, switch):
    (state / name).mkdir(exist_ok=True)
    sandbox = isolation.Sandbox(name, "node", [state, name], state / name / "node.log")
    pid = sandbox.first_pid()
    run("ip", "link", "add", name, "type", "veth", "peer", "name", "eth0", "address", NODES[name].mac, "netns", pid)
    run("ip", "link", "set", name, "master", "nodes", "up")
    switch.report_started(pid)
    return sandbox


def run_nodes(state):
    """Boots and kills the nodes as their switches say."""
    running = {}
    for name in SPARE_NODES:
        daemons.Switch(state, name).turn_off()
    while True:
        for name in NODES:
            switch = daemons.Switch(state, name)
            if switch.is_on() and name not in running:
                running[name] = boot_node(state, name, switch)
            elif not switch.is_on() and name in running:
                running.pop(name).stop()
                # The kernel also removes the link, but only some time later.
                run("ip", "link", "delete", name, check=False)
                switch.report_stopped()
            elif name in running and running[name].has_exited():
                sys.exit(f"{name} failed:\n{(state / name / 'node.log').read_text()}")
        time.sleep(0.1)


def main(state):
    isolation.hide_machine()
    create_bridge()
    plane = ControlPlane(state)
    plane.start()
    threading.Thread(target=dns.serve, args=(plane.folder, plane.get), daemon=True).start()
    with registry.serving(state / "images", CONTROL_PLANE, REGISTRY_PORT):
        run_nodes(state)


if __name__ == "__main__":
    main(pathlib.Path(sys.argv[1]))
