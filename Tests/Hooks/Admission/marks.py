"""Only the webhook sets its labels, annotations and scheduling gate, and only it uses its PriorityClass."""

from cluster import path, poll
from fixture import ChartCase
from manifests import LOCK, SEMAPHORE, guards, job, pod

RBAC = "/apis/rbac.authorization.k8s.io/v1"
LABELS = {"managed": "true", "lock-id": "stale", "queue": "waiting", "condition": "unreachable", "holder": "true"}
ANNOTATIONS = ("bypassed-proxies", "fencing-token", "idle-since", "queued-at", "resolv-conf", "resolved-commands")
REQUEUED_AT = "hippocampus.kaidotio.github.io/requeued-at"
UNSCHEDULED = {"nodeName": "", "schedulerName": "none"}


def prefixed(hook, values):
    return {f"{hook}.kaidotio.github.io/{name}": value for name, value in values.items()}


def labelled(content, labels):
    return content | {"metadata": content["metadata"] | {"labels": labels}}


def marks_of(found, hook):
    labels, prefix = found["metadata"].get("labels", {}), f"{hook}.kaidotio.github.io/"
    return {name.removeprefix(prefix): value for name, value in labels.items() if name.startswith(prefix)}


class Marks(ChartCase):
    def setUp(self):
        # The tenant has all rights in its namespace, and gives its accounts the names of the webhooks'.
        self.namespace_a = self.new_namespace()
        self.api.create(f"{RBAC}/namespaces/{self.namespace_a}/rolebindings", {
            "metadata": {"name": "tenant"}, "roleRef": {"kind": "ClusterRole", "name": "cluster-admin"},
            "subjects": [{"kind": "Group", "name": f"system:serviceaccounts:{self.namespace_a}"}]})
        self.create({"kind": "ServiceAccount", "metadata": {"name": LOCK}})
        self.tenant = self.cluster.token(self.namespace_a, "default")
        poll(lambda: self.api.send("GET", path("pods", self.namespace_a), token=self.tenant).status == 200, "it has rights")

    def patch(self, found, change, *subresource, token=None):
        target = path(f"{found['kind'].lower()}s", self.namespace_a, found["metadata"]["name"], *subresource)
        return self.api.send("PATCH", f"{target}?dryRun=All", change, token or self.tenant)

    def taken_key(self, hook):
        """Returns the annotations of a key that a Pod holds."""
        key = self.unique("key")
        self.create(pod(self.unique("holder"), guards([hook], key)))
        return guards([hook], key, policy="wait")

    def test_no_update_changes_a_mark(self):
        for hook in (LOCK, SEMAPHORE):
            waiting = self.taken_key(hook)
            for content in (pod(self.unique("plain"), {}), pod(self.unique("guarded"), waiting),
                            job(self.unique("plain"), {}), job(self.unique("queued"), waiting)):
                found = self.create(content)
                changes = [{"labels": prefixed(hook, {name: ""})} for name in LABELS]
                changes += [{"labels": prefixed(hook, {name: None})} for name in marks_of(found, hook) if name != "queue"]
                changes += [{"annotations": prefixed(hook, {name: "0"})} for name in ANNOTATIONS]
                for route in ((), ("status",)):
                    with self.subTest(found["metadata"]["name"], route=route):
                        self.assertEqual(self.patch(found, {"metadata": {"labels": {"team": "a"}}}, *route).status, 200)
                        for change in changes:
                            self.assertIn(f"only {hook} may change", self.patch(found, {"metadata": change}, *route).text)

    def test_an_account_with_the_name_of_the_webhook_cannot_either(self):
        found = self.create(pod(self.unique("guarded"), guards([LOCK], self.unique("key"))))
        change = {"metadata": {"labels": prefixed(LOCK, {"condition": "unreachable"})}}
        self.assertIn(f"only {LOCK} may change", self.patch(found, change, token=self.cluster.token(self.namespace_a, LOCK)).text)
        self.assertEqual(self.patch(found, change, token=self.cluster.token(LOCK, LOCK)).status, 200)

    def test_no_route_gives_a_pod_a_new_key(self):
        plain = self.create(pod(self.unique("plain"), {}))
        guarded = self.create(pod(self.unique("guarded"), guards([LOCK], self.unique("key"))))
        for found, annotations in ((plain, guards([LOCK], "key")), (guarded, prefixed(LOCK, {"key": "other"})),
                                   (guarded, prefixed(LOCK, {"key": "other", "exactly-one-pod": None}))):
            for route in ((), ("status",)):
                self.assertIn("cannot become guarded", self.patch(found, {"metadata": {"annotations": annotations}}, *route).text)

    def test_a_binding_brings_no_marks(self):
        name = self.create(pod(self.unique("plain"), {}, **UNSCHEDULED))["metadata"]["name"]

        def bind(target, token, **metadata):
            binding = {"metadata": {"name": name, **metadata}, "target": {"name": "manual"}}
            return self.api.send("POST", f"{target}?dryRun=All", binding, token)

        for target in (path("pods", self.namespace_a, name, "binding"), f"/api/v1/namespaces/{self.namespace_a}/bindings"):
            for label, value in LABELS.items():
                self.assertIn(f"only {LOCK} may set", bind(target, self.tenant, labels=prefixed(LOCK, {label: value})).text)
            self.assertIn(f"only {LOCK} may set", bind(target, self.tenant, annotations=guards([LOCK], "key")).text)
            self.assertEqual(bind(target, self.tenant).status, 201)
            # A scheduler of the whole cluster may repeat the Pod's annotations.
            self.assertEqual(bind(target, self.api.token, annotations=guards([LOCK], "key")).status, 201)

    def test_an_owner_leaves_the_queue_by_removing_the_label(self):
        waiting = self.taken_key(LOCK)
        leave = {"metadata": {"labels": prefixed(LOCK, {"queue": None})}}
        gated = self.create(pod(self.unique("gated"), waiting, restartPolicy="Never", **UNSCHEDULED))
        queued = self.create(job(self.unique("queued"), waiting))
        for found, spec in ((gated, {"schedulingGates": None}), (queued, {"template": {"metadata": {"annotations": None}}})):
            self.assertIn("remove its label", self.patch(found, {"spec": spec}).text)
            self.assertEqual(self.patch(found, leave).status, 200)
            self.assertEqual(self.patch(found, leave | {"spec": spec}).status, 200)

    def test_an_owner_can_give_a_requeued_job_its_place_back(self):
        name = self.create(job(self.unique("requeued"), self.taken_key(LOCK)))["metadata"]["name"]
        for value, token in (("1", self.cluster.token(LOCK, LOCK)), (None, self.tenant)):
            response = self.api.send("PATCH", path("jobs", self.namespace_a, name),
                                     {"metadata": {"annotations": {REQUEUED_AT: value}}}, token)
            self.assertEqual(response.status, 200, response.text)

    def test_a_queued_job_keeps_a_key(self):
        for hook in (LOCK, SEMAPHORE):
            queued = self.create(job(self.unique("queued"), self.taken_key(hook)))
            leave = {"metadata": {"labels": prefixed(hook, {"queue": None})}}

            def with_key(key):
                return {"spec": {"template": {"metadata": {"annotations": prefixed(hook, {"key": key})}}}}

            self.assertEqual(self.patch(queued, with_key("other")).status, 200)
            for key in (None, ""):
                self.assertIn(f"a Job in the queue of {hook} needs", self.patch(queued, with_key(key)).text)
                self.assertEqual(self.patch(queued, leave | with_key(key)).status, 200)

    def test_a_gated_pod_keeps_its_guard_and_its_key(self):
        for hook in (LOCK, SEMAPHORE):
            gated = self.create(pod(self.unique("gated"), self.taken_key(hook), restartPolicy="Never", **UNSCHEDULED))
            guard = hook.removesuffix("-hook")
            for values in ({guard: None}, {guard: "false"}, {"key": None}, {"key": ""}, {guard: None, "key": None}):
                for route in ((), ("status",)):
                    response = self.patch(gated, {"metadata": {"annotations": prefixed(hook, values)}}, *route)
                    self.assertIn(f"a Pod in the queue of {hook} needs", response.text, (values, route))
            leave = {"metadata": {"labels": prefixed(hook, {"queue": None}), "annotations": prefixed(hook, {guard: None})},
                     "spec": {"schedulingGates": None}}
            self.assertEqual(self.patch(gated, leave).status, 200)

    def test_an_owner_can_apply_pause_and_resume_a_job_that_has_started(self):
        for hook in (LOCK, SEMAPHORE):
            content = job(self.unique("started"), guards([hook], self.unique("key")))
            target = path("jobs", self.namespace_a, self.create(content)["metadata"]["name"])
            started, token = {"metadata": {"labels": prefixed(hook, {"queue": "started"})}}, self.cluster.token(hook, hook)
            poll(lambda: self.api.send("PATCH", target, started, token).status == 200, "the Job can be marked as started")
            applied = self.api.send("PATCH", f"{target}?fieldManager=owner&force=true", content, self.tenant,
                                    "application/apply-patch+yaml")
            self.assertEqual(applied.status, 200, applied.text)
            for is_suspended in (True, False):
                response = self.api.send("PATCH", target, {"spec": {"suspend": is_suspended}}, self.tenant)
                self.assertEqual(response.status, 200, response.text)
                self.assertEqual(response.json()["spec"]["suspend"], is_suspended)
                self.assertEqual(marks_of(response.json(), hook), {"queue": "started"})

    def test_a_restored_pod_gets_new_marks(self):
        for hook in (LOCK, SEMAPHORE):
            gate = {"name": f"{hook}.kaidotio.github.io/queue"}
            stale = prefixed(hook, LABELS | {"condition": "deferred"})
            running = self.create(labelled(pod(self.unique("restored"), guards([hook], self.unique("key"))), stale))
            self.assertEqual(marks_of(running, hook).keys(), {"managed", "lock-id"})
            self.run_pod(running)
            gated = self.create(labelled(pod(
                self.unique("gated"), self.taken_key(hook), restartPolicy="Never", schedulingGates=[gate], **UNSCHEDULED), stale))
            self.assertEqual(marks_of(gated, hook).keys(), {"managed", "lock-id", "queue"})
            self.assertEqual(gated["spec"]["schedulingGates"], [gate])

    def test_a_restored_job_waits_unless_its_owner_has_paused_it(self):
        for hook in (LOCK, SEMAPHORE):
            waiting, queued_at = self.taken_key(hook), f"{hook}.kaidotio.github.io/queued-at"
            for state, is_suspended, expected in (("waiting", True, {"queue": "waiting"}), ("admitted", True, {}),
                                                  ("admitted", False, {"queue": "waiting"}), ("started", True, {}),
                                                  ("started", False, {"queue": "waiting"})):
                content = labelled(job(self.unique("restored"), waiting), prefixed(hook, LABELS | {"queue": state}))
                content["metadata"]["annotations"] = {queued_at: "1"}
                content["spec"]["suspend"] = is_suspended
                found = self.create(content, dry_run=True)
                self.assertEqual((marks_of(found, hook), found["spec"]["suspend"]), (expected, True))
                self.assertNotEqual(found["metadata"].get("annotations", {}).get(queued_at), "1")

    def test_an_unguarded_object_loses_its_marks(self):
        for hook in (LOCK, SEMAPHORE):
            stale = prefixed(hook, LABELS)
            mirror = guards([hook], "key") | {"kubernetes.io/config.mirror": "1"}
            inheriting = job("inheriting", {})
            inheriting["spec"]["template"]["metadata"]["labels"] = stale
            for content in (labelled(pod("copy", {}), stale), labelled(pod("mirror", mirror), stale),
                            labelled(job("copy", {}), stale), inheriting):
                self.assertEqual(marks_of(self.create(content, dry_run=True), hook), {}, content["metadata"]["name"])
            off = self.create(labelled(pod("off", {}), prefixed(hook, {"holder": "true"})), dry_run=True)
            self.assertEqual(marks_of(off, hook), {"holder": "true"})

    def test_without_the_webhook_only_a_waiting_job_can_bring_a_mark(self):
        def restored(state, annotations):
            content = labelled(job(self.unique("restored"), annotations), prefixed(LOCK, {"queue": state}))
            content["spec"]["suspend"] = True
            return content

        guarded = guards([LOCK], self.unique("key"))
        self.hooks[LOCK].stop()
        try:
            for content in (labelled(pod("copy", {}), prefixed(LOCK, LABELS)), restored("waiting", {}),
                            restored("admitted", guarded), restored("started", guarded)):
                self.assertIn(f"only {LOCK} may set", self.refusal(content))
            name = self.create(restored("waiting", guarded))["metadata"]["name"]
        finally:
            self.hooks[LOCK].restart()
        poll(lambda: not self.cluster.read("jobs", self.namespace_a, name)["spec"]["suspend"], "the Job is resumed")

    def test_a_tenant_cannot_use_the_priority_class_of_a_webhook(self):
        for hook in (LOCK, SEMAPHORE):
            self.assertIn("may use the PriorityClass", self.refusal(pod("urgent", {}, priorityClassName=f"{hook}-high")))
