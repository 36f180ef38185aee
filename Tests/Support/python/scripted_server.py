"""The HTTP server whose responses a test writes."""

import contextlib
import http.server
import json
import threading

from testbed import free_port


class ScriptedServer(http.server.ThreadingHTTPServer):
    """Answers each request with `respond(request)`, until it is stopped or a `with` block ends.

    A request has `command`, `path`, `headers` and `body`, and is kept in `requests`. `respond` returns a
    status, headers and a body: bytes, text, or a value to send as JSON. If it returns None, it has written
    to `request.wfile` itself, and the connection is closed. `tls` is a server's SSLContext.
    """

    def __init__(self, respond, host="127.0.0.1", port=None, tls=None):
        self.respond, self.requests, self.port = respond, [], port or free_port()
        self.url = f"{'https' if tls else 'http'}://{host}:{self.port}"
        super().__init__((host, self.port), _Request)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)
        threading.Thread(target=self.serve_forever, args=[0.05], daemon=True).start()

    def __exit__(self, *_):
        self.stop()

    def stop(self):
        self.shutdown()
        self.server_close()


class _Request(http.server.BaseHTTPRequestHandler):
    """One request. Each has its own connection, as in HTTP/1.0."""

    def handle(self):
        # The client may have timed out.
        with contextlib.suppress(OSError):
            super().handle()

    def do_GET(self):
        self.body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.requests.append(self)
        if (response := self.server.respond(self)) is None:
            return
        status, headers, body = response
        if not isinstance(body, bytes | str):
            headers, body = {"Content-Type": "application/json", **headers}, json.dumps(body)
        body = body.encode() if isinstance(body, str) else body
        self.send_response(status)
        for name, value in {"Content-Length": len(body), **headers}.items():
            self.send_header(name, value)
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body)

    do_HEAD = do_POST = do_PUT = do_PATCH = do_DELETE = do_GET

    def log_message(self, *_):
        pass
