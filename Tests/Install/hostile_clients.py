"""Checks that clients without credentials can neither use a running webhook nor keep others from it."""

import contextlib
import http.client
import json
import resource
import socket

import hostile_client
from control_plane import ADMISSION
from testbed import TIMEOUT, eventually

HOOK = "exactly-one-pod-hook"
CONFIGURATION = f"{ADMISSION}/mutatingwebhookconfigurations/{HOOK}"
LEASES = f"/apis/coordination.k8s.io/v1/namespaces/{HOOK}/leases"
PODS = "/api/v1/namespaces/default/pods"
# More than either port keeps open for clients that have not authenticated.
FLOOD = 600
# The connections that an API server opens for as many Pods at once.
BURST = 500


class HostileClients:
    """`case` has a `LocalCluster` in `cluster`, in which the lock hook has one replica.

    All connections come from 127.0.0.1, as they come from one address behind a service mesh.
    """

    def __init__(self, case):
        self.case, self.cluster, self.api = case, case.cluster, case.cluster.api
        (pod,) = self.cluster.webhooks(HOOK)
        self.webhook = pod.container("webhook")
        self.admission, self.store = ((pod.ip, pod.port(name)) for name in ("webhook", "store"))
        resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)

    def check(self, rotation):
        """`rotation` is the shell command that replaces the secret path."""
        self.check_only_the_api_server_causes_a_claim()
        self.check_a_burst_loses_no_connection()
        self.check_a_flood_keeps_nobody_out()
        self.check_a_pod_has_few_connections()
        self.check_a_pod_leaves_one_lock_that_expires()
        self.check_the_path_is_restored_and_never_shown()
        self.check_the_path_can_be_replaced(rotation)
        self.case.assertNotIn("/mutate/", self.webhook.output)

    def check_only_the_api_server_causes_a_claim(self):
        secret, workloads, public = self.paths()
        self.case.assertRegex(secret, "^/mutate/[0-9a-f]{32}$")
        self.case.assertEqual((workloads, public), (secret, "/mutate"))
        for path in ("/", "/mutate", "/mutate/", f"/mutate/{'0' * 32}", secret[:-1], f"{secret}0", f"/mutate?{secret}"):
            with self.case.subTest(path), self.connect(self.admission) as connection:
                forged = hostile_client.request(path, hostile_client.review("default", "forged"))
                self.case.assertEqual(self.status(connection, forged), 403)
        self.case.assertNotIn("default/forged", json.dumps(self.api.request("GET", LEASES)[1]))

    def check_a_burst_loses_no_connection(self):
        with contextlib.ExitStack() as stack:
            burst = [stack.enter_context(socket.create_connection(self.admission, TIMEOUT))
                     for _ in range(BURST)]
            # Once the newest has a response, the oldest would have been closed.
            for waiting in (burst[-1], burst[0]):
                connection = stack.enter_context(hostile_client.TLS.wrap_socket(waiting))
                self.case.assertEqual(self.status(connection, hostile_client.request("/mutate", {})), 403)

    def check_a_flood_keeps_nobody_out(self):
        with contextlib.ExitStack() as stack:
            inspect = self.sidecar_request("before-the-flood", stack)
            sidecar = stack.enter_context(self.connect(self.store))
            self.case.assertEqual(self.status(sidecar, inspect), 200)
            for address in (self.admission, self.store):
                for _ in range(FLOOD):
                    stack.enter_context(socket.create_connection(address, TIMEOUT))
            for _ in range(8):
                stack.enter_context(self.connect(self.admission)).sendall(hostile_client.head("/mutate?timeout=30s"))
            late = self.sidecar_request("during-the-flood", stack)
            for _ in range(205):
                stack.enter_context(self.connect(self.store)).sendall(
                    hostile_client.request("/v1/locks/inspect", {}, hostile_client.invalid_token("default")))
            self.case.assertEqual(self.status(stack.enter_context(self.connect(self.store)), late), 200)
            self.case.assertEqual(self.status(sidecar, inspect), 200)
        self.case.assertNotIn("signing keys could not be read", self.webhook.output)

    def check_a_pod_has_few_connections(self):
        with contextlib.ExitStack() as stack:
            inspect = self.sidecar_request("greedy", stack)
            connections = []
            for _ in range(17):
                connections.append(stack.enter_context(self.connect(self.store)))
                self.case.assertEqual(self.status(connections[-1], inspect), 200)
            self.case.assertRaises(OSError, self.status, connections[0], inspect)
            self.case.assertEqual(self.status(connections[1], inspect), 200)

    def check_a_pod_leaves_one_lock_that_expires(self):
        def held():
            return [lease for lease in self.api.request("GET", LEASES)[1]["items"]
                    if "default/hoarder" in json.dumps(lease) and lease["metadata"].get("finalizers")]

        def call(operation, stored, bearer, ttl, key="hoarder", **fields):
            holder = {"pod": stored["metadata"]["name"], "podUID": stored["metadata"]["uid"], "since": 1}
            body = {"key": f"default/{key}", "holder": holder, "ttl": ttl, "timeout": 10_000, **fields}
            with self.connect(self.store) as connection:
                return self.status(connection, hostile_client.request(f"/v1/locks/{operation}", body, bearer))

        with contextlib.ExitStack() as stack:
            plain = self.create_with_token(self.pod("plain") | {"metadata": {"name": "plain"}}, stack)
            self.case.assertEqual(call("acquire", *plain, 60_000), 401)
            stored, token = self.create_with_token(self.pod("hoarder"), stack)
            self.case.assertEqual(call("acquire", stored, token, 60_000, key="hoarder-2"), 403)
            claim = stored["spec"]["initContainers"][0]["args"][2]
            for ttl, status in ((hostile_client.LONG_TTL, 400), (7_200_000, 403), (3_600_000, 200)):
                self.case.assertEqual(call("extend", stored, token, ttl, token=claim), status)
            self.case.assertEqual([lease["spec"]["leaseDurationSeconds"] for lease in held()], [3600])
            # The lock of a deleted Pod lasts until it expires, because the Pod may still run.
            self.case.assertEqual(call("extend", stored, token, 1000, token=claim), 200)
        eventually(lambda: self.api.request("POST", f"{PODS}?dryRun=All", self.pod("hoarder"))[0] == 201,
                   "the deleted Pod's lock expires")

    def check_the_path_is_restored_and_never_shown(self):
        before = self.paths()
        self.patch("remove", "/webhooks/0/clientConfig/service/path")
        eventually(lambda: self.paths() == before, "the path is restored")

        # There is no such Service, so the call to the secret path fails.
        self.patch("replace", "/webhooks/0/clientConfig/service/name", "missing")
        message = eventually(lambda: self.api.request("POST", f"{PODS}?dryRun=All", self.pod("a"))[1].get("message"),
                             "a guarded Pod is refused")
        self.case.assertRegex(message, 'failed calling webhook "fail-closed.*try again: the first call to the webhook failed')
        self.case.assertNotIn(before[0], message)
        self.patch("replace", "/webhooks/0/clientConfig/service/name", HOOK)

        self.patch("replace", "/webhooks/1/failurePolicy", "Fail")
        eventually(lambda: self.paths()[1] == "/mutate", "a webhook that reports failures loses the path")
        self.patch("replace", "/webhooks/1/failurePolicy", "Ignore")
        eventually(lambda: self.paths() == before, "it gets the path again")

    def check_the_path_can_be_replaced(self, rotation):
        old = self.paths()[0]
        self.case.succeed("sh", "-c", rotation)
        eventually(lambda: self.paths()[1] != old, "the webhook adopts the new path")
        with self.connect(self.admission) as connection:
            self.case.assertEqual(self.status(connection, hostile_client.request(old, {})), 403)
        eventually(lambda: self.api.request("POST", f"{PODS}?dryRun=All", self.pod("a"))[0] == 201,
                   "the API server calls the new path")

    def paths(self):
        webhooks = self.api.request("GET", CONFIGURATION)[1]["webhooks"]
        return [webhook["clientConfig"]["service"].get("path") for webhook in webhooks]

    def patch(self, operation, path, value=None):
        response = self.cluster.api.send("PATCH", CONFIGURATION, [{"op": operation, "path": path, "value": value}])
        self.case.assertEqual(response.status, 200, response.text)

    @staticmethod
    def pod(name):
        content = hostile_client.review("default", name)["request"]["object"]
        content["metadata"]["name"] = name
        # The Pod never runs: the checks act in place of its sidecar.
        content["spec"]["schedulerName"] = "none"
        return content

    def sidecar_request(self, name, stack):
        """Creates a guarded Pod, and returns a request to the store API with its token."""
        _, token = self.create_with_token(self.pod(name), stack)
        return hostile_client.request("/v1/locks/inspect", {"key": f"default/{name}"}, token)

    def create_with_token(self, content, stack):
        """Creates a Pod until `stack` closes. Returns it as stored, and its token for the store API."""
        stored = self.api.create(PODS, content)
        name, uid = stored["metadata"]["name"], stored["metadata"]["uid"]
        stack.callback(self.api.request, "DELETE", f"{PODS}/{name}")
        return stored, self.cluster.token("default", "default", audiences=[f"{HOOK}.{HOOK}.svc"], boundObjectRef={
            "apiVersion": "v1", "kind": "Pod", "name": name, "uid": uid})

    @staticmethod
    def connect(address):
        return hostile_client.TLS.wrap_socket(socket.create_connection(address, TIMEOUT))

    @staticmethod
    def status(connection, request):
        connection.sendall(request)
        with http.client.HTTPResponse(connection) as response:
            response.begin()
            response.read()
            return response.status
