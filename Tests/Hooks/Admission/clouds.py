"""Real registries under the host names of ECR, Artifact Registry and ACR.

The identity services are stand-ins, which check requests as the providers document them. The webhook reaches all HTTPS
hosts through `HTTPS_PROXY`, so it needs no option that names them.
"""

import base64
import collections
import contextlib
import hashlib
import json
import pathlib
import ssl
import tempfile
import time
from urllib.parse import parse_qsl, urlsplit

from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, utils

import http_client
from control_plane import self_signed_certificate
from fault_proxy import FaultProxy, read_connect
from local_process import Process
from scripted_server import ScriptedServer
from testbed import free_port

ECR, GOOGLE, AZURE = "123456789012.dkr.ecr.eu-west-1.amazonaws.com", "europe-docker.pkg.dev", "ours.azurecr.io"
STS, ECR_API, ENTRA = "sts.eu-central-1.amazonaws.com", "api.ecr.eu-west-1.amazonaws.com", "login.microsoftonline.com"
# Public addresses, which pass the SSRF guard without DNS. The proxy never connects to them.
STORAGE, STRANGER = "93.184.216.34", "93.184.216.35"
HOSTS = (ECR, GOOGLE, AZURE, STS, ECR_API, ENTRA, STORAGE, STRANGER)

ROLE, AUDIENCE = "arn:aws:iam::123456789012:role/webhook", "https://containerregistry.azure.net"
KEYS = {"AccessKeyId": "key-id", "SecretAccessKey": "key", "Token": "session", "Expiration": "2099-01-01T00:00:00Z"}
LOGINS = {GOOGLE: "oauth2accesstoken:google-token", AZURE: "00000000-0000-0000-0000-000000000000:refresh-token"}
# The user AWS with the password "secret".
HTPASSWD = "AWS:$2b$04$Zm6vDkYG14m8iplTnOzi/uASnVs2Ia1IOCclCE/LxczngTKnmtyr.\n"
OCI = "application/vnd.oci.image"

Request = collections.namedtuple("Request", "method host target headers body")
REFUSED = 403, {}, {"error": "refused"}


def encoded(text):
    return base64.b64encode(text.encode()).decode()


def fetch(port, method, target, headers, body=None):
    response = http_client.request(method, f"http://127.0.0.1:{port}{target}", body, headers)
    return response.status, dict(response.headers), response.body


class Clouds(contextlib.ExitStack):
    """All registries have the same images, and redirect requests for blobs to STORAGE.

    ECR asks for a password. The others ask for tokens, and give anonymous ones for the repository `public`.
    """

    def __init__(self):
        super().__init__()
        self.folder = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory(prefix="clouds-")))
        # For a host without a name, the client compares the certificate with the address of its peer, the proxy.
        self.certificate = self_signed_certificate(self.folder, *HOSTS, "127.0.0.1")
        (self.folder / "htpasswd").write_text(HTPASSWD)
        (self.folder / "token").write_text("pod-token\n")
        self.requests = []
        self.anonymous_tokens = set()
        redirect = {"storage": [{"name": "redirect", "options": {"baseurl": f"https://{STORAGE}"}}]}
        self._open = self._start_registry()
        self._basic = self._start_registry(middleware=redirect, auth={
            "htpasswd": {"realm": "ecr", "path": f"{self.folder}/htpasswd"}})
        self._bearer = self._start_registry(middleware=redirect, auth={"token": {
            "autoredirect": True, "realm": "unused", "service": "registry", "issuer": "test",
            "rootcertbundle": f"{self.folder}/tls.crt"}})

        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(self.folder / "tls.crt", self.folder / "tls.key")
        hosts = self.enter_context(ScriptedServer(self._respond, tls=tls))
        # The proxy leads to all HTTPS hosts. The metadata server uses plain HTTP.
        self.proxy = self.enter_context(FaultProxy(lambda client: read_connect(client) and hosts.port)).address
        self.metadata = f"127.0.0.1:{self.enter_context(ScriptedServer(self._respond)).port}"

    def _start_registry(self, **settings):
        port = free_port()
        path = self.folder / f"{port}.json"
        path.write_text(json.dumps({"version": "0.1", "http": {"addr": f"127.0.0.1:{port}"}, **settings,
                                    "storage": {"filesystem": {"rootdirectory": str(self.folder)}}}))
        self.enter_context(Process("docker-registry", "serve", path)).wait_for_log("listening on")
        return port

    def push(self, repository, entrypoint):
        """Pushes an index for two platforms with the tag 1, and returns its digest."""
        def put(target, media_type, content):
            data = json.dumps(content).encode()
            digest = f"sha256:{hashlib.sha256(data).hexdigest()}"
            status, _, reply = fetch(self._open, "PUT", target + digest * target.endswith(("=", "/")),
                                     {"Content-Type": media_type}, data)
            assert status == 201, reply
            return {"mediaType": media_type, "digest": digest, "size": len(data)}

        manifests = []
        for platform in ({"os": "linux", "architecture": name} for name in ("amd64", "arm64")):
            location = fetch(self._open, "POST", f"/v2/{repository}/blobs/uploads/", {})[1]["Location"]
            upload = location.removeprefix(f"http://127.0.0.1:{self._open}")
            config = put(f"{upload}&digest=", f"{OCI}.config.v1+json", {
                **platform, "config": {"Entrypoint": entrypoint}, "rootfs": {"type": "layers", "diff_ids": []}})
            manifests.append({"platform": platform, **put(f"/v2/{repository}/manifests/", f"{OCI}.manifest.v1+json", {
                "schemaVersion": 2, "config": config, "layers": []})})
        return put(f"/v2/{repository}/manifests/1", f"{OCI}.index.v1+json",
                   {"schemaVersion": 2, "manifests": manifests})["digest"]

    def _respond(self, call):
        request = Request(call.command, call.headers["Host"], call.path, call.headers, call.body.decode())
        self.requests.append(request)
        url = urlsplit(request.target)
        fields = dict(parse_qsl(request.body or url.query))
        if request.host == self.metadata:
            return self._metadata(request, url.path, fields)
        if request.host in (STS, ECR_API, ENTRA):
            return {STS: self._sts, ECR_API: self._ecr, ENTRA: self._entra}[request.host](request, fields)
        if request.host == STORAGE:
            return 200, {}, (self.folder / url.path.lstrip("/")).read_bytes()
        if url.path == "/oauth2/exchange":
            expected = {"grant_type": "access_token", "service": request.host, "access_token": "entra-token"}
            return (200, {}, {"refresh_token": "refresh-token"}) if fields == expected else REFUSED
        if url.path == "/auth/token":
            return self._registry_token(request, fields)
        # These repositories send the client to another host, which docker-registry cannot do.
        if url.path.startswith("/v2/foreign-realm/"):
            other = GOOGLE if request.host == STRANGER else STRANGER
            return 401, {"WWW-Authenticate": f'Bearer realm="https://{other}/auth/token"'}, {}
        if url.path.startswith("/v2/moved/"):
            other = ECR if request.host == STRANGER else STRANGER
            return 307, {"Location": f"https://{other}{url.path.replace('moved', 'app')}"}, {}
        port = self._basic if request.host in (ECR, STRANGER) else self._bearer
        return fetch(port, request.method, request.target, dict(request.headers))

    def _registry_token(self, request, fields):
        name = fields["scope"].split(":")[1]
        has_login = request.headers["Authorization"] == f"Basic {encoded(LOGINS.get(request.host, ''))}"
        is_allowed = name == "public" or has_login and name != "forbidden"
        claims = {"iss": "test", "aud": "registry", "exp": int(time.time()) + 3600,
                  "access": [{"type": "repository", "name": name, "actions": ["pull"] * is_allowed}]}
        token = self._signed(claims)
        if not has_login:
            self.anonymous_tokens.add(f"Bearer {token}")
        return 200, {}, {"token": token}

    def _signed(self, claims):
        """Returns a JSON Web Token."""
        def part(data):
            return base64.urlsafe_b64encode(data).decode().rstrip("=")

        header = {"typ": "JWT", "alg": "ES256", "x5c": ["".join(self.certificate.splitlines()[1:-1])]}
        text = ".".join(part(json.dumps(each).encode()) for each in (header, claims))
        key = serialization.load_pem_private_key((self.folder / "tls.key").read_bytes(), None)
        numbers = utils.decode_dss_signature(key.sign(text.encode(), ec.ECDSA(hashes.SHA256())))
        return f"{text}.{part(b''.join(number.to_bytes(32, 'big') for number in numbers))}"

    def _metadata(self, request, path, fields):
        headers, roles = request.headers, "/latest/meta-data/iam/security-credentials/"
        if path == "/computeMetadata/v1/instance/service-accounts/default/token":
            reply = headers["Metadata-Flavor"] == "Google" and {"access_token": "google-token", "expires_in": 3599}
        elif path == "/metadata/identity/oauth2/token":
            expected = {"api-version": "2018-02-01", "resource": AUDIENCE, "client_id": "client"}
            reply = headers["Metadata"] == "true" and fields == expected and {
                "access_token": "entra-token", "expires_in": "86399"}
        elif path == "/v1/credentials":
            reply = headers["Authorization"] == "pod-token" and KEYS
        elif (request.method, path) == ("PUT", "/latest/api/token"):
            reply = b"metadata-token"
        else:
            reply = headers["X-aws-ec2-metadata-token"] == "metadata-token" and {
                roles: b"node", f"{roles}node": KEYS}.get(path)
        return (200, {}, reply) if reply else REFUSED

    def _sts(self, _, fields):
        if (fields["Action"], fields["RoleArn"], fields["WebIdentityToken"]) != (
                "AssumeRoleWithWebIdentity", ROLE, "pod-token"):
            return 403, {}, b"<ErrorResponse><Error><Code>AccessDenied</Code></Error></ErrorResponse>"
        keys = "".join(f"<{name}>{value}</{name}>" for name, value in KEYS.items()).replace("Token>", "SessionToken>")
        return 200, {}, (f"<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials>{keys}"
                         "</Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>").encode()

    def _ecr(self, request, _):
        """Compares the signature with botocore's."""
        signed = AWSRequest("POST", f"https://{ECR_API}/", data=request.body, headers={
            "Content-Type": "application/x-amz-json-1.1", "X-Amz-Date": request.headers["X-Amz-Date"],
            "X-Amz-Security-Token": KEYS["Token"],
            "X-Amz-Target": "AmazonEC2ContainerRegistry_V20150921.GetAuthorizationToken"})
        signed.context["timestamp"] = request.headers["X-Amz-Date"]
        signer = SigV4Auth(Credentials(KEYS["AccessKeyId"], KEYS["SecretAccessKey"]), "ecr", "eu-west-1")
        signature = signer.signature(signer.string_to_sign(signed, signer.canonical_request(signed)), signed)
        if not request.headers["Authorization"].endswith(f"Signature={signature}"):
            return 400, {}, {"__type": "InvalidSignatureException"}
        return 200, {}, {"authorizationData": [
            {"authorizationToken": encoded("AWS:secret"), "expiresAt": time.time() + 12 * 3600}]}

    def _entra(self, request, fields):
        expected = {"grant_type": "client_credentials", "client_id": "client", "client_assertion": "pod-token",
                    "client_assertion_type": "urn:ietf:params:oauth:client-assertion-type:jwt-bearer",
                    "scope": f"{AUDIENCE}/.default"}
        if (request.target, fields) != ("/tenant/oauth2/v2.0/token", expected):
            return REFUSED
        return 200, {}, {"access_token": "entra-token", "expires_in": 3599}
