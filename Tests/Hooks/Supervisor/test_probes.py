"""Tests the responses to the kubelet's network probes while the supervisor waits."""

import contextlib
import http.client
import random
import socket

import grpc

from supervisor_case import SupervisorTest, python
from testbed import TIMEOUT, eventually, free_port, size

KUBELET = {"User-Agent": "kube-probe/1.34"}
SERVING = b"\x08\x01"
CHECK = "/grpc.health.v1.Health/Check"
PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"


def frame(kind, flags, stream, payload=b""):
    return len(payload).to_bytes(3) + bytes([kind, flags]) + stream.to_bytes(4) + payload


# A health check whose path is in Huffman code, as Go's client sends it.
COMPRESSED_CHECK = (
    PREFACE + frame(4, 0, 0)
    + frame(1, 4, 1, bytes.fromhex("8386 4595 626b2b22f394742675fb857c651d099d8bd3949d7f"))
    + frame(0, 1, 1, bytes(5)))


class Probes(SupervisorTest):
    def setUp(self):
        super().setUp()
        self.port = free_port()

    def wait(self, *options):
        """Starts an application that binds the port without SO_REUSEADDR, and leaves it waiting."""
        application = python(
            f"import socket; socket.socket().bind(('', {self.port})); print('bound')")
        probes = [word for kind in ("http", "tcp", "grpc") for word in ("--probe", f"{kind}:{self.port}")]
        return self.start(application, *probes, *options)

    def await_listener(self):
        eventually(lambda: self.request() == 200, "the supervisor responds")

    def connect(self):
        return self.enterContext(socket.create_connection(("127.0.0.1", self.port), TIMEOUT))

    def request(self, method="GET", headers=KUBELET, host="127.0.0.1"):
        with contextlib.closing(http.client.HTTPConnection(host, self.port, timeout=TIMEOUT)) as connection:
            connection.request(method, "/healthz", headers=headers)
            return connection.getresponse().status

    def call(self, method):
        with grpc.insecure_channel(f"127.0.0.1:{self.port}") as channel:
            return channel.unary_unary(method)(b"\n\x03app", timeout=TIMEOUT)

    def assert_starts(self, container):
        self.volume.grant()
        self.assertEqual(container.finish(), (0, "bound\n"))

    def test_only_http_probes_succeed(self):
        container = self.wait("--probe-user-agent", "my probe")
        self.await_listener()
        self.assertEqual(self.request(host="::1"), 200)
        self.assertEqual(self.request(headers={"user-agent": "my probe"}), 200)
        self.assertEqual(self.request(headers=KUBELET | {"Cookie": "a" * 8000}), 200)
        self.assertEqual(self.request(headers={"User-Agent": "my probe 2"}), 503)
        self.assertEqual(self.request(headers={"Referer": "kube-probe/1.34"}), 503)
        self.assertEqual(self.request("POST"), 503)
        self.assert_starts(container)

    def test_only_grpc_health_checks_succeed(self):
        container = self.wait()
        self.await_listener()
        self.assertEqual(self.call(CHECK), SERVING)
        with self.assertRaises(grpc.RpcError) as raised:
            self.call("/shop.Orders/Create")
        self.assertEqual(raised.exception.code(), grpc.StatusCode.UNAVAILABLE)
        self.assert_starts(container)

    def test_requests_may_arrive_in_pieces(self):
        self.wait()
        self.await_listener()
        for request, expected in [(b"GET / HTTP/1.1\r\nUser-Agent: kube-probe/1\r\n\r\n", b"HTTP/1.1 200 OK"),
                                  (COMPRESSED_CHECK, frame(0, 0, 1, b"\0\0\0\0\2" + SERVING))]:
            connection, received = self.connect(), b""
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            for start in range(0, len(request), 5):
                connection.send(request[start:start + 5])
                # The supervisor has read the piece by the time that it responds to another client.
                self.request()
            while expected not in received:
                received += (piece := connection.recv(1000))
                self.assertTrue(piece, received)

    def test_idle_clients_block_neither_probes_nor_the_start(self):
        container = self.wait()
        self.await_listener()
        connections = [self.connect() for _ in range(100)]
        self.assertEqual(self.request(), 200)
        self.assertRaises(ConnectionResetError, connections[0].recv, 1)
        self.assert_starts(container)

    def test_an_idle_connection_times_out(self):
        self.wait()
        self.await_listener()
        self.assertRaises(ConnectionResetError, self.connect().recv, 1)

    def test_a_request_has_a_size_limit(self):
        self.wait()
        self.await_listener()
        self.assertRaises(ConnectionError, self.request, headers=KUBELET | {"Cookie": "a" * 20_000})

    def test_a_port_in_use_is_logged_once_and_bound_later(self):
        with socket.create_server(("", self.port)):
            container = self.wait()
            self.assertIn(f"probes on port {self.port}: Address already in use", container.line("stderr"))
            self.assertIn("waiting", container.line("stderr"))
        self.await_listener()
        self.assert_starts(container)
        self.assertEqual(container.errors, "")

    def test_survives_mutated_requests(self):
        container = self.wait()
        self.await_listener()
        generator = random.Random(1)
        samples = [COMPRESSED_CHECK, PREFACE + frame(1, 5, 1, CHECK.encode()), PREFACE + frame(4, 0, 0) * 50,
                   b"GET / HTTP/1.1\r\nUser-Agent: kube-probe/1\r\n\r\n", b"GET \nuser-agent:\n\r\n\r\n"]
        for _ in range(size(1500, 100_000)):
            request = bytearray(generator.choice(samples))
            for _ in range(generator.randrange(4)):
                start = generator.randrange(len(request) + 1)
                request[start:start + generator.randrange(4)] = generator.randbytes(generator.randrange(4))
            with socket.create_connection(("127.0.0.1", self.port), TIMEOUT) as connection:
                with contextlib.suppress(OSError):
                    connection.sendall(request)
                    connection.shutdown(socket.SHUT_WR)
                    while connection.recv(4096):
                        pass
        self.assertEqual(self.call(CHECK), SERVING)
        self.assert_starts(container)
