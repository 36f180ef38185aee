"""Runs the simulator on one fixed seed for each hook and store."""

import re
import subprocess
import unittest

from testbed import PROGRAMS, size

KINDS = ["lock/leases", "lock/redis", "lock/etcd", "semaphore/leases", "semaphore/redis"]


def simulate(*arguments):
    return subprocess.run([PROGRAMS / "simulator", *map(str, arguments)], capture_output=True, text=True)


class Simulator(unittest.TestCase):
    def test_the_invariants_hold_for_every_hook_and_store(self):
        done = simulate("--seed", 0, "--count", size(5, 500))
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        # A run without faults or handovers would prove nothing.
        summaries = re.findall(r"(?m)^(\S+): \d+ seeds, (\d+) faults, .* (\d+) application starts", done.stdout)
        self.assertEqual([kind for kind, _, _ in summaries], KINDS)
        for kind, faults, starts in summaries:
            self.assertGreater(int(faults), 20, kind)
            self.assertGreater(int(starts), 3, kind)
        self.assertRegex(done.stdout, r"jobResumed [1-9]")

    def test_an_unknown_store_is_refused(self):
        done = simulate("--seed", 0, "--only", "zookeeper")
        self.assertEqual(done.returncode, 64)
        self.assertIn("lock/leases, lock/redis", done.stderr)
