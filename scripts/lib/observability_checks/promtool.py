"""Validates rules and expressions with promtool."""

import json
import pathlib
import subprocess
import tempfile


def check_rules(paths: list) -> str:
    """Returns promtool's errors for these files, or an empty string."""
    return _run("check", "rules", *paths)


def test_rules(paths: list) -> str:
    return _run("test", "rules", *paths)


def check_expressions(expressions: list) -> str:
    """Checks (location, PromQL) pairs. Each becomes a rule group named after its location."""
    groups = [{"name": f"{number}: {place}", "rules": [{"record": "checked", "expr": expression}]}
              for number, (place, expression) in enumerate(expressions)]
    with tempfile.TemporaryDirectory() as directory:
        path = pathlib.Path(directory) / "expressions.yaml"
        path.write_text(json.dumps({"groups": groups}), encoding="utf-8")
        # Disable linting, because all rules share one name.
        return _run("check", "rules", "--lint=none", path).replace(f"{path}: ", "")


def _run(*arguments) -> str:
    done = subprocess.run(["promtool", *map(str, arguments)], capture_output=True, text=True, check=False)
    return "" if done.returncode == 0 else (done.stdout + done.stderr).strip()
