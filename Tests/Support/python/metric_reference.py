"""Compares the metrics that a program serves with its page in docs/reference."""

import re

from testbed import ROOT


def undocumented_metrics(program, text):
    """Returns the lines of an exposition whose name, type or labels are not on the page, or that repeat a series.

    To add a metric there, describe it in docs/reference/data and run `make reference`.
    """
    rows = re.findall(r"^\| `([a-z_]+)(?:\{(.*?)\})?` \| ([a-z]+) \|",
                      (ROOT / f"docs/reference/{program}.md").read_text(), re.MULTILINE)
    labels_of = {f"# TYPE {name} {kind}": {"le", *labels.split(",")} for name, labels, kind in rows}
    family, allowed, seen, problems = "", set(), set(), []
    for line in text.splitlines():
        if line.startswith("# HELP "):
            continue
        series = line.rpartition(" ")[0]
        if line.startswith("# TYPE "):
            family, allowed = line.split()[2], labels_of.get(line, set())
            is_documented = line in labels_of
        else:
            is_documented = (re.fullmatch(rf"{family}(_bucket|_sum|_count)?(\{{.*\}})?", series)
                             and set(re.findall(r'(\w+)="', series)) <= allowed)
        if not is_documented or series in seen:
            problems.append(line)
        seen.add(series)
    return problems
