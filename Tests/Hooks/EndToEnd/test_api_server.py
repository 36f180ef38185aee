"""What clients rely on. It holds for every API server, so that the scripted one can be held to it."""

import json
import threading

from api import MERGE
from manifests import pod
from servers import until
from stage import Case

MICRO = "2026-01-02T03:04:05.000000Z"


class ApiServer(Case):
    def post(self, plural, content, expected=201):
        status, found = self.api.ask("POST", self.api.path(plural, self.home), content)
        self.assertEqual(status, expected, found)
        if status == 201:
            path = self.api.path(plural, self.home, found["metadata"]["name"])
            self.addCleanup(self.api.ask, "DELETE", path, {"gracePeriodSeconds": 0})
        return found

    def refused(self, method, path, content, code, reason, text, kind="application/json"):
        status, found = self.api.ask(method, path, content, kind)
        self.assertEqual((status, found["reason"]), (code, reason), found)
        self.assertIn(text, found["message"])

    def test_versions_decide_who_was_first(self):
        old = self.post("configmaps", {"metadata": {"name": self.unique("map")}, "data": {"a": "1"}})
        name = old["metadata"]["name"]
        path = self.api.path("configmaps", self.home, name)
        status, new = self.api.ask("PUT", path, {**old, "data": {"a": "2"}})
        self.assertEqual((status, new["data"]), (200, {"a": "2"}))
        self.refused("PUT", path, {**old, "data": {"a": "3"}}, 409, "Conflict",
                     f'Operation cannot be fulfilled on configmaps "{name}": the object has been modified')
        # A change that changes nothing makes no version.
        self.assertEqual(self.api.ask("PUT", path, new)[1]["metadata"]["resourceVersion"],
                         new["metadata"]["resourceVersion"])
        self.refused("POST", self.api.path("configmaps", self.home), {"metadata": {"name": name}}, 409,
                     "AlreadyExists", f'configmaps "{name}" already exists')
        self.refused("GET", f"{path}-other", None, 404, "NotFound", f'configmaps "{name}-other" not found')

    def test_only_the_very_pod_is_deleted(self):
        found = self.post("pods", pod(self.unique("pod"), {}))
        name, uid = found["metadata"]["name"], found["metadata"]["uid"]
        path = self.api.path("pods", self.home, name)
        self.refused("DELETE", path, {"preconditions": {"uid": "another"}}, 409, "Conflict",
                     f"the UID in the precondition (another) does not match the UID in record ({uid})")
        # It is on a node: it stays until its kubelet says that it has ended.
        status, found = self.api.ask("DELETE", path, {"preconditions": {"uid": uid}, "gracePeriodSeconds": 20})
        self.assertEqual((status, found["metadata"]["deletionGracePeriodSeconds"]), (200, 20))
        self.assertIn("deletionTimestamp", self.api.read("pods", self.home, name)["metadata"])
        self.api.ask("DELETE", path, {"gracePeriodSeconds": 0})
        self.assertIsNone(self.api.read("pods", self.home, name))

    def test_finalizers_hold_what_is_deleted(self):
        name = self.unique("map")
        self.post("configmaps", {"metadata": {"name": name, "finalizers": ["example.test/hold"]}})
        path = self.api.path("configmaps", self.home, name)
        self.api.ask("DELETE", path)
        self.assertIn("deletionTimestamp", self.api.read("configmaps", self.home, name)["metadata"])
        status, _ = self.api.ask("PATCH", path, {"metadata": {"finalizers": None}}, MERGE)
        self.assertEqual(status, 200)
        self.assertIsNone(self.api.read("configmaps", self.home, name))

    def test_a_lease_takes_a_version_and_six_digits(self):
        name = self.unique("lease")
        spec = {"holderIdentity": "a", "leaseDurationSeconds": 15, "renewTime": MICRO}
        found = self.post("leases", {"metadata": {"name": name}, "spec": spec})
        path = self.api.path("leases", self.home, name)
        self.assertEqual(found["spec"], spec)
        self.refused("PUT", path, {"metadata": {"name": name}, "spec": spec}, 422, "Invalid",
                     "must be specified for an update")
        self.refused("PUT", path, {**found, "spec": {**spec, "renewTime": "2026-01-02T03:04:05Z"}}, 400, "BadRequest",
                     'parsing time "2026-01-02T03:04:05Z"')

    def test_an_event_belongs_to_the_namespace_of_its_object(self):
        about = {"kind": "Pod", "apiVersion": "v1", "name": "a", "namespace": self.home}
        content = {"metadata": {"name": self.unique("event")}, "involvedObject": about, "reason": "Tested",
                   "message": "a", "type": "Normal", "firstTimestamp": "2026-01-02T03:04:05Z"}
        found = self.post("events", content)
        path = f"/apis/events.k8s.io/v1/namespaces/{self.home}/events"
        _, other = self.api.ask("GET", f"{path}/{found['metadata']['name']}")
        self.assertEqual((other["note"], other["regarding"]["name"]), ("a", "a"))
        self.refused("POST", self.api.path("events", self.home), {
            **content, "involvedObject": {**about, "namespace": "another"}}, 422, "Invalid",
            "does not match event.namespace")
        modern = {"metadata": {"name": self.unique("event")}, "regarding": about, "reason": "Tested", "note": "a",
                  "type": "Normal", "eventTime": MICRO, "reportingController": "example.test/a", "action": "Test"}
        self.refused("POST", path, modern, 422, "Invalid", "reportingInstance: Required value")
        status, found = self.api.ask("POST", path, {**modern, "reportingInstance": "a-1"})
        self.assertEqual((status, found["eventTime"]), (201, MICRO))

    def test_pages_show_one_moment(self):
        label = self.unique("page")
        for number in range(5):
            self.post("configmaps", {"metadata": {"name": f"{label}-{number}", "labels": {"page": label}}})
        path = f"{self.api.path('configmaps', self.home)}?labelSelector=page%3D{label}&limit=2"
        _, page = self.api.ask("GET", path)
        self.api.ask("DELETE", self.api.path("configmaps", self.home, f"{label}-4"))
        found = page["items"]
        while token := page["metadata"].get("continue"):
            _, page = self.api.ask("GET", f"{path}&continue={token}")
            found += page["items"]
        self.assertEqual([item["metadata"]["name"] for item in found], [f"{label}-{number}" for number in range(5)])
        self.assertNotIn("kind", found[0])

    def test_a_watch_tells_what_changes(self):
        label = self.unique("watch")
        _, before = self.api.ask("GET", self.api.path("configmaps", self.home))
        events, seen = [], threading.Event()

        def watch():
            version, path = before["metadata"]["resourceVersion"], self.api.path("configmaps", self.home)
            for event in self.api.stream(f"{path}?watch=true&resourceVersion={version}&timeoutSeconds=60"
                                         f"&labelSelector=watch%3D{label}"):
                events.append((event["type"], event["object"]["metadata"]["name"]))
                if event["type"] == "DELETED":
                    break
            seen.set()

        thread = threading.Thread(target=watch, daemon=True)
        thread.start()
        self.post("configmaps", {"metadata": {"name": f"{label}-unlabelled"}})
        self.post("configmaps", {"metadata": {"name": label, "labels": {"watch": label}}})
        path = self.api.path("configmaps", self.home, label)
        self.api.ask("PATCH", path, {"data": {"a": "b"}}, MERGE)
        # For those who watch a label, what loses it is deleted.
        self.api.ask("PATCH", path, {"metadata": {"labels": {"watch": None}}}, MERGE)
        self.assertTrue(seen.wait(60))
        self.assertEqual(events, [(kind, label) for kind in ("ADDED", "MODIFIED", "DELETED")])

    def test_kubectl_applies_changes_and_waits(self):
        name = self.unique("map")
        content = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": {"a": "1", "b": "2"}}
        said = [self.cluster.kubectl("apply", "-f", "-", content=each, namespace=self.home) for each in (
            content, content, {**content, "data": {"a": "3"}})]
        self.assertEqual([text.split()[-1] for text in said], ["created", "unchanged", "configured"])
        self.assertEqual(self.api.read("configmaps", self.home, name)["data"], {"a": "3"})
        self.cluster.kubectl("delete", "configmap", name, "--wait=true", namespace=self.home)
        self.assertIsNone(self.api.read("configmaps", self.home, name))

    def test_kubectl_is_told_of_fields_that_do_not_exist(self):
        content = pod(self.unique("pod"), {}, hostname="a", hostNaem="a")
        self.assertIn('strict decoding error: unknown field "spec.hostNaem"', self.refusal(content))

    def test_strategic_patches_merge_lists_by_name(self):
        found = self.post("pods", pod(self.unique("pod"), {}))
        self.cluster.kubectl("patch", "pod", found["metadata"]["name"], "--patch", json.dumps({
            "spec": {"containers": [{"name": "app", "image": "example.test/app:2"}]}}), namespace=self.home)
        containers = self.api.read("pods", self.home, found["metadata"]["name"])["spec"]["containers"]
        self.assertEqual([(each["name"], each["image"]) for each in containers], [("app", "example.test/app:2")])

    def test_what_an_owner_leaves_is_collected(self):
        if not self.cluster.has_controllers:
            self.skipTest("this cluster has no controllers that collect garbage")
        owner = self.post("configmaps", {"metadata": {"name": self.unique("owner")}})["metadata"]
        reference = {"apiVersion": "v1", "kind": "ConfigMap", "name": owner["name"], "uid": owner["uid"]}
        found = self.post("configmaps", {"metadata": {"name": self.unique("owned"), "ownerReferences": [reference]}})
        self.api.ask("DELETE", self.api.path("configmaps", self.home, owner["name"]))
        until(lambda: not self.api.read("configmaps", self.home, found["metadata"]["name"]), "it is collected")
