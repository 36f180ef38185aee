"""Both hooks with `--lock-mode kubernetes`: sidecars use Leases through the webhook, with real Pod-bound tokens."""

import contextlib
import http.client
import json
import pathlib
import socket
import ssl
import subprocess
import tempfile

from api import poll
from cluster import Refused
from control_plane import ADMISSION, ca_bundle, self_signed_certificate
from fixture import Case
from kubelet import Sidecar
from manifests import LOCK, SEMAPHORE, hook_annotations, pod
from servers import Hook
from testbed import PROGRAMS, TIMEOUT, eventually, free_port

# Keeps these webhooks apart from the fixture's.
VARIANT = "leases"


class Leases(Case):
    def install(self, name):
        """Starts a webhook without rights, and grants each one when the webhook reports it as missing."""
        self.name, self.service, self.store_port = name, f"{name}-{VARIANT}", free_port()
        self.audience, port = f"{self.service}.{self.namespace_a}.svc", free_port()
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="end-to-end-")))
        self.certificate = self_signed_certificate(self.folder, "127.0.0.1", self.audience)
        (self.folder / "ca.crt").write_text(self.certificate)
        self.environment = {"LOCK_MODE": "kubernetes", "POD_NAMESPACE": self.namespace_a,
                            "KUBECONFIG": str(self.cluster.service_account(self.service))}
        self.arguments = ["webhook", "--variant", VARIANT, "--host", "127.0.0.1", "--port", port, "--lameduck", "0s",
                          "--store-port", self.store_port, "--certDir", self.folder, "--key-prefix", name]
        self.hook = Hook(name, self.arguments, self.environment, waits=False)
        self.addCleanup(self.hook.stop)
        admin = self.cluster.control_plane
        self.cluster_ip = admin.create(f"/api/v1/namespaces/{self.namespace_a}/services", {
            "metadata": {"name": self.service},
            "spec": {"ports": [{"name": "https-store", "port": 9444}]}})["spec"]["clusterIP"]
        for group, resource, verbs in (("coordination.k8s.io", "leases", "get list watch create update delete"),
                                       ("authentication.k8s.io", "tokenreviews", "create"), ("", "pods", "get list"),
                                       ("", "services", "get")):
            self.hook.wait_until(lambda: any("Leases cannot be used yet" in line and resource in line.partition("resource ")[2]
                                             for line in self.hook.output.splitlines()), f"it reports the right to {resource}")
            self.assertRaises(OSError, self.hook.is_ready)
            self.grant(group, resource, verbs.split())
        self.hook.wait_until(self.hook.is_ready, "it is ready")
        configurations = f"{ADMISSION}/mutatingwebhookconfigurations"
        admin.create(configurations, {"metadata": {"name": self.service}, "webhooks": [{
            "name": f"{VARIANT}.{name}.kaidotio.github.io", "admissionReviewVersions": ["v1"], "timeoutSeconds": 30,
            "sideEffects": "NoneOnDryRun", "objectSelector": {"matchLabels": {"hook": self.service}},
            "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}],
            "clientConfig": {"url": f"https://127.0.0.1:{port}/mutate", "caBundle": ca_bundle(self.certificate)}}]})
        self.addCleanup(admin.request, "DELETE", f"{configurations}/{self.service}")
        eventually(lambda: "initContainers" in self.create(self.guarded(), dry_run=True)["spec"],
                   "the API server calls the webhook", ignoring=Refused)

    def grant(self, group, resource, verbs):
        rbac, metadata = "/apis/rbac.authorization.k8s.io/v1", {"name": f"{self.service}-{resource}"}
        self.cluster.control_plane.create(f"{rbac}/clusterroles", {
            "metadata": metadata, "rules": [{"apiGroups": [group], "resources": [resource], "verbs": verbs}]})
        self.cluster.control_plane.create(f"{rbac}/clusterrolebindings", {
            "metadata": metadata, "roleRef": {"kind": "ClusterRole", **metadata},
            "subjects": [{"kind": "ServiceAccount", "name": self.service, "namespace": self.namespace_a}]})

    def guarded(self, length="1", key="k", policy="wait"):
        annotations = hook_annotations(self.name, key, length=length, policy=policy)
        content = pod(self.unique("app"), {f"{VARIANT}.{name}": value for name, value in annotations.items()},
                      automountServiceAccountToken=False)
        content["metadata"]["labels"] = {"hook": self.service}
        return content

    def token(self, found, audience=None, is_bound=True):
        """Requests the token of a Pod's projected volume, as its kubelet would."""
        source = next(volume for volume in found["spec"]["volumes"] if "projected" in volume)["projected"]["sources"][0]
        metadata = found["metadata"]
        binding = {"apiVersion": "v1", "kind": "Pod", "name": metadata["name"], "uid": metadata["uid"]}
        return self.cluster.control_plane.create(
            f"/api/v1/namespaces/{metadata['namespace']}/serviceaccounts/default/token",
            {"spec": {"audiences": [audience or source["serviceAccountToken"]["audience"]],
                      "boundObjectRef": binding if is_bound else None}})["status"]["token"]

    def start(self, found):
        """Runs a Pod's sidecar. Nothing routes the ClusterIP here, so it gets the webhook's own address."""
        container, token_file = found["spec"]["initContainers"][0], self.folder / found["metadata"]["name"]
        self.assertIn(f"{self.cluster_ip}:9444", container["args"])
        token_file.write_text(self.token(found))
        sidecar = Sidecar(found, container, overrides=[
            "--store-address", f"127.0.0.1:{self.store_port}", "--store-token-file", token_file])
        self.addCleanup(sidecar.stop)
        return sidecar

    def call(self, operation, token, **body):
        """Returns the status of a request to the store API."""
        connection = http.client.HTTPConnection(self.audience)
        connection.sock = ssl.create_default_context(cadata=self.certificate).wrap_socket(
            socket.create_connection(("127.0.0.1", self.store_port), TIMEOUT), server_hostname=self.audience)
        with contextlib.closing(connection):
            connection.request("POST", f"/v1/{operation}", json.dumps(body), {"Authorization": f"Bearer {token}"})
            return connection.getresponse().status

    def command(self, *words):
        done = subprocess.run([PROGRAMS / self.name, *words, "--key-prefix", self.name], env=self.environment,
                              capture_output=True, text=True, timeout=TIMEOUT, check=False)
        return done.stdout + done.stderr

    def hand_over(self):
        """A second Pod waits through a restart of the webhook, and then follows the first. Returns the second."""
        first, second = self.create(self.guarded()), self.create(self.guarded())
        holder = self.start(first)
        holder.wait_until(holder.is_holder, "the first Pod takes over its claim")
        waiter = self.start(second)
        waiter.wait_until(lambda: "waiting for" in waiter.output, "the second Pod waits")
        self.assertIn(first["metadata"]["name"], self.command("status"))
        self.assertEqual(self.hook.terminate(), 0)
        self.hook = Hook(self.name, self.arguments, self.environment)
        self.addCleanup(self.hook.stop)
        self.assertEqual((holder.is_holder(), waiter.is_holder()), (True, False))
        self.assertEqual(holder.terminate(), 0)
        waiter.wait_until(waiter.is_holder, "the second Pod follows")
        return second

    def retry_refused_pod(self):
        """A Pod that the API server refuses after the webhook does not keep its corrected form out."""
        self.hook.stop()
        self.hook = Hook(self.name, [*self.arguments, "--enable-reaper"], self.environment)
        self.addCleanup(self.hook.stop)
        content = self.guarded(key="refused", policy="deny")
        invalid = content | {"spec": content["spec"] | {"restartPolicy": "Soon"}}
        poll(lambda: "Unsupported value" in self.cluster.dry_run(invalid, self.namespace_a)[0]["message"],
             "the API server calls the new process")
        self.assertIn("spec.restartPolicy: Unsupported value", self.refusal(invalid))
        sidecar = self.start(self.create(content))
        sidecar.wait_until(lambda: "taken over" in sidecar.output, "the corrected Pod takes over its claim")

    def test_a_lock_is_handed_over_and_out_of_reach_for_other_namespaces(self):
        self.install(LOCK)
        holder, key = self.hand_over(), f"{self.namespace_a}/k"
        stranger = self.create(self.guarded(), self.namespace_b)
        token = self.token(stranger)
        self.assertEqual(self.call("locks/inspect", token, key=f"{self.namespace_b}/k"), 200)
        for other in (key, f"{self.namespace_b}/other"):
            self.assertEqual(self.call("locks/inspect", token, key=other), 403)
        # As `kubectl debug --copy-to` makes it.
        copy = self.create({"kind": "Pod", "apiVersion": "v1", "metadata": {"name": self.unique("copy")},
                            "spec": holder["spec"]})
        # A tenant can request any audience, also the one of a token that the webhook issues.
        forged = self.token(stranger, audience="/".join(
            [self.audience, *(holder["metadata"][name] for name in ("namespace", "name", "uid"))]))
        self.assertEqual(self.call("locks/inspect", token, key=f"{self.namespace_b}/k", podUID=holder["metadata"]["uid"]), 403)
        for wrong in ("garbage", self.token(holder, audience="other"), self.token(holder, is_bound=False),
                      self.token(copy), forged):
            self.assertEqual(self.call("locks/inspect", wrong, key=key), 401)
        self.assertRegex(self.command("release", key, "--force"), rf"(?s){holder['metadata']['name']}.*\nreleased\n")
        self.retry_refused_pod()

    def test_a_permit_is_handed_over_and_the_length_is_limited(self):
        self.install(SEMAPHORE)
        self.hand_over()
        key = f"{self.namespace_a}/k"
        self.assertIn("length 201 is more than the 200 permits", self.refusal(self.guarded(length="201")))
        self.assertIn("at most 200 with Leases", self.command("resize", key, "201"))
        self.assertEqual(self.command("resize", key, "3"), f"{key}: 3 permits, 1 in use, 2 free\n")
        self.retry_refused_pod()
