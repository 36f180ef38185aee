"""Claude and GPT on three clouds, with the Pod's identity. No cloud is run.

Each vendor's SDK sends one request directly, to a transport that records it. The plain SDK sends the same
one through the gateway, which reaches the real host name through a proxy. The identity services are scripted.
"""

import contextlib
import datetime
import json
import socket
import socketserver
import ssl
import subprocess
import threading
import unittest.mock
import urllib.parse

import anthropic
import botocore.auth
import botocore.awsrequest
import botocore.credentials
import httpx2
import openai
import openai.providers

import shapes
from costs import MESSAGES, CostCase
from scripted_server import ScriptedServer
from servers import CLIENT_KEY, Gateway

TOKEN = "token-of-the-pod"
AWS = botocore.credentials.Credentials("ASIAEXAMPLE", "secret-of-the-pod", "session-of-the-pod")
AWS_KEYS = {"aws_access_key": AWS.access_key, "aws_secret_key": AWS.secret_key, "aws_session_token": AWS.token,
            "aws_region": "eu-west-1"}
HOSTS = ["*.eu-west-1.api.aws", "*.eu-west-1.amazonaws.com", "*.googleapis.com", "*.services.ai.azure.com", "*.openai.azure.com"]
VERTEX = "aiplatform.googleapis.com/v1/projects/shop/locations"
# The headers that describe the client or the connection.
INCIDENTAL = {"accept", "accept-encoding", "connection", "content-length", "user-agent"}


class Tunnel(socketserver.StreamRequestHandler):
    """An HTTP proxy that connects every tunnel to the scripted cloud."""

    def handle(self):
        while self.rfile.readline().strip():
            pass
        self.wfile.write(b"HTTP/1.1 200 OK\r\n\r\n")
        with socket.create_connection(("127.0.0.1", self.server.target)) as cloud:
            threading.Thread(target=self.copy, args=(self.connection, cloud), daemon=True).start()
            self.copy(cloud, self.connection)

    @staticmethod
    def copy(source, destination):
        with contextlib.suppress(OSError):
            while data := source.recv(65536):
                destination.sendall(data)


def issue_credentials(request):
    """The metadata server of Google, the token endpoint of Entra ID, and the agent of EKS Pod Identity."""
    if request.path == "/aws":
        return 200, {}, {"AccessKeyId": AWS.access_key, "SecretAccessKey": AWS.secret_key, "Token": AWS.token}
    return 200, {}, {"access_token": TOKEN, "expires_in": 3600}


def message(client, model, **more):
    return client.beta.messages.create(model=model, max_tokens=9, messages=MESSAGES, betas=["a-beta"], **more)


def plain_message(client, model):
    return client.messages.create(model=model, max_tokens=9, messages=MESSAGES)


CLAUDE_CALLS = (plain_message, message, lambda client, model: message(client, model, stream=True),
                lambda client, model: client.messages.count_tokens(model=model, messages=MESSAGES))
GPT_CALLS = (lambda client, model: client.responses.create(model=model, input="Hi."),
             lambda client, model: client.responses.create(model=model, input="Hi.", stream=True))


class Clouds(CostCase):
    maxDiff = None

    def setUp(self):
        super().setUp()
        key, self.certificate = self.directory / "key.pem", self.directory / "certificate.pem"
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                        "-subj", "/CN=cloud", "-addext", "subjectAltName=" + ",".join(f"DNS:{host}" for host in HOSTS),
                        "-keyout", key, "-out", self.certificate], check=True, capture_output=True)
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(self.certificate, key)
        self.cloud = self.enterContext(ScriptedServer(lambda _: (200, {}, {"input_tokens": 1}), tls=tls))
        self.identity = self.enterContext(ScriptedServer(issue_credentials))
        self.proxy = self.enterContext(socketserver.ThreadingTCPServer(("127.0.0.1", 0), Tunnel))
        self.proxy.daemon_threads, self.proxy.target = True, self.cloud.port
        threading.Thread(target=self.proxy.serve_forever, args=[0.05], daemon=True).start()
        self.addCleanup(self.proxy.shutdown)
        (self.directory / "federated").write_text("token-of-the-service-account")

    def behind(self, *upstreams):
        entries = [{"name": str(index), "ca_file": str(self.certificate), **one} for index, one in enumerate(upstreams)]
        gateway = Gateway(
            self.provider, "--upstreams", self.write("upstreams", entries), STATIC_KEY="static",
            HTTPS_PROXY=f"http://127.0.0.1:{self.proxy.server_address[1]}",
            AWS_CONTAINER_CREDENTIALS_FULL_URI=f"{self.identity.url}/aws", GCE_METADATA_HOST=f"127.0.0.1:{self.identity.port}",
            AZURE_AUTHORITY_HOST=self.identity.url, AZURE_CLIENT_ID="client", AZURE_TENANT_ID="tenant",
            AZURE_FEDERATED_TOKEN_FILE=str(self.directory / "federated"))
        self.addCleanup(gateway.stop)
        return gateway

    def compare(self, make_client, model, base_url, **upstream):
        """Asserts that each kind of request is the same through the gateway as from the vendor's client."""
        direct = []

        def record(request):
            direct.append(request)
            return httpx2.Response(200, json={})

        vendor = make_client(http_client=httpx2.Client(transport=httpx2.MockTransport(record)))
        gateway = self.behind({"base_url": base_url, **upstream})
        is_gpt = isinstance(vendor, openai.OpenAI)
        client = self.openai(gateway, CLIENT_KEY) if is_gpt else self.anthropic(gateway)
        for index, call in enumerate(GPT_CALLS if is_gpt else CLAUDE_CALLS):
            with self.subTest(url=base_url, call=index):
                call(vendor, model)
                call(client, model)
                theirs, ours = direct[-1], self.cloud.requests[-1]
                self.assertEqual(f"https://{ours.headers['Host']}{ours.path}", str(theirs.url))
                self.assertEqual(json.loads(ours.body), json.loads(theirs.content))
                self.assertEqual(self.essential(ours.headers), self.essential(theirs.headers))
                if "x-amz-date" in ours.headers:
                    self.verify_signature(ours)

    @staticmethod
    def essential(headers):
        """Leaves out the time and the signature, but not the key, region and service that it names."""
        kept = {name.lower(): value for name, value in headers.items()
                if name.lower() not in INCIDENTAL and not name.lower().startswith("x-stainless")}
        if kept.pop("x-amz-date", None):
            key, _, *scope = kept["authorization"].partition(",")[0].split("/")
            kept["authorization"] = (key, *scope)
        return kept

    def verify_signature(self, request):
        fields = dict(field.split("=") for field in request.headers["Authorization"].split(" ", 1)[1].split(", "))
        _, _, region, service, _ = fields["Credential"].split("/")
        names = fields["SignedHeaders"].split(";")
        self.assertLessEqual({name.lower() for name in request.headers if name.lower().startswith("x-amz-")}, set(names))
        signed = botocore.awsrequest.AWSRequest(
            request.command, f"https://{request.headers['Host']}{request.path}", data=request.body,
            headers={name: request.headers[name] for name in names})
        time = datetime.datetime.strptime(request.headers["x-amz-date"], "%Y%m%dT%H%M%SZ")
        with unittest.mock.patch("botocore.auth.get_current_datetime", return_value=time):
            botocore.auth.SigV4Auth(AWS, service, region).add_auth(signed)
        self.assertEqual(request.headers["Authorization"], signed.headers["Authorization"])

    def azure_scopes(self):
        return {urllib.parse.parse_qs(request.body.decode())["scope"][0] for request in self.identity.requests}

    def test_claude_on_bedrock(self):
        self.compare(lambda **more: anthropic.AnthropicBedrockMantle(**AWS_KEYS, **more), "anthropic.claude-opus-5-5",
                     "https://bedrock-mantle.eu-west-1.api.aws/anthropic/v1")
        self.assertEqual(len(self.identity.requests), 1)

    def test_claude_platform_on_aws(self):
        self.compare(lambda **more: anthropic.AnthropicAWS(**AWS_KEYS, workspace_id="wrkspc_1", **more), "claude-opus-5-5",
                     "https://aws-external-anthropic.eu-west-1.api.aws/v1", headers={"anthropic-workspace-id": "wrkspc_1"})

    def test_gpt_on_bedrock(self):
        hosts = {"mantle": "bedrock-mantle.eu-west-1.api.aws", "runtime": "bedrock-runtime.eu-west-1.amazonaws.com"}
        for endpoint, host in hosts.items():
            provider = openai.providers.bedrock(endpoint=endpoint, region="eu-west-1", access_key_id=AWS.access_key,
                                                secret_access_key=AWS.secret_key, session_token=AWS.token)
            self.compare(lambda **more: openai.OpenAI(provider=provider, **more), "openai.gpt-6.2-sol", f"https://{host}/openai/v1")

    def test_claude_on_vertex(self):
        for region, prefix in ("global", ""), ("us-east5", "us-east5-"):
            self.compare(lambda **more: anthropic.AnthropicVertex(project_id="shop", region=region, access_token=TOKEN, **more),
                         "claude-haiku-4-5@20251001", f"https://{prefix}{VERTEX}/{region}/publishers/anthropic")

    def test_gpt_on_vertex(self):
        provider = openai.providers.vertex(project="shop", location="global", token_provider=lambda: TOKEN)
        self.compare(lambda **more: openai.OpenAI(provider=provider, **more), "gpt-6.2-sol",
                     f"https://{VERTEX}/global/publishers/openai/v1")

    def test_claude_on_azure(self):
        self.compare(lambda **more: anthropic.AnthropicFoundry(resource="shop", azure_ad_token_provider=lambda: TOKEN, **more),
                     "claude-opus-5-5", "https://shop.services.ai.azure.com/anthropic/v1")
        self.assertEqual(self.azure_scopes(), {"https://ai.azure.com/.default"})

    def test_gpt_on_azure(self):
        url = "https://shop.openai.azure.com"
        self.compare(lambda **more: openai.OpenAI(base_url=f"{url}/openai/v1", api_key=lambda: TOKEN, **more),
                     "gpt-6.2-sol", f"{url}/openai/v1")
        self.compare(lambda **more: openai.AzureOpenAI(azure_endpoint=url, api_version="2025-04-01-preview",
                                                       azure_ad_token=TOKEN, **more),
                     "gpt-6.2-sol", url, type="azure", api_version="2025-04-01-preview")
        self.assertEqual(self.azure_scopes(), {"https://cognitiveservices.azure.com/.default"})

    def test_a_static_key_replaces_the_identity(self):
        self.compare(lambda **more: anthropic.AnthropicFoundry(resource="shop", api_key="static", **more),
                     "claude-opus-5-5", "https://shop.services.ai.azure.com/anthropic/v1", key_env="STATIC_KEY")
        self.compare(lambda **more: anthropic.AnthropicBedrockMantle(aws_region="eu-west-1", api_key="static", **more),
                     "claude-opus-5-5", "https://bedrock-mantle.eu-west-1.api.aws/anthropic/v1", key_env="STATIC_KEY")
        self.assertEqual(self.identity.requests, [])

    def test_an_unknown_host_gets_no_token(self):
        self.provider.enqueue(shapes.buffered({}))
        self.chat(self.behind({"base_url": self.provider.url, "type": "azure"}), model="m")
        self.assertIsNone(self.provider.request().value("authorization"))
        self.assertEqual(self.identity.requests, [])

    def test_a_path_with_escapes_and_a_query_are_signed_without_the_clients_headers(self):
        gateway = self.behind({"base_url": "https://bedrock-mantle.eu-west-1.api.aws/openai/v1"})
        forged = {"X_Amz_Date": "19700101T000000Z", "X_Amz_Other": "1"}
        self.wire(gateway).request("GET", "/v1/models/a%3Ab?z=1&a=b%20c", **forged).response()
        self.verify_signature(self.cloud.requests[0])

    def test_a_translated_request_has_the_version_that_vertex_knows(self):
        gateway = self.behind({"base_url": f"https://{VERTEX}/global/publishers/anthropic"})
        self.wire(gateway).post("/v1/responses", {"model": "../../other/m", "input": "Hi."}).response()
        request = self.cloud.requests[-1]
        self.assertEqual(json.loads(request.body)["anthropic_version"], "vertex-2023-10-16")
        self.assertTrue(request.path.endswith("/anthropic/models/..%2F..%2Fother%2Fm:rawPredict"), request.path)

    def test_an_upstream_without_credentials_fails_over_and_logs_why(self):
        self.identity.respond = lambda _: (403, {}, {"error": "no_identity"})
        gateway = self.behind({"base_url": f"https://{VERTEX}/global/publishers/openai/v1", "max_concurrent": 1},
                              {"base_url": self.provider.url})
        for _ in range(2):
            self.assertEqual(self.chat(gateway).choices[0].message.content, shapes.TEXT)
        self.assertEqual(self.cloud.requests, [])
        self.assertIn("the cloud identity gave no credentials", gateway.output)
        self.assertIn("no_identity", gateway.output)
