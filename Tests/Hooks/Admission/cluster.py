"""The local control plane that the tests use."""

import json
import os
import pathlib
import subprocess
import tempfile

from api import Api
from cluster_with_webhooks import ClusterWithWebhooks
from control_plane import write_kubeconfig
from testbed import TIMEOUT, eventually

CONTROLLERS = ("cronjob", "deployment", "garbagecollector", "job", "namespace", "replicaset", "statefulset")


class Refused(Exception):
    """The API server or kubectl reported this error."""


class KubectlOutput(str):
    warnings = ""


class Cluster:
    """A control plane without nodes, and two namespaces for the tests."""

    def __init__(self):
        self.chart = ClusterWithWebhooks(CONTROLLERS)
        self.control_plane = self.chart.api
        self.kubeconfig = self.control_plane.kubeconfig
        self.api = Api(self.kubeconfig)
        self.cache = tempfile.TemporaryDirectory(prefix="end-to-end-")
        self.namespaces = ["hippocampus-one", "hippocampus-two"]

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

    def dry_run(self, content, namespace):
        """Returns the object as it would be stored, or the Status of its refusal, and the warnings."""
        path = self.api.path(f"{content['kind'].lower()}s", namespace)
        return self.api.exchange("POST", f"{path}?fieldValidation=Strict&dryRun=All", content)[1:]

    def set_quota(self, namespace, hard, used=None, **spec):
        """Creates or changes the ResourceQuota `compute`, and writes its status as the controller would."""
        if not self.api.read("resourcequotas", namespace, "compute"):
            self.create({"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": "compute"},
                         "spec": {"hard": hard, **spec}}, namespace)
        self.api.patch("resourcequotas", namespace, "compute", {
            "status": {"hard": hard, "used": dict.fromkeys(hard, "0") | (used or {})}}, "status")

    def report(self, pod, namespace, status):
        """Updates a Pod's status, as a kubelet would."""
        self.api.patch("pods", namespace, pod, {"status": status}, "status")

    def prepare(self):
        """Creates the namespaces."""
        for name in self.namespaces:
            self.kubectl("create", "namespace", name)
        eventually(lambda: all(self.api.read("serviceaccounts", name, "default") for name in self.namespaces),
                   "the default service accounts exist")

    def service_account(self, name):
        """Creates a service account in the first namespace and returns a kubeconfig for it."""
        self.kubectl("create", "serviceaccount", name, namespace=self.namespaces[0])
        token = self.kubectl("create", "token", name, namespace=self.namespaces[0]).strip()
        found = json.loads(self.kubectl("config", "view", "--minify", "--flatten", "--output=json"))
        path = pathlib.Path(self.cache.name, name)
        write_kubeconfig(path, name, token, found["clusters"][0]["cluster"])
        return path

    def stop(self):
        self.api.stop()
        self.cache.cleanup()
        self.chart.close()
