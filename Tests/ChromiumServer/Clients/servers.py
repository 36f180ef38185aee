"""Test helpers: the server, plain Chromium for comparison, a web site, and a raw CDP client."""

import contextlib
import json
import os
import pathlib
import shutil
import signal
import socket
import struct
import tempfile
import time
import unittest
import urllib.parse
import uuid

from websockets.exceptions import ConnectionClosed, InvalidStatus

import http_client
from local_process import Process
from scripted_server import ScriptedServer
from testbed import PROGRAMS, TIMEOUT, eventually

SERVER = str(PROGRAMS / "chrome-devtools-protocol-server")
CHROMIUM = os.environ.get("CHROMIUM") or shutil.which("chromium") or "/usr/bin/chromium"
# With CHROMIUM_DIRECT=1, some tests run against Chromium itself, to check their expectations.
DIRECT = os.environ.get("CHROMIUM_DIRECT") == "1"
ours = unittest.skipIf(DIRECT, "Chromium itself does not promise that")
# A WebSocket handshake, for clients that write raw bytes.
HANDSHAKE = (b"GET / HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"
             b"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n")


def until(condition, description, ignoring=(OSError,)):
    """Calls `eventually` with a longer pause, because scraping metrics and scanning /proc cost CPU."""
    return eventually(lambda: condition() or time.sleep(0.1), description, ignoring)


def sandbox():
    """Chromium cannot use its sandbox as root, even as root of a user namespace."""
    return ["--no-sandbox"] if os.geteuid() == 0 else []


class Browsers(Process):
    """The common base of the server and plain Chromium: an address and a set of processes.

    `folder` holds the script that starts Chromium, and the directories that may be written to.
    """

    def __init__(self, *command, folder):
        self.folder, self.mark = folder, f"CHROMIUM_TEST={uuid.uuid4()}"
        self.chromium, self.data, self.temporary = folder / "chromium", folder / "data", folder / "tmp"
        # Every browser process has the marker, or names its profile directory in an argument.
        self.chromium.write_text(f'#!/bin/sh\n{self.mark} exec "{CHROMIUM}" "$@"\n')
        self.chromium.chmod(0o755)
        self.data.mkdir(exist_ok=True)
        self.temporary.mkdir()
        super().__init__(*command, environment=os.environ | {"TMPDIR": str(self.temporary)}, cwd=folder)

    def stop(self):
        """Shuts it down, and removes all its processes and files. A shutdown that hangs is an error."""
        try:
            self.terminate()
        finally:
            super().stop()
            while processes := self.processes():
                for process in processes:
                    with contextlib.suppress(ProcessLookupError):
                        os.kill(process, signal.SIGKILL)
            shutil.rmtree(self.folder, ignore_errors=True)

    def lines(self):
        """Returns the JSON log lines, skipping other output."""
        for line in self.output.splitlines():
            with contextlib.suppress(ValueError):
                value = json.loads(line)
                if isinstance(value, dict):
                    yield value

    @property
    def url(self):
        return f"http://{self.address}"

    def get(self, path, method="GET", **headers):
        return http_client.request(
            method, self.url + path, headers={name.replace("_", "-"): value for name, value in headers.items()})

    def discover(self, path="/json/version", **headers):
        response = self.get(path, **headers)
        if response.status != 200:
            raise AssertionError(f"{path}: {response.status} {response.text}\n{self.output[-2000:]}")
        return response.json()

    @property
    def browser_url(self):
        return self.discover()["webSocketDebuggerUrl"]

    def processes(self):
        """Returns the running browser processes, excluding the server."""
        return [process for process, _ in self.commands()]

    def commands(self):
        profile, mark = f"user-data-dir={self.data}".encode(), self.mark.encode()
        for entry in pathlib.Path("/proc").iterdir():
            if not entry.name.isdigit() or int(entry.name) == self.process.pid:
                continue
            with contextlib.suppress(OSError):
                command = (entry / "cmdline").read_bytes()
                if profile in command:
                    yield int(entry.name), command
                elif mark in (entry / "environ").read_bytes():
                    yield int(entry.name), command

    def browsers(self):
        """Returns the browsers that the server started. A fresh fork briefly looks like its parent.

        All are still running when the scan ends, so a browser and its successor are not both counted."""
        found = []
        for process, command in self.commands():
            with contextlib.suppress(OSError):
                if (b"user-data-dir=" in command and b"--type=" not in command
                        and f"PPid:\t{self.process.pid}\n" in pathlib.Path(f"/proc/{process}/status").read_text()):
                    found.append(process)
        alive = {process for process, _ in self.commands()}
        return [process for process in found if process in alive]

    def files(self):
        """Returns the files in the writable directories, except for ownership markers."""
        found = (path.relative_to(self.folder)
                 for folder in (self.data, self.temporary) for path in folder.rglob("*"))
        return sorted({str(path) for path in found} - {"data/lock", "data/b"})


class Server(Browsers):
    """The server under test, on ports that it chose.

    It prewarms no browser unless `options` say so, because each one costs about a second of CPU time.
    `prefix` is a command that runs the server. `ready=False` does not wait for a browser to respond.
    """

    def __init__(self, *options, folder=None, prefix=(), host="127.0.0.1", ready=True):
        folder = pathlib.Path(folder or tempfile.mkdtemp(prefix="browsers-"))
        self._awaits_readiness = ready
        # The server refuses an option that is given with two values.
        default_sandbox = [] if "--sandbox" in options else sandbox()
        super().__init__(
            *prefix, pathlib.Path(SERVER), "--address", f"{host}:0", "--monitor-address", "127.0.0.1:0",
            "--chromium", folder / "chromium", "--prewarm", "0", "--lameduck", "0s", "--termination-grace-period", "5s",
            "--queue-timeout", "1h", "--connect-timeout", "1h", "--idle-timeout", "1h", "--session-timeout", "1h",
            *self.data_options(folder), *default_sandbox, *options, folder=folder)

    def data_options(self, folder):
        return ["--data-dir", folder / "data"]

    def start(self):
        super().start()
        serving = self.wait_until(
            lambda: next((line for line in self.lines() if line.get("message") == "Serving"), None), "it serves")
        self.address, self.monitor = serving["address"], f"http://{serving['monitor']}"
        if self._awaits_readiness:
            self.wait_until(self.is_ready, "it is ready")

    def probe(self, path):
        """Returns the response of the monitor port."""
        return http_client.get(self.monitor + path)

    def is_ready(self):
        return self.probe("/readyz").status == 200

    def metrics(self):
        return http_client.metrics(self.monitor + "/metrics")

    @property
    def sessions(self):
        return int(self.metrics()["chromium_sessions"])

    @property
    def port(self):
        return int(self.address.rsplit(":", 1)[1])


class Direct(Browsers):
    """Chromium itself."""

    def __init__(self, *options):
        folder = pathlib.Path(tempfile.mkdtemp(prefix="browsers-"))
        super().__init__(
            folder / "chromium", "--headless", *sandbox(), "--remote-debugging-port=0",
            f"--user-data-dir={folder}/data/profile", "--no-first-run",
            "--host-resolver-rules=MAP * ~NOTFOUND , EXCLUDE localhost , EXCLUDE 127.0.0.1",
            *options, "about:blank", folder=folder)
        port = self.data / "profile/DevToolsActivePort"
        # The benchmark times this wait, so it polls more often than `eventually`.
        deadline = time.monotonic() + TIMEOUT
        while not (port.exists() and port.read_text()) and time.monotonic() < deadline:
            time.sleep(0.002)
        self.address = "127.0.0.1:" + port.read_text().split("\n")[0]


def start(*options):
    """Starts the server, or plain Chromium with CHROMIUM_DIRECT=1."""
    return Direct() if DIRECT else Server(*options)


class Refused(Exception):
    """A command returned an error."""


class Client:
    """A minimal CDP client: JSON commands over a WebSocket."""

    def __init__(self, url, token=None, timeout=TIMEOUT, **options):
        # Imported here, because the websockets version that pyppeteer needs lacks this module.
        from websockets.sync.client import connect

        headers = {**options.pop("headers", {})}
        if token:
            headers["Authorization"] = f"Bearer {token}"
        self.timeout = timeout
        self.stack = contextlib.ExitStack()
        try:
            self.socket = self.stack.enter_context(connect(
                url, additional_headers=headers, max_size=None, compression=None,
                ping_interval=None, proxy=None, open_timeout=timeout, close_timeout=1, **options))
        except InvalidStatus as refusal:
            refusal.add_note(f"it says: {refusal.response.body!r}")
            raise
        self.number = 0
        self.events = []

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def close(self):
        self.stack.close()

    def reset(self):
        """Closes the connection with a TCP reset."""
        raw = self.socket.socket
        raw.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        raw.shutdown(socket.SHUT_RD)
        raw.close()

    def send(self, method, session=None, /, **parameters):
        self.number += 1
        command = {"id": self.number, "method": method, "params": parameters}
        if session:
            command["sessionId"] = session
        self.write(json.dumps(command))
        return self.number

    def write(self, text):
        self.socket.send(text)

    def receive(self, timeout=None):
        return json.loads(self.socket.recv(timeout or self.timeout))

    def answer(self, number):
        while True:
            message = self.receive()
            if message.get("id") == number:
                return message
            self.events.append(message)

    def __call__(self, method, session=None, /, **parameters):
        answer = self.answer(self.send(method, session, **parameters))
        if "error" in answer:
            raise Refused(answer["error"]["message"])
        return answer["result"]

    def event(self, method, **parameters):
        """Returns the next event with this name and these parameters, even if it arrived earlier."""
        while True:
            for index, message in enumerate(self.events):
                if message.get("method") == method and parameters.items() <= message["params"].items():
                    return self.events.pop(index)
            self.events.append(self.receive())

    def browser_process(self):
        """Returns the process ID of the session's browser."""
        return next(info["id"] for info in self("SystemInfo.getProcessInfo")["processInfo"]
                    if info["type"] == "browser")

    def page(self, url="about:blank", **more):
        """Opens a page, attaches to it, and returns its session."""
        target = self("Target.createTarget", url=url, **more)["targetId"]
        return self("Target.attachToTarget", targetId=target, flatten=True)["sessionId"]

    def evaluate(self, session, expression):
        result = self("Runtime.evaluate", session, expression=expression, awaitPromise=True,
                      returnByValue=True)
        if "exceptionDetails" in result:
            raise Refused(str(result["exceptionDetails"]))
        return result["result"].get("value")

    def navigate(self, session, url):
        """Waits until the page or its error page has loaded, and returns the error, if any."""
        self("Page.enable", session)
        self("Page.setLifecycleEventsEnabled", session, enabled=True)
        answer = self("Page.navigate", session, url=url)
        # An aborted navigation shows no error page.
        if answer.get("errorText") != "net::ERR_ABORTED":
            self.event("Page.lifecycleEvent", name="load", loaderId=answer["loaderId"])
        return answer.get("errorText")

    def closed(self, timeout=TIMEOUT):
        """Waits for the connection to close, and returns the peer's code and reason."""
        try:
            while True:
                self.socket.recv(timeout)
        except ConnectionClosed as closed:
            return (closed.rcvd.code, closed.rcvd.reason) if closed.rcvd else (1006, "")


class NestedSession(Client):
    """A non-flat session: messages travel inside those of `parent`, a client or another such session."""

    def __init__(self, parent, target):
        self.parent = parent
        self.session = parent("Target.attachToTarget", targetId=target)["sessionId"]
        # Far from the parent's IDs, so that a reply with the wrong ID does not match.
        self.number = parent.number + 100_000
        self.events = []

    def write(self, text):
        self.parent("Target.sendMessageToTarget", message=text, sessionId=self.session)

    def receive(self):
        event = self.parent.event("Target.receivedMessageFromTarget", sessionId=self.session)
        return json.loads(event["params"]["message"])


class Site(ScriptedServer):
    """A web site that records its requests. On the host "::", it serves all IPv4 and IPv6 addresses."""

    def __init__(self, host="127.0.0.1"):
        self.pages = {"/": "<title>home</title><h1>Welcome</h1>"}
        # The paths of all requests, the sizes of POST bodies, and the local addresses at which requests arrived.
        self.seen, self.posted, self.addresses = [], [], set()
        self.address_family = socket.AF_INET6 if ":" in host else socket.AF_INET
        super().__init__(self._record, host)
        # Connections inherit this. Without it, each body on a reused connection would wait for an acknowledgement.
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

    def _record(self, request):
        self.addresses.add(request.connection.getsockname()[0].removeprefix("::ffff:"))
        self.seen.append(request.path)
        if request.command == "POST":
            self.posted.append(len(request.body))
        # Browsers reuse connections, which matters for DNS rebinding and for the benchmark.
        request.protocol_version, request.close_connection = "HTTP/1.1", False
        return self.answer(request)

    def answer(self, request):
        url = urllib.parse.urlsplit(request.path)
        html = {"Content-Type": "text/html; charset=utf-8"}
        match url.path:
            case "/to":
                return 302, {"Location": dict(urllib.parse.parse_qsl(url.query))["url"]}, ""
            case "/set":
                return 200, html | {"Set-Cookie": "secret=cookie; Max-Age=1000; Path=/"}, ""
            case "/cached":
                return 200, html | {"Cache-Control": "max-age=100000"}, "stored for long"
            case "/file":
                return 200, html | {"Content-Disposition": 'attachment; filename="report.txt"'}, "content of a file"
        return 200 if url.path in self.pages else 404, html, self.pages.get(url.path, "")
