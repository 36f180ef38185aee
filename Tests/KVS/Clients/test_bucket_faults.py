"""Each operation meets each fault at each of its requests to MinIO."""

import concurrent.futures
import contextlib
import itertools
import queue
import time

from faulty_bucket import FAULTS, FaultyBucket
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


class BucketFaults(ServerTest):
    def setUp(self):
        store, self.replicas, self.numbers = self.enterContext(MinIO()), queue.Queue(), itertools.count()
        for _ in range(REPLICAS):
            bucket = self.enterContext(FaultyBucket(store.port))
            server = self.start("--store", f"s3://{store.bucket}", "--part-memory", "5MiB",
                                environment=store.environment | {"S3_ENDPOINT_URL": bucket.url})
            # After its first lock and write, a replica sends the same requests for every operation of a kind.
            self.assertEqual([server.status(method, "/first", info("first")) for method in ("LOCK", "UNLOCK", "PUT")], [200] * 3)
            self.replicas.put((server, bucket))

    @contextlib.contextmanager
    def replica(self):
        replica = self.replicas.get()
        try:
            yield replica
        finally:
            self.replicas.put(replica)

    def timed(self, server, *request):
        start = time.monotonic()
        response = server.request(*request)
        self.assertLess(time.monotonic() - start, DEADLINE, request[:2])
        return response

    def run_case(self, operation, index=None, fault=None):
        """Returns the number of requests that the operation has sent to the bucket."""
        key = f"/key-{next(self.numbers)}"
        with self.replica() as (server, bucket):
            def value():
                response = server.request("GET", key)
                self.assertIn(response.status, (200, 404))
                return response.body if response.status == 200 else GONE

            bucket.plan()
            etag = None if operation == "create" else server.request("PUT", key, b"old").headers["ETag"]
            if operation == "unlock":
                self.assertEqual(server.status("LOCK", key, info(key)), 200)
            before, (request, after) = value(), OPERATIONS[operation](key, etag)
            bucket.plan(index, fault)
            response = self.timed(server, *request)
            requests, bucket.index = list(bucket.requests), None
            self.assertIn(response.status, (200, 201, 206, 503) if fault else (200, 201, 206), response.body)
            may_have_run = b"may have been applied" in response.body or operation == "move"
            self.assertIn(value(), [after] if response.status != 503 else [before, after] if may_have_run else [before])
            if not fault:
                return len(requests)

            method, target = requests[index]
            is_change = method != "GET" and method != "HEAD" and not any(
                part in target for part in ("/.http-kvs/", "?uploads", "partNumber"))
            allowed = (200, 503) if is_change and fault != "lose the response" else (200,)
            unlocked = self.timed(server, "UNLOCK", key, info(key)).status
            later = self.timed(server, "PUT", key, b"later").status
            self.assertIn(unlocked, allowed, (method, target))
            self.assertIn(later, allowed + (423,) * (unlocked != 200), (method, target))
            bucket.deliver()
            self.assertIn(value(), [b"later"] if later == 200 else [after] if response.status != 503 else [before, after])

    def test_every_request_ends_in_time_and_no_acknowledged_change_is_undone(self):
        cases = [(operation, index, fault) for fault in FAULTS for operation, count in
                 {operation: self.run_case(operation) for operation in OPERATIONS}.items() for index in range(count)]
        with concurrent.futures.ThreadPoolExecutor(REPLICAS) as pool:
            for case, outcome in [(case, pool.submit(self.run_case, *case)) for case in cases]:
                with self.subTest(case=case):
                    outcome.result()
        print(f"{len(cases)} cases")
