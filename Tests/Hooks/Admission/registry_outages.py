"""Pods without `command` while their registry is down and the webhook's replica is new."""

import json
import socket

from clouds import STRANGER, Clouds, encoded
from cluster import path, poll
from fixture import ChartCase
from manifests import LOCK, hook_annotations, pod
from testbed import free_port

RBAC = "/apis/rbac.authorization.k8s.io/v1"
IMAGE = f"{STRANGER}/app:1"
UNKNOWN = "the command of container app is unknown"


def login(password):
    return {"stringData": {".dockerconfigjson": json.dumps({"auths": {STRANGER: {"auth": encoded(f"AWS:{password}")}}})}}


class RegistryOutages(ChartCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.clouds = cls.enterClassContext(Clouds())
        cls.pinned = f"{IMAGE}@{cls.clouds.push('app', ['/app'])}"
        cls.hook = cls.hooks[LOCK]
        cls.addClassCleanup(cls.hook.restart)

    def setUp(self):
        name = self.unique("pull-secrets")
        self.create_global(f"{RBAC}/clusterroles", name, rules=[{"apiGroups": [""], "resources": ["secrets"], "verbs": ["get"]}])
        self.create_global(f"{RBAC}/clusterrolebindings", name, roleRef={"kind": "ClusterRole", "name": name},
                           subjects=[{"kind": "ServiceAccount", "name": LOCK, "namespace": LOCK}])
        self.namespace_a = self.new_namespace()
        self.archive = f"{LOCK}-images.{self.namespace_a}"
        for namespace in (self.namespace_a, self.namespace_b):
            self.create({"kind": "Secret", "type": "kubernetes.io/dockerconfigjson", "metadata": {"name": "login"},
                         **login("secret")}, namespace)
        self.restart(self.clouds.proxy)
        self.create(self.pod())
        poll(self.saved, "the command is saved")

    def restart(self, proxy=None):
        """Replaces the webhook's replica. Without a proxy, the new one reaches no registry."""
        self.hook.restart(HTTPS_PROXY=f"http://{proxy or f'127.0.0.1:{free_port()}'}", NO_PROXY="127.0.0.1",
                          REGISTRY_CA_FILE=f"{self.clouds.folder}/tls.crt", READ_PULL_SECRETS="true")

    def pod(self, secrets=("login",)):
        return pod(self.unique("outage"), hook_annotations(LOCK, self.unique("key")),
                   containers=[{"name": "app", "image": IMAGE}], imagePullSecrets=[{"name": name} for name in secrets])

    def saved(self):
        return (self.cluster.read("configmaps", LOCK, self.archive) or {}).get("data", {})

    def assert_admitted(self):
        def admitted():
            response = self.api.send("POST", path("pods", self.namespace_a), self.pod())
            return response.status == 201 and response.json()

        # On a busy machine, reading the ConfigMap can take too long.
        found = poll(admitted, "the Pod is admitted")
        self.addCleanup(self.cluster.delete, "pods", self.namespace_a, found["metadata"]["name"], force=True)
        self.assertEqual(found["spec"]["containers"][0]["image"], self.pinned)
        self.assertEqual(found["spec"]["containers"][0]["command"][-2:], ["--", "/app"])

    def test_a_new_replica_admits_only_the_same_namespace_and_pull_secrets(self):
        # A dry run saves nothing, so the other namespace gains nothing from it.
        self.create(self.pod(), self.namespace_b, dry_run=True)
        self.restart()
        self.assert_admitted()
        self.assertIn(UNKNOWN, self.refusal(self.pod(secrets=())))
        self.assertIn(UNKNOWN, self.cluster.dry_run(self.pod(), self.namespace_b)[0]["message"])

    def test_a_registry_that_hangs_leaves_time_to_read_the_saved_command(self):
        silent = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        self.hook.configure("timeoutSeconds", 5)
        self.addCleanup(self.hook.configure, "timeoutSeconds", 30)
        self.restart(f"127.0.0.1:{silent.getsockname()[1]}")
        self.assert_admitted()

    def test_a_saved_command_for_another_repository_is_ignored(self):
        ((key, entry),) = self.saved().items()
        self.cluster.patch("configmaps", LOCK, self.archive, {"data": {key: entry.replace("app:1@", "other:1@")}})
        self.restart()
        self.assertIn(UNKNOWN, self.refusal(self.pod()))

    def test_after_a_denial_the_saved_command_serves_only_pods_that_need_no_pull(self):
        self.cluster.patch("secrets", self.namespace_a, "login", login("revoked"))
        pulling = self.pod()
        pulling["spec"]["containers"][0]["imagePullPolicy"] = "Always"
        self.assertIn(UNKNOWN, self.refusal(pulling))
        self.assert_admitted()
        self.restart()
        self.assert_admitted()

    def test_the_commands_of_another_owner_are_ignored_and_replaced(self):
        def owners():
            return self.cluster.read("configmaps", LOCK, self.archive)["metadata"]["ownerReferences"]

        def reference(name):
            uid = self.api.request("GET", f"/api/v1/namespaces/{name}")[1]["metadata"]["uid"]
            return [{"apiVersion": "v1", "kind": "Namespace", "name": name, "uid": uid}]

        self.assertEqual(owners(), reference(self.namespace_a))
        # This owner exists, so the garbage collector leaves the ConfigMap alone.
        self.cluster.patch("configmaps", LOCK, self.archive, {"metadata": {"ownerReferences": reference(self.namespace_b)}})
        self.restart()
        self.assertIn(UNKNOWN, self.refusal(self.pod()))
        self.restart(self.clouds.proxy)
        self.create(self.pod())
        poll(lambda: owners() == reference(self.namespace_a), "the ConfigMap is replaced")
