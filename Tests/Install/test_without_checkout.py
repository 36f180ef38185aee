"""Installs the hooks from the chart's archive and from a git URL, in a folder that has nothing else."""

import pathlib
import re
import subprocess
import tempfile
import unittest

import yaml

from local_cluster import HOOKS, LOCK, LocalCluster
from test_gitops import PODS, guarded
from testbed import ROOT, eventually

KUSTOMIZATION = re.search(r"```yaml\n(resources:\n.*?)```", (ROOT / "cluster/manifests/README.md").read_text(), re.DOTALL)[1]


class WithoutCheckout(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(LocalCluster(["deployment", "replicaset", "job", "namespace", "garbagecollector"]))
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def succeed(self, script, stdin=""):
        done = self.cluster.run("bash", "-euc", f"cd {self.folder}\n{script}", stdin=stdin)
        self.assertEqual(done.returncode, 0, done.stdout)
        return done.stdout

    def wait_for_pod(self, has_sidecar):
        def sidecars():
            pods = self.cluster.api.request("GET", f"{PODS}?labelSelector=app={LOCK}")[1]["items"]
            return [f"{LOCK}.kaidotio.github.io/managed" in pod["metadata"]["labels"] for pod in pods]

        eventually(lambda: sidecars() == [has_sidecar], f"the one Pod has a sidecar: {has_sidecar}")

    def guard_a_deployment(self):
        for hook in HOOKS:
            self.cluster.wait_for_webhook(hook)
        self.succeed("kubectl apply -f -", yaml.dump({
            "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "ledger", "namespace": "default"},
            "spec": {"selector": {"matchLabels": {"app": LOCK}}, "template": guarded(LOCK)}}))
        self.succeed("kubectl rollout status deployment/ledger --timeout=60s")
        self.wait_for_pod(has_sidecar=True)

    def test_the_archive_has_the_off_switch_and_names_no_other_file(self):
        self.succeed(f"helm package {ROOT}/cluster/charts/hippocampus && tar xf hippocampus-*.tgz")
        notes = self.succeed("helm install hippocampus hippocampus-*.tgz --set replicas=1")
        readme = self.succeed("helm show readme hippocampus-*.tgz")
        self.assertEqual(readme.strip(), (ROOT / "cluster/charts/hippocampus/README.md").read_text().strip())
        objects = self.succeed("helm template hippocampus-*.tgz --set prometheusRule.enabled=true "
                               "--set prometheusRule.runbookURL=https://example.com/help")
        for text in notes, readme, objects:
            self.assertEqual(re.findall(r"\b(?:docs|scripts)/\S+", text), [])
        self.guard_a_deployment()
        off, on = re.findall(r"(?m)^python3 .*", readme)
        for command, has_sidecar in (off, False), (on, True):
            self.succeed(command)
            self.wait_for_pod(has_sidecar)

    def test_kustomize_installs_from_a_git_url(self):
        origin = self.folder / "hippocampus.git"
        origin.mkdir()
        subprocess.run(f"cp -r {ROOT}/cluster . && git init -qb main && git add . && "
                       "git -c user.name=test -c user.email=test@example.com commit -qm test", shell=True, cwd=origin, check=True)
        (self.folder / "own").mkdir()
        (self.folder / "own/kustomization.yaml").write_text(
            KUSTOMIZATION.replace("https://git.example.com", f"file://{self.folder}"))
        self.assertNotIn("localhost/hippocampus", self.succeed("kubectl kustomize own"))
        self.succeed("kubectl apply -k own")
        self.guard_a_deployment()
