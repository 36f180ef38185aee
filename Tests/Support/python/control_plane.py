#!/usr/bin/env python3
"""Runs a Kubernetes control plane on 127.0.0.1: etcd, kube-apiserver and kube-controller-manager.

    Tests/Support/python/control_plane.py --kubeconfig FILE [--controllers deployment,replicaset]

The command writes an administrator's kubeconfig to FILE and prints a line once the cluster is ready.
SIGHUP kills and restarts kube-apiserver. SIGTERM or SIGINT stops the cluster and deletes its data.
There are no nodes, so Pods never start; `local_cluster` adds them.

It needs the openssl command and `scripts/setup/tools kube-apiserver kube-controller-manager etcd-3.5`.
"""

import argparse
import base64
import contextlib
import http.client
import json
import os
import pathlib
import secrets
import select
import signal
import ssl
import subprocess
import sys
import tempfile

sys.dont_write_bytecode = True

from http_client import Response
from local_process import Process
from testbed import TIMEOUT, TOOLS, free_port

MERGE_PATCH = "application/merge-patch+json"
ADMISSION = "/apis/admissionregistration.k8s.io/v1"
# Collecting garbage less often saves about a fifth of the CPU time, and so does running on one thread.
GO_SETTINGS = {"GOGC": "400", "GOMAXPROCS": "1"}


def self_signed_certificate(folder, *hosts):
    """Writes tls.crt and tls.key for these DNS names and IPv4 addresses, and returns the certificate."""
    names = ",".join(f"{'IP' if host.replace('.', '').isdigit() else 'DNS'}:{host}" for host in hosts)
    subprocess.run(
        ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
         "-days", "30", "-subj", "/CN=test", "-addext", f"subjectAltName={names}",
         "-keyout", folder / "tls.key", "-out", folder / "tls.crt"], check=True, capture_output=True)
    return (folder / "tls.crt").read_text()


def ca_bundle(certificate):
    """Encodes a PEM certificate for a kubeconfig or a webhook configuration."""
    return base64.b64encode(certificate.encode()).decode()


def write_kubeconfig(path, name, token, cluster):
    """Atomically writes a kubeconfig with one context, as JSON that only its owner can read."""
    with tempfile.NamedTemporaryFile("w", dir=path.parent, delete=False) as file:
        json.dump({
            "apiVersion": "v1", "kind": "Config", "current-context": name,
            "contexts": [{"name": name, "context": {"cluster": name, "user": name}}],
            "clusters": [{"name": name, "cluster": cluster}],
            "users": [{"name": name, "user": {"token": token}}]}, file)
    os.replace(file.name, path)


class ControlPlane:
    """A control plane with RBAC and without nodes. Starting one takes several CPU seconds, so share it.

        with ControlPlane(controllers=["deployment", "replicaset"]) as cluster:
            status, pods = cluster.request("GET", "/api/v1/pods")

    `controllers` are names for kube-controller-manager's `--controllers`; without any, it is not started.
    `arguments` are further flags for kube-apiserver. `version` selects an older Kubernetes, such as "1.30".
    """

    USER = "administrator"

    def __init__(self, controllers=(), arguments=(), version=None):
        self._suffix = f"-{version}" if version else ""
        with contextlib.ExitStack() as self._stack:
            self.folder = pathlib.Path(self._stack.enter_context(tempfile.TemporaryDirectory(prefix="kubernetes-")))
            self.kubeconfig, self.port, self.token = self.folder / "kubeconfig", free_port(), secrets.token_hex()
            self.certificate = self_signed_certificate(self.folder, "127.0.0.1")
            self._tls, self._idle_connections = ssl.create_default_context(cadata=self.certificate), []
            self.write_kubeconfig(self.kubeconfig)
            self._start_api_server(arguments)
            if controllers:
                self._start_controllers(controllers)
            else:
                # The API server rejects Pods whose service account does not exist.
                self.create("/api/v1/namespaces/default/serviceaccounts", {"metadata": {"name": "default"}})
            self._stack = self._stack.pop_all()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.stop()

    def stop(self):
        self._stack.close()

    def restart_api_server(self):
        """Kills kube-apiserver and starts it again. etcd keeps the data."""
        with self.api_server_killed():
            pass

    @contextlib.contextmanager
    def api_server_killed(self):
        """Kills kube-apiserver for a `with` block, which ends when a new one is ready."""
        self.api_server.kill()
        try:
            yield
        finally:
            self.api_server.start()
            self._wait_for(self.api_server, "/readyz")

    def write_kubeconfig(self, path):
        write_kubeconfig(path, "control-plane", self.token, {
            "server": f"https://127.0.0.1:{self.port}", "certificate-authority-data": ca_bundle(self.certificate)})

    def send(self, method, path, body=None, token=None, content_type=None):
        """Sends JSON with a token, by default the administrator's, and returns the `Response`.

        A PATCH is a merge patch, or a JSON patch if the body is a list.
        """
        patch = "application/json-patch+json" if isinstance(body, list) else MERGE_PATCH
        connection = self._connection()
        connection.request(method, path, None if body is None else json.dumps(body).encode(), {
            "Authorization": f"Bearer {token or self.token}",
            "Content-Type": content_type or (patch if method == "PATCH" else "application/json")})
        reply = connection.getresponse()
        response = Response(reply.status, reply.headers, reply.read())
        self._idle_connections.append(connection)
        return response

    def request(self, method, path, body=None):
        """Like `send`, but returns the status and the decoded body."""
        response = self.send(method, path, body)
        return response.status, response.json() if response.headers["Content-Type"] == "application/json" else response.text

    def create(self, path, body):
        """Creates an object and returns it as stored."""
        status, created = self.request("POST", path, body)
        assert status == 201, created
        return created

    def watch(self, path, since=""):
        """Yields the events after a resource version. Without one, it starts with ADDED for each existing object."""
        with contextlib.closing(http.client.HTTPSConnection("127.0.0.1", self.port, context=self._tls)) as connection:
            connection.request("GET", f"{path}?watch=true&resourceVersion={since}",
                               headers={"Authorization": f"Bearer {self.token}"})
            yield from map(json.loads, connection.getresponse())

    def _connection(self):
        """Returns an idle connection that the server has not closed, or a new one. A handshake costs more than a request."""
        with contextlib.suppress(IndexError):
            while True:
                connection, events = self._idle_connections.pop(), select.poll()
                if connection.sock:
                    events.register(connection.sock, select.POLLIN)
                    if not events.poll(0):
                        return connection
                connection.close()
        return http.client.HTTPSConnection("127.0.0.1", self.port, timeout=TIMEOUT, context=self._tls)

    def _start(self, program, *arguments):
        process = Process(TOOLS / program, *arguments, environment=GO_SETTINGS)
        self._stack.callback(process.stop)
        return process

    def _wait_for(self, process, path):
        process.wait_until(lambda: self.request("GET", path)[0] == 200, f"{process.process.args[0]} provides {path}")

    def _start_api_server(self, arguments):
        self.etcd_address = f"127.0.0.1:{free_port()}"
        etcd = f"http://{self.etcd_address}"
        self.etcd = self._start(
            "etcd-3.5", "--data-dir=data", "--unsafe-no-fsync", "--listen-client-urls", etcd,
            "--advertise-client-urls", etcd, "--listen-peer-urls", f"http://127.0.0.1:{free_port()}")
        certificate, key, tokens = (self.folder / name for name in ("tls.crt", "tls.key", "tokens.csv"))
        tokens.write_text(f"{self.token},{self.USER},1,system:masters\n")
        self.api_server = server = self._start(
            f"kube-apiserver{self._suffix}",
            "--etcd-servers", etcd, "--bind-address=127.0.0.1", "--secure-port", self.port,
            # The endpoints of the `kubernetes` Service must not be loopback addresses, and no Pod needs them.
            "--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none",
            "--service-cluster-ip-range=10.96.0.0/16", "--tls-cert-file", certificate, "--tls-private-key-file", key,
            "--token-auth-file", tokens, "--authorization-mode=RBAC", "--enable-priority-and-fairness=false",
            "--service-account-issuer=https://kubernetes.default.svc", "--service-account-key-file", certificate,
            "--service-account-signing-key-file", key, *arguments)
        self._wait_for(server, "/readyz")
        self._wait_for(server, "/api/v1/namespaces/default")

    def _start_controllers(self, controllers):
        manager = self._start(
            f"kube-controller-manager{self._suffix}",
            "--kubeconfig", self.kubeconfig, "--secure-port=0", "--leader-elect=false",
            "--kube-api-qps=500", "--kube-api-burst=500", "--root-ca-file", self.folder / "tls.crt",
            f"--controllers=serviceaccount,{','.join(controllers)}")
        self._wait_for(manager, "/api/v1/namespaces/default/serviceaccounts/default")


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--kubeconfig", required=True, type=pathlib.Path, metavar="FILE", help="the file to write")
    parser.add_argument("--controllers", default=[], type=lambda names: names.split(","), metavar="NAMES",
                        help="the controllers to run, separated by commas, or * for all (default: none)")
    options = parser.parse_args()
    for number in (signal.SIGTERM, signal.SIGINT):
        signal.signal(number, signal.default_int_handler)
    with contextlib.suppress(KeyboardInterrupt), ControlPlane(options.controllers) as cluster:
        cluster.write_kubeconfig(options.kubeconfig)

        def report():
            print(f"The cluster is ready. kube-apiserver has the PID {cluster.api_server.process.pid}", flush=True)

        def restart(*_):
            cluster.restart_api_server()
            report()

        signal.signal(signal.SIGHUP, restart)
        report()
        while True:
            signal.pause()


if __name__ == "__main__":
    main()
