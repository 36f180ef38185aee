"""Plain HTTP to the API server through `kubectl proxy`."""

import contextlib
import http.client
import json
import os
import time
from urllib.parse import quote, urlencode

from control_plane import MERGE_PATCH
from local_process import Process
from testbed import TIMEOUT, eventually

GROUPS = {
    "/api/v1": "configmaps events limitranges pods resourcequotas serviceaccounts",
    "/apis/apps/v1": "deployments replicasets statefulsets",
    "/apis/batch/v1": "cronjobs jobs",
}
PATHS = {plural: path for path, plurals in GROUPS.items() for plural in plurals.split()}


def poll(condition, description):
    """Like `eventually`, but slower, because each attempt costs the API server CPU time."""
    return eventually(lambda: condition() or time.sleep(0.1), description)


class Api(Process):
    def __init__(self, kubeconfig):
        super().__init__("kubectl", "proxy", "--port=0", environment={**os.environ, "KUBECONFIG": str(kubeconfig)})
        banner = "Starting to serve on "
        self.wait_until(lambda: banner in self.output, "kubectl proxy listens")
        self.address = self.output.partition(banner)[2].split()[0]

    def request(self, method, path, body=None):
        """Returns the status and the JSON body. A PATCH is a merge patch."""
        return self.exchange(method, path, body)[:2]

    def exchange(self, method, path, body=None):
        """Like `request`, but also returns the warnings as one string."""
        with contextlib.closing(http.client.HTTPConnection(self.address, timeout=TIMEOUT)) as connection:
            connection.request(method, path, None if body is None else json.dumps(body), {
                "Content-Type": MERGE_PATCH if method == "PATCH" else "application/json",
                "Accept": "application/json"})
            response = connection.getresponse()
            return response.status, json.load(response), response.getheader("Warning", "")

    def items(self, plural, namespace, **query):
        """Lists the objects that match `labelSelector` or `fieldSelector`."""
        status, found = self.request("GET", f"{self.path(plural, namespace)}?{urlencode(query)}")
        assert status == 200, found
        return found["items"]

    def read(self, plural, namespace, name):
        """Returns an object, or None if it does not exist."""
        status, found = self.request("GET", self.path(plural, namespace, name))
        assert status in (200, 404), found
        return found if status == 200 else None

    def patch(self, plural, namespace, name, patch, *subresource):
        status, found = self.request("PATCH", self.path(plural, namespace, name, *subresource), patch)
        assert status == 200, found

    def delete(self, plural, namespace, name, force=False):
        """Starts the deletion of an object, if it exists, and of its dependents."""
        status, found = self.request("DELETE", self.path(plural, namespace, name), {
            "propagationPolicy": "Background", **({"gracePeriodSeconds": 0} if force else {})})
        assert status in (200, 202, 404), found

    @staticmethod
    def path(plural, namespace, *more):
        return "/".join([PATHS[plural], "namespaces", namespace, plural, *map(quote, more)])
