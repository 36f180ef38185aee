"""HTTP clients for tests: one for ordinary requests, and one that sends bytes as they are."""

import contextlib
import dataclasses
import http.client
import json
import socket
import urllib.parse

from testbed import TIMEOUT


@dataclasses.dataclass
class Response:
    status: int
    headers: http.client.HTTPMessage
    body: bytes

    @property
    def text(self):
        return self.body.decode()

    def json(self):
        return json.loads(self.body)


def request(method, url, body=None, headers=None, tls=None):
    """Sends one request on a new connection, and returns the response whatever its status.

    It follows no redirect and leaves the path as it is. `tls` is a client's SSLContext.
    """
    parts = urllib.parse.urlsplit(url)
    connection = http.client.HTTPSConnection(parts.netloc, timeout=TIMEOUT, context=tls) if parts.scheme == "https" \
        else http.client.HTTPConnection(parts.netloc, timeout=TIMEOUT)
    with contextlib.closing(connection):
        connection.request(method, url.removeprefix(f"{parts.scheme}://{parts.netloc}") or "/", body, headers or {})
        response = connection.getresponse()
        return Response(response.status, response.headers, response.read())


def get(url, headers=None, tls=None):
    return request("GET", url, headers=headers, tls=tls)


def metrics(url, tls=None):
    """Returns the samples of a Prometheus endpoint, by their name and labels as written."""
    lines = [line for line in get(url, tls=tls).text.splitlines() if line and not line.startswith("#")]
    return {sample: float(value) for sample, _, value in (line.rpartition(" ") for line in lines)}


class RawConnection:
    """A TCP connection for requests that no HTTP library would send. `tls` is a client's SSLContext."""

    def __init__(self, port, host="127.0.0.1", tls=None):
        self.socket = socket.create_connection((host, port), TIMEOUT)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_hostname=host)
        self.reader = self.socket.makefile("rb")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def close(self):
        self.reader.close()
        self.socket.close()

    def send(self, data):
        self.socket.sendall(data.encode() if isinstance(data, str) else data)

    def read_head(self):
        """Reads the head of the next response, also of an interim one, and leaves its body unread."""
        if not (line := self.reader.readline()):
            raise ConnectionError("the server closed the connection")
        return Response(int(line.split()[1]), http.client.parse_headers(self.reader), b"")

    def read_response(self):
        """Reads the next response with its body. For the response to HEAD, use `read_head`."""
        response = self.read_head()
        if response.headers["Transfer-Encoding"] == "chunked":
            while size := int(self.reader.readline(), 16):
                response.body += self.reader.read(size + 2)[:-2]
            self.reader.readline()
        elif response.status >= 200 and response.status not in (204, 304):
            response.body = self.reader.read(int(response.headers.get("Content-Length", -1)))
        return response

    def read_to_end(self):
        """Returns what the server sends until it closes or resets the connection."""
        data = b""
        with contextlib.suppress(ConnectionError):
            while more := self.reader.read1():
                data += more
        return data
