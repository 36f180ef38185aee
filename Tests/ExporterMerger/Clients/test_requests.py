"""What the merger sends to its sources, and what it holds for its scrapers."""

import pathlib
import socket
import subprocess
import tempfile
import threading
import unittest

import testbed
from differential import start_colliding_sources
from merger_processes import Merger, get, start_source


class BearerTokenTest(unittest.TestCase):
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
            self.assertNotIn("hunter", get(merger.url, {"Authorization": "Bearer scraper"}))
            self.assertEqual(self.authorizations, {"/private": [f"Bearer {token}"], "/public": None})
        self.assertNotIn("hunter", merger.output)

    def test_the_token_follows_redirects_within_the_origin_only(self):
        self.rotate("hunter2")
        merger = self.start()
        for other in [start_source(self, self.respond), self.base.replace("127.0.0.1", "localhost")]:
            self.redirects = {"/private": "/moved", "/moved": f"{other}/other", "/other": f"{self.base}/back"}
            self.assertIn(f'a{{merger_url="{self.base}/private"}} 1\n', get(merger.url))
            self.assertEqual(self.authorizations, {
                "/private": ["Bearer hunter2"], "/moved": ["Bearer hunter2"], "/other": None, "/back": None,
                "/public": None})

    def test_at_most_five_redirects_are_followed_and_no_cycles(self):
        self.rotate("hunter2")
        merger = self.start()
        paths = ["/private", "/1", "/2", "/3", "/4", "/5", "/6"]
        for chain, up in [(paths[:6], 1), (paths, 0), (["/private", "/1", "/private"], 0)]:
            self.redirects = dict(zip(chain, chain[1:], strict=False))
            self.assertIn(f'source_up{{merger_url="{self.base}/private"}} {up}\n', get(merger.url))

    def test_an_unusable_token_file_fails_its_source_only(self):
        merger = self.start()
        for count, contents in enumerate([None, "\n", "hunter2\nhunter3", "hunter2é", "hunter2" * 10_000], 1):
            if contents:
                self.token.write_text(contents)
            metrics = get(merger.url)
            self.assertIn(f'errors_total{{merger_url="{self.base}/private",reason="file"}} {count}\n', metrics)
            self.assertEqual(self.authorizations, {"/public": None})
        merger.wait_until(lambda: merger.output.count(f"bearer token file {self.token}") == 5, "all are logged")
        self.assertNotIn("hunter", merger.output)
        self.rotate("hunter2")
        self.assertIn(f'source_up{{merger_url="{self.base}/private"}} 1\n', get(merger.url))


class ScraperTest(unittest.TestCase):
    def test_scrapers_that_disconnect_release_their_slots(self):
        arrived = threading.Semaphore(0)

        def respond(request):
            if request.headers["Accept"] == "text/plain;hang=1":
                arrived.release()
                request.rfile.read()
            return 200, {}, b"a 1\n"

        merger = Merger(self, [start_source(self, respond)])
        for _ in range(4):
            with socket.create_connection(("127.0.0.1", merger.port)) as scraper:
                scraper.sendall(b"GET /metrics HTTP/1.1\r\nHost: a\r\nAccept: text/plain;hang=1\r\n\r\n")
                self.assertTrue(arrived.acquire(timeout=testbed.TIMEOUT))
        merger.wait_until(lambda: "\na{" in get(merger.url), "a further scrape is served")

    def test_a_strict_parser_accepts_colliding_families(self):
        metrics = get(Merger(self, start_colliding_sources(self)).url)
        # These are not valid in the source either.
        metrics = "".join(line for line in metrics.splitlines(keepends=True) if "odd_bounds" not in line)
        result = subprocess.run(["promtool", "check", "metrics"], input=metrics, capture_output=True, text=True)
        # 3 means style problems, such as missing help; 1 means that the text cannot be parsed.
        self.assertEqual(result.returncode, 3, result.stderr[-1000:])
