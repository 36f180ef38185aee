"""The Pods in cluster/ run as rendered, and errors in a manifest are detected."""

import concurrent.futures
import json
import pathlib
import subprocess
import sys
import unittest

FOLDER = pathlib.Path(__file__).resolve().parent
sys.path.append(str(FOLDER.parents[2] / "scripts"))

from manifest_checks_tests.renderings import ROOT, change, rendered


def run(objects):
    """Returns the output of check.py, one line per workload."""
    done = subprocess.run(
        [sys.executable, "-B", "-W", "ignore", FOLDER / "check.py"], input="\n---\n".join(map(json.dumps, objects)),
        stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=600, check=False)
    return done.stdout.strip()


class PodTests(unittest.TestCase):
    def test_all_run_as_rendered(self):
        cluster = ROOT / "cluster"
        folders = [path.parent for pattern in ("manifests/*/overlays/*", "applications/*/development")
                   for path in sorted(cluster.glob(f"{pattern}/kustomization.yaml"))]
        self.assertGreaterEqual(len(folders), 10)
        # Each waits for its servers most of the time.
        with concurrent.futures.ThreadPoolExecutor(3) as pool:
            runs = [pool.submit(run, rendered(folder)) for folder in folders]
        for folder, done in zip(folders, runs, strict=True):
            with self.subTest(str(folder.relative_to(ROOT))):
                self.assertRegex(done.result(), r"^(\w+/[\w-]+: runs\n?)+$")

    def test_faults_are_reported_with_their_manifest(self):
        hook, store = "exactly-one-pod-hook/overlays/dev", "../applications/http-kvs/development"
        for folder, path, value, text in (
            (hook, "args", ["webhook", "--sidecar-colour=blue"], "Unknown option '--sidecar-colour'"),
            (hook, "volumeMounts.0.mountPath", "/certificates", "tls.crt"),
            (store, "readinessProbe.httpGet.path", "/ready", "readinessProbe: there is no /ready at port 8081"),
            (store, "env.0.name", "ALLOW_NOBODY", "--allow-anonymous to"),
        ):
            name = f"Deployment/{'http-kvs' if folder == store else 'exactly-one-pod-hook'}"
            with self.subTest(path):
                objects = change(rendered(folder), name, f"spec.template.spec.containers.0.{path}", value)
                found = run(objects)
                self.assertRegex(found, rf"^{name}: [\w-]+: ")
                self.assertIn(text, found)
