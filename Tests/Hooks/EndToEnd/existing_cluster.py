"""`make e2e-api KUBECONFIG=FILE` does no harm to the cluster that it is given."""

import os
import pathlib
import signal
import sys

from cluster import CLUSTER_RESOURCES
from control_plane import ADMISSION
from local_process import Process
from fixture import Case
from testbed import TIMEOUT


class ExistingCluster(Case):
    def objects(self):
        return {f"{path}/{item['metadata']['name']}" for path in ("/api/v1/namespaces", *CLUSTER_RESOURCES)
                for item in self.api.request("GET", path)[1]["items"]}

    def start_tests(self, *names):
        tests = Process(sys.executable, "-B", pathlib.Path(__file__).resolve().with_name("run.py"), *names,
                        environment={**os.environ, "KUBECONFIG": str(self.cluster.kubeconfig)})
        self.addCleanup(tests.stop)
        return tests

    def test_an_interrupted_run_leaves_nothing_behind(self):
        before = self.objects()
        # This test waits for a minute, so it is still running when the signal arrives.
        tests = self.start_tests("ExpiredClaim")
        tests.wait_until(lambda: "ExpiredClaim: " in tests.output, "the first test runs")
        self.assertRegex(tests.output, r"^In the cluster control-plane at https://127\.0\.0\.1:\d+")
        self.assertGreater(self.objects(), before)
        tests.process.send_signal(signal.SIGINT)
        tests.process.wait(TIMEOUT)
        self.assertIn("interrupted", tests.output)
        self.assertEqual(self.objects(), before)

    def test_a_cluster_where_a_hook_is_installed_is_refused(self):
        path = f"{ADMISSION}/mutatingwebhookconfigurations"
        status, found = self.api.request("POST", path, {"metadata": {"name": "installed"}, "webhooks": [{
            "name": "exactly-one-pod-hook.kaidotio.github.io", "clientConfig": {"url": "https://127.0.0.1"},
            "sideEffects": "None", "admissionReviewVersions": ["v1"]}]})
        self.assertEqual(status, 201, found)
        self.addCleanup(self.api.request, "DELETE", f"{path}/installed")
        before = self.objects()
        tests = self.start_tests()
        self.assertEqual(tests.process.wait(TIMEOUT), 1)
        self.assertIn("exactly-one-pod-hook is installed there already", tests.output)
        self.assertEqual(self.objects(), before)
