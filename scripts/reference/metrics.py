"""The metrics of an executable: from the tables of its README and the help texts of the sources.

A test compares them with what the running executables serve."""

import pathlib
import re

from observability_checks import readme

_ROW = re.compile(r"^\| (`.*?) \| (.*?) \|$", re.MULTILINE)
_NAME = re.compile(r"`([a-z_:][a-z0-9_:]*(?:\{[^}`]*\})?)`")
_HELP = re.compile(r'"([a-z]+_[a-z_]+)"[:,]\s*(?:\.\w+,\s*)?"([A-Z0-9][^"\\]*)"')
_HISTOGRAM = re.compile(r'\b(?:Timer\(\s*label: "([a-z_]+)"|Recorder\(\s*label: "([a-z_]+)"(?![^)]*aggregate: false))')


def read(page: pathlib.Path, sources: str) -> list:
    """Returns (name with labels, type, description) for each metric, following links to other
    pages.
    """
    histograms = {recorder or timer.removesuffix("_seconds") + "_seconds"
                  for timer, recorder in _HISTOGRAM.findall(sources)}
    found = {}
    _collect(page.resolve(), page.resolve().parent, dict(_HELP.findall(sources)), found)
    return [(name, _kind(name.partition("{")[0], histograms), meaning) for name, meaning in found.items()]


def _collect(page: pathlib.Path, home: pathlib.Path, helps: dict, found: dict) -> None:
    text = readme.section(page.read_text(encoding="utf-8"), "metrics")
    tables = re.split(r"^\| --- .*$", text, flags=re.MULTILINE)[1:]
    if page.parent != home and page.name == "README.md":
        # The hooks share their webhook metrics, but not their sidecar metrics.
        del tables[1:]
    for names, meaning in _ROW.findall("".join(tables)):
        # Relative links would break on the reference page.
        meaning = re.sub(r"\[([^\]]*)\]\([^)]*\)", r"\1", meaning)
        listed = _NAME.findall(names)
        for name in listed if meaning != "as above" else []:
            # A row that describes several metrics fits none of them, so prefer the help text.
            own = helps.get(name.partition("{")[0]) if len(listed) > 1 else None
            found.setdefault(name, own or meaning)
    for target in re.findall(r"\]\(([^)#\s]+)#[^)\s]*metrics[^)\s]*\)", text):
        if "exporter-merger" not in target:
            _collect((page.parent / target).resolve(), home, helps, found)


def _kind(name: str, histograms: set) -> str:
    if name.endswith("_total"):
        return "counter"
    return "histogram" if name in histograms or name.endswith("_duration_seconds") and "scrape" not in name else "gauge"
