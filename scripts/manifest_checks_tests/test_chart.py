import pathlib
import unittest

from manifest_checks import chart, hooks

from .renderings import change, rendered


class AgreementTests(unittest.TestCase):
    def test_a_change_to_only_the_base_is_reported(self):
        name = "exactly-one-pod-hook"
        known = [hooks.Hook(pathlib.Path("cluster/applications", hook))
                 for hook in (name, "at-least-semaphore-pod-hook")]
        groups = {str(hook.directory / "manifests"): (True, rendered(f"{hook.name}/base")) for hook in known}
        groups |= {source: (True, objects) for source, objects in chart.variants().items()}
        self.assertEqual(chart.differences(known, groups), [])

        change(groups[f"cluster/applications/{name}/manifests"][1], f"ClusterRole/{name}", "rules.0.verbs.0", "delete")
        self.assertEqual(chart.differences(known, groups),
                         [f"{chart.DIRECTORY}: ClusterRole/{name}.rules.0.verbs.0 differs from the Kustomize base"])
