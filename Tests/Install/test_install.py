"""Installs, upgrades and removes the hooks behind a real API server. `make e2e ONLY=install` adds real kubelets."""

import base64
import json
import os
import re
import ssl
import sys
import time
import unittest
from unittest import mock

import http_client
from control_plane import ADMISSION, self_signed_certificate
from hostile_clients import HostileClients
from local_cluster import HOOKS, LocalCluster
from scripted_server import ScriptedServer
from testbed import ROOT

sys.path.insert(0, str(ROOT / "scripts/lib"))

from installer import chart, readiness, tools

HOOK, SEMAPHORE = HOOKS
CHART = "cluster/charts/hippocampus"
CONFIGURATION = f"{ADMISSION}/mutatingwebhookconfigurations/{HOOK}"
LEASES = f"/apis/coordination.k8s.io/v1/namespaces/{HOOK}/leases"
RBAC = "/apis/rbac.authorization.k8s.io/v1"
ROTATE_PATH = re.search(r"```sh\n(kubectl patch mutating.*?)```", (ROOT / "docs/concepts/security.md").read_text(), re.S)[1]
PODS = "/api/v1/namespaces/default/pods"
# It stays pending, so that it keeps its claim and can be deleted at once.
POD = {"metadata": {"name": "writer", "annotations": readiness.annotations(HOOK, "writer")},
       "spec": {"schedulerName": "none",
                "containers": [{"name": "app", "image": "registry.example/app:1", "command": ["/app"]}]}}

# What AKS adds to the namespaceSelector of every webhook.
AKS_SELECTOR = {"matchExpressions": [{"key": "control-plane", "operator": "NotIn", "values": ["true"]},
                                     {"key": "kubernetes.azure.com/managedby", "operator": "NotIn", "values": ["aks"]}]}


def ask_for_a_password(request):
    """Responds as a private registry without images."""
    return 404 if request.headers["Authorization"] else 401, {"WWW-Authenticate": 'Basic realm="registry"'}, b""


def logins(registry):
    return [request.headers["Authorization"] for request in registry.requests]


class Installation(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(LocalCluster(
            ["deployment", "replicaset", "job", "namespace", "garbagecollector"], ["--enable-priority-and-fairness=true"]))
        cls.cluster.kubelet.variables["LAMEDUCK"] = "0s"
        cls.api = cls.cluster.api

    def succeed(self, *command, **variables):
        result = self.cluster.run(*command, **variables)
        self.assertEqual(result.returncode, 0, result.stdout)
        return result.stdout

    def refuse(self, message, *command, **variables):
        result = self.cluster.run(*command, **variables)
        self.assertNotEqual(result.returncode, 0, result.stdout)
        self.assertRegex(result.stdout, f"(?s){message}")

    def read(self, path):
        status, item = self.api.request("GET", path)
        self.assertEqual(status, 200, item)
        return item

    def endpoint(self):
        """Returns what running sidecars and the API server rely on to reach the webhook."""
        return (self.read(f"/api/v1/namespaces/{HOOK}/services/{HOOK}")["spec"]["clusterIP"],
                [webhook["clientConfig"] for webhook in self.read(CONFIGURATION)["webhooks"]])

    def held_leases(self, hook):
        return [lease for lease in self.read(f"/apis/coordination.k8s.io/v1/namespaces/{hook}/leases")["items"]
                if lease["metadata"].get("finalizers")]

    def writers_lease(self, hook=HOOK):
        return next(lease for lease in self.held_leases(hook)
                    if "default/writer" in lease["metadata"]["annotations"]["hippocampus.kaidotio.github.io/key"])

    def change_deployment(self, hook, patch):
        status, found = self.api.request("PATCH", f"/apis/apps/v1/namespaces/{hook}/deployments/{hook}", patch)
        self.assertEqual(status, 200, found)

    def force_uninstall(self, hook):
        self.change_deployment(hook, {"metadata": {"labels": {"hippocampus.kaidotio.github.io/force-uninstall": "true"}}})

    def assert_removed(self):
        for group, kinds in (
            (ADMISSION, "mutatingwebhookconfigurations validatingadmissionpolicies validatingadmissionpolicybindings"),
            (RBAC, "clusterroles clusterrolebindings"), ("/apis/scheduling.k8s.io/v1", "priorityclasses"),
            ("/apis/flowcontrol.apiserver.k8s.io/v1", "flowschemas prioritylevelconfigurations"), ("/api/v1", "namespaces"),
        ):
            for kind in kinds.split():
                names = [item["metadata"]["name"] for item in self.read(f"{group}/{kind}")["items"]]
                self.assertEqual([name for name in names if "pod-hook" in name], [], kind)

    def test_checks_before_the_build(self):
        # Without programs, a build would fail with another message.
        install = ("env", "REGISTRY=registry.example/a", "PROGRAMS=/nonexistent", "scripts/deploy/hooks", "install")
        self.refuse(r"\Aerror: your Kubernetes user is no cluster administrator",
                    *install, KUBECONFIG=self.cluster.kubeconfig("default", "default"))
        self.refuse(r"\Aerror: .*cert-manager is not installed", *install, SET="certificates=cert-manager")
        self.refuse(r"\Aerror: .*Prometheus Operator is not installed", *install, SET="podMonitor.enabled=true")

        self.api.request("DELETE", "/api/v1/nodes")
        self.api.create("/api/v1/nodes", {"metadata": {"name": "a", "labels": {"kubernetes.io/arch": "s390x"}}})
        self.refuse(r"\Aerror: .*the nodes are s390x", *install)
        self.api.request("DELETE", "/api/v1/nodes/a")

        base = f"cluster/applications/{HOOK}/manifests/mutating_webhook_configuration.yaml"
        self.succeed("kubectl", "create", "-f", base)
        self.refuse(r"\Aerror: .*installed in another way", *install)
        self.assertIn(f"{HOOK} stays", self.succeed("scripts/deploy/hooks", "uninstall", FORCE="1"))
        self.succeed("kubectl", "delete", "-f", base)

    def test_the_leases_of_a_variant_stay(self):
        self.api.create("/api/v1/namespaces", {"metadata": {"name": HOOK}})
        self.addCleanup(self.succeed, "kubectl", "delete", "namespace", HOOK)
        labels = {"app.kubernetes.io/component": "webhook"}
        self.api.create(f"/apis/apps/v1/namespaces/{HOOK}/deployments", {
            "metadata": {"name": "variant", "labels": labels}, "spec": {
                "replicas": 0, "selector": {"matchLabels": labels},
                "template": {"metadata": {"labels": labels}, "spec": POD["spec"]}}})
        self.api.create(LEASES, {"metadata": {"name": "a", "labels": {"hippocampus.kaidotio.github.io/store": "lock"}}})
        self.succeed("scripts/deploy/hooks", "uninstall")
        self.read(f"{LEASES}/a")

    def test_helm(self):
        self.cluster.install_chart("--set=replicas=1")
        annotations = POD["metadata"]["annotations"] | readiness.annotations(SEMAPHORE, "writer")
        self.api.create(PODS, POD | {"metadata": {"name": "writer", "annotations": annotations}})
        endpoint, lease = self.endpoint(), self.writers_lease()["metadata"]["name"]
        upgrade = ("helm", "upgrade", "hooks", CHART, "--set=replicas=1,semaphore.enabled=false,image.tag=2")
        self.check_an_upgrade_that_disables_a_hook_is_an_uninstall(upgrade)
        self.assertEqual(self.endpoint(), endpoint)
        self.refuse("KEY_PREFIX .* while the guarded Pod default/writer exists", *upgrade, "--set=exactlyOne.env.KEY_PREFIX=a")
        self.refuse("CERTIFICATE_MODE .* while the guarded Pod default/writer", *upgrade, "--set=certificates=cert-manager")
        # `make install` upgrades the same release, whatever its name.
        self.assertIn("replicas returns to its default", self.succeed(
            "make", "install", "REGISTRY=registry.example/a", "BUILD=0", "SET=semaphore.enabled=false"))
        self.assertEqual(self.succeed("helm", "list", "--all-namespaces", "--short"), "hooks\n")

        self.refuse(f"{HOOK}-pre-delete", "helm", "uninstall", "hooks")
        self.assertIn("Pod default/writer", json.dumps([
            pod["status"].get("containerStatuses") for pod in self.read(f"/api/v1/namespaces/{HOOK}/pods")["items"]]))
        self.assertEqual(self.endpoint(), endpoint)
        # Helm leaves the release in the status `uninstalling`. The current revision is 3.
        self.succeed("helm", "rollback", "hooks", "3")
        self.succeed(*upgrade)

        self.force_uninstall(HOOK)
        self.succeed("helm", "uninstall", "hooks")
        self.assertNotIn("deletionTimestamp", self.read(f"{LEASES}/{lease}")["metadata"])
        self.assertEqual(self.held_leases(HOOK), [])
        self.succeed("make", "uninstall", "FORCE=1")
        self.assert_removed()
        self.api.request("DELETE", f"{PODS}/writer")

    def check_an_upgrade_that_disables_a_hook_is_an_uninstall(self, upgrade):
        self.refuse(f"these rely on {SEMAPHORE}: Pod default/writer", *upgrade)
        self.assertTrue(self.writers_lease(SEMAPHORE))
        self.force_uninstall(SEMAPHORE)
        self.succeed(*upgrade)
        self.assertEqual(self.held_leases(SEMAPHORE), [])
        self.assertTrue(self.writers_lease())

    def test_helm_on_managed_clusters(self):
        certificate = self_signed_certificate(self.cluster.folder, "127.0.0.1")
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(self.cluster.folder / "tls.crt", self.cluster.folder / "tls.key")
        registry = self.enterContext(ScriptedServer(ask_for_a_password, tls=tls))
        host, login = f"127.0.0.1:{registry.port}", base64.b64encode(b"user:password").decode()

        ports = {"webhook": 7443, "store": 7444, "metrics": 7445, "probes": 7446}
        values = self.cluster.folder / "values.json"
        values.write_text(json.dumps({
            "replicas": 1, "hostNetwork": True, "ports": ports, "networkPolicy": {"enabled": True}, "readPullSecrets": True,
            "registries": {"private": [host], "credentialsSecret": "logins", "caConfigMap": "ca", "caKey": "bundle"},
            "commonLabels": {"team": "platform"}, "commonAnnotations": {"example.com/owner": "platform"},
            "podLabels": {"azure.workload.identity/use": True},
            "serviceAccount": {"annotations": {"eks.amazonaws.com/role-arn": "role"}},
            "extraVolumes": [{"name": "extra", "emptyDir": {}}],
            "extraVolumeMounts": [{"name": "extra", "mountPath": "/extra"}]}))
        release = ("hooks", CHART, f"--values={values}")
        self.succeed("helm", "install", *release)
        for hook in HOOKS:
            self.api.create(f"/api/v1/namespaces/{hook}/configmaps",
                            {"metadata": {"name": "ca"}, "data": {"bundle": certificate}})
            self.api.create(f"/api/v1/namespaces/{hook}/secrets", {
                "metadata": {"name": "logins"}, "type": "kubernetes.io/dockerconfigjson",
                "stringData": {".dockerconfigjson": json.dumps({"auths": {host: {"auth": login}}})}})
        self.wait_until_both_hooks_admit()
        self.check_pods_on_one_node(ports)

        self.api.request("POST", f"{PODS}?dryRun=All", POD | {"spec": {"containers": [
            {"name": "app", "image": f"{host}/app:1"}]}})
        self.assertIn(f"Basic {login}", logins(registry))
        self.check_a_workload_uses_the_pull_secrets_of_its_account(registry, host)

        self.check_upgrades_after_aks(release)
        self.succeed("helm", "uninstall", "hooks")
        self.assertEqual(self.read("/apis/networking.k8s.io/v1/networkpolicies")["items"], [])
        self.succeed("kubectl", "delete", "namespaces", *HOOKS)
        self.assert_removed()

    def dry_run(self, hook, namespace="default"):
        """Returns the status and the body of the response to a guarded Pod."""
        pod = POD | {"metadata": {"name": "trial", "annotations": readiness.annotations(hook, "trial")}}
        return self.api.request("POST", f"/api/v1/namespaces/{namespace}/pods?dryRun=All", pod)

    def wait_until_both_hooks_admit(self):
        for hook in HOOKS:
            self.cluster.wait_for_webhook(hook)

    def check_a_workload_uses_the_pull_secrets_of_its_account(self, registry, host):
        login, labels = base64.b64encode(b"team:secret").decode(), {"app": "web"}
        self.api.create("/api/v1/namespaces/default/secrets", {
            "metadata": {"name": "team"}, "type": "kubernetes.io/dockerconfigjson",
            "stringData": {".dockerconfigjson": json.dumps({"auths": {host: {"auth": login}}})}})
        self.api.create("/api/v1/namespaces/default/serviceaccounts",
                        {"metadata": {"name": "web"}, "imagePullSecrets": [{"name": "team"}]})
        self.api.create("/apis/apps/v1/namespaces/default/deployments?dryRun=All", {"metadata": {"name": "web"}, "spec": {
            "selector": {"matchLabels": labels}, "template": {
                "metadata": {"labels": labels, "annotations": POD["metadata"]["annotations"]},
                "spec": {"serviceAccountName": "web", "containers": [{"name": "app", "image": f"{host}/web:1"}]}}}})
        self.assertIn(f"Basic {login}", logins(registry))

    def check_pods_on_one_node(self, ports):
        for hook, offset in ((HOOK, 0), (SEMAPHORE, 10)):
            pod, = self.read(f"/api/v1/namespaces/{hook}/pods")["items"]
            container, = pod["spec"]["containers"]
            # The scheduler goes by these.
            self.assertEqual({port["name"]: port["hostPort"] for port in container["ports"]},
                             {name: port + offset for name, port in ports.items()})
            self.assertEqual(pod["spec"]["dnsPolicy"], "ClusterFirstWithHostNet")
            port = pod["metadata"]["annotations"]["prometheus.io/port"]
            self.assertIn(f'component="{hook}"', http_client.get(f"http://{pod['status']['podIP']}:{port}/metrics").text)
            # OpenShift refuses any that are outside the namespace's range.
            self.assertFalse({"runAsUser", "runAsGroup", "fsGroup"}
                             & {*pod["spec"]["securityContext"], *container["securityContext"]})
            self.assertEqual(pod["metadata"]["labels"]["azure.workload.identity/use"], "true")
            account = self.read(f"/api/v1/namespaces/{hook}/serviceaccounts/{hook}")
            self.assertEqual(account["metadata"]["annotations"]["eks.amazonaws.com/role-arn"], "role")

    def check_upgrades_after_aks(self, release):
        for hook in HOOKS:
            configuration = f"{ADMISSION}/mutatingwebhookconfigurations/{hook}"
            response = self.api.send("PATCH", f"{configuration}?fieldManager=admissionsenforcer", [
                {"op": "add", "path": f"/webhooks/{index}/namespaceSelector", "value": AKS_SELECTOR}
                for index in range(len(self.read(configuration)["webhooks"]))])
            self.assertEqual(response.status, 200, response.text)
        endpoint = self.endpoint()
        for helm in ("helm", "helm-3"):
            self.succeed(ROOT / ".build/tools" / helm, "upgrade", *release, f"--set=service.labels.upgraded-by={helm}")
            self.assertEqual(self.endpoint(), endpoint)
            for webhook in self.read(CONFIGURATION)["webhooks"]:
                self.assertEqual(webhook["namespaceSelector"], AKS_SELECTOR)
            self.wait_until_both_hooks_admit()

        replicas = {hook: self.cluster.webhooks(hook)[0] for hook in HOOKS}
        for hook in HOOKS:
            self.change_deployment(hook, {"spec": {"replicas": 0}})
        for hook, replica in replicas.items():
            replica.wait_until_ended()
            self.assertIn("failed calling webhook", self.dry_run(hook)[1]["message"])
            for namespace in ("kube-system", hook):
                self.assertIn("cannot be guarded", self.dry_run(hook, namespace)[1]["message"])

    def apply_without_helm(self, *options):
        manifest = self.succeed("scripts/deploy/hooks", "render", REGISTRY="registry.example/a", SET="replicas=1")
        self.succeed("kubectl", "apply", *options, "-f", "-", stdin=manifest)

    def test_make_uninstall_removes_what_server_side_apply_has_installed(self):
        self.apply_without_helm("--server-side")
        self.api.create("/api/v1/nodes", {"metadata": {
            "name": "lost", "labels": {"hippocampus.kaidotio.github.io/fenced-disks": "true"}}})
        self.refuse("Node lost, which may have the stale mount", "make", "uninstall")
        self.api.request("DELETE", "/api/v1/nodes/lost")
        self.succeed("make", "uninstall")
        self.assert_removed()

    def test_an_upgrade_does_not_drop_a_fence(self):
        self.cluster.install_chart("--set=replicas=1")
        self.api.create("/api/v1/nodes", {"metadata": {
            "name": "lost", "labels": {"hippocampus.kaidotio.github.io/fenced-disks": "true"}}})
        upgrade = ("helm", "upgrade", "hooks", CHART, "--set=replicas=1", "--dry-run=server")
        changes = ("--set-json=revokingDrivers=[]", "--set=exactlyOne.enabled=false")
        for change in changes:
            self.refuse("Node lost,? (which )?may have the stale mount", *upgrade, change)
        self.api.request("DELETE", "/api/v1/nodes/lost")
        for change in changes:
            self.succeed(*upgrade, change)

    def test_a_failed_install_changes_no_deployment_and_force_does_not_last(self):
        def deployments():
            return [(item["spec"], {name for name in item["metadata"]["labels"] if "force" in name})
                    for item in self.read("/apis/apps/v1/deployments")["items"]]

        install = ("make", "install", "REGISTRY=registry.example/a", "BUILD=0")
        self.apply_without_helm()
        self.succeed("kubectl", "set", "image", f"deployment/{HOOK}", f"--namespace={HOOK}", f"*=registry.example/a/{HOOK}:2")
        self.wait_until_both_hooks_admit()
        before = deployments()
        self.refuse("Helm takes over.*Building and pushing.*error: ", "scripts/deploy/hooks", "install", FORCE="1",
                    REGISTRY="registry.example/a", PROGRAMS="/nonexistent", SET="semaphore.enabled=false")
        self.assertEqual(deployments(), before)

        self.succeed(*install, "FORCE=1", "SET=replicas=1 semaphore.enabled=false")
        self.assertNotIn("allowChange", self.succeed("helm", "get", "values", "hippocampus"))
        self.succeed("make", "uninstall")
        self.assert_removed()

    def test_make_install(self):
        install = ("make", "install", "REGISTRY=registry.example/a", "BUILD=0")
        earlier = "replicas=1 networkPolicy.enabled=true exactlyOne.env.LOG_LEVEL=debug"
        manifest = self.succeed("scripts/deploy/hooks", "render", REGISTRY="registry.example/a", TAG="missing", SET=earlier)
        self.succeed("kubectl", "apply", "-f", "-", stdin=manifest)
        self.check_pull_error()
        status, refusal = self.api.request("POST", PODS, POD)
        self.assertRegex(f"{status} {refusal['message']}", "500 .*failed calling webhook")
        self.assertNotIn("/mutate/", refusal["message"])

        # Helm takes over, and removes the objects and fields that the chart no longer has.
        address = self.endpoint()[0]
        self.assertRegex(self.succeed(*install, "SET=replicas=1"),
                         f"(?s)warning: removing LOG_LEVEL from {HOOK};.*{SEMAPHORE} admits guarded Pods")
        self.assertEqual(self.endpoint()[0], address)
        self.assertEqual(self.read("/apis/networking.k8s.io/v1/networkpolicies")["items"], [])
        self.assertNotIn("LOG_LEVEL", json.dumps(self.read(f"/apis/apps/v1/namespaces/{HOOK}/deployments/{HOOK}")["spec"]))
        self.api.create(PODS, POD)
        self.assertIn("lock already taken", self.api.request("POST", PODS, POD)[1]["message"])
        self.check_old_replicas()
        self.check_rights()
        self.check_policies()
        HostileClients(self).check(ROTATE_PATH)

        endpoint = self.endpoint()
        self.refuse(f'LOCK_MODE of ({HOOK}|{SEMAPHORE}) would change from "kubernetes" to "etcd" .*Pod default/writer',
                    *install, "SET=store.type=etcd store.addresses={a:1} store.queueAddress=b:2")
        self.check_the_certificate_mode_stays(*install, "SET=replicas=1")
        self.api.create(f"/api/v1/namespaces/{SEMAPHORE}/secrets", {"metadata": {"name": "pull"}})
        self.add_pod(SEMAPHORE, {"name": "redis"}, nodeName="", schedulerName="none")
        self.assertRegex(self.succeed(*install, "TAG=2", "SET=replicas=1 semaphore.enabled=false"),
                         f"{SEMAPHORE} is removed.\nThe namespace {SEMAPHORE} stays.*\n"
                         f"  Pod {SEMAPHORE}/redis\n  Secret {SEMAPHORE}/pull\n(?!  )")
        self.api.request("DELETE", f"/api/v1/namespaces/{SEMAPHORE}/pods/redis")
        self.assertEqual(self.endpoint(), endpoint)
        self.api.request("DELETE", f"/api/v1/namespaces/{SEMAPHORE}/secrets/pull")
        self.check_uninstall()

    def check_the_certificate_mode_stays(self, *upgrade):
        """The cluster has no cert-manager, so the installed Deployment pretends to use it. Being paused, it starts no Pod."""
        def set_mode(mode):
            label = "hippocampus.kaidotio.github.io/allow-store-change"
            self.change_deployment(HOOK, [
                {"op": "add", "path": f"/metadata/labels/{label.replace('/', '~1')}", "value": "true"},
                {"op": "replace", "path": "/spec/template/spec/containers/0/env/1",
                 "value": {"name": "CERTIFICATE_MODE", "value": mode}}])
            self.change_deployment(HOOK, {"metadata": {"labels": {label: None}}})

        deployment = (f"deployment/{HOOK}", f"--namespace={HOOK}")
        self.succeed("kubectl", "rollout", "pause", *deployment)
        set_mode("files")
        self.refuse(f'CERTIFICATE_MODE of {HOOK} would change from "files" to "self-managed" .*Pod default/writer', *upgrade)
        set_mode("self-managed")
        self.succeed("kubectl", "rollout", "resume", *deployment)

    def add_pod(self, hook, metadata, **changes):
        """Creates a Pod in a hook's namespace, with the spec of a replica but no owner."""
        pods = f"/api/v1/namespaces/{hook}/pods"
        self.api.create(pods, {"metadata": metadata, "spec": self.read(pods)["items"][0]["spec"] | changes})

    def check_pull_error(self):
        with mock.patch.dict(os.environ, KUBECONFIG=str(self.api.kubeconfig)), \
                mock.patch.object(readiness, "ERROR_TIMEOUT", -1), \
                self.assertRaisesRegex(tools.Failure, "ErrImagePull: manifest unknown"):
            readiness.wait([HOOK])

    def check_old_replicas(self):
        """A terminating replica delays the installer, but only for as long as it needs to stop."""
        def wait(age):
            end = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() - age + 930))
            old = {"kind": "Pod", "metadata": {"name": "old", "deletionTimestamp": end, "deletionGracePeriodSeconds": 930}}
            with mock.patch.dict(os.environ, KUBECONFIG=str(self.api.kubeconfig)), \
                    mock.patch.object(readiness, "TIMEOUT", -1), \
                    mock.patch.object(readiness, "get", lambda *arguments: [*tools.get(*arguments), old]):
                readiness.wait([HOOK])

        self.assertRaisesRegex(tools.Failure, "the old replicas", wait, 0)
        wait(readiness.STOP_TIMEOUT + 1)

    def check_rights(self):
        def allowed(user, verb, resource, namespace="", name=""):
            return self.api.create("/apis/authorization.k8s.io/v1/subjectaccessreviews", {"spec": {
                "user": f"system:serviceaccount:{user}", "groups": ["system:serviceaccounts", "system:authenticated"],
                "resourceAttributes": {"verb": verb, "resource": resource.partition(".")[0], "name": name,
                                       "group": resource.partition(".")[2], "namespace": namespace},
            }})["status"]["allowed"]

        leases, webhooks = "leases.coordination.k8s.io", "mutatingwebhookconfigurations.admissionregistration.k8s.io"
        for granted, denied in (
            (("update", leases, HOOK), ("update", leases, SEMAPHORE)),
            (("watch", leases, HOOK), ("watch", leases)),
            (("get", "secrets", HOOK, f"{HOOK}-certificates"), ("get", "secrets", HOOK, "pull")),
            (("create", "secrets", HOOK), ("list", "secrets", HOOK)),
            (("patch", webhooks, "", HOOK), ("patch", webhooks, "", SEMAPHORE)),
            (("create", "tokenreviews.authentication.k8s.io"), ("create", "pods", "default")),
            (("list", "events", "default"), ("delete", "events", "default")),
            (("watch", "limitranges"), ("update", "limitranges", "default")),
            (("watch", "resourcequotas"), ("update", "resourcequotas", "default")),
            # Policies limit this to the Pods of dead nodes. Tests/Hooks/Admission/rights.py checks them.
            (("delete", "pods", "default"), ("deletecollection", "pods", "default")),
        ):
            with self.subTest(granted):
                self.assertTrue(allowed(f"{HOOK}:{HOOK}", *granted))
                self.assertFalse(allowed(f"{HOOK}:{HOOK}", *denied))
                self.assertFalse(allowed("default:default", *granted))
        flow_schema = self.read(f"/apis/flowcontrol.apiserver.k8s.io/v1/flowschemas/{HOOK}")["metadata"]["uid"]
        response = self.api.send("GET", LEASES, token=self.cluster.token(HOOK, HOOK))
        self.assertEqual(response.headers["X-Kubernetes-PF-FlowSchema-UID"], flow_schema)

    def check_policies(self):
        token = self.cluster.token(HOOK, HOOK)

        def patch(path, value):
            operation = {"op": "remove"} if value is None else {"op": "add", "value": value}
            return self.api.send("PATCH", f"{CONFIGURATION}?dryRun=All", [{"path": path, **operation}], token)

        self.assertEqual(patch("/webhooks/1/clientConfig/caBundle", "YQ==").status, 200)
        self.assertEqual(patch("/webhooks/1/clientConfig/service/path", "/other").status, 200)
        for path, value in (("/webhooks/2/failurePolicy", "Ignore"), ("/webhooks/0/matchConditions", None),
                            ("/webhooks/1/clientConfig/service/namespace", "other"), ("/webhooks/0", None),
                            ("/webhooks/1/clientConfig/service/port", 8443),
                            ("/webhooks/1/clientConfig", {"url": "https://example.test/a"}),
                            ("/metadata/finalizers", ["example.test/a"])):
            with self.subTest(path):
                self.assertIn("may change only caBundle", patch(path, value).text)
        own = f"/apis/apps/v1/namespaces/{HOOK}/deployments/{HOOK}?dryRun=All"
        for path, is_allowed in (("metadata/annotations/hippocampus.kaidotio.github.io~1moved-at", True),
                                 ("spec/containers/0/image", False)):
            response = self.api.send("PATCH", own, [{"op": "add", "path": f"/spec/template/{path}", "value": "1"}], token)
            self.assertEqual("may change only the annotation" not in response.text, is_allowed, response.text)
            self.assertEqual(response.status == 200, is_allowed, response.text)
        for name, kind in (("other", "Opaque"), (f"{HOOK}-certificates", "example.test/a")):
            self.assertIn("may create only the Secret", self.api.send(
                "POST", f"/api/v1/namespaces/{HOOK}/secrets", {"metadata": {"name": name}, "type": kind}, token).text)

    def check_uninstall(self):
        template = {"metadata": POD["metadata"], "spec": POD["spec"] | {"restartPolicy": "Never"}}
        self.api.create("/apis/batch/v1/namespaces/default/cronjobs", {"metadata": {"name": "report"}, "spec": {
            "schedule": "@daily", "jobTemplate": {"spec": {"template": template}}}})
        self.refuse("nothing was removed.*\n  Pod default/writer\n  CronJob default/report\n", "make", "uninstall")

        self.refuse("no cluster administrator", "make", "uninstall", KUBECONFIG=self.cluster.kubeconfig("default", "default"))

        # A replica on a dead node, where no kubelet confirms its deletion.
        self.add_pod(HOOK, {"name": "stranded", "labels": {chart.LABEL: HOOK}}, nodeName="dead")

        # Saved image commands must not keep the hook's namespace.
        self.api.create(f"/api/v1/namespaces/{HOOK}/configmaps", {"metadata": {"name": f"{HOOK}-images.default"}})

        self.assertTrue(self.writers_lease())
        self.succeed("make", "uninstall", "FORCE=1")
        self.assert_removed()
        self.assertIn("nothing to remove", self.succeed("make", "uninstall"))
        self.refuse("Pod default/writer.*left from an earlier installation",
                    "make", "install", "REGISTRY=registry.example/a", "BUILD=0")
        self.api.request("DELETE", f"{PODS}/writer")
        self.api.request("DELETE", "/apis/batch/v1/namespaces/default/cronjobs/report")
