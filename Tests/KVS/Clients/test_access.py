"""Authentication, the rights of tokens, and what browsers may do."""

import json
import urllib.request

from servers import ServerTest, basic, bearer
from testbed import PROGRAMS, TIMEOUT, free_port


class Tokens(ServerTest):
    def test_the_access_log_names_the_credential_and_the_client(self):
        tokens = [{"token": "s3cret-a", "name": "ci", "rights": ["read", "write"]}, {"token": "s3cret-b", "rights": ["read"]}]
        server = self.start_with_tokens("--access-log", tokens=tokens)
        server.request("PUT", "/a", b"x", bearer("s3cret-a"))
        server.request("MOVE", "/a", headers=basic("s3cret-a") | {"Destination": "/b", "X-Forwarded-For": "192.0.2.7"})
        server.request("GET", "/b", headers=bearer("s3cret-b"))
        server.request("GET", "/b", headers=bearer("s3cret-c"))

        def lines():
            found = [line for line in map(json.loads, server.output.splitlines()) if "key" in line]
            return len(found) == 4 and found

        names = "method", "credential", "client", "destination", "forwarded_for"
        self.assertCountEqual([[line.get(name) for name in names] for line in server.wait_until(lines, "all are logged")], [
            ["PUT", "ci", "127.0.0.1", None, None], ["MOVE", "ci", "127.0.0.1", "b", "192.0.2.7"],
            ["GET", "entry 2", "127.0.0.1", None, None], ["GET", "unknown", "127.0.0.1", None, None]])
        self.assertNotIn("s3cret", server.output)

    def test_rights_apply_per_method_and_prefix(self):
        tokens = [{"token": token, "prefix": "a/", "rights": [right]}
                  for token, right in (("reader", "read"), ("writer", "write"), ("lister", "list"))]
        tokens.append({"token": "owner", "rights": ["read", "write", "list"]})
        server = self.start_with_tokens(tokens=tokens)
        for method, path, statuses in (
            ("PUT", "/a/v", {"owner": 200, "writer": 200, "reader": 403, "lister": 403, "nobody": 401, None: 401}),
            ("PUT", "/b/v", {"owner": 200, "writer": 403}),
            ("PUT", "/a", {"writer": 403}),
            ("POST", "/a/v", {"reader": 403}),
            ("GET", "/a/v", {"reader": 200, "writer": 403, None: 401}),
            ("HEAD", "/a/v", {"reader": 200, None: 401}),
            ("GET", "/b/v", {"reader": 403}),
            ("GET", "/a/none", {"reader": 404}),
            ("GET", "/b/none", {"reader": 403}),
            ("GET", "/?prefix=a/", {"lister": 200, "reader": 403}),
            ("GET", "/?prefix=a/b", {"lister": 200}),
            ("GET", "/?prefix=a", {"lister": 403}),
            ("GET", "/?prefix=", {"lister": 403, "owner": 200}),
            ("GET", "/healthz", {None: 200}),
            ("GET", "/readyz", {None: 200}),
            ("OPTIONS", "/a/v", {None: 204}),
            ("DELETE", "/a/v", {"reader": 403, "writer": 200}),
        ):
            for token, status in statuses.items():
                response = server.request(method, path, headers=token and bearer(token))
                self.assertEqual(response.status, status, (method, path, token))
                if status == 401:
                    self.assertRegex(response.headers["WWW-Authenticate"], "^Bearer ")
        for entry in tokens:
            self.assertNotIn(entry["token"], server.output)

    def test_the_tokens_file_is_reloaded_when_it_changes(self):
        server = self.start_with_tokens()

        def replace_file(text):
            """Replaces the file atomically, as editors and Kubernetes do."""
            new = self.tokens_file.with_suffix(".new")
            new.write_text(text)
            new.rename(self.tokens_file)

        def read(token):
            return server.status("GET", "/key", headers=bearer(token))

        server.request("PUT", "/key", b"x", bearer("owner"))
        self.assertEqual(read("new"), 401)
        replace_file(json.dumps({"tokens": [{"token": "new", "rights": ["read"]}]}))
        self.assertEqual(read("new"), 200, "a new token works on its first use")
        self.assertEqual(read("owner"), 401)
        replace_file("{")
        server.wait_for_log("File is invalid")
        self.assertEqual(read("new"), 200, "an invalid file leaves the old tokens in effect")
        replace_file(json.dumps({"tokens": []}))
        server.wait_until(lambda: read("new") == 401, "the token is revoked")

    def test_the_password_is_the_token(self):
        server = self.start_with_tokens()
        for headers, key, status in (
            (basic("team"), "/team/a", 200), (basic("team", user=""), "/team/a", 200),
            (basic("", user="team"), "/team/a", 200), (basic("team"), "/other", 403),
            (basic("wrong", user="owner"), "/team/a", 401), (basic("", user=""), "/team/a", 401),
            ({"Authorization": "Basic b3duZXI="}, "/team/a", 401),  # "owner", without a colon
            (basic("team") | {"Origin": "https://example.com"}, "/team/a", 403),
        ):
            self.assertEqual(server.status("PUT", key, b"x", headers), status, headers)

    def test_a_client_that_waits_for_a_challenge_gets_one(self):
        server = self.start_with_tokens()
        server.request("PUT", "/a", b"value", basic("owner"))
        passwords = urllib.request.HTTPPasswordMgrWithDefaultRealm()
        passwords.add_password(None, server.url, "ci", "reader")
        opener = urllib.request.build_opener(urllib.request.HTTPBasicAuthHandler(passwords))
        with opener.open(f"{server.url}/a", timeout=TIMEOUT) as response:
            self.assertEqual(response.read(), b"value")

    def test_anonymous_clients_only_read_below_the_prefix(self):
        server = self.start_with_tokens("--allow-anonymous-reads", "--anonymous-read-prefix", "public/")
        for key in ("/public/a", "/state"):
            server.request("PUT", key, b"x", basic("owner"))
        for method, path, headers, status in (
            ("GET", "/public/a", {}, 200), ("HEAD", "/public/a", {}, 200), ("GET", "/public/b", {}, 404),
            ("GET", "/public/a", basic("team"), 200), ("GET", "/public/a", basic("wrong"), 401),
            ("GET", "/state", {}, 401), ("GET", "/?prefix=public/", {}, 401), ("PROPFIND", "/public/", {}, 401),
            *((method, "/public/a", {}, 401) for method in ("PUT", "POST", "DELETE", "LOCK", "UNLOCK", "MKCOL")),
        ):
            self.assertEqual(server.status(method, path, headers=headers), status, (method, path))


class WithoutTokens(ServerTest):
    def test_a_trusted_header_authenticates_a_request(self):
        server = self.start("--trust-header", "X-User")
        for headers, status in ({}, 401), ({"x-user": ""}, 401), ({"x-user": "ada"}, 200):
            self.assertEqual(server.status("PUT", "/key", b"x", headers), status, headers)

    def test_without_authentication_only_loopback_is_allowed(self):
        self.assertIn("--allow-anonymous", self.run_client(
            PROGRAMS / "http-kvs", "--address", f"0.0.0.0:{free_port()}", "--store", "memory:", status=64))


class Browsers(ServerTest):
    def test_stored_pages_are_sandboxed(self):
        server = self.start_with_tokens()
        self.assertEqual(server.status("PUT", "/team/page", b"<html>", basic("team")), 200)
        response = server.request("GET", "/team/page", headers=basic("owner"))
        self.assertEqual(response.headers["content-security-policy"], "sandbox")

    def test_cors_allows_only_the_configured_origins(self):
        server = self.start("--cors-origins", "https://app.example")
        preflight = server.request("OPTIONS", "/key", headers={
            "Origin": "https://app.example", "Access-Control-Request-Method": "PUT"})
        self.assertEqual(preflight.status, 204)
        self.assertEqual(preflight.headers["Access-Control-Allow-Origin"], "https://app.example")
        self.assertIn("PUT", preflight.headers["Access-Control-Allow-Methods"])
        headers = server.request("GET", "/key", headers={"Origin": "https://evil.example"}).headers
        self.assertEqual((headers["Access-Control-Allow-Origin"], headers["Vary"]), (None, "origin"))

    def test_without_credentials_a_foreign_page_can_neither_write_nor_read(self):
        server = self.start("--cors-origins", "https://app.example")
        self.assertEqual(server.status("PUT", "/a/state", b"kept", {"Origin": "https://app.example"}), 200)
        for foreign in {"Origin": "http://127.0.0.1:3000"}, {"Origin": "null"}, {"Host": "rebound.example"}:
            for method in "GET", "HEAD", "POST", "PUT", "DELETE", "LOCK", "UNLOCK", "PROPFIND", "MKCOL", "COPY", "MOVE":
                status = server.status(method, "/a/state", headers=foreign | {"Destination": "/b"})
                self.assertEqual(status, 403, (method, foreign))
            for method, path, status in ("GET", "/?prefix=", 403), ("PROPFIND", "/a/", 403), ("GET", "/healthz", 200):
                self.assertEqual(server.status(method, path, headers=foreign), status, (path, foreign))
        self.assertEqual(server.request("GET", "/a/state", headers={"Host": "localhost:1"}).body, b"kept")

    def test_any_host_is_accepted_with_credentials_or_behind_a_proxy(self):
        service = {"Host": "http-kvs.http-kvs.svc.cluster.local:8080"}
        server = self.start("--allow-anonymous")
        for origin, status in ({}, 200), ({"Origin": "null"}, 403):
            self.assertEqual(server.status("POST", "/key", b"x", service | origin), status)
        server = self.start_with_tokens("--allow-anonymous-reads")
        self.assertEqual([server.status("GET", "/key", headers=service | token) for token in (bearer("reader"), {})], [404, 403])
