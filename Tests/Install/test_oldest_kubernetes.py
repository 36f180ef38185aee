"""The hooks with the control plane of the oldest Kubernetes that the README promises."""

import re
import unittest

from local_cluster import HOOKS, LocalCluster
from local_cluster.cluster import CONTROLLERS
from safe_defaults import check_policies
from test_install import POD, PODS
from testbed import ROOT, eventually

VERSION = re.search(r"Kubernetes (1\.\d+) or later", (ROOT / "README.md").read_text())[1]


class OldestKubernetes(unittest.TestCase):
    def test_install_guard_and_uninstall(self):
        cluster = self.enterContext(LocalCluster([*CONTROLLERS, "namespace"], version=VERSION))
        cluster.kubelet.variables["LAMEDUCK"] = "0s"
        self.assertIn(f"v{VERSION}.", cluster.api.request("GET", "/version")[1]["gitVersion"])
        done = cluster.run("make", "install", "REGISTRY=registry.example/a", "BUILD=0", "SET=replicas=1")
        self.assertEqual(done.returncode, 0, done.stdout)

        spec = {"containers": [{"name": "app", "image": "app", "command": ["/bin/sh", "-c", "echo started; exec sleep 600"]}]}
        pod = cluster.kubelet.pod(cluster.api.create(PODS, POD | {"spec": spec}))
        eventually(lambda: "started" in pod.output, "the application runs")
        second = POD | {"metadata": POD["metadata"] | {"name": "second"}}
        self.assertIn("lock already taken", cluster.api.request("POST", PODS, second)[1]["message"])
        eventually(lambda: re.search("writer +Running", cluster.run("kubectl", "get", "locks").stdout), "the Lock shows it")
        cluster.run("kubectl", "delete", "pod", "writer")
        check_policies(cluster.api)

        done = cluster.run("make", "uninstall")
        self.assertEqual(done.returncode, 0, done.stdout)
        self.assertEqual([cluster.api.request("GET", f"/api/v1/namespaces/{hook}")[0] for hook in HOOKS], [404, 404])

        # The API server drops its source of a policy's parameters together with the policy.
        done = cluster.run("make", "install", "REGISTRY=registry.example/a", "BUILD=0", "SET=replicas=1")
        self.assertEqual(done.returncode, 0, done.stdout)
        check_policies(cluster.api)
