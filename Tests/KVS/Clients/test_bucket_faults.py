"""Each operation meets each fault at each of its requests to MinIO.

test_standard_bucket_faults.py runs the same on a bucket without locks.
"""

import concurrent.futures
import contextlib
import itertools
import queue
import threading
import time
import urllib.parse

from faulty_bucket import FAULTS, LATE, FaultyBucket
from register import Register
from s3_server import MinIO
from servers import ServerTest
from test_locks import info

REPLICAS = 24
DEADLINE = 20
LARGE = b"x" * (6 << 20)
GONE = None
# Each gets a key that has the value "old", and its ETag. It returns the request, and what the key has after it.
OPERATIONS = {
    "read": lambda key, etag: (("GET", key), b"old"),
    "read a range if unchanged": lambda key, etag: (("GET", key, None, {"If-Match": etag, "Range": "bytes=1-"}), b"old"),
    "list": lambda key, etag: (("GET", f"/?prefix={key[1:]}"), b"old"),
    "write": lambda key, etag: (("PUT", key, b"new"), b"new"),
    "write the same again": lambda key, etag: (("PUT", key, b"old"), b"old"),
    "write a first value": lambda key, etag: (("PUT", key, b"new"), b"new"),
    "write with an expiry": lambda key, etag: (("PUT", key, b"new", {"x-kvs-ttl": "3600"}), b"new"),
    "write in parts": lambda key, etag: (("PUT", key, LARGE), LARGE),
    "write if unchanged": lambda key, etag: (("PUT", key, b"new", {"If-Match": etag}), b"new"),
    "create": lambda key, etag: (("PUT", key, b"new", {"If-None-Match": "*"}), b"new"),
    "delete": lambda key, etag: (("DELETE", key), GONE),
    "delete if unchanged": lambda key, etag: (("DELETE", key, None, {"If-Match": etag}), GONE),
    "copy": lambda key, etag: (("COPY", key, None, {"Destination": key + "-copy"}), b"old"),
    "move": lambda key, etag: (("MOVE", key, None, {"Destination": key + "-copy"}), GONE),
    "lock": lambda key, etag: (("LOCK", key, info(key)), b"old"),
    "unlock": lambda key, etag: (("UNLOCK", key, info(key)), b"old"),
}
# These begin without a value.
CREATIONS = {"create", "write a first value"}
# These also write the key with the suffix "-copy".
TRANSFERS = {"copy", "move"}
# These make several changes, so an error can follow one that has been applied.
COMPOUND = {"move", "lock", "unlock"}
# When a late attempt arrives: after its request's answer, after another change, or after the key is as it was before.
ARRIVALS = ["at once", "after a change", "after a return"]
# After another replica has tried a change. That replica knows of the late attempt only through the lock in the bucket.
ELSEWHERE = "after a change elsewhere"


def changes_a_value(method, target):
    """Whether a request to the bucket changes a value or the record of an OpenTofu lock."""
    is_abort = method == "DELETE" and "uploadId" in target
    return method not in ("GET", "HEAD") and not is_abort and not any(
        part in target for part in ("/.http-kvs/", "?uploads", "partNumber"))


class Client:
    """Uses one key, and checks the histories of its value and of its lock."""

    def __init__(self, test, server, key, value, is_locked):
        self.test, self.server, self.key = test, server, key
        self.value, self.lock = Register(value), Register(is_locked)

    def read(self):
        response = self.server.request("GET", self.key)
        self.test.assertIn(response.status, (200, 404))
        value = response.body if response.status == 200 else GONE
        self.value.read(value)
        return value

    def read_lock(self):
        """Only a key that is not locked accepts the release of a lock that nobody has."""
        status = self.server.status("UNLOCK", self.key, info(f"{self.key}-nobody"))
        self.test.assertIn(status, (200, 423))
        self.lock.read(status == 423)

    def set_value(self, value):
        """Returns whether that succeeded. A failure must have no effect."""
        status = self.test.timed(self.server, "DELETE" if value is GONE else "PUT", self.key, value).status
        self.test.assertIn(status, (200, 404, 423, 503))
        if status in (200, 404):
            self.value.write(value)
        return status in (200, 404)

    def set_lock(self, is_locked):
        status = self.test.timed(self.server, "LOCK" if is_locked else "UNLOCK", self.key, info(self.key)).status
        self.test.assertIn(status, (200, 503))
        if status == 200:
            self.lock.write(is_locked)
        else:
            self.lock.begin(not is_locked, is_locked)
        return status == 200


class OnEveryBucket:
    def setUp(self):
        self.store, self.replicas, self.numbers = self.enterContext(self.store_type()), queue.Queue(), itertools.count()
        for _ in range(REPLICAS):
            bucket = self.enterContext(FaultyBucket(self.store.port))
            self.replicas.put((self.start_replica(bucket.url), bucket))
        self.direct = self.start_replica(self.store.environment["S3_ENDPOINT_URL"])

    def start_replica(self, url):
        server = self.start("--store", f"s3://{self.store.bucket}", "--part-memory", "5MiB",
                            environment=self.store.environment | {"S3_ENDPOINT_URL": url})
        # After its first lock and write, a replica sends the same requests for every operation of a kind.
        self.assertEqual([server.status(method, "/first", info("first")) for method in ("LOCK", "UNLOCK", "PUT")], [200] * 3)
        self.assertRegex(server.output, f'"locks": ?"{str(self.has_locks).lower()}"')
        return server

    @contextlib.contextmanager
    def replica(self):
        replica = self.replicas.get()
        try:
            yield replica
        finally:
            replica[1].finish()
            self.replicas.put(replica)

    def timed(self, server, *request):
        start = time.monotonic()
        response = server.request(*request)
        self.assertLess(time.monotonic() - start, DEADLINE, request[:2])
        return response

    def deliver(self, bucket, _method, _target):
        """Lets the late attempt arrive, and returns whether it had an effect."""
        return bucket.deliver() < 300

    def run_case(self, operation, index=None, fault=None, variant=None):
        """Returns the requests that the operation has sent to the bucket."""
        key, before = f"/key-{next(self.numbers)}", GONE if operation in CREATIONS else b"old"
        was_locked = operation == "unlock"
        with self.replica() as (server, bucket):
            bucket.plan()
            etag = before and server.request("PUT", key, before).headers["ETag"]
            if was_locked:
                self.assertEqual(server.status("LOCK", key, info(key)), 200)
            # Behind a lock that has to stay, any other replica waits until its deadline, which one variant covers.
            client = Client(self, server if self.has_locks else self.direct, key, before, was_locked)
            request, after = OPERATIONS[operation](key, etag)
            is_about_lock = operation in ("lock", "unlock")
            register, *states = (client.lock, was_locked, not was_locked) if is_about_lock else (client.value, before, after)
            changes, is_overtaken = [(register, register.begin(*states))], threading.Event()
            # Each client, with the value that its key had at first.
            clients = {client: before}
            if operation in TRANSFERS:
                destination = Client(self, client.server, key + "-copy", GONE, False)
                clients[destination] = GONE
                changes.append((destination.value, destination.value.begin(GONE, before)))

            def read():
                return [each.read() for each in clients]

            def read_untouched():
                """Reads the keys while no other request has changed them."""
                self.assertNotEqual(read(), [GONE, GONE], "a transfer has lost its value")

            def overtake():
                read()
                if all(each.set_value(value) for each, value in clients.items()):
                    is_overtaken.set()

            bucket.plan(index, fault, *[overtake] * (variant == "overtaken"))
            response = self.timed(server, *request)
            requests, bucket.index, succeeded = list(bucket.requests), None, response.status != 503
            self.assertEqual(is_overtaken.is_set(), variant == "overtaken")
            is_change = fault and changes_a_value(*requests[index])
            is_unanswered = is_change and fault in ("hang", "close", "fail", *LATE)
            # Without a lock, the bucket cannot always show whether an attempt has been applied.
            may_fail = fault == "hang" or (is_change and not self.has_locks)
            self.assertIn(response.status, (200, 201, 206) + (503,) * bool(may_fail), response.body)
            for register, change in changes:
                if succeeded:
                    register.succeed(change)
                elif b"may have been applied" not in response.body and operation not in COMPOUND:
                    register.fail_without_effect(change)
            read_untouched()

            if variant == ELSEWHERE:
                for each in clients:
                    each.server = self.direct
            if fault and variant != "at once":
                for each in clients:
                    is_free = each.set_lock(False) and each.set_value(b"later")
                    self.assertTrue(is_free or (self.has_locks and is_unanswered), requests[index])
                read()
            if variant == "after a return":
                for each, value in clients.items():
                    each.set_value(value)
                client.set_lock(was_locked)
            if bucket.deliver:
                has_effect = self.deliver(bucket, *requests[index])
                self.assertFalse(succeeded and is_change and has_effect, f"{requests[index]} took effect after its answer")
            if variant == "at once":
                read_untouched()
            else:
                read()
            if is_about_lock:
                client.read_lock()
            return requests

    def variants(self, operation, request, fault):
        if not changes_a_value(*request):
            # Only for a change does the error of a late attempt differ from a closed connection.
            return [] if fault == "fail and apply late" else [None]
        if fault in LATE:
            return ARRIVALS + [ELSEWHERE] * (self.has_locks and fault == "apply late")
        can_be_overtaken = not self.has_locks and fault != "hang" and operation not in COMPOUND
        return [None] + ["overtaken"] * can_be_overtaken

    def test_every_request_ends_in_time_and_no_acknowledged_change_is_undone(self):
        requests = {operation: self.run_case(operation) for operation in OPERATIONS}
        cases = [(operation, index, fault, variant) for fault in FAULTS for operation in OPERATIONS
                 for index, request in enumerate(requests[operation]) for variant in self.variants(operation, request, fault)]
        with concurrent.futures.ThreadPoolExecutor(REPLICAS) as pool:
            for case, outcome in [(case, pool.submit(self.run_case, *case)) for case in cases]:
                with self.subTest(case=case, request=requests[case[0]][case[1]]):
                    outcome.result()
        print(f"{len(cases)} cases")


class WithLocks(OnEveryBucket, ServerTest):
    store_type, has_locks = MinIO, True

    def deliver(self, bucket, method, target):
        """The server may accept an attempt that was repeated under its lock, but the object must stay as it is."""
        if not changes_a_value(method, target):
            return super().deliver(bucket, method, target)
        name = urllib.parse.unquote(target.partition("?")[0]).split("/", 2)[2]

        def version():
            try:
                found = self.store.client.head_object(Bucket=self.store.bucket, Key=name)
            except self.store.client.exceptions.ClientError as error:
                self.assertEqual(error.response["Error"]["Code"], "404")
                return None
            return found["ETag"], found["Metadata"]

        before = version()
        bucket.deliver()
        return version() != before
