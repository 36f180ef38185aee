"""Fake GitHub, Slack and Google APIs on one local port. They check credentials like the real ones.
"""

import base64
import json
import time
import urllib.parse

from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import padding, rsa

from agents import Site, response

GITHUB_TOKEN, SLACK_TOKEN = "ghp_s3cret", "xoxb-s3cret"
EMAIL = "reader@project.iam.gserviceaccount.com"
COMMENTS = [
    {"id": number, "user": {"login": "bob"}, "created_at": "2027-01-02T03:04:05Z",
     "body": f"comment {number}"} for number in range(1, 251)]


class Services(Site):
    def __init__(self):
        self.key = rsa.generate_private_key(65537, 2048)
        self.busy = False
        super().__init__()

    @property
    def key_file(self):
        """The service account's key file."""
        return json.dumps({
            "type": "service_account", "private_key_id": "k1", "client_email": EMAIL,
            "token_uri": f"{self.url}/token",
            "private_key": self.key.private_bytes(
                serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8,
                serialization.NoEncryption()).decode()})

    def serve(self, request):
        url = urllib.parse.urlsplit(request.path)
        query = dict(urllib.parse.parse_qsl(url.query))
        if (request.command, request.path) == ("POST", "/token"):
            return self.token(dict(urllib.parse.parse_qsl(request.body.decode())))
        for prefix, api in (("/api/v3/", self.github), ("/drive/v3/files/", self.drive), ("/api/", self.slack)):
            if request.command == "GET" and url.path.startswith(prefix):
                return api(request, url.path.removeprefix(prefix), query)
        return 404, {}, {"message": "no such thing"}

    def github(self, request, path, query):
        if not has_token(request, GITHUB_TOKEN) or not request.headers["User-Agent"]:
            return 401, {}, {"message": "Bad credentials"}
        if self.busy:
            headers = {"X-RateLimit-Remaining": 0, "X-RateLimit-Reset": int(time.time()) + 600}
            return 403, headers, {"message": "API rate limit exceeded"}
        if page := self.pages.get(f"/{path}"):
            return page(request)
        if path == "repos/o/r/issues/7":
            return 200, {}, {
                "title": "It breaks", "state": "open", "body": "Always.",
                "user": {"login": "ann"}, "created_at": "2027-01-01T00:00:00Z"}
        if path == "repos/o/r/issues/7/comments":
            size, page = int(query["per_page"]), int(query["page"])
            last = -(-len(COMMENTS) // size)
            link = f'<{self.url}/api/v3/{path}?per_page={size}&page={last}>; rel="last"'
            return 200, {"Link": link}, COMMENTS[(page - 1) * size:page * size]
        return 404, {}, {"message": "Not Found"}

    def slack(self, request, method, query):
        if not has_token(request, SLACK_TOKEN):
            return 200, {}, {"ok": False, "error": "not_authed"}
        if method == "conversations.info":
            return 200, {}, {"ok": True, "channel": {"name": "general", "is_private": query["channel"] != "C1"}}
        if method == "conversations.replies":
            return 200, {}, {"ok": True, "messages": [
                {"type": "message", "ts": query["ts"], "user": "U1", "text": "Lunch at &lt;one&gt;?"}]}
        if method == "users.info":
            return 200, {}, {"ok": True, "user": {"id": "U1", "profile": {"display_name": "Ann"}}}
        return 200, {}, {"ok": False, "error": "unknown_method"}

    def token(self, form):
        """Issues an access token for a JWT signed by the service account (RFC 7523)."""
        head, claims, signature = form.get("assertion", "..").split(".")
        try:
            self.key.public_key().verify(
                decoded(signature), f"{head}.{claims}".encode(), padding.PKCS1v15(), hashes.SHA256())
            jwt = json.loads(decoded(claims))
            assert jwt["iss"] == EMAIL and jwt["aud"] == f"{self.url}/token"
            assert abs(jwt["iat"] - time.time()) < 60 and jwt["exp"] <= jwt["iat"] + 3600
            assert form["grant_type"] == "urn:ietf:params:oauth:grant-type:jwt-bearer"
        except (AssertionError, InvalidSignature):
            return 400, {}, {"error": "invalid_grant"}
        return 200, {}, {"access_token": "ya29.s3cret", "expires_in": 3599, "token_type": "Bearer"}

    def drive(self, request, path, query):
        if not has_token(request, "ya29.s3cret"):
            return 401, {}, {"error": {"code": 401, "message": "Invalid Credentials"}}
        if path == "1abcdefghijklmnopqrstuvwxyz":
            return 200, {}, {
                "name": "Plan", "mimeType": "application/vnd.google-apps.document",
                "modifiedTime": "2027-01-02T03:04:05Z"}
        if path == "1abcdefghijklmnopqrstuvwxyz/export" and query["mimeType"] == "text/markdown":
            return response("text/markdown", "First **bread**, then butter.")
        return 404, {}, {"error": {"code": 404, "message": "File not found"}}


def has_token(request, token):
    return request.headers["Authorization"] == f"Bearer {token}"


def decoded(text):
    return base64.urlsafe_b64decode(text + "=" * (-len(text) % 4))
