"""http-kvs on a bucket that needs no locks, as Amazon's. The faults are in test_standard_bucket_faults.py."""

import collections
import http.client
import itertools
import json
import time
from concurrent.futures import ThreadPoolExecutor, wait

from faulty_bucket import FaultyBucket
from servers import ServerTest
from standard_bucket import Object, StandardBucket, error
from test_bucket_faults import changes_a_value
from test_locks import info
from testbed import eventually

PARTS = "--part-memory", "5MiB"
LARGE = b"x" * (6 << 20)


class OnStandardBucket(ServerTest):
    def setUp(self):
        self.store = self.enterContext(StandardBucket())

    def replica(self, *options, proxy=None, **settings):
        environment = self.store.environment | ({"S3_ENDPOINT_URL": proxy.url} if proxy else {})
        return self.start("--store", "s3://bucket", *options, environment=environment, **settings)

    def expire(self, key):
        self.store.objects[key].headers["x-amz-meta-kvs-expires"] = "1"

    def locks(self):
        return [name for name in list(self.store.objects) if name.startswith(".http-kvs/locks/")]

    def put_unreadable(self, key, refusal):
        self.store.objects[key] = unreadable = Object(b"secret", {"etag": '"0"'})

        def refuse(method, name, _query, headers):
            needs_reading = method in ("GET", "HEAD") or "if-match" in headers
            return error(*refusal) if needs_reading and self.store.objects.get(name) is unreadable else None

        self.store.refuse = refuse


class LateAfterTheLock(OnStandardBucket):
    """The changes that take a lock even on this bucket, with attempts that arrive after the lock has expired."""

    def hold(self, key, held_method, count):
        """Answers the first changes of a key with status 500, and returns the list that keeps them."""
        held, refuse = [], self.store.refuse

        def hold(method, name, query, headers):
            is_change = method == held_method and name == key and changes_a_value(method, "?" + "&".join(query))
            refusal = refuse(method, name, query, headers)
            # A write first tries to create the key, which the existing object refuses.
            is_held = is_change and "if-none-match" not in headers and headers["host"] == self.slow_host
            if refusal or not is_held or len(held) >= count:
                return refusal
            held.append((method, name, query, headers))
            return error(500, "InternalError")

        self.store.refuse = hold
        return held

    def test_none_undoes_a_later_write(self):
        proxy = self.enterContext(FaultyBucket(self.store.port))
        first, second = self.replica(*PARTS, proxy=proxy), self.replica(*PARTS)
        self.slow_host = proxy.url.removeprefix("http://")
        # A read of a value that expired long ago starts its removal. The other two meet an object that cannot be read.
        changes = [("GET", "POST"), ("GET", "DELETE"), ("DELETE", "POST"), ("DELETE", "DELETE"), ("PUT", "POST")]
        for number, ((method, held_method), count, value) in enumerate(itertools.product(changes, [1, 99], [b"same", LARGE])):
            with self.subTest(method=method, held=held_method, count=count, size=len(value)):
                key = f"key-{number}"
                if method == "GET":
                    self.assertEqual(second.status("PUT", f"/{key}", value), 200)
                    self.expire(key)
                else:
                    self.put_unreadable(key, (403, "AccessDenied"))
                held = self.hold(key, held_method, count)
                status = first.status(method, f"/{key}", value if method == "PUT" else None)
                self.assertEqual(status, 404 if method == "GET" else 200 if count == 1 else 503)
                eventually(lambda: held and not self.store.uploads, "the change has ended")
                with self.store.mutex:
                    for name in self.locks():
                        del self.store.objects[name]
                # The second write gives the key the ETag of the expired value again.
                self.assertEqual([second.status("PUT", f"/{key}", body) for body in (b"other", value)], [200, 200])
                with self.store.mutex:
                    statuses = {self.store.respond(*request[:3], request[3] | {"host": ""}, b"")[0] for request in held}
                self.assertLessEqual(statuses, {404, 412})
                self.assertTrue(second.request("GET", f"/{key}").body == value)


class WithoutLocks(OnStandardBucket):
    def test_a_state_whose_first_attempt_arrives_after_the_next_apply_is_not_rolled_back(self):
        proxy = self.enterContext(FaultyBucket(self.store.port))
        first, second = self.replica(proxy=proxy), self.replica()

        def save(server, serial):
            return server.status("POST", f"/state?ID={serial}", json.dumps({"serial": serial}))

        self.assertEqual([first.status("LOCK", "/state", info("1")), save(first, 1)], [200, 200])
        proxy.plan()
        self.assertEqual(first.status("POST", "/state?ID=1", b"{}"), 200)
        proxy.plan(proxy.requests.index(("PUT", "/bucket/state")), "apply late")
        # OpenTofu repeats a request that gets a 503.
        self.assertEqual([save(first, 1), save(first, 1), first.status("UNLOCK", "/state", info("1"))], [503, 200, 200])
        self.assertEqual([second.status("LOCK", "/state", info("2")), save(second, 2)], [200, 200])
        self.assertEqual(proxy.deliver(), 412)
        self.assertEqual(first.request("GET", "/state").json(), {"serial": 2})

    def test_a_delete_that_answers_404_removes_no_value_that_was_written_meanwhile(self):
        proxy = self.enterContext(FaultyBucket(self.store.port))
        first, second = self.replica(proxy=proxy), self.replica()
        # The first request looks the key up, and the second asks for locks.
        proxy.plan(1, "fail", lambda: second.status("PUT", "/key", b"value"))
        self.assertEqual([first.status(method, "/key") for method in ("DELETE", "GET")], [404, 200])

    def test_a_write_looks_its_key_up_once_and_below_a_build_cache_prefix_not_at_all(self):
        proxy = self.enterContext(FaultyBucket(self.store.port))
        server = self.replica("--build-cache-prefix", "gradle/", proxy=proxy)
        for key, methods in ("/gradle/a", ["PUT"]), ("/gradle/a", ["PUT"]), ("/a", ["HEAD", "PUT"]), ("/a", ["HEAD", "PUT"]):
            proxy.plan()
            self.assertEqual(server.status("PUT", key, b"value"), 200)
            self.assertEqual([method for method, target in proxy.requests if not target.endswith("/announced")], methods)

    def test_replicas_that_change_one_key_at_once_all_succeed(self):
        replicas = [self.replica() for _ in range(3)]

        def change(number):
            return replicas[number % 3].status("PUT" if number % 5 else "DELETE", "/key", b"%d" % (number % 2))

        with ThreadPoolExecutor(9) as pool:
            statuses = list(pool.map(change, range(150)))
        self.assertEqual({status for number, status in enumerate(statuses) if number % 5}, {200})
        self.assertLessEqual(set(statuses), {200, 404})

    def test_a_value_that_replaces_an_expired_one_gets_another_etag_than_a_sweep_would_name(self):
        server = self.replica()
        expired = server.request("PUT", "/key", b"same").headers["ETag"]
        self.expire("key")
        self.assertNotEqual(server.request("PUT", "/key", b"same").headers["ETag"], expired)
        self.assertEqual(server.request("GET", "/key").body, b"same")

    def test_a_write_of_the_same_content_waits_for_the_removal_of_an_expired_value(self):
        proxy = self.enterContext(FaultyBucket(self.store.port))
        first, second = self.replica(*PARTS, proxy=proxy), self.replica(*PARTS)

        def sweep(key, value, *fault):
            """A read of a value that expired long ago starts its removal."""
            self.assertEqual(second.status("PUT", f"/{key}", value), 200)
            self.expire(key)
            proxy.plan(*fault)
            self.assertEqual(first.status("GET", f"/{key}"), 404)

        sweep("other", b"same")
        eventually(lambda: not self.store.objects, "the value and its lock are removed")
        index = [changes_a_value(*request) for request in proxy.requests].index(True)
        for key, value, headers in ("small", b"same", {}), ("new", b"same", {"If-None-Match": "*"}), ("large", LARGE, {}):
            with self.subTest(key), ThreadPoolExecutor() as pool:
                writes = []

                def write(request=("PUT", f"/{key}", value, headers), writes=writes):
                    """Gives the write time to overtake the removal, which it must not."""
                    writes.append(pool.submit(second.status, *request))
                    wait(writes, timeout=1.5)

                proxy.finish()
                sweep(key, value, index, "close", write)
                eventually(lambda: writes, "the removal is on its way")
                self.assertEqual(writes[0].result(), 200)
                eventually(lambda: not self.locks(), "the removal has ended")
                self.assertTrue(second.request("GET", f"/{key}").body == value)

    def test_an_upload_that_has_lost_a_race_is_not_completed_again(self):
        server, completions = self.replica(*PARTS), []

        def conflict(method, _name, query, _headers):
            if method == "POST" and "uploadId" in query:
                completions.append(query["uploadId"])
                return error(409, "ConditionalRequestConflict") if len(completions) == 1 else None

        self.store.refuse = conflict
        self.assertEqual([server.status("PUT", "/key", LARGE) for _ in range(2)], [503, 200])
        self.assertEqual((len(completions), len(set(completions)), self.store.uploads), (2, 2, {}))


class Checksums(OnStandardBucket):
    def test_a_server_that_refuses_their_headers_is_used_without_them(self):
        refusals = [(403, "SignatureDoesNotMatch"), (400, "InvalidArgument"), (500, "InternalError"), (501, "NotImplemented")]
        for refusal, header in itertools.product(refusals, ["x-amz-checksum-", "x-amz-checksum-crc32", "x-amz-checksum-mode"]):
            with self.subTest(refusal=refusal, header=header):
                self.store.refuse = lambda *request, header=header, refusal=refusal: (
                    error(*refusal) if any(name.startswith(header) for name in request[3]) else None)
                server = self.replica(*PARTS)
                self.assertEqual(server.status("PUT", "/key", LARGE), 200)
                self.assertTrue(server.request("GET", "/key").body == LARGE)
                self.assertEqual(self.store.uploads, {})
                server.stop()

    def test_a_replica_that_may_not_probe_still_checks_large_values(self):
        self.assertEqual(self.replica(*PARTS).status("PUT", "/key", LARGE), 200)
        self.store.refuse = lambda method, *_: None if method in ("GET", "HEAD") else error(403, "AccessDenied")
        reader = self.replica()
        self.assertTrue(reader.request("GET", "/key").body == LARGE)
        self.store.objects["key"].body = LARGE[:-1] + b"y"
        self.assertRaises(http.client.IncompleteRead, reader.request, "GET", "/key")


class RefusedReads(OnStandardBucket):
    """Amazon S3 answers 403 for an object with a policy of its own, and 400 for one with a customer's key (SSE-C).

    A server with a damaged object answers 500.
    """

    REFUSALS = (403, "AccessDenied"), (400, "InvalidRequest"), (500, "InternalError")

    def deny(self, reads, listings):
        """Without the right to list, a missing key is denied too."""
        def refuse(method, name, *_):
            is_denied = (reads or listings and name not in self.store.objects) if name else listings
            return error(403, "AccessDenied") if method in ("GET", "HEAD") and is_denied else None

        self.store.refuse = refuse

    def test_such_a_value_is_listed_and_can_be_replaced_and_deleted(self):
        server = self.replica(*PARTS)
        for refusal in self.REFUSALS:
            with self.subTest(refusal):
                self.put_unreadable("dir/key", refusal)
                self.assertEqual(server.keys(), ["dir/key"])
                status = 503 if refusal[0] == 500 else 502
                self.assertEqual([server.status(method, "/dir/key", headers={"Destination": "/copy"})
                                  for method in ("GET", "HEAD", "MOVE", "PROPFIND")], [status] * 3 + [207])
                self.assertEqual(server.status("PUT", "/dir/key", b"new", {"If-None-Match": "*"}), 412)
                for value in b"new", LARGE:
                    self.put_unreadable("dir/key", refusal)
                    self.assertEqual(server.status("PUT", "/dir/key", value), 200)
                    self.assertTrue(server.request("GET", "/dir/key").body == value)
                for path in "/dir/key", "/dir/":
                    self.put_unreadable("dir/key", refusal)
                    self.assertEqual(server.status("DELETE", path), 200)
                    self.assertNotIn("dir/key", self.store.objects)

    def test_a_name_whose_every_read_is_denied_can_be_replaced_and_deleted(self):
        server = self.replica()
        self.store.objects["key"] = Object(b"secret", {"etag": '"0"'})
        self.store.refuse = lambda method, name, _, headers: (
            name == "key" and (method in ("GET", "HEAD") or "if-match" in headers) and error(403, "AccessDenied"))
        self.assertEqual((server.status("PUT", "/key", b"new"), self.store.objects["key"].body), (200, b"new"))
        self.assertEqual((server.status("DELETE", "/key"), server.keys(), self.store.uploads), (200, [], {}))

    def test_it_can_be_deleted_if_its_name_may_not_be_written(self):
        server = self.replica()
        self.put_unreadable("key", self.REFUSALS[0])
        refuse = self.store.refuse
        self.store.refuse = lambda method, name, *rest: (
            error(403, "AccessDenied") if name == "key" and method in ("PUT", "POST") else refuse(method, name, *rest))
        self.assertEqual((server.status("DELETE", "/key"), server.keys()), (200, []))

    def test_below_a_build_cache_prefix_it_is_removed(self):
        server = self.replica("--build-cache-prefix", "gradle/")
        for refusal, method in itertools.product(self.REFUSALS, ["GET", "HEAD"]):
            self.put_unreadable("gradle/key", refusal)
            self.assertEqual(server.status(method, "/gradle/key"), 404)
            self.assertNotIn("gradle/key", self.store.objects)

    def test_a_build_cache_stays_if_the_credentials_lose_the_right_to_read(self):
        server = self.replica("--build-cache-prefix", "gradle/")
        self.put_unreadable("gradle/key", self.REFUSALS[0])
        self.assertEqual([server.status("GET", "/gradle/key"), server.status("PUT", "/gradle/key", b"value")], [404, 200])
        self.deny(reads=True, listings=False)
        self.assertEqual(server.status("GET", "/gradle/key"), 502)
        self.assertIn("gradle/key", self.store.objects)

    def test_credentials_that_can_neither_read_nor_list_report_no_value_as_missing(self):
        self.store.objects["key"] = Object(b"value", {"etag": '"0"'})
        # The first replica has found a bucket without locks, as on Amazon S3. The second assumes the worst.
        probed = self.replica()
        self.deny(reads=True, listings=True)
        probed.wait_until(lambda: probed.status("GET", "/readyz") == 200, "the replica has tried to list")
        self.assertEqual([probed.status(method, "/key") for method in ("GET", "HEAD", "DELETE")], [502] * 3)
        self.assertIn("key", self.store.objects)
        unprobed = self.replica()
        self.assertEqual([unprobed.status(method, "/key") for method in ("GET", "DELETE")], [502, 200])
        self.assertNotIn("key", self.store.objects)

    def test_credentials_that_have_lost_every_right_report_no_value_as_missing(self):
        self.store.objects["key"] = Object(b"value", {"etag": '"0"'})
        self.store.refuse = lambda *_: error(403, "AccessDenied")
        self.assertEqual(self.replica(probe="/healthz").status("GET", "/key"), 502)

    def test_credentials_that_can_read_but_not_list_still_find_keys_missing_and_replace_expired_values(self):
        server = self.replica()
        self.assertEqual(server.status("PUT", "/expired", b"old"), 200)
        self.expire("expired")
        self.deny(reads=False, listings=True)
        self.assertEqual([server.status(method, "/expired", b"new") for method in ("PUT", "GET")], [200, 200])
        self.assertEqual([self.replica().status(method, "/key") for method in ("GET", "DELETE")], [404, 404])


class Listings(OnStandardBucket):
    def setUp(self):
        super().setUp()
        self.server = self.replica()
        self.assertEqual(self.server.status("PUT", "/d/timed", b"value", {"X-OC-Mtime": "86400"}), 200)

    def count_requests(self, deny_index=False):
        """Returns a counter of the lookups below d/, and of the listings of that directory and of the expiry index."""
        counts = collections.Counter()

        def count(method, name, query, _headers):
            is_index = query.get("prefix") == ".http-kvs/expiry/"
            if is_index or name.startswith("d/") or query.get("prefix", "").startswith("d/"):
                counts["index" if is_index else method] += 1
            return error(403, "AccessDenied") if is_index and deny_index else None

        self.store.refuse = count
        return counts

    def test_json_asks_about_no_key(self):
        for number in range(500):
            self.store.store(f"d/{number}", b"", {}, "0")
            self.store.store(f"d/{number}-/key", b"", {}, "0")
        for query in "", "&delimiter=/":
            counts = self.count_requests()
            page = self.server.request("GET", f"/?prefix=d/&limit=1000{query}").json()
            self.assertEqual((len(page["keys"] + page["prefixes"]), counts), (1000, {"index": 1, "GET": 2}))

    def test_json_has_the_time_of_the_upload_and_propfind_that_of_the_file(self):
        for other in {}, {"x-kvs-ttl": "3600"}:
            self.assertEqual(self.server.status("PUT", "/other", b"", other), 200)
            (entry,) = self.server.request("GET", "/?prefix=d/").json()["keys"]
            self.assertGreater(entry["modified"], "2025")
            self.assertIn("Fri, 02 Jan 1970", self.server.request("PROPFIND", "/d/", headers={"Depth": "1"}).text)

    def test_it_asks_if_the_index_has_entries(self):
        self.assertEqual(self.replica().status("PUT", "/d/expired", b"", {"x-kvs-ttl": "3600"}), 200)
        self.expire("d/expired")
        self.assertEqual(self.server.keys("d/"), ["d/timed"])

    def test_it_asks_if_the_index_cannot_be_read(self):
        self.store.store("d/expired", b"", {"x-amz-meta-kvs-expires": "1"}, "0")
        self.count_requests(deny_index=True)
        self.assertEqual(self.server.keys("d/"), ["d/timed"])

    def test_it_asks_if_the_index_cannot_be_written(self):
        # The first policy also denies the probe, so every replica knows. Under the second, only the writer does.
        for denied, is_probed in (".http-kvs", True), (".http-kvs/", False):
            self.store.refuse = lambda method, name, *_, denied=denied: (
                method == "PUT" and name.startswith(denied) and error(403, "AccessDenied"))
            writer = self.replica()
            self.assertEqual(writer.status("PUT", "/d/expired", b"", {"x-kvs-ttl": "3600"}), 200)
            self.expire("d/expired")
            self.assertEqual((self.replica() if is_probed else writer).keys("d/"), ["d/timed"])
            self.store.objects.pop("d/expired", None)

    def test_an_expired_value_that_is_not_in_the_index_is_listed_until_a_request_finds_it(self):
        for method, path in ("GET", "/d/expired"), ("PROPFIND", "/d/"):
            self.store.store("d/expired", b"", {"x-amz-meta-kvs-expires": "1"}, "0")
            self.assertEqual(self.server.keys("d/"), ["d/expired", "d/timed"])
            self.server.request(method, path, headers={"Depth": "1"})
            eventually(lambda: list(self.store.objects) == ["d/timed"], "the value and its records are removed")

    def assert_marker_is_hidden(self):
        self.assertEqual(self.store.objects["d/sub/key"].headers["x-amz-meta-kvs-expires"], "0")
        self.assertEqual([found.body for name, found in self.store.objects.items() if name.startswith(".http-kvs/expiry/")],
                         [b"d/sub/key"], "a sweep finds the marker")
        # A refusal keeps the removal that the first listing starts from hiding a fault in the second.
        self.store.refuse = lambda method, name, *_: (method, name) == ("DELETE", "d/sub/key") and error(403, "AccessDenied")
        self.assertEqual(self.server.request("GET", "/?prefix=d/&delimiter=/").json()["prefixes"], [])
        self.assertEqual(self.server.keys("d/"), ["d/timed"])

    def test_the_marker_of_an_unfinished_delete_is_not_listed(self):
        self.put_unreadable("d/sub/key", (403, "AccessDenied"))
        refuse = self.store.refuse
        self.store.refuse = lambda method, name, *rest: (
            error(500, "InternalError") if (method, name) == ("DELETE", "d/sub/key") else refuse(method, name, *rest))
        self.server.request("DELETE", "/d/sub/key")
        self.assert_marker_is_hidden()

    def test_the_marker_of_an_unfinished_creation_is_not_listed(self):
        # The value has just expired, so no removal is due.
        self.store.store("d/sub/key", b"", {"x-amz-meta-kvs-expires": str(int(time.time()) - 1)}, "0-2")
        self.store.refuse = lambda method, name, query, _: (
            (method, name) == ("POST", "d/sub/key") and "uploadId" in query and error(403, "AccessDenied"))
        self.assertEqual(self.replica(*PARTS).status("PUT", "/d/sub/key", LARGE, {"If-None-Match": "*"}), 502)
        self.assert_marker_is_hidden()


class Formats(OnStandardBucket):
    def test_an_object_of_a_newer_format_is_listed_and_named_as_such(self):
        server = self.replica()
        self.assertEqual(server.status("PUT", "/key", b"value"), 200)
        self.store.objects["key"].headers |= {"x-amz-meta-kvs-format": "2", "x-amz-meta-kvs-expires": "1"}
        response = server.request("GET", "/key")
        self.assertEqual((response.status, server.status("HEAD", "/key"), server.keys()), (500, 500, ["key"]))
        self.assertIn("has format 2, which only a newer release", response.text)
        self.assertEqual([server.status(method, "/key") for method in ("DELETE", "GET")], [200, 404])

    def test_a_bucket_of_a_newer_format_is_not_changed(self):
        self.store.objects[".http-kvs/format"] = Object(b"2\n", {"etag": '"0"'})
        server = self.replica(probe="/healthz")
        self.assertEqual(server.status("GET", "/readyz"), 503)
        self.assertIn("the bucket has format 2", server.request("PUT", "/key", b"value").text)
        self.assertNotIn("key", self.store.objects)

    def test_a_bucket_whose_format_cannot_be_read_is_not_changed(self):
        cases = (b"2", error(500, "InternalError"), 503), (b"2", error(403, "AccessDenied"), 502), (b"?", None, 500)
        for content, refusal, status in cases:
            with self.subTest(status):
                self.store.objects = {".http-kvs/format": Object(content, {"etag": '"0"'})}
                self.store.refuse = lambda _, name, *__, refusal=refusal: name == ".http-kvs/format" and refusal
                server = self.replica(probe="/healthz")
                self.assertEqual([server.status("PUT", "/key", b"value"), server.status("GET", "/readyz")], [status, 503])
                self.assertNotIn("key", self.store.objects)


class Throttled(ServerTest):
    def test_the_first_write_succeeds_where_a_name_can_change_once_per_second(self):
        store = self.enterContext(StandardBucket(throttles=True))
        server = self.start("--store", "s3://bucket", environment=store.environment, probe="/healthz")
        self.assertEqual([server.status("PUT", "/key", value) for value in (b"1", b"2", b"3")], [200] * 3)
        self.assertRegex(server.output, '"locks": ?"false"')
        self.assertEqual({name: found.body for name, found in store.objects.items()}, {"key": b"3"})

    def test_replicas_share_a_key_where_a_name_can_change_once_per_second_and_changes_have_no_preconditions(self):
        """Google Cloud Storage is such a server. The record of a lock, too, can be deleted only a second after its write."""
        store = self.enterContext(StandardBucket(throttles=True, checks_changes=False))
        replicas = [self.start("--store", "s3://bucket", environment=store.environment, probe="/healthz") for _ in range(2)]

        def race(*request):
            with ThreadPoolExecutor() as pool:
                return sorted(pool.map(lambda number: replicas[number % 2].status(*request), range(4)))

        self.assertEqual(race("PUT", "/key", b"1", {"If-None-Match": "*"}), [200, 412, 412, 412])
        self.assertRegex(replicas[0].output, '"locks": ?"true"')
        self.assertEqual(race("PUT", "/key", b"2"), [200] * 4)
        self.assertEqual([replicas[0].status("LOCK", "/key", info("1")), replicas[1].status("LOCK", "/key", info("2")),
                          replicas[0].status("PUT", "/key?ID=1", b"3"), replicas[1].status("UNLOCK", "/key", info("1")),
                          replicas[0].status("MOVE", "/key", headers={"Destination": "/moved"})], [200, 423, 200, 200, 201])
        eventually(lambda: not any(name.startswith(".http-kvs") for name in list(store.objects)), "all locks are released")
        self.assertEqual((replicas[1].keys(), store.objects["moved"].body), (["moved"], b"3"))
