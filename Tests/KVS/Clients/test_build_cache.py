"""http-kvs as a build cache: ccache and the size limit."""

import os
from concurrent.futures import ThreadPoolExecutor

from servers import ServerTest, basic
from testbed import eventually, size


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

    def test_with_a_build_cache_prefix_only_its_values_are_evicted_and_others_take_their_room(self):
        self.put(self.start("--store", self.store), "state/a")
        options = "--store", self.store, "--max-store-bytes", "128KiB", "--build-cache-prefix", "ccache/,a b/c/"
        server = self.start(*options)
        self.put(server, "ccache-not/a", "a%20b/c/1", "ccache/1", "ccache/2", "ccache/3")
        self.assertEqual(server.keys(), ["ccache-not/a", "ccache/2", "ccache/3", "state/a"])
        for key in "/ccache/large", "/state/large":
            self.assertEqual(server.status("PUT", key, self.VALUE * 3), 507)
        self.assertEqual(len(server.keys()), 4, "a value that cannot fit evicts nothing")
        self.put(server, "state/b", "state/c", "state/c")
        for replica in server, self.start(*options):
            self.assertEqual([replica.status("PUT", key, b"x") for key in ("/ccache/4", "/state/d")], [507, 507])
        self.assertEqual(server.keys(), ["ccache-not/a", "state/a", "state/b", "state/c"])
        self.assertEqual(server.status("LOCK", "/state/a", b'{"ID": "1"}'), 200)
        self.assertEqual(server.status("DELETE", "/state/b"), 200)
        self.put(server, "ccache/4")

    def test_expired_values_outside_the_prefixes_make_room(self):
        server = self.start("--store", self.folder(), "--max-store-bytes", "4MiB", "--build-cache-prefix", "ccache/")
        for name in "abc":
            self.assertEqual(server.status("PUT", f"/{name}", bytes(1 << 20), {"x-kvs-ttl": "1"}), 200)
        server.wait_until(lambda: not server.keys(), "the values have expired")
        self.assertEqual(server.status("PUT", "/ccache/a", bytes(2 << 20)), 200)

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
