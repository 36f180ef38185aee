"""A local cluster with what the overlays expect: read-only containers, DNS names, stores and Secrets."""

import base64
import contextlib
import json
import os
import pathlib
import re
import shutil
import socket
import sys
import tempfile

import redis

from control_plane import ca_bundle, self_signed_certificate
from custom_resources import KINDS
from local_cluster import LocalCluster
from local_cluster.runtime import Runtime
from local_process import Process
from s3_server import MinIO, SeaweedFS
from testbed import ROOT, TIMEOUT, eventually

sys.path += [str(ROOT / "scripts/lib"), str(ROOT / "Tests/ChromiumServer/Clients")]

from manifest_checks import documents, images, programs
from namespaces import DNSServer, Network

IMAGE_VARIABLES = images.variables((ROOT / "Dockerfile").read_text(encoding="utf-8"))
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


class ReadOnlyRuntime(Runtime):
    """Starts containers unprivileged, on a read-only root, with real mounts and the Dockerfile's variables."""

    def start(self, container, command):
        writable = {mount["mountPath"] for mount in container.spec.get("volumeMounts", []) if not mount.get("readOnly")}
        writable.add(container.spec["terminationMessagePath"])
        mounts = [[str(source), path, path in writable]
                  for path, source in (container.mounts | {"/container.so": self._library}).items()]
        image = programs.IMAGE.match(container.spec["image"])
        variables = (IMAGE_VARIABLES[image[1]] if image else {}) | container.environment
        # Without CONTAINER_ROOT, the library only gives the container its Pod's address.
        return Process(
            sys.executable, "-BS", pathlib.Path(__file__).with_name("read_only_root.py"), json.dumps(mounts),
            "env", "LD_PRELOAD=/container.so", *command,
            environment={"PATH": os.environ["PATH"], "HOME": "/home", "CONTAINER_IP": container.pod.ip, **variables})


class OverlayCluster(LocalCluster):
    """Runs Deployments, and stands in for StatefulSets, Jobs, cert-manager and External Secrets.

    It moves this process into a new network namespace for good, in which it serves DNS.
    """

    def __init__(self):
        network = Network()
        super().__init__(["deployment", "replicaset", "garbagecollector"], runtime=ReadOnlyRuntime)
        self.callback(shutil.rmtree, network.directory)
        self._dns = DNSServer()
        self.callback(self._dns.stop)
        self._store_addresses = (f"127.0.1.{number}" for number in range(1, 255))

    @contextlib.contextmanager
    def applied(self, objects, namespace):
        """Starts the stores, and keeps the objects in the API server until the end of the block."""
        with contextlib.ExitStack() as stack:
            stack.callback(self._dns.answers.clear)
            secrets = secrets_of(objects)
            for item in objects:
                if item["kind"] == "StatefulSet":
                    self._start_stores(item, objects, secrets, stack)
                elif item["kind"] == "MutatingWebhookConfiguration":
                    inject_authority(item, objects, secrets)
                # Nothing here would act on a custom resource.
                if item["kind"] != "Secret" and item["apiVersion"] not in KINDS:
                    self._create(item, namespace, stack)
            for name, data in secrets.items():
                secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}, "stringData": data}
                self._create(secret, namespace, stack)
            yield

    @contextlib.contextmanager
    def deployed(self, deployment, namespace):
        """Creates a Deployment with one replica, and yields its Pod. At the end of the block, that ends gracefully."""
        earlier, path = len(self.kubelet.pods), f"/apis/apps/v1/namespaces/{namespace}/deployments"
        self.api.create(path, deployment | {"spec": deployment["spec"] | {"replicas": 1}})
        try:
            yield eventually(lambda: self.kubelet.pods[earlier:], "the Deployment has a Pod")[0]
        finally:
            self.api.request("DELETE", f"{path}/{deployment['metadata']['name']}")
            for pod in self.kubelet.pods[earlier:]:
                pod.thread.join(TIMEOUT)

    def _create(self, item, namespace, stack):
        path = "/api/v1" if item["apiVersion"] == "v1" else f"/apis/{item['apiVersion']}"
        if not documents.cluster_wide(item):
            path += f"/namespaces/{namespace}"
        path += "/" + re.sub("ys$", "ies", f"{item['kind'].lower()}s")
        if item["kind"] == "CustomResourceDefinition":
            self._define(item, path, stack)
        elif item["kind"] != "Namespace":
            self.api.create(path, item)
            stack.callback(self.api.request, "DELETE", f"{path}/{item['metadata']['name']}")
        # No controller would finish the deletion of a Namespace, so the next overlay replaces it.
        elif self.api.request("PUT", f"{path}/{namespace}", item)[0] != 200:
            self.api.create(path, item)

    def _define(self, definition, path, stack):
        """The API server needs a moment to serve a new resource, and to remove one. A Pod here starts at once."""
        spec, own = definition["spec"], f"{path}/{definition['metadata']['name']}"
        self.api.create(path, definition)
        stack.callback(eventually, lambda: self.api.request("GET", own)[0] == 404, "the definition is gone")
        stack.callback(self.api.request, "DELETE", own)
        objects = f"/apis/{spec['group']}/{spec['versions'][0]['name']}/{spec['names']['plural']}?resourceVersion=0"
        eventually(lambda: self.api.request("GET", objects)[0] == 200, "the resource is served from the cache")

    def _start_stores(self, item, objects, secrets, stack):
        """Starts a StatefulSet's servers under their DNS names. Service names resolve to the first one."""
        metadata, spec = documents.pod_template(item)
        image, port = spec["containers"][0]["image"], spec["containers"][0]["ports"][0]["containerPort"]
        if "/redis:" in image:
            addresses = [next(self._store_addresses) for _ in range(item["spec"]["replicas"])]
            for address in addresses:
                start_redis(spec, objects, address, port, stack)
        else:
            kind, addresses = SeaweedFS if "seaweedfs" in image else MinIO, ["127.0.0.1"]
            # In a real cluster, a Job creates the bucket.
            stack.enter_context(kind(port, *secrets["http-kvs-s3"].values())).new_bucket("http-kvs")
        domain = f"{item['metadata']['namespace']}.svc.cluster.local"
        for number, address in enumerate(addresses):
            self._dns.answers[f"{item['metadata']['name']}-{number}.{item['spec']['serviceName']}.{domain}"] = [address]
        for service in objects:
            if service["kind"] == "Service" and service["spec"]["selector"].items() <= metadata["labels"].items():
                self._dns.answers[f"{service['metadata']['name']}.{domain}"] = addresses[:1]


def named(objects, kind, name):
    return next((item for item in objects if item["kind"] == kind and item["metadata"]["name"] == name), None)


def start_redis(spec, objects, address, port, stack):
    """Starts Redis with the configuration file or the arguments of a rendered Pod."""
    folder, configuration = stack.enter_context(tempfile.TemporaryDirectory()), ""
    if sources := [volume["configMap"] for volume in spec.get("volumes", []) if "configMap" in volume]:
        configuration = named(objects, "ConfigMap", sources[0]["name"])["data"]["redis.conf"]
        arguments = [pathlib.Path(folder, "redis.conf")]
        arguments[0].write_text(configuration.replace("/data", folder))
    else:
        arguments = [word.replace("/data", folder) for word in spec["containers"][0]["args"]]
    server = stack.enter_context(Process("redis-server", *arguments, "--port", port, "--bind", address))
    server.wait_until(lambda: socket.create_connection((address, port)).close() or True, "Redis listens")
    if "min-replicas-to-write" in configuration:
        # Without a replica, this primary refuses writes.
        with redis.Redis(address, port) as client:
            client.config_set("repl-diskless-sync-delay", 0)
            stack.enter_context(Process("redis-server", "--port", 0, "--unixsocket", "socket", "--replicaof", address, port))
            server.wait_until(lambda: client.info().get("min_slaves_good_slaves"), "the replica has synchronized")


def secrets_of(objects):
    """Returns the data of the Secrets that the user, the objects and their operators create, by name."""
    secrets = dict(USER_SECRETS)
    for item in objects:
        match item:
            case {"kind": "Secret", "metadata": {"name": name}, "data": data}:
                secrets[name] = {key: base64.b64decode(value).decode() for key, value in data.items()}
            case {"kind": "ExternalSecret", "spec": {"target": {"name": name}, "data": data}}:
                secrets[name] = {entry["secretKey"]: USER_SECRETS[entry["remoteRef"]["key"]][entry["remoteRef"]["property"]]
                                 for entry in data}
            case {"kind": "Certificate", "spec": {"secretName": name, "dnsNames": hosts}}:
                with tempfile.TemporaryDirectory() as folder:
                    chain = self_signed_certificate(pathlib.Path(folder), *hosts)
                    secrets[name] = {"tls.key": pathlib.Path(folder, "tls.key").read_text(), "tls.crt": chain, "ca.crt": chain}
    return secrets


def inject_authority(configuration, objects, secrets):
    """Sets the CA bundle of each webhook, as cert-manager does."""
    source = configuration["metadata"]["annotations"]["cert-manager.io/inject-ca-from"].partition("/")[2]
    authority = secrets[named(objects, "Certificate", source)["spec"]["secretName"]]["ca.crt"]
    for webhook in configuration["webhooks"]:
        webhook["clientConfig"]["caBundle"] = ca_bundle(authority)
