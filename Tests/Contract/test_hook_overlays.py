"""Runs the hooks' Kustomize and development commands as typed, against a real API server.

Istio and cert-manager are present only as resource definitions. Docker and Skaffold do not run: the tests check the
commands and files that they would get.
"""

import concurrent.futures
import contextlib
import functools
import os
import pathlib
import re
import subprocess
import tempfile
import unittest

import yaml

from control_plane import ADMISSION, ControlPlane, ca_bundle, self_signed_certificate, write_kubeconfig
from custom_resources import define_kinds
from testbed import PROGRAMS, ROOT, TIMEOUT, eventually
from webhook_process import Hook

LOCK, SEMAPHORE = HOOKS = ("exactly-one-pod-hook", "at-least-semaphore-pod-hook")
APPLICATIONS, MANIFESTS = ROOT / "cluster/applications", ROOT / "cluster/manifests"


def shell(command, folder, **variables):
    done = subprocess.run(command, shell=True, cwd=folder, env=os.environ | variables, capture_output=True, text=True,
                          timeout=TIMEOUT, check=False)
    assert done.returncode == 0, f"{command}: {done.stderr}"
    return done.stdout


@functools.cache
def render(folder, path="."):
    """Returns the objects by kind and name."""
    return {(item["kind"], item["metadata"]["name"]): item
            for item in yaml.safe_load_all(shell(f"kubectl kustomize {path}", folder))}


def container(deployment):
    return deployment["spec"]["template"]["spec"]["containers"][0]


def environment(deployment):
    return {entry["name"]: entry["value"] for entry in container(deployment)["env"] if "value" in entry}


class Files(unittest.TestCase):
    def test_the_dev_overlay_has_redis_the_mesh_and_patches(self):
        for hook in HOOKS:
            with self.subTest(hook):
                objects, folder = render(MANIFESTS / hook, "overlays/dev"), MANIFESTS / hook / "overlays/dev"
                self.assertLess({"Sidecar", "Telemetry", "PeerAuthentication", "NetworkPolicy", "Certificate"},
                                {kind for kind, _ in objects})
                self.assertEqual(
                    {yaml.safe_load(path.read_text())["kind"] for path in folder.glob("patches/*")},
                    {"Deployment", "Service", "MutatingWebhookConfiguration", "Certificate", "Issuer",
                     "PodDisruptionBudget"})
                redis = {item["kind"]: item["spec"] for item in yaml.safe_load_all((folder / "redis.yaml").read_text())}
                self.assertEqual(set(redis), {"StatefulSet", "Service", "PodDisruptionBudget"})
                self.assertEqual((redis["StatefulSet"]["replicas"], redis["Service"]["clusterIP"]), (3, "None"))
                self.assertTrue(redis["StatefulSet"]["volumeClaimTemplates"])

                hosts = [f"{hook}-redis-{number}.{hook}-redis.{hook}.svc.cluster.local" for number in range(3)]
                self.assertEqual(objects["ServiceEntry", f"{hook}-redis"]["spec"]["hosts"], hosts)
                variables = environment(objects["Deployment", hook])
                self.assertEqual(re.findall(r"([\w.-]+):6379", variables["REDIS_ADDRESSES"]), hosts)
                self.assertEqual(variables.get("QUEUE_REDIS_ADDRESS"), None if hook == LOCK else f"{hosts[0]}:6379")

    def test_the_base_alone_names_the_missing_addresses(self):
        for hook, missing in zip(HOOKS, (["REDIS_ADDRESSES"], ["REDIS_ADDRESSES", "QUEUE_REDIS_ADDRESS"]), strict=True):
            with self.subTest(hook):
                objects = render(MANIFESTS / hook, "base")
                self.assertEqual(objects, render(APPLICATIONS / hook, "manifests"))
                deployment = objects["Deployment", hook]
                done = subprocess.run(
                    [PROGRAMS / hook, *container(deployment)["args"]], capture_output=True, text=True, check=False,
                    env=environment(deployment) | {"KUBERNETES_SERVICE_HOST": "10.96.0.1"}, timeout=TIMEOUT)
                self.assertEqual((done.returncode, re.findall(r"set (\w+) in an overlay", done.stderr)), (64, missing))

    def test_the_bases_have_the_memory_limit_of_the_chart(self):
        values = yaml.safe_load((ROOT / "cluster/charts/hippocampus/values.yaml").read_text())
        for hook in HOOKS:
            with self.subTest(hook):
                resources = container(render(MANIFESTS / hook, "base")["Deployment", hook])["resources"]
                self.assertEqual(resources["limits"]["memory"], values["resources"]["limits"]["memory"])

    def test_one_images_entry_also_changes_the_sidecar(self):
        digest = "sha256:" + "1" * 64
        for hook, change, suffix in ((LOCK, {"newTag": "1.2.3"}, ":1.2.3"),
                                     (SEMAPHORE, {"digest": digest}, f"@{digest}")):
            with self.subTest(hook), tempfile.TemporaryDirectory() as folder:
                overlay, name = MANIFESTS / hook / "overlays/dev", f"registry.example:5000/team/{hook}"
                pathlib.Path(folder, "kustomization.yaml").write_text(yaml.safe_dump({
                    "resources": [os.path.relpath(overlay, os.path.realpath(folder))],
                    "images": [{"name": f"localhost/hippocampus/{hook}", "newName": name, **change}]}))
                deployment = render(folder)["Deployment", hook]
                self.assertEqual(container(deployment)["image"], name + suffix)
                before = environment(render(MANIFESTS / hook, "overlays/dev")["Deployment", hook])
                self.assertEqual(environment(deployment), before | {"SIDECAR_IMAGE": name + suffix})

    def test_skaffold_and_the_documented_docker_build_make_the_deployed_image(self):
        for hook in HOOKS:
            with self.subTest(hook):
                folder = APPLICATIONS / hook
                skaffold = yaml.safe_load((folder / "skaffold.yaml").read_text())
                (artifact,) = skaffold["build"]["artifacts"]
                image = f"{artifact['image']}:dev"
                self.assertEqual((folder / artifact["context"] / artifact["docker"]["dockerfile"]).resolve(),
                                 ROOT / "Dockerfile")
                self.assertEqual(artifact["docker"]["buildArgs"], {"PRODUCT": hook})
                self.assertIn(f"docker build --build-arg PRODUCT={hook} --tag {image} {artifact['context']}",
                              (folder / "README.md").read_text())
                self.assertIn(".spec.template.spec.containers.env.value",
                              skaffold["resourceSelector"]["allow"][0]["image"])
                for profile, has_mesh in ((skaffold, False), (skaffold["profiles"][0], True)):
                    (path,) = profile["manifests"]["kustomize"]["paths"]
                    objects = render(MANIFESTS / hook, os.path.relpath(folder / path, MANIFESTS / hook))
                    self.assertEqual(("Sidecar", hook) in objects, has_mesh)
                    deployment = objects["Deployment", hook]
                    self.assertEqual(container(deployment)["image"], image)
                    self.assertLess({(forward["resourceName"], forward["port"]) for forward in skaffold["portForward"]},
                                    {(hook, port["containerPort"]) for port in container(deployment)["ports"]})


class Cluster(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(ControlPlane(["deployment", "replicaset", "statefulset", "namespace",
                                                          "pvc-protection"]))
        define_kinds(cls.cluster)

    def shell(self, command, folder=ROOT, **variables):
        return shell(command, folder, KUBECONFIG=str(self.cluster.kubeconfig), **variables)

    def pods(self, hook, selector=""):
        return self.cluster.request("GET", f"/api/v1/namespaces/{hook}/pods?labelSelector={selector}")[1]["items"]

    def test_apply_and_delete(self):
        for hook in HOOKS:
            self.shell("kubectl apply -k overlays/dev", MANIFESTS / hook)
        for hook in HOOKS:
            with self.subTest(hook):
                # The namespace enforces the restricted Pod Security Standard, so no Pod runs as root.
                eventually(lambda: len(self.pods(hook)) == 5, "two webhooks and three Redis servers exist")
                for selector, expected in ((f"name={hook}", ["webhook"] * 2), ("component=redis", ["redis"] * 3)):
                    pods = self.pods(hook, f"app.kubernetes.io/{selector}")
                    self.assertEqual([pod["spec"]["containers"][0]["name"] for pod in pods], expected)
                self.check_secret_path(hook)
                self.check_webhook(hook)
        # Each command waits several seconds for its namespace to be deleted.
        with concurrent.futures.ThreadPoolExecutor() as pool:
            list(pool.map(lambda hook: self.shell("kubectl delete -k overlays/dev", MANIFESTS / hook), HOOKS))
        self.assertNotIn("pod-hook", self.shell(
            "kubectl get -o name namespaces,clusterroles,clusterrolebindings,mutatingwebhookconfigurations,"
            "validatingadmissionpolicies,validatingadmissionpolicybindings"))

    def check_secret_path(self, hook):
        """Checks that the overlay's rights let the webhook write its path, and that applying it again keeps that."""
        def paths():
            configuration = self.cluster.request("GET", f"{ADMISSION}/mutatingwebhookconfigurations/{hook}")[1]
            return [webhook["clientConfig"]["service"].get("path") for webhook in configuration["webhooks"]]

        variables = self.pods(hook, f"app.kubernetes.io/name={hook}")[0]["spec"]["containers"][0]["env"]
        self.assertIn({"name": "ENABLE_SECRET_PATH", "value": "true"}, variables)
        token = self.cluster.create(f"/api/v1/namespaces/{hook}/serviceaccounts/{hook}/token", {"spec": {}})
        write_kubeconfig(self.cluster.folder / hook, hook, token["status"]["token"], {
            "server": f"https://127.0.0.1:{self.cluster.port}",
            "certificate-authority-data": ca_bundle(self.cluster.certificate)})
        replicas = []
        with contextlib.ExitStack() as stack:
            for _ in range(2):
                replicas.append(stack.enter_context(Hook(
                    hook.removesuffix("-hook"), "--kubeconfig", self.cluster.folder / hook, ready=False,
                    ENABLE_SECRET_PATH="true", LOCK_MODE="memory")))
            for replica in replicas:
                replica.wait_until_ready()
            written = paths()
            for replica in replicas:
                self.assertTrue(replica.post(replica.guarded("a", "a"), written[0]).json()["response"]["allowed"])
                self.assertEqual(replica.post(replica.guarded("b", "b")).status, 403)
        self.shell("kubectl apply -k overlays/dev", MANIFESTS / hook)
        self.assertEqual(paths(), written)

    def check_webhook(self, hook):
        """Checks the metrics port, and that neither the webhook nor its sidecar pulls an image that a node has."""
        webhook = self.pods(hook, f"app.kubernetes.io/name={hook}")[0]["spec"]["containers"][0]
        ports = self.cluster.request("GET", f"/api/v1/namespaces/{hook}/services/{hook}")[1]["spec"]["ports"]
        target = next(port["targetPort"] for port in ports if port["port"] == 8080)
        self.assertIn({"name": target, "containerPort": 8080, "protocol": "TCP"}, webhook["ports"])

        with contextlib.ExitStack() as stack:
            folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
            certificate, guard = self_signed_certificate(folder, "127.0.0.1"), hook.removesuffix("-hook")
            variables = {entry["name"]: entry["value"] for entry in webhook["env"] if "SIDECAR" in entry["name"]}
            process = stack.enter_context(Hook(guard, "--certDir", folder, LOCK_MODE="memory", **variables))
            path = f"{ADMISSION}/mutatingwebhookconfigurations/{hook}"
            configuration = self.cluster.request("GET", path)[1]
            configuration["webhooks"][0]["clientConfig"] = {
                "url": f"https://127.0.0.1:{process.port}/mutate", "caBundle": ca_bundle(certificate)}
            self.cluster.request("PUT", path, configuration)
            settings = {guard: "true", "key": "a", "expiration": "15", **({"length": "1"} if hook == SEMAPHORE else {})}
            pod = {"metadata": {"name": "a", "annotations": {
                f"{hook}.kaidotio.github.io/{name}": value for name, value in settings.items()}},
                   "spec": {"containers": [{"name": "app", "image": "example.test/app:1", "command": ["/app"]}]}}
            sidecar = eventually(
                lambda: self.cluster.request("POST", "/api/v1/namespaces/default/pods?dryRun=All", pod)[1]
                ["spec"]["initContainers"][0], "the API server calls the webhook", ignoring=(KeyError,))
        for each in (webhook, sidecar):
            self.assertEqual((each["image"], each["imagePullPolicy"]),
                             (f"localhost/hippocampus/{hook}:dev", "IfNotPresent"))

    def test_make_dev_starts_skaffold_from_both_directories(self):
        with tempfile.TemporaryDirectory() as tools:
            for name in ("docker", "skaffold"):
                pathlib.Path(tools, name).write_text('#!/bin/sh\necho "$(pwd -P) $*"\n')
                pathlib.Path(tools, name).chmod(0o755)
            for folder in (parent / hook for parent in (APPLICATIONS, MANIFESTS) for hook in HOOKS):
                with self.subTest(str(folder.relative_to(ROOT))):
                    output = self.shell("make dev", folder, KUBE_CONTEXT="control-plane",
                                        PATH=f"{tools}:{os.environ['PATH']}")
                    self.assertIn(f"{APPLICATIONS / folder.name} dev --kube-context control-plane"
                                  " --port-forward=user --profile istio", output)
