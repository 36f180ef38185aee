"""Test helpers: the server, plain Chromium for comparison, a web site, and a raw CDP client."""

import contextlib
import ctypes
import http.server
import json
import os
import pathlib
import shutil
import signal
import socket
import struct
import subprocess
import tempfile
import threading
import time
import unittest
import urllib.error
import urllib.parse
import urllib.request
import uuid

from websockets.exceptions import ConnectionClosed, InvalidStatus

from testbed import PROGRAMS, TIMEOUT, eventually

SERVER = str(PROGRAMS / "chrome-devtools-protocol-server")
CHROMIUM = os.environ.get("CHROMIUM") or shutil.which("chromium") or "/usr/bin/chromium"
# With CHROMIUM_DIRECT=1, some tests run against Chromium itself, to check their expectations.
DIRECT = os.environ.get("CHROMIUM_DIRECT") == "1"
ours = unittest.skipIf(DIRECT, "Chromium itself does not promise that")
LIBC = ctypes.CDLL(None)
# A WebSocket handshake, for clients that write raw bytes.
HANDSHAKE = (b"GET / HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"
             b"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n")


def until(condition, description, ignoring=(OSError,)):
    """Calls `eventually` with a longer pause, because scraping metrics and scanning /proc cost CPU."""
    return eventually(lambda: condition() or time.sleep(0.1), description, ignoring)


def request(url, method="GET", headers=None, timeout=TIMEOUT):
    """Returns the status, headers and body of a response, whatever the status."""
    asked = urllib.request.Request(url, method=method, headers=headers or {})
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        with opener.open(asked, timeout=timeout) as answer:
            return answer.status, answer.headers, answer.read()
    except urllib.error.HTTPError as error:
        with error:
            return error.code, error.headers, error.read()


def sandbox():
    """Chromium cannot use its sandbox as root, even as root of a user namespace."""
    return ["--no-sandbox"] if os.geteuid() == 0 else []


def end_with_parent():
    """Ends a server when the test process is killed, for example by its deadline."""
    LIBC.prctl(1, signal.SIGTERM)


class Browsers:
    """The common base of the server and plain Chromium: an address and a set of processes."""

    def __init__(self, *command, directory):
        self.directory = pathlib.Path(directory)
        self.mark = f"CHROMIUM_TEST={uuid.uuid4()}"
        self.log = self.directory / "log"
        self.chromium = self.directory / "chromium"
        # Every browser process has the marker, or names its profile directory in an argument.
        self.chromium.write_text(f'#!/bin/sh\n{self.mark} exec "{CHROMIUM}" "$@"\n')
        self.chromium.chmod(0o755)
        self.data = self.directory / "data"
        self.temporary = self.directory / "tmp"
        self.data.mkdir(exist_ok=True)
        self.temporary.mkdir(exist_ok=True)
        self.command = [str(word) for word in command]

    def launch(self, *prefix):
        with open(self.log, "wb") as log:
            self.process = subprocess.Popen(
                [*prefix, *self.command], stdout=log, stderr=log, start_new_session=True,
                preexec_fn=end_with_parent, env={**os.environ, "TMPDIR": str(self.temporary)})

    def stop(self):
        """Stops it and removes all its processes and files."""
        if self.process.poll() is None:
            self.process.terminate()
            with contextlib.suppress(subprocess.TimeoutExpired):
                self.process.wait(15)
        self.kill()
        while processes := self.processes():
            for process in processes:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(process, signal.SIGKILL)
        shutil.rmtree(self.directory, ignore_errors=True)

    def kill(self):
        if self.process.poll() is None:
            self.process.send_signal(signal.SIGCONT)
            self.process.kill()
        self.process.wait()

    @property
    def text(self):
        return self.log.read_text(errors="replace")

    def lines(self):
        """Returns the JSON log lines, skipping other output."""
        for line in self.text.splitlines():
            with contextlib.suppress(ValueError):
                value = json.loads(line)
                if isinstance(value, dict):
                    yield value

    def logged(self, message):
        """Returns how many log lines start with `message`."""
        return sum(line.get("message", "").startswith(message) for line in self.lines())

    @property
    def url(self):
        return f"http://{self.address}"

    def get(self, path, method="GET", **headers):
        return request(self.url + path, method, {
            name.replace("_", "-"): value for name, value in headers.items()})

    def discover(self, path="/json/version", **headers):
        status, _, body = self.get(path, **headers)
        if status != 200:
            raise AssertionError(f"{path}: {status} {body!r}\n{self.text[-2000:]}")
        return json.loads(body)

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
        found = (path.relative_to(self.directory)
                 for folder in (self.data, self.temporary) for path in folder.rglob("*"))
        return sorted({str(path) for path in found} - {"data/lock", "data/b"})

    def memory(self, what="VmRSS"):
        """Returns the server's own memory, in KiB."""
        with open(f"/proc/{self.process.pid}/status") as status:
            return next(int(line.split()[1]) for line in status if line.startswith(what))


class Server(Browsers):
    """The server under test, on ports that it chose."""

    def __init__(self, *options, directory=None, prefix=(), host="127.0.0.1", ready=True):
        directory = pathlib.Path(directory or tempfile.mkdtemp(prefix="browsers-"))
        super().__init__(
            SERVER, "--address", f"{host}:0", "--monitor-address", "127.0.0.1:0",
            "--data-dir", directory / "data", "--chromium", directory / "chromium",
            "--lameduck", "0s", "--termination-grace-period", "5s",
            "--queue-timeout", "1h", "--connect-timeout", "1h", "--idle-timeout", "1h",
            "--session-timeout", "1h", *sandbox(), *options,
            directory=directory)
        self.prefix = prefix
        try:
            self.start(ready)
        except BaseException:
            self.stop()
            raise

    def start(self, ready=True):
        self.launch(*self.prefix)
        serving = until(self.serving, f"it serves; it says: {self.log}")
        self.address, self.monitor = serving["address"], serving["monitor"]
        if ready:
            until(self.is_ready, "it is ready")

    def serving(self):
        if self.process.poll() is not None:
            raise AssertionError(f"ended with {self.process.returncode}:\n{self.text}")
        return next((line for line in self.lines() if line.get("message") == "Serving"), None)

    def is_ready(self):
        return request(f"http://{self.monitor}/readyz")[0] == 200

    def metrics(self):
        lines = request(f"http://{self.monitor}/metrics")[2].decode().splitlines()
        return {line.rsplit(" ", 1)[0]: float(line.rsplit(" ", 1)[1])
                for line in lines if line and not line.startswith("#")}

    @property
    def sessions(self):
        return int(self.metrics()["chromium_sessions"])

    @property
    def port(self):
        return int(self.address.rsplit(":", 1)[1])

    def socket(self, timeout=TIMEOUT):
        return socket.create_connection(("127.0.0.1", self.port), timeout)


class Direct(Browsers):
    """Chromium itself."""

    def __init__(self, *options):
        directory = pathlib.Path(tempfile.mkdtemp(prefix="browsers-"))
        super().__init__(
            directory / "chromium", "--headless", *sandbox(), "--remote-debugging-port=0",
            f"--user-data-dir={directory}/data/profile", "--no-first-run",
            "--host-resolver-rules=MAP * ~NOTFOUND , EXCLUDE localhost , EXCLUDE 127.0.0.1",
            *options, "about:blank",
            directory=directory)
        self.launch()
        port = self.data / "profile/DevToolsActivePort"
        # The benchmark times this wait, so it polls more often than `eventually`.
        deadline = time.monotonic() + TIMEOUT
        while not (port.exists() and port.read_text()) and time.monotonic() < deadline:
            time.sleep(0.002)
        self.address = "127.0.0.1:" + port.read_text().split("\n")[0]


def start(stack, *options, **more):
    """Runs the server, or plain Chromium with CHROMIUM_DIRECT=1, until the stack closes."""
    return stack.start(Direct() if DIRECT else Server(*options, **more))


class Stack(contextlib.ExitStack):
    """An exit stack for the resources of a block or a test class."""

    def start(self, process):
        self.callback(process.stop)
        return process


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


class Site:
    """A web site that records its requests."""

    def __init__(self, host="127.0.0.1"):
        self.seen = []
        # The sizes of the bodies of POST requests.
        self.posted = []
        # The local addresses at which requests arrived.
        self.addresses = set()
        self.pages = {"/": "<title>home</title><h1>Welcome</h1>"}
        site = self

        class Handler(http.server.BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"
            disable_nagle_algorithm = True
            wbufsize = 1 << 16

            def do_GET(self):
                site.addresses.add(self.connection.getsockname()[0].removeprefix("::ffff:"))
                site.seen.append(self.path)
                site.answer(self)
                self.wfile.flush()

            def do_POST(self):
                site.posted.append(len(self.rfile.read(int(self.headers.get("Content-Length", 0)))))
                self.do_GET()

            def log_message(self, *_):
                pass

        class Listener(http.server.ThreadingHTTPServer):
            daemon_threads = True
            address_family = socket.AF_INET6 if ":" in host else socket.AF_INET

            def handle_error(self, *_):
                pass

        self.server = Listener((host, 0), Handler)
        self.port = self.server.server_address[1]
        name = f"[{host}]" if ":" in host else host
        self.url = f"http://{name}:{self.port}"
        threading.Thread(target=self.server.serve_forever, args=(0.05,), daemon=True).start()

    def answer(self, handler):
        url = urllib.parse.urlsplit(handler.path)
        query = dict(urllib.parse.parse_qsl(url.query))
        body = self.pages.get(url.path, "").encode()
        fields = {"Content-Type": "text/html; charset=utf-8"}
        status = 200 if url.path in self.pages else 404
        if url.path == "/to":
            status, fields["Location"] = 302, query["url"]
        elif url.path == "/set":
            status, fields["Set-Cookie"] = 200, "secret=cookie; Max-Age=1000; Path=/"
        elif url.path == "/cached":
            status, body = 200, b"stored for long"
            fields["Cache-Control"] = "max-age=100000"
        elif url.path == "/file":
            status, body = 200, b"content of a file"
            fields["Content-Disposition"] = 'attachment; filename="report.txt"'
        handler.send_response(status)
        for name, value in {**fields, "Content-Length": str(len(body))}.items():
            handler.send_header(name, value)
        handler.end_headers()
        handler.wfile.write(body)

    def stop(self):
        self.server.shutdown()
        self.server.server_close()
