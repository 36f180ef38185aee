"""Generates a Grafana dashboard from a short description: rows of panels, panels of queries.

A description is YAML:

    about: a one-line summary
    variables: {namespace: a metric whose namespaces can be chosen}
    rows: [{title, panels: [{title, about, unit, stack, queries: {legend: PromQL}}]}]
"""

import json
import math
import re

SCHEMA = 39
WIDTH, HEIGHT = 24, 8
MAX_PANELS_PER_LINE = 4
SOURCE = {"type": "prometheus", "uid": "${datasource}"}


def make(name: str, description: dict) -> dict:
    """Builds the dashboard of the component `name`."""
    return {
        "__comment": "Generated from dashboard.yaml by scripts/generate/dashboards. Do not edit.",
        # Grafana limits a UID to 40 characters.
        "uid": f"hippocampus-{name}"[:40],
        "title": f"Hippocampus / {name}",
        "description": description["about"],
        "tags": ["hippocampus"],
        "schemaVersion": SCHEMA,
        "editable": True,
        "graphTooltip": 1,
        "refresh": "1m",
        "time": {"from": "now-6h", "to": "now"},
        "templating": {"list": _variables(description["variables"])},
        "panels": _panels(description["rows"]),
    }


def text(dashboard: dict) -> str:
    return json.dumps(dashboard, indent=2, ensure_ascii=False) + "\n"


def expressions(dashboard: dict) -> list:
    """Returns (location, PromQL) for all panels and variables, with placeholders for variables."""
    found = [(f"panel {panel['title']}", target["expr"])
             for panel in dashboard["panels"] for target in panel.get("targets", [])]
    for variable in dashboard["templating"]["list"]:
        if variable["type"] == "query":
            selector = re.fullmatch(r"label_values\((.*), \w+\)", variable["query"]["query"])
            found.append((f"variable {variable['name']}", selector.group(1) if selector else ""))
    return [(place, _substitute_variables(expression)) for place, expression in found]


def _substitute_variables(expression: str) -> str:
    return re.sub(r"\$\{?\w+\}?", "x", re.sub(r"\$__\w*(interval|range)", "5m", expression))


def _variables(variables: dict) -> list:
    everything = {"text": ["All"], "value": ["$__all"]}
    return [{"name": "datasource", "label": "Data source", "type": "datasource", "query": "prometheus"}] + [
        {
            "name": name,
            "label": name.capitalize(),
            "type": "query",
            "datasource": SOURCE,
            "query": {"query": f"label_values({metric}, namespace)", "refId": name},
            "refresh": 2,
            "sort": 1,
            "multi": True,
            "includeAll": True,
            # A metric unique to this component may have any namespace, or none outside Kubernetes.
            **({} if "{" in metric else {"allValue": ".*"}),
            "current": everything,
        } for name, metric in variables.items()
    ]


def _panels(rows: list) -> list:
    panels, top = [], 0
    for row in rows:
        panels.append({"type": "row", "title": row["title"], "collapsed": False, "panels": [],
                       "gridPos": {"x": 0, "y": top, "w": WIDTH, "h": 1}})
        top += 1
        lines = math.ceil(len(row["panels"]) / MAX_PANELS_PER_LINE)
        width = WIDTH // math.ceil(len(row["panels"]) / lines)
        for index, panel in enumerate(row["panels"]):
            line, place = divmod(index, WIDTH // width)
            panels.append(_panel(panel, {
                "x": place * width, "y": top + line * HEIGHT, "w": width, "h": HEIGHT}))
        top += lines * HEIGHT
    return [{"id": number, **panel} for number, panel in enumerate(panels, 1)]


def _panel(panel: dict, place: dict) -> dict:
    return {
        "type": "timeseries",
        "title": panel["title"],
        "description": panel["about"],
        "datasource": SOURCE,
        "gridPos": place,
        "fieldConfig": {
            "defaults": {
                "unit": panel["unit"],
                "min": 0,
                "custom": {
                    "fillOpacity": 10,
                    "showPoints": "never",
                    "stacking": {"mode": "normal" if panel.get("stack") else "none"},
                },
            },
            "overrides": [],
        },
        "options": {"legend": {"displayMode": "list", "placement": "bottom"},
                    "tooltip": {"mode": "multi", "sort": "desc"}},
        "targets": [
            {"refId": chr(ord("A") + index), "datasource": SOURCE, "expr": expression.strip(),
             "legendFormat": legend}
            for index, (legend, expression) in enumerate(panel["queries"].items())
        ],
    }
