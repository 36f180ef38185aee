"""Runs docs/how-to/vault.md against Vault, and reads the secrets as the dev overlay of cortex-api specifies.

Vault and the API server are real. External Secrets is not: the test sends its requests.
"""

import json
import os
import secrets
import subprocess
import sys
import unittest
import urllib.error
import urllib.request

import yaml

from control_plane import ControlPlane
from local_process import Process
from testbed import ROOT, TIMEOUT, free_port

sys.path.append(str(ROOT / "Tests/Documents"))

import pages

PAGE = "docs/how-to/vault.md"
TOOLS = ROOT / ".build/tools"
# Gives Vault the files of a Pod's service account.
IN_POD = """mount -t tmpfs none /var/run && mkdir -p /var/run/secrets/kubernetes.io &&
cp -r "$0" /var/run/secrets/kubernetes.io/serviceaccount && exec "$@"
"""


class VaultTests(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        text = subprocess.check_output([TOOLS / "kubectl", "kustomize", ROOT / "cluster/manifests/cortex-api/overlays/dev"])
        cls.objects = {(item["kind"], item["metadata"]["name"]): item for item in yaml.safe_load_all(text)}
        store = cls.objects["SecretStore", "vault"]
        cls.namespace, cls.store = store["metadata"]["namespace"], store["spec"]["provider"]["vault"]
        cls.auth = cls.store["auth"]["kubernetes"]
        cls.cluster = cls.enterClassContext(ControlPlane())
        for namespace in (cls.namespace, "vault"):
            cls.cluster.create("/api/v1/namespaces", {"metadata": {"name": namespace}})
        for (kind, _), item in cls.objects.items():
            if kind == "ServiceAccount":
                cls.cluster.create(f"/api/v1/namespaces/{cls.namespace}/serviceaccounts", item)
        cls.start_vault()
        cls.run_section("Prepare Vault")
        cls.run_section("Grant access")

    @classmethod
    def start_vault(cls):
        cls.cluster.create("/api/v1/namespaces/vault/serviceaccounts", {"metadata": {"name": "vault"}})
        cls.cluster.create("/apis/rbac.authorization.k8s.io/v1/clusterrolebindings", {
            "metadata": {"name": "vault"}, "roleRef": {"kind": "ClusterRole", "name": "system:auth-delegator"},
            "subjects": [{"kind": "ServiceAccount", "namespace": "vault", "name": "vault"}]})
        account = cls.cluster.folder / "serviceaccount"
        account.mkdir()
        (account / "token").write_text(cls.account_token("vault", "vault", []))
        (account / "ca.crt").write_text(cls.cluster.certificate)
        cls.address, cls.root = f"127.0.0.1:{free_port()}", secrets.token_hex()
        vault = Process("unshare", "--map-root-user", "--mount", "sh", "-c", IN_POD, account,
                        TOOLS / "vault", "server", "-dev", "-dev-no-store-token", f"-dev-listen-address={cls.address}",
                        f"-dev-root-token-id={cls.root}")
        cls.addClassCleanup(vault.stop)
        vault.wait_until(lambda: "Root Token:" in vault.output, "Vault is ready")
        # Only a development server starts with this engine.
        assert cls.request("DELETE", "sys/mounts/secret", cls.root)[0] == 204

    @classmethod
    def run_section(cls, heading):
        script = "\n".join(command.text for command in pages.commands(f"{PAGE}#{heading}"))
        script = script.replace("kubernetes.default.svc", f"127.0.0.1:{cls.cluster.port}")
        subprocess.run(["bash", "-euo", "pipefail", "-c", script], check=True, timeout=TIMEOUT, env={
            "PATH": f"{TOOLS}:{os.environ['PATH']}", "HOME": cls.cluster.folder, "VAULT_ADDR": f"http://{cls.address}",
            "VAULT_TOKEN": cls.root, "OPENAI_API_KEY": "sk-ours", "GITHUB_TOKEN": "ghp-ours"})

    @classmethod
    def account_token(cls, namespace, name, audiences):
        return cls.cluster.create(f"/api/v1/namespaces/{namespace}/serviceaccounts/{name}/token",
                                  {"spec": {"audiences": audiences, "expirationSeconds": 600}})["status"]["token"]

    @classmethod
    def request(cls, method, path, token="", body=None):
        request = urllib.request.Request(f"http://{cls.address}/v1/{path}", body and json.dumps(body).encode(),
                                         {"X-Vault-Token": token}, method=method)
        try:
            response = urllib.request.urlopen(request, timeout=TIMEOUT)
        except urllib.error.HTTPError as error:
            response = error
        with response:
            return response.status, json.loads(response.read() or "null")

    def setUp(self):
        self.run_section("Store the secrets")
        account = self.auth["serviceAccountRef"]
        self.account, self.audiences = account["name"], account.get("audiences", [])
        self.jwt = self.account_token(self.namespace, self.account, self.audiences)
        status, body = self.log_in(self.jwt)
        self.assertEqual(status, 200, body)
        self.token = body["auth"]["client_token"]

    def log_in(self, jwt):
        return self.request("PUT", f"auth/{self.auth['mountPath']}/login", body={"role": self.auth["role"], "jwt": jwt})

    def read(self, reference):
        """Returns the fields of a secret, or None if there is none."""
        self.assertEqual(self.store["version"], "v2")
        status, body = self.request("GET", f"{self.store['path']}/data/{reference['key']}", self.token)
        self.assertIn(status, (200, 404), body)
        return body["data"]["data"] if status == 200 else None

    def synchronized_secrets(self):
        """Returns the Secrets that the ExternalSecrets describe, by name."""
        found = {}
        for spec in (item["spec"] for (kind, _), item in self.objects.items() if kind == "ExternalSecret"):
            self.assertEqual(spec["secretStoreRef"], {"kind": "SecretStore", "name": "vault"})
            fields = found[spec["target"]["name"]] = {}
            for entry in spec.get("dataFrom", []):
                fields |= self.read(entry["extract"]) or {}
            for entry in spec.get("data", []):
                fields[entry["secretKey"]] = self.read(entry["remoteRef"])[entry["remoteRef"]["property"]]
        return found

    def test_the_gateway_receives_the_stored_values(self):
        found = self.synchronized_secrets()
        pod = self.objects["Deployment", "cortex-api"]["spec"]["template"]["spec"]
        (container,) = pod["containers"]
        mounts = {mount["name"]: mount["mountPath"] for mount in container["volumeMounts"]}
        files = {f"{mounts[volume['name']]}/{key}": value for volume in pod["volumes"] if "secret" in volume
                 for key, value in found[volume["secret"]["secretName"]].items()}
        received = {}
        for entry in container["env"]:
            if reference := entry.get("valueFrom", {}).get("secretKeyRef"):
                self.assertIn(reference["key"], (ROOT / PAGE).read_text(encoding="utf-8"))
                if reference["key"] in found[reference["name"]] or not reference.get("optional"):
                    received[entry["name"]] = found[reference["name"]][reference["key"]]
            elif entry["name"].endswith("_FILE"):
                received[entry["name"]] = files[entry["value"]]
        self.assertEqual(received, {"OPENAI_API_KEY_FILE": "sk-ours", "GITHUB_TOKEN": "ghp-ours"})

    def test_the_credentials_of_agents_are_optional(self):
        self.assertEqual(self.request("DELETE", "secret/metadata/cortex-api-agent", self.root)[0], 204)
        self.assertEqual(self.synchronized_secrets(), {"cortex-api": {"openai-api-key": "sk-ours"}, "cortex-api-agent": {}})

    def test_the_token_can_be_checked_and_revoked(self):
        # External Secrets takes a token with less than a minute left for an expired one.
        self.assertGreater(self.request("GET", "auth/token/lookup-self", self.token)[1]["data"]["ttl"], 60)
        self.assertEqual(self.request("PUT", "auth/token/revoke-self", self.token)[0], 204)
        self.assertEqual(self.request("GET", "secret/data/cortex-api", self.token)[0], 403)

    def test_other_paths_and_writes_are_refused(self):
        value = {"data": {"a": "b"}}
        for path in ("other", "cortex-api-other", "cortex-api/other"):
            with self.subTest(path):
                self.assertEqual(self.request("PUT", f"secret/data/{path}", self.root, value)[0], 200)
                self.assertEqual(self.request("GET", f"secret/data/{path}", self.token)[0], 403)
        self.assertEqual(self.request("LIST", "secret/metadata", self.token)[0], 403)
        for name in ("cortex-api", "cortex-api-agent"):
            self.assertEqual(self.request("PUT", f"secret/data/{name}", self.token, value)[0], 403)
            self.assertEqual(self.request("DELETE", f"secret/data/{name}", self.token)[0], 403)

    def test_other_service_accounts_are_refused(self):
        for namespace, name, error in ((self.namespace, "other", "service account name not authorized"),
                                       ("default", self.account, "namespace not authorized")):
            with self.subTest(f"{namespace}/{name}"):
                self.cluster.create(f"/api/v1/namespaces/{namespace}/serviceaccounts", {"metadata": {"name": name}})
                status, body = self.log_in(self.account_token(namespace, name, self.audiences))
                self.assertEqual((status, body.get("errors")), (403, [error]))

    def test_a_token_with_a_wrong_signature_is_refused(self):
        signature = self.account_token("vault", "vault", []).rpartition(".")[2]
        self.assertEqual(self.log_in(f"{self.jwt.rpartition('.')[0]}.{signature}")[0], 403)

    def test_tokens_for_vault_and_for_the_api_server_are_not_interchangeable(self):
        for_api_server = self.account_token(self.namespace, self.account, [])
        status, body = self.log_in(for_api_server)
        self.assertEqual(status, 403)
        self.assertIn("audience", body["errors"][0])
        for jwt, is_accepted in ((for_api_server, True), (self.jwt, False)):
            review = self.cluster.create("/apis/authentication.k8s.io/v1/tokenreviews", {"spec": {"token": jwt}})
            self.assertEqual(review["status"].get("authenticated", False), is_accepted)


if __name__ == "__main__":
    unittest.main()
