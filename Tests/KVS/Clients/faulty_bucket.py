"""An HTTP proxy in front of an S3 server, which fails one chosen request."""

import http.client
import http.server
import threading

from testbed import free_port

FAULTS = ["hang", "close", "lose the response", "fail", "fail after applying", "apply late", "fail and apply late"]
LATE = "apply late", "fail and apply late"
SERVER_ERROR = b"<Error><Code>InternalError</Code></Error>"


class FaultyBucket(http.server.ThreadingHTTPServer):
    """`requests` has the method and target of each request since `plan`, except those of background work."""

    request_queue_size = 128

    def __init__(self, upstream_port):
        super().__init__(("127.0.0.1", free_port()), Handler)
        self.upstream_port, self.url, self.mutex = upstream_port, f"http://127.0.0.1:{self.server_port}", threading.Lock()
        self.finished = set()
        self.plan()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    def handle_error(self, *_):
        """The client closes the connections that it has given up."""

    def plan(self, index=None, fault=None, meanwhile=lambda: None):
        """Fails the request with this index, and calls `meanwhile` before its client notices.

        With a fault in LATE, `deliver` then sends it to the server, and returns the status.
        """
        self.index, self.fault, self.requests, self.deliver, self.meanwhile = index, fault, [], None, meanwhile

    def finish(self):
        """Takes later requests for the objects of this plan as background work, such as the release of their locks."""
        paths = {target.partition("?")[0] for _, target in self.requests}
        shared = "/.kvslocks", "/announced", "/enabled"
        self.finished |= {path for path in paths if path.count("/") > 1 and not path.endswith(shared)}

    def fault_of(self, method, target):
        if target.endswith(("/.http-kvs/check", "/.http-kvs/format", "locks%2F")) or target.partition("?")[0] in self.finished:
            return None
        with self.mutex:
            self.requests.append((method, target))
            return self.fault if len(self.requests) - 1 == self.index else None


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version, disable_nagle_algorithm = "HTTP/1.1", True

    def handle_request(self):
        method, target, headers = self.command, self.path, dict(self.headers)
        body = self.rfile.read(int(self.headers["Content-Length"] or 0))

        def forward():
            connection = http.client.HTTPConnection("127.0.0.1", self.server.upstream_port)
            connection.request(method, target, body, headers)
            response = connection.getresponse()
            content = response.read()
            connection.close()
            return response, content

        fault = self.server.fault_of(method, target)
        if fault == "hang":
            self.rfile.read()
        elif fault in LATE:
            self.server.deliver = lambda: forward()[0].status
        elif fault not in ("close", "fail"):
            response, content = forward()
        if fault and fault != "hang":
            self.server.meanwhile()
        if fault and fault.startswith("fail"):
            self.wfile.write(b"HTTP/1.1 500 Error\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s" % (
                len(SERVER_ERROR), b"" if method == "HEAD" else SERVER_ERROR))
        if fault:
            self.close_connection = True
            return
        self.send_response_only(response.status)
        for name, value in response.getheaders():
            if name.lower() not in ("content-length", "transfer-encoding", "connection"):
                self.send_header(name, value)
        self.send_header("Content-Length", response.getheader("Content-Length", len(content)))
        self.end_headers()
        self.wfile.write(content)

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = handle_request
