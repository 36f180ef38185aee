"""http-kvs as Bazel's cache, on MinIO and with a local cache."""

import os
import re
import threading

from fault_proxy import FaultProxy
from http_client import RawConnection
from s3_server import MinIO
from test_bazel import ACTIONS, BUILDS, VALUES, BazelTest, blob, outputs
from testbed import TIMEOUT, eventually


class InABucket(BazelTest):
    @classmethod
    def setUpClass(cls):
        cls.store = cls.enterClassContext(MinIO())

    def setUp(self):
        self.bucket, self.requests = self.store.new_bucket(), []
        self.proxy = self.enterContext(FaultProxy(self.store.port))

        def note(_, data):
            self.requests += re.findall(rb"^([A-Z]+ /\S+) HTTP/1.1\r\n", data)
            return data

        self.proxy.edit = note

    def replica(self, *options):
        server = self.start("--store", f"s3://{self.bucket}/team", "--build-cache-prefix", "bazel/", *options,
                            environment=self.store.environment | {"S3_ENDPOINT_URL": f"http://{self.proxy.address}"})
        server.wait_for_log("probed the S3 server")
        self.requests.clear()
        return server

    def take_requests(self):
        requests, self.requests = self.requests, []
        return requests

    def test_each_value_is_stored_with_one_request_and_a_warm_build_needs_none(self):
        server = self.replica("--cache-dir", self.folder())
        self.replay(server, "store")
        self.assertEqual(len(self.take_requests()), len(BUILDS["store"]))
        self.replay(server, "repeat")
        self.take_requests()
        self.replay(server, "repeat")
        self.assertEqual(self.take_requests(), [])

    def test_an_action_is_served_locally_only_with_outputs_that_can_be_served(self):
        warm, cold = (self.replica("--cache-dir", self.folder()) for _ in range(2))
        strict = self.replica("--cache-dir", self.folder(), "--build-cache-max-age", "0s")
        self.replay(warm, "store")
        for server in warm, strict:
            self.replay(server, "repeat")
        for path in VALUES.keys() - ACTIONS:
            self.store.client.delete_object(Bucket=self.bucket, Key=f"team{path}")
        for action in ACTIONS:
            self.assertEqual([server.status("GET", action) for server in (warm, cold, strict)], [200, 404, 404])
            self.assertEqual({warm.status("GET", output) for output in outputs(action)}, {200})

    def test_an_upload_replaces_wrong_bytes_and_starts_the_age_again(self):
        def modified():
            return self.store.client.head_object(Bucket=self.bucket, Key="team" + path)["LastModified"]

        server, path = self.replica(), blob(b"right")
        self.store.client.put_object(Bucket=self.bucket, Key="team" + path, Body=b"wrong")
        self.assertEqual(server.status("PUT", path, b"right"), 200)
        self.assertEqual(server.request("GET", path).body, b"right")
        first = modified()
        eventually(lambda: server.status("PUT", path, b"right") == 200 and modified() > first, "the object is new")

    def test_a_large_blob_with_a_wrong_digest_is_not_stored(self):
        server = self.replica()
        self.assertEqual(server.status("PUT", blob(b"right"), bytes(9 << 20)), 400)
        self.assertEqual(server.keys(), [])

    def test_a_miss_streams_to_every_reader_while_it_is_copied(self):
        server, value = self.replica("--cache-dir", self.folder()), os.urandom(2 << 20) + b"the end"
        self.assertEqual(server.status("PUT", blob(value), value), 200)
        rest = threading.Event()
        self.proxy.edit = lambda _, data: data if not data.endswith(b"end") or rest.wait(TIMEOUT) else b""
        readers = [self.enterContext(RawConnection(server.port)) for _ in range(2)]
        for reader in readers:
            reader.send(f"GET {blob(value)} HTTP/1.1\r\nHost: kvs\r\n\r\n")
            self.assertEqual(reader.read_head().status, 200)
            self.assertTrue(reader.reader.read(1 << 20) == value[:1 << 20])
        rest.set()
        for reader in readers:
            self.assertTrue(reader.reader.read(len(value) - (1 << 20)) == value[1 << 20:])
        self.assertTrue(server.request("GET", blob(value)).body == value)
        self.assertEqual(server.metric('kvs_cache_reads_total{result="hit"}'), 1)

    def test_writes_look_for_state_locks_only_once_the_store_has_had_one(self):
        a, b = self.replica(), self.replica()
        for number in range(20):
            self.assertEqual(b.status("PUT", f"/{number}", b"value"), 200)
        self.assertEqual([request for request in self.take_requests() if b".kvslocks/key" in request], [])
        self.assertEqual(a.status("LOCK", "/state", b'{"ID": "1"}'), 200)
        self.assertEqual(b.status("PUT", "/state", b"value"), 423)
        self.take_requests()
        self.assertEqual(b.status("PUT", blob(b"value"), b"value"), 200)
        self.assertEqual(len(self.take_requests()), 1)
