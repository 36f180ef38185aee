"""Runs the simulator on fixed seeds, and checks that a seed decides everything."""

import concurrent.futures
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

    def test_a_seed_has_the_same_trace_alone_and_after_others(self):
        seeds = range(5, 5 + size(5, 50))
        with concurrent.futures.ThreadPoolExecutor() as pool:
            together = pool.submit(simulate, "--trace", "--seed", seeds[0], "--count", len(seeds))
            alone = list(pool.map(lambda seed: simulate("--trace", "--seed", seed), seeds))
        for done in alone:
            self.assertEqual(done.returncode, 0, done.stdout[-4000:] + done.stderr)
            self.assertIn("/app", done.stdout)
        # Not assertEqual, whose comparison of two long texts takes minutes.
        self.assertTrue(together.result().stdout == "".join(done.stdout for done in alone), "the traces differ")

    def test_an_unknown_store_is_refused(self):
        done = simulate("--seed", 0, "--only", "zookeeper")
        self.assertEqual(done.returncode, 64)
        self.assertIn("lock/leases, lock/redis", done.stderr)
