"""scripts/check/python-types must check each new Python file, and no other. `make lint` also runs these tests."""

import pathlib
import shutil
import subprocess
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
SCRIPT = "scripts/check/python-types"
UNANNOTATED = "def double(number):\n    return 2 * number\n"
ANNOTATED = "def double(number: int) -> int:\n    return 2 * number\n"
SHEBANG = "#!/usr/bin/env python3\n"


class CheckPythonTypes(unittest.TestCase):
    """The tests share a repository without commits, and so mypy's cache."""

    @classmethod
    def setUpClass(cls):
        cls.root = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        (cls.root / SCRIPT).parent.mkdir(parents=True)
        for name in SCRIPT, "mypy.ini", ".gitignore":
            shutil.copy(ROOT / name, cls.root / name)
        subprocess.run(["git", "init", "--quiet"], cwd=cls.root, check=True)

    def check(self, files, exempt=(), tracked=()):
        """Runs the script with these files in the repository, and returns its status and its output."""
        for name, text in (files | {"scripts/check/untyped-python.txt": "\n".join([SCRIPT, *exempt])}).items():
            path = self.root / name
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text)
            self.addCleanup(path.unlink)
        for name in tracked:
            subprocess.run(["git", "add", name], cwd=self.root, check=True)
        done = subprocess.run([self.root / SCRIPT], text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        return done.returncode, done.stdout

    def test_each_new_file_without_annotations_fails(self):
        files = {"Demo/tracked.py": UNANNOTATED, "Demo/untracked.py": UNANNOTATED, "scripts/tool": SHEBANG + UNANNOTATED}
        status, output = self.check(files, tracked=["Demo/tracked.py"])
        self.assertEqual(status, 1)
        for name in files:
            self.assertRegex(output, rf"{name}:\d+: error: .*\[no-untyped-def\]")

    def test_annotated_scripts_of_the_same_name_pass(self):
        files = {"scripts/check/tool": SHEBANG + ANNOTATED, "scripts/generate/tool": SHEBANG + ANNOTATED}
        self.assertEqual(self.check(files), (0, "python-types: no errors\n"))

    def test_tests_and_ignored_files_are_not_checked(self):
        names = ["Tests/Support/server.py", "Benchmarks/test_report.py", "scripts/lib/rule_tests/data.py", ".build/tool.py"]
        self.assertEqual(self.check(dict.fromkeys(names, UNANNOTATED)), (0, "python-types: no errors\n"))

    def test_errors_of_an_exempt_file_are_not_reported_when_a_new_file_imports_it(self):
        files = {"scripts/lib/old.py": UNANNOTATED + "count: int = 'none'\n",
                 "scripts/new": SHEBANG + "import old\nimport yaml\nyaml.dump(old.double(old.count))\n"}
        self.assertEqual(self.check(files, exempt=["scripts/lib/old.py"]), (0, "python-types: no errors\n"))

    def test_an_exemption_without_a_file_fails(self):
        status, output = self.check({}, exempt=["scripts/gone.py"])
        self.assertEqual(status, 1)
        self.assertIn("scripts/gone.py no longer exists", output)
