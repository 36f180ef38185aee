"""Checks that a seed decides everything in a simulation."""

import concurrent.futures
import unittest

from test_simulator import simulate
from testbed import size


class Determinism(unittest.TestCase):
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
