"""Tests the report's arithmetic and tables."""

import pathlib
import tempfile
import unittest
import xml.etree.ElementTree

import report


def record(scenario, subject, peer=False, **figures):
    return {"scenario": scenario, "subject": subject, "peer": peer, "figures": figures}


class ReportTests(unittest.TestCase):
    def test_numbers_have_three_significant_digits(self):
        values = {0: "0", 0.0123: "0.012", 0.25: "0.250", 1: "1.00", 18.46: "18.5", 227.4: "227", 118463: "118,463"}
        self.assertEqual([report.number(value) for value in values], list(values.values()))

    def test_a_summary_is_the_median_with_the_range_if_there_is_one(self):
        self.assertEqual(report.summary([300, 100, 120]), "120 (100–300)")
        self.assertEqual(report.summary([100, 200]), "150 (100–200)")
        self.assertEqual(report.summary([7]), "7.00")

    def test_ratios_are_computed_per_round(self):
        # The machine was ten times slower in the second round, for both.
        self.assertEqual(report.ratio([50, 5, 40], [100, 10, 100]), 0.5)
        self.assertEqual(report.ratio([50], [100, 90, 200]), 0.5)
        self.assertEqual(report.ratio([1], [0]), float("inf"))

    def test_runs_are_merged_into_one_row_with_a_ratio_per_peer(self):
        runs = [record("GET", "slow", True, rate=[10]), record("GET", "fast", True, rate=[200], cpu=[3]),
                record("GET", "ours", rate=[100])] * 2
        (first, peers), group = next(iter(report.tables(runs).items()))
        self.assertEqual(group["GET"]["ours"]["figures"], {"rate": [100, 100]})
        self.assertEqual(report.table(first, peers, group).splitlines(), [
            "|  |  | requests/s | CPU per operation, µs | × slow | × fast |", "| --- | --- | --: | --: | --: | --: |",
            "| GET | slow | 10.0 |  |  |  |", "|  | fast | 200 | 3.00 |  |  |",
            "|  | **ours** | 100 |  | 10.0 | 0.500 |"])

    def test_the_page_lists_failures_and_keeps_other_results(self):
        part = {"component": "kvs", "title": "Values <small>", "plot": True, "command": "Benchmarks/kvs", "runs": 2,
                "date": "2026-01-02", "revision": "abc", "machine": "one core", "versions": {"nginx": "1.2"}}
        good = [record("GET", "nginx", True, rate=[10, 12]), record("GET", "kvs", rate=[5, 6])]
        with tempfile.TemporaryDirectory() as name:
            folder = pathlib.Path(name)
            report.write({"kvs/a": {**part, "failed": False, "records": good},
                          "kvs/b": {**part, "failed": True, "records": []}}, folder)
            page = (folder / "RESULTS.md").read_text(encoding="utf-8")
            plot = xml.etree.ElementTree.parse(folder / "plots/kvs-a.svg")
        self.assertIn("**Failed**, and not or not fully measured: `kvs/b`.", page)
        self.assertIn("|  | **kvs** | 5.50 (5.00–6.00) | 0.500 |", page)
        self.assertIn("`Benchmarks/kvs`, 2 times, 2026-01-02, revision abc; nginx 1.2", page)
        texts = [element.text for element in plot.iter("{http://www.w3.org/2000/svg}text")]
        self.assertEqual(texts, ["GET, requests/s", "nginx", "11.0", "kvs", "5.50"])
