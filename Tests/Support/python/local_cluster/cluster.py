"""The cluster as a whole, and the installation of the chart in it."""

import contextlib
import os
import pathlib
import subprocess
import tempfile
import time

from control_plane import GO_SETTINGS, ControlPlane, ca_bundle, write_kubeconfig
from testbed import ROOT, eventually

from .kubelet import Kubelet
from .network import Network
from .runtime import Runtime

LOCK, SEMAPHORE = HOOKS = ("exactly-one-pod-hook", "at-least-semaphore-pod-hook")
CONTROLLERS = ("deployment", "replicaset", "job", "garbagecollector")


class LocalCluster(contextlib.ExitStack):
    """A running cluster. Starting one takes several CPU seconds, so share it.

        with LocalCluster() as cluster:
            cluster.install_chart()
            pod = cluster.kubelet.pod(cluster.api.create("/api/v1/namespaces/default/pods", manifest))

    `controllers`, `arguments` and `version` are those of `ControlPlane`. `runtime` is `Runtime` or a subclass of it.
    """

    def __init__(self, controllers=CONTROLLERS, arguments=(), runtime=Runtime, version=None):
        super().__init__()
        with contextlib.ExitStack() as stack:
            self.folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="cluster-")))
            # The installer prefers the user's own programs to those in .build/tools.
            for program in ("helm", "kubectl"):
                (self.folder / program).symlink_to(ROOT / ".build/tools" / program)
            self.network = stack.enter_context(Network(self.folder, lambda: self.kubelet.pods))
            self.api = stack.enter_context(ControlPlane(
                ["root-ca-cert-publisher", *controllers], [*self.network.api_server_arguments, *arguments], version))
            self.kubelet = Kubelet(self.api, self.network, self.folder, runtime(self.folder))
            stack.callback(self.kubelet.stop)
            self.push(stack.pop_all())

    def run(self, *command, stdin="", **variables):
        """Runs a command as the administrator. `stdout` of the result includes standard error."""
        environment = os.environ | {"KUBECONFIG": str(self.api.kubeconfig), "KUBECACHEDIR": str(self.folder),
                                    "PATH": f"{self.folder}:{os.environ['PATH']}", **GO_SETTINGS}
        return subprocess.run(command, cwd=ROOT, env=environment | variables, input=stdin, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)

    def token(self, namespace, account, **spec):
        """Returns a service account's token. `spec` is that of the TokenRequest."""
        path = f"/api/v1/namespaces/{namespace}/serviceaccounts/{account}/token"
        return self.api.create(path, {"spec": spec})["status"]["token"]

    def kubeconfig(self, namespace, account):
        """Returns the path of a kubeconfig with a service account's token."""
        path = self.folder / f"{namespace}.{account}"
        write_kubeconfig(path, account, self.token(namespace, account), {
            "server": f"https://127.0.0.1:{self.api.port}",
            "certificate-authority-data": ca_bundle(self.api.certificate)})
        return str(path)

    def install_chart(self, *options):
        """Installs or upgrades the chart with Helm's options, and returns once both hooks admit Pods."""
        done = self.run("helm", "upgrade", "--install", "hooks", "cluster/charts/hippocampus", *options)
        assert done.returncode == 0, done.stdout
        for hook in HOOKS:
            self.wait_for_webhook(hook)

    def webhooks(self, hook):
        """Returns the running Pods of a hook's webhook."""
        return [pod for pod in self.kubelet.pods if pod.namespace == hook and not pod.is_ending.is_set()
                and pod.labels.get("app.kubernetes.io/component") == "webhook"]

    def wait_for_webhook(self, hook):
        """Waits until the webhook is rolled out and the API server calls it. A dry run claims nothing."""
        name = hook.removesuffix("-hook")
        settings = {name: "true", "key": "first", "expiration": "60", "length": "1"}
        trial = {"metadata": {"name": "first", "annotations": {f"{hook}.kaidotio.github.io/{key}": value
                                                               for key, value in settings.items()}},
                 "spec": {"containers": [{"name": "app", "image": "app", "command": ["/app"]}]}}

        def is_called():
            time.sleep(0.1)
            deployment = self.api.request("GET", f"/apis/apps/v1/namespaces/{hook}/deployments/{hook}")[1]
            status, count = deployment["status"], deployment["spec"]["replicas"]
            return status.get("observedGeneration") == deployment["metadata"]["generation"] and all(
                status.get(key) == count for key in ("replicas", "updatedReplicas", "readyReplicas")) and f"{name}-sidecar" \
                in str(self.api.request("POST", "/api/v1/namespaces/default/pods?dryRun=All", trial)[1].get("spec"))

        try:
            eventually(is_called, f"the API server calls {hook}")
        except AssertionError as error:
            raise AssertionError("\n".join([str(error), *(pod.output for pod in self.webhooks(hook))])) from None
