"""Realtime sessions over raw connections: handshakes, disconnects, timeouts and usage."""

import base64
import contextlib
import hashlib
import json
import pathlib
import ssl
import struct
import tempfile
import time
from socket import create_server

from websockets.exceptions import ConnectionClosed, InvalidStatus
from websockets.sync.client import connect

from control_plane import self_signed_certificate
from fault_proxy import FaultProxy
from realtime import USAGE
from servers import SERVER_KEY, Case, Gateway
from steps import CLOSE, Endless
from testbed import SOAK, TIMEOUT, eventually, size

UPGRADE = {
    "Connection": "Upgrade", "Upgrade": "websocket", "Sec-WebSocket-Version": "13",
    "Sec-WebSocket-Key": "dGhlIHNhbXBsZSBub25jZQ=="}


def frame(opcode, payload=b"", mask=True, final=True):
    key = b"\1\2\3\4" if mask else b""
    size = struct.pack("!BB", final << 7 | opcode, mask << 7 | len(payload))
    body = bytes(byte ^ key[at % 4] for at, byte in enumerate(payload)) if mask else payload
    return size + key + body


class Realtime(Case):
    path = "/v1/realtime?model=gpt-realtime"

    def connect(self, gateway=None, path=None, **options):
        address = (gateway or self.gateway).address
        return connect(f"ws://{address}{path or self.path}", proxy=None, max_size=None,
                       open_timeout=TIMEOUT, **options)

    def raw(self, **headers):
        """Returns a connection that has sent an upgrade request."""
        return self.wire().send(self.request(**headers))

    def request(self, **headers):
        lines = [f"{name}: {value}" for name, value in {**UPGRADE, **headers}.items()]
        return "\r\n".join(
            [f"GET {self.path} HTTP/1.1", "Host: localhost", *lines, "", ""]).encode()

    def test_invalid_handshakes_are_rejected(self):
        for headers, status in (({"Sec-WebSocket-Version": "8"}, 426),
                               ({"Sec-WebSocket-Key": "short"}, 400),
                               ({"Sec-WebSocket-Protocol": "a b"}, 400)):
            self.assert_error(self.raw(**headers), status)
        self.assert_error(self.raw(**{"Sec-WebSocket-Version": "8"}), 426,
                          message="Invalid WebSocket handshake: only WebSocket version 13 is supported.")
        for path in ("/v1/realtime?model=a&model=b", "/v1/realtime?model="):
            with self.assertRaises(InvalidStatus) as raised:
                self.connect(path=path)
            self.assertEqual(raised.exception.response.status_code, 400)
        self.assertEqual(self.provider.requests, [])

    def test_the_provider_sees_the_servers_key_and_none_of_the_clients_credentials(self):
        with self.connect(additional_headers={
                "Authorization": "Bearer mine", "OpenAI-Beta": "realtime=v1",
                "OpenAI-Organization": "mine", "Cookie": "mine"}) as socket:
            socket.recv(TIMEOUT)
        request = self.provider.request()
        self.assertEqual(request.values("authorization"), [f"Bearer {SERVER_KEY}"])
        self.assertEqual(request.values("openai-beta"), ["realtime=v1"])
        self.assertNotIn(b"mine", request.head)
        self.assertFalse(request.values("sec-websocket-extensions"))

    def test_reset_during_the_handshake_cancels_the_provider_request(self):
        self.provider.enqueue([self.gate()])
        wire = self.raw()
        request = self.provider.request()
        left = time.monotonic()
        wire.reset()
        self.assertTrue(request.disconnected.wait(TIMEOUT))
        if SOAK:
            self.assertLess(request.disconnected_at - left, 1)

    def test_half_close_during_the_handshake_cancels_the_provider_request(self):
        self.provider.enqueue([self.gate()])
        wire = self.raw()
        request = self.provider.request()
        wire.socket.shutdown(1)
        self.assertTrue(request.disconnected.wait(TIMEOUT))

    def test_data_sent_before_the_handshake_completes_is_bounded(self):
        gateway = self.start()
        self.provider.enqueue([self.gate()])
        wire = self.wire(gateway)
        wire.send(self.request())
        self.provider.request()
        before = gateway.memory()
        wire.socket.settimeout(0.5)
        with contextlib.suppress(OSError):
            for _ in range(1000):
                wire.socket.sendall(bytes(1 << 20))
        self.assertLess(gateway.memory() - before, 32 << 10)

    def test_disconnect_closes_the_provider_connection(self):
        socket = self.connect()
        socket.recv(TIMEOUT)
        socket.send([b"no end"])
        left = time.monotonic()
        socket.socket.shutdown(2)
        request = self.provider.request()
        self.assertTrue(request.disconnected.wait(TIMEOUT))
        if SOAK:
            self.assertLess(request.disconnected_at - left, 1)

    def test_provider_disconnect_closes_with_1011(self):
        gate = self.gate()
        self.provider.enqueue(lambda request: [
            b"HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
            b"Sec-WebSocket-Accept: " + accept(request) + b"\r\n\r\n"
            + frame(1, b"{}", mask=False), gate, CLOSE])
        with self.connect() as socket:
            self.assertEqual(socket.recv(TIMEOUT), "{}")
            gate.open()
            with self.assertRaises(ConnectionClosed) as raised:
                socket.recv(TIMEOUT)
        self.assertEqual(raised.exception.rcvd.code, 1011)

    def test_invalid_handshake_response(self):
        for script in ([b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nhi"],
                       [b"220 mail.test ESMTP\r\n\r\n"], [CLOSE],
                       [b"HTTP/1.1 101 X\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
                        b"Sec-WebSocket-Accept: wrong\r\n\r\n"]):
            self.provider.enqueue(script)
            self.assert_error(self.raw(), 502)

    def test_handshake_timeout(self):
        silent = self.enterContext(create_server(("127.0.0.1", 0)))
        gateway = self.start(OPENAI_BASE_URL=f"http://127.0.0.1:{silent.getsockname()[1]}/v1",
                             UPSTREAM_TIMEOUT="300ms")
        with self.assertRaises(InvalidStatus) as raised:
            self.connect(gateway)
        self.assertEqual(raised.exception.response.status_code, 504)

    def test_chunked_error_response(self):
        body = json.dumps({"error": {"message": "Later.", "type": "tokens", "param": None,
                                     "code": "rate_limit_exceeded"}}).encode()
        self.provider.enqueue([
            b"HTTP/1.1 429 Too Many Requests\r\nRetry-After: 7\r\nTransfer-Encoding: chunked\r\n"
            b"Content-Type: application/json\r\n\r\n%x\r\n%b\r\n0\r\n\r\n" % (len(body), body)])
        wire = self.raw()
        self.assert_error(wire, 429, code="rate_limit_exceeded")
        self.assertEqual(wire.headers["retry-after"], "7")

    def test_invalid_frames_close_the_session(self):
        for bad in (frame(1, b"{}", mask=False), frame(3), frame(9, b"", final=False),
                    b"\x82\xff" + struct.pack("!Q", 1 << 62) + b"\1\2\3\4"):
            self.provider.reset()
            wire = self.raw()
            self.assertEqual(wire.head(), 101)
            wire.until(b"session.created")
            wire.send(bad)
            wire.until(b"\x88")
            self.assertTrue(self.provider.request().ended.wait(TIMEOUT))

    def test_client_that_does_not_read_uses_bounded_memory(self):
        gateway = self.start()
        endless = Endless(b"\x82\x7f" + struct.pack("!Q", 1 << 16) + bytes(1 << 16))
        self.provider.enqueue(lambda request: [
            b"HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
            b"Sec-WebSocket-Accept: " + accept(request) + b"\r\n\r\n", endless])
        wire = self.wire(gateway)
        wire.send(self.request())
        self.assertEqual(wire.head(), 101)
        before = gateway.memory()
        endless.wait_for_backpressure(lambda: self.assertLess(gateway.memory() - before, 32 << 10))

    def test_usage_of_all_responses_is_counted(self):
        gateway = self.start()
        with self.connect(gateway) as socket:
            socket.recv(TIMEOUT)
            for _ in range(3):
                socket.send(json.dumps({"type": "response.create"}))
                while json.loads(socket.recv(TIMEOUT))["type"] != "response.done":
                    pass
        name = 'processed_tokens_total{model="gpt-realtime",usage="input",user="anonymous"}'
        eventually(lambda: gateway.metrics().get(name) == 3 * USAGE["input_tokens"], "each response is counted once")

    def test_unfinished_response_is_estimated(self):
        gateway = self.start()
        with self.connect(gateway) as socket:
            socket.send('{"type":"response.create","response":{"metadata":{"end":"never"}}}')
            for _ in range(5):
                socket.recv(TIMEOUT)

        def counted():
            return sum(value for key, value in gateway.metrics().items()
                       if key.startswith("processed_tokens_total") and 'usage="output"' in key)

        eventually(lambda: counted() == 3, "three words are counted")

    def test_exhausted_budget_closes_the_session(self):
        gateway = self.start(RATE_LIMIT_PER_INTERVAL=str(USAGE["total_tokens"]))
        events = []
        with self.connect(gateway) as socket:
            socket.send(json.dumps({"type": "response.create"}))
            with self.assertRaises(ConnectionClosed) as raised:
                while True:
                    events.append(json.loads(socket.recv(TIMEOUT)))
        self.assertIn("response.done", [event["type"] for event in events])
        self.assertEqual(raised.exception.rcvd.code, 1008)
        self.assertEqual(events[-1]["error"]["code"], "rate_limit_exceeded")
        with self.assertRaises(InvalidStatus) as raised:
            self.connect(gateway)
        self.assertEqual(raised.exception.response.status_code, 429)

    def test_shutdown_closes_with_1001(self):
        gateway = Gateway(self.provider, TERMINATION_GRACE_PERIOD="9s")
        self.addCleanup(gateway.stop)
        socket = self.connect(gateway)
        socket.recv(TIMEOUT)
        gateway.process.terminate()
        with self.assertRaises(ConnectionClosed) as raised:
            socket.recv(TIMEOUT)
        self.assertEqual(raised.exception.rcvd.code, 1001)


def accept(request):
    key = request.value("sec-websocket-key") + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"
    return base64.b64encode(hashlib.sha1(key.encode()).digest())


class Secure(Case):
    """The provider speaks TLS."""

    def setUp(self):
        super().setUp()
        directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self_signed_certificate(directory, "127.0.0.1")
        self.certificate = directory / "tls.crt"
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self.certificate, directory / "tls.key")
        self.proxy = self.enterContext(FaultProxy(self.provider.port, tls=context))

    def connect(self, **variables):
        gateway = self.start(OPENAI_BASE_URL=f"https://{self.proxy.address}/v1", **variables)
        return connect(f"ws://{gateway.address}{Realtime.path}", proxy=None, max_size=None, open_timeout=TIMEOUT)

    def test_a_session_over_tls(self):
        with self.connect(SSL_CERT_FILE=str(self.certificate)) as socket:
            self.assertEqual(json.loads(socket.recv(TIMEOUT))["type"], "session.created")
            for length in (1, 70_000, size(500_000, 5 << 20)):
                socket.send(bytes(length))
                self.assertEqual(len(socket.recv(TIMEOUT)), length)
        self.provider.wait_until_closed(self.provider.request())

    def test_untrusted_certificate(self):
        with self.assertRaises(InvalidStatus) as raised:
            self.connect()
        self.assertEqual(raised.exception.response.status_code, 502)
