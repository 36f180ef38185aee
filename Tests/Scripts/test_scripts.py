"""The selection of tests, the runner and the import check, in small repositories."""

import os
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
                (root / path).chmod(0o755)
            for script in (name, "lib/selection.py"):
                (root / "scripts" / script).parent.mkdir(parents=True, exist_ok=True)
                shutil.copy(ROOT / "scripts" / script, root / "scripts" / script)
            (root / ".build").mkdir(exist_ok=True)
            for venv in "venv", "venv-quick":
                (root / ".build" / venv).symlink_to(ROOT / ".build/venv")
            result = subprocess.run([root / "scripts" / name, *arguments], text=True, timeout=TIMEOUT,
                                    env=os.environ | {"PROGRAMS": str(root / "programs")},
                                    stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        return result.returncode, result.stdout


def module(body):
    return f"import os, shutil, unittest\nclass Case(unittest.TestCase):\n    def test_it(self): {body}\n"


class RunTests(ScriptCase):
    PASSING = {"Tests/A/needs.toml": "", "Tests/A/test_passing.py": module("pass")}

    def test_one_summary_covers_all_jobs(self):
        status, output = self.run_script("test/run", {**self.PASSING, "Tests/A/test_b.py": module("pass")}, "A")
        self.assertEqual(status, 0, output)
        self.assertRegex(output.splitlines()[-1], r"^Ran 2 tests in 2 jobs in \d+ s: 2 passed, 0 failed$")

    def test_a_job_fails_unless_its_tests_ran_and_passed(self):
        broken = {"fails": module("self.fail()"), "skips": module("self.skipTest('')"),
                  "exits": module("os._exit(0)"), "empty": "", "unimportable": "import no_such_module",
                  "generator": module("yield")}
        files = {f"Tests/A/test_{name}.py": text for name, text in broken.items()}
        status, output = self.run_script("test/run", {**self.PASSING, **files}, "A")
        self.assertEqual(status, 1, output)
        for name in broken:
            self.assertIn(f"FAIL A/test_{name}: see", output)
        self.assertRegex(output.splitlines()[-1], "6 of 7 jobs failed$")

    def test_a_filter_may_leave_a_module_empty(self):
        files = {**self.PASSING, "Tests/A/test_other.py": module("self.fail()")}
        status, output = self.run_script("test/run", files, "A", "--filter", "test_passing")
        self.assertEqual(status, 0, output)

    def test_a_filter_does_not_hide_a_skipped_class(self):
        skipped = module("pass") + "    @classmethod\n    def setUpClass(cls): raise unittest.SkipTest\n"
        status, output = self.run_script("test/run", {**self.PASSING, "Tests/A/test_b.py": skipped}, "--filter", "test_it")
        self.assertEqual(status, 1, output)
        self.assertIn("A/test_b: a test was skipped", output)

    def test_a_selection_without_tests_is_an_error(self):
        for arguments in (["A", "Typo"], ["A", "Typo", "--filter", "test"], ["A", "--filter", "typo"]):
            with self.subTest(arguments):
                status, output = self.run_script("test/run", self.PASSING, *arguments)
                self.assertEqual(status, 1, output)
                self.assertIn("no test matches", output)

    def test_a_bundle_that_lacks_a_selected_target_is_an_error(self):
        files = {"Tests/A/OneTests/One.swift": "", "Tests/B/TwoTests/Two.swift": "",
                 "Tests/A/needs.toml": "", "Tests/B/needs.toml": "",
                 "programs/hippocampusPackageTests.xctest":
                     '#!/bin/sh\n[ "$3" = --list-tests ] && echo "OneTests.Suite/it()" || echo "Ran 1 test in 0 s"'}
        status, output = self.run_script("test/run", files)
        self.assertEqual(status, 1, output)
        self.assertIn("has no tests of B/TwoTests.", output)
        status, output = self.run_script("test/run", files, "A")
        self.assertEqual(status, 0, output)

    def test_only_a_run_of_all_tiers_includes_the_listed_tests(self):
        files = {**self.PASSING, "Tests/A/Slow/test_one.py": module("pass"), "Tests/A/test_pods.py": module("pass"),
                 "Tests/A/needs.toml": '[test-all]\ntests = ["Slow"]\nclusters = ["test_po*"]'}
        self.assertRegex(self.run_script("test/run", files)[1], "runs 2 more modules.*\nRan 1 tests .* 1 passed")
        self.assertRegex(self.run_script("test/run", files, "--all")[1], "in all\n\nRan 3 tests .* 3 passed")
        self.assertEqual(self.run_script("test/run", files, "A/Slow"),
                         (1, "error: `make test` leaves out Tests/A/Slow; run `make test-all ONLY=A/Slow`\n"))

    def test_the_quick_tier_finds_only_its_own_tools_and_programs(self):
        finds = ("print('found:', *filter(shutil.which, ['sh', 'curl', 'openssl', 'jq']),"
                 " *sorted({'a', 'b'} & set(os.listdir(os.environ['PROGRAMS'])))); self.fail()")
        files = {"Tests/A/test_it.py": module(finds), "programs/a": "", "programs/b": "",
                 "Tests/B/test_it.py": module("pass"), "Tests/B/needs.toml": 'programs = ["b"]\ntools = ["openssl"]',
                 "Tests/A/needs.toml": 'programs = ["a"]\ntools = ["curl"]\n[test-all]\nprograms = ["b"]\ntools = ["jq"]'}
        self.assertIn("found: sh curl a\n", self.run_script("test/run", files)[1])
        self.assertIn("found: sh curl openssl jq a b\n", self.run_script("test/run", files, "--all")[1])

    def test_two_clusters_never_run_at_once(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        exclusive = module(f"self.assertEqual(os.system('flock --nonblock {folder}/lock sleep 1'), 0)")
        files = {f"Tests/A/test_{number}.py": exclusive for number in range(3)}
        status, output = self.run_script("test/run", {**files, "Tests/A/needs.toml": '[test-all]\nclusters = ["*"]'}, "--all")
        self.assertEqual(status, 0, output)


class PrepareTests(ScriptCase):
    FILES = {
        "Tests/A/needs.toml": 'programs = ["a"]\ntools = ["curl"]\npackages = ["redis"]\n'
                              '[test-all]\ntests = ["Clients/test_own", "S*"]\ntools = ["minio"]\npackages = ["boto3"]',
        "Tests/A/Clients/test_one.py": "", "Tests/A/Clients/test_own.py": "", "Tests/A/Clients/test_own.txt": "",
        "Tests/A/StoreTests/Store.swift": "struct ListTests {}",
        "Tests/AB/needs.toml": '[test-all]\ntests = ["test_two"]\nprograms = ["b"]\ntools = ["helm"]\nimages = ["b"]',
        "Tests/AB/test_two.py": "", "Tests/AB/HookTests/Hook.swift": ""}

    def commands(self, *paths):
        status, output = self.run_script("test/prepare", self.FILES, "--dry-run", *paths)
        self.assertEqual(status, 0, output)
        return output.replace(" >/dev/null", "").splitlines()

    def test_the_quick_tier_builds_and_installs_nothing_for_the_other(self):
        self.assertEqual(self.commands(), [
            "scripts/setup/tools curl ip python3", "scripts/setup/python-environment --quick redis",
            "scripts/build/product HookTests a"])

    def test_a_component_gets_only_its_own_needs(self):
        self.assertEqual(self.commands("--all", "A"), [
            "scripts/setup/tools curl ip minio python3", "scripts/setup/python-environment --only boto3 redis",
            "scripts/setup/python-environment Tests/A/Clients/test_own.txt", "scripts/build/product StoreTests a"])

    def test_a_python_module_needs_no_swift_tests_and_no_other_environment(self):
        self.assertEqual(self.commands("--all", "Tests/A/Clients/test_one.py")[2:], ["scripts/build/product a"])

    def test_a_swift_suite_needs_no_programs(self):
        self.assertEqual(self.commands("--all", "A/StoreTests/ListTests")[-1], "scripts/build/product StoreTests")

    def test_several_paths_get_the_needs_of_all(self):
        self.assertEqual(self.commands("--all", "A/StoreTests", "AB/"), [
            "scripts/setup/tools curl helm ip minio python3", "scripts/setup/python-environment --only boto3 redis",
            "scripts/release/image-root b", "scripts/build/product StoreTests HookTests b"])

    def test_without_a_selection_everything_is_built(self):
        self.assertEqual(self.commands("--all")[-1], "scripts/build/product StoreTests HookTests a b")

    def test_an_unknown_path_is_refused_with_the_closest_choices(self):
        for path, choices in (("a", "A, AB"), ("A/Client/test_one", "A/Clients, A/StoreTests"),
                              ("A/StoreTests/Typo", "A/StoreTests/ListTests")):
            with self.subTest(path):
                self.assertEqual(self.run_script("test/prepare", self.FILES, "AB", path),
                                 (1, f"error: no test matches Tests/{path}; choose from {choices}\n"))

    def test_missing_or_invalid_needs_are_an_error(self):
        for files, error in (
                ({}, "needs.toml is missing"), ({"Tests/C/needs.toml": "tool = []"}, "has a list tool"),
                ({"Tests/C/needs.toml": "tools = [curl"}, "Tests/C/needs.toml is not valid TOML"),
                ({"Tests/C/needs.toml": 'programs = "c"'}, "programs must be a list of strings"),
                ({"Tests/C/needs.toml": 'test-all = ["c"]'}, "has a list test-all at its top"),
                ({"Tests/C/needs.toml": 'images = ["c"]'}, "has a list images at its top"),
                ({"Tests/C/needs.toml": 'tools = ["etcd"]'}, "installs etcd for `make test`"),
                ({"Tests/C/needs.toml": '[test-all]\ntests = ["test_old"]'}, "lists test_old, which matches no test"),
                ({"Tests/C/needs.toml": "", "Tests/C/test_it.txt": ""}, "has a Python environment of its own")):
            with self.subTest(error):
                status, output = self.run_script("test/prepare", {"Tests/C/test_it.py": "", **files})
                self.assertEqual(status, 1, output)
                self.assertIn(error, output)


class Alongside(ScriptCase):
    def test_both_commands_run_at_once(self):
        # Opening a named pipe waits for its other end.
        pipe = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "pipe")
        os.mkfifo(pipe)
        self.assertEqual(self.run_script("build/alongside", {}, f"echo met >{pipe}", "cat", pipe), (0, "met\n"))

    def test_a_failure_of_either_command_is_a_failure(self):
        self.assertEqual(self.run_script("build/alongside", {}, "true", "false"), (1, ""))
        status, output = self.run_script("build/alongside", {}, "echo reason; false; echo later", "true")
        self.assertEqual(status, 1, output)
        self.assertTrue(output.endswith("\nreason\n"), output)


class RequireDebian(ScriptCase):
    def test_another_system_is_refused_unless_it_has_its_own_tools(self):
        ubuntu = {"os-release": "ID=ubuntu\nID_LIKE=debian\n"}
        status, output = self.run_script("setup/require-debian", ubuntu, "os-release")
        self.assertEqual((status, "swift:6.3-bookworm" in output), (1, True), output)
        for files in {"os-release": "ID=debian\n"}, ubuntu | {".build/tools/etcd-3.5": ""}:
            self.assertEqual(self.run_script("setup/require-debian", files, "os-release"), (0, ""))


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
            "docs/design/architecture.md": "```mermaid\nflowchart TB\n" + "".join(
                f"subgraph {component}\n{box}\nend\n"
                for component, box in [("Shared", "Core"), ("Hooks", "Locks"), ("KVS", "Store")]) + "```",
            "Sources/Shared/Core/Core.swift": "// import Store\n/* */ package import struct Locks.Lock\n",
            "Sources/Hooks/Locks/Lock.swift": "import Core\nimport NIOCore\n",
            "Sources/KVS/Store/Store.swift": "import Core\n@testable import\n  Locks\n"})
        self.assertEqual(status, 1, output)
        self.assertEqual([line.split(": uses Locks")[0] for line in output.splitlines()], [
            "error: Sources/Shared/Core/Core.swift:2", "error: Package.swift: Store",
            "error: Sources/KVS/Store/Store.swift:2"])
