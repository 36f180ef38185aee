"""What the merger sends to its sources."""

import base64
import pathlib
import tempfile
import unittest

from merger_processes import SCRAPE_TIMEOUT, Merger, start_source
from scripted_server import ScriptedServer


class HeadersTest(unittest.TestCase):
    def test_a_source_gets_its_query_the_scrapers_formats_and_a_shorter_timeout(self):
        source = self.enterContext(ScriptedServer(lambda _: (200, {}, "a 1\n")))
        accept = "application/openmetrics-text;version=1.0.0"
        metrics = Merger(self, [f"{source.url}/metrics?q=1"]).scrape({SCRAPE_TIMEOUT: "200", "Accept": accept})
        self.assertIn(f'source_up{{merger_url="{source.url}/metrics"}} 1\n', metrics)
        (request,) = source.requests
        self.assertEqual(request.requestline, "GET /metrics?q=1 HTTP/1.1")
        self.assertEqual((request.headers[SCRAPE_TIMEOUT], request.headers["Accept"]), ("180.0", accept))

    def test_secrets_in_an_address_reach_neither_the_metrics_nor_the_log(self):
        url = start_source(self, lambda _: (200, {}, "no value\n")) + "/metrics"
        merger = Merger(self, [url.replace("//", "//me:hunter2@") + "?token=hunter2"])
        metrics = merger.scrape()
        self.assertIn(f'source_up{{merger_url="{url}"}} 0\n', metrics)
        merger.wait_for_log("Scrape failed")
        self.assertNotIn("hunter2", metrics + merger.output)


class CredentialsTest(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.token = self.folder / "token"
        self.authorizations = {}
        self.redirects = {}
        self.base = start_source(self, self.respond)

    def respond(self, request):
        self.authorizations[request.path] = request.headers.get_all("Authorization")
        if request.path in self.redirects:
            return 302, {"Location": self.redirects[request.path]}, b""
        return 200, {}, b"a 1\n"

    def start(self):
        return Merger(self, [f"{self.base}/private", f"{self.base}/public"], "--log-level", "trace",
                      "--bearer-token-file", f"{self.base}/private={self.token}")

    def rotate(self, token):
        """Replaces the token as the kubelet does, by renaming a symbolic link."""
        (self.folder / token).write_text(token + "\n")
        (self.folder / "link").symlink_to(token)
        (self.folder / "link").rename(self.token)

    def test_the_current_token_goes_to_its_source_only(self):
        merger = self.start()
        for token in ["hunter1", "hunter2"]:
            self.rotate(token)
            self.assertNotIn("hunter", merger.scrape({"Authorization": "Bearer scraper"}))
            self.assertEqual(self.authorizations, {"/private": [f"Bearer {token}"], "/public": None})
        self.assertNotIn("hunter", merger.output)

    def test_credentials_follow_redirects_within_the_origin_only(self):
        self.rotate("hunter2")
        with_password = Merger(self, [self.base.replace("//", "//me:p%40ss@") + "/private", f"{self.base}/public"])
        for merger, authorization in [(self.start(), "Bearer hunter2"),
                                      (with_password, "Basic " + base64.b64encode(b"me:p@ss").decode())]:
            for other in [start_source(self, self.respond), self.base.replace("127.0.0.1", "localhost")]:
                self.redirects = {"/private": "/moved", "/moved": f"{other}/other", "/other": f"{self.base}/back"}
                self.authorizations = {}
                self.assertIn(f'a{{merger_url="{self.base}/private"}} 1\n', merger.scrape())
                self.assertEqual(self.authorizations, {
                    "/private": [authorization], "/moved": [authorization], "/other": None, "/back": None,
                    "/public": None})

    def test_at_most_five_redirects_are_followed_and_no_cycles(self):
        self.rotate("hunter2")
        merger = self.start()
        paths = ["/private", "/1", "/2", "/3", "/4", "/5", "/6"]
        for chain, up in [(paths[:6], 1), (paths, 0), (["/private", "/1", "/private"], 0)]:
            self.redirects = dict(zip(chain, chain[1:], strict=False))
            self.assertIn(f'source_up{{merger_url="{self.base}/private"}} {up}\n', merger.scrape())

    def test_an_unusable_token_file_fails_its_source_only(self):
        merger = self.start()
        for count, contents in enumerate([None, "\n", "hunter2\nhunter3", "hunter2é", "hunter2" * 10_000, " hunter2"], 1):
            if contents:
                self.token.write_text(contents)
            metrics = merger.scrape()
            self.assertIn(f'errors_total{{merger_url="{self.base}/private",reason="file"}} {count}\n', metrics)
            self.assertEqual(self.authorizations, {"/public": None})
        merger.wait_until(lambda: merger.output.count(f"bearer token file {self.token}") == 6, "all are logged")
        self.assertNotIn("hunter", merger.output)
        self.rotate("hunter2")
        self.assertIn(f'source_up{{merger_url="{self.base}/private"}} 1\n', merger.scrape())
