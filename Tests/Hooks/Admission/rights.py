"""What the chart's service accounts can do on a real API server, and how a holder uses its right to renew."""

import base64
import contextlib
import itertools
import json
import re

from cluster import path, poll
from control_plane import ADMISSION
from fixture import ChartCase, sidecar_of, wait_for_log
from manifests import LOCK, SEMAPHORE, hook_annotations, job, pod
from store_client import StoreClient
from testbed import ROOT

DOMAIN = f"{LOCK}.kaidotio.github.io"
LEASES = path("leases", LOCK)
BINDINGS = f"{ADMISSION}/validatingadmissionpolicybindings"
# Only here can a test give a Pod the webhook's labels.
UNCHECKED = "kube-system"
RELEASED = "released.hippocampus.kaidotio.github.io/"
LATER = {"metadata": {"managedFields": [{}]}, "spec": {"renewTime": "2200-01-01T00:00:00.000000Z"}}


def sidecar_file(running, option):
    """Returns the file that one of the sidecar's options names."""
    sidecar = sidecar_of(running)
    return sidecar.root / sidecar.spec["args"][sidecar.spec["args"].index(option) + 1].lstrip("/")


def issued_token(running):
    return json.loads(sidecar_file(running, "--store-state-file").read_text())["token"]


def fences(*lines):
    """Returns the patch of a Node that gives it these fences."""
    key = "hippocampus.kaidotio.github.io/fenced-disks"
    return {"metadata": {"labels": {key: "true" if lines else None}, "annotations": {key: "\n".join(lines) or None}}}


class RightsCase(ChartCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        # The locks of these tests outlast them.
        cls.namespace_a = cls.cluster.add_namespace(cls.__name__.lower())

    def setUp(self):
        self.hook = self.hooks[LOCK]
        self.wait_for_policy(True)
        # A webhook that has seen the policy missing looks again only after 30 seconds.
        if not self.hook.metric("sidecar_tokens_available"):
            self.hook.restart()

    def status(self, token, method, target, body=None):
        return self.api.send(method, target, body, token).status

    def wait_for_policy(self, is_enforced):
        self.api.request("POST", LEASES, {"metadata": {"name": "canary", "annotations": {
            "hippocampus.kaidotio.github.io/key": ""}}})
        token = self.cluster.token(LOCK, f"{LOCK}-sidecar-0")

        def has_verdict():
            response = self.api.send("PATCH", f"{LEASES}/canary?dryRun=All", LATER, token)
            return "only a holder" in response.text if is_enforced else response.status == 200

        poll(has_verdict, f"the policy is enforced: {is_enforced}")

    def start(self, key, until="lock taken over", expiration="3600"):
        """Runs a Pod with its own service account, and returns it once its sidecar has logged a text."""
        name = self.unique("holder")
        self.create({"kind": "ServiceAccount", "metadata": {"name": name}})
        running = self.start_pod(self.create(pod(
            name, hook_annotations(LOCK, key, policy="wait", expiration=expiration), serviceAccountName=name)))
        wait_for_log(running, until)
        return running

    def lease(self, key):
        return self.cluster.leases(LOCK, self.namespace_a, key)[0]

    def lease_path(self, key):
        return f"{LEASES}/{self.lease(key)['metadata']['name']}"

    def force_delete(self, running):
        """Deletes a Pod whose sidecar cannot release its lock."""
        running.fail_node()
        self.cluster.delete("pods", self.namespace_a, running.name, force=True)

    def wait_for_revocation(self, running, key):
        target = f"{self.lease_path(key)}?dryRun=All"
        poll(lambda: self.status(issued_token(running), "PATCH", target, LATER) == 403, "the controller revokes the token")

    @contextlib.contextmanager
    def outage(self):
        self.hook.stop()
        try:
            yield
        finally:
            self.hook.restart()


class Renewals(RightsCase):
    def test_a_holder_and_its_restarted_sidecar_renew_without_the_webhook(self):
        holder = self.start("direct", expiration="30")
        with self.outage():
            before = self.lease("direct")["spec"]["renewTime"]
            poll(lambda: self.lease("direct")["spec"]["renewTime"] > before, "the sidecar renews the Lease")
            sidecar_of(holder).process.kill()
            wait_for_log(holder, "lock resumed")
        standby = self.start("direct", until="waiting for the lock")
        self.assertNotIn("lock lost", sidecar_of(holder).output)
        token = issued_token(holder)
        holder.delete()
        wait_for_log(standby, "lock acquired")
        # As if a renewal arrived after the takeover.
        self.assertEqual(self.status(token, "PATCH", self.lease_path("direct"), LATER), 403)

    def test_a_token_can_only_move_the_time_of_its_own_lease_forward(self):
        token, own = issued_token(self.start("own")), self.lease_path("own")
        self.start("other")
        self.assertEqual(self.status(token, "PATCH", f"{own}?dryRun=All", LATER), 200)
        self.assertEqual(self.status(token, "PATCH", self.lease_path("other"), LATER), 403)
        for spec in ({"renewTime": "2000-01-01T00:00:00.000000Z"}, {"renewTime": None}, {"holderIdentity": "x"},
                     {"leaseDurationSeconds": 999}, {"leaseTransitions": 1}):
            self.assertEqual(self.status(token, "PATCH", own, LATER | {"spec": LATER["spec"] | spec}), 403, spec)
        for metadata in ({"annotations": {"a": "b"}}, {"labels": None}, {"finalizers": None}):
            body = LATER | {"metadata": LATER["metadata"] | metadata}
            self.assertEqual(self.status(token, "PATCH", own, body), 403, metadata)
        entry = {"manager": "a", "operation": "Update", "apiVersion": "coordination.k8s.io/v1", "fieldsType": "FieldsV1",
                 "fieldsV1": {"f:spec": {"f:holderIdentity": {}}}}
        self.assertEqual(self.status(token, "PATCH", own, LATER | {"metadata": {"managedFields": [entry]}}), 403)
        for method, target, body in (("GET", own, None), ("GET", LEASES, None), ("DELETE", own, None),
                                     ("PUT", own, self.lease("own")), ("POST", LEASES, {"metadata": {"name": "new"}})):
            self.assertEqual(self.status(token, method, target, body), 403, method)

    def test_a_token_can_mark_only_its_own_release_and_only_of_its_present_lock(self):
        holder = self.start("marked")
        token, target = issued_token(holder), self.lease_path("marked")
        own = RELEASED + json.loads(base64.urlsafe_b64decode(token.split(".")[1] + "=="))["jti"]

        def mark(name, value):
            return self.status(token, "PATCH", target, LATER | {"metadata": LATER["metadata"] | {"annotations": {name: value}}})

        self.assertEqual([mark(RELEASED + "other", "0"), mark(own, "0" * 65), mark(own, "earlier")], [403, 403, 200])
        poll(lambda: own not in self.lease("marked")["metadata"]["annotations"], "the webhook has read the mark")
        self.assertEqual(self.lease("marked")["spec"]["holderIdentity"], f"{self.namespace_a}/{holder.name}")

    def test_a_pod_cannot_be_guarded_or_change_its_key_after_admission(self):
        for annotations in (hook_annotations(LOCK, "fixed"), {}):
            name = self.create(pod(self.unique("fixed"), annotations))["metadata"]["name"]
            status, answer = self.api.request("PATCH", path("pods", self.namespace_a, name), {
                "metadata": {"annotations": hook_annotations(LOCK, "other")}})
            self.assertEqual(status, 403)
            self.assertIn("cannot become guarded", answer["message"])

    def test_sidecars_outlive_their_service_accounts(self):
        holder, standby = self.start("accounts"), self.start("accounts", until="waiting for the lock")
        for each in (holder, standby):
            self.cluster.delete("serviceaccounts", self.namespace_a, each.name)
            # The API server also caches its verdicts on tokens.
            sidecar_file(each, "--store-token-file").write_text("invalid")
        self.hook.restart()
        holder.delete()
        self.assertEqual([each.code for each in sidecar_of(holder).exits], [0])
        wait_for_log(standby, "lock acquired")

    def test_a_force_deleted_holder_loses_its_right(self):
        holder = self.start("deleted")
        with self.outage():
            self.force_delete(holder)
            self.assertEqual(self.status(issued_token(holder), "PATCH", f"{self.lease_path('deleted')}?dryRun=All", LATER), 200)
        self.wait_for_revocation(holder, "deleted")

    def test_no_token_works_at_the_api_server_without_the_policy(self):
        earlier = issued_token(self.start("earlier"))
        self.addCleanup(self.remove_global(f"{BINDINGS}/{LOCK}-renewal"))
        self.wait_for_policy(False)
        holder = self.start("unprotected")
        holder.wait_until(lambda: issued_token(holder), "it has a token")
        self.assertEqual(self.status(issued_token(holder), "PATCH", self.lease_path("unprotected"), LATER), 401)
        self.assertEqual(self.hook.metric("sidecar_tokens_available"), 0)
        self.assertIn("the admission policy for renewals is not enforced", self.hook.output)
        poll(lambda: self.status(earlier, "PATCH", f"{LEASES}/canary?dryRun=All", LATER) == 401, "earlier tokens are revoked")

    def test_a_sidecar_with_an_obsolete_ca_is_reported_with_the_remedy(self):
        stored = self.create(pod(self.unique("stale"), hook_annotations(LOCK, "stale")))
        with self.outage():
            self.cluster.delete("secrets", LOCK, f"{LOCK}-certificates")
        self.start_pod(stored)
        self.assertIn("Delete this Pod", self.event(stored["metadata"]["name"], "trusts only a CA"))


class Tenants(RightsCase):
    """What a tenant can do with a valid token and its own client."""

    def client(self, namespace):
        return StoreClient(self.hook, self.create(pod("holder", hook_annotations(LOCK, "holder")), namespace))

    def test_a_pod_leaves_one_lease_behind_that_lasts_an_hour_at_most(self):
        """The webhook does not see the Pods of kube-system, so their sidecars can have any arguments."""
        self.enterContext(self.without_opt_in_policy(LOCK))

        def client(name, annotations, expiration):
            sidecar = {"name": self.hook.sidecar, "image": "sidecar",
                       "args": ["sidecar", f"kube-system/{name}", "token", "--expiration-seconds", str(expiration)]}
            return StoreClient(self.hook, self.create(pod(name, annotations, initContainers=[sidecar]), "kube-system"))

        self.assertEqual(client("plain", {}, 60).request("locks/acquire", ttl=60_000)[0], 401)
        for name, expiration, longest in (("short", 60, 60_606), ("long", 31_536_000, 3_636_363)):
            request = client(name, hook_annotations(LOCK, name), expiration).request
            self.assertEqual(request("locks/acquire", key="kube-system/another", ttl=1000)[0], 403)
            self.assertEqual(request("locks/acquire", ttl=70_000_000_000)[0], 400)
            self.assertEqual(request("locks/acquire", ttl=longest + 1),
                             (403, {"message": f"this Pod's ttl can be at most {longest} ms"}))
            token = request("locks/acquire", token=None, ttl=longest)[1]["token"]
            self.assertEqual(request("locks/extend", token=token, ttl=longest + 1)[0], 403)
            self.cluster.delete("pods", "kube-system", name, force=True)
        left = {item["spec"]["holderIdentity"]: item["spec"]["leaseDurationSeconds"]
                for item in self.cluster.leases(LOCK, "kube-system")}
        self.assertEqual(left, {"kube-system/short": 60, "kube-system/long": 3636})

    def test_the_largest_and_deepest_pods_do_not_stop_the_controller(self):
        def create_large_pod(name):
            # The API server escapes this character, which makes 8.7 MB of JSON.
            self.create(pod(name, {}, nodeName="", schedulerName="none", containers=[
                {"name": "app", "image": "app", "args": ["<" * 1_450_000]}]), UNCHECKED)
            # The API server does not check these against the schema.
            fields = {}
            for _ in range(200):
                fields = {"f:x": fields}
            entry = {"manager": "a", "operation": "Apply", "apiVersion": "v1", "fieldsType": "FieldsV1",
                     "fieldsV1": fields}
            stored = self.api.request("PATCH", path("pods", UNCHECKED, name), {
                "metadata": {"labels": {f"{DOMAIN}/managed": "true"}, "managedFields": [entry]}})[1]
            self.assertIn(entry, stored["metadata"]["managedFields"])

        # Reading such a Pod takes the webhook seconds, so it is stopped while they are deleted.
        self.addCleanup(self.hook.restart)
        with self.outage():
            create_large_pod("listed")
        holder = self.start("large")
        create_large_pod("watched")
        self.addCleanup(self.hook.stop)
        # The controller learns of this only if it has read both the list and the event.
        self.force_delete(holder)
        self.wait_for_revocation(holder, "large")
        self.assertEqual(self.hook.metric("controller_watch_failures_total"), 0)

    def test_a_pod_that_floods_is_throttled_and_others_are_not(self):
        flooder, other = self.client(self.new_namespace()), self.client(self.new_namespace())
        # These requests count but need no API server, so even a busy machine sends them fast enough.
        with flooder.connect() as connection:
            answers = (flooder.request("locks/inspect", connection=connection, ttl=0) for _ in range(2000))
            answer = next(answer for status, answer in answers if status == 429)
        self.assertIn("try again", answer["message"])
        self.assertTrue(other.renew())
        poll(lambda: flooder.request("locks/inspect")[0] == 200, "a retry succeeds")

    def test_direct_renewals_of_namespaces_are_separate_flows(self):
        schema = self.api.request("GET", f"/apis/flowcontrol.apiserver.k8s.io/v1/flowschemas/{LOCK}-sidecar")[1]
        self.assertEqual(schema["spec"]["distinguisherMethod"], {"type": "ByUser"})
        accounts = [subject["serviceAccount"]["name"] for subject in schema["spec"]["rules"][0]["subjects"]]
        # These namespaces get the first and the last account.
        for namespace, account in (("team-4", accounts[0]), ("team-0", accounts[-1])):
            credentials = self.client(self.cluster.add_namespace(namespace)).call("locks/extend", ttl=60_000)["credentials"]
            claims = json.loads(base64.urlsafe_b64decode(credentials["token"].split(".")[1] + "=="))
            self.assertEqual(claims["sub"], f"system:serviceaccount:{LOCK}:{account}")
            target = f"{LEASES}/{credentials['lease']['name']}?dryRun=All"
            self.assertEqual(self.status(credentials["token"], "PATCH", target, LATER), 200)


class Evictions(RightsCase):
    DISRUPTED = {"type": "DisruptionTarget", "status": "True", "reason": "NodeUnreachable"}

    def setUp(self):
        super().setUp()
        self.namespace_a = UNCHECKED
        # A running webhook would delete these Pods itself.
        self.enterContext(self.outage())
        for name, effect in (("dead", "NoExecute"), ("suspect", "NoSchedule"), ("healthy", None)):
            taints = [{"key": "node.kubernetes.io/unreachable", "effect": effect}] if effect else []
            self.create_global("/api/v1/nodes", name, spec={"taints": taints})
        poll(lambda: "only Pods on unreachable nodes" in self.mark(self.stranded_pod(node="healthy")).text,
             "the policies are loaded")

    def stranded_pod(self, node="dead", labels=None, annotations=None, owner="ReplicaSet", volumes=(), group="example.test",
                     is_read_only=False):
        """Creates a Pod, and returns its path."""
        content = pod("", annotations or {}, nodeName=node, schedulerName="none", volumes=list(volumes))
        content["spec"]["containers"][0]["volumeMounts"] = [
            {"name": each["name"], "mountPath": f"/{each['name']}", "readOnly": is_read_only} for each in volumes]
        labels = {f"{DOMAIN}/managed": "true", f"{DOMAIN}/condition": "unreachable"} | (labels or {})
        content["metadata"] |= {"generateName": "pod-", "labels": {name: value for name, value in labels.items() if value}}
        if owner:
            # The garbage collector deletes a Pod whose missing owner is of a kind that it knows, unless it has another.
            reference = {"apiVersion": f"{group}/v1", "kind": owner, "name": "app", "uid": "1", "controller": True}
            content["metadata"]["ownerReferences"] = [
                reference, {"apiVersion": "example.test/v1", "kind": "Keeper", "name": "app", "uid": "2"}]
        return path("pods", self.namespace_a, self.create(content)["metadata"]["name"])

    def mark(self, target):
        return self.api.send("PATCH", f"{target}/status", {"status": {"conditions": [self.DISRUPTED]}},
                             self.cluster.token(LOCK, LOCK))

    def delete(self, gracePeriodSeconds=None, **variant):
        """Creates a Pod, evicts it as the webhook does, and returns the status and the message of the deletion."""
        target = self.stranded_pod(**variant)
        self.mark(target)
        response = self.api.send("DELETE", target, {"gracePeriodSeconds": gracePeriodSeconds}, self.cluster.token(LOCK, LOCK))
        return response.status, response.json().get("message", "")

    def test_the_webhook_can_add_only_disruption_target_to_the_status_of_those_pods(self):
        def patch(content, **variant):
            target = f"{self.stranded_pod(**variant)}/status"
            self.api.request("PATCH", target, {"status": {"conditions": [{"type": "Ready", "status": "False"}]}})
            return self.api.send("PATCH", target, content, self.cluster.token(LOCK, LOCK),
                                 "application/strategic-merge-patch+json")

        mark = {"status": {"conditions": [self.DISRUPTED]}}
        self.assertCountEqual([each["type"] for each in patch(mark).json()["status"]["conditions"]],
                              ["Ready", "DisruptionTarget"])
        for variant in ({"node": "healthy"}, {"owner": None}, {"labels": {f"{DOMAIN}/managed": None}},
                        {"labels": {f"{DOMAIN}/condition": "failing"}}):
            self.assertIn(f"{LOCK} may evict only", patch(mark, **variant).text, variant)
        for content in ({"status": {"phase": "Failed"}}, {"status": {"podIP": "192.0.2.1"}}, {"status": {"conditions": None}},
                        {"status": {"conditions": [self.DISRUPTED, {"type": "Ready", "status": "True"}]}},
                        {"metadata": {"labels": {"app": "other"}}}, {"metadata": {"finalizers": ["example.test/a"]}}):
            self.assertIn("only the condition DisruptionTarget", patch(content).text, content)

    def test_the_webhook_can_delete_only_guarded_pods_of_unreachable_nodes(self):
        self.assertEqual(self.delete(), (200, ""))
        self.assertEqual(self.delete(gracePeriodSeconds=0), (200, ""))
        self.assertEqual(self.delete(owner="StatefulSet", gracePeriodSeconds=0), (200, ""))
        unattached = [{"name": "secrets", "csi": {"driver": "secrets-store.csi.k8s.io"}}, {"name": "tmp", "emptyDir": {}}]
        self.assertEqual(self.delete(volumes=unattached, gracePeriodSeconds=0), (200, ""))
        disk = {"name": "data", "fc": {"wwids": ["1"]}}
        claim = {"name": "data", "persistentVolumeClaim": {"claimName": "data"}}
        ephemeral = {"name": "data", "ephemeral": {"volumeClaimTemplate": {"spec": {
            "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}}}}}
        host, unguarded = {"name": "host", "hostPath": {"path": "/data"}}, {f"{DOMAIN}/unguarded-containers": "logger"}
        for variant in ({"volumes": [claim]}, {"owner": "StatefulSet", "volumes": [claim, host], "annotations": unguarded},
                        {"owner": "StatefulSet", "volumes": [host], "is_read_only": True},
                        {"volumes": [host], "annotations": unguarded}):
            self.assertEqual(self.delete(gracePeriodSeconds=0, **variant), (200, ""), variant)
        forced = [{"owner": "Job"}, {"owner": "DaemonSet"}, {"owner": "StatefulSet", "volumes": [host]},
                  {"owner": "StatefulSet", "annotations": unguarded},
                  {"owner": "StatefulSet", "volumes": [{"name": "share", "nfs": {"server": "nfs.test", "path": "/"}}]},
                  *({"owner": owner, "volumes": [volume, claim | {"name": "more"}]}
                    for owner in ("ReplicaSet", "StatefulSet") for volume in (disk, ephemeral))]
        for variant in ({"node": "healthy"}, {"node": "suspect"}, {"node": ""}, {"owner": None},
                        *(each | {"gracePeriodSeconds": 0} for each in forced),
                        {"labels": {f"{DOMAIN}/managed": None}}, {"labels": {f"{DOMAIN}/condition": "failing"}}):
            status, message = self.delete(**variant)
            self.assertEqual((status, f"{LOCK} may" in message), (403, True), f"{variant}: {message}")

    def test_the_webhook_can_only_release_attached_disks_of_its_drivers_from_unreachable_nodes(self):
        disk, detached, other = (f"kubernetes.io/csi/{name}" for name in (
            "ebs.csi.aws.com^1", "ebs.csi.aws.com^2", "ebs.csi.aws.com.test^1"))
        status = {"volumesInUse": [disk, detached, other],
                  "volumesAttached": [{"name": name, "devicePath": ""} for name in (disk, other)]}
        release = {"status": {"volumesInUse": [detached, other]}}

        def patch(content, node="dead", hook=LOCK):
            target = f"/api/v1/nodes/{node}/status"
            self.assertEqual(self.api.request("PATCH", target, {"status": status})[0], 200)
            return self.api.send("PATCH", target, content, self.cluster.token(hook, hook))

        poll(lambda: "only the status of unreachable nodes" in patch(release, "healthy").text, "the policy is loaded")
        self.assertEqual(patch(release).json()["status"]["volumesInUse"], [detached, other])
        self.assertIn("only the status of unreachable nodes", patch(release, "suspect").text)
        self.assertEqual(patch(release, hook=SEMAPHORE).status, 403)
        for names in ([disk, other], [disk, detached], None, [disk, detached, other, f"{disk}0"]):
            self.assertIn("may only remove attached volumes", patch({"status": {"volumesInUse": names}}).text, names)
        for content in ({"status": {"volumesAttached": None}}, {"status": {"capacity": {"cpu": "9"}}},
                        {"status": {"conditions": [{"type": "Ready", "status": "True"}]}},
                        {"metadata": {"labels": {"a": "b"}}}, {"metadata": {"annotations": {"a": "b"}}},
                        {"metadata": {"finalizers": ["example.test/a"]}}):
            for node in ("dead", "healthy"):
                self.assertIn("only a node's volumesInUse", patch(content, node).text, content)

        self.assertIn("only the status of unreachable nodes", patch(fences(f"b csi-1 {disk}"), "healthy").text)
        for name in (detached, other):
            self.assertIn("may only fence attached volumes", patch(fences(f"b csi-1 {disk}", f"b csi-2 {name}")).text, name)
        self.assertEqual(patch(fences(f"b csi-1 {disk}")).status, 200)
        self.api.request("PATCH", "/api/v1/nodes/healthy", fences(f"b csi-1 {disk}", f"b csi-2 {detached}"))
        for content in (fences(*[f"b csi-1 {disk}"] * 3), fences(f"b csi-1 {disk}", "", "")):
            self.assertIn("only the status of unreachable nodes", patch(content, "healthy").text, content)
        for field in ("labels", "annotations"):
            self.assertIn("exactly on the nodes", patch({"metadata": {field: fences()["metadata"][field]}}, "healthy").text)
        self.assertEqual([patch(content, "healthy").status for content in (fences(f"b csi-2 {detached}"), fences())], [200, 200])

        def marked(value, *lines):
            content = fences(*lines)
            content["metadata"]["annotations"]["volumes.kubernetes.io/controller-managed-attach-detach"] = value
            return content

        self.api.request("PATCH", "/api/v1/nodes/dead", fences())
        for value in ("True", ""):
            self.assertIn("may only respell", patch(marked(value, f"b csi-1 {disk}")).text, value)
        self.api.request("PATCH", "/api/v1/nodes/dead", marked("true"))
        for content in (marked("True"), marked(None, f"b csi-1 {disk}"), marked("false", f"b csi-1 {disk}")):
            self.assertIn("may only respell", patch(content).text, content)
        self.assertEqual([patch(content).status for content in (marked("True", f"b csi-1 {disk}"), marked("true"))], [200, 200])
        self.api.request("PATCH", "/api/v1/nodes/dead", marked(None))

    def test_a_fenced_disk_is_not_attached_to_its_node_until_that_reboots(self):
        def attach(name, node="healthy"):
            spec = {"attacher": "ebs.csi.aws.com", "nodeName": node, "source": {"persistentVolumeName": "data"}}
            return self.api.send("POST", "/apis/storage.k8s.io/v1/volumeattachments?dryRun=All",
                                 {"metadata": {"name": name}, "spec": spec})

        def boot(identifier):
            self.api.request("PATCH", "/api/v1/nodes/healthy/status", {"status": {"nodeInfo": {"bootID": identifier}}})

        boot("b")
        self.api.request("PATCH", "/api/v1/nodes/healthy", fences("a csi-1 first", "b csi-22 second"))
        poll(lambda: "may still have its stale mount" in attach("csi-22").text, "the fence holds")
        self.assertEqual([each.status for each in (attach("csi-1"), attach("csi-2"), attach("csi-22", "dead"))], [201] * 3)
        boot("c")
        poll(lambda: attach("csi-22").status == 201, "the reboot ends the fence")

    def test_on_a_healthy_node_a_webhook_can_delete_only_guarded_pods_that_are_replaced(self):
        def delete(hook, owner, options=None, is_guarded=True, node="healthy"):
            labels = {f"{DOMAIN}/managed": None, f"{DOMAIN}/condition": None}
            labels[f"{hook}.kaidotio.github.io/managed"] = "true" if is_guarded else None
            group, _, kind = owner.partition("/")
            target = self.stranded_pod(node, labels, owner=kind, group=group)
            return self.status(self.cluster.token(hook, hook), "DELETE", target, options or {})

        allowed = ("apps/ReplicaSet", "apps/StatefulSet", "apps/DaemonSet")
        for hook in (LOCK, SEMAPHORE):
            for owner in (*allowed, "batch/Job", "example.test/ReplicaSet", ""):
                self.assertEqual(delete(hook, owner), 200 if owner in allowed else 403, (hook, owner))
            self.assertEqual(delete(hook, allowed[0], is_guarded=False), 403, hook)
            self.assertEqual(delete(hook, allowed[0], node=""), 200, hook)
            self.assertEqual(delete(hook, allowed[0], is_guarded=False, node=""), 403, hook)
            for options in ({"gracePeriodSeconds": 0}, {"gracePeriodSeconds": 1}, {"gracePeriodSeconds": 99_999},
                            {"propagationPolicy": "Foreground"}, {"propagationPolicy": "Orphan"}, {"orphanDependents": True}):
                self.assertEqual(delete(hook, allowed[0], options), 403, (hook, options))

    def test_the_webhook_can_fail_only_a_pod_of_a_job_whose_sidecar_has_found_it_outdated(self):
        def fail(owner, code, **more):
            target = self.stranded_pod("healthy", owner=owner)
            status = {"name": self.hook.sidecar, "image": "", "imageID": "", "ready": False, "restartCount": 1,
                      "lastState": {"terminated": {"exitCode": code}}}
            patch = {"status": {"initContainerStatuses": [status]}}
            self.assertEqual(self.api.request("PATCH", f"{target}/status", patch)[0], 200)
            return self.status(self.cluster.token(LOCK, LOCK), "PATCH", target, {"spec": {"activeDeadlineSeconds": 1, **more}})

        self.assertEqual([fail("Job", 43), fail("Job", 1), fail("ReplicaSet", 43)], [200, 403, 403])
        tolerations = self.api.request("GET", self.stranded_pod("healthy"))[1]["spec"].get("tolerations", [])
        self.assertEqual(fail("Job", 43, tolerations=[*tolerations, {"operator": "Exists"}]), 403)

    def test_no_request_of_a_tenant_is_checked_against_each_node(self):
        """The API server evaluates even the matchConditions once for each parameter."""
        policies = self.api.request("GET", f"{ADMISSION}/validatingadmissionpolicies")[1]["items"]
        self.assertEqual([rule["resources"] for policy in policies
                          if policy["spec"].get("paramKind", {}).get("kind") == "Node"
                          for rule in policy["spec"]["matchConstraints"]["resourceRules"]],
                         [["pods/status"], ["volumeattachments"]])


class QueuedJobs(RightsCase):
    QUEUE = f"{DOMAIN}/queue"
    TIMES = ("hippocampus.kaidotio.github.io/requeued-at", f"{DOMAIN}/idle-since")
    KUEUE = {"kueue.x-k8s.io/queue-name": "default"}

    def setUp(self):
        super().setUp()
        self.namespace_a, self.token = UNCHECKED, self.cluster.token(LOCK, LOCK)
        self.enterContext(self.without_opt_in_policy(LOCK))
        # A running webhook would change these Jobs itself.
        self.enterContext(self.outage())

    def stored_job(self, state, is_suspended, other_state="admitted", labels=None):
        """Creates a Job that has no Pods, and returns the path for a dry run."""
        content = job(self.unique("job"), hook_annotations(LOCK, "queued"))
        content["metadata"]["labels"] = {f"{SEMAPHORE}.kaidotio.github.io/queue": other_state} | (
            {self.QUEUE: state} if state else {}) | (labels or {})
        content["spec"] |= {"suspend": is_suspended, "parallelism": 0}
        return f"{path('jobs', self.namespace_a, self.create(content)['metadata']['name'])}?dryRun=All"

    def move(self, target, state, is_suspended, labels=None, **spec):
        return self.status(self.token, "PATCH", target, {
            "metadata": {"labels": {self.QUEUE: state, **(labels or {})}}, "spec": {"suspend": is_suspended, **spec}})

    def test_the_webhook_can_suspend_only_jobs_that_it_has_queued_and_that_have_not_started(self):
        # The label, and whether the Job is suspended.
        states = list(itertools.product((None, "waiting", "admitted", "started"), (False, True)))
        for other_state, old in itertools.product(("admitted", "waiting"), states):
            allowed = {
                ("waiting", True): {("admitted", False), ("admitted", True)},
                ("waiting", False): {("started", False), ("waiting", True)},
                ("admitted", False): {("started", False), ("waiting", True)},
                # Unless the other hook holds the Job, its owner has suspended it.
                ("admitted", True): {("waiting", True)} if other_state == "waiting" else set(),
            }.get(old, set()) | {old}
            target = self.stored_job(*old, other_state)
            with self.subTest(old=old, other_state=other_state):
                self.assertEqual({new: self.move(target, *new) for new in states},
                                 {new: 200 if new in allowed else 403 for new in states})

    def test_no_step_in_the_queue_can_change_anything_else(self):
        for old, new in ((("waiting", True), ("admitted", False)), (("admitted", False), ("started", False)),
                         (("admitted", False), ("waiting", True))):
            target = self.stored_job(*old)
            with self.subTest(old=old, new=new):
                self.assertEqual(self.move(target, *new, parallelism=1), 403)
                self.assertEqual(self.move(target, *new, labels={"team": "a"}), 403)

    def annotate(self, target, name, value):
        return self.status(self.token, "PATCH", target, {"metadata": {"annotations": {name: value}}})

    def test_the_webhook_can_set_and_remove_only_two_annotations_of_queued_jobs_and_managed_pods(self):
        def stored_pod(labels):
            content = pod(self.unique("pod"), hook_annotations(LOCK, "queued"))
            content["metadata"]["labels"] = labels
            return f"{path('pods', self.namespace_a, self.create(content)['metadata']['name'])}?dryRun=All"

        targets = {"waiting Job": (self.stored_job("waiting", True), 200), "other Job": (self.stored_job(None, True), 403),
                   "admitted Job": (self.stored_job("admitted", False), 200),
                   "started Job": (self.stored_job("started", False), 200),
                   "managed Pod": (stored_pod({f"{DOMAIN}/managed": "true"}), 200), "other Pod": (stored_pod({}), 403)}
        others = ("team", f"{DOMAIN}/start-timeout", f"{DOMAIN}/queued-at", f"{SEMAPHORE}.kaidotio.github.io/idle-since")
        for (kind, (target, status)), name in itertools.product(targets.items(), (*self.TIMES, *others)):
            with self.subTest(kind, annotation=name):
                added = self.annotate(target, name, "1")
                stored = self.api.request("PATCH", target.removesuffix("?dryRun=All"), {"metadata": {"annotations": {name: "1"}}})
                self.assertEqual(stored[0], 200, stored)
                self.assertEqual([added, self.annotate(target, name, "2"), self.annotate(target, name, None)],
                                 [status if name in self.TIMES else 403] * 3)

    def test_the_webhook_can_remove_its_label_only_from_a_job_of_kueue(self):
        for state, is_suspended in (("waiting", True), ("waiting", False), ("admitted", False), ("started", False)):
            with self.subTest(state=state, is_suspended=is_suspended):
                own, target = self.stored_job(state, is_suspended), self.stored_job(state, is_suspended, labels=self.KUEUE)
                self.assertEqual(self.move(target, None, is_suspended), 200)
                self.assertEqual(self.move(target, None, not is_suspended), 403)
                self.assertEqual(self.move(target, None, is_suspended, labels=dict.fromkeys(self.KUEUE)), 403)
                self.assertEqual(self.move(own, None, is_suspended), 403)
                self.assertEqual(self.move(own, None, is_suspended, labels=self.KUEUE), 403)

    def test_the_webhook_can_change_only_the_start_time_in_the_status_of_a_waiting_job(self):
        started, reset = {"status": {"startTime": "2026-11-21T09:00:00Z"}}, {"status": {"startTime": None}}
        for state, patch, expected in (
                ("waiting", reset, 200), ("admitted", reset, 403), (None, reset, 403),
                ("waiting", {"status": {"startTime": None, "failed": 1}}, 403),
                ("waiting", {"status": {"startTime": "2026-11-21T08:00:00Z"}}, 403),
                ("waiting", reset | {"metadata": {"labels": {self.QUEUE: "admitted"}}}, 403)):
            status = self.stored_job(state, True).replace("?dryRun=All", "/status")
            self.assertEqual(self.api.request("PATCH", status, started)[0], 200)
            with self.subTest(state=state, patch=patch):
                self.assertEqual(self.status(self.token, "PATCH", f"{status}?dryRun=All", patch), expected)

    def test_the_webhook_can_list_warnings(self):
        self.assertEqual(self.status(self.token, "GET", f"{path('events', 'default')}?fieldSelector=type=Warning"), 200)


class StolenToken(RightsCase):
    def setUp(self):
        super().setUp()
        self.token = self.cluster.token(LOCK, LOCK)

    def request_token(self, **spec):
        return self.api.send("POST", path("serviceaccounts", LOCK, f"{LOCK}-sidecar-0", "token"), {"spec": spec}, self.token)

    def test_it_can_write_no_config_map_but_the_saved_images(self):
        token, maps = self.cluster.token(SEMAPHORE, SEMAPHORE), path("configmaps", SEMAPHORE)
        limits = {"kind": "ConfigMap", "metadata": {"name": f"{SEMAPHORE}-limits"}, "data": {"limits": "[]"}}
        self.assertIn("may write only", self.api.send("POST", maps, limits, token).text)
        self.create(limits, SEMAPHORE)
        self.assertIn("may write only", self.api.send("PUT", f"{maps}/{SEMAPHORE}-limits", limits | {"data": {}}, token).text)
        images = {"name": f"{SEMAPHORE}-images.team"}
        for metadata, status in ((images, 201), (images | {"finalizers": ["example.test/keep"]}, 403)):
            self.assertEqual(self.status(token, "POST", f"{maps}?dryRun=All", {"metadata": metadata}), status)

    def test_it_can_write_only_its_own_events(self):
        events = "/apis/events.k8s.io/v1/namespaces/kube-system/events"

        def event(controller, **fields):
            return {"metadata": {"name": self.unique("event")}, "eventTime": "2026-11-21T09:00:00.000000Z",
                    "reportingController": controller, "reportingInstance": "a", "action": "Start", "reason": "Started",
                    "type": "Normal", "regarding": {"kind": "Pod", "namespace": "kube-system", "name": "a"}} | fields

        series = {"series": {"count": 2, "lastObservedTime": "2026-11-21T09:00:01.000000Z"}}
        finalizer = {"finalizers": ["example.test/keep"]}
        for hook in (LOCK, SEMAPHORE):
            token, name = self.cluster.token(hook, hook), f"{hook}.kaidotio.github.io/webhook"
            own, other = event(name), event("kubelet")
            self.assertEqual([self.status(token, "POST", events, each) for each in (own, other)], [201, 403])
            self.assertEqual(self.status(token, "POST", events, event(name, metadata={"name": "a"} | finalizer)), 403)
            self.assertEqual(self.status(token, "POST", path("events", "kube-system"), {"metadata": {"name": "a"}}), 403)
            self.assertEqual(self.api.request("POST", events, other)[0], 201)
            self.assertEqual([self.status(token, "PATCH", f"{events}/{each['metadata']['name']}", patch)
                              for each in (own, other) for patch in (series, {"metadata": finalizer})], [200, 403, 403, 403])

    def test_it_can_write_only_its_own_kind_of_report_and_no_finalizer(self):
        version = "hippocampus.kaidotio.github.io/v1alpha1"

        def create(hook, kind, **metadata):
            return self.status(self.cluster.token(hook, hook), "POST", f"/apis/{version}/namespaces/default/{kind.lower()}s"
                               "?dryRun=All", {"apiVersion": version, "kind": kind, "metadata": {"name": "a", **metadata}})

        for hook, own, other in ((LOCK, "Lock", "Semaphore"), (SEMAPHORE, "Semaphore", "Lock")):
            self.assertEqual([create(hook, own), create(hook, other), create(hook, own, finalizers=["example.test/keep"])],
                             [201, 403, 403])

    def test_it_can_put_only_its_own_finalizer_on_a_lease(self):
        def lease(*finalizers):
            return {"metadata": {"name": "finalized", "finalizers": finalizers}}

        own, other, target = "hippocampus.kaidotio.github.io/held", "example.test/keep", f"{LEASES}/canary?dryRun=All"
        statuses = [self.status(self.token, "POST", f"{LEASES}?dryRun=All", lease(name)) for name in (own, other)]
        self.assertEqual(statuses, [201, 403])
        self.assertEqual(self.status(self.token, "PATCH", target, {"metadata": {"finalizers": [other]}}), 403)
        for deleted in (target, f"{path('secrets', LOCK, f'{LOCK}-tokens')}?dryRun=All"):
            self.assertEqual([self.status(self.token, "DELETE", deleted, {"dryRun": ["All"], "propagationPolicy": policy})
                              for policy in ("Background", "Orphan", "Foreground")], [200, 403, 403], deleted)

    def test_it_can_only_restart_its_own_deployment(self):
        def patch(template=None, **changes):
            content = {"spec": {"template": template or {}} | changes.pop("spec", {})} | changes
            return self.status(self.token, "PATCH", f"{path('deployments', LOCK, LOCK)}?dryRun=All", content)

        moved = {"metadata": {"annotations": {"hippocampus.kaidotio.github.io/moved-at": "1"}}}
        self.assertEqual(patch(moved), 200)
        for refused in (patch({"metadata": {"annotations": {"a": "b"}}}), patch({"metadata": {"labels": {"a": "b"}}}),
                        patch(moved | {"spec": {"hostPID": True}}), patch(moved, spec={"replicas": 9}),
                        patch(moved, metadata={"finalizers": ["example.test/keep"]})):
            self.assertEqual(refused, 403)

    def test_it_gets_only_tokens_that_are_bound_to_the_secret(self):
        other = {"apiVersion": "v1", "kind": "Secret", "name": f"{LOCK}-certificates"}
        for spec in ({}, {"audiences": ["store"]}, {"boundObjectRef": other}):
            self.assertIn("may request only tokens that are bound", self.request_token(**spec).text, spec)
        for change in ({"metadata": {"finalizers": ["example.test/keep"]}}, {"immutable": True}):
            response = self.api.send("PATCH", path("secrets", LOCK, f"{LOCK}-tokens"), change, self.token)
            self.assertIn("would delay a revocation", response.text)

    def test_the_documented_commands_revoke_all_tokens_and_stop_no_holder(self):
        holder = self.start("theft")
        earlier = poll(lambda: issued_token(holder), "it has a token")
        minted = self.request_token(boundObjectRef={"apiVersion": "v1", "kind": "Secret", "name": f"{LOCK}-tokens"})
        page = (ROOT / "docs/how-to/stolen-token.md").read_text()
        script = "".join(re.findall(r"(?s)```sh\n(.*?)```", page)[:2])
        done = self.cluster.run("bash", "-ec", script)
        self.assertEqual(done.returncode, 0, done.stdout)
        self.hook.wait()
        for token in (self.token, minted.json()["status"]["token"], earlier):
            poll(lambda token=token: self.status(token, "PATCH", f"{LEASES}/canary?dryRun=All", LATER) == 401, "it is revoked")
        standby = self.start("theft", until="waiting for the lock")
        self.assertNotIn("lock lost", sidecar_of(holder).output)
        holder.delete()
        wait_for_log(standby, "lock acquired")
