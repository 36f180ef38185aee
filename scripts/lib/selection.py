"""Works out which tests `make test ONLY=…` selects, and what they need.

Each top folder of Tests has a file needs.toml with up to four lists:

    programs   the executables of Package.swift that its Python tests start
    tools      the servers and clients that it uses, by their names in scripts/setup/tools
    packages   the packages of scripts/setup/requirements.txt that it imports
    images     the images that it assembles, for which scripts/release/image-root downloads packages

A module NAME.py with a file NAME.txt beside it gets a Python environment of its own.
"""

import dataclasses
import os
import pathlib
import re
import sys
import tomllib

ROOT = pathlib.Path(__file__).resolve().parents[2]
TESTS = ROOT / "Tests"


@dataclasses.dataclass
class Needs:
    """What must be built and installed for some tests; see the lists above."""

    programs: set = dataclasses.field(default_factory=set)
    # The runner uses `ip` to give each job its own network.
    tools: set = dataclasses.field(default_factory=lambda: {"ip", "python3"})
    packages: set = dataclasses.field(default_factory=set)
    images: set = dataclasses.field(default_factory=set)


def is_within(name, path):
    return f"{name}/".startswith(f"{path}/")


def name_of(file):
    return str(file.relative_to(TESTS).with_suffix(""))


class Selection:
    """The tests at or below some paths in Tests, or all tests if there are no paths.

    A path names a folder, a Python module or a suite of a Swift target (Shared/JSONTests/ParserTests).
    The process exits, and lists the choices, if a path has no tests.
    """

    def __init__(self, paths):
        self.paths = [path.removeprefix("./").removeprefix("Tests/").removesuffix(".py").rstrip("/") for path in paths]
        patterns = ["test_*.py", "soak_*.py"] if "SOAK" in os.environ else ["test_*.py"]
        modules = sorted(name_of(module) for pattern in patterns for module in TESTS.rglob(pattern))
        targets = sorted(name_of(folder) for folder in TESTS.glob("*/*Tests") if any(folder.rglob("*.swift")))
        for path in self.paths:
            suites = [suite for target in targets if is_within(path, target) for suite in _suites(target)]
            _require_tests(path, [*modules, *targets, *suites])
        # The names of the Python modules and the Swift test targets, relative to Tests.
        self.modules = [module for module in modules if self.includes(module)]
        self.targets = [target for target in targets
                        if self.includes(target) or any(is_within(path, target) for path in self.paths)]

    def includes(self, name):
        return not self.paths or any(is_within(name, path) for path in self.paths)

    def environments(self):
        """Returns the requirements of each selected module that has its own environment, by module."""
        files = {module: TESTS / f"{module}.txt" for module in self.modules}
        return {module: file.relative_to(ROOT) for module, file in files.items() if file.exists()}

    def needs(self):
        needs = Needs()
        for folder in sorted({name.partition("/")[0] for name in self.modules + self.targets}):
            file = TESTS / folder / "needs.toml"
            if not file.exists():
                sys.exit(f"error: Tests/{folder}/needs.toml is missing; scripts/lib/selection.py describes it")
            starts_programs = any(is_within(module, folder) for module in self.modules)
            for kind, names in tomllib.loads(file.read_text(encoding="utf-8")).items():
                if kind not in vars(needs):
                    sys.exit(f"error: Tests/{folder}/needs.toml has a list {kind}; allowed are {', '.join(vars(needs))}")
                if starts_programs or kind not in ("programs", "images"):
                    getattr(needs, kind).update(names)
        return needs


def _suites(target):
    sources = "\n".join(file.read_text(encoding="utf-8") for file in (TESTS / target).rglob("*.swift"))
    return [f"{target}/{name}" for name in re.findall(r"\b(?:struct|class|enum|actor) (\w+Tests)\b", sources)]


def _require_tests(path, names):
    """Exits unless one of the names is at or below the path. Lists the choices in the closest folder."""
    if any(is_within(name, path) for name in names):
        return
    for parent in pathlib.PurePath(path.lstrip("/")).parents or [pathlib.PurePath()]:
        depth = len(parent.parts)
        choices = {"/".join(name.split("/")[:depth + 1]) for name in names if not depth or name.startswith(f"{parent}/")}
        if choices:
            break
    sys.exit(f"error: no test matches Tests/{path}; choose from {', '.join(sorted(choices))}")
