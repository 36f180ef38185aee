"""http-kvs while its bucket hangs or restarts, and beside slow clients."""

import concurrent.futures
import os
import threading
import time

from fault_proxy import FaultProxy
from http_client import RawConnection
from s3_server import MinIO
from servers import ServerTest
from testbed import eventually

DEADLINE = 20
MIB = 1 << 20


def timed(call, *arguments):
    start = time.monotonic()
    return call(*arguments), time.monotonic() - start


class Outages(ServerTest):
    @classmethod
    def setUpClass(cls):
        cls.store = cls.enterClassContext(MinIO())

    def setUp(self):
        self.bucket, self.proxy = self.store.new_bucket(), self.enterContext(FaultProxy(self.store.port))

    def replica(self, *options, probe="/readyz", **environment):
        environment |= self.store.environment | {"S3_ENDPOINT_URL": f"http://{self.proxy.address}"}
        return self.start("--store", f"s3://{self.bucket}", *options, environment=environment, probe=probe)

    def begin_upload(self, server, key, length, start):
        client = self.enterContext(RawConnection(server.port))
        client.send(f"PUT {key} HTTP/1.1\r\nHost: localhost\r\nContent-Length: {length}\r\n\r\n".encode() + start)
        return client

    def begin_download(self, server, key):
        client = self.enterContext(RawConnection(server.port))
        client.send(f"GET {key} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n")
        return client

    def test_requests_to_a_hung_bucket_end_in_time_then_fail_at_once_and_succeed_after_its_return(self):
        running = self.replica()
        self.assertEqual(running.status("PUT", "/key", b"old"), 200)
        self.proxy.partition()
        servers = running, self.replica(probe="/healthz")
        requests = [(server, method, path) for server in servers for method, path in
                    [("GET", "/key"), ("PUT", "/key"), ("PUT", "/key"), ("DELETE", "/other"), ("GET", "/?prefix=")]]
        with concurrent.futures.ThreadPoolExecutor(len(requests)) as pool:
            for (_, method, _), (response, seconds) in zip(
                    requests, pool.map(lambda request: timed(request[0].request, *request[1:]), requests), strict=True):
                self.assertEqual((response.status, response.headers["Retry-After"]), (503, "1"))
                self.assertLess(seconds, DEADLINE)
                self.assertFalse(method == "GET" and "applied" in response.text, response.text)
        for server, method, path in requests:
            self.assertEqual(server.status(method, path), 503)
        for server in servers:
            server.wait_for_log("has not answered for")
            self.assertEqual([server.status("GET", path) for path in ("/healthz", "/readyz")], [200, 503])
        self.proxy.heal()
        for server in servers:
            eventually(lambda server=server: server.status("PUT", "/key", b"new") == 200, "a write succeeds", timeout=5)

    def test_a_stalled_client_ends_by_the_idle_timeout_and_leaves_the_store_available(self):
        server = self.replica("--idle-timeout", "5s")
        self.assertEqual(server.status("PUT", "/large", bytes(32 * MIB)), 200)
        self.begin_download(server, "/large")
        writer = self.begin_upload(server, "/stalled", 20 * MIB, bytes(9 * MIB))
        server.wait_for_requests_in_flight(2)
        self.assertLess(timed(server.wait_for_requests_in_flight, 0)[1], DEADLINE)
        self.assertEqual(writer.read_response().status, 408)
        self.assertEqual(server.status("PUT", "/next", b"value"), 200)

    def test_clients_that_pause_for_longer_than_the_store_may_are_served(self):
        servers, value = (self.replica(), self.start()), os.urandom(24 * MIB)
        clients = []
        for server in servers:
            self.assertEqual(server.status("PUT", "/large", value), 200)
            clients.append((self.begin_download(server, "/large"), self.begin_upload(server, "/paused", 2, b"a")))
        time.sleep(DEADLINE + 5)
        for server, (reader, writer) in zip(servers, clients, strict=True):
            writer.send(b"b")
            self.assertTrue(reader.read_response().body == value)
            self.assertEqual(writer.read_response().status, 200)
            self.assertEqual(server.request("GET", "/paused").body, b"ab")

    def test_slow_and_paused_downloads_fail_no_change_of_their_key(self):
        server, value = self.replica(), os.urandom(48 * MIB)

        def read_slowly(client, has_changed):
            client.read_head()
            received = b""
            while not has_changed.wait(0.1):
                received += client.reader.read1(50_000)
            return received + client.read_to_end()

        for method, body in ("PUT", value[::-1]), ("DELETE", None):
            self.assertEqual(server.status("PUT", "/large", value), 200)
            paused, *slow = (self.begin_download(server, "/large") for _ in range(4))
            self.assertEqual(paused.read_head().status, 200)
            server.wait_for_requests_in_flight(4)
            has_changed = threading.Event()
            with concurrent.futures.ThreadPoolExecutor(len(slow)) as pool:
                downloads = [pool.submit(read_slowly, client, has_changed) for client in slow]
                try:
                    self.assertEqual(server.status(method, "/large", body), 200)
                finally:
                    has_changed.set()
            for received in [download.result() for download in downloads] + [paused.read_to_end()]:
                self.assertTrue(value.startswith(received))

    def test_slow_uploads_hold_up_no_other_and_all_succeed(self):
        server, value = self.replica(), os.urandom(8 * MIB)
        slow = [self.begin_upload(server, f"/slow-{number}", len(value), value[:7 * MIB]) for number in range(16)]
        for length in MIB, 8 * MIB:
            self.assertEqual(server.status("PUT", "/fast", value[:length]), 200)
            self.assertEqual(server.request("GET", "/fast").body, value[:length])
        self.assertEqual(server.status("PUT", "/fast", iter([value] * 3)), 200)
        self.assertEqual(server.request("GET", "/fast").body, value * 3)
        for client in slow:
            client.send(value[7 * MIB:])
        for number, client in enumerate(slow):
            self.assertEqual(client.read_response().status, 200)
            self.assertEqual(server.request("GET", f"/slow-{number}").body, value)
        self.assertLess(server.memory("VmHWM") - server.memory("RssFile"), 128 << 10)

    def test_without_memory_and_a_temporary_directory_an_upload_fails_and_the_log_says_why(self):
        server = self.replica("--part-memory", "5MiB", TMPDIR="/nonexistent")
        for key in "/first", "/second":
            self.begin_upload(server, key, 5 * MIB, bytes(3 * MIB))
        server.wait_for_log("/nonexistent takes no file")

    def test_an_upload_that_outlasts_the_grace_period_is_aborted(self):
        server = self.replica("--termination-grace-period", "1s")
        self.begin_upload(server, "/large", 40 * MIB, bytes(20 * MIB))

        def uploads():
            return self.store.client.list_multipart_uploads(Bucket=self.bucket, Prefix="large").get("Uploads", [])

        eventually(uploads, "the upload has begun")
        server.terminate()
        self.assertEqual(uploads(), [])

    def test_a_replica_frees_its_abandoned_locks_for_the_others(self):
        first = self.replica()
        second = self.start("--store", f"s3://{self.bucket}", environment=self.store.environment)

        def refuse_deletes(_, data):
            if data.startswith(b"DELETE "):
                raise OSError
            return data

        self.proxy.edit = refuse_deletes
        self.assertEqual([first.status("PUT", "/key", b"value") for _ in range(2)], [200, 200])
        self.proxy.edit = None
        self.assertEqual(second.status("PUT", "/key", b"value"), 200)

    def test_a_change_that_was_applied_in_an_outage_leaves_its_key_writable(self):
        server, has_sent = self.replica(), []

        def fail_after_the_change(direction, data):
            if has_sent and (direction == "download" or b" HTTP/1.1\r\n" in data):
                raise OSError
            if data.startswith(f"PUT /{self.bucket}/key ".encode()):
                has_sent.append(True)
            return data

        self.proxy.edit = fail_after_the_change
        self.assertIn("may have been applied", server.request("PUT", "/key", b"first").text)
        self.proxy.edit = None
        self.assertEqual(server.status("PUT", "/key", b"second"), 200)
