"""The Pods in cluster/ run as rendered, and errors in a manifest are detected."""

import contextlib
import json
import re
import socket
import subprocess
import sys
import unittest

import http_client
from control_plane import ADMISSION
from fault_proxy import FaultProxy
from overlay_cluster import OverlayCluster, named
from testbed import ROOT, SOAK, TIMEOUT

sys.path.append(str(ROOT / "scripts/lib"))

from manifest_checks import documents, programs
from manifest_checks_tests.renderings import change, rendered

EXPECTED_WARNINGS = {
    # Settings that the manifests choose deliberately.
    "authentication is off: every client has full access",
    # The overlay's issuer is a placeholder, and its keys file names nobody.
    "The issuer's keys cannot be loaded",
    "The keys file admits no token; add users, or a pattern such as *@example.com, with `cortex-api keys user`",
    # A webhook's check times out on a busy machine. `check_hook` requires that a later one succeeds.
    "store could not be checked",
}
DOCUMENTED_METRICS = {name for page in ROOT.glob("docs/reference/*.md")
                      for name in re.findall(r"^\| `([a-z0-9_:]+)", page.read_text("utf-8"), re.M)}


def runs_our_programs(item):
    template = documents.pod_template(item)
    return template and any(programs.IMAGE.match(container["image"]) for container in documents.containers(template[1]))


def adjust_timing(item):
    """Allows for a busy machine. Only a soak run keeps grace periods and the sleeps that use them up."""
    for webhook in item.get("webhooks", []):
        webhook["timeoutSeconds"] = 30
    if not (template := documents.pod_template(item)):
        return
    spec = template[1]
    # Later containers wait until a sidecar is ready, and so log no connection errors.
    for container in spec.get("initContainers", []):
        if "readinessProbe" in container:
            container.setdefault("startupProbe", container["readinessProbe"])
    if not SOAK:
        spec["terminationGracePeriodSeconds"] = TIMEOUT
        for container in documents.containers(spec):
            if sleep := container.get("lifecycle", {}).get("preStop", {}).get("sleep"):
                sleep["seconds"] = 0


def log_entries(container):
    for line in container.output.splitlines():
        with contextlib.suppress(ValueError):
            yield json.loads(line)


class RenderedPods(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(OverlayCluster())
        # The longest that the hooks allow; a busy machine can exceed the default.
        cls.cluster.kubelet.variables["REDIS_TIMEOUT"] = "30s"

    def test_each_overlay_and_development_folder_runs(self):
        folders = [path.parent for pattern in ("manifests/*/overlays/*", "applications/*/development")
                   for path in sorted(ROOT.glob(f"cluster/{pattern}/kustomization.yaml"))]
        self.assertGreaterEqual(len(folders), 10)
        for folder in folders:
            with self.subTest(str(folder.relative_to(ROOT))):
                self.check(rendered(folder))

    def test_the_base_of_cortex_api_runs_without_redis(self):
        self.check(rendered("cortex-api/base"), EXPECTED_WARNINGS | {
            "Cannot connect to the server",
            "Without Redis or a state file, a restart forgets spend, the owners of IDs and the teams of tokens"})

    def test_faults_in_a_manifest_are_reported(self):
        hook = "exactly-one-pod-hook/overlays/dev", "Deployment/exactly-one-pod-hook"
        store = "../applications/http-kvs/development", "Deployment/http-kvs"
        for (folder, name), path, value, report in (
            (hook, "args", ["webhook", "--sidecar-colour=blue"], "webhook has exited.*Unknown option '--sidecar-colour'"),
            (hook, "volumeMounts.0.mountPath", "/certificates", "webhook has exited.*tls.crt"),
            (store, "readinessProbe.httpGet.path", "/ready", "http-kvs: readinessProbe: there is no .*:8081/ready"),
            (store, "env.0.name", "ALLOW_NOBODY", "http-kvs has exited.*--allow-anonymous to"),
            (store, "volumeMounts.0.mountPath", "/elsewhere", "http-kvs has exited.*Read-only file system"),
        ):
            with self.subTest(report), self.assertRaisesRegex(AssertionError, f"(?s){report}"):
                self.check(change(rendered(folder), name, f"spec.template.spec.containers.0.{path}", value))

    def check(self, objects, expected_warnings=EXPECTED_WARNINGS):
        """Applies the objects, and checks the Pods of our programs from their start to their end."""
        for item in objects:
            adjust_timing(item)
        workloads = list(filter(runs_our_programs, objects))
        self.assertTrue(workloads)
        namespace = workloads[0]["metadata"].get("namespace", "default")
        with self.cluster.applied([item for item in objects if item not in workloads], namespace):
            for workload in workloads:
                with self.cluster.deployed(workload, namespace) as pod:
                    self.check_running(pod, expected_warnings)
                    if named(objects, "MutatingWebhookConfiguration", workload["metadata"]["name"]):
                        self.check_hook(workload["metadata"]["name"], pod)
                self.check_ended(pod)

    def check_hook(self, hook, webhook):
        """Checks that a webhook can use its store, and runs the hook's example Pod."""
        webhook.wait_until(lambda: any(entry["message"] == "store checked" and entry["findings"] == "0"
                                       for entry in log_entries(webhook.containers[0])), "its store has no findings")
        configuration = self.cluster.api.request("GET", f"{ADMISSION}/mutatingwebhookconfigurations/{hook}")[1]
        self.assertIn("path", configuration["webhooks"][0]["clientConfig"]["service"], "a ready webhook has written its path")
        self.cluster.wait_for_webhook(hook)
        example = documents.load(ROOT / "cluster/applications" / hook / "examples/deployment.yaml")[0]
        adjust_timing(example)
        metadata, spec = documents.pod_template(example)
        # No grant expires while the Pod is checked.
        metadata["annotations"][f"{hook}.kaidotio.github.io/expiration"] = "3600"
        # On the host's network a sidecar has other probes.
        for changes in ({}, {"hostNetwork": True}):
            pod = self.cluster.kubelet.pod(self.cluster.api.create("/api/v1/namespaces/default/pods", {
                "metadata": metadata | {"generateName": "example-"}, "spec": spec | changes}))
            try:
                self.check_guarded(pod)
            finally:
                pod.delete()
            self.check_ended(pod)

    def check_guarded(self, pod):
        sidecar, application = pod.containers
        self.assertTrue(sidecar.is_sidecar)
        self.assertRegex(application.spec["command"][0], "/pod-supervisor$")
        # The examples print their Pod's name.
        pod.wait_until(lambda: self.is_healthy(pod) and re.search(f"^{pod.name} ", application.output, re.M),
                       "the supervisor starts the application")
        self.check_running(pod, EXPECTED_WARNINGS)

    def check_running(self, pod, expected_warnings):
        pod.wait_until(lambda: self.is_healthy(pod), "its probes pass")
        with contextlib.ExitStack() as stack:
            for port in [entry["containerPort"] for container in pod.containers for entry in container.spec.get("ports", [])]:
                self.check_listener(pod.ip, port)
                # Here, a listener on all addresses gets only the Pod's. In a real Pod, it is also on 127.0.0.1.
                stack.enter_context(FaultProxy((pod.ip, port), ("127.0.0.1", port)))
            self.check_metrics(pod)
            for container in pod.containers:
                # The addresses of other containers in the Pod.
                for port in re.findall(r"127\.0\.0\.1:(\d+)", " ".join(container.environment.values())):
                    self.check_listener("127.0.0.1", int(port))
                self.check_log(container, expected_warnings)

    def is_healthy(self, pod):
        """Whether all probes pass. Fails at once if waiting cannot help."""
        for container in pod.containers:
            self.assertFalse(container.exits, f"{container.name} has exited")
        for container in pod.containers:
            for name in ("startupProbe", "readinessProbe", "livenessProbe"):
                if action := container.spec.get(name, {}).get("httpGet"):
                    url = f"http://{pod.ip}:{pod.port(action['port'])}{action['path']}"
                    self.assertNotEqual(http_client.get(url).status, 404, f"{container.name}: {name}: there is no {url}")
        # The kubelet's stand-in runs the other probes itself.
        return pod.is_ready and all(container.passes(container.spec["livenessProbe"])
                                    for container in pod.containers if "livenessProbe" in container.spec)

    def check_listener(self, host, port):
        with socket.socket() as client:
            self.assertEqual(client.connect_ex((host, port)), 0, f"nothing listens on {host}:{port}")

    def check_metrics(self, pod):
        annotations = pod.object["metadata"].get("annotations", {})
        if annotations.get("prometheus.io/scrape") != "true":
            return
        response = http_client.get(
            f"http://{pod.ip}:{annotations['prometheus.io/port']}{annotations.get('prometheus.io/path', '/metrics')}")
        self.assertEqual(response.status, 200, response.text)
        done = subprocess.run(["promtool", "check", "metrics"], input=response.text, capture_output=True, text=True)
        self.assertEqual(done.returncode, 0, done.stderr)
        names = set(re.findall(r"^# TYPE (\S+)", response.text, re.M))
        self.assertTrue(names)
        self.assertFalse(names - DOCUMENTED_METRICS, "docs/reference/ does not have these metrics")

    def check_log(self, container, expected_warnings):
        """Fails on logged warnings, because a wrong address does not always make a program unready."""
        for entry in log_entries(container):
            # A timeout ("within") only means that this machine is busy.
            if entry["level"] in ("warning", "error", "critical") and " within " not in str(entry):
                self.assertIn(entry["message"], expected_warnings, f"{container.name} logs {entry}")

    def check_ended(self, pod):
        for container in pod.containers:
            self.assertFalse(container.has_failed_pre_stop, f"the preStop hook of {container.name} has failed")
            self.assertEqual([each.code for each in container.exits], [0], f"{container.name} on SIGTERM\n{pod.output}")
