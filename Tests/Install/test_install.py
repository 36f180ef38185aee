"""Installs, upgrades and removes the hooks behind a real API server. `make e2e` adds images and kubelets."""

import base64
import http.server
import json
import os
import re
import ssl
import sys
import threading
import unittest
import urllib.request
from unittest import mock

from cluster_with_webhooks import HOOKS, ClusterWithWebhooks
from control_plane import ADMISSION, self_signed_certificate
from hostile_clients import HostileClients
from testbed import ROOT, eventually, free_port

sys.path.insert(0, str(ROOT / "scripts"))

from installer import chart, cluster, readiness, tools

HOOK, SEMAPHORE = HOOKS
CHART = "cluster/charts/hippocampus"
CONFIGURATION = f"{ADMISSION}/mutatingwebhookconfigurations/{HOOK}"
LEASES = f"/apis/coordination.k8s.io/v1/namespaces/{HOOK}/leases"
FORCE = ("kubectl", "label", "deployment", HOOK, "--namespace", HOOK,
         "hippocampus.kaidotio.github.io/force-uninstall=true")
ROTATE_PATH = re.search(r"```sh\n(kubectl patch mutating.*?)```", (ROOT / "docs/concepts/security.md").read_text(), re.S)[1]
PODS = "/api/v1/namespaces/default/pods"
POD = {"metadata": {"name": "writer", "annotations": readiness.annotations(HOOK, "writer")},
       "spec": {"containers": [{"name": "app", "image": "registry.example/app:1", "command": ["/app"]}]}}

# What AKS adds to the namespaceSelector of every webhook.
AKS_SELECTOR = {"matchExpressions": [{"key": "control-plane", "operator": "NotIn", "values": ["true"]},
                                     {"key": "kubernetes.azure.com/managedby", "operator": "NotIn", "values": ["aks"]}]}


def free_host_ports():
    """Returns the chart's value `ports`, such that the semaphore hook's ports are free too."""
    names = ("webhook", "store", "metrics", "probes")
    while True:
        block = [free_port() for _ in range(10 + len(names))]
        if block[-1] - block[0] == len(block) - 1:
            return dict(zip(names, block, strict=False))


class PasswordRecorder(http.server.BaseHTTPRequestHandler):
    """Stands in for a registry without images, which asks for a password and records it."""

    def do_GET(self):
        self.server.authorizations.append(self.headers["Authorization"])
        self.send_response(404 if self.headers["Authorization"] else 401)
        self.send_header("WWW-Authenticate", 'Basic realm="registry"')
        self.send_header("Content-Length", "0")
        self.end_headers()

    do_HEAD = do_GET

    def log_message(self, *_):
        pass


class Installation(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(ClusterWithWebhooks(
            ["deployment", "replicaset", "job", "namespace", "garbagecollector"], ["--enable-priority-and-fairness=true"]))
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

    def held_lease(self):
        return next(lease for lease in self.read(LEASES)["items"] if lease["metadata"].get("finalizers")
                    and "default/writer" in lease["metadata"]["annotations"]["hippocampus.kaidotio.github.io/key"])

    def assert_no_finalizers(self):
        self.assertEqual([lease for lease in self.read(LEASES)["items"] if lease["metadata"].get("finalizers")], [])

    def assert_removed(self):
        self.cluster.stop_webhooks()
        kinds = "mutatingwebhookconfigurations,validatingadmissionpolicies,validatingadmissionpolicybindings," \
                "clusterroles,clusterrolebindings,flowschemas,prioritylevelconfigurations,priorityclasses,namespaces"
        self.assertNotIn("pod-hook", self.succeed("kubectl", "get", kinds, "--output=name"))

    def test_checks_before_the_build(self):
        # Without programs, a build would fail with another message.
        install = ("env", "REGISTRY=registry.example/a", "PROGRAMS=/nonexistent", "scripts/hooks", "install")
        self.refuse(r"\Aerror: your Kubernetes user lacks these rights.*"
                    r"create, get, list, patch mutatingwebhookconfigurations.*create tokenreviews",
                    *install, KUBECONFIG=self.cluster.kubeconfig("default", "default"))
        self.refuse(r"\Aerror: .*cert-manager is not installed", *install, SET="certificates=cert-manager")
        self.refuse(r"\Aerror: .*Prometheus Operator is not installed", *install, SET="podMonitor.enabled=true")

        self.api.create("/api/v1/nodes", {"metadata": {"name": "a", "labels": {"kubernetes.io/arch": "s390x"}}})
        self.refuse(r"\Aerror: .*the nodes are s390x", *install)
        self.api.request("DELETE", "/api/v1/nodes/a")

        base = f"cluster/applications/{HOOK}/manifests/mutating_webhook_configuration.yaml"
        self.succeed("kubectl", "create", "-f", base)
        self.refuse(r"\Aerror: .*installed in another way", *install)
        self.assertIn(f"{HOOK} stays", self.succeed("scripts/hooks", "uninstall", FORCE="1"))
        self.succeed("kubectl", "delete", "-f", base)

    def test_the_leases_of_a_variant_stay(self):
        self.succeed("kubectl", "create", "namespace", HOOK)
        self.addCleanup(self.succeed, "kubectl", "delete", "namespace", HOOK)
        self.succeed("kubectl", "-n", HOOK, "create", "deployment", "variant", "--image=a.example/a", "--replicas=0")
        self.succeed("kubectl", "-n", HOOK, "label", "deployment", "variant", "app.kubernetes.io/component=webhook")
        self.api.create(LEASES, {"metadata": {"name": "a", "labels": {"hippocampus.kaidotio.github.io/store": "lock"}}})
        self.succeed("scripts/hooks", "uninstall")
        self.read(f"{LEASES}/a")

    def test_helm(self):
        release = ("hooks", CHART, "--set=semaphore.enabled=false,replicas=1")
        self.succeed("helm", "install", *release)
        eventually(lambda: self.api.request("POST", PODS, POD)[0] == 201, "a guarded Pod is admitted")
        endpoint, lease = self.endpoint(), self.held_lease()["metadata"]["name"]
        self.succeed("helm", "upgrade", *release, "--set=image.tag=2")
        self.assertEqual(self.endpoint(), endpoint)
        self.refuse("KEY_PREFIX .* while the guarded Pod default/writer exists",
                    "helm", "upgrade", *release, "--set=exactlyOne.env.KEY_PREFIX=a")
        self.refuse("use `helm upgrade hooks", "make", "install", "REGISTRY=registry.example/a", "BUILD=0")

        self.refuse(f"{HOOK}-pre-delete", "helm", "uninstall", "hooks")
        self.assertIn("Pod default/writer", self.succeed(
            "kubectl", "get", "pods", "--namespace", HOOK, "--output=jsonpath={..terminated.message}"))
        self.assertEqual(self.endpoint(), endpoint)
        # Helm leaves the release in the status `uninstalling`. The current revision is 2.
        self.succeed("helm", "rollback", "hooks", "2")
        self.succeed("helm", "upgrade", *release, "--set=image.tag=2")

        self.succeed(*FORCE)
        self.succeed("helm", "uninstall", "hooks")
        self.assertNotIn("deletionTimestamp", self.read(f"{LEASES}/{lease}")["metadata"])
        self.assert_no_finalizers()
        self.succeed("make", "uninstall", "FORCE=1")
        self.assert_removed()
        self.api.request("DELETE", f"{PODS}/writer")

    def test_helm_upgrade_that_disables_a_hook_is_an_uninstall(self):
        release = ("hooks", CHART, "--set=replicas=1")
        self.succeed("helm", "install", *release)
        eventually(lambda: self.api.request("POST", PODS, POD)[0] == 201, "a guarded Pod is admitted")
        disable = ("helm", "upgrade", *release, "--set=exactlyOne.enabled=false")
        self.refuse(f"these rely on {HOOK}: Pod default/writer", *disable)
        self.held_lease()

        self.succeed(*FORCE)
        self.succeed(*disable)
        self.assert_no_finalizers()
        self.succeed("helm", "uninstall", "hooks")
        self.succeed("make", "uninstall", "FORCE=1")
        self.assert_removed()
        self.api.request("DELETE", f"{PODS}/writer")

    def test_helm_on_managed_clusters(self):
        registry = self.enterContext(http.server.HTTPServer(("127.0.0.1", free_port()), PasswordRecorder))
        certificate = self_signed_certificate(self.cluster.folder, "127.0.0.1")
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(self.cluster.folder / "tls.crt", self.cluster.folder / "tls.key")
        registry.socket, registry.authorizations = tls.wrap_socket(registry.socket, server_side=True), []
        threading.Thread(target=registry.serve_forever, daemon=True).start()
        self.addCleanup(registry.shutdown)
        host, login = f"127.0.0.1:{registry.server_port}", base64.b64encode(b"user:password").decode()

        ports, values = free_host_ports(), self.cluster.folder / "values.json"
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
        self.assertIn(f"Basic {login}", registry.authorizations)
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
            eventually(lambda: self.dry_run(hook)[1]["metadata"]["labels"][f"{hook}.kaidotio.github.io/managed"],
                       f"{hook} guards a Pod", ignoring=(KeyError,))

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
        self.assertIn(f"Basic {login}", registry.authorizations)

    def check_pods_on_one_node(self, ports):
        for hook, offset in ((HOOK, 0), (SEMAPHORE, 10)):
            pod, = self.read(f"/api/v1/namespaces/{hook}/pods")["items"]
            container, = pod["spec"]["containers"]
            # The scheduler goes by these.
            self.assertEqual({port["name"]: port["hostPort"] for port in container["ports"]},
                             {name: port + offset for name, port in ports.items()})
            self.assertEqual(pod["spec"]["dnsPolicy"], "ClusterFirstWithHostNet")
            with urllib.request.urlopen(
                    f"http://127.0.0.1:{pod['metadata']['annotations']['prometheus.io/port']}/metrics") as response:
                self.assertIn(f'component="{hook}"', response.read().decode())
            # OpenShift refuses any that are outside the namespace's range.
            self.assertFalse({"runAsUser", "runAsGroup", "fsGroup"}
                             & {*pod["spec"]["securityContext"], *container["securityContext"]})
            self.assertEqual(pod["metadata"]["labels"]["azure.workload.identity/use"], "true")
            account = self.read(f"/api/v1/namespaces/{hook}/serviceaccounts/{hook}")
            self.assertEqual(account["metadata"]["annotations"]["eks.amazonaws.com/role-arn"], "role")

    def check_upgrades_after_aks(self, release):
        for hook in HOOKS:
            webhooks = self.read(f"{ADMISSION}/mutatingwebhookconfigurations/{hook}")["webhooks"]
            self.succeed("kubectl", "patch", "mutatingwebhookconfiguration", hook, "--field-manager=admissionsenforcer",
                         "--patch", json.dumps({"webhooks": [
                             {"name": webhook["name"], "namespaceSelector": AKS_SELECTOR} for webhook in webhooks]}))
        endpoint = self.endpoint()
        for helm in ("helm", "helm-3"):
            self.succeed(ROOT / ".build/tools" / helm, "upgrade", *release, f"--set=service.labels.upgraded-by={helm}")
            self.assertEqual(self.endpoint(), endpoint)
            for webhook in self.read(CONFIGURATION)["webhooks"]:
                self.assertEqual(webhook["namespaceSelector"], AKS_SELECTOR)
            self.wait_until_both_hooks_admit()

        self.cluster.stop_webhooks()
        for hook in HOOKS:
            self.assertIn("failed calling webhook", self.dry_run(hook)[1]["message"])
            for namespace in ("kube-system", hook):
                self.assertEqual(self.dry_run(hook, namespace)[0], 201)

    def test_make_install(self):
        install = ("make", "install", "REGISTRY=registry.example/a", "BUILD=0")
        manifest = self.succeed("scripts/hooks", "render", REGISTRY="registry.example/a", TAG="missing")
        self.succeed("kubectl", "apply", "-f", "-", stdin=manifest)
        self.check_pull_error()
        status, refusal = self.api.request("POST", PODS, POD)
        self.assertRegex(f"{status} {refusal['message']}", "500 .*failed calling webhook")
        self.assertNotIn("/mutate/", refusal["message"])

        self.assertIn(f"{SEMAPHORE} admits guarded Pods", self.succeed(*install))
        self.api.create(PODS, POD)
        self.assertIn("lock already taken", self.api.request("POST", PODS, POD)[1]["message"])
        self.check_old_replicas()
        self.check_rights()
        self.check_policies()
        self.check_a_quota_on_limits()
        HostileClients(self).check(ROTATE_PATH)

        endpoint = self.endpoint()
        self.refuse("Pod default/writer.*LOCK_MODE would change from 'kubernetes' to 'etcd'",
                    *install, "SET=store.type=etcd store.addresses={a:1} store.queueAddress=b:2")
        self.api.create(f"/api/v1/namespaces/{SEMAPHORE}/secrets", {"metadata": {"name": "pull"}})
        self.add_pod(SEMAPHORE, {"name": "redis"})
        self.assertRegex(self.succeed(*install, "TAG=2", "SET=semaphore.enabled=false"),
                         f"{SEMAPHORE} is removed.\nThe namespace {SEMAPHORE} stays.*\n"
                         f"  Pod {SEMAPHORE}/redis\n  Secret {SEMAPHORE}/pull\n\n")
        self.api.request("DELETE", f"/api/v1/namespaces/{SEMAPHORE}/pods/redis")
        self.assertEqual(self.endpoint(), endpoint)
        self.api.request("DELETE", f"/api/v1/namespaces/{SEMAPHORE}/secrets/pull")
        self.check_uninstall()

    def add_pod(self, hook, metadata, **changes):
        """Creates a Pod in a hook's namespace, with the spec of a replica but no owner."""
        pods = f"/api/v1/namespaces/{hook}/pods"
        self.api.create(pods, {"metadata": metadata, "spec": self.read(pods)["items"][0]["spec"] | changes})

    def check_a_quota_on_limits(self):
        namespace = "/api/v1/namespaces/limited"
        self.api.create("/api/v1/namespaces", {"metadata": {"name": "limited"}})
        self.api.request("POST", f"{namespace}/serviceaccounts", {"metadata": {"name": "default"}})
        self.api.create(f"{namespace}/resourcequotas", {"metadata": {"name": "compute"}, "spec": {"hard": {"limits.cpu": "4"}}})
        # What the quota controller would write.
        self.api.request("PATCH", f"{namespace}/resourcequotas/compute/status",
                         {"status": {"hard": {"limits.cpu": "4"}, "used": {"limits.cpu": "0"}}})

        def create(limit, query=""):
            resources = {"requests": {"cpu": "50m"}, "limits": {"cpu": limit}}
            spec = {"containers": [POD["spec"]["containers"][0] | {"resources": resources}]}
            return self.api.request("POST", f"{namespace}/pods{query}", POD | {"spec": spec})

        eventually(lambda: "exceeded quota" in create("5", "?dryRun=All")[1].get("message", ""), "the quota is enforced")
        # The refused Pod leaves a claim.
        self.assertIn("exceeded quota", create("5")[1]["message"])
        status, stored = create("200m")
        self.assertEqual(status, 201, stored)
        self.api.request("DELETE", f"{namespace}/pods/writer")
        self.assertIn("cpu", stored["spec"]["initContainers"][0]["resources"]["limits"])

    def check_pull_error(self):
        with mock.patch.dict(os.environ, KUBECONFIG=str(self.api.kubeconfig)), \
                mock.patch.object(readiness, "ERROR_TIMEOUT", -1), \
                self.assertRaisesRegex(tools.Failure, "ErrImagePull: manifest unknown"):
            readiness.wait([HOOK])

    def check_old_replicas(self):
        """A terminating replica delays the installer, but only until its grace period ends."""
        def wait(deletion):
            old = {"kind": "Pod", "metadata": {"name": "old", "deletionTimestamp": deletion}}
            with mock.patch.dict(os.environ, KUBECONFIG=str(self.api.kubeconfig)), \
                    mock.patch.object(readiness, "TIMEOUT", -1), \
                    mock.patch.object(readiness, "get", lambda *arguments: [*tools.get(*arguments), old]):
                readiness.wait([HOOK])

        self.assertRaisesRegex(tools.Failure, "the old replicas", wait, "9999-01-01T00:00:00Z")
        wait("2000-01-01T00:00:00Z")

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
            (("watch", "limitranges"), ("update", "limitranges", "default")),
            (("watch", "resourcequotas"), ("update", "resourcequotas", "default")),
            # Policies limit this to the Pods of dead nodes. Tests/Hooks/Rights checks them.
            (("delete", "pods", "default"), ("deletecollection", "pods", "default")),
        ):
            with self.subTest(granted):
                self.assertTrue(allowed(f"{HOOK}:{HOOK}", *granted))
                self.assertFalse(allowed(f"{HOOK}:{HOOK}", *denied))
                self.assertFalse(allowed("default:default", *granted))
        flow_schema = self.read(f"/apis/flowcontrol.apiserver.k8s.io/v1/flowschemas/{HOOK}")["metadata"]["uid"]
        self.assertIn(flow_schema, self.succeed(
            "kubectl", "get", "--raw", LEASES, "-v=8", KUBECONFIG=self.cluster.kubeconfig(HOOK, HOOK)))

    def check_policies(self):
        kubectl = ("kubectl", f"--kubeconfig={self.cluster.kubeconfig(HOOK, HOOK)}", f"--namespace={HOOK}")

        def patch(path, value):
            operation = {"op": "remove"} if value is None else {"op": "add", "value": value}
            return (*kubectl, "patch", "mutatingwebhookconfiguration", HOOK, "--dry-run=server", "--type=json",
                    "--patch", json.dumps([{"path": path, **operation}]))

        self.succeed(*patch("/webhooks/1/clientConfig/caBundle", "YQ=="))
        self.succeed(*patch("/webhooks/1/clientConfig/service/path", "/other"))
        for path, value in (("/webhooks/2/failurePolicy", "Ignore"), ("/webhooks/0/matchConditions", None),
                            ("/webhooks/1/clientConfig/service/namespace", "other"), ("/webhooks/0", None),
                            ("/webhooks/1/clientConfig/service/port", 8443),
                            ("/webhooks/1/clientConfig", {"url": "https://example.test/a"}),
                            ("/metadata/finalizers", ["example.test/a"])):
            with self.subTest(path):
                self.refuse("may change only caBundle", *patch(path, value))
        for arguments in (["other"], [f"{HOOK}-certificates", "--type=example.test/a"]):
            self.refuse("may create only the Secret", *kubectl, "create", "secret", "generic", *arguments)

    def check_uninstall(self):
        template = {"metadata": POD["metadata"], "spec": POD["spec"] | {"restartPolicy": "Never"}}
        self.api.create("/apis/batch/v1/namespaces/default/cronjobs", {"metadata": {"name": "report"}, "spec": {
            "schedule": "@daily", "jobTemplate": {"spec": {"template": template}}}})
        self.refuse("nothing was removed.*\n  Pod default/writer\n  CronJob default/report\n", "make", "uninstall")

        # This user can manage the chart's objects, but cannot list Pods.
        self.api.create("/api/v1/namespaces/default/serviceaccounts", {"metadata": {"name": "partial"}})
        self.api.create("/apis/rbac.authorization.k8s.io/v1/clusterroles", {"metadata": {"name": "partial"}, "rules": [
            {"verbs": ["*"], "apiGroups": ["*"],
             "resources": ["leases", *(cluster.resource(kind).partition(".")[0] for kind in chart.KINDS)]}]})
        self.succeed("kubectl", "create", "clusterrolebinding", "partial", "--clusterrole=partial",
                     "--serviceaccount=default:partial")
        self.refuse("cannot list guarded Pods and workloads, so nothing was removed", "make", "uninstall",
                    KUBECONFIG=self.cluster.kubeconfig("default", "partial"))

        # A replica on a dead node, where no kubelet confirms its deletion.
        self.add_pod(HOOK, {"name": "stranded", "labels": {chart.LABEL: HOOK}}, nodeName="dead")

        self.assertTrue(self.held_lease())
        self.succeed("make", "uninstall", "FORCE=1")
        self.assert_removed()
        self.assertIn("nothing to remove", self.succeed("make", "uninstall"))
        self.refuse("Pod default/writer.*left from an earlier installation",
                    "make", "install", "REGISTRY=registry.example/a", "BUILD=0")
        self.succeed("kubectl", "delete", "pod/writer", "cronjob/report")
