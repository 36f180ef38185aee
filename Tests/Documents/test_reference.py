"""Tests docs/reference and the shell completions against the executables."""

import subprocess
import sys
import unittest

from pages import run_pages
from testbed import PROGRAMS, ROOT, TIMEOUT


class Reference(unittest.TestCase):
    def output(self, *command):
        """Asserts that the command succeeds, and returns what it printed."""
        done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=TIMEOUT)
        self.assertEqual(done.returncode, 0, done.stdout)
        return done.stdout

    def test_the_pages_match_the_executables(self):
        self.output(sys.executable, ROOT / "scripts/generate/reference", "--check", PROGRAMS)

    def test_bash_completes(self):
        for command, completion in (
            ("exactly-one-pod-hook st", "status"),
            ("exactly-one-pod-hook status --redis-ad", "--redis-addresses"),
            ("exactly-one-pod-hook status --output j", "json"),
            ("http-kvs --log-level not", "notice"),
        ):
            with self.subTest(command):
                program, *words = command.split()
                found = self.output("bash", ROOT / "Tests/Documents/complete.sh", PROGRAMS / program, *words)
                self.assertEqual(found.splitlines(), [completion])

    def test_page(self):
        run_pages(self, "docs/reference/README.md", 'fpath=("" "$SCRATCH"); mkdir -p ~/.config/fish/completions')
