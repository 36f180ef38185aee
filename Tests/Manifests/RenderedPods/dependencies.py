"""Provides what rendered Pods depend on: DNS names, stores and Secrets."""

import base64
import functools
import json
import pathlib
import shutil
import socket
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[3]
for folder in ("scripts", "Tests/Support/python", "Tests/ChromiumServer/Clients"):
    sys.path.append(str(ROOT / folder))

import redis

from control_plane import ADMISSION, ControlPlane, self_signed_certificate
from local_process import Process
from manifest_checks import documents
from namespaces import DNSServer, Network
from s3_server import MinIO, SeaweedFS

# The Pod IP. The kubelet probes this address, so it cannot reach a loopback-only listener.
ADDRESS = "10.1.2.3"
# The Secrets that users create, as cluster/manifests/README.md and the components' pages describe.
USER_SECRETS = {
    "cortex-api": {
        "openai-api-key": "sk-of-the-server",
        "api-keys.json": json.dumps({"keys": [{"sha256": "0" * 64, "owner": "me"}]}),
    },
    "cortex-api-agent": {
        name: f"{name}-of-a-test" for name in (
            "github-token", "slack-bot-token", "google-client-id", "google-client-secret",
            "google-pre-issued-refresh-token")
    },
}


class PodDependencies:
    """The dependencies of one set of rendered objects. Moves this process into a new network
    namespace.
    """

    def __init__(self, objects, stack):
        self.objects, self.stack = objects, stack
        self.network, self.dns = Network(), DNSServer()
        stack.callback(self.dns.stop)
        stack.callback(shutil.rmtree, self.network.directory, ignore_errors=True)
        self.addresses = (f"10.9.0.{number}" for number in range(1, 255))
        for item in objects:
            if item["kind"] == "StatefulSet":
                self.start(item)

    def named(self, kind, name):
        return next((item for item in self.objects
                     if item["kind"] == kind and item["metadata"]["name"] == name), None)

    # Stores.

    def start(self, item):
        """Starts a StatefulSet's servers under their DNS names. Service names resolve to the first
        one.
        """
        metadata, spec = documents.pod_template(item)
        container = spec["containers"][0]
        serve = self.redis if "/redis:" in container["image"] else self.s3
        addresses = [serve(spec, container["ports"][0]["containerPort"]) for _ in range(item["spec"]["replicas"])]
        domain = f"{item['metadata']['namespace']}.svc.cluster.local"
        for number, address in enumerate(addresses):
            name = f"{item['metadata']['name']}-{number}.{item['spec']['serviceName']}.{domain}"
            self.dns.answers[name] = [address]
        for service in self.objects:
            if service["kind"] == "Service" and service["spec"]["selector"].items() <= metadata["labels"].items():
                self.dns.answers[f"{service['metadata']['name']}.{domain}"] = addresses[:1]

    def redis(self, spec, port):
        """Starts Redis with the rendered configuration."""
        address = next(self.addresses)
        self.network.run("ip", "address", "add", f"{address}/32", "dev", "lo")
        folder = pathlib.Path(self.stack.enter_context(tempfile.TemporaryDirectory()))
        if sources := [volume["configMap"] for volume in spec.get("volumes", []) if "configMap" in volume]:
            (folder / "redis.conf").write_text(
                self.named("ConfigMap", sources[0]["name"])["data"]["redis.conf"].replace("/data", str(folder)))
            arguments = [folder / "redis.conf"]
        else:
            arguments = [word.replace("/data", str(folder)) for word in spec["containers"][0]["args"]]
        server = self.run("redis-server", *arguments, "--port", port, "--bind", address)
        server.wait_until(lambda: socket.create_connection((address, port)).close() or True, "Redis listens")
        if sources and "min-replicas-to-write" in arguments[0].read_text():
            # Without a replica, this primary refuses writes.
            self.run("redis-server", "--port", 0, "--unixsocket", "replica.sock", "--replicaof", address, port)
            with redis.Redis(address, port) as client:
                client.config_set("repl-diskless-sync-delay", 0)
                server.wait_until(lambda: client.info().get("min_slaves_good_slaves"), "the replica has synchronized")
        return address

    def s3(self, spec, port):
        kind = SeaweedFS if "seaweedfs" in spec["containers"][0]["image"] else MinIO
        server = kind(port, *self.secret("http-kvs-s3").values())
        self.stack.callback(server.stop)
        # In the cluster, a Job creates the bucket.
        server.new_bucket("http-kvs")
        return "127.0.0.1"

    @functools.cached_property
    def api(self):
        """A control plane, started for the first Pod that mounts a service account's token."""
        api = self.stack.enter_context(ControlPlane())
        for item in self.objects:
            # A webhook writes its secret path there.
            if item["kind"] == "MutatingWebhookConfiguration":
                api.create(f"{ADMISSION}/mutatingwebhookconfigurations", item)
        return api

    def run(self, *command, environment=None):
        process = Process(*command, environment=environment)
        self.stack.callback(process.stop)
        return process

    # Secrets.

    def secret(self, name):
        """Returns a Secret's data, or None if neither the manifests nor the user create it."""
        for item in self.objects:
            spec = item.get("spec") or {}
            if item["kind"] == "Secret" and item["metadata"]["name"] == name:
                return {key: base64.b64decode(value).decode() for key, value in item["data"].items()}
            if item["kind"] == "Certificate" and spec["secretName"] == name:
                return certificate(*spec["dnsNames"])
            if item["kind"] == "ExternalSecret" and spec["target"]["name"] == name and "data" in spec:
                return {entry["secretKey"]: USER_SECRETS[entry["remoteRef"]["key"]][entry["remoteRef"]["property"]]
                        for entry in spec["data"]}
        return USER_SECRETS.get(name)


@functools.cache
def certificate(*names):
    with tempfile.TemporaryDirectory() as folder:
        chain = self_signed_certificate(pathlib.Path(folder), *names)
        return {"tls.key": pathlib.Path(folder, "tls.key").read_text(), "tls.crt": chain, "ca.crt": chain}
