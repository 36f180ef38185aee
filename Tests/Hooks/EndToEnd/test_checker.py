"""Tests the checker that judges the scenarios, and their selection. Needs no cluster."""

import pathlib
import random
import re
import tempfile
import unittest

import run
from commands import ROOT
from fault_log import FaultLog
from heartbeats import Failure, HeartbeatFile, History, Recording, Run
from scenarios import FAILURES


def history(*runs):
    return History(Run(pod, "app", start, end) for pod, start, end in runs)


class Overlaps(unittest.TestCase):
    def test_consecutive_pods_pass(self):
        runs = history(("a", 0, 10), ("b", 10.5, 20))
        runs.require_no_overlap(pods=2)
        self.assertEqual(runs.handover("a", "b"), 0.5)

    def test_overlap_is_measured(self):
        with self.assertRaisesRegex(Failure, "overlap 3.00 s between a, b"):
            history(("a", 0, 10), ("b", 8, 20), ("a", 15, 16)).require_no_overlap(pods=2)

    def test_single_heartbeat_is_an_overlap(self):
        with self.assertRaisesRegex(Failure, "overlap"):
            history(("a", 0, 10), ("b", 5, 5)).require_no_overlap(pods=2)

    def test_processes_of_one_pod_may_run_together(self):
        history(("a", 0, 10), ("a", 1, 9)).require_no_overlap(pods=1)

    def test_limit_allows_that_many_pods(self):
        history(("a", 0, 10), ("b", 0, 20), ("c", 11, 20)).require_no_overlap(pods=3, limit=2)
        with self.assertRaisesRegex(Failure, "overlap 1.00 s"):
            history(("a", 0, 10), ("b", 0, 20), ("c", 9, 20)).require_no_overlap(pods=3, limit=2)

    def test_missing_heartbeats_fail(self):
        for runs, pods in [(history(), 0), (history(), 1), (history(("a", 0, 10)), 2)]:
            with self.assertRaisesRegex(Failure, "expected heartbeats"):
                runs.require_no_overlap(pods=pods)
        with self.assertRaisesRegex(Failure, "b wrote no heartbeat"):
            history(("a", 0, 10)).handover("a", "b")

    def test_agrees_with_a_comparison_of_all_pairs(self):
        generator = random.Random(1)
        for _ in range(500):
            starts = [generator.randrange(30) for _ in range(4)]
            runs = history(*[(generator.choice("abc"), start, start + generator.randrange(6)) for start in starts])
            expected = any(one.pod != other.pod and one.start <= other.start <= one.end
                           for one in runs.runs for other in runs.runs)
            self.assertEqual(bool(runs.overlaps()), expected, runs.runs)

    def test_gaps_are_periods_without_any_run(self):
        self.assertEqual(history(("a", 0, 10), ("a", 1, 2), ("b", 13, 14), ("b", 15, 16)).gaps(), [3, 1])


class Reading(unittest.TestCase):
    def test_restart_is_a_new_run(self):
        recording = Recording()
        recording.add("a/app 1.000 1.000 7\na/app 1.000 2.000 7\na/probe 1.500 1.500 -\na/app 3.000 3.050 8\n")
        self.assertEqual(recording.history().of("a", "app"), [Run("a", "app", 1, 2, 7), Run("a", "app", 3, 3.05, 8)])

    def test_malformed_line_fails(self):
        for line in ["a/app 1.000", "a/app 1.000 soon -", "a/app 1.0 1.0 -b/app 1.0 1.0 -"]:
            with self.assertRaisesRegex(Failure, "malformed"):
                Recording().add(line)

    def test_incomplete_line_is_read_once_it_is_complete(self):
        file = HeartbeatFile(pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / "key")
        self.assertEqual(file.history().runs, [])
        file.path.write_text("a/app 1.000 1.000 -\na/app 1.000 2")
        self.assertEqual(file.history().runs, [Run("a", "app", 1, 1)])
        file.path.write_text("a/app 1.000 1.000 -\na/app 1.000 2.500 -\n")
        self.assertEqual(file.history().runs, [Run("a", "app", 1, 2.5)])


class Attribution(unittest.TestCase):
    def setUp(self):
        self.log = FaultLog()

    def explained(self, *ends):
        return [end for end in ends if self.log.explains(Run("a", "app", 0, end))]

    def test_faults_of_other_pods_explain_nothing(self):
        self.log.deleted("b", 100)
        self.log.outage("b", 100)
        self.assertEqual(self.explained(100, 110), [])

    def test_deletion_explains_later_ends(self):
        self.log.deleted("a", 100)
        self.assertEqual(self.explained(98, 100, 130), [100, 130])

    def test_kill_explains_only_that_moment(self):
        self.log.killed("a", 100, 101)
        self.assertEqual(self.explained(98, 100.5, 103), [100.5])

    def test_short_outage_explains_nothing(self):
        self.log.outage("a", 100).end = 103
        self.assertEqual(self.explained(*range(95, 120)), [])

    def test_long_outage_explains_ends_from_the_deadline_on(self):
        self.log.outage("a", 100).end = 120
        self.assertEqual(self.explained(101, 105, 110, 123, 130), [110, 123])

    def test_store_outage_counts_for_every_pod_if_it_is_long(self):
        self.log.store_outage(50, 53)
        self.log.store_outage(100, 110)
        self.assertEqual(self.explained(52, 57, 101, 108, 120), [108])

    def test_store_outage_within_the_tolerated_pause_counts_only_next_to_another_outage(self):
        self.log.store_outage(50, 55.9)
        self.log.store_outage(100, 105)
        self.log.outage("a", 106).end = 108
        self.assertEqual(self.explained(57, 58, 108), [108])

    def test_consecutive_outages_add_up(self):
        self.log.outage("a", 100).end = 103
        self.log.outage("a", 104).end = 107
        self.assertEqual(self.explained(103, 108), [108])


class Selection(unittest.TestCase):
    def test_the_core_has_a_scenario_for_each_failure_in_the_readme(self):
        section = (ROOT / "README.md").read_text(encoding="utf-8").partition("| Failure |")[2].partition("\n\n")[0]
        self.assertEqual(re.findall(r"(?m)^\| (\w.*?) \|", section), list(FAILURES))
        self.assertLessEqual(set(FAILURES.values()), {scenario.name for scenario in run.matching(["core"])})

    def test_all_is_more_than_the_core(self):
        self.assertEqual(run.matching(["all"]), run.SCENARIOS)
        self.assertNotIn("chaos", {scenario.group for scenario in run.matching(["core"])})

    def test_scenarios_move_to_a_second_cluster_only_beside_a_wait_on_the_first(self):
        generator, alone = random.Random(1), [scenario for scenario in run.SCENARIOS if scenario.alone]
        self.assertTrue(run.for_second_cluster(alone))
        for selected in [alone, *([each] for each in alone), *(generator.sample(alone, 4) for _ in range(200))]:
            moved = run.for_second_cluster(selected)
            self.assertTrue(not moved or {each.group for each in selected if each not in moved} & run.WAITING_GROUPS)
            # The second cluster's runner applies the same rule, and must keep what it is given.
            self.assertEqual(run.for_second_cluster(moved), [])
