"""Extracts metric names and labels from PromQL with regular expressions. promtool checks syntax."""

import re

_TEXT = re.compile(r'"(?:\\.|[^"\\])*"|\'(?:\\.|[^\'\\])*\'')
_RANGE = re.compile(r"\[[^]]*\]")
_GROUPING = re.compile(r"\b(?:by|without|on|ignoring|group_left|group_right)\s*\(([^)]*)\)")
# A name that is not followed by a parenthesis is a metric, not a function.
_SELECTOR = re.compile(r"(?<![\w.:$])([a-zA-Z_:][\w:]*)(?![\w:])\s*(?:\{([^}]*)\}|(?!\s*\())")
_WORDS = {"and", "or", "unless", "bool", "offset", "inf", "nan", "group_left", "group_right"}
# Labels that Prometheus or exporter-merger adds to every series, and the name that Prometheus gives
# to a conflicting `namespace` label.
TARGET_LABELS = {"namespace", "pod", "instance", "job", "merger_url", "exported_namespace"}
# Those of Prometheus and the API server, with their labels.
FOREIGN_METRICS = {
    "ALERTS": {"alertname"},
    "apiserver_admission_webhook_fail_open_count": {"name"},
    "apiserver_admission_webhook_rejection_count": {"name"},
}


def selectors(expression: str) -> list:
    """Returns (metric, matcher labels) pairs in order of appearance."""
    rest = _GROUPING.sub(" ", _RANGE.sub(" ", _TEXT.sub('""', expression)))
    return [(name, set(re.findall(r"([a-zA-Z_]\w*)\s*[=!]", labels)))
            for name, labels in _SELECTOR.findall(rest) if name.lower() not in _WORDS]


def groupings(expression: str) -> set:
    """The labels that it groups or joins by."""
    return {label for labels in _GROUPING.findall(_TEXT.sub('""', expression))
            for label in re.findall(r"\w+", labels)}


def problems(expression: str, metrics: dict) -> list:
    """`metrics` maps each known metric to its labels."""
    found = []
    metrics = metrics | FOREIGN_METRICS
    known = TARGET_LABELS | {"le"}
    for name, labels in selectors(expression):
        base = name if name in metrics else re.sub(r"_(bucket|sum|count)$", "", name)
        if base not in metrics:
            found.append(f"{name} is not a documented metric")
            continue
        known |= metrics[base]
        found += (f"{name} has no label {label}" for label in sorted(labels - metrics[base] - TARGET_LABELS))
    return found + [f"no metric here has the label {label}" for label in sorted(groupings(expression) - known)]
