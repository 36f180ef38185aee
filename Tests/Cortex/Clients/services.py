"""Fake GitHub, Slack and Google APIs on one local port. They check credentials like the real ones.
"""

import base64
import json
import time
import urllib.parse

from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import padding, rsa

from agents import Pages, Site

GITHUB_TOKEN, SLACK_TOKEN = "ghp_s3cret", "xoxb-s3cret"
EMAIL = "reader@project.iam.gserviceaccount.com"
COMMENTS = [
    {"id": number, "user": {"login": "bob"}, "created_at": "2027-01-02T03:04:05Z",
     "body": f"comment {number}"} for number in range(1, 251)]


class Services(Site):
    def __init__(self):
        self.key = rsa.generate_private_key(65537, 2048)
        self.busy = False
        super().__init__(Handler)

    @property
    def key_file(self):
        """The service account's key file."""
        return json.dumps({
            "type": "service_account", "private_key_id": "k1", "client_email": EMAIL,
            "token_uri": f"{self.url}/token",
            "private_key": self.key.private_bytes(
                serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8,
                serialization.NoEncryption()).decode()})


class Handler(Pages):
    def do_GET(self):
        self.server.seen.append((self.path, dict(self.headers)))
        self.url = urllib.parse.urlsplit(self.path)
        self.query = dict(urllib.parse.parse_qsl(self.url.query))
        if self.url.path.startswith("/api/v3/"):
            return self.github(self.url.path.removeprefix("/api/v3"))
        if self.url.path.startswith("/drive/v3/files/"):
            return self.drive(self.url.path.removeprefix("/drive/v3/files/"))
        if self.url.path.startswith("/api/"):
            return self.slack(self.url.path.removeprefix("/api/"))
        self.json({"message": "no such thing"}, 404)

    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"])).decode()
        self.form = dict(urllib.parse.parse_qsl(body))
        if self.path == "/token":
            return self.token()
        self.json({"message": "no such thing"}, 404)

    def json(self, value, status=200, **headers):
        self.respond(("application/json", json.dumps(value)), status, **headers)

    def has(self, token):
        return self.headers["Authorization"] == f"Bearer {token}"

    def github(self, path):
        if not self.has(GITHUB_TOKEN) or not self.headers["User-Agent"]:
            return self.json({"message": "Bad credentials"}, 401)
        if self.server.busy:
            return self.json({"message": "API rate limit exceeded"}, 403, **{
                "X-RateLimit-Remaining": 0, "X-RateLimit-Reset": int(time.time()) + 600})
        if page := self.server.pages.get(path):
            return page(self)
        if path == "/repos/o/r/issues/7":
            return self.json({
                "title": "It breaks", "state": "open", "body": "Always.",
                "user": {"login": "ann"}, "created_at": "2027-01-01T00:00:00Z"})
        if path == "/repos/o/r/issues/7/comments":
            size, page = int(self.query["per_page"]), int(self.query["page"])
            last = -(-len(COMMENTS) // size)
            link = f"<{self.server.url}{self.url.path}?per_page={size}&page={last}>; rel=\"last\""
            return self.json(COMMENTS[(page - 1) * size:page * size], Link=link)
        self.json({"message": "Not Found"}, 404)

    def slack(self, method):
        if not self.has(SLACK_TOKEN):
            return self.json({"ok": False, "error": "not_authed"})
        if method == "conversations.info":
            return self.json({"ok": True, "channel": {
                "name": "general", "is_private": self.query["channel"] != "C1"}})
        if method == "conversations.replies":
            return self.json({"ok": True, "messages": [
                {"type": "message", "ts": self.query["ts"], "user": "U1",
                 "text": "Lunch at &lt;one&gt;?"}]})
        if method == "users.info":
            return self.json({"ok": True, "user": {"id": "U1", "profile": {"display_name": "Ann"}}})
        self.json({"ok": False, "error": "unknown_method"})

    def token(self):
        """Issues an access token for a JWT signed by the service account (RFC 7523)."""
        head, claims, signature = self.form.get("assertion", "..").split(".")
        try:
            self.server.key.public_key().verify(
                decoded(signature), f"{head}.{claims}".encode(), padding.PKCS1v15(), hashes.SHA256())
            jwt = json.loads(decoded(claims))
            assert jwt["iss"] == EMAIL and jwt["aud"] == f"{self.server.url}/token"
            assert abs(jwt["iat"] - time.time()) < 60 and jwt["exp"] <= jwt["iat"] + 3600
            assert self.form["grant_type"] == "urn:ietf:params:oauth:grant-type:jwt-bearer"
        except (AssertionError, InvalidSignature):
            return self.json({"error": "invalid_grant"}, 400)
        self.json({"access_token": "ya29.s3cret", "expires_in": 3599, "token_type": "Bearer"})

    def drive(self, path):
        if not self.has("ya29.s3cret"):
            return self.json({"error": {"code": 401, "message": "Invalid Credentials"}}, 401)
        if path == "1abcdefghijklmnopqrstuvwxyz":
            return self.json({
                "name": "Plan", "mimeType": "application/vnd.google-apps.document",
                "modifiedTime": "2027-01-02T03:04:05Z"})
        if path == "1abcdefghijklmnopqrstuvwxyz/export" and self.query["mimeType"] == "text/markdown":
            return self.respond(("text/markdown", "First **bread**, then butter."))
        self.json({"error": {"code": 404, "message": "File not found"}}, 404)


def decoded(text):
    return base64.urlsafe_b64decode(text + "=" * (-len(text) % 4))
