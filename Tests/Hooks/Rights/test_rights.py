"""What the chart's service accounts can do on a real API server, and how a holder uses its right to renew."""

import base64
import contextlib
import http.client
import json
import pathlib
import socket
import ssl
import subprocess
import sys
import tempfile
import unittest

import yaml

from control_plane import MERGE_PATCH, ControlPlane, ca_bundle, self_signed_certificate, write_kubeconfig
from local_process import Process
from testbed import PROGRAMS, ROOT, TIMEOUT, eventually, free_port

sys.path.insert(0, str(pathlib.Path(__file__).parents[1] / "Admission"))

from manifests import LOCK, hook_annotations, pod
from servers import Hook

DOMAIN = f"{LOCK}.kaidotio.github.io"
SERVER_NAME = f"{LOCK}.{LOCK}.svc"
LEASES = f"/apis/coordination.k8s.io/v1/namespaces/{LOCK}/leases"
PODS = "/api/v1/namespaces/default/pods"
# No webhook admits the Pods here, and the chart's policy accepts only supervised containers.
SUPERVISED = {"name": "app", "image": "app", "command": ["/.hippocampus/exactly-one-pod-sidecar/pod-supervisor"]}
BINDING = f"/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicybindings/{LOCK}-renewal"
LATER = {"metadata": {"managedFields": [{}]}, "spec": {"renewTime": "2200-01-01T00:00:00.000000Z"}}


def setUpModule():
    global cluster, folder, certificate
    cluster = unittest.enterModuleContext(ControlPlane())
    folder = pathlib.Path(unittest.enterModuleContext(tempfile.TemporaryDirectory(prefix="rights-")))
    certificate = self_signed_certificate(folder, "127.0.0.1", SERVER_NAME)
    (folder / "ca.crt").write_text(certificate)
    (folder / "api.crt").write_text(cluster.certificate)
    rendered = subprocess.run(["helm", "template", ROOT / "cluster/charts/hippocampus", "--kube-version=1.30.0",
                               "--no-hooks", "--set=semaphore.enabled=false"],
                              stdout=subprocess.PIPE, text=True, timeout=TIMEOUT, check=True)
    objects = [item for item in yaml.safe_load_all(rendered.stdout)
               if item and item["kind"] not in ("Deployment", "MutatingWebhookConfiguration")]
    subprocess.run(["kubectl", "--kubeconfig", cluster.kubeconfig, "--cache-dir", folder, "create", "--validate=false",
                    "--filename=-"], input=json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}),
                   stdout=subprocess.DEVNULL, text=True, timeout=TIMEOUT, check=True)


def token_of(namespace, account, **spec):
    return cluster.create(f"/api/v1/namespaces/{namespace}/serviceaccounts/{account}/token",
                          {"spec": spec})["status"]["token"]


def request(token, method, path, body=None):
    """Returns the status of a request with a token, and the message of a refusal."""
    connection = http.client.HTTPSConnection("127.0.0.1", cluster.port, timeout=TIMEOUT,
                                             context=ssl.create_default_context(cadata=cluster.certificate))
    with contextlib.closing(connection):
        connection.request(method, path, None if body is None else json.dumps(body), {
            "Authorization": f"Bearer {token}", "Content-Type": MERGE_PATCH if method == "PATCH" else "application/json"})
        response = connection.getresponse()
        return response.status, json.load(response).get("message", "")


class Holder:
    """A stored Pod whose sidecar can be started, and the files that outlast that process."""

    def __init__(self, case, key):
        self.case, self.key = case, key
        self.folder = pathlib.Path(tempfile.mkdtemp(dir=folder))
        name = self.folder.name.replace("_", "x").lower()
        self.account = cluster.create("/api/v1/namespaces/default/serviceaccounts", {"metadata": {"name": name}})
        self.arguments = ["sidecar", f"default/{key}", name]
        self.pod = cluster.create(PODS, pod(
            name, hook_annotations(LOCK, key), serviceAccountName=name, containers=[SUPERVISED], initContainers=[
                {"name": "exactly-one-pod-sidecar", "image": "sidecar", "args": self.arguments}]))["metadata"]
        (self.folder / "token").write_text(token_of("default", name, audiences=[SERVER_NAME], boundObjectRef={
            "apiVersion": "v1", "kind": "Pod", "name": name, "uid": self.pod["uid"]}))

    def start(self, until):
        """Starts the sidecar, and waits until its log has a text."""
        self.sidecar = Process(
            PROGRAMS / LOCK, *self.arguments, "--expiration-seconds=30", "--lock-mode=kubernetes",
            f"--probe-address=127.0.0.1:{free_port()}", "--shared-directory", self.folder,
            f"--store-address=127.0.0.1:{self.case.store_port}", "--store-server-name", SERVER_NAME,
            "--store-token-file", self.folder / "token", "--store-state-file", self.folder / "credentials",
            "--api-server-ca-file", folder / "api.crt",
            environment={"POD_UID": self.pod["uid"], "POD_NAME": self.pod["name"], "STORE_CA": certificate,
                         "KUBERNETES_SERVICE_HOST": "127.0.0.1", "KUBERNETES_SERVICE_PORT": str(cluster.port)})
        self.case.addCleanup(self.sidecar.stop)
        self.wait_for(until)
        return self

    def wait_for(self, text):
        self.sidecar.wait_until(lambda: text in self.sidecar.output, f"the sidecar logs: {text}")

    def issued_token(self):
        return json.loads((self.folder / "credentials").read_text())["token"]

    def lease(self):
        return next(item for item in cluster.request("GET", LEASES)[1]["items"]
                    if item["metadata"]["annotations"]["hippocampus.kaidotio.github.io/key"] == f"default/{self.key}")

    def lease_path(self):
        return f"{LEASES}/{self.lease()['metadata']['name']}"


class WithWebhook(unittest.TestCase):
    def setUp(self):
        self.store_port = free_port()
        write_kubeconfig(folder / "kubeconfig", LOCK, token_of(LOCK, LOCK), {
            "server": f"https://127.0.0.1:{cluster.port}", "certificate-authority-data": ca_bundle(cluster.certificate)})
        self.wait_for_policy(True)
        self.start_webhook()

    def wait_for_policy(self, is_enforced):
        cluster.request("POST", LEASES, {"metadata": {"name": "canary", "annotations": {
            "hippocampus.kaidotio.github.io/key": ""}}})
        token = token_of(LOCK, f"{LOCK}-sidecar-0")

        def has_verdict():
            status, message = request(token, "PATCH", f"{LEASES}/canary?dryRun=All", LATER)
            return "only the lock's holder" in message if is_enforced else status == 200

        eventually(has_verdict, f"the policy is enforced: {is_enforced}")

    def start_webhook(self, *arguments):
        self.webhook = Hook(LOCK, [
            "webhook", "--lock-mode=kubernetes", "--kubeconfig", folder / "kubeconfig", "--host=127.0.0.1", "--lameduck=0s",
            f"--port={free_port()}", f"--store-port={self.store_port}", "--certDir", folder, *arguments], {})
        self.addCleanup(self.webhook.stop)


class Renewals(WithWebhook):
    def test_a_holder_and_its_restarted_sidecar_renew_without_the_webhook(self):
        holder = Holder(self, "direct").start("lock acquired")
        self.assertEqual(self.webhook.metric("sidecar_tokens_available"), 1)
        self.webhook.stop()
        before = holder.lease()["spec"]["renewTime"]
        eventually(lambda: holder.lease()["spec"]["renewTime"] > before, "the sidecar renews the Lease")
        holder.sidecar.stop()
        holder.start("lock resumed")
        self.start_webhook()
        standby = Holder(self, "direct").start("waiting for the lock")
        self.assertNotIn("lock lost", holder.sidecar.output)
        self.assertEqual(holder.sidecar.terminate(), 0)
        standby.wait_for("lock acquired")
        # As if a renewal arrived after the takeover.
        self.assertEqual(request(holder.issued_token(), "PATCH", standby.lease_path(), LATER)[0], 403)

    def test_a_token_can_only_move_the_time_of_its_own_lease_forward(self):
        holder, other = Holder(self, "own").start("lock acquired"), Holder(self, "other").start("lock acquired")
        token, path = holder.issued_token(), holder.lease_path()
        self.assertEqual(request(token, "PATCH", f"{path}?dryRun=All", LATER)[0], 200)
        self.assertEqual(request(token, "PATCH", other.lease_path(), LATER)[0], 403)
        for spec in ({"renewTime": "2000-01-01T00:00:00.000000Z"}, {"renewTime": None}, {"holderIdentity": "x"},
                     {"leaseDurationSeconds": 999}, {"leaseTransitions": 1}):
            self.assertEqual(request(token, "PATCH", path, LATER | {"spec": LATER["spec"] | spec})[0], 403, spec)
        for metadata in ({"annotations": {"a": "b"}}, {"labels": None}, {"finalizers": None}):
            body = LATER | {"metadata": LATER["metadata"] | metadata}
            self.assertEqual(request(token, "PATCH", path, body)[0], 403, metadata)
        entry = {"manager": "a", "operation": "Update", "apiVersion": "coordination.k8s.io/v1", "fieldsType": "FieldsV1",
                 "fieldsV1": {"f:spec": {"f:holderIdentity": {}}}}
        self.assertEqual(request(token, "PATCH", path, LATER | {"metadata": {"managedFields": [entry]}})[0], 403)
        for method, target, body in (("GET", path, None), ("GET", LEASES, None), ("DELETE", path, None),
                                     ("PUT", path, holder.lease()), ("POST", LEASES, {"metadata": {"name": "new"}})):
            self.assertEqual(request(token, method, target, body)[0], 403, method)

    def test_a_pod_cannot_be_guarded_or_change_its_key_after_admission(self):
        guarded, plain = Holder(self, "fixed").pod, cluster.create(PODS, pod("plain", {}))["metadata"]
        for target in (guarded, plain):
            status, answer = cluster.request("PATCH", f"{PODS}/{target['name']}", {
                "metadata": {"annotations": hook_annotations(LOCK, "other")}})
            self.assertEqual(status, 403)
            self.assertIn("cannot become guarded", answer["message"])

    def test_sidecars_outlive_their_service_accounts(self):
        holder = Holder(self, "accounts").start("lock acquired")
        standby = Holder(self, "accounts").start("waiting for the lock")
        for each in (holder, standby):
            cluster.request("DELETE", f"/api/v1/namespaces/default/serviceaccounts/{each.pod['name']}")
            # The API server also caches its verdicts on tokens.
            (each.folder / "token").write_text("invalid")
        self.webhook.stop()
        self.start_webhook()
        self.assertEqual(holder.sidecar.terminate(), 0)
        standby.wait_for("lock acquired")

    def test_a_force_deleted_holder_loses_its_right(self):
        holder = Holder(self, "deleted").start("lock acquired")
        self.webhook.stop()
        cluster.request("DELETE", f"{PODS}/{holder.pod['name']}", {"gracePeriodSeconds": 0})
        self.start_webhook("--enable-reaper")
        eventually(lambda: request(holder.issued_token(), "PATCH", f"{holder.lease_path()}?dryRun=All", LATER)[0] == 403,
                   "the reaper revokes the token")

    def test_no_token_for_the_api_server_is_issued_without_the_policy(self):
        binding = cluster.request("GET", BINDING)[1]
        self.addCleanup(cluster.create, BINDING.rpartition("/")[0], binding | {"metadata": {"name": f"{LOCK}-renewal"}})
        cluster.request("DELETE", BINDING)
        self.wait_for_policy(False)
        holder = Holder(self, "unprotected").start("lock acquired")
        self.assertEqual(request(holder.issued_token(), "PATCH", holder.lease_path(), LATER)[0], 401)
        self.assertEqual(self.webhook.metric("sidecar_tokens_available"), 0)
        self.assertIn("the admission policy for renewals is not enforced", self.webhook.output)


class Tenants(WithWebhook):
    """What a tenant can do with a valid token and its own client."""

    def client(self, namespace, name, expiration=None):
        """Creates a Pod, guarded if it has an expiration. Returns a function that calls the store API as that Pod."""
        cluster.request("POST", "/api/v1/namespaces", {"metadata": {"name": namespace}})
        cluster.create(f"/api/v1/namespaces/{namespace}/serviceaccounts", {"metadata": {"name": name}})
        sidecar = {"name": "exactly-one-pod-sidecar", "image": "sidecar",
                   "args": ["sidecar", f"{namespace}/{name}", "token", "--expiration-seconds", str(expiration)]}
        uid = cluster.create(f"/api/v1/namespaces/{namespace}/pods", pod(
            name, hook_annotations(LOCK, name) if expiration else {}, serviceAccountName=name,
            containers=[SUPERVISED], initContainers=[sidecar]))["metadata"]["uid"]
        token = token_of(namespace, name, audiences=[SERVER_NAME], boundObjectRef={
            "apiVersion": "v1", "kind": "Pod", "name": name, "uid": uid})
        connection = self.enterContext(contextlib.closing(http.client.HTTPConnection(SERVER_NAME)))

        def call(operation, key=name, **fields):
            connection.sock = connection.sock or ssl.create_default_context(cadata=certificate).wrap_socket(
                socket.create_connection(("127.0.0.1", self.store_port), TIMEOUT), server_hostname=SERVER_NAME)
            body = {"key": f"{namespace}/{key}", "holder": {"pod": name, "podUID": uid, "since": 1}, "timeout": 10_000}
            connection.request("POST", f"/v1/locks/{operation}", json.dumps(body | fields),
                               {"Authorization": f"Bearer {token}"})
            response = connection.getresponse()
            return response.status, json.load(response)

        return call

    def test_a_pod_leaves_one_lease_behind_that_lasts_an_hour_at_most(self):
        self.assertEqual(self.client("hoarder", "plain")("acquire", ttl=60_000)[0], 401)
        for name, expiration, longest in (("short", 60, 60_606), ("long", 31_536_000, 3_636_363)):
            call = self.client("hoarder", name, expiration)
            self.assertEqual(call("acquire", key="another", ttl=1000)[0], 403)
            self.assertEqual(call("acquire", ttl=70_000_000_000)[0], 400)
            self.assertEqual(call("acquire", ttl=longest + 1),
                             (403, {"message": f"this Pod's ttl can be at most {longest} ms"}))
            token = call("acquire", ttl=longest)[1]["token"]
            self.assertEqual(call("extend", token=token, ttl=longest + 1)[0], 403)
            cluster.request("DELETE", f"/api/v1/namespaces/hoarder/pods/{name}", {"gracePeriodSeconds": 0})
        left = {item["spec"]["holderIdentity"]: item["spec"]["leaseDurationSeconds"]
                for item in cluster.request("GET", LEASES)[1]["items"]
                if item["metadata"]["annotations"]["hippocampus.kaidotio.github.io/key"].startswith("hoarder/")}
        self.assertEqual(left, {"hoarder/short": 60, "hoarder/long": 3636})

    def test_the_largest_and_deepest_pods_do_not_stop_the_reaper(self):
        def create_large_pod(name):
            # The API server escapes this character, which makes 8.7 MB of JSON.
            content = pod(name, {}, containers=[{"name": "app", "image": "app", "args": ["<" * 1_450_000]}])
            content["metadata"]["labels"] = {f"{DOMAIN}/managed": "true"}
            cluster.create(PODS, content)
            self.addCleanup(cluster.request, "DELETE", f"{PODS}/{name}")
            # The API server does not check these against the schema.
            fields = {}
            for _ in range(200):
                fields = {"f:x": fields}
            entry = {"manager": "a", "operation": "Apply", "apiVersion": "v1", "fieldsType": "FieldsV1",
                     "fieldsV1": fields}
            stored = cluster.request("PATCH", f"{PODS}/{name}", {"metadata": {"managedFields": [entry]}})[1]
            self.assertIn(entry, stored["metadata"]["managedFields"])

        create_large_pod("listed")
        self.webhook.stop()
        self.start_webhook("--enable-reaper")
        for key in ("after-the-list", "after-an-event"):
            holder = Holder(self, key)
            path = f"{PODS}/{holder.pod['name']}"
            cluster.request("PATCH", path, {"metadata": {"labels": {f"{DOMAIN}/managed": "true"}}})
            holder.start("lock acquired")
            create_large_pod(key)
            cluster.request("DELETE", path, {"gracePeriodSeconds": 0})
            lease = f"{holder.lease_path()}?dryRun=All"
            eventually(lambda: request(holder.issued_token(), "PATCH", lease, LATER)[0] == 403,
                       "the reaper revokes the token")
        self.assertEqual(self.webhook.metric("reaper_watch_failures_total"), 0)

    def test_a_pod_that_floods_is_throttled_and_others_are_not(self):
        flooder, other = self.client("noisy", "flooder", 60), self.client("quiet", "other", 60)
        # These requests count but need no API server, so even a busy machine sends them fast enough.
        answers = (flooder("inspect", ttl=0) for _ in range(2000))
        answer = next(answer for status, answer in answers if status == 429)
        self.assertIn("try again", answer["message"])
        self.assertIn("token", other("acquire", ttl=60_000)[1])
        eventually(lambda: flooder("inspect")[0] == 200, "a retry succeeds")

    def test_direct_renewals_of_namespaces_are_separate_flows(self):
        schema = cluster.request("GET", f"/apis/flowcontrol.apiserver.k8s.io/v1/flowschemas/{LOCK}-sidecar")[1]
        self.assertEqual(schema["spec"]["distinguisherMethod"], {"type": "ByUser"})
        accounts = [subject["serviceAccount"]["name"] for subject in schema["spec"]["rules"][0]["subjects"]]
        # These namespaces get the first and the last account.
        for namespace, account in (("team-4", accounts[0]), ("team-0", accounts[-1])):
            credentials = self.client(namespace, "holder", 60)("acquire", ttl=60_000)[1]["credentials"]
            claims = json.loads(base64.urlsafe_b64decode(credentials["token"].split(".")[1] + "=="))
            self.assertEqual(claims["sub"], f"system:serviceaccount:{LOCK}:{account}")
            path = f"{LEASES}/{credentials['lease']['name']}?dryRun=All"
            self.assertEqual(request(credentials["token"], "PATCH", path, LATER)[0], 200)


class Evictions(unittest.TestCase):
    def delete(self, node="dead", labels=None, annotations=None, owner="ReplicaSet", volumes=(), **options):
        """Creates a Pod, and returns the status and the message of the webhook's request to delete it."""
        content = pod("", annotations or {}, nodeName=node, volumes=list(volumes))
        labels = {f"{DOMAIN}/managed": "true", f"{DOMAIN}/condition": "unreachable"} | (labels or {})
        content["metadata"] |= {"generateName": "pod-", "labels": {name: value for name, value in labels.items() if value}}
        if owner:
            content["metadata"]["ownerReferences"] = [
                {"apiVersion": "apps/v1", "kind": owner, "name": "app", "uid": "1", "controller": True}]
        name = cluster.create(PODS, content)["metadata"]["name"]
        return request(token_of(LOCK, LOCK), "DELETE", f"{PODS}/{name}", options)

    def test_the_webhook_can_delete_only_guarded_pods_of_unreachable_nodes(self):
        for name, effect in (("dead", "NoExecute"), ("suspect", "NoSchedule"), ("healthy", None)):
            taints = [{"key": "node.kubernetes.io/unreachable", "effect": effect}] if effect else []
            cluster.create("/api/v1/nodes", {"metadata": {"name": name}, "spec": {"taints": taints}})
        eventually(lambda: "only Pods on unreachable nodes" in self.delete(node="healthy")[1], "the policies are loaded")
        self.assertEqual(self.delete(), (200, ""))
        self.assertEqual(self.delete(gracePeriodSeconds=0), (200, ""))
        self.assertEqual(self.delete(owner="StatefulSet", annotations={f"{DOMAIN}/force-delete": "true"},
                                     gracePeriodSeconds=0), (200, ""))
        unattached = [{"name": "secrets", "csi": {"driver": "secrets-store.csi.k8s.io"}}, {"name": "tmp", "emptyDir": {}}]
        self.assertEqual(self.delete(volumes=unattached, gracePeriodSeconds=0), (200, ""))
        disk = {"name": "data", "fc": {"wwids": ["1"]}}
        claim = {"name": "data", "persistentVolumeClaim": {"claimName": "data"}}
        for variant in ({"node": "suspect"}, {"node": ""}, {"owner": None}, {"volumes": [disk], "gracePeriodSeconds": 0},
                        {"owner": "StatefulSet", "gracePeriodSeconds": 0}, {"volumes": [claim], "gracePeriodSeconds": 0},
                        {"labels": {f"{DOMAIN}/managed": None}}, {"labels": {f"{DOMAIN}/condition": "failing"}}):
            status, message = self.delete(**variant)
            self.assertEqual((status, f"{LOCK} may" in message), (403, True), f"{variant}: {message}")

        # The API server reports one refusal, of a policy that it picks at random. So the other must not fail here.
        path = BINDING.replace("-renewal", "-eviction")
        binding = cluster.request("GET", path)[1]
        self.addCleanup(cluster.create, path.rpartition("/")[0], binding | {"metadata": {"name": f"{LOCK}-eviction"}})
        cluster.request("DELETE", path)
        eventually(lambda: self.delete(owner=None) == (200, ""), "only the policy for nodes applies")
        self.assertEqual(self.delete(node=""), (200, ""))
