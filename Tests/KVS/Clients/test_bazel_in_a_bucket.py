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

    def test_a_replica_forgets_all_outputs_when_one_turns_out_to_be_gone(self):
        warm, cold = (self.replica("--cache-dir", self.folder()) for _ in range(2))
        strict = self.replica("--cache-dir", self.folder(), "--build-cache-max-age", "0s")
        self.replay(warm, "store")
        for server in warm, strict:
            self.assertEqual({server.status("GET", action) for action in ACTIONS}, {200})
        for path in VALUES.keys() - ACTIONS:
            self.store.client.delete_object(Bucket=self.bucket, Key=f"team{path}")
        for action in ACTIONS:
            self.assertEqual([server.status("GET", action) for server in (warm, cold, strict)], [200, 404, 404])
        self.assertEqual(warm.status("GET", min(outputs(ACTIONS[0]))), 404)
        self.assertEqual({warm.status("GET", action) for action in ACTIONS}, {404})
        self.assertEqual([cold.metric(f'kvs_action_reads_total{{result="{result}"}}') for result in ("hit", "miss")], [0, 10])
        self.assertEqual(strict.metric('kvs_action_reads_total{result="hit"}'), 10)

    def test_a_hit_reads_no_output_file_and_writes_nothing(self):
        writer = self.replica()
        self.replay(writer, "store")
        trees = {output for action in ACTIONS for output in outputs(action) if outputs(output)}
        for options in [], ["--cache-dir", self.folder()]:
            server = self.replica(*options)
            self.assertEqual({server.status("GET", action) for action in ACTIONS}, {200})
            transfers = {request.decode() for request in self.take_requests() if not request.startswith(b"HEAD")}
            self.assertEqual(transfers, {f"GET /{self.bucket}/team{path}" for path in {*ACTIONS, *trees}})

    def test_deleting_a_directory_drops_the_copies_of_each_replica_that_is_asked(self):
        caches = [self.folder() for _ in range(2)]
        replicas = [self.replica("--cache-dir", cache) for cache in caches]
        self.replay(replicas[0], "store")
        self.assertEqual(replicas[0].status("PUT", "/bazel-other/kept", b"value"), 200)
        for server in replicas:
            self.assertEqual({server.status("GET", path) for path in (*VALUES, "/bazel-other/kept")}, {200})
        self.assertEqual([server.status("DELETE", "/bazel/") for server in replicas], [200, 404])
        for server, cache in zip(replicas, caches, strict=True):
            self.assertEqual(len([path for path in cache.glob("*/values/**/*") if path.is_file()]), 1)
            self.assertEqual({server.status("GET", path) for path in VALUES}, {404})

    def test_outside_a_prefix_a_range_costs_one_request(self):
        server = self.replica()
        for directory in "/backup/data/ac/", "/lfs/objects/ac/ac/", "/ac/", "/gradle/":
            for value in VALUES[ACTIONS[0]], b"\x12" + os.urandom(64 << 10), b"\x1a" + os.urandom(16 << 20):
                path = directory + os.urandom(32).hex()
                self.assertEqual(server.status("PUT", path, value), 200)
                self.take_requests()
                self.assertEqual(server.request("GET", path, headers={"Range": "bytes=3-9"}).body, value[3:10])
                self.assertEqual([request for request in self.take_requests() if b".http-kvs" not in request],
                                 [f"GET /{self.bucket}/team{path}".encode()])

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
            reader.send(f"GET {blob(value)} HTTP/1.1\r\nHost: localhost\r\n\r\n")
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
