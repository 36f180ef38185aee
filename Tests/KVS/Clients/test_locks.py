"""The lock protocol of OpenTofu's HTTP backend, on every store and across replicas."""

import base64
import hashlib
import json
import threading
import urllib.parse
from concurrent.futures import ThreadPoolExecutor

from s3_server import Garage, MinIO, SeaweedFS
from servers import ServerTest, basic
from testbed import size


def info(lock_id):
    return json.dumps({"ID": lock_id, "Operation": "OperationTypeApply", "Info": "", "Who": "ci@runner",
                       "Version": "1.11.5", "Created": "2026-01-01T00:00:00Z", "Path": ""}).encode()


def as_opentofu(body):
    """Returns the body and the headers that OpenTofu sends with it."""
    return body, {"Content-Type": "application/json", "Content-MD5": base64.b64encode(hashlib.md5(body).digest())}


class OnEveryStore:
    """Tests with two replicas, `a` and `b`, of an empty store."""

    def test_only_the_holder_changes_a_locked_key(self):
        a, b = self.a, self.b
        self.assertEqual(a.status("LOCK", "/state", info("1")), 200)
        self.assertEqual(b.status("LOCK", "/state", info("1")), 200, "the holder retries")
        for method, path, body in (
            ("LOCK", "/state", info("2")), ("UNLOCK", "/state", info("2")), ("POST", "/state?ID=2", b"x"),
            ("PUT", "/state", b"x"), ("DELETE", "/state", None),
        ):
            response = b.request(method, path, body)
            self.assertEqual((response.status, response.body), (423, info("1")), (method, path))
        self.assertEqual(b.status("GET", "/state"), 404)
        self.assertEqual(b.status("POST", "/state?ID=1", b"saved"), 200)
        for replica in (b, a):
            self.assertEqual(replica.status("UNLOCK", "/state", info("1")), 200)
        self.assertEqual(a.status("POST", "/state?ID=1", b"late"), 409)
        self.assertEqual(a.request("GET", "/state").body, b"saved")
        self.assertEqual(a.status("DELETE", "/state"), 200)

    def test_unlocking_one_key_keeps_another_lock_with_the_same_id(self):
        for method, path in ("LOCK", "/a/lock"), ("LOCK", "/b"), ("UNLOCK", "/b"):
            self.assertEqual(self.a.status(method, path, info("1")), 200)
        self.assertEqual(self.b.status("POST", "/a/state?ID=1", b"saved"), 200)

    def test_one_of_many_contenders_gets_the_lock(self):
        barrier = threading.Barrier(6)

        def contend(number, round_):
            barrier.wait()
            return (self.a, self.b)[number % 2].request("LOCK", "/state", info(f"{round_}-{number}"))

        with ThreadPoolExecutor(6) as pool:
            for round_ in range(size(4, 60)):
                responses = list(pool.map(contend, range(6), [round_] * 6))
                statuses = [response.status for response in responses]
                self.assertEqual(sorted(statuses), [200] + [423] * 5, [response.body for response in responses])
                winner = info(f"{round_}-{statuses.index(200)}")
                self.assertEqual({response.body for response in responses if response.status == 423}, {winner})
                self.assertEqual(self.b.status("UNLOCK", "/state", winner), 200)

    def test_a_repeated_unlock_does_not_release_the_next_holder(self):
        with ThreadPoolExecutor(3) as pool:
            for round_ in range(size(4, 60)):
                old, new = info(f"old-{round_}"), info(f"new-{round_}")
                self.assertEqual(self.a.status("LOCK", "/state", old), 200)
                unlocks = [pool.submit(replica.status, "UNLOCK", "/state", old) for replica in (self.a, self.b)]
                while (status := self.a.status("LOCK", "/state", new)) == 423 and not unlocks[0].done():
                    pass
                self.assertLessEqual({unlock.result() for unlock in unlocks}, {200, 423})
                if status != 200:
                    self.assertEqual(self.a.status("LOCK", "/state", new), 200)
                self.assertEqual(self.b.request("LOCK", "/state", info("third")).body, new)
                self.assertEqual(self.b.status("UNLOCK", "/state", new), 200)

    def test_listings_show_no_locks(self):
        keys = ["-first", ".last", "state"]
        for key in keys:
            self.a.request("PUT", f"/{key}", b"x")
            self.assertEqual(self.a.status("LOCK", f"/{key}", info(key)), 200)
        for query, expected in (("", keys), ("delimiter=/", keys), ("delimiter=k", keys), ("prefix=.k", []),
                                ("prefix=.kvslocks/", []), ("delimiter=.", ["-first", ".", "state"])):
            for limit in (1, 2, 100):
                found, after = [], ""
                while after is not None:
                    page = self.b.request("GET", f"/?{query}&limit={limit}&after={urllib.parse.quote(after)}").json()
                    found += [entry["key"] for entry in page["keys"]] + page["prefixes"]
                    after = page["next"]
                    self.assertIn(after, [*expected, None])
                self.assertEqual(sorted(found), expected, (query, limit))


class InMemory(OnEveryStore, ServerTest):
    def setUp(self):
        self.a = self.b = self.start("--store", "memory:")


class InFiles(OnEveryStore, ServerTest):
    def setUp(self):
        store = self.folder()
        self.a, self.b = self.start("--store", store), self.start("--store", store)


class InBucket(OnEveryStore):
    """Each test has its own prefix within one bucket."""

    @classmethod
    def setUpClass(cls):
        cls.store = cls.store_type()
        cls.addClassCleanup(cls.store.stop)

    def start_at(self, prefix):
        return self.start("--store", f"s3://{self.store.bucket}/{prefix}", environment=self.store.environment)

    def setUp(self):
        self.prefix = self.id().rpartition(".")[2]
        self.a, self.b = self.start_at(self.prefix), self.start_at(self.prefix)

    def test_a_prefix_separates_keys_and_locks(self):
        other, whole = self.start_at(f"{self.prefix}-2/"), self.start_at("")
        for server, value in ((self.a, b"mine"), (other, b"theirs")):
            self.assertEqual(server.status("PUT", "/dir/key", value), 200)
            self.assertEqual(server.status("LOCK", "/dir/key", info(value.decode())), 200)
        self.assertEqual(self.b.keys(), ["dir/key"])
        self.assertEqual(self.b.request("GET", "/?delimiter=/").json()["prefixes"], ["dir/"])
        self.assertEqual(whole.request("GET", f"/{self.prefix}/dir/key").body, b"mine")
        response = self.a.request("PUT", "/" + "a/" * 511 + "a", b"x")
        self.assertEqual(response.status, 400)
        self.assertIn(b"bytes", response.body)


class InMinIO(InBucket, ServerTest):
    store_type = MinIO


class InSeaweedFS(InBucket, ServerTest):
    store_type = SeaweedFS


class InGarage(InBucket, ServerTest):
    store_type = Garage


class Protocol(ServerTest):
    def test_an_empty_unlock_releases_any_lock_and_keeps_the_state(self):
        server = self.start()
        server.request("PUT", "/state", b"saved")
        for method in ("UNLOCK", "DELETE"):
            self.assertEqual(server.status("LOCK", "/state", info(method)), 200)
            self.assertEqual(server.status(method, "/state", *as_opentofu(b"")), 200)
            self.assertEqual(server.status("PUT", f"/state?ID={method}", b"late"), 409)
        self.assertEqual(server.request("GET", "/state").body, b"saved")

    def test_lock_and_unlock_addresses_can_differ(self):
        server = self.start()
        self.assertEqual(server.status("LOCK", "/state/lock", info("1")), 200)
        self.assertEqual(server.status("POST", "/state?ID=1", b"x"), 200)
        self.assertEqual(server.status("UNLOCK", "/state/unlock", info("1")), 200)
        self.assertEqual(server.status("POST", "/state?ID=1", b"x"), 409)

    def test_other_json_documents_are_ordinary_values(self):
        server = self.start()
        for request in (as_opentofu(b'{"ID": "1"}'), (info("1"), {"Content-Type": "application/json"})):
            self.assertEqual(server.status("PUT", "/a", *request), 200)
            self.assertEqual(server.request("GET", "/a").body, request[0])

    def test_invalid_lock_requests_change_nothing(self):
        server = self.start()
        server.request("LOCK", "/state", info("1"))
        for body in (b"{", b"[]", b'{"ID": ""}', b'{"ID": 1}', b"<lockinfo/>", info("x" * 17_000)):
            for method in ("LOCK", "UNLOCK"):
                self.assertEqual(server.status(method, "/state", body), 400, (method, body[:20]))
        self.assertEqual(server.request("LOCK", "/state", info("2")).body, info("1"))

    def test_locks_need_the_right_to_write_the_key_and_are_not_keys(self):
        server = self.start_with_tokens()
        self.assertEqual(server.status("LOCK", "/state", info("1"), basic("owner")), 200)
        for method in ("LOCK", "UNLOCK"):
            for token in ("reader", "team"):
                self.assertEqual(server.status(method, "/state", info("1"), basic(token)), 403)
        self.assertEqual(server.status("UNLOCK", "/team/state", info("1"), basic("team")), 403)
        record = "/.kvslocks/key-" + hashlib.sha256(b"state").hexdigest()
        for method in ("GET", "PUT", "DELETE", "PROPFIND"):
            self.assertEqual(server.status(method, record, headers=basic("owner")), 400)
