"""The `dev` overlays of cortex-api and http-kvs, behind real Envoy with their inbound rules, and without it."""

import json
import os
import subprocess
import sys
import sysconfig
import tempfile
import unittest

import http_client
from inbound_proxy import InboundProxy, overlay, recorded, translated
from local_process import Process
from testbed import PROGRAMS, ROOT, TIMEOUT, free_port

sys.path.append(str(ROOT / "Tests/Cortex/Clients"))

import shapes
from issuer import Issuer
from provider import Provider
from servers import SERVER, Gateway

PROMPT = json.dumps({"model": "gpt-4.1", "messages": [{"role": "user", "content": "Hello."}]}).encode()
ADA = "ada@example.com"
FORGED = {"X-Auth-Request-User": "root", "X-Auth-Request-Team": "admins"}


class MeshCase(unittest.TestCase):
    def setUp(self):
        self.directory = self.enterContext(tempfile.TemporaryDirectory(ignore_cleanup_errors=True))
        self.issuer = self.enterContext(Issuer())
        self.issuer.name = overlay(self.component, "request_authentication")["spec"]["jwtRules"][0]["issuer"]

    def proxy(self, target):
        return self.enterContext(InboundProxy(self.component, target, self.issuer.keys, self.directory)).address


class Cortex(MeshCase):
    component = "cortex-api"

    def setUp(self):
        super().setUp()
        self.provider = Provider()
        self.addCleanup(self.provider.stop)
        self.keys("team", "staff")
        self.keys("team", "admins")
        self.key, self.token = self.keys("create", "--owner=ci", "--team=staff"), self.issuer.token(email=ADA, team="staff")
        container, = overlay(self.component, "patches/cortex_api")["spec"]["template"]["spec"]["containers"]
        variables = {entry["name"]: entry["value"] for entry in container["env"] if entry["name"] != "REDIS_ADDRESS"}
        self.gateway = self.serve(**variables | {"JWT_KEYS": f"{self.issuer.url}/keys?p=1"})
        self.addresses = self.proxy(self.gateway.address), self.gateway.address

    def keys(self, *arguments):
        return subprocess.check_output([SERVER, "keys", *arguments], cwd=self.directory, text=True).strip()

    def serve(self, **variables):
        return self.enterContext(Gateway(self.provider, **variables | {"API_KEYS_FILE": f"{self.directory}/keys.json"}))

    def status(self, address, headers):
        return http_client.request("POST", f"http://{address}/v1/chat/completions", PROMPT, headers).status

    def callers(self, count):
        self.gateway.wait_until(lambda: len(self.gateway.log("request")) >= count, "all requests are logged")
        return {(line.get("user"), line.get("team")) for line in self.gateway.log("request") if line["status"] == "200"}

    def test_keys_and_tokens_work_in_each_header_and_forged_headers_change_nothing(self):
        for address in self.addresses:
            for secret, status in (self.key, 200), (self.token, 200), ("", 401), (self.issuer.token(email=ADA), 403):
                bearer, plain = {"Authorization": f"Bearer {secret}"}, {"x-api-key": secret}
                for headers in bearer, plain, {"api-key": secret}, bearer | plain:
                    self.assertEqual([self.status(address, headers | more) for more in ({}, FORGED)], [status] * 2)
            self.assertEqual(self.status(address, {"X-Mesh-Token": self.token}), 401)
        self.assertEqual(self.callers(66), {("ci", "staff"), (ADA, "staff")})

    def test_a_preflight_reaches_the_gateway(self):
        for address in self.addresses:
            response = http_client.request("OPTIONS", f"http://{address}/v1/chat/completions", headers={
                "Origin": "https://app.example", "Access-Control-Request-Method": "POST"})
            self.assertEqual((response.status, response.headers["access-control-allow-origin"]), (204, "*"))

    def test_a_pod_of_the_earlier_overlay_gets_no_forged_header_during_the_rollout(self):
        earlier = self.serve(TRUST_USER_HEADER="true", TEAM_HEADER="X-Auth-Request-Team")
        self.assertEqual([self.status(address, FORGED) for address in (earlier.address, self.proxy(earlier.address))], [200, 401])

    def test_claude_code_signs_in_with_an_api_key_helper(self):
        self.provider.script_model("local", lambda request: shapes.chat("Paris")(request) if "chat" in request.path
                                   else shapes.buffered(b"404 page not found", 404, kind="text/plain"))
        for address in self.addresses:
            for secret in self.token, self.key:
                done = subprocess.run(
                    [f"{sysconfig.get_path('purelib')}/claude_agent_sdk/_bundled/claude", "-p", "Name a city.", "--model=local",
                     "--settings", json.dumps({"apiKeyHelper": f"echo {secret}"})], cwd=self.directory, env={
                        "HOME": self.directory, "PATH": os.defpath, "ANTHROPIC_BASE_URL": f"http://{address}",
                        "CLAUDE_CODE_DISABLE_NONESSENTIAL_TRAFFIC": "1", "CLAUDE_CODE_MAX_RETRIES": "0"},
                    stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=TIMEOUT)
                self.assertEqual(done.stdout.strip(), "Paris", done.stderr)
        self.assertEqual(self.callers(4), {("ci", "staff"), (ADA, "staff")})


class KeyValueStore(MeshCase):
    component = "http-kvs"

    def test_the_translation_of_the_unchanged_rules_is_that_of_istio(self):
        self.assertEqual(translated(self.component), recorded(self.component))

    def test_only_a_token_passes_the_proxy(self):
        address = f"127.0.0.1:{free_port()}"
        server = self.enterContext(Process(
            PROGRAMS / "http-kvs", f"--address={address}", "--monitor-address=127.0.0.1:0", "--allow-anonymous",
            f"--store={self.directory}/values"))
        server.wait_until(lambda: http_client.get(f"http://{address}/key").status == 404, "http-kvs is listening")
        url = f"http://{self.proxy(address)}/key"
        valid, other = ({"Authorization": f"Bearer {self.issuer.token(aud=name)}"} for name in ("http-kvs", "cortex-api"))
        basic = {"Authorization": "Basic YTpi"}
        self.assertEqual([http_client.get(url, headers).status for headers in (valid, other, FORGED, basic)],
                         [404, 403, 403, 403])
