"""Extracts our programs' flags and environment variables from the Swift sources.

An image is named after its program. The command in Sources/<component>/<program> declares its
option groups, and each option has a corresponding environment variable.
"""

import functools
import pathlib
import re

from . import documents

IMAGE = re.compile(r"^localhost/hippocampus/(?!minio[:@])([\w-]+)[:@]")
_DECLARATION = re.compile(r"@(?:Option|Flag)\b(?P<details>.*?)\bvar (?P<name>\w+)\s*[:=]", re.DOTALL)
# The declarations of ServiceKit, which also read a variable: @Option("port", …), @Option(secret: "password", …).
_WITH_VARIABLE = re.compile(r'@(?P<kind>Option|Flag)\(\s*(?P<secret>secret: )?"(?P<name>[\w-]+)"')
_GROUP = re.compile(r"@OptionGroup\b[^\n]*?\bvar \w+: (\w+)")


class Sources:
    def __init__(self, root: pathlib.Path):
        self.modules = {
            module.name: {path: path.read_text(encoding="utf-8") for path in sorted(module.rglob("*.swift"))}
            for module in sorted(root.glob("*/*")) if module.is_dir()}
        self.programs = {name for name, files in self.modules.items()
                         if any("@main" in text for text in files.values())}

    @functools.cache  # noqa: B019 (the one instance lives as long as the process)
    def options(self, program: str, subcommand: str | None) -> tuple:
        """Returns the (flags, variables) of a subcommand, or of the default command for None."""
        modules = self._imported(program)
        own = self.modules[program]
        default = re.search(r"defaultSubcommand: (\w+)\.self", "".join(own.values()))
        command = subcommand.capitalize() if subcommand else default[1] if default else None
        pending = [text for path, text in own.items() if command is None or path.stem == command]
        texts, seen = [], set()
        while pending:
            text = pending.pop()
            texts.append(text)
            for group in set(_GROUP.findall(text)) - seen:
                seen.add(group)
                pending += _definitions(group, modules)
        flags = {flag for text in texts for flag in _flags(text)}
        read = set()
        for match in (match for text in texts for match in _WITH_VARIABLE.finditer(text)):
            read |= {match["name"], f"{match['name']}-file"} if match["secret"] else {match["name"]}
        return flags, {environment_variable(name) for name in read} | _variables(modules.values())

    def _imported(self, program: str) -> dict:
        """The files of the program and of all modules that it imports."""
        found, seen, pending = {}, set(), [program]
        while pending:
            module = pending.pop()
            if module not in seen:
                seen.add(module)
                files = self.modules.get(module, {})
                found.update(files)
                for text in files.values():
                    pending += re.findall(r"^(?:package )?import (\w+)$", text, re.MULTILINE)
        return found


def problems(item: dict, sources: Sources) -> list:
    template = documents.pod_template(item)
    found = []
    for container in documents.containers(template[1]) if template else []:
        image = IMAGE.match(container.get("image", ""))
        if not image:
            continue
        if image[1] not in sources.programs:
            found.append(f"container {container['name']}: there is no program {image[1]}")
            continue
        arguments = [str(argument) for argument in container.get("args") or []]
        subcommand = arguments[0] if arguments and not arguments[0].startswith("-") else None
        name = f"container {container['name']}: {image[1]}"
        flags, variables = sources.options(image[1], subcommand)
        if not flags:
            found.append(f"{name} has no command {subcommand}")
            continue
        given = [argument[2:].partition("=")[0] for argument in arguments if argument.startswith("--")]
        found += [f"{name} has no option --{flag}" for flag in given if flag not in flags]
        found += [f"{name} does not support the variable {entry['name']}"
                  for entry in container.get("env") or [] if entry["name"] not in variables]
    return found


def environment_variable(option: str) -> str:
    """--redis-addresses is REDIS_ADDRESSES, --certDir is CERT_DIR."""
    return _kebab(option).replace("-", "_").upper()


def _definitions(name: str, modules: dict) -> list:
    return [text for text in modules.values() if name in text and re.search(rf"\b(struct|extension) {name}\b", text)]


def _flags(text: str):
    for match in _DECLARATION.finditer(text):
        if declared := _WITH_VARIABLE.match(match[0]):
            yield declared["name"] + ("-file" if declared["secret"] else "")
            if declared["kind"] == "Flag":
                yield f"no-{declared['name']}"
            continue
        custom = re.search(r'\.customLong\("([^"]+)"\)', match["details"])
        name = custom[1] if custom else _kebab(match["name"])
        yield name
        if ".prefixedNo" in match["details"]:
            yield f"no-{name}"


def _variables(texts) -> set:
    """Returns the variables that a module reads directly."""
    return {name for text in texts for name in re.findall(r'"([A-Z][A-Z0-9]*(?:_[A-Z0-9]+)+)"', text)}


def _kebab(name: str) -> str:
    name = re.sub(r"([a-z0-9])([A-Z])", r"\1-\2", name)
    return re.sub(r"([A-Z])([A-Z][a-z])", r"\1-\2", name).lower()
