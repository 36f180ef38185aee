"""Replicas of http-kvs and boto3 share a bucket of MinIO, SeaweedFS or Garage.

The behavior of a single store is in ObjectStoreIntegrationTests/Conformance.
"""

import concurrent.futures
import functools
import gzip
import hashlib
import http.client
import pathlib
import threading
import urllib.parse

from fault_proxy import FaultProxy
from s3_server import Garage, MinIO, SeaweedFS
from servers import TOKENS, Server, ServerTest, bearer
from standard_bucket import crc32
from test_locks import LocksOnEveryStore, info
from testbed import TIMEOUT, eventually, free_port, size


def path(key):
    return "/" + urllib.parse.quote(key)


def race(*calls):
    """Runs the calls at the same moment and returns their results."""
    barrier = threading.Barrier(len(calls), timeout=TIMEOUT)

    def run(call):
        barrier.wait()
        return call()

    with concurrent.futures.ThreadPoolExecutor(len(calls)) as pool:
        return list(pool.map(run, calls))


def pages(server, **query):
    """Follows `next`, and returns the keys and prefixes of all pages."""
    names = []
    while True:
        page = server.request("GET", "/?" + urllib.parse.urlencode({"prefix": "", **query})).json()
        names += sorted([entry["key"] for entry in page["keys"]] + page["prefixes"])
        if page["next"] is None:
            return names
        query["after"] = page["next"]


class OnEveryServer(LocksOnEveryStore):
    """A test that needs no empty bucket uses the shared replicas `a` and `b`. The others start their own."""

    has_checksums = True

    @classmethod
    def setUpClass(cls):
        port = free_port()
        cls.early = [cls.enterClassContext(Server("--store", "s3://late", probe="/healthz", environment={
            "S3_ENDPOINT_URL": f"http://127.0.0.1:{port}", "AWS_ACCESS_KEY_ID": cls.store_type.access_key,
            "AWS_SECRET_ACCESS_KEY": cls.store_type.secret_key})) for _ in range(3)]
        cls.status_without_store = cls.early[0].status("PUT", "/key", b"value")
        cls.store = cls.enterClassContext(cls.store_type(port))
        super().setUpClass()

    @classmethod
    def start_replicas(cls, enter):
        """The replicas use a prefix within a bucket."""
        store = f"s3://{cls.store.new_bucket()}/prefix"
        return [enter(Server("--store", store, environment=cls.store.environment)) for _ in range(2)]

    @functools.cached_property
    def bucket(self):
        return self.store.new_bucket()

    def replica(self, *options, prefix="", environment=None):
        return self.start("--store", f"s3://{self.bucket}{prefix}", *options,
                          environment=environment or self.store.environment)

    def put_object(self, key, body):
        self.store.client.put_object(Bucket=self.bucket, Key=key, Body=body)

    def objects(self, bucket=None):
        listing = self.store.client.list_objects_v2(Bucket=bucket or self.bucket, Delimiter="/")
        return [entry["Key"] for entry in listing.get("Contents", [])] + [
            entry["Prefix"] for entry in listing.get("CommonPrefixes", [])]

    def test_replicas_that_start_before_the_store_probe_it_together_and_leave_nothing(self):
        self.assertEqual(self.status_without_store, 503)
        self.store.new_bucket("late")
        race(*[lambda server=server: eventually(lambda: server.status("PUT", "/key", b"value") == 200, "a write")
               for server in self.early])
        for server in self.early:
            tag = server.request("PUT", "/other", b"value").headers["etag"]
            self.assertEqual(server.status("DELETE", "/other", headers={"If-Match": tag}), 200)
            self.assertEqual(server.output.count("probed the S3 server"), 1)
        # SeaweedFS lists the empty directory of the shared records for a while.
        self.assertLessEqual(set(self.objects("late")), {"key", "other", ".http-kvs/"})
        self.assertNotIn("Contents", self.store.client.list_objects_v2(Bucket="late", Prefix=".http-kvs/locks/"))

    def test_of_a_conditional_delete_and_a_conditional_write_one_succeeds(self):
        a, b = self.a, self.b
        for number in range(size(self.race_rounds, 200)):
            condition = {"If-Match": a.request("PUT", "/key", b"old %d" % number).headers["etag"]}
            delete, write = race(lambda: a.status("DELETE", "/key", headers=condition),
                                 lambda: b.status("PUT", "/key", b"new", condition))
            self.assertIn((delete, write), [(200, 412), (412, 200)], a.output + b.output)
            self.assertEqual(a.request("GET", "/key").body, b"new" if write == 200 else b"Not Found")

    def test_of_conditional_writes_in_two_replicas_one_succeeds(self):
        replicas = [self.a, self.b]
        # The large values are uploaded in parts.
        for number, length in enumerate([1] * size(2, 50) + [9 << 20] * size(1, 10)):
            condition = {"If-None-Match": "*"}
            for letters in ((b"a", b"b"), (b"c", b"d")):
                responses = race(*[
                    lambda server=server, letter=letter: server.request("PUT", f"/{number}", letter * length, condition)
                    for server, letter in zip(replicas, letters, strict=True)])
                self.assertEqual(sorted(response.status for response in responses), [200, 412])
                winner = [response.status for response in responses].index(200)
                stored = replicas[0].request("GET", f"/{number}", headers={"Range": "bytes=0-0"})
                self.assertEqual(stored.body, letters[winner])
                condition = {"If-Match": responses[winner].headers["etag"]}

    def test_a_prefix_separates_keys_and_locks(self):
        mine, other, whole = (self.replica(prefix=prefix) for prefix in ("/team", "/team-2/", "/"))
        for server, value in ((mine, b"mine"), (other, b"theirs")):
            self.assertEqual(server.status("PUT", "/dir/key", value), 200)
            self.assertEqual(server.status("LOCK", "/dir/key", info(value.decode())), 200)
        self.assertEqual(mine.keys(), ["dir/key"])
        self.assertEqual(mine.request("GET", "/?delimiter=/").json()["prefixes"], ["dir/"])
        self.assertEqual(whole.request("GET", "/team/dir/key").body, b"mine")
        response = mine.request("PUT", "/" + "a/" * 511 + "a", b"x")
        self.assertEqual(response.status, 400)
        self.assertIn(b"bytes", response.body)

    def test_a_token_does_not_reach_keys_that_differ_only_in_their_separators(self):
        prefixes = ["team//", "/team/", "team\\", "team/key/"]
        server = self.start_with_tokens("--store", f"s3://{self.bucket}", environment=self.store.environment, tokens=(
            TOKENS + [{"token": "other", "prefix": prefix, "rights": ["read", "write", "list"]} for prefix in prefixes]))
        self.assertEqual(server.status("PUT", "/team/key", b"private", bearer("team")), 200)
        reader = self.replica("--tokens-file", self.tokens_file, environment=self.store.read_only_environment())
        for prefix, key in zip(prefixes, ["team//key", "/team/key", "team\\key", "team/key/"], strict=True):
            with self.subTest(key):
                for replica in (server, reader):
                    for start in (prefix, prefix + "k", key):
                        self.assertEqual(replica.keys(urllib.parse.quote(start), bearer("other")), [])
                    self.assertIn(replica.status("GET", path(key), headers=bearer("other")), (400, 404))
                self.assertIn(server.status("PUT", path(key), b"other", bearer("other")), (200, 400, 409))
                self.assertIn(server.status("DELETE", path(key), headers=bearer("other")), (200, 400, 404))
                self.assertEqual(server.request("GET", "/team/key", headers=bearer("team")).body, b"private")

    def test_objects_of_other_tools_are_listed_and_served_with_any_credentials(self):
        objects = {"empty": b"", "folder/": b"", "p/app-web/1": b"1", "p/app/1": b"2", "p/app/a b+%2F": b"3"}
        for key, body in objects.items():
            self.put_object(key, body)
        reader = self.replica(environment=self.store.read_only_environment())
        for server in (self.replica(), reader):
            for limit in (1, 100):
                self.assertEqual(pages(server, limit=limit), list(objects))
            self.assertEqual(pages(server, prefix="p/", delimiter="/", limit=1), ["p/app-web/", "p/app/"])
            for key, body in objects.items():
                response = server.request("GET", path(key))
                self.assertEqual((response.status, response.body), (200, body), key)
            for key in ("folder", "p", "p/app", "p/app/"):
                for method in ("GET", "HEAD"):
                    self.assertEqual(server.status(method, path(key)), 404, key)
            # Garage can store this key, which a replica finds out only if it may write.
            is_valid = self.store_type is Garage and server is not reader
            self.assertEqual(server.status("GET", "/p//app/1"), 404 if is_valid else 400)

    def test_read_only_credentials_cannot_write(self):
        server = self.start("--store", f"s3://{self.store.bucket}", environment=self.store.read_only_environment())
        self.assertEqual(server.status("PUT", "/key", b"value"), 502)
        self.assertIn("may not write probe objects", server.output)

    def test_nested_objects_of_other_tools_can_be_read_and_deleted(self):
        self.put_object("users/1", b"user")
        self.put_object("users/1/avatar", b"image")
        server = self.replica()
        self.assertEqual(server.keys(), self.nested_listing)
        self.assertEqual(server.request("GET", "/users/1").body, b"user")
        self.assertEqual(server.request("HEAD", "/users/1").headers["content-length"], "4")
        self.assertIn(server.request("GET", "/users/1", headers={"Range": "bytes=1-"}).body, (b"ser", b"user"))
        self.assertEqual(server.status("GET", "/users/1/"), 404)
        self.assertEqual(server.status("PUT", "/users/1/avatar", b"new image"), 200)
        self.assertEqual(server.status("DELETE", "/users/1"), 200)
        self.assertEqual(server.keys(), ["users/1/avatar"])

    def test_bytes_that_change_on_the_way_are_neither_stored_nor_served(self):
        def corrupt(corrupted_direction):
            proxy.edit = lambda direction, data: data.replace(b"\xfe", b"?") if direction == corrupted_direction else data

        proxy = self.enterContext(FaultProxy(self.store.port))
        server = self.replica("--cache-dir", self.folder(), "--build-cache-prefix", "cas/", environment=(
            self.store.environment | {"S3_ENDPOINT_URL": f"http://{proxy.address}"}))
        small, large = b"value\xfe", bytes(8 << 20) + b"\xfe"
        corrupt("upload")
        self.assertEqual(race(lambda: server.status("PUT", "/small", small),
                              lambda: server.status("PUT", "/large", large)), [503, 503])
        self.assertEqual(server.keys(), [])
        self.assertIn("corrupted on its way", server.output)
        corrupt("download")
        self.assertEqual(server.status("PUT", "/small", small), 200)
        self.assertEqual(server.status("GET", "/small"), 500)
        proxy.edit = None
        self.assertEqual(server.request("GET", "/small").body, small)

    def test_a_large_value_with_a_changed_byte_is_neither_served_whole_nor_cached(self):
        def flip(direction, data):
            return data.replace(b"\xfe", b"?") if direction == "download" else data

        proxy = self.enterContext(FaultProxy(self.store.port))
        server = self.replica("--cache-dir", self.folder(), "--build-cache-prefix", "bazel/", environment=(
            self.store.environment | {"S3_ENDPOINT_URL": f"http://{proxy.address}"}))
        value = bytes(9 << 20) + b"\xfe"
        blob = f"bazel/cas/{hashlib.sha256(value).hexdigest()}"
        cases = [(blob, {})] + [("whole", {}), ("range", {"Range": "bytes=0-"})] * self.has_checksums
        for key, headers in cases:
            if key == blob:
                self.put_object(blob, value)
            else:
                self.assertEqual(server.status("PUT", f"/{key}", value), 200)
            proxy.edit = flip
            self.assertRaises(http.client.IncompleteRead, server.request, "GET", f"/{key}", headers=headers)
            proxy.edit = None
            if key == blob:
                self.assertEqual(server.status("GET", f"/{key}"), 404)
                self.put_object(blob, value)
            for _ in range(2):
                response = server.request("GET", f"/{key}", headers=headers)
                self.assertEqual((response.status, response.body == value), (206 if headers else 200, True), key)

    def test_a_value_of_a_build_cache_stays_if_only_one_response_was_damaged(self):
        def flip_once(direction, data):
            if direction == "download" and b"\xfe" in data:
                proxy.edit = None
                return data.replace(b"\xfe", b"?")
            return data

        proxy = self.enterContext(FaultProxy(self.store.port))
        server = self.replica("--build-cache-prefix", "cas/", environment=(
            self.store.environment | {"S3_ENDPOINT_URL": f"http://{proxy.address}"}))
        self.assertEqual(server.status("PUT", "/cas/a", b"value\xfe"), 200)
        proxy.edit = flip_once
        self.assertEqual([server.status("GET", "/cas/a") for _ in range(2)], [500, 200])

    def test_a_blob_that_another_tool_stored_under_a_wrong_digest_is_removed(self):
        server = self.replica("--cache-dir", self.folder(), "--build-cache-prefix", "bazel/")
        blob = f"bazel/cas/{hashlib.sha256(b'right').hexdigest()}"
        self.put_object(blob, b"wrong")
        self.assertEqual([server.status("GET", f"/{blob}") for _ in range(2)], [500, 404])

    def test_an_object_with_a_checksum_of_its_parts_is_served(self):
        client, target = self.store.client, {"Bucket": self.bucket, "Key": "key"}
        target["UploadId"] = client.create_multipart_upload(**target, ChecksumAlgorithm="CRC32")["UploadId"]
        etag = client.upload_part(**target, PartNumber=1, Body=b"value", ChecksumCRC32=crc32(b"value"))["ETag"]
        client.complete_multipart_upload(**target, MultipartUpload={
            "Parts": [{"PartNumber": 1, "ETag": etag, "ChecksumCRC32": crc32(b"value")}]})
        self.assertEqual(self.replica().request("GET", "/key").body, b"value")

    def test_the_signature_of_an_artifact_comes_back_also_from_the_cache(self):
        server, tag = self.replica("--cache-dir", self.folder()), "T3J5+/w="
        self.assertEqual(server.status("PUT", "/v8/artifacts/abc?slug=team", b"value", {"x-artifact-tag": tag}), 200)
        self.assertEqual([server.request("GET", "/v8/artifacts/abc").headers["x-artifact-tag"] for _ in range(2)], [tag] * 2)
        self.assertEqual(server.metric('kvs_cache_reads_total{result="revalidated"}'), 1)

    def test_replicas_with_caches_serve_what_the_bucket_has(self):
        a, b = (self.replica("--cache-dir", self.folder(), "--build-cache-prefix", "cas/") for _ in range(2))
        for value in b"one", b"two":
            self.assertEqual(a.status("PUT", "/ac/key", value), 200)
            self.assertEqual([b.request("GET", "/ac/key").body for _ in range(2)], [value] * 2)
        self.assertEqual([a.status("PUT", "/cas/key", value) for value in (b"two", b"one")], [200, 200])
        self.assertEqual([b.request("GET", "/cas/key").body for _ in range(2)], [b"one"] * 2)
        self.assertEqual(a.metric("kvs_cache_reads_total"), 0)
        self.assertEqual([b.metric(f'kvs_cache_reads_total{{result="{result}"}}')
                          for result in ("hit", "revalidated", "miss")], [1, 2, 3])
        self.assertEqual(a.status("DELETE", "/cas/key"), 200)
        self.assertEqual(b.status("PUT", "/cas/key", b"one", {"If-None-Match": "*", "Expect": "100-continue"}), 200)

    def test_the_content_encoding_of_another_tool_is_kept(self):
        body = gzip.compress(b"value")
        self.store.client.put_object(Bucket=self.bucket, Key="key", Body=body, ContentEncoding="gzip")
        server = self.replica("--cache-dir", self.folder())
        self.assertEqual(server.status("COPY", "/key", headers={"Destination": "/copy"}), 201)
        for key in "/key", "/key", "/copy":
            response = server.request("GET", key)
            self.assertEqual((response.headers["Content-Encoding"], response.body), ("gzip", body))

    def test_an_expired_key_is_not_listed(self):
        server = self.replica()
        self.assertEqual(server.status("PUT", "/dir/key", b"value", {"x-kvs-ttl": "1"}), 200)
        eventually(lambda: server.status("GET", "/dir/key") == 404, "the key expires")
        self.assertEqual(pages(server) + pages(server, delimiter="/"), [])


class OnServersWithDirectories(OnEveryServer):
    def test_refusals_say_why(self):
        server = self.replica()
        self.assertEqual(server.status("PUT", "/users/1", b"user"), 200)
        for key, status, reason in (("u/https://example.com/x", 400, b"contain //"),
                                    ("x" * 256, 400, b"255 bytes"), ("users/1/avatar", 409, b"below it")):
            response = server.request("PUT", path(key), b"value")
            self.assertEqual(response.status, status)
            self.assertIn(reason, response.body)
        self.assertEqual(server.keys(), ["users/1"])


class OnMinIO(OnServersWithDirectories, ServerTest):
    store_type = MinIO
    race_rounds = 25
    # No listing of MinIO contains the lower key.
    nested_listing = ["users/1"]

    def test_a_value_of_a_build_cache_that_is_damaged_on_the_servers_disk_is_a_miss(self):
        server = self.replica("--build-cache-prefix", "gradle/")
        for key, status in ("gradle/a", 404), ("other/a", 503):
            self.assertEqual(server.status("PUT", f"/{key}", bytes(1 << 20)), 200)
            (part,) = pathlib.Path(self.store.directory).glob(f"**/{self.bucket}/{key}/*/part.1")
            part.unlink()
            self.assertEqual(server.status("GET", f"/{key}"), status)
        self.assertEqual(server.keys(), ["other/a"])

    def test_values_are_ordinary_objects(self):
        server = self.replica()
        self.assertEqual(server.status("PUT", "/a%20b/+", b"hello", {"Content-Type": "text/css"}), 200)
        stored = self.store.client.get_object(Bucket=self.bucket, Key="a b/+")
        self.assertEqual((stored["Body"].read(), stored["ContentType"]), (b"hello", "text/css"))
        self.put_object("theirs", b"from boto3")
        self.assertEqual(server.request("GET", "/theirs", headers={"Range": "bytes=5-"}).body, b"boto3")
        self.assertEqual(server.keys(), ["a b/+", "theirs"])
        self.assertEqual([server.status(method, "/theirs") for method in ("DELETE", "GET")], [200, 404])

    def test_an_outdated_etag_matches_neither_a_new_value_nor_a_missing_one(self):
        tag = self.a.request("PUT", "/changed", b"old").headers["ETag"]
        self.a.request("PUT", "/changed", b"new")
        for key in "/changed", "/missing":
            self.assertEqual(self.a.status("PUT", key, b"x", {"If-Match": tag}), 412, key)
        self.assertEqual(self.a.request("GET", "/changed", headers={"If-None-Match": tag}).body, b"new")

    def test_a_body_of_unknown_length_that_exceeds_a_part_round_trips(self):
        chunks = [bytes([number]) * (1 << 20) for number in range(10)]
        self.assertEqual(self.a.status("PUT", "/long", iter(chunks)), 200)
        self.assertTrue(self.a.request("GET", "/long").body == b"".join(chunks))

    def test_refused_credentials_are_not_the_clients_error(self):
        server = self.start("--store", f"s3://{self.bucket}", probe="/healthz",
                            environment=self.store.environment | {"AWS_SECRET_ACCESS_KEY": "wrong"})
        self.assertEqual([server.status("GET", path) for path in ("/key", "/readyz", "/healthz")], [502, 503, 200])
        self.assertNotIn("wrong", server.output)

    def test_credentials_for_a_prefix_suffice_for_the_probe(self):
        environment = self.store.restricted_environment(["s3:*"], f"{self.bucket}/team/*")
        server = self.replica(prefix="/team", environment=environment)
        self.assertEqual(server.status("PUT", path("back\\slash"), b"value"), 200)
        self.assertEqual(server.keys(), ["back\\slash"])

    def test_credentials_that_could_not_finish_a_lock_or_a_move_cannot_begin_one(self):
        server = self.replica(environment=self.store.restricted_environment(["s3:GetObject", "s3:PutObject"]))
        self.assertEqual(server.status("PUT", "/key", b"value"), 200)
        self.assertEqual(server.status("LOCK", "/key", b'{"ID": "1"}'), 501)
        self.assertEqual(server.status("MOVE", "/key", headers={"Destination": "/moved"}), 501)
        self.assertEqual(server.keys(), ["key"])
        self.assertEqual(server.status("PUT", "/key", b"not locked"), 200)


class OnSeaweedFS(OnServersWithDirectories, ServerTest):
    store_type = SeaweedFS
    has_checksums = False
    # The loser of each race waits one second for a lock in the server.
    race_rounds = 5
    nested_listing = ["users/1", "users/1/avatar"]

    def test_a_name_that_the_server_may_still_clean_up_is_refused(self):
        server, other = self.replica(), self.replica()
        self.assertEqual(other.status("PUT", "/a/b/c", b"value"), 200)
        self.assertEqual(other.status("DELETE", "/a/b/c"), 200)
        # Removes the empty directories now, as the server's first cleanup cycle would.
        for directory in "a/b", "a":
            self.store.client.delete_object(Bucket=self.bucket, Key=directory)
        self.assertEqual(server.status("PUT", "/a", b"value"), 409)
        self.assertEqual(server.status("PUT", "/a/other", b"value"), 200)


class OnGarage(OnEveryServer, ServerTest):
    store_type = Garage
    race_rounds = 25
    nested_listing = ["users/1", "users/1/avatar"]

    def test_a_right_to_write_that_arrives_after_the_probe_takes_effect_at_once(self):
        tag = self.replica().request("PUT", "/key", b"value").headers["etag"]
        bucket = next(bucket for bucket, name in self.store.buckets().items() if name == self.bucket)
        self.store.administer("bucket", "deny", "--write", "--key", self.store.access_key, bucket)
        server = self.replica()
        self.assertNotEqual(server.status("PUT", "/other", b"value"), 200)
        self.assertIn("may not write probe objects", server.output)
        self.store.administer("bucket", "allow", "--write", "--key", self.store.access_key, bucket)
        self.assertEqual(server.status("DELETE", "/key", headers={"If-Match": tag}), 200)

    def test_a_bucket_at_its_quota_can_be_unlocked_and_emptied(self):
        server = self.replica()
        self.assertEqual(server.status("PUT", "/key", b"value"), 200)
        self.assertEqual(server.status("LOCK", "/state", b'{"ID": "1"}'), 200)
        bucket = next(bucket for bucket, name in self.store.buckets().items() if name == self.bucket)
        self.store.administer("bucket", "set-quotas", "--max-objects", "1", bucket)
        eventually(lambda: server.status("PUT", "/key", b"value") == 507, "the quota applies")
        self.assertEqual(server.status("UNLOCK", "/state", b'{"ID": "1"}'), 200)
        self.assertEqual(server.status("DELETE", "/key"), 200)
        remaining = self.store.client.list_objects_v2(Bucket=self.bucket)["Contents"]
        self.assertEqual([entry["Key"] for entry in remaining], [".kvslocks/announced", ".kvslocks/enabled"])
