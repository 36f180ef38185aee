"""The HTTP endpoints of chrome-devtools-protocol-server, beside nginx serving the same responses from files.

`Benchmarks/chrome-devtools-protocol-server` measures WebSocket sessions.
"""

import json
import os
from collections.abc import Iterator

from feature_rows import Endpoint, Request, Row, Setup, Work, contains, equals, repeats
from measured import MeasuredProcess, cpu_seconds, free_port, install, wait_for_port
from web import Nginx

SESSION = "session=features-benchmark"
NEW_PAGE = Request("PUT", f"/json/new?{SESSION}&about:blank", check=contains(b'"webSocketDebuggerUrl"'))


class BrowserServer(Endpoint):
    def cpu(self) -> float:
        """Excludes the browsers, which are child processes."""
        return cpu_seconds(self.server.process.pid)


def rows(setup: Setup) -> Iterator[Row]:
    if "CHROMIUM" not in os.environ:
        install("chromium")
    port = free_port()
    # Chromium cannot use its sandbox as root.
    process = setup.stack.enter_context(MeasuredProcess(
        setup.binaries / "chrome-devtools-protocol-server", "--address", f"127.0.0.1:{port}",
        "--monitor-address", f"127.0.0.1:{free_port()}", "--data-dir", setup.directory / "browsers", "--prewarm", 0,
        "--connect-timeout", "10m", "--lameduck", "0s", "--termination-grace-period", "1s",
        "--sandbox" if os.geteuid() else "--no-sandbox"))
    wait_for_port(port, process.process)
    nginx = setup.stack.enter_context(Nginx(setup.directory, f"root {setup.directory};"))
    server, files = BrowserServer(process, f"http://127.0.0.1:{port}"), Endpoint(nginx, nginx.url)

    def row(name: str, work: Work, *responses: bytes) -> Row:
        for number, response in enumerate(responses):
            (setup.directory / str(number)).write_bytes(response)
        theirs = files.work(*(Request("GET", f"/{number}", check=equals(body)) for number, body in enumerate(responses)))
        return Row(name, "nginx with files", work, theirs)

    def open_and_close(_: int) -> tuple[bytes, bytes]:
        page = server.send(NEW_PAGE)
        return page, server.send(Request("GET", f"/json/close/{json.loads(page)['id']}", check=equals(b"Target is closing")))

    page = json.loads(server.send(NEW_PAGE))["id"]
    for name, path, check in [
        ("/json/version", "/json/version", contains(b'"webSocketDebuggerUrl"')),
        ("/json/protocol", "/json/protocol", contains(b'"domains"')),
        ("/json/list without a session", "/json/list", repeats(b'"webSocketDebuggerUrl"', 1)),
        ("/json/list of a session", f"/json/list?{SESSION}", contains(page.encode())),
        ("/json/activate", f"/json/activate/{page}", equals(b"Target activated")),
    ]:
        request = Request("GET", path, check=check)
        yield row(name, server.work(request), server.send(request))
    yield row("/json/new and /json/close", Work(server.cpu, open_and_close), *open_and_close(0))
