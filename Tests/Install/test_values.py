"""The chart's values, and the errors of scripts/hooks that need no cluster."""

import http.server
import os
import pathlib
import subprocess
import tempfile
import threading
import unittest

import yaml
from control_plane import write_kubeconfig
from testbed import ROOT, free_port


def run(*command, **variables):
    return subprocess.run(command, cwd=ROOT, capture_output=True, text=True,
                          env=os.environ | {"KUBECONFIG": os.devnull} | variables)


class Values(unittest.TestCase):
    def render(self, **variables):
        result = run("scripts/hooks", "render", **variables)
        self.assertEqual((result.returncode, result.stderr), (0, ""))
        return list(yaml.safe_load_all(result.stdout))

    def webhooks(self, **variables):
        """Returns each webhook's variables, with its image as `image`."""
        containers = [item["spec"]["template"]["spec"]["containers"][0] for item in self.render(**variables)
                      if item["kind"] == "Deployment"]
        return [{"image": container["image"]} | {entry["name"]: entry.get("value") for entry in container["env"]}
                for container in containers]

    def assert_fails(self, message, command="install", **variables):
        result = run("scripts/hooks", command, **{"REGISTRY": "registry.example/a", **variables})
        self.assertEqual((result.returncode, result.stdout), (1, ""))
        self.assertRegex(result.stderr, rf"(?s)\Aerror: .*{message}")
        self.assertLessEqual(len(result.stderr.splitlines()), 3, result.stderr)

    def test_helm_lint(self):
        result = run("helm", "lint", "--strict", "cluster/charts/hippocampus")
        self.assertEqual(result.returncode, 0, result.stdout)

    def test_one_value_names_all_images(self):
        digest = "sha256:" + "a" * 64
        for variables in ({"REGISTRY": "r.example:5000/a:1.0"}, {"REGISTRY": "r.example:5000/a/", "TAG": "1.0"}):
            lock, semaphore = self.webhooks(SET=f"semaphore.digest={digest}", **variables)
            self.assertEqual({lock["image"], lock["SIDECAR_IMAGE"]}, {"r.example:5000/a/exactly-one-pod-hook:1.0"})
            self.assertEqual({semaphore["image"], semaphore["SIDECAR_IMAGE"]},
                             {f"r.example:5000/a/at-least-semaphore-pod-hook:1.0@{digest}"})

    def test_the_tag_is_never_dropped_or_changed(self):
        lock, _ = self.webhooks(REGISTRY="127.0.0.1:5000:v1", SET="image.registry=r.example/a")
        self.assertEqual(lock["image"], "r.example/a/exactly-one-pod-hook:v1")
        self.assert_fails("set only one", "render", REGISTRY="r.example/a:v1", TAG="v2")
        self.assert_fails("set only one", "render", SET="image.registry=r.example/a:v1 image.tag=2")
        values = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "values.yaml")
        values.write_text("image: {tag: 20261226}")
        self.assert_fails("put it in quotes", "render", VALUES=values)

    def test_only_is_refused(self):
        for goal in ("install", "uninstall"):
            self.assertIn(f"make {goal} does not take ONLY", run("make", goal, "ONLY=exactly-one-pod-hook").stderr)

    def test_the_hooks_share_a_redis_without_sharing_keys(self):
        lock, semaphore = self.webhooks(SET="store.type=redis store.addresses={a:1,b:2} exactlyOne.env.CLAIM_SECONDS=9")
        self.assertEqual((lock["LOCK_MODE"], lock["REDIS_ADDRESSES"], lock["CLAIM_SECONDS"]),
                         ("redlock", "a:1,b:2", "9"))
        self.assertEqual((semaphore["KEY_PREFIX"], semaphore["QUEUE_REDIS_ADDRESS"]), ("_semaphore/", "redis://a:1/1"))

    def test_guards_and_limits_come_first(self):
        kinds = [item["kind"] for item in self.render()]
        self.assertEqual(kinds[:2], ["MutatingWebhookConfiguration"] * 2)
        self.assertNotIn("ValidatingAdmissionPolicyBinding", kinds[kinds.index("ClusterRoleBinding"):])

    def test_bad_values(self):
        for setting, message in {
            "replica=3": "replica",
            "store.type=mysql": "kubernetes.*redis.*etcd",
            "store.type=redis": "needs store.addresses",
            "store.addresses={a:1}": "need store.type redis or etcd",
            "semaphore.env.LOCK_MODE=memory": "semaphore.env.LOCK_MODE is not allowed",
            "exactlyOne.enabled=false semaphore.enabled=false": "both hooks are disabled",
        }.items():
            with self.subTest(setting):
                self.assert_fails(f"invalid values.*{message}", "render", SET=setting)

    def test_bad_registry(self):
        self.assert_fails("REGISTRY is not set", REGISTRY="")
        # This would name an account on Docker Hub.
        self.assert_fails("REGISTRY", REGISTRY="team/hooks")
        self.assert_fails("'team/hooks' must be host", REGISTRY="team/hooks", BUILD="0")

    def test_unusable_cluster(self):
        self.assert_fails("kubectl has no cluster")
        kubeconfig, port = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "config"), free_port()
        write_kubeconfig(kubeconfig, "old", "token", {"server": f"http://127.0.0.1:{port}"})
        for command in ("install", "uninstall"):
            self.assert_fails("cannot reach the API server of the kubectl context old", command, KUBECONFIG=kubeconfig)

        class OldServer(http.server.BaseHTTPRequestHandler):
            body = b'{"gitVersion": "v1.29.3-eks-1"}'

            def do_GET(self):
                self.wfile.write(b"HTTP/1.0 200 OK\r\n\r\n" + self.body)

        server = self.enterContext(http.server.HTTPServer(("127.0.0.1", port), OldServer))
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.shutdown)
        self.assert_fails("v1.29.3-eks-1, but the hooks need 1.30 or later", KUBECONFIG=kubeconfig)
        OldServer.body = b"<html>Sign in</html>"
        self.assert_fails("is not a Kubernetes API server", KUBECONFIG=kubeconfig)
