"""The test runner and the import check must fail when there is something to report."""

import pathlib
import shutil
import subprocess
import tempfile
import unittest

from testbed import ROOT, TIMEOUT


class ScriptCase(unittest.TestCase):
    def run_script(self, name, files, *arguments):
        """Runs a copy of a script in a repository that holds `files`; returns its status and output."""
        with tempfile.TemporaryDirectory() as folder:
            root = pathlib.Path(folder)
            for path, text in files.items():
                (root / path).parent.mkdir(parents=True, exist_ok=True)
                (root / path).write_text(text)
            (root / "scripts" / name).parent.mkdir(parents=True)
            shutil.copy(ROOT / "scripts" / name, root / "scripts" / name)
            (root / ".build").mkdir()
            (root / ".build/venv").symlink_to(ROOT / ".build/venv")
            result = subprocess.run([root / "scripts" / name, *arguments], text=True, timeout=TIMEOUT,
                                    stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        return result.returncode, result.stdout


def module(body):
    return f"import os, unittest\nclass Case(unittest.TestCase):\n    def test_it(self): {body}\n"


class RunTests(ScriptCase):
    PASSING = {"Tests/A/test_passing.py": module("pass")}

    def test_one_summary_covers_all_jobs(self):
        status, output = self.run_script("test/run", {**self.PASSING, "Tests/A/test_b.py": module("pass")}, "A")
        self.assertEqual(status, 0, output)
        self.assertRegex(output.splitlines()[-1], r"^Ran 2 tests in 2 jobs in \d+ s: 2 passed, 0 failed$")

    def test_a_job_fails_unless_its_tests_ran_and_passed(self):
        broken = {"fails": module("self.fail()"), "skips": module("self.skipTest('')"),
                  "exits": module("os._exit(0)"), "empty": "", "unimportable": "import no_such_module"}
        files = {f"Tests/A/test_{name}.py": text for name, text in broken.items()}
        status, output = self.run_script("test/run", {**self.PASSING, **files}, "A")
        self.assertEqual(status, 1, output)
        for name in broken:
            self.assertIn(f"FAIL A/test_{name}: see", output)
        self.assertRegex(output.splitlines()[-1], "5 of 6 jobs failed$")

    def test_a_filter_may_leave_a_module_empty(self):
        files = {**self.PASSING, "Tests/A/test_other.py": module("self.fail()")}
        status, output = self.run_script("test/run", files, "A", "--filter", "test_passing")
        self.assertEqual(status, 0, output)

    def test_a_selection_without_tests_is_an_error(self):
        for arguments in (["A", "Typo"], ["A", "Typo", "--filter", "test"], ["A", "--filter", "typo"]):
            with self.subTest(arguments):
                status, output = self.run_script("test/run", self.PASSING, *arguments)
                self.assertEqual(status, 1, output)
                self.assertIn("no test matches", output)


class CheckImports(ScriptCase):
    def test_only_uses_across_components_are_reported(self):
        status, output = self.run_script("check/imports", {
            "Package.swift": """// swift-tools-version: 6.2
                import PackageDescription
                let package = Package(name: "example", targets: [
                  .target(name: "Core", path: "Sources/Shared/Core"),
                  .target(name: "Locks", dependencies: ["Core"], path: "Sources/Hooks/Locks"),
                  .target(name: "Store", dependencies: ["Locks"], path: "Sources/KVS/Store"),
                ])""",
            "docs/concepts/architecture.md": "```mermaid\nflowchart TB\n" + "".join(
                f"subgraph {component}\n{box}\nend\n"
                for component, box in [("Shared", "Core"), ("Hooks", "Locks"), ("KVS", "Store")]) + "```",
            "Sources/Shared/Core/Core.swift": "// import Store\n/* */ package import struct Locks.Lock\n",
            "Sources/Hooks/Locks/Lock.swift": "import Core\nimport NIOCore\n",
            "Sources/KVS/Store/Store.swift": "import Core\n@testable import\n  Locks\n"})
        self.assertEqual(status, 1, output)
        self.assertEqual([line.split(": uses Locks")[0] for line in output.splitlines()], [
            "error: Sources/Shared/Core/Core.swift:2", "error: Package.swift: Store",
            "error: Sources/KVS/Store/Store.swift:2"])
