"""Tests what the supervisors of a Pod that guards only init containers tell its sidecar."""

import pathlib
import shutil

from supervisor_case import SupervisorTest, shell


class InitSequence(SupervisorTest):
    def test_only_a_success_that_another_container_follows_keeps_the_key(self):
        runs = pathlib.Path(f"{self.volume.path}.runs")
        runs.mkdir()
        self.addCleanup(shutil.rmtree, runs)
        self.volume.grant()
        for position, code, continues in [("followed", 0, 1), ("followed", 1, 0), ("followed", 0, 1), ("last", 0, 0)]:
            self.assertEqual(self.start(shell(f"exit {code}"), "--init-container", position).finish(), (code, ""))
            # A record of the run could make the Pod outdated.
            self.assertEqual({file.name: file.stat().st_size for file in runs.iterdir()}, {"continues": continues})
