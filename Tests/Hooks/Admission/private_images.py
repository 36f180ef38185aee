"""Pods without `command` whose images need the webhook's cloud identity."""

import socket

import yaml

from clouds import AZURE, ECR, ECR_API, ENTRA, GOOGLE, ROLE, STORAGE, STRANGER, STS, Clouds
from fixture import ChartCase
from manifests import LOCK, cron_job, hook_annotations, job, pod, workload
from testbed import TIMEOUT, eventually


class PrivateImages(ChartCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.clouds = cls.enterClassContext(Clouds())
        cls.digests = {name: cls.clouds.push(name, [f"/{name}"]) for name in ("app", "public", "forbidden")}
        cls.hook = cls.hooks[LOCK]
        cls.addClassCleanup(cls.hook.restart)

    def serve(self, **variables):
        """Restarts the webhook with the variables that a cloud would add to its Pod."""
        self.hook.restart(**dict(
            HTTPS_PROXY=f"http://{self.clouds.proxy}", NO_PROXY="127.0.0.1", AWS_REGION="eu-central-1",
            REGISTRY_CA_FILE=f"{self.clouds.folder}/tls.crt", GCE_METADATA_HOST=self.clouds.metadata,
            PRIVATE_REGISTRIES=AZURE) | variables)
        self.clouds.requests.clear()

    def serve_with_workload_identities(self, role=ROLE):
        token = f"{self.clouds.folder}/token"
        self.serve(AWS_ROLE_ARN=role, AWS_WEB_IDENTITY_TOKEN_FILE=token, AZURE_FEDERATED_TOKEN_FILE=token,
                   AZURE_CLIENT_ID="client", AZURE_TENANT_ID="tenant", AZURE_AUTHORITY_HOST=f"https://{ENTRA}/")

    def pod(self, image):
        return pod(self.unique("private"), hook_annotations(LOCK, self.unique("key")),
                   containers=[{"name": "app", "image": image}])

    def assert_admitted(self, host, repository="app"):
        image = f"{host}/{repository}:1"
        container = self.create(self.pod(image))["spec"]["containers"][0]
        self.assertEqual(container["command"][-2:], ["--", f"/{repository}"])
        self.assertEqual(container["image"], f"{image}@{self.digests[repository]}")

    def requests(self, *hosts):
        return [request for request in self.clouds.requests if request.host in hosts]

    def assert_contacted_without_credentials(self, host):
        self.assertTrue(self.requests(host))
        for request in self.requests(host):
            self.assertEqual(request.body, "")
            self.assertIn(request.headers["Authorization"], {None, *self.clouds.anonymous_tokens})

    def test_workload_identities_are_used_once_and_only_for_private_images(self):
        self.serve_with_workload_identities()
        for host in (GOOGLE, AZURE):
            self.assert_admitted(host, "public")
        services = (STS, ECR_API, self.clouds.metadata, ENTRA)
        self.assertEqual(self.requests(*services), [])
        for host in (ECR, GOOGLE, AZURE) * 2:
            self.assert_admitted(host)
        for host in (GOOGLE, AZURE):
            self.assertIn("the webhook's cloud identity lacks the role", self.refusal(self.pod(f"{host}/forbidden:1")))
        self.assertEqual(tuple(request.host for request in self.requests(*services)), services)
        self.assert_contacted_without_credentials(STORAGE)

    def test_eks_pod_identity(self):
        self.serve(AWS_CONTAINER_CREDENTIALS_FULL_URI=f"http://{self.clouds.metadata}/v1/credentials",
                   AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE=f"{self.clouds.folder}/token")
        self.assert_admitted(ECR)

    def test_the_identities_of_nodes(self):
        metadata = f"http://{self.clouds.metadata}"
        self.serve(AWS_EC2_METADATA_SERVICE_ENDPOINT=metadata, AWS_METADATA_SERVICE_TIMEOUT="60",
                   AZURE_POD_IDENTITY_AUTHORITY_HOST=metadata, AZURE_CLIENT_ID="client")
        for host in (ECR, AZURE):
            self.assert_admitted(host)

    def test_no_image_name_sends_credentials_to_another_host(self):
        self.serve_with_workload_identities()
        for host in (ECR, GOOGLE, AZURE):
            self.assert_admitted(host)
        self.clouds.requests.clear()
        for image in (f"{STRANGER}/app:1", f"{STRANGER}/moved:1", f"{STRANGER}/foreign-realm:1"):
            self.assertIn("status 401", self.refusal(self.pod(image)))
        for host in (ECR, GOOGLE):
            self.assert_contacted_without_credentials(host)
        for host in (ECR, GOOGLE, AZURE):
            for repository in ("moved", "foreign-realm"):
                self.assertIn("status 401", self.refusal(self.pod(f"{host}/{repository}:1")))
        self.assert_contacted_without_credentials(STRANGER)

    def test_a_namespace_whose_registry_hangs_leaves_lookups_for_others(self):
        silent = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        host = f"127.0.0.1:{silent.getsockname()[1]}"
        # The chart's timeout ends the wait for the registry.
        self.hook.configure("timeoutSeconds", 5)
        self.addCleanup(self.hook.configure, "timeoutSeconds", 30)
        self.serve(PRIVATE_REGISTRIES=f"http://{host}")
        # More than the 32 slots of all namespaces. A lookup continues after its Pod has been refused.
        content = pod(self.unique("private"), hook_annotations(LOCK, self.unique("key")), containers=[
            {"name": f"app-{number}", "image": f"{host}/app-{number}:1"} for number in range(36)])
        status, _ = self.cluster.dry_run(content, self.namespace_b)
        self.assertIn("the registry did not respond in time", status["message"])
        self.assert_admitted(GOOGLE, "public")
        # The namespace has used all 16 of its slots.
        silent.settimeout(TIMEOUT)
        for _ in range(16):
            self.enterContext(silent.accept()[0])

    def test_the_refusal_and_the_warnings_show_the_lines_to_add(self):
        role = ROLE.replace("webhook", "wrong")
        self.serve_with_workload_identities(role)
        content = self.pod(f"{ECR}/app:1")
        # Another test has left a saved command, which would serve a Pod that needs no pull.
        content["spec"]["containers"][0]["imagePullPolicy"] = "Always"
        problem, *lines = self.refusal(content).splitlines()
        self.assertIn("got none from its cloud identity", problem)
        self.assertNotIn(role, problem)
        eventually(lambda: "wrong: AccessDenied" in self.hook.output, "the log has the reason")
        self.assertTrue(lines[2].endswith(f" {ECR}/app:1"), lines)

        annotations = content["metadata"]["annotations"]
        for owner in (workload("Deployment", "private", annotations), workload("StatefulSet", "private", annotations),
                      job("private", annotations), cron_job("private", annotations)):
            spec = owner["spec"].get("jobTemplate", owner)["spec"]
            spec["template"]["spec"]["containers"] = content["spec"]["containers"]
            warnings = self.cluster.dry_run(owner, self.namespace_a)[1]
            self.assertIn("will refuse the Pods: the command of container app is unknown", warnings)
            self.assertIn("\n".join(lines), warnings)

        line = lines[1].partition(":  ")[2].replace("<Entrypoint>", '["/start"]').replace("<Cmd>", "null")
        annotations.update(yaml.safe_load(line))
        self.assertEqual(self.create(content)["spec"]["containers"][0]["command"][-1], "/start")
