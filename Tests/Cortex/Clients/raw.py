"""A raw connection to the gateway, which sends JSON and reads responses event by event."""

import json
import socket
import struct
import time

from http_client import RawConnection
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


class Wire(RawConnection):
    """A connection that keeps the last response's `status` and `headers`. A truncated response raises."""

    def __init__(self, address):
        host, port = address.rsplit(":", 1)
        super().__init__(int(port), host)

    def reset(self):
        """Closes the connection with an RST."""
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        self.close()

    # Sending.

    def send(self, data):
        super().send(data)
        return self

    def post(self, path, body, *headers, **more):
        """Sends a POST. Headers are "Name: value" strings, or keywords with underscores."""
        return self.request("POST", path, body, *headers, **more)

    def request(self, method, path, body=b"", *headers, **more):
        if not isinstance(body, bytes):
            body = json.dumps(body).encode()
        more = [f"{name.replace('_', '-')}: {value}" for name, value in more.items()]
        lines = [f"{method} {path} HTTP/1.1", "Host: localhost", "Content-Type: application/json",
                 f"Content-Length: {len(body)}", *headers, *more, "", ""]
        return self.send("\r\n".join(lines).encode() + body)

    def would_accept(self, path, length, *headers):
        """Returns whether the server asks for a body of this length, and closes the connection."""
        with self:
            self.send("\r\n".join([f"POST {path} HTTP/1.1", "Host: localhost", "Content-Type: application/json",
                                   f"Content-Length: {length}", "Expect: 100-continue", *headers, "", ""]))
            return self.read_head().status == 100

    # Reading.

    def take(self, count):
        if len(data := self.reader.read(count)) < count:
            raise ConnectionLost(f"after {data[:200]!r}")
        return data

    def until(self, end):
        data = bytearray()
        while not data.endswith(end):
            data += self.take(1)
        return bytes(data)

    def head(self):
        """Reads the response head and returns its status. Header names are lowercased."""
        while self.reader.peek():
            response = self.read_head()
            self.status, self.headers = response.status, {name.lower(): value for name, value in response.headers.items()}
            # Skip informational responses.
            if self.status >= 200 or self.status == 101:
                return self.status
        raise ConnectionLost("before the response")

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
        """Yields events as they arrive. Raises if the stream ends inside an event, or does not end."""
        text, deadline = b"", time.monotonic() + TIMEOUT
        while data := self.read_chunk():
            if time.monotonic() > deadline:
                raise AssertionError("the stream does not end")
            text += data
            while (at := text.find(b"\n\n")) >= 0:
                event, text = Event(text[:at]), text[at + 2:]
                if event.data is not None:
                    yield event
        if Event(text).fields:
            raise ConnectionLost(f"half an event: {text!r}")


def text(events):
    """Joins the content deltas of a streamed chat completion."""
    found = ""
    for event in events:
        if event.data != b"[DONE]":
            for choice in event.json.get("choices", []):
                found += choice["delta"].get("content") or ""
    return found
