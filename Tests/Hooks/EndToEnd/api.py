"""Plain HTTP to the API server, with whatever credentials kubectl has: by way of `kubectl proxy`."""

import http.client
import json
from urllib.parse import quote, urlencode

from servers import Process

from kubernetes_server.resources import ALL

PATHS = {resource.plural: resource.path for resource in reversed(ALL)}
MERGE = "application/merge-patch+json"


class Api(Process):
    def __init__(self, kubeconfig):
        super().__init__("kubectl", "proxy", "--port=0", environment={"KUBECONFIG": str(kubeconfig)})
        said = "Starting to serve on "
        self.await_ready(lambda: said in self.log.read_text(), "kubectl proxy serves")
        self.address = self.log.read_text().partition(said)[2].split()[0]

    def ask(self, method, path, content=None, kind="application/json"):
        """Status and answer."""
        connection = http.client.HTTPConnection(self.address, timeout=60)
        try:
            connection.request(method, path, json.dumps(content) if content is not None else None, {
                "Content-Type": kind, "Accept": "application/json"})
            answer = connection.getresponse()
            return answer.status, json.loads(answer.read())
        finally:
            connection.close()

    def stream(self, path):
        """The events of a watch."""
        connection = http.client.HTTPConnection(self.address, timeout=60)
        try:
            connection.request("GET", path, headers={"Accept": "application/json"})
            for line in connection.getresponse():
                yield json.loads(line)
        finally:
            connection.close()

    def items(self, plural, namespace, **query):
        """Those that match labelSelector or fieldSelector."""
        status, found = self.ask("GET", f"{self.path(plural, namespace)}?{urlencode(query)}")
        assert status == 200, found
        return found["items"]

    def read(self, plural, namespace, name):
        """None if it is not there."""
        status, found = self.ask("GET", self.path(plural, namespace, name))
        assert status in (200, 404), found
        return found if status == 200 else None

    @staticmethod
    def path(plural, namespace, *more):
        return "/".join([PATHS[plural], "namespaces", namespace, plural, *map(quote, more)])
