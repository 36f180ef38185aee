"""Writes the reference of one executable as Markdown, and as pages for man(1)."""

import re

from reference.commands import Command, Option

_HEADER = "<!-- Made by `make reference` of what the executable says: change it there. -->\n"


def markdown(executable: str, commands: list, metrics: list) -> str:
    """The page docs/reference/EXECUTABLE.md."""
    parts = [_HEADER, f"# {executable}\n", commands[0].abstract + "\n",
             f"[What it does and promises](../../cluster/applications/{executable}/README.md). A flag wins over "
             "its environment variable. Boolean flags also take a value: `--flag=true` or `--flag=false`. "
             "Shell completions: [the overview](README.md#shell-completions).\n"]
    seen = {}
    for command in commands:
        if command.arguments or command.sections:
            parts += _command(command, seen)
    parts += ["## Metrics\n", "| metric | type | meaning |\n| --- | --- | --- |"]
    parts += [f"| `{name}` | {kind} | {meaning} |" for name, kind, meaning in metrics]
    return "\n".join(parts) + "\n"


def _command(command: Command, seen: dict) -> list:
    usage = " ".join([command.path, *(argument.names for argument in command.arguments), "[options]"])
    parts = [f"## {command.path}\n", command.abstract + "\n", f"```\n{usage}\n```\n"]
    if command.discussion:
        parts.append(_escape(command.discussion) + "\n")
    if command.arguments:
        parts += ["| argument | meaning |\n| --- | --- |",
                  *(f"| `{entry.names}` | {_escape(entry.text)} |" for entry in command.arguments), ""]
    for title, options in command.sections.items():
        first = seen.setdefault((title, tuple(map(str, options))), command.path)
        parts.append(f"**{title or 'Options'}**" + ("\n" if first == command.path else
                     f": as for [{first}](#{first.replace(' ', '-')}).\n"))
        if first == command.path:
            parts += ["| option | environment | default | meaning |\n| --- | --- | --- | --- |",
                      *map(_row, options), ""]
    return parts


def _row(option: Option) -> str:
    cells = [f"`{cell}`" if cell and (cell == option.names or " " not in cell) else cell
             for cell in (option.names, option.variable, option.default)]
    return f"| {' | '.join(cells)} | {_escape(_meaning(option))} |"


def _meaning(option: Option) -> str:
    """Returns the help text, followed by the allowed values unless it already names them."""
    missing = [value for value in option.values if not re.search(rf"\b{re.escape(value)}\b", option.text)]
    return f"{option.text} One of: {', '.join(option.values)}." if missing else option.text


def _escape(text: str) -> str:
    return re.sub(r"([<|*])", r"\\\1", text.replace("\n", " "))


def manual(executable: str, commands: list) -> str:
    """The page for man(1), in the macros of man(7)."""
    lines = [f'.TH "{executable.upper()}" 1', ".SH NAME",
             f"{executable} \\- {_troff(commands[0].abstract)}", ".SH COMMANDS"]
    for command in commands:
        if not command.arguments and not command.sections:
            continue
        lines += [".SS " + _troff(command.path), _troff(command.abstract)]
        lines += [".PP", _troff(command.discussion)] if command.discussion else []
        for option in command.arguments + [entry for section in command.sections.values() for entry in section]:
            notes = [f"Default: {option.default}."] if option.default else []
            notes += [f"Environment: {option.variable}."] if option.variable else []
            lines += [".TP", ".B " + _troff(option.names), _troff(" ".join([_meaning(option), *notes]).strip())]
    return "\n".join(lines) + "\n"


def _troff(text: str) -> str:
    text = text.replace("\\", "\\e").replace("-", "\\-").replace("\n", " ").replace("…", "\\&...")
    return "\\&" + text if text[:1] in (".", "'") else text
