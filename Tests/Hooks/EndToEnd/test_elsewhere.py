"""`make e2e` in a cluster that is there already, here one without nodes and controllers: it leaves nothing behind."""

import os
import signal
import sys
import unittest

from api import Api
from servers import ROOT, Process, ScriptedServer, until

from kubernetes_server.resources import BINDINGS, MUTATING, NAMESPACES, POLICIES


class Elsewhere(unittest.TestCase):
    def serve(self, *arguments):
        self.server = ScriptedServer(*arguments)
        self.addCleanup(self.server.stop)
        self.api = Api(self.server.kubeconfig)
        self.addCleanup(self.api.stop)
        self.before = self.objects()

    def objects(self):
        found = {}
        for resource in (NAMESPACES, MUTATING, POLICIES, BINDINGS):
            _, page = self.api.ask("GET", f"{resource.path}/{resource.plural}")
            found[resource.plural] = [item["metadata"]["name"] for item in page["items"]]
        return found

    def run_tests(self, *modules):
        tests = Process(sys.executable, "-B", ROOT / "Tests/Hooks/EndToEnd/run.py", *modules,
                        environment={"KUBECONFIG": str(self.server.kubeconfig)})
        self.addCleanup(tests.stop)
        return tests

    def test_it_says_where_it_works_and_what_it_leaves_out(self):
        self.serve("--no-controllers")
        said = self.passed(self.run_tests("test_outages", "test_workloads", "test_scripted"))
        self.assertRegex(said, r"^In the cluster scripted at https://127\.0\.0\.1:\d+")
        self.assertIn("- Workloads: this cluster has no controllers that make Pods\n", said)
        self.assertIn("- test_scripted: ", said)

    def test_it_leaves_nothing_of_what_controllers_made(self):
        self.serve("--speed", "60")
        self.passed(self.run_tests("test_workloads"))

    def passed(self, tests):
        code = tests.process.wait(300)
        said = tests.log.read_text()
        self.assertEqual(code, 0, said)
        self.assertIn("\nOK", said)
        self.assertEqual(self.objects(), self.before)
        return said

    def test_it_cleans_up_when_it_is_interrupted(self):
        self.serve("--no-controllers")
        tests = self.run_tests("test_pods")
        until(lambda: "Pods: " in tests.log.read_text(), "the first test runs", 120)
        self.assertNotEqual(self.objects(), self.before)
        os.kill(tests.process.pid, signal.SIGINT)
        tests.process.wait(120)
        self.assertIn("interrupted", tests.log.read_text())
        self.assertEqual(self.objects(), self.before)

    def test_it_keeps_away_from_clusters_where_the_hooks_are(self):
        self.serve("--no-controllers")
        self.api.ask("POST", f"{MUTATING.path}/{MUTATING.plural}", {
            "metadata": {"name": "installed"}, "webhooks": [{
                "name": "exactly-one-pod-hook.kaidotio.github.io", "clientConfig": {"url": "https://127.0.0.1"}}]})
        before = self.objects()
        tests = self.run_tests("test_pods")
        self.assertEqual(tests.process.wait(120), 1)
        self.assertIn("exactly-one-pod-hook is installed there already", tests.log.read_text())
        self.assertEqual(self.objects(), before)
