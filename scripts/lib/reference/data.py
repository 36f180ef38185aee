"""Reads docs/reference/data: the part of a component's reference that its help output does not contain.

A file has up to three keys:

- include: other files in that folder, without the extension.
- metrics: a map from `name{label,label}` to a description.
- tables: a map from a title to `columns`, `rows` and an optional `note`. `rows` maps the first cell to the second, or
  to a list of the remaining cells.
"""

import functools
import pathlib
import re
import typing

import yaml

ROOT = pathlib.Path(__file__).resolve().parents[3]
_HISTOGRAM = re.compile(r'\b(?:Timer\(\s*label: "([a-z_]+)"|Recorder\(\s*label: "([a-z_]+)"(?![^)]*aggregate: false))')


class Data(typing.NamedTuple):
    """A component's metrics and tables, including those of the files that it includes."""
    metrics: dict
    tables: dict

    @property
    def labels(self) -> dict:
        """Maps each metric's name to its labels."""
        return {name: set(re.findall(r"\w+", labels)) for name, _, labels in (key.partition("{") for key in self.metrics)}


@functools.cache
def read(component: str) -> Data:
    """Returns a component's data. Tables with the same title are merged. Callers must not change the result."""
    # BaseLoader keeps every scalar as text, so that `no` and `404` need no quotes.
    file = yaml.load((ROOT / f"docs/reference/data/{component}.yaml").read_text(encoding="utf-8"), yaml.CBaseLoader)
    found = Data(file.get("metrics", {}), file.get("tables", {}))
    for included in map(read, file.get("include", [])):
        found.metrics.update((name, text) for name, text in included.metrics.items() if name not in found.metrics)
        for title, table in included.tables.items():
            own = found.tables.get(title, {})
            found.tables[title] = table | own | {"rows": own.get("rows", {}) | table["rows"]}
    return found


class SwiftSources:
    """The metrics that the sources define. Tests compare the reference with what the running programs serve."""

    def __init__(self):
        text = "\n".join(path.read_text(encoding="utf-8") for path in (ROOT / "Sources").rglob("*.swift"))
        self._literals = set(re.findall(r'"([a-z_]+)"', text))
        self._histograms = {recorder or timer.removesuffix("_seconds") + "_seconds"
                            for timer, recorder in _HISTOGRAM.findall(text)}

    def defines(self, name: str) -> bool:
        """Returns whether the sources contain the name, as one literal or as a prefix and a suffix."""
        return name in self._literals or any(
            name[:end] in self._literals and name[end:] in self._literals
            for end in range(1, len(name)) if name[end - 1] == "_")

    def metric_type(self, name: str) -> str:
        """Returns counter, histogram or gauge."""
        if name.endswith("_total"):
            return "counter"
        is_duration = name.endswith("_duration_seconds") and "scrape" not in name
        return "histogram" if name in self._histograms or is_duration else "gauge"
