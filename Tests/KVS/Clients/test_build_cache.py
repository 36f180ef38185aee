"""http-kvs as a build cache: Basic authentication, anonymous reads and the size limit."""

import base64
import hashlib
import os
import urllib.request
from concurrent.futures import ThreadPoolExecutor

from servers import ServerTest, basic
from testbed import TIMEOUT, eventually, size


class Ccache(ServerTest):
    def setUp(self):
        self.project = self.folder()

    def compile(self, storage, number):
        """Compiles a file with an empty local cache, and returns ccache's counters."""
        (self.project / "a.c").write_text(f"int f(void) {{ return {number}; }}\n")
        options = {"cwd": self.project, "env": {
            "PATH": os.environ["PATH"], "CCACHE_DIR": self.folder(), "CCACHE_REMOTE_STORAGE":
                f"{storage}|connect-timeout=60000|operation-timeout=60000"}}
        self.run_client("ccache", "cc", "-c", "a.c", **options)
        lines = self.run_client("ccache", "--print-stats", **options).splitlines()
        return {name: int(value) for name, value in map(str.split, lines)}

    def test_one_machine_fills_the_cache_and_an_anonymous_one_reads_it(self):
        server = self.start_with_tokens("--allow-anonymous-reads", "--max-store-bytes", "10MiB")
        anonymous = f"{server.url}/team/ccache"
        first = self.compile(anonymous.replace("//", "//ci:builder@"), 1)
        self.assertEqual((first["cache_miss"], first["remote_storage_error"]), (1, 0))
        stored = server.keys(headers=basic("owner"))
        second = self.compile(anonymous, 1)
        self.assertEqual((second["cache_miss"], second["direct_cache_hit"] + second["preprocessed_cache_hit"]), (0, 1))
        self.assertEqual(self.compile(anonymous, 2)["cache_miss"], 1)
        self.assertEqual(server.keys(headers=basic("owner")), stored)


class Access(ServerTest):
    def test_stored_pages_are_sandboxed(self):
        server = self.start_with_tokens()
        self.assertEqual(server.status("PUT", "/team/page", b"<html>", basic("team")), 200)
        response = server.request("GET", "/team/page", headers=basic("owner"))
        self.assertEqual(response.headers["content-security-policy"], "sandbox")

    def test_the_password_is_the_token(self):
        server = self.start_with_tokens()
        for headers, key, status in (
            (basic("team"), "/team/a", 200), (basic("team", user=""), "/team/a", 200),
            (basic("", user="team"), "/team/a", 200), (basic("team"), "/other", 403),
            (basic("wrong", user="owner"), "/team/a", 401), (basic("", user=""), "/team/a", 401),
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


class Requests(ServerTest):
    def test_a_query_is_not_part_of_the_key(self):
        server = self.start()
        self.assertEqual(server.status("PUT", "/a?v=1", b"x"), 200)
        self.assertEqual(server.request("GET", "/a?v=2&%").body, b"x")
        self.assertEqual(server.keys(), ["a"])
        self.assertEqual(server.status("DELETE", "/a?"), 200)
        self.assertEqual(server.keys(), [])

    def test_a_body_must_match_its_content_md5(self):
        server = self.start()
        for value in (b"", b"short", os.urandom(1 << 20)):
            digest = {"Content-MD5": base64.b64encode(hashlib.md5(value).digest())}
            self.assertEqual(server.status("PUT", "/a", value, digest), 200)
            response = server.request("PUT", "/a", value + b"!", digest)
            self.assertEqual(response.status, 400)
            self.assertIn(b"Content-MD5", response.body)
            self.assertEqual(server.request("GET", "/a").body, value)
        self.assertEqual(server.status("PUT", "/a", b"x", {"Content-MD5": "abc"}), 400)


class Eviction(ServerTest):
    # With its header, a value takes 32 KiB, so that four fill the default limit of these tests.
    VALUE = b"x" * 31_000

    def setUp(self):
        self.store = self.folder()

    def start_cache(self, limit="128KiB"):
        return self.start("--store", self.store, "--max-store-bytes", limit)

    def put(self, server, *keys):
        for key in keys:
            self.assertEqual(server.status("PUT", f"/{key}", self.VALUE), 200)

    def test_the_least_recently_used_value_is_evicted(self):
        server = self.start_cache()
        self.put(server, "a", "b", "deep/c/c", "d")
        server.request("GET", "/a")
        server.request("HEAD", "/b")
        self.put(server, "e")
        self.assertEqual(server.keys(), ["a", "b", "d", "e"])
        self.assertFalse((self.store / "values/deep").exists())
        # The first eviction has already chosen d as the next candidate.
        server.request("GET", "/d", headers={"Range": "bytes=0-0"})
        self.put(server, "f")
        self.assertEqual(server.keys(), ["b", "d", "e", "f"])
        self.assertEqual(server.metric("kvs_evictions_total"), 2)

    def test_replacing_and_deleting_free_space(self):
        server = self.start_cache()
        self.put(server, "a", "b", "c", "d", "d", "d")
        server.request("DELETE", "/c")
        self.put(server, "e")
        self.assertEqual(server.keys(), ["a", "b", "d", "e"])

    def test_the_order_survives_a_crash_and_a_lower_limit_applies_at_start(self):
        server = self.start_cache()
        self.put(server, "a", "b", "c", "d")
        server.request("GET", "/a")
        server.stop()
        server = self.start_cache("64KiB")
        eventually(lambda: server.keys() == ["a", "d"], "the two least recently used values are evicted")

    def test_values_written_without_a_limit_are_counted(self):
        self.put(self.start_cache(), "a")
        self.put(self.start("--store", self.store), "b", "c", "d", "e")
        server = self.start_cache()
        # The scan at start may miss a value that is written while it runs.
        eventually(lambda: server.keys() == ["b", "c", "d", "e"], "the scan has counted all values")
        self.put(server, "f")
        self.assertEqual(server.keys(), ["c", "d", "e", "f"])

    def test_a_value_larger_than_the_limit_evicts_nothing(self):
        server = self.start_cache()
        self.put(server, "a")
        for body in (self.VALUE * 5, iter([self.VALUE] * 5)):
            self.assertEqual(server.status("PUT", "/large", body), 413)
        self.assertEqual(server.keys(), ["a"])

    def test_a_lock_is_never_evicted(self):
        server = self.start_cache()
        self.assertEqual(server.status("LOCK", "/state", b'{"ID": "1"}'), 200)
        self.put(server, *"abcdef")
        self.assertEqual(server.status("LOCK", "/state", b'{"ID": "2"}'), 423)

    def test_processes_share_the_limit_and_the_order(self):
        first, second = self.start_cache(), self.start_cache()
        self.put(first, "a", "b")
        self.put(second, "c", "d")
        second.request("GET", "/a")
        self.put(first, "e")
        self.assertEqual(first.keys(), ["a", "c", "d", "e"])
        with ThreadPoolExecutor(8) as pool:
            list(pool.map(lambda n: self.put((first, second)[n % 2], f"{n % 7}/{n % 31}"), range(size(200, 5000))))
        self.assertEqual(len(first.keys()), 4)
