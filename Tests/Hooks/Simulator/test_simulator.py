"""Runs the simulator on one fixed seed for each hook, with the default store. test_every_store has the others."""

import re
import subprocess
import unittest

from testbed import PROGRAMS


def simulate(*arguments):
    return subprocess.run([PROGRAMS / "simulator", *map(str, arguments)], capture_output=True, text=True)


def check_invariants(case, kinds, *arguments):
    done = simulate(*arguments)
    case.assertEqual(done.returncode, 0, done.stdout + done.stderr)
    # A run without faults or handovers would prove nothing.
    summaries = re.findall(r"(?m)^(\S+): \d+ seeds, (\d+) faults, .* (\d+) application starts", done.stdout)
    case.assertEqual([kind for kind, _, _ in summaries], kinds)
    for kind, faults, starts in summaries:
        case.assertGreater(int(faults), 20, kind)
        case.assertGreater(int(starts), 3, kind)
    case.assertRegex(done.stdout, r"jobResumed [1-9]")


class Simulator(unittest.TestCase):
    def test_the_invariants_hold_for_both_hooks_on_leases(self):
        check_invariants(self, ["lock/leases", "semaphore/leases"], "--seed", 0, "--count", 2, "--only", "leases")

    def test_an_unknown_store_is_refused(self):
        done = simulate("--seed", 0, "--only", "zookeeper")
        self.assertEqual(done.returncode, 64)
        self.assertIn("lock/leases, lock/redis", done.stderr)
