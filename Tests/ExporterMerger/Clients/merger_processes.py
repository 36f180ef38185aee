"""The merger, its sources and Prometheus, each stopped when the test ends."""

import json
import pathlib
import tempfile
import urllib.parse

import testbed
from http_client import get
from local_process import Process
from scripted_server import ScriptedServer

# The header with which a scraper limits the time of its scrape, in seconds.
SCRAPE_TIMEOUT = "X-Prometheus-Scrape-Timeout-Seconds"


def start_source(test, respond):
    """Starts a `ScriptedServer`, and returns its URL."""
    return test.enterContext(ScriptedServer(respond)).url


def start_sources(test, responses):
    """Serves each response under a path of its own, and returns the URLs.

    A response is a status, headers and a body, or a function of the request.
    """
    def respond(request):
        response = responses[int(request.path[1:])]
        return response(request) if callable(response) else response

    base = start_source(test, respond)
    return [f"{base}/{number}" for number in range(len(responses))]


def file_source(test, text):
    """Writes a file, and returns its URL."""
    path = pathlib.Path(test.enterContext(tempfile.TemporaryDirectory())) / "source"
    path.write_text(text, encoding="utf-8")
    return f"file:{path}"


def hang(request):
    """Never responds, and returns when the merger disconnects."""
    request.rfile.read()


class Merger(Process):
    """An exporter-merger whose sources time out only if the scraper sends `SCRAPE_TIMEOUT`."""

    def __init__(self, test, sources, *options, environment=None, wrapper=()):
        self.port = testbed.free_port()
        self.origin = f"http://127.0.0.1:{self.port}"
        self.url = f"{self.origin}/metrics"
        super().__init__(*wrapper, testbed.PROGRAMS / "exporter-merger", "--address", f":{self.port}",
                         "--timeout", "1h", "--url", " ".join(sources), *options, environment=environment)
        test.addCleanup(self.stop)
        self.wait_for_log('"Listening"')

    def scrape(self, headers=None):
        """Returns the metrics as text."""
        response = get(self.url, headers)
        if response.status != 200:
            raise AssertionError(f"the scrape got status {response.status}\n{self.output[-4000:]}")
        return response.text


class Prometheus(Process):
    def __init__(self, test, program, options, scrape_configs):
        folder = pathlib.Path(test.enterContext(tempfile.TemporaryDirectory()))
        (folder / "config.yml").write_text(json.dumps({
            "global": {"scrape_interval": "5s", "scrape_timeout": "5s"}, "scrape_configs": scrape_configs}))
        self.address = f"127.0.0.1:{testbed.free_port()}"
        super().__init__(program, f"--config.file={folder}/config.yml", "--storage.tsdb.path=data",
                         f"--web.listen-address={self.address}", *options)
        test.addCleanup(self.stop)
        self.wait_until(lambda: get(f"http://{self.address}/-/ready").status == 200, "Prometheus is ready")

    def get(self, path, **parameters):
        return get(f"http://{self.address}/api/v1/{path}?{urllib.parse.urlencode(parameters)}").json()["data"]

    def query(self, expression, **parameters):
        return self.get("query", query=expression, **parameters)["result"]
