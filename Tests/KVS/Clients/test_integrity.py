"""Wrong bytes are never acknowledged, and a full disk or a failing cache loses nothing."""

import base64
import hashlib
import os
import pathlib
import shutil
from concurrent.futures import ThreadPoolExecutor

from http_client import RawConnection
from local_process import Process
from s3_server import ACCESS_KEY, SECRET_KEY, MinIO
from servers import ServerTest
from testbed import free_port, size


def digest(algorithm, body):
    return base64.b64encode(hashlib.new(algorithm, body).digest()).decode()


class ChangedFiles(ServerTest):
    def test_a_file_that_is_damaged_during_a_download_is_never_served_wrong(self):
        store, value = self.folder(), os.urandom(100_000)
        server = self.start("--store", store)
        self.assertEqual(server.status("PUT", "/key", value), 200)
        with RawConnection(server.port) as client:
            client.send(b"GET /key HTTP/1.1\r\nHost: localhost\r\n\r\n")
            server.wait_until(lambda: server.metric("kvs_sent_bytes_total") >= len(value), "the socket has the value")
            with open(store / "values/key=", "r+b") as file:
                file.seek(60_000)
                file.write(b"damaged")
            self.assertEqual(client.read_response().body, value)
        self.assertEqual(server.status("GET", "/key"), 500)


class Digests(ServerTest):
    def test_a_write_must_match_each_of_its_digests(self):
        server = self.start("--store", "memory:")
        other = digest("sha256", b"other")
        for header, template, algorithm in (
            ("Content-MD5", "{}", "md5"), ("Content-Digest", "sha-256=:{}:", "sha256"),
            ("Content-Digest", "crc32c=:AAAAAA==:, sha-512=:{}:;x=1", "sha512"),
            ("Repr-Digest", "sha-256=:{}:", "sha256"), ("Digest", "SHA-256={}", "sha256"),
        ):
            headers = {header: template.format(digest(algorithm, b"right"))}
            self.assertEqual(server.status("PUT", "/key", b"right", headers), 200, headers)
            response = server.request("PUT", "/key", b"wrong", headers)
            self.assertEqual((response.status, header.encode() in response.body), (400, True), headers)
        for headers in (
            {"Content-Digest": f"sha-512=:{digest('sha512', b'wrong')}:, sha-256=:{other}:"},
            {"Content-MD5": digest("md5", b"wrong"), "Content-Digest": f"sha-256=:{other}:"},
            {"Content-Digest": "crc32c=:AAAAAA==:"}, {"Content-Digest": "sha-256=:AAAA:"}, {"Content-Digest": "="},
            {"Trailer": "Content-Digest"},
        ):
            self.assertEqual(server.status("PUT", "/key", b"wrong", headers), 400, headers)
        self.assertEqual(server.request("GET", "/key").body, b"right")

    def test_a_body_of_any_size_must_match_its_content_md5(self):
        server = self.start()
        for value in (b"", b"short", os.urandom(1 << 20)):
            headers = {"Content-MD5": digest("md5", value)}
            self.assertEqual(server.status("PUT", "/a", value, headers), 200)
            response = server.request("PUT", "/a", value + b"!", headers)
            self.assertEqual(response.status, 400)
            self.assertIn(b"Content-MD5", response.body)
            self.assertEqual(server.request("GET", "/a").body, value)
        self.assertEqual(server.status("PUT", "/a", b"x", {"Content-MD5": "abc"}), 400)


class FullDisk(ServerTest):
    def start_on_small_disk(self, *options, environment=None):
        """Starts a server with 8 MiB at `self.disk`, which this process sees at `self.mounted`."""
        mount = 'mount -t tmpfs -o size=8m none "$0" && exec "$@"'
        server = self.start(*options, environment=environment, wrapper=["unshare", "-rm", "/bin/sh", "-c", mount, self.disk])
        self.mounted = pathlib.Path(f"/proc/{server.process.pid}/root{self.disk}")
        return server

    def setUp(self):
        self.disk = self.folder()

    def fill_disk(self):
        with self.assertRaises(OSError), open(self.mounted / "filler", "ab", buffering=0) as filler:
            while True:
                filler.write(bytes(4096))

    def test_a_store_with_a_size_limit_evicts(self):
        for limit, length in ("8MiB", 300_000), ("7MiB", 2_000_000), ("1GiB", 5_000_000):
            server = self.start_on_small_disk("--store", self.disk, "--max-store-bytes", limit)
            self.assertEqual(server.status("LOCK", "/state", b'{"ID": "1"}'), 200)
            for number in range(12_000_000 // length + 1):
                value = os.urandom(length)
                self.assertEqual(server.status("PUT", f"/values/{number}", value), 200, (limit, number))
                self.assertEqual(server.request("GET", f"/values/{number}").body, value)
            self.assertEqual(server.status("GET", "/values/0"), 404)
            self.assertEqual(server.status("LOCK", "/state", b'{"ID": "2"}'), 423)

    def test_a_full_disk_evicts_only_below_a_build_cache_prefix(self):
        server = self.start_on_small_disk("--store", self.disk, "--max-store-bytes", "1GiB", "--build-cache-prefix", "cas/")
        for key in "state", "cas/1", "cas/2", "cas/3":
            self.assertEqual(server.status("PUT", f"/{key}", bytes(2 << 20)), 200)
        self.assertEqual(server.status("PUT", "/cas/large", bytes(7 << 20)), 507)
        self.assertEqual(server.keys(), ["cas/2", "cas/3", "state"])

    def test_a_value_that_can_never_fit_evicts_nothing(self):
        server = self.start_on_small_disk("--store", self.disk, "--max-store-bytes", "1GiB")
        self.assertEqual(server.status("PUT", "/kept", bytes(1 << 20)), 200)
        self.assertEqual(server.status("PUT", "/huge", bytes(9 << 20)), 507)
        self.assertEqual(server.keys(), ["kept"])

    def test_a_body_of_unknown_length_cannot_evict_everything(self):
        server = self.start_on_small_disk("--store", self.disk, "--max-store-bytes", "1GiB")
        for number in range(20):
            self.assertEqual(server.status("PUT", f"/{number}", bytes(300_000)), 200)
        self.assertEqual(server.status("PUT", "/fits", iter([bytes(5 << 20)])), 200)
        self.assertEqual(server.status("DELETE", "/fits"), 200)
        self.assertEqual(server.status("PUT", "/huge", iter([bytes(8 << 20)])), 507)
        self.assertIn("19", server.keys())

    def test_a_state_is_never_left_locked(self):
        server = self.start_on_small_disk("--store", self.disk)
        for key in "a", "b":
            self.assertEqual(server.status("LOCK", f"/{key}", b'{"ID": "%s"}' % key.encode()), 200)
        self.assertEqual(server.status("PUT", "/block", b"x"), 200)
        for key, body in ("a", b'{"ID": "a"}'), ("b", b""):
            self.fill_disk()
            self.assertEqual(server.status("PUT", f"/{key}?ID={key}", b"state"), 507)
            self.assertEqual(server.status("UNLOCK", f"/{key}", body), 200)
        # This leaves room for only one of a lock's two records.
        self.fill_disk()
        self.assertEqual(server.status("DELETE", "/block"), 200)
        self.assertEqual(server.status("LOCK", "/c", b'{"ID": "c"}'), 507)
        (self.mounted / "filler").unlink()
        for key in "a", "b", "c":
            self.assertEqual(server.status("LOCK", f"/{key}", b'{"ID": "next"}'), 200, key)

    def test_a_full_or_removed_cache_costs_only_speed(self):
        store = self.enterContext(MinIO())
        server = self.start_on_small_disk("--store", f"s3://{store.bucket}", "--cache-dir", self.disk / "cache",
                                          "--build-cache-prefix", "cas/", environment=store.environment)
        value = os.urandom(1 << 20)
        for number, damage in enumerate([self.fill_disk, self.fill_disk, lambda: shutil.rmtree(self.mounted / "cache")]):
            self.assertEqual(server.status("PUT", f"/cas/{number}", value), 200)
            damage()
            for key in range(number + 1):
                self.assertEqual(server.request("GET", f"/cas/{key}").body, value)
            self.assertEqual(server.status("GET", "/readyz"), 200)
        self.assertGreater(server.metric("kvs_cache_errors_total"), 0)
        self.assertIn("the cache failed", server.output)


class OnRclone(ServerTest):
    def setUp(self):
        port, data = free_port(), self.folder()
        (data / "bucket").mkdir()
        self.enterContext(Process("rclone", "serve", "s3", "--addr", f"127.0.0.1:{port}", "--auth-key",
                                  f"{ACCESS_KEY},{SECRET_KEY}", data))
        self.server = self.start("--store", "s3://bucket", environment={
            "S3_ENDPOINT_URL": f"http://127.0.0.1:{port}", "AWS_ACCESS_KEY_ID": ACCESS_KEY,
            "AWS_SECRET_ACCESS_KEY": SECRET_KEY})

    def test_concurrent_writes_of_different_keys_succeed(self):
        with ThreadPoolExecutor(8) as pool:
            statuses = pool.map(lambda number: self.server.status("PUT", f"/a/{number}", b"value"), range(size(100, 2000)))
            self.assertEqual(set(statuses), {200})

    def test_a_range_with_status_200_is_served_as_a_range(self):
        server = self.server
        tag = server.request("PUT", "/key", b"hello").headers["ETag"]
        for headers, status, body in (({}, 206, b"el"), ({"If-Range": tag}, 206, b"el"), ({"If-Match": tag}, 206, b"el"),
                                      ({"If-Range": '"other"'}, 200, b"hello")):
            response = server.request("GET", "/key", headers={"Range": "bytes=1-2"} | headers)
            self.assertEqual((response.status, response.body), (status, body), headers)
