"""http-kvs on a bucket that needs no locks, as Amazon's. The faults are in test_standard_bucket_faults.py."""

import json
from concurrent.futures import ThreadPoolExecutor

from faulty_bucket import FaultyBucket
from servers import ServerTest
from standard_bucket import Object, StandardBucket
from test_locks import info


class WithoutLocks(ServerTest):
    def setUp(self):
        self.store = self.enterContext(StandardBucket())

    def replica(self, *options, proxy=None, **settings):
        environment = self.store.environment | ({"S3_ENDPOINT_URL": proxy.url} if proxy else {})
        return self.start("--store", "s3://bucket", *options, environment=environment, **settings)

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
        self.store.objects["key"].headers["x-amz-meta-kvs-expires"] = "1"
        self.assertNotEqual(server.request("PUT", "/key", b"same").headers["ETag"], expired)
        self.assertEqual(server.request("GET", "/key").body, b"same")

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


class Throttled(ServerTest):
    def test_the_first_write_succeeds_where_a_name_can_change_once_per_second(self):
        store = self.enterContext(StandardBucket(throttles=True))
        server = self.start("--store", "s3://bucket", environment=store.environment, probe="/healthz")
        self.assertEqual([server.status("PUT", "/key", value) for value in (b"1", b"2", b"3")], [200] * 3)
        self.assertRegex(server.output, '"locks": ?"false"')
        self.assertEqual({name: found.body for name, found in store.objects.items()}, {"key": b"3"})
