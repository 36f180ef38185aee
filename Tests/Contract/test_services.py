"""Tests the fixed commands and manifests of http-kvs and cortex-api.

Istio and External Secrets are present only as resource definitions. `make e2e ONLY=http-kvs` runs http-kvs's dev
overlay on real kubelets.
"""

import base64
import functools
import json
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

import yaml

from control_plane import ControlPlane
from custom_resources import define_kinds
from http_client import get, request
from local_process import Process
from s3_server import MinIO, SeaweedFS
from testbed import PROGRAMS, ROOT, TIMEOUT, eventually, free_port

MANIFESTS = ROOT / "cluster/manifests"
BASE_KINDS = {"Deployment", "Service", "HorizontalPodAutoscaler", "PodDisruptionBudget"}
MESH_KINDS = {"Gateway", "VirtualService", "PeerAuthentication", "Telemetry", "NetworkPolicy", "Namespace"}


def run(*command, **options):
    return subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT, check=False, **options)


@functools.cache
def render(path):
    """Returns the objects of a kustomization by kind and name."""
    text = subprocess.check_output(["kubectl", "kustomize", MANIFESTS / path])
    return {(item["kind"], item["metadata"]["name"]): item for item in yaml.safe_load_all(text)}


def kinds(path):
    return {kind for kind, _ in render(path)}


def pod(path, kind, name):
    return render(path)[kind, name]["spec"]["template"]["spec"]


def containers(spec):
    return spec["containers"] + spec.get("initContainers", [])


def environment(path, kind, name):
    """Returns the variables of a workload's first container, including those from the rendered Secrets."""
    def value(entry):
        if "value" in entry:
            return entry["value"]
        source = entry["valueFrom"]["secretKeyRef"]
        return base64.b64decode(render(path)["Secret", source["name"]]["data"][source["key"]]).decode()

    return {entry["name"]: value(entry) for entry in pod(path, kind, name)["containers"][0]["env"]}


class Manifests(unittest.TestCase):
    def test_the_objects_of_http_kvs(self):
        self.assertLess(BASE_KINDS, kinds("http-kvs/base"))
        (port,) = render("http-kvs/base")["Service", "http-kvs"]["spec"]["ports"]
        self.assertEqual(port["port"], 8080)
        overlay = "http-kvs/overlays/dev"
        self.assertLess(MESH_KINDS | {"AuthorizationPolicy", "Sidecar", "Job"}, kinds(overlay))
        self.assertTrue(pod(overlay, "Deployment", "http-kvs")["topologySpreadConstraints"])
        variables = environment(overlay, "StatefulSet", "http-kvs-minio")
        self.assertEqual((variables["MINIO_ROOT_USER"], variables["MINIO_ROOT_PASSWORD"]), ("minio", "miniominio"))

    def test_the_objects_of_cortex_api(self):
        self.assertLess(BASE_KINDS, kinds("cortex-api/base"))
        overlay = "cortex-api/overlays/dev"
        self.assertLess(MESH_KINDS | {"DestinationRule"}, kinds(overlay))
        self.assertTrue(render(overlay)["RequestAuthentication", "cortex-api"]["spec"]["jwtRules"])
        for path in ("cortex-api/base", overlay):
            self.assertCountEqual([container["name"] for container in containers(pod(path, "Deployment", "cortex-api"))],
                                  ["cortex-api", "redis-proxy", "exporter-merger", "chrome-devtools-protocol-server"])

    def test_the_secrets_of_cortex_api_come_from_vault(self):
        objects, spec = render("cortex-api/overlays/dev"), pod("cortex-api/overlays/dev", "Deployment", "cortex-api")
        self.assertIn("vault", objects["SecretStore", "vault"]["spec"]["provider"])
        synchronized = {item["spec"]["target"]["name"] for (kind, _), item in objects.items()
                        if kind == "ExternalSecret" and item["spec"]["secretStoreRef"]["name"] == "vault"}
        self.assertLess({"GITHUB_TOKEN", "SLACK_BOT_TOKEN", "GOOGLE_CLIENT_SECRET"}, {
            entry["name"] for entry in spec["containers"][0]["env"]
            if "valueFrom" in entry and entry["valueFrom"]["secretKeyRef"]["name"] in synchronized})
        (mounted,) = [volume["secret"]["secretName"] for volume in spec["volumes"] if "secret" in volume]
        self.assertEqual(objects["ExternalSecret", mounted]["spec"]["data"][0]["secretKey"], "openai-api-key")

    def test_the_dev_overlays_create_unprivileged_pods_that_use_loaded_images(self):
        cluster = self.enterContext(ControlPlane(["deployment", "replicaset", "statefulset", "job"]))
        define_kinds(cluster)
        for name in ("http-kvs", "cortex-api"):
            done = run("kubectl", "apply", "-k", "overlays/dev/", cwd=MANIFESTS / name,
                       env=os.environ | {"KUBECONFIG": str(cluster.kubeconfig)})
            self.assertEqual((done.returncode, done.stderr), (0, ""))

        def pods():
            found = cluster.request("GET", "/api/v1/pods")[1]["items"]
            # Two servers, MinIO, its Job and Redis.
            return len({item["metadata"]["generateName"] for item in found}) == 5 and found

        for item in eventually(pods, "every workload has a Pod"):
            for container in containers(item["spec"]):
                with self.subTest(container["name"]):
                    security = item["spec"]["securityContext"] | container["securityContext"]
                    self.assertEqual(security, security | {
                        "runAsNonRoot": True, "runAsUser": 65532, "readOnlyRootFilesystem": True,
                        "capabilities": {"drop": ["ALL"]}, "seccompProfile": {"type": "RuntimeDefault"}})
                    self.assertEqual(container["imagePullPolicy"], "IfNotPresent")

    def test_the_documented_docker_build_makes_the_deployed_image(self):
        for name in ("http-kvs", "cortex-api"):
            image = pod(f"{name}/base", "Deployment", name)["containers"][0]["image"]
            self.assertIn(f"docker build --build-arg PRODUCT={name} --tag {image} ../../..",
                          (ROOT / "cluster/applications" / name / "README.md").read_text())


class Programs(unittest.TestCase):
    def test_http_kvs_stores_values_in_the_bucket_that_the_job_creates(self):
        for path, kind in (("http-kvs/overlays/dev", MinIO), ("http-kvs/overlays/dev-seaweedfs", SeaweedFS)):
            with self.subTest(path):
                endpoint = {"S3_ENDPOINT_URL": self.enterContext(kind(None, "minio", "miniominio")).endpoint}

                def job(**changes):
                    variables = environment(path, "Job", "http-kvs-bucket") | endpoint | changes
                    (container,) = pod(path, "Job", "http-kvs-bucket")["containers"]
                    return run(*container["command"], *(re.sub(r"\$\((\w+)\)", lambda name: variables[name[1]], word)
                                                        for word in container["args"])).returncode

                self.assertEqual([job(AWS_SECRET_ACCESS_KEY="wrong"), job(), job()], [22, 0, 0])
                address = f"127.0.0.1:{free_port()}"
                server = self.enterContext(Process(PROGRAMS / "http-kvs", environment=environment(
                    path, "Deployment", "http-kvs") | endpoint | {"ADDRESS": address, "MONITOR_ADDRESS": "127.0.0.1:0"}))
                server.wait_until(lambda: get(f"http://{address}/healthz").status == 200, "http-kvs responds")
                url = f"http://{address}/key"
                self.assertEqual(request("POST", url, b"value").status, 200)
                response = get(url)
                self.assertEqual((response.status, response.body), (200, b"value"))
                self.assertEqual([request(method, url).status for method in ("DELETE", "GET")], [200, 404])

    def test_make_install_builds_cortex_api_and_make_dev_reloads_it(self):
        """Runs in a copy of the repository, in which scripts/build/product links the program instead of compiling it."""
        root, application = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())), "cluster/applications/cortex-api"
        for folder in ("scripts/build", "Sources", ".build/unoptimised", application):
            (root / folder).mkdir(parents=True)
        for name in ("Makefile", "VERSION", "Package.swift", "scripts/build/run-and-watch", f"{application}/Makefile"):
            shutil.copy(ROOT / name, root / name)
        for name, script in (
            ("server", f'echo "server $$"; exec "{PROGRAMS}/cortex-api"'),
            ("scripts/build/product",
             'if grep -rq error Sources; then echo failed; exit 1; fi; ln -sf ../../server ".build/unoptimised/$1"'),
        ):
            (root / name).write_text(f"#!/bin/sh\n{script}\n")
            (root / name).chmod(0o755)
        self.assertEqual(run("make", "install", cwd=root / application).returncode, 0)
        self.assertTrue((root / ".build/unoptimised/cortex-api").exists())

        port, provider = free_port(), free_port()
        self.enterContext(Process(PROGRAMS / "provider-constant", provider))
        make = self.enterContext(Process("make", "-C", root / application, "dev", environment=os.environ | {
            "ADDRESS": f"127.0.0.1:{port}", "MONITOR_ADDRESS": "127.0.0.1:0", "LAMEDUCK": "0s",
            "OPENAI_BASE_URL": f"http://127.0.0.1:{provider}/v1"}))
        question = json.dumps({"model": "gpt-4.1", "messages": [{"role": "user", "content": "Hello."}]}).encode()

        def servers():
            """Returns the process IDs of all servers so far, after one has completed a chat."""
            make.wait_until(lambda: b'"chat.completion"' in request(
                "POST", f"http://127.0.0.1:{port}/v1/chat/completions", question,
                {"Content-Type": "application/json"}).body, "a chat is completed")
            return re.findall(r"^server (\d+)$", make.output, re.MULTILINE)

        (first,) = servers()
        (root / "Sources/Server.swift").write_text("error")
        make.wait_until(lambda: "failed" in make.output, "the build fails")
        self.assertEqual(servers(), [first])
        (root / "Sources/Server.swift").write_text("")
        make.wait_until(lambda: not os.path.exists(f"/proc/{first}"), "the first server stops")
        self.assertEqual(len(servers()), 2)
