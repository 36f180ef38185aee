"""Renders benchmark records as Markdown: medians, ranges, and ratios to each peer."""

import math
import statistics

import charts

# Maps the figure names of `measured.record` to their display format.
FIGURES = {
    "rate": "requests/s", "throughput": "MB/s", "wait": "ms", "duration": "s", "median": "median, ms",
    "p99": "p99, ms", "first": "first byte, ms", "busy": "CPU, ms", "cpu": "CPU each, µs",
    "share": "% of a core", "peak": "peak, MiB", "resident": "resident, MiB", "private": "private, MiB",
    "chromium": "Chromium, MiB", "size": "MB", "left": "left after 2 s", "leaked": "leaked",
    "overtaken": "overtaken, %",
}
HIGHER_IS_BETTER = ("rate", "throughput")
HEAD = """\
# Measured

Written by `{goal}`, which measures all of this again on the machine at hand; `make bench ONLY=http-kvs` does one component, `make bench ONLY=rest` what failed or is older than the sources. Load generators, peers and stores share the cores with what is measured.

A number is the median of all samples; the lowest and the highest follow in brackets. `× nginx` is how much of the first figure ours has beside nginx, sample by sample: above 1 is better for requests and MB, below 1 for times and memory. Bars are medians, the thin line is the range, and each group has a scale of its own.
"""
QUICK = """
> **A quick run**: short, and each thing measured once or twice. It shows that all works, and orders of magnitude.
"""


def number(value):
    """Formats three significant digits, with at most three decimals."""
    digits = 2 - math.floor(math.log10(abs(value))) if value else 0
    return f"{value:,.{min(max(digits, 0), 3)}f}"


def summary(samples):
    middle, low, high = (number(what(samples)) for what in (statistics.median, min, max))
    return middle if low == high else f"{middle} ({low}–{high})"


def ratio(ours, theirs):
    """Returns the median of the per-round ratios, or the ratio of medians if the round counts
    differ.
    """
    if len(ours) != len(theirs):
        ours, theirs = [statistics.median(ours)], [statistics.median(theirs)]
    return statistics.median(mine / other if other else math.inf for mine, other in zip(ours, theirs))


def scenarios(records):
    """Returns {scenario: {subject: record}}, merging the samples of several runs."""
    found = {}
    for record in records:
        subjects = found.setdefault(record["scenario"], {})
        known = subjects.setdefault(record["subject"], {**record, "figures": {}})
        for name, samples in record["figures"].items():
            known["figures"][name] = known["figures"].get(name, []) + samples
    return found


def tables(records):
    """Groups the scenarios that have the same first figure and the same peers."""
    found = {}
    for scenario, subjects in scenarios(records).items():
        first = next(iter(next(iter(subjects.values()))["figures"]))
        peers = tuple(name for name, record in subjects.items() if record["peer"])
        found.setdefault((first, peers), {})[scenario] = subjects
    return found


def table(first, peers, group):
    figures = list(dict.fromkeys(
        name for subjects in group.values() for record in subjects.values() for name in record["figures"]))
    if all(record["peer"] for subjects in group.values() for record in subjects.values()):
        peers = ()
    lines = [["", "", *(FIGURES[name] for name in figures), *(f"× {peer}" for peer in peers)],
             ["---", "---", *["--:"] * (len(figures) + len(peers))]]
    for scenario, subjects in group.items():
        for subject, record in subjects.items():
            values = record["figures"]
            lines.append([
                scenario, subject if record["peer"] else f"**{subject}**",
                *(summary(values[name]) if name in values else "" for name in figures),
                *("" if record["peer"] else number(ratio(values[first], subjects[peer]["figures"][first]))
                  for peer in peers)])
            scenario = ""
    return "".join(f"| {' | '.join(line)} |\n" for line in lines)


def write(results, folder, quick=False):
    """Renders RESULTS.md and its plots from the per-part `results` that Benchmarks/all stores."""
    text, component = HEAD.replace("{goal}", "make bench-quick" if quick else "make bench") + QUICK * quick, None
    if not results:
        text += "\nNothing is measured yet.\n"
    machines = {result["machine"]: None for result in results.values()}
    text += "".join(f"\nMachine: {machine}.\n" for machine in machines)
    if failed := [f"`{name}`" for name, result in results.items() if result["failed"]]:
        text += f"\n**Failed**, and not or not fully measured: {', '.join(failed)}.\n"
    (folder / "plots").mkdir(parents=True, exist_ok=True)
    for name, result in results.items():
        if component != result["component"]:
            component = result["component"]
            text += f"\n## {component}\n"
        text += f"\n### {result['title']}\n"
        found = tables(result["records"])
        compared = {
            f"{scenario}, {FIGURES[first]}{'' if first in HIGHER_IS_BETTER else ' (less is better)'}": [
                (subject, record["figures"][first], record["peer"]) for subject, record in subjects.items()]
            for (first, peers), group in found.items() if peers for scenario, subjects in group.items()}
        if result["plot"] and compared:
            plot = f"plots/{name.replace('/', '-')}.svg"
            (folder / plot).write_text(charts.bars(result["title"], compared, number), encoding="utf-8")
            text += f"\n![{result['title']}, as bars]({plot})\n"
        text += "".join("\n" + table(first, peers, group) for (first, peers), group in found.items())
        runs = f", {result['runs']} times" if result["runs"] > 1 else ""
        where = f" on {result['machine']}" if len(machines) > 1 else ""
        versions = ", ".join(f"{program} {version}" for program, version in result["versions"].items())
        text += (f"\n`{result['command']}`{runs}, {result['date']}{where}, revision {result['revision']}"
                 f"{versions and '; ' + versions}\n")
    (folder / "RESULTS.md").write_text(text, encoding="utf-8")
