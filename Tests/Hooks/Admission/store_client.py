"""A client of the store API, through which sidecars reach Leases."""

import contextlib
import http.client
import json

from hostile_client import TLS
from manifests import LOCK
from testbed import TIMEOUT


def pod_token(cluster, found, audience):
    """Requests a token that is bound to a stored Pod, as its kubelet would."""
    metadata = found["metadata"]
    return cluster.token(metadata["namespace"], found["spec"]["serviceAccountName"], audiences=[audience], boundObjectRef={
        "apiVersion": "v1", "kind": "Pod", "name": metadata["name"], "uid": metadata["uid"]})


class StoreClient:
    """Calls a `Webhook` with the token of a stored Pod, in place of its sidecar."""

    def __init__(self, hook, found):
        metadata = found["metadata"]
        self._hook, self.audience = hook, f"{hook.name}.{hook.name}.svc"
        self.bearer = pod_token(hook.cluster, found, self.audience)
        self._key, self.claim = found["spec"]["initContainers"][0]["args"][1:3]
        self._holder = {"pod": metadata["name"], "podUID": metadata["uid"], "since": 1}

    def connect(self):
        pod = self._hook.pod
        return contextlib.closing(http.client.HTTPSConnection(pod.ip, pod.port("store"), timeout=TIMEOUT, context=TLS))

    def request(self, operation, bearer=None, connection=None, **fields):
        """Returns the status and the body of the response. Times are in milliseconds."""
        body = {"key": self._key, "token": self.claim, "holder": self._holder, "podUID": self._holder["podUID"],
                "timeout": 10_000, **fields}
        with contextlib.nullcontext(connection) if connection else self.connect() as connection:
            connection.request("POST", f"/v1/{operation}", json.dumps(body), {"Authorization": f"Bearer {bearer or self.bearer}"})
            response = connection.getresponse()
            return response.status, json.load(response)

    def call(self, operation, **fields):
        return self.request(operation, **fields)[1]

    def renew(self):
        """Returns whether the Pod holds its lock or permit. The first call binds its claim."""
        if self._hook.name == LOCK:
            return "token" in self.call("locks/extend", ttl=3_600_000)
        return self.call("permits/heartbeat").get("done", False)
