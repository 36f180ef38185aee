"""An HTTP client that sends raw bytes and reads responses chunk by chunk."""

import json
import socket
import struct
import time

from testbed import TIMEOUT


class ConnectionLost(Exception):
    """The connection ended before the expected data."""


class Event:
    """A server-sent event: its raw bytes and parsed fields."""

    def __init__(self, raw):
        self.raw = raw
        self.fields = {}
        for line in raw.split(b"\n"):
            name, _, value = line.rstrip(b"\r").partition(b":")
            value = value.removeprefix(b" ")
            if name in self.fields:
                self.fields[name] += b"\n" + value
            elif name:
                self.fields[name] = value

    @property
    def data(self):
        return self.fields.get(b"data")

    @property
    def name(self):
        return self.fields.get(b"event", b"").decode() or None

    @property
    def json(self):
        return json.loads(self.data)


class Wire:
    """A raw HTTP/1.1 client connection."""

    def __init__(self, address, timeout=TIMEOUT):
        host, port = address.rsplit(":", 1)
        self.socket = socket.create_connection((host, int(port)), timeout)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.buffer = b""
        self.timeout, self.end = timeout, None

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def close(self):
        self.socket.close()

    def reset(self):
        """Closes the connection with an RST."""
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        self.socket.close()

    def limit(self, seconds):
        """Sets one deadline for all further reads."""
        self.end = time.monotonic() + seconds
        return self

    # Sending.

    def send(self, data):
        self.socket.sendall(data)
        return self

    def post(self, path, body, *headers, **more):
        """Sends a POST. Headers are "Name: value" strings, or keywords with underscores."""
        return self.request("POST", path, body, *headers, **more)

    def request(self, method, path, body=b"", *headers, **more):
        if not isinstance(body, bytes):
            body = json.dumps(body).encode()
        more = [f"{name.replace('_', '-')}: {value}" for name, value in more.items()]
        lines = [f"{method} {path} HTTP/1.1", "Host: gateway", "Content-Type: application/json",
                 f"Content-Length: {len(body)}", *headers, *more, "", ""]
        return self.send("\r\n".join(lines).encode() + body)

    def would_accept(self, path, length):
        """Returns whether the server asks for a body of this length, and closes the connection."""
        with self:
            self.send(f"POST {path} HTTP/1.1\r\nHost: gateway\r\nContent-Type: application/json\r\n"
                      f"Content-Length: {length}\r\nExpect: 100-continue\r\n\r\n".encode())
            return self.until(b"\r\n").startswith(b"HTTP/1.1 100 ")

    # Reading.

    def receive(self):
        if self.end:
            self.socket.settimeout(max(0.001, min(self.timeout, self.end - time.monotonic())))
        data = self.socket.recv(1 << 20)
        if not data:
            raise ConnectionLost(f"after {self.buffer[:200]!r}")
        self.buffer += data

    def take(self, count):
        while len(self.buffer) < count:
            self.receive()
        data, self.buffer = self.buffer[:count], self.buffer[count:]
        return data

    def until(self, end):
        while (at := self.buffer.find(end)) < 0:
            self.receive()
        return self.take(at + len(end))

    def head(self):
        """Reads the response head and returns its status. Header names are lowercased."""
        while True:
            first, *headers = self.until(b"\r\n\r\n").decode("latin-1").split("\r\n")
            self.headers = {name.lower(): value.strip() for name, _, value in
                            (field.partition(":") for field in headers if field)}
            self.status = int(first.split(" ")[1])
            # Skip informational responses.
            if self.status >= 200 or self.status == 101:
                return self.status

    def read_chunk(self):
        """Returns the next chunk of the body, or empty bytes at its end."""
        size = int(self.until(b"\r\n").split(b";")[0], 16)
        data = self.take(size + 2)
        if data[-2:] != b"\r\n":
            raise ConnectionLost(f"a chunk has no trailing CRLF: {data[-20:]!r}")
        return data[:-2]

    def body(self):
        if "content-length" in self.headers:
            return self.take(int(self.headers["content-length"]))
        return b"".join(iter(self.read_chunk, b""))

    def response(self):
        """Returns the status and body of the next response."""
        self.head()
        return self.status, self.body()

    def events(self):
        """Yields events as they arrive. Raises if the stream ends inside an event."""
        text = b""
        while data := self.read_chunk():
            text += data
            while (at := text.find(b"\n\n")) >= 0:
                event, text = Event(text[:at]), text[at + 2:]
                if event.data is not None:
                    yield event
        if Event(text).fields:
            raise ConnectionLost(f"half an event: {text!r}")

    def is_closed(self):
        """Reads all remaining data and returns whether the peer has closed the connection."""
        try:
            while True:
                self.receive()
        except (ConnectionLost, ConnectionError):
            return True
        except TimeoutError:
            return False


def text(events):
    """Joins the content deltas of a streamed chat completion."""
    found = ""
    for event in events:
        if event.data != b"[DONE]":
            for choice in event.json.get("choices", []):
                found += choice["delta"].get("content") or ""
    return found
