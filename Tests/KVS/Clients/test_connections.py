"""Malformed requests, clients that are slow or disconnect, memory limits, and shutdown."""

import contextlib
import resource
import socket
import time
from concurrent.futures import ThreadPoolExecutor

from http_client import RawConnection, get
from metric_reference import undocumented_metrics
from servers import Server, ServerTest
from testbed import TIMEOUT, size


def head(request, *headers):
    return "\r\n".join([f"{request} HTTP/1.1", "host: localhost", *headers, "", ""])


class ConnectionTest(ServerTest):
    def connect(self, server, data=""):
        """Opens a connection and sends `data`."""
        connection = self.enterContext(RawConnection(server.port))
        connection.send(data)
        return connection


class Protocol(ConnectionTest):
    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(Server("--max-value-bytes", "2KiB"))
        cls.server.request("PUT", "/key", b"hello")

    def exchange(self, data):
        """Sends `data`, and returns all that the server sends until it closes the connection."""
        return self.connect(self.server, data).read_to_end().decode()

    def test_nothing_after_an_ambiguous_request_is_parsed(self):
        """Otherwise a request could be smuggled past a proxy."""
        chunked, no_chunks = "transfer-encoding: chunked", "0\r\n\r\n"
        for *headers, body in (
            ("content-length: 5", chunked, no_chunks), (chunked, "content-length: 5", no_chunks),
            ("content-length: 5", "content-length: 6", "hello"), ("content-length: +5", "hello"),
            ("content-length: 5, 5", "hello"), ("content-length: 99999999999999999999999", ""),
            ("transfer-encoding: identity", ""), ("transfer-encoding: gzip, chunked", no_chunks),
            ("transfer-encoding: xchunked", no_chunks), ("x: a", " b", ""), ("x : a", ""), ("host: other", ""),
            *((chunked, f"{length}\r\nhello\r\n{no_chunks}") for length in ("0x5", "-5", "f" * 17)),
        ):
            with self.subTest(headers=headers, body=body):
                text = self.exchange(head("POST /ambiguous", *headers) + body + head("GET /healthz"))
                self.assertRegex(text, "^HTTP/1.1 400 ")
                self.assertEqual(text.count("HTTP/1.1 "), 1, text)
        self.assertEqual(self.server.status("GET", "/ambiguous"), 404)

    def test_request_heads_are_bounded(self):
        for start in "GET /key HTTP/1.1\r\nx: ", "GET /":
            connection = self.connect(self.server)
            # The server may close the connection before it has read everything.
            with contextlib.suppress(ConnectionError):
                connection.send(start + "a" * (1 << 20))
            self.assertRegex(connection.read_to_end(), b"^HTTP/1.1 431 ")
        self.assertLess(self.server.memory("VmHWM"), 64 << 10)

    def test_pipelined_responses_keep_their_order(self):
        for number in range(10):
            self.server.request("PUT", f"/{number}", str(number))
        numbers = list(range(10)) * 10
        connection = self.connect(self.server, "".join(head(f"GET /{number}") for number in numbers))
        self.assertEqual([int(connection.read_response().body) for _ in numbers], numbers)

    def test_the_responses_to_head_and_for_an_unmodified_value_have_no_body(self):
        for request, status in (["HEAD /key"], 200), (["GET /key", "if-none-match: *"], 304):
            connection = self.connect(self.server, head(*request, "connection: close"))
            self.assertEqual((connection.read_head().status, connection.read_to_end()), (status, b""))

    def test_a_half_closed_client_gets_its_response(self):
        connection = self.connect(self.server, head("GET /key"))
        connection.socket.shutdown(socket.SHUT_WR)
        self.assertRegex(connection.read_to_end(), b"\r\n\r\nhello$")

    def test_http_1_0_and_absolute_targets_are_served(self):
        self.assertRegex(self.exchange("GET /key HTTP/1.0\r\n\r\n"), "(?s)connection: close\r\n.*\r\nhello$")
        response = self.connect(self.server, head("GET http://localhost:8080/key")).read_response()
        self.assertEqual((response.status, response.text), (200, "hello"))

    def test_continue_is_sent_only_for_acceptable_requests(self):
        expect, length = "expect: 100-continue", "content-length: 5"
        connection = self.connect(self.server, head("PUT /new", expect, length))
        self.assertEqual(connection.read_head().status, 100)
        connection.send("hello")
        self.assertEqual(connection.read_response().status, 200)
        for status, *request in (
            (413, "PUT /new", "content-length: 2049"), (412, "PUT /key", length, "if-none-match: *"),
            (412, "PUT /new", length, 'if-match: "x"'), (405, "PUT /healthz", length), (400, "PUT /a/../b", length),
        ):
            self.assertRegex(self.exchange(head(*request, expect)), f"^HTTP/1.1 {status} ", request)

    def test_an_interrupted_upload_changes_nothing_and_has_documented_metrics(self):
        for framing, body in ("content-length: 2000", "half"), ("transfer-encoding: chunked", "4\r\nhalf\r\n"):
            for awaits_response in True, False:
                with self.connect(self.server, head("PUT /key", framing) + body) as upload:
                    self.server.wait_for_requests_in_flight(1)
                    if awaits_response:
                        upload.socket.shutdown(socket.SHUT_WR)
                        self.assertRegex(upload.read_to_end(), b"^HTTP/1.1 400 ")
                self.server.wait_for_requests_in_flight(0)
        self.assertEqual(self.server.request("GET", "/key").text, "hello")
        self.assertEqual(undocumented_metrics("http-kvs", get(self.server.metrics_url).text), [])


class Limits(ConnectionTest):
    def open_idle_connections(self, server, count):
        # The limit is raised only now, so that the server must raise its own.
        soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
        self.addCleanup(resource.setrlimit, resource.RLIMIT_NOFILE, (soft, hard))
        for _ in range(count):
            self.connect(server)

    def upload(self, url, length):
        """Uploads zeros from a sparse file."""
        with open(self.folder() / "zeros", "wb") as zeros:
            zeros.truncate(length)
        self.run_client("curl", "-sSf", "-T", zeros.name, url)

    def download(self, url, length):
        self.assertEqual(self.run_client("curl", "-sSf", "-o", "/dev/null", "-w", "%{size_download}", url), str(length))

    def test_an_idle_connection_costs_less_than_24_kib(self):
        server, count = self.start(), size(2000, 10_000)
        server.request("PUT", "/key", b"x")
        before = server.memory()
        self.open_idle_connections(server, count)
        server.wait_until(lambda: server.metric("kvs_connections") >= count, "all connections are open")
        self.assertEqual(server.request("GET", "/key").text, "x")
        self.assertLess((server.memory() - before) / count, 24)

    def test_a_full_server_evicts_idle_connections(self):
        # No timeout may close a connection in place of an eviction. One without any request would have another.
        server = self.start("--max-connections", "64", "--idle-timeout", "1h")
        # Evicted connections close asynchronously, and a client that arrives before that is rejected.
        for _ in range(200):
            server.wait_until(lambda: self.connect(server, head("GET /key")).read_response().status == 404, "there is room")
        server.wait_until(lambda: server.metric("kvs_connections") <= 65, "the server is within its limit")

    def test_the_idle_timeout_closes_only_connections_without_progress(self):
        server, value = self.start("--idle-timeout", "5s"), "abcdefghijklmnopqrstuvwxyz"
        silent = self.connect(server)
        stalled = self.connect(server, head("PUT /stalled", "content-length: 26") + "hello")
        slow = self.connect(server, head("PUT /slow", "content-length: 26"))
        # The whole upload takes longer than the timeout.
        for letter in value:
            time.sleep(0.25)
            slow.send(letter)
        self.assertEqual(slow.read_response().status, 200)
        self.assertEqual(silent.read_to_end(), b"")
        self.assertRegex(stalled.read_to_end(), b"^HTTP/1.1 408 ")
        self.assertEqual(server.status("GET", "/stalled"), 404)
        self.assertEqual(server.request("GET", "/slow").text, value)

    def test_a_stalled_reader_costs_a_buffer_and_not_the_whole_value(self):
        server, length = self.start(), size(64 << 20, 256 << 20)
        self.upload(f"{server.url}/large", length)
        before = server.memory()
        for reader in [self.connect(server, head("GET /large")) for _ in range(16)]:
            self.assertEqual(reader.read_head().status, 200)
        # Without backpressure, the server would buffer as much for each of them meanwhile.
        self.download(f"{server.url}/large", length)
        self.assertLess(server.memory() - before, 24 << 10)
        server.wait_for_requests_in_flight(16)
        self.assertEqual(server.status("GET", "/healthz"), 200)

    def test_values_larger_than_the_servers_memory_are_streamed(self):
        server, length, count = self.start(), size(80 << 20, 1 << 30), size(2, 8)
        self.upload(f"{server.url}/first", length)
        with ThreadPoolExecutor(2 * count) as pool:
            transfers = [pool.submit(self.upload, f"{server.url}/{number}", length) for number in range(count)]
            transfers += [pool.submit(self.download, f"{server.url}/first", length) for _ in range(count)]
        for transfer in transfers:
            transfer.result()
        self.assertLess(server.memory("VmHWM"), 64 << 10)


class Shutdown(ConnectionTest):
    def start_upload(self, server):
        """Sends the first five of ten bytes."""
        server.wait_for_requests_in_flight(0)
        upload = self.connect(server, head("PUT /key", "content-length: 10") + "hello")
        server.wait_for_requests_in_flight(1)
        return upload

    def test_requests_in_flight_complete(self):
        server = self.start("--lameduck", "300s", "--termination-grace-period", "300s")
        idle = self.connect(server, head("GET /healthz"))
        idle.read_response()
        upload = self.start_upload(server)
        server.process.terminate()
        server.wait_until(lambda: server.status("GET", "/readyz") == 503, "readiness fails")
        self.assertEqual(server.status("GET", "/healthz"), 200)
        # A second signal ends the lame duck period.
        server.process.terminate()
        self.assertEqual(idle.read_to_end(), b"")
        upload.send("hello")
        self.assertRegex(upload.read_to_end(), b"(?s)^HTTP/1.1 200 .*connection: close")
        upload.close()
        idle.close()
        self.assertEqual(server.process.wait(TIMEOUT), 0, server.output)

    def test_an_upload_that_outlasts_the_grace_period_changes_nothing(self):
        store = self.folder()
        server = self.start("--store", store, "--termination-grace-period", "500ms")
        server.request("PUT", "/key", b"old")
        self.start_upload(server)
        server.terminate()
        self.assertEqual(self.start("--store", store).request("GET", "/key").text, "old")
