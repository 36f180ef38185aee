"""`cortex-api chat` on a terminal, in a pipe, and over failing connections."""

import json
import os
import pty
import select
import signal
import subprocess
import time

import shapes
from servers import SERVER, Case
from test_errors import STREAM
from testbed import TIMEOUT, free_port


class Chat(Case):
    def run_chat(self, *arguments, gateway=None, stdin="", **variables):
        """Runs the command and returns its exit status and output."""
        address = gateway or self.gateway.address
        return subprocess.run(
            [SERVER, "chat", "--url", f"http://{address}", *arguments], input=stdin, text=True,
            capture_output=True, timeout=TIMEOUT,
            env={"PATH": os.environ["PATH"], "CORTEX_MODEL": "gpt-4.1", **variables})

    def begin(self, *arguments, **options):
        process = subprocess.Popen(
            [SERVER, "chat", "--url", f"http://{self.gateway.address}", *arguments],
            env={"PATH": os.environ["PATH"], "CORTEX_MODEL": "gpt-4.1"}, **options)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process

    def test_stdout_has_only_the_response(self):
        done = self.run_chat("How does it begin?", "--system", "Be brief.")
        self.assertEqual((done.returncode, done.stdout, done.stderr),
                         (0, shapes.TEXT + "\n", ""))
        params = json.loads(self.provider.request().body)
        self.assertEqual([message["content"] for message in params["messages"]],
                         ["Be brief.", "How does it begin?"])
        self.assertEqual(params["model"], "gpt-4.1")

    def test_prompt_on_stdin(self):
        self.assertEqual(self.run_chat("-", stdin="How does\nit begin?\n").returncode, 0)
        params = json.loads(self.provider.request().body)
        self.assertEqual(params["messages"][0]["content"], "How does\nit begin?\n")

    def test_output_is_not_buffered(self):
        gate = self.gate()
        sent = [shapes.event(shapes.chunk(STREAM, {"content": word})) for word in ("So", " on")]
        self.provider.enqueue(shapes.stream(sent[0], gate, sent[1]))
        process = self.begin("Go on", stdout=subprocess.PIPE)
        self.addCleanup(process.stdout.close)
        self.assertEqual(process.stdout.read(2), b"So")
        gate.open()
        self.assertEqual(process.stdout.read(), b" on\n")

    def test_errors_have_a_message_and_an_exit_status(self):
        for status, code in ((400, 65), (404, 65), (429, 75), (500, 69)):
            self.provider.reset()
            self.provider.enqueue(*[shapes.error(status, "That was wrong.")] * 3)
            done = self.run_chat("Why?")
            self.assertEqual((done.returncode, done.stdout), (code, ""), done.stderr)
            self.assertIn("That was wrong.", done.stderr)
        unreachable = self.run_chat("Why?", gateway=f"127.0.0.1:{free_port()}")
        self.assertEqual(unreachable.returncode, 68)
        self.assertIn("Cannot connect", unreachable.stderr)
        self.assertEqual(self.run_chat("  ").returncode, 65)
        self.assertEqual(self.run_chat("Why?", "--nonsense").returncode, 64)

    def test_sigint_ends_the_command(self):
        gate = self.gate()
        self.provider.enqueue(
            shapes.stream(shapes.event(shapes.chunk(STREAM, {"content": "So"})), gate))
        process = self.begin("Go on", stdout=subprocess.PIPE)
        self.addCleanup(process.stdout.close)
        self.assertEqual(process.stdout.read(2), b"So")
        process.send_signal(signal.SIGINT)
        self.assertEqual(process.wait(TIMEOUT), -signal.SIGINT)

    def test_closed_stdout_ends_the_command(self):
        gate = self.gate()
        sent = [shapes.event(shapes.chunk(STREAM, {"content": word})) for word in ("So", " on")]
        self.provider.enqueue(shapes.stream(sent[0], gate, sent[1]))
        process = self.begin("Go on", stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
        self.assertEqual(process.stdout.read(2), b"So")
        process.stdout.close()
        gate.open()
        self.assertEqual(process.wait(TIMEOUT), 74)

    def test_terminal_escapes_are_removed(self):
        self.provider.enqueue(shapes.stream(
            shapes.event(shapes.chunk(STREAM, {"content": "a\x1b[2Jb\n"}))))
        primary, secondary = pty.openpty()
        self.addCleanup(os.close, primary)
        process = self.begin("Go on", stdout=secondary, stderr=secondary)
        os.close(secondary)
        seen, end = b"", time.monotonic() + TIMEOUT
        while time.monotonic() < end and select.select([primary], [], [], TIMEOUT)[0]:
            try:
                seen += os.read(primary, 4096)
            except OSError:
                break
        self.assertEqual(process.wait(TIMEOUT), 0)
        self.assertEqual(seen, b"a[2Jb\r\n")
