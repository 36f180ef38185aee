"""nginx as a file server or a proxy, and an HTTP client that checks each status."""

import http.client
import os
import pathlib
import sys
import tempfile

from measured import MeasuredProcess, free_port, wait_for_port


class Nginx(MeasuredProcess):
    """As many workers as cores, no access log, sendfile. With the port of an `upstream`, it is a proxy.

    `directives` are added to its only `server` block.
    """

    def __init__(self, directory: pathlib.Path, directives: str = "", upstream: int | None = None) -> None:
        self.port = free_port()
        self.url = f"http://127.0.0.1:{self.port}"
        prefix = pathlib.Path(tempfile.mkdtemp(prefix="nginx-", dir=directory))
        origin = f"upstream origin {{ server 127.0.0.1:{upstream}; keepalive 8; }}" if upstream else ""
        proxy = 'location / { proxy_pass http://origin; proxy_http_version 1.1; proxy_set_header Connection ""; }'
        temporary = "".join(f"{name}_temp_path tmp; " for name in ("client_body", "proxy", "fastcgi", "scgi", "uwsgi"))
        (prefix / "nginx.conf").write_text(
            f"worker_processes {os.cpu_count()}; daemon off; pid nginx.pid; error_log nginx.log; user root;\n"
            "events { worker_connections 1024; }\n"
            "http { access_log off; keepalive_requests 1000000000; sendfile on; tcp_nopush on;\n"
            f"  keepalive_timeout 1h; client_max_body_size 0; {temporary}\n"
            f"  {origin} server {{ listen 127.0.0.1:{self.port}; {directives} {proxy if upstream else ''} }} }}\n")
        super().__init__("nginx", "-p", prefix, "-c", "nginx.conf")
        wait_for_port(self.port, self.process)


class Client:
    """One connection, which ends the benchmark on an unexpected status."""

    def __init__(self, url: str) -> None:
        self.connection = http.client.HTTPConnection(url.removeprefix("http://"), timeout=600)

    def send(self, method: str, path: str, status: int | tuple[int, ...] = 200, body: bytes | None = None,
             headers: dict[str, str] | None = None) -> http.client.HTTPResponse:
        self.connection.request(method, path, body, headers or {})
        response = self.connection.getresponse()
        if response.status not in (status if isinstance(status, tuple) else (status,)):
            sys.exit(f"invalid run: {method} {path} got status {response.status}: {response.read(300)!r}")
        return response
