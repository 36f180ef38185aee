"""http-kvs on an ext4 file system that is frozen, as for a snapshot. It needs root and loop devices."""

import concurrent.futures
import contextlib
import os

import http_client
from s3_server import MinIO
from servers import ServerTest
from test_outages import DEADLINE, timed


class FrozenDisk(ServerTest):
    def setUp(self):
        image, self.disk = self.folder() / "image", self.folder()
        self.run_client("mkfs.ext4", "-q", image, "256M")
        self.run_client("mount", "-o", "loop", image, self.disk)
        self.addCleanup(self.run_client, "umount", self.disk)
        self.values = {f"/value-{number}": os.urandom(1000 * number) for number in range(40)}

    @contextlib.contextmanager
    def frozen(self):
        self.run_client("fsfreeze", "--freeze", self.disk)
        try:
            yield
        finally:
            self.run_client("fsfreeze", "--unfreeze", self.disk)

    def assert_serves(self, server):
        self.assertEqual({key: server.request("GET", key).body for key in self.values}, self.values)
        self.assertEqual([server.status("GET", path) for path in ("/healthz", "/readyz")], [200, 200])
        self.assertEqual(http_client.get(server.metrics_url).status, 200)

    def test_reads_go_on_and_writes_end_in_time(self):
        server = self.start("--store", self.disk / "store", "--max-store-bytes", "100MiB")
        self.assertEqual({server.status("PUT", *item) for item in self.values.items()}, {200})
        with self.frozen(), concurrent.futures.ThreadPoolExecutor(40) as pool:
            writes = [pool.submit(timed, server.status, "PUT", f"/new-{number}", b"new") for number in range(40)]
            self.assert_serves(server)
            for write in writes:
                self.assertEqual(write.result()[0], 503)
                self.assertLess(write.result()[1], DEADLINE)
            self.assertLess(timed(server.status, "PUT", "/new", b"new")[1], 5)
            self.assert_serves(server)
        server.wait_until(lambda: server.status("PUT", "/new", b"new") == 200, "writes succeed again")
        server.wait_until(lambda: not [path for path in self.disk.glob("store/tmp/*/*") if path.stat().st_size],
                          "no temporary file is left")

    def test_a_frozen_cache_is_passed_by(self):
        store = self.enterContext(MinIO())
        server = self.start("--store", f"s3://{store.bucket}", "--cache-dir", self.disk, environment=store.environment)
        self.assertEqual({server.status("PUT", *item) for item in self.values.items()}, {200})
        self.assertEqual(server.status("GET", "/value-1"), 200)
        with self.frozen():
            self.assert_serves(server)
            self.values["/value-1"] = b"changed"
            self.assertEqual(server.status("PUT", "/value-1", b"changed"), 200)
            self.assert_serves(server)
        self.assert_serves(server)
        self.assertGreater(server.metric("kvs_cache_errors_total"), 0)
