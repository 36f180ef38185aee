"""Tests the top-level README, and that every page has a test."""

import pathlib
import re
import tempfile
import unittest

from pages import commands, run_pages
from testbed import ROOT

FOLDERS = (ROOT, ROOT / "docs", ROOT / "cluster")


class Readme(unittest.TestCase):
    def test_readme(self):
        run_pages(self, "README.md")

    def test_installation_of_the_guide(self):
        run_pages(self, {"docs/guide.md#Install": "", "docs/guide.md#Uninstall": ""})

    def test_contributing(self):
        run_pages(self, "CONTRIBUTING.md")

    def test_simulation(self):
        # New seeds would make this test fail at random, so a simulator that only prints its arguments runs.
        run_pages(self, "docs/design/simulation.md", after="""
            scripts/test/simulate echo 600 --only lock | grep -E '^--seed [0-9]+ --seconds 600 --only lock$'
            if scripts/test/simulate false 600; then exit 1; fi""")

    def test_witness(self):
        run_pages(self, "docs/design/witness.md")

    def test_load_of_leases(self):
        # A benchmark takes minutes and needs optimised programs, so it only parses its options here.
        run_pages(self, "Benchmarks/PROFILES.md#Locks in Leases", substitutions={"COMMIT DIRECTORY": "COMMIT DIRECTORY --help"})

    def test_controller(self):
        run_pages(self, "docs/design/controller.md", substitutions={"--only semaphore": "--only semaphore --help"})

    def test_a_page_fails_if_its_make_command_is_wrong(self):
        page = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "page.md")
        for arguments, error in (("http-kv", "No rule to make target"), ("lint cluster", "no target cluster"),
                                 ("install REGISTY=a", "no variable REGISTY"), ("uninstall ONLY=a", "does not take ONLY"),
                                 ("redis-proxy", "http-kvs: No such file")):
            page.write_text(f"```sh\nmake {arguments}\n.build/unoptimised/http-kvs --version\n```\n")
            with self.subTest(arguments), self.assertRaisesRegex(AssertionError, error):
                run_pages(self, str(page))

    def test_every_page_with_commands_is_tested(self):
        """A test or a scenario of `make e2e` must name the page, or each `##` section that has commands."""
        files = [*(ROOT / "Tests").rglob("test_*.py"), *(ROOT / "Tests").rglob("soak_*.py"),
                 *(ROOT / "Tests/Hooks/Admission").glob("*.py"), *(ROOT / "Tests/Hooks/EndToEnd/scenarios").glob("*.py")]
        tests = "".join(path.read_text(encoding="utf-8") for path in files)
        pages = {str(page.relative_to(ROOT)) for folder in FOLDERS
                 for page in (folder.glob("*.md") if folder == ROOT else folder.rglob("*.md"))}
        forgotten = []
        for page in sorted(pages):
            names = re.findall(f'(?<!f)"({re.escape(page)}(?:#[^"]+)?)"', tests)
            tested = {command.line for name in names for command in commands(name)}
            forgotten += [f"{page}:{command.line}" for command in commands(page) if command.line not in tested]
        self.assertEqual(forgotten, [])
