"""Replays the seeds with which the simulator has found a bug."""

import unittest

from test_simulator import simulate


class PastFailures(unittest.TestCase):
    def test_a_replica_that_has_not_listed_the_queue_lets_no_pod_past_it(self):
        # A replica starts during an outage of the API server, and then admits the Pod of a queued Job.
        done = simulate("--seed", 3974176629, "--count", 1)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
