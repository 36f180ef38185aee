"""Reads an executable's commands, options and environment variables from its help dump."""

import json
import re
import subprocess
import typing

# Options whose environment variable is missing or irregular, keyed by "[command] option".
_VARIABLES = {
    **dict.fromkeys(("version", "help", "watch", "output", "value", "force", "pod", "path"), ""),
    "uninstall remove-finalizers": "",
    "check probe-address": "",
    "exporter-merger url": "MERGER_URLS",
}
_DEFAULT = re.compile(r"\s*\(default: ([^()]*)\)|\s*\(default: (.*)\)(?=\.?$)")


class Option(typing.NamedTuple):
    """One option, or one positional argument."""
    names: str
    variable: str
    default: str
    values: list
    text: str


class Command(typing.NamedTuple):
    """A runnable command. `sections` maps each help section's title to its options."""
    path: str
    abstract: str
    discussion: str
    arguments: list
    sections: dict


def read(executable: str) -> list:
    """Returns all commands of an executable in order, starting with the root command."""
    answer = subprocess.run([executable, "--experimental-dump-help"], stdout=subprocess.PIPE, check=True, timeout=60)
    return list(_commands(json.loads(answer.stdout)["command"], ""))


def _commands(command: dict, parents: str) -> typing.Iterator[Command]:
    name = command["commandName"]
    if name == "help" or not command.get("shouldDisplay", True):
        return
    path = f"{parents} {name}".strip()
    shown = [entry for entry in command.get("arguments", []) if entry.get("shouldDisplay", True)]
    opposites = {f"no-{entry['preferredName']['name']}" for entry in shown if "preferredName" in entry}
    sections = {}
    for entry in shown:
        label = entry.get("preferredName", {}).get("name")
        if label and label not in opposites and label not in ("help", "version"):
            is_switch = any(other.get("preferredName", {}).get("name") == f"no-{label}" for other in shown)
            sections.setdefault(entry.get("sectionTitle", ""), []).append(_option(entry, name, is_switch))
    arguments = [Option(f"[<{entry['valueName']}>]" if entry["isOptional"] else f"<{entry['valueName']}>",
                        "", "", [], entry.get("abstract", ""))
                 for entry in shown if entry["kind"] == "positional"]
    yield Command(path, command.get("abstract", ""), command.get("discussion", ""), arguments, sections)
    for child in command.get("subcommands", []):
        yield from _commands(child, path)


def _option(entry: dict, command: str, is_switch: bool) -> Option:
    label = entry["preferredName"]["name"]
    names = [("-" if name["kind"] == "short" else "--") + name["name"] for name in entry["names"]]
    names = ", ".join(sorted(names, key=len)).replace("--", "--[no-]" if is_switch else "--")
    if entry["kind"] == "option":
        names += f" <{entry['valueName']}>" if entry["valueName"] != label else " …"
    text = entry.get("abstract", "")
    default = _DEFAULT.search(text)
    if default:
        text = text[:default.start()] + text[default.end():]
    variable = _VARIABLES.get(f"{command} {label}", _VARIABLES.get(label, environment_variable(label)))
    if command in ("create", "update", "team", "user") and label not in ("api-keys-file", "cortex-url", "cortex-token-file"):
        variable = ""  # The fields of `cortex-api keys`.
    values = entry.get("completionKind", {}).get("list", {}).get("values", []) or entry.get("allValues", [])
    shown = (default[1] or default[2]) if default else ""
    if is_switch and not shown and "defaultValue" in entry:
        shown = "no" if entry["defaultValue"].startswith("--no-") else "yes"
    return Option(names, variable, shown, values, text.strip())


def environment_variable(option: str) -> str:
    """Derives an option's environment variable, like `EnvironmentName` in ServiceKit."""
    words = re.sub(r"(?<=[a-z0-9])(?=[A-Z])|(?<=[A-Z])(?=[A-Z][a-z])", "_", option)
    return re.sub(r"[-.]", "_", words).upper()
