"""The cluster that the tests use: a local control plane, or an existing cluster."""

import functools
import json
import os
import pathlib
import platform
import random
import socket
import subprocess
import tempfile
from urllib.parse import quote, urlsplit

from api import PATHS, Api, poll
from control_plane import ADMISSION, ControlPlane, write_kubeconfig
from testbed import TIMEOUT, eventually

RUN_LABEL = "hippocampus.kaidotio.github.io/end-to-end"
RBAC = "/apis/rbac.authorization.k8s.io/v1"
# What the tests create outside their namespaces, in the order of deletion.
CLUSTER_RESOURCES = (
    f"{ADMISSION}/mutatingwebhookconfigurations", f"{ADMISSION}/validatingadmissionpolicybindings",
    f"{ADMISSION}/validatingadmissionpolicies", f"{RBAC}/clusterrolebindings", f"{RBAC}/clusterroles")
CONTROLLERS = ("cronjob", "deployment", "garbagecollector", "job", "namespace", "replicaset", "statefulset")


class Refused(Exception):
    """The API server or kubectl reported this error."""


class KubectlOutput(str):
    warnings = ""


class Cluster:
    """A cluster for the tests. Their objects get a random suffix and are deleted at the end."""

    def __init__(self, kubeconfig=None):
        """Starts a local control plane unless there is a kubeconfig."""
        self.control_plane = None if kubeconfig else ControlPlane(CONTROLLERS)
        # Child processes have other working directories. KUBECONFIG may be a list.
        self.kubeconfig = os.pathsep.join(
            map(os.path.abspath, str(kubeconfig or self.control_plane.kubeconfig).split(os.pathsep)))
        self.api = Api(self.kubeconfig)
        self.cache = tempfile.TemporaryDirectory(prefix="end-to-end-")
        self.has_controllers = True
        self.suffix = "".join(random.choices("bcdfghjklmnpqrstvwxz2456789", k=5))
        self.namespaces = [f"hippocampus-{name}-{self.suffix}" for name in ("one", "two")]

    def kubectl(self, *words, content=None, namespace=None):
        """Runs kubectl and returns its output and warnings. Raises Refused if it fails."""
        namespace_flags = ("--namespace", namespace) if namespace else ()
        done = subprocess.run(
            ["kubectl", "--cache-dir", self.cache.name, *namespace_flags, *map(str, words)], capture_output=True, text=True,
            env={**os.environ, "KUBECONFIG": str(self.kubeconfig)}, timeout=TIMEOUT, check=False,
            input=json.dumps(content) if content is not None else None)
        if done.returncode != 0:
            raise Refused(done.stderr.strip())
        found = KubectlOutput(done.stdout)
        found.warnings = done.stderr
        return found

    def create(self, content, namespace, dry_run=False):
        """Creates an object and returns it as stored. Raises Refused if the API server rejects it."""
        path = self.api.path(f"{content['kind'].lower()}s", namespace)
        status, found = self.api.request(
            "POST", f"{path}?fieldValidation=Strict{'&dryRun=All' if dry_run else ''}", content)
        if status != 201:
            raise Refused(f"{found.get('reason')}: {found['message']}")
        return found

    def report(self, pod, namespace, status):
        """Updates a Pod's status, as a kubelet would."""
        self.api.patch("pods", namespace, pod, {"status": status}, "status")

    @functools.cached_property
    def _context(self):
        """Returns the name and address of kubectl's current context."""
        found = json.loads(self.kubectl("config", "view", "--minify", "--output=json"))
        return found["current-context"], found["clusters"][0]["cluster"]["server"]

    @property
    def description(self):
        name, server = self._context
        title = "a local control plane" if self.control_plane else f"the cluster {name}"
        return f"{title} at {server}, namespaces {' and '.join(self.namespaces)}"

    def refuse_installed(self, hooks):
        """Exits if a hook is already installed, because its webhook would interfere."""
        _, found = self.api.request("GET", f"{ADMISSION}/mutatingwebhookconfigurations")
        for item in found["items"]:
            names = {webhook["name"] for webhook in item.get("webhooks") or []}
            for hook in hooks:
                if f"{hook}.kaidotio.github.io" in names and RUN_LABEL not in item["metadata"].get("labels", {}):
                    raise SystemExit(f"{hook} is installed there already, as MutatingWebhookConfiguration"
                                     f" {item['metadata']['name']}: use a cluster without it")

    def prepare(self):
        """Creates the namespaces, and detects the version and whether controllers run."""
        for name in self.namespaces:
            self.kubectl("create", "-f", "-", content={"apiVersion": "v1", "kind": "Namespace", "metadata": {
                "name": name, "labels": {RUN_LABEL: self.suffix}}})
        _, self.version = self.api.request("GET", "/version")
        try:
            # Only an existing cluster can lack controllers.
            eventually(lambda: all(self.api.read("serviceaccounts", name, "default") for name in self.namespaces),
                       "the default service accounts exist", timeout=TIMEOUT if self.control_plane else 30)
        except AssertionError:
            if self.control_plane:
                raise
            self.has_controllers = False
            for name in self.namespaces:
                # Without it some API servers refuse all Pods.
                self.api.request("POST", self.api.path("serviceaccounts", name), {"metadata": {"name": "default"}})

    def service_account(self, name):
        """Creates a service account in the first namespace and returns a kubeconfig for it."""
        self.kubectl("create", "serviceaccount", name, namespace=self.namespaces[0])
        token = self.kubectl("create", "token", name, namespace=self.namespaces[0]).strip()
        found = json.loads(self.kubectl("config", "view", "--minify", "--flatten", "--output=json"))
        path = pathlib.Path(self.cache.name, name)
        write_kubeconfig(path, name, token, found["clusters"][0]["cluster"])
        return path

    @property
    def minor(self):
        return int("".join(filter(str.isdigit, self.version["minor"])))

    def clean(self):
        """Deletes the tests' objects, starting with the admission configuration."""
        for path in CLUSTER_RESOURCES:
            self.api.request("DELETE", f"{path}?labelSelector={quote(RUN_LABEL)}%3D{self.suffix}")
        for name in self.namespaces:
            self.api.request("DELETE", f"/api/v1/namespaces/{name}")
        poll(lambda: all([self._is_gone(name) for name in self.namespaces]),
              f"the namespaces {' and '.join(self.namespaces)} are gone: check their finalizers")

    def _is_gone(self, name):
        """Returns whether a namespace is deleted. If not, does the work of missing kubelets and
        controllers.
        """
        path = f"/api/v1/namespaces/{name}"
        status, found = self.api.request("GET", path)
        if status == 404:
            return True
        self.api.request("DELETE", self.api.path("pods", name), {"gracePeriodSeconds": 0})
        if not self.has_controllers:
            for plural in PATHS:
                self.api.request("DELETE", self.api.path(plural, name))
            self.api.request("PUT", f"{path}/finalize", {**found, "spec": {"finalizers": []}})
        return False

    def stop(self):
        self.api.stop()
        self.cache.cleanup()
        if self.control_plane:
            self.control_plane.stop()

    def webhook_host(self):
        """Guesses the host name at which the API server reaches this machine."""
        if self.control_plane:
            return "127.0.0.1"
        if os.environ.get("WEBHOOK_HOST"):
            return os.environ["WEBHOOK_HOST"]
        context, server = self._context[0], urlsplit(self._context[1])
        if context.startswith("kind-"):
            return self._gateway() if platform.system() == "Linux" else "host.docker.internal"
        if context == "minikube":
            return "host.minikube.internal"
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
            # Connecting a UDP socket sends nothing, but selects the source address.
            probe.connect((server.hostname, server.port or 443))
            return probe.getsockname()[0]

    @staticmethod
    def _gateway():
        done = subprocess.run(["docker", "network", "inspect", "kind"], capture_output=True, text=True,
                              timeout=TIMEOUT, check=False)
        gateways = [entry.get("Gateway", "") for network in json.loads(done.stdout or "[]")
                    for entry in network["IPAM"]["Config"]]
        found = next((gateway for gateway in gateways if "." in gateway), None)
        if not found:
            raise SystemExit("docker has no network `kind`: set WEBHOOK_HOST to this machine's address as the API"
                             " server sees it")
        return found
