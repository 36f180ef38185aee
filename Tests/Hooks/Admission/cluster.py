"""The local cluster, with shorthands for the requests that the tests make."""

import json
import subprocess
import time
from urllib.parse import quote, urlencode

from local_cluster import LocalCluster
from testbed import TIMEOUT, eventually

CONTROLLERS = ("cronjob", "deployment", "garbagecollector", "job", "replicaset", "statefulset")
GROUPS = {
    "/api/v1": "configmaps events limitranges pods replicationcontrollers resourcequotas secrets serviceaccounts services",
    "/apis/apps/v1": "daemonsets deployments replicasets statefulsets",
    "/apis/batch/v1": "cronjobs jobs",
    "/apis/coordination.k8s.io/v1": "leases",
}
PATHS = {plural: path for path, plurals in GROUPS.items() for plural in plurals.split()}
KEY = "hippocampus.kaidotio.github.io/key"


def poll(condition, description):
    """Like `eventually`, but slower, because each attempt costs the API server CPU time."""
    return eventually(lambda: condition() or time.sleep(0.1), description)


def path(plural, namespace, *more):
    return "/".join([PATHS[plural], "namespaces", namespace, plural, *map(quote, more)])


def warnings_of(response):
    """Returns the texts of the Warning headers, one on each line."""
    return "".join(f"{json.loads(header.split(' ', 2)[2])}\n" for header in response.headers.get_all("Warning", []))


class Refused(Exception):
    """The API server or kubectl reported this error."""


class Cluster(LocalCluster):
    def __init__(self):
        super().__init__(CONTROLLERS)
        # No claim expires during a test, a webhook exits at once, and it does not read every key in the background.
        self.kubelet.variables |= {"CLAIM_SECONDS": "3600", "LAMEDUCK": "0s", "OPERATOR_VIEW": "off"}

    def kubectl(self, *words, content=None):
        """Runs kubectl and returns its warnings. Raises Refused if it fails."""
        done = subprocess.run(["kubectl", "--kubeconfig", self.api.kubeconfig, "--cache-dir", self.folder, *words],
                              input=json.dumps(content), capture_output=True, text=True, timeout=TIMEOUT, check=False)
        if done.returncode != 0:
            raise Refused(done.stdout + done.stderr)
        return done.stderr

    def add_namespace(self, name, labels=None):
        """Creates a namespace that can have Pods."""
        self.api.create("/api/v1/namespaces", {"metadata": {"name": name, "labels": labels}})
        eventually(lambda: self.read("serviceaccounts", name, "default"), "the default service account exists")
        return name

    def create(self, content, namespace, dry_run=False):
        """Creates an object and returns it as stored. Raises Refused if the API server rejects it."""
        response = self._post(content, namespace, dry_run)
        if response.status != 201:
            raise Refused(f"{response.json().get('reason')}: {response.json()['message']}")
        return response.json()

    def dry_run(self, content, namespace):
        """Returns the object as it would be stored, or the Status of its refusal, and the warnings."""
        response = self._post(content, namespace, dry_run=True)
        return response.json(), warnings_of(response)

    def _post(self, content, namespace, dry_run):
        query = f"fieldValidation=Strict{'&dryRun=All' if dry_run else ''}"
        return self.api.send("POST", f"{path(content['kind'].lower() + 's', namespace)}?{query}", content)

    def items(self, plural, namespace, **query):
        """Lists the objects that match `labelSelector` or `fieldSelector`."""
        status, found = self.api.request("GET", f"{path(plural, namespace)}?{urlencode(query)}")
        assert status == 200, found
        return found["items"]

    def read(self, plural, namespace, name):
        """Returns an object, or None if it does not exist."""
        status, found = self.api.request("GET", path(plural, namespace, name))
        assert status in (200, 404), found
        return found if status == 200 else None

    def patch(self, plural, namespace, name, patch, *subresource):
        """Applies a merge patch or a JSON patch, and returns the warnings."""
        response = self.api.send("PATCH", path(plural, namespace, name, *subresource), patch)
        assert response.status == 200, response.text
        return warnings_of(response)

    def delete(self, plural, namespace, name, force=False):
        """Starts the deletion of an object, if it exists, and of its dependents."""
        status, found = self.api.request("DELETE", path(plural, namespace, name), {
            "propagationPolicy": "Background", **({"gracePeriodSeconds": 0} if force else {})})
        assert status in (200, 202, 404), found

    def leases(self, hook, namespace, key=None):
        """Returns the Leases in which a hook keeps a namespace's keys, or one of them."""
        def matches(stored):
            return stored == f"{namespace}/{key}" if key else stored.startswith(f"{namespace}/")

        return [lease for lease in self.items("leases", hook) if matches(lease["metadata"].get("annotations", {}).get(KEY, ""))]

    def set_quota(self, namespace, hard, used=None, **spec):
        """Creates or changes the ResourceQuota `compute`, and writes its status as the controller would."""
        if not self.read("resourcequotas", namespace, "compute"):
            self.create({"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": "compute"},
                         "spec": {"hard": hard, **spec}}, namespace)
        self.patch("resourcequotas", namespace, "compute", {
            "status": {"hard": hard, "used": dict.fromkeys(hard, "0") | (used or {})}}, "status")

    def report(self, pod, namespace, status):
        """Writes the status of a Pod that the kubelet does not run."""
        self.patch("pods", namespace, pod, {"status": status}, "status")
