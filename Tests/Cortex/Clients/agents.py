"""Fixtures for agent tests: a website, real browsers, and access to what the model received."""

import contextlib
import json
import os
import pathlib
import signal
import tempfile
import threading

import http_client
import shapes
from local_process import Process
from scripted_server import ScriptedServer
from servers import AGENTS
from test_openai import SDK
from testbed import PROGRAMS, free_port

PROMPT = [{"role": "user", "content": "What does the page say?"}]


class Site(ScriptedServer):
    """A website. `pages` maps each path to `(type, content)`, or to a function as ScriptedServer takes it."""

    def __init__(self):
        self.pages = {}
        super().__init__(self.serve)

    def serve(self, request):
        page = self.pages.get(request.path)
        if callable(page):
            return page(request)
        return response(*page) if page else response("text/plain", "no such page", 404)


def response(kind, content, status=200, **headers):
    return status, {"Content-Type": kind, **headers}, content


class Browsers(Process):
    """The chrome-devtools-protocol-server of this build."""

    def __init__(self, *options):
        self.port, self.monitor = free_port(), free_port()
        program = PROGRAMS / "chrome-devtools-protocol-server"
        sandbox = ["--no-sandbox"] if os.geteuid() == 0 else []
        # The default is too long for Chromium's socket paths below the runner's temporary folder.
        self.data = tempfile.TemporaryDirectory(prefix="b", ignore_cleanup_errors=True)
        # If the tests are killed, SIGTERM lets the server end its browsers.
        super().__init__(
            "setpriv", "--pdeathsig", "TERM", program, "--data-dir", self.data.name,
            "--address", f"127.0.0.1:{self.port}", "--monitor-address",
            f"127.0.0.1:{self.monitor}", "--prewarm", "0", "--lameduck", "0s", *sandbox, *options)
        self.wait_until(lambda: http_client.get(f"http://127.0.0.1:{self.monitor}/healthz").status == 200,
                        "the browser server is healthy")

    @property
    def url(self):
        return f"http://127.0.0.1:{self.port}"

    def kill(self):
        """Also kills the browsers: they have sessions of their own and outlive a killed server."""
        if self.process.poll() is not None:
            return
        self.freeze()
        self.kill_browsers()
        super().kill()

    def kill_browsers(self):
        """The server must be frozen, so that its threads stay."""
        children = [int(child) for task in pathlib.Path(f"/proc/{self.process.pid}/task").iterdir()
                    for child in (task / "children").read_text().split()]
        for child in children:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(child, signal.SIGKILL)

    def stop(self):
        self.kill()
        super().stop()
        self.data.cleanup()

    def sessions(self):
        return http_client.metrics(f"http://127.0.0.1:{self.monitor}/metrics")["chromium_sessions"]


class AgentCase(SDK):
    """A gateway whose agents may open a site on this machine."""

    options = ("--agent-networks", "127.0.0.1/32", "--tool-cache-ttl-seconds", "0")

    @classmethod
    def start(cls, *options, **variables):
        return super().start(*options, **{**AGENTS, **cls.variables, **variables})

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.site = cls.enterClassContext(Site())

    def setUp(self):
        super().setUp()
        self.site.pages.clear()
        self.site.requests.clear()

    def hanging_page(self):
        """Returns a page that does not respond while the test runs."""
        ended = threading.Event()
        self.addCleanup(ended.set)

        def page(request):
            ended.wait()

        return page

    # Further arguments that select an agent.
    selection = {}

    def agent(self, **more):
        return self.create(
            **{"messages": PROMPT, "extra_headers": {"Cortex-Mode": "true"}, **self.selection, **more})

    def call(self, *calls):
        """Makes the model call tools, given as `(name, arguments)` pairs."""
        self.provider.enqueue(
            shapes.chat(None, tools=[(name, json.dumps(given)) for name, given in calls]))

    def open(self, address, **arguments):
        """Returns the result of `open_url` that the model receives."""
        [result] = self.open_each([address], **arguments)
        return result

    def open_each(self, addresses, **arguments):
        """Like `open`, with one round for each address. They share a browser, whose start takes seconds."""
        for address in addresses:
            self.call(("open_url", {"url": address, **arguments}))
        self.provider.enqueue(shapes.chat("Done."))
        self.assertEqual(self.agent().choices[0].message.content.partition("\n\nSources:")[0], "Done.")
        results = self.results(len(addresses))
        self.provider.reset()
        return results

    def offered(self, index=0):
        """Returns the names of the tools offered in a request to the model."""
        tools = self.provider.request(index).json.get("tools", [])
        return {tool["function"]["name"] for tool in tools}

    def results(self, index):
        """Returns the tool results in a request to the model."""
        return [message["content"] for message in self.provider.request(index).json["messages"]
                if message["role"] == "tool"]


class AccountCase(AgentCase):
    """The account agent, to which the site is a listed host. All its rounds see everything and have all tools."""

    variables = {"GITHUB_TOKEN": "ghp_unused", "AGENT_TOOLS": "web,github", "AGENT_HOSTS": "127.0.0.1"}
    selection = {"model": "account-agent/gpt-4.1"}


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
