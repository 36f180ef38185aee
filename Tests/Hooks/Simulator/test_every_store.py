"""Runs the simulator on fixed seeds for each hook and store."""

import unittest

from test_simulator import check_invariants
from testbed import size

KINDS = ["lock/leases", "lock/redis", "lock/etcd", "semaphore/leases", "semaphore/redis"]


class EveryStore(unittest.TestCase):
    def test_the_invariants_hold_for_every_hook_and_store(self):
        check_invariants(self, KINDS, "--seed", 0, "--count", size(5, 500))
