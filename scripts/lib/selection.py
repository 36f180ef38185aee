"""Works out which tests `make test` and `make test-all` select, and what they need.

Each top folder of Tests has a file needs.toml with up to four lists:

    programs   the executables of Package.swift that its Python tests start
    tools      the servers and clients that it uses, by their names in scripts/setup/tools
    packages   the packages of scripts/setup/requirements.txt that it imports
    images     the images that it assembles, for which scripts/release/image-root downloads packages

At the top of the file, these are for `make test`. The table [test-all] adds what the other tests need, and
names those tests with two more lists. Both hold folders, modules or targets, in which * matches any text:

    tests      those that only `make test-all` runs
    clusters   the same, for those that run Pods. These have deadlines of seconds, so only one runs at a time.

A module NAME.py with a file NAME.txt beside it gets a Python environment of its own.
"""

import dataclasses
import fnmatch
import functools
import os
import pathlib
import re
import sys
import tomllib

ROOT = pathlib.Path(__file__).resolve().parents[2]
TESTS = ROOT / "Tests"
# All that a needs.toml may install for `make test`.
QUICK_TOOLS = {"curl", "openssl", "redis-6-server", "redis-8-server", "redis-benchmark", "redis-cli", "redis-server"}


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


def is_cluster(name):
    """Returns whether a module, target or suite runs Pods."""
    return _is_listed(name, "clusters")


def is_quick(name):
    """Returns whether `make test` runs a module, target or suite."""
    return not (_is_listed(name, "tests") or is_cluster(name) or "/soak_" in name)


class Selection:
    """The tests at or below some paths in Tests, or in all of it if there are no paths.

    A path names a folder, a Python module or a suite of a Swift target (Shared/JSONTests/ParserTests).
    Without `all_tiers`, only the tests of `make test` are selected. The process exits, and says what to
    choose instead, if a path has no tests.
    """

    def __init__(self, paths, all_tiers):
        self.paths = [path.removeprefix("./").removeprefix("Tests/").removesuffix(".py").rstrip("/") for path in paths]
        self.all_tiers = all_tiers
        patterns = ["test_*.py", "soak_*.py"] if "SOAK" in os.environ else ["test_*.py"]
        modules = sorted(name_of(module) for pattern in patterns for module in TESTS.rglob(pattern))
        targets = sorted(name_of(folder) for folder in TESTS.glob("*/*Tests") if any(folder.rglob("*.swift")))
        _require_listed_tests([*modules, *targets])
        for path in self.paths:
            suites = [suite for target in targets if is_within(path, target) for suite in _suites(target)]
            names = [*modules, *targets, *suites]
            _require_tests(path, names)
            if not all_tiers and not any(is_quick(name) for name in names if is_within(name, path)):
                sys.exit(f"error: `make test` leaves out Tests/{path}; run `make test-all ONLY={path}`")
        modules = [module for module in modules if self.includes(module)]
        targets = [target for target in targets
                   if self.includes(target) or any(is_within(path, target) for path in self.paths)]
        # The names of the Python modules and the Swift test targets, relative to Tests.
        self.modules = [module for module in modules if all_tiers or is_quick(module)]
        self.targets = [target for target in targets if all_tiers or is_quick(target)]
        # Those of both kinds that only `make test-all` would add.
        self.left_out = sorted({*modules, *targets} - {*self.modules, *self.targets})

    def includes(self, name):
        return not self.paths or any(is_within(name, path) for path in self.paths)

    def environments(self):
        """Returns the requirements of each selected module that has its own environment, by module."""
        files = {module: TESTS / f"{module}.txt" for module in self.modules}
        found = {module: file.relative_to(ROOT) for module, file in files.items() if file.exists()}
        for module in filter(is_quick, found):
            sys.exit(f"error: Tests/{module} has a Python environment of its own; list it in [test-all] of its needs.toml")
        return found

    def needs(self):
        return needs_of(self.modules, self.targets)


def needs_of(modules, targets=()):
    """Returns what some Python modules and Swift targets need."""
    needs = Needs()
    for name in [*modules, *targets]:
        quick, rest = _read_needs(name.partition("/")[0])
        for table in [quick] if is_quick(name) else [quick, rest]:
            for kind, names in vars(needs).items():
                # Swift tests start no released program.
                if name in modules or kind not in ("programs", "images"):
                    names.update(table.get(kind, []))
    return needs


@functools.cache
def _read_needs(folder):
    """Returns the lists at the top of a folder's needs.toml, and those in [test-all]. Exits if they are invalid."""
    file, shown = TESTS / folder / "needs.toml", f"Tests/{folder}/needs.toml"
    if not file.exists():
        sys.exit(f"error: {shown} is missing; scripts/lib/selection.py describes it")
    try:
        quick = tomllib.loads(file.read_text(encoding="utf-8"))
    except tomllib.TOMLDecodeError as error:
        sys.exit(f"error: {shown} is not valid TOML: {error}")
    rest = quick.pop("test-all") if isinstance(quick.get("test-all"), dict) else {}
    for table, place, allowed in ((quick, "at its top", ["programs", "tools", "packages"]),
                                  (rest, "in [test-all]", [*vars(Needs()), "tests", "clusters"])):
        for kind, names in table.items():
            if kind not in allowed:
                sys.exit(f"error: {shown} has a list {kind} {place}; allowed are {', '.join(allowed)}")
            if not isinstance(names, list) or not all(isinstance(name, str) for name in names):
                sys.exit(f"error: in {shown}, {kind} must be a list of strings")
    for tool in sorted(set(quick.get("tools", [])) - QUICK_TOOLS):
        sys.exit(f"error: {shown} installs {tool} for `make test`, which may use only {', '.join(sorted(QUICK_TOOLS))}; "
                 "move it and its tests to [test-all]")
    return quick, rest


def _matches(name, folder, pattern):
    return fnmatch.fnmatchcase(f"{name}/", f"{folder}/{pattern}/*")


def _is_listed(name, kind):
    folder = name.partition("/")[0]
    return any(_matches(name, folder, pattern) for pattern in _read_needs(folder)[1].get(kind, []))


def _require_listed_tests(names):
    """Exits if a needs.toml names a test that does not exist, because a renamed test would change its tier."""
    for folder in sorted({name.partition("/")[0] for name in names}):
        rest = _read_needs(folder)[1]
        for pattern in rest.get("tests", []) + rest.get("clusters", []):
            if not any(_matches(name, folder, pattern) for name in names):
                sys.exit(f"error: Tests/{folder}/needs.toml lists {pattern}, which matches no test")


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
