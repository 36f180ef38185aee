"""The cluster that the tests work in, by way of kubectl: a scripted one, or one that is there already."""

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

from api import MERGE, Api
from servers import PATIENCE, ScriptedServer, until

from kubernetes_server.resources import BINDINGS, MUTATING, POLICIES

MARK = "hippocampus.kaidotio.github.io/end-to-end"
RBAC = "/apis/rbac.authorization.k8s.io/v1"


def write_kubeconfig(path, name, token, cluster):
    path.write_text(json.dumps({
        "apiVersion": "v1", "kind": "Config", "current-context": name,
        "contexts": [{"name": name, "context": {"cluster": name, "user": name}}],
        "clusters": [{"name": name, "cluster": cluster}], "users": [{"name": name, "user": {"token": token}}]}))


class Refused(Exception):
    """kubectl failed; the text is what it said."""


class Said(str):
    warnings = ""


class Cluster:
    """Everything that the tests make in it carries a random suffix, and goes at the end."""

    def __init__(self, kubeconfig, server=None):
        self.server = server
        self.kubeconfig = kubeconfig
        self.api = Api(kubeconfig)
        self.cache = tempfile.TemporaryDirectory(prefix="end-to-end-")
        self.has_controllers = True
        self.suffix = "".join(random.choices("bcdfghjklmnpqrstvwxz2456789", k=5))
        self.namespaces = [f"hippocampus-{name}-{self.suffix}" for name in ("one", "two")]

    @classmethod
    def scripted(cls, services):
        """`services`: ports of this machine by "namespace/name:port"."""
        arguments = [f"--service={name}=127.0.0.1:{port}" for name, port in services.items()]
        server = ScriptedServer("--speed", "60", *arguments)
        return cls(server.kubeconfig, server)

    @property
    def is_scripted(self):
        return self.server is not None

    def kubectl(self, *words, content=None, namespace=None):
        """What it prints, with its warnings beside; throws Refused when it fails."""
        place = ("--namespace", namespace) if namespace else ()
        done = subprocess.run(
            ["kubectl", "--cache-dir", self.cache.name, *place, *map(str, words)], capture_output=True, text=True,
            env={**os.environ, "KUBECONFIG": str(self.kubeconfig)}, timeout=PATIENCE, check=False,
            input=json.dumps(content) if content is not None else None)
        if done.returncode != 0:
            raise Refused(done.stderr.strip())
        found = Said(done.stdout)
        found.warnings = done.stderr
        return found

    def report(self, pod, namespace, status):
        """Says what a kubelet says of a Pod."""
        code, answer = self.api.ask("PATCH", self.api.path("pods", namespace, pod, "status"), {"status": status}, MERGE)
        assert code == 200, answer

    @functools.cached_property
    def _context(self):
        """Name and address, as kubectl uses them."""
        found = json.loads(self.kubectl("config", "view", "--minify", "--output=json"))
        return found["current-context"], found["clusters"][0]["cluster"]["server"]

    @property
    def description(self):
        name, server = self._context
        title = "a scripted cluster" if self.is_scripted else f"the cluster {name}"
        return f"{title} at {server}, namespaces {' and '.join(self.namespaces)}"

    def refuse_installed(self, hooks):
        """Other webhooks of the same hooks would have their say, too."""
        _, found = self.api.ask("GET", f"{MUTATING.path}/{MUTATING.plural}")
        for item in found["items"]:
            names = {webhook["name"] for webhook in item.get("webhooks") or []}
            for hook in hooks:
                if f"{hook}.kaidotio.github.io" in names and MARK not in item["metadata"].get("labels", {}):
                    raise SystemExit(f"{hook} is installed there already, as MutatingWebhookConfiguration"
                                     f" {item['metadata']['name']}: use a cluster without it")

    def prepare(self):
        """Makes the namespaces, and finds out what else there is."""
        for name in self.namespaces:
            self.kubectl("create", "-f", "-", content={"apiVersion": "v1", "kind": "Namespace", "metadata": {
                "name": name, "labels": {MARK: self.suffix}}})
        _, self.version = self.api.ask("GET", "/version")
        try:
            until(lambda: self.api.read("serviceaccounts", self.namespaces[0], "default"),
                  "somebody makes service accounts", 10)
        except AssertionError:
            self.has_controllers = False
            for name in self.namespaces:
                # Without it some API servers refuse all Pods.
                self.api.ask("POST", self.api.path("serviceaccounts", name), {"metadata": {"name": "default"}})

    @functools.cached_property
    def issues_tokens(self):
        """To service accounts; the scripted API server knows one user only."""
        return any(each["name"] == "serviceaccounts/token" for each in self.api.ask("GET", "/api/v1")[1]["resources"])

    def service_account(self, name):
        """Makes one in the first namespace, and returns a kubeconfig with its rights."""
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
        """Removes everything of ours: first what would have a say about the rest."""
        paths = [f"{resource.path}/{resource.plural}" for resource in (MUTATING, BINDINGS, POLICIES)]
        for path in [*paths, f"{RBAC}/clusterrolebindings", f"{RBAC}/clusterroles"]:
            self.api.ask("DELETE", f"{path}?labelSelector={quote(MARK)}%3D{self.suffix}")
        for name in self.namespaces:
            self.api.ask("DELETE", f"/api/v1/namespaces/{name}")
        until(lambda: all([self._is_gone(name) for name in self.namespaces]),
              f"the namespaces {' and '.join(self.namespaces)} are gone: look what holds them", 120, 0.5)

    def _is_gone(self, name):
        """If not, does what it waits for: the part of kubelets, and of controllers where there are none."""
        path = f"/api/v1/namespaces/{name}"
        status, found = self.api.ask("GET", path)
        if status == 404:
            return True
        self.api.ask("DELETE", self.api.path("pods", name), {"gracePeriodSeconds": 0})
        if not self.has_controllers:
            for plural in ("configmaps", "cronjobs", "deployments", "events", "jobs", "leases", "replicasets",
                           "serviceaccounts", "statefulsets"):
                self.api.ask("DELETE", self.api.path(plural, name))
            self.api.ask("PUT", f"{path}/finalize", {**found, "spec": {"finalizers": []}})
        return False

    def stop(self):
        self.api.stop()
        self.cache.cleanup()
        if self.server:
            self.server.stop()

    def webhook_host(self):
        """Under which name this machine is known to the API server: a guess from where that is."""
        if self.is_scripted:
            return "127.0.0.1"
        if os.environ.get("WEBHOOK_HOST"):
            return os.environ["WEBHOOK_HOST"]
        context, server = self._context[0], urlsplit(self._context[1])
        if context.startswith("kind-"):
            return self._gateway() if platform.system() == "Linux" else "host.docker.internal"
        if context == "minikube":
            return "host.minikube.internal"
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
            # Sends nothing, but chooses the address to come from.
            probe.connect((server.hostname, server.port or 443))
            return probe.getsockname()[0]

    @staticmethod
    def _gateway():
        done = subprocess.run(["docker", "network", "inspect", "kind"], capture_output=True, text=True,
                              timeout=PATIENCE, check=False)
        gateways = [entry.get("Gateway", "") for network in json.loads(done.stdout or "[]")
                    for entry in network["IPAM"]["Config"]]
        found = next((gateway for gateway in gateways if "." in gateway), None)
        if not found:
            raise SystemExit("docker has no network `kind`: set WEBHOOK_HOST to this machine's address as the API"
                             " server sees it")
        return found
