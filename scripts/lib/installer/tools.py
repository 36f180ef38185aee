"""Runs kubectl and helm."""

import functools
import json
import os
import pathlib
import shutil
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[3]
TOOLS = ROOT / ".build/tools"


class Failure(Exception):
    """An error that ends the command. Its text is the whole message for the user."""


def switch(name: str, default: bool = False) -> bool:
    """Reads an environment variable that is 0 or 1."""
    value = os.environ.get(name) or str(int(default))
    if value not in ("0", "1"):
        raise Failure(f"{name} is {value!r}, but must be 0 or 1")
    return value == "1"


@functools.cache
def find(name: str) -> str:
    """Returns the user's own program if there is one, and otherwise installs it into .build/tools."""
    path = [folder for folder in os.get_exec_path() if os.path.realpath(folder) != os.path.realpath(TOOLS)]
    if own := shutil.which(name, path=os.pathsep.join(path)):
        return own
    if not (TOOLS / name).exists() and subprocess.run([ROOT / "scripts/setup/tools", name], stdout=sys.stderr).returncode:
        raise Failure(f"{name} is not in PATH and could not be installed")
    return str(TOOLS / name)


def output(name: str, *arguments, stdin: str = "") -> str:
    """Runs kubectl or helm. Raises Failure with its error message."""
    try:
        done = subprocess.run([find(name), *arguments], input=stdin, capture_output=True, text=True, timeout=300)
    except subprocess.TimeoutExpired:
        raise Failure(f"{name} {arguments[0]} did not finish within 5 minutes") from None
    if done.returncode:
        # Lines such as "E1226 …" are kubectl's log, which repeats the error.
        lines = [line for line in done.stderr.splitlines() if line and not (line[0] in "EWI" and line[1:5].isdigit())]
        raise Failure("\n".join(lines).removeprefix("error: ").removeprefix("Error: ") or done.stderr.strip())
    return done.stdout


def kubectl(*arguments, objects: list = ()) -> str:
    """Runs kubectl, with `objects` as the file if there are any."""
    file = ["--filename=-"] if objects else []
    return output("kubectl", *arguments, *file, stdin="\n".join(map(json.dumps, objects)))


def parse(text: str) -> list:
    """Returns the objects in kubectl's JSON output, which is a sequence of objects or of lists."""
    found, decoder, rest = [], json.JSONDecoder(), text.strip()
    while rest:
        value, end = decoder.raw_decode(rest)
        # Kubernetes 1.30 omits the items of some empty lists.
        found += value.get("items") or [] if value["kind"].endswith("List") else [value]
        rest = rest[end:].lstrip()
    return found


def get(*arguments) -> list:
    # --ignore-not-found would also hide some errors of a list, so use selectors instead of names.
    return parse(kubectl("get", *arguments, "--output=json"))


def describe(item: dict) -> str:
    """Returns a name such as "Pod shop/ledger"."""
    metadata = item["metadata"]
    return f"{item['kind']} " + "/".join(filter(None, (metadata.get("namespace"), metadata["name"])))


def bullets(lines: list, limit: int = 20) -> str:
    """Formats a list for a message, each entry on a new line."""
    more = [f"and {len(lines) - limit} more"] if len(lines) > limit else []
    return "".join(f"\n  {line}" for line in [*lines[:limit], *more])
