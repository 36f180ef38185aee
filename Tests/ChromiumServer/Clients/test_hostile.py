"""Hostile clients, which must not affect other clients."""

import base64
import contextlib
import json
import os
import random
import signal
import socket
import struct
import time
import unittest
import urllib.parse

from http_client import RawConnection
from servers import Client, Server, until
from testbed import size

UPGRADE = {
    "Host": "a", "Connection": "Upgrade", "Upgrade": "websocket",
    "Sec-WebSocket-Version": "13", "Sec-WebSocket-Key": "dGhlIHNhbXBsZSBub25jZQ==",
}


def head(path="/", method="GET", version="HTTP/1.1", **changes):
    fields = {**UPGRADE, **{name.replace("_", "-"): value for name, value in changes.items()}}
    return (f"{method} {path} {version}\r\n" + "".join(
        f"{name}: {value}\r\n" for name, value in fields.items() if value is not None)
        + "\r\n").encode()


def frame(payload=b"", code=1, end=True, mask=b"\0\0\0\0", reserved=0, length=None):
    """Returns a client frame, valid or not."""
    count = len(payload) if length is None else length
    first = (0x80 if end else 0) | reserved << 4 | code
    flag = 0x80 if mask is not None else 0
    if count < 126:
        start = struct.pack(">BB", first, flag | count)
    elif count < 1 << 16:
        start = struct.pack(">BBH", first, flag | 126, count)
    else:
        start = struct.pack(">BBQ", first, flag | 127, count)
    return start + (mask or b"") + payload


class Wire(RawConnection):
    """A WebSocket connection that checks nothing."""

    def take(self, count):
        if len(data := self.reader.read(count)) < count:
            raise ConnectionError("the connection ended")
        return data

    def upgrade(self, **changes):
        self.send(head(**changes))
        return self.status()

    def status(self):
        """Reads a response head into `headers`, and returns its status. Returns None if the connection ends."""
        try:
            response = self.read_head()
        except ConnectionError:
            return None
        self.headers = response.headers
        return response.status

    def frame(self):
        first, second = self.take(2)
        count = second & 0x7F
        if count == 126:
            count = struct.unpack(">H", self.take(2))[0]
        elif count == 127:
            count = struct.unpack(">Q", self.take(8))[0]
        return first & 0x0F, self.take(count)

    def close_code(self):
        """Returns the server's close code, or 1006 if it sends none."""
        try:
            while True:
                code, payload = self.frame()
                if code == 8:
                    return struct.unpack(">H", payload[:2])[0] if payload else 1005
        except ConnectionError:
            return 1006


class Hostile(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(Server())
        url = cls.server.browser_url
        cls.witness = cls.enterClassContext(Client(url))
        # A connection to this path joins the witness's session, which saves starting a browser.
        cls.session = urllib.parse.urlsplit(url).path
        cls.page = cls.witness.page()

    def setUp(self):
        self.addCleanup(self.check_neighbour)

    def check_neighbour(self):
        # The witness's session must survive every test.
        self.assertEqual(self.witness.evaluate(self.page, "6*7"), 42)
        self.assertIsNone(self.server.process.poll())
        until(lambda: self.server.sessions == 1, "only the neighbour's session is left")

    def wire(self):
        return self.enterContext(Wire(self.server.port))

    def memory(self):
        """Returns the server's heap and stacks in KiB, without pages of the executable."""
        return self.server.memory("RssAnon")

    def test_invalid_http(self):
        noise = random.Random(1).randbytes
        for data in (
            noise(5000), b"\r\n" * 100, b"GET\r\n\r\n", b"\x16\x03\x01\x02\x00" + noise(500),
            b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", b"GET / HTTP/9.9\r\n\r\n", b"\0" * 100,
            b"GET / HTTP/1.1\r\nHost: a\r\nA" + b"\0" + b": b\r\n\r\n",
            b"GET / HTTP/1.1\r\nHost: a\r\n folded: x\r\n\r\n",
            b"GET / HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\n",
            b"GET / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: what\r\n\r\n",
        ):
            with self.subTest(data=data[:40]):
                wire = self.wire()
                # The server may have reset the connection already.
                with contextlib.suppress(OSError):
                    wire.send(data)
                    wire.socket.shutdown(socket.SHUT_WR)
                status = wire.status()
                self.assertTrue(status is None or 400 <= status < 600, status)

    def test_heads_that_are_too_large(self):
        for data in (
            b"GET /" + b"a" * 200_000 + b" HTTP/1.1\r\nHost: a\r\n\r\n",
            head(X_Large="x" * 200_000),
            b"GET / HTTP/1.1\r\n" + b"a: b\r\n" * 50_000,
        ):
            wire = self.wire()
            try:
                wire.send(data)
                self.assertIn(wire.status(), (400, 414, 431, None))
            except ConnectionError:
                pass

    def test_invalid_handshakes(self):
        for changes, expected in (
            ({"Sec_WebSocket_Key": None}, {400}),
            ({"Sec_WebSocket_Key": "short"}, {400}),
            ({"Sec_WebSocket_Key": "!" * 24}, {400}),
            ({"Sec_WebSocket_Key": base64.b64encode(b"x" * 17).decode()}, {400}),
            ({"Sec_WebSocket_Version": None}, {400, 426}),
            ({"Sec_WebSocket_Version": "8"}, {400, 426}),
            ({"Sec_WebSocket_Version": "12"}, {400, 426}),
            ({"Upgrade": "h2c"}, {400, 404, 426}),
            ({"Connection": "keep-alive"}, {400, 404, 426}),
            ({"method": "POST", "Content_Length": "0"}, {400, 405}),
            ({"version": "HTTP/1.0"}, {400, 426, 505}),
        ):
            with self.subTest(changes=changes):
                self.assertIn(self.wire().upgrade(**changes), expected)

    def test_unusual_valid_handshakes(self):
        for changes in (
            {"Connection": "keep-alive, Upgrade"}, {"Upgrade": "WebSocket"},
            {"Sec_WebSocket_Extensions": "permessage-deflate; client_max_window_bits"},
            {"Sec_WebSocket_Protocol": None, "Origin": None},
        ):
            with self.subTest(changes=changes):
                wire = self.wire()
                self.assertEqual(wire.upgrade(path=self.session, **changes), 101)
                # As RFC 6455 computes it for this key.
                self.assertEqual(wire.headers["Sec-WebSocket-Accept"], "s3pPLMBiTxaQ9kYGzzhZRbK+xOo=")
                self.assertNotIn("Sec-WebSocket-Extensions", wire.headers)
                # A frame may come along with the handshake.
                wire.send(frame(b'{"id":1,"method":"Browser.getVersion"}'))
                self.assertIn(b"Chrome/", wire.frame()[1])

    def test_frames_that_do_not_wait_for_the_handshake(self):
        # RFC 6455 forbids early frames (4.1). They are processed or end the connection, but are
        # never lost.
        wire = self.wire()
        wire.send(head(self.session) + frame(b'{"id":1,"method":"Browser.getVersion"}'))
        try:
            self.assertIn(wire.status(), (101, 400))
            self.assertIn(b"Chrome/", wire.frame()[1])
        except ConnectionError:
            pass

    def test_frames_that_break_the_rules(self):
        hello = b'{"id":1,"method":"Browser.getVersion"}'
        for what, data, expected in (
            ("not masked", frame(hello, mask=None), {1002}),
            ("reserved bit 1", frame(hello, reserved=4), {1002}),
            ("reserved bit 3", frame(hello, reserved=1), {1002}),
            ("reserved code", frame(hello, code=3), {1002}),
            ("reserved control code", frame(hello, code=11), {1002}),
            ("a ping in pieces", frame(b"x", code=9, end=False), {1002}),
            ("a long ping", frame(b"x" * 126, code=9), {1002}),
            ("nothing to continue", frame(hello, code=0), {1002}),
            ("text in a text", frame(b"{", end=False) + frame(hello), {1002}),
            ("a close of one byte", frame(b"\x03", code=8), {1002}),
            ("a close with a code that is none", frame(struct.pack(">H", 1005), code=8),
             {1002, 1005, 1000}),
            ("a length that is written long", b"\x81\xfe\x00\x05\0\0\0\0hello", {1002}),
            ("a length beyond all", frame(b"", length=1 << 63), {1002, 1009}),
            ("a message beyond the limit", frame(b"", length=1 << 40), {1009}),
            ("a close", frame(struct.pack(">H", 1000) + b"bye", code=8), {1000}),
            ("a close without a word", frame(code=8), {1000, 1005}),
        ):
            with self.subTest(what=what):
                wire = self.wire()
                # The first case also shows that such a client's own session ends.
                self.assertEqual(wire.upgrade(path="/" if what == "not masked" else self.session), 101)
                wire.send(data)
                self.assertIn(wire.close_code(), expected | {1006} if what.startswith("a close")
                              else expected)
                # This times out unless the server closes the connection.
                wire.read_to_end()

    def check_served_or_closed(self, data):
        """Sends `data` and a valid command, which must get its result unless the server sends a close frame."""
        with self.wire() as wire:
            self.assertEqual(wire.upgrade(path=self.session), 101)
            # The server may close the connection before everything is sent.
            with contextlib.suppress(ConnectionError):
                wire.send(data + frame(b'{"id":2,"method":"Browser.getVersion"}'))
            code, payload = wire.frame()
            while code != 8 and not payload.startswith(b'{"id":2,"result"'):
                code, payload = wire.frame()
            if code == 8:
                self.assertIn(struct.unpack_from(">H", payload)[0], (1002, 1003, 1007, 1008, 1009))

    def test_invalid_utf8(self):
        self.check_served_or_closed(frame(b'{"id":1,"method":"\xff\xfe\xc3"}'))
        self.check_served_or_closed(frame(b"\xff" * 1000, code=2))

    def test_deep_and_endless_json(self):
        texts = (
            "[" * 100_000, '{"id":1,"method":"Target.createTarget","params":' + '{"a":' * 50_000,
            '{"id":1,"method":"' + "x" * size(2 << 20, 5 << 20) + '"}',
            '{"a":"' + "\\u0000" * size(200_000, 500_000) + '"}',
            '{"id":' + "9" * 10_000 + ',"method":"Browser.getVersion"}')
        for text in texts:
            with self.subTest(text=text[:30]):
                self.check_served_or_closed(frame(text.encode()))

    def test_incomplete_input(self):
        for path, data in (
            (None, b"GET / HT"), (None, head()[:-4]),
            ("/", frame(b"x" * 100)[:30]), (self.session, frame(b'{"id":1', end=False)),
        ):
            with self.subTest(data=data[-20:]), self.wire() as wire:
                if path:
                    self.assertEqual(wire.upgrade(path=path), 101)
                wire.send(data)
                wire.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))

    def test_half_closed_connections(self):
        wire = self.wire()
        self.assertEqual(wire.upgrade(), 101)
        wire.socket.shutdown(socket.SHUT_WR)
        # This times out unless the server closes the connection.
        wire.read_to_end()

    def flood(self, wire, data):
        """Sends `data` repeatedly until backpressure stops it, and checks the server's memory."""
        before, sent = self.memory(), 0
        wire.socket.settimeout(size(1, 3))
        with self.assertRaises(TimeoutError):
            while sent < 300 << 20:
                wire.send(data)
                sent += len(data)
        self.assertLess(self.memory() - before, 32 << 10, "KiB more than before")

    def test_many_pings(self):
        with self.wire() as wire:
            wire.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 16)
            self.assertEqual(wire.upgrade(), 101)
            # It reads none of the pongs.
            self.flood(wire, frame(b"x" * 125, code=9) * 1000)

    def test_a_stalled_client_costs_no_memory(self):
        wire = self.wire()
        wire.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 16)
        self.assertEqual(wire.upgrade(path=self.session), 101)
        before, length = self.memory(), size(32 << 20, 200 << 20)
        wire.send(frame(
            b'{"id":1,"method":"Target.createTarget","params":{"url":"about:blank"}}'))
        target = wire.frame()[1].split(b'"targetId":"')[1].split(b'"')[0]
        wire.send(frame(
            b'{"id":2,"method":"Target.attachToTarget","params":{"flatten":true,"targetId":"'
            + target + b'"}}'))
        while b'"id":2' not in (answer := wire.frame()[1]):
            pass
        session = answer.split(b'"sessionId":"')[1].split(b'"')[0]
        wire.send(frame(
            b'{"id":3,"method":"Runtime.evaluate","sessionId":"' + session + b'","params":'
            b'{"returnByValue":true,"expression":"\'x\'.repeat(%d)"}}' % length))
        self.assertTrue(wire.reader.peek(1), "the response begins")
        for _ in range(size(10, 40)):
            time.sleep(0.1)
            self.assertLess(self.memory() - before, size(16 << 10, 32 << 10), "KiB more than before")
            # The neighbour is served meanwhile.
            self.assertEqual(self.witness.evaluate(self.page, "6*7"), 42)
        # Nothing is lost once the client reads again.
        while not (answer := wire.frame()[1]).startswith(b'{"id":3'):
            pass
        self.assertGreater(len(answer), length)

    def test_a_browser_that_does_not_read(self):
        # Backpressure in the other direction: the client cannot send what the browser does not
        # read.
        wire = self.wire()
        self.assertEqual(wire.upgrade(), 101)
        wire.send(frame(b'{"id":1,"method":"SystemInfo.getProcessInfo"}'))
        processes = json.loads(wire.frame()[1])["result"]["processInfo"]
        browser = next(info["id"] for info in processes if info["type"] == "browser")
        data = frame(b'{"id":1,"method":"Browser.getVersion","params":{"x":"' + b"x" * 4000 + b'"}}')
        os.kill(browser, signal.SIGSTOP)
        self.addCleanup(os.kill, browser, signal.SIGCONT)
        self.flood(wire, data * 100)

    def test_silent_connections(self):
        before = self.memory()
        for _ in range(500):
            self.wire()
        with Client(f"ws://{self.server.address}{self.session}") as client:
            self.assertIn("Chrome/", client("Browser.getVersion")["product"])
        self.assertLess(self.memory() - before, 32 << 10)


if __name__ == "__main__":
    unittest.main()
