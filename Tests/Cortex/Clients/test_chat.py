"""`cortex-api chat` as people use it: on a terminal, in a pipe, and through broken connections."""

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
    def ask(self, *arguments, gateway=None, stdin="", **variables):
        """What the command ends with and says."""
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

    def test_an_answer_is_all_that_is_on_standard_output(self):
        done = self.ask("How does it begin?", "--system", "Be brief.")
        self.assertEqual((done.returncode, done.stdout, done.stderr),
                         (0, shapes.TEXT + "\n", ""))
        asked = json.loads(self.provider.request().body)
        self.assertEqual([message["content"] for message in asked["messages"]],
                         ["Be brief.", "How does it begin?"])
        self.assertEqual(asked["model"], "gpt-4.1")

    def test_a_question_on_standard_input(self):
        self.assertEqual(self.ask("-", stdin="How does\nit begin?\n").returncode, 0)
        asked = json.loads(self.provider.request().body)
        self.assertEqual(asked["messages"][0]["content"], "How does\nit begin?\n")

    def test_each_part_is_there_when_it_is_sent(self):
        gate = self.gate()
        sent = [shapes.event(shapes.chunk(STREAM, {"content": word})) for word in ("So", " on")]
        self.provider.answer(shapes.stream(sent[0], gate, sent[1]))
        process = self.begin("Go on", stdout=subprocess.PIPE)
        self.addCleanup(process.stdout.close)
        self.assertEqual(process.stdout.read(2), b"So")
        gate.open()
        self.assertEqual(process.stdout.read(), b" on\n")

    def test_what_is_wrong_is_told_in_words_and_by_the_exit_code(self):
        for status, code in ((400, 65), (404, 65), (429, 75), (500, 69)):
            self.provider.reset()
            self.provider.answer(*[shapes.error(status, "That was wrong.")] * 3)
            done = self.ask("Why?")
            self.assertEqual((done.returncode, done.stdout), (code, ""), done.stderr)
            self.assertIn("That was wrong.", done.stderr)
        nobody = self.ask("Why?", gateway=f"127.0.0.1:{free_port()}")
        self.assertEqual(nobody.returncode, 68)
        self.assertIn("Cannot connect", nobody.stderr)
        self.assertEqual(self.ask("  ").returncode, 65)
        self.assertEqual(self.ask("Why?", "--nonsense").returncode, 64)

    def test_an_interrupt_ends_it(self):
        gate = self.gate()
        self.provider.answer(
            shapes.stream(shapes.event(shapes.chunk(STREAM, {"content": "So"})), gate))
        process = self.begin("Go on", stdout=subprocess.PIPE)
        self.addCleanup(process.stdout.close)
        self.assertEqual(process.stdout.read(2), b"So")
        process.send_signal(signal.SIGINT)
        self.assertEqual(process.wait(TIMEOUT), -signal.SIGINT)

    def test_who_reads_no_more_ends_it(self):
        gate = self.gate()
        sent = [shapes.event(shapes.chunk(STREAM, {"content": word})) for word in ("So", " on")]
        self.provider.answer(shapes.stream(sent[0], gate, sent[1]))
        process = self.begin("Go on", stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
        self.assertEqual(process.stdout.read(2), b"So")
        process.stdout.close()
        gate.open()
        self.assertEqual(process.wait(TIMEOUT), 74)

    def test_a_terminal_does_not_obey_answers(self):
        self.provider.answer(shapes.stream(
            shapes.event(shapes.chunk(STREAM, {"content": "a\x1b[2Jb\n"}))))
        ours_, theirs = pty.openpty()
        self.addCleanup(os.close, ours_)
        process = self.begin("Go on", stdout=theirs, stderr=theirs)
        os.close(theirs)
        seen, end = b"", time.monotonic() + TIMEOUT
        while time.monotonic() < end and select.select([ours_], [], [], TIMEOUT)[0]:
            try:
                seen += os.read(ours_, 4096)
            except OSError:
                break
        self.assertEqual(process.wait(TIMEOUT), 0)
        self.assertEqual(seen, b"a[2Jb\r\n")
