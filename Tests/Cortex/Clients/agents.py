"""Fixtures for agent tests: a website, real browsers, and access to what the model received."""

import contextlib
import http.server
import json
import os
import pathlib
import signal
import tempfile
import threading

import shapes
from servers import Process, get
from test_openai import SDK
from testbed import PROGRAMS, eventually, free_port

PROMPT = [{"role": "user", "content": "What does the page say?"}]


class Site(http.server.ThreadingHTTPServer):
    """A website. `pages` maps each path to `(type, text)` or to a function that handles the
    request.
    """

    daemon_threads = True

    def __init__(self, handler=None):
        self.pages, self.seen = {}, []
        super().__init__(("127.0.0.1", 0), handler or Pages)
        threading.Thread(target=self.serve_forever, daemon=True).start()

    @property
    def url(self):
        return f"http://127.0.0.1:{self.server_port}"

    def stop(self):
        self.shutdown()
        self.server_close()

    def handle_error(self, *_):
        """Ignores client disconnects."""


class Pages(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self):
        self.server.seen.append((self.path, dict(self.headers)))
        page = self.server.pages.get(self.path)
        if callable(page):
            return page(self)
        self.respond(page or ("text/plain", "no such page"), 200 if page else 404)

    def respond(self, page, status=200, **headers):
        kind, data = page
        data = data.encode() if isinstance(data, str) else data
        self.send_response(status)
        for name, value in {"Content-Type": kind, "Content-Length": len(data), **headers}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(data)

    def log_message(self, *_):
        pass


class Browsers(Process):
    """The chrome-devtools-protocol-server of this build."""

    def __init__(self, *options):
        self.port, self.monitor = free_port(), free_port()
        program = PROGRAMS / "chrome-devtools-protocol-server"
        sandbox = ["--no-sandbox"] if os.geteuid() == 0 else []
        # The default is too long for Chromium's socket paths below the runner's temporary folder.
        self.data = tempfile.TemporaryDirectory(prefix="b", ignore_cleanup_errors=True)
        super().__init__(
            program, "--data-dir", self.data.name,
            "--address", f"127.0.0.1:{self.port}", "--monitor-address",
            f"127.0.0.1:{self.monitor}", "--prewarm", "0", "--lameduck", "0s", *sandbox, *options)
        eventually(self.serves, "the browser server is healthy")

    @property
    def url(self):
        return f"http://127.0.0.1:{self.port}"

    def kill(self):
        """Also kills the browsers: they have sessions of their own and outlive a killed server."""
        if self.process.poll() is not None:
            return
        self.process.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, self.process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
        children = [int(child) for task in pathlib.Path(f"/proc/{self.process.pid}/task").iterdir()
                    for child in (task / "children").read_text().split()]
        super().kill()
        for child in children:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(child, signal.SIGKILL)

    def stop(self):
        super().stop()
        self.data.cleanup()

    def serves(self):
        self.check()
        return get(f"http://127.0.0.1:{self.monitor}/healthz")[0] == 200


class AgentCase(SDK):
    """A gateway whose agents may open a site on this machine."""

    options = ("--agent-networks", "127.0.0.1/32", "--tool-cache-ttl-seconds", "0")

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.site = Site()
        cls.addClassCleanup(cls.site.stop)

    def setUp(self):
        super().setUp()
        self.site.pages.clear()
        self.site.seen.clear()

    def agent(self, **more):
        return self.create(
            **{"messages": PROMPT, "extra_headers": {"Cortex-Mode": "true"}, **more})

    def call(self, *calls):
        """Makes the model call tools, given as `(name, arguments)` pairs."""
        self.provider.enqueue(
            shapes.chat(None, tools=[(name, json.dumps(given)) for name, given in calls]))

    def open(self, address, **arguments):
        """Returns the result of `open_url` that the model receives."""
        self.call(("open_url", {"url": address, **arguments}))
        self.provider.enqueue(shapes.chat("Done."))
        self.assertEqual(self.agent().choices[0].message.content, "Done.")
        [result] = self.results(1)
        self.provider.reset()
        return result

    def offered(self, index=0):
        """Returns the names of the tools offered in a request to the model."""
        tools = self.provider.request(index).json.get("tools", [])
        return {tool["function"]["name"] for tool in tools}

    def results(self, index):
        """Returns the tool results in a request to the model."""
        return [message["content"] for message in self.provider.request(index).json["messages"]
                if message["role"] == "tool"]


def pdf(*pages):
    """Returns a PDF with the given texts as its pages."""
    kids = b" ".join(b"%d 0 R" % (3 + 2 * index) for index in range(len(pages)))
    objects = [b"<</Type/Catalog/Pages 2 0 R>>",
               b"<</Type/Pages/Kids[%b]/Count %d>>" % (kids, len(pages))]
    for text in pages:
        lines = "".join(f"({line})' " for line in text.splitlines())
        content = f"BT /F1 10 Tf 12 TL 72 700 Td {lines}ET".encode()
        objects += [
            b"<</Type/Page/Parent 2 0 R/MediaBox[0 0 612 792]/Contents %d 0 R/Resources<</Font"
            b"<</F1<</Type/Font/Subtype/Type1/BaseFont/Helvetica>>>>>>>>" % (len(objects) + 2),
            b"<</Length %d>>stream\n%b\nendstream" % (len(content), content)]
    data, table = b"%PDF-1.4\n", b"0000000000 65535 f \n"
    for number, value in enumerate(objects, 1):
        table += b"%010d 00000 n \n" % len(data)
        data += b"%d 0 obj\n%b\nendobj\n" % (number, value)
    size = len(objects) + 1
    return data + b"xref\n0 %d\n%btrailer<</Size %d/Root 1 0 R>>\nstartxref\n%d\n%%%%EOF" % (
        size, table, size, len(data))
