"""The merger, HTTP sources and Prometheus, each stopped when the test ends."""

import contextlib
import http.server
import json
import pathlib
import tempfile
import threading
import urllib.parse
import urllib.request

import testbed
from local_process import Process


def get(url, headers=None):
    request = urllib.request.Request(url, headers=headers or {})
    with urllib.request.urlopen(request, timeout=testbed.TIMEOUT) as response:
        return response.read().decode()


def start_source(test, respond):
    """Serves `respond(request)`, which returns a status, headers and a body. Returns the base URL."""
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            status, headers, body = respond(self)
            self.send_response(status)
            for name, value in {**headers, "Content-Length": len(body)}.items():
                self.send_header(name, value)
            with contextlib.suppress(ConnectionError):  # The client may have timed out.
                self.end_headers()
                self.wfile.write(body)

        def log_message(self, *_):
            pass

    server = http.server.ThreadingHTTPServer(("127.0.0.1", testbed.free_port()), Handler)
    threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
    test.addCleanup(server.server_close)
    test.addCleanup(server.shutdown)
    return f"http://127.0.0.1:{server.server_port}"


class Merger(Process):
    def __init__(self, test, sources, *options, environment=None, wrapper=()):
        self.port = testbed.free_port()
        self.url = f"http://127.0.0.1:{self.port}/metrics"
        super().__init__(*wrapper, testbed.PROGRAMS / "exporter-merger", "--address", f":{self.port}",
                         "--timeout", "1h", "--url", " ".join(sources), *options, environment=environment)
        test.addCleanup(self.stop)
        self.wait_until(lambda: '"Listening"' in self.output, "the merger listens")


class Prometheus(Process):
    def __init__(self, test, program, options, scrape_configs):
        folder = pathlib.Path(test.enterContext(tempfile.TemporaryDirectory()))
        (folder / "config.yml").write_text(json.dumps({
            "global": {"scrape_interval": "5s", "scrape_timeout": "5s"}, "scrape_configs": scrape_configs}))
        self.address = f"127.0.0.1:{testbed.free_port()}"
        super().__init__(program, f"--config.file={folder}/config.yml", "--storage.tsdb.path=data",
                         f"--web.listen-address={self.address}", *options)
        test.addCleanup(self.stop)

    def get(self, path, **parameters):
        return json.loads(get(f"http://{self.address}/api/v1/{path}?{urllib.parse.urlencode(parameters)}"))["data"]

    def query(self, expression):
        return self.get("query", query=expression)["result"]
