"""An HTTP proxy in front of an S3 server, which fails one chosen request."""

import http.client
import http.server
import threading

from testbed import free_port

FAULTS = ["hang", "close", "lose the response", "apply late"]


class FaultyBucket(http.server.ThreadingHTTPServer):
    """`requests` has the method and target of each request since `plan`, except those of background work."""

    request_queue_size = 128

    def __init__(self, upstream_port):
        super().__init__(("127.0.0.1", free_port()), Handler)
        self.upstream_port, self.url, self.mutex = upstream_port, f"http://127.0.0.1:{self.server_port}", threading.Lock()
        self.plan()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    def handle_error(self, *_):
        """The client closes the connections that it has given up."""

    def plan(self, index=None, fault=None):
        """Fails the request with this index. With "apply late", `deliver` then sends it to the server."""
        self.index, self.fault, self.requests, self.deliver = index, fault, [], lambda: None

    def fault_of(self, method, target):
        if target.endswith(("/.http-kvs/check", "locks%2F")):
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
        elif fault == "apply late":
            self.server.deliver = forward
        elif fault != "close":
            response, content = forward()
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
