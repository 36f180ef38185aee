"""Reads the metrics and alerts that a component's README documents."""

import pathlib
import re

_METRIC = re.compile(r"`([a-z_:][a-z0-9_:]*)(?:\{([^}`]*)\})?`")
_LINK = re.compile(r"\]\(([^)#\s]+)#([^)\s]*metrics[^)\s]*)\)")


def section(text: str, word: str) -> str:
    """Returns the first second-level section whose heading contains `word`."""
    parts = re.split(r"^## ", text, flags=re.MULTILINE)
    return next((part for part in parts[1:] if word in part.partition("\n")[0].lower()), "")


def metrics(page: pathlib.Path) -> dict:
    """Returns each metric's labels, from the Metrics section and the pages it links to."""
    text = section(page.read_text(encoding="utf-8"), "metrics")
    found = {}
    for target, _ in _LINK.findall(text):
        found |= metrics((page.parent / target).resolve())
    for row in re.findall(r"^\| (`.*?) \|", text, re.MULTILINE):
        for name, labels in _METRIC.findall(row):
            found.setdefault(name, set()).update(re.findall(r"\w+", labels))
    return found


def alerts(page: pathlib.Path) -> set:
    """Returns the alerts that have a paragraph in the Alerts section."""
    text = section(page.read_text(encoding="utf-8"), "alerts")
    return set(re.findall(r"^\*\*`(\w+)`\*\*", text, re.MULTILINE))


def in_code(name: str, literals: set) -> bool:
    """Returns whether the sources contain the name, as one literal or as a prefix and a suffix."""
    return name in literals or any(
        name[:end] in literals and name[end:] in literals
        for end in range(1, len(name)) if name[end - 1] == "_")


def literals(sources: pathlib.Path) -> set:
    return {text for path in sources.rglob("*.swift")
            for text in re.findall(r'"([a-z_]+)"', path.read_text(encoding="utf-8"))}
