"""scripts/check/imports must report each broken rule, and nothing else. `make lint` also runs these tests."""

import pathlib
import runpy
import tempfile
import unittest

SCRIPT = runpy.run_path(pathlib.Path(__file__).resolve().parents[2] / "scripts/check/imports")
PAGE = SCRIPT["PAGE"]
DIAGRAM = """```mermaid
flowchart TB
    subgraph Chat [Cortex]
      Gateway --> Agent --> Tools --> Model([Model])
    end
    subgraph Shared
      Server --> Core
    end
    Chat & KVS --> Shared
```"""
# The modules that each folder imports. Names with a hyphen are executables, and None is a C module.
IMPORTS = {
    "Sources/Cortex/cortex-api": "Gateway Tools", "Sources/Cortex/Gateway": "Agent Model Server",
    "Sources/Cortex/Agent": "Tools", "Sources/Cortex/Tools": "Model CHTML", "Sources/Cortex/CHTML": None,
    "Sources/Cortex/Model": "NIOCore", "Sources/KVS/KVS": "Server", "Sources/Shared/Server": "Core",
    "Sources/Shared/Core": "", "Tests/Cortex/ModelTests": "Gateway Tools"}


class CheckImports(unittest.TestCase):
    def check(self, *expected, imports=None, dependencies=None, diagram=DIAGRAM):
        """Checks a changed copy of the example. Each error must start with the text in `expected`."""
        files, targets = {PAGE: diagram}, []
        for path, names in (IMPORTS | (imports or {})).items():
            name = path.rpartition("/")[2]
            if names is not None:
                files[f"{path}/A.swift"] = "".join(f"import {word}\n" for word in names.split())
            targets.append({
                "name": name, "path": path, "type": "executable" if "-" in name else "regular",
                "dependencies": [{"byName": [word, None]} for word in (dependencies or {}).get(name, [])]})
        with tempfile.TemporaryDirectory() as folder:
            root = pathlib.Path(folder)
            for path, text in files.items():
                (root / path).parent.mkdir(parents=True)
                (root / path).write_text(text)
            errors = SCRIPT["violations"](root, targets)
        self.assertEqual(len(errors), len(expected), errors)
        for error, start in zip(errors, expected, strict=True):
            self.assertEqual(error[:len(start)], start)

    def test_code_that_follows_the_diagram_passes(self):
        self.check(dependencies={"Gateway": ["Agent", "Tools", "Model"]})

    def test_an_import_may_not_skip_a_layer(self):
        self.check(f"Sources/Cortex/Gateway/A.swift:2: Gateway imports Tools, but has no arrow to it in {PAGE}; "
                   "allowed in Cortex are Agent, Model", imports={"Sources/Cortex/Gateway": "Agent Tools Server"})

    def test_a_rounded_box_must_be_reached(self):
        self.check("Sources/Shared/Core/A.swift:1: Core imports Server", imports={"Sources/Shared/Core": "Server"},
                   diagram=DIAGRAM.replace("Server", "Server([Server])"))

    def test_a_dependency_must_be_reached(self):
        self.check("Package.swift: Tools: depends on Agent", dependencies={"Tools": ["Agent"]})

    def test_a_library_needs_a_box(self):
        self.check("Sources/KVS/Store: is missing from the diagram", imports={"Sources/KVS/Store": ""})

    def test_a_box_needs_a_module(self):
        self.check(f"{PAGE}:7: Old is no Swift module of Sources/Shared; its modules are Core, Server",
                   diagram=DIAGRAM.replace("Server -->", "Old & Server -->"))

    def test_an_arrow_needs_an_import(self):
        self.check(f"{PAGE}:4: no file of Agent imports Tools", imports={"Sources/Cortex/Agent": ""})

    def test_arrows_may_not_form_a_cycle(self):
        self.check(f"{PAGE}:7: Server --> Core --> Server is a cycle", imports={"Sources/Shared/Core": "Server"},
                   diagram=DIAGRAM.replace("--> Core", "--> Core --> Server"))

    def test_no_arrow_may_join_two_components(self):
        self.check(f"{PAGE}:9: Cortex --> KVS joins two components", diagram=DIAGRAM.replace("& KVS", "--> KVS"))
        self.check(f"{PAGE}:7: Model is already in Cortex", diagram=DIAGRAM.replace("--> Core", "--> Model"))

    def test_two_components_must_use_a_shared_module(self):
        self.check("Sources/Shared/Server: only Cortex uses it", imports={"Sources/KVS/KVS": "Core"})
        self.check("Sources/Shared/CZlib: no component uses it", imports={"Sources/Shared/CZlib": None})

    def test_an_unreadable_diagram_is_an_error(self):
        self.check(f"{PAGE}:7: cannot read 'Server -.-> Core'", diagram=DIAGRAM.replace("--> Core", "-.-> Core"))
        self.check(f"{PAGE}: has no Mermaid flowchart", diagram="")
