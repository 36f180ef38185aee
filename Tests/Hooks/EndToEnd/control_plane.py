"""Kubernetes' own API server and controllers on this machine, with RBAC and without nodes: `make e2e-kubernetes`.

Usage: control_plane.py COMMAND…; runs it with a KUBECONFIG for this cluster, which ends with it.
"""

import contextlib
import os
import pathlib
import secrets
import subprocess
import sys
import tempfile

from cluster import write_kubeconfig
from servers import PATIENCE, Process, free_port

from kubernetes_server.certificates import Authority, encoded


@contextlib.contextmanager
def control_plane():
    """Gives the kubeconfig of its administrator, once controllers are at work."""
    with contextlib.ExitStack() as stack:
        def start(*command):
            process = Process(*command)
            stack.callback(process.stop)
            return process

        def has(path):
            return subprocess.run(["kubectl", "--kubeconfig", kubeconfig, "get", "--raw", path],
                                  capture_output=True, timeout=PATIENCE, check=False).returncode == 0

        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="end-to-end-")))
        kubeconfig, key, token = folder / "kubeconfig", folder / "tls.key", secrets.token_hex()
        authority, port, etcd = Authority("control plane"), free_port(), f"http://127.0.0.1:{free_port()}"
        authority.issue(folder, ["127.0.0.1"])
        (folder / "tokens").write_text(f"{token},administrator,1,system:masters\n")
        write_kubeconfig(kubeconfig, "control-plane", token, {
            "server": f"https://127.0.0.1:{port}", "certificate-authority-data": encoded(authority.certificate)})

        start(os.environ.get("ETCD_3_5_SERVER", "etcd-3.5"), "--data-dir", folder / "etcd", "--unsafe-no-fsync",
              "--listen-client-urls", etcd, "--advertise-client-urls", etcd,
              "--listen-peer-urls", f"http://127.0.0.1:{free_port()}")
        start("kube-apiserver", "--etcd-servers", etcd, "--bind-address=127.0.0.1", "--secure-port", port,
              # No Pod will look for it, so it needs no address but this.
              "--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none",
              "--tls-cert-file", folder / "tls.crt", "--tls-private-key-file", key,
              "--token-auth-file", folder / "tokens", "--authorization-mode=RBAC",
              "--service-account-issuer=https://kubernetes.default.svc",
              "--service-account-key-file", folder / "tls.crt", "--service-account-signing-key-file", key,
              ).await_ready(lambda: has("/readyz"), "kube-apiserver is ready")
        start("kube-controller-manager", "--kubeconfig", kubeconfig, "--secure-port=0", "--leader-elect=false",
              ).await_ready(lambda: has("/api/v1/namespaces/default/serviceaccounts/default"), "controllers work")
        yield kubeconfig


def main():
    with control_plane() as kubeconfig:
        return subprocess.run(sys.argv[1:], env={**os.environ, "KUBECONFIG": str(kubeconfig)}, check=False).returncode


if __name__ == "__main__":
    sys.exit(main())
