"""The Lease store with real Pod-bound tokens: who may use it, its commands, and the rights that it needs."""

import http_client
from cluster import path, poll
from fixture import ChartCase, sidecar_of, wait_for_log
from installation import CONFIGURATIONS, certificate_secret
from manifests import LOCK, SEMAPHORE, guards, hook_annotations, pod
from store_client import StoreClient, pod_token

RBAC = "/apis/rbac.authorization.k8s.io/v1"
VARIANT = "blue"


class Leases(ChartCase):
    def test_a_lock_is_out_of_reach_for_other_namespaces_and_other_tokens(self):
        name = self.unique("key")
        holder, stranger = (self.create(pod(name, guards([LOCK], name)), namespace)
                            for namespace in (self.namespace_a, self.namespace_b))
        client, key = StoreClient(self.hooks[LOCK], stranger), f"{self.namespace_a}/{name}"
        self.assertEqual(client.request("locks/inspect")[0], 200)
        for fields in ({"key": key}, {"key": f"{self.namespace_b}/other"}, {"podUID": holder["metadata"]["uid"]}):
            self.assertEqual(client.request("locks/inspect", **fields)[0], 403, fields)

        # As `kubectl debug --copy-to` makes it.
        copy = self.create({"kind": "Pod", "metadata": {"name": self.unique("copy")}, "spec": holder["spec"]})
        # A tenant can request any audience, also the one of a token that the webhook issues.
        forged = "/".join([client.audience, *(holder["metadata"][field] for field in ("namespace", "name", "uid"))])
        own = StoreClient(self.hooks[LOCK], holder)
        self.assertEqual(own.request("locks/inspect")[0], 200)
        for wrong in ("garbage", pod_token(self.cluster, holder, "other"), pod_token(self.cluster, copy, client.audience),
                      self.cluster.token(self.namespace_a, "default", audiences=[client.audience]),
                      pod_token(self.cluster, stranger, forged)):
            self.assertEqual(own.request("locks/inspect", bearer=wrong)[0], 401)

    def test_a_force_deleted_pod_can_only_learn_that_it_must_stop_and_release(self):
        hook, name = self.hooks[SEMAPHORE], self.unique("gone")
        client = StoreClient(hook, self.create(pod(name, guards([SEMAPHORE], name))))
        # The webhook has not reviewed this token yet.
        client.bearer = poll(lambda: client.call("permits/heartbeat")["credentials"].get("token"), "it gets a token")
        self.cluster.delete("pods", self.namespace_a, name, force=True)
        self.assertEqual(client.request("permits/heartbeat"), (403, {"message": "this Pod has been deleted"}))
        self.assertEqual(client.request("permits/release", podUID=None)[0], 403)
        self.assertEqual(client.request("permits/release", key=f"{self.namespace_b}/{name}")[0], 403)
        self.assertEqual(client.call("notices/read", notice="overdue"), {"done": True})
        self.assertEqual(client.call("permits/release"), {"done": True})

    def test_the_clock_of_one_permit_holder_cannot_block_the_direct_request_of_another(self):
        name = self.unique("direct")
        client = StoreClient(self.hooks[SEMAPHORE], self.create(pod(name, guards([SEMAPHORE], name))))
        credentials = poll(lambda: (found := client.call("permits/heartbeat")["credentials"]).get("lease") and found,
                           "it gets a token for the API server")
        self.assertEqual(self.api.send("PATCH", path("leases", SEMAPHORE, credentials["lease"]["name"]), {
            "metadata": {"managedFields": [{}]}, "spec": {"renewTime": "2000-01-01T00:00:00.000000Z"}},
            credentials["token"]).status, 200)

    def hold(self, hook):
        """Returns the name of a Pod that holds a new key, and that key, once `status` shows the Pod."""
        name, key = self.unique("holder"), self.unique("key")
        self.assertTrue(StoreClient(hook, self.create(pod(name, guards([hook.name], key)))).renew())
        self.assertIn(name, hook.command("status"))
        return name, f"{self.namespace_a}/{key}"

    def test_an_operator_can_list_and_release_a_lock(self):
        hook = self.hooks[LOCK]
        name, key = self.hold(hook)
        self.assertRegex(hook.command("release", key, "--force"), rf"(?s){name}.*\nreleased\n")

    def test_a_length_that_no_lease_can_store_is_refused(self):
        self.assertIn("length 201 is more than the 200 permits",
                      self.refusal(pod("long", hook_annotations(SEMAPHORE, "long", length="201"))))


class Variants(ChartCase):
    """A second installation, made by hand in another namespace."""

    def start_webhook(self, hook, name, namespace):
        """Returns the running Pod, whose service account has no rights."""
        bundle = certificate_secret(self.cluster, namespace, name, name)
        self.create({"kind": "Service", "metadata": {"name": name}, "spec": {"selector": {"app": name}, "ports": [
            {"name": "https-webhook", "port": 443, "targetPort": 9443}, {"name": "https-store", "port": 9444}]}}, namespace)
        self.create_global(CONFIGURATIONS, name, webhooks=[{
            "name": f"{VARIANT}.{hook}.kaidotio.github.io", "admissionReviewVersions": ["v1"], "timeoutSeconds": 30,
            "sideEffects": "NoneOnDryRun", "objectSelector": {"matchLabels": {"hook": name}},
            "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}],
            "clientConfig": {"service": {"namespace": namespace, "name": name, "path": "/mutate"}, "caBundle": bundle}}])
        content = pod(name, {}, volumes=[{"name": "certificates", "secret": {"secretName": name}}], containers=[{
            "name": "webhook", "image": hook, "readinessProbe": {"httpGet": {"path": "/readyz", "port": 8081}},
            "args": ["webhook", "--lock-mode=kubernetes", "--variant", VARIANT, "--key-prefix", hook,
                     "--pod-namespace", namespace, "--sidecar-image", hook, "--certDir", "/certificates"],
            "volumeMounts": [{"name": "certificates", "mountPath": "/certificates"}]}])
        content["metadata"]["labels"] = {"app": name}
        return self.start_pod(self.create(content, namespace))

    def grant(self, namespace, group, resource, verbs):
        name = self.unique(resource)
        self.create_global(f"{RBAC}/clusterroles", name, rules=[{"apiGroups": [group], "resources": [resource], "verbs": verbs}])
        self.create_global(f"{RBAC}/clusterrolebindings", name, roleRef={"kind": "ClusterRole", "name": name},
                           subjects=[{"kind": "ServiceAccount", "name": "default", "namespace": namespace}])

    def check(self, hook):
        name, namespace = f"{hook}-{VARIANT}", self.new_namespace()
        webhook = self.start_webhook(hook, name, namespace)
        for group, resource, verbs in (("coordination.k8s.io", "leases", "get list watch create update delete"),
                                       ("authentication.k8s.io", "tokenreviews", "create"), ("", "pods", "get list"),
                                       ("", "services", "get")):
            webhook.wait_until(lambda: any(
                "Leases cannot be used yet" in line and resource in line.partition("resource ")[2]
                for line in webhook.container("webhook").output.splitlines()), f"it reports the right to {resource}")
            readiness = webhook.wait_until(lambda: http_client.get(f"http://{webhook.ip}:8081/readyz"), "it listens")
            self.assertEqual(readiness.status, 503)
            self.grant(namespace, group, resource, verbs.split())
        if hook == SEMAPHORE:
            webhook.wait_until(lambda: all(text in webhook.container("webhook").output for text in (
                "Leases can be used", "the limits could not be read")), "it lacks only the limits")
            self.assertEqual(http_client.get(f"http://{webhook.ip}:8081/readyz").status, 503)
            self.grant(namespace, "", "configmaps", ["get"])
        webhook.wait_until(lambda: webhook.is_ready, "it is ready")

        content = pod(self.unique("app"), {f"{VARIANT}.{key}": value for key, value in guards([hook], "key").items()},
                      automountServiceAccountToken=False)
        content["metadata"]["labels"] = {"hook": name}
        poll(lambda: "initContainers" in self.cluster.dry_run(content, self.namespace_a)[0].get("spec", {}),
             "the API server calls the webhook")
        running = self.run_pod(self.create(content))
        wait_for_log(running, "taken over")
        self.assertIn(f"{name}.{namespace}.svc", sidecar_of(running).spec["args"])

    def test_the_lock_hook_reports_each_missing_right_and_needs_no_others(self):
        self.check(LOCK)

    def test_the_semaphore_hook_reports_each_missing_right_and_needs_no_others(self):
        self.check(SEMAPHORE)
