"""Real Bazel builds correctly while its cache loses blobs."""

import itertools
import os
import time

from bazel import Workspace
from fault_proxy import FaultProxy
from s3_server import MinIO
from servers import ServerTest


class Bazel(ServerTest):
    def setUp(self):
        self.workspace = self.enterContext(Workspace(4, source_bytes=20_000))
        self.edits = itertools.count()

    def build_with_a_new_last_source(self, server, retries=0):
        """Makes Bazel download the input of the last action. Returns the number of cache hits."""
        text = f"edit {next(self.edits)}\n"
        self.workspace.edit(3, text)
        hits, output = self.workspace.build(f"{server.url}/bazel", retries)
        expected = [f"{number}\n".rjust(20_000, ".") for number in range(3)] + ["second\n", text]
        self.assertEqual(sorted(output.splitlines(keepends=True)), sorted(expected))
        return hits

    def test_outputs_outlast_the_load_of_other_clients_while_their_actions_are_used(self):
        server = self.start("--store", self.folder(), "--max-store-bytes", "4MiB", "--build-cache-prefix", "bazel/")
        self.assertEqual(self.build_with_a_new_last_source(server), 0)
        numbers = itertools.count()
        for values, hits in (11, 4), (11, 4), (11, 4), (11, 4), (11, 4), (11, 4), (60, 0):
            for _ in range(values):
                self.assertEqual(server.status("PUT", f"/other/{next(numbers)}", os.urandom(100_000)), 200)
            self.assertEqual(self.workspace.build(f"{server.url}/bazel")[0], hits)
            self.assertEqual(self.build_with_a_new_last_source(server), 3)
        self.assertGreater(server.metric("kvs_evictions_total"), 80)

    def test_a_bucket_that_hangs_delays_a_build_by_less_than_a_minute(self):
        store = self.enterContext(MinIO())
        proxy = self.enterContext(FaultProxy(store.port))
        server = self.start("--store", f"s3://{store.bucket}", "--build-cache-prefix", "bazel/",
                            environment=store.environment | {"S3_ENDPOINT_URL": f"http://{proxy.address}"})
        workspace = self.enterContext(Workspace(1))
        proxy.partition()
        start = time.monotonic()
        self.assertEqual(workspace.build(f"{server.url}/bazel", retries=1)[0], 0)
        print(f"the build took {time.monotonic() - start:.0f} s")
        self.assertLess(time.monotonic() - start, 60)

    def test_a_build_succeeds_after_the_blobs_have_been_removed_from_the_bucket(self):
        store = self.enterContext(MinIO())
        # A replica that remembers outputs costs one retry, unless it has a copy of the one that Bazel needs.
        for options, retries, hits in (["--build-cache-max-age", "0s"], 0, 0), ([], 1, 0), (["--cache-dir", self.folder()], 0, 3):
            bucket = store.new_bucket()
            server = self.start("--store", f"s3://{bucket}", "--build-cache-prefix", "bazel/", *options,
                                environment=store.environment)
            self.assertEqual([self.build_with_a_new_last_source(server) for _ in range(2)], [0, 3])
            for entry in store.client.list_objects_v2(Bucket=bucket, Prefix="bazel/cas/")["Contents"]:
                store.client.delete_object(Bucket=bucket, Key=entry["Key"])
            self.assertEqual([self.build_with_a_new_last_source(server, allowed) for allowed in (retries, 0)], [hits, 3])
