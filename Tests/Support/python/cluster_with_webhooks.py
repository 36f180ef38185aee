"""A real control plane in which the chart's webhooks run as local processes, in place of a kubelet."""

import base64
import contextlib
import json
import os
import pathlib
import selectors
import socket
import socketserver
import subprocess
import tempfile
import threading
import urllib.request

from control_plane import ControlPlane, ca_bundle, write_kubeconfig
from local_process import Process
from testbed import PROGRAMS, ROOT, eventually, free_port

HOOKS = ("exactly-one-pod-hook", "at-least-semaphore-pod-hook")


class ClusterWithWebhooks(contextlib.ExitStack):
    """Each hook has one process, with its first Pod's variables and its service account's token.

    The API server reaches the Services through a proxy, so the chart's objects are used unchanged.
    A Pod whose image has the tag `missing` reports a pull error. The Pod of a Job runs to its end.
    A Pod with `hostNetwork` listens on the ports that it declares, and others on free ports.
    `controllers` and `arguments` are those of `ControlPlane`.
    """

    def __init__(self, controllers, arguments=()):
        super().__init__()
        self.folder = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory(prefix="install-")))
        # scripts/hooks prefers the user's own programs to those in .build/tools.
        for program in ("helm", "kubectl"):
            (self.folder / program).symlink_to(ROOT / ".build/tools" / program)
        self._ports, self._processes = {}, {}
        proxy = socketserver.ThreadingUnixStreamServer(str(self.folder / "proxy"), self._forward)
        proxy.daemon_threads = True
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        (self.folder / "egress.json").write_text(json.dumps({
            "apiVersion": "apiserver.k8s.io/v1beta1", "kind": "EgressSelectorConfiguration",
            "egressSelections": [{"name": "cluster", "connection": {
                "proxyProtocol": "HTTPConnect", "transport": {"uds": {"udsName": proxy.server_address}}}}]}))
        self.api = self.enter_context(ControlPlane(
            controllers, [f"--egress-selector-config-file={self.folder}/egress.json", *arguments]))
        self.callback(self.stop_webhooks)
        threading.Thread(target=self._run_pods, daemon=True).start()

    def run(self, *command, stdin="", **variables):
        """Runs a command as the administrator. `stdout` of the result includes standard error."""
        environment = os.environ | {"KUBECONFIG": str(self.api.kubeconfig), "KUBECACHEDIR": str(self.folder),
                                    "PATH": f"{self.folder}:{os.environ['PATH']}", "GOGC": "400"}
        return subprocess.run(command, cwd=ROOT, env=environment | variables, input=stdin, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)

    def kubeconfig(self, namespace, account):
        """Returns the path of a kubeconfig with a service account's token."""
        token = self.api.create(f"/api/v1/namespaces/{namespace}/serviceaccounts/{account}/token", {"spec": {}})
        path = self.folder / f"{namespace}.{account}"
        write_kubeconfig(path, account, token["status"]["token"], {
            "server": f"https://127.0.0.1:{self.api.port}",
            "certificate-authority-data": ca_bundle(self.api.certificate)})
        return str(path)

    def webhook(self, hook):
        """Returns the process of a hook's webhook."""
        return self._processes[hook]

    def restart_webhook(self, hook, variables):
        """Replaces a hook's process by one with more variables, as a cloud adds them to a Pod."""
        self._processes[hook].stop()
        self._start_webhook(hook, self.api.request("GET", f"/api/v1/namespaces/{hook}/pods")[1]["items"][0]["spec"],
                            variables)

    def stop_webhooks(self):
        while self._processes:
            self._processes.popitem()[1].stop()

    def _run_pods(self):
        for event in self.api.watch("/api/v1/pods"):
            pod = event["object"]
            hook, container = pod["metadata"]["namespace"], pod["spec"]["containers"][0]
            if event["type"] != "ADDED" or hook not in HOOKS:
                continue
            if container["image"].endswith(":missing"):
                status = {"containerStatuses": [{"name": "webhook", "state": {"waiting": {
                    "reason": "ErrImagePull", "message": "manifest unknown"}}}]}
            elif pod["spec"]["restartPolicy"] == "Never":
                status = self._run_job(hook, pod["spec"]["serviceAccountName"], container)
            else:
                if hook not in self._processes:
                    self._start_webhook(hook, pod["spec"])
                status = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}
            self.api.request("PATCH", f"/api/v1/namespaces/{hook}/pods/{pod['metadata']['name']}/status",
                             {"status": status})

    def _run_job(self, hook, account, container):
        """Runs the container of a Job, and returns the Pod's final status."""
        done = self.run(PROGRAMS / hook, *container["args"], "--kubeconfig", self.kubeconfig(hook, account))
        return {"phase": "Failed" if done.returncode else "Succeeded", "containerStatuses": [{
            "name": container["name"], "state": {"terminated": {"exitCode": done.returncode, "message": done.stdout}}}]}

    def _start_webhook(self, hook, spec, added=None):
        container = spec["containers"][0]
        variables = {entry["name"]: entry.get("value", hook) for entry in container["env"]} | (added or {})
        for path, folder in self._mount_volumes(hook, spec).items():
            variables |= {name: f"{folder}{value.removeprefix(path)}" for name, value in variables.items()
                          if value.startswith(f"{path}/")}
        ports, options = {port["name"]: port["containerPort"] for port in container["ports"]}, []
        if not spec.get("hostNetwork"):
            ports = {name: free_port() for name in ("webhook", "store", "metrics", "probes")}
            options = ["--port", ports["webhook"], "--store-port", ports["store"],
                       f"--probe-address=127.0.0.1:{ports['probes']}", f"--monitor-address=127.0.0.1:{ports['metrics']}"]
        self._ports[hook] = ports["webhook"]
        self._processes[hook] = process = Process(
            PROGRAMS / hook, *container["args"], "--kubeconfig", self.kubeconfig(hook, hook), "--host", "127.0.0.1",
            *options, environment=variables)
        process.wait_until(lambda: urllib.request.urlopen(f"http://127.0.0.1:{ports['probes']}/readyz"),
                           f"{hook} is ready")

    def _mount_volumes(self, hook, spec):
        """Writes the Pod's Secrets and ConfigMaps into folders once they exist, and returns those by mount path."""
        volumes, folders = {volume["name"]: volume for volume in spec["volumes"]}, {}
        for mount in spec["containers"][0]["volumeMounts"]:
            volume = volumes[mount["name"]]
            if not (source := volume.get("secret") or volume.get("configMap")):
                continue
            name = f"secrets/{source['secretName']}" if "secret" in volume else f"configmaps/{source['name']}"
            data = eventually(lambda: self.api.request("GET", f"/api/v1/namespaces/{hook}/{name}")[1].get("data"),
                              f"{name} exists")
            folders[mount["mountPath"]] = folder = pathlib.Path(tempfile.mkdtemp(dir=self.folder))
            for item in source.get("items") or [{"key": key, "path": key} for key in data]:
                text = data[item["key"]]
                (folder / item["path"]).write_bytes(base64.b64decode(text) if "secret" in volume else text.encode())
        return folders

    def _forward(self, client, *_):
        """Serves one CONNECT request for a ClusterIP."""
        address = client.recv(4096).split()[1].decode().partition(":")[0]
        services = self.api.request("GET", "/api/v1/services")[1]["items"]
        with contextlib.suppress(OSError, KeyError, StopIteration):
            hook = next(item["metadata"]["name"] for item in services if item["spec"]["clusterIP"] == address)
            with socket.create_connection(("127.0.0.1", self._ports[hook])) as server, \
                    selectors.DefaultSelector() as selector:
                selector.register(client, selectors.EVENT_READ)
                selector.register(server, selectors.EVENT_READ)
                client.sendall(b"HTTP/1.1 200 OK\r\n\r\n")
                while data := (source := selector.select()[0][0].fileobj).recv(65536):
                    (server if source is client else client).sendall(data)
