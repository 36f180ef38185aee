"""Tests --certificate-mode self-managed with two webhook processes behind a real API server."""

import base64
import concurrent.futures
import itertools
import os
import re
import ssl
import subprocess
import threading
import unittest

from control_plane import ADMISSION, ControlPlane, ca_bundle, write_kubeconfig
from testbed import ROOT, TIMEOUT, eventually
from webhook_process import LOCKS, Hook

NAME = "exactly-one-pod-hook"
DOMAIN = f"{NAME}.kaidotio.github.io"
NAMESPACE = f"/api/v1/namespaces/{NAME}"
SECRET = f"{NAMESPACE}/secrets/{NAME}-certificates"
CONFIGURATIONS = f"{ADMISSION}/mutatingwebhookconfigurations"
RBAC = "/apis/rbac.authorization.k8s.io/v1"
ROLES = {
    "secret": [
        {"apiGroups": [""], "resources": ["secrets"], "verbs": ["create"]},
        {"apiGroups": [""], "resources": ["secrets"], "verbs": ["get", "update"],
         "resourceNames": [f"{NAME}-certificates"]}],
    **{verb: [{"apiGroups": ["admissionregistration.k8s.io"], "resources": ["mutatingwebhookconfigurations"],
               "verbs": [verb], "resourceNames": [NAME]}] for verb in ("get", "patch")}}
ROTATE, REVOKE = re.findall(r"```sh\n(.*?)```", (ROOT / "docs/how-to/certificates.md").read_text(), re.DOTALL)


class SelfManaged(unittest.TestCase):
    def setUp(self):
        self.cluster = ControlPlane()
        self.addCleanup(self.cluster.stop)
        self.cluster.create("/api/v1/namespaces", {"metadata": {"name": NAME}})
        # The API server connects to this address, and verifies the name of the Service.
        self.cluster.create(f"{NAMESPACE}/services", {
            "metadata": {"name": NAME}, "spec": {"type": "ExternalName", "externalName": "127.0.0.1"}})
        for role, rules in ROLES.items():
            self.cluster.create(f"{RBAC}/clusterroles", {"metadata": {"name": role}, "rules": rules})
        self.hooks = {replica: self.start(replica) for replica in "ab"}
        self.bundles = []

    def start(self, replica):
        """Starts a webhook with its own service account, which has no rights yet."""
        self.cluster.create(f"{NAMESPACE}/serviceaccounts", {"metadata": {"name": replica}})
        token = self.cluster.create(f"{NAMESPACE}/serviceaccounts/{replica}/token", {"spec": {}})["status"]["token"]
        kubeconfig = self.cluster.folder / replica
        write_kubeconfig(kubeconfig, replica, token, {
            "server": f"https://127.0.0.1:{self.cluster.port}",
            "certificate-authority-data": ca_bundle(self.cluster.certificate)})
        return self.enterContext(Hook(
            LOCKS, "--lock-mode", "memory", "--certificate-mode", "self-managed", "--kubeconfig", kubeconfig, ready=False))

    def grant(self, role, replicas="ab"):
        self.cluster.request("DELETE", f"{RBAC}/clusterrolebindings/{role}")
        self.cluster.create(f"{RBAC}/clusterrolebindings", {
            "metadata": {"name": role}, "roleRef": {"kind": "ClusterRole", "name": role},
            "subjects": [{"kind": "ServiceAccount", "name": replica, "namespace": NAME} for replica in replicas]})

    def webhook(self, name, replica, label, bundle=None):
        return {
            "name": f"{name}.example.test", "sideEffects": "NoneOnDryRun", "admissionReviewVersions": ["v1"],
            "timeoutSeconds": 30, "objectSelector": {"matchLabels": {"route": label}},
            "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}],
            "clientConfig": {"caBundle": bundle, "service": {
                "name": NAME, "namespace": NAME, "path": "/mutate", "port": self.hooks[replica].port}}}

    def create_pod(self, label, annotations=None):
        return self.cluster.request("POST", "/api/v1/namespaces/default/pods?dryRun=All", {
            "metadata": {"name": "app", "labels": {"route": label}, "annotations": annotations},
            "spec": {"containers": [{"name": "app", "image": "example.test/app:1", "command": ["/app"]}]}})[1]

    def admit(self, replica):
        pod = self.create_pod(replica, {
            f"{DOMAIN}/exactly-one-pod": "true", f"{DOMAIN}/key": "key", f"{DOMAIN}/expiration": "60"})
        self.assertIn("initContainers", pod.get("spec", {}), pod)

    def admit_until(self, stop):
        for replica in itertools.cycle(self.hooks):
            self.admit(replica)
            if stop.wait(0.05):
                return

    def read(self, path):
        return self.cluster.request("GET", path)[1]

    def served(self, replica):
        return ssl.get_server_certificate(("127.0.0.1", self.hooks[replica].port), timeout=TIMEOUT)

    def run_command(self, command):
        subprocess.run(["bash", "-c", command], check=True, timeout=TIMEOUT, stdout=subprocess.DEVNULL, env=os.environ | {
            "KUBECONFIG": str(self.cluster.kubeconfig), "HOME": str(self.cluster.folder)})

    def expect_waiting(self, message):
        for replica, hook in self.hooks.items():
            eventually(lambda: re.search(message, hook.get("/readyz").text), message)
            self.assertEqual((hook.get("/healthz").status, hook.get("/readyz").status), (200, 503))
            self.assertRaises(OSError, self.served, replica)

    def has_converged(self, replicas="ab"):
        """Returns the Secret's bundle if every webhook entry has it and the replicas serve its leaf."""
        data = self.read(SECRET).get("data")
        bundles = {entry["clientConfig"].get("caBundle") for entry in self.read(f"{CONFIGURATIONS}/{NAME}")["webhooks"]}
        return data and bundles == {data["ca.crt"]} and all(
            base64.b64decode(data["tls.crt"]).decode().startswith(self.served(replica)) for replica in replicas
        ) and data["ca.crt"]

    def expect_new_ca(self, replicas="ab"):
        """Waits for a new CA, then has the API server verify both replicas with every bundle so far."""
        self.bundles.append(eventually(
            lambda: (bundle := self.has_converged(replicas)) not in self.bundles and bundle, "a new CA is in use"))
        label = f"pinned-{len(self.bundles)}"
        # Each new entry makes a new connection. They are called in order, and only the last one must fail.
        entries = [self.webhook(f"{label}-{index}-{replica}", replica, label, bundle)
                   for index, bundle in enumerate(self.bundles) for replica in self.hooks]
        entries.append(self.webhook("unrelated", "a", label, ca_bundle(self.cluster.certificate)))
        self.cluster.create(CONFIGURATIONS, {"metadata": {"name": label}, "webhooks": entries})
        message = eventually(lambda: self.create_pod(label).get("message"), "the entries are called")
        self.assertRegex(message, '"unrelated.example.test".*unknown authority')

    def test_replicas_share_a_ca_that_is_rotated_and_restored_without_a_failed_admission(self):
        forbidden = f"cannot get MutatingWebhookConfiguration {NAME}: .* 403"
        self.expect_waiting(forbidden)
        self.grant("get")
        self.expect_waiting(f"cannot get MutatingWebhookConfiguration {NAME}: .* 404")
        installed = self.cluster.create(CONFIGURATIONS, {
            "metadata": {"name": NAME}, "webhooks": [self.webhook(replica, replica, replica) for replica in "ab"]})
        self.expect_waiting(f"cannot get Secret {NAME}/{NAME}-certificates: .* 403")
        self.grant("secret")
        self.expect_waiting(f"cannot patch MutatingWebhookConfiguration {NAME}: .* 403")
        self.grant("patch")
        for hook in self.hooks.values():
            hook.wait_until_ready()
            self.assertEqual(len(re.findall(forbidden, hook.output)), 1)
        self.assertEqual(sum(hook.output.count("CA created") for hook in self.hooks.values()), 1)
        self.expect_new_ca()

        stop = threading.Event()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            admissions = pool.submit(self.admit_until, stop)
            try:
                self.rotate_in_every_way()
            finally:
                stop.set()
            admissions.result()

        # A wrong and a missing bundle are restored, and nothing else changes.
        configuration = self.read(f"{CONFIGURATIONS}/{NAME}")
        configuration["webhooks"][0]["clientConfig"]["caBundle"] = ca_bundle(self.cluster.certificate)
        del configuration["webhooks"][1]["clientConfig"]["caBundle"]
        self.assertEqual(self.cluster.request("PUT", f"{CONFIGURATIONS}/{NAME}", configuration)[0], 200)
        eventually(self.has_converged, "the bundle is restored")
        for entry in installed["webhooks"]:
            entry["clientConfig"]["caBundle"] = self.bundles[-1]
        self.assertEqual(self.read(f"{CONFIGURATIONS}/{NAME}")["webhooks"], installed["webhooks"])

        # Sidecars need a new replica even if the configuration has been deleted.
        self.cluster.request("DELETE", f"{CONFIGURATIONS}/{NAME}")
        late = self.start("c")
        for role in ROLES:
            self.grant(role, "abc")
        late.wait_until_ready()
        late.stop()
        self.cluster.create(CONFIGURATIONS, {"metadata": {"name": NAME}, "webhooks": installed["webhooks"]})

        damaged = self.cluster.request("PATCH", SECRET, {"data": {"ca.key": None}})[1]
        for hook in self.hooks.values():
            eventually(lambda: "(ca.key is missing): delete it" in hook.output, "the damage is reported")
            self.assertEqual(hook.get("/readyz").status, 200)
        self.assertTrue(self.has_converged())
        self.assertEqual(self.read(SECRET), damaged)

    def rotate_in_every_way(self):
        # Replica b misses two rotations, and stays ready with its first certificate.
        first, lagging = self.served("b"), self.hooks["b"]
        self.grant("secret", "a")
        eventually(lambda: "the last good one stays in use" in lagging.output, "b cannot read the Secret")
        self.run_command(ROTATE)
        self.expect_new_ca("a")
        self.cluster.request("DELETE", SECRET)
        self.expect_new_ca("a")
        self.assertEqual((self.served("b"), lagging.get("/readyz").status), (first, 200))
        self.grant("secret")
        self.run_command(REVOKE)
        self.expect_new_ca()
        self.assertNotIn("annotations", self.read(SECRET)["metadata"])
