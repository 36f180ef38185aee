"""A read-only OCI registry over HTTP. Images are served, not imported, because the manifests always pull."""

import contextlib
import http.server
import re
import threading

from images import MANIFEST_TYPE

ROUTE = re.compile(r"/v2/(?P<name>[\w./-]+)/(?P<kind>manifests|blobs)/((?P<digest>sha256:[0-9a-f]{64})|[\w.-]+)")


@contextlib.contextmanager
def serving(images, host, port=0):
    """Serves an `Images` folder for the duration of a `with` block, whose value is the URL."""
    with http.server.ThreadingHTTPServer((host, port), _Handler) as server:
        server.images = images
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"http://{host}:{server.server_port}"
        finally:
            server.shutdown()


class _Handler(http.server.BaseHTTPRequestHandler):
    timeout = 60

    def do_GET(self):
        route = ROUTE.fullmatch(self.path.partition("?")[0])
        if not route:
            return self.send_error(404)
        try:
            digest = route["digest"] or self.server.images.digest(route["name"])
            content = self.server.images.blob(digest).read_bytes()
        except OSError:
            return self.send_error(404)
        self.send_response(200)
        self.send_header("Content-Type", MANIFEST_TYPE if route["kind"] == "manifests" else "application/octet-stream")
        self.send_header("Content-Length", str(len(content)))
        self.send_header("Docker-Content-Digest", digest)
        self.end_headers()
        if self.command == "GET":
            self.wfile.write(content)

    do_HEAD = do_GET

    def log_message(self, *_):
        pass
