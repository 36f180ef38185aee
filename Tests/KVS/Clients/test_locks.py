"""The lock protocol of OpenTofu's HTTP backend, across replicas.

test_s3_stores.py runs `LocksOnEveryStore` on the S3 servers that it starts.
"""

import base64
import hashlib
import json
import tempfile
import threading
import urllib.parse
from concurrent.futures import ThreadPoolExecutor

from servers import Server, ServerTest, basic
from testbed import size


def info(lock_id):
    return json.dumps({"ID": lock_id, "Operation": "OperationTypeApply", "Info": "", "Who": "ci@runner",
                       "Version": "1.11.5", "Created": "2026-01-01T00:00:00Z", "Path": ""}).encode()


def as_opentofu(body):
    """Returns the body and the headers that OpenTofu sends with it."""
    return body, {"Content-Type": "application/json", "Content-MD5": base64.b64encode(hashlib.md5(body).digest())}


class LocksOnEveryStore:
    """`start_replicas(enter)` returns two replicas of an empty store, and passes to `enter` what must be cleaned up.

    The tests share one such pair, `a` and `b`, so each uses keys and lock IDs of its own.
    """

    @classmethod
    def setUpClass(cls):
        cls.a, cls.b = cls.start_replicas(cls.enterClassContext)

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
            self.assertEqual(self.a.status(method, path, info("same")), 200)
        self.assertEqual(self.b.status("POST", "/a/state?ID=same", b"saved"), 200)

    def test_one_of_many_contenders_gets_the_lock(self):
        barrier = threading.Barrier(6)

        def contend(number, round_):
            barrier.wait()
            return (self.a, self.b)[number % 2].request("LOCK", "/contended", info(f"{round_}-{number}"))

        with ThreadPoolExecutor(6) as pool:
            for round_ in range(size(4, 60)):
                responses = list(pool.map(contend, range(6), [round_] * 6))
                statuses = [response.status for response in responses]
                self.assertEqual(sorted(statuses), [200] + [423] * 5, [response.body for response in responses])
                winner = info(f"{round_}-{statuses.index(200)}")
                self.assertEqual({response.body for response in responses if response.status == 423}, {winner})
                self.assertEqual(self.b.status("UNLOCK", "/contended", winner), 200)

    def test_a_repeated_unlock_does_not_release_the_next_holder(self):
        with ThreadPoolExecutor(3) as pool:
            for round_ in range(size(4, 60)):
                old, new = info(f"old-{round_}"), info(f"new-{round_}")
                self.assertEqual(self.a.status("LOCK", "/handed", old), 200)
                unlocks = [pool.submit(replica.status, "UNLOCK", "/handed", old) for replica in (self.a, self.b)]
                while (status := self.a.status("LOCK", "/handed", new)) == 423 and not unlocks[0].done():
                    pass
                self.assertLessEqual({unlock.result() for unlock in unlocks}, {200, 423})
                if status != 200:
                    self.assertEqual(self.a.status("LOCK", "/handed", new), 200)
                self.assertEqual(self.b.request("LOCK", "/handed", info("third")).body, new)
                self.assertEqual(self.b.status("UNLOCK", "/handed", new), 200)

    def test_listings_show_no_locks(self):
        a, b = self.start_replicas(self.enterContext)
        keys = ["-first", ".last", "state"]
        for key in keys:
            a.request("PUT", f"/{key}", b"x")
            self.assertEqual(a.status("LOCK", f"/{key}", info(key)), 200)
        for query, expected in (("", keys), ("delimiter=/", keys), ("delimiter=k", keys), ("prefix=.k", []),
                                ("prefix=.kvslocks/", []), ("delimiter=.", ["-first", ".", "state"])):
            for limit in (1, 2, 100):
                found, after = [], ""
                while after is not None:
                    page = b.request("GET", f"/?{query}&limit={limit}&after={urllib.parse.quote(after)}").json()
                    found += [entry["key"] for entry in page["keys"]] + page["prefixes"]
                    after = page["next"]
                    self.assertIn(after, [*expected, None])
                self.assertEqual(sorted(found), expected, (query, limit))


class InMemory(LocksOnEveryStore, ServerTest):
    @classmethod
    def start_replicas(cls, enter):
        return [enter(Server("--store", "memory:"))] * 2


class InFiles(LocksOnEveryStore, ServerTest):
    @classmethod
    def start_replicas(cls, enter):
        store = enter(tempfile.TemporaryDirectory())
        return [enter(Server("--store", store)) for _ in range(2)]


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
